#pragma once
#include "needs/needs.h"

typedef enum {
    NEED_DISK, /* also the EFI disk and the TPM state */
    NEED_CLOUDINIT,
    NEED_MEDIUM,     /* a CD-ROM image */
    NEED_HOST_CDROM, /* the host's own drive, which a start leaves empty */
    NEED_KEPT,       /* an unused disk or a saved state */
    NEED_SNIPPET,    /* of cicustom */
    NEED_FIREWALL,   /* of a NIC with firewall=1 */
    NEED_HOST,       /* any other host resource */
} NeedKind;

typedef struct {
    NeedKind kind;
    char *key;
    char *volume;   /* (nullable): a volume ID or an absolute path */
    char *storage;  /* (nullable): of the volume ID */
    char *resource; /* (nullable) */
    char *tag;      /* NEED_DISK on a storage: guest_replica_tag() */
    char *snapshot; /* (nullable): the snapshot that names it */
    char *bridge;   /* (nullable): of a NIC that is connected */
    bool owned;     /* its name says that it belongs to this VM */
    bool shared;    /* shared=1 */
    bool replicate;
    bool is_written;      /* a disk without ro=1, or a cloud-init drive */
    bool hook_may_create; /* the resource, before the VM starts */
} Need;

/* Of one section of the configuration. */
typedef struct {
    GPtrArray *all; /* Need */
    char *invalid;  /* (nullable): why a drive or the machine type does not parse */
    int64_t cpus;   /* sockets x cores */
    int machine_major, machine_minor; /* 0: whatever the node's QEMU has */
    bool wants_kvm;
    bool is_hibernated;
    bool runs_from_backup; /* a live restore or a rehearsal: its overlays are on its node */
    char *backup_storage;  /* (nullable): which it then reads */
    char **exclusive;      /* guest_needs_exclusive(), but never NULL */
} NeedList;

struct GuestNeeds {
    uint32_t vmid;
    NeedList *current;        /* what a running VM has */
    NeedList *next;           /* with pending changes; the same as current if there are none */
    GPtrArray *others;        /* Need: volumes that only pending changes or snapshots name */
    GHashTable *in_snapshots; /* volume IDs of disks that a snapshot names */
    GPtrArray *devices;       /* char *: guest_local_devices() */
    GPtrArray *unmapped;      /* char *: those without a mapping */
    char *pending_error;      /* (nullable): why no node can start it with its pending changes */
};

GPtrArray *obstacles_new(void);
GuestObstacle *obstacles_add(GPtrArray *obstacles, GuestObstacleKind kind, const char *key,
                             const char *format, ...) G_GNUC_PRINTF(4, 5);

void obstacles_check_restore(GPtrArray *obstacles, const GuestNeeds *needs); /* for another node */

/* Returns: NULL, and no obstacle is added, if storage @id is usable on @node.
 * @writes: it has to accept writes */
GuestObstacle *obstacles_check_storage(GPtrArray *obstacles, const GuestNode *node, const char *key,
                                       const char *id, bool writes);
