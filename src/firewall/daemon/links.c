#include "firewall/daemon/links.h"
#include <glib-unix.h>
#include <linux/rtnetlink.h>
#include <net/if.h>
#include <string.h>
#include "firewall/core/devices.h"
#include "netd/conntrack.h"
#include "netdev/name.h"
#include "netdev/netlink.h"
#include "sys/file.h"
#include "sys/log.h"
#include "sys/paths.h"

#define ZONES_FILE Q_RUN_DIR "/firewall-zones"

enum {
    FILE_BYTES_MAX = 16 << 20,
    FIRST_ZONE = 4096, /* lower ones are left to other programs */
    ZONES = 65536 - FIRST_ZONE,
    MAC_TEXT_LENGTH = 17,
};

typedef struct {
    int index; /* of the bridge: a new one of the same name gets another zone, unless @tap remains
                */
    uint16_t zone;
    int tap; /* the index of the NIC's tap; 0: a vnet, or not seen yet */
} Zone;

struct FwLinks {
    struct mnl_socket *monitor;
    guint monitor_source;
    void (*changed)(bool addresses, gpointer data);
    gpointer data;
    bool devices_changed, addresses_changed;

    GHashTable *devices; /* index -> NetdevLink: bridges, taps and ports of firewall bridges */
    GHashTable *guarded; /* index -> whether it has the guard, as a pointer; absent: unknown */
    GHashTable *names;   /* index -> a hash of its names, of devices with alternative names */
    GHashTable *vnets;   /* the names of those with rules */
    GArray *departed;    /* uint32_t */

    GHashTable *zones; /* name of a bridge -> Zone */
    int64_t assigned;  /* zones since the boot */
};

/* ------------------------------------------------------------------ devices */

/* @nic: (out) */
static bool
is_firewall_bridge(const NetdevLink *link, FwNicConfig *nic)
{
    *nic = (FwNicConfig){ .firewall = true };
    if (link->group != FW_GROUP_BRIDGE || strlen(link->alias) != MAC_TEXT_LENGTH
        || fw_device_parse(link->name, &nic->vmid, &nic->index) != FW_DEVICE_BRIDGE) {
        return false;
    }
    for (size_t i = 0; i < sizeof nic->mac; i++) {
        nic->mac[i] = (uint8_t)g_ascii_strtoull(link->alias + 3 * i, NULL, 16);
    }
    return true;
}

static bool
is_filtered(const FwLinks *links, const NetdevLink *link)
{
    return is_firewall_bridge(link, &(FwNicConfig){ 0 })
           || (netdev_is_vnet(link) && g_hash_table_contains(links->vnets, link->name));
}

static bool
same_link(const NetdevLink *a, const NetdevLink *b)
{
    return strcmp(a->name, b->name) == 0 && strcmp(a->alias, b->alias) == 0 && a->group == b->group
           && a->calls_netfilter == b->calls_netfilter
           && (!netdev_is_vnet(a) || memcmp(a->mac, b->mac, sizeof a->mac) == 0);
}

static void
forget_device(FwLinks *links, int index)
{
    const NetdevLink *link = g_hash_table_lookup(links->devices, GINT_TO_POINTER(index));
    FwNicConfig nic;

    if (link != NULL && is_firewall_bridge(link, &nic)) {
        g_array_append_val(links->departed, nic.vmid);
    }
    g_hash_table_remove(links->guarded, GINT_TO_POINTER(index));
    links->devices_changed |= g_hash_table_remove(links->devices, GINT_TO_POINTER(index));
}

static void
note_names(FwLinks *links, const NetdevLink *link, bool exists)
{
    gpointer index = GINT_TO_POINTER(link->index);
    guint hash =
        exists && link->alt_names_hash != 0 ? link->alt_names_hash ^ g_str_hash(link->name) : 0;

    links->addresses_changed |= hash != GPOINTER_TO_UINT(g_hash_table_lookup(links->names, index));
    if (hash != 0) {
        g_hash_table_insert(links->names, index, GUINT_TO_POINTER(hash));
    } else {
        g_hash_table_remove(links->names, index);
    }
}

