#include "ops/network/probe.h"
#include <gio/gio.h>
#include <netinet/icmp6.h>
#include <netinet/ip_icmp.h>
#include <netinet/tcp.h>
#include <string.h>
#include "base/json_fields.h"
#include "sys/process.h"

enum { IP_MS = 10000, RESPONSE_US = 500000, ECHO_MIN_BYTES = 64, REPLY_BYTES = 128 };

bool
network_probe_ip(JsonObject *into, const char *key, const char *arguments, GError **error)
{
    g_autofree char *command = g_strconcat("ip -json ", arguments, NULL), *out = NULL;
    g_auto(GStrv) argv = g_strsplit(command, " ", -1);

    if (!q_run_ok((const char *const *)argv, &(QRunOptions){ .timeout_ms = IP_MS }, &out, error)) {
        return false;
    }
    g_autofree char *text = g_utf8_make_valid(*out != '\0' ? out : "[]", -1);
    g_autoptr(JsonNode) node = q_json_parse(text, -1, error);
    if (node == NULL) {
        return q_prefix_error(error, "output of '%s': ", command);
    }
    if (q_json_array(into, key) == NULL) {
        json_object_set_array_member(into, key, json_array_new());
    }
    JsonArray *rows = JSON_NODE_HOLDS_ARRAY(node) ? json_node_get_array(node) : NULL;
    for (guint i = 0; rows != NULL && i < json_array_get_length(rows); i++) {
        json_array_add_element(q_json_array(into, key), json_array_dup_element(rows, i));
    }
    return true;
}

GPtrArray *
network_probe_gateways(JsonObject *state)
{
    g_autoptr(GPtrArray) routes = q_json_objects(state, "routes");
    GPtrArray *hops = g_ptr_array_new();

    for (guint i = 0; i < routes->len; i++) {
        JsonObject *route = routes->pdata[i];

        if (strcmp(q_json_string(route, "dst", ""), "default") != 0
            || json_object_has_member(route, "table")) {
            continue;
        }
        if (json_object_has_member(route, "gateway")) {
            g_ptr_array_add(hops, route);
        }
        g_ptr_array_extend_and_steal(hops, q_json_objects(route, "nexthops"));
    }
    return hops;
}

/* Returns: (nullable): a non-blocking socket */
static GSocket *
connect_to(const char *address, uint16_t port, int type, int protocol, uint32_t mark)
{
    g_autoptr(GSocketAddress) to = g_inet_socket_address_new_from_string(address, port);
    int fd = to != NULL
                 ? socket((int)g_socket_address_get_family(to), type | SOCK_CLOEXEC, protocol)
                 : -1;
    g_autoptr(GSocket) connection = fd >= 0 ? g_socket_new_from_fd(fd, NULL) : NULL;
    g_autoptr(GError) error = NULL;

    if (connection == NULL) {
        return NULL;
    }
    if (mark != 0) {
        g_socket_set_option(connection, SOL_SOCKET, SO_MARK, (int)mark, NULL);
    }
    g_socket_set_blocking(connection, FALSE);
    bool connected =
        g_socket_connect(connection, to, NULL, &error)
        || (error->code == G_IO_ERROR_PENDING
            && g_socket_condition_timed_wait(connection, G_IO_OUT, RESPONSE_US, NULL, NULL)
            && g_socket_check_connect_result(connection, NULL));
    return connected ? g_steal_pointer(&connection) : NULL;
}

