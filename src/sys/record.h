#pragma once
#include "base/json.h"

/*
 * A record is a JSON object that this node stores in a file below Q_STATE_DIR.
 *
 * Its member "format-version" is the oldest format version that can read it. A record without that
 * member is from a release up to 0.4.0, and those releases ignore it.
 *
 * Records that make the node act later also have the member "cluster-id". In another cluster they
 * count as missing. Records that describe volumes are not bound, because the volumes stay.
 */
typedef enum {
    Q_RECORD_JOIN,
    Q_RECORD_SHUTDOWN,
    Q_RECORD_BACKUP_TASK,
    Q_RECORD_JOB_STATE,
    Q_RECORD_LEFT_DISKS,
    Q_RECORD_COPY_REPORTS,
    Q_RECORD_REPLICA,
    Q_RECORD_DURABILITY,
    Q_RECORD_OWN_DISKS,
    Q_RECORD_TWINS,
    Q_RECORD_DIVERGED,
    Q_RECORD_PRESENCE,
    Q_RECORD_KINDS,
} QRecordKind;

typedef enum {
    Q_RECORD_FOUND,
    Q_RECORD_MISSING, /* Q_ERROR_NOT_FOUND */
    Q_RECORD_DAMAGED, /* Q_ERROR_IO; also if the file cannot be read */
    Q_RECORD_NEWER,   /* Q_ERROR_UNSUPPORTED */
} QRecordResult;

#define Q_RECORD_FORMAT_KEY "format-version"

/* A daemon exits with this status if its data is newer, and its unit does not restart it. */
enum { Q_EXIT_NEWER_DATA = 78 };

/**
 * q_record_read:
 * @record: (out) (optional) (transfer full): set if it is found, without the two members above
 * @error: set for every other result; it names the remedy
 */
QRecordResult q_record_read(QRecordKind kind, const char *path, JsonObject **record,
                            GError **error);

/** q_record_read_text: as q_record_read(), for a caller whose parser takes text. */
QRecordResult q_record_read_text(QRecordKind kind, const char *path, char **text, GError **error);

/* These refuse to change a newer record, and first keep a damaged one in the directory "damaged".
 * A write is atomic and durable. Removing a missing record succeeds. */
bool q_record_write(QRecordKind kind, const char *path, JsonObject *record,
                    GError **error) Q_MUST_CHECK;
bool q_record_write_text(QRecordKind kind, const char *path, const char *text,
                         GError **error) Q_MUST_CHECK;
bool q_record_remove(QRecordKind kind, const char *path, GError **error) Q_MUST_CHECK;

/** q_record_check_not_newer: before an action that depends on the record, or makes it outdated. */
[[nodiscard]] bool q_record_check_not_newer(QRecordKind kind, const char *path, GError **error);

/** q_record_check_format: for other stored data. Fails if this release cannot read @format. */
[[nodiscard]] bool q_record_check_format(const char *path, int64_t format, GError **error);

typedef void (*QRecordFault)(const char *path, QRecordResult result, const char *remedy,
                             gpointer data);

/** q_records_check: calls @report for each damaged or newer record below @directory. */
void q_records_check(const char *directory, QRecordFault report, gpointer data);

/* ------------------------------------------------------------------ the cluster of this node */

/** q_records_set_cluster: for quorate-cfsd, before it serves the data of the cluster @id. */
bool q_records_set_cluster(const char *directory, const char *id, GError **error);

/** q_records_cluster: (transfer full) (nullable): the last id that was set. It needs no daemon. */
char *q_records_cluster(const char *directory);

/** q_records_predate_cluster: for a file without a cluster id: whether it was last written before
 *  this node changed to its present cluster. */
bool q_records_predate_cluster(const char *directory, const char *path);
