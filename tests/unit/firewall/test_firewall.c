#include <string.h>
#include "firewall/core/address.h"
#include "firewall/core/check.h"
#include "firewall/core/edit.h"
#include "firewall/core/file.h"
#include "firewall/core/inputs.h"
#include "firewall/core/macros.h"
#include "firewall/core/names.h"
#include "firewall/core/options.h"
#include "firewall/core/references.h"
#include "firewall/core/resolve.h"
#include "firewall/core/rule.h"
#include "firewall/core/ruleset.h"
#include "firewall/core/scope.h"
#include "firewall/core/set.h"
#include "firewall/core/simulate.h"
#include "firewall/core/size.h"
#include "firewall/core/verdict.h"
#include "firewall/load.h"
#include "flows/required.h"

#define HOST "nodes/node1/host.fw"
#define GUEST "firewall/100.fw"
#define ON "[OPTIONS]\nenable: 1\n"

static FlowSources *
sources_new(void)
{
    FlowSources *sources = flow_sources_new("node1");

    flow_sources_add_node(sources, "node2", "10.0.0.2");
    sources->witness = g_strdup("192.0.2.77");
    sources->witness_port = 5407;
    return sources;
}

static void
set_flows(FwInputs *inputs, const FlowSources *sources)
{
    g_ptr_array_unref(inputs->flows);
    inputs->flows = flows_required(sources, "node1");
}

/* node1 is 10.0.0.1/24 and node2 10.0.0.2. VMs 100 and 101 are on vmbr0, VM 102 is on vnet1. */
static FwInputs *
inputs_new(const char *cluster, const char *guest)
{
    FwInputs *inputs = fw_inputs_new("node1", "ospf 89 OSPFIGP # routing\n",
                                     "ssh 22/tcp\nhttp 80/tcp www\necho 4/ddp\n");
    g_autoptr(FlowSources) sources = sources_new();
    QCidr own;

    q_cidr_parse("10.0.0.1/24", &own);
    inputs->address = own.address;
    inputs->now_s = 1000;
    g_array_append_val(inputs->interfaces, own);
    set_flows(inputs, sources);
    fw_load_guest_nics(inputs, 100,
                       "net0: virtio=BC:24:11:00:00:01,bridge=vmbr0,firewall=1\n"
                       "net1: virtio=BC:24:11:00:00:02,bridge=vmbr0,firewall=1\n"
                       "net2: virtio=BC:24:11:00:00:03,bridge=vmbr0\n");
    fw_load_guest_nics(inputs, 101, "net0: e1000=BC:24:11:00:00:04,bridge=vmbr0,firewall=1\n");
    fw_load_guest_nics(inputs, 102, "net0: virtio=BC:24:11:00:00:05,bridge=vnet1\n");
    fw_inputs_set_text(inputs, FW_CLUSTER_PATH, cluster);
    fw_inputs_set_text(inputs, GUEST, guest);
    return inputs;
}

/* @query: "FROM TO PROTOCOL DPORT [SOURCE [DEST [SPORT]]]", with "-" for no address.
 * Returns: "WHERE VERDICT ORIGIN[ via ORIGIN]" of the last step */
static char *
verdict_of(FwInputs *inputs, const char *query)
{
    g_auto(GStrv) words = g_strsplit(query, " ", -1);
    guint count = g_strv_length(words);
    g_autoptr(FwRuleset) ruleset = fw_compile(inputs);
    FwPacket packet = { .dport = g_ascii_strtoull(words[3], NULL, 10),
                        .sport = count > 6 ? g_ascii_strtoull(words[6], NULL, 10) : 40000 };
    FwEnd from, to;

    g_assert_true(fw_end_parse(words[0], &from, NULL) && fw_end_parse(words[1], &to, NULL));
    g_assert_true(fw_protocol_parse(inputs->names, words[2], &packet.protocol));
    q_ip_parse(count > 4 ? words[4] : "-", &packet.source);
    q_ip_parse(count > 5 ? words[5] : "-", &packet.dest);
    g_assert_true(fw_simulate_packet(inputs, &from, &to, &packet, NULL));

    g_autoptr(GArray) steps = fw_simulate(inputs, ruleset, &from, &to, &packet, NULL);
    const FwStep *last = &g_array_index(steps, FwStep, steps->len - 1);
    return g_strdup_printf("%s %s %s%s%s", last->where, fw_verdict_name(last->decision.verdict),
                           last->decision.origin, last->decision.via ? " via " : "",
                           last->decision.via ? last->decision.via : "");
}

#define assert_verdict(inputs, query, expected)                                                    \
    G_STMT_START                                                                                   \
    {                                                                                              \
        g_autofree char *verdict = verdict_of(inputs, query);                                      \
        g_test_message("%s", query);                                                               \
        g_assert_cmpstr(verdict, ==, expected);                                                    \
    }                                                                                              \
    G_STMT_END

static char *
errors_of(FwInputs *inputs)
{
    g_autoptr(FwRuleset) ruleset = fw_compile(inputs);
    GString *text = g_string_new(NULL);

    for (guint i = 0; i < ruleset->errors->len; i++) {
        const FwProblem *error = &g_array_index(ruleset->errors, FwProblem, i);
        g_string_append_printf(text, "%s:%d: %s\n", error->path, error->line, error->reason);
    }
    return g_string_free(text, FALSE);
}

