#include "network/core/state.h"
#include <string.h>
#include "base/json_fields.h"

static bool
lists(JsonObject *object, const char *key, const char *word)
{
    JsonArray *array = object != NULL ? q_json_array(object, key) : NULL;

    for (guint i = 0; array != NULL && i < json_array_get_length(array); i++) {
        if (g_strcmp0(q_json_string_at(array, i), word) == 0) {
            return true;
        }
    }
    return false;
}

static bool
equals(JsonObject *object, const char *key, const char *value)
{
    return strcmp(q_json_string(object, key, ""), value) == 0;
}

JsonObject *
network_state_device(JsonObject *state, const char *name)
{
    g_autoptr(GPtrArray) devices = q_json_objects(state, "devices");
    g_autofree char *base = g_strndup(name, strcspn(name, ":"));

    for (guint i = 0; i < devices->len; i++) {
        if (equals(devices->pdata[i], "ifname", base)
            || lists(devices->pdata[i], "altnames", base)) {
            return devices->pdata[i];
        }
    }
    return NULL;
}

bool
network_state_is_up(JsonObject *state, const char *name)
{
    JsonObject *device = network_state_device(state, name);
    g_autoptr(GPtrArray) addresses = q_json_objects(device, "addr_info");
    bool exists = strchr(name, ':') == NULL;

    for (guint i = 0; i < addresses->len; i++) {
        exists |= equals(addresses->pdata[i], "label", name);
    }
    return exists && lists(device, "flags", "UP");
}

bool
network_state_has_address(JsonObject *device, const QIp *address)
{
    g_autoptr(GPtrArray) rows = q_json_objects(device, "addr_info");

    for (guint i = 0; i < rows->len; i++) {
        const char *text = q_json_string(rows->pdata[i], "local", "");
        QIp own;

        if (q_ip_parse(text, &own)
            && (address != NULL ? q_ip_compare(&own, address) == 0
                                : own.family == 4 && !g_str_has_prefix(text, "169.254."))) {
            return true;
        }
    }
    return false;
}

/* The static addresses of @name, as arguments of `ip address`. */
static GPtrArray *
addresses_of(JsonObject *state, const char *name)
{
    g_autoptr(GPtrArray) rows = q_json_objects(network_state_device(state, name), "addr_info");
    GPtrArray *all = g_ptr_array_new_with_free_func(g_free);

    for (guint i = 0; i < rows->len; i++) {
        JsonObject *row = rows->pdata[i];
        const char *peer = q_json_string(row, "address", "");

        if (equals(row, "scope", "global") && !q_json_bool(row, "dynamic", false)) {
            g_ptr_array_add(all,
                            g_strdup_printf("%s%s%s/%d dev %s", q_json_string(row, "local", ""),
                                            *peer != '\0' ? " peer " : "", peer,
                                            (int)q_json_int(row, "prefixlen", 0), name));
        }
    }
    return all;
}

/* The static routes over @name, as arguments of `ip route`. No protocol means "boot". */
static GPtrArray *
routes_of(JsonObject *state, const char *name)
{
    g_autoptr(GPtrArray) rows = q_json_objects(state, "routes");
    GPtrArray *all = g_ptr_array_new_with_free_func(g_free);

    for (guint i = 0; i < rows->len; i++) {
        JsonObject *row = rows->pdata[i];
        const char *gateway = q_json_string(row, "gateway", "");

        if (equals(row, "dev", name) && equals(row, "type", "")
            && (equals(row, "protocol", "") || equals(row, "protocol", "kernel"))) {
            g_ptr_array_add(all, g_strdup_printf("%s%s%s dev %s table %s metric %u%s",
                                                 q_json_string(row, "dst", ""),
                                                 *gateway != '\0' ? " via " : "", gateway, name,
                                                 q_json_string(row, "table", "main"),
                                                 (unsigned)q_json_int(row, "metric", 0),
                                                 lists(row, "flags", "onlink") ? " onlink" : ""));
        }
    }
    return all;
}

