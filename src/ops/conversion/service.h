#pragma once
#include "runner/runner.h"

extern const JobRow conversion_job; /* runs the pending conversions (table.h) */
