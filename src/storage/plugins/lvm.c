#include "storage/plugins/lvm.h"
#include <stdio.h>
#include <string.h>
#include <unistd.h>
#include "base/json.h"
#include "base/property_string.h"
#include "storage/config/lock.h"
#include "storage/core/block_name.h"
#include "storage/node/command.h"
#include "storage/node/zero.h"
#include "storage/plugins/lvm_mapping.h"
#include "storage/plugins/plugin.h"
#include "sys/log.h"
#include "sys/process.h"

/*
 * Storage types lvm and lvmthin: a logical volume is a disk. Volumes are activated when they are
 * used, not with the machine: on a shared group another node may be using them.
 */

#define TEMPLATE_SNAPSHOT_PREFIX "snap_"

static bool
is_thin(const QSection *section)
{
    return strcmp(q_section_type(section), "lvmthin") == 0;
}

static char *
lv(const QSection *section, const char *name)
{
    return g_strdup_printf("%s/%s", q_section_get(section, "vgname", ""), name);
}

/* "snap_vm-100-disk-0_before-upgrade" */
static char *
snapshot_name(const char *name, const char *snapshot)
{
    return g_strdup_printf(TEMPLATE_SNAPSHOT_PREFIX "%s_%s", name, snapshot);
}

/* Only columns of the metadata: for others, lvs queries the device of each volume.
 * @name: (nullable): of one volume */
static JsonArray *
read_volumes(const QSection *section, const char *name, GError **error)
{
    g_autofree char *one = name != NULL ? lv(section, name) : NULL;

    return storage_lvm_report("lvs", "lv", "lv_name,lv_size,lv_tags,pool_lv",
                              one != NULL ? one : q_section_get(section, "vgname", ""), error);
}

/* ------------------------------------------------------------------ state and names */

static char *
lvm_activate(const QSection *section, GError **error)
{
    g_autofree char *pool = lv(section, q_section_get(section, "thinpool", ""));
    g_autofree char *uuid = NULL;

    return (!is_thin(section) || storage_command(NULL, error, "lvchange", "-ay", "-K", pool, NULL))
                   && storage_command(&uuid, error, "vgs", "--noheadings", "-o", "vg_uuid",
                                      q_section_get(section, "vgname", ""), NULL)
               ? g_strdup(g_strstrip(uuid))
               : NULL;
}

static void
thin_status(const QSection *section, JsonArray *rows, StorageStatus *status)
{
    const char *pool = q_section_get(section, "thinpool", "");

    for (guint i = 0; i < json_array_get_length(rows); i++) {
        JsonObject *row = json_array_get_object_element(rows, i);

        if (strcmp(q_json_string(row, "lv_name", ""), pool) == 0) {
            status->active = true;
            status->total_bytes = q_json_int(row, "lv_size", 0);
            status->used_bytes =
                (uint64_t)(status->total_bytes
                           * (g_ascii_strtod(q_json_string(row, "data_percent", "0"), NULL) / 100));
            status->avail_bytes = status->total_bytes - status->used_bytes;
        }
    }
}

static void
lvm_status(const QSection *section, StorageStatus *status)
{
    g_autoptr(GError) error = NULL;
    g_autofree char *pool = lv(section, q_section_get(section, "thinpool", ""));
    g_autoptr(JsonArray) rows =
        is_thin(section)
            ? storage_lvm_report("lvs", "lv", "lv_name,lv_size,data_percent", pool, &error)
            : storage_lvm_report("vgs", "vg", "vg_size,vg_free",
                                 q_section_get(section, "vgname", ""), &error);

    if (rows == NULL || json_array_get_length(rows) == 0) {
        status->why = g_strdup(error != NULL ? error->message : "there is no such volume group");
        return;
    }
    if (is_thin(section)) {
        thin_status(section, rows, status);
        return;
    }
    JsonObject *group = json_array_get_object_element(rows, 0);
    status->active = true;
    status->total_bytes = q_json_int(group, "vg_size", 0);
    status->avail_bytes = q_json_int(group, "vg_free", 0);
    status->used_bytes = status->total_bytes - status->avail_bytes;
}

