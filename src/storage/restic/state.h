#pragma once
#include "cfs/client/client.h"

/* What the cluster records of a storage in /etc/pve/priv/restic/ID.json: the last verification of
 * each repository, when the next compaction is due, and what concerns a second site. */

typedef struct {
    bool failed;
    int64_t time_s; /* when it began; 0: never verified */
    int64_t count;  /* of verifications so far, which selects the part of the data */
    char upid[256];
} ResticVerification;

char *restic_state_path(const char *storage); /* (transfer full): below /etc/pve */

/** restic_state_read: through the mount of /etc/pve. Returns: (transfer full): empty if missing */
JsonObject *restic_state_read(const char *storage, GError **error);

/** restic_state_store: @name: not that of a repository. @value: (transfer full) */
bool restic_state_store(CfsClient *cfs, const char *storage, const char *name, JsonNode *value,
                        GError **error) Q_MUST_CHECK;

/** restic_state_claim: @is_ours: (out): true for the one caller that changes @name to @number */
bool restic_state_claim(CfsClient *cfs, const char *storage, const char *name, int64_t number,
                        bool *is_ours, GError **error) Q_MUST_CHECK;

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
