#include "base/random.h"
#include "cluster.h"
#include "ha/core/insight/admission.h"
#include "ha/core/insight/explain.h"
#include "ha/core/insight/failback.h"
#include "ha/core/insight/trial.h"
#include "ha/core/placement/view.h"

/* Combined affinity rules: the real CRM on drawn clusters, against exhaustive search. */

enum { MOST_NODES = 5, MOST_VMS = 7, MOST_RULES = 8, CLUSTERS = 10000, NEW_RULES = 10000 };
enum { DOWN = -1 };

typedef enum { PREFER, STRICT, TOGETHER, SEPARATE } Kind;

typedef struct {
    Kind kind;
    guint vms, nodes; /* bit masks */
    int priority[MOST_NODES];
    bool avoids; /* it is written as a list of the other nodes */
} Rule;

typedef struct {
    int nodes, vms, count;
    Rule rules[MOST_RULES];
    guint online;
    guint no_failback;
    guint replicas[MOST_VMS]; /* the nodes that have its disks; 0: they are shared */
} Drawn;

static bool
has(guint mask, int bit)
{
    return (mask >> bit & 1) != 0;
}

static guint
draw_mask(QRandom *random, int of, int count)
{
    guint mask = 0;

    while (__builtin_popcount(mask) < MIN(count, of))
        mask |= 1U << q_random_between(random, 0, of - 1);
    return mask;
}

static Drawn
draw(QRandom *random)
{
    static const Kind kinds[] = { PREFER,   PREFER,   STRICT,   STRICT,   STRICT,
                                  TOGETHER, SEPARATE, SEPARATE, SEPARATE, SEPARATE };
    static const int priorities[] = { 0, 10, 10, 100 };
    Drawn drawn = { 0 };

    drawn.nodes = (int)q_random_between(random, 3, MOST_NODES);
    drawn.vms = (int)q_random_between(random, 3, MOST_VMS);
    drawn.count = (int)q_random_between(random, 3, MOST_RULES);
    drawn.online = (1U << drawn.nodes) - 1;
    drawn.no_failback = draw_mask(random, drawn.vms, (int)q_random_between(random, 0, 2));
    for (int i = 0; i < drawn.count; i++) {
        Rule *rule = &drawn.rules[i];
        rule->kind = kinds[q_random_between(random, 0, G_N_ELEMENTS(kinds) - 1)];
        rule->vms = draw_mask(random, drawn.vms,
                              (rule->kind <= STRICT ? 1 : 2) + q_random_chance(random, 0.25));
        rule->nodes = draw_mask(random, drawn.nodes, (int)q_random_between(random, 2, 3));
        for (int node = 0; node < drawn.nodes; node++)
            rule->priority[node] =
                priorities[q_random_between(random, 0, G_N_ELEMENTS(priorities) - 1)];
        rule->avoids = i % 3 == 1 && rule->nodes != drawn.online;
        if (rule->avoids)
            memset(rule->priority, 0, sizeof rule->priority);
    }
    return drawn;
}

static char *
rules_text(const Drawn *drawn)
{
    GString *text = g_string_new(NULL);

    for (int i = 0; i < drawn->count; i++) {
        const Rule *rule = &drawn->rules[i];
        g_string_append_printf(text, "%s-affinity: r%d\n\tresources ",
                               rule->kind <= STRICT ? "node" : "resource", i);
        for (int vm = 0; vm < drawn->vms; vm++) {
            if (has(rule->vms, vm))
                g_string_append_printf(text, "vm:%d,", 100 + vm);
        }
        g_string_truncate(text, text->len - 1);
        if (rule->kind > STRICT) {
            g_string_append_printf(text, "\n\taffinity %s\n\n",
                                   rule->kind == TOGETHER ? "positive" : "negative");
            continue;
        }
        g_string_append_printf(text, "\n\taffinity %s\n\tstrict %d\n\tnodes ",
                               rule->avoids ? "negative" : "positive", rule->kind == STRICT);
        for (int node = 0; node < drawn->nodes; node++) {
            if (has(rule->nodes, node) != rule->avoids)
                g_string_append_printf(text, "node%d:%d,", node + 1, rule->priority[node]);
        }
        g_string_truncate(text, text->len - 1);
        g_string_append(text, "\n\n");
    }
    return g_string_free(text, FALSE);
}

