#pragma once
#include "ops/ops.h"

/* A task that another task has started and follows, on any node. */
typedef struct {
    /* Set these, and zero the rest. */
    Ops *ops;
    const char *node;
    void (*say)(const char *line, gpointer data); /* gets its log, without the last line */
    gpointer data;

    char *upid;
    int64_t lines, reached_ms;
    bool has_ended;
    GError *error; /* (nullable): why it has failed */
} ChildTask;

enum { CHILD_TASK_POLL_MS = 500 };

/** ChildTaskPost: a POST request in the user's name. Returns: (transfer full): the UPID */
typedef char *(*ChildTaskPost)(gpointer data, const char *node, const char *path,
                               JsonObject *parameters, GError **error);

/** child_task_start: a refusal counts as the task's failure. @post: gets the data of the Ops */
void child_task_start(ChildTask *child, ChildTaskPost post, const char *path,
                      JsonObject *parameters);

/** child_task_poll: passes on new lines of its log. Returns: whether it has ended */
bool child_task_poll(ChildTask *child);

void child_task_stop(ChildTask *child);
void child_task_clear(ChildTask *child);
G_DEFINE_AUTO_CLEANUP_CLEAR_FUNC(ChildTask, child_task_clear)
