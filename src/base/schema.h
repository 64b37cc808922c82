#pragma once
#include <stddef.h>
#include "base/json.h"
#include "base/property_string.h"
#include "base/section_config.h"

/*
 * A schema is a table with one row for each field of a record, and ends with { 0 }. The rows drive
 * reading the record from a section file, its JSON, copying and freeing. They also describe the
 * fields to the API (api/schema.h).
 */
typedef struct QField QField;

/* The form of a value in a file and in the API. */
typedef enum {
    Q_VALUE_STRING,
    Q_VALUE_BOOL,
    Q_VALUE_INT,  /* not negative */
    Q_VALUE_WORD, /* one of QField.values */
    Q_VALUE_LIST,
    Q_VALUE_TEXT, /* a format that QFieldType.check knows */
} QValueKind;

/* How a value is kept in a member of the record. */
typedef struct {
    QValueKind kind;
    size_t size; /* of the member */
    /* Sets @member even if @text is invalid. Returns: (transfer full) (nullable): a warning */
    char *(*parse)(const QField *field, const char *text, void *member);
    void (*put_json)(const QField *field, const void *member, GString *out);
    void (*get_json)(const QField *field, JsonObject *object, void *member);

    /* These are nullable. */
    bool (*check)(const char *text, GError **error); /* what a user sets */
    void (*duplicate)(void *member);                 /* replaces what it points to by a copy */
    void (*clear)(void *member);
} QFieldType;

extern const QFieldType q_field_string; /* char *, or NULL */
extern const QFieldType q_field_bool;   /* bool */
extern const QFieldType q_field_count;  /* int; a value is clamped to 0 to Q_FIELD_COUNT_MAX */
extern const QFieldType q_field_switch; /* bool: the value is one of .values, and not the default */
extern const QFieldType q_field_list;   /* char **, or NULL */

enum { Q_FIELD_COUNT_MAX = G_MAXINT16 };

struct QField {
    const char *name; /* the key in the file, and the API's parameter */
    const QFieldType *type;
    size_t offset, size;            /* by Q_MEMBER(); size 0: the record does not keep the value */
    const char *json;               /* its name in the record's JSON; NULL: it is left out */
    const char *standard;           /* the default, as text; NULL: the member stays zero */
    const char *const *values;      /* of a Q_VALUE_WORD, by Q_VALUES() */
    const char *format;             /* a name of api/format.h */
    const QPropertyRow *properties; /* of a property string */
    uint32_t max_length;            /* 0: the API's default */
    int since;                      /* the cluster version that this key needs; 0: none */
    const char *doc;                /* describes the parameter */
    const char *doc_type;           /* shown in help instead of the type */
    const char *summary;            /* describes the member of a response */
};

#define Q_MEMBER(Type, member)                                                                     \
    .offset = offsetof(Type, member), .size = sizeof(((Type *)NULL)->member)
#define Q_VALUES(...) .values = ((const char *const[]){ __VA_ARGS__, NULL })

const QField *q_schema_find(const QField *schema, const char *name); /* NULL: no such field */

/** q_schema_parse: fills the zeroed members of @record from @section, or with their defaults.
 *  @warnings: gets a char * for each invalid value, and then for each unknown key */
void q_schema_parse(const QField *schema, const QSection *section, void *record,
                    GPtrArray *warnings);

/** q_schema_section_json: (transfer full): all keys of @section, also unknown ones. Booleans and
 *  integers are JSON numbers. */
JsonObject *q_schema_section_json(const QField *schema, const QSection *section);

/** q_schema_section_set: writes @values (name -> char *) in the order of @schema. */
void q_schema_section_set(const QField *schema, QSection *section, GHashTable *values);

/** q_schema_put_json: appends members to the object that is open in @out. Defaults are left out. */
void q_schema_put_json(const QField *schema, const void *record, GString *out);
void q_schema_get_json(const QField *schema, JsonObject *object, void *record);

/** q_schema_duplicate: gives @copy, a shallow copy of a record, values of its own. */
void q_schema_duplicate(const QField *schema, void *copy);
void q_schema_clear(const QField *schema, void *record);
