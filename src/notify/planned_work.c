#include "notify/planned_work.h"
#include "ha/core/model/status.h"
#include "ops/shutdown/core/state.h"
#include "ops/update/core/state.h"
#include "sys/clock.h"
#include "sys/version.h"

typedef struct {
    PlannedWork work;
    bool is_online;
} NodeWork;

bool
planned_work_is_starting(CfsClient *cfs, const char *node)
{
    g_autofree char *value = cfs_status_get(cfs, node, PLANNED_START_KEY, nullptr);

    return g_strcmp0(value, "1") == 0;
}

/* quorate-cfsd sets this key once, when it starts. Returns: 0 if it does not respond */
static int64_t
own_start_s(CfsClient *cfs, int64_t now_s)
{
    JsonObject *arguments = q_json_with_string("node", cfs_client_node(cfs));

    json_object_set_string_member(arguments, "key", Q_VERSION_STATUS_KEY);
    g_autoptr(JsonObject) status =
        cfs_client_call(cfs, "status.get", arguments, CFS_TIMEOUT_MS, nullptr);
    return status != nullptr ? now_s - q_json_int(status, "age_ms", 0) / 1000 : 0;
}

static void
add_lrm_facts(PlannedFacts *facts, CfsClient *cfs, const char *node)
{
    g_autofree char *path = g_strdup_printf("nodes/%s/lrm_status", node);
    g_autofree char *text = cfs_read(cfs, path, nullptr, nullptr, nullptr);
    g_autoptr(HaLrmStatus) status = text != nullptr ? ha_lrm_status_parse(text, nullptr) : nullptr;

    if (status != nullptr) {
        facts->reported_s = status->timestamp_s;
        facts->goes_down = status->host_goes_down;
        facts->is_in_maintenance = status->mode == HA_MODE_MAINTENANCE;
    }
}

static bool
has_runs(CfsClient *cfs, const char *node)
{
    g_autoptr(GPtrArray) runs = cfs_runs(cfs, 0, nullptr);

    for (guint i = 0; runs != nullptr && i < runs->len; i++) {
        if (g_str_equal(((const CfsRun *)runs->pdata[i])->node, node)) {
            return true;
        }
    }
    return false;
}

/* Until its command runs, an update has only put the node into maintenance. */
static void
add_update_facts(PlannedFacts *facts, const UpdateState *update, const char *node)
{
    if (update != nullptr && update->status == UPDATE_RUNNING && update->step >= UPDATE_STEP_COMMAND
        && g_str_equal(update_state_node(update), node)) {
        facts->update_began_s = update->started_at_s;
        facts->update_timeout_s = update->timeout_s;
    }
}

static void
add_shutdown_facts(PlannedFacts *facts, CfsClient *cfs, const ShutdownRecord *record,
                   const char *node)
{
    if (shutdown_record_is_open(record) && record->request != nullptr
        && shutdown_record_node(record, node) != nullptr) {
        facts->shutdown_deadline_s = record->request->deadline_s;
        facts->observer_began_s = own_start_s(cfs, facts->now_s);
    }
}

GHashTable *
planned_work_read(CfsClient *cfs)
{
    g_autoptr(JsonObject) members =
        cfs_client_call(cfs, "members", nullptr, CFS_TIMEOUT_MS, nullptr);
    JsonObject *list = members != nullptr ? q_json_object(members, "nodelist") : nullptr;
    g_autoptr(GList) names = list != nullptr ? json_object_get_members(list) : nullptr;
    g_autofree char *update_text = cfs_read(cfs, UPDATE_STATE_PATH, nullptr, nullptr, nullptr);
    g_autoptr(UpdateState) update = update_state_parse(update_text != nullptr ? update_text : "");
    g_autofree char *record_text = cfs_read(cfs, SHUTDOWN_RECORD_PATH, nullptr, nullptr, nullptr);
    g_autoptr(ShutdownRecord) record = shutdown_record_parse(record_text);
    GHashTable *work = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, g_free);

    for (const GList *name = names; name != nullptr; name = name->next) {
        JsonObject *member = q_json_object(list, name->data);
        PlannedFacts facts = { .now_s = q_clock_wall_s(),
                               .is_online = q_json_bool(member, "online", false),
                               .left_s = q_json_int(member, "left_at", 0),
                               .is_starting = planned_work_is_starting(cfs, name->data) };

        facts.has_runs = !facts.is_online && has_runs(cfs, name->data);
        add_lrm_facts(&facts, cfs, name->data);
        add_update_facts(&facts, update, name->data);
        add_shutdown_facts(&facts, cfs, record, name->data);
        NodeWork node = { planned_work_decide(&facts), facts.is_online };
        g_hash_table_insert(work, g_strdup(name->data), g_memdup2(&node, sizeof node));
    }
    return work;
}

PlannedWork
planned_work_on(GHashTable *work, const char *node)
{
    const NodeWork *found = g_hash_table_lookup(work, node);

    return found != nullptr ? found->work : PLANNED_NONE;
}

bool
planned_work_explains(GHashTable *work, const char *node, const char *other)
{
    g_autoptr(GList) names = g_hash_table_get_keys(work);
    bool has_work = false;

    for (const GList *name = names; name != nullptr; name = name->next) {
        const NodeWork *found = g_hash_table_lookup(work, name->data);

        if (node != nullptr && !g_str_equal(name->data, node)
            && g_strcmp0(name->data, other) != 0) {
            continue;
        }
        if (found->work == PLANNED_NONE && !found->is_online) {
            return false;
        }
        has_work = has_work || found->work != PLANNED_NONE;
    }
    return has_work;
}
