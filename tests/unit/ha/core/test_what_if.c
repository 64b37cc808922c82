#include <string.h>
#include <time.h>
#include "base/sorted.h"
#include "cluster.h"
#include "ha/core/fencing/fence.h"
#include "ha/core/insight/trial.h"
#include "ha/core/insight/what_if.h"
#include "ha/core/model/snapshot.h"

static HaTiming timing;

static JsonObject *
ask(HaWorld *world, const char *const *fail, const char *const *maintenance, const char *rules)
{
    HaQuestion question = { fail, maintenance, rules };
    g_autoptr(GError) error = NULL;
    g_autofree char *before = ha_snapshot_text(world);
    JsonObject *answer = ha_what_if(world, &timing, &question, &error);
    g_autofree char *after = ha_snapshot_text(world);

    g_assert_no_error(error);
    g_assert_cmpstr(before, ==, after); /* a question changes nothing */
    return answer;
}

/* "vm:100 node1>node2 recover; …" */
static char *
moves_text(JsonObject *answer, const char *which)
{
    JsonArray *moves = q_json_array(answer, which);
    GString *out = g_string_new(NULL);

    for (guint i = 0; i < json_array_get_length(moves); i++) {
        JsonObject *move = json_array_get_object_element(moves, i);
        g_string_append_printf(out, "%s%s %s>%s %s", i > 0 ? "; " : "",
                               q_json_string(move, "sid", ""), q_json_string(move, "from", ""),
                               q_json_string(move, "to", ""), q_json_string(move, "action", ""));
    }
    return g_string_free(out, FALSE);
}

static void
check_moves(JsonObject *answer, const char *expected)
{
    g_autofree char *text = moves_text(answer, "moves");
    g_assert_cmpstr(text, ==, expected);
}

static void
test_one_node_lost(void)
{
    static const char *const fail[] = { "node3", NULL };
    g_autoptr(HaWorld) world = cluster_new(3, 6);
    g_autoptr(JsonObject) answer = ask(world, fail, NULL, NULL);

    check_moves(answer, "vm:102 node3>node1 recover; vm:105 node3>node2 recover");
    g_assert_true(q_json_bool(answer, "quorate", false));
    g_assert_true(q_json_bool(answer, "settled", false));
    g_assert_cmpuint(json_array_get_length(q_json_array(answer, "unplaced")), ==, 0);
    JsonObject *time = q_json_object(answer, "time");
    double expected = timing.lapse_ms / 1000.0 + 0.3 + 2;
    g_assert_cmpfloat_with_epsilon(json_object_get_double_member(time, "seconds"), expected, 0.001);
    JsonObject *node1 = json_array_get_object_element(q_json_array(answer, "nodes"), 0);
    g_assert_cmpint(q_json_int(node1, "services", -1), ==, 2);
    g_assert_cmpint(q_json_int(node1, "services_after", -1), ==, 3);
    g_assert_cmpfloat(json_object_get_double_member(node1, "memory_after"), ==, 6 * GIB);
}

static void
check_loss_of_node3(HaWorld *world, const char *expected)
{
    static const char *const fail[] = { "node3", NULL };
    g_autoptr(JsonObject) answer = ask(world, fail, NULL, NULL);

    check_moves(answer, expected);
}

static void
test_only_a_shaky_node_is_free(void)
{
    g_autoptr(HaWorld) world = cluster_new(3, 3);
    HaFlaps flaps = { .back_s = { 4997, 4998, 4999 } };

    world->wall_s = 5000;
    g_hash_table_insert(world->status->flaps, g_strdup("node2"), g_memdup2(&flaps, sizeof flaps));
    world->rules_text =
        g_strdup("resource-affinity: apart\n\tresources vm:100,vm:102\n\taffinity negative\n");
    check_loss_of_node3(world, "vm:102 node3>node2 recover");
}