static void
assert_errors(FwInputs *inputs, const char *pattern)
{
    g_autofree char *errors = errors_of(inputs);

    if (!g_pattern_match_simple(pattern, errors)) {
        g_error("expected '%s', got '%s'", pattern, errors);
    }
}

static const char cluster_text[] = ON /* 1, 2 */
    "policy_out: REJECT\n"
    "[ALIASES]\n"
    "Backup 192.0.2.7 # a comment\n" /* 5 */
    "[IPSET Office] # a comment\n"
    "198.51.100.0/24\n"
    "!198.51.100.96/29\n"
    "198.51.100.99\n"
    "dc/backup\n" /* 10 */
    "2001:db8::/32\n"
    "[IPSET blacklist]\n"
    "10.0.0.2\n"
    "203.0.113.66\n"
    "[RULES]\n" /* 15 */
    "GROUP web -i vmbr0\n"
    "IN SSH(ACCEPT) -source +dc/office -log info # a comment\n"
    "|IN ACCEPT\n"
    "IN Ping(REJECT) -source 192.0.2.10-192.0.2.20\n"
    "FORWARD DROP -p udp -dport 6660:6669,ssh\n" /* 20 */
    "[group web]\n"
    "IN ACCEPT -p tcp -dport www,443\n"
    "IN REJECT -p tcp -dport 81 -source backup\n"
    "OUT DROP -p tcp -dport 25\n";

static const char guest_text[] = ON /* 1, 2 */
    "[ALIASES]\n"
    "backup 192.0.2.8\n"
    "[IPSET ipfilter-net1]\n" /* 5 */
    "192.0.2.100\n"
    "[RULES]\n"
    "GROUP WEB\n"
    "IN ACCEPT -source backup -p tcp -dport 873\n"
    "IN ACCEPT -source dc/backup -i net1\n" /* 10 */
    "IN ACCEPT -p icmp -dport echo-request\n"
    "IN ACCEPT -source 0.0.0.0/0 -p udp -dport 7\n";

/* clang-format off */
static const char *const verdicts[][2] = {
    { "outside host tcp 80",                     "host ACCEPT firewall/cluster.fw:22 via firewall/cluster.fw:16" },
    { "vmbr1/eth1 host tcp 80",                  "host DROP policy:policy_in" },
    { "outside host tcp 22",                     "host DROP policy:policy_in" },
    { "outside host tcp 22 198.51.100.1",        "host ACCEPT firewall/cluster.fw:17" },
    { "outside host tcp 22 198.51.100.98",       "host DROP policy:policy_in" },
    { "outside host tcp 22 198.51.100.99",       "host ACCEPT firewall/cluster.fw:17" },
    { "outside host tcp 22 192.0.2.7",           "host ACCEPT firewall/cluster.fw:17" },
    { "outside host tcp 22 2001:db8::1",         "host ACCEPT firewall/cluster.fw:17" },
    { "outside host tcp 8006 10.0.0.9",          "host ACCEPT builtin:management" },
    { "outside host icmp 0 10.0.0.9",            "host DROP policy:policy_in" },
    { "outside host icmp 0 192.0.2.20",          "host REJECT firewall/cluster.fw:19" },
    { "outside host icmp 0 192.0.2.21",          "host DROP policy:policy_in" },
    { "outside host udp 5404 10.0.0.2",          "host ACCEPT builtin:cluster" },
    { "outside host tcp 60050 10.0.0.2",         "host ACCEPT builtin:cluster" },
    { "outside host icmp 0 10.0.0.2",            "host ACCEPT builtin:cluster" },
    { "outside host tcp 22 10.0.0.2",            "host DROP builtin:blacklist" },
    { "outside host udp 5405 10.0.0.9",          "host DROP policy:policy_in" },
    { "outside host tcp 80 224.0.0.5",           "host DROP builtin:smurfs" },
    { "outside host tcp 80 10.0.0.255",          "host DROP builtin:smurfs" },
    { "outside host tcp 445",                    "host DROP builtin:noise" },
    { "host host tcp 1",                         "host ACCEPT builtin:cluster" },
    { "host outside tcp 25",                     "host DROP firewall/cluster.fw:24 via firewall/cluster.fw:16" },
    { "host outside tcp 22 - 10.0.0.9",          "host ACCEPT builtin:management" },
    { "host outside tcp 22 - 10.0.1.9",          "host REJECT policy:policy_out" },
    { "host outside tcp 5407 - 192.0.2.77",      "host ACCEPT builtin:cluster" },
    { "host outside udp 5405",                   "host ACCEPT builtin:cluster" },
    { "host outside tcp 139",                    "host REJECT builtin:noise" },
    { "host outside udp 1900",                   "host DROP builtin:noise" },
    { "host outside udp 9 - - 53",               "host DROP builtin:noise" },
    { "host outside udp 9 - 255.255.255.255",    "host DROP builtin:noise" },
    { "outside vm100 tcp 443",                   "vm100i0 ACCEPT firewall/cluster.fw:22 via firewall/100.fw:8" },
    { "outside vm100 tcp 22 198.51.100.1",       "vm100i0 DROP policy:policy_in" },
    { "outside vm100 tcp 81 192.0.2.7",          "vm100i0 REJECT firewall/cluster.fw:23 via firewall/100.fw:8" },
    { "outside vm100 tcp 81 192.0.2.8",          "vm100i0 DROP policy:policy_in" },
    { "outside vm100 tcp 873 192.0.2.8",         "vm100i0 ACCEPT firewall/100.fw:9" },
    { "outside vm100 tcp 873 192.0.2.7",         "vm100i0 DROP policy:policy_in" },
    { "outside vm100i1 tcp 873 192.0.2.7",       "vm100i1 ACCEPT firewall/100.fw:10" },
    { "outside vm100i2 tcp 23 203.0.113.66",     "vm100i2 ACCEPT disabled" },
    { "outside vm100 icmp 0",                    "vm100i0 ACCEPT firewall/100.fw:11" },
    { "outside vm100 icmp 0 2001:db8::1",        "vm100i0 DROP policy:policy_in" },
    { "outside vm100 udp 7",                     "vm100i0 DROP policy:policy_in" },
    { "outside vm100 udp 7 192.0.2.1",           "vm100i0 ACCEPT firewall/100.fw:12" },
    { "outside vm100 udp 68 - - 67",             "vm100i0 ACCEPT builtin:dhcp" },
    { "outside vm101 tcp 23",                    "vm101i0 ACCEPT disabled" },
    { "outside vm101 tcp 23 203.0.113.66",       "vm101i0 DROP builtin:blacklist" },
    { "vm100 vm101 tcp 25",                      "vm100i0 DROP firewall/cluster.fw:24 via firewall/100.fw:8" },
    { "vm100i1 outside tcp 80 192.0.2.100",      "vm100i1 ACCEPT policy:policy_out" },
    { "vm100i1 outside tcp 80 192.0.2.101",      "vm100i1 DROP builtin:ipfilter" },
    { "vm100i1 outside udp 67 0.0.0.0 - 68",     "vm100i1 ACCEPT builtin:dhcp" },
    { "vm100i1 outside tcp 80 fe80::be24:11ff:fe00:2", "vm100i1 ACCEPT policy:policy_out" },
    { "vm100i1 outside tcp 80 fe80::1",          "vm100i1 DROP builtin:ipfilter" },
    { "vm100 outside udp 6665",                  "vm100i0 ACCEPT policy:policy_out" },
    { "vm100 vmbr1/eth1 udp 6665",               "host DROP firewall/cluster.fw:20" },
};
/* clang-format on */

