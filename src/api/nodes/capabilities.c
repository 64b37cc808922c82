#include <string.h>
#include "api/cluster/cpu.h"
#include "api/index.h"
#include "api/nodes/methods.h"
#include "guest/config/host.h"
#include "guest/core/cpu_model.h"
#include "guest/core/qemu_args.h"
#include "sys/process.h"

/* What this node's QEMU can do, in its own words. */
#define QEMU "qemu-system-x86_64"

enum { QEMU_MS = 20000 };

typedef struct {
    char *node, *arch;
} CapabilityArgs;

/* clang-format off */
#define PARAM_NODE API_PARAM(CapabilityArgs, node, API_NODE, .doc = "Name of the node.")
static const ApiParam node_params[] = { PARAM_NODE, { 0 } };
static const ApiParam arch_params[] = {
    PARAM_NODE,
    API_PARAM(CapabilityArgs, arch, API_ENUM, .optional = true, API_VALUES("x86_64", "aarch64"), .doc = "Architecture of the VM: x86_64."),
    { 0 },
};
#define ROW(VARIABLE, PATH, DOC, PARAMS, COLUMNS, RUN, ...)                                        \
    const ApiMethod VARIABLE = { .verb = API_GET, .path = PATH, .doc = DOC, .params = PARAMS,      \
        .returns = API_ROWS, .columns = COLUMNS, .access = "all", .run = RUN, __VA_ARGS__ }
/* clang-format on */
ROW(api_nodes_capabilities, "/nodes/{node}/capabilities",
    "Directory index of a node's capabilities.", node_params, api_index_names, api_index_run,
    .on_node = "node");
ROW(api_nodes_capabilities_qemu, "/nodes/{node}/capabilities/qemu",
    "Directory index of QEMU's capabilities on a node.", node_params, api_index_names,
    api_index_run, .on_node = "node");

/* (transfer full): what QEMU prints to "-OPTION help", by lines */
static char **
ask_qemu(const char *option, GError **error)
{
    const char *argv[] = { QEMU, option, "help", NULL };
    g_autofree char *text = NULL;

    return q_run_ok(argv, &(QRunOptions){ .timeout_ms = QEMU_MS }, &text, error)
               ? g_strsplit(text, "\n", -1)
               : NULL;
}

static bool
is_arm(const CapabilityArgs *args)
{
    return g_strcmp0(args->arch, "aarch64") == 0; /* no such guests: an empty list */
}

/* ------------------------------------------------------------------ processors */

static const char *
vendor_of(const char *model)
{
    const char *vendor = NULL;

    guest_cpu_family(model, &vendor);
    return vendor != NULL ? vendor : "default";
}

static void
add_model(JsonArray *rows, const char *name, bool custom, const char *vendor)
{
    JsonObject *row = json_object_new();

    json_object_set_string_member(row, "name", name);
    json_object_set_int_member(row, "custom", custom);
    json_object_set_string_member(row, "vendor", vendor);
    json_array_add_object_element(rows, row);
}

static JsonNode *
cpu_run(ApiCall *call, const void *data, GError **error)
{
    g_autofree char *installed = guest_host_cpu_models(error);
    g_autoptr(JsonArray) own = installed != NULL ? api_cluster_cpu_models(call, error) : NULL;
    JsonArray *rows;

    if (own == NULL) {
        return NULL;
    }
    rows = json_array_new();
    g_auto(GStrv) names = g_strsplit(installed, " ", -1);
    for (char **name = names; *name != NULL && !is_arm(data); name++) {
        if (strcmp(*name, "base") != 0) { /* a CPU without any feature, for QEMU's own use */
            add_model(rows, *name, false, vendor_of(*name));
        }
    }
    for (size_t n = 0; guest_cpu_level_at(n) != NULL && !is_arm(data); n++) {
        add_model(rows, guest_cpu_level_at(n), false, "default");
    }
    for (guint i = 0; i < json_array_get_length(own) && !is_arm(data); i++) {
        JsonObject *model = json_array_get_object_element(own, i);
        add_model(rows, q_json_string(model, "cputype", ""), true,
                  vendor_of(q_json_string(model, "reported-model", "kvm64")));
    }
    return q_json_node_array(rows);
}

