#include "replication/jobs/shutdown.h"
#include <gio/gio.h>
#include "cfs/client/datacenter.h"
#include "cfs/client/queries.h"
#include "guest/config/branches.h"
#include "guest/device/resources.h"
#include "replication/state/files.h"
#include "replication/state/flush_lock.h"
#include "replication/state/sync_record.h"
#include "replication/state/verify_record.h"
#include "sys/clock.h"

enum {
    POLL_MS = 200,
    WORKERS = 4,
    TRIES = 3,
    RETRY_MS = 2000,
    FLUSH_STALL_MS = 120000, /* without progress in any run */
    PUBLISH_MS = 10000,      /* for a target to publish its new position */
    QUORUM_MS = 5000,        /* quorum is interrupted whenever another node leaves */
};

/* (transfer full) (nullable) (element-type ReplicationJob): those of the VMs on this node */
static GPtrArray *
own_jobs(CfsClient *cfs)
{
    GPtrArray *jobs = cfs != NULL ? replication_read_jobs(cfs, NULL) : NULL;

    for (guint i = jobs != NULL ? jobs->len : 0; i-- > 0;) {
        if (!replication_check_here(cfs, jobs->pdata[i], NULL)) {
            g_ptr_array_remove_index(jobs, i);
        }
    }
    return jobs;
}

/* ------------------------------------------------------------------ the flag */

static bool
set_flag(DataHistory *history, CfsTxn *txn, gpointer data, GError **error)
{
    history->shutdown = true;
    return true;
}

void
replication_shutdown_mark(void)
{
    g_autoptr(CfsClient) cfs = cfs_client_connect("quorate-guests", NULL);
    g_autoptr(GPtrArray) jobs = own_jobs(cfs);
    g_autoptr(StorageSet) set = jobs != NULL ? storage_set_read(cfs, NULL) : NULL;
    g_autoptr(GuestNode) here =
        set != NULL ? guest_node_read(cfs, set, cfs_client_node(cfs), true) : NULL;

    for (guint i = 0; here != NULL && i < jobs->len && cfs_quorate(cfs, NULL); i++) {
        uint32_t vmid = ((const ReplicationJob *)jobs->pdata[i])->vmid;
        uint64_t version = CFS_ABSENT;
        g_autoptr(GError) error = NULL;

        data_history_free(guest_branches_read(cfs, vmid, &version, NULL));
        /* Disks that are lost or old are not worth waiting for. */
        if (guest_node_own_fault(here, vmid, version) == NULL
            && !guest_branches_update(cfs, vmid, set_flag, NULL, &error)) {
            g_print("%s; the shutdown continues\n", error->message);
        }
    }
}

/* ------------------------------------------------------------------ the last runs */

typedef struct {
    const ReplicationJob *job;
    GSubprocess *process; /* (nullable) */
    int tries;
    bool succeeded;
    bool may_be_full; /* the replica is missing, or awaits a repair */
    int64_t ended_ms; /* of the last try */
    char *progress;   /* (nullable): as last seen in the job's state */
} LastRun;

typedef struct {
    CfsClient *cfs;
    StorageSet *set;
    GPtrArray *runs; /* LastRun: those that are not finished */
    int workers;
    int64_t progress_ms;
} Flush;

static void
last_run_free(gpointer data)
{
    LastRun *run = data;

    if (run->process != NULL) {
        g_subprocess_force_exit(run->process);
        g_object_unref(run->process);
    }
    g_free(run->progress);
    g_free(run);
}

static bool
give_up(const LastRun *run, const char *why)
{
    g_print("job %s: the replica on node '%s' may lack the last writes of VM %u: %s\n",
            run->job->id, run->job->target, run->job->vmid, why);
    return true;
}

/* A session requests a run just before it exits if the TPM state has changed (Y8). */
static bool
awaits_session(const ReplicationJob *job)
{
    g_auto(ReplicationState) state = { 0 };

    if (sync_session_exists(job->vmid)) {
        return true;
    }
    replication_read_state(job->id, &state);
    return job->sync && state.last_try_s == 0;
}

/* @targets: node name -> GuestNode, for one poll. A node's status lists all its replicas. */
static const GuestNode *
read_target(const Flush *flush, GHashTable *targets, char *name)
{
    if (!g_hash_table_contains(targets, name)) {
        g_hash_table_insert(targets, name, guest_node_read(flush->cfs, flush->set, name, true));
    }
    return g_hash_table_lookup(targets, name);
}

/* By what the target has published, as HA judges it. */
static bool
is_current(const Flush *flush, const ReplicationJob *job, const GuestReplica *replica)
{
    g_autoptr(DataHistory) history = guest_branches_read(flush->cfs, job->vmid, NULL, NULL);
    g_autoptr(SyncRecord) record = job->sync ? sync_job_status(flush->cfs, job) : NULL;

    if (replica->doubt != NULL || replica->outdated != NULL) {
        return false;
    }
    if (record != NULL && record->in_sync && g_strcmp0(record->session, replica->session) == 0) {
        return true;
    }
    return history != NULL && g_strcmp0(history->owner, cfs_client_node(flush->cfs)) == 0
           && data_is_current(history, replica->position);
}

/* The runs of one VM exclude each other, also those that the scheduler has started. A full
 * transfer comes last. */
