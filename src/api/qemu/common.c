#include <string.h>
#include "access/core/user_cfg.h"
#include "api/files.h"
#include "api/qemu/qemu_priv.h"
#include "api/sdn/methods.h"
#include "base/round_trip.h"
#include "cfs/client/datacenter.h"
#include "guest/core/confine_rule.h"
#include "guest/core/empty_value.h"
#include "guest/core/mapping.h"
#include "guest/core/drive.h"
#include "guest/core/cpu_model.h"
#include "guest/core/no_effect.h"
#include "guest/config/host.h"
#include "guest/core/qemu_args.h"
#include "guest/core/round_trip.h"
#include "guest/core/tags.h"
#include "guest/volume/disks.h"
#include "guest/power/state.h"
#include "storage/core/block_name.h"
#include "storage/core/type.h"
#include "storage/core/volume_id.h"
#include "storage/restic/core/name.h"

/* ------------------------------------------------------------------ keys as parameters */

static bool
describe(size_t n, ApiParam *param)
{
    const GuestKey *key = NULL;

    /* Keys that only operations write are no parameters. */
    for (const GuestKey *row = guest_keys; row->name != NULL; row++) {
        if (row->apply != GUEST_APPLY_INTERNAL && n-- == 0) {
            key = row;
            break;
        }
    }
    if (key == NULL) {
        return false;
    }
    static const ApiKind kinds[] = {
        [GUEST_BOOL] = API_BOOLEAN,  [GUEST_INT] = API_INTEGER,     [GUEST_NUMBER] = API_NUMBER,
        [GUEST_STRING] = API_STRING, [GUEST_PROPERTIES] = API_TEXT,
    };
    *param = (ApiParam){
        .field = key->name,
        .doc = key->doc,
        .kind = key->count > 0 ? API_FAMILY : kinds[key->type],
        .optional = true,
        .def = key->standard,
        .max_length = key->max_length,
        .pattern = key->pattern,
        .words = key->words,
        .properties = key->properties,
        .secret = strcmp(key->name, "cipassword") == 0,
    };
    if (key->pattern != NULL && guest_key_unset_by_empty(key)) {
        g_autofree char *or_empty = g_strdup_printf("(%s)?", key->pattern);

        param->pattern = g_intern_string(or_empty);
    }
    if (key->count > 0) {
        param->has_max = true;
        param->max = key->count - 1;
    } else if (key->min != 0 || key->max != 0) {
        param->has_min = param->has_max = true;
        param->min = key->min;
        param->max = key->max;
    }
    return true;
}

static bool
check_cpu(const char *value, GError **error)
{
    g_autoptr(QPropertyString) cpu =
        q_property_string_parse(guest_cpu_rows, value, Q_PROPERTY_STRICT, error);
    if (cpu == NULL) {
        return false;
    }
    const char *type = q_property_get(cpu, "cputype", NULL);
    g_auto(GStrv) flags = g_strsplit(q_property_get(cpu, "flags", ""), ";", -1);

    if (type != NULL && !g_str_has_prefix(type, "custom-") && !guest_cpu_model_is_arm(type)
        && !guest_cpu_model_exists(type)) {
        return q_set_error(error, Q_ERROR_INVALID, "cputype: there is no CPU model '%s'", type);
    }
    for (int i = 0; flags[i] != NULL; i++) {
        if (flags[i][0] != '\0' && !guest_cpu_flag_is_allowed(flags[i] + 1)) {
            return q_set_error(error, Q_ERROR_INVALID, "flags: flag '%s' cannot be set for a VM",
                               flags[i] + 1);
        }
    }
    return true;
}

static bool
check_key(const char *name, const char *value, GError **error)
{
    if (guest_value_unsets(name, value)) {
        return true;
    }
    const GuestKey *key = guest_key_find(name, NULL);
    g_autofree char *checked =
        key != NULL ? guest_key_check(key, value, Q_PROPERTY_STRICT, error) : NULL;

    if (key == NULL) {
        return q_set_error(error, Q_ERROR_INVALID, "unknown option");
    }
    if (checked == NULL) {
        return false;
    }
    /* A line of its own in the file: nothing else may begin there. */
    if (strcmp(name, "description") != 0 && strpbrk(value, "\r\n") != NULL) {
        return q_set_error(error, Q_ERROR_INVALID, "must be one line");
    }
    if (*value == '\0' && strcmp(name, "boot") != 0 && strcmp(name, "description") != 0
        && strcmp(name, "tags") != 0) {
        return q_set_error(error, Q_ERROR_INVALID, "is empty; use --delete %s to remove it", name);
    }
    /* A password is stored as its hash. A disk may still lack its storage: qm create --storage. */
    g_autofree char *stored = qemu_trim_value(key, checked);
    if (guest_key_is_disk(key)
            ? !q_line_round_trips(NULL, stored, error)
            : strcmp(name, "cipassword") != 0 && !guest_value_round_trips(name, stored, error)) {
        return false;
    }
    return strcmp(name, "cpu") != 0 || check_cpu(value, error);
}