static void
test_largest_first(void)
{
    g_autoptr(HaWorld) world = cluster_new(3, 6);

    cluster_node(world, "node1")->max_mem = 12 * GIB;
    cluster_node(world, "node2")->max_mem = 8 * GIB;
    cluster_config(world, "vm:105")->max_mem = 7 * GIB;
    check_loss_of_node3(world, "vm:102 node3>node2 recover; vm:105 node3>node1 recover");
}

static void
test_room_for_partners(void)
{
    g_autoptr(HaWorld) world = cluster_new(3, 6);

    cluster_node(world, "node1")->max_mem = 7 * GIB;
    world->rules_text =
        g_strdup("resource-affinity: pair\n\tresources vm:102,vm:105\n\taffinity positive\n");
    check_loss_of_node3(world, "vm:102 node3>node2 recover; vm:105 node3>node2 recover");
}

static void
test_together_without_failback(void)
{
    g_autoptr(HaWorld) world = cluster_new(3, 3);

    cluster_config(world, "vm:100")->failback = cluster_config(world, "vm:101")->failback = false;
    g_autoptr(JsonObject) answer =
        ask(world, NULL, NULL,
            "resource-affinity: pair\n\tresources vm:100,vm:101\n\taffinity positive\n");
    check_moves(answer, "vm:100 node1>node2 migrate");
}

/* Only a power device is to prove that a node is off: node2 has one that was tested. */
static void
test_power_only(void)
{
    static const char *const fail[] = { "node2", "node3", NULL };
    g_autoptr(HaWorld) world = cluster_new(5, 5);
    g_autoptr(HaFenceTrust) trust = ha_fence_trust_parse(NULL);

    world->datacenter->fencing = HA_FENCING_HARDWARE;
    world->fence_text = g_strdup("device bmc fence_ipmilan ip=10.0.0.1\nconnect bmc node=node2\n"
                                 "connect bmc node=node3\n");
    g_autoptr(HaFenceConfig) config = ha_fence_parse(world->fence_text);
    g_autofree char *digest = ha_fence_digest(config, "node2", 0);
    ha_fence_trust_set(trust, "node2", "bmc", digest, 0, NULL);
    world->fence_status_text = ha_fence_trust_text(trust);
    g_autoptr(JsonObject) answer = ask(world, fail, NULL, NULL);

    check_moves(answer, "vm:101 node2>node1 recover");
    JsonArray *unplaced = q_json_array(answer, "unplaced");
    g_assert_cmpuint(json_array_get_length(unplaced), ==, 1);
    JsonObject *row = json_array_get_object_element(unplaced, 0);
    g_assert_cmpstr(q_json_string(row, "sid", ""), ==, "vm:102");
    g_assert_nonnull(strstr(q_json_string(row, "why", ""), "no tested fence device"));
}

/* Whoever is off is noted down elsewhere, which takes no time to speak of. */
static void
test_stopped(void)
{
    static const char *const fail[] = { "node3", NULL };
    g_autoptr(HaWorld) world = cluster_new(3, 3);

    cluster_config(world, "vm:102")->state = HA_REQUEST_STOPPED;
    ha_status_service(world->status, "vm:102")->state = HA_STATE_STOPPED;
    g_autoptr(JsonObject) answer = ask(world, fail, NULL, NULL);
    check_moves(answer, "vm:102 node3>node1 recover");
    g_assert_cmpint(json_array_get_length(q_json_array(q_json_object(answer, "time"), "parts")), ==,
                    0);
}

/* Who takes no lease gets nothing, however little runs there. */
static void
test_refusing_node(void)
{
    static const char *const fail[] = { "node3", NULL };
    g_autoptr(HaWorld) world = cluster_new(4, 7);
    HaLeaseView *lease = g_hash_table_lookup(world->leases, "ha_agent_node4_lock");

    lease->state = HA_LEASE_FREE;
    cluster_node(world, "node4")->refusal = g_strdup("no watchdog device");
    cluster_config(world, "vm:103")->run->guard = (HaGeneration){ 0, 0 };
    g_autoptr(JsonObject) answer = ask(world, fail, NULL, NULL);
    check_moves(answer, "vm:102 node3>node1 recover; vm:106 node3>node2 recover");
}

