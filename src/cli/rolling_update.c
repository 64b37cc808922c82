#include "cli/rolling_update.h"
#include <stdio.h>
#include <string.h>
#include "api/cluster/rolling_update.h"
#include "base/property_string.h"
#include "cli/session.h"
#include "ops/update/core/state.h"
#include "ops/update/request.h"

/* Returns: the number of the last line */
static int64_t
print_log(JsonObject *state, int64_t printed)
{
    JsonArray *log = q_json_array(state, "log");

    for (guint i = 0; log != NULL && i < json_array_get_length(log); i++) {
        JsonObject *line = json_array_get_object_element(log, i);
        const char *node = q_json_string(line, "node", "");

        if (q_json_int(line, "n", 0) > printed) {
            printed = q_json_int(line, "n", 0);
            printf("%s%s%s\n", node, *node != '\0' ? ": " : "", q_json_string(line, "text", ""));
        }
    }
    fflush(stdout);
    return printed;
}

static int64_t
last_line(JsonObject *state)
{
    JsonArray *log = q_json_array(state, "log");
    guint length = log != NULL ? json_array_get_length(log) : 0;

    return length > 0 ? q_json_int(json_array_get_object_element(log, length - 1), "n", 0) : 0;
}

static int
follow(int64_t printed, UpdateStatus wanted)
{
    for (;; g_usleep(UPDATE_POLL_MS * G_TIME_SPAN_MILLISECOND)) {
        g_autoptr(GError) error = NULL;
        g_autoptr(JsonNode) answer =
            api_call(cli_session(), &api_rolling_update_status, NULL, NULL, &error);

        if (g_error_matches(error, Q_ERROR, Q_ERROR_INVALID)) {
            fprintf(stderr, "%s\n", error->message);
            return 1;
        }
        if (answer == NULL) {
            continue; /* the update restarts this node's services */
        }
        JsonObject *state = json_node_get_object(answer);
        printed = print_log(state, printed);
        g_autoptr(UpdateState) update = update_state_from_json(state);
        if (update->status != UPDATE_RUNNING) {
            return update->status == UPDATE_DONE || update->status == wanted ? 0 : 1;
        }
    }
}

int
cli_follow_update(const CliCall *call, JsonNode *answer)
{
    return follow(last_line(json_node_get_object(answer)) - 1,
                  call->command->method == &api_rolling_update_cancel ? UPDATE_CANCELLED
                                                                      : UPDATE_DONE);
}

static void
print_vm(JsonObject *vm, bool allow_shutdown)
{
    printf("   VM %u (%s%s): ", (uint32_t)q_json_int(vm, "vmid", 0), q_json_string(vm, "name", ""),
           q_json_bool(vm, "ha", false) ? ", HA" : "");
    if (json_object_has_member(vm, "target")) {
        printf("migrate to %s\n", q_json_string(vm, "target", ""));
    } else if (!json_object_has_member(vm, "reason")) {
        printf("wait for its task (%s)\n", q_json_string(vm, "lock", ""));
    } else {
        printf("%scannot migrate: %s\n",
               allow_shutdown && !json_object_has_member(vm, "lock") ? "shut down, " : "",
               q_json_string(vm, "reason", ""));
    }
}

static void
print_package(JsonObject *node)
{
    JsonArray *notes = q_json_array(node, "notes");

    if (json_object_has_member(node, "skipped")) {
        printf("   Skipped: it already has version %s.\n", q_json_string(node, "version", ""));
    } else if (json_object_has_member(node, "installed")) {
        printf("   Quorate %s -> %s\n", q_json_string(node, "installed", ""),
               q_json_string(node, "version", ""));
    }
    for (guint i = 0; notes != NULL && i < json_array_get_length(notes); i++) {
        printf("   Note: %s\n", q_json_string_at(notes, i));
    }
}

/* The options as the user wrote them: "1", "yes", "on" or "true". */
static bool
is_set(const CliCall *call, const char *name)
{
    bool value = q_json_bool(call->given, name, false);

    q_parse_bool(q_json_string(call->given, name, ""), &value);
    return value;
}

int
cli_show_update_plan(const CliCall *call, JsonNode *plan)
{
    JsonArray *nodes = json_node_get_array(plan);

    for (guint i = 0; i < json_array_get_length(nodes); i++) {
        JsonObject *node = json_array_get_object_element(nodes, i);
        JsonArray *vms = q_json_array(node, "vms");

        printf("%u. %s\n", i + 1, q_json_string(node, "node", ""));
        print_package(node);
        for (guint j = 0; j < json_array_get_length(vms); j++) {
            print_vm(json_array_get_object_element(vms, j), is_set(call, "allow-shutdown"));
        }
        if (json_object_has_member(node, "problem")) {
            printf("   The update would be refused: %s\n", q_json_string(node, "problem", ""));
        }
    }
    if (is_set(call, "dry-run")) {
        return 0;
    }
    puts("The update goes on if this command ends: see pvecm rolling-update-status.");
    return follow(0, UPDATE_DONE);
}

int
cli_show_update_status(const CliCall *call, JsonNode *answer)
{
    JsonObject *state = json_node_get_object(answer);
    g_autoptr(UpdateState) update = update_state_from_json(state);

    if (q_json_array(state, "nodes") == NULL) {
        puts("There has been no rolling update.");
        return 0;
    }
    print_log(state, 0);
    printf("\nState: %s\n", q_json_string(state, "state", ""));
    if (update->package.version != NULL) {
        printf("Package: quorate %s\n", update->package.version);
    }
    for (guint i = 0; i < update->nodes->len; i++) {
        const UpdateNode *node = update->nodes->pdata[i];
        bool is_current = node == update_state_current(update);

        printf("%s: %s%s\n", node->name, is_current ? "at step " : "",
               is_current      ? q_json_string(state, "step", "")
               : node->is_done ? "updated"
                               : "pending");
    }
    return update->status == UPDATE_FAILED;
}
