#include <string.h>
#include "api/call.h"
#include "api/files.h"
#include "api/qemu/qemu_priv.h"
#include "base/property_string.h"
#include "base/sorted.h"
#include "guest/device/cloudinit.h"
#include "guest/disk/cloudinit_update.h"

#define UPDATE_MS 120000
#define CLOUDINIT "/nodes/{node}/qemu/{vmid}/cloudinit"

typedef struct {
    char *node;
    uint32_t vmid;
    char *type;
} CloudArgs;

static const ApiParam cloud_params[] = { QEMU_PARAM_NODE(CloudArgs),
                                         QEMU_PARAM_VMID(CloudArgs),
                                         { 0 } };

/* ------------------------------------------------------------------ what has changed */

static const ApiColumn pending_columns[] = {
    { "key", API_STRING, .doc = "Key." },
    { "value", API_STRING, .optional = true, .doc = "Value in the current image." },
    { "pending", API_STRING, .optional = true, .doc = "Value in the next image." },
    { "delete", API_INTEGER, .optional = true, .doc = "1: the next image omits it." },
    { 0 },
};

static void
add_member(JsonObject *row, const char *member, const char *key, const char *value)
{
    if (value != NULL) {
        json_object_set_string_member(row, member,
                                      strcmp(key, "cipassword") == 0 ? "**********" : value);
    }
}

static JsonNode *
pending_run(ApiCall *call, const void *data, GError **error)
{
    const CloudArgs *args = data;
    g_autoptr(GuestFile) file = api_read_vm(call, args->vmid, error);
    g_autoptr(GHashTable) keys = g_hash_table_new(g_str_hash, g_str_equal);

    if (file == NULL) {
        return NULL;
    }
    const GuestSection *main = guest_config_main(file->config);
    const GuestSection *image = guest_config_cloudinit(file->config, true);
    const char *added = guest_get(image, "added");
    g_auto(GStrv) fresh = g_strsplit(added != NULL ? added : "", ",", -1);
    g_autoptr(GPtrArray) now = guest_section_keys(main);
    g_autoptr(GPtrArray) then = guest_section_keys(image);
    for (guint i = 0; i < now->len + then->len; i++) {
        char *key = i < now->len ? now->pdata[i] : then->pdata[i - now->len];
        if (guest_cloudinit_uses(key)) {
            g_hash_table_add(keys, key);
        }
    }
    g_autoptr(GPtrArray) names = q_sorted_keys(keys);
    JsonArray *rows = json_array_new();
    for (guint i = 0; i < names->len; i++) {
        const char *key = names->pdata[i];
        const char *present = guest_get(main, key), *old = guest_get(image, key);
        bool is_new = g_strv_contains((const char *const *)fresh, key);
        JsonObject *row = json_object_new();

        json_object_set_string_member(row, "key", key);
        add_member(row, "value", key, old != NULL ? old : is_new ? NULL : present);
        if (old != NULL || is_new) {
            add_member(row, "pending", key, present);
            if (present == NULL) {
                json_object_set_int_member(row, "delete", 1);
            }
        }
        json_array_add_object_element(rows, row);
    }
    return q_json_node_array(rows);
}

const ApiMethod api_qemu_cloudinit_pending = {
    .verb = API_GET,
    .path = CLOUDINIT,
    .doc = "Current and pending cloud-init values of a VM.",
    .params = cloud_params,
    .returns = API_ROWS,
    .columns = pending_columns,
    .access = "perm(/vms/{vmid}, VM.Audit)",
    .on_node = "node",
    .as_root = true,
    .run = pending_run,
};

/* ------------------------------------------------------------------ a new image */

