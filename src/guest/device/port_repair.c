#include "guest/device/port_repair.h"
#include <net/if.h>
#include <string.h>
#include "base/node_condition.h"
#include "guest/config/host.h"
#include "guest/device/port_filter.h"
#include "guest/device/ports_priv.h"
#include "guest/qemu/frozen.h"

static uint32_t
vmid_of(const char *tap)
{
    uint32_t vmid = 0;

    fw_device_parse(tap, &vmid, NULL);
    return vmid;
}

/* By guest_ports_set_up(), for a suspended VM (S53). */
static bool
is_held_down(const char *tap)
{
    NetdevLink link;

    return (netdev_link_get(tap, &link) && link.is_held) || guest_is_frozen(vmid_of(tap));
}

static void
broken_free(gpointer data)
{
    GuestBrokenPort *broken = data;

    guest_port_record_free(broken->record);
    g_free(broken);
}

static void
read_port(const char *tap, GuestPortSurvey *survey)
{
    g_autoptr(GuestPortRecord) record = guest_port_record_read(tap);

    if (record != NULL && record->port != NULL) {
        GuestBrokenPort *broken = g_new0(GuestBrokenPort, 1);

        survey->has_rates |= guest_port_rate_bytes(record->port) > 0;
        broken->record = g_steal_pointer(&record);
        g_ptr_array_add(survey->broken, broken);
    }
}

/* The records are read before the devices. A task writes the record last, so guest_port_claim()
 * notices one that has worked in between. */
void
guest_ports_survey(GuestPortSurvey *survey)
{
    g_autoptr(GPtrArray) names = q_dir_names("/sys/class/net", "tap*");

    *survey = (GuestPortSurvey){ g_ptr_array_new_with_free_func(broken_free) };
    for (guint i = 0; i < names->len; i++) {
        if (fw_device_parse(names->pdata[i], NULL, NULL) == FW_DEVICE_TAP) {
            read_port(names->pdata[i], survey);
        }
    }
    g_autoptr(NetdevSnapshot) snapshot =
        survey->broken->len > 0 ? netdev_snapshot_read(survey->has_rates, NULL) : NULL;
    if (snapshot == NULL && survey->broken->len > 0) {
        survey->is_partial = true;
        guest_port_survey_clear(survey);
        return;
    }
    for (guint i = survey->broken->len; i-- > 0;) {
        GuestBrokenPort *broken = survey->broken->pdata[i];

        broken->faults = guest_port_check(broken->record->port, snapshot);
        if (broken->faults == 0) {
            g_ptr_array_remove_index(survey->broken, i);
        }
    }
}

void
guest_port_survey_clear(GuestPortSurvey *survey)
{
    g_clear_pointer(&survey->broken, g_ptr_array_unref);
}

QFileLock *
guest_port_claim(const GuestBrokenPort *broken)
{
    const char *tap = broken->record->port->ifname;
    g_autoptr(QFileLock) lock = guest_port_try_lock(tap);
    g_autoptr(GuestPortRecord) now = lock != NULL ? guest_port_record_read(tap) : NULL;

    return now != NULL && strcmp(now->text, broken->record->text) == 0 && !is_held_down(tap)
               ? g_steal_pointer(&lock)
               : NULL;
}

GPtrArray *
guest_ports_conditions(void)
{
    GPtrArray *conditions = node_conditions_new();
    g_auto(GuestPortSurvey) survey = { 0 };

    guest_ports_survey(&survey);
    for (guint i = 0; survey.broken != NULL && i < survey.broken->len; i++) {
        const GuestBrokenPort *broken = survey.broken->pdata[i];
        const GuestPort *port = broken->record->port;
        g_autoptr(QFileLock) lock = guest_port_claim(broken);
        g_autofree char *text = guest_port_fault_text(port, broken->faults);

        if (lock != NULL) {
            node_conditions_add(conditions, NODE_PORT, port->ifname, "%s", text);
        }
    }
    return conditions;
}

/* ------------------------------------------------------------------ repairs */

/* HA waits for no lock. If it suspends the VM meanwhile, the tap goes down again. */
static bool
raise_tap(const char *tap, GError **error)
{
    if (is_held_down(tap)) {
        return true;
    }
    return netdev_link_set(tap, &(NetdevLinkChange){ .state = NETDEV_LINK_UP }, error)
           && (!is_held_down(tap)
               || netdev_link_set(tap, &(NetdevLinkChange){ .state = NETDEV_LINK_DOWN }, error));
}

static bool
raise_mtu(const GuestPort *port, GError **error)
{
    FwDevices devices = guest_port_devices(port->ifname);
    g_autofree char *bridge = guest_port_master(port->ifname);
    NetdevLinkChange change = { .mtu = bridge != NULL ? guest_host_interface_mtu(bridge) : 0 };

    return netdev_link_set(devices.tap, &change, error)
           && (!guest_filter_exists(devices.tap)
               || (netdev_link_set(devices.link, &change, error)
                   && netdev_link_set(devices.port, &change, error)));
}

static bool
repair_connection(const GuestPort *port, unsigned faults, GError **error)
{
    if ((faults & GUEST_PORT_NO_FILTER) != 0) {
        return netdev_link_set(port->ifname, &(NetdevLinkChange){ .master = "" }, error)
               && guest_filter_complete(port, error);
    }
    if ((faults & GUEST_PORT_BLOCKED) != 0 || faults == GUEST_PORT_NO_RATE) {
        return true;
    }
    /* ifupdown2 enables IPv6 on the ports of a bridge that it takes down. */
    g_autofree char *uplink = guest_port_uplink(port->ifname);
    guest_port_disable_ipv6(uplink);
    if ((faults & GUEST_PORT_NO_VLAN_UPLINK) != 0) {
        g_autofree char *bridge = guest_port_bridge(port, error);

        if (bridge == NULL) {
            return false;
        }
    }
    return ((faults & GUEST_PORT_DETACHED) == 0 || guest_port_join(port, error))
           && ((faults & GUEST_PORT_NO_VLANS) == 0 || guest_port_set_vlan(port, error))
           && ((faults & GUEST_PORT_SMALL_MTU) == 0 || raise_mtu(port, error))
           && ((faults & GUEST_PORT_DOWN) == 0 || raise_tap(port->ifname, error));
}

bool
guest_port_repair(const GuestBrokenPort *broken, GError **error)
{
    const GuestPort *port = broken->record->port;
    bool repaired = repair_connection(port, broken->faults, error);

    if ((broken->faults & GUEST_PORT_NO_RATE) == 0) {
        return repaired;
    }
    guest_port_forget_rate(port->ifname);
    return guest_port_set_rate(port, repaired ? error : NULL) && repaired;
}