static void
assert_verdicts(const char *cluster, const char *guest)
{
    g_autoptr(FwInputs) inputs = inputs_new(cluster, guest);

    assert_errors(inputs, "");
    for (size_t i = 0; i < G_N_ELEMENTS(verdicts); i++) {
        assert_verdict(inputs, verdicts[i][0], verdicts[i][1]);
    }
}

static void
test_verdicts(void)
{
    assert_verdicts(cluster_text, guest_text);
}

static char *
replaced(const char *text, const char *old, const char *new)
{
    GString *copy = g_string_new(text);

    g_string_replace(copy, old, new, 0);
    return g_string_free(copy, FALSE);
}

static void
test_other_editors(void)
{
    static const char *const changes[][2] = {
        { "\n", "\r\n" },
        { "\n", "\r" },
        { " ", "\t" },
        { " ", "\xc2\xa0" },
        { "\n", "  \n  " },
        { "[OPTIONS]", "\xef\xbb\xbf[options]" },
        { "enable:", "ENABLE :" },
        { "IN ", "in " },
        { "SSH(", "ssh(" },
        { "-p tcp", "--proto TCP" },
        { "dc/", "DC/" },
        { "a comment", "caf\xe9" },
        { "out: REJECT", "out: reject" },
    };

    for (size_t i = 0; i < G_N_ELEMENTS(changes); i++) {
        g_autofree char *cluster = replaced(cluster_text, changes[i][0], changes[i][1]);
        g_autofree char *guest = replaced(guest_text, changes[i][0], changes[i][1]);
        assert_verdicts(cluster, guest);
    }
}

