#include <string.h>
#include "cluster.h"
#include "ha/core/insight/domain_loss.h"
#include "ha/core/insight/failback.h"
#include "ha/core/insight/trial.h"
#include "ha/core/insight/what_if.h"
#include "ha/core/model/domains.h"
#include "ha/core/model/snapshot.h"

/* Failure domains, and keep-separate as a preference: the real CRM on small clusters. */

#define APART "resource-affinity: db\n\taffinity negative\n\tresources vm:100,vm:101"
#define BY_DOMAIN APART "\n\tscope domain\n\n"
#define THREE APART ",vm:102\n"
#define PREFERS(vmid, nodes)                                                                       \
    "node-affinity: home" vmid "\n\tresources vm:" vmid "\n\tnodes " nodes "\n\n"

static HaTiming timing;

static void
replace(char **text, const char *value)
{
    g_free(*text);
    *text = g_strdup(value);
}

/* @rooms: a letter for each node, '-' for no label. @at: a digit for each VM, its node. */
static HaWorld *
rooms_new(const char *rooms, const char *at, const char *rules)
{
    HaWorld *world = cluster_new((int)strlen(rooms), (int)strlen(at));

    world->witness = strlen(rooms) % 2 == 0;
    world->wall_s = 1000000;
    world->rules_text = g_strdup(rules);
    for (size_t i = 0; rooms[i] != '\0'; i++) {
        g_autofree char *name = g_strdup_printf("node%zu", i + 1);

        cluster_node(world, name)->domain = rooms[i] != '-' ? g_strndup(rooms + i, 1) : NULL;
    }
    for (size_t i = 0; at[i] != '\0'; i++) {
        g_autofree char *sid = g_strdup_printf("vm:%zu", 100 + i);
        g_autofree char *node = g_strdup_printf("node%c", at[i]);

        replace(&cluster_config(world, sid)->node, node);
        replace(&cluster_config(world, sid)->run->node, node);
        replace(&cluster_service(world, sid)->node, node);
    }
    return world;
}

/* Runs @trial. @expected: a pattern for a digit for each VM, '-' if it is down. */
static void
assert_settles(HaTrial *trial, const char *expected, int migrations)
{
    g_autoptr(GString) at = g_string_new(NULL);

    g_assert_true(ha_trial_run(trial));
    for (size_t i = 0; expected[i] != '\0'; i++) {
        g_autofree char *sid = g_strdup_printf("vm:%zu", 100 + i);
        const HaService *service = cluster_service(ha_trial_world(trial), sid);

        g_string_append_c(at, service->state == HA_STATE_STARTED ? service->node[4] : '-');
    }
    g_assert_cmpstr(g_pattern_match_simple(expected, at->str) ? expected : at->str, ==, expected);
    g_assert_cmpint(ha_trial_migrations(trial), ==, migrations);
}

/* ------------------------------------------------------------------ placement */

typedef struct {
    const char *name, *rooms, *at, *rules;
    const char *fail; /* digits of nodes */
    const char *expected;
    int migrations;
    const char *no_failback; /* digits of VMs, from 0 */
} Case;

