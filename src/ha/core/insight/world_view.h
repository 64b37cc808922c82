#pragma once
#include "ha/core/placement/view.h"

/** ha_view_new: the view that a master would have of @world.
 *  @world, @timing: borrowed. @node: the node that looks, for messages */
HaView *ha_view_new(const HaWorld *world, const HaTiming *timing, const char *node);
