#include "host/lost_ports.h"
#include <string.h>
#include "base/property_string.h"
#include "sdn/core/name.h"

enum { DEPTH_MAX = 4, SAME_MAC_SCORE = 1000, ATTACHED_SCORE = 100 };

typedef struct {
    const Interfaces *file;
    const GArray *links;
    GHashTable *alt_names;
    GHashTable *used; /* the names that bridges, bonds and VLANs refer to */
    GPtrArray *lost;
} Search;

static void
lost_port_free(gpointer data)
{
    LostPort *port = data;

    g_free(port->bridge);
    g_free(port->name);
    g_free(port->new_name);
    g_free(port);
}

static const NetdevLink *
find_link(const Search *search, const char *name)
{
    for (guint i = 0; i < search->links->len; i++) {
        if (strcmp(g_array_index(search->links, NetdevLink, i).name, name) == 0) {
            return &g_array_index(search->links, NetdevLink, i);
        }
    }
    return NULL;
}

static const char *
option(const Search *search, const char *name, const char *key)
{
    return interfaces_has(search->file, name)
               ? interfaces_get(search->file, name, INTERFACES_IPV4, key)
               : NULL;
}

/* ------------------------------------------------------------------ what is missing */

/* Returns: (transfer full): the devices that @name is built from; patterns are left out */
static GPtrArray *
lower_devices(const Search *search, const char *name)
{
    static const char *const keys[] = { "bridge-ports", "bond-slaves", "slaves",
                                        "vlan-raw-device" };
    GPtrArray *lower = g_ptr_array_new_with_free_func(g_free);
    g_autoptr(GPtrArray) names = interfaces_names(search->file);

    for (size_t i = 0; i < G_N_ELEMENTS(keys); i++) {
        g_auto(GStrv) words = interfaces_words(search->file, name, keys[i]);

        for (char **word = words; *word != NULL && !q_is_word_of("none all regex glob", *word);
             word++) {
            g_ptr_array_add(lower, g_strdup(*word));
        }
    }
    for (guint i = 0; i < names->len; i++) {
        if (g_strcmp0(option(search, names->pdata[i], "bond-master"), name) == 0) {
            g_ptr_array_add(lower, g_strdup(names->pdata[i]));
        }
    }
    if (lower->len == 0 && q_matches(".+\\.\\d+", name)) {
        g_ptr_array_add(lower, g_strndup(name, strrchr(name, '.') - name));
    }
    return lower;
}

static bool
is_made_by_its_stanza(const Search *search, const char *name)
{
    const char *command = option(search, name, "pre-up");

    return option(search, name, "vxlan-id") != NULL || option(search, name, "link-type") != NULL
           || (command != NULL && strstr(command, " add ") != NULL);
}

static void
walk(Search *search, const char *bridge, const char *name, int depth)
{
    g_autoptr(GPtrArray) lower = lower_devices(search, name);
    bool is_new = g_hash_table_add(search->used, g_strdup(name));

    /* A bridge below another one has a walk of its own. */
    if (depth > DEPTH_MAX || (depth > 0 && option(search, name, "bridge-ports") != NULL)) {
        return;
    }
    for (guint i = 0; i < lower->len; i++) {
        walk(search, bridge, lower->pdata[i], depth + 1);
    }
    if (is_new && depth > 0 && lower->len == 0 && find_link(search, name) == NULL
        && !g_hash_table_contains(search->alt_names, name)
        && !is_made_by_its_stanza(search, name)) {
        LostPort *port = g_new0(LostPort, 1);

        *port = (LostPort){ g_strdup(bridge), g_strdup(name), NULL };
        g_ptr_array_add(search->lost, port);
    }
}

/* ------------------------------------------------------------------ what it is called now */

/* The console lists a new NIC with a manual stanza, so only one with an address is in use. */
static bool
is_spare_nic(const Search *search, const NetdevLink *link)
{
    static const uint8_t no_mac[sizeof link->mac];
    const char *method = interfaces_method(search->file, link->name, INTERFACES_IPV4);

    return !link->is_bridge && link->lower_index == 0 && !sdn_name_is_port(link->name)
           && memcmp(link->mac, no_mac, sizeof no_mac) != 0
           && !g_hash_table_contains(search->used, link->name)
           && (method == NULL || strcmp(method, "manual") == 0);
}

