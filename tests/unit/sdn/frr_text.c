/* frr-text N ZONES CONTROLLERS: prints the frr.conf of node nN, which is 192.0.2.N of three nodes,
 * for the texts of zones.cfg and controllers.cfg. For tests/lab/sdn-exit-nodes.sh. */
#include <stdio.h>
#include "sdn/core/plan.h"

enum { NODES = 3 };

int
main(int argc, char **argv)
{
    g_assert_cmpint(argc, ==, 4);
    const char *texts[SDN_KINDS] = { [SDN_ZONE] = argv[2], [SDN_CONTROLLER] = argv[3] };
    g_autoptr(SdnConfig) config = sdn_config_from_texts(texts);
    g_autofree char *node = g_strconcat("n", argv[1], NULL);
    g_autoptr(SdnHost) host = sdn_host_new(node, "test");
    SdnLink *link = sdn_host_add(host, "eth0", SDN_LINK_OTHER);

    link->mtu = 1500;
    for (int n = 1; n <= NODES; n++) {
        SdnNodeAddress other = { .address = { 4, { 192, 0, 2, (uint8_t)n } } };
        SdnLinkAddress own = { { other.address, 24 } };

        g_snprintf(other.node, sizeof other.node, "n%d", n);
        if (g_str_equal(other.node, node)) {
            g_array_append_val(link->addresses, own);
        } else {
            g_array_append_val(host->others, other);
        }
    }
    g_autoptr(SdnPlan) plan = sdn_plan_new(config, host);
    return plan->frr == NULL || fputs(plan->frr, stdout) == EOF;
}
