#include "guest/disk/clone.h"
#include <string.h>
#include "firewall/store.h"
#include "guest/config/history.h"
#include "guest/config/lost.h"
#include "guest/core/confine_rule.h"
#include "guest/core/drive.h"
#include "guest/core/volumes.h"
#include "guest/device/agent.h"
#include "guest/disk/copy.h"
#include "guest/disk/snapshot.h"
#include "guest/operation/stored.h"
#include "guest/volume/disks.h"
#include "guest/volume/private_files.h"
#include "guest/volume/release.h"
#include "storage/core/type.h"
#include "storage/core/volume_id.h"
#include "storage/volume/volume.h"
#include "sys/clock.h"
#include "sys/stop.h"

#define NEW_LOCK_MS 1000

typedef struct {
    const GuestCall *call; /* of the original */
    const GuestClone *clone;
    GuestCall own; /* of the new guest */
    StorageSet *set;
    GuestFile *file;
    GuestFile *made;     /* the new guest's, `lock: clone` */
    bool is_live;        /* the original runs, and its present state is wanted */
    GPtrArray *mirrored; /* keys */
} Cloning;

static void
cloning_clear(Cloning *cloning)
{
    guest_file_free(cloning->file);
    guest_file_free(cloning->made);
    g_clear_pointer(&cloning->set, storage_set_free);
    g_clear_pointer(&cloning->mirrored, g_ptr_array_unref);
}
G_DEFINE_AUTO_CLEANUP_CLEAR_FUNC(Cloning, cloning_clear)

static const GuestSection *
source_section(const Cloning *cloning)
{
    return cloning->clone->snapshot != NULL
               ? guest_config_snapshot(cloning->file->config, cloning->clone->snapshot)
               : guest_config_main(cloning->file->config);
}

/* ------------------------------------------------------------------ what can be cloned */

/* Of a VM that has become a template by its option, and not by `qm template`. */
static bool
lacks_base_image(const Cloning *cloning, const GuestImage *image)
{
    return cloning->clone->snapshot == NULL
           && guest_get_bool(source_section(cloning), "template", false)
           && storage_can(cloning->set, image->volume, STORAGE_CAN_TEMPLATE, NULL);
}

static bool
check_image(const Cloning *cloning, const GuestImage *image, GError **error)
{
    const GuestClone *clone = cloning->clone;
    bool linked = !clone->full && strcmp(image->key, "tpmstate0") != 0;

    if (image->volume[0] == '/') {
        return q_set_error(error, Q_ERROR_UNSUPPORTED, "%s: '%s' belongs to no storage", image->key,
                           image->volume);
    }
    if (!storage_can(cloning->set, image->volume, linked ? STORAGE_CAN_CLONE : STORAGE_CAN_COPY,
                     clone->snapshot)) {
        if (linked && lacks_base_image(cloning, image)) {
            return q_set_error(error, Q_ERROR_UNSUPPORTED,
                               "%s: '%s' cannot be cloned as a linked clone: use --full 1, or "
                               "first convert it to a base image with: qm template %u",
                               image->key, image->volume, cloning->file->vmid);
        }
        return q_set_error(error, Q_ERROR_UNSUPPORTED, "%s: '%s' cannot be %s%s", image->key,
                           image->volume,
                           linked ? "cloned as a linked clone: use --full 1" : "copied",
                           clone->snapshot != NULL ? " (of a snapshot)" : "");
    }
    if (clone->snapshot != NULL
        && !guest_snapshot_check_volume(cloning->set, cloning->file->config, clone->snapshot,
                                        image->volume, error)) {
        return q_prefix_error(error, "%s: ", image->key);
    }
    if (linked && !guest_is_exempt(guest_config_main(cloning->file->config))
        && !guest_check_private_volume(cloning->set, clone->vmid, image->volume, true, error)) {
        return false;
    }
    g_autofree char *storage = g_strndup(image->volume, strcspn(image->volume, ":"));
    Storage *there =
        storage_get(cloning->set, clone->storage != NULL ? clone->storage : storage, error);
    if (there == NULL
        || !guest_check_private_storage(cloning->set, guest_config_main(cloning->file->config),
                                        image->key, storage_id(there), error)) {
        return false;
    }
    return clone->node == NULL || strcmp(clone->node, cfs_client_node(cloning->call->cfs)) == 0
           || storage_is_shared(there)
           || q_set_error(error, Q_ERROR_INVALID,
                          "%s: storage '%s' is not shared: the clone cannot be on node '%s'",
                          image->key, storage_id(there), clone->node);
}

