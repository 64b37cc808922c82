#include "replication/replica/diverged_keep.h"
#include <fcntl.h>
#include <linux/fs.h>
#include <string.h>
#include <sys/ioctl.h>
#include <unistd.h>
#include "base/json_write.h"
#include "guest/volume/release.h"
#include "replication/replica/diverged_priv.h"
#include "storage/core/chain.h"
#include "storage/core/volume_id.h"
#include "storage/volume/allocate.h"
#include "storage/volume/fork.h"
#include "storage/volume/volume.h"
#include "sys/fd.h"

enum { SPARE_PERCENT = 5 }; /* of a storage stay free for other VMs */

/* ------------------------------------------------------------------ room */

static char *
storage_id_of(const char *volid)
{
    return g_strndup(volid, strcspn(volid, ":"));
}

/* All zero if the storage does not tell. */
StorageStatus
diverged_free_space(StorageSet *set, const char *volid)
{
    g_autofree char *id = storage_id_of(volid);
    Storage *storage = storage_get(set, id, NULL);
    StorageStatus status = { 0 }, room = { 0 };

    if (storage != NULL) {
        storage_status(storage, &status);
    }
    if (status.active) {
        room =
            (StorageStatus){ .total_bytes = status.total_bytes, .avail_bytes = status.avail_bytes };
    }
    storage_status_clear(&status);
    return room;
}

/* Does a copy beside @path share its blocks, as on btrfs and XFS? */
static bool
shares_blocks(const char *path)
{
    g_autofree char *folder = g_path_get_dirname(path);
    int one = open(folder, O_TMPFILE | O_RDWR | O_CLOEXEC, 0600);
    int other = one >= 0 ? open(folder, O_TMPFILE | O_RDWR | O_CLOEXEC, 0600) : -1;
    bool shares = other >= 0 && ioctl(other, FICLONE, one) == 0;

    if (one >= 0) {
        close(one);
    }
    if (other >= 0) {
        close(other);
    }
    return shares;
}

static uint64_t
bytes_for_copy(StorageSet *set, const char *volid)
{
    g_autofree char *id = storage_id_of(volid);
    g_autoptr(StorageVolume) volume = storage_volume_stat(set, volid, NULL);
    g_autofree char *path =
        volume != NULL ? storage_path(set, volid, NULL, NULL, NULL, NULL) : NULL;

    if (path == NULL) {
        return 0;
    }
    /* Snapshots of ZFS are passed on as streams, whatever its files could share. */
    bool is_zfs = strcmp(storage_type(storage_get(set, id, NULL)), "zfspool") == 0;
    uint64_t shared_bytes = storage_referenced_bytes(set, volid);
    uint64_t data_bytes = MAX(volume->used_bytes - volume->reserved_bytes, shared_bytes);
    /* diverged_keep() releases the reservation, and the copy gets that space. */
    return !is_zfs && shares_blocks(path) ? 0
                                          : data_bytes - MIN(data_bytes, volume->reserved_bytes);
}

bool
diverged_check_room(StorageSet *set, GPtrArray *volids, GError **error)
{
    for (guint i = 0; i < volids->len; i++) {
        const char *volid = volids->pdata[i];
        StorageStatus room = diverged_free_space(set, volid);
        uint64_t needed = 0;

        for (guint k = 0; k <= i; k++) {
            bool is_beside = strncmp(volids->pdata[k], volid, strcspn(volid, ":") + 1) == 0;
            needed += is_beside ? bytes_for_copy(set, volids->pdata[k]) : 0;
        }
        uint64_t wanted = needed + room.total_bytes / 100 * SPARE_PERCENT;
        if (needed > 0 && room.total_bytes > 0 && wanted > room.avail_bytes) {
            g_autofree char *more =
                g_format_size_full(wanted - room.avail_bytes, G_FORMAT_SIZE_IEC_UNITS);
            return q_set_error(
                error, Q_ERROR_FULL,
                "'%s' on the target holds data from when the VM ran there, and there is no space "
                "for a replica beside it: free %s of that storage, or discard that data by "
                "deleting the volume with the storage's own tools",
                volid, more);
        }
    }
    return true;
}

