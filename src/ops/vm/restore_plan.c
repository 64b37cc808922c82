#include <string.h>
#include "base/sorted.h"
#include "guest/core/confine_rule.h"
#include "guest/volume/private_files.h"
#include "guest/core/empty_value.h"
#include "guest/core/qemu_args.h"
#include "guest/core/rehearsal.h"
#include "guest/core/volumes.h"
#include "guest/operation/operation.h"
#include "guest/operation/restore_guard.h"
#include "guest/power/lifecycle.h"
#include "ops/vm/create.h"
#include "ops/vm/restore.h"
#include "storage/core/storage_key.h"
#include "storage/volume/allocate.h"

/* The restore's update proves again that the VM has stopped (S34). */
static bool
check_takeover(CfsClient *cfs, const GuestFile *file, GError **error)
{
    g_autoptr(GPtrArray) runs = cfs_runs(cfs, file->vmid, error);
    const CfsRun *run = runs != NULL && runs->len > 0 ? runs->pdata[0] : NULL;
    const char *lock = guest_get(guest_config_main(file->config), "lock");

    if (run != NULL && !run->dead) {
        return q_set_error(error, Q_ERROR_BUSY,
                           "it may still run on node '%s'. If that node is off, first run: "
                           "qm recover %u --node-is-off %s",
                           run->node, file->vmid, run->node);
    }
    return runs != NULL
           && (lock == NULL || operation_lock_is_cleared(lock)
               || guest_file_check_power_lock(file, false, error));
}

static bool
check_replaceable(CfsClient *cfs, const GuestFile *file, GError **error)
{
    g_auto(GuestHa) ha = { 0 };

    if (guest_get_bool(guest_config_main(file->config), "protection", false)) {
        return q_set_error(error, Q_ERROR_CONFLICT, "protection mode enabled");
    }
    if (strcmp(file->node, cfs_client_node(cfs)) != 0) {
        return check_takeover(cfs, file, error);
    }
    if (guest_running(file->vmid)) {
        return q_set_error(error, Q_ERROR_BUSY, "VM is running");
    }
    return guest_file_check_power_lock(file, false, error)
           && guest_ha_read(cfs, file->vmid, &ha, error)
           && (!ha.managed || strcmp(ha.state, "started") != 0
               || q_set_error(error, Q_ERROR_BUSY, "HA is about to start it: stop it first"));
}

bool
vm_restore_find_present(Ops *ops, const VmRestore *args, GuestFile **present, GError **error)
{
    CfsClient *cfs = ops_cfs(ops, error);
    g_autofree char *owner = cfs != NULL ? guest_find_node(cfs, args->vmid, NULL) : NULL;

    *present = NULL;
    if (owner == NULL) {
        return cfs != NULL && vm_check_vacant(ops, args->vmid, error);
    }
    if (!args->force
        || (strcmp(owner, ops->node) != 0 && !cfs_node_is_away(cfs, owner, CFS_TIMEOUT_MS))) {
        return q_set_error(error, Q_ERROR_EXISTS,
                           "unable to restore VM %u - VM %u already exists on node '%s': %s",
                           args->vmid, args->vmid, owner,
                           args->force ? "restore it there" : "use force to replace it");
    }
    g_autoptr(GuestFile) file = guest_file_read(cfs, owner, args->vmid, error);
    if (file == NULL || !check_replaceable(cfs, file, error)) {
        return q_prefix_error(error, "unable to restore VM %u - ", args->vmid);
    }
    *present = g_steal_pointer(&file);
    return true;
}

void
vm_restore_plan_free(VmRestorePlan *plan)
{
    if (plan != NULL) {
        restore_config_free(plan->contents);
        backup_archive_close(plan->archive);
        storage_set_free(plan->set);
        g_ptr_array_unref(plan->storages);
        g_clear_pointer(&plan->pending_bytes, json_object_unref);
        guest_file_free(plan->present);
        g_free(plan);
    }
}

