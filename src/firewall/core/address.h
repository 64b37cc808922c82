#pragma once
#include "base/error.h"

/* IPv4 and IPv6 addresses and networks as values. The structs have no padding and unused bytes are
 * zero, so they can be compared with memcmp(). */

typedef struct {
    uint8_t family;    /* 4 or 6; 0: no address */
    uint8_t bytes[16]; /* network byte order */
} FwAddress;

typedef struct {
    FwAddress address;
    uint8_t length;
} FwPrefix;

#define FW_ADDRESS_TEXT_MAX 52 /* with "/128" and the final NUL */

bool fw_address_parse(const char *text, FwAddress *address);
/** fw_address_text: Returns: @buffer */
const char *fw_address_text(const FwAddress *address, char buffer[FW_ADDRESS_TEXT_MAX]);
int fw_address_compare(const FwAddress *a, const FwAddress *b); /* IPv4 sorts first */
int fw_address_bits(const FwAddress *address);                  /* 32 or 128 */

/** fw_prefix_parse: "ADDRESS" or "ADDRESS/LENGTH". Host bits are kept: see fw_prefix_network(). */
bool fw_prefix_parse(const char *text, FwPrefix *prefix);
/** fw_prefix_text: a single address has no "/LENGTH". Returns: @buffer */
const char *fw_prefix_text(const FwPrefix *prefix, char buffer[FW_ADDRESS_TEXT_MAX]);
FwPrefix fw_prefix_of(const FwAddress *address);    /* /32 or /128 */
FwPrefix fw_prefix_network(const FwPrefix *prefix); /* host bits cleared */
FwAddress fw_prefix_last(const FwPrefix *prefix);   /* host bits set */
bool fw_prefix_contains(const FwPrefix *prefix, const FwAddress *address);
int fw_prefix_compare(const FwPrefix *a, const FwPrefix *b); /* by address, then length */

/** fw_prefixes_new: Returns: (transfer full) (element-type FwPrefix): an empty array */
GArray *fw_prefixes_new(void);
/** fw_prefixes_add: appends an address, a network or a range "A-B". Returns: false if @text is
 *  none of these */
bool fw_prefixes_add(GArray *prefixes, const char *text);
/** fw_prefixes_contain: @prefixes must be sorted and disjoint */
bool fw_prefixes_contain(const GArray *prefixes, const FwAddress *address);

/** fw_range_parse: "A-B", both of one family, with A <= B */
bool fw_range_parse(const char *text, FwAddress *first, FwAddress *last);
