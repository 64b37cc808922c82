#include "cli/qm.h"
#include <stdio.h>
#include <string.h>
#include "api/cluster/config.h"
#include "api/qemu/appliance.h"
#include "api/qemu/methods.h"
#include "cli/vzdump.h"
#include "guest/config/file.h"
#include "guest/core/config.h"

/* Members in byte order. */
static GList *
sorted_members(JsonObject *object)
{
    return g_list_sort(json_object_get_members(object), (GCompareFunc)strcmp);
}

static int
show_list(const CliCall *call, JsonNode *answer)
{
    JsonArray *rows = json_node_get_array(answer);
    bool is_full = json_object_has_member(call->given, "full");

    /* Nothing at all for no guests: scripts count lines. */
    if (json_array_get_length(rows) > 0 && call->header) {
        printf("%10s %-20s %-10s %-10s %12s %-10s\n", "VMID", "NAME", "STATUS", "MEM(MB)",
               "BOOTDISK(GB)", "PID");
    }
    for (guint i = 0; i < json_array_get_length(rows); i++) {
        JsonObject *row = json_array_get_object_element(rows, i);
        bool is_suspended = !is_full && json_object_has_member(row, "suspension");
        const char *status =
            is_suspended ? "suspended" : q_json_string(row, is_full ? "qmpstatus" : "status", "");

        printf("%10" G_GINT64_FORMAT " %-20s %-10s %-10" G_GINT64_FORMAT
               " %12.2f %-10" G_GINT64_FORMAT "\n",
               q_json_int(row, "vmid", 0), q_json_string(row, "name", ""), status,
               q_json_int(row, "maxmem", 0) / (1024 * 1024),
               q_json_int(row, "maxdisk", 0) / (1024.0 * 1024 * 1024), q_json_int(row, "pid", 0));
    }
    return 0;
}

static void
print_nested(JsonObject *object, int depth)
{
    g_autoptr(GList) members = sorted_members(object);

    for (GList *item = members; item != NULL; item = item->next) {
        JsonNode *value = json_object_get_member(object, item->data);

        for (int i = 0; i < depth; i++) {
            putchar('\t');
        }
        if (JSON_NODE_HOLDS_OBJECT(value)) {
            printf("%s:\n", (char *)item->data);
            print_nested(json_node_get_object(value), depth + 1);
        } else {
            g_autofree char *text =
                JSON_NODE_HOLDS_VALUE(value) && json_node_get_value_type(value) == G_TYPE_STRING
                    ? json_node_dup_string(value)
                    : q_json_text(value, Q_JSON_COMPACT);
            printf("%s: %s\n", (char *)item->data, text);
        }
    }
}

static int
show_status(const CliCall *call, JsonNode *answer)
{
    JsonObject *object = json_node_get_object(answer);

    json_object_remove_member(object, "cpu");   /* of a moment */
    json_object_remove_member(object, "ha");    /* ha-manager's */
    json_object_remove_member(object, "agent"); /* of the configuration */
    print_nested(object, 0);
    return 0;
}

/* Who has written a line that cannot be read sees a configuration without it. Programs that ask
 * through pvesh take every word here for a failure. */
static bool
tell_unreadable(JsonObject *raw, GError **error)
{
    uint32_t vmid = (uint32_t)g_ascii_strtoull(q_json_string(raw, "vmid", ""), NULL, 10);
    g_autoptr(CfsClient) cfs = cfs_client_connect("quorate", NULL);
    g_autoptr(GuestFile) file = cfs != NULL ? guest_file_read(cfs, NULL, vmid, NULL) : NULL;
    GPtrArray *warnings = file != NULL ? guest_config_warnings(file->config) : NULL;

    for (guint i = 0; warnings != NULL && i < warnings->len; i++) {
        fprintf(stderr, "WARN: %s: %s\n", file->path, (char *)warnings->pdata[i]);
    }
    return true;
}

static int
show_config(const CliCall *call, JsonNode *answer)
{
    JsonObject *object = json_node_get_object(answer);
    const char *description = q_json_string(object, "description", NULL);

    if (description != NULL) {
        g_autofree char *encoded = guest_encode_text(description);
        json_object_set_string_member(object, "description", encoded);
    }
    print_nested(object, 0);
    return 0;
}

