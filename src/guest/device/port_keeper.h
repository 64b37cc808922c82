#pragma once
#include "netd/daemon.h"

/** guest_port_keeper_module: the module of quorate-netd that keeps the port of each running VM as
 *  its record says, and publishes the condition NODE_PORT of those that it cannot restore. It
 *  needs neither quorum nor quorate-cfsd. */
extern const NetdModule guest_port_keeper_module;
