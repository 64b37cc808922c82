#pragma once
#include "ops/ops.h"

/* What the tests that take a node down share: the fence test and the watchdog test. */

/** node_down_check: the cluster stays quorate without @node, and no VM runs there.
 *  @effect: what the test does to it, for messages: "resets" */
[[nodiscard]] bool node_down_check(Ops *ops, const char *node, const char *effect, GError **error);

bool node_down_is_online(CfsClient *cfs, const char *node);
char *node_down_boot(CfsClient *cfs, const char *node); /* (transfer full) (nullable): its last */
