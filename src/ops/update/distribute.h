#pragma once
#include "ops/ops.h"
#include "ops/update/core/commands.h"

/* A rolling update that installs a package file of Quorate. */

/**
 * update_with_package:
 * @file: on this node
 *
 * Gives the package to the nodes of the plan and runs its checks on all of them, before any node is
 * changed. Unless @dry_run, it then starts the update. A node that has the package's version is
 * skipped, unless it has to reboot or is in maintenance.
 *
 * Returns: (transfer full): as update_plan(), with "version", "installed", "notes" and "skipped"
 */
JsonArray *update_with_package(Ops *ops, const UpdateOptions *options, const char *file,
                               bool dry_run, GError **error);

/** update_package_receive: a node's part of that: gets the package from @source, checks it, and
 *  stores the result. */
bool update_package_receive(Ops *ops, const UpdatePackage *package, const char *source,
                            GError **error);

JsonObject *update_package_result(const char *id, GError **error); /* (transfer full) */

/** update_package_discard: removes this node's copy. Errors: Q_ERROR_BUSY: the update needs it */
bool update_package_discard(Ops *ops, const char *id, GError **error);
