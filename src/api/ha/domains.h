#pragma once
#include "api/method.h"
#include "ha/core/insight/what_if.h"

extern const ApiMethod api_ha_domains;

/** ha_what_if_of_domains: as ha_what_if(), but the lists of @question may name "domain:NAME" */
JsonObject *ha_what_if_of_domains(ApiCall *call, const HaWorld *world, const HaTiming *timing,
                                  const HaQuestion *question, GError **error);
