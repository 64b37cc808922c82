#include "ha/core/model/free_memory.h"

enum { STEPS = 128 };

HaFreeMemory
ha_free_memory_parse(JsonObject *object)
{
    JsonArray *vms = object != NULL ? q_json_array(object, "vms") : NULL;

    if (vms == NULL) {
        return (HaFreeMemory){ 0 };
    }
    HaFreeMemory memory = { g_hash_table_new(NULL, NULL), (double)q_json_int(object, "bytes", 0) };
    for (guint i = 0; i < json_array_get_length(vms); i++) {
        g_hash_table_add(memory.vmids, GUINT_TO_POINTER(q_json_int_at(vms, i)));
    }
    return memory;
}

static gint
compare_vmids(gconstpointer a, gconstpointer b)
{
    return (GPOINTER_TO_UINT(a) > GPOINTER_TO_UINT(b))
           - (GPOINTER_TO_UINT(a) < GPOINTER_TO_UINT(b));
}

char *
ha_free_memory_text(const HaFreeMemory *memory)
{
    g_autoptr(GList) vmids = g_list_sort(g_hash_table_get_keys(memory->vmids), compare_vmids);
    GString *text = g_string_new(NULL);

    g_string_printf(text, "{\"bytes\":%" G_GINT64_FORMAT ",\"vms\":[", (int64_t)memory->bytes);
    for (const GList *vmid = vmids; vmid != NULL; vmid = vmid->next) {
        g_string_append_printf(text, "%s%u", vmid != vmids ? "," : "",
                               GPOINTER_TO_UINT(vmid->data));
    }
    return g_string_free(g_string_append(text, "]}"), FALSE);
}

HaFreeMemory
ha_free_memory_copy(const HaFreeMemory *memory)
{
    GHashTableIter iter;
    gpointer vmid;

    if (memory->vmids == NULL) {
        return *memory;
    }
    HaFreeMemory copy = { g_hash_table_new(NULL, NULL), memory->bytes };
    g_hash_table_iter_init(&iter, memory->vmids); /* into a table: in any order */
    while (g_hash_table_iter_next(&iter, &vmid, NULL)) {
        g_hash_table_add(copy.vmids, vmid);
    }
    return copy;
}

void
ha_free_memory_clear(HaFreeMemory *memory)
{
    g_clear_pointer(&memory->vmids, g_hash_table_unref);
    memory->bytes = 0;
}

bool
ha_free_memory_is_known(const HaFreeMemory *memory)
{
    return memory->vmids != NULL;
}

bool
ha_free_memory_includes(const HaFreeMemory *memory, uint32_t vmid)
{
    return memory->vmids != NULL && g_hash_table_contains(memory->vmids, GUINT_TO_POINTER(vmid));
}

void
ha_free_memory_assume(HaFreeMemory *memory, uint32_t vmid, double bytes, bool runs)
{
    if (memory->vmids == NULL) {
        return;
    }
    if (runs && g_hash_table_add(memory->vmids, GUINT_TO_POINTER(vmid))) {
        memory->bytes -= bytes;
    } else if (!runs && g_hash_table_remove(memory->vmids, GUINT_TO_POINTER(vmid))) {
        memory->bytes += bytes;
    }
}

int64_t
ha_free_memory_to_publish(int64_t published_bytes, int64_t free_bytes, int64_t total_bytes)
{
    int64_t step_bytes = total_bytes / STEPS;

    return published_bytes <= free_bytes && free_bytes - published_bytes <= 2 * step_bytes
               ? published_bytes
               : MAX(free_bytes - step_bytes, 0);
}
