#pragma once
#include "ha/core/model/status.h"

/*
 * A manager_status that would not fit into a file of /etc/pve stores what resources have in common
 * only once: "service_status": {"groups": [[SERVICE, {SID: UID or null, …}], …]}.
 */
enum {
    HA_RESOURCES_MAX = 10000,
    HA_STATUS_PLAIN_MAX_BYTES = 1024 * 1024, /* TREE_FILE_MAX */
};

/** ha_status_put_compact: appends the member "groups" for all services of @status. If @out would
 *  then exceed @max_bytes, it drops the reasons of failed migrations, then uses status_table.h if
 * it may, and at last drops all but the newest failed nodes. */
void ha_status_put_compact(GString *out, const HaStatus *status, size_t max_bytes);

/** ha_status_expand_groups: @document: (transfer full) (nullable): a parsed manager_status
 *  Returns: (transfer full): in the usual form; unchanged if it has that, or is damaged */
JsonObject *ha_status_expand_groups(JsonObject *document);
