#include "cfs/daemon/propagate.h"
#include <gio/gio.h>
#include <string.h>
#include <unistd.h>
#include "cfs/core/config.h"
#include "cfs/daemon/fallback.h"
#include "cluster/corosync_conf.h"
#include "cluster/corosync_file.h"
#include "cluster/votequorum.h"
#include "sys/file.h"
#include "sys/log.h"
#include "sys/process.h"

enum {
    RELOAD_AFTER_US = 1000000, /* by then the others have their file too */
    RELOAD_MS = 30000,
    MAKE_UP_AFTER_MS = 5000, /* for a reload that did not come, */
    MAKE_UP_STEP_MS = 250,   /* and so much later by node id: one is enough */
};

#define TREE_PATH "corosync.conf"

struct CfsPropagate {
    CfsHost *host;
    char *path;
    bool running;
    _Atomic bool again; /* it changed once more meanwhile */
    bool reload;        /* the change was made here */
    guint make_up_source;
    CfsFallback fallback; /* the thread's while it is running */
};

/* ------------------------------------------------------------------ in the thread */

typedef struct {
    char *path;
    char *text;
    CfsFallback *fallback;
    const _Atomic bool *is_outdated;
    bool reload;
    bool owes_reload; /* it is left to the next job */
    bool make_up;     /* the file has long been there: reload if Corosync has not */
} Job;

static void
job_free(gpointer data)
{
    Job *job = data;

    g_free(job->path);
    g_free(job->text);
    g_free(job);
}

/* Whether the host gets the tree's file; says why not where that is no matter of course. */
static bool
is_newer(const Job *job, const char *present)
{
    g_autoptr(CorosyncConf) ours = corosync_conf_parse(job->text, NULL);
    g_autoptr(CorosyncConf) theirs = present != NULL ? corosync_conf_parse(present, NULL) : NULL;
    int64_t version = ours != NULL ? corosync_conf_version(ours) : 0;
    int64_t host_version = theirs != NULL ? corosync_conf_version(theirs) : 0;

    if (version == 0 || g_strcmp0(job->text, present) == 0) {
        return false;
    }
    if (version < host_version) {
        q_warn("'%s' has version %" G_GINT64_FORMAT ", but the cluster's file has %" G_GINT64_FORMAT
               ": not replacing it",
               job->path, host_version, version);
        return false;
    }
    return true;
}

static bool
is_unread(const Job *job, const char *present)
{
    g_autoptr(CorosyncConf) conf =
        g_strcmp0(job->text, present) == 0 ? corosync_conf_parse(present, NULL) : NULL;
    uint64_t running = conf != NULL ? cluster_running_version() : 0;

    return running > 0 && running < (uint64_t)corosync_conf_version(conf);
}

static void
reload_all(void)
{
    const char *argv[] = { "corosync-cfgtool", "-R", NULL };
    g_autoptr(GError) error = NULL;

    if (!q_run_ok(argv, &(QRunOptions){ .timeout_ms = RELOAD_MS }, NULL, &error)) {
        q_warn(
            "Corosync did not reload corosync.conf (%s); its log has the cause. If it cannot "
            "apply the change while it runs, as with a new link address, " COROSYNC_RESTART_ADVICE,
            error->message);
    }
}

static void
propagate_thread(GTask *task, gpointer source, gpointer data, GCancellable *cancellable)
{
    Job *job = data;
    g_autofree char *present = q_file_read(job->path, TREE_FILE_MAX, NULL, NULL);
    g_autoptr(GError) error = NULL;
    bool newer = is_newer(job, present);
    /* quorate-apid has fetched it from a peer, and restarts Corosync. */
    if (!newer && g_strcmp0(present, job->text) != 0 && corosync_file_is_committed(present)) {
        cfs_fallback_expect_start(job->fallback, present);
    }
    /* A new file must not wait for Corosync to respond, as the reload follows within a second. */
    bool runs = (job->make_up || !newer) && cfs_fallback_observe(job->fallback, job->path, present);
    g_autofree char *text =
        newer || (!runs && present != NULL)
            ? cfs_fallback_choose(job->fallback, newer ? job->text : present, present)
            : NULL;

    if (text != NULL && g_strcmp0(text, present) != 0) {
        if (!(g_str_equal(text, job->text)
                  ? corosync_file_install(job->path, text, &error)
                  : q_file_write_atomic(job->path, text, strlen(text), 0644, &error))) {
            q_err("cannot write corosync.conf to the host: %s", error->message);
        } else {
            q_notice("updated '%s' from the cluster's file", job->path);
        }
        g_autofree char *advice = corosync_conf_restart_advice(present, text);
        if (error == NULL && advice != NULL) {
            q_warn("%s", advice);
        }
        if (error == NULL && job->reload && present != NULL) {
            g_usleep(RELOAD_AFTER_US);
            /* The other nodes already have a newer file, and would load another node list. */
            job->owes_reload = *job->is_outdated;
            if (!job->owes_reload) {
                reload_all();
            }
        }
    } else if ((job->make_up || job->reload) && is_unread(job, present)) {
        q_notice("Corosync still runs with an older '%s': reloading it", job->path);
        reload_all();
    }
    g_task_return_boolean(task, TRUE);
}

