#pragma once
#include "base/json.h"

/* A fault of a VM's disks, as a node records and publishes it. guest/fault/table.c has the kinds.
 */

/* What a fault can block. Other nodes read these values, so they never change. */
typedef enum : uint32_t {
    DISK_USE_START = 1 << 0,             /* also an incoming migration; HA waits (A3) */
    DISK_USE_RUN = 1 << 1,               /* a resume; the node pauses a VM that runs */
    DISK_USE_COPY = 1 << 2,              /* a clone, snapshot, disk move, resize or hibernation */
    DISK_USE_MIGRATION = 1 << 3,         /* of the running VM */
    DISK_USE_OFFLINE_MIGRATION = 1 << 4, /* of the stopped VM */
    DISK_USE_BACKUP = 1 << 5,
    DISK_USE_REPLICATION = 1 << 6,
    DISK_USE_RECOVERY = 1 << 7,    /* predictions expect no other node to start it from this disk */
    DISK_USE_PREPARATION = 1 << 8, /* of a start: before it takes over replicas or runs a hook */
    DISK_USE_REMOVAL = 1 << 9,     /* a destruction, rollback or rescan, which gives up volumes */
} DiskUse;

#define DISK_FAULT_CORRUPT "corrupt" /* the kind for which HA may use a replica */

typedef struct {
    uint32_t vmid;
    char *kind;      /* the name of its row */
    char *drive;     /* (nullable): "scsi0" */
    char *text;      /* the cause and the command that ends it, without the VM's ID in front */
    char *remedy;    /* (nullable): further advice for the finding */
    char *field;     /* (nullable): it explains a pause, and marks `vm-paused` with this field */
    uint32_t blocks; /* DiskUse */
    bool is_home;    /* the VM is on the node that has found the fault */
} DiskFault;

void disk_fault_free(DiskFault *fault);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(DiskFault, disk_fault_free)

GPtrArray *disk_faults_new(void);                    /* (transfer full) (element-type DiskFault) */
JsonObject *disk_fault_json(const DiskFault *fault); /* (transfer full) */
DiskFault *disk_fault_from_json(JsonObject *object); /* (transfer full) (nullable) */

/** disk_faults_publish: adds @faults to a node's status. Texts are shortened once many faults would
 *  exceed the size of a status key. */
void disk_faults_publish(const GPtrArray *faults, JsonObject *status);

/** disk_faults_parse: (transfer full) (element-type DiskFault). @status: (nullable): also of 0.5.0
 */
GPtrArray *disk_faults_parse(JsonObject *status);
