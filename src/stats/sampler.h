#pragma once
#include "runner/runner.h"

/*
 * Takes a sample of this node and of the guests that run on it, every STATS_SAMPLE_S, and puts it
 * into status keys of this node: see README.md. Values of a stopped daemon stay as they are; their
 * time stamp tells.
 */
enum { STATS_SAMPLE_S = 10 };

void stats_sampler_add_jobs(Runner *runner);
