#include <string.h>
#include "firewall/core/check.h"
#include "firewall/core/devices.h"
#include "firewall/core/nft.h"
#include "firewall/core/nft_parts.h"
#include "firewall/daemon/log.h"
#include "firewall/load.h"
#include "flows/required.h"

/* That the kernel takes these commands and judges as intended: tests/lab/firewall-*.sh. */

#define ON "[OPTIONS]\nenable: 1\n"
#define NIC "net0: virtio=BC:24:11:00:00:01,bridge=vmbr0,firewall=1\n"

/* @guest: the file of VM 100; NULL: there is no such VM. VM 101 always has the same rules. */
static FwNft *
render(const char *cluster, const char *guest, bool host_only)
{
    g_autoptr(FwInputs) inputs = fw_inputs_new("node1", NULL, NULL);
    g_autoptr(FlowSources) sources = flow_sources_new("node1");
    g_autoptr(GPtrArray) flows = flows_required(sources, "node1");

    flows_replace(inputs->flows, FLOW_BETWEEN_NODES, flows);
    q_ip_parse("10.0.0.1", &inputs->address);
    fw_load_guest_nics(inputs, 100, guest != NULL ? NIC : NULL);
    fw_load_guest_nics(inputs, 101, NIC);
    fw_inputs_set_text(inputs, FW_CLUSTER_PATH, cluster);
    fw_inputs_set_text(inputs, "firewall/100.fw", guest);
    fw_inputs_set_text(inputs, "firewall/101.fw", ON "[RULES]\nIN ACCEPT -p tcp -dport 22\n");

    g_autoptr(FwRuleset) ruleset = fw_compile(inputs);
    g_assert_cmpuint(ruleset->errors->len, ==, 0);
    return fw_nft_new(ruleset, &(FwNftOptions){ .host_only = host_only });
}

static char *
difference(const char *cluster, const char *guest, const char *new_cluster, const char *new_guest)
{
    g_autoptr(FwNft) old = render(cluster, guest, false);
    g_autoptr(FwNft) nft = render(new_cluster, new_guest, false);
    char *text = fw_nft_difference(nft, old, NULL);

    g_test_message("%s", text);
    return text;
}

static void
assert_before(const char *text, const char *first, const char *second)
{
    g_assert_nonnull(strstr(text, first));
    g_assert_nonnull(strstr(strstr(text, first), second));
}

/* 300 addresses that do not merge, and @more. */
static char *
cluster_with_set(const char *more)
{
    GString *text = g_string_new(ON "[RULES]\nIN DROP -source +big\n[IPSET big]\n");

    for (int i = 0; i < 300; i++) {
        g_string_append_printf(text, "172.16.%d.%d\n", i / 100, 2 * (i % 100));
    }
    return g_string_free(g_string_append(text, more), FALSE);
}

static void
test_changed_vm(void)
{
    g_autofree char *same = difference(ON, ON, ON, "# a comment\n" ON);
    g_autofree char *text = difference(ON, ON, ON, ON "[RULES]\nIN ACCEPT -p udp -dport 53\n");

    g_assert_cmpstr(same, ==, "");
    assert_before(text, "flush chain inet quorate vm100i0.in\n",
                  "udp dport 53 counter accept comment \"firewall/100.fw:4\"");
    g_assert_null(strstr(text, "vm100i0.out"));
    g_assert_null(strstr(text, "vm101"));
    g_assert_null(strstr(text, "host."));
}

static void
test_added_and_removed_vm(void)
{
    const char *guest = ON "[IPSET own]\n192.0.2.0/24\n[RULES]\nIN ACCEPT -source +own\n";
    g_autofree char *added = difference(ON, NULL, ON, guest);
    g_autofree char *removed = difference(ON, guest, ON, NULL);

    g_assert_null(strstr(added, "ct state")); /* it shares these rules with VM 101 */
    assert_before(added, "chain vm100i0.in {", "{ \"fwbr100i0\" : goto vm100i0.in }");
    assert_before(removed, "delete element inet quorate base.nics.in { \"fwbr100i0\" }",
                  "delete chain inet quorate vm100i0.in\n");
    assert_before(removed, "flush chain inet quorate vm100i0.in\n", "delete set inet quorate ");
    g_assert_null(strstr(removed, "101"));
}

