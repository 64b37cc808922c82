#include "api/replication/methods.h"
#include "replication/replica/copy_list.h"
#include "replication/replica/own_start.h"
#include "replication/replica/store.h"
#include "sys/clock.h"

/* The copies of a VM's disks. */

typedef struct {
    char *node;
    uint32_t vmid;
} CopiesArgs;

static const ApiParam vmid_params[] = {
    API_PARAM(CopiesArgs, vmid, API_VMID, .doc = "VM id."),
    { 0 },
};

static JsonNode *
accept_run(ApiCall *call, const void *data, GError **error)
{
    const CopiesArgs *args = data;
    CfsClient *cfs = api_cfs(call, error);

    return cfs != NULL && own_disks_accept(cfs, args->vmid, error) ? q_json_node_null() : NULL;
}

const ApiMethod api_replication_accept_copy = {
    .name = "pvesr_accept_copy",
    .doc = "Allow a VM to start from the disks on this node, although they may come from different "
           "replication runs or be older than another copy.",
    .params = vmid_params,
    .access = "root",
    .as_root = true,
    .run = accept_run,
};

static const ApiParam replaced_params[] = {
    API_PARAM(CopiesArgs, node, API_NODE, .doc = "Node that the VM is on."),
    API_PARAM(CopiesArgs, vmid, API_VMID, .doc = "VM id."),
    { 0 },
};

static JsonNode *
accept_replaced_run(ApiCall *call, const void *data, GError **error)
{
    const CopiesArgs *args = data;
    CfsClient *cfs = api_cfs(call, error);
    g_autofree char *warning = NULL;

    return cfs != NULL && own_disks_accept_replaced(cfs, args->vmid, &warning, error)
               ? q_json_node_string(warning != NULL ? warning : "")
               : NULL;
}

const ApiMethod api_replication_accept_replaced = {
    .verb = API_POST,
    .path = "/nodes/{node}/accept-replaced-disks",
    .doc = "Let a stopped VM continue from disks that were replaced by hand, for 'ha-manager set'. "
           "Returns a warning, which is empty if none was replaced.",
    .params = replaced_params,
    .returns = API_STRING,
    .access = "root",
    .on_node = "node",
    .as_root = true,
    .needs_quorum = true,
    .run = accept_replaced_run,
};

static JsonObject *
copy_json(const Copy *copy)
{
    JsonObject *row = q_json_with_string("node", copy->node);
    g_autofree char *position = data_position_text(copy->position);

    json_object_set_int_member(row, "online", copy->online);
    json_object_set_string_member(row, "kind", copy_kind_name(copy->kind));
    json_object_set_string_member(row, "state", copy_state_name(copy));
    json_object_set_int_member(row, "size", (int64_t)copy->size_bytes);
    q_json_set_optional(row, "name", copy->name);
    q_json_set_optional(row, "problem", copy->problem);
    q_json_set_optional(row, "position", *position != '\0' ? position : NULL);
    if (copy->time_s > 0) {
        json_object_set_int_member(row, "time", copy->time_s);
        json_object_set_int_member(row, "age", MAX(q_clock_wall_s() - copy->time_s, 0));
    }
    if (copy->seen_s > 0) {
        json_object_set_int_member(row, "last-seen", copy->seen_s);
    }
    return row;
}

static JsonNode *
copies_run(ApiCall *call, const void *data, GError **error)
{
    const CopiesArgs *args = data;
    CfsClient *cfs = api_cfs(call, error);
    g_autoptr(GPtrArray) copies = cfs != NULL ? copy_list_read(cfs, args->vmid, error) : NULL;

    if (copies == NULL) {
        return NULL;
    }
    JsonArray *rows = json_array_new();
    for (guint i = 0; i < copies->len; i++) {
        json_array_add_object_element(rows, copy_json(copies->pdata[i]));
    }
    return q_json_node_array(rows);
}

static const ApiColumn copies_columns[] = {
    { "node", API_STRING, .doc = "Node that has the copy." },
    { "online", API_BOOLEAN, .doc = "If not, the row has the last known values." },
    { "kind", API_STRING, .doc = "disks (the VM's own), replica or set-aside." },
    { "state", API_STRING, .doc = "current, older, newer, diverged or unknown." },
    { "time", API_INTEGER, .optional = true, .renderer = "timestamp", .doc = "Time of the data." },
    { "age", API_INTEGER, .optional = true, .renderer = "duration", .doc = "Seconds since then." },
    { "size", API_INTEGER, .renderer = "bytes", .doc = "Virtual size of its disks, in bytes." },
    { "name", API_STRING, .optional = true, .doc = "Name of data that was set aside." },
    { "problem", API_STRING, .optional = true, .doc = "Why the VM cannot start from it as it is." },
    { "position", API_STRING, .optional = true, .doc = "Branch and sync point of the data." },
    { "last-seen", API_INTEGER, .optional = true, .renderer = "timestamp",
      .doc = "When the offline node was last seen." },
    { 0 },
};

const ApiMethod api_replication_copies = {
    .verb = API_GET,
    .path = "/cluster/copies",
    .doc = "List all copies of a VM's replicated disks in the cluster.",
    .params = vmid_params,
    .returns = API_ROWS,
    .columns = copies_columns,
    .access = "perm(/vms/{vmid}, VM.Audit)",
    .as_root = true,
    .run = copies_run,
};
