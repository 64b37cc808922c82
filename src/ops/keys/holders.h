#pragma once
#include "cluster/corosync_conf.h"
#include "ops/keys/core/state.h"
#include "ops/ops.h"

/*
 * The hosts that hold the cluster's keys. The rotation's state lists the members, and a host that
 * is listed but no longer a member makes a rotation due. Every command that changes corosync.conf
 * updates the list in the same commit, and quorate-apid does so after an edit of the file.
 */

/** rotation_holders_update: compares @state with the members, in memory. @conf: (nullable) outside
 * a cluster. @has_changed: (inout) (optional): set if @state has changed */
[[nodiscard]] bool rotation_holders_update(CfsClient *cfs, const CorosyncConf *conf,
                                           RotationState *state, bool *has_changed, GError **error);

/** rotation_holders_record: adds to @txn what follows from its change of corosync.conf. */
[[nodiscard]] bool rotation_holders_record(CfsClient *cfs, CfsTxn *txn, const CorosyncConf *before,
                                           const CorosyncConf *after, GError **error);

/** rotation_holders_commit: likewise for the present file. Errors: also Q_ERROR_CONFLICT */
[[nodiscard]] bool rotation_holders_commit(CfsClient *cfs, GError **error);

/** rotation_holders_have_left: whether a rotation is due; false also if that cannot be read */
bool rotation_holders_have_left(CfsClient *cfs);

/** rotation_is_imminent: a rotation is due, and rotation_check() allows it. */
bool rotation_is_imminent(CfsClient *cfs);

/** rotation_await_imminent: waits a minute at most until that rotation has ended. */
void rotation_await_imminent(CfsClient *cfs);

/** rotation_follow_at: likewise on a host that has left, through the member at @address. A join
 *  that follows then finds the new certificates. */
void rotation_follow_at(Ops *ops, const char *address);
