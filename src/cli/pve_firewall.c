#include "cli/pve_firewall.h"
#include <stdio.h>
#include <string.h>
#include "api/firewall/methods.h"
#include "sys/clock.h"

static guint
count(JsonObject *object, const char *list)
{
    JsonArray *array = q_json_array(object, list);

    return array != NULL ? json_array_get_length(array) : 0;
}

static JsonObject *
element(JsonObject *object, const char *list, guint index)
{
    return json_array_get_object_element(q_json_array(object, list), index);
}

/* Returns: (transfer full): "FILE:LINE: reason", or "NODE: reason" for an error of @node */
static char *
problem_line(JsonObject *problem, const char *node, const char *label)
{
    const char *file = q_json_string(problem, "file", "");
    const char *reason = q_json_string(problem, "reason", "");

    return *file == '\0' ? g_strdup_printf("%s: %s", node, reason)
                         : g_strdup_printf("%s:%" G_GINT64_FORMAT ": %s%s", file,
                                           q_json_int(problem, "line", 0), label, reason);
}

static void
report_problems(JsonObject *response, const char *list, const char *label)
{
    for (guint i = 0; i < count(response, list); i++) {
        g_autofree char *line = problem_line(element(response, list, i), "", label);
        fprintf(stderr, "%s\n", line);
    }
}

static void
print_node(JsonObject *row)
{
    int64_t revert_at_s = q_json_int(row, "revert_at", 0);

    printf("%s: %s", q_json_string(row, "node", ""), q_json_string(row, "status", ""));
    if (revert_at_s != 0 && revert_at_s < q_clock_wall_s()) {
        printf(" (an unconfirmed change has expired, and is undone as soon as there is quorum)");
    } else if (revert_at_s != 0) {
        printf(" (a change will be undone in %" G_GINT64_FORMAT
               " s unless you run 'pve-firewall confirm')",
               MAX(revert_at_s - q_clock_wall_s(), 0));
    }
    putchar('\n');
}

static int
show_status(const CliCall *call, JsonNode *answer)
{
    JsonObject *response = json_node_get_object(answer);
    g_autoptr(GHashTable) shown = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL);
    const char *own = "stopped";

    for (guint n = 0; n < count(response, "nodes"); n++) {
        JsonObject *row = element(response, "nodes", n);
        if (strcmp(q_json_string(row, "node", ""), q_json_string(response, "node", "")) == 0) {
            own = q_json_string(row, "status", own);
        }
    }
    printf("Status: %s/%s%s\n", q_json_bool(response, "enabled", false) ? "enabled" : "disabled",
           strcmp(own, "stopped") == 0 ? "stopped" : "running",
           strcmp(own, "behind") == 0 ? " (pending changes)" : "");
    for (guint n = 0; n < count(response, "nodes"); n++) {
        print_node(element(response, "nodes", n));
    }
    for (guint n = 0; n < count(response, "nodes"); n++) {
        JsonObject *row = element(response, "nodes", n);

        for (guint i = 0; i < count(row, "errors"); i++) {
            char *line =
                problem_line(element(row, "errors", i), q_json_string(row, "node", ""), "");
            if (g_hash_table_add(shown, line)) { /* every node reports the same files */
                puts(line);
            }
        }
    }
    return 0;
}

static int
show_ruleset(const CliCall *call, JsonNode *answer)
{
    JsonObject *response = json_node_get_object(answer);

    fputs(q_json_string(response, "ruleset", ""), stdout);
    fflush(stdout);
    report_problems(response, "warnings", "warning: ");
    report_problems(response, "errors", "");
    return count(response, "errors") > 0;
}

static int
show_localnet(const CliCall *call, JsonNode *answer)
{
    JsonObject *response = json_node_get_object(answer);
    const char *detected = q_json_string(response, "detected", "");
    const char *defined = q_json_string(response, "defined", NULL);

    printf("local hostname: %s\n", q_json_string(response, "hostname", ""));
    printf("local IP address: %s\n", q_json_string(response, "address", ""));
    printf("network auto detect: %s\n", detected);
    printf("using %s local_network: %s\n", defined != NULL ? "user defined" : "detected",
           defined != NULL ? defined : detected);
    puts("accepting corosync traffic from/to:");
    for (guint i = 0; i < count(response, "corosync"); i++) {
        JsonObject *peer = element(response, "corosync", i);
        printf(" - %s: %s (link: %" G_GINT64_FORMAT ")\n", q_json_string(peer, "node", ""),
               q_json_string(peer, "address", ""), q_json_int(peer, "link", 0));
    }
    return 0;
}

static void
print_packet(JsonObject *packet)
{
    static const char *const fields[] = {
        "from", "to", "proto", "source", "dest", "dport", "sport"
    };

    puts("Test packet:");
    for (size_t i = 0; i < G_N_ELEMENTS(fields); i++) {
        const char *text = q_json_string(packet, fields[i], NULL);

        if (text != NULL) {
            printf("  %-8s: %s\n", fields[i], text);
        } else if (json_object_has_member(packet, fields[i])) {
            printf("  %-8s: %" G_GINT64_FORMAT "\n", fields[i], q_json_int(packet, fields[i], 0));
        }
    }
}

static int
show_verdict(const CliCall *call, JsonNode *answer)
{
    JsonObject *response = json_node_get_object(answer);
    const char *rule = q_json_string(response, "rule", NULL);

    report_problems(response, "errors", "");
    print_packet(q_json_object(response, "packet"));
    for (guint n = 0; n < count(response, "steps"); n++) {
        JsonObject *step = element(response, "steps", n);
        const char *via = q_json_string(step, "via", NULL);

        for (guint i = 0; i < count(step, "tried"); i++) {
            printf("TRIED: %s\n", json_array_get_string_element(q_json_array(step, "tried"), i));
        }
        printf("STEP: %s %s %s %s%s%s\n", q_json_string(step, "where", ""),
               q_json_string(step, "direction", ""), q_json_string(step, "action", ""),
               q_json_string(step, "reason", ""), via != NULL ? " via " : "",
               via != NULL ? via : "");
    }
    printf("DECIDED-BY: %s%s%s\n", q_json_string(response, "reason", ""), rule != NULL ? " " : "",
           rule != NULL ? rule : "");
    printf("ACTION: %s\n", q_json_string(response, "action", ""));
    return 0;
}

/* clang-format off */
static const CliCommand commands[] = {
    { "status",   &api_firewall_local_status,   .show = show_status },
    { "simulate", &api_firewall_local_simulate, .show = show_verdict },
    { "compile",  &api_firewall_compile,        .show = show_ruleset },
    { "localnet", &api_firewall_localnet,       .show = show_localnet },
    { "confirm",  &api_firewall_confirm },
    { "stop",     &api_firewall_stop },
    { "start",    &api_firewall_start },
    { "restart",  &api_firewall_restart },
    { 0 },
};
/* clang-format on */

const CliProgram cli_pve_firewall = {
    .name = "pve-firewall",
    .doc = "check, simulate and control the firewall",
    .commands = commands,
};
