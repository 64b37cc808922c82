#pragma once
#include "api/method.h"

/* Options of the whole cluster: /etc/pve/datacenter.cfg. */
extern const ApiMethod *const api_cluster_options_methods[];

/** api_cluster_options: Returns: (transfer full): datacenter.cfg, as GET answers it. No file:
 * empty.
 */
JsonObject *api_cluster_options(CfsClient *cfs, GError **error);

/** api_cluster_options_parse: Returns: (transfer full): options in their types: text formats are
 *  objects (but bwlimit), lists of tags arrays, booleans 0 and 1. What we do not know is text. */
JsonObject *api_cluster_options_parse(const char *text);

/** api_cluster_options_hide: leaves only what every user may see. */
void api_cluster_options_hide(JsonObject *answer);
