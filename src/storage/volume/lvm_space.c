#include "storage/volume/lvm_space.h"
#include <string.h>
#include "base/property_string.h"
#include "storage/config/lock.h"
#include "storage/node/command.h"
#include "storage/node/zero.h"
#include "storage/plugins/lvm.h"
#include "storage/plugins/lvm_mapping.h"
#include "storage/plugins/plugin.h"
#include "sys/file.h"
#include "sys/log.h"
#include "sys/process.h"

/* A process holds the lock file with a scratch volume's name for as long as it needs the volume. */
#define OWNER_DIR "/var/lock/pve-manager"

constexpr unsigned SCRATCH_MAX = 256; /* at a time, for one node and volume group */
constexpr uint64_t TAIL_BYTES = 1 << 20;

struct LvmSpace {
    const QSection *section;
    const char *group;
    CfsClient *cfs;
    QFileLock *owner;
    char *name, *volume; /* "zeroing.node1.0", "vg/zeroing.node1.0" */
    uint64_t size_bytes;
    bool may_exist;
};

bool
lvm_space_is_needed(const Storage *storage)
{
    return storage_plugin(storage) == &storage_lvm;
}

static char *
own_prefix(void)
{
    g_autofree char *node = q_node_name();

    return g_strdup_printf("zeroing.%s.", node);
}

static char *
size_word(uint64_t bytes)
{
    return g_strdup_printf("%" G_GUINT64_FORMAT "k", (bytes + 1023) / 1024);
}

/* Errors: Q_ERROR_BUSY: a process of this node uses the name */
static LvmSpace *
take_name(const Storage *storage, CfsClient *cfs, const char *name, GError **error)
{
    const QSection *section = storage_section(storage);
    const char *group = q_section_get(section, "vgname", "");
    g_autofree char *path = g_strdup_printf(OWNER_DIR "/%s@%s", name, group);

    if (!q_file_make_dir(OWNER_DIR, 0755, error)) {
        return nullptr;
    }
    QFileLock *owner = q_file_lock(path, 0, error);
    if (owner == nullptr) {
        return nullptr;
    }
    LvmSpace *space = g_new(LvmSpace, 1);
    *space = (LvmSpace){ .section = section,
                         .group = group,
                         .cfs = cfs,
                         .owner = owner,
                         .name = g_strdup(name),
                         .volume = g_strdup_printf("%s/%s", group, name) };
    return space;
}

static LvmSpace *
take_free_name(const Storage *storage, CfsClient *cfs, GError **error)
{
    g_autofree char *prefix = own_prefix();

    for (unsigned n = 0;; n++) {
        g_autofree char *name = g_strdup_printf("%s%u", prefix, n);
        g_autoptr(GError) cause = nullptr;
        LvmSpace *space = take_name(storage, cfs, name, &cause);

        if (space != nullptr) {
            return space;
        }
        if (cause->code != Q_ERROR_BUSY || n == SCRATCH_MAX) {
            q_propagate_error(error, &cause);
            return nullptr;
        }
    }
}

/* Returns: (transfer full) (element-type utf8): this node's scratch volumes */
static GPtrArray *
list_own(const char *group, GError **error)
{
    g_autofree char *prefix = own_prefix();
    g_autoptr(JsonArray) rows = storage_lvm_report("lvs", "lv", "lv_name", group, error);

    if (rows == nullptr) {
        return nullptr;
    }
    GPtrArray *names = g_ptr_array_new_with_free_func(g_free);
    for (guint i = 0; i < json_array_get_length(rows); i++) {
        const char *name = q_json_string(json_array_get_object_element(rows, i), "lv_name", "");

        if (g_str_has_prefix(name, prefix) && q_matches("[0-9]+", name + strlen(prefix))) {
            g_ptr_array_add(names, g_strdup(name));
        }
    }
    return names;
}

/* Under the storage's lock. Discarded extents need not read as zero any more. */
static bool
remove_scratch(LvmSpace *space, GError **error)
{
    if (!storage_command(nullptr, error, "lvremove", "-f", "--config", "devices/issue_discards=0",
                         space->volume, nullptr)) {
        return false;
    }
    space->may_exist = false;
    return true;
}

static bool
remove_if_there(LvmSpace *space, GError **error)
{
    g_autoptr(GPtrArray) names = list_own(space->group, error);

    return names != nullptr
           && (!g_ptr_array_find_with_equal_func(names, space->name, g_str_equal, nullptr)
               || remove_scratch(space, error));
}

