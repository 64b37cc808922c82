/* Opens the firewall file that a call names. */
#include "api/firewall/firewall_priv.h"
#include <string.h>
#include "sdn/store.h"

JsonObject *
firewall_nodes(CfsClient *cfs, GError **error)
{
    g_autoptr(JsonObject) members = cfs_client_call(cfs, "members", NULL, CFS_TIMEOUT_MS, error);

    if (members == NULL) {
        return NULL;
    }
    if (q_json_object(members, "nodelist") != NULL) {
        return json_object_ref(q_json_object(members, "nodelist"));
    }
    JsonObject *nodes = json_object_new(), *own = json_object_new();
    json_object_set_int_member(own, "online", 1);
    json_object_set_object_member(nodes, cfs_client_node(cfs), own);
    return nodes;
}

bool
firewall_may_use_vnet(ApiCall *call, const char *vnet, bool to_change, GError **error)
{
    CfsClient *cfs = api_cfs(call, error);
    if (cfs == NULL) {
        return false;
    }
    g_autofree char *zone = sdn_zone_of(cfs, vnet);
    if (zone == NULL) {
        return q_set_error(error, Q_ERROR_NOT_FOUND, "vnet '%s' does not exist", vnet);
    }
    g_autofree char *path = g_strdup_printf("/sdn/zones/%s/%s", zone, vnet);
    return api_may(call, path, "SDN.Allocate") || (!to_change && api_may(call, path, "SDN.Audit"))
           || q_set_error(error, Q_ERROR_DENIED, "Permission check failed (%s, %s)", path,
                          to_change ? "SDN.Allocate" : "SDN.Audit|SDN.Allocate");
}

bool
firewall_load_one(FwInputs *inputs, CfsClient *cfs, const char *path, GError **error)
{
    if (!fw_load_file(inputs, cfs, FW_CLUSTER_PATH, error)
        || (strcmp(path, FW_CLUSTER_PATH) != 0 && !fw_load_file(inputs, cfs, path, error))) {
        return false;
    }
    const FwSource *cluster = fw_inputs_source(inputs, FW_CLUSTER_PATH);
    return cluster == NULL || cluster->good == NULL || g_strcmp0(cluster->text, cluster->good) == 0
           || fw_load_files(inputs, cfs, error);
}

/* Returns: (transfer full) (nullable): the path of the file, if its owner exists */
static char *
find_path(const FirewallFile *file, GError **error)
{
    const FirewallArgs *args = file->args;
    bool to_change = file->call->method->verb != API_GET;

    if (args->vmid != 0) {
        return !to_change || fw_load_guest(file->inputs, file->cfs, args->vmid, error)
                   ? fw_guest_path(args->vmid)
                   : NULL;
    }
    if (args->vnet != NULL) {
        return firewall_may_use_vnet(file->call, args->vnet, to_change, error)
                   ? fw_vnet_path(args->vnet)
                   : NULL;
    }
    if (args->node == NULL) {
        return g_strdup(FW_CLUSTER_PATH);
    }
    g_autoptr(JsonObject) nodes = firewall_nodes(file->cfs, error);
    if (nodes != NULL && !json_object_has_member(nodes, args->node)) {
        q_set_error(error, Q_ERROR_NOT_FOUND, "no such cluster node '%s'", args->node);
        return NULL;
    }
    return nodes != NULL ? fw_host_path(args->node) : NULL;
}

