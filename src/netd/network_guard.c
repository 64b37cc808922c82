#include "netd/network_guard.h"
#include <glib-unix.h>
#include <sys/inotify.h>
#include <unistd.h>
#include "netdev/interfaces_file.h"
#include "sys/log.h"
#include "sys/service.h"

enum { RETRY_MS = 1000, EVENTS_BYTES = 4096 };

typedef struct {
    int inotify;
    guint inotify_source; /* 0: the timer polls instead */
    guint timer_source, child_source;
    bool failed; /* the last child */
} Guard;

static void check(Guard *guard);

static gboolean
on_timer(gpointer data)
{
    Guard *guard = data;

    guard->timer_source = 0;
    check(guard);
    return G_SOURCE_REMOVE;
}

static void
on_child_exit(GPid pid, int status, gpointer data)
{
    Guard *guard = data;

    guard->child_source = 0;
    guard->failed = status != 0;
}

static void
spawn(Guard *guard)
{
    /* In a scope of its own, a DHCP client that the rollback starts survives a restart of netd. */
    const char *scoped[] = { "systemd-run", "--scope", "--quiet",
                             "--collect",   "quorate", INTERFACES_GUARD_COMMAND,
                             NULL };
    const char *plain[] = { "quorate", INTERFACES_GUARD_COMMAND, NULL };
    const char **argv = q_service_has_systemd() && !guard->failed ? scoped : plain;
    g_autoptr(GError) error = NULL;
    GPid pid;

    guard->failed =
        !g_spawn_async(NULL, (char **)argv, NULL, G_SPAWN_SEARCH_PATH | G_SPAWN_DO_NOT_REAP_CHILD,
                       NULL, NULL, &pid, &error);
    if (guard->failed) {
        q_warn("cannot guard the network change, retrying: %s", error->message);
    } else {
        guard->child_source = g_child_watch_add(pid, on_child_exit, guard);
    }
}

static void
check(Guard *guard)
{
    bool changing = access(INTERFACES_RECORD, F_OK) == 0;

    if (changing && guard->child_source == 0) {
        spawn(guard);
    }
    if ((changing || guard->inotify_source == 0) && guard->timer_source == 0) {
        guard->timer_source = g_timeout_add(RETRY_MS, on_timer, guard);
    }
}

static gboolean
on_inotify(int fd, GIOCondition condition, gpointer guard)
{
    char events[EVENTS_BYTES];

    if (read(fd, events, sizeof events) > 0) {
        check(guard);
    }
    return G_SOURCE_CONTINUE;
}

static gpointer
start(CfsClient *cfs)
{
    Guard *guard = g_new0(Guard, 1);
    g_autoptr(GError) error = NULL;

    if (access(INTERFACES_PREVIOUS, F_OK) == 0 && access(INTERFACES_RECORD, F_OK) != 0) {
        q_warn(
            "the node went down during a network change: restoring the previous " INTERFACES_FILE);
        if (!interfaces_file_restore(&error)) {
            q_err("%s", error->message);
        }
    }
    guard->inotify = inotify_init1(IN_NONBLOCK | IN_CLOEXEC);
    if (guard->inotify >= 0 && inotify_add_watch(guard->inotify, Q_RUN_DIR, IN_MOVED_TO) >= 0) {
        guard->inotify_source = g_unix_fd_add(guard->inotify, G_IO_IN, on_inotify, guard);
    }
    check(guard);
    return guard;
}

static void
on_changed(gpointer guard, const NetdChange *change)
{
    /* Nothing here depends on /etc/pve. */
}

static void
stop(gpointer state)
{
    Guard *guard = state;

    g_clear_handle_id(&guard->inotify_source, g_source_remove);
    g_clear_handle_id(&guard->timer_source, g_source_remove);
    g_clear_handle_id(&guard->child_source, g_source_remove);
    if (guard->inotify >= 0) {
        close(guard->inotify);
    }
    g_free(guard);
}

static const char *const prefixes[] = { NULL };

const NetdModule netd_network_guard_module = { prefixes, start, on_changed, NULL, stop };
