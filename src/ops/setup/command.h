#pragma once
#include "ops/ops.h"
#include "setup/plan.h"
#include "storage/disk_pool.h"
#include "storage/storage.h"

/* `pvecm setup`: docs/guide/install.md. Its decisions are in src/setup. */

/* What the setup needs of the API. */
typedef struct {
    /** request: calls a method of this node as the user. Returns: (transfer full) */
    JsonNode *(*request)(gpointer data, const char *verb, const char *path, JsonObject *parameters,
                         GError **error);
    bool (*is_given)(gpointer data, const char *option); /* rather than its default */
    bool (*check_disk)(gpointer data, const Disk *disk, GError **error); /* nothing uses it */
    bool (*check_storage_id)(StorageSet *set, const DiskPool *pool, GError **error);
    bool (*add_storage)(gpointer data, const DiskPool *pool, GError **error);
    char *(*error_text)(const GError *error, bool with_status);
} SetupHost;

/** setup_run: @data: for @host. Returns: (transfer full): the doctor's response, with "text" */
JsonNode *setup_run(Ops *ops, const SetupOptions *options, const SetupHost *host, gpointer data,
                    GError **error);
