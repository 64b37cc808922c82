#include <string.h>
#include "api/ha/methods.h"
#include "api/ha/insight.h"
#include "api/ha/ha_priv.h"
#include "api/hidden_vms.h"
#include "api/inherit.h"
#include "cfs/client/queries.h"
#include "guest/core/restore_lock.h"
#include "guest/device/agent.h"
#include "guest/volume/disks.h"
#include "ha/core/model/env.h"
#include "ha/core/model/order.h"
#include "ha/core/model/probe.h"
#include "ha/core/model/resource.h"
#include "ha/core/model/status_groups.h"
#include "replication/replica/own_disks.h"
#include "cfs/client/cluster_version.h"

#define RESOURCES "/cluster/ha/resources"
#define CANNOT_DELETE "cannot delete service '%s': " /* clients match on it */

static const ApiSplice option_splice = { .keys = ha_resource_options };

typedef struct {
    char *sid, *type, *digest;
    GHashTable *options;
    char **delete;
    bool purge;
} ResourceArgs;

#define PARAM_SID                                                                                  \
    API_PARAM(ResourceArgs, sid, API_STRING, .doc = "HA resource ID: vm:VMID, or just the VMID.",  \
              .format = "pve-ha-resource-or-vm-id")
#define PARAMS_SETTINGS API_PARAM(ResourceArgs, options, API_SPLICE, .splice = &option_splice)

/* The section's ID is the VMID. Returns: (transfer full) */
static char *
sid_of(const ApiSection *s)
{
    return g_strdup_printf("%s:%s", s->type, s->id);
}

static JsonObject *
resource_json(const ApiSection *s)
{
    JsonObject *row = api_section_json(s);
    g_autofree char *sid =
        g_strdup_printf("%s:%s", q_section_type(s->section), q_section_id(s->section));

    json_object_set_string_member(row, "sid", sid);
    if (!json_object_has_member(row, "state")) {
        json_object_set_string_member(row, "state", "started");
    }
    return row;
}

static bool
apply_settings(ApiSection *s, GError **error)
{
    if (g_strcmp0(api_section_value(s, "state"), "enabled") == 0) {
        api_section_replace_value(s, "state", g_strdup("started"));
    }
    /* A default is stored only if every node knows the key. */
    for (const QKey *option = ha_resource_options; option->name != NULL; option++) {
        if (option->since != 0 && option->standard != NULL
            && g_strcmp0(api_section_value(s, option->name), option->standard) == 0
            && !cluster_version_at_least(s->cfs, option->since)) {
            api_section_replace_value(s, option->name, g_strdup(""));
        }
    }
    return api_section_apply(s, NULL, error);
}

static bool
check_group(CfsClient *cfs, const ResourceArgs *args, GError **error)
{
    const char *group = g_hash_table_lookup(args->options, "group");

    if (group == NULL) {
        return true;
    }
    g_autoptr(HaSections) groups = ha_sections_read(cfs, "ha/groups.cfg", error);
    if (groups == NULL) {
        return false;
    }
    g_autofree char *rule = g_strdup_printf("ha-group-%s", group);
    g_autoptr(HaSections) rules = ha_sections_read(cfs, HA_RULES_FILE, NULL);
    if (rules != NULL && q_section_config_find(rules->config, rule) != NULL) {
        return api_blame(error, "group",
                         "group '%s' has become a rule; add the resource to it: ha-manager rules "
                         "set node-affinity %s --resources …",
                         group, rule);
    }
    return q_section_config_find(groups->config, group) != NULL
           || api_blame(error, "group",
                        "group '%s' does not exist; use a rule: ha-manager rules add node-affinity",
                        group);
}

static HaConfig *
depends_of(const QSection *section)
{
    HaConfig *config = g_new0(HaConfig, 1);

    config->sid = g_strdup_printf("%s:%s", q_section_type(section), q_section_id(section));
    config->depends = q_split_list(q_section_get(section, "depends", ""));
    return config;
}

/* Returns: (transfer full): sid to HaConfig, with only the dependencies */
static GHashTable *
all_depends(const QSectionConfig *resources)
{
    GHashTable *configs =
        g_hash_table_new_full(g_str_hash, g_str_equal, NULL, (GDestroyNotify)ha_config_free);
    GPtrArray *sections = q_section_config_sections(resources);

    for (guint i = 0; i < sections->len; i++) {
        HaConfig *config = depends_of(sections->pdata[i]);
        g_hash_table_replace(configs, config->sid, config);
    }
    return configs;
}

