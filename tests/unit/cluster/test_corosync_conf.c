#include "cluster/corosync_conf.h"
#include <string.h>

static char *
golden(const char *name)
{
    g_autofree char *path =
        g_build_filename(g_getenv("QUORATE_SOURCE"), "tests/unit/cluster/golden", name, NULL);
    g_autoptr(GError) error = NULL;
    char *text = NULL;

    g_file_get_contents(path, &text, NULL, &error);
    g_assert_no_error(error);
    return text;
}

static void
is_golden(const CorosyncConf *conf, const char *name)
{
    g_autofree char *expected = golden(name), *text = corosync_conf_text(conf);

    g_assert_cmpstr(text, ==, expected);
}

static CorosyncConf *
parse(const char *text)
{
    g_autoptr(GError) error = NULL;
    CorosyncConf *conf = corosync_conf_parse(text, &error);

    g_assert_no_error(error);
    return conf;
}

static void
add(CorosyncConf *conf, const CorosyncNode *node)
{
    g_autoptr(GError) error = NULL;

    corosync_conf_add_node(conf, node, NULL, &error);
    g_assert_no_error(error);
    corosync_conf_bump(conf);
    (void)corosync_conf_check(conf, NULL, &error);
    g_assert_no_error(error);
}

static void
test_create(void)
{
    char addr[] = "10.0.0.1";
    CorosyncLink links[COROSYNC_LINKS] = { { .addr = addr } };
    CorosyncConfNew options = {
        .cluster_name = "lab", .node = "n1", .votes = 1, .token_coefficient = 125, .links = links
    };
    g_autoptr(CorosyncConf) one = corosync_conf_new(&options);
    is_golden(one, "one.conf");

    options.token_ms = 1000;
    options.token_coefficient = 0;
    g_autoptr(CorosyncConf) three = corosync_conf_new(&options);
    add(three, &(CorosyncNode){ .name = "n3", .addr = { "10.0.0.3" } });
    add(three, &(CorosyncNode){ .name = "n2", .votes = 1, .addr = { "10.0.0.2" } });
    is_golden(three, "three.conf");
}

static void
test_links(void)
{
    g_autoptr(GError) error = NULL;
    CorosyncLink links[COROSYNC_LINKS] = { 0 };
    CorosyncConfNew options = { .cluster_name = "lab-6",
                                .node = "n1",
                                .node_id = 7,
                                .votes = 2,
                                .token_ms = 1000,
                                .links = links };

    g_assert_true(corosync_link_parse("fd00:1::1", &links[0], &error));
    g_assert_true(corosync_link_parse("address=10.1.0.1,priority=20", &links[1], &error));
    g_assert_no_error(error);
    g_autoptr(CorosyncConf) conf = corosync_conf_new(&options);
    add(conf, &(CorosyncNode){ .name = "n2", .votes = 1, .addr = { "fd00:1::2", "10.1.0.2" } });
    is_golden(conf, "links.conf");
    corosync_links_clear(links);

    static const char *const bad[] = {
        "",        ",priority=1", "a,priority=256", "a,priority=x", "a,b",
        "a,mtu=1", "a b",         "a\n}",           "priority="
    };
    for (size_t i = 0; i < G_N_ELEMENTS(bad); i++) {
        g_autoptr(GError) why = NULL;
        g_test_message("'%s'", bad[i]);
        g_assert_false(corosync_link_parse(bad[i], &links[0], &why));
        g_assert_error(why, Q_ERROR, Q_ERROR_INVALID);
        g_assert_null(links[0].addr);
    }
}

/* What we do not know survives; printing what was printed changes nothing. */
static void
test_rewrite(void)
{
    static const char *const names[] = { "one.conf", "three.conf", "links.conf", "foreign.conf" };
    g_autofree char *text = golden("foreign.in");
    g_autoptr(CorosyncConf) foreign = parse(text);
    g_autoptr(GPtrArray) warnings = NULL;
    g_autoptr(GError) error = NULL;
    CorosyncNode node;

    is_golden(foreign, "foreign.conf");
    g_assert_true(corosync_conf_check(foreign, &warnings, &error));
    g_assert_cmpuint(warnings->len, ==, 0);
    g_assert_true(corosync_conf_node(foreign, "10.1.0.2", &node));
    g_assert_cmpstr(node.name, ==, "b");
    g_assert_cmpuint(node.votes, ==, 1);
    g_assert_cmpint(corosync_conf_version(foreign), ==, 7);
    g_assert_cmpint(corosync_conf_token_ms(foreign), ==, 3000);
    for (size_t i = 0; i < G_N_ELEMENTS(names); i++) {
        g_autofree char *printed = golden(names[i]);
        g_autoptr(CorosyncConf) conf = parse(printed);
        g_autoptr(CorosyncConf) copy = corosync_conf_copy(conf);
        is_golden(copy, names[i]);
    }
}

