#include "base/text_lines.h"
#include <string.h>

#define BYTE_ORDER_MARK "\xef\xbb\xbf"

const char *
q_text_skip_mark(const char *text)
{
    return g_str_has_prefix(text, BYTE_ORDER_MARK) ? text + strlen(BYTE_ORDER_MARK) : text;
}

char *
q_text_from(const void *data, size_t size)
{
    char *text = g_utf8_make_valid(size > 0 ? data : "", (gssize)size);
    const char *start = q_text_skip_mark(text);

    return start == text ? text : memmove(text, start, strlen(start) + 1);
}

char **
q_text_split_verbatim(GStringChunk *strings, const char *text)
{
    text = q_text_skip_mark(text != NULL ? text : "");
    char *rest = *text != '\0' ? g_string_chunk_insert(strings, text) : NULL;
    const char *separator = strchr(text, '\n') != NULL ? "\n" : "\r";
    GPtrArray *lines = g_ptr_array_new();

    while (rest != NULL) {
        g_ptr_array_add(lines, strsep(&rest, separator));
    }
    g_ptr_array_add(lines, NULL);
    return (char **)g_ptr_array_free(lines, FALSE);
}

char **
q_text_split(GStringChunk *strings, const char *text)
{
    char **lines = q_text_split_verbatim(strings, text);

    for (char **line = lines; *line != NULL; line++) {
        for (char *end = strchr(*line, '\0'); end > *line && end[-1] == '\r'; end--) {
            end[-1] = '\0';
        }
    }
    return lines;
}

static bool
is_unseen(gunichar c)
{
    return c == 0xfeff || c == 0x200b; /* byte order mark, zero-width space */
}

/* (transfer full): @line with nothing in it that looks like a blank, or like nothing */
static char *
plain_line(const char *line)
{
    g_autofree char *text = g_utf8_make_valid(line, -1);
    GString *out = g_string_new(NULL);
    bool is_comment = false, is_blank = true; /* so far */

    for (const char *at = text; *at != '\0'; at = g_utf8_next_char(at)) {
        gunichar c = g_utf8_get_char(at);

        is_comment = is_comment || (c == '#' && is_blank);
        is_blank = is_blank && (g_unichar_isspace(c) || is_unseen(c));
        if (is_comment || c < 0x80) {
            g_string_append_unichar(out, c);
        } else if (!is_unseen(c)) {
            g_string_append_unichar(out, g_unichar_isspace(c) ? ' ' : c);
        }
    }
    return g_string_free(out, FALSE);
}

char **
q_text_lines_in(GStringChunk *strings, const char *text)
{
    char **lines = q_text_split(strings, text);

    for (char **line = lines; *line != NULL; line++) {
        if (!g_str_is_ascii(*line)) {
            g_autofree char *plain = plain_line(*line);
            *line = g_string_chunk_insert(strings, plain);
        }
        g_strchomp(*line);
    }
    return lines;
}

char **
q_text_lines(const char *text)
{
    g_autoptr(GStringChunk) strings = g_string_chunk_new(1);
    g_autofree char **lines = q_text_lines_in(strings, text);

    return g_strdupv(lines);
}

char *
q_text_excerpt(const char *text)
{
    enum { CHARACTERS_MAX = 80 };
    const char *end = text;

    for (int i = 0; i < CHARACTERS_MAX && *end != '\0'; i++) {
        end = g_utf8_find_next_char(end, NULL);
    }
    return g_strdup_printf("%.*s%s", (int)(end - text), text, *end != '\0' ? "..." : "");
}

char *
q_text_option_split(char *line)
{
    size_t length = strspn(g_strchug(line), G_CSET_a_2_z G_CSET_A_2_Z G_CSET_DIGITS "_-");
    char *separator = line + length + strspn(line + length, " \t");

    if (length == 0 || (*separator != ':' && *separator != '=')) {
        return NULL;
    }
    line[length] = '\0';
    for (char *letter = line; *letter != '\0'; letter++) {
        *letter = g_ascii_tolower(*letter);
    }
    return g_strstrip(separator + 1);
}

bool
q_text_key_equal(const char *a, const char *b)
{
    for (; *a != '\0' && (*a == '_' ? '-' : *a) == (*b == '_' ? '-' : *b); a++) {
        b++;
    }
    return *a == '\0' && *b == '\0';
}

char *
q_text_option(const char *text, const char *key)
{
    g_auto(GStrv) lines = q_text_lines(text);
    const char *found = NULL;

    for (char **line = lines; *line != NULL; line++) {
        const char *value = q_text_option_split(*line);

        if (value != NULL && q_text_key_equal(*line, key)) {
            found = value;
        }
    }
    return g_strdup(found);
}
