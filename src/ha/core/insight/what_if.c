#include "ha/core/insight/what_if.h"
#include "base/sorted.h"
#include "ha/core/insight/failover_time.h"
#include "ha/core/insight/other_vms.h"
#include "ha/core/insight/outcome.h"
#include "ha/core/placement/planned_move_priv.h"

typedef struct {
    const HaQuestion *question;
    const HaWorld *world; /* as it is */
    const HaTiming *timing;
    HaTrial *trial;
    JsonObject *answer;
    GHashTable *before; /* node -> HaLoad */
    GHashTable *waits;  /* sid -> why its migration does not begin at once */
} WhatIf;

static bool
is_in(const char *const *names, const char *name)
{
    return names != NULL && name != NULL && g_strv_contains(names, name);
}

static bool
check_names(const HaWorld *world, const char *const *names, GError **error)
{
    for (guint i = 0; names != NULL && names[i] != NULL; i++) {
        if (ha_world_node(world, names[i]) == NULL)
            return q_set_error(error, Q_ERROR_INVALID, "no such cluster node '%s'", names[i]);
        for (guint k = 0; k < i; k++) {
            if (g_str_equal(names[i], names[k]))
                return q_set_error(error, Q_ERROR_INVALID, "node '%s' is named twice", names[i]);
        }
    }
    return true;
}

/* ------------------------------------------------------------------ loads */

static const char *
state_after(const HaWorld *world, const char *name)
{
    if (!ha_world_online(world, name))
        return "offline";
    return ha_node_state_name(ha_status_node(world->status, name));
}

static void
tell_nodes(WhatIf *what)
{
    const HaWorld *world = ha_trial_world(what->trial);
    g_autoptr(GHashTable) after = ha_outcome_loads(world);
    g_autoptr(GPtrArray) names = q_sorted_keys(world->nodes);
    JsonArray *rows = json_array_new();

    for (guint i = 0; i < names->len; i++) {
        const HaNode *node = ha_world_node(world, names->pdata[i]);
        const HaLoad *was = g_hash_table_lookup(what->before, node->name);
        const HaLoad *is = g_hash_table_lookup(after, node->name);
        JsonObject *row = json_object_new();
        json_object_set_string_member(row, "node", node->name);
        json_object_set_string_member(row, "state", state_after(world, node->name));
        json_object_set_int_member(row, "services", was->services);
        json_object_set_int_member(row, "services_after", is->services);
        json_object_set_double_member(row, "cpus", was->cpus);
        json_object_set_double_member(row, "cpus_after", is->cpus);
        json_object_set_double_member(row, "memory", was->memory);
        json_object_set_double_member(row, "memory_after", is->memory);
        if (node->has_capacity) {
            json_object_set_double_member(row, "max_cpus", node->max_cpu);
            json_object_set_double_member(row, "max_memory", node->max_mem);
            json_object_set_double_member(row, "vm_memory", ha_node_vm_memory(node));
        }
        json_array_add_object_element(rows, row);
    }
    json_object_set_array_member(what->answer, "nodes", rows);
    json_object_set_array_member(what->answer, "overcommitted",
                                 ha_outcome_overcommitted(world, what->before, after));
}

/* ------------------------------------------------------------------ moves */

void
ha_what_if_put_copy(JsonObject *row, GHashTable *copies, const char *node, int64_t now_s)
{
    const HaCopy *copy = copies != NULL ? g_hash_table_lookup(copies, node) : NULL;

    if (copy == NULL || copy->doubt != NULL)
        return;
    bool lossless = ha_copies_lossless(copies, node);
    json_object_set_string_member(row, "replica", node);
    if (lossless || !copy->abandoned)
        json_object_set_int_member(row, "loss", lossless ? 0 : MAX(now_s - copy->time_s, 1));
    if (copy->sync_version != 0 || copy->out_of_sync != NULL)
        json_object_set_int_member(row, "in-sync", lossless);
}

