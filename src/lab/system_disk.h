#pragma once
#include "lab/lab.h"

/*
 * With `up --system-disk`, the directories that the product writes on a host's root file system lie
 * on an ext4 image of their own, which can be made to fail. The daemons' logs stay outside, as the
 * journal would in memory.
 */

bool lab_system_disk_make(const Lab *lab, int node, GError **error);
bool lab_system_disk_exists(const Lab *lab, int node);

/** lab_system_disk_mount: in a booting host's mount namespace; does nothing without an image */
bool lab_system_disk_mount(const Lab *lab, int node, GError **error);

/** lab_system_disk_do: @fault: "full", "read-only", "hang" or "heal"; @name: the node */
bool lab_system_disk_do(const Lab *lab, const char *fault, const char *name, GError **error);

/** lab_system_disk_release: ends all hangs. A process that waits for the disk cannot be killed. */
void lab_system_disk_release(const Lab *lab);

/** lab_run_reinstall: NODE, which is off, loses its database, records and Corosync files. */
int lab_run_reinstall(Lab *lab, char **args, GError **error);
