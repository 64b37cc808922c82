#pragma once
#include "runner/runner.h"

/* Keeps quorate-apid's list of ended sessions current, and publishes those that have ended on this
 * node while it had no quorum. */
extern const JobRow http_session_job;
