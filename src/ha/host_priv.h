#pragma once
#include <sys/types.h>
#include "cfs/client/client.h"
#include "ha/beacon.h"
#include "ha/core/fencing/retime.h"
#include "ha/health.h"
#include "ha/host.h"
#include "ha/jobs.h"
#include "ha/journal.h"
#include "ha/keeper.h"
#include "ha/lease_thread.h"
#include "ha/suspend/local_end.h"
#include "ha/suspend/self_fences.h"
#include "ha/watchdog/watchdog_client.h"
#include "ha/world/mirror.h"
#include "ha/world/world_cache.h"

/* What the CRM's lease thread knows of the main thread (host_renew.c). */
typedef struct {
    clockid_t clock; /* its CPU time */
    int64_t held_ms; /* when it last held the manager lease; 0: its last step did not */
    int64_t checked_ms, cpu_ns;
} HaBusy;

struct HaHost {
    HaEnv env; /* first: the core hands it back */
    HaHostRole role;
    HaTiming timing;       /* in force */
    HaTiming profile;      /* of the configuration as it is now, before the watchdog's lateness */
    int extra_tolerance_s; /* LRM: in @profile, for a planned outage */
    int64_t extra_end_ms;  /* when that follows the announcements again; 0: it does */
    HaRetime retime;
    char *watchdog_report; /* as published */
    int64_t report_ms;     /* when it is read again */
    char *refusal;         /* why no lease is taken */
    char *device_refusal;
    int64_t asked_device_ms; /* when the manager wanted it last */
    int64_t try_device_ms;   /* not before, by ourselves */
    bool tried_device;       /* we have opened it only to see */
    char *node;
    char *boot;

    HaManager calls;
    gpointer manager;
    GMainLoop *loop;
    guint step_source;
    int timer_fd;
    guint timer_source;
    int news_fd; /* eventfd by which the lease thread asks for a step */
    bool terminated, patient;
    int64_t terminated_ms;

    CfsClient *cfs;    /* reads and updates */
    CfsClient *leases; /* its own lease alone: a renewal waits behind nothing */
    CfsClient *fences; /* CRM: the leases of other nodes */
    HaMirror *mirror;
    HaBeacon *beacon;
    HaKeeper *own;      /* the manager's or this node's agent lease */
    GHashTable *fenced; /* node -> HaKeeper *: agent leases of others */
    GHashTable *power;  /* node -> the fence run begun last (host_power.c) */
    GQueue commits;     /* PendingCommit: answered, waiting to be seen */
    GHashTable *said;   /* warnings about files, said once (a set) */
    HaJournal *journal;
    bool was_rejected;           /* the last commit: the next has no notice */
    bool is_in_doubt;            /* the last commit has failed otherwise */
    uint64_t committed_sequence; /* of the last one that has succeeded */

    /* what was read */
    HaWorld *world;
    HaWorldCache *cache;
    uint64_t version; /* counts the changes of world and local */
    bool dirty;
    int64_t rebuild_ms; /* not before, unless what we did ourselves is to be seen; 0: at once */
    int64_t urgent_ms;  /* what rebuild_ms becomes if more than configurations has changed */
    bool configured;    /* timing was computed from files at least once */
    bool timing_read;   /* LRM: the step before the first snapshot has had its chance */
    void (*current)(gpointer data); /* waits for the mirror to catch up; NULL: nobody does */
    gpointer current_data;

    /* It runs leases, own, watchdog and end; the main loop uses them, and writes timing and busy,
     * with its lock. */
    HaLeaseThread *thread;
    HaBusy busy; /* CRM */

    /* LRM */
    HaLocal local;
    LeaseLoop *lease_loop;
    HaEnv lease_env; /* of the lease loop: reaches only what that lock covers */
    WatchdogClient *watchdog;
    HaLocalEnd *end;
    HaSelfFences *self_fences;
    HaJobs *jobs;
    HaHealth *health;
    GHashTable *guests;  /* vmid -> Guest *: processes watched for their end */
    bool adopted;        /* the question of S18 is answered */
    HaGeneration opened; /* whose gate is open */

    int64_t startup_asked_ms; /* for guest_startup_is_held() */
    int64_t copy_log_due_ms;  /* when a start that waits for a copy of disks is logged again */
};

/* host_read.c */
const HaWorld *ha_host_read(HaEnv *env);
void ha_host_refresh_local(HaHost *host);
void ha_host_drop_guests(HaHost *host);

/* host_times.c */
void ha_host_configure(HaHost *host); /* computes host->profile from the files */
/* For a lease of this node: the profile, fitted to its watchdog. Needs the lease thread's lock. */
HaTiming ha_host_wanted_timing(const HaHost *host);
void ha_host_retime(HaHost *host); /* after each step: S61 for the lease that is held */
void ha_host_publish_watchdog(HaHost *host, bool always); /* else only if it has changed */

/* host_lease.c */
void ha_host_start_lease_loop(HaHost *host);
HaOutcome ha_host_lease_hold(HaEnv *env, const char *name, HaLease *lease);
HaOutcome ha_host_lease_release(HaEnv *env, const char *name, HaGeneration generation);
HaOutcome ha_host_guard(HaEnv *env, HaGuardVerb verb, HaGeneration generation, HaTime deadline);
void ha_host_try_device(HaHost *host); /* whether one that was refused works again */

/* host_renew.c */
void ha_host_start_renewals(HaHost *host); /* from the main thread */
/* After each step: a CRM that has not held its lease in it does not want that lease any more. */
void ha_host_end_renewals(HaHost *host, int64_t step_began_ms);

/* host_power.c */
HaOutcome ha_host_power(HaEnv *env, const HaPowerRun *run, GError **error);
GHashTable *ha_host_power_table(void);
/* The holder's power was off, on record: its lease is to be had at once. @lease: nullable */
bool ha_host_power_is_off(const HaHost *host, JsonObject *lease);

/* host_commit.c */
HaOutcome ha_host_commit(HaEnv *env, const HaCommit *commit, GError **error);
void ha_host_settle_commits(HaHost *host); /* tells what has become visible */

/** ha_host_refuse: no lease is taken for this reason (NULL: none); said once. */
void ha_host_refuse(HaHost *host, const char *why);
void ha_host_publish_refusal(HaHost *host);
