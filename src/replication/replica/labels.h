#pragma once
#include "replication/core/replica.h"
#include "storage/storage.h"

/* G2: the position of a copy, as it is stored with each of its volumes (storage/volume/label.h).
 * The record of the copy lists the labels that it expects. It may be ahead of them. */

typedef struct {
    bool present;   /* the volume exists */
    bool supported; /* by its storage */
    bool damaged;   /* it has a label that cannot be parsed, and so no position */
    DataPosition position;
    int64_t time_s, serial; /* as in ReplicaGeneration */
    char *mark;             /* (nullable): of an image file that must not change at this position */
    char *point;            /* (nullable): the snapshot that a zvol must equal */
    char *uuid;             /* (nullable): storage_volume_uuid(), also without a label */
} CopyLabel;

void copy_label_clear(CopyLabel *label);
G_DEFINE_AUTO_CLEANUP_CLEAR_FUNC(CopyLabel, copy_label_clear)

/** copy_label_read: the label of another VM counts as none.
 *  Errors: the storage does not respond; Q_ERROR_UNSUPPORTED: a newer release has written it */
bool copy_label_read(StorageSet *set, uint32_t vmid, const char *volid, CopyLabel *label,
                     GError **error);

bool copy_label_is_listed(const Replica *record, const char *volid);
bool copy_label_is_expected(const Replica *record, const char *volid, const CopyLabel *label);
void copy_label_expect(Replica *record, const char *volid, DataPosition position);

/** copy_label_is_of_other_volume: the volume is not the one that had its name in @record. */
bool copy_label_is_of_other_volume(const Replica *record, const char *volid,
                                   const CopyLabel *label);
void copy_label_expect_uuid(Replica *record, const char *volid, const char *uuid); /* (nullable) */

/** copy_labels_write: labels @volids (element-type utf8) with the position and the marks of
 * @record, which the caller writes afterwards. @points: (nullable): volume ID -> the snapshot just
 * received Returns: whether there were volumes, and all have the label. Otherwise the record alone
 * counts. */
bool copy_labels_write(Replica *record, StorageSet *set, GPtrArray *volids, JsonObject *points);

/** copy_labels_check: compares an idle replica with its volumes, and updates its `faults`. If
 *  all labels are ahead of the record, as after a restore of the system disk, the record follows.
 *  @required: (element-type utf8): any other volume that cannot be checked counts as missing
 *  Errors: the storage of a required volume is not available */
[[nodiscard]] bool copy_labels_check(Replica *replica, StorageSet *set, GPtrArray *required,
                                     GError **error);

/** copy_label_is_obsolete: whether a release without positions has written @record since the label
 *  of @time_s. After a downgrade, it changes the volumes and leaves their labels as they are. */
bool copy_label_is_obsolete(const Replica *record, int64_t time_s);
