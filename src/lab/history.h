#pragma once
#include "base/json.h"

/*
 * In which interval which guest's process existed where: values alone, from what the watcher saw.
 * Times in ms of the machine's monotonic clock.
 */
typedef struct {
    int vmid, node, pid;
    int64_t start_ms; /* not later than the process became a QEMU */
    int64_t end_ms;   /* -1: still there */
    int64_t late_ms;  /* the end may have been this much earlier: the watcher was not running */
    bool incoming;    /* started as the target of a migration */
    int64_t cont_ms, ran_ms; /* first and last look at which its vCPUs had run; -1: never */
    int64_t steady_ms;       /* when they had first run in two looks in a row; 0: never */
    const char *end;         /* "exit", "power", "killed", or NULL; static text */
} LabInterval;

typedef struct LabHistory LabHistory;

LabHistory *lab_history_new(void);
void lab_history_free(LabHistory *history);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(LabHistory, lab_history_free)

/** lab_history_add: Returns: the interval's number, for the calls below */
guint lab_history_add(LabHistory *history, const LabInterval *interval);
LabInterval *lab_history_at(LabHistory *history, guint number); /* borrowed until the next add */
guint lab_history_length(const LabHistory *history);

/**
 * lab_history_ran:
 * @from_ms, @to_ms: its vCPUs have run at some time between these
 *
 * A guest that moves runs here, then there, and never again here. So two intervals of one guest,
 * one of them incoming, have run at once if the older one ran steadily after the younger one had
 * begun to. This holds however late the looks come; a single look proves nothing, for a QEMU that
 * waits has things of its own to do.
 */
void lab_history_ran(LabHistory *history, guint number, int64_t from_ms, int64_t to_ms);

/** lab_history_set_frozen: its cgroup, or one above it, was seen @frozen at @at_ms. */
void lab_history_set_frozen(LabHistory *history, guint number, bool frozen, int64_t at_ms);

/** lab_history_json: (transfer full): @vmid 0: all; the format of `history --json` */
JsonArray *lab_history_json(const LabHistory *history, int vmid);

/** lab_history_overlaps: (transfer full): pairs [A, B] of intervals of one guest that had any
 * common time, or ran at once where one of them is incoming. One that was frozen before the other
 * began and stayed so does not count. @vmid 0: all */
JsonArray *lab_history_overlaps(const LabHistory *history, int vmid);