/* ------------------------------------------------------------------ new volumes */

static bool
use_storage(VmRestorePlan *plan, const char *id, GError **error)
{
    if (storage_get(plan->set, id, error) == NULL
        || !storage_check_makes_images(plan->set, id, error)) {
        if (plan->args.storage == NULL && plan->args.storage_map == NULL && error != NULL) {
            g_autoptr(GError) cause = g_steal_pointer(error);

            q_wrap_error(error, cause, cause->code, "%s: choose another with the option storage",
                         cause->message);
        }
        return false;
    }
    if (!g_ptr_array_find_with_equal_func(plan->storages, id, g_str_equal, NULL)) {
        g_ptr_array_add(plan->storages, g_strdup(id));
    }
    return true;
}

/* Returns: (transfer full): @wanted (nullable) if storage @id has that format, else its default */
static char *
choose_format(const VmRestorePlan *plan, const char *id, const char *wanted)
{
    const QSection *section = storage_set_section(plan->set, id, NULL);
    g_autofree char *standard = storage_section_format(section);

    if (wanted != NULL && q_is_word_of("raw qcow2 vmdk", wanted)
        && q_is_word_of(storage_type_find(q_section_type(section))->formats, wanted)) {
        return g_strdup(wanted);
    }
    return g_strdup(strcmp(standard, "subvol") != 0 ? standard : "raw");
}

/* swtpm reads no other format, and QEMU can use a part of a raw EFI disk only. */
static bool
needs_raw(const VmRestorePlan *plan, const RestoreDisk *disk)
{
    GuestFirmware firmware;

    guest_firmware_files(plan->section, false, &firmware);
    return strcmp(disk->key, "tpmstate0") == 0
           || (strcmp(disk->key, "efidisk0") == 0
               && disk->device->size_bytes > (uint64_t)firmware.vars_bytes);
}

/* Returns: (transfer full) (nullable): the value of drive @key without what describes its volume */
static char *
with_file(const GuestSection *section, const char *key, const char *file)
{
    g_autoptr(QPropertyString) drive = guest_get_properties(section, key, NULL);

    if (drive == NULL) {
        return NULL;
    }
    q_property_set(drive, "file", file);
    q_property_set(drive, "size", NULL);
    q_property_set(drive, "format", NULL);
    return q_property_string_text(drive);
}

/* Returns: (transfer full): the storage for a volume that was on @old */
static char *
choose_storage(const VmRestorePlan *plan, const char *old)
{
    const VmRestore *args = &plan->args;
    bool keeps_all = g_strcmp0(args->storage_map, "1") == 0;
    /* The last name without a pair applies to the rest. */
    g_autofree char *pairs =
        g_strjoin(",", args->storage != NULL ? args->storage : old, args->storage_map, NULL);

    return keeps_all ? g_strdup(old) : guest_storage_there(pairs, old);
}

static bool
plan_disk(VmRestorePlan *plan, RestoreDisk *disk, GError **error)
{
    g_autofree char *storage =
        choose_storage(plan, disk->storage != NULL ? disk->storage : "local");
    g_autofree char *file = g_strconcat(storage, ":1", NULL);
    g_autofree char *value = with_file(plan->section, disk->key, file);

    if (!use_storage(plan, storage, error)) {
        return false;
    }
    char *format = choose_format(plan, storage, needs_raw(plan, disk) ? "raw" : disk->format);
    g_free(disk->format);
    g_free(disk->storage);
    disk->format = format;
    disk->storage = g_steal_pointer(&storage);
    guest_set(plan->section, disk->key, value);
    return true;
}

