#include "api/nodes/report.h"
#include "ops/report/archive.h"
#include "ops/report/node.h"

typedef struct {
    char *node, *file;
} ReportArgs;

static const ApiParam node_params[] = {
    API_PARAM(ReportArgs, node, API_NODE, .doc = "The node."),
    { 0 },
};

static JsonNode *
node_run(ApiCall *call, const void *data, GError **error)
{
    g_autofree char *text = report_node_text(api_ops(call), api_has_root_rights(call));

    return q_json_node_string(text);
}

const ApiMethod api_nodes_report = {
    .verb = API_GET,
    .path = "/nodes/{node}/report",
    .doc = "The node's versions, state and configuration as text, without secrets. Users other "
           "than root@pam get only the sections on the system and its hardware.",
    .params = node_params,
    .returns = API_STRING,
    .access = "perm(/nodes/{node}, Sys.Audit)+",
    .on_node = "node",
    .as_root = true,
    .run = node_run,
};

static const ApiParam archive_params[] = {
    API_PARAM(ReportArgs, file, API_STRING, .optional = true, .min_length = 1,
              .doc = "The tar archive to create or replace, compressed with gzip unless its name "
                     "ends in .tar. By default a new file in the current directory."),
    { 0 },
};

static JsonNode *
archive_run(ApiCall *call, const void *data, GError **error)
{
    const ReportArgs *args = data;

    return report_archive_write(api_ops(call), args->file, error) ? q_json_node_null() : NULL;
}

const ApiMethod api_pvecm_report = {
    .name = "pvecm_report",
    .doc = "Write an archive for a bug report: versions, findings, configuration and recent logs "
           "of all nodes, without secrets.",
    .params = archive_params,
    .access = "root",
    .talks = true,
    .run = archive_run,
};

const ApiMethod *const api_report_methods[] = { &api_nodes_report, &api_pvecm_report, NULL };
