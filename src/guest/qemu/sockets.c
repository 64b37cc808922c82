#include "guest/qemu/sockets_priv.h"
#include <arpa/inet.h>
#include <dirent.h>
#include <errno.h>
#include <linux/inet_diag.h>
#include <linux/netlink.h>
#include <linux/rtnetlink.h>
#include <linux/sock_diag.h>
#include <netinet/tcp.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>
#include "netdev/neighbors.h"

#define ROOT_CGROUP 1     /* its ID; the kernel's threads create their sockets in it */
#define REPLY_WAIT_MS 200 /* the kernel answers at once; a lost answer must not hold up a fence */

typedef struct {
    uint8_t family;
    struct inet_diag_sockid id; /* addresses, ports and the kernel's cookie: one socket, for ever */
    uint64_t inode;             /* 0: an orphan */
    uint64_t cgroup;
    bool has_data;
    bool is_accepted;
} Noted;

struct GateSockets {
    GHashTable *noted; /* cookie -> Noted */
};

GateSockets *
gate_sockets_new(void)
{
    GateSockets *sockets = g_new0(GateSockets, 1);

    sockets->noted = g_hash_table_new_full(g_int64_hash, g_int64_equal, g_free, g_free);
    return sockets;
}

void
gate_sockets_free(GateSockets *sockets)
{
    if (sockets != NULL) {
        g_hash_table_unref(sockets->noted);
        g_free(sockets);
    }
}

static uint64_t
cookie_of(const struct inet_diag_sockid *id)
{
    return (uint64_t)id->idiag_cookie[1] << 32 | id->idiag_cookie[0];
}

static int
diag_open(GError **error)
{
    struct timeval wait = { .tv_usec = REPLY_WAIT_MS * 1000 };
    int fd = socket(AF_NETLINK, SOCK_RAW | SOCK_CLOEXEC, NETLINK_SOCK_DIAG);

    if (fd < 0) {
        q_set_error_errno(error, errno, "cannot query the kernel for TCP sockets");
        return -1;
    }
    setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &wait, sizeof(wait));
    return fd;
}

static void
add(GateSockets *sockets, const Noted *noted)
{
    uint64_t cookie = cookie_of(&noted->id);

    g_hash_table_replace(sockets->noted, g_memdup2(&cookie, sizeof(cookie)),
                         g_memdup2(noted, sizeof(*noted)));
}

/* The kernel reports listening sockets first. They cannot send, so only their ports are kept. */
static void
take_socket(GateSockets *all, GHashTable *listening, const struct nlmsghdr *header)
{
    const struct inet_diag_msg *message = NLMSG_DATA(header);
    gpointer port = GUINT_TO_POINTER(message->id.idiag_sport);
    int length = (int)(header->nlmsg_len - NLMSG_LENGTH(sizeof(*message)));
    Noted noted = { .family = message->idiag_family,
                    .id = message->id,
                    .inode = message->idiag_inode,
                    .has_data = message->idiag_wqueue > 0,
                    .is_accepted = g_hash_table_contains(listening, port) };

    if (message->idiag_state == TCP_LISTEN) {
        g_hash_table_add(listening, port);
        return;
    }
    for (const struct rtattr *attribute = (const struct rtattr *)(message + 1);
         RTA_OK(attribute, length); attribute = RTA_NEXT(attribute, length)) {
        if (attribute->rta_type == INET_DIAG_CGROUP_ID) {
            memcpy(&noted.cgroup, RTA_DATA(attribute), sizeof(noted.cgroup));
        } else if (attribute->rta_type == INET_DIAG_SKMEMINFO) {
            /* Before Linux 6.11, a destroyed orphan can stay listed with an empty queue. */
            noted.has_data &= ((const uint32_t *)RTA_DATA(attribute))[SK_MEMINFO_WMEM_QUEUED] > 0;
        }
    }
    add(all, &noted);
}

static bool
read_dump(int fd, GateSockets *all, GError **error)
{
    g_autoptr(GHashTable) listening = g_hash_table_new(NULL, NULL);
    g_autofree char *buffer = g_malloc(65536);

    for (;;) {
        ssize_t length = recv(fd, buffer, 65536, 0);
        if (length < 0 && errno == EINTR) {
            continue;
        }
        if (length < 0) {
            return q_set_error_errno(error, errno, "cannot list TCP sockets");
        }
        for (struct nlmsghdr *header = (struct nlmsghdr *)buffer; NLMSG_OK(header, length);
             header = NLMSG_NEXT(header, length)) {
            if (header->nlmsg_type == NLMSG_DONE) {
                return true;
            }
            if (header->nlmsg_type == NLMSG_ERROR) {
                const struct nlmsgerr *failure = NLMSG_DATA(header);
                return q_set_error_errno(error, -failure->error, "cannot list TCP sockets");
            }
            take_socket(all, listening, header);
        }
    }
}

