#include "ops/report/node.h"
#include <fnmatch.h>
#include <string.h>
#include "base/sorted.h"
#include "cfs/client/snapshot.h"
#include "ops/report/mask.h"
#include "sys/clock.h"
#include "sys/file.h"
#include "sys/paths.h"
#include "sys/process.h"

#define LIST(...) ((const char *const[]){ __VA_ARGS__, NULL })

enum {
    COMMAND_MS = 15000,
    REQUEST_MS = 22000, /* for all commands: a node that forwards the request waits for 30 s */
    WORKERS = 4,
};

typedef struct {
    const char *title;
    bool is_public;              /* it shows nothing of VMs, storages and the configuration */
    const char *const *commands; /* words are separated by blanks; there is no shell */
    const char *const *files;    /* (nullable): patterns below /etc/pve; NODE is this node */
    const char *host_file;       /* (nullable) */
} Section;

/* No command may print the arguments of processes, which can hold secrets. */
/* clang-format off */
static const Section sections[] = {
    { "general system info", true,
      LIST("hostname", "date -R", "pveversion --verbose", "cat /etc/debian_version", "uptime", "free -m", "lscpu",
           "grep -r . /proc/pressure", "timedatectl", "systemctl --failed --no-pager"),
      .host_file = "/etc/hosts" },
    { "info about storage", false,
      LIST("pvesm status", "df --local --human-readable --print-type", "findmnt --ascii --output TARGET,SOURCE,FSTYPE",
           "pvesr status"),
      LIST("storage.cfg", "replication.cfg", "jobs.cfg") },
    { "info about virtual guests", false, LIST("qm list"), LIST("nodes/NODE/qemu-server/*.conf") },
    { "info about network", false,
      LIST("ip -details -statistics address", "ip -4 route show", "ip -6 route show", "bridge link show"),
      LIST("sdn/*.cfg"), "/etc/network/interfaces" },
    { "info about firewall", false, LIST("pve-firewall status"), LIST("firewall/*.fw", "nodes/NODE/host.fw") },
    { "info about cluster", false,
      LIST("pvecm nodes", "pvecm status", "pvecm doctor", "corosync-cfgtool -s", "ha-manager status"),
      LIST("corosync.conf", "datacenter.cfg", "nodes/NODE/config", "ha/*.cfg"), Q_CONF_FILE },
    { "info about hardware", true,
      LIST("grep -s . /sys/class/dmi/id/sys_vendor /sys/class/dmi/id/product_name /sys/class/dmi/id/bios_version",
           "lspci -nnk") },
    { "info about block devices", false,
      LIST("lsblk --ascii --output NAME,SIZE,TYPE,FSTYPE,MOUNTPOINT,MODEL,ROTA", "multipath -ll") },
    { "info about volumes", false,
      LIST("pvs --readonly", "vgs --readonly", "lvs --readonly", "zpool status", "zpool list -v", "zfs list") },
};
/* clang-format on */

typedef struct {
    const char *line;
    int64_t deadline_ms;
    char *output;
} Command;

static void
command_free(gpointer data)
{
    Command *command = data;

    g_free(command->output);
    g_free(command);
}

static void
run_command(gpointer data, gpointer unused)
{
    Command *command = data;
    int64_t left_ms = MIN(command->deadline_ms - q_clock_mono_ms(), COMMAND_MS);
    g_auto(GStrv) argv = g_strsplit(command->line, " ", -1);
    g_autofree char *out = NULL, *messages = NULL;
    g_autoptr(GError) error = NULL;

    if (left_ms <= 0) {
        command->output = g_strdup("not run: other commands took too long\n");
        return;
    }
    const QRunOptions options = { .timeout_ms = (int)left_ms, .env = LIST("LC_ALL=C.UTF-8") };
    if (q_run((const char *const *)argv, &options, &out, &messages, &error) >= 0) {
        command->output = g_strconcat(out, messages, NULL);
    } else if (g_error_matches(error, Q_ERROR, Q_ERROR_NOT_FOUND)) {
        command->output = g_strdup("not installed\n");
    } else {
        command->output = g_strdup_printf("ERROR: %s\n", error->message);
    }
}

