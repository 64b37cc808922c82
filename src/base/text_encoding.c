#include "base/text_encoding.h"
#include <string.h>
#include "base/error.h"
#include "base/text_lines.h"

static bool
has_utf16_mark(const char *bytes, size_t size)
{
    return size >= 2 && (memcmp(bytes, "\xff\xfe", 2) == 0 || memcmp(bytes, "\xfe\xff", 2) == 0);
}

char *
q_text_encoding_fault(const char *path, const void *data, size_t size)
{
    const char *bytes = data;
    const char *end;
    int line = 1;

    if (size == 0 || g_utf8_validate_len(bytes, size, &end)) {
        return nullptr;
    }
    for (const char *at = bytes; at < end; at++) {
        line += *at == '\n';
    }
    const char *filter = has_utf16_mark(bytes, size)         ? "iconv -f UTF-16 -t UTF-8"
                         : *end != '\0'                      ? "iconv -f WINDOWS-1252 -t UTF-8"
                         : end == bytes + 1 && size % 2 == 0 ? "iconv -f UTF-16LE -t UTF-8"
                                                             : "tr -d '\\0'";
    return g_strdup_printf("the encoding of %s is not UTF-8%s in line %d. Correct that line, or "
                           "convert the file: %s < %s > %s.new && mv %s.new %s",
                           path, *end == '\0' ? ": it has a NUL byte" : "", line, filter, path,
                           path, path, path);
}

bool
q_text_is_readable(const void *data, size_t size)
{
    const char *rest = size > 0 ? data : "";
    const char *end = rest + size;
    const char *invalid;

    while (!g_utf8_validate_len(rest, end - rest, &invalid)) {
        const char *newline = memrchr(rest, '\n', invalid - rest);
        const char *line = newline != nullptr ? newline + 1 : rest;
        g_autofree char *before = q_text_from(line, invalid - line);

        rest = memchr(invalid, '\n', end - invalid);
        rest = rest != nullptr ? rest : end;
        if (memchr(invalid, '\0', rest - invalid) != nullptr
            || !g_regex_match_simple("(^|\\s)#|^\\s*(comment|description)\\b", before, 0, 0)) {
            return false;
        }
    }
    return true;
}

char *
q_text_decode(const char *path, const void *data, size_t size, GError **error)
{
    if (q_text_is_readable(data, size)) {
        return q_text_from(data, size);
    }
    g_autofree char *fault = q_text_encoding_fault(path, data, size);
    q_set_error(error, Q_ERROR_INVALID, "%s", fault);
    return nullptr;
}

GBytes *
q_text_keep_bytes(GBytes *stored, const char *edited)
{
    gsize size;
    const char *data = g_bytes_get_data(stored, &size);

    if (!q_text_is_readable(data, size)) {
        return nullptr;
    }
    g_autofree char *bytes = g_strndup(data, size);
    g_auto(GStrv) old = g_strsplit(q_text_skip_mark(bytes), "\n", -1);
    g_auto(GStrv) lines = g_strsplit(edited, "\n", -1);
    /* A line as it was read -> as it is stored; nullptr if different lines were read alike. */
    g_autoptr(GHashTable) originals =
        g_hash_table_new_full(g_str_hash, g_str_equal, g_free, nullptr);

    for (char **line = old; *line != nullptr; line++) {
        char *read = g_strstrip(q_text_from(*line, strlen(*line)));
        bool is_ambiguous = g_hash_table_contains(originals, read)
                            && g_strcmp0(g_hash_table_lookup(originals, read), *line) != 0;

        g_hash_table_insert(originals, read, is_ambiguous ? nullptr : *line);
    }
    for (char **line = lines; *line != nullptr; line++) {
        /* A description escapes the character. */
        if (strstr(*line, "\ufffd") == nullptr && strstr(*line, "%EF%BF%BD") == nullptr) {
            continue;
        }
        const char *original = g_hash_table_lookup(originals, g_strstrip(*line));
        if (original == nullptr) {
            return nullptr;
        }
        g_free(*line);
        *line = g_strdup(original);
    }
    char *text = g_strjoinv("\n", lines);
    return g_bytes_new_take(text, strlen(text));
}

/* ------------------------------------------------------------------ stored data */

char *
q_text_convert(const void *data, size_t size)
{
    const char *rest = size > 0 ? data : "";
    const char *end = rest + size;
    const char *invalid;
    gsize length = 0;
    g_autofree char *wide =
        has_utf16_mark(rest, size)
            ? g_convert(rest, (gssize)(size / 2 * 2), "UTF-8", "UTF-16", nullptr, &length, nullptr)
            : nullptr;
    GString *out = g_string_new(nullptr);

    if (wide != nullptr) {
        rest = wide;
        end = wide + length;
    }
    for (; !g_utf8_validate_len(rest, end - rest, &invalid); rest = invalid + 1) {
        g_autofree char *letter =
            g_convert(invalid, 1, "UTF-8", "WINDOWS-1252", nullptr, nullptr, nullptr);

        g_string_append_len(out, rest, invalid - rest);
        if (letter != nullptr) {
            g_string_append(out, letter);
        } else {
            g_string_append_unichar(out, (guchar)*invalid); /* one of its five gaps */
        }
    }
    return g_string_free(g_string_append_len(out, rest, end - rest), FALSE);
}

bool
q_text_is_password_file(const char *name, const void *data, size_t size)
{
    return g_str_has_suffix(name, ".pw") && size > 0 && memchr(data, '\0', size) == nullptr;
}

GBytes *
q_text_convert_file(const char *name, GBytes *content)
{
    gsize size;
    const char *data = g_bytes_get_data(content, &size);

    if (size == 0 || g_utf8_validate_len(data, size, nullptr)
        || q_text_is_password_file(name, data, size)
        || !g_regex_match_simple("\\.(cfg|conf|fw|hbs|json|keyring|pem|pw)$|^nodes/[^/]+/config$",
                                 name, G_REGEX_RAW, 0)) {
        return nullptr;
    }
    char *text = q_text_convert(data, size);
    return g_bytes_new_take(text, strlen(text));
}