/* Returns: (transfer full): the value of ide2 that the parameter `cdrom` stands for */
static char *
cdrom_drive(const char *cdrom)
{
    return strstr(cdrom, "media=") != NULL ? g_strdup(cdrom)
                                           : g_strconcat(cdrom, ",media=cdrom", NULL);
}

bool
qemu_check_cdrom(const char *name, const char *value, GError **error)
{
    g_autofree char *drive = cdrom_drive(value);

    return check_key("ide2", drive, error);
}

void
qemu_take_smp(GHashTable *keys, int64_t smp)
{
    if (smp > 0) {
        g_hash_table_insert(keys, g_strdup("sockets"), g_strdup_printf("%" G_GINT64_FORMAT, smp));
        g_hash_table_insert(keys, g_strdup("cores"), g_strdup("1"));
    }
}

const ApiSplice qemu_keys = { .describe = describe, .check = check_key };

bool
qemu_blame(ApiCall *call, GError **error, const char *key, const char *why)
{
    return ops_blame(api_ops(call), error, key, why);
}

bool
qemu_check_value(ApiCall *call, StorageSet *set, const char *key, const char *value, GError **error)
{
    const GuestKey *row = guest_key_find(key, NULL);
    g_autoptr(GError) cause = NULL;

    if (!guest_key_is_disk(row) || guest_disk_check(set, key, value, &cause)) {
        return true;
    }
    /* Not 404: to clients that would say that the guest is gone. */
    if (cause->code == Q_ERROR_INVALID || cause->code == Q_ERROR_NOT_FOUND) {
        return qemu_blame(call, error, key, cause->message);
    }
    g_propagate_prefixed_error(error, g_steal_pointer(&cause), "%s: ", key);
    return false;
}

bool
qemu_check_storage(ApiCall *call, const char *storage, GError **error)
{
    g_autoptr(StorageSet) set = api_read_storages(call, error);
    g_autoptr(GError) unknown = NULL;

    return set != NULL
           && (storage == NULL || storage_set_section(set, storage, &unknown) != NULL
               || api_blame(error, "storage", "%s", unknown->message));
}

/* ------------------------------------------------------------------ who may what */

bool
qemu_check_skiplock(ApiCall *call, bool skiplock, GError **error)
{
    return !skiplock || api_is_root(call)
           || api_status(error, Q_ERROR_DENIED, 403, "Only root may use this option.");
}

bool
qemu_check_space(ApiCall *call, const char *id, GError **error)
{
    g_autofree char *path = g_strdup_printf("/storage/%.*s", (int)strcspn(id, ":"), id);

    if (id[0] == '/') {
        return api_is_root(call)
               || q_set_error(error, Q_ERROR_DENIED,
                              "only root can allocate space at the path '%s'", id);
    }
    return api_require(call, "Datastore.AllocateSpace", error, "%s", path);
}

bool
qemu_check_state_space(ApiCall *call, uint32_t vmid, const char *storage, GError **error)
{
    CfsClient *cfs = api_cfs(call, error);
    g_autoptr(GuestFile) file = cfs != NULL ? guest_file_read(cfs, NULL, vmid, error) : NULL;
    g_autoptr(StorageSet) set = file != NULL ? storage_set_read(cfs, error) : NULL;
    g_autofree char *chosen =
        set != NULL ? guest_state_storage(set, guest_config_main(file->config), storage) : NULL;

    return chosen != NULL && qemu_check_space(call, chosen, error);
}

/* "STORAGE:32", "STORAGE:cloudinit", or a mistyped size, which is refused later with a hint */
static bool
is_new_volume(const VolumeId *id)
{
    return q_matches("[-+]?[0-9.]+[A-Za-z]{0,3}|cloudinit", volume_id_name(id));
}

