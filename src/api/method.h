#pragma once
#include <gio/gio.h>
#include <stddef.h>
#include "base/json.h"
#include "base/key.h"
#include "api/stream.h"
#include "cfs/client/client.h"
#include "ops/ops.h"
#include "view/view.h"

/*
 * The method table: one constant row per method; REST, pvesh, the commands, completion, permission
 * checks and the reference come from it. How rows look: README.md of this folder. A new file of
 * rows: list it in meson.build and its table in methods.c.
 *
 * Rows are run in threads of apid (several at once, none twice in one thread), in commands, and in
 * task workers: they keep no state of their own and may wait.
 */
typedef enum { API_GET, API_POST, API_PUT, API_DELETE } ApiVerb;

/* What a parameter or an answer is; for parameters, the C type of the field in the arguments. */
typedef enum {
    API_NULL = 0,
    API_STRING,  /* char * */
    API_BOOLEAN, /* bool */
    API_INTEGER, /* int64_t */
    API_NUMBER,  /* double */
    API_NODE,    /* char *; name of a node ("localhost" has become this node's name) */
    API_VMID,    /* uint32_t; 100..999999999 */
    API_STORAGE, /* char *; id of a storage */
    API_ENUM,    /* char *; one of .values */
    API_LIST,    /* char **, NULL-terminated; "a,b;c d", a repeated key or a JSON list */
    API_ARRAY,  /* char **, NULL-terminated; a repeated key or a JSON list; a single value is a list
                   of one */
    API_TEXT,   /* char *; a property string or another format that .check knows */
    API_DIGEST, /* char *; SHA-1 hex of a file as the caller read it */
    API_KIB_S,  /* int64_t; KiB/s, 0: no limit */
    API_FAMILY, /* char **; field `link` is link0..linkMAX, element n is linkN or NULL; .max + 1
                   elements, then a NULL */
    API_SPLICE, /* GHashTable * of char * → char *; all keys that .splice describes; booleans as
                   "0", "1" */
    /* answers only */
    API_UPID,    /* a task's id: run is called in the task's worker */
    API_OBJECT,  /* .columns name its members, if known */
    API_ROWS,    /* a list of objects, .columns */
    API_STRINGS, /* a list of strings or numbers */
    API_ANY,
} ApiKind;

typedef struct ApiCall ApiCall;
typedef struct ApiParam ApiParam;
typedef struct ApiSplice ApiSplice;

/** ApiCheck: a deeper look at a value that has passed the simple checks.
 *  Returns: false with why in @error (the message goes to the parameter's name) */
typedef bool (*ApiCheck)(const char *name, const char *value, GError **error);

struct ApiParam {
    const char *field; /* the field's name: the parameter's name unless .as is given */
    const char *as;    /* by API_NAME("output-format"); for a family the name without [n] */
    const char *doc;   /* one sentence */
    ApiKind kind;
    bool optional;
    const char *def; /* default, as text; bound when the parameter is absent, but not of a splice */
    bool has_min, has_max;
    double min, max; /* by API_MIN(n), API_MAX(n); a family's highest index is its max */
    uint32_t min_length, max_length; /* 0: none; characters */
    const char *pattern;             /* regular expression for the whole value */
    const char *const *values;       /* of an API_ENUM */
    const char *words;               /* the same, blank separated, of a splice's API_STRING */
    const char *
        format; /* a name of api/format.h, "pve-configid", "CIDR", "pve-node-list" (each element) */
    const char *requires; /* another parameter that must be given too */
    const char *doc_type; /* "[file=]VOLUME[,size=SIZE]": shown in help instead of the type */
    bool secret;          /* never logged, never in argv of anything */
    bool refused;         /* by API_REFUSED */
    const QPropertyRow *properties; /* of a property string, for the schema; .check checks it */
    /* The cluster version that a value other than the default needs (version_gate.h); 0: none. With
     * .new_values, which are blank separated, only those need it. */
    int since;
    const char *new_values;
    ApiCheck check;
    const ApiSplice *splice;
    size_t offset, args_size; /* by API_PARAM */
    char c_type;
};

