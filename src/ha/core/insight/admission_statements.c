#include "ha/core/insight/admission_statements.h"
#include <string.h>
#include "base/json_write.h"
#include "ha/core/insight/outcome.h"
#include "monitor/core/sentence.h"

static guint
length_of(JsonArray *array)
{
    return array != NULL ? json_array_get_length(array) : 0;
}

/* Returns: (transfer full): the nodes whose failure @row is about; they are borrowed */
static const char **
nodes_of(JsonObject *row)
{
    JsonArray *nodes = q_json_array(row, "nodes");
    const char **names = g_new0(const char *, length_of(nodes) + 1);

    for (guint i = 0; i < length_of(nodes); i++) {
        names[i] = q_json_string_at(nodes, i);
    }
    return names;
}

/* Single nodes that quorum depends on are one statement, unless they have a cause of their own. */
static void
add_quorum_losses(JsonArray *statements, JsonArray *losses)
{
    g_autofree const char **needed = g_new0(const char *, length_of(losses) + 1);
    guint count = 0;

    for (guint i = 0; i < length_of(losses); i++) {
        JsonObject *loss = json_array_get_object_element(losses, i);
        const char *why = q_json_string(loss, "why", NULL); /* a vote that does not work */
        g_autofree const char **nodes = nodes_of(loss);

        if (q_json_bool(loss, "quorate", true)) {
            continue;
        }
        if (why == NULL && length_of(q_json_array(loss, "nodes")) == 1) {
            needed[count++] = nodes[0];
        } else {
            FINDING_ADD(statements, FINDING_QUORUM_AT_RISK_TOGETHER, .nodes = nodes, .reason = why);
        }
    }
    if (count > 0) {
        FINDING_ADD(statements, FINDING_QUORUM_AT_RISK, .nodes = needed);
    }
}

static void
add_unplaced(JsonArray *statements, JsonArray *losses)
{
    for (guint i = 0; i < length_of(losses); i++) {
        JsonArray *rows = q_json_array(json_array_get_object_element(losses, i), "unplaced");

        for (guint k = 0; k < length_of(rows); k++) {
            JsonObject *row = json_array_get_object_element(rows, k);

            json_array_add_element(statements, json_object_dup_member(row, "statement"));
        }
    }
}

static void
add_risks(JsonArray *statements, JsonArray *rows)
{
    for (guint i = 0; i < length_of(rows); i++) {
        JsonObject *row = json_array_get_object_element(rows, i);
        g_autofree const char **nodes = nodes_of(row);

        FINDING_ADD(statements, FINDING_RECOVERY_AT_RISK, .nodes = nodes,
                    .vmid = ha_sid_vmid(q_json_string(row, "sid", "")),
                    .reason = q_json_string(row, "why", ""),
                    .remedy = q_json_string(row, "remedy", NULL));
    }
}

static void
add_overcommitted(JsonArray *statements, JsonArray *rows)
{
    for (guint i = 0; i < length_of(rows); i++) {
        JsonObject *row = json_array_get_object_element(rows, i);
        g_autofree const char **nodes = nodes_of(row);
        g_autofree char *why = ha_outcome_overcommit_text(row);

        FINDING_ADD(statements, FINDING_OVERCOMMIT, .nodes = nodes, .reason = why,
                    .target = q_json_string(row, "node", ""));
    }
}

static void
add_readiness(JsonArray *statements, JsonObject *admission)
{
    JsonArray *faults = q_json_array(admission, "faults");
    JsonArray *doubts = q_json_array(admission, "doubts");

    for (guint i = 0; i < length_of(faults); i++) {
        JsonObject *fault = json_array_get_object_element(faults, i);

        FINDING_ADD(statements, FINDING_NODE_NOT_READY, .node = q_json_string(fault, "node", ""),
                    .reason = q_json_string(fault, "text", ""));
    }
    for (guint i = 0; i < length_of(doubts); i++) {
        const char *doubt = q_json_string_at(doubts, i); /* see ha_outcome_unknown() */
        g_autofree char *node = g_strndup(doubt, strcspn(doubt, ":"));

        FINDING_ADD(statements, FINDING_FAILOVER_UNKNOWN, .node = node, .reason = doubt);
    }
}

