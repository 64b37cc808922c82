#include "storage/restic/in_use.h"
#include <string.h>
#include "base/json.h"
#include "storage/restic/core/name.h"
#include "sys/file.h"
#include "sys/paths.h"

#define DIRECTORY Q_PVE_DIR "/" RESTIC_RESTORES_DIR

/* A name may gain or lose its suffix during a restore. */
static bool
names(const char *id, const char *backup)
{
    size_t length = restic_volume_plain_length(id);

    if (strchr(id, ':') == NULL) {
        return g_str_has_prefix(backup, id) && backup[strlen(id)] == ':';
    }
    return length == restic_volume_plain_length(backup) && strncmp(id, backup, length) == 0;
}

bool
restic_check_not_in_use(const char *id, GError **error)
{
    g_autoptr(GArray) vmids = q_dir_numbers(DIRECTORY, ".json");

    for (guint i = 0; i < vmids->len; i++) {
        uint32_t vmid = g_array_index(vmids, uint32_t, i);
        g_autofree char *path = g_strdup_printf(DIRECTORY "/%u.json", vmid);
        g_autofree char *text = q_file_read_or_empty(path);
        g_autoptr(JsonObject) record = q_json_parse_object(text, -1, NULL);

        if (record != NULL && names(id, q_json_string(record, "backup", ""))) {
            return q_set_error(
                error, Q_ERROR_BUSY, "can't remove '%s': VM %u needs it until its %s has finished",
                id, vmid, q_json_bool(record, "rehearsal", false) ? "rehearsal" : "live restore");
        }
    }
    return true;
}