/* What somebody wrote for the next one stands where it stood after a change, too. */
static void
test_comments(void)
{
    static const char text[] =
        "# ours\ntotem {\n  # raise it with each change\n  config_version: 4\n"
        "  version: 2\n}\n\n# the end\n";
    g_autoptr(CorosyncConf) conf = parse(text);

    corosync_conf_bump(conf);
    g_autoptr(CorosyncConf) copy = corosync_conf_copy(conf);
    g_autofree char *printed = corosync_conf_text(copy);
    g_assert_cmpstr(printed, ==,
                    "# ours\ntotem {\n  # raise it with each change\n  config_version: 5\n"
                    "  version: 2\n}\n\n# the end\n");
}

static void
test_syntax(void)
{
    static const struct {
        const char *text, *why;
    } cases[] = {
        { "}", "corosync.conf, line 1: '}' without a block" },
        { "totem {\n", "corosync.conf: a block is not closed at the end" },
        { "quorum { provider: x }",
          "corosync.conf, line 1: expected 'KEY: VALUE', 'BLOCK {' or '}'" },
        { "a {\nword\n}", "corosync.conf, line 2: expected 'KEY: VALUE', 'BLOCK {' or '}'" },
        { "{\n}", "corosync.conf, line 1: expected 'BLOCK {'" },
        { ": x", "corosync.conf, line 1: expected 'KEY: VALUE', 'BLOCK {' or '}'" },
        { "a{\na{\na{\na{\na{\na{\na{\na{\n", "corosync.conf, line 8: blocks nest too deep" },
        { "\xff", "corosync.conf is not UTF-8 text" },
    };

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_autoptr(GError) error = NULL;
        g_assert_null(corosync_conf_parse(cases[i].text, &error));
        g_assert_error(error, Q_ERROR, Q_ERROR_INVALID);
        g_assert_cmpstr(error->message, ==, cases[i].why);
    }
}

/* Each row spoils links.conf in one place. */
static void
test_check(void)
{
    static const struct {
        const char *from, *to, *why;
    } cases[] = {
        { "version: 2\n", "version: 1\n", "totem: version must be 2" },
        { "config_version: 2", "config_version: 0",
          "totem: config_version must be a number of at least 1" },
        { "config_version: 2", "config_version: -1",
          "totem: config_version must be a number of at least 1" },
        { "cluster_name: lab-6", "x: y", "totem: cluster_name is missing" },
        { "token: 1000", "token: fast", "totem: token 'fast' is not a number from 1" },
        { "corosync_votequorum", "other", "quorum: provider must be corosync_votequorum" },
        { "nodeid: 7", "nodeid: 0", "node 'n1': nodeid must be a number of at least 1" },
        { "nodeid: 7", "nodeid: 1", "nodes 'n1' and 'n2' have the same nodeid 1" },
        { "name: n2", "name: n1", "node 'n1' is listed twice" },
        { "name: n2", "name: n_2", "nodelist: 'n_2' is not a valid node name" },
        { "quorum_votes: 2", "quorum_votes: many",
          "node 'n1': quorum_votes 'many' is not a number" },
        { "    ring1_addr: 10.1.0.2\n", "",
          "link 1: node 'n2' has no address on it, but node 'n1' has one" },
        { "ring1_addr: 10.1.0.2", "ring1_addr: 10.1.0.1",
          "address '10.1.0.1' is used by nodes 'n1' and 'n2'" },
        { "linknumber: 1", "linknumber: 2",
          "link 1 has addresses but no interface block; link 2 has an interface block but no "
          "addresses" },
        { "linknumber: 1", "linknumber: 8",
          "interface: linknumber '8' is not 0..7; "
          "link 1 has addresses but no interface block" },
        { "priority: 20", "priority: 300", "interface: knet_link_priority '300' is not 0..255" },
    };
    g_autofree char *good = golden("links.conf");

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_autoptr(GError) error = NULL;
        g_autofree char *why = g_strconcat("invalid corosync.conf: ", cases[i].why, NULL);
        const char *at = strstr(good, cases[i].from);
        g_assert_nonnull(at);
        /* "version: 2" is also the end of config_version's line: take the last. */
        if (g_str_has_prefix(cases[i].from, "version"))
            at = g_strrstr(good, cases[i].from);
        g_autofree char *head = g_strndup(good, at - good);
        g_autofree char *bad = g_strconcat(head, cases[i].to, at + strlen(cases[i].from), NULL);
        g_autoptr(CorosyncConf) conf = parse(bad);
        g_assert_false(corosync_conf_check(conf, NULL, &error));
        g_assert_error(error, Q_ERROR, Q_ERROR_INVALID);
        g_assert_cmpstr(error->message, ==, why);
    }
}

