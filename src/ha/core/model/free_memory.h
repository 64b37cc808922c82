#pragma once
#include "base/json.h"

/*
 * The memory that a node has measured as free, and the VMs that ran there at that time. A VM that
 * has arrived since is missing from the figure, so a plan has to subtract it.
 */
typedef struct {
    GHashTable *vmids; /* a set; NULL: the node has published no measurement */
    double bytes;
} HaFreeMemory;

/** ha_free_memory_parse: @object: (nullable): {"bytes": N, "vms": [VMID, ...]} */
HaFreeMemory ha_free_memory_parse(JsonObject *object);
/** ha_free_memory_text: (transfer full): that object, with sorted IDs. @memory must be known. */
char *ha_free_memory_text(const HaFreeMemory *memory);
HaFreeMemory ha_free_memory_copy(const HaFreeMemory *memory);
void ha_free_memory_clear(HaFreeMemory *memory);

bool ha_free_memory_is_known(const HaFreeMemory *memory);
bool ha_free_memory_includes(const HaFreeMemory *memory, uint32_t vmid);

/** ha_free_memory_assume: for predictions: a VM of @bytes now runs on the node, or no longer does.
 */
void ha_free_memory_assume(HaFreeMemory *memory, uint32_t vmid, double bytes, bool runs);

/**
 * ha_free_memory_to_publish:
 *
 * Every change of a published figure wakes the HA daemons of all nodes, so small ones are held
 * back.
 *
 * Returns: at most @free_bytes, and less by at most a 64th of @total_bytes; @published_bytes if
 * that is in this range
 */
int64_t ha_free_memory_to_publish(int64_t published_bytes, int64_t free_bytes, int64_t total_bytes);
