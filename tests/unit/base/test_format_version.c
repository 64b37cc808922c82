#include <string.h>
#include "base/error.h"
#include "base/format_version.h"

static void
test_releases(void)
{
    static const struct {
        const char *release;
        int format;
    } cases[] = {
        { "0.1.0", 1 }, { "0.4.0 0123abcd", 4 }, { "0.12.1", 12 }, { "0.4.0+format5", 5 },
        { "", 0 },      { "9.2.0", 0 },          { "0.-3", 0 },    { "0.99999999999.0", 0 },
    };

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_test_message("'%s'", cases[i].release);
        g_assert_cmpint(format_version_of(cases[i].release), ==, cases[i].format);
    }
}

static void
test_nodes(void)
{
    static const struct {
        int version, format;
        const char *refusal;
    } cases[] = {
        { 5, 1, "runs release 0.4.0 or older, and running nodes may differ by only one" },
        { 5, 4, "Upgrade it to 0.5.0" },
        { 5, 5, NULL },
        { 5, 6, NULL },
        { 5, 7, "more than one release ahead" },
        { 6, 5, "cannot take part in a cluster of version 6" },
        { 6, 6, NULL },
        { 6, 7, NULL },
    };

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_autoptr(GError) error = NULL;

        g_test_message("version %d, format %d", cases[i].version, cases[i].format);
        bool fits = format_version_check_node(cases[i].version, "n1", cases[i].format, &error);
        g_assert_cmpint(fits, ==, cases[i].refusal == NULL);
        g_assert_true(fits || strstr(error->message, cases[i].refusal) != NULL);
    }
}

static void
test_mixed_cluster(void)
{
    g_autoptr(ClusterVersion) sent = cluster_version_new(5);
    g_autoptr(GError) error = NULL;

    cluster_version_add(sent, "new", 6);
    cluster_version_add(sent, "old", 5);
    cluster_version_add(sent, "older", 4);
    cluster_version_add(sent, "off", 0);
    g_autoptr(JsonObject) json = cluster_version_json(sent);
    g_autoptr(ClusterVersion) cluster = cluster_version_from_json(json);

    g_assert_true(cluster_version_check(cluster, 5, "x", NULL));
    g_assert_false(cluster_version_check(cluster, 6, "x", &error));
    g_assert_cmpstr(error->message, ==,
                    "x needs cluster version 6, and the cluster has version 5. First upgrade old "
                    "(release 0.5.0), older (release 0.4.0 or older), off (offline). Start an "
                    "offline node, or remove it with 'pvecm delnode'");
    g_autoptr(GPtrArray) refusals = cluster_version_refusals(cluster);
    g_assert_cmpuint(refusals->len, ==, 1);
    g_assert_true(g_str_has_prefix(refusals->pdata[0], "node 'older' "));

    cluster->version = 6; /* an offline node does not undo the raise */
    g_assert_true(cluster_version_check(cluster, 6, "x", NULL));
    g_assert_null(cluster_version_holders(cluster, 6));
    g_assert_false(cluster_version_check_member(cluster, "old", NULL));
    g_assert_true(cluster_version_check_member(cluster, "off", NULL));
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_func("/format-version/releases", test_releases);
    g_test_add_func("/format-version/nodes", test_nodes);
    g_test_add_func("/format-version/mixed-cluster", test_mixed_cluster);
    return g_test_run();
}