static void
test_switches(void)
{
    g_autoptr(FwInputs) inputs = inputs_new("[OPTIONS]\nenable: 941\n", ON);

    assert_verdict(inputs, "outside vm100 tcp 23", "vm100i0 DROP policy:policy_in");
    inputs->now_s++;
    assert_verdict(inputs, "outside vm100 tcp 23", "vm100i0 ACCEPT disabled");

    fw_inputs_set_text(inputs, FW_CLUSTER_PATH,
                       ON "[ALIASES]\nlocal_network 172.16.0.0/12\n[RULES]\nIN DROP -p 89\n");
    fw_inputs_set_text(inputs, HOST, "[RULES]\nIN OSPF(ACCEPT)\n");
    assert_verdict(inputs, "outside host ospf 0", "host ACCEPT nodes/node1/host.fw:2");
    assert_verdict(inputs, "outside host tcp 22 172.17.0.1", "host ACCEPT builtin:management");
    assert_verdict(inputs, "outside host tcp 22 10.0.0.9", "host DROP policy:policy_in");
    fw_inputs_set_text(inputs, HOST, "[OPTIONS]\nenable: 0\n");
    assert_verdict(inputs, "outside host tcp 23", "host ACCEPT disabled");
    assert_verdict(inputs, "outside vm100 tcp 23", "vm100i0 DROP policy:policy_in");

    fw_inputs_set_text(inputs, GUEST, ON "ipfilter: 1\n");
    assert_verdict(inputs, "vm100 outside tcp 80", "vm100i0 DROP builtin:ipfilter");
    fw_inputs_set_text(inputs, "sdn/firewall/vnet1.fw", ON "policy_forward: DROP\n");
    assert_verdict(inputs, "host vm102 tcp 80", "vm102i0 ACCEPT disabled"); /* it is not running */
    fw_inputs_add_vnet(inputs, "vnet1");
    assert_verdict(inputs, "host vm102 tcp 80", "vnet1 DROP policy:policy_forward");
}

static void
test_cluster_traffic(void)
{
    /* clang-format off */
    static const char *const cases[][2] = {
        { "vnet1/a host udp 5405 10.0.0.2",                 "host ACCEPT builtin:cluster" },
        { "vnet1/a host tcp 22 10.0.0.2",                   "vnet1 DROP policy:policy_forward" },
        { "host vnet1/a tcp 8006 - 10.0.0.2",               "vnet1 ACCEPT builtin:cluster" },
        { "host vnet1/a tcp 5403 - 192.0.2.78",             "vnet1 ACCEPT builtin:cluster" },
        { "host outside tcp 5403 - 192.0.2.78",             "host ACCEPT builtin:cluster" },
        { "host outside tcp 5403 - 192.0.2.77",             "host DROP firewall/cluster.fw:5" },
        { "outside host tcp 22 192.0.2.78 - 5403",          "host DROP policy:policy_in" },
        { "outside vmbr1/a udp 5405 10.0.0.2 10.0.0.3",     "host ACCEPT builtin:cluster" },
        { "outside vnet1/a tcp 5407 10.0.0.2 192.0.2.77",   "vnet1 ACCEPT builtin:cluster" },
        { "outside vmbr1/a tcp 5407 10.0.0.9 192.0.2.77",   "host DROP firewall/cluster.fw:6" },
        { "outside host tcp 8006 10.9.0.2 10.9.0.1",        "host ACCEPT builtin:cluster" },
        { "outside host tcp 8006 10.9.0.99 10.9.0.1",       "host DROP firewall/cluster.fw:4" },
    };
    /* clang-format on */
    g_autoptr(FwInputs) inputs =
        inputs_new(ON "[RULES]\nIN DROP -source 10.9.0.99\nOUT DROP\nFORWARD DROP\n", NULL);
    g_autoptr(FlowSources) sources = sources_new();

    flow_sources_add_node(sources, "node3", "10.0.0.3")->online = true;
    q_cidr_parse("10.9.0.0/24", &sources->migration);
    sources->corosync =
        corosync_conf_parse("quorum {\ndevice {\nnet {\nhost: 192.0.2.78\n}\n}\n}\n", NULL);
    set_flows(inputs, sources);
    fw_inputs_add_vnet(inputs, "vnet1");
    fw_inputs_set_text(inputs, "sdn/firewall/vnet1.fw", ON "policy_forward: DROP\n");
    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        assert_verdict(inputs, cases[i][0], cases[i][1]);
    }
}

