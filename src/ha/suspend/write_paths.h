#pragma once
#include "base/section_config.h"
#include "guest/qemu/sockets_priv.h"
#include "ha/core/lrm/suspended.h"
#include "ha/suspend/file_sync.h"

/*
 * Where the processes of a VM can write (S54, S55), found in /proc and /sys: nothing here touches
 * a storage. Whatever is not known to be local counts as shared, and whatever is not known to use
 * the IP stack counts as unblockable.
 */

/* What storage.cfg says. Immutable. */
typedef struct {
    char **shared_paths;
    char **local_groups;  /* LVM volume groups that are not shared */
    char **qemu_storages; /* the IDs of those that QEMU may reach with a client of its own */
} StorageMap;

StorageMap *storage_map_new(const char *storage_cfg); /* (nullable) */
void storage_map_unref(StorageMap *map);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(StorageMap, storage_map_unref)

/** storage_map_names_client: whether the VM configuration @text may have a disk that QEMU reaches
 *  over the network itself. */
bool storage_map_names_client(const StorageMap *map, const char *text);

typedef struct {
    bool kernel_client, qemu_client;
    bool directory;    /* it exports a directory that is not local */
    bool unsent;       /* a connection of a client of its own holds unacknowledged data */
    char *unblockable; /* why; or NULL */
    char *obstacle;    /* why it cannot be suspended; or NULL */
    GArray *cached;    /* OpenFile: shared, and written through the page cache */
    char *cached_path; /* of the first */
} WritePaths;

/** write_paths_find: @pids (element-type pid_t) should be frozen.
 *  @qemu_client: its configuration says so */
WritePaths *write_paths_find(const StorageMap *map, const GArray *pids, bool qemu_client);
/** write_paths_add_sockets: judges the connections of @vmid. @all: (nullable): NULL: unknown */
void write_paths_add_sockets(WritePaths *paths, uint32_t vmid, const GArray *pids,
                             const GateSockets *all);
/** write_paths_describe: fills in what @frozen says about storage.
 *  @host_obstacle: (nullable): why this host cannot block all of its traffic */
void write_paths_describe(const WritePaths *paths, const char *host_obstacle, HaFrozen *frozen);
void write_paths_free(WritePaths *paths);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(WritePaths, write_paths_free)

bool write_paths_has_network_root(void); /* this host's root file system is on the network */
