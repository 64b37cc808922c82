#include "netd/inventory.h"
#include <glib-unix.h>
#include <linux/rtnetlink.h>
#include "firewall/nodes.h"
#include "netdev/name.h"
#include "netdev/netlink.h"
#include "sys/log.h"

enum { SETTLE_MS = 50, RETRY_MS = 1000 };

typedef struct {
    CfsClient *cfs;
    struct mnl_socket *monitor; /* (nullable) */
    guint monitor_source, timer_source;
    char *published; /* NULL: cfsd may have another text */
    bool connected;  /* at least once */
} Inventory;

static gboolean publish(gpointer data);

static void
publish_in(Inventory *inventory, guint delay_ms)
{
    if (inventory->connected && inventory->timer_source == 0) {
        inventory->timer_source = g_timeout_add(delay_ms, publish, inventory);
    }
}

static void
on_published(CfsClient *client, JsonObject *ok, const GError *error, gpointer data)
{
    Inventory *inventory = data;

    /* After a lost connection it is published in any case. */
    if (ok == NULL && error->code != Q_ERROR_UNREACHABLE) {
        g_clear_pointer(&inventory->published, g_free);
        publish_in(inventory, RETRY_MS);
    }
}

static gboolean
publish(gpointer data)
{
    Inventory *inventory = data;
    g_autofree char *text = fw_inventory_text(NULL);

    inventory->timer_source = 0;
    if (text == NULL) {
        publish_in(inventory, RETRY_MS);
    } else if (g_strcmp0(text, inventory->published) != 0) {
        JsonObject *arguments = json_object_new();

        json_object_set_string_member(arguments, "key", FW_INVENTORY_KEY);
        json_object_set_string_member(arguments, "text", text);
        g_free(inventory->published);
        inventory->published = g_steal_pointer(&text);
        cfs_client_send(inventory->cfs, "status.set", arguments, on_published, inventory);
    }
    return G_SOURCE_REMOVE;
}

/* The devices of VMs and vnets change nothing here. */
static void
on_notification(const struct nlmsghdr *message, gpointer inventory)
{
    NetdevLink link;

    if (message->nlmsg_type == RTM_NEWADDR || message->nlmsg_type == RTM_DELADDR
            ? ((const struct ifaddrmsg *)mnl_nlmsg_get_payload(message))->ifa_scope < RT_SCOPE_LINK
            : netdev_link_parse(message, &link) && netdev_owner(&link) == SDN_DEVICE_FOREIGN) {
        publish_in(inventory, SETTLE_MS);
    }
}

static gboolean
on_monitor(int fd, GIOCondition condition, gpointer data)
{
    Inventory *inventory = data;

    if (!netlink_monitor_read(inventory->monitor, on_notification, inventory)) {
        publish_in(inventory, SETTLE_MS);
    }
    return G_SOURCE_CONTINUE;
}

static void
on_changed(gpointer state, const NetdChange *change)
{
    Inventory *inventory = state;

    if (change->paths == NULL) {
        inventory->connected = true;
        g_clear_pointer(&inventory->published, g_free);
        g_clear_handle_id(&inventory->timer_source, g_source_remove);
        publish(inventory);
    }
}

static gpointer
start(CfsClient *cfs)
{
    Inventory *inventory = g_new0(Inventory, 1);
    g_autoptr(GError) error = NULL;

    inventory->cfs = cfs;
    inventory->monitor =
        netlink_monitor_open(RTMGRP_LINK | RTMGRP_IPV4_IFADDR | RTMGRP_IPV6_IFADDR, &error);
    if (inventory->monitor == NULL) {
        q_warn("the other nodes will not learn of this node's new addresses: %s", error->message);
    } else {
        inventory->monitor_source = g_unix_fd_add(mnl_socket_get_fd(inventory->monitor),
                                                  G_IO_IN | G_IO_ERR, on_monitor, inventory);
    }
    return inventory;
}

static void
stop(gpointer state)
{
    Inventory *inventory = state;

    g_clear_handle_id(&inventory->monitor_source, g_source_remove);
    g_clear_handle_id(&inventory->timer_source, g_source_remove);
    g_clear_pointer(&inventory->monitor, mnl_socket_close);
    g_free(inventory->published);
    g_free(inventory);
}

static const char *const prefixes[] = { NULL };

const NetdModule netd_inventory_module = { prefixes, start, on_changed, NULL, stop };