static void
test_bad_lines(void)
{
    /* clang-format off */
    static const char *const cases[][2] = {
        { "[RULES]\nIN accept",                                  "unknown action*" },
        { "[RULES]\nUP ACCEPT",                                  "unknown direction*" },
        { "[RULES]\nIN ACCEPT -dport 80",                        "a port needs*" },
        { "[RULES]\nIN ACCEPT -p tcp -dport 65536",              "invalid port*" },
        { "[RULES]\nIN ACCEPT -p tcp -dport 90:80",              "invalid port*" },
        { "[RULES]\nIN ACCEPT -p tcp -dport 80,",                "invalid port*" },
        { "[RULES]\nIN ACCEPT -p tcp -dport 80, 443",            "unknown rule option*" },
        { "[RULES]\nIN ACCEPT -p tcp -p udp",                    "*given twice*" },
        { "[RULES]\nIN ACCEPT -p tcp -icmp-type ping",           "an ICMP type needs*" },
        { "[RULES]\nIN ACCEPT -p icmp -icmp-type packet-too-big", "unknown ICMP type*" },
        { "[RULES]\nIN ACCEPT -p icmp -source ::1",              "*different IP versions*" },
        { "[RULES]\nIN ACCEPT -source 10.0.0.1 -dest ::1",       "*different IP versions*" },
        { "[RULES]\nIN ACCEPT -source 10.0.0.1,::1",             "the list mixes*" },
        { "[RULES]\nIN ACCEPT -source 10.0.0.9-10.0.0.1",        "invalid range*" },
        { "[RULES]\nIN ACCEPT -source 10.0.0.256",               "invalid address*" },
        { "[RULES]\nIN ACCEPT -source +nothing",                 "no such IP set*" },
        { "[RULES]\nIN ACCEPT -source guest/local_network",      "no such alias*" },
        { "[RULES]\nIN SSH(ACCEPT) -p udp",                      "*contradicts the macro*" },
        { "[RULES]\nIN SSH(ACCEPT) -p tcp -dport 23",            "*contradicts the macro*" },
        { "[RULES]\nIN DHCPv6(ACCEPT) -source 10.0.0.1",         "*other IP version*" },
        { "[RULES]\nIN Nothing(ACCEPT)",                         "unknown macro*" },
        { "[RULES]\nFORWARD REJECT",                             "*cannot REJECT*" },
        { "[RULES]\nIN ACCEPT -i a\"b",                          "invalid interface*" },
        { "[RULES]\n|GROUP nothing",                             "no such security group*" },
        { "[group web]\nGROUP web",                              "*another group*" },
        { "[group web]\nIN ACCEPT -i eth0",                      "*cannot name an interface*" },
        { "[IPSET all]\n0.0.0.0/0",                              "*/0 network*" },
        { "[IPSET all]\n10.0.0.1-10.0.0.9",                      "invalid entry*" },
        { "[ALIASES]\nx 10.0.0.1",                               "invalid alias name*" },
        { "[OPTIONS]\npolicy_forward: REJECT",                   "invalid value*" },
        { "[OPTIONS]\nlog_ratelimit: 1,rate=1/year",             "invalid value*" },
        { "[OPTIONS]\ndhcp: 1",                                  "unknown option*" },
        { "\n[RULEZ]\nIN DROP",                                  "unknown section*" },
        { "\nenable: 1",                                         "*outside a section*" },
    };
    /* clang-format on */

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_autoptr(FwInputs) inputs = inputs_new(cases[i][0], NULL);
        g_autofree char *pattern = g_strconcat(FW_CLUSTER_PATH ":2: ", cases[i][1], NULL);
        assert_errors(inputs, pattern);
    }
}

static void
test_macros(void)
{
    const FwMacro *macro;
    size_t n = 0;

    for (; (macro = fw_macro_at(n)) != NULL; n++) {
        g_autofree char *text = g_strdup_printf(ON "[RULES]\nIN %s(ACCEPT)\n", macro->name);
        g_autoptr(FwInputs) inputs = inputs_new(text, NULL);
        assert_errors(inputs, "");
    }
    g_assert_cmpuint(n, ==, 86);
}

static void
test_broken_files(void)
{
    static const char broken[] = ON "[RULES]\n"
                                    "IN ACCEPT -p tcp -dport eighty\n"
                                    "|IN DROP -p tcp -dport eighty\n"
                                    "IN ACCEPT -p tcp -dport 22\n"
                                    "IN DROP -source +gone\n"
                                    "IN ACCEPT\n";
    g_autoptr(FwInputs) inputs = inputs_new(ON, broken);

    assert_verdict(inputs, "outside vm100 tcp 22", "vm100i0 ACCEPT firewall/100.fw:6");
    assert_verdict(inputs, "outside vm100 tcp 80", "vm100i0 DROP builtin:broken");
    assert_verdict(inputs, "vm100 outside tcp 80", "vm100i0 ACCEPT policy:policy_out");

    fw_inputs_set_good(inputs, GUEST, ON "[RULES]\nIN REJECT\n");
    assert_verdict(inputs, "outside vm100 tcp 22", "vm100i0 REJECT firewall/100.fw:4");
    fw_inputs_set_text(inputs, GUEST, "\n");
    assert_verdict(inputs, "outside vm100 tcp 22", "vm100i0 REJECT firewall/100.fw:4");
    fw_inputs_set_text(inputs, GUEST, ON);
    fw_inputs_set_held(inputs, GUEST, "not confirmed");
    assert_verdict(inputs, "outside vm100 tcp 22", "vm100i0 REJECT firewall/100.fw:4");
    assert_errors(inputs, GUEST ":1: not confirmed\n");

    /* Without a good version, a node skips the broken lines, and a VM fails closed on them. */
    fw_inputs_set_text(
        inputs, FW_CLUSTER_PATH,
        ON "typo: 1\n[RULES]\nGROUP web\nIN DROP -source gone\nIN ACCEPT -p tcp -dport 24\n"
           "[group web]\nIN DROP -source +gone\n");
    fw_inputs_set_text(inputs, "firewall/101.fw", ON "[RULES]\nGROUP web\nIN ACCEPT\n");
    assert_verdict(inputs, "outside host tcp 23", "host DROP policy:policy_in");
    assert_verdict(inputs, "outside host tcp 24", "host ACCEPT firewall/cluster.fw:7");
    assert_verdict(inputs, "outside host tcp 22 10.0.0.9", "host ACCEPT builtin:management");
    assert_verdict(inputs, "outside vm101 tcp 22",
                   "vm101i0 DROP builtin:broken via firewall/101.fw:4");
    fw_inputs_set_held(inputs, FW_CLUSTER_PATH, "not confirmed");
    assert_verdict(inputs, "outside host tcp 23", "host ACCEPT disabled");
}

