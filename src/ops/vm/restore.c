#include "ops/vm/restore.h"
#include <string.h>
#include "backup/core/progress.h"
#include "backup/extract.h"
#include "backup/restic/reader.h"
#include "base/plural.h"
#include "guest/fault/disk_list.h"
#include "guest/operation/addresses.h"
#include "guest/disk/clone.h"
#include "guest/core/pending.h"
#include "guest/core/references.h"
#include "guest/core/round_trip.h"
#include "guest/core/volumes.h"
#include "guest/volume/disks.h"
#include "guest/config/history.h"
#include "guest/operation/hold.h"
#include "guest/operation/stored.h"
#include "guest/volume/live_restore.h"
#include "guest/volume/release.h"
#include "ops/cluster/tree.h"
#include "ops/vm/config.h"
#include "ops/vm/create.h"
#include "ops/vm/restore_live.h"
#include "ops/vm/restore_overlay.h"
#include "replication/replica/claim.h"
#include "replication/state/files.h"
#include "replication/replica/own_disks.h"
#include "storage/volume/volume.h"
#include "sys/clock.h"
#include "sys/stop.h"

enum { LOCK_WAIT_MS = 10000, SIZE_UNIT_BYTES = 4096 };

typedef struct {
    Ops *ops;
    VmRestorePlan *plan;
    GuestCall guest;
    int64_t kib_s;
    GPtrArray *made;     /* the new volumes; borrowed */
    GPtrArray *obsolete; /* the old ones that are freed after the switch */
} Restore;

/* ------------------------------------------------------------------ the configuration */

static void
change_property(GuestSection *section, const char *key, const char *name, const char *value)
{
    g_autoptr(QPropertyString) properties = guest_get_properties(section, key, NULL);

    if (properties != NULL) {
        q_property_set(properties, name, value);
        g_autofree char *text = q_property_string_text(properties);
        guest_set(section, key, text);
    }
}

static bool
prepare_value(Restore *restore, const char *key, GError **error)
{
    VmRestorePlan *plan = restore->plan;
    const char *value = guest_get(plan->section, key);
    g_autofree char *prepared =
        qemu_prepare_value(restore->ops, plan->set, plan->args.vmid,
                           guest_get(plan->section, "arch"), key, value, restore->made, error);

    if (prepared != NULL && strcmp(key, "cipassword") == 0) {
        g_autofree char *plain = prepared;

        prepared = qemu_hash_password(plain, guest_get(plan->section, "ostype"));
    }
    if (prepared != NULL) {
        guest_set(plan->section, key, prepared);
    }
    return prepared != NULL;
}

/* A missing ISO image must not keep a VM from being restored. */
static void
warn_of_kept_drive(const Restore *restore, const char *key)
{
    const VmRestorePlan *plan = restore->plan;
    const char *value = guest_get(plan->section, key);
    g_autoptr(GError) error = NULL;

    if (strstr(value, "media=cdrom") == NULL) {
        ops_warn(restore->ops, "%s is not in the archive, and still names its original volume",
                 key);
    } else if (!guest_disk_check(plan->set, key, value, &error)) {
        ops_warn(restore->ops, "%s: %s", key, error->message);
    }
}

static bool
prepare_key(Restore *restore, const char *key, GError **error)
{
    VmRestorePlan *plan = restore->plan;
    bool overridden = g_hash_table_contains(plan->args.keys, key);
    bool is_nic = guest_key_find(key, NULL)->properties == guest_net_rows;
    g_autofree char *volume = backup_key_is_drive(key) ? guest_volume_of(plan->section, key) : NULL;
    bool is_cloudinit = volume != NULL && g_str_has_suffix(volume, ":cloudinit");

    if (is_nic && plan->args.unique && !overridden) {
        change_property(plan->section, key, "macaddr", NULL);
    }
    if (overridden || is_cloudinit
        || (is_nic && (plan->args.unique || !vm_restore_keeps(plan, key)))) {
        return prepare_value(restore, key, error);
    }
    if (volume != NULL && restore_config_disk(plan->contents, key) == NULL) {
        warn_of_kept_drive(restore, key);
    }
    return true;
}

