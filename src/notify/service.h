#pragma once
#include "runner/runner.h"

/** notify_service_add: for quorate-schedd, on every node.
 *  @of_sender: is woken when this node becomes the sender */
void notify_service_add(Runner *runner, RunnerJob *of_sender);

/** notify_service_is_sender: whether this node is quorate and the cluster's sender. Any thread. */
bool notify_service_is_sender(void);
