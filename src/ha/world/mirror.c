#include "ha/world/mirror_priv.h"
#include <string.h>
#include "base/sorted.h"

void
ha_file_derive(const HaFile *file, gpointer derived, GDestroyNotify free_func)
{
    ((HaFile *)file)->derived = derived;
    ((HaFile *)file)->derived_free = free_func;
}

bool
ha_is_guest_path(const char *path)
{
    const char *node = g_str_has_prefix(path, "nodes/") ? path + strlen("nodes/") : NULL;
    const char *folder = node != NULL ? strchr(node, '/') : NULL;
    const char *name = folder != NULL ? strchr(folder + 1, '/') : NULL;

    return name != NULL && strchr(name + 1, '/') == NULL && g_str_has_suffix(name, ".conf")
           && (g_str_has_prefix(folder, "/qemu-server/") || g_str_has_prefix(folder, "/lxc/"));
}

/* ------------------------------------------------------------------ looking */

bool
ha_mirror_settled(const HaMirror *mirror)
{
    return mirror->connected && !mirror->failed && mirror->in_flight == 0
           && g_queue_is_empty((GQueue *)&mirror->waiting) && mirror->members != NULL;
}

bool
ha_mirror_alive(const HaMirror *mirror)
{
    return mirror->connected && mirror->alive;
}

uint64_t
ha_mirror_sequence(const HaMirror *mirror)
{
    return mirror->sequence;
}

bool
ha_mirror_only_edits(const HaMirror *mirror)
{
    return mirror->alive && mirror->only_edits;
}

GHashTable *
ha_mirror_take_changes(HaMirror *mirror)
{
    GHashTable *changes = mirror->changes;

    mirror->changes = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL);
    return changes;
}

const HaFile *
ha_mirror_file(const HaMirror *mirror, const char *path)
{
    return g_hash_table_lookup(mirror->files, path);
}

GPtrArray *
ha_mirror_paths(const HaMirror *mirror)
{
    return q_sorted_keys(mirror->files);
}

GHashTable *
ha_mirror_files(const HaMirror *mirror)
{
    return mirror->files;
}

JsonArray *
ha_mirror_offs(const HaMirror *mirror)
{
    return mirror->offs;
}

JsonObject *
ha_mirror_off(const HaMirror *mirror, const char *node)
{
    for (guint i = 0; mirror->offs != NULL && i < json_array_get_length(mirror->offs); i++) {
        JsonObject *row = json_array_get_object_element(mirror->offs, i);
        if (strcmp(q_json_string(row, "node", ""), node) == 0) {
            return row;
        }
    }
    return NULL;
}

const char *
ha_mirror_boot(const HaMirror *mirror, const char *node)
{
    return mirror->boots != NULL ? q_json_string(mirror->boots, node, NULL) : NULL;
}

bool
ha_mirror_online(const HaMirror *mirror, const char *node)
{
    JsonObject *list = mirror->members != NULL ? q_json_object(mirror->members, "nodelist") : NULL;
    JsonObject *row = list != NULL ? q_json_object(list, node) : NULL;

    return row == NULL || q_json_bool(row, "online", true);
}

const char *
ha_mirror_figures(const HaMirror *mirror, const char *node, const char *key)
{
    g_autofree char *name = g_strdup_printf("%s %s", node, key);

    return g_hash_table_lookup(mirror->figures, name);
}

JsonArray *
ha_mirror_records(const HaMirror *mirror)
{
    return mirror->records;
}

GPtrArray *
ha_mirror_lease_names(const HaMirror *mirror)
{
    return q_sorted_keys(mirror->leases);
}

HaLeaseTimes
ha_mirror_lease_times(JsonObject *lease)
{
    return (HaLeaseTimes){ .hold_ms = (int)q_json_int(lease, "hold_ms", 0),
                           .fires_ms = (int)q_json_int(lease, "fires_ms", 0),
                           .lapse_ms = (int)q_json_int(lease, "lapse_ms", 0),
                           .serial = (uint32_t)q_json_int(lease, "serial", 0) };
}

JsonObject *
ha_mirror_lease(const HaMirror *mirror, const char *name)
{
    return g_hash_table_lookup(mirror->leases, name);
}

JsonObject *
ha_mirror_members(const HaMirror *mirror)
{
    return mirror->members;
}

bool
ha_mirror_quorate(const HaMirror *mirror)
{
    return mirror->connected && mirror->quorate;
}

bool
ha_mirror_witness(const HaMirror *mirror)
{
    return mirror->witness;
}

int
ha_mirror_commit_ms(const HaMirror *mirror, const char *node)
{
    enum { COMMIT_MAX_S = 600 };
    int64_t seconds = mirror->slow_disks != NULL ? q_json_int(mirror->slow_disks, node, 0) : 0;

    return (int)CLAMP(seconds, 0, COMMIT_MAX_S) * 1000;
}

bool
ha_mirror_grace(const HaMirror *mirror)
{
    return mirror->grace;
}

bool
ha_mirror_awaits(const HaMirror *mirror, const char *node)
{
    for (guint i = 0; mirror->awaited != NULL && i < json_array_get_length(mirror->awaited); i++) {
        if (g_strcmp0(q_json_string_at(mirror->awaited, i), node) == 0) {
            return true;
        }
    }
    return false;
}

uint64_t
ha_mirror_lineage(const HaMirror *mirror)
{
    return mirror->lineage;
}