/* Sockets in TIME_WAIT carry no data. */
GateSockets *
gate_sockets_all(GError **error)
{
    static const uint8_t families[] = { AF_INET, AF_INET6 };
    g_autoptr(GateSockets) all = gate_sockets_new();

    for (size_t i = 0; i < G_N_ELEMENTS(families); i++) {
        struct {
            struct nlmsghdr header;
            struct inet_diag_req_v2 request;
        } ask = {
            .header = { .nlmsg_len = sizeof(ask),
                        .nlmsg_type = SOCK_DIAG_BY_FAMILY,
                        .nlmsg_flags = NLM_F_REQUEST | NLM_F_DUMP },
            .request = { .sdiag_family = families[i],
                         .sdiag_protocol = IPPROTO_TCP,
                         .idiag_ext = 1U << (INET_DIAG_SKMEMINFO - 1),
                         .idiag_states = ~(1U << TCP_TIME_WAIT) },
        };
        int fd = diag_open(error);
        if (fd < 0) {
            return NULL;
        }
        bool done = send(fd, &ask, sizeof(ask), 0) == sizeof(ask)
                        ? read_dump(fd, all, error)
                        : q_set_error_errno(error, errno, "cannot request the list of TCP sockets");
        close(fd);
        if (!done) {
            return NULL;
        }
    }
    return g_steal_pointer(&all);
}

/* The inodes of all sockets that @pid has open; a process that just ended has none. */
static void
add_socket_inodes(GHashTable *inodes, pid_t pid)
{
    g_autofree char *folder = g_strdup_printf("/proc/%d/fd", pid);
    DIR *dir = opendir(folder);

    for (struct dirent *entry; dir != NULL && (entry = readdir(dir)) != NULL;) {
        char target[64];
        ssize_t length = readlinkat(dirfd(dir), entry->d_name, target, sizeof(target) - 1);

        if (length > 0) {
            target[length] = '\0';
            if (g_str_has_prefix(target, "socket:[")) {
                uint64_t inode = g_ascii_strtoull(target + strlen("socket:["), NULL, 10);
                g_hash_table_add(inodes, g_memdup2(&inode, sizeof(inode)));
            }
        }
    }
    if (dir != NULL) {
        closedir(dir);
    }
}

static GHashTable *
inodes_of(const pid_t *pids, guint count)
{
    GHashTable *inodes = g_hash_table_new_full(g_int64_hash, g_int64_equal, g_free, NULL);

    for (guint i = 0; i < count; i++) {
        add_socket_inodes(inodes, pids[i]);
    }
    return inodes;
}

static GList *
list_of(const GateSockets *sockets)
{
    return g_hash_table_get_values(sockets->noted);
}

void
gate_sockets_add_held(GateSockets *sockets, const GateSockets *all, const GArray *pids)
{
    g_autoptr(GHashTable) inodes = inodes_of((const pid_t *)pids->data, pids->len);
    g_autoptr(GList) list = list_of(all);

    for (const GList *item = list; item != NULL; item = item->next) {
        const Noted *noted = item->data;

        if (g_hash_table_contains(inodes, &noted->inode)) {
            add(sockets, noted);
        }
    }
}

static bool
is_created_in(const Noted *noted, const GArray *cgroups)
{
    for (guint i = 0; i < cgroups->len; i++) {
        if (g_array_index(cgroups, uint64_t, i) == noted->cgroup) {
            return true;
        }
    }
    return false;
}

/* A mount that a VM's start has made keeps that cgroup, and serves other VMs too. */
static bool
is_smb_mount(const Noted *noted)
{
    uint16_t port = ntohs(noted->id.idiag_dport);

    return noted->inode != 0 && (port == 139 || port == 445);
}

/* Not only orphans: io_uring keeps a socket open for a moment after its process has exited. */
void
gate_sockets_add_created(GateSockets *sockets, const GateSockets *all, const GArray *cgroups)
{
    g_autoptr(GHashTable) own = inodes_of(&(pid_t){ getpid() }, 1);
    g_autoptr(GList) list = list_of(all);

    for (const GList *item = list; item != NULL; item = item->next) {
        const Noted *noted = item->data;

        if (is_created_in(noted, cgroups) && !g_hash_table_contains(own, &noted->inode)
            && !is_smb_mount(noted)) {
            add(sockets, noted);
        }
    }
}

void
gate_sockets_add_orphans(GateSockets *sockets, const GateSockets *all, const GArray *cgroups)
{
    g_autoptr(GList) list = list_of(all);

    for (const GList *item = list; item != NULL; item = item->next) {
        const Noted *noted = item->data;

        if (noted->inode == 0 && noted->has_data
            && (cgroups == NULL || is_created_in(noted, cgroups))) {
            add(sockets, noted);
        }
    }
}

/* The ports of OSDs and metadata servers. Source: Ceph's documentation, ms_bind_port_min. */
static bool
is_ceph_daemon_port(uint16_t port)
{
    return port >= 6800 && port <= 7568;
}

void
gate_sockets_add_kernel_ceph(GateSockets *sockets, const GateSockets *all)
{
    g_autoptr(GList) list = list_of(all);

    for (const GList *item = list; item != NULL; item = item->next) {
        const Noted *noted = item->data;

        if (noted->cgroup == ROOT_CGROUP && !noted->is_accepted
            && is_ceph_daemon_port(ntohs(noted->id.idiag_dport))) {
            add(sockets, noted);
        }
    }
}

