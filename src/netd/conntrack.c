#include "netd/conntrack.h"
#include <arpa/inet.h>
#include <errno.h>
#include <libnetfilter_conntrack/libnetfilter_conntrack.h>
#include <libnetfilter_conntrack/libnetfilter_conntrack_tcp.h>
#include <string.h>
#include "base/string_list.h"
#include "firewall/core/address.h"
#include "sys/clock.h"
#include "sys/file.h"

#define SYN_TIMEOUT_FILE "/proc/sys/net/netfilter/nf_conntrack_tcp_timeout_syn_sent"

/*
 * A line is "SOURCE DEST PROTOCOL SPORT DPORT STATE STATUS TIMEOUT", of the connection's first
 * packet. For ICMP, SPORT is the identifier and DPORT is 256 x type + code. A timeout of 0 removes
 * the entry.
 */
enum { PROTOCOL, SPORT, DPORT, STATE, STATUS, TIMEOUT, NUMBERS, ADDRESSES = 2 };
enum { KEPT_STATUS = IPS_SEEN_REPLY | IPS_ASSURED };
enum { HANDSHAKE_S = 3 };

typedef struct nfct_handle Handle;
typedef struct nf_conntrack Entry;
G_DEFINE_AUTOPTR_CLEANUP_FUNC(Handle, nfct_close)
G_DEFINE_AUTOPTR_CLEANUP_FUNC(Entry, nfct_destroy)

typedef struct {
    uint32_t state, status;
    int64_t expires_ms;
} Exported;

struct NetdConntrackExport {
    uint16_t zone;
    GHashTable *exported; /* the first five words of a line -> Exported */

    /* During a dump */
    GHashTable *present;
    GString *changes;
    int64_t now_ms;
};

typedef int (*EntryFunc)(enum nf_conntrack_msg_type type, Entry *entry, void *data);

/* Kernels before 6.8 cannot filter a dump by zone. */
static bool
dump(EntryFunc on_entry, gpointer data, GError **error)
{
    g_autoptr(Handle) handle = nfct_open(CONNTRACK, 0);
    uint32_t family = AF_UNSPEC;

    return (handle != NULL && nfct_callback_register(handle, NFCT_T_ALL, on_entry, data) == 0
            && nfct_query(handle, NFCT_Q_DUMP, &family) == 0)
           || q_set_error_errno(error, errno, "cannot read the conntrack table");
}

static bool
is_icmp(uint32_t protocol)
{
    return protocol == IPPROTO_ICMP || protocol == IPPROTO_ICMPV6;
}

/* ------------------------------------------------------------------ export */

NetdConntrackExport *
netd_conntrack_export_new(uint16_t zone)
{
    NetdConntrackExport *export = g_new0(NetdConntrackExport, 1);

    export->zone = zone;
    export->exported = q_string_table_new();
    return export;
}

void
netd_conntrack_export_free(NetdConntrackExport *export)
{
    if (export != NULL) {
        g_hash_table_unref(export->exported);
        g_free(export);
    }
}

guint
netd_conntrack_export_count(const NetdConntrackExport *export)
{
    return g_hash_table_size(export->exported);
}

static char *
key_of(const Entry *entry)
{
    int family = nfct_get_attr_u8(entry, ATTR_L3PROTO);
    uint8_t protocol = nfct_get_attr_u8(entry, ATTR_L4PROTO);
    char source[INET6_ADDRSTRLEN] = "", dest[INET6_ADDRSTRLEN] = "";
    bool icmp = is_icmp(protocol);

    inet_ntop(family, nfct_get_attr(entry, family == AF_INET ? ATTR_IPV4_SRC : ATTR_IPV6_SRC),
              source, sizeof source);
    inet_ntop(family, nfct_get_attr(entry, family == AF_INET ? ATTR_IPV4_DST : ATTR_IPV6_DST), dest,
              sizeof dest);
    return g_strdup_printf("%s %s %u %u %u", source, dest, protocol,
                           ntohs(nfct_get_attr_u16(entry, icmp ? ATTR_ICMP_ID : ATTR_PORT_SRC)),
                           icmp ? 256U * nfct_get_attr_u8(entry, ATTR_ICMP_TYPE)
                                      + nfct_get_attr_u8(entry, ATTR_ICMP_CODE)
                                : ntohs(nfct_get_attr_u16(entry, ATTR_PORT_DST)));
}

