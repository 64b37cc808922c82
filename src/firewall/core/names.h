#pragma once
#include "firewall/core/verdict.h"

/* Names of protocols, ports, ICMP types, Ethernet types and log levels. All match in any case. */

/** fw_names_new: @protocols and @services (nullable): the texts of these files in /etc */
FwNames *fw_names_new(const char *protocols, const char *services);
void fw_names_free(FwNames *names);

/** fw_table_new: a hash table whose keys are strings that match in any case; it owns nothing */
GHashTable *fw_table_new(void);

bool fw_name_is_valid(const char *name, size_t length_max);           /* [A-Za-z][A-Za-z0-9_-]+ */
bool fw_number_parse(const char *text, int64_t max, int64_t *number); /* decimal digits only */

bool fw_protocol_parse(const FwNames *names, const char *text, uint8_t *protocol);
bool fw_protocol_has_ports(uint8_t protocol);
uint8_t fw_protocol_family(uint8_t protocol); /* 4 for ICMP, 6 for ICMPv6, else 0 */

/** fw_port_range_parse: the first @length bytes of @text: a number, "A:B" or a service name */
bool fw_port_range_parse(const FwNames *names, const char *text, size_t length, FwPorts *ports);

/** fw_ports_parse: a comma list of numbers, ranges "A:B" and service names, appended to @ports
 *  (nullable) as FwPorts */
bool fw_ports_parse(const FwNames *names, const char *text, GArray *ports, GError **error);

/** fw_icmp_parse: a name as in iptables or ip6tables, "TYPE" or "TYPE/CODE" */
bool fw_icmp_parse(uint8_t family, const char *text, FwIcmp *icmp);

/** fw_ether_type_parse: a name as in /etc/ethertypes, or a hexadecimal number */
bool fw_ether_type_parse(const char *text, uint16_t *type);

#define FW_LOG_LEVELS "emerg alert crit err warning notice info debug nolog"
#define FW_NOLOG 8
int fw_log_level_parse(const char *text); /* 0 to 7, FW_NOLOG, or -1 */

const FwHelper *fw_helper_find(const char *name); /* or NULL */
