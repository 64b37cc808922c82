#include "base/text_lines.h"
#include <string.h>

/* Of the bytes 0x80 to 0x9f; from 0xa0 on it is Latin-1, whose bytes are their characters. */
static const gunichar windows[] = {
    0x20ac, 0x0081, 0x201a, 0x0192, 0x201e, 0x2026, 0x2020, 0x2021, 0x02c6, 0x2030, 0x0160,
    0x2039, 0x0152, 0x008d, 0x017d, 0x008f, 0x0090, 0x2018, 0x2019, 0x201c, 0x201d, 0x2022,
    0x2013, 0x2014, 0x02dc, 0x2122, 0x0161, 0x203a, 0x0153, 0x009d, 0x017e, 0x0178,
};

char *
q_text_utf8(const char *text)
{
    GString *out = g_string_new(NULL);
    const char *end;

    while (!g_utf8_validate(text, -1, &end)) {
        guchar byte = (guchar)*end;
        bool special = byte < 0x80 + G_N_ELEMENTS(windows);
        g_string_append_len(out, text, end - text);
        g_string_append_unichar(out, special ? windows[byte - 0x80] : byte);
        text = end + 1;
    }
    g_string_append(out, text);
    return g_string_free(out, FALSE);
}

char *
q_text_from(const void *data, size_t size)
{
    const unsigned char *bytes = data;
    bool little = size >= 2 && bytes[0] == 0xff && bytes[1] == 0xfe;
    bool big = size >= 2 && bytes[0] == 0xfe && bytes[1] == 0xff;
    g_autofree gunichar2 *units = little || big ? g_new0(gunichar2, size / 2) : NULL;

    for (size_t i = 1; units != NULL && i < size / 2; i++) {
        units[i - 1] = bytes[2 * i + little] << 8 | bytes[2 * i + big];
    }
    char *text = units != NULL ? g_utf16_to_utf8(units, -1, NULL, NULL, NULL) : NULL;
    if (text != NULL) {
        return text;
    }
    size_t length = 0, begin = size >= 3 && memcmp(bytes, "\xef\xbb\xbf", 3) == 0 ? 3 : 0;
    if (size > 0 && memchr(bytes, '\0', size) == NULL) {
        return g_strndup((const char *)bytes + begin, size - begin);
    }
    text = g_malloc(size + 1);
    for (size_t i = begin; i < size; i++) {
        text[length] = (char)bytes[i];
        length += bytes[i] != '\0'; /* would end the text, and what follows were lost */
    }
    text[length] = '\0';
    return text;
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
    g_autofree char *text = q_text_utf8(line);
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
    char *rest = text != NULL && *text != '\0' ? g_string_chunk_insert(strings, text) : NULL;
    char separator = rest != NULL && strchr(rest, '\n') != NULL ? '\n' : '\r';
    GPtrArray *lines = g_ptr_array_new();

    while (rest != NULL) {
        char *line = rest;

        rest = strchr(line, separator);
        if (rest != NULL) {
            *rest++ = '\0';
        }
        if (!g_str_is_ascii(line)) {
            g_autofree char *plain = plain_line(line);
            line = g_string_chunk_insert(strings, plain);
        }
        g_ptr_array_add(lines, g_strchomp(line));
    }
    g_ptr_array_add(lines, NULL);
    return (char **)g_ptr_array_free(lines, FALSE);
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
