#pragma once
#include "guest/qemu/qmp.h"

/*
 * QEMU's mirror jobs, for disk copies and for synchronous replication. They are write-blocking: a
 * write that the guest sees completed is on both sides. A job stays in QEMU until mirror_end(), so
 * its result does not depend on a connection to the monitor. That function may have to pause the
 * VM, so it is in guest/disk/graph_cleanup.h.
 *
 * After an I/O error a job pauses, and the guest's writes still complete on its own disk. A job
 * that exited then would free its bitmap under the writes in flight, which crashes QEMU.
 */
typedef struct {
    const char *id;
    const char *key;      /* the drive */
    const char *replaces; /* (nullable): the node that a pivot replaces */
    const char *sync;     /* what is copied: "full" or "top"; NULL: only new writes */
    int64_t bytes_s;      /* 0: no limit */
    int64_t granule_bytes, buffer_bytes; /* 0: QEMU's default */
} MirrorOptions;

/** mirror_start: @target: (transfer full): the arguments of blockdev-add */
bool mirror_start(Qmp *qmp, JsonObject *target, const MirrorOptions *options, GError **error);

/** mirror_start_job: the same for the node @target, which QEMU has open already. */
bool mirror_start_job(Qmp *qmp, const char *target, const MirrorOptions *options, GError **error);

/** mirror_list: (transfer full) (element-type JsonObject): the rows of query-block-jobs whose ID
 *  matches the regular expression @pattern. */
GPtrArray *mirror_list(Qmp *qmp, const char *pattern, GError **error);
bool mirror_has_status(JsonObject *job, const char *words); /* one of them: "ready standby" */
bool mirror_is_ready(JsonObject *job);
const char *mirror_failure(JsonObject *job);      /* (nullable) */
const char *mirror_failure_text(JsonObject *job); /* likewise, for a message */

/** mirror_remove_targets: closes the NBD nodes whose names begin with @prefix. */
bool mirror_remove_targets(uint32_t vmid, const char *prefix, GError **error);

/* The subject of a live migration's EFFECT_FILTER, and the prefix of its jobs and nodes. */
#define MIRROR_MIGRATION "migration"
