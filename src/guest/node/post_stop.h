#pragma once
#include "cfs/client/client.h"

/**
 * guest_post_stop_start_due:
 * @program: the name under which the threads connect to the cluster filesystem
 * @later: (inout): set while a hook is due: call it again soon
 *
 * Starts a thread for each stopped VM whose post-stop hook is due, and does not wait for it. The
 * thread holds only that VM's lock, so a slow hook delays no other VM. Does nothing without quorum.
 */
void guest_post_stop_start_due(CfsClient *cfs, const char *program, bool *later);
