#pragma once
#include "ha/core/crm_priv.h"

/** crm_memory_text: (transfer full): JSON: all that a manager knows beside the snapshot. A field
 *  that is added to Crm and decides anything belongs here, or decisions do not replay. */
char *crm_memory_text(const Crm *crm);

/** crm_memory_restore: a manager that knows what @memory says, on @world. Emits nothing. */
Crm *crm_memory_restore(JsonObject *memory, HaEnv *env, const HaWorld *world);

/* Of the files that keep a table of their own. */
void crm_silent_put(const Crm *crm, GString *out);
void crm_silent_restore(Crm *crm, JsonObject *object);
void crm_returned_put(const Crm *crm, GString *out);
void crm_returned_restore(Crm *crm, JsonObject *object);
void crm_power_put(const Crm *crm, GString *out);
void crm_power_restore(Crm *crm, JsonObject *object);
