#pragma once
#include "api/method.h"
#include "ops/ha/request.h"

#define MAY_LOOK "perm(/, Sys.Audit)"
#define MAY_ACT "perm(/, Sys.Console)"

#define HA_PARAMS_EDIT(Type)                                                                       \
    API_PARAM(Type, delete, API_LIST, .optional = true, .max_length = 4096,                        \
              .format = "pve-configid-list", .doc = "Options to reset to their defaults."),        \
        API_PARAM(Type, digest, API_DIGEST, .optional = true, .max_length = 64,                    \
                  .doc = "Refuse the change if the file has a different SHA-1 digest.")

/** ha_resources_warn: tells a command about the mistakes in ha/resources.cfg. */
void ha_resources_warn(ApiCall *call, const QSectionConfig *resources);

/** ha_sid_parse: "vm:100", "ct:100" or "100". Returns: (transfer full): "vm:100"; NULL with
 * Q_ERROR_INVALID that blames `sid`. @vmid is optional. */
char *ha_sid_parse(const char *text, uint32_t *vmid, GError **error);

/** ha_full_sids: (transfer full): each service of the comma-separated @list in full: "100" is
 *  "vm:100". Errors: blames `resources` */
char *ha_full_sids(const char *list, GError **error);

/** ha_guest_node: (transfer full): whose folder the guest's configuration stands in; NULL with
 *  Q_ERROR_NOT_FOUND */
char *ha_guest_node(CfsClient *cfs, const char *sid, GError **error);

/** ha_fence_rows: appends a status row for each of @nodes: its power devices, tested or not. */
void ha_fence_rows(CfsClient *cfs, GPtrArray *nodes, JsonArray *rows);

/** ha_grace_row: adds the grace after an outage to the rows of the status, while there is one. */
void ha_grace_row(CfsClient *cfs, JsonArray *rows);

/** ha_suspension_rows: adds the suspended VMs and recent self-fences of this node, @node. */
void ha_suspension_rows(const char *node, JsonArray *rows);
/** ha_outage_rows: adds the VMs of @node that a network outage would kill. */
void ha_outage_rows(CfsClient *cfs, const char *node, JsonArray *rows);
void ha_outage_explain(CfsClient *cfs, const char *sid, JsonObject *answer); /* the same for one */

/** ha_times_rows: adds the times of each node, advice and warnings to the rows of the status. */
void ha_times_rows(CfsClient *cfs, JsonArray *rows);
