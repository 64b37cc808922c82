#pragma once
#include "api/method.h"

/* The rotation of the cluster's keys. */

/* clang-format off */
#define API_ROTATE_KEYS_PARAM(TYPE)                                                                 \
    API_PARAM(TYPE, rotate_keys, API_BOOLEAN, API_NAME("rotate-keys"), .optional = true,            \
              .def = "1",                                                                           \
              .doc = "Ignored: the cluster always replaces the keys that a former member knows.")
/* clang-format on */

extern const ApiMethod api_cluster_config_rotate_keys, api_nodes_key_rotation,
    api_cluster_config_key_id, api_cluster_config_member_key, api_cluster_config_token_member_key,
    api_pvecm_fetch_keys;

/** api_rotate_due_keys: after a change of the members. A command starts the rotation that is due,
 *  and shows its log. Otherwise, and after a failure, quorate-apid starts it. */
void api_rotate_due_keys(ApiCall *call);
