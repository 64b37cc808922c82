#include "api/cluster/config.h"
#include "access/realm_keys.h"
#include "access/realms.h"
#include "api/cluster/options.h"
#include "base/text_lines.h"
#include "guest/config/import_hold.h"
#include "import/apply.h"
#include "import/check.h"
#include "import/files.h"
#include "import/placement.h"

/* pvecm import */

typedef struct {
    char *source;
    bool dry_run, confirm, abort, force;
} ImportArgs;

static const ApiParam import_params[] = {
    API_PARAM(ImportArgs, source, API_STRING, .optional = true,
              .doc = "An archive of 'pvecm backup', a config.db of Proxmox VE, or a directory with "
                     "a copy of /etc/pve."),
    API_PARAM(ImportArgs, dry_run, API_BOOLEAN, API_NAME("dry-run"), .optional = true, .def = "0",
              .doc =
                  "Only report what stops working, changes, is not checked and works unchanged."),
    API_PARAM(ImportArgs, confirm, API_BOOLEAN, .optional = true, .def = "0",
              .doc = "Confirm that no imported VM runs on the old cluster any more. Arms HA, and "
                     "starts the VMs that have onboot set and the scheduled jobs."),
    API_PARAM(ImportArgs, abort, API_BOOLEAN, .optional = true, .def = "0",
              .doc = "Undo an import that is not confirmed yet. No volume is deleted."),
    API_PARAM(ImportArgs, force, API_BOOLEAN, .optional = true, .def = "0",
              .doc = "Confirm although a VM may have newer disks than those that it will use."),
    { 0 },
};

static void
report_unknown_options(const ImportSource *source, ImportReport *report)
{
    g_autofree char *options = import_source_text(source, DATACENTER_FILE);
    g_autoptr(GPtrArray) problems = datacenter_problems(options);
    g_autofree char *text = import_source_text(source, REALMS_FILE);
    g_autoptr(QSectionConfig) config = q_section_config_parse(text);
    GPtrArray *realms = q_section_config_sections(config);

    import_report_add_all(report, IMPORT_CHANGES, DATACENTER_FILE, problems);
    for (guint i = 0; i < realms->len; i++) {
        g_autoptr(GPtrArray) keys = q_section_keys(realms->pdata[i]);

        for (guint k = 0; k < keys->len; k++) {
            if (q_key_find(realm_keys, q_section_type(realms->pdata[i]), keys->pdata[k]) == NULL) {
                import_report_add(report, IMPORT_CHANGES, REALMS_FILE,
                                  "realm '%s' ignores its option '%s'",
                                  q_section_id(realms->pdata[i]), (char *)keys->pdata[k]);
            }
        }
    }
}

static char *
import_from(ApiCall *call, const ImportArgs *args, GError **error)
{
    CfsClient *cfs = api_cfs(call, error);
    g_autoptr(ImportSource) source = cfs != NULL ? import_source_read(args->source, error) : NULL;
    g_autoptr(ImportReport) report = import_report_new();
    g_autoptr(GError) obstacle = NULL;
    const char *storages =
        "     Repeat the changes to storages since the backup, and mount all of them.\n";

    if (source == NULL) {
        return NULL;
    }
    import_files_select(source, report);
    import_check(source, call->node, report);
    report_unknown_options(source, report);
    import_files_report_rest(source, report);
    if (import_check_target(cfs, &obstacle)
        && !import_report_replaced(cfs, source, report, error)) {
        return NULL;
    }
    g_autofree char *text = import_report_text(report);
    if (args->dry_run) {
        return obstacle != NULL
                   ? g_strdup_printf("%sNothing was changed. The import would be refused: %s\n",
                                     text, obstacle->message)
                   : g_strconcat(text, "Nothing was changed.\n", NULL);
    }
    if (!import_apply(api_ops(call), source, error)) {
        return NULL;
    }
    return g_strdup_printf("%sImported %u files. HA, onboot, replication and backup jobs wait for "
                           "your confirmation. Next:\n"
                           "  1. %soin the other nodes under their old names.\n%s"
                           "  2. Make sure that no imported VM runs on the old cluster, or can "
                           "start there.\n"
                           "  3. Run 'pvecm import --confirm'. Until then, 'pvecm import --abort' "
                           "undoes the import.\n",
                           text, g_hash_table_size(source->files),
                           cfs_client_cluster(cfs)[0] == '\0' ? "Run 'pvecm create NAME', and j"
                                                              : "J",
                           source->manifest != NULL ? storages : "");
}

