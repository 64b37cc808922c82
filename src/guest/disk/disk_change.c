#include "guest/disk/disk_change.h"
#include <string.h>
#include "base/plural.h"
#include "guest/config/history.h"
#include "guest/config/volume_claims.h"
#include "guest/core/confine_rule.h"
#include "guest/core/drive.h"
#include "guest/core/round_trip.h"
#include "guest/core/volumes.h"
#include "guest/device/agent.h"
#include "guest/disk/copy.h"
#include "guest/disk/plug.h"
#include "guest/fault/disk_faults.h"
#include "guest/fault/disk_list.h"
#include "guest/operation/stored.h"
#include "guest/volume/disks.h"
#include "guest/volume/private_files.h"
#include "guest/volume/release.h"
#include "storage/core/type.h"
#include "storage/core/volume_id.h"
#include "storage/volume/move_note.h"
#include "storage/volume/reserve.h"
#include "storage/volume/volume.h"
#include "sys/clock.h"
#include "sys/stop.h"

#define RESIZE_MS 60000

/* A guest whose disk is changed, under its lock. */
typedef struct Disk {
    const GuestCall *call;
    const char *key;
    bool (*check)(const struct Disk *disk, GError **error); /* (nullable): of @request */
    gconstpointer request;
    Operation *operation;
    GuestFile *file;
    StorageSet *set;
    GuestHold *hold;
    bool running;
    char *volume;
} Disk;

static void
disk_clear(Disk *disk)
{
    guest_hold_free(disk->hold);
    g_clear_pointer(&disk->set, storage_set_free);
    guest_file_free(disk->file);
    operation_end(disk->operation);
    g_free(disk->volume);
}
G_DEFINE_AUTO_CLEANUP_CLEAR_FUNC(Disk, disk_clear)

static bool
find_volume(Disk *disk, GError **error)
{
    const GuestSection *main = guest_config_main(disk->file->config);
    const char *value = guest_get(main, disk->key);
    g_autoptr(GuestDrive) drive = value != NULL ? guest_drive_parse(disk->key, value, NULL) : NULL;

    if (value == NULL) {
        return q_set_error(error, Q_ERROR_NOT_FOUND, "disk '%s' does not exist", disk->key);
    }
    if (drive != NULL && drive->cdrom) {
        return q_set_error(error, Q_ERROR_INVALID, "'%s' is a CD-ROM drive, not a disk", disk->key);
    }
    disk->volume = guest_volume_of(main, disk->key);
    if (disk->volume == NULL || disk->volume[0] == '/') {
        return q_set_error(error, Q_ERROR_UNSUPPORTED, "'%s' belongs to no storage", disk->key);
    }
    return true;
}

static bool
check_request(const GuestCall *call, gconstpointer data, GError **error)
{
    g_auto(Disk) disk = *(const Disk *)data; /* nothing is open yet */

    disk.running = guest_running(call->vmid);
    return (disk.file = guest_file_read(call->cfs, NULL, call->vmid, error)) != NULL
           && (disk.set = storage_set_read(call->cfs, error)) != NULL && find_volume(&disk, error)
           && (disk.check == NULL || disk.check(&disk, error));
}

static bool
disk_open(Disk *disk, OperationKind kind, const char *digest, const char *changed, GError **error)
{
    const GuestCall *call = disk->call;

    disk->operation = operation_begin_if(call, kind, check_request, disk, error);
    disk->file =
        disk->operation != NULL ? guest_file_read(call->cfs, NULL, call->vmid, error) : NULL;
    if (disk->file == NULL || !guest_file_check_lock(disk->file, call->skiplock, error)
        || !guest_file_check_digest(disk->file, digest, changed, error)
        || !find_volume(disk, error)) {
        return false;
    }
    disk->set = storage_set_read(call->cfs, error);
    disk->running = guest_running(call->vmid);
    disk->hold = disk->set != NULL ? guest_hold_beside(call, error) : NULL;
    return disk->hold != NULL
           && (!disk->running
               || guest_disks_answer(disk->set, guest_config_main(disk->file->config), error));
}

static bool
is_in_qemu(const Disk *disk)
{
    return disk->running && guest_key_is_in_qemu(guest_config_main(disk->file->config), disk->key);
}

