#include "history/core/diff.h"
#include <string.h>

/* Myers, "An O(ND) Difference Algorithm and Its Variations". With more edits than EDITS_MAX, all
 * between the common beginning and end is one hunk. */
enum { EDITS_MAX = 1000, CONTEXT = 3 };

GPtrArray *
history_lines(const char *text)
{
    GPtrArray *lines = g_ptr_array_new_with_free_func(g_free);

    while (*text != '\0') {
        size_t length = strcspn(text, "\n");

        length += text[length] == '\n';
        g_ptr_array_add(lines, g_strndup(text, length));
        text += length;
    }
    return lines;
}

/* How many old lines the best path with @edits has passed on @diagonal. */
static int *
reach(const GArray *table, int edits, int diagonal)
{
    return &g_array_index(table, int, (edits * edits) + edits + diagonal);
}

static bool
ends_in_insertion(const GArray *table, int edits, int diagonal)
{
    return diagonal == -edits
           || (diagonal != edits
               && *reach(table, edits - 1, diagonal - 1) < *reach(table, edits - 1, diagonal + 1));
}

/* Returns: the number of edits within @range; -1: too many */
static int
search(GArray *table, const GPtrArray *old, const GPtrArray *new, HistoryHunk range)
{
    for (int edits = 0; edits <= EDITS_MAX; edits++) {
        g_array_set_size(table, (edits + 1) * (edits + 1));
        for (int k = -edits; k <= edits; k += 2) {
            int x = edits == 0                           ? (int)range.old_start
                    : ends_in_insertion(table, edits, k) ? *reach(table, edits - 1, k + 1)
                                                         : *reach(table, edits - 1, k - 1) + 1;

            while (x < (int)range.old_end && x - k < (int)range.new_end
                   && strcmp(old->pdata[x], new->pdata[x - k]) == 0) {
                x++;
            }
            *reach(table, edits, k) = x;
            if (x == (int)range.old_end && x - k == (int)range.new_end) {
                return edits;
            }
        }
    }
    return -1;
}

GArray *
history_diff(const GPtrArray *old, const GPtrArray *new)
{
    GArray *hunks = g_array_new(FALSE, FALSE, sizeof(HistoryHunk));
    g_autoptr(GArray) table = g_array_new(FALSE, TRUE, sizeof(int));
    guint start = 0;

    while (start < old->len
           && start < new->len &&strcmp(old->pdata[start], new->pdata[start]) == 0) {
        start++;
    }
    HistoryHunk range = { start, old->len, start, new->len };
    while (range.old_end > start && range.new_end > start
           && strcmp(old->pdata[range.old_end - 1], new->pdata[range.new_end - 1]) == 0) {
        range.old_end--;
        range.new_end--;
    }
    int edits = search(table, old, new, range);
    if (edits < 0) {
        return g_array_append_val(hunks, range);
    }
    for (int k = (int)old->len - (int)new->len; edits > 0; edits--) {
        bool inserts = ends_in_insertion(table, edits, k);

        k += inserts ? 1 : -1;
        int x = *reach(table, edits - 1, k);
        HistoryHunk edit = { x, x + !inserts, x - k, x - k + inserts };
        HistoryHunk *next = hunks->len > 0 ? &g_array_index(hunks, HistoryHunk, 0) : NULL;
        if (next != NULL && next->old_start == edit.old_end) {
            next->old_start = edit.old_start;
            next->new_start = edit.new_start;
        } else {
            g_array_prepend_val(hunks, edit);
        }
    }
    return hunks;
}

static void
append_lines(GString *out, char sign, const GPtrArray *lines, guint start, guint end)
{
    for (guint i = start; i < end; i++) {
        g_string_append_c(out, sign);
        g_string_append(out, lines->pdata[i]);
        if (out->str[out->len - 1] != '\n') {
            g_string_append(out, "\n\\ No newline at end of file\n");
        }
    }
}

void
history_diff_append(GString *out, const GArray *hunks, const GPtrArray *old, const GPtrArray *new)
{
    for (guint i = 0; i < hunks->len; i++) {
        const HistoryHunk *first = &g_array_index(hunks, HistoryHunk, i), *last = first;

        for (; i + 1 < hunks->len && last[1].old_start - last->old_end <= 2 * CONTEXT; i++) {
            last++;
        }
        guint lead = MIN(first->old_start, CONTEXT), trail = MIN(old->len - last->old_end, CONTEXT);
        guint old_count = lead + last->old_end - first->old_start + trail;
        guint new_count = lead + last->new_end - first->new_start + trail;
        guint at = first->old_start - lead;

        g_string_append_printf(out, "@@ -%u,%u +%u,%u @@\n", at + (old_count > 0), old_count,
                               first->new_start - lead + (new_count > 0), new_count);
        for (const HistoryHunk *hunk = first; hunk <= last; at = hunk->old_end, hunk++) {
            append_lines(out, ' ', old, at, hunk->old_start);
            append_lines(out, '-', old, hunk->old_start, hunk->old_end);
            append_lines(out, '+', new, hunk->new_start, hunk->new_end);
        }
        append_lines(out, ' ', old, at, at + trail);
    }
}
