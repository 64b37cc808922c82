#include "ha/core/insight/other_vms.h"
#include "base/hold_id.h"
#include "base/sorted.h"
#include "ha/core/insight/statement.h"

/* The run record of a VM that went down with its node stays until that node is back. */
static bool
has_run(const HaWorld *world, const HaConfig *config)
{
    const HaRun *run = config->run;

    return run != nullptr && !q_is_hold_id(run->start_id)
           && !(run->stated_dead && ha_world_online(world, run->node));
}

static bool
is_managed(const HaConfig *config)
{
    return !config->unmanaged && config->state != HA_REQUEST_IGNORED;
}

/* While HA is disarmed, a VM can run although its resource is to be stopped. */
bool
ha_is_outside_ha(const HaWorld *world, const HaConfig *config)
{
    return has_run(world, config)
           && (!is_managed(config)
               || (config->state != HA_REQUEST_STARTED && world->status->disarm_mode != nullptr));
}

static JsonObject *
add_row(JsonArray *rows, const HaConfig *config, const char *outcome)
{
    JsonObject *row = q_json_with_string("sid", config->sid);

    json_object_set_string_member(row, "node", config->node);
    json_object_set_string_member(row, "outcome", outcome);
    json_array_add_object_element(rows, row);
    return row;
}

static void
add_down(JsonArray *rows, const HaWorld *world, const HaConfig *config)
{
    const char *const fails[] = { config->node, nullptr };
    bool is_online = ha_world_online(world, config->node);
    HaDownCause cause = is_managed(config) ? HA_DOWN_DISARMED
                        : is_online        ? HA_DOWN_NOT_HA
                                           : HA_DOWN_ALREADY;
    JsonObject *statement = ha_statement_stays_down(ha_sid_vmid(config->sid),
                                                    is_online ? fails : nullptr, cause, nullptr);

    if (cause == HA_DOWN_ALREADY) {
        json_object_remove_member(statement, "remedy"); /* that is for HA resources */
    }
    json_object_set_object_member(add_row(rows, config, "down"), "statement", statement);
}

/* A trial writes no run record for the VMs that it has started, and HA guards all of those. */
static void
add_without_quorum(JsonArray *rows, const HaWorld *after, const HaConfig *config)
{
    const HaService *service = ha_status_service(after->status, config->sid);

    if (has_run(after, config)) {
        add_row(rows, config, ha_generation_none(config->run->guard) ? "runs" : "suspended");
    } else if (service != nullptr && service->state == HA_STATE_STARTED && service->running) {
        add_row(rows, config, "suspended");
    }
}

JsonArray *
ha_other_vms(const HaWorld *world, HaTrial *trial, const HaQuestion *question)
{
    const HaWorld *after = ha_trial_world(trial);
    g_autofree const HaConfig **configs = q_sorted_values(after->configs);
    JsonArray *rows = json_array_new();

    for (guint i = 0; configs[i] != nullptr; i++) {
        const HaConfig *config = configs[i];
        bool is_outside = ha_is_outside_ha(after, config);

        if (config->node == nullptr) {
            continue;
        }
        if (!ha_world_online(after, config->node)) {
            /* Its record may be a leftover on a node that is online now. */
            if (is_outside && ha_is_outside_ha(world, ha_world_config(world, config->sid))) {
                add_down(rows, world, config);
            }
        } else if (!after->quorate) {
            add_without_quorum(rows, after, config);
        } else if (is_outside && question->maintenance != nullptr
                   && g_strv_contains(question->maintenance, config->node)) {
            add_row(rows, config, "stays");
        }
    }
    return rows;
}