static void
test_alternative_name(void)
{
    g_autoptr(FwInputs) inputs = inputs_new(ON "[RULES]\nIN ACCEPT -i enx0123456789abcd\n", NULL);

    assert_verdict(inputs, "eth1/a host tcp 23", "host DROP policy:policy_in");
    g_hash_table_insert(inputs->alt_names, g_strdup("enx0123456789abcd"), g_strdup("eth1"));
    assert_verdict(inputs, "eth1/a host tcp 23", "host ACCEPT firewall/cluster.fw:4");
}

static void
test_snat_and_zones(void)
{
    static const char *const names[] = { "vnet1", "dmz", "app" };
    g_autoptr(FwInputs) inputs = inputs_new(ON, ON "[RULES]\nIN ACCEPT -source 10.0.0.1\n");

    for (size_t i = 0; i < G_N_ELEMENTS(names); i++) {
        FwVnetConfig *vnet = fw_inputs_add_vnet(inputs, names[i]);

        g_strlcpy(vnet->zone, names[i], sizeof vnet->zone);
        vnet->is_routed = true;
        vnet->is_evpn = i == 2;
        fw_prefixes_add(vnet->snat, "10.2.0.0/24");
    }
    assert_verdict(inputs, "dmz/a vm100 tcp 23 10.2.0.9 10.0.0.50",
                   "vm100i0 ACCEPT firewall/100.fw:4");
    assert_verdict(inputs, "dmz/a vm100 tcp 23 10.3.0.9 10.0.0.50",
                   "vm100i0 DROP policy:policy_in");
    assert_verdict(inputs, "dmz/a app/b tcp 23", "host DROP builtin:zones");
    fw_load_guest_nics(inputs, 100, "net0: virtio=BC:24:11:00:00:01,bridge=vnet1,firewall=1\n");
    assert_verdict(inputs, "dmz/a vm100 tcp 23 10.2.0.9 10.0.0.50",
                   "vm100i0 DROP policy:policy_in");
}

static void
test_removed_name(void)
{
    static const char old_guest[] = ON "[RULES]\nIN ACCEPT -source old\n";
    g_autoptr(FwInputs) inputs = inputs_new(ON "[ALIASES]\nnew 192.0.2.2\n", old_guest);

    fw_inputs_set_good(inputs, FW_CLUSTER_PATH, ON "[ALIASES]\nold 192.0.2.1\n");
    fw_inputs_set_good(inputs, GUEST, old_guest);
    assert_errors(inputs, FW_CLUSTER_PATH ":4: *firewall/100.fw:4 (no such alias 'old')*");
    assert_verdict(inputs, "outside vm100 tcp 1 192.0.2.1", "vm100i0 ACCEPT firewall/100.fw:4");

    /* Once the second file is edited too, both come into force together. */
    fw_inputs_set_text(inputs, GUEST, ON "[RULES]\nIN ACCEPT -source new\n");
    assert_errors(inputs, "");
    assert_verdict(inputs, "outside vm100 tcp 1 192.0.2.2", "vm100i0 ACCEPT firewall/100.fw:4");
}

/* Compares reduced sets with a search for the longest prefix, over all of 10.0.0.0/24. */
static void
test_set_reduction(void)
{
    for (guint seed = 0; seed < 200; seed++) {
        g_autoptr(GRand) random = g_rand_new_with_seed(seed);
        g_autoptr(GArray) entries = fw_set_entries_new();

        for (int i = 0; i < 12; i++) {
            QCidr prefix = { { 4, { 10, 0, 0, g_rand_int_range(random, 0, 256) } },
                             g_rand_int_range(random, 24, 33) };
            fw_set_entries_add(entries, &prefix, g_rand_boolean(random) ? FW_INCLUDE : FW_EXCLUDE);
        }
        g_autoptr(GArray) reduced = fw_set_reduce(NULL, entries, 4);
        for (int last = 0; last < 256; last++) {
            QIp address = { 4, { 10, 0, 0, last } };
            int best = 0, containing = 0;

            for (guint i = 0; i < entries->len; i++) {
                const FwSetEntry *entry = &g_array_index(entries, FwSetEntry, i);
                if (q_cidr_contains(&entry->prefix, &address)) {
                    best = MAX(best, 2 * entry->prefix.length + (entry->kind == FW_EXCLUDE));
                }
            }
            for (guint i = 0; i < reduced->len; i++) {
                containing += q_cidr_contains(&g_array_index(reduced, QCidr, i), &address);
            }
            g_assert_cmpint(containing, ==, best > 0 && best % 2 == 0);
            g_assert_cmpint(fw_prefixes_contain(reduced, &address), ==, containing);
        }
    }
}

