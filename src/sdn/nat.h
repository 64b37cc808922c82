#pragma once
#include "base/error.h"

/* The nftables table for forwarding and SNAT, which is restored when another program changes it. */
typedef struct SdnNat SdnNat;

SdnNat *sdn_nat_new(void);
void sdn_nat_free(SdnNat *nat); /* the table stays */

/** sdn_nat_fd: readable after changes to nftables; -1 while there is no table */
int sdn_nat_fd(const SdnNat *nat);

/** sdn_nat_is_damaged: reads the descriptor. Returns: whether the table must be loaded again */
bool sdn_nat_is_damaged(SdnNat *nat);

/** sdn_nat_update: replaces the table in one transaction, unless it has @content already.
 *  @content: %NULL removes it */
bool sdn_nat_update(SdnNat *nat, const char *content, GError **error);
