#pragma once
#include "ha/core/model/env.h"
#include "preflight/consequence.h"

/* The facts for one action. The functions predict_*() add to its consequences. */
typedef struct {
    const HaWorld *world; /* as it is */
    const HaTiming *timing;
    const GPtrArray *replication_jobs; /* ReplicationJob */
    JsonArray *consequences;
} Prediction;
