#include "network/core/change.h"
#include <string.h>
#include "base/string_list.h"

/* One device is built on another. */
typedef struct {
    char *upper, *lower;
    bool is_port; /* of a bridge or bond, which takes its ports down with it */
} Edge;

static void
edge_clear(gpointer data)
{
    Edge *edge = data;

    g_free(edge->upper);
    g_free(edge->lower);
}

static bool
add_once(GPtrArray *names, const char *name)
{
    bool is_new = !q_strings_contain(names, name);

    if (is_new) {
        g_ptr_array_add(names, g_strdup(name));
    }
    return is_new;
}

static const char *
option(const Interfaces *file, const char *name, const char *key)
{
    return interfaces_get(file, name, INTERFACES_IPV4, key);
}

static bool
uses(const Interfaces *file, const char *name, InterfacesFamily family, const char *method)
{
    return g_strcmp0(interfaces_method(file, name, family), method) == 0;
}

/* The ports that are listed by name, up to the first pattern. */
static GPtrArray *
ports_of(const Interfaces *file, const char *name)
{
    static const char *const keywords[] = { "none", "all", "regex", "glob", NULL };
    g_auto(GStrv) words = interfaces_words(
        file, name, option(file, name, "bond-slaves") != NULL ? "bond-slaves" : "bridge-ports");
    GPtrArray *ports = g_ptr_array_new_with_free_func(g_free);

    for (char **word = words; *word != NULL && !g_strv_contains(keywords, *word); word++) {
        add_once(ports, *word);
    }
    return ports;
}

static void
add_edge(GArray *edges, const char *upper, const char *lower, bool is_port)
{
    if (upper != NULL && lower != NULL) {
        Edge edge = { g_strdup(upper), g_strdup(lower), is_port };
        g_array_append_val(edges, edge);
    }
}

/* "eth0:1" and "eth0.5" are built on "eth0". */
static void
add_edge_by_name(GArray *edges, const char *name)
{
    const char *end = strchr(name, ':') != NULL ? strchr(name, ':') : strrchr(name, '.');
    g_autofree char *parent = end != NULL ? g_strndup(name, (gsize)(end - name)) : NULL;

    add_edge(edges, name, parent, false);
}

static void
add_file(NetworkChange *change, GArray *edges, const Interfaces *file)
{
    g_autoptr(GPtrArray) names = interfaces_names(file);

    for (guint i = 0; i < names->len; i++) {
        const char *name = names->pdata[i];
        g_autoptr(GPtrArray) ports = ports_of(file, name);

        for (guint k = 0; k < ports->len; k++) {
            add_edge(edges, name, ports->pdata[k], true);
            add_edge_by_name(edges, ports->pdata[k]);
        }
        add_edge_by_name(edges, name);
        add_edge(edges, name, option(file, name, "vlan-raw-device"), false);
        add_edge(edges, option(file, name, "bond-master"), name, true);
        if (!interfaces_same(change->before, change->after, name)) {
            add_once(change->affected, name);
        }
    }
}

static void
add_dependents(GPtrArray *names, const GArray *edges)
{
    for (guint i = 0; i < names->len; i++) {
        for (guint k = 0; k < edges->len; k++) {
            const Edge *edge = &g_array_index(edges, Edge, k);

            if (strcmp(edge->lower, names->pdata[i]) == 0) {
                add_once(names, edge->upper);
            } else if (edge->is_port && strcmp(edge->upper, names->pdata[i]) == 0) {
                add_once(names, edge->lower);
            }
        }
    }
}

static bool
has_lower_in(GPtrArray *names, const GArray *edges, const char *name)
{
    for (guint i = 0; i < edges->len; i++) {
        const Edge *edge = &g_array_index(edges, Edge, i);

        if (strcmp(edge->upper, name) == 0 && q_strings_contain(names, edge->lower)) {
            return true;
        }
    }
    return false;
}

/* Empties @names. A cycle is broken at its last name. */
static GPtrArray *
lower_first(GPtrArray *names, const GArray *edges)
{
    GPtrArray *sorted = g_ptr_array_new_with_free_func(g_free);

    while (names->len > 0) {
        guint next = 0;

        while (next + 1 < names->len && has_lower_in(names, edges, names->pdata[next])) {
            next++;
        }
        g_ptr_array_add(sorted, g_ptr_array_steal_index(names, next));
    }
    return sorted;
}

static bool
is_started(const NetworkChange *change, const char *name)
{
    g_auto(GStrv) hotplug = interfaces_words(change->after, NULL, "allow-hotplug");

    if (!interfaces_has(change->after, name)) {
        return false;
    }
    if (interfaces_is_auto(change->after, name)) {
        return true;
    }
    if (g_strv_contains((const char *const *)hotplug, name)) {
        return network_state_device(change->state, name) != NULL;
    }
    return network_state_is_up(change->state, name) && !interfaces_is_auto(change->before, name);
}

NetworkChange *
network_change_new(const Interfaces *before, const Interfaces *after, JsonObject *state)
{
    NetworkChange *change = g_new(NetworkChange, 1);
    g_autoptr(GPtrArray) names = g_ptr_array_new_with_free_func(g_free);
    g_autoptr(GArray) edges = g_array_new(FALSE, FALSE, sizeof(Edge));

    *change = (NetworkChange){ before, after, state, names, g_ptr_array_new() };
    g_array_set_clear_func(edges, edge_clear);
    add_file(change, edges, after);
    add_file(change, edges, before);
    add_dependents(names, edges);
    change->affected = lower_first(names, edges);
    for (guint i = 0; i < change->affected->len; i++) {
        if (is_started(change, change->affected->pdata[i])) {
            g_ptr_array_add(change->up, change->affected->pdata[i]);
        }
    }
    return change;
}

