#include <string.h>
#include "base/flow.h"
#include "firewall/core/flow_verdict.h"
#include "firewall/core/foreign.h"
#include "firewall/core/references.h"
#include "firewall/load.h"
#include "flows/required.h"

#define ON "[OPTIONS]\nenable: 1\n"
#define NIC "net0: virtio=BC:24:11:00:00:01,bridge=vmbr0,firewall=1\n"

/* ------------------------------------------------------------------ the list */

static FlowSources *
sources_new(void)
{
    FlowSources *sources = flow_sources_new("n1");

    for (int n = 1; n <= 2; n++) {
        g_autofree char *name = g_strdup_printf("n%d", n), *api = g_strdup_printf("10.0.0.%d", n);
        g_autofree char *stream = g_strdup_printf("10.9.0.%d", n);
        FlowNode *node = flow_sources_add_node(sources, name, api);

        node->addresses = fw_prefixes_new();
        fw_prefixes_add(node->addresses, stream);
    }
    q_cidr_parse("10.9.0.0/24", &sources->replication);
    sources->corosync = corosync_conf_parse(
        "nodelist {\nnode {\nname: n1\nnodeid: 1\nring0_addr: 10.0.0.1\nring1_addr: 10.1.0.1\n}\n"
        "node {\nname: n2\nnodeid: 2\nring0_addr: 10.0.0.2\nring1_addr: 10.1.0.2\n}\n}\n"
        "quorum {\ndevice {\nnet {\nhost: 192.0.2.78\n}\n}\n}\n",
        NULL);
    sources->witness = g_strdup("192.0.2.77");
    sources->witness_port = 5407;
    sources->storages = storage_config_parse(
        "nfs: nas\n\tserver nas.example\n\texport /x\n\tpath /mnt/pve/nas\n\tnodes n1\n");
    sources->fence = ha_fence_parse("device bmc fence_ipmilan ip=10.0.0.97\nconnect bmc node=n2\n");
    sources->mounts = g_strdup("a:/b /mnt nfs4 rw,port=2050,addr=10.0.0.96 0 0\n");
    sources->resolv_conf = g_strdup("search example\nnameserver 10.0.0.53\n");
    flow_sources_set_resources(sources, "vm: 100\n\tprobe tcp,address=10.0.0.100,port=80\n\n"
                                        "vm: 101\n\tprobe http,address=web.example\n\n"
                                        "vm: 102\n\tprobe agent,address=10.0.0.102,port=22\n\n"
                                        "vm: 103\n\tprobe tcp,address=fd00::103,port=22\n");
    return sources;
}

static char *
list_text(const FlowSources *sources, const char *node)
{
    g_autoptr(GPtrArray) flows = flows_required(sources, node);
    GString *text = g_string_new(NULL);

    for (guint i = 0; i < flows->len; i++) {
        const Flow *flow = flows->pdata[i];

        if (flow->host != NULL && !flow->is_optional) {
            g_string_append_printf(text, "%s: %s %d\n", flow->what, flow->host, flow->port);
        }
    }
    return g_string_free(text, FALSE);
}

static void
test_list(void)
{
    static const struct {
        const char *line;
        bool of_n1, of_n2;
    } cases[] = {
        { "Corosync link 1 to n2: 10.1.0.2 5406\n", true, true },
        { "the API of n2: 10.0.0.2 8006\n", true, true },
        { "the replication network to n2: 10.9.0.2 8006\n", true, true },
        { "the witness: 192.0.2.77 5407\n", true, true },
        { "the QDevice: 192.0.2.78 5403\n", true, true },
        { "storage 'nas': nas.example 2049\n", true, false },
        { "the file server: 10.0.0.96 2050\n", true, false },
        { ": 10.0.0.97 623\n", true, true },
        { "the health probe of VM 101: web.example 80\n", true, true },
        { "VM 102", false, false },
        { "the name server: 10.0.0.53 53\n", true, false },
    };
    g_autoptr(FlowSources) sources = sources_new();
    g_autofree char *n1 = list_text(sources, "n1"), *n2 = list_text(sources, "n2");

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_test_message("%s", cases[i].line);
        g_assert_cmpint(strstr(n1, cases[i].line) != NULL, ==, cases[i].of_n1);
        g_assert_cmpint(strstr(n2, cases[i].line) != NULL, ==, cases[i].of_n2);
    }
    sources->hosts = g_strdup("10.0.0.5 NAS.example nas\n10.0.0.6\tweb.example\n");
    g_autofree char *with_hosts = list_text(sources, "n1");
    g_assert_null(strstr(with_hosts, "name server"));
}