static bool
has_room(const Flush *flush, const LastRun *run)
{
    uint32_t vmid = run->job->vmid;
    int running = 0;

    for (guint i = 0; i < flush->runs->len; i++) {
        const LastRun *other = flush->runs->pdata[i];
        g_auto(ReplicationState) state = { 0 };

        running += other->process != NULL;
        if (other->job->vmid == vmid) {
            replication_read_state(other->job->id, &state);
            if (other->process != NULL || replication_is_running(&state)
                || (run->may_be_full && !other->may_be_full)) {
                return false;
            }
        }
    }
    return running < flush->workers && !sync_session_exists(vmid);
}

/* A process of its own, because a run may hang in a storage. */
static bool
start(LastRun *run, GError **error)
{
    g_print("job %s: replicating the last writes to node '%s'\n", run->job->id, run->job->target);
    run->tries++;
    run->process =
        g_subprocess_new(G_SUBPROCESS_FLAGS_NONE, error, "quorate", "pvesr", "run", run->job->id,
                         "--unlimited", "1", "--session", run->job->sync ? "1" : "0", NULL);
    return run->process != NULL;
}

static void
watch(Flush *flush, LastRun *run, const ReplicationState *state)
{
    if (state->progress != NULL && g_strcmp0(state->progress, run->progress) != 0) {
        g_free(run->progress);
        run->progress = g_strdup(state->progress);
        flush->progress_ms = q_clock_mono_ms();
        g_print("job %s: %s\n", run->job->id, run->progress);
    }
    if (run->process != NULL && g_subprocess_get_identifier(run->process) == NULL) {
        run->succeeded = g_subprocess_get_successful(run->process);
        run->ended_ms = flush->progress_ms = q_clock_mono_ms();
        g_object_unref(g_steal_pointer(&run->process));
    }
}

/* Returns: whether @run is finished */
static bool
step(Flush *flush, LastRun *run, GHashTable *online, GHashTable *targets)
{
    const ReplicationJob *job = run->job;
    g_auto(ReplicationState) state = { 0 };
    g_autoptr(GError) error = NULL;
    GuestReplica replica;

    replication_read_state(job->id, &state);
    watch(flush, run, &state);
    if (run->process != NULL) {
        return false;
    }
    if (!g_hash_table_contains(online, job->target)) {
        return give_up(run, "that node is offline");
    }
    const GuestNode *target = read_target(flush, targets, job->target);
    bool exists = guest_node_replica(target, job->vmid, &replica);
    int64_t idle_ms = q_clock_mono_ms() - run->ended_ms;
    run->may_be_full = !exists || verify_record_repair_is_due(flush->cfs, job);
    if (!run->may_be_full && !awaits_session(job) && is_current(flush, job, &replica)) {
        g_print("job %s: the replica on node '%s' has all writes\n", job->id, job->target);
        return true;
    }
    if (!exists && state.last_sync_s == 0) {
        return give_up(run, "a first full transfer does not delay a shutdown");
    }
    if (run->succeeded) {
        return idle_ms >= PUBLISH_MS && give_up(run, "that node does not report it as current");
    }
    if (run->tries == TRIES) {
        return give_up(run, state.error != NULL ? state.error : "the run has failed");
    }
    return idle_ms >= RETRY_MS && has_room(flush, run) && !start(run, &error)
           && give_up(run, error->message);
}

/* Returns: (nullable): why the remaining runs are abandoned */
static const char *
finish_runs(Flush *flush)
{
    int64_t quorate_ms = q_clock_mono_ms();

    for (; flush->runs->len > 0; g_usleep(POLL_MS * G_TIME_SPAN_MILLISECOND)) {
        g_autoptr(GHashTable) online = cfs_online_nodes(flush->cfs);
        g_autoptr(GHashTable) targets =
            g_hash_table_new_full(g_str_hash, g_str_equal, NULL, (GDestroyNotify)guest_node_free);

        if (!cfs_quorate(flush->cfs, NULL)) {
            if (q_clock_mono_ms() - quorate_ms >= QUORUM_MS) {
                return "there is no quorum";
            }
            continue;
        }
        quorate_ms = q_clock_mono_ms();
        for (guint i = flush->runs->len; i-- > 0;) {
            if (step(flush, flush->runs->pdata[i], online, targets)) {
                g_ptr_array_remove_index(flush->runs, i);
            }
        }
        if (q_clock_mono_ms() - flush->progress_ms >= FLUSH_STALL_MS) {
            return "replication makes no progress";
        }
    }
    return NULL;
}

void
replication_shutdown_flush(void)
{
    g_autoptr(QFileLock) lock = replication_shutdown_lock(RETRY_MS);
    g_autoptr(CfsClient) cfs = cfs_client_connect("quorate-guests", NULL);
    g_autoptr(GPtrArray) jobs = own_jobs(cfs);
    g_autoptr(StorageSet) set = jobs != NULL ? storage_set_read(cfs, NULL) : NULL;
    g_autoptr(GPtrArray) runs = g_ptr_array_new_with_free_func(last_run_free);

    if (set == NULL) {
        g_print("cannot read the cluster's configuration: no replication job is run\n");
        return;
    }
    for (guint i = 0; i < jobs->len; i++) {
        LastRun run = { .job = jobs->pdata[i] };

        if (!run.job->disabled && run.job->remove_job == NULL) {
            g_ptr_array_add(runs, g_memdup2(&run, sizeof run));
        }
    }
    Flush flush = { cfs, set, runs, MAX(datacenter_max_workers(cfs, WORKERS), 1),
                    q_clock_mono_ms() };
    const char *why = finish_runs(&flush);
    for (guint i = 0; i < runs->len; i++) {
        give_up(runs->pdata[i], why);
    }
}
