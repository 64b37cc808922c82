#include "ha/core/what_if.h"
#include <math.h>
#include <string.h>
#include "base/sorted.h"
#include "ha/core/trial.h"
#include "ha/core/view.h"

/* Guests differ; these are what an ordinary one takes. Said with the numbers made of them. */
enum { START_S = 2, MOVE_S = 10, DECISION_MS = 300 };

typedef struct {
    const HaQuestion *question;
    const HaTiming *timing;
    int lease_ms; /* the longest of the lost nodes */
    HaFencing fencing;
    HaTrial *trial;
    JsonObject *answer;
    GHashTable *before; /* node -> Load */
} WhatIf;

typedef struct {
    int services;
    double cpus, memory;
} Load;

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

/* What is configured to be there: services by the status, other guests where they run. */
static GHashTable *
loads_of(const HaWorld *world)
{
    GHashTable *loads = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, g_free);
    g_autoptr(GPtrArray) nodes = q_sorted_keys(world->nodes);
    g_autoptr(GPtrArray) sids = q_sorted_keys(world->configs);

    for (guint i = 0; i < nodes->len; i++)
        g_hash_table_insert(loads, g_strdup(nodes->pdata[i]), g_new0(Load, 1));
    for (guint i = 0; i < sids->len; i++) {
        const HaConfig *config = ha_world_config(world, sids->pdata[i]);
        const HaService *service = ha_status_service(world->status, sids->pdata[i]);
        const char *node = service != NULL ? service->node : config->node;
        Load *load = node != NULL ? g_hash_table_lookup(loads, node) : NULL;
        bool counts = service != NULL ? service->state != HA_STATE_STOPPED
                                            && service->state != HA_STATE_RECOVERY
                                            && service->state != HA_STATE_FENCE
                                      : config->runs;
        if (load == NULL || !counts || !ha_world_online(world, node))
            continue;
        load->services++;
        load->cpus += config->max_cpu;
        load->memory += config->max_mem;
    }
    return loads;
}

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
    g_autoptr(GHashTable) after = loads_of(world);
    g_autoptr(GPtrArray) names = q_sorted_keys(world->nodes);
    JsonArray *rows = json_array_new();

    for (guint i = 0; i < names->len; i++) {
        const HaNode *node = ha_world_node(world, names->pdata[i]);
        const Load *was = g_hash_table_lookup(what->before, node->name);
        const Load *is = g_hash_table_lookup(after, node->name);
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
        }
        json_array_add_object_element(rows, row);
    }
    json_object_set_array_member(what->answer, "nodes", rows);
}

/* ------------------------------------------------------------------ moves */