/* Recovered to a node that is to be left: it was down all the same, and that is what counts. */
static void
test_recovered_and_moved(void)
{
    static const char *const fail[] = { "node1", NULL };
    static const char *const maintenance[] = { "node2", NULL };
    g_autoptr(HaWorld) world = cluster_new(3, 1);
    g_autoptr(JsonObject) answer = ask(world, fail, maintenance, NULL);

    check_moves(answer, "vm:100 node1>node3 recover");
}

static void
test_disarmed(void)
{
    static const char *const fail[] = { "node1", NULL };
    g_autoptr(HaWorld) world = cluster_new(3, 3);
    GHashTableIter iter;
    gpointer lrm;

    world->status->disarm_mode = g_strdup("freeze");
    world->status->disarm_state = g_strdup("disarmed");
    g_hash_table_iter_init(&iter, world->lrm);
    while (g_hash_table_iter_next(&iter, NULL, &lrm))
        ((HaLrmStatus *)lrm)->mode = HA_MODE_DISARM;
    g_autoptr(JsonObject) answer = ask(world, fail, NULL, NULL);
    check_moves(answer, "");
    JsonObject *row = json_array_get_object_element(q_json_array(answer, "unplaced"), 0);
    g_assert_nonnull(strstr(q_json_string(row, "why", ""), "HA is disarmed"));
}

/* A group that no service is in would leave no rule: it waits until somebody uses it. */
static void
test_groups(void)
{
    g_autoptr(HaWorld) world = cluster_new(3, 3);

    for (int i = 1; i <= 3; i++) {
        g_autofree char *name = g_strdup_printf("node%d", i);
        cluster_node(world, name)->version = g_strdup(HA_LEVEL);
    }
    world->groups_text = g_strdup("group: used\n\tnodes node1\n\ngroup: new\n\tnodes node2\n");
    cluster_config(world, "vm:100")->group = g_strdup("used");
    HaTrial *trial = ha_trial_new(world, &timing);
    for (int i = 0; i < 6; i++)
        ha_trial_run(trial);
    const HaWorld *after = ha_trial_world(trial);
    g_assert_nonnull(strstr(after->rules_text, "node-affinity: ha-group-used"));
    g_assert_null(strstr(after->rules_text, "ha-group-new"));
    g_assert_nonnull(strstr(after->groups_text, "group: new"));
    g_assert_null(strstr(after->groups_text, "group: used"));
    ha_trial_free(trial);
}

/* The master's own node: another decides. */
static void
test_master_lost(void)
{
    static const char *const fail[] = { "node1", NULL };
    g_autoptr(HaWorld) world = cluster_new(3, 3);
    g_autoptr(JsonObject) answer = ask(world, fail, NULL, NULL);

    check_moves(answer, "vm:100 node1>node2 recover");
}

static void
test_quorum_lost(void)
{
    static const char *const fail[] = { "node1", "node2", NULL };
    g_autoptr(HaWorld) world = cluster_new(3, 3);
    g_autoptr(JsonObject) answer = ask(world, fail, NULL, NULL);

    check_moves(answer, "");
    g_assert_false(q_json_bool(answer, "quorate", true));
    g_assert_cmpuint(json_array_get_length(q_json_array(answer, "unplaced")), ==, 2);
}

static void
test_half_with_witness(void)
{
    static const char *const fail[] = { "node1", NULL };

    for (int witness = 0; witness < 2; witness++) {
        g_autoptr(HaWorld) world = cluster_new(2, 2);
        world->witness = witness;
        g_autoptr(JsonObject) answer = ask(world, fail, NULL, NULL);
        check_moves(answer, witness ? "vm:100 node1>node2 recover" : "");
    }
}

