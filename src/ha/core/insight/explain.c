#include <math.h>
#include "ha/core/insight/explain_priv.h"
#include "base/sorted.h"
#include "ha/core/insight/outcome.h"
#include "ha/core/insight/what_if.h"
#include "ha/core/insight/world_view.h"
#include "ha/core/placement/group_plan.h"

void
explain_say(Explain *explain, const char *format, ...)
{
    va_list arguments;

    va_start(arguments, format);
    g_autofree char *text = g_strdup_vprintf(format, arguments);
    va_end(arguments);
    json_array_add_string_element(explain->why, text);
}

void
explain_wait(Explain *explain, HaWaitReason reason, const char *object, int64_t left_ms,
             const char *format, ...)
{
    va_list arguments;

    va_start(arguments, format);
    g_autofree char *text = g_strdup_vprintf(format, arguments);
    va_end(arguments);
    JsonObject *row = ha_wait_new(reason, explain->sid, object, text);
    if (left_ms >= 0)
        json_object_set_int_member(row, "left_ms", left_ms);
    json_array_add_object_element(explain->waits, row);
}

/* Where its disks are, if not on a storage that all reach, and what going on from there costs. */
static void
explain_copies(Explain *explain)
{
    GHashTable *copies = explain->config != NULL ? explain->config->copies : NULL;
    g_autoptr(GPtrArray) nodes = copies != NULL ? q_sorted_keys(copies) : NULL;

    if (copies == NULL)
        return;
    if (explain->config->local_disks != NULL)
        explain_say(explain, "on local storage: %s", explain->config->local_disks);
    /* With an obstacle there is a replica, and the verdict names the disk that it lacks. */
    if (nodes->len == 0 && explain->config->obstacles == NULL)
        explain_say(
            explain,
            "its disks are only on %s: it cannot start elsewhere until they are replicated (%s)",
            explain->service->node,
            explain->config->disks.replicated ? "pvesr status, ha-manager protect"
                                              : "ha-manager protect");
    for (guint i = 0; i < nodes->len; i++) {
        const HaCopy *copy = g_hash_table_lookup(copies, nodes->pdata[i]);
        if (ha_copies_sync_version(copies, nodes->pdata[i]) != 0) {
            explain_say(explain, "its disks are replicated to %s; that replica is in sync",
                        (char *)nodes->pdata[i]);
            continue;
        }
        if (copy->out_of_sync != NULL)
            explain_say(explain, "its synchronous replica on %s is not in sync: %s",
                        (char *)nodes->pdata[i], copy->out_of_sync);
        explain_say(explain,
                    "its disks are replicated to %s; that replica is %" G_GINT64_FORMAT
                    " s old%s%s",
                    (char *)nodes->pdata[i], MAX(explain->world->wall_s - copy->time_s, 0),
                    copy->doubt != NULL ? ", and may be inconsistent: " : "",
                    copy->doubt != NULL ? copy->doubt : "");
    }
}

/* @row: as in the moves and unplaced of what-if */
static void
explain_replica(Explain *explain, JsonObject *row, JsonObject *answer)
{
    const char *node = q_json_string(row, "replica", NULL);
    int64_t loss_s = q_json_int(row, "loss", -1);

    if (node == NULL)
        return;
    if (loss_s == 0)
        explain_say(explain, "a recovery would use the replica on %s, and lose no write", node);
    else if (loss_s < 0)
        explain_say(
            explain,
            "a recovery would use the replica on %s, which has diverged: its age does not limit "
            "the loss",
            node);
    else
        explain_say(explain,
                    "a recovery would use the replica on %s, and lose at most %" G_GINT64_FORMAT
                    " s of writes",
                    node, loss_s);
    if (json_object_has_member(row, "hold"))
        explain_say(explain, "that needs your confirmation: %s", q_json_string(row, "hold", ""));
    json_object_set_string_member(answer, "replica", node);
    if (loss_s >= 0)
        json_object_set_int_member(answer, "loss", loss_s);
}

