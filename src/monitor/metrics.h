#pragma once
#include "cfs/client/client.h"
#include "view/view.h"

/* The labels of pve_version_info. */
typedef struct {
    const char *version, *release, *repoid;
} MonitorVersion;

/** monitor_metrics: (transfer full): the whole cluster in Prometheus's text format. It asks no
 *  other node and needs no quorum. The names are listed in docs/guide/metrics.md. */
GBytes *monitor_metrics(CfsClient *cfs, ClusterView *view, const MonitorVersion *version,
                        GError **error);
