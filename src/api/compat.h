#pragma once
#include "api/method.h"

/* The cluster option pve-compat: docs/reference/clients.md lists what it changes. */

/* A released level keeps its meaning. A new difference needs a new level. */

/** api_compat_level: 0 also if the option cannot be read */
int api_compat_level(ApiCall *call);
bool api_compat_is_on(ApiCall *call); /* level 1 or higher */

/** api_is_http: only such a request inherits settings at level 1 */
bool api_is_http(const ApiCall *call);

/** api_compat_keeps_replaced: whether a deletion may be the first half of a replacement: at level
 * 2, for a request of an HTTP client or of pvesh */
bool api_compat_keeps_replaced(ApiCall *call);

/** api_compat_check_list: at level 2, refuses a client's list of objects while this node has no
 *  quorum: it would lack those that the other nodes have created since. */
bool api_compat_check_list(ApiCall *call, GError **error);

/** api_compat_affects: whether the option changes the fields of @method's response */
bool api_compat_affects(const ApiMethod *method);

/** api_compat_adjust: gives the fields of @answer the form that they have in Proxmox VE. That may
 *  contradict the published schema, so it follows the check of the response. */
void api_compat_adjust(const ApiMethod *method, JsonNode *answer);

/** api_compat_adjust_error: rewords @error (nullable) if the VM is on another node. Terraform would
 *  take "does not exist" for a deletion when the VM migrates between two of its requests. */
void api_compat_adjust_error(ApiCall *call, GError *error);

/** api_compat_check_not_found: replaces *@error if it reports a missing object while this node has
 *  no quorum: the other nodes may have created the object since. */
void api_compat_check_not_found(ApiCall *call, GError **error);
