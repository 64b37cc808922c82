#include "base/ip.h"
#include <arpa/inet.h>
#include <string.h>

static bool
parse_address(const char *text, size_t length, QIp *address)
{
    char copy[INET6_ADDRSTRLEN];
    QIp parsed = { .family = memchr(text, ':', length) != NULL ? 6 : 4 };

    if (length >= sizeof copy) {
        return false;
    }
    memcpy(copy, text, length);
    copy[length] = '\0';
    if (inet_pton(parsed.family == 6 ? AF_INET6 : AF_INET, copy, parsed.bytes) != 1) {
        return false;
    }
    *address = parsed;
    return true;
}

bool
q_ip_parse(const char *text, QIp *address)
{
    return parse_address(text, strlen(text), address);
}

const char *
q_ip_text(const QIp *address, char buffer[Q_IP_TEXT_MAX])
{
    buffer[0] = '\0';
    if (address->family != 0) {
        inet_ntop(address->family == 6 ? AF_INET6 : AF_INET, address->bytes, buffer, Q_IP_TEXT_MAX);
    }
    return buffer;
}

int
q_ip_compare(const QIp *a, const QIp *b)
{
    return memcmp(a, b, sizeof *a);
}

int
q_ip_bits(const QIp *address)
{
    return address->family == 6 ? 128 : 32;
}

bool
q_cidr_parse(const char *text, QCidr *prefix)
{
    size_t end = strcspn(text, "/");
    QIp address;

    if (!parse_address(text, end, &address)) {
        return false;
    }
    guint64 length = q_ip_bits(&address);
    if (text[end] == '/'
        && !g_ascii_string_to_unsigned(text + end + 1, 10, 0, length, &length, NULL)) {
        return false;
    }
    *prefix = (QCidr){ address, (uint8_t)length };
    return true;
}

const char *
q_cidr_text(const QCidr *prefix, char buffer[Q_IP_TEXT_MAX])
{
    size_t used = strlen(q_ip_text(&prefix->address, buffer));

    if (used > 0 && prefix->length < q_ip_bits(&prefix->address)) {
        g_snprintf(buffer + used, Q_IP_TEXT_MAX - used, "/%d", prefix->length);
    }
    return buffer;
}

QCidr
q_cidr_of(const QIp *address)
{
    return (QCidr){ *address, (uint8_t)q_ip_bits(address) };
}

static QIp
with_host_bits(const QCidr *prefix, bool set)
{
    QIp address = prefix->address;
    int size = q_ip_bits(&address) / 8;

    for (int i = prefix->length / 8; i < size; i++) {
        uint8_t host = i == prefix->length / 8 ? 0xff >> (prefix->length % 8) : 0xff;
        address.bytes[i] = set ? address.bytes[i] | host : address.bytes[i] & ~host;
    }
    return address;
}

QCidr
q_cidr_network(const QCidr *prefix)
{
    return (QCidr){ with_host_bits(prefix, false), prefix->length };
}

QIp
q_cidr_last(const QCidr *prefix)
{
    return with_host_bits(prefix, true);
}

bool
q_cidr_contains(const QCidr *prefix, const QIp *address)
{
    int whole = prefix->length / 8, rest = prefix->length % 8;

    return address->family != 0 && prefix->address.family == address->family
           && memcmp(prefix->address.bytes, address->bytes, whole) == 0
           && (rest == 0
               || (prefix->address.bytes[whole] ^ address->bytes[whole]) >> (8 - rest) == 0);
}

int
q_cidr_compare(const QCidr *a, const QCidr *b)
{
    return memcmp(a, b, sizeof *a);
}

bool
q_cidr_overlaps(const QCidr *a, const QCidr *b)
{
    return q_cidr_contains(a, &b->address) || q_cidr_contains(b, &a->address);
}

bool
q_ip_increment(QIp *address)
{
    for (int i = q_ip_bits(address) / 8; i-- > 0;) {
        if (++address->bytes[i] != 0) {
            return true;
        }
    }
    return false;
}
