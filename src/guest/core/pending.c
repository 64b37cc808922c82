#include "guest/core/pending.h"
#include <string.h>
#include "base/sorted.h"
#include "guest/core/drive.h"
#include "guest/core/volumes.h"

#define UNUSED_MAX 256

bool
guest_volume_is_owned(const char *volume, uint32_t vmid)
{
    /* STORAGE:[BASE/][VMID/]NAME. In a directory, the subdirectory decides who owns a file. */
    g_autofree char *pattern = g_strdup_printf(
        "[^/:]+:(?:(?:\\d+/)?base(?:vol)?-[^/]+/)?(?:%u/)?(?:vm|base|subvol)-%u-[^/]+", vmid, vmid);

    return q_matches(pattern, volume);
}

static bool
is_drive(const char *key)
{
    const GuestKey *row = guest_key_find(key, NULL);

    return row != NULL && guest_key_is_disk(row);
}

/* The volume of @key's value that belongs to this guest: (transfer full), or NULL. */
static char *
owned_volume(const char *key, const char *value, uint32_t vmid)
{
    const GuestKey *row = guest_key_find(key, NULL);
    g_autoptr(QPropertyString) string = NULL;

    if (row == NULL || row->properties == NULL || value == NULL
        || !(guest_key_is_disk(row) || row->properties == guest_unused_rows
             || row->properties == guest_efidisk_rows || row->properties == guest_tpm_rows)) {
        return NULL;
    }
    string = q_property_string_parse(row->properties, value, Q_PROPERTY_LENIENT, NULL);
    const char *file = string != NULL ? q_property_get(string, "file", NULL) : NULL;
    return file != NULL && guest_volume_is_owned(file, vmid) ? g_strdup(file) : NULL;
}

static bool
is_used_elsewhere(const GuestSection *section, const char *except, const char *volume,
                  uint32_t vmid)
{
    g_autoptr(GPtrArray) keys = guest_section_keys(section);

    for (guint i = 0; i < keys->len; i++) {
        g_autofree char *other =
            strcmp(keys->pdata[i], except) != 0
                ? owned_volume(keys->pdata[i], guest_get(section, keys->pdata[i]), vmid)
                : NULL;
        if (g_strcmp0(other, volume) == 0) {
            return true;
        }
    }
    return false;
}

static void
keep_unused(GuestSection *section, const char *volume)
{
    for (int n = 0; n < UNUSED_MAX; n++) {
        g_autofree char *key = g_strdup_printf("unused%d", n);

        if (guest_get(section, key) == NULL) {
            guest_set(section, key, volume);
            return;
        }
    }
}

static bool
snapshots_use(const GuestConfig *config, const char *volume, uint32_t vmid)
{
    g_autoptr(GPtrArray) names = guest_config_snapshots(config);

    for (guint i = 0; i < names->len; i++) {
        if (is_used_elsewhere(guest_config_snapshot(config, names->pdata[i]), "", volume, vmid)) {
            return true;
        }
    }
    return false;
}

GPtrArray *
guest_section_volumes(const GuestSection *section, uint32_t vmid)
{
    g_autoptr(GPtrArray) keys = guest_section_keys(section);
    GPtrArray *volumes = g_ptr_array_new_with_free_func(g_free);

    for (guint i = 0; i < keys->len; i++) {
        char *volume = owned_volume(keys->pdata[i], guest_get(section, keys->pdata[i]), vmid);

        if (volume != NULL) {
            g_ptr_array_add(volumes, volume);
        }
    }
    return volumes;
}

void
guest_keep_volume(GuestConfig *config, const char *volume, uint32_t vmid)
{
    if (!is_used_elsewhere(guest_config_main(config), "", volume, vmid)
        && !snapshots_use(config, volume, vmid)) {
        keep_unused(guest_config_main(config), volume);
    }
}

