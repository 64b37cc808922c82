#pragma once
#include "guest/core/config.h"
#include "needs/node.h"

/*
 * What a VM needs on a node in order to start there, and in order to migrate there. Every
 * prediction (HA placement, admission, what-if, explain, a migration's dry run) and the start and
 * migration themselves call these two checks.
 *
 * A host resource is something that only the node can look up. It is named "KIND SUBJECT", and the
 * node lists it in GuestFacts if it is missing (guest/device/resources.h):
 *
 *     bridge NAME [MTU]     device KEY VALUE      file PATH      program NAME      cpu MODEL
 *     cpu-features OPTION   memory MIB            firewall rules readonly-volume VOLUME
 *     hook VOLUME           snippet VOLUME        iso VOLUME     volume VOLUME
 *     backing VOLUME
 *
 * A new kind of requirement is one entry in needs.c and one lookup in resources.c.
 */
typedef struct GuestNeeds GuestNeeds; /* immutable, and independent of the configuration */

GuestNeeds *guest_needs_new(const GuestConfig *config, uint32_t vmid);
void guest_needs_free(GuestNeeds *needs);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(GuestNeeds, guest_needs_free)

/** guest_needs_resources: (transfer container) (element-type utf8): the host resources that the
 *  checks look for, possibly with repeats */
GPtrArray *guest_needs_resources(const GuestNeeds *needs);

/** guest_needs_storages: (transfer container) (element-type utf8): IDs of the storages that the
 *  next start uses. @media: those of CD-ROM images instead of those that it cannot do without */
GPtrArray *guest_needs_storages(const GuestNeeds *needs, bool media);
const char *guest_needs_backup_storage(const GuestNeeds *needs); /* (nullable): of a live restore */

/* A disk, EFI disk or TPM state of the next start. Strings are borrowed from the needs. */
typedef struct {
    const char *key, *volume;
    bool owned, replicate; /* a replication job includes it if both are set */
} GuestLocalDisk;

/** guest_needs_local_disks: (transfer full) (element-type GuestLocalDisk): those on storages that
 *  are not shared. @node: any node, for its storages */
GArray *guest_needs_local_disks(const GuestNeeds *needs, const GuestNode *node);

guint guest_needs_disk_count(const GuestNeeds *needs); /* without EFI disk and TPM state */

/** guest_needs_pending_error: (nullable): why no node can start the VM with its pending changes */
const char *guest_needs_pending_error(const GuestNeeds *needs);

/** guest_needs_exclusive: (transfer full) (nullable): the PCI devices and huge pages of the next
 *  start, named for messages. VMs with a name in common compete for that resource. */
char **guest_needs_exclusive(const GuestNeeds *needs);

typedef enum {
    GUEST_OBSTACLE_OFFLINE, /* a storage is lost on the node, or restricted to other nodes */
    GUEST_OBSTACLE_REPLICA, /* a local disk has no replica on the node */
    GUEST_OBSTACLE_OTHER,
    /* The following kinds are warnings. */
    GUEST_OBSTACLE_MEDIUM, /* the start ejects the CD-ROM image of .key */
    GUEST_OBSTACLE_NOTICE,
} GuestObstacleKind;

typedef struct {
    GuestObstacleKind kind;
    char *key;     /* (nullable): of the configuration */
    char *text;    /* the whole message */
    bool is_disk;  /* detaching the disk .key removes the obstacle */
    bool is_lost;  /* OFFLINE: the storage may come back */
    bool for_long; /* lost for longer than a restart of the server takes */

    /* (nullable): the missing resource, if the VM's pre-start hook may create it. Borrowed from the
     * needs. */
    const char *hook_resource;
} GuestObstacle;

bool guest_obstacle_blocks(const GuestObstacle *obstacle);

/** guest_obstacles_text: (transfer full) (nullable): the messages of @obstacles that block, or of
 *  those that do not, separated by semicolons */
char *guest_obstacles_text(const GPtrArray *obstacles, bool blocking);

/**
 * guest_needs_check_start:
 * @is_home: the VM's configuration, and so its local disks, are on @node. Otherwise it arrives
 *   without its disks being copied, as in a recovery.
 *
 * Checks a cold start, pending changes applied. Unused disks, snapshots and a saved state are not
 * needed: a recovery boots the VM.
 *
 * Returns: (transfer full) (element-type GuestObstacle)
 */
GPtrArray *guest_needs_check_start(const GuestNeeds *needs, const GuestNode *node, bool is_home);

/**
 * guest_obstacles_relax:
 * @obstacles: of a start of the VM on a node other than @home
 * @nodes: (nullable) (element-type GuestNode): the cluster; NULL: the target is already chosen
 *
 * Turns into warnings the obstacles in spite of which a start may succeed: a bridge or device that
 * the VM's pre-start hook may create, and the lack of KVM, unless an online node other than @home
 * is a better choice.
 */
void guest_obstacles_relax(GPtrArray *obstacles, const GuestNeeds *needs, const char *home,
                           const GPtrArray *nodes);

typedef struct {
    const GuestNode *source;
    const char *targetstorage; /* (nullable): as guest_storage_there() takes it */
    bool running;              /* a live migration */
    bool forced;               /* a stopped VM moves in spite of local devices */
    bool ejects_media;         /* a stopped VM moves in spite of CD-ROM images */
    bool has_default_network;  /* the migration network of datacenter.cfg, if there is one */
} GuestMigrationOptions;

/**
 * guest_needs_check_migration:
 *
 * Every volume that the configuration names has to get to @target, also of snapshots. What a
 * stopped VM needs only in order to start there is a warning.
 *
 * Returns: (transfer full) (element-type GuestObstacle)
 */
GPtrArray *guest_needs_check_migration(const GuestNeeds *needs, const GuestNode *target,
                                       const GuestMigrationOptions *options);

/** guest_needs_check_host: the part of both checks that depends on the facts of @node.
 *  @live: for the configuration that the VM runs with, not that of its next start
 *  Returns: (transfer full) (element-type GuestObstacle) */
GPtrArray *guest_needs_check_host(const GuestNeeds *needs, const GuestNode *node, bool live);

/** guest_needs_lack_uplink: a bridge of a connected NIC has lost its uplink on @node */
bool guest_needs_lack_uplink(const GuestNeeds *needs, const GuestNode *node);

/** guest_local_devices: (transfer full) (element-type utf8): keys that name a device or directory
 *  of the host, with or without a mapping */
GPtrArray *guest_local_devices(const GuestSection *section);

#define GUEST_SNAPSHOTS_ONLINE                                                                     \
    "online storage migration not possible if non-replicated snapshot exists: "                    \
    "shut the VM down first"
