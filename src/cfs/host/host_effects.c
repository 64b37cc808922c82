#include <errno.h>
#include <unistd.h>
#include "cfs/host/host_priv.h"
#include "ops/keys/core/state.h"
#include "sys/file.h"
#include "sys/log.h"

/* Carrying out what the core decided. */

/* ------------------------------------------------------------------ notices */

/* For the next process of this boot: what the kernel shows of the file need not be on the disk. */
static void
mark_suspect(const CfsHost *host)
{
    g_autoptr(GError) error = NULL;

    if (host->suspect_path != NULL
        && !q_file_write_atomic(host->suspect_path, "", 0, 0600, &error)) {
        q_warn("if this process exits before the disk works again: %s", error->message);
    }
}

static void
unmark_suspect(const CfsHost *host)
{
    if (host->suspect_path != NULL && unlink(host->suspect_path) != 0 && errno != ENOENT) {
        q_warn("'%s' cannot be removed: %s", host->suspect_path, g_strerror(errno));
    }
}

/* Who reads the log at night: what happened, and what it means for writes. */
static void
log_notice(CfsHost *host, NoticeKind kind, uint32_t node, uint64_t number, const char *text)
{
    switch (kind) {
    case NOTICE_EPOCH_OPEN:
        q_notice("quorate: epoch %" G_GUINT64_FORMAT " is open, members %s", number, text);
        break;
    case NOTICE_EPOCH_CLOSED:
        q_info("membership changed: epoch %" G_GUINT64_FORMAT " is over", number);
        break;
    case NOTICE_NO_MAJORITY:
        q_warn("no quorum, /etc/pve is read-only: %s", text);
        break;
    case NOTICE_LEARNER:
        q_warn("this node synchronizes, but has no vote: %s", text);
        break;
    case NOTICE_SYNC_BEGIN:
        q_info("catching up from node %u, %s", node, text);
        break;
    case NOTICE_SYNC_DONE:
        q_info("caught up, %" G_GUINT64_FORMAT " bytes received", number);
        break;
    case NOTICE_TAIL_DISCARDED:
        q_warn("discarding the changes after %" G_GUINT64_FORMAT
               " that never reached a majority; where the cluster cannot restore them, the old "
               "database is kept in its directory backup/",
               number);
        break;
    case NOTICE_DIVERGED:
        q_warn("received messages in a different order than the majority: leaving and rejoining");
        break;
    case NOTICE_DISK_BAD:
        host->disk_bad = true;
        mark_suspect(host);
        break; /* on_persisted() told it */
    case NOTICE_DISK_GOOD:
        host->disk_bad = false;
        unmark_suspect(host);
        g_clear_pointer(&host->disk_error, g_free);
        q_notice("the disk works again: the database was rewritten");
        break;
    case NOTICE_CONFIG:
        q_info("voters: %s", text);
        break;
    case NOTICE_BAD_MESSAGE:
        q_warn("dropped a message of node %u: %s", node, text);
        break;
    case NOTICE_LOCK_EXPIRED:
        q_notice("lock '%s' was not refreshed for 120 s: removed", text);
        break;
    }
}

/* ------------------------------------------------------------------ effects */

static bool
send_to(ClusterCpg *group, GBytes *message)
{
    gsize length;
    const void *bytes = g_bytes_get_data(message, &length);

    /* A message that cannot be sent is a lost one: the core is built for those. */
    if (group != NULL && !cluster_cpg_send(group, bytes, length)) {
        q_debug("a message of %zu bytes was not sent", length);
        return false;
    }
    return group != NULL;
}

/* The link probes are signed with Corosync's key. */
static void
follow_key_rotation(CfsHost *host, const ReplicaEffect *effect)
{
    if (host->partial_partition == NULL || effect->visible.all) {
        return;
    }
    for (guint i = 0; i < effect->visible.paths->len; i++) {
        if (g_str_equal(g_array_index(effect->visible.paths, VisiblePath, i).path,
                        ROTATION_STATE_PATH)) {
            partial_partition_reread_keys(host->partial_partition);
        }
    }
}

void
cfs_host_carry_out(CfsHost *host, ReplicaEffect *effect)
{
    switch (effect->kind) {
    case EFFECT_PERSIST:
        cfs_store_write(host->store, effect->persist.token,
                        g_steal_pointer(&effect->persist.write));
        break;
    case EFFECT_MULTICAST:
        if (send_to(host->main_group, effect->message)) {
            partial_partition_sent(host->partial_partition);
        }
        break;
    case EFFECT_BULK:
        send_to(host->bulk_group, effect->message);
        break;
    case EFFECT_ANSWER:
        cfs_host_answer(host, effect->answer.id, &effect->answer.result);
        break;
    case EFFECT_VISIBLE:
        cfs_shown_write(host->shown_fd, replica_shown(host->replica));
        cfs_host_note_cluster(host);
        cfs_host_follow_config(host);
        cfs_host_follow_hosts(host);
        follow_key_rotation(host, effect);
        if (host->events.visible != NULL) {
            host->events.visible(effect, host->events.data);
        }
        break;
    case EFFECT_QUORUM:
        cfs_host_follow_hosts(host);
        if (host->events.quorum != NULL) {
            host->events.quorum(host->events.data);
        }
        break;
    case EFFECT_LEAVE:
        if (host->main_group != NULL) {
            cluster_cpg_rejoin(host->main_group);
        }
        break;
    case EFFECT_WITNESS:
        cfs_host_ask_witness(host, effect);
        break;
    case EFFECT_NOTICE:
        log_notice(host, effect->notice.kind, effect->notice.node_id, effect->notice.number,
                   effect->notice.text);
        break;
    }
}