static void
test_rule_keeps_it_down(void)
{
    static const char *const fail[] = { "node1", NULL };
    g_autoptr(HaWorld) world = cluster_new(3, 3);
    world->rules_text =
        g_strdup("node-affinity: home\n\tresources vm:100\n\tnodes node1\n\tstrict 1\n");
    g_autoptr(JsonObject) answer = ask(world, fail, NULL, NULL);

    check_moves(answer, "");
    JsonObject *row = json_array_get_object_element(q_json_array(answer, "unplaced"), 0);
    g_assert_cmpstr(q_json_string(row, "sid", ""), ==, "vm:100");
    g_assert_cmpstr(q_json_string(row, "why", ""), ==, "no node may take it");
    JsonArray *nodes = q_json_array(row, "nodes");
    static const char *const verdicts[] = { "offline", "rule", "rule" };
    for (guint i = 0; i < 3; i++)
        g_assert_cmpstr(q_json_string(json_array_get_object_element(nodes, i), "verdict", ""), ==,
                        verdicts[i]);
    g_assert_cmpstr(q_json_string(json_array_get_object_element(nodes, 1), "text", ""), ==,
                    "rule 'home' allows only node1");
}

/* Disks that were on the lost node alone: the newest copy counts, and how old it may be. */
static void
test_copies(void)
{
    static const char *const fail[] = { "node1", NULL };
    static const struct {
        int64_t node2_s, node3_s, max_loss_s; /* 0: no copy there */
        const char *moves;
    } cases[] = {
        { 0, 0, HA_LOSS_AUTO, "" },
        { 990, 0, HA_LOSS_AUTO, "vm:100 node1>node2 recover" },
        { 980, 990, HA_LOSS_AUTO, "vm:100 node1>node3 recover" },
        { 990, 980, HA_LOSS_AUTO, "vm:100 node1>node2 recover" },
        { 900, 0, HA_LOSS_AUTO, "" },
        { 900, 0, 120, "vm:100 node1>node2 recover" },
        { 990, 0, 5, "" },
        { 1, 0, HA_LOSS_UNLIMITED, "vm:100 node1>node2 recover" },
    };

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_autoptr(HaWorld) world = cluster_new(3, 3);
        HaConfig *config = cluster_config(world, "vm:100");

        g_test_message("%zu", i);
        world->wall_s = 1000;
        config->copies = ha_copies_new();
        config->max_loss_s = cases[i].max_loss_s;
        if (cases[i].node2_s > 0)
            ha_copies_add(config->copies, "node2", cases[i].node2_s, 60);
        if (cases[i].node3_s > 0)
            ha_copies_add(config->copies, "node3", cases[i].node3_s, 60);
        g_autoptr(JsonObject) answer = ask(world, fail, NULL, NULL);
        check_moves(answer, cases[i].moves);
    }
}

/* It starts from the newest replica, and only then migrates to the node that a rule prefers. */
static void
test_start_then_migrate(void)
{
    static const char *const fail[] = { "node1", NULL };
    g_autoptr(HaWorld) world = cluster_new(3, 1);
    HaConfig *config = cluster_config(world, "vm:100");

    world->wall_s = 1000;
    world->rules_text =
        g_strdup("node-affinity: home\n\tresources vm:100\n\tnodes node1:100,node2:10\n");
    config->copies = ha_copies_new();
    ha_copies_add(config->copies, "node2", 970, 60);
    ha_copies_add(config->copies, "node3", 980, 60);
    g_autoptr(JsonObject) answer = ask(world, fail, NULL, NULL);
    check_moves(answer, "vm:100 node1>node3 recover; vm:100 node3>node2 migrate");
}

