#include <string.h>
#include "storage/core/chain.h"

/* A character a snapshot: digits are points, and 'A' is another one with the name of 'a'. From 'x'
 * on they are foreign. */
static GPtrArray *
chain_of(const char *text)
{
    g_autoptr(GPtrArray) chain = storage_snapshots_new();

    for (const char *at = text; *at != '\0'; at++) {
        StorageSnapshot *snapshot = g_new0(StorageSnapshot, 1);

        snapshot->name =
            g_ascii_isdigit(*at) ? storage_point_name("100-0", *at) : g_ascii_strdown(at, 1);
        snapshot->id = *at != '?' ? g_strndup(at, 1) : NULL;
        snapshot->is_foreign = g_ascii_tolower(*at) >= 'x';
        g_ptr_array_add(chain, snapshot);
    }
    g_autoptr(JsonArray) rows = chain_json(chain);
    return chain_parse(rows, NULL);
}

static void
test_base(void)
{
    /* clang-format off */
    static const struct { const char *source, *target; int base; const char *why; } cases[] = {
        { "?1",   "?",   -1, "without an id nothing is proven" },
        { "A2",   "a1",  -1, "a name was given again" },
        { "ab12", "a1",   0, "a snapshot of the guest is missing in between" },
        { "a123", "a2",   2, "a point is missing in between" },
        { "a2",   "ab1",  0, "rolled back" },
        { "13",   "12",   0, "the target is ahead" },
        { "12",   "a1",   0, "a snapshot was deleted" },
        { "1a2",  "1",    0, "one was taken" },
        { "xa1",  "a1",   2, "a tool has pruned its snapshot on the target" },
        { "x12",  "X1y",  1, "tools on both nodes use the same names" },
        { "xy1",  "x",    0, "a first transfer was interrupted" },
        { "a1",   "",    -1, "the first run" },
    };
    /* clang-format on */

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_autoptr(GPtrArray) source = chain_of(cases[i].source);
        g_autoptr(GPtrArray) target = chain_of(cases[i].target);

        g_test_message("%s", cases[i].why);
        g_assert_cmpint(chain_base(source, target), ==, cases[i].base);
    }
}

static void
test_refused(void)
{
    static const char *const cases[] = { "[1]", "[{}]", "[{\"name\":\"../a\"}]",
                                         "[{\"name\":\"a%b\"}]" };

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_autoptr(JsonNode) rows = q_json_parse(cases[i], -1, NULL);
        g_autoptr(GError) error = NULL;

        g_assert_null(chain_parse(json_node_get_array(rows), &error));
        g_assert_error(error, Q_ERROR, Q_ERROR_INVALID);
    }
}

/* A twin is a base for blocks in both directions, but never for a stream. */
static void
test_twins(void)
{
    g_autoptr(GPtrArray) original = chain_of("ab"), taken = chain_of("AB");

    g_assert_cmpint(chain_twin_base(original, taken), ==, -1);
    ((StorageSnapshot *)taken->pdata[0])->twin = g_strdup("a");
    g_autoptr(JsonArray) rows = chain_json(taken);
    g_autoptr(GPtrArray) received = chain_parse(rows, NULL);
    g_assert_cmpint(chain_twin_base(original, received), ==, 0);
    g_assert_cmpint(chain_twin_base(received, original), ==, 0);
    g_assert_cmpint(chain_base(original, received), ==, -1);
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_func("/storage/chain/base", test_base);
    g_test_add_func("/storage/chain/refused", test_refused);
    g_test_add_func("/storage/chain/twins", test_twins);
    return g_test_run();
}
