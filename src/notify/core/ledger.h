#pragma once
#include "notify/core/event.h"

/*
 * The state of delivery: for each event and each of its targets, what is pending and what happened.
 * It is the queue's index and the history in one file, so that one update changes both. The text of
 * a pending event stays in a file of the queue. All times are Unix time.
 */

#define NOTIFY_LEDGER_FILE "priv/notify-ledger"

enum {
    NOTIFY_HISTORY_MAX = 500,
    NOTIFY_PENDING_MAX = 1000,
    NOTIFY_PENDING_MAX_BYTES = 16 * 1024 * 1024,
    NOTIFY_COLLECT_MS = 5 * 1000, /* for event types that come in bursts */
    NOTIFY_RETRY_FIRST_MS = 10 * 1000,
    NOTIFY_RETRY_MAX_MS = 10 * 60 * 1000,
    NOTIFY_GIVE_UP_MS = 24 * 3600 * 1000,
};

typedef enum { NOTIFY_PENDING, NOTIFY_SENT, NOTIFY_FAILED } NotifyState;

typedef struct {
    char *target;
    NotifyState state;
    int attempts;
    int64_t time_s;   /* of the last attempt; 0: none */
    char *error;      /* of the last attempt, or NULL */
    int64_t due_ms;   /* pending: not before */
    char *message_id; /* pending: of the message that it was last attempted in, or NULL */
} NotifyDelivery;

typedef struct {
    NotifyEvent *event;    /* without its message */
    GPtrArray *deliveries; /* NotifyDelivery */
    char *file;            /* in the queue, while a delivery is pending; else NULL */
    int64_t queued_ms;
    int64_t size_bytes;
} NotifyEntry;

typedef struct {
    GPtrArray *entries;  /* NotifyEntry, oldest first */
    JsonObject *targets; /* name -> { last-success, last-error, last-error-time } */
    JsonObject *fenced;  /* node -> time of its last fence */
    int64_t dropped;     /* events that a full queue dropped */
} NotifyLedger;

/** notify_ledger_parse: @text (nullable). A damaged file reads as empty, so that every event that
 *  is still in the queue is delivered again. */
NotifyLedger *notify_ledger_parse(const char *text);
void notify_ledger_free(NotifyLedger *ledger);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(NotifyLedger, notify_ledger_free)

/**
 * notify_ledger_text:
 *
 * Enforces the limits first. Over those of the queue, the oldest pending events of the lowest
 * severity fail. Over that of the history, the oldest events of the most frequent type are
 * forgotten, so that a burst of one type does not push out the fence that caused it.
 */
char *notify_ledger_text(NotifyLedger *ledger);

/** notify_ledger_add: does nothing if it has an event with that ID. @file holds @event. */
void notify_ledger_add(NotifyLedger *ledger, const NotifyEvent *event, const char *file,
                       const char *const *targets, int64_t now_ms);

NotifyEntry *notify_ledger_find(const NotifyLedger *ledger, const char *id); /* NULL: none */

/** notify_entry_delivery: (nullable) */
NotifyDelivery *notify_entry_delivery(const NotifyEntry *entry, const char *target);

/** notify_entry_row: (transfer full): as the history shows it */
JsonObject *notify_entry_row(const NotifyEntry *entry);

/**
 * notify_ledger_record:
 * @ids: the events that the message @message_id carried
 * @error: (nullable): %NULL if @target has accepted the message
 */
void notify_ledger_record(NotifyLedger *ledger, const char *target, const char *message_id,
                          const char *const *ids, const char *error, int64_t now_ms);

/** notify_ledger_record_target: the result of any attempt, also of a test. After a success, the
 *  target's retries are due at once. */
void notify_ledger_record_target(NotifyLedger *ledger, const char *target, const char *error,
                                 int64_t now_ms);

/** notify_entry_fail: gives up the pending delivery to @target, or all if that is %NULL */
void notify_entry_fail(NotifyEntry *entry, const char *target, const char *error);
