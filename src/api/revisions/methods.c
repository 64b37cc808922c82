#include "api/revisions/revisions_priv.h"
#include <inttypes.h>
#include "history/core/secrets.h"

#define PARAMS_FILES                                                                               \
    API_PARAM(                                                                                     \
        RevisionArgs, path, API_STRING, .optional = true, .max_length = 4096,                      \
        .doc = "Only this file or directory of /etc/pve. A VM's file is followed across nodes."),  \
        API_PARAM(RevisionArgs, vmid, API_VMID, .optional = true,                                  \
                  .doc = "Only the configuration and the firewall of this VM.")
#define PARAM_SINCE                                                                                \
    API_PARAM(                                                                                     \
        RevisionArgs, since, API_STRING, .optional = true, .max_length = 64,                       \
        .doc = "The changes from this time on: @EPOCH, a date and time, or an age such as 10m.")

/* ------------------------------------------------------------------ list */

static int
newest_first(gconstpointer left, gconstpointer right)
{
    const HistoryVersion *a = ((const HistoryChange *)left)->after;
    const HistoryVersion *b = ((const HistoryChange *)right)->after;

    return a->revision > b->revision ? -1 : a->revision < b->revision;
}

static JsonObject *
row_of(const HistoryChange *changes, guint count)
{
    const HistoryVersion *first = changes[0].after;
    JsonObject *row = q_json_with_int("revision", (int64_t)first->revision);
    JsonArray *files = json_array_new();

    for (guint i = 0; i < count; i++) {
        json_array_add_string_element(files, changes[i].after->path);
        first = changes[i].after->number < first->number ? changes[i].after : first;
    }
    json_object_set_int_member(row, "time", first->time_s);
    json_object_set_string_member(row, "user", first->user);
    json_object_set_string_member(row, "node", first->node);
    json_object_set_string_member(row, "command", first->command);
    q_json_set_optional(row, "task", first->task[0] != '\0' ? first->task : NULL);
    json_object_set_array_member(row, "files", files);
    return row;
}

static JsonArray *
rows_of(ApiCall *call, const RevisionArgs *args, Selection *selection)
{
    int64_t total = 0;

    g_array_sort(selection->changes, newest_first);
    JsonArray *rows = json_array_new();
    for (guint i = 0, count = 1; i < selection->changes->len; i += count, count = 1, total++) {
        const HistoryChange *first = &g_array_index(selection->changes, HistoryChange, i);

        while (i + count < selection->changes->len && newest_first(first, first + count) == 0) {
            count++;
        }
        if (total >= args->start && (args->limit == 0 || total - args->start < args->limit)) {
            json_array_add_object_element(rows, row_of(first, count));
        }
    }
    if (call->method == &api_revisions_list) {
        api_set_total(call, total);
    }
    return rows;
}

static JsonNode *
list_run(ApiCall *call, const void *data, GError **error)
{
    g_autoptr(Selection) selection = selection_read(call, data, error);

    return selection != NULL ? q_json_node_array(rows_of(call, data, selection)) : NULL;
}

JsonArray *
api_revisions_since(ApiCall *call, int64_t since_s, uint32_t vmid, bool *is_cut, GError **error)
{
    g_autofree char *since = g_strdup_printf("@%" PRId64, since_s);
    const RevisionArgs args = { .since = since, .vmid = vmid };
    g_autoptr(Selection) selection = selection_read(call, &args, error);

    if (selection == nullptr) {
        return nullptr;
    }
    /* The other files of that list are merely older than the history. */
    *is_cut = false;
    for (guint i = 0; i < selection->expired->len; i++) {
        g_autofree char *key = history_key(selection->expired->pdata[i]);
        const GPtrArray *versions = g_hash_table_lookup(selection->log->files, key);

        *is_cut |= versions != nullptr && ((const HistoryVersion *)versions->pdata[0])->is_oldest;
    }
    return rows_of(call, &args, selection);
}

static const ApiParam list_params[] = {
    PARAMS_FILES,
    PARAM_SINCE,
    API_PARAM(RevisionArgs, start, API_INTEGER, .optional = true, API_MIN(0), .def = "0",
              .doc = "Number of revisions to leave out at the beginning."),
    API_PARAM(RevisionArgs, limit, API_INTEGER, .optional = true, API_MIN(0), .def = "0",
              .doc = "Maximum number of revisions; 0: all."),
    { 0 },
};

