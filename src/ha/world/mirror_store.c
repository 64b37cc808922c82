#include <string.h>
#include "base/presence.h"
#include "base/datacenter_cfg.h"
#include "base/datacenter_good.h"
#include "cfs/client/generation_json.h"
#include "cfs/client/text.h"
#include "guest/node/steward.h"
#include "ha/core/model/status.h"
#include "ha/world/mirror_priv.h"
#include "needs/node.h"
#include "rpc/frame.h"
#include "storage/config/state.h"
#include "storage/core/disk_fault.h"
#include "storage/monitor.h"
#include "sys/clock.h"

void
mirror_file_free(gpointer data)
{
    HaFile *file = data;

    if (file->derived != NULL) {
        file->derived_free(file->derived);
    }
    g_free(file->text);
    g_free(file);
}

static void
note_change(HaMirror *mirror, const char *name)
{
    bool is_edit = ha_is_guest_path(name) || strcmp(name, "ha/resources.cfg") == 0;

    mirror->edited |= is_edit;
    mirror->changed |= !is_edit;
    if (mirror->changes != NULL) {
        g_hash_table_add(mirror->changes, g_strdup(name));
    }
}

static void
take_file(HaMirror *mirror, const char *path, JsonObject *ok)
{
    const HaFile *old = g_hash_table_lookup(mirror->files, path);
    uint64_t version = ok != NULL ? (uint64_t)q_json_int(ok, "version", 0) : 0;

    if (ok == NULL) {
        if (g_hash_table_remove(mirror->files, path)) {
            note_change(mirror, path);
        }
        return;
    }
    /* D9: a file in another encoding keeps its last good version, on which no commit succeeds. */
    mirror->has_fault |= cfs_response_has_fault(ok);
    if (old != NULL
        && (old->version == version || (*old->text != '\0' && !cfs_response_is_readable(ok)))) {
        return;
    }
    HaFile *file = g_new0(HaFile, 1);
    file->text = cfs_json_content(ok);
    file->version = version;
    if (old != NULL && strcmp(path, DATACENTER_FILE) == 0) {
        g_autofree char *written = file->text;
        file->text = datacenter_keep_good(written, old->text);
    }
    g_hash_table_replace(mirror->files, g_strdup(path), file);
    note_change(mirror, path);
}

/* Files that we hold below @folder, but which are not in the listing, are gone. */
static void
forget_missing(HaMirror *mirror, const char *folder, GHashTable *present)
{
    GHashTableIter iter;
    gpointer path;
    g_autofree char *prefix = g_strdup_printf("%s/", folder);

    g_hash_table_iter_init(&iter, mirror->files);
    while (g_hash_table_iter_next(&iter, &path, NULL)) {
        if (g_str_has_prefix(path, prefix) && !g_hash_table_contains(present, path)) {
            note_change(mirror, path);
            g_hash_table_iter_remove(&iter);
        }
    }
}

bool
mirror_is_listed_path(const char *path)
{
    return ha_is_guest_path(path) || g_str_has_prefix(path, SYNC_RECORD_DIR "/")
           || g_str_has_prefix(path, DATA_HISTORY_DIR "/");
}

static void
take_guests(HaMirror *mirror, const char *folder, JsonObject *ok)
{
    JsonArray *rows = ok != NULL ? q_json_array(ok, "entries") : NULL;
    g_autoptr(GHashTable) present = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL);

    for (guint i = 0; rows != NULL && i < json_array_get_length(rows); i++) {
        JsonObject *row = json_array_get_object_element(rows, i);
        char *path = g_strdup_printf("%s/%s", folder, q_json_string(row, "name", ""));
        const HaFile *old = g_hash_table_lookup(mirror->files, path);

        if (mirror_is_listed_path(path)
            && (old == NULL || old->version != (uint64_t)q_json_int(row, "version", 0))) {
            mirror_want(mirror, ASK_FILE, path);
        }
        g_hash_table_add(present, path);
    }
    forget_missing(mirror, folder, present);
}

