#include "core/cluster.h"
#include "ha/protect_plan.h"
#include "replication/core/job.h"

/* vm:100 runs on node1, which is idle for HA unless the case has rules. */

#define LOCAL "scsi0: tank:vm-100-disk-0\n"
#define SHARED "scsi1: nas:100/vm-100-disk-1.raw\n"
#define JOB "local: 100-0\n\ttarget node3\n"
#define TOGETHER "resource-affinity: pair\n\tresources vm:100,vm:101\n\taffinity positive\n"
#define NODE_RULE "node-affinity: home\n\tresources vm:100\n\tnodes "

typedef struct {
    const char *name, *config;
    const char *expected; /* a pattern for describe() */
    const char *jobs, *rules, *targets, *schedule, *full;
    const char *missing; /* a host resource that only node1 has */
    int nodes;
    bool sync;
    void (*change)(HaWorld *world);
} Case;

static HaTiming timing;

static void
small_node2(HaWorld *world)
{
    cluster_node(world, "node2")->max_mem = 3 * GIB;
}

static void
small_nodes(HaWorld *world)
{
    small_node2(world);
    cluster_node(world, "node3")->max_mem = GIB;
}

static void
no_overcommit(HaWorld *world)
{
    small_nodes(world);
    world->datacenter->holds_for_memory = true;
}

static void
no_watchdog(HaWorld *world)
{
    cluster_node(world, "node1")->refusal = g_strdup("no watchdog");
}

static void
no_fence_device(HaWorld *world)
{
    world->datacenter->fencing = HA_FENCING_HARDWARE;
}

static void
no_loss(HaWorld *world)
{
    cluster_config(world, "vm:100")->max_loss_s = HA_LOSS_ZERO;
}

static void
small_loss(HaWorld *world)
{
    cluster_config(world, "vm:100")->max_loss_s = 300;
}

static void
in_error(HaWorld *world)
{
    cluster_service(world, "vm:100")->state = HA_STATE_ERROR;
}

static void
locked(HaWorld *world)
{
    cluster_config(world, "vm:100")->lock = g_strdup("backup");
}

/* vm:101 also runs on node1, from local disks. */
static void
local_partner(HaWorld *world)
{
    HaConfig *config = cluster_config(world, "vm:101");
    char *nodes[] = { config->node, config->run->node, cluster_service(world, "vm:101")->node };

    for (size_t i = 0; i < G_N_ELEMENTS(nodes); i++) {
        g_strlcpy(nodes[i], "node1", sizeof "node1");
    }
    config->copies = ha_copies_new();
    cluster_config(world, "vm:100")->copies = ha_copies_new();
}

static void
replicated_partner(HaWorld *world)
{
    local_partner(world);
    ha_copies_add(cluster_config(world, "vm:101")->copies, "node3", world->wall_s, 60);
}

static void
two_rooms(HaWorld *world)
{
    for (int i = 1; i <= 4; i++) {
        g_autofree char *name = g_strdup_printf("node%d", i);

        cluster_node(world, name)->domain = g_strdup(i <= 2 ? "room-a" : "room-b");
    }
    world->witness = true;
}

static void
two_rooms_one_small(HaWorld *world)
{
    two_rooms(world);
    cluster_node(world, "node3")->max_mem = cluster_node(world, "node4")->max_mem = GIB;
}

static void
two_rooms_no_witness(HaWorld *world)
{
    two_rooms(world);
    world->witness = false;
}

#define ROOMS .nodes = 4, .change = two_rooms
#define NEAR_JOB "local: 100-0\n\ttarget node2\n"

