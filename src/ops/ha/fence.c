#include "ops/ha/fence.h"
#include <string.h>
#include "ha/core/fencing/fence.h"
#include "ha/core/model/env.h"
#include "ha/fence_run.h"
#include "ops/cluster/tree.h"
#include "ops/ha/files.h"
#include "ops/ha/node_down.h"
#include "sys/clock.h"
#include "sys/wait.h"

/*
 * The test that ties a power device to its node (safety.md S35): off, and the node is gone; on, and
 * it comes back under a new boot. A device that has not passed it is never used.
 */

enum {
    SWITCH_MS = 12000,
    GONE_MS = 6000, /* beyond the time of a membership change */
    BACK_MS = 600000,
    POLL_MS = 200
};

typedef struct {
    Ops *ops;
    CfsClient *cfs;
    const char *node;
    HaFenceConfig *config;
    guint try;
} Test;

/* ------------------------------------------------------------------ may it be switched off? */

static HaFenceConfig *
read_config(Ops *ops, CfsClient *cfs, GError **error)
{
    g_autoptr(GError) failed = NULL;
    g_autofree char *text = cfs_read(cfs, FENCE_FILE, NULL, NULL, &failed);
    g_autoptr(HaFenceConfig) config = text != NULL ? ha_fence_parse(text) : NULL;

    if (config == NULL && g_error_matches(failed, Q_ERROR, Q_ERROR_NOT_FOUND)) {
        q_set_error(error, Q_ERROR_NOT_FOUND,
                    "no fence device is configured: describe them in /etc/pve/" FENCE_FILE);
        return NULL;
    }
    if (config == NULL) {
        g_propagate_error(error, g_steal_pointer(&failed));
        return NULL;
    }
    GPtrArray *problems = ha_fence_problems(config);
    for (guint i = 0; i < problems->len; i++) {
        g_autofree char *line = ha_fence_problem_text(problems->pdata[i]);
        ops_warn(ops, "%s", line);
    }
    return g_steal_pointer(&config);
}

static bool
may_test(const Test *test, GError **error)
{
    if (!ha_check_node(test->cfs, "node", test->node, false, error)) {
        return false;
    }
    if (strcmp(test->node, test->ops->node) == 0) {
        return q_error_blame(error, "node",
                             "the test would cut this node's own power: run it on another node");
    }
    if (!node_down_is_online(test->cfs, test->node)) {
        return q_error_blame(error, "node",
                             "node '%s' is offline: the test has to see it go down and come back",
                             test->node);
    }
    return node_down_check(test->ops, test->node, "cuts the power of", error);
}

/* ------------------------------------------------------------------ what is written down */

typedef struct {
    const Test *test;
    const char *why; /* NULL: trusted */
} Verdict;

static char *
with_verdict(const char *text, gpointer data, GError **error)
{
    const Verdict *verdict = data;
    const Test *test = verdict->test;
    g_autoptr(HaFenceTrust) trust = ha_fence_trust_parse(text);
    g_autofree char *digest = ha_fence_digest(test->config, test->node, test->try);

    ha_fence_trust_set(trust, test->node, ha_fence_device(test->config, test->node, test->try),
                       digest, q_clock_wall_s(), verdict->why);
    return ha_fence_trust_text(trust);
}

static bool
judge(const Test *test, const char *why, GError **error)
{
    Verdict verdict = { test, why };

    return cfs_modify(test->cfs, FENCE_STATUS, with_verdict, &verdict, error);
}

/* A run of nobody's generation: a test is no manager's. It ends under the deadline it began with.
 */
static bool
record(const Test *test, const char *boot, int64_t deadline_s, const char *state, GError **error)
{
    CfsTxn *txn = cfs_txn_new();

    cfs_txn_off(txn, test->node, boot, (CfsGeneration){ 0, 0 }, deadline_s, state);
    return cfs_txn_commit(test->cfs, txn, NULL, error);
}

/* ------------------------------------------------------------------ the test */

static bool
switch_power(const Test *test, bool off, GError **error)
{
    g_autoptr(GPtrArray) tries = g_ptr_array_new_with_free_func((GDestroyNotify)g_ptr_array_unref);

    g_ptr_array_add(tries, ha_fence_outlets(test->config, test->node, test->try));
    g_autoptr(FenceRun) run = fence_run_new(tries, off, SWITCH_MS, NULL);
    return fence_run_wait(run, error);
}

static bool
is_gone(const Test *test)
{
    g_autoptr(CorosyncConf) conf = cluster_tree_conf(test->cfs, NULL, NULL);
    int64_t wait_ms =
        GONE_MS
        + (conf != NULL ? corosync_conf_token_ms(conf) * 22 / 10 + corosync_conf_consensus_ms(conf)
                        : 0);
    QWait wait = q_wait_begin(wait_ms, POLL_MS);

    while (node_down_is_online(test->cfs, test->node)) {
        if (!q_wait_pause(&wait, NULL)) {
            return false;
        }
    }
    return true;
}

