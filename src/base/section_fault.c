#include "base/section_fault.h"
#include <string.h>
#include "base/property_string.h"
#include "base/section_lines.h"
#include "base/section_syntax.h"
#include "base/spelling.h"
#include "base/text_lines.h"

#define NOTE_KEYS "comment description note notes remark"

static bool
contradicts_first(const QSection *section, const QSectionLine *line)
{
    const char *first = q_section_get(section, line->key, "");
    bool one, other;

    return q_parse_bool(first, &one) && q_parse_bool(line->value, &other)
               ? one != other
               : strcmp(first, line->value) != 0;
}

/* (transfer full) (nullable) */
static char *
judge_unknown_key(const char *key, const QSectionKeys *keys)
{
    g_autofree char *all =
        g_strjoin(" ", keys->values, keys->flags, keys->harmless, NOTE_KEYS, nullptr);
    g_autofree char *meant = q_nearest_word(all, key);
    g_autofree char *excerpt = q_text_excerpt(key);

    if (meant == nullptr) {
        return g_strdup_printf("'%s' is not a key", excerpt);
    }
    return q_is_word_of(keys->harmless, meant) || q_is_word_of(NOTE_KEYS, meant)
               ? nullptr
               : g_strdup_printf("'%s' is not a key (did you mean '%s'?)", excerpt, meant);
}

/* (transfer full) (nullable) */
static char *
judge_line(const QSection *section, const QSectionLine *line, const QSectionKeys *keys)
{
    bool on;

    if (line->key == nullptr) {
        return q_section_line_is_comment(line->value) ? nullptr : g_strdup("expected 'KEY VALUE'");
    }
    if (q_is_word_of(keys->harmless, line->key) || q_is_word_of(NOTE_KEYS, line->key)) {
        return nullptr;
    }
    if (q_is_word_of(keys->flags, line->key)) {
        if (!q_parse_bool(line->value, &on)) {
            return g_strdup_printf("'%s' must be 0 or 1", line->key);
        }
    } else if (!q_is_word_of(keys->values, line->key)) {
        return judge_unknown_key(line->key, keys);
    }
    return contradicts_first(section, line)
               ? g_strdup_printf("'%s' has another value above", line->key)
               : nullptr;
}

char *
q_section_fault(const QSection *section, const QSectionKeys *keys)
{
    QSectionLine line;

    for (guint i = 0; q_section_line_at(section, i, &line); i++) {
        g_autofree char *why = judge_line(section, &line, keys);

        if (why != nullptr) {
            return g_strdup_printf("line %d: %s", line.number, why);
        }
    }
    return q_section_cut_line(section) != 0
               ? g_strdup_printf("line %d: expected an indented key, or an empty line above it",
                                 q_section_cut_line(section))
               : nullptr;
}

/* "# remove this job in May" is a remark, and so is an old value beside a new one. */
static bool
is_commented_setting(const QSection *section, const char *comment, const char *keys)
{
    g_autoptr(GStringChunk) strings = g_string_chunk_new(strlen(comment) + 1);
    char *key, *value;

    return q_section_line_setting(comment + strspn(comment, "#;/ \t"), strings, &key, &value)
           && q_is_word_of(keys, key) && strpbrk(value, " \t") == nullptr
           && q_section_get(section, key, nullptr) == nullptr;
}

static bool
is_doubted(const QSection *section, const QSectionLine *line, const char *keys)
{
    if (line->key == nullptr) {
        return is_commented_setting(section, line->value, keys);
    }
    if (q_is_word_of(keys, line->key)) {
        return contradicts_first(section, line);
    }
    g_autofree char *meant = q_nearest_word(keys, line->key);
    return meant != nullptr;
}

int
q_section_doubted_line(const QSection *section, const char *keys)
{
    QSectionLine line;

    for (guint i = 0; q_section_line_at(section, i, &line); i++) {
        if (is_doubted(section, &line, keys)) {
            return line.number;
        }
    }
    return 0;
}
