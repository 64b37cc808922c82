#pragma once
#include "cfs/client/changes.h"
#include "cfs/client/client_priv.h"

/* A client from within, for the files of it: its connection, and what waits for answers. */

enum {
    CFS_RETRY_MS = 100,   /* between tries to connect */
    CFS_EXPIRY_MS = 1000, /* how often old requests are looked for */
};

typedef struct {
    CfsReplyFunc reply;
    gpointer data;
    int64_t deadline_ms;
} Pending;

typedef struct {
    uint64_t id;
    char **prefixes;
    char **what;
    CfsWatchFunc notify;
    gpointer data;
} Watch;

typedef struct {
    CfsReplyFunc reply;
    gpointer data;
    GError *error;
} Refusal;

typedef enum { LINK_DOWN, LINK_HELLO, LINK_UP } LinkState;

struct CfsClient {
    gatomicrefcount refs; /* a callback may free the client */
    bool ended;
    bool relay; /* see cfs_client_set_relay() */
    char *path;
    char *program;
    GMainContext *context;
    LinkState link;
    int fd;
    GSource *source; /* of fd; only for async clients and after cfs_client_send() */
    GSource *timer;  /* reconnects, or looks for old requests */
    bool async;
    bool was_connected;
    bool connects_later; /* its greeting came from the read cache */
    CfsClientFunc connected;
    CfsClientFunc lost;
    gpointer data;
    /* Interned: callers keep them, also over a new connection. */
    const char *node;
    const char *boot;
    const char *cluster;
    uint64_t last_id;
    GHashTable *pending; /* id → Pending */
    GQueue outgoing;     /* CfsFrame, not yet sent */
    GQueue deferred;     /* JsonObject that came while a waiting call ran */
    GSource *deferred_source;
    GQueue refusals; /* Refusal: not sent at all, to be told from the main loop */
    GSource *refusal_source;
    GPtrArray *watches;
    CfsChanges *changes;  /* NULL until cfs_client_stamp() has opened them */
    int64_t last_left_ms; /* what the last refusal of a waiting call said */
    JsonObject *refusal;  /* borrowed: behind "error", while its reply function runs */
};

/* client.c */
CfsClient *cfs_client_new(const char *path, const char *program);
void cfs_client_unref(CfsClient *client);

/* client_wait.c */
void cfs_link_connect_deferred(CfsClient *client); /* see connects_later */

/* client_link.c */
void cfs_link_take_greeting(CfsClient *client, JsonObject *ok);
bool cfs_link_open(CfsClient *client, GError **error); /* and greets */
void cfs_link_close(CfsClient *client);
void cfs_link_lost(CfsClient *client); /* closes, and tells all who wait for something */
void cfs_link_answer_all(CfsClient *client, const char *why); /* UNKNOWN */

/** cfs_link_request: (transfer full) @arguments (nullable). Returns: its id; 0: not sent */
uint64_t cfs_link_request(CfsClient *client, const char *op, JsonObject *arguments,
                          CfsReplyFunc reply, gpointer data, int timeout_ms, GError **error);
void cfs_link_watch(CfsClient *client, Watch *watch);
bool cfs_link_flush(CfsClient *client); /* sends what the socket takes; false: it is broken */

bool cfs_link_receive(CfsClient *client, JsonObject **message); /* false: there is none now */
void cfs_link_handle(CfsClient *client, JsonObject *message);
void cfs_link_defer(CfsClient *client, JsonObject *message); /* handles it from the main loop */

void cfs_link_wake(CfsClient *client); /* the main loop is to look at the socket */
void cfs_link_start_timer(CfsClient *client, int interval_ms);
GSource *cfs_link_add_source(CfsClient *client, GSource *source, GSourceFunc func);