static bool
check_volume(ApiCall *call, const char *file, GError **error)
{
    g_autoptr(VolumeId) id = file[0] != '/' ? volume_id_parse(file, NULL) : NULL;

    if (q_is_word_of("none cdrom", file)) {
        return true;
    }
    if (id == NULL) {
        return q_set_error(error, Q_ERROR_DENIED, "only root can use the path '%s' as a disk",
                           file);
    }
    if (is_new_volume(id)) {
        return qemu_check_space(call, file, error);
    }
    g_autofree char *storage = g_strdup_printf("/storage/%s", volume_id_storage(id));
    if (api_may(call, storage, "Datastore.AllocateSpace")
        || api_may(call, storage, "Datastore.Allocate")) {
        return true;
    }
    if (g_str_has_prefix(volume_id_name(id), "iso/") && api_may(call, storage, "Datastore.Audit")) {
        return true;
    }
    return api_denied(error, storage, "Datastore.AllocateSpace");
}

uint32_t
qemu_volume_owner(const char *volume)
{
    g_autoptr(VolumeId) id = volume_id_parse(volume, NULL);
    g_auto(FileVolume) file = { 0 };
    g_auto(BlockName) block = { 0 };

    if (id == NULL) {
        return 0;
    }
    if (file_volume_parse(volume_id_name(id), &file, NULL)) {
        return file.vmid;
    }
    uint32_t owner = 0;
    if (restic_volume_parse(volume_id_name(id), &owner, &(int64_t){ 0 }, NULL)) {
        return owner;
    }
    return block_name_parse(volume_id_name(id), &block, NULL) ? block.vmid : 0;
}

/* Another guest's image is another's data. */
static bool
check_owner(ApiCall *call, uint32_t vmid, const char *file, GError **error)
{
    uint32_t owner = qemu_volume_owner(file);

    if (owner == 0 || owner == vmid) {
        return true;
    }
    return api_require(call, "VM.Config.Disk", error, "/vms/%u", owner);
}

GPtrArray *
qemu_named_volumes(const char *name, const char *value)
{
    static const char *const disk[] = { "file", "import-from", NULL };
    static const char *const unused[] = { "file", NULL };
    static const char *const custom[] = { "meta", "network", "user", "vendor", NULL };
    const GuestKey *key = guest_key_find(name, NULL);
    const QPropertyRow *rows = key != NULL ? key->properties : NULL;
    const char *const *properties =
        rows == guest_disk_rows || rows == guest_efidisk_rows || rows == guest_tpm_rows ? disk
        : rows == guest_unused_rows                                                     ? unused
        : rows == guest_cicustom_rows                                                   ? custom
                                                                                        : NULL;
    g_autoptr(QPropertyString) string =
        properties != NULL && value != NULL
            ? q_property_string_parse(rows, value, Q_PROPERTY_LENIENT, NULL)
            : NULL;
    GPtrArray *volumes = g_ptr_array_new_with_free_func(g_free);

    for (size_t i = 0; string != NULL && properties[i] != NULL; i++) {
        const char *volume = q_property_get(string, properties[i], NULL);
        if (volume != NULL) {
            g_ptr_array_add(volumes, g_strdup(volume));
        }
    }
    return volumes;
}

static bool
is_lun(ApiCall *call, const VolumeId *id)
{
    CfsClient *cfs = api_cfs(call, NULL);
    g_autoptr(StorageSet) set = cfs != NULL ? storage_set_read(cfs, NULL) : NULL;
    const QSection *section =
        set != NULL ? storage_set_section(set, volume_id_storage(id), NULL) : NULL;

    return section != NULL && storage_type_of(section)->layout == STORAGE_LAYOUT_LUNS;
}

/* The host's own drive, and LUNs, whose names do not say whose data is on them: only who looks
 * after the one or the other gives them to a guest. */
static bool
check_unowned(ApiCall *call, const char *file, GError **error)
{
    g_autoptr(VolumeId) id = file[0] != '/' ? volume_id_parse(file, NULL) : NULL;

    if (strcmp(file, "cdrom") == 0) {
        return api_require(call, "Sys.Console", error, "/");
    }
    if (id == NULL || !is_lun(call, id)) {
        return true;
    }
    return api_require(call, "Datastore.Allocate", error, "/storage/%s", volume_id_storage(id));
}

