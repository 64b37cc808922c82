#pragma once
#include "ops/cluster/membership.h"

/* `pvecm fetch-keys`: a member that has missed a key rotation gets Corosync's key. A host that has
 * left knows every secret of that member, so an administrator has to authorize the request. */

/** rotation_fetch_keys: uses the hostname, fingerprint, password and token of @login. */
bool rotation_fetch_keys(Ops *ops, const ClusterJoin *login, GError **error);

/** rotation_serve_keys: the other side. @token: (nullable): a join token, which is consumed.
 *  Returns: (transfer full): "key" in base64, and "conf" */
JsonObject *rotation_serve_keys(CfsClient *cfs, const char *node, const char *token,
                                GError **error);
