#pragma once
#include "api/sdn/methods.h"
#include "sdn/store.h"

/* An ID in a path. Any that a file can hold passes, so that a broken object can be deleted. */
#define SDN_PARAM_ID(Type, field, name, text)                                                      \
    API_PARAM(Type, field, API_STRING, API_NAME(name),                                             \
              .pattern = "[A-Za-z0-9_:-][A-Za-z0-9_.:-]*", .doc = (text))
#define SDN_PARAM_TOKEN(Type)                                                                      \
    API_PARAM(Type, lock_token, API_STRING, API_NAME("lock-token"), .optional = true,              \
              .secret = true, .doc = "Token of the SDN lock, required while that is held.")
#define SDN_CHANGES .as_root = true, .needs_quorum = true, .again = true

SdnStore *sdn_api_store(ApiCall *call, GError **error); /* (transfer full) */

/** sdn_api_find: Errors: Q_ERROR_NOT_FOUND */
const SdnItem *sdn_api_find(const SdnConfig *config, SdnKind kind, const char *id, GError **error);

/** sdn_api_path: (transfer full): the permission path of @item; a subnet has its vnet's */
char *sdn_api_path(const SdnItem *item);

[[nodiscard]] bool sdn_api_may_see(ApiCall *call, const char *path); /* SDN.Audit or SDN.Allocate */