static void
take_nodes(HaMirror *mirror, JsonObject *ok)
{
    JsonArray *rows = ok != NULL ? q_json_array(ok, "entries") : NULL;

    g_ptr_array_set_size(mirror->nodes, 0);
    for (guint i = 0; rows != NULL && i < json_array_get_length(rows); i++) {
        const char *name = q_json_string(json_array_get_object_element(rows, i), "name", "");
        g_autofree char *status = g_strdup_printf("nodes/%s/lrm_status", name);
        g_autofree char *options = g_strdup_printf("nodes/%s/config", name);
        g_autofree char *guests = g_strdup_printf("nodes/%s/qemu-server", name);
        g_autofree char *lease = ha_agent_lease(name);

        mirror_want(mirror, ASK_FILE, status);
        mirror_want(mirror, ASK_FILE, options);
        g_autofree char *containers = g_strdup_printf("nodes/%s/lxc", name);

        g_ptr_array_add(mirror->nodes, g_strdup(name));
        mirror_want(mirror, ASK_GUESTS, guests);
        mirror_want(mirror, ASK_GUESTS, containers);
        mirror_want(mirror, ASK_LEASE, lease);
    }
    mirror_want_of_all(mirror, GUEST_FACTS_KEY); /* before the first decision */
    mirror_want_of_all(mirror, HA_COPIES_KEY);
    mirror_want_of_all(mirror, HA_PLANNED_OUTAGE_KEY);
    mirror_want_of_all(mirror, PRESENCE_STATUS_KEY);
    mirror_want_of_all(mirror, GUEST_FIREWALL_KEY);
    mirror_want_of_all(mirror, NODE_CONDITIONS_KEY);
}

static bool
same_json(JsonNode *a, JsonNode *b)
{
    return json_node_equal(a, b);
}

static void
take_lease(HaMirror *mirror, const char *name, JsonObject *ok)
{
    static const char *const telling[] = { "state", "node", "boot" };
    JsonObject *old = g_hash_table_lookup(mirror->leases, name);
    bool differs = old == NULL || ok == NULL;

    for (size_t i = 0; !differs && i < G_N_ELEMENTS(telling); i++) {
        differs =
            g_strcmp0(q_json_string(old, telling[i], ""), q_json_string(ok, telling[i], "")) != 0;
    }
    if (!differs) {
        differs = ha_generation_compare(cfs_generation_from_json(old, "generation"),
                                        cfs_generation_from_json(ok, "generation"))
                      != 0
                  || q_json_int(old, "serial", 0) != q_json_int(ok, "serial", 0);
    }
    mirror->changed |= differs;
    g_hash_table_replace(mirror->leases, g_strdup(name),
                         ok != NULL ? json_object_ref(ok) : json_object_new());
}

static void
take_records(HaMirror *mirror, JsonObject *ok)
{
    JsonArray *rows = ok != NULL ? q_json_array(ok, "records") : NULL;

    g_clear_pointer(&mirror->records, json_array_unref);
    mirror->records = rows != NULL ? json_array_ref(rows) : json_array_new();
    rows = ok != NULL ? q_json_array(ok, "offs") : NULL;
    g_clear_pointer(&mirror->offs, json_array_unref);
    mirror->offs = rows != NULL ? json_array_ref(rows) : json_array_new();
    JsonObject *boots = ok != NULL ? q_json_object(ok, "boots") : NULL;
    g_clear_pointer(&mirror->boots, json_object_unref);
    mirror->boots = boots != NULL ? json_object_ref(boots) : json_object_new();
    mirror->lineage = ok != NULL ? (uint64_t)q_json_int(ok, "lineage", 0) : 0;
    note_change(mirror, HA_MIRROR_RECORDS);
}

static void
take_members(HaMirror *mirror, JsonObject *ok)
{
    if (ok == NULL) {
        return;
    }
    g_autoptr(JsonNode) fresh = q_json_node_object(json_object_ref(ok));
    g_autoptr(JsonNode) old =
        mirror->members != NULL ? q_json_node_object(json_object_ref(mirror->members)) : NULL;
    if (old == NULL || !same_json(old, fresh)) {
        g_clear_pointer(&mirror->members, json_object_unref);
        mirror->members = json_object_ref(ok);
        note_change(mirror, HA_MIRROR_MEMBERS);
        /* A node that shuts down leaves as soon as its targets have published its last writes. */
        mirror_want_of_all(mirror, HA_COPIES_KEY);
    }
}

