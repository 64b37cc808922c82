#include "base/json.h"
#include <errno.h>
#include <math.h>
#include <string.h>

/*
 * RFC 8259, without json-glib's parser: that takes ten times as long, calls itself without a bound,
 * and keeps memory for ever from texts that are no JSON, which anybody can send to the API.
 */

enum { DEPTH_MAX = 100, REPLACEMENT = 0xfffd };

typedef struct {
    const char *at, *end;
    int depth;
    bool too_deep;
    size_t keys, keys_max; /* of all objects together */
    GString *string;       /* the last one read */
} Reader;

static void
skip_blanks(Reader *reader)
{
    while (reader->at < reader->end && strchr(" \n\t\r", *reader->at) != NULL)
        reader->at++;
}

static bool
take(Reader *reader, char wanted)
{
    skip_blanks(reader);
    if (reader->at == reader->end || *reader->at != wanted)
        return false;
    reader->at++;
    return true;
}

/* What `\n` and its like stand for; 0: something else. */
static char
escaped(char letter)
{
    static const char from[] = "\"\\/bfnrt", to[] = "\"\\/\b\f\n\r\t";
    const char *found = letter != '\0' ? strchr(from, letter) : NULL;

    return found != NULL ? to[found - from] : '\0';
}

/* `\uXXXX` at @at; -1: something else. */
static int
code_unit(const char *at, const char *end)
{
    int unit = 0;

    if (end - at < 6 || at[0] != '\\' || at[1] != 'u')
        return -1;
    for (int i = 2; i < 6; i++) {
        if (!g_ascii_isxdigit(at[i]))
            return -1;
        unit = unit << 4 | g_ascii_xdigit_value(at[i]);
    }
    return unit;
}

/* What no C string of UTF-8 can hold, a zero or half of a pair, is replaced. */
static bool
read_escape(Reader *reader)
{
    int unit = code_unit(reader->at, reader->end);

    if (unit < 0) {
        char letter = reader->end - reader->at > 1 ? escaped(reader->at[1]) : '\0';
        if (letter == '\0')
            return false;
        g_string_append_c(reader->string, letter);
        reader->at += 2;
        return true;
    }
    reader->at += 6;
    int low = code_unit(reader->at, reader->end);
    if ((unit & 0xfc00) == 0xd800 && low >= 0 && (low & 0xfc00) == 0xdc00) {
        unit = 0x10000 + ((unit & 0x3ff) << 10 | (low & 0x3ff));
        reader->at += 6;
    }
    g_string_append_unichar(reader->string,
                            unit != 0 && g_unichar_validate(unit) ? (gunichar)unit : REPLACEMENT);
    return true;
}

/* After its first quote. */
static bool
read_string(Reader *reader)
{
    g_string_truncate(reader->string, 0);
    while (reader->at < reader->end) {
        const char *from = reader->at;
        while (reader->at < reader->end && *reader->at != '"' && *reader->at != '\\'
               && (guchar)*reader->at >= ' ')
            reader->at++;
        g_string_append_len(reader->string, from, reader->at - from);
        if (reader->at == reader->end || (guchar)*reader->at < ' ')
            return false;
        if (*reader->at == '"')
            return take(reader, '"');
        if (!read_escape(reader))
            return false;
    }
    return false;
}

/* Without blanks before it. */
static bool
take_one_of(Reader *reader, const char *letters)
{
    if (reader->at == reader->end || *reader->at == '\0' || strchr(letters, *reader->at) == NULL)
        return false;
    reader->at++;
    return true;
}

static bool
take_digits(Reader *reader)
{
    const char *from = reader->at;

    while (reader->at < reader->end && g_ascii_isdigit(*reader->at))
        reader->at++;
    return reader->at > from;
}

/* QEMU says unsigned numbers of 64 bits: they keep their bits. Larger ones are not whole. */
static JsonNode *
number_of(const char *text, bool whole)
{
    errno = 0;
    gint64 integer = !whole           ? 0
                     : text[0] == '-' ? g_ascii_strtoll(text, NULL, 10)
                                      : (gint64)g_ascii_strtoull(text, NULL, 10);
    if (whole && errno == 0)
        return json_node_init_int(json_node_alloc(), integer);
    double real = g_ascii_strtod(text, NULL);
    return isfinite(real) ? json_node_init_double(json_node_alloc(), real) : NULL;
}

static JsonNode *
read_number(Reader *reader)
{
    const char *from = reader->at;

    take_one_of(reader, "-");
    if (!take_one_of(reader, "0") && !take_digits(reader))
        return NULL;
    const char *whole_end = reader->at;
    if (take_one_of(reader, ".") && !take_digits(reader))
        return NULL;
    if (take_one_of(reader, "eE")) {
        take_one_of(reader, "+-");
        if (!take_digits(reader))
            return NULL;
    }
    g_string_append_len(g_string_truncate(reader->string, 0), from, reader->at - from);
    return number_of(reader->string->str, reader->at == whole_end);
}

