#include "storage/node/reach.h"
#include <gio/gio.h>

bool
storage_reach(const char *host, uint16_t port, int wait_ms, GError **error)
{
    g_autoptr(GError) cause = NULL;
    g_autoptr(GSocketClient) client = g_socket_client_new();
    g_autoptr(GCancellable) deadline = g_cancellable_new();
    g_autoptr(GSocketConnectable) address = g_network_address_parse(host, port, &cause);

    if (address == NULL) {
        return q_wrap_error(error, cause, Q_ERROR_INVALID, "'%s' is not a server: %s", host,
                            cause->message);
    }
    g_socket_client_set_enable_proxy(client, FALSE);
    g_socket_client_set_timeout(client, MAX(1, wait_ms / 1000));
    g_autoptr(GSocketConnection) connection =
        g_socket_client_connect(client, address, deadline, &cause);
    if (connection == NULL) {
        return q_wrap_error(error, cause, Q_ERROR_UNREACHABLE, "connect %s:%u: %s",
                            g_network_address_get_hostname(G_NETWORK_ADDRESS(address)),
                            g_network_address_get_port(G_NETWORK_ADDRESS(address)), cause->message);
    }
    return true;
}
