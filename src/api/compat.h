#pragma once
#include "api/method.h"

/* What the clients of Proxmox VE depend on in many methods: docs/reference/clients.md. */

/** api_compat_check_list: refuses a client's list of objects while this node has no quorum: it
 *  would lack those that the other nodes have created since. */
[[nodiscard]] bool api_compat_check_list(ApiCall *call, GError **error);

/** api_compat_adjust: gives the fields of @answer the form that they have in Proxmox VE. That may
 *  contradict the published schema, so it follows the check of the response. */
void api_compat_adjust(const ApiMethod *method, JsonNode *answer);

/** api_compat_check_not_found: replaces *@error if it reports a missing object while this node has
 *  no quorum: the other nodes may have created the object since. */
void api_compat_check_not_found(ApiCall *call, GError **error);