/* The copy that its recovery in progress uses. */
static void
explain_chosen_copy(Explain *explain, JsonObject *answer)
{
    HaRound *round = ha_view_round(explain->view);
    const HaService *service = explain->service;
    GHashTable *copies = explain->config->copies;
    const char *node = copies != NULL ? round_choose(round, service, HA_PREFER_BEST) : NULL;

    if (node == NULL || !g_hash_table_contains(copies, node))
        return;
    g_autoptr(JsonObject) row = json_object_new();
    HaHold hold = round_copy_hold(round, service, node, NULL);
    ha_what_if_put_copy(row, copies, node, round_copy_loss_end_s(round, service, node));
    if (hold != HA_HOLD_NONE)
        json_object_set_string_member(row, "hold", ha_hold_text(hold));
    explain_replica(explain, row, answer);
    const char *awaited = round_awaited_copy(round, service, node);
    if (awaited != NULL && service->loss != HA_LOSS_HELD)
        explain_wait(explain, HA_WAIT_NEWER_COPY, awaited, -1,
                     "%s, which may have newer disks, for %d s at most", awaited, HA_COPY_WAIT_S);
}

/* (nullable): the first row of @list in @plan that has @value as its @key */
static JsonObject *
find_row(JsonObject *plan, const char *list, const char *key, const char *value)
{
    JsonArray *rows = q_json_array(plan, list);

    for (guint i = 0; i < json_array_get_length(rows); i++) {
        JsonObject *row = json_array_get_object_element(rows, i);
        if (g_str_equal(q_json_string(row, key, ""), value))
            return row;
    }
    return NULL;
}

static void
explain_restart(Explain *explain, JsonObject *plan, JsonObject *move)
{
    const char *target = q_json_string(move, "to", "");
    JsonObject *overcommitted = find_row(plan, "overcommitted", "node", target);
    JsonArray *unknown = q_json_array(plan, "unknown");

    explain_say(explain, "if %s fails, it restarts on %s", explain->service->node, target);
    if (overcommitted != NULL) {
        g_autofree char *text = ha_outcome_overcommit_text(overcommitted);
        explain_say(explain, "that overcommits memory: %s", text);
    }
    if (json_object_has_member(move, "contention"))
        explain_say(explain, "that is not certain: %s", q_json_string(move, "contention", ""));
    if (json_array_get_length(unknown) > 0)
        explain_say(explain, "that is not certain: %s", json_array_get_string_element(unknown, 0));
}

/* What `what-if --fail` predicts for it. */
static void
explain_failure(Explain *explain, JsonObject *answer)
{
    const HaService *service = explain->service;
    HaQuestion question = { .fail = (const char *const[]){ service->node, NULL } };
    bool online = ha_world_online(explain->world, service->node);
    bool runs = online && explain->config->state == HA_REQUEST_STARTED;

    if (service->state == HA_STATE_ERROR || (!runs && explain->config->copies == NULL))
        return;
    g_autoptr(JsonObject) plan = ha_what_if(explain->world, explain->timing, &question, NULL);
    if (plan == NULL)
        return;
    JsonObject *down = find_row(plan, "unplaced", "sid", service->sid);
    JsonObject *move = find_row(plan, online ? "moves" : "pending", "sid", service->sid);
    if (runs && down != NULL)
        explain_say(explain, "if %s fails, it does not run: %s", service->node,
                    q_json_string(q_json_object(down, "statement"), "detail", ""));
    else if (runs && move != NULL)
        explain_restart(explain, plan, move);
    if (down != NULL || move != NULL)
        explain_replica(explain, down != NULL ? down : move, answer);
}

static void
explain_failover(Explain *explain, JsonObject *answer)
{
    const HaConfig *config = explain->config;

    if (config == NULL)
        return;
    if (config->copies != NULL && config->disks.fault != NULL)
        explain_say(explain, "it cannot use its disks on %s: %s", config->node,
                    config->disks.fault);
    if (explain->service->state == HA_STATE_RECOVERY)
        explain_chosen_copy(explain, answer);
    else
        explain_failure(explain, answer);
}

