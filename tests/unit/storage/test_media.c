#include <string.h>
#include "storage/core/media.h"

#define ROW(node, id, mount)                                                                       \
    "\"" node "\":{\"id\":\"" id "\",\"mount\":\"" mount "\",\"marked\":7,\"signed\":true}"
#define UNMARKED(node, mount) "\"" node "\":{\"mount\":\"" mount "\"}"
#define ADDED(rows) "s {\"added\":true,\"nodes\":{" rows "}}\n"
#define OLD(rows) "s {\"nodes\":{" rows "}}\n"

/* Node "a" judges. */
/* clang-format off */
static const struct {
    const char *name, *text;
    MediumFacts facts;
    MediumVerdict verdict;
} cases[] = {
    { "its own medium",            ADDED(ROW("a", "1", "/mnt/d")), { "1", 7, "/mnt/d" }, MEDIUM_EXPECTED },
    { "not mounted",               ADDED(ROW("a", "1", "/mnt/d")), { "", 0, "/" }, MEDIUM_UNMOUNTED },
    { "strays prove nothing",      ADDED(ROW("a", "1", "/mnt/d")), { "", 0, "/", .has_volumes = true }, MEDIUM_UNMOUNTED },
    { "an old copy beneath",       ADDED(ROW("a", "1", "/mnt/d")), { "1", 3, "/" }, MEDIUM_UNMOUNTED },
    { "a bind mount has ended",    ADDED(ROW("a", "1", "/mnt/d")), { "1", 7, "/" }, MEDIUM_EXPECTED },
    { "copied to a new disk",      ADDED(ROW("a", "1", "/mnt/d")), { "1", 9, "/mnt/d" }, MEDIUM_EXPECTED },
    { "the old disk returns",      ADDED(ROW("a", "1", "/mnt/d")), { "1", 3, "/mnt/d" }, MEDIUM_OTHER },
    { "a swapped disk",            ADDED(ROW("a", "1", "/mnt/d")), { "2", 7, "/mnt/d" }, MEDIUM_OTHER },
    { "a similar name",            ADDED(ROW("a", "1", "/mnt/dd")), { "", 0, "/mnt/d" }, MEDIUM_OTHER },
    { "an erased directory",       ADDED(ROW("a", "1", "/")), { "", 0, "/" }, MEDIUM_OTHER },
    { "/run after a boot",         ADDED(ROW("a", "1", "/run")), { "", 0, "/run" }, MEDIUM_NEW },
    { "a mount hides volumes",     ADDED(ROW("a", "1", "/")), { "", 0, "/mnt/d" }, MEDIUM_OTHER },
    { "a mount hides nothing",     ADDED(ROW("a", "1", "/")), { "", 0, "/mnt/d", .left_empty = true }, MEDIUM_NEW },
    { "a peer adopted the share",  ADDED(ROW("a", "1", "/mnt/d") "," ROW("b", "2", "/mnt/d")), { "2", 7, "/mnt/d", .is_shared = true }, MEDIUM_NEW },
    { "a peer's local disk",       ADDED(ROW("a", "1", "/mnt/d") "," ROW("b", "2", "/mnt/d")), { "2", 7, "/mnt/d" }, MEDIUM_OTHER },
    { "read-only",                 ADDED(UNMARKED("a", "/mnt/d")), { "", 0, "/mnt/d" }, MEDIUM_NEW },
    { "read-only, not mounted",    ADDED(UNMARKED("a", "/mnt/d")), { "", 0, "/" }, MEDIUM_UNMOUNTED },
    { "joins, plain directory",    ADDED(ROW("b", "1", "/")), { "", 0, "/" }, MEDIUM_NEW },
    { "joins, peer has own /var",  ADDED(ROW("b", "1", "/var")), { "", 0, "/" }, MEDIUM_NEW },
    { "joins, lacks the mount",    ADDED(ROW("b", "1", "/mnt/d")), { "", 0, "/", .was_used = true }, MEDIUM_UNMOUNTED },
    { "while a peer adds it",      ADDED(UNMARKED("b", "/mnt/d")), { "", 0, "/" }, MEDIUM_UNMOUNTED },
    { "joins with its own disk",   ADDED(ROW("b", "1", "/mnt/d")), { "", 0, "/mnt/d" }, MEDIUM_NEW },
    { "is the share's server",     ADDED(ROW("b", "1", "/mnt/d")), { "1", 7, "/", .is_shared = true }, MEDIUM_NEW },
    { "lacks the share",           ADDED(ROW("b", "1", "/")), { "", 0, "/", .is_shared = true }, MEDIUM_NOT_SHARED },
    { "upgrade, mounted",          "", { "", 0, "/mnt/d" }, MEDIUM_NEW },
    { "upgrade, volumes",          OLD(ROW("b", "1", "/mnt/d")), { "", 0, "/", .has_volumes = true, .is_shared = true }, MEDIUM_NEW },
    { "upgrade, local",            "", { "", 0, "/", .is_default_dir = true }, MEDIUM_NEW },
    { "upgrade, empty",            "", { "", 0, "/" }, MEDIUM_UNPROVEN },
    { "upgrade, used and empty",   OLD(ROW("b", "1", "/mnt/d")), { "", 0, "/", .was_used = true }, MEDIUM_UNPROVEN },
    { "joins an upgraded cluster", OLD(ROW("b", "1", "/mnt/d")), { "", 0, "/" }, MEDIUM_UNMOUNTED },
    { "a damaged line",            "s {\"nodes\":\ns\n", { "1", 7, "/" }, MEDIUM_NEW },
};
/* clang-format on */

