#include <string.h>
#include "api/bandwidth.h"
#include "api/files.h"
#include "api/qemu/qemu_priv.h"
#include "base/json_write.h"
#include "guest/core/volumes.h"
#include "guest/disk/disk_change.h"
#include "guest/fault/disk_ids.h"
#include "guest/operation/operation.h"
#include "storage/core/volume_id.h"

/* What is done to disks of a guest: /nodes/{node}/qemu/{vmid}/{resize,move_disk,unlink}, rescan. */

typedef struct {
    char *node;
    uint32_t vmid;
    char *disk;
    char *size;
    char *storage;
    char *format;
    char *wwid;
    bool delete;
    int64_t bwlimit;
    uint32_t target_vmid;
    char *target_disk;
    char *target_digest;
    char *digest;
    bool skiplock;
    char **idlist;
    bool force;
    bool dryrun;
} DiskArgs;

static bool
check_disk_name(const char *name, const char *value, GError **error)
{
    const GuestKey *key = guest_key_find(value, NULL);

    return (key != NULL
            && (guest_key_is_disk(key) || key->properties == guest_efidisk_rows
                || key->properties == guest_tpm_rows || key->properties == guest_unused_rows))
           || q_set_error(
               error, Q_ERROR_INVALID,
               "'%s' is not a disk: ideN, sataN, scsiN, virtioN, efidisk0, tpmstate0, unusedN",
               value);
}

#define PARAM_DISK                                                                                 \
    API_PARAM(DiskArgs, disk, API_TEXT, .check = check_disk_name, .doc = "Disk of the VM.")

/* ------------------------------------------------------------------ resize */

static bool
check_used_disk(const char *name, const char *value, GError **error)
{
    const GuestKey *key = guest_key_find(value, NULL);

    return check_disk_name(name, value, error)
           && (key->properties != guest_unused_rows
               || q_set_error(error, Q_ERROR_INVALID,
                              "'%s' is not attached: attach it first (--scsi1 VOLUME)", value));
}

static const ApiParam resize_params[] = {
    QEMU_PARAM_NODE(DiskArgs),
    QEMU_PARAM_VMID(DiskArgs),
    API_PARAM(DiskArgs, disk, API_TEXT, .check = check_used_disk, .doc = "Disk of the VM."),
    API_PARAM(DiskArgs, size, API_STRING, .pattern = "\\+?\\d+(\\.\\d+)?[KMGT]?",
              .doc = "New size such as 32G (K, M, G or T), or with '+' the amount to add. Disks "
                     "cannot shrink."),
    API_PARAM(DiskArgs, digest, API_DIGEST, .optional = true, .max_length = 40,
              .doc = "Refuse the change if the file has a different digest."),
    QEMU_PARAM_SKIPLOCK(DiskArgs),
    { 0 },
};

static bool
check_disk(ApiCall *call, const DiskArgs *args, const char *changed, GError **error)
{
    g_autoptr(GuestFile) file = api_read_vm(call, args->vmid, error);

    if (file == NULL || !qemu_check_skiplock(call, args->skiplock, error)
        || !guest_file_check_digest(file, args->digest, changed, error)
        || !guest_file_check_lock(file, args->skiplock, error)) {
        return false;
    }
    return guest_get(guest_config_main(file->config), args->disk) != NULL
           || api_blame(error, "disk", "disk '%s' does not exist", args->disk);
}

static bool
resize_prepare(ApiCall *call, const void *data, GError **error)
{
    const DiskArgs *args = data;
    CfsClient *cfs =
        check_disk(call, args, GUEST_FILE_CHANGED, error) ? api_cfs(call, error) : NULL;
    g_autoptr(GuestFile) file = cfs != NULL ? guest_file_read(cfs, NULL, args->vmid, error) : NULL;
    g_autofree char *volume =
        file != NULL ? guest_volume_of(guest_config_main(file->config), args->disk) : NULL;

    /* An empty drive has no storage: the task refuses it. */
    return file != NULL
           && (volume == NULL || q_is_word_of("none cdrom", volume)
               || qemu_check_space(call, volume, error));
}

