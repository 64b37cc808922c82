/* quorate-cfsd: the cluster filesystem at /etc/pve. */
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include "cfs/daemon/serve.h"
#include "cfs/store/export.h"
#include "cfs/store/store.h"
#include "sys/fd.h"
#include "sys/log.h"
#include "sys/paths.h"
#include "sys/realtime.h"
#include "sys/record.h"
#include "sys/version.h"

enum {
    PRIORITY = 99
}; /* as Corosync, which otherwise turns its ring while we wait for a processor */

static gboolean foreground, debug, local, show_version, check_format;
static char *export_path;

static const GOptionEntry options[] = {
    { "foreground", 'f', 0, G_OPTION_ARG_NONE, &foreground, "Stay in the foreground", NULL },
    { "debug", 'd', 0, G_OPTION_ARG_NONE, &debug, "Log debug messages", NULL },
    { "local", 'l', 0, G_OPTION_ARG_NONE, &local,
      "Ignore corosync.conf and run as a single, writable node; changes are lost when this node "
      "rejoins its cluster",
      NULL },
    { "check-format", 0, 0, G_OPTION_ARG_NONE, &check_format,
      "Only check that the database is not from a newer release", NULL },
    { "export", 0, G_OPTION_FLAG_HIDDEN, G_OPTION_ARG_FILENAME, &export_path, NULL, NULL },
    { "version", 0, 0, G_OPTION_ARG_NONE, &show_version, "Print the version", NULL },
    { NULL },
};

static int
print_export(void)
{
    g_autoptr(GError) error = NULL;
    g_autoptr(GVariant) files = cfs_export(export_path, &error);

    if (files == NULL) {
        fprintf(stderr, "%s\n", error->message);
        return EXIT_FAILURE;
    }
    size_t size = g_variant_get_size(files);
    bool written = size == 0 || fwrite(g_variant_get_data(files), 1, size, stdout) == size;
    return written && fflush(stdout) == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}

int
main(int argc, char **argv)
{
    g_autoptr(GOptionContext) context = g_option_context_new("- the cluster filesystem");
    g_autoptr(GError) error = NULL;
    CfsDaemonSetup setup = {
        .host = { .folder = Q_DB_DIR,
                  .corosync = true,
                  .suspect_path = Q_RUN_DIR "/disk-suspect",
                  .shown_path = Q_RUN_DIR "/cfs-shown",
                  .check_all_invariants = g_getenv("QUORATE_CHECK_INVARIANTS") != NULL },
        .socket = Q_CFS_SOCKET,
        .mountpoint = Q_PVE_DIR,
        .conf_path = "/etc/corosync/corosync.conf",
        .watches_disk = true,
    };

    g_option_context_add_main_entries(context, options, NULL);
    if (!g_option_context_parse(context, &argc, &argv, &error)) {
        fprintf(stderr, "%s\n", error->message);
        return 255;
    }
    if (show_version) {
        puts(q_version());
        return EXIT_SUCCESS;
    }
    if (check_format) {
        if (store_file_check_format(Q_DB_DIR "/config.db", &error)) {
            return EXIT_SUCCESS;
        }
        fprintf(stderr, "%s\n", error->message);
        return Q_EXIT_NEWER_DATA;
    }
    if (export_path != NULL) {
        return print_export();
    }
    int ready = foreground ? -1 : cfs_into_background();
    umask(027);
    q_raise_file_limit();
    q_log_init("quorate-cfsd");
    q_log_debug_enable(debug);
    q_realtime_exempt_pools();
    q_realtime_enter(PRIORITY);
    if (local) {
        q_warn("local mode: changes made now are lost when this node rejoins its cluster");
    }
    setup.host.local = local;
    return cfs_serve(&setup, ready);
}
