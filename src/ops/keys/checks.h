#pragma once
#include "cluster/corosync_conf.h"
#include "ops/ops.h"

/* Other work that a key rotation must not disturb. */

/** rotation_check: @conf: (nullable) outside a cluster.
 *  Errors: Q_ERROR_BUSY during a join or a rolling update; Q_ERROR_UNSUPPORTED */
[[nodiscard]] bool rotation_check(CfsClient *cfs, const CorosyncConf *conf, GError **error);

/** rotation_await_migrations: waits for those that are running now, without a time limit. */
bool rotation_await_migrations(Ops *ops, GError **error);