/* ------------------------------------------------------------------ setting aside */

/* "vm-100-diverged-TIME-N", with the ending that tells a file's format. */
static char *
name_aside(const char *name, const char *volid, uint32_t vmid, guint number)
{
    const char *ending = strrchr(volume_own_name(volid), '.');

    return g_strdup_printf("vm-%u-diverged-%s-%u%s", vmid, strrchr(name, '-') + 1, number,
                           ending != NULL ? ending : "");
}

/* The record first: after a crash in between, the volume has one of two known names. */
static bool
keep(StorageSet *set, CfsClient *cfs, const char *name, const char *volid, bool is_own,
     GError **error)
{
    uint32_t vmid = 0;
    g_autofree char *path = storage_path(set, volid, NULL, &vmid, NULL, error);
    g_autoptr(StorageVolume) found = path != NULL ? storage_volume_stat(set, volid, error) : NULL;
    g_autoptr(QFileLock) lock = found != NULL ? diverged_lock(error) : NULL;
    g_autoptr(JsonObject) record = diverged_read(name, NULL);

    if (lock == NULL) {
        return false;
    }
    record = record != NULL ? record : diverged_new_record(name, vmid);
    JsonArray *rows = q_json_array(record, "volumes");
    diverged_drop_attempt(set, rows, volid);
    g_autofree char *aside = name_aside(name, volid, vmid, json_array_get_length(rows));
    g_autofree char *kept =
        g_strdup_printf("%.*s%s", (int)(volume_own_name(volid) - volid), volid, aside);
    diverged_add_row(rows, volid, kept, found->size_bytes);
    if (!diverged_write(name, record, error)) {
        return false;
    }
    g_clear_pointer(&lock, q_file_unlock);
    VolumeRelease release = {
        .set = set, .cfs = cfs, .vmid = vmid, .others_only = is_own, .keeps_replicas = is_own
    };
    g_autofree char *given = volume_release_rename(&release, volid, vmid, aside, error);
    if (given != NULL && found->reserved_bytes > 0) {
        return storage_unreserve(set, given, error);
    }
    return given != NULL
           || q_prefix_error(
               error,
               "'%s' holds data from when the VM was on this node, and cannot be set aside: ",
               volid);
}

bool
diverged_keep(StorageSet *set, CfsClient *cfs, const char *name, const char *volid, GError **error)
{
    return keep(set, cfs, name, volid, false, error);
}

bool
diverged_keep_own(StorageSet *set, CfsClient *cfs, const char *name, const char *volid,
                  GError **error)
{
    return keep(set, cfs, name, volid, true, error);
}

/* Creates the volume @to with the content of @from. */
static bool
copy_volume(StorageSet *set, CfsClient *cfs, const char *from, const char *to, GError **error)
{
    g_autofree char *storage = storage_id_of(to);
    g_autofree char *format = NULL;
    uint32_t vmid = 0;
    g_autofree char *to_path = storage_path(set, to, &format, &vmid, NULL, error);
    g_autoptr(StorageVolume) old = to_path != NULL ? storage_volume_stat(set, from, error) : NULL;
    g_autofree char *from_path =
        old != NULL ? storage_path(set, from, NULL, NULL, NULL, error) : NULL;
    g_autofree char *made = from_path != NULL
                                ? storage_alloc(set, cfs, storage, vmid, volume_own_name(to),
                                                format, old->size_bytes, error)
                                : NULL;

    if (made == NULL) {
        return false;
    }
    return g_str_has_prefix(from_path, "/dev/")
               ? storage_copy(set, from, NULL, to, 0, NULL, NULL, error)
               : diverged_copy_file(from_path, to_path, error) && q_sync_path(to_path, 0, error);
}

bool
diverged_go_on(StorageSet *set, CfsClient *cfs, const char *name, const char *volid, GError **error)
{
    g_autoptr(JsonObject) record = diverged_read(name, NULL);
    const char *kept = diverged_find_kept(record, volid);

    if (kept == NULL) {
        return q_set_error(error, Q_ERROR_NOT_FOUND, "'%s' is not kept in '%s'", volid, name);
    }
    return copy_volume(set, cfs, kept, volid, error)
           || q_prefix_error(error,
                             "beside '%s', which holds data that only this node had: ", name);
}

