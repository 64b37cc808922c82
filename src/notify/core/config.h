#pragma once
#include "base/section_config.h"
#include "notify/core/event.h"
#include "notify/core/keys.h"

/* Targets and matchers: notifications.cfg, its private half, and the two built-in sections. */

#define NOTIFY_CONFIG_FILE "notifications.cfg"
#define NOTIFY_PRIVATE_FILE "priv/notifications.cfg"
#define NOTIFY_MAIL_TO_ROOT "mail-to-root"

typedef struct NotifyConfig NotifyConfig;

/** notify_config_parse: never fails. @text, @private_text: (nullable) */
NotifyConfig *notify_config_parse(const char *text, const char *private_text);
void notify_config_free(NotifyConfig *config);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(NotifyConfig, notify_config_free)

char *notify_config_text(const NotifyConfig *config);
char *notify_config_private_text(const NotifyConfig *config);

/** notify_config_digest: of the public file as it was parsed */
const char *notify_config_digest(const NotifyConfig *config);

/* Below, @types are section types separated by spaces. Sections are borrowed. */

/** notify_config_sections: (transfer container) (element-type QSection): sorted by name */
GPtrArray *notify_config_sections(const NotifyConfig *config, const char *types);

/** notify_config_find: Errors: Q_ERROR_NOT_FOUND, with HTTP status 404 */
const QSection *notify_config_find(const NotifyConfig *config, const char *types, const char *name,
                                   GError **error);

/** notify_config_private: (nullable): the section that has the secrets of @section */
const QSection *notify_config_private(const NotifyConfig *config, const QSection *section);

/** notify_config_origin: "builtin", "modified-builtin" or "user-created" */
const char *notify_config_origin(const NotifyConfig *config, const QSection *section);

/** notify_config_row: (transfer full): @section as the API returns it, without secrets */
JsonObject *notify_config_row(const NotifyConfig *config, const QSection *section);

/*
 * Changes. @values maps a key to its elements (char **), of which only a list has several; booleans
 * are "0" and "1", and an empty value removes the key. Errors blame the parameter at fault. After
 * an error, @config must not be written.
 */
bool notify_config_create(NotifyConfig *config, const char *type, const char *name,
                          GHashTable *values, GError **error);
bool notify_config_update(NotifyConfig *config, const char *type, const char *name,
                          GHashTable *values, const char *const *delete, GError **error);
/** notify_config_delete: a built-in section is reset instead */
bool notify_config_delete(NotifyConfig *config, const char *type, const char *name, GError **error);

/**
 * notify_config_route:
 * @warnings: (nullable): gets a message for each matcher with an invalid entry
 *
 * Returns: (transfer full): the targets of all matching matchers, each once. Disabled targets are
 *   left out; those that do not exist are not, so that their delivery fails visibly.
 */
char **notify_config_route(const NotifyConfig *config, const NotifyEvent *event, GTimeZone *zone,
                           GPtrArray *warnings);
