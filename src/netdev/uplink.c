#include "netdev/uplink.h"
#include "base/property_string.h"
#include "sdn/core/name.h"

typedef struct {
    const GArray *links;
    const Interfaces *configured;
    GHashTable *visited; /* indexes of bridges */
    bool has_carrier;
    char *cause; /* of the first uplink without one */
} Walk;

static void walk_bridge(Walk *walk, const NetdevLink *bridge);

static const NetdevLink *
find_link(const GArray *links, int index)
{
    for (guint i = 0; i < links->len && index != 0; i++) {
        if (g_array_index(links, NetdevLink, i).index == index) {
            return &g_array_index(links, NetdevLink, i);
        }
    }
    return NULL;
}

static void
note_cause(Walk *walk, const char *device, const char *problem)
{
    if (walk->cause == NULL) {
        walk->cause = g_strdup_printf("'%s' %s", device, problem);
    }
}

/* Returns: (nullable): the names of its configured ports */
static const char *
configured_ports(const Walk *walk, const NetdevLink *bridge)
{
    const char *ports =
        interfaces_has(walk->configured, bridge->name)
            ? interfaces_get(walk->configured, bridge->name, INTERFACES_IPV4, "bridge-ports")
            : NULL;

    return ports != NULL && !q_is_word_of("none", ports) && ports[0] != '\0' ? ports : NULL;
}

/* A bridge keeps its carrier while a VM is attached, so the walk continues below it. */
static void
walk_port(Walk *walk, const NetdevLink *port)
{
    const NetdevLink *lower = find_link(walk->links, port->lower_index);
    const NetdevLink *next =
        lower != NULL && port->is_veth ? find_link(walk->links, lower->master) : lower;

    if (!port->has_carrier) {
        note_cause(walk, port->name, "has no carrier");
    } else if (next != NULL && next->is_bridge) {
        walk_bridge(walk, next);
    } else {
        walk->has_carrier = true;
    }
}

static void
walk_bridge(Walk *walk, const NetdevLink *bridge)
{
    const char *configured = configured_ports(walk, bridge);
    bool has_port = false;

    if (!g_hash_table_add(walk->visited, GINT_TO_POINTER(bridge->index))) {
        return;
    }
    for (guint i = 0; i < walk->links->len; i++) {
        const NetdevLink *port = &g_array_index(walk->links, NetdevLink, i);

        if (port->master != bridge->index || sdn_name_is_port(port->name)) {
            continue;
        }
        /* Beside configured ports, other veth pairs lead to containers or vnets. */
        if (port->is_veth && configured != NULL && !q_is_word_of(configured, port->name)) {
            continue;
        }
        has_port = true;
        walk_port(walk, port);
    }
    if (!has_port && configured != NULL) {
        note_cause(walk, configured, "is not attached");
    }
}

char *
netdev_lost_uplink(const GArray *links, const NetdevLink *bridge, const Interfaces *configured)
{
    g_autoptr(GHashTable) visited = g_hash_table_new(NULL, NULL);
    Walk walk = { .links = links, .configured = configured, .visited = visited };

    walk_bridge(&walk, bridge);
    if (walk.has_carrier) {
        g_clear_pointer(&walk.cause, g_free);
    }
    return walk.cause;
}
