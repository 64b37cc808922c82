#include <string.h>
#include "api/await.h"
#include "api/files.h"
#include "api/replication/removal.h"
#include "api/storage/adopt.h"
#include "api/storage/approve.h"
#include "api/storage/restic.h"
#include "api/storage/site.h"
#include "api/storage/storage_priv.h"
#include "backup/ages.h"
#include "backup/origin.h"
#include "base/json_write.h"
#include "guest/effects.h"
#include "guest/config/file.h"
#include "guest/operation/stored.h"
#include "storage/durability.h"
#include "guest/volume/release.h"
#include "storage/core/storage_cfg.h"
#include "storage/core/storage_key.h"
#include "storage/core/volume_id.h"
#include "storage/medium.h"
#include "storage/restic/rehearsals.h"
#include "storage/storage.h"
#include "storage/upload.h"
#include "storage/volume/allocate.h"

/* Storages on a node: state, volumes. */

/* ------------------------------------------------------------------ state */

typedef struct {
    char *node;
    char *storage;
    char *content;
    bool enabled;
    char *target;
    bool format;
} StatusArgs;

static const ApiParam status_params[] = {
    API_PARAM(StatusArgs, node, API_NODE, .doc = "Name of the node."),
    API_PARAM(StatusArgs, storage, API_STORAGE, .optional = true, .doc = "Only this storage."),
    API_PARAM(StatusArgs, content, API_STRING, .optional = true,
              .format = "pve-storage-content-list", .doc = "Only storages for these contents."),
    API_PARAM(StatusArgs, enabled, API_BOOLEAN, .optional = true, .def = "0",
              .doc = "Only enabled storages."),
    API_PARAM(StatusArgs, target, API_NODE, .optional = true,
              .doc = "Only storages that this target node has too."),
    API_PARAM(StatusArgs, format, API_BOOLEAN, .optional = true, .def = "0",
              .doc = "Include the supported image formats."),
    { 0 },
};

static const ApiColumn status_columns[] = {
    { "storage", API_STRING, .doc = "Storage.", .title = "Name" },
    { "type", API_STRING, .doc = "Type." },
    { "content", API_STRING, .doc = "Allowed content types." },
    { "active", API_BOOLEAN, .optional = true, .doc = "The storage is active on this node." },
    { "read-only", API_BOOLEAN, .optional = true, .doc = "It can be read, but refuses writes." },
    { "why", API_STRING, .optional = true, .doc = "Why it is not active." },
    { "medium", API_STRING, .optional = true,
      .doc = "If its medium is not the recorded one: unmounted, other, not-shared or unproven." },
    { "since", API_INTEGER, .optional = true, .doc = "Since when it is not active.",
      .renderer = "timestamp" },
    { "enabled", API_BOOLEAN, .optional = true, .doc = "The storage is enabled." },
    { "shared", API_BOOLEAN, .optional = true, .doc = "The storage is shared by all nodes." },
    { "total", API_INTEGER, .optional = true, .doc = "Size.", .renderer = "bytes" },
    { "used", API_INTEGER, .optional = true, .doc = "Bytes in use.", .renderer = "bytes" },
    { "avail", API_INTEGER, .optional = true, .doc = "Bytes available.", .renderer = "bytes" },
    { "used_fraction", API_NUMBER, .optional = true, .doc = "Fraction in use.",
      .renderer = "fraction_as_percentage" },
    { "formats", API_OBJECT, .optional = true,
      .doc = "Formats of images: `default`, `supported`." },
    { "select_existing", API_BOOLEAN, .optional = true,
      .doc = "Images are created on the server, and only selected here." },
    { 0 },
};

