#pragma once
#include "base/key.h"
#include "storage/core/type.h"

/* What storage.cfg may say: the types of storage, the keys that each takes, the values of those. */

/* Each StorageType lists its keys. A secret one stands in a file of its own (secret.h). */
extern const QKey storage_keys[];
#define STORAGE_COMMON_KEYS "comment content disable nodes" /* of every type */

const QKey *storage_key_find(const char *name); /* or NULL */
bool storage_key_is_of(const QKey *key, const char *type);
bool storage_key_is_fixed(const QKey *key, const char *type);

/** storage_key_check: @type: one that storage_type_find() knows. Errors: Q_ERROR_INVALID
 *  Returns: (transfer full): the value as it is written */
char *storage_key_check(const QKey *key, const char *type, const char *value, GError **error);
