#include "backup/restic/increment.h"
#include <string.h>
#include "backup/core/progress.h"
#include "guest/qemu/changes.h"
#include "storage/restic/core/manifest.h"
#include "storage/restic/core/name.h"

enum { MAP_BLOCKS = 4096 };

struct ResticIncrement {
    Helper *helper;
    const char *key;
    bool has_parent;
    uint64_t size_bytes;
    size_t chunk_bytes, chunk_count;
    uint8_t *changed; /* for each chunk; NULL: not known */
    char *reason;     /* for a comparison; NULL: only the changed chunks are read */
};

void
restic_increment_free(ResticIncrement *increment)
{
    if (increment != NULL) {
        g_free(increment->changed);
        g_free(increment->reason);
        g_free(increment);
    }
}

bool
restic_increment_is_used(const ResticIncrement *increment)
{
    return increment != NULL && increment->reason == NULL;
}

/* ------------------------------------------------------------------ the plan */

static bool
read_bitmap(ResticIncrement *increment, ReplicationImage *image, GError **error)
{
    uint8_t flags[MAP_BLOCKS];

    if (replication_image_size(image) != increment->size_bytes) {
        return q_set_error(error, Q_ERROR_INVALID, "it has another size than the disk");
    }
    for (uint64_t offset = 0; offset < increment->size_bytes; increment->helper->ticks++) {
        if (!replication_image_seek(image, offset, REPLICATION_CHANGED, &offset, error)) {
            return false;
        }
        size_t count = MIN(MAP_BLOCKS, restic_chunk_count(increment->size_bytes - offset,
                                                          REPLICATION_BLOCK_BYTES));
        if (count > 0 && !replication_image_map(image, offset, count, flags, error)) {
            return false;
        }
        for (size_t i = 0; i < count; i++, offset += REPLICATION_BLOCK_BYTES) {
            increment->changed[offset / increment->chunk_bytes] |= flags[i] & REPLICATION_CHANGED;
        }
    }
    return true;
}

static bool
read_saved(ResticIncrement *increment, const char *path, GError **error)
{
    g_autoptr(ReplicationImage) image = replication_image_open(path, "qcow2", false, error);

    return image != NULL && replication_image_take_changes(image, path, GUEST_CHANGES_BITMAP, error)
           && read_bitmap(increment, image, error);
}

/* Returns: (transfer full) (nullable): why the changes are not known */
static char *
find_changes(ResticIncrement *increment, JsonObject *row, BackupDisk *disk)
{
    const char *saved = q_json_string(row, "changes", NULL);
    bool is_served = json_object_has_member(row, "bitmap");
    g_autoptr(GError) error = NULL;

    if (saved == NULL && !is_served && !q_json_bool(row, "unchanged", false)) {
        return g_strdup(q_json_string(row, "untracked", "it has no dirty bitmap"));
    }
    increment->changed = g_malloc0(increment->chunk_count);
    if (saved != NULL ? read_saved(increment, saved, &error)
                      : !is_served || read_bitmap(increment, backup_disk_image(disk), &error)) {
        return NULL;
    }
    g_clear_pointer(&increment->changed, g_free);
    return g_strconcat("its dirty bitmap cannot be read: ", error->message, NULL);
}

static void
add_lost_chunks(ResticIncrement *increment, const ResticParent *parent)
{
    const ResticNode *image = restic_parent_disk(parent, increment->key);

    for (size_t i = 0; i < increment->chunk_count; i++) {
        if (restic_parent_lacks(parent, image, i)) {
            increment->changed[i] = REPLICATION_CHANGED;
        }
    }
}

static void
release_unchanged(const ResticIncrement *increment, BackupDisk *disk)
{
    for (size_t first = 0, end; first < increment->chunk_count; first = end + 1) {
        const uint8_t *next =
            memchr(increment->changed + first, REPLICATION_CHANGED, increment->chunk_count - first);

        end = next != NULL ? (size_t)(next - increment->changed) : increment->chunk_count;
        backup_disk_release(disk, (uint64_t)first * increment->chunk_bytes,
                            (uint64_t)end * increment->chunk_bytes);
        increment->helper->ticks++;
    }
}