/* Diverged data may be that of an earlier VM with the same ID, so its name proves no ownership. */
static bool
check_diverged(ApiCall *call, const char *volume, GError **error)
{
    if (!q_matches("vm-\\d+-diverged-.*", volume_own_name(volume))) {
        return true;
    }
    uint32_t owner = qemu_volume_owner(volume);
    CfsClient *cfs = api_cfs(call, NULL);
    g_autofree char *node = cfs != NULL ? guest_find_node(cfs, owner, NULL) : NULL;
    g_autoptr(GuestFile) file = node != NULL ? guest_file_read(cfs, node, owner, NULL) : NULL;
    g_autoptr(GPtrArray) owned = file != NULL ? guest_disks_owned(file->config, owner) : NULL;

    return (owned != NULL && g_ptr_array_find_with_equal_func(owned, volume, g_str_equal, NULL))
           || api_require(call, "Datastore.Allocate", error, "/storage/%.*s",
                          (int)strcspn(volume, ":"), volume);
}

/* Returns: the content types, as a list of words, that @volume may have in @value of @key */
static const char *
allowed_content(const GuestKey *key, const char *value, const char *volume)
{
    g_autoptr(QPropertyString) string =
        q_property_string_parse(key->properties, value, Q_PROPERTY_LENIENT, NULL);

    if (key->properties == guest_cicustom_rows) {
        return "snippets";
    }
    if (strcmp(q_property_get(string, "file", ""), volume) != 0) {
        return "images import iso"; /* import-from */
    }
    return q_property_get(string, "media", NULL) != NULL
                   && !q_matches(".*vm-\\d+-cloudinit(\\..*)?", volume)
               ? "images iso"
               : "images";
}

/* A name that no parser understands has no known owner, so it must not pass as ownerless. An upload
 * (ISO, import, backup) must not be used as a disk image: its header can name any file of the host.
 */
static bool
check_name(ApiCall *call, const char *name, const char *value, const char *volume, GError **error)
{
    g_autoptr(VolumeId) id = volume_id_parse(volume, NULL);
    g_auto(FileVolume) file = { 0 };
    g_auto(BlockName) block = { 0 };
    const GuestKey *key = guest_key_find(name, NULL);
    const char *allowed = allowed_content(key, value, volume);
    bool allocates = key->properties != guest_unused_rows && key->properties != guest_cicustom_rows;

    if (id == NULL || (allocates && is_new_volume(id))) {
        return true; /* no volume yet, or refused by check_volume() */
    }
    const char *content = file_volume_parse(volume_id_name(id), &file, NULL) ? file.content
                          : block_name_parse(volume_id_name(id), &block, NULL) || is_lun(call, id)
                              ? "images"
                              : NULL;
    if (content != NULL && q_is_word_of(allowed, content)) {
        return true;
    }
    g_autofree char *why =
        content == NULL
            ? g_strdup_printf("unable to parse volume name '%s'", volume_id_name(id))
            : g_strdup_printf("'%s' is not a %s", volume,
                              key->properties == guest_cicustom_rows ? "snippet" : "disk image");
    return qemu_blame(call, error, name, why);
}

/* (transfer full) (nullable): the ISO image that @value (nullable) attaches as a disk */
static char *
iso_as_disk(const char *name, const char *value)
{
    g_autoptr(GuestDrive) drive = value != NULL ? guest_drive_parse(name, value, NULL) : NULL;
    g_autoptr(VolumeId) id =
        drive != NULL && !drive->cdrom ? volume_id_parse(guest_drive_file(drive), NULL) : NULL;
    g_auto(FileVolume) file = { 0 };

    return id != NULL && file_volume_parse(volume_id_name(id), &file, NULL)
                   && strcmp(file.content, "iso") == 0
               ? g_strdup(guest_drive_file(drive))
               : NULL;
}

/* The VM can write to such an image, so it takes the privilege that uploading one takes. */
static bool
check_iso_disk(ApiCall *call, const char *name, const char *value, const char *present,
               GError **error)
{
    g_autofree char *iso = iso_as_disk(name, value);

    if (iso == NULL || g_strcmp0(value, present) == 0 || strstr(value, "media=") == NULL) {
        return true; /* without media=disk, the drive is refused later */
    }
    return api_require(call, "Datastore.AllocateTemplate", error, "/storage/%.*s",
                       (int)strcspn(iso, ":"), iso);
}

