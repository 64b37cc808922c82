#include "api/openapi.h"
#include <string.h>
#include "api/call.h"
#include "api/methods.h"
#include "api/param.h"
#include "api/permission.h"
#include "api/version.h"
#include "base/json_write.h"

/* ------------------------------------------------------------------ types */

static const char *
type_of(ApiKind kind)
{
    switch (kind) {
    case API_BOOLEAN:
        return "boolean";
    case API_INTEGER:
    case API_VMID:
    case API_KIB_S:
        return "integer";
    case API_NUMBER:
        return "number";
    case API_ARRAY:
    case API_ROWS:
    case API_STRINGS:
        return "array";
    case API_OBJECT:
        return "object";
    default:
        return "string"; /* lists too: "a,b;c" */
    }
}

/* Booleans go over the wire as 0 and 1. */
static JsonObject *
schema_of_kind(ApiKind kind)
{
    JsonObject *schema = json_object_new();

    if (kind == API_ANY) {
        return schema;
    }
    json_object_set_string_member(schema, "type", kind == API_BOOLEAN ? "integer" : type_of(kind));
    if (kind == API_BOOLEAN || kind == API_VMID) {
        json_object_set_int_member(schema, "minimum", kind == API_VMID ? 100 : 0);
        json_object_set_int_member(schema, "maximum", kind == API_VMID ? 999999999 : 1);
    }
    if (kind == API_ARRAY || kind == API_STRINGS || kind == API_ROWS) {
        json_object_set_object_member(
            schema, "items", q_json_with_string("type", kind == API_ROWS ? "object" : "string"));
    }
    return schema;
}

static JsonObject *schema_of_param(const ApiParam *param);

/* The keys of a property string, each as the schema of a parameter with its name. */
static JsonArray *
schema_of_properties(const QPropertyRow *rows)
{
    static const ApiKind kinds[] = {
        [Q_PROPERTY_STRING] = API_STRING, [Q_PROPERTY_BOOL] = API_BOOLEAN,
        [Q_PROPERTY_INT] = API_INTEGER,   [Q_PROPERTY_NUMBER] = API_NUMBER,
        [Q_PROPERTY_SIZE] = API_STRING,
    };
    JsonArray *list = json_array_new();

    for (const QPropertyRow *row = rows; row->name != NULL; row++) {
        if (row->alias != NULL || row->type == Q_PROPERTY_OLD) {
            continue;
        }
        bool bounded = row->min != 0 || row->max != 0;
        JsonObject *schema = schema_of_param(&(ApiParam){ .kind = kinds[row->type],
                                                          .doc = row->doc,
                                                          .def = row->standard,
                                                          .words = row->words,
                                                          .pattern = row->pattern,
                                                          .max_length = (uint32_t)row->max_length,
                                                          .since = row->since,
                                                          .has_min = bounded,
                                                          .has_max = bounded,
                                                          .min = row->min,
                                                          .max = row->max });
        json_object_set_string_member(schema, "name", row->name);
        json_object_set_boolean_member(schema, "required", row->required);
        json_object_set_boolean_member(schema, "default-key", row->is_default);
        json_array_add_object_element(list, schema);
    }
    return list;
}

static JsonObject *
schema_of_param(const ApiParam *param)
{
    JsonObject *schema = schema_of_kind(param->kind);
    g_auto(GStrv) words = api_param_values(param);

    if (param->kind == API_BOOLEAN) {
        json_object_set_boolean_member(schema, "x-boolean", true);
    }
    if (param->properties != NULL) {
        json_object_set_array_member(schema, "x-properties",
                                     schema_of_properties(param->properties));
    }
    q_json_set_flag(schema, "x-refused", param->refused);
    if (param->since != 0) {
        json_object_set_int_member(schema, "x-cluster-version", param->since);
        q_json_set_optional(schema, "x-new-values", param->new_values);
    }
    if (param->has_min) {
        json_object_set_double_member(schema, "minimum", param->min);
    }
    if (param->has_max && param->kind != API_FAMILY) {
        json_object_set_double_member(schema, "maximum", param->max);
    }
    if (param->min_length > 0) {
        json_object_set_int_member(schema, "minLength", param->min_length);
    }
    if (param->max_length > 0) {
        json_object_set_int_member(schema, "maxLength", param->max_length);
    }
    q_json_set_optional(schema, "pattern", param->pattern);
    q_json_set_optional(schema, "format", param->format);
    q_json_set_optional(schema, "x-default", param->def);
    if (words != NULL) {
        json_object_set_array_member(schema, "enum", q_json_strv(words));
    }
    q_json_set_optional(schema, "description", param->doc);
    return schema;
}

