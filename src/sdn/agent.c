#include "sdn/agent.h"
#include <errno.h>
#include <linux/rtnetlink.h>
#include <poll.h>
#include <string.h>
#include <sys/eventfd.h>
#include <sys/stat.h>
#include <unistd.h>
#include "base/sorted.h"
#include "sdn/dnsmasq.h"
#include "sdn/forwarding.h"
#include "sdn/frr.h"
#include "sdn/kernel.h"
#include "sdn/nat.h"
#include "netdev/netlink.h"
#include "sdn/node.h"
#include "sys/clock.h"
#include "sys/file.h"
#include "sys/log.h"

enum {
    ROUNDS_MAX = 4,   /* of reading the kernel's state and taking steps, in one pass */
    SETTLE_MS = 50,   /* after a change by another program, which usually makes several */
    SETTLE_SHARE = 5, /* and at least this many times as long as the last pass took */
    SETTLE_MAX_MS = 2000,
    RETRY_MS = 3000,
    FRR_RETRY_MS = 15000,
    IPV6_POLL_MS = 2000, /* for the setting of forwarding, while a zone needs it */
};

/* What the main thread has handed over. Texts are "" for an absent file and NULL if unchanged. */
typedef struct {
    char *node, *cluster, *running, *ipam;
    GArray *others;
    bool wake, quit;
} Inbox;

struct SdnAgent {
    GThread *thread;
    int wake_fd;
    GMutex lock;
    Inbox inbox;
    SdnReportFunc report;
    gpointer data;

    /* Of the thread. */
    char *node, *cluster;
    GArray *others;    /* (nullable) */
    SdnConfig *config; /* the last readable one */
    SdnIpam *ipam;     /* likewise */
    SdnPlan *plan;     /* of the last pass over the devices; NULL if that failed */
    char *failure;
    SdnDnsmasq *dnsmasq;
    SdnNat *nat;
    struct mnl_socket *monitor; /* NULL while the node has no SDN */
    GHashTable *logged;         /* subject -> its fault as last logged */
    int64_t due_ms, pass_ms;    /* of the next pass over the devices, 0: none; of the last one */
    char *frr_failure;
    int64_t frr_retry_ms;
    int ipv6_forwarding; /* the setting after the last pass */
};

/* ------------------------------------------------------------------ devices */

static void
open_monitor(SdnAgent *agent)
{
    unsigned groups = RTMGRP_LINK | RTMGRP_IPV4_IFADDR | RTMGRP_IPV6_IFADDR | RTMGRP_IPV4_ROUTE
                      | RTMGRP_IPV6_ROUTE | RTMGRP_NEIGH | 1U << (RTNLGRP_IPV4_NETCONF - 1);
    g_autoptr(GError) error = NULL;

    agent->monitor = netlink_monitor_open(groups, &error);
    if (agent->monitor == NULL) {
        q_warn("%s; continuing without repairs", error->message);
    }
}

/* Neighbours and the routes of VRFs change all the time, and are not part of a plan. */
static bool
is_relevant(const struct nlmsghdr *message)
{
    static const uint8_t all_zero[6];

    if (message->nlmsg_type == RTM_NEWROUTE || message->nlmsg_type == RTM_DELROUTE) {
        const struct rtmsg *route = mnl_nlmsg_get_payload(message);
        return route->rtm_protocol == SDN_PROTOCOL || route->rtm_table == RT_TABLE_MAIN;
    }
    if (message->nlmsg_type == RTM_DELNEIGH) {
        const struct ndmsg *neighbour = mnl_nlmsg_get_payload(message);
        const struct nlattr *mac = netlink_attributes(message, sizeof *neighbour).at[NDA_LLADDR];
        return neighbour->ndm_family == AF_BRIDGE && mac != NULL
               && memcmp(mnl_attr_get_payload(mac), all_zero, sizeof all_zero) == 0;
    }
    return message->nlmsg_type != RTM_NEWNEIGH && message->nlmsg_type != RTM_GETNEIGH;
}

static void
on_notification(const struct nlmsghdr *message, gpointer changed)
{
    *(bool *)changed |= is_relevant(message);
}

/* Returns: whether anything that a plan depends on has changed */
static bool
drain_monitor(const SdnAgent *agent)
{
    bool changed = false;

    return agent->monitor != NULL
           && (!netlink_monitor_read(agent->monitor, on_notification, &changed) || changed);
}