static void
add_state(JsonObject *row, StorageSet *set, const char *id)
{
    Storage *storage = storage_get(set, id, NULL);
    StorageStatus status = { 0 };

    if (storage != NULL) {
        storage_status_known(storage, &status);
    }
    json_object_set_int_member(row, "active", status.active);
    json_object_set_int_member(row, "total", status.total_bytes);
    json_object_set_int_member(row, "used", status.used_bytes);
    json_object_set_int_member(row, "avail", status.avail_bytes);
    q_json_set_nonzero(row, "read-only", (bool)status.is_read_only);
    q_json_set_optional(row, "why", status.why);
    if (storage != NULL && storage_known_verdict(storage) > MEDIUM_NEW) {
        json_object_set_string_member(row, "medium",
                                      medium_verdict_name(storage_known_verdict(storage)));
    }
    if (status.lost_since_s > 0) {
        json_object_set_int_member(row, "since", status.lost_since_s);
    }
    if (status.total_bytes > 0) {
        json_object_set_double_member(row, "used_fraction",
                                      (double)status.used_bytes / status.total_bytes);
    }
    storage_status_clear(&status);
}

static JsonObject *
state_row(StorageSet *set, const QSection *section)
{
    JsonObject *row = json_object_new();
    g_auto(GStrv) content = storage_section_content(section);
    g_autofree char *contents = g_strjoinv(",", content);
    bool enabled = !storage_section_is_disabled(section);

    json_object_set_string_member(row, "storage", q_section_id(section));
    json_object_set_string_member(row, "type", q_section_type(section));
    json_object_set_string_member(row, "content", contents);
    json_object_set_int_member(row, "enabled", enabled);
    json_object_set_int_member(row, "shared", storage_section_is_shared(section));
    if (enabled) {
        add_state(row, set, q_section_id(section));
    } else {
        json_object_set_int_member(row, "active", 0);
    }
    return row;
}

static void
add_formats(JsonObject *row, const QSection *section)
{
    const StorageType *type = storage_type_find(q_section_type(section));
    g_autofree char *standard = storage_section_format(section);
    g_auto(GStrv) formats = g_strsplit(type->formats, " ", -1);

    if (formats[0] == NULL) { /* takes no images */
        return;
    }
    JsonObject *answer = json_object_new();
    json_object_set_string_member(answer, "default", standard);
    json_object_set_array_member(answer, "supported", q_json_strv(formats));
    json_object_set_object_member(row, "formats", answer);
    json_object_set_int_member(row, "select_existing", type->layout == STORAGE_LAYOUT_LUNS);
}

static bool
is_wanted(ApiCall *call, const StatusArgs *args, const QSection *section)
{
    g_autofree char *path = g_strdup_printf("/storage/%s", q_section_id(section));
    g_auto(GStrv) has = storage_section_content(section);
    g_auto(GStrv) wanted = q_split_list(args->content != NULL ? args->content : "");
    bool fits = args->content == NULL;

    for (int i = 0; wanted[i] != NULL; i++) {
        fits = fits || g_strv_contains((const char *const *)has, wanted[i]);
    }
    return fits && (args->storage == NULL || strcmp(args->storage, q_section_id(section)) == 0)
           && storage_section_is_on(section, call->node)
           && (args->target == NULL || storage_section_is_on(section, args->target))
           && (!args->enabled || !storage_section_is_disabled(section))
           && (api_may(call, path, "Datastore.Audit")
               || api_may(call, path, "Datastore.AllocateSpace"));
}

static JsonNode *
status_run(ApiCall *call, const void *data, GError **error)
{
    const StatusArgs *args = data;
    g_autoptr(StorageSet) set = api_read_storages(call, error);
    if (set == NULL
        || (args->storage != NULL && storage_set_section(set, args->storage, error) == NULL)) {
        return NULL;
    }
    g_autoptr(GPtrArray) ids = storage_set_ids(set);
    JsonArray *rows = json_array_new();

    for (guint i = 0; i < ids->len; i++) {
        const QSection *section = storage_set_section(set, ids->pdata[i], NULL);

        if (is_wanted(call, args, section)) {
            JsonObject *row = state_row(set, section);

            if (args->format) {
                add_formats(row, section);
            }
            json_array_add_object_element(rows, row);
        }
    }
    return q_json_node_array(rows);
}

const ApiMethod api_storage_status = {
    .verb = API_GET,
    .path = "/nodes/{node}/storage",
    .doc = "State of a node's storages.",
    .params = status_params,
    .returns = API_ROWS,
    .columns = status_columns,
    .access = "all+",
    .on_node = "node",
    .as_root = true,
    .run = status_run,
};

typedef struct {
    char *node;
    char *storage;
} OneArgs;