/* ------------------------------------------------------------------ parameters */

typedef struct {
    const ApiMethod *method;
    JsonArray *parameters;  /* of path and query */
    JsonObject *properties; /* of the body */
    JsonArray *required;
} Parts;

static void
add_param(Parts *parts, const ApiParam *param)
{
    const char *plain = api_param_name(param);
    bool family = param->kind == API_FAMILY && strchr(plain, '[') == NULL;
    g_autofree char *name = g_strdup_printf("%s%s", plain, family ? "[n]" : "");
    g_autofree char *in_path = g_strdup_printf("{%s}", name);
    bool of_path = strstr(parts->method->path, in_path) != NULL;
    bool needed = !param->optional && param->def == NULL && param->kind != API_FAMILY;

    if (!of_path && parts->method->verb != API_GET && parts->method->verb != API_DELETE) {
        json_object_set_object_member(parts->properties, name, schema_of_param(param));
        if (needed) {
            json_array_add_string_element(parts->required, name);
        }
        return;
    }
    JsonObject *row = json_object_new();
    json_object_set_string_member(row, "name", name);
    json_object_set_string_member(row, "in", of_path ? "path" : "query");
    json_object_set_boolean_member(row, "required", of_path || needed);
    json_object_set_object_member(row, "schema", schema_of_param(param));
    json_array_add_object_element(parts->parameters, row);
}

static void
add_params(Parts *parts)
{
    for (const ApiParam *param = parts->method->params; param != NULL && param->field != NULL;
         param++) {
        ApiParam row;
        for (size_t n = 0; api_param_row(param, n, &row); n++) {
            add_param(parts, &row);
        }
    }
}

static JsonObject *
content(const char *type, JsonObject *schema)
{
    JsonObject *media = json_object_new(), *all = json_object_new();

    json_object_set_object_member(media, "schema", schema);
    json_object_set_object_member(all, type, media);
    return all;
}

/* ------------------------------------------------------------------ answers */

static JsonObject *
answer_schema(const ApiMethod *method)
{
    JsonObject *members = json_object_new(), *row = json_object_new();

    for (const ApiColumn *column = api_method_columns(method);
         column != NULL && column->name != NULL; column++) {
        JsonObject *schema = schema_of_kind(column->kind);
        json_object_set_string_member(schema, "description", column->doc);
        json_object_set_object_member(members, column->name, schema);
    }
    json_object_set_string_member(row, "type", "object");
    json_object_set_object_member(row, "properties", members);
    if (method->returns == API_OBJECT) {
        return row;
    }
    JsonObject *schema = schema_of_kind(method->returns);
    if (method->returns == API_ROWS) {
        json_object_set_object_member(schema, "items", row);
    } else {
        json_object_unref(row);
    }
    if (method->returns == API_NULL) {
        json_object_set_boolean_member(schema, "nullable", true);
    }
    return schema;
}

static JsonObject *
responses(const ApiMethod *method)
{
    JsonObject *envelope = json_object_new(), *data = json_object_new();
    JsonObject *ok = json_object_new(), *all = json_object_new();

    json_object_set_object_member(data, "data", answer_schema(method));
    json_object_set_string_member(envelope, "type", "object");
    json_object_set_object_member(envelope, "properties", data);
    json_object_set_string_member(ok, "description",
                                  method->returns == API_UPID ? "UPID of the task" : "Done");
    json_object_set_object_member(ok, "content", content("application/json", envelope));
    json_object_set_object_member(all, "200", ok);
    return all;
}

static JsonObject *
operation(const ApiMethod *method)
{
    JsonObject *object = json_object_new();
    Parts parts = { method, json_array_new(), json_object_new(), json_array_new() };

    add_params(&parts);
    json_object_set_string_member(object, "summary", method->doc);
    json_object_set_string_member(object, "x-access", method->access);
    q_json_set_nonzero(object, "x-cluster-version", method->since);
    if (api_access_is_world(method->access)) {
        json_object_set_array_member(object, "security", json_array_new());
    }
    json_object_set_array_member(object, "parameters", parts.parameters);
    if (json_object_get_size(parts.properties) > 0) {
        JsonObject *schema = json_object_new(), *body = json_object_new();
        json_object_set_string_member(schema, "type", "object");
        json_object_set_object_member(schema, "properties", json_object_ref(parts.properties));
        if (json_array_get_length(parts.required) > 0) {
            json_object_set_array_member(schema, "required", json_array_ref(parts.required));
        }
        json_object_set_object_member(body, "content",
                                      content("application/x-www-form-urlencoded", schema));
        json_object_set_object_member(object, "requestBody", body);
    }
    json_object_unref(parts.properties);
    json_array_unref(parts.required);
    json_object_set_object_member(object, "responses", responses(method));
    return object;
}