/* For sdn_node_join(), which sets the flags before a VM's first packet. */
static void
write_port_flags(const SdnPlan *plan)
{
    g_autoptr(GDir) directory = g_dir_open(SDN_PORTS_DIR, 0, NULL);

    for (const char *name; directory != NULL && (name = g_dir_read_name(directory)) != NULL;) {
        const SdnLink *link = g_hash_table_lookup(plan->by_name, name);
        g_autofree char *path = g_build_filename(SDN_PORTS_DIR, name, NULL);

        if (link != NULL ? !link->guests.isolated && !link->guests.no_learning
                         : !g_hash_table_contains(plan->kept, name)) {
            unlink(path);
        }
    }
    for (guint i = 0; i < plan->links->len; i++) {
        const SdnLink *link = plan->links->pdata[i];
        g_autoptr(GError) error = NULL;

        if (!link->guests.isolated && !link->guests.no_learning) {
            continue;
        }
        g_autofree char *path = g_build_filename(SDN_PORTS_DIR, link->name, NULL);
        g_autofree char *words = g_strconcat(link->guests.isolated ? "isolated\n" : "",
                                             link->guests.no_learning ? "nolearning\n" : "", NULL);
        if (!q_file_write_atomic(path, words, strlen(words), 0644, &error)) {
            q_warn("vnet '%s': new ports get their flags late: %s", link->name, error->message);
        }
    }
}

static bool
has_work(const SdnPlan *plan, const SdnHost *host)
{
    for (guint i = 0; i < host->links->len; i++) {
        if (((SdnLink *)host->links->pdata[i])->ours) {
            return true;
        }
    }
    return plan->links->len > 0 || plan->frr != NULL || g_hash_table_size(plan->faults) > 0
           || g_hash_table_size(plan->mtus) > 0;
}

static void
carry_fault(gpointer subject, gpointer why, gpointer faults)
{
    if (!g_hash_table_contains(faults, subject)) {
        g_hash_table_insert(faults, g_strdup(subject), g_strdup(why));
    }
}

/* The events of our own steps are dropped before the state is read again, so a step that always
 * fails causes no loop, and no change by another program is missed. */
static bool
update_devices(SdnAgent *agent, GError **error)
{
    g_clear_pointer(&agent->plan, sdn_plan_free);
    if (agent->monitor == NULL) {
        open_monitor(agent);
    }
    for (int round = 1; round <= ROUNDS_MAX; round++) {
        drain_monitor(agent);
        g_autoptr(SdnHost) host =
            sdn_node_read(agent->config, agent->node, agent->cluster, agent->others, error);
        g_autoptr(SdnPlan) before = g_steal_pointer(&agent->plan);

        if (host == NULL) {
            return false;
        }
        agent->plan = sdn_plan_new(agent->config, host);
        if (before == NULL) {
            write_port_flags(agent->plan);
        } else if (round > 2) { /* a step may have failed because of a race: it gets a second try */
            g_hash_table_foreach(before->faults, carry_fault, agent->plan->faults);
        }
        g_autoptr(GArray) steps = sdn_steps(agent->plan, host);
        if (sdn_kernel_apply(agent->plan, steps) > 0 && round < ROUNDS_MAX) {
            continue;
        }
        if (!has_work(agent->plan, host)) {
            g_clear_pointer(&agent->monitor, mnl_socket_close);
        }
        return true;
    }
    g_assert_not_reached();
}

/* ------------------------------------------------------------------ services and status */

static void
fail_all(SdnStatus *status, const GPtrArray *subjects, const char *why)
{
    for (guint i = 0; i < subjects->len; i++) {
        const char *subject = subjects->pdata[i];
        g_autofree char *text = sdn_fault_text(subject, why);

        carry_fault((gpointer)subject, text, status->faults);
    }
    if (subjects->len == 0) {
        q_warn("%s", why);
    }
}

static void
update_frr(SdnAgent *agent, SdnStatus *status)
{
    const SdnPlan *plan = agent->plan;
    g_autoptr(GError) error = NULL;

    if (plan->frr_unknown || sdn_frr_is_current(plan->frr)) {
        g_clear_pointer(&agent->frr_failure, g_free);
        return;
    }
    if (agent->frr_failure == NULL) {
        /* VMs of other zones need not wait for it. */
        for (guint i = 0; i < plan->frr_owners->len; i++) {
            g_hash_table_add(status->pending, g_strdup(plan->frr_owners->pdata[i]));
        }
        agent->report(status, agent->data);
        g_hash_table_remove_all(status->pending);
    }
    if (agent->frr_failure == NULL || q_clock_mono_ms() >= agent->frr_retry_ms) {
        g_free(agent->frr_failure);
        agent->frr_failure = sdn_frr_apply(plan->frr, &error) ? NULL : g_strdup(error->message);
        agent->frr_retry_ms = q_clock_mono_ms() + FRR_RETRY_MS;
    }
    if (agent->frr_failure != NULL) {
        fail_all(status, plan->frr_owners, agent->frr_failure);
    }
}