/* What it depends on is under HA too, and does not wait for it in turn. */
static bool
check_depends(ApiSection *s, const char *sid, GError **error)
{
    if (api_section_value(s, "depends") == NULL) {
        return true;
    }
    g_auto(GStrv) depends = q_split_list(api_section_value(s, "depends"));
    g_autoptr(GHashTable) configs = all_depends(s->config);
    g_autoptr(GError) cause = NULL;

    for (int i = 0; depends[i] != NULL; i++) {
        g_autofree char *full = ha_sid_parse(depends[i], NULL, error);
        if (full == NULL) {
            return false;
        }
        g_free(depends[i]);
        depends[i] = g_steal_pointer(&full); /* "100" is written as "vm:100" */
        if (!g_hash_table_contains(configs, depends[i])) {
            return api_blame(error, "depends", "'%s' is not under HA", depends[i]);
        }
    }
    api_section_replace_value(s, "depends", g_strjoinv(",", depends));
    return ha_order_check_depends(configs, sid, depends, &cause)
           || api_blame(error, "depends", "%s", cause->message);
}

/* A resource that it depends on may be replaced at the same time, so only a cycle is refused. */
static bool
check_inherited_depends(const ApiSection *s, const char *sid, GError **error)
{
    if (q_section_get(s->section, "depends", NULL) == NULL) {
        return true;
    }
    g_autoptr(GHashTable) configs = all_depends(s->config);
    const HaConfig *config = g_hash_table_lookup(configs, sid);
    g_autoptr(GError) cause = NULL;

    return ha_order_check_depends(configs, sid, config->depends, &cause)
           || api_blame(error, "depends",
                        "as the deleted resource had it: %s; give another value, or an empty one",
                        cause->message);
}

/* ------------------------------------------------------------------ list */

/* Text tables show the columns in this order, so the released one is kept. */
static gpointer
build_columns(gpointer unused)
{
    static const char leading[] = "state failback max_restart max_relocate";
    static const ApiColumn head[] = {
        { "sid", API_STRING, .doc = "HA resource ID." },
        { "type", API_STRING, .optional = true, .doc = "Resource type." },
    };
    static const ApiColumn digest = { "digest", API_STRING, .optional = true,
                                      .doc = "SHA-1 of the file." };
    GArray *columns = g_array_new(TRUE, FALSE, sizeof(ApiColumn));

    g_array_append_vals(columns, head, G_N_ELEMENTS(head));
    guint leading_end = columns->len;
    for (const QKey *option = ha_resource_options; option->name != NULL; option++) {
        ApiKind kind = option->kind == Q_KEY_BOOL  ? API_BOOLEAN
                       : option->kind == Q_KEY_INT ? API_INTEGER
                                                   : API_STRING;
        ApiColumn column = { option->name, kind, .optional = true, .doc = option->summary };
        guint at = q_is_word_of(leading, option->name) ? leading_end++ : columns->len;

        g_array_insert_val(columns, at, column);
    }
    g_array_append_val(columns, digest);
    return g_array_free(columns, FALSE);
}

static const ApiColumn *
resource_columns(void)
{
    static GOnce once = G_ONCE_INIT;

    return g_once(&once, build_columns, NULL);
}

static bool
finish_list(const ApiSection *s, JsonArray *rows, GError **error)
{
    ha_resources_warn(s->call, s->config);
    return true;
}

/* ------------------------------------------------------------------ create */

/* HA may have started the VM with a safe cache mode, which its configuration does not show. This
 * removes the option from each drive of @section that QEMU has opened with O_DIRECT. */
static void
omit_overridden_caches(ApiCall *call, const char *node, uint32_t vmid, GuestSection *section)
{
    Ops *ops = api_ops(call);
    g_autofree char *path = g_strdup_printf("/nodes/%s/qemu/%u/monitor", node, vmid);
    g_autoptr(JsonObject) parameters = q_json_with_string("command", "info block");
    g_autoptr(JsonNode) response =
        ops->host->call_node(ops->data, node, "POST", path, parameters, NULL);
    const char *text =
        response != NULL && JSON_NODE_HOLDS_VALUE(response) ? json_node_get_string(response) : NULL;
    g_autoptr(GRegex) direct =
        g_regex_new("^drive-(\\w+):.*\n(?: .*\n)*? +Cache mode: +\\w+, direct\r?$",
                    G_REGEX_MULTILINE | G_REGEX_RAW, G_REGEX_MATCH_NEWLINE_LF, NULL);
    g_autoptr(GRegex) option = g_regex_new(",cache=\\w+", G_REGEX_RAW, 0, NULL);
    g_autoptr(GMatchInfo) match = NULL;

    for (g_regex_match(direct, text != NULL ? text : "", 0, &match); g_match_info_matches(match);
         g_match_info_next(match, NULL)) {
        g_autofree char *key = g_match_info_fetch(match, 1);
        const char *drive = guest_get(section, key);

        if (drive != NULL) {
            g_autofree char *plain = g_regex_replace_literal(option, drive, -1, 0, "", 0, NULL);

            guest_set(section, key, plain);
        }
    }
}

