#pragma once
#include "firewall/core/file.h"

/* Reduces the entries of an IP set, among which the longest prefix decides, to disjoint prefixes.
 */

/* Of entries with the same prefix, the one that is listed last here wins. */
typedef enum { FW_INCLUDE, FW_EXCLUDE, FW_INCLUDE_ALWAYS } FwEntryKind;

typedef struct {
    QCidr prefix; /* without host bits */
    uint8_t kind; /* FwEntryKind */
} FwSetEntry;

GArray *fw_set_entries_new(void);
/** fw_set_entries_add: ignores a @prefix without an address */
void fw_set_entries_add(GArray *entries, const QCidr *prefix, FwEntryKind kind);

/**
 * fw_set_reduce:
 * @section: (nullable): a set whose plain addresses are used. It caches the last result.
 * @more: (element-type FwSetEntry): further entries, such as the section's resolved aliases
 *
 * Returns: (transfer full) (element-type QCidr): sorted and disjoint; must not be changed
 */
GArray *fw_set_reduce(const FwSection *section, const GArray *more, uint8_t family);

FwSetCache *fw_set_cache_new(void);
void fw_set_cache_free(FwSetCache *cache);
