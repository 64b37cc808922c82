#include "guest/qemu/zvol_mark.h"
#include <string.h>
#include <unistd.h>
#include "storage/core/snapshot.h"
#include "sys/clock.h"
#include "sys/fd.h"
#include "sys/file.h"
#include "sys/process.h"

#define DEVICES "/dev/zvol/"
#define RECORD "zvol-" /* with a hash of the device's path; it holds the snapshot's name */
#define NO_JOB "0-0"

enum { COMMAND_MS = 10000, RECORD_MAX_BYTES = 1024 };

bool
zvol_mark_applies(const char *path)
{
    return g_str_has_prefix(path, DEVICES);
}

static char *
record_path(const char *directory, const char *path)
{
    g_autofree char *hash = g_compute_checksum_for_string(G_CHECKSUM_SHA256, path, -1);

    return g_strdup_printf("%s/" RECORD "%.32s", directory, hash);
}

static bool
run(const char *const *argv, char **out)
{
    return q_run_ok(argv, &(QRunOptions){ .timeout_ms = COMMAND_MS }, out, NULL);
}

/* Returns: (transfer full) (nullable): the @count values, in the order of @properties */
static char **
get_values(const char *what, const char *properties, guint count)
{
    g_autofree char *out = NULL;
    g_auto(GStrv) values =
        run((const char *[]){ "zfs", "get", "-Hp", "-o", "value", properties, what, NULL }, &out)
            ? g_strsplit(g_strstrip(out), "\n", -1)
            : NULL;

    return values != NULL && g_strv_length(values) == count ? g_steal_pointer(&values) : NULL;
}

/* `written` does not count freed blocks, so `referenced` has to be equal too. */
static char *
mark_if_equal(const char *dataset, const char *snapshot)
{
    g_autofree char *properties =
        g_strconcat("referenced,volsize,written", strchr(snapshot, '@'), NULL);
    g_auto(GStrv) now = get_values(dataset, properties, 3);
    g_auto(GStrv) then = get_values(snapshot, "referenced,volsize,guid", 3);

    if (now == NULL || then == NULL || strcmp(now[0], then[0]) != 0 || strcmp(now[1], then[1]) != 0
        || strcmp(now[2], "0") != 0) {
        return NULL;
    }
    g_autofree char *text = g_strjoin(" ", then[2], snapshot, NULL);
    return g_compute_checksum_for_string(G_CHECKSUM_SHA256, text, -1);
}

/* Returns: (transfer full) (nullable) */
static char *
read_record(const char *record)
{
    g_autofree char *snapshot = q_file_read(record, RECORD_MAX_BYTES, NULL, NULL);
    const char *at = snapshot != NULL ? strchr(snapshot, '@') : NULL;

    return at != NULL && storage_is_point(at + 1) ? g_steal_pointer(&snapshot) : NULL;
}

/* Another tool may hold the snapshot, or have destroyed it. */
static bool
remove_recorded(const char *record)
{
    g_autofree char *snapshot = read_record(record), *said = NULL;
    const char *const argv[] = { "zfs", "destroy", "-d", snapshot, NULL };

    if (snapshot != NULL
        && q_run(argv, &(QRunOptions){ .timeout_ms = COMMAND_MS }, NULL, &said, NULL) < 0) {
        return false;
    }
    unlink(record);
    return true;
}

char *
zvol_mark_create(const char *directory, const char *path)
{
    const char *dataset = path + strlen(DEVICES);
    g_autofree char *record = record_path(directory, path);
    g_autofree char *name = storage_point_name(NO_JOB, q_clock_wall_s());
    g_autofree char *snapshot = g_strconcat(dataset, "@", name, NULL);

    return remove_recorded(record)
                   && q_file_write_atomic(record, snapshot, strlen(snapshot), 0600, NULL)
                   && run((const char *[]){ "zfs", "snapshot", snapshot, NULL }, NULL)
               ? mark_if_equal(dataset, snapshot)
               : NULL;
}

/* ZFS counts a write only when its transaction group is on disk. */
char *
zvol_mark_read(const char *directory, const char *path)
{
    const char *dataset = path + strlen(DEVICES);
    g_autofree char *record = record_path(directory, path), *snapshot = read_record(record);
    g_autofree char *pool = g_strndup(dataset, strcspn(dataset, "/"));

    return snapshot != NULL && q_sync_path(path, 0, NULL)
                   && run((const char *[]){ "zpool", "sync", pool, NULL }, NULL)
               ? mark_if_equal(dataset, snapshot)
               : NULL;
}

bool
zvol_marks_remove(const char *directory)
{
    g_autoptr(GPtrArray) names = q_dir_names(directory, RECORD "*");
    bool removed = true;

    for (guint i = 0; removed && i < names->len; i++) {
        g_autofree char *record = g_build_filename(directory, names->pdata[i], NULL);

        removed = remove_recorded(record);
    }
    return removed;
}