static const ApiParam one_params[] = {
    API_PARAM(OneArgs, node, API_NODE, .doc = "Name of the node."),
    API_PARAM(OneArgs, storage, API_STORAGE, .doc = "Storage."),
    { 0 },
};

static JsonNode *
one_run(ApiCall *call, const void *data, GError **error)
{
    const OneArgs *args = data;
    g_autoptr(StorageSet) set = api_read_storages(call, error);
    if (set == NULL) {
        return NULL;
    }
    const QSection *section = storage_set_section(set, args->storage, NULL);
    if (section == NULL) {
        /* The CSI plugin matches the first words, other clients the last. */
        q_set_error(error, Q_ERROR_NOT_FOUND, "No such storage: storage '%s' does not exist",
                    args->storage);
        return NULL;
    }
    return q_json_node_object(state_row(set, section));
}

const ApiMethod api_storage_one = {
    .verb = API_GET,
    .path = "/nodes/{node}/storage/{storage}/status",
    .doc = "State of a storage on a node.",
    .params = one_params,
    .returns = API_OBJECT,
    .columns = status_columns,
    .access = "any(/storage/{storage}, Datastore.Audit, Datastore.AllocateSpace)",
    .on_node = "node",
    .as_root = true,
    .run = one_run,
};

typedef struct {
    char *node;
    char *storage;
    char *volume;
} DurabilityArgs;

static const ApiParam durability_params[] = {
    API_PARAM(DurabilityArgs, node, API_NODE, .doc = "Name of the node."),
    API_PARAM(DurabilityArgs, storage, API_STORAGE, .doc = "Storage."),
    API_PARAM(DurabilityArgs, volume, API_STRING, .max_length = 256,
              .doc = "Name of a volume, which need not exist yet."),
    { 0 },
};

static const ApiColumn durability_columns[] = {
    { "durable", API_BOOLEAN, .doc = "No setting keeps a flush from reaching the disk." },
    { "reason", API_STRING, .optional = true, .doc = "The setting that does." },
    { 0 },
};

static JsonNode *
durability_run(ApiCall *call, const void *data, GError **error)
{
    const DurabilityArgs *args = data;
    g_autoptr(StorageSet) set = api_read_storages(call, error);
    g_autoptr(StorageDurability) durability = set != NULL ? storage_durability_new(set) : NULL;
    g_autofree char *volid = g_strconcat(args->storage, ":", args->volume, NULL);
    g_autofree char *reason = NULL;

    if (set == NULL || !storage_durability_check(durability, volid, &reason, error)) {
        return NULL;
    }
    JsonObject *row = q_json_with_int("durable", reason == NULL);
    q_json_set_optional(row, "reason", reason);
    return q_json_node_object(row);
}

static const ApiMethod api_storage_durability = {
    .verb = API_GET,
    .path = "/nodes/{node}/storage/{storage}/durability",
    .doc = "Whether flushed writes to a volume survive a power loss.",
    .params = durability_params,
    .returns = API_OBJECT,
    .columns = durability_columns,
    .access = "any(/storage/{storage}, Datastore.Audit, Datastore.AllocateSpace)",
    .on_node = "node",
    .as_root = true,
    .run = durability_run,
};

/* ------------------------------------------------------------------ volumes */

typedef struct {
    char *node;
    char *storage;
    char *content;
    uint32_t vmid;
} ContentArgs;

static const ApiParam content_params[] = {
    API_PARAM(ContentArgs, node, API_NODE, .doc = "Name of the node."),
    API_PARAM(ContentArgs, storage, API_STORAGE, .doc = "Storage."),
    API_PARAM(ContentArgs, content, API_STRING, .optional = true, .format = "pve-storage-content",
              .doc = "Only this content."),
    API_PARAM(ContentArgs, vmid, API_VMID, .optional = true, .doc = "Only this VM's."),
    { 0 },
};

