#include <string.h>
#include "base/hash.h"
#include "sdn/core/plan_priv.h"
#include "sdn/core/validate.h"

/* The frame of a plan: faults, device names, and the order of work. */

static void
dhcp_free(gpointer data)
{
    SdnDhcp *dhcp = data;

    g_free(dhcp->config);
    g_free(dhcp);
}

static SdnPlan *
plan_new(void)
{
    SdnPlan *plan = g_new0(SdnPlan, 1);

    plan->links = g_ptr_array_new_with_free_func((GDestroyNotify)sdn_link_free);
    plan->by_name = g_hash_table_new(g_str_hash, g_str_equal);
    plan->vlans = g_array_new(FALSE, FALSE, sizeof(SdnVlanNeed));
    plan->routes = g_array_new(FALSE, FALSE, sizeof(SdnRoute));
    plan->kept = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL);
    plan->nat_owners = g_ptr_array_new();
    plan->dhcp = g_ptr_array_new_with_free_func(dhcp_free);
    plan->frr_owners = g_ptr_array_new();
    plan->paths = g_array_new(FALSE, FALSE, sizeof(SdnPath));
    plan->mtus = g_hash_table_new(g_str_hash, g_str_equal);
    plan->faults = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, g_free);
    plan->invalid = g_hash_table_new(g_str_hash, g_str_equal);
    plan->warnings = g_ptr_array_new_with_free_func(g_free);
    return plan;
}

void
sdn_plan_free(SdnPlan *plan)
{
    if (plan == NULL) {
        return;
    }
    g_hash_table_unref(plan->by_name);
    g_ptr_array_unref(plan->links);
    g_array_unref(plan->vlans);
    g_array_unref(plan->routes);
    g_hash_table_unref(plan->kept);
    g_free(plan->routed);
    g_free(plan->host_macs);
    g_free(plan->nat);
    g_ptr_array_unref(plan->nat_owners);
    g_ptr_array_unref(plan->dhcp);
    g_free(plan->frr);
    g_ptr_array_unref(plan->frr_owners);
    g_array_unref(plan->paths);
    g_hash_table_unref(plan->mtus);
    g_hash_table_unref(plan->faults);
    g_hash_table_unref(plan->invalid);
    g_ptr_array_unref(plan->warnings);
    g_free(plan);
}

/* ------------------------------------------------------------------ faults */

char *
sdn_fault_text(const char *subject, const char *why)
{
    int noun = (int)strcspn(subject, " ");

    return g_strdup_printf("%.*s '%s': %s", noun, subject, subject + noun + 1, why);
}

void
sdn_plan_fail(SdnPlan *plan, const char *subject, const char *format, ...)
{
    va_list args;

    if (g_hash_table_contains(plan->faults, subject)) {
        return;
    }
    va_start(args, format);
    g_autofree char *why = g_strdup_vprintf(format, args);
    va_end(args);
    g_hash_table_insert(plan->faults, g_strdup(subject), sdn_fault_text(subject, why));
}

static void
mark_invalid(const Planner *planner, const SdnItem *item, const char *text)
{
    const SdnItem *zone = item->parent != NULL ? item->parent : item;
    bool is_here = item->kind == SDN_CONTROLLER
                       ? g_strcmp0(sdn_get(item, "node"), planner->host->node) == 0
                       : zone->kind == SDN_ZONE && sdn_zone_is_on(zone, planner->host->node);

    if (g_hash_table_add(planner->plan->invalid, item->subject) && is_here) {
        g_hash_table_insert(planner->plan->faults, g_strdup(item->subject), g_strdup(text));
    }
}

/* A vnet fails with its subnets, and a zone with its controller. */
static void
add_config_faults(const Planner *planner)
{
    g_autoptr(GPtrArray) faults = sdn_validate(planner->config);
    const GPtrArray *zones = planner->config->items[SDN_ZONE];

    for (guint i = 0; i < faults->len; i++) {
        const SdnFault *fault = faults->pdata[i];
        const SdnItem *item = fault->item;

        if (fault->level > SDN_FAULT_UNSUPPORTED
            || (item->kind == SDN_SUBNET && item->parent == NULL)) {
            continue;
        }
        mark_invalid(planner, item->kind == SDN_SUBNET ? item->parent : item, fault->text);
        for (guint k = 0; item->kind == SDN_CONTROLLER && k < zones->len; k++) {
            if (g_strcmp0(sdn_get(zones->pdata[k], "controller"), item->id) == 0) {
                mark_invalid(planner, zones->pdata[k], fault->text);
            }
        }
    }
}