/* The drive gives up its volume. */
static VolumeRelease
release_of(const Disk *disk)
{
    return (VolumeRelease){
        .set = disk->set, .cfs = disk->call->cfs, .vmid = disk->call->vmid, .key = disk->key
    };
}

static GuestCopy
copy_of(const Disk *disk, int64_t kib_s)
{
    return (GuestCopy){ .call = disk->call,
                        .set = disk->set,
                        .section = guest_config_main(disk->file->config),
                        .kib_s = kib_s,
                        .is_live = is_in_qemu(disk) };
}

/* ------------------------------------------------------------------ growing */

static bool
wanted_size(const char *text, uint64_t present, uint64_t *bytes, GError **error)
{
    bool more = text[0] == '+';
    uint64_t number;

    if (!q_parse_size(text + more, &number)) {
        return q_set_error(error, Q_ERROR_INVALID,
                           "'%s' is not a size: expected 40G, or +10G to add to it", text);
    }
    *bytes = (more ? present + number : number) / 512 * 512;
    g_autofree char *now = q_size_text(present);
    /* Nobody counts a disk in bytes: what was meant are GiB. */
    if (number > 0 && number < 1024 * 1024 && g_ascii_isdigit(text[strlen(text) - 1])) {
        return q_set_error(error, Q_ERROR_INVALID,
                           "'%s' is a size in bytes; did you mean %sG? (the disk has %s)", text,
                           text, now);
    }
    return *bytes >= present
           || q_set_error(error, Q_ERROR_INVALID, "shrinking disks is not supported: it has %s",
                          now);
}

static bool
resize_in_qemu(const Disk *disk, uint64_t bytes, GError **error)
{
    g_autoptr(Qmp) qmp = qmp_connect(disk->call->vmid, QMP_CONNECT_MS, error);
    if (qmp == NULL) {
        return false;
    }
    JsonObject *arguments = json_object_new();
    g_autofree char *node = g_strdup_printf("drive-%s", disk->key);
    json_object_set_string_member(arguments, "node-name", node);
    json_object_set_int_member(arguments, "size", bytes);
    return qmp_do_long(qmp, "block_resize", arguments, RESIZE_MS, error);
}

static bool
grow(Disk *disk, uint64_t bytes, GError **error)
{
    bool by_qemu = is_in_qemu(disk) && storage_resize_by_qemu(disk->set, disk->volume);

    return (by_qemu || operation_resize(disk->call, disk->set, disk->volume, bytes, error))
           && (!is_in_qemu(disk)
               || (operation_step(disk->call->vmid, "block_resize", error)
                   && resize_in_qemu(disk, bytes, error)));
}

static bool
check_resize(const Disk *disk, GError **error)
{
    g_autoptr(StorageVolume) stat = storage_volume_stat(disk->set, disk->volume, NULL);
    uint64_t bytes = 0;

    return stat == NULL || wanted_size(disk->request, stat->size_bytes, &bytes, error);
}

bool
guest_resize(const GuestCall *call, const char *key, const char *size, const char *digest,
             GError **error)
{
    g_auto(Disk) disk = { .call = call, .key = key, .check = check_resize, .request = size };
    uint64_t bytes = 0;

    if (q_is_word_of("efidisk0 tpmstate0", key)) {
        return q_set_error(error, Q_ERROR_UNSUPPORTED, "%s has a fixed size", key);
    }
    if (!disk_open(&disk, OPERATION_DISK_RESIZE, digest, GUEST_FILE_CHANGED, error)) {
        return false;
    }
    GuestCopy copy = copy_of(&disk, 0);
    uint64_t present = guest_image_size(&copy, key, disk.volume, error);
    if (present == 0 || !wanted_size(size, present, &bytes, error)) {
        return false;
    }
    if (bytes > present
        && !storage_check_growth(disk.set, call->cfs, disk.volume, present, bytes, error)) {
        return false;
    }
    if (bytes > present
        && !(operation_store(call, &(Effect){ EFFECT_VOLUME_RESIZED, .volume = disk.volume }, error)
             && grow(&disk, bytes, error))) {
        return false;
    }
    if (bytes > present
        && !guest_history_record(call->cfs, call->vmid, DISK_EVENT_VOLUME_RESIZED, disk.volume,
                                 error)) {
        return false;
    }
    guest_volume_moved(disk.file->config, key, disk.volume, bytes);
    return guest_file_write(call->cfs, disk.file, error);
}

