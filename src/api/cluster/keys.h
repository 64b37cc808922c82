#pragma once
#include "api/method.h"

/* The rotation of the cluster's keys. */
#define API_ROTATE_KEYS_PATH "/cluster/config/rotate-keys"

extern const ApiMethod api_cluster_config_rotate_keys, api_nodes_key_rotation,
    api_cluster_config_key_id, api_cluster_config_member_key, api_cluster_config_token_member_key,
    api_pvecm_fetch_keys;

/** api_rotate_keys: after a change of the members. A command follows the task; an HTTP client finds
 *  it in the list of tasks. */
bool api_rotate_keys(ApiCall *call, GError **error);
