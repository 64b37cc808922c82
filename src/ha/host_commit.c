#include "base/data_history.h"
#include "guest/qemu/writes.h"
#include "ha/core/model/commit_parts.h"
#include "ha/host_priv.h"
#include "ha/notice.h"
#include "ha/world/commit.h"
#include "sys/clock.h"

enum { SEEN_WAIT_MS = 300 };

/* A commit that is decided is told to the manager only when its effect can be read, so that the
 * next decision does not stand on the state before. */
typedef struct {
    HaHost *host;
    uint64_t id;
    uint64_t sequence;
    GError *error; /* NULL: committed */
    int64_t until_ms;
    guint timer;
} PendingCommit;

static void
pending_free(PendingCommit *pending)
{
    if (pending->timer != 0) {
        g_source_remove(pending->timer);
    }
    g_clear_error(&pending->error);
    g_free(pending);
}

static bool
is_seen(const PendingCommit *pending)
{
    const HaMirror *mirror = pending->host->mirror;

    return q_clock_boot_ms() >= pending->until_ms
           || (ha_mirror_settled(mirror)
               && (pending->error != NULL || ha_mirror_sequence(mirror) >= pending->sequence));
}

void
ha_host_settle_commits(HaHost *host)
{
    PendingCommit *pending;

    while ((pending = g_queue_peek_head(&host->commits)) != NULL && is_seen(pending)) {
        g_queue_pop_head(&host->commits);
        host->rebuild_ms = 0;
        host->calls.committed(&host->env, pending->id, pending->error, host->manager);
        pending_free(pending);
        ha_host_step_soon(host);
    }
}

static gboolean
on_wait_over(gpointer data)
{
    PendingCommit *pending = data;

    pending->timer = 0;
    ha_host_settle_commits(pending->host);
    return G_SOURCE_REMOVE;
}

static void
on_committed(CfsClient *client, JsonObject *ok, const GError *error, gpointer data)
{
    PendingCommit *pending = data;

    pending->sequence = ok != NULL ? (uint64_t)q_json_int(ok, "sequence", 0) : 0;
    pending->error = ok == NULL ? g_error_copy(error) : NULL;
    pending->host->was_rejected = ha_commit_is_rejected(error);
    pending->host->is_in_doubt = ok == NULL && !pending->host->was_rejected;
    if (ok != NULL) {
        pending->host->committed_sequence = pending->sequence;
    }
    pending->until_ms = q_clock_boot_ms() + SEEN_WAIT_MS;
    pending->timer = g_timeout_add(SEEN_WAIT_MS + 1, on_wait_over, pending);
    if (pending->error != NULL) {
        ha_mirror_look(pending->host->mirror); /* what we believed was not so */
    }
    g_queue_push_tail(&pending->host->commits, pending);
    ha_host_settle_commits(pending->host);
}

/* S30 for VMs that have crashed. This does not wait: the LRM clears no record of a VM that has NFS
 * writes pending, and repeats a refused commit. */
static bool
end_writes(const HaCommit *commit, GError **error)
{
    g_autoptr(GArray) vmids = g_array_new(FALSE, FALSE, sizeof(uint32_t));

    for (guint i = 0; i < commit->changes->len; i++) {
        const HaChange *change = commit->changes->pdata[i];

        if (change->kind == HA_CHANGE_RUN_CLEAR) {
            g_array_append_vals(vmids, &(uint32_t){ ha_sid_vmid(change->sid) }, 1);
        }
    }
    return vmids->len == 0 || guest_writes_end_all(vmids, 0, error);
}

static void
on_directory(CfsClient *client, JsonObject *ok, const GError *error, gpointer data)
{
    /* It may exist. Any other failure shows in the commit that follows. */
}

static void
make_history_directory(HaHost *host, const HaCommit *commit)
{
    for (guint i = 0; i < commit->changes->len; i++) {
        const HaChange *change = commit->changes->pdata[i];

        if ((change->approves || change->kind == HA_CHANGE_SHUTDOWN)
            && change->history_version == CFS_ABSENT) {
            CfsTxn *txn = cfs_txn_new();

            cfs_txn_mkdir(txn, DATA_HISTORY_DIR);
            cfs_client_send(host->cfs, "update", cfs_txn_arguments(txn), on_directory, NULL);
            return;
        }
    }
}

/* With a condition on its version, cfsd sends only what has changed in an LRM's status. Nobody else
 * writes that file, so the condition holds if the mirror has seen our last commit. */
static void
require_own_status(const HaHost *host, const HaCommit *commit, CfsTxn *txn)
{
    const HaChange *first = commit->changes->len > 0 ? commit->changes->pdata[0] : NULL;

    if (first == NULL || first->kind != HA_CHANGE_LRM_STATUS || host->is_in_doubt
        || !ha_mirror_settled(host->mirror)
        || ha_mirror_sequence(host->mirror) < host->committed_sequence) {
        return;
    }
    g_autofree char *path = g_strdup_printf("nodes/%s/lrm_status", host->node);
    const HaFile *file = ha_mirror_file(host->mirror, path);
    if (file != NULL) {
        cfs_txn_if_version(txn, path, file->version);
    }
}

HaOutcome
ha_host_commit(HaEnv *env, const HaCommit *commit, GError **error)
{
    HaHost *host = (HaHost *)env;
    CfsTxn *txn =
        end_writes(commit, error) ? ha_commit_txn(commit, host->mirror, host->node, error) : NULL;

    if (txn == NULL) {
        return HA_REFUSED;
    }
    require_own_status(host, commit, txn);
    if (!host->was_rejected) { /* a recovery matters more than its notification */
        ha_notice_add(txn, commit, host->node);
    }
    make_history_directory(host, commit);
    PendingCommit *pending = g_new0(PendingCommit, 1);
    pending->host = host;
    pending->id = commit->id;
    cfs_client_send(host->cfs, "update", cfs_txn_arguments(txn), on_committed, pending);
    return HA_PENDING;
}