/* What the guest has there already, somebody gave it who may. */
static bool
check_volumes(ApiCall *call, uint32_t vmid, const char *name, const char *value,
              const char *present, GError **error)
{
    g_autoptr(GPtrArray) volumes = qemu_named_volumes(name, value);
    g_autoptr(GPtrArray) before = qemu_named_volumes(name, present);

    for (guint i = 0; i < volumes->len; i++) {
        const char *volume = volumes->pdata[i];
        if (!check_owner(call, vmid, volume, error) || !check_volume(call, volume, error)
            || (!g_ptr_array_find_with_equal_func(before, volume, g_str_equal, NULL)
                && !(check_unowned(call, volume, error) && check_diverged(call, volume, error)
                     && check_name(call, name, value, volume, error)))) {
            return false;
        }
    }
    return true;
}

/* One of @privileges ("A|B") on the guest, or on the pool (nullable) that it is made in. */
static bool
check_guest(ApiCall *call, uint32_t vmid, const char *pool, const char *privileges, GError **error)
{
    g_autofree char *path = g_strdup_printf("/vms/%u", vmid);
    g_autofree char *pool_path = pool != NULL ? g_strdup_printf("/pool/%s", pool) : NULL;
    g_auto(GStrv) each = g_strsplit(privileges, "|", -1);

    for (int i = 0; each[i] != NULL; i++) {
        if (api_may(call, path, each[i])
            || (pool_path != NULL && api_may(call, pool_path, each[i]))) {
            return true;
        }
    }
    return api_denied(error, path, privileges);
}

/* A cloud-init drive tells the guest who may log in: its own privilege, beside that of a CD. */
bool
qemu_check_drive(ApiCall *call, uint32_t vmid, const char *pool, const char *key, const char *value,
                 GError **error)
{
    g_autoptr(GuestDrive) drive = value != NULL ? guest_drive_parse(key, value, NULL) : NULL;
    bool cloudinit = drive != NULL
                     && (guest_drive_is_cloudinit(drive)
                         || q_matches("[^:/]+:cloudinit", guest_drive_file(drive)));
    bool cdrom = cloudinit || (drive != NULL && drive->cdrom);

    return check_guest(call, vmid, pool, cdrom ? "VM.Config.CDROM" : "VM.Config.Disk", error)
           && (!cloudinit || check_guest(call, vmid, pool, "VM.Config.Cloudinit", error));
}

bool
qemu_check_network(ApiCall *call, const char *value, GError **error)
{
    g_autoptr(QPropertyString) net =
        value != NULL ? q_property_string_parse(guest_net_rows, value, Q_PROPERTY_LENIENT, NULL)
                      : NULL;

    return net == NULL || api_sdn_check_nic(call, net, error);
}

bool
qemu_check_mapping(ApiCall *call, const char *key, const char *value, GError **error)
{
    const GuestMappingKind *kind = NULL;
    g_autofree char *name = guest_mapping_named(key, value, &kind);
    g_autofree char *path =
        name != NULL ? g_strdup_printf("/mapping/%s/%s", kind->name, name) : NULL;

    return path == NULL || api_may(call, path, "Mapping.Use")
           || api_denied(error, path, "Mapping.Use");
}

/* (transfer full) (nullable): the model of one's own that @value (nullable) of `cpu` names */
static char *
own_cpu_model(const char *value)
{
    g_autoptr(QPropertyString) cpu =
        value != NULL ? q_property_string_parse(guest_cpu_rows, value, Q_PROPERTY_LENIENT, NULL)
                      : NULL;
    const char *model = cpu != NULL ? q_property_get(cpu, "cputype", "") : "";

    return g_str_has_prefix(model, "custom-") ? g_strdup(model + strlen("custom-")) : NULL;
}

/* A model that the guest has already may stay. */
static bool
check_own_model(ApiCall *call, const char *value, const char *present, GError **error)
{
    g_autofree char *model = own_cpu_model(value), *before = own_cpu_model(present);
    g_autofree char *path = model != NULL ? g_strdup_printf("/mapping/cpu/%s", model) : NULL;

    return path == NULL || g_strcmp0(model, before) == 0 || api_may(call, path, "Mapping.Use")
           || api_denied(error, path, "Mapping.Use");
}