static bool
open_source(Cloning *cloning, GError **error)
{
    const GuestCall *call = cloning->call;

    cloning->file = guest_file_read(call->cfs, NULL, call->vmid, error);
    if (cloning->file == NULL || !guest_file_check_lock(cloning->file, false, error)) {
        return false;
    }
    if (source_section(cloning) == NULL) {
        return q_set_error(error, Q_ERROR_NOT_FOUND, "snapshot '%s' does not exist",
                           cloning->clone->snapshot);
    }
    cloning->set = storage_set_read(call->cfs, error);
    if (cloning->set == NULL) {
        return false;
    }
    g_autoptr(GPtrArray) images = guest_images(source_section(cloning));
    for (guint i = 0; i < images->len; i++) {
        if (!check_image(cloning, images->pdata[i], error)) {
            return false;
        }
    }
    cloning->is_live = cloning->clone->snapshot == NULL && guest_running(call->vmid);
    return !cloning->is_live
           || (guest_disks_answer(cloning->set, source_section(cloning), error)
               && guest_check_recorded(call->cfs, call->vmid, error));
}

/* ------------------------------------------------------------------ disks */

static char *
target_format(const Cloning *cloning, const char *storage, const char *volume)
{
    g_auto(FileVolume) parsed = { 0 };
    Storage *there = storage_get(cloning->set, storage, NULL);
    const char *name = strchr(volume, ':') + 1;

    if (there == NULL || !storage_type_has_image_files(storage_type_find(storage_type(there)))) {
        return g_strdup("raw");
    }
    return g_strdup(cloning->clone->format != NULL           ? cloning->clone->format
                    : file_volume_parse(name, &parsed, NULL) ? parsed.format
                                                             : "raw");
}

static GuestCopy
copy_of(const Cloning *cloning, const GuestImage *image)
{
    return (GuestCopy){ .call = cloning->call,
                        .set = cloning->set,
                        .section = guest_config_main(cloning->file->config),
                        .kib_s = cloning->clone->kib_s,
                        .is_live = image->in_qemu && cloning->is_live };
}

static char *
copy_image(Cloning *cloning, const GuestImage *image, GError **error)
{
    const GuestClone *clone = cloning->clone;
    GuestCopy copy = copy_of(cloning, image);
    g_autofree char *here = g_strndup(image->volume, strcspn(image->volume, ":"));
    const char *storage = clone->storage != NULL ? clone->storage : here;
    g_autofree char *format = target_format(cloning, storage, image->volume);
    uint64_t bytes = guest_image_size(&copy, image->key, image->volume, error);
    g_autofree char *volume = bytes > 0 ? operation_alloc_target(&cloning->own, cloning->set,
                                                                 storage, format, bytes, error)
                                        : NULL;

    if (volume == NULL) {
        return NULL;
    }
    guest_say(cloning->call, "create full clone of drive %s (%s)", image->key, image->volume);
    if (!copy.is_live) {
        g_auto(GuestHa) ha = { 0 };

        copy.ends_with_vm = clone->snapshot != NULL && guest_running(cloning->call->vmid)
                            && guest_ha_read(cloning->call->cfs, cloning->call->vmid, &ha, NULL)
                            && ha.managed;
        return guest_copy_stopped(&copy, image->volume, clone->snapshot, volume, error)
                   ? g_steal_pointer(&volume)
                   : NULL;
    }
    if (!guest_mirror_begin(&copy, image->key, volume, error)) {
        return NULL;
    }
    g_ptr_array_add(cloning->mirrored, g_strdup(image->key));
    return g_steal_pointer(&volume);
}

static char *
link_image(Cloning *cloning, const GuestImage *image, GError **error)
{
    char *volume =
        operation_link(&cloning->own, cloning->set, image->volume, cloning->clone->snapshot, error);

    if (volume != NULL) {
        guest_say(cloning->call, "create linked clone of drive %s (%s)", image->key, image->volume);
    }
    return volume;
}

