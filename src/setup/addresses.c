#include "setup/addresses.h"
#include <string.h>
#include "base/json_fields.h"

static GArray *
list_addresses(JsonObject *state)
{
    GArray *addresses = g_array_new(FALSE, FALSE, sizeof(SetupAddress));
    g_autoptr(GPtrArray) devices = q_json_objects(state, "devices");

    for (guint i = 0; i < devices->len; i++) {
        g_autoptr(GPtrArray) rows = q_json_objects(devices->pdata[i], "addr_info");

        for (guint k = 0; k < rows->len; k++) {
            JsonObject *row = rows->pdata[k];
            SetupAddress address = { .text = q_json_string(row, "local", ""),
                                     .device = q_json_string(devices->pdata[i], "ifname", ""),
                                     .cidr.length = (uint8_t)q_json_int(row, "prefixlen", 0),
                                     .is_dynamic = q_json_bool(row, "dynamic", false) };

            if (strcmp(q_json_string(row, "scope", ""), "global") == 0
                && !q_json_bool(row, "temporary", false)
                && !g_str_has_prefix(address.text, "169.254.") /* dhcpcd without a lease */
                && q_ip_parse(address.text, &address.cidr.address)) {
                g_array_append_val(addresses, address);
            }
        }
    }
    return addresses;
}

SetupAddress
setup_address_find(JsonObject *state, const char *text)
{
    g_autoptr(GArray) addresses = list_addresses(state);
    QIp ip;

    for (guint i = 0; text != NULL && q_ip_parse(text, &ip) && i < addresses->len; i++) {
        SetupAddress address = g_array_index(addresses, SetupAddress, i);

        if (q_ip_compare(&address.cidr.address, &ip) == 0) {
            return address;
        }
    }
    return (SetupAddress){ 0 };
}

static bool
has_default_route(JsonObject *state, const char *device)
{
    g_autoptr(GPtrArray) routes = q_json_objects(state, "routes");

    for (guint i = 0; i < routes->len; i++) {
        if (strcmp(q_json_string(routes->pdata[i], "dst", ""), "default") == 0
            && strcmp(q_json_string(routes->pdata[i], "dev", ""), device) == 0) {
            return true;
        }
    }
    return false;
}

SetupAddress
setup_address_choose(JsonObject *state, const char *resolved, const char *peer)
{
    g_autoptr(GArray) addresses = list_addresses(state);
    SetupAddress best = { 0 };
    int best_rank = -1;
    QIp ip;
    bool has_peer = peer != NULL && q_ip_parse(peer, &ip);

    for (guint i = 0; i < addresses->len; i++) {
        SetupAddress address = g_array_index(addresses, SetupAddress, i);
        const bool merits[] = { g_strcmp0(address.text, resolved) == 0,
                                has_peer && q_cidr_contains(&address.cidr, &ip),
                                address.cidr.address.family == (has_peer ? ip.family : 4),
                                strcmp(address.device, SETUP_BRIDGE) == 0,
                                has_default_route(state, address.device) };
        int rank = 0;

        for (size_t k = 0; k < G_N_ELEMENTS(merits); k++) {
            rank = 2 * rank + merits[k];
        }
        if (rank > best_rank) {
            best = address;
            best_rank = rank;
        }
    }
    return best;
}

GArray *
setup_address_others(JsonObject *state, const SetupAddress *first)
{
    GArray *addresses = list_addresses(state);

    for (guint i = addresses->len; i > 0; i--) {
        const SetupAddress *address = &g_array_index(addresses, SetupAddress, i - 1);
        JsonObject *device = network_state_device(state, address->device);

        if (first->text == NULL || strcmp(address->device, first->device) == 0
            || q_cidr_overlaps(&address->cidr, &first->cidr)
            || strcmp(q_json_string(device, "link_type", ""), "ether") != 0
            || strstr(q_json_string(device, "operstate", ""), "DOWN") != NULL) {
            g_array_remove_index(addresses, i - 1);
        }
    }
    return addresses;
}
