#pragma once
#include <sys/types.h>
#include "base/error.h"

/* Small files of /sys and /proc, and locks that name their holder. */

/** q_sysfs_read: (transfer full): an attribute without its newline; "" if it cannot be read */
char *q_sysfs_read(const char *sysfs, const char *name);

/** q_sysfs_write: writes @text with one call, as the kernel expects it */
bool q_sysfs_write(const char *path, const char *text, GError **error);

/** q_fdinfo_number: the number after @key in the text @fdinfo (nullable); 0 if there is none */
long q_fdinfo_number(const char *fdinfo, const char *key, int base);

/** q_file_lock_holder: the process that has a POSIX write lock on the file; 0: none */
pid_t q_file_lock_holder(const char *path);