/* The newest copy is of no use there: the next one that it may go on from. */
static void
test_next_copy(void)
{
    static const char *const fail[] = { "node1", NULL };
    static const char *const unfit[] = { "node2", NULL };
    static const struct {
        const char *rules;
        bool lost_storage;
        int64_t node2_max_s, node3_max_s;
        const char *moves;
    } cases[] = {
        { NULL, false, 60, 60, "vm:100 node1>node2 recover" },
        { "node-affinity: a\n\tresources vm:100\n\tnodes node1,node3\n\tstrict 1\n", false, 60, 60,
          "vm:100 node1>node3 recover" },
        { "resource-affinity: a\n\tresources vm:100,vm:101\n\taffinity negative\n", false, 60, 60,
          "vm:100 node1>node3 recover" },
        { NULL, true, 60, 60, "vm:100 node1>node3 recover" },
        /* What it may lose with one copy, it may lose with any: the newer one loses less. */
        { NULL, false, 10, 60, "vm:100 node1>node2 recover" },
        { NULL, false, 10, 10, "" },
        { NULL, true, 10, 10, "" },
    };

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_autoptr(HaWorld) world = cluster_new(3, 3);
        HaConfig *config = cluster_config(world, "vm:100");

        g_test_message("%zu", i);
        world->wall_s = 1000;
        world->rules_text = g_strdup(cases[i].rules);
        config->unfit = cases[i].lost_storage ? g_strdupv((char **)unfit) : NULL;
        config->copies = ha_copies_new();
        ha_copies_add(config->copies, "node2", 980, cases[i].node2_max_s);
        ha_copies_add(config->copies, "node3", 970, cases[i].node3_max_s);
        g_autoptr(JsonObject) answer = ask(world, fail, NULL, NULL);
        check_moves(answer, cases[i].moves);
    }
}

/* Disks of two instants: whatever may be lost, somebody has to look first. */
static void
test_doubtful_copy(void)
{
    static const char *const fail[] = { "node1", NULL };
    static const struct {
        int64_t node2_max_s, node3_s;
        const char *doubt, *moves;
    } cases[] = {
        { 60, 0, NULL, "vm:100 node1>node2 recover" },
        { 60, 0, "older", "" },
        { HA_LOSS_UNLIMITED, 0, "older", "" },
        { 60, 970, "older", "vm:100 node1>node3 recover" },
        { HA_LOSS_UNLIMITED, 0, NULL, "vm:100 node1>node2 recover" }, /* somebody has */
    };

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_autoptr(HaWorld) world = cluster_new(3, 3);
        HaConfig *config = cluster_config(world, "vm:100");

        g_test_message("%zu", i);
        world->wall_s = 1000;
        config->max_loss_s = i == 4 ? 5 : HA_LOSS_AUTO;
        cluster_service(world, "vm:100")->loss = i == 4 ? HA_LOSS_NONE : HA_LOSS_ACCEPTED;
        config->copies = ha_copies_new();
        ha_copies_add(config->copies, "node2", 980, cases[i].node2_max_s);
        ha_copies_doubt(config->copies, "node2", cases[i].doubt);
        if (cases[i].node3_s > 0)
            ha_copies_add(config->copies, "node3", cases[i].node3_s, 60);
        g_autoptr(JsonObject) answer = ask(world, fail, NULL, NULL);
        check_moves(answer, cases[i].moves);
    }
}

/* Not guarded: the manager will not guess that it is dead, and the answer says so. */
static void
test_unguarded(void)
{
    static const char *const fail[] = { "node1", NULL };
    g_autoptr(HaWorld) world = cluster_new(3, 3);
    cluster_config(world, "vm:100")->run->guard = (HaGeneration){ 0, 0 };
    g_autoptr(JsonObject) answer = ask(world, fail, NULL, NULL);

    check_moves(answer, "");
    JsonObject *row = json_array_get_object_element(q_json_array(answer, "unplaced"), 0);
    g_assert_nonnull(strstr(q_json_string(row, "why", ""), "it may still run there"));
}

static void
test_maintenance(void)
{
    static const char *const maintenance[] = { "node2", NULL };
    g_autoptr(HaWorld) world = cluster_new(3, 6);
    g_autoptr(JsonObject) answer = ask(world, NULL, maintenance, NULL);

    check_moves(answer, "vm:101 node2>node1 migrate; vm:104 node2>node3 migrate");
    JsonObject *node2 = json_array_get_object_element(q_json_array(answer, "nodes"), 1);
    g_assert_cmpstr(q_json_string(node2, "state", ""), ==, "maintenance");
    g_assert_cmpint(q_json_int(node2, "services_after", -1), ==, 0);
}