static void
log_changes(SdnAgent *agent, const SdnStatus *status)
{
    g_autoptr(GPtrArray) now = q_sorted_keys(status->faults), old = q_sorted_keys(agent->logged);

    for (guint i = 0; i < old->len; i++) {
        if (!g_hash_table_contains(status->faults, old->pdata[i])) {
            q_notice("%s has no error any more", (char *)old->pdata[i]);
            g_hash_table_remove(agent->logged, old->pdata[i]);
        }
    }
    for (guint i = 0; i < now->len; i++) {
        const char *why = g_hash_table_lookup(status->faults, now->pdata[i]);

        if (g_strcmp0(why, g_hash_table_lookup(agent->logged, now->pdata[i])) != 0) {
            q_err("%s", why);
            g_hash_table_replace(agent->logged, g_strdup(now->pdata[i]), g_strdup(why));
        }
    }
}

static void
schedule(SdnAgent *agent, int64_t delay_ms)
{
    int64_t due_ms = q_clock_mono_ms() + delay_ms;

    agent->due_ms = agent->due_ms == 0 ? due_ms : MIN(agent->due_ms, due_ms);
}

static void
update_services(SdnAgent *agent)
{
    g_autoptr(SdnStatus) status = sdn_status_new(agent->config->version);
    g_autoptr(GError) error = NULL;

    status->failure = g_strdup(agent->failure);
    if (agent->plan != NULL) {
        sdn_dnsmasq_update(agent->dnsmasq, agent->plan, agent->ipam, status->faults);
        g_hash_table_foreach(agent->plan->faults, carry_fault, status->faults);
        if (!sdn_forwarding_update(agent->nat, agent->plan, &error)) {
            fail_all(status, agent->plan->nat_owners, error->message);
        }
        agent->ipv6_forwarding = sdn_forwarding_ipv6_setting();
        update_frr(agent, status);
    }
    if (status->failure != NULL || g_hash_table_size(status->faults) > 0) {
        schedule(agent, RETRY_MS);
    }
    log_changes(agent, status);
    agent->report(status, agent->data);
}

static void
take_pass(SdnAgent *agent)
{
    g_autoptr(GError) error = NULL;
    g_autofree char *before = g_steal_pointer(&agent->failure);
    int64_t started_ms = q_clock_mono_ms();

    agent->due_ms = 0;
    if (!q_file_make_dir(SDN_PORTS_DIR, 0755, &error) || !update_devices(agent, &error)) {
        agent->failure = g_strdup(error->message);
        if (g_strcmp0(before, agent->failure) != 0) {
            q_err("SDN: %s", agent->failure);
        }
    }
    agent->pass_ms = q_clock_mono_ms() - started_ms;
}

/* ------------------------------------------------------------------ the thread */

static void
inbox_clear(Inbox *inbox)
{
    g_free(inbox->node);
    g_free(inbox->cluster);
    g_free(inbox->running);
    g_free(inbox->ipam);
    g_clear_pointer(&inbox->others, g_array_unref);
}
G_DEFINE_AUTO_CLEANUP_CLEAR_FUNC(Inbox, inbox_clear)

/* An unreadable file must not take the networks away from running VMs. */
static void
adopt(SdnAgent *agent, Inbox *inbox)
{
    g_autoptr(GError) bad_config = NULL, bad_ipam = NULL;
    SdnConfig *config =
        inbox->running != NULL ? sdn_config_parse_running(inbox->running, &bad_config) : NULL;
    SdnIpam *ipam = inbox->ipam != NULL ? sdn_ipam_parse(inbox->ipam, &bad_ipam) : NULL;

    if (config != NULL) {
        g_clear_pointer(&agent->plan, sdn_plan_free);
        g_clear_pointer(&agent->frr_failure, g_free);
        sdn_config_free(agent->config);
        g_free(agent->node);
        g_free(agent->cluster);
        agent->config = config;
        agent->node = g_steal_pointer(&inbox->node);
        agent->cluster = g_steal_pointer(&inbox->cluster);
    }
    if (ipam != NULL) {
        sdn_ipam_free(agent->ipam);
        agent->ipam = ipam;
    }
    if (inbox->others != NULL) {
        g_clear_pointer(&agent->others, g_array_unref);
        agent->others = g_array_ref(inbox->others);
    }
    if (config != NULL || inbox->others != NULL || inbox->wake) {
        schedule(agent, 0);
    }
    if (bad_config != NULL) {
        q_err("%s; the networks stay as they are", bad_config->message);
    }
    if (bad_ipam != NULL) {
        q_err("%s; DHCP continues with the addresses that it has", bad_ipam->message);
    }
}

/* Returns: false: the thread must exit */
static bool
read_inbox(SdnAgent *agent)
{
    eventfd_t count;

    eventfd_read(agent->wake_fd, &count);
    g_mutex_lock(&agent->lock);
    g_auto(Inbox) inbox = agent->inbox;
    agent->inbox = (Inbox){ 0 };
    g_mutex_unlock(&agent->lock);
    adopt(agent, &inbox);
    return !inbox.quit;
}