/* ------------------------------------------------------------------ exhaustive search */

/* Whether the node of @vm agrees with the rules in the mask @rules and with the VMs before it. */
static bool
agrees(const Drawn *drawn, guint rules, const int *at, int vm)
{
    for (int i = 0; i < drawn->count; i++) {
        const Rule *rule = &drawn->rules[i];
        if (!has(rules, i) || !has(rule->vms, vm) || rule->kind == PREFER)
            continue;
        if (rule->kind == STRICT && !has(rule->nodes, at[vm]))
            return false;
        for (int other = 0; rule->kind != STRICT && other < vm; other++) {
            if (has(rule->vms, other) && at[other] != DOWN
                && (at[other] == at[vm]) != (rule->kind == TOGETHER))
                return false;
        }
    }
    return has(drawn->online, at[vm])
           && (drawn->replicas[vm] == 0 || has(drawn->replicas[vm], at[vm]));
}

/* Whether all VMs can run. @kept: (nullable): VMs stay on these nodes, unless that is DOWN */
static bool
can_place(const Drawn *drawn, guint rules, const int *kept)
{
    int at[MOST_VMS + 1] = { DOWN };
    int vm = 0;

    while (vm >= 0 && vm < drawn->vms) {
        if (++at[vm] == drawn->nodes)
            vm--;
        else if ((kept == NULL || kept[vm] == DOWN || kept[vm] == at[vm])
                 && agrees(drawn, rules, at, vm))
            at[++vm] = DOWN;
    }
    return vm >= 0;
}

/* ------------------------------------------------------------------ the CRM */

static const HaTiming *
timing(void)
{
    static HaTiming fast;

    g_assert_true(fast.nodes > 0 || ha_timing("fast", NULL, &fast, NULL));
    return &fast;
}

/* Runs the CRM until it rests, and checks the hard rules. Returns: how many VMs run */
static int
settle(HaTrial *trial, const Drawn *drawn, int *at)
{
    int running = 0;

    g_assert_true(ha_trial_run(trial));
    for (int vm = 0; vm < drawn->vms; vm++) {
        g_autofree char *sid = g_strdup_printf("vm:%d", 100 + vm);
        const HaService *service = cluster_service(ha_trial_world(trial), sid);
        at[vm] = service->state == HA_STATE_STARTED ? service->node[4] - '1' : DOWN;
        running += at[vm] != DOWN;
        if (g_test_verbose())
            g_test_message("%s is %s on %s", sid, ha_state_name(service->state), service->node);
        g_assert_true(at[vm] == DOWN || agrees(drawn, G_MAXUINT, at, vm));
    }
    return running;
}

/* The refused rules of a problem: itself, and those that its text names. */
static void
check_conflict_is_minimal(const Drawn *drawn, const HaRuleProblem *problem)
{
    guint conflict = 1U << (problem->id[1] - '0');

    for (const char *name = problem->text; (name = strstr(name, "'r")) != NULL; name += 2)
        conflict |= 1U << (name[2] - '0');
    g_assert_false(can_place(drawn, conflict, NULL));
    for (int i = 0; i < drawn->count; i++)
        g_assert_true(!has(conflict, i) || can_place(drawn, conflict & ~(1U << i), NULL));
}

static GPtrArray *
check_rules(GPtrArray *rules, int count)
{
    g_autoptr(GPtrArray) nodes = g_ptr_array_new_with_free_func(g_free);

    for (int node = 1; node <= count; node++)
        g_ptr_array_add(nodes, g_strdup_printf("node%d", node));
    return ha_rules_check(rules, nodes);
}

