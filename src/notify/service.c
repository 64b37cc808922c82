#include "notify/service.h"
#include <stdatomic.h>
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
    REREAD_TICKS = 20, /* of the members */
    QUEUE_REREAD_TICKS = 6 * REREAD_TICKS,
};

static _Atomic bool is_sender_now;

typedef struct {
    CfsClient *cfs;               /* NULL: not connected */
    JsonObject *quorum, *members; /* as last read; NULL: to be read */
    int64_t ticks;
    NotifyElection *election;
    NotifyOutage *outage;
    NotifyDeliverer *deliverer;
    RunnerJob *of_sender;
    bool was_sender;
    char *outage_failure, *spool_failure, *delivery_failure;
} NotifyService;

static void
work_with_quorum(NotifyService *service, JsonObject *members)
{
    g_autoptr(GError) spool_error = NULL, delivery_error = NULL;
    bool is_sender = notify_election_tick(service->election, service->cfs, members);

    if (!atomic_exchange(&is_sender_now, is_sender) && is_sender) {
        runner_wake(service->of_sender, 0);
    }
    if (is_sender != service->was_sender) {
        q_info(is_sender ? "this node now sends the cluster's notifications"
                         : "this node has stopped sending the cluster's notifications");
    }
    service->was_sender = is_sender;
    if (!notify_outage_is_sending(service->outage)) {
        notify_queue_take_spool(service->cfs, &spool_error);
        runner_log_failure(&service->spool_failure, "queue a notification", spool_error);
    }
    notify_deliverer_tick(service->deliverer, service->cfs, is_sender, &delivery_error);
    runner_log_failure(&service->delivery_failure, "process the notification queue",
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

static bool
read_cluster(NotifyService *service)
{
    CfsClient *cfs = service->cfs;
    bool was_quorate = service->quorum != NULL && q_json_bool(service->quorum, "quorate", false);

    if (!was_quorate || service->ticks % QUEUE_REREAD_TICKS == 0) {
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

static bool
tick(JobRun *run, GError **unused)
{
    NotifyService *service = run->data;
    CfsClient *cfs = service->cfs = run->cfs;
    g_autoptr(GError) error = NULL;

    if (run->has_changes) {
        forget_cluster(service);
    }
    if (cfs != NULL) {
        /* This node's events are sent although its disk has failed. */
        cfs_client_set_relay(cfs, true);
    }
    bool known = cfs != NULL && read_cluster(service);

    if (!known) {
        forget_cluster(service);
    } else {
        notify_outage_tick(service->outage, cfs, service->quorum, service->members, &error);
        runner_log_failure(&service->outage_failure, "report the state of quorum", error);
    }
    if (known && q_json_bool(service->quorum, "quorate", false)) {
        work_with_quorum(service, service->members);
    } else {
        is_sender_now = false;
        notify_election_pause(service->election);
    }
    service->ticks++;
    return true;
}

/* A change causes no extra tick, because the election counts them. */
static const JobRow notify_job = {
    .name = "notify",
    .run = tick,
    .needs = JOB_NEEDS_NOTHING,
    .interval_ms = NOTIFY_TICK_MS,
    .deadline_ms = 2 * 60 * 1000,
    .paths = { NOTIFY_QUEUE_DIR, NOTIFY_LEDGER_FILE, NOTIFY_NOTICE_DIR "/" NOTIFY_NOTICE_PREFIX },
    .settle_ms = NOTIFY_TICK_MS,
};

void
notify_service_add(Runner *runner, RunnerJob *of_sender)
{
    NotifyService *service = g_new0(NotifyService, 1);

    service->of_sender = of_sender;
    service->election = notify_election_new();
    service->outage = notify_outage_new();
    service->deliverer = notify_deliverer_new();
    runner_add(runner, &notify_job, service);
}

bool
notify_service_is_sender(void)
{
    return is_sender_now;
}
