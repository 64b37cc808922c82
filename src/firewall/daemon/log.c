#include "firewall/daemon/log.h"
#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <glib-unix.h>
#include <libnetfilter_conntrack/libnetfilter_conntrack.h>
#include <libnetfilter_log/libnetfilter_log.h>
#include <net/if.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include "firewall/core/devices.h"
#include "firewall/core/nft.h"
#include "sys/background.h"
#include "sys/fd.h"
#include "sys/log.h"
#include "sys/space.h"

#define LOG_FILE "/var/log/pve-firewall.log"

enum {
    FILE_BYTES_MAX = 16 << 20,
    QUEUE_BYTES = 4 << 20,
    COPY_BYTES = 256,
    FLUSH_CENTISECONDS = 5,
    MESSAGE_BYTES = 65536,
    BATCH_MESSAGES = 64, /* for each turn of the main loop: a flood must not delay requests */
    BATCH_BYTES = 256 * 1024,
    TIME_BYTES = 40,
    ENTRY_BYTES = 512,
    IPV4_BYTES = 20,
    IPV6_BYTES = 40,
};

struct FwLogger {
    struct nflog_handle *packets;
    struct nflog_g_handle *group;
    struct nfct_handle *connections; /* (nullable) */
    guint packet_source, connection_source;
    GString *lines;
    char time[TIME_BYTES];
    QBackground *writer; /* a disk that hangs must not stop the firewall */
    bool failing;        /* of that thread */
};

/* ------------------------------------------------------------------ lines */

static unsigned
read_16(const uint8_t *bytes)
{
    return bytes[0] * 256U + bytes[1];
}

static void
append_transport(GString *text, uint8_t protocol, const uint8_t *header, size_t length)
{
    static const char *const names[256] = {
        [IPPROTO_ICMP] = "ICMP",       [IPPROTO_TCP] = "TCP",   [IPPROTO_UDP] = "UDP",
        [IPPROTO_ICMPV6] = "ICMPV6",   [IPPROTO_SCTP] = "SCTP", [IPPROTO_DCCP] = "DCCP",
        [IPPROTO_UDPLITE] = "UDPLITE",
    };
    static const char *const flags[] = { " FIN", " SYN", " RST", " PSH", " ACK", " URG" };
    enum { TCP_FLAGS_OFFSET = 13 };

    if (names[protocol] == NULL) {
        g_string_append_printf(text, " PROTO=%u", protocol);
        return;
    }
    g_string_append_printf(text, " PROTO=%s", names[protocol]);
    if (length >= 4 && (protocol == IPPROTO_ICMP || protocol == IPPROTO_ICMPV6)) {
        g_string_append_printf(text, " TYPE=%u CODE=%u", header[0], header[1]);
    } else if (length >= 4) {
        g_string_append_printf(text, " SPT=%u DPT=%u", read_16(header), read_16(header + 2));
    }
    for (int bit = G_N_ELEMENTS(flags);
         protocol == IPPROTO_TCP && length > TCP_FLAGS_OFFSET && bit-- > 0;) {
        g_string_append(text, header[TCP_FLAGS_OFFSET] & (1 << bit) ? flags[bit] : "");
    }
}

static void
append_addresses(GString *text, int family, const uint8_t *addresses)
{
    size_t size = family == AF_INET ? 4 : 16;

    for (size_t i = 0; i < 2; i++) {
        char address[INET6_ADDRSTRLEN];
        struct in6_addr aligned;

        memcpy(&aligned, addresses + i * size, size);
        g_string_append_printf(text, " %s=%s", i == 0 ? "SRC" : "DST",
                               inet_ntop(family, &aligned, address, sizeof address));
    }
}

static void
append_ip(GString *text, const uint8_t *ip, size_t length)
{
    if (length >= IPV4_BYTES && ip[0] >> 4 == 4) {
        bool first_fragment = (read_16(ip + 6) & 0x1fff) == 0;
        size_t offset = first_fragment ? MIN((size_t)(ip[0] & 15) * 4, length) : length;

        append_addresses(text, AF_INET, ip + 12);
        g_string_append_printf(text, " LEN=%u TTL=%u", read_16(ip + 2), ip[8]);
        append_transport(text, ip[9], ip + offset, length - offset);
    } else if (length >= IPV6_BYTES && ip[0] >> 4 == 6) {
        uint8_t next = ip[6];
        size_t offset = IPV6_BYTES;

        while ((next == IPPROTO_HOPOPTS || next == IPPROTO_ROUTING || next == IPPROTO_DSTOPTS)
               && offset + 2 <= length) {
            next = ip[offset];
            offset = MIN(offset + ((size_t)ip[offset + 1] + 1) * 8, length);
        }
        append_addresses(text, AF_INET6, ip + 8);
        g_string_append_printf(text, " LEN=%u HOPLIMIT=%u", read_16(ip + 4) + IPV6_BYTES, ip[7]);
        append_transport(text, next, ip + offset, length - offset);
    }
}