/* Replicas and backups tell VMs apart by this time. With that of the VM that it replaces, another
 * VM would take those backups for its own, and its retention would delete them. */
static int64_t
creation_time_s(const VmRestorePlan *plan)
{
    if (plan->present == NULL) {
        return q_clock_wall_s();
    }
    int64_t present_s = guest_created_s(guest_config_main(plan->present->config));
    if (plan->is_other_vm && present_s == q_clock_wall_s()) {
        g_usleep(G_USEC_PER_SEC);
    }
    return plan->is_other_vm ? q_clock_wall_s() : present_s;
}

/* The VM must notice that it was set back in time. */
static void
renew_identity(const VmRestorePlan *plan)
{
    GuestSection *section = plan->section;
    const char *generation = guest_get(section, "vmgenid");
    g_autofree char *new_generation = g_uuid_string_random(), *uuid = g_uuid_string_random();
    int64_t created_s = creation_time_s(plan);

    if (generation != NULL && strcmp(generation, "0") != 0
        && !g_hash_table_contains(plan->args.keys, "vmgenid")) {
        guest_set(section, "vmgenid", new_generation);
    }
    if (plan->args.unique && !g_hash_table_contains(plan->args.keys, "smbios1")) {
        change_property(section, "smbios1", "uuid", uuid);
    }
    if (created_s != 0) {
        guest_set_created(section, created_s);
    }
}

static void
append_comments(const VmRestorePlan *plan)
{
    g_autoptr(GString) text = g_string_new(guest_get(plan->section, "description"));

    for (guint i = 0; i < plan->contents->comments->len; i++) {
        g_string_append_printf(text, "%s%s", text->len > 0 ? "\n" : "",
                               (char *)plan->contents->comments->pdata[i]);
    }
    guest_set(plan->section, "description", text->len > 0 ? text->str : NULL);
}

static bool
prepare_config(Restore *restore, GError **error)
{
    VmRestorePlan *plan = restore->plan;
    g_autoptr(GPtrArray) keys = guest_section_keys(plan->section);

    plan->is_used = true;
    for (guint i = 0; i < plan->contents->warnings->len; i++) {
        /* The status of a rehearsal's task is its result. */
        (plan->args.rehearses ? ops_log : ops_warn)(restore->ops, "%s",
                                                    (char *)plan->contents->warnings->pdata[i]);
    }
    for (guint i = 0; i < keys->len; i++) {
        g_autofree char *key = g_strdup(keys->pdata[i]);

        if (!prepare_key(restore, key, error)) {
            return false;
        }
    }
    renew_identity(plan);
    append_comments(plan);
    g_autofree char *text = guest_config_checked_text(plan->contents->config, error);
    return text != NULL;
}

/* ------------------------------------------------------------------ the disks */

static const char *
allocate(Restore *restore, const RestoreDisk *disk, GError **error)
{
    VmRestorePlan *plan = restore->plan;
    uint64_t bytes =
        (disk->device->size_bytes + SIZE_UNIT_BYTES - 1) / SIZE_UNIT_BYTES * SIZE_UNIT_BYTES;
    char *volume = operation_alloc_target(&restore->guest, plan->set, disk->storage, disk->format,
                                          bytes, error);

    if (volume == NULL) {
        q_prefix_error(error, "%s: ", disk->key);
        return NULL;
    }
    g_ptr_array_add(restore->made, volume);
    g_autoptr(StorageVolume) stat = storage_volume_stat(plan->set, volume, NULL);
    guest_volume_moved(plan->contents->config, disk->key, volume,
                       stat != NULL ? stat->size_bytes : bytes);
    ops_log(restore->ops, "%s: new volume ID is '%s'", disk->key, volume);
    return volume;
}

