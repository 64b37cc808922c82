#include <string.h>
#include "fuzz.h"
#include "network/core/interfaces.h"
#include "sdn/core/plan.h"
#include "sdn/core/status.h"
#include "sdn/core/validate.h"

/* The files of zones, vnets, subnets and controllers, separated by "%". */
#define SDN_FILES                                                                                  \
    "simple: lab\n\tipam pve\n\tdhcp dnsmasq\n\tnodes n1,n2\n\nvlan: vl\n\tbridge vmbr0\n\n"       \
    "qinq: qq\n\tbridge vmbr0\n\ttag 7\n\tvlan-protocol 802.1ad\n\n"                               \
    "vxlan: vx\n\tpeers 10.0.0.1,10.0.0.2\n\tmtu 1400\n\n"                                         \
    "evpn: ev\n\tcontroller ctl\n\tvrf-vxlan 4000\n\texitnodes n1,n2\n\texitnodes-primary n1\n"    \
    "%vnet: inner\n\tzone lab\n\talias x\n\nvnet: a\n\tzone vl\n\ttag 5\n\nvnet: b\n\tzone qq\n"   \
    "\ttag 6\n\nvnet: c\n\tzone vx\n\ttag 100\n\tvlanaware 1\n\nvnet: d\n\tzone ev\n\ttag 200\n"   \
    "%subnet: lab-10.2.0.0-24\n\tvnet inner\n\tgateway 10.2.0.1\n\tsnat 1\n"                       \
    "\tdhcp-range start-address=10.2.0.9,end-address=10.2.0.99\n\n"                                \
    "subnet: ev-fd00::-64\n\tvnet d\n\tgateway fd00::1\n"                                          \
    "%evpn: ctl\n\tasn 65000\n\tpeers 10.0.0.1,10.0.0.2\n\n"                                       \
    "bgp: bgpn1\n\tnode n1\n\tasn 65001\n\tpeers 10.0.0.9\n\tebgp 1\n"

static SdnConfig *
config_of(const char *text)
{
    g_auto(GStrv) parts = g_strsplit(text, "%", SDN_KINDS);
    const char *texts[SDN_KINDS] = { NULL };

    for (int kind = 0; kind < SDN_KINDS && parts[kind] != NULL; kind++) {
        texts[kind] = parts[kind];
    }
    return sdn_config_from_texts(texts);
}

static void
plan_for(const SdnConfig *config)
{
    g_autoptr(SdnHost) host = sdn_host_new("n1", "cluster");
    SdnLink *bridge = sdn_host_add(host, "vmbr0", SDN_LINK_BRIDGE);
    SdnLinkAddress address = { 0 };

    g_assert_true(q_cidr_parse("10.0.0.1/24", &address.cidr));
    g_array_append_val(bridge->addresses, address);
    g_strlcpy(sdn_host_add(host, "eth0", SDN_LINK_OTHER)->master, "vmbr0", SDN_NAME_SIZE);
    sdn_host_finish(host);
    g_ptr_array_unref(sdn_validate(config));

    g_autoptr(SdnPlan) plan = sdn_plan_new(config, host);
    g_free(sdn_plan_text(plan));
}

static void
run_pending(const char *text, size_t length)
{
    g_autoptr(SdnConfig) config = config_of(text);

    plan_for(config);
    g_free(sdn_config_running_text(config));
}

static void
run_running(const char *text, size_t length)
{
    g_autoptr(SdnConfig) config = sdn_config_parse_running(text, NULL);

    if (config != NULL) {
        plan_for(config);
    }
}

static void
grow_running(GPtrArray *seeds)
{
    g_autoptr(SdnConfig) config = config_of(SDN_FILES);
    char *text = sdn_config_running_text(config);

    g_ptr_array_add(seeds, g_bytes_new_take(text, strlen(text)));
}

/* Returns: (transfer full): the IPAM after VM 100 has got an address. */
static char *
assign_address(SdnIpam *ipam)
{
    g_autoptr(SdnConfig) config = config_of(SDN_FILES);
    g_autoptr(GArray) nics = g_array_new(FALSE, FALSE, sizeof(SdnNic));
    SdnNic nic = { "net0", "inner", "02:00:00:00:00:01", .allocate = true };

    g_array_append_val(nics, nic);
    sdn_ipam_follow(ipam, config, config, NULL);
    sdn_ipam_assign(ipam, config, 100, "web", nics, NULL);
    g_free(sdn_dhcp_hosts(sdn_config_find(config, SDN_ZONE, "lab"), ipam, NULL));
    return sdn_ipam_text(ipam);
}

/* What we write can be read again. */
static void
run_ipam(const char *text, size_t length)
{
    g_autoptr(SdnIpam) ipam = sdn_ipam_parse(text, NULL);

    if (ipam != NULL) {
        g_autofree char *written = assign_address(ipam);
        g_autoptr(SdnIpam) again = sdn_ipam_parse(written, NULL);

        g_assert_nonnull(again);
    }
}

static void
grow_ipam(GPtrArray *seeds)
{
    g_autoptr(SdnIpam) ipam = sdn_ipam_parse(NULL, NULL);
    char *text = assign_address(ipam);

    g_ptr_array_add(seeds, g_bytes_new_take(text, strlen(text)));
}

static void
run_status(const char *text, size_t length)
{
    g_autoptr(SdnStatus) status = sdn_status_parse(text);

    g_free(status != NULL ? sdn_status_text(status, 200) : NULL);
}

static void
grow_status(GPtrArray *seeds)
{
    g_autoptr(SdnStatus) status = sdn_status_new(3);

    g_hash_table_insert(status->faults, g_strdup("zone lab"), g_strdup("a fault"));
    g_hash_table_add(status->pending, g_strdup("vnet inner"));
    char *text = sdn_status_text(status, 1000);
    g_ptr_array_add(seeds, g_bytes_new_take(text, strlen(text)));
}

static void
run_interfaces(const char *text, size_t length)
{
    g_autoptr(Interfaces) file = interfaces_parse(text);
    g_autoptr(GPtrArray) names = interfaces_names(file);

    for (guint i = 0; i < names->len; i++) {
        g_free(interfaces_comment(file, names->pdata[i], INTERFACES_IPV4));
        interfaces_set_auto(file, names->pdata[i], i % 2 == 0);
    }
    g_free(interfaces_text(file));
}

static const char *const sdn_seeds[] = { SDN_FILES, NULL };

static const char *const interfaces_seeds[] = {
    "auto lo vmbr0\niface lo inet loopback\n\nallow-hotplug eth0\niface eth0 inet manual\n#uplink\n"
    "iface vmbr0 inet static\n\taddress 10.0.0.1/24\n\tbridge-ports eth0 \\\n\t\teth1\n"
    "\tpost-up echo 1\niface vmbr0 inet6 auto\nsource /etc/network/interfaces.d/*\n",
    NULL,
};

static const FuzzTarget targets[] = {
    { "sdn-files", run_pending, sdn_seeds },
    { "sdn-running", run_running, NULL, grow_running },
    { "sdn-ipam", run_ipam, NULL, grow_ipam },
    { "sdn-status", run_status, NULL, grow_status },
    { "interfaces", run_interfaces, interfaces_seeds },
    { 0 },
};

int
main(int argc, char **argv)
{
    return fuzz_main(argc, argv, targets);
}
