#pragma once
#include "netd/daemon.h"

/* Publishes the node condition `uplink` for each bridge that has lost its uplink. */
extern const NetdModule netd_uplinks_module;
