#include "sdn/dnsmasq.h"
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/pidfd.h>
#include <sys/wait.h>
#include <unistd.h>
#include "sdn/node.h"
#include "sys/clock.h"
#include "sys/file.h"
#include "sys/log.h"
#include "sys/process.h"

enum {
    START_MS = 5000,
    START_POLL_MS = 2,
    STOP_MS = 2000,
    RETRY_MS = 2000,    /* between starts of one that does not stay up */
    QUICK_RESTARTS = 3, /* before that pause applies */
    OUTPUT_MAX_BYTES = 65536,
};

typedef struct {
    char *zone;
    pid_t pid; /* 0: it does not run */
    int pidfd;
    char *config, *hosts; /* what it runs with */
    GHashTable *leased;   /* address -> the MAC address that it may have leased it to */
    int64_t started_ms;
    int failures;
    char *failure;
} Server;

struct SdnDnsmasq {
    GHashTable *by_zone;
    int epoll;
};

char *
sdn_dnsmasq_program(void)
{
    char *path = g_find_program_in_path("dnsmasq");

    return path != NULL ? path : g_find_program_in_path("/usr/sbin/dnsmasq");
}

static char *
file_of(const char *zone, const char *suffix)
{
    return g_strconcat(SDN_RUN_DIR "/dnsmasq-", zone, suffix, NULL);
}

static bool
write_file(const char *zone, const char *suffix, const char *text, GError **error)
{
    g_autofree char *path = file_of(zone, suffix);

    return q_file_write_atomic(path, text, strlen(text), 0644, error);
}

static void
remove_file(const char *zone, const char *suffix)
{
    g_autofree char *path = file_of(zone, suffix);

    unlink(path);
}

/* ------------------------------------------------------------------ processes */

static bool
has_exited(int pidfd, int wait_ms)
{
    struct pollfd set = { pidfd, POLLIN };

    return poll(&set, 1, wait_ms) > 0;
}

/* It keeps nothing on disk, so it needs no chance to clean up. */
static void
kill_process(int pidfd)
{
    pidfd_send_signal(pidfd, SIGKILL, NULL, 0);
    has_exited(pidfd, STOP_MS);
}

static void
stop(Server *server)
{
    if (server->pid != 0) {
        kill_process(server->pidfd);
        waitpid(server->pid, NULL, WNOHANG);
        close(server->pidfd);
        server->pid = 0;
    }
    g_hash_table_remove_all(server->leased);
    remove_file(server->zone, ".child");
    remove_file(server->zone, ".pid");
}

static void
server_free(gpointer data)
{
    Server *server = data;

    stop(server);
    remove_file(server->zone, ".conf");
    remove_file(server->zone, ".hosts");
    remove_file(server->zone, ".err");
    g_hash_table_unref(server->leased);
    g_free(server->zone);
    g_free(server->config);
    g_free(server->hosts);
    g_free(server->failure);
    g_free(server);
}

/* dnsmasq changes its user, which clears the signal that it would get at its parent's death. */
static void
stop_orphan(const char *name)
{
    g_autofree char *path = g_build_filename(SDN_RUN_DIR, name, NULL);
    g_autofree char *text = q_file_read(path, OUTPUT_MAX_BYTES, NULL, NULL);
    char *rest = NULL;
    pid_t pid = text != NULL ? (pid_t)g_ascii_strtoll(text, &rest, 10) : 0;
    int pidfd = pid > 1 ? pidfd_open(pid, 0) : -1;

    if (pidfd >= 0 && q_process_alive(pid, g_ascii_strtoull(rest, NULL, 10))) {
        kill_process(pidfd);
    }
    if (pidfd >= 0) {
        close(pidfd);
    }
    unlink(path);
}

static char *
last_output(const Server *server)
{
    g_autofree char *path = file_of(server->zone, ".err");
    g_autofree char *text = q_file_read(path, OUTPUT_MAX_BYTES, NULL, NULL);
    const char *line = text != NULL ? strrchr(g_strstrip(text), '\n') : NULL;

    line = line != NULL ? line + 1 : text;
    return g_utf8_make_valid(line != NULL && *line != '\0' ? line : "it exited", -1);
}

