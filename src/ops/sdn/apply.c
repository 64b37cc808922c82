#include <string.h>
#include <unistd.h>
#include "firewall/core/inputs.h"
#include "ops/sdn/apply_priv.h"
#include "ops/sdn/check.h"
#include "sys/process.h"
#include "sys/stop.h"
#include "sys/wait.h"

/* "NODE PID TICKS" of the task that has committed and waits for the nodes. Another apply on top of
 * it would take its failure for an old fault, and keep it from going back. */
#define APPLYING_PATH "sdn/.applying"

enum {
    CHECK_TRIES = 10, /* while the pending files keep changing */
    COMMIT_TRIES = 100,
    COMMIT_BACKOFF_MS = 20,
    OTHER_APPLY_MS = 70000, /* longer than one waits for its nodes, twice */
    OTHER_POLL_MS = 50,
    MEMBERS_MS = 2000,
    LOGGED_MAX = 100,
};

typedef struct {
    Ops *ops;
    const SdnApplyOptions *options;
    CfsClient *cfs;
    SdnFile applying;
    SdnStore *checked;
    GPtrArray *nodes;
} Apply;

static void
apply_clear(Apply *apply)
{
    sdn_file_clear(&apply->applying);
    g_clear_pointer(&apply->checked, sdn_store_free);
    g_clear_pointer(&apply->nodes, g_ptr_array_unref);
}
G_DEFINE_AUTO_CLEANUP_CLEAR_FUNC(Apply, apply_clear)

/* The task's last line has the first reason; the log has them all. */
static bool
fail_with(Ops *ops, const char *outcome, const GPtrArray *reasons, GError **error)
{
    for (guint i = 1; i < MIN(reasons->len, LOGGED_MAX); i++) {
        ops_log(ops, "ERROR: %s", (char *)reasons->pdata[i]);
    }
    g_autofree char *more =
        reasons->len > 1 ? g_strdup_printf(" (and %u more)", reasons->len - 1) : g_strdup("");
    return q_set_error(error, Q_ERROR_IO, "cannot apply the SDN configuration: %s%s; %s",
                       (char *)reasons->pdata[0], more, outcome);
}

/* ------------------------------------------------------------------ before the commit */

static bool
is_abandoned(const Apply *apply)
{
    g_auto(GStrv) words = g_strsplit(apply->applying.text, " ", 3);

    if (g_strv_length(words) != 3) {
        return true;
    }
    return strcmp(words[0], apply->ops->node) == 0
               ? !q_process_alive((pid_t)g_ascii_strtoll(words[1], NULL, 10),
                                  g_ascii_strtoull(words[2], NULL, 10))
               : cfs_node_is_away(apply->cfs, words[0], MEMBERS_MS);
}

static bool
await_other_apply(Apply *apply, GError **error)
{
    QWait wait = q_wait_begin(0, OTHER_POLL_MS);
    uint64_t seen = CFS_ABSENT;

    while (sdn_file_read(apply->cfs, APPLYING_PATH, &apply->applying, error)) {
        if (apply->applying.text == NULL || is_abandoned(apply)) {
            return true;
        }
        if (apply->applying.version != seen) {
            ops_log(apply->ops, "waiting for another apply to finish");
            seen = apply->applying.version;
            wait = q_wait_begin(OTHER_APPLY_MS, OTHER_POLL_MS);
        }
        if (!q_wait_pause(&wait, NULL)) {
            return true;
        }
    }
    return false;
}

/* Errors: Q_ERROR_CONFLICT: the files are not the checked ones any more */
static SdnStore *
read_checked(const Apply *apply, GError **error)
{
    g_autofree char *state = sdn_store_state(apply->checked);

    return sdn_store_read_state(apply->cfs, state, error);
}