/* A set of keys that another module describes (a guest's configuration, say), spliced in. */
struct ApiSplice {
    /** describe: fills @param (field = the key's name, kind, doc, …) for the key number @n, static
     *  strings. Returns: false if there are no more. */
    bool (*describe)(size_t n, ApiParam *param);
    ApiCheck check;   /* (nullable) for every key given, with its full name ("net0") */
    const QKey *keys; /* instead of .describe */
};

/* The C type that a kind needs; a field of another type does not compile. */
#define API_C_TYPE(KIND)                                                                           \
    ((KIND) == API_BOOLEAN                                               ? 'b'                     \
     : (KIND) == API_INTEGER || (KIND) == API_KIB_S                      ? 'i'                     \
     : (KIND) == API_NUMBER                                              ? 'd'                     \
     : (KIND) == API_VMID                                                ? 'u'                     \
     : (KIND) == API_LIST || (KIND) == API_ARRAY || (KIND) == API_FAMILY ? 'v'                     \
     : (KIND) == API_SPLICE                                              ? 'h'                     \
                                                                         : 's')
#define API_FIELD_TYPE(Type, name_)                                                                \
    _Generic(((Type *)0)->name_,                                                                   \
        bool: 'b',                                                                                 \
        int64_t: 'i',                                                                              \
        double: 'd',                                                                               \
        uint32_t: 'u',                                                                             \
        char *: 's',                                                                               \
        char **: 'v',                                                                              \
        GHashTable *: 'h')

#define API_PARAM(Type, name_, KIND, ...)                                                          \
    {                                                                                              \
        .field = #name_, .kind = (KIND), .offset = offsetof(Type, name_),                          \
        .args_size = sizeof(Type),                                                                 \
        .c_type = API_C_TYPE(KIND)                                                                 \
                  + 0 * sizeof(char[API_C_TYPE(KIND) == API_FIELD_TYPE(Type, name_) ? 1 : -1]),    \
        __VA_ARGS__                                                                                \
    }
/* A published parameter that cannot be honoured: whoever gives it, other than as "no", is told
 * @why. It has no field, and does not stand first. */
#define API_REFUSED(name, KIND, why)                                                               \
    {                                                                                              \
        .field = (name), .kind = (KIND), .optional = true, .refused = true, .doc = (why)           \
    }
#define API_NAME(text) .as = (text)
#define API_MIN(n) .has_min = true, .min = (n)
#define API_MAX(n) .has_max = true, .max = (n)
#define API_VALUES(...)                                                                            \
    .values = (const char *const[])                                                                \
    {                                                                                              \
        __VA_ARGS__, NULL                                                                          \
    }

/* A member of an answer: of its object, or of each row. Members not named here may appear as well.
 */
typedef struct {
    const char *name;
    ApiKind kind;
    bool optional;
    const char *doc;
    const char *title;    /* head of the text table, if not the name */
    const char *renderer; /* "bytes", "timestamp", "duration", "fraction_as_percentage" */
} ApiColumn;

typedef JsonNode *(*ApiRun)(ApiCall *call, const void *args, GError **error);