static const char *
why_no_parent(const ResticIncrement *increment, const ResticParent *parent)
{
    if (parent == NULL) {
        return json_object_has_member(increment->helper->request, "parent")
                   ? "the previous backup was deleted, or cannot be read"
                   : "there is no previous backup";
    }
    return restic_parent_disk(parent, increment->key) == NULL
               ? "the previous backup lacks this disk"
               : "its size has changed";
}

ResticIncrement *
restic_increment_new(Helper *helper, JsonObject *row, const ResticParent *parent, BackupDisk *disk,
                     uint64_t size_bytes)
{
    ResticIncrement *increment = g_new(ResticIncrement, 1);
    const char *key = q_json_string(row, "key", "");

    *increment = (ResticIncrement){
        .helper = helper,
        .key = key,
        .has_parent = restic_parent_disk(parent, key) != NULL,
        .size_bytes = size_bytes,
        .chunk_bytes = restic_writer_parent_unit(parent, key, size_bytes),
    };
    if (increment->chunk_bytes == 0) {
        increment->reason = g_strdup(why_no_parent(increment, parent));
        return increment;
    }
    increment->chunk_count = restic_chunk_count(size_bytes, (uint32_t)increment->chunk_bytes);
    increment->reason = find_changes(increment, row, disk);
    if (increment->reason == NULL) {
        increment->reason = g_strdup(q_json_string(helper->request, "compare", NULL));
    }
    if (increment->reason == NULL) {
        add_lost_chunks(increment, parent);
        release_unchanged(increment, disk);
    }
    return increment;
}

void
restic_increment_log_plan(const ResticIncrement *increment)
{
    g_autofree char *time =
        restic_time_text(q_json_int(increment->helper->request, "parent-time", 0));

    if (increment->reason == NULL) {
        helper_log("info", "%s: incremental since the backup of %s", increment->key, time);
    } else if (increment->has_parent) {
        helper_log("info", "%s: comparing with the backup of %s, because %s", increment->key, time,
                   increment->reason);
    } else {
        helper_log("info", "%s: reading all data, because %s", increment->key, increment->reason);
    }
}

bool
restic_increment_select(const ResticIncrement *increment, uint64_t first, size_t count,
                        uint8_t *flags)
{
    size_t step = increment->chunk_bytes / REPLICATION_BLOCK_BYTES;
    uint8_t any = 0;

    g_assert(first % step == 0);
    for (size_t i = 0; i < count; i += step) {
        uint8_t changed = increment->changed[(first + i) / step];

        memset(flags + i, changed, MIN(step, count - i));
        any |= changed;
    }
    return any != 0;
}

/* ------------------------------------------------------------------ the result */

static int64_t
count_missed(const ResticIncrement *increment, const ResticWriter *writer)
{
    int64_t count = 0;

    for (size_t i = 0; increment->changed != NULL && i < increment->chunk_count; i++) {
        count += increment->changed[i] == 0 && restic_writer_chunk_differs(writer, i);
    }
    return count;
}

void
restic_increment_report(const ResticIncrement *increment, const ResticWriter *writer,
                        uint64_t read_bytes)
{
    JsonObject *result = increment->helper->result;
    g_autofree char *read = backup_size_text(read_bytes);
    g_autofree char *size = backup_size_text(increment->size_bytes);

    helper_log("info", "%s: read %s of %s", increment->key, read, size);
    if (increment->reason == NULL) {
        json_object_set_boolean_member(result, "incremental", TRUE);
        return;
    }
    int64_t missed = count_missed(increment, writer);
    if (missed > 0) {
        if (!json_object_has_member(result, "missed")) {
            json_object_set_object_member(result, "missed", json_object_new());
        }
        json_object_set_int_member(q_json_object(result, "missed"), increment->key, missed);
    }
}
