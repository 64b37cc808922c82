#include "api/index.h"
#include "api/storage/methods.h"
#include "storage/node/scan.h"

/* What a server or this node offers to whoever wants to add a storage. */

typedef struct {
    char *node;
    char *server;
    char *portal;
    char *vg;
    char *username, *password, *domain;
} ScanArgs;

#define PARAM_NODE API_PARAM(ScanArgs, node, API_NODE, .doc = "Node that scans.")
#define ACCESS "perm(/storage, Datastore.Allocate)"

static const ApiParam node_params[] = { PARAM_NODE, { 0 } };

static const ApiColumn index_columns[] = {
    { "method", API_STRING, .doc = "Directory index of the scans." },
    { 0 },
};

const ApiMethod api_storage_scan_index = {
    API_INDEX("/nodes/{node}/scan", index_columns),
    .doc = "Directory index of the scans.",
    .params = node_params,
    .access = "all",
};

/* Rows of one or two columns out of a flat list. */
static JsonNode *
rows_of(GPtrArray *found, const char *first, const char *second, GError **error)
{
    g_autoptr(GPtrArray) list = found;
    guint step = second != NULL ? 2 : 1;

    if (found == NULL) {
        return NULL;
    }
    JsonArray *rows = json_array_new();
    for (guint i = 0; i + step <= list->len; i += step) {
        JsonObject *row = json_object_new();

        json_object_set_string_member(row, first, list->pdata[i]);
        if (second != NULL) {
            json_object_set_string_member(row, second, list->pdata[i + 1]);
        }
        json_array_add_object_element(rows, row);
    }
    return q_json_node_array(rows);
}

static const ApiParam nfs_params[] = {
    PARAM_NODE,
    API_PARAM(ScanArgs, server, API_STRING, .doc = "Name or address of the NFS server."),
    { 0 },
};

static const ApiColumn nfs_columns[] = {
    { "path", API_STRING, .doc = "Exported directory." },
    { "options", API_STRING, .doc = "Clients that may mount it." },
    { 0 },
};

static JsonNode *
nfs_run(ApiCall *call, const void *data, GError **error)
{
    const ScanArgs *args = data;

    return rows_of(storage_nfs_exports(args->server, error), "path", "options", error);
}

const ApiMethod api_storage_scan_nfs = {
    .verb = API_GET,
    .path = "/nodes/{node}/scan/nfs",
    .doc = "Exports of an NFS server.",
    .params = nfs_params,
    .returns = API_ROWS,
    .columns = nfs_columns,
    .access = ACCESS,
    .on_node = "node",
    .as_root = true,
    .run = nfs_run,
};

static const ApiParam cifs_params[] = {
    PARAM_NODE,
    API_PARAM(ScanArgs, server, API_STRING, .doc = "Name or address of the SMB server."),
    API_PARAM(ScanArgs, username, API_STRING, .optional = true,
              .doc = "User; anonymous without one."),
    API_PARAM(ScanArgs, password, API_STRING, .optional = true, .secret = true, .doc = "Password."),
    API_PARAM(ScanArgs, domain, API_STRING, .optional = true, .doc = "Domain or workgroup."),
    { 0 },
};

static const ApiColumn cifs_columns[] = {
    { "share", API_STRING, .doc = "Share." },
    { "description", API_STRING, .doc = "Its description." },
    { 0 },
};

static JsonNode *
cifs_run(ApiCall *call, const void *data, GError **error)
{
    const ScanArgs *args = data;

    return rows_of(
        storage_cifs_shares(args->server, args->username, args->password, args->domain, error),
        "share", "description", error);
}

const ApiMethod api_storage_scan_cifs = {
    .verb = API_GET,
    .path = "/nodes/{node}/scan/cifs",
    .doc = "Shares of an SMB server. Needs the package smbclient.",
    .params = cifs_params,
    .returns = API_ROWS,
    .columns = cifs_columns,
    .access = ACCESS,
    .on_node = "node",
    .as_root = true,
    .run = cifs_run,
};

static const ApiParam iscsi_params[] = {
    PARAM_NODE,
    API_PARAM(ScanArgs, portal, API_STRING,
              .doc = "Portal: name or address, with an optional :PORT."),
    { 0 },
};

static const ApiColumn iscsi_columns[] = {
    { "target", API_STRING, .doc = "Target." },
    { "portal", API_STRING, .doc = "Its portal." },
    { 0 },
};

static JsonNode *
iscsi_run(ApiCall *call, const void *data, GError **error)
{
    const ScanArgs *args = data;

    return rows_of(storage_iscsi_targets(args->portal, error), "target", "portal", error);
}

const ApiMethod api_storage_scan_iscsi = {
    .verb = API_GET,
    .path = "/nodes/{node}/scan/iscsi",
    .doc = "Targets of an iSCSI portal.",
    .params = iscsi_params,
    .returns = API_ROWS,
    .columns = iscsi_columns,
    .access = ACCESS,
    .on_node = "node",
    .as_root = true,
    .run = iscsi_run,
};

static const ApiColumn vg_columns[] = { { "vg", API_STRING, .doc = "Volume group." }, { 0 } };

static JsonNode *
lvm_run(ApiCall *call, const void *data, GError **error)
{
    return rows_of(storage_volume_groups(error), "vg", NULL, error);
}

const ApiMethod api_storage_scan_lvm = {
    .verb = API_GET,
    .path = "/nodes/{node}/scan/lvm",
    .doc = "Volume groups of a node.",
    .params = node_params,
    .returns = API_ROWS,
    .columns = vg_columns,
    .access = ACCESS,
    .on_node = "node",
    .as_root = true,
    .run = lvm_run,
};

static const ApiParam thin_params[] = {
    PARAM_NODE,
    API_PARAM(ScanArgs, vg, API_STRING, .max_length = 100,
              .pattern = "[a-zA-Z0-9.+_][a-zA-Z0-9.+_\\-]+", .doc = "Volume group."),
    { 0 },
};

static const ApiColumn lv_columns[] = { { "lv", API_STRING, .doc = "Thin pool." }, { 0 } };

static JsonNode *
thin_run(ApiCall *call, const void *data, GError **error)
{
    const ScanArgs *args = data;

    return rows_of(storage_thin_pools(args->vg, error), "lv", NULL, error);
}

const ApiMethod api_storage_scan_lvmthin = {
    .verb = API_GET,
    .path = "/nodes/{node}/scan/lvmthin",
    .doc = "Thin pools of a volume group.",
    .params = thin_params,
    .returns = API_ROWS,
    .columns = lv_columns,
    .access = ACCESS,
    .on_node = "node",
    .as_root = true,
    .run = thin_run,
};

static const ApiColumn pool_columns[] = { { "pool", API_STRING, .doc = "Pool or dataset." },
                                          { 0 } };

static JsonNode *
zfs_run(ApiCall *call, const void *data, GError **error)
{
    return rows_of(storage_zfs_pools(error), "pool", NULL, error);
}

const ApiMethod api_storage_scan_zfs = {
    .verb = API_GET,
    .path = "/nodes/{node}/scan/zfs",
    .doc = "ZFS pools and datasets of a node.",
    .params = node_params,
    .returns = API_ROWS,
    .columns = pool_columns,
    .access = ACCESS,
    .on_node = "node",
    .as_root = true,
    .run = zfs_run,
};
