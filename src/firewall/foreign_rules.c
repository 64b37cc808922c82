#include "firewall/foreign_rules.h"
#include <linux/netfilter.h>
#include <linux/netfilter/nf_tables.h>
#include <linux/netfilter/nfnetlink.h>
#include <string.h>
#include "base/property_string.h"
#include "firewall/core/devices.h"
#include "firewall/core/foreign.h"
#include "firewall/core/nft.h"
#include "firewall/facts.h"
#include "netdev/name.h"
#include "netdev/netlink.h"
#include "sys/file.h"
#include "sys/process.h"

#define BRIDGE_SETTINGS "/proc/sys/net/bridge"
#define FIREWALL_BRIDGES "fwbr" /* stands for all of them */

enum { TOOL_MS = 10000, DUMP_BYTES = 32768 };
enum { PATHS_MAX = 40, RULES_MAX = 4 }; /* together they fit into a status key */

/* ------------------------------------------------------------------ the tables of nftables */

typedef struct {
    uint8_t family; /* NFPROTO_* */
    char name[NFT_TABLE_MAXNAMELEN];
} Table;

static int
on_table(const struct nlmsghdr *message, void *tables)
{
    NetlinkAttributes attributes = netlink_attributes(message, sizeof(struct nfgenmsg));
    Table table = { ((const struct nfgenmsg *)mnl_nlmsg_get_payload(message))->nfgen_family };

    g_strlcpy(table.name, netlink_string(attributes.at[NFTA_TABLE_NAME]), sizeof table.name);
    g_array_append_val((GArray *)tables, table);
    return MNL_CB_OK;
}

/* Over netlink, so that a node without foreign tables starts no process. */
static GArray *
read_tables(void)
{
    GArray *tables = g_array_new(FALSE, FALSE, sizeof(Table));
    struct mnl_socket *socket = mnl_socket_open2(NETLINK_NETFILTER, SOCK_CLOEXEC);

    if (socket == NULL) {
        return tables;
    }
    g_autofree char *buffer = g_malloc0(DUMP_BYTES);
    struct nlmsghdr *request = mnl_nlmsg_put_header(buffer);
    request->nlmsg_type = NFNL_SUBSYS_NFTABLES << 8 | NFT_MSG_GETTABLE;
    request->nlmsg_flags = NLM_F_REQUEST | NLM_F_DUMP;
    mnl_nlmsg_put_extra_header(request, sizeof(struct nfgenmsg));

    ssize_t length = mnl_socket_sendto(socket, request, request->nlmsg_len);
    while (length > 0) {
        length = mnl_socket_recvfrom(socket, buffer, DUMP_BYTES);
        if (length > 0 && mnl_cb_run(buffer, (size_t)length, 0, 0, on_table, tables) != MNL_CB_OK) {
            break;
        }
    }
    mnl_socket_close(socket);
    return tables;
}

static bool
has_own(const GArray *tables)
{
    for (guint i = 0; i < tables->len; i++) {
        if (strcmp(g_array_index(tables, Table, i).name, FW_NFT_TABLE) == 0) {
            return true;
        }
    }
    return false;
}

bool
fw_has_own_tables(void)
{
    g_autoptr(GArray) tables = read_tables();

    return has_own(tables);
}

/* ------------------------------------------------------------------ the ways of VMs' packets */

typedef struct {
    char name[NETDEV_LINK_NAME_MAX];
    bool is_routed;       /* by the host, from a vnet; else bridged */
    bool reaches_hook[2]; /* IPv4 and IPv6 packets pass the forward hook of IP */
} Path;

static bool
is_set(const char *setting)
{
    g_autofree char *path = g_build_filename(BRIDGE_SETTINGS, setting, NULL);
    g_autofree char *text = q_file_read_or_empty(path);

    return text[0] == '1';
}

static void
add_path(GArray *paths, const char *name, bool is_routed, bool ipv4, bool ipv6)
{
    Path path = { .is_routed = is_routed, .reaches_hook = { ipv4, ipv6 } };

    for (guint i = 0; i < paths->len; i++) {
        Path *known = &g_array_index(paths, Path, i);

        if (known->is_routed == is_routed && strcmp(known->name, name) == 0) {
            known->reaches_hook[0] |= ipv4;
            known->reaches_hook[1] |= ipv6;
            return;
        }
    }
    g_strlcpy(path.name, name, sizeof path.name);
    g_array_append_val(paths, path);
}

