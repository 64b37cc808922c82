#pragma once
#include "notify/service.h"

/** monitor_observer_start: starts the thread that checks for conditions and queues their events,
 *  while this node is the sender. It runs as long as the process. */
void monitor_observer_start(const char *program, const NotifyService *service);
