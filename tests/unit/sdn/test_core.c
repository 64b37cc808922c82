#include <string.h>
#include "sdn/core/config.h"
#include "sdn/core/filter.h"
#include "sdn/core/host.h"
#include "sdn/core/ipam.h"
#include "sdn/core/name.h"
#include "sdn/core/plan.h"
#include "sdn/core/schema.h"
#include "sdn/core/status.h"
#include "sdn/core/steps.h"
#include "sdn/core/validate.h"

/* @text: the four files in one, with ";" between the keys of a section: "vnet: a;zone z\n" */
static SdnConfig *
config_of(const char *text)
{
    g_auto(GStrv) lines = g_strsplit(text, "\n", -1);
    GString *files[SDN_KINDS];
    const char *texts[SDN_KINDS];

    for (int kind = 0; kind < SDN_KINDS; kind++) {
        files[kind] = g_string_new(NULL);
    }
    for (char **line = lines; *line != NULL; line++) {
        SdnKind kind = g_str_has_prefix(*line, "vnet:")                  ? SDN_VNET
                       : g_str_has_prefix(*line, "subnet:")              ? SDN_SUBNET
                       : g_regex_match_simple("^\\w+: ctl", *line, 0, 0) ? SDN_CONTROLLER
                                                                         : SDN_ZONE;
        g_string_append_printf(files[kind], "%s\n\n", *line);
    }
    for (int kind = 0; kind < SDN_KINDS; kind++) {
        g_string_replace(files[kind], ";", "\n\t", 0);
        texts[kind] = files[kind]->str;
    }
    SdnConfig *config = sdn_config_from_texts(texts);
    for (int kind = 0; kind < SDN_KINDS; kind++) {
        g_string_free(files[kind], TRUE);
    }
    return config;
}

#define assert_has(text, part)                                                                     \
    do {                                                                                           \
        if (strstr((text), (part)) == NULL) {                                                      \
            g_error("'%s' is not in:\n%s", (part), (text));                                        \
        }                                                                                          \
    } while (0)

#define SIMPLE "simple: lab;ipam pve;dhcp dnsmasq\nvnet: inner;zone lab\n"
#define SUBNET "subnet: lab-10.20.0.0-24;vnet inner;gateway 10.20.0.1"
#define RANGE(first, last) ";dhcp-range start-address=10.20.0." #first ",end-address=10.20.0." #last
#define VXLAN "vxlan: east;peers 192.0.2.1, 192.0.2.2,192.0.2.3\nvnet: web;zone east;tag 100\n"
#define EVPN                                                                                       \
    "evpn: ctl;asn 65000;peers 192.0.2.1,192.0.2.2\nvnet: app;zone ev;tag 11\n"                    \
    "evpn: ev;controller ctl;vrf-vxlan 10;mac 02:00:00:00:00:01"
#define ROUTED "\nsubnet: ev-10.1.0.0-24;vnet app;gateway 10.1.0.1;snat 1\n"
#define SECOND_EVPN(exits)                                                                         \
    "evpn: two;controller ctl;vrf-vxlan 20;exitnodes " exits                                       \
    "\nvnet: db;zone two;tag 21\nsubnet: two-10.1.0.0-24;vnet db;gateway 10.1.0.1"

/* ------------------------------------------------------------------ the configuration */

