#include "storage/restic/rehearsals.h"
#include <string.h>
#include "cfs/client/queries.h"
#include "storage/restic/core/name.h"
#include "storage/restic/state.h"
#include "sys/clock.h"

typedef struct {
    char *name;
    JsonObject *row;
} Result;

static char *
member_name(uint32_t vmid)
{
    return g_strdup_printf("rehearsal-%u", vmid);
}

static char *
set_result(const char *text, gpointer data, GError **error)
{
    const Result *result = data;
    g_autoptr(JsonObject) state = q_json_parse_object(text, -1, NULL);

    state = state != NULL ? state : json_object_new();
    json_object_set_object_member(state, result->name, json_object_ref(result->row));
    return q_json_object_text(state, Q_JSON_COMPACT);
}

bool
restic_rehearsal_record(CfsClient *cfs, const char *volid, bool has_passed, const char *upid,
                        GError **error)
{
    g_auto(GStrv) parts = g_strsplit(volid, ":", 2);
    uint32_t vmid = 0;
    int64_t time_s = 0;

    if (!restic_volume_parse(parts[1], &vmid, &time_s, error)) {
        return false;
    }
    g_autofree char *path = restic_state_path(parts[0]), *name = member_name(vmid);
    g_autofree char *directory = g_path_get_dirname(path);
    g_autoptr(JsonObject) row = q_json_with_string("volid", volid);
    json_object_set_string_member(row, "state", has_passed ? "ok" : "failed");
    json_object_set_int_member(row, "time", q_clock_wall_s());
    q_json_set_optional(row, "upid", upid);
    cfs_try_mkdir(cfs, directory);
    return cfs_modify(cfs, path, set_result, &(Result){ name, row }, error);
}

static JsonObject *
find_result(JsonObject *state, const char *volid, uint32_t vmid)
{
    g_autofree char *name = member_name(vmid);
    JsonObject *row = q_json_object(state, name);

    if (row == NULL || strcmp(q_json_string(row, "volid", ""), volid) != 0) {
        return NULL;
    }
    JsonObject *found = q_json_with_string("state", q_json_string(row, "state", "failed"));
    json_object_set_int_member(found, "time", q_json_int(row, "time", 0));
    q_json_set_optional(found, "upid", q_json_string(row, "upid", NULL));
    return found;
}

void
restic_rehearsals_describe(const char *storage, JsonArray *rows)
{
    g_autoptr(JsonObject) state = restic_state_read(storage, NULL);

    for (guint i = 0; state != NULL && i < json_array_get_length(rows); i++) {
        JsonObject *row = json_array_get_object_element(rows, i);
        JsonObject *result = find_result(state, q_json_string(row, "volid", ""),
                                         (uint32_t)q_json_int(row, "vmid", 0));

        if (result != NULL) {
            json_object_set_object_member(row, "rehearsal", result);
        }
    }
}