static bool
is_accepted(const Drawn *drawn, const char *text)
{
    g_autoptr(GPtrArray) rules = ha_rules_parse(text, NULL);
    g_autoptr(GPtrArray) problems = check_rules(rules, drawn->nodes);

    g_assert_cmpint(problems->len == 0, ==, can_place(drawn, G_MAXUINT, NULL));
    for (guint i = 0; i < problems->len; i++)
        check_conflict_is_minimal(drawn, problems->pdata[i]);
    return problems->len == 0;
}

/* With the same boot, the master would wait for the node to resume its suspended VMs. */
static void
boot_again(HaTrial *trial, const char *name)
{
    HaNode *node = cluster_node(ha_trial_world(trial), name);

    node->online = true;
    g_free(node->boot);
    node->boot = g_strdup("second-boot");
}

static void
set_online(HaTrial *trial, Drawn *drawn, guint online)
{
    drawn->online = online;
    for (int node = 0; node < drawn->nodes; node++) {
        g_autofree char *name = g_strdup_printf("node%d", node + 1);
        HaNode *info = cluster_node(ha_trial_world(trial), name);
        if (has(online, node) && !info->online)
            boot_again(trial, name);
        info->online = has(online, node);
    }
}

/* Admission must promise what the CRM does: that any one node may fail. */
static void
check_admission(HaTrial *trial, Drawn drawn)
{
    g_autoptr(JsonObject) answer = ha_admission(ha_trial_world(trial), timing());
    guint all = drawn.online;
    bool any_one = true;

    for (int node = 0; node < drawn.nodes; node++) {
        drawn.online = all & ~(1U << node);
        any_one = any_one && can_place(&drawn, G_MAXUINT, NULL);
    }
    g_assert_cmpint(q_json_bool(q_json_object(answer, "one"), "ok", false), ==, any_one);
}

typedef struct {
    int refused, complete, with_migration, incomplete;
} Counts;

static void
fail_and_return(QRandom *random, Drawn *drawn, const char *text, Counts *counts)
{
    g_autoptr(HaWorld) world = cluster_new(drawn->nodes, drawn->vms);
    guint all = drawn->online;
    int before[MOST_VMS] = { 0 }, after[MOST_VMS] = { 0 };

    world->rules_text = g_strdup(text);
    for (int vm = 0; vm < drawn->vms; vm++) {
        g_autofree char *sid = g_strdup_printf("vm:%d", 100 + vm);
        cluster_config(world, sid)->failback = !has(drawn->no_failback, vm);
    }
    g_autoptr(HaTrial) trial = ha_trial_new(world, timing());
    g_assert_cmpint(settle(trial, drawn, before), ==, drawn->vms);
    if (counts->complete % 4 == 0)
        check_admission(trial, *drawn);

    set_online(trial, drawn,
               all
                   & ~draw_mask(random, drawn->nodes,
                                (int)q_random_between(random, 1, (drawn->nodes - 1) / 2)));
    for (int vm = 0; vm < drawn->vms; vm++)
        before[vm] = has(drawn->online, before[vm]) ? before[vm] : DOWN;
    bool complete = can_place(drawn, G_MAXUINT, NULL);
    bool in_place = complete && can_place(drawn, G_MAXUINT, before);
    g_assert_cmpint(settle(trial, drawn, after) == drawn->vms, ==, complete);
    for (int vm = 0; vm < drawn->vms; vm++) {
        g_assert_true(before[vm] == DOWN || after[vm] != DOWN);
        g_assert_true(before[vm] == DOWN || !in_place || after[vm] == before[vm]);
    }
    counts->complete += complete;
    counts->with_migration += complete && !in_place;
    counts->incomplete += !complete;

    set_online(trial, drawn, all);
    g_assert_cmpint(settle(trial, drawn, after), ==, drawn->vms);
}

