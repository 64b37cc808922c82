#pragma once
#include "cfs/core/version.h"

/*
 * Passes replica_shown() to the next quorate-cfsd of the same boot. The file needs no sync and no
 * validation: a digest that is missing or wrong matches no state.
 */

/** cfs_shown_open: @path (nullable). Returns: -1 without a file, which the others accept. */
int cfs_shown_open(const char *path);
void cfs_shown_close(int fd);
Digest cfs_shown_read(int fd);
void cfs_shown_write(int fd, Digest shown);