/* In a VRF, the hooks see the VRF's device. */
static void
add_gateways(GArray *paths)
{
    g_autoptr(GArray) own = fw_own_addresses(NULL);

    for (guint i = 0; own != NULL && i < own->len; i++) {
        const FwOwnAddress *address = &g_array_index(own, FwOwnAddress, i);
        NetdevLink link;

        if (netdev_link_get(address->interface, &link) && netdev_is_vnet(&link)) {
            g_autofree char *vrf = netdev_link_master(link.name);

            add_path(paths, vrf != NULL ? vrf : link.name, true, address->cidr.address.family == 4,
                     address->cidr.address.family == 6);
        }
    }
}

/* Bridges without VMs count too, because a failover can bring VMs at any time. */
static GArray *
read_paths(bool firewall_is_on)
{
    GArray *paths = g_array_new(FALSE, FALSE, sizeof(Path));
    g_autoptr(GArray) links = netdev_links_read(NULL);
    g_autoptr(GHashTable) used = g_hash_table_new(NULL, NULL); /* indexes of bridges */
    bool ipv4 = is_set("bridge-nf-call-iptables"), ipv6 = is_set("bridge-nf-call-ip6tables");

    if (firewall_is_on) {
        add_path(paths, FIREWALL_BRIDGES, false, true, true);
    }
    for (guint i = 0; links != NULL && i < links->len; i++) {
        const NetdevLink *link = &g_array_index(links, NetdevLink, i);

        if (q_matches("(tap[0-9]+i|fwpr[0-9]+p)[0-9]+", link->name)) {
            g_hash_table_add(used, GINT_TO_POINTER(link->master));
        }
    }
    for (guint i = 0; links != NULL && i < links->len; i++) {
        const NetdevLink *link = &g_array_index(links, NetdevLink, i);
        bool is_for_vms = g_hash_table_contains(used, GINT_TO_POINTER(link->index))
                          || g_str_has_prefix(link->name, "vmbr") || netdev_is_vnet(link);

        if (link->is_bridge && is_for_vms && q_matches("[-_.A-Za-z0-9]+", link->name)) {
            add_path(paths, link->group == FW_GROUP_BRIDGE ? FIREWALL_BRIDGES : link->name, false,
                     ipv4 || link->calls_netfilter, ipv6 || link->calls_netfilter);
        }
    }
    add_gateways(paths);
    return paths;
}

/* ------------------------------------------------------------------ findings */

/* A foreign table, and the program that changes it. */
typedef struct {
    const FwForeignTable *rules;
    const char *iptables;      /* NULL: nft */
    const char *family, *name; /* as nft names the table */
    bool sees[2];              /* IPv4, IPv6 */
} Source;

static void
foreign_rule_free(gpointer data)
{
    FwForeignRule *rule = data;

    g_free(rule->text);
    g_free(rule->command);
    g_free(rule);
}

/* Before a policy the new rule comes last, so that the other program's own rules stay in force.
 * @in, @out: (nullable) */
static void
append_accept(GString *command, const Source *source, const char *chain, FwForeignVerdict verdict,
              const char *in, const char *out)
{
    const char *names[] = { in, out };
    bool first = verdict == FW_FOREIGN_RULE_DROPS, is_nft = source->iptables == NULL;
    g_autoptr(GString) rule = g_string_new(NULL);

    for (size_t i = 0; i < G_N_ELEMENTS(names); i++) {
        bool is_prefix = g_strcmp0(names[i], FIREWALL_BRIDGES) == 0;

        if (names[i] != NULL && is_nft) {
            g_string_append_printf(rule, " %cifname \"%s%s\"", "io"[i], names[i],
                                   is_prefix ? "*" : "");
        } else if (names[i] != NULL) {
            g_string_append_printf(rule, " -%c %s%s", "io"[i], names[i], is_prefix ? "+" : "");
        }
    }
    g_string_append(command, command->len > 0 ? " && " : "");
    if (is_nft) {
        g_autofree char *text =
            g_strdup_printf("%s rule %s %s %s%s accept", first ? "insert" : "add", source->family,
                            source->name, chain, rule->str);
        g_autofree char *quoted = g_shell_quote(text);

        g_string_append_printf(command, "nft %s", quoted);
    } else {
        g_string_append_printf(command, "%s -%c %s%s -j ACCEPT", source->iptables,
                               first ? 'I' : 'A', chain, rule->str);
    }
}

