#pragma once

/*
 * quorate-schedd's part of backups. Each second it begins the runs of jobs that are due, starts a
 * task for the pending VMs of this node, and cleans up after workers that have died.
 */
void backup_schedule_start(const char *program); /* runs as long as the process */