/* A new slot changes the middle of a name, and a new driver appends to it. The start counts double.
 */
static int
common_ends(const char *a, const char *b)
{
    size_t length_a = strlen(a), length_b = strlen(b), start = 0, end = 0;

    while (a[start] != '\0' && a[start] == b[start]) {
        start++;
    }
    while (start + end < MIN(length_a, length_b)
           && a[length_a - 1 - end] == b[length_b - 1 - end]) {
        end++;
    }
    return (int)(2 * start + end);
}

/* Returns: 0 if @link cannot be @port */
static int
score(const Search *search, const LostPort *port, const NetdevLink *link)
{
    const NetdevLink *bridge = port->bridge != NULL ? find_link(search, port->bridge) : NULL;
    const char *configured =
        port->bridge != NULL ? option(search, port->bridge, "hwaddress") : NULL;
    g_autofree char *address = g_ascii_strdown(configured != NULL ? configured : "", -1);
    g_autofree char *mac =
        g_strdup_printf("%02x:%02x:%02x:%02x:%02x:%02x", link->mac[0], link->mac[1], link->mac[2],
                        link->mac[3], link->mac[4], link->mac[5]);

    if (!is_spare_nic(search, link)
        || (link->master != 0 && (bridge == NULL || link->master != bridge->index))) {
        return 0;
    }
    /* `pvecm setup` gives the bridge the MAC address of its port. */
    return 1 + common_ends(port->name, link->name) + (link->master != 0 ? ATTACHED_SCORE : 0)
           + (g_str_has_suffix(address, mac) ? SAME_MAC_SCORE : 0);
}

/* Makes the best match that is left. The MAC address of a bridge with two lost ports fits both, so
 * the order of the ports must not decide. Returns: false if there is none */
static bool
match_one(Search *search)
{
    LostPort *best_port = NULL;
    const char *best_name = NULL;
    int best = 0;

    for (guint i = 0; i < search->lost->len; i++) {
        LostPort *port = search->lost->pdata[i];

        for (guint k = 0; port->new_name == NULL && k < search->links->len; k++) {
            const NetdevLink *link = &g_array_index(search->links, NetdevLink, k);
            int points = score(search, port, link);

            if (points > best) {
                best = points;
                best_port = port;
                best_name = link->name;
            }
        }
    }
    if (best_port != NULL) {
        best_port->new_name = g_strdup(best_name);
        g_hash_table_add(search->used, g_strdup(best_name));
    }
    return best_port != NULL;
}

GPtrArray *
lost_ports_find(const Interfaces *file, const GArray *links, GHashTable *alt_names)
{
    g_autoptr(GHashTable) used = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL);
    g_autoptr(GPtrArray) names = interfaces_names(file);
    Search search = { file, links, alt_names, used,
                      g_ptr_array_new_with_free_func(lost_port_free) };

    for (guint i = 0; i < names->len; i++) {
        const char *name = names->pdata[i];

        if (option(&search, name, "bridge-ports") != NULL
            && (interfaces_is_auto(file, name) || find_link(&search, name) != NULL)) {
            walk(&search, name, name, 0);
        }
    }
    for (guint i = 0; i < names->len; i++) {
        const char *name = names->pdata[i];

        if (q_matches("(en|eth|bond)[^:]*", name) && option(&search, name, "address") != NULL) {
            walk(&search, NULL, name, 1);
        }
    }
    while (match_one(&search)) {
    }
    /* Without a successor it may just be unplugged, and no VM depends on it. */
    for (guint i = search.lost->len; i-- > 0;) {
        const LostPort *port = search.lost->pdata[i];

        if (port->bridge == NULL && port->new_name == NULL) {
            g_ptr_array_remove_index(search.lost, i);
        }
    }
    return search.lost;
}
