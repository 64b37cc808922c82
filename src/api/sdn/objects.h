#pragma once
#include "api/sdn/sdn_priv.h"

/* What the rows of zones, vnets, subnets and controllers do (object_rows.c has the rows). */

typedef struct {
    char *id;
    char *vnet; /* of a subnet */
    char *zone; /* of a vnet */
    char *type, *digest, *lock_token;
    char **delete, **dhcp_range;
    bool pending, running;
    GHashTable *keys;
} SdnObjectArgs;

/* Each takes the kind of object from the row's path. */
JsonNode *sdn_object_list(ApiCall *call, const void *data, GError **error);
JsonNode *sdn_object_read(ApiCall *call, const void *data, GError **error);
JsonNode *sdn_object_create(ApiCall *call, const void *data, GError **error);
JsonNode *sdn_object_update(ApiCall *call, const void *data, GError **error);
JsonNode *sdn_object_delete(ApiCall *call, const void *data, GError **error);
