#include "preflight/protection.h"
#include <string.h>
#include "base/sorted.h"

/* The failures of single nodes in one state of the cluster. Each is tried when first needed. */
typedef struct {
    const HaWorld *original; /* before any trial */
    HaTrial *state;
    GHashTable *trials; /* node -> HaTrial */
} Failures;

static Failures
failures_new(const HaWorld *original, HaTrial *state)
{
    return (Failures){ original, state,
                       g_hash_table_new_full(g_str_hash, g_str_equal, g_free,
                                             (GDestroyNotify)ha_trial_free) };
}

/* A job turns around when its VM moves to the target, and the former disks become the replica. */
static void
reverse_replication(const HaWorld *original, HaWorld *world)
{
    g_autofree HaConfig **configs = q_sorted_values(world->configs);

    for (guint i = 0; configs[i] != NULL; i++) {
        const HaConfig *old = ha_world_config(original, configs[i]->sid);
        gpointer target, copy;

        if (old == NULL || old->node == NULL || configs[i]->node == NULL
            || configs[i]->copies == NULL || strcmp(old->node, configs[i]->node) == 0
            || !g_hash_table_steal_extended(configs[i]->copies, configs[i]->node, &target, &copy))
            continue;
        ((HaCopy *)copy)->time_s = world->wall_s;
        g_hash_table_insert(configs[i]->copies, g_strdup(old->node), copy);
        g_free(target);
    }
}

/* Only the remaining nodes vote, so that a lost quorum hides no other cause. */
static HaTrial *
failure_of(Failures *failures, const char *node)
{
    HaTrial *trial = g_hash_table_lookup(failures->trials, node);

    if (trial != NULL)
        return trial;
    trial = ha_trial_fork(failures->state);
    g_autofree HaNode **nodes = q_sorted_values(ha_trial_world(trial)->nodes);
    for (guint i = 0; nodes[i] != NULL; i++)
        nodes[i]->weight = nodes[i]->online && strcmp(nodes[i]->name, node) != 0
                           && nodes[i]->readiness.vote_fault == NULL;
    reverse_replication(failures->original, ha_trial_world(trial));
    ha_trial_fail(trial, node);
    ha_trial_run(trial);
    g_hash_table_insert(failures->trials, g_strdup(node), trial);
    return trial;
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

static bool
survives(Failures *failures, const char *sid, const char *home)
{
    HaTrial *trial = failure_of(failures, home);
    const HaService *service = prediction_service(ha_trial_world(trial), sid);

    return service != NULL && !ha_outcome_is_down(trial, service);
}

static bool
has_online_replica(const HaWorld *world, const char *sid)
{
    GHashTable *copies = ha_world_config(world, sid)->copies;
    g_autoptr(GPtrArray) nodes = copies != NULL ? q_sorted_keys(copies) : g_ptr_array_new();

    for (guint i = 0; i < nodes->len; i++) {
        if (ha_world_online(world, nodes->pdata[i]))
            return true;
    }
    return false;
}

static void
add_unprotected(const Prediction *prediction, HaTrial *trial, const char *sid, const char *home,
                const char *absent)
{
    const HaWorld *world = ha_trial_world(trial);
    const HaService *service = prediction_service(world, sid);

    if (service == NULL)
        return;
    g_autoptr(HaView) view = ha_trial_view(trial);
    g_autoptr(JsonObject) down = ha_outcome_stays_down(trial, view, service);
    const char *cause = q_json_string(down, "cause", "");
    const char *reason = q_json_string(down, "reason", NULL);

    if (!prediction_has_online_node(world)) {
        cause = "no-node";
        reason = "no other node is left";
    } else if (strcmp(cause, "no-replica-left") == 0 && has_online_replica(world, sid)) {
        cause = "rules";
        reason = "its rules leave no node with a replica";
    }
    consequence_add(prediction->consequences, "vm-unprotected", ha_sid_vmid(sid), "node", home,
                    "while", absent, "cause", cause, "reason", reason, "command",
                    absent == NULL ? q_json_string(down, "command", NULL) : NULL, NULL);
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

        if (old_home == NULL || home == NULL || survives(&new, sid, home)
            || !survives(&old, sid, old_home)
            || consequence_find(prediction->consequences, "vm-cannot-start", ha_sid_vmid(sid))
            || consequence_find(prediction->consequences, "vm-unprotected", ha_sid_vmid(sid)))
            continue;
        add_unprotected(prediction, failure_of(&new, home), sid, home, absent);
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
    if (needed->len == 0 || online < 2)
        return;
    g_ptr_array_add(needed, NULL);
    const char *kind = has_running_ha_vm(prediction) ? "no-spare-vote" : "quorum-at-risk";
    JsonObject *consequence = consequence_add(prediction->consequences, kind, 0, NULL);
    json_object_set_array_member(consequence, "nodes", q_json_strv((char **)needed->pdata));
}