/* (transfer full) (nullable): a status with only the disk faults of @text, if it has any */
static char *
disk_faults_text(const char *text)
{
    g_autoptr(JsonObject) halted = q_json_parse_object(text, -1, NULL);
    g_autoptr(GPtrArray) faults = disk_faults_parse(halted);
    g_autoptr(JsonObject) part = json_object_new();

    disk_faults_publish(faults, part);
    return faults->len > 0 ? q_json_object_text(part, Q_JSON_COMPACT) : NULL;
}

static void
take_figures(HaMirror *mirror, const char *name, JsonObject *ok)
{
    const char *text = ok != NULL ? q_json_string(ok, "text", "") : NULL;
    g_autofree char *part = NULL;

    /* Of storages only which are lost: their free space is no news. */
    if (text != NULL && g_str_has_suffix(name, " " STORAGE_STATUS_KEY)) {
        part = storage_states_lost(text, q_clock_wall_s());
        text = part;
    } else if (text != NULL && g_str_has_suffix(name, " " GUEST_HALTED_KEY)) {
        part = disk_faults_text(text);
        text = part;
    }
    if (text == NULL) {
        if (g_hash_table_remove(mirror->figures, name)) {
            note_change(mirror, name);
        }
    } else if (g_strcmp0(text, g_hash_table_lookup(mirror->figures, name)) != 0) {
        g_hash_table_replace(mirror->figures, g_strdup(name), g_strdup(text));
        note_change(mirror, name);
    }
}

static void
take_slow_disks(HaMirror *mirror, JsonObject *ok)
{
    JsonObject *now = ok != NULL ? q_json_object(ok, "slow_disks") : NULL;
    g_autoptr(JsonObject) before = mirror->slow_disks;

    mirror->changed |=
        now != NULL && before != NULL ? !json_object_equal(now, before) : now != before;
    mirror->slow_disks = now != NULL ? json_object_ref(now) : NULL;
}

static void
take_grace(HaMirror *mirror, JsonObject *ok)
{
    bool grace = ok != NULL && q_json_bool(ok, "recent_outage", false);
    JsonObject *wait = ok != NULL ? q_json_object(ok, "grace_wait") : NULL;
    JsonArray *awaited = wait != NULL ? q_json_array(wait, "nodes") : NULL;
    bool is_same = awaited == NULL || mirror->awaited == NULL
                       ? awaited == mirror->awaited
                       : json_array_equal(awaited, mirror->awaited);

    mirror->changed |= grace != mirror->grace || !is_same;
    mirror->grace = grace;
    g_clear_pointer(&mirror->awaited, json_array_unref);
    mirror->awaited = awaited != NULL ? json_array_ref(awaited) : NULL;
}

void
mirror_take(HaMirror *mirror, const Ask *ask, JsonObject *ok)
{
    switch (ask->kind) {
    case ASK_STATUS:
        take_figures(mirror, ask->path, ok);
        break;
    case ASK_FILE:
        take_file(mirror, ask->path, ok);
        break;
    case ASK_GUESTS:
        take_guests(mirror, ask->path, ok);
        break;
    case ASK_NODES:
        take_nodes(mirror, ok);
        break;
    case ASK_RECORDS:
        take_records(mirror, ok);
        break;
    case ASK_LEASE:
        take_lease(mirror, ask->path, ok);
        break;
    case ASK_MEMBERS:
        take_members(mirror, ok);
        break;
    case ASK_QUORUM: {
        bool quorate = ok != NULL && q_json_bool(ok, "quorate", false);
        uint64_t epoch = ok != NULL ? (uint64_t)q_json_int(ok, "epoch", 0) : mirror->epoch;
        JsonObject *answer = ok != NULL ? q_json_object(ok, "witness") : NULL;
        /* One that does not answer is none when a node is lost. */
        bool witness = answer != NULL && q_json_bool(answer, "in_force", false)
                       && *q_json_string(answer, "why", "") == '\0';
        take_grace(mirror, ok);
        take_slow_disks(mirror, ok);
        if (quorate != mirror->quorate) {
            note_change(mirror, HA_MIRROR_MEMBERS);
        }
        mirror->changed |= epoch != mirror->epoch || witness != mirror->witness;
        mirror->quorate = quorate;
        mirror->witness = witness;
        mirror->epoch = epoch;
        break;
    }
    }
}
