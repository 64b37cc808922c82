#pragma once
#include "notify/core/event.h"

/*
 * The subset of Handlebars that webhooks use: {{ VALUE }}, {{{ VALUE }}}, {{ HELPER ARGUMENT… }}
 * (template_value.h), #if, #unless, else, else if, and comments. Values are id, title, message,
 * severity, timestamp, fields, fields.NAME and secrets.NAME; any other is empty. A value is
 * inserted once and never rendered again.
 */

/* How a value without a function is inserted. */
typedef enum {
    NOTIFY_INSERT_PLAIN,
    NOTIFY_INSERT_JSON, /* as the inside of a JSON string */
    NOTIFY_INSERT_URL,  /* percent-encoded, except secrets, which may hold a path */
} NotifyInsert;

/**
 * notify_template_render:
 * @secrets: (nullable): name -> value
 * @error: Q_ERROR_INVALID for any other syntax, also in a branch that is not taken
 */
char *notify_template_render(const char *text, const NotifyEvent *event, GHashTable *secrets,
                             NotifyInsert insert, GError **error);

[[nodiscard]] bool notify_template_check(const char *text, GError **error);
