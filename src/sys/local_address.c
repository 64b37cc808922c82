#include "sys/local_address.h"
#include <ifaddrs.h>
#include <netdb.h>
#include "base/ip.h"
#include "sys/process.h"

static char *
address_text(const struct sockaddr *address)
{
    char text[NI_MAXHOST];
    socklen_t length =
        address->sa_family == AF_INET ? sizeof(struct sockaddr_in) : sizeof(struct sockaddr_in6);

    return getnameinfo(address, length, text, sizeof text, NULL, 0, NI_NUMERICHOST) == 0
               ? g_strdup(text)
               : NULL;
}

char *
q_local_address(const char *network, GError **error)
{
    QCidr prefix;
    struct ifaddrs *all = NULL;
    char *found = NULL;

    if (!q_cidr_parse(network, &prefix)) {
        q_set_error(error, Q_ERROR_INVALID, "'%s' is not a network", network);
        return NULL;
    }
    getifaddrs(&all);
    for (struct ifaddrs *one = all; one != NULL && found == NULL; one = one->ifa_next) {
        bool inet =
            one->ifa_addr != NULL
            && (one->ifa_addr->sa_family == AF_INET || one->ifa_addr->sa_family == AF_INET6);
        g_autofree char *text = inet ? address_text(one->ifa_addr) : NULL;
        QIp address;

        if (text != NULL && q_ip_parse(text, &address) && q_cidr_contains(&prefix, &address)) {
            found = g_steal_pointer(&text);
        }
    }
    freeifaddrs(all);
    if (found == NULL) {
        g_autofree char *node = q_node_name();

        q_set_error(error, Q_ERROR_INVALID, "node '%s' has no address in network %s", node,
                    network);
    }
    return found;
}
