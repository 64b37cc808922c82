#include "cli/pvesm.h"
#include <stdio.h>
#include <string.h>
#include "api/backup/file_restore.h"
#include "api/storage/adopt.h"
#include "api/storage/approve.h"
#include "api/storage/methods.h"
#include "api/storage/restic.h"
#include "api/storage/site.h"
#include "cfs/client/text.h"
#include "cli/file_restore.h"
#include "storage/core/storage_cfg.h"
#include "sys/file.h"
#include "sys/paths.h"

static int
longest(JsonArray *rows, const char *member, int least)
{
    for (guint i = 0; i < json_array_get_length(rows); i++) {
        JsonObject *row = json_array_get_object_element(rows, i);
        int length = strlen(q_json_string(row, member, ""));

        least = MAX(least, length);
    }
    return least;
}

/* A misspelt key is kept and without effect: who looks at storages wants to know. */
static void
warn_of_config(void)
{
    g_autofree char *text = cfs_read_mounted("storage.cfg", NULL);
    g_autoptr(StorageConfig) config = storage_config_parse(text);
    const GPtrArray *warnings = storage_config_warnings(config);

    for (guint i = 0; i < warnings->len; i++) {
        fprintf(stderr, "WARN: storage.cfg: %s\n", (const char *)warnings->pdata[i]);
    }
}

static int
show_status(const CliCall *call, JsonNode *answer)
{
    JsonArray *rows = json_node_get_array(answer);
    int width = longest(rows, "storage", 4) + 1;

    if (call->header) {
        printf("%-*s %10s %10s %15s %15s %15s %8s\n", width, "Name", "Type", "Status",
               "Total (KiB)", "Used (KiB)", "Available (KiB)", "%");
    }
    for (guint i = 0; i < json_array_get_length(rows); i++) {
        JsonObject *row = json_array_get_object_element(rows, i);
        bool enabled = q_json_bool(row, "enabled", false);
        int64_t total = q_json_int(row, "total", 0) / 1024,
                used = q_json_int(row, "used", 0) / 1024;
        g_autofree char *percent =
            enabled ? g_strdup_printf("%.2f%%", total > 0 ? 100.0 * used / total : 0.0)
                    : g_strdup("N/A");

        printf("%-*s %10s %10s %15" G_GINT64_FORMAT " %15" G_GINT64_FORMAT " %15" G_GINT64_FORMAT
               " %8s\n",
               width, q_json_string(row, "storage", ""), q_json_string(row, "type", ""),
               !enabled                            ? "disabled"
               : q_json_bool(row, "active", false) ? "active"
                                                   : "inactive",
               total, used, q_json_int(row, "avail", 0) / 1024, percent);
    }
    warn_of_config();
    return 0;
}

static void
warn_of_backups(JsonArray *rows)
{
    for (guint i = 0; i < json_array_get_length(rows); i++) {
        JsonObject *row = json_array_get_object_element(rows, i);

        if (q_json_bool(row, "suspect", false)) {
            fprintf(stderr, "WARN: '%s' is suspect: it may lack a change of the VM's disks\n",
                    q_json_string(row, "volid", ""));
        }
        if (q_json_bool(row, "other-vm", false)) {
            fprintf(stderr, "WARN: '%s' is a backup of %s with this ID\n",
                    q_json_string(row, "volid", ""),
                    g_str_has_prefix(q_json_string(row, "owner", ""), "cluster:")
                        ? "another cluster's VM"
                        : "an earlier VM");
        }
    }
}

static int
show_volumes(const CliCall *call, JsonNode *answer)
{
    JsonArray *rows = json_node_get_array(answer);
    int width = longest(rows, "volid", 5);
    int size_width = 4;

    for (guint i = 0; i < json_array_get_length(rows); i++) {
        g_autofree char *size = g_strdup_printf(
            "%" G_GINT64_FORMAT, q_json_int(json_array_get_object_element(rows, i), "size", 0));
        size_width = MAX(size_width, (int)strlen(size));
    }
    if (call->header) {
        printf("%-*s %-7s %-9s %*s %s\n", width, "Volid", "Format", "Type", size_width, "Size",
               "VMID");
    }
    /* Guests' volumes first, then the rest. */
    for (int owned = 1; owned >= 0; owned--) {
        for (guint i = 0; i < json_array_get_length(rows); i++) {
            JsonObject *row = json_array_get_object_element(rows, i);
            int64_t vmid = q_json_int(row, "vmid", 0);
            g_autofree char *owner =
                vmid != 0 ? g_strdup_printf("%" G_GINT64_FORMAT, vmid) : g_strdup("");

            if ((vmid != 0) == (owned == 1)) {
                printf("%-*s %-7s %-9s %*" G_GINT64_FORMAT " %s\n", width,
                       q_json_string(row, "volid", ""), q_json_string(row, "format", ""),
                       q_json_string(row, "content", ""), size_width, q_json_int(row, "size", 0),
                       owner);
            }
        }
    }
    warn_of_backups(rows);
    return 0;
}

