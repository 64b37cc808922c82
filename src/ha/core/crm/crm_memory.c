#include "ha/core/crm/crm_memory.h"
#include <string.h>
#include "ha/core/model/json_out.h"

static void
put_time(GString *out, const char *name, HaTime time)
{
    ha_put_name(out, name);
    g_string_append_printf(out, "[%" G_GINT64_FORMAT ",%" G_GINT64_FORMAT "]", time.boot_ms,
                           time.raw_ms);
}

static void
put_times(GString *out, const char *name, GHashTable *times)
{
    g_autoptr(GPtrArray) nodes = q_sorted_keys(times);

    ha_put_name(out, name);
    g_string_append_c(out, '{');
    for (guint i = 0; i < nodes->len; i++)
        ha_put_int(out, nodes->pdata[i], *(int64_t *)g_hash_table_lookup(times, nodes->pdata[i]),
                   G_MININT64);
    g_string_append_c(out, '}');
}

static void
put_set(GString *out, const char *name, GHashTable *set)
{
    g_autoptr(GPtrArray) keys = q_sorted_keys(set);

    ha_put_name(out, name);
    g_string_append_c(out, '[');
    for (guint i = 0; i < keys->len; i++) {
        if (i > 0)
            g_string_append_c(out, ',');
        ha_put_text(out, keys->pdata[i]);
    }
    g_string_append_c(out, ']');
}

char *
crm_memory_text(const Crm *crm)
{
    GString *out = g_string_new("{");

    ha_put_int(out, "state", crm->state, -1);
    ha_put_int(out, "shutdown_requested", crm->shutdown_requested, 0);
    ha_put_int(out, "disarmed", crm->disarmed, 0);
    ha_put_int(out, "idle_rounds", crm->idle_rounds, 0);
    ha_put_generation(out, "generation", crm->lease.generation);
    put_time(out, "heard", crm->lease.heard);
    ha_put_int(out, "has_lease", crm->has_lease, 0);
    put_time(out, "asked", crm->asked);
    ha_put_int(out, "has_asked", crm->has_asked, 0);
    put_time(out, "counted", crm->counted);
    ha_put_int(out, "has_counted", crm->has_counted, 0);
    ha_put_int(out, "wake_ms", crm->wake_ms, 0);
    ha_put_int(out, "master_lost_ms", crm->master_lost_ms, 0);
    ha_put_int(out, "quiet_version", (int64_t)crm->quiet_version, 0);
    ha_put_int(out, "settled", crm->settled, 0);
    put_times(out, "last_seen", crm->last_seen);
    if (crm->uplinks != NULL)
        put_times(out, "uplinks", crm->uplinks);
    if (crm->copy_waits != NULL)
        put_times(out, "copy_waits", crm->copy_waits);
    if (crm->start_waits != NULL)
        put_times(out, "start_waits", crm->start_waits);
    ha_put_int(out, "compiled", crm->affinity != NULL, 0);
    ha_put_string(out, "rules", crm->rules_text);
    ha_put_string(out, "groups", crm->groups_text);
    ha_put_int(out, "resources", (int64_t)crm->resources_version, 0);
    ha_put_int(out, "imbalance_rounds", crm->imbalance_rounds, 0);
    ha_put_int(out, "groups_rounds", crm->groups_rounds, 0);
    ha_put_string(out, "mode", crm->mode);
    ha_put_int(out, "uids", (int64_t)crm->uids, 0);
    put_set(out, "unplaced", crm->unplaced);
    ha_put_string(out, "brake", crm->brake);
    crm_resign_put(crm, out);
    commit_parts_put(&crm->parts, out);
    crm_silent_put(crm, out);
    crm_returned_put(crm, out);
    crm_power_put(crm, out);
    ha_put_int(out, "commit_id", (int64_t)crm->commit_id, 0);
    return g_string_free(g_string_append_c(out, '}'), FALSE);
}

static HaTime
get_time(JsonObject *memory, const char *name)
{
    JsonArray *pair = q_json_array(memory, name);

    if (pair == NULL || json_array_get_length(pair) != 2)
        return (HaTime){ 0, 0 };
    return (HaTime){ json_array_get_int_element(pair, 0), json_array_get_int_element(pair, 1) };
}

