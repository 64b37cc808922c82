#pragma once
#include "history/core/log.h"

/*
 * A HistoryLog in an append-only file. After a header, each record is a length, a sealed version,
 * and its content unless an earlier record has it. Contents are read on demand. quorate-cfsd is the
 * only writer; readers need no lock, because a compaction replaces the file by a rename.
 */
typedef struct HistoryStore HistoryStore;

/** history_store_open: a missing file is an empty history. Damaged records are left out. */
HistoryStore *history_store_open(const char *path, bool writes, GError **error);
void history_store_free(HistoryStore *store);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(HistoryStore, history_store_free)

HistoryLog *history_store_log(const HistoryStore *store);
uint64_t history_store_lineage(const HistoryStore *store); /* 0: there was no file */
bool history_store_was_damaged(const HistoryStore *store);

/** history_store_rewind: drops all versions after @number, and assigns the rest to @lineage */
void history_store_rewind(HistoryStore *store, uint64_t lineage, uint64_t number);

/** history_store_save: writes what is unsaved. After an error, a later call tries again. */
bool history_store_save(HistoryStore *store, GError **error) Q_MUST_CHECK;

/** history_store_sync: makes it durable, and compacts the file if much of it has expired */
bool history_store_sync(HistoryStore *store, GError **error) Q_MUST_CHECK;
