#include <errno.h>
#include <gio/gio.h>
#include <poll.h>
#include <unistd.h>
#include "storage/plugins/changes_priv.h"
#include "sys/process.h"

enum { POLL_MS = 50, BUFFER_BYTES = 256 * 1024 };

typedef struct {
    const char *const *argv;
    int must_stop; /* atomic */
} Tool;

static bool
may_continue(const char *out, gpointer data)
{
    Tool *tool = data;

    return !g_atomic_int_get(&tool->must_stop);
}

static bool
run_tool(int fd, gpointer data, GError **error)
{
    Tool *tool = data;
    QRunOptions options = {
        .output_fd = fd, .tick = may_continue, .tick_ms = POLL_MS, .data = tool
    };

    return q_run_ok(tool->argv, &options, NULL, error);
}

bool
storage_changes_are_wanted(GError **error)
{
    return !g_cancellable_is_cancelled(g_cancellable_get_current())
           || q_set_error(error, Q_ERROR_BUSY, "cancelled");
}

static bool
read_to_end(int fd, StorageFeed feed, gpointer parser, GError **error)
{
    g_autofree uint8_t *buffer = g_malloc(BUFFER_BYTES);

    while (storage_changes_are_wanted(error)) {
        if (poll(&(struct pollfd){ fd, POLLIN }, 1, POLL_MS) <= 0) {
            continue;
        }
        ssize_t length = read(fd, buffer, BUFFER_BYTES);
        if (length == 0) {
            return true;
        }
        if (length < 0 && errno != EINTR) {
            return q_set_error_errno(error, errno, "cannot read the stream");
        }
        if (length > 0 && !feed(parser, buffer, length, error)) {
            return false;
        }
    }
    return false;
}

bool
storage_changes_read(const char *const *argv, StorageFeed feed, gpointer parser, GError **error)
{
    Tool tool = { argv };
    StoragePump *pump = storage_pump_new(STORAGE_PUMP_WRITES, run_tool, &tool, error);

    if (pump == NULL) {
        return false;
    }
    bool ok = read_to_end(storage_pump_fd(pump), feed, parser, error);
    g_atomic_int_set(&tool.must_stop, !ok);
    return storage_pump_end(pump, ok ? error : NULL) && ok;
}

bool
storage_changes_pump(StoragePumpFunc func, gpointer data, StorageFeed feed, gpointer parser,
                     GError **error)
{
    StoragePump *pump = storage_pump_new(STORAGE_PUMP_WRITES, func, data, error);
    bool ok = pump != NULL && read_to_end(storage_pump_fd(pump), feed, parser, error);

    return pump != NULL && storage_pump_end(pump, ok ? error : NULL) && ok;
}
