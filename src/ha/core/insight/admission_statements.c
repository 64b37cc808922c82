#include "ha/core/insight/admission_statements.h"
#include <string.h>
#include "ha/core/insight/outcome.h"

static guint
length_of(JsonArray *array)
{
    return array != NULL ? json_array_get_length(array) : 0;
}

static JsonObject *
add(JsonArray *statements, JsonObject *statement, const char *remedy)
{
    q_json_set_optional(statement, "remedy", remedy);
    json_array_add_object_element(statements, statement);
    return statement;
}

/* Returns: (transfer full): "node1 fails", or "node1 and node2 fail" */
static char *
failure_of(JsonObject *row)
{
    JsonArray *nodes = q_json_array(row, "nodes");

    return length_of(nodes) == 1 ? g_strdup_printf("%s fails", q_json_string_at(nodes, 0))
                                 : g_strdup_printf("%s and %s fail", q_json_string_at(nodes, 0),
                                                   q_json_string_at(nodes, 1));
}

static void
copy_nodes(JsonObject *statement, JsonObject *row)
{
    json_object_set_member(statement, "nodes", json_object_dup_member(row, "nodes"));
}

/* @why: (nullable): a vote or a witness that does not work */
static JsonObject *
add_quorum_loss(JsonArray *statements, const char *failure, const char *why)
{
    JsonObject *statement = ha_statement_new(
        "quorum-at-risk", "warning", "HA VMs would stop and no VM could start if %s: %s", failure,
        why != NULL ? why : "too few votes would remain for quorum");

    return add(statements, statement,
               "Bring the missing nodes back, add a node, or add a witness: pvecm qdevice setup");
}

/* Single nodes that quorum depends on are one statement, unless they have a cause of their own. */
static void
add_quorum_losses(JsonArray *statements, JsonArray *losses)
{
    g_autoptr(GPtrArray) needed = g_ptr_array_new();
    g_autoptr(GString) failure = g_string_new(NULL);

    for (guint i = 0; i < length_of(losses); i++) {
        JsonObject *loss = json_array_get_object_element(losses, i);
        const char *why = q_json_string(loss, "why", NULL);

        if (q_json_bool(loss, "quorate", true)) {
            continue;
        }
        if (why == NULL && length_of(q_json_array(loss, "nodes")) == 1) {
            g_ptr_array_add(needed, (char *)q_json_string_at(q_json_array(loss, "nodes"), 0));
            continue;
        }
        g_autofree char *own = failure_of(loss);
        copy_nodes(add_quorum_loss(statements, own, why), loss);
    }
    for (guint i = 0; i < needed->len; i++) {
        g_string_append(failure, i == 0 ? "" : i + 1 < needed->len ? ", " : " or ");
        g_string_append(failure, needed->pdata[i]);
    }
    if (needed->len > 0) {
        json_object_set_array_member(
            add_quorum_loss(statements, g_string_append(failure, " fails")->str, NULL), "nodes",
            q_json_strings(needed));
    }
}

static void
add_unplaced(JsonArray *statements, JsonArray *losses)
{
    for (guint i = 0; i < length_of(losses); i++) {
        JsonArray *rows = q_json_array(json_array_get_object_element(losses, i), "unplaced");

        for (guint k = 0; k < length_of(rows); k++) {
            JsonObject *row = json_array_get_object_element(rows, k);

            add(statements, json_object_ref(q_json_object(row, "statement")), NULL);
        }
    }
}

static void
add_risks(JsonArray *statements, JsonArray *rows)
{
    for (guint i = 0; i < length_of(rows); i++) {
        JsonObject *row = json_array_get_object_element(rows, i);
        uint32_t vmid = ha_sid_vmid(q_json_string(row, "sid", ""));
        g_autofree char *failure = failure_of(row);
        JsonObject *statement =
            ha_statement_new("recovery-at-risk", "warning", "VM %u might not restart if %s: %s",
                             vmid, failure, q_json_string(row, "why", ""));

        json_object_set_int_member(statement, "vmid", vmid);
        copy_nodes(statement, row);
        add(statements, statement, q_json_string(row, "remedy", NULL));
    }
}

