#include "cfs/daemon/fallback.h"
#include <string.h>
#include <sys/stat.h>
#include "cfs/client/corosync_test.h"
#include "cfs/core/tree.h"
#include "cluster/corosync_conf.h"
#include "cluster/corosync_file.h"
#include "cluster/votequorum.h"
#include "sys/clock.h"
#include "sys/file.h"
#include "sys/log.h"
#include "sys/paths.h"
#include "sys/record.h"

#define SAVED_FILE Q_STATE_DIR "/corosync.conf.started"
#define PID_FILE "/run/corosync.pid"

enum { COROSYNC_START_MS = 30000 };

static bool
is_older_than_corosync(const char *path)
{
    struct stat file, pid;

    return stat(path, &file) == 0 && stat(PID_FILE, &pid) == 0 && file.st_mtime < pid.st_mtime;
}

/* An earlier cluster can have had the same name and members. */
static char *
read_saved(void)
{
    return q_records_predate_cluster(Q_STATE_DIR, SAVED_FILE)
               ? NULL
               : q_file_read(SAVED_FILE, TREE_FILE_MAX, NULL, NULL);
}

static void
save_if_valid(const char *text)
{
    g_autoptr(GError) error = NULL;

    if (corosync_test(text, NULL)
        && !q_file_write_atomic(SAVED_FILE, text, strlen(text), 0600, &error)) {
        q_warn("continuing without a fallback for corosync.conf: %s", error->message);
    }
}

void
cfs_fallback_expect_start(CfsFallback *fallback, const char *text)
{
    int64_t version = corosync_text_version(text);

    if (version != fallback->expected && (int64_t)cluster_running_version() == 0) {
        g_free(fallback->failed);
        *fallback = (CfsFallback){ .expected = version };
    }
}

bool
cfs_fallback_observe(CfsFallback *fallback, const char *path, const char *present)
{
    int64_t running = (int64_t)cluster_running_version();
    g_autofree char *saved = read_saved();

    fallback->began_ms = fallback->began_ms != 0 ? fallback->began_ms : q_clock_mono_ms();
    fallback->has_run = fallback->has_run || running > 0;
    if (running > 0 && g_strcmp0(present, fallback->failed) == 0) {
        g_clear_pointer(&fallback->failed, g_free); /* it was only late */
    }
    if (present == NULL || g_strcmp0(present, saved) == 0
        || g_str_has_prefix(present, COROSYNC_FALLBACK_MARK)) {
        return running > 0;
    }
    /* Starting this daemon also starts Corosync. Some mistakes pass its test. */
    if (!fallback->has_run && fallback->failed == NULL
        && q_clock_mono_ms() - fallback->began_ms > COROSYNC_START_MS) {
        fallback->failed = g_strdup(present);
    }
    /* After a join, the file that it started with is of no use: the reloaded one replaces it. */
    if (running > 0 && running == corosync_text_version(present)
        && (is_older_than_corosync(path) || !corosync_text_same_members(present, saved))) {
        save_if_valid(present);
    }
    return running > 0;
}

/* A starting Corosync exits if another node has a higher config_version, so @good gets that of
 * @wanted. Returns: (transfer full) (nullable) */
static char *
stand_in(const CfsFallback *fallback, const char *good, const char *wanted)
{
    if (!corosync_text_same_members(good, wanted) || g_strcmp0(good, fallback->failed) == 0) {
        return NULL;
    }
    size_t marked =
        g_str_has_prefix(good, COROSYNC_FALLBACK_MARK) ? strlen(COROSYNC_FALLBACK_MARK) : 0;
    g_autoptr(CorosyncConf) conf = corosync_conf_parse(good + marked, NULL);
    g_autofree char *version = g_strdup_printf("%" G_GINT64_FORMAT, corosync_text_version(wanted));

    corosync_conf_set(conf, "totem", "config_version", version);
    g_autofree char *text = corosync_conf_text(conf);
    return corosync_test(text, NULL) ? g_strconcat(COROSYNC_FALLBACK_MARK, text, NULL) : NULL;
}

char *
cfs_fallback_choose(const CfsFallback *fallback, const char *wanted, const char *present)
{
    g_autofree char *saved = read_saved();
    g_autoptr(GError) error = NULL;

    if (g_strcmp0(wanted, saved) == 0
        || (!corosync_text_same_members(wanted, present)
            && !corosync_text_same_members(wanted, saved))) {
        return g_strdup(wanted);
    }
    /* The membership has changed so recently that @present was not observed yet. */
    if (!corosync_text_same_members(wanted, saved) && g_strcmp0(present, wanted) != 0
        && g_strcmp0(present, fallback->failed) != 0) {
        save_if_valid(present);
    }
    if (g_strcmp0(wanted, fallback->failed) == 0) {
        q_set_error(&error, Q_ERROR_INVALID, "Corosync did not start within %d s",
                    COROSYNC_START_MS / 1000);
    } else if (corosync_test(wanted, &error) || error->code != Q_ERROR_INVALID) {
        return g_strdup(wanted);
    }
    char *text = stand_in(fallback, present, wanted);
    text = text != NULL ? text : stand_in(fallback, saved, wanted);
    if (text != NULL && g_strcmp0(text, present) != 0) {
        q_err("using the last working corosync.conf instead of the cluster's: %s", error->message);
    }
    return text != NULL ? text : g_strdup(wanted);
}