static int
on_export(enum nf_conntrack_msg_type type, Entry *entry, void *data)
{
    NetdConntrackExport *export = data;
    uint8_t protocol = nfct_get_attr_u8(entry, ATTR_L4PROTO);
    uint32_t status = nfct_get_attr_u32(entry, ATTR_STATUS);
    uint32_t timeout_s = nfct_get_attr_u32(entry, ATTR_TIMEOUT);

    if (nfct_get_attr_u16(entry, ATTR_ZONE) != export->zone || (status & IPS_NAT_MASK) != 0
        || protocol == IPPROTO_SCTP || protocol == IPPROTO_DCCP || timeout_s == 0) {
        return NFCT_CB_CONTINUE;
    }
    char *key = key_of(entry);
    const Exported *before = g_hash_table_lookup(export->exported, key);
    Exported now = { nfct_get_attr_u8(entry, ATTR_TCP_STATE), status & KEPT_STATUS,
                     export->now_ms + (int64_t)timeout_s * 1000 };

    /* An entry that traffic keeps alive here is sent again before it expires there. */
    if (before != NULL && before->state == now.state && before->status == now.status
        && before->expires_ms - export->now_ms > (now.expires_ms - export->now_ms) / 2) {
        now = *before;
    } else {
        g_string_append_printf(export->changes, "%s %u %u %u\n", key, now.state, now.status,
                               timeout_s);
    }
    g_hash_table_insert(export->present, key, g_memdup2(&now, sizeof now));
    return NFCT_CB_CONTINUE;
}

char *
netd_conntrack_export_changes(NetdConntrackExport *export, GError **error)
{
    g_autoptr(GHashTable) present = q_string_table_new();
    g_autoptr(GString) changes = g_string_new(NULL), removals = g_string_new(NULL);
    GHashTableIter iter;
    gpointer key;

    export->present = present;
    export->changes = changes;
    export->now_ms = q_clock_mono_ms();
    if (!dump(on_export, export, error)) {
        return NULL;
    }
    g_hash_table_iter_init(&iter, export->exported);
    while (g_hash_table_iter_next(&iter, &key, NULL)) {
        if (!g_hash_table_contains(present, key)) {
            g_string_append_printf(removals, "%s 0 0 0\n", (const char *)key);
        }
    }
    g_hash_table_unref(export->exported);
    export->exported = g_steal_pointer(&present);
    /* Removals first: they would also hit an entry that is now there in the other direction. */
    return g_strconcat(removals->str, changes->str, NULL);
}

/* ------------------------------------------------------------------ import */

static bool
parse_line(const char *line, QIp addresses[ADDRESSES], uint32_t numbers[NUMBERS])
{
    static const uint32_t largest[NUMBERS] = { G_MAXUINT8, G_MAXUINT16, G_MAXUINT16,
                                               G_MAXUINT8, G_MAXUINT32, G_MAXUINT32 };
    g_auto(GStrv) words = g_strsplit(line, " ", ADDRESSES + NUMBERS);

    if (g_strv_length(words) != ADDRESSES + NUMBERS || !q_ip_parse(words[0], &addresses[0])
        || !q_ip_parse(words[1], &addresses[1]) || addresses[0].family != addresses[1].family) {
        return false;
    }
    for (int i = 0; i < NUMBERS; i++) {
        guint64 number = 0;

        if (!g_ascii_string_to_unsigned(words[ADDRESSES + i], 10, 0, largest[i], &number, NULL)) {
            return false;
        }
        numbers[i] = (uint32_t)number;
    }
    return true;
}

static void
set_tuple(Entry *entry, const QIp addresses[ADDRESSES], const uint32_t numbers[NUMBERS])
{
    bool ipv4 = addresses[0].family == 4;
    uint32_t aligned[ADDRESSES][4];

    for (int i = 0; i < ADDRESSES; i++) {
        memcpy(aligned[i], addresses[i].bytes, sizeof aligned[i]);
    }
    nfct_set_attr_u8(entry, ATTR_L3PROTO, ipv4 ? AF_INET : AF_INET6);
    nfct_set_attr(entry, ipv4 ? ATTR_IPV4_SRC : ATTR_IPV6_SRC, aligned[0]);
    nfct_set_attr(entry, ipv4 ? ATTR_IPV4_DST : ATTR_IPV6_DST, aligned[1]);
    nfct_set_attr_u8(entry, ATTR_L4PROTO, (uint8_t)numbers[PROTOCOL]);
    if (is_icmp(numbers[PROTOCOL])) {
        nfct_set_attr_u16(entry, ATTR_ICMP_ID, htons((uint16_t)numbers[SPORT]));
        nfct_set_attr_u8(entry, ATTR_ICMP_TYPE, (uint8_t)(numbers[DPORT] / 256));
        nfct_set_attr_u8(entry, ATTR_ICMP_CODE, (uint8_t)(numbers[DPORT] % 256));
    } else {
        nfct_set_attr_u16(entry, ATTR_PORT_SRC, htons((uint16_t)numbers[SPORT]));
        nfct_set_attr_u16(entry, ATTR_PORT_DST, htons((uint16_t)numbers[DPORT]));
    }
}

