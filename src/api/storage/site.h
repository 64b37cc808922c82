#pragma once
#include "api/method.h"

/* The second site: copying backups to another storage, and starting a lost cluster's VMs. */

extern const ApiMethod api_storage_sync, api_storage_recover;

/** api_site_post: a ChildTaskPost (ops/site/child.h) for an ApiCall */
char *api_site_post(gpointer call, const char *node, const char *path, JsonObject *parameters,
                    GError **error);

/** api_site_check_restic: blames the parameter @name unless @id is a storage of the type restic */
[[nodiscard]] bool api_site_check_restic(ApiCall *call, const char *name, const char *id,
                                         bool writes, GError **error);

/** api_site_check_time: an ApiCheck for a parameter such as `before` */
[[nodiscard]] bool api_site_check_time(const char *name, const char *value, GError **error);
int64_t api_site_time(const char *value); /* of a checked value */
