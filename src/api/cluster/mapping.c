#include "api/cluster/mapping.h"
#include <string.h>
#include "api/index.h"
#include "api/storage/reserved.h"
#include "cfs/client/queries.h"
#include "guest/core/mapping.h"
#include "guest/device/devices.h"

#define BASE "/cluster/mapping/"
#define MAY_SEE "Mapping.Audit, Mapping.Modify, Mapping.Use"

typedef struct {
    char *id, *description, *digest, *check_node;
    char **map, **delete;
    bool mdev, live;
} MappingArgs;

static const ApiColumn index_columns[] = { { "name", API_STRING, .doc = "Kind." }, { 0 } };

static const ApiMethod mapping_index = {
    API_INDEX("/cluster/mapping", index_columns),
    .doc = "Kinds of resource mappings.",
    .access = "all",
};

/* ------------------------------------------------------------------ the file */

typedef struct {
    const GuestMappingKind *kind;
    CfsClient *cfs;
    char *text, *digest;
    uint64_t version;
    GPtrArray *mappings; /* GuestMapping */
} MappingFile;

static void
mapping_file_clear(MappingFile *file)
{
    g_free(file->text);
    g_free(file->digest);
    g_clear_pointer(&file->mappings, g_ptr_array_unref);
}
G_DEFINE_AUTO_CLEANUP_CLEAR_FUNC(MappingFile, mapping_file_clear)

/* Reads the file of the kind that the method's path names. */
static bool
read_file(ApiCall *call, MappingFile *file, GError **error)
{
    const char *rest = call->method->path + strlen(BASE);
    g_autofree char *kind = g_strndup(rest, strcspn(rest, "/"));

    file->kind = guest_mapping_kind(kind);
    file->cfs = api_cfs(call, error);
    if (file->cfs == NULL) {
        return false;
    }
    file->text = cfs_read_or_empty(file->cfs, file->kind->file, &file->version, error);
    if (file->text == NULL) {
        return false;
    }
    file->digest = g_compute_checksum_for_string(G_CHECKSUM_SHA1, file->text, -1);
    file->mappings = guest_mapping_list(file->text);
    return true;
}

static GuestMapping *
find_mapping(const MappingFile *file, const char *id, GError **error)
{
    for (guint i = 0; i < file->mappings->len; i++) {
        GuestMapping *mapping = file->mappings->pdata[i];

        if (strcmp(mapping->id, id) == 0) {
            return mapping;
        }
    }
    q_set_error(error, Q_ERROR_NOT_FOUND, "%s mapping '%s' does not exist", file->kind->name, id);
    return NULL;
}

/* @mapping: (nullable): NULL deletes @id */
static JsonNode *
write_mapping(ApiCall *call, const MappingFile *file, const char *id, const GuestMapping *mapping,
              GError **error)
{
    g_autofree char *text = guest_mapping_replace(file->text, id, mapping);
    g_autoptr(GPtrArray) directory = cfs_list(file->cfs, "mapping", NULL);

    if (strcmp(file->kind->name, "dir") == 0
        && !api_mapping_check_reserved(call, file->text, text, error)) {
        return NULL;
    }
    if (directory == NULL) { /* if this fails, so does the write, or another request made it */
        cfs_try_mkdir(file->cfs, "mapping");
    }
    return cfs_write(file->cfs, file->kind->file, text, file->version, error) ? q_json_node_null()
                                                                              : NULL;
}

/* ------------------------------------------------------------------ reading */

static JsonObject *
mapping_json(const MappingFile *file, const GuestMapping *mapping)
{
    JsonObject *row = json_object_new();

    json_object_set_array_member(row, "map", q_json_strv(mapping->map));
    json_object_set_string_member(row, "description", mapping->description);
    json_object_set_string_member(row, "digest", file->digest);
    if (strcmp(file->kind->name, "pci") == 0) {
        json_object_set_int_member(row, "mdev", mapping->mdev);
        json_object_set_int_member(row, "live-migration-capable", mapping->live);
    }
    return row;
}

static void
add_problem(JsonArray *problems, const char *severity, const char *message)
{
    JsonObject *problem = json_object_new();

    json_object_set_string_member(problem, "severity", severity);
    json_object_set_string_member(problem, "message", message);
    json_array_add_object_element(problems, problem);
}

/* Checks the mapping as a start of a VM with it would, on this node. */
static JsonArray *
check_here(ApiCall *call, const MappingFile *file, const GuestMapping *mapping)
{
    JsonArray *problems = json_array_new();
    g_autoptr(GuestConfig) config = guest_config_parse(NULL);
    g_autofree char *key = guest_mapping_attach(file->kind, mapping->id, guest_config_main(config));
    g_autoptr(GError) cause = NULL;

    if (guest_mapping_count(mapping, call->node) == 0) {
        g_autofree char *text = g_strdup_printf("No mapping for node %s.", call->node);
        add_problem(problems, "warning", text);
    } else if (!guest_devices_check_mappings(file->cfs, guest_config_main(config), &cause)) {
        add_problem(problems, "error", q_error_message_without(cause, key));
    }
    return problems;
}

