#include "ha/world/fitness.h"

/* VM 100 is on n1, and one node has published a disk fault. */
typedef struct {
    const char *name;
    guint finder; /* 0: n1 */
    uint32_t vmid, blocks;
    bool runs;
    bool waits_on_n1, waits_on_n2, stays, is_lost_with_node;
} Case;

static constexpr uint32_t ALL = DISK_USE_START | DISK_USE_MIGRATION | DISK_USE_RECOVERY;

/* clang-format off */
static const Case cases[] = {
    /*                         finder vmid blocks                      runs   n1     n2     stays  lost */
    { "another VM",                0, 101, ALL,                        true,  false, false, false, false },
    { "running",                   0, 100, ALL,                        true,  true,  false, true,  true },
    { "stopped",                   0, 100, ALL,                        false, true,  false, false, false },
    { "found by another node",     1, 100, ALL,                        true,  false, true,  true,  false },
    { "only a backup",             0, 100, DISK_USE_BACKUP,            true,  false, false, false, false },
    { "only a live migration",     0, 100, DISK_USE_MIGRATION,         true,  false, false, true,  false },
    { "only an offline migration", 0, 100, DISK_USE_OFFLINE_MIGRATION, false, false, false, true,  false },
};
/* clang-format on */

static void
check_case(const Case *row)
{
    GuestNode n1 = { .name = (char *)"n1" }, n2 = { .name = (char *)"n2" };
    HaRun run = { .node = n1.name };
    HaConfig config = { .sid = (char *)"vm:100", .node = n1.name, .run = row->runs ? &run : NULL };
    DiskFault fault = {
        .vmid = row->vmid, .kind = (char *)"kind", .text = (char *)"why", .blocks = row->blocks
    };
    g_autoptr(GPtrArray) nodes = g_ptr_array_new(), none = g_ptr_array_new();
    g_autoptr(GPtrArray) found = g_ptr_array_new(), by_node = g_ptr_array_new();

    g_ptr_array_add(nodes, &n1);
    g_ptr_array_add(nodes, &n2);
    g_ptr_array_add(found, &fault);
    g_ptr_array_add(by_node, row->finder == 0 ? found : none);
    g_ptr_array_add(by_node, row->finder == 1 ? found : none);
    ha_fitness_apply_faults(&config, NULL, nodes, by_node);

    g_assert_cmpstr(ha_config_lacks(&config, "n1"), ==, row->waits_on_n1 ? "why" : NULL);
    g_assert_cmpstr(ha_config_lacks(&config, "n2"), ==, row->waits_on_n2 ? "why" : NULL);
    g_assert_cmpint(ha_obstacles_at(config.obstacles, "n2")->migration != NULL, ==, row->stays);
    g_assert_cmpint(config.corruption != NULL, ==, row->is_lost_with_node);
    g_assert_true(ha_config_fits(&config, "n1"));
    g_free(config.corruption);
    if (config.obstacles != NULL) {
        g_hash_table_unref(config.obstacles);
    }
}

static void
test_obstacles(void)
{
    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_test_message("%s", cases[i].name);
        check_case(&cases[i]);
    }
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_func("/ha/disk-faults/obstacles", test_obstacles);
    return g_test_run();
}
