#pragma once
#include "base/json.h"
#include "cfs/client/client.h"

/*
 * Responses to waiting calls that only read, kept for a whole process while cfsd's change counters
 * (changes.h) show them to be current. For a daemon whose threads poll. With it, a new client
 * connects only when it has a request to send.
 */

/** cfs_read_cache_enable: for the clients of @socket_path. Call it before any thread starts. */
void cfs_read_cache_enable(const char *socket_path);

/* For the client. */

typedef struct {
    char *key; /* NULL: the response is not cached */
    uint64_t stamp;
} CfsCacheQuery;

void cfs_cache_query_clear(CfsCacheQuery *query);
G_DEFINE_AUTO_CLEANUP_CLEAR_FUNC(CfsCacheQuery, cfs_cache_query_clear)

/** cfs_cache_query: call it before the request is sent. @arguments: (nullable) */
CfsCacheQuery cfs_cache_query(const CfsClient *client, const char *op, JsonObject *arguments);
/** cfs_cache_find: Returns: whether a response is cached; then either @ok or @error is set */
bool cfs_cache_find(const CfsCacheQuery *query, JsonObject **ok, GError **error);
/** cfs_cache_store: @ok, @error: (nullable): the response */
void cfs_cache_store(const CfsCacheQuery *query, JsonObject *ok, const GError *error);