/* A guest that runs already is only guarded later, as it is: what writes through a page cache to a
 * shared disk must not come so far (S30). */
static bool
disks_fit(ApiCall *call, CfsClient *cfs, const char *node, uint32_t vmid, GError **error)
{
    g_autoptr(GuestFile) file = guest_file_read(cfs, node, vmid, error);
    g_autoptr(StorageSet) storages = file != NULL ? storage_set_read(cfs, error) : NULL;
    g_autoptr(GError) cause = NULL;

    if (storages == NULL) {
        return false;
    }
    GuestSection *section = guest_config_main(file->config);
    if (g_strcmp0(guest_get(section, "lock"), GUEST_LOCK_REHEARSAL) == 0) {
        return api_blame(error, "sid", "VM %u is the temporary VM of a rehearsal", vmid);
    }
    if (guest_disks_fit_ha(cfs, storages, vmid, section, NULL)) {
        return true;
    }
    omit_overridden_caches(call, node, vmid, section);
    return guest_disks_fit_ha(cfs, storages, vmid, section, &cause)
           || api_blame(error, "sid", "%s", cause->message);
}

static bool
is_ignored(const QSection *section)
{
    return strcmp(q_section_get(section, "state", "started"), "ignored") == 0;
}

/* HA takes over a VM that it has ignored, like one that is added. */
static bool
check_takeover(ApiCall *call, CfsClient *cfs, const char *sid, GError **error)
{
    g_autofree char *node = g_str_has_prefix(sid, "vm:") ? ha_guest_node(cfs, sid, NULL) : NULL;

    return node == NULL || disks_fit(call, cfs, node, ha_sid_vmid(sid), error);
}

/* Hardware is the guest's own matter; without that device such a probe finds it well for ever. */
static void
warn_of_deaf_probe(ApiCall *call, CfsClient *cfs, const ResourceArgs *args, const char *sid)
{
    const char *text = g_hash_table_lookup(args->options, "probe");
    g_autoptr(HaProbe) probe = text != NULL ? ha_probe_parse(text, NULL) : NULL;

    if (probe == NULL || (probe->type != HA_PROBE_PANIC && probe->type != HA_PROBE_AGENT)) {
        return;
    }
    g_autofree char *node = ha_guest_node(cfs, sid, NULL);
    g_autoptr(GuestFile) file =
        node != NULL ? guest_file_read(cfs, node, ha_sid_vmid(sid), NULL) : NULL;
    if (probe->type == HA_PROBE_AGENT) {
        if (file != NULL && !guest_agent_is_enabled(guest_config_main(file->config))) {
            api_warn(call,
                     "the probe has no effect while VM %u has no guest agent: run 'qm set %u "
                     "--agent 1', install qemu-guest-agent in the guest, and start the VM again",
                     file->vmid, file->vmid);
        }
        return;
    }
    const char *words = file != NULL ? guest_get(guest_config_main(file->config), "args") : NULL;
    if (words == NULL || strstr(words, "pvpanic") == NULL) {
        api_warn(call,
                 "%s has no panic device: add '-device pvpanic' to its args, and start it again",
                 sid);
    }
}

static bool
is_to_run(const QSection *section)
{
    HaRequest request;

    return ha_request_parse(q_section_get(section, "state", "started"), &request)
           && request == HA_REQUEST_STARTED;
}

/* A8: HA's own start is an automatic one, so the VM's node records the user's consent first. If
 * that fails, HA waits and prints the command. */
