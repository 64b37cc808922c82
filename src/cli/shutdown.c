#include "cli/shutdown.h"
#include <stdio.h>
#include "api/cluster/shutdown.h"
#include "cli/session.h"
#include "ops/shutdown/local.h"
#include "sys/clock.h"

/* @printed: the number of the last printed line, by node. Returns: whether this node powers off */
static bool
print_logs(JsonObject *status, JsonObject *printed)
{
    JsonArray *nodes = q_json_array(status, "nodes");
    bool is_off = false;

    for (guint i = 0; i < json_array_get_length(nodes); i++) {
        JsonObject *row = json_array_get_object_element(nodes, i);
        const char *node = q_json_string(row, "node", "");
        JsonArray *log = q_json_array(row, "log");

        for (guint n = 0; n < json_array_get_length(log); n++) {
            JsonObject *line = json_array_get_object_element(log, n);

            if (q_json_int(line, "n", 0) > q_json_int(printed, node, 0)) {
                json_object_set_int_member(printed, node, q_json_int(line, "n", 0));
                printf("%s: %s\n", node, q_json_string(line, "text", ""));
            }
        }
        is_off = is_off
                 || (q_json_bool(row, "local", false)
                     && g_str_equal(q_json_string(row, "phase", ""), "off"));
    }
    fflush(stdout);
    return is_off;
}

static int
follow(void)
{
    g_autoptr(JsonObject) printed = json_object_new();

    for (;; g_usleep(SHUTDOWN_TICK_MS * G_TIME_SPAN_MILLISECOND)) {
        g_autoptr(JsonNode) status =
            api_call(cli_session(), &api_cluster_shutdown_status, NULL, NULL, NULL);
        g_autoptr(ShutdownRequest) request = shutdown_request_read();

        if ((status != NULL && print_logs(json_node_get_object(status), printed))
            || g_file_test(SHUTDOWN_OFF_FILE, G_FILE_TEST_EXISTS)) {
            return 0;
        }
        if (request == NULL || q_clock_boot_ms() > request->deadline_ms) {
            fputs("this node has not powered off in time: see its task 'clustershutdown'\n",
                  stderr);
            return 1;
        }
    }
}

int
cli_show_shutdown(const CliCall *call, JsonNode *answer)
{
    JsonObject *plan = json_node_get_object(answer);
    JsonArray *vms = q_json_array(plan, "vms");
    JsonArray *nodes = q_json_array(plan, "nodes");
    JsonArray *warnings = q_json_array(plan, "warnings");

    for (guint i = 0; i < json_array_get_length(vms); i++) {
        JsonObject *vm = json_array_get_object_element(vms, i);

        printf("%d. stop VM %u (%s) on %s, within %d s\n", (int)q_json_int(vm, "step", 0),
               (uint32_t)q_json_int(vm, "vmid", 0), q_json_string(vm, "name", ""),
               q_json_string(vm, "node", ""), (int)q_json_int(vm, "down", 0));
    }
    fputs("Replicate the last changes, and power off:", stdout);
    for (guint i = 0; i < json_array_get_length(nodes); i++) {
        printf(" %s", q_json_string_at(nodes, i));
    }
    putchar('\n');
    for (guint i = 0; i < json_array_get_length(warnings); i++) {
        printf("WARN: %s\n", q_json_string_at(warnings, i));
    }
    if (!q_json_bool(plan, "started", false)) {
        return 0;
    }
    puts("The shutdown continues if this command is interrupted.");
    return follow();
}

int
cli_show_shutdown_status(const CliCall *call, JsonNode *answer)
{
    JsonObject *status = json_node_get_object(answer);
    JsonArray *nodes = q_json_array(status, "nodes");
    g_autoptr(JsonObject) printed = json_object_new();

    print_logs(status, printed);
    printf("State: %s\n", q_json_string(status, "state", ""));
    for (guint i = 0; i < json_array_get_length(nodes); i++) {
        JsonObject *row = json_array_get_object_element(nodes, i);

        printf("%s: %s\n", q_json_string(row, "node", ""), q_json_string(row, "phase", ""));
    }
    return 0;
}