static JsonNode *
import_run(ApiCall *call, const void *data, GError **error)
{
    const ImportArgs *args = data;
    g_autofree char *text = NULL;

    if ((args->source != NULL) + args->confirm + args->abort != 1
        || (args->dry_run && args->source == NULL)) {
        q_error_blame(error, "source",
                      "give either a source, --confirm or --abort; --dry-run "
                      "needs a source");
    } else if (args->force && !args->confirm) {
        q_error_blame(error, "force", "it needs --confirm");
    } else if (args->source != NULL) {
        text = import_from(call, args, error);
    } else if (args->confirm && import_confirm(api_ops(call), args->force, error)) {
        text = g_strdup("The import is confirmed.\n");
    } else if (args->abort && import_abort(api_ops(call), error)) {
        text = g_strdup("The import is undone.\n");
    }
    return text != NULL ? q_json_node_string(text) : NULL;
}

const ApiMethod api_pvecm_import = {
    .name = "pvecm_import",
    .doc = "Import a backup or the configuration of a Proxmox VE cluster into a node or cluster "
           "without VMs. "
           "Nothing starts a VM by itself until the import is confirmed.",
    .params = import_params,
    .returns = API_STRING,
    .access = "root",
    .talks = true,
    .run = import_run,
};

typedef struct {
    char *node;
    uint32_t vmid;
} PositionArgs;

static const ApiParam position_params[] = {
    API_PARAM(PositionArgs, node, API_NODE, .doc = "Node name."),
    API_PARAM(PositionArgs, vmid, API_VMID, .doc = "VM id."),
    { 0 },
};

static const ApiColumn position_columns[] = {
    { "present", API_BOOLEAN, .doc = "The node has a complete set of the disks." },
    { "position", API_STRING, .doc = "Branch and sync point of the data; empty if unknown." },
    { 0 },
};

static JsonNode *
position_run(ApiCall *call, const void *data, GError **error)
{
    const PositionArgs *args = data;
    CfsClient *cfs = api_cfs(call, error);
    JsonObject *copy = cfs != NULL ? import_copy_position(cfs, args->vmid, error) : NULL;

    return copy != NULL ? q_json_node_object(copy) : NULL;
}

const ApiMethod api_node_copy_position = {
    .verb = API_GET,
    .path = "/nodes/{node}/copy-position",
    .doc = "Read the position of a VM's disks from this node's volumes, for 'pvecm import'.",
    .params = position_params,
    .returns = API_OBJECT,
    .columns = position_columns,
    .access = "root",
    .on_node = "node",
    .as_root = true,
    .run = position_run,
};

static JsonNode *
moved_run(ApiCall *call, const void *data, GError **error)
{
    const PositionArgs *args = data;
    CfsClient *cfs = api_cfs(call, error);
    g_autofree char *text = cfs != NULL ? guest_import_moved_disks(cfs, args->vmid, error) : NULL;

    return text != NULL ? q_json_node_string(text) : NULL;
}

const ApiMethod api_node_moved_disks = {
    .verb = API_GET,
    .path = "/nodes/{node}/moved-disks",
    .doc = "Describe the disks of a VM that were moved after the imported archive was written, for "
           "'pvecm import'. Empty if this node finds none.",
    .params = position_params,
    .returns = API_STRING,
    .access = "root",
    .on_node = "node",
    .as_root = true,
    .run = moved_run,
};
