#pragma once
#include "ha/core/insight/outcome.h"
#include "ha/core/insight/what_if.h"
#include "preflight/prediction.h"

/** predict_change: @changed: the world with other rules, resources, replicas or obstacles */
void predict_change(const Prediction *prediction, const HaWorld *changed);

void predict_stale_facts(const Prediction *prediction);
void predict_unready_targets(const Prediction *prediction); /* after the VMs have their targets */

/** prediction_release_vm: takes the VM out of HA in @world. It keeps its load if it runs. */
void prediction_release_vm(HaWorld *world, HaConfig *config);

/** prediction_settle: (transfer full): a trial of @world in which pending moves have ended */
HaTrial *prediction_settle(const Prediction *prediction, const HaWorld *world);

/** prediction_runs_on: (nullable): the online node on which the VM @sid runs before the action */
const char *prediction_runs_on(const Prediction *prediction, const char *sid);

/** prediction_service: (nullable): the resource @sid, if HA is to keep it running in @world */
const HaService *prediction_service(const HaWorld *world, const char *sid);

bool prediction_has_online_node(const HaWorld *world);

/** predict_moves: adds what ha_what_if() finds for running VMs and for the nodes' memory. */
void predict_moves(const Prediction *prediction, const HaWorld *world, const HaQuestion *question);

void predict_overcommit(const Prediction *prediction, HaTrial *before, HaTrial *after);

/** prediction_check_quorate: without quorum, adds that the consequences are unknown. */
[[nodiscard]] bool prediction_check_quorate(const Prediction *prediction);
