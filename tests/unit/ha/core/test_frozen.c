#include "cluster.h"
#include "ha/core/crm/frozen.h"
#include "ha/core/insight/explain.h"
#include "ha/core/insight/waits.h"
#include "ha/core/insight/world_view.h"

static int64_t clock_ms;

static HaTime
now_of(HaEnv *env)
{
    return (HaTime){ clock_ms, clock_ms };
}

static void
emit_nothing(HaEnv *env, const HaEvent *event)
{
}

static HaOutcome
fence_at_once(HaEnv *env, const char *name, HaLease *lease)
{
    return HA_DONE;
}

typedef struct {
    HaWorld *world;
    HaLrmStatus *lrm; /* of node1 */
    HaTiming timing;
    HaEnv env;
    Crm *crm;
} Fixture;

/* node1 has stopped vm:100 for a reboot, and is offline. */
static void
set_up(Fixture *f, gconstpointer data)
{
    f->world = cluster_new(3, 1);
    ha_timing("fast", NULL, &f->timing, NULL);
    f->env = (HaEnv){ .node = "node2",
                      .timing = &f->timing,
                      .now = now_of,
                      .emit = emit_nothing,
                      .lease_hold = fence_at_once };
    f->crm = crm_new(&f->env);
    f->lrm = g_hash_table_lookup(f->world->lrm, "node1");
    f->lrm->mode = HA_MODE_RESTART;
    f->lrm->host_goes_down = f->lrm->reports_shutdown = true;
    ((HaLeaseView *)g_hash_table_lookup(f->world->leases, "ha_agent_node1_lock"))->state =
        HA_LEASE_FENCED;
    cluster_node(f->world, "node1")->online = false;
    cluster_service(f->world, "vm:100")->state = HA_STATE_FREEZE;
    g_clear_pointer(&cluster_config(f->world, "vm:100")->run, ha_run_free);
    clock_ms = 1000;
}

static void
tear_down(Fixture *f, gconstpointer data)
{
    crm_free(f->crm);
    ha_world_free(f->world);
}

/* Runs a round @after_s later, and checks "STATE NODE" of vm:100. */
static void
expect_after(Fixture *f, int after_s, const char *expected)
{
    HaRound round;

    clock_ms += (int64_t)after_s * 1000;
    round_begin(&round, f->crm, &f->env, f->world, f->world->status);
    round_run(&round);
    HaStatus *next = g_steal_pointer(&round.status);
    round_end(&round);
    ha_status_free(f->world->status);
    f->world->status = next;
    g_ptr_array_set_size(f->world->commands, 0);

    const HaService *service = cluster_service(f->world, "vm:100");
    g_autofree char *got = g_strconcat(ha_state_name(service->state), " ", service->node, NULL);
    g_assert_cmpstr(got, ==, expected);
}

static void
expect_wait(Fixture *f, const char *reason, const char *command)
{
    g_autoptr(HaView) view = ha_view_new(f->world, &f->timing, "node2");
    HaLeaseView *master = g_new0(HaLeaseView, 1);

    *master = (HaLeaseView){ HA_LEASE_HELD, g_strdup("node2"), g_strdup("boot"), { 1, 1 } };
    g_hash_table_insert(f->world->leases, g_strdup(HA_MANAGER_LEASE), master);
    g_autoptr(JsonObject) wait = ha_explain_wait(view, "vm:100", &(HaExplainFacts){ 0 });
    g_assert_nonnull(wait);
    g_assert_cmpstr(q_json_string(wait, "reason", NULL), ==, reason);
    g_assert_cmpstr(q_json_string(wait, "command", NULL), ==, command);
}

static void
queue(Fixture *f, const char *line)
{
    g_ptr_array_add(f->world->commands, g_strdup(line));
}

static void
keep_unguarded_run(Fixture *f)
{
    HaRun *run = g_new0(HaRun, 1);

    *run =
        (HaRun){ .node = g_strdup("node1"), .boot = g_strdup("boot"), .start_id = g_strdup("1") };
    cluster_config(f->world, "vm:100")->run = run;
}

static void
test_reboot_times_out(Fixture *f, gconstpointer is_old_release)
{
    f->lrm->host_goes_down = f->lrm->reports_shutdown = is_old_release == NULL;
    expect_after(f, 0, "freeze node1");
    expect_wait(f, "reboot", "ha-manager recover vm:100");
    expect_after(f, HA_REBOOT_WAIT_S - 1, "freeze node1");
    expect_after(f, 1, "started node2");
}

