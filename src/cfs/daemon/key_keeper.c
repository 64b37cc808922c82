#include "cfs/daemon/key_keeper.h"
#include <gio/gio.h>
#include "cluster/corosync_key.h"
#include "ops/keys/core/step.h"
#include "sys/clock.h"
#include "sys/log.h"

constexpr int POLL_MS = 250;
constexpr int RETRY_MS = 5000;
constexpr int PROBE_KEYS_MS = 1000;   /* until every node accepts link probes with the staged key */
constexpr int RELOAD_AFTER_MS = 2000; /* the task usually reloads first */
constexpr int RELOAD_STEP_MS = 500;   /* for each online node that comes earlier in the list */

struct CfsKeyKeeper {
    CfsDaemon *daemon;
    uint64_t version; /* of the rotation's state */
    bool is_running;
    guint timer;
    bool owes_reload;
    int64_t agreed_ms; /* since when all online nodes have this node's key; 0: they do not */

    /* The thread's while it is running. */
    RotationState *state;
    bool reloads, has_changed;
    char *id; /* of the installed key */
    GError *error;
};

/* ------------------------------------------------------------------ in the thread */

static bool
change_files(CfsKeyKeeper *keeper, GError **error)
{
    const RotationState *state = keeper->state;
    g_autoptr(QFileLock) lock = corosync_key_lock(error);
    g_autofree char *installed_id = corosync_key_file_id(COROSYNC_KEY_FILE);
    g_autofree char *staged_id = corosync_key_file_id(COROSYNC_STAGED_KEY_FILE);

    if (lock == nullptr) {
        return false;
    }
    switch (rotation_files(state, installed_id, staged_id)) {
    case ROTATION_FILES_KEEP:
        return true;
    case ROTATION_FILES_RESTORE:
        keeper->has_changed = true;
        return corosync_key_discard(state->undone_key_id, error);
    case ROTATION_FILES_INSTALL:
        keeper->has_changed = g_str_equal(staged_id, state->key_id);
        return keeper->has_changed
                   ? corosync_key_install(error)
                   : q_set_error(error, Q_ERROR_NOT_FOUND, "this node has not received the key");
    }
    g_assert_not_reached();
}

static void
run_in_thread(GTask *task, gpointer source, gpointer data, GCancellable *cancellable)
{
    CfsKeyKeeper *keeper = data;
    bool ok = keeper->reloads ? corosync_key_reload(&keeper->error)
                              : change_files(keeper, &keeper->error);

    g_free(keeper->id);
    keeper->id = corosync_key_file_id(COROSYNC_KEY_FILE);
    g_task_return_boolean(task, ok);
}

/* ------------------------------------------------------------------ in the main loop */

static void on_finished(GObject *source, GAsyncResult *result, gpointer data);

static void
begin_job(CfsKeyKeeper *keeper, bool reloads)
{
    g_autoptr(GTask) task = g_task_new(nullptr, nullptr, on_finished, keeper);

    keeper->is_running = true;
    keeper->reloads = reloads;
    keeper->has_changed = false;
    g_clear_error(&keeper->error);
    g_task_set_task_data(task, keeper, nullptr);
    g_task_run_in_thread(task, run_in_thread);
}

static gboolean
on_files_due(gpointer data)
{
    CfsKeyKeeper *keeper = data;

    keeper->timer = 0;
    begin_job(keeper, false);
    return G_SOURCE_REMOVE;
}

/* Returns: this node's place among the online nodes; -1 if a reload would split their ring */
static int
reload_turn(const CfsKeyKeeper *keeper)
{
    const CfsDaemon *daemon = keeper->daemon;
    const CorosyncConf *conf = cfs_virtual_conf(daemon->virtual);
    g_autoptr(GArray) nodes = conf != nullptr ? corosync_conf_nodes(conf) : nullptr;
    int turn = -1, online = 0;

    for (guint i = 0; nodes != nullptr && i < nodes->len; i++) {
        const CorosyncNode *node = &g_array_index(nodes, CorosyncNode, i);
        const char *id = cfs_status_value(daemon->status, node->name, ROTATION_STATUS_KEY);

        if (!cfs_status_online(daemon->status, node->id)
            && !cfs_status_is_restarting(daemon->status, node->id)) {
            continue;
        }
        if (g_strcmp0(id, keeper->id) != 0) {
            return -1;
        }
        turn = node->id == cfs_host_node_id(daemon->host) ? online : turn;
        online++;
    }
    return turn;
}

