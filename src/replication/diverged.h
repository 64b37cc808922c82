#pragma once
#include "base/json.h"
#include "storage/storage.h"
#include "sys/file.h"

/*
 * What a node wrote after its last replication and before it was lost exists nowhere else. When its
 * guest has gone on elsewhere and the node gets copies now, its own disks are set aside first: as
 * volumes of their own ("vm-100-diverged-1772226450-0"), so that nothing that becomes of the copy
 * touches them, with a record in /var/lib/quorate/diverged/NAME.json.
 */

/** diverged_name: of a new set of guest @vmid: "diverged-100-1772226450" */
char *diverged_name(uint32_t vmid, int64_t now_s);

/** diverged_check_room: before @volids (element-type utf8) are set aside: their storages have room
 *  for the copies that take their places. Errors: Q_ERROR_FULL */
bool diverged_check_room(StorageSet *set, GPtrArray *volids, GError **error);

/** diverged_keep: gives @volid another name, as belonging to set @name. There is no @volid then. */
bool diverged_keep(StorageSet *set, CfsClient *cfs, const char *name, const char *volid,
                   GError **error);

/** diverged_go_on: makes @volid anew, with what set @name keeps of it, so that only what differs
 *  has to come. */
bool diverged_go_on(StorageSet *set, CfsClient *cfs, const char *name, const char *volid,
                    GError **error);

/** diverged_pass_on: likewise for a volume that comes as snapshots: it gets those of @wanted
 *  (element-type StorageSnapshot) that are kept. If there are none, there is no @volid. */
bool diverged_pass_on(StorageSet *set, const char *name, const char *volid, GPtrArray *wanted,
                      GError **error);

/** diverged_list: (transfer full): [{name, vmid, time, volumes: [{volid, kept, size}]}]
 *  kept: the volume that has it now */
JsonArray *diverged_list(void);

/** diverged_export: copies the images of @name to @folder. */
bool diverged_export(StorageSet *set, const char *name, const char *folder, GError **error);
bool diverged_discard(StorageSet *set, CfsClient *cfs, const char *name, GError **error);

typedef struct {
    char *name;
    const char *why; /* "7 days ago" */
} DivergedEnd;

/** diverged_look: once every REPLICA_LOOK_S, while quorate. Looks are counted, not days of the wall
 *  clock, which may jump: what nobody else has must not go early for that.
 *  Returns: (transfer full) (element-type DivergedEnd): sets that were there for 7 days of looks,
 * or for one on a storage of which less than 15 % is free */
GPtrArray *diverged_look(StorageSet *set);