/* @object: (nullable) */
static void
restore_times(GHashTable *times, JsonObject *object)
{
    g_autoptr(GList) names = object != NULL ? json_object_get_members(object) : NULL;

    for (GList *item = names; item != NULL; item = item->next) {
        int64_t ms = q_json_int(object, item->data, 0);
        g_hash_table_insert(times, g_strdup(item->data), g_memdup2(&ms, sizeof ms));
    }
}

static void
restore_tables(Crm *crm, JsonObject *memory)
{
    JsonArray *unplaced = q_json_array(memory, "unplaced");

    restore_times(crm->last_seen, q_json_object(memory, "last_seen"));
    if (json_object_has_member(memory, "uplinks")) {
        crm->uplinks = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, g_free);
        restore_times(crm->uplinks, q_json_object(memory, "uplinks"));
    }
    if (json_object_has_member(memory, "start_waits")) {
        crm->start_waits = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, g_free);
        restore_times(crm->start_waits, q_json_object(memory, "start_waits"));
    }
    if (json_object_has_member(memory, "copy_waits")) {
        crm->copy_waits = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, g_free);
        restore_times(crm->copy_waits, q_json_object(memory, "copy_waits"));
    }
    for (guint i = 0; unplaced != NULL && i < json_array_get_length(unplaced); i++)
        g_hash_table_add(crm->unplaced, g_strdup(q_json_string_at(unplaced, i)));
}

/* What the last round had compiled, from the texts that it had: by the same code, told nobody. */
static void
compile(Crm *crm, JsonObject *memory, HaEnv *env, const HaWorld *world)
{
    HaRound round;

    if (!q_json_bool(memory, "compiled", false))
        return;
    round_begin(&round, crm, env, world, world->status);
    round.rules_text = q_json_string(memory, "rules", NULL);
    round.groups_text = q_json_string(memory, "groups", NULL);
    round_compile_rules(&round);
    round_end(&round);
    crm->resources_version = (uint64_t)q_json_int(memory, "resources", 0);
}

Crm *
crm_memory_restore(JsonObject *memory, HaEnv *env, const HaWorld *world)
{
    Crm *crm = crm_new(env);
    int64_t state = q_json_int(memory, "state", CRM_WAIT_FOR_QUORUM);

    crm->state = CLAMP(state, CRM_WAIT_FOR_QUORUM, CRM_LOST_MANAGER_LOCK);
    crm->shutdown_requested = q_json_bool(memory, "shutdown_requested", false);
    crm->disarmed = q_json_bool(memory, "disarmed", false);
    crm->idle_rounds = (int)q_json_int(memory, "idle_rounds", 0);
    ha_generation_parse(q_json_string(memory, "generation", NULL), &crm->lease.generation);
    crm->lease.heard = get_time(memory, "heard");
    crm->has_lease = q_json_bool(memory, "has_lease", false);
    crm->asked = get_time(memory, "asked");
    crm->has_asked = q_json_bool(memory, "has_asked", false);
    crm->counted = get_time(memory, "counted");
    crm->has_counted = q_json_bool(memory, "has_counted", false);
    crm->wake_ms = q_json_int(memory, "wake_ms", 0);
    crm->master_lost_ms = q_json_int(memory, "master_lost_ms", 0);
    crm->quiet_version = (uint64_t)q_json_int(memory, "quiet_version", 0);
    crm->settled = q_json_bool(memory, "settled", false);
    crm->imbalance_rounds = (int)q_json_int(memory, "imbalance_rounds", 0);
    crm->groups_rounds = (int)q_json_int(memory, "groups_rounds", 0);
    g_free(crm->mode);
    crm->mode = g_strdup(q_json_string(memory, "mode", NULL));
    crm->uids = (uint64_t)q_json_int(memory, "uids", 0);
    crm->brake = g_strdup(q_json_string(memory, "brake", NULL));
    crm->commit_id = (uint64_t)q_json_int(memory, "commit_id", 0);
    restore_tables(crm, memory);
    crm_resign_restore(crm, memory);
    commit_parts_restore(&crm->parts, memory);
    crm_silent_restore(crm, q_json_object(memory, "silent"));
    crm_returned_restore(crm, q_json_object(memory, "returned"));
    crm_power_restore(crm, q_json_object(memory, "power"));
    if (crm->state == CRM_MASTER)
        crm->status = ha_status_copy(world->status);
    compile(crm, memory, env, world);
    return crm;
}
