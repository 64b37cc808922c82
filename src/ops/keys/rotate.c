#include "ops/keys/rotate.h"
#include "access/keys.h"
#include "base/sorted.h"
#include "cfs/client/cluster_version.h"
#include "cfs/client/queries.h"
#include "cluster/corosync_key.h"
#include "cluster/join_token.h"
#include "cluster/pki.h"
#include "cluster/quorum_status.h"
#include "ops/cluster/certs.h"
#include "ops/cluster/tree.h"
#include "ops/cluster/witness.h"
#include "ops/keys/checks.h"
#include "ops/keys/core/step.h"
#include "ops/keys/holders.h"
#include "ops/keys/node.h"
#include "ops/keys/report.h"
#include "sys/clock.h"
#include "sys/wait.h"
#include "witness/client.h"

enum {
    LOCK_MS = 20000,                     /* quorate-apid may be completing a switch */
    DUE_LOCK_MS = ROTATION_WAITS * 2000, /* or have begun the same rotation */
    QUORUM_MS = 60000,
    PAUSE_MS = 2000,
    INSTALL_MS = 10000,
    INSTALL_POLL_MS = 100,
    RELOAD_PHASES_MS = 1000,
    IN_FLIGHT_MS = 3000,           /* also longer than the API's daemons remember a valid ticket */
    CLOCK_SLACK_S = PKI_DAY_S / 2, /* a new certificate is valid from a day ago */
};

/* These exist only in memory until they are in use. */
typedef struct {
    GBytes *corosync_key;
    char *ca, *ca_key, *ticket_key;
    char *witness_ca, *witness_identity;
    uint64_t witness_version; /* of WITNESS_FILE when the witness accepted them */
} Secrets;

typedef struct {
    Ops *ops;
    CfsClient *cfs;
    Secrets secrets;
    bool continues; /* the work of an earlier task */

    /* Read before each step. */
    RotationState *state;
    uint64_t state_version, conf_version;
    CorosyncConf *conf; /* NULL: there is no cluster */
    GPtrArray *online;  /* names, sorted */

    CfsTxn *txn; /* of an action that commits */
} Task;

static void
secrets_clear(Secrets *secrets)
{
    g_bytes_unref(secrets->corosync_key);
    g_free(secrets->ca);
    g_free(secrets->ca_key);
    g_free(secrets->ticket_key);
    g_free(secrets->witness_ca);
    g_free(secrets->witness_identity);
    *secrets = (Secrets){ 0 };
}

static void
forget_world(Task *task)
{
    g_clear_pointer(&task->state, rotation_state_free);
    g_clear_pointer(&task->conf, corosync_conf_free);
    g_clear_pointer(&task->online, g_ptr_array_unref);
    g_clear_pointer(&task->txn, cfs_txn_free);
}

static void
task_clear(Task *task)
{
    forget_world(task);
    secrets_clear(&task->secrets);
}
G_DEFINE_AUTO_CLEANUP_CLEAR_FUNC(Task, task_clear)

static void
pause_ms(int duration_ms)
{
    g_usleep((gulong)duration_ms * 1000);
}

/* ------------------------------------------------------------------ the facts */

static bool
is_online(const Task *task, const char *node)
{
    return g_ptr_array_find_with_equal_func(task->online, node, g_str_equal, NULL);
}

static bool
read_online(Task *task, GError **error)
{
    g_autoptr(GHashTable) online = cfs_online_nodes(task->cfs);
    g_autoptr(GList) names = g_hash_table_get_keys(online);

    task->online = g_ptr_array_new_with_free_func(g_free);
    if (task->conf == NULL) {
        g_ptr_array_add(task->online, g_strdup(task->ops->node));
        return true;
    }
    for (const GList *name = names; name != NULL; name = name->next) {
        g_ptr_array_add(task->online, g_strdup(name->data));
    }
    g_ptr_array_sort(task->online, q_strcmp_ptr);
    return is_online(task, task->ops->node)
           || q_set_error(error, Q_ERROR_UNREACHABLE, "quorate-cfsd does not list the members");
}

