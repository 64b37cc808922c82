#pragma once
#include "history/core/files.h"
#include "history/core/log.h"

/* Decides what a revert writes. Pure, like a core, and built on the parsers of other cores. */

/* The changes of one file that are to be undone. */
typedef struct {
    const char *key;
    uint64_t revision;
    bool and_later;        /* that revision, and all later ones of the file */
    bool vm_is_running;    /* so its changes may have to be pending */
    bool may_edit_by_hand; /* else a VM is only changed as `qm set` could */
    bool with_all_files;   /* the revert is not limited to a path */
    bool only_reverts;     /* of a file of secrets: only what earlier reverts have done to it */
} HistoryRequest;

typedef struct {
    char *key;
    char *path;      /* where the file is, or last was */
    GBytes *current; /* as history_content() has it; NULL: absent */
    GBytes *result;  /* NULL: it is to be removed */
    bool restores;   /* it was deleted or emptied, and not by a command */
} HistoryWrite;

typedef struct {
    GPtrArray *writes;  /* HistoryWrite */
    GPtrArray *skipped; /* messages about what is not undone */
} HistoryPlan;

HistoryPlan *history_plan_new(void);
void history_plan_free(HistoryPlan *plan);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(HistoryPlan, history_plan_free)

/** history_plan_add: Errors: Q_ERROR_INVALID: a later change conflicts */
bool history_plan_add(HistoryPlan *plan, const HistoryLog *log, const HistoryRequest *request,
                      GError **error);

/** history_is_revert: whether a revert has written @version */
bool history_is_revert(const HistoryVersion *version);

void history_plan_skip(HistoryPlan *plan, const char *path, const char *format, ...)
    G_GNUC_PRINTF(3, 4);
const HistoryWrite *history_plan_find(const HistoryPlan *plan, const char *key); /* (nullable) */
