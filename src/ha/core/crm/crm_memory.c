#include "ha/core/crm/crm_memory.h"
#include <string.h>
#include "ha/core/model/json_out.h"

static const QJsonField fields[] = {
    Q_JSON_FIELD(Crm, state, "state", Q_FIELD_INT, .max = CRM_LOST_MANAGER_LOCK,
                 .is_required = true),
    Q_JSON_FIELD(Crm, shutdown_requested, "shutdown_requested", Q_FIELD_BOOL),
    Q_JSON_FIELD(Crm, disarmed, "disarmed", Q_FIELD_BOOL),
    Q_JSON_FIELD(Crm, idle_rounds, "idle_rounds", Q_FIELD_INT),
    Q_JSON_FIELD(Crm, lease.generation, "generation", Q_FIELD_CODED,
                 .coding = &ha_generation_coding),
    Q_JSON_FIELD(Crm, has_lease, "has_lease", Q_FIELD_BOOL),
    Q_JSON_FIELD(Crm, has_asked, "has_asked", Q_FIELD_BOOL),
    Q_JSON_FIELD(Crm, has_counted, "has_counted", Q_FIELD_BOOL),
    Q_JSON_FIELD(Crm, wake_ms, "wake_ms", Q_FIELD_INT),
    Q_JSON_FIELD(Crm, master_lost_ms, "master_lost_ms", Q_FIELD_INT),
    Q_JSON_FIELD(Crm, quiet_version, "quiet_version", Q_FIELD_INT),
    Q_JSON_FIELD(Crm, settled, "settled", Q_FIELD_BOOL),
    Q_JSON_FIELD(Crm, imbalance_rounds, "imbalance_rounds", Q_FIELD_INT),
    Q_JSON_FIELD(Crm, groups_rounds, "groups_rounds", Q_FIELD_INT),
    Q_JSON_FIELD(Crm, mode, "mode", Q_FIELD_STRING),
    Q_JSON_FIELD(Crm, uids, "uids", Q_FIELD_INT),
    Q_JSON_FIELD(Crm, brake, "brake", Q_FIELD_STRING),
    Q_JSON_FIELD(Crm, commit_id, "commit_id", Q_FIELD_INT),
    { 0 },
};
static_assert(CRM_WAIT_FOR_QUORUM == 0);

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

char *
crm_memory_text(const Crm *crm)
{
    GString *out = g_string_new("{");

    ha_put_fields(out, fields, crm);
    put_time(out, "heard", crm->lease.heard);
    put_time(out, "asked", crm->asked);
    put_time(out, "counted", crm->counted);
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
    ha_put_set(out, "unplaced", crm->unplaced);
    crm_resign_put(crm, out);
    commit_parts_put(&crm->parts, out);
    crm_silent_put(crm, out);
    crm_returned_put(crm, out);
    crm_power_put(crm, out);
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

    q_json_fields_clear(fields, crm);
    q_json_fields_read(fields, memory, crm);
    crm->lease.heard = get_time(memory, "heard");
    crm->asked = get_time(memory, "asked");
    crm->counted = get_time(memory, "counted");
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