static void
test_verdicts(void)
{
    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_autoptr(JsonObject) entry = storage_media_entry(cases[i].text, "s");

        g_test_message("%s", cases[i].name);
        g_assert_cmpstr(medium_verdict_name(storage_media_judge(entry, "a", &cases[i].facts)), ==,
                        medium_verdict_name(cases[i].verdict));
    }
}

static void
test_pairs(void)
{
    /* clang-format off */
    g_autoptr(JsonObject) entry = storage_media_entry(
        ADDED(ROW("a", "1", "/") "," ROW("b", "1", "/") "," ROW("c", "2", "/") "," UNMARKED("d", "/") ","
              "\"copy\":{\"id\":\"1\",\"marked\":8,\"signed\":true},"
              "\"clone\":{\"id\":\"1\",\"signed\":true,\"lacks\":[\"a\"]},\"reader\":{\"id\":\"1\"}"), "s");
    static const struct {
        const char *node;
        bool is_same, differs;
    } pairs[] = { { "b", true, false }, { "c", false, true }, { "clone", false, true },
                  { "copy", false, false }, { "d", false, false }, { "reader", false, false }, { "unknown", false, false } };
    /* clang-format on */

    for (size_t i = 0; i < G_N_ELEMENTS(pairs); i++) {
        g_test_message("%s", pairs[i].node);
        g_assert_cmpint(storage_media_are_same(entry, "a", pairs[i].node), ==, pairs[i].is_same);
        g_assert_cmpint(storage_media_are_same(entry, pairs[i].node, "a"), ==, pairs[i].is_same);
        g_assert_cmpint(storage_media_differ(entry, "a", pairs[i].node), ==, pairs[i].differs);
        g_assert_cmpint(storage_media_differ(entry, pairs[i].node, "a"), ==, pairs[i].differs);
    }
}

static bool
has_row(const char *text, const char *id, const char *node)
{
    g_autoptr(JsonObject) entry = storage_media_entry(text, id);

    return storage_media_row(entry, node) != nullptr;
}

static MediumVerdict
judge_pool(const char *text, MediumFacts facts)
{
    g_autoptr(JsonObject) entry = storage_media_entry(text, "s");

    return storage_media_judge_pool(entry, "a", &facts);
}

static void
test_pools(void)
{
    const char *both = ADDED(ROW("a", "1", "") "," ROW("b", "2", ""));

    g_assert_cmpint(judge_pool("", (MediumFacts){ "1", .has_volumes = true }), ==, MEDIUM_NEW);
    g_assert_cmpint(judge_pool(both, (MediumFacts){ "1" }), ==, MEDIUM_EXPECTED);
    g_assert_cmpint(judge_pool(both, (MediumFacts){ "3" }), ==, MEDIUM_NEW);
    g_assert_cmpint(judge_pool(both, (MediumFacts){ "2", .has_volumes = true }), ==, MEDIUM_OTHER);
    g_assert_cmpint(judge_pool(both, (MediumFacts){ "2", .has_volumes = true, .is_shared = true }),
                    ==, MEDIUM_NEW);
    g_assert_cmpint(judge_pool(both, (MediumFacts){ "3", .has_volumes = true, .is_shared = true }),
                    ==, MEDIUM_OTHER);
}

static void
test_changes(void)
{
    g_autoptr(JsonObject) row = q_json_with_string("mount", "/");
    g_autofree char *both = storage_media_with_row(ADDED(ROW("a", "1", "/mnt/d")), "s2", "a", row);
    g_autofree char *replaced = storage_media_without_node(both, "a", true);
    g_autofree char *joined = storage_media_without_node(both, "a", false);
    g_autofree char *removed = storage_media_with(both, "s", nullptr);

    g_assert_true(has_row(both, "s", "a") && has_row(both, "s2", "a"));
    g_assert_true(has_row(replaced, "s", "a") && !has_row(replaced, "s2", "a"));
    g_assert_true(!has_row(joined, "s", "a") && !has_row(joined, "s2", "a"));
    g_assert_true(!has_row(removed, "s", "a") && has_row(removed, "s2", "a"));
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, nullptr);
    g_test_add_func("/storage/media/verdicts", test_verdicts);
    g_test_add_func("/storage/media/pairs", test_pairs);
    g_test_add_func("/storage/media/pools", test_pools);
    g_test_add_func("/storage/media/changes", test_changes);
    return g_test_run();
}
