#include "ha/world/world_cache.h"
#include <string.h>
#include "base/data_history.h"
#include "base/string_list.h"
#include "ha/world/world_priv.h"
#include "replication/core/sync.h"

#define RESOURCES "ha/resources.cfg"
#define STATUS "ha/manager_status"

struct HaWorldCache {
    HaMirror *mirror;
    char *resources_text;  /* NULL: not read yet */
    GHashTable *resources; /* sid -> HaConfig: its sections */
    bool is_regular;       /* as world_read_resources() returns */
    GHashTable *records;   /* vmid -> JsonObject: the run records of the last snapshot */
};

/* The VMs whose HaConfig has to be built again. */
typedef struct {
    bool all;
    GHashTable *sids;
    GHashTable *paths; /* of VM files that have changed */
} Stale;

/* ------------------------------------------------------------------ ha/resources.cfg */

#define BOUNDARY "\n\nvm: "

enum { COMPARE_BYTES = 4096 }; /* a power of 8 */

static bool
is_boundary(const char *text)
{
    return g_str_has_prefix(text, BOUNDARY) || g_str_has_prefix(text, "\n\nct: ");
}

/* The whole sections that two texts have in common at their beginning, and at their end. */
static void
common_sections(const char *old, const char *fresh, size_t *head_bytes, size_t *tail_bytes)
{
    size_t old_bytes = strlen(old), fresh_bytes = strlen(fresh);
    size_t shorter = MIN(old_bytes, fresh_bytes), head = 0, tail = 0;

    for (size_t step = COMPARE_BYTES; step > 0; step /= 8) {
        while (head + step <= shorter && memcmp(old + head, fresh + head, step) == 0) {
            head += step;
        }
    }
    for (size_t step = COMPARE_BYTES; step > 0; step /= 8) {
        while (head + tail + step <= shorter
               && memcmp(old + old_bytes - tail - step, fresh + fresh_bytes - tail - step, step)
                      == 0) {
            tail += step;
        }
    }
    head -= MIN(head, strlen(BOUNDARY));
    while (head > 0 && !is_boundary(old + head)) {
        head--;
    }
    while (tail > 0 && !is_boundary(old + old_bytes - tail)) {
        tail--;
    }
    *head_bytes = head;
    *tail_bytes = tail;
}

/* A VM and a container share their ids. */
static bool
has_id_of(GHashTable *configs, const char *sid)
{
    g_autofree char *other =
        g_strconcat(g_str_has_prefix(sid, "vm:") ? "ct" : "vm", strchr(sid, ':'), NULL);

    return g_hash_table_contains(configs, sid) || g_hash_table_contains(configs, other);
}

/* Returns: false: the changed sections cannot be read apart from the others */
static bool
read_changed_sections(HaWorldCache *cache, const char *text, Stale *stale, GPtrArray *warnings)
{
    g_autoptr(GHashTable) before = world_configs_new(), after = world_configs_new();
    g_autoptr(GPtrArray) found = g_ptr_array_new_with_free_func(g_free);
    const char *old = cache->resources_text;
    size_t head, tail;
    GHashTableIter iter;
    gpointer sid, config;

    common_sections(old, text, &head, &tail);
    g_autofree char *old_part = g_strndup(old + head, strlen(old) - head - tail);
    g_autofree char *new_part = g_strndup(text + head, strlen(text) - head - tail);
    if (!world_read_resources(old_part, before, NULL)
        || !world_read_resources(new_part, after, found)) {
        return false;
    }
    g_hash_table_iter_init(&iter, before);
    while (g_hash_table_iter_next(&iter, &sid, NULL)) {
        g_hash_table_remove(cache->resources, sid);
        g_hash_table_add(stale->sids, g_strdup(sid));
    }
    g_hash_table_iter_init(&iter, after);
    while (g_hash_table_iter_next(&iter, &sid, &config)) {
        if (has_id_of(cache->resources, sid)) {
            return false;
        }
        g_hash_table_add(stale->sids, g_strdup(sid));
        g_hash_table_insert(cache->resources, sid, config);
        g_hash_table_iter_steal(&iter);
    }
    if (warnings != NULL) {
        g_ptr_array_extend_and_steal(warnings, g_steal_pointer(&found));
    }
    return true;
}

