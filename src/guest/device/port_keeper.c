#include "guest/device/port_keeper.h"
#include <glib-unix.h>
#include <linux/rtnetlink.h>
#include "cfs/client/conditions.h"
#include "guest/device/port_repair.h"
#include "netdev/netlink.h"
#include "sys/clock.h"
#include "sys/log.h"

enum {
    DELAY_MS = 500, /* ifup configures a bridge in several steps */
    POLL_MS = 5000, /* for what no link notification announces */
    RETRY_MAX_MS = 8000,
    SLICE_MS = 200, /* of repairs in one turn of the main loop: starting VMs wait for this daemon */
};

/* A port that was broken at the last check. */
typedef struct {
    int retry_ms; /* 0: no repair has failed */
    int64_t retry_at_ms;
    char *failure; /* (nullable) */
    char *logged;  /* (nullable) */
} Trouble;

typedef struct {
    CfsClient *cfs;
    bool is_connected;          /* at least once */
    struct mnl_socket *monitor; /* (nullable) */
    guint monitor_source, timer_source;
    int64_t check_at_ms;
    GHashTable *troubles; /* name of a tap -> Trouble */
    char *published;      /* NULL: cfsd may have another text */
} Keeper;

static gboolean check(gpointer data);

static void
check_in(Keeper *keeper, int64_t delay_ms)
{
    int64_t at_ms = q_clock_mono_ms() + delay_ms;

    if (keeper->timer_source == 0 || at_ms < keeper->check_at_ms) {
        g_clear_handle_id(&keeper->timer_source, g_source_remove);
        keeper->timer_source = g_timeout_add((guint)delay_ms, check, keeper);
        keeper->check_at_ms = at_ms;
    }
}

static void
trouble_free(gpointer data)
{
    Trouble *trouble = data;

    g_free(trouble->failure);
    g_free(trouble->logged);
    g_free(trouble);
}

static GHashTable *
troubles_new(void)
{
    return g_hash_table_new_full(g_str_hash, g_str_equal, g_free, trouble_free);
}

static void
on_published(CfsClient *client, JsonObject *ok, const GError *error, gpointer data)
{
    Keeper *keeper = data;

    /* After a lost connection they are published in any case. */
    if (ok == NULL && error->code != Q_ERROR_UNREACHABLE) {
        g_clear_pointer(&keeper->published, g_free);
        check_in(keeper, POLL_MS);
    }
}

static void
publish(Keeper *keeper, const GPtrArray *conditions)
{
    g_autofree char *text = node_conditions_text(conditions);

    if (keeper->is_connected && g_strcmp0(text, keeper->published) != 0) {
        g_free(keeper->published);
        keeper->published = g_steal_pointer(&text);
        cfs_client_send(keeper->cfs, "status.set", cfs_conditions_arguments("ports", conditions),
                        on_published, keeper);
    }
}

static void
attempt_repair(const GuestBrokenPort *broken, Trouble *trouble)
{
    g_autoptr(GError) error = NULL;

    g_clear_pointer(&trouble->failure, g_free);
    if (guest_port_repair(broken, &error)) {
        trouble->retry_ms = 0;
    } else {
        trouble->failure = g_strdup(error->message);
        trouble->retry_ms = CLAMP(2 * trouble->retry_ms, DELAY_MS, RETRY_MAX_MS);
    }
    trouble->retry_at_ms = q_clock_mono_ms() + trouble->retry_ms;
}

static void
handle_port(Keeper *keeper, const GuestBrokenPort *broken, Trouble *trouble, int64_t until_ms,
            GPtrArray *conditions)
{
    const GuestPort *port = broken->record->port;
    g_autoptr(QFileLock) lock = guest_port_claim(broken);
    int64_t now_ms = q_clock_mono_ms();

    if (lock == NULL) {
        check_in(keeper, DELAY_MS);
        return;
    }
    bool was_broken = trouble->logged != NULL;
    bool is_blocked = (broken->faults & GUEST_PORT_BLOCKED) != 0;
    if (now_ms >= trouble->retry_at_ms && now_ms < until_ms) {
        attempt_repair(broken, trouble);
    }
    /* The next check confirms a repair. A bridge that returns is announced by the kernel. */
    if (!is_blocked || trouble->failure != NULL || now_ms >= until_ms) {
        check_in(keeper, MAX(trouble->retry_at_ms - now_ms, DELAY_MS));
    }
    g_autofree char *fault = guest_port_fault_text(port, broken->faults);
    g_autofree char *text =
        g_strconcat(fault, trouble->failure != NULL ? ": " : NULL, trouble->failure, NULL);
    if (g_strcmp0(text, trouble->logged) != 0) {
        q_warn("%s", text);
    }
    /* Also if the repair seems to work: another program may be undoing it. */
    if (is_blocked || trouble->failure != NULL || was_broken) {
        node_conditions_add(conditions, NODE_PORT, port->ifname, "%s", text);
    }
    g_free(trouble->logged);
    trouble->logged = g_steal_pointer(&text);
}

