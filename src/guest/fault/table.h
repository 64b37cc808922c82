#pragma once
#include "guest/config/call.h"
#include "guest/config/file.h"
#include "storage/core/disk_fault.h"
#include "storage/storage.h"

/* The table of a VM's disk faults. CONTRIBUTING.md has the recipe for a new row. */

/* One examination of a VM on this node. The VM may be stopped, or on another node. */
typedef struct {
    const GuestCall *call;
    DiskUse use;      /* what is about to happen; 0: the node's watcher polls */
    int64_t since_ms; /* at the commit of a copy: when that began; otherwise 0 */
    bool is_running;  /* on this node */
    bool is_recorded; /* the node has a fault of this row on record */

    /* Read on first use, by the functions below. */
    const GuestSection *section;
    GuestFile *file;
    StorageSet *set;
    bool has_read_file, has_read_set;
    bool is_gone; /* after disk_probe_file(): the cluster has no VM with this ID */
} DiskProbe;

void disk_probe_clear(DiskProbe *probe);
G_DEFINE_AUTO_CLEANUP_CLEAR_FUNC(DiskProbe, disk_probe_clear)

/* All are borrowed, and NULL if the cluster filesystem does not provide them. */
const GuestFile *disk_probe_file(DiskProbe *probe);       /* from whichever node has the VM */
const GuestSection *disk_probe_section(DiskProbe *probe); /* what the VM runs or starts with */
StorageSet *disk_probe_storages(DiskProbe *probe);
bool disk_probe_is_home(DiskProbe *probe); /* the VM is not known to be on another node */

/** disk_is_deleted: only an active storage proves that. A path may be absent because its disk is
 * not connected. */
bool disk_is_deleted(StorageSet *set, const char *volume);

typedef enum {
    DISK_SOUND,   /* a recorded fault has ended */
    DISK_FAULTY,  /* the fault is recorded and published, and refuses the uses that it blocks */
    DISK_UNKNOWN, /* a recorded fault stays (D3) */
    DISK_UNSAFE,  /* likewise, but this use is refused with the fault's text */
} DiskVerdict;

/**
 * DiskFaultDetect:
 * @fault: filled from the row. For DISK_FAULTY and DISK_UNSAFE, set its text, and its drive if
 *   there is one. Remove from its `blocks` what this case does not block.
 */
typedef DiskVerdict DiskFaultDetect(DiskProbe *probe, DiskFault *fault);

typedef struct {
    const char *kind;
    DiskFaultDetect *detect; /* never NULL */
    DiskUse blocks;
    const char *ends;  /* the finding's advice: what ends the fault */
    const char *field; /* (nullable): see DiskFault. The finding is otherwise `disk-fault`. */

    /* (nullable): whether the watcher is to examine a running VM that has no such fault on record.
     * It must be cheap. A recorded fault is always examined again, until it has ended. */
    bool (*is_polled)(uint32_t vmid);
    bool is_routine; /* the watcher examines each running VM for it, at least once a minute */

    /* (nullable): updates what @detect compares with. See disk_faults_follow(). */
    void (*follow)(DiskProbe *probe, bool has_changed);
} DiskFaultRow;

extern const DiskFaultRow disk_fault_rows[]; /* ends with a row of zeros */

/* The functions of the rows. */
DiskFaultDetect corrupt_image_detect, missing_disk_detect;
DiskFaultDetect faulty_line_detect, unlisted_disk_detect;
void unlisted_disk_follow(DiskProbe *probe, bool has_changed);
DiskFaultDetect other_volume_detect, other_writer_detect;

DiskFaultDetect lun_detect, lun_device_detect;
bool lun_is_used(uint32_t vmid);
void lun_follow(DiskProbe *probe, bool has_changed);
