#include "api/cluster/cpu.h"
#include <string.h>
#include "api/index.h"
#include "base/round_trip.h"
#include "base/section_config.h"
#include "cfs/client/queries.h"
#include "guest/config/host.h"
#include "guest/core/schema.h"

/* CPU models of one's own: sections "cpu-model: NAME" of a file, which guests name "custom-NAME".
 * Who may is asked of /mapping/cpu/NAME, with and without that prefix the same. */
#define FOLDER "virtual-guest"
#define MODELS_FILE FOLDER "/cpu-models.conf"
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
is_option(const char *name)
{
    ApiParam option;
    size_t n = 0;

    while (describe(n, &option) && strcmp(option.field, name) != 0) {
        n++;
    }
    return guest_cpu_rows[n + 1].name != NULL;
}

static const char *
name_of(const ModelArgs *args)
{
    return args->cputype + (g_str_has_prefix(args->cputype, PREFIX) ? strlen(PREFIX) : 0);
}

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
check_modify(ApiCall *call, const char *name, GError **error)
{
    return may(call, name, "Mapping.Modify")
           || q_set_error(error, Q_ERROR_DENIED,
                          "Permission check failed (/mapping/cpu/%s, Mapping.Modify)", name);
}

static QSection *
find(const QSectionConfig *models, const char *name, GError **error)
{
    QSection *model = q_section_config_find(models, name);

    if (model == NULL) {
        api_status(error, Q_ERROR_NOT_FOUND, 500, "Custom cputype '%s' not found", name);
    }
    return model;
}

/* ------------------------------------------------------------------ reading */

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

/* No file: ""; NULL with @error if it cannot be read. */
static char *
read_models(ApiCall *call, GError **error)
{
    CfsClient *cfs = api_cfs(call, error);

    return cfs != NULL ? cfs_read_or_empty(cfs, MODELS_FILE, NULL, error) : NULL;
}

static JsonObject *
model_json(const QSection *model, const char *text)
{
    JsonObject *row = json_object_new();
    g_autofree char *digest = g_compute_checksum_for_string(G_CHECKSUM_SHA1, text, -1);
    g_autofree char *name = g_strconcat(PREFIX, q_section_id(model), NULL);
    ApiParam option;

    json_object_set_string_member(row, "cputype", name);
    json_object_set_string_member(row, "digest", digest);
    for (size_t n = 0; describe(n, &option); n++) {
        const char *value = q_section_get(model, option.field, NULL);
        if (value == NULL) {
            continue;
        }
        if (option.kind == API_STRING) {
            json_object_set_string_member(row, option.field, value);
        } else {
            json_object_set_int_member(row, option.field,
                                       option.kind == API_BOOLEAN
                                           ? q_section_get_bool(model, option.field, false)
                                           : q_section_get_int(model, option.field, 0));
        }
    }
    return row;
}

JsonArray *
api_cluster_cpu_models(ApiCall *call, GError **error)
{
    g_autofree char *text = read_models(call, error);
    g_autoptr(QSectionConfig) models = q_section_config_parse(text);
    GPtrArray *sections = q_section_config_sections(models);

    if (text == NULL) {
        return NULL;
    }
    const GPtrArray *warnings = q_section_config_warnings(models);
    for (guint i = 0; i < warnings->len; i++) {
        api_warn(call, MODELS_FILE ": %s", (char *)warnings->pdata[i]);
    }
    JsonArray *rows = json_array_new();
    for (guint i = 0; i < sections->len; i++) {
        if (may_see(call, q_section_id(sections->pdata[i]))) {
            json_array_add_object_element(rows, model_json(sections->pdata[i], text));
        }
    }
    return rows;
}

static JsonNode *
list_run(ApiCall *call, const void *data, GError **error)
{
    JsonArray *rows = api_cluster_cpu_models(call, error);

    return rows != NULL ? q_json_node_array(rows) : NULL;
}

static JsonNode *
read_run(ApiCall *call, const void *data, GError **error)
{
    const char *name = name_of(data);

    if (!may_see(call, name)) {
        q_set_error(error, Q_ERROR_DENIED,
                    "Permission check failed (/mapping/cpu/%s, "
                    "Mapping.Audit|Mapping.Use|Mapping.Modify)",
                    name);
        return NULL;
    }
    g_autofree char *text = read_models(call, error);
    g_autoptr(QSectionConfig) models = q_section_config_parse(text);
    const QSection *model = text != NULL ? find(models, name, error) : NULL;
    return model != NULL ? q_json_node_object(model_json(model, text)) : NULL;
}

/* ------------------------------------------------------------------ changing */

typedef enum { CREATE, UPDATE, DELETE } Action;

typedef struct {
    Action action;
    const ModelArgs *args;
} Change;