static void
test_validate(void)
{
    /* clang-format off */
    static const char *const cases[][2] = {
        { SIMPLE SUBNET RANGE(5, 9) RANGE(10, 20) "\n" VXLAN EVPN ROUTED, NULL },
        { "simple: a", "2 to 8 letters" },
        { "simple: localnetwork", "reserved" },
        { "simple: lab\nvnet: fwbr1;zone lab", "reserved" },
        { "simple: lab;mtu 12", "mtu: expected a number from 576" },
        { "simple: lab;peers 192.0.2.1", "'peers' is not an option of type simple" },
        { "simple: lab;mut 1400", "unknown option 'mut'" },
        { "simple: lab;ipam netbox1", "external IPAMs are not supported" },
        { "simple: lab;dns pdns", "DNS plug-ins are not supported" },
        { "simple: lab\nsimple: lab", "sdn/zones.cfg: line 3" },
        { "faucet: lab", "zones of type 'faucet' are not supported" },
        { "vxlan: east;fabric one", "fabrics are not supported" },
        { "vxlan: east", "'peers' is required" },
        { "vxlan: east;peers 192.0.2.1,node2", "got 'node2'" },
        { "vxlan: east;peers 192.0.2.1,fd00::2", "cannot be mixed" },
        { VXLAN "vnet: db;zone east", "a tag is required" },
        { VXLAN "vnet: db;zone east;tag 100", "VNI 100 is already used by vnet 'db'" },
        { VXLAN EVPN "\nvnet: db;zone east;tag 10", "VNI 10 is already used by zone 'ev'" },
        { EVPN ";exitnodes-primary n1", "is not in exitnodes" },
        { EVPN "\nvnet: db;zone ev;tag 5;vlanaware 1", "not allowed in evpn" },
        { "evpn: ev;controller none;vrf-vxlan 1", "controller 'none' does not exist" },
        { "bgp: ctl1;node n1;asn 1;peers ::2\nbgp: ctl2;node n1;asn 1;peers ::2", "node 'n1' is already used" },
        { "simple: lab\nvnet: in;zone lab;tag 5", "not allowed in simple" },
        { "vnet: in;zone none", "zone 'none' does not exist" },
        { "vlan: lan;bridge vmbr0\nvnet: v1;zone lan;tag 4095", "outside the range" },
        { "vlan: lan;bridge vmbr0\nqinq: qq;bridge vmbr0;tag 5\nvnet: v1;zone lan;tag 5", "VLAN 5 on bridge 'vmbr0' is already used" },
        { "vlan: aa;bridge br;nodes n1\nvlan: bb;bridge br;nodes n2\nvnet: v1;zone aa;tag 5\nvnet: v2;zone bb;tag 5", NULL },
        { "qinq: qq;bridge vmbr0;tag 5\nvnet: v1;zone qq\nvnet: v2;zone qq", "untagged traffic" },
        { SIMPLE "subnet: lab-10.20.0.5-24;vnet inner", "use 10.20.0.0/24" },
        { SIMPLE "subnet: lab-10.20.0.0-24;vnet inner;gateway 10.21.0.1", "not inside the subnet" },
        { SIMPLE "subnet: lab-10.20.0.7-32;vnet inner;gateway 10.21.0.1", NULL },
        { SIMPLE "subnet: other-10.20.0.0-24;vnet inner", "in another zone" },
        { SIMPLE SUBNET RANGE(5, 10) RANGE(10, 20), "overlaps another range" },
        { SIMPLE SUBNET RANGE(9, 5), "ascending order" },
        { SIMPLE SUBNET "\nsubnet: lab-10.0.0.0-8;vnet inner", "overlaps subnet 'lab-10.0.0.0-8'" },
        { SIMPLE SUBNET "\nsimple: two\nvnet: v2;zone two\nsubnet: two-10.20.0.0-24;vnet v2", NULL },
        { SIMPLE SUBNET "\nsimple: two\nvnet: v2;zone two\nsubnet: two-10.20.0.0-25;vnet v2;gateway 10.20.0.2", "overlaps" },
        { VXLAN "subnet: east-10.1.0.0-24;vnet web;gateway 10.1.0.1;snat 1", "route no packets of vxlan zone" },
        { VXLAN "subnet: east-10.1.0.0-24;vnet web;gateway 10.1.0.1;snat 0", NULL },
        { VXLAN "subnet: east-10.1.0.0-24;vnet web;dhcp-dns-server 10.1.0.1", "has no DHCP server" },
        { "evpn: ctl;asn 1;peers fd00::1,fd00::2", "only over IPv4" },
        { EVPN "\nevpn: two;controller ctl;vrf-vxlan 20;rt-import 1:2,65000:10", "65000:10 belongs to zone 'ev'" },
        { EVPN ";rt-import 65000:10,65100:20", NULL },
        { EVPN ";exitnodes n1" ROUTED SIMPLE "subnet: lab-10.0.0.0-8;vnet inner;gateway 10.0.0.1", "exit node 'n1' can route replies" },
        { EVPN ";exitnodes n1" ROUTED SECOND_EVPN("n1,n2"), "exit node 'n1' can route replies" },
        { EVPN ";exitnodes n1" ROUTED SECOND_EVPN("n2"), NULL },
    };
    /* clang-format on */

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_test_message("%s", cases[i][0]);
        g_autoptr(SdnConfig) config = config_of(cases[i][0]);
        g_autoptr(GPtrArray) faults = sdn_validate(config);
        const char *first = faults->len > 0 ? ((SdnFault *)faults->pdata[0])->text : NULL;

        if (cases[i][1] == NULL) {
            g_assert_cmpstr(first, ==, NULL);
        } else {
            g_assert_cmpuint(faults->len, ==, 1);
            assert_has(first, cases[i][1]);
        }
    }
}

