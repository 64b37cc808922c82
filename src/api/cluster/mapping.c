#include "api/cluster/mapping.h"
#include <string.h>
#include "api/index.h"
#include "api/section_file.h"
#include "api/storage/reserved.h"
#include "base/section_repeat.h"
#include "guest/core/mapping.h"
#include "guest/device/devices.h"

#define BASE "/cluster/mapping/"
#define LIVE "live-migration-capable"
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

/* The headers of these files have no type, so a section is a copy of a GuestMapping. */
static QSectionConfig *
parse(const char *text)
{
    g_autoptr(GPtrArray) mappings = guest_mapping_list(text);
    QSectionConfig *config = q_section_config_parse(NULL);

    for (guint i = 0; i < mappings->len; i++) {
        const GuestMapping *mapping = mappings->pdata[i];
        QSection *section = q_section_config_add(config, "mapping", mapping->id, NULL);

        if (section != NULL) {
            q_section_set_all(section, "map", (const char *const *)mapping->map);
            q_section_set(section, "description", mapping->description);
            q_section_set(section, "mdev", mapping->mdev ? "1" : NULL);
            q_section_set(section, LIVE, mapping->live ? "1" : NULL);
        }
    }
    return config;
}

static GuestMapping *
mapping_of(const QSection *section)
{
    GuestMapping *mapping = g_new(GuestMapping, 1);

    *mapping = (GuestMapping){ g_strdup(q_section_id(section)),
                               g_strdup(q_section_get(section, "description", "")),
                               q_section_get_all(section, "map"),
                               q_section_get_bool(section, "mdev", false),
                               q_section_get_bool(section, LIVE, false) };
    return mapping;
}

/* ------------------------------------------------------------------ reading */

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
check_here(const ApiSection *s, const GuestMapping *mapping)
{
    JsonArray *problems = json_array_new();
    g_autoptr(GuestConfig) config = guest_config_parse(NULL);
    g_autofree char *key = guest_mapping_attach(guest_mapping_kind(s->file->type), mapping->id,
                                                guest_config_main(config));
    g_autoptr(GError) cause = NULL;

    if (guest_mapping_count(mapping, s->call->node) == 0) {
        g_autofree char *text = g_strdup_printf("No mapping for node %s.", s->call->node);
        add_problem(problems, "warning", text);
    } else if (!guest_devices_check_mappings(s->cfs, guest_config_main(config), &cause)) {
        add_problem(problems, "error", q_error_message_without(cause, key));
    }
    return problems;
}

static JsonObject *
mapping_json(const ApiSection *s)
{
    const char *kind = s->file->type;
    g_autoptr(GuestMapping) mapping = mapping_of(s->section);
    g_autofree char *path = g_strdup_printf("/mapping/%s/%s", kind, mapping->id);

    if (s->place != 0 && !api_may(s->call, path, "Mapping.Audit")
        && !api_may(s->call, path, "Mapping.Use") && !api_may(s->call, path, "Mapping.Modify")) {
        return NULL;
    }
    JsonObject *row = json_object_new();
    json_object_set_array_member(row, "map", q_json_strv(mapping->map));
    json_object_set_string_member(row, "description", mapping->description);
    json_object_set_string_member(row, "digest", s->digest);
    if (strcmp(kind, "pci") == 0) {
        json_object_set_int_member(row, "mdev", mapping->mdev);
        json_object_set_int_member(row, LIVE, mapping->live);
    }
    q_json_set_optional(row, "id", s->place != 0 ? mapping->id : NULL);
    if (api_given(s->call, "check-node")) {
        json_object_set_array_member(row, strcmp(kind, "usb") == 0 ? "errors" : "checks",
                                     check_here(s, mapping));
    }
    return row;
}

/* ------------------------------------------------------------------ changing */

