#pragma once
#include "runner/runner.h"

/* Checks that the last backup of each VM still exists: its storage may be erased or removed. A
 * listing finds the backup. After that only its file is checked, until that check fails. */
extern const JobRow backup_audit_job;
