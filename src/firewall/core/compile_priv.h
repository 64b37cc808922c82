#pragma once
#include "firewall/core/check.h"
#include "firewall/core/resolve.h"
#include "firewall/core/set.h"

typedef struct {
    const FwInputs *inputs;
    const FwSelection *selection;
    const FwFile *cluster, *host; /* in force, or NULL */
    FwRuleset *ruleset;
    GHashTable *sets;         /* name -> FwSet */
    GHashTable *named_chains; /* name -> FwChain: the finished chains */
    GHashTable *probes;       /* VMID -> Flow */
    GString *scratch;
} FwCompiler;

/* The chain that a file's rules are added to, and whose packets it judges. */
typedef struct {
    FwChain *chain;
    FwDirection direction;
    uint32_t vmid; /* 0: the host or a vnet */
    int nic;       /* if vmid is not 0 */
    bool of_host;
    const char *log_name;
} FwTarget;

/* compile_chain.c */
const char *fw_compiler_printf(FwCompiler *compiler, const char *format, ...) G_GNUC_PRINTF(2, 3);
FwChain *fw_chain_begin(const char *name); /* @name must live as long as the ruleset */
const FwChain *fw_chain_end(FwCompiler *compiler, FwChain *chain);
void fw_chain_add(FwChain *chain, const FwRule *rule);
void fw_chain_free(gpointer chain);
void fw_set_free(gpointer set);
FwLog fw_log_at(int level, const char *what, uint32_t vmid, const char *chain);
/** fw_compile_set: the set "@name.v4" or "@name.v6". @section and @more: see fw_set_reduce(). */
const FwSet *fw_compile_set(FwCompiler *compiler, const char *name, const FwSection *section,
                            const GArray *more, uint8_t family);
/** fw_compile_aliases: adds the entries of @section (nullable) that name aliases to @entries */
void fw_compile_aliases(const FwScope *scope, const FwSection *section, GArray *entries);
const FwSet *fw_compile_named_set(FwCompiler *compiler, const FwScope *scope, uint32_t vmid,
                                  const FwRef *ref, uint8_t family);

/* compile_rules.c: the [RULES] of @file (nullable) */
void fw_compile_rules(FwCompiler *compiler, const FwTarget *target, const char *path,
                      const FwFile *file);

/* compile_builtin.c */
#define FW_PORTS(first, last) ((FwPorts){ true, (first), (last) })
#define FW_PORT(port) FW_PORTS(port, port)
enum { FW_ROUTER_SOLICITATION = 133, FW_ROUTER_ADVERTISEMENT, FW_NEIGHBOR_SOLICITATION };
enum { FW_NEIGHBOR_ADVERTISEMENT = 136 };

FwRule fw_icmp_rule(uint8_t family, uint8_t type, FwVerdict verdict, const char *origin);
FwAddressMatch fw_match_set(const FwSet *set);
FwAddressMatch fw_match_prefix(const QCidr *prefix);
void fw_add_states(FwChain *chain, bool drop_invalid);
void fw_add_ndp(FwChain *chain, bool router_advertisements);
/** fw_add_screening: the drops by `blacklist`, `nosmurfs` and `tcpflags` */
void fw_add_screening(FwCompiler *compiler, FwChain *chain);
void fw_add_policy(FwCompiler *compiler, const FwTarget *target, FwVerdict policy, int log_level);
bool fw_drops_invalid(const FwCompiler *compiler); /* of forwarded and VM traffic */

/* compile_flows.c */
#define FW_ORIGIN_CLUSTER "builtin:cluster"

GHashTable *fw_compile_probe_index(const FwInputs *inputs); /* (transfer full): for `probes` */
const FwChain *fw_compile_untracked(FwCompiler *compiler);
/** fw_compile_cluster: comes before the administrator's rules. No rule can cut the nodes from each
 *  other, so every change can be undone. */
const FwChain *fw_compile_cluster(FwCompiler *compiler, FwDirection direction);
/* These two come after the administrator's rules, and before the policy. */
void fw_add_host_flows(FwCompiler *compiler, FwChain *chain, FwDirection direction);
void fw_add_vnet_flows(FwCompiler *compiler, FwChain *chain, const char *vnet);
/** fw_add_vm_probe: accepts the health probe of @vmid, and not those of other VMs */
void fw_add_vm_probe(FwCompiler *compiler, FwChain *chain, uint32_t vmid);

/* compile_budget.c */
#define FW_ORIGIN_BUDGET "builtin:budget"

/** fw_compile_budget: decides which files of VMs and vnets do not fit, and fills in `left_out`.
 *  Returns: (transfer full): path -> the reason, or NULL for a stopped VM */
GHashTable *fw_compile_budget(FwCompiler *compiler, const FwSelected **files);

/* compile_host.c, compile_guest.c. Without @fits, the rules of @file are replaced by a drop. */
void fw_compile_host(FwCompiler *compiler);
void fw_compile_vnet(FwCompiler *compiler, const char *path, const FwFile *file, bool fits);
void fw_compile_nic(FwCompiler *compiler, FwNic *nic, const char *path, const FwFile *file,
                    bool fits);