/* @head: "VMID LEVEL CHAIN" */
static void
append_head(GString *text, const char *head, const char *in)
{
    const char *level = strchr(head, ' '), *shared = strstr(head, " " FW_LOG_ANY_NIC);
    uint32_t vmid = 0;
    int index = 0;

    if (shared != NULL && fw_device_parse(in, &vmid, &index) == FW_DEVICE_BRIDGE) {
        g_string_append_printf(text, "%u%.*s tap%ui%d%s", vmid, (int)(shared - level), level, vmid,
                               index, strchr(shared, '-'));
    } else {
        g_string_append(text, head);
    }
}

void
fw_log_append_line(GString *text, const FwLoggedPacket *packet)
{
    g_auto(GStrv) parts = g_strsplit(packet->prefix, "|", 3);

    if (g_strv_length(parts) != 3) {
        return; /* not from one of our rules */
    }
    append_head(text, parts[0], packet->in);
    g_string_append_printf(text, " %s %s:", packet->time, parts[1]);
    if (packet->in[0] != '\0') {
        g_string_append_printf(text, " IN=%s", packet->in);
    }
    if (packet->out[0] != '\0') {
        g_string_append_printf(text, " OUT=%s", packet->out);
    }
    append_ip(text, packet->payload, packet->length);
    g_string_append_printf(text, " RULE=%s\n", parts[2]);
}

/* ------------------------------------------------------------------ the file */

static void
begin_lines(FwLogger *logger)
{
    time_t now = time(NULL);
    struct tm local;

    strftime(logger->time, sizeof logger->time, "%d/%b/%Y:%H:%M:%S %z", localtime_r(&now, &local));
}

static void
store_lines(gpointer job, gpointer data)
{
    g_autofree char *lines = job;
    g_autoptr(GError) error = NULL;
    FwLogger *logger = data;
    struct stat file;

    if (stat(LOG_FILE, &file) == 0 && file.st_size >= FILE_BYTES_MAX) {
        rename(LOG_FILE, LOG_FILE ".1"); /* if this fails, so does the write */
    }
    int fd = open(LOG_FILE, O_WRONLY | O_APPEND | O_CREAT | O_CLOEXEC, 0640);
    bool written = fd >= 0 && q_space_check_fd(fd, strlen(lines), 0, &error)
                   && q_write_all(fd, lines, strlen(lines));
    if (!written && !logger->failing) {
        q_warn("cannot write " LOG_FILE ", so logged packets are lost: %s",
               error != NULL ? error->message : g_strerror(errno));
    }
    if (fd >= 0) {
        close(fd);
    }
    logger->failing = !written;
}

static void
write_lines(FwLogger *logger)
{
    if (logger->lines->len == 0) {
        return;
    }
    char *lines = g_strdup(logger->lines->str);
    if (!q_background_push(logger->writer, lines, logger->lines->len)) {
        g_free(lines);
    }
    g_string_truncate(logger->lines, 0);
}

static void
note_overflow(FwLogger *logger)
{
    g_string_append_printf(logger->lines, "0 4 - %s too much to log: some lines are missing\n",
                           logger->time);
}

/* ------------------------------------------------------------------ packets */

static const char *
interface_name(uint32_t index, char name[IF_NAMESIZE])
{
    return index != 0 && if_indextoname(index, name) != NULL ? name : "";
}

static int
on_packet(struct nflog_g_handle *group, struct nfgenmsg *message, struct nflog_data *data,
          void *user)
{
    FwLogger *logger = user;
    char in[IF_NAMESIZE], out[IF_NAMESIZE], *payload = NULL;
    int length = nflog_get_payload(data, &payload);
    FwLoggedPacket packet = {
        .prefix = nflog_get_prefix(data),
        .time = logger->time,
        .in = interface_name(nflog_get_indev(data), in),
        .out = interface_name(nflog_get_outdev(data), out),
        .payload = (const uint8_t *)payload,
        .length = (size_t)MAX(length, 0),
    };

    if (packet.prefix != NULL) {
        fw_log_append_line(logger->lines, &packet);
    }
    return 0;
}

