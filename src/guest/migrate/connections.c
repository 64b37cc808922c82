#include <ifaddrs.h>
#include <netinet/in.h>
#include <string.h>
#include "base/plural.h"
#include "guest/device/port_filter.h"
#include "guest/migrate/source_priv.h"
#include "guest/migrate/target_priv.h"
#include "netd/client.h"
#include "netd/conntrack.h"
#include "netd/firewall_client.h"
#include "netdev/name.h"
#include "sys/clock.h"

/*
 * The conntrack entries of the VM's filtered NICs. Without them the target's firewall would take
 * the next packet of an open connection for the first of a new one. They are copied while the VM
 * runs, and what has changed is copied after the switch, so none of it adds to the downtime.
 */

enum {
    NICS_MAX = 32,
    REFRESH_MS = 5000,
    SEND_MS = 5000, /* for one request: a lost target must not hold up the recovery of the VM */
    REQUEST_BYTES = 128 * 1024,
};

struct MigrateConnections {
    NetdConntrackExport *nics[NICS_MAX];
    int64_t sent_ms;
    bool finished;
};

void
migrate_connections_free(MigrateConnections *connections)
{
    for (int i = 0; connections != NULL && i < NICS_MAX; i++) {
        netd_conntrack_export_free(connections->nics[i]);
    }
    g_free(connections);
}

static gpointer
cancel_when_late(gpointer data)
{
    GCancellable *over = data;
    GPollFD cancelled;

    if (g_cancellable_make_pollfd(over, &cancelled)) {
        g_poll(&cancelled, 1, SEND_MS);
        g_cancellable_release_fd(over);
        g_cancellable_cancel(over);
    }
    return NULL;
}

static bool
send_in_time(const GuestMigrate *job, int index, const char *lines, GError **error)
{
    g_autoptr(GCancellable) over = g_cancellable_new();
    GThread *timer = g_thread_new("conntrack", cancel_when_late, over);

    g_cancellable_push_current(over);
    bool sent = job->send_connections(index, lines, job->ask_data, error);
    g_cancellable_pop_current(over);
    g_cancellable_cancel(over);
    g_thread_join(timer);
    return sent;
}

static bool
send_changes(const GuestMigrate *job, int index, NetdConntrackExport *export, GError **error)
{
    g_autofree char *text = netd_conntrack_export_changes(export, error);

    for (const char *rest = text; rest != NULL && *rest != '\0';) {
        const char *end = strchr(rest + strnlen(rest, REQUEST_BYTES) - 1, '\n') + 1;
        g_autofree char *lines = g_strndup(rest, (gsize)(end - rest));

        if (!send_in_time(job, index, lines, error)) {
            return false;
        }
        rest = end;
    }
    return text != NULL;
}

static void
warn(const Source *source, int index, const GError *error)
{
    guest_say(&source->job->call,
              "WARN: net%d: cannot copy the firewall's connection states to node '%s', so open "
              "connections may hang: %s",
              index, source->job->target, error->message);
}

static void
send_all(Source *source)
{
    MigrateConnections *connections = source->connections;

    for (int i = 0; i < NICS_MAX; i++) {
        g_autoptr(GError) error = NULL;

        if (connections->nics[i] != NULL
            && !send_changes(source->job, i, connections->nics[i], &error)) {
            warn(source, i, error);
            g_clear_pointer(&connections->nics[i], netd_conntrack_export_free);
        }
    }
    connections->sent_ms = q_clock_mono_ms();
}

void
migrate_connections_begin(Source *source)
{
    const GuestCall *call = &source->job->call;

    if (source->job->send_connections == NULL || !netd_firewall_may_be_on(call->cfs)) {
        return;
    }
    source->connections = g_new0(MigrateConnections, 1);
    for (int i = 0; i < NICS_MAX; i++) {
        g_autoptr(GError) error = NULL;
        uint16_t zone = 0;

        if (!guest_filter_zone(call->vmid, i, &zone, &error)) {
            warn(source, i, error);
        } else if (zone != 0) {
            source->connections->nics[i] = netd_conntrack_export_new(zone);
        }
    }
    send_all(source);
}

