#pragma once
#include "ha/core/model/env.h"

/*
 * A9: a round is one commit, so one part that is refused would block every other decision. The
 * master therefore narrows a refused commit down. Requested states go first, without the status.
 * The number of recoveries is halved. A part that is refused on its own is left out for a while.
 */
typedef struct {
    int recoveries_max;    /* in one commit; 0: as many as fit */
    bool requests_alone;   /* the next commit writes only resources.cfg */
    bool skips_recoveries; /* for one round, so that the other decisions get through */
    GHashTable *refused;   /* sids, and HA_PART_REQUESTS (a set); NULL: none */
    int64_t retry_ms;      /* when those are tried again */
    int failures;          /* commits in a row */
    int64_t failing_ms;    /* since when */

    /* Of the last round. */
    bool has_deferred; /* a recovery, because of the limits above */
    int recoveries;
    char *last_sid; /* of those */
    bool has_requests, has_only_requests, converts_groups;
} CommitParts;

#define HA_PART_REQUESTS "ha/resources.cfg"

enum {
    HA_COMMIT_CHANGES_MAX = 256
}; /* an update has 1024 conditions; a recovery takes three,
      and two more for a replica */

void commit_parts_clear(CommitParts *parts);
void commit_parts_begin_round(CommitParts *parts, int64_t now_ms);
bool commit_parts_is_refused(const CommitParts *parts, const char *part);
/** commit_parts_may_recover: whether the recovery of @sid may be added to @commit */
[[nodiscard]] bool commit_parts_may_recover(CommitParts *parts, const HaCommit *commit,
                                            const char *sid);
/** commit_parts_end_round: Returns: true: @commit was cut down to its requested states. The rest of
 *  the round is void, and the next one decides it again. */
bool commit_parts_end_round(CommitParts *parts, HaCommit *commit);
/** commit_parts_note_outcome: of that commit. @error: NULL if it was committed */
void commit_parts_note_outcome(CommitParts *parts, HaEnv *env, const GError *error);
/** ha_commit_is_rejected: @error is due to the commit's content, and not to a race or an outage */
bool ha_commit_is_rejected(const GError *error);

void commit_parts_put(const CommitParts *parts, GString *out); /* for crm_memory.c */
void commit_parts_restore(CommitParts *parts, JsonObject *memory);