static void
note_device(FwLinks *links, const NetdevLink *link)
{
    const NetdevLink *known = g_hash_table_lookup(links->devices, GINT_TO_POINTER(link->index));

    note_names(links, link, true);
    if (!link->is_bridge && link->group != FW_GROUP_LINK
        && fw_device_parse(link->name, NULL, NULL) != FW_DEVICE_TAP) {
        forget_device(links, link->index);
    } else if (known == NULL || !same_link(known, link)) {
        g_hash_table_insert(links->devices, GINT_TO_POINTER(link->index),
                            g_memdup2(link, sizeof *link));
        links->devices_changed = true;
    }
}

static bool
read_devices(FwLinks *links, GError **error)
{
    g_autoptr(GArray) all = netdev_links_read(error);
    g_autoptr(GHashTable) present = g_hash_table_new(NULL, NULL);

    if (all == NULL) {
        return false;
    }
    for (guint i = 0; i < all->len; i++) {
        note_device(links, &g_array_index(all, NetdevLink, i));
        g_hash_table_add(present, GINT_TO_POINTER(g_array_index(all, NetdevLink, i).index));
    }
    g_autoptr(GList) known = g_hash_table_get_keys(links->devices);
    for (const GList *index = known; index != NULL; index = index->next) {
        if (!g_hash_table_contains(present, index->data)) {
            forget_device(links, GPOINTER_TO_INT(index->data));
        }
    }
    return true;
}

static void
on_notification(const struct nlmsghdr *message, gpointer data)
{
    FwLinks *links = data;
    NetdevLink link;

    if (message->nlmsg_type == RTM_NEWADDR || message->nlmsg_type == RTM_DELADDR) {
        const struct ifaddrmsg *address = mnl_nlmsg_get_payload(message);
        links->addresses_changed |= address->ifa_scope < RT_SCOPE_LINK;
    } else if (netdev_link_parse(message, &link)) {
        if (message->nlmsg_type == RTM_DELLINK) {
            note_names(links, &link, false);
            forget_device(links, link.index);
        } else {
            note_device(links, &link);
        }
    }
}

void
fw_links_catch_up(FwLinks *links)
{
    g_autoptr(GError) error = NULL;
    bool lost = !netlink_monitor_read(links->monitor, on_notification, links);

    if (lost && !read_devices(links, &error)) {
        q_warn("the firewall may miss new network devices: %s", error->message);
    }
    bool addresses = links->addresses_changed || lost;
    if (addresses || links->devices_changed) {
        links->devices_changed = links->addresses_changed = false;
        links->changed(addresses, links->data);
    }
}

static gboolean
on_monitor(int fd, GIOCondition condition, gpointer links)
{
    fw_links_catch_up(links);
    return G_SOURCE_CONTINUE;
}

/* ------------------------------------------------------------------ NICs and vnets */

/* The kernel numbers devices in the order of their creation. */
static void
note_start(FwInputs *inputs, uint32_t vmid, guint index)
{
    guint known = GPOINTER_TO_UINT(g_hash_table_lookup(inputs->running, GUINT_TO_POINTER(vmid)));

    if (known == 0 || index < known) {
        g_hash_table_insert(inputs->running, GUINT_TO_POINTER(vmid), GUINT_TO_POINTER(index));
    }
}

bool
fw_links_add_nics(const FwLinks *links, FwInputs *inputs)
{
    GHashTableIter iter;
    gpointer link;
    bool changed = false;

    g_clear_pointer(&inputs->running, g_hash_table_unref);
    inputs->running = g_hash_table_new(NULL, NULL);
    g_hash_table_iter_init(&iter, links->devices);
    while (g_hash_table_iter_next(&iter, NULL, &link)) {
        FwNicConfig nic;

        if (!is_firewall_bridge(link, &nic)) {
            continue;
        }
        note_start(inputs, nic.vmid, (guint)((const NetdevLink *)link)->index);
        const FwNicConfig *known = fw_inputs_nic(inputs, nic.vmid, nic.index);
        if (known == NULL || !known->firewall || memcmp(known->mac, nic.mac, sizeof nic.mac) != 0) {
            fw_inputs_set_nic(inputs, &nic);
            changed = true;
        }
    }
    return changed;
}

GArray *
fw_links_take_departed(FwLinks *links)
{
    GArray *departed = links->departed;

    links->departed = g_array_new(FALSE, FALSE, sizeof(uint32_t));
    return departed;
}

