#include "cluster.h"
#include "ha/core/crm/crm_priv.h"

/* Whole rounds of the master, and what they ask the cluster filesystem to commit. */

static HaTime
now(HaEnv *env)
{
    return (HaTime){ 1000, 1000 };
}

static void
emit(HaEnv *env, const HaEvent *event)
{
}

static bool
gives_back(Crm *crm, HaEnv *env, const HaWorld *world)
{
    HaRound round;
    bool gives = false;

    round_begin(&round, crm, env, world, world->status);
    round_run(&round);
    for (guint i = 0; i < round.commit->changes->len; i++) {
        const HaChange *change = round.commit->changes->pdata[i];
        gives |= change->kind == HA_CHANGE_GIVE && g_str_equal(change->node, "node2");
    }
    round_end(&round);
    return gives;
}

/* S22: the fenced lease of a lost node is what proves that its guests are dead. Given back, it
 * could be taken anew before they run elsewhere. */
static void
test_keeps_the_lease_that_recovery_needs(void)
{
    HaWorld *world = cluster_new(3, 3);
    HaLeaseView *lease = g_hash_table_lookup(world->leases, "ha_agent_node2_lock");
    HaTiming timing;

    ha_timing("fast", NULL, &timing, NULL);
    HaEnv env = { .node = "node1", .timing = &timing, .now = now, .emit = emit };
    Crm *crm = crm_new(&env);
    cluster_node(world, "node2")->online = false;
    g_hash_table_insert(world->status->nodes, g_strdup("node2"), GINT_TO_POINTER(HA_NODE_UNKNOWN));
    lease->state = HA_LEASE_FENCED;
    lease->generation.sequence++;
    cluster_service(world, "vm:101")->state = HA_STATE_RECOVERY;

    world->rules_text =
        g_strdup("node-affinity: home\n\tresources vm:101\n\tnodes node2\n\tstrict 1\n");
    g_assert_false(gives_back(crm, &env, world));
    g_clear_pointer(&world->rules_text, g_free);
    g_assert_true(gives_back(crm, &env, world)); /* it is placed, and waits no more */
    crm_free(crm);
    ha_world_free(world);
}

static HaOutcome
lease_lives(HaEnv *env, const char *name, HaLease *lease)
{
    return HA_REFUSED;
}

/* S37: one node with most of the votes is left, and asks for no lease before it has looked twice.
 */
static void
test_looks_twice(void)
{
    static const guint asked[] = { 0, 2, 2 };
    g_autoptr(HaWorld) world = cluster_new(3, 9);
    HaTiming timing;

    ha_timing("fast", NULL, &timing, NULL);
    HaEnv env = {
        .node = "node1", .timing = &timing, .now = now, .emit = emit, .lease_hold = lease_lives
    };
    g_autoptr(Crm) crm = crm_new(&env);
    cluster_node(world, "node1")->weight = 3;
    cluster_node(world, "node2")->online = cluster_node(world, "node3")->online = false;
    for (size_t i = 0; i < G_N_ELEMENTS(asked); i++) {
        HaRound round;
        round_begin(&round, crm, &env, world, world->status);
        round_run(&round);
        g_assert_cmpuint(g_hash_table_size(round.lost), ==, asked[i]);
        round_end(&round);
    }
}

static guint
count_moves(const HaWorld *world)
{
    HaTiming timing;
    HaRound round;
    guint moves = 0;

    ha_timing("fast", NULL, &timing, NULL);
    HaEnv env = { .node = "node1", .timing = &timing, .now = now, .emit = emit };
    g_autoptr(Crm) crm = crm_new(&env);
    round_begin(&round, crm, &env, world, world->status);
    round_run(&round);
    for (guint i = 0; i < round.events->len; i++)
        moves += ha_event_kind(round.events->pdata[i]) == HA_EVENT_AUTO_REBALANCE;
    round_end(&round);
    return moves;
}