/* @volume has lost a place: if that was its last one it becomes unused, or is freed. */
static void
settle_volume(GuestConfig *config, const char *volume, bool force, const GuestChange *change)
{
    GuestSection *section = guest_config_main(config);

    if (volume == NULL || is_used_elsewhere(section, "", volume, change->vmid)
        || is_used_elsewhere(guest_config_pending(config), "", volume, change->vmid)) {
        return;
    }
    bool generated = guest_volume_is_cloudinit(volume);
    if ((force || generated) && !snapshots_use(config, volume, change->vmid)) {
        g_ptr_array_add(change->freed, g_strdup(volume));
    } else {
        keep_unused(section, volume);
    }
}

/* What waits for @key may be the only one that names a new disk. */
static void
forget_waiting(GuestConfig *config, const char *name, bool force, const GuestChange *change)
{
    GuestSection *pending = guest_config_pending(config);
    g_autofree char *key = g_strdup(name); /* it may live in what we change */
    g_autofree char *volume = owned_volume(key, guest_get(pending, key), change->vmid);

    g_hash_table_remove(guest_deletions(config), key);
    guest_set(pending, key, NULL);
    settle_volume(config, volume, force, change);
}

void
guest_pending_forget(GuestConfig *config, const GuestChange *change)
{
    g_autoptr(GPtrArray) keys = guest_section_keys(guest_config_pending(config));

    for (guint i = 0; i < keys->len; i++) {
        forget_waiting(config, keys->pdata[i], false, change);
    }
    g_hash_table_remove_all(guest_deletions(config));
}

/* Takes @key out of the main section, and sees to the volume that it held. */
static void
remove_now(GuestConfig *config, const char *key, bool force, const GuestChange *change)
{
    GuestSection *section = guest_config_main(config);
    g_autofree char *volume = owned_volume(key, guest_get(section, key), change->vmid);
    const GuestKey *row = guest_key_find(key, NULL);
    bool is_unused = row != NULL && row->properties == guest_unused_rows;

    guest_set(section, key, NULL);
    settle_volume(config, volume, force || is_unused, change);
}

static void
set_now(GuestConfig *config, const char *key, const char *value, const GuestChange *change)
{
    GuestSection *section = guest_config_main(config);
    g_autofree char *before = owned_volume(key, guest_get(section, key), change->vmid);
    g_autofree char *after = owned_volume(key, value, change->vmid);
    g_autofree char *copy = g_strdup(value);

    if (before != NULL && g_strcmp0(before, after) != 0) {
        remove_now(config, key, false, change);
    }
    guest_set(section, key, copy);
}

/* ------------------------------------------------------------------ the boot order */

/* @order without @key, or with it at the end; (transfer full), NULL if nothing is left. */
static char *
change_order(const char *order, const char *key, bool add)
{
    g_auto(GStrv) devices = g_strsplit(order, ";", -1);
    g_autoptr(GPtrArray) kept = g_ptr_array_new();
    bool found = false;

    for (int i = 0; devices[i] != NULL; i++) {
        bool same = strcmp(devices[i], key) == 0;

        found = found || same;
        if (devices[i][0] != '\0' && (add || !same)) {
            g_ptr_array_add(kept, devices[i]);
        }
    }
    if (add && !found) {
        g_ptr_array_add(kept, (char *)key);
    }
    g_ptr_array_add(kept, NULL);
    return kept->len > 1 ? g_strjoinv(";", (char **)kept->pdata) : NULL;
}

static char *
boot_order(const GuestSection *section)
{
    g_autoptr(QPropertyString) boot = guest_get_properties(section, "boot", NULL);

    return boot != NULL ? g_strdup(q_property_get(boot, "order", NULL)) : NULL;
}

/* @order with @key where it stands in @model: behind its nearest neighbour there. */
static char *
insert_as_in(const char *order, const char *key, const char *model)
{
    g_auto(GStrv) devices = g_strsplit(order, ";", -1), others = g_strsplit(model, ";", -1);
    const char *after = NULL;
    g_autoptr(GString) text = g_string_new(NULL);

    for (int i = 0; others[i] != NULL && strcmp(others[i], key) != 0; i++) {
        after = g_strv_contains((const char *const *)devices, others[i]) ? others[i] : after;
    }
    if (after == NULL) {
        g_string_append(text, key);
    }
    for (int i = 0; devices[i] != NULL; i++) {
        if (devices[i][0] != '\0') {
            g_string_append_printf(text, "%s%s", text->len > 0 ? ";" : "", devices[i]);
        }
        if (g_strcmp0(devices[i], after) == 0) {
            g_string_append_printf(text, ";%s", key);
        }
    }
    return g_string_free(g_steal_pointer(&text), FALSE);
}

