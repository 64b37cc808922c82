#pragma once
#include <glib.h>
#include <stdbool.h>
#include <stdint.h>

/* The kernel's texts about use of a machine, read; and what was used between two readings. */

typedef struct {
    double busy_ticks, wait_ticks, all_ticks; /* of all processors since boot */
} StatsCpu;

/** stats_cpu_parse: @text of /proc/stat. Returns: false: it has no line of all processors */
bool stats_cpu_parse(const char *text, StatsCpu *cpu);

/** stats_cpu_share: 0 to 1 of all processors between two readings; @wait (out): waiting for I/O */
double stats_cpu_share(const StatsCpu *before, const StatsCpu *after, double *wait);

/** stats_meminfo: bytes behind @key of /proc/meminfo, "MemTotal:"; 0: it is not there */
int64_t stats_meminfo(const char *text, const char *key);

/** stats_pressure: "avg10" of line @kind ("some", "full") of a pressure file in percent; -1: none
 */
double stats_pressure(const char *text, const char *kind);

/** stats_process_ticks: processor ticks of a process and its threads: @text of /proc/PID/stat */
int64_t stats_process_ticks(const char *text);

/** stats_counter: the number behind @key in lines of "KEY NUMBER" or "KEY: NUMBER"; -1: none */
int64_t stats_counter(const char *text, const char *key);

/** stats_net_bytes: sums of /proc/net/dev over interfaces, without loopback and virtual ones */
void stats_net_bytes(const char *text, int64_t *received, int64_t *sent);

/** stats_guest_net_bytes: the same of one guest's interfaces, as the guest sees it */
void stats_guest_net_bytes(const char *text, uint32_t vmid, int64_t *received, int64_t *sent);

/**
 * stats_arc_reserve:
 * @arcstats: /proc/spl/kstat/zfs/arcstats; "" without ZFS
 * @limit: the module parameter zfs_arc_max
 *
 * Returns: the bytes to keep for ZFS's ARC: c_max. Without a configured limit it is at most half of
 *   @total_bytes, because OpenZFS 2.3 then allows nearly all memory, and gives it back on demand.
 */
int64_t stats_arc_reserve(const char *arcstats, const char *limit, int64_t total_bytes);
