#pragma once
#include "ha/core/model/env.h"

/* Predicts whether HA would undo a manual migration because of a preference. */
typedef struct {
    char *node;   /* where HA would migrate the resource next */
    char **rules; /* ids of the node affinity rules that prefer that node; at least one */
    char *via; /* the keep-together partner that the first rule names; NULL: the resource itself */
    bool separates; /* rules has one keep-separate rule instead */
    char *instead;  /* (nullable): HA would migrate this resource of that rule to node instead */
} HaFailback;

/**
 * ha_failback_predict:
 * @sid: a resource that is about to be migrated to @target by hand, with its partners
 *
 * Uses the CRM's placement code on @world.
 *
 * Returns: (transfer full): NULL if the resource would stay on @target, if it is not started, or if
 *   a rule forbids the migration in the first place
 */
HaFailback *ha_failback_predict(const HaWorld *world, const HaTiming *timing, const char *sid,
                                const char *target);
void ha_failback_free(HaFailback *failback);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(HaFailback, ha_failback_free)