/* The image is written in the guest's gate, which a daemon must never enter: a worker does it. */
static bool
update_in_worker(ApiCall *call, uint32_t vmid, GError **error)
{
    g_autofree char *id = g_strdup_printf("%u", vmid);
    g_autofree char *method = api_method_id(&api_qemu_cloudinit_update);
    g_autoptr(JsonObject) arguments = json_object_new();
    TaskSpec spec = { .type = "qmcloudinit",
                      .id = id,
                      .user = call->user,
                      .method = method,
                      .arguments = arguments,
                      .client = call->client };

    json_object_set_string_member(arguments, "node", call->node);
    json_object_set_int_member(arguments, "vmid", vmid);
    g_autofree char *upid = task_start(&spec, error);
    g_autofree char *status = upid != NULL ? task_wait(upid, UPDATE_MS, error) : NULL;
    if (status == NULL || strcmp(status, "OK") == 0 || g_str_has_prefix(status, "WARNINGS")) {
        return status != NULL;
    }
    return q_set_error(error, Q_ERROR_IO, "%s", status);
}

bool
qemu_update_cloudinit(ApiCall *call, uint32_t vmid, GError **error)
{
    GuestCall guest;

    if (!call->is_task && !call->is_cli) {
        return update_in_worker(call, vmid, error);
    }
    return qemu_guest_call(call, vmid, &guest, error) && guest_cloudinit_update(&guest, error);
}

static JsonNode *
update_run(ApiCall *call, const void *data, GError **error)
{
    const CloudArgs *args = data;

    return qemu_update_cloudinit(call, args->vmid, error) ? q_json_node_null() : NULL;
}

const ApiMethod api_qemu_cloudinit_update = {
    .verb = API_PUT,
    .path = CLOUDINIT,
    .doc = "Regenerate a VM's cloud-init image and insert it into its drive.",
    .params = cloud_params,
    .returns = API_NULL,
    .access = "perm(/vms/{vmid}, VM.Config.Cloudinit)",
    .on_node = "node",
    .as_root = true,
    .needs_quorum = true,
    .run = update_run,
};

/* ------------------------------------------------------------------ its texts */

static const ApiParam dump_params[] = {
    QEMU_PARAM_NODE(CloudArgs),
    QEMU_PARAM_VMID(CloudArgs),
    API_PARAM(CloudArgs, type, API_ENUM, API_VALUES("user", "network", "meta"),
              .doc = "Type of the file."),
    { 0 },
};

/* Who may only look is told no password; and in a text of one's own nobody knows where one is. */
static bool
hide_secrets(ApiCall *call, uint32_t vmid, GuestSection *section, GError **error)
{
    g_autofree char *path = g_strdup_printf("/vms/%u", vmid);
    g_autoptr(QPropertyString) custom = guest_get_properties(section, "cicustom", NULL);

    if (api_may(call, path, "VM.Config.Cloudinit")) {
        return true;
    }
    if (custom != NULL && q_property_get(custom, "user", NULL) != NULL) {
        return api_denied(error, path, "VM.Config.Cloudinit");
    }
    if (guest_get(section, "cipassword") != NULL) {
        guest_set(section, "cipassword", "**********");
    }
    return true;
}

static JsonNode *
dump_run(ApiCall *call, const void *data, GError **error)
{
    const CloudArgs *args = data;
    GuestCall guest;
    g_autoptr(GuestFile) file = qemu_guest_call(call, args->vmid, &guest, error)
                                    ? guest_file_read(guest.cfs, NULL, args->vmid, error)
                                    : NULL;
    GuestSection *section = file != NULL ? guest_config_main(file->config) : NULL;
    bool may =
        section != NULL
        && (strcmp(args->type, "user") != 0 || hide_secrets(call, args->vmid, section, error));
    g_autoptr(StorageSet) set = may ? storage_set_read(guest.cfs, error) : NULL;
    g_autofree char *text =
        set != NULL ? guest_cloudinit_show(&guest, set, section, args->type, error) : NULL;

    return text != NULL ? q_json_node_string(text) : NULL;
}

const ApiMethod api_qemu_cloudinit_dump = {
    .verb = API_GET,
    .path = CLOUDINIT "/dump",
    .doc = "Show a file of a VM's next cloud-init image.",
    .params = dump_params,
    .returns = API_STRING,
    .access = "perm(/vms/{vmid}, VM.Audit)",
    .on_node = "node",
    .as_root = true,
    .run = dump_run,
};

const ApiMethod *const api_qemu_cloudinit_methods[] = {
    &api_qemu_cloudinit_pending,
    &api_qemu_cloudinit_update,
    &api_qemu_cloudinit_dump,
    NULL,
};
