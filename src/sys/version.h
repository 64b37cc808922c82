#pragma once
#include "base/format_version.h"

/* The identity of this build. tools/version-source generates the implementation. */

/** q_version: Returns: the release, e.g. "0.3.0" */
const char *q_version(void);

/** q_commit: Returns: the first 16 hex digits of the Git commit, or "unknown" if the source tree
 *  is neither a checkout nor made by `git archive` */
const char *q_commit(void);

/* The status key in which quorate-cfsd publishes "VERSION COMMIT". Releases before 0.3.0 do not. */
#define Q_VERSION_STATUS_KEY "quorate-version"
