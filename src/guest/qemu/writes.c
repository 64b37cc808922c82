#include "guest/qemu/writes.h"
#include "guest/qemu/gate_notes.h"
#include "guest/qemu/nfs_writes.h"
#include "netdev/neighbors.h"
#include "sys/clock.h"

enum { RETRY_MS = 10 };

static bool
end_connections(const GArray *cgroups, int64_t deadline_ms, GError **error)
{
    while (cgroups->len > 0) {
        g_autoptr(GError) failed = NULL;
        g_autoptr(GateSockets) all = gate_sockets_all(&failed);
        g_autoptr(GateSockets) sockets = gate_sockets_new();

        if (all != NULL) {
            gate_sockets_add_created(sockets, all, cgroups);
            /* A socket that was closed with unread data is gone, but its packets may not be. */
            if (gate_sockets_end(sockets, &failed) && netdev_neighbors_drop_waiting(&failed)) {
                break;
            }
        }
        if (q_clock_mono_ms() >= deadline_ms) {
            return q_wrap_error(error, failed, Q_ERROR_TIMEOUT, "%s", failed->message);
        }
        g_usleep(RETRY_MS * 1000UL);
    }
    return true;
}

static bool
end_writes(const uint32_t *vmids, guint count, int wait_ms, GError **error)
{
    int64_t deadline_ms = q_clock_mono_ms() + wait_ms;
    g_autoptr(GPtrArray) of_vm = g_ptr_array_new_with_free_func((GDestroyNotify)g_array_unref);
    g_autoptr(GArray) cgroups = g_array_new(FALSE, FALSE, sizeof(uint64_t));

    for (guint i = 0; i < count; i++) {
        GArray *ids = g_array_new(FALSE, FALSE, sizeof(uint64_t));

        g_ptr_array_add(of_vm, ids);
        if (!gate_notes_cgroups(vmids[i], ids, error)) {
            return false;
        }
        g_array_append_vals(cgroups, ids->data, ids->len);
    }
    if (!end_connections(cgroups, deadline_ms, error)) {
        return false;
    }
    for (guint i = 0; i < count; i++) {
        gate_notes_forget_cgroups(vmids[i], of_vm->pdata[i]);
        if (!nfs_writes_wait(vmids[i], (int)(deadline_ms - q_clock_mono_ms()), error)) {
            return count > 1 && q_prefix_error(error, "VM %u: ", vmids[i]);
        }
    }
    return true;
}

bool
guest_writes_end(uint32_t vmid, int wait_ms, GError **error)
{
    return end_writes(&vmid, 1, wait_ms, error);
}

bool
guest_writes_end_all(const GArray *vmids, int wait_ms, GError **error)
{
    return end_writes((const uint32_t *)vmids->data, vmids->len, wait_ms, error);
}

bool
guest_writes_end_orphans(uint32_t vmid, GError **error)
{
    g_autoptr(GArray) cgroups = g_array_new(FALSE, FALSE, sizeof(uint64_t));
    g_autoptr(GateSockets) orphans = gate_sockets_new();

    g_autoptr(GateSockets) all =
        gate_notes_cgroups(vmid, cgroups, error) ? gate_sockets_all(error) : NULL;
    if (all == NULL) {
        return false;
    }
    gate_sockets_add_orphans(orphans, all, cgroups);
    return gate_sockets_end(orphans, error);
}