static gboolean
has_drained(gpointer cookie, gpointer noted, gpointer all)
{
    const Noted *now = g_hash_table_lookup(((const GateSockets *)all)->noted, cookie);

    return now == NULL || !now->has_data;
}

void
gate_sockets_remove_drained(GateSockets *sockets, GateSockets *all)
{
    g_hash_table_foreach_remove(sockets->noted, has_drained, all);
}

static gboolean
has_data(gpointer cookie, gpointer noted, gpointer data)
{
    return ((const Noted *)noted)->has_data;
}

bool
gate_sockets_any_data(const GateSockets *sockets)
{
    return g_hash_table_find(sockets->noted, has_data, NULL) != NULL;
}

static bool
has_local_peer(const Noted *noted)
{
    return (noted->family == AF_INET && ntohl(noted->id.idiag_dst[0]) >> 24 == IN_LOOPBACKNET)
           || memcmp(noted->id.idiag_src, noted->id.idiag_dst, sizeof(noted->id.idiag_src)) == 0;
}

/* A local server may be a proxy that holds a write. A Ceph daemon is not: an OSD that is cut off
 * cannot commit, and a recovery blocklists the old client. */
static gboolean
is_local(gpointer cookie, gpointer value, gpointer data)
{
    const Noted *noted = value;
    uint16_t port = ntohs(noted->id.idiag_dport);
    bool is_ceph = port == 3300 || port == 6789 || is_ceph_daemon_port(port);

    return !is_ceph && !noted->is_accepted && has_local_peer(noted);
}

static gboolean
is_remote(gpointer cookie, gpointer value, gpointer data)
{
    const Noted *noted = value;

    return !noted->is_accepted && !has_local_peer(noted) && (noted->inode != 0 || noted->has_data);
}

bool
gate_sockets_any_remote(const GateSockets *sockets)
{
    return g_hash_table_find(sockets->noted, is_remote, NULL) != NULL;
}

bool
gate_sockets_any_local(const GateSockets *sockets)
{
    return g_hash_table_find(sockets->noted, is_local, NULL) != NULL;
}

GArray *
gate_sockets_cgroups(const GateSockets *sockets)
{
    GArray *cgroups = g_array_new(FALSE, FALSE, sizeof(uint64_t));
    g_autoptr(GList) list = list_of(sockets);

    for (const GList *item = list; item != NULL; item = item->next) {
        const Noted *noted = item->data;

        if (noted->cgroup != 0 && !is_created_in(noted, cgroups)) {
            g_array_append_val(cgroups, noted->cgroup);
        }
    }
    return cgroups;
}

GStrv
gate_sockets_sources(const GateSockets *sockets)
{
    g_autoptr(GStrvBuilder) sources = g_strv_builder_new();
    g_autoptr(GList) list = list_of(sockets);

    for (const GList *item = list; item != NULL; item = item->next) {
        const Noted *noted = item->data;
        char text[INET6_ADDRSTRLEN];

        if (inet_ntop(noted->family, noted->id.idiag_src, text, sizeof(text)) != NULL) {
            g_strv_builder_add(sources, text);
        }
    }
    return g_strv_builder_end(sources);
}

static void
destroy_one(const Noted *noted)
{
    struct {
        struct nlmsghdr header;
        struct inet_diag_req_v2 request;
    } ask = {
        .header = { .nlmsg_len = sizeof(ask),
                    .nlmsg_type = SOCK_DESTROY,
                    .nlmsg_flags = NLM_F_REQUEST },
        .request = { .sdiag_family = noted->family,
                     .sdiag_protocol = IPPROTO_TCP,
                     .id = noted->id },
    };
    int fd = diag_open(NULL);

    /* The answer does not matter: what counts is whether the socket is there afterwards. */
    if (fd >= 0) {
        (void)!send(fd, &ask, sizeof(ask), 0);
        close(fd);
    }
}

bool
gate_sockets_end(GateSockets *sockets, GError **error)
{
    g_autoptr(GList) list = list_of(sockets);
    guint left = 0;

    if (list == NULL) {
        return true;
    }
    for (const GList *item = list; item != NULL; item = item->next) {
        destroy_one(item->data);
    }
    if (gate_sockets_any_data(sockets) && !netdev_neighbors_drop_waiting(error)) {
        return false;
    }
    g_autoptr(GateSockets) all = gate_sockets_all(error);
    if (all == NULL) {
        return false;
    }
    for (const GList *item = list; item != NULL; item = item->next) {
        uint64_t cookie = cookie_of(&((const Noted *)item->data)->id);
        const Noted *now = g_hash_table_lookup(all->noted, &cookie);

        left += now != NULL && (now->inode != 0 || now->has_data);
    }
    return left == 0
           || q_set_error(error, Q_ERROR_BUSY, "%u TCP sockets of exited processes remain", left);
}
