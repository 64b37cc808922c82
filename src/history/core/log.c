#include "history/core/log.h"
#include "base/sorted.h"
#include "base/text_encoding.h"
#include "history/core/files.h"

enum { SAVE_S = 2 };

HistoryLog *
history_log_new(void)
{
    HistoryLog *log = g_new0(HistoryLog, 1);

    log->files =
        g_hash_table_new_full(g_str_hash, g_str_equal, g_free, (GDestroyNotify)g_ptr_array_unref);
    log->unsaved = g_hash_table_new(NULL, NULL);
    return log;
}

void
history_log_free(HistoryLog *log)
{
    if (log != NULL) {
        g_hash_table_unref(log->files);
        g_hash_table_unref(log->unsaved);
        g_free(log);
    }
}

static guint
count_up_to(const GPtrArray *versions, uint64_t number)
{
    guint low = 0, high = versions->len;

    while (low < high) {
        guint middle = (low + high) / 2;

        if (((const HistoryVersion *)versions->pdata[middle])->number <= number) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low;
}

HistoryVersion *
history_log_at(const HistoryLog *log, const char *key, uint64_t number)
{
    const GPtrArray *versions = g_hash_table_lookup(log->files, key);
    guint count = versions != NULL ? count_up_to(versions, number) : 0;

    return count > 0 ? versions->pdata[count - 1] : NULL;
}

bool
history_log_lacks(const HistoryLog *log, const char *key, uint64_t revision)
{
    const GPtrArray *versions = g_hash_table_lookup(log->files, key);
    const HistoryVersion *oldest = versions != NULL ? versions->pdata[0] : NULL;

    return oldest != NULL && oldest->is_oldest && oldest->number >= revision;
}

HistoryVersion *
history_log_find(const HistoryLog *log, const char *key, uint64_t number)
{
    HistoryVersion *version = history_log_at(log, key, number);

    return version != NULL && version->number == number ? version : NULL;
}

GPtrArray *
history_log_versions(const HistoryLog *log)
{
    g_autofree GPtrArray **files = q_sorted_values(log->files);
    GPtrArray *all = g_ptr_array_new();

    for (GPtrArray **file = files; *file != NULL; file++) {
        g_ptr_array_extend(all, *file, NULL, NULL);
    }
    return all;
}

bool
history_log_stored(const HistoryLog *log, const HistoryVersion *version, GBytes **content,
                   GError **error)
{
    if (!history_version_exists(version)) {
        *content = NULL;
        return true;
    }
    *content = version->size_bytes == 0   ? g_bytes_new_static("", 0)
               : version->content != NULL ? g_bytes_ref(version->content)
                                          : log->load(version, log->load_data, error);
    return *content != NULL;
}

bool
history_log_content(const HistoryLog *log, const HistoryVersion *version, GBytes **content,
                    GError **error)
{
    if (!history_log_stored(log, version, content, error)) {
        return false;
    }
    GBytes *converted = *content != NULL ? q_text_convert_file(version->path, *content) : NULL;
    if (converted != NULL) {
        g_bytes_unref(*content);
        *content = converted;
    }
    return true;
}

static bool
has_expired(const HistoryLog *log, const HistoryVersion *version)
{
    const GPtrArray *versions = g_hash_table_lookup(log->files, version->key);
    const HistoryVersion *first = versions != NULL ? versions->pdata[0] : NULL;

    return first != NULL && first->is_oldest && version->number < first->number;
}

bool
history_log_needs_content(const HistoryLog *log, const HistoryVersion *version)
{
    return version->size_bytes > 0 && !has_expired(log, version)
           && history_log_find(log, version->key, version->number) == NULL;
}

static void
drop(HistoryLog *log, GPtrArray *versions, guint from, guint to)
{
    for (guint i = from; i < to; i++) {
        g_hash_table_remove(log->unsaved, versions->pdata[i]);
        log->serial++;
    }
    g_ptr_array_remove_range(versions, from, to - from);
}

void
history_log_modified(HistoryLog *log, HistoryVersion *version)
{
    version->digest = 0;
    log->serial++;
    g_hash_table_add(log->unsaved, version);
    if (version->is_oldest) {
        GPtrArray *versions = g_hash_table_lookup(log->files, version->key);

        /* The mark outlives its version, for a node that is still offline. */
        version->is_erased |= ((HistoryVersion *)versions->pdata[0])->is_erased;
        drop(log, versions, 0, count_up_to(versions, version->number) - 1);
    }
}

void
history_log_add(HistoryLog *log, HistoryVersion *version)
{
    HistoryVersion *known = history_log_find(log, version->key, version->number);
    GPtrArray *versions = g_hash_table_lookup(log->files, version->key);

    if (version->is_erased && !has_expired(log, version) && (known == NULL || !known->is_erased)) {
        log->must_purge = true;
        log->erasures++;
    }
    if (known != NULL || has_expired(log, version)) {
        if (known != NULL && history_version_merge(known, version)) {
            history_log_modified(log, known);
        }
        history_version_free(version);
        return;
    }
    if (versions == NULL) {
        versions = g_ptr_array_new_with_free_func((GDestroyNotify)history_version_free);
        g_hash_table_insert(log->files, g_strdup(version->key), versions);
    }
    g_ptr_array_insert(versions, (gint)count_up_to(versions, version->number), version);
    history_log_modified(log, version);
}

void
history_log_observe(HistoryLog *log, HistoryVersion *version)
{
    const HistoryVersion *previous = history_log_at(log, version->key, version->number);

    if (history_version_same(previous, version)) {
        history_version_free(version);
        return;
    }
    version->is_creation &= previous == NULL;
    history_log_add(log, version);
}

bool
history_log_erase(HistoryLog *log, const char *key, uint64_t number)
{
    const GPtrArray *versions = g_hash_table_lookup(log->files, key);
    HistoryVersion *first = versions != NULL ? versions->pdata[0] : NULL;
    HistoryVersion *kept = first != NULL && first->is_oldest && first->number > number
                               ? first
                               : history_log_find(log, key, number);

    if (kept != NULL) {
        kept->is_oldest = kept->is_erased = log->must_purge = true;
        log->erasures++;
        history_log_modified(log, kept);
    }
    return kept != NULL;
}

void
history_log_truncate(HistoryLog *log, const char *key, uint64_t number)
{
    GPtrArray *versions = g_hash_table_lookup(log->files, key);

    drop(log, versions, count_up_to(versions, number), versions->len);
    if (versions->len == 0) {
        g_hash_table_remove(log->files, key);
    }
}

/* ------------------------------------------------------------------ changes */

/* An editor removes or empties a file before it writes it. A node of an earlier release does not
 * report that these steps belong together. */
static bool
is_intermediate(const HistoryVersion *version, const HistoryVersion *next)
{
    return version->revision == next->revision
           || (version->size_bytes == 0 && version->source == HISTORY_SEEN
               && next->source == HISTORY_SEEN && next->time_s - version->time_s <= SAVE_S);
}

GArray *
history_log_steps(const HistoryLog *log, const char *key)
{
    const GPtrArray *file = g_hash_table_lookup(log->files, key);
    GArray *steps = g_array_new(FALSE, FALSE, sizeof(HistoryChange));
    HistoryVersion *before = NULL;

    for (guint i = 0; file != NULL && i < file->len; i++) {
        HistoryVersion **versions = (HistoryVersion **)file->pdata;
        HistoryVersion *after = versions[i];
        bool is_baseline = i == 0 && (after->is_oldest || !after->is_creation);

        /* Nodes may have noticed one deletion at different versions of the tree. */
        for (; after->absent && i + 1 < file->len && versions[i + 1]->absent; i++) {
            after = versions[i + 1]->source > after->source ? versions[i + 1] : after;
        }
        if (is_baseline) {
            before = after;
        } else if (i + 1 == file->len || !is_intermediate(after, versions[i + 1])) {
            g_array_append_vals(steps, &(HistoryChange){ before, after }, 1);
            before = after;
        }
    }
    return steps;
}

GArray *
history_log_changes(const HistoryLog *log, const char *key)
{
    GArray *steps = history_log_steps(log, key);
    guint kept = 0;

    for (guint i = 0; i < steps->len; i++) {
        HistoryChange step = g_array_index(steps, HistoryChange, i);

        if (!history_version_same(step.before, step.after)) {
            g_array_index(steps, HistoryChange, kept++) = step;
        }
    }
    return g_array_set_size(steps, kept);
}

static bool
is_other_vm(const HistoryVersion *last, const HistoryChange *change)
{
    const HistoryVersion *after = change->after;

    if (last == NULL) {
        return true;
    }
    if (history_version_exists(change->before)) { /* a deletion may have gone unobserved */
        return after->source <= HISTORY_SEEN && after->size_bytes > 0
               && last->identity != after->identity;
    }
    return !history_version_same_content(last, after)
           && (after->identity == 0 || last->identity != after->identity);
}

uint64_t
history_log_vm_since(const HistoryLog *log, uint32_t vmid)
{
    g_autofree char *key = history_vm_key(vmid);
    const GPtrArray *file = g_hash_table_lookup(log->files, key);
    g_autoptr(GArray) changes = history_log_changes(log, key);
    const HistoryVersion *last = NULL;
    uint64_t since = file != NULL ? ((HistoryVersion *)file->pdata[0])->revision : 0;

    for (guint i = 0; i < changes->len; i++) {
        const HistoryChange *change = &g_array_index(changes, HistoryChange, i);
        bool existed = history_version_exists(change->before);

        last = existed && (last == NULL || change->before->size_bytes > 0) ? change->before : last;
        if (!change->after->absent && is_other_vm(last, change)) {
            since = change->after->revision + existed; /* that diff would show the earlier VM */
        }
    }
    return since;
}