static bool
spawn(Server *server, GError **error)
{
    g_autofree char *program = sdn_dnsmasq_program(), *conf = file_of(server->zone, ".conf");
    g_autofree char *option = g_strconcat("--conf-file=", conf, NULL);
    g_autofree char *output = file_of(server->zone, ".err");
    const char *argv[] = { program != NULL ? program : "dnsmasq", "--keep-in-foreground", option,
                           NULL };
    int fd = open(output, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0644);
    GPid pid = 0;
    bool done = fd >= 0
                    ? g_spawn_async_with_fds(NULL, (char **)argv, NULL, G_SPAWN_DO_NOT_REAP_CHILD,
                                             NULL, NULL, &pid, -1, fd, fd, error)
                    : q_set_error_errno(error, errno, "%s", output);

    if (fd >= 0) {
        close(fd);
    }
    server->pidfd = done ? pidfd_open(pid, 0) : -1;
    if (done && server->pidfd < 0) {
        done = q_set_error_errno(error, errno, "pidfd_open");
        kill(pid, SIGKILL);
        waitpid(pid, NULL, 0);
    }
    server->pid = done ? pid : 0;
    return done;
}

/* dnsmasq writes its PID file when it has read its options and bound its sockets. */
static bool
await_start(const Server *server, GError **error)
{
    g_autofree char *path = file_of(server->zone, ".pid");

    while (access(path, F_OK) != 0) {
        if (has_exited(server->pidfd, START_POLL_MS)) {
            g_autofree char *why = last_output(server);
            return q_set_error(error, Q_ERROR_IO, "%s", why);
        }
        if (q_clock_mono_ms() > server->started_ms + START_MS) {
            return q_set_error(error, Q_ERROR_TIMEOUT, "it is not ready after %d ms", START_MS);
        }
    }
    return true;
}

static bool
start(const SdnDnsmasq *servers, Server *server, GError **error)
{
    g_autofree char *hosts = file_of(server->zone, ".hosts"), *pid = file_of(server->zone, ".pid");
    g_autofree char *config =
        g_strdup_printf("%sdhcp-hostsfile=%s\npid-file=%s\n", server->config, hosts, pid);

    server->started_ms = q_clock_mono_ms();
    if (!write_file(server->zone, ".conf", config, error)
        || !write_file(server->zone, ".hosts", server->hosts, error) || !spawn(server, error)) {
        return false;
    }
    g_autofree char *child = g_strdup_printf("%d %" G_GUINT64_FORMAT "\n", server->pid,
                                             q_process_start_ticks(server->pid));
    epoll_ctl(servers->epoll, EPOLL_CTL_ADD, server->pidfd,
              &(struct epoll_event){ .events = EPOLLIN | EPOLLONESHOT });
    return write_file(server->zone, ".child", child, error) && await_start(server, error);
}

/* ------------------------------------------------------------------ following the plan */

/* dnsmasq refuses to offer an address that it has leased to another MAC address. */
static bool
changes_hands(const Server *server, GHashTable *owners)
{
    GHashTableIter iter;
    gpointer address, mac;

    g_hash_table_iter_init(&iter, owners);
    while (g_hash_table_iter_next(&iter, &address, &mac)) {
        const char *before = g_hash_table_lookup(server->leased, address);

        if (before != NULL && strcmp(before, mac) != 0) {
            return true;
        }
    }
    return false;
}

static void
remember_owner(gpointer address, gpointer mac, gpointer leased)
{
    g_hash_table_replace(leased, g_strdup(address), g_strdup(mac));
}

static void
note_failure(Server *server, const char *why)
{
    server->failures =
        q_clock_mono_ms() - server->started_ms > RETRY_MS + START_MS ? 1 : server->failures + 1;
    g_free(server->failure);
    server->failure = g_strdup_printf("zone '%s': dnsmasq failed: %s", server->zone, why);
    stop(server);
}

