#pragma once
#include "monitor/findings.h"

/** doctor_check_confinement: a finding for each VM whose QEMU runs as root, or will */
void doctor_check_confinement(Doctor *doctor);

/** doctor_confinement_publish: this node's unconfined VMs, for the doctor of other nodes */
void doctor_confinement_publish(CfsClient *cfs);