/* ------------------------------------------------------------------ another place */

static char *
format_of(const char *volume)
{
    g_auto(FileVolume) parsed = { 0 };
    g_autoptr(VolumeId) id = volume_id_parse(volume, NULL);

    return id != NULL && file_volume_parse(volume_id_name(id), &parsed, NULL)
               ? g_strdup(parsed.format)
               : g_strdup("raw");
}

bool
guest_check_move(const char *volume, const char *storage, const char *format, GError **error)
{
    g_autofree char *present = format_of(volume);
    g_autofree char *here = g_strndup(volume, strcspn(volume, ":"));

    return (storage != NULL && strcmp(here, storage) != 0)
           || (format != NULL && strcmp(present, format) != 0)
           || q_set_error(error, Q_ERROR_EXISTS,
                          "you can't move to the same storage with same format");
}

/* Snapshots do not go along: those of the guest, and those that only the image or storage knows. */
static bool
check_no_snapshots(const Disk *disk, GError **error)
{
    g_autoptr(GPtrArray) snapshots = storage_snapshots(disk->set, disk->volume, error);
    const StorageSnapshot *first =
        snapshots != NULL && snapshots->len > 0 ? snapshots->pdata[0] : NULL;

    if (guest_volume_in_snapshots(disk->file->config, disk->volume)) {
        g_clear_error(error);
        return q_set_error(error, Q_ERROR_INVALID,
                           "you can't move a disk with snapshots and delete the source");
    }
    return first == NULL
               ? snapshots != NULL
               : q_set_error(error, Q_ERROR_INVALID,
                             "'%s' has %u %s of its own ('%s'), which would be "
                             "lost: move it without --delete",
                             disk->volume, snapshots->len,
                             q_plural(snapshots->len, "snapshot", "snapshots"), first->name);
}

/* @format: (out) (transfer full): that the disk gets there */
static Storage *
find_target(const Disk *disk, char **format, GError **error)
{
    const GuestMove *move = disk->request;
    g_autofree char *here = g_strndup(disk->volume, strcspn(disk->volume, ":"));
    Storage *there = storage_get(disk->set, move->storage != NULL ? move->storage : here, error);
    bool is_file =
        there != NULL && storage_type_has_image_files(storage_type_find(storage_type(there)));

    *format = move->format != NULL ? g_strdup(move->format)
              : is_file            ? format_of(disk->volume)
                                   : g_strdup("raw");
    return there;
}

/* The other VMs would go on writing to the old volume. */
static bool
check_not_shared(const Disk *disk, GError **error)
{
    g_autoptr(QPropertyString) drive =
        guest_get_properties(guest_config_main(disk->file->config), disk->key, NULL);
    VolumeRelease release = release_of(disk);

    release.others_only = true;
    return drive == NULL || !guest_key_is_disk(guest_key_find(disk->key, NULL))
           || !q_property_bool(drive, "shared", false)
           || volume_release_check_one(&release, disk->volume, error)
           || q_prefix_error(error,
                             "%s has shared=1, so detach it from the other VMs first: ", disk->key);
}

static bool
check_move(const Disk *disk, GError **error)
{
    const GuestMove *move = disk->request;
    g_autofree char *format = NULL;
    Storage *there = find_target(disk, &format, error);

    if (there == NULL || !storage_activate(there, error)) {
        return false;
    }
    const char *storage = storage_id(there);
    if (!storage_has_content(there, "images")) {
        return q_set_error(error, Q_ERROR_INVALID,
                           "storage '%s' does not support content type 'images'", storage);
    }
    if (!guest_check_move(disk->volume, storage, format, error) || !check_not_shared(disk, error)) {
        return false;
    }
    if (strcmp(move->key, "tpmstate0") == 0 && disk->running) {
        return q_set_error(error, Q_ERROR_BUSY, "%s can be moved only while VM %u is stopped",
                           move->key, disk->call->vmid);
    }
    if (!move->delete) {
        return true;
    }
    VolumeRelease release = release_of(disk);
    return check_no_snapshots(disk, error)
           && (volume_release_check_one(&release, disk->volume, error)
               || q_prefix_error(error, "cannot delete the source, move it without --delete: "));
}