static bool
read_world(Task *task, GError **error)
{
    forget_world(task);
    /* quorate-cfsd may have been restarted. */
    if (task->cfs == NULL || !cfs_quorate(task->cfs, NULL)) {
        g_clear_pointer(&task->ops->cfs, cfs_client_free);
        task->cfs = cluster_wait_quorum(QUORUM_MS, error) ? ops_cfs(task->ops, error) : NULL;
    }
    task->state =
        task->cfs != NULL ? rotation_state_read(task->cfs, &task->state_version, error) : NULL;
    if (task->state == NULL) {
        return false;
    }
    g_autofree char *text =
        cfs_read_or_empty(task->cfs, CLUSTER_CONF_PATH, &task->conf_version, error);
    if (text == NULL) {
        return false;
    }
    task->conf = *text != '\0' ? corosync_conf_parse(text, error) : NULL;
    return (*text == '\0' || task->conf != NULL) && read_online(task, error)
           && rotation_holders_update(task->cfs, task->conf, task->state, NULL, error);
}

/* A switch needs no node's API, and blocks changes of corosync.conf, so it is taken over in doubt.
 */
static bool
is_owner_running(Task *task, GError **error)
{
    RotationRequest request = { .node = task->state->node };
    bool is_switch = task->state->phase == ROTATION_SWITCH;

    if (g_str_equal(request.node, task->ops->node) || !is_online(task, request.node)) {
        return false;
    }
    g_autoptr(JsonObject) status =
        rotation_node_call(task->ops, &request, is_switch ? NULL : error);
    return status != NULL && q_json_bool(status, "running", false);
}

/* ------------------------------------------------------------------ the other nodes */

static bool
call_nodes(Task *task, RotationRequest request, GError **error)
{
    request.serial = task->state->serial;
    for (guint i = 0; i < task->online->len; i++) {
        request.node = task->online->pdata[i];
        g_autoptr(JsonObject) status = rotation_node_call(task->ops, &request, error);

        if (status == NULL) {
            return false;
        }
        int64_t skew_s = ABS(q_json_int(status, "time", 0) - q_clock_wall_s());
        if (task->state->phase == ROTATION_TRUST && skew_s > CLOCK_SLACK_S) {
            return q_set_error(error, Q_ERROR_INVALID,
                               "the clock of node '%s' differs by %" G_GINT64_FORMAT
                               " s, so new certificates may be invalid there; set the clocks",
                               request.node, skew_s);
        }
    }
    return true;
}

static bool
await_nodes(Task *task, GError **error)
{
    if (!call_nodes(task, (RotationRequest){ 0 }, error)) {
        return false;
    }
    /* A single node sends no requests to others, but its daemons remember tickets too. */
    if (task->online->len > 1 || task->state->phase == ROTATION_FINISH) {
        pause_ms(IN_FLIGHT_MS);
    }
    return true;
}

/* ------------------------------------------------------------------ Corosync's key */

static bool
announce_key(Task *task, GError **error)
{
    /* The reload of an earlier change must not fall into the switch. */
    if (!cluster_wait_reload(task->conf, error)) {
        return false;
    }
    if (task->secrets.corosync_key == NULL) {
        task->secrets.corosync_key = corosync_key_new();
    }
    g_free(task->state->key_id);
    task->state->key_id = corosync_key_id(task->secrets.corosync_key);
    ops_log(task->ops, "step 1 of 5: sending Corosync's new key to the nodes");
    return true;
}

static bool
stage_key(Task *task, GError **error)
{
    g_autoptr(GBytes) key = task->secrets.corosync_key != NULL
                                ? g_bytes_ref(task->secrets.corosync_key)
                                : corosync_key_read(COROSYNC_STAGED_KEY_FILE, error);
    g_autofree char *base64 = key != NULL ? corosync_key_encode(key) : NULL;

    return key != NULL && call_nodes(task, (RotationRequest){ .key = base64 }, error);
}

/* A node whose quorate-cfsd is restarting is not online, but the reload would cut it off. */
static bool
has_left_ring(const CorosyncNode *node)
{
    g_autoptr(QuorumStatus) status = quorum_status_read(NULL);

    for (guint i = 0; status != NULL && i < status->members->len; i++) {
        if (g_array_index(status->members, QuorumMember, i).id == node->id) {
            return false;
        }
    }
    return status != NULL;
}

