#pragma once
#include "netd/daemon.h"

/* SDN in quorate-netd: passes the files to the agent, and publishes its status. */
extern const NetdModule sdn_module;
