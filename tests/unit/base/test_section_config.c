#include "base/section_config.h"
#include <string.h>

static const char sample[] = "# ours\n"
                             "dir: local\n"
                             "\tpath /var/lib/vz\n"
                             "\tshared\n"
                             "\tsome-future-key a b  c\n"
                             "\n"
                             "mystery: x\n"
                             "\tkey value\n"
                             "\n";

static void
test_keeps_everything(void)
{
    g_autoptr(QSectionConfig) config = q_section_config_parse(sample);
    g_autofree char *text = q_section_config_text(config);
    g_autoptr(QSectionConfig) again = q_section_config_parse(text);
    g_autofree char *text_again = q_section_config_text(again);

    g_assert_cmpstr(
        text, ==,
        "# ours\ndir: local\n\tpath /var/lib/vz\n\tshared 1\n\tsome-future-key a b  c\n\n"
        "mystery: x\n\tkey value\n\n");
    g_assert_cmpstr(text, ==, text_again);
    g_assert_cmpint(q_section_config_warnings(config)->len, ==, 0);
}

/* Text that is no section survives every write, and the removal of what stands around it. */
static void
test_keeps_unknown(void)
{
    static const char text[] = "\tlost key\n\n# about a\ndir: a\n\tpath /a\n\n"
                               "two words: b\n\tpath   /b\n\t# why\n\n# about c\n"
                               "dir: c\n\tpath /c\n\n<<<<<<< mine\n\tpath /d\n\n";
    g_autoptr(QSectionConfig) config = q_section_config_parse(text);
    g_autofree char *same = q_section_config_text(config);

    g_assert_cmpstr(same, ==, text);
    g_assert_cmpint(q_section_config_warnings(config)->len, ==, 3);
    g_assert_true(q_section_config_remove(config, "a"));
    g_assert_true(q_section_config_remove(config, "c"));
    g_autofree char *rest = q_section_config_text(config);
    g_assert_cmpstr(rest, ==,
                    "\tlost key\n\ntwo words: b\n\tpath   /b\n\t# why\n\n"
                    "<<<<<<< mine\n\tpath /d\n\n");
}

/* Of two with one name the first counts; when it goes, the second does not come to life. */
/* At the end of a file, too, and no line comes to it with each write. */
static void
test_keeps_last(void)
{
    static const char text[] = "dir: a\n\n\nno: section here\n\tkey value\n";
    g_autoptr(QSectionConfig) config = q_section_config_parse(text);
    g_autofree char *once = q_section_config_text(config);
    g_autoptr(QSectionConfig) again = q_section_config_parse(once);
    g_autofree char *twice = q_section_config_text(again);

    g_assert_true(g_str_has_suffix(once, "no: section here\n\tkey value\n"));
    g_assert_cmpstr(once, ==, twice);
}

static void
test_twice(void)
{
    g_autoptr(QSectionConfig) config =
        q_section_config_parse("a: x\n\tk 1\n\tk 2\n\nb: x\n\tk 3\n\n");
    QSection *x = q_section_config_find(config, "x");

    q_section_set(x, "k", NULL);
    g_assert_null(q_section_get(x, "k", NULL));
    g_assert_true(q_section_config_remove(config, "x"));
    g_assert_null(q_section_config_find(config, "x"));
}

/* As Windows, a web page or a hurried hand leaves a file: the same sections, and no line lost. */
static void
test_as_saved(void)
{
    static const char clean[] = "dir: a\n\tpath /a\n\tcontent images\n\nnfs: b\n\tserver h:1\n\n";
    static const struct {
        const char *text;
        int warnings;
    } cases[] = {
        { clean, 0 },
        { "\xef\xbb\xbf"
          "dir: a\r\n\tpath /a\r\n\tcontent images\r\n\r\nnfs: b\r\n\tserver h:1",
          0 },
        { "DIR:a  \n\xc2\xa0path\xc2\xa0/a \n\tcontent\t images\nnfs : b\n server h:1\n", 0 },
        { "dir: a\npath /a\ncontent images\nnfs: b\nserver h:1\n", 3 }, /* not indented */
    };

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_test_message("%zu", i);
        g_autoptr(QSectionConfig) config = q_section_config_parse(cases[i].text);
        g_autofree char *text = q_section_config_text(config);
        g_assert_cmpstr(text, ==, clean);
        g_assert_cmpint(q_section_config_warnings(config)->len, ==, cases[i].warnings);
    }
}

/* What was put out of force stays with its section; a header that lost its colon takes its lines
 * along instead of giving them to the section above. */
static void
test_odd_places(void)
{
    g_autoptr(QSectionConfig) config =
        q_section_config_parse("dir: a\n\tpath /a\n#\tcontent iso\n\tnodes n1\n# of b\ndir: b\n"
                               "\tpath /b\ndir c\n\tpath /c\n\tshared 1\n");
    g_autofree char *text = q_section_config_text(config);

    g_assert_cmpstr(text, ==,
                    "dir: a\n\tpath /a\n\t#\tcontent iso\n\tnodes n1\n\n# of b\ndir: b\n"
                    "\tpath /b\n\ndir c\n\tpath /c\n\tshared 1\n");
    g_assert_null(q_section_get(q_section_config_find(config, "b"), "shared", NULL));
    g_assert_cmpint(q_section_config_warnings(config)->len, ==, 1);
}

