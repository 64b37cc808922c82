#pragma once
#include "cfs/client/client.h"

/* What the cluster records of a storage in /etc/pve/priv/restic/ID.json: the last verification of
 * each repository, and when the next compaction is due. */

typedef struct {
    bool failed;
    int64_t time_s; /* when it began; 0: never verified */
    int64_t count;  /* of verifications so far, which selects the part of the data */
    char upid[256];
} ResticVerification;

char *restic_state_path(const char *storage); /* (transfer full): below /etc/pve */

/** restic_state_read: through the mount of /etc/pve. Returns: (transfer full): empty if missing */
JsonObject *restic_state_read(const char *storage, GError **error);

ResticVerification restic_state_verification(JsonObject *state, const char *repository);

/** restic_state_record_verification: a failure is never overwritten. */
bool restic_state_record_verification(CfsClient *cfs, const char *storage, const char *repository,
                                      const ResticVerification *verification,
                                      GError **error) Q_MUST_CHECK;

/** restic_state_claim_compaction: true on one node when it is due. Unless
 *  restic_state_record_compaction() follows, it is due again the next day. */
bool restic_state_claim_compaction(CfsClient *cfs, const char *storage, int64_t now_s);
bool restic_state_record_compaction(CfsClient *cfs, const char *storage, int64_t now_s,
                                    GError **error) Q_MUST_CHECK;