void
migrate_connections_refresh(Source *source)
{
    /* A VM that pauses for the switch meanwhile would wait for this. */
    if (source->connections != NULL && source->view.qemu == MIGRATION_QEMU_ACTIVE
        && !source->view.cancel && q_clock_mono_ms() - source->connections->sent_ms > REFRESH_MS
        && !migration_stops_soon(&source->progress, REFRESH_MS)) {
        send_all(source);
    }
}

void
migrate_connections_finish(Source *source)
{
    MigrateConnections *connections = source->connections;

    if (connections == NULL || connections->finished) {
        return;
    }
    connections->finished = true;
    send_all(source);
    for (int i = 0; i < NICS_MAX; i++) {
        if (connections->nics[i] != NULL) {
            guint count = netd_conntrack_export_count(connections->nics[i]);

            migrate_stamp(&source->job->call, "net%d: copied the state of %u %s", i, count,
                          q_plural(count, "connection", "connections"));
        }
    }
}

bool
guest_incoming_connections(uint32_t vmid, int index, const char *lines, GError **error)
{
    uint16_t zone = 0;

    return guest_filter_zone(vmid, index, &zone, error)
           && (zone == 0 || netd_conntrack_import(zone, lines, error));
}

/* ------------------------------------------------------------------ on the target */

static const uint8_t *
bytes_of(const struct sockaddr *address)
{
    return address->sa_family == AF_INET
               ? (const uint8_t *)&((const struct sockaddr_in *)address)->sin_addr
               : ((const struct sockaddr_in6 *)address)->sin6_addr.s6_addr;
}

/* Returns: (transfer full) (element-type QCidr): the subnets that this node routes for @vnet */
static GArray *
routed_subnets(const char *vnet)
{
    GArray *subnets = g_array_new(FALSE, FALSE, sizeof(QCidr));
    struct ifaddrs *all = NULL;

    if (getifaddrs(&all) != 0) {
        return subnets;
    }
    for (const struct ifaddrs *each = all; each != NULL; each = each->ifa_next) {
        int family = each->ifa_addr != NULL ? each->ifa_addr->sa_family : AF_UNSPEC;
        QCidr subnet = { .address.family = family == AF_INET ? 4 : 6 };

        if ((family != AF_INET && family != AF_INET6) || strcmp(each->ifa_name, vnet) != 0) {
            continue;
        }
        for (int i = 0; i < q_ip_bits(&subnet.address) / 8; i++) {
            subnet.address.bytes[i] = bytes_of(each->ifa_addr)[i];
            subnet.length += (uint8_t)__builtin_popcount(bytes_of(each->ifa_netmask)[i]);
        }
        subnet = q_cidr_network(&subnet);
        g_array_append_val(subnets, subnet);
    }
    freeifaddrs(all);
    return subnets;
}

static bool
relax_vnet(const char *vnet, GError **error)
{
    g_autoptr(JsonObject) response =
        netd_call("firewall.zone", q_json_with_string("vnet", vnet), NETD_TIMEOUT_MS, error);

    if (response == NULL) {
        return false;
    }
    uint16_t zone = (uint16_t)q_json_int(response, "zone", 0);
    g_autoptr(GArray) subnets = routed_subnets(vnet);
    return (zone == 0 && subnets->len == 0) || netd_conntrack_relax(zone, subnets, error);
}

/* The zone of a NIC is new with each arrival. That of a vnet and the host's own still have the
 * VM's connections as they were when it last left. Which entries are this VM's is unknown, and
 * deleting them would cut off the other VMs' connections. */
void
target_expect_connections(const Target *target)
{
    const GuestCall *call = &target->job->call;
    const GPtrArray *ports = target->build.command->ports;

    for (guint i = 0; i < ports->len; i++) {
        const GuestPort *port = ports->pdata[i];
        g_autoptr(GError) error = NULL;
        NetdevLink bridge;

        if (netdev_link_get(port->bridge, &bridge) && netdev_is_vnet(&bridge)
            && netd_firewall_may_be_on(call->cfs) && !relax_vnet(port->bridge, &error)) {
            guest_say(call, "WARN: %s: connections that were opened on this node may hang: %s",
                      port->id, error->message);
        }
    }
}
