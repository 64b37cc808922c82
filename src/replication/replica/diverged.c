#include "replication/replica/diverged.h"
#include <stdio.h>
#include <string.h>
#include <unistd.h>
#include "base/json_fields.h"
#include "base/json_write.h"
#include "cfs/client/constants.h"
#include "guest/config/file.h"
#include "guest/volume/disks.h"
#include "guest/volume/release.h"
#include "replication/replica/diverged_priv.h"
#include "replication/replica/store.h"
#include "storage/core/volume_id.h"
#include "storage/files/handle.h"
#include "storage/volume/volume.h"
#include "sys/clock.h"
#include "sys/fd.h"
#include "sys/log.h"
#include "sys/paths.h"
#include "sys/process.h"
#include "sys/record.h"
#include "sys/space.h"

#define DIVERGED_DIR Q_STATE_DIR "/diverged"

enum { LOCK_WAIT_MS = 30000 };

static char *
record_path(const char *name)
{
    return g_strdup_printf(DIVERGED_DIR "/%s.json", name);
}

JsonObject *
diverged_read(const char *name, GError **error)
{
    g_autofree char *path = record_path(name);
    g_autoptr(JsonObject) record = NULL;
    g_autoptr(GError) cause = NULL;
    QRecordResult result = strchr(name, '/') == NULL
                               ? q_record_read(Q_RECORD_DIVERGED, path, &record, &cause)
                               : Q_RECORD_MISSING;

    if (result == Q_RECORD_DAMAGED || result == Q_RECORD_NEWER) {
        q_propagate_error(error, &cause);
        return NULL;
    }
    if (record == NULL || q_json_array(record, "volumes") == NULL) {
        q_set_error(error, Q_ERROR_NOT_FOUND, "there is no diverged data '%s' on this node", name);
        return NULL;
    }
    return g_steal_pointer(&record);
}

bool
diverged_write(const char *name, JsonObject *record, GError **error)
{
    g_autofree char *path = record_path(name);

    return q_file_make_dir(DIVERGED_DIR, 0700, error)
           && q_record_write(Q_RECORD_DIVERGED, path, record, error);
}

QFileLock *
diverged_lock(GError **error)
{
    return q_file_make_dir(DIVERGED_DIR, 0700, error)
               ? q_file_lock(DIVERGED_DIR "/.lock", LOCK_WAIT_MS, error)
               : NULL;
}

bool
diverged_update(const char *name, JsonObject *members, GError **error)
{
    g_autoptr(QFileLock) lock = diverged_lock(error);
    g_autoptr(JsonObject) record = lock != NULL ? diverged_read(name, error) : NULL;

    if (record == NULL) {
        return false;
    }
    json_object_foreach_member(members, q_json_copy_member, record);
    return diverged_write(name, record, error);
}

bool
diverged_set_position(const char *name, DataPosition position, int64_t time_s, GError **error)
{
    g_autofree char *text = data_position_text(position);
    g_autoptr(JsonObject) members = q_json_with_string("position", text);

    json_object_set_int_member(members, "data_time", time_s);
    return diverged_update(name, members, error);
}

bool
diverged_forget(const char *name, GError **error)
{
    g_autofree char *path = record_path(name);
    g_autoptr(QFileLock) lock = diverged_lock(error);

    return lock != NULL && q_record_remove(Q_RECORD_DIVERGED, path, error);
}

char *
diverged_name(uint32_t vmid, int64_t now_s)
{
    for (int64_t number = now_s;; number++) {
        g_autofree char *name = g_strdup_printf("diverged-%u-%" G_GINT64_FORMAT, vmid, number);
        g_autofree char *path = record_path(name);

        if (access(path, F_OK) != 0) {
            return g_steal_pointer(&name);
        }
    }
}

uint32_t
diverged_vmid(const char *name)
{
    uint64_t vmid = g_str_has_prefix(name, "diverged-")
                        ? g_ascii_strtoull(name + strlen("diverged-"), NULL, 10)
                        : 0;

    return vmid <= G_MAXUINT32 ? (uint32_t)vmid : 0;
}

JsonObject *
diverged_new_record(const char *name, uint32_t vmid)
{
    JsonObject *record = json_object_new();

    json_object_set_string_member(record, "name", name);
    json_object_set_int_member(record, "vmid", vmid);
    json_object_set_int_member(record, "time", q_clock_wall_s());
    json_object_set_array_member(record, "volumes", json_array_new());
    return record;
}