static JsonNode *read_value(Reader *reader);

static JsonNode *
read_array(Reader *reader)
{
    g_autoptr(JsonArray) array = json_array_new();

    if (take(reader, ']'))
        return q_json_node_array(g_steal_pointer(&array));
    do {
        JsonNode *value = read_value(reader);
        if (value == NULL)
            return NULL;
        json_array_add_element(array, value);
    } while (take(reader, ','));
    return take(reader, ']') ? q_json_node_array(g_steal_pointer(&array)) : NULL;
}

static JsonNode *
read_object(Reader *reader)
{
    g_autoptr(JsonObject) object = json_object_new();

    if (take(reader, '}'))
        return q_json_node_object(g_steal_pointer(&object));
    do {
        if (!take(reader, '"') || !read_string(reader) || ++reader->keys > reader->keys_max)
            return NULL;
        g_autofree char *name = g_strndup(reader->string->str, reader->string->len);
        JsonNode *value = take(reader, ':') ? read_value(reader) : NULL;
        if (value == NULL)
            return NULL;
        json_object_set_member(object, name, value);
    } while (take(reader, ','));
    return take(reader, '}') ? q_json_node_object(g_steal_pointer(&object)) : NULL;
}

static bool
take_word(Reader *reader, const char *word)
{
    size_t length = strlen(word);

    if ((size_t)(reader->end - reader->at) < length || memcmp(reader->at, word, length) != 0)
        return false;
    reader->at += length;
    return true;
}

static JsonNode *
read_word(Reader *reader)
{
    if (take_word(reader, "true"))
        return json_node_init_boolean(json_node_alloc(), TRUE);
    if (take_word(reader, "false"))
        return json_node_init_boolean(json_node_alloc(), FALSE);
    return take_word(reader, "null") ? q_json_node_null() : NULL;
}

static JsonNode *
read_value(Reader *reader)
{
    JsonNode *value = NULL;

    skip_blanks(reader);
    if (reader->at == reader->end || reader->depth == DEPTH_MAX) {
        reader->too_deep = reader->depth == DEPTH_MAX;
        return NULL;
    }
    reader->depth++;
    if (take(reader, '{'))
        value = read_object(reader);
    else if (take(reader, '['))
        value = read_array(reader);
    else if (take(reader, '"'))
        value = read_string(reader) ? q_json_node_string(reader->string->str) : NULL;
    else if (*reader->at == '-' || g_ascii_isdigit(*reader->at))
        value = read_number(reader);
    else
        value = read_word(reader);
    reader->depth--;
    return value;
}

static void
complain(const Reader *reader, const char *text, GError **error)
{
    int line = 1;
    const char *line_begin = text;

    for (const char *at = text; at < reader->at; at++) {
        line += *at == '\n';
        line_begin = *at == '\n' ? at + 1 : line_begin;
    }
    if (reader->keys > reader->keys_max)
        q_set_error(error, Q_ERROR_INVALID, "more than %zu keys in JSON", reader->keys_max);
    else if (reader->too_deep)
        q_set_error(error, Q_ERROR_INVALID, "not JSON: more than %d levels", DEPTH_MAX);
    else if (reader->at == reader->end)
        q_set_error(error, Q_ERROR_INVALID, "not JSON: unexpected end");
    else
        q_set_error(error, Q_ERROR_INVALID, "not JSON: error at line %d, column %ld", line,
                    g_utf8_pointer_to_offset(line_begin, reader->at) + 1);
}

JsonNode *
q_json_parse(const char *text, gssize length, GError **error)
{
    return q_json_parse_limited(text, length, G_MAXSIZE, error);
}

JsonNode *
q_json_parse_limited(const char *text, gssize length, size_t keys_max, GError **error)
{
    size_t size = text == NULL ? 0 : length < 0 ? strlen(text) : (size_t)length;
    g_autoptr(GString) string = g_string_new(NULL);

    if (size == 0 || !g_utf8_validate_len(text, size, NULL)) {
        q_set_error(error, Q_ERROR_INVALID, "not JSON: %s", size == 0 ? "empty text" : "not UTF-8");
        return NULL;
    }
    Reader reader = { .at = text, .end = text + size, .keys_max = keys_max, .string = string };
    take_word(&reader, "\xef\xbb\xbf"); /* the mark that Windows puts in front */
    g_autoptr(JsonNode) value = read_value(&reader);
    skip_blanks(&reader);
    if (value == NULL || reader.at != reader.end) {
        complain(&reader, text, error);
        return NULL;
    }
    return g_steal_pointer(&value);
}
