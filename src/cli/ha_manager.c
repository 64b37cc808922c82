#include "cli/ha_manager.h"
#include "cli/ha_insight.h"
#include <stdio.h>
#include <string.h>
#include <unistd.h>
#include "api/cluster/verdict.h"
#include "api/ha/methods.h"
#include "api/ha/history.h"
#include "api/ha/insight.h"
#include "api/ha/protect.h"
#include "backup/ages.h"
#include "cli/node_lines.h"
#include "cli/session.h"
#include "cli/verdict.h"
#include "guest/config/file.h"

/* Returns: (transfer full) */
static char *
status_with_verdict(JsonArray *rows, bool verbose)
{
    g_autoptr(GError) error = NULL;
    g_autoptr(JsonObject) query = json_object_new();
    g_autoptr(JsonNode) verdict =
        api_call(cli_session(), &api_cluster_verdict, query, NULL, &error);

    if (verdict != NULL) {
        return cli_verdict_status_text(rows, json_node_get_object(verdict), verbose);
    }
    g_autofree char *lines = cli_ha_status_text(rows, true);
    return g_strdup_printf("%s\nThe verdict is unknown: %s\n", lines, error->message);
}

static int
show_status(const CliCall *call, JsonNode *answer)
{
    JsonObject *verbose = JSON_NODE_HOLDS_OBJECT(answer) ? json_node_get_object(answer) : NULL;
    JsonArray *rows = verbose != NULL ? q_json_array(verbose, "rows") : json_node_get_array(answer);
    JsonNode *files = verbose != NULL ? json_object_get_member(verbose, "files") : NULL;
    /* A pipe gets the format of Proxmox VE: one line for each row. */
    g_autofree char *lines = isatty(STDOUT_FILENO) ? status_with_verdict(rows, verbose != NULL)
                                                   : cli_ha_status_text(rows, false);

    fputs(lines, stdout);
    if (files != NULL) {
        g_autofree char *text = q_json_text(files, Q_JSON_PRETTY);
        printf("full cluster state:\n%s\n", text);
    }
    return 0;
}

static void
print_value(const char *key, JsonNode *value)
{
    g_autofree char *text =
        JSON_NODE_HOLDS_VALUE(value) && json_node_get_value_type(value) == G_TYPE_STRING
            ? json_node_dup_string(value)
            : q_json_text(value, Q_JSON_COMPACT);

    printf("\t%s %s\n", key, text);
}

/* As the file has it: the id, then a line for each setting. */
static int
show_sections(JsonNode *answer, const char *id)
{
    const char *not_settings[] = { id, "type", "digest", NULL };
    JsonArray *rows = json_node_get_array(answer);

    for (guint i = 0; i < json_array_get_length(rows); i++) {
        JsonObject *row = json_array_get_object_element(rows, i);
        g_autoptr(GList) members = json_object_get_members(row);

        members = g_list_sort(members, (GCompareFunc)strcmp);
        printf("%s%s\n", strcmp(id, "group") == 0 ? "group: " : "", q_json_string(row, id, ""));
        for (GList *item = members; item != NULL; item = item->next) {
            if (!g_strv_contains(not_settings, item->data)) {
                print_value(item->data, json_object_get_member(row, item->data));
            }
        }
        printf("\n");
    }
    return 0;
}

static int
show_resources(const CliCall *call, JsonNode *answer)
{
    return show_sections(answer, "sid");
}

static int
show_groups(const CliCall *call, JsonNode *answer)
{
    return show_sections(answer, "group");
}

static int
show_move(const CliCall *call, JsonNode *answer)
{
    JsonObject *row = json_node_get_object(answer);
    JsonArray *blocking = q_json_array(row, "blocking-resources");
    JsonArray *along = q_json_array(row, "comigrated-resources");
    const char *sid = q_json_string(row, "sid", "");
    const char *node = q_json_string(row, "requested-node", "");

    for (guint i = 0; blocking != NULL && i < json_array_get_length(blocking); i++) {
        JsonObject *other = json_array_get_object_element(blocking, i);
        fprintf(
            stderr,
            "cannot migrate %s to node '%s': it must be kept separate from %s, which is there\n",
            sid, node, q_json_string(other, "sid", ""));
    }
    if (blocking != NULL) {
        return 1;
    }
    printf("requested: %s to node '%s'\n", sid, node);
    for (guint i = 0; along != NULL && i < json_array_get_length(along); i++) {
        printf("also migrated: %s\n", json_array_get_string_element(along, i));
    }
    return 0;
}

/* What the managers leave out says why below the table. */
static int
show_rules(const CliCall *call, JsonNode *answer)
{
    JsonArray *rows = json_node_get_array(answer);

    cli_show_table(call, answer);
    for (guint i = 0; i < json_array_get_length(rows); i++) {
        JsonObject *row = json_array_get_object_element(rows, i);
        JsonObject *errors = q_json_object(row, "errors");
        JsonArray *texts = errors != NULL ? q_json_array(errors, "resources") : NULL;
        for (guint t = 0; texts != NULL && t < json_array_get_length(texts); t++) {
            printf("rule '%s' is not in force: %s\n", q_json_string(row, "rule", ""),
                   json_array_get_string_element(texts, t));
        }
        if (g_str_equal(q_json_string(row, "scope", ""), "domain")) {
            printf("rule '%s' has the scope 'domain'\n", q_json_string(row, "rule", ""));
        }
    }
    return 0;
}