/* As the API says it: a name for each complaint. */
static void
test_check_present(void)
{
    static const char *const blamed[] = {
        "error0",   "quorum: provider must be corosync_votequorum",
        "error1",   "node 'a': nodeid must be a number of at least 1",
        "warning0", "cluster traffic is not encrypted (totem: secauth)",
    };
    g_autoptr(CorosyncConf) bad = parse("totem {\n  version: 2\n  cluster_name: c\n"
                                        "  config_version: 1\n}\nnodelist {\n  node {\n"
                                        "    name: a\n    ring0_addr: 10.0.0.1\n  }\n}\n");
    g_autofree char *text = golden("links.conf");
    g_autoptr(CorosyncConf) good = parse(text);
    g_autoptr(GError) error = NULL;

    g_assert_true(corosync_conf_check_present(good, &error));
    g_assert_no_error(error);
    g_assert_false(corosync_conf_check_present(bad, &error));
    g_assert_error(error, Q_ERROR, Q_ERROR_IO);
    g_assert_cmpstr(error->message, ==, "invalid corosync.conf");
    const GPtrArray *blames = q_error_blames(error);
    for (guint i = 0; i < blames->len && i < G_N_ELEMENTS(blamed); i++)
        g_assert_cmpstr(blames->pdata[i], ==, blamed[i]);
    g_assert_cmpuint(blames->len, ==, G_N_ELEMENTS(blamed));
}

static void
test_change(void)
{
    g_autofree char *three = golden("three.conf"), *one = golden("one.conf");
    g_autoptr(CorosyncConf) conf = parse(three), fresh = NULL;
    g_autoptr(GError) error = NULL;

    corosync_conf_set_votes(conf, "n3", 1);
    g_autofree char *same = corosync_conf_text(conf);
    g_assert_false(corosync_conf_check_change(three, same, "n1", NULL, &error));
    g_assert_cmpstr(error->message, ==,
                    "corosync.conf: config_version 3 is not higher than the current 3");
    g_clear_error(&error);

    corosync_conf_bump(conf);
    g_autofree char *next = corosync_conf_text(conf);
    g_assert_true(corosync_conf_check_change(three, next, "n1", &fresh, &error));
    g_assert_cmpint(corosync_conf_version(fresh), ==, 4);
    g_assert_true(corosync_conf_check_change(NULL, one, NULL, NULL, &error));
    g_assert_true(corosync_conf_check_change("broken {", next, "n1", NULL, &error));
    g_assert_no_error(error);
    g_assert_false(corosync_conf_check_change(three, next, "n4", NULL, &error));
    g_assert_cmpstr(error->message, ==, "corosync.conf: this node, 'n4', is not listed");
    g_clear_error(&error);
    g_autofree char *marked = g_strconcat("\xef\xbb\xbf", next, NULL);
    g_assert_false(corosync_conf_check_change(three, marked, "n1", NULL, &error));
    g_assert_nonnull(strstr(error->message, "line 1: only ASCII is allowed outside of comments"));
    g_clear_error(&error);

    corosync_conf_remove_node(conf, "n3");
    corosync_conf_bump(conf);
    g_assert_true(corosync_conf_add_node(
        conf, &(CorosyncNode){ .name = "n4", .id = 2, .addr = { "10.0.0.4" } }, NULL, &error));
    g_autofree char *swapped = corosync_conf_text(conf);
    g_assert_false(corosync_conf_check_change(next, swapped, "n1", NULL, &error));
    g_assert_error(error, Q_ERROR, Q_ERROR_INVALID);
    g_clear_error(&error);
    g_assert_true(corosync_conf_check_missed(three, swapped, "n1", &error));
    add(conf, &(CorosyncNode){ .name = "n3", .id = 5, .addr = { "10.0.0.5" } });
    g_autofree char *readded = corosync_conf_text(conf);
    g_assert_true(corosync_conf_check_missed(three, readded, "n1", &error));
    g_assert_false(corosync_conf_check_missed(three, readded, "n3", NULL));

    corosync_conf_set(conf, "totem", "cluster_name", "other");
    g_autofree char *renamed = corosync_conf_text(conf);
    g_assert_false(corosync_conf_check_missed(next, renamed, "n1", NULL));
    g_assert_false(corosync_conf_check_change(next, renamed, "n1", NULL, &error));
    g_assert_cmpstr(error->message, ==,
                    "corosync.conf: cluster_name cannot change from 'lab' to 'other'");
}

