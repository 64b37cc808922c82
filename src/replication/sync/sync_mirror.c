#include "replication/sync/sync_mirror.h"
#include <string.h>
#include "guest/config/sync.h"
#include "guest/confine/confinement.h"
#include "guest/core/volumes.h"
#include "guest/disk/graph_cleanup.h"
#include "guest/qemu/mirror.h"
#include "replication/sync/sync_nbd.h"
#include "sys/clock.h"

static const struct {
    const char *job_prefix, *jobs, *node_prefix, *socket_suffix;
} names[] = {
    [SYNC_MIRROR_SESSION] = { "replica-sync-", "replica-sync-.*", "sync-", ".sock" },
    [SYNC_MIRROR_MIGRATION] = { MIRROR_MIGRATION "-", MIRROR_MIGRATION "-.*", MIRROR_MIGRATION "-",
                                ".migration" },
};

enum {
    POLL_MS = 2,
    /* QEMU serializes writes within one granule. With copy-mode write-blocking the job's own bitmap
     * stays empty, but takes a bit for each granule, twice: 16 MiB for each TiB. */
    GRANULE_BYTES = 16 * 1024,
    BUFFER_BYTES = 64 * 1024, /* for background copies, of which there are none */
};

char *
sync_mirror_socket(uint32_t vmid, SyncMirrorOwner owner)
{
    const char *suffix = names[owner].socket_suffix;
    g_autofree char *name = g_strconcat("mirror", suffix, NULL);

    /* QEMU reconnects by this path, so a descriptor would not do. */
    return confinement_is_active(vmid) ? confinement_path(vmid, name)
                                       : guest_sync_path(vmid, suffix);
}

static bool
find_volume(GPtrArray *volumes, const char *volid, guint *index)
{
    return g_ptr_array_find_with_equal_func(volumes, volid, g_str_equal, index);
}

static bool
has_disk(GPtrArray *disks, const char *key)
{
    for (guint i = 0; i < disks->len; i++) {
        if (strcmp(((const LiveDisk *)disks->pdata[i])->drive->id, key) == 0) {
            return true;
        }
    }
    return false;
}

GPtrArray *
sync_mirror_disks(Qmp *qmp, const GuestSection *config, GPtrArray *volumes, GError **error)
{
    g_autoptr(GPtrArray) disks = live_backup_disks(qmp, config, error);
    g_autofree char *efi = guest_volume_of(config, "efidisk0");

    if (disks == NULL) {
        return NULL;
    }
    /* The last copy checks the other disks. Without OVMF, QEMU does not open the EFI disk. */
    if (efi != NULL && find_volume(volumes, efi, NULL) && !has_disk(disks, "efidisk0")
        && g_strcmp0(guest_get(config, "bios"), "ovmf") == 0) {
        q_set_error(error, Q_ERROR_UNSUPPORTED,
                    "efidisk0 cannot be mirrored until the VM is restarted or migrated");
        return NULL;
    }
    for (guint i = disks->len; i-- > 0;) {
        const LiveDisk *disk = disks->pdata[i];

        if (!find_volume(volumes, disk->volid, NULL)
            || q_property_bool(disk->drive->options, "ro", false)) {
            g_ptr_array_remove_index(disks, i);
        }
    }
    return g_steal_pointer(&disks);
}

static bool
attach(Qmp *qmp, uint32_t vmid, SyncMirrorOwner owner, const LiveDisk *disk, guint volume,
       GError **error)
{
    g_autofree char *name = g_strconcat(names[owner].node_prefix, disk->drive->id, NULL);
    g_autofree char *id = g_strconcat(names[owner].job_prefix, disk->drive->id, NULL);
    g_autofree char *socket = sync_mirror_socket(vmid, owner);
    g_autofree char *export = sync_nbd_export(volume, disk->size);
    JsonObject *node = q_json_with_string("driver", "nbd");
    JsonObject *server = q_json_with_string("type", "unix");

    json_object_set_string_member(server, "path", socket);
    json_object_set_object_member(node, "server", server);
    json_object_set_string_member(node, "node-name", name);
    json_object_set_string_member(node, "export", export);
    /* Y2: when this expires, QEMU completes the guest's write without the target. */
    json_object_set_int_member(node, "reconnect-delay",
                               owner == SYNC_MIRROR_SESSION ? G_MAXINT32 : 0);
    /* The mirror drops discards, so written zeroes are the way to free space on both nodes. */
    if (strcmp(q_property_get(disk->drive->options, "discard", "ignore"), "on") == 0) {
        json_object_set_string_member(node, "detect-zeroes", "on");
    }
    MirrorOptions options = { id, disk->drive->id, .granule_bytes = GRANULE_BYTES,
                              .buffer_bytes = BUFFER_BYTES };
    return mirror_start(qmp, node, &options, error);
}

