#pragma once
#include "base/json.h"

/*
 * The status keys and log entries of a sender whose name this node does not know yet. Members send
 * theirs as soon as a node joins, which may be before it has received corosync.conf.
 */
typedef struct StatusBacklog StatusBacklog;

StatusBacklog *status_backlog_new(void);
void status_backlog_free(StatusBacklog *backlog);

/** status_backlog_add: keeps the newest value of each key, and as many entries as the log holds.
 *  Other messages are dropped, because they expire. */
void status_backlog_add(StatusBacklog *backlog, JsonObject *message);

/** status_backlog_messages: Returns: (transfer full) (element-type JsonObject) */
GPtrArray *status_backlog_messages(const StatusBacklog *backlog);