GArray *
fw_links_unfiltered(const FwLinks *links, const FwInputs *inputs)
{
    GArray *nics = g_array_new(FALSE, FALSE, sizeof(FwNicConfig));
    GHashTableIter iter;
    gpointer value;

    g_hash_table_iter_init(&iter, links->devices);
    while (g_hash_table_iter_next(&iter, NULL, &value)) {
        const NetdevLink *link = value;
        uint32_t vmid = 0;
        int index = 0;
        const FwNicConfig *nic =
            !link->is_bridge && link->group != FW_GROUP_TAP
                    && fw_device_parse(link->name, &vmid, &index) == FW_DEVICE_TAP
                ? fw_inputs_nic(inputs, vmid, index)
                : NULL;

        if (nic != NULL && nic->firewall) {
            g_array_append_vals(nics, nic, 1);
        }
    }
    return nics;
}

void
fw_links_set_vnets(FwLinks *links, const FwRuleset *ruleset)
{
    g_hash_table_remove_all(links->vnets);
    for (guint i = 0; i < ruleset->vnets->len; i++) {
        g_hash_table_add(links->vnets, g_strdup(g_array_index(ruleset->vnets, FwVnet, i).name));
    }
}

GHashTable *
fw_links_vnet_macs(const FwLinks *links)
{
    GHashTable *macs = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, g_free);
    GHashTableIter iter;
    gpointer value;

    g_hash_table_iter_init(&iter, links->devices);
    while (g_hash_table_iter_next(&iter, NULL, &value)) {
        const NetdevLink *link = value;
        const uint8_t *mac = link->mac;

        if (netdev_is_vnet(link) && is_filtered(links, link)) {
            g_hash_table_insert(macs, g_strdup(link->name),
                                g_strdup_printf("%02x:%02x:%02x:%02x:%02x:%02x", mac[0], mac[1],
                                                mac[2], mac[3], mac[4], mac[5]));
        }
    }
    return macs;
}

bool
fw_links_call_netfilter(FwLinks *links, FwLinksPhase phase, GError **error)
{
    GHashTableIter iter;
    gpointer value;

    g_hash_table_iter_init(&iter, links->devices);
    while (g_hash_table_iter_next(&iter, NULL, &value)) {
        NetdevLink *link = value;
        bool wanted = phase != FW_LINKS_OFF && is_filtered(links, link);
        g_autoptr(GError) cause = NULL;

        if (wanted == link->calls_netfilter
            || (link->group != FW_GROUP_BRIDGE && !netdev_is_vnet(link))
            || (phase == FW_LINKS_BEFORE && wanted && netdev_is_vnet(link))) {
            continue;
        }
        if (netdev_link_call_netfilter(link->name, wanted, &cause)) {
            link->calls_netfilter = wanted;
        } else if (if_nametoindex(link->name) != 0) {
            g_propagate_error(error, g_steal_pointer(&cause));
            return false;
        }
    }
    return true;
}

bool
fw_links_guard(FwLinks *links, const NetdevMarkFilter *guard, GError **error)
{
    GHashTableIter iter;
    gpointer index, value, has;
    bool done = true;

    g_hash_table_iter_init(&iter, links->devices);
    while (g_hash_table_iter_next(&iter, &index, &value)) {
        const NetdevLink *link = value;
        bool wanted =
            guard != NULL && (link->group == FW_GROUP_TAP || link->group == FW_GROUP_LINK);
        GError **first = done ? error : NULL;

        if (link->is_bridge
            || (g_hash_table_lookup_extended(links->guarded, index, NULL, &has)
                && (has != NULL) == wanted)) {
            continue;
        }
        if (wanted ? netdev_mark_filter_attach(guard, link->index, first)
                   : netdev_mark_filter_detach(link->index, first)) {
            g_hash_table_insert(links->guarded, index, GINT_TO_POINTER(wanted));
        } else {
            done = false;
        }
    }
    return done;
}

/* ------------------------------------------------------------------ zones */

/* A restarted daemon must give each NIC the same zone, or its connections would be lost. */
static void
write_zones(const FwLinks *links)
{
    g_autoptr(GString) text = g_string_new(NULL);
    g_autoptr(GError) error = NULL;
    GHashTableIter iter;
    gpointer name, value;

    g_string_printf(text, "%" G_GINT64_FORMAT "\n", links->assigned);
    g_hash_table_iter_init(&iter, links->zones);
    while (g_hash_table_iter_next(&iter, &name, &value)) {
        const Zone *zone = value;
        g_string_append_printf(text, "%s %d %u\n", (const char *)name, zone->index, zone->zone);
    }
    if (!q_file_write_atomic(ZONES_FILE, text->str, text->len, 0600, &error)) {
        q_warn("a restart of quorate-netd will drop the connections of VMs: %s", error->message);
    }
}

