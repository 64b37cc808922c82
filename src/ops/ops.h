#pragma once
#include <gio/gio.h>
#include <stdio.h>
#include "cfs/client/client.h"

/*
 * What a workflow needs from its caller: this node, cfsd, a log and a way to other nodes. The
 * caller has checked permissions and parameter syntax. Fill in the first block of fields, zero the
 * rest, and release with ops_clear().
 */
typedef struct {
    /** call_node: an API request to @node as root of this node. @verb: "GET" or "POST".
     *  Returns: (transfer full): the response's "data" */
    JsonNode *(*call_node)(gpointer data, const char *node, const char *verb, const char *path,
                           JsonObject *parameters, GError **error);
    /** tunnel: a byte stream to a process that serves @path on @node. @address: (nullable): to
     *  connect to instead of the node's cluster address. Returns: (transfer full) */
    GIOStream *(*tunnel)(gpointer data, const char *node, const char *address, const char *path,
                         GError **error);
    /** ask_secret: reads from the terminal without echo. Returns: (transfer full) */
    char *(*ask_secret)(gpointer data, const char *prompt, GError **error);
} OpsHost;

typedef struct {
    const char *node; /* this node */
    bool is_cli;      /* in a command: the standard streams are the user's */
    bool is_task;     /* in a task's worker */
    FILE *log;        /* (nullable): for ops_log() */
    FILE *warn;       /* (nullable): for ops_warn() */
    const OpsHost *host;
    gpointer data; /* for @host */

    CfsClient *cfs;    /* use ops_cfs() */
    int warnings;      /* calls of ops_warn() so far */
    const char *begun; /* by ops_log_begin() */
    bool mid_line;     /* nothing was logged since then */
} Ops;

void ops_clear(Ops *ops); /* also ends a line that ops_log_begin() left open */
G_DEFINE_AUTO_CLEANUP_CLEAR_FUNC(Ops, ops_clear)

/** ops_cfs: (transfer none): connects on first use. Errors: Q_ERROR_UNREACHABLE */
CfsClient *ops_cfs(Ops *ops, GError **error);

[[nodiscard]] bool
ops_check_quorum(Ops *ops, GError **error); /* Errors: Q_ERROR_NO_QUORUM, with the reason */

typedef struct {
    int poll_ms;
    int unreachable_ms; /* how long the node may fail to respond */
    bool prints_log;    /* of a task of this node, to the standard output; nothing is polled */
} OpsTaskWait;

/** ops_await_task: waits for the task @upid of @node, without a time limit. Warnings are a success.
 *  Errors: Q_ERROR_IO with the task's own message, or why its result is unknown */
bool ops_await_task(Ops *ops, const char *node, const char *upid, const OpsTaskWait *how,
                    GError **error);

/** ops_post: a POST request to @node as root. If it starts a task, waits as ops_await_task(). */
bool ops_post(Ops *ops, const char *node, const char *path, JsonObject *parameters,
              const OpsTaskWait *how, GError **error);

void ops_log(Ops *ops, const char *format, ...) G_GNUC_PRINTF(2, 3);
void ops_say(const char *line, gpointer ops); /* ops_log() as a callback */

/** ops_log_begin: starts a line that ops_log_end() completes: "waiting...", "OK".
 *  @text: a static string */
void ops_log_begin(Ops *ops, const char *text);
void ops_log_end(Ops *ops, const char *text);

/** ops_warn: logs with the prefix "WARN: "; a task with warnings ends with "WARNINGS: N". */
void ops_warn(Ops *ops, const char *format, ...) G_GNUC_PRINTF(2, 3);

/** ops_blame: as q_error_blame(). A task reports only its last line, so there the message itself
 *  names @key. Returns: always false. */
bool ops_blame(const Ops *ops, GError **error, const char *key, const char *why);

#define OPS_UNKNOWN_PARAMETER                                                                      \
    "property is not defined in schema and the schema does not allow additional properties"
