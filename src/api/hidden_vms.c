#include "api/hidden_vms.h"
#include <fnmatch.h>
#include <string.h>
#include "base/section_config.h"

typedef enum : uint8_t {
    FILTERED,  /* every method that is not listed */
    NO_ACCESS, /* another privilege covers all VMs here, so only the role NoAccess hides one */
    WHOLE,     /* the response has no parts that can be left out, so it is refused */
    UNTOUCHED,
} Treatment;

/* clang-format off */
static const struct {
    const char *paths;
    Treatment treatment;
} exceptions[] = {
    /* These belong to the VM of the request, and have to be returned as they are. */
    { "*/{vmid}/config",            UNTOUCHED },
    { "*/{vmid}/pending",           UNTOUCHED },
    { "*/{vmid}/cloudinit*",        UNTOUCHED },
    { "*/{vmid}/snapshot*",         UNTOUCHED },
    { "*/{vmid}/agent*",            UNTOUCHED },
    { "*/{vmid}/monitor",           UNTOUCHED },
    { "*/vzdump/extractconfig",     UNTOUCHED },
    { "*/file-restore/list",        UNTOUCHED },
    { "/cluster/resources",         UNTOUCHED }, /* the view has the privilege of each row */
    { "/cluster/metrics/export",    UNTOUCHED }, /* made of the filtered samples of the nodes */
    { "/cluster/nextid",            UNTOUCHED }, /* that an ID is taken is no secret */
    { "/openapi",                   UNTOUCHED },
    { "/nodes/{node}/hosts",        UNTOUCHED },
    { "/storage*",                  UNTOUCHED }, /* a path may look like that of a VM */
    { "/nodes/{node}/ha/record",    WHOLE },
    { "/nodes/{node}/storage/*",    NO_ACCESS }, /* Datastore.Allocate */
    { "/access/*",                  NO_ACCESS }, /* Permissions.Modify */
};
/* clang-format on */

static Treatment
treatment_of(const ApiMethod *method)
{
    for (size_t i = 0; method->path != nullptr && i < G_N_ELEMENTS(exceptions); i++) {
        if (fnmatch(exceptions[i].paths, method->path, 0) == 0) {
            return exceptions[i].treatment;
        }
    }
    return FILTERED;
}

/* Returns: (transfer full) (nullable): the filter for this request and its response */
static VmFilter *
filter_of(ApiCall *call, GHashTable *arguments, bool relaxed)
{
    VmFilter *filter = api_vm_filter(call);
    Treatment treatment = filter != nullptr ? treatment_of(call->method) : UNTOUCHED;

    if (treatment == UNTOUCHED) {
        g_clear_pointer(&filter, vm_filter_free);
        return nullptr;
    }
    const char *upid = g_hash_table_lookup(arguments, "upid");
    const char *vmid = g_hash_table_lookup(arguments, "vmid");
    uint32_t task_vmid = 0;
    bool is_own_task = upid != nullptr && vm_filter_is_own_task(filter, upid, &task_vmid);

    /* A task that creates or destroys a VM runs while the VM has no permissions. */
    if (relaxed || treatment == NO_ACCESS || is_own_task) {
        vm_filter_relax(filter);
    }
    if (is_own_task) {
        vm_filter_show(filter, task_vmid);
    }
    /* Such a method checks the privilege that it needs, which may be another than VM.Audit. */
    if (vmid != nullptr && call->method->path != nullptr
        && strstr(call->method->path, "{vmid}") != nullptr) {
        vm_filter_show(filter, (uint32_t)g_ascii_strtoull(vmid, nullptr, 10));
    }
    return filter;
}

bool
api_hidden_vms_check_request(ApiCall *call, GHashTable *arguments, GError **error)
{
    /* A method checks `vmid` itself, or uses it to select rows. */
    static const char *const keys[] = { "sid", "upid", "volume", "id", "resource" };
    g_autoptr(VmFilter) filter = filter_of(call, arguments, call->method->verb != API_GET);

    for (size_t i = 0; filter != nullptr && i < G_N_ELEMENTS(keys); i++) {
        const char *value = g_hash_table_lookup(arguments, keys[i]);
        uint32_t vmid = value != nullptr ? vm_filter_find(filter, keys[i], value) : 0;

        if (vmid != 0) {
            return api_require(call, "VM.Audit", error, "/vms/%u", vmid);
        }
    }
    return true;
}

static void
filter_warnings(VmFilter *filter, ApiResponseParts parts)
{
    if (*parts.caution != nullptr) {
        g_autofree char *all = g_steal_pointer(parts.caution);
        g_autofree char *rest = vm_filter_lines(filter, all);

        *parts.caution = *rest != '\0' ? g_steal_pointer(&rest) : nullptr;
    }
    if (*parts.statements != nullptr) {
        g_autoptr(JsonNode) all = q_json_node_array(*parts.statements);
        g_autoptr(JsonNode) rest = vm_filter_json(filter, all);

        *parts.statements = json_node_dup_array(rest);
    }
}

void
api_hidden_vms_remove(ApiCall *call, GHashTable *arguments, ApiResponseParts parts, GError **error)
{
    g_autoptr(VmFilter) filter = filter_of(call, arguments, false);

    if (filter == nullptr) {
        return;
    }
    filter_warnings(filter, parts);
    if (*parts.text != nullptr) {
        g_autoptr(GBytes) bytes = *parts.text;
        g_autofree char *all = g_strndup(g_bytes_get_data(bytes, nullptr), g_bytes_get_size(bytes));
        char *rest = vm_filter_lines(filter, all);

        *parts.text = g_bytes_new_take(rest, strlen(rest));
    }
    if (*parts.data == nullptr || call->method->returns == API_UPID) {
        return;
    }
    g_autoptr(JsonNode) all = *parts.data;
    *parts.data = vm_filter_json(filter, all);
    if (*parts.data != nullptr && treatment_of(call->method) == WHOLE
        && !json_node_equal(all, *parts.data)) {
        g_clear_pointer(parts.data, json_node_unref);
    }
    if (*parts.data == nullptr && call->method->verb != API_GET) {
        *parts.data = q_json_node_null(); /* the change has been made */
    } else if (*parts.data == nullptr) {
        api_denied(error, "/vms", "VM.Audit");
    }
}

static void
show_named(JsonObject *parameters, const char *name, JsonNode *value, gpointer filter)
{
    vm_filter_show_named(filter, name, value);
}

void
api_hidden_vms_filter_error(ApiCall *call, JsonObject *parameters, GError *error)
{
    g_autoptr(VmFilter) filter = error != nullptr ? api_vm_filter(call) : nullptr;

    if (filter == nullptr) {
        return;
    }
    if (parameters != nullptr) {
        json_object_foreach_member(parameters, show_named, filter);
    }
    vm_filter_error(filter, error);
}

bool
api_hidden_vms_check_kept(ApiCall *call, const char *key, const char *before, const char *after,
                          GError **error)
{
    g_autoptr(VmFilter) filter = api_vm_filter(call);
    g_auto(GStrv) old = q_split_list(before != nullptr ? before : "");
    g_auto(GStrv) new = q_split_list(after != nullptr ? after : "");

    for (char **item = old; filter != nullptr && *item != nullptr; item++) {
        if (vm_filter_find(filter, "vmid", *item) != 0
            && !g_strv_contains((const char *const *)new, *item)) {
            return q_set_error(error, Q_ERROR_DENIED,
                               "Permission check failed (/vms, VM.Audit): '%s' also lists a VM "
                               "that you have no permission to see, and the change would remove it",
                               key);
        }
    }
    return true;
}
