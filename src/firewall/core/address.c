#include "firewall/core/address.h"
#include <arpa/inet.h>
#include <string.h>

static bool
parse_address(const char *text, size_t length, FwAddress *address)
{
    char copy[INET6_ADDRSTRLEN];
    FwAddress parsed = { .family = memchr(text, ':', length) != NULL ? 6 : 4 };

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
fw_address_parse(const char *text, FwAddress *address)
{
    return parse_address(text, strlen(text), address);
}

const char *
fw_address_text(const FwAddress *address, char buffer[FW_ADDRESS_TEXT_MAX])
{
    buffer[0] = '\0';
    if (address->family != 0) {
        inet_ntop(address->family == 6 ? AF_INET6 : AF_INET, address->bytes, buffer,
                  FW_ADDRESS_TEXT_MAX);
    }
    return buffer;
}

int
fw_address_compare(const FwAddress *a, const FwAddress *b)
{
    return memcmp(a, b, sizeof *a);
}

int
fw_address_bits(const FwAddress *address)
{
    return address->family == 6 ? 128 : 32;
}

bool
fw_prefix_parse(const char *text, FwPrefix *prefix)
{
    size_t end = strcspn(text, "/");
    FwAddress address;

    if (!parse_address(text, end, &address)) {
        return false;
    }
    guint64 length = fw_address_bits(&address);
    if (text[end] == '/'
        && !g_ascii_string_to_unsigned(text + end + 1, 10, 0, length, &length, NULL)) {
        return false;
    }
    *prefix = (FwPrefix){ address, (uint8_t)length };
    return true;
}

const char *
fw_prefix_text(const FwPrefix *prefix, char buffer[FW_ADDRESS_TEXT_MAX])
{
    size_t used = strlen(fw_address_text(&prefix->address, buffer));

    if (used > 0 && prefix->length < fw_address_bits(&prefix->address)) {
        g_snprintf(buffer + used, FW_ADDRESS_TEXT_MAX - used, "/%d", prefix->length);
    }
    return buffer;
}

FwPrefix
fw_prefix_of(const FwAddress *address)
{
    return (FwPrefix){ *address, (uint8_t)fw_address_bits(address) };
}

static FwAddress
with_host_bits(const FwPrefix *prefix, bool set)
{
    FwAddress address = prefix->address;
    int size = fw_address_bits(&address) / 8;

    for (int i = prefix->length / 8; i < size; i++) {
        uint8_t host = i == prefix->length / 8 ? 0xff >> (prefix->length % 8) : 0xff;
        address.bytes[i] = set ? address.bytes[i] | host : address.bytes[i] & ~host;
    }
    return address;
}

FwPrefix
fw_prefix_network(const FwPrefix *prefix)
{
    return (FwPrefix){ with_host_bits(prefix, false), prefix->length };
}

FwAddress
fw_prefix_last(const FwPrefix *prefix)
{
    return with_host_bits(prefix, true);
}

bool
fw_prefix_contains(const FwPrefix *prefix, const FwAddress *address)
{
    int whole = prefix->length / 8, rest = prefix->length % 8;

    return address->family != 0 && prefix->address.family == address->family
           && memcmp(prefix->address.bytes, address->bytes, whole) == 0
           && (rest == 0
               || (prefix->address.bytes[whole] ^ address->bytes[whole]) >> (8 - rest) == 0);
}

int
fw_prefix_compare(const FwPrefix *a, const FwPrefix *b)
{
    return memcmp(a, b, sizeof *a);
}

bool
fw_range_parse(const char *text, FwAddress *first, FwAddress *last)
{
    size_t dash = strcspn(text, "-");

    return text[dash] == '-' && parse_address(text, dash, first)
           && fw_address_parse(text + dash + 1, last) && first->family == last->family
           && fw_address_compare(first, last) <= 0;
}

GArray *
fw_prefixes_new(void)
{
    return g_array_new(FALSE, FALSE, sizeof(FwPrefix));
}

/* Appends the part of @block that lies between @first and @last. */
static void
add_range(GArray *prefixes, FwPrefix block, const FwAddress *first, const FwAddress *last)
{
    FwAddress end = fw_prefix_last(&block);

    if (fw_address_compare(&end, first) < 0 || fw_address_compare(&block.address, last) > 0) {
        return;
    }
    if (fw_address_compare(&block.address, first) >= 0 && fw_address_compare(&end, last) <= 0) {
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
    FwPrefix prefix;
    FwAddress first, last;

    if (fw_prefix_parse(text, &prefix)) {
        prefix = fw_prefix_network(&prefix);
        g_array_append_val(prefixes, prefix);
        return true;
    }
    if (!fw_range_parse(text, &first, &last)) {
        return false;
    }
    add_range(prefixes, (FwPrefix){ .address.family = first.family }, &first, &last);
    return true;
}

bool
fw_prefixes_contain(const GArray *prefixes, const FwAddress *address)
{
    guint low = 0, high = prefixes->len;

    while (low < high) {
        guint middle = low + (high - low) / 2;
        if (fw_address_compare(&g_array_index(prefixes, FwPrefix, middle).address, address) <= 0) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low > 0 && fw_prefix_contains(&g_array_index(prefixes, FwPrefix, low - 1), address);
}
