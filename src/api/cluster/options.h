#pragma once
#include "api/method.h"
#include "cfs/client/datacenter.h"

/* Options of the whole cluster: /etc/pve/datacenter.cfg. */
extern const ApiMethod *const api_cluster_options_methods[];

/** api_cluster_options_hide: leaves only what every user may see. */
void api_cluster_options_hide(JsonObject *answer);

/** api_options_check_confine: whether the caller may give the option `confine` this @value.
 *  @text: (nullable): datacenter.cfg as it is. @value: NULL deletes the option */
bool api_options_check_confine(ApiCall *call, const char *text, const char *value, GError **error);