static void
test_large_set(void)
{
    g_autofree char *first = cluster_with_set("192.0.2.1\n198.51.100.0/24\n");
    g_autofree char *second = cluster_with_set("192.0.2.3\n198.51.100.0/24\n");
    g_autofree char *third = cluster_with_set("192.0.2.1\n");
    g_autoptr(FwNft) nft = render(first, NULL, false);
    g_autofree char *all = fw_nft_replace(nft, NULL, NULL);
    g_autofree char *element = difference(first, NULL, second, NULL);
    g_autofree char *length = difference(first, NULL, third, NULL);

    g_assert_nonnull(strstr(all, "set dc.big.v4_24 { type ipv4_addr; }"));
    g_assert_nonnull(strstr(all, "ip saddr & 255.255.255.0 @dc.big.v4_24 counter drop"));
    g_assert_nonnull(strstr(all, "add element inet quorate dc.big.v4_24 { 198.51.100.0 }"));
    g_assert_cmpstr(element, ==,
                    "delete element inet quorate dc.big.v4_32 { 192.0.2.1 }\n"
                    "add element inet quorate dc.big.v4_32 { 192.0.2.3 }\n");
    assert_before(length, "flush chain inet quorate host.in\n",
                  "delete set inet quorate dc.big.v4_24\n");
}

static void
test_sized_set(void)
{
    g_autoptr(GString) more = g_string_new(NULL);

    for (int i = 0; i < 8192; i++) {
        g_string_append_printf(more, "172.17.%d.%d\n", i / 128, 2 * (i % 128));
    }
    g_autofree char *small = cluster_with_set(""), *large = cluster_with_set(more->str);
    g_autofree char *text = difference(small, NULL, large, NULL);

    assert_before(text, "set dc.big.v4_32.large { type ipv4_addr; size ",
                  "delete set inet quorate dc.big.v4_32\n");
}

static char *
guest_with_ports(int first)
{
    GString *text = g_string_new(ON "[RULES]\nIN ACCEPT -log info -p tcp -dport 1");

    for (int i = 0; i < 1100; i++) {
        g_string_append_printf(text, ",%d", first + 2 * i);
    }
    return g_string_free(g_string_append_c(text, '\n'), FALSE);
}

/* Takes the daemon's steps from @guest to @new_guest.
 * Returns: the commands of the three transactions, each after "== " */
static char *
load_in_background(const char *cluster, const char *guest, const char *new_guest)
{
    g_autoptr(FwNft) old = render(cluster, guest, false), held = render(cluster, new_guest, false);
    g_autoptr(FwNft) nft = render(cluster, new_guest, false), after = fw_nft_part(nft, "vm100");
    g_autoptr(GHashTable) owners = fw_nft_large_changes(nft, old);

    g_assert_cmpuint(g_hash_table_size(owners), ==, 1);
    fw_nft_hold_back(held, old, owners);
    g_autoptr(FwNft) before = fw_nft_part(held, "vm100");
    g_autofree char *first = fw_nft_difference(held, old, NULL);
    g_autofree char *load = fw_nft_difference(after, before, NULL);
    fw_nft_exchange(held, before, after);
    g_autofree char *last = fw_nft_difference(nft, held, NULL);

    g_assert_cmpuint(strlen(first), <, 4000);
    g_assert_null(strstr(last, "vm100"));
    return g_strconcat("== ", first, "== ", load, "== ", last, NULL);
}

static void
test_large_change(void)
{
    const char *cluster = ON "[group web]\nIN ACCEPT -p tcp -dport 80\n";
    g_autofree char *large = guest_with_ports(1000), *other = guest_with_ports(1001);
    g_autofree char *grouped = g_strconcat(large, "GROUP web\n", NULL);
    g_autofree char *added = load_in_background(cluster, NULL, grouped);
    g_autofree char *changed = load_in_background(cluster, grouped, other);
    g_autofree char *removed = load_in_background(cluster, large, NULL);
    g_autoptr(FwNft) old = render(ON, ON, false), small = render(ON, NULL, false);
    g_autoptr(GHashTable) none = fw_nft_large_changes(small, old);

    g_assert_cmpuint(g_hash_table_size(none), ==, 0);
    assert_before(added, "comment \"builtin:steps\"\n\t\tdrop\n", "goto vm100i0.in }");
    assert_before(added, "chain group.web.in {", "== flush chain inet quorate vm100i0.in\n");
    g_assert_true(g_str_has_prefix(changed, "== == flush chain inet quorate vm100i0.in\n"));
    assert_before(changed, "dport 1001 ", "== flush chain inet quorate group.web.in\n");
    assert_before(removed, "base.nics.in { \"fwbr100i0\" }",
                  "== flush chain inet quorate vm100i0.");
    g_assert_true(g_str_has_suffix(removed, "== "));
}

