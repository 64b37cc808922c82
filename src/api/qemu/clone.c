#include <string.h>
#include "api/bandwidth.h"
#include "api/qemu/qemu_priv.h"
#include "guest/core/drive.h"
#include "guest/disk/clone.h"
#include "guest/volume/import.h"
#include "replication/replica/claim.h"
#include "replication/replica/own_check.h"
#include "replication/replica/store.h"
#include "storage/volume/volume.h"

/* Guests made of others, and disks made of images. */

/* ------------------------------------------------------------------ clone */

typedef struct {
    char *node;
    uint32_t vmid;
    uint32_t newid;
    char *name;
    char *description;
    bool full;
    char *snapname;
    char *storage;
    char *format;
    char *target;
    int64_t bwlimit;
    char *pool;
} CloneArgs;

static const ApiParam clone_params[] = {
    QEMU_PARAM_NODE(CloneArgs),
    QEMU_PARAM_VMID(CloneArgs),
    API_PARAM(CloneArgs, newid, API_VMID, .doc = "Id of the new VM."),
    API_PARAM(CloneArgs, name, API_STRING, .optional = true, .format = "dns-name",
              .doc = "Name of the new VM."),
    API_PARAM(CloneArgs, description, API_STRING, .optional = true,
              .doc = "Free-form description."),
    API_PARAM(CloneArgs, full, API_BOOLEAN, .optional = true,
              .doc = "Make a full clone. This is always done unless the source is a template."),
    API_PARAM(CloneArgs, snapname, API_STRING, .optional = true, .max_length = 40,
              .format = "pve-configid", .doc = "Clone from this snapshot."),
    API_PARAM(CloneArgs, storage, API_STORAGE, .optional = true,
              .doc = "Target storage of a full clone."),
    API_PARAM(CloneArgs, format, API_ENUM, .optional = true, API_VALUES("raw", "qcow2", "vmdk"),
              .doc = "Image format of a full clone."),
    API_PARAM(CloneArgs, target, API_NODE, .optional = true,
              .doc = "Node for the clone, if its disks are on shared storage."),
    API_PARAM(CloneArgs, pool, API_STRING, .optional = true, .doc = "Pool to add it to."),
    API_PARAM(CloneArgs, bwlimit, API_KIB_S, .optional = true, API_MIN(0),
              .doc = "Limit in KiB/s."),
    { 0 },
};

static bool
is_template(const GuestFile *file)
{
    return guest_get_bool(guest_config_main(file->config), "template", false);
}

/* The clone's disks take room where the caller may take it, its network cards are on bridges that
 * he may use, and devices of the host are root's to give: it was somebody else who gave them to the
 * original. `args` and `hookscript`, root's too, are copied for everybody: templates rely on them,
 * and what they say stays as root wrote it. */
static bool
may_have_parts(ApiCall *call, const GuestSection *section, const char *storage, GError **error)
{
    g_autoptr(GPtrArray) images = guest_images(section);
    g_autoptr(GPtrArray) keys = guest_section_keys(section);

    for (guint i = 0; i < images->len; i++) {
        const char *volume = ((GuestImage *)images->pdata[i])->volume;
        g_autofree char *own = g_strndup(volume, strcspn(volume, ":"));
        if (!api_require(call, "Datastore.AllocateSpace", error, "/storage/%s",
                         storage != NULL ? storage : own)) {
            return false;
        }
    }
    for (guint i = 0; i < keys->len; i++) {
        const char *name = keys->pdata[i], *value = guest_get(section, name);
        const GuestKey *key = guest_key_find(name, NULL);
        g_autoptr(GPtrArray) volumes = qemu_named_volumes(name, value);
        bool is_path = volumes->len > 0 && *(char *)volumes->pdata[0] == '/'; /* in a CD drive */
        if (!api_is_root(call) && (is_path || qemu_uses_host_device(name, value))) {
            return q_set_error(error, Q_ERROR_DENIED,
                               "only root can clone '%s': it is a device or file of the host",
                               name);
        }
        g_autoptr(GuestDrive) drive = guest_drive_parse(name, value, NULL);
        if (drive != NULL && strcmp(guest_drive_file(drive), "cdrom") == 0
            && !api_may(call, "/", "Sys.Console")) {
            return q_set_error(error, Q_ERROR_DENIED, "Permission check failed (/, Sys.Console)");
        }
        if (drive != NULL && guest_drive_is_cloudinit(drive)
            && !qemu_check_space(call, storage != NULL ? storage : guest_drive_file(drive),
                                 error)) {
            return false;
        }
        if ((key != NULL && strcmp(key->name, "net") == 0
             && !qemu_check_network(call, value, error))
            || !qemu_check_mapping(call, name, value, error)) {
            return false;
        }
    }
    return true;
}

