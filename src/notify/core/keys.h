#pragma once
#include "base/error.h"

/* The keys of each section type of notifications.cfg, and the check of their values. */

#define NOTIFY_TARGET_TYPES "sendmail smtp gotify webhook"
#define NOTIFY_MATCHER "matcher"

enum { NOTIFY_NAME_MAX = 32 };

typedef enum { NOTIFY_KEY_TEXT, NOTIFY_KEY_LIST, NOTIFY_KEY_BOOL, NOTIFY_KEY_INT } NotifyKeyKind;

typedef struct {
    const char *name;  /* NULL ends the table */
    const char *types; /* the section types that have it, separated by spaces */
    NotifyKeyKind kind;
    const char *required; /* the types that must have it; NULL: none */
    bool is_private;      /* stored in priv/notifications.cfg */
    /* (nullable) for what the API's schema does not check; of a list, for each element */
    bool (*check)(const char *key, const char *value, GError **error);
} NotifyKey;

extern const NotifyKey notify_keys[];

const NotifyKey *notify_key_find(const char *type, const char *name); /* NULL: none */

/** notify_key_check: also checks that the file can store @value. No error repeats a secret. */
[[nodiscard]] bool notify_key_check(const NotifyKey *key, const char *value, GError **error);

/** notify_base64_text: (transfer full): Errors: Q_ERROR_INVALID unless it encodes UTF-8 text */
char *notify_base64_text(const char *base64, GError **error);

/**
 * notify_pair_parse:
 * @entry: "name=NAME,value=BASE64", an element of `header` or `secret`
 * @name: (out) (transfer full)
 * @value: (out) (transfer full): decoded; %NULL if @entry has only a name
 */
bool notify_pair_parse(const char *entry, char **name, char **value, GError **error);