static bool
check(Apply *apply, GError **error)
{
    g_autoptr(GPtrArray) objections = g_ptr_array_new_with_free_func(g_free);

    apply_clear(apply);
    if (!await_other_apply(apply, error)
        || (apply->checked = sdn_store_read(apply->cfs, error)) == NULL
        || !sdn_lock_check(apply->checked, apply->options->lock_token, error)
        || !sdn_check_pending(apply->ops, apply->checked, objections, error)) {
        return false;
    }
    if (apply->checked->running_error != NULL) {
        ops_warn(apply->ops, "%s; it is replaced", apply->checked->running_error->message);
    }
    if (objections->len == 0
        && (apply->nodes = apply_nodes_check(apply->ops, apply->checked, objections, error))
               == NULL) {
        return false;
    }
    g_autoptr(SdnStore) unchanged = objections->len > 0 ? read_checked(apply, error) : NULL;
    return objections->len == 0
           || (unchanged != NULL
               && fail_with(apply->ops, "nothing was changed", objections, error));
}

/* ------------------------------------------------------------------ the commit */

/* VMs may have got addresses since the check. */
static bool
follow_ipam(SdnStore *store, GError **error)
{
    SdnIpam *ipam = sdn_store_ipam(store, error);

    for (guint i = 0; ipam != NULL && i < store->running->items[SDN_SUBNET]->len; i++) {
        const SdnItem *subnet = store->running->items[SDN_SUBNET]->pdata[i];

        if (sdn_config_find(store->pending, SDN_SUBNET, subnet->id) == NULL
            && !sdn_check_subnet_unused(ipam, subnet, error)) {
            return false;
        }
    }
    return ipam != NULL && sdn_ipam_follow(ipam, store->pending, store->pending, error);
}

static bool
commit_once(const Apply *apply, SdnStore *store, GError **error)
{
    g_autofree char *text = sdn_config_running_text(apply->checked->pending);
    g_autofree char *empty = sdn_config_running_text(store->running);
    g_autofree char *self = g_strdup_printf("%s %d %" G_GUINT64_FORMAT "\n", apply->ops->node,
                                            getpid(), q_process_start_ticks(getpid()));
    CfsTxn *txn =
        sdn_lock_check(store, apply->options->lock_token, error) && follow_ipam(store, error)
            ? sdn_store_begin(store, error)
            : NULL;

    if (txn == NULL) {
        return false;
    }
    cfs_txn_write(txn, SDN_PREVIOUS_PATH,
                  store->running_file.text != NULL ? store->running_file.text : empty);
    cfs_txn_write(txn, SDN_RUNNING_PATH, text);
    cfs_txn_write(txn, APPLYING_PATH, self);
    if (apply->options->release_lock) {
        sdn_lock_release(store, txn);
    }
    return cfs_txn_commit(apply->cfs, txn, NULL, error);
}

static bool
commit(Apply *apply, GError **error)
{
    for (int tries = 1;; tries++) {
        g_autoptr(SdnStore) store = read_checked(apply, error);
        g_autoptr(GError) cause = NULL;

        if (store == NULL) {
            return false;
        }
        if (commit_once(apply, store, &cause)) {
            return true;
        }
        if (cause->code != Q_ERROR_CONFLICT || tries == COMMIT_TRIES) {
            g_propagate_error(error, g_steal_pointer(&cause));
            return false;
        }
        g_usleep((gulong)g_random_int_range(0, COMMIT_BACKOFF_MS * 1000));
    }
}

/* ------------------------------------------------------------------ after the commit */

/* The lock comes back too, so that its holder can repair or roll back the pending files. */
static bool
go_back(const Apply *apply, GError **error)
{
    SdnConfig *previous = apply->checked->running;
    g_auto(SdnFile) file = { 0 }, lock = { 0 };

    if (apply->checked->running_error != NULL) {
        return q_set_error(error, Q_ERROR_INVALID, "it was unreadable");
    }
    if (!sdn_file_read(apply->cfs, SDN_RUNNING_PATH, &file, error)
        || !sdn_file_read(apply->cfs, SDN_LOCK_PATH, &lock, error)) {
        return false;
    }
    g_autofree char *ours = sdn_config_running_text(apply->checked->pending);
    if (g_strcmp0(file.text, ours) != 0) {
        return q_set_error(error, Q_ERROR_IO, "the running configuration has changed since");
    }
    previous->version = apply->checked->pending->version + 1;
    g_autofree char *text = sdn_config_running_text(previous);
    CfsTxn *txn = cfs_txn_new();
    cfs_txn_if_version(txn, SDN_RUNNING_PATH, file.version);
    cfs_txn_write(txn, SDN_RUNNING_PATH, text);
    if (sdn_lock_token(apply->checked) != NULL && apply->options->release_lock
        && lock.text == NULL) {
        cfs_txn_if_version(txn, SDN_LOCK_PATH, CFS_ABSENT);
        sdn_lock_take(txn, sdn_lock_token(apply->checked), apply->options->user);
    }
    return cfs_txn_commit(apply->cfs, txn, NULL, error);
}