/* The kernel has not seen the sequence numbers and window scales, so it must not check them. */
static void
skip_window_checks(Entry *entry)
{
    const uint8_t flags = IP_CT_TCP_FLAG_BE_LIBERAL | IP_CT_TCP_FLAG_SACK_PERM;

    nfct_set_attr_u8(entry, ATTR_TCP_FLAGS_ORIG, flags);
    nfct_set_attr_u8(entry, ATTR_TCP_MASK_ORIG, flags);
    nfct_set_attr_u8(entry, ATTR_TCP_FLAGS_REPL, flags);
    nfct_set_attr_u8(entry, ATTR_TCP_MASK_REPL, flags);
}

static bool
import_line(Handle *handle, uint16_t zone, const char *line, GError **error)
{
    QIp addresses[ADDRESSES];
    uint32_t numbers[NUMBERS];
    g_autoptr(Entry) entry = nfct_new();

    if (!parse_line(line, addresses, numbers)) {
        return q_set_error(error, Q_ERROR_INVALID, "'%.100s' is not a conntrack entry", line);
    }
    set_tuple(entry, addresses, numbers);
    nfct_set_attr_u16(entry, ATTR_ZONE, zone);
    if (numbers[TIMEOUT] == 0) {
        nfct_query(handle, NFCT_Q_DESTROY, entry); /* it may have expired */
        return true;
    }
    nfct_setobjopt(entry, NFCT_SOPT_SETUP_REPLY);
    nfct_set_attr_u32(entry, ATTR_TIMEOUT, numbers[TIMEOUT]);
    nfct_set_attr_u32(entry, ATTR_STATUS, numbers[STATUS] & KEPT_STATUS);
    if (numbers[PROTOCOL] == IPPROTO_TCP) {
        nfct_set_attr_u8(entry, ATTR_TCP_STATE, (uint8_t)numbers[STATE]);
        skip_window_checks(entry);
    }
    /* EBUSY: the connection has got further here than on the other node. */
    return nfct_query(handle, NFCT_Q_CREATE_UPDATE, entry) == 0 || errno == EBUSY || errno == EEXIST
           || q_set_error_errno(error, errno, "cannot add conntrack entry '%s'", line);
}

bool
netd_conntrack_import(uint16_t zone, const char *text, GError **error)
{
    g_autoptr(Handle) handle = nfct_open(CONNTRACK, 0);
    bool complete = true;

    if (handle == NULL) {
        return q_set_error_errno(error, errno, "cannot open the conntrack table");
    }
    g_auto(GStrv) lines = g_strsplit(text, "\n", -1);
    for (char **line = lines; *line != NULL; line++) {
        if (**line != '\0' && !import_line(handle, zone, *line, complete ? error : NULL)) {
            complete = false;
        }
    }
    return complete;
}

/* ------------------------------------------------------------------ outdated entries */

typedef struct {
    Handle *handle;
    GHashTable *zones;
    const GArray *prefixes; /* (nullable): of the host's zone */
    int64_t syn_timeout_s;
    int failure; /* an errno value */
} Relax;