void
lvm_space_free(LvmSpace *space)
{
    if (space == nullptr) {
        return;
    }
    if (space->may_exist) {
        g_autoptr(GError) error = nullptr;
        g_autoptr(StorageLock) lock =
            storage_lock(space->cfs, space->section, STORAGE_LOCK_WAIT_MS, &error);

        if (lock == nullptr || !remove_if_there(space, &error)) {
            q_warn("the scratch volume %s stays until this node next allocates space there: %s",
                   space->volume, error->message);
        }
    }
    q_file_unlock(space->owner);
    g_free(space->name);
    g_free(space->volume);
    g_free(space);
}

void
lvm_space_sweep(const Storage *storage, CfsClient *cfs)
{
    if (!lvm_space_is_needed(storage)) {
        return;
    }
    g_autoptr(GPtrArray) names =
        list_own(q_section_get(storage_section(storage), "vgname", ""), nullptr);
    for (guint i = 0; names != nullptr && i < names->len; i++) {
        g_autoptr(LvmSpace) left = take_name(storage, cfs, names->pdata[i], nullptr);

        if (left != nullptr) {
            left->may_exist = true;
        }
    }
}

void
lvm_space_explain_full(const Storage *storage, GError **error)
{
    if (!lvm_space_is_needed(storage) || error == nullptr
        || !g_error_matches(*error, Q_ERROR, Q_ERROR_FULL)) {
        return;
    }
    const char *group = q_section_get(storage_section(storage), "vgname", "");
    g_autoptr(JsonArray) rows = storage_lvm_report("lvs", "lv", "lv_name", group, nullptr);
    for (guint i = 0; rows != nullptr && i < json_array_get_length(rows); i++) {
        const char *name = q_json_string(json_array_get_object_element(rows, i), "lv_name", "");
        g_auto(GStrv) parts = g_strsplit(name, ".", -1);

        if (g_strv_length(parts) == 3 && g_str_equal(parts[0], "zeroing")) {
            g_autoptr(GError) cause = g_steal_pointer(error);

            q_wrap_error(error, cause, Q_ERROR_FULL,
                         "%s. Node '%s' holds space for a new disk. If that was interrupted, run "
                         "there, or here if that node is switched off: lvremove %s/%s",
                         cause->message, parts[1], group, name);
        }
    }
}

static bool
create_scratch(LvmSpace *space, int64_t stripes, GError **error)
{
    g_autofree char *size = size_word(space->size_bytes);
    g_autofree char *striped = g_strdup_printf("--stripes=%" G_GINT64_FORMAT, stripes);
    g_autoptr(StorageLock) lock =
        storage_lock(space->cfs, space->section, STORAGE_LOCK_WAIT_MS, error);

    if (lock == nullptr || !remove_if_there(space, error)
        || !lvm_mapping_remove_stale(space->group, space->name, nullptr, error)) {
        return false;
    }
    space->may_exist = true;
    return storage_command(nullptr, error, "lvcreate", "-aly", "-Wy", "--yes", "--size", size,
                           stripes > 1 ? striped : "", "--name", space->name, "--setautoactivation",
                           "n", space->group, nullptr);
}

static LvmSpace *
make_zeroed(const Storage *storage, CfsClient *cfs, uint64_t size_bytes, int64_t stripes,
            GError **error)
{
    g_autoptr(LvmSpace) space = take_free_name(storage, cfs, error);

    if (space == nullptr) {
        return nullptr;
    }
    space->size_bytes = size_bytes;
    g_autofree char *path = g_strconcat("/dev/", space->volume, nullptr);
    if (!create_scratch(space, stripes, error) || !storage_zero_device(path, 0, error)) {
        q_prefix_error(error, "zeroing new space on storage '%s': ", storage_id(storage));
        return nullptr;
    }
    return g_steal_pointer(&space);
}

/* Returns: (transfer full): a row for each segment of @volume, in order; at least one */
static JsonArray *
read_segments(const char *volume, GError **error)
{
    g_autoptr(JsonArray) rows =
        storage_lvm_report("lvs", "lv", "segtype,stripes,seg_pe_ranges", volume, error);

    if (rows != nullptr && json_array_get_length(rows) == 0) {
        q_set_error(error, Q_ERROR_IO, "lvs reports no extents of %s", volume);
        return nullptr;
    }
    return g_steal_pointer(&rows);
}