static JsonArray *
moves_json(const WhatIf *what, GPtrArray *moves)
{
    JsonArray *rows = json_array_new();

    for (guint i = 0; i < moves->len; i++) {
        const HaTrialMove *move = moves->pdata[i];
        JsonObject *row = json_object_new();
        json_object_set_string_member(row, "sid", move->sid);
        json_object_set_string_member(row, "from", move->from);
        json_object_set_string_member(row, "to", move->to);
        json_object_set_string_member(row, "action", move->action);
        const HaConfig *config = ha_world_config(ha_trial_world(what->trial), move->sid);
        const char *warning = config != NULL && g_str_equal(move->action, "recover")
                                  ? ha_obstacles_at(config->obstacles, move->to)->warning
                                  : NULL;
        if (warning == NULL)
            warning = g_hash_table_lookup(what->waits, move->sid);
        g_autofree char *contention =
            ha_outcome_contention(ha_trial_world(what->trial), moves, move);
        g_autofree char *all =
            contention != NULL ? g_strjoin("; ", contention, warning, NULL) : g_strdup(warning);
        q_json_set_optional(row, "via", move->via);
        q_json_set_optional(row, "warning", all);
        q_json_set_optional(row, "contention", contention);
        if (config != NULL && g_str_equal(move->action, "recover"))
            ha_what_if_put_copy(row, config->copies, move->to, what->world->wall_s);
        json_array_add_object_element(rows, row);
    }
    return rows;
}

static JsonArray *
verdicts_json(GPtrArray *verdicts)
{
    JsonArray *rows = json_array_new();

    for (guint i = 0; i < verdicts->len; i++) {
        const HaVerdict *verdict = verdicts->pdata[i];
        JsonObject *row = json_object_new();
        json_object_set_string_member(row, "node", verdict->node);
        json_object_set_string_member(row, "verdict", ha_verdict_name(verdict->kind));
        json_object_set_string_member(row, "text", verdict->text);
        json_array_add_object_element(rows, row);
    }
    return rows;
}

/* Returns: (transfer full): @service, and why not to each node. @view: made when first needed */
static JsonObject *
stuck_row(WhatIf *what, HaView **view, const HaService *service)
{
    if (*view == NULL)
        *view = ha_trial_view(what->trial);
    g_autoptr(GPtrArray) verdicts = ha_view_verdicts(*view, service);
    JsonObject *row = json_object_new();

    json_object_set_string_member(row, "sid", service->sid);
    json_object_set_string_member(row, "node", service->node);
    json_object_set_array_member(row, "nodes", verdicts_json(verdicts));
    return row;
}

/* The copy that accept-loss would use. */
static void
put_held_copy(JsonObject *row, HaRound *round, const HaService *service, int64_t now_s)
{
    GHashTable *copies = round_config(round, service->sid)->copies;
    const char *node = copies != NULL ? round_choose(round, service, HA_PREFER_BEST) : NULL;

    if (node == NULL)
        return;
    bool has_ended = round_config(round, service->sid)->disks.writer.seen_s != 0;
    ha_what_if_put_copy(row, copies, node,
                        has_ended ? round_copy_loss_end_s(round, service, node) : now_s);
    HaHold hold = round_copy_hold(round, service, node, NULL);
    if (hold != HA_HOLD_NONE)
        json_object_set_string_member(row, "hold", ha_hold_text(hold));
}

static void
tell_unplaced(WhatIf *what)
{
    const HaWorld *world = ha_trial_world(what->trial);
    g_autoptr(GPtrArray) sids = q_sorted_keys(world->status->services);
    g_autoptr(HaView) view = NULL;
    JsonArray *rows = json_array_new();

    for (guint i = 0; i < sids->len; i++) {
        const HaService *service = ha_status_service(world->status, sids->pdata[i]);
        if (!ha_outcome_is_down(what->trial, service))
            continue;
        JsonObject *row = stuck_row(what, &view, service);
        g_autofree char *why = ha_outcome_why_down(what->trial, view, service, true);
        JsonObject *statement = ha_outcome_stays_down(what->trial, view, service);
        json_object_set_string_member(row, "why", why);
        json_object_set_object_member(row, "statement", statement);
        if (service->loss == HA_LOSS_HELD && world->quorate)
            put_held_copy(row, ha_view_round(view), service, what->world->wall_s);
        json_array_add_object_element(rows, row);
    }
    json_object_set_array_member(what->answer, "unplaced", rows);
}