/* The processors of node1 are short, and node2 is idle. */
static void
test_balances_only_into_room(void)
{
    g_autoptr(HaWorld) world = cluster_new(2, 3);

    ha_datacenter_set(world->datacenter, "crs", "ha", "static");
    world->datacenter->auto_rebalance = true;
    world->datacenter->hold_rounds = 0;
    cluster_config(world, "vm:100")->max_cpu = cluster_config(world, "vm:102")->max_cpu = 16;
    cluster_node(world, "node1")->max_mem = cluster_node(world, "node2")->max_mem = 4 * GIB;
    g_assert_cmpuint(count_moves(world), ==, 1);
    cluster_config(world, "vm:100")->lock = g_strdup("backup");
    cluster_config(world, "vm:102")->lock = g_strdup("snapshot");
    g_assert_cmpuint(count_moves(world), ==, 0);
    g_clear_pointer(&cluster_config(world, "vm:102")->lock, g_free);
    g_assert_cmpuint(count_moves(world), ==, 1);
    cluster_node(world, "node2")->max_mem = 3.9 * GIB;
    g_assert_cmpuint(count_moves(world), ==, 0);
}

/* Runs one round with @commands. Returns: (transfer full): the status, as another CRM would read it
 */
static HaStatus *
round_with(Crm *crm, HaEnv *env, HaWorld *world, const char *commands)
{
    g_auto(GStrv) lines = g_strsplit(commands, "\n", -1);
    HaRound round;

    for (char **line = lines; *line != NULL; line++)
        g_ptr_array_add(world->commands, g_strdup(*line));
    round_begin(&round, crm, env, world, world->status);
    round_run(&round);
    g_autofree char *text = ha_status_text(round.status);
    round_end(&round);
    g_ptr_array_set_size(world->commands, 0);
    return ha_status_parse(text, NULL);
}

/* Options belong to one command: no other migration gets them. */
static void
test_migrate_options(void)
{
    static const struct {
        const char *commands, *options;
    } cases[] = {
        { "migrate vm:100 node2\nmigrate-options vm:100 node2 bwlimit=1", "bwlimit=1" },
        { "migrate vm:100 node2\nmigrate-options vm:100 node2 bwlimit=1\nmigrate vm:100 node2",
          NULL },
        { "migrate vm:100 node2\nmigrate vm:100 node9\nmigrate-options vm:100 node9 bwlimit=1",
          NULL },
        { "migrate-options vm:100 node2 bwlimit=1\nmigrate vm:100 node2", NULL },
    };
    HaTiming timing;

    ha_timing("fast", NULL, &timing, NULL);
    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_autoptr(HaWorld) world = cluster_new(3, 3);
        HaEnv env = { .node = "node1", .timing = &timing, .now = now, .emit = emit };
        Crm *crm = crm_new(&env);
        g_autoptr(HaStatus) status = round_with(crm, &env, world, cases[i].commands);
        const HaService *service = ha_status_service(status, "vm:100");

        g_assert_cmpint(service->state, ==, HA_STATE_MIGRATE);
        g_assert_cmpstr(service->options, ==, cases[i].options);
        g_assert_null(service->command_options);
        crm_free(crm);
    }
}

static HaOutcome
lease_has_expired(HaEnv *env, const char *name, HaLease *lease)
{
    return HA_DONE;
}

/* Runs one round, and carries its status and the requested states over to the next. */
static void
commit_round(Crm *crm, HaEnv *env, HaWorld *world)
{
    HaRound round;

    round_begin(&round, crm, env, world, world->status);
    round_run(&round);
    for (guint i = 0; i < round.commit->changes->len; i++) {
        const HaChange *change = round.commit->changes->pdata[i];

        if (change->kind == HA_CHANGE_RECOVER) {
            g_free(cluster_config(world, change->sid)->node);
            cluster_config(world, change->sid)->node = g_strdup(change->to);
        } else if (change->kind == HA_CHANGE_SET_REQUEST) {
            g_assert_cmpstr(change->text, ==, "stopped");
            cluster_config(world, change->sid)->state = HA_REQUEST_STOPPED;
        }
    }
    g_autofree char *text = ha_status_text(round.status);
    round_end(&round);
    g_ptr_array_set_size(world->commands, 0);
    ha_status_free(world->status);
    world->status = ha_status_parse(text, NULL);
}

