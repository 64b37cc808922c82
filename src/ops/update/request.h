#pragma once
#include "ops/ops.h"

/* API requests that the workflows of this directory send, as root of this node. */

/** update_get: @parameters: (transfer full) (nullable). Returns: (transfer full) */
JsonNode *update_get(Ops *ops, const char *node, JsonObject *parameters, GError **error,
                     const char *path_format, ...) G_GNUC_PRINTF(5, 6);

/** update_get_rows: as update_get(), for a response that is a list. */
JsonArray *update_get_rows(Ops *ops, const char *node, GError **error, const char *path_format, ...)
    G_GNUC_PRINTF(4, 5);

/** update_post: if the response is a UPID, waits for that task and fails if the task does.
 *  @parameters: (transfer full) (nullable) */
bool update_post(Ops *ops, const char *node, JsonObject *parameters, GError **error,
                 const char *path_format, ...) G_GNUC_PRINTF(5, 6);

extern const OpsTaskWait update_task_wait; /* how update_post() waits */

/** update_what_if: HA's prediction for @node. @question: "fail" or "maintenance" */
JsonObject *update_what_if(Ops *ops, const char *question, const char *node, GError **error);

/** update_find_row: (nullable): the first object of @rows (nullable) whose @key is @value */
JsonObject *update_find_row(JsonArray *rows, const char *key, const char *value);
JsonObject *update_find_vm(JsonArray *rows, uint32_t vmid); /* likewise, by "vmid" */

enum { UPDATE_POLL_MS = 500 };