bool
guest_move_revert(const GuestCall *call, GuestFile *file, const char *key, const char *old,
                  GError **error)
{
    GuestConfig *config = file->config;
    GuestSection *main = guest_config_main(config);
    g_autoptr(GPtrArray) dropped = g_ptr_array_new_with_free_func(g_free);

    g_ptr_array_add(dropped, guest_volume_of(main, key));
    guest_volume_moved(config, key, old, 0);
    for (int n = 0; n < 256; n++) {
        g_autofree char *unused = g_strdup_printf("unused%d", n);
        g_autofree char *volume = guest_volume_of(main, unused);

        if (g_strcmp0(volume, old) == 0) {
            guest_set(main, unused, NULL);
        }
    }
    return operation_write(call, file, (OperationUpdate){ dropped }, error);
}

/* A storage may round the size of @volume up. Returns: 0 if the size in the configuration stays:
 * that of the EFI disk and the TPM state is fixed */
static uint64_t
rounded_size(const Disk *disk, const char *volume)
{
    g_autoptr(StorageVolume) stat = guest_key_is_disk(guest_key_find(disk->key, NULL))
                                        ? storage_volume_stat(disk->set, volume, NULL)
                                        : NULL;

    return stat != NULL ? stat->size_bytes : 0;
}

/* What the guest writes is on both from the moment the copy is complete; the configuration names
 * the new volume before the old one is left. So a power cut at any point loses nothing. */
static bool
change_over(Disk *disk, const char *volume, GError **error)
{
    const GuestCall *call = disk->call;

    guest_volume_moved(disk->file->config, disk->key, volume, rounded_size(disk, volume));
    guest_keep_volume(disk->file->config, disk->volume, call->vmid);
    if (is_in_qemu(disk)
        && !guest_claims_add(call, guest_config_main(disk->file->config), disk->key, error)) {
        return false;
    }
    g_autoptr(GuestFile) now = guest_file_write(call->cfs, disk->file, error)
                                       && operation_undo(call->vmid, EFFECT_MIRROR, NULL, error)
                                   ? guest_file_read(call->cfs, NULL, call->vmid, error)
                                   : NULL;
    g_autofree char *used =
        now != NULL ? guest_volume_of(guest_config_main(now->config), disk->key) : NULL;
    return now != NULL
           && (g_strcmp0(used, volume) == 0
               || q_set_error(error, Q_ERROR_IO,
                              "%s: the copy failed, and the VM continues on '%s'", disk->key,
                              disk->volume));
}

static bool
remove_old(const Disk *disk, GError **error)
{
    const GuestCall *call = disk->call;
    g_autoptr(GuestFile) file = guest_file_read(call->cfs, NULL, call->vmid, error);
    g_autoptr(GPtrArray) freed = g_ptr_array_new_with_free_func(g_free);
    GuestChange change = { .vmid = call->vmid, .freed = freed };

    for (int n = 0; file != NULL && n < 256; n++) {
        g_autofree char *key = g_strdup_printf("unused%d", n);
        g_autofree char *volume = guest_volume_of(guest_config_main(file->config), key);

        if (g_strcmp0(volume, disk->volume) == 0) {
            guest_change_delete(file->config, key, true, &change);
        }
    }
    return file != NULL && operation_write(call, file, (OperationUpdate){ freed }, error);
}

/* An import of an earlier configuration must not start the VM from the old volume. */
static void
note_move(const Disk *disk, const char *volume)
{
    g_autoptr(GError) error = NULL;

    if (guest_volume_is_owned(disk->volume, disk->call->vmid)
        && !storage_move_note_write(disk->set, disk->call->cfs, disk->volume, volume,
                                    q_clock_wall_s(), &error)
        && !g_error_matches(error, Q_ERROR, Q_ERROR_UNSUPPORTED)) {
        guest_say(disk->call,
                  "cannot note the move on '%s', so back up the configuration again: %s",
                  disk->volume, error->message);
    }
}

