#include <string.h>
#include "cluster.h"
#include "ha/core/crm/crm_priv.h"
#include "ha/core/model/ends.h"
#include "ha/core/model/json_out.h"
#include "ha/core/model/resource_limits.h"
#include "ha/core/model/status_groups.h"

/* A9: the files of the largest cluster fit, and a refused part of a commit blocks no other. */

enum { FILE_MAX_BYTES = 1024 * 1024, NODES_MAX = 128 };

static char *
long_node_name(GRand *random)
{
    return g_strdup_printf("%060d-%d", 0, g_rand_int_range(random, 0, NODES_MAX));
}

/* Every resource has failed on other nodes, and waits for another retry of its migration. */
static HaStatus *
varied_status(int failures)
{
    g_autoptr(GRand) random = g_rand_new_with_seed(1);
    HaStatus *status = ha_status_new();

    for (int i = 0; i < HA_RESOURCES_MAX; i++) {
        char *sid = g_strdup_printf("vm:%d", 999000000 + i);
        g_autofree char *node = long_node_name(random);
        HaService *service = ha_service_new(sid, HA_STATE_MIGRATE, node);

        service->uid = g_strdup_printf("1234.56789012-%d", 1000000 + i);
        service->target = long_node_name(random);
        service->maintenance_node = long_node_name(random);
        service->options = g_strdup("bwlimit=\"null\",type=secure");
        service->own_move = g_new0(HaOwnMove, 1);
        *service->own_move = (HaOwnMove){ .to = long_node_name(random),
                                          .failed = i % 20,
                                          .again_s = 1800000000 + (i % 600),
                                          .why = g_strdup_printf("%0300d", i) };
        service->failed_nodes = g_ptr_array_new_with_free_func(g_free);
        for (int n = 0; n < failures; n++) {
            g_ptr_array_add(service->failed_nodes, long_node_name(random));
        }
        g_hash_table_insert(status->services, sid, service);
    }
    return status;
}

static void
test_manager_status(void)
{
    static const struct {
        int failures, kept;
    } cases[] = { { 4, 4 }, { 30, 2 } };

    for (size_t c = 0; c < G_N_ELEMENTS(cases); c++) {
        g_autoptr(HaStatus) status = varied_status(cases[c].failures);
        g_autofree char *text = ha_status_text(status);
        g_autoptr(HaStatus) parsed = ha_status_parse(text, NULL);
        g_autofree HaService **services = q_sorted_values(status->services);

        g_test_message("%d failed nodes: %zu bytes", cases[c].failures, strlen(text));
        g_assert_cmpuint(strlen(text), <=, FILE_MAX_BYTES);
        for (int i = 0; services[i] != NULL; i++) {
            g_autoptr(GString) before = g_string_new(NULL), after = g_string_new(NULL);

            g_clear_pointer(&services[i]->own_move->why, g_free);
            g_ptr_array_remove_range(services[i]->failed_nodes, 0,
                                     cases[c].failures - cases[c].kept);
            ha_put_service(before, services[i]);
            ha_put_service(after, ha_status_service(parsed, services[i]->sid));
            g_assert_cmpstr(after->str, ==, before->str);
        }
    }
}

/* One node has all resources, and each has failed. */
static void
test_lrm_status(void)
{
    g_autoptr(HaLrmStatus) status = ha_lrm_status_new();
    g_autofree char *why = g_strnfill(500, 'w');

    for (int i = 0; i < HA_RESOURCES_MAX; i++) {
        g_autofree char *sid = g_strdup_printf("vm:%d", 999000000 + i);
        g_autofree char *uid = g_strdup_printf("1234.56789012-%d", 1000000 + i);

        ha_lrm_status_set(status, uid, sid, HA_STATE_REQUEST_START_BALANCE, HA_RC_ERROR, why);
        ha_lrm_status_set_ready(status, sid);
        ha_ends_note(g_hash_table_lookup(status->results, uid), 1800000000);
    }
    g_autofree char *text = ha_lrm_status_text(status);
    g_autoptr(HaLrmStatus) parsed = ha_lrm_status_parse(text, NULL);
    const HaResult *result = g_hash_table_lookup(parsed->results, "1234.56789012-1000007");
    g_assert_cmpuint(strlen(text), <=, FILE_MAX_BYTES);
    g_assert_cmpuint(g_hash_table_size(parsed->results), ==, HA_RESOURCES_MAX);
    g_assert_cmpuint(g_hash_table_size(parsed->ready), ==, HA_RESOURCES_MAX);
    g_assert_cmpint(result->state, ==, HA_STATE_REQUEST_START_BALANCE);
    g_assert_cmpint(result->rc, ==, HA_RC_ERROR);
}