static void
test_add(void)
{
    static const struct {
        CorosyncNode node;
        const char *fallback;
        const char *why; /* NULL: taken */
    } cases[] = {
        { { .name = "n4", .addr = { "10.0.0.2" } },
          NULL,
          "corosync: address '10.0.0.2' already used on link ring0_addr by node 'n2'" },
        { { .name = "n4", .addr = { "10.0.0.4", "10.1.0.4" } },
          NULL,
          "corosync: link 1 specified for new node doesn't exist in cluster config" },
        { { .name = "n4", .addr = { [1] = "10.1.0.4" } },
          NULL,
          "corosync: link 0 exists in cluster config but wasn't specified for new node" },
        { { .name = "n2", .addr = { "10.0.0.2" } }, NULL, "can't add existing node 'n2'" },
        { { .name = "n4", .id = 3 }, "10.0.0.4", "nodeid 3 is already used by node 'n2'" },
        { { .name = "n4" }, "10.0.0.4", NULL },
        { { .name = "n4" }, NULL, "no links given: one of 'link0' and 'new_node_ip' is needed" },
    };
    g_autofree char *three = golden("three.conf"), *links = golden("links.conf");

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_autoptr(CorosyncConf) conf = parse(three);
        g_autoptr(GError) error = NULL;
        bool taken = corosync_conf_add_node(conf, &cases[i].node, cases[i].fallback, &error);
        g_assert_cmpstr(error != NULL ? error->message : NULL, ==, cases[i].why);
        g_assert_cmpint(taken, ==, cases[i].why == NULL);
    }

    g_autoptr(CorosyncConf) conf = parse(links);
    g_autoptr(GError) error = NULL;
    g_assert_false(
        corosync_conf_add_node(conf, &(CorosyncNode){ .name = "n3" }, "10.0.0.3", &error));
    g_assert_true(
        g_str_has_prefix(error->message, "no links given but multiple links found on other nodes"));
}

static void
test_lowest_free_id(void)
{
    g_autofree char *three = golden("three.conf");
    g_autoptr(CorosyncConf) conf = parse(three);
    CorosyncNode node;

    add(conf, &(CorosyncNode){ .name = "a4", .addr = { "10.0.0.4" } });
    g_assert_true(corosync_conf_node(conf, "a4", &node));
    g_assert_cmpuint(node.id, ==, 4);
    g_assert_true(corosync_conf_remove_node(conf, "n3"));
    g_assert_false(corosync_conf_remove_node(conf, "n3"));
    add(conf, &(CorosyncNode){ .name = "a5", .addr = { "10.0.0.5" } });
    g_assert_true(corosync_conf_node(conf, "a5", &node));
    g_assert_cmpuint(node.id, ==, 2);
}

static void
test_names(void)
{
    g_assert_true(corosync_node_name_ok("Node-1"));
    g_assert_true(corosync_cluster_name_ok("123456789012345"));
    g_assert_false(corosync_cluster_name_ok("1234567890123456"));
    static const char *const bad[] = { "", "-a", "a-", "a.b", "a_b", "a b", "ä" };
    for (size_t i = 0; i < G_N_ELEMENTS(bad); i++)
        g_assert_false(corosync_node_name_ok(bad[i]));
}

static char *
conf_with(const char *address, const char *totem)
{
    return g_strdup_printf("nodelist {\nnode {\nname: a\nnodeid: 1\nring0_addr: %s\n}\n}\n"
                           "quorum {\nprovider: corosync_votequorum\n}\ntotem {\nversion: 2\n"
                           "cluster_name: c\nconfig_version: 1\nsecauth: on\n%s\n}\n",
                           address, totem);
}

static void
test_restart_advice(void)
{
    g_autofree char *old = conf_with("10.0.0.1", ""), *moved = conf_with("10.0.0.2", "");
    g_autofree char *token = conf_with("10.0.0.1", "token: 2000");
    g_autofree char *advice = corosync_conf_restart_advice(old, moved);

    g_assert_nonnull(strstr(advice, "link 0 of node 'a' (10.0.0.1 to 10.0.0.2)"));
    g_assert_null(corosync_conf_restart_advice(old, token));
}