bool
diverged_begin(const char *name, DataPosition position, int64_t time_s, int64_t vm_created_s,
               GError **error)
{
    g_autoptr(JsonObject) record = diverged_new_record(name, diverged_vmid(name));
    g_autofree char *text = data_position_text(position);
    g_autoptr(QFileLock) lock = diverged_lock(error);

    json_object_set_string_member(record, "position", text);
    json_object_set_int_member(record, "data_time", time_s);
    json_object_set_object_member(record, "unfinished",
                                  q_json_with_int("vm-created", vm_created_s));
    return lock != NULL && diverged_write(name, record, error);
}

char *
diverged_unfinished(uint32_t vmid, int64_t *vm_created_s)
{
    g_autoptr(JsonArray) records = diverged_list();

    for (guint i = 0; i < json_array_get_length(records); i++) {
        JsonObject *record = json_array_get_object_element(records, i);
        JsonObject *unfinished = q_json_object(record, "unfinished");

        if (unfinished != NULL && q_json_int(record, "vmid", 0) == vmid) {
            *vm_created_s = q_json_int(unfinished, "vm-created", 0);
            return g_strdup(q_json_string(record, "name", NULL));
        }
    }
    return NULL;
}

/* Removes the row of an attempt that ended before its volume was renamed. @volid: NULL: any */
void
diverged_drop_attempt(StorageSet *set, JsonArray *rows, const char *volid)
{
    guint count = json_array_get_length(rows);
    JsonObject *last = count > 0 ? json_array_get_object_element(rows, count - 1) : NULL;
    bool exists = true;

    if (last != NULL && (volid == NULL || strcmp(q_json_string(last, "volid", ""), volid) == 0)
        && replica_find(set, q_json_string(last, "kept", ""), &exists, NULL) && !exists) {
        json_array_remove_element(rows, count - 1);
    }
}

bool
diverged_finish(StorageSet *set, const char *name, GError **error)
{
    g_autoptr(QFileLock) lock = diverged_lock(error);
    g_autoptr(JsonObject) record = lock != NULL ? diverged_read(name, NULL) : NULL;

    if (record == NULL) {
        return lock != NULL;
    }
    JsonArray *rows = q_json_array(record, "volumes");
    if (q_json_object(record, "restore") == NULL) { /* which renames them */
        diverged_drop_attempt(set, rows, NULL);
    }
    if (json_array_get_length(rows) == 0) {
        g_clear_pointer(&lock, q_file_unlock);
        return diverged_forget(name, error);
    }
    json_object_remove_member(record, "unfinished");
    return diverged_write(name, record, error);
}

void
diverged_add_row(JsonArray *rows, const char *volid, const char *kept, uint64_t size_bytes)
{
    JsonObject *row = q_json_with_string("volid", volid);

    json_object_set_string_member(row, "kept", kept);
    json_object_set_int_member(row, "size", (int64_t)size_bytes);
    json_array_add_object_element(rows, row);
}

const char *
diverged_find_kept(JsonObject *record, const char *volid)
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

char *
diverged_kept(const char *name, const char *volid)
{
    g_autoptr(JsonObject) record = diverged_read(name, NULL);

    return g_strdup(diverged_find_kept(record, volid));
}

bool
diverged_copy_file(const char *from, const char *to, GError **error)
{
    const char *const argv[] = { "cp", "--reflink=auto", "--sparse=always", "--", from, to, NULL };

    return q_space_run(argv, NULL, to, 0, error);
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
        JsonObject *record = file[0] != '.' ? diverged_read(name, NULL) : NULL;
        if (record != NULL) {
            json_array_add_object_element(rows, record);
        }
    }
    return rows;
}

static int
newest_first(gconstpointer a, gconstpointer b)
{
    int64_t a_s = q_json_int(json_node_get_object((JsonNode *)a), "time", 0);
    int64_t b_s = q_json_int(json_node_get_object((JsonNode *)b), "time", 0);

    return (a_s < b_s) - (a_s > b_s);
}

static gboolean
is_on_same_storage(gconstpointer a, gconstpointer b)
{
    return strncmp(a, b, strcspn(a, ":") + 1) == 0;
}

static bool
shares_storage(JsonObject *record, const GPtrArray *volids)
{
    g_autoptr(GPtrArray) rows = q_json_objects(record, "volumes");

    for (guint i = 0; i < rows->len; i++) {
        if (g_ptr_array_find_with_equal_func((GPtrArray *)volids,
                                             q_json_string(rows->pdata[i], "kept", ""),
                                             is_on_same_storage, NULL)) {
            return true;
        }
    }
    return false;
}

