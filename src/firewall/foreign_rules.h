#pragma once
#include "base/json.h"

/* Finds the rules of other programs that cut this node's VMs off, or drop its own connections
 * (core/foreign.h). */

#define FW_FOREIGN_KEY "foreign-rules" /* the status key with a node's fw_foreign_rules_text() */

typedef struct {
    char *text;    /* which chain drops the packets of which bridges */
    char *command; /* ends that */
    bool drops_ipv4, drops_ipv6;
    bool hits_filtered_nics; /* of any VM with firewall=1 */
    bool is_output;          /* it drops connections of the node, not those of VMs */
} FwForeignRule;

/** fw_foreign_rules_find: runs nft and iptables-legacy-save if there are foreign tables, which may
 *  take seconds. Returns: (transfer full) (element-type FwForeignRule) */
GPtrArray *fw_foreign_rules_find(void);

/** fw_foreign_rules_text: Returns: (transfer full): [{"text", "command", "output"}] */
char *fw_foreign_rules_text(const GPtrArray *rules);

/** fw_has_own_tables: whether the kernel has the tables of our firewall */
bool fw_has_own_tables(void);