static char *
lvm_path(const QSection *section, const char *name, char **format, uint32_t *vmid, char **content,
         GError **error)
{
    g_auto(BlockName) parsed = { 0 };

    if (strchr(name, '/') != NULL) { /* a clone's base is not in its name here */
        q_set_error(error, Q_ERROR_INVALID, "unable to parse volume name '%s'", name);
        return NULL;
    }
    if (!block_name_check_raw(q_section_type(section), name, error)
        || !block_name_describe(name, &parsed, format, vmid, content, error)) {
        return NULL;
    }
    g_autofree char *volume = lv(section, name);
    return g_strconcat("/dev/", volume, NULL);
}

/* Volumes of guests in the rows; on lvmthin those of the pool. */
static void
add_volumes(const QSection *section, JsonArray *rows, uint32_t vmid, GPtrArray *volumes)
{
    bool tagged = q_section_get_bool(section, "tagged_only", false);

    for (guint i = 0; rows != NULL && i < json_array_get_length(rows); i++) {
        JsonObject *row = json_array_get_object_element(rows, i);
        const char *name = q_json_string(row, "lv_name", "");
        g_auto(BlockName) parsed = { 0 };

        if (!block_name_parse(name, &parsed, NULL) || (vmid != 0 && parsed.vmid != vmid)
            || (is_thin(section)
                && strcmp(q_json_string(row, "pool_lv", ""), q_section_get(section, "thinpool", ""))
                       != 0)
            || (tagged && strstr(q_json_string(row, "lv_tags", ""), "pve-vm-") == NULL)) {
            continue;
        }
        StorageVolume *volume = g_new0(StorageVolume, 1);
        volume->volid = g_strdup_printf("%s:%s", q_section_id(section), name);
        volume->content = g_strdup("images");
        volume->format =
            g_strdup(block_name_check_raw(q_section_type(section), name, NULL) ? "raw" : "qcow2");
        volume->vmid = parsed.vmid;
        volume->size_bytes = volume->used_bytes = q_json_int(row, "lv_size", 0);
        g_ptr_array_add(volumes, volume);
    }
}

static bool
lvm_list(const QSection *section, const char *content, uint32_t vmid, GPtrArray *volumes,
         GError **error)
{
    g_autoptr(JsonArray) rows = read_volumes(section, NULL, error);

    if (content == NULL || strcmp(content, "images") == 0) {
        add_volumes(section, rows, vmid, volumes);
    }
    return rows != NULL;
}

/* lvs has one exit status for a missing volume and a missing group: the list tells which it is. */
static StorageVolume *
lvm_stat(const QSection *section, const char *name, GError **error)
{
    g_auto(BlockName) parsed = { 0 };
    g_autoptr(JsonArray) rows = block_name_parse(name, &parsed, NULL) && parsed.base == NULL
                                    ? read_volumes(section, name, NULL)
                                    : NULL;
    g_autoptr(GPtrArray) found =
        g_ptr_array_new_with_free_func((GDestroyNotify)storage_volume_free);

    add_volumes(section, rows, parsed.vmid, found);
    for (guint i = 0; i < found->len; i++) {
        if (strcmp(strchr(((StorageVolume *)found->pdata[i])->volid, ':') + 1, name) == 0) {
            return g_ptr_array_steal_index(found, i);
        }
    }
    return storage_find_in_list(section, lvm_list, name, error);
}

static bool
remove_stale_mapping(const QSection *section, const char *name, GError **error)
{
    g_autofree char *volume = lv(section, name);
    g_autoptr(JsonArray) rows = storage_lvm_report("lvs", "lv", "lv_uuid", volume, error);

    if (rows == NULL || json_array_get_length(rows) == 0) {
        return rows != NULL && q_set_error(error, Q_ERROR_NOT_FOUND, "%s does not exist", volume);
    }
    const char *uuid = q_json_string(json_array_get_object_element(rows, 0), "lv_uuid", "");
    return lvm_mapping_remove_stale(q_section_get(section, "vgname", ""), name, uuid, error);
}

/* lvchange waits for udev. A volume that has stayed active here may have been resized or replaced
 * on another node since. */
