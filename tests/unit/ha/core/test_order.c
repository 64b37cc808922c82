#include <string.h>
#include "cluster.h"
#include "ha/core/model/order.h"

static const char *
before(HaWorld *world, const char *sid, int64_t waited_s)
{
    const HaConfig *config =
        ha_order_before(world, world->status, cluster_config(world, sid), waited_s);
    return config != NULL ? config->sid : NULL;
}

/* As after a loss of power: the guest's record is of an earlier boot. */
static void
take_down(HaWorld *world, const char *sid)
{
    HaRun *run = cluster_config(world, sid)->run;

    g_free(run->boot);
    run->boot = g_strdup("boot before");
}

static void
test_depends(void)
{
    g_autoptr(HaWorld) world = cluster_new(3, 4);

    cluster_config(world, "vm:103")->depends = g_strsplit("vm:100,vm:101", ",", -1);
    g_assert_null(before(world, "vm:103", 0));
    take_down(world, "vm:101");
    g_assert_cmpstr(before(world, "vm:103", 0), ==, "vm:101");
    g_assert_cmpstr(before(world, "vm:103", HA_DEPENDS_WAIT_S - 1), ==, "vm:101");
    g_assert_null(before(world, "vm:103", HA_DEPENDS_WAIT_S));
    g_assert_null(before(world, "vm:102", 0)); /* depends on nothing */

    /* Nobody waits for what will not come. */
    cluster_service(world, "vm:101")->state = HA_STATE_ERROR;
    g_assert_null(before(world, "vm:103", 0));
    cluster_service(world, "vm:101")->state = HA_STATE_RECOVERY;
    g_assert_cmpstr(before(world, "vm:103", 0), ==, "vm:101");
    cluster_config(world, "vm:101")->state = HA_REQUEST_STOPPED;
    g_assert_null(before(world, "vm:103", 0));
}

static void
test_up(void)
{
    g_autoptr(HaWorld) world = cluster_new(3, 2);
    HaConfig *config = cluster_config(world, "vm:101");
    HaLrmStatus *lrm = g_hash_table_lookup(world->lrm, "node2");

    g_assert_true(ha_order_is_up(world, config));
    config->probe = ha_probe_parse("agent", NULL);
    g_assert_false(ha_order_is_up(world, config)); /* runs, and has not answered */
    ha_lrm_status_set_ready(lrm, "vm:101");
    g_assert_true(ha_order_is_up(world, config));
    cluster_node(world, "node2")->online = false;
    g_assert_false(ha_order_is_up(world, config));
    cluster_node(world, "node2")->online = true;
    g_clear_pointer(&config->run, ha_run_free);
    g_assert_false(ha_order_is_up(world, config));
}

static void
test_startup(void)
{
    g_autoptr(HaWorld) world = cluster_new(3, 4);

    cluster_config(world, "vm:100")->order = 3;
    cluster_config(world, "vm:101")->order = 1;
    cluster_config(world, "vm:102")->order = 1;
    take_down(world, "vm:101");
    g_assert_cmpstr(before(world, "vm:100", 0), ==, "vm:101");
    g_assert_null(before(world, "vm:100", HA_ORDER_WAIT_S));
    g_assert_null(before(world, "vm:102", 0)); /* the same number waits for nobody */
    g_assert_null(before(world, "vm:103", 0)); /* no number, no waiting */
}

static void
test_loops(void)
{
    g_autoptr(HaWorld) world = cluster_new(3, 3);
    g_auto(GStrv) on_first = g_strsplit("vm:100", ",", -1);
    g_auto(GStrv) on_last = g_strsplit("vm:102", ",", -1);
    g_autoptr(GError) error = NULL;

    cluster_config(world, "vm:101")->depends = g_strdupv(on_first);
    cluster_config(world, "vm:102")->depends = g_strsplit("vm:101", ",", -1);
    g_assert_true(ha_order_check_depends(world->configs, "vm:102", on_first, NULL));
    g_assert_false(ha_order_check_depends(world->configs, "vm:100", on_last, &error));
    g_assert_error(error, Q_ERROR, Q_ERROR_INVALID);
    g_assert_nonnull(strstr(error->message, "vm:102"));
    g_assert_false(ha_order_check_depends(world->configs, "vm:100", on_first, NULL)); /* itself */
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_func("/ha/core/order/depends", test_depends);
    g_test_add_func("/ha/core/order/up", test_up);
    g_test_add_func("/ha/core/order/startup", test_startup);
    g_test_add_func("/ha/core/order/loops", test_loops);
    return g_test_run();
}
