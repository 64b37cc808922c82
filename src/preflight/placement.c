#include "preflight/placement.h"
#include <string.h>
#include "base/hold_id.h"
#include "base/sorted.h"
#include "ha/core/insight/admission.h"
#include "preflight/protection.h"

const char *
prediction_runs_on(const Prediction *prediction, const char *sid)
{
    const HaConfig *config = ha_world_config(prediction->world, sid);
    const HaRun *run = config != NULL ? config->run : NULL;

    return run != NULL && !run->stated_dead && !q_is_hold_id(run->start_id)
                   && ha_world_online(prediction->world, run->node)
               ? run->node
               : NULL;
}

const HaService *
prediction_service(const HaWorld *world, const char *sid)
{
    const HaConfig *config = ha_world_config(world, sid);

    return config != NULL && !config->unmanaged && config->state == HA_REQUEST_STARTED
               ? ha_status_service(world->status, sid)
               : NULL;
}

bool
prediction_has_online_node(const HaWorld *world)
{
    g_autofree const HaNode **nodes = q_sorted_values(world->nodes);

    for (guint i = 0; nodes[i] != NULL; i++) {
        if (nodes[i]->online)
            return true;
    }
    return false;
}

void
prediction_release_vm(HaWorld *world, HaConfig *config)
{
    g_hash_table_remove(world->status->services, config->sid);
    config->unmanaged = true;
    config->state = HA_REQUEST_IGNORED;
    config->runs = config->run != NULL;
}

HaTrial *
prediction_settle(const Prediction *prediction, const HaWorld *world)
{
    g_autoptr(HaWorld) smaller = ha_world_without_resting(world);
    HaTrial *trial = ha_trial_new(smaller != NULL ? smaller : world, prediction->timing);
    g_autofree HaConfig **configs = q_sorted_values(ha_trial_world(trial)->configs);

    /* The lock of a running VM only delays its migration. */
    for (guint i = 0; configs[i] != NULL; i++) {
        if (configs[i]->run != NULL && !configs[i]->run->migrating)
            g_clear_pointer(&configs[i]->lock, g_free);
    }
    ha_trial_run(trial);
    return trial;
}

/* ------------------------------------------------------------------ the result of what-if */

static guint
count_rows(JsonObject *result, const char *name)
{
    JsonArray *rows = q_json_array(result, name);

    return rows != NULL ? json_array_get_length(rows) : 0;
}

static JsonObject *
row_at(JsonObject *result, const char *name, guint index)
{
    return json_array_get_object_element(q_json_array(result, name), index);
}

/* (transfer full): "node1, node2: rule 'home' allows only node3; node4: offline" */
static char *
why_no_target(JsonObject *staying)
{
    g_autoptr(GString) text = g_string_new(NULL);
    const char *previous = NULL;

    for (guint i = 0; i < count_rows(staying, "nodes"); i++) {
        JsonObject *verdict = row_at(staying, "nodes", i);
        const char *node = q_json_string(verdict, "node", "");
        const char *why = q_json_string(verdict, "text", "");

        if (strcmp(node, q_json_string(staying, "node", "")) == 0)
            continue;
        if (previous != NULL && strcmp(previous, why) != 0)
            g_string_append_printf(text, ": %s; ", previous);
        else if (previous != NULL)
            g_string_append(text, ", ");
        g_string_append(text, node);
        previous = why;
    }
    return previous != NULL ? g_strconcat(text->str, ": ", previous, NULL)
                            : g_strdup("there is no other node");
}

static void
add_overcommitted(const Prediction *prediction, JsonArray *rows)
{
    for (guint i = 0; i < json_array_get_length(rows); i++) {
        JsonObject *row = json_array_get_object_element(rows, i);

        FINDING_ADD(prediction->consequences, FINDING_WILL_OVERCOMMIT,
                    .node = q_json_string(row, "node", ""));
    }
}

void
predict_overcommit(const Prediction *prediction, HaTrial *before, HaTrial *after)
{
    g_autoptr(GHashTable) old = ha_outcome_loads(ha_trial_world(before));
    g_autoptr(GHashTable) new = ha_outcome_loads(ha_trial_world(after));
    g_autoptr(JsonArray) rows = ha_outcome_overcommitted(ha_trial_world(after), old, new);

    add_overcommitted(prediction, rows);
}

