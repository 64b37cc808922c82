#pragma once
#include "needs/needs.h"
#include "sdn/lookup.h"
#include "storage/storage.h"

/* The inputs of the checks in needs/needs.h: looked up on this node, or read from the cluster. */

/**
 * guest_resource_check:
 * @resource: a host resource (needs/needs.h)
 * @activate: for a start: activates the storage, and may wait for its server or for a vnet.
 * Otherwise only paths on storages that are mounted already are looked up, and the rest passes.
 *
 * Returns: whether this node has @resource
 */
[[nodiscard]] bool guest_resource_check(CfsClient *cfs, StorageSet *set, SdnLookup *sdn,
                                        const char *resource, bool activate, GError **error);

/** guest_resource_may_hang: its lookup touches a file system that may be remote. */
[[nodiscard]] bool guest_resource_may_hang(const char *resource);

/** guest_node_probe: this node, with the host resources of @needs looked up now. Its hardware is
 *  left unknown. @set: must outlive the result */
GuestNode *guest_node_probe(CfsClient *cfs, StorageSet *set, const GuestNeeds *needs);

/** guest_node_read: node @name by the status keys that it has published. @set: must outlive the
 *  result. @facts: false: without its facts and replicas */
GuestNode *guest_node_read(CfsClient *cfs, StorageSet *set, const char *name, bool facts);

/** guest_nodes_read: (transfer full) (element-type GuestNode): all nodes, sorted by name.
 *  @online: (out) (optional) (transfer full): the set of those that are online */
GPtrArray *guest_nodes_read(CfsClient *cfs, StorageSet *set, GHashTable **online);

/** guest_facts_wait: until the facts of all online nodes cover the file version @version, for at
 *  most two seconds. */
void guest_facts_wait(CfsClient *cfs, uint64_t version);
