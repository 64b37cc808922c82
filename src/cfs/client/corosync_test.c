#include "cfs/client/corosync_test.h"
#include <string.h>
#include "sys/process.h"

#define INSTALLED "/usr/sbin/corosync" /* not in the PATH of cron */

enum { COROSYNC_TEST_MS = 10000, STATUS_SIGNAL = 128 };

/* Returns: (transfer full): the last line of @log that is not about Corosync's start or exit */
static char *
reason_of(const char *log)
{
    g_autofree char *valid = g_utf8_make_valid(log, -1);
    g_auto(GStrv) lines = g_strsplit(valid, "\n", -1);
    const char *reason = "its log has the reason";

    for (char **line = lines; *line != NULL; line++) {
        const char *subsystem = strstr(*line, "] ");

        if (**line != '\0' && strstr(*line, "Corosync Cluster Engine") == NULL
            && strstr(*line, "built-in features") == NULL) {
            reason = subsystem != NULL ? subsystem + strlen("] ") : *line;
        }
    }
    return g_strdup(reason);
}

bool
corosync_test(const char *text, GError **error)
{
    const char *program =
        g_file_test(INSTALLED, G_FILE_TEST_IS_EXECUTABLE) ? INSTALLED : "corosync";
    const char *const argv[] = { program, "-t", "-c", "/dev/stdin", NULL };
    g_autofree char *out = NULL, *log = NULL;
    int status = q_run(argv, &(QRunOptions){ .input = text, .timeout_ms = COROSYNC_TEST_MS }, &out,
                       &log, error);

    if (status <= 0) {
        return status == 0;
    }
    g_autofree char *reason = reason_of(log);
    return q_set_error(error, status < STATUS_SIGNAL ? Q_ERROR_INVALID : Q_ERROR_IO,
                       "'corosync -t' rejects the file: %s", reason);
}