int
sync_mirror_count(Qmp *qmp, SyncMirrorOwner owner, GError **error)
{
    g_autoptr(GPtrArray) jobs = mirror_list(qmp, names[owner].jobs, error);
    int count = 0;

    for (guint i = 0; jobs != NULL && i < jobs->len; i++) {
        count += mirror_is_ready(jobs->pdata[i]);
    }
    return jobs != NULL ? count : -1;
}

static bool
wait_for_jobs(Qmp *qmp, SyncMirrorOwner owner, guint count, GError **error)
{
    int64_t end_ms = q_clock_mono_ms() + QMP_COMMAND_MS;

    do {
        int ready = sync_mirror_count(qmp, owner, error);

        if (ready < 0 || ready == (int)count) {
            return ready >= 0;
        }
        g_usleep((gulong)POLL_MS * 1000);
    } while (q_clock_mono_ms() < end_ms);
    return q_set_error(error, Q_ERROR_TIMEOUT, "QEMU's mirror jobs did not start in time");
}

bool
sync_mirror_attach(Qmp *qmp, uint32_t vmid, SyncMirrorOwner owner, GPtrArray *disks,
                   GPtrArray *volumes, GError **error)
{
    g_autofree char *status = qmp_status(qmp, QMP_COMMAND_MS, error);

    if (status == NULL || strcmp(status, "running") == 0) {
        return status != NULL && q_set_error(error, Q_ERROR_BUSY, "the VM was resumed meanwhile");
    }
    for (guint i = 0; i < disks->len; i++) {
        const LiveDisk *disk = disks->pdata[i];
        guint volume = 0;

        find_volume(volumes, disk->volid, &volume);
        if (!attach(qmp, vmid, owner, disk, volume, error)) {
            return q_prefix_error(error, "cannot mirror %s: ", disk->drive->id);
        }
    }
    return wait_for_jobs(qmp, owner, disks->len, error);
}

/* Before version 10, only an export does that. */
bool
sync_mirror_activate(Qmp *qmp, uint32_t vmid, GPtrArray *disks, GError **error)
{
    g_autofree char *socket = live_socket_path(vmid), *directory = g_path_get_dirname(socket);
    g_autoptr(GPtrArray) drives = g_ptr_array_new_with_free_func(g_free);
    g_autoptr(GPtrArray) nodes = g_ptr_array_new_with_free_func(g_free);

    for (guint i = 0; i < disks->len; i++) {
        LiveDisk *drive = g_memdup2(disks->pdata[i], sizeof *drive);

        drive->owner = LIVE_REPLICATION;
        drive->thread = NULL;
        drive->format = g_strconcat("drive-", drive->drive->id, NULL);
        g_ptr_array_add(nodes, drive->format);
        g_ptr_array_add(drives, drive);
    }
    bool done = q_file_make_dir(directory, 0700, error)
                && live_serve(qmp, drives, false, socket, NULL, error);
    live_release(qmp, drives, false, NULL);
    return done;
}

/* QEMU drains all disks before any transaction. */
bool
sync_mirror_drain(Qmp *qmp, GError **error)
{
    JsonObject *arguments = json_object_new();

    json_object_set_array_member(arguments, "actions", json_array_new());
    return qmp_do(qmp, "transaction", arguments, QMP_COMMAND_MS, error);
}

bool
sync_mirror_detach(uint32_t vmid, SyncMirrorOwner owner, GError **error)
{
    return mirror_end(vmid, names[owner].jobs, false, NULL, error)
           && mirror_remove_targets(vmid, names[owner].node_prefix, error);
}
