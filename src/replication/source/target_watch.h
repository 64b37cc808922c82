#pragma once
#include <gio/gio.h>
#include <stdbool.h>
#include <stdint.h>
#include "replication/core/job.h"

/* Ends a run whose target has left the cluster. TCP would wait for such a node for a minute, and so
 * would the guest's other jobs. */
typedef struct TargetWatch TargetWatch;

/** target_watch_new: cancels @cancel when @node has been away for a moment, until it is freed.
 *  @vmid: if not 0, also when another operation on that VM interrupts background work */
TargetWatch *target_watch_new(const char *node, uint32_t vmid, GCancellable *cancel);
bool target_watch_has_yielded(TargetWatch *watch); /* it was the latter */
/** target_watch_follow_job: it also yields when this synchronous job (borrowed) is disabled or
 * removed, and keeps its rate in @rate_bytes_s. */
void target_watch_follow_job(TargetWatch *watch, const char *job, _Atomic uint64_t *rate_bytes_s);
/** target_watch_yield_to_shutdown: it also yields if replication_shutdown_preempts() @job
 * (borrowed). */
void target_watch_yield_to_shutdown(TargetWatch *watch, const ReplicationJob *job);
void target_watch_free(TargetWatch *watch);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(TargetWatch, target_watch_free)
