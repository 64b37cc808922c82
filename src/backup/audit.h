#pragma once

/* Checks that the last backup of each VM still exists: its storage may be erased or removed. */

void backup_audit_start(const char *program); /* in a thread */
