#include "guest/qemu/gate_notes.h"
#include "ha/suspend/blocks.h"
#include "ha/suspend/storage_block.h"
#include "ha/suspend/vm_block.h"
#include "ha/suspend/write_paths.h"

struct Blocks {
    StorageBlock *host;
    bool has_host;
    GArray *cgroups;  /* uint64_t: of the VMs that are blocked */
    uint32_t program; /* 0: none is installed */
};

const char *
blocks_host_obstacle(const BlockExemptions *exemptions)
{
    if (storage_block_cuts_corosync(exemptions)) {
        return "every Corosync link of this node is a tunnel, which a block would cut";
    }
    return write_paths_has_network_root() ? "this node's root file system is on the network" : NULL;
}

/* A tunnel can queue packets that have passed the cgroup's filter. Returns: whether it is enough */
static bool
block_vms(Blocks *blocks, const GPtrArray *vms)
{
    g_autoptr(GateSockets) all = gate_sockets_all(NULL);
    g_autoptr(GateSockets) sockets = gate_sockets_new();

    g_array_set_size(blocks->cgroups, 0);
    for (guint i = 0; i < vms->len; i++) {
        const HaSuspended *vm = vms->pdata[i];
        uint32_t vmid = ha_sid_vmid(vm->sid);

        if (vm->block != HA_BLOCK_NONE && !gate_notes_cgroups(vmid, blocks->cgroups, NULL)) {
            return false;
        }
    }
    if (!vm_block_install(blocks->cgroups, &blocks->program, NULL) || all == NULL) {
        return false;
    }
    gate_sockets_add_created(sockets, all, blocks->cgroups);
    g_auto(GStrv) sources = gate_sockets_sources(sockets);
    return storage_block_count_tunnels(sources) == 0;
}

static bool
any_kernel_client(const GPtrArray *vms)
{
    for (guint i = 0; i < vms->len; i++) {
        if (((const HaSuspended *)vms->pdata[i])->block == HA_BLOCK_KERNEL) {
            return true;
        }
    }
    return false;
}

bool
blocks_install(Blocks *blocks, const GPtrArray *vms, const BlockExemptions *exemptions,
               GError **error)
{
    /* An earlier LRM may have installed the host's block, which then has to be verified too. */
    if (block_vms(blocks, vms) && !any_kernel_client(vms) && !storage_block_is_installed()) {
        return true;
    }
    const char *obstacle = blocks_host_obstacle(exemptions);
    if (obstacle != NULL) {
        return q_set_error(error, Q_ERROR_UNSUPPORTED, "%s", obstacle);
    }
    blocks->has_host = true;
    return storage_block_install(blocks->host, exemptions, error);
}

bool
blocks_verify(Blocks *blocks, const BlockExemptions *exemptions, GError **error)
{
    if (blocks->program != 0 && !vm_block_verify(blocks->program, error)) {
        vm_block_install(blocks->cgroups, &blocks->program, NULL); /* until the reset */
        return false;
    }
    if (blocks->has_host) {
        return storage_block_verify(blocks->host, exemptions, error);
    }
    return blocks->program != 0 || q_set_error(error, Q_ERROR_IO, "none is installed");
}

bool
blocks_lift(Blocks *blocks, GError **error)
{
    g_autoptr(GateSockets) all = gate_sockets_all(error);
    g_autoptr(GateSockets) orphans = gate_sockets_new();

    if (all == NULL) {
        return false;
    }
    gate_sockets_add_orphans(orphans, all, storage_block_is_installed() ? NULL : blocks->cgroups);
    if (!gate_sockets_end(orphans, error) || !vm_block_lift(error)
        || !storage_block_lift(blocks->host, error)) {
        return false;
    }
    blocks->has_host = false;
    blocks->program = 0;
    g_array_set_size(blocks->cgroups, 0);
    return true;
}

Blocks *
blocks_new(void)
{
    Blocks *blocks = g_new0(Blocks, 1);

    blocks->host = storage_block_new();
    blocks->cgroups = g_array_new(FALSE, FALSE, sizeof(uint64_t));
    return blocks;
}

void
blocks_free(Blocks *blocks)
{
    if (blocks != NULL) {
        storage_block_free(blocks->host);
        g_array_unref(blocks->cgroups);
        g_free(blocks);
    }
}
