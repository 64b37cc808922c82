#include "api/cluster/cpu.h"
#include <string.h>
#include "api/index.h"
#include "api/section_file.h"
#include "guest/config/host.h"
#include "guest/core/schema.h"

/* CPU models of one's own: sections "cpu-model: NAME" of a file, which guests name "custom-NAME".
 * Who may is asked of /mapping/cpu/NAME, with and without that prefix the same. */
#define MODELS "/cluster/qemu/custom-cpu-models"
#define PREFIX "custom-"

typedef struct {
    char *cputype, *digest;
    char **delete;
    GHashTable *options;
} ModelArgs;

/* What guests can set of their CPU too, but the model itself, which comes first. */
static bool
describe(size_t n, ApiParam *param)
{
    const QPropertyRow *row = &guest_cpu_rows[n + 1];

    if (row->name == NULL) {
        return false;
    }
    *param = (ApiParam){ .field = row->name,
                         .kind = row->type == Q_PROPERTY_BOOL  ? API_BOOLEAN
                                 : row->type == Q_PROPERTY_INT ? API_INTEGER
                                                               : API_STRING,
                         .optional = true,
                         .pattern = row->pattern,
                         .has_min = row->type == Q_PROPERTY_INT,
                         .min = row->min,
                         .has_max = row->max > 0,
                         .max = row->max,
                         .doc = row->doc };
    return true;
}

static bool
check(const char *name, const char *value, GError **error)
{
    return strcmp(name, "reported-model") != 0 || guest_cpu_model_exists(value)
           || q_set_error(error, Q_ERROR_INVALID, "there is no CPU model '%s'", value);
}

static const ApiSplice option_splice = { .describe = describe, .check = check };

static bool
may(ApiCall *call, const char *name, const char *privilege)
{
    g_autofree char *path = g_strconcat("/mapping/cpu/", name, NULL);

    return api_may(call, path, privilege);
}

static bool
may_see(ApiCall *call, const char *name)
{
    return may(call, name, "Mapping.Audit") || may(call, name, "Mapping.Use")
           || may(call, name, "Mapping.Modify");
}

static bool
begin(ApiSection *s, GError **error)
{
    char *name = g_strdup(s->id + (g_str_has_prefix(s->id, PREFIX) ? strlen(PREFIX) : 0));

    g_free(s->id);
    s->id = name;
    if (s->call->method->verb != API_GET) {
        return api_require(s->call, "Mapping.Modify", error, "/mapping/cpu/%s", name);
    }
    return may_see(s->call, name)
           || q_set_error(error, Q_ERROR_DENIED,
                          "Permission check failed (/mapping/cpu/%s, "
                          "Mapping.Audit|Mapping.Use|Mapping.Modify)",
                          name);
}

static JsonObject *
model_json(const ApiSection *s)
{
    if (s->place != 0 && !may_see(s->call, q_section_id(s->section))) {
        return NULL;
    }
    JsonObject *row = api_section_json(s);
    g_autofree char *name = g_strconcat(PREFIX, q_section_id(s->section), NULL);
    json_object_set_string_member(row, "cputype", name);
    json_object_remove_member(row, "type");
    return row;
}

static bool
finish_list(const ApiSection *s, JsonArray *rows, GError **error)
{
    api_section_warn(s, NULL);
    return true;
}

/* ------------------------------------------------------------------ rows */

/* clang-format off */
static const ApiColumn columns[] = {
    { "cputype",         API_STRING,  .doc = "Name as used in a VM's configuration: custom-NAME." },
    { "digest",          API_STRING,  .optional = true, .doc = "SHA-1 of the file." },
    { "flags",           API_STRING,  .optional = true, .doc = "+FLAG;-FLAG." },
    { "guest-phys-bits", API_INTEGER, .optional = true, .doc = "Physical address bits of the VM." },
    { "hidden",          API_BOOLEAN, .optional = true, .doc = "Hide the hypervisor from the guest." },
    { "hv-vendor-id",    API_STRING,  .optional = true, .doc = "Hyper-V vendor." },
    { "level",           API_INTEGER, .optional = true, .doc = "Highest CPUID leaf." },
    { "phys-bits",       API_STRING,  .optional = true, .doc = "Physical address bits." },
    { "reported-model",  API_STRING,  .optional = true, .doc = "Model that the VM sees." },
    { 0 },
};
/* clang-format on */

#define PARAM_NAME                                                                                 \
    API_PARAM(ModelArgs, cputype, API_STRING, .max_length = 40, .format = "pve-configid",          \
              .doc = "Name of the model, with or without 'custom-'.")
#define PARAM_OPTIONS                                                                              \
    API_PARAM(ModelArgs, options, API_SPLICE, .optional = true, .splice = &option_splice,          \
              .doc = "Model that the VM sees.")

static const ApiParam name_params[] = { PARAM_NAME, { 0 } };
static const ApiParam create_params[] = { PARAM_NAME, PARAM_OPTIONS, { 0 } };
static const ApiParam update_params[] = {
    PARAM_NAME,
    PARAM_OPTIONS,
    API_PARAM(ModelArgs, delete, API_LIST, .optional = true, .format = "pve-configid-list",
              .doc = "Options to unset."),
    API_PARAM(ModelArgs, digest, API_DIGEST, .optional = true,
              .doc = "Refuse the change if the file has a different digest."),
    { 0 },
};

static const ApiMethod index_row = {
    API_INDEX("/cluster/qemu", api_index_names),
    .doc = "Directory index of cluster-wide VM settings.",
    .access = "all",
};

static const ApiSectionFile models = {
    API_SECTION_LIST(
        MODELS, .columns = columns, .access = "all+",
        .doc =
            "List the custom CPU models on which the caller has a privilege (/mapping/cpu/NAME)."),
    API_SECTION_READ(MODELS "/{cputype}", .params = name_params, .columns = columns,
                     .access = "all+", .doc = "Show a custom CPU model."),
    API_SECTION_CREATE(MODELS, .params = create_params, .access = "all+",
                       .doc = "Create a custom CPU model. Like every change, this needs "
                              "Mapping.Modify on /mapping/cpu/NAME."),
    API_SECTION_UPDATE(MODELS "/{cputype}", .params = update_params, .access = "all+",
                       .doc = "Change a custom CPU model. VMs get the change at their next start."),
    API_SECTION_DELETE(MODELS "/{cputype}", .params = name_params, .access = "all+",
                       .doc = "Remove a custom CPU model. VMs that use it can no longer start."),
    .path = "virtual-guest/cpu-models.conf",
    .id = "cputype",
    .type = "cpu-model",
    .missing = "Custom cputype '%s' not found",
    .exists = "CPU model '%s' already exists",
    .blames_id = true,
    .checks_digest_first = true,
    .hides_unknown_keys = true,
    .begin = begin,
    .to_json = model_json,
    .finish_list = finish_list,
};

JsonArray *
api_cluster_cpu_models(ApiCall *call, GError **error)
{
    return api_section_rows(call, &models, NULL, error);
}

const ApiMethod *const api_cluster_cpu_methods[] = { &index_row, API_SECTION_METHODS(models),
                                                     &api_cluster_cpu_baseline, NULL };