static void
test_against_exhaustive_search(void)
{
    Counts counts = { 0 };

    for (uint64_t seed = 1; counts.complete + counts.incomplete < CLUSTERS; seed++) {
        QRandom random;
        q_random_seed(&random, seed);
        Drawn drawn = draw(&random);
        g_autofree char *text = rules_text(&drawn);
        if (g_test_verbose())
            g_test_message("seed %d, %d nodes, no failback 0x%x\n%s", (int)seed, drawn.nodes,
                           drawn.no_failback, text);
        if (is_accepted(&drawn, text))
            fail_and_return(&random, &drawn, text, &counts);
        else
            counts.refused++;
    }
    g_test_message("%d refused, %d complete (%d only by migrating a healthy VM), %d incomplete",
                   counts.refused, counts.complete, counts.with_migration, counts.incomplete);
    g_assert_cmpint(MIN(MIN(counts.refused, counts.with_migration), counts.incomplete), >, 100);
}

/* ------------------------------------------------------------------ a new rule */

static int
fewest_migrations(const Drawn *drawn, const int *before)
{
    int fewest = drawn->vms;

    for (guint moved = 0; moved < 1U << drawn->vms; moved++) {
        int kept[MOST_VMS] = { 0 };
        for (int vm = 0; vm < drawn->vms; vm++)
            kept[vm] = has(moved, vm) ? DOWN : before[vm];
        if (__builtin_popcount(moved) < fewest && can_place(drawn, G_MAXUINT, kept))
            fewest = __builtin_popcount(moved);
    }
    return fewest;
}

/* The VMs begin on two of the nodes, and half of them have replicas instead of shared disks. */
static HaWorld *
draw_world(QRandom *random, Drawn *drawn)
{
    HaWorld *world = cluster_new(drawn->nodes, drawn->vms);

    for (int vm = 0; vm < drawn->vms; vm++) {
        g_autofree char *sid = g_strdup_printf("vm:%d", 100 + vm);
        HaConfig *config = cluster_config(world, sid);
        int home = (int)q_random_between(random, 0, 1);

        config->node[4] = config->run->node[4] = cluster_service(world, sid)->node[4] =
            (char)('1' + home);
        config->failback = !has(drawn->no_failback, vm);
        if (q_random_chance(random, 0.5))
            continue;
        drawn->replicas[vm] = 1U << home | draw_mask(random, drawn->nodes, 2);
        config->copies = ha_copies_new();
        for (int node = 0; node < drawn->nodes; node++) {
            g_autofree char *name = g_strdup_printf("node%d", node + 1);
            if (has(drawn->replicas[vm], node))
                ha_copies_add(config->copies, name, 0, 60);
        }
    }
    return world;
}

static void
drop_preferences(Drawn *drawn)
{
    for (int i = 0; i < drawn->count; i++) {
        memset(drawn->rules[i].priority, 0, sizeof drawn->rules[i].priority);
        if (drawn->rules[i].kind == PREFER)
            drawn->rules[i].kind = STRICT;
    }
}

/* Whether the last rule keeps VMs together, of which one is on a node with a VM that has to be
 * separate from the group. For compatibility, the number of migrations does not decide then. */
static bool
joins_with_conflict(const Drawn *drawn, const int *at)
{
    guint group = drawn->rules[drawn->count - 1].vms, separate = 0;

    for (int i = 0; i < drawn->count * drawn->count; i++) {
        const Rule *rule = &drawn->rules[i % drawn->count];
        group |= rule->kind == TOGETHER && (rule->vms & group) != 0 ? rule->vms : 0;
    }
    for (int i = 0; i < drawn->count; i++) {
        const Rule *rule = &drawn->rules[i];
        separate |= rule->kind == SEPARATE && (rule->vms & group) != 0 ? rule->vms & ~group : 0;
    }
    for (int i = 0; i < drawn->vms * drawn->vms; i++) {
        int member = i / drawn->vms, other = i % drawn->vms;
        if (has(group, member) && has(separate, other) && at[member] == at[other])
            return drawn->rules[drawn->count - 1].kind == TOGETHER;
    }
    return false;
}