static bool
await_installed(Task *task, const CorosyncNode *node, QWait *wait, GError **error)
{
    g_autofree char *failed = g_strconcat(ROTATION_STATUS_FAILED, task->state->key_id, NULL);

    while (true) {
        g_autofree char *status = cfs_status_get(task->cfs, node->name, ROTATION_STATUS_KEY, NULL);

        if (g_strcmp0(status, task->state->key_id) == 0 || has_left_ring(node)) {
            return true;
        }
        if (g_strcmp0(status, failed) == 0 || !q_wait_pause(wait, NULL)) {
            return q_set_error(error, Q_ERROR_IO,
                               "node '%s' has not installed Corosync's new key; 'journalctl -u "
                               "quorate-cfsd' there shows the cause",
                               node->name);
        }
    }
}

static bool
install_key(Task *task, GError **error)
{
    QWait wait = q_wait_begin(INSTALL_MS, INSTALL_POLL_MS);

    ops_log(task->ops, "step 2 of 5: changing Corosync to the new key");
    /* A node of the previous release has begun this rotation. */
    if (!cluster_version_at_least(task->cfs, ROTATION_CLUSTER_VERSION)) {
        return stage_key(task, error)
               && call_nodes(task, (RotationRequest){ .install = true }, error);
    }
    g_autoptr(GArray) nodes = corosync_conf_nodes(task->conf);
    for (guint i = 0; i < nodes->len; i++) {
        const CorosyncNode *node = &g_array_index(nodes, CorosyncNode, i);

        if ((is_online(task, node->name) || !rotation_has_missed(task->state, node->name))
            && !await_installed(task, node, &wait, error)) {
            return false;
        }
    }
    return true;
}

static void
note_missed(Task *task, bool only_returned)
{
    g_autoptr(GArray) nodes = corosync_conf_nodes(task->conf);

    for (guint i = 0; i < nodes->len; i++) {
        const char *name = g_array_index(nodes, CorosyncNode, i).name;

        if (!only_returned || is_online(task, name)) {
            rotation_set_missed(task->state, name, !is_online(task, name));
        }
    }
}

static bool
reload(GError **error)
{
    if (!corosync_key_reload(error)) {
        return false;
    }
    pause_ms(RELOAD_PHASES_MS); /* Corosync drops the old key two rounds of its token later */
    return true;
}

/* ------------------------------------------------------------------ certificates and tickets */

static bool
trust_at_witness(Task *task, GError **error)
{
    Secrets *secrets = &task->secrets;
    g_autofree char *conf =
        cfs_read_or_empty(task->cfs, WITNESS_FILE, &secrets->witness_version, error);
    g_autoptr(GError) why = NULL;
    bool has_identity = false;

    g_clear_pointer(&secrets->witness_ca, g_free);
    g_clear_pointer(&secrets->witness_identity, g_free);
    if (conf == NULL || !cluster_tree_has(task->cfs, WITNESS_MEMBER_FILE, &has_identity, error)) {
        return false;
    }
    if (*conf == '\0'
        || cluster_witness_trust_new(task->cfs, task->ops->node, &secrets->witness_ca,
                                     &secrets->witness_identity, &why)) {
        return true;
    }
    /* A witness that knows the nodes by the cluster's CA would refuse all of them afterwards. */
    if (!has_identity) {
        return q_wrap_error(error, why, Q_ERROR_INVALID,
                            "the witness has to accept a new CA: %s; start or upgrade it",
                            why->message);
    }
    ops_warn(task->ops,
             "the certificate for the witness is NOT replaced: %s; start or upgrade the witness, "
             "and run 'pvecm rotate-keys' again",
             why->message);
    return true;
}

static bool
trust_ca(Task *task, GError **error)
{
    Secrets *secrets = &task->secrets;

    ops_log(task->ops, "step 3 of 5: making the nodes trust a new CA and a new ticket key");
    if (secrets->ca == NULL && !cluster_certs_new_ca(&secrets->ca, &secrets->ca_key, error)) {
        return false;
    }
    char *ca = cluster_certs_constrain_ca(task->cfs, secrets->ca, secrets->ca_key, NULL, error);
    if (ca == NULL) {
        return false;
    }
    g_free(secrets->ca);
    secrets->ca = ca;
    return trust_at_witness(task, error)
           && cluster_certs_trust_ca(task->cfs, task->txn, secrets->ca, error);
}

