#include "backup/hook.h"
#include <string.h>
#include "sys/process.h"

enum { POLL_MS = 200 };

typedef struct {
    const BackupHook *hook;
    size_t logged_bytes;
    GError *cancellation;
} Running;

/* @all: also a last line without a line break */
static void
log_output(Running *running, const char *output, bool all)
{
    for (const char *line = output + running->logged_bytes; *line != '\0';) {
        size_t length = strcspn(line, "\n");

        if (line[length] == '\0' && !all) {
            return;
        }
        g_autofree char *text = g_utf8_make_valid(line, (gssize)length);
        backup_info(running->hook->log, "%s", text);
        line += length + (line[length] != '\0');
        running->logged_bytes = (size_t)(line - output);
    }
}

static bool
on_tick(const char *output, gpointer data)
{
    Running *running = data;
    const BackupHook *hook = running->hook;

    log_output(running, output, false);
    return hook->poll == NULL || hook->poll(hook->data, &running->cancellation);
}

static GPtrArray *
variables_of(const BackupHook *hook)
{
    /* An empty value would turn a script's "$DUMPDIR/" into the root directory. */
    const char *directory =
        hook->directory == NULL && hook->storage != NULL ? "/nonexistent" : hook->directory;
    const char *const pairs[][2] = {
        { "STOREID", hook->storage },  { "DUMPDIR", directory },
        { "HOSTNAME", hook->name },    { "TARGET", hook->archive },
        { "LOGFILE", hook->log_file }, { "VMTYPE", hook->vmid != 0 ? "qemu" : NULL },
    };
    GPtrArray *variables = g_ptr_array_new_with_free_func(g_free);

    for (size_t i = 0; i < G_N_ELEMENTS(pairs); i++) {
        g_ptr_array_add(variables, g_strconcat(pairs[i][0], "=", pairs[i][1], NULL));
    }
    g_ptr_array_add(variables, NULL);
    return variables;
}

bool
backup_hook_run(const BackupHook *hook, const char *phase, GError **error)
{
    if (hook->script == NULL) {
        return true;
    }
    g_autofree char *vmid = g_strdup_printf("%u", hook->vmid), *output = NULL;
    /* The shell only merges the two outputs, so that their lines stay in order. */
    const char *const argv[] = { "sh",          "-c",  "exec \"$0\" \"$@\" 2>&1",
                                 hook->program, phase, hook->vmid != 0 ? hook->mode : NULL,
                                 vmid,          NULL };
    g_autoptr(GPtrArray) variables = variables_of(hook);
    Running running = { .hook = hook };
    QRunOptions options = { .env = (const char *const *)variables->pdata,
                            .tick = on_tick,
                            .tick_ms = POLL_MS,
                            .data = &running };
    g_autoptr(GError) cause = NULL;
    int status = q_run(argv, &options, &output, NULL, &cause);

    if (status < 0) {
        return q_propagate_error(error,
                                 running.cancellation != NULL ? &running.cancellation : &cause);
    }
    log_output(&running, output, true);
    return status == 0
           || q_set_error(error, Q_ERROR_IO, "hook script '%s' failed in phase %s with status %d",
                          hook->script, phase, status);
}

void
backup_hook_notify(const BackupHook *hook, const char *phase)
{
    BackupHook uncancelled = *hook;
    g_autoptr(GError) error = NULL;

    uncancelled.poll = NULL;
    if (!backup_hook_run(&uncancelled, phase, &error)) {
        backup_warn(hook->log, "%s", error->message);
    }
}