static JsonNode *
resize_run(ApiCall *call, const void *data, GError **error)
{
    const DiskArgs *args = data;
    GuestCall guest;

    if (!qemu_guest_call(call, args->vmid, &guest, error)) {
        return NULL;
    }
    guest.skiplock = args->skiplock;
    return guest_resize(&guest, args->disk, args->size, args->digest, error) ? q_json_node_null()
                                                                             : NULL;
}

const ApiMethod api_qemu_resize = {
    .verb = API_PUT,
    .path = "/nodes/{node}/qemu/{vmid}/resize",
    .doc = "Enlarge a disk; a running VM sees the new size at once.",
    .params = resize_params,
    .returns = API_UPID,
    .task = "resize",
    .task_id = "vmid",
    .access = "perm(/vms/{vmid}, VM.Config.Disk)+",
    .on_node = "node",
    .as_root = true,
    .needs_quorum = true,
    .prepare = resize_prepare,
    .run = resize_run,
};

/* ------------------------------------------------------------------ accept */

static const ApiParam accept_params[] = {
    QEMU_PARAM_NODE(DiskArgs),
    QEMU_PARAM_VMID(DiskArgs),
    API_PARAM(DiskArgs, disk, API_TEXT, .check = check_used_disk, .doc = "Disk of the VM."),
    API_PARAM(DiskArgs, wwid, API_STRING, .pattern = "[23][0-9a-f]{16,}|none",
              .doc = "WWID that the refusal names; `none` for a disk without one."),
    { 0 },
};

/* The node may be any, because the VM's own may be offline. */
static JsonNode *
accept_run(ApiCall *call, const void *data, GError **error)
{
    const DiskArgs *args = data;
    CfsClient *cfs = api_cfs(call, error);

    if (cfs == NULL) {
        return NULL;
    }
    g_autofree char *node = guest_find_node(cfs, args->vmid, NULL);
    g_autoptr(GuestFile) file = guest_file_read(cfs, node, args->vmid, error);
    if (file == NULL) {
        return NULL;
    }
    const GuestSection *pending = guest_config_pending(file->config);
    g_autofree char *volume = guest_volume_of(
        guest_get(pending, args->disk) != NULL ? pending : guest_config_main(file->config),
        args->disk);
    g_autoptr(VolumeId) id = volume != NULL ? volume_id_parse(volume, NULL) : NULL;
    if (id == NULL) {
        api_blame(error, "disk", "VM %u has no volume as %s", args->vmid, args->disk);
        return NULL;
    }
    return api_require(call, "Datastore.Allocate", error, "/storage/%s", volume_id_storage(id))
                   && disk_ids_accept(cfs, args->vmid, volume, args->wwid, error)
               ? q_json_node_null()
               : NULL;
}

const ApiMethod api_qemu_accept_disk = {
    .verb = API_PUT,
    .path = "/nodes/{node}/qemu/{vmid}/accept_disk",
    .doc = "Let the VM start on the disk that its volume leads to now, although that has another "
           "WWID than before. Also needs Datastore.Allocate on the storage.",
    .params = accept_params,
    .returns = API_NULL,
    .access = "perm(/vms/{vmid}, VM.Config.Disk)+",
    .on_node = "node",
    .as_root = true,
    .needs_quorum = true,
    .since = 6,
    .run = accept_run,
};

/* ------------------------------------------------------------------ move */

static const ApiParam move_params[] = {
    QEMU_PARAM_NODE(DiskArgs),
    QEMU_PARAM_VMID(DiskArgs),
    PARAM_DISK,
    API_PARAM(DiskArgs, storage, API_STORAGE, .optional = true, .doc = "Target storage."),
    API_PARAM(DiskArgs, format, API_ENUM, .optional = true, API_VALUES("raw", "qcow2", "vmdk"),
              .doc = "Target image format."),
    API_PARAM(DiskArgs, delete, API_BOOLEAN, .optional = true, .def = "0",
              .doc = "Delete the old volume; else it stays as an unused disk."),
    API_PARAM(DiskArgs, bwlimit, API_KIB_S, .optional = true, API_MIN(0),
              .doc = "Limit in KiB/s; 0: none. By default the limit of the datacenter or storage."),
    API_PARAM(DiskArgs, target_vmid, API_VMID, API_NAME("target-vmid"), .optional = true,
              .doc = "Reassign the disk to this VM, on the same storage."),
    API_PARAM(DiskArgs, target_disk, API_TEXT, API_NAME("target-disk"), .optional = true,
              .requires = "target-vmid", .check = check_disk_name,
              .doc = "Drive key in the target VM."),
    API_PARAM(DiskArgs, digest, API_DIGEST, .optional = true, .max_length = 40,
              .doc = "Refuse the change if the file has a different digest."),
    API_PARAM(DiskArgs, target_digest, API_DIGEST, API_NAME("target-digest"), .optional = true,
              .max_length = 40, .requires = "target-vmid",
              .doc = "Digest of the target VM's configuration."),
    { 0 },
};

