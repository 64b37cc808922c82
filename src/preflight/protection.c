#include "preflight/protection.h"
#include <string.h>
#include "base/sorted.h"
#include "ha/core/model/domains.h"

/* The failures of single nodes and of failure domains in one state of the cluster. Each is tried
 * when first needed. */
typedef struct {
    const HaWorld *original; /* before any trial */
    HaTrial *state;
    GHashTable *trials; /* the nodes that fail, joined by commas -> HaTrial */
} Failures;

static Failures
failures_new(const HaWorld *original, HaTrial *state)
{
    return (Failures){ original, state,
                       g_hash_table_new_full(g_str_hash, g_str_equal, g_free,
                                             (GDestroyNotify)ha_trial_free) };
}

/* A trial does that for a migration, but not for a recovery. */
static void
reverse_replication(const HaWorld *original, HaWorld *world)
{
    g_autofree HaConfig **configs = q_sorted_values(world->configs);

    for (guint i = 0; configs[i] != NULL; i++) {
        const HaConfig *old = ha_world_config(original, configs[i]->sid);

        if (old != NULL)
            ha_copies_reverse(configs[i]->copies, old->node, configs[i]->node, world->wall_s);
    }
}

/* Only the remaining nodes vote, so that a lost quorum hides no other cause. */
static HaTrial *
failure_of(Failures *failures, const char *const *lost)
{
    g_autofree char *key = g_strjoinv(",", (char **)lost);
    HaTrial *trial = g_hash_table_lookup(failures->trials, key);

    if (trial != NULL)
        return trial;
    trial = ha_trial_fork(failures->state);
    g_autofree HaNode **nodes = q_sorted_values(ha_trial_world(trial)->nodes);
    for (guint i = 0; nodes[i] != NULL; i++)
        nodes[i]->weight = nodes[i]->online && !g_strv_contains(lost, nodes[i]->name)
                           && nodes[i]->readiness.vote_fault == NULL;
    reverse_replication(failures->original, ha_trial_world(trial));
    for (guint i = 0; lost[i] != NULL; i++)
        ha_trial_fail(trial, lost[i]);
    ha_trial_run(trial);
    g_hash_table_insert(failures->trials, g_steal_pointer(&key), trial);
    return trial;
}

/* Returns: (transfer full): @node, or all nodes of its failure domain */
static char **
nodes_that_fail(const Failures *failures, const char *node, bool with_domain)
{
    const HaWorld *world = ha_trial_world(failures->state);
    const char *label = with_domain ? ha_domain_of(world, node) : NULL;

    return label != NULL ? ha_domain_nodes(world, label)
                         : g_strdupv((char *[]){ (char *)node, NULL });
}

/* (nullable): the node on which HA keeps @sid running */
static const char *
home_of(const Failures *failures, const char *sid)
{
    const HaService *service = prediction_service(ha_trial_world(failures->state), sid);

    return service != NULL && service->node != NULL && !ha_outcome_is_down(failures->state, service)
               ? service->node
               : NULL;
}

/* Returns: (nullable): the trial in which @sid stays down after its node or domain has failed */
static HaTrial *
fatal_failure(Failures *failures, const char *sid, const char *home, bool with_domain)
{
    g_auto(GStrv) lost = nodes_that_fail(failures, home, with_domain);
    HaTrial *trial = failure_of(failures, (const char *const *)lost);
    const HaService *service = prediction_service(ha_trial_world(trial), sid);

    return service != NULL && !ha_outcome_is_down(trial, service) ? NULL : trial;
}

/* @domain: (nullable): what has failed in @trial, instead of only @home */
static void
add_unprotected(const Prediction *prediction, HaTrial *trial, const char *sid, const char *home,
                const char *domain, const char *absent)
{
    const HaWorld *world = ha_trial_world(trial);
    const HaService *service = prediction_service(world, sid);

    if (service == NULL)
        return;
    g_autoptr(HaView) view = ha_trial_view(trial);
    g_autoptr(JsonObject) down = ha_outcome_stays_down(trial, view, service);
    const char *cause = q_json_string(down, "cause", "");
    const char *reason = q_json_string(down, "reason", NULL);
    GHashTable *copies = ha_world_config(world, sid)->copies;
    g_autofree char *on_absent =
        absent != NULL && copies != NULL && g_hash_table_contains(copies, absent)
            ? g_strdup_printf("its replica is on %s", absent)
            : NULL;

    if (!prediction_has_online_node(world)) {
        cause = "no-node";
        reason = "no other node is left";
    } else if (on_absent != NULL && !ha_outcome_has_online_replica(world, sid)) {
        reason = on_absent;
    }
    FINDING_ADD(prediction->consequences,
                domain != NULL ? FINDING_WILL_NEED_DOMAIN : FINDING_WILL_BE_UNPROTECTED,
                .vmid = ha_sid_vmid(sid), .node = home, .domain = domain, .absent = absent,
                .cause = cause, .reason = reason,
                .command = absent == NULL ? q_json_string(down, "command", NULL) : NULL);
}

