#pragma once
#include "ha/core/placement/view.h"

/*
 * The real CRM at work on a copy of a world. Updates are committed and offline nodes are fenced at
 * once. A node votes, becomes the master and carries out its orders as far as its published facts
 * allow (readiness.h). Every prediction is made by a trial.
 */
typedef struct HaTrial HaTrial;

typedef struct {
    char *sid;
    char *from;
    char *to;
    const char *action; /* "recover", "migrate", "relocate", "start" */
    char *started_on;   /* where it ran after its recovery, if it was moved again; or NULL */
    char *via;          /* the target of its first migration, if another follows; or NULL */
} HaTrialMove;

/** ha_trial_new: @world is copied, @timing borrowed. Automatic rebalancing is off in it: it has no
 *  end, and no cause in the question. */
HaTrial *ha_trial_new(const HaWorld *world, const HaTiming *timing);
HaTrial *ha_trial_fork(const HaTrial *trial); /* continues from its present state */
void ha_trial_free(HaTrial *trial);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(HaTrial, ha_trial_free)

HaWorld *ha_trial_world(HaTrial *trial); /* to look at, and to change before the next run */

/** ha_trial_pause_migrations: those in progress from or to @node stay so until ha_trial_fail() */
void ha_trial_pause_migrations(HaTrial *trial, const char *node);

/** ha_trial_fail: @node loses its power; without a majority left, so does the cluster its quorum */
void ha_trial_fail(HaTrial *trial, const char *node);

/** ha_trial_stop_lrm: the LRM of @node has exited, and the node is still a member */
void ha_trial_stop_lrm(HaTrial *trial, const char *node);

/** ha_trial_set_rules: @text of rules.cfg from now on */
void ha_trial_set_rules(HaTrial *trial, const char *text);

/** ha_trial_command: a line of crm_commands */
void ha_trial_command(HaTrial *trial, const char *line);

/** ha_trial_run: until nothing moves. Returns: false: it still does after many rounds */
bool ha_trial_run(HaTrial *trial);
bool ha_trial_continue(HaTrial *trial); /* likewise, but its moves are added to the last run's */
int ha_trial_migrations(const HaTrial *trial); /* of the last run, with those that were undone */

/** ha_trial_moves: (element-type HaTrialMove) (transfer full): of the last run, by sid; several
 *  moves of one service are one, from its first node to its last. */
GPtrArray *ha_trial_moves(HaTrial *trial);

/**
 * ha_trial_keeps_quorum:
 * @lost: (nullable): nodes that fail
 * @fault: (out) (optional) (transfer full): if not, a vote or a witness that is missing although
 *   its node is online; else NULL
 */
bool ha_trial_keeps_quorum(const HaWorld *world, const char *const *lost, char **fault);
char *ha_trial_quorum_fault(const HaTrial *trial); /* (transfer full) (nullable): that, now */

bool ha_trial_has_failed(const HaTrial *trial, const char *node); /* by ha_trial_fail() */
bool ha_trial_has_master(const HaTrial *trial);
bool ha_trial_needs_power_off(const HaTrial *trial); /* `fencing: hardware` */
/** ha_trial_awaited_node: (nullable): the last run has waited in vain for the newer disks on it */
const char *ha_trial_awaited_node(const HaTrial *trial);
int ha_trial_waited_ms(const HaTrial *trial); /* for daemons that do not act, in the last run */
HaView *ha_trial_view(const HaTrial *trial);  /* (transfer full): valid until the next run */

/** ha_trial_lrm_fault: (nullable): why the LRM of the online @node starts nothing */
const char *ha_trial_lrm_fault(const HaTrial *trial, const char *node);
/** ha_trial_start_obstacle: (transfer full) (nullable): why @service, which an online node is to
 *  start, is not started there */
char *ha_trial_start_obstacle(const HaTrial *trial, const HaService *service);