/* The last rule is added to a cluster at rest. Returns: how many migrations follow */
static int
add_last_rule(const Drawn *drawn, HaWorld *world, bool has_preferences)
{
    Drawn earlier = *drawn;
    int before[MOST_VMS] = { 0 }, after[MOST_VMS] = { 0 };
    g_autofree char *text = rules_text(drawn);

    earlier.count--;
    world->rules_text = rules_text(&earlier);
    g_autoptr(HaTrial) trial = ha_trial_new(world, timing());
    g_assert_cmpint(settle(trial, &earlier, before), ==, drawn->vms);
    ha_trial_set_rules(trial, text);
    g_assert_cmpint(settle(trial, drawn, after), ==, drawn->vms);

    /* A dry run prints these moves. Only a failback can make a VM migrate twice. */
    g_autoptr(GPtrArray) moves = ha_trial_moves(trial);
    int printed = (int)moves->len;
    for (guint i = 0; has_preferences && i < moves->len; i++)
        printed += ((HaTrialMove *)moves->pdata[i])->via != NULL;
    has_preferences = has_preferences || joins_with_conflict(drawn, before);
    g_assert_cmpint(ha_trial_migrations(trial), ==, printed);
    if (!has_preferences)
        g_assert_cmpint(moves->len, ==, fewest_migrations(drawn, before));
    return (int)moves->len;
}

static void
test_new_rule(void)
{
    int several = 0;

    for (uint64_t seed = 1; seed <= NEW_RULES; seed++) {
        QRandom random;
        q_random_seed(&random, seed);
        Drawn drawn = draw(&random);
        bool has_preferences = seed % 2 == 0;
        drawn.count = (int)q_random_between(&random, 2, drawn.count);
        if (!has_preferences)
            drop_preferences(&drawn);
        g_autoptr(HaWorld) world = draw_world(&random, &drawn);
        if (g_test_verbose())
            g_test_message("seed %d", (int)seed);
        if (can_place(&drawn, G_MAXUINT, NULL))
            several += add_last_rule(&drawn, world, has_preferences) > 1;
    }
    g_assert_cmpint(several, >, 100);
}

/* ------------------------------------------------------------------ priorities */

#define NODES(id, sids, nodes) "node-affinity: " id "\n\tresources " sids "\n\tnodes " nodes "\n\n"
#define ONLY(id, sids, nodes)                                                                      \
    "node-affinity: " id "\n\tresources " sids "\n\tnodes " nodes "\n\tstrict 1\n\n"
#define WITH(id, sids) "resource-affinity: " id "\n\tresources " sids "\n\taffinity positive\n\n"
#define APART(id, sids) "resource-affinity: " id "\n\tresources " sids "\n\taffinity negative\n\n"

/* @expected: the node of each VM, as a digit; '-': it is down */
static void
assert_placement(HaTrial *trial, const char *expected)
{
    g_autoptr(GString) found = g_string_new(NULL);

    g_assert_true(ha_trial_run(trial));
    for (size_t vm = 0; vm < strlen(expected); vm++) {
        g_autofree char *sid = g_strdup_printf("vm:%d", 100 + (int)vm);
        const HaService *service = cluster_service(ha_trial_world(trial), sid);
        g_string_append_c(found, service->state == HA_STATE_STARTED ? service->node[4] : '-');
    }
    g_assert_cmpstr(found->str, ==, expected);
}