/* Returns: (transfer none) */
static FwForeignRule *
add_finding(GPtrArray *found, const Source *source, const char *chain, const char *what,
            const char *command)
{
    FwForeignRule *rule = g_new0(FwForeignRule, 1);
    g_autofree char *owner =
        source->iptables != NULL
            ? g_strdup(source->iptables)
            : g_strdup_printf("the nftables table '%s %s'", source->family, source->name);
    g_autofree char *text = g_strdup_printf("the chain %s of %s drops the %s%s", chain, owner,
                                            source->sees[0] == source->sees[1] ? ""
                                            : source->sees[0]                  ? "IPv4 "
                                                                               : "IPv6 ",
                                            what);

    *rule = (FwForeignRule){ g_utf8_make_valid(text, -1), g_utf8_make_valid(command, -1),
                             source->sees[0], source->sees[1] };
    g_ptr_array_add(found, rule);
    return rule;
}

static void
check_ip_chain(GPtrArray *found, const Source *source, const char *chain, const GArray *paths)
{
    g_autoptr(GString) where = g_string_new("packets of VMs"), command = g_string_new(NULL);
    bool hits_filtered_nics = false;
    guint count = 0;

    for (guint i = 0; i < paths->len && count < PATHS_MAX; i++) {
        const Path *path = &g_array_index(paths, Path, i);
        bool is_firewall = strcmp(path->name, FIREWALL_BRIDGES) == 0;
        const char *name = is_firewall ? FIREWALL_BRIDGES "100i0" : path->name;
        FwForeignVerdict verdict = fw_foreign_judge(
            source->rules, chain, &(FwForeignPath){ name, path->is_routed ? NULL : name });

        if (verdict == FW_FOREIGN_PASSES
            || !((source->sees[0] && path->reaches_hook[0])
                 || (source->sees[1] && path->reaches_hook[1]))) {
            continue;
        }
        g_string_append_printf(where, "%s %s%s", count++ > 0 ? "," : "",
                               is_firewall       ? "with firewall=1"
                               : path->is_routed ? "routed from "
                                                 : "on ",
                               is_firewall ? "" : path->name);
        append_accept(command, source, chain, verdict, path->name,
                      path->is_routed ? NULL : path->name);
        if (path->is_routed) {
            append_accept(command, source, chain, verdict, NULL, path->name);
        }
        hits_filtered_nics = hits_filtered_nics || is_firewall;
    }
    if (count > 0) {
        add_finding(found, source, chain, where->str, command->str)->hits_filtered_nics =
            hits_filtered_nics;
    }
}

/* A chain of the family `bridge` sees the ports of all bridges. */
static void
check_bridge_chain(GPtrArray *found, const Source *source, const char *chain)
{
    FwForeignVerdict verdict = fw_foreign_judge(source->rules, chain, &(FwForeignPath){ 0 });
    g_autoptr(GString) command = g_string_new(NULL);

    if (verdict != FW_FOREIGN_PASSES) {
        append_accept(command, source, chain, verdict, NULL, NULL);
        add_finding(found, source, chain, "packets of VMs on all bridges", command->str)
            ->hits_filtered_nics = true;
    }
}

static void
check_output_chain(GPtrArray *found, const Source *source, const char *chain)
{
    g_autoptr(GArray) own = fw_own_addresses(NULL);
    g_autoptr(GHashTable) seen = g_hash_table_new(g_str_hash, g_str_equal);
    g_autoptr(GString) where = g_string_new("connections that the node opens on");
    g_autoptr(GString) command = g_string_new(NULL);

    for (guint i = 0; own != NULL && i < own->len && g_hash_table_size(seen) < PATHS_MAX; i++) {
        FwOwnAddress *address = &g_array_index(own, FwOwnAddress, i);
        char *name = address->interface;
        FwForeignVerdict verdict =
            fw_foreign_judge(source->rules, chain, &(FwForeignPath){ "", name, true });

        if (verdict != FW_FOREIGN_PASSES && source->sees[address->cidr.address.family == 6]
            && q_matches("[-_.A-Za-z0-9]+", name) && g_hash_table_add(seen, name)) {
            g_string_append_printf(where, "%s %s", command->len > 0 ? "," : "", name);
            append_accept(command, source, chain, verdict, NULL, name);
        }
    }
    if (command->len > 0) {
        g_string_append(where, ", unless it has a rule for them");
        add_finding(found, source, chain, where->str, command->str)->is_output = true;
    }
}