static bool
move_disk(const GuestCall *call, const GuestMove *move, GError **error)
{
    g_auto(Disk) disk = { .call = call, .key = move->key, .check = check_move, .request = move };
    g_autofree char *format = NULL;

    if (!disk_open(&disk, OPERATION_DISK_MOVE, move->digest, GUEST_FILE_CHANGED_MOVE, error)
        || !check_move(&disk, error)) {
        return false;
    }
    const char *storage = storage_id(find_target(&disk, &format, NULL));
    if (!guest_check_private_storage(disk.set, guest_config_main(disk.file->config), move->key,
                                     storage, error)) {
        return false;
    }
    GuestCopy copy = copy_of(&disk, move->kib_s);
    uint64_t bytes = guest_image_size(&copy, move->key, disk.volume, error);
    g_autofree char *volume =
        bytes > 0 ? operation_alloc_target(call, disk.set, storage, format, bytes, error) : NULL;
    if (volume == NULL) {
        return false;
    }
    guest_say(call, "moving '%s' to '%s'", disk.volume, volume);
    copy.ends_with_vm = guest_running(call->vmid); /* as a mirror does */
    if (!(copy.is_live ? guest_mirror_begin(&copy, move->key, volume, error)
                       : guest_copy_stopped(&copy, disk.volume, NULL, volume, error))
        || !change_over(&disk, volume, error)) {
        return false;
    }
    g_autoptr(GError) failed = NULL;
    if (move->delete &&!remove_old(&disk, &failed)) {
        guest_say(call, "WARN: the disk was moved, but '%s' was not deleted: %s", disk.volume,
                  failed->message);
    }
    if (!move->delete || failed != NULL) {
        note_move(&disk, volume);
    }
    return true;
}

bool
guest_move_disk(const GuestCall *call, const GuestMove *move, GError **error)
{
    q_stop_hold();
    bool done = move_disk(call, move, error);
    q_stop_release();
    if (done) {
        guest_agent_trim(call);
    }
    return done;
}

/* ------------------------------------------------------------------ another guest */

static bool
check_taker(const GuestFile *taker, const char *key, GError **error)
{
    const GuestSection *main = guest_config_main(taker->config);

    if (!guest_file_check_lock(taker, false, error)) {
        return false;
    }
    if (guest_get_bool(main, "template", false)) {
        return q_set_error(error, Q_ERROR_INVALID, "VM %u is a template", taker->vmid);
    }
    return guest_get(main, key) == NULL
           || q_set_error(error, Q_ERROR_EXISTS, "VM %u already has a disk '%s'", taker->vmid, key);
}

/* What @target_key of the taker says: the drive's options go along, if it has a drive there. */
static char *
value_for_taker(const Disk *disk, const char *target_key, const char *volume)
{
    const GuestSection *main = guest_config_main(disk->file->config);
    const GuestKey *from = guest_key_find(disk->key, NULL), *to = guest_key_find(target_key, NULL);
    g_autoptr(QPropertyString) string =
        from->properties == to->properties ? guest_get_properties(main, disk->key, NULL) : NULL;

    if (string == NULL) {
        g_autoptr(StorageVolume) stat = to->properties != guest_unused_rows
                                            ? storage_volume_stat(disk->set, volume, NULL)
                                            : NULL;
        g_autofree char *size = stat != NULL ? q_size_text(stat->size_bytes) : NULL;
        return g_strconcat(volume, size != NULL ? ",size=" : NULL, size, NULL);
    }
    q_property_set(string, "file", volume);
    return q_property_string_text(string);
}

/* It may run: then the disk is plugged in, or waits for its next start. */
static void
put_into_taker(const GuestCall *call, uint32_t to, const char *key)
{
    GuestCall taker = *call;
    g_autoptr(GError) waits = NULL;

    taker.vmid = to;
    if (guest_running(to) && !guest_plug(&taker, (const char *const[]){ key, NULL }, &waits)) {
        guest_say(call, "WARN: VM %u is running, and gets the disk at its next start: %s", to,
                  waits->message);
    }
}

/* "STORAGE:NAME" with the lowest free name among those of guest @to. */
static char *
name_for_taker(const Disk *disk, uint32_t to, GError **error)
{
    g_autofree char *id = g_strndup(disk->volume, strcspn(disk->volume, ":"));
    Storage *storage = storage_get(disk->set, id, error);
    g_autofree char *name =
        storage != NULL ? storage_next_name(storage, disk->call->cfs, to, error) : NULL;

    return name != NULL
               ? g_strconcat(id, ":", name, strrchr(volume_own_name(disk->volume), '.'), NULL)
               : NULL;
}

