#include "api/schema.h"

static const ApiKind kinds[] = {
    [Q_VALUE_STRING] = API_STRING, [Q_VALUE_BOOL] = API_BOOLEAN, [Q_VALUE_INT] = API_INTEGER,
    [Q_VALUE_WORD] = API_ENUM,     [Q_VALUE_LIST] = API_LIST,    [Q_VALUE_TEXT] = API_TEXT,
};

bool
api_schema_describe(const QField *schema, size_t n, ApiParam *param)
{
    const QField *field = schema;

    for (; field->name != NULL && n > 0; n--) {
        field++;
    }
    if (field->name == NULL) {
        return false;
    }
    *param = (ApiParam){
        .field = field->name,
        .kind = kinds[field->type->kind],
        .optional = true,
        .def = field->standard,
        .has_min = field->type->kind == Q_VALUE_INT,
        .max_length = field->max_length,
        .values = field->values,
        .format = field->format,
        .properties = field->properties,
        .since = field->since,
        .doc = field->doc,
        .doc_type = field->doc_type,
    };
    return true;
}

bool
api_schema_check(const QField *schema, const char *name, const char *value, GError **error)
{
    const QFieldType *type = q_schema_find(schema, name)->type;

    return type->check == NULL || type->check(value, error);
}

ApiColumn
api_schema_column(const QField *field)
{
    ApiKind kind = kinds[field->type->kind];

    return (ApiColumn){ field->name, kind == API_BOOLEAN || kind == API_INTEGER ? kind : API_STRING,
                        .optional = true, .doc = field->summary };
}
