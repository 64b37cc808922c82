#include "firewall/core/address.h"
#include <string.h>

bool
fw_range_parse(const char *text, QIp *first, QIp *last)
{
    size_t dash = strcspn(text, "-");
    g_autofree char *low = g_strndup(text, dash);

    return text[dash] == '-' && q_ip_parse(low, first) && q_ip_parse(text + dash + 1, last)
           && first->family == last->family && q_ip_compare(first, last) <= 0;
}

void
fw_append_number(GString *text, uint32_t number)
{
    if (number >= 10) {
        fw_append_number(text, number / 10);
    }
    g_string_append_c(text, (char)('0' + number % 10));
}

void
fw_append_ip(GString *text, const QIp *address)
{
    if (address->family != 4) {
        g_string_append(text, Q_IP_TEXT(address));
        return;
    }
    fw_append_number(text, address->bytes[0]);
    for (int i = 1; i < 4; i++) {
        fw_append_number(g_string_append_c(text, '.'), address->bytes[i]);
    }
}

void
fw_append_cidr(GString *text, const QCidr *prefix)
{
    fw_append_ip(text, &prefix->address);
    if (prefix->length < q_ip_bits(&prefix->address)) {
        fw_append_number(g_string_append_c(text, '/'), prefix->length);
    }
}

GArray *
fw_prefixes_new(void)
{
    return g_array_new(FALSE, FALSE, sizeof(QCidr));
}

/* Appends the part of @block that lies between @first and @last. */
static void
add_range(GArray *prefixes, QCidr block, const QIp *first, const QIp *last)
{
    QIp end = q_cidr_last(&block);

    if (q_ip_compare(&end, first) < 0 || q_ip_compare(&block.address, last) > 0) {
        return;
    }
    if (q_ip_compare(&block.address, first) >= 0 && q_ip_compare(&end, last) <= 0) {
        g_array_append_val(prefixes, block);
        return;
    }
    int bit = block.length++;
    add_range(prefixes, block, first, last);
    block.address.bytes[bit / 8] |= 0x80 >> (bit % 8);
    add_range(prefixes, block, first, last);
}

bool
fw_prefixes_add(GArray *prefixes, const char *text)
{
    QCidr prefix;
    QIp first, last;

    if (q_cidr_parse(text, &prefix)) {
        prefix = q_cidr_network(&prefix);
        g_array_append_val(prefixes, prefix);
        return true;
    }
    if (!fw_range_parse(text, &first, &last)) {
        return false;
    }
    add_range(prefixes, (QCidr){ .address.family = first.family }, &first, &last);
    return true;
}

bool
fw_prefixes_contain(const GArray *prefixes, const QIp *address)
{
    guint low = 0, high = prefixes->len;

    while (low < high) {
        guint middle = low + (high - low) / 2;
        if (q_ip_compare(&g_array_index(prefixes, QCidr, middle).address, address) <= 0) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low > 0 && q_cidr_contains(&g_array_index(prefixes, QCidr, low - 1), address);
}
