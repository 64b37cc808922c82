#pragma once
#include <glib.h>
#include <stdint.h>

/*
 * Whether a node could do its part in a failover. Its daemons renew one status key each, in memory
 * only. The CRM does not read them: it finds a stopped daemon by waiting for it, and a trial
 * (trial.h) needs these facts to wait in the same way. The CRM knows only commit_ms, roughly.
 */
#define HA_READY_CFSD_KEY                                                                          \
    "ha-ready/cfsd" /* {commit_ms, fault, unknown, witness_ms, witness_fault} */
#define HA_READY_CRM_KEY "ha-ready/crmd" /* {fault} */
#define HA_READY_LRM_KEY "ha-ready/lrmd" /* {fault, unknown} */

enum {
    HA_READY_RENEW_MS = 3000,
    HA_READY_STALE_MS = 10000,
    HA_STATISTICS_STALE_MS = 35000, /* quorate-schedd publishes them every 10 s */
};

/* All zero: the node is healthy and fast. Each text is a clause that names its subject, or NULL. */
typedef struct {
    char *lrm_fault;     /* its LRM starts nothing */
    char *crm_fault;     /* it cannot become the master */
    char *vote_fault;    /* it is a member, but its vote does not count */
    char *witness_fault; /* it would not get the witness's grant */
    char *unknown;       /* some of its facts are missing or stale */
    bool witness_works;  /* false without a fault: the node does not report on the witness */
    int commit_ms;       /* one durable write to its database */
    int witness_ms;      /* one request to the witness */
} HaReadiness;

typedef struct {
    const char *text; /* NULL: the node has no such key */
    int64_t age_ms;   /* since it was renewed; -1: not known */
} HaReport;

typedef struct {
    HaReport cfsd, crm, lrm;
    HaReport statistics; /* only its age counts */
} HaReports;

/** ha_readiness_judge: (transfer full): of an online node. */
HaReadiness ha_readiness_judge(const HaReports *reports);
HaReadiness ha_readiness_copy(const HaReadiness *readiness);
void ha_readiness_clear(HaReadiness *readiness);