static void
check_listing(GPtrArray *found, Source source, FwForeignSyntax syntax, const char *const *argv,
              GArray **paths, bool firewall_is_on)
{
    g_autofree char *text = NULL;

    if (!q_run_ok(argv, &(QRunOptions){ .timeout_ms = TOOL_MS }, &text, NULL)) {
        return;
    }
    g_autoptr(FwForeignTable) table = fw_foreign_parse(syntax, text);
    const GPtrArray *chains = fw_foreign_forward_chains(table);

    source.rules = table;
    for (guint i = 0; i < chains->len; i++) {
        if (g_strcmp0(source.family, "bridge") == 0) {
            check_bridge_chain(found, &source, chains->pdata[i]);
            continue;
        }
        Source owner = source;
        owner.iptables = strcmp(chains->pdata[i], "FORWARD") == 0 ? source.iptables : NULL;
        *paths = *paths != NULL ? *paths : read_paths(firewall_is_on);
        check_ip_chain(found, &owner, chains->pdata[i], *paths);
    }
    chains = fw_foreign_output_chains(table);
    for (guint i = 0; g_strcmp0(source.family, "bridge") != 0 && i < chains->len; i++) {
        Source owner = source;

        owner.iptables = strcmp(chains->pdata[i], "OUTPUT") == 0 ? source.iptables : NULL;
        check_output_chain(found, &owner, chains->pdata[i]);
    }
}

static void
check_nft_table(GPtrArray *found, const Table *table, GArray **paths, bool firewall_is_on)
{
    static const char *const families[NFPROTO_NUMPROTO] = { [NFPROTO_INET] = "inet",
                                                            [NFPROTO_IPV4] = "ip",
                                                            [NFPROTO_IPV6] = "ip6",
                                                            [NFPROTO_BRIDGE] = "bridge" };
    const char *family = table->family < NFPROTO_NUMPROTO ? families[table->family] : NULL;
    Source source = { .family = family,
                      .name = table->name,
                      .sees = { table->family != NFPROTO_IPV6, table->family != NFPROTO_IPV4 } };

    if (family == NULL || g_str_has_prefix(table->name, FW_NFT_TABLE)
        || q_is_word_of("nat raw", table->name)
        || !q_matches("[A-Za-z_][-_./A-Za-z0-9]*", table->name)) {
        return;
    }
    /* iptables-nft may refuse its table after nft has changed it. */
    const char *iptables = source.sees[0] ? "iptables-nft" : "ip6tables-nft";
    g_autofree char *installed = g_find_program_in_path(iptables);
    if (source.sees[0] != source.sees[1] && strcmp(table->name, "filter") == 0
        && installed != NULL) {
        source.iptables = iptables;
    }
    const char *argv[] = { "nft", "--terse", "list", "table", family, table->name, NULL };
    check_listing(found, source, FW_FOREIGN_NFT, argv, paths, firewall_is_on);
}

/* iptables-legacy-save would load the table if the kernel did not have it. */
static void
check_legacy_table(GPtrArray *found, bool ipv6, GArray **paths, bool firewall_is_on)
{
    g_autofree char *names =
        q_file_read_or_empty(ipv6 ? "/proc/net/ip6_tables_names" : "/proc/net/ip_tables_names");
    Source source = { .iptables = ipv6 ? "ip6tables-legacy" : "iptables-legacy",
                      .sees = { !ipv6, ipv6 } };
    g_autofree char *save = g_strconcat(source.iptables, "-save", NULL);

    if (strstr(names, "filter\n") != NULL) {
        check_listing(found, source, FW_FOREIGN_IPTABLES,
                      (const char *[]){ save, "-t", "filter", NULL }, paths, firewall_is_on);
    }
}

GPtrArray *
fw_foreign_rules_find(void)
{
    GPtrArray *found = g_ptr_array_new_with_free_func(foreign_rule_free);
    g_autoptr(GArray) tables = read_tables();
    g_autoptr(GArray) paths = NULL; /* read when the first forward chain is found */

    for (guint i = 0; i < tables->len; i++) {
        check_nft_table(found, &g_array_index(tables, Table, i), &paths, has_own(tables));
    }
    check_legacy_table(found, false, &paths, has_own(tables));
    check_legacy_table(found, true, &paths, has_own(tables));
    return found;
}

static void
add_rows(JsonArray *rows, const GPtrArray *rules, bool is_output)
{
    for (guint i = 0; i < rules->len && json_array_get_length(rows) < RULES_MAX; i++) {
        const FwForeignRule *rule = rules->pdata[i];

        if (rule->is_output == is_output) {
            JsonObject *row = q_json_with_string("text", rule->text);

            json_object_set_string_member(row, "command", rule->command);
            json_object_set_int_member(row, "output", is_output);
            json_array_add_object_element(rows, row);
        }
    }
}

char *
fw_foreign_rules_text(const GPtrArray *rules)
{
    g_autoptr(JsonNode) list = json_node_new(JSON_NODE_ARRAY);
    JsonArray *rows = json_array_new();

    /* Those that cut VMs off come first. */
    add_rows(rows, rules, false);
    add_rows(rows, rules, true);
    json_node_take_array(list, rows);
    return q_json_text(list, Q_JSON_COMPACT);
}
