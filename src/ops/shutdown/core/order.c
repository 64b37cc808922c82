#include "ops/shutdown/core/order.h"

enum {
    RANKS_PER_ORDER = 64, /* also the longest chain of dependencies */
    FIRST_SHARE_DIVISOR = 3,
};

uint32_t
shutdown_vm_id(JsonObject *vm)
{
    return (uint32_t)q_json_int(vm, "vmid", 0);
}

int64_t
shutdown_vm_rank(JsonObject *vm)
{
    return q_json_int(vm, "rank", 0);
}

bool
shutdown_vm_is(JsonObject *vm, const char *state)
{
    return g_str_equal(q_json_string(vm, "state", "waiting"), state);
}

bool
shutdown_vm_is_pending(JsonObject *vm)
{
    return shutdown_vm_is(vm, "waiting") || shutdown_vm_is(vm, "starting");
}

void
shutdown_vm_set(JsonObject *vm, const char *state)
{
    json_object_set_string_member(vm, "state", state);
}

JsonObject *
shutdown_vm_find(const GPtrArray *vms, uint32_t vmid)
{
    for (guint i = 0; i < vms->len; i++) {
        if (shutdown_vm_id(vms->pdata[i]) == vmid) {
            return vms->pdata[i];
        }
    }
    return NULL;
}

GPtrArray *
shutdown_vms_new(void)
{
    return g_ptr_array_new_with_free_func((GDestroyNotify)json_object_unref);
}

void
shutdown_vms_add(GPtrArray *vms, JsonObject *holder)
{
    JsonArray *rows = holder != NULL ? q_json_array(holder, "vms") : NULL;

    for (guint i = 0; rows != NULL && i < json_array_get_length(rows); i++) {
        if (JSON_NODE_HOLDS_OBJECT(json_array_get_element(rows, i))) {
            g_ptr_array_add(vms, json_object_ref(json_array_get_object_element(rows, i)));
        }
    }
}

void
shutdown_vms_put(const GPtrArray *vms, JsonObject *holder)
{
    JsonArray *rows = json_array_new();

    for (guint i = 0; i < vms->len; i++) {
        json_array_add_object_element(rows, json_object_ref(vms->pdata[i]));
    }
    json_object_set_array_member(holder, "vms", rows);
}

/* Returns: whether a rank has changed */
static bool
lower_dependencies(GPtrArray *vms, JsonObject *vm)
{
    JsonArray *depends = q_json_array(vm, "depends");
    bool changed = false;

    for (guint i = 0; depends != NULL && i < json_array_get_length(depends); i++) {
        JsonObject *other = shutdown_vm_find(vms, (uint32_t)json_array_get_int_element(depends, i));

        if (other != NULL && shutdown_vm_rank(other) >= shutdown_vm_rank(vm)) {
            json_object_set_int_member(other, "rank", shutdown_vm_rank(vm) - 1);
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
        int64_t order = q_json_int(vms->pdata[i], "order", G_MAXINT32);

        json_object_set_int_member(vms->pdata[i], "rank",
                                   CLAMP(order, 0, G_MAXINT32) * RANKS_PER_ORDER);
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
    g_autoptr(GHashTable) slowest =
        g_hash_table_new_full(g_int64_hash, g_int64_equal, g_free, NULL);
    int64_t reserve_ms = 0, first = G_MININT64;

    for (guint i = 0; i < vms->len; i++) {
        int64_t key = shutdown_vm_rank(vms->pdata[i]);
        JsonObject *known = g_hash_table_lookup(slowest, &key);

        first = MAX(first, key);
        if (known == NULL || q_json_int(known, "down", 0) < q_json_int(vms->pdata[i], "down", 0)) {
            g_hash_table_insert(slowest, g_memdup2(&key, sizeof key), vms->pdata[i]);
        }
    }
    g_autoptr(GList) ranks = g_hash_table_get_values(slowest);
    for (const GList *item = ranks; item != NULL; item = item->next) {
        int64_t needed_ms = q_json_int(item->data, "down", 0) * 1000 + SHUTDOWN_QUIT_MS;
        int64_t share_ms = share_of_ms(window_ms, g_hash_table_size(slowest),
                                       shutdown_vm_rank(item->data) == first);

        reserve_ms += shutdown_vm_rank(item->data) < rank ? MIN(needed_ms, share_ms) : 0;
    }
    return reserve_ms;
}

int64_t
shutdown_order_stopping_rank(const GPtrArray *vms)
{
    int64_t rank = G_MININT64;

    for (guint i = 0; i < vms->len; i++) {
        if (!shutdown_vm_is(vms->pdata[i], "stopped")) {
            rank = MAX(rank, shutdown_vm_rank(vms->pdata[i]));
        }
    }
    return rank;
}

int64_t
shutdown_order_starting_rank(const GPtrArray *vms)
{
    int64_t rank = G_MAXINT64;

    for (guint i = 0; i < vms->len; i++) {
        if (shutdown_vm_is_pending(vms->pdata[i]) && !q_json_bool(vms->pdata[i], "late", false)) {
            rank = MIN(rank, shutdown_vm_rank(vms->pdata[i]));
        }
    }
    return rank;
}
