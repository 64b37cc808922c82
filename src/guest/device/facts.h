#pragma once
#include "runner/runner.h"

/**
 * guest_facts_publish:
 * @program: a static string
 *
 * Keeps this node's GUEST_FACTS_KEY (needs/node.h) current for as long as the process runs: its
 * hardware, and which host resources of the cluster's VMs it lacks. Needs a main loop.
 */
void guest_facts_publish(Runner *runner, const char *program);
