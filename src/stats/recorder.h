#pragma once
#include "runner/runner.h"

/* Lets the archives (archive.h) have the figures of the whole cluster: once a minute into memory,
 * every half hour and at the end into the files. */
extern const JobRow stats_recorder_job;
