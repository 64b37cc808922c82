#include "api/cluster/events.h"
#include <stdio.h>
#include "api/stream.h"

typedef struct {
    char *since;
    char **types;
} EventsArgs;

static const ApiParam events_params[] = {
    API_PARAM(EventsArgs, since, API_STRING, .optional = true, .max_length = 255,
              .doc = "Resume after the event with this ID."),
    API_PARAM(
        EventsArgs, types, API_LIST, .optional = true,
        .doc = "Only these: resource, task, tasklog, ha, quorum, link, replication, storage, log."),
    { 0 },
};

static bool
print(const char *event, const char *id, const char *text, gpointer data)
{
    printf("id: %s\nevent: %s\ndata: %s\n\n", id, event, text);
    return fflush(stdout) == 0;
}

/* A command prints them until it is ended. */
static JsonNode *
follow(ApiCall *call, const EventsArgs *args, GError **error)
{
    ClusterView *view = api_view(call, error);

    if (view == NULL) {
        return NULL;
    }
    view_listen(view, NULL, (const char *const *)args->types, args->since, print, NULL, NULL);
    while (!ferror(stdout)) {
        g_main_context_iteration(NULL, TRUE);
    }
    return q_json_node_null();
}

/* ------------------------------------------------------------------ to a client */

typedef struct {
    ClusterView *view;
    ApiStream *stream;
    char **types, *since;
} Join;

static bool
send(const char *event, const char *id, const char *text, gpointer data)
{
    return api_stream_send(data, event, id, text);
}

static void
end(gpointer stream)
{
    api_stream_close(stream);
    api_stream_unref(stream);
}

/* The view lives in the main loop. */
static gboolean
on_join(gpointer data)
{
    Join *join = data;

    view_listen(join->view, api_stream_user(join->stream), (const char *const *)join->types,
                join->since, send, join->stream, end);
    g_strfreev(join->types);
    g_free(join->since);
    g_free(join);
    return G_SOURCE_REMOVE;
}

static JsonNode *
events_run(ApiCall *call, const void *data, GError **error)
{
    const EventsArgs *args = data;

    for (int i = 0; args->types != NULL && args->types[i] != NULL; i++) {
        if (!g_strv_contains(view_event_types, args->types[i])) {
            g_autofree char *known = g_strjoinv(", ", (char **)view_event_types);
            api_blame(error, "types", "unknown event type '%s'; expected one of: %s",
                      args->types[i], known);
            return NULL;
        }
    }
    if (call->is_cli) {
        return follow(call, args, error);
    }
    ClusterView *view = api_view(call, error);
    ApiStream *stream = view != NULL ? api_stream(call, error) : NULL;
    if (stream == NULL) {
        return NULL;
    }
    Join *join = g_new0(Join, 1);
    const char *last = api_stream_last_id(stream); /* a browser comes back */
    *join =
        (Join){ view, stream, g_strdupv(args->types), g_strdup(last != NULL ? last : args->since) };
    g_idle_add(on_join, join);
    return q_json_node_null();
}

static const ApiMethod cluster_events = {
    .verb = API_GET,
    .path = "/cluster/events",
    .doc = "Stream changes as server-sent events, filtered by the caller's permissions "
           "(docs/internals/events.md).",
    .params = events_params,
    .returns = API_ANY,
    .access = "all+",
    .run = events_run,
};

const ApiMethod *const api_cluster_events_methods[] = { &cluster_events, NULL };
