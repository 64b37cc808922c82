#pragma once
#include "lab/lab.h"

/**
 * lab_leftovers:
 *
 * Looks into the hosts for what nothing refers to any more: QEMUs and their helpers, sockets, taps,
 * locks, volumes, snapshots (`leftovers.sh` has the rules). What a daemon is about to remove gets
 * 15 s. A host that is off, frozen, without quorum or slow to answer can neither know nor clean up,
 * and is left out; so is all that it may have a word to say about.
 *
 * Returns: (transfer full) (element-type utf8): each as a person is told of it
 */
GPtrArray *lab_leftovers(const Lab *lab);