/* clang-format off */
static const Case cases[] = {
    { "scope-node",          "aabb", "12",  APART "\n",                 "",   "12",  0 },
    { "no-labels",           "----", "12",  BY_DOMAIN,                  "",   "12",  0 },
    { "separates",           "aabb", "12",  BY_DOMAIN,                  "",   "13",  1 },
    { "unlabeled-is-other",  "aa-",  "12",  BY_DOMAIN,                  "",   "13",  1 },
    { "one-domain",          "aaa",  "12",  BY_DOMAIN,                  "",   "12",  0 },
    { "same-node",           "aabb", "11",  BY_DOMAIN,                  "",   "31",  1 },
    { "room-lost",           "aabb", "13",  BY_DOMAIN,                  "12", "43",  0 },
    { "strict-for-nodes",    "ab",   "12",  BY_DOMAIN,                  "1",  "-2",  0 },
    { "above-load",          "aabb", "13222", BY_DOMAIN,                "1",  "23222", 0 },
    { "above-priority",      "aabb", "13",  BY_DOMAIN PREFERS("100", "node4"), "", "13", 0 },
    { "priority-within",     "aabb", "13",  BY_DOMAIN PREFERS("100", "node4:9,node2:1"), "", "23", 1 },
    { "priority-who-leaves", "aabb", "12",  BY_DOMAIN PREFERS("101", "node2"), "", "32", 1 },
    { "partner-lost",        "aabb", "13",  BY_DOMAIN PREFERS("101", "node2"), "1", "23", 0 },
    { "pinned",              "aabb", "12",  BY_DOMAIN "node-affinity: pin\n\tresources vm:101\n\tnodes node2\n\tstrict 1\n", "", "32", 1 },
    { "one-no-failback",     "aabb", "12",  BY_DOMAIN,                  "",   "32",  1, "1" },
    { "no-failback",         "aabb", "12",  BY_DOMAIN,                  "",   "12",  0, "01" },
    { "three-in-two-rooms",  "aabb", "123", THREE "\tscope domain\n",   "",   "123", 0 },
    { "together",            "aabb", "122", BY_DOMAIN "resource-affinity: pair\n\taffinity positive\n\tresources vm:101,vm:102\n", "", "133", 2 },
    { "strict-keeps-down",   "---",  "123", THREE,                      "1",  "-23", 0 },
    { "preference-runs",     "---",  "123", THREE "\tstrict 0\n",       "1",  "223", 0 },
    { "preference-spreads",  "---",  "111", THREE "\tstrict 0\n",       "",   "132", 2 },
    { "more-than-nodes",     "---",  "1111", APART ",vm:102,vm:103\n\tstrict 0\n", "", "1132", 2 },
    { "preference-and-scope", "ab",  "12",  APART "\n\tscope domain\n\tstrict 0\n", "1", "22", 0 },
    { "invalid-scope",       "aabb", "11",  APART "\n\tscope room\n",   "",   "21",  1 },
};
/* clang-format on */

static void
test_placement(gconstpointer data)
{
    const Case *c = data;
    g_autoptr(HaWorld) world = rooms_new(c->rooms, c->at, c->rules);

    for (const char *vm = c->no_failback; vm != NULL && *vm != '\0'; vm++) {
        g_autofree char *sid = g_strdup_printf("vm:10%c", *vm);

        cluster_config(world, sid)->failback = false;
    }
    g_autoptr(HaTrial) trial = ha_trial_new(world, &timing);
    for (const char *digit = c->fail; *digit != '\0'; digit++) {
        g_autofree char *node = g_strdup_printf("node%c", *digit);

        ha_trial_fail(trial, node);
    }
    assert_settles(trial, c->expected, c->migrations);
}

/* The VM that has left its preferred node is the one that returns. */
static void
test_failback(void)
{
    static const char *const rules = BY_DOMAIN PREFERS("100", "node1") PREFERS("101", "node3");
    static const struct {
        const char *first, *second, *meanwhile;
    } losses[] = { { "node1", "node2", "43" }, { "node3", "node4", "12" } };

    for (size_t i = 0; i < G_N_ELEMENTS(losses); i++) {
        g_autoptr(HaWorld) world = rooms_new("aabb", "13", rules);
        g_autoptr(HaTrial) trial = ha_trial_new(world, &timing);

        ha_trial_fail(trial, losses[i].first);
        ha_trial_fail(trial, losses[i].second);
        assert_settles(trial, losses[i].meanwhile, 0);
        cluster_node(ha_trial_world(trial), losses[i].first)->online = true;
        cluster_node(ha_trial_world(trial), losses[i].second)->online = true;
        assert_settles(trial, "13", 1);
    }
}

