#pragma once
#include "ha/core/insight/explain.h"
#include "ha/core/insight/waits.h"
#include "ha/core/placement/view.h"

/* What explain.c and explain_state.c share. */

typedef struct {
    const char *sid;
    const HaWorld *world;
    const HaTiming *timing;
    const HaExplainFacts *facts;
    HaView *view;
    const HaService *service; /* NULL: configured, not taken up yet */
    const HaConfig *config;   /* NULL: managed, no longer configured */
    JsonArray *why;
    JsonArray *waits;
} Explain;

void explain_say(Explain *explain, const char *format, ...) G_GNUC_PRINTF(2, 3);

/** explain_wait: @object: as for ha_wait_new(). @left_ms: -1 if the end is not known */
void explain_wait(Explain *explain, HaWaitReason reason, const char *object, int64_t left_ms,
                  const char *format, ...) G_GNUC_PRINTF(5, 6);

/** explain_state: what the resource does and waits for. @verdicts: NULL without a service */
void explain_state(Explain *explain, GPtrArray *verdicts);

/** explain_is_running: a start of it is on record, and lives */
bool explain_is_running(const Explain *explain);

/* explain_locks.c: a migration that a lock in the VM's affinity rules keeps from being planned */
void explain_locked_partner(Explain *explain);

/* explain_lrm.c */
void explain_attempts(Explain *explain);   /* of a VM that its LRM is to start */
bool explain_unkillable(Explain *explain); /* false: it is not */
