#include "notify/send.h"
#include "notify/core/request.h"
#include "sys/process.h"

#define PROGRAM "quorate-send"
#define INSTALLED_DIR "/usr/libexec/quorate"

enum { GRACE_MS = 3000 }; /* the child enforces the limit itself, with a better message */

/* Beside this program (a daemon, or anything in a build directory), else where it is installed. */
static char *
program_path(void)
{
    g_autofree char *self = g_file_read_link("/proc/self/exe", NULL);
    g_autofree char *directory = g_path_get_dirname(self != NULL ? self : INSTALLED_DIR "/");
    g_autofree char *beside = g_build_filename(directory, PROGRAM, NULL);

    return g_file_test(beside, G_FILE_TEST_IS_EXECUTABLE) ? g_steal_pointer(&beside)
                                                          : g_strdup(INSTALLED_DIR "/" PROGRAM);
}

bool
notify_send(JsonObject *request, GError **error)
{
    g_autofree char *program = program_path();
    /* Not in the arguments, which every user can read. */
    g_autofree char *input = q_json_object_text(request, Q_JSON_COMPACT);
    const char *const argv[] = { program, NULL };
    const QRunOptions options = { .input = input, .timeout_ms = NOTIFY_ATTEMPT_MS + GRACE_MS };
    g_autofree char *out = NULL;
    int status = q_run(argv, &options, &out, NULL, error);

    if (status <= 0) {
        return status == 0;
    }
    g_autofree char *masked = notify_request_mask(request, g_strstrip(out));
    if (*masked == '\0') {
        return q_set_error(error, Q_ERROR_IO, PROGRAM " exited with status %d", status);
    }
    g_autofree char *valid = g_utf8_make_valid(masked, -1);
    return q_set_error(error, Q_ERROR_IO, "%s", valid);
}