static bool
lvm_open(const QSection *section, const char *name, GError **error)
{
    g_autofree char *volume = lv(section, name);
    bool shared = q_section_get_bool(section, "shared", false);
    bool may_be_stale = shared && lvm_mapping_exists(q_section_get(section, "vgname", ""), name);

    return (!may_be_stale || remove_stale_mapping(section, name, error))
           && storage_command(NULL, error, "lvchange", "-ay", is_thin(section) ? "-K" : "", volume,
                              NULL)
           && (!shared || storage_command(NULL, error, "lvchange", "--refresh", volume, NULL));
}

static void
lvm_close(const QSection *section, uint32_t vmid, const char *name)
{
    lvm_mapping_remove_idle(q_section_get(section, "vgname", ""), vmid, name);
}

/* ------------------------------------------------------------------ making and removing */

/* Every name in the group, snapshots and pools too. */
static GPtrArray *
used_names(const QSection *section, GError **error)
{
    g_autoptr(JsonArray) rows = read_volumes(section, NULL, error);
    GPtrArray *names = rows != NULL ? g_ptr_array_new_with_free_func(g_free) : NULL;

    for (guint i = 0; rows != NULL && i < json_array_get_length(rows); i++) {
        g_ptr_array_add(
            names, g_strdup(q_json_string(json_array_get_object_element(rows, i), "lv_name", "")));
    }
    return names;
}

static char *
choose(const QSection *section, uint32_t vmid, const char *wanted, GError **error)
{
    g_autoptr(GPtrArray) used = used_names(section, error);
    g_autofree char *name = used != NULL ? block_name_choose(used, vmid, wanted, error) : NULL;
    const char *group = q_section_get(section, "vgname", "");

    return name != NULL && block_name_check_raw(q_section_type(section), name, error)
                   && lvm_mapping_remove_stale(group, name, NULL, error)
               ? g_steal_pointer(&name)
               : NULL;
}

static bool
check_format(const char *format, GError **error)
{
    return strcmp(format, "raw") == 0
           || q_set_error(error, Q_ERROR_INVALID, "unsupported format '%s'", format);
}

bool
lvm_check_new(const QSection *section, uint32_t vmid, const char *wanted, const char *format,
              GError **error)
{
    if (!check_format(format, error)) {
        return false;
    }
    g_autoptr(GPtrArray) used = used_names(section, error);
    g_autofree char *name = used != NULL ? block_name_choose(used, vmid, wanted, error) : NULL;
    return name != NULL && block_name_check_raw(q_section_type(section), name, error);
}

char *
lvm_reserve_on(const QSection *section, uint32_t vmid, const char *wanted, uint64_t size_bytes,
               const char *const *extents, GError **error)
{
    g_autofree char *size = g_strdup_printf("%" G_GUINT64_FORMAT "k", (size_bytes + 1023) / 1024);
    g_autofree char *tag = g_strdup_printf("pve-vm-%u", vmid);
    g_autofree char *name = choose(section, vmid, wanted, error);
    g_autoptr(GStrvBuilder) words = g_strv_builder_new();

    if (name == NULL) {
        return NULL;
    }
    g_strv_builder_add_many(words, "lvcreate", "-aly", "-Wy", "--yes", "--size", size, "--name",
                            name, "--addtag", tag, "--setautoactivation", "n",
                            q_section_get(section, "vgname", ""), NULL);
    if (extents != NULL) {
        g_strv_builder_addv(words, (const char **)extents);
    }
    g_auto(GStrv) argv = g_strv_builder_end(words);
    return storage_command_argv((const char *const *)argv, NULL, error) ? g_steal_pointer(&name)
                                                                        : NULL;
}

/* The volume holds old data, so it is only for the target of a copy: see lvm_space.h. */
static char *
lvm_reserve(const QSection *section, uint32_t vmid, const char *wanted, const char *format,
            uint64_t size_bytes, GError **error)
{
    return check_format(format, error)
               ? lvm_reserve_on(section, vmid, wanted, size_bytes, NULL, error)
               : NULL;
}