static void
read_zones(FwLinks *links)
{
    g_autofree char *text = q_file_read(ZONES_FILE, FILE_BYTES_MAX, NULL, NULL);
    g_auto(GStrv) lines = g_strsplit(text != NULL ? text : "", "\n", -1);

    for (char **line = lines; *line != NULL; line++) {
        g_auto(GStrv) words = g_strsplit(*line, " ", -1);

        if (line == lines) {
            links->assigned = g_ascii_strtoll(*line, NULL, 10);
        } else if (g_strv_length(words) == 3) {
            Zone zone = { (int)g_ascii_strtoll(words[1], NULL, 10),
                          (uint16_t)g_ascii_strtoull(words[2], NULL, 10) };
            g_hash_table_insert(links->zones, g_strdup(words[0]), g_memdup2(&zone, sizeof zone));
        }
    }
}

/* @zones: (transfer full) */
static gpointer
empty_zones(gpointer zones)
{
    g_autoptr(GError) error = NULL;

    if (!netd_conntrack_flush(zones, &error)) {
        q_warn("old conntrack entries stay until they expire: %s", error->message);
    }
    g_hash_table_unref(zones);
    return NULL;
}

static gboolean
has_number(gpointer name, gpointer zone, gpointer number)
{
    return ((const Zone *)zone)->zone == GPOINTER_TO_UINT(number);
}

/* @zones: (transfer full) */
static gpointer
relax_zones(gpointer zones)
{
    g_autoptr(GError) error = NULL;

    if (!netd_conntrack_relax_zones(zones, &error)) {
        q_warn("connections that the firewall has not followed may hang: %s", error->message);
    }
    g_hash_table_unref(zones);
    return NULL;
}

/* Zones are used in turn, so that a start rarely waits for a scan of the conntrack table. */
static uint16_t
next_zone(FwLinks *links)
{
    for (int tries = 0; tries < ZONES; tries++) {
        guint zone = FIRST_ZONE + (guint)(links->assigned++ % ZONES);

        if (links->assigned <= ZONES) {
            return (uint16_t)zone;
        }
        if (g_hash_table_find(links->zones, has_number, GUINT_TO_POINTER(zone)) == NULL) {
            GHashTable *used_before = g_hash_table_new(NULL, NULL);

            g_hash_table_add(used_before, GUINT_TO_POINTER(zone));
            empty_zones(used_before);
            return (uint16_t)zone;
        }
    }
    return 0;
}

static void
note_taps(FwLinks *links)
{
    GHashTableIter iter;
    gpointer value;

    g_hash_table_iter_init(&iter, links->devices);
    while (g_hash_table_iter_next(&iter, NULL, &value)) {
        const NetdevLink *link = value;
        uint32_t vmid = 0;
        int index = 0;

        if (!link->is_bridge && fw_device_parse(link->name, &vmid, &index) == FW_DEVICE_TAP) {
            FwDevices devices = fw_devices(vmid, index);
            Zone *zone = g_hash_table_lookup(links->zones, devices.bridge);

            if (zone != NULL
                && g_hash_table_contains(links->devices, GINT_TO_POINTER(zone->index))) {
                zone->tap = link->index;
            }
        }
    }
}

/* A NIC keeps its connections while its firewall bridge is recreated.
 * Returns: whether any zone was freed */
static bool
free_zones(FwLinks *links, FwNft *nft, GString *commands)
{
    g_autoptr(GHashTable) freed = g_hash_table_new(NULL, NULL);
    GHashTableIter iter;
    gpointer name, value;

    g_hash_table_iter_init(&iter, links->zones);
    while (g_hash_table_iter_next(&iter, &name, &value)) {
        const Zone *zone = value;
        const NetdevLink *link = g_hash_table_lookup(links->devices, GINT_TO_POINTER(zone->index));

        if ((link != NULL && strcmp(link->name, name) == 0 && is_filtered(links, link))
            || g_hash_table_contains(links->devices, GINT_TO_POINTER(zone->tap))) {
            continue;
        }
        fw_nft_set_zone(nft, name, 0, commands);
        g_hash_table_add(freed, GUINT_TO_POINTER(zone->zone));
        g_hash_table_iter_remove(&iter);
    }
    if (g_hash_table_size(freed) == 0) {
        return false;
    }
    g_thread_unref(g_thread_new("conntrack", empty_zones, g_steal_pointer(&freed)));
    return true;
}

