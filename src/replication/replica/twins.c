#include "replication/replica/twins.h"
#include <string.h>
#include <unistd.h>
#include "base/json_write.h"
#include "replication/wire/stream.h"
#include "storage/volume/changes.h"
#include "sys/file.h"
#include "sys/log.h"
#include "sys/paths.h"
#include "sys/record.h"

/* volume ID -> ID of a snapshot -> { "twin": ID, "uncertain": ranges }, and
 * "received VOLUME-ID" -> ID of a snapshot -> true */
#define TWINS_DIR Q_STATE_DIR "/twins"

enum { UNDO_TIME = 0, SCAN_TIME = 1 };

char *
twins_undo_name(const char *job)
{
    return storage_point_name(job, UNDO_TIME);
}

char *
twins_scan_name(const char *job)
{
    return storage_point_name(job, SCAN_TIME);
}

static char *
path_of(uint32_t vmid)
{
    return g_strdup_printf(TWINS_DIR "/%u.json", vmid);
}

/* Without the file, a resynchronization only takes longer. */
static JsonObject *
read_all(uint32_t vmid)
{
    g_autofree char *path = path_of(vmid);
    JsonObject *all = NULL;

    q_record_read(Q_RECORD_TWINS, path, &all, NULL);
    return all != NULL ? all : json_object_new();
}

static bool
write_all(uint32_t vmid, JsonObject *all, GError **error)
{
    g_autofree char *path = path_of(vmid);

    return q_file_make_dir(TWINS_DIR, 0700, error)
           && q_record_write(Q_RECORD_TWINS, path, all, error);
}

static JsonObject *
entry_of(JsonObject *all, const char *volid, const StorageSnapshot *snapshot)
{
    JsonObject *entries = q_json_object(all, volid);

    return entries != NULL && snapshot->id != NULL ? q_json_object(entries, snapshot->id) : NULL;
}

static char *
received_key(const char *volid)
{
    return g_strconcat("received ", volid, NULL);
}

static bool
counts(const char *name, const GuestConfig *config)
{
    return storage_is_point(name) ? !q_matches(".*_[01]__", name)
                                  : config == NULL || guest_config_snapshot(config, name) != NULL;
}

void
twins_assign(uint32_t vmid, const char *volid, GPtrArray *chain)
{
    g_autoptr(JsonObject) all = read_all(vmid);
    g_autofree char *key = received_key(volid);
    JsonObject *received = q_json_object(all, key);

    for (guint i = 0; i < chain->len; i++) {
        StorageSnapshot *snapshot = chain->pdata[i];
        JsonObject *entry = entry_of(all, volid, snapshot);

        snapshot->twin = entry != NULL ? g_strdup(q_json_string(entry, "twin", NULL)) : NULL;
        snapshot->is_received = received != NULL && snapshot->id != NULL
                                && json_object_has_member(received, snapshot->id);
    }
}

void
twins_set_received(uint32_t vmid, const char *volid, const GPtrArray *snapshots)
{
    g_autoptr(JsonObject) all = read_all(vmid), received = json_object_new();
    g_autofree char *key = received_key(volid);
    JsonObject *before = q_json_object(all, key);
    g_autoptr(GError) error = NULL;

    for (guint i = 0; i < snapshots->len; i++) {
        const StorageSnapshot *snapshot = snapshots->pdata[i];

        if (snapshot->id != NULL) {
            json_object_set_boolean_member(received, snapshot->id, TRUE);
        }
    }
    if (before != NULL ? json_object_equal(before, received) : snapshots->len == 0) {
        return;
    }
    json_object_set_object_member(all, key, g_steal_pointer(&received));
    if (!write_all(vmid, all, &error)) {
        q_warn("VM %u: cannot record which snapshots of '%s' are the source's; the next run "
               "retries: %s",
               vmid, volid, error->message);
    }
}

GPtrArray *
twins_chain(StorageSet *set, uint32_t vmid, const char *volid, const GuestConfig *config,
            GError **error)
{
    GPtrArray *chain = storage_snapshots_and_points(set, volid, error);

    if (chain == NULL) {
        return NULL;
    }
    twins_assign(vmid, volid, chain);
    for (guint i = chain->len; i-- > 0;) {
        if (!counts(((StorageSnapshot *)chain->pdata[i])->name, config)) {
            g_ptr_array_remove_index(chain, i);
        }
    }
    return chain;
}