/* The VMs begin on node1, node2, node3, node1. */
static void
test_priorities(void)
{
    /* clang-format off */
    static const struct { const char *rules, *at_rest, *without_node1, *back; } cases[] = {
        { NODES("a", "100,101", "node1:100,node2:10") APART("s", "100,101"), "12", "32", "12" },
        { NODES("a", "100,101", "node1:100,node2:10") WITH("t", "100,101"), "11", "22", "11" },
        { NODES("a", "100", "node1:100,node2:10") NODES("b", "101", "node2:100,node1:10") APART("s", "100,101"), "12", "32", "12" },
        /* the higher priority gets a free node, though the other would gain more */
        { NODES("a", "100", "node1:100,node3:90") NODES("b", "101", "node1:50") APART("s", "100,101"), "12", "32", "12" },
        /* an occupant is not displaced for a preference */
        { NODES("a", "100", "node2:100,node1:10") APART("s", "100,101"), "12", "32", "12" },
        /* a group follows the sum of its rules */
        { NODES("a", "100", "node1:100,node3:60") NODES("b", "101", "node2:100,node3:60") WITH("t", "100,101"), "33", "33", "33" },
        { NODES("a", "100", "node1:100,node2:10") NODES("b", "101", "node2:100,node1:10") WITH("t", "100,101"), "22", "22", "22" },
        /* equal priorities cause no failback */
        { NODES("a", "100", "node1:5,node3:5") APART("s", "100,101"), "12", "32", "32" },
        /* several rules of one VM: strict sets intersect */
        { ONLY("a", "100", "node1:9,node2") ONLY("b", "100", "node1,node3:50"), "1", "-", "1" },
        /* a healthy VM makes room */
        { ONLY("a", "100", "node1:100,node2:10") NODES("b", "101", "node2:100") APART("s", "100,101"), "12", "23", "12" },
        /* two healthy VMs swap their nodes to make room */
        { ONLY("a", "100", "node1,node2") APART("s", "100,101") APART("u", "101,102"), "123", "232", "232" },
        /* an avoided node is the last resort */
        { NODES("a", "100", "node2,node3\n\taffinity negative") APART("s", "100,101"), "12", "32", "12" },
        { ONLY("a", "100", "node2,node3\n\taffinity negative"), "1", "-", "1" },
        /* a faulty rule moves no VM, and neither does a preference that it has overruled */
        { ONLY("a", "100", "nde1,node2"), "1", "2", "2" },
        { ONLY("a", "100", "node1\n\tdisabel 0") NODES("b", "100", "node3"), "1", "3", "3" },
    };
    /* clang-format on */

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_autoptr(HaWorld) world = cluster_new(3, (int)strlen(cases[i].at_rest));
        g_test_message("%s", cases[i].rules);
        world->rules_text = g_strdup(cases[i].rules);
        g_autoptr(HaTrial) trial = ha_trial_new(world, timing());
        assert_placement(trial, cases[i].at_rest);
        ha_trial_fail(trial, "node1");
        assert_placement(trial, cases[i].without_node1);
        boot_again(trial, "node1");
        assert_placement(trial, cases[i].back);
    }
}

/* Both are on node1, and the rules are new. */
static void
test_higher_priority_stays(void)
{
    g_autoptr(HaWorld) world = cluster_new(3, 4);

    world->rules_text = g_strdup(NODES("a", "100", "node1:100")
                                     NODES("b", "103", "node1:50,node3:1") APART("s", "100,103"));
    g_autoptr(HaTrial) trial = ha_trial_new(world, timing());
    assert_placement(trial, "1233");
}

static void
test_what_a_member_cannot_do(void)
{
    g_autoptr(HaWorld) world = cluster_new(3, 4);

    world->rules_text = g_strdup(NODES("a", "100", "node1:100,node2:10") WITH("t", "100,103"));
    cluster_config(world, "vm:103")->unfit = g_strsplit("node2", " ", -1);
    cluster_config(world, "vm:103")->failback = false;
    g_autoptr(HaTrial) trial = ha_trial_new(world, timing());
    ha_trial_fail(trial, "node1");
    assert_placement(trial, "3233");
    boot_again(trial, "node1");
    assert_placement(trial, "3233");
}

static void
test_locked_vm_is_not_displaced(void)
{
    g_autoptr(HaWorld) world = cluster_new(3, 2);

    world->rules_text = g_strdup(ONLY("a", "100", "node1,node2") APART("s", "100,101"));
    cluster_config(world, "vm:101")->lock = g_strdup("backup");
    g_autoptr(HaTrial) trial = ha_trial_new(world, timing());
    ha_trial_fail(trial, "node1");
    assert_placement(trial, "-2");
    g_clear_pointer(&cluster_config(ha_trial_world(trial), "vm:101")->lock, g_free);
    assert_placement(trial, "23");
}