/* Its image is not in the archive: each start writes it. */
static bool
plan_cloudinit(VmRestorePlan *plan, const char *key, QPropertyString *drive, GError **error)
{
    const char *old = q_property_get(drive, "file", "");
    g_autofree char *before = old[0] != '/' ? g_strndup(old, strcspn(old, ":")) : g_strdup("local");
    g_autofree char *storage = choose_storage(plan, before);

    if (!use_storage(plan, storage, error)) {
        return false;
    }
    g_autofree char *format =
        choose_format(plan, storage, g_str_has_suffix(old, ".qcow2") ? "qcow2" : "raw");
    g_autofree char *file = g_strconcat(storage, ":cloudinit", NULL);
    q_property_set(drive, "file", file);
    q_property_set(drive, "size", NULL);
    q_property_set(drive, "media", NULL);
    q_property_set(drive, "format", strcmp(format, "raw") != 0 ? format : NULL);
    g_autofree char *value = q_property_string_text(drive);
    guest_set(plan->section, key, value);
    return true;
}

static bool
plan_drive(VmRestorePlan *plan, const char *key, GError **error)
{
    g_autoptr(QPropertyString) drive = guest_get_properties(plan->section, key, error);
    RestoreDisk *disk = restore_config_disk(plan->contents, key);

    if (drive == NULL) {
        return false;
    }
    const char *file = q_property_get(drive, "file", "");
    bool cloudinit = guest_key_is_disk(guest_key_find(key, NULL))
                     && (guest_volume_is_cloudinit(file) || q_matches("[^:/]+:cloudinit", file));
    if (q_property_get(drive, "import-from", NULL) != NULL
        || (disk == NULL && q_matches("[^:/]+:[-+]?[0-9.]+", file))) {
        return q_set_error(error, Q_ERROR_INVALID,
                           "%s: an archive cannot import or allocate other disks", key);
    }
    return (disk != NULL ? plan_disk(plan, disk, error)
                         : !cloudinit || plan_cloudinit(plan, key, drive, error))
           || q_prefix_error(error, "%s: ", key);
}

/* ------------------------------------------------------------------ the plan */

static bool
apply_overrides(VmRestorePlan *plan, GError **error)
{
    g_autoptr(GPtrArray) names = q_sorted_keys(plan->args.keys);

    for (guint i = 0; i < names->len; i++) {
        const char *name = names->pdata[i];

        if (backup_key_is_drive(name) || g_str_has_prefix(name, "unused")) {
            return q_error_blame(error, name, "option conflicts with option 'archive'");
        }
        const char *value = g_hash_table_lookup(plan->args.keys, name);
        guest_set(plan->section, name, guest_value_unsets(name, value) ? NULL : value);
    }
    return true;
}

/* The map has the syntax of that for storages. */
static void
map_bridges(VmRestorePlan *plan)
{
    g_autoptr(GPtrArray) keys = guest_section_keys(plan->section);

    for (guint i = 0; plan->args.bridge_map != NULL && i < keys->len; i++) {
        g_autofree char *key = g_strdup(keys->pdata[i]);
        g_autoptr(QPropertyString) nic =
            q_matches("net\\d+", key) ? guest_get_properties(plan->section, key, NULL) : NULL;
        const char *old = nic != NULL ? q_property_get(nic, "bridge", NULL) : NULL;

        if (old != NULL) {
            g_autofree char *bridge = guest_storage_there(plan->args.bridge_map, old);

            q_property_set(nic, "bridge", bridge);
            g_autofree char *value = q_property_string_text(nic);
            guest_set(plan->section, key, value);
        }
    }
}

static bool
isolate(VmRestorePlan *plan, GError **error)
{
    g_autoptr(GStrvBuilder) builder = g_strv_builder_new();

    for (guint i = 0; i < plan->contents->disks->len; i++) {
        g_strv_builder_add(builder, ((RestoreDisk *)plan->contents->disks->pdata[i])->key);
    }
    g_auto(GStrv) disks = g_strv_builder_end(builder);
    g_clear_pointer(&plan->contents->firewall, g_free);
    return guest_rehearsal_isolate(plan->section, (const char *const *)disks,
                                   plan->args.rehearse_bridge, plan->contents->warnings, error);
}