bool
twins_add(StorageSet *set, uint32_t vmid, const char *volid, const char *name, const char *twin,
          const GArray *uncertain, GError **error)
{
    g_autoptr(GPtrArray) chain = storage_snapshots_and_points(set, volid, error);
    const StorageSnapshot *added = chain != NULL ? storage_snapshots_find(chain, name) : NULL;

    if (added == NULL || added->id == NULL) {
        return chain != NULL
               && q_set_error(error, Q_ERROR_NOT_FOUND, "'%s' has no snapshot '%s'", volid, name);
    }
    g_autoptr(JsonObject) all = read_all(vmid);
    JsonObject *entries = json_object_new(), *entry = q_json_with_string("twin", twin);
    for (guint i = 0; i < chain->len; i++) {
        const StorageSnapshot *snapshot = chain->pdata[i];
        JsonObject *kept = entry_of(all, volid, snapshot);

        if (kept != NULL) {
            json_object_set_object_member(entries, snapshot->id, json_object_ref(kept));
        }
    }
    if (uncertain != NULL) {
        q_ranges_put(entry, "uncertain", uncertain);
    }
    json_object_set_object_member(entries, added->id, entry);
    json_object_set_object_member(all, volid, entries);
    return write_all(vmid, all, error);
}

JsonObject *
twins_export(uint32_t vmid, const char *volid, size_t max_bytes)
{
    g_autoptr(JsonObject) all = read_all(vmid);
    JsonObject *records = q_json_object(all, volid);
    g_autofree char *text = records != NULL ? q_json_object_text(records, Q_JSON_COMPACT) : NULL;

    return text != NULL && strlen(text) <= max_bytes ? json_object_ref(records) : NULL;
}

bool
twins_import(uint32_t vmid, const char *volid, JsonObject *records, GError **error)
{
    g_autoptr(JsonObject) all = read_all(vmid);

    if (q_json_object(all, volid) == NULL) {
        json_object_set_object_member(all, volid, json_object_new());
    }
    json_object_foreach_member(records, q_json_copy_member, q_json_object(all, volid));
    return write_all(vmid, all, error);
}

void
twins_forget(uint32_t vmid)
{
    g_autofree char *path = path_of(vmid);

    Q_BEST_EFFORT(q_record_remove(Q_RECORD_TWINS, path, NULL));
}

static GArray *
read_uncertain(StorageSet *set, uint32_t vmid, const char *volid, const char *base, GError **error)
{
    g_autoptr(GPtrArray) chain = storage_snapshots_and_points(set, volid, error);
    const StorageSnapshot *snapshot = chain != NULL ? storage_snapshots_find(chain, base) : NULL;
    g_autoptr(JsonObject) all = read_all(vmid);
    JsonObject *entry = snapshot != NULL ? entry_of(all, volid, snapshot) : NULL;

    if (entry != NULL && json_object_has_member(entry, "uncertain")) {
        return q_ranges_get(entry, "uncertain", error);
    }
    return chain != NULL ? q_ranges_new() : NULL;
}

JsonObject *
twins_changes(StorageSet *set, uint32_t vmid, const char *volid, const char *base, const char *name,
              GError **error)
{
    g_autoptr(GArray) uncertain = read_uncertain(set, vmid, volid, base, error);
    g_autoptr(GArray) written = NULL, holes = NULL;

    if (uncertain == NULL || !storage_changes(set, volid, base, name, &written, &holes, error)) {
        return NULL;
    }
    g_autoptr(GArray) all = q_ranges_union(written, uncertain);
    g_autoptr(JsonObject) changes = json_object_new();
    q_ranges_coarsen(all, REPLICATION_BLOCK_BYTES, TWINS_RANGES_MAX);
    q_ranges_put(changes, "written", all);
    q_ranges_put(changes, "holes", holes);
    g_autofree char *text = q_json_object_text(changes, Q_JSON_COMPACT);
    if (strlen(text) > REPLICATION_PAYLOAD_MAX) {
        q_set_error(error, Q_ERROR_UNSUPPORTED, "'%s' has too many changes to list", volid);
        return NULL;
    }
    return g_steal_pointer(&changes);
}

/* @changes: the ranges that count on one side: a hole on both sides is no difference. */
static GArray *
side_of(JsonObject *changes, JsonObject *other, GError **error)
{
    g_autoptr(GArray) written = q_ranges_get(changes, "written", error);
    g_autoptr(GArray) holes = written != NULL ? q_ranges_get(changes, "holes", error) : NULL;
    g_autoptr(GArray) other_holes = holes != NULL ? q_ranges_get(other, "holes", error) : NULL;
    g_autoptr(GArray) own_holes =
        other_holes != NULL ? q_ranges_subtract(holes, other_holes) : NULL;

    return own_holes != NULL ? q_ranges_union(written, own_holes) : NULL;
}

GArray *
twins_candidates(JsonObject *ours, JsonObject *theirs, GError **error)
{
    g_autoptr(GArray) here = side_of(ours, theirs, error);
    g_autoptr(GArray) there = here != NULL ? side_of(theirs, ours, error) : NULL;
    GArray *all = there != NULL ? q_ranges_union(here, there) : NULL;

    if (all != NULL) {
        q_ranges_coarsen(all, REPLICATION_BLOCK_BYTES, G_MAXUINT);
    }
    return all;
}