static void
put_copy(JsonObject *row, GHashTable *copies, const char *node, int64_t now_s)
{
    const HaCopy *copy = copies != NULL ? g_hash_table_lookup(copies, node) : NULL;

    if (copy == NULL)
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
        if (warning != NULL)
            json_object_set_string_member(row, "warning", warning);
        if (config != NULL && g_str_equal(move->action, "recover"))
            put_copy(row, config->copies, move->to, ha_trial_world(what->trial)->wall_s);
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

static const char *
why_unplaced(const WhatIf *what, const HaService *service, const HaConfig *config)
{
    if (!ha_trial_world(what->trial)->quorate)
        return "too few nodes remain for quorum";
    if (ha_trial_world(what->trial)->status->disarm_mode != NULL)
        return "HA is disarmed: nothing is recovered until: ha-manager crm-command arm-ha";
    if (service->state == HA_STATE_ERROR)
        return "it is in state error, and is not moved until it is disabled";
    if (service->state != HA_STATE_RECOVERY)
        return what->fencing == HA_FENCING_HARDWARE
                   ? "no tested fence device could confirm that its node is off, which 'fencing: "
                     "hardware' requires"
                   : "its node is offline and not fenced";
    if (config != NULL && config->run != NULL && ha_generation_none(config->run->guard)
        && !config->run->power_off && !config->run->stated_dead)
        return "HA did not protect it when its node failed: it may still run there";
    if (service->loss == HA_LOSS_HELD)
        return "its newest replica is older than max-loss allows, or in doubt";
    return "no node may take it";
}

static bool
is_down(const WhatIf *what, const HaService *service)
{
    const HaWorld *world = ha_trial_world(what->trial);
    const HaConfig *config = ha_world_config(world, service->sid);

    if (config == NULL || config->state != HA_REQUEST_STARTED)
        return false;
    return service->state == HA_STATE_RECOVERY || service->state == HA_STATE_FENCE
           || !ha_world_online(world, service->node);
}

/* Returns: (transfer full): @service, and why not to each node. @view: made when first needed */
static JsonObject *
stuck_row(WhatIf *what, HaView **view, const HaService *service)
{
    if (*view == NULL)
        *view = ha_view_new(ha_trial_world(what->trial), what->timing, "what-if");
    g_autoptr(GPtrArray) verdicts = ha_view_verdicts(*view, service);
    JsonObject *row = json_object_new();

    json_object_set_string_member(row, "sid", service->sid);
    json_object_set_string_member(row, "node", service->node);
    json_object_set_array_member(row, "nodes", verdicts_json(verdicts));
    return row;
}

/* The copy that accept-loss would use. */
static void
put_held_copy(JsonObject *row, HaRound *round, const HaService *service)
{
    GHashTable *copies = round_config(round, service->sid)->copies;
    const char *node = copies != NULL ? round_choose(round, service, HA_PREFER_BEST) : NULL;

    if (node == NULL)
        return;
    put_copy(row, copies, node, round->world->wall_s);
    HaHold hold = round_copy_hold(round, service, node, NULL);
    if (hold == HA_HOLD_SHUTDOWN || hold == HA_HOLD_IN_SYNC || hold == HA_HOLD_ABANDONED)
        json_object_set_string_member(row, "why", ha_hold_text(hold));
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
        if (!is_down(what, service))
            continue;
        JsonObject *row = stuck_row(what, &view, service);
        json_object_set_string_member(
            row, "why", why_unplaced(what, service, ha_world_config(world, service->sid)));
        if (service->loss == HA_LOSS_HELD && world->quorate)
            put_held_copy(row, ha_view_round(view), service);
        json_array_add_object_element(rows, row);
    }
    json_object_set_array_member(what->answer, "unplaced", rows);
}

/* Whoever wants a node empty asks for what neither moves nor ends. */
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
            || service->node == NULL || !is_in(what->question->maintenance, service->node))
            continue;
        json_array_add_object_element(rows, stuck_row(what, &view, service));
    }
    json_object_set_array_member(what->answer, "staying", rows);
}