static void
test_running(void)
{
    static const char *const broken[] = { "{", "[]", "{\"zones\":5}", "{\"zones\":{\"a\":{}}}",
                                          "{\"vnets\":{\"ids\":{\"a\":1}}}" };
    g_autoptr(SdnConfig) pending = config_of(
        SIMPLE SUBNET ";snat on" RANGE(5, 9) RANGE(20, 30) "\n" VXLAN "simple: two;nodes n2,n1");
    g_autofree char *text = sdn_config_running_text(pending);
    g_autoptr(SdnConfig) running = sdn_config_parse_running(text, NULL);

    assert_has(text, "\"two\":{\"nodes\":{\"n1\":1,\"n2\":1},\"type\":\"simple\"}");
    assert_has(text, "\"dhcp-range\":[\"start-address=10.20.0.5,end-address=10.20.0.9\",\"start");
    assert_has(text, "\"peers\":\"192.0.2.1, 192.0.2.2,192.0.2.3\"");
    g_assert_true(sdn_config_equal(pending, running));
    for (size_t i = 0; i < G_N_ELEMENTS(broken); i++) {
        g_assert_null(sdn_config_parse_running(broken[i], NULL));
    }
}

static void
test_pending_and_rollback(void)
{
    g_autoptr(SdnConfig) running = config_of("simple: aa;mtu 1400;ipam pve\nsimple: gone;nodes n1");
    static const char edited[] = "# ours\nsimple: aa\n\tmtu 1300\n\nsimple: bb\n\tnodes n1\n\n";
    g_autoptr(SdnConfig) pending = sdn_config_from_texts((const char *[SDN_KINDS]){ edited });
    static const char *const rows[][2] = {
        { "aa", "{\"ipam\":\"pve\",\"mtu\":1400,\"pending\":{\"ipam\":\"deleted\",\"mtu\":1300},"
                "\"state\":\"changed\",\"type\":\"simple\",\"zone\":\"aa\"}" },
        { "bb", "{\"pending\":{\"nodes\":\"n1\"},\"state\":\"new\",\"type\":\"simple\",\"zone\":"
                "\"bb\"}" },
        { "gone",
          "{\"nodes\":\"n1\",\"state\":\"deleted\",\"type\":\"simple\",\"zone\":\"gone\"}" },
    };

    for (size_t i = 0; i < G_N_ELEMENTS(rows); i++) {
        g_autoptr(JsonObject) row =
            sdn_item_pending_json(sdn_config_find(running, SDN_ZONE, rows[i][0]),
                                  sdn_config_find(pending, SDN_ZONE, rows[i][0]));
        g_autofree char *text = q_json_object_text(row, Q_JSON_COMPACT);
        g_assert_cmpstr(text, ==, rows[i][1]);
    }
    g_autoptr(QSectionConfig) file = q_section_config_parse(edited);
    sdn_config_restore(running, SDN_ZONE, file);
    g_autofree char *restored = q_section_config_text(file);
    g_assert_cmpstr(restored, ==,
                    "# ours\nsimple: aa\n\tmtu 1400\n\tipam pve\n\nsimple: gone\n\tnodes n1\n\n");

    g_autoptr(SdnConfig) smaller = config_of("simple: aa;mtu 1400;ipam pve");
    g_assert_true(sdn_config_equal_on(running, smaller, "n2"));
    g_assert_false(sdn_config_equal_on(running, smaller, "n1"));
}

static void
test_names(void)
{
    /* clang-format off */
    static const struct {
        const char *name;
        SdnDeviceOwner owner;
        SdnNameKind kind;
    } cases[] = {
        { "web",             SDN_DEVICE_OURS,    SDN_NAME_VNET },
        { "web",             SDN_DEVICE_ABSENT,  SDN_NAME_VNET },
        { "web",             SDN_DEVICE_FOREIGN, SDN_NAME_CONFLICT },
        { "orphan",          SDN_DEVICE_ABSENT,  SDN_NAME_INTERFACE },
        { "vmbr0",           SDN_DEVICE_FOREIGN, SDN_NAME_INTERFACE },
        { "vmbr0v5",         SDN_DEVICE_FOREIGN, SDN_NAME_INTERFACE },
        { "vmbr0v5",         SDN_DEVICE_OURS,    SDN_NAME_INTERNAL },
        { "fwbr0",           SDN_DEVICE_FOREIGN, SDN_NAME_INTERFACE },
        { "fwbr100i0",       SDN_DEVICE_ABSENT,  SDN_NAME_INTERNAL },
        { "fwb999999999i31", SDN_DEVICE_ABSENT,  SDN_NAME_INTERNAL },
        { "fwpr100p0",       SDN_DEVICE_ABSENT,  SDN_NAME_INTERNAL },
    };
    /* clang-format on */
    g_autoptr(SdnConfig) running = config_of(VXLAN "vnet: orphan;zone none");

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        SdnName meaning = sdn_name_resolve(running, cases[i].name, cases[i].owner);

        g_test_message("%s", cases[i].name);
        g_assert_cmpint(meaning.kind, ==, cases[i].kind);
        g_assert_cmpint(sdn_name_check_attach(cases[i].name, meaning, NULL), ==,
                        meaning.kind == SDN_NAME_VNET || meaning.kind == SDN_NAME_INTERFACE);
    }
}

