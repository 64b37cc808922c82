#pragma once
#include "cfs/client/client.h"

/*
 * Takes a sample of this node and of the guests that run on it, every STATS_SAMPLE_S, and puts it
 * into status keys of this node: see README.md. Values of a stopped daemon stay as they are; their
 * time stamp tells.
 */
enum { STATS_SAMPLE_S = 10 };

typedef struct StatsSampler StatsSampler;

StatsSampler *stats_sampler_new(const char *program);
void stats_sampler_free(StatsSampler *sampler);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(StatsSampler, stats_sampler_free)
