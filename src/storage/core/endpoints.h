#pragma once
#include "storage/core/storage_cfg.h"

/* The TCP servers that a node connects to in order to use a storage. */

typedef struct {
    char *host; /* a name or an address */
    uint16_t port;
} StorageEndpoint;

/**
 * storage_endpoints:
 * @ceph_conf: (nullable): the text of the cluster's ceph.conf, for Ceph storages without `monhost`
 *
 * The addresses of Ceph's OSDs are in no file. The first port of their
 * range, on the known servers, stands for them.
 *
 * Returns: (transfer full) (element-type StorageEndpoint): empty for a local storage
 */
GArray *storage_endpoints(const QSection *storage, const char *ceph_conf);