void
diverged_note_shortage(const char *job, const GPtrArray *volids)
{
    g_autoptr(JsonArray) records = diverged_list();

    for (guint i = 0; i < json_array_get_length(records); i++) {
        JsonObject *record = json_array_get_object_element(records, i);
        const char *name = q_json_string(record, "name", "");
        bool blocks = shares_storage(record, volids);
        g_autoptr(JsonObject) members = q_json_with_string("blocks", blocks ? job : "");
        g_autoptr(GError) error = NULL;

        if (blocks != g_str_equal(q_json_string(record, "blocks", ""), job)
            && !diverged_update(name, members, &error)) {
            q_warn("cannot record whether '%s' takes the room of a replica: %s", name,
                   error->message);
        }
    }
}

static JsonObject *
status_row(JsonObject *record)
{
    JsonArray *volumes = q_json_array(record, "volumes");
    JsonObject *row = q_json_with_int("time", q_json_int(record, "data_time", 0));
    int64_t bytes = 0;

    for (guint i = 0; volumes != NULL && i < json_array_get_length(volumes); i++) {
        bytes += q_json_int(json_array_get_object_element(volumes, i), "size", 0);
    }
    json_object_set_int_member(row, "size", bytes);
    if (!q_json_bool(record, "notified", false)) {
        json_object_set_int_member(row, "pending", 1);
    }
    if (q_json_int(record, "exported", 0) > 0) {
        json_object_set_int_member(row, "exported", 1);
    }
    if (*q_json_string(record, "blocks", "") != '\0') {
        json_object_set_string_member(row, "blocks", q_json_string(record, "blocks", ""));
    }
    q_json_set_optional(row, "position", q_json_string(record, "position", NULL));
    return row;
}

char *
diverged_status_text(JsonArray *records)
{
    g_autoptr(GList) sorted = g_list_sort(json_array_get_elements(records), newest_first);
    g_autoptr(JsonObject) status = json_object_new();
    size_t bytes = strlen("{}");

    for (const GList *item = sorted; item != NULL; item = item->next) {
        JsonObject *record = json_node_get_object(item->data);
        const char *name = q_json_string(record, "name", "");
        g_autoptr(JsonObject) row = status_row(record);
        g_autofree char *text = q_json_object_text(row, Q_JSON_COMPACT);

        bytes += strlen(name) + strlen("'':,") + strlen(text);
        if (bytes > (size_t)CFS_STATUS_VALUE_MAX) {
            break;
        }
        json_object_set_object_member(status, name, g_steal_pointer(&row));
    }
    return q_json_object_text(status, Q_JSON_COMPACT);
}

/* @names: (inout): of the files so far. Disks on two storages can have the same name. */
/* A linked clone is merged with its base, which may not exist when the export is needed. */
static bool
export_image(const StorageVolume *volume, const char *from, const char *to, GError **error)
{
    const char *const argv[] = { "qemu-img", "convert", "-f", "qcow2", "-O",
                                 "qcow2",    "--",      from, to,      NULL };
    bool is_linked = volume->parent != NULL && strcmp(volume->format, "qcow2") == 0;
    g_autoptr(StorageHandle) input = storage_handle_for(from, is_linked ? "qcow2" : "raw", error);

    if (input == NULL || !is_linked) {
        return input != NULL && diverged_copy_file(storage_handle_address(input), to, error);
    }
    g_autoptr(StorageHandle) output = storage_handle_open(NULL, to, "raw", NULL);
    return q_file_write_atomic(to, "", 0, 0600, error)
           && storage_handle_write(argv, NULL, input, output, 0, error);
}

static bool
export_volume(StorageSet *set, JsonObject *row, const char *folder, GHashTable *names,
              GError **error)
{
    const char *kept = q_json_string(row, "kept", "");
    const char *name = volume_own_name(q_json_string(row, "volid", ":"));
    bool is_unique = g_hash_table_add(names, (gpointer)name);
    g_autofree char *to = g_build_filename(folder, is_unique ? name : volume_own_name(kept), NULL);
    g_autofree char *from =
        storage_open(set, kept, error) ? storage_path(set, kept, NULL, NULL, NULL, error) : NULL;
    g_autoptr(StorageVolume) volume = from != NULL ? storage_volume_stat(set, kept, error) : NULL;

    if (volume == NULL) {
        return false;
    }
    return access(to, F_OK) == 0
               ? q_set_error(error, Q_ERROR_EXISTS, "'%s' already exists", to)
               : export_image(volume, from, to, error) && q_sync_path(to, 0, error);
}

