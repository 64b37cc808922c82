#include "storage/node/command.h"
#include <stdarg.h>
#include <time.h>
#include "base/image_address.h"
#include "storage/config/lock.h"
#include "sys/clock.h"
#include "sys/process.h"

enum { RENEW_MS = STORAGE_COMMAND_MS / 4 };

/* A command is not killed in the middle of its work while the last renewal still covers it. */
static bool
keep_locks(const char *out, gpointer data)
{
    int64_t *renewed_ms = data, now_ms = q_clock_mono_ms();

    if (storage_lock_renew(NULL)) {
        *renewed_ms = now_ms;
        return true;
    }
    return q_clock_mono_ms() + RENEW_MS < *renewed_ms + STORAGE_COMMAND_MS;
}

/* A listing of thousands of volumes prints nothing before its end, and /proc does not count its
 * network traffic as I/O. A client that only waits for its server takes next to no CPU time. */
static uint64_t
cpu_seconds(pid_t child, gpointer data)
{
    struct timespec used = { 0 };
    clockid_t clock = 0;

    if (clock_getcpuclockid(child, &clock) == 0) {
        clock_gettime(clock, &used);
    }
    return (uint64_t)used.tv_sec;
}

bool
storage_command_argv(const char *const *argv, char **out, GError **error)
{
    int64_t renewed_ms = q_clock_mono_ms();
    QRunOptions options = { .stall_ms = STORAGE_COMMAND_MS,
                            .tick = keep_locks,
                            .tick_ms = RENEW_MS,
                            .progress = cpu_seconds,
                            .data = &renewed_ms };

    return storage_lock_renew(error) && q_run_ok(argv, &options, out, error);
}

bool
storage_command(char **out, GError **error, ...)
{
    g_autoptr(GPtrArray) argv = g_ptr_array_new();
    va_list args;

    va_start(args, error);
    for (const char *word; (word = va_arg(args, const char *)) != NULL;) {
        if (*word != '\0') {
            g_ptr_array_add(argv, (gpointer)word);
        }
    }
    va_end(args);
    g_ptr_array_add(argv, NULL);
    return storage_command_argv((const char *const *)argv->pdata, out, error);
}

void
storage_add_secrets(GPtrArray *argv, const char *source, const char *target)
{
    g_autofree char *first = q_image_address_secret(source, NULL);
    g_autofree char *second = q_image_address_secret(target, NULL);

    if (first != NULL) {
        g_ptr_array_add(argv, g_strconcat("--object=", first, NULL));
    }
    if (second != NULL && g_strcmp0(first, second) != 0) {
        g_ptr_array_add(argv, g_strconcat("--object=", second, NULL));
    }
}

/* {"report":[{"lv":[{…}]}]} */
JsonArray *
storage_lvm_report(const char *program, const char *kind, const char *columns, const char *what,
                   GError **error)
{
    g_autofree char *text = NULL;
    g_autoptr(JsonObject) answer =
        storage_command(&text, error, program, "--reportformat", "json", "--units", "b",
                        "--nosuffix", "-o", columns, what, NULL)
            ? q_json_parse_object(text, -1, error)
            : NULL;
    JsonArray *reports = answer != NULL ? q_json_array(answer, "report") : NULL;
    JsonArray *rows = reports != NULL && json_array_get_length(reports) > 0
                          ? q_json_array(json_array_get_object_element(reports, 0), kind)
                          : NULL;

    if (answer != NULL && rows == NULL) {
        q_set_error(error, Q_ERROR_IO, "'%s' returned no report", program);
    }
    return rows != NULL ? json_array_ref(rows) : NULL;
}

bool
storage_run_for_node(const char *const *argv, int timeout_ms, GError **error)
{
    static const char script[] =
        "for root in /sys/fs/cgroup /sys/fs/cgroup/unified; do "
        "if [ -e $root/cgroup.controllers ]; then "
        "mkdir -p $root/quorate-storage && echo $$ > $root/quorate-storage/cgroup.procs; fi; "
        "done 2> /dev/null; exec \"$@\"";
    g_autoptr(GStrvBuilder) words = g_strv_builder_new();
    g_autofree char *out = NULL, *err = NULL;

    g_strv_builder_add_many(words, "sh", "-c", script, "sh", NULL);
    g_strv_builder_addv(words, (const char **)argv);
    g_auto(GStrv) all = g_strv_builder_end(words);
    int status = q_run((const char *const *)all, &(QRunOptions){ .timeout_ms = timeout_ms }, &out,
                       &err, error);
    if (status > 0) {
        /* mount.cifs prints the cause before a hint, and mount.ceph to standard output. */
        g_autofree char *said = g_strconcat(out, err, NULL);

        return q_set_error(error, Q_ERROR_IO, "'%s' failed with status %d: %.500s", argv[0], status,
                           g_strdelimit(g_strstrip(said), "\n", ' '));
    }
    return status == 0 || q_prefix_error(error, "%s: ", argv[0]);
}
