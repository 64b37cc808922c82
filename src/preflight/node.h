#pragma once
#include "preflight/prediction.h"

/* A @node that is not in the cluster has no consequences, except in predict_join(). */

/** predict_node_down: an orderly reboot or shutdown, under the cluster's shutdown policy. */
void predict_node_down(const Prediction *prediction, const char *node, bool reboots);

void predict_maintenance(const Prediction *prediction, const char *node);

/** predict_maintenance_end: @evacuated: (nullable): evacuation_record() of @node */
void predict_maintenance_end(const Prediction *prediction, const char *node, JsonObject *evacuated);

typedef struct {
    const char *node;
    JsonArray *vms; /* its evacuation_plan() */
    bool allow_shutdown;
    bool reboots; /* or may, once it is empty */
} PredictedEvacuation;

/** predict_evacuation: a maintenance for all VMs, or one step of a rolling update. */
void predict_evacuation(const Prediction *prediction, const PredictedEvacuation *evacuation);

void predict_leave(const Prediction *prediction, const char *node);
void predict_join(const Prediction *prediction, const char *node, int votes);
