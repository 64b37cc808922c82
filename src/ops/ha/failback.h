#pragma once
#include "base/json.h"

/* Warns before a manual migration that HA would undo because of node priorities. */
typedef struct HaFailbacks HaFailbacks;

/** ha_failbacks_new: takes a snapshot from this node's CRM; needs root.
 *  Returns: (transfer full): NULL if the CRM does not run. The functions below accept NULL. */
HaFailbacks *ha_failbacks_new(const char *sid);
void ha_failbacks_free(HaFailbacks *failbacks);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(HaFailbacks, ha_failbacks_free)

/** ha_failbacks_text: (transfer full): the warning, with the rules and the remedies; NULL if the
 *  resource would stay on @target */
char *ha_failbacks_text(const HaFailbacks *failbacks, const char *target);

/** ha_failbacks_put: if the resource would not stay on @target, sets the member `failback` of
 *  @object: `node`, where it would go, and `rules` */
void ha_failbacks_put(const HaFailbacks *failbacks, const char *target, JsonObject *object);
