#pragma once
#include "guest/core/config.h"
#include "guest/qemu/qmp.h"
#include "block/image.h"
#include "replication/wire/transfer.h"
#include "storage/storage.h"

/*
 * All disks of a guest as they were at one instant, while the guest goes on. What it overwrites
 * meanwhile is kept in scratch images beside its own; if there is no room for that, the capture
 * breaks and the guest notices nothing. Which blocks change from then on is recorded in its QEMU,
 * under the name of the generation, so that the next run sends those alone. That record outlasts
 * an orderly end of the QEMU (guest/qemu/changes.h); without it the two sides compare.
 *
 * Of volumes that go as snapshots the storage keeps the instant. Their changes are recorded all the
 * same: for a guest that moves, and to tell how much is in no copy.
 */
typedef struct ReplicationCapture ReplicationCapture;

typedef struct {
    uint32_t vmid;
    const char *job;
    StorageSet *set;
    const GuestSection *config;
    GPtrArray *volumes; /* volume ids */
    GPtrArray *paths;   /* of each */
    GPtrArray *formats; /* of each */
    GHashTable
        *by_point;     /* (nullable): those of the volumes that get a snapshot, and are not read */
    const char *point; /* its name; the caller removes it */
    const char *base;  /* (nullable): generation that the target has */
    const char *generation; /* that this will be */
    const char *unchanged;  /* (nullable): replication_capture_marks() of the base */
    bool live; /* the disks themselves, as they change: a mirror sends the changes. The dirty
                * bitmap of @base stays, also if this is complete */
    bool precedes_mirror; /* if the VM runs, the copy is used only after a migration's mirror */
    bool copies_firmware; /* see firmware_copy.h */
    bool starting;        /* the VM's start waits for this */
    bool freeze;          /* ask the guest's agent to write out what it holds */
    void (*say)(const char *line, gpointer data);
    gpointer data;
} ReplicationAsk;

/** replication_capture: the strings and lists of @ask must outlive the capture. */
ReplicationCapture *replication_capture(const ReplicationAsk *ask, GError **error);

/** replication_capture_open: volume @n as it was. @has_base: the target has all of it, as it was in
 *  the base; one that was lost there, or is new, it has not. @method: (out): how it has to go then.
 *  Returns: (transfer none): NULL without an error: the target has it as it is */
ReplicationImage *replication_capture_open(ReplicationCapture *capture, guint n, bool has_base,
                                           ReplicationMethod *method, GError **error);

int64_t replication_capture_time_s(const ReplicationCapture *capture);
int64_t replication_capture_paused_ms(const ReplicationCapture *capture);
bool replication_capture_was_frozen(const ReplicationCapture *capture); /* by the guest's agent */

/** replication_capture_check: Errors: Q_ERROR_CONFLICT: a stopped guest was started meanwhile, so
 *  what was read is no instant. Before the generation counts. */
[[nodiscard]] bool replication_capture_check(ReplicationCapture *capture, GError **error);

/** replication_capture_marks: (transfer full) (nullable): what the images of a stopped guest look
 *  like, to tell next time whether anything has changed. */
char *replication_capture_marks(ReplicationCapture *capture);

/** replication_capture_renew_mark: before volume @n, which is not read through QEMU, is sent again.
 *  Returns: whether it may have been written since its last mark */
bool replication_capture_renew_mark(ReplicationCapture *capture, guint n);

/** replication_capture_count_from: before the target is told that this is all. Changes are counted
 *  from here on, beside those since the base, even if its answer is lost; also when the guest stops
 *  and starts. */
void replication_capture_count_from(ReplicationCapture *capture);

/*
 * What follows looks at the disks of a running guest, whose QEMU then asks their servers. While one
 * of them is lost it is not done.
 */

/**
 * replication_capture_end:
 * @complete: the target has all of it: changes are recorded from this generation on. Else
 *   everything is as before.
 */
void replication_capture_end(ReplicationCapture *capture, bool complete);

/** replication_capture_forget: the job is gone: nothing is recorded for it any more. */
void replication_capture_forget(uint32_t vmid, StorageSet *set, const GuestSection *config,
                                const char *job);

/** replication_capture_lag: @bytes: (out): what a running guest has changed since @generation.
 *  Returns: false if that is not known now: it does not run, is busy, or the next run compares */
bool replication_capture_lag(uint32_t vmid, StorageSet *set, const GuestSection *config,
                             const char *job, const char *generation, uint64_t *bytes);

/** replication_capture_lag_at_rest: likewise for @volumes (element-type utf8) of a stopped one. */
bool replication_capture_lag_at_rest(uint32_t vmid, StorageSet *set, GPtrArray *volumes,
                                     const char *job, const char *generation, uint64_t *bytes);