void
predict_moves(const Prediction *prediction, const HaWorld *world, const HaQuestion *question)
{
    g_autoptr(JsonObject) result = ha_what_if(world, prediction->timing, question, NULL);
    JsonArray *list = prediction->consequences;

    if (result == NULL)
        return;
    for (guint i = 0; i < count_rows(result, "moves"); i++) {
        JsonObject *move = row_at(result, "moves", i);
        const char *sid = q_json_string(move, "sid", "");
        bool is_live = strcmp(q_json_string(move, "action", ""), "migrate") == 0;

        if (prediction_runs_on(prediction, sid) != NULL)
            FINDING_ADD(list, is_live ? FINDING_WILL_MIGRATE : FINDING_WILL_RESTART,
                        .vmid = ha_sid_vmid(sid), .node = q_json_string(move, "from", ""),
                        .target = q_json_string(move, "to", ""),
                        .reason = q_json_string(move, "warning", NULL));
    }
    for (guint i = 0; i < count_rows(result, "staying"); i++) {
        JsonObject *row = row_at(result, "staying", i);
        const char *sid = q_json_string(row, "sid", "");
        g_autofree char *why =
            world->status->disarm_mode != NULL ? g_strdup("HA is disarmed") : why_no_target(row);

        if (prediction_runs_on(prediction, sid) != NULL)
            FINDING_ADD(list, FINDING_WILL_STAY, .vmid = ha_sid_vmid(sid),
                        .node = q_json_string(row, "node", ""), .cause = "no-target",
                        .reason = why);
    }
    for (guint i = 0; question->rules_text != NULL && i < count_rows(result, "rules"); i++) {
        JsonObject *row = row_at(result, "rules", i);

        FINDING_ADD(list, FINDING_WILL_IGNORE_RULE, .rule = q_json_string(row, "rule", ""),
                    .reason = q_json_string(row, "text", ""));
    }
    add_overcommitted(prediction, q_json_array(result, "overcommitted"));
}

/* ------------------------------------------------------------------ a changed configuration */

static void
predict_requests(const Prediction *prediction, const HaWorld *changed)
{
    g_autofree const HaConfig **configs = q_sorted_values(changed->configs);

    for (guint i = 0; configs[i] != NULL; i++) {
        const HaConfig *config = configs[i];
        const HaConfig *old = ha_world_config(prediction->world, config->sid);
        uint32_t vmid = ha_sid_vmid(config->sid);

        if (old == NULL || old->unmanaged || old->state == HA_REQUEST_IGNORED)
            continue;
        if (config->unmanaged || config->state == HA_REQUEST_IGNORED)
            FINDING_ADD(prediction->consequences, FINDING_WILL_LEAVE_HA, .vmid = vmid);
        else if (old->state == HA_REQUEST_STARTED && config->state != HA_REQUEST_STARTED
                 && prediction_runs_on(prediction, config->sid) != NULL)
            FINDING_ADD(prediction->consequences, FINDING_WILL_STOP, .vmid = vmid,
                        .cause = "requested", .reason = "HA is requested to stop it");
    }
}

bool
prediction_check_quorate(const Prediction *prediction)
{
    if (!prediction->world->quorate)
        FINDING_ADD(prediction->consequences, FINDING_WILL_BE_UNKNOWN, .cause = "no-quorum",
                    .reason = "the cluster has no quorum");
    return prediction->world->quorate;
}

void
predict_change(const Prediction *prediction, const HaWorld *changed)
{
    if (!prediction_check_quorate(prediction))
        return;
    predict_requests(prediction, changed);
    if (g_strcmp0(changed->rules_text, prediction->world->rules_text) != 0) {
        HaWorld with_old_rules = *changed;
        HaQuestion question = { .rules_text =
                                    changed->rules_text != NULL ? changed->rules_text : "" };

        with_old_rules.rules_text = prediction->world->rules_text;
        predict_moves(prediction, &with_old_rules, &question);
    }
    g_autoptr(HaTrial) before = prediction_settle(prediction, prediction->world);
    g_autoptr(HaTrial) after = prediction_settle(prediction, changed);
    predict_protection(prediction, before, after, NULL);
}

static bool
is_target(const Prediction *prediction, const char *node)
{
    for (guint i = 0; i < json_array_get_length(prediction->consequences); i++) {
        JsonObject *consequence = json_array_get_object_element(prediction->consequences, i);

        if (g_strcmp0(q_json_string(consequence, "target", NULL), node) == 0)
            return true;
    }
    return false;
}

/* The CRM places VMs on a node whose LRM was stopped, because it expects that LRM back. */
void
predict_unready_targets(const Prediction *prediction)
{
    g_autofree const HaNode **nodes = q_sorted_values(prediction->world->nodes);

    for (guint i = 0; nodes[i] != NULL; i++) {
        if (nodes[i]->readiness.lrm_fault == NULL || !is_target(prediction, nodes[i]->name))
            continue;
        g_autofree char *why = g_strdup_printf("no VM starts on %s while %s", nodes[i]->name,
                                               nodes[i]->readiness.lrm_fault);
        FINDING_ADD(prediction->consequences, FINDING_WILL_BE_UNKNOWN, .cause = "target-not-ready",
                    .reason = why);
    }
}

void
predict_stale_facts(const Prediction *prediction)
{
    g_autoptr(JsonArray) texts = ha_outcome_unknown(prediction->world);

    for (guint i = 0; i < json_array_get_length(texts); i++)
        FINDING_ADD(prediction->consequences, FINDING_WILL_LACK_FACTS,
                    .reason = q_json_string_at(texts, i));
}
