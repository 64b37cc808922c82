#pragma once
#include "firewall/core/macros.h"
#include "firewall/core/scope.h"

/* Checks the words of a rule and gives them their meaning. */

typedef enum { FW_IN, FW_OUT, FW_FORWARD } FwDirection;

const char *fw_direction_name(FwDirection direction); /* "in", "out", "forward" */

typedef struct {
    FwAddressKind kind;
    uint8_t family; /* 0 for a set */
    QCidr prefix;   /* as in FwAddressMatch; the first of a list */
    QIp last;
    const char *list; /* if set, the valid comma list that `prefix` is the first of */
    FwRef set;
} FwOperand;

typedef struct {
    uint8_t family; /* of the whole rule with this service; 0: both */
    uint8_t protocol;
    FwIcmp icmp;
    const char *sport, *dport; /* valid lists, or NULL */
} FwService;

typedef struct {
    const FwSection *group; /* of a GROUP rule, which has only `interface` besides */
    const char *interface;
    FwDirection direction;
    FwVerdict verdict;
    int log_level; /* or FW_NOLOG */
    FwOperand source, dest;
    FwService services[FW_MACRO_MATCHES_MAX];
    size_t service_count;
} FwResolvedRule;

/** fw_rule_resolve: @rule points into @words and the files of @scope. @field: (out): at fault. */
bool fw_rule_resolve(const FwScope *scope, const FwRuleWords *words, bool in_group,
                     FwResolvedRule *rule, FwField *field, GError **error);

/** fw_address_list_parse: a comma list of addresses and networks of one family, appended to
 *  @prefixes (nullable). @first: (out) */
bool fw_address_list_parse(const char *text, GArray *prefixes, QCidr *first, GError **error);

/** fw_nic_index: Returns: N of "netN", or -1 */
int fw_nic_index(const char *name);
