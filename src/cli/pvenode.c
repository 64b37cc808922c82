#include "cli/pvenode.h"
#include <stdio.h>
#include <string.h>
#include "api/bulk.h"
#include "api/nodes/methods.h"
#include "api/nodes/report.h"
#include "api/tasks.h"
#include "cli/session.h"
#include "guest/core/node_config.h"
#include "sys/file.h"
#include "task/upid.h"

enum { PEM_FILE_MAX_BYTES = 1024 * 1024 };

/* In the format of the node's file, where the description is a comment. */
static int
show_config(const CliCall *call, JsonNode *answer)
{
    JsonObject *config = json_node_get_object(answer);
    g_autofree char *description =
        node_config_with(NULL, "description", q_json_string(config, "description", NULL));

    fputs(description, stdout);
    json_object_remove_member(config, "description");
    return cli_show_plain(call, answer);
}

/* The command takes file names, and the method their content. */
static bool
read_pem_files(JsonObject *raw, GError **error)
{
    static const char *const names[] = { "certificates", "key" };

    for (size_t i = 0; i < G_N_ELEMENTS(names); i++) {
        const char *path = q_json_string(raw, names[i], NULL);
        g_autoptr(GError) cause = NULL;

        if (path == NULL || strstr(path, "-----BEGIN ") != NULL) {
            continue;
        }
        g_autofree char *text = q_file_read(path, PEM_FILE_MAX_BYTES, NULL, &cause);
        if (text == NULL) {
            return q_error_blame(error, names[i], "%s", cause->message);
        }
        json_object_set_string_member(raw, names[i], text);
    }
    return true;
}

static int
show_certificate(const CliCall *call, JsonNode *answer)
{
    json_object_remove_member(json_node_get_object(answer), "pem");
    return cli_show_object(call, answer);
}

static int
show_certificates(const CliCall *call, JsonNode *answer)
{
    JsonArray *rows = json_node_get_array(answer);

    for (guint i = 0; i < json_array_get_length(rows); i++) {
        show_certificate(call, json_array_get_element(rows, i));
    }
    return 0;
}

static bool
find_task_node(JsonObject *raw, GError **error)
{
    g_autoptr(Upid) upid = upid_parse(q_json_string(raw, "upid", ""), NULL);

    if (!json_object_has_member(raw, "node")) {
        json_object_set_string_member(raw, "node", upid != NULL ? upid->node : cli_session()->node);
    }
    return true;
}

static bool
prepare_log(JsonObject *raw, GError **error)
{
    if (!json_object_has_member(raw, "limit") && !json_object_has_member(raw, "download")) {
        json_object_set_string_member(raw, "limit", "0");
    }
    return find_task_node(raw, error);
}

static int
show_log(const CliCall *call, JsonNode *answer)
{
    JsonArray *lines = json_node_get_array(answer);

    for (guint i = 0; i < json_array_get_length(lines); i++) {
        puts(q_json_string(json_array_get_object_element(lines, i), "t", ""));
    }
    return 0;
}

/* clang-format off */
static const CliCommand commands[] = {
    { "config get",  &api_nodes_config,              CLI_WORDS(NULL),                  CLI_ON_THIS_NODE | CLI_NO_DIGEST, .show = show_config },
    { "config set",  &api_nodes_set_config,          CLI_WORDS(NULL),                  CLI_ON_THIS_NODE },
    { "cert info",   &api_nodes_certificates_info,   CLI_WORDS(NULL),                  CLI_ON_THIS_NODE, .show = show_certificates },
    { "cert set",    &api_nodes_certificates_upload, CLI_WORDS("certificates", "key"), CLI_ON_THIS_NODE, .prepare = read_pem_files, .show = show_certificate,
      .doc = "Set the certificate for port 8006. Give the names of the PEM files with the chain and the key." },
    { "cert delete", &api_nodes_certificates_delete, CLI_WORDS("restart"),             CLI_ON_THIS_NODE },
    { "startall",    &api_bulk_startall,             CLI_WORDS(NULL),                  CLI_ON_THIS_NODE },
    { "stopall",     &api_bulk_stopall,              CLI_WORDS(NULL),                  CLI_ON_THIS_NODE },
    { "migrateall",  &api_bulk_migrateall,           CLI_WORDS("target"),              CLI_ON_THIS_NODE },
    { "task list",   &api_tasks_list,                CLI_WORDS(NULL),                  CLI_ON_THIS_NODE,
      CLI_COLUMNS("upid", "type", "id", "user", "starttime", "endtime", "status"), .doc = "The newest tasks of a node." },
    { "task status", &api_tasks_status,              CLI_WORDS("upid"),                CLI_FINDS_NODE, .prepare = find_task_node },
    { "task log",    &api_tasks_log,                 CLI_WORDS("upid"),                CLI_FINDS_NODE, .prepare = prepare_log, .show = show_log,
      .doc = "Log of a task. Without --limit, all of it." },
    { 0 },
};
/* clang-format on */

const CliProgram cli_pvenode = {
    .name = "pvenode",
    .doc = "Manage a node's options, certificates and tasks, and all its VMs at once.",
    .commands = commands,
};

static int
show_report(const CliCall *call, JsonNode *answer)
{
    fputs(json_node_get_string(answer), stdout);
    return 0;
}

static const CliCommand report_commands[] = {
    { "", &api_nodes_report, CLI_WORDS(NULL), CLI_ON_THIS_NODE, .show = show_report,
      .doc = "Print the node's versions, state and configuration, without secrets." },
    { 0 },
};

const CliProgram cli_pvereport = {
    .name = "pvereport",
    .doc = "Print a report on this node.",
    .commands = report_commands,
};