/* As in a rolling update: each node is emptied, and gets its own VM back. */
static void
test_maintenance(void)
{
    g_autoptr(HaWorld) world = rooms_new("---", "123", THREE "\tstrict 0\n");
    g_autoptr(HaTrial) trial = ha_trial_new(world, &timing);
    static const char *const meanwhile[] = { "223", "113", "121" };

    for (int i = 0; i < 3; i++) {
        g_autofree char *enable = g_strdup_printf("enable-node-maintenance node%d", i + 1);
        g_autofree char *disable = g_strdup_printf("disable-node-maintenance node%d", i + 1);

        ha_trial_command(trial, enable);
        assert_settles(trial, meanwhile[i], 1);
        ha_trial_command(trial, disable);
        assert_settles(trial, "123", 1);
    }
}

static void
test_locked_partner(void)
{
    g_autoptr(HaWorld) world = rooms_new("aabb", "12", BY_DOMAIN);

    cluster_config(world, "vm:101")->lock = g_strdup("backup");
    g_autoptr(HaTrial) trial = ha_trial_new(world, &timing);
    assert_settles(trial, "32", 1);
}

/* A preference is no reason to lose writes. */
static void
test_newest_replica_first(void)
{
    g_autoptr(HaWorld) world = rooms_new("aabb", "13", BY_DOMAIN);
    HaConfig *config = cluster_config(world, "vm:100");

    config->failback = cluster_config(world, "vm:101")->failback = false;
    config->copies = ha_copies_new();
    ha_copies_add(config->copies, "node2", world->wall_s - 30, 600);
    ha_copies_add(config->copies, "node4", world->wall_s - 5, 600);
    g_autoptr(HaTrial) trial = ha_trial_new(world, &timing);
    ha_trial_fail(trial, "node1");
    assert_settles(trial, "43", 0);
}

static void
test_manual_migration(void)
{
    g_autoptr(HaWorld) world = rooms_new("aabb", "13", BY_DOMAIN);
    g_autoptr(HaFailback) back = ha_failback_predict(world, &timing, "vm:100", "node4");

    g_assert_true(back != NULL && back->separates && back->instead == NULL);
    g_assert_null(ha_failback_predict(world, &timing, "vm:100", "node2"));
    g_autoptr(HaTrial) trial = ha_trial_new(world, &timing);
    ha_trial_command(trial, "migrate vm:100 node4");
    assert_settles(trial, "13", 2);

    cluster_config(world, "vm:100")->failback = false;
    g_autoptr(HaFailback) other = ha_failback_predict(world, &timing, "vm:100", "node4");
    g_assert_cmpstr(other != NULL ? other->instead : NULL, ==, "vm:101");
}

/* ------------------------------------------------------------------ names and snapshots */

static void
test_expand(void)
{
    static const char *const names[][2] = {
        { "domain:a", "node1,node2" },
        { "node2,domain:a,domain:a,node5", "node2,node1,node5" },
        { "domain:node5", "node5" },
        { "domain:node1", "no such failure domain 'node1'; the cluster has a, b" },
    };
    g_autoptr(HaWorld) original = rooms_new("aabb-", "", NULL);
    g_autoptr(HaWorld) world = ha_world_copy(original);

    for (size_t i = 0; i < G_N_ELEMENTS(names); i++) {
        g_auto(GStrv) given = g_strsplit(names[i][0], ",", -1), nodes = NULL;
        g_autoptr(GError) error = NULL;
        g_autofree char *text = ha_domains_expand(world, (const char *const *)given, &nodes, &error)
                                    ? g_strjoinv(",", nodes)
                                    : g_strdup(error->message);

        g_assert_cmpstr(text, ==, names[i][1]);
    }
}

/* ------------------------------------------------------------------ findings */