/* ------------------------------------------------------------------ probes */

static void
test_probes(void)
{
    /* clang-format off */
    static const struct {
        const char *cluster, *guest;
        FlowKind kind;
        uint32_t vmid;
        const char *address;
        uint16_t port;
        const char *origin;
    } cases[] = {
        { "policy_out: DROP\n",  "",                           FLOW_PROBE,   100, "10.0.0.100", 80, "builtin:probe" },
        { "",                    "[RULES]\nIN REJECT\n",       FLOW_PROBE,   100, "10.0.0.100", 80, "builtin:probe" },
        { "",                    "",                           FLOW_PROBE,   101, "10.0.0.7",   80, "builtin:probe" },
        { "policy_out: DROP\n",  "",                           FLOW_STORAGE, 0,   "10.0.0.100", 80, "policy:policy_out" },
        { "",                    "",                           FLOW_PROBE,   100, "10.0.0.100", 81, "policy:policy_in" },
        { "",                    "",                           FLOW_PROBE,   100, "10.0.0.101", 80, "policy:policy_in" },
        { "",                    "",                           FLOW_PROBE,   102, "10.0.0.100", 80, "policy:policy_in" },
        { "[RULES]\nOUT DROP\n", "",                           FLOW_PROBE,   100, "10.0.0.100", 80, "firewall/cluster.fw:4" },
        { "[IPSET blacklist]\n10.0.0.1\n", "",                 FLOW_PROBE,   100, "10.0.0.100", 80, "builtin:blacklist" },
        { "",                    "ipfilter: 1\n",              FLOW_PROBE,   100, "10.0.0.100", 80, "builtin:ipfilter" },
        { "",                    "layer2_protocols: 0x88cc\n", FLOW_PROBE,   100, "10.0.0.100", 80, "the option layer2_protocols" },
        { "",                    "",                           FLOW_PROBE,   103, "fd00::103",  22, "builtin:ndp" },
        { "",                    "ndp: 0\n",                   FLOW_PROBE,   103, "fd00::103",  22, "policy:policy_in" },
    };
    /* clang-format on */
    g_autoptr(FlowSources) sources = sources_new();

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_autoptr(FwInputs) inputs = fw_inputs_new("n1", NULL, NULL);
        g_autoptr(GPtrArray) flows = flows_required(sources, "n1");
        g_autofree char *cluster = g_strconcat(ON, cases[i].cluster, NULL);
        g_autofree char *guest = g_strconcat(ON, cases[i].guest, NULL);
        g_autofree char *path = fw_guest_path(MAX(cases[i].vmid, 100));
        Flow flow = { cases[i].kind, .protocol = FW_PROTO_TCP, .port = cases[i].port,
                      .vmid = cases[i].vmid };
        FwConnection connection = { .interface = "vmbr0" };

        g_test_message("case %zu", i);
        flows_replace(inputs->flows, ~0U, flows);
        fw_load_guest_nics(inputs, MAX(cases[i].vmid, 100), NIC);
        fw_inputs_set_text(inputs, FW_CLUSTER_PATH, cluster);
        fw_inputs_set_text(inputs, path, guest);
        q_ip_parse(cases[i].address, &connection.remote);
        q_ip_parse(connection.remote.family == 4 ? "10.0.0.1" : "fd00::1", &connection.local);

        g_autoptr(FwRuleset) ruleset = fw_compile(inputs);
        g_assert_cmpuint(ruleset->errors->len, ==, 0);
        g_assert_cmpstr(fw_judge_flow(inputs, ruleset, &flow, &connection).decision.origin, ==,
                        cases[i].origin);
    }
}