static gboolean
on_packets(int fd, GIOCondition condition, gpointer data)
{
    FwLogger *logger = data;
    g_autofree char *buffer = g_malloc(MESSAGE_BYTES);

    begin_lines(logger);
    for (int i = 0; i < BATCH_MESSAGES; i++) {
        ssize_t length = recv(fd, buffer, MESSAGE_BYTES, MSG_DONTWAIT);

        if (length > 0) {
            nflog_handle_packet(logger->packets, buffer, (int)length);
        } else if (length < 0 && errno == ENOBUFS) {
            note_overflow(logger);
        } else {
            break;
        }
    }
    write_lines(logger);
    return G_SOURCE_CONTINUE;
}

FwLogger *
fw_logger_new(GError **error)
{
    FwLogger *logger = g_new0(FwLogger, 1);

    logger->lines = g_string_new(NULL);
    logger->writer = q_background_new(store_lines, logger, QUEUE_BYTES);
    logger->packets = nflog_open();
    logger->group =
        logger->packets != NULL ? nflog_bind_group(logger->packets, FW_NFT_LOG_GROUP) : NULL;
    if (logger->group == NULL || nflog_set_mode(logger->group, NFULNL_COPY_PACKET, COPY_BYTES) < 0
        || nflog_set_timeout(logger->group, FLUSH_CENTISECONDS) < 0) {
        q_set_error_errno(error, errno, "cannot listen to NFLOG group %d", FW_NFT_LOG_GROUP);
        fw_logger_free(logger);
        return NULL;
    }
    int fd = nflog_fd(logger->packets);
    fcntl(fd, F_SETFD, FD_CLOEXEC);
    nflog_callback_register(logger->group, on_packet, logger);
    logger->packet_source =
        g_unix_fd_add_full(G_PRIORITY_LOW, fd, G_IO_IN | G_IO_ERR, on_packets, logger, NULL);
    return logger;
}

void
fw_logger_free(FwLogger *logger)
{
    if (logger != NULL) {
        fw_logger_follow_conntrack(logger, false, NULL);
        g_clear_handle_id(&logger->packet_source, g_source_remove);
        g_clear_pointer(&logger->group, nflog_unbind_group);
        g_clear_pointer(&logger->packets, nflog_close);
        q_background_free(logger->writer);
        g_string_free(logger->lines, TRUE);
        g_free(logger);
    }
}

/* ------------------------------------------------------------------ connections */

static int
on_connection(enum nf_conntrack_msg_type type, struct nf_conntrack *entry, void *data)
{
    FwLogger *logger = data;
    char text[ENTRY_BYTES];

    nfct_snprintf(text, sizeof text, entry, type, NFCT_O_DEFAULT, 0);
    g_string_append_printf(logger->lines, "0 6 conntrack %s %s\n", logger->time, g_strstrip(text));
    return logger->lines->len < BATCH_BYTES ? NFCT_CB_CONTINUE : NFCT_CB_STOP;
}

static gboolean
on_connections(int fd, GIOCondition condition, gpointer data)
{
    FwLogger *logger = data;

    begin_lines(logger);
    if (nfct_catch(logger->connections) < 0 && errno == ENOBUFS) {
        note_overflow(logger);
    }
    write_lines(logger);
    return G_SOURCE_CONTINUE;
}

bool
fw_logger_follow_conntrack(FwLogger *logger, bool on, GError **error)
{
    if (!on) {
        g_clear_handle_id(&logger->connection_source, g_source_remove);
        g_clear_pointer(&logger->connections, nfct_close);
    }
    if (!on || logger->connections != NULL) {
        return true;
    }
    logger->connections =
        nfct_open(CONNTRACK, NF_NETLINK_CONNTRACK_NEW | NF_NETLINK_CONNTRACK_DESTROY);
    if (logger->connections == NULL) {
        return q_set_error_errno(error, errno,
                                 "log_nf_conntrack: cannot follow the conntrack table");
    }
    int fd = nfct_fd(logger->connections);
    fcntl(fd, F_SETFD, FD_CLOEXEC);
    g_unix_set_fd_nonblocking(fd, TRUE, NULL);
    nfct_callback_register(logger->connections, NFCT_T_ALL, on_connection, logger);
    logger->connection_source =
        g_unix_fd_add_full(G_PRIORITY_LOW, fd, G_IO_IN | G_IO_ERR, on_connections, logger, NULL);
    return true;
}
