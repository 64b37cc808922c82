#pragma once
#include "cfs/client/client.h"
#include "ha/core/model/timing.h"

/* The HA times in force on each node, and those that the settings call for. */

typedef struct {
    char *node;
    bool is_master;
    HaTiming in_force;    /* of its lease; if it holds none, the same as @wanted */
    HaTiming wanted;      /* by the settings and its watchdog */
    JsonObject *watchdog; /* (nullable): its report (ha/watchdog/watchdog_report.h) */
} HaNodeTimes;

typedef struct {
    HaTiming configured;    /* for a punctual watchdog */
    HaTiming shortest;      /* the same with the least tolerance that the token allows */
    HaTiming default_token; /* and with the token that `pvecm create` writes */
    HaNodeTimes manager;    /* of the manager lease; its node is NULL if that is not held */
    GPtrArray *nodes;       /* HaNodeTimes, by name */
    bool single_link;       /* there is a cluster, and Corosync has one link */
} HaTimes;

/** ha_times_read: Errors: those of cfsd, or Q_ERROR_INVALID: the settings give no safe times */
HaTimes *ha_times_read(CfsClient *cfs, GError **error);
void ha_times_free(HaTimes *times);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(HaTimes, ha_times_free)

const HaNodeTimes *ha_times_node(const HaTimes *times, const char *node); /* NULL: unknown */

/** ha_failover_s: from the loss of a node until its VMs start elsewhere, without a fence device */
double ha_failover_s(int lapse_ms);