static const ApiColumn content_columns[] = {
    { "volid", API_STRING, .doc = "Volume.", .title = "Volid" },
    { "format", API_STRING, .doc = "Format.", .title = "Format" },
    { "content", API_STRING, .optional = true, .doc = "Content type.", .title = "Type" },
    { "size", API_INTEGER, .doc = "Bytes.", .title = "Size", .renderer = "bytes" },
    { "vmid", API_INTEGER, .optional = true, .doc = "Owner.", .title = "VMID" },
    { "used", API_INTEGER, .optional = true, .doc = "Bytes on the storage.", .renderer = "bytes" },
    { "ctime", API_INTEGER, .optional = true, .doc = "Creation time.", .renderer = "timestamp" },
    { "parent", API_STRING, .optional = true, .doc = "Image that it is based on." },
    { "notes", API_STRING, .optional = true, .doc = "Notes of a backup." },
    { "protected", API_BOOLEAN, .optional = true, .doc = "It cannot be deleted." },
    { "owner", API_STRING, .optional = true,
      .doc = "Whose retention applies to a backup: job:ID, manual, unknown, or cluster:ID for "
             "another cluster." },
    { "other-vm", API_BOOLEAN, .optional = true,
      .doc = "The backup is not of the VM that has its ID now, but of an earlier one, or of "
             "another cluster's." },
    { "subtype", API_STRING, .optional = true, .doc = "qemu, for a backup on a restic storage." },
    { "rehearsal", API_OBJECT, .optional = true,
      .doc = "If the VM's last rehearsal used this backup: `state` (ok or failed), `time` and "
             "`upid`." },
    { "encrypted", API_STRING, .optional = true, .doc = "1 if the backup is encrypted." },
    { "suspect", API_BOOLEAN, .optional = true,
      .doc = "The backup may lack a change, which a later comparison has found." },
    { "verification", API_OBJECT, .optional = true,
      .doc = "The last verification of its repository: `state` (ok or failed) and `upid`." },
    { 0 },
};

/* Clients of Proxmox VE compare the size of an image to import with that of its download. */
static bool
adjust_size(StorageSet *set, StorageVolume *volume, GError **error)
{
    return strcmp(volume->content, "import") != 0
           || storage_upload_size(set, volume->volid, &volume->size_bytes, error);
}

static JsonObject *
volume_json(const StorageVolume *volume)
{
    JsonObject *row = json_object_new();

    json_object_set_string_member(row, "volid", volume->volid);
    json_object_set_string_member(row, "content", volume->content);
    json_object_set_string_member(row, "format", volume->format);
    json_object_set_int_member(row, "size", volume->size_bytes);
    json_object_set_int_member(row, "used", volume->used_bytes);
    json_object_set_int_member(row, "ctime", volume->ctime_s);
    q_json_set_nonzero(row, "vmid", volume->vmid);
    q_json_set_optional(row, "parent", volume->parent);
    q_json_set_optional(row, "notes", volume->notes);
    q_json_set_nonzero(row, "protected", volume->is_protected);
    api_storage_describe_restic(volume, row);
    return row;
}

/* Guests' disks and backups, and what is written beside them, are for who has to do with the guest,
 * or with the whole storage. */
bool
api_storage_may_see(ApiCall *call, const StorageVolume *volume)
{
    static const char *const any[] = { "VM.Audit", "VM.Config.Disk", "VM.Backup" };
    g_autofree char *guest = g_strdup_printf("/vms/%u", volume->vmid);
    bool may = volume->vmid == 0;

    for (size_t i = 0; !may && i < G_N_ELEMENTS(any); i++) {
        may = api_may(call, guest, any[i]);
    }
    return may;
}

/* @id: of a storage, or of one of its volumes */
bool
api_storage_may_see_all(ApiCall *call, const char *id)
{
    g_autofree char *storage = g_strdup_printf("/storage/%.*s", (int)strcspn(id, ":"), id);

    return api_may(call, storage, "Datastore.Allocate");
}

