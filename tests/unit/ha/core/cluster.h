#pragma once
#include "ha/core/model/env.h"

#define GIB (1024.0 * 1024 * 1024)

/* A cluster at work: node1 to nodeN (two digits from ten on), each 64 GiB and 16 cores; services
 * vm:100 and on, dealt out in turn, 2 GiB and 2 cores each, started and guarded. */
HaWorld *cluster_new(int nodes, int services);
HaConfig *cluster_config(HaWorld *world, const char *sid);   /* to change */
HaService *cluster_service(HaWorld *world, const char *sid); /* to change */
HaNode *cluster_node(HaWorld *world, const char *name);      /* to change */
