#include "firewall/core/names.h"
#include <string.h>
#include "base/text_lines.h"

struct FwNames {
    char *protocols_text, *services_text; /* the keys point into these */
    GHashTable *protocols, *services;     /* name -> number + 1 */
};

/* Known even without netbase, so that a missing /etc/protocols cannot break common rules. */
static const char common_protocols[] = "icmp 1\nigmp 2\ntcp 6\nudp 17\ndccp 33\ngre 47\nesp 50\n"
                                       "ah 51\nicmpv6 58 ipv6-icmp\nsctp 132\nudplite 136\n";

enum { ANY_CODE = -1 };

/* clang-format off */
static const struct {
    uint8_t family;
    const char *name;
    uint8_t type;
    int code;
} icmp_types[] = {
    { 4, "echo-reply",                  0, ANY_CODE },
    { 4, "pong",                        0, ANY_CODE },
    { 4, "destination-unreachable",     3, ANY_CODE },
    { 4, "network-unreachable",         3, 0 },
    { 4, "host-unreachable",            3, 1 },
    { 4, "protocol-unreachable",        3, 2 },
    { 4, "port-unreachable",            3, 3 },
    { 4, "fragmentation-needed",        3, 4 },
    { 4, "source-route-failed",         3, 5 },
    { 4, "network-unknown",             3, 6 },
    { 4, "host-unknown",                3, 7 },
    { 4, "network-prohibited",          3, 9 },
    { 4, "host-prohibited",             3, 10 },
    { 4, "TOS-network-unreachable",     3, 11 },
    { 4, "TOS-host-unreachable",        3, 12 },
    { 4, "communication-prohibited",    3, 13 },
    { 4, "host-precedence-violation",   3, 14 },
    { 4, "precedence-cutoff",           3, 15 },
    { 4, "source-quench",               4, ANY_CODE },
    { 4, "redirect",                    5, ANY_CODE },
    { 4, "network-redirect",            5, 0 },
    { 4, "host-redirect",               5, 1 },
    { 4, "TOS-network-redirect",        5, 2 },
    { 4, "TOS-host-redirect",           5, 3 },
    { 4, "echo-request",                8, ANY_CODE },
    { 4, "ping",                        8, ANY_CODE },
    { 4, "router-advertisement",        9, ANY_CODE },
    { 4, "router-solicitation",        10, ANY_CODE },
    { 4, "time-exceeded",              11, ANY_CODE },
    { 4, "ttl-exceeded",               11, ANY_CODE },
    { 4, "ttl-zero-during-transit",    11, 0 },
    { 4, "ttl-zero-during-reassembly", 11, 1 },
    { 4, "parameter-problem",          12, ANY_CODE },
    { 4, "ip-header-bad",              12, 0 },
    { 4, "required-option-missing",    12, 1 },
    { 4, "timestamp-request",          13, ANY_CODE },
    { 4, "timestamp-reply",            14, ANY_CODE },
    { 4, "address-mask-request",       17, ANY_CODE },
    { 4, "address-mask-reply",         18, ANY_CODE },
    { 6, "destination-unreachable",     1, ANY_CODE },
    { 6, "no-route",                    1, 0 },
    { 6, "communication-prohibited",    1, 1 },
    { 6, "beyond-scope",                1, 2 },
    { 6, "address-unreachable",         1, 3 },
    { 6, "port-unreachable",            1, 4 },
    { 6, "failed-policy",               1, 5 },
    { 6, "reject-route",                1, 6 },
    { 6, "packet-too-big",              2, ANY_CODE },
    { 6, "time-exceeded",               3, ANY_CODE },
    { 6, "ttl-exceeded",                3, ANY_CODE },
    { 6, "ttl-zero-during-transit",     3, 0 },
    { 6, "ttl-zero-during-reassembly",  3, 1 },
    { 6, "parameter-problem",           4, ANY_CODE },
    { 6, "bad-header",                  4, 0 },
    { 6, "unknown-header-type",         4, 1 },
    { 6, "unknown-option",              4, 2 },
    { 6, "echo-request",              128, ANY_CODE },
    { 6, "ping",                      128, ANY_CODE },
    { 6, "echo-reply",                129, ANY_CODE },
    { 6, "pong",                      129, ANY_CODE },
    { 6, "mld-listener-query",        130, ANY_CODE },
    { 6, "mld-listener-report",       131, ANY_CODE },
    { 6, "mld-listener-done",         132, ANY_CODE },
    { 6, "mld-listener-reduction",    132, ANY_CODE },
    { 6, "router-solicitation",       133, ANY_CODE },
    { 6, "router-advertisement",      134, ANY_CODE },
    { 6, "neighbor-solicitation",     135, ANY_CODE },
    { 6, "neighbour-solicitation",    135, ANY_CODE },
    { 6, "neighbor-advertisement",    136, ANY_CODE },
    { 6, "neighbour-advertisement",   136, ANY_CODE },
    { 6, "redirect",                  137, ANY_CODE },
};

