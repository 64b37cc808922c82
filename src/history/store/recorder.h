#pragma once
#include "history/core/author.h"
#include "history/core/exchange.h"
#include "history/core/expire.h"

/* The thread of quorate-cfsd that owns the history. No function here waits for it or for the disk,
 * except history_recorder_free(). */
typedef struct HistoryRecorder HistoryRecorder;

typedef struct {
    char *path, *node;
    GBytes *content; /* NULL: absent */
    uint64_t number;
    uint64_t created; /* the version of the tree that created the file */
    int64_t time_s;
} HistoryFile;

/* The files that have changed, or all files, at one committed version of the tree. */
typedef struct {
    GArray *files; /* HistoryFile */
    bool is_complete;
    uint64_t number;
    int64_t time_s;
    HistoryLimits limits;
    uint64_t lineage;   /* within which versions of the tree are comparable */
    bool is_only_voter; /* so a new lineage continues this node's own tree */
    uint32_t node_id;
} HistorySnapshot;

HistorySnapshot *history_snapshot_new(void);

/** @problem: (nullable): why the file may lack changes */
typedef void (*HistoryFlushedFunc)(gpointer request, const char *problem, gpointer data);

/* Asks to remove the bytes of erased versions from the tree's database. An erasure is saved only
 * after history_recorder_scrubbed(), so a node that fails before that learns of it again. */
typedef void (*HistoryScrubFunc)(gpointer data);

/** history_recorder_new: the functions are called in the main loop */
HistoryRecorder *history_recorder_new(const char *path, HistorySendFunc send,
                                      HistoryFlushedFunc flushed, HistoryScrubFunc scrub,
                                      gpointer data);
void history_recorder_free(HistoryRecorder *recorder);

/** history_recorder_is_full: the thread is stuck, and must not be given more */
bool history_recorder_is_full(HistoryRecorder *recorder);

/* These take ownership of their argument. The first snapshot must be complete. */
void history_recorder_observe(HistoryRecorder *recorder, HistorySnapshot *snapshot);
void history_recorder_claim(HistoryRecorder *recorder, HistoryClaim *claim);
void history_recorder_receive(HistoryRecorder *recorder, uint32_t sender, GBytes *message);

void history_recorder_members_changed(HistoryRecorder *recorder);

/** history_recorder_flush: reports @request as flushed when the file has all that came before */
void history_recorder_flush(HistoryRecorder *recorder, gpointer request);

typedef struct HistorySearch HistorySearch;
struct HistorySearch {
    const char *key;
    uint64_t number; /* (inout): the newest version that counts; then that of @content */
    GBytes *content; /* (out) (transfer full): NULL if there is none */
    void (*done)(HistorySearch *search); /* called in the main loop */
};

/** history_recorder_find_readable: the newest version of a file that is UTF-8. An absent file
 * counts as empty, and is skipped if it only came about while an editor saved the next version. */
void history_recorder_find_readable(HistoryRecorder *recorder, HistorySearch *search);

/** history_recorder_erase: history_log_erase(), if the version is known. A flush confirms it. */
void history_recorder_erase(HistoryRecorder *recorder, const char *key, uint64_t number);

void history_recorder_scrubbed(HistoryRecorder *recorder, const GError *error); /* (nullable) */