bool
diverged_export(StorageSet *set, const char *name, const char *folder, GError **error)
{
    g_autoptr(JsonObject) record = diverged_read(name, error);
    JsonArray *volumes = record != NULL ? q_json_array(record, "volumes") : NULL;
    g_autoptr(GHashTable) names = g_hash_table_new(g_str_hash, g_str_equal);

    if (volumes == NULL || !q_file_make_dir(folder, 0700, error)) {
        return false;
    }
    for (guint i = 0; i < json_array_get_length(volumes); i++) {
        if (!export_volume(set, json_array_get_object_element(volumes, i), folder, names, error)) {
            return false;
        }
    }
    if (!q_sync_path(folder, 0, error)) { /* the set may be discarded next */
        return false;
    }
    /* An unfinished set can get more volumes. */
    g_autoptr(JsonObject) members = q_json_with_int("exported", q_clock_wall_s());
    return json_object_has_member(record, "unfinished") || diverged_update(name, members, error)
           || q_prefix_error(error, "the images are complete, but the export is not recorded: ");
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

/* The volume of a linked clone is listed with its base only while it is that base's direct clone.
 */
static gboolean
is_same_volume(gconstpointer a, gconstpointer b)
{
    g_autofree char *first = volume_without_base(a), *second = volume_without_base(b);

    return strcmp(first, second) == 0;
}

bool
diverged_discard(StorageSet *set, CfsClient *cfs, const char *name, GError **error)
{
    g_autoptr(JsonObject) record = diverged_read(name, error);
    JsonArray *volumes = record != NULL ? q_json_array(record, "volumes") : NULL;
    g_autoptr(GPtrArray) used =
        volumes != NULL ? volumes_in_use(cfs, (uint32_t)q_json_int(record, "vmid", 0), error)
                        : NULL;

    if (used == NULL) {
        return false;
    }
    for (guint i = 0; i < json_array_get_length(volumes); i++) {
        const char *kept = q_json_string(json_array_get_object_element(volumes, i), "kept", "");
        g_autoptr(GError) cause = NULL;
        if (!g_ptr_array_find_with_equal_func(used, kept, is_same_volume, NULL)
            && !guest_free_volume(set, cfs, 0, kept, &cause) && cause->code != Q_ERROR_NOT_FOUND) {
            g_propagate_error(error, g_steal_pointer(&cause));
            return false;
        }
    }
    return diverged_forget(name, error);
}

/* Under the lock, because diverged_keep() writes its record before the volume gets its name, and a
 * record is removed only after its volumes. */
static bool
adopt_volume(StorageSet *set, const StorageVolume *volume, GError **error)
{
    g_auto(GStrv) words = g_strsplit(volume_own_name(volume->volid), "-", -1);
    g_autofree char *name = g_strdup_printf("diverged-%s-%s", words[1], words[3]);
    g_autoptr(QFileLock) lock = diverged_lock(error);
    g_autoptr(JsonObject) record = diverged_read(name, NULL);
    bool exists = false;

    if (lock == NULL
        || (record != NULL
            && (!q_json_bool(record, "found", false)
                || diverged_find_kept(record, volume->volid) != NULL))) {
        return lock != NULL;
    }
    if (record == NULL) {
        record = diverged_new_record(name, diverged_vmid(name));
        json_object_set_int_member(record, "time", g_ascii_strtoll(words[3], NULL, 10));
        json_object_set_boolean_member(record, "found", true);
        json_object_set_int_member(record, "notified", 1);
    }
    diverged_add_row(q_json_array(record, "volumes"), volume->volid, volume->volid,
                     volume->size_bytes);
    return replica_find(set, volume->volid, &exists, error)
           && (!exists || diverged_write(name, record, error));
}

static bool
is_set_aside(CfsClient *cfs, const StorageVolume *volume)
{
    g_autoptr(GPtrArray) used =
        q_matches("vm-\\d+-diverged-\\d+-\\d+(\\.\\w+)?", volume_own_name(volume->volid))
            ? volumes_in_use(cfs, volume->vmid, NULL)
            : NULL;

    return used != NULL
           && !g_ptr_array_find_with_equal_func(used, volume->volid, g_str_equal, NULL);
}

void
diverged_find(StorageSet *set, CfsClient *cfs)
{
    g_autoptr(GPtrArray) ids = storage_set_ids(set);

    for (guint i = 0; i < ids->len; i++) {
        Storage *storage = storage_get(set, ids->pdata[i], NULL);
        bool is_local = storage != NULL && !storage_is_shared(storage)
                        && storage_has_content(storage, "images");
        g_autoptr(GPtrArray) volumes = is_local ? storage_list(storage, "images", 0, NULL) : NULL;

        for (guint n = 0; volumes != NULL && n < volumes->len; n++) {
            const StorageVolume *volume = volumes->pdata[n];
            g_autoptr(GError) error = NULL;

            if (is_set_aside(cfs, volume) && !adopt_volume(set, volume, &error)) {
                q_warn("'%s' is not listed as diverged data: %s", volume->volid, error->message);
            }
        }
    }
}