static const struct {
    const char *name;
    uint16_t type;
} ether_types[] = {
    { "IPv4", 0x0800 },     { "ip", 0x0800 },      { "ip4", 0x0800 },     { "X25", 0x0805 },
    { "ARP", 0x0806 },      { "FR_ARP", 0x0808 },  { "BPQ", 0x08ff },     { "TRILL", 0x22f3 },
    { "L2-IS-IS", 0x22f4 }, { "DEC", 0x6000 },     { "DNA_DL", 0x6001 },  { "DNA_RC", 0x6002 },
    { "DNA_RT", 0x6003 },   { "LAT", 0x6004 },     { "DIAG", 0x6005 },    { "CUST", 0x6006 },
    { "SCA", 0x6007 },      { "TEB", 0x6558 },     { "RAW_FR", 0x6559 },  { "RARP", 0x8035 },
    { "ATALK", 0x809b },    { "AARP", 0x80f3 },    { "802_1Q", 0x8100 },  { "8021q", 0x8100 },
    { "802.1q", 0x8100 },   { "dot1q", 0x8100 },   { "IPX", 0x8137 },     { "NetBEUI", 0x8191 },
    { "IPv6", 0x86dd },     { "ip6", 0x86dd },     { "PPP", 0x880b },     { "MPLS", 0x8847 },
    { "MPLS_MULTI", 0x8848 }, { "ATMMPOA", 0x884c }, { "PPP_DISC", 0x8863 }, { "PPP_SES", 0x8864 },
    { "ATMFATE", 0x8884 },  { "EAPOL", 0x888e },   { "S-TAG", 0x88a8 },   { "EAP_PREAUTH", 0x88c7 },
    { "LLDP", 0x88cc },     { "MACSEC", 0x88e5 },  { "PBB", 0x88e7 },     { "MVRP", 0x88f5 },
    { "PTP", 0x88f7 },      { "FCOE", 0x8906 },    { "FIP", 0x8914 },     { "ROCE", 0x8915 },
    { "LOOP", 0x9000 },
};

static const FwHelper helpers[] = {
    { "amanda",     FW_PROTO_UDP, 10080, false },
    { "ftp",        FW_PROTO_TCP,    21, false },
    { "irc",        FW_PROTO_TCP,  6667, true },
    { "netbios-ns", FW_PROTO_UDP,   137, true },
    { "pptp",       FW_PROTO_TCP,  1723, true },
    { "sane",       FW_PROTO_TCP,  6566, false },
    { "sip",        FW_PROTO_UDP,  5060, false },
    { "snmp",       FW_PROTO_UDP,   161, true },
    { "tftp",       FW_PROTO_UDP,    69, false },
};
/* clang-format on */

static guint
hash_any_case(gconstpointer key)
{
    guint hash = 5381;

    for (const unsigned char *c = key; *c != '\0'; c++) {
        hash = hash * 33 + (*c | 0x20);
    }
    return hash;
}