static bool
is_back(const Test *test, const char *old_boot, GError **error)
{
    QWait wait = q_wait_begin(BACK_MS, POLL_MS);

    do {
        g_autofree char *boot = node_down_boot(test->cfs, test->node);
        if (boot != NULL && strcmp(boot, old_boot) != 0
            && node_down_is_online(test->cfs, test->node)) {
            return true;
        }
    } while (q_wait_pause(&wait, NULL));
    return q_set_error(error, Q_ERROR_TIMEOUT,
                       "powered on, but it did not rejoin the cluster within %d s", BACK_MS / 1000);
}

static bool
go_off(const Test *test, const char *boot, GError **error)
{
    int64_t deadline_s = q_clock_wall_s() + HA_OFF_RUN_MS / 1000;
    g_autoptr(GError) cause = NULL;

    if (!record(test, boot, deadline_s, "running", error)) {
        return q_prefix_error(error, "recording the run: ");
    }
    ops_log(test->ops, "switching '%s' off by '%s'", test->node,
            ha_fence_device(test->config, test->node, test->try));
    if (switch_power(test, true, &cause) && is_gone(test)) {
        ops_log(test->ops, "'%s' is offline", test->node);
        if (record(test, boot, deadline_s, "done", error)) {
            return true;
        }
        switch_power(test, false, NULL); /* nobody else would switch it on again */
        return false;
    }
    if (!record(test, boot, deadline_s, "failed", NULL)) {
        ops_warn(test->ops, "cannot record the end of the test; the CRM waits for it to time out");
    }
    if (cause == NULL) {
        switch_power(test, false, NULL); /* whatever it was that went off */
        return q_set_error(error, Q_ERROR_INVALID,
                           "the device reports off, but '%s' is still running: the device controls "
                           "something else, or only one of two power supplies",
                           test->node);
    }
    return q_propagate_error(error, &cause);
}

static bool
go_on(const Test *test, const char *boot, GError **error)
{
    ops_log(test->ops, "powering '%s' on", test->node);
    if (!switch_power(test, false, error) || !is_back(test, boot, error)) {
        return false;
    }
    ops_log(test->ops, "'%s' has rebooted and rejoined", test->node);
    return true;
}

static bool
test_device(const Test *test, GError **error)
{
    const char *device = ha_fence_device(test->config, test->node, test->try);
    g_autofree char *boot = node_down_boot(test->cfs, test->node);
    g_autoptr(GError) cause = NULL;

    if (boot == NULL) {
        return q_set_error(error, Q_ERROR_NOT_FOUND, "no boot of '%s' is recorded", test->node);
    }
    if (go_off(test, boot, &cause) && go_on(test, boot, &cause)) {
        ops_log(test->ops, "device '%s' controls the power of '%s': it will be used", device,
                test->node);
        return judge(test, NULL, error);
    }
    judge(test, cause->message, NULL);
    g_propagate_error(error, g_steal_pointer(&cause));
    return q_prefix_error(error, "device '%s' of '%s': ", device, test->node);
}

bool
ha_fence_run_test(Ops *ops, const HaFenceTestOptions *args, GError **error)
{
    Test test = { ops, ops_cfs(ops, error), args->node, NULL, 0 };
    g_autoptr(HaFenceConfig) config = test.cfs != NULL ? read_config(ops, test.cfs, error) : NULL;
    bool any = false;

    test.config = config;
    if (config == NULL || !may_test(&test, error)) {
        return false;
    }
    for (; ha_fence_device(config, args->node, test.try) != NULL; test.try++) {
        if (args->device != NULL
            && strcmp(args->device, ha_fence_device(config, args->node, test.try)) != 0) {
            continue;
        }
        any = true;
        if (!test_device(&test, error)) {
            return false;
        }
    }
    if (!any) {
        return q_set_error(error, Q_ERROR_NOT_FOUND, "%s connects no device%s%s to '%s'",
                           FENCE_FILE, args->device != NULL ? " " : "",
                           args->device != NULL ? args->device : "", args->node);
    }
    return true;
}

/* ------------------------------------------------------------------ status */

char *
ha_fence_device_on(CfsClient *cfs, const char *node)
{
    g_autofree char *file = cfs_read(cfs, FENCE_FILE, NULL, NULL, NULL);
    g_autofree char *status = cfs_read(cfs, FENCE_STATUS, NULL, NULL, NULL);
    g_autoptr(HaFenceConfig) config = ha_fence_parse(file);
    g_autoptr(HaFenceTrust) trust = ha_fence_trust_parse(status);

    for (guint try = 0; ha_fence_device(config, node, try) != NULL; try++) {
        g_autoptr(GPtrArray) outlets = ha_fence_outlets(config, node, try);
        if (ha_fence_trusted(config, trust, node, try) && fence_reads_on(outlets, SWITCH_MS)) {
            return g_strdup(ha_fence_device(config, node, try));
        }
    }
    return NULL;
}
