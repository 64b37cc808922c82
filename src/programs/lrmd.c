/* quorate-lrmd: the local resource manager; holds this node's lease and ends its guests in time. */
#include <stdlib.h>
#include "guest/node/crash.h"
#include "guest/node/steward.h"
#include "ha/core/insight/world_view.h"
#include "ha/core/lrm/lrm.h"
#include "ha/crm_socket.h"
#include "ha/host.h"
#include "ha/lrm_socket.h"
#include "ha/outage_risks.h"
#include "ha/suspend/storage_block.h"
#include "ops/ha/tasks.h"
#include "sys/fd.h"
#include "sys/log.h"
#include "sys/logind.h"
#include "sys/paths.h"
#include "sys/realtime.h"
#include "sys/service.h"

enum { PRIORITY = 70 }; /* of the main loop; the lease thread is above it */

typedef struct {
    HaHost *host;
    Lrm *lrm;
    LrmSocket *socket;
    QLogind *logind;
    bool terminated;
    bool announced;  /* logind has told of a shutdown */
    bool called_off; /* and then that it does not come */
} Daemon;

static const HaShutdown kinds[] = { [Q_HOST_STAYS] = HA_SHUTDOWN_DAEMON,
                                    [Q_HOST_REBOOTS] = HA_SHUTDOWN_REBOOT,
                                    [Q_HOST_POWERS_OFF] = HA_SHUTDOWN_POWEROFF };

static void
step(HaEnv *env, gpointer data)
{
    Daemon *daemon = data;

    if (!lrm_left(daemon->lrm)) {
        lrm_step(daemon->lrm, env);
    }
    if (lrm_left(daemon->lrm)) {
        lrm_socket_left(daemon->socket);
        q_logind_release(daemon->logind);
    }
}

static int64_t
wake_ms(gpointer data)
{
    Daemon *daemon = data;

    return lrm_left(daemon->lrm) ? G_MAXINT64 : lrm_wake_ms(daemon->lrm);
}

static void
committed(HaEnv *env, uint64_t id, const GError *error, gpointer data)
{
    lrm_committed(((Daemon *)data)->lrm, env, id, error);
}

static void
job_done(HaEnv *env, uint64_t id, int rc, const char *why, gpointer data)
{
    lrm_job_done(((Daemon *)data)->lrm, env, id, rc, why);
}

/* With the host, the services here are dealt with first, as datacenter.cfg says; alone, they stay.
 */
static bool
terminate(HaEnv *env, gpointer data)
{
    Daemon *daemon = data;

    daemon->terminated = true;
    if (daemon->announced) {
        return true; /* it is at it already */
    }
    QHostPlan plan = q_service_host_plan();
    if (plan == Q_HOST_STAYS && !q_service_has_stop_job("quorate-lrmd.service")) {
        lrm_restart(daemon->lrm, env);
        return false;
    }
    if (plan != Q_HOST_STAYS) {
        guest_host_shutdown_report(plan == Q_HOST_REBOOTS);
    }
    /* No LRM follows, so an exit with the lease held would reset the host. */
    lrm_shutdown(daemon->lrm, env, kinds[plan]);
    return true;
}

/* The same, while all else on the host still runs. */
static void
on_logind(QHostPlan plan, gpointer data)
{
    Daemon *daemon = data;

    daemon->called_off = plan == Q_HOST_STAYS;
    if (daemon->called_off) {
        q_notice("the shutdown was cancelled: this daemon finishes its work and restarts");
    } else {
        q_notice("logind announces a %s", plan == Q_HOST_REBOOTS ? "reboot" : "power-off");
        daemon->announced = true;
        guest_host_shutdown_report(plan == Q_HOST_REBOOTS);
        lrm_shutdown(daemon->lrm, ha_host_env(daemon->host), kinds[plan]);
    }
    ha_host_step_soon(daemon->host);
}

static void
on_guest(uint32_t vmid, GuestWatchEvent event, gpointer data)
{
    if (event == GUEST_WATCH_PANICKED || event == GUEST_WATCH_SHUTDOWN) {
        ha_host_step_soon(data);
    }
}

static bool
is_recoverable(CfsClient *cfs, uint32_t vmid)
{
    HaTiming timing;
    g_autoptr(HaWorld) world = crm_world_ask(&timing, NULL);
    g_autofree char *sid = g_strdup_printf("vm:%u", vmid);

    if (world == NULL || world->error != NULL || world->status->disarm_mode != NULL) {
        return false;
    }
    g_autoptr(HaView) view = ha_view_new(world, &timing, cfs_client_node(cfs));
    HaRound *round = ha_view_round(view);
    const HaService *service = ha_status_service(round->status, sid);

    return service != NULL && ha_world_config(world, sid) != NULL
           && round_can_recover(round, service);
}

/* A node that goes down keeps its local manager, idle, to the end: one that exited would be started
 * again, and take the lease. That is just what a node needs that stays after all. */
static bool
left(gpointer data)
{
    Daemon *daemon = data;

    return (daemon->terminated || daemon->called_off) && lrm_left(daemon->lrm);
}

int
main(int argc, char **argv)
{
    static const HaManager calls = {
        .step = step,
        .wake_ms = wake_ms,
        .committed = committed,
        .job_done = job_done,
        .terminate = terminate,
        .left = left,
    };
    g_autoptr(GError) error = NULL;

    if (!q_service_takes_no_words(argc, argv)) {
        return Q_USAGE_STATUS;
    }
    q_raise_file_limit();
    q_log_init("quorate-lrmd");
    g_autoptr(QFileLock) lock = q_service_lock("lrmd", &error);
    HaHost *host = lock != NULL ? ha_host_new(HA_HOST_LRM, &ha_actions, &error) : NULL;
    if (host == NULL) {
        q_err("cannot start: %s", error->message);
        return EXIT_FAILURE;
    }
    q_realtime_enter(PRIORITY);
    Daemon daemon = { .host = host, .lrm = lrm_new(ha_host_env(host), ha_host_lease_loop(host)) };
    daemon.socket = lrm_socket_new(Q_LRM_SOCKET, host, daemon.lrm, &error);
    if (daemon.socket == NULL) {
        q_err("%s", error->message);
        return EXIT_FAILURE;
    }
    Runner *runner = runner_new("quorate-lrmd", Q_CFS_SOCKET);
    /* Guests that nobody put under HA are looked after as well. */
    GuestSteward *steward =
        guest_steward_new(runner, "quorate-lrmd", is_recoverable, on_guest, host);
    ha_host_set_watch(host, guest_steward_watch(steward));
    storage_block_prepare();
    runner_add(runner, &outage_risks_job, NULL);
    runner_start(runner);
    daemon.logind = q_logind_new("quorate-lrmd", "HA VMs are handled first", on_logind, &daemon);
    ha_host_run(host, &calls, &daemon);
    q_logind_free(daemon.logind);
    runner_stop(runner);
    ha_host_set_watch(host, NULL);
    guest_steward_stop(steward);
    lrm_socket_free(daemon.socket);
    ha_host_free(host);
    lrm_free(daemon.lrm);
    return EXIT_SUCCESS;
}
