#include <string.h>
#include "api/ha/ha_priv.h"
#include "api/qemu/qemu_priv.h"
#include "base/sorted.h"
#include "guest/core/drive.h"
#include "guest/core/mapping.h"
#include "guest/core/volumes.h"
#include "guest/migrate/migrate.h"
#include "replication/state/volumes.h"
#include "storage/config/state.h"

/* The look before a migration, in the shape that existing clients read. */

typedef struct {
    char *node;
    uint32_t vmid;
    char *target;
} CheckArgs;

static const ApiParam check_params[] = {
    QEMU_PARAM_NODE(CheckArgs),
    QEMU_PARAM_VMID(CheckArgs),
    API_PARAM(CheckArgs, target, API_NODE, .optional = true, .doc = "Check only this node."),
    { 0 },
};

typedef struct {
    ApiCall *call;
    CfsClient *cfs;
    StorageSet *set;
    const GuestFile *file;
    const char *sid;
    JsonArray *allowed;
    JsonObject *refused;
} Verdicts;

static void
add_storages(const GuestSection *section, GHashTable *ids)
{
    g_autoptr(GPtrArray) keys = guest_section_keys(section);

    for (guint i = 0; i < keys->len; i++) {
        const char *key = keys->pdata[i];
        g_autofree char *volume = strcmp(key, "vmstate") == 0 ? g_strdup(guest_get(section, key))
                                                              : guest_volume_of(section, key);

        if (volume != NULL && volume[0] != '/' && strchr(volume, ':') != NULL) {
            g_hash_table_add(ids, g_strndup(volume, strcspn(volume, ":")));
        }
    }
}

/* Of those that the guest has a volume on: @node has them not, or has lost them. */
static JsonArray *
unavailable_storages(const Verdicts *verdicts, const char *node)
{
    const GuestConfig *config = verdicts->file->config;
    g_autoptr(GHashTable) ids = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL);
    g_autoptr(GPtrArray) snapshots = guest_config_snapshots(config);
    g_autoptr(JsonObject) states = storage_states_read(verdicts->cfs, node);
    JsonArray *list = json_array_new();

    add_storages(guest_config_main(config), ids);
    add_storages(guest_config_pending(config), ids);
    for (guint i = 0; i < snapshots->len; i++) {
        add_storages(guest_config_snapshot(config, snapshots->pdata[i]), ids);
    }
    g_autoptr(GPtrArray) sorted = q_sorted_keys(ids);
    for (guint i = 0; i < sorted->len; i++) {
        if (!storage_available_on(verdicts->set, sorted->pdata[i], node, NULL)
            || !storage_state_check_readable(states, node, sorted->pdata[i], NULL)) {
            json_array_add_string_element(list, sorted->pdata[i]);
        }
    }
    return list;
}

/* Clients take a list that is there for a reason. @list (transfer full) */
static void
put_unless_empty(JsonObject *row, const char *name, JsonArray *list)
{
    if (json_array_get_length(list) > 0) {
        json_object_set_array_member(row, name, list);
    } else {
        json_array_unref(list);
    }
}

static void
add_verdict(const char *node, GPtrArray *reasons, gpointer data)
{
    Verdicts *verdicts = data;

    if (reasons->len == 0) {
        json_array_add_string_element(verdicts->allowed, node);
        return;
    }
    JsonObject *row = json_object_new();
    json_object_set_array_member(row, "reasons", q_json_strings(reasons));
    put_unless_empty(row, "unavailable_storages", unavailable_storages(verdicts, node));
    put_unless_empty(row, "blocking-ha-resources",
                     ha_move_blockers(verdicts->cfs, verdicts->sid, node));
    json_object_set_object_member(verdicts->refused, node, row);
}

static void
add_disk(const Verdicts *verdicts, const char *volume, bool cdrom, JsonArray *rows)
{
    g_autoptr(StorageVolume) found = storage_volume_stat(verdicts->set, volume, NULL);
    g_autofree char *use = guest_volume_use(verdicts->file->config, volume);
    JsonObject *row = json_object_new();

    json_object_set_string_member(row, "volid", volume);
    json_object_set_int_member(row, "size", found != NULL ? (int64_t)found->size_bytes : 0);
    json_object_set_int_member(row, "cdrom", cdrom);
    json_object_set_int_member(row, "is_unused", !cdrom && use == NULL);
    json_array_add_object_element(rows, row);
}

