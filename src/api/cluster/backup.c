#include <string.h>
#include "api/cluster/resources.h"
#include "api/index.h"

/* There are no backup jobs yet: what exporters and overviews ask is answered truly. */
static const ApiColumn index_columns[] = {
    { "subdir", API_STRING, .doc = "What can be asked." },
    { 0 },
};

const ApiMethod api_cluster_backup_info = {
    .verb = API_GET,
    .path = "/cluster/backup-info",
    .doc = "What can be asked about backups.",
    .returns = API_ROWS,
    .columns = index_columns,
    .access = "root",
    .run = api_index_run,
};

static JsonNode *
jobs_run(ApiCall *call, const void *data, GError **error)
{
    return q_json_node_array(json_array_new());
}

static const ApiColumn jobs_columns[] = {
    { "id", API_STRING, .doc = "Id of a job." },
    { 0 },
};

const ApiMethod api_cluster_backup = {
    .verb = API_GET,
    .path = "/cluster/backup",
    .doc = "Backup jobs: none, Quorate makes no backups yet.",
    .returns = API_ROWS,
    .columns = jobs_columns,
    .access = "perm(/, Sys.Audit)",
    .run = jobs_run,
};

static JsonNode *
unsaved_run(ApiCall *call, const void *data, GError **error)
{
    ClusterView *view = api_view(call, error);
    g_autoptr(GBytes) text = view != NULL ? view_text(view, call->user, "vm") : NULL;
    g_autoptr(JsonNode) all = text != NULL ? q_json_parse(g_bytes_get_data(text, NULL),
                                                          (gssize)g_bytes_get_size(text), error)
                                           : NULL;

    if (all == NULL) {
        return NULL;
    }
    JsonArray *rows = json_array_new(), *guests = json_node_get_array(all);
    for (guint i = 0; i < json_array_get_length(guests); i++) {
        JsonObject *guest = json_array_get_object_element(guests, i), *row = json_object_new();
        json_object_set_int_member(row, "vmid", q_json_int(guest, "vmid", 0));
        json_object_set_string_member(row, "name", q_json_string(guest, "name", ""));
        json_object_set_string_member(row, "type", q_json_string(guest, "type", ""));
        json_array_add_object_element(rows, row);
    }
    return q_json_node_array(rows);
}

static const ApiColumn unsaved_columns[] = {
    { "vmid", API_INTEGER, .doc = "Guest id." },
    { "type", API_STRING, .doc = "qemu or lxc." },
    { "name", API_STRING, .optional = true, .doc = "Name." },
    { 0 },
};

const ApiMethod api_cluster_not_backed_up = {
    .verb = API_GET,
    .path = "/cluster/backup-info/not-backed-up",
    .doc = "Guests that no backup job saves.",
    .returns = API_ROWS,
    .columns = unsaved_columns,
    .access = "perm(/, Sys.Audit)",
    .as_root = true,
    .run = unsaved_run,
};