/* ------------------------------------------------------------------ addresses */

/* Returns: the hosts file. @mac: the last byte of the MAC address of its one NIC; 0: it has none */
static char *
assign(SdnIpam *ipam, const SdnConfig *config, uint32_t vmid, int mac, GError **error)
{
    g_autoptr(GArray) nics = g_array_new(FALSE, FALSE, sizeof(SdnNic));
    SdnNic nic = { "net0", "inner", .allocate = true };

    g_snprintf(nic.mac, sizeof nic.mac, "02:00:00:00:00:%02X", mac);
    g_array_append_vals(nics, &nic, mac != 0);
    sdn_ipam_assign(ipam, config, vmid, "name", nics, error);
    return sdn_dhcp_hosts(sdn_config_find(config, SDN_ZONE, "lab"), ipam, NULL);
}

static void
test_ipam(void)
{
    /* clang-format off */
    static const struct {
        uint32_t vmid;
        int mac;
        const char *hosts; /* NULL: no address is free */
    } steps[] = {
        { 100, 1, "02:00:00:00:00:01,10.20.0.2,[fd00::1]\n" },
        { 101, 2, "02:00:00:00:00:01,10.20.0.2,[fd00::1]\n02:00:00:00:00:02,10.20.0.254,[fd00::2]\n" },
        { 102, 3, NULL },
        { 102, 0, "02:00:00:00:00:01,10.20.0.2,[fd00::1]\n02:00:00:00:00:02,10.20.0.254,[fd00::2]\n" },
        { 100, 0, "02:00:00:00:00:02,10.20.0.254,[fd00::2]\n" },
        { 101, 9, "02:00:00:00:00:09,10.20.0.254,[fd00::2]\n" },
    };
    /* clang-format on */
    g_autoptr(SdnConfig) config =
        config_of(SIMPLE SUBNET RANGE(254, 255) RANGE(0, 2) "\nsubnet: lab-fd00::-64;vnet inner");
    g_autoptr(SdnIpam) ipam = sdn_ipam_parse(NULL, NULL);

    g_assert_true(sdn_ipam_follow(ipam, config, config, NULL));
    for (size_t i = 0; i < G_N_ELEMENTS(steps); i++) {
        g_autoptr(GError) error = NULL;
        g_autofree char *hosts = assign(ipam, config, steps[i].vmid, steps[i].mac, &error);

        if (steps[i].hosts == NULL) {
            g_assert_error(error, Q_ERROR, Q_ERROR_FULL);
        } else {
            g_assert_no_error(error);
            g_assert_cmpstr(hosts, ==, steps[i].hosts);
        }
    }
    g_autofree char *text = sdn_ipam_text(ipam);
    g_autoptr(SdnIpam) again = sdn_ipam_parse(text, NULL);
    assert_has(
        text,
        "\"10.20.0.0/24\":{\"ips\":{\"10.20.0.1\":{\"gateway\":1},\"10.20.0.254\":{\"hostname\"");
    g_free(assign(again, config, 101, 9, NULL));
    g_assert_true(sdn_ipam_follow(again, config, config, NULL));
    g_assert_false(sdn_ipam_changed(again));

    g_autoptr(SdnConfig) moved =
        config_of(SIMPLE "subnet: lab-10.20.0.0-24;vnet inner;gateway 10.20.0.254");
    g_assert_false(sdn_ipam_follow(again, moved, config, NULL));

    g_autoptr(GHashTable) sets = sdn_filter_sets(config, ipam);
    g_assert_cmpuint(((GPtrArray *)g_hash_table_lookup(sets, "guest-ipam-101"))->len, ==, 2);
    g_assert_cmpuint(((GPtrArray *)g_hash_table_lookup(sets, "inner-no-gateway"))->len, ==, 8 + 1);
}