static void
test_link_mode(void)
{
    static const struct {
        const char *totem;
        int priority;
        const char *mode;
    } second_links[] = {
        { "", 0, "active" },
        { "link_mode: passive", 0, "active" },
        { "link_mode: active", 5, "passive" },
        { "interface {\nlinknumber: 0\nknet_link_priority: 5\n}", 0, "passive" },
    };
    g_autoptr(GHashTable) addresses = g_hash_table_new(g_str_hash, g_str_equal);

    for (size_t i = 0; i < G_N_ELEMENTS(second_links); i++) {
        g_autofree char *text = conf_with("10.0.0.1", second_links[i].totem);
        g_autoptr(CorosyncConf) conf = parse(text);

        g_test_message("case %zu", i);
        g_hash_table_insert(addresses, (gpointer) "a", (gpointer) "10.0.1.1");
        corosync_conf_add_link(conf, 1, second_links[i].priority, addresses);
        g_assert_cmpstr(corosync_conf_link_mode(conf), ==, second_links[i].mode);
        corosync_conf_set(conf, "totem", "link_mode", "rr");
        g_hash_table_insert(addresses, (gpointer) "a", (gpointer) "10.0.2.1");
        corosync_conf_add_link(conf, 2, 0, addresses);
        g_assert_cmpstr(corosync_conf_link_mode(conf), ==, "rr");
    }
}

static void
test_link_mode_edited(void)
{
    g_autofree char *old = conf_with("10.0.0.1", "");
    g_autofree char *typo = conf_with("10.0.0.1", "link_mode: activ");
    g_autofree char *active = conf_with(
        "10.0.0.1", "link_mode: active\ninterface {\nlinknumber: 0\nknet_link_priority: 5\n}");
    g_autofree char *advice = corosync_conf_restart_advice(old, active);
    g_autoptr(CorosyncConf) conf = parse(active);
    g_autoptr(GPtrArray) warnings = NULL;

    g_assert_false(corosync_conf_check_change(NULL, typo, NULL, NULL, NULL));
    g_assert_nonnull(strstr(advice, "'link_mode'"));
    g_assert_true(corosync_conf_check(conf, &warnings, NULL));
    g_assert_cmpuint(warnings->len, ==, 1);
    g_assert_nonnull(strstr(warnings->pdata[0], "knet_link_priority has no effect"));
}

static void
test_misspelt(void)
{
    g_autofree char *remark = conf_with("10.0.0.1 # old", "");
    g_autofree char *capital = conf_with("10.0.0.1", "Token: 2000");
    g_autoptr(CorosyncConf) conf = corosync_conf_parse(capital, NULL);
    g_autoptr(GPtrArray) warnings = NULL;

    g_assert_false(corosync_conf_check_change(NULL, remark, NULL, NULL, NULL));
    g_assert_true(corosync_conf_check(conf, &warnings, NULL));
    g_assert_cmpuint(warnings->len, ==, 1);
    g_assert_nonnull(strstr(warnings->pdata[0], "'Token' has no effect"));
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_func("/cluster/corosync_conf/create", test_create);
    g_test_add_func("/cluster/corosync_conf/links", test_links);
    g_test_add_func("/cluster/corosync_conf/rewrite", test_rewrite);
    g_test_add_func("/cluster/corosync_conf/comments", test_comments);
    g_test_add_func("/cluster/corosync_conf/syntax", test_syntax);
    g_test_add_func("/cluster/corosync_conf/check", test_check);
    g_test_add_func("/cluster/corosync_conf/check-present", test_check_present);
    g_test_add_func("/cluster/corosync_conf/change", test_change);
    g_test_add_func("/cluster/corosync_conf/add", test_add);
    g_test_add_func("/cluster/corosync_conf/lowest-free-id", test_lowest_free_id);
    g_test_add_func("/cluster/corosync_conf/names", test_names);
    g_test_add_func("/cluster/corosync_conf/restart-advice", test_restart_advice);
    g_test_add_func("/cluster/corosync_conf/misspelt", test_misspelt);
    g_test_add_func("/cluster/corosync_conf/link-mode", test_link_mode);
    g_test_add_func("/cluster/corosync_conf/link-mode-edited", test_link_mode_edited);
    return g_test_run();
}