static void
accept_replaced_disks(ApiCall *call, CfsClient *cfs, const char *sid)
{
    uint32_t vmid = ha_sid_vmid(sid);
    g_autofree char *node = g_str_has_prefix(sid, "vm:") && own_disks_are_tracked(cfs, vmid)
                                ? ha_guest_node(cfs, sid, NULL)
                                : NULL;
    g_autoptr(GHashTable) online = node != NULL ? cfs_online_nodes(cfs) : NULL;

    if (online == NULL || !g_hash_table_contains(online, node)) {
        return;
    }
    Ops *ops = api_ops(call);
    g_autofree char *path = g_strdup_printf("/nodes/%s/accept-replaced-disks", node);
    g_autoptr(JsonObject) parameters = q_json_with_int("vmid", vmid);
    g_autoptr(JsonNode) response =
        ops->host->call_node(ops->data, node, "POST", path, parameters, NULL);
    const char *warning =
        response != NULL && JSON_NODE_HOLDS_VALUE(response) ? json_node_get_string(response) : NULL;
    if (warning != NULL && *warning != '\0') {
        api_warn(call, "%s", warning);
    }
}

static bool
prepare_start(ApiCall *call, CfsClient *cfs, const char *sid, GError **error)
{
    if (g_str_has_prefix(sid, "vm:") && !guest_ha_check_start(cfs, ha_sid_vmid(sid), error)) {
        return false;
    }
    accept_replaced_disks(call, cfs, sid);
    ha_warn_admission(call, sid);
    return true;
}

static bool
check_new_resource(const ApiSection *s, const char *sid, GError **error)
{
    const ResourceArgs *args = s->args;
    bool container = strcmp(s->type, "ct") == 0;
    g_autoptr(GError) cause = NULL;

    if (args->type != NULL && strcmp(args->type, s->type) != 0) {
        return api_blame(error, "type", "type '%s' does not match resource '%s'", args->type, sid);
    }
    g_autofree char *node = ha_guest_node(s->cfs, sid, &cause);
    if (node == NULL && g_error_matches(cause, Q_ERROR, Q_ERROR_NOT_FOUND)) {
        return api_blame(error, "sid", "%s %s does not exist; create it first",
                         container ? "container" : "guest", s->id);
    }
    if (node == NULL) {
        return q_propagate_error(error, &cause);
    }
    return container || disks_fit(s->call, s->cfs, node, ha_sid_vmid(sid), error);
}

static bool
begin(ApiSection *s, GError **error)
{
    g_autofree char *sid = ha_sid_parse(s->id, NULL, error);

    if (sid == NULL) {
        return false;
    }
    g_free(s->id);
    s->id = g_strdup(sid + strlen("vm:"));
    s->type = g_str_has_prefix(sid, "ct:") ? "ct" : "vm";
    return !s->is_new || (check_group(s->cfs, s->args, error) && check_new_resource(s, sid, error));
}

static bool
add_resource(ApiSection *s, GError **error)
{
    g_autofree char *sid = sid_of(s);
    g_auto(ApiInherited) inherited = { 0 };

    if (q_section_config_sections(s->config)->len >= HA_RESOURCES_MAX) {
        return q_set_error(error, Q_ERROR_FULL,
                           "the cluster has reached the limit of %d HA resources",
                           HA_RESOURCES_MAX);
    }
    if (!api_section_add(s, error) || !check_depends(s, sid, error)
        || !api_inherit(s->call, ha_sid_vmid(sid), s->config, s->section, &inherited, error)
        || !check_inherited_depends(s, sid, error) || !apply_settings(s, error)) {
        return false;
    }
    warn_of_deaf_probe(s->call, s->cfs, s->args, sid);
    if ((is_to_run(s->section) && !prepare_start(s->call, s->cfs, sid, error))
        || !api_section_commit(s, error)) {
        return false;
    }
    api_inherit_end(s->call, ha_sid_vmid(sid), s->section, &inherited);
    return true;
}

/* ------------------------------------------------------------------ update */

/* Who goes on with a service that is in error would go on where it failed: it has to be switched
 * off, looked at, and switched on again. */
static bool
check_error_state(CfsClient *cfs, const ResourceArgs *args, const char *sid, GError **error)
{
    g_autoptr(HaStatus) status = ha_status_read(cfs);
    const HaService *service = ha_status_service(status, sid);

    if (service == NULL || service->state != HA_STATE_ERROR
        || g_strcmp0(g_hash_table_lookup(args->options, "state"), "disabled") == 0) {
        return true;
    }
    return q_set_error(error, Q_ERROR_BUSY,
                       "service '%s' in error state, must be disabled and fixed first: ha-manager "
                       "set %s --state disabled. To try again at once: ha-manager recover %s",
                       sid, sid, sid);
}