/* clang-format off */
static const Case cases[] = {
    { "shared", SHARED, "if node1 fails, it restarts on node? and loses no completed write" },
    { "mixed", LOCAL SHARED, "100-0>node2 create|if * on node2 and loses the writes since*" },
    { "sync", LOCAL, "100-0>node2 create sync|if *no completed write", .sync = true },
    { "job-kept", LOCAL, "100-0>node3|if *", .jobs = JOB },
    { "job-without-room", LOCAL, "100-1>node2 create|if *", .jobs = JOB, .full = "node3" },
    { "job-too-rare", LOCAL, "NO *shorter --schedule*", .jobs = JOB, .targets = "node3", .rules = "", .change = small_loss },
    { "job-pauses", LOCAL, "NO *shorter --schedule*", .schedule = "mon..fri */1", .rules = "", .change = small_loss },
    { "job-frequent", LOCAL, "100-0>node3|if *", .jobs = JOB "\tschedule */4\n", .rules = "", .change = small_loss },
    { "job-changed", LOCAL, "100-0>node3 enable sync schedule|if *", .jobs = JOB "\tdisable 1\n", .sync = true, .schedule = "*/5" },
    { "job-removed", LOCAL, "100-1>node2 create|if *", .jobs = JOB "\tremove_job full\n" },
    { "other-sync-job", LOCAL, "NO *one synchronous job*", .jobs = JOB "\tsync 1\n", .sync = true, .targets = "node2" },
    { "spread", LOCAL, "100-0>node3 create|if *", .jobs = "local: 200-0\n\ttarget node2\n" },
    { "named", LOCAL, "100-0>node2 create|100-1>node3 create sync|if * on node3 *", .targets = "node3,node2", .sync = true },
    { "named-home", LOCAL, "NO target 'node1'*", .targets = "node1" },
    { "one-full", LOCAL, "100-0>node3 create|if *", .full = "node2" },
    { "all-full", LOCAL, "NO node2: full|NO node3: full|", .full = "node2,node3" },
    { "memory", LOCAL, "100-0>node3 create|if *", .change = small_node2 },
    { "overcommit", LOCAL, "WARN a recovery overcommits*", .change = small_nodes },
    { "no-memory", LOCAL, "NO *node2: it needs 2.0 GiB*", .change = no_overcommit },
    { "not-replicated", "scsi0: tank:vm-100-disk-0,replicate=0\n", "NO *node2: *(replicate=0)*" },
    { "storage", "scsi0: one:vm-100-disk-0\n", "NO *'one' is not available on node 'node3'*" },
    { "bridge", SHARED "net0: virtio=02:00:00:00:00:01,bridge=vmbr7\n", "NO *node2: net0: missing*", .missing = "bridge vmbr7" },
    { "iso", "ide2: nas:iso/a.iso,media=cdrom\n", "WARN *is ejected|if *", .missing = "iso nas:iso/a.iso" },
    { "one-node", LOCAL, "NO the cluster has no other node|", .nodes = 1 },
    { "two-nodes", LOCAL, "NO *need a witness*", .nodes = 2 },
    { "watchdog", SHARED, "NO node1 takes no part in HA: no watchdog*", .change = no_watchdog },
    { "fence-device", SHARED, "NO *no tested fence device*", .change = no_fence_device },
    { "max-loss", LOCAL, "NO *use --sync 1*", .rules = "", .change = no_loss },
    { "max-loss-sync", LOCAL, "100-0>node2 create sync|*", .rules = "", .change = no_loss, .sync = true },
    { "error", SHARED, "NO it is in state error*", .rules = "", .change = in_error },
    { "priority", LOCAL, "100-0>node3 create|if *", .rules = NODE_RULE "node1:2,node3:1\n" },
    { "strict", LOCAL, "NO *node2: *'home'*", .rules = NODE_RULE "node1\n\tstrict 1\n" },
    { "failback", LOCAL, "WARN HA will migrate*node3|100-0>node3 create|if node3 fails, it restarts on node1*", .rules = NODE_RULE "node3\n" },
    { "locked", LOCAL, "NO it is locked (backup)*", .change = locked },
    { "together-first", LOCAL, "100-0>node2 create|if *", .rules = TOGETHER, .change = local_partner },
    { "together-second", LOCAL, "100-0>node3 create|if *", .rules = TOGETHER, .change = replicated_partner },
    { "rooms", LOCAL, "100-0>node3 create|if * on node3 *last replication", ROOMS },
    { "rooms-near-job", LOCAL, "100-1>node3 create|if *last replication", ROOMS, .jobs = NEAR_JOB },
    { "rooms-both-jobs", LOCAL, "100-1>node4|if *last replication", ROOMS, .jobs = NEAR_JOB "\nlocal: 100-1\n\ttarget node4\n" },
    { "rooms-above-priority", LOCAL, "100-0>node3 create|if *", ROOMS, .rules = NODE_RULE "node1:2,node2:1\n" },
    { "rooms-above-memory", LOCAL, "WARN a recovery overcommits*100-0>node3 create|*", .nodes = 4, .change = two_rooms_one_small },
    { "rooms-other-full", LOCAL, "WARN it would not restart if failure domain 'room-a' fails: *|100-0>node2 create|if *, but it stays down if all of 'room-a' fails", ROOMS, .full = "node3,node4" },
    { "rooms-named-near", LOCAL, "WARN *'room-a' fails: *|100-0>node2 create|*", ROOMS, .targets = "node2" },
    { "rooms-no-witness", LOCAL, "WARN *'room-a' fails: too few nodes*|100-0>node3 create|*", .nodes = 4, .change = two_rooms_no_witness },
    { "apart", LOCAL, "100-0>node3 create|if *", .rules = "resource-affinity: apart\n\tresources vm:100,vm:101\n\taffinity negative\n" },
};
/* clang-format on */

static char *
describe(const ProtectPlan *plan)
{
    GString *text = g_string_new(NULL);

    for (guint i = 0; i < plan->problems->len; i++) {
        g_string_append_printf(text, "NO %s|", (char *)plan->problems->pdata[i]);
    }
    for (guint i = 0; i < plan->warnings->len; i++) {
        g_string_append_printf(text, "WARN %s|", (char *)plan->warnings->pdata[i]);
    }
    for (guint i = 0; i < plan->jobs->len; i++) {
        const ProtectJob *job = plan->jobs->pdata[i];
        g_string_append_printf(text, "%s>%s%s%s%s%s|", job->id, job->target,
                               job->create ? " create" : "", job->enable ? " enable" : "",
                               job->make_sync ? " sync" : "", job->reschedule ? " schedule" : "");
    }
    return g_string_free(g_string_append(text, plan->outcome != NULL ? plan->outcome : ""), FALSE);
}

