#include "ops/shutdown/core/order.h"

enum {
    RANKS_PER_ORDER = 64, /* also the longest chain of dependencies */
    FIRST_SHARE_DIVISOR = 3,
};

/* Returns: whether a rank has changed */
static bool
lower_dependencies(GPtrArray *vms, const ShutdownVm *vm)
{
    bool changed = false;

    for (guint i = 0; vm->depends != NULL && i < vm->depends->len; i++) {
        ShutdownVm *other = shutdown_vm_find(vms, g_array_index(vm->depends, uint32_t, i));

        if (other != NULL && other->rank >= vm->rank) {
            other->rank = vm->rank - 1;
            changed = true;
        }
    }
    return changed;
}

void
shutdown_order_rank(GPtrArray *vms)
{
    bool changed = true;

    for (guint i = 0; i < vms->len; i++) {
        ShutdownVm *vm = vms->pdata[i];

        vm->rank = CLAMP(vm->order, 0, G_MAXINT32) * RANKS_PER_ORDER;
    }
    for (int pass = 0; changed && pass < RANKS_PER_ORDER; pass++) {
        changed = false;
        for (guint i = 0; i < vms->len; i++) {
            changed = lower_dependencies(vms, vms->pdata[i]) || changed;
        }
    }
}

/* Unused time passes only to later ranks, so with equal shares the first of many would be forced
 * off within seconds, however fast the others are. */
static int64_t
share_of_ms(int64_t window_ms, guint ranks, bool is_first)
{
    int64_t first_ms = MAX(window_ms, 0) / CLAMP(ranks, 1, FIRST_SHARE_DIVISOR);

    return is_first || ranks <= 1 ? first_ms : (MAX(window_ms, 0) - first_ms) / (ranks - 1);
}

int64_t
shutdown_order_reserve_ms(const GPtrArray *vms, int64_t rank, int64_t window_ms)
{
    g_autoptr(GHashTable) slowest = g_hash_table_new(g_int64_hash, g_int64_equal);
    int64_t reserve_ms = 0, first = G_MININT64;

    for (guint i = 0; i < vms->len; i++) {
        ShutdownVm *vm = vms->pdata[i];
        const ShutdownVm *known = g_hash_table_lookup(slowest, &vm->rank);

        first = MAX(first, vm->rank);
        if (known == NULL || known->down_s < vm->down_s) {
            g_hash_table_insert(slowest, &vm->rank, vm);
        }
    }
    g_autoptr(GList) ranks = g_hash_table_get_values(slowest);
    for (const GList *item = ranks; item != NULL; item = item->next) {
        const ShutdownVm *vm = item->data;
        int64_t needed_ms = vm->down_s * 1000 + SHUTDOWN_QUIT_MS;
        int64_t share_ms = share_of_ms(window_ms, g_hash_table_size(slowest), vm->rank == first);

        reserve_ms += vm->rank < rank ? MIN(needed_ms, share_ms) : 0;
    }
    return reserve_ms;
}

int64_t
shutdown_order_stopping_rank(const GPtrArray *vms)
{
    int64_t rank = G_MININT64;

    for (guint i = 0; i < vms->len; i++) {
        const ShutdownVm *vm = vms->pdata[i];

        if (vm->state != SHUTDOWN_VM_STOPPED) {
            rank = MAX(rank, vm->rank);
        }
    }
    return rank;
}

int64_t
shutdown_order_starting_rank(const GPtrArray *vms)
{
    int64_t rank = G_MAXINT64;

    for (guint i = 0; i < vms->len; i++) {
        const ShutdownVm *vm = vms->pdata[i];

        if (shutdown_vm_is_pending(vm) && !vm->is_late) {
            rank = MIN(rank, vm->rank);
        }
    }
    return rank;
}
