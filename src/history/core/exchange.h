#pragma once
#include "history/core/log.h"

/*
 * Makes the logs of all nodes equal. Each node multicasts a digest of its log after it has changed.
 * A node with another digest requests the versions in the hash buckets that differ, then the
 * contents that it lacks. It has one request open at a time, and repeats it without a response.
 */
typedef struct HistoryExchange HistoryExchange;

typedef void (*HistorySendFunc)(GBytes *message, gpointer data); /* @message: (transfer full) */

/** history_exchange_new: @lineage: nodes with another one are ignored */
HistoryExchange *history_exchange_new(HistoryLog *log, uint64_t lineage, uint32_t node_id,
                                      HistorySendFunc send, gpointer data);
void history_exchange_free(HistoryExchange *exchange);

void history_exchange_restart(HistoryExchange *exchange); /* the membership has changed */
void history_exchange_receive(HistoryExchange *exchange, uint32_t sender, GBytes *message);

/** history_exchange_announce: tells the other nodes the author of @version */
void history_exchange_announce(HistoryExchange *exchange, const HistoryVersion *version);

/** history_exchange_step: call it after any of the above, and after a change of the log.
 *  Returns: when to call it again; INT64_MAX: no need */
int64_t history_exchange_step(HistoryExchange *exchange, int64_t now_ms);

bool history_exchange_is_fetching(const HistoryExchange *exchange);