/* A line below a comment of its own is none of the section further up, now or when read again. */
static void
test_below_comment(void)
{
    static const char text[] = "dir: a\n\tpath /a\n\n# of b\ndir b\n\ndir: c\n\tpath /c\n\n";
    g_autoptr(QSectionConfig) config = q_section_config_parse(text);
    g_autofree char *same = q_section_config_text(config);

    g_assert_cmpstr(same, ==, text);
    g_assert_null(q_section_get(q_section_config_find(config, "a"), "dir", NULL));
}

static const char *
state_of(const QSectionConfig *config, const char *id)
{
    return q_section_get(q_section_config_find(config, id), "state", NULL);
}

static void
test_key_spellings(void)
{
    static const char *const cases[] = {
        "vm: 100\n\tState ignored\n",
        "vm: 100\n\tstate: ignored\n",
        "vm: 100\n\tSTATE:Ignored\n",
        "vm: 100\n\tstate=ignored\n",
        "vm: 100\n\tstate = \"ignored\"\n",
        "vm: 100\n\tstate : ignored # until May\n",
        "vm: 100\nstate: ignored\n\tmax_restart 2\n",
        "vm: 100 # database\n\tstate ignored\n",
        "  vm: 99\n    state stopped\n  vm: 100\n    state ignored\n",
        "vm: 100\n#state: stopped\n# vm: the database server\n\tstate ignored\n",
        "vm: 100\n\n\tstate ignored\n",
    };

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_test_message("%s", cases[i]);
        g_autoptr(QSectionConfig) config = q_section_config_parse(cases[i]);
        g_autofree char *text = q_section_config_text(config);
        g_autoptr(QSectionConfig) again = q_section_config_parse(text);
        g_assert_cmpstr(state_of(config, "100"), ==, "ignored");
        g_assert_cmpstr(state_of(again, "100"), ==, "ignored");
        g_assert_true((strchr(cases[i], '#') != NULL) == (strchr(text, '#') != NULL));
    }
}

static void
test_literal_values(void)
{
    static const char text[] = "nfs: a\n\tcomment = \"Old\" #1 =\n\tserver ::1\n\tFuture=Key\n"
                               "\tshared:\n\t=======\n\n";
    g_autoptr(QSectionConfig) config = q_section_config_parse(text);
    const QSection *section = q_section_config_find(config, "a");
    g_autofree char *same = q_section_config_text(config);

    g_assert_cmpstr(q_section_get(section, "comment", NULL), ==, "= \"Old\" #1 =");
    g_assert_cmpstr(q_section_get(section, "server", NULL), ==, "::1");
    g_assert_null(q_section_get(section, "shared", NULL));
    g_assert_cmpint(q_section_config_warnings(config)->len, ==, 2);
    g_assert_cmpstr(same, ==, text);
}

/* The lines of a section without a valid header count for no other, before and after any write. */
static void
test_lost_header(void)
{
    static const char *const cases[] = {
        "\n#vm: 102\n\tstate stopped\n",
        "#vm: 102\n\tstate stopped\n",
        "\t# VM:102 (old)\n\tstate stopped\n",
        "#vm: 102\n\n\tstate stopped\n",
        "\n# the old one\n\tstate stopped\n",
        ";vm: 102\n\tstate stopped\n",
        "vm 102\nstate stopped\n",
        "#vm: 102\nstate: stopped\n",
        "# why\n#ct: 102\n\tstate stopped\n",
        "\n\tstate stopped\n\tmax_restart 5\n",
    };

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_test_message("%s", cases[i]);
        g_autofree char *text =
            g_strconcat("vm: 100\n\nvm: 101\n\tmax_restart 2\n", cases[i], "vm: 103\n", NULL);
        g_autoptr(QSectionConfig) config = q_section_config_parse(text);
        g_assert_null(state_of(config, "101"));
        g_assert_cmpint(q_section_config_warnings(config)->len, >, 0);

        q_section_config_remove(config, "101");
        q_section_config_remove(config, "103");
        q_section_config_add(config, "vm", "104", NULL);
        g_autofree char *written = q_section_config_text(config);
        g_autoptr(QSectionConfig) again = q_section_config_parse(written);
        g_assert_null(state_of(again, "100"));
        g_assert_null(state_of(again, "104"));
        g_assert_nonnull(strstr(written, " stopped\n"));
        g_assert_cmpint(q_section_config_warnings(again)->len, >, 0);
    }
}