static bool
trust_ticket_key(Task *task, GError **error)
{
    g_free(task->secrets.ticket_key);
    task->secrets.ticket_key = keys_accept_new(task->cfs, task->txn, error);
    return task->secrets.ticket_key != NULL;
}

static bool
sign(Task *task, GError **error)
{
    const Secrets *secrets = &task->secrets;
    g_autofree char *identity = cfs_read_or_empty(task->cfs, WITNESS_MEMBER_FILE, NULL, error);

    if (identity == NULL) {
        return false;
    }
    ops_log(task->ops, "step 4 of 5: changing to new certificates and the new ticket key");
    cfs_txn_if_version(task->txn, WITNESS_FILE, secrets->witness_version);
    g_clear_pointer(&task->state->old_witness_identity, g_free);
    if (secrets->witness_identity != NULL) {
        cfs_txn_write(task->txn, WITNESS_MEMBER_FILE, secrets->witness_identity);
        g_free(task->state->witness_ca);
        task->state->witness_ca = g_strdup(secrets->witness_ca);
    } else if (*identity != '\0') {
        task->state->old_witness_identity =
            g_compute_checksum_for_string(G_CHECKSUM_SHA256, identity, -1);
    }
    /* They name the fingerprint of an old certificate. */
    cfs_txn_write(task->txn, JOIN_TOKENS_FILE, "{\"tokens\":[]}\n");
    return cluster_certs_change_ca(task->cfs, task->txn, task->conf, secrets->ca, secrets->ca_key,
                                   error)
           && keys_change(task->cfs, task->txn, secrets->ticket_key, error);
}

static bool
revoke_old_keys(Task *task, GError **error)
{
    ops_log(task->ops, "step 5 of 5: revoking the old CA and the old ticket key");
    keys_revoke_previous(task->txn);
    return cluster_certs_revoke_old_cas(task->cfs, task->txn, error);
}

static bool
revoke_at_witness(Task *task, GError **error)
{
    const char *ca = task->state->witness_ca;

    return ca == NULL || cluster_witness_trust_only(task->cfs, task->ops->node, ca, error)
           || q_prefix_error(error, "the witness still accepts the old certificate: ");
}

/* ------------------------------------------------------------------ the loop */

static bool
claim(Task *task, RotationPhase phase, GError **error)
{
    secrets_clear(&task->secrets);
    if (phase != ROTATION_SWITCH && task->state->phase != ROTATION_SWITCH
        && !rotation_check(task->cfs, task->conf, error)) {
        return false;
    }
    task->continues = phase == task->state->phase;
    if (task->continues) {
        ops_log(task->ops, "continuing the unfinished key rotation");
    } else if (rotation_is_unfinished(task->state)) {
        ops_log(task->ops, "the cluster has changed during the key rotation: starting again");
    } else if (task->conf == NULL) {
        ops_log(task->ops, "skipping steps 1 and 2: a node without a cluster has no Corosync key");
    }
    return true;
}

static bool
prepare(Task *task, RotationAction action, GError **error)
{
    switch (action.kind) {
    case ROTATION_DO_PAUSE:
        pause_ms(PAUSE_MS);
        return true;
    case ROTATION_DO_CLAIM:
        return claim(task, action.commits, error);
    case ROTATION_DO_ANNOUNCE_KEY:
        return announce_key(task, error);
    case ROTATION_DO_STAGE_KEY:
        return stage_key(task, error);
    case ROTATION_DO_ENTER_SWITCH:
        *task->state->missed = '\0';
        note_missed(task, false);
        return true;
    case ROTATION_DO_INSTALL_KEY:
        return install_key(task, error);
    case ROTATION_DO_UNDO_SWITCH:
        ops_log(task->ops, "returning to Corosync's old key");
        g_clear_pointer(&task->secrets.corosync_key, g_bytes_unref);
        return true;
    case ROTATION_DO_RELOAD:
        return reload(error);
    case ROTATION_DO_END_SWITCH:
        note_missed(task, true);
        return true;
    case ROTATION_DO_CHECK_NODES:
        return call_nodes(task, (RotationRequest){ 0 }, error);
    case ROTATION_DO_TRUST_CA:
        return trust_ca(task, error);
    case ROTATION_DO_TRUST_TICKET_KEY:
        return trust_ticket_key(task, error);
    case ROTATION_DO_AWAIT_NODES:
        return await_nodes(task, error);
    case ROTATION_DO_AWAIT_MIGRATIONS:
        return rotation_await_migrations(task->ops, error);
    case ROTATION_DO_SIGN:
        return sign(task, error);
    case ROTATION_DO_REVOKE:
        return revoke_old_keys(task, error);
    case ROTATION_DO_REVOKE_AT_WITNESS:
        return revoke_at_witness(task, error);
    case ROTATION_DO_END:
        g_clear_pointer(&task->state->witness_ca, g_free);
        return true;
    case ROTATION_DO_EXIT:
        break;
    }
    g_assert_not_reached();
}