typedef struct {
    ApiVerb verb;
    const char *path; /* "/nodes/{node}/qemu/{vmid}/migrate"; NULL: command line only, then .name */
    const char *name; /* "qm_showcmd": unique; needed without path (also names internal tasks) */
    const char *doc;
    const ApiParam *params;   /* ends with { 0 }; path parameters are among them; NULL: none */
    ApiKind returns;          /* 0: null */
    const ApiColumn *columns; /* of API_OBJECT and API_ROWS; ends with { 0 } */
    /* Instead of .columns, if they come from another table. api_method_columns() returns either. */
    const ApiColumn *(*get_columns)(void);

    /* Who may: perm(PATH, P, …) all of, any(PATH, P, …), all,
     * world, root, self(userid), realm(userid), group(P, …), modify(PATH), and(…), or(…); {x} in
     * PATH is a parameter, x?perm(…) asks only if x is given; a trailing +: run checks more. */
    const char *access;
    bool no_token;       /* API tokens are refused */
    const char *on_node; /* the parameter that names the node where it runs: forwarded there */
    bool as_root;        /* needs root on that node */
    bool evacuates;      /* takes VMs off its node, so it works while that node cannot write */
    bool needs_quorum;   /* refused at once without (Q_ERROR_NO_QUORUM); tasks included */
    int since;           /* the cluster version that it needs (version_gate.h); 0: none */
    /* Writes only if what it has read is still so (cfs_txn_if_version()), and is run anew when
     * somebody was faster: tools make ten things at once. */
    bool again;
    bool talks; /* as a command: what it says while it runs is its output */

    /* For API_UPID: the task's type, and the parameter whose value is the task's id (NULL: none).
     */
    const char *task;
    const char *task_id;
    /* (nullable) Called before the task is made, in the caller's process: refuses early with a
     * clear error, or changes the task by api_set_task(). Returns: false with @error set. */
    bool (*prepare)(ApiCall *call, const void *args, GError **error);
    /* (nullable) Called when the task has begun, in the caller's process. Returns: (transfer full):
     * the answer, @upid as a rule; NULL with @error set. */
    JsonNode *(*started)(ApiCall *call, const void *args, const char *upid, GError **error);
    /* Returns: (transfer full): the answer; q_json_node_null() for none; NULL with @error set.
     * @args is the struct of .params; the dispatcher owns it and what it points to. In a task the
     * answer is not used. */
    ApiRun run;
} ApiMethod;

/* ------------------------------------------------------------------ inside run */

typedef enum {
    API_CALLER_COMMAND, /* a command such as qm, or a daemon */
    API_CALLER_PVESH,
    API_CALLER_CONSOLE, /* the web console, unless its request was forwarded or runs as a task */
    API_CALLER_CLIENT,  /* any other HTTP client */
} ApiCaller;

struct ApiCall {
    const ApiMethod *method;
    const char *user;   /* "root@pam", or a token: "ci@pve!build" */
    const char *node;   /* this node's name */
    const char *client; /* address of the caller, NULL: this machine */
    bool is_cli;        /* a command of root on this node, standard streams are the user's */
    bool is_task;       /* in a task's worker */
    ApiCaller caller;
    struct ApiCallPriv *priv;
};

/** api_ops: (transfer none): the context in which this call runs a workflow of src/ops. */
Ops *api_ops(ApiCall *call);

/** api_cfs: Returns: (transfer none): a client of cfsd for this call alone; NULL with
 *  Q_ERROR_UNREACHABLE if cfsd does not run. */
CfsClient *api_cfs(ApiCall *call, GError **error);

/** api_view: Returns: (transfer none): the cluster as rows, read completely; NULL with
 *  Q_ERROR_UNREACHABLE if cfsd does not run. */
ClusterView *api_view(ApiCall *call, GError **error);

/** api_text: an answer that is JSON already. @text (transfer full). Returns: what run returns */
JsonNode *api_text(ApiCall *call, GBytes *text, GError **error);

bool api_given(const ApiCall *call,
               const char *name); /* was the parameter there (not by default)? */

/** api_given_text: (nullable): a parameter as checked text, if it was there; booleans are 0, 1 */
const char *api_given_text(const ApiCall *call, const char *name);

/** api_check_digest: whether @given (nullable) is the digest @actual. Errors: Q_ERROR_CONFLICT */
[[nodiscard]] bool api_check_digest(const char *given, const char *actual, GError **error);

/** api_log: a line for the user: the task's log, or standard error of a command (standard output if
 *  its row talks); else dropped. */
void api_log(ApiCall *call, const char *format, ...) G_GNUC_PRINTF(2, 3);
void api_say(const char *line,
             gpointer call); /* the same as a callback (guest/power/lifecycle.h) */