void
fw_links_assign_zones(FwLinks *links, FwNft *nft, GString *commands)
{
    bool changed = free_zones(links, nft, commands);
    g_autoptr(GHashTable) resumed = g_hash_table_new(NULL, NULL);
    GHashTableIter iter;
    gpointer value;

    g_hash_table_iter_init(&iter, links->devices);
    while (g_hash_table_iter_next(&iter, NULL, &value)) {
        const NetdevLink *link = value;

        if (!is_filtered(links, link)) {
            continue;
        }
        Zone *known = g_hash_table_lookup(links->zones, link->name);
        if (known == NULL) {
            Zone zone = { link->index, next_zone(links) };

            g_hash_table_insert(links->zones, g_strdup(link->name), g_memdup2(&zone, sizeof zone));
            changed = true;
        } else if (known->index != link->index) {
            known->index = link->index;
            g_hash_table_add(resumed, GUINT_TO_POINTER(known->zone));
            changed = true;
        }
        fw_nft_set_zone(nft, link->name, fw_links_zone(links, link->name), commands);
    }
    note_taps(links);
    if (changed) {
        write_zones(links);
    }
    if (g_hash_table_size(resumed) > 0) {
        g_thread_unref(g_thread_new("conntrack", relax_zones, g_steal_pointer(&resumed)));
    }
}

void
fw_links_resume_zones(const FwLinks *links)
{
    GHashTable *zones = g_hash_table_new(NULL, NULL);
    GHashTableIter iter;
    gpointer zone;

    g_hash_table_add(zones, GUINT_TO_POINTER(0));
    g_hash_table_iter_init(&iter, links->zones);
    while (g_hash_table_iter_next(&iter, NULL, &zone)) {
        g_hash_table_add(zones, GUINT_TO_POINTER(((const Zone *)zone)->zone));
    }
    g_thread_unref(g_thread_new("conntrack", relax_zones, zones));
}

uint16_t
fw_links_zone(const FwLinks *links, const char *bridge)
{
    const Zone *zone = g_hash_table_lookup(links->zones, bridge);

    return zone != NULL ? zone->zone : 0;
}

/* ------------------------------------------------------------------ start and stop */

static bool
start_monitor(FwLinks *links, GError **error)
{
    links->monitor =
        netlink_monitor_open(RTMGRP_LINK | RTMGRP_IPV4_IFADDR | RTMGRP_IPV6_IFADDR, error);
    if (links->monitor == NULL) {
        return false;
    }
    int fd = mnl_socket_get_fd(links->monitor);
    links->monitor_source = g_unix_fd_add(fd, G_IO_IN | G_IO_ERR, on_monitor, links);
    return true;
}

FwLinks *
fw_links_new(void (*changed)(bool addresses, gpointer data), gpointer data, GError **error)
{
    FwLinks *links = g_new0(FwLinks, 1);

    links->changed = changed;
    links->data = data;
    links->devices = g_hash_table_new_full(NULL, NULL, NULL, g_free);
    links->vnets = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL);
    links->guarded = g_hash_table_new(NULL, NULL);
    links->names = g_hash_table_new(NULL, NULL);
    links->departed = g_array_new(FALSE, FALSE, sizeof(uint32_t));
    links->zones = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, g_free);
    read_zones(links);
    if (!start_monitor(links, error) || !read_devices(links, error)) {
        fw_links_free(links);
        return NULL;
    }
    links->devices_changed = links->addresses_changed = false;
    return links;
}

void
fw_links_free(FwLinks *links)
{
    if (links == NULL) {
        return;
    }
    g_clear_handle_id(&links->monitor_source, g_source_remove);
    g_clear_pointer(&links->monitor, mnl_socket_close);
    g_hash_table_unref(links->devices);
    g_hash_table_unref(links->guarded);
    g_hash_table_unref(links->names);
    g_hash_table_unref(links->vnets);
    g_array_unref(links->departed);
    g_hash_table_unref(links->zones);
    g_free(links);
}