/* ------------------------------------------------------------------ foreign rules */

#define NFT(policy, rules)                                                                         \
    "table ip filter {\n\tchain FORWARD {\n\t\ttype filter hook forward priority filter; "         \
    "policy " policy ";\n" rules "\n\t}\n\n\tchain USER {\n\t\tiifname \"vmbr1\" accept\n"         \
    "\t\tcounter packets 0 bytes 0 return\n\t\tdrop\n\t}\n}\n"
#define IPTABLES(policy, rules)                                                                    \
    "*filter\n:INPUT DROP [0:0]\n:FORWARD " policy " [0:0]\n:USER - [0:0]\n" rules                 \
    "\n-A USER -i vmbr1 -j ACCEPT\n-A USER -j RETURN\n-A USER -j DROP\nCOMMIT\n"

static void
test_foreign(void)
{
    enum { PASSES = FW_FOREIGN_PASSES, POLICY = FW_FOREIGN_POLICY_DROPS };
    enum { RULE = FW_FOREIGN_RULE_DROPS };
    /* clang-format off */
    static const struct {
        const char *text;
        int on_vmbr0, on_vmbr1, routed_from_vmbr0;
    } cases[] = {
        { NFT("accept", ""),                                                      PASSES, PASSES, PASSES },
        { NFT("drop", "counter packets 0 bytes 0 jump USER"),                     POLICY, PASSES, POLICY },
        { NFT("drop", "ct state related,established accept"),                     POLICY, POLICY, POLICY },
        { NFT("drop", "ct state new,established accept"),                         PASSES, PASSES, PASSES },
        { NFT("drop", "iifname \"docker0\" oifname != \"docker0\" accept"),       POLICY, POLICY, POLICY },
        { NFT("drop", "xt match physdev  counter packets 0 bytes 0 accept"),      PASSES, PASSES, POLICY },
        { NFT("drop", "iifname { \"a\", \"vmbr0\" } accept comment \"or drop\""), PASSES, POLICY, PASSES },
        { NFT("drop", "ip saddr 10.0.0.0/8 accept"),                              PASSES, PASSES, PASSES },
        { NFT("accept", "ip saddr 10.0.0.0/8 drop\ntcp dport 25 drop"),           PASSES, PASSES, PASSES },
        { NFT("accept", "iifname \"vmbr*\" log prefix \"x \" reject with icmp type host-prohibited"), RULE, RULE, RULE },
        { NFT("accept", "iifname != \"docker0\" oifname \"docker0\" drop"),       PASSES, PASSES, PASSES },
        { NFT("accept", "jump FORWARD\njump FORWARD\njump FORWARD\njump"),        PASSES, PASSES, PASSES },
        { IPTABLES("ACCEPT", ""),                                                 PASSES, PASSES, PASSES },
        { IPTABLES("DROP", "-A FORWARD -j USER"),                                 POLICY, PASSES, POLICY },
        { IPTABLES("DROP", "-A FORWARD -m conntrack --ctstate RELATED,ESTABLISHED -j ACCEPT"), POLICY, POLICY, POLICY },
        { IPTABLES("DROP", "-A FORWARD -m physdev --physdev-is-bridged -m comment --comment \"a -j b\" -j ACCEPT"), PASSES, PASSES, POLICY },
        { IPTABLES("DROP", "-A FORWARD -i vmbr+ -o vmbr0 -j ACCEPT"),             PASSES, POLICY, PASSES },
        { IPTABLES("ACCEPT", "-A FORWARD ! -i vmbr1 -j REJECT --reject-with icmp-host-prohibited"), RULE, PASSES, RULE },
    };
    /* clang-format on */

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_autoptr(FwForeignTable) table = fw_foreign_parse(
            cases[i].text[0] == '*' ? FW_FOREIGN_IPTABLES : FW_FOREIGN_NFT, cases[i].text);

        g_test_message("case %zu", i);
        g_assert_cmpuint(fw_foreign_forward_chains(table)->len, ==, 1);
        g_assert_cmpint(fw_foreign_judge(table, "FORWARD", &(FwForeignPath){ "vmbr0", "vmbr0" }),
                        ==, cases[i].on_vmbr0);
        g_assert_cmpint(fw_foreign_judge(table, "FORWARD", &(FwForeignPath){ "vmbr1", "vmbr1" }),
                        ==, cases[i].on_vmbr1);
        g_assert_cmpint(fw_foreign_judge(table, "FORWARD", &(FwForeignPath){ "vmbr0" }), ==,
                        cases[i].routed_from_vmbr0);
    }
}

