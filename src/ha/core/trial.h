#pragma once
#include "ha/core/env.h"

/*
 * The real manager at work on a copy of a world in which everything that it asks for succeeds at
 * once: updates are committed, local managers start, stop and move what they are told, and a node
 * that is away is fenced as soon as somebody asks. What comes of it is what the manager would do.
 */
typedef struct HaTrial HaTrial;

typedef struct {
    char *sid;
    char *from;
    char *to;
    const char *action; /* "recover", "migrate", "relocate", "start" */
    char *started_on;   /* where it ran after its recovery, if it was moved again; or NULL */
} HaTrialMove;

/** ha_trial_new: @world is copied, @timing borrowed. Automatic rebalancing is off in it: it has no
 *  end, and no cause in the question. */
HaTrial *ha_trial_new(const HaWorld *world, const HaTiming *timing);
void ha_trial_free(HaTrial *trial);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(HaTrial, ha_trial_free)

HaWorld *ha_trial_world(HaTrial *trial); /* to look at, and to change before the next run */

/** ha_trial_fail: @node loses its power; without a majority left, so does the cluster its quorum */
void ha_trial_fail(HaTrial *trial, const char *node);

/** ha_trial_set_rules: @text of rules.cfg from now on */
void ha_trial_set_rules(HaTrial *trial, const char *text);

/** ha_trial_command: a line of crm_commands */
void ha_trial_command(HaTrial *trial, const char *line);

/** ha_trial_run: until nothing moves. Returns: false: it still does after many rounds */
bool ha_trial_run(HaTrial *trial);

/** ha_trial_moves: (element-type HaTrialMove) (transfer full): of the last run, by sid; several
 *  moves of one service are one, from its first node to its last. */
GPtrArray *ha_trial_moves(HaTrial *trial);