static gpointer
work(gpointer data)
{
    enum { INBOX, DEVICES, NAT, DNSMASQ, SOURCES };
    SdnAgent *agent = data;

    for (;;) {
        struct pollfd set[SOURCES] = {
            [INBOX] = { agent->wake_fd, POLLIN },
            [DEVICES] = { agent->monitor != NULL ? mnl_socket_get_fd(agent->monitor) : -1, POLLIN },
            [NAT] = { sdn_nat_fd(agent->nat), POLLIN },
            [DNSMASQ] = { agent->plan != NULL ? sdn_dnsmasq_fd(agent->dnsmasq) : -1, POLLIN },
        };
        bool has_timer = agent->due_ms != 0 && agent->config != NULL;
        bool polls_ipv6 = agent->plan != NULL && agent->plan->forward_ipv6;

        poll(set, SOURCES,
             has_timer    ? (int)MAX(agent->due_ms - q_clock_mono_ms(), 0)
             : polls_ipv6 ? IPV6_POLL_MS
                          : -1);
        if (polls_ipv6 && sdn_forwarding_ipv6_setting() != agent->ipv6_forwarding) {
            schedule(agent, 0);
        }
        if (set[INBOX].revents != 0 && !read_inbox(agent)) {
            return NULL;
        }
        if (drain_monitor(agent) || (set[NAT].revents != 0 && sdn_nat_is_damaged(agent->nat))) {
            schedule(agent, CLAMP(SETTLE_SHARE * agent->pass_ms, SETTLE_MS, SETTLE_MAX_MS));
        }
        bool is_due = agent->due_ms != 0 && q_clock_mono_ms() >= agent->due_ms;
        if (agent->config != NULL && is_due) {
            take_pass(agent);
        }
        if (agent->config != NULL && (is_due || set[INBOX].revents || set[DNSMASQ].revents)) {
            update_services(agent);
        }
    }
}

/* ------------------------------------------------------------------ the main thread */

SdnAgent *
sdn_agent_new(SdnReportFunc report, gpointer data)
{
    SdnAgent *agent = g_new0(SdnAgent, 1);

    g_mutex_init(&agent->lock);
    agent->report = report;
    agent->data = data;
    agent->wake_fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
    agent->ipam = sdn_ipam_parse(NULL, NULL);
    agent->dnsmasq = sdn_dnsmasq_new();
    agent->nat = sdn_nat_new();
    agent->logged = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, g_free);
    agent->thread = g_thread_new("sdn", work, agent);
    return agent;
}

static void
unlock_and_wake(SdnAgent *agent)
{
    g_mutex_unlock(&agent->lock);
    eventfd_write(agent->wake_fd, 1);
}

static void
replace_text(char **slot, const char *text)
{
    g_free(*slot);
    *slot = g_strdup(text != NULL ? text : "");
}

void
sdn_agent_set_running(SdnAgent *agent, const char *node, const char *cluster, const char *text)
{
    g_mutex_lock(&agent->lock);
    replace_text(&agent->inbox.node, node);
    replace_text(&agent->inbox.cluster, cluster);
    replace_text(&agent->inbox.running, text);
    unlock_and_wake(agent);
}

void
sdn_agent_set_ipam(SdnAgent *agent, const char *text)
{
    g_mutex_lock(&agent->lock);
    replace_text(&agent->inbox.ipam, text);
    unlock_and_wake(agent);
}

void
sdn_agent_set_others(SdnAgent *agent, GArray *others)
{
    g_mutex_lock(&agent->lock);
    g_clear_pointer(&agent->inbox.others, g_array_unref);
    agent->inbox.others = g_array_ref(others);
    unlock_and_wake(agent);
}

void
sdn_agent_wake(SdnAgent *agent)
{
    g_mutex_lock(&agent->lock);
    agent->inbox.wake = true;
    unlock_and_wake(agent);
}

void
sdn_agent_free(SdnAgent *agent)
{
    g_mutex_lock(&agent->lock);
    agent->inbox.quit = true;
    unlock_and_wake(agent);
    g_thread_join(agent->thread);

    inbox_clear(&agent->inbox);
    sdn_dnsmasq_free(agent->dnsmasq);
    sdn_nat_free(agent->nat);
    g_clear_pointer(&agent->monitor, mnl_socket_close);
    sdn_plan_free(agent->plan);
    sdn_config_free(agent->config);
    sdn_ipam_free(agent->ipam);
    g_clear_pointer(&agent->others, g_array_unref);
    g_hash_table_unref(agent->logged);
    g_free(agent->node);
    g_free(agent->cluster);
    g_free(agent->failure);
    g_free(agent->frr_failure);
    close(agent->wake_fd);
    g_mutex_clear(&agent->lock);
    g_free(agent);
}