static int
show_created(const CliCall *call, JsonNode *answer)
{
    printf("successfully created '%s'\n", json_node_get_string(answer));
    return 0;
}

static int
show_imported(const CliCall *call, JsonNode *answer)
{
    printf("successfully imported '%s'\n", json_node_get_string(answer));
    return 0;
}

static int
show_version(const CliCall *call, JsonNode *answer)
{
    JsonObject *version = json_node_get_object(answer);

    printf("APIVER %d\nAPIAGE %d\n", (int)q_json_int(version, "apiver", 0),
           (int)q_json_int(version, "apiage", 0));
    return 0;
}

/* One thing found a line: "EXPORT OPTIONS", "TARGET PORTAL", or a single name. */
static int
show_found(const CliCall *call, JsonNode *answer)
{
    static const char *const firsts[] = { "path", "target", "vg", "lv", "pool", "share" };
    static const char *const seconds[] = { "options", "portal", "description" };
    JsonArray *rows = json_node_get_array(answer);

    for (guint i = 0; i < json_array_get_length(rows); i++) {
        JsonObject *row = json_array_get_object_element(rows, i);
        const char *first = "", *second = NULL;

        for (size_t j = 0; j < G_N_ELEMENTS(firsts); j++) {
            first = q_json_string(row, firsts[j], first);
        }
        for (size_t j = 0; j < G_N_ELEMENTS(seconds); j++) {
            second = q_json_string(row, seconds[j], second);
        }
        printf("%s%s%s\n", first, second != NULL ? " " : "", second != NULL ? second : "");
    }
    return 0;
}

static int
show_marks(const CliCall *call, JsonNode *answer)
{
    JsonArray *rows = json_node_get_array(answer);
    int width = longest(rows, "volid", 6);

    if (call->header) {
        printf("%-*s %-12s %s\n", width, "Backup", "Backup-ID", "Prune-Mark");
    }
    for (guint i = 0; i < json_array_get_length(rows); i++) {
        JsonObject *row = json_array_get_object_element(rows, i);
        g_autofree char *id = g_strdup_printf(
            "%s/%" G_GINT64_FORMAT, q_json_string(row, "type", ""), q_json_int(row, "vmid", 0));

        printf("%-*s %-12s %s\n", width, q_json_string(row, "volid", ""), id,
               q_json_string(row, "mark", ""));
    }
    return 0;
}

/* `--keyring` names a file, as it always has; the method wants its content. */
static bool
read_keyring(JsonObject *raw, GError **error)
{
    const char *given = q_json_string(raw, "keyring", NULL);
    g_autofree char *text = NULL;
    g_autoptr(GError) failed = NULL;

    if (given == NULL) {
        return true;
    }
    if (!g_file_get_contents(given, &text, NULL, &failed)) {
        return q_error_blame(error, "keyring", "%s", failed->message);
    }
    json_object_set_string_member(raw, "keyring", text);
    return true;
}

/* The command follows its task to the end in any case, and shows what that says. */
static bool
drop_delay(JsonObject *raw, GError **error)
{
    if (q_matches("[1-9]|[12][0-9]|30", q_json_string(raw, "delay", ""))) {
        json_object_remove_member(raw, "delay");
    }
    return true;
}