/* @pattern: for "DOMAIN RESTARTS[ KIND: TEXT]...;" of each domain */
static void
assert_losses(const HaWorld *world, const char *pattern)
{
    g_autoptr(JsonArray) rows = ha_domain_losses(world, &timing);
    g_autoptr(GString) text = g_string_new(NULL);

    for (guint i = 0; i < json_array_get_length(rows); i++) {
        JsonObject *row = json_array_get_object_element(rows, i);
        JsonArray *findings = q_json_array(row, "findings");

        g_string_append_printf(text, "%s %d", q_json_string(row, "domain", ""),
                               (int)q_json_int(row, "restarts", -1));
        for (guint k = 0; k < json_array_get_length(findings); k++) {
            JsonObject *finding = json_array_get_object_element(findings, k);

            g_string_append_printf(text, " %s: %s", q_json_string(finding, "kind", ""),
                                   q_json_string(finding, "text", ""));
        }
        g_string_append_c(text, ';');
    }
    g_assert_cmpstr(g_pattern_match_simple(pattern, text->str) ? pattern : text->str, ==, pattern);
}

static void
test_votes(void)
{
    g_autoptr(HaWorld) plain = rooms_new("---", "1", NULL);
    g_autoptr(HaWorld) uneven = rooms_new("aab", "1", NULL);
    g_autoptr(HaWorld) even = rooms_new("aabb", "1", NULL);

    assert_losses(plain, "");
    assert_losses(uneven, "a -1 domain-votes: * 'a' fails: it holds 2 of 3 votes;b 0;");
    assert_losses(even, "a 1;b 0;");
    cluster_node(even, "node4")->online = false;
    assert_losses(even, "a -1 domain-quorum: * now: node4 is offline;b 0;");
    even->witness = false;
    assert_losses(even, "a -1 domain-votes: *2 of 4 votes, and the cluster has no witness;b -1 *");
    cluster_node(even, "node4")->online = true;
    cluster_node(even, "node3")->readiness.witness_fault = g_strdup("the witness does not respond");
    assert_losses(even, "a -1 domain-quorum: * now: node3: the witness does not respond;b -1 *");
}

static void
test_vm_findings(void)
{
    g_autoptr(HaWorld) world = rooms_new("aabb", "13", NULL);
    HaConfig *config = cluster_config(world, "vm:100");

    config->copies = ha_copies_new();
    ha_copies_add(config->copies, "node2", world->wall_s - 5, 600);
    assert_losses(world, "a 0 domain-no-replica: VM 100 would not restart if failure domain 'a' "
                         "fails: it has no replica outside that domain;b 1;");
    world->witness = false;
    assert_losses(world, "a -1 domain-votes: * domain-no-replica: VM 100 *");
    world->witness = true;
    ha_copies_add(config->copies, "node4", world->wall_s - 5, 600);
    assert_losses(world, "a 1;b 1;");
    world->rules_text =
        g_strdup("node-affinity: pin\n\tresources vm:101\n\tnodes node3,node4\n\tstrict 1\n");
    assert_losses(world, "a 1;b 0 domain-vm-down: VM 101 * 'b' fails: its rules leave no node;");
    g_clear_pointer(&world->rules_text, g_free);
    cluster_node(world, "node4")->max_mem = GIB;
    assert_losses(world, "a 1 domain-overcommit: *node4*;b 1;");
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_set_nonfatal_assertions();
    g_assert_true(ha_timing("fast", NULL, &timing, NULL));
    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_autofree char *path = g_strconcat("/domains/placement/", cases[i].name, NULL);

        g_test_add_data_func(path, &cases[i], test_placement);
    }
    g_test_add_func("/domains/failback", test_failback);
    g_test_add_func("/domains/maintenance", test_maintenance);
    g_test_add_func("/domains/locked-partner", test_locked_partner);
    g_test_add_func("/domains/newest-replica-first", test_newest_replica_first);
    g_test_add_func("/domains/manual-migration", test_manual_migration);
    g_test_add_func("/domains/expand", test_expand);
    g_test_add_func("/domains/votes", test_votes);
    g_test_add_func("/domains/vm-findings", test_vm_findings);
    return g_test_run();
}