static const ApiColumn list_columns[] = {
    { "revision", API_INTEGER, .doc = "Number of the change, the same on all nodes." },
    { "time", API_INTEGER, .renderer = "timestamp", .doc = "Time of the change." },
    { "user", API_STRING, .doc = "User or token; empty if unknown." },
    { "node", API_STRING, .doc = "Node that made the change; empty if unknown." },
    { "command", API_STRING, .doc = "Command, API call, task type or program, without arguments." },
    { "task", API_STRING, .optional = true, .doc = "UPID of the task." },
    { "files", API_STRINGS, .doc = "Changed files, relative to /etc/pve." },
    { 0 },
};

const ApiMethod api_revisions_list = {
    .verb = API_GET,
    .path = "/cluster/revisions",
    .doc = "Changes of the configuration that the caller may read, newest first.",
    .params = list_params,
    .returns = API_ROWS,
    .columns = list_columns,
    .access = "all+",
    .as_root = true,
    .run = list_run,
};

/* ------------------------------------------------------------------ diff */

static JsonNode *
diff_run(ApiCall *call, const void *data, GError **error)
{
    g_autoptr(Selection) selection = selection_read(call, data, error);
    g_autoptr(GString) diff = g_string_new(NULL);

    if (selection == NULL) {
        return NULL;
    }
    const HistoryChange *changes = &g_array_index(selection->changes, HistoryChange, 0);
    for (guint i = 0; i < selection->changes->len; i++) {
        const HistoryVersion *before = changes[i].before, *after = changes[i].after;
        g_autoptr(GBytes) old = NULL, new = NULL;

        if (!history_log_content(selection->log, before, &old, error)
            || !history_log_content(selection->log, after, &new, error)) {
            return NULL;
        }
        g_autofree char *text =
            history_show((HistorySide){ before != NULL ? before->path : NULL, old },
                         (HistorySide){ after->path, new });
        g_string_append(diff, text);
    }
    JsonObject *row = row_of(changes, selection->changes->len);
    json_object_set_string_member(row, "diff", diff->str);
    return q_json_node_object(row);
}

static const ApiParam diff_params[] = {
    API_PARAM(RevisionArgs, revision, API_INTEGER, API_MIN(1), .doc = "Number of the change."),
    PARAMS_FILES,
    { 0 },
};

static const ApiColumn diff_columns[] = {
    { "diff", API_STRING,
      .doc = "Unified diff, with secrets masked. The other members are those of the list." },
    { 0 },
};

const ApiMethod api_revisions_diff = {
    .verb = API_GET,
    .path = "/cluster/revisions/{revision}",
    .doc = "One change of the configuration, as a unified diff.",
    .params = diff_params,
    .returns = API_OBJECT,
    .columns = diff_columns,
    .access = "all+",
    .as_root = true,
    .run = diff_run,
};

/* ------------------------------------------------------------------ revert */

static const ApiParam revert_params[] = {
    API_PARAM(RevisionArgs, revision, API_INTEGER, .optional = true, API_MIN(1),
              .doc = "The change to undo, unless `since` is given."),
    PARAMS_FILES,
    PARAM_SINCE,
    API_PARAM(RevisionArgs, dry_run, API_BOOLEAN, API_NAME("dry-run"), .optional = true, .def = "0",
              .doc = "Check the revert and show it, but change nothing."),
    API_PARAM(
        RevisionArgs, confirm, API_BOOLEAN, .optional = true, .def = "0",
        .doc =
            "Revert even if the firewall then cuts off the caller, a storage or a fence device."),
    { 0 },
};

static const ApiColumn revert_columns[] = {
    { "files", API_STRINGS, .doc = "Files that the revert changes." },
    { "diff", API_STRING, .doc = "Unified diff of the revert, with secrets masked." },
    { "skipped", API_STRINGS, .doc = "Changes that are not undone, with the reason." },
    { "warnings", API_STRINGS, .doc = "What needs attention afterwards." },
    { "dry-run", API_BOOLEAN, .doc = "Nothing was changed." },
    { "preflight", API_OBJECT, .optional = true,
      .doc = "Of a dry run: its consequences, as from GET /cluster/preflight." },
    { 0 },
};

const ApiMethod api_revisions_revert = {
    .verb = API_POST,
    .path = "/cluster/revisions",
    .doc = "Undo one change of the configuration, or all since a time, as a new change.",
    .params = revert_params,
    .returns = API_OBJECT,
    .columns = revert_columns,
    .access = "all+",
    .as_root = true,
    .needs_quorum = true,
    .again = true,
    .run = revert_run,
};

const ApiMethod *const api_revisions_methods[] = {
    &api_revisions_list,  &api_revisions_diff,          &api_revisions_revert,
    &api_revisions_erase, &api_revisions_erase_on_node, NULL
};
