#include "ha/core/placement/view.h"
#include <math.h>
#include <string.h>
#include "ha/core/placement/group_plan.h"
#include "ha/core/placement/planned_move_priv.h"
#include "ha/core/placement/separation.h"

#define GIB (1024.0 * 1024 * 1024)

struct HaView {
    HaRound *round;
    GDestroyNotify free_round; /* NULL: it is a manager's */
    GPtrArray *rules;
    GPtrArray *problems;
};

HaView *
ha_view_of_round(HaRound *round, GDestroyNotify free_round)
{
    HaView *view = g_new0(HaView, 1);

    view->round = round;
    view->free_round = free_round;
    return view;
}

void
ha_view_free(HaView *view)
{
    if (view == NULL)
        return;
    g_clear_pointer(&view->rules, g_ptr_array_unref);
    g_clear_pointer(&view->problems, g_ptr_array_unref);
    if (view->free_round != NULL)
        view->free_round(view->round);
    g_free(view);
}

HaRound *
ha_view_round(HaView *view)
{
    return view->round;
}

GPtrArray *
ha_view_rules(HaView *view)
{
    if (view->rules == NULL)
        view->rules = ha_rules_parse(view->round->rules_text, NULL);
    return view->rules;
}

GPtrArray *
ha_view_problems(HaView *view)
{
    if (view->problems == NULL) {
        g_autoptr(GPtrArray) nodes = q_sorted_keys(view->round->status->nodes);
        view->problems = ha_rules_check(ha_view_rules(view), nodes);
    }
    return view->problems;
}

/* ------------------------------------------------------------------ which rule says so */

static bool
names(const HaRule *rule, const char *sid)
{
    return g_ptr_array_find_with_equal_func(rule->resources, sid, g_str_equal, NULL);
}

/* (nullable): the resource rule that binds @sid to @other */
static const HaRule *
binding_rule(const HaView *view, bool negative, const char *sid, const char *other)
{
    GPtrArray *rules = ha_affinity_rules(view->round->crm->affinity);

    for (guint i = 0; i < rules->len; i++) {
        const HaRule *rule = rules->pdata[i];
        if (!rule->disabled && rule->type == HA_RULE_RESOURCE && rule->negative == negative
            && !rule->is_preference && names(rule, sid) && names(rule, other))
            return rule;
    }
    return NULL;
}

/* The same in words: "rule 'web'". */
static char *
rule_words(const HaView *view, bool negative, const char *sid, const char *other)
{
    const HaRule *rule = binding_rule(view, negative, sid, other);

    return rule != NULL ? g_strdup_printf("rule '%s'", rule->id)
                        : g_strdup("a rule that follows from others");
}

/* The node rule of @sid or of its partners that objects most to @node, compared with @better
 * (nullable). */
static const HaRule *
objecting_rule(const HaView *view, const char *sid, const char *node, const char *better)
{
    GPtrArray *rules = ha_affinity_group(view->round->crm->affinity, sid)->node_rules;
    const HaRule *found = NULL;
    int most = G_MININT;

    for (guint i = 0; i < rules->len; i++) {
        int priority = ha_rule_priority(rules->pdata[i], node);
        if (priority == HA_FORBIDDEN)
            return rules->pdata[i];
        int gain = better != NULL ? ha_rule_priority(rules->pdata[i], better) - priority : 0;
        if (gain > most) {
            most = gain;
            found = rules->pdata[i];
        }
    }
    return found;
}

static bool
is_legacy_group(const HaView *view, const HaRule *rule)
{
    const char *text = view->round->rules_text;

    return g_str_has_prefix(rule->id, "ha-group-")
           && (text == NULL || strstr(text, rule->id) == NULL);
}

static char *
node_rule_words(const HaView *view, const HaRule *rule)
{
    if (is_legacy_group(view, rule))
        return g_strdup_printf("group '%s'", rule->id + strlen("ha-group-"));
    return g_strdup_printf("rule '%s'", rule->id);
}