static void
test_new_rule(void)
{
    g_autoptr(HaWorld) world = cluster_new(3, 6);
    g_autoptr(JsonObject) answer =
        ask(world, NULL, NULL,
            "resource-affinity: apart\n\tresources vm:100,vm:103\n\taffinity negative\n");
    g_autoptr(JsonObject) bad =
        ask(world, NULL, NULL, "resource-affinity: one\n\tresources vm:100\n\taffinity negative\n");

    check_moves(answer, "vm:100 node1>node2 migrate");
    g_assert_cmpuint(json_array_get_length(q_json_array(bad, "rules")), ==, 1);
    check_moves(bad, "");
}

/* What comes anyway is told apart from what the question causes. */
static void
test_pending(void)
{
    static const char *const fail[] = { "node3", NULL };
    g_autoptr(HaWorld) world = cluster_new(3, 3);
    g_ptr_array_add(world->commands, g_strdup("migrate vm:100 node2"));
    g_autoptr(JsonObject) answer = ask(world, fail, NULL, NULL);
    g_autofree char *pending = moves_text(answer, "pending");

    g_assert_cmpstr(pending, ==, "vm:100 node1>node2 migrate");
    check_moves(answer, "vm:102 node3>node1 recover");
}

static void
begin_migration(HaWorld *world, const char *sid, const char *target)
{
    HaService *service = cluster_service(world, sid);

    service->state = HA_STATE_MIGRATE;
    service->target = g_strdup(target);
    cluster_config(world, sid)->lock = g_strdup("migrate");
    cluster_config(world, sid)->run->migrating = true;
}

/* vm:100 migrates from node1 to node2, where it has a replica. */
static void
test_during_migration(void)
{
    static const struct {
        const char *fail, *moves;
        int64_t on_node1, on_node2;
    } cases[] = {
        { "node1", "vm:100 node1>node2 recover", 0, 1 },
        { "node2", "", 1, 0 },
        { "node3", "", 0, 1 },
    };

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_test_message("%s fails", cases[i].fail);
        g_autoptr(HaWorld) world = cluster_new(3, 1);
        HaConfig *config = cluster_config(world, "vm:100");

        world->wall_s = 1000;
        config->copies = ha_copies_new();
        ha_copies_add(config->copies, "node2", 990, 60);
        begin_migration(world, "vm:100", "node2");
        g_autoptr(JsonObject) answer =
            ask(world, (const char *[]){ cases[i].fail, NULL }, NULL, NULL);
        JsonArray *nodes = q_json_array(answer, "nodes");

        check_moves(answer, cases[i].moves);
        g_assert_true(q_json_bool(answer, "all-run", false));
        g_assert_true(q_json_bool(answer, "settled", false));
        g_assert_cmpint(q_json_int(json_array_get_object_element(nodes, 0), "services_after", -1),
                        ==, cases[i].on_node1);
        g_assert_cmpint(q_json_int(json_array_get_object_element(nodes, 1), "services_after", -1),
                        ==, cases[i].on_node2);
    }
}

static void
take_out_of_ha(HaWorld *world, const char *sid, bool is_resource)
{
    HaConfig *config = cluster_config(world, sid);

    g_hash_table_remove(world->status->services, sid);
    config->state = HA_REQUEST_IGNORED;
    config->unmanaged = config->runs = !is_resource;
    config->run->guard = (HaGeneration){ 0, 0 };
}

