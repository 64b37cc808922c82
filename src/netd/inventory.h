#pragma once
#include "netd/daemon.h"

/* Publishes this node's interfaces and addresses (firewall/nodes.h) whenever they change. */
extern const NetdModule netd_inventory_module;
