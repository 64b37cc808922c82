#include <string.h>
#include <sys/random.h>
#include <unistd.h>
#include "cfs/host/host_priv.h"
#include "cluster/corosync_conf.h"
#include "sys/clock.h"
#include "sys/file.h"
#include "sys/log.h"
#include "sys/paths.h"
#include "sys/record.h"

/* From a folder to a running core; and what becomes of a database that is damaged. */

enum { NOTE_RETRY_MS = 10000 };

static uint64_t
random_number(void)
{
    uint64_t number = 0;

    while (number == 0 && getrandom(&number, sizeof number, 0) != sizeof number) {
    }
    return number;
}

/* ------------------------------------------------------------------ the host's corosync.conf */

/**
 * read_own_conf:
 * @text: (out) (transfer full): the file that Corosync reads here, if it makes this node a member
 *   of something; the example that Debian's package brings does not. Else NULL.
 *
 * Returns: false if there is one that says nothing: then nobody knows whether this node is alone
 */
static bool
read_own_conf(const CfsHost *host, char **text, GError **error)
{
    if (!host->corosync || access(CFS_HOST_COROSYNC_CONF, F_OK) != 0) {
        return true;
    }
    g_autofree char *found = q_file_read(CFS_HOST_COROSYNC_CONF, TREE_FILE_MAX, NULL, error);
    g_autoptr(GError) why = NULL;
    g_autoptr(CorosyncConf) conf = found != NULL ? corosync_conf_parse(found, &why) : NULL;
    if (found != NULL && conf == NULL) {
        q_wrap_error(error, why, Q_ERROR_CONFLICT,
                     "there is no database yet, and '%s' does not show whether this node is in a "
                     "cluster: %s; copy the file from another member, or remove it",
                     CFS_HOST_COROSYNC_CONF, why->message);
    }
    if (conf == NULL) {
        return false;
    }
    if (cfs_host_is_member(found, host->node)) {
        *text = g_steal_pointer(&found);
    }
    return true;
}

static bool
has_others(const CfsHost *host)
{
    g_autofree char *text = NULL;

    if (!read_own_conf(host, &text, NULL) || text == NULL) {
        return false;
    }
    g_autoptr(CorosyncConf) conf = corosync_conf_parse(text, NULL);
    g_autoptr(GArray) nodes = corosync_conf_nodes(conf);
    return nodes->len > 1;
}

/* ------------------------------------------------------------------ opening */

static bool
start_core(CfsHost *host, const CfsLoaded *loaded, GError **error)
{
    g_autofree char *own_conf = NULL;

    if (loaded->fresh && !read_own_conf(host, &own_conf, error)) {
        return false;
    }
    host->node_id = cfs_host_find_id(loaded->entries, own_conf, host->node);
    ReplicaSetup setup = {
        .node_id = host->node_id,
        .node = host->node,
        .boot = host->boot,
        .incarnation = random_number(),
        .seed = random_number(),
        .join = own_conf != NULL,
        .local_edit = host->local,
        .suspect = host->suspect_path != NULL && access(host->suspect_path, F_OK) == 0,
        .shown = cfs_shown_read(host->shown_fd),
        .check_all_invariants = host->check_all_invariants,
        .entries = loaded->entries,
        .version = loaded->version,
        .writer = loaded->writer,
        .mtime_s = loaded->mtime_s,
        .rows = loaded->rows,
    };
    host->replica = replica_new(&setup, error);
    return host->replica != NULL;
}

static bool
load_and_start(CfsHost *host, GError **error)
{
    g_autoptr(CfsLoaded) loaded = cfs_store_load(host->store, error);

    if (loaded == NULL || !start_core(host, loaded, error)) {
        return false;
    }
    if (host->local || !cfs_host_keep_name(host, loaded->entries)) {
        return true;
    }
    g_clear_pointer(&host->replica, replica_free);
    return start_core(host, loaded, error);
}

/* A member of a cluster gets everything from the others, and has no vote until it has (S6): a
 * damaged copy is of no use to it. A node alone has nothing else. */
static bool
give_up_damaged(CfsHost *host, const GError *damage)
{
    g_autoptr(GError) error = NULL;

    if (host->local || !g_error_matches(damage, Q_ERROR, Q_ERROR_INVALID) || !has_others(host)) {
        return false;
    }
    g_autofree char *copy = cfs_store_set_aside(host->store, &error);
    if (copy == NULL) {
        q_err("the database is damaged, and could not be set aside: %s", error->message);
        return false;
    }
    q_err("the database is damaged: %s. It is kept as '%s'; this node resynchronizes from the "
          "other members, and then votes again",
          damage->message, copy);
    return true;
}

static void
add_way_out(const CfsHost *host, GError *damage)
{
    g_autofree char *what = g_steal_pointer(&damage->message);

    damage->message = g_strdup_printf(
        "the database is damaged, and nothing was changed: %s. If this node is in a cluster, move "
        "'%s/config.db' and its -wal away and restart: it resynchronizes from the others. If it is "
        "a single node, restore a copy ('%s/backup' may have one)",
        what, host->folder, host->folder);
}

/* It writes only when the cluster has changed, and before any client sees the new cluster. */
void
cfs_host_note_cluster(CfsHost *host)
{
    const char *id = replica_cluster_id(host->replica);
    g_autoptr(GError) error = NULL;

    if (!host->corosync || *id == '\0' || strcmp(id, host->noted_cluster) == 0
        || q_clock_mono_ms() < host->note_retry_ms) {
        return;
    }
    if (q_records_set_cluster(Q_STATE_DIR, id, &error)) {
        g_strlcpy(host->noted_cluster, id, sizeof host->noted_cluster);
        return;
    }
    if (host->note_retry_ms == 0) {
        q_warn("cannot store the cluster's id, will retry: %s", error->message);
    }
    host->note_retry_ms = q_clock_mono_ms() + NOTE_RETRY_MS;
}

bool
cfs_host_open_core(CfsHost *host, CfsPersistedFunc persisted, GError **error)
{
    g_autoptr(GError) why = NULL;

    host->store = cfs_store_new(host->folder, persisted, host, error);
    if (host->store == NULL) {
        return false;
    }
    if (!load_and_start(host, &why)) {
        if (!give_up_damaged(host, why)) {
            if (g_error_matches(why, Q_ERROR, Q_ERROR_INVALID)) {
                add_way_out(host, why);
            }
            return q_propagate_error(error, &why);
        }
        if (!load_and_start(host, error)) {
            return false;
        }
    }
    cfs_host_note_cluster(host);
    cfs_host_feed(host, &(ReplicaInput){ .kind = REPLICA_START });
    cfs_host_follow_config(host);
    return true;
}
