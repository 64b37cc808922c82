#pragma once
#include "base/error.h"

/*
 * Cluster time is the time of day that the nodes agree on (cluster/core/clocks.h). quorate-cfsd
 * publishes it as an offset from CLOCK_BOOTTIME in a shared page, and q_clock_wall_ms() reads that
 * page. A wrong or stepped system clock on one node therefore changes no timestamp.
 *
 * A "base" is the value that a clock had at boot time 0, in milliseconds since 1970.
 */

/* This node's system clock: for comparisons with the times of local files. */
int64_t q_clock_system_s(void);
int64_t q_clock_system_base_ms(void); /* constant until the clock is stepped */

/* The content of the page. It outlives cfsd, but not the boot. */
typedef struct {
    int64_t base_ms; /* of cluster time; valid if @published */
    int64_t published;
    /* For the next cfsd: */
    int64_t system_base_ms;
    int64_t steady_since_ms;
    int64_t agreed;
} QClusterTime;

/** q_cluster_time_base_ms: Returns: false if cfsd has not published it in this boot */
bool q_cluster_time_base_ms(int64_t *base_ms);

/** q_cluster_time_open: for cfsd. Returns: (transfer none): the writable page, mapped for good */
QClusterTime *q_cluster_time_open(GError **error);
void q_cluster_time_publish(QClusterTime *page, int64_t base_ms);