bool
plan_is_invalid(const Planner *planner, const SdnItem *item)
{
    return g_hash_table_contains(planner->plan->invalid, item->subject);
}

/* ------------------------------------------------------------------ devices */

void
plan_derive_mac(const Planner *planner, const char *node, const char *name, uint8_t mac[6])
{
    /* A gateway's address must not depend on the cluster's name: VMs keep it in their ARP caches
     * while the node creates a cluster, and a daemon learns the name only when it reconnects. */
    const char *cluster = *node != '\0' ? planner->host->cluster : "";
    g_autofree char *text = g_strconcat(cluster, "/", node, "/", name, NULL);
    uint64_t hash[2];

    q_hash128(text, strlen(text), 0, hash);
    for (int i = 0; i < 6; i++) {
        mac[i] = (uint8_t)(hash[0] >> (8 * i));
    }
    mac[0] = (mac[0] & 0x7c) | 0x02; /* locally administered, and never a tap's fe: */
}

SdnLink *
plan_add_link(Planner *planner, const SdnItem *owner, SdnLinkKind kind, int mtu, const char *format,
              ...)
{
    SdnPlan *plan = planner->plan;
    va_list args;

    va_start(args, format);
    g_autofree char *name = g_strdup_vprintf(format, args);
    va_end(args);
    const SdnLink *planned = g_hash_table_lookup(plan->by_name, name);
    if (strlen(name) >= SDN_NAME_SIZE) {
        sdn_plan_fail(plan, owner->subject, "the device name '%s' is longer than %d characters",
                      name, SDN_NAME_SIZE - 1);
    } else if (planned != NULL) {
        sdn_plan_fail(plan, owner->subject, "the device name '%s' is taken by %s", name,
                      planned->owner);
    } else if (planner->host->lacks & 1U << kind) {
        sdn_plan_fail(plan, owner->subject,
                      "the kernel does not support %s devices (module %s is missing)",
                      kind == SDN_LINK_VLAN  ? "VLAN"
                      : kind == SDN_LINK_VRF ? "VRF"
                                             : sdn_link_kind_name(kind),
                      kind == SDN_LINK_VLAN ? "8021q" : sdn_link_kind_name(kind));
    } else {
        SdnLink *link = sdn_link_new(name, kind);

        link->owner = owner->subject;
        link->mtu = mtu;
        link->up = true;
        plan_derive_mac(planner, planner->host->node, name, link->mac);
        g_ptr_array_add(plan->links, link);
        g_hash_table_insert(plan->by_name, link->name, link);
        return link;
    }
    return NULL;
}

/* A VLAN device in use by the host itself must not become a bridge's port. */
static bool
can_share(const SdnLink *link, const SdnLink *present)
{
    return link->shared && present->kind == link->kind && present->id == link->id
           && strcmp(present->parent, link->parent) == 0
           && (link->kind == SDN_LINK_BRIDGE || strcmp(present->master, link->master) == 0
               || (present->master[0] == '\0' && present->addresses->len == 0));
}

static bool
has_same_id(const SdnLink *link, const SdnLink *other)
{
    return link->kind == other->kind && link->id != 0 && link->id == other->id
           && strcmp(link->name, other->name) != 0 && strcmp(link->parent, other->parent) == 0
           && link->udp_port == other->udp_port && link->is_8021ad == other->is_8021ad;
}

static bool
check_free(const Planner *planner, const SdnLink *link)
{
    const SdnLink *present = sdn_host_link(planner->host, link->name);

    if (present != NULL && !present->ours && !can_share(link, present)) {
        sdn_plan_fail(planner->plan, link->owner,
                      "the device name '%s' is taken: a device that SDN did not create exists "
                      "already",
                      link->name);
        return false;
    }
    for (guint i = 0; link->id != 0 && i < planner->foreign->len; i++) {
        const SdnLink *other = planner->foreign->pdata[i];

        if (has_same_id(link, other)) {
            sdn_plan_fail(planner->plan, link->owner, "%s %u is taken by device '%s'",
                          link->kind == SDN_LINK_VLAN    ? "VLAN"
                          : link->kind == SDN_LINK_VXLAN ? "VNI"
                                                         : "routing table",
                          link->id, other->name);
            return false;
        }
    }
    return true;
}

/* ------------------------------------------------------------------ all or nothing */

typedef struct {
    guint links, vlans, routes;
} Mark;

static Mark
mark_of(const SdnPlan *plan)
{
    return (Mark){ plan->links->len, plan->vlans->len, plan->routes->len };
}

