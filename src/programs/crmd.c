/* quorate-crmd: the cluster resource manager; one of the cluster's is master, by lease. */
#include <stdlib.h>
#include "ha/crm_socket.h"
#include "ha/decisions.h"
#include "ha/host.h"
#include "sys/log.h"
#include "sys/log_queue.h"
#include "sys/paths.h"
#include "sys/service.h"

/* The manager behind the recorder of what it decides. */
typedef struct {
    HaRecorder *recorder;
    Crm *crm;
} Daemon;

static void
step(HaEnv *env, gpointer data)
{
    ha_recorder_step(((Daemon *)data)->recorder);
}

static int64_t
wake_ms(gpointer data)
{
    return crm_wake_ms(((Daemon *)data)->crm);
}

static void
committed(HaEnv *env, uint64_t id, const GError *error, gpointer data)
{
    ha_recorder_committed(((Daemon *)data)->recorder, id, error);
}

static bool
terminate(HaEnv *env, gpointer data)
{
    Daemon *daemon = data;

    crm_shutdown(daemon->crm, ha_recorder_env(daemon->recorder));
    return false;
}

static bool
left(gpointer data)
{
    return crm_left(((Daemon *)data)->crm);
}

int
main(int argc, char **argv)
{
    static const HaManager calls = {
        .step = step,
        .wake_ms = wake_ms,
        .committed = committed,
        .terminate = terminate,
        .left = left,
    };
    g_autoptr(GError) error = NULL;

    if (!q_service_takes_no_words(argc, argv)) {
        return Q_USAGE_STATUS;
    }
    q_log_init("quorate-crmd");
    q_log_never_block();
    /* Two managers of one boot would each take the other's lease (safety.md S18). */
    g_autoptr(QFileLock) lock = q_service_lock("crmd", &error);
    HaHost *host = lock != NULL ? ha_host_new(HA_HOST_CRM, NULL, &error) : NULL;
    if (host == NULL) {
        q_err("cannot start: %s", error->message);
        return EXIT_FAILURE;
    }
    HaDecisions *decisions = ha_decisions_new(NULL);
    Daemon daemon = { .recorder = ha_decisions_recorder(decisions, ha_host_env(host)) };
    daemon.crm = crm_new(ha_recorder_env(daemon.recorder));
    ha_recorder_watch(daemon.recorder, daemon.crm);
    g_autoptr(GError) deaf = NULL;
    CrmSocket *socket = crm_socket_new(Q_CRM_SOCKET, host, daemon.crm, &deaf);
    if (socket == NULL)
        q_warn("cannot serve status requests: %s", deaf->message);
    ha_host_run(host, &calls, &daemon);
    crm_socket_free(socket);
    ha_host_free(host);
    crm_free(daemon.crm);
    ha_recorder_free(daemon.recorder);
    ha_decisions_free(decisions);
    return EXIT_SUCCESS;
}