static bool
is_named(const Prediction *prediction, const char *sid)
{
    return consequence_find(prediction->consequences, "vm-cannot-start", ha_sid_vmid(sid))
           || consequence_find(prediction->consequences, "vm-unprotected", ha_sid_vmid(sid))
           || consequence_find(prediction->consequences, "vm-needs-domain", ha_sid_vmid(sid));
}

void
predict_protection(const Prediction *prediction, HaTrial *before, HaTrial *after,
                   const char *absent)
{
    Failures old = failures_new(prediction->world, before);
    Failures new = failures_new(prediction->world, after);
    g_autoptr(GPtrArray) sids = q_sorted_keys(ha_trial_world(after)->status->services);

    for (guint i = 0; i < sids->len; i++) {
        const char *sid = sids->pdata[i];
        const char *old_home = home_of(&old, sid), *home = home_of(&new, sid);

        if (old_home == NULL || home == NULL)
            continue;
        const char *domain = ha_domain_of(ha_trial_world(after), home);
        for (int with_domain = 0; with_domain <= (domain != NULL) && !is_named(prediction, sid);
             with_domain++) {
            HaTrial *fatal = fatal_failure(&new, sid, home, with_domain);

            if (fatal != NULL && fatal_failure(&old, sid, old_home, with_domain) == NULL)
                add_unprotected(prediction, fatal, sid, home, with_domain ? domain : NULL, absent);
        }
    }
    g_hash_table_unref(old.trials);
    g_hash_table_unref(new.trials);
}

static bool
has_running_ha_vm(const Prediction *prediction)
{
    g_autoptr(GPtrArray) sids = q_sorted_keys(prediction->world->status->services);

    for (guint i = 0; i < sids->len; i++) {
        if (prediction_runs_on(prediction, sids->pdata[i]) != NULL)
            return true;
    }
    return false;
}

static void
predict_domain_votes(const Prediction *prediction, const HaWorld *before, const HaWorld *after)
{
    g_auto(GStrv) labels = ha_domain_labels(after);

    for (char **label = labels; *label != NULL; label++) {
        g_auto(GStrv) old = ha_domain_nodes(before, *label), new = ha_domain_nodes(after, *label);

        if (g_strv_length(new) > 1 && !ha_trial_keeps_quorum(after, (const char *const *)new, NULL)
            && ha_trial_keeps_quorum(before, (const char *const *)old, NULL))
            FINDING_ADD(prediction->consequences, FINDING_WILL_NEED_DOMAIN_VOTES, .domain = *label);
    }
}

void
predict_votes(const Prediction *prediction, const HaWorld *before, const HaWorld *after)
{
    g_autofree const HaNode **nodes = q_sorted_values(after->nodes);
    g_autoptr(GPtrArray) needed = g_ptr_array_new();
    guint online = 0;

    for (guint i = 0; nodes[i] != NULL; i++) {
        const char *const lost[] = { nodes[i]->name, NULL };

        online += nodes[i]->online;
        if (nodes[i]->online && !ha_trial_keeps_quorum(after, lost, NULL)
            && ha_trial_keeps_quorum(before, lost, NULL))
            g_ptr_array_add(needed, nodes[i]->name);
    }
    predict_domain_votes(prediction, before, after);
    if (needed->len == 0 || online < 2)
        return;
    g_ptr_array_add(needed, NULL);
    FINDING_ADD(prediction->consequences,
                has_running_ha_vm(prediction) ? FINDING_WILL_LACK_SPARE_VOTE
                                              : FINDING_WILL_RISK_QUORUM,
                .nodes = (const char *const *)needed->pdata);
}
