#include "storage/node/pump.h"
#include <errno.h>
#include <fcntl.h>
#include <unistd.h>

enum { PIPE_BYTES = 1024 * 1024 };

struct StoragePump {
    StoragePumpFunc func;
    gpointer data;
    int tool_fd, own_fd;
    GThread *thread;
    GError *error;
};

static gpointer
run_tool(gpointer data)
{
    StoragePump *pump = data;
    bool ok = pump->func(pump->tool_fd, pump->data, &pump->error);

    close(pump->tool_fd);
    return GINT_TO_POINTER(ok);
}

StoragePump *
storage_pump_new(StoragePumpWay way, StoragePumpFunc func, gpointer data, GError **error)
{
    bool writes = way == STORAGE_PUMP_WRITES;
    int fds[2];

    if (pipe2(fds, O_CLOEXEC) != 0) {
        q_set_error_errno(error, errno, "cannot create a pipe");
        return NULL;
    }
    fcntl(fds[0], F_SETPIPE_SZ, PIPE_BYTES); /* a small one is only slower */
    StoragePump *pump = g_new0(StoragePump, 1);
    *pump = (StoragePump){ func, data, .tool_fd = fds[writes], .own_fd = fds[!writes] };
    pump->thread = g_thread_new("pump", run_tool, pump);
    return pump;
}

int
storage_pump_fd(const StoragePump *pump)
{
    return pump->own_fd;
}

bool
storage_pump_end(StoragePump *pump, GError **error)
{
    close(pump->own_fd);
    bool ok = g_thread_join(pump->thread) != NULL;

    if (pump->error != NULL) {
        g_propagate_error(error, pump->error);
    }
    g_free(pump);
    return ok;
}