/* @mapping: (nullable): NULL deletes it */
static bool
write_mapping(ApiSection *s, const GuestMapping *mapping, GError **error)
{
    g_autofree char *text = guest_mapping_replace(s->text, s->id, mapping);

    return (strcmp(s->type, "dir") != 0
            || api_mapping_check_reserved(s->call, s->text, text, error))
           && api_section_commit_text(s, text, error);
}

static bool
change_mapping(ApiSection *s, GError **error)
{
    const MappingArgs *args = s->args;
    g_autoptr(GError) cause = NULL;

    if (!api_section_apply(s, NULL, error)) {
        return false;
    }
    if (args->map != NULL) {
        q_section_set_all(s->section, "map", (const char *const *)args->map);
    }
    g_autoptr(GuestMapping) mapping = mapping_of(s->section);
    if (args->map != NULL && !guest_mapping_check(guest_mapping_kind(s->type), mapping, &cause)) {
        return api_blame(error, "map", "%s", cause->message);
    }
    g_autofree char *without_effect = guest_mapping_without_effect(mapping);
    if (without_effect != NULL) {
        api_caution(s->call, without_effect);
    }
    return write_mapping(s, mapping, error);
}

static bool
erase_mapping(ApiSection *s, GError **error)
{
    return write_mapping(s, NULL, error);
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
    API_PARAM(MappingArgs, live, API_BOOLEAN, API_NAME(LIVE), .optional = true, .def = "0", \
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
    { LIVE,          API_BOOLEAN, .optional = true, .doc = "PCI only." },
    { "checks",      API_ROWS,    .optional = true, .doc = "With check-node: severity and message of each problem." },
    { "errors",      API_ROWS,    .optional = true, .doc = "The same for USB." },
    { 0 },
};

#define MAPPING_FILE(KIND, PATH, WHAT, CREATE_PARAMS, UPDATE_PARAMS) { \
    API_SECTION_LIST(BASE KIND, .params = list_params, .columns = columns, .access = "all+", .on_node = "check-node", .as_root = true, \
                     .doc = "List the " WHAT " mappings that the caller has a privilege on."), \
    API_SECTION_READ(BASE KIND "/{id}", .params = id_params, .columns = columns + 1, .as_root = true, \
                     .access = "any(/mapping/" KIND "/{id}, " MAY_SEE ")", .doc = "Read a " WHAT " mapping."), \
    API_SECTION_CREATE(BASE KIND, .params = (CREATE_PARAMS), .access = "perm(/mapping/" KIND ", Mapping.Modify)", .doc = "Create a " WHAT " mapping."), \
    API_SECTION_UPDATE(BASE KIND "/{id}", .params = (UPDATE_PARAMS), .access = "perm(/mapping/" KIND "/{id}, Mapping.Modify)", .doc = "Change a " WHAT " mapping."), \
    API_SECTION_DELETE(BASE KIND "/{id}", .params = id_params, .access = "perm(/mapping/" KIND ", Mapping.Modify)", .doc = "Delete a " WHAT " mapping."), \
    .path = (PATH), .id = "id", .type = (KIND), .keys = "description mdev " LIVE, .stripped = "description", \
    .missing = KIND " mapping '%s' does not exist", .exists = KIND " mapping '%s' already exists", \
    .parse = parse, .to_json = mapping_json, .change = change_mapping, .erase = erase_mapping }

static const ApiSectionFile directories = MAPPING_FILE("dir", "mapping/directory.cfg", "directory", create_params, update_params);
static const ApiSectionFile pci = MAPPING_FILE("pci", "mapping/pci.cfg", "PCI", create_pci_params, update_pci_params);
static const ApiSectionFile usb = MAPPING_FILE("usb", "mapping/usb.cfg", "USB", create_params, update_params);

const ApiMethod *const api_cluster_mapping_methods[] = {
    &mapping_index, API_SECTION_METHODS(directories), API_SECTION_METHODS(pci), API_SECTION_METHODS(usb), NULL,
};
/* clang-format on */
