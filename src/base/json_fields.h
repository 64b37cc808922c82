#pragma once
#include <stddef.h>
#include "base/json.h"

/*
 * Maps the members of a stored JSON object to a struct, for records that nodes of different
 * releases read and change. The writer starts from the object that was read and replaces only the
 * members whose value has changed. Unknown members and unknown values therefore survive.
 */
typedef enum {
    Q_FIELD_STRING,   /* char *; NULL if absent */
    Q_FIELD_TEXT,     /* char *; "" if absent */
    Q_FIELD_INT,      /* int64_t; @absent if absent */
    Q_FIELD_ID,       /* uint32_t; 0 if absent */
    Q_FIELD_BOOL,     /* bool, stored as 0 or 1 */
    Q_FIELD_TRISTATE, /* QTristate, stored as 0 or 1 */
    Q_FIELD_ENUM,     /* an index of @words; 0 if absent, and the number of words if unknown */
    Q_FIELD_IDS,      /* GArray * of uint32_t; NULL if absent */
    Q_FIELD_OBJECT,   /* JsonObject *, which another module interprets; NULL if absent */
} QJsonFieldType;

typedef enum { Q_UNSET, Q_NO, Q_YES } QTristate;

/* A table ends with a row of zeros. A member of another JSON type counts as absent. */
typedef struct {
    const char *name;
    QJsonFieldType type;
    size_t offset;
    int64_t absent;
    const char *const *words; /* ends with NULL; the word "" is stored as an absent member */
    bool is_required;         /* an integer or boolean that is also written if it is 0 */
} QJsonField;

#define Q_JSON_FIELD(TYPE, MEMBER, NAME, ...)                                                      \
    {                                                                                              \
        .name = NAME, .offset = offsetof(TYPE, MEMBER), .type = __VA_ARGS__                        \
    }

/** q_json_fields_read: sets the fields of @record. @object: NULL makes all of them absent */
void q_json_fields_read(const QJsonField *fields, JsonObject *object, void *record);

/** q_json_fields_write: (transfer full): @record as a new object.
 *  @stored: (nullable): the object that @record was read from */
JsonObject *q_json_fields_write(const QJsonField *fields, const void *record, JsonObject *stored);

void q_json_fields_clear(const QJsonField *fields, void *record);

/** q_json_objects: (transfer container): the objects in the array @name of @holder (nullable) */
GPtrArray *q_json_objects(JsonObject *holder, const char *name);