static gboolean
on_reload_poll(gpointer data)
{
    CfsKeyKeeper *keeper = data;
    int64_t now_ms = q_clock_mono_ms();
    int turn = reload_turn(keeper);

    if (turn < 0 || keeper->agreed_ms == 0) {
        keeper->agreed_ms = turn < 0 ? 0 : now_ms;
        return G_SOURCE_CONTINUE;
    }
    if (now_ms - keeper->agreed_ms < RELOAD_AFTER_MS + (turn * RELOAD_STEP_MS)) {
        return G_SOURCE_CONTINUE;
    }
    keeper->timer = 0;
    keeper->owes_reload = false;
    begin_job(keeper, true);
    return G_SOURCE_REMOVE;
}

static void
publish(const CfsKeyKeeper *keeper)
{
    bool has_failed = keeper->error != nullptr && !keeper->reloads;
    g_autofree char *failed = g_strconcat(ROTATION_STATUS_FAILED, keeper->state->key_id, nullptr);

    cfs_status_set_own(keeper->daemon->status, ROTATION_STATUS_KEY,
                       has_failed ? failed : keeper->id, nullptr); /* within the limits */
}

static void
on_finished(GObject *source, GAsyncResult *result, gpointer data)
{
    CfsKeyKeeper *keeper = data;

    keeper->is_running = false;
    if (keeper->daemon == nullptr) {
        return;
    }
    publish(keeper);
    keeper->owes_reload |= keeper->has_changed;
    keeper->agreed_ms = 0;
    if (keeper->error != nullptr) {
        q_warn("cannot change Corosync's key: %s; retrying", keeper->error->message);
        keeper->owes_reload |= keeper->reloads;
        keeper->timer = g_timeout_add(RETRY_MS, on_files_due, keeper);
    } else if (keeper->has_changed) { /* a restored key may be due to be replaced by the next */
        keeper->timer = g_idle_add(on_files_due, keeper);
    } else if (keeper->owes_reload) {
        keeper->timer = g_timeout_add(POLL_MS, on_reload_poll, keeper);
    }
    cfs_key_keeper_check(keeper);
}

void
cfs_key_keeper_check(CfsKeyKeeper *keeper)
{
    CfsHost *host = keeper->daemon->host;
    const TreeEntry *entry = tree_lookup(cfs_host_tree(host), ROTATION_STATE_PATH);

    if (keeper->is_running || entry == nullptr || entry->type != TREE_FILE
        || entry->version == keeper->version || tree_entry_size(entry) == 0
        || replica_cluster_version(cfs_host_replica(host)) < ROTATION_CLUSTER_VERSION) {
        return;
    }
    g_autofree char *text =
        g_strndup(g_bytes_get_data(entry->data, nullptr), tree_entry_size(entry));
    keeper->version = entry->version;
    g_clear_handle_id(&keeper->timer, g_source_remove);
    rotation_state_free(keeper->state);
    keeper->state = rotation_state_parse(text);

    RotationPhase phase = keeper->state != nullptr ? keeper->state->phase : ROTATION_NONE;
    keeper->owes_reload =
        phase == ROTATION_SWITCH || (phase == ROTATION_STAGE && keeper->owes_reload);
    if (phase == ROTATION_STAGE || phase == ROTATION_SWITCH) {
        keeper->timer =
            g_timeout_add(phase == ROTATION_SWITCH ? PROBE_KEYS_MS : 0, on_files_due, keeper);
    }
}

CfsKeyKeeper *
cfs_key_keeper_new(CfsDaemon *daemon)
{
    CfsKeyKeeper *keeper = g_new0(CfsKeyKeeper, 1);

    keeper->daemon = daemon;
    cfs_key_keeper_check(keeper);
    return keeper;
}

void
cfs_key_keeper_free(CfsKeyKeeper *keeper)
{
    keeper->daemon = nullptr;
    g_clear_handle_id(&keeper->timer, g_source_remove);
    while (keeper->is_running) {
        g_main_context_iteration(nullptr, TRUE);
    }
    rotation_state_free(keeper->state);
    g_clear_error(&keeper->error);
    g_free(keeper->id);
    g_free(keeper);
}
