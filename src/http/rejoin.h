#pragma once
#include "runner/runner.h"

/*
 * Corosync exits on a node that was offline while corosync.conf changed, so cfsd never learns of
 * the change. If it missed a join, it keeps the others from forming a ring instead. So nodes that
 * are not in one ring exchange the file over HTTPS, at once. The file gives no node a vote: weights
 * come from the committed configuration (safety.md S2).
 */
extern const JobRow http_rejoin_job;