static void
read_resources(HaWorldCache *cache, Stale *stale, GPtrArray *warnings)
{
    const HaFile *file = ha_mirror_file(cache->mirror, RESOURCES);
    const char *text = file != NULL ? file->text : "";

    if (!cache->is_regular || !read_changed_sections(cache, text, stale, warnings)) {
        g_hash_table_remove_all(cache->resources);
        cache->is_regular = world_read_resources(text, cache->resources, warnings);
        stale->all = true;
    }
    g_free(cache->resources_text);
    cache->resources_text = g_strdup(text);
}

/* ------------------------------------------------------------------ what else has changed */

static void
add_vmid(Stale *stale, guint vmid)
{
    g_hash_table_add(stale->sids, g_strdup_printf("vm:%u", vmid));
}

static void
read_records(HaWorldCache *cache, Stale *stale)
{
    JsonArray *rows = ha_mirror_records(cache->mirror);
    g_autoptr(GHashTable) before = cache->records;
    GHashTableIter iter;
    gpointer vmid;

    cache->records = g_hash_table_new_full(NULL, NULL, NULL, (GDestroyNotify)json_object_unref);
    for (guint i = 0; rows != NULL && i < json_array_get_length(rows); i++) {
        JsonObject *row = json_array_get_object_element(rows, i);

        vmid = GUINT_TO_POINTER((guint)q_json_int(row, "vmid", 0));
        JsonObject *old = g_hash_table_lookup(before, vmid);
        if (old == NULL || !json_object_equal(old, row)) {
            add_vmid(stale, GPOINTER_TO_UINT(vmid));
        }
        g_hash_table_remove(before, vmid);
        g_hash_table_replace(cache->records, vmid, json_object_ref(row));
    }
    g_hash_table_iter_init(&iter, before);
    while (g_hash_table_iter_next(&iter, &vmid, NULL)) {
        add_vmid(stale, GPOINTER_TO_UINT(vmid));
    }
}

/* No HaConfig depends on these, or they are compared in detail. */
static bool
spares_configs(const char *name)
{
    static const char *const names[] = {
        STATUS, RESOURCES, "ha/crm_commands", "ha/rules.cfg", "ha/fence_status", HA_MIRROR_RECORDS,
        NULL
    };

    return g_strv_contains(names, name) || g_str_has_suffix(name, "/lrm_status")
           || g_str_has_suffix(name, " node-capacity") || g_str_has_suffix(name, " " HA_REFUSAL_KEY)
           || g_str_has_suffix(name, " " HA_PLANNED_OUTAGE_KEY);
}

static void
note_change(Stale *stale, const char *name)
{
    if (ha_is_guest_path(name)) {
        const char *id = strrchr(name, '/') + 1;
        int digits = (int)strspn(id, "0123456789");

        stale->all = stale->all || strcmp(id + digits, ".conf") != 0;
        g_hash_table_add(stale->paths, g_strdup(name));
        g_hash_table_add(stale->sids,
                         g_strdup_printf("%s:%.*s", g_str_has_prefix(id - 5, "/lxc/") ? "ct" : "vm",
                                         digits, id));
    } else if (g_str_has_prefix(name, SYNC_RECORD_DIR "/")
               || g_str_has_prefix(name, DATA_HISTORY_DIR "/")) {
        add_vmid(stale, (guint)g_ascii_strtoull(strrchr(name, '/') + 1, NULL, 10));
    } else if (!spares_configs(name)) {
        stale->all = true;
    }
}

/* ------------------------------------------------------------------ the snapshot */

