#include "ha/core/insight/domain_loss.h"
#include "base/sorted.h"
#include "ha/core/insight/outcome.h"
#include "ha/core/insight/what_if.h"
#include "ha/core/model/domains.h"

typedef struct {
    const HaWorld *world;
    const char *label;
    char **nodes;
    int votes, cluster_votes;
    GPtrArray *online, *offline_outside; /* names */
    bool has_survivor;
    bool has_witness_fault; /* there is a witness, which a node cannot use now */
    GHashTable *named;      /* sids that have a finding: a set */
    JsonArray *findings;
} Loss;

#define ADD(loss, kind, ...)                                                                       \
    FINDING_ADD((loss)->findings, kind, .domain = (loss)->label, __VA_ARGS__)

static void
count_nodes(Loss *loss)
{
    g_autofree const HaNode **nodes = q_sorted_values(loss->world->nodes);

    for (guint i = 0; nodes[i] != NULL; i++) {
        bool is_inside = g_strcmp0(nodes[i]->domain, loss->label) == 0;

        loss->has_witness_fault |= nodes[i]->readiness.witness_fault != NULL;
        loss->cluster_votes += nodes[i]->weight;
        loss->votes += is_inside ? nodes[i]->weight : 0;
        loss->has_survivor = loss->has_survivor || (!is_inside && nodes[i]->online);
        if (is_inside && nodes[i]->online) {
            g_ptr_array_add(loss->online, nodes[i]->name);
        } else if (!is_inside && !nodes[i]->online) {
            g_ptr_array_add(loss->offline_outside, nodes[i]->name);
        }
    }
}

/* ------------------------------------------------------------------ votes */

/* Returns: whether the other domains have enough votes when all their nodes are online */
static bool
check_votes(Loss *loss)
{
    int left = loss->cluster_votes - loss->votes;
    bool is_half = 2 * left == loss->cluster_votes;

    if (ha_world_goes_on(loss->world, left, loss->cluster_votes)
        || (is_half && loss->has_witness_fault)) {
        return true;
    }
    if (g_hash_table_size(loss->world->nodes) == 1) { /* the first node of a cluster */
        return false;
    }
    ADD(loss, FINDING_DOMAIN_VOTES, .votes = loss->votes, .cluster_votes = loss->cluster_votes,
        .cause = is_half ? "no-witness" : "majority");
    return false;
}

static void
report_no_quorum(Loss *loss)
{
    g_autofree char *why = NULL;

    ha_trial_keeps_quorum(loss->world, (const char *const *)loss->nodes, &why);
    g_ptr_array_add(loss->offline_outside, NULL);
    ADD(loss, FINDING_DOMAIN_QUORUM, .reason = why,
        .nodes = (const char *const *)loss->offline_outside->pdata);
}

/* ------------------------------------------------------------------ VMs */

static bool
has_replica_outside(const Loss *loss, const HaConfig *config)
{
    g_autoptr(GPtrArray) nodes = q_sorted_keys(config->copies);

    for (guint i = 0; i < nodes->len; i++) {
        if (!ha_domain_is_shared(loss->world, config->node, nodes->pdata[i])) {
            return true;
        }
    }
    return false;
}

/* This needs no trial, so a lack of votes does not hide it. */
static void
check_replicas(Loss *loss)
{
    g_autofree const HaConfig **configs = q_sorted_values(loss->world->configs);

    for (guint i = 0; configs[i] != NULL; i++) {
        const HaConfig *config = configs[i];

        if (!config->unmanaged && config->state == HA_REQUEST_STARTED && config->copies != NULL
            && g_strcmp0(ha_domain_of(loss->world, config->node), loss->label) == 0
            && !has_replica_outside(loss, config)) {
            ADD(loss, FINDING_DOMAIN_NO_REPLICA, .vmid = ha_sid_vmid(config->sid));
            g_hash_table_add(loss->named, config->sid);
        }
    }
}

