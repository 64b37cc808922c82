#pragma once
#include "guest/node/watch.h"
#include "ha/core/lrm/lease_loop.h"
#include "ha/core/model/env.h"
#include "ha/jobs.h"

/*
 * The HA core's world on a real node: HaEnv over the cluster filesystem's socket, leases,
 * watchdogd, gates and tasks. One host carries one manager, that of quorate-crmd or of
 * quorate-lrmd, and its main loop. The LRM's lease is kept by a second thread (lease_thread.h).
 */
typedef struct HaHost HaHost;

typedef enum { HA_HOST_CRM, HA_HOST_LRM } HaHostRole;

/* The manager. All are called from the main loop. */
typedef struct {
    void (*step)(HaEnv *env, gpointer manager);
    int64_t (*wake_ms)(gpointer manager); /* boot clock */
    void (*committed)(HaEnv *env, uint64_t id, const GError *error, gpointer manager);
    /* LRM only */
    void (*job_done)(HaEnv *env, uint64_t id, int rc, const char *why, gpointer manager);
    /* SIGTERM, SIGINT. Returns: true: it leaves when it is done, however long that takes */
    bool (*terminate)(HaEnv *env, gpointer manager);
    bool (*left)(gpointer manager); /* it has nothing more to do here */
} HaManager;

/** ha_host_new: @actions: NULL for the CRM. Errors: Q_ERROR_UNSUPPORTED: LRM without cgroup2 */
HaHost *ha_host_new(HaHostRole role, const HaActions *actions, GError **error);
void ha_host_free(HaHost *host);

HaEnv *ha_host_env(HaHost *host);
LeaseLoop *ha_host_lease_loop(HaHost *host); /* borrowed; LRM only */

/** ha_host_run: steps @manager on any news and at its wake time, until it has left; after a signal
 * for at most 10 s, unless it says otherwise. */
void ha_host_run(HaHost *host, const HaManager *calls, gpointer manager);

void ha_host_step_soon(HaHost *host);

/** ha_host_catch_up: calls @current once, when the world that is read has every change that this
 * node shows now; at once if the cluster filesystem is away. Replaces a call that still waits. */
void ha_host_catch_up(HaHost *host, void (*current)(gpointer data), gpointer data);

/** ha_host_set_watch: @watch: (nullable): from which health probes get the guests' states */
void ha_host_set_watch(HaHost *host, const GuestWatch *watch);

/** ha_host_refusal: why this node stays out of HA, for people; NULL: it does not. */
const char *ha_host_refusal(const HaHost *host);
