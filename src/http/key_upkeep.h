#pragma once
#include "runner/runner.h"

extern const JobRow http_key_job; /* runs rotation_upkeep() */