static void
test_commented_section_survives(void)
{
    g_autoptr(QSectionConfig) config =
        q_section_config_parse("# our VMs\n\n#vm: 100\n#\tstate started\nvm: 101\n");

    q_section_config_remove(config, "101");
    g_autofree char *text = q_section_config_text(config);
    g_assert_cmpstr(text, ==, "# our VMs\n\n#vm: 100\n#\tstate started\n\n");
}

/* A quadratic reader would run into the time limit of the test with any of these. */
static void
test_largest_files(void)
{
    static const char *const patterns[] = { "\tk%x 1\n", "#%.0u\n", "vm: %u\n",
                                            "vm: 1\nx %u\n\ty\n", "\n\tk%x\n" };

    for (size_t i = 0; i < G_N_ELEMENTS(patterns); i++) {
        g_autoptr(GString) text = g_string_new("vm: 1\n");
        for (guint n = 0; text->len < 1024 * 1024; n++) {
            g_string_append_printf(text, patterns[i], n);
        }
        g_string_append(text, "\tstate stopped\n");
        g_autoptr(QSectionConfig) config = q_section_config_parse(text->str);
        g_assert_cmpint(q_section_config_warnings(config)->len, <=, 101);
        g_assert_true(q_section_config_remove(config, "1"));
    }
}

static void
test_remove_in_a_loop(void)
{
    g_autoptr(QSectionConfig) config = q_section_config_parse("ct: 1\n\nct: 1\n\nvm: 2\n");
    g_autoptr(GPtrArray) sections = g_ptr_array_new();

    g_ptr_array_extend(sections, q_section_config_sections(config), NULL, NULL);
    g_assert_true(q_section_config_remove(config, "1"));
    g_assert_cmpuint(sections->len, ==, 3);
    g_assert_cmpstr(q_section_type(sections->pdata[1]), ==, "ct");
    g_assert_cmpuint(q_section_config_sections(config)->len, ==, 1);
}

static void
test_change(void)
{
    g_autoptr(QSectionConfig) config = q_section_config_parse(sample);
    QSection *local = q_section_config_find(config, "local");
    g_autoptr(GError) error = NULL;

    g_assert_true(q_section_get_bool(local, "shared", false));
    q_section_set(local, "shared", NULL);
    q_section_set(local, "path", "/srv");
    g_assert_false(q_section_get_bool(local, "shared", false));
    g_assert_cmpstr(q_section_get(local, "path", NULL), ==, "/srv");
    q_section_set(local, "path", ""); /* a key alone would be on */
    g_assert_null(q_section_get(local, "path", NULL));
    g_assert_null(q_section_config_add(config, "dir", "local", &error));
    g_assert_error(error, Q_ERROR, Q_ERROR_EXISTS);
    g_clear_error(&error);
    g_assert_null(q_section_config_add(config, "dir", "", &error));
    g_assert_error(error, Q_ERROR, Q_ERROR_INVALID);
    g_assert_true(q_section_config_remove(config, "mystery") == false);
    g_assert_true(q_section_config_remove(config, "x"));
    g_assert_cmpint(q_section_config_sections(config)->len, ==, 1);
}

static void
test_warnings(void)
{
    static const char *const cases[] = { "no header\n",   "\tkey value\n",   ": id\n",
                                         "type:\n",       "a: b\n\n a: b\n", "a: b\n\tk 1\n\tk 2\n",
                                         "a: b\n\na: b\n" };
    static const int warnings[] = { 1, 1, 1, 1, 1, 1, 1 };

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_test_message("%s", cases[i]);
        g_autoptr(QSectionConfig) config = q_section_config_parse(cases[i]);
        g_assert_cmpint(q_section_config_warnings(config)->len, ==, warnings[i]);
    }
}

static void
test_lists(void)
{
    g_auto(GStrv) list = q_split_list("a, b;;c\n d");

    g_assert_cmpint(g_strv_length(list), ==, 4);
    g_assert_cmpstr(list[3], ==, "d");
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_func("/section-config/keeps-everything", test_keeps_everything);
    g_test_add_func("/section-config/keeps-unknown", test_keeps_unknown);
    g_test_add_func("/section-config/keeps-last", test_keeps_last);
    g_test_add_func("/section-config/twice", test_twice);
    g_test_add_func("/section-config/as-saved", test_as_saved);
    g_test_add_func("/section-config/odd-places", test_odd_places);
    g_test_add_func("/section-config/below-comment", test_below_comment);
    g_test_add_func("/section-config/key-spellings", test_key_spellings);
    g_test_add_func("/section-config/literal-values", test_literal_values);
    g_test_add_func("/section-config/lost-header", test_lost_header);
    g_test_add_func("/section-config/commented-section", test_commented_section_survives);
    g_test_add_func("/section-config/largest-files", test_largest_files);
    g_test_add_func("/section-config/change", test_change);
    g_test_add_func("/section-config/remove-in-a-loop", test_remove_in_a_loop);
    g_test_add_func("/section-config/warnings", test_warnings);
    g_test_add_func("/section-config/lists", test_lists);
    return g_test_run();
}
