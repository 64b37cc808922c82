#include "ops/keys/checks.h"
#include "cfs/client/cluster_version.h"
#include "cfs/client/queries.h"
#include "cluster/cluster_paths.h"
#include "cluster/join_token.h"
#include "ops/keys/core/state.h"
#include "ops/update/state.h"
#include "sys/wait.h"

enum { MIGRATION_POLL_MS = 500 };

static bool
check_key_file(const CorosyncConf *conf, GError **error)
{
    const char *file = corosync_conf_get(conf, "totem", "keyfile");
    bool is_usual = file != NULL ? g_str_equal(file, COROSYNC_KEY_FILE)
                                 : corosync_conf_get(conf, "totem", "key") == NULL;

    return is_usual
           || q_set_error(error, Q_ERROR_UNSUPPORTED,
                          "cannot replace Corosync's key: corosync.conf sets '%s'; store the key "
                          "in " COROSYNC_KEY_FILE " on every node, and remove that setting",
                          file != NULL ? "keyfile" : "key");
}

static bool
check_no_join(CfsClient *cfs, GError **error)
{
    g_autofree char *text = cfs_read_or_empty(cfs, JOIN_PENDING_FILE, NULL, error);

    if (text == NULL) {
        return false;
    }
    g_auto(GStrv) nodes = join_pending_nodes(*text != '\0' ? text : NULL);
    return nodes[0] == NULL
           || q_set_error(error, Q_ERROR_BUSY,
                          "node '%s' is joining or leaving the cluster: complete or undo that "
                          "first, or wait up to 10 minutes until its entry expires",
                          nodes[0]);
}

/* A node that reboots would miss the key. */
static bool
check_no_update(CfsClient *cfs, GError **error)
{
    g_autoptr(UpdateState) update = update_state_read(cfs, error);

    return update != NULL
           && (update->status != UPDATE_RUNNING
               || q_set_error(error, Q_ERROR_BUSY,
                              "a rolling update is running: rotate the keys after it"));
}

bool
rotation_check(CfsClient *cfs, const CorosyncConf *conf, GError **error)
{
    return conf == NULL
           || (cluster_version_require(cfs, ROTATION_CLUSTER_VERSION, "a key rotation", error)
               && check_key_file(conf, error) && check_no_join(cfs, error)
               && check_no_update(cfs, error));
}

/* The record of a migration can outlast a node that has failed during it. */
static bool
is_running(CfsClient *cfs, const CfsMig *migration, bool *running, GError **error)
{
    g_autoptr(GPtrArray) runs = NULL;
    g_autoptr(GPtrArray) records = cfs_migs(cfs, migration->vmid, &runs, error);

    if (records == NULL) {
        return false;
    }
    g_autoptr(GHashTable) online = cfs_online_nodes(cfs);
    const CfsRun *run = cfs_runs_find(runs, migration->vmid);
    *running = records->len > 0 && g_str_equal(((CfsMig *)records->pdata[0])->id, migration->id)
               && run != NULL && g_hash_table_contains(online, run->node)
               && g_hash_table_contains(online, migration->target);
    return true;
}

static bool
await_migration(Ops *ops, const CfsMig *migration, GError **error)
{
    QWait wait = q_wait_begin(Q_WAIT_FOREVER, MIGRATION_POLL_MS);
    bool running = false;

    for (bool is_first = true; is_running(ops->cfs, migration, &running, error); is_first = false) {
        if (!running) {
            return true;
        }
        if (is_first) {
            ops_log(ops, "waiting for the migration of VM %u to node '%s'", migration->vmid,
                    migration->target);
        }
        if (!q_wait_pause(&wait, error)) {
            break;
        }
    }
    return false;
}

bool
rotation_await_migrations(Ops *ops, GError **error)
{
    CfsClient *cfs = ops_cfs(ops, error);
    g_autoptr(GPtrArray) migrations = cfs != NULL ? cfs_migs(cfs, 0, NULL, error) : NULL;

    for (guint i = 0; migrations != NULL && i < migrations->len; i++) {
        if (!await_migration(ops, migrations->pdata[i], error)) {
            return false;
        }
    }
    return migrations != NULL;
}