static void
test_failback_is_predicted(void)
{
    g_autoptr(HaWorld) world = cluster_new(3, 4);

    world->rules_text = g_strdup(NODES("home", "100", "node1:100,node2:10") WITH("t", "100,103"));
    g_autoptr(HaFailback) own = ha_failback_predict(world, timing(), "vm:100", "node2");
    g_assert_cmpstr(own->node, ==, "node1");
    g_assert_cmpstr(own->rules[0], ==, "home");
    g_assert_null(own->via);
    g_autoptr(HaFailback) partner = ha_failback_predict(world, timing(), "vm:103", "node2");
    g_assert_cmpstr(partner->via, ==, "vm:100");
    g_assert_null(ha_failback_predict(world, timing(), "vm:101", "node3"));
    cluster_config(world, "vm:103")->failback = false;
    g_assert_null(ha_failback_predict(world, timing(), "vm:100", "node2"));
}

/* ------------------------------------------------------------------ large clusters */

/* One VM on each of @nodes nodes, all kept separate, and the last node is lost. */
static char *
why_unplaced(int nodes, bool by_pairs)
{
    g_autoptr(HaWorld) world = cluster_new(nodes, nodes);
    g_autoptr(GString) text = g_string_new(
        by_pairs ? "" : "resource-affinity: all\n\taffinity negative\n\tresources 100");
    g_autofree char *last = g_strdup_printf("node%d", nodes),
                    *sid = g_strdup_printf("vm:%d", 99 + nodes);

    for (int a = 1; a < nodes; a++) {
        if (!by_pairs)
            g_string_append_printf(text, ",%d", 100 + a);
        for (int b = 0; by_pairs && b < a; b++)
            g_string_append_printf(text, APART("p%d-%d", "%d,%d"), a, b, 100 + a, 100 + b);
    }
    world->rules_text = g_strdup(text->str);
    g_autoptr(GPtrArray) rules = ha_rules_parse(text->str, NULL);
    g_autoptr(GPtrArray) none = check_rules(rules, nodes);
    g_autoptr(GPtrArray) problems = check_rules(rules, nodes - 1);
    g_assert_cmpuint(none->len, ==, 0);
    g_assert_cmpuint(problems->len, ==, rules->len);

    g_autoptr(HaTrial) trial = ha_trial_new(world, timing());
    ha_trial_fail(trial, last);
    g_assert_true(ha_trial_run(trial));
    g_autoptr(GPtrArray) moves = ha_trial_moves(trial);
    g_assert_cmpuint(moves->len, ==, 0);
    g_autoptr(JsonObject) answer = ha_explain(ha_trial_world(trial), timing(), sid,
                                              &(HaExplainFacts){ .node = "node01" }, NULL);
    return q_json_object_text(answer, Q_JSON_COMPACT);
}

/* One rule for all shows at once that there is no room; pairs of them hide it from the search. */
static void
test_bound(void)
{
    g_autofree char *proven = why_unplaced(32, false), *bounded = why_unplaced(14, true);

    g_assert_null(strstr(proven, "bound"));
    g_assert_nonnull(strstr(bounded, "stopped at its bound"));
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_func("/ha/core/combined/priorities", test_priorities);
    g_test_add_func("/ha/core/combined/higher-priority-stays", test_higher_priority_stays);
    g_test_add_func("/ha/core/combined/member-cannot", test_what_a_member_cannot_do);
    g_test_add_func("/ha/core/combined/locked", test_locked_vm_is_not_displaced);
    g_test_add_func("/ha/core/combined/failback-predicted", test_failback_is_predicted);
    g_test_add_func("/ha/core/combined/new-rule", test_new_rule);
    g_test_add_func("/ha/core/combined/bound", test_bound);
    g_test_add_func("/ha/core/combined/exhaustive", test_against_exhaustive_search);
    return g_test_run();
}
