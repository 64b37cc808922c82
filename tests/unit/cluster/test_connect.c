#include <dlfcn.h>
#include <sched.h>
#include "cluster/cpg.h"
#include "cluster/link_flaps.h"
#include "cluster/sight.h"
#include "cluster/votequorum.h"

enum { THREADS = 3, PREEMPTED_US = 20000 };

static gint inside, overlaps, calls;

int32_t qb_hdb_handle_create(void *table, int32_t size, uint64_t *handle);

/* Corosync's libraries call this one in place of libqb's, which must not run twice at a time. */
__attribute__((visibility("default"))) int32_t
qb_hdb_handle_create(void *table, int32_t size, uint64_t *handle)
{
    int32_t (*create)(void *, int32_t, uint64_t *);

    *(void **)&create = dlsym(RTLD_NEXT, "qb_hdb_handle_create");
    g_atomic_int_add(&overlaps, g_atomic_int_add(&inside, 1));
    g_usleep(PREEMPTED_US);
    int32_t result = create(table, size, handle);
    g_atomic_int_add(&inside, -1);
    g_atomic_int_inc(&calls);
    return result;
}

static gpointer
read_maps(gpointer unused)
{
    cluster_running_version();
    g_array_unref(link_peers_read());
    sight_free(sight_take(0));
    return NULL;
}

static void
test_maps(void)
{
    GThread *threads[THREADS];

    for (int i = 0; i < THREADS; i++) {
        threads[i] = g_thread_new("reader", read_maps, NULL);
    }
    for (int i = 0; i < THREADS; i++) {
        g_thread_join(threads[i]);
    }
    g_assert_cmpint(g_atomic_int_exchange(&calls, 0), >=, THREADS * 3);
    g_assert_cmpint(g_atomic_int_exchange(&overlaps, 0), ==, 0);
}

/* The main loop does not run, so each group tries once and no event is delivered. */
static void
test_groups(void)
{
    static const ClusterCpgEvents events = { 0 };
    ClusterCpg *groups[THREADS];

    for (int i = 0; i < THREADS; i++) {
        g_autofree char *name = g_strdup_printf("quorate-test-%d", i);
        groups[i] = cluster_cpg_new(name, &events, NULL);
    }
    while (g_atomic_int_get(&calls) < THREADS) {
        g_usleep(PREEMPTED_US);
    }
    g_assert_cmpint(g_atomic_int_get(&overlaps), ==, 0);
    for (int i = 0; i < THREADS; i++) {
        cluster_cpg_free(groups[i]);
    }
    while (g_main_context_iteration(NULL, FALSE)) {
    }
}

int
main(int argc, char **argv)
{
    /* In a network namespace of its own, the test cannot reach a Corosync of this machine. */
    bool is_isolated = unshare(CLONE_NEWNET) == 0 || unshare(CLONE_NEWUSER | CLONE_NEWNET) == 0;

    g_test_init(&argc, &argv, NULL);
    if (is_isolated) {
        g_test_add_func("/connect/maps", test_maps);
        g_test_add_func("/connect/groups", test_groups);
    }
    return g_test_run();
}
