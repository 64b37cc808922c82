#pragma once
#include <sys/types.h>
#include "storage/restic/store.h"

/*
 * A process `restic mount` in a mount namespace of its own, so the mount is invisible to others and
 * cannot outlive it. It dies with the thread that started it. It takes no lock.
 *
 * An access to the mount blocks for as long as restic waits for the storage. Make it in a thread,
 * and supervise it with restic_mount_check().
 */
typedef struct ResticMount ResticMount;

/** restic_mount_start: @for_vm: a VM may take it over (guest/volume/restore_mount.h). It then dies
 *  with this process, unless restic_mount_release() is called. */
ResticMount *restic_mount_start(const ResticStore *store, const char *repository, bool for_vm,
                                GError **error);
void restic_mount_release(ResticMount *mount); /* neither this process nor a stop kills it then */
pid_t restic_mount_pid(const ResticMount *mount);
void restic_mount_stop(ResticMount *mount); /* frees it, and never waits; NULL is fine */

/** restic_mount_path: (transfer full): its directory of snapshots, which appears once restic has
 *  loaded the index */
char *restic_mount_path(const ResticMount *mount);

/** restic_mount_check: @count: rises with the caller's progress.
 *  Errors: restic has exited, or neither it nor the caller has made progress for two minutes, or
 *  outside a task for 30 s */
[[nodiscard]] bool restic_mount_check(ResticMount *mount, uint64_t count, GError **error);

char *restic_mount_complaint(const ResticMount *mount); /* (transfer full): of restic, or "" */
