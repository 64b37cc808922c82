#pragma once
#include "base/json.h"

/*
 * Runs cluster/core/clocks.h in quorate-cfsd: exchanges clock reports with the other nodes, and
 * publishes cluster time to this node's processes (sys/cluster_time.h).
 */
typedef struct CfsTimekeeper CfsTimekeeper;

typedef struct {
    void (*send)(JsonObject *report, gpointer data); /* to all nodes; @report: (transfer full) */
    unsigned (*count_nodes)(gpointer data);          /* configured, this one included */
    void (*set_conditions)(const char *text, gpointer data); /* of node_conditions_text() */
    gpointer data;
} CfsTimekeeperHost;

/** cfs_timekeeper_new: @boot: this boot's id. @host: copied */
CfsTimekeeper *cfs_timekeeper_new(const char *boot, const CfsTimekeeperHost *host);
void cfs_timekeeper_free(CfsTimekeeper *keeper); /* NULL is fine */

/* News of other nodes. */
void cfs_timekeeper_report(CfsTimekeeper *keeper, uint32_t node, JsonObject *report);
void cfs_timekeeper_left(CfsTimekeeper *keeper, uint32_t node);
void cfs_timekeeper_joined(CfsTimekeeper *keeper);

/**
 * cfs_timekeeper_describe:
 * @node: 0 for this node
 *
 * Returns: (transfer full) (nullable): "offset_ms", "boot" and "boot_ms"; NULL if its clock is
 * unknown
 */
JsonObject *cfs_timekeeper_describe(const CfsTimekeeper *keeper, uint32_t node);