static bool
clone_prepare(ApiCall *call, const void *data, GError **error)
{
    const CloneArgs *args = data;
    CfsClient *cfs = api_cfs(call, error);
    g_autoptr(GuestFile) file = cfs != NULL ? guest_file_read(cfs, NULL, args->vmid, error) : NULL;
    g_autofree char *owner = file != NULL ? guest_find_node(cfs, args->newid, NULL) : NULL;
    bool full = args->full || (file != NULL && !is_template(file));

    if (file == NULL || !guest_file_check_lock(file, false, error)
        || !qemu_check_pool(call, args->pool, error)
        || (args->target != NULL && !qemu_check_target(call, args->target, false, error))) {
        return false;
    }
    if (owner != NULL) {
        return q_set_error(error, Q_ERROR_EXISTS,
                           "unable to create VM %u - VM %u already exists on node '%s'",
                           args->newid, args->newid, owner);
    }
    if (api_given(call, "full") && !args->full && !is_template(file) && args->snapname == NULL) {
        return api_blame(error, "full",
                         "a linked clone needs a template: qm template %u, or a full clone",
                         args->vmid);
    }
    if (!full && (args->storage != NULL || args->format != NULL)) {
        return api_blame(
            error, args->storage != NULL ? "storage" : "format",
            "only for full clones: a linked clone stays on the storage of its template");
    }
    const GuestSection *section = args->snapname != NULL
                                      ? guest_config_snapshot(file->config, args->snapname)
                                      : guest_config_main(file->config);
    if (section == NULL) {
        return api_status(error, Q_ERROR_NOT_FOUND, 500, "snapshot '%s' does not exist",
                          args->snapname);
    }
    /* A linked clone of a snapshot stays on the original's storages, whatever `storage` says. */
    bool linked = api_given(call, "full") && !args->full;
    return (args->snapname == NULL
            || qemu_check_snapshot_confinement(call, file, args->snapname, error))
           && may_have_parts(call, section, args->storage, error)
           && (!linked || may_have_parts(call, section, NULL, error))
           && qemu_check_storage(call, args->storage, error);
}

static char *
new_mac(gpointer call)
{
    return qemu_new_mac(api_ops(call));
}

static int64_t
clone_limit(ApiCall *call, const GuestFile *file, const CloneArgs *args)
{
    g_autoptr(GPtrArray) storages = g_ptr_array_new_with_free_func(g_free);
    g_autoptr(GPtrArray) images = guest_images(guest_config_main(file->config));

    for (guint i = 0; i < images->len; i++) {
        const char *volume = ((GuestImage *)images->pdata[i])->volume;
        g_ptr_array_add(storages, g_strndup(volume, strcspn(volume, ":")));
    }
    if (args->storage != NULL) {
        g_ptr_array_add(storages, g_strdup(args->storage));
    }
    return api_bandwidth(call, "clone", storages, api_given(call, "bwlimit") ? args->bwlimit : -1);
}

