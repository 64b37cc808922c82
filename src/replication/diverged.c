#include "replication/diverged.h"
#include <errno.h>
#include <fcntl.h>
#include <linux/fs.h>
#include <stdio.h>
#include <string.h>
#include <sys/ioctl.h>
#include <unistd.h>
#include "guest/disks.h"
#include "guest/file.h"
#include "guest/release.h"
#include "replication/store.h"
#include "storage/core/chain.h"
#include "storage/core/volume_id.h"
#include "storage/volume.h"
#include "sys/clock.h"
#include "sys/log.h"
#include "sys/paths.h"
#include "sys/process.h"
#include "sys/space.h"

#define DIVERGED_DIR Q_STATE_DIR "/diverged"

enum {
    DAY_LOOKS = 86400 / REPLICA_LOOK_S,
    KEEP_LOOKS = 7 * DAY_LOOKS,
    TIGHT_PERCENT = 15, /* of a storage that are free */
    SPARE_PERCENT = 5,  /* are never taken for a copy: other guests live there */
    RECORD_MAX_BYTES = 1024 * 1024,
};

static char *
record_path(const char *name)
{
    return g_strdup_printf(DIVERGED_DIR "/%s.json", name);
}

static JsonObject *
read_record(const char *name)
{
    g_autofree char *path = record_path(name);
    g_autofree char *text =
        strchr(name, '/') == NULL ? q_file_read(path, RECORD_MAX_BYTES, NULL, NULL) : NULL;

    return text != NULL ? q_json_parse_object(text, -1, NULL) : NULL;
}

static bool
write_record(const char *name, JsonObject *record, GError **error)
{
    g_autofree char *path = record_path(name);
    g_autofree char *text = q_json_object_text(record, Q_JSON_PRETTY);

    return q_file_make_dir(DIVERGED_DIR, 0700, error)
           && q_file_write_atomic(path, text, strlen(text), 0600, error);
}

char *
diverged_name(uint32_t vmid, int64_t now_s)
{
    return g_strdup_printf("diverged-%u-%" G_GINT64_FORMAT, vmid, now_s);
}

static JsonObject *
new_record(const char *name, uint32_t vmid)
{
    JsonObject *record = json_object_new();

    json_object_set_string_member(record, "name", name);
    json_object_set_int_member(record, "vmid", vmid);
    json_object_set_int_member(record, "time", q_clock_wall_s());
    json_object_set_array_member(record, "volumes", json_array_new());
    return record;
}

/* ------------------------------------------------------------------ room */

static char *
storage_id_of(const char *volid)
{
    return g_strndup(volid, strcspn(volid, ":"));
}

/* All zero if the storage does not tell. */
static StorageStatus
room_of(StorageSet *set, const char *volid)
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
    uint64_t data_bytes = volume->used_bytes - volume->reserved_bytes;
    /* diverged_keep() releases the reservation, and the copy gets that space. */
    return !is_zfs && shares_blocks(path) ? 0
                                          : data_bytes - MIN(data_bytes, volume->reserved_bytes);
}