/* A drive without a map line may name the volume that was just allocated. */
static bool
check_distinct(const Restore *restore, GError **error)
{
    g_autoptr(GHashTable) drives = g_hash_table_new(g_str_hash, g_str_equal);
    GPtrArray *disks = restore->plan->contents->disks;

    for (guint i = 0; i < disks->len; i++) {
        g_hash_table_add(drives, ((RestoreDisk *)disks->pdata[i])->key);
    }
    return qemu_check_section(restore->ops, restore->plan->section, drives, error);
}

static bool
restore_disks(Restore *restore, GError **error)
{
    VmRestorePlan *plan = restore->plan;
    BackupExtract extract = { .set = plan->set,
                              .kib_s = restore->kib_s,
                              .say = plan->live != NULL ? guest_say_nothing : ops_say,
                              .data = restore->ops };

    for (guint i = 0; i < plan->contents->disks->len; i++) {
        const RestoreDisk *disk = plan->contents->disks->pdata[i];
        bool has_overlay = restore_overlay_is_wanted(plan, disk);
        bool needs_volume = !has_overlay || !plan->args.rehearses;
        const char *volume = needs_volume ? allocate(restore, disk, error) : NULL;

        if ((needs_volume && volume == NULL)
            || (has_overlay && !restore_overlay_add(plan, disk, volume, error))) {
            return false;
        }
        extract.volumes[disk->device->id] = has_overlay ? NULL : volume;
    }
    return check_distinct(restore, error) && backup_extract(plan->archive, &extract, error)
           && (plan->live == NULL
               || restore_overlay_lock(restore->guest.cfs, plan, restore->obsolete, error));
}

static bool
commit(const Restore *restore, const char *path, uint64_t version, GError **error)
{
    const RestoreConfig *contents = restore->plan->contents;
    g_autofree char *firewall = g_strdup_printf("firewall/%u.fw", restore->guest.vmid);
    g_autofree char *text = guest_config_checked_text(contents->config, error);
    g_autoptr(CfsTxn) txn = cfs_txn_new();
    g_autofree char *own_path = guest_file_path(restore->ops->node, restore->guest.vmid);

    cfs_txn_if_version(txn, path, version);
    if (vm_restore_takes_over(restore->ops, restore->plan->present)) {
        cfs_txn_if_mig(txn, restore->guest.vmid, NULL);
        cfs_txn_if_dead(txn, restore->guest.vmid);
        cfs_txn_rename(txn, path, own_path);
    }
    if (text == NULL
        || (contents->firewall != NULL
            && !cluster_tree_make_dirs(restore->guest.cfs, txn, "firewall", error))) {
        return false;
    }
    if (contents->firewall != NULL) {
        cfs_txn_write(txn, firewall, contents->firewall);
    }
    cfs_txn_write(txn, own_path, text);
    if (!live_restore_commit_in(restore->guest.cfs, txn, restore->guest.vmid, restore->plan->live,
                                error)
        || !operation_amend(restore->guest.cfs, txn, restore->guest.vmid, text,
                            (OperationUpdate){ restore->obsolete }, NULL, error)
        || !cfs_txn_commit(restore->guest.cfs, g_steal_pointer(&txn), NULL, error)) {
        return false;
    }
    if (restore->plan->live != NULL) {
        live_restore_reindex(restore->guest.cfs);
    }
    Q_BEST_EFFORT(disk_list_accept(&restore->guest, NULL)); /* it replaces an edited file too */
    guest_addresses_prepare(&restore->guest); /* a lack of addresses must not fail a restore */
    return true;
}

static bool
fill_new_vm(const VmReservation *reservation, gpointer data, GError **error)
{
    Restore *restore = data;

    restore->made = reservation->made;
    return prepare_config(restore, error) && restore_disks(restore, error)
           && commit(restore, reservation->path, reservation->version, error);
}

/* ------------------------------------------------------------------ replacing a VM */

/* A volume is obsolete by its use in the old configuration, never by its name alone: a disk that
 * the archive replaces, saved memory, or the image of a cloud-init drive. */