/* Without zeroing, a write to a part of a new chunk shows a deleted disk's data in the rest. */
static bool
make_pool_zero(const QSection *section, GError **error)
{
    g_autofree char *pool = lv(section, q_section_get(section, "thinpool", ""));
    g_autoptr(JsonArray) rows = storage_lvm_report("lvs", "lv", "zero", pool, error);

    if (rows == NULL) {
        return false;
    }
    if (json_array_get_length(rows) > 0
        && q_is_word_of("zero 1",
                        q_json_string(json_array_get_object_element(rows, 0), "zero", "no"))) {
        return true;
    }
    q_notice("enabling zeroing in thin pool %s, so that no VM reads the data of deleted disks",
             pool);
    return storage_command(NULL, error, "lvchange", "--zero", "y", pool, NULL)
           || q_prefix_error(error, "cannot enable zeroing in thin pool %s: ", pool);
}

static char *
thin_reserve(const QSection *section, uint32_t vmid, const char *wanted, const char *format,
             uint64_t size_bytes, GError **error)
{
    g_autofree char *size = g_strdup_printf("%" G_GUINT64_FORMAT "k", (size_bytes + 1023) / 1024);
    g_autofree char *pool = lv(section, q_section_get(section, "thinpool", ""));

    if (!check_format(format, error)) {
        return NULL;
    }
    g_autofree char *name = choose(section, vmid, wanted, error);
    if (name == NULL || !make_pool_zero(section, error)
        || !storage_command(NULL, error, "lvcreate", "-aly", "-V", size, "--name", name,
                            "--thinpool", pool, NULL)) {
        return NULL;
    }
    /* lvcreate refuses that for thin ones. A pool is one node's: active early, they do no harm. */
    g_autofree char *volume = lv(section, name);
    storage_command(NULL, NULL, "lvchange", "--setautoactivation", "n", volume, NULL);
    return g_steal_pointer(&name);
}

static bool
keep_volume_lock(const char *out, gpointer data)
{
    return storage_lock_renew(NULL);
}

/* Before the lock is taken: it may last hours. */
static bool
lvm_wipe(const QSection *section, const char *name, GError **error)
{
    g_autofree char *path = lvm_path(section, name, NULL, NULL, NULL, error);
    g_autofree char *step = g_strdup_printf("%" G_GINT64_FORMAT "M",
                                            q_section_get_int(section, "saferemove-stepsize", 32));
    const char *const argv[] = { "blkdiscard", "--zeroout", "--step", step, path, NULL };
    QRunOptions options = { .tick = keep_volume_lock, .tick_ms = STORAGE_COMMAND_MS / 4 };

    return path != NULL
           && (!q_section_get_bool(section, "saferemove", false)
               || (lvm_open(section, name, error) && q_run_ok(argv, &options, NULL, error)));
}

static bool
lvm_free(const QSection *section, const char *name, GError **error)
{
    g_autofree char *prefix = snapshot_name(name, "");
    g_autofree char *fresh = g_strconcat(name, ".new", NULL); /* of a rollback that was cut off */
    g_autoptr(GPtrArray) names = used_names(section, error);

    if (names == NULL) {
        return false;
    }
    if (!g_ptr_array_find_with_equal_func(names, name, g_str_equal, NULL)) {
        return q_set_error(error, Q_ERROR_NOT_FOUND, "volume '%s:%s' does not exist",
                           q_section_id(section), name);
    }
    /* The volume's chunks go to the other volumes next. A full pool must still be emptied. */
    g_autoptr(GError) cause = NULL;
    if (is_thin(section) && !make_pool_zero(section, &cause)) {
        q_warn("%s; deleting '%s' nevertheless", cause->message, name);
    }
    for (guint i = 0; i < names->len; i++) {
        g_autofree char *volume = lv(section, names->pdata[i]);

        if ((g_str_has_prefix(names->pdata[i], prefix) || strcmp(names->pdata[i], fresh) == 0)
            && !storage_command(NULL, error, "lvremove", "-f", volume, NULL)) {
            return false;
        }
    }
    g_autofree char *volume = lv(section, name);
    return storage_command(NULL, error, "lvremove", "-f", volume, NULL);
}