/* What has to be copied on the way, and media of this node, which cannot. */
static JsonArray *
local_disks(const Verdicts *verdicts)
{
    const GuestFile *file = verdicts->file;
    JsonArray *rows = json_array_new();
    g_autoptr(GPtrArray) volumes =
        replication_volumes(verdicts->set, file->config, file->vmid, true, NULL);
    g_autoptr(GPtrArray) drives = guest_drives(guest_config_main(file->config), NULL);

    for (guint i = 0; volumes != NULL && i < volumes->len; i++) {
        add_disk(verdicts, volumes->pdata[i], false, rows);
    }
    for (guint i = 0; drives != NULL && i < drives->len; i++) {
        const GuestDrive *drive = drives->pdata[i];
        const char *volume = guest_drive_file(drive);
        g_autofree char *id = g_strndup(volume, strcspn(volume, ":"));
        bool is_medium = drive->cdrom && !guest_drive_is_cloudinit(drive) && strchr(volume, ':');
        Storage *storage = is_medium ? storage_get(verdicts->set, id, NULL) : NULL;

        if (storage != NULL && !storage_is_shared(storage)) {
            add_disk(verdicts, volume, true, rows);
        }
    }
    return rows;
}

/* A device that is named by a mapping is not this node's alone. */
static void
put_devices(const GuestSection *section, JsonObject *answer)
{
    g_autoptr(GPtrArray) keys = guest_section_keys(section);
    g_autoptr(GPtrArray) devices = guest_local_devices(section);
    JsonArray *local = json_array_new(), *mapped = json_array_new();
    JsonObject *more = json_object_new();

    for (guint i = 0; i < keys->len; i++) {
        const char *key = keys->pdata[i];
        g_autofree char *name = guest_mapping_named(key, guest_get(section, key), NULL);

        if (name != NULL) {
            json_object_set_object_member(more, key, q_json_with_string("name", name));
            json_array_add_string_element(mapped, key);
        } else if (g_ptr_array_find_with_equal_func(devices, key, g_str_equal, NULL)) {
            json_array_add_string_element(local, key);
        }
    }
    json_object_set_array_member(answer, "local_resources", local);
    json_object_set_array_member(answer, "mapped-resources", mapped);
    json_object_set_object_member(answer, "mapped-resource-info", more);
}

static JsonNode *
check_run(ApiCall *call, const void *data, GError **error)
{
    const CheckArgs *args = data;
    CfsClient *cfs = api_cfs(call, error);
    g_autoptr(GuestFile) file = cfs != NULL ? guest_file_read(cfs, NULL, args->vmid, error) : NULL;
    g_autoptr(StorageSet) set = file != NULL ? storage_set_read(cfs, error) : NULL;
    g_autofree char *sid = g_strdup_printf("vm:%u", args->vmid);
    Verdicts verdicts = { call, cfs, set, file, sid, json_array_new(), json_object_new() };
    g_autoptr(JsonObject) answer = json_object_new();

    json_object_set_array_member(answer, "allowed_nodes", verdicts.allowed);
    json_object_set_object_member(answer, "not_allowed_nodes", verdicts.refused);
    if (set == NULL
        || !qemu_look_at_nodes(api_ops(call), file, args->target, NULL, NULL, false, add_verdict,
                               &verdicts, error)) {
        return NULL;
    }
    json_object_set_int_member(answer, "running", guest_running(args->vmid));
    json_object_set_int_member(answer, "has-dbus-vmstate", 0);
    json_object_set_array_member(answer, "local_disks", local_disks(&verdicts));
    put_devices(guest_config_main(file->config), answer);
    json_object_set_array_member(answer, "dependent-ha-resources", ha_kept_with(cfs, sid));
    return q_json_node_object(g_steal_pointer(&answer));
}

static const ApiColumn check_columns[] = {
    { "running", API_BOOLEAN, .doc = "The VM is running." },
    { "allowed_nodes", API_STRINGS, .optional = true, .doc = "Nodes that it can migrate to." },
    { "not_allowed_nodes", API_OBJECT, .optional = true,
      .doc = "Nodes that it cannot migrate to, with reasons, unavailable_storages and "
             "blocking-ha-resources." },
    { "local_disks", API_ROWS, .doc = "Disks that have to be copied, and media of this node." },
    { "local_resources", API_STRINGS, .doc = "Local devices that prevent the migration." },
    { "mapped-resources", API_STRINGS, .doc = "Mapped devices." },
    { "mapped-resource-info", API_OBJECT, .doc = "Details of the mapped devices." },
    { "dependent-ha-resources", API_STRINGS, .optional = true,
      .doc = "Resources that HA migrates together with it." },
    { "has-dbus-vmstate", API_BOOLEAN, .doc = "Its tracked connections can be migrated." },
    { 0 },
};

const ApiMethod api_qemu_migrate_check = {
    .verb = API_GET,
    .path = "/nodes/{node}/qemu/{vmid}/migrate",
    .doc = "Check the preconditions of a migration.",
    .params = check_params,
    .returns = API_OBJECT,
    .columns = check_columns,
    .access = "perm(/vms/{vmid}, VM.Migrate)",
    .on_node = "node",
    .as_root = true,
    .run = check_run,
};