static JsonNode *
content_run(ApiCall *call, const void *data, GError **error)
{
    const ContentArgs *args = data;
    g_autoptr(StorageSet) set = api_read_storages(call, error);
    Storage *storage = set != NULL ? storage_get(set, args->storage, error) : NULL;
    g_autoptr(GPtrArray) volumes =
        storage != NULL ? storage_list(storage, args->content, args->vmid, error) : NULL;
    if (volumes == NULL) {
        return NULL;
    }
    for (guint i = volumes->len; i-- > 0;) {
        g_autoptr(GError) cause = NULL;

        if (adjust_size(set, volumes->pdata[i], &cause)) {
            continue;
        }
        if (!g_error_matches(cause, Q_ERROR, Q_ERROR_NOT_FOUND)) {
            q_propagate_error(error, &cause);
            return NULL;
        }
        g_ptr_array_remove_index(volumes, i); /* deleted since it was listed */
    }
    g_autoptr(BackupOrigins) origins =
        storage_has_content(storage, "backup") ? backup_origins_new(
            api_cfs(call, NULL), set, storage_set_section(set, args->storage, NULL), NULL)
                                               : NULL;
    JsonArray *rows = json_array_new();
    bool all =
        api_storage_may_see_all(call, args->storage); /* once: the storage may be in many pools */
    for (guint i = 0; i < volumes->len; i++) {
        if (all || api_storage_may_see(call, volumes->pdata[i])) {
            JsonObject *row = volume_json(volumes->pdata[i]);

            backup_origins_describe(origins, volumes->pdata[i], row);
            json_array_add_object_element(rows, row);
        }
    }
    if (strcmp(storage_type(storage), "restic") == 0) {
        restic_rehearsals_describe(args->storage, rows);
    }
    return q_json_node_array(rows);
}

const ApiMethod api_storage_content = {
    .verb = API_GET,
    .path = "/nodes/{node}/storage/{storage}/content",
    .doc = "Volumes of a storage.",
    .params = content_params,
    .returns = API_ROWS,
    .columns = content_columns,
    .access = "any(/storage/{storage}, Datastore.Audit, Datastore.AllocateSpace)",
    .on_node = "node",
    .as_root = true,
    .run = content_run,
};

/* ------------------------------------------------------------------ alloc */

typedef struct {
    char *node;
    char *storage;
    uint32_t vmid;
    char *filename;
    char *size;
    char *format;
} AllocArgs;

static const ApiParam alloc_params[] = {
    API_PARAM(AllocArgs, node, API_NODE, .doc = "Node on which to create it."),
    API_PARAM(AllocArgs, storage, API_STORAGE, .doc = "Storage."),
    API_PARAM(AllocArgs, vmid, API_VMID, .doc = "Owner."),
    API_PARAM(AllocArgs, filename, API_STRING, .doc = "Name; empty: the next free one."),
    API_PARAM(AllocArgs, size, API_STRING, .pattern = "\\d+[MG]?",
              .doc = "Size in KiB, or with M, G."),
    API_PARAM(AllocArgs, format, API_ENUM, .optional = true,
              API_VALUES("raw", "qcow2", "subvol", "vmdk"), .doc = "Format."),
    { 0 },
};

/* KiB unless a unit says otherwise; what does not fit is refused, and 0 except for a folder. */
static bool
parse_alloc_size(const char *text, bool is_folder, uint64_t *bytes)
{
    size_t length = strlen(text);
    int shift = g_str_has_suffix(text, "G") ? 30 : g_str_has_suffix(text, "M") ? 20 : 10;
    g_autofree char *digits = g_strndup(text, shift == 10 ? length : length - 1);
    guint64 number;

    if (!g_ascii_string_to_unsigned(digits, 10, is_folder ? 0 : 1, (guint64)1 << (57 - shift),
                                    &number, NULL)) {
        return false;
    }
    *bytes = number << shift;
    return true;
}

static char *
format_of_name(const char *name)
{
    const char *dot = strrchr(name, '.');

    return dot != NULL ? g_strdup(dot + 1) : NULL;
}

static JsonNode *
alloc_run(ApiCall *call, const void *data, GError **error)
{
    const AllocArgs *args = data;
    CfsClient *cfs = api_cfs(call, error);
    g_autoptr(StorageSet) set = cfs != NULL ? storage_set_read(cfs, error) : NULL;
    const char *name = args->filename[0] != '\0' ? args->filename : NULL;
    g_autofree char *by_name = name != NULL ? format_of_name(name) : NULL;
    const char *format = args->format != NULL ? args->format : by_name;
    uint64_t bytes;

    if (set == NULL) {
        return NULL;
    }
    if (!parse_alloc_size(args->size, g_strcmp0(format, "subvol") == 0, &bytes)) {
        api_blame(error, "size", "'%s' is not a valid volume size", args->size);
        return NULL;
    }
    g_autofree char *volid =
        storage_alloc(set, cfs, args->storage, args->vmid, name, format, bytes, error);
    return volid != NULL ? q_json_node_string(volid) : NULL;
}