static void
test_long_lists(void)
{
    g_autoptr(GString) text = g_string_new(ON "[RULES]\nIN ACCEPT -p tcp");
    static const char *const options[][2] = {
        { "-source", "192.0.2." }, { "-dest", "198.51.100." }, { "-dport", "1" }, { "-sport", "2" }
    };
    guint rules = 0;

    for (size_t i = 0; i < G_N_ELEMENTS(options); i++) {
        g_string_append_printf(text, " %s", options[i][0]);
        for (int n = 100; n < 200; n++) {
            g_string_append_printf(text, "%c%s%d", n == 100 ? ' ' : ',', options[i][1], n);
        }
    }
    g_autoptr(FwInputs) inputs = inputs_new(text->str, NULL);
    g_autoptr(FwRuleset) ruleset = fw_compile(inputs);
    for (guint i = 0; i < ruleset->chains->len; i++) {
        rules += ((const FwChain *)ruleset->chains->pdata[i])->rules->len;
    }
    g_assert_cmpuint(rules, <, 600);
    assert_verdict(inputs, "outside host tcp 1199 192.0.2.150 198.51.100.100 2123",
                   "host ACCEPT firewall/cluster.fw:4");
    assert_verdict(inputs, "outside host tcp 1199 192.0.2.150 198.51.100.100 2200",
                   "host DROP policy:policy_in");
}

/* @head, then a rule with @count ports, then @tail */
static char *
with_ports(const char *head, int count, const char *tail)
{
    GString *text = g_string_new(head);

    g_string_append(text, "IN ACCEPT -p tcp -dport 1");
    for (int port = 2; port <= count; port++) {
        g_string_append_printf(text, ",%d", port);
    }
    g_string_append_printf(text, "\n%s", tail);
    return g_string_free(text, FALSE);
}

static void
test_file_limit(void)
{
    g_autofree char *full = with_ports(ON "[RULES]\n", FW_FILE_RULES_MAX, "|IN DROP\n");
    g_autofree char *over = g_strconcat(full, "IN ACCEPT -p udp\nIN REJECT\n", NULL);
    g_autoptr(FwInputs) inputs = inputs_new(ON, full);

    fw_load_guest_nics(inputs, 100, "net0: virtio=BC:24:11:00:00:01,bridge=vmbr0,firewall=1\n");
    assert_errors(inputs, "");
    fw_inputs_set_text(inputs, GUEST, over);
    assert_errors(inputs, GUEST ":6: the file expands to more than 50000 nftables rules: *\n");
    assert_verdict(inputs, "outside vm100 udp 53", "vm100i0 DROP builtin:broken");
    fw_inputs_set_good(inputs, GUEST, ON "policy_in: REJECT\n");
    assert_verdict(inputs, "outside vm100 tcp 80", "vm100i0 REJECT policy:policy_in");
}

static void
test_group_limit(void)
{
    const char *guest = ON "[RULES]\nGROUP big\nGROUP big\nGROUP big\n";
    g_autofree char *small = with_ports(ON "[group big]\n", 100, "");
    g_autofree char *large = with_ports(ON "[group big]\n", 20000, "");
    g_autoptr(FwInputs) inputs = inputs_new(large, guest);

    assert_errors(inputs, GUEST ":6: the file expands to *");
    fw_inputs_set_good(inputs, FW_CLUSTER_PATH, small);
    fw_inputs_set_good(inputs, GUEST, guest);
    assert_errors(inputs, FW_CLUSTER_PATH ":1: this change would break " GUEST ":6 (the file *");
    assert_verdict(inputs, "outside vm100 tcp 101", "vm100i0 DROP policy:policy_in");
}

static void
set_running(FwInputs *inputs, uint32_t vmid, guint start)
{
    if (inputs->running == NULL) {
        inputs->running = g_hash_table_new(NULL, NULL);
    }
    g_hash_table_insert(inputs->running, GUINT_TO_POINTER(vmid), GUINT_TO_POINTER(start));
}

static void
test_vm_limit(void)
{
    g_autofree char *large = with_ports(ON "[RULES]\n", FW_VM_RULES_MAX / 2, "");
    g_autofree char *over = with_ports(ON "[RULES]\n", FW_VM_RULES_MAX / 2 + 1, "");
    g_autoptr(FwInputs) inputs = inputs_new(ON, over);

    fw_inputs_set_text(inputs, "firewall/101.fw", ON "[RULES]\nIN ACCEPT\n");
    assert_errors(inputs, GUEST ":1: the firewall of VM 100 expands to 70002 * on 2 filtered *\n");
    assert_verdict(inputs, "outside vm100 tcp 80", "vm100i0 DROP builtin:budget");
    assert_verdict(inputs, "outside vm101 tcp 80", "vm101i0 ACCEPT firewall/101.fw:4");

    /* Large rules are loaded only while their VM runs. */
    fw_inputs_set_text(inputs, GUEST, large);
    set_running(inputs, 101, 1);
    assert_errors(inputs, "");
    assert_verdict(inputs, "outside vm100 tcp 80", "vm100i0 DROP builtin:budget");
    set_running(inputs, 100, 2);
    assert_verdict(inputs, "outside vm100 tcp 80", "vm100i0 ACCEPT firewall/100.fw:4");
}