static bool
give_disk(const GuestCall *call, const char *key, uint32_t to, const char *target_key,
          GError **error)
{
    GuestCall other = *call;

    other.vmid = to;
    g_autoptr(Operation) taking_over = NULL;
    g_autoptr(GuestFile) taker =
        operation_begin_read(&other, OPERATION_CONFIGURE, &taking_over, error);
    g_auto(Disk) disk = { .call = call, .key = key };

    if (taker == NULL || !check_taker(taker, target_key, error)
        || !disk_open(&disk, OPERATION_DISK_REASSIGN, NULL, NULL, error)) {
        return false;
    }
    if (is_in_qemu(&disk)) {
        return q_set_error(error, Q_ERROR_BUSY, "VM %u is running and uses '%s': stop it first",
                           call->vmid, key);
    }
    if (guest_volume_in_snapshots(disk.file->config, disk.volume)) {
        return q_set_error(error, Q_ERROR_INVALID, "'%s' is used by a snapshot of VM %u", key,
                           call->vmid);
    }
    if (!guest_is_exempt(guest_config_main(taker->config))
        && guest_key_is_in_qemu(guest_config_main(taker->config), target_key)
        && !guest_check_private_volume(disk.set, to, disk.volume, false, error)) {
        return q_prefix_error(error, "VM %u: ", to);
    }
    VolumeRelease release = release_of(&disk);
    g_autofree char *name = volume_release_check_one(&release, disk.volume, error)
                                ? name_for_taker(&disk, to, error)
                                : NULL;
    Effect effect = { EFFECT_VOLUME_REASSIGNED, .volume = disk.volume, .target = name,
                      .number = to };
    g_autofree char *volume =
        name != NULL && operation_store(call, &effect, error)
            ? volume_release_rename(&release, disk.volume, to, strchr(name, ':') + 1, error)
            : NULL;
    if (volume == NULL) {
        return false;
    }
    g_autoptr(GPtrArray) freed = g_ptr_array_new_with_free_func(g_free); /* the place is free */
    GuestChange change = { .vmid = to, .running = guest_running(to), .freed = freed };
    g_autofree char *value = value_for_taker(&disk, target_key, volume);
    guest_change_set(taker->config, target_key, value, &change);
    guest_change_take(disk.file->config, key);
    g_autofree char *giving = guest_config_checked_text(disk.file->config, error);
    g_autofree char *taking =
        giving != NULL ? guest_config_checked_text(taker->config, error) : NULL;
    if (taking == NULL) {
        return false;
    }
    g_autoptr(CfsTxn) txn = cfs_txn_new();
    cfs_txn_if_version(txn, disk.file->path, disk.file->version);
    cfs_txn_if_version(txn, taker->path, taker->version);
    cfs_txn_write(txn, disk.file->path, giving);
    cfs_txn_write(txn, taker->path, taking);
    if (!guest_history_record(call->cfs, to, DISK_EVENT_VOLUME_REPLACED, volume, error)
        || !operation_amend(call->cfs, txn, call->vmid, giving, (OperationUpdate){ 0 }, NULL, error)
        || !cfs_txn_commit(call->cfs, g_steal_pointer(&txn), NULL, error)) {
        return false;
    }
    guest_say(call, "'%s' of VM %u is now '%s' of VM %u", key, call->vmid, target_key, to);
    put_into_taker(call, to, target_key);
    return true;
}

bool
guest_give_disk(const GuestCall *call, const char *key, uint32_t to, const char *target_key,
                GError **error)
{
    q_stop_hold(); /* a volume with its new name must be known by it */
    bool done = give_disk(call, key, to, target_key, error);
    q_stop_release();
    return done;
}

/* ------------------------------------------------------------------ looking again */

static void
correct_size(const GuestCall *call, StorageSet *set, GuestConfig *config, const char *key)
{
    const GuestSection *main = guest_config_main(config);
    g_autofree char *volume = guest_volume_of(main, key);
    g_autoptr(StorageVolume) stat = volume != NULL && strchr(volume, ':') != NULL
                                        ? storage_volume_stat(set, volume, NULL)
                                        : NULL;
    g_autoptr(QPropertyString) string = guest_get_properties(main, key, NULL);

    if (stat != NULL && guest_key_is_disk(guest_key_find(key, NULL))
        && q_property_int(string, "size", 0) != (int64_t)stat->size_bytes) {
        g_autofree char *size = q_size_text(stat->size_bytes);
        guest_say(call, "VM %u (%s): size of disk '%s' updated to %s", call->vmid, key, volume,
                  size);
        guest_volume_moved(config, key, volume, stat->size_bytes);
    }
}