static bool
is_obsolete(const VmRestorePlan *plan, GPtrArray *references, const char *volume)
{
    bool generated = false, has_data = false;

    for (guint i = 0; i < references->len; i++) {
        const VolumeReference *reference = references->pdata[i];

        if (strcmp(reference->volume, volume) != 0) {
            continue;
        }
        if (reference->snapshot == NULL && !reference->pending
            && restore_config_disk(plan->contents, reference->key) != NULL) {
            return true;
        }
        if (strcmp(reference->key, "vmstate") == 0
            || (reference->use != VOLUME_USE_UNUSED && guest_volume_is_cloudinit(volume))) {
            generated = true;
        } else {
            has_data = true;
        }
    }
    return generated && !has_data;
}

static bool
is_on_offline_node(const Restore *restore, const char *volume)
{
    g_autofree char *id = g_strndup(volume, strcspn(volume, ":"));
    const QSection *section = storage_set_section(restore->plan->set, id, NULL);

    return vm_restore_takes_over(restore->ops, restore->plan->present)
           && (section == NULL || !storage_section_is_shared(section));
}

/* A volume of the same name on this node is a replica, which may be newer than the archive. */
static void
leave_volume(const Restore *restore, const char *volume)
{
    const VmRestorePlan *plan = restore->plan;
    g_autoptr(StorageVolume) replica = storage_volume_stat(plan->set, volume, NULL);

    ops_log(restore->ops, "the old disk '%s' stays on node '%s'%s", volume, plan->present->node,
            replica != NULL ? "; its copy on this node becomes an unused disk. When that node "
                              "returns, replication keeps the old disk only as diverged data: see "
                              "'pvesr copies'"
                            : "");
    if (replica != NULL) {
        guest_keep_volume(plan->contents->config, volume, plan->args.vmid);
    }
}

/* Each old volume is either still in use, obsolete, or becomes an unused disk. */
static bool
sort_old_volumes(Restore *restore, GError **error)
{
    VmRestorePlan *plan = restore->plan;
    uint32_t vmid = plan->args.vmid;
    g_autoptr(GPtrArray) old = guest_disks_owned(plan->present->config, vmid);
    g_autoptr(GPtrArray) references = guest_references(plan->present->text, NULL);
    VolumeRelease release = {
        .set = plan->set, .cfs = restore->guest.cfs, .vmid = vmid, .others_only = true
    };

    for (guint i = 0; i < old->len; i++) {
        g_autofree char *use = guest_volume_use(plan->contents->config, old->pdata[i]);

        if (use == NULL && is_on_offline_node(restore, old->pdata[i])) {
            leave_volume(restore, old->pdata[i]);
        } else if (use == NULL && is_obsolete(plan, references, old->pdata[i])) {
            g_ptr_array_add(restore->obsolete, g_strdup(old->pdata[i]));
        } else if (use == NULL) {
            guest_keep_volume(plan->contents->config, old->pdata[i], vmid);
        }
    }
    return volume_release_check(&release, restore->obsolete, error);
}

static void
remove_old_snapshot(const Restore *restore, const char *name)
{
    const VmRestorePlan *plan = restore->plan;
    g_autoptr(GPtrArray) volumes =
        guest_section_volumes(guest_config_snapshot(plan->present->config, name), plan->args.vmid);
    g_autoptr(GError) error = NULL;
    bool ok = guest_history_record(restore->guest.cfs, plan->args.vmid, DISK_EVENT_SNAPSHOT_DELETED,
                                   name, &error);

    for (guint i = 0; ok && i < volumes->len; i++) {
        const char *volume = volumes->pdata[i];

        ok = g_ptr_array_find_with_equal_func(restore->obsolete, volume, g_str_equal, NULL)
             || is_on_offline_node(restore, volume)
             || !storage_can(plan->set, volume, STORAGE_CAN_SNAPSHOT, NULL)
             || storage_snapshot_remove(plan->set, volume, name, &error);
    }
    if (!ok) {
        ops_warn(restore->ops, "cannot remove the old snapshot '%s': %s", name, error->message);
    }
}