/* A stop cannot be carried out at once, and then the VM's node is fenced. */
static void
test_last_request_wins(void)
{
    HaTiming timing;

    ha_timing("fast", NULL, &timing, NULL);
    for (int i = 0; i < 4; i++) {
        bool is_migrating = i & 1, start_follows = i & 2;
        g_autoptr(HaWorld) world = cluster_new(3, 3);
        HaEnv env = {
            .node = "node1", .timing = &timing, .now = now, .emit = emit, .lease_hold = lease_lives
        };
        g_autoptr(Crm) crm = crm_new(&env);

        if (is_migrating) {
            cluster_service(world, "vm:101")->state = HA_STATE_MIGRATE;
            cluster_service(world, "vm:101")->target = g_strdup("node3");
        }
        cluster_node(world, "node2")->online = is_migrating;
        g_ptr_array_add(world->commands, g_strdup("stop vm:101 30"));
        commit_round(crm, &env, world);
        g_assert_cmpint(cluster_config(world, "vm:101")->state, ==, HA_REQUEST_STOPPED);
        if (start_follows)
            cluster_config(world, "vm:101")->state = HA_REQUEST_STARTED;

        HaLeaseView *lease = g_hash_table_lookup(world->leases, "ha_agent_node2_lock");
        cluster_node(world, "node2")->online = false;
        lease->state = HA_LEASE_FENCED;
        lease->generation.sequence++;
        env.lease_hold = lease_has_expired;
        for (int round = 0; round < 3; round++)
            commit_round(crm, &env, world);
        g_assert_cmpstr(cluster_service(world, "vm:101")->node, !=, "node2");
        g_assert_cmpint(cluster_config(world, "vm:101")->state, ==,
                        start_follows ? HA_REQUEST_STARTED : HA_REQUEST_STOPPED);
    }
}

static guint
count_recovering(const HaWorld *world)
{
    g_autoptr(GList) services = g_hash_table_get_values(world->status->services);
    guint count = 0;

    for (const GList *item = services; item != NULL; item = item->next)
        count += ((const HaService *)item->data)->state == HA_STATE_RECOVERY;
    return count;
}

/* The cluster filesystem refuses a larger update, so that no VM at all would be recovered. */
static void
test_recovers_in_batches(void)
{
    enum { NODES = 3, LOST_VMS = 400, CONDITIONS_MAX = 1024, CONDITIONS_PER_VM = 3 };
    g_autoptr(HaWorld) world = cluster_new(NODES, NODES * LOST_VMS);
    HaLeaseView *lease = g_hash_table_lookup(world->leases, "ha_agent_node2_lock");
    HaTiming timing;

    ha_timing("fast", NULL, &timing, NULL);
    HaEnv env = { .node = "node1", .timing = &timing, .now = now, .emit = emit };
    g_autoptr(Crm) crm = crm_new(&env);
    cluster_node(world, "node2")->online = false;
    g_hash_table_insert(world->status->nodes, g_strdup("node2"), GINT_TO_POINTER(HA_NODE_UNKNOWN));
    lease->state = HA_LEASE_FENCED;
    lease->generation.sequence++;
    for (int i = 0; i < LOST_VMS; i++) {
        g_autofree char *sid = g_strdup_printf("vm:%d", 101 + NODES * i);
        cluster_service(world, sid)->state = HA_STATE_RECOVERY;
    }

    g_assert_false(gives_back(crm, &env, world)); /* the second batch needs the fenced lease */
    commit_round(crm, &env, world);
    guint conditions = (LOST_VMS - count_recovering(world)) * CONDITIONS_PER_VM;
    g_assert_cmpuint(conditions + 2 * HA_HISTORIES_MAX, <, CONDITIONS_MAX);
    commit_round(crm, &env, world);
    g_assert_cmpuint(count_recovering(world), ==, 0);
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_func("/ha/core/round/keeps-the-lease-that-recovery-needs",
                    test_keeps_the_lease_that_recovery_needs);
    g_test_add_func("/ha/core/round/looks-twice", test_looks_twice);
    g_test_add_func("/ha/core/round/balances-only-into-room", test_balances_only_into_room);
    g_test_add_func("/round/migrate-options", test_migrate_options);
    g_test_add_func("/round/last-request-wins", test_last_request_wins);
    g_test_add_func("/round/recovers-in-batches", test_recovers_in_batches);
    return g_test_run();
}
