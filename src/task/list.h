#pragma once
#include "cfs/client/client.h"
#include "runner/runner.h"
#include "task/upid.h"

#define TASK_STATUS_DIED "worker ended without result" /* it crashed or was killed */

/*
 * What ran and runs on this node: `active` (running tasks and the newest that ended, 25 in all) and
 * behind it `index`, `index.1`. They are changed under flock on `.active.lock`. A task whose
 * log is in memory (archive.h) is listed whatever these files say.
 */
typedef struct {
    Upid *upid;
    char *text; /* the UPID */
    bool running;
    int64_t ended_at_s; /* 0 while it runs */
    char *status;       /* NULL while it runs */
} TaskEntry;
void task_entry_free(TaskEntry *entry);

constexpr int64_t TASK_INDEX_MAX_BYTES = 50000; /* then `index` replaces `index.1` */

/** task_folder: Q_TASK_DIR, or $QUORATE_TASK_DIR (tests). */
const char *task_folder(void);
const char *task_live_folder(void); /* in memory */

/* Running tasks of one user, with all of its API tokens, on one node. root@pam has no limit: the
 * daemons' own tasks run under that name. Its tokens have one. */
#define TASKS_OF_USER_MAX 64

/** task_list_has_room: whether @user may start another task; for an early refusal. */
bool task_list_has_room(const char *user, GError **error);
void task_set_limit_error(GError **error, const char *user);
bool task_is_limit_error(const GError *error);

/** task_list_register: creates the log of a new task in memory. Fails, among other reasons, as
 *  task_list_has_room(). Returns: its descriptor, or -1 */
int task_list_register(const Upid *upid, GError **error);

/* These write the lists on the disk. */
bool task_list_add(const char *upid, GError **error);
bool task_list_end(const char *upid, const char *status, int64_t ended_at_s, GError **error);

/** task_list_active: settles tasks whose worker has died, then
 *  Returns: (transfer full) (element-type TaskEntry): newest first */
GPtrArray *task_list_active(GError **error);

typedef struct {
    int64_t start, limit; /* limit 0: all */
    const char *user;     /* (nullable): substring of the user, any case */
    const char *type;     /* (nullable) */
    const char *id;       /* (nullable) */
    int64_t since, until; /* 0: any */
    bool archive, active; /* which; both: all */
    bool errors;          /* only those that failed */
    char **status;        /* (nullable): of "ok", "warning", "error", "unknown" */
    bool (*allowed)(const TaskEntry *entry, gpointer data); /* (nullable): who may see it */
    gpointer data;
} TaskQuery;

/** task_list_query: @total (out): how many match in all.
 *  Returns: (transfer full) (element-type TaskEntry): newest first; with `active`, running ones too
 */
GPtrArray *task_list_query(const TaskQuery *query, int64_t *total, GError **error);

/** task_list_publish: tells the other nodes (status key `tasklist`); what cannot be told is not. */
void task_list_publish(CfsClient *cfs);

/* Publishes the list again when it is outdated: after a worker was killed, or quorate-cfsd or the
 * node has restarted. */
extern const JobRow task_list_job;