static bool
change_resource(ApiSection *s, GError **error)
{
    g_autofree char *sid = sid_of(s);
    bool was_to_run = is_to_run(s->section), was_ignored = is_ignored(s->section);
    g_autofree char *depends = g_strdup(q_section_get(s->section, "depends", NULL));

    if (!check_group(s->cfs, s->args, error) || !check_error_state(s->cfs, s->args, sid, error)
        || !check_depends(s, sid, error) || !apply_settings(s, error)
        || !api_hidden_vms_check_kept(s->call, "depends", depends,
                                      q_section_get(s->section, "depends", NULL), error)) {
        return false;
    }
    if (was_ignored && is_to_run(s->section) && !check_takeover(s->call, s->cfs, sid, error)) {
        return false;
    }
    warn_of_deaf_probe(s->call, s->cfs, s->args, sid);
    if (!was_to_run && is_to_run(s->section) && !prepare_start(s->call, s->cfs, sid, error)) {
        return false;
    }
    return api_section_commit(s, error);
}

/* ------------------------------------------------------------------ delete */

static QSection *
find_resource(const ApiSection *s, GError **error)
{
    g_autofree char *sid = sid_of(s);
    QSection *section = ha_find_resource(&(HaSections){ .config = s->config }, sid, error);

    if (section == NULL && s->call->method->verb == API_DELETE) {
        q_prefix_error(error, CANNOT_DELETE, sid);
    }
    return section;
}

static bool
erase_resource(ApiSection *s, GError **error)
{
    g_autofree char *sid = sid_of(s);
    ApiCall *call = s->call;
    /* Terraform replaces a resource by deleting it, and does not send its rules again. */
    bool purge = api_given(call, "purge")
                     ? ((const ResourceArgs *)s->args)->purge
                     : call->caller == API_CALLER_COMMAND || call->caller == API_CALLER_CONSOLE;

    return (api_inherit_retain(call, ha_sid_vmid(sid), s->section, error)
            && ha_forget_resource(s->cfs, sid, purge, error))
           || q_prefix_error(error, CANNOT_DELETE, sid);
}

/* ------------------------------------------------------------------ the rows */

static const ApiParam list_params[] = {
    API_PARAM(ResourceArgs, type, API_ENUM, .optional = true, API_VALUES("ct", "vm"),
              .doc = "Only resources of this type."),
    { 0 },
};
static const ApiParam create_params[] = {
    PARAM_SID,
    API_PARAM(ResourceArgs, type, API_ENUM, .optional = true, API_VALUES("ct", "vm"),
              .doc = "Resource type."),
    PARAMS_SETTINGS,
    { 0 },
};
static const ApiParam delete_params[] = {
    PARAM_SID,
    API_PARAM(ResourceArgs, purge, API_BOOLEAN, .optional = true, .def = "1",
              .doc = "Also remove it from rules, and delete rules that become empty. For other "
                     "callers than ha-manager and the web console, the default is 0."),
    { 0 },
};
static const ApiParam read_params[] = { PARAM_SID, { 0 } };
static const ApiParam update_params[] = {
    PARAM_SID, PARAMS_SETTINGS, HA_PARAMS_EDIT(ResourceArgs), { 0 }
};

const ApiSectionFile api_ha_resources = {
    API_SECTION_LIST(RESOURCES, .params = list_params, .get_columns = resource_columns,
                     .access = MAY_LOOK, .doc = "List HA resources."),
    API_SECTION_READ(RESOURCES "/{sid}", .params = read_params, .get_columns = resource_columns,
                     .access = MAY_LOOK, .doc = "Show the configuration of an HA resource."),
    API_SECTION_CREATE(RESOURCES, .params = create_params, .access = MAY_ACT,
                       .doc = "Add a VM as an HA resource."),
    API_SECTION_UPDATE(RESOURCES "/{sid}", .params = update_params, .access = MAY_ACT,
                       .doc = "Change the configuration of an HA resource."),
    API_SECTION_DELETE(RESOURCES "/{sid}", .params = delete_params, .access = MAY_ACT,
                       .doc = "Remove an HA resource. The VM keeps running."),
    .path = HA_RESOURCES_FILE,
    .id = "sid",
    .exists = "resource ID '%2$s:%1$s' already defined",
    .invalid_is_on = true,
    .begin = begin,
    .find = find_resource,
    .to_json = resource_json,
    .finish_list = finish_list,
    .add = add_resource,
    .change = change_resource,
    .erase = erase_resource,
};
