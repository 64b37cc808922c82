#include "cluster/stop_notice.h"
#include <corosync/corotypes.h>
#include <netinet/in.h>
#include <corosync/cfg.h>
#include <gio/gio.h>
#include <glib-unix.h>
#include "cluster/connect.h"

typedef struct {
    corosync_cfg_handle_t handle; /* 0: not connected */
    int fd;
} Connection;

struct ClusterStopNotice {
    ClusterStopFunc stopping;
    gpointer data;
    GCancellable *connecting;
    Connection connection;
    guint fd_source;
};

static _Thread_local ClusterStopNotice *dispatching; /* the library's callback has no context */

static void
close_connection(Connection *connection)
{
    if (connection->handle != 0) {
        corosync_cfg_finalize(connection->handle);
    }
    connection->handle = 0;
}

static void
connection_free(gpointer data)
{
    close_connection(data);
    g_free(data);
}

static void
on_shutdown(corosync_cfg_handle_t handle, corosync_cfg_shutdown_flags_t flags)
{
    dispatching->stopping(dispatching->data);
}

static gboolean
on_readable(gint fd, GIOCondition condition, gpointer data)
{
    ClusterStopNotice *notice = data;

    dispatching = notice;
    cs_error_t status = corosync_cfg_dispatch(notice->connection.handle, CS_DISPATCH_ALL);
    dispatching = NULL;
    if (status == CS_OK || status == CS_ERR_TRY_AGAIN) {
        return G_SOURCE_CONTINUE;
    }
    notice->fd_source = 0;
    close_connection(&notice->connection);
    return G_SOURCE_REMOVE;
}

/* In a thread: the library waits for a stopped Corosync. */
static void
connect_thread(GTask *task, gpointer source, gpointer data, GCancellable *cancellable)
{
    Connection *connection = data;
    corosync_cfg_callbacks_t callbacks = { on_shutdown };
    corosync_cfg_handle_t handle;

    if (CLUSTER_CONNECT(corosync_cfg_initialize(&handle, &callbacks)) == CS_OK) {
        connection->handle = handle;
        if (corosync_cfg_trackstart(handle, 0) != CS_OK
            || corosync_cfg_fd_get(handle, &connection->fd) != CS_OK) {
            close_connection(connection);
        }
    }
    g_task_return_boolean(task, TRUE);
}

static void
on_connected(GObject *source, GAsyncResult *result, gpointer data)
{
    ClusterStopNotice *notice = data;
    Connection *connection = g_task_get_task_data(G_TASK(result));

    /* The task fails if the notice was freed meanwhile. */
    if (!g_task_propagate_boolean(G_TASK(result), NULL) || connection->handle == 0) {
        return;
    }
    notice->connection = *connection;
    connection->handle = 0;
    notice->fd_source =
        g_unix_fd_add(connection->fd, G_IO_IN | G_IO_HUP | G_IO_ERR, on_readable, notice);
}

ClusterStopNotice *
cluster_stop_notice_new(ClusterStopFunc stopping, gpointer data)
{
    ClusterStopNotice *notice = g_new0(ClusterStopNotice, 1);

    *notice = (ClusterStopNotice){ stopping, data, .connecting = g_cancellable_new() };
    g_autoptr(GTask) task = g_task_new(NULL, notice->connecting, on_connected, notice);
    g_task_set_task_data(task, g_new0(Connection, 1), connection_free);
    g_task_run_in_thread(task, connect_thread);
    return notice;
}

void
cluster_stop_notice_free(ClusterStopNotice *notice)
{
    if (notice == NULL) {
        return;
    }
    g_cancellable_cancel(notice->connecting);
    g_object_unref(notice->connecting);
    g_clear_handle_id(&notice->fd_source, g_source_remove);
    close_connection(&notice->connection);
    g_free(notice);
}
