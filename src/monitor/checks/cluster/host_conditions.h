#pragma once
#include "runner/runner.h"

/* Publishes this node's conditions root-space, storage-space, zfs-degraded and no-kvm, and its
 * foreign firewall rules. */
extern const JobRow host_conditions_job;
