#include "cfs/client/read_cache.h"
#include <string.h>
#include "base/property_string.h"
#include "cfs/client/changes.h"
#include "cfs/client/client_link.h"

enum { CACHE_MAX_BYTES = 8 * 1024 * 1024, FILE_MAX_BYTES = 256 * 1024 };

/* Text, because a JsonObject cannot be shared between threads. */
typedef struct {
    uint64_t stamp;
    bool found;
    char text[]; /* the response, or the message of Q_ERROR_NOT_FOUND */
} Entry;

static struct {
    char *socket_path; /* NULL: disabled */
    GMutex mutex;      /* guards the rest */
    CfsChanges *changes;
    GHashTable *entries; /* request -> Entry */
    size_t bytes;        /* added since it was last emptied */
} cache;

void
cfs_read_cache_enable(const char *socket_path)
{
    cache.socket_path = g_strdup(socket_path);
    cache.entries = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, g_free);
}

static CfsCounter
counter_of(const CfsClient *client, const char *op, JsonObject *arguments)
{
    guint count = arguments != NULL ? json_object_get_size(arguments) : 0;

    if (count == 0) {
        return q_is_word_of("hello quorum members", op) ? CFS_COUNTER_STATE : CFS_COUNTER_NONE;
    }
    if (q_is_word_of("get list", op)) { /* names with a dot in front are generated */
        return q_json_string(arguments, "path", ".")[0] != '.' ? CFS_COUNTER_TREE
                                                               : CFS_COUNTER_NONE;
    }
    const char *node = q_json_string(arguments, "node", "");
    return strcmp(op, "status.get") == 0 ? cfs_counter_of_status(
               node[0] != '\0' ? node : client->node, q_json_string(arguments, "key", ""))
                                         : CFS_COUNTER_NONE;
}

CfsCacheQuery
cfs_cache_query(const CfsClient *client, const char *op, JsonObject *arguments)
{
    /* A client with watches relies on the order of responses and notifications. One that relays
     * sees another state of quorum, but the same status keys. */
    if (g_strcmp0(client->path, cache.socket_path) != 0 || client->async || client->watches->len > 0
        || (client->relay && strcmp(op, "status.get") != 0)) {
        return (CfsCacheQuery){ 0 };
    }
    g_mutex_lock(&cache.mutex);
    if (cache.changes == NULL) {
        cache.changes = cfs_changes_open(cache.socket_path, NULL);
    }
    uint64_t stamp = cfs_changes_stamp(cache.changes, counter_of(client, op, arguments));
    g_mutex_unlock(&cache.mutex);
    if (stamp == 0) {
        return (CfsCacheQuery){ 0 };
    }
    g_autofree char *text =
        arguments != NULL ? q_json_object_text(arguments, Q_JSON_COMPACT) : NULL;
    return (CfsCacheQuery){ g_strconcat(op, " ", text, NULL), stamp };
}

void
cfs_cache_query_clear(CfsCacheQuery *query)
{
    g_clear_pointer(&query->key, g_free);
}

bool
cfs_cache_find(const CfsCacheQuery *query, JsonObject **ok, GError **error)
{
    if (query->key == NULL) {
        return false;
    }
    g_mutex_lock(&cache.mutex);
    const Entry *entry = g_hash_table_lookup(cache.entries, query->key);
    g_autofree char *text =
        entry != NULL && entry->stamp == query->stamp ? g_strdup(entry->text) : NULL;
    bool found = text != NULL && entry->found;
    g_mutex_unlock(&cache.mutex);

    *ok = found ? q_json_parse_object(text, -1, NULL) : NULL;
    if (text != NULL && !found) {
        g_set_error_literal(error, Q_ERROR, Q_ERROR_NOT_FOUND, text);
        return true;
    }
    return *ok != NULL;
}

void
cfs_cache_store(const CfsCacheQuery *query, JsonObject *ok, const GError *error)
{
    if (query->key == NULL
        || (ok != NULL ? q_json_int(ok, "size", 0) > FILE_MAX_BYTES
                       : !g_error_matches(error, Q_ERROR, Q_ERROR_NOT_FOUND))) {
        return;
    }
    g_autofree char *text =
        ok != NULL ? q_json_object_text(ok, Q_JSON_COMPACT) : g_strdup(error->message);
    size_t bytes = strlen(text) + 1;
    Entry *entry = g_malloc(sizeof *entry + bytes);

    entry->stamp = query->stamp;
    entry->found = ok != NULL;
    memcpy(entry->text, text, bytes);
    g_mutex_lock(&cache.mutex);
    if (cache.bytes > CACHE_MAX_BYTES) {
        g_hash_table_remove_all(cache.entries);
        cache.bytes = 0;
    }
    cache.bytes += bytes;
    g_hash_table_insert(cache.entries, g_strdup(query->key), entry);
    g_mutex_unlock(&cache.mutex);
}
