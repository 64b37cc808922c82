#pragma once
#include <glib.h>

/** upgrade_find_two_writers: the drives of all VMs that have a volume in common without shared=1.
 *  @root: as for upgrade_checks_run(). Returns: (transfer full) (element-type utf8): one per pair
 */
GPtrArray *upgrade_find_two_writers(const char *root);
