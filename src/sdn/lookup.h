#pragma once
#include "cfs/client/client.h"
#include "sdn/core/config.h"

/* Whether VMs can use a vnet on this node. It reads the running configuration on first use, and
 * keeps it: make one for each operation. */
typedef struct SdnLookup SdnLookup;

SdnLookup *sdn_lookup_new(CfsClient *cfs);
void sdn_lookup_free(SdnLookup *lookup);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(SdnLookup, sdn_lookup_free)

/** sdn_lookup_vnet: (nullable): the running vnet named @bridge, if it has a zone */
const SdnItem *sdn_lookup_vnet(SdnLookup *lookup, const char *bridge);

/** sdn_lookup_check_name: Errors: no NIC may be attached to @bridge on this node */
[[nodiscard]] bool sdn_lookup_check_name(SdnLookup *lookup, const char *bridge, GError **error);

/**
 * sdn_lookup_check:
 * @wait: for a start: waits until the vnet is available, for 5 s over all calls. Otherwise a vnet
 *   that is pending passes.
 *
 * Errors: the zone is not on this node, or the vnet has the status `error`
 */
[[nodiscard]] bool sdn_lookup_check(SdnLookup *lookup, const SdnItem *vnet, bool wait,
                                    GError **error);