static bool
thin_resize(const QSection *section, const char *name, uint64_t size_bytes, GError **error)
{
    g_autofree char *size = g_strdup_printf("%" G_GUINT64_FORMAT "k", (size_bytes + 1023) / 1024);
    g_autofree char *volume = lv(section, name);

    return make_pool_zero(section, error)
           && storage_command(NULL, error, "lvextend", "-L", size, volume, NULL);
}

/* A thin volume keeps its chunks beyond its end, and shows them again when it grows. */
static bool
lvm_shrink(const QSection *section, const char *name, uint64_t size_bytes, GError **error)
{
    g_autofree char *size = g_strdup_printf("%" G_GUINT64_FORMAT "k", (size_bytes + 1023) / 1024);
    g_autofree char *volume = lv(section, name);
    g_autofree char *path = g_strconcat("/dev/", volume, NULL);

    return lvm_open(section, name, error)
           && storage_zero_thin_device(path, (size_bytes + 4095) / 4096 * 4096, error)
           && storage_command(NULL, error, "lvreduce", "-f", "-L", size, volume, NULL);
}

static char *
lvm_rename(const QSection *section, const char *name, uint32_t vmid, const char *wanted,
           GError **error)
{
    g_autofree char *given = choose(section, vmid, wanted, error);
    g_autofree char *volume = lv(section, name);
    g_autofree char *tag = g_strdup_printf("pve-vm-%u", vmid);

    if (given == NULL
        || !storage_command(NULL, error, "lvrename", q_section_get(section, "vgname", ""), name,
                            given, NULL)) {
        return NULL;
    }
    g_autofree char *renamed = lv(section, given);
    /* The tag names the owner; the name itself does, too. */
    if (!is_thin(section)) {
        storage_command(NULL, NULL, "lvchange", "--addtag", tag, renamed, NULL);
    }
    return g_steal_pointer(&given);
}

/* ------------------------------------------------------------------ thin pools only */

static bool
lvm_snapshots(const QSection *section, const char *name, GPtrArray *found, GError **error)
{
    g_autofree char *prefix = snapshot_name(name, "");
    g_autoptr(GPtrArray) names = used_names(section, error);

    for (guint i = 0; names != NULL && i < names->len; i++) {
        if (g_str_has_prefix(names->pdata[i], prefix)) {
            StorageSnapshot *snapshot = g_new0(StorageSnapshot, 1);

            snapshot->name = g_strdup((char *)names->pdata[i] + strlen(prefix));
            g_ptr_array_add(found, snapshot);
        }
    }
    return names != NULL;
}

static bool
lvm_snapshot(const QSection *section, const char *name, const char *snapshot, GError **error)
{
    g_autofree char *made = snapshot_name(name, snapshot);
    g_autofree char *volume = lv(section, name);

    return storage_command(NULL, error, "lvcreate", "-n", made, "-pr", "-s", volume, NULL);
}

static bool
lvm_snapshot_remove(const QSection *section, const char *name, const char *snapshot, GError **error)
{
    g_autofree char *made = snapshot_name(name, snapshot);
    g_autofree char *volume = lv(section, made);

    return storage_command(NULL, error, "lvremove", "-f", volume, NULL);
}

/* The old content goes only when the new one is there. */
static bool
lvm_rollback(const QSection *section, const char *name, const char *snapshot, GError **error)
{
    g_autofree char *made = snapshot_name(name, snapshot);
    g_autofree char *fresh = g_strconcat(name, ".new", NULL);
    g_autofree char *volume = lv(section, name), *from = lv(section, made);
    g_autofree char *left = lv(section, fresh);
    g_autoptr(GPtrArray) names = used_names(section, error);

    if (names == NULL) {
        return false;
    }
    /* One that was cut off has left its new volume, or even nothing else. */
    if (g_ptr_array_find_with_equal_func(names, fresh, g_str_equal, NULL)
        && !storage_command(NULL, error, "lvremove", "-f", left, NULL)) {
        return false;
    }
    bool there = g_ptr_array_find_with_equal_func(names, name, g_str_equal, NULL);
    return storage_command(NULL, error, "lvcreate", "-prw", "-kn", "-n", fresh, "-s", from, NULL)
           && (!there || storage_command(NULL, error, "lvremove", "-f", volume, NULL))
           && storage_command(NULL, error, "lvrename", q_section_get(section, "vgname", ""), fresh,
                              name, NULL);
}