const ApiMethod api_storage_alloc = {
    .verb = API_POST,
    .path = "/nodes/{node}/storage/{storage}/content",
    .doc = "Create an empty disk image.",
    .params = alloc_params,
    .returns = API_STRING,
    .access = "perm(/storage/{storage}, Datastore.AllocateSpace)",
    .on_node = "node",
    .as_root = true,
    .needs_quorum = true,
    .run = alloc_run,
};

/* ------------------------------------------------------------------ one volume */

typedef struct {
    char *node;
    char *storage;
    char *volume;
    int64_t delay;
    bool force;
} VolumeArgs;

static const ApiParam volume_params[] = {
    API_PARAM(VolumeArgs, node, API_NODE, .doc = "Name of the node."),
    API_PARAM(VolumeArgs, storage, API_STORAGE, .optional = true,
              .doc = "Storage, if the volume names none."),
    API_PARAM(VolumeArgs, volume, API_STRING, .doc = "Volume id, STORAGE:VOLUME."),
    { 0 },
};

char *
api_storage_volid(const char *storage, const char *volume, GError **error)
{
    if (strchr(volume, ':') == NULL && storage != NULL) {
        return g_strdup_printf("%s:%s", storage, volume);
    }
    g_autoptr(VolumeId) id = volume_id_parse(volume, error);
    if (id == NULL) {
        return NULL;
    }
    if (storage != NULL && strcmp(storage, volume_id_storage(id)) != 0) {
        api_blame(error, "storage", "storage ID missmatch (%s != %s)", storage,
                  volume_id_storage(id));
        return NULL;
    }
    return g_strdup(volume);
}

static char *
full_volid(const VolumeArgs *args, GError **error)
{
    return api_storage_volid(args->storage, args->volume, error);
}

bool
api_storage_may(ApiCall *call, const char *volid, const char *privilege, GError **error)
{
    g_autoptr(VolumeId) id = volume_id_parse(volid, error);
    g_autofree char *path =
        id != NULL ? g_strdup_printf("/storage/%s", volume_id_storage(id)) : NULL;

    return id != NULL && (api_may(call, path, privilege) || api_denied(error, path, privilege));
}

/* A storage that is not mounted has no files, but its volumes must not be reported as deleted. */
static StorageVolume *
find_volume(StorageSet *set, const char *volid, GError **error)
{
    g_autoptr(GError) cause = NULL;
    StorageVolume *volume = storage_volume_stat(set, volid, &cause);

    if (volume != NULL) {
        return volume;
    }
    g_autofree char *id = g_strndup(volid, strcspn(volid, ":"));
    Storage *storage = storage_get(set, id, NULL);
    if (storage == NULL || !g_error_matches(cause, Q_ERROR, Q_ERROR_NOT_FOUND)) {
        q_propagate_error(error, &cause);
        return NULL;
    }
    return storage_activate(storage, error) ? storage_volume_stat(set, volid, error) : NULL;
}

static JsonNode *
volume_run(ApiCall *call, const void *data, GError **error)
{
    CfsClient *cfs = api_cfs(call, error);
    g_autofree char *volid = cfs != NULL ? full_volid(data, error) : NULL;
    g_autoptr(StorageSet) set = volid != NULL ? storage_set_read(cfs, error) : NULL;

    if (set == NULL || !api_storage_may(call, volid, "Datastore.Audit", error)) {
        return NULL;
    }
    g_autoptr(StorageVolume) volume = find_volume(set, volid, error);
    if (volume != NULL && !api_storage_may_see_all(call, volid)
        && !api_storage_may_see(call, volume)) {
        q_set_error(error, Q_ERROR_DENIED, "Permission check failed (/vms/%u, VM.Audit)",
                    volume->vmid);
        return NULL;
    }
    g_autofree char *path =
        volume != NULL ? storage_path(set, volid, NULL, NULL, NULL, error) : NULL;
    if (path == NULL || !adjust_size(set, volume, error)) {
        return NULL;
    }
    JsonObject *answer = volume_json(volume);
    json_object_set_string_member(answer, "path", path);
    return q_json_node_object(answer);
}