/* The order that waits followed a change of @key which is given up: it was to be new, or @deleted.
 */
static void
restore_boot_order(GuestConfig *config, const char *key, bool deleted, const GuestChange *change)
{
    const GuestSection *main = guest_config_main(config);
    const char *waiting = guest_get(guest_config_pending(config), "boot");
    g_autofree char *order = waiting != NULL ? boot_order(guest_config_pending(config)) : NULL;
    g_autofree char *present = boot_order(main);
    g_auto(GStrv) devices = g_strsplit(present != NULL ? present : "", ";", -1);

    if (waiting == NULL || (order == NULL && *waiting != '\0')) {
        return;
    }
    g_autofree char *without = change_order(order != NULL ? order : "", key, false);
    g_autofree char *list = guest_get(main, key) == NULL ? g_strdup(without)
                            : deleted && g_strv_contains((const char *const *)devices, key)
                                ? insert_as_in(without != NULL ? without : "", key, present)
                                : g_strdup(order);
    g_autofree char *value = list != NULL ? g_strdup_printf("order=%s", list) : g_strdup("");
    guest_change_set(config, "boot", value, change);
}

/* Deleted devices leave the order, new CD drives join it. */
static void
follow_boot_order(GuestConfig *config, const char *key, bool add, const GuestChange *change)
{
    g_autoptr(GuestConfig) effective = guest_config_effective(config);
    g_autoptr(QPropertyString) boot =
        guest_get_properties(guest_config_main(effective), "boot", NULL);
    const char *order = boot != NULL ? q_property_get(boot, "order", NULL) : NULL;

    if (order == NULL) {
        return;
    }
    g_autofree char *list = change_order(order, key, add);
    g_autofree char *value = list != NULL ? g_strdup_printf("order=%s", list) : g_strdup("");
    if (g_strcmp0(list, order) != 0) {
        guest_change_set(config, "boot", value, change);
    }
}

bool
guest_check_boot(const GuestSection *section, bool allow_missing, GError **error)
{
    g_autoptr(QPropertyString) boot = guest_get_properties(section, "boot", NULL);
    g_auto(GStrv) devices =
        g_strsplit(boot != NULL ? q_property_get(boot, "order", "") : "", ";", -1);

    for (int i = 0; devices[i] != NULL; i++) {
        const GuestKey *key = devices[i][0] != '\0' ? guest_key_find(devices[i], NULL) : NULL;
        bool bootable =
            key != NULL
            && (guest_key_is_disk(key) || key->properties == guest_net_rows
                || key->properties == guest_hostpci_rows || key->properties == guest_usb_rows);

        if (devices[i][0] != '\0'
            && (!bootable || (!allow_missing && guest_get(section, devices[i]) == NULL))) {
            return q_set_error(error, Q_ERROR_INVALID,
                               "device '%s' does not exist, so it cannot be in the boot order",
                               devices[i]);
        }
    }
    return true;
}

/* ------------------------------------------------------------------ changes */

/* QEMU is started in another way if CPUs or memory are to be plugged. */
static bool
plugs_board(const char *hotplug)
{
    return hotplug != NULL && q_matches("(.*,)?(cpu|memory)(,.*)?", hotplug);
}

/* @value: (nullable): that @key gets; NULL: it is deleted */
static bool
waits(const GuestConfig *config, const char *key, const char *value, const GuestChange *change)
{
    const GuestKey *row = guest_key_find(key, NULL);

    if (strcmp(key, "hotplug") == 0) {
        return change->running
               && (plugs_board(value) || plugs_board(guest_get(guest_config_main(config), key)));
    }
    return change->running && row != NULL && row->apply == GUEST_APPLY_PENDING;
}