static void
add_overcommitted(JsonArray *statements, JsonArray *rows)
{
    for (guint i = 0; i < length_of(rows); i++) {
        JsonObject *row = json_array_get_object_element(rows, i);
        g_autofree char *failure = failure_of(row);
        g_autofree char *why = ha_outcome_overcommit_text(row);
        JsonObject *statement = ha_statement_new(
            "overcommit", "warning", "VMs could run out of memory if %s: %s", failure, why);

        json_object_set_string_member(statement, "target", q_json_string(row, "node", ""));
        copy_nodes(statement, row);
        add(statements, statement,
            "Free some memory, or let VMs wait for it: 'ha: overcommit=0' in datacenter.cfg");
    }
}

static void
add_readiness(JsonArray *statements, JsonObject *admission)
{
    JsonArray *faults = q_json_array(admission, "faults");
    JsonArray *doubts = q_json_array(admission, "doubts");

    for (guint i = 0; i < length_of(faults); i++) {
        JsonObject *fault = json_array_get_object_element(faults, i);
        const char *node = q_json_string(fault, "node", "");
        JsonObject *statement =
            ha_statement_new("node-not-ready", "warning", "A failover cannot count on %s: %s", node,
                             q_json_string(fault, "text", ""));

        json_object_set_string_member(statement, "node", node);
        add(statements, statement, "Check that node with: journalctl -u 'quorate-*'");
    }
    for (guint i = 0; i < length_of(doubts); i++) {
        JsonObject *statement = ha_statement_new("failover-unknown", "unknown",
                                                 "It is unknown whether a failover would work: %s",
                                                 q_json_string_at(doubts, i));

        json_object_set_string_member(statement, "reason", q_json_string_at(doubts, i));
        add(statements, statement,
            "Start that node's daemons, complete its upgrade, or repair its links.");
    }
}

JsonArray *
ha_admission_statements(JsonObject *admission, const char *which)
{
    JsonObject *result = q_json_object(admission, which);
    JsonArray *statements = json_array_new();
    bool is_one = strcmp(which, "one") == 0;

    if (is_one && q_json_bool(admission, "disarmed", false)) {
        JsonObject *statement = ha_statement_new(
            "disarmed", "warning", "No VM would restart if a node fails: HA is disarmed");

        json_object_set_string_member(add(statements, statement, NULL), "command",
                                      "ha-manager crm-command arm-ha");
    }
    if (result == NULL) {
        return statements;
    }
    add_quorum_losses(statements, q_json_array(result, "losses"));
    add_unplaced(statements, q_json_array(result, "losses"));
    add_risks(statements, q_json_array(result, "risks"));
    add_overcommitted(statements, q_json_array(result, "overcommitted"));
    if (is_one && json_object_has_member(result, "warning")) {
        add(statements,
            ha_statement_new("survivors-suspended", "warning", "If a node fails, %s",
                             q_json_string(result, "warning", "")),
            "Raise the tolerance, or use a closer witness.");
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

char *
ha_admission_summary(JsonObject *admission)
{
    int failures = ha_admission_promises(admission);

    if (failures > 0) {
        return g_strdup(failures == 1 ? "The VMs under HA survive the loss of any one node"
                                      : "The VMs under HA survive the loss of any two nodes");
    }
    g_autoptr(JsonArray) statements = ha_admission_statements(admission, "one");
    if (!q_json_bool(admission, "quorate", true) || length_of(statements) == 0) {
        return g_strdup("No VM would restart: the cluster has no quorum");
    }
    return g_strdup(q_json_string(json_array_get_object_element(statements, 0), "text", ""));
}

JsonArray *
ha_admission_changes(JsonObject *before, JsonObject *after, const char *which)
{
    g_autoptr(JsonArray) old = ha_admission_statements(before, which);
    g_autoptr(JsonArray) now = ha_admission_statements(after, which);
    g_autoptr(GHashTable) texts = g_hash_table_new(g_str_hash, g_str_equal);
    JsonArray *changes = json_array_new();

    for (guint i = 0; i < length_of(old); i++) {
        g_hash_table_add(texts,
                         (char *)q_json_string(json_array_get_object_element(old, i), "text", ""));
    }
    for (guint i = 0; i < length_of(now); i++) {
        JsonObject *statement = json_array_get_object_element(now, i);

        if (!g_hash_table_contains(texts, q_json_string(statement, "text", ""))) {
            add(changes, json_object_ref(statement), NULL);
        }
    }
    return changes;
}