void
network_change_free(NetworkChange *change)
{
    if (change != NULL) {
        g_ptr_array_unref(change->up);
        g_ptr_array_unref(change->affected);
        g_free(change);
    }
}

static bool
assigns(const Interfaces *file, const GPtrArray *names, const QIp *address)
{
    for (guint i = 0; i < names->len; i++) {
        g_auto(GStrv) words = interfaces_words(file, names->pdata[i], "address");
        QCidr cidr;

        for (char **word = words; *word != NULL; word++) {
            if (q_cidr_parse(*word, &cidr) && q_ip_compare(&cidr.address, address) == 0) {
                return true;
            }
        }
    }
    return false;
}

bool
network_change_removes(const NetworkChange *change, const QIp *address)
{
    for (guint i = 0; i < change->up->len; i++) {
        if (uses(change->after, change->up->pdata[i],
                 address->family == 4 ? INTERFACES_IPV4 : INTERFACES_IPV6, "dhcp")) {
            return false;
        }
    }
    return assigns(change->before, change->affected, address)
           && !assigns(change->after, change->up, address);
}

static bool
sets_mtu(const Interfaces *file, const GPtrArray *names, const char *name)
{
    bool set = option(file, name, "mtu") != NULL;

    for (guint i = 0; !set && i < names->len; i++) {
        g_autoptr(GPtrArray) ports = ports_of(file, names->pdata[i]);

        set = q_strings_contain(ports, name) && option(file, names->pdata[i], "mtu") != NULL;
    }
    return set;
}

bool
network_change_unsets_mtu(const NetworkChange *change, const char *name)
{
    return sets_mtu(change->before, change->affected, name)
           && !sets_mtu(change->after, change->affected, name);
}

static bool
check_addresses(const Interfaces *file, const char *name, JsonObject *device, GError **error)
{
    g_auto(GStrv) words = interfaces_words(file, name, "address");
    QCidr cidr;

    for (char **word = words; *word != NULL; word++) {
        if (q_cidr_parse(*word, &cidr)
            && uses(file, name, cidr.address.family == 4 ? INTERFACES_IPV4 : INTERFACES_IPV6,
                    "static")
            && !network_state_has_address(device, &cidr.address)) {
            return q_set_error(error, Q_ERROR_IO, "'%s' lacks the address %s", name, *word);
        }
    }
    return !uses(file, name, INTERFACES_IPV4, "dhcp") || network_state_has_address(device, NULL)
           || q_set_error(error, Q_ERROR_UNREACHABLE, "'%s' got no address from DHCP", name);
}

/* Its routes would lead into a port, which receives nothing. */
static bool
keeps_lease(const NetworkChange *change, const char *port, JsonObject *device)
{
    return uses(change->before, port, INTERFACES_IPV4, "dhcp")
           && !uses(change->after, port, INTERFACES_IPV4, "dhcp")
           && option(change->after, port, "address") == NULL
           && network_state_has_address(device, NULL);
}

static bool
check_ports(const NetworkChange *change, const char *name, JsonObject *now, GError **error)
{
    g_autoptr(GPtrArray) ports = ports_of(change->after, name);
    g_autoptr(GPtrArray) old_ports = ports_of(change->before, name);

    for (guint i = 0; i < ports->len; i++) {
        const char *port = ports->pdata[i];
        JsonObject *device = network_state_device(now, port);
        bool was_missing =
            q_strings_contain(old_ports, port) && network_state_device(change->state, port) == NULL;

        if (!was_missing
            && (device == NULL || strcmp(q_json_string(device, "master", ""), name) != 0)) {
            return q_set_error(error, Q_ERROR_IO, "'%s' is not a port of '%s'", port, name);
        }
        if (keeps_lease(change, port, device)) {
            return q_set_error(
                error, Q_ERROR_IO,
                "the port '%s' still has its address from DHCP; stop its DHCP client", port);
        }
    }
    return true;
}

bool
network_change_check(const NetworkChange *change, JsonObject *now, GError **error)
{
    if (network_state_is_up(change->state, "lo") && !network_state_is_up(now, "lo")) {
        return q_set_error(error, Q_ERROR_IO, "the loopback interface 'lo' is down");
    }
    for (guint i = 0; i < change->up->len; i++) {
        const char *name = change->up->pdata[i];
        const char *mtu = option(change->after, name, "mtu");
        JsonObject *device = network_state_device(now, name);

        if (device == NULL || !network_state_is_up(now, q_json_string(device, "ifname", ""))) {
            return q_set_error(error, Q_ERROR_IO, "'%s' did not come up", name);
        }
        /* A bridge or bond may override the MTU of its ports. */
        if (mtu != NULL && q_json_string(device, "master", NULL) == NULL
            && g_ascii_strtoll(mtu, NULL, 10) != q_json_int(device, "mtu", 0)) {
            return q_set_error(error, Q_ERROR_IO, "'%s' has the MTU %d instead of %s", name,
                               (int)q_json_int(device, "mtu", 0), mtu);
        }
        if (!check_addresses(change->after, name, device, error)
            || !check_ports(change, name, now, error)) {
            return false;
        }
    }
    return true;
}
