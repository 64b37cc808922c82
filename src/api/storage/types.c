#include "api/storage/storage_priv.h"
#include "storage/core/type.h"
#include "storage/storage.h"

static const ApiColumn type_columns[] = {
    { "type", API_STRING, .doc = "Type." },
    { "supported", API_BOOLEAN, .doc = "Storages of this type can be used." },
    { "required", API_STRING, .doc = "Keys that must be given and cannot be changed." },
    { "optional", API_STRING, .doc = "Its other keys, besides those that all types have." },
    { "content", API_STRING, .doc = "Content types that it can hold." },
    { "formats", API_STRING, .doc = "Image formats; the default one first." },
    { "shared", API_BOOLEAN, .doc = "It is always shared." },
    { 0 },
};

static void
set_list(JsonObject *row, const char *name, const char *words)
{
    g_autofree char *list = g_strdelimit(g_strdup(words), " ", ',');

    json_object_set_string_member(row, name, list);
}

static JsonNode *
types_run(ApiCall *call, const void *data, GError **error)
{
    JsonArray *rows = json_array_new();

    for (const StorageType *type = storage_types; type->type != NULL; type++) {
        JsonObject *row = json_object_new();

        json_object_set_string_member(row, "type", type->type);
        json_object_set_int_member(row, "supported", storage_type_is_supported(type->type));
        set_list(row, "required", type->required);
        set_list(row, "optional", type->optional);
        set_list(row, "content", type->contents);
        set_list(row, "formats", type->formats);
        json_object_set_int_member(row, "shared", type->always_shared);
        json_array_add_object_element(rows, row);
    }
    return q_json_node_array(rows);
}

const ApiMethod api_storage_types = {
    .verb = API_GET,
    .path = "/cluster/storage-types",
    .doc = "The types of storage, with their keys, content types and formats. Lists have commas.",
    .returns = API_ROWS,
    .columns = type_columns,
    .access = "all",
    .run = types_run,
};
