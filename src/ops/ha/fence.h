#pragma once
#include "ops/ops.h"

#define FENCE_FILE "ha/fence.cfg"
#define FENCE_STATUS "ha/fence_status"

typedef struct {
    char *node;
    char *device; /* (nullable): all that the node is connected to */
} HaFenceTestOptions;

/** ha_fence_run_test: switches another node off and on by its fence devices, and records which of
 *  them may be used for fencing. No VM may run on that node. */
bool ha_fence_run_test(Ops *ops, const HaFenceTestOptions *args, GError **error);

/** ha_fence_device_on: (transfer full): a tested device by which @node has power now; NULL: none
 * says so */
char *ha_fence_device_on(CfsClient *cfs, const char *node);