/* Sends one ICMP echo request. The header is the same in both families, and the payload is zero. */
static bool
echoes(const char *address, size_t size_bytes)
{
    bool six = strchr(address, ':') != NULL;
    g_autoptr(GSocket) raw =
        connect_to(address, 0, SOCK_RAW, six ? IPPROTO_ICMPV6 : IPPROTO_ICMP, 0);
    g_autofree struct icmphdr *request = g_malloc0(size_bytes);
    uint16_t id = (uint16_t)g_random_int_range(1, INT16_MAX); /* the checksum needs no carry */
    int64_t deadline_us = g_get_monotonic_time() + RESPONSE_US, left_us;

    request->type = six ? ICMP6_ECHO_REQUEST : ICMP_ECHO;
    request->un.echo.id = g_htons(id);
    request->checksum = six ? 0 : g_htons((uint16_t) ~((ICMP_ECHO << 8) + id));
    if (raw == NULL || g_socket_send(raw, (char *)request, size_bytes, NULL, NULL) < 0) {
        return false;
    }
    while ((left_us = deadline_us - g_get_monotonic_time()) > 0
           && g_socket_condition_timed_wait(raw, G_IO_IN, left_us, NULL, NULL)) {
        char packet[REPLY_BYTES] = { 0 };
        struct icmphdr reply;

        g_socket_receive(raw, packet, sizeof packet, NULL, NULL);
        memcpy(&reply, packet + (six ? 0 : (packet[0] & 0xf) * 4),
               sizeof reply); /* IPv4's header */
        if (reply.type == (six ? ICMP6_ECHO_REPLY : ICMP_ECHOREPLY)
            && reply.un.echo.id == request->un.echo.id) {
            return true;
        }
    }
    return false;
}

/* With an MTU that the switch does not carry, a connection opens and then hangs. An echo of the
 * size that both ends have agreed on shows that. */
NetworkServerLevel
network_probe_server(const char *address, uint16_t port, uint32_t mark)
{
    g_autoptr(GSocket) connection = connect_to(address, port, SOCK_STREAM, 0, mark);
    int segment_bytes = 0;

    if (connection == NULL) {
        return SERVER_UNREACHABLE;
    }
    g_socket_get_option(connection, IPPROTO_TCP, TCP_MAXSEG, &segment_bytes, NULL);
    return echoes(address, (size_t)segment_bytes + sizeof(struct tcphdr)) ? SERVER_ECHOES_FULL_SIZE
                                                                          : SERVER_CONNECTS;
}

/* For a gateway that ignores echo requests: whether it responds to a new ARP or NDP request. */
static bool
resolves(const char *address, const char *scoped)
{
    g_autofree char *show = g_strdup_printf("neighbor show to %s nud reachable", address);
    const char *flush[] = { "ip", "neighbor", "flush", "to", address, NULL };
    g_autoptr(JsonObject) found = json_object_new();

    q_run_ok(flush, &(QRunOptions){ .timeout_ms = IP_MS }, NULL, NULL);
    return echoes(scoped, ECHO_MIN_BYTES)
           || (network_probe_ip(found, "rows", show, NULL)
               && json_array_get_length(q_json_array(found, "rows")) > 0);
}

NetworkGatewayLevel
network_probe_gateway(const char *address)
{
    g_autoptr(JsonObject) state = json_object_new();

    network_probe_ip(state, "routes", NETWORK_DEFAULT_ROUTES, NULL);
    g_autoptr(GPtrArray) hops = network_probe_gateways(state);
    for (guint i = 0; i < hops->len; i++) {
        if (strcmp(q_json_string(hops->pdata[i], "gateway", ""), address) != 0) {
            continue;
        }
        g_autofree char *scoped =
            g_str_has_prefix(address, "fe80:")
                ? g_strconcat(address, "%", q_json_string(hops->pdata[i], "dev", ""), NULL)
                : g_strdup(address);
        if (echoes(scoped, ECHO_MIN_BYTES)) {
            return GATEWAY_ECHOES;
        }
        return resolves(address, scoped) ? GATEWAY_RESOLVES : GATEWAY_ROUTED;
    }
    return GATEWAY_UNUSED;
}

NetworkGatewayLevel
network_probe_host(const char *address)
{
    g_autofree char *arguments = g_strconcat("route get ", address, NULL);
    g_autoptr(JsonObject) state = json_object_new();

    if (echoes(address, ECHO_MIN_BYTES)) {
        return GATEWAY_ECHOES;
    }
    network_probe_ip(state, "routes", arguments, NULL);
    g_autoptr(GPtrArray) routes = q_json_objects(state, "routes");
    if (routes->len == 0) {
        return GATEWAY_UNUSED;
    }
    if (json_object_has_member(routes->pdata[0], "gateway")
        || json_object_has_member(routes->pdata[0], "via")) {
        return GATEWAY_ROUTED;
    }
    return resolves(address, address) ? GATEWAY_RESOLVES : GATEWAY_UNUSED;
}