static void
check_others(HaWorld *world, const char *fail, const char *maintenance, const char *expected,
             bool all_run)
{
    g_auto(GStrv) failing = g_strsplit(fail, ",", -1);
    g_autoptr(JsonObject) answer =
        ask(world, (const char *const *)failing,
            maintenance != NULL ? (const char *[]){ maintenance, NULL } : NULL, NULL);
    JsonArray *rows = q_json_array(answer, "others");
    g_autoptr(GString) text = g_string_new(NULL);

    for (guint i = 0; i < json_array_get_length(rows); i++) {
        JsonObject *row = json_array_get_object_element(rows, i);
        g_string_append_printf(text, "%s%s %s", i > 0 ? "; " : "", q_json_string(row, "sid", ""),
                               q_json_string(row, "outcome", ""));
    }
    g_assert_cmpstr(text->str, ==, expected);
    g_assert_cmpint(q_json_bool(answer, "all-run", !all_run), ==, all_run);
}

/* node1 has vm:100 under HA, vm:103 without HA, vm:106 ignored, and vm:109 stopped without HA. */
static void
test_other_vms(void)
{
    g_autoptr(HaWorld) world = cluster_new(3, 10);

    take_out_of_ha(world, "vm:103", false);
    take_out_of_ha(world, "vm:106", true);
    take_out_of_ha(world, "vm:109", false);
    g_clear_pointer(&cluster_config(world, "vm:109")->run, ha_run_free);
    check_others(world, "node1", NULL, "vm:103 down; vm:106 down", false);
    check_others(world, "node2", NULL, "", true);
    check_others(world, "", "node1", "vm:103 stays; vm:106 stays", true);
    check_others(world, "node2,node3", NULL, "vm:100 suspended; vm:103 runs; vm:106 runs", false);

    cluster_config(world, "vm:103")->run->stated_dead = true; /* a leftover record */
    check_others(world, "node1", NULL, "vm:106 down", false);

    cluster_node(world, "node1")->online = false; /* HA recovers vm:100 on node2 first */
    check_others(world, "", "node3", "vm:103 down; vm:106 down", false);
    g_autoptr(JsonObject) answer =
        ask(world, (const char *[]){ "node3", nullptr }, nullptr, nullptr);
    JsonObject *statement = q_json_object(
        json_array_get_object_element(q_json_array(answer, "others"), 2), "statement");
    g_assert_cmpstr(q_json_string(statement, "cause", ""), ==, "already-down");
    g_assert_false(json_object_has_member(statement, "command"));
    g_assert_false(json_object_has_member(statement, "remedy"));
    check_others(world, "node3", NULL,
                 "vm:100 suspended; vm:101 suspended; vm:103 down; vm:104 suspended; vm:106 down; "
                 "vm:107 suspended",
                 false);
}

static void
test_refused(void)
{
    static const char *const unknown[] = { "node9", NULL };
    static const char *const twice[] = { "node1", "node1", NULL };
    static const char *const one[] = { "node1", NULL };
    const HaQuestion cases[] = {
        { unknown, NULL, NULL }, { NULL, unknown, NULL }, { twice, NULL, NULL }, { one, one, NULL }
    };
    g_autoptr(HaWorld) world = cluster_new(3, 1);

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_autoptr(GError) error = NULL;
        g_assert_null(ha_what_if(world, &timing, &cases[i], &error));
        g_assert_error(error, Q_ERROR, Q_ERROR_INVALID);
    }
    g_autoptr(GError) error = NULL;
    world->quorate = false;
    HaQuestion question = { one, NULL, NULL };
    g_assert_null(ha_what_if(world, &timing, &question, &error));
    g_assert_error(error, Q_ERROR, Q_ERROR_NO_QUORUM);
}

/* As in bench/plan.py: a tenth are bound to half of the nodes, a tenth are kept apart in pairs. */
static char *
many_rules(HaWorld *world)
{
    g_autoptr(GPtrArray) nodes = q_sorted_keys(world->nodes);
    GString *text = g_string_new(NULL);

    for (guint i = 0; i < g_hash_table_size(world->configs); i += 10) {
        g_string_append_printf(text, "node-affinity: n%u\n\tresources vm:%u\n\tstrict 1\n\tnodes",
                               i, 100 + i);
        for (guint n = 0; n < nodes->len; n += 2)
            g_string_append_printf(text, "%c%s", n == 0 ? ' ' : ',', (char *)nodes->pdata[n]);
        g_string_append(text, "\n\n");
        if (i % 20 == 0)
            g_string_append_printf(
                text, "resource-affinity: a%u\n\tresources vm:%u,vm:%u\n\taffinity negative\n\n", i,
                105 + i, 106 + i);
    }
    return g_string_free(text, FALSE);
}

