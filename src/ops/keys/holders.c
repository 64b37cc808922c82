#include "ops/keys/holders.h"
#include "cfs/client/queries.h"
#include "cluster/join_token.h"
#include "ops/cluster/tree.h"
#include "ops/keys/checks.h"
#include "ops/keys/node.h"
#include "ops/keys/upkeep.h"
#include "sys/wait.h"

constexpr int ROTATION_MS = 60000;
constexpr int POLL_MS = 1000;

bool
rotation_holders_update(CfsClient *cfs, const CorosyncConf *conf, RotationState *state,
                        bool *has_changed, GError **error)
{
    if (conf == nullptr) {
        return true;
    }
    g_autofree char *pending = cfs_read_or_empty(cfs, JOIN_PENDING_FILE, nullptr, error);
    if (pending == nullptr) {
        return false;
    }
    g_autoptr(GArray) nodes = corosync_conf_nodes(conf);
    g_autoptr(GStrvBuilder) builder = g_strv_builder_new();
    for (guint i = 0; i < nodes->len; i++) {
        const char *name = g_array_index(nodes, CorosyncNode, i).name;
        g_autofree char *replaced = join_pending_field(pending, name, JOIN_PENDING_REPLACES);
        g_autofree char *second = g_strconcat(name, ROTATION_SECOND_HOST, nullptr);

        g_strv_builder_add_many(builder, name, replaced != nullptr ? second : nullptr, nullptr);
    }
    g_auto(GStrv) members = g_strv_builder_end(builder);
    if (rotation_note_members(state, (const char *const *)members) && has_changed != nullptr) {
        *has_changed = true;
    }
    return true;
}

static bool
record(CfsClient *cfs, CfsTxn *txn, const CorosyncConf *before, const CorosyncConf *after,
       bool *has_changed, GError **error)
{
    uint64_t version = CFS_ABSENT;
    g_autoptr(RotationState) state = rotation_state_read(cfs, &version, error);

    if (state == nullptr || !rotation_holders_update(cfs, before, state, has_changed, error)
        || !rotation_holders_update(cfs, after, state, has_changed, error)) {
        return false;
    }
    if (!*has_changed) {
        return true;
    }
    g_autofree char *text = rotation_state_format(state);
    cfs_txn_if_version(txn, ROTATION_STATE_PATH, version);
    cfs_txn_write(txn, ROTATION_STATE_PATH, text);
    return true;
}

bool
rotation_holders_record(CfsClient *cfs, CfsTxn *txn, const CorosyncConf *before,
                        const CorosyncConf *after, GError **error)
{
    bool has_changed = false;

    return record(cfs, txn, before, after, &has_changed, error);
}

bool
rotation_holders_commit(CfsClient *cfs, GError **error)
{
    uint64_t version = CFS_ABSENT;
    g_autoptr(CorosyncConf) conf = cluster_tree_conf(cfs, &version, nullptr);
    g_autoptr(CfsTxn) txn = cfs_txn_new();
    bool has_changed = false;

    cfs_txn_if_version(txn, CLUSTER_CONF_PATH, version);
    return record(cfs, txn, nullptr, conf, &has_changed, error)
           && (!has_changed || cfs_txn_commit(cfs, g_steal_pointer(&txn), nullptr, error));
}

static bool
is_due(CfsClient *cfs, const CorosyncConf *conf)
{
    g_autoptr(RotationState) state = rotation_state_read(cfs, nullptr, nullptr);

    return state != nullptr && rotation_holders_update(cfs, conf, state, nullptr, nullptr)
           && rotation_is_due(state);
}

bool
rotation_holders_have_left(CfsClient *cfs)
{
    g_autoptr(CorosyncConf) conf = cluster_tree_conf(cfs, nullptr, nullptr);

    return is_due(cfs, conf);
}

bool
rotation_is_imminent(CfsClient *cfs)
{
    g_autoptr(CorosyncConf) conf = cluster_tree_conf(cfs, nullptr, nullptr);

    return is_due(cfs, conf) && rotation_check(cfs, conf, nullptr);
}

void
rotation_await_imminent(CfsClient *cfs)
{
    QWait wait = q_wait_begin(ROTATION_MS, POLL_MS);

    while (rotation_is_imminent(cfs) && cluster_wait_quorum(POLL_MS, nullptr)
           && q_wait_pause(&wait, nullptr)) {
        continue;
    }
}

void
rotation_follow_at(Ops *ops, const char *address)
{
    QWait wait = q_wait_begin(ROTATION_MS, POLL_MS);
    bool has_begun = false;

    do {
        g_autoptr(JsonObject) status = rotation_key_status_at(address);

        /* The member's certificate changes, so one request can fail. */
        if (status != nullptr ? !q_json_bool(status, "rotating", false) : !has_begun) {
            return;
        }
        if (!has_begun) {
            ops_log(ops, "waiting while the cluster replaces the keys that this host knows");
        }
        has_begun = true;
    } while (q_wait_pause(&wait, nullptr));
    ops_log(ops, "the key rotation continues: 'pvecm doctor' on a member reports it until it ends");
}
