#pragma once
#include "cfs/client/client.h"

/** cfs_members_with_clocks: (transfer full): the response to "members", with each node's "clock" */
static inline JsonObject *
cfs_members_with_clocks(CfsClient *client, GError **error)
{
    JsonObject *arguments = json_object_new();

    json_object_set_boolean_member(arguments, "clocks", true);
    return cfs_client_call(client, "members", arguments, CFS_TIMEOUT_MS, error);
}
