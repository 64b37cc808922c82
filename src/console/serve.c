#include "console/serve_priv.h"
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <pty.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>
#include "console/terminal.h"
#include "sys/fd.h"

enum {
    PIECE_BYTES = 64 * 1024,
    GREETING_MAX = 1024,
    GREETING_MS = 10000,
    COLUMNS = 80,
    ROWS = 20,
    END_TRIES = 40,
    END_STEP_US = 50000
};

/* ------------------------------------------------------------------ the client comes */

static int
accept_one(const char *door, GError **error)
{
    int listener = console_socket_listen(door, error);

    if (listener < 0) {
        return -1;
    }
    struct pollfd ready = { .fd = listener, .events = POLLIN };
    int client = poll(&ready, 1, CONSOLE_WAIT_S * 1000) == 1
                     ? accept4(listener, NULL, NULL, SOCK_CLOEXEC)
                     : -1;
    close(listener);
    console_socket_release(door);
    if (client < 0) {
        q_set_error(error, Q_ERROR_TIMEOUT, "no client connected to the console within %d s",
                    CONSOLE_WAIT_S);
    }
    return client;
}

/* "USER:TICKET\n" → "OK" */
static bool
greet(Link *link, GError **error)
{
    char line[GREETING_MAX];
    size_t length = 0;
    struct pollfd ready = { .fd = link->client, .events = POLLIN };

    /* A byte at a time: what follows the line is typed already. */
    while (length < sizeof line - 1 && poll(&ready, 1, GREETING_MS) == 1
           && read(link->client, line + length, 1) == 1 && line[length] != '\n') {
        length++;
    }
    line[length] = '\0';
    char *colon = strchr(line, ':');
    if (colon != NULL) {
        *colon = '\0';
    }
    if (colon == NULL || !link->guard->greeting(line, colon + 1, link->guard->data)) {
        return q_set_error(error, Q_ERROR_DENIED, "the terminal client sent no valid ticket");
    }
    return q_write_all(link->client, "OK", 2)
           || q_set_error(error, Q_ERROR_IO, "the client has disconnected");
}

/* ------------------------------------------------------------------ passing bytes */

static bool
pass_typed(Link *link, const char *bytes, size_t length)
{
    g_byte_array_append(link->typed, (const guint8 *)bytes, (guint)length);
    for (;;) {
        TerminalMessage message = terminal_next((const char *)link->typed->data, link->typed->len);
        if (message.kind == TERMINAL_UNFINISHED) {
            return true;
        }
        if (message.kind == TERMINAL_BAD
            || (message.kind == TERMINAL_TYPED
                && !q_write_all(link->target, message.bytes, message.length))) {
            return false;
        }
        if (message.kind == TERMINAL_SIZE && link->is_pty) {
            struct winsize window = { .ws_col = (unsigned short)message.columns,
                                      .ws_row = (unsigned short)message.rows };
            ioctl(link->target, TIOCSWINSZ, &window);
        }
        g_byte_array_remove_range(link->typed, 0, (guint)message.used);
    }
}

/* Rights end while somebody is in: those of a user who was shut out are not to be used up. */
static bool
may_stay(const Link *link, int64_t *ask_us, GError **error)
{
    const ConsoleGuard *guard = link->guard;
    int64_t now_us = g_get_monotonic_time();

    if (guard == NULL || now_us < *ask_us) {
        return true;
    }
    *ask_us = now_us + CONSOLE_ASK_S * G_USEC_PER_SEC;
    return guard->may_stay(guard->data, error);
}

static bool
pass_until_end(Link *link, GError **error)
{
    g_autofree char *buffer = g_malloc(PIECE_BYTES);
    struct pollfd ends[] = { { .fd = link->client, .events = POLLIN },
                             { .fd = link->target, .events = POLLIN } };
    bool is_terminal = link->guard != NULL && link->guard->greeting != NULL;
    int64_t ask_us = 0;

    while (may_stay(link, &ask_us, error)) {
        int wait_ms = link->guard != NULL ? CONSOLE_ASK_S * 1000 : -1;
        if (poll(ends, G_N_ELEMENTS(ends), wait_ms) < 0 && errno != EINTR) {
            return true;
        }
        for (size_t i = 0; i < G_N_ELEMENTS(ends); i++) {
            if (ends[i].revents == 0) {
                continue;
            }
            ssize_t got = read(ends[i].fd, buffer, PIECE_BYTES);
            if (got < 0 && errno == EINTR) {
                continue;
            }
            bool from_client = i == 0;
            if (got <= 0 /* a shell that ended gives EIO */
                || !(from_client && is_terminal
                         ? pass_typed(link, buffer, (size_t)got)
                         : q_write_all(from_client ? link->target : link->client, buffer,
                                       (size_t)got))) {
                return true;
            }
        }
    }
    return false;
}