static bool
has_address_in(const Entry *entry, const GArray *prefixes)
{
    bool ipv4 = nfct_get_attr_u8(entry, ATTR_L3PROTO) == AF_INET;
    /* The sources of both directions are the two ends, also with NAT. */
    const void *ends[] = { nfct_get_attr(entry, ipv4 ? ATTR_IPV4_SRC : ATTR_IPV6_SRC),
                           nfct_get_attr(entry, ipv4 ? ATTR_REPL_IPV4_SRC : ATTR_REPL_IPV6_SRC) };

    for (size_t end = 0; end < G_N_ELEMENTS(ends) && ends[end] != NULL; end++) {
        QIp address = { .family = ipv4 ? 4 : 6 };

        memcpy(address.bytes, ends[end], (size_t)q_ip_bits(&address) / 8);
        for (guint i = 0; i < prefixes->len; i++) {
            if (q_cidr_contains(&g_array_index(prefixes, QCidr, i), &address)) {
                return true;
            }
        }
    }
    return false;
}

static int
on_relax(enum nf_conntrack_msg_type type, Entry *entry, void *data)
{
    Relax *relax = data;
    uint16_t zone = nfct_get_attr_u16(entry, ATTR_ZONE);

    if (nfct_get_attr_u8(entry, ATTR_L4PROTO) != IPPROTO_TCP
        || !(g_hash_table_contains(relax->zones, GUINT_TO_POINTER(zone))
             || (zone == 0 && relax->prefixes != NULL && has_address_in(entry, relax->prefixes)))) {
        return NFCT_CB_CONTINUE;
    }
    /* The rest of the handshake may have passed another node. If not, the SYN is sent again. */
    if (nfct_get_attr_u8(entry, ATTR_TCP_STATE) == TCP_CONNTRACK_SYN_SENT
        && nfct_get_attr_u32(entry, ATTR_TIMEOUT) < relax->syn_timeout_s - HANDSHAKE_S) {
        nfct_query(relax->handle, NFCT_Q_DESTROY, entry); /* it may have expired */
    } else if ((nfct_get_attr_u8(entry, ATTR_TCP_FLAGS_ORIG)
                & nfct_get_attr_u8(entry, ATTR_TCP_FLAGS_REPL) & IP_CT_TCP_FLAG_BE_LIBERAL)
               == 0) {
        /* Only the flags: the connection may have advanced since the dump. */
        g_autoptr(Entry) change = nfct_new();

        nfct_copy(change, entry, NFCT_CP_ORIG);
        nfct_set_attr_u16(change, ATTR_ZONE, zone);
        skip_window_checks(change);
        if (nfct_query(relax->handle, NFCT_Q_UPDATE, change) != 0 && errno != ENOENT) {
            relax->failure = errno;
        }
    }
    return NFCT_CB_CONTINUE;
}

static bool
relax_entries(GHashTable *zones, const GArray *prefixes, GError **error)
{
    g_autofree char *timeout = q_file_read_or_empty(SYN_TIMEOUT_FILE);
    g_autoptr(Handle) handle = nfct_open(CONNTRACK, 0);
    Relax relax = { handle, zones, prefixes, g_ascii_strtoll(timeout, NULL, 10) };

    if (handle == NULL) {
        return q_set_error_errno(error, errno, "cannot open the conntrack table");
    }
    return dump(on_relax, &relax, error)
           && (relax.failure == 0
               || q_set_error_errno(error, relax.failure, "cannot update a conntrack entry"));
}

bool
netd_conntrack_relax(uint16_t zone, const GArray *prefixes, GError **error)
{
    g_autoptr(GHashTable) zones = g_hash_table_new(NULL, NULL);

    if (zone != 0) {
        g_hash_table_add(zones, GUINT_TO_POINTER(zone));
    }
    return relax_entries(zones, prefixes, error);
}

bool
netd_conntrack_relax_zones(GHashTable *zones, GError **error)
{
    return relax_entries(zones, NULL, error);
}

/* ------------------------------------------------------------------ flush */

typedef struct {
    Handle *handle;
    GHashTable *zones;
} Flush;

static int
on_flush(enum nf_conntrack_msg_type type, Entry *entry, void *data)
{
    const Flush *flush = data;

    if (g_hash_table_contains(flush->zones,
                              GUINT_TO_POINTER(nfct_get_attr_u16(entry, ATTR_ZONE)))) {
        nfct_query(flush->handle, NFCT_Q_DESTROY, entry); /* it may have expired */
    }
    return NFCT_CB_CONTINUE;
}

bool
netd_conntrack_flush(GHashTable *zones, GError **error)
{
    g_autoptr(Handle) handle = nfct_open(CONNTRACK, 0);

    return handle != NULL ? dump(on_flush, &(Flush){ handle, zones }, error)
                          : q_set_error_errno(error, errno, "cannot open the conntrack table");
}
