#pragma once
#include "base/error.h"

/* Chooses versions of packages from what apt-cache prints. */

/** setup_zfs_supports: whether the zfs-dkms of @record, from `apt-cache show`, builds for the
 *  kernel @release. Debian states the limit as the linux-libc-dev that the package recommends. */
bool setup_zfs_supports(const char *record, const char *release);

bool setup_is_backport(const char *record);

/** setup_backports_suite: (transfer full) (nullable): such as "bookworm-backports", if it has a
 *  version in @versions, from `apt-cache madison` */
char *setup_backports_suite(const char *versions);

/**
 * setup_headers_argument:
 * @image_version: (nullable): of the installed metapackage of the kernel
 *
 * The headers must follow the kernel's own suite. Newer ones would be built for in vain, and on
 * Debian 13 they would bring their kernel.
 *
 * Returns: (transfer full) (nullable): how apt-get installs the metapackage @package; NULL if
 *   @versions has none
 */
char *setup_headers_argument(const char *package, const char *versions, const char *image_version);
