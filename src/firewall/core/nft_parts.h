#pragma once
#include "firewall/core/nft.h"

/*
 * The chains and sets of one VM or vnet, which is their owner: "vm100" or "vnet.web". Only the maps
 * of the base chains refer to them from outside, so a transaction can change them on its own. That
 * lets a large change load in the background while the other rules keep changing.
 */

#define FW_NFT_VM_OWNER "vm%u"

/** fw_nft_large_changes: Returns: (transfer full): the set of the owners whose change from @old to
 *  @nft takes long to load */
GHashTable *fw_nft_large_changes(const FwNft *nft, const FwNft *old);

/** fw_nft_part: Returns: (transfer full): a copy of what @owner has, for fw_nft_difference() */
FwNft *fw_nft_part(const FwNft *nft, const char *owner);

/** fw_nft_hold_back: gives each of @owners (a set) what it has in @old, with all that this may
 *  refer to. A NIC or vnet that @old lacks drops new connections. */
void fw_nft_hold_back(FwNft *nft, const FwNft *old, GHashTable *owners);

/** fw_nft_exchange: makes in @nft the change from the part @before to the part @after */
void fw_nft_exchange(FwNft *nft, const FwNft *before, const FwNft *after);
