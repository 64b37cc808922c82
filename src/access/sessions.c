#include "access/sessions.h"
#include <string.h>
#include <unistd.h>
#include "access/core/ended_sessions.h"
#include "access/keys.h"
#include "sys/clock.h"
#include "sys/file.h"
#include "sys/log.h"
#include "sys/paths.h"

#define UNPUBLISHED_FILE Q_STATE_DIR "/ended-sessions"

constexpr size_t FILE_MAX_BYTES = 1 << 20;

/* Requests take this lock, so it is never held during I/O. */
static GMutex known_mutex;
static EndedSessions *known; /* only grows, until its entries expire */
static gint is_loaded;

static GMutex unpublished_mutex;
static char *unpublished; /* nullptr: not read yet. The file may be behind, if the disk is full */

static char *
read_or_empty(const char *path)
{
    char *text = q_file_read(path, FILE_MAX_BYTES, nullptr, nullptr);

    return text != nullptr ? text : g_strdup("");
}

static void
add_known(const char *text)
{
    g_autoptr(GMutexLocker) locker = g_mutex_locker_new(&known_mutex);

    if (known == nullptr) {
        known = ended_sessions_new();
    }
    ended_sessions_merge(known, text, 0);
    ended_sessions_prune(known, q_clock_wall_s());
}

static bool
is_known(const char *user, const char *session, int64_t issued_s)
{
    g_autoptr(GMutexLocker) locker = g_mutex_locker_new(&known_mutex);

    return known != nullptr && ended_sessions_has(known, user, session, issued_s);
}

void
sessions_reload(void)
{
    /* In this order, because an entry moves from the first file to the second. */
    g_autofree char *own = read_or_empty(UNPUBLISHED_FILE);
    bool was_mounted = keys_are_readable(nullptr);
    g_autofree char *cluster = read_or_empty(Q_PVE_DIR "/" SESSIONS_FILE);

    add_known(own);
    add_known(cluster);
    g_atomic_int_set(&is_loaded, was_mounted && keys_are_readable(nullptr));
}

bool
sessions_check(const Ticket *ticket, GError **error)
{
    if (!g_atomic_int_get(&is_loaded)) {
        sessions_reload();
    }
    return !is_known(ticket->data, ticket->session, ticket->made_at_s)
           || q_set_error(error, Q_ERROR_UNAUTHENTICATED, "permission denied - invalid PVE ticket");
}

bool
sessions_has_ended(const char *user, const char *session)
{
    return is_known(user, session, INT64_MAX);
}

static GMutexLocker *
lock_unpublished(void)
{
    GMutexLocker *locker = g_mutex_locker_new(&unpublished_mutex);

    if (unpublished == nullptr) {
        unpublished = read_or_empty(UNPUBLISHED_FILE);
    }
    return locker;
}

void
sessions_end(const Ticket *ticket)
{
    if (!sessions_check(ticket, nullptr)) {
        return;
    }
    g_autoptr(GMutexLocker) locker = lock_unpublished();
    g_autoptr(EndedSessions) ended = ended_sessions_new();
    g_autoptr(GError) error = nullptr;
    int64_t now_s = q_clock_wall_s();

    ended_sessions_merge(ended, unpublished, 0);
    ended_sessions_add(ended, ticket->data, ticket->session, MAX(now_s, ticket->made_at_s));
    ended_sessions_prune(ended, now_s);
    g_free(unpublished);
    unpublished = ended_sessions_text(ended);
    add_known(unpublished);
    if (!q_file_write_atomic(UNPUBLISHED_FILE, unpublished, strlen(unpublished), 0600, &error)) {
        q_warn("keeping the logout of '%s' in memory only: %s", ticket->data, error->message);
    }
}

/* The other nodes may have renewed the tickets until now, so the entries get today's time. */
static char *
add_to_cluster(const char *text, gpointer own, GError **error)
{
    g_autoptr(EndedSessions) ended = ended_sessions_new();
    int64_t now_s = q_clock_wall_s();

    ended_sessions_merge(ended, text, 0);
    ended_sessions_merge(ended, own, now_s);
    ended_sessions_prune(ended, now_s);
    return ended_sessions_text(ended);
}

bool
sessions_publish(CfsClient *cfs, GError **error)
{
    g_autoptr(GMutexLocker) locker = lock_unpublished();
    g_autofree char *own = g_strdup(unpublished);

    if (*own == '\0') {
        return true;
    }
    g_clear_pointer(&locker, g_mutex_locker_free);
    if (!cfs_modify(cfs, SESSIONS_FILE, add_to_cluster, own, error)) {
        return false;
    }
    locker = lock_unpublished();
    if (strcmp(own, unpublished) == 0) { /* otherwise, another logout is about to publish */
        *unpublished = '\0';
        unlink(UNPUBLISHED_FILE);
    }
    return true;
}