static JsonNode *
clone_run(ApiCall *call, const void *data, GError **error)
{
    const CloneArgs *args = data;
    g_autofree char *uuid = g_uuid_string_random();
    g_autofree char *generation = g_uuid_string_random();
    GuestCall guest;
    g_autoptr(GuestFile) file = qemu_guest_call(call, args->vmid, &guest, error)
                                    ? guest_file_read(guest.cfs, NULL, args->vmid, error)
                                    : NULL;
    if (file == NULL) {
        return NULL;
    }
    GuestClone clone = {
        .vmid = args->newid,
        .node = args->target,
        .full = api_given(call, "full") ? args->full : !is_template(file),
        .snapshot = args->snapname,
        .storage = args->storage,
        .format = args->format,
        .kib_s = clone_limit(call, file, args),
        .identity = { args->name, args->description, uuid, generation, new_mac, call },
    };
    own_disks_warn(&guest);
    if (!replica_settle_own(guest.cfs, args->vmid, error)
        || !replica_abandon(guest.cfs, args->newid, error) || !guest_clone(&guest, &clone, error)) {
        return NULL;
    }
    if (args->pool != NULL) {
        qemu_set_pool(api_ops(call), args->newid, args->pool);
    }
    return q_json_node_null();
}

const ApiMethod api_qemu_clone = {
    .verb = API_POST,
    .path = "/nodes/{node}/qemu/{vmid}/clone",
    .doc = "Clone a VM or template.",
    .params = clone_params,
    .returns = API_UPID,
    .task = "qmclone",
    .task_id = "vmid",
    .access = "and(perm(/vms/{vmid}, VM.Clone), or(perm(/vms/{newid}, VM.Allocate), "
              "pool?perm(/pool/{pool}, VM.Allocate)))+",
    .on_node = "node",
    .as_root = true,
    .needs_quorum = true,
    .prepare = clone_prepare,
    .run = clone_run,
};

/* ------------------------------------------------------------------ template */

typedef struct {
    char *node;
    uint32_t vmid;
    char *disk;
} TemplateArgs;

static const ApiParam template_params[] = {
    QEMU_PARAM_NODE(TemplateArgs),
    QEMU_PARAM_VMID(TemplateArgs),
    API_PARAM(TemplateArgs, disk, API_STRING, .optional = true, .doc = "Only this disk."),
    { 0 },
};

static bool
template_prepare(ApiCall *call, const void *data, GError **error)
{
    const TemplateArgs *args = data;

    return qemu_check_exists(call, args->vmid, error)
           && (!guest_running(args->vmid)
               || q_set_error(error, Q_ERROR_BUSY,
                              "you can't convert a running VM to template: stop VM %u first",
                              args->vmid));
}

static JsonNode *
template_run(ApiCall *call, const void *data, GError **error)
{
    const TemplateArgs *args = data;
    GuestCall guest;

    return qemu_guest_call(call, args->vmid, &guest, error)
                   && guest_make_template(&guest, args->disk, error)
               ? q_json_node_null()
               : NULL;
}

const ApiMethod api_qemu_template = {
    .verb = API_POST,
    .path = "/nodes/{node}/qemu/{vmid}/template",
    .doc = "Convert a VM to a template, which cannot be started and allows linked clones.",
    .params = template_params,
    .returns = API_UPID,
    .task = "qmtemplate",
    .task_id = "vmid",
    .access = "perm(/vms/{vmid}, VM.Allocate)",
    .on_node = "node",
    .as_root = true,
    .needs_quorum = true,
    .prepare = template_prepare,
    .run = template_run,
};

/* ------------------------------------------------------------------ feature */

typedef struct {
    char *node;
    uint32_t vmid;
    char *feature;
    char *snapname;
} FeatureArgs;

static const ApiParam feature_params[] = {
    QEMU_PARAM_NODE(FeatureArgs),
    QEMU_PARAM_VMID(FeatureArgs),
    API_PARAM(FeatureArgs, feature, API_ENUM, API_VALUES("snapshot", "clone", "copy"),
              .doc = "Feature to check."),
    API_PARAM(FeatureArgs, snapname, API_STRING, .optional = true, .max_length = 40,
              .format = "pve-configid", .doc = "Check it for this snapshot."),
    { 0 },
};

