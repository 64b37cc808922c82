#pragma once
#include "cfs/client/client.h"
#include "monitor/core/catalogue.h"
#include "view/view.h"

/* The labels of pve_version_info. */
typedef struct {
    const char *version, *release, *repoid;
} MonitorVersion;

/* The verdict (monitor/core/verdict.h). A negative number is unknown. */
typedef struct {
    const char *level;
    double faults, warnings, unknown, accepted;
    double age_s;
    int open[FINDING_KINDS]; /* the findings of a kind and severity, at the first such row */
} MonitorVerdict;

/** monitor_metrics: (transfer full): the whole cluster in Prometheus's text format. It asks no
 *  other node and needs no quorum. The names are listed in docs/reference/metrics.md. */
GBytes *monitor_metrics(CfsClient *cfs, ClusterView *view, const MonitorVersion *version,
                        const MonitorVerdict *verdict, GError **error);
