#include "backup/task_note.h"
#include <string.h>
#include <unistd.h>
#include "backup/options.h"
#include "backup/report.h"
#include "base/json.h"
#include "sys/file.h"
#include "sys/log.h"
#include "sys/paths.h"
#include "sys/process.h"
#include "sys/record.h"

#define NOTE_DIR Q_STATE_DIR "/backup-tasks"

static const char *const report_options[] = { "mailto", "mailnotification", "notification-mode" };

static char *
note_path(pid_t pid)
{
    return g_strdup_printf(NOTE_DIR "/%d", (int)pid);
}

void
backup_task_note(const char *job_id, GHashTable *options, GArray *vmids)
{
    g_autoptr(JsonObject) note = json_object_new();
    g_autoptr(GString) list = g_string_new(NULL);
    g_autofree char *path = note_path(getpid()), *boot = q_boot_id();
    g_autoptr(GError) error = NULL;

    for (guint i = 0; i < vmids->len; i++) {
        g_string_append_printf(list, "%s%u", i > 0 ? ", " : "", g_array_index(vmids, uint32_t, i));
    }
    json_object_set_string_member(note, "vms", list->str);
    json_object_set_string_member(note, "boot", boot);
    json_object_set_int_member(note, "ticks", (int64_t)q_process_start_ticks(getpid()));
    q_json_set_optional(note, "job-id", job_id);
    for (size_t i = 0; i < G_N_ELEMENTS(report_options); i++) {
        q_json_set_optional(note, report_options[i],
                            g_hash_table_lookup(options, report_options[i]));
    }
    if (!q_file_make_dir(NOTE_DIR, 0700, &error)
        || !q_record_write(Q_RECORD_BACKUP_TASK, path, note, &error)) {
        q_warn("continuing without a note of this backup task: %s", error->message);
    }
}

void
backup_task_note_remove(void)
{
    g_autofree char *path = note_path(getpid());

    Q_BEST_EFFORT(q_record_remove(Q_RECORD_BACKUP_TASK, path, NULL));
}

static void
report(JsonObject *note)
{
    g_autoptr(GHashTable) options = backup_options_read_defaults(NULL);
    g_autofree char *failure = g_strdup_printf(
        "the backup task for VM %s was killed, or its node failed, before it finished",
        q_json_string(note, "vms", ""));

    for (size_t i = 0; i < G_N_ELEMENTS(report_options); i++) {
        const char *value = q_json_string(note, report_options[i], NULL);

        if (value != NULL) {
            backup_options_set(options, report_options[i], value);
        }
    }
    q_warn("%s", failure);
    backup_report_failure(q_json_string(note, "job-id", NULL), options, failure);
}

static bool
is_alive(pid_t pid, JsonObject *note)
{
    g_autofree char *boot = q_boot_id();

    return strcmp(q_json_string(note, "boot", ""), boot) == 0
           && q_process_alive(pid, (uint64_t)q_json_int(note, "ticks", 0));
}

void
backup_task_notes_report(void)
{
    g_autoptr(GArray) pids = q_dir_numbers(NOTE_DIR, "");

    for (guint i = 0; i < pids->len; i++) {
        pid_t pid = (pid_t)g_array_index(pids, uint32_t, i);
        g_autofree char *path = note_path(pid);
        g_autoptr(JsonObject) note = NULL;

        q_record_read(Q_RECORD_BACKUP_TASK, path, &note, NULL);
        /* unlink() fails if the task has finished normally since the note was read. */
        if (note != NULL && !is_alive(pid, note) && unlink(path) == 0) {
            report(note);
        }
    }
}