static JsonNode *
feature_run(ApiCall *call, const void *data, GError **error)
{
    const FeatureArgs *args = data;
    CfsClient *cfs = api_cfs(call, error);
    g_autoptr(GuestFile) file = cfs != NULL ? guest_file_read(cfs, NULL, args->vmid, error) : NULL;
    g_autoptr(StorageSet) set = file != NULL ? storage_set_read(cfs, error) : NULL;
    StorageAbility ability = strcmp(args->feature, "snapshot") == 0 ? STORAGE_CAN_SNAPSHOT
                             : strcmp(args->feature, "clone") == 0  ? STORAGE_CAN_CLONE
                                                                    : STORAGE_CAN_COPY;
    bool can = true;

    if (set == NULL) {
        return NULL;
    }
    const GuestSection *section = args->snapname != NULL
                                      ? guest_config_snapshot(file->config, args->snapname)
                                      : guest_config_main(file->config);
    if (section == NULL) {
        api_status(error, Q_ERROR_NOT_FOUND, 500, "snapshot '%s' does not exist", args->snapname);
        return NULL;
    }
    g_autoptr(GPtrArray) images = guest_images(section);
    for (guint i = 0; i < images->len; i++) {
        const GuestImage *image = images->pdata[i];
        can = can && storage_can(set, image->volume, ability, args->snapname);
    }
    JsonObject *answer = json_object_new();
    JsonArray *nodes = json_array_new();
    json_array_add_string_element(nodes, call->node);
    json_object_set_int_member(answer, "hasFeature", can);
    json_object_set_array_member(answer, "nodes", nodes);
    return q_json_node_object(answer);
}

static const ApiColumn feature_columns[] = {
    { "hasFeature", API_BOOLEAN, .doc = "The disks support the feature." },
    { "nodes", API_STRINGS, .doc = "Nodes on which it is available." },
    { 0 },
};

static const ApiMethod feature = {
    .verb = API_GET,
    .path = "/nodes/{node}/qemu/{vmid}/feature",
    .doc = "Check whether a VM's disks support a feature.",
    .params = feature_params,
    .returns = API_OBJECT,
    .columns = feature_columns,
    .access = "perm(/vms/{vmid}, VM.Audit)",
    .on_node = "node",
    .as_root = true,
    .run = feature_run,
};

/* ------------------------------------------------------------------ import */

typedef struct {
    uint32_t vmid;
    char *source;
    char *storage;
    char *format;
    char *target_disk;
} ImportArgs;

static const ApiParam import_params[] = {
    QEMU_PARAM_VMID(ImportArgs),
    API_PARAM(ImportArgs, source, API_STRING, .doc = "File or volume to copy."),
    API_PARAM(ImportArgs, storage, API_STORAGE, .doc = "Target storage."),
    API_PARAM(ImportArgs, format, API_ENUM, .optional = true, API_VALUES("raw", "qcow2", "vmdk"),
              .doc = "Image format."),
    API_PARAM(ImportArgs, target_disk, API_STRING, API_NAME("target-disk"), .optional = true,
              .pattern = "(ide|sata|scsi|virtio)\\d+",
              .doc = "Drive to attach it as; by default it becomes an unused disk."),
    { 0 },
};

static JsonNode *
import_run(ApiCall *call, const void *data, GError **error)
{
    const ImportArgs *args = data;
    g_autofree char *here = g_get_current_dir();
    /* A file beside the one who types it; "nas:import/x" is a volume. */
    g_autofree char *source = args->source[0] == '/' || strchr(args->source, ':') != NULL
                                  ? g_strdup(args->source)
                                  : g_build_filename(here, args->source, NULL);
    GuestCall guest;

    g_autofree char *done = qemu_guest_call(call, args->vmid, &guest, error)
                                ? guest_import_disk(&guest, source, args->storage, args->format,
                                                    args->target_disk, error)
                                : NULL;
    return done != NULL ? q_json_node_string(done) : NULL;
}

const ApiMethod api_qemu_import = {
    .name = "qm_disk_import",
    .doc = "Copy an image into a new disk of a VM.",
    .params = import_params,
    .returns = API_STRING,
    .access = "root",
    .needs_quorum = true,
    .run = import_run,
};

const ApiMethod *const api_qemu_clone_methods[] = {
    &api_qemu_clone, &api_qemu_template, &feature, &api_qemu_import, NULL,
};
