#pragma once
#include "sys/file.h"

/*
 * Which host is a node. A replaced host still has the node's name and keys, and must not act as
 * that node with its old disks. Each host has a random ID. The file HOSTS_PATH lists the IDs that a
 * node has had, the current one last.
 */
#define HOSTS_PATH "nodes/%s/priv/hosts"

/** host_id_read: (transfer full) (nullable): with its newline */
char *host_id_read(void);

/** host_id_create: (transfer full): stores a new ID, and returns it likewise */
char *host_id_create(GError **error);

/** host_id_is_replaced: whether the list @hosts has a later host than this one */
bool host_id_is_replaced(const char *hosts);

/** host_id_is_joining: a host that joins again is not the last one until it has its vote. */
bool host_id_is_joining(void);

/** host_id_lock_replaced: Returns: (transfer full) (nullable): the lock of pvecm, if this host is
 *  replaced and no command is making it that node again */
QFileLock *host_id_lock_replaced(const char *hosts);