/* (transfer full): the tags of all guests, also of those that the caller does not see */
static char *
existing_tags(ApiCall *call)
{
    ClusterView *view = api_view(call, NULL);
    g_autoptr(GBytes) text = view != NULL ? view_text(view, ACCESS_ROOT, "vm") : NULL;
    gsize length = 0;
    const char *json = text != NULL ? g_bytes_get_data(text, &length) : "[]";
    g_autoptr(JsonNode) rows = q_json_parse(json, text != NULL ? (gssize)length : -1, NULL);
    JsonArray *guests = rows != NULL ? json_node_get_array(rows) : NULL;
    GString *tags = g_string_new(NULL);

    for (guint i = 0; guests != NULL && i < json_array_get_length(guests); i++) {
        JsonObject *guest = json_array_get_object_element(guests, i);
        g_string_append_printf(tags, "%s;", q_json_string(guest, "tags", ""));
    }
    return g_string_free(tags, FALSE);
}

static bool
check_tags(ApiCall *call, const char *before, const char *after, GError **error)
{
    if (api_may(call, "/", "Sys.Modify")) {
        return true;
    }
    g_autofree char *style = datacenter_get(api_cfs(call, NULL), "tag-style");
    g_autofree char *registered = datacenter_get(api_cfs(call, NULL), "registered-tags");
    g_autofree char *access = datacenter_get(api_cfs(call, NULL), "user-tag-access");
    bool by_use = access != NULL && strstr(access, "existing") != NULL;
    g_autofree char *existing = by_use ? existing_tags(call) : NULL;
    const GuestTagRules rules = { style, registered, access, existing };
    g_autofree char *tag = guest_tags_refused(before, after, &rules);

    return tag == NULL
           || q_set_error(error, Q_ERROR_DENIED,
                          "Permission check failed (/, Sys.Modify): only administrators can set or "
                          "remove the tag '%s'",
                          tag);
}

bool
qemu_uses_host_device(const char *name, const char *value)
{
    const GuestKey *key = guest_key_find(name, NULL);
    bool usb = key != NULL && key->properties == guest_usb_rows;

    if (key == NULL || value == NULL) {
        return false;
    }
    if (strcmp(key->name, "serial") == 0) {
        return strcmp(value, "socket") != 0;
    }
    if (strcmp(key->name, "parallel") == 0) {
        return true;
    }
    if (!usb && key->properties != guest_hostpci_rows) {
        return false;
    }
    g_autoptr(QPropertyString) device =
        q_property_string_parse(key->properties, value, Q_PROPERTY_LENIENT, NULL);
    const char *host = device != NULL ? q_property_get(device, "host", NULL) : value;
    return host != NULL && !(usb && g_ascii_strcasecmp(host, "spice") == 0);
}

bool
qemu_check_key(ApiCall *call, uint32_t vmid, const char *pool, const char *name, const char *value,
               const char *present, GError **error)
{
    const GuestKey *key = guest_key_find(name, NULL);

    if (api_is_root(call)) {
        return true;
    }
    if (key == NULL || key->privilege == NULL || qemu_uses_host_device(name, value)
        || qemu_uses_host_device(name, present)) {
        return q_set_error(error, Q_ERROR_DENIED, "only root can set '%s' config", name);
    }
    if (strcmp(name, "confine") == 0 && guest_confine_may_weaken(present, value)) {
        return q_set_error(error, Q_ERROR_DENIED, "only root can reduce the confinement of a VM");
    }
    /* Who deletes a disk acts on its volume; who deletes `cicustom` does nothing to the snippets.
     */
    const char *meant = value != NULL || key->properties == guest_cicustom_rows ? value : present;
    if (guest_key_is_disk(key) ? !qemu_check_drive(call, vmid, pool, name, meant, error)
                               : !check_guest(call, vmid, pool, key->privilege, error)) {
        return false;
    }
    /* Putting a CD in the place of a disk detaches that disk. */
    if (guest_key_is_disk(key) && value != NULL && present != NULL
        && !qemu_check_drive(call, vmid, pool, name, present, error)) {
        return false;
    }
    /* Memory is saved there in the guest's name. */
    g_autofree char *storage = value != NULL && strcmp(key->name, "vmstatestorage") == 0
                                   ? g_strdup_printf("/storage/%s", value)
                                   : NULL;
    if (storage != NULL && !api_require(call, "Datastore.AllocateSpace", error, "%s", storage)) {
        return false;
    }
    if (strcmp(key->name, "startup") == 0 && !api_require(call, "Sys.Modify", error, "/")) {
        return false;
    }
    return check_volumes(call, vmid, name, meant, present, error)
           && check_iso_disk(call, name, value, present, error)
           && qemu_check_mapping(call, name, value, error)
           && qemu_check_mapping(call, name, present, error)
           && (strcmp(key->name, "net") != 0 || qemu_check_network(call, value, error))
           && (strcmp(key->name, "cpu") != 0 || check_own_model(call, value, present, error))
           && (strcmp(key->name, "tags") != 0 || check_tags(call, present, value, error));
}