static bool
clone_images(Cloning *cloning, GuestSection *to, GError **error)
{
    const GuestSection *from = source_section(cloning);
    g_autoptr(GPtrArray) images = guest_images(from);

    for (guint i = 0; i < images->len; i++) {
        const GuestImage *image = images->pdata[i];
        bool linked = !cloning->clone->full && strcmp(image->key, "tpmstate0") != 0;
        g_autofree char *volume =
            linked ? link_image(cloning, image, error) : copy_image(cloning, image, error);

        if (volume == NULL) {
            return q_prefix_error(error, "%s: ", image->key);
        }
        g_autoptr(QPropertyString) string = guest_get_properties(from, image->key, NULL);
        q_property_set(string, "file", volume);
        if (guest_key_is_disk(guest_key_find(image->key, NULL))) {
            q_property_set(string, "format", NULL);
        }
        g_autofree char *value = q_property_string_text(string);
        guest_set(to, image->key, value);
    }
    return true;
}

/* All copies end at one moment, with the original frozen by its agent or standing still. */
static bool
end_mirrors(Cloning *cloning, GError **error)
{
    const GuestCall *call = cloning->call;
    bool done = cloning->mirrored->len == 0 || guest_agent_freeze(call, source_section(cloning))
                || operation_pause(call->vmid, error);

    for (guint i = 0; i < cloning->mirrored->len; i++) {
        done = done && guest_mirror_keep(call, cloning->mirrored->pdata[i], error);
    }
    guest_resume_after_copy(call);
    return done;
}

/* ------------------------------------------------------------------ the new configuration */

/* The caller's permission was checked on the target storage, so the drive goes there with the
 * disks. Returns: (transfer full) (nullable): its volume there, if that is not the storage of @file
 */
static char *
cloudinit_on_target(const Cloning *cloning, const char *file)
{
    const char *id = cloning->clone->storage;
    g_autofree char *present = g_strndup(file, strcspn(file, ":"));
    const Storage *storage =
        id != NULL && strcmp(id, present) != 0 ? storage_get(cloning->set, id, NULL) : NULL;

    return storage != NULL ? guest_cloudinit_volume(storage, cloning->clone->vmid, "raw") : NULL;
}

static void
rename_cloudinit(const Cloning *cloning, GuestSection *to)
{
    g_autoptr(GPtrArray) drives = guest_drives(to, NULL);

    for (guint i = 0; drives != NULL && i < drives->len; i++) {
        const GuestDrive *drive = drives->pdata[i];

        if (guest_drive_is_cloudinit(drive) && guest_drive_file(drive)[0] != '/') {
            /* Its image is made at the first start. */
            const char *file = guest_drive_file(drive);
            const char *own = volume_own_name(file), *extension = strchrnul(own, '.');
            int storage = (int)strcspn(file, ":");
            uint32_t vmid = cloning->clone->vmid;
            g_autofree char *directory =
                strchr(file, '/') != NULL ? g_strdup_printf("%u/", vmid) : g_strdup("");
            g_autofree char *volume = g_strdup_printf("%.*s:%svm-%u-cloudinit%s", storage, file,
                                                      directory, vmid, extension);
            g_autofree char *moved = cloudinit_on_target(cloning, file);
            q_property_set(drive->options, "file", moved != NULL ? moved : volume);
            g_autofree char *value = q_property_string_text(drive->options);
            guest_set(to, drive->id, value);
        }
    }
}

/* Only a lock of this node keeps a stopped VM from starting, and HA can move it past that. */
static bool
check_source_stayed(const Cloning *cloning, GError **error)
{
    const GuestFile *file = cloning->file;

    if (cloning->is_live || cloning->clone->snapshot != NULL
        || guest_get_bool(source_section(cloning), "template", false)) {
        return true;
    }
    g_autoptr(GuestFile) now = guest_file_read(cloning->call->cfs, NULL, file->vmid, NULL);
    return (now != NULL && now->version == file->version)
           || q_set_error(error, Q_ERROR_CONFLICT,
                          "VM %u was moved or changed meanwhile, so the copy may be inconsistent",
                          file->vmid);
}

static bool
fill(Cloning *cloning, GError **error)
{
    const GuestClone *clone = cloning->clone;
    g_autoptr(GuestHold) hold = guest_hold_take(&cloning->own, error);
    GuestSection *to = guest_config_main(cloning->made->config);

    if (hold == NULL) {
        return false;
    }
    guest_clone_section(source_section(cloning), cloning->call->vmid, to, &clone->identity);
    /* As in a rollback: a snapshot may be from a time when the VM was exempt. */
    guest_set(to, "confine", guest_get(guest_config_main(cloning->file->config), "confine"));
    guest_set_created(to, q_clock_wall_s());
    rename_cloudinit(cloning, to);
    if (!clone_images(cloning, to, error) || !end_mirrors(cloning, error)
        || !check_source_stayed(cloning, error)) {
        return false;
    }
    guest_set(to, "lock", NULL);
    return guest_file_write(cloning->call->cfs, cloning->made, error);
}