FirewallFile *
firewall_open(ApiCall *call, const FirewallArgs *args, GError **error)
{
    g_autoptr(FirewallFile) file = g_new0(FirewallFile, 1);
    FwFileKind kind = FW_FILE_CLUSTER;

    file->call = call;
    file->args = args;
    file->other_texts = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, g_free);
    file->cfs = api_cfs(call, error);
    file->inputs = file->cfs != NULL ? fw_load_base(file->cfs, error) : NULL;
    file->path = file->inputs != NULL ? find_path(file, error) : NULL;
    if (file->path == NULL || !firewall_load_one(file->inputs, file->cfs, file->path, error)) {
        return NULL;
    }
    g_autoptr(FwSelection) selection = fw_select(file->inputs);
    const FwSelected *selected = fw_selection_get(selection, file->path);
    const FwFile *parsed = selected != NULL ? fw_source_text(selected->source) : NULL;

    fw_path_parse(file->path, &kind, NULL);
    file->file = parsed != NULL ? fw_file_ref((FwFile *)parsed) : fw_file_parse(kind, NULL);
    file->cluster = selection->cluster != NULL ? fw_file_ref((FwFile *)selection->cluster) : NULL;
    file->scope = fw_scope(file->inputs, file->file, file->cluster);
    file->errors = selected != NULL ? g_array_ref(selected->errors) : fw_check(&file->scope);
    file->edit = fw_edit_new(file->file);
    file->version = selected != NULL ? selected->source->text_version : CFS_ABSENT;
    return g_steal_pointer(&file);
}

void
firewall_close(FirewallFile *file)
{
    if (file == NULL) {
        return;
    }
    fw_edit_free(file->edit);
    g_clear_pointer(&file->errors, g_array_unref);
    fw_file_unref(file->file);
    fw_file_unref(file->cluster);
    fw_inputs_free(file->inputs);
    g_hash_table_unref(file->other_texts);
    g_free(file->path);
    g_free(file);
}

bool
firewall_load_all(FirewallFile *file, GError **error)
{
    file->has_all_files = file->file->kind == FW_FILE_CLUSTER;
    return !file->has_all_files || fw_load_files(file->inputs, file->cfs, error);
}

char *
firewall_digest(const FwFile *file, const FwSection *section)
{
    g_autoptr(GChecksum) sum = g_checksum_new(G_CHECKSUM_SHA1);

    for (guint i = 0; i < section->items->len; i++) {
        const char *line = fw_file_line(file, fw_section_item(section, i)->line);
        g_checksum_update(sum, (const guchar *)line, (gssize)strlen(line) + 1);
    }
    return g_strdup(g_checksum_get_string(sum));
}

bool
firewall_check_digest(const FirewallFile *file, const char *digest, GError **error)
{
    const char *given = file->args->digest;

    return given == NULL || *given == '\0' || strcmp(given, digest) == 0
           || q_set_error(error, Q_ERROR_CONFLICT,
                          "detected modified configuration - file changed by other user? Try "
                          "again.");
}

bool
firewall_check_comment(const char *name, const char *value, GError **error)
{
    for (const char *c = value; *c != '\0'; c++) {
        if (g_ascii_iscntrl(*c) && *c != '\t') {
            return q_set_error(error, Q_ERROR_INVALID,
                               "a comment must not contain a line break or a control character");
        }
    }
    return true;
}

JsonObject *
firewall_row(const FirewallFile *file, const FwItem *item, const char *digest)
{
    JsonObject *row = json_object_new();
    const FwLineError *error = fw_errors_find(file->errors, item->line);

    json_object_set_string_member(row, "digest", digest);
    q_json_set_optional(row, "comment", item->comment);
    if (error != NULL) {
        JsonObject *errors = json_object_new();
        json_object_set_string_member(errors, error->field, error->reason);
        json_object_set_object_member(row, "errors", errors);
    }
    return row;
}

JsonArray *
firewall_problems(const GArray *problems)
{
    JsonArray *rows = json_array_new();

    for (guint i = 0; i < problems->len; i++) {
        const FwProblem *problem = &g_array_index(problems, FwProblem, i);
        JsonObject *row = json_object_new();

        json_object_set_string_member(row, "file", problem->path);
        json_object_set_int_member(row, "line", problem->line);
        json_object_set_string_member(row, "reason", problem->reason);
        json_array_add_object_element(rows, row);
    }
    return rows;
}