static void
test_same_mac(void)
{
    static const char hosts[] = "02:00:00:00:00:01,10.20.0.2\n";
    g_autoptr(SdnConfig) config = config_of(SIMPLE SUBNET);
    g_autoptr(SdnIpam) ipam = sdn_ipam_parse(NULL, NULL);
    g_autofree char *original = assign(ipam, config, 100, 1, NULL);
    g_autofree char *copied = assign(ipam, config, 200, 1, NULL);
    g_autofree char *copy_destroyed = assign(ipam, config, 200, 0, NULL);

    sdn_ipam_hand_over(ipam, sdn_config_find(config, SDN_VNET, "inner"), "02:00:00:00:00:01", 100,
                       200, NULL);
    g_autofree char *original_destroyed = assign(ipam, config, 100, 0, NULL);
    g_assert_cmpstr(original, ==, hosts);
    g_assert_cmpstr(copied, ==, hosts);
    g_assert_cmpstr(copy_destroyed, ==, hosts);
    g_assert_cmpstr(original_destroyed, ==, hosts);
}

/* ------------------------------------------------------------------ plans */

/* Node n1, with 192.0.2.1/24 on vmbr0, whose ports are eth0 and a VM's. */
static SdnHost *
host_new(bool vlan_aware)
{
    SdnHost *host = sdn_host_new("n1", "test");
    SdnLink *bridge = sdn_host_add(host, "vmbr0", SDN_LINK_BRIDGE);
    SdnLinkAddress address = { 0 };
    SdnRoute route = { .table = SDN_MAIN_TABLE, .device = "vmbr0" };

    q_cidr_parse("192.0.2.1/24", &address.cidr);
    route.destination = q_cidr_network(&address.cidr);
    g_array_append_val(bridge->addresses, address);
    g_array_append_val(host->routes, route);
    bridge->vlan_filtering = vlan_aware;
    bridge->untagged = vlan_aware;
    bridge->mtu = 1500;
    for (int i = 0; i < 2; i++) {
        SdnLink *port = sdn_host_add(host, i == 0 ? "eth0" : "tap100i0", SDN_LINK_OTHER);
        g_strlcpy(port->master, "vmbr0", sizeof port->master);
        port->mtu = 1500;
    }
    sdn_host_finish(host);
    return host;
}

static void
test_plans(void)
{
    /* clang-format off */
    static const struct {
        bool vlan_aware;
        const char *config, *plan;
    } cases[] = {
        { false, VXLAN "simple: far;nodes n2\nvnet: away;zone far",
          "web: bridge mtu 1450\n"
          "vxlan_web: vxlan vni 100 port 4789 local 192.0.2.1 remote 192.0.2.2 remote 192.0.2.3 mtu 1450 master web\n" },
        { true, "vlan: lan;bridge vmbr0\nvnet: v5;zone lan;tag 5;vlanaware 1",
          "v5: bridge vlanaware mtu 1500\nvmbr0.5: vlan 5 on vmbr0 mtu 1500 master v5\n"
          "vmbr0: passes vlan 5\neth0: passes vlan 5\nvmbr0.5: passes vlan 2-4094\n" },
        { false, "vlan: lan;bridge vmbr0\nvnet: v5;zone lan;tag 5",
          "v5: bridge mtu 1500\nvmbr0v5: bridge mtu 1500\neth0.5: vlan 5 on eth0 mtu 1500 master vmbr0v5\n"
          "ln_v5: veth peer pr_v5 mtu 1500 master v5\npr_v5: veth peer ln_v5 mtu 1500 master vmbr0v5\n" },
        { false, "qinq: qq;bridge vmbr0;tag 7;vlan-protocol 802.1ad\nvnet: bare;zone qq\nvnet: v5;zone qq;tag 5",
          "sv_qq: vlan 7 on eth0 802.1ad mtu 1500 master bare\nbare: bridge mtu 1496\n"
          "v5: bridge mtu 1496\nqv_v5: vlan 5 on sv_qq mtu 1496 master v5\n" },
        { false, EVPN,
          "app: bridge mtu 1450\nvxlan_app: vxlan vni 11 port 4789 local 192.0.2.1 nolearning neigh_suppress mtu 1450 master app\n" },
        { false, EVPN ROUTED,
          "vrf_ev: vrf table 10010\nvrfbr_ev: bridge mtu 1450 master vrf_ev\n"
          "vrfvx_ev: vxlan vni 10 port 4789 local 192.0.2.1 nolearning neigh_suppress mtu 1450 master vrfbr_ev\n"
          "app: bridge mac 02:00:00:00:00:01 address 10.1.0.1/24 mtu 1450 master vrf_ev\n"
          "vxlan_app: vxlan vni 11 port 4789 local 192.0.2.1 nolearning neigh_suppress mtu 1450 master app\n"
          "route 0.0.0.0/0: unreachable table 10010\n" },
    };
    /* clang-format on */

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_autoptr(SdnConfig) config = config_of(cases[i].config);
        g_autoptr(SdnHost) host = host_new(cases[i].vlan_aware);
        g_autoptr(SdnPlan) plan = sdn_plan_new(config, host);
        g_autofree char *text = sdn_plan_text(plan);

        g_assert_cmpstr(text, ==, cases[i].plan);
        g_assert_cmpuint(g_hash_table_size(plan->faults), ==, 0);
    }
}