static void
test_foreign_output(void)
{
    /* clang-format off */
    static const struct {
        const char *text;
        FwForeignVerdict on_vmbr0;
    } cases[] = {
        { "*filter\n:OUTPUT ACCEPT [0:0]\n-A OUTPUT -d 10.0.0.1/32 -j DROP\n",          FW_FOREIGN_PASSES },
        { "*filter\n:OUTPUT DROP [0:0]\n-A OUTPUT -o vmbr0 -j ACCEPT\n",                FW_FOREIGN_PASSES },
        { "*filter\n:OUTPUT DROP [0:0]\n-A OUTPUT -o lo -j ACCEPT\n",                   FW_FOREIGN_POLICY_DROPS },
        { "*filter\n:OUTPUT DROP [0:0]\n-A OUTPUT -d 10.0.0.0/24 -j ACCEPT\n",          FW_FOREIGN_POLICY_DROPS },
        { "chain OUTPUT {\ntype filter hook output priority 0; policy accept;\nreject", FW_FOREIGN_RULE_DROPS },
    };
    /* clang-format on */

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_autoptr(FwForeignTable) table = fw_foreign_parse(
            cases[i].text[0] == '*' ? FW_FOREIGN_IPTABLES : FW_FOREIGN_NFT, cases[i].text);

        g_test_message("case %zu", i);
        g_assert_cmpuint(fw_foreign_output_chains(table)->len, ==, 1);
        g_assert_cmpint(fw_foreign_judge(table, "OUTPUT", &(FwForeignPath){ "", "vmbr0", true }),
                        ==, cases[i].on_vmbr0);
    }
}

/* ------------------------------------------------------------------ the set of a destroyed VM */

static void
test_disable_users(void)
{
    g_autoptr(FwInputs) inputs = fw_inputs_new("n1", NULL, NULL);
    g_autoptr(FwFile) file =
        fw_file_parse(FW_FILE_CLUSTER, "[RULES]\n"
                                       "IN ACCEPT -source +Guest-IPAM-100 # db\n"
                                       "IN ACCEPT -source +guest-ipam-1001\n"
                                       "|IN ACCEPT -dest +sdn/guest-ipam-100\n"
                                       "[group web]\n"
                                       "OUT DROP -dest +sdn/guest-ipam-100\n");
    g_autoptr(FwEdit) edit = fw_edit_new(file);
    g_autoptr(GArray) lines = g_array_new(FALSE, FALSE, sizeof(int));
    FwScope scope = fw_scope(inputs, file, NULL);

    fw_references_disable(&scope, &(FwName){ FW_REF_SET, FW_LEVEL_SDN, "guest-ipam-100" }, "note",
                          edit, lines);
    g_autofree char *text = fw_edit_text(edit);
    g_assert_cmpuint(lines->len, ==, 2);
    g_assert_cmpstr(text, ==,
                    "[RULES]\n"
                    "|IN ACCEPT -source +Guest-IPAM-100 # db (note)\n"
                    "IN ACCEPT -source +guest-ipam-1001\n"
                    "|IN ACCEPT -dest +sdn/guest-ipam-100\n"
                    "[group web]\n"
                    "|OUT DROP -dest +sdn/guest-ipam-100 # note\n");
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_func("/flows/list", test_list);
    g_test_add_func("/flows/probes", test_probes);
    g_test_add_func("/flows/foreign", test_foreign);
    g_test_add_func("/flows/foreign-output", test_foreign_output);
    g_test_add_func("/flows/disable-users", test_disable_users);
    return g_test_run();
}
