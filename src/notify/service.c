#include "notify/service.h"
#include "cfs/conditions.h"
#include "notify/delivery.h"
#include "notify/election.h"
#include "notify/outage.h"
#include "notify/queue.h"
#include "sys/log.h"

struct NotifyService {
    char *program;
    CfsClient *cfs; /* NULL: not connected */
    NotifyElection *election;
    NotifyOutage *outage;
    NotifyDeliverer *deliverer;
    int is_sender; /* atomic */
    bool was_sender;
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
tick(NotifyService *service)
{
    g_autoptr(GError) error = NULL;

    if (service->cfs == NULL) {
        service->cfs = cfs_client_connect(service->program, NULL);
    }
    CfsClient *cfs = service->cfs;
    if (cfs != NULL) {
        cfs_client_set_relay(cfs,
                             true); /* this node's events are sent although its disk has failed */
    }
    g_autoptr(JsonObject) quorum =
        cfs != NULL ? cfs_client_call(cfs, "quorum", NULL, CFS_TIMEOUT_MS, NULL) : NULL;
    g_autoptr(JsonObject) members =
        quorum != NULL ? cfs_client_call(cfs, "members", NULL, CFS_TIMEOUT_MS, NULL) : NULL;

    if (members == NULL) {
        g_clear_pointer(&service->cfs, cfs_client_free);
    } else {
        notify_outage_tick(service->outage, cfs, quorum, members, &error);
        notify_log_failure(&service->outage_failure, "report the state of quorum", error);
    }
    if (members != NULL && q_json_bool(quorum, "quorate", false)) {
        work_with_quorum(service, members);
    } else {
        g_atomic_int_set(&service->is_sender, false);
        notify_election_pause(service->election);
    }
}

static gpointer
run(gpointer service)
{
    for (;;) {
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