/*
 * Another format is a new volume, where the disk is already. A move that has nothing to do is not a
 * task that fails: Terraform goes on when the call itself is refused.
 */
static bool
check_makes_another(ApiCall *call, const DiskArgs *args, GError **error)
{
    g_autoptr(GuestFile) file = api_read_vm(call, args->vmid, error);
    g_autofree char *volume =
        file != NULL ? guest_volume_of(guest_config_main(file->config), args->disk) : NULL;

    return file != NULL
           && (volume == NULL
               || ((args->storage != NULL || qemu_check_space(call, volume, error))
                   && guest_check_move(volume, args->storage, args->format, error)));
}

static bool
move_prepare(ApiCall *call, const void *data, GError **error)
{
    const DiskArgs *args = data;
    CfsClient *cfs = api_cfs(call, error);

    if (args->target_vmid != 0) {
        if (args->storage != NULL) {
            return api_blame(error, "storage",
                             "a disk that is reassigned to another VM stays on its storage");
        }
        if (args->target_vmid == args->vmid) {
            return api_blame(error, "target-vmid", "is the VM itself");
        }
        g_autoptr(GuestFile) taker =
            cfs != NULL ? guest_file_read(cfs, NULL, args->target_vmid, error) : NULL;
        return taker != NULL
               && guest_file_check_digest(taker, args->target_digest, GUEST_FILE_CHANGED_MOVE,
                                          error)
               && api_require(call, "VM.Config.Disk", error, "/vms/%u", args->target_vmid)
               && check_disk(call, args, GUEST_FILE_CHANGED_MOVE, error);
    }
    if (args->storage == NULL && args->format == NULL) {
        return api_blame(error, "storage", "specify a target storage or another format");
    }
    return (args->storage == NULL
            || (qemu_check_space(call, args->storage, error)
                && qemu_check_storage(call, args->storage, error)))
           && check_disk(call, args, GUEST_FILE_CHANGED_MOVE, error)
           && check_makes_another(call, args, error);
}

static int64_t
move_limit(ApiCall *call, const GuestCall *guest, const DiskArgs *args)
{
    g_autoptr(GPtrArray) storages = g_ptr_array_new_with_free_func(g_free);
    g_autoptr(GuestFile) file = guest_file_read(guest->cfs, NULL, args->vmid, NULL);
    const char *value =
        file != NULL ? guest_get(guest_config_main(file->config), args->disk) : NULL;

    if (value != NULL) {
        g_ptr_array_add(storages, g_strndup(value, strcspn(value, ":")));
    }
    if (args->storage != NULL) {
        g_ptr_array_add(storages, g_strdup(args->storage));
    }
    return api_bandwidth(call, "move", storages, api_given(call, "bwlimit") ? args->bwlimit : -1);
}

static JsonNode *
move_run(ApiCall *call, const void *data, GError **error)
{
    const DiskArgs *args = data;
    GuestMove move = { .key = args->disk,
                       .storage = args->storage,
                       .format = args->format,
                       .delete = args->delete,
                       .digest = args->digest };
    GuestCall guest;

    if (!qemu_guest_call(call, args->vmid, &guest, error)) {
        return NULL;
    }
    move.kib_s = move_limit(call, &guest, args);
    bool done =
        args->target_vmid != 0
            ? guest_give_disk(&guest, args->disk, args->target_vmid,
                              args->target_disk != NULL ? args->target_disk : args->disk, error)
            : guest_move_disk(&guest, &move, error);
    return done ? q_json_node_null() : NULL;
}

