#include "base/round_trip.h"
#include <string.h>

static void
test_lines(void)
{
    static const struct {
        const char *line, *cause; /* cause NULL: accepted */
    } cases[] = {
        { "", NULL },
        { "key: caf\xc3\xa9\tx", NULL },
        { "a\nb", "line break" },
        { "a\r", "line break" },
        { "a ", "ends with a space" },
        { "a\xe2\x80\x8bz", "U+200B" },
        { "a\xe2\x80\xa8z", "U+2028" },
        { "a\xe4", "not UTF-8" },
    };

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_autoptr(GError) error = NULL;

        g_test_message("case %zu", i);
        g_assert_true(q_line_round_trips("key", cases[i].line, &error) == (cases[i].cause == NULL));
        g_assert_true(cases[i].cause == NULL || strstr(error->message, cases[i].cause) != NULL);
    }
}

static void
test_secret_is_not_quoted(void)
{
    g_autoptr(GError) error = NULL;

    q_round_trip_refuse(&error, "password", "hunter2\n");
    g_assert_cmpstr(error->message, ==, "cannot store 'password': it contains a line break");
}

static void
test_sections(void)
{
    static const char *const refused[] = { "a\n\tpath /", "a\n\ndir: forged", "a\n", " a\n\tb ",
                                           "a\xef\xbb\xbfz" };

    for (size_t i = 0; i < G_N_ELEMENTS(refused); i++) {
        g_autoptr(QSectionConfig) config =
            q_section_config_parse("dir: one\n\tpath /a\n\ndir: two\n");
        g_autoptr(GError) error = NULL;

        g_test_message("case %zu", i);
        q_section_set(q_section_config_find(config, "one"), "comment", refused[i]);
        g_assert_null(q_section_config_checked_text(config, &error));
        g_assert_true(g_str_has_prefix(error->message, "cannot store 'comment': "));
    }
    g_autoptr(QSectionConfig) config = q_section_config_parse(NULL);
    q_section_config_add(config, "dir", "two words", NULL);
    g_assert_null(q_section_config_checked_text(config, NULL));
}

static void
test_comments_come_back_unchanged(void)
{
    static const char *const comments[] = {
        " a", "a ", " ", "a\t", "\"a\"", "\"a\" ", "a # b ", "\U0001F469\u200D\U0001F4BB",
    };

    for (size_t i = 0; i < G_N_ELEMENTS(comments); i++) {
        g_autoptr(QSectionConfig) config = q_section_config_parse("vm: 100\n");

        g_test_message("case %zu", i);
        q_section_set(q_section_config_find(config, "100"), "comment", comments[i]);
        g_autofree char *text = q_section_config_checked_text(config, NULL);
        g_assert_nonnull(text);
        g_autoptr(QSectionConfig) read = q_section_config_parse(text);
        g_assert_cmpstr(q_section_get(q_section_config_find(read, "100"), "comment", NULL), ==,
                        comments[i]);
    }
}

static void
test_outer_space_of_a_path_is_refused(void)
{
    g_autoptr(QSectionConfig) config = q_section_config_parse("dir: one\n");

    q_section_set(q_section_config_find(config, "one"), "path", "/etc ");
    g_assert_null(q_section_config_checked_text(config, NULL));
}

/* Whatever a person has written, setting a key, adding a section and removing one must still work.
 */
static void
test_odd_files_do_not_block(void)
{
    static const char *const lines[] = {
        "dir: a",
        "dir: b",
        "DIR:c",
        "#dir: d",
        " dir: e",
        "dir a",
        "dir: f g",
        "",
        "",
        "\t",
        "# note",
        "\t# note",
        "\tpath /x",
        "\tpath /y",
        "path /z",
        "\tPath: /w",
        "\tpath=/v",
        "\tdisable",
        "\tcomment a\xc2\xa0z\r",
        "???",
        "\t: x",
        "\tcomment = = x",
    };
    g_autoptr(GRand) random = g_rand_new_with_seed(1);

    for (int round = 0; round < 3000; round++) {
        g_autoptr(GString) text = g_string_new(NULL);
        g_autoptr(GError) error = NULL;

        for (int n = g_rand_int_range(random, 1, 9); n > 0; n--) {
            g_string_append_printf(text, "%s\n",
                                   lines[g_rand_int_range(random, 0, G_N_ELEMENTS(lines))]);
        }
        g_autoptr(QSectionConfig) config = q_section_config_parse(text->str);
        QSection *section = q_section_config_find(config, "a");
        if (section != NULL) {
            q_section_set(section, "shared", "1");
        }
        if (round % 2 == 0) {
            q_section_set(q_section_config_add(config, "dir", "new", NULL), "path", "/n");
        }
        q_section_config_remove(config, round % 3 == 0 ? "b" : "none");
        g_autofree char *written = q_section_config_checked_text(config, &error);
        if (written == NULL) {
            g_error("round %d: %s, with this file:\n%s", round, error->message, text->str);
        }
    }
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_func("/round-trip/lines", test_lines);
    g_test_add_func("/round-trip/secret", test_secret_is_not_quoted);
    g_test_add_func("/round-trip/sections", test_sections);
    g_test_add_func("/round-trip/comments", test_comments_come_back_unchanged);
    g_test_add_func("/round-trip/outer-space", test_outer_space_of_a_path_is_refused);
    g_test_add_func("/round-trip/odd-files", test_odd_files_do_not_block);
    return g_test_run();
}
