#pragma once
#include "netd/daemon.h"

/* Rolls back a network change that was not finished. At boot it restores the file before the
 * network starts. During a change it runs `quorate network-guard`, which takes over if the task
 * dies. */
extern const NetdModule netd_network_guard_module;