static void
test_plan_faults(void)
{
    /* clang-format off */
    static const char *const cases[][3] = {
        { "vlan: lan;bridge vmbr9", "zone lan", "bridge 'vmbr9' does not exist" },
        { "vlan: lan;bridge eth0", "zone lan", "not a Linux bridge" },
        { "vlan: lan;bridge vmbr0\nvnet: v1;zone lan;tag 1", "vnet v1", "untagged VLAN" },
        { "simple: lab\nvnet: vmbr0;zone lab", "vnet vmbr0", "is taken" },
        { "simple: lab\nvnet: in;zone lab\nsubnet: lab-192.0.0.0-16;vnet in;gateway 192.0.0.1", "vnet in", "overlaps the node's network" },
        { "simple: lab\nvnet: in;zone lab\nsubnet: lab-10.0.0.7-32;vnet in;gateway 192.0.2.254", "vnet in", "overlaps the node's network" },
        { "vxlan: far;peers 198.51.100.1", "zone far", "no route to 198.51.100.1" },
        { "vxlan: big;peers 192.0.2.1,192.0.2.2;mtu 1500", "zone big", "allows 1450" },
        { "vxlan: old;fabric one", "zone old", "fabrics are not supported" },
        { EVPN ROUTED, "zone ev", "does not support VRF devices" },
    };
    /* clang-format on */

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_autofree char *text = g_strconcat(VXLAN, cases[i][0], NULL);
        g_autoptr(SdnConfig) config = config_of(text);
        g_autoptr(SdnHost) host = host_new(true);

        host->lacks = 1U << SDN_LINK_VRF;
        g_autoptr(SdnPlan) plan = sdn_plan_new(config, host);
        g_assert_cmpuint(g_hash_table_size(plan->faults), ==, 1);
        assert_has((char *)g_hash_table_lookup(plan->faults, cases[i][1]), cases[i][2]);
        g_assert_cmpuint(plan->links->len, ==, 2); /* the other zone is not affected */
    }
}

static void
test_services(void)
{
    g_autoptr(SdnConfig) config =
        config_of(SIMPLE SUBNET ";snat 1\n" EVPN ";exitnodes n1,n2;exitnodes-primary n2" ROUTED);
    g_autoptr(SdnHost) host = host_new(false);
    g_autoptr(SdnPlan) plan = sdn_plan_new(config, host);
    g_autoptr(GPtrArray) flows = flows_new();

    assert_has(plan->nat, "oifname @routed return\n");
    assert_has(plan->nat, "iifname \"inner\" ip saddr 10.20.0.0/24 masquerade");
    assert_has(plan->nat, "iifname @zone_ev oifname @routed oifname != @zone_ev drop");
    assert_has(plan->nat, "elements = { \"vrf_ev\", \"vrfbr_ev\", \"app\" }");
    assert_has(((SdnDhcp *)plan->dhcp->pdata[0])->config, "10.20.0.0,static,255.255.255.0,1h\n");
    assert_has(plan->frr,
               " neighbor VTEP update-source 192.0.2.1\n neighbor 192.0.2.2 peer-group VTEP\n");
    assert_has(plan->frr, "  import vrf route-map ZONE_IMPORT\n  import vrf vrf_ev\n");
    assert_has(plan->frr, " match large-community primary_ev\n set local-preference 200\n");
    assert_has(plan->frr, " match extcommunity zone_ev\n set metric 200\n");
    assert_has(plan->frr, "  default-originate ipv4\n");
    g_assert_cmpuint(plan->routes->len, ==, 0);
    sdn_filter_add_flows(config, "n1", flows);
    g_assert_cmpuint(flows->len, ==,
                     2 + 4 + 2 * 2 * 3); /* zones; dnsmasq; each peer and direction */
}

static SdnPlan *
plan_among_nodes(const SdnConfig *config)
{
    g_autoptr(SdnHost) host = host_new(false);

    for (int n = 2; n <= 3; n++) {
        SdnNodeAddress other = { .address = { 4, { 192, 0, 2, n } } };

        g_snprintf(other.node, sizeof other.node, "n%d", n);
        g_array_append_val(host->others, other);
    }
    return sdn_plan_new(config, host);
}

