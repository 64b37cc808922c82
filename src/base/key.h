#pragma once
#include "base/property_string.h"

/*
 * The keys of a configuration file are a table that ends with { 0 }. Its rows check the values in
 * files and requests, and are the parameters of the API (ApiSplice.keys) and its reference. Only
 * the keys of a VM (guest/core/schema.h) and those inside a property string have other row types.
 */
typedef enum : uint8_t {
    Q_KEY_STRING,
    Q_KEY_BOOL,
    Q_KEY_INT,
    Q_KEY_NUMBER,
    Q_KEY_ENUM,  /* one of .values */
    Q_KEY_TEXT,  /* a property string, or another format that .check knows */
    Q_KEY_LIST,  /* elements that q_split_list() separates */
    Q_KEY_SET,   /* a list whose order has no meaning */
    Q_KEY_LINES, /* the key is repeated, with one element on each line */
} QKeyKind;

typedef struct {
    const char *name;
    QKeyKind kind;
    const char *types;    /* the section types that have it, separated by blanks; nullptr: all */
    const char *required; /* those that must have it; nullptr: none */
    const char *standard; /* (nullable): the default */
    const char *doc;      /* nullptr: it is not a parameter of the API */
    const char *doc_type; /* (nullable): shown in help instead of the type */
    bool secret;          /* never logged, and never repeated in an error */

    /* What q_key_check() allows. */
    bool has_min;              /* by Q_MIN(); without it, a file's value must not be negative */
    double min, max;           /* @max 0: none */
    const char *const *values; /* by Q_VALUES() */
    const char *words;         /* the values of a Q_KEY_STRING, separated by blanks */
    const char *pattern;
    bool (*is_valid)(const char *one); /* of the value or each element; replaces .pattern */
    const char *expected;              /* what .is_valid accepts */

    /* What the API checks in addition. These are optional, and as in ApiParam. */
    uint32_t max_length;
    const char *format;
    const QPropertyRow *properties;
    bool (*check)(const char *name, const char *value, GError **error);
    int since;
    const char *new_values;

    const char *unsupported; /* (nullable): the missing feature that the key belongs to */
    bool is_tolerated; /* an unsupported key or invalid value is reported, but the rest works */

    /* Of a key that is parsed into a record: base/schema.h. */
    const struct QKeyCodec *codec;
    size_t offset, size; /* by Q_MEMBER(); size 0: the record does not keep the value */
    const char *json;    /* its name in the record's JSON; nullptr: it is left out */
    const char *summary; /* describes the member of a response */
} QKey;

#define Q_MIN(n) .has_min = true, .min = (n)
#define Q_VALUES(...) .values = ((const char *const[]){ __VA_ARGS__, nullptr })

/** q_key_find: (nullable): the key @name of sections of @type, or of any type if that is nullptr */
const QKey *q_key_find(const QKey *keys, const char *type, const char *name);

bool q_key_is_of(const QKey *key, const char *type);
bool q_key_is_required(const QKey *key, const char *type);

/** q_key_names: (transfer full): @more, and then the names of @keys, separated by blanks */
char *q_key_names(const QKey *keys, const char *more);

/** q_key_check: @value: of Q_KEY_LINES, joined by line breaks.
 *  Errors: Q_ERROR_INVALID, without the key's name */
[[nodiscard]] bool q_key_check(const QKey *key, const char *value, GError **error);