static void
log_restored(gpointer tap, gpointer trouble, gpointer data)
{
    g_autoptr(GuestPortRecord) record = guest_port_record_read(tap);

    if (((Trouble *)trouble)->logged != NULL && record != NULL && record->port != NULL) {
        q_notice("port '%s' is restored on '%s'", (const char *)tap, record->port->bridge);
    }
}

static gboolean
check(gpointer data)
{
    Keeper *keeper = data;
    g_auto(GuestPortSurvey) survey = { 0 };
    g_autoptr(GPtrArray) conditions = node_conditions_new();

    keeper->timer_source = 0;
    guest_ports_survey(&survey);
    if (survey.is_partial || survey.has_rates || keeper->monitor == NULL) {
        check_in(keeper, survey.is_partial ? 2 * DELAY_MS : POLL_MS);
    }
    if (survey.broken == NULL) {
        return G_SOURCE_REMOVE;
    }
    g_autoptr(GHashTable) before = keeper->troubles;
    int64_t until_ms = q_clock_mono_ms() + SLICE_MS;
    keeper->troubles = troubles_new();
    for (guint i = 0; i < survey.broken->len; i++) {
        const GuestBrokenPort *broken = survey.broken->pdata[i];
        const char *name = broken->record->port->ifname;
        gpointer tap = NULL, trouble = NULL;

        if (!g_hash_table_steal_extended(before, name, &tap, &trouble)) {
            tap = g_strdup(name);
            trouble = g_new0(Trouble, 1);
        }
        g_hash_table_insert(keeper->troubles, tap, trouble);
        handle_port(keeper, broken, trouble, until_ms, conditions);
    }
    g_hash_table_foreach(before, log_restored, NULL);
    publish(keeper, conditions);
    return G_SOURCE_REMOVE;
}

static void
on_notification(const struct nlmsghdr *message, gpointer data)
{
    /* Which device has changed does not matter: a check reads them all. */
}

static gboolean
on_monitor(int fd, GIOCondition condition, gpointer data)
{
    Keeper *keeper = data;

    netlink_monitor_read(keeper->monitor, on_notification, NULL);
    check_in(keeper, DELAY_MS);
    return G_SOURCE_CONTINUE;
}

static void
on_changed(gpointer state, const NetdChange *change)
{
    Keeper *keeper = state;

    if (change->paths == NULL) {
        keeper->is_connected = true;
        g_clear_pointer(&keeper->published, g_free);
        check_in(keeper, DELAY_MS);
    }
}

static gpointer
start(CfsClient *cfs)
{
    Keeper *keeper = g_new0(Keeper, 1);
    g_autoptr(GError) error = NULL;

    keeper->cfs = cfs;
    keeper->troubles = troubles_new();
    keeper->monitor = netlink_monitor_open(RTMGRP_LINK, &error);
    if (keeper->monitor == NULL) {
        q_warn("checking the ports of VMs only every %d s: %s", POLL_MS / 1000, error->message);
    } else {
        keeper->monitor_source = g_unix_fd_add(mnl_socket_get_fd(keeper->monitor),
                                               G_IO_IN | G_IO_ERR, on_monitor, keeper);
    }
    check_in(keeper, DELAY_MS);
    return keeper;
}

static void
stop(gpointer state)
{
    Keeper *keeper = state;

    g_clear_handle_id(&keeper->monitor_source, g_source_remove);
    g_clear_handle_id(&keeper->timer_source, g_source_remove);
    g_clear_pointer(&keeper->monitor, mnl_socket_close);
    g_hash_table_unref(keeper->troubles);
    g_free(keeper->published);
    g_free(keeper);
}

static const char *const prefixes[] = { NULL };

const NetdModule guest_port_keeper_module = { prefixes, start, on_changed, NULL, stop };