/* Removes everything after @mark unless @planned and all its names are free. */
static bool
conclude(const Planner *planner, Mark mark, bool planned)
{
    SdnPlan *plan = planner->plan;

    for (guint i = mark.links; planned && i < plan->links->len; i++) {
        planned = check_free(planner, plan->links->pdata[i]);
    }
    if (planned) {
        return true;
    }
    for (guint i = mark.links; i < plan->links->len; i++) {
        g_hash_table_remove(plan->by_name, ((SdnLink *)plan->links->pdata[i])->name);
    }
    g_ptr_array_set_size(plan->links, (int)mark.links);
    g_array_set_size(plan->vlans, mark.vlans);
    g_array_set_size(plan->routes, mark.routes);
    return false;
}

/* With the devices that it is built on or connected to, as far as they are ours. */
static void
keep(const Planner *planner, const char *name)
{
    const SdnLink *link = sdn_host_link(planner->host, name);

    if (link == NULL || !link->ours || !g_hash_table_add(planner->plan->kept, g_strdup(name))) {
        return;
    }
    keep(planner, link->parent);
    keep(planner, link->master);
    for (guint i = 0; link->kind == SDN_LINK_BRIDGE && i < link->ports->len; i++) {
        keep(planner, ((SdnLink *)link->ports->pdata[i])->name);
    }
}

static void
keep_zone(const Planner *planner, const SdnItem *zone)
{
    static const char *const prefixes[] = { "sv_", "vrfbr_" };

    for (size_t i = 0; i < G_N_ELEMENTS(prefixes); i++) {
        g_autofree char *name = g_strconcat(prefixes[i], zone->id, NULL);
        keep(planner, name);
    }
    for (guint i = 0; i < zone->children->len; i++) {
        keep(planner, ((SdnItem *)zone->children->pdata[i])->id);
    }
}

static void
add_zone(Planner *planner, const SdnItem *item)
{
    g_autoptr(GArray) remotes = g_array_new(FALSE, FALSE, sizeof(QIp));
    Zone zone = { .item = item, .remotes = remotes };
    Mark mark = mark_of(planner->plan);

    if (plan_is_invalid(planner, item) || !conclude(planner, mark, plan_zone(planner, &zone))) {
        keep_zone(planner, item);
        return;
    }
    for (guint i = 0; i < item->children->len; i++) {
        const SdnItem *vnet = item->children->pdata[i];

        mark = mark_of(planner->plan);
        if (plan_is_invalid(planner, vnet)
            || !conclude(planner, mark, plan_vnet(planner, &zone, vnet))) {
            keep(planner, vnet->id);
        }
    }
}

SdnPlan *
sdn_plan_new(const SdnConfig *config, const SdnHost *host)
{
    g_autoptr(GPtrArray) foreign = g_ptr_array_new();
    g_autoptr(GHashTable) locals = g_hash_table_new_full(g_str_hash, g_str_equal, NULL, g_free);
    Planner planner = { config, host, plan_new(), foreign, locals };

    for (guint i = 0; i < host->links->len; i++) {
        SdnLink *link = host->links->pdata[i];

        if (!link->ours && (link->id != 0 || link->addresses->len > 0)) {
            g_ptr_array_add(foreign, link);
        }
    }
    add_config_faults(&planner);
    for (guint i = 0; i < config->items[SDN_ZONE]->len; i++) {
        if (sdn_zone_is_on(config->items[SDN_ZONE]->pdata[i], host->node)) {
            add_zone(&planner, config->items[SDN_ZONE]->pdata[i]);
        }
    }
    plan_nat(&planner);
    plan_dhcp(&planner);
    plan_frr(&planner);
    return planner.plan;
}

unsigned
sdn_config_link_kinds(const SdnConfig *config, const char *node)
{
    unsigned kinds = 0;

    for (guint i = 0; i < config->items[SDN_ZONE]->len; i++) {
        const SdnItem *zone = config->items[SDN_ZONE]->pdata[i];

        if (!sdn_zone_is_on(zone, node)) {
            continue;
        }
        kinds |= sdn_is(zone, "vlan qinq") ? 1U << SDN_LINK_VLAN : 0;
        kinds |= sdn_is(zone, "vxlan evpn") ? 1U << SDN_LINK_VXLAN : 0;
        kinds |= plan_zone_is_routed(zone) ? 1U << SDN_LINK_VRF : 0;
        for (guint k = 0; k < zone->children->len; k++) {
            kinds |= sdn_get_bool(zone->children->pdata[k], "vlanaware") ? 1U << SDN_LINK_VLAN : 0;
        }
    }
    return kinds;
}
