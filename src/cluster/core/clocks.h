#pragma once
#include <glib.h>
#include <stdint.h>

/*
 * Chooses cluster time: the median of the system clocks of the nodes that are online. Every node
 * applies this rule to the same reports. No safety rule depends on it.
 *
 * All @now_ms are this node's CLOCK_BOOTTIME, which is never stepped. A "base" is the value that a
 * clock had at boot time 0, in milliseconds since 1970.
 */
typedef struct Clocks Clocks;

enum { CLOCK_OFFSET_MAX_MS = 2000 }; /* a clock that is further from cluster time is wrong */

/* What a node reports of its clocks, in its own boot time. */
typedef struct {
    int64_t boot_ms;
    int64_t base_ms;         /* of its system clock */
    int64_t steady_since_ms; /* its system clock was last stepped, or wrong */
    bool synchronized;       /* by NTP */
} ClockReport;

/* What this node keeps across a restart of the daemon. */
typedef struct {
    int64_t base_ms; /* of cluster time */
    int64_t system_base_ms;
    int64_t steady_since_ms;
    bool agreed; /* @base_ms was chosen from the clocks of a majority */
} ClocksState;

Clocks *clocks_new(const ClocksState *state);
void clocks_free(Clocks *clocks); /* NULL is fine */
G_DEFINE_AUTOPTR_CLEANUP_FUNC(Clocks, clocks_free)

/** clocks_note_own: Returns: whether the system clock was stepped, which the others must learn */
bool clocks_note_own(Clocks *clocks, int64_t system_base_ms, bool synchronized, int64_t now_ms);
ClockReport clocks_own_report(const Clocks *clocks, int64_t now_ms);

/** clocks_note_report: a node's first report may have waited in a stalled ring. If it is behind an
 *  agreed cluster time, it counts only once a later report has had the same delay. */
void clocks_note_report(Clocks *clocks, uint32_t node, const ClockReport *report, int64_t now_ms);
/** clocks_are_confirmed: no offset can be due to a delayed report */
bool clocks_are_confirmed(const Clocks *clocks);
void clocks_forget(Clocks *clocks, uint32_t node); /* it is offline */

/**
 * clocks_choose:
 * @configured: the number of nodes in the cluster
 *
 * Without the clocks of a majority, the last agreed time runs on, until this node's system clock is
 * stepped.
 *
 * Returns: (transfer none): the new state
 */
const ClocksState *clocks_choose(Clocks *clocks, unsigned configured);

/** clocks_offset: @offset_ms: (out): how far the system clock of @node is ahead of cluster time.
 *  Returns: false if it is unknown */
bool clocks_offset(const Clocks *clocks, uint32_t node, int64_t *offset_ms);
/** clocks_boot_time: @boot_ms: (out): CLOCK_BOOTTIME of @node. Returns: false if it is unknown */
bool clocks_boot_time(const Clocks *clocks, uint32_t node, int64_t now_ms, int64_t *boot_ms);
