#pragma once
#include "netd/daemon.h"

/* The module of quorate-netd that enforces the firewall. Its requests: netd/firewall_client.h. */
extern const NetdModule fw_netd_module;
