#pragma once
#include "cfs/client/client.h"

/*
 * Finds revisions in this node's copy of the configuration history. For root; needs no quorum.
 * Paths are relative to /etc/pve. A VM's file is followed across nodes, and may also be named
 * "qemu-server/VMID.conf". Both return 0 if the history has no such revision or cannot be read.
 */

/** history_line_revision: the revision that brought line @line (from 1) of the present file */
uint64_t history_line_revision(CfsClient *cfs, const char *path, unsigned line);

/** history_deletion_revision: the revision that deleted the file, if it is still absent.
 *  `pvecm revert REVISION PATH` restores it. */
uint64_t history_deletion_revision(CfsClient *cfs, const char *path);
