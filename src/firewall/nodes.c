#include "firewall/nodes.h"
#include <string.h>
#include "firewall/facts.h"
#include "netdev/name.h"

/* Together they fit into a status key. Only a name of up to 8 characters can be that of a vnet. */
enum { INTERFACES_MAX = 1200, ADDRESSES_MAX = 300, VNET_NAME_MAX = 8 };

char *
fw_inventory_text(GError **error)
{
    g_autoptr(GArray) links = netdev_links_read(error);
    g_autoptr(GArray) own = links != NULL ? fw_own_addresses(error) : NULL;

    if (own == NULL) {
        return NULL;
    }
    g_autoptr(JsonObject) root = json_object_new();
    JsonArray *names = json_array_new(), *addresses = json_array_new();

    for (guint i = 0; i < links->len && json_array_get_length(names) < INTERFACES_MAX; i++) {
        const NetdevLink *link = &g_array_index(links, NetdevLink, i);

        if (strlen(link->name) <= VNET_NAME_MAX && g_str_is_ascii(link->name)
            && netdev_owner(link) == SDN_DEVICE_FOREIGN) {
            json_array_add_string_element(names, link->name);
        }
    }
    for (guint i = 0; i < own->len && json_array_get_length(addresses) < ADDRESSES_MAX; i++) {
        const FwOwnAddress *address = &g_array_index(own, FwOwnAddress, i);
        NetdevLink link;

        /* A gateway's address is the same on every node, and a zone's manager chooses it. */
        if (!netdev_link_get(address->interface, &link)
            || netdev_owner(&link) == SDN_DEVICE_FOREIGN) {
            json_array_add_string_element(addresses, Q_CIDR_TEXT(&address->cidr));
        }
    }
    json_object_set_array_member(root, "interfaces", names);
    json_object_set_array_member(root, "addresses", addresses);
    return q_json_object_text(root, Q_JSON_COMPACT);
}

/* Returns: (transfer full) (nullable) */
static char **
read_list(CfsClient *cfs, const char *node, const char *member)
{
    g_autofree char *text = cfs_status_get(cfs, node, FW_INVENTORY_KEY, NULL);
    g_autoptr(JsonObject) root = text != NULL ? q_json_parse_object(text, -1, NULL) : NULL;
    JsonArray *list = root != NULL ? q_json_array(root, member) : NULL;
    g_autoptr(GStrvBuilder) words = g_strv_builder_new();

    for (guint i = 0; list != NULL && i < json_array_get_length(list); i++) {
        JsonNode *word = json_array_get_element(list, i);

        if (JSON_NODE_HOLDS_VALUE(word) && json_node_get_string(word) != NULL) {
            g_strv_builder_add(words, json_node_get_string(word));
        }
    }
    return list != NULL ? g_strv_builder_end(words) : NULL;
}

bool
fw_node_has_interface(CfsClient *cfs, const char *node, const char *name)
{
    g_auto(GStrv) names = read_list(cfs, node, "interfaces");

    return names != NULL && g_strv_contains((const char *const *)names, name);
}

GArray *
fw_node_addresses(CfsClient *cfs, const char *node)
{
    g_auto(GStrv) texts = read_list(cfs, node, "addresses");
    GArray *addresses = texts != NULL ? fw_prefixes_new() : NULL;

    for (char **text = texts; text != NULL && *text != NULL; text++) {
        QCidr address;

        if (q_cidr_parse(*text, &address)) {
            g_array_append_val(addresses, address);
        }
    }
    return addresses;
}
