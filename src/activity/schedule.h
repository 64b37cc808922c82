#pragma once
#include "runner/runner.h"

#define ACTIVITY_SEND_METHOD "summary_send"

/* Starts the task that sends the summary when `summary-schedule` of datacenter.cfg is due. */
extern const JobRow activity_summary_job;