static void
remove_old_state(const Restore *restore)
{
    const VmRestorePlan *plan = restore->plan;
    g_autoptr(GPtrArray) snapshots = guest_config_snapshots(plan->present->config);
    g_autoptr(GPtrArray) jobs = replication_read_jobs(restore->guest.cfs, NULL);

    for (guint i = 0; i < snapshots->len; i++) {
        remove_old_snapshot(restore, snapshots->pdata[i]);
    }
    for (guint i = 0; jobs != NULL && i < jobs->len; i++) {
        const ReplicationJob *job = jobs->pdata[i];

        if (job->vmid == plan->args.vmid) {
            replication_forget_state(job->id);
        }
    }
}

static bool
switch_volumes(Restore *restore, const GuestFile *file, GError **error)
{
    CfsClient *cfs = restore->guest.cfs;
    bool is_tracked = own_disks_are_tracked(cfs, file->vmid);
    DataPosition from = is_tracked ? own_disks_position(cfs, file->vmid) : (DataPosition){ 0 };
    g_autoptr(GError) cause = NULL;
    if (!commit(restore, file->path, file->version, error)) {
        return false;
    }
    /* A VM that was taken over has had no run record on this node so far. */
    bool needs_hold = is_tracked && vm_restore_takes_over(restore->ops, file);
    g_autoptr(GuestHold) hold = needs_hold ? guest_hold_take(&restore->guest, &cause) : NULL;

    /* Only now: a restore that fails must not make the old disks count as the newest. */
    if (is_tracked && (cause != NULL || !own_disks_replace(cfs, file->vmid, from, &cause))) {
        ops_warn(restore->ops, "%s; if the VM does not start, run: pvesr accept-copy %u",
                 cause->message, file->vmid);
    }
    return true;
}

/* The permissions were checked against the configuration in the plan. */
static GuestFile *
read_unchanged(const Restore *restore, GError **error)
{
    g_autoptr(GuestFile) file = guest_file_read(restore->guest.cfs, restore->plan->present->node,
                                                restore->guest.vmid, error);

    return file != NULL
                   && guest_file_check_digest(file, restore->plan->present->digest,
                                              GUEST_FILE_CHANGED_MOVE, error)
               ? g_steal_pointer(&file)
               : NULL;
}

static bool
replace_vm(Restore *restore, GError **error)
{
    const GuestCall *guest = &restore->guest;
    g_autoptr(GPtrArray) made = g_ptr_array_new_with_free_func(g_free);
    g_autoptr(Operation) operation = operation_begin(guest, OPERATION_RESTORE, error);
    restore->guest.replaces_disks = true;
    /* The VM of an offline node stays that node's until the new disks are complete. */
    bool takes_over = vm_restore_takes_over(restore->ops, restore->plan->present);
    g_autoptr(GuestHold) hold =
        operation != NULL && !takes_over && replica_settle_own(guest->cfs, guest->vmid, error)
            ? guest_hold_take(guest, error)
            : NULL;
    g_autoptr(GuestFile) file =
        hold != NULL || (operation != NULL && takes_over) ? read_unchanged(restore, error) : NULL;

    restore->made = made;
    if (file == NULL || !prepare_config(restore, error) || !sort_old_volumes(restore, error)
        || !restore_disks(restore, error) || !switch_volumes(restore, file, error)) {
        return false;
    }
    if (takes_over) {
        ops_log(restore->ops, "VM %u has moved from the offline node '%s' to this node",
                guest->vmid, file->node);
    }
    vm_restore_warn_of_loss(restore->ops, file, false);
    remove_old_state(restore);
    return true;
}

/* ------------------------------------------------------------------ all of it */