static const ApiColumn cpu_columns[] = {
    { "name", API_STRING, .doc = "Model, for `cpu` of a VM." },
    { "vendor", API_STRING, .doc = "Vendor that the VM sees." },
    { "custom", API_BOOLEAN, .doc = "A custom model." },
    { 0 },
};
ROW(api_nodes_capabilities_cpu, "/nodes/{node}/capabilities/qemu/cpu", "CPU models.", arch_params,
    cpu_columns, cpu_run);

static JsonNode *
flags_run(ApiCall *call, const void *data, GError **error)
{
    static const struct {
        const char *name, *doc;
    } flags[] = {
        { "md-clear", "Buffer clearing, which mitigates MDS on Intel." },
        { "pcid", "Reduces the cost of the Meltdown mitigation on Intel." },
        { "spec-ctrl", "Protection against Spectre on Intel." },
        { "ssbd", "Protection against speculative store bypass on Intel." },
        { "ibpb", "Protection against Spectre on AMD." },
        { "virt-ssbd", "Protection against speculative store bypass on AMD." },
        { "amd-ssbd", "Faster protection against speculative store bypass on AMD." },
        { "amd-no-ssb", "The CPU is not vulnerable to speculative store bypass." },
        { "pdpe1gb", "Pages of 1 GiB." },
        { "hv-tlbflush", "Faster TLB flushes for Windows." },
        { "hv-evmcs", "Faster nested Hyper-V on Intel." },
        { "aes", "AES instructions." },
        { "nested-virt", "Nested virtualization." },
    };
    JsonArray *rows = json_array_new();

    for (size_t i = 0; i < G_N_ELEMENTS(flags) && !is_arm(data); i++) {
        if (guest_cpu_flag_is_allowed(flags[i].name)) {
            JsonObject *row = json_object_new();
            json_object_set_string_member(row, "name", flags[i].name);
            json_object_set_string_member(row, "description", flags[i].doc);
            json_array_add_object_element(rows, row);
        }
    }
    return q_json_node_array(rows);
}

static const ApiColumn flags_columns[] = {
    { "name", API_STRING, .doc = "Flag." },
    { "description", API_STRING, .doc = "Description." },
    { 0 },
};
ROW(api_nodes_capabilities_flags, "/nodes/{node}/capabilities/qemu/cpu-flags",
    "CPU flags that a VM may be given.", arch_params, flags_columns, flags_run);

/* ------------------------------------------------------------------ machines */

static JsonNode *
machines_run(ApiCall *call, const void *data, GError **error)
{
    static const struct {
        const char *prefix, *type;
    } kinds[] = { { "pc-i440fx-", "i440fx" }, { "pc-q35-", "q35" } };
    g_auto(GStrv) lines = ask_qemu("-machine", error);
    JsonArray *rows;

    if (lines == NULL) {
        return NULL;
    }
    rows = json_array_new();
    for (char **line = lines; *line != NULL && !is_arm(data); line++) {
        for (size_t i = 0; i < G_N_ELEMENTS(kinds); i++) {
            if (!g_str_has_prefix(*line, kinds[i].prefix)) {
                continue;
            }
            g_autofree char *id = g_strndup(*line, strcspn(*line, " "));
            JsonObject *row = json_object_new();
            json_object_set_string_member(row, "id", id);
            json_object_set_string_member(row, "type", kinds[i].type);
            json_object_set_string_member(row, "version", id + strlen(kinds[i].prefix));
            json_array_add_object_element(rows, row);
        }
    }
    return q_json_node_array(rows);
}

static const ApiColumn machines_columns[] = {
    { "id", API_STRING, .doc = "For `machine` of a VM." },
    { "type", API_STRING, .doc = "q35 or i440fx." },
    { "version", API_STRING, .doc = "Version." },
    { 0 },
};
ROW(api_nodes_capabilities_machines, "/nodes/{node}/capabilities/qemu/machines", "Machine types.",
    arch_params, machines_columns, machines_run, .on_node = "node");
