#pragma once
#include "lab/lab.h"

/*
 * Storages of the lab beside `local` and `shared`: real servers at 10.77.0.254 (nfs, iscsi, rbd),
 * each in a cgroup of its own so that it can hang or die, and file systems on each host's own disk
 * (btrfs, zfs, large). Recipes are shell scripts in a table: what an administrator would type on a
 * server.
 */

/** lab_storages_check: @names: comma separated, or NULL. Errors: one that the lab does not know, or
 *  whose programs are missing here: says what to install */
[[nodiscard]] bool lab_storages_check(const char *names, GError **error);

/** lab_storages_make: before the hosts boot: file systems on their disks; starts the servers. */
bool lab_storages_make(const Lab *lab, const char *names, GError **error);

/** lab_storage_add_command: what node1 runs in a shell to add it. Returns: (transfer full); NULL
 * for storages that every lab has */
char *lab_storage_add_command(const Lab *lab, const char *name);

/** lab_server_do: @action: "start", "kill", "stop" (it hangs), "cont" */
bool lab_server_do(const Lab *lab, const char *action, const char *name, GError **error);

/** lab_storage_mount: in a host that boots: file systems on its own disk. */
bool lab_storage_mount(const char *disk, GError **error);