static bool
set_options(QSection *model, const ModelArgs *args, GError **error)
{
    ApiParam option;

    for (char **key = args->delete; key != NULL && *key != NULL; key++) {
        if (!is_option(*key)) {
            return api_blame(error, "delete", "no such option '%s'", *key);
        }
        if (g_hash_table_contains(args->options, *key)) {
            return api_blame(error, "delete", "cannot set and delete '%s' at the same time", *key);
        }
        q_section_set(model, *key, NULL);
    }
    for (size_t n = 0; describe(n, &option); n++) {
        const char *value = g_hash_table_lookup(args->options, option.field);
        if (value != NULL) {
            q_section_set(model, option.field, value);
        }
    }
    return true;
}

static char *
change(const char *text, gpointer data, GError **error)
{
    const Change *what = data;
    const char *name = name_of(what->args);
    g_autoptr(QSectionConfig) models = q_section_config_parse(text);
    g_autofree char *digest = g_compute_checksum_for_string(G_CHECKSUM_SHA1, text, -1);

    if (!api_check_digest(what->args->digest, digest, error)) {
        return NULL;
    }
    if (what->action == CREATE && q_section_config_find(models, name) != NULL) {
        api_blame(error, "cputype", "CPU model '%s' already exists", name);
        return NULL;
    }
    QSection *model = what->action == CREATE
                          ? q_section_config_add(models, "cpu-model", name, error)
                          : find(models, name, error);
    if (model == NULL || (what->action != DELETE && !set_options(model, what->args, error))) {
        return NULL;
    }
    if (what->action == DELETE) {
        q_section_config_remove(models, name);
    }
    return q_section_config_checked_text(models, error);
}

static JsonNode *
modify(ApiCall *call, Action action, const ModelArgs *args, GError **error)
{
    Change what = { action, args };
    CfsClient *cfs = check_modify(call, name_of(args), error) ? api_cfs(call, error) : NULL;

    if (cfs != NULL && action == CREATE) {
        cfs_try_mkdir(cfs, FOLDER);
    }
    return cfs != NULL && cfs_modify(cfs, MODELS_FILE, change, &what, error) ? q_json_node_null()
                                                                             : NULL;
}

static JsonNode *
create_run(ApiCall *call, const void *data, GError **error)
{
    return modify(call, CREATE, data, error);
}

static JsonNode *
update_run(ApiCall *call, const void *data, GError **error)
{
    return modify(call, UPDATE, data, error);
}

static JsonNode *
delete_run(ApiCall *call, const void *data, GError **error)
{
    return modify(call, DELETE, data, error);
}

/* ------------------------------------------------------------------ rows */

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

#define MODELS "/cluster/qemu/custom-cpu-models"

static const ApiMethod index_row = {
    API_INDEX("/cluster/qemu", api_index_names),
    .doc = "Directory index of cluster-wide VM settings.",
    .access = "all",
};
static const ApiMethod list_row = {
    .verb = API_GET,
    .path = MODELS,
    .doc = "List the custom CPU models on which the caller has a privilege (/mapping/cpu/NAME).",
    .returns = API_ROWS,
    .columns = columns,
    .access = "all+",
    .run = list_run,
};
static const ApiMethod read_row = {
    .verb = API_GET,
    .path = MODELS "/{cputype}",
    .doc = "Show a custom CPU model.",
    .params = name_params,
    .returns = API_OBJECT,
    .columns = columns,
    .access = "all+",
    .run = read_run,
};

#define CHANGE(NAME, VERB, PATH, PARAMS, RUN, DOC)                                                 \
    static const ApiMethod NAME = { .verb = (VERB),                                                \
                                    .path = (PATH),                                                \
                                    .doc = DOC,                                                    \
                                    .params = (PARAMS),                                            \
                                    .access = "all+",                                              \
                                    .as_root = true,                                               \
                                    .needs_quorum = true,                                          \
                                    .run = (RUN) }
CHANGE(create_row, API_POST, MODELS, create_params, create_run,
       "Create a custom CPU model. Like every change, this needs Mapping.Modify on "
       "/mapping/cpu/NAME.");
CHANGE(update_row, API_PUT, MODELS "/{cputype}", update_params, update_run,
       "Change a custom CPU model. VMs get the change at their next start.");
CHANGE(delete_row, API_DELETE, MODELS "/{cputype}", name_params, delete_run,
       "Remove a custom CPU model. VMs that use it can no longer start.");

const ApiMethod *const api_cluster_cpu_methods[] = { &index_row,
                                                     &list_row,
                                                     &read_row,
                                                     &create_row,
                                                     &update_row,
                                                     &delete_row,
                                                     &api_cluster_cpu_baseline,
                                                     NULL };
