#pragma once

/** backup_tracking_sweep_start: a thread removes the dirty bitmaps of storages that no longer
 *  exist, and the saved ones of VMs that have left this node or were destroyed. */
void backup_tracking_sweep_start(const char *program);
