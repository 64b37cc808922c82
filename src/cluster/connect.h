#pragma once
#include <corosync/corotypes.h>

/**
 * CLUSTER_CONNECT:
 * @call: of an initialize function of Corosync's libraries
 *
 * Runs @call while no other thread does. The libraries allocate their handles without a lock, so
 * two threads can get the same slot. One of them then loses its handle, and its connection stays
 * open: a process group keeps it as a member, and refuses the process's next join.
 *
 * Returns: the result of @call
 */
#define CLUSTER_CONNECT(call) (cluster_connect_lock(), cluster_connect_unlock(call))

void cluster_connect_lock(void);
cs_error_t cluster_connect_unlock(cs_error_t result); /* returns @result */
