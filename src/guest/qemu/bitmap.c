#include "guest/qemu/changes.h"
#include "guest/qemu/filter.h"

/* Commands for the dirty bitmaps of a running VM's disks. */

static JsonObject *
bitmap_arguments(const LiveDisk *disk, const char *member, const char *name)
{
    JsonObject *object = q_json_with_string("node", disk->format);

    json_object_set_string_member(object, member, name);
    return object;
}

char *
live_bitmap_name(const char *job, const char *generation)
{
    return g_strdup_printf("r-%s-%s", job, generation);
}

bool
live_bitmap_add(Qmp *qmp, const LiveDisk *disk, const char *name, bool recording, GError **error)
{
    JsonObject *object = bitmap_arguments(disk, "name", name);

    json_object_set_int_member(object, "granularity", GUEST_CHANGES_BLOCK_BYTES);
    json_object_set_boolean_member(object, "disabled", !recording);
    return qmp_do(qmp, "block-dirty-bitmap-add", object, QMP_COMMAND_MS, error);
}

bool
live_bitmap_merge(Qmp *qmp, const LiveDisk *disk, const char *from, const char *to, GError **error)
{
    JsonObject *object = bitmap_arguments(disk, "target", to);
    JsonArray *sources = json_array_new();

    json_array_add_string_element(sources, from);
    json_object_set_array_member(object, "bitmaps", sources);
    return qmp_do(qmp, "block-dirty-bitmap-merge", object, QMP_COMMAND_MS, error);
}

void
live_bitmap_remove(Qmp *qmp, const LiveDisk *disk, const char *name)
{
    qmp_do(qmp, "block-dirty-bitmap-remove", bitmap_arguments(disk, "name", name), QMP_COMMAND_MS,
           NULL);
}