/* The fast reader accepts only what the complete parser accepts, with the same result. */
static void
test_damaged_status(void)
{
    static const char *const texts[] = {
        "{\"service_status\":{\"vm:1\":{\"cmd\":[\"stop\",5],\"state\":\"started\",\"uid\":\"1-1\"}"
        ","
        "\"vm:2\":{\"options\":\"a\\\"}\",\"state\":\"stopped\"}},\"timestamp\":1}",
        "{\"service_status\":{\"groups\":[[{\"state\":\"started\"},{\"vm:1\":\"1\",\"vm:2\":\"2\"}]"
        ","
        "[{\"state\":\"stopped\"},{\"vm:3\":\"3\"}]]}}",
    };
    static const char damages[] = "{}[],:\"\\x ";

    for (size_t t = 0; t < G_N_ELEMENTS(texts); t++) {
        for (size_t i = 0; i < strlen(texts[t]) * sizeof damages; i++) {
            g_autofree char *text = g_strdup(texts[t]);

            text[i / sizeof damages] = damages[i % sizeof damages];
            g_autofree char *spaced = g_strconcat(" ", text, NULL); /* not in the compact form */
            g_autoptr(HaStatus) fast = ha_status_parse(text, NULL);
            g_autoptr(HaStatus) slow = ha_status_parse(*text != '\0' ? spaced : "", NULL);
            g_autofree char *got = fast != NULL ? ha_status_text(fast) : NULL;
            g_autofree char *wanted = slow != NULL ? ha_status_text(slow) : NULL;
            g_assert_cmpstr(got, ==, wanted);
        }
    }
}

static char *
resources(int count, int comment_bytes)
{
    g_autofree char *comment = g_strnfill(comment_bytes, 'c');
    GString *text = g_string_new(NULL);

    for (int i = 0; i < count; i++) {
        g_string_append_printf(text, "vm: %d\n\tcomment %s\n\n", 10000 + i, comment);
    }
    return g_string_free(text, FALSE);
}

static void
test_resource_limits(void)
{
    /* A section has 21 bytes besides its comment, and its state will take 15. */
    static const struct {
        int before, before_comment, after, after_comment;
        bool fits;
    } cases[] = {
        { 0, 1, 10000, 68, true },       { 0, 1, 10001, 1, false },
        { 0, 1, 10000, 69, false },      { 10000, 80, 10000, 79, true },
        { 10000, 80, 10000, 81, false }, { 10002, 1, 10001, 1, true },
        { 10002, 1, 10003, 1, false },
    };

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_autofree char *before = resources(cases[i].before, cases[i].before_comment);
        g_autofree char *after = resources(cases[i].after, cases[i].after_comment);

        g_test_message("case %zu", i);
        g_assert_cmpint(ha_resources_fit(before, after, NULL), ==, cases[i].fits);
    }
}

/* ------------------------------------------------------------------ a master and its refusals */

typedef struct {
    HaEnv env; /* first */
    HaTiming timing;
    HaLocal local;
    HaWorld *world;
    Crm *crm;
    int64_t now_ms;
    const char *refused_sid;
    QError refusal;
    bool refuses_requests, refuses_both_files;
    int reports;
} Master;

static HaTime
master_now(HaEnv *env)
{
    return (HaTime){ ((Master *)env)->now_ms, ((Master *)env)->now_ms };
}

static const HaWorld *
master_read(HaEnv *env)
{
    return ((Master *)env)->world;
}

static HaOutcome
master_hold(HaEnv *env, const char *name, HaLease *lease)
{
    lease->generation = (HaGeneration){ 9, 1 };
    lease->heard = master_now(env);
    return HA_DONE;
}

static void
master_emit(HaEnv *env, const HaEvent *event)
{
    ((Master *)env)->reports +=
        ha_event_kind(event) == HA_EVENT_REPORT && ha_event_string(event, HA_F_SID) != NULL;
}

static bool
is_refused(const Master *master, const HaCommit *commit)
{
    bool has_request = false, has_status = false;

    for (guint i = 0; i < commit->changes->len; i++) {
        const HaChange *change = commit->changes->pdata[i];

        has_request |= change->kind == HA_CHANGE_SET_REQUEST;
        has_status |= change->kind == HA_CHANGE_STATUS;
        if (change->kind == HA_CHANGE_RECOVER && g_strcmp0(change->sid, master->refused_sid) == 0) {
            return true;
        }
    }
    return has_request && (master->refuses_requests || (has_status && master->refuses_both_files));
}

static HaOutcome
master_commit(HaEnv *env, const HaCommit *commit, GError **error)
{
    Master *master = (Master *)env;
    HaWorld *world = master->world;

    if (is_refused(master, commit)) {
        q_set_error(error, master->refusal, "refused");
        return HA_REFUSED;
    }
    for (guint i = 0; i < commit->changes->len; i++) {
        const HaChange *change = commit->changes->pdata[i];

        if (change->kind == HA_CHANGE_STATUS) {
            g_assert_cmpuint(strlen(change->text), <=, FILE_MAX_BYTES);
            ha_status_free(world->status);
            world->status = ha_status_parse(change->text, NULL);
        } else if (change->kind == HA_CHANGE_SET_REQUEST) {
            cluster_config(world, change->sid)->state = HA_REQUEST_STOPPED;
        } else if (change->kind == HA_CHANGE_COMMANDS) {
            g_ptr_array_set_size(world->commands, 0);
        }
    }
    g_assert_cmpuint(commit->changes->len, <=, HA_COMMIT_CHANGES_MAX + 2);
    return HA_DONE;
}

