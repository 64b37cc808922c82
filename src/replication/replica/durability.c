#include "replication/replica/durability.h"
#include <string.h>
#include <unistd.h>
#include "replication/core/job.h"
#include "storage/durability.h"
#include "sys/clock.h"
#include "sys/file.h"
#include "sys/log.h"
#include "sys/paths.h"
#include "sys/process.h"
#include "sys/record.h"

enum { NOTE_MAX_BYTES = 4096, WATCH_MS = 5000 };

typedef struct {
    bool exists, is_of_this_boot;
    char *reason; /* (nullable) */
} Note;

static void
note_clear(Note *note)
{
    g_free(note->reason);
}
G_DEFINE_AUTO_CLEANUP_CLEAR_FUNC(Note, note_clear)

static char *
note_path(uint32_t vmid, const char *job)
{
    return g_strdup_printf(Q_STATE_DIR "/replica/%u/%s.durability", vmid, job);
}

static Note
note_read(uint32_t vmid, const char *job)
{
    g_autofree char *path = note_path(vmid, job);
    g_autoptr(JsonObject) object = NULL;
    QRecordResult result = q_record_read(Q_RECORD_DURABILITY, path, &object, NULL);
    g_autofree char *boot = object != NULL ? q_boot_id() : NULL;

    if (object == NULL) {
        return (Note){ .exists = result != Q_RECORD_MISSING };
    }
    return (Note){ true, g_strcmp0(boot, q_json_string(object, "boot", "")) == 0,
                   g_strdup(q_json_string(object, "not-durable", NULL)) };
}

static bool
note_write(uint32_t vmid, const char *job, bool is_of_this_boot, const char *reason, GError **error)
{
    g_autofree char *path = note_path(vmid, job);
    g_autofree char *boot = is_of_this_boot ? q_boot_id() : NULL;
    g_autoptr(JsonObject) object = json_object_new();

    q_json_set_optional(object, "boot", boot);
    q_json_set_optional(object, "not-durable", reason);
    return q_record_write(Q_RECORD_DURABILITY, path, object, error);
}

Durability
durability_of(uint32_t vmid, const char *job, char **reason)
{
    g_auto(Note) note = note_read(vmid, job);

    if (reason != NULL) {
        *reason = g_strdup(note.reason);
    }
    return !note.exists || note.is_of_this_boot ? DURABILITY_TRUSTED
           : note.reason != NULL                ? DURABILITY_VOID
                                                : DURABILITY_UNCHECKED;
}

bool
durability_note_written(uint32_t vmid, const char *job, GError **error)
{
    g_autofree char *reason = NULL;

    return durability_of(vmid, job, &reason) != DURABILITY_VOID
           || note_write(vmid, job, true, reason, error);
}

void
durability_forget(uint32_t vmid, const char *job)
{
    g_autofree char *path = note_path(vmid, job);

    Q_BEST_EFFORT(q_record_remove(Q_RECORD_DURABILITY, path, NULL));
}

/* @required: the volumes whose storage has to respond; NULL: all, unless that was removed
 * @reason: (out): of the first volume that is not durable */
static bool
ask_storages(StorageDurability *storages, const Replica *replica, GPtrArray *required,
             char **reason, GError **error)
{
    const GPtrArray *lists[] = { replica->now.volumes, replica->next.volumes };

    *reason = NULL;
    for (size_t k = 0; k < G_N_ELEMENTS(lists); k++) {
        for (guint i = 0; lists[k] != NULL && i < lists[k]->len && *reason == NULL; i++) {
            const char *volid = lists[k]->pdata[i];
            g_autoptr(GError) cause = NULL;

            if (!storage_durability_check(storages, volid, reason, &cause)
                && (required != NULL
                        ? g_ptr_array_find_with_equal_func(required, volid, g_str_equal, NULL)
                        : !g_error_matches(cause, Q_ERROR, Q_ERROR_NOT_FOUND))) {
                return q_propagate_error(error, &cause);
            }
        }
    }
    return true;
}

bool
durability_check_reboot(Replica *replica, StorageSet *set, GPtrArray *required, GError **error)
{
    g_autoptr(StorageDurability) storages = storage_durability_new(set);
    g_autofree char *reason = NULL;

    if (durability_of(replica->vmid, replica->job, NULL) != DURABILITY_UNCHECKED) {
        return true;
    }
    if (!ask_storages(storages, replica, required, &reason, error)) {
        return false;
    }
    if (reason != NULL) {
        replica_void(replica);
    }
    return note_write(replica->vmid, replica->job, reason == NULL, reason, error);
}

static void
update_note(StorageDurability *storages, const Replica *replica, const Note *note)
{
    g_autoptr(GError) error = NULL;
    g_autofree char *reason = NULL;

    if (!ask_storages(storages, replica, NULL, &reason, NULL)
        || (note->exists && g_strcmp0(reason, note->reason) == 0)) {
        return;
    }
    if (reason != NULL) {
        q_warn("job %s: writes to its replica are not durable: %s", replica->job, reason);
    }
    if (!note_write(replica->vmid, replica->job, true, reason, &error)) {
        q_warn("job %s: cannot record whether its replica is durable, will retry: %s", replica->job,
               error->message);
    }
}

void
durability_watch(StorageSet *set, GPtrArray *replicas, GPtrArray *jobs, int64_t *due_ms)
{
    g_autoptr(StorageDurability) storages = storage_durability_new(set);
    bool is_due = q_clock_mono_ms() >= *due_ms;

    for (guint i = 0; i < replicas->len; i++) {
        const Replica *replica = replicas->pdata[i];
        const ReplicationJob *job = replication_jobs_find(jobs, replica->job);
        g_auto(Note) note = note_read(replica->vmid, replica->job);
        bool is_sync = (job != NULL && job->sync) || replica->session != NULL;

        if (note.exists && !note.is_of_this_boot) {
            continue; /* until the holder of the replica's lock has dealt with the reboot */
        }
        if (is_sync && replica->state != REPLICA_PROMOTED) {
            if (is_due || !note.exists) {
                update_note(storages, replica, &note);
            }
        } else if (note.exists) {
            durability_forget(replica->vmid, replica->job);
        }
    }
    *due_ms = is_due ? q_clock_mono_ms() + WATCH_MS : *due_ms;
}
