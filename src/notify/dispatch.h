#pragma once
#include "notify/store.h"

/*
 * Runs the deliveries that a ledger has due. Each target has a thread of its own that sends its
 * messages in order, so a target that hangs delays no other. The functions never wait for a target,
 * and belong to one thread.
 */
typedef struct NotifyDispatch NotifyDispatch;

/** NotifyLoad: (transfer full): the whole event of @entry. Errors: Q_ERROR_NOT_FOUND: it is lost */
typedef NotifyEvent *(*NotifyLoad)(const NotifyEntry *entry, gpointer data, GError **error);

NotifyDispatch *notify_dispatch_new(void); /* lives as long as the process */

/** notify_dispatch_collect: fetches the results that have arrived. Returns: whether any result
 *  waits to be stored */
bool notify_dispatch_collect(NotifyDispatch *dispatch);

/** notify_dispatch_record: writes the collected results into @ledger. They stay until
 *  notify_dispatch_stored(), so that an update that failed can be repeated. */
void notify_dispatch_record(const NotifyDispatch *dispatch, NotifyLedger *ledger);
void notify_dispatch_stored(NotifyDispatch *dispatch);

bool notify_dispatch_is_idle(const NotifyDispatch *dispatch); /* no attempt is in flight */

/** notify_dispatch_has_due: whether notify_dispatch_start() has something to do */
bool notify_dispatch_has_due(const NotifyDispatch *dispatch, const NotifyLedger *ledger);

/**
 * notify_dispatch_start:
 * @ledger: must have all collected results, or their messages would be sent again
 *
 * Returns: whether @ledger has changed, because a delivery can never succeed
 */
bool notify_dispatch_start(NotifyDispatch *dispatch, NotifyLedger *ledger,
                           const NotifyContext *context, NotifyLoad load, gpointer data);

/** notify_route: (transfer full): the targets of @event; logs what is wrong with a matcher */
char **notify_route(const NotifyContext *context, const NotifyEvent *event);