/* Returns: (transfer full) (nullable): member @name of a row of pending changes, on one line */
static char *
pending_text(JsonObject *row, const char *name)
{
    JsonNode *member = json_object_get_member(row, name);
    const char *text = q_json_string(row, name, NULL);

    if (text == NULL) {
        return member != NULL ? q_json_text(member, Q_JSON_COMPACT) : NULL;
    }
    return strcmp(q_json_string(row, "key", ""), "description") == 0 ? guest_encode_text(text)
                                                                     : g_strdup(text);
}

static int
show_pending(const CliCall *call, JsonNode *answer)
{
    JsonArray *rows = json_node_get_array(answer);

    for (guint i = 0; i < json_array_get_length(rows); i++) {
        JsonObject *row = json_array_get_object_element(rows, i);
        const char *key = q_json_string(row, "key", "");
        g_autofree char *shown = pending_text(row, "value");
        g_autofree char *waiting = pending_text(row, "pending");

        if (q_json_int(row, "delete", 0) != 0) {
            printf("del %s: %s\n", key, shown != NULL ? shown : "");
            continue;
        }
        if (shown != NULL) {
            printf("cur %s: %s\n", key, shown);
        }
        if (waiting != NULL) {
            printf("new %s: %s\n", key, waiting);
        }
    }
    return 0;
}

/* ------------------------------------------------------------------ snapshots, as a tree */

typedef struct {
    JsonArray *rows;
    guint steps; /* a file edited by hand may have parents in a circle */
} Tree;

static JsonObject *
tree_row(const Tree *tree, guint n)
{
    return json_array_get_object_element(tree->rows, n);
}

/* A parent that is not there is none. */
static const char *
tree_parent(const Tree *tree, guint n)
{
    const char *parent = q_json_string(tree_row(tree, n), "parent", "");

    for (guint i = 0; i < json_array_get_length(tree->rows); i++) {
        if (strcmp(q_json_string(tree_row(tree, i), "name", ""), parent) == 0) {
            return parent;
        }
    }
    return "";
}

static void
print_snapshot(JsonObject *row, int depth)
{
    int64_t time_s = q_json_int(row, "snaptime", 0);
    g_autoptr(GDateTime) time = time_s > 0 ? g_date_time_new_from_unix_local(time_s) : NULL;
    g_autofree char *when =
        time != NULL ? g_date_time_format(time, "%Y-%m-%d %H:%M:%S") : g_strdup("");
    g_auto(GStrv) lines = g_strsplit(q_json_string(row, "description", ""), "\n", 2);
    bool is_silent = lines[0] == NULL || lines[0][0] == '\0';

    printf("%*s`-> %-*s %-23s %s\n", depth, "", MAX(1, 30 - 3 - depth),
           q_json_string(row, "name", ""), when, is_silent ? "no-description" : lines[0]);
}

/* By time, `current` last. */
static void
print_children(Tree *tree, const char *parent, int depth)
{
    g_autoptr(GArray) children = g_array_new(FALSE, FALSE, sizeof(guint));

    for (guint n = 0; n < json_array_get_length(tree->rows); n++) {
        int64_t time = q_json_int(tree_row(tree, n), "snaptime", G_MAXINT64);
        guint at = children->len;

        if (strcmp(tree_parent(tree, n), parent) != 0) {
            continue;
        }
        while (at > 0
               && q_json_int(tree_row(tree, g_array_index(children, guint, at - 1)), "snaptime",
                             G_MAXINT64)
                      > time) {
            at--;
        }
        g_array_insert_val(children, at, n);
    }
    for (guint i = 0; i < children->len && tree->steps <= json_array_get_length(tree->rows); i++) {
        JsonObject *row = tree_row(tree, g_array_index(children, guint, i));

        tree->steps++;
        print_snapshot(row, depth);
        print_children(tree, q_json_string(row, "name", "?"), depth + 1);
    }
}

static int
show_snapshots(const CliCall *call, JsonNode *answer)
{
    Tree tree = { json_node_get_array(answer), 0 };

    print_children(&tree, "", 0);
    return 0;
}

/* ------------------------------------------------------------------ the agent */

/* The result alone, without the envelope of the API; nothing for an empty one. */
static int
show_agent(const CliCall *call, JsonNode *answer)
{
    JsonNode *result = JSON_NODE_HOLDS_OBJECT(answer)
                           ? json_object_get_member(json_node_get_object(answer), "result")
                           : NULL;
    g_autofree char *text = q_json_text(result != NULL ? result : answer, Q_JSON_PRETTY);

    if (strcmp(text, "{}") != 0) {
        printf("%s\n", text);
    }
    return 0;
}