/* node3 is lost and fenced. It had every third VM, from vm:102 on. */
static void
set_up(Master *master, gconstpointer count)
{
    *master = (Master){ .world = cluster_new(3, GPOINTER_TO_INT(count)),
                        .now_ms = 1000,
                        .refusal = Q_ERROR_FULL };
    g_assert_true(ha_timing("fast", NULL, &master->timing, NULL));
    master->env = (HaEnv){ .node = "node1",
                           .timing = &master->timing,
                           .now = master_now,
                           .read = master_read,
                           .lease_hold = master_hold,
                           .commit = master_commit,
                           .emit = master_emit };
    master->world->local = &master->local;
    cluster_node(master->world, "node3")->online = false;
    HaLeaseView *lease = g_hash_table_lookup(master->world->leases, "ha_agent_node3_lock");
    lease->state = HA_LEASE_FENCED;
    lease->generation.sequence++;
    master->crm = crm_new(&master->env);
}

static void
tear_down(Master *master, gconstpointer data)
{
    crm_free(master->crm);
    ha_world_free(master->world);
}

/* Returns: how many VMs are still on node3 */
static int
run(Master *master, int steps)
{
    int left = 0;

    for (; steps > 0; steps--) {
        master->now_ms += 100;
        crm_step(master->crm, &master->env);
    }
    g_autofree const HaService **services = q_sorted_values(master->world->status->services);
    for (int i = 0; services[i] != NULL; i++) {
        left += g_str_equal(services[i]->node, "node3");
    }
    return left;
}

static void
test_refused_recovery(Master *master, gconstpointer data)
{
    master->refused_sid = "vm:132";
    g_assert_cmpint(run(master, 40), ==, 1);
    g_assert_cmpint(cluster_service(master->world, "vm:132")->state, ==, HA_STATE_RECOVERY);
    g_assert_cmpint(master->reports, ==, 1);
    master->refused_sid = NULL;
    g_assert_cmpint(run(master, 60), ==, 0);
}

static void
test_endless_conflict(Master *master, gconstpointer data)
{
    master->refused_sid = "vm:102";
    master->refusal = Q_ERROR_CONFLICT;
    g_assert_cmpint(run(master, 60), ==, 1);
}

static void
test_files_too_large_together(Master *master, gconstpointer data)
{
    master->refuses_both_files = true;
    g_ptr_array_add(master->world->commands, g_strdup("stop vm:100 7"));
    g_assert_cmpint(run(master, 10), ==, 0);
    g_assert_cmpint(cluster_config(master->world, "vm:100")->state, ==, HA_REQUEST_STOPPED);
    g_assert_cmpint(cluster_service(master->world, "vm:100")->state, ==, HA_STATE_REQUEST_STOP);
    g_assert_cmpint(cluster_service(master->world, "vm:100")->timeout_s, ==, 7);
}

static void
test_refused_request(Master *master, gconstpointer data)
{
    master->refuses_requests = true;
    g_ptr_array_add(master->world->commands, g_strdup("stop vm:100 7"));
    g_assert_cmpint(run(master, 10), ==, 0);
    g_assert_cmpint(cluster_service(master->world, "vm:100")->state, ==, HA_STATE_STARTED);
    g_assert_null(cluster_service(master->world, "vm:100")->command);
    g_assert_cmpint(master->reports, ==, 1);
}

/* A5: the one VM that has to run is the last by its name. */
static void
test_running_vms_first(Master *master, gconstpointer data)
{
    g_autofree HaConfig **configs = q_sorted_values(master->world->configs);

    for (int i = 0; configs[i] != NULL; i++) {
        configs[i]->state =
            g_str_equal(configs[i]->sid, "vm:999") ? HA_REQUEST_STARTED : HA_REQUEST_STOPPED;
    }
    int left = run(master, 1);
    while (g_str_equal(cluster_service(master->world, "vm:999")->node, "node3")) {
        left = run(master, 1);
    }
    g_assert_cmpint(left, ==, (HA_RESOURCES_MAX / 3) - HA_COMMIT_CHANGES_MAX);
    g_assert_cmpint(run(master, 13), ==, 0);
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_func("/ha/core/size/manager-status", test_manager_status);
    g_test_add_func("/ha/core/size/lrm-status", test_lrm_status);
    g_test_add_func("/ha/core/size/damaged-status", test_damaged_status);
    g_test_add_func("/ha/core/size/resource-limits", test_resource_limits);
#define MASTER_TEST(name, count, func)                                                             \
    g_test_add("/ha/core/size/" name, Master, GINT_TO_POINTER(count), set_up, func, tear_down)
    MASTER_TEST("refused-recovery", 90, test_refused_recovery);
    MASTER_TEST("endless-conflict", 90, test_endless_conflict);
    MASTER_TEST("files-too-large-together", 9, test_files_too_large_together);
    MASTER_TEST("refused-request", 9, test_refused_request);
    MASTER_TEST("running-vms-first", HA_RESOURCES_MAX, test_running_vms_first);
    return g_test_run();
}