/* Options of a drive that only jobs and the next start read: changed at once while it runs. */
static bool
is_quiet_drive_change(const char *before, const char *after)
{
    static const char *const quiet[] = {
        "backup", "replicate", "shared",        "size",   "serial",
        "model",  "wwn",       "detect_zeroes", "rerror", "werror"
    };
    g_autoptr(QPropertyString) old =
        q_property_string_parse(guest_disk_rows, before, Q_PROPERTY_LENIENT, NULL);
    g_autoptr(QPropertyString) new =
        q_property_string_parse(guest_disk_rows, after, Q_PROPERTY_LENIENT, NULL);

    if (old == NULL || new == NULL) {
        return false;
    }
    for (size_t i = 0; i < G_N_ELEMENTS(quiet); i++) {
        q_property_set(old, quiet[i], NULL);
        q_property_set(new, quiet[i], NULL);
    }
    g_autofree char *left = q_property_string_text(old);
    g_autofree char *right = q_property_string_text(new);
    return strcmp(left, right) == 0;
}

static bool
is_new_cdrom(const GuestConfig *config, const char *key, const char *value)
{
    g_autoptr(GuestDrive) drive = is_drive(key) ? guest_drive_parse(key, value, NULL) : NULL;

    return drive != NULL && drive->cdrom && !guest_drive_is_cloudinit(drive)
           && guest_get(guest_config_main(config), key) == NULL
           && guest_get(guest_config_pending(config), key) == NULL;
}

void
guest_change_set(GuestConfig *config, const char *key, const char *value, const GuestChange *change)
{
    GuestSection *pending = guest_config_pending(config);
    const char *present = guest_get(guest_config_main(config), key);
    bool new_cdrom = is_new_cdrom(config, key, value);
    g_autofree char *wanted = g_strdup(value); /* @value may live in what we change */
    g_autofree char *replaced = owned_volume(key, guest_get(pending, key), change->vmid);

    g_hash_table_remove(guest_deletions(config), key);
    if (waits(config, key, wanted, change) && g_strcmp0(present, wanted) != 0
        && !(is_drive(key) && present != NULL && is_quiet_drive_change(present, wanted))) {
        guest_set(pending, key, wanted);
    } else {
        guest_set(pending, key, NULL);
        set_now(config, key, wanted, change);
    }
    settle_volume(config, replaced, false, change);
    if (new_cdrom) {
        follow_boot_order(config, key, true, change);
    }
    if (strcmp(key, "boot") == 0 && strstr(wanted, "order=") != NULL
        && guest_get(guest_config_main(config), "bootdisk") != NULL) {
        guest_change_delete(config, "bootdisk", false, change);
    }
}

void
guest_change_delete(GuestConfig *config, const char *key, bool force, const GuestChange *change)
{
    forget_waiting(config, key, force, change);
    if (guest_get(guest_config_main(config), key) == NULL) {
        return;
    }
    if (waits(config, key, NULL, change)) {
        g_hash_table_insert(guest_deletions(config), g_strdup(key), force ? g_strdup("!") : NULL);
    } else {
        remove_now(config, key, force, change);
    }
    follow_boot_order(config, key, false, change);
}

void
guest_change_take(GuestConfig *config, const char *key)
{
    GuestChange now = { .running = false };
    GuestSection *pending = guest_config_pending(config);
    g_autoptr(GPtrArray) waiting = guest_section_keys(pending);
    g_autofree char *volume = guest_volume_of(guest_config_main(config), key);

    /* What waits would bring back a name that may be another disk's by then. */
    for (guint i = 0; i < waiting->len; i++) {
        g_autofree char *other = guest_volume_of(pending, waiting->pdata[i]);
        if (volume != NULL && g_strcmp0(other, volume) == 0) {
            guest_set(pending, waiting->pdata[i], NULL);
        }
    }
    g_hash_table_remove(guest_deletions(config), key);
    guest_set(guest_config_main(config), key, NULL);
    follow_boot_order(config, key, false, &now);
}

