#pragma once
#include "cfs/client/client.h"
#include "storage/restic/core/comparison.h"

/* What the cluster records of a storage in /etc/pve/priv/restic/ID.json: the last verification of
 * each repository, when the next compaction is due, and what concerns a second site. */

/* When a verification of the whole storage last succeeded, or else when the first was scheduled. */
#define RESTIC_STATE_VERIFIED "verified"

typedef struct {
    bool failed;    /* the repository takes no further backup (B7) */
    bool is_empty;  /* it has failed, and no backup is left in it */
    int64_t time_s; /* when it began; 0: never verified */
    int64_t count;  /* of verifications so far, which selects the part of the data */
    int64_t read_s; /* when a later verification confirmed the failure; 0: none has */
    char upid[256];

    /* The backups that may lack data, in a repository that still takes backups. It ends at 0 if
     * there is none, and begins at 0 until a verification has found the oldest one. */
    ResticPeriod incomplete;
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

/** restic_verification_of: as it applies to the repository's backup of @time_s */
ResticVerification restic_verification_of(const ResticVerification *repository, int64_t time_s);

/** restic_state_damaged: (transfer container) (element-type utf8): the repositories with a backup
 *  that is recorded as damaged */
GPtrArray *restic_state_damaged(JsonObject *state);

/** restic_state_damage_text: (transfer full): changes when damage is recorded or cleared */
char *restic_state_damage_text(JsonObject *state);

bool restic_state_record_incomplete(CfsClient *cfs, const char *storage, const char *repository,
                                    ResticPeriod period, GError **error) Q_MUST_CHECK;

/** restic_state_record_verification: all but @incomplete */
bool restic_state_record_verification(CfsClient *cfs, const char *storage, const char *repository,
                                      const ResticVerification *verification,
                                      GError **error) Q_MUST_CHECK;

/** restic_state_claim_compaction: true on one node when it is due. Unless
 *  restic_state_record_compaction() follows, it is due again the next day. */
bool restic_state_claim_compaction(CfsClient *cfs, const char *storage, int64_t now_s);
bool restic_state_record_compaction(CfsClient *cfs, const char *storage, int64_t now_s,
                                    GError **error) Q_MUST_CHECK;