static void
explain_warnings(Explain *explain)
{
    GHashTable *obstacles = explain->config != NULL ? explain->config->obstacles : NULL;
    g_autoptr(GPtrArray) nodes = obstacles != NULL ? q_sorted_keys(obstacles) : NULL;

    for (guint i = 0; nodes != NULL && i < nodes->len; i++) {
        const char *warning = ha_obstacles_at(obstacles, nodes->pdata[i])->warning;
        if (warning != NULL)
            explain_say(explain, "in a recovery on %s: %s", (char *)nodes->pdata[i], warning);
    }
}

static void
explain_rules(Explain *explain, const char *sid)
{
    GPtrArray *rules = ha_view_rules(explain->view);
    GPtrArray *problems = ha_view_problems(explain->view);

    for (guint i = 0; i < rules->len; i++) {
        const HaRule *rule = rules->pdata[i];
        const HaRuleProblem *problem = NULL;
        if (!g_ptr_array_find_with_equal_func(rule->resources, sid, g_str_equal, NULL))
            continue;
        for (guint p = 0; p < problems->len; p++) {
            const HaRuleProblem *row = problems->pdata[p];
            if (g_str_equal(row->id, rule->id))
                problem = row;
        }
        const char *kind = rule->avoids                 ? "avoid nodes"
                           : rule->type == HA_RULE_NODE ? "node affinity"
                           : rule->is_preference        ? "keep separate if possible"
                           : rule->by_domain            ? "keep separate, also by failure domain"
                           : rule->negative             ? "keep separate"
                                                        : "keep together";
        if (rule->disabled)
            explain_say(explain, "rule '%s' (%s) is disabled", rule->id, kind);
        else if (problem != NULL)
            explain_say(explain, "rule '%s' (%s) is %s: %s", rule->id, kind,
                        problem->in_force ? "followed as far as possible" : "not in force",
                        problem->text);
        else
            explain_say(explain, "rule '%s' (%s) is in force", rule->id, kind);
    }
    if (ha_rules_are_incomplete(explain->world->rules_text))
        explain_say(explain, "failback and rebalancing wait until ha/rules.cfg is corrected: "
                             "see 'ha-manager rules config'");
    if (explain->config != NULL && !explain->config->failback)
        explain_say(
            explain,
            "failback is off: it does not return to a node of higher priority automatically");
    if (explain->world->status->disarm_mode != NULL)
        explain_say(explain, "HA is disarmed (%s): nothing is moved or recovered",
                    explain->world->status->disarm_mode);
}

/* ------------------------------------------------------------------ the whole */

static JsonArray *
nodes_json(GPtrArray *verdicts, const char **next)
{
    JsonArray *rows = json_array_new();

    for (guint i = 0; i < verdicts->len; i++) {
        const HaVerdict *verdict = verdicts->pdata[i];
        JsonObject *row = json_object_new();
        json_object_set_string_member(row, "node", verdict->node);
        json_object_set_string_member(row, "verdict", ha_verdict_name(verdict->kind));
        json_object_set_string_member(row, "text", verdict->text);
        if (!isnan(verdict->score))
            json_object_set_double_member(row, "score", verdict->score);
        if (verdict->kind == HA_VERDICT_CHOSEN)
            *next = verdict->node;
        json_array_add_object_element(rows, row);
    }
    return rows;
}

static JsonArray *
unknown_nodes_json(const HaWorld *world)
{
    g_autoptr(GPtrArray) names = q_sorted_keys(world->nodes);
    JsonArray *rows = json_array_new();

    for (guint i = 0; i < names->len; i++) {
        JsonObject *row = q_json_with_string("node", names->pdata[i]);

        json_object_set_string_member(row, "verdict", "unknown");
        json_object_set_string_member(row, "text", "not known without quorum");
        json_array_add_object_element(rows, row);
    }
    return rows;
}

/* It should run, and does not. */
static bool
is_down(const Explain *explain)
{
    return explain->config != NULL && explain->config->state == HA_REQUEST_STARTED
           && !explain_is_running(explain);
}

