#pragma once
#include "base/property_string.h"

/* What storage.cfg may say: the types of storage, the keys that each takes, the values of those. */
typedef enum { STORAGE_STRING, STORAGE_BOOL, STORAGE_INT } StorageKeyType;

typedef struct {
    const char *name;
    StorageKeyType type;
    const char *fixed; /* types (blank separated) in which it is required and cannot be changed */
    const char *optional; /* types in which it may be given; "*": all that we know */
    const char *words;
    const char *pattern;
    double min, max;
    bool secret; /* stands in a file of its own (secret.h), never in storage.cfg */
    const char *doc;
    const char *standard; /* what holds without it, for the reference */
} StorageKey;

extern const StorageKey storage_keys[]; /* ends with a row without name */

typedef struct {
    const char *type, *contents, *standard, *formats; /* formats: the default one first */
    bool always_shared;
} StorageType;

const StorageType *storage_type_find(const char *type); /* or NULL */
char *storage_type_names(void);                         /* (transfer full): with commas */
const StorageKey *storage_key_find(const char *name);   /* or NULL */
bool storage_key_is_of(const StorageKey *key, const char *type);
bool storage_key_is_fixed(const StorageKey *key, const char *type);

/** storage_key_check: @type: one that storage_type_find() knows. Errors: Q_ERROR_INVALID
 *  Returns: (transfer full): the value as it is written */
char *storage_key_check(const StorageKey *key, const char *type, const char *value, GError **error);
