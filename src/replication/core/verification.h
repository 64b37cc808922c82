#pragma once
#include "replication/core/job.h"

/* The result of a job's last verification, and the differences that still await their repair. */

enum { VERIFICATION_RANGES_MAX = 128 }; /* for each volume; the closest ones are merged */

typedef struct {
    uint64_t offset, length;
} ByteRange;

/* A volume whose replica differs. The entry stays, without ranges, while the replica's storage
 * snapshots may still have the wrong data: an incremental stream would bring that back. */
typedef struct {
    char *volid;
    GArray *ranges; /* ByteRange: sorted and disjoint */
} DamagedVolume;

typedef struct {
    char *target;
    int64_t started_s;   /* of the last verification; 0: there was none */
    int64_t scheduled_s; /* `verify-schedule` counts from here; 0: it has not begun to */
    uint64_t differing_bytes;
    char *error;        /* (nullable): why it is incomplete */
    GPtrArray *damaged; /* DamagedVolume */
} Verification;

/** verification_parse: (transfer full): without a result if @text (nullable) is damaged, or is
 *  about the replica on another node than @target. */
Verification *verification_parse(const char *text, const char *target);
char *verification_text(const Verification *record); /* (transfer full) */
void verification_free(Verification *record);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(Verification, verification_free)

DamagedVolume *verification_find(const Verification *record, const char *volid); /* (nullable) */
void verification_add(Verification *record, const char *volid, ByteRange range);
bool verification_needs_repair(const Verification *record);

/** verification_state: (nullable): "differs", "failed", "repaired" or "ok" */
const char *verification_state(const Verification *record);

typedef enum {
    VERIFICATION_NOT_DUE,
    VERIFICATION_RESTART_SCHEDULE, /* set scheduled_s: it is new, or the clock was set back */
    VERIFICATION_DUE,
} VerificationDue;
VerificationDue verification_due(const Verification *record, const char *schedule, int64_t now_s,
                                 GTimeZone *zone);
