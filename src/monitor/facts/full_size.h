#pragma once
#include "monitor/facts/facts.h"

/* The disks on one storage of one node whose discards a synchronous job drops. */
typedef struct {
    char *node, *storage;
    GArray *vmids;        /* uint32_t */
    uint64_t disk_bytes;  /* the sum of their configured sizes */
    uint64_t total_bytes; /* of the storage; 0: unknown */
} FullSize;

/** full_size_list: (transfer full) (element-type FullSize): on sources and targets.
 *  @jobs: (nullable) (element-type MonitorJob) */
GPtrArray *full_size_list(const MonitorCluster *cluster, const GPtrArray *jobs);
