#pragma once
#include "sim/story.h"

/*
 * The outcome of a scenario as a set of named facts (key -> text). Each key begins with the number
 * of a batch of commands, from 1, and describes the time until the next batch:
 *
 *   "2 vm:101"      "started node1"   the resource's state and node at the end of that time
 *   "2 fenced"      "node3"           the nodes that were fenced; absent if none
 *   "2 vm:101 crm"  "fence recovery"  the CRM's events about the resource; likewise "lrm"
 */
GHashTable *outcome_new(void);

/** outcome_of_events: (transfer full): all facts of @events (JSON lines) of @story */
GHashTable *outcome_of_events(const Story *story, GPtrArray *events);

/**
 * outcome_compare_reference:
 *
 * Compares @events with the `expect` events of a reference scenario: states, nodes and fencing,
 * after each batch after which the reference had settled. differences.h overrides the reference.
 *
 * Returns: (transfer full): as outcome_compare()
 */
char *outcome_compare_reference(const Story *story, GPtrArray *events);

/** outcome_compare: (transfer full): one line for each fact that differs; NULL if none does */
char *outcome_compare(GHashTable *expected, GHashTable *got);