static guint
count_of(const char *text, const char *part)
{
    guint count = 0;

    for (const char *at = strstr(text, part); at != NULL; at = strstr(at + 1, part)) {
        count++;
    }
    return count;
}

/* The limits are checked against an estimate, which must be what nftables gets. */
static void
test_size_estimate(void)
{
    static const char *const rules[] = {
        "IN DROP",
        "IN SMB(DROP) -log info",
        "IN Ping(DROP) -source +big",
        "IN DROP -source +big -dest +big -log info",
        "IN DROP -source 10.0.0.1,10.0.0.2 -dest +big -p tcp -dport 1,2,3",
        "IN DROP -source ::1,::2 -dest ::3,::4,::5 -p udp -dport 1,2,3,4,5,6 -sport 1,2,3,4,5,6",
    };
    g_autofree char *cluster = cluster_with_set("10.0.0.0/8\n!10.1.0.0/16\n11.0.0.0/8\n");

    for (size_t i = 0; i < G_N_ELEMENTS(rules); i++) {
        g_autofree char *guest = g_strconcat(ON "[RULES]\n", rules[i], NULL);
        g_autoptr(FwNft) nft = render(cluster, guest, false);
        g_autofree char *text = fw_nft_replace(nft, NULL, NULL);
        g_autoptr(FwInputs) inputs = fw_inputs_new("node1", NULL, NULL);

        fw_inputs_set_text(inputs, FW_CLUSTER_PATH, cluster);
        fw_inputs_set_text(inputs, "firewall/100.fw", guest);
        g_autoptr(FwSelection) selection = fw_select(inputs);
        g_test_message("%s", rules[i]);
        g_assert_cmpuint(fw_selection_get(selection, "firewall/100.fw")->rules, ==,
                         count_of(text, "firewall/100.fw:4"));
    }
}

static void
test_shared_group(void)
{
    g_autoptr(FwNft) nft = render(ON "[RULES]\nGROUP web\n[group web]\nIN DROP -log info\n",
                                  ON "[RULES]\nGROUP web\n", false);
    g_autofree char *text = fw_nft_replace(nft, NULL, NULL);
    g_autoptr(GString) lines = g_string_new(NULL);
    FwLoggedPacket packet = { "0 6 tap-IN|DROP|firewall/cluster.fw:6", "TIME", "fwbr100i2", "" };

    g_assert_cmpuint(count_of(text, "\"0 6 PVEFW-HOST-IN|DROP|firewall/cluster.fw:6\""), ==, 1);
    g_assert_cmpuint(count_of(text, packet.prefix), ==, 1);
    fw_log_append_line(lines, &packet);
    packet.in = ""; /* the VM has stopped since */
    fw_log_append_line(lines, &packet);
    g_assert_cmpstr(lines->str, ==,
                    "100 6 tap100i2-IN TIME DROP: IN=fwbr100i2 RULE=firewall/cluster.fw:6\n"
                    "0 6 tap-IN TIME DROP: RULE=firewall/cluster.fw:6\n");
}

static void
test_no_anonymous_sets(void)
{
    g_autoptr(FwNft) nft = render(
        ON, ON "[RULES]\nIN ACCEPT -source 10.1.0.1,10.2.0.1 -p tcp -dport 1,5,9\nIN Web(ACCEPT)\n",
        false);
    g_autofree char *text = fw_nft_replace(nft, NULL, NULL);

    g_assert_false(g_regex_match_simple("[{}].* comment ", text, 0, 0));
}

static void
test_off_and_boot(void)
{
    g_autoptr(FwNft) off = render(NULL, ON, false), boot = render(ON, ON, true);
    g_autofree char *none = fw_nft_replace(off, NULL, NULL);
    g_autofree char *host = fw_nft_replace(boot, NULL, NULL);

    g_assert_cmpstr(none, ==,
                    "add table inet quorate\ndelete table inet quorate\n"
                    "add table bridge quorate\ndelete table bridge quorate\n");
    g_assert_nonnull(strstr(host, "chain host.in {"));
    g_assert_nonnull(strstr(host, "set " FW_SET_NODES_6 " {"));
    g_assert_null(strstr(host, "vm100"));
}