/* ------------------------------------------------------------------ the document */

/* Both are in one header or cookie of their own: {name: how}. */
static const struct {
    const char *name, *in, *key, *doc;
} logins[] = {
    { "token", "header", "Authorization", "PVEAPIToken=USER@REALM!TOKENID=SECRET" },
    { "ticket", "cookie", "PVEAuthCookie",
      "Ticket from POST /access/ticket. Requests other than GET also need the header "
      "CSRFPreventionToken." },
};

/* Where it is, and how one logs in: what generated clients begin with. */
static void
put_access(JsonObject *document)
{
    JsonObject *server = json_object_new(), *schemes = json_object_new(),
               *components = json_object_new();
    JsonArray *servers = json_array_new(), *any_of = json_array_new();

    json_object_set_string_member(server, "url", "/api2/json");
    json_array_add_object_element(servers, server);
    for (size_t i = 0; i < G_N_ELEMENTS(logins); i++) {
        JsonObject *scheme = json_object_new(), *one = json_object_new();
        json_object_set_string_member(scheme, "type", "apiKey");
        json_object_set_string_member(scheme, "in", logins[i].in);
        json_object_set_string_member(scheme, "name", logins[i].key);
        json_object_set_string_member(scheme, "description", logins[i].doc);
        json_object_set_object_member(schemes, logins[i].name, scheme);
        json_object_set_array_member(one, logins[i].name, json_array_new());
        json_array_add_object_element(any_of, one);
    }
    json_object_set_object_member(components, "securitySchemes", schemes);
    json_object_set_object_member(document, "components", components);
    json_object_set_array_member(document, "servers", servers);
    json_object_set_array_member(document, "security", any_of);
}

/* @only: (nullable): the path whose methods are wanted */
static JsonObject *
document_of(const char *only)
{
    JsonObject *document = json_object_new(), *info = json_object_new(), *paths = json_object_new();
    const ApiMethod *method;

    put_access(document);

    json_object_set_string_member(document, "openapi", "3.0.3");
    json_object_set_string_member(info, "title", "Quorate");
    json_object_set_string_member(info, "version", API_LEVEL);
    json_object_set_object_member(document, "info", info);
    for (size_t n = 0; (method = api_method_at(n)) != NULL; n++) {
        if (method->path == NULL || (only != NULL && strcmp(method->path, only) != 0)) {
            continue;
        }
        if (!json_object_has_member(paths, method->path)) {
            json_object_set_object_member(paths, method->path, json_object_new());
        }
        g_autofree char *verb = g_ascii_strdown(api_verb_name(method->verb), -1);
        json_object_set_object_member(json_object_get_object_member(paths, method->path), verb,
                                      operation(method));
    }
    json_object_set_object_member(document, "paths", paths);
    return document;
}

JsonObject *
api_openapi(void)
{
    return document_of(NULL);
}

/* ------------------------------------------------------------------ GET /openapi */

typedef struct {
    char *path;
} OpenapiArgs;

static const ApiParam openapi_params[] = {
    API_PARAM(OpenapiArgs, path, API_STRING, .optional = true, .max_length = 256,
              .doc = "Only the methods of this path, such as /nodes/{node}/dns."),
    { 0 },
};

static JsonNode *
openapi_run(ApiCall *call, const void *data, GError **error)
{
    const OpenapiArgs *args = data;

    return q_json_node_object(document_of(args->path));
}

static const ApiMethod get_openapi = {
    .verb = API_GET,
    .path = "/openapi",
    .doc = "This API as an OpenAPI 3.0 document, in `data`. `x-properties` lists the keys of a "
           "property string.",
    .params = openapi_params,
    .returns = API_OBJECT,
    .access = "all",
    .run = openapi_run,
};

const ApiMethod *const api_openapi_methods[] = { &get_openapi, NULL };