#define EVPN_WITH(peers)                                                                           \
    "evpn: ctl;asn 65000;peers " peers "\nevpn: zz;controller ctl;vrf-vxlan 1\n"

static void
test_missing_peer(void)
{
    /* clang-format off */
    static const struct {
        const char *config;
        bool fails;
    } cases[] = {
        { "vxlan: zz;peers 192.0.2.2,192.0.2.99", true },
        { "vxlan: zz;peers 192.0.2.99",           false }, /* a foreign VTEP */
        { "vxlan: zz;peers 192.0.2.1,192.0.2.2",  false },
        { EVPN_WITH("192.0.2.2,192.0.2.3"),       true },
        { EVPN_WITH("192.0.2.2,192.0.2.99"),      false }, /* a route reflector */
    };
    /* clang-format on */

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_autoptr(SdnConfig) config = config_of(cases[i].config);
        g_autoptr(SdnPlan) plan = plan_among_nodes(config);

        g_test_message("%s", cases[i].config);
        g_assert_cmpint(g_hash_table_contains(plan->faults, "zone zz"), ==, cases[i].fails);
    }
}

static void
test_ebgp(void)
{
    /* clang-format off */
    static const char *const cases[][3] = {
        { EVPN_WITH("192.0.2.1,192.0.2.2") "bgp: ctl1;node n1;asn 65000;ebgp 1;peers 192.0.2.99",
          "BGP remote-as external", "VTEP remote-as internal" },
        { EVPN_WITH("192.0.2.99") "bgp: ctl1;node n1;asn 65000;ebgp 1;peers 192.0.2.99",
          "VTEP remote-as external", "192.0.2.99 peer-group VTEP\n" },
        { EVPN_WITH("192.0.2.1,192.0.2.2,192.0.2.3") "bgp: ctl3;node n3;asn 65003;peers 192.0.2.99",
          "192.0.2.2 peer-group VTEP\n", "192.0.2.3 peer-group VTEP_EXTERNAL\n" },
    };
    /* clang-format on */

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_autoptr(SdnConfig) config = config_of(cases[i][0]);
        g_autoptr(SdnPlan) plan = plan_among_nodes(config);

        assert_has(plan->frr, cases[i][1]);
        assert_has(plan->frr, cases[i][2]);
    }
}

/* ------------------------------------------------------------------ steps */

/* A host that runs @text, with a VM on vnet "web". */
static SdnHost *
host_running(const char *text)
{
    g_autoptr(SdnConfig) config = config_of(text);
    SdnHost *host = host_new(false);
    g_autoptr(SdnPlan) plan = sdn_plan_new(config, host);

    for (guint i = 0; i < plan->links->len; i++) {
        const SdnLink *want = plan->links->pdata[i];
        SdnLink *link = sdn_host_add(host, want->name, want->kind), empty = *link;

        *link = *want;
        link->addresses =
            g_array_append_vals(empty.addresses, want->addresses->data, want->addresses->len);
        link->flood = g_array_append_vals(empty.flood, want->flood->data, want->flood->len);
        link->vlans = empty.vlans;
        link->ports = empty.ports;
        link->ours = link->has_ipv6 = true;
    }
    g_strlcpy(sdn_host_add(host, "tap101i0", SDN_LINK_OTHER)->master, "web", SDN_NAME_SIZE);
    g_ptr_array_set_size(sdn_host_link(host, "vmbr0")->ports, 0);
    sdn_host_finish(host);
    return host;
}

static void
test_steps(void)
{
    /* clang-format off */
    static const char *const cases[][2] = {
        { VXLAN SIMPLE SUBNET, "" },
        { VXLAN, "remove inner;" },
        { SIMPLE SUBNET, "remove vxlan_web;" }, /* the bridge has a VM */
        { "vxlan: east;peers 198.51.100.1\nvnet: web;zone east;tag 100\n" SIMPLE SUBNET, "" }, /* a fault */
        { "vxlan: east;peers 192.0.2.1,192.0.2.2\nvnet: web;zone east;tag 100;isolate-ports 1\n" SIMPLE SUBNET,
          "set the port flags of tap101i0;remove peer 192.0.2.3 of vxlan_web;" },
        { "vxlan: east;peers 192.0.2.1,192.0.2.2\nvnet: web;zone east;tag 101\n" SIMPLE SUBNET,
          "remove vxlan_web;create vxlan_web;set ipv6/disable_ipv6 of vxlan_web to 1;"
          "bring up vxlan_web on UDP port 4789;add peer 192.0.2.2 of vxlan_web;" },
        { VXLAN SIMPLE "subnet: lab-10.20.0.0-24;vnet inner;gateway 10.20.0.2",
          "remove address 10.20.0.1/24 of inner;add address 10.20.0.2/24 of inner;" },
    };
    /* clang-format on */
    g_autoptr(SdnHost) host = host_running(VXLAN SIMPLE SUBNET);

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_autoptr(SdnConfig) config = config_of(cases[i][0]);
        g_autoptr(SdnPlan) plan = sdn_plan_new(config, host);
        g_autoptr(GArray) steps = sdn_steps(plan, host);
        g_autoptr(GString) all = g_string_new(NULL);

        for (guint k = 0; k < steps->len; k++) {
            g_autofree char *text = sdn_step_text(&g_array_index(steps, SdnStep, k));
            g_string_append_printf(all, "%s;", text);
        }
        g_assert_cmpstr(all->str, ==, cases[i][1]);
    }
}