/* The args, and a drive without a map line, may name existing images. */
static bool
can_be_confined(const VmRestorePlan *plan, GError **error)
{
    return guest_is_exempt(plan->section)
           || (guest_confine_check(plan->section, plan->section, error)
               && guest_check_private_files(plan->set, plan->args.vmid, NULL, plan->section, NULL,
                                            error));
}

/* A backup may be older than the VM's exemption. */
static bool
check_confinement(VmRestorePlan *plan, GError **error)
{
    if (plan->present != NULL && guest_is_exempt(guest_config_main(plan->present->config))
        && !g_hash_table_contains(plan->args.keys, "confine") && !can_be_confined(plan, NULL)) {
        guest_set(plan->section, "confine", "0");
    }
    return can_be_confined(plan, error);
}

static BackupArchive *
open_archive(const VmRestorePlan *plan, GError **error)
{
    if (plan->args.allows_damage) {
        return backup_archive_open_damaged(plan->set, plan->args.archive, error);
    }
    return plan->args.is_live || plan->args.rehearses
               ? backup_archive_open_for_vm(plan->set, plan->args.archive, plan->args.is_live,
                                            error)
               : backup_archive_open(plan->set, plan->args.archive, error);
}

VmRestorePlan *
vm_restore_plan(Ops *ops, const VmRestore *args, GuestFile *present, GError **error)
{
    g_autoptr(VmRestorePlan) plan = g_new0(VmRestorePlan, 1);
    CfsClient *cfs = ops_cfs(ops, error);

    plan->args = *args;
    plan->present = present;
    plan->storages = g_ptr_array_new_with_free_func(g_free);
    plan->set = cfs != NULL ? storage_set_read(cfs, error) : NULL;
    plan->archive = plan->set != NULL ? open_archive(plan, error) : NULL;
    plan->contents = plan->archive != NULL
                         ? restore_config_read(backup_archive_header(plan->archive), error)
                         : NULL;
    if (plan->contents == NULL) {
        return NULL;
    }
    plan->section = guest_config_main(plan->contents->config);
    map_bridges(plan);
    if (!apply_overrides(plan, error) || (args->rehearses && !isolate(plan, error))) {
        return NULL;
    }
    if (args->is_live && guest_get_bool(plan->section, "template", false)) {
        q_set_error(error, Q_ERROR_INVALID,
                    "a template cannot run: restore it without live-restore");
        return NULL;
    }
    g_autoptr(GPtrArray) keys = guest_section_keys(plan->section);
    for (guint i = 0; i < keys->len; i++) {
        g_autofree char *key = g_strdup(keys->pdata[i]);

        if (backup_key_is_drive(key) && !plan_drive(plan, key, error)) {
            return NULL;
        }
    }
    return check_confinement(plan, error) ? g_steal_pointer(&plan) : NULL;
}

bool
vm_restore_takes_over(const Ops *ops, const GuestFile *present)
{
    return present != NULL && strcmp(present->node, ops->node) != 0;
}

bool
vm_restore_keeps(const VmRestorePlan *plan, const char *key)
{
    const GuestSection *present =
        plan->present != NULL ? guest_config_main(plan->present->config) : NULL;

    if (present == NULL || guest_get(present, key) == NULL) {
        return false;
    }
    g_autofree char *volume = guest_volume_of(plan->section, key);
    g_autofree char *before = guest_volume_of(present, key);
    if (volume != NULL && g_str_has_suffix(volume, ":cloudinit")) {
        return before != NULL && guest_volume_is_cloudinit(before);
    }
    g_autofree char *options = restore_config_disk(plan->contents, key) != NULL
                                   ? with_file(present, key, volume)
                                   : g_strdup(guest_get(present, key));
    return g_strcmp0(options, guest_get(plan->section, key)) == 0;
}
