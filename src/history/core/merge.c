#include "history/core/merge.h"
#include <string.h>
#include "history/core/diff.h"

/* ------------------------------------------------------------------ by position */

static bool
overlap(const HistoryHunk *a, const HistoryHunk *b)
{
    bool both_insert = a->old_start == a->old_end && b->old_start == b->old_end;

    /* The order of two insertions at one place is unknown. */
    return both_insert ? a->old_start == b->old_start
                       : a->old_start < b->old_end && b->old_start < a->old_end;
}

static void
append_line(GString *out, const char *line)
{
    g_string_append(out, line);
    if (!g_str_has_suffix(line, "\n")) {
        g_string_append_c(out, '\n');
    }
}

static void
append_range(GString *out, const GPtrArray *lines, guint start, guint end)
{
    for (guint i = start; i < end; i++) {
        append_line(out, lines->pdata[i]);
    }
}

static bool
is_same_edit(HistoryHunk a, const GPtrArray *a_lines, HistoryHunk b, const GPtrArray *b_lines)
{
    bool same = a.old_start == b.old_start && a.old_end == b.old_end
                && a.new_end - a.new_start == b.new_end - b.new_start;

    while (same && a.new_start < a.new_end) {
        same = strcmp(a_lines->pdata[a.new_start++], b_lines->pdata[b.new_start++]) == 0;
    }
    return same;
}

char *
history_merge_lines(const char *before, const char *after, const char *current)
{
    g_autoptr(GPtrArray) base = history_lines(after);
    g_autoptr(GPtrArray) old = history_lines(before), now = history_lines(current);
    g_autoptr(GArray) undone = history_diff(base, old), later = history_diff(base, now);
    g_autoptr(GString) out = g_string_new(NULL);
    const HistoryHunk none = { G_MAXUINT, G_MAXUINT };
    guint at = 0;

    for (guint i = 0, k = 0; i < undone->len || k < later->len;) {
        HistoryHunk a = i < undone->len ? g_array_index(undone, HistoryHunk, i) : none;
        HistoryHunk b = k < later->len ? g_array_index(later, HistoryHunk, k) : none;
        bool undoes = a.old_end <= b.old_start;
        HistoryHunk next = undoes ? a : b;

        if (is_same_edit(a, old, b, now)) {
            i++;
            continue;
        }
        if (overlap(&a, &b)) {
            return NULL;
        }
        append_range(out, base, at, next.old_start);
        append_range(out, undoes ? old : now, next.new_start, next.new_end);
        at = next.old_end;
        i += undoes;
        k += !undoes;
    }
    append_range(out, base, at, base->len);
    return g_strdup(out->str);
}

/* ------------------------------------------------------------------ names */

static bool
is_header(HistoryKind kind, const char *line)
{
    return kind == HISTORY_VM ? line[0] == '['
                              : kind == HISTORY_SECTIONS && g_ascii_isalpha(line[0]);
}

static char *
first_fields(const char *line, const char *separators, int count)
{
    size_t length = 0;

    while (count-- > 0) {
        length += strspn(line + length, separators);
        length += strcspn(line + length, separators);
    }
    return g_strstrip(g_strndup(line, length));
}

static char *
option_name(HistoryKind kind, const char *line)
{
    if (line[0] == '#') {
        return g_strdup("#");
    }
    if (kind == HISTORY_USERS) {
        return first_fields(line, ":\n", g_str_has_prefix(line, "acl:") ? 5 : 2);
    }
    if (kind == HISTORY_FENCE) {
        return first_fields(line, " \t\n", g_str_has_prefix(line, "connect") ? 3 : 2);
    }
    return first_fields(line, " \t:=\n", 1);
}

GPtrArray *
history_line_names(HistoryKind kind, const GPtrArray *lines)
{
    GPtrArray *names = g_ptr_array_new_with_free_func(g_free);
    const char *section = "\n";

    for (guint i = 0; i < lines->len; i++) {
        g_autofree char *option = option_name(kind, lines->pdata[i]);

        section = is_header(kind, lines->pdata[i]) ? lines->pdata[i] : section;
        g_ptr_array_add(names, g_strconcat(section, option, NULL));
    }
    return names;
}
