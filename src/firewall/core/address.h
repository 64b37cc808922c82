#pragma once
#include "base/ip.h"

/* Address ranges and lists of networks. */

/** fw_prefixes_new: Returns: (transfer full) (element-type QCidr): an empty array */
GArray *fw_prefixes_new(void);
/** fw_prefixes_add: appends an address, a network or a range "A-B". Returns: false if @text is
 *  none of these */
bool fw_prefixes_add(GArray *prefixes, const char *text);
/** fw_prefixes_contain: @prefixes must be sorted and disjoint */
bool fw_prefixes_contain(const GArray *prefixes, const QIp *address);

/* A ruleset has so many numbers and addresses that printf() would take a third of its time. */
void fw_append_number(GString *text, uint32_t number);
void fw_append_ip(GString *text, const QIp *address);    /* as q_ip_text() */
void fw_append_cidr(GString *text, const QCidr *prefix); /* as q_cidr_text() */

/** fw_range_parse: "A-B", both of one family, with A <= B */
bool fw_range_parse(const char *text, QIp *first, QIp *last);