static void
fill(Explain *explain, JsonObject *answer, const char *sid)
{
    const char *next = NULL;

    explain->view = ha_view_new(explain->world, explain->timing,
                                explain->facts->node != NULL ? explain->facts->node : "");
    if (explain->service == NULL) {
        q_json_set_optional(answer, "node", explain->config->node);
        explain_state(explain, NULL);
    } else if (!explain->world->quorate) { /* all nodes count as offline then */
        json_object_set_string_member(answer, "node", explain->service->node);
        json_object_set_string_member(answer, "state", ha_state_name(explain->service->state));
        explain_state(explain, NULL);
        json_object_set_array_member(answer, "nodes", unknown_nodes_json(explain->world));
    } else {
        g_autoptr(GPtrArray) verdicts = ha_view_verdicts(explain->view, explain->service);
        json_object_set_string_member(answer, "node", explain->service->node);
        json_object_set_string_member(answer, "state", ha_state_name(explain->service->state));
        explain_state(explain, verdicts);
        g_autofree char *plan = group_plan_explain(ha_view_round(explain->view), explain->service);
        if (plan != NULL)
            explain_say(explain, "%s", plan);
        explain_copies(explain);
        explain_failover(explain, answer);
        explain_warnings(explain);
        json_object_set_array_member(answer, "nodes", nodes_json(verdicts, &next));
    }
    if (explain->config != NULL)
        json_object_set_string_member(answer, "request", ha_request_name(explain->config->state));
    else
        explain_say(explain, "it is no longer configured: the CRM stops managing it");
    explain_rules(explain, sid);
    q_json_set_optional(answer, "next", next);
    json_object_set_array_member(answer, "why", explain->why);
    json_object_set_array_member(answer, "waits", explain->waits);
    JsonObject *wait = is_down(explain) ? ha_wait_choose(explain->waits) : NULL;
    if (wait != NULL)
        json_object_set_object_member(answer, "wait", wait);
    ha_view_free(explain->view);
}

JsonObject *
ha_explain(const HaWorld *world, const HaTiming *timing, const char *sid,
           const HaExplainFacts *facts, GError **error)
{
    const HaConfig *config = ha_world_config(world, sid);
    const HaService *service = ha_status_service(world->status, sid);

    if (config != NULL && config->unmanaged)
        config = NULL;
    if (config == NULL && service == NULL) {
        q_set_error(error, Q_ERROR_NOT_FOUND,
                    "%s is not managed by HA; to add it: ha-manager protect %s", sid, sid);
        return NULL;
    }
    JsonObject *answer = json_object_new();
    Explain explain = { .sid = sid,
                        .world = world,
                        .timing = timing,
                        .facts = facts,
                        .service = service,
                        .config = config,
                        .why = json_array_new(),
                        .waits = json_array_new() };
    json_object_set_string_member(answer, "sid", sid);
    fill(&explain, answer, sid);
    return answer;
}

JsonObject *
ha_explain_wait(HaView *view, const char *sid, const HaExplainFacts *facts)
{
    const HaRound *round = ha_view_round(view);
    const HaConfig *config = ha_world_config(round->world, sid);
    g_autoptr(JsonArray) why = json_array_new();
    g_autoptr(JsonArray) waits = json_array_new();
    Explain explain = { .sid = sid,
                        .world = round->world,
                        .timing = round->env->timing,
                        .facts = facts,
                        .view = view,
                        .service = ha_status_service(round->world->status, sid),
                        .config = config != NULL && !config->unmanaged ? config : NULL,
                        .why = why,
                        .waits = waits };

    bool is_to_leave = explain.service != NULL && explain.service->state == HA_STATE_STARTED
                       && round_node(round, explain.service->node) == HA_NODE_MAINTENANCE;
    bool is_frozen = explain.service != NULL && explain.service->state == HA_STATE_FREEZE
                     && explain.config != NULL && explain.config->state == HA_REQUEST_STARTED
                     && round->status->disarm_mode == NULL;
    if (!is_down(&explain) && !is_to_leave && !is_frozen)
        return NULL;
    g_autoptr(GPtrArray) verdicts =
        explain.service != NULL ? ha_view_verdicts(view, explain.service) : NULL;
    explain_state(&explain, verdicts);
    return ha_wait_choose(waits);
}