static void
test_zones(void)
{
    g_autoptr(FwNft) nft = render(ON, ON, false);
    g_autoptr(GString) commands = g_string_new(NULL);

    fw_nft_set_zone(nft, "fwbr100i0", 4096, commands);
    fw_nft_set_zone(nft, "fwbr100i0", 4096, commands);
    fw_nft_set_zone(nft, "fwbr101i0", 0, commands);
    fw_nft_set_zone(nft, "fwbr100i0", 0, commands);
    g_assert_cmpstr(commands->str, ==,
                    "add element inet quorate base.zones { \"fwbr100i0\" : 4096 }\n"
                    "delete element inet quorate base.zones { \"fwbr100i0\" }\n");
}

/* As the kernel would report @nft if each rule of a file had matched as often as its line says. */
static FwNftCounters *
counters_of(const FwNft *nft)
{
    g_autofree char *text = fw_nft_replace(nft, NULL, NULL);
    g_auto(GStrv) lines = g_strsplit(text, "\n", -1);
    FwNftCounters *counters = fw_nft_counters_new();
    FwNftFamily family = FW_NFT_INET;
    g_autofree char *chain = NULL;

    for (char **line = lines; *line != NULL; line++) {
        family = g_str_has_prefix(*line, "table bridge") ? FW_NFT_BRIDGE : family;
        if (g_str_has_prefix(*line, "\tchain ")) {
            g_free(chain);
            chain = g_strndup(*line + 7, strcspn(*line + 7, " "));
        } else if (g_str_has_prefix(*line, "\t\t") && !g_str_has_prefix(*line, "\t\ttype ")) {
            const char *start = strstr(*line, "comment \""), *number = strstr(*line, ".fw:");
            g_autofree char *comment =
                start != NULL ? g_strndup(start + 9, strlen(start) - 10) : NULL;
            uint64_t packets = number != NULL ? g_ascii_strtoull(number + 4, NULL, 10) : 0;

            fw_nft_counters_add(counters, family, chain, comment,
                                (FwCount){ packets, 60 * packets });
        }
    }
    return counters;
}

static void
test_counters(void)
{
    g_autoptr(FwNft) old = render(ON, ON "[RULES]\nIN ACCEPT -p tcp -dport 1,3\n", false);
    g_autoptr(FwNft) nft = render(
        ON,
        ON
        "[RULES]\nIN DROP -p tcp -dport 3\nIN ACCEPT -p tcp -dport 3\nIN ACCEPT -p tcp -dport 3\n",
        false);
    g_autoptr(FwNftCounters) counters = counters_of(old);
    g_autoptr(GHashTable) sums = fw_nft_counters_sum(counters, old);
    g_autofree char *text = fw_nft_difference(nft, old, counters);

    g_assert_true(fw_nft_counters_match(counters, old));
    g_assert_false(fw_nft_counters_match(counters, nft));
    g_assert_cmpuint(((FwCount *)g_hash_table_lookup(sums, "firewall/100.fw:4"))->packets, ==, 8);
    g_assert_nonnull(strstr(text, "counter drop comment \"firewall/100.fw:4\""));
    g_assert_nonnull(
        strstr(text, "counter packets 4 bytes 240 accept comment \"firewall/100.fw:5\""));
    g_assert_nonnull(strstr(text, "counter accept comment \"firewall/100.fw:6\""));
}

static void
test_devices(void)
{
    static const char *const foreign[] = { "",          "fwbr",     "fwbr100",   "tap100i32",
                                           "tap0100i0", "fwb100i0", "fwpr100i0", "tap100i0.5" };
    FwDevices usual = fw_devices(100, 0), longest = fw_devices(999999999, 31);
    uint32_t vmid = 0;
    int index = 0;

    g_assert_cmpstr(usual.port, ==, "fwpr100p0");
    g_assert_cmpstr(longest.tap, ==, "tap999999999i31");
    g_assert_cmpstr(longest.bridge, ==, "fwb999999999i31");
    g_assert_cmpint(fw_device_parse(longest.port, &vmid, &index), ==, FW_DEVICE_PORT);
    g_assert_true(vmid == 999999999 && index == 31);
    for (size_t i = 0; i < G_N_ELEMENTS(foreign); i++) {
        g_test_message("'%s'", foreign[i]);
        g_assert_cmpint(fw_device_parse(foreign[i], NULL, NULL), ==, FW_DEVICE_OTHER);
    }
}

