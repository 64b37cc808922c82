#pragma once
#include "ops/ops.h"
#include "sys/paths.h"

/* The copies of packages on this node: a directory for each ID, which is a UUID. */
#define UPDATE_PACKAGES_DIR Q_STATE_DIR "/update-packages"
#define PACKAGE_STORE_DEB "quorate.deb"
#define PACKAGE_STORE_RESULT "check.json" /* of update_package_check() */

char *package_store_path(const char *id, const char *name); /* (transfer full) */

/** package_store_import: copies @file. Returns: (transfer full): its SHA-256 */
char *package_store_import(const char *id, const char *file, GError **error);

/** package_store_fetch: gets the copy from the node @source, unless that is this node */
bool package_store_fetch(Ops *ops, const char *id, const char *source, GError **error);

/** package_store_read: (transfer full): a part of the copy in base64; "" after its end */
char *package_store_read(const char *id, int64_t offset, GError **error);

[[nodiscard]] bool package_store_verify(const char *id, const char *sha256, GError **error);

/** package_store_remove: @name: a file or directory of the copy; NULL: all. Failures are logged. */
void package_store_remove(const char *id, const char *name);

/** package_store_prune: removes the copies that interrupted commands and abandoned updates have
 *  left. The copy of an update that can still be resumed stays. */
void package_store_prune(Ops *ops);