static JsonNode *
list_run(ApiCall *call, const void *data, GError **error)
{
    const MappingArgs *args = data;
    g_auto(MappingFile) file = { 0 };

    if (!read_file(call, &file, error)) {
        return NULL;
    }
    JsonArray *rows = json_array_new();
    for (guint i = 0; i < file.mappings->len; i++) {
        const GuestMapping *mapping = file.mappings->pdata[i];
        g_autofree char *path = g_strdup_printf("/mapping/%s/%s", file.kind->name, mapping->id);

        if (!api_may(call, path, "Mapping.Audit") && !api_may(call, path, "Mapping.Use")
            && !api_may(call, path, "Mapping.Modify")) {
            continue;
        }
        JsonObject *row = mapping_json(&file, mapping);
        json_object_set_string_member(row, "id", mapping->id);
        if (args->check_node != NULL) {
            json_object_set_array_member(row,
                                         strcmp(file.kind->name, "usb") == 0 ? "errors" : "checks",
                                         check_here(call, &file, mapping));
        }
        json_array_add_object_element(rows, row);
    }
    return q_json_node_array(rows);
}

static JsonNode *
read_run(ApiCall *call, const void *data, GError **error)
{
    const MappingArgs *args = data;
    g_auto(MappingFile) file = { 0 };
    const GuestMapping *mapping =
        read_file(call, &file, error) ? find_mapping(&file, args->id, error) : NULL;

    return mapping != NULL ? q_json_node_object(mapping_json(&file, mapping)) : NULL;
}

/* ------------------------------------------------------------------ changing */

static bool
delete_options(ApiCall *call, const MappingFile *file, const MappingArgs *args,
               GuestMapping *mapping, GError **error)
{
    bool is_pci = strcmp(file->kind->name, "pci") == 0;

    for (char **name = args->delete; name != NULL && *name != NULL; name++) {
        if (api_given(call, *name)) {
            return api_blame(error, "delete", "cannot set and delete '%s' at the same time", *name);
        }
        if (strcmp(*name, "description") == 0) {
            mapping->description[0] = '\0';
        } else if (is_pci && strcmp(*name, "mdev") == 0) {
            mapping->mdev = false;
        } else if (is_pci && strcmp(*name, "live-migration-capable") == 0) {
            mapping->live = false;
        } else {
            return api_blame(error, "delete", "option '%s' cannot be deleted", *name);
        }
    }
    return true;
}

static bool
set_options(ApiCall *call, const MappingFile *file, const MappingArgs *args, GuestMapping *mapping,
            GError **error)
{
    g_autoptr(GError) cause = NULL;

    if (args->map != NULL) {
        g_strfreev(mapping->map);
        mapping->map = g_strdupv(args->map);
        if (!guest_mapping_check(file->kind, mapping, &cause)) {
            return api_blame(error, "map", "%s", cause->message);
        }
    }
    if (args->description != NULL) {
        g_free(mapping->description);
        mapping->description = g_strstrip(g_strdup(args->description));
    }
    mapping->mdev = api_given(call, "mdev") ? args->mdev : mapping->mdev;
    mapping->live = api_given(call, "live-migration-capable") ? args->live : mapping->live;

    g_autofree char *without_effect = guest_mapping_without_effect(mapping);
    if (without_effect != NULL) {
        api_caution(call, without_effect);
    }
    return true;
}

static JsonNode *
create_run(ApiCall *call, const void *data, GError **error)
{
    const MappingArgs *args = data;
    g_auto(MappingFile) file = { 0 };
    g_autoptr(GuestMapping) mapping = guest_mapping_new(args->id);

    if (!read_file(call, &file, error)) {
        return NULL;
    }
    if (find_mapping(&file, args->id, NULL) != NULL) {
        q_set_error(error, Q_ERROR_EXISTS, "%s mapping '%s' already exists", file.kind->name,
                    args->id);
        return NULL;
    }
    return set_options(call, &file, args, mapping, error)
               ? write_mapping(call, &file, args->id, mapping, error)
               : NULL;
}

static JsonNode *
update_run(ApiCall *call, const void *data, GError **error)
{
    const MappingArgs *args = data;
    g_auto(MappingFile) file = { 0 };
    GuestMapping *mapping =
        read_file(call, &file, error) ? find_mapping(&file, args->id, error) : NULL;

    if (mapping == NULL) {
        return NULL;
    }
    if (!api_check_digest(args->digest, file.digest, error)) {
        return NULL;
    }
    return delete_options(call, &file, args, mapping, error)
                   && set_options(call, &file, args, mapping, error)
               ? write_mapping(call, &file, args->id, mapping, error)
               : NULL;
}

static JsonNode *
delete_run(ApiCall *call, const void *data, GError **error)
{
    const MappingArgs *args = data;
    g_auto(MappingFile) file = { 0 };

    return read_file(call, &file, error) && find_mapping(&file, args->id, error) != NULL
               ? write_mapping(call, &file, args->id, NULL, error)
               : NULL;
}

/* ------------------------------------------------------------------ the rows */