bool
diverged_check_room(StorageSet *set, GPtrArray *volids, GError **error)
{
    for (guint i = 0; i < volids->len; i++) {
        const char *volid = volids->pdata[i];
        StorageStatus room = room_of(set, volid);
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
bool
diverged_keep(StorageSet *set, CfsClient *cfs, const char *name, const char *volid, GError **error)
{
    uint32_t vmid = 0;
    g_autofree char *path = storage_path(set, volid, NULL, &vmid, NULL, error);
    g_autoptr(StorageVolume) found = path != NULL ? storage_volume_stat(set, volid, error) : NULL;
    g_autoptr(JsonObject) record = read_record(name);

    if (found == NULL) {
        return false;
    }
    record = record != NULL ? record : new_record(name, vmid);
    JsonArray *rows = q_json_array(record, "volumes");
    g_autofree char *aside = name_aside(name, volid, vmid, json_array_get_length(rows));
    g_autofree char *kept =
        g_strdup_printf("%.*s%s", (int)(volume_own_name(volid) - volid), volid, aside);
    JsonObject *row = json_object_new();
    json_object_set_string_member(row, "volid", volid);
    json_object_set_string_member(row, "kept", kept);
    json_object_set_int_member(row, "size", (int64_t)found->size_bytes);
    json_array_add_object_element(rows, row);
    if (!write_record(name, record, error)) {
        return false;
    }
    VolumeRelease release = { .set = set, .cfs = cfs, .vmid = vmid };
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

static bool
copy_file(const char *from, const char *to, GError **error)
{
    const char *const argv[] = { "cp", "--reflink=auto", "--sparse=always", "--", from, to, NULL };

    return q_space_run(argv, NULL, to, 0, error);
}

static const char *
kept_of(JsonObject *record, const char *volid)
{
    JsonArray *rows = record != NULL ? q_json_array(record, "volumes") : NULL;

    for (guint i = 0; rows != NULL && i < json_array_get_length(rows); i++) {
        JsonObject *row = json_array_get_object_element(rows, i);
        if (strcmp(q_json_string(row, "volid", ""), volid) == 0) {
            return q_json_string(row, "kept", NULL);
        }
    }
    return NULL;
}

bool
diverged_go_on(StorageSet *set, CfsClient *cfs, const char *name, const char *volid, GError **error)
{
    g_autoptr(JsonObject) record = read_record(name);
    const char *kept = kept_of(record, volid);
    g_autofree char *storage = storage_id_of(volid);
    g_autofree char *format = NULL;
    uint32_t vmid = 0;
    g_autofree char *to = storage_path(set, volid, &format, &vmid, NULL, error);
    g_autoptr(StorageVolume) old =
        to != NULL && kept != NULL ? storage_volume_stat(set, kept, error) : NULL;
    g_autofree char *from = old != NULL ? storage_path(set, kept, NULL, NULL, NULL, error) : NULL;
    g_autofree char *made = from != NULL
                                ? storage_alloc(set, cfs, storage, vmid, volume_own_name(volid),
                                                format, old->size_bytes, error)
                                : NULL;

    if (made == NULL) {
        return q_prefix_error(error,
                              "beside '%s', which holds data that only this node had: ", name);
    }
    return g_str_has_prefix(from, "/dev/")
               ? storage_copy(set, kept, NULL, volid, 0, NULL, NULL, error)
               : copy_file(from, to, error);
}

bool
diverged_pass_on(StorageSet *set, const char *name, const char *volid, GPtrArray *wanted,
                 GError **error)
{
    g_autoptr(JsonObject) record = read_record(name);
    const char *kept = kept_of(record, volid), *before = NULL;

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

/* ------------------------------------------------------------------ what there is */

JsonArray *
diverged_list(void)
{
    JsonArray *rows = json_array_new();
    g_autoptr(GDir) dir = g_dir_open(DIVERGED_DIR, 0, NULL);
    const char *file;

    while (dir != NULL && (file = g_dir_read_name(dir)) != NULL) {
        g_autofree char *name = g_strndup(file, strcspn(file, "."));
        JsonObject *record = file[0] != '.' ? read_record(name) : NULL;
        if (record != NULL) {
            json_array_add_object_element(rows, record);
        }
    }
    return rows;
}

static JsonArray *
volumes_of(JsonObject *record, const char *name, GError **error)
{
    JsonArray *volumes = record != NULL ? q_json_array(record, "volumes") : NULL;

    if (volumes == NULL) {
        q_set_error(error, Q_ERROR_NOT_FOUND, "there is no diverged data '%s' on this node", name);
    }
    return volumes;
}

static bool
export_volume(StorageSet *set, JsonObject *row, const char *folder, GError **error)
{
    const char *kept = q_json_string(row, "kept", "");
    g_autofree char *to =
        g_build_filename(folder, volume_own_name(q_json_string(row, "volid", ":")), NULL);
    g_autofree char *from =
        storage_open(set, kept, error) ? storage_path(set, kept, NULL, NULL, NULL, error) : NULL;

    if (from == NULL) {
        return false;
    }
    return access(to, F_OK) == 0 ? q_set_error(error, Q_ERROR_EXISTS, "'%s' already exists", to)
                                 : copy_file(from, to, error);
}

bool
diverged_export(StorageSet *set, const char *name, const char *folder, GError **error)
{
    g_autoptr(JsonObject) record = read_record(name);
    JsonArray *volumes = volumes_of(record, name, error);

    if (volumes == NULL || !q_file_make_dir(folder, 0700, error)) {
        return false;
    }
    for (guint i = 0; i < json_array_get_length(volumes); i++) {
        if (!export_volume(set, json_array_get_object_element(volumes, i), folder, error)) {
            return false;
        }
    }
    return true;
}

/* Who has attached such a volume to the guest wants to keep it. */
static GPtrArray *
volumes_in_use(CfsClient *cfs, uint32_t vmid, GError **error)
{
    g_autoptr(GError) unknown = NULL;
    g_autofree char *node = guest_find_node(cfs, vmid, &unknown);

    if (unknown != NULL) {
        g_propagate_error(error, g_steal_pointer(&unknown));
        return NULL;
    }
    if (node == NULL) {
        return g_ptr_array_new_with_free_func(g_free);
    }
    g_autoptr(GuestFile) file = guest_file_read(cfs, node, vmid, error);
    return file != NULL ? guest_disks_owned(file->config, vmid) : NULL;
}

bool
diverged_discard(StorageSet *set, CfsClient *cfs, const char *name, GError **error)
{
    g_autoptr(JsonObject) record = read_record(name);
    JsonArray *volumes = volumes_of(record, name, error);
    g_autofree char *path = record_path(name);
    g_autoptr(GPtrArray) used =
        volumes != NULL ? volumes_in_use(cfs, (uint32_t)q_json_int(record, "vmid", 0), error)
                        : NULL;

    if (used == NULL) {
        return false;
    }
    for (guint i = 0; i < json_array_get_length(volumes); i++) {
        const char *kept = q_json_string(json_array_get_object_element(volumes, i), "kept", "");
        g_autoptr(GError) cause = NULL;
        if (!g_ptr_array_find_with_equal_func(used, kept, g_str_equal, NULL)
            && !guest_free_volume(set, cfs, 0, kept, &cause) && cause->code != Q_ERROR_NOT_FOUND) {
            g_propagate_error(error, g_steal_pointer(&cause));
            return false;
        }
    }
    return unlink(path) == 0 || q_set_error_errno(error, errno, "cannot remove '%s'", path);
}

/* Counted with the replica's lock: who sets disks aside writes the same record. Returns: how many
 * there have been; 0: not now */
static int64_t
count_look(uint32_t vmid, const char *name)
{
    g_autoptr(QFileLock) lock = replica_lock(vmid, 0, NULL);
    g_autoptr(JsonObject) record = lock != NULL ? read_record(name) : NULL;
    int64_t looks = record != NULL ? q_json_int(record, "looks", 0) + 1 : 0;
    g_autoptr(GError) error = NULL;

    if (record == NULL || looks > KEEP_LOOKS) {
        return looks;
    }
    json_object_set_int_member(record, "looks", looks);
    if (!write_record(name, record, &error)) {
        q_warn("diverged disks '%s': %s", name, error->message);
    }
    return looks;
}

static bool
is_in_the_way(StorageSet *set, JsonObject *record)
{
    JsonArray *volumes = q_json_array(record, "volumes");
    bool tight = false;

    for (guint i = 0; volumes != NULL && !tight && i < json_array_get_length(volumes); i++) {
        StorageStatus room =
            room_of(set, q_json_string(json_array_get_object_element(volumes, i), "kept", ""));

        tight = room.avail_bytes < room.total_bytes / 100 * TIGHT_PERCENT;
    }
    return tight;
}

static void
end_free(gpointer data)
{
    DivergedEnd *end = data;

    g_free(end->name);
    g_free(end);
}

GPtrArray *
diverged_look(StorageSet *set)
{
    g_autoptr(JsonArray) rows = diverged_list();
    GPtrArray *ends = g_ptr_array_new_with_free_func(end_free);

    for (guint i = 0; i < json_array_get_length(rows); i++) {
        JsonObject *record = json_array_get_object_element(rows, i);
        const char *name = q_json_string(record, "name", "");
        int64_t looks = count_look((uint32_t)q_json_int(record, "vmid", 0), name);

        /* However full it is, somebody must have had the time to hear of them. */
        if (looks > KEEP_LOOKS || (looks > DAY_LOOKS && is_in_the_way(set, record))) {
            DivergedEnd end = { g_strdup(name),
                                looks > KEEP_LOOKS
                                    ? "7 days ago"
                                    : "on a storage of which less than 15 % is free" };
            g_ptr_array_add(ends, g_memdup2(&end, sizeof end));
        }
    }
    return ends;
}