/* The first of @sid's partners that loads @node (%NULL: any node), or is on its way there. */
static const HaService *
partner_on(HaView *view, GPtrArray *partners, const char *node, const char **where)
{
    for (guint i = 0; partners != NULL && i < partners->len; i++) {
        const HaService *partner = ha_status_service(view->round->status, partners->pdata[i]);
        const char *current, *target;
        if (partner == NULL || !service_affinity_nodes(view->round, partner, &current, &target))
            continue;
        *where = target != NULL ? target : current;
        if (node == NULL || g_strcmp0(current, node) == 0 || g_strcmp0(target, node) == 0)
            return partner;
    }
    return NULL;
}

/* ------------------------------------------------------------------ verdicts */

static const char *const verdict_names[] = {
    "offline",  "fenced",   "maintenance", "rule",   "no-replica", "capacity",  "apart",
    "together", "priority", "failed",      "usable", "chosen",     "out-of-ha", "no-migration",
};

const char *
ha_verdict_name(HaVerdictKind kind)
{
    return verdict_names[kind];
}

static void
verdict_free(gpointer data)
{
    HaVerdict *verdict = data;

    g_free(verdict->text);
    g_free(verdict);
}

/* What was found out about a service before its nodes are looked at one by one. */
typedef struct {
    HaView *view;
    const HaService *service;
    const HaConfig *config;
    GHashTable *priorities; /* or NULL: no node rule */
    int highest;            /* of the online nodes */
    const char *top;        /* a node that has it */
    GPtrArray *together, *apart;
    GHashTable *with; /* node -> partners to be together with */
    const char *chosen;
} Judged;

static bool
rejects(HaVerdict *verdict, HaVerdictKind kind, char *text)
{
    verdict->kind = kind;
    g_free(verdict->text);
    verdict->text = text;
    return true;
}

static bool
by_state(const Judged *judged, HaVerdict *verdict)
{
    HaRound *round = judged->view->round;

    switch (round_node(round, verdict->node)) {
    case HA_NODE_ONLINE:
        return false;
    case HA_NODE_MAINTENANCE:
        return rejects(verdict, HA_VERDICT_MAINTENANCE, g_strdup("in maintenance"));
    case HA_NODE_FENCE:
        return rejects(verdict, HA_VERDICT_FENCED, g_strdup("being fenced"));
    case HA_NODE_UNKNOWN:
    case HA_NODE_GONE:
        break;
    }
    return rejects(verdict, HA_VERDICT_OFFLINE, g_strdup("offline"));
}

static bool
by_power(const Judged *judged, HaVerdict *verdict)
{
    if (round_power_lied(judged->view->round, verdict->node))
        return rejects(verdict, HA_VERDICT_FENCED,
                       g_strdup("recorded as powered off, but running: reboot it"));
    return round_power_pending(judged->view->round, verdict->node)
           && rejects(verdict, HA_VERDICT_FENCED, g_strdup("its power-off is still in progress"));
}

static bool
by_refusal(const Judged *judged, HaVerdict *verdict)
{
    const char *why = round_refusal(judged->view->round, verdict->node);
    const HaNode *node = ha_world_node(judged->view->round->world, verdict->node);

    if (node != NULL && node->cannot_write != NULL)
        return rejects(verdict, HA_VERDICT_OUT,
                       g_strdup_printf("cannot write: %s", node->cannot_write));
    if (round_would_stop_on(judged->view->round, judged->service, verdict->node))
        return rejects(verdict, HA_VERDICT_OUT, g_strdup("is shutting down"));
    if (why == NULL && node != NULL)
        why = node->readiness.lrm_fault;
    return why != NULL
           && rejects(verdict, HA_VERDICT_OUT, g_strdup_printf("takes no part in HA: %s", why));
}

static bool
by_flaps(const Judged *judged, HaVerdict *verdict)
{
    const HaRound *round = judged->view->round;
    const char *why = round_flaps(round, verdict->node) ? "is flapping; waiting until it is stable"
                      : round_link_flaps(round, verdict->node)
                          ? "one of its links is flapping; waiting until it is stable"
                          : NULL;

    return why != NULL && rejects(verdict, HA_VERDICT_FAILED, g_strdup(why));
}