static void
log_archive(Ops *ops, const char *verb, const char *name, const BackupArchive *archive)
{
    const VmaHeader *header = backup_archive_header(archive);
    g_autofree char *size = backup_size_text(vma_header_total_bytes(header));

    ops_log(ops, "%s %s: %s (%u %s, %s)", verb,
            backup_archive_is_restic(archive) ? "restic backup" : "vma archive",
            backup_is_stream_path(name) ? "standard input" : name, header->devices->len,
            q_plural(header->devices->len, "disk", "disks"), size);
}

/* Returns: whether there is any */
static bool
log_damage(Ops *ops, const BackupArchive *archive)
{
    g_autoptr(GPtrArray) lines = backup_archive_is_restic(archive)
                                     ? restic_reader_damage(backup_archive_restic(archive))
                                     : g_ptr_array_new();

    for (guint i = 0; i < lines->len; i++) {
        ops_log(ops, "%s", (const char *)lines->pdata[i]);
    }
    return lines->len > 0;
}

bool
vm_restore_run(Ops *ops, VmRestorePlan *plan, int64_t kib_s, GError **error)
{
    g_autoptr(GPtrArray) obsolete = g_ptr_array_new_with_free_func(g_free);
    Restore restore = { .ops = ops, .plan = plan, .kib_s = kib_s, .obsolete = obsolete };
    VmCreate create = { .vmid = plan->args.vmid, .fill = fill_new_vm, .data = &restore };

    if (!ops_guest_call(ops, plan->args.vmid, &restore.guest, error)) {
        return false;
    }
    log_archive(ops, "restore", plan->args.archive, plan->archive);
    q_stop_hold(); /* a task that is stopped rolls back */
    bool done =
        plan->present != NULL ? replace_vm(&restore, error) : vm_create(ops, &create, error);
    q_stop_release();
    live_restore_tidy(restore.guest.cfs, plan->args.vmid);
    if (!done) {
        return q_prefix_error(error, "unable to restore VM %u - ", plan->args.vmid);
    }
    if (log_damage(ops, plan->archive)) {
        ops_warn(ops, "VM %u was restored from a damaged backup: the lines above name the damage",
                 plan->args.vmid);
    }
    if (plan->args.pool != NULL && !plan->args.rehearses) {
        qemu_set_pool(ops, plan->args.vmid, plan->args.pool);
    }
    if (guest_get_bool(plan->section, "template", false)) {
        vm_make_base_images(ops, &restore.guest);
    }
    if (plan->live == NULL) {
        ops_log(ops, "restored VM %u", plan->args.vmid);
    }
    return true;
}

bool
vm_restore_verify(Ops *ops, const char *name, int64_t kib_s, bool lists_damage, GError **error)
{
    auto open_archive = lists_damage ? backup_archive_open_damaged : backup_archive_open;
    CfsClient *cfs = name[0] != '/' ? ops_cfs(ops, error) : NULL;
    g_autoptr(StorageSet) set = cfs != NULL ? storage_set_read(cfs, error) : NULL;
    g_autoptr(BackupArchive) archive =
        name[0] == '/' || set != NULL ? open_archive(set, name, error) : NULL;
    g_autoptr(RestoreConfig) contents =
        archive != NULL ? restore_config_read(backup_archive_header(archive), error) : NULL;

    if (contents == NULL) {
        return false;
    }
    log_archive(ops, "verify", name, archive);
    if (!backup_extract(archive, &(BackupExtract){ .kib_s = kib_s, .say = ops_say, .data = ops },
                        error)) {
        return false;
    }
    if (log_damage(ops, archive)) {
        return q_set_error(error, Q_ERROR_IO,
                           "the backup is damaged: the lines above name the damage");
    }
    if (backup_archive_is_restic(archive)) {
        ops_log(ops, "the backup is intact (every chunk of data matches its SHA-256)");
        return true;
    }
    ops_log(ops, "the archive is intact (%s)",
            backup_archive_has_sha256(archive) ? "its SHA-256 matches its log"
                                               : "no log with a SHA-256 was found");
    return true;
}
