#pragma once
#include "api/method.h"

/* Explanations, what-if and admission of HA: all of it looks, none of it changes. */
extern const ApiMethod api_ha_explain;
extern const ApiMethod api_ha_what_if;
extern const ApiMethod api_ha_safety;

extern const ApiMethod *const api_ha_insight_methods[];

/** ha_preview_rules: the answer of what-if for @rules_text as the whole of rules.cfg. */
JsonNode *ha_preview_rules(const char *rules_text, GError **error);

/** ha_rules_with: (transfer full): rules.cfg with @rule, which is written as for what-if. */
char *ha_rules_with(const char *rule, GError **error);

/** ha_admission_now: (transfer full): as /cluster/safety; NULL if quorate-crmd does not answer. */
JsonObject *ha_admission_now(GError **error);

/** ha_warn_admission: says so when @sid, started under HA, takes away that any one node may fail,
 * or any two.
 */
void ha_warn_admission(ApiCall *call, const char *sid);

/** ha_warn_admission_of_rules: the same for @rules_text as the whole of rules.cfg. */
void ha_warn_admission_of_rules(ApiCall *call, const char *rules_text);