static void
test_node_limit(void)
{
    enum { VMS = FW_NODE_RULES_MAX / FW_FILE_RULES_MAX };
    g_autofree char *full = with_ports(ON "[RULES]\n", FW_FILE_RULES_MAX, "");
    g_autoptr(FwInputs) inputs = inputs_new(ON, ON "[RULES]\nIN ACCEPT\n");

    set_running(inputs, 100, 99);
    for (uint32_t vmid = 200; vmid < 200 + VMS; vmid++) {
        g_autofree char *path = fw_guest_path(vmid);

        fw_inputs_set_text(inputs, path, full);
        fw_inputs_set_nic(inputs, &(FwNicConfig){ .vmid = vmid, .firewall = true });
        set_running(inputs, vmid, vmid == 203 ? 50 : 1);
    }
    assert_errors(inputs, "firewall/203.fw:1: its 50000 nftables rules exceed the limit of 500000 "
                          "on this node: remove rules or NICs, or migrate VMs\n");
}

static void
test_edit(void)
{
    g_autoptr(FwFile) file = fw_file_parse(
        FW_FILE_GUEST, "\xef\xbb\xbf# mine\r\n[rules]\r\n  in\tDROP  #x\r\nIN ACCEPT\r\n\r\n");
    g_autoptr(FwEdit) edit = fw_edit_new(file);

    fw_edit_remove(edit, 4);
    fw_edit_append(edit, file->rules, "OUT DROP");
    fw_edit_append(edit, file->options, "enable: 1");
    fw_edit_append(edit, file->options, "dhcp: 0");
    g_autofree char *text = fw_edit_text(edit);
    g_assert_cmpstr(text, ==,
                    "\xef\xbb\xbf# mine\r\n[rules]\r\n  in\tDROP  #x\r\nOUT DROP\r\n\r\n"
                    "[OPTIONS]\r\nenable: 1\r\ndhcp: 0\r\n");
}

static void
test_rename(void)
{
    static const struct {
        FwName name;
        const char *new_name, *expected;
    } cases[] = {
        { { FW_REF_ALIAS, FW_LEVEL_DC, "far" }, "other", "IN DROP -source other -dest near # c" },
        { { FW_REF_ALIAS, FW_LEVEL_DC, "far" }, "near", "IN DROP -source dc/near -dest near # c" },
        { { FW_REF_ALIAS, FW_LEVEL_GUEST, "near" }, "far", "IN DROP -source dc/FAR -dest far # c" },
    };
    g_autoptr(FwInputs) inputs =
        inputs_new("[ALIASES]\nfar 10.1.0.1\n",
                   "[ALIASES]\nnear 10.2.0.1\n[RULES]\nIN DROP -source FAR -dest near #c\n");
    FwScope scope = fw_scope(inputs, fw_source_text(fw_inputs_source(inputs, GUEST)),
                             fw_source_text(fw_inputs_source(inputs, FW_CLUSTER_PATH)));
    g_autoptr(GPtrArray) users = fw_users_of(inputs, &cases[0].name);

    g_assert_cmpuint(users->len, ==, 1);
    g_assert_cmpstr(users->pdata[0], ==, GUEST ":4");
    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_autoptr(FwEdit) edit = fw_edit_new(scope.file);

        fw_references_rename(&scope, &cases[i].name, cases[i].new_name, edit);
        g_autofree char *text = fw_edit_text(edit);
        g_assert_cmpstr(g_strchomp(strstr(text, "IN ")), ==, cases[i].expected);
    }
}

static void
test_paths(void)
{
    static const char *const paths[] = { FW_CLUSTER_PATH, HOST, GUEST, "sdn/firewall/cluster.fw" };
    static const char *const others[] = { "firewall/99.fw", "firewall/0100.fw", "firewall/.fw",
                                          "firewall/100.fw.swp", "nodes/a/b/host.fw" };

    for (size_t i = 0; i < G_N_ELEMENTS(paths); i++) {
        g_autofree char *good = fw_good_path(paths[i]);
        g_autofree char *source = fw_good_path_source(good);
        g_assert_cmpstr(source, ==, paths[i]);
        g_assert_false(fw_path_parse(good, NULL, NULL));
    }
    for (size_t i = 0; i < G_N_ELEMENTS(others); i++) {
        g_assert_false(fw_path_parse(others[i], NULL, NULL));
    }
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_func("/firewall/verdicts", test_verdicts);
    g_test_add_func("/firewall/other-editors", test_other_editors);
    g_test_add_func("/firewall/switches", test_switches);
    g_test_add_func("/firewall/bad-lines", test_bad_lines);
    g_test_add_func("/firewall/macros", test_macros);
    g_test_add_func("/firewall/broken-files", test_broken_files);
    g_test_add_func("/firewall/alternative-name", test_alternative_name);
    g_test_add_func("/firewall/snat-and-zones", test_snat_and_zones);
    g_test_add_func("/firewall/removed-name", test_removed_name);
    g_test_add_func("/firewall/set-reduction", test_set_reduction);
    g_test_add_func("/firewall/long-lists", test_long_lists);
    g_test_add_func("/firewall/file-limit", test_file_limit);
    g_test_add_func("/firewall/group-limit", test_group_limit);
    g_test_add_func("/firewall/cluster-traffic", test_cluster_traffic);
    g_test_add_func("/firewall/vm-limit", test_vm_limit);
    g_test_add_func("/firewall/node-limit", test_node_limit);
    g_test_add_func("/firewall/edit", test_edit);
    g_test_add_func("/firewall/rename", test_rename);
    g_test_add_func("/firewall/paths", test_paths);
    return g_test_run();
}