static void
tell_others(WhatIf *what)
{
    JsonArray *rows = ha_other_vms(what->world, what->trial, what->question);
    bool all_run = ha_trial_world(what->trial)->quorate
                   && json_array_get_length(q_json_array(what->answer, "unplaced")) == 0;

    for (guint i = 0; i < json_array_get_length(rows); i++) {
        JsonObject *row = json_array_get_object_element(rows, i);
        all_run = all_run && !g_str_equal(q_json_string(row, "outcome", ""), "down");
    }
    json_object_set_array_member(what->answer, "others", rows);
    json_object_set_int_member(what->answer, "all-run", all_run);
}

static bool
breaks_rule(WhatIf *what, HaView **view, const char *sid)
{
    if (*view == NULL)
        *view = ha_trial_view(what->trial);
    HaRound *round = ha_view_round(*view);
    const HaService *service = ha_status_service(round->status, sid);

    return service->state == HA_STATE_STARTED && service->running
           && round_online(round, service->node)
           && ha_affinity_group(round->crm->affinity, sid) != NULL
           && (round_shares_node(round, service)
               || round_choose(round, service, HA_PREFER_STAY) == NULL);
}

/* The resources that maintenance or a rule would move, and that no other node can take. */
static void
tell_staying(WhatIf *what)
{
    const HaWorld *world = ha_trial_world(what->trial);
    g_autoptr(GPtrArray) sids = q_sorted_keys(world->status->services);
    g_autoptr(HaView) view = NULL;
    JsonArray *rows = json_array_new();

    for (guint i = 0; i < sids->len; i++) {
        const HaService *service = ha_status_service(world->status, sids->pdata[i]);
        const HaConfig *config = ha_world_config(world, service->sid);
        if (config == NULL || config->unmanaged || config->state != HA_REQUEST_STARTED
            || service->node == NULL)
            continue;
        if (is_in(what->question->maintenance, service->node)
            || (what->question->rules_text != NULL && breaks_rule(what, &view, service->sid)))
            json_array_add_object_element(rows, stuck_row(what, &view, service));
    }
    json_object_set_array_member(what->answer, "staying", rows);
}

static void
tell_rules(WhatIf *what)
{
    const HaWorld *world = ha_trial_world(what->trial);
    g_autoptr(GPtrArray) rules = ha_rules_parse(world->rules_text, NULL);
    g_autoptr(GPtrArray) nodes = q_sorted_keys(world->nodes);
    g_autoptr(GPtrArray) problems = ha_rules_check(rules, nodes);
    JsonArray *rows = json_array_new();

    for (guint i = 0; i < problems->len; i++) {
        const HaRuleProblem *problem = problems->pdata[i];
        JsonObject *row = json_object_new();
        json_object_set_string_member(row, "rule", problem->id);
        json_object_set_string_member(row, "text", problem->text);
        json_array_add_object_element(rows, row);
    }
    json_object_set_array_member(what->answer, "rules", rows);
}

/* ------------------------------------------------------------------ the question */

static void
ask(WhatIf *what)
{
    const HaQuestion *question = what->question;

    for (guint i = 0; question->maintenance != NULL && question->maintenance[i] != NULL; i++) {
        g_autofree char *line =
            g_strdup_printf("enable-node-maintenance %s", question->maintenance[i]);
        ha_trial_command(what->trial, line);
    }
    if (question->rules_text != NULL)
        ha_trial_set_rules(what->trial, question->rules_text);
    for (guint i = 0; question->fail != NULL && question->fail[i] != NULL; i++)
        ha_trial_fail(what->trial, question->fail[i]);
}

/* A VM that is assigned to a node and does not start there is only listed as unplaced. */
static void
drop_futile_moves(WhatIf *what, GPtrArray *moves)
{
    const HaStatus *status = ha_trial_world(what->trial)->status;

    for (guint i = moves->len; i-- > 0;) {
        const HaTrialMove *move = moves->pdata[i];
        const HaService *service = ha_status_service(status, move->sid);
        if (service != NULL && ha_outcome_is_down(what->trial, service))
            g_ptr_array_remove_index(moves, i);
    }
}

