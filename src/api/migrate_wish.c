#include "api/migrate_wish.h"
#include <string.h>
#include <unistd.h>
#include "base/json.h"
#include "sys/file.h"
#include "sys/paths.h"
#include "sys/process.h"

enum { WISH_MAX_BYTES = 4096 };

static char *
wish_path(uint32_t vmid, const char *target)
{
    return g_strdup_printf(Q_RUN_DIR "/wish-%u-%s.json", vmid, target);
}

void
migrate_wish_clear(MigrateWish *wish)
{
    g_clear_pointer(&wish->network, g_free);
}

bool
migrate_wish_leave(uint32_t vmid, const char *target, const MigrateWish *wish, GError **error)
{
    g_autofree char *path = wish_path(vmid, target);
    g_autoptr(JsonObject) note = json_object_new();

    json_object_set_int_member(note, "pid", getpid());
    json_object_set_int_member(note, "ticks", (int64_t)q_process_start_ticks(getpid()));
    json_object_set_int_member(note, "bwlimit", wish->bwlimit_kib_s);
    json_object_set_boolean_member(note, "postcopy", wish->postcopy);
    if (wish->network != NULL) {
        json_object_set_string_member(note, "network", wish->network);
    }
    g_autofree char *text = q_json_object_text(note, Q_JSON_COMPACT);
    return q_file_write_atomic(path, text, strlen(text), 0600, error);
}

MigrateWish
migrate_wish_take(uint32_t vmid, const char *target)
{
    g_autofree char *path = wish_path(vmid, target);
    g_autofree char *text = q_file_read(path, WISH_MAX_BYTES, NULL, NULL);
    g_autoptr(JsonObject) note = text != NULL ? q_json_parse_object(text, -1, NULL) : NULL;

    unlink(path);
    if (note == NULL
        || !q_process_alive((pid_t)q_json_int(note, "pid", 0), q_json_int(note, "ticks", 0))) {
        return (MigrateWish){ .bwlimit_kib_s = -1 };
    }
    return (MigrateWish){ .bwlimit_kib_s = q_json_int(note, "bwlimit", -1),
                          .network = g_strdup(q_json_string(note, "network", NULL)),
                          .postcopy = q_json_bool(note, "postcopy", false) };
}
