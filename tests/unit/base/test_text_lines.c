#include "base/text_lines.h"
#include <string.h>
#include "base/error.h"
#include "base/text_encoding.h"

/* As editors, web pages and Windows leave a line, and what it says. */
static void
test_lines(void)
{
    static const struct {
        const char *text, *line;
    } cases[] = {
        { "name: web\r\n", "name: web" },
        { "name: web \t \n", "name: web" },
        { "\xef\xbb\xbfname: web", "name: web" },
        { "\xc2\xa0\tpath\xc2\xa0/mnt\xc2\xa0", " \tpath /mnt" },
        { "pa\xe2\x80\x8bth /mnt", "path /mnt" },
        { "comment Büro B\xfcro", "comment Büro B\ufffdro" },
        { "#10\xc2\xa0€", "#10\xc2\xa0€" }, /* people's text stays */
        { "\xef\xbb\xbf# a\xc2\xa0"
          "b",
          "# a\xc2\xa0"
          "b" },
    };

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_auto(GStrv) lines = q_text_lines(cases[i].text);
        g_test_message("%zu", i);
        g_assert_cmpstr(lines[0], ==, cases[i].line);
    }
    g_auto(GStrv) none = q_text_lines(NULL);
    g_assert_cmpuint(g_strv_length(none), ==, 0);
}

#define BYTES(text) text, sizeof text - 1

static void
test_encodings(void)
{
    static const struct {
        const char *data;
        size_t size;
        const char *decoded, *remedy, *converted;
    } cases[] = {
        /* clang-format off */
        { BYTES(""),                       "",                   NULL,        "" },
        { BYTES("\xef\xbb\xbfü\r\n"),      "ü\r\n",              NULL,        "\xef\xbb\xbfü\r\n" },
        { BYTES("\xff\xfe#\0i\0\xfc\0"),   NULL,                 "UTF-16 ",   "#iü" },
        { BYTES("\xfe\xff\0#\0i\0\xfc\0"), NULL,                 "UTF-16 ",   "#iü" },
        { BYTES("#\0i\0"),                 NULL,                 "UTF-16LE ", "#i" },
        { BYTES("x\n# \0y"),               NULL,                 "tr -d",     "x\n# y" },
        { BYTES("ü\npath /\xfc\x80\x81"),  NULL,                 "line 2",    "ü\npath /ü€\xc2\x81" },
        { BYTES("#\xfc\xfc\nx\xfc"),       NULL,                 "line 1",    "#üü\nxü" },
        { BYTES("x#\xfc"),                 NULL,                 "1252",      "x#ü" },
        { BYTES("x # \xfc\ny"),            "x # \ufffd\ny",      "1252",      "x # ü\ny" },
        { BYTES("\tcomment \xfc"),         "\tcomment \ufffd",   "1252",      "\tcomment ü" },
        /* clang-format on */
    };

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_autoptr(GError) error = NULL;
        g_autofree char *decoded = q_text_decode("/f", cases[i].data, cases[i].size, &error);
        g_autofree char *fault = q_text_encoding_fault("/f", cases[i].data, cases[i].size);
        g_autofree char *converted = q_text_convert(cases[i].data, cases[i].size);

        g_test_message("%zu: %s", i, fault != NULL ? fault : "");
        g_assert_cmpstr(decoded, ==, cases[i].decoded);
        g_assert_true(decoded != NULL || g_error_matches(error, Q_ERROR, Q_ERROR_INVALID));
        g_assert_true(cases[i].remedy != NULL ? strstr(fault, cases[i].remedy) != NULL
                                              : fault == NULL);
        g_assert_cmpstr(converted, ==, cases[i].converted);
    }
}

static void
test_converted_files(void)
{
    g_autoptr(GBytes) latin = g_bytes_new_static(BYTES("p\xfc"));
    g_autoptr(GBytes) config = q_text_convert_file("nodes/a/config", latin);

    g_assert_cmpmem(g_bytes_get_data(config, NULL), g_bytes_get_size(config), "pü", 3);
    g_assert_null(q_text_convert_file("user.cfg", config));
    g_assert_null(q_text_convert_file("priv/storage/nas.pw", latin));
    g_assert_null(q_text_convert_file("priv/authkey.key", latin));
}

static void
test_options(void)
{
    static const char text[] =
        "\xef\xbb\xbfha: a=1\r\n # ha: b\n\tcrs : x:y \nha:c\nnothing\nkey:\n";
    g_autofree char *ha = q_text_option(text, "ha"), *crs = q_text_option(text, "crs");
    g_autofree char *key = q_text_option(text, "key"), *none = q_text_option(text, "nothing");

    g_assert_cmpstr(ha, ==, "c");
    g_assert_cmpstr(crs, ==, "x:y");
    g_assert_cmpstr(key, ==, "");
    g_assert_null(none);
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_func("/text-lines/lines", test_lines);
    g_test_add_func("/text-lines/encodings", test_encodings);
    g_test_add_func("/text-lines/converted-files", test_converted_files);
    g_test_add_func("/text-lines/options", test_options);
    return g_test_run();
}
