#include "guest/device/reconnect.h"
#include <net/if.h>
#include <string.h>
#include "guest/config/file.h"
#include "guest/device/port_filter.h"
#include "guest/device/port_record.h"
#include "guest/device/ports_priv.h"

typedef struct {
    uint32_t vmid;
    GuestPort *port;
    unsigned master; /* the index of the bridge that it was a port of; 0: none */
} Link;

struct GuestLinks {
    GPtrArray *all; /* Link */
};

static void
link_free(gpointer data)
{
    Link *link = data;

    guest_port_free(link->port);
    g_free(link);
}

/* The configuration is still on the source node while a VM migrates here. */
GuestPort *
guest_port_read(CfsClient *cfs, uint32_t vmid, int index)
{
    g_autofree char *node = guest_find_node(cfs, vmid, NULL);
    g_autoptr(GuestFile) file = node != NULL ? guest_file_read(cfs, node, vmid, NULL) : NULL;
    g_autofree char *id = g_strdup_printf("net%d", index);
    g_autoptr(QPropertyString) net =
        file != NULL ? guest_get_properties(guest_config_main(file->config), id, NULL) : NULL;

    if (net == NULL || q_property_get(net, "bridge", NULL) == NULL) {
        return NULL;
    }
    GuestPort *port = guest_port_new(vmid, index, net);
    port->has_hook = guest_get(guest_config_main(file->config), "hookscript") != NULL;
    return port;
}

static unsigned
master_index(const char *tap)
{
    g_autofree char *master = guest_port_master(tap);

    return master != NULL ? if_nametoindex(master) : 0;
}

GuestLinks *
guest_links_read(CfsClient *cfs)
{
    GuestLinks *links = g_new0(GuestLinks, 1);
    struct if_nameindex *interfaces = if_nameindex();

    links->all = g_ptr_array_new_with_free_func(link_free);
    for (const struct if_nameindex *at = interfaces; at != NULL && at->if_name != NULL; at++) {
        char *rest = NULL;

        if (fw_device_parse(at->if_name, NULL, NULL) != FW_DEVICE_TAP) {
            continue;
        }
        Link *link = g_new0(Link, 1);
        link->vmid = g_ascii_strtoull(at->if_name + strlen("tap"), &rest, 10);
        link->master = master_index(at->if_name);
        link->port = guest_port_read(cfs, link->vmid, (int)g_ascii_strtoull(rest + 1, NULL, 10));
        if (link->port != NULL) {
            g_ptr_array_add(links->all, link);
        } else {
            link_free(link);
        }
    }
    g_clear_pointer(&interfaces, if_freenameindex);
    return links;
}

void
guest_links_free(GuestLinks *links)
{
    if (links != NULL) {
        g_ptr_array_unref(links->all);
        g_free(links);
    }
}

char *
guest_links_users(const GuestLinks *links, const char *bridge)
{
    GString *users = g_string_new(NULL);

    for (guint i = 0; i < links->all->len; i++) {
        const Link *link = links->all->pdata[i];

        if (strcmp(link->port->bridge, bridge) == 0) {
            g_string_append_printf(users, "%sVM %u %s", users->len > 0 ? ", " : "", link->vmid,
                                   link->port->id);
        }
    }
    return g_string_free(users, users->len == 0);
}

/* Also recreates the bridge and the uplinks of a VLAN, which go when the interface below does.
 * quorate-netd may have been first. */
static bool
restore(const Link *link, GError **error)
{
    const char *tap = link->port->ifname;
    g_autoptr(QFileLock) lock = guest_port_lock(tap);
    g_autoptr(GuestPortRecord) record = guest_port_record_read(tap);
    const GuestPort *port = record != NULL ? record->port : link->port;

    if (port == NULL || if_nametoindex(tap) == 0) {
        return true; /* the VM has stopped meanwhile */
    }
    g_autofree char *wanted = guest_port_bridge(port, error);
    g_autofree char *master = guest_port_master(tap);
    if (wanted == NULL) {
        return false;
    }
    if (g_strcmp0(master, wanted) == 0) {
        return strcmp(wanted, port->bridge) != 0 || guest_port_set_vlan(port, error);
    }
    /* Only quorate-netd restores a firewall bridge. */
    return (record != NULL && port->firewall && !guest_filter_exists(tap))
           || guest_port_join(port, error);
}

bool
guest_links_restore(const GuestLinks *links, void (*say)(const char *line, gpointer data),
                    gpointer data, GError **error)
{
    g_autoptr(GString) failures = g_string_new(NULL);

    for (guint i = 0; i < links->all->len; i++) {
        const Link *link = links->all->pdata[i];
        g_autoptr(GError) cause = NULL;
        bool restored = restore(link, &cause);
        unsigned master = master_index(link->port->ifname);

        if (!restored) {
            g_string_append_printf(failures, "%sVM %u %s: %s", failures->len > 0 ? "; " : "",
                                   link->vmid, link->port->id, cause->message);
        } else if (master != 0 && master != link->master) {
            g_autofree char *line = g_strdup_printf("reconnected VM %u %s to %s", link->vmid,
                                                    link->port->id, link->port->bridge);
            say(line, data);
        }
    }
    return failures->len == 0
           || q_set_error(error, Q_ERROR_IO, "cannot reconnect %s", failures->str);
}
