/* quorate-netd: applies the firewall and the software-defined networks to this node's kernel. */
#include <stdlib.h>
#include "firewall/daemon/module.h"
#include "guest/device/port_keeper.h"
#include "netd/daemon.h"
#include "netd/inventory.h"
#include "netd/network_guard.h"
#include "netd/uplinks.h"
#include "sdn/module.h"
#include "sys/log.h"
#include "sys/log_queue.h"
#include "sys/loop.h"
#include "sys/service.h"

static const NetdModule *const modules[] = {
    &netd_network_guard_module,
    &netd_inventory_module,
    &netd_uplinks_module,
    &sdn_module,
    &fw_netd_module,
    &guest_port_keeper_module,
    NULL,
};

int
main(int argc, char **argv)
{
    if (!q_service_takes_no_words(argc, argv)) {
        return Q_USAGE_STATUS;
    }

    g_autoptr(GError) error = NULL;

    q_log_init("quorate-netd");
    q_log_never_block();
    g_autoptr(QFileLock) lock = q_service_lock("netd", &error);
    g_autoptr(Netd) netd = lock != NULL ? netd_new(modules, &error) : NULL;
    if (netd == NULL) {
        q_err("cannot start: %s", error->message);
        return EXIT_FAILURE;
    }
    q_notify("READY=1");
    return q_loop_run();
}
