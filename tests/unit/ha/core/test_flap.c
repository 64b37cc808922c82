#include "cluster.h"
#include "ha/core/crm/crm_priv.h"

enum { MINUTE = 60, START = 1000000 };

typedef struct {
    HaTiming timing;
    HaEnv env;
    HaWorld *world;
    HaRound round;
} Fixture;

static void
set_up(Fixture *f)
{
    *f = (Fixture){ .world = ha_world_new() };

    ha_timing("fast", NULL, &f->timing, NULL);
    f->env.timing = &f->timing;
    f->round.env = &f->env;
    f->round.world = f->world;
    f->round.status = ha_status_new();
    f->round.events = g_ptr_array_new_with_free_func((GDestroyNotify)ha_event_free);
    g_hash_table_insert(f->round.status->nodes, g_strdup("node1"),
                        GINT_TO_POINTER(HA_NODE_UNKNOWN));
}

static void
tear_down(Fixture *f)
{
    ha_status_free(f->round.status);
    ha_world_free(f->world);
    g_ptr_array_unref(f->round.events);
}

static void
back_at(Fixture *f, int64_t seconds)
{
    f->world->wall_s = START + seconds;
    round_node_back(&f->round, "node1");
}

/* Another master goes on with what is committed. */
static void
change_master(Fixture *f)
{
    g_autofree char *text = ha_status_text(f->round.status);

    ha_status_free(f->round.status);
    f->round.status = ha_status_parse(text, NULL);
    g_assert_nonnull(f->round.status);
}

static void
test_three_times(void)
{
    Fixture f;

    set_up(&f);
    back_at(&f, 1 * MINUTE);
    back_at(&f, 2 * MINUTE);
    g_assert_false(round_flaps(&f.round, "node1"));
    change_master(&f);
    back_at(&f, 3 * MINUTE);
    g_assert_true(round_flaps(&f.round, "node1"));
    g_assert_false(round_flaps(&f.round, "node2"));
    g_assert_cmpint(f.round.events->len, ==, 1);
    change_master(&f);
    back_at(&f, 4 * MINUTE); /* said once */
    g_assert_cmpint(f.round.events->len, ==, 1);

    f.world->wall_s = START + 4 * MINUTE + 10 * MINUTE - 1;
    round_settle_flaps(&f.round);
    g_assert_true(round_flaps(&f.round, "node1"));
    f.world->wall_s++;
    g_assert_false(round_flaps(&f.round, "node1"));
    round_settle_flaps(&f.round);
    g_assert_cmpint(f.round.events->len, ==, 2);
    g_assert_cmpstr(ha_event_name(f.round.events->pdata[1]), ==, "node-quiet");
    g_assert_cmpuint(g_hash_table_size(f.round.status->flaps), ==, 0);
    tear_down(&f);
}

static void
test_slowly(void)
{
    Fixture f;

    set_up(&f);
    for (int i = 1; i < 9; i++) {
        back_at(&f, i * 6 * MINUTE); /* never three in ten minutes */
        round_settle_flaps(&f.round);
        g_assert_false(round_flaps(&f.round, "node1"));
    }
    tear_down(&f);
}

static void
test_not_counted(void)
{
    Fixture f;

    set_up(&f);
    g_hash_table_remove_all(f.round.status->nodes); /* it has just joined the cluster */
    for (int i = 1; i < 5; i++)
        back_at(&f, i);
    g_assert_false(round_flaps(&f.round, "node1"));
    tear_down(&f);
}

/* ------------------------------------------------------------------ where services go */

static HaTime
now_of(HaEnv *env)
{
    return (HaTime){ START, START };
}

static void
flap(HaRound *round, const char *node)
{
    for (int i = 0; i < 3; i++)
        round_node_back(round, node);
}

static void
test_placement(void)
{
    g_autoptr(HaWorld) world = cluster_new(3, 3);
    HaTiming timing;
    HaRound round;

    ha_timing("fast", NULL, &timing, NULL);
    HaEnv env = { .node = "node1", .timing = &timing, .now = now_of };
    Crm crm = { 0 };
    round_begin(&round, &crm, &env, world, world->status);
    round_build_usage(&round);
    HaService *service = ha_status_service(round.status, "vm:101"); /* on node2 */

    flap(&round, "node1");
    g_assert_cmpstr(round_choose(&round, service, HA_PREFER_NEXT), ==, "node3");
    flap(&round, "node2"); /* what is there stays */
    g_assert_cmpstr(round_choose(&round, service, HA_PREFER_STAY), ==, "node2");
    flap(&round, "node3");
    service->maintenance_node = g_strdup("node1");
    g_assert_nonnull(round_choose(&round, ha_status_service(round.status, "vm:100"),
                                  HA_PREFER_BEST)); /* a shaky node is better than none */
    round_end(&round);
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_func("/ha/core/flap/three-times", test_three_times);
    g_test_add_func("/ha/core/flap/slowly", test_slowly);
    g_test_add_func("/ha/core/flap/not-counted", test_not_counted);
    g_test_add_func("/ha/core/flap/placement", test_placement);
    return g_test_run();
}