static void
test_gateway_learns_neighbours(void)
{
    g_autoptr(SdnConfig) config =
        config_of(SIMPLE SUBNET "\n" EVPN ROUTED "subnet: ev-fd01::-64;vnet app;gateway fd01::1");
    g_autoptr(SdnHost) host = host_new(false);
    g_autoptr(SdnPlan) plan = sdn_plan_new(config, host);
    g_autoptr(GArray) steps = sdn_steps(plan, host);
    g_autoptr(GString) all = g_string_new(NULL);

    for (guint i = 0; i < steps->len; i++) {
        g_autofree char *text = sdn_step_text(&g_array_index(steps, SdnStep, i));
        g_string_append_printf(all, "%s;", text);
    }
    assert_has(all->str, "set ipv4/arp_accept of app to 1;");
    assert_has(all->str, "set ipv6/accept_untracked_na of app to 1;");
    g_assert_null(strstr(all->str, "arp_accept of inner"));
}

static void
test_gateway_mac(void)
{
    g_autoptr(SdnConfig) config = config_of(SIMPLE SUBNET);
    g_autoptr(SdnHost) alone = sdn_host_new("n1", ""), member = sdn_host_new("n2", "test");
    g_autoptr(SdnPlan) one = sdn_plan_new(config, alone), other = sdn_plan_new(config, member);
    g_autofree char *text = sdn_plan_text(one), *other_text = sdn_plan_text(other);

    assert_has(text, "inner: bridge mac ");
    g_assert_cmpstr(text, ==, other_text);
}

static void
test_status(void)
{
    g_autoptr(SdnConfig) running = config_of(VXLAN "vnet: db;zone east;tag 5");
    const SdnItem *web = sdn_config_find(running, SDN_VNET, "web");
    g_autoptr(SdnStatus) status = sdn_status_new(0);
    const char *why = NULL;

    g_hash_table_insert(status->faults, g_strdup("vnet db"), g_strdup("taken"));
    for (int i = 0; i < 500; i++) {
        g_hash_table_insert(status->faults, g_strdup_printf("vnet v%d", i), g_strnfill(200, '"'));
    }
    g_autofree char *text = sdn_status_text(status, 32768);
    g_autoptr(SdnStatus) read = sdn_status_parse(text);
    g_assert_cmpuint(strlen(text), <=, 32768);
    g_assert_cmpuint(g_hash_table_size(read->faults), ==, 501);
    g_assert_cmpint(sdn_status_of(read, running, web, NULL), ==, SDN_AVAILABLE);
    g_assert_cmpint(sdn_status_of(read, running, web->parent, &why), ==, SDN_ERROR);
    g_assert_cmpstr(why, ==, "taken");
    running->version++;
    g_assert_cmpint(sdn_status_of(read, running, web, NULL), ==, SDN_PENDING);
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_func("/sdn/validate", test_validate);
    g_test_add_func("/sdn/running", test_running);
    g_test_add_func("/sdn/pending-and-rollback", test_pending_and_rollback);
    g_test_add_func("/sdn/names", test_names);
    g_test_add_func("/sdn/ipam", test_ipam);
    g_test_add_func("/sdn/plans", test_plans);
    g_test_add_func("/sdn/plan-faults", test_plan_faults);
    g_test_add_func("/sdn/services", test_services);
    g_test_add_func("/sdn/same-mac", test_same_mac);
    g_test_add_func("/sdn/missing-peer", test_missing_peer);
    g_test_add_func("/sdn/ebgp", test_ebgp);
    g_test_add_func("/sdn/steps", test_steps);
    g_test_add_func("/sdn/gateway-learns-neighbours", test_gateway_learns_neighbours);
    g_test_add_func("/sdn/gateway-mac", test_gateway_mac);
    g_test_add_func("/sdn/status", test_status);
    return g_test_run();
}