static bool
by_uplink(const Judged *judged, HaVerdict *verdict)
{
    return judged->config != NULL && ha_config_lacks_uplink(judged->config, verdict->node)
           && rejects(verdict, HA_VERDICT_FAILED,
                      g_strdup("a bridge of the VM has no uplink there"));
}

static bool
by_node_rule(const Judged *judged, HaVerdict *verdict)
{
    if (judged->priorities == NULL || g_hash_table_contains(judged->priorities, verdict->node))
        return false;
    const HaRule *strict = objecting_rule(judged->view, judged->service->sid, verdict->node, NULL);
    g_autofree char *rule = node_rule_words(judged->view, strict);
    g_autoptr(GPtrArray) allowed = q_sorted_keys(strict->nodes);
    verdict->rule = is_legacy_group(judged->view, strict) ? NULL : strict;
    g_ptr_array_add(allowed, NULL);
    g_autofree char *list = g_strjoinv(", ", (char **)allowed->pdata);
    return rejects(
        verdict, HA_VERDICT_RULE,
        g_strdup_printf("%s %s %s", rule, strict->avoids ? "forbids" : "allows only", list));
}

static bool
by_priority(const Judged *judged, HaVerdict *verdict)
{
    if (judged->priorities == NULL)
        return false;
    int priority = GPOINTER_TO_INT(g_hash_table_lookup(judged->priorities, verdict->node));
    if (priority >= judged->highest)
        return false;
    const HaRule *most =
        objecting_rule(judged->view, judged->service->sid, verdict->node, judged->top);
    g_autofree char *rule = node_rule_words(judged->view, most);
    if (most->avoids)
        return rejects(verdict, HA_VERDICT_PRIORITY, g_strdup_printf("%s avoids it", rule));
    priority = ha_rule_priority(most, verdict->node);
    return rejects(verdict, HA_VERDICT_PRIORITY,
                   priority < 0
                       ? g_strdup_printf("%s prefers %s", rule, judged->top)
                       : g_strdup_printf("%s gives it priority %d, and %s has %d", rule, priority,
                                         judged->top, ha_rule_priority(most, judged->top)));
}

static bool
by_separation(const Judged *judged, HaVerdict *verdict)
{
    g_autofree char *text =
        separation_objection_text(judged->view->round, judged->service, verdict->node);

    return text != NULL && rejects(verdict, HA_VERDICT_PRIORITY, g_steal_pointer(&text));
}

static bool
by_partners(const Judged *judged, HaVerdict *verdict)
{
    const char *where;
    const char *sid = judged->service->sid;
    const HaService *partner = partner_on(judged->view, judged->apart, verdict->node, &where);

    if (partner != NULL) {
        g_autofree char *rule = rule_words(judged->view, true, sid, partner->sid);
        verdict->rule = binding_rule(judged->view, true, sid, partner->sid);
        return rejects(
            verdict, HA_VERDICT_APART,
            g_strdup_printf("%s keeps it separate from %s, which is %s", rule, partner->sid,
                            g_strcmp0(where, verdict->node) == 0 ? "there" : "leaving there"));
    }
    if (g_hash_table_size(judged->with) == 0 || g_hash_table_contains(judged->with, verdict->node))
        return false;
    partner = partner_on(judged->view, judged->together, NULL, &where);
    if (partner == NULL)
        return false;
    g_autofree char *rule = rule_words(judged->view, false, sid, partner->sid);
    return rejects(
        verdict, HA_VERDICT_TOGETHER,
        g_strdup_printf("%s keeps it with %s, which is on %s", rule, partner->sid, where));
}

