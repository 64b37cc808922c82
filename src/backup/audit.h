#pragma once
#include "runner/runner.h"

/* Checks that the last backup of each VM still exists: its storage may be erased or removed. */
extern const JobRow backup_audit_job;
