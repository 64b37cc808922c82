#pragma once
#include <glib.h>

/** differences_apply: where Quorate differs on purpose from the reference scenario or rule file
 *  @name, replaces the reference's facts in @expected (outcome.h) with Quorate's. */
void differences_apply(const char *name, GHashTable *expected);
