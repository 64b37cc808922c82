#include "history/core/merge.h"
#include <string.h>
#include "history/core/diff.h"

/* ------------------------------------------------------------------ by position */

static bool
overlap(const HistoryHunk *a, const HistoryHunk *b)
{
    bool both_insert = a->old_start == a->old_end && b->old_start == b->old_end;

    /* The order of firewall rules matters, and that of two insertions at one place is unknown. */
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

static char *
merge_lines(const char *before, const char *after, const char *current)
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

/* ------------------------------------------------------------------ by name */

/* The sections of a file, or the options of a section. Lines of the same name are one part. */
typedef struct {
    GPtrArray *names;  /* in order */
    GHashTable *texts; /* name -> GString */
} Parts;

static void
parts_clear(Parts *parts)
{
    g_hash_table_unref(parts->texts);
    g_ptr_array_unref(parts->names);
}
G_DEFINE_AUTO_CLEANUP_CLEAR_FUNC(Parts, parts_clear)

static void
string_free(gpointer string)
{
    g_string_free(string, TRUE);
}

static void
parts_add(Parts *parts, const char *name, const char *line)
{
    if (!g_hash_table_contains(parts->texts, name)) {
        char *copy = g_strdup(name);

        g_ptr_array_add(parts->names, copy);
        g_hash_table_insert(parts->texts, copy, g_string_new(NULL));
    }
    append_line(g_hash_table_lookup(parts->texts, name), line);
}

static const char *
parts_get(const Parts *parts, const char *name)
{
    const GString *text = g_hash_table_lookup(parts->texts, name);

    return text != NULL ? text->str : NULL;
}

/* "acl:PROPAGATE:PATH:SUBJECTS:ROLES:" becomes one part for each subject and role. */
static bool
add_permissions(Parts *parts, const char *line)
{
    g_auto(GStrv) fields = g_strsplit_set(line, ":\n", -1);

    if (g_strv_length(fields) < 5 || strcmp(fields[0], "acl") != 0) {
        return false;
    }
    g_auto(GStrv) subjects = g_strsplit(fields[3], ",", -1), roles = g_strsplit(fields[4], ",", -1);
    for (char **subject = subjects; *subject != NULL; subject++) {
        for (char **role = roles; *role != NULL; role++) {
            g_autofree char *name = g_strjoin(":", fields[2], *subject, *role, NULL);
            g_autofree char *single = g_strdup_printf("acl:%s:%s:", fields[1], name);

            parts_add(parts, name, single);
        }
    }
    return true;
}

static Parts
split(HistoryKind kind, const char *text, bool by_section)
{
    g_autoptr(GPtrArray) lines = history_lines(text);
    Parts parts = { g_ptr_array_new_with_free_func(g_free),
                    g_hash_table_new_full(g_str_hash, g_str_equal, NULL, string_free) };
    const char *section = "";

    for (guint i = 0; i < lines->len; i++) {
        const char *line = lines->pdata[i];
        g_autofree char *option = option_name(kind, line);
        /* What follows an empty line, such as a disabled section, must not join the one above. */
        bool follows_gap =
            kind == HISTORY_SECTIONS && i > 0 && *(char *)lines->pdata[i - 1] == '\n';

        section = is_header(kind, line) || follows_gap ? line : section;
        if (line[0] != '\n' && (kind != HISTORY_USERS || !add_permissions(&parts, line))) {
            parts_add(&parts, by_section ? section : option, line);
        }
    }
    return parts;
}

/* Returns: (transfer container): the names of @now, and those of only @old at their old place */
static GPtrArray *
merged_order(const Parts *old, const Parts *now)
{
    GPtrArray *names = g_ptr_array_new();
    g_autoptr(GHashTable) following = g_hash_table_new(g_str_hash, g_str_equal);

    for (guint i = 0; i < old->names->len; i++) {
        g_hash_table_insert(following, old->names->pdata[i], GUINT_TO_POINTER(i + 1));
    }
    for (guint i = 0, next = 0;; i++) {
        while (next < old->names->len && parts_get(now, old->names->pdata[next]) == NULL) {
            g_ptr_array_add(names, old->names->pdata[next++]);
        }
        if (i == now->names->len) {
            return names;
        }
        g_ptr_array_add(names, now->names->pdata[i]);
        next = GPOINTER_TO_UINT(g_hash_table_lookup(following, now->names->pdata[i]));
        next = next != 0 ? next : G_MAXUINT;
    }
}

static char *
merge_parts(HistoryKind kind, const char *before, const char *after, const char *current,
            bool by_section)
{
    g_auto(Parts) old = split(kind, before, by_section), base = split(kind, after, by_section);
    g_auto(Parts) now = split(kind, current, by_section);
    g_autoptr(GPtrArray) names = merged_order(&old, &now);
    g_autoptr(GString) out = g_string_new(NULL);

    for (guint i = 0; i < names->len; i++) {
        const char *wanted = parts_get(&old, names->pdata[i]);
        const char *made = parts_get(&base, names->pdata[i]);
        const char *text = parts_get(&now, names->pdata[i]);
        g_autofree char *merged = NULL;

        if (g_strcmp0(text, made) == 0) {
            text = wanted;
        } else if (g_strcmp0(wanted, made) != 0 && g_strcmp0(wanted, text) != 0) {
            bool in_all = wanted != NULL && made != NULL && text != NULL;

            text = merged =
                by_section && in_all ? merge_parts(kind, wanted, made, text, false) : NULL;
            if (merged == NULL) {
                return NULL;
            }
        }
        if (text != NULL) {
            g_string_append(out, by_section && out->len > 0 ? "\n" : "");
            g_string_append(out, text);
        }
    }
    if (by_section && out->len > 0 && g_str_has_suffix(current, "\n\n")) {
        g_string_append_c(out, '\n');
    }
    return g_strdup(out->str);
}

char *
history_merge(HistoryKind kind, const char *before, const char *after, const char *current)
{
    if (strcmp(current, after) == 0 || strcmp(current, before) == 0) {
        return g_strdup(before);
    }
    if (kind == HISTORY_LINES || kind == HISTORY_FENCE) {
        return merge_lines(before, after, current);
    }
    return merge_parts(kind, before, after, current,
                       kind == HISTORY_SECTIONS || kind == HISTORY_VM);
}
