#pragma once
#include "setup/addresses.h"

enum { SETUP_DISKS_MAX = 64 };

/* The parameters of `pvecm setup`. */
typedef struct {
    char *create, *join, *address, *link1, *storage, *raidlevel;
    char *failure_domain;
    char **zfs;
    bool replace, bridge, pin_nics, wipe, accept_virtual, yes, dry_run;
} SetupOptions;

typedef struct {
    const char *path;
    const char *in_use;  /* why it must not be touched */
    const char *content; /* why it is not empty */
    bool has_pool_label; /* of a pool with the storage's name */
    uint64_t size_bytes;
} SetupDisk;

typedef enum { SETUP_TIME_RUNS, SETUP_TIME_STOPPED, SETUP_TIME_MISSING } SetupTime;
typedef enum { SETUP_ZFS_USABLE, SETUP_ZFS_UNLOADED, SETUP_ZFS_MISSING } SetupZfs;

/* What was found on the host. Strings are borrowed, and NULL where they do not apply. */
typedef struct {
    const char *node;
    bool shares_system; /* a lab host or container: the kernel and the packages are not its own */
    const char *hosts;  /* the file */

    SetupAddress address, link1;
    const char *mac;
    const char *interfaces, *pending; /* the file, and its copy with unapplied changes */
    const char *network_owner;        /* what configures the NIC, unless ifupdown does */
    const char *spare_nic;            /* has no address */
    bool has_bridge, bridge_is_configured, address_is_bridged, lacks_ifupdown;
    const char *unpinned_nics, *kernel_named_nics; /* lists; the second cannot be pinned */

    SetupTime time;
    bool lacks_mirror;            /* apt has no network source */
    bool has_watchdog;            /* that HA can use */
    bool lacks_watchdog;          /* it has none, and softdog is the remedy */
    const char *watchdog_problem; /* of the devices that HA cannot use */
    const char *watchdog_choice;  /* the driver that quorate-watchdogd has to be set to */
    bool is_unaccepted_vm;
    bool lacks_admin; /* root has no password, and there is no other administrator */

    const char *cluster;         /* that this node is in */
    bool has_token_host;         /* the token is from a node of that cluster */
    const char *cluster_refusal; /* of the checks of create or join */
    const char *join_losses;     /* what a join discards here: a warning on each line */
    const char *failure_domain;  /* of this node */
    bool clock_differs;          /* that is the reason */

    SetupZfs zfs;
    const char *zfs_gap;       /* why the next kernel, or a later one, will have no module */
    bool next_lacks_zfs;       /* it is the next one */
    const char *zfs_rejection; /* "CAUSE; REMEDY" if the next kernel would reject its module */
    const char *zfs_packages;  /* what apt would install; "" if it offers nothing that helps */
    bool zfs_is_backport;
    const char *unsupported_kernel; /* apt has no OpenZFS for it */
    const char *missing_headers; /* the package for a kernel without the module, if apt lacks it */
    const char *apt_problem;     /* any other reason why apt cannot install OpenZFS */
    bool rejects_dkms;           /* Secure Boot without an enrolled key */
    bool has_arc_limit, has_pool, storage_is_defined, storage_has_node;
    const char *storage_refusal, *storage_blocksize;
    const char *pool_raidz; /* (nullable): the level of the existing pool, if that is raidzN */
    guint pool_width;       /* the disks of one of its vdevs */
    uint64_t memory_bytes;
    SetupDisk disks[SETUP_DISKS_MAX];
    size_t disk_count;
} SetupFacts;

/* In the order in which they run. DHCP may give the bridge another address, so /etc/hosts follows
 * it. The join precedes the build of OpenZFS, during which its token could expire. */
typedef enum {
    SETUP_STEP_TIME,
    SETUP_STEP_BRIDGE,
    SETUP_STEP_HOSTS,
    SETUP_STEP_SOFTDOG,
    SETUP_STEP_WATCHDOG,
    SETUP_STEP_VIRTUAL,
    SETUP_STEP_CLUSTER,
    SETUP_STEP_DOMAIN,
    SETUP_STEP_ARC,
    SETUP_STEP_ZFS,
    SETUP_STEP_WIPE,
    SETUP_STEP_POOL,
    SETUP_STEP_STORAGE,
    SETUP_STEP_NICS,
    SETUP_STEPS,
} SetupStep;

typedef struct {
    char *steps[SETUP_STEPS];                 /* descriptions; NULL: not needed */
    GPtrArray *blockers, *warnings, *skipped; /* char *; a blocker is "CAUSE; REMEDY" */
    char *hosts, *interfaces;                 /* the new files */
    const char *raidlevel;
    const char *blocksize; /* of a new storage; NULL: the default of ZFS */
    bool installs_zfs;     /* that step needs apt */
    uint64_t arc_bytes;
} SetupPlan;

SetupPlan *setup_plan_new(const SetupOptions *options, const SetupFacts *facts);
bool setup_plan_has_steps(const SetupPlan *plan);
void setup_plan_free(SetupPlan *plan); /* NULL is fine */
G_DEFINE_AUTOPTR_CLEANUP_FUNC(SetupPlan, setup_plan_free)
