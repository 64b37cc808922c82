#pragma once
#include "access/keys.h"
#include "api/call.h"
#include "ops/cluster/membership.h"
#include "http/callers.h"
#include "http/identity.h"
#include "http/kept.h"
#include "http/server.h"
#include "http/shared.h"

/* One call of the API inside quorate-apid: apid.c has the connections and the main loop, call.c
 * what a thread does with it. */
typedef struct {
    ApiHost host; /* first: what api/ hands back is this */
    HttpKept *kept;
    HttpVerifier *verifier;
    HttpServer *server;
    GThreadPool *pool;
    char *node;
    uid_t proxy_uid;
    bool has_proxy;
    int uploads;                      /* under way */
    HttpCallers *callers, *uploaders; /* with calls, and with uploads, under way */
    HttpCallers *strangers;           /* addresses with calls without a login */
    ClusterView *view;
    HttpShared *shared;
    ClusterUpkeep *upkeep; /* of the house's thread alone */
} Apid;

/* One call on its way through a thread. */
typedef struct {
    Apid *apid;
    HttpRequest *request; /* main loop only */
    HttpFormat format;
    ApiVerb verb;
    char *path; /* behind /api2/FORMAT */
    char *query, *content_type;
    GBytes *body;
    char *user,
        *member; /* verified; NULL until a thread has done that, unless root names the user */
    char *claimed_user, *claimed_member; /* by the headers */
    bool is_local_root;                  /* a process of root on this node, as itself */
    char *client, *reject, *cookie, *authorization, *csrf;
    Ticket *ticket; /* (nullable): as shown, also if it is invalid */
    char *last_event;
    char *caller; /* as whom it counts among them; NULL: not */
    bool is_stranger;
    char *on_behalf; /* whom another member acts for */
    bool forwarded, is_login, download, takes_gzip;
    bool is_metrics;   /* GET HTTP_METRICS_PATH */
    bool is_tunnel;    /* the connection goes to a process of its own */
    bool is_page;      /* our console, whose ticket lives in a cookie that no script can read */
    bool is_console;   /* any request of it, not only those about its ticket */
    bool is_proxmoxer; /* or another user of its HTTP library */
    HttpAnswer answer;
    char *text;        /* of a download */
    char *set_cookie;  /* of a page's login */
    GBytes *packed;    /* the answer's body, if it is worth it */
    GBytes *plain;     /* the same, not packed, if others have it too */
    ApiStream *stream; /* instead of an answer */
    bool is_websocket;
    int tries;         /* to reach its console */
    char *websocket;   /* header lines of its handshake, for another node */
    char *console;     /* the socket that it is let in to */
    GIOStream *onward; /* another node, which answers instead */
    GIOStream *upload; /* the connection, with the file on it */
    GByteArray *unread;
    size_t upload_length;
    bool is_file_download; /* it takes the connection as an upload does */
    const ApiMethod *method;
} Call;

void http_call_free(Call *call);

/** http_call_work: of the thread pool: runs the method and packs the answer, then apid.c's
 *  http_call_done() goes on in the main loop. */
void http_call_work(gpointer call, gpointer unused);
gboolean http_call_done(gpointer call);

/** http_call_upload: a thread of its own: takes the file from call->upload, then as above; answers
 * on that connection itself, unless another node is to have it (call->onward). */
gpointer http_call_upload(gpointer call);

/** http_call_download: likewise, for a response that is a file. */
gpointer http_call_download(gpointer call);
