#pragma once
#include "base/property_string.h"
#include "storage/core/type.h"

/* What storage.cfg may say: the types of storage, the keys that each takes, the values of those. */
typedef enum { STORAGE_STRING, STORAGE_BOOL, STORAGE_INT } StorageKeyType;

typedef struct {
    const char *name;
    StorageKeyType type;
    bool common; /* every type takes it; the others are listed in each StorageType */
    const char *words;
    const char *pattern;
    double min, max;
    bool secret; /* stands in a file of its own (secret.h), never in storage.cfg */
    const char *doc;
    const char *standard; /* what holds without it, for the reference */
    int since;            /* the cluster version that it needs; 0: none */
} StorageKey;

extern const StorageKey storage_keys[]; /* ends with a row without name */

const StorageKey *storage_key_find(const char *name); /* or NULL */
bool storage_key_is_of(const StorageKey *key, const char *type);
bool storage_key_is_fixed(const StorageKey *key, const char *type);

/** storage_key_check: @type: one that storage_type_find() knows. Errors: Q_ERROR_INVALID
 *  Returns: (transfer full): the value as it is written */
char *storage_key_check(const StorageKey *key, const char *type, const char *value, GError **error);