/* clang-format off */
static const CliCommand commands[] = {
    { "status", &api_storage_status,  CLI_WORDS(NULL),                                  CLI_ON_THIS_NODE, .show = show_status },
    { "list",   &api_storage_content, CLI_WORDS("storage"),                             CLI_ON_THIS_NODE, .show = show_volumes },
    { "alloc",  &api_storage_alloc,   CLI_WORDS("storage", "vmid", "filename", "size"), CLI_ON_THIS_NODE, .show = show_created },
    { "free",   &api_storage_free,    CLI_WORDS("volume"),                              CLI_ON_THIS_NODE, .prepare = drop_delay },
    { "path",   &api_storage_path,    CLI_WORDS("volume") },
    { "add",    &api_storages.create,  CLI_WORDS("type", "storage"),                     .prepare = read_keyring, .show = cli_show_nothing },
    { "set",    &api_storages.update,  CLI_WORDS("storage"),                             .prepare = read_keyring, .show = cli_show_nothing },
    { "remove", &api_storages.remove,  CLI_WORDS("storage"),                             .show = cli_show_nothing },
    { "adopt",  &api_storage_adopt,   CLI_WORDS("storage"),                             CLI_ON_THIS_NODE, .show = cli_show_nothing },
    { "approve", &api_storage_approve, CLI_WORDS("volume"),                             CLI_ON_THIS_NODE, .show = cli_show_nothing },
    { "scan nfs",      &api_storage_scan_nfs,     CLI_WORDS("server"), CLI_ON_THIS_NODE, .show = show_found },
    { "scan cifs",     &api_storage_scan_cifs,    CLI_WORDS("server"), CLI_ON_THIS_NODE, .show = show_found },
    { "scan iscsi",    &api_storage_scan_iscsi,   CLI_WORDS("portal"), CLI_ON_THIS_NODE, .show = show_found },
    { "scan lvm",      &api_storage_scan_lvm,     CLI_WORDS(NULL),     CLI_ON_THIS_NODE, .show = show_found },
    { "scan lvmthin",  &api_storage_scan_lvmthin, CLI_WORDS("vg"),     CLI_ON_THIS_NODE, .show = show_found },
    { "scan zfs",      &api_storage_scan_zfs,     CLI_WORDS(NULL),     CLI_ON_THIS_NODE, .show = show_found },
    { "nfsscan",       &api_storage_scan_nfs,     CLI_WORDS("server"), CLI_ON_THIS_NODE | CLI_HIDDEN, .show = show_found },
    { "cifsscan",      &api_storage_scan_cifs,    CLI_WORDS("server"), CLI_ON_THIS_NODE | CLI_HIDDEN, .show = show_found },
    { "iscsiscan",     &api_storage_scan_iscsi,   CLI_WORDS("portal"), CLI_ON_THIS_NODE | CLI_HIDDEN, .show = show_found },
    { "lvmscan",       &api_storage_scan_lvm,     CLI_WORDS(NULL),     CLI_ON_THIS_NODE | CLI_HIDDEN, .show = show_found },
    { "lvmthinscan",   &api_storage_scan_lvmthin, CLI_WORDS("vg"),     CLI_ON_THIS_NODE | CLI_HIDDEN, .show = show_found },
    { "zfsscan",       &api_storage_scan_zfs,     CLI_WORDS(NULL),     CLI_ON_THIS_NODE | CLI_HIDDEN, .show = show_found },
    { "extractconfig", &api_storage_extract_config, CLI_WORDS("volume") },
    { "file-list",     &api_pvesm_file_list,      CLI_WORDS("volume", "path"), .prepare = cli_encode_path, .show = cli_show_files },
    { "file-download", &api_pvesm_file_download,  CLI_WORDS("volume", "path", "target"), .prepare = cli_encode_path, .show = cli_show_nothing },
    { "export",        &api_storage_export,       CLI_WORDS("volume", "format", "filename"), .show = cli_show_nothing },
    { "import",        &api_storage_import,       CLI_WORDS("volume", "format", "filename"), .show = show_imported },
    { "prune-backups", &api_storage_prune_command, CLI_WORDS("storage"), .show = show_marks },
    { "verify",        &api_storage_verify,       CLI_WORDS("storage"), CLI_ON_THIS_NODE },
    { "compact",       &api_storage_compact,      CLI_WORDS("storage"), CLI_ON_THIS_NODE },
    { "sync",          &api_storage_sync,         CLI_WORDS("storage", "target"), CLI_ON_THIS_NODE },
    { "recover",       &api_storage_recover,      CLI_WORDS("storage"), CLI_ON_THIS_NODE },
    { "apiinfo",       &api_storage_api_version,  CLI_WORDS(NULL), .show = show_version },
    { 0 },
};
/* clang-format on */

const CliProgram cli_pvesm = { .name = "pvesm",
                               .doc = "Manage storages and volumes.",
                               .commands = commands };
