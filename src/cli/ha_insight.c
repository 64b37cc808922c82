#include "cli/ha_insight.h"
#include <stdio.h>
#include <time.h>
#include "cli/verdict.h"
#include "ha/core/insight/outcome.h"
#include "ha/core/insight/waits.h"

#define GIB (1024.0 * 1024 * 1024)

static void
print_verdicts(JsonObject *row, const char *indent)
{
    JsonArray *nodes = q_json_array(row, "nodes");
    bool has_scores = false;

    for (guint i = 0; nodes != NULL && i < json_array_get_length(nodes); i++) {
        JsonObject *node = json_array_get_object_element(nodes, i);
        const char *verdict = q_json_string(node, "verdict", "");
        const char *text = q_json_string(node, "text", "");

        if (g_str_has_prefix(text, verdict)) {
            printf("%s%-12s %s", indent, q_json_string(node, "node", ""), text);
        } else {
            printf("%s%-12s %-12s %s", indent, q_json_string(node, "node", ""), verdict, text);
        }
        if (json_object_has_member(node, "score")) {
            printf(" (score %.4g)", json_object_get_double_member(node, "score"));
            has_scores = true;
        }
        printf("\n");
    }
    if (has_scores) {
        printf("%sa lower score means less load; it counts only when the VM needs a new node\n",
               indent);
    }
}

static void
print_decisions(JsonArray *rows)
{
    for (guint i = 0; rows != NULL && i < json_array_get_length(rows); i++) {
        JsonObject *row = json_array_get_object_element(rows, i);
        JsonArray *events = q_json_array(row, "sentences");
        time_t at = (time_t)q_json_int(row, "at_s", 0);
        struct tm parts;
        char when[32];

        localtime_r(&at, &parts);
        strftime(when, sizeof when, "%F %T", &parts);
        for (guint e = 0; events != NULL && e < json_array_get_length(events); e++) {
            printf("%s %s #%d %s%s\n", when, q_json_string(row, "node", ""),
                   (int)q_json_int(row, "n", 0), json_array_get_string_element(events, e),
                   q_json_bool(row, "unconfirmed", false) ? " (unconfirmed)" : "");
        }
    }
}

int
ha_show_explain(const CliCall *call, JsonNode *answer)
{
    JsonObject *row = json_node_get_object(answer);
    JsonArray *why = q_json_array(row, "why"), *waits = q_json_array(row, "waits");

    printf("%s: %s on %s, requested: %s\n", q_json_string(row, "sid", ""),
           q_json_string(row, "state", "not managed yet"), q_json_string(row, "node", "no node"),
           q_json_string(row, "request", "nothing"));
    for (guint i = 0; why != NULL && i < json_array_get_length(why); i++) {
        printf("  %s\n", json_array_get_string_element(why, i));
    }
    for (guint i = 0; waits != NULL && i < json_array_get_length(waits); i++) {
        JsonObject *wait = json_array_get_object_element(waits, i);
        g_autofree char *advice = ha_wait_advice(wait);

        printf("  waits for %s\n", q_json_string(wait, "what", ""));
        if (advice != NULL) {
            printf("    %s\n", advice);
        }
    }
    print_verdicts(row, "  ");
    if (q_json_array(row, "decisions") != NULL
        && json_array_get_length(q_json_array(row, "decisions")) > 0) {
        printf("last decisions about it:\n");
        print_decisions(q_json_array(row, "decisions"));
    }
    return 0;
}

static void
print_replica(JsonObject *row, const char *indent)
{
    const char *node = q_json_string(row, "replica", NULL);
    int64_t loss_s = q_json_int(row, "loss", -1);

    if (node != NULL && loss_s < 0) {
        printf("%sthe replica on %s has diverged: its age does not limit the loss\n", indent, node);
    } else if (node != NULL && loss_s > 0) {
        printf("%sthe replica on %s lacks at most %" G_GINT64_FORMAT " s of writes\n", indent, node,
               loss_s);
    } else if (node != NULL && !json_object_has_member(row, "in-sync")) {
        printf("%sthe replica on %s is current: no write is lost\n", indent, node);
    }
}

