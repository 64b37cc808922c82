#pragma once
#include <stddef.h>
#include "base/json.h"

/*
 * Maps the members of a stored JSON object to a struct, for records that nodes of different
 * releases read and change. If a table begins with Q_JSON_STORED(), the writer starts from the
 * object that was read and replaces only the members whose value has changed. Unknown members and
 * unknown values then survive.
 */
typedef enum {
    Q_FIELD_STRING,   /* char *; @fallback if absent */
    Q_FIELD_TEXT,     /* char *; "" if absent */
    Q_FIELD_INT,      /* int, an enum or a 64-bit integer; @absent if absent */
    Q_FIELD_ID,       /* uint32_t; 0 if absent */
    Q_FIELD_NUMBER,   /* double; 0 if absent */
    Q_FIELD_BOOL,     /* bool, stored as 0 or 1 */
    Q_FIELD_FLAG,     /* bool, stored as false or true */
    Q_FIELD_TRISTATE, /* QTristate, stored as 0 or 1 */
    Q_FIELD_ENUM,     /* an index of @words; @absent if absent, their number if unknown */
    Q_FIELD_CODED,    /* a value without pointers, which @coding turns into a string */
    Q_FIELD_IDS,      /* GArray * of uint32_t; NULL if absent */
    Q_FIELD_STRV,     /* char **; NULL if absent */
    Q_FIELD_STRINGS,  /* GPtrArray * that owns its strings; empty if absent, and always written */
    Q_FIELD_OBJECT,   /* JsonObject *, which another module interprets; NULL if absent */
    Q_FIELD_TABLE,    /* JsonObject * that can be changed; empty if absent */
    Q_FIELD_RECORD,   /* a pointer to a Q_JSON_NESTED() record; NULL if absent */
    Q_FIELD_RECORDS,  /* GPtrArray * of those; always written, without elements of other types */
} QJsonFieldType;

/* A value of at most 32 bytes. All zeros is the absent one. */
typedef struct {
    void (*parse)(const char *text, void *value); /* leaves @value as it is if @text is invalid */
    char *(*format)(const void *value);
} QJsonCoding;

typedef enum { Q_UNSET, Q_NO, Q_YES } QTristate;

/* A table ends with a row of zeros. A member of another JSON type counts as absent. */
typedef struct QJsonField {
    const char *name;
    QJsonFieldType type;
    size_t offset, size;
    int64_t absent;
    int64_t max; /* unless it is 0, an integer is read as 0 to @max */
    const char *fallback;
    const char *const *words; /* ends with NULL; the word "" is stored as an absent member */
    const QJsonCoding *coding;
    bool is_closed;   /* an unknown word counts as absent */
    bool is_required; /* it is also written if it has the absent value, unless that is NULL */

    /* Of a nested record. A record that has one cannot be copied. */
    const struct QJsonField *fields;
    size_t record_size;
    GDestroyNotify free;
    bool is_shared; /* it is allocated as a GRcBox */
} QJsonField;

#define Q_JSON_FIELD(TYPE, MEMBER, NAME, ...)                                                      \
    {                                                                                              \
        .name = NAME, .offset = offsetof(TYPE, MEMBER), .size = sizeof((TYPE *)0)->MEMBER,         \
        .type = __VA_ARGS__                                                                        \
    }

#define Q_JSON_NESTED(TYPE, FIELDS, FREE)                                                          \
    .fields = (FIELDS), .record_size = sizeof(TYPE), .free = (GDestroyNotify)(FREE)

/* The member `JsonObject *stored`: the object that the record was read from, or NULL. */
#define Q_JSON_STORED(TYPE) Q_JSON_FIELD(TYPE, stored, "", Q_FIELD_OBJECT)

/** q_json_fields_read: sets the fields of @record. @object: NULL makes all of them absent */
void q_json_fields_read(const QJsonField *fields, JsonObject *object, void *record);

/* (transfer full): @record as a new object or as compact text, and @records as objects. */
JsonObject *q_json_fields_write(const QJsonField *fields, const void *record);
char *q_json_fields_text(const QJsonField *fields, const void *record);
JsonArray *q_json_fields_rows(const QJsonField *fields, const GPtrArray *records);

void q_json_fields_clear(const QJsonField *fields, void *record);
void q_json_fields_free(const QJsonField *fields,
                        void *record); /* and @record, unless it is NULL */

/** q_json_fields_new: (transfer full): a zeroed record of @size bytes, with its fields read */
void *q_json_fields_new(const QJsonField *fields, JsonObject *object, size_t size);

/** q_json_fields_parse: likewise, but NULL if @text is NULL or not an object */
void *q_json_fields_parse(const QJsonField *fields, const char *text, size_t size);

/** q_json_fields_copy: overwrites the fields of @to with copies. Objects are shared. */
void q_json_fields_copy(const QJsonField *fields, const void *from, void *to);

/** q_json_fields_dup: (transfer full): likewise into a new record. Members that have no field are
 *  copied as bytes. @record: NULL gives NULL */
void *q_json_fields_dup(const QJsonField *fields, const void *record, size_t size);

/** q_json_field_int: the value of a Q_FIELD_INT at @value */
int64_t q_json_field_int(const QJsonField *field, const void *value);

/** q_json_objects: (transfer container): the objects in the array @name of @holder (nullable) */
GPtrArray *q_json_objects(JsonObject *holder, const char *name);

/** q_json_strings_of: (transfer full): the elements of @array (nullable), as q_json_string_at() */
GPtrArray *q_json_strings_of(JsonArray *array);

/** q_json_object_at: borrowed; NULL if @array is, or the element is absent or not an object */
JsonObject *q_json_object_at(JsonArray *array, guint index);

/** q_json_parse_or_empty: (transfer full): an empty object if @text is NULL or not an object */
JsonObject *q_json_parse_or_empty(const char *text);