static gboolean
equal_any_case(gconstpointer a, gconstpointer b)
{
    return g_ascii_strcasecmp(a, b) == 0;
}

GHashTable *
fw_table_new(void)
{
    return g_hash_table_new(hash_any_case, equal_any_case);
}

bool
fw_name_is_valid(const char *name, size_t length_max)
{
    size_t length = 0;

    while (g_ascii_isalnum(name[length]) || name[length] == '_' || name[length] == '-') {
        length++;
    }
    return g_ascii_isalpha(name[0]) && name[length] == '\0' && length >= 2 && length <= length_max;
}

bool
fw_number_parse(const char *text, int64_t max, int64_t *number)
{
    int64_t value = 0;

    for (const char *c = text; *c != '\0'; c++) {
        if (!g_ascii_isdigit(*c) || value > max / 10 || value * 10 > max - (*c - '0')) {
            return false;
        }
        value = value * 10 + (*c - '0');
    }
    *number = value;
    return *text != '\0';
}

/* Reads lines of "NAME NUMBER[/PROTOCOL] ALIAS...". The first line with a name wins. */
static GHashTable *
read_numbers(char *text, int64_t max)
{
    GHashTable *table = fw_table_new();
    char *lines = NULL;

    for (char *line = strtok_r(text, "\n", &lines); line; line = strtok_r(NULL, "\n", &lines)) {
        char *words = NULL;
        int64_t number;

        line[strcspn(line, "#")] = '\0';
        char *name = strtok_r(line, " \t\r", &words);
        char *value = name != NULL ? strtok_r(NULL, " \t\r", &words) : NULL;
        if (value == NULL) {
            continue;
        }
        bool appletalk = g_str_has_suffix(value, "/ddp");
        value[strcspn(value, "/")] = '\0';
        if (appletalk || !fw_number_parse(value, max, &number)) {
            continue;
        }
        for (; name != NULL; name = strtok_r(NULL, " \t\r", &words)) {
            if (!g_hash_table_contains(table, name)) {
                g_hash_table_insert(table, name, GINT_TO_POINTER(number + 1));
            }
        }
    }
    return table;
}

FwNames *
fw_names_new(const char *protocols, const char *services)
{
    FwNames *names = g_new0(FwNames, 1);

    names->protocols_text = g_strconcat(common_protocols, protocols, NULL);
    names->services_text = g_strdup(services != NULL ? services : "");
    names->protocols = read_numbers(names->protocols_text, UINT8_MAX);
    names->services = read_numbers(names->services_text, UINT16_MAX);
    return names;
}

void
fw_names_free(FwNames *names)
{
    g_hash_table_unref(names->protocols);
    g_hash_table_unref(names->services);
    g_free(names->protocols_text);
    g_free(names->services_text);
    g_free(names);
}

static bool
look_up(GHashTable *table, const char *text, int64_t max, int64_t *number)
{
    if (fw_number_parse(text, max, number)) {
        return true;
    }
    *number = GPOINTER_TO_INT(g_hash_table_lookup(table, text)) - 1;
    return *number >= 0;
}

bool
fw_protocol_parse(const FwNames *names, const char *text, uint8_t *protocol)
{
    int64_t number;

    if (!look_up(names->protocols, text, UINT8_MAX, &number)) {
        return false;
    }
    *protocol = (uint8_t)number;
    return true;
}

bool
fw_protocol_has_ports(uint8_t protocol)
{
    enum { DCCP = 33, SCTP = 132, UDPLITE = 136 };

    return protocol == FW_PROTO_TCP || protocol == FW_PROTO_UDP || protocol == DCCP
           || protocol == SCTP || protocol == UDPLITE;
}

uint8_t
fw_protocol_family(uint8_t protocol)
{
    return protocol == FW_PROTO_ICMP ? 4 : protocol == FW_PROTO_ICMPV6 ? 6 : 0;
}

