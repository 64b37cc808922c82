#include "api/replication/methods.h"
#include "replication/claim.h"
#include "replication/store.h"

/* Copies that this node keeps for guests of others: of pvesr. */

typedef struct {
    uint32_t vmid;
} AcceptArgs;

static const ApiParam accept_params[] = {
    API_PARAM(AcceptArgs, vmid, API_VMID, .doc = "VM id."),
    { 0 },
};

static JsonNode *
accept_run(ApiCall *call, const void *data, GError **error)
{
    const AcceptArgs *args = data;
    CfsClient *cfs = api_cfs(call, error);

    return cfs != NULL && replica_accept_images(cfs, args->vmid, error) ? q_json_node_null() : NULL;
}

const ApiMethod api_replication_accept_copy = {
    .name = "pvesr_accept_copy",
    .doc = "Allow a VM to start from the disks on this node, although they may come from different "
           "replication runs.",
    .params = accept_params,
    .access = "root",
    .as_root = true,
    .run = accept_run,
};
