#pragma once
#include "base/key.h"

/* The keys of each section type of notifications.cfg, and the check of their values. */

#define NOTIFY_TARGET_TYPES "sendmail smtp gotify webhook"
#define NOTIFY_MATCHER "matcher"

enum { NOTIFY_NAME_MAX = 32 };

/* A secret key is stored in priv/notifications.cfg. The API's rows are in api/notify/config.c;
 * .check is for what those do not check, and gets each element of a repeated key. */
extern const QKey notify_keys[];

/** notify_key_check: also checks that the file can store @value. No error repeats a secret. */
[[nodiscard]] bool notify_key_check(const QKey *key, const char *value, GError **error);

/** notify_base64_text: (transfer full): Errors: Q_ERROR_INVALID unless it encodes UTF-8 text */
char *notify_base64_text(const char *base64, GError **error);

/**
 * notify_pair_parse:
 * @entry: "name=NAME,value=BASE64", an element of `header` or `secret`
 * @name: (out) (transfer full)
 * @value: (out) (transfer full): decoded; %NULL if @entry has only a name
 */
bool notify_pair_parse(const char *entry, char **name, char **value, GError **error);
