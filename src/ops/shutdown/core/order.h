#pragma once
#include "base/json.h"

/*
 * The order of VMs in a cluster shutdown, without I/O. A VM is a JSON object:
 *
 *   vmid, name, node
 *   order, up, down   of its option `startup`; order may be absent
 *   depends           the VM IDs that its HA resource depends on; probe: it has a health probe
 *   rank              lower ranks start earlier and stop later
 *   state             going down: running, stopping, stopped
 *                     coming up: waiting, starting, up, failed, skipped
 *   late              it takes so long to come up that no other VM waits for it
 */

enum { SHUTDOWN_QUIT_MS = 3000 }; /* from a guest's timeout to the exit of its QEMU */

/** shutdown_order_rank: sets "rank". A dependency overrides the start order. */
void shutdown_order_rank(GPtrArray *vms);

/**
 * shutdown_order_reserve_ms:
 * @window_ms: the time in which all of @vms have to stop
 *
 * Each rank is guaranteed its longest `down`, but at most its share of @window_ms. The shares are
 * equal, except that the highest rank has at least a third. Unused time passes to the next rank.
 *
 * Returns: the time that is guaranteed to the ranks below @rank
 */
int64_t shutdown_order_reserve_ms(const GPtrArray *vms, int64_t rank, int64_t window_ms);

int64_t shutdown_order_stopping_rank(const GPtrArray *vms); /* G_MININT64: all have stopped */
int64_t shutdown_order_starting_rank(const GPtrArray *vms); /* G_MAXINT64: none is awaited */

uint32_t shutdown_vm_id(JsonObject *vm);
int64_t shutdown_vm_rank(JsonObject *vm);
bool shutdown_vm_is(JsonObject *vm, const char *state);
bool shutdown_vm_is_pending(JsonObject *vm); /* waiting or starting */
void shutdown_vm_set(JsonObject *vm, const char *state);
JsonObject *shutdown_vm_find(const GPtrArray *vms, uint32_t vmid); /* (nullable) */

GPtrArray *shutdown_vms_new(void);

/** shutdown_vms_add: appends references to the objects in "vms" of @holder (nullable). */
void shutdown_vms_add(GPtrArray *vms, JsonObject *holder);
void shutdown_vms_put(const GPtrArray *vms, JsonObject *holder); /* sets its "vms" */
