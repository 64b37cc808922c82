#pragma once
#include "access/core/ticket.h"
#include "access/core/user_cfg.h"
#include "api/bind.h"
#include "task/worker.h"
#include "view/view.h"

/*
 * A call of a method: bind, allow, place, run, check (README). Thread-safe; each call has its own
 * client of cfsd.
 */
typedef struct ApiSession ApiSession;

/* What stands beside an answer's data. */
typedef struct {
    int64_t total;         /* -1: none */
    char *upid;            /* of the task that was started; NULL: none. For the audit. */
    char *changes;         /* out (transfer full) (nullable): not applied yet */
    char *caution;         /* out (transfer full) (nullable): of api_caution() */
    JsonArray *statements; /* out (transfer full) (nullable): of api_caution_with() */
    bool takes_text;       /* in: an answer may come as text: */
    GBytes *text;   /* out (transfer full): JSON of the answer; the returned node is null then */
    UserCfg *users; /* in (nullable): as the caller has just read them; a look asks cfsd */
} ApiExtra;

/* What a program brings: things that stand above this folder. */
typedef struct {
    /** forward: the same call on another node over TLS. @parameters without those of @path. With
     *  neither cookie nor authorization in @session: as root, by a PVENODE ticket.
     *  Returns: (transfer full): its "data"; @extra (out) (optional): total and changes */
    JsonNode *(*forward)(const ApiSession *session, const char *node, ApiVerb verb,
                         const char *path, JsonObject *parameters, ApiExtra *extra, GError **error);
    /** tunnel: bytes both ways to a process for @path on @node, as root of this node.
     *  @address: (nullable): of the node, where it is not to be the cluster's.
     *  Returns: (transfer full) */
    GIOStream *(*tunnel)(const ApiSession *session, const char *node, const char *address,
                         const char *path, GError **error);
    /** ask: a secret from the terminal, without echo. NULL: there is no terminal. */
    char *(*ask)(const char *prompt, GError **error);
} ApiHost;

struct ApiSession {
    const ApiHost *host;
    const char *user;   /* NULL: nobody has logged in */
    const char *client; /* address; NULL: this machine */
    const char *node;   /* this node */
    ApiOrigin origin;
    bool is_cli;
    ApiCaller caller;
    ClusterView *view; /* (nullable): that the program keeps current; else a call makes its own */
    bool no_forward;   /* it came from another node already, or --noproxy */
    const char *cookie, *authorization,
        *csrf;            /* (nullable) as the caller sent them, for forwarding */
    const Ticket *ticket; /* (nullable): that the caller has shown; verified only if .user is set */
    const char *last_event; /* (nullable): the id that the caller of a stream got last */
    ApiStream **stream;     /* (nullable): where api_stream() puts a reference for the server */
    char **console;         /* (nullable): where api_open_console() puts the socket */
    const struct FileRestoreOutput *download; /* (nullable): takes a response that is a file */
};

/** api_download_output: (nullable): .download of the call's session */
const struct FileRestoreOutput *api_download_output(const ApiCall *call);

/** api_recheck_caller: for a call that lasts. It reads the users and their permissions again.
 *  Errors: the caller was disabled or deleted, or has logged out */
[[nodiscard]] bool api_recheck_caller(ApiCall *call, GError **error);

/** api_ticket: (nullable): .ticket of the call's session */
const Ticket *api_ticket(const ApiCall *call);

/** api_find: the method behind @verb and @path ("/nodes/node1/qemu"; parts %-decoded if @encoded);
 *  the path's parameters are added to @raw.
 *  Errors: Q_ERROR_UNSUPPORTED "Method 'GET /x' not implemented"; Q_ERROR_INVALID: a parameter of
 * the path was in @raw with another value */
const ApiMethod *api_find(ApiVerb verb, const char *path, bool encoded, JsonObject *raw,
                          GError **error);

/** api_find_id: "POST /nodes/{node}/…" or the name of a row. NULL: none. */
const ApiMethod *api_find_id(const char *id);
char *api_method_id(const ApiMethod *method); /* (transfer full) */
const char *api_verb_name(ApiVerb verb);      /* "GET" */
bool api_verb_parse(const char *name, ApiVerb *verb);

/** api_call: Returns: (transfer full): the answer; NULL with @error. @raw (nullable); @extra (out)
 *  (optional): free upid. */
JsonNode *api_call(const ApiSession *session, const ApiMethod *method, JsonObject *raw,
                   ApiExtra *extra, GError **error);

/** api_call_on: calls @verb @path on @node, which may be this one. Returns: as api_on_node() */
JsonNode *api_call_on(const ApiSession *session, const char *node, ApiVerb verb, const char *path,
                      JsonObject *parameters, GError **error);

/** api_root_session: the session of api_as_node(). Its node and client are borrowed from @call. */
ApiSession api_root_session(const ApiCall *call);

/** api_defer_cautions: warns of the @consequences of a preflight's report, if the call succeeds.
 *  They replace those of an earlier attempt. */
void api_defer_cautions(ApiCall *call, JsonArray *consequences);
bool api_has_deferred_cautions(const ApiCall *call);

/** api_give_deferred_cautions: does so at once, for a command that should warn before it acts. */
void api_give_deferred_cautions(ApiCall *call);

/** api_task_init: what workers may use; before task_main(). */
void api_task_init(const ApiHost *host);

/** api_task_run: a TaskRunFunc (task/worker.h): runs the method in this worker. */
bool api_task_run(const TaskWork *work, int *warnings, GError **error);

/** api_answer_complaint: (transfer full) (nullable): why @answer is not what the row's returns say.
 */
char *api_answer_complaint(const ApiMethod *method, JsonNode *answer);

/** api_error_text: (transfer full): for people: the message and what is blamed, a line each:
 *  "400 Parameter verification failed.\nmemory: type check …\n". @with_status: 400 in front. */
char *api_error_text(const GError *error, bool with_status);
