#pragma once
#include "storage/core/media.h"

/* What a node's monitor reports about the media of its storages. @states is as in state.h. */

/** storage_state_medium: the verdict of the latest probe. @states: (nullable) */
MediumVerdict storage_state_medium(JsonObject *states, const char *id);

/* storage_states_lost() also has a word "~ID@NODE" for each node on which the storage ID is another
 * medium than on this node, although it has the option `shared`. */
#define STORAGE_APART_MARK "~"
