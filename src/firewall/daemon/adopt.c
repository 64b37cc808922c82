#include "firewall/daemon/adopt.h"
#include <net/if.h>
#include "guest/config/file.h"
#include "guest/device/port_filter.h"
#include "guest/device/ports.h"
#include "guest/operation/operation.h"
#include "sys/log.h"

G_DEFINE_AUTOPTR_CLEANUP_FUNC(GuestPort, guest_port_free)

static GuestPort *
read_port(CfsClient *cfs, const FwNicConfig *nic)
{
    g_autoptr(GuestFile) file = guest_file_read(cfs, NULL, nic->vmid, NULL);
    g_autofree char *id = g_strdup_printf("net%d", nic->index);
    g_autoptr(QPropertyString) net =
        file != NULL ? guest_get_properties(guest_config_main(file->config), id, NULL) : NULL;

    return net != NULL && q_property_get(net, "bridge", NULL) != NULL
                   && q_property_get(net, "macaddr", NULL) != NULL
               ? guest_port_new(nic->vmid, nic->index, net)
               : NULL;
}

bool
fw_adopt(CfsClient *cfs, const FwNicConfig *nic, bool (*filter)(gpointer data, GError **error),
         gpointer data, GError **error)
{
    /* The task that holds the lock may be waiting for this daemon. */
    g_autoptr(Operation) lock = operation_try(nic->vmid);

    if (lock == NULL) {
        return q_set_error(error, Q_ERROR_BUSY, "waiting for a task that holds the VM's lock");
    }
    g_autoptr(GuestPort) port = read_port(cfs, nic);
    if (port == NULL || !port->firewall || if_nametoindex(port->ifname) == 0) {
        return true;
    }
    if (!guest_filter_create(port, error)) {
        return false;
    }
    if (!filter(data, error) || !guest_port_connect(port, error)) {
        guest_filter_remove(port->ifname);
        return false;
    }
    q_info("VM %u: %s is filtered from now on", nic->vmid, port->id);
    return true;
}