static bool
plans_moves(const HaQuestion *question)
{
    return question->maintenance != NULL || question->rules_text != NULL;
}

/* A lock only delays a planned move, so the prediction shows the move and names the lock. */
static void
pass_locks(WhatIf *what)
{
    const HaWorld *world = ha_trial_world(what->trial);
    g_autofree HaConfig **configs = q_sorted_values(world->configs);
    g_autoptr(HaView) view = ha_trial_view(what->trial);
    HaRound *round = ha_view_round(view);

    for (guint i = 0; configs[i] != NULL; i++) {
        const HaService *service = ha_status_service(round->status, configs[i]->sid);
        const char *target = NULL;
        g_autofree char *why = service != NULL ? round_move_wait(round, service, &target) : NULL;
        if (why != NULL)
            g_hash_table_insert(what->waits, g_strdup(service->sid),
                                g_strconcat("the migration waits while ", why, NULL));
    }
    for (guint i = 0; configs[i] != NULL; i++) {
        if (g_hash_table_contains(what->waits, configs[i]->sid))
            g_clear_pointer(&configs[i]->lock, g_free);
    }
}

static void
answer(WhatIf *what)
{
    JsonObject *answer = what->answer;

    for (guint i = 0; what->question->fail != NULL && what->question->fail[i] != NULL; i++)
        ha_trial_pause_migrations(what->trial, what->question->fail[i]);
    bool settled = ha_trial_run(what->trial);
    g_autoptr(GPtrArray) pending = ha_trial_moves(what->trial);

    json_object_set_array_member(answer, "pending", moves_json(what, pending));
    what->before = ha_outcome_loads(ha_trial_world(what->trial));
    ask(what);
    settled = ha_trial_run(what->trial) && settled;
    bool has_failure = what->question->fail != NULL && what->question->fail[0] != NULL;
    for (guint waits = 0; plans_moves(what->question) && !has_failure;) {
        pass_locks(what);
        if (g_hash_table_size(what->waits) == waits)
            break;
        waits = g_hash_table_size(what->waits);
        settled = ha_trial_continue(what->trial) && settled;
    }
    g_autoptr(GPtrArray) moves = ha_trial_moves(what->trial);
    drop_futile_moves(what, moves);
    json_object_set_int_member(answer, "quorate", ha_trial_world(what->trial)->quorate);
    json_object_set_int_member(answer, "settled", settled);
    json_object_set_array_member(answer, "moves", moves_json(what, moves));
    tell_unplaced(what);
    tell_others(what);
    if (plans_moves(what->question) && ha_trial_world(what->trial)->quorate)
        tell_staying(what);
    tell_rules(what);
    tell_nodes(what);
    g_autofree char *warning = has_failure ? ha_failover_warning(what->timing, what->trial) : NULL;
    q_json_set_optional(answer, "warning", warning);
    json_object_set_array_member(answer, "unknown", ha_outcome_unknown(what->world));
    json_object_set_object_member(answer, "time",
                                  ha_failover_time(what->world, what->timing, what->trial, moves));
}

JsonObject *
ha_what_if(const HaWorld *world, const HaTiming *timing, const HaQuestion *question, GError **error)
{
    WhatIf what = { .question = question, .world = world, .timing = timing };

    if (!check_names(world, question->fail, error)
        || !check_names(world, question->maintenance, error))
        return NULL;
    for (guint i = 0; question->fail != NULL && question->fail[i] != NULL; i++) {
        if (is_in(question->maintenance, question->fail[i])) {
            q_set_error(error, Q_ERROR_INVALID, "node '%s' is named twice", question->fail[i]);
            return NULL;
        }
    }
    if (!world->quorate) {
        q_set_error(error, Q_ERROR_NO_QUORUM, "no quorum: this node makes no decisions");
        return NULL;
    }
    if (world->error != NULL) {
        q_set_error(error, Q_ERROR_INVALID, "%s", world->error);
        return NULL;
    }
    what.trial = ha_trial_new(world, timing);
    what.answer = json_object_new();
    what.waits = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, g_free);
    answer(&what);
    g_hash_table_unref(what.waits);
    g_hash_table_unref(what.before);
    ha_trial_free(what.trial);
    return what.answer;
}
