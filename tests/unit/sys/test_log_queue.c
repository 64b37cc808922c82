#include <fcntl.h>
#include <glib-unix.h>
#include <string.h>
#include <unistd.h>
#include "sys/log.h"
#include "sys/log_queue.h"

enum { LINES = 20000 }; /* more than a pipe and the queue hold */

/* Reads until @last has come. Returns: (transfer full) */
static char *
read_until(int fd, const char *last)
{
    GString *text = g_string_new(NULL);

    while (!g_str_has_suffix(text->str, last)) {
        char buffer[4096];
        ssize_t got = read(fd, buffer, sizeof buffer);

        g_assert_cmpint(got, >, 0);
        g_string_append_len(text, buffer, got);
    }
    return g_string_free(text, FALSE);
}

/* The log is a pipe that is not read: every call returns, and every line is written or counted. */
static void
test_blocked_log(void)
{
    int ends[2];
    int saved = dup(STDERR_FILENO);

    g_assert_true(g_unix_open_pipe(ends, FD_CLOEXEC, NULL));
    dup2(ends[1], STDERR_FILENO);
    q_log_never_block();
    for (int i = 0; i < LINES; i++) {
        q_warn("line %5d of a log that is blocked", i);
    }
    g_autoptr(GString) text = g_string_new(NULL);
    fcntl(ends[0], F_SETFL, O_NONBLOCK);
    /* The count is logged with the first line for which there is room again. */
    while (strstr(text->str, "dropped") == NULL) {
        char buffer[65536];
        ssize_t got = read(ends[0], buffer, sizeof buffer);

        g_string_append_len(text, buffer, MAX(got, 0));
        q_warn("more");
        g_usleep(1000);
    }
    fcntl(ends[0], F_SETFL, 0);
    q_warn("end");
    g_autofree char *rest = read_until(ends[0], "end\n");
    dup2(saved, STDERR_FILENO);

    g_auto(GStrv) lines = g_strsplit(text->str, "\n", -1);
    guint64 written = 0;
    guint64 dropped = 0;
    for (char **line = lines; *line != NULL; line++) {
        if (g_str_has_prefix(*line, "line ")) {
            g_assert_cmpuint(g_ascii_strtoull(*line + strlen("line "), NULL, 10), ==, written);
            written++;
        } else if (strstr(*line, "dropped") != NULL) {
            dropped = g_ascii_strtoull(*line, NULL, 10);
        }
    }
    g_assert_cmpuint(written, <, LINES);
    g_assert_cmpuint(written + dropped, >=, LINES);
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_func("/sys/log-queue/blocked-log", test_blocked_log);
    return g_test_run();
}
