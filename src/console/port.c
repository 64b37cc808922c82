#include "console/port.h"
#include <errno.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>
#include "sys/cluster_time.h"
#include "sys/fd.h"
#include "sys/file.h"
#include "sys/paths.h"

#define FOLDER Q_RUN_DIR "/console"
#define DENIED '-'
#define FAILED '!'

enum { FAREWELL_MAX_BYTES = 4096, LEFT_BEHIND_S = 90 };

static char *
folder_of(int port)
{
    return g_strdup_printf(FOLDER "/%d", port);
}

char *
console_socket(int port, const char *user, const char *path)
{
    g_autofree char *whose = g_strdup_printf("%s:%s", user, path);
    g_autofree char *name = g_compute_checksum_for_string(G_CHECKSUM_SHA1, whose, -1);

    return g_strdup_printf(FOLDER "/%d/%s", port, name);
}

/* Whoever had reserved it died: a living one gives it back when its time is over. To knock would
 * be to come in as its client. */
static bool
clear_if_left_behind(const char *folder)
{
    struct stat info;

    if (stat(folder, &info) != 0 || q_clock_system_s() - info.st_mtime <= LEFT_BEHIND_S) {
        return false;
    }
    return q_dir_remove(folder);
}

int
console_port_take(GError **error)
{
    if (!q_file_make_dir(FOLDER, 0700, error)) {
        return 0;
    }
    for (int port = CONSOLE_PORT_FIRST; port <= CONSOLE_PORT_LAST; port++) {
        g_autofree char *folder = folder_of(port);
        if (mkdir(folder, 0700) == 0
            || (errno == EEXIST && clear_if_left_behind(folder) && mkdir(folder, 0700) == 0)) {
            return port;
        }
    }
    q_set_error(error, Q_ERROR_FULL, "all %d consoles of this node are in use",
                CONSOLE_PORT_LAST - CONSOLE_PORT_FIRST + 1);
    return 0;
}

int
console_socket_listen(const char *path, GError **error)
{
    int fd = q_unix_listen(path);

    if (fd < 0) {
        q_set_error_errno(error, errno, "cannot listen on %s", path);
    }
    return fd;
}

void
console_socket_release(const char *path)
{
    g_autofree char *folder = g_path_get_dirname(path);

    unlink(path);
    rmdir(folder);
}

bool
console_socket_is_awaited(const char *path)
{
    g_autofree char *folder = g_path_get_dirname(path);

    return access(folder, F_OK) == 0;
}

/* ------------------------------------------------------------------ the end */

/* Not in the port's folder: the port is free for others as soon as the client has come. */
static char *
farewell_of(const char *path)
{
    g_autofree char *name = g_strdup(path + strlen(FOLDER "/"));

    return g_strdup_printf(FOLDER "/%s.why", g_strdelimit(name, "/", '-'));
}

void
console_farewell_put(const char *path, const GError *why)
{
    g_autofree char *file = farewell_of(path);
    bool denied = g_error_matches(why, Q_ERROR, Q_ERROR_DENIED)
                  || g_error_matches(why, Q_ERROR, Q_ERROR_UNAUTHENTICATED);
    g_autofree char *text = g_strdup_printf("%c%s", denied ? DENIED : FAILED, why->message);

    Q_BEST_EFFORT(q_file_write_atomic(file, text, strlen(text), 0600, NULL));
}

char *
console_farewell_take(const char *path, bool *denied)
{
    g_autofree char *file = farewell_of(path);
    g_autofree char *text = q_file_read(file, FAREWELL_MAX_BYTES, NULL, NULL);

    if (text == NULL || *text == '\0') {
        return NULL;
    }
    unlink(file);
    *denied = *text == DENIED;
    return g_strdup(text + 1);
}
