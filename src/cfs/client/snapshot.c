#include "cfs/client/snapshot.h"
#include "rpc/frame.h"

/* Each round lists the versions of all files at one moment, and reads those that it lacks. A list
 * carries the content of what has changed since the last one, so busy files cannot starve it. */

enum { ROUNDS_MAX = 20 };

typedef struct {
    CfsClient *cfs;
    GHashTable *cache; /* "VERSION PATH" -> GBytes */
    JsonObject *changed;
} Reader;

/* Returns: (transfer none): NULL without an error if the file no longer has @version */
static GBytes *
content_at(Reader *reader, const char *path, int64_t version, GError **error)
{
    g_autofree char *key = g_strdup_printf("%" G_GINT64_FORMAT " %s", version, path);
    GBytes *content = g_hash_table_lookup(reader->cache, key);
    JsonObject *file = q_json_object(reader->changed, path);
    g_autoptr(JsonObject) fetched = NULL;

    if (content != NULL) {
        return content;
    }
    if (file == NULL) {
        fetched = cfs_client_call(reader->cfs, "get", q_json_with_string("path", path),
                                  CFS_TIMEOUT_MS, error);
        file = fetched;
    }
    if (g_error_matches(*error, Q_ERROR, Q_ERROR_NOT_FOUND)) {
        g_clear_error(error);
    }
    content = file != NULL && q_json_int(file, "version", 0) == version
                  ? cfs_json_bytes(file, error)
                  : NULL;
    if (content != NULL) {
        g_hash_table_insert(reader->cache, g_steal_pointer(&key), content);
    }
    return content;
}

static GHashTable *
files_new(void)
{
    return g_hash_table_new_full(g_str_hash, g_str_equal, g_free, (GDestroyNotify)g_bytes_unref);
}

/* Returns: NULL without an error if another round is needed */
static GHashTable *
read_listed(Reader *reader, JsonObject *versions, bool (*wanted)(const char *), GError **error)
{
    g_autoptr(GHashTable) files = files_new();
    g_autoptr(GList) paths = json_object_get_members(versions);
    bool complete = true;

    for (const GList *path = paths; path != NULL && *error == NULL; path = path->next) {
        if (wanted != NULL && !wanted(path->data)) {
            continue;
        }
        GBytes *content =
            content_at(reader, path->data, q_json_int(versions, path->data, 0), error);
        complete = complete && content != NULL;
        if (complete) {
            g_hash_table_insert(files, g_strdup(path->data), g_bytes_ref(content));
        }
    }
    return complete ? g_steal_pointer(&files) : NULL;
}

GHashTable *
cfs_snapshot(CfsClient *cfs, bool (*wanted)(const char *path), GError **error)
{
    g_autoptr(GHashTable) cache = files_new();
    GHashTable *files = NULL;
    GError *failure = NULL;
    int64_t since = -1;

    for (int round = 0; round < ROUNDS_MAX && files == NULL && failure == NULL; round++) {
        g_autoptr(JsonObject) list = cfs_client_call(cfs, "files", q_json_with_int("since", since),
                                                     CFS_TIMEOUT_MS, &failure);

        if (list != NULL) {
            Reader reader = { cfs, cache, q_json_object(list, "changed") };

            since = q_json_int(list, "newest", 0);
            files = read_listed(&reader, q_json_object(list, "versions"), wanted, &failure);
        }
    }
    if (failure != NULL) {
        g_propagate_error(error, failure);
    } else if (files == NULL) {
        q_set_error(error, Q_ERROR_BUSY, "/etc/pve changes too fast to be read consistently");
    }
    return files;
}