/* clang-format off */
#define PARAM_ID API_PARAM(MappingArgs, id, API_STRING, .format = "pve-configid", .doc = "Name of the mapping.")
#define PARAM_MAP(OPTIONAL) API_PARAM(MappingArgs, map, API_ARRAY, .optional = (OPTIONAL), \
    .doc = "One property string for each node: node=NAME with path=, and id=VENDOR:DEVICE for a device. Replaces all entries.")
#define PARAM_DESCRIPTION API_PARAM(MappingArgs, description, API_STRING, .optional = true, .max_length = 4096, \
    .pattern = "[^\\r\\n]*", .doc = "Free-form description, on one line.")
#define PARAMS_PCI \
    API_PARAM(MappingArgs, mdev, API_BOOLEAN, .optional = true, .def = "0", \
              .doc = "Stored without effect: mediated devices are not supported."), \
    API_PARAM(MappingArgs, live, API_BOOLEAN, API_NAME("live-migration-capable"), .optional = true, .def = "0", \
              .doc = "Stored without effect: a VM with a PCI device cannot be live-migrated.")
#define PARAMS_UPDATE \
    API_PARAM(MappingArgs, delete, API_LIST, .optional = true, .max_length = 4096, .doc = "Options to unset."), \
    API_PARAM(MappingArgs, digest, API_DIGEST, .optional = true, .max_length = 64, .doc = "Refuse if the file has another digest.")

static const ApiParam list_params[] = {
    API_PARAM(MappingArgs, check_node, API_NODE, API_NAME("check-node"), .optional = true, .doc = "Check the mappings on this node."),
    { 0 },
};
static const ApiParam id_params[] = { PARAM_ID, { 0 } };
static const ApiParam create_params[] = { PARAM_ID, PARAM_MAP(false), PARAM_DESCRIPTION, { 0 } };
static const ApiParam create_pci_params[] = { PARAM_ID, PARAM_MAP(false), PARAM_DESCRIPTION, PARAMS_PCI, { 0 } };
static const ApiParam update_params[] = { PARAM_ID, PARAM_MAP(true), PARAM_DESCRIPTION, PARAMS_UPDATE, { 0 } };
static const ApiParam update_pci_params[] = { PARAM_ID, PARAM_MAP(true), PARAM_DESCRIPTION, PARAMS_PCI, PARAMS_UPDATE, { 0 } };

/* A single mapping has the same members, except for the first. */
static const ApiColumn columns[] = {
    { "id",          API_STRING,  .doc = "Name of the mapping." },
    { "description", API_STRING,  .optional = true, .doc = "Free-form description." },
    { "map",         API_STRINGS, .doc = "Entries, as property strings." },
    { "digest",      API_STRING,  .doc = "SHA-1 of the file." },
    { "mdev",        API_BOOLEAN, .optional = true, .doc = "PCI only." },
    { "live-migration-capable", API_BOOLEAN, .optional = true, .doc = "PCI only." },
    { "checks",      API_ROWS,    .optional = true, .doc = "With check-node: severity and message of each problem." },
    { "errors",      API_ROWS,    .optional = true, .doc = "The same for USB." },
    { 0 },
};

#define CHANGES .as_root = true, .needs_quorum = true, .again = true
#define METHODS(KIND, WHAT, CREATE_PARAMS, UPDATE_PARAMS) \
    &(const ApiMethod){ .verb = API_GET, .path = BASE KIND, .doc = "List the " WHAT " mappings that the caller has a privilege on.", \
        .params = list_params, .returns = API_ROWS, .columns = columns, .access = "all+", .on_node = "check-node", \
        .as_root = true, .run = list_run }, \
    &(const ApiMethod){ .verb = API_POST, .path = BASE KIND, .doc = "Create a " WHAT " mapping.", .params = (CREATE_PARAMS), \
        .access = "perm(/mapping/" KIND ", Mapping.Modify)", CHANGES, .run = create_run }, \
    &(const ApiMethod){ .verb = API_GET, .path = BASE KIND "/{id}", .doc = "Read a " WHAT " mapping.", .params = id_params, \
        .returns = API_OBJECT, .columns = columns + 1, .access = "any(/mapping/" KIND "/{id}, " MAY_SEE ")", \
        .as_root = true, .run = read_run }, \
    &(const ApiMethod){ .verb = API_PUT, .path = BASE KIND "/{id}", .doc = "Change a " WHAT " mapping.", .params = (UPDATE_PARAMS), \
        .access = "perm(/mapping/" KIND "/{id}, Mapping.Modify)", CHANGES, .run = update_run }, \
    &(const ApiMethod){ .verb = API_DELETE, .path = BASE KIND "/{id}", .doc = "Delete a " WHAT " mapping.", .params = id_params, \
        .access = "perm(/mapping/" KIND ", Mapping.Modify)", CHANGES, .run = delete_run }

const ApiMethod *const api_cluster_mapping_methods[] = {
    &mapping_index,
    METHODS("dir", "directory", create_params, update_params),
    METHODS("pci", "PCI", create_pci_params, update_pci_params),
    METHODS("usb", "USB", create_params, update_params),
    NULL,
};
/* clang-format on */
