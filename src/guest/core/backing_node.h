#pragma once
#include "base/json.h"

/** guest_backing_node: (transfer full): the options of the node "backup-@key", which reads the raw
 *  image @path of a mounted backup */
JsonObject *guest_backing_node(const char *key, const char *path);
