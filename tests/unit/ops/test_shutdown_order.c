#include "ops/shutdown/core/order.h"

/* @rows: JSON objects, with ' for " */
static GPtrArray *
parse(const char *rows)
{
    g_autofree char *text = g_strdelimit(g_strdup_printf("{'vms':[%s]}", rows), "'", '"');
    g_autoptr(ShutdownReport) report = shutdown_report_parse(text);

    g_assert_nonnull(report);
    return g_ptr_array_ref(report->vms);
}

static int64_t
rank_of(const ShutdownVm *vm)
{
    return vm->rank;
}

static void
test_rank(void)
{
    static const char *const ascending[] = {
        "{'vmid':3,'order':0},{'vmid':2,'order':1},{'vmid':1}",
        "{'vmid':1},{'vmid':2,'depends':[1]},{'vmid':3,'depends':[2,99]}",
        "{'vmid':1,'order':1},{'vmid':2},{'vmid':3,'order':2,'depends':[2]},{'vmid':4,'order':3}",
        "{'vmid':1,'order':1},{'vmid':2,'order':9000000000000000000}",
    };

    for (size_t i = 0; i < G_N_ELEMENTS(ascending); i++) {
        g_autoptr(GPtrArray) vms = parse(ascending[i]);

        g_test_message("%s", ascending[i]);
        shutdown_order_rank(vms);
        for (guint n = 1; n < vms->len; n++) {
            g_assert_cmpint(rank_of(vms->pdata[n - 1]), <, rank_of(vms->pdata[n]));
        }
    }
}

static void
test_dependency_loop(void)
{
    g_autoptr(GPtrArray) vms =
        parse("{'vmid':1,'depends':[2]},{'vmid':2,'depends':[1]},{'vmid':3,'order':1}");

    shutdown_order_rank(vms);
    g_assert_cmpint(shutdown_order_starting_rank(vms), ==, rank_of(vms->pdata[2]));
}

static void
test_reserve(void)
{
    g_autoptr(GPtrArray) vms = parse(
        "{'rank':1,'down':2},{'rank':1,'down':7},{'rank':2,'down':180},{'rank':3,'down':900}");

    g_assert_cmpint(shutdown_order_reserve_ms(vms, 1, 90000), ==, 0);
    g_assert_cmpint(shutdown_order_reserve_ms(vms, 2, 90000), ==, 10000);
    g_assert_cmpint(shutdown_order_reserve_ms(vms, 3, 90000), ==, 40000);
    g_assert_cmpint(shutdown_order_reserve_ms(vms, 4, 9000), ==, 9000);
    g_assert_cmpint(shutdown_order_reserve_ms(vms, 4, -5000), ==, 0);
}

static void
test_many_orders(void)
{
    g_autoptr(GPtrArray) vms = shutdown_vms_new();

    for (int rank = 0; rank <= 20; rank++) {
        g_autofree char *row = g_strdup_printf("{'rank':%d,'down':180}", rank);

        g_ptr_array_extend_and_steal(vms, parse(row));
    }
    g_assert_cmpint(shutdown_order_reserve_ms(vms, 21, 210000), ==, 210000);
    g_assert_cmpint(shutdown_order_reserve_ms(vms, 20, 210000), ==, 140000);
    g_assert_cmpint(shutdown_order_reserve_ms(vms, 1, 210000), ==, 7000);
}

static void
test_turns(void)
{
    g_autoptr(GPtrArray) down = parse(
        "{'rank':1,'state':'running'},{'rank':2,'state':'stopping'},{'rank':3,'state':'stopped'}");
    g_autoptr(GPtrArray) up = parse(
        "{'rank':1,'state':'failed'},{'rank':2,'late':1},{'rank':3,'state':'starting'},{'rank':4}");
    g_autoptr(GPtrArray) none = parse("null,7");

    g_assert_cmpint(shutdown_order_stopping_rank(down), ==, 2);
    g_assert_cmpint(shutdown_order_starting_rank(up), ==, 3);
    g_assert_cmpint(shutdown_order_starting_rank(none), ==, G_MAXINT64);
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_func("/shutdown-order/rank", test_rank);
    g_test_add_func("/shutdown-order/dependency-loop", test_dependency_loop);
    g_test_add_func("/shutdown-order/reserve", test_reserve);
    g_test_add_func("/shutdown-order/many-orders", test_many_orders);
    g_test_add_func("/shutdown-order/turns", test_turns);
    return g_test_run();
}