static void
test_log_line(void)
{
    /* clang-format off */
    static const uint8_t syn[] = { 0x45, 0, 0, 60, 0, 0, 0x40, 0, 64, 6, 0, 0, 192, 0, 2, 9, 192, 0, 2, 100,
                                   0x9c, 0x40, 0, 23, [33] = 2 };
    /* A hop-by-hop header, then an MLD report */
    static const uint8_t mld[] = { 0x60, 0, 0, 0, 0, 12, 0, 1, [24] = 0xff, 2, [39] = 0x16, 58, [48] = 143, 0, 0, 0 };
    /* clang-format on */
    FwLoggedPacket packet = {
        "100 6 tap100i0-IN|policy DROP|policy:policy_in", "TIME", "fwbr100i0", "", syn, sizeof syn
    };
    g_autoptr(GString) text = g_string_new(NULL);

    fw_log_append_line(text, &packet);
    g_assert_cmpstr(
        text->str, ==,
        "100 6 tap100i0-IN TIME policy DROP: IN=fwbr100i0 SRC=192.0.2.9 DST=192.0.2.100 "
        "LEN=60 TTL=64 PROTO=TCP SPT=40000 DPT=23 SYN RULE=policy:policy_in\n");
    for (size_t length = 0; length <= sizeof mld; length++) {
        g_autofree uint8_t *cut = g_memdup2(mld, length);

        packet.payload = cut;
        packet.length = length;
        fw_log_append_line(g_string_truncate(text, 0), &packet);
    }
    g_assert_nonnull(
        strstr(text->str, "SRC=:: DST=ff02::16 LEN=52 HOPLIMIT=1 PROTO=ICMPV6 TYPE=143"));
}

static guint
count_errors(const char *guest)
{
    g_autoptr(FwInputs) inputs = fw_inputs_new("node1", NULL, NULL);

    fw_inputs_set_text(inputs, "firewall/100.fw", guest);
    g_autoptr(FwRuleset) ruleset = fw_compile(inputs);
    return ruleset->errors->len;
}

/* If the kernel refuses one rule, it refuses the rules of all VMs. */
static void
test_kernel_limits(void)
{
    g_autoptr(FwNft) nft =
        render(ON "log_ratelimit: rate=1/day,burst=2147483647\n", ON "log_level_in: info\n", false);
    g_autofree char *text = fw_nft_replace(nft, NULL, NULL);
    g_autoptr(GString) types = g_string_new(ON "layer2_protocols: ARP");

    g_assert_nonnull(strstr(text, "limit rate 1/day burst 200000 packets"));
    g_assert_cmpuint(count_errors("[RULES]\nIN ACCEPT -source +guest-ipam-100\n"), ==, 0);
    g_assert_cmpuint(count_errors("[RULES]\nIN ACCEPT -source +guest-ipam-00100\n"), ==, 1);
    for (int i = 1; i < 50; i++) {
        g_string_append_printf(types, ",0x%x", 0x9000 + i);
    }
    g_assert_cmpuint(count_errors(types->str), ==, 0);
    g_assert_cmpuint(count_errors(g_string_append(types, ",LLDP")->str), ==, 1);
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_func("/firewall/nft/changed-vm", test_changed_vm);
    g_test_add_func("/firewall/nft/added-and-removed-vm", test_added_and_removed_vm);
    g_test_add_func("/firewall/nft/large-set", test_large_set);
    g_test_add_func("/firewall/nft/large-change", test_large_change);
    g_test_add_func("/firewall/nft/sized-set", test_sized_set);
    g_test_add_func("/firewall/nft/size-estimate", test_size_estimate);
    g_test_add_func("/firewall/nft/shared-group", test_shared_group);
    g_test_add_func("/firewall/nft/no-anonymous-sets", test_no_anonymous_sets);
    g_test_add_func("/firewall/nft/off-and-boot", test_off_and_boot);
    g_test_add_func("/firewall/nft/zones", test_zones);
    g_test_add_func("/firewall/nft/counters", test_counters);
    g_test_add_func("/firewall/nft/kernel-limits", test_kernel_limits);
    g_test_add_func("/firewall/devices", test_devices);
    g_test_add_func("/firewall/log-line", test_log_line);
    return g_test_run();
}