/* ------------------------------------------------------------------ values */

/* Only a drive for CDs can be empty. */
static void
complete_empty_drives(GHashTable *keys)
{
    GHashTableIter iter;
    gpointer name, value;

    g_hash_table_iter_init(&iter, keys);
    while (g_hash_table_iter_next(&iter, &name, &value)) {
        const GuestKey *key = guest_key_find(name, NULL);

        if (key != NULL && guest_key_is_disk(key) && strcmp(value, "none") == 0) {
            g_hash_table_iter_replace(&iter, g_strdup("none,media=cdrom"));
        }
    }
}

void
qemu_take_cdrom(GHashTable *keys, const char *cdrom)
{
    complete_empty_drives(keys);
    if (cdrom != NULL && !g_hash_table_contains(keys, "ide2")) {
        g_hash_table_insert(keys, g_strdup("ide2"), cdrom_drive(cdrom));
    }
}

/* ------------------------------------------------------------------ small things */

bool
qemu_guest_call(ApiCall *call, uint32_t vmid, GuestCall *guest, GError **error)
{
    bool is_connected = ops_guest_call(api_ops(call), vmid, guest, error);

    guest->requested = vmid != 0; /* a backup task has none, and may be a scheduled one */
    return is_connected;
}

bool
qemu_check_exists(ApiCall *call, uint32_t vmid, GError **error)
{
    g_autoptr(GuestFile) file = api_read_vm(call, vmid, error);

    return file != NULL;
}

JsonNode *
qemu_value_json(const char *name, const char *value)
{
    const GuestKey *key = guest_key_find(name, NULL);

    if (key != NULL && (key->type == GUEST_INT || key->type == GUEST_BOOL)) {
        return q_json_node_int(g_ascii_strtoll(value, NULL, 10));
    }
    if (key != NULL && key->type == GUEST_NUMBER) {
        return json_node_init_double(json_node_alloc(), g_ascii_strtod(value, NULL));
    }
    return q_json_node_string(strcmp(name, "cipassword") == 0 ? "**********" : value);
}

JsonObject *
qemu_config_json(const GuestSection *section)
{
    JsonObject *object = json_object_new();
    g_autoptr(GPtrArray) keys = guest_section_keys(section);

    for (guint i = 0; i < keys->len; i++) {
        const char *name = keys->pdata[i];

        json_object_set_member(object, name, qemu_value_json(name, guest_get(section, name)));
    }
    return object;
}

static bool
is_about(const char *message, GHashTable *keys)
{
    g_autofree char *key = g_strndup(message, strcspn(message, ":"));

    return g_hash_table_contains(keys, key);
}

void
qemu_report_no_effect(ApiCall *call, const GPtrArray *before, const GuestSection *section,
                      GHashTable *changed)
{
    g_autoptr(GPtrArray) messages = guest_no_effect(section);
    g_autoptr(GString) all = g_string_new(NULL);
    g_autofree char *cpu = g_hash_table_contains(changed, "cpu") ? guest_needed_cpu(section) : NULL;
    g_autoptr(GError) missing = NULL;

    if (cpu != NULL && !guest_host_check_cpu(cpu, &missing)) {
        g_ptr_array_add(messages, g_strdup_printf("cpu: prevents the start: %s", missing->message));
    }
    for (guint i = 0; i < messages->len; i++) {
        const char *message = messages->pdata[i];

        if (before == NULL || is_about(message, changed)
            || !g_ptr_array_find_with_equal_func((GPtrArray *)before, message, g_str_equal, NULL)) {
            g_string_append_printf(all, "%s%s", all->len > 0 ? "\n" : "", message);
        }
    }
    /* Terraform and Cluster API take a task that ends with WARNINGS for a failure. */
    if (all->len > 0 && call->is_task) {
        api_log(call, "%s", all->str);
    } else if (all->len > 0) {
        api_caution(call, all->str);
    }
}