static bool
by_disks(const Judged *judged, HaVerdict *verdict)
{
    const HaConfig *config = judged->config;
    const HaService *service = judged->service;

    if (config == NULL)
        return false;
    const HaObstacle *obstacle = ha_obstacles_at(config->obstacles, verdict->node);
    if (!ha_config_fits(config, verdict->node))
        return rejects(verdict, HA_VERDICT_REPLICA,
                       g_strdup(obstacle->start != NULL ? obstacle->start : HA_STORAGE_LOST_TEXT));
    if (obstacle->start != NULL && config->run == NULL)
        return rejects(verdict, HA_VERDICT_REPLICA, g_strdup(obstacle->start));
    if (round_has_safer_node(judged->view->round, service, verdict->node))
        return rejects(verdict, HA_VERDICT_REPLICA,
                       g_strdup(obstacle->risk != NULL ? obstacle->risk : config->left_to_hook));
    if (config->disks.fault != NULL && g_strcmp0(config->node, verdict->node) == 0)
        return rejects(verdict, HA_VERDICT_REPLICA, g_strdup(config->disks.fault));
    if (!ha_copies_allow(config->copies, service->node, verdict->node))
        return rejects(verdict, HA_VERDICT_REPLICA,
                       g_strconcat("has no replica of its disks",
                                   config->local_disks != NULL ? ": " : NULL, config->local_disks,
                                   NULL));
    return obstacle->migration != NULL && service->state != HA_STATE_RECOVERY
           && service->state != HA_STATE_FENCE && g_strcmp0(service->node, verdict->node) != 0
           && rejects(verdict, HA_VERDICT_MIGRATION,
                      g_strdup_printf("usable only for a recovery: %s", obstacle->migration));
}

static bool
by_partner_needs(const Judged *judged, HaVerdict *verdict)
{
    HaRound *round = judged->view->round;

    for (guint i = 0; judged->together != NULL && i < judged->together->len; i++) {
        const HaService *partner = ha_status_service(round->status, judged->together->pdata[i]);
        if (partner == NULL || !group_plan_covers(round, partner)
            || round_can_host(round, partner, verdict->node))
            continue;
        g_autofree char *rule = rule_words(judged->view, false, judged->service->sid, partner->sid);
        return rejects(
            verdict, HA_VERDICT_TOGETHER,
            g_strdup_printf("%s keeps it with %s, which cannot go there", rule, partner->sid));
    }
    return false;
}

static bool
by_memory(const Judged *judged, HaVerdict *verdict)
{
    HaRound *round = judged->view->round;
    guint index = (guint)ha_usage_find(round->usage, verdict->node);
    double needed = round_memory_needed(round, judged->service, index);
    char *shortage = round_memory_shortage(round, judged->service, verdict->node);

    if (shortage != NULL)
        return rejects(verdict, HA_VERDICT_CAPACITY, shortage);
    return !ha_usage_fits(round->usage, index, needed)
           && rejects(verdict, HA_VERDICT_CAPACITY,
                      g_strdup_printf("it needs %.1f GiB, %.1f GiB are left", needed / GIB,
                                      ha_usage_free_memory(round->usage, index) / GIB));
}

static bool
by_failures(const Judged *judged, HaVerdict *verdict)
{
    GPtrArray *failed = judged->service->failed_nodes;
    int count = 0;

    for (guint i = 0; failed != NULL && i < failed->len; i++)
        count += g_str_equal(failed->pdata[i], verdict->node);
    if (count == 0)
        return false;
    return rejects(verdict, HA_VERDICT_FAILED,
                   count == 1 ? g_strdup("a start failed there")
                              : g_strdup_printf("%d starts failed there", count));
}

/* Placement may choose such a node, but the recovery does not go there. */
static bool
has_unusable_replica(const Judged *judged, const char *node)
{
    const HaService *service = judged->service;

    return service->loss == HA_LOSS_HELD && judged->config != NULL && judged->config->copies != NULL
           && round_copy_hold(judged->view->round, service, node, NULL) == HA_HOLD_DOUBT;
}