static void
update_server(const SdnDnsmasq *servers, Server *server, const SdnDhcp *dhcp, const SdnIpam *ipam)
{
    g_autoptr(GHashTable) owners = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, g_free);
    g_autofree char *before = server->hosts;
    g_autoptr(GError) error = NULL;

    server->hosts = sdn_dhcp_hosts(dhcp->zone, ipam, owners);
    if (server->pid != 0 && has_exited(server->pidfd, 0)) {
        g_autofree char *why = last_output(server);
        q_warn("zone '%s': dnsmasq stopped, restarting it: %s", server->zone, why);
        note_failure(server, why);
    }
    if (g_strcmp0(server->config, dhcp->config) != 0 || changes_hands(server, owners)) {
        stop(server);
        server->failures = 0;
        g_free(server->config);
        server->config = g_strdup(dhcp->config);
    }
    if (server->pid == 0) {
        if (server->failures < QUICK_RESTARTS
            || q_clock_mono_ms() >= server->started_ms + RETRY_MS) {
            start(servers, server, &error);
        }
    } else if (strcmp(before, server->hosts) != 0
               && write_file(server->zone, ".hosts", server->hosts, &error)) {
        pidfd_send_signal(server->pidfd, SIGHUP, NULL, 0);
    }
    if (error != NULL) {
        note_failure(server, error->message);
    }
    g_hash_table_foreach(owners, remember_owner, server->leased);
}

static gboolean
is_unplanned(gpointer zone, gpointer server, gpointer data)
{
    const SdnPlan *plan = data;

    for (guint i = 0; i < plan->dhcp->len; i++) {
        if (strcmp(((SdnDhcp *)plan->dhcp->pdata[i])->zone->id, zone) == 0) {
            return FALSE;
        }
    }
    return TRUE;
}

void
sdn_dnsmasq_update(SdnDnsmasq *servers, const SdnPlan *plan, const SdnIpam *ipam,
                   GHashTable *faults)
{
    struct epoll_event event;

    while (epoll_wait(servers->epoll, &event, 1, 0) > 0) {
        /* Each server is checked below. */
    }
    g_hash_table_foreach_remove(servers->by_zone, is_unplanned, (gpointer)plan);
    for (guint i = 0; i < plan->dhcp->len; i++) {
        const SdnDhcp *dhcp = plan->dhcp->pdata[i];
        Server *server = g_hash_table_lookup(servers->by_zone, dhcp->zone->id);

        if (server == NULL) {
            server = g_new0(Server, 1);
            server->zone = g_strdup(dhcp->zone->id);
            server->leased = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, g_free);
            g_hash_table_insert(servers->by_zone, server->zone, server);
        }
        update_server(servers, server, dhcp, ipam);
        if (server->pid == 0) {
            g_hash_table_replace(faults, g_strdup(dhcp->zone->subject), g_strdup(server->failure));
        }
    }
}

SdnDnsmasq *
sdn_dnsmasq_new(void)
{
    SdnDnsmasq *servers = g_new0(SdnDnsmasq, 1);
    g_autoptr(GDir) directory = g_dir_open(SDN_RUN_DIR, 0, NULL);

    servers->by_zone = g_hash_table_new_full(g_str_hash, g_str_equal, NULL, server_free);
    servers->epoll = epoll_create1(EPOLL_CLOEXEC);
    for (const char *name; directory != NULL && (name = g_dir_read_name(directory)) != NULL;) {
        if (g_str_has_suffix(name, ".child")) {
            stop_orphan(name);
        }
    }
    return servers;
}

void
sdn_dnsmasq_free(SdnDnsmasq *servers)
{
    g_hash_table_unref(servers->by_zone);
    close(servers->epoll);
    g_free(servers);
}

int
sdn_dnsmasq_fd(const SdnDnsmasq *servers)
{
    return servers->epoll;
}
