#pragma once
#include "api/method.h"
#include "cfs/client/datacenter.h"

/* Options of the whole cluster: /etc/pve/datacenter.cfg. */
extern const ApiMethod *const api_cluster_options_methods[];

/** api_cluster_options_hide: leaves only what every user may see. */
void api_cluster_options_hide(JsonObject *answer);
