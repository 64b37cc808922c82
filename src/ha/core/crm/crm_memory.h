#pragma once
#include "ha/core/crm/crm_priv.h"

/** crm_memory_text: (transfer full): JSON: all that a manager knows beside the snapshot. A field
 *  that is added to Crm and decides anything belongs here, or decisions do not replay. */
char *crm_memory_text(const Crm *crm);

/** crm_memory_restore: a manager that knows what @memory says, on @world. Emits nothing. */
Crm *crm_memory_restore(JsonObject *memory, HaEnv *env, const HaWorld *world);

/* power.c keeps a table of its own. */
void crm_power_put(const Crm *crm, GString *out);
void crm_power_restore(Crm *crm, JsonObject *object);
