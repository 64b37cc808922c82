#include <string.h>
#include "base/sorted.h"
#include "ha/core/model/snapshot.h"

/* A world of which every part says something, with names that need quoting. */
static HaWorld *
full_world(void)
{
    HaWorld *world = ha_world_new();
    HaNode *node = g_new0(HaNode, 1);
    HaConfig *config = g_new0(HaConfig, 1);
    HaLeaseView *lease = g_new0(HaLeaseView, 1);
    HaLrmStatus *lrm = ha_lrm_status_new();
    HaService *service = ha_service_new("vm:100", HA_STATE_MIGRATE, "node1");

    world->version = 9;
    world->quorate = true;
    world->boot = g_strdup("b\"1");
    world->wall_s = 1700000000;
    world->status_version = 3;
    world->rules_text = g_strdup("node-affinity: a\n\tresources vm:100\n\tnodes node1:2\n");
    world->groups_text = g_strdup("group: g\n\tnodes node1\n");
    g_ptr_array_add(world->commands, g_strdup("migrate vm:100 node2"));
    world->datacenter = ha_datacenter_new("steady");
    ha_datacenter_set(world->datacenter, "crs", "ha", "static");

    *node = (HaNode){ .name = g_strdup("node1"),
                      .online = true,
                      .boot = g_strdup("x"),
                      .weight = 2,
                      .version = g_strdup("9.0.0~2"),
                      .max_cpu = 8,
                      .max_mem = 1e10 / 3,
                      .cpu = 0.1,
                      .has_capacity = true,
                      .has_usage = true };
    g_hash_table_insert(world->nodes, g_strdup("node1"), node);
    *config = (HaConfig){ .sid = g_strdup("vm:100"),
                          .type = g_strdup("vm"),
                          .node = g_strdup("node1"),
                          .state = HA_REQUEST_STARTED,
                          .max_restart = 3,
                          .max_relocate = 0,
                          .lock = g_strdup("backup"),
                          .version = 7,
                          .max_cpu = 2.5,
                          .next_mem = 4096,
                          .has_static = true };
    config->run = g_new0(HaRun, 1);
    *config->run =
        (HaRun){ g_strdup("node1"), g_strdup("x"), g_strdup("s"), { 4, 5 }, true, false, true };
    g_hash_table_insert(world->configs, g_strdup("vm:100"), config);
    *lease = (HaLeaseView){ HA_LEASE_FENCED, g_strdup("node1"), g_strdup("x"), { 4, 6 } };
    g_hash_table_insert(world->leases, ha_agent_lease("node1"), lease);
    lrm->state = g_strdup("active");
    ha_lrm_status_set(lrm, "u1", "vm:100", HA_STATE_STARTED, 1, "no room");
    g_hash_table_insert(world->lrm, g_strdup("node1"), lrm);

    world->status = ha_status_new();
    world->status->master_node = g_strdup("node1");
    g_hash_table_insert(world->status->nodes, g_strdup("node1"), GINT_TO_POINTER(HA_NODE_FENCE));
    g_hash_table_add(world->status->requests, g_strdup("node1"));
    service->uid = g_strdup("u\\1\n");
    service->target = g_strdup("node2");
    service->running = true;
    service->command = g_strdup("stop");
    service->command_timeout_s = 30;
    service->timeout_s = 0;
    service->failed_nodes = g_ptr_array_new_with_free_func(g_free);
    g_ptr_array_add(service->failed_nodes, g_strdup("node3"));
    g_hash_table_insert(world->status->services, g_strdup("vm:100"), service);
    return world;
}

static void
test_there_and_back(void)
{
    g_autoptr(HaWorld) world = full_world();
    g_autofree char *text = ha_snapshot_text(world);
    g_autoptr(GError) error = NULL;
    g_autoptr(JsonObject) rows = q_json_parse_object(text, -1, &error);
    g_assert_no_error(error);
    g_autoptr(HaWorld) back = ha_snapshot_world(rows, &error);
    g_assert_no_error(error);
    g_autofree char *again = ha_snapshot_text(back);

    g_assert_cmpstr(text, ==, again);
    g_assert_cmpstr(((HaConfig *)ha_world_config(back, "vm:100"))->run->start_id, ==, "s");
    g_assert_cmpfloat(ha_world_config(back, "vm:100")->next_mem, ==, 4096);
    g_assert_cmpfloat(ha_world_node(back, "node1")->max_mem, ==, 1e10 / 3);
    g_assert_cmpstr(ha_status_service(back->status, "vm:100")->uid, ==, "u\\1\n");
}

static void
test_copy(void)
{
    g_autoptr(HaWorld) world = full_world();
    g_autoptr(HaWorld) copy = ha_world_copy(world);
    g_autofree char *text = ha_snapshot_text(world);
    g_autofree char *again = ha_snapshot_text(copy);

    g_assert_cmpstr(text, ==, again);
}

/* What is not a snapshot is refused or empty, never a crash. */
static void
test_refused(void)
{
    static const char *const bad[] = {
        "{\"service/vm:1\":{\"state\":\"dancing\"}}",
        "{\"lrm/node1\":{\"results\":{\"u\":{\"state\":\"dancing\"}}}}",
    };
    static const char *const odd[] = {
        "{}",
        "{\"world\":7,\"node/\":[],\"config/vm:1\":null,\"rules\":{},\"commands\":{}}",
        "{\"lease/x\":{\"state\":99},\"config/vm:1\":{\"state\":5,\"run\":[]}}",
    };

    for (size_t i = 0; i < G_N_ELEMENTS(bad) + G_N_ELEMENTS(odd); i++) {
        bool refused = i < G_N_ELEMENTS(bad);
        const char *text = refused ? bad[i] : odd[i - G_N_ELEMENTS(bad)];
        g_test_message("%s", text);
        g_autoptr(GError) error = NULL;
        g_autoptr(JsonObject) rows = q_json_parse_object(text, -1, &error);
        g_assert_no_error(error);
        g_autoptr(HaWorld) world = ha_snapshot_world(rows, &error);
        if (i == 0)
            g_assert_error(error, Q_ERROR, Q_ERROR_INVALID);
        else if (!refused)
            g_assert_nonnull(world);
    }
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_func("/ha/core/snapshot/there-and-back", test_there_and_back);
    g_test_add_func("/ha/core/snapshot/copy", test_copy);
    g_test_add_func("/ha/core/snapshot/refused", test_refused);
    return g_test_run();
}