/* Takes "vm:100" too, as the other commands do. */
static bool
find_vm(JsonObject *raw, GError **error)
{
    const char *given = q_json_string(raw, "vmid", "");
    const char *digits = given + (g_str_has_prefix(given, "vm:") ? strlen("vm:") : 0);
    guint64 vmid;

    if (!g_ascii_string_to_unsigned(digits, 10, 1, G_MAXINT32, &vmid, NULL)) {
        return q_error_blame(error, "vmid", "expected the ID of a VM, such as 100");
    }
    json_object_set_int_member(raw, "vmid", (int64_t)vmid);
    if (json_object_has_member(raw, "node")) {
        return true;
    }
    g_autoptr(GError) cause = NULL;
    g_autoptr(CfsClient) cfs = cfs_client_connect("quorate", &cause);
    g_autofree char *node = cfs != NULL ? guest_find_node(cfs, (uint32_t)vmid, &cause) : NULL;
    if (cause != NULL) {
        return q_propagate_error(error, &cause);
    }
    q_json_set_optional(raw, "node", node);
    return node != NULL
           || q_set_error(error, Q_ERROR_NOT_FOUND, "VM %u does not exist", (uint32_t)vmid);
}

/* A refusal needs no hint. */
static bool
has_plan(JsonObject *raw)
{
    g_autoptr(JsonObject) query = json_object_new();

    for (const ApiParam *param = api_ha_protect_preview.params; param->field != NULL; param++) {
        const char *name = api_param_name(param);

        if (json_object_has_member(raw, name)) {
            json_object_set_member(query, name, json_object_dup_member(raw, name));
        }
    }
    g_autoptr(JsonNode) preview =
        api_call(cli_session(), &api_ha_protect_preview, query, NULL, NULL);
    JsonArray *problems =
        preview != NULL ? q_json_array(json_node_get_object(preview), "problems") : NULL;
    return problems != NULL && json_array_get_length(problems) == 0;
}

/* The hint goes to standard error, because programs read the task's log on standard output. */
static bool
prepare_protect(JsonObject *raw, GError **error)
{
    if (!find_vm(raw, error)) {
        return false;
    }
    g_autoptr(CfsClient) cfs = cfs_client_connect("quorate", NULL);
    g_autofree char *lack =
        cfs != NULL ? backup_lack_text(cfs, (uint32_t)q_json_int(raw, "vmid", 0)) : NULL;
    if (lack != NULL && has_plan(raw)) {
        fprintf(stderr, "hint: %s\n", lack);
    }
    return true;
}

/* clang-format off */
static const CliCommand commands[] = {
    { "status", &api_ha_status_text, .show = show_status },
    { "config", &api_ha_resources.list, .show = show_resources },
    { "protect", &api_ha_protect, CLI_WORDS("vmid"), CLI_FINDS_NODE, .prepare = prepare_protect },
    { "add", &api_ha_resources.create, CLI_WORDS("sid") },
    { "set", &api_ha_resources.update, CLI_WORDS("sid") },
    { "remove", &api_ha_resources.remove, CLI_WORDS("sid") },
    { "migrate", &api_ha_migrate, CLI_WORDS("sid", "node"), .show = show_move },
    { "relocate", &api_ha_relocate, CLI_WORDS("sid", "node"), .show = show_move },
    { "crm-command migrate", &api_ha_migrate, CLI_WORDS("sid", "node"), .show = show_move },
    { "crm-command relocate", &api_ha_relocate, CLI_WORDS("sid", "node"), .show = show_move },
    { "crm-command stop", &api_ha_stop, CLI_WORDS("sid", "timeout") },
    { "crm-command node-maintenance", &api_ha_maintenance, CLI_WORDS("action", "node") },
    { "crm-command disarm-ha", &api_ha_disarm, CLI_WORDS("resource-mode") },
    { "crm-command arm-ha", &api_ha_arm },
    { "end-grace", &api_ha_end_grace },
    { "recover", &api_ha_recover, CLI_WORDS("sid") },
    { "accept-loss", &api_ha_accept_loss, CLI_WORDS("sid") },
    { "fence-test", &api_ha_fence_test, CLI_WORDS("node", "device") },
    { "watchdog-test", &api_ha_watchdog_test, CLI_WORDS("node") },
    { "explain", &api_ha_explain, CLI_WORDS("sid"), .show = ha_show_explain },
    { "what-if", &api_ha_what_if, .show = ha_show_what_if },
    { "history", &api_ha_history, CLI_WORDS("sid"), .show = ha_show_history },
    { "safety", &api_ha_safety, .show = ha_show_safety },
    { "rules list", &api_ha_rules.list, CLI_COLUMNS("rule", "type", "resources", "nodes", "affinity", "strict", "disable"), .show = show_rules },
    { "rules config", &api_ha_rules.list, CLI_COLUMNS("rule", "type", "resources", "nodes", "affinity", "strict", "disable", "comment"), .show = show_rules },
    { "rules add", &api_ha_rules.create, CLI_WORDS("type", "rule"), .show = ha_show_preview },
    { "rules set", &api_ha_rules.update, CLI_WORDS("type", "rule"), .show = ha_show_preview },
    { "rules remove", &api_ha_rules.remove, CLI_WORDS("rule") },
    { "groupconfig", &api_ha_groups.list, .show = show_groups },
    { "groupadd", &api_ha_groups.create, CLI_WORDS("group") },
    { "groupset", &api_ha_groups.update, CLI_WORDS("group") },
    { "groupremove", &api_ha_groups.remove, CLI_WORDS("group") },
    { 0 },
};
/* clang-format on */

const CliProgram cli_ha_manager = {
    .name = "ha-manager",
    .doc = "Manage high availability: resources, rules and status.",
    .commands = commands,
};
