#pragma once
#include "cfs/client/client.h"
#include "runner/runner.h"
#include "view/view.h"

/*
 * The samples behind /cluster/metrics/export. Each node keeps its own for 30 minutes, in /run. A
 * sample is text, and travels between nodes as such: its Unix time on the first line, then a line
 * for each object, with its ID and its values in a fixed order, "-" for an unknown one.
 */

/** monitor_samples_record: adds the job that keeps them */
void monitor_samples_record(Runner *runner, ClusterView *view);

/** monitor_samples_read: (transfer full) (element-type utf8): this node's newest sample, or with
 *  @history all, oldest first; only those later than @after_s */
GPtrArray *monitor_samples_read(CfsClient *cfs, ClusterView *view, bool history, int64_t after_s);

/**
 * monitor_samples_json:
 * @samples: (element-type utf8): of any nodes; gets sorted by time
 * @error: Q_ERROR_FULL if the result is too large
 *
 * Returns: (transfer full): {"data": [{id, metric, timestamp, type, value}]}
 */
GBytes *monitor_samples_json(GPtrArray *samples, GError **error);