bool
fw_port_range_parse(const FwNames *names, const char *text, size_t length, FwPorts *ports)
{
    char word[64];
    int64_t first, last;

    if (length >= sizeof word) {
        return false;
    }
    memcpy(word, text, length);
    word[length] = '\0';
    char *colon = strchr(word, ':');
    if (colon != NULL) {
        *colon = '\0';
    }
    if (!look_up(names->services, word, UINT16_MAX, &first)
        || !look_up(names->services, colon != NULL ? colon + 1 : word, UINT16_MAX, &last)) {
        return false;
    }
    *ports = (FwPorts){ true, (uint16_t)first, (uint16_t)last };
    return first <= last;
}

bool
fw_ports_parse(const FwNames *names, const char *text, GArray *ports, GError **error)
{
    for (const char *at = text;; at++) {
        size_t length = strcspn(at, ",");
        FwPorts range;

        if (!fw_port_range_parse(names, at, length, &range)) {
            g_autofree char *word = g_strndup(at, length);
            g_autofree char *shown = q_text_excerpt(word);
            return q_set_error(error, Q_ERROR_INVALID,
                               "invalid port '%s': expected a number up to 65535, a range "
                               "LOW:HIGH or a service name",
                               shown);
        }
        if (ports != NULL) {
            g_array_append_val(ports, range);
        }
        at += length;
        if (*at == '\0') {
            return true;
        }
    }
}

bool
fw_icmp_parse(uint8_t family, const char *text, FwIcmp *icmp)
{
    if (g_ascii_strcasecmp(text, "any") == 0) {
        *icmp = (FwIcmp){ 0 };
        return true;
    }
    for (size_t i = 0; i < G_N_ELEMENTS(icmp_types); i++) {
        if (icmp_types[i].family == family && g_ascii_strcasecmp(icmp_types[i].name, text) == 0) {
            bool has_code = icmp_types[i].code != ANY_CODE;
            *icmp =
                (FwIcmp){ true, has_code, icmp_types[i].type, has_code ? icmp_types[i].code : 0 };
            return true;
        }
    }
    g_auto(GStrv) parts = g_strsplit(text, "/", 2);
    int64_t type, code = 0;
    if (parts[0] == NULL || !fw_number_parse(parts[0], UINT8_MAX, &type)
        || (parts[1] != NULL && !fw_number_parse(parts[1], UINT8_MAX, &code))) {
        return false;
    }
    *icmp = (FwIcmp){ true, parts[1] != NULL, (uint8_t)type, (uint8_t)code };
    return true;
}

bool
fw_ether_type_parse(const char *text, uint16_t *type)
{
    enum { FIRST_TYPE = 0x600 }; /* lower values are frame lengths */
    guint64 number;

    for (size_t i = 0; i < G_N_ELEMENTS(ether_types); i++) {
        if (g_ascii_strcasecmp(ether_types[i].name, text) == 0) {
            *type = ether_types[i].type;
            return true;
        }
    }
    const char *digits = g_ascii_strncasecmp(text, "0x", 2) == 0 ? text + 2 : text;
    if (!g_ascii_string_to_unsigned(digits, 16, FIRST_TYPE, UINT16_MAX, &number, NULL)) {
        return false;
    }
    *type = (uint16_t)number;
    return true;
}

int
fw_log_level_parse(const char *text)
{
    const char *word = FW_LOG_LEVELS;

    for (int level = 0; level <= FW_NOLOG; level++) {
        size_t length = strcspn(word, " ");
        if (g_ascii_strncasecmp(word, text, length) == 0 && text[length] == '\0') {
            return level;
        }
        word += length + 1;
    }
    return -1;
}

const FwHelper *
fw_helper_find(const char *name)
{
    for (size_t i = 0; i < G_N_ELEMENTS(helpers); i++) {
        if (g_ascii_strcasecmp(helpers[i].name, name) == 0) {
            return &helpers[i];
        }
    }
    return NULL;
}
