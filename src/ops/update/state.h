#pragma once
#include "cfs/client/client.h"
#include "monitor/planned_work.h"

/*
 * The state of the current or last rolling update: one JSON object in the cluster filesystem. It
 * stays JSON in memory, so members of a newer version survive a change by an older one.
 *
 *   id, user, starttime, endtime; the options command, reboot, allow-shutdown, timeout and
 *           health-timeout
 *   state   running, done, failed or cancelled; error: why it failed; cancel: requested
 *   force   the cancellation stops the command, and does not wait for the node's health
 *   nodes   in order: [{node, done, ...}] with what node.c remembers about each
 *   step    of the first node that is not done, the current one: an UPDATE_STEP_ name
 *   boot    the boot in which that node began the step
 *   log     [{n, time, node, text}], the newest UPDATE_LOG_MAX lines
 */
enum { UPDATE_LOG_MAX = 300 };

/* Defaults of the options timeout and health-timeout. */
#define UPDATE_COMMAND_S 7200
#define UPDATE_HEALTH_S 300

#define UPDATE_STEP_WAIT "wait" /* for the node to begin */
#define UPDATE_STEP_EMPTY "empty"
#define UPDATE_STEP_COMMAND "command"
#define UPDATE_STEP_REBOOT "reboot"
#define UPDATE_STEP_HEALTH "health"
#define UPDATE_STEP_RETURN "return"

/** update_state_read: (transfer full): empty if there has been no update */
JsonObject *update_state_read(CfsClient *cfs, GError **error);

/** UpdateChange: edits @state. It may be called again if another node was faster. */
typedef bool (*UpdateChange)(JsonObject *state, gconstpointer data, GError **error);
bool update_state_change(CfsClient *cfs, UpdateChange change, gconstpointer data, GError **error);

bool update_state_is(JsonObject *state, const char *name); /* "running", ... */
bool update_step_is(JsonObject *state, const char *step);

/** update_state_current: (nullable): the entry of the first node that is not done */
JsonObject *update_state_current(JsonObject *state);
const char *update_state_node(JsonObject *state); /* its name; "" if there is none */

void update_state_log(JsonObject *state, const char *format, ...) G_GNUC_PRINTF(2, 3);

/** update_state_end: @name: "done", "failed" or "cancelled"; @why: (nullable): of a failure */
void update_state_end(JsonObject *state, const char *name, const char *why);

/** update_notify_failure: queues a notification; a failure to do so is logged. */
void update_notify_failure(const char *node, const char *why);