static void
correct_sizes(const GuestCall *call, StorageSet *set, GuestConfig *config)
{
    g_autoptr(GPtrArray) keys = guest_section_keys(guest_config_main(config));

    for (guint i = 0; i < keys->len; i++) {
        if (guest_key_find(keys->pdata[i], NULL) != NULL) {
            correct_size(call, set, config, keys->pdata[i]);
        }
    }
}

/* QEMU detects the new size of a block device only after block_resize. */
bool
guest_size_correct(const GuestCall *call, StorageSet *set, GuestFile *file, const char *volume,
                   GError **error)
{
    g_autoptr(GPtrArray) images = guest_images(guest_config_main(file->config));
    g_autoptr(GError) cause = NULL;
    g_autoptr(StorageVolume) stat = storage_volume_stat(set, volume, &cause);

    if (stat == NULL) {
        return cause->code == Q_ERROR_NOT_FOUND || q_propagate_error(error, &cause);
    }
    g_autoptr(Operation) recovery = operation_begin_recovery(call);
    for (guint i = 0; i < images->len; i++) {
        const GuestImage *image = images->pdata[i];
        Disk disk = { call, image->key, .file = file, .set = set,
                      .running = guest_running(call->vmid) };
        GuestCopy copy = { call, set, .is_live = true };

        if (strcmp(image->volume, volume) != 0) {
            continue;
        }
        uint64_t seen = is_in_qemu(&disk) ? guest_image_size(&copy, image->key, NULL, NULL) : 0;
        if (seen > 0 && seen < stat->size_bytes
            && !resize_in_qemu(&disk, stat->size_bytes, &cause)) {
            guest_say(call, "WARN: %s grows at the next start: %s", image->key, cause->message);
            g_clear_error(&cause);
        }
        correct_size(call, set, file->config, image->key);
    }
    g_autofree char *text = guest_config_text(file->config);
    return strcmp(text, file->text) == 0
           || (guest_history_record(call->cfs, call->vmid, DISK_EVENT_VOLUME_RESIZED, volume, error)
               && guest_file_write(call->cfs, file, error));
}

static void
add_forgotten(const GuestCall *call, StorageSet *set, const GPtrArray *journal, GuestConfig *config)
{
    g_autoptr(GPtrArray) ids = storage_set_ids(set);

    for (guint i = 0; i < ids->len; i++) {
        Storage *storage = storage_get(set, ids->pdata[i], NULL);
        g_autoptr(GPtrArray) volumes = storage != NULL && storage_has_content(storage, "images")
                                           ? storage_list(storage, "images", call->vmid, NULL)
                                           : NULL;

        for (guint v = 0; volumes != NULL && v < volumes->len; v++) {
            const char *volid = ((StorageVolume *)volumes->pdata[v])->volid;
            g_autofree char *named = guest_disk_named(set, config, volid, true);

            if (named == NULL && !guest_volume_is_internal(volid)
                && !storage_volume_is_unfinished(set, journal, volid)) {
                guest_say(call, "VM %u: add unreferenced volume '%s' as unused disk", call->vmid,
                          volid);
                guest_keep_volume(config, volid, call->vmid);
            }
        }
    }
}

bool
guest_rescan(const GuestCall *call, bool dry_run, GError **error)
{
    g_autoptr(Operation) operation = NULL;
    g_autoptr(GuestFile) file = operation_begin_read(call, OPERATION_CONFIGURE, &operation, error);
    g_autoptr(StorageSet) set = file != NULL && guest_file_check_lock(file, call->skiplock, error)
                                    ? storage_set_read(call->cfs, error)
                                    : NULL;

    /* A disk whose line is faulty would be listed as unused. */
    if (set == NULL || !disk_faults_check(call, DISK_USE_REMOVAL, error)) {
        return false;
    }
    g_autoptr(GPtrArray) journal = storage_journal_entries(call->cfs, error);
    if (journal == NULL) {
        return false;
    }
    correct_sizes(call, set, file->config);
    add_forgotten(call, set, journal, file->config);
    return dry_run
           || (guest_file_write(call->cfs, file, error)
               && (guest_running(call->vmid) || disk_list_accept(call, error)));
}
