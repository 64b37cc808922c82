#pragma once
#include "ops/ops.h"
#include "ops/update/command.h"
#include "ops/update/core/state.h"

/*
 * This node's copy of the package of `pvecm rolling-update --package`, which it checks and
 * installs. Each use of the option has its own ID, so a dry run never touches the copy of a running
 * update. package_store.h has the files, and distribute.h drives all nodes.
 */

/** update_package_open: stores a copy of @file under a new ID. @package: (out): set also if this
 *  fails. Errors: Q_ERROR_INVALID if @file is not a package of Quorate */
bool update_package_open(const char *file, UpdatePackage *package, GError **error);

void update_package_clear(UpdatePackage *package);
G_DEFINE_AUTO_CLEANUP_CLEAR_FUNC(UpdatePackage, update_package_clear)

/**
 * update_package_check:
 *
 * Checks the copy's checksum, architecture and version, that apt can install it, and runs the
 * package's own `pvecm doctor --upgrade-from`. Nothing is installed.
 *
 * Returns: (transfer full): {installed: this node's version, current: 1 if that is the package's,
 *   notes: what the upgrade changes}; NULL if the package must not be installed
 */
JsonObject *update_package_check(const UpdatePackage *package, GError **error);

/** update_package_install: repeats the checks, runs apt as the update's command, and removes the
 *  copy. It succeeds at once if the package is installed. */
bool update_package_install(const UpdatePackage *package, const CommandWatch *watch,
                            int64_t timeout_s, GError **error);