/* Several run at a time, so that a hung storage does not use up the time of the others.
 * Returns: (transfer full): command line -> Command */
static GHashTable *
run_commands(bool with_cluster, int64_t deadline_ms)
{
    GHashTable *commands = g_hash_table_new_full(g_str_hash, g_str_equal, NULL, command_free);
    GThreadPool *pool = g_thread_pool_new(run_command, NULL, WORKERS, FALSE, NULL);

    for (size_t i = 0; i < G_N_ELEMENTS(sections); i++) {
        for (const char *const *line = sections[i].commands;
             *line != NULL && (with_cluster || sections[i].is_public); line++) {
            Command *command = g_new0(Command, 1);

            *command = (Command){ .line = *line, .deadline_ms = deadline_ms };
            g_hash_table_insert(commands, (gpointer)*line, command);
            g_thread_pool_push(pool, command, NULL);
        }
    }
    g_thread_pool_free(pool, FALSE, TRUE);
    return commands;
}

/* @text: (transfer full) (nullable) */
static void
append_item(GString *out, const char *prefix, const char *name, char *text)
{
    if (text != NULL) {
        g_string_append_printf(out, "\n# %s%s\n%s\n", prefix, name, g_strchomp(text));
    }
    g_free(text);
}

static void
append_files(GString *out, const ReportMask *mask, GHashTable *tree, const char *pattern,
             const char *node)
{
    g_autoptr(GPtrArray) paths = q_sorted_keys(tree);
    g_autoptr(GString) own = g_string_new(pattern);

    g_string_replace(own, "NODE", node, 1);
    for (guint i = 0; i < paths->len; i++) {
        const char *path = paths->pdata[i];

        if (fnmatch(own->str, path, FNM_PATHNAME) == 0) {
            append_item(out, "cat " Q_PVE_DIR "/", path,
                        report_mask_config(mask, path, g_hash_table_lookup(tree, path)));
        }
    }
}

char *
report_node_text(Ops *ops, bool with_cluster)
{
    int64_t deadline_ms = ops->is_cli ? INT64_MAX : q_clock_mono_ms() + REQUEST_MS;
    g_autoptr(GError) error = NULL;
    CfsClient *cfs = with_cluster ? ops_cfs(ops, &error) : NULL;
    g_autoptr(GHashTable) tree = cfs != NULL ? cfs_snapshot(cfs, NULL, &error) : NULL;
    g_autoptr(ReportMask) mask = report_mask_new(tree);
    g_autoptr(GHashTable) commands = run_commands(with_cluster, deadline_ms);
    GString *out = g_string_new(NULL);

    for (const Section *section = sections; section < sections + G_N_ELEMENTS(sections);
         section++) {
        g_string_append_printf(out, "\n==== %s ====\n", section->title);
        if (!with_cluster && !section->is_public) {
            g_string_append(out, "\nOnly root@pam can see this section.\n");
            continue;
        }
        for (const char *const *line = section->commands; *line != NULL; line++) {
            const Command *command = g_hash_table_lookup(commands, *line);

            append_item(out, "", *line, report_mask_log(mask, command->output));
        }
        if (section->host_file != NULL) {
            g_autofree char *text = q_file_read_or_empty(section->host_file);

            append_item(out, "cat ", section->host_file, report_mask_host_file(mask, text));
        }
        if (section->files != NULL && error != NULL) {
            g_string_append_printf(out, "\nERROR: cannot read " Q_PVE_DIR ": %s\n", error->message);
        }
        for (const char *const *file = section->files;
             tree != NULL && file != NULL && *file != NULL; file++) {
            append_files(out, mask, tree, *file, ops->node);
        }
    }
    return g_string_free(out, FALSE);
}