static bool
check_room_for_copies(StorageSet *set, GPtrArray *volids, GError **error)
{
    for (guint i = 0; i < volids->len; i++) {
        g_autofree char *id = storage_id_of(volids->pdata[i]);
        StorageStatus room = diverged_free_space(set, volids->pdata[i]);
        uint64_t needed = 0;

        for (guint k = 0; k < volids->len; k++) {
            g_autofree char *other = storage_id_of(volids->pdata[k]);
            g_autofree char *path = storage_path(set, volids->pdata[k], NULL, NULL, NULL, NULL);
            g_autoptr(StorageVolume) volume =
                strcmp(id, other) == 0 && path != NULL && !shares_blocks(path)
                    ? storage_volume_stat(set, volids->pdata[k], NULL)
                    : NULL;

            needed += volume != NULL ? volume->used_bytes : 0;
        }
        uint64_t wanted = needed + room.total_bytes / 100 * SPARE_PERCENT;
        if (needed > 0 && room.total_bytes > 0 && wanted > room.avail_bytes) {
            g_autofree char *more =
                g_format_size_full(wanted - room.avail_bytes, G_FORMAT_SIZE_IEC_UNITS);
            return q_set_error(error, Q_ERROR_FULL, "storage '%s' needs %s more", id, more);
        }
    }
    return true;
}

static bool
record_copies(StorageSet *set, const char *name, GPtrArray *volids, JsonObject *record,
              GError **error)
{
    for (guint i = 0; i < volids->len; i++) {
        const char *volid = volids->pdata[i];
        g_autoptr(StorageVolume) found = storage_volume_stat(set, volid, error);
        g_autofree char *aside = name_aside(name, volid, diverged_vmid(name), i);
        g_autofree char *kept =
            g_strdup_printf("%.*s%s", (int)(volume_own_name(volid) - volid), volid, aside);

        if (found == NULL) {
            return false;
        }
        diverged_add_row(q_json_array(record, "volumes"), volid, kept, found->size_bytes);
    }
    g_autoptr(QFileLock) lock = diverged_lock(error);
    return lock != NULL && diverged_write(name, record, error);
}

bool
diverged_keep_copies(StorageSet *set, CfsClient *cfs, const char *name, GPtrArray *volids,
                     JsonObject *members, GError **error)
{
    g_autoptr(JsonObject) record = diverged_new_record(name, diverged_vmid(name));

    json_object_foreach_member(members, q_json_copy_member, record);
    if (!check_room_for_copies(set, volids, error)
        || !record_copies(set, name, volids, record, error)) {
        return false;
    }
    for (guint i = 0; i < volids->len; i++) {
        const char *kept = diverged_find_kept(record, volids->pdata[i]);
        g_autoptr(StorageVolume) copy = copy_volume(set, cfs, volids->pdata[i], kept, error)
                                            ? storage_volume_stat(set, kept, error)
                                            : NULL;

        if (copy == NULL || (copy->reserved_bytes > 0 && !storage_unreserve(set, kept, error))) {
            diverged_discard(set, cfs, name, NULL);
            return false;
        }
    }
    return true;
}

bool
diverged_pass_on(StorageSet *set, const char *name, const char *volid, GPtrArray *wanted,
                 GError **error)
{
    g_autoptr(JsonObject) record = diverged_read(name, NULL);
    const char *kept = diverged_find_kept(record, volid), *before = NULL;

    if (kept == NULL) {
        return q_set_error(error, Q_ERROR_NOT_FOUND, "'%s' is not kept in '%s'", volid, name);
    }
    g_autoptr(GPtrArray) chain = storage_snapshots_and_points(set, kept, error);
    int base = chain != NULL ? chain_base(wanted, chain) : -1;
    for (int i = 0; i <= base; i++) {
        const StorageSnapshot *snapshot = wanted->pdata[i];

        if (!chain_has(chain, snapshot)) {
            continue;
        }
        if (!storage_pass_on(set, kept, before, snapshot->name, volid, error)) {
            return false;
        }
        before = snapshot->name;
    }
    return chain != NULL;
}