static char *
lvm_clone(const QSection *section, const char *name, const char *snapshot, uint32_t vmid,
          GError **error)
{
    g_autofree char *source = snapshot != NULL ? snapshot_name(name, snapshot) : g_strdup(name);
    g_autofree char *volume = lv(section, source);
    g_autofree char *made = choose(section, vmid, NULL, error);

    return made != NULL && make_pool_zero(section, error)
                   && storage_command(NULL, error, "lvcreate", "-n", made, "-prw", "-kn", "-s",
                                      volume, NULL)
               ? g_steal_pointer(&made)
               : NULL;
}

static bool
lvm_fork(const QSection *section, const char *from, const char *snapshot, const char *to,
         GError **error)
{
    g_autofree char *source = lv(section, from);
    g_autoptr(GPtrArray) names = used_names(section, error);

    return names != NULL
           && (g_ptr_array_find_with_equal_func(names, to, g_str_equal, NULL)
               || storage_command(NULL, error, "lvcreate", "-n", to, "-prw", "-kn", "-s", source,
                                  NULL))
           && lvm_open(section, to, error);
}

static char *
lvm_make_template(const QSection *section, const char *name, GError **error)
{
    g_autofree char *base = block_name_of_template(name, error);

    if (base == NULL
        || !storage_command(NULL, error, "lvrename", q_section_get(section, "vgname", ""), name,
                            base, NULL)) {
        return NULL;
    }
    g_autofree char *volume = lv(section, base);
    return storage_command(NULL, error, "lvchange", "-an", "-pr", "-ky", volume, NULL)
               ? g_steal_pointer(&base)
               : NULL;
}

static char *
lvm_open_snapshot(const QSection *section, const char *name, const char *snapshot, char **inside,
                  GError **error)
{
    g_autofree char *made = snapshot_name(name, snapshot);
    g_autofree char *volume = lv(section, made);

    return lvm_open(section, made, error) ? g_strconcat("/dev/", volume, NULL) : NULL;
}

static void
lvm_close_snapshot(const QSection *section, const char *name, const char *snapshot)
{
    g_autofree char *made = snapshot_name(name, snapshot);
    g_autofree char *volume = lv(section, made);

    storage_command(NULL, NULL, "lvchange", "-an", "-K", volume, NULL);
}

static void
lvm_names(const QSection *section, const char *name, GPtrArray *names)
{
    const char *group = q_section_get(section, "vgname", "");
    g_autofree char *mapping = lvm_mapping_name(group, name);

    g_ptr_array_add(names, g_build_filename("/dev", group, name, NULL));
    g_ptr_array_add(names, g_strconcat("/dev/mapper/", mapping, NULL));
}

#define LVM_METHODS                                                                                \
    .activate_pool = lvm_activate, .status = lvm_status, .list = lvm_list, .path = lvm_path,       \
    .stat = lvm_stat, .names = lvm_names, .open = lvm_open, .used_names = used_names,              \
    .free = lvm_free, .rename = lvm_rename

/* clang-format off */
const StoragePlugin storage_lvm = {
    .type = "lvm",
    LVM_METHODS,
    .close = lvm_close,
    .reserve = lvm_reserve, /* lvm_space_grow() resizes */
    .wipe = lvm_wipe,
};

const StoragePlugin storage_lvmthin = {
    .type = "lvmthin",
    LVM_METHODS,
    .reserve = thin_reserve,
    .resize = thin_resize,
    .snapshots = lvm_snapshots,
    .snapshot = lvm_snapshot,
    .snapshot_remove = lvm_snapshot_remove,
    .rollback = lvm_rollback,
    .make_template = lvm_make_template,
    .clone = lvm_clone,
    .fork = lvm_fork,
    .shrink = lvm_shrink,
    .open_snapshot = lvm_open_snapshot,
    .close_snapshot = lvm_close_snapshot,
};
/* clang-format on */
