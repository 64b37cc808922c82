#include "view/view_priv.h"
#include <sys/stat.h>
#include <unistd.h>
#include "base/sorted.h"
#include "task/task.h"
#include "task/upid.h"

enum {
    LOOK_MS = 250, /* while tasks run: however much they say, the ring gets no more messages */
    TOLD_MAX = 50, /* at once, to fit a status key; the others at the next look */
};

struct ViewTails {
    CfsClient *cfs;
    GHashTable *sizes; /* UPID of a running task → bytes of its log, as told */
    guint source;
    bool telling;
};

static void
on_told(CfsClient *client, JsonObject *ok, const GError *error, gpointer data)
{
    ((ViewTails *)data)->telling = false;
}

static JsonArray *
take_grown(ViewTails *tails)
{
    g_autoptr(GPtrArray) upids = q_sorted_keys(tails->sizes);
    JsonArray *rows = json_array_new();

    for (guint i = 0; i < upids->len && json_array_get_length(rows) < TOLD_MAX; i++) {
        int64_t *told = g_hash_table_lookup(tails->sizes, upids->pdata[i]);
        int log = task_log_open(upids->pdata[i]);
        struct stat info;
        bool grown = log >= 0 && fstat(log, &info) == 0 && info.st_size != *told;

        if (log >= 0) {
            close(log);
        }
        if (grown) {
            JsonObject *row = json_object_new();
            *told = info.st_size;
            json_object_set_string_member(row, "upid", upids->pdata[i]);
            json_object_set_string_member(row, "node", cfs_client_node(tails->cfs));
            json_object_set_int_member(row, "size", *told);
            json_array_add_object_element(rows, row);
        }
    }
    return rows;
}

static gboolean
on_look_time(gpointer data)
{
    ViewTails *tails = data;
    g_autoptr(JsonNode) grown = tails->telling ? NULL : q_json_node_array(take_grown(tails));

    if (grown != NULL && json_array_get_length(json_node_get_array(grown)) > 0) {
        g_autofree char *text = q_json_text(grown, Q_JSON_COMPACT);
        JsonObject *arguments = json_object_new();
        json_object_set_string_member(arguments, "key", VIEW_TAILS_KEY);
        json_object_set_string_member(arguments, "text", text);
        tails->telling = true;
        cfs_client_send(tails->cfs, "status.set", arguments, on_told, tails);
    }
    return G_SOURCE_CONTINUE;
}

void
view_tails_follow(ViewTails *tails, JsonArray *tasks)
{
    g_autoptr(GHashTable) before = tails->sizes;

    tails->sizes = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, g_free);
    for (guint i = 0; i < json_array_get_length(tasks); i++) {
        JsonObject *task = json_array_get_object_element(tasks, i);
        const char *upid = q_json_string(task, "upid", "");
        const int64_t *told = g_hash_table_lookup(before, upid);

        if (!json_object_has_member(task, "endtime")) {
            g_hash_table_insert(tails->sizes, g_strdup(upid),
                                told != NULL ? g_memdup2(told, sizeof *told) : g_new0(int64_t, 1));
        }
    }
    if (g_hash_table_size(tails->sizes) == 0) {
        g_clear_handle_id(&tails->source, g_source_remove);
    } else if (tails->source == 0) {
        tails->source = g_timeout_add(LOOK_MS, on_look_time, tails);
    }
}

GPtrArray *
view_tails_parts(const char *text)
{
    g_autoptr(JsonNode) list = q_json_parse(text, -1, NULL);
    JsonArray *rows = q_json_rows(list);
    GPtrArray *parts = view_parts_new();

    for (guint i = 0; rows != NULL && i < json_array_get_length(rows); i++) {
        JsonObject *row = json_array_get_object_element(rows, i);
        g_autoptr(Upid) upid = upid_parse(q_json_string(row, "upid", ""), NULL);

        if (upid != NULL) {
            g_autofree char *path = g_strconcat("/nodes/", upid->node, NULL);
            view_add_part(parts, path, "Sys.Audit", q_json_object_text(row, Q_JSON_COMPACT));
            ((ViewPart *)parts->pdata[parts->len - 1])->owner = g_strdup(upid->user);
        }
    }
    return parts;
}

ViewTails *
view_tails_new(CfsClient *cfs)
{
    ViewTails *tails = g_new0(ViewTails, 1);

    tails->cfs = cfs;
    tails->sizes = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, g_free);
    return tails;
}

void
view_tails_free(ViewTails *tails)
{
    if (tails != NULL) {
        g_clear_handle_id(&tails->source, g_source_remove);
        g_hash_table_unref(tails->sizes);
        g_free(tails);
    }
}