static void
test_policy_freeze_needs_a_command(Fixture *f, gconstpointer line)
{
    ha_datacenter_set(f->world->datacenter, "ha", "shutdown_policy", "freeze");
    expect_after(f, 0, "freeze node1");
    expect_after(f, 86400, "freeze node1");
    expect_wait(f, "frozen", "ha-manager recover vm:100");
    queue(f, line);
    expect_after(f, 1, g_str_has_suffix(line, "node3") ? "started node3" : "started node2");
}

/* A VM that HA had let go of may still run: no time and no request replaces the proof. */
static void
test_running_vm_needs_proof(Fixture *f, gconstpointer mode)
{
    f->lrm->mode = ha_mode_parse(mode);
    f->lrm->host_goes_down = false;
    keep_unguarded_run(f);
    expect_wait(f, "proof", "qm recover 100 --node-is-off node1");
    queue(f, "recover vm:100");
    expect_after(f, 0, "recovery node1");
    expect_after(f, 86400, "recovery node1");
    expect_wait(f, "proof", "qm recover 100 --node-is-off node1");
    cluster_config(f->world, "vm:100")->run->stated_dead = true;
    expect_after(f, 1, "started node2");
}

static void
test_stopped_vm_stays(Fixture *f, gconstpointer data)
{
    cluster_config(f->world, "vm:100")->state = HA_REQUEST_STOPPED;
    expect_after(f, 0, "freeze node1");
    expect_after(f, 86400, "freeze node1");
    cluster_config(f->world, "vm:100")->state = HA_REQUEST_STARTED;
    expect_after(f, 1, "started node2");
}

static void
test_node_returns_in_maintenance(Fixture *f, gconstpointer data)
{
    f->world->rules_text =
        g_strdup("node-affinity: pin\n\tnodes node1\n\tresources vm:100\n\tstrict 1\n");
    queue(f, "enable-offline-maintenance node1");
    expect_after(f, 0, "recovery node1");
    expect_wait(f, "rule", "ha-manager rules set node-affinity pin --disable 1");
    cluster_node(f->world, "node1")->online = true;
    f->lrm->mode = HA_MODE_MAINTENANCE;
    f->lrm->host_goes_down = false;
    expect_after(f, 1, "started node1");
    g_assert_cmpint(ha_status_node(f->world->status, "node1"), ==, HA_NODE_MAINTENANCE);
}

static void
test_error_is_retried(Fixture *f, gconstpointer data)
{
    cluster_node(f->world, "node1")->online = true;
    f->lrm->mode = HA_MODE_ACTIVE;
    f->lrm->host_goes_down = false;
    cluster_service(f->world, "vm:100")->state = HA_STATE_ERROR;
    expect_after(f, 0, "error node1");
    expect_wait(f, "error", "ha-manager recover vm:100");
    queue(f, "recover vm:100");
    expect_after(f, 1, "started node1");
}

/* A2 */
static void
test_every_wait_has_an_exit(void)
{
    for (int reason = 0; reason < HA_WAIT_REASONS; reason++) {
        const HaWaitRow *row = ha_wait_row(reason);
        g_autoptr(JsonObject) wait = ha_wait_new(reason, "vm:100", "node1", "something");
        g_autofree char *advice = ha_wait_advice(wait);

        g_test_message("%s", row->id);
        g_assert_true(row->automatic || row->command != NULL);
        g_assert_true(row->command == NULL
                      || g_str_has_suffix(advice, q_json_string(wait, "command", "")));
        g_assert_true(advice == NULL || strchr(advice, '{') == NULL);
    }
}

int
main(int argc, char **argv)
{
    /* clang-format off */
    static const struct {
        const char *name;
        void (*run)(Fixture *f, gconstpointer data);
        const char *data;
    } cases[] = {
        { "/ha/frozen/reboot",             test_reboot_times_out },
        { "/ha/frozen/reboot-old-release", test_reboot_times_out, "old" },
        { "/ha/frozen/recover",            test_policy_freeze_needs_a_command, "recover vm:100" },
        { "/ha/frozen/relocate",           test_policy_freeze_needs_a_command, "relocate vm:100 node3" },
        { "/ha/frozen/maintenance",        test_policy_freeze_needs_a_command, "enable-offline-maintenance node1" },
        { "/ha/frozen/proof-restart",      test_running_vm_needs_proof, "restart" },
        { "/ha/frozen/proof-disarm",       test_running_vm_needs_proof, "disarm" },
        { "/ha/frozen/stopped",            test_stopped_vm_stays },
        { "/ha/frozen/returns",            test_node_returns_in_maintenance },
        { "/ha/frozen/error",              test_error_is_retried },
    };
    /* clang-format on */

    g_test_init(&argc, &argv, NULL);
    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++)
        g_test_add(cases[i].name, Fixture, cases[i].data, set_up, cases[i].run, tear_down);
    g_test_add_func("/ha/waits/exits", test_every_wait_has_an_exit);
    return g_test_run();
}