JsonArray *
ha_admission_statements(JsonObject *admission, const char *which)
{
    JsonObject *result = q_json_object(admission, which);
    JsonArray *statements = json_array_new();
    bool is_one = strcmp(which, "one") == 0;

    if (is_one && q_json_bool(admission, "disarmed", false)) {
        FINDING_ADD(statements, FINDING_DISARMED);
    }
    if (result == NULL) {
        return statements;
    }
    add_quorum_losses(statements, q_json_array(result, "losses"));
    add_unplaced(statements, q_json_array(result, "losses"));
    add_risks(statements, q_json_array(result, "risks"));
    add_overcommitted(statements, q_json_array(result, "overcommitted"));
    if (is_one && json_object_has_member(result, "warning")) {
        FINDING_ADD(statements, FINDING_SURVIVORS_SUSPENDED,
                    .reason = q_json_string(result, "warning", ""));
    }
    if (is_one) {
        add_readiness(statements, admission);
    }
    return statements;
}

static bool
is_certain(JsonObject *admission, const char *which)
{
    JsonObject *result = q_json_object(admission, which);

    return result != NULL && q_json_bool(result, "ok", false)
           && length_of(q_json_array(result, "risks")) == 0
           && length_of(q_json_array(result, "overcommitted")) == 0;
}

int
ha_admission_promises(JsonObject *admission)
{
    return !is_certain(admission, "one") ? 0 : is_certain(admission, "two") ? 2 : 1;
}

JsonObject *
ha_survival_new(int failures, bool is_only_ha)
{
    JsonObject *survival = q_json_with_int("failures", failures);

    json_object_set_int_member(survival, "only-ha", is_only_ha);
    return survival;
}

char *
ha_survival_text(JsonObject *survival)
{
    return q_json_int(survival, "failures", 0) == 0
               ? nullptr
               : sentence_make("The [{only-ha=1}VMs under HA survive|cluster survives] the loss of "
                               "any {failures:one node|two nodes}",
                               survival);
}

void
ha_admission_summarize(JsonObject *admission)
{
    g_autoptr(JsonObject) survives = ha_survival_new(ha_admission_promises(admission), true);
    g_autofree char *promise = ha_survival_text(survives);
    g_autoptr(JsonArray) statements = ha_admission_statements(admission, "one");
    const char *summary = promise ?: "No VM would restart: the cluster has no quorum";

    if (promise != nullptr) {
        json_object_set_object_member(admission, "survives", g_steal_pointer(&survives));
    } else if (q_json_bool(admission, "quorate", true) && length_of(statements) > 0) {
        summary = q_json_string(json_array_get_object_element(statements, 0), "text", "");
        json_object_set_member(admission, "statement", json_array_dup_element(statements, 0));
    }
    json_object_set_string_member(admission, "summary", summary);
}

JsonArray *
ha_admission_changes(JsonObject *before, JsonObject *after, const char *which)
{
    g_autoptr(JsonArray) old = ha_admission_statements(before, which);
    g_autoptr(JsonArray) now = ha_admission_statements(after, which);
    g_autoptr(GHashTable) known = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL);
    JsonArray *changes = json_array_new();

    for (guint i = 0; i < length_of(old); i++) {
        g_hash_table_add(known, finding_identity(json_array_get_object_element(old, i)));
    }
    for (guint i = 0; i < length_of(now); i++) {
        if (g_hash_table_add(known, finding_identity(json_array_get_object_element(now, i)))) {
            json_array_add_element(changes, json_array_dup_element(now, i));
        }
    }
    return changes;
}
