#include "history/lookup.h"
#include "history/core/diff.h"
#include "history/core/files.h"
#include "history/reader.h"

/* Replaces @lines by those of @version, and @index by the same line's index there.
 * Returns: false if @version does not have the line */
static bool
trace_line(const HistoryLog *log, const HistoryVersion *version, GPtrArray **lines, guint *index)
{
    g_autoptr(GBytes) content = NULL;
    g_autoptr(GPtrArray) newer = *lines;
    guint line = *index;

    history_log_content(log, version, &content, NULL);
    g_autofree char *text = history_text(content);
    *lines = history_lines(text);
    g_autoptr(GArray) hunks = history_diff(*lines, newer);
    for (guint i = 0; i < hunks->len; i++) {
        const HistoryHunk *hunk = &g_array_index(hunks, HistoryHunk, i);

        if (line >= hunk->new_end) {
            *index = line - hunk->new_end + hunk->old_end;
        } else if (line >= hunk->new_start) {
            return false;
        }
    }
    return line < newer->len;
}

uint64_t
history_line_revision(CfsClient *cfs, const char *path, unsigned line)
{
    g_autoptr(HistoryStore) store = history_read(cfs, NULL, NULL);
    g_autofree char *key = history_key(path);
    const HistoryLog *log = store != NULL ? history_store_log(store) : NULL;
    const HistoryVersion *last = log != NULL ? history_log_at(log, key, UINT64_MAX) : NULL;
    size_t length;
    g_autofree char *text = last != NULL ? cfs_read(cfs, last->path, NULL, &length, NULL) : NULL;

    if (text == NULL || line == 0) {
        return 0;
    }
    g_autoptr(GPtrArray) lines = history_lines(text);
    g_autoptr(GArray) changes = history_log_changes(log, key);
    guint index = line - 1;
    if (!trace_line(log, last, &lines, &index)) {
        return 0;
    }
    for (guint i = changes->len; i-- > 0;) {
        const HistoryChange *change = &g_array_index(changes, HistoryChange, i);

        if (!trace_line(log, change->before, &lines, &index)) {
            return change->after->revision;
        }
    }
    return 0;
}

uint64_t
history_deletion_revision(CfsClient *cfs, const char *path)
{
    g_autoptr(HistoryStore) store = history_read(cfs, NULL, NULL);
    g_autofree char *key = history_key(path);
    g_autoptr(GArray) changes =
        store != NULL ? history_log_changes(history_store_log(store), key) : NULL;

    if (changes == NULL || changes->len == 0) {
        return 0;
    }
    const HistoryVersion *last = g_array_index(changes, HistoryChange, changes->len - 1).after;
    return last->absent ? last->revision : 0;
}
