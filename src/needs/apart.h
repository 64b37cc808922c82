#pragma once
#include "needs/needs.h"

/* A storage with the option `shared` whose marks show that two nodes have different media (S63).
 * A volume's name then means another file on the other node, which may be a stale copy. */

/** guest_node_set_apart: the storage @id on @node is not the one that the node @other has. */
void guest_node_set_apart(GuestNode *node, const char *id, const char *other);

/** guest_needs_check_apart: adds to @obstacles each disk that the VM has on the node @home, and
 *  that @node would replace by its own volume of that name. */
void guest_needs_check_apart(GPtrArray *obstacles, const GuestNeeds *needs, const GuestNode *node,
                             const char *home);