/* The size that the specification names; the bound here allows for a busy machine. */
static void
test_large(void)
{
    static const char *const fail[] = { "node17", NULL };
    g_autoptr(HaWorld) world = cluster_new(32, 3000);
    HaQuestion question = { fail, NULL, NULL };
    g_autoptr(GError) error = NULL;
    double best_ms = G_MAXDOUBLE;

    world->rules_text = many_rules(world);
    ha_datacenter_set(world->datacenter, "crs", "ha", "static");
    for (int i = 0; i < 5; i++) {
        clock_t began = clock();
        g_autoptr(JsonObject) answer = ha_what_if(world, &timing, &question, &error);
        double took_ms = (double)(clock() - began) * 1000 / CLOCKS_PER_SEC;
        best_ms = MIN(best_ms, took_ms);
        g_assert_no_error(error);
        g_assert_cmpuint(json_array_get_length(q_json_array(answer, "moves")), ==, 94);
    }
    g_test_message("32 nodes, 3000 services: %.1f ms of processor time", best_ms);
#ifndef __SANITIZE_ADDRESS__ /* which takes its time */
    g_assert_cmpfloat(best_ms, <, 1000);
#endif
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_assert_true(ha_timing("fast", NULL, &timing, NULL));
    g_test_add_func("/ha/core/what-if/one-node-lost", test_one_node_lost);
    g_test_add_func("/ha/core/what-if/half-with-witness", test_half_with_witness);
    g_test_add_func("/ha/core/what-if/copies", test_copies);
    g_test_add_func("/ha/core/what-if/next-copy", test_next_copy);
    g_test_add_func("/ha/core/what-if/doubtful-copy", test_doubtful_copy);
    g_test_add_func("/ha/core/what-if/master-lost", test_master_lost);
    g_test_add_func("/ha/core/what-if/quorum-lost", test_quorum_lost);
    g_test_add_func("/ha/core/what-if/rule-keeps-it-down", test_rule_keeps_it_down);
    g_test_add_func("/ha/core/what-if/unguarded", test_unguarded);
    g_test_add_func("/ha/core/what-if/maintenance", test_maintenance);
    g_test_add_func("/ha/core/what-if/new-rule", test_new_rule);
    g_test_add_func("/ha/core/what-if/pending", test_pending);
    g_test_add_func("/ha/core/what-if/refused", test_refused);
    g_test_add_func("/ha/core/what-if/large", test_large);
    g_test_add_func("/ha/core/what-if/refusing-node", test_refusing_node);
    g_test_add_func("/ha/core/what-if/recovered-and-moved", test_recovered_and_moved);
    g_test_add_func("/ha/core/what-if/disarmed", test_disarmed);
    g_test_add_func("/ha/core/what-if/stopped", test_stopped);
    g_test_add_func("/ha/core/what-if/groups", test_groups);
    g_test_add_func("/ha/core/what-if/power-only", test_power_only);
    g_test_add_func("/ha/core/what-if/only-a-shaky-node-is-free", test_only_a_shaky_node_is_free);
    g_test_add_func("/ha/core/what-if/largest-first", test_largest_first);
    g_test_add_func("/ha/core/what-if/room-for-partners", test_room_for_partners);
    g_test_add_func("/ha/core/what-if/together-without-failback", test_together_without_failback);
    g_test_add_func("/ha/core/what-if/during-migration", test_during_migration);
    g_test_add_func("/ha/core/what-if/other-vms", test_other_vms);
    g_test_add_func("/ha/core/what-if/start-then-migrate", test_start_then_migrate);
    return g_test_run();
}
