#pragma once
#include <stddef.h>
#include "base/json.h"
#include "base/key.h"
#include "base/section_config.h"

/*
 * A schema is a table of keys (base/key.h) with a codec in each row. The rows drive reading a
 * record from a section file, its JSON, copying and freeing.
 */

/* How a value is kept in a member of the record. */
typedef struct QKeyCodec {
    size_t size; /* of the member */
    /* Sets @member even if @text is invalid. Returns: (transfer full) (nullable): a warning */
    char *(*parse)(const QKey *field, const char *text, void *member);
    void (*put_json)(const QKey *field, const void *member, GString *out);
    void (*get_json)(const QKey *field, JsonObject *object, void *member);

    /* These are nullable. */
    void (*duplicate)(void *member); /* replaces what it points to by a copy */
    void (*clear)(void *member);
} QKeyCodec;

extern const QKeyCodec q_field_string; /* char *, or NULL */
extern const QKeyCodec q_field_bool;   /* bool */
extern const QKeyCodec q_field_count;  /* int; a value is clamped to 0 to Q_FIELD_COUNT_MAX */
extern const QKeyCodec q_field_switch; /* bool: the value is one of .values, and not the default */
extern const QKeyCodec q_field_list;   /* char **, or NULL */

enum { Q_FIELD_COUNT_MAX = G_MAXINT16 };

#define Q_MEMBER(Type, member)                                                                     \
    .offset = offsetof(Type, member), .size = sizeof(((Type *)NULL)->member)

/** q_schema_parse: fills the zeroed members of @record from @section, or with their defaults.
 *  @warnings: gets a char * for each invalid value, and then for each unknown key */
void q_schema_parse(const QKey *schema, const QSection *section, void *record, GPtrArray *warnings);

/** q_schema_put_json: appends members to the object that is open in @out. Defaults are left out. */
void q_schema_put_json(const QKey *schema, const void *record, GString *out);
void q_schema_get_json(const QKey *schema, JsonObject *object, void *record);

/** q_schema_duplicate: gives @copy, a shallow copy of a record, values of its own. */
void q_schema_duplicate(const QKey *schema, void *copy);
void q_schema_clear(const QKey *schema, void *record);
