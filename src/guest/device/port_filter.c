#include "guest/device/port_filter.h"
#include <net/if.h>
#include "guest/device/ports_priv.h"
#include "netd/client.h"
#include "netd/firewall_client.h"
#include "netdev/link.h"
#include "sys/clock.h"
#include "sys/log.h"

enum { FIRST_TRY_MS = 250 }; /* while the firewall is off, a VM waits no longer for quorate-netd */
enum {
    LOAD_WAIT_MS = 120000,
    LOAD_POLL_MS = 100
}; /* for large rules, which load in the background */

FwDevices
guest_port_devices(const char *tap)
{
    uint32_t vmid = 0;
    int index = 0;
    FwDeviceKind kind = fw_device_parse(tap, &vmid, &index);

    g_assert(kind == FW_DEVICE_TAP);
    return fw_devices(vmid, index);
}

/* ------------------------------------------------------------------ devices */

bool
guest_filter_exists(const char *tap)
{
    FwDevices devices = guest_port_devices(tap);

    return if_nametoindex(devices.bridge) != 0;
}

/* Another program may have deleted the bridge and left the veth pair. */
void
guest_filter_remove(const char *tap)
{
    FwDevices devices = guest_port_devices(tap);
    g_autoptr(GError) error = NULL;
    NetdevLink link;

    if ((guest_filter_exists(tap) || netdev_link_get(devices.link, &link))
        && (!netdev_link_delete(devices.link, &error)
            || !netdev_link_delete(devices.bridge, &error))) {
        q_warn("%s", error->message); /* the next start tries again */
    }
}

bool
guest_filter_complete(const GuestPort *port, GError **error)
{
    static const uint32_t link_group = FW_GROUP_LINK;
    FwDevices devices = guest_port_devices(port->ifname);
    g_autofree char *rp_filter = g_strdup_printf("net/ipv4/conf/%s/rp_filter", devices.bridge);

    if ((if_nametoindex(devices.bridge) == 0
         && !netdev_link_add_bridge(devices.bridge, FW_GROUP_BRIDGE, error))
        || (if_nametoindex(devices.link) == 0
            && !netdev_link_add_veth(devices.link, devices.port, error))) {
        return false;
    }
    /* Also while no rules are loaded, the VM must not reach the host through this bridge. On a
     * device without an address, rp_filter drops every packet. */
    if (!netdev_sysctl_set(rp_filter, 1, error)) {
        return false;
    }
    guest_port_disable_ipv6(devices.bridge);
    guest_port_disable_ipv6(devices.link);
    guest_port_disable_ipv6(devices.port);

    NetdevLinkChange link = { .group = &link_group,
                              .state = NETDEV_LINK_UP,
                              .master = devices.bridge };
    NetdevLinkChange bridge = { .alias = port->mac,
                                .state = NETDEV_LINK_UP,
                                .add_flags = IFF_NOARP };
    return netdev_link_set(devices.link, &link, error)
           && netdev_link_stop_learning(devices.link, error)
           && netdev_link_set(devices.bridge, &bridge, error);
}

bool
guest_filter_create(const GuestPort *port, GError **error)
{
    guest_filter_remove(port->ifname);
    if (!guest_filter_complete(port, error)) {
        guest_filter_remove(port->ifname);
        return q_prefix_error(error, "%s: firewall: ", port->id);
    }
    return true;
}

/* ------------------------------------------------------------------ quorate-netd */

static JsonObject *
request(const char *op, uint32_t vmid, int index, int timeout_ms, GError **error)
{
    JsonObject *arguments = json_object_new();

    json_object_set_int_member(arguments, "vmid", vmid);
    json_object_set_int_member(arguments, "index", index);
    return netd_call(op, arguments, timeout_ms, error);
}

bool
guest_filter_confirm(const GuestCall *call, const GuestPort *port, bool warn, GError **error)
{
    g_autoptr(GError) cause = NULL;
    int64_t deadline_ms = q_clock_mono_ms() + NETD_TIMEOUT_MS;
    int index = 0;

    fw_device_parse(port->ifname, NULL, &index);
    g_autoptr(JsonObject) response =
        request("firewall.attach", call->vmid, index, FIRST_TRY_MS, &cause);
    if (response == NULL && cause->code == Q_ERROR_UNREACHABLE) {
        /* If it is switched on later, quorate-netd finds the devices by itself. */
        if (!netd_firewall_may_be_on(call->cfs)) {
            return true;
        }
        g_clear_error(&cause);
        response = request("firewall.attach", call->vmid, index,
                           (int)(deadline_ms - q_clock_mono_ms()), &cause);
    }
    for (deadline_ms += LOAD_WAIT_MS;
         response == NULL && cause->code == Q_ERROR_BUSY && q_clock_mono_ms() < deadline_ms;) {
        g_clear_error(&cause);
        g_usleep(LOAD_POLL_MS * G_TIME_SPAN_MILLISECOND);
        response = request("firewall.attach", call->vmid, index, NETD_TIMEOUT_MS, &cause);
    }
    if (response == NULL) {
        return q_wrap_error(error, cause, Q_ERROR_IO,
                            "%s: cannot apply the firewall rules of VM %u: %s", port->id,
                            call->vmid, cause->message);
    }
    JsonArray *warnings = warn ? q_json_array(response, "warnings") : NULL;
    for (guint i = 0; warnings != NULL && i < json_array_get_length(warnings); i++) {
        guest_say(call, "WARN: %s", json_array_get_string_element(warnings, i));
    }
    return true;
}

bool
guest_filter_zone(uint32_t vmid, int index, uint16_t *zone, GError **error)
{
    FwDevices devices = fw_devices(vmid, index);

    if (!guest_filter_exists(devices.tap)) {
        *zone = 0;
        return true;
    }
    g_autoptr(JsonObject) response = request("firewall.zone", vmid, index, NETD_TIMEOUT_MS, error);
    if (response != NULL) {
        *zone = (uint16_t)q_json_int(response, "zone", 0);
    }
    return response != NULL;
}