static void
print_moves(JsonObject *answer, const char *which, const char *title)
{
    JsonArray *moves = q_json_array(answer, which);

    if (moves == NULL || json_array_get_length(moves) == 0) {
        return;
    }
    printf("%s\n", title);
    for (guint i = 0; i < json_array_get_length(moves); i++) {
        JsonObject *move = json_array_get_object_element(moves, i);
        printf("  %-12s %s -> %s (%s)\n", q_json_string(move, "sid", ""),
               q_json_string(move, "from", ""), q_json_string(move, "to", ""),
               q_json_string(move, "action", ""));
        if (json_object_has_member(move, "in-sync")) {
            printf("    %s\n", q_json_bool(move, "in-sync", false)
                                   ? "its replica is in sync: no write is lost"
                                   : "WARN: its replica is not in sync: recent writes are lost");
        }
        print_replica(move, "    ");
        if (json_object_has_member(move, "via")) {
            printf("    it migrates to %s first\n", q_json_string(move, "via", ""));
        }
        if (json_object_has_member(move, "warning")) {
            printf("    WARN: %s\n", q_json_string(move, "warning", ""));
        }
    }
}

static void
print_unplaced(JsonObject *answer)
{
    JsonArray *rows = q_json_array(answer, "unplaced");

    for (guint i = 0; rows != NULL && i < json_array_get_length(rows); i++) {
        JsonObject *row = json_array_get_object_element(rows, i);
        g_autofree char *line = finding_line(q_json_object(row, "statement"));

        puts(line);
        print_replica(row, "  ");
        if (q_json_bool(answer, "quorate", true)) { /* else no node is chosen */
            print_verdicts(row, "  ");
        }
    }
}

static void
print_others(JsonObject *answer)
{
    static const char *const outcomes[][2] = {
        { "stays", "would stay there: it is not protected by HA" },
        { "suspended", "would be suspended until the cluster has quorum again" },
        { "killed", "would be killed: " },
        { "runs", "would keep running, but could not be restarted, migrated or changed" },
    };
    JsonArray *rows = q_json_array(answer, "others");

    for (guint i = 0; rows != NULL && i < json_array_get_length(rows); i++) {
        JsonObject *row = json_array_get_object_element(rows, i);

        if (json_object_has_member(row, "statement")) {
            g_autofree char *line = finding_line(q_json_object(row, "statement"));

            puts(line);
        }
        for (size_t k = 0; k < G_N_ELEMENTS(outcomes); k++) {
            if (g_str_equal(outcomes[k][0], q_json_string(row, "outcome", ""))) {
                printf("VM %u on %s %s%s.\n", ha_sid_vmid(q_json_string(row, "sid", "")),
                       q_json_string(row, "node", ""), outcomes[k][1],
                       q_json_string(row, "reason", ""));
            }
        }
    }
}

static void
print_staying(JsonObject *answer)
{
    JsonArray *rows = q_json_array(answer, "staying");

    for (guint i = 0; rows != NULL && i < json_array_get_length(rows); i++) {
        JsonObject *row = json_array_get_object_element(rows, i);
        printf("%s cannot leave %s: no other node may take it\n", q_json_string(row, "sid", ""),
               q_json_string(row, "node", ""));
        print_verdicts(row, "  ");
    }
}

static void
print_loads(JsonObject *answer)
{
    JsonArray *rows = q_json_array(answer, "nodes");

    printf("%-12s %-12s %16s %22s\n", "node", "then", "services", "memory in GiB");
    for (guint i = 0; rows != NULL && i < json_array_get_length(rows); i++) {
        JsonObject *row = json_array_get_object_element(rows, i);
        printf("%-12s %-12s %6d -> %6d %9.1f -> %7.1f", q_json_string(row, "node", ""),
               q_json_string(row, "state", ""), (int)q_json_int(row, "services", 0),
               (int)q_json_int(row, "services_after", 0),
               json_object_get_double_member(row, "memory") / GIB,
               json_object_get_double_member(row, "memory_after") / GIB);
        if (json_object_has_member(row, "vm_memory")) {
            printf(" of %.1f", json_object_get_double_member(row, "vm_memory") / GIB);
        }
        printf("\n");
    }
}