void
guest_change_revert(GuestConfig *config, const char *key, const GuestChange *change)
{
    bool deleted = g_hash_table_contains(guest_deletions(config), key);

    forget_waiting(config, key, false, change);
    restore_boot_order(config, key, deleted, change);
}

void
guest_pending_apply_key(GuestConfig *config, const char *name, const GuestChange *change)
{
    GuestSection *pending = guest_config_pending(config);
    GuestChange now = { .vmid = change->vmid, .running = false, .freed = change->freed };
    g_autofree char *key = g_strdup(name); /* it may live in what we change */
    g_autofree char *value = g_strdup(guest_get(pending, key));
    gpointer force;

    if (g_hash_table_lookup_extended(guest_deletions(config), key, NULL, &force)) {
        bool forced = force != NULL;

        g_hash_table_remove(guest_deletions(config), key);
        remove_now(config, key, forced, &now);
    }
    if (value != NULL) {
        set_now(config, key, value, &now);
        guest_set(pending, key, NULL);
    }
}

void
guest_pending_apply(GuestConfig *config, const GuestChange *change)
{
    g_autoptr(GPtrArray) removed = q_sorted_keys(guest_deletions(config));
    g_autoptr(GPtrArray) keys = guest_section_keys(guest_config_pending(config));

    /* Removals first: what a removed drive held may be given to another key. */
    for (guint i = 0; i < removed->len; i++) {
        guest_pending_apply_key(config, removed->pdata[i], change);
    }
    for (guint i = 0; i < keys->len; i++) {
        guest_pending_apply_key(config, keys->pdata[i], change);
    }
}

GuestConfig *
guest_config_effective(const GuestConfig *config)
{
    g_autofree char *text = guest_config_text(config);
    GuestConfig *effective = guest_config_parse(text);
    GuestSection *main = guest_config_main(effective);
    GuestSection *pending = guest_config_pending(effective);
    g_autoptr(GPtrArray) removed = q_sorted_keys(guest_deletions(effective));
    g_autoptr(GPtrArray) keys = guest_section_keys(pending);

    for (guint i = 0; i < removed->len; i++) {
        guest_set(main, removed->pdata[i], NULL);
    }
    for (guint i = 0; i < keys->len; i++) {
        guest_set(main, keys->pdata[i], guest_get(pending, keys->pdata[i]));
    }
    return effective;
}

/* ------------------------------------------------------------------ listing */

static void
row_free(gpointer data)
{
    GuestPendingRow *row = data;

    g_free(row->key);
    g_free(row->value);
    g_free(row->pending);
    g_free(row);
}

static void
add_keys(GHashTable *all, GPtrArray *keys)
{
    for (guint i = 0; i < keys->len; i++) {
        g_hash_table_add(all, g_strdup(keys->pdata[i]));
    }
}

GPtrArray *
guest_pending_rows(const GuestConfig *config)
{
    GPtrArray *rows = g_ptr_array_new_with_free_func(row_free);
    g_autoptr(GHashTable) all = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL);
    g_autoptr(GPtrArray) present = guest_section_keys(guest_config_main(config));
    g_autoptr(GPtrArray) waiting = guest_section_keys(guest_config_pending(config));
    g_autoptr(GPtrArray) removed = q_sorted_keys(guest_deletions(config));

    add_keys(all, present);
    add_keys(all, waiting);
    add_keys(all, removed);
    g_autoptr(GPtrArray) keys = q_sorted_keys(all);
    for (guint i = 0; i < keys->len; i++) {
        GuestPendingRow *row = g_new0(GuestPendingRow, 1);
        gpointer force;

        row->key = g_strdup(keys->pdata[i]);
        row->value = g_strdup(guest_get(guest_config_main(config), row->key));
        row->pending = g_strdup(guest_get(guest_config_pending(config), row->key));
        if (g_hash_table_lookup_extended(guest_deletions(config), row->key, NULL, &force)) {
            row->removal = force != NULL ? 2 : 1;
        }
        g_ptr_array_add(rows, row);
    }
    return rows;
}
