#pragma once
#include "replication/replica/diverged.h"

/* Sets volumes aside as diverged data, and creates the volumes that take their places. */

/** diverged_check_room: before @volids (element-type utf8) are set aside: their storages have room
 *  for the copies that take their places. Errors: Q_ERROR_FULL */
[[nodiscard]] bool diverged_check_room(StorageSet *set, GPtrArray *volids, GError **error);

/** diverged_keep: gives @volid another name, as belonging to set @name. There is no @volid then. */
bool diverged_keep(StorageSet *set, CfsClient *cfs, const char *name, const char *volid,
                   GError **error);

/** diverged_keep_own: likewise for a disk of a stopped VM on this node, which gets another copy. */
bool diverged_keep_own(StorageSet *set, CfsClient *cfs, const char *name, const char *volid,
                       GError **error);

/** diverged_keep_copies: makes the set @name of copies of @volids (element-type utf8), which stay
 * as they are. Its record has @members before the first copy begins. Errors: Q_ERROR_FULL */
bool diverged_keep_copies(StorageSet *set, CfsClient *cfs, const char *name, GPtrArray *volids,
                          JsonObject *members, GError **error);

/** diverged_go_on: makes @volid anew, with what set @name keeps of it, so that only what differs
 *  has to come. */
bool diverged_go_on(StorageSet *set, CfsClient *cfs, const char *name, const char *volid,
                    GError **error);

/** diverged_pass_on: likewise for a volume that comes as snapshots: it gets those of @wanted
 *  (element-type StorageSnapshot) that are kept. If there are none, there is no @volid. */
bool diverged_pass_on(StorageSet *set, const char *name, const char *volid, GPtrArray *wanted,
                      GError **error);