/* ------------------------------------------------------------------ in the main loop */

static void begin_job(CfsPropagate *propagate, bool make_up);

static gboolean
on_make_up(gpointer data)
{
    CfsPropagate *propagate = data;

    propagate->make_up_source = 0;
    begin_job(propagate, true);
    return G_SOURCE_REMOVE;
}

static void
on_finished(GObject *source, GAsyncResult *result, gpointer data)
{
    CfsPropagate *propagate = data;
    const Job *job = g_task_get_task_data(G_TASK(result));

    propagate->running = false;
    if (propagate->again) {
        propagate->again = false;
        propagate->reload = propagate->reload || job->owes_reload;
        begin_job(propagate, false);
    } else if (!job->make_up
               || (!propagate->fallback.has_run && propagate->fallback.failed == NULL)) {
        guint turn = cfs_host_node_id(propagate->host) % CONFIG_VOTERS_MAX;
        propagate->make_up_source =
            g_timeout_add(MAKE_UP_AFTER_MS + turn * MAKE_UP_STEP_MS, on_make_up, propagate);
    }
}

static void
begin_job(CfsPropagate *propagate, bool make_up)
{
    const TreeEntry *entry = tree_lookup(cfs_host_tree(propagate->host), TREE_PATH);

    g_clear_handle_id(&propagate->make_up_source, g_source_remove);
    if (propagate->running) {
        propagate->again = true;
        return;
    }
    if (entry == NULL || entry->type != TREE_FILE || tree_entry_size(entry) == 0) {
        return;
    }
    gsize length;
    const char *text = g_bytes_get_data(entry->data, &length);
    Job *job = g_new0(Job, 1);
    job->path = g_strdup(propagate->path);
    job->text = g_strndup(text, length);
    job->reload = propagate->reload;
    job->fallback = &propagate->fallback;
    job->is_outdated = &propagate->again;
    job->make_up = make_up;
    propagate->reload = false;
    propagate->running = true;
    g_autoptr(GTask) task = g_task_new(NULL, NULL, on_finished, propagate);
    g_task_set_task_data(task, job, job_free);
    g_task_run_in_thread(task, propagate_thread);
}

void
cfs_propagate_look(CfsPropagate *propagate)
{
    begin_job(propagate, false);
}

void
cfs_propagate_visible(CfsPropagate *propagate, const ReplicaEffect *effect)
{
    bool touched = effect->visible.all;

    for (guint i = 0; !touched && i < effect->visible.paths->len; i++) {
        touched = strcmp(g_array_index(effect->visible.paths, VisiblePath, i).path, TREE_PATH) == 0;
    }
    if (!touched) {
        return;
    }
    const TreeEntry *entry = tree_lookup(cfs_host_tree(propagate->host), TREE_PATH);
    if (!effect->visible.all && entry != NULL
        && entry->writer == cfs_host_node_id(propagate->host)) {
        propagate->reload = true;
    }
    cfs_propagate_look(propagate);
}

CfsPropagate *
cfs_propagate_new(CfsHost *host, const char *path)
{
    CfsPropagate *propagate = g_new0(CfsPropagate, 1);

    propagate->host = host;
    propagate->path = g_strdup(path);
    cfs_propagate_look(propagate);
    return propagate;
}

void
cfs_propagate_free(CfsPropagate *propagate)
{
    if (propagate == NULL) {
        return;
    }
    propagate->again = false;
    while (propagate->running) {
        g_main_context_iteration(NULL, TRUE);
    }
    g_clear_handle_id(&propagate->make_up_source, g_source_remove);
    g_free(propagate->fallback.failed);
    g_free(propagate->path);
    g_free(propagate);
}