static const ApiColumn volume_columns[] = {
    { "path", API_STRING, .doc = "Path on the node." },
    { "size", API_INTEGER, .renderer = "bytes", .doc = "Virtual size in bytes." },
    { "used", API_INTEGER, .renderer = "bytes", .doc = "Bytes used on the storage." },
    { "format", API_STRING, .doc = "Image format." },
    { "notes", API_STRING, .optional = true, .doc = "Free-form description." },
    { "protected", API_BOOLEAN, .optional = true, .doc = "Protected from deletion." },
    { 0 },
};

const ApiMethod api_storage_volume = {
    .verb = API_GET,
    .path = "/nodes/{node}/storage/{storage}/content/{volume}",
    .doc = "Attributes of a volume.",
    .params = volume_params,
    .returns = API_OBJECT,
    .columns = volume_columns,
    .access = "all+",
    .on_node = "node",
    .as_root = true,
    .run = volume_run,
};

enum { OWNER_LOCK_MS = 10000 };

static const ApiParam free_params[] = {
    API_PARAM(VolumeArgs, node, API_NODE, .doc = "Node on which it is deleted."),
    API_PARAM(VolumeArgs, storage, API_STORAGE, .optional = true,
              .doc = "Storage, if the volume names none."),
    API_PARAM(VolumeArgs, volume, API_STRING, .doc = "Volume id, STORAGE:VOLUME."),
    API_PARAM(VolumeArgs, delay, API_INTEGER, .optional = true, API_MIN(1), API_MAX(30),
              .doc = "Seconds to wait for the end of the task."),
    API_PARAM_FORCE_REMOVAL(VolumeArgs),
    { 0 },
};

static bool
check_unused(ApiCall *call, const VolumeArgs *args, StorageSet *set, const char *volid,
             GError **error)
{
    CfsClient *cfs = api_cfs(call, NULL);
    g_autofree char *warning = NULL;
    uint32_t vmid = 0;
    g_autofree char *path = storage_path(set, volid, NULL, &vmid, NULL, error);
    bool unused =
        path != NULL
        && volume_release_check_one(&(VolumeRelease){ .set = set, .cfs = cfs }, volid, error)
        && (vmid == 0 || removal_check_volume(cfs, set, vmid, volid, args->force, &warning, error));

    if (unused && warning != NULL && call->is_task) {
        api_caution(call, warning);
    }
    return unused;
}

static bool
free_prepare(ApiCall *call, const void *data, GError **error)
{
    CfsClient *cfs = api_cfs(call, error);
    g_autofree char *volid = cfs != NULL ? full_volid(data, error) : NULL;
    g_autoptr(StorageSet) set = volid != NULL ? storage_set_read(cfs, error) : NULL;

    if (set == NULL || !api_storage_may(call, volid, "Datastore.Allocate", error)
        || !check_unused(call, data, set, volid, error)) {
        return false;
    }
    g_autoptr(VolumeId) id = volume_id_parse(volid, NULL);
    api_set_task(call, NULL, volume_id_storage(id)); /* a volume's name is no task id */
    return true;
}

static JsonNode *
free_started(ApiCall *call, const void *data, const char *upid, GError **error)
{
    return api_await_task(upid, ((const VolumeArgs *)data)->delay, error);
}

/* A task that moves, clones or imports a disk holds this lock while it fills a volume that no
 * configuration names yet. @lock: (out): stays NULL if the volume is not the disk of a VM */