static void
keep_statuses(WorldSeed *seed, HaWorld *last, GHashTable *changes)
{
    GHashTableIter iter;
    gpointer node;

    if (!g_hash_table_contains(changes, STATUS)) {
        seed->status = g_steal_pointer(&last->status);
    }
    if (g_hash_table_contains(changes, "corosync.conf")) {
        return; /* a node may be gone */
    }
    g_hash_table_iter_init(&iter, last->lrm);
    while (g_hash_table_iter_next(&iter, &node, NULL)) {
        g_autofree char *path = g_strdup_printf("nodes/%s/lrm_status", (char *)node);

        if (g_hash_table_contains(changes, path)) {
            g_hash_table_iter_remove(&iter);
        }
    }
    seed->lrm = g_hash_table_ref(last->lrm);
}

/* Takes the stale configurations out of @last, and prepares @seed for building them. */
static void
seed_stale(WorldSeed *seed, const HaWorldCache *cache, HaWorld *last, Stale *stale)
{
    GHashTableIter iter;
    gpointer sid;

    g_hash_table_iter_init(&iter, stale->all ? cache->resources : stale->sids);
    while (g_hash_table_iter_next(&iter, &sid, NULL)) {
        const HaConfig *section = g_hash_table_lookup(cache->resources, sid);
        const HaConfig *old = stale->all ? NULL : ha_world_config(last, sid);

        if (section != NULL) {
            g_hash_table_insert(seed->configs, g_strdup(sid), ha_config_copy(section));
        }
        if (old != NULL && old->node != NULL) {
            g_hash_table_add(stale->paths,
                             g_strdup_printf("nodes/%s/%s/%s.conf", old->node,
                                             strcmp(old->type, "ct") == 0 ? "lxc" : "qemu-server",
                                             strchr(sid, ':') + 1));
        }
        if (old != NULL) {
            g_hash_table_remove(last->configs, sid);
        }
    }
    seed->guest_paths = stale->all ? NULL : stale->paths;
}

static void
merge_configs(HaWorld *world, HaWorld *last)
{
    GHashTable *fresh = world->configs;
    GHashTableIter iter;
    gpointer sid, config;

    g_hash_table_iter_init(&iter, fresh);
    while (g_hash_table_iter_next(&iter, &sid, &config)) {
        g_hash_table_replace(last->configs, sid, config);
        g_hash_table_iter_steal(&iter);
    }
    world->configs = last->configs;
    last->configs = fresh;
}

HaWorld *
ha_world_cache_update(HaWorldCache *cache, HaWorld *last, const char *node, const char *boot,
                      GPtrArray *warnings)
{
    g_autoptr(HaWorld) old = last;
    g_autoptr(GHashTable) changes = ha_mirror_take_changes(cache->mirror);
    g_autoptr(GHashTable) sids = q_string_set_new(), paths = q_string_set_new();
    bool reuses = changes != NULL && old != NULL && old->error == NULL;
    Stale stale = { !reuses, sids, paths };
    WorldSeed seed = { .configs = world_configs_new() };
    GHashTableIter iter;
    gpointer name;

    if (changes == NULL || g_hash_table_contains(changes, RESOURCES)) {
        read_resources(cache, &stale, warnings);
    }
    if (changes == NULL || g_hash_table_contains(changes, HA_MIRROR_RECORDS)) {
        read_records(cache, &stale);
    }
    if (reuses) {
        g_hash_table_iter_init(&iter, changes);
        while (g_hash_table_iter_next(&iter, &name, NULL)) {
            note_change(&stale, name);
        }
        keep_statuses(&seed, old, changes);
    }
    seed_stale(&seed, cache, old, &stale);
    HaWorld *world = world_complete(seed, cache->mirror, node, boot, warnings);
    if (!stale.all) {
        merge_configs(world, old);
    }
    return world;
}

HaWorldCache *
ha_world_cache_new(HaMirror *mirror)
{
    HaWorldCache *cache = g_new0(HaWorldCache, 1);

    cache->mirror = mirror;
    cache->resources = world_configs_new();
    cache->records = g_hash_table_new(NULL, NULL);
    return cache;
}

void
ha_world_cache_free(HaWorldCache *cache)
{
    if (cache != NULL) {
        g_free(cache->resources_text);
        g_hash_table_unref(cache->resources);
        g_hash_table_unref(cache->records);
        g_free(cache);
    }
}
