#pragma once
#include "ha/suspend/freezer.h"

/*
 * The local end of safety rule S29: closes the gate of a generation, kills what is in it and proves
 * it dead (S30), in a thread made for it beforehand, which touches nothing but cgroups, /proc and
 * netlink. What is once not proven is never taken as proven later: only a reset is proof then.
 * The same thread carries out the steps of a suspension (S53 to S58), in order with the ends.
 */
typedef struct HaLocalEnd HaLocalEnd;

typedef void (*HaLocalEndNews)(gpointer data);

HaLocalEnd *ha_local_end_new(HaLocalEndNews news, gpointer data);
void ha_local_end_free(HaLocalEnd *end);

void ha_local_end_set_plan(HaLocalEnd *end, FreezerPlan *plan); /* (transfer full) */

/** ha_local_end_step: its results are set in the main context in which @end was created.
 *  @kill_ms: t */
void ha_local_end_step(HaLocalEnd *end, HaStep *step, int kill_ms);

/** ha_local_end_run: HA_PENDING until the proof, then HA_DONE each time it is asked for that
 *  generation. HA_REFUSED: it will never be proven. */
HaOutcome ha_local_end_run(HaLocalEnd *end, HaGeneration generation);

/** ha_local_end_proven: of the newest proof; false: none yet. */
bool ha_local_end_proven(const HaLocalEnd *end, HaGeneration *generation);

const char *ha_local_end_why(const HaLocalEnd *end); /* why it is not proven, or NULL */

bool ha_local_end_block_failed(const HaLocalEnd *end); /* a check of the storage block has */