/* @plan: (transfer full) */
static void
assert_plan(ProtectPlan *plan, const char *pattern)
{
    g_autofree char *text = describe(plan);

    g_test_message("%s", text);
    g_assert_cmpstr(g_pattern_match_simple(pattern, text) ? pattern : text, ==, pattern);
    protect_plan_free(plan);
}

static HaWorld *
world_of(const Case *c)
{
    HaWorld *world = cluster_new(c->nodes > 0 ? c->nodes : 3, 2);
    HaConfig *config = cluster_config(world, "vm:100");

    world->wall_s = 1000000;
    world->rules_text = g_strdup(c->rules);
    if (c->rules == NULL) {
        config->unmanaged = config->runs = true;
        config->state = HA_REQUEST_IGNORED;
        config->run->guard = (HaGeneration){ 0 };
        g_hash_table_remove(world->status->services, "vm:100");
        ((HaLeaseView *)ha_world_agent_lease(world, "node1"))->state = HA_LEASE_FREE;
    }
    if (c->change != NULL) {
        c->change(world);
    }
    return world;
}

static void
test_plan(gconstpointer data)
{
    const Case *c = data;
    g_autoptr(HaWorld) world = world_of(c);
    g_autoptr(StorageConfig) storages = storage_config_parse(
        "zfspool: tank\n\tpool tank\n\nzfspool: one\n\tpool one\n\tnodes node1\n\n"
        "dir: nas\n\tpath /nas\n\tshared 1\n\tcontent images,iso\n");
    g_autoptr(GPtrArray) nodes = g_ptr_array_new_with_free_func((GDestroyNotify)guest_node_free);
    g_autoptr(GHashTable) no_room = g_hash_table_new(g_str_hash, g_str_equal);
    g_autoptr(GuestConfig) config = guest_config_parse(c->config);
    g_autoptr(GuestNeeds) needs = guest_needs_new(config, 100);
    g_autoptr(QSectionConfig) sections = q_section_config_parse(c->jobs);
    g_autoptr(GPtrArray) jobs = replication_jobs(sections, NULL);
    g_auto(GStrv) targets = c->targets != NULL ? g_strsplit(c->targets, ",", -1) : NULL;

    for (guint i = 1; i <= g_hash_table_size(world->nodes); i++) {
        g_autofree char *name = g_strdup_printf("node%u", i);
        GuestNode *node = guest_node_new(name, storages, NULL, NULL);

        if (c->missing != NULL && i > 1) {
            guest_node_lose_resource(node, c->missing, "missing");
        }
        if (c->full != NULL && strstr(c->full, name) != NULL) {
            g_hash_table_insert(no_room, node->name, (gpointer) "full");
        }
        g_ptr_array_add(nodes, node);
    }
    guest_nodes_compare(nodes);
    ProtectQuery query = { world,   &timing, 100,     needs,       nodes, jobs,
                           no_room, targets, c->sync, c->schedule, 60 };
    assert_plan(protect_plan_new(&query), c->expected);
}

static void
test_verdict(void)
{
    g_autoptr(HaWorld) world = world_of(&(Case){ .rules = "" });
    HaConfig *config = cluster_config(world, "vm:100");

    config->copies = ha_copies_new();
    assert_plan(protect_plan_verdict(world, &timing, 100, false), "NO *has no replica*");
    ha_copies_add(config->copies, "node3", world->wall_s - 5, 60);
    assert_plan(protect_plan_verdict(world, &timing, 100, false), "if * on node3 *");
    assert_plan(protect_plan_verdict(world, &timing, 100, true), "NO *not in sync*");
    config->run->guard = (HaGeneration){ 0 };
    assert_plan(protect_plan_verdict(world, &timing, 100, false), "NO *");
    config->state = HA_REQUEST_IGNORED;
    assert_plan(protect_plan_verdict(world, &timing, 100, false), "NO HA does not manage it|");
}

static void
test_state(void)
{
    g_assert_cmpstr(protect_plan_state(&(HaConfig){ .unmanaged = true }, false), ==, "stopped");
    g_assert_cmpstr(protect_plan_state(&(HaConfig){ .state = HA_REQUEST_IGNORED }, true), ==,
                    "started");
    g_assert_cmpstr(protect_plan_state(&(HaConfig){ .state = HA_REQUEST_DISABLED }, true), ==,
                    "stopped");
    g_assert_null(protect_plan_state(&(HaConfig){ .state = HA_REQUEST_STOPPED }, true));
    g_assert_null(protect_plan_state(&(HaConfig){ .state = HA_REQUEST_STARTED }, false));
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_set_nonfatal_assertions();
    g_assert_true(ha_timing("fast", NULL, &timing, NULL));
    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_autofree char *path = g_strconcat("/protect/plan/", cases[i].name, NULL);
        g_test_add_data_func(path, &cases[i], test_plan);
    }
    g_test_add_func("/protect/verdict", test_verdict);
    g_test_add_func("/protect/state", test_state);
    return g_test_run();
}