static bool
reserve(Cloning *cloning, GError **error)
{
    CfsClient *cfs = cloning->call->cfs;
    uint32_t vmid = cloning->clone->vmid;
    g_autoptr(GError) failed = NULL;
    g_autofree char *owner = guest_find_node(cfs, vmid, NULL);

    if (owner != NULL || !guest_check_id_unused(cfs, vmid, &failed)
        || !operation_reserve_vm(&cloning->own, "clone", &failed)) {
        return q_wrap_error(error, failed, owner != NULL ? Q_ERROR_EXISTS : failed->code,
                            "unable to create VM %u - %s%s", vmid,
                            owner != NULL ? "it already exists on node " : failed->message,
                            owner != NULL ? owner : "");
    }
    cloning->made = guest_file_read(cfs, NULL, vmid, error);
    return cloning->made != NULL;
}

/* While the clone is still locked, so that it cannot start without its rules. */
static bool
copy_firewall(const Cloning *cloning, GError **error)
{
    return fw_store_copy_guest(cloning->call->cfs, cloning->call->vmid, cloning->clone->vmid,
                               error);
}

static bool
hand_over(const Cloning *cloning, GError **error)
{
    CfsClient *cfs = cloning->call->cfs;
    const char *node = cloning->clone->node;

    if (node == NULL || strcmp(node, cfs_client_node(cfs)) == 0) {
        return true;
    }
    g_autoptr(CfsTxn) txn = cfs_txn_new();
    g_autofree char *to = guest_file_path(node, cloning->clone->vmid);
    cfs_txn_if_run(txn, cloning->clone->vmid, NULL);
    cfs_txn_rename(txn, cloning->made->path, to);
    return cfs_txn_commit(cfs, g_steal_pointer(&txn), NULL, error)
           || q_prefix_error(error, "VM %u was created, but on this node: ", cloning->clone->vmid);
}

/* Many are made of one at a time. A guest that runs is copied by its QEMU, for one alone. */
static Operation *
begin_source(const GuestCall *call, const GuestClone *clone, GError **error)
{
    g_autoptr(Operation) operation = operation_begin(call, OPERATION_CLONE_STOPPED, error);

    if (operation == NULL || clone->snapshot != NULL || !guest_running(call->vmid)) {
        return g_steal_pointer(&operation);
    }
    g_clear_pointer(&operation, operation_end);
    return operation_begin(call, OPERATION_CLONE_RUNNING, error);
}

bool
guest_clone(const GuestCall *call, const GuestClone *clone, GError **error)
{
    g_auto(Cloning) cloning = { .call = call, .clone = clone, .own = *call };

    cloning.own.vmid = clone->vmid;
    cloning.mirrored = g_ptr_array_new_with_free_func(g_free);
    if (clone->vmid == call->vmid) {
        return q_set_error(error, Q_ERROR_EXISTS, "unable to create VM %u - it already exists",
                           clone->vmid);
    }
    Operation *source = begin_source(call, clone, error);
    Operation *target =
        source != NULL
            ? operation_begin_within(&cloning.own, OPERATION_CLONE_TARGET, NEW_LOCK_MS, error)
            : NULL;
    q_stop_hold();
    bool done = target != NULL && open_source(&cloning, error) && reserve(&cloning, error)
                && copy_firewall(&cloning, error) && fill(&cloning, error)
                && hand_over(&cloning, error);
    operation_end(source); /* first: its mirrors write to the new volumes */
    operation_end(target);
    q_stop_release();
    return done;
}

/* ------------------------------------------------------------------ templates */

