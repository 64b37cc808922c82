#pragma once
#include "cfs/client/client.h"

/* Run records (S39) from this node's point of view. */

typedef enum {
    GUEST_RECORD_NONE,
    GUEST_RECORD_OURS,   /* this node, this boot */
    GUEST_RECORD_DEAD,   /* proven dead (S34): may be replaced */
    GUEST_RECORD_OTHERS, /* somewhere a QEMU of it may run */
} GuestRecordKind;

typedef struct {
    GuestRecordKind kind;
    char *node;
    char *start_id;
    CfsGeneration guard;
    bool migrating;
    bool is_void; /* S57: a QEMU of it may only be killed */
} GuestRecord;
void guest_record_clear(GuestRecord *record);
G_DEFINE_AUTO_CLEANUP_CLEAR_FUNC(GuestRecord, guest_record_clear)

bool guest_record_read(CfsClient *cfs, uint32_t vmid, GuestRecord *record, GError **error);

/** guest_record_note_down: for a record that is replaced; the next two call it themselves. If
 *  nobody has requested the end of its run, down.h remembers that. */
void guest_record_note_down(CfsClient *cfs, uint32_t vmid, const GuestRecord *record);

/** guest_record_void: S57: removes a record that was read as dead, on condition that it still is.
 *  Errors: Q_ERROR_CONFLICT: its node has resumed the VM meanwhile */
bool guest_record_void(CfsClient *cfs, uint32_t vmid, GError **error) Q_MUST_CHECK;

/** guest_record_remove: the node's own clearing, after proof of death; on condition that it is
 * still that start. A record that is gone is fine. */
bool guest_record_remove(CfsClient *cfs, uint32_t vmid, const char *start_id,
                         GError **error) Q_MUST_CHECK;

/** guest_check_recorded: Errors: Q_ERROR_CONFLICT if the running QEMU is not the one on record,
 *  or there is none: "VM N not running" */
[[nodiscard]] bool guest_check_recorded(CfsClient *cfs, uint32_t vmid, GError **error);