/** api_warn: as api_log() with "WARN: " before; a task with warnings ends "WARNINGS: N". */
void api_warn(ApiCall *call, const char *format, ...) G_GNUC_PRINTF(2, 3);

/** api_caution: as api_warn(), and an HTTP client gets each text as a line of "warning" beside the
 * data. */
void api_caution(ApiCall *call, const char *text);

/** api_may: does the caller hold all of @privileges ("VM.Audit,VM.Migrate") on @path? For rows left
 *  out and for checks beyond .access. */
[[nodiscard]] bool api_may(ApiCall *call, const char *path, const char *privileges);
bool api_is_root(const ApiCall *call); /* root@pam itself, no token of it */

/** api_has_root_rights: root@pam, or a token of it without privilege separation */
bool api_has_root_rights(ApiCall *call);

/** api_require: as api_may(). Errors: Q_ERROR_DENIED "Permission check failed (PATH, PRIVILEGE)" */
[[nodiscard]] bool api_require(ApiCall *call, const char *privilege, GError **error,
                               const char *path_format, ...) G_GNUC_PRINTF(4, 5);
bool api_denied(GError **error, const char *path, const char *privilege); /* that error; false */

/** api_blame: sets @error to Q_ERROR_INVALID "Parameter verification failed." that blames parameter
 *  @name; further calls add to it. Returns: always false. */
#define api_blame q_error_blame

/** api_status: as q_set_error() with an HTTP status of its own (424, 500 for a NOT_FOUND, …).
 *  Returns: always false */
bool api_status(GError **error, QError code, int http_status, const char *format, ...)
    G_GNUC_PRINTF(4, 5);

/** api_stream: makes this call's answer one that goes on (api/stream.h). Returns: (transfer full);
 *  NULL with Q_ERROR_UNSUPPORTED if nobody is there who could listen (a command). */
ApiStream *api_stream(ApiCall *call, GError **error);

/** api_open_console: the caller may speak with what waits at @socket (transfer full), a
 *  console_socket(), if it has asked for a websocket; else it only gets the answer. */
void api_open_console(ApiCall *call, char *socket);

void api_set_total(ApiCall *call, int64_t total);         /* "total" beside "data" */
void api_set_changes(ApiCall *call, const char *changes); /* "changes" beside "data" */

/** api_set_task: in .prepare: another type or id for the task (NULL: as it is). */
void api_set_task(ApiCall *call, const char *type, const char *id);

/** api_skip_task: in .prepare: there is nothing to do, and the response is @answer, a static
 * string, instead of a UPID. */
void api_skip_task(ApiCall *call, const char *answer);

/** api_ask_secret: asks on the terminal, without echo. Returns: (transfer full); NULL with
 *  Q_ERROR_INVALID where there is no terminal. */
char *api_ask_secret(ApiCall *call, const char *prompt, GError **error);

/** api_on_node: calls @verb @path on another node (or this one) as this caller, over TLS if it is
 *  elsewhere. @parameters (transfer none) (nullable). Returns: (transfer full): its "data". */
JsonNode *api_on_node(ApiCall *call, const char *node, ApiVerb verb, const char *path,
                      JsonObject *parameters, GError **error);

/** api_as_node: the same as root of this node, for rows that nodes have among themselves: what the
 *  caller may has to be judged before. */
JsonNode *api_as_node(ApiCall *call, const char *node, ApiVerb verb, const char *path,
                      JsonObject *parameters, GError **error);

/** api_tunnel: bytes both ways to a process for @path on another node: for what is too much for
 *  calls. Only of rows that are .as_root. @address: (nullable): of the node, where it is not to
 *  be the cluster's. Returns: (transfer full) */
GIOStream *api_tunnel(ApiCall *call, const char *node, const char *address, const char *path,
                      GError **error);

const ApiColumn *api_method_columns(const ApiMethod *method); /* (nullable) */

const char *api_param_name(const ApiParam *param); /* .as, else .field */
char **api_param_values(const ApiParam *param); /* (transfer full) (nullable): .values or .words */
