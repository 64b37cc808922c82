#include "notify/service.h"
#include "cfs/client/conditions.h"
#include "notify/core/ha_notice.h"
#include "notify/core/ledger.h"
#include "notify/delivery.h"
#include "notify/election.h"
#include "notify/outage.h"
#include "notify/queue.h"
#include "sys/log.h"

enum {
    STANDBY_TICKS = 2, /* between two reads of the members by a node that may have to take over */
    REREAD_TICKS = 20, /* in case the watch is not connected */
    WATCHED_REREAD_TICKS = 6 * REREAD_TICKS, /* of the queue, while the watch is connected */
};

struct NotifyService {
    char *program;
    CfsClient *cfs;               /* NULL: not connected */
    JsonObject *quorum, *members; /* as last read; NULL: to be read */
    int64_t ticks;
    NotifyElection *election;
    NotifyOutage *outage;
    NotifyDeliverer *deliverer;
    int is_sender; /* atomic */
    bool was_sender, is_watching;
    char *outage_failure, *spool_failure, *delivery_failure;
};

void
notify_log_failure(char **logged, const char *action, const GError *error)
{
    if (g_error_matches(error, Q_ERROR, Q_ERROR_CONFLICT)
        || g_error_matches(error, Q_ERROR, Q_ERROR_NO_QUORUM)) {
        return;
    }
    if (error != NULL && g_strcmp0(*logged, error->message) != 0) {
        q_warn("cannot %s, retrying: %s", action, error->message);
    }
    g_free(*logged);
    *logged = error != NULL ? g_strdup(error->message) : NULL;
}

static void
work_with_quorum(NotifyService *service, JsonObject *members)
{
    g_autoptr(GError) spool_error = NULL, delivery_error = NULL;
    bool is_sender = notify_election_tick(service->election, service->cfs, members);

    g_atomic_int_set(&service->is_sender, is_sender);
    if (is_sender != service->was_sender) {
        q_info(is_sender ? "this node now sends the cluster's notifications"
                         : "this node has stopped sending the cluster's notifications");
    }
    service->was_sender = is_sender;
    if (!notify_outage_is_sending(service->outage)) {
        notify_queue_take_spool(service->cfs, &spool_error);
        notify_log_failure(&service->spool_failure, "queue a notification", spool_error);
    }
    notify_deliverer_tick(service->deliverer, service->cfs, is_sender, &delivery_error);
    notify_log_failure(&service->delivery_failure, "process the notification queue",
                       delivery_error);
}

static void
forget_membership(NotifyService *service)
{
    g_clear_pointer(&service->quorum, json_object_unref);
    g_clear_pointer(&service->members, json_object_unref);
}

static void
forget_cluster(NotifyService *service)
{
    forget_membership(service);
    notify_deliverer_invalidate(service->deliverer);
}

static void
on_change(CfsClient *client, JsonObject *message, gpointer service)
{
    forget_cluster(service);
}

static void
on_connected(CfsClient *client, gpointer service)
{
    ((NotifyService *)service)->is_watching = true;
    forget_cluster(service);
}

static void
on_lost(CfsClient *client, gpointer service)
{
    ((NotifyService *)service)->is_watching = false;
    forget_cluster(service);
}

static bool
read_cluster(NotifyService *service)
{
    CfsClient *cfs = service->cfs;
    bool was_quorate = service->quorum != NULL && q_json_bool(service->quorum, "quorate", false);

    if (!was_quorate
        || service->ticks % (service->is_watching ? WATCHED_REREAD_TICKS : REREAD_TICKS) == 0) {
        notify_deliverer_invalidate(service->deliverer);
    }
    if (!was_quorate || service->ticks % REREAD_TICKS == 0) {
        forget_membership(service);
        service->quorum = cfs_client_call(cfs, "quorum", NULL, CFS_TIMEOUT_MS, NULL);
    } else if (!service->was_sender && service->ticks % STANDBY_TICKS == 0
               && !notify_election_hears_sender(service->election)) {
        g_clear_pointer(&service->members, json_object_unref);
    }
    if (service->quorum != NULL && service->members == NULL) {
        service->members = cfs_client_call(cfs, "members", NULL, CFS_TIMEOUT_MS, NULL);
    }
    return service->members != NULL;
}

static void
tick(NotifyService *service)
{
    g_autoptr(GError) error = NULL;

    if (service->cfs == NULL) {
        service->cfs = cfs_client_connect(service->program, NULL);
    }
    CfsClient *cfs = service->cfs;
    if (cfs != NULL) {
        /* This node's events are sent although its disk has failed. */
        cfs_client_set_relay(cfs, true);
    }
    bool known = cfs != NULL && read_cluster(service);

    if (!known) {
        forget_cluster(service);
        g_clear_pointer(&service->cfs, cfs_client_free);
    } else {
        notify_outage_tick(service->outage, cfs, service->quorum, service->members, &error);
        notify_log_failure(&service->outage_failure, "report the state of quorum", error);
    }
    if (known && q_json_bool(service->quorum, "quorate", false)) {
        work_with_quorum(service, service->members);
    } else {
        g_atomic_int_set(&service->is_sender, false);
        notify_election_pause(service->election);
    }
}

static gpointer
run(gpointer data)
{
    static const char *const watched[] = { NOTIFY_QUEUE_DIR, NOTIFY_LEDGER_FILE,
                                           NOTIFY_NOTICE_DIR "/" NOTIFY_NOTICE_PREFIX, NULL };
    NotifyService *service = data;
    GMainContext *context = g_main_context_new();

    g_main_context_push_thread_default(context);
    cfs_client_watch(cfs_client_new_async(service->program, on_connected, on_lost, service),
                     watched, NULL, on_change, service);
    g_main_context_pop_thread_default(context);
    for (;; service->ticks++) {
        while (g_main_context_iteration(context, FALSE)) {
        }
        tick(service);
        g_usleep((gulong)NOTIFY_TICK_MS * 1000);
    }
    return NULL;
}

NotifyService *
notify_service_start(const char *program)
{
    NotifyService *service = g_new0(NotifyService, 1);

    service->program = g_strdup(program);
    service->election = notify_election_new();
    service->outage = notify_outage_new();
    service->deliverer = notify_deliverer_new();
    g_thread_unref(g_thread_new("notify", run, service));
    return service;
}

bool
notify_service_is_sender(const NotifyService *service)
{
    return g_atomic_int_get(&service->is_sender) != 0;
}