static bool
make_base(const GuestCall *call, StorageSet *set, GuestFile *file, const GuestImage *image,
          GError **error)
{
    VolumeRelease release = { .set = set, .cfs = call->cfs, .vmid = call->vmid, .key = image->key };
    char *known = guest_find_base(set, image->volume);
    Effect effect = { EFFECT_VOLUME_CONVERTED, .subject = image->key, .volume = image->volume };
    g_autofree char *volume = known != NULL ? known
                              : operation_store(call, &effect, error)
                                  ? volume_release_to_base(&release, image->volume, error)
                                  : NULL;

    if (volume == NULL) {
        return q_prefix_error(error, "%s: ", image->key);
    }
    guest_volume_moved(file->config, image->key, volume, 0);
    /* Each at once: what has its new name must be known by it, whatever comes next. */
    if (!guest_file_write(call->cfs, file, error)) {
        return false;
    }
    g_autofree char *text = cfs_read(call->cfs, file->path, &file->version, NULL, error);
    g_free(file->text);
    file->text = g_steal_pointer(&text);
    return file->text != NULL;
}

bool
guest_template_settle(const GuestCall *call, StorageSet *set, GuestFile *file, const Effect *effect,
                      GError **error)
{
    g_autoptr(GError) cause = NULL;
    g_autoptr(StorageVolume) old = storage_volume_stat(set, effect->volume, &cause);
    g_autofree char *base = old == NULL ? guest_find_base(set, effect->volume) : NULL;

    if (base == NULL) {
        return old != NULL || cause->code == Q_ERROR_NOT_FOUND || q_propagate_error(error, &cause);
    }
    guest_set(guest_config_main(file->config), "template", "1");
    guest_volume_moved(file->config, effect->subject, base, 0);
    return guest_file_write(call->cfs, file, error);
}

static bool
is_base(const GuestImage *image)
{
    return image->volume[0] != '/' && g_str_has_prefix(volume_own_name(image->volume), "base-");
}

static bool
check_template(const GuestCall *call, const GuestFile *file, StorageSet *set, const char *key,
               GError **error)
{
    g_autoptr(GPtrArray) snapshots = guest_config_snapshots(file->config);
    g_autoptr(GPtrArray) images = guest_images(guest_config_main(file->config));

    if (snapshots->len > 0) {
        return q_set_error(error, Q_ERROR_INVALID,
                           "unable to create template, because VM %u contains snapshots",
                           call->vmid);
    }
    if (!guest_ha_check_template(call->cfs, call->vmid, error)) {
        return false;
    }
    /* What was left in the middle is made a template to the end. */
    guint done = 0;
    for (guint i = 0; i < images->len; i++) {
        const GuestImage *image = images->pdata[i];
        VolumeRelease release = {
            .set = set, .cfs = call->cfs, .vmid = call->vmid, .key = image->key
        };

        if (is_base(image)) {
            done++;
        } else if (!storage_can(set, image->volume, STORAGE_CAN_TEMPLATE, NULL)) {
            return q_set_error(error, Q_ERROR_UNSUPPORTED, "%s: '%s' cannot become a template",
                               image->key, image->volume);
        } else if ((key == NULL || strcmp(key, image->key) == 0)
                   && !volume_release_check_one(&release, image->volume, error)) {
            return q_prefix_error(error, "cannot convert VM %u to a template: %s: ", call->vmid,
                                  image->key);
        }
    }
    return done < images->len || !guest_get_bool(guest_config_main(file->config), "template", false)
           || q_set_error(error, Q_ERROR_CONFLICT, "VM %u is already a template", call->vmid);
}

static bool
make_template(const GuestCall *call, const char *key, GError **error)
{
    g_autoptr(Operation) operation = NULL;
    g_autoptr(GuestFile) file = operation_begin_read(call, OPERATION_TEMPLATE, &operation, error);
    g_autoptr(StorageSet) set = file != NULL && guest_file_check_lock(file, call->skiplock, error)
                                    ? storage_set_read(call->cfs, error)
                                    : NULL;
    g_autoptr(GuestHold) hold = NULL;

    if (set == NULL || !check_template(call, file, set, key, error)
        || (hold = guest_hold_take(call, error)) == NULL) {
        return false;
    }
    g_autoptr(GPtrArray) images = guest_images(guest_config_main(file->config));
    guest_set(guest_config_main(file->config), "template", "1");
    for (guint i = 0; i < images->len; i++) {
        const GuestImage *image = images->pdata[i];

        if ((key == NULL || strcmp(key, image->key) == 0) && !is_base(image)
            && !make_base(call, set, file, image, error)) {
            return false;
        }
    }
    return guest_file_write(call->cfs, file, error);
}

bool
guest_make_template(const GuestCall *call, const char *key, GError **error)
{
    q_stop_hold(); /* a volume with its new name must be known by it */
    bool done = make_template(call, key, error);
    q_stop_release();
    return done;
}