/* ------------------------------------------------------------------ keys of cloud-init */

/* `--sshkeys` names a file, as it always has; the method wants its content, percent-encoded. */
static bool
read_ssh_keys(JsonObject *raw, GError **error)
{
    const char *given = q_json_string(raw, "sshkeys", NULL);
    g_autofree char *text = NULL;
    g_autoptr(GError) failed = NULL;

    if (given == NULL || q_matches("(ssh|ecdsa|sk)-.*", given)) {
        return true; /* the keys themselves */
    }
    if (!g_file_get_contents(given, &text, NULL, &failed)) {
        return q_error_blame(error, "sshkeys", "%s", failed->message);
    }
    g_autofree char *encoded = g_uri_escape_string(g_strstrip(text), NULL, false);
    json_object_set_string_member(raw, "sshkeys", encoded);
    return true;
}

static bool
prepare_create(JsonObject *raw, GError **error)
{
    return read_ssh_keys(raw, error) && cli_resolve_archive(raw, error);
}

/* clang-format off */
static const CliCommand commands[] = {
    { "list",     &api_qemu_list,       CLI_WORDS(NULL),                  CLI_ON_THIS_NODE, .show = show_list },
    { "create",   &api_qemu_create,     CLI_WORDS("vmid"),                CLI_ON_THIS_NODE, .prepare = prepare_create },
    { "set",      &api_qemu_config_set, CLI_WORDS("vmid"),                CLI_ON_THIS_NODE, .prepare = read_ssh_keys },
    { "config",   &api_qemu_config,     CLI_WORDS("vmid"),                CLI_ON_THIS_NODE | CLI_NO_DIGEST, .prepare = tell_unreadable, .show = show_config },
    { "pending",  &api_qemu_pending,    CLI_WORDS("vmid"),                CLI_ON_THIS_NODE, .prepare = tell_unreadable, .show = show_pending },
    { "showcmd",  &api_qemu_showcmd,    CLI_WORDS("vmid") },
    { "start",    &api_qemu_start,      CLI_WORDS("vmid"),                CLI_ON_THIS_NODE },
    { "stop",     &api_qemu_stop,       CLI_WORDS("vmid"),                CLI_ON_THIS_NODE },
    { "shutdown", &api_qemu_shutdown,   CLI_WORDS("vmid"),                CLI_ON_THIS_NODE },
    { "reboot",   &api_qemu_reboot,     CLI_WORDS("vmid"),                CLI_ON_THIS_NODE },
    { "reset",    &api_qemu_reset,      CLI_WORDS("vmid"),                CLI_ON_THIS_NODE },
    { "suspend",  &api_qemu_suspend,    CLI_WORDS("vmid"),                CLI_ON_THIS_NODE },
    { "resume",   &api_qemu_resume,     CLI_WORDS("vmid"),                CLI_ON_THIS_NODE },
    { "status",   &api_qm_status,       CLI_WORDS("vmid"),                .show = show_status },
    { "monitor",  &api_qm_monitor,      CLI_WORDS("vmid", "command") },
    { "terminal", &api_qm_terminal,     CLI_WORDS("vmid") },
    { "vncproxy", &api_qm_vncproxy,     CLI_WORDS("vmid") },
    { "mtunnel",  &api_pvecm_mtunnel,   CLI_WORDS("extra-args..."),       CLI_HIDDEN },
    { "wait",     &api_qm_wait,         CLI_WORDS("vmid") },
    { "cleanup",  &api_qm_cleanup,      CLI_WORDS("vmid", "clean-shutdown", "guest-requested") },
    { "nbdstop",  &api_qm_nbdstop,      CLI_WORDS("vmid") },
    { "destroy",  &api_qemu_destroy,    CLI_WORDS("vmid"),                CLI_ON_THIS_NODE },
    { "migrate",  &api_qemu_migrate,    CLI_WORDS("vmid", "target"),      CLI_ON_THIS_NODE },
    { "snapshot", &api_qemu_snapshot,   CLI_WORDS("vmid", "snapname"),    CLI_ON_THIS_NODE },
    { "delsnapshot", &api_qemu_snapshot_delete, CLI_WORDS("vmid", "snapname"), CLI_ON_THIS_NODE },
    { "rollback", &api_qemu_rollback,   CLI_WORDS("vmid", "snapname"),    CLI_ON_THIS_NODE },
    { "listsnapshot", &api_qemu_snapshots, CLI_WORDS("vmid"),             CLI_ON_THIS_NODE | CLI_NO_DIGEST, .show = show_snapshots },
    { "clone",    &api_qemu_clone,      CLI_WORDS("vmid", "newid"),       CLI_ON_THIS_NODE },
    { "template", &api_qemu_template,   CLI_WORDS("vmid"),                CLI_ON_THIS_NODE },
    { "cloudinit dump", &api_qemu_cloudinit_dump, CLI_WORDS("vmid", "type"), CLI_ON_THIS_NODE },
    { "cloudinit pending", &api_qemu_cloudinit_pending, CLI_WORDS("vmid"), CLI_ON_THIS_NODE, .show = show_pending },
    { "cloudinit update", &api_qemu_cloudinit_update, CLI_WORDS("vmid"),  CLI_ON_THIS_NODE },
    { "import",   &api_qm_import,       CLI_WORDS("vmid", "source"),      .prepare = read_ssh_keys },
    { "importovf", &api_qm_importovf,   CLI_WORDS("vmid", "manifest", "storage") },
    { "enroll-efi-keys", &api_qm_enroll_efi_keys, CLI_WORDS("vmid") },
    { "disk import", &api_qemu_import,  CLI_WORDS("vmid", "source", "storage") },
    { "importdisk", &api_qemu_import,   CLI_WORDS("vmid", "source", "storage"), CLI_HIDDEN },
    { "disk resize", &api_qemu_resize,  CLI_WORDS("vmid", "disk", "size"), CLI_ON_THIS_NODE },
    { "disk move", &api_qemu_move_disk, CLI_WORDS("vmid", "disk", "storage"), CLI_ON_THIS_NODE },
    { "disk unlink", &api_qemu_unlink,  CLI_WORDS("vmid", "idlist"),      CLI_ON_THIS_NODE },
    { "disk accept", &api_qemu_accept_disk, CLI_WORDS("vmid", "disk", "wwid"), CLI_ON_THIS_NODE },
    { "disk rescan", &api_qemu_rescan,  CLI_WORDS(NULL) },
    { "resize",   &api_qemu_resize,     CLI_WORDS("vmid", "disk", "size"), CLI_ON_THIS_NODE | CLI_HIDDEN },
    { "move-disk", &api_qemu_move_disk, CLI_WORDS("vmid", "disk", "storage"), CLI_ON_THIS_NODE | CLI_HIDDEN },
    { "move_disk", &api_qemu_move_disk, CLI_WORDS("vmid", "disk", "storage"), CLI_ON_THIS_NODE | CLI_HIDDEN },
    { "unlink",   &api_qemu_unlink,     CLI_WORDS("vmid", "idlist"),      CLI_ON_THIS_NODE | CLI_HIDDEN },
    { "rescan",   &api_qemu_rescan,     CLI_WORDS(NULL),                  CLI_HIDDEN },
    { "sendkey",  &api_qemu_sendkey,    CLI_WORDS("vmid", "key"),         CLI_ON_THIS_NODE },
    { "guest cmd", &api_qemu_agent,     CLI_WORDS("vmid", "command"),     CLI_ON_THIS_NODE, .show = show_agent },
    { "guest exec", &api_qm_guest_exec, CLI_WORDS("vmid", "extra-args..."), .show = show_agent },
    { "guest passwd", &api_qm_guest_passwd, CLI_WORDS("vmid", "username") },
    { "guest exec-status", &api_qemu_agent_exec_status, CLI_WORDS("vmid", "pid"), CLI_ON_THIS_NODE, .show = show_agent },
    { "agent",    &api_qemu_agent,      CLI_WORDS("vmid", "command"),     CLI_ON_THIS_NODE | CLI_HIDDEN, .show = show_agent },
    { "unlock",   &api_qemu_unlock,     CLI_WORDS("vmid") },
    { "recover",  &api_qemu_recover,    CLI_WORDS("vmid") },
    { 0 },
};
/* clang-format on */

const CliProgram cli_qm = { .name = "qm", .doc = "Manage virtual machines.", .commands = commands };
