#pragma once
#include "base/error.h"

/*
 * The rules of other programs, such as Docker, that drop what a node forwards for its VMs. This
 * reads the text of one table, and looks for a forward chain that drops all such packets: by its
 * policy, or by a rule without further conditions. A chain that accepts some addresses is taken to
 * be the administrator's own filter for VMs.
 *
 * An output chain is judged in the same way. It counts even if it accepts some addresses, because
 * the node connects to many.
 */

typedef enum {
    FW_FOREIGN_NFT,      /* the output of `nft list table` */
    FW_FOREIGN_IPTABLES, /* the output of `iptables-save -t filter` */
} FwForeignSyntax;

/* The interfaces that a packet of a VM has in the forward hook. */
typedef struct {
    const char *in;
    const char *out;   /* NULL: unknown. A packet is bridged if both are the same. */
    bool is_from_host; /* it passes the output hook instead */
} FwForeignPath;

typedef struct FwForeignTable FwForeignTable;

FwForeignTable *fw_foreign_parse(FwForeignSyntax syntax, const char *text); /* never fails */
void fw_foreign_free(FwForeignTable *table);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(FwForeignTable, fw_foreign_free)

/** fw_foreign_forward_chains: Returns: (transfer none) (element-type utf8): their names */
const GPtrArray *fw_foreign_forward_chains(const FwForeignTable *table);
const GPtrArray *fw_foreign_output_chains(const FwForeignTable *table); /* likewise */

typedef enum { FW_FOREIGN_PASSES, FW_FOREIGN_POLICY_DROPS, FW_FOREIGN_RULE_DROPS } FwForeignVerdict;

FwForeignVerdict fw_foreign_judge(const FwForeignTable *table, const char *chain,
                                  const FwForeignPath *path);
