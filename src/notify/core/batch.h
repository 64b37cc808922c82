#pragma once
#include "notify/core/ledger.h"

/* Which pending events are due, and which of them are sent as one message. */

typedef struct {
    char *id;           /* of the message: its event's, or one derived from those of several */
    GPtrArray *entries; /* NotifyEntry, borrowed from the ledger, oldest first */
    bool is_retry;
} NotifyBatch;

/** notify_is_collected: whether events of this type are collected into one message. Those that
 *  Proxmox VE also has are not, because receivers parse them. */
bool notify_is_collected(const NotifyEvent *event);

/**
 * notify_batches_due:
 * @with_retries: false: only first attempts
 *
 * A retry repeats the same message under the same ID, so that receivers can drop duplicates.
 *
 * Returns: (transfer full) (element-type NotifyBatch): oldest first
 */
GPtrArray *notify_batches_due(const NotifyLedger *ledger, const char *target, bool with_retries,
                              int64_t now_ms);

/** notify_batch_merge: (transfer full): one event for all of @events (element-type NotifyEvent),
 *  with the fields that they share */
NotifyEvent *notify_batch_merge(const GPtrArray *events, const char *id);