/* Appends @command for each item of @name that the state @in has and @not_in (nullable) lacks. */
static void
put_difference(GString *out, const char *command,
               GPtrArray *(*items_of)(JsonObject *, const char *), const char *name, JsonObject *in,
               JsonObject *not_in)
{
    g_autoptr(GPtrArray) items = items_of(in, name);
    g_autoptr(GPtrArray) known = items_of(not_in, name);

    for (guint i = 0; i < items->len; i++) {
        if (!g_ptr_array_find_with_equal_func(known, items->pdata[i], g_str_equal, NULL)) {
            g_string_append_printf(out, "%s %s\n", command, (char *)items->pdata[i]);
            g_ptr_array_add(known, g_strdup(items->pdata[i]));
        }
    }
}

static void
put_mtu(GString *out, const char *name, JsonObject *was, JsonObject *is)
{
    if (q_json_int(was, "mtu", 0) != q_json_int(is, "mtu", 0)) {
        g_string_append_printf(out, "link set dev %s mtu %d\n", name,
                               (int)q_json_int(was, "mtu", 0));
    }
}

/* (nullable): how the kernel generates the IPv6 link-local address of @device */
static const char *
ipv6_mode(JsonObject *state, JsonObject *device)
{
    g_autoptr(GPtrArray) links = q_json_objects(state, "links");

    for (guint i = 0; i < links->len; i++) {
        if (equals(links->pdata[i], "ifname", q_json_string(device, "ifname", ""))) {
            return q_json_string(links->pdata[i], "inet6_addr_gen_mode", NULL);
        }
    }
    return NULL;
}

char *
network_state_removals(JsonObject *before, JsonObject *now, const GPtrArray *names, bool flush)
{
    GString *out = g_string_new(NULL);

    for (guint i = 0; i < names->len; i++) {
        const char *name = names->pdata[i];
        JsonObject *was = network_state_device(before, name), *is = network_state_device(now, name);

        if (is == NULL || strchr(name, ':') != NULL) {
            continue;
        }
        if (was == NULL) {
            g_string_append_printf(out, "link delete dev %s\n", name);
            continue;
        }
        if (!equals(is, "master", "") && !equals(is, "master", q_json_string(was, "master", ""))) {
            g_string_append_printf(out, "link set dev %s nomaster\n", name);
        }
        put_mtu(out, name, was, is);
        const char *mode = ipv6_mode(before, was); /* bridge-utils leaves "none" on a former port */
        if (mode != NULL && g_strcmp0(mode, ipv6_mode(now, is)) != 0) {
            g_string_append_printf(out, "link set dev %s addrgenmode %s\n", name, mode);
        }
        put_difference(out, "route delete", routes_of, name, now, flush ? NULL : before);
        put_difference(out, "address delete", addresses_of, name, now, flush ? NULL : before);
    }
    return g_string_free(out, FALSE);
}

char *
network_state_additions(JsonObject *before, JsonObject *now, const GPtrArray *names)
{
    GString *out = g_string_new(NULL);

    for (guint i = 0; i < names->len; i++) {
        const char *name = names->pdata[i];
        JsonObject *was = network_state_device(before, name), *is = network_state_device(now, name);

        if (is == NULL || was == NULL || strchr(name, ':') != NULL) {
            continue;
        }
        if (!equals(was, "master", "") && equals(is, "master", "")) {
            g_string_append_printf(out, "link set dev %s master %s\n", name,
                                   q_json_string(was, "master", ""));
        }
        put_mtu(out, name, was, is);
        if (lists(was, "flags", "UP") && !lists(is, "flags", "UP")) {
            g_string_append_printf(out, "link set dev %s up\n", name);
        }
        put_difference(out, "address add", addresses_of, name, before, now);
        put_difference(out, "route add", routes_of, name, before, now);
    }
    return g_string_free(out, FALSE);
}
