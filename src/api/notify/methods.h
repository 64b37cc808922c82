#pragma once
#include "api/method.h"

/* /cluster/notifications */
#define API_NOTIFY_PATH "/cluster/notifications"
#define API_NOTIFY_ACL "/mapping/notifications"
#define API_NOTIFY_MAY_READ "any(" API_NOTIFY_ACL ", Mapping.Modify, Mapping.Audit)"
#define API_NOTIFY_MAY_USE "any(" API_NOTIFY_ACL ", Mapping.Modify, Mapping.Audit, Mapping.Use)"

extern const ApiMethod *const api_notify_config_methods[];  /* endpoints and matchers */
extern const ApiMethod *const api_notify_targets_methods[]; /* the rest */
