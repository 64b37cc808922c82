#include "netd/uplinks.h"
#include <glib-unix.h>
#include <linux/rtnetlink.h>
#include "cfs/client/conditions.h"
#include "netdev/interfaces_file.h"
#include "netdev/name.h"
#include "netdev/netlink.h"
#include "netdev/uplink.h"
#include "sys/file.h"
#include "sys/log.h"

enum { DELAY_MS = 1000 }; /* a reload of the network passes through states without an uplink */

typedef struct {
    CfsClient *cfs;
    struct mnl_socket *monitor; /* (nullable) */
    guint monitor_source, timer_source;
    GPtrArray *conditions; /* NodeCondition */
    bool is_published;
} Uplinks;

static gboolean check(gpointer data);

static void
check_soon(Uplinks *uplinks)
{
    if (uplinks->timer_source == 0) {
        uplinks->timer_source = g_timeout_add(DELAY_MS, check, uplinks);
    }
}

static bool
takes_vms(const NetdevLink *link)
{
    return link->is_bridge && !sdn_name_is_port(link->name)
           && (netdev_owner(link) != SDN_DEVICE_OURS || netdev_is_vnet(link));
}

static GPtrArray *
find_conditions(const GArray *links)
{
    g_autofree char *text = q_file_read_or_empty(INTERFACES_FILE);
    g_autoptr(Interfaces) configured = interfaces_parse(text);
    GPtrArray *conditions = node_conditions_new();

    for (guint i = 0; i < links->len; i++) {
        const NetdevLink *link = &g_array_index(links, NetdevLink, i);
        g_autofree char *cause =
            takes_vms(link) ? netdev_lost_uplink(links, link, configured) : NULL;

        if (cause != NULL) {
            node_conditions_add(conditions, NODE_UPLINK, link->name,
                                "bridge '%s' has no uplink: %s", link->name, cause);
        }
    }
    return conditions;
}

/* Returns: whether @now has a condition that @before has not */
static bool
log_new(const GPtrArray *before, const GPtrArray *now, bool is_loss)
{
    bool any = false;

    for (guint i = 0; i < now->len; i++) {
        const NodeCondition *condition = now->pdata[i];

        if (node_conditions_find(before, NODE_UPLINK, condition->subject) != NULL) {
            continue;
        }
        if (is_loss) {
            q_warn("%s", condition->text);
        } else {
            q_notice("bridge '%s' no longer lacks an uplink", condition->subject);
        }
        any = true;
    }
    return any;
}

static void
on_published(CfsClient *client, JsonObject *ok, const GError *error, gpointer data)
{
    Uplinks *uplinks = data;

    /* After a lost connection they are published in any case. */
    if (ok == NULL && error->code != Q_ERROR_UNREACHABLE) {
        uplinks->is_published = false;
        check_soon(uplinks);
    }
}

static gboolean
check(gpointer data)
{
    Uplinks *uplinks = data;
    g_autoptr(GArray) links = netdev_links_read(NULL);

    uplinks->timer_source = 0;
    if (links == NULL) {
        check_soon(uplinks);
        return G_SOURCE_REMOVE;
    }
    g_autoptr(GPtrArray) before = uplinks->conditions;
    uplinks->conditions = find_conditions(links);
    bool lost = log_new(before, uplinks->conditions, true);
    bool returned = log_new(uplinks->conditions, before, false);
    if (lost || returned || !uplinks->is_published) {
        uplinks->is_published = true;
        cfs_client_send(uplinks->cfs, "status.set",
                        cfs_conditions_arguments("uplinks", uplinks->conditions), on_published,
                        uplinks);
    }
    return G_SOURCE_REMOVE;
}

static void
on_notification(const struct nlmsghdr *message, gpointer uplinks)
{
    NetdevLink link;

    if (netdev_link_parse(message, &link) && !sdn_name_is_port(link.name)) {
        check_soon(uplinks);
    }
}

static gboolean
on_monitor(int fd, GIOCondition condition, gpointer data)
{
    Uplinks *uplinks = data;

    if (!netlink_monitor_read(uplinks->monitor, on_notification, uplinks)) {
        check_soon(uplinks);
    }
    return G_SOURCE_CONTINUE;
}

static void
on_changed(gpointer state, const NetdChange *change)
{
    Uplinks *uplinks = state;

    if (change->paths == NULL) {
        uplinks->is_published = false;
        check_soon(uplinks);
    }
}

static gpointer
start(CfsClient *cfs)
{
    Uplinks *uplinks = g_new0(Uplinks, 1);
    g_autoptr(GError) error = NULL;

    uplinks->cfs = cfs;
    uplinks->conditions = node_conditions_new();
    uplinks->monitor = netlink_monitor_open(RTMGRP_LINK, &error);
    if (uplinks->monitor == NULL) {
        q_warn("the loss of an uplink will not be detected: %s", error->message);
    } else {
        uplinks->monitor_source = g_unix_fd_add(mnl_socket_get_fd(uplinks->monitor),
                                                G_IO_IN | G_IO_ERR, on_monitor, uplinks);
    }
    return uplinks;
}

static void
stop(gpointer state)
{
    Uplinks *uplinks = state;

    g_clear_handle_id(&uplinks->monitor_source, g_source_remove);
    g_clear_handle_id(&uplinks->timer_source, g_source_remove);
    g_clear_pointer(&uplinks->monitor, mnl_socket_close);
    g_ptr_array_unref(uplinks->conditions);
    g_free(uplinks);
}

static const char *const prefixes[] = { NULL };

const NetdModule netd_uplinks_module = { prefixes, start, on_changed, NULL, stop };