static bool
carry_out(Task *task, const RotationRun *run, RotationAction action, const RotationFacts *facts,
          GError **error)
{
    task->txn = cfs_txn_new();
    cfs_txn_if_version(task->txn, ROTATION_STATE_PATH, task->state_version);
    cfs_txn_if_version(task->txn, CLUSTER_CONF_PATH, task->conf_version);
    if (!prepare(task, action, error)) {
        return false;
    }
    if (action.commits == ROTATION_NONE) {
        return true;
    }
    rotation_apply(run, action, facts, task->state);
    g_autofree char *text = rotation_state_format(task->state);
    cfs_txn_write(task->txn, ROTATION_STATE_PATH, text);
    return cfs_txn_commit(task->cfs, g_steal_pointer(&task->txn), NULL, error);
}

static char *
join_names(const GPtrArray *names)
{
    GString *text = g_string_new(NULL);

    for (guint i = 0; i < names->len; i++) {
        g_string_append_printf(text, "%s ", (const char *)names->pdata[i]);
    }
    return g_string_free(text, FALSE);
}

static bool
run_steps(Task *task, RotationRun *run, GError **error)
{
    g_autoptr(GError) failure = NULL;

    while (read_world(task, error)) {
        g_autofree char *online = join_names(task->online);
        RotationFacts facts = {
            .conf_version = task->conf != NULL ? corosync_conf_version(task->conf) : 0,
            .online = online,
            .can_undo = cluster_version_at_least(task->cfs, ROTATION_CLUSTER_VERSION),
        };

        if (failure == NULL && rotation_is_unfinished(task->state)
            && !g_str_equal(task->state->run, run->id)) {
            facts.is_owner_running = is_owner_running(task, &failure);
        }
        facts.failure = failure;
        RotationAction action = rotation_step(run, task->state, &facts);
        if (action.kind == ROTATION_DO_EXIT) {
            return run->failure == NULL || q_propagate_error(error, &run->failure);
        }
        if (failure != NULL) {
            ops_log(task->ops, "retrying: %s", failure->message);
        }
        g_clear_error(&failure);
        carry_out(task, run, action, &facts, &failure);
    }
    return false;
}

bool
rotation_run(Ops *ops, GError **error)
{
    g_autoptr(GError) why = NULL;
    bool is_due = ops_cfs(ops, NULL) != NULL && rotation_holders_have_left(ops->cfs);
    g_autoptr(QFileLock) lock = rotation_lock_task(is_due ? DUE_LOCK_MS : LOCK_MS, &why);
    g_autofree char *id = g_uuid_string_random();
    g_auto(RotationRun) run = { .node = ops->node, .id = id, .was_due = is_due };
    g_auto(Task) task = { .ops = ops };

    if (g_error_matches(why, Q_ERROR, Q_ERROR_BUSY)) {
        return q_set_error(error, Q_ERROR_BUSY, "a key rotation is running on node '%s'",
                           ops->node);
    }
    if (lock != NULL && run_steps(&task, &run, &why)) {
        rotation_report(ops, task.conf, task.state, task.continues && !is_due);
        return true;
    }
    if (run.has_claimed) {
        ops_log(ops, "the key rotation is unfinished: 'pvecm rotate-keys' continues it");
    }
    return q_propagate_error(error, &why);
}

bool
rotation_complete_switch(Ops *ops, GError **error)
{
    g_autoptr(QFileLock) lock = rotation_lock_task(0, error);
    g_autofree char *id = g_uuid_string_random();
    g_auto(RotationRun) run = { .node = ops->node, .id = id, .only_switch = true };
    g_auto(Task) task = { .ops = ops };

    return lock != NULL && run_steps(&task, &run, error);
}