static bool
lock_owner(ApiCall *call, StorageSet *set, const char *volid, Operation **lock, GError **error)
{
    uint32_t vmid = 0;
    g_autofree char *content = NULL;
    g_autofree char *path = storage_path(set, volid, NULL, &vmid, &content, error);

    if (path == NULL || vmid == 0 || g_strcmp0(content, "images") != 0) {
        return path != NULL;
    }
    GuestCall guest = { api_cfs(call, NULL), vmid, .undo = &guest_effects, .say = ops_say,
                        .data = api_ops(call) };
    *lock = operation_begin_within(&guest, OPERATION_CLEANUP, OWNER_LOCK_MS, error);
    return (*lock != NULL && operation_check_unreserved(guest.cfs, set, vmid, volid, error))
           || q_prefix_error(error, "cannot delete '%s' while a task of VM %u runs: ", volid, vmid);
}

static JsonNode *
free_run(ApiCall *call, const void *data, GError **error)
{
    CfsClient *cfs = api_cfs(call, error);
    g_autofree char *volid = cfs != NULL ? full_volid(data, error) : NULL;
    g_autoptr(StorageSet) set = volid != NULL ? storage_set_read(cfs, error) : NULL;
    g_autoptr(Operation) lock = NULL;

    if (set == NULL || !lock_owner(call, set, volid, &lock, error)
        || !check_unused(call, data, set, volid, error)) {
        return NULL;
    }
    g_autoptr(StorageVolume) backup =
        strstr(volid, ":backup/") != NULL ? storage_volume_stat(set, volid, NULL) : NULL;
    g_autoptr(GError) stale = NULL;
    if (!guest_free_volume(set, cfs, 0, volid, error)) {
        return NULL;
    }
    api_log(call, "Removed volume '%s'", volid);
    if (backup != NULL && !backup_age_correct(cfs, set, backup, &stale)) {
        api_warn(call, "VM %u may still count as backed up: %s", backup->vmid, stale->message);
    }
    return q_json_node_null();
}

const ApiMethod api_storage_free = {
    .verb = API_DELETE,
    .path = "/nodes/{node}/storage/{storage}/content/{volume}",
    .doc = "Delete a volume.",
    .params = free_params,
    .returns = API_UPID,
    .task = "imgdel",
    .access = "all+",
    .on_node = "node",
    .as_root = true,
    .needs_quorum = true,
    .prepare = free_prepare,
    .started = free_started,
    .run = free_run,
};

/* ------------------------------------------------------------------ path */

typedef struct {
    char *volume;
} PathArgs;

static const ApiParam path_params[] = {
    API_PARAM(PathArgs, volume, API_STRING, .doc = "Volume id, STORAGE:VOLUME."),
    { 0 },
};

static JsonNode *
path_run(ApiCall *call, const void *data, GError **error)
{
    const PathArgs *args = data;
    g_autoptr(StorageSet) set = api_read_storages(call, error);
    g_autofree char *path =
        set != NULL ? storage_path(set, args->volume, NULL, NULL, NULL, error) : NULL;

    return path != NULL ? q_json_node_string(path) : NULL;
}

const ApiMethod api_storage_path = {
    .name = "pvesm_path",
    .doc = "Print the path of a volume.",
    .params = path_params,
    .returns = API_STRING,
    .access = "root",
    .run = path_run,
};

/* clang-format off */
const ApiMethod *const api_storage_methods[] = {
    API_SECTION_METHODS(api_storages), &api_storage_status,
    &api_storage_one,           &api_storage_durability,
    &api_storage_content,       &api_storage_alloc,
    &api_storage_volume,        &api_storage_free,
    &api_storage_path,          &api_storage_upload,
    &api_storage_upload_target, &api_storage_parts,
    &api_storage_mark,          &api_storage_copy,
    &api_storage_download,      &api_storage_url_metadata,
    &api_storage_prune_list,    &api_storage_prune,
    &api_storage_prune_command, &api_storage_scan_index,
    &api_storage_scan_nfs,      &api_storage_scan_iscsi,
    &api_storage_scan_lvm,      &api_storage_scan_lvmthin,
    &api_storage_scan_zfs,      &api_storage_scan_cifs,
    &api_storage_export,        &api_storage_import,
    &api_storage_api_version,   &api_storage_extract_config,
    &api_storage_types,         &api_storage_verify,
    &api_storage_compact,       &api_storage_sync,
    &api_storage_recover,       &api_storage_adopt,
    &api_storage_approve,       &api_storage_reclaim,
    NULL,
};
/* clang-format on */
