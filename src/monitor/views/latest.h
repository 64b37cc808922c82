#pragma once
#include "monitor/views/metrics.h"
#include "runner/runner.h"

/* A job of quorate-apid that computes the verdict when /metrics needs one, and regularly while
 * this node watches acceptances (expiry.h). The doctor can take seconds, above all while something
 * hangs, and a scrape must not fail then. */

/** verdict_latest_start: once. @view lives as long as the process */
void verdict_latest_start(Runner *runner, ClusterView *view);

/** verdict_latest: waits at most 2 s for a new verdict. A large cluster gets the previous one at
 *  once. The level is "unknown" if there is no recent one. */
MonitorVerdict verdict_latest(void);