static void
judge(const Judged *judged, HaVerdict *verdict)
{
    static bool (*const judges[])(const Judged *, HaVerdict *) = {
        by_state,    by_refusal,  by_power,         by_node_rule, by_disks,
        by_memory,   by_partners, by_partner_needs, by_uplink,    by_separation,
        by_priority, by_failures, by_flaps,
    };
    HaRound *round = judged->view->round;

    for (size_t i = 0; i < G_N_ELEMENTS(judges); i++) {
        if (judges[i](judged, verdict))
            break;
        if (i == 0 && judged->config != NULL) {
            g_autofree double *scores = g_new(double, ha_usage_nodes(round->usage));
            ha_usage_score(round->usage, judged->config, scores);
            verdict->score = scores[ha_usage_find(round->usage, verdict->node)];
        }
    }
    if (g_strcmp0(judged->chosen, verdict->node) != 0)
        return;
    if (has_unusable_replica(judged, verdict->node)) {
        rejects(verdict, HA_VERDICT_REPLICA, g_strdup(ha_hold_text(HA_HOLD_DOUBT)));
        return;
    }
    /* The manager's own choice is the last word, whatever else holds for the node. */
    g_autofree char *before = verdict->text;
    verdict->text = verdict->kind == HA_VERDICT_WORSE
                        ? g_strdup("chosen")
                        : g_strdup_printf("chosen despite: %s", before);
    verdict->kind = HA_VERDICT_CHOSEN;
}

static void
find_top(Judged *judged)
{
    HaRound *round = judged->view->round;

    judged->highest = G_MININT;
    for (guint i = 0; judged->priorities != NULL && i < ha_usage_nodes(round->usage); i++) {
        const char *node = ha_usage_node_name(round->usage, i);
        gpointer value;
        if (g_hash_table_lookup_extended(judged->priorities, node, NULL, &value)
            && GPOINTER_TO_INT(value) > judged->highest) {
            judged->highest = GPOINTER_TO_INT(value);
            judged->top = node;
        }
    }
}

/* What the manager would choose now, by the state that the service is in. */
static const char *
choice(HaView *view, const HaService *service)
{
    HaPreference preference = service->state == HA_STATE_STARTED ? HA_PREFER_STAY : HA_PREFER_BEST;

    if (service->state == HA_STATE_ERROR || service->state == HA_STATE_FREEZE)
        return ha_world_online(view->round->world, service->node) ? service->node : NULL;
    if (service->target != NULL && service->state != HA_STATE_STARTED)
        return service->target;
    return round_choose(view->round, service, preference);
}

GPtrArray *
ha_view_verdicts(HaView *view, const HaService *service)
{
    GPtrArray *verdicts = g_ptr_array_new_with_free_func(verdict_free);
    const HaAffinity *affinity = view->round->crm->affinity;
    g_autoptr(GPtrArray) nodes = q_sorted_keys(view->round->world->nodes);
    g_autoptr(GHashTable) with = round_together(view->round, service->sid);
    Judged judged = {
        .view = view,
        .service = service,
        .config = round_config(view->round, service->sid),
        .priorities = ha_affinity_nodes(affinity, service->sid),
        .together = ha_affinity_together(affinity, service->sid),
        .apart = ha_affinity_apart(affinity, service->sid),
        .with = with,
        .chosen = choice(view, service),
    };
    bool stays = service->state == HA_STATE_STARTED && g_strcmp0(judged.chosen, service->node) == 0;

    find_top(&judged);
    for (guint i = 0; i < nodes->len; i++) {
        HaVerdict *verdict = g_new0(HaVerdict, 1);
        *verdict = (HaVerdict){ .node = nodes->pdata[i],
                                .kind = HA_VERDICT_WORSE,
                                .text = g_strdup(stays ? "usable, but the VM need not move"
                                                       : "usable, but another is better"),
                                .score = NAN };
        judge(&judged, verdict);
        g_ptr_array_add(verdicts, verdict);
    }
    return verdicts;
}

char *
ha_view_unplaced_text(HaView *view, const HaService *service)
{
    g_autoptr(GPtrArray) verdicts = ha_view_verdicts(view, service);
    GString *out = g_string_new(NULL);

    for (guint i = 0; i < verdicts->len; i++) {
        const HaVerdict *verdict = verdicts->pdata[i];
        g_string_append_printf(out, "%s%s: %s", i > 0 ? "; " : "", verdict->node, verdict->text);
    }
    g_autofree char *plan = group_plan_explain(view->round, service);
    if (plan != NULL)
        g_string_append_printf(out, "; %s", plan);
    return g_string_free(out, FALSE);
}
