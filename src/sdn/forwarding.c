#include "sdn/forwarding.h"
#include <string.h>
#include "sdn/core/forward_guard.h"
#include "sdn/kernel.h"

#define IPV4_SETTINGS "/proc/sys/net/ipv4/conf"
#define IPV6_SETTINGS "/proc/sys/net/ipv6/conf"
#define FORWARD_IPV4 "/proc/sys/net/ipv4/ip_forward"
#define FORWARD_IPV6 IPV6_SETTINGS "/all/forwarding"

enum { OFF = 0, ON = 1, ON_FOR_ZONES = 2, ACCEPT_RA_WHILE_FORWARDING = 2 };

/* Returns: (transfer full): the devices below @directory whose setting @name is 1 */
static GPtrArray *
devices_with(const char *directory, const char *name)
{
    g_autoptr(GDir) all = g_dir_open(directory, 0, nullptr);
    GPtrArray *devices = g_ptr_array_new_with_free_func(g_free);

    for (const char *device; all != nullptr && (device = g_dir_read_name(all)) != nullptr;) {
        g_autofree char *path = g_build_filename(directory, device, name, nullptr);

        if (sdn_kernel_read_sysctl(path) == ON && strchr(device, '"') == nullptr) {
            g_ptr_array_add(devices, g_strdup(device));
        }
    }
    return devices;
}

static bool
set_devices(const char *directory, const GPtrArray *devices, const char *name, int value,
            GError **error)
{
    for (guint i = 0; i < devices->len; i++) {
        g_autofree char *path = g_build_filename(directory, devices->pdata[i], name, nullptr);

        if (!sdn_kernel_write_sysctl(path, value, error)) {
            return false;
        }
    }
    return true;
}

/* With accept_ra 1, forwarding would cost the host the default route that it has learnt. Our own
 * devices have 0, or no IPv6. */
static bool
keep_accepting_ra(GError **error)
{
    g_autoptr(GPtrArray) devices = devices_with(IPV6_SETTINGS, "accept_ra");

    return set_devices(IPV6_SETTINGS, devices, "accept_ra", ACCEPT_RA_WHILE_FORWARDING, error);
}

/* The node's setting overwrites that of every device. */
static bool
switch_ipv4(int value, const GPtrArray *devices, GError **error)
{
    return sdn_kernel_write_sysctl(FORWARD_IPV4, value, error)
           && set_devices(IPV4_SETTINGS, devices, "forwarding", ON, error);
}

/* A vnet with a fault is not in the plan, but VMs may still run on it. */
static bool
is_for_zones(const SdnPlan *plan, bool is_planned, int setting)
{
    return setting == OFF
               ? is_planned
               : setting == ON_FOR_ZONES && (is_planned || g_hash_table_size(plan->kept) > 0);
}

bool
sdn_forwarding_update(SdnNat *nat, const SdnPlan *plan, GError **error)
{
    int ipv4 = sdn_kernel_read_sysctl(FORWARD_IPV4), ipv6 = sdn_forwarding_ipv6_setting();
    SdnForwardGuard guard = { is_for_zones(plan, plan->forward_ipv4, ipv4),
                              is_for_zones(plan, plan->forward_ipv6, ipv6) };
    g_autoptr(GPtrArray) devices = guard.ipv4 || ipv4 == ON_FOR_ZONES
                                       ? devices_with(IPV4_SETTINGS, "forwarding")
                                       : g_ptr_array_new();

    guard.devices = devices;
    if ((!guard.ipv4 && ipv4 == ON_FOR_ZONES && !switch_ipv4(OFF, devices, error))
        || (!guard.ipv6 && ipv6 == ON_FOR_ZONES
            && !sdn_kernel_write_sysctl(FORWARD_IPV6, OFF, error))) {
        return q_prefix_error(error, "cannot switch forwarding off: ");
    }
    g_autofree char *table = sdn_forward_guard_text(plan, &guard);
    if (!sdn_nat_update(nat, table, error)) {
        return false;
    }
    if ((guard.ipv4 && ipv4 == OFF && !switch_ipv4(ON_FOR_ZONES, devices, error))
        || (guard.ipv6 && ipv6 == OFF
            && !(keep_accepting_ra(error)
                 && sdn_kernel_write_sysctl(FORWARD_IPV6, ON_FOR_ZONES, error)))) {
        return q_prefix_error(error, "cannot switch forwarding on: ");
    }
    return true;
}

int
sdn_forwarding_ipv6_setting(void)
{
    return sdn_kernel_read_sysctl(FORWARD_IPV6);
}

SdnForwarding
sdn_forwarding_save(void)
{
    SdnForwarding saved = { sdn_kernel_read_sysctl(FORWARD_IPV4) != OFF,
                            sdn_forwarding_ipv6_setting() != OFF };

    if (!saved.ipv6) {
        keep_accepting_ra(nullptr);
    }
    return saved;
}

bool
sdn_forwarding_restore(SdnForwarding saved, GError **error)
{
    return (saved.ipv4 || sdn_kernel_read_sysctl(FORWARD_IPV4) == OFF
            || sdn_kernel_write_sysctl(FORWARD_IPV4, OFF, error))
           && (saved.ipv6 || sdn_forwarding_ipv6_setting() == OFF
               || sdn_kernel_write_sysctl(FORWARD_IPV6, OFF, error));
}
