#include "cfs/fuse/mount_priv.h"
#include "cfs/client/corosync_test.h"
#include "cfs/host/guard.h"
#include "cluster/corosync_conf.h"

/* Corosync's own check of an edited corosync.conf. The main loop must not wait for it. */

typedef struct {
    CfsMount *mount;
    GBytes *content;
    void (*done)(int errnum, gpointer data);
    gpointer data;
} ConfTest;

static void
test_thread(GTask *task, gpointer source, gpointer data, GCancellable *cancellable)
{
    gsize length;
    const char *bytes = g_bytes_get_data(((ConfTest *)data)->content, &length);
    g_autofree char *text = g_strndup(length > 0 ? bytes : "", length);
    GError *error = NULL;

    /* Our own check comes first, as its messages are more exact. */
    if (corosync_conf_check_change(NULL, text, NULL, NULL, &error) && corosync_test(text, &error)) {
        g_task_return_boolean(task, TRUE);
    } else {
        q_prefix_error(&error, "refusing to change '" CFS_GUARDED_PATH "': ");
        g_task_return_error(task, error);
    }
}

static void
on_tested(GObject *source, GAsyncResult *result, gpointer data)
{
    g_autofree ConfTest *test = data;
    g_autoptr(GError) error = NULL;

    if (g_task_propagate_boolean(G_TASK(result), &error)) {
        test->mount->tested_conf = test->content;
        test->done(0, test->data);
        test->mount->tested_conf = NULL;
    } else if (!g_error_matches(error, G_IO_ERROR, G_IO_ERROR_CANCELLED)) {
        test->done(mount_refused(error), test->data);
    }
    g_bytes_unref(test->content);
}

void
mount_test_conf(CfsMount *mount, GBytes *content, void (*done)(int errnum, gpointer data),
                gpointer data)
{
    ConfTest *test = g_new(ConfTest, 1);

    *test = (ConfTest){ mount, g_bytes_ref(content), done, data };
    mount->unmounted = mount->unmounted != NULL ? mount->unmounted : g_cancellable_new();
    g_autoptr(GTask) task = g_task_new(NULL, mount->unmounted, on_tested, test);
    g_task_set_task_data(task, test, NULL);
    g_task_run_in_thread(task, test_thread);
}

/* The test needs the cluster's key, which a node may not have before its first corosync.conf. */
bool
mount_conf_is_tested(const CfsMount *mount, GBytes *content)
{
    return !mount->corosync || tree_lookup(mount_tree(mount), CFS_GUARDED_PATH) == NULL
           || (mount->tested_conf != NULL && g_bytes_equal(mount->tested_conf, content));
}