static void
tell_rules(WhatIf *what)
{
    const HaWorld *world = ha_trial_world(what->trial);
    g_autoptr(GPtrArray) rules = ha_rules_parse(world->rules_text, NULL);
    g_autoptr(GPtrArray) problems = ha_rules_check(rules, g_hash_table_size(world->nodes));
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

/* ------------------------------------------------------------------ time */

static void add_part(JsonArray *parts, double *total, double seconds, const char *format, ...)
    G_GNUC_PRINTF(4, 5);

static void
add_part(JsonArray *parts, double *total, double seconds, const char *format, ...)
{
    va_list arguments;
    JsonObject *part = json_object_new();

    va_start(arguments, format);
    g_autofree char *what = g_strdup_vprintf(format, arguments);
    va_end(arguments);
    json_object_set_string_member(part, "what", what);
    json_object_set_double_member(part, "seconds", seconds);
    json_array_add_object_element(parts, part);
    *total += seconds;
}

static bool
is_to_run(const HaWorld *world, const char *sid)
{
    const HaConfig *config = ha_world_config(world, sid);

    return config != NULL && config->state == HA_REQUEST_STARTED;
}

/* The node that has most to do, of those that @recovered moves end on, or others begin on. A guest
 * that is to be off costs no time: it is only noted down elsewhere. */
static int
longest_queue(const HaWorld *world, GPtrArray *moves, bool recovered, const char **node)
{
    g_autoptr(GHashTable) counts = g_hash_table_new(g_str_hash, g_str_equal);
    int most = 0;

    for (guint i = 0; i < moves->len; i++) {
        const HaTrialMove *move = moves->pdata[i];
        if (g_str_equal(move->action, "recover") != recovered || !is_to_run(world, move->sid))
            continue;
        char *key = recovered ? move->to : move->from;
        int count = 1 + GPOINTER_TO_INT(g_hash_table_lookup(counts, key));
        g_hash_table_insert(counts, key, GINT_TO_POINTER(count));
        if (count > most) {
            most = count;
            *node = key;
        }
    }
    return most;
}

static void
tell_time(WhatIf *what, GPtrArray *moves)
{
    const HaWorld *world = ha_trial_world(what->trial);
    int workers = MAX(world->datacenter->max_workers, 1);
    JsonArray *parts = json_array_new();
    JsonObject *time = json_object_new();
    const char *node = NULL;
    double total = 0;
    int starts = longest_queue(world, moves, true, &node);

    if (starts > 0) {
        add_part(parts, &total, what->lease_ms / 1000.0,
                 "until the leases of the lost nodes have expired");
        add_part(parts, &total, DECISION_MS / 1000.0, "the decision and its commit");
        add_part(parts, &total, ceil((double)starts / workers) * START_S,
                 "%d starts on %s, %d at a time, %d s each", starts, node, workers, START_S);
    }
    int leaving = longest_queue(world, moves, false, &node);
    if (leaving > 0)
        add_part(parts, &total, ceil((double)leaving / workers) * MOVE_S,
                 "%d migrations off %s, %d at a time, %d s each", leaving, node, workers, MOVE_S);
    json_object_set_double_member(time, "seconds", total);
    json_object_set_array_member(time, "parts", parts);
    json_object_set_object_member(what->answer, "time", time);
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

static void
answer(WhatIf *what)
{
    JsonObject *answer = what->answer;
    bool settled = ha_trial_run(what->trial);
    g_autoptr(GPtrArray) pending = ha_trial_moves(what->trial);

    json_object_set_array_member(answer, "pending", moves_json(what, pending));
    what->before = loads_of(ha_trial_world(what->trial));
    ask(what);
    settled = ha_trial_run(what->trial) && settled;
    g_autoptr(GPtrArray) moves = ha_trial_moves(what->trial);
    json_object_set_int_member(answer, "quorate", ha_trial_world(what->trial)->quorate);
    json_object_set_int_member(answer, "settled", settled);
    json_object_set_array_member(answer, "moves", moves_json(what, moves));
    tell_unplaced(what);
    if (what->question->maintenance != NULL && ha_trial_world(what->trial)->quorate)
        tell_staying(what);
    tell_rules(what);
    tell_nodes(what);
    tell_time(what, moves);
}

/* A node with a late watchdog has a longer lease, and a change of the times takes a while. */
static int
longest_lease_ms(const HaWorld *world, const HaTiming *timing, const char *const *lost)
{
    int longest_ms = timing->lapse_ms;

    for (guint i = 0; lost != NULL && lost[i] != NULL; i++) {
        const HaLeaseView *lease = ha_world_agent_lease(world, lost[i]);
        if (lease != NULL && lease->state == HA_LEASE_HELD)
            longest_ms = MAX(longest_ms, lease->times.lapse_ms);
    }
    return longest_ms;
}

JsonObject *
ha_what_if(const HaWorld *world, const HaTiming *timing, const HaQuestion *question, GError **error)
{
    WhatIf what = { .question = question, .timing = timing };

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
    what.lease_ms = longest_lease_ms(world, timing, question->fail);
    what.fencing = world->datacenter->fencing;
    what.trial = ha_trial_new(world, timing);
    what.answer = json_object_new();
    answer(&what);
    g_hash_table_unref(what.before);
    ha_trial_free(what.trial);
    return what.answer;
}