void
link_dismiss(Link *link, GError *const *error)
{
    if (link->door != NULL && error != NULL && *error != NULL) {
        console_farewell_put(link->door, *error);
    }
    close(link->client);
    link->client = -1;
}

/* The client, once it has shown that it may come. */
bool
link_open_client(Link *link, const char *door, const ConsoleGuard *guard, GError **error)
{
    link->client = accept_one(door, error);
    link->door = door;
    link->guard = guard;
    if (link->client >= 0 && guard->greeting != NULL && !greet(link, error)) {
        link_dismiss(link, error);
    }
    return link->client >= 0;
}

bool
link_serve(Link *link, GError **error)
{
    link->typed = g_byte_array_new();
    bool ok = pass_until_end(link, error);
    g_byte_array_unref(link->typed);
    close(link->target); /* of a shell: it hangs up, and what runs in it */
    link_dismiss(link, error);
    return ok;
}

/* ------------------------------------------------------------------ what it is of */

bool
link_connect(Link *link, const char *path, GError **error)
{
    link->target = q_unix_connect(path, SOCK_STREAM);
    return link->target >= 0 || q_set_error_errno(error, errno, "cannot reach %s", path);
}

bool
console_serve_socket(const char *door, const char *path, const ConsoleGuard *guard, GError **error)
{
    Link link = { 0 };

    if (!link_open_client(&link, door, guard, error)) {
        return false;
    }
    if (!link_connect(&link, path, error)) {
        link_dismiss(&link, error);
        return false;
    }
    return link_serve(&link, error);
}

typedef struct {
    pid_t child;
    int fd;
} HeldTerminal;

static gpointer
close_after_exit(gpointer data)
{
    g_autofree HeldTerminal *held = data;
    siginfo_t info;

    TEMP_FAILURE_RETRY(waitid(P_PID, (id_t)held->child, &info, WEXITED | WNOWAIT));
    close(held->fd);
    return NULL;
}

/* util-linux's login (Debian 13) closes its terminal and reopens it. Unless the terminal stays open
 * here, the master reads EIO in between, as if the shell had ended. */
static void
hold_terminal(int master, pid_t child)
{
    HeldTerminal held = { child, ioctl(master, TIOCGPTPEER, O_RDWR | O_NOCTTY | O_CLOEXEC) };

    if (held.fd >= 0) {
        g_thread_unref(g_thread_new("terminal", close_after_exit, g_memdup2(&held, sizeof held)));
    }
}

pid_t
link_run(Link *link, const char *const *argv, const char *terminal, int columns, int rows,
         GError **error)
{
    struct winsize window = { .ws_col = (unsigned short)columns, .ws_row = (unsigned short)rows };
    pid_t child = forkpty(&link->target, NULL, NULL, &window);

    if (child == 0) {
        setenv("TERM", terminal, 1);
        execvp(argv[0], (char *const *)argv);
        dprintf(STDERR_FILENO, "cannot run %s: %s\n", argv[0], g_strerror(errno));
        _exit(127);
    }
    if (child < 0) {
        q_set_error_errno(error, errno, "cannot create a terminal");
    } else {
        hold_terminal(link->target, child);
    }
    link->is_pty = true;
    return child;
}

void
link_end_child(pid_t child)
{
    kill(child, SIGHUP);
    for (int tries = 0; tries < END_TRIES; tries++) {
        if (waitpid(child, NULL, WNOHANG) != 0) {
            return;
        }
        g_usleep(END_STEP_US);
    }
    kill(child, SIGKILL);
    waitpid(child, NULL, 0);
}

bool
console_serve_command(const char *door, const char *const *argv, const ConsoleGuard *guard,
                      GError **error)
{
    Link link = { 0 };

    if (!link_open_client(&link, door, guard, error)) {
        return false;
    }
    pid_t child = link_run(&link, argv, "xterm-256color", COLUMNS, ROWS, error);
    if (child < 0) {
        link_dismiss(&link, error);
        return false;
    }
    bool ok = link_serve(&link, error);
    link_end_child(child);
    return ok;
}
