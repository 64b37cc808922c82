#pragma once
#include "storage/core/disk_fault.h"

/*
 * This node's record of a VM's disk faults, in /run. guest/fault/ fills it, and quorate-lrmd
 * publishes it. Each entry is a file that is replaced atomically: no function takes a lock, because
 * the LRM uses the record while other processes of the VM are frozen.
 */

/* (transfer full) (element-type DiskFault): sorted. @vmid: 0 for all VMs */
GPtrArray *disk_fault_record_list(uint32_t vmid);
DiskFault *disk_fault_record_get(uint32_t vmid, const char *kind); /* (transfer full) (nullable) */
void disk_fault_record_set(const DiskFault *fault);
void disk_fault_record_clear(uint32_t vmid, const char *kind);
bool disk_fault_record_blocks(uint32_t vmid, DiskUse use);

/** disk_fault_record_end_run: forgets the marks, and the faults that do not block a start. */
void disk_fault_record_end_run(uint32_t vmid);

/* What is known about the running QEMU. */
typedef enum {
    DISK_MARK_PAUSED,     /* the node has paused it for a fault, and so has to resume it */
    DISK_MARK_UNSTABLE,   /* an address may come to lead elsewhere, so a failed request must not be
                             repeated without a check. Its text is the time of the last fault. */
    DISK_MARK_IDENTITIES, /* the disks that it has opened */
    DISK_MARKS
} DiskMark;

char *disk_mark_path(uint32_t vmid, DiskMark mark);                 /* (transfer full) */
void disk_mark_set(uint32_t vmid, DiskMark mark, const char *text); /* NULL removes it */
bool disk_mark_is_set(uint32_t vmid, DiskMark mark);

/** disk_fault_record_last_ms: when a fault last kept this QEMU from running, by the monotonic
 *  clock; 0: never */
int64_t disk_fault_record_last_ms(uint32_t vmid);
