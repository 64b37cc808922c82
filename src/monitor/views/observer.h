#pragma once
#include "runner/runner.h"

/* Runs the checks that have alerts, and queues their events, while this node is the sender. */
extern const JobRow monitor_observer_job;
