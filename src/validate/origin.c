#include "validate/origin.h"
#include <string.h>
#include "base/sorted.h"
#include "base/text_lines.h"
#include "history/core/files.h"
#include "sys/clock.h"
#include "validate/validate_priv.h"

/* A problem whose beginning has not been found yet. */
typedef struct {
    ConfigOrigin *origin;
    char *line;             /* its text, which tells it from problems with the same message */
    HistoryChange creation; /* if its file is missing at this point: the change that ends that */
} Open;

typedef struct {
    char *key;
    const char *path; /* at this point of the history */
    GArray *open;     /* Open */
} File;

static void
open_clear(gpointer data)
{
    g_free(((Open *)data)->line);
}

static void
file_clear(gpointer data)
{
    g_free(((File *)data)->key);
    g_array_unref(((File *)data)->open);
}

static const char *
line_of(char **lines, guint count, const ConfigProblem *problem)
{
    return problem->line >= 1 && (guint)problem->line <= count ? lines[problem->line - 1] : "";
}

static GArray *
files_of(const ConfigTree *tree, GArray *origins)
{
    GArray *files = g_array_new(FALSE, FALSE, sizeof(File));

    g_array_set_clear_func(files, file_clear);
    for (guint i = 0; i < origins->len;) {
        const char *path = g_array_index(origins, ConfigOrigin, i).path;
        g_auto(GStrv) lines = q_text_lines(config_tree_get(tree, path));
        guint count = g_strv_length(lines);
        File file = { history_key(path), path, g_array_new(FALSE, FALSE, sizeof(Open)) };

        g_array_set_clear_func(file.open, open_clear);
        for (; i < origins->len && strcmp(g_array_index(origins, ConfigOrigin, i).path, path) == 0;
             i++) {
            ConfigOrigin *origin = &g_array_index(origins, ConfigOrigin, i);
            Open open = { origin, g_strdup(line_of(lines, count, origin->problem)) };

            g_array_append_val(file.open, open);
        }
        /* The history converts what it returns, so it cannot undo a change of the encoding. */
        if (g_hash_table_contains(tree->encoding_faults, path)) {
            g_array_set_size(file.open, 0);
        }
        g_array_append_val(files, file);
    }
    return files;
}

static int
newest_first(gconstpointer left, gconstpointer right)
{
    const HistoryVersion *a = ((const HistoryChange *)left)->after;
    const HistoryVersion *b = ((const HistoryChange *)right)->after;

    return a->revision > b->revision ? -1 : a->revision < b->revision;
}

static GArray *
all_changes(const HistoryLog *log)
{
    g_autoptr(GPtrArray) keys = q_sorted_keys(log->files);
    GArray *all = g_array_new(FALSE, FALSE, sizeof(HistoryChange));

    for (guint i = 0; i < keys->len; i++) {
        g_autoptr(GArray) changes = history_log_changes(log, keys->pdata[i]);

        if (config_is_needed(history_log_at(log, keys->pdata[i], UINT64_MAX)->path)) {
            g_array_append_vals(all, changes->data, changes->len);
        }
    }
    g_array_sort(all, newest_first);
    return all;
}

static bool
go_back(ConfigTree *tree, const HistoryLog *log, const HistoryChange *change)
{
    g_autoptr(GBytes) content = NULL;

    if (!history_log_content(log, change->before, &content, NULL)) {
        return false;
    }
    config_tree_set(tree, change->after->path, NULL);
    if (content != NULL) {
        gsize size;
        const void *data = g_bytes_get_data(content, &size);
        g_autofree char *text = q_text_from(size > 0 ? data : "", size);

        config_tree_set(tree, change->before->path, text);
    }
    return true;
}

/* Of a VM's files, others see only that the VM exists.
 * Returns: (nullable): the change among @changes that matters most to @file */
static const HistoryChange *
relevant_change(const File *file, const HistoryChange *changes, guint count)
{
    const HistoryChange *found = NULL;

    for (const HistoryChange *change = changes; change < changes + count; change++) {
        if (strcmp(change->after->key, file->key) == 0) {
            return change;
        }
        if (history_vmid(change->after->key) == 0 || change->after->absent
            || !history_version_exists(change->before)) {
            found = change;
        }
    }
    return found;
}

/* Takes the problem that is @open out of @problems. @same_line: its line must be unchanged too */
static bool
take_problem(GPtrArray *problems, char **lines, guint count, const Open *open, bool same_line)
{
    for (guint i = 0; i < problems->len; i++) {
        const ConfigProblem *problem = problems->pdata[i];

        if (strcmp(problem->text, open->origin->problem->text) == 0
            && (!same_line || strcmp(line_of(lines, count, problem), open->line) == 0)) {
            g_ptr_array_remove_index(problems, i);
            return true;
        }
    }
    return false;
}

/* @tree is as it was before @change. A file that was lost and restored keeps its old problems. */
static void
check_file(ConfigTree *tree, File *file, const HistoryChange *change)
{
    const char *text = config_tree_get(tree, file->path);
    bool is_missing = text == NULL || *text == '\0';
    g_autoptr(GPtrArray) problems = config_validate(tree, file->path);
    g_auto(GStrv) lines = q_text_lines(text);
    g_autofree bool *remains = g_new0(bool, file->open->len);
    guint count = g_strv_length(lines);

    for (int same_line = 1; same_line >= 0; same_line--) {
        for (guint i = 0; i < file->open->len; i++) {
            remains[i] = remains[i]
                         || take_problem(problems, lines, count,
                                         &g_array_index(file->open, Open, i), same_line);
        }
    }
    for (guint i = file->open->len; i-- > 0;) {
        Open *open = &g_array_index(file->open, Open, i);
        HistoryChange cause = open->creation.after != NULL ? open->creation : *change;

        open->creation = is_missing ? cause : (HistoryChange){ 0 };
        open->origin->cause = is_missing || !remains[i] ? cause : (HistoryChange){ 0 };
        if (!is_missing && !remains[i]) {
            g_array_remove_index(file->open, i);
        }
    }
}

/* Returns: whether to go further back */
static bool
check_revision(ConfigTree *tree, GArray *files, const HistoryChange *changes, guint count,
               int64_t deadline_ms)
{
    bool has_open = false;

    for (guint i = 0; i < files->len; i++) {
        File *file = &g_array_index(files, File, i);
        const HistoryChange *change =
            file->open->len > 0 ? relevant_change(file, changes, count) : NULL;

        if (q_clock_mono_ms() >= deadline_ms) {
            return false;
        }
        if (change != NULL) {
            bool is_own = strcmp(change->after->key, file->key) == 0 && change->before != NULL;

            file->path = is_own ? change->before->path : file->path;
            check_file(tree, file, change);
        }
        has_open |= file->open->len > 0;
    }
    return has_open;
}

void
config_find_origins(ConfigTree *tree, const HistoryLog *log, GArray *origins, int64_t deadline_ms)
{
    g_autoptr(GArray) files = files_of(tree, origins);
    g_autoptr(GArray) changes = all_changes(log);

    for (guint i = 0, count = 0; i < changes->len; i += count) {
        const HistoryChange *first = &g_array_index(changes, HistoryChange, i);

        for (count = 0; i + count < changes->len && newest_first(first, first + count) == 0;
             count++) {
            if (!go_back(tree, log, first + count)) {
                return;
            }
        }
        if (!check_revision(tree, files, first, count, deadline_ms)) {
            return;
        }
    }
}
