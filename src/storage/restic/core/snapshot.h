#pragma once
#include "base/json.h"
#include "storage/restic/core/crypto.h"

/* A snapshot names a tree and a time. All else that Quorate knows of a backup is in its tags:
 * "NAME" or "NAME=VALUE". */

#define RESTIC_TAG_PROTECTED "protected"
#define RESTIC_TAG_NOTES "notes"
#define RESTIC_TAG_SIZE "size"       /* of the disks, in bytes */
#define RESTIC_TAG_DATA "data"       /* of their chunks that are not zero */
#define RESTIC_TAG_CLUSTER "cluster" /* these two: storage/core/owner.h */
#define RESTIC_TAG_JOB "job"

/* For a recovery at another site. */
#define RESTIC_TAG_STOPPED "stopped" /* the VM was not running */
#define RESTIC_TAG_UUID "uuid"       /* the VM's SMBIOS UUID */
#define RESTIC_TAG_PERIOD "period"   /* of the backup job, in seconds */
#define RESTIC_TAG_WRITTEN "written" /* when the backup ended */

typedef struct {
    ResticId id; /* of the file that it was read from */
    ResticId tree;
    int64_t time_s;
    JsonObject *json; /* with the members that only restic knows */
} ResticSnapshot;

/** restic_snapshot_new: @host: restic groups snapshots by it */
ResticSnapshot *restic_snapshot_new(const ResticId *tree, int64_t time_s, const char *host);

/** restic_snapshot_parse: Errors: Q_ERROR_INVALID */
ResticSnapshot *restic_snapshot_parse(const ResticId *id, JsonObject *json, GError **error);
void restic_snapshot_free(ResticSnapshot *snapshot);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(ResticSnapshot, restic_snapshot_free)

/** restic_snapshot_tag: (transfer full) (nullable): the value; "" for a tag without one */
char *restic_snapshot_tag(const ResticSnapshot *snapshot, const char *name);
bool restic_snapshot_has_tag(const ResticSnapshot *snapshot, const char *name);
uint64_t restic_snapshot_number(const ResticSnapshot *snapshot, const char *name); /* or 0 */

/** restic_snapshot_is_same: whether both are one backup, perhaps with other notes, or in different
 *  repositories. Two clusters can make different backups in the same second. */
bool restic_snapshot_is_same(const ResticSnapshot *a, const ResticSnapshot *b);

/* Tells a backup from others with its time: "-1a2b3c4d". Its copies have the same suffix. */
typedef struct {
    char text[10];
} ResticSuffix;

ResticSuffix restic_snapshot_suffix(const ResticSnapshot *snapshot);

/** restic_snapshot_set_tag: @value: any UTF-8 text; NULL removes the tag */
void restic_snapshot_set_tag(ResticSnapshot *snapshot, const char *name, const char *value);
void restic_snapshot_set_number(ResticSnapshot *snapshot, const char *name, uint64_t value);

/** restic_snapshot_change_tag: a user's change of the notes or the protection. It is dated, so that
 *  the later change wins between a backup and its copy. */
void restic_snapshot_change_tag(ResticSnapshot *snapshot, const char *name, const char *value,
                                int64_t now_us);

/** restic_snapshot_adopt_tags: takes the notes and the protection of @other, another snapshot of
 * the same backup, unless those of @snapshot were changed later. Returns: whether it has changed */
bool restic_snapshot_adopt_tags(ResticSnapshot *snapshot, const ResticSnapshot *other,
                                bool may_unprotect);
