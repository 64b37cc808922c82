#include <string.h>
#include "api/qemu/qemu_priv.h"
#include "guest/core/drive.h"
#include "guest/operation/operation.h"
#include "guest/qemu/changes.h"
#include "guest/migrate/handover.h"

/* The target's side of guest/migrate/bitmaps.c. */

enum { LOCK_WAIT_MS = 5000 };

typedef struct {
    char *node;
    uint32_t vmid;
    char *id;
    char *step;
    char **volumes;
    char *data;
    int64_t offset;
    char *name;
    char *mark;
    int64_t changed;
} BitmapsArgs;

static const char *const step_names[] = { "marks", "append", "merge", "store", "end", NULL };

static const ApiParam bitmaps_params[] = {
    QEMU_PARAM_NODE(BitmapsArgs),
    QEMU_PARAM_VMID(BitmapsArgs),
    API_PARAM(BitmapsArgs, id, API_STRING, .pattern = "[0-9a-f-]{36}",
              .doc = "ID of the migration."),
    API_PARAM(BitmapsArgs, step, API_ENUM, .values = step_names,
              .doc = "marks: identify the images of a stopped VM; append: receive a piece of a "
                     "bitmap; merge, store: give it to the running or stopped VM; end: no more "
                     "follow."),
    API_PARAM(BitmapsArgs, volumes, API_ARRAY, .optional = true, .doc = "For marks: the volumes."),
    API_PARAM(BitmapsArgs, data, API_STRING, .optional = true, .max_length = 384 * 1024,
              .secret = true, .doc = "For append: the piece, in base64."),
    API_PARAM(BitmapsArgs, offset, API_INTEGER, .optional = true, API_MIN(0), .def = "0",
              .doc = "For append: its offset in bytes."),
    API_PARAM(BitmapsArgs, name, API_STRING, .optional = true, .pattern = TRACKING_NAME_PATTERN,
              .doc = "For merge and store: the bitmap's name."),
    API_PARAM(BitmapsArgs, mark, API_STRING, .optional = true, .pattern = "[0-9a-f]{64}",
              .doc = "For store: what marks has returned for the image."),
    API_PARAM(BitmapsArgs, changed, API_INTEGER, .optional = true, API_MIN(-1), .def = "0",
              .doc = "For store: the dirty bytes; -1: there are none, and no pieces."),
    { 0 },
};

static bool
add_marks(const GuestCall *guest, char **volumes, JsonObject *marks, GError **error)
{
    g_autoptr(StorageSet) set = storage_set_read(guest->cfs, error);

    for (char **volume = volumes; set != NULL && volume != NULL && *volume != NULL; volume++) {
        g_autofree char *path = storage_path(set, *volume, NULL, NULL, NULL, NULL);
        g_autofree char *mark = path != NULL ? guest_changes_durable_mark(guest->vmid, path) : NULL;

        q_json_set_optional(marks, *volume, mark);
    }
    return set != NULL;
}

static bool
append(const BitmapsArgs *args, GError **error)
{
    if (args->data == NULL) {
        return api_blame(error, "data", "this step needs it");
    }
    size_t length = 0;
    uint8_t *bytes = g_base64_decode(args->data, &length);
    g_autoptr(GBytes) piece = g_bytes_new_take(bytes, length);
    return handover_append(args->vmid, args->id, (uint64_t)args->offset, piece, error);
}

/* The incoming task may still hold the VM's locks. The merge needs none: it has the monitor from
 * start to end, and changes no node of a disk. */
static bool
merge(const GuestCall *guest, const BitmapsArgs *args, GError **error)
{
    g_autoptr(Operation) operation = operation_begin_recovery(guest);

    return handover_merge(args->vmid, args->id, args->name, error);
}

static bool
store(const GuestCall *guest, const BitmapsArgs *args, GError **error)
{
    if (args->mark == NULL) {
        return api_blame(error, "mark", "this step needs it");
    }
    g_autoptr(Operation) operation =
        operation_begin_within(guest, OPERATION_CLEANUP, LOCK_WAIT_MS, error);
    return operation != NULL
           && handover_store(args->vmid, args->id, args->name, args->mark, args->changed, error);
}

static bool
end(const GuestCall *guest, const char *id, GError **error)
{
    g_autoptr(GuestFile) file = guest_file_read(guest->cfs, NULL, guest->vmid, error);
    g_autoptr(Qmp) qmp = file != NULL ? qmp_connect(guest->vmid, QMP_CONNECT_MS, error) : NULL;
    g_autoptr(GPtrArray) images =
        qmp != NULL ? guest_images(guest_config_main(file->config)) : NULL;

    for (guint i = 0; images != NULL && i < images->len; i++) {
        handover_end(qmp, id, ((const GuestImage *)images->pdata[i])->key);
    }
    return images != NULL;
}

static bool
run_step(const GuestCall *guest, const BitmapsArgs *args, JsonObject *response, GError **error)
{
    if (strcmp(args->step, "marks") == 0) {
        return add_marks(guest, args->volumes, response, error);
    }
    if (strcmp(args->step, "append") == 0) {
        return append(args, error);
    }
    if (strcmp(args->step, "end") == 0) {
        return end(guest, args->id, error);
    }
    if (args->name == NULL) {
        return api_blame(error, "name", "this step needs it");
    }
    return (strcmp(args->step, "merge") == 0 ? merge : store)(guest, args, error);
}

static JsonNode *
bitmaps_run(ApiCall *call, const void *data, GError **error)
{
    const BitmapsArgs *args = data;
    g_autoptr(JsonObject) response = json_object_new();
    GuestCall guest;

    return qemu_guest_call(call, args->vmid, &guest, error)
                   && run_step(&guest, args, response, error)
               ? q_json_node_object(g_steal_pointer(&response))
               : NULL;
}

const ApiMethod api_qemu_incoming_bitmaps = {
    .verb = API_POST,
    .path = "/nodes/{node}/qemu/{vmid}/incoming/bitmaps",
    .doc = "Receive the dirty bitmaps of a migrating VM's incremental backups (between nodes).",
    .params = bitmaps_params,
    .returns = API_OBJECT,
    .access = "root",
    .on_node = "node",
    .as_root = true,
    .run = bitmaps_run,
};