static void
report_unplaced(Loss *loss, JsonArray *rows)
{
    for (guint i = 0; i < json_array_get_length(rows); i++) {
        JsonObject *row = json_array_get_object_element(rows, i);
        JsonObject *why = q_json_object(row, "statement");
        const char *sid = q_json_string(row, "sid", ""), *reason = q_json_string(why, "reason", "");
        const HaService *service = ha_status_service(loss->world->status, sid);

        /* A VM of another domain is down already. */
        if (g_hash_table_contains(loss->named, sid) || service == NULL
            || g_strcmp0(ha_domain_of(loss->world, service->node), loss->label) != 0) {
            continue;
        }
        ADD(loss, FINDING_DOMAIN_VM_DOWN, .vmid = ha_sid_vmid(sid), .reason = reason,
            .cause = q_json_string(why, "cause", ""),
            .command = q_json_string(why, "command", NULL));
    }
}

static void
report_costs(Loss *loss, JsonObject *answer)
{
    JsonArray *rows = q_json_array(answer, "overcommitted");

    for (guint i = 0; i < json_array_get_length(rows); i++) {
        JsonObject *row = json_array_get_object_element(rows, i);
        g_autofree char *text = ha_outcome_overcommit_text(row);

        ADD(loss, FINDING_DOMAIN_OVERCOMMIT, .node = q_json_string(row, "node", ""),
            .reason = text);
    }
    if (json_object_has_member(answer, "warning")) {
        ADD(loss, FINDING_DOMAIN_SUSPENDS, .reason = q_json_string(answer, "warning", ""));
    }
}

static int
count_restarts(const HaWorld *world, JsonArray *moves)
{
    int count = 0;

    for (guint i = 0; i < json_array_get_length(moves); i++) {
        JsonObject *move = json_array_get_object_element(moves, i);
        const HaConfig *config = ha_world_config(world, q_json_string(move, "sid", ""));

        count += g_str_equal(q_json_string(move, "action", ""), "recover") && config != NULL
                 && config->state == HA_REQUEST_STARTED;
    }
    return count;
}

static void
try_loss(Loss *loss, const HaTiming *timing, JsonObject *row)
{
    HaQuestion question = { .fail = (const char *const *)loss->nodes };
    g_autoptr(JsonObject) answer = ha_what_if(loss->world, timing, &question, NULL);

    if (answer == NULL) {
        return;
    }
    if (!q_json_bool(answer, "quorate", true)) {
        report_no_quorum(loss);
        return;
    }
    report_unplaced(loss, q_json_array(answer, "unplaced"));
    report_costs(loss, answer);
    json_object_set_int_member(row, "restarts",
                               count_restarts(loss->world, q_json_array(answer, "moves")));
    json_object_set_double_member(
        row, "seconds", json_object_get_double_member(q_json_object(answer, "time"), "seconds"));
}

static JsonObject *
domain_row(const HaWorld *world, const HaTiming *timing, const char *label)
{
    g_auto(GStrv) nodes = ha_domain_nodes(world, label);
    g_autoptr(GPtrArray) online = g_ptr_array_new(), offline_outside = g_ptr_array_new();
    g_autoptr(GHashTable) named = g_hash_table_new(g_str_hash, g_str_equal);
    JsonObject *row = q_json_with_string("domain", label);
    Loss loss = { .world = world,
                  .label = label,
                  .nodes = nodes,
                  .online = online,
                  .offline_outside = offline_outside,
                  .named = named,
                  .findings = json_array_new() };

    count_nodes(&loss);
    bool has_votes = check_votes(&loss);
    if (online->len > 0 && loss.has_survivor) {
        check_replicas(&loss);
    }
    if (online->len > 0 && has_votes) {
        try_loss(&loss, timing, row);
    }
    json_object_set_array_member(row, "nodes", q_json_strv(nodes));
    json_object_set_array_member(row, "online", q_json_strings(online));
    json_object_set_int_member(row, "votes", loss.votes);
    json_object_set_int_member(row, "cluster-votes", loss.cluster_votes);
    json_object_set_array_member(row, "findings", loss.findings);
    return row;
}

JsonArray *
ha_domain_losses(const HaWorld *world, const HaTiming *timing)
{
    g_auto(GStrv) labels = ha_domain_labels(world);
    JsonArray *rows = json_array_new();

    for (char **label = labels; *label != NULL; label++) {
        json_array_add_object_element(rows, domain_row(world, timing, *label));
    }
    return rows;
}