/* Under the storage's lock: frees the zeroed extents, and appends them to @words. */
static bool
hand_over(LvmSpace *space, GStrvBuilder *words, GError **error)
{
    g_autoptr(JsonArray) segments = read_segments(space->volume, error);

    if (segments == nullptr) {
        return false;
    }
    for (guint i = 0; i < json_array_get_length(segments); i++) {
        const char *text =
            q_json_string(json_array_get_object_element(segments, i), "seg_pe_ranges", "");
        g_auto(GStrv) ranges = g_strsplit_set(text, " ,", -1);

        /* Without ranges, LVM would take any extents. */
        if (!q_matches("/\\S+:\\d+-\\d+([ ,]/\\S+:\\d+-\\d+)*", text)) {
            return q_set_error(error, Q_ERROR_IO, "lvs reports the extents of %s as '%s'",
                               space->volume, text);
        }
        g_strv_builder_addv(words, (const char **)ranges);
    }
    return remove_scratch(space, error);
}

LvmSpace *
lvm_space_new(const Storage *storage, CfsClient *cfs, uint32_t vmid, const char *name,
              const char *format, uint64_t size_bytes, GError **error)
{
    if (!lvm_check_new(storage_section(storage), vmid, name, format, error)) {
        return nullptr;
    }
    return make_zeroed(storage, cfs, size_bytes, 1, error);
}

char *
lvm_space_reserve(LvmSpace *space, uint32_t vmid, const char *name, GError **error)
{
    g_autoptr(GStrvBuilder) words = g_strv_builder_new();

    if (!hand_over(space, words, error)) {
        return nullptr;
    }
    g_auto(GStrv) extents = g_strv_builder_end(words);
    return lvm_reserve_on(space->section, vmid, name, space->size_bytes,
                          (const char *const *)extents, error);
}

/* lvextend continues the last segment's layout. Other layouts than these need more extents than
 * their size, or initialize them. */
static bool
read_stripes(const char *volume, uint64_t from_bytes, const char *size, int64_t *stripes,
             GError **error)
{
    g_autoptr(JsonArray) segments = read_segments(volume, error);

    if (segments == nullptr) {
        return false;
    }
    JsonObject *last = json_array_get_object_element(segments, json_array_get_length(segments) - 1);
    const char *type = q_json_string(last, "segtype", "");
    if (!q_is_word_of("linear striped", type)) {
        return q_set_error(error, Q_ERROR_UNSUPPORTED,
                           "cannot zero new space of a logical volume of type '%s'. Run: "
                           "lvextend -L %s %s && blkdiscard --force --zeroout --offset "
                           "%" G_GUINT64_FORMAT " /dev/%s && qm disk rescan",
                           type, size, volume, from_bytes, volume);
    }
    *stripes = q_json_int(last, "stripes", 1);
    return true;
}

bool
lvm_space_grow(const Storage *storage, CfsClient *cfs, const char *name, uint64_t from_bytes,
               uint64_t to_bytes, GError **error)
{
    const QSection *section = storage_section(storage);
    g_autofree char *volume = g_strdup_printf("%s/%s", q_section_get(section, "vgname", ""), name);
    g_autofree char *size = size_word(to_bytes);
    int64_t stripes = 1;

    if (!read_stripes(volume, from_bytes, size, &stripes, error)) {
        return false;
    }
    g_autoptr(LvmSpace) space = make_zeroed(storage, cfs, to_bytes - from_bytes, stripes, error);
    if (space == nullptr) {
        return false;
    }
    g_autoptr(GStrvBuilder) words = g_strv_builder_new();
    g_strv_builder_add_many(words, "lvextend", "--alloc", "normal", "-L", size, volume, nullptr);
    g_autoptr(StorageLock) lock = storage_lock(cfs, section, STORAGE_LOCK_WAIT_MS, error);
    if (lock == nullptr || !hand_over(space, words, error)) {
        return false;
    }
    g_auto(GStrv) argv = g_strv_builder_end(words);
    return storage_command_argv((const char *const *)argv, nullptr, error);
}

bool
lvm_space_zero_tail(const Storage *storage, const char *name, uint64_t size_bytes, GError **error)
{
    g_autofree char *path = g_build_filename(
        "/dev", q_section_get(storage_section(storage), "vgname", ""), name, nullptr);

    return storage_zero_device(path, (size_bytes - MIN(size_bytes, TAIL_BYTES)) / 4096 * 4096,
                               error);
}