static void
print_overcommitted(JsonObject *answer)
{
    JsonArray *rows = q_json_array(answer, "overcommitted");

    for (guint i = 0; rows != NULL && i < json_array_get_length(rows); i++) {
        JsonObject *row = json_array_get_object_element(rows, i);
        g_autofree char *text = ha_outcome_overcommit_text(row);

        printf("WARN: memory is overcommitted: %s\n", text);
    }
}

static void
print_unknown(JsonArray *texts)
{
    for (guint i = 0; texts != NULL && i < json_array_get_length(texts); i++) {
        printf("UNKNOWN: %s\n", json_array_get_string_element(texts, i));
    }
}

static void
print_time(JsonObject *answer)
{
    JsonObject *time = q_json_object(answer, "time");
    JsonArray *parts = time != NULL ? q_json_array(time, "parts") : NULL;

    if (parts == NULL || json_array_get_length(parts) == 0) {
        return;
    }
    printf("all resources that can be placed run again after about %.1f s:\n",
           json_object_get_double_member(time, "seconds"));
    for (guint i = 0; i < json_array_get_length(parts); i++) {
        JsonObject *part = json_array_get_object_element(parts, i);
        printf("  %6.1f s  %s\n", json_object_get_double_member(part, "seconds"),
               q_json_string(part, "what", ""));
    }
}

int
ha_show_what_if(const CliCall *call, JsonNode *node)
{
    JsonObject *answer = json_node_get_object(node);
    JsonArray *rules = q_json_array(answer, "rules");

    printf("Prediction only; nothing is changed.\n");
    if (!q_json_bool(answer, "quorate", true)) {
        printf("No majority of votes would remain: the remaining nodes make no decisions, and "
               "their HA VMs do not keep running.\n");
    }
    for (guint i = 0; rules != NULL && i < json_array_get_length(rules); i++) {
        JsonObject *rule = json_array_get_object_element(rules, i);
        printf("rule '%s' would not be in force: %s\n", q_json_string(rule, "rule", ""),
               q_json_string(rule, "text", ""));
    }
    print_moves(answer, "pending", "in progress anyway:");
    print_moves(answer, "moves", "moves:");
    if (json_array_get_length(q_json_array(answer, "moves")) == 0) {
        printf("no moves\n");
    }
    print_unplaced(answer);
    print_others(answer);
    print_staying(answer);
    print_loads(answer);
    print_overcommitted(answer);
    if (json_object_has_member(answer, "warning")) {
        printf("WARN: %s\n", q_json_string(answer, "warning", ""));
    }
    print_unknown(q_json_array(answer, "unknown"));
    print_time(answer);
    if (!q_json_bool(answer, "settled", true)) {
        printf("Resources were still migrating when the prediction ended: check for rules that "
               "contradict each other.\n");
    }
    return 0;
}

int
ha_show_preview(const CliCall *call, JsonNode *answer)
{
    return JSON_NODE_HOLDS_OBJECT(answer) ? ha_show_what_if(call, answer) : 0;
}

int
ha_show_history(const CliCall *call, JsonNode *answer)
{
    if (json_array_get_length(json_node_get_array(answer)) == 0) {
        fprintf(stderr, "no such decision is recorded; each master keeps its own last 1000, and "
                        "offline nodes are not queried\n");
    }
    print_decisions(json_node_get_array(answer));
    return 0;
}

int
ha_show_safety(const CliCall *call, JsonNode *node)
{
    g_autofree char *text = cli_safety_text(json_node_get_object(node));

    fputs(text, stdout);
    return 0;
}