const ApiMethod api_qemu_move_disk = {
    .verb = API_POST,
    .path = "/nodes/{node}/qemu/{vmid}/move_disk",
    .doc = "Move a disk to another storage while the VM runs, or to another VM.",
    .params = move_params,
    .returns = API_UPID,
    .task = "qmmove",
    .task_id = "vmid",
    .access = "perm(/vms/{vmid}, VM.Config.Disk)+",
    .on_node = "node",
    .as_root = true,
    .needs_quorum = true,
    .prepare = move_prepare,
    .run = move_run,
};

/* ------------------------------------------------------------------ unlink */

static const ApiParam unlink_params[] = {
    QEMU_PARAM_NODE(DiskArgs),
    QEMU_PARAM_VMID(DiskArgs),
    API_PARAM(DiskArgs, idlist, API_LIST, .doc = "Disks to detach."),
    API_PARAM(DiskArgs, force, API_BOOLEAN, .optional = true,
              .doc = "Delete their volumes; else they stay as unused disks."),
    { 0 },
};

/* The same as `set --delete`: one way to take a disk off. */
static JsonNode *
unlink_run(ApiCall *call, const void *data, GError **error)
{
    const DiskArgs *args = data;
    g_autofree char *path = g_strdup_printf("/nodes/%s/qemu/%u/config", call->node, args->vmid);
    g_autofree char *list = g_strjoinv(",", args->idlist);
    g_autoptr(JsonObject) parameters = json_object_new();

    for (int i = 0; args->idlist[i] != NULL; i++) {
        g_autoptr(GError) bad = NULL;
        if (!check_disk_name("idlist", args->idlist[i], &bad)) {
            api_blame(error, "idlist", "%s", bad->message);
            return NULL;
        }
    }
    json_object_set_string_member(parameters, "delete", list);
    q_json_set_nonzero(parameters, "force", (bool)args->force);
    return api_on_node(call, call->node, API_PUT, path, parameters, error);
}

const ApiMethod api_qemu_unlink = {
    .verb = API_PUT,
    .path = "/nodes/{node}/qemu/{vmid}/unlink",
    .doc = "Detach disks from a VM, or delete them.",
    .params = unlink_params,
    .returns = API_NULL,
    .access = "perm(/vms/{vmid}, VM.Config.Disk)",
    .on_node = "node",
    .as_root = true,
    .needs_quorum = true,
    .run = unlink_run,
};

/* ------------------------------------------------------------------ rescan */

static const ApiParam rescan_params[] = {
    API_PARAM(DiskArgs, target_vmid, API_VMID, API_NAME("vmid"), .optional = true,
              .doc = "Only this VM."),
    API_PARAM(DiskArgs, dryrun, API_BOOLEAN, .optional = true, .def = "0",
              .doc = "Only show what would change."),
    { 0 },
};

static JsonNode *
rescan_run(ApiCall *call, const void *data, GError **error)
{
    const DiskArgs *args = data;
    CfsClient *cfs = api_cfs(call, error);
    g_autoptr(GArray) vmids =
        cfs != NULL && (args->target_vmid == 0 || qemu_check_exists(call, args->target_vmid, error))
            ? guest_list(cfs, call->node, error)
            : NULL;

    for (guint i = 0; vmids != NULL && i < vmids->len; i++) {
        uint32_t vmid = g_array_index(vmids, uint32_t, i);
        GuestCall guest;
        g_autoptr(GError) failed = NULL;

        if ((args->target_vmid == 0 || args->target_vmid == vmid)
            && qemu_guest_call(call, vmid, &guest, &failed)
            && !guest_rescan(&guest, args->dryrun, &failed)) {
            if (args->target_vmid != 0) {
                g_propagate_error(error, g_steal_pointer(&failed));
                return NULL;
            }
            api_warn(call, "VM %u: %s", vmid, failed->message);
        }
    }
    return vmids != NULL ? q_json_node_null() : NULL;
}

const ApiMethod api_qemu_rescan = {
    .name = "qm_disk_rescan",
    .doc = "Update the sizes of disks, and add unreferenced images as unused disks.",
    .params = rescan_params,
    .returns = API_NULL,
    .access = "root",
    .needs_quorum = true,
    .run = rescan_run,
};

const ApiMethod *const api_qemu_disk_methods[] = {
    &api_qemu_resize, &api_qemu_move_disk,   &api_qemu_unlink,
    &api_qemu_rescan, &api_qemu_accept_disk, NULL,
};