static bool
undo(const Apply *apply, const GPtrArray *failures, GError **error)
{
    g_autoptr(GPtrArray) lasting = g_ptr_array_new_with_free_func(g_free);
    g_autoptr(GError) cause = NULL;

    ops_log(apply->ops, "restoring the previous configuration");
    if (!go_back(apply, &cause)) {
        g_autofree char *outcome =
            g_strdup_printf("the previous configuration could not be restored: %s", cause->message);
        return fail_with(apply->ops, outcome, failures, error);
    }
    apply_nodes_await(apply->ops, apply->nodes, apply->checked->running->version, lasting);
    return fail_with(
        apply->ops,
        lasting->len == 0
            ? "the previous configuration was restored, and the changes are still pending"
            : "the previous configuration was committed again, but not every node runs it",
        failures, error);
}

void
sdn_remove_vnet_rules(CfsClient *cfs, CfsTxn *txn, const SdnConfig *before, const SdnConfig *after,
                      const SdnConfig *running)
{
    g_autoptr(GPtrArray) entries = cfs_list(cfs, SDN_DIR "/firewall", NULL);

    for (guint i = 0; entries != NULL && i < entries->len; i++) {
        const char *name = ((CfsEntry *)entries->pdata[i])->name;
        g_autofree char *vnet = g_strndup(name, strcspn(name, "."));
        g_autofree char *path = fw_vnet_path(vnet);

        if (g_str_has_suffix(path, name) && sdn_config_find(before, SDN_VNET, vnet) != NULL
            && sdn_config_find(after, SDN_VNET, vnet) == NULL
            && sdn_config_find(running, SDN_VNET, vnet) == NULL) {
            cfs_txn_remove(txn, path);
        }
    }
}

static void
finish(Apply *apply, bool succeeded)
{
    g_autoptr(GError) error = NULL;
    CfsTxn *txn = cfs_txn_new();

    cfs_txn_remove(txn, APPLYING_PATH);
    if (succeeded) {
        sdn_remove_vnet_rules(apply->cfs, txn, apply->checked->running, apply->checked->pending,
                              apply->checked->pending);
    }
    if (!cfs_txn_commit(apply->cfs, txn, NULL, &error)) {
        ops_warn(apply->ops, "cannot clean up after the apply: %s", error->message);
    }
}

static bool
commit_and_await(Apply *apply, GError **error)
{
    g_autoptr(GPtrArray) failures = g_ptr_array_new_with_free_func(g_free);

    if (!commit(apply, error)) {
        return false;
    }
    ops_log(apply->ops, "committed version %" G_GINT64_FORMAT, apply->checked->pending->version);
    apply_nodes_await(apply->ops, apply->nodes, apply->checked->pending->version, failures);
    bool done = failures->len == 0 || undo(apply, failures, error);
    finish(apply, done);
    return done;
}

bool
sdn_apply(Ops *ops, const SdnApplyOptions *options, GError **error)
{
    g_auto(Apply) apply = { ops, options, ops_cfs(ops, error) };

    for (int tries = 1; apply.cfs != NULL; tries++) {
        g_autoptr(GError) cause = NULL;
        bool done = check(&apply, &cause);

        q_stop_hold(); /* a task that is stopped after its commit still sees it through */
        done = done && commit_and_await(&apply, &cause);
        q_stop_release();
        if (done) {
            apply_nodes_probe(ops, apply.nodes);
            return true;
        }
        if (cause->code != Q_ERROR_CONFLICT) {
            g_propagate_error(error, g_steal_pointer(&cause));
            break;
        }
        if (tries == CHECK_TRIES) {
            return q_set_error(error, Q_ERROR_BUSY,
                               "cannot apply the SDN configuration: it keeps changing; take the "
                               "lock first (POST /cluster/sdn/lock)");
        }
        ops_log(ops, "the configuration has changed meanwhile, checking it again");
    }
    return false;
}
