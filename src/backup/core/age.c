#include "backup/core/age.h"
#include <string.h>
#include "backup/core/selection.h"

/* Returns: 0 if the job has not been due since @after_s, or its run may not have begun yet */
static int64_t
due_since(const BackupJobClock *clock, int64_t after_s)
{
    int64_t due_s = clock->next(after_s, clock->data);

    return due_s != 0 && due_s + BACKUP_NOTICE_S < clock->now_s ? due_s : 0;
}

bool
backup_is_overdue(const BackupVmTimes *vm, const BackupJobState *state, const BackupJobClock *clock)
{
    bool is_pending = backup_job_state_find(state, vm->vmid) != NULL;

    if (vm->last_s == 0) {
        return !is_pending && state->run_s > vm->created_s;
    }
    int64_t due_s = due_since(clock, vm->last_s);
    return due_s != 0 && (!is_pending || due_since(clock, due_s) != 0);
}

char *
backup_success_text(JsonObject *times, size_t max_bytes)
{
    JsonObject *places = q_json_object(times, BACKUP_SUCCESS_PLACES);
    char *text = q_json_object_text(times, Q_JSON_COMPACT);
    size_t length = strlen(text);

    if (length <= max_bytes || places == NULL) {
        return text;
    }
    g_autoptr(GList) ids = json_object_get_members(places);
    for (GList *id = ids; id != NULL && length > max_bytes; id = id->next) {
        JsonObject *place = q_json_object(places, id->data);

        if (place != NULL && !json_object_has_member(place, "found")) {
            g_autofree char *removed = q_json_object_text(place, Q_JSON_COMPACT);

            length -= strlen(removed);
            json_object_remove_member(places, id->data);
        }
    }
    g_free(text);
    return q_json_object_text(times, Q_JSON_COMPACT);
}
