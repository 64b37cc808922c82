#include <string.h>
#include "api/ha/methods.h"
#include "api/ha/insight.h"
#include "api/ha/ha_priv.h"
#include "api/hidden_vms.h"
#include "api/preflight/preflight.h"
#include "cfs/client/cluster_version.h"
#include "ha/core/rules/rules.h"

static const char *const boolean_keys[] = { "strict", "disable", NULL };
static const char *const optional_keys[] = { "comment", "disable", "strict", "scope", NULL };
static const char *const optional_node_keys[] = { "comment", "disable",  "strict",
                                                  "scope",   "affinity", NULL };

typedef struct {
    char *rule;
    char *type;
    char *resource;
    char *resources;
    char *nodes;
    char *affinity;
    char *scope;
    char *comment;
    bool strict;
    bool disable;
    char **delete;
    char *digest;
    bool dry_run;
} RuleArgs;

#define PARAM_RULE                                                                                 \
    API_PARAM(RuleArgs, rule, API_STRING, .doc = "Name of the rule.", .format = "pve-configid")
#define PARAM_TYPE(...)                                                                            \
    API_PARAM(RuleArgs, type, API_ENUM, API_VALUES("node-affinity", "resource-affinity"),          \
              .doc = "Rule type.", __VA_ARGS__)
#define PARAM_DRY_RUN                                                                              \
    API_PARAM(RuleArgs, dry_run, API_BOOLEAN, API_NAME("dry-run"), .optional = true, .def = "0",   \
              .doc = "Change nothing; show the migrations that the rule would cause.")
#define PARAMS_SETTINGS                                                                            \
    API_PARAM(RuleArgs, resources, API_STRING, .optional = true,                                   \
              .format = "pve-ha-resource-id-list", .doc = "HA resources, separated by commas."),   \
        API_PARAM(RuleArgs, nodes, API_STRING, .optional = true, .format = "pve-ha-node-list",     \
                  .doc = "Node affinity: NODE[:PRIORITY], separated by commas. Nodes to avoid "    \
                         "have no priority."),                                                     \
        API_PARAM(RuleArgs, strict, API_BOOLEAN, .optional = true, .def = "0",                     \
                  .doc = "Node affinity: never run the resources on other nodes, or on avoided "   \
                         "ones. Keep separate: "                                                   \
                         "never run them on the same node; here the default is 1."),               \
        API_PARAM(RuleArgs, scope, API_ENUM, .optional = true, .def = "node",                      \
                  API_VALUES("node", "domain"),                                                    \
                  .doc = "Keep separate: with domain, the resources also prefer different "        \
                         "failure domains."),                                                      \
        API_PARAM(                                                                                 \
            RuleArgs, affinity, API_ENUM, .optional = true, API_VALUES("positive", "negative"),    \
            .doc = "Node affinity: run on the nodes (positive, the default) or avoid them "        \
                   "(negative). "                                                                  \
                   "Resource affinity: keep together (positive) or keep separate (negative)."),    \
        API_PARAM(RuleArgs, comment, API_STRING, .optional = true, .max_length = 4096,             \
                  .doc = "Free-form description."),                                                \
        API_PARAM(RuleArgs, disable, API_BOOLEAN, .optional = true,                                \
                  .doc = "Keep the rule, but do not apply it.")

static const ApiColumn rule_columns[] = {
    { "rule", API_STRING, .doc = "Name of the rule." },
    { "type", API_STRING, .doc = "Rule type." },
    { "resources", API_STRING, .optional = true, .doc = "HA resources." },
    { "nodes", API_STRING, .optional = true, .doc = "Nodes with priorities." },
    { "strict", API_BOOLEAN, .optional = true,
      .doc = "The resources never run on other nodes. Keep separate: never on the same node, "
             "unless this is 0." },
    { "scope", API_STRING, .optional = true, .doc = "Keep separate: node or domain." },
    { "affinity", API_STRING, .optional = true,
      .doc = "Run on the nodes or keep together (positive); avoid the nodes or keep separate "
             "(negative)." },
    { "disable", API_BOOLEAN, .optional = true, .doc = "The rule is disabled." },
    { "comment", API_STRING, .optional = true, .doc = "Free-form description." },
    { "order", API_INTEGER, .optional = true, .doc = "In the list: position in the file, from 1." },
    { "errors", API_ANY, .optional = true, .doc = "Why the rule cannot be applied." },
    { "digest", API_STRING, .optional = true, .doc = "SHA-1 of the file." },
    { 0 },
};

static QSection *
find_rule(const HaSections *rules, const char *id, GError **error)
{
    QSection *section = q_section_config_find(rules->config, id);

    if (section == NULL) {
        q_set_error(error, Q_ERROR_NOT_FOUND, "no such ha rule '%s'; see ha-manager rules list",
                    id);
    }
    return section;
}

static JsonObject *
rule_json(const QSection *section, const char *digest)
{
    JsonObject *row = ha_section_json(section, NULL, boolean_keys);

    json_object_set_string_member(row, "rule", q_section_id(section));
    json_object_set_string_member(row, "type", q_section_type(section));
    json_object_set_string_member(row, "digest", digest);
    return row;
}

/* ------------------------------------------------------------------ checking */

/* What of the whole set cannot hold. */
static GPtrArray *
problems_of(const HaSections *rules, const GPtrArray *nodes)
{
    g_autofree char *text = q_section_config_text(rules->config);
    g_autoptr(GPtrArray) parsed = ha_rules_parse(text, NULL);

    return ha_rules_check(parsed, nodes);
}

static bool
check_nodes(ApiCall *call, CfsClient *cfs, const HaRule *rule, GError **error)
{
    g_autoptr(GPtrArray) known = ha_cluster_nodes(cfs, NULL, error);
    GHashTableIter iter;
    gpointer name;

    if (known == NULL) {
        return false;
    }
    if (rule->nodes == NULL) {
        return true;
    }
    g_hash_table_iter_init(&iter, rule->nodes);
    while (g_hash_table_iter_next(&iter, &name, NULL)) {
        if (!g_ptr_array_find_with_equal_func(known, name, g_str_equal, NULL)) {
            return api_blame(error, "nodes", "no such cluster node '%s'", (char *)name);
        }
    }
    return true;
}

/* @kept: the list of those that need not be HA resources */
static bool
check_resources(CfsClient *cfs, const HaRule *rule, const char *kept, GError **error)
{
    g_autofree char *full = ha_full_sids(kept, NULL);
    g_auto(GStrv) kept_sids = q_split_list(full != NULL ? full : "");
    g_autoptr(HaSections) resources = ha_sections_read(cfs, HA_RESOURCES_FILE, error);

    if (resources == NULL) {
        return false;
    }
    for (guint i = 0; i < rule->resources->len; i++) {
        const char *sid = rule->resources->pdata[i];

        if (g_strv_contains((const char *const *)kept_sids, sid)) {
            continue;
        }
        if (strchr(sid, ':') == NULL || ha_find_resource(resources, sid, NULL) == NULL) {
            return api_blame(error, "resources",
                             "'%s' is not managed by HA; first: ha-manager add %s", sid, sid);
        }
    }
    return true;
}

/* The rule alone, and with the others. A new conflict always includes the rule that was changed.
 * @previous: its resources before the change; deleted ones may stay */
static bool
check_rule(ApiCall *call, CfsClient *cfs, const HaSections *rules, const QSection *section,
           const char *previous, GError **error)
{
    g_autoptr(GError) cause = NULL;
    HaRule *rule = ha_rule_parse(section, &cause);

    if (rule == NULL) {
        return api_blame(error, "rule", "%s", cause->message);
    }
    bool ok =
        check_nodes(call, cfs, rule, error)
        && (!rule->avoids || !api_given(call, "affinity")
            || cluster_version_require(cfs, HA_RULE_AVOID_SINCE, "a rule that avoids nodes", error))
        && check_resources(cfs, rule, previous, error);
    ha_rule_free(rule);
    g_autoptr(GPtrArray) nodes = ok ? ha_cluster_nodes(cfs, NULL, error) : NULL;
    if (nodes == NULL) {
        return false;
    }
    g_autoptr(GPtrArray) problems = problems_of(rules, nodes);
    for (guint i = 0; i < problems->len; i++) {
        const HaRuleProblem *problem = problems->pdata[i];

        if (strcmp(problem->id, q_section_id(section)) == 0) {
            return api_blame(error, "resources", "%s", problem->text);
        }
    }
    return true;
}

char *
ha_full_sids(const char *list, GError **error)
{
    g_auto(GStrv) parts = q_split_list(list);
    g_autoptr(GString) out = g_string_new(NULL);
    g_autoptr(GHashTable) named = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL);

    for (int i = 0; parts[i] != NULL; i++) {
        g_autofree char *sid = ha_sid_parse(parts[i], NULL, NULL);
        if (sid == NULL) {
            api_blame(error, "resources", "'%s' is not an HA resource ID", parts[i]);
            return NULL;
        }
        if (g_hash_table_add(named, g_strdup(sid))) {
            g_string_append_printf(out, "%s%s", out->len > 0 ? "," : "", sid);
        }
    }
    if (out->len == 0) {
        api_blame(error, "resources", "lists no resource");
        return NULL;
    }
    return g_string_free(g_steal_pointer(&out), FALSE);
}

/* Of resource rules, only keep-separate has these options. A rule that becomes keep-together loses
 * them. */
static bool
apply_separation(ApiCall *call, QSection *section, GError **error)
{
    static const char *const keys[] = { "scope", "strict" };
    bool is_together = strcmp(q_section_get(section, "affinity", ""), "positive") == 0;

    for (size_t i = 0; is_together && i < G_N_ELEMENTS(keys); i++) {
        if (api_given(call, keys[i])) {
            return api_blame(error, keys[i], "not an option of a rule with affinity 'positive'");
        }
        q_section_set(section, keys[i], NULL);
    }
    return true;
}

static bool
apply_settings(ApiCall *call, const RuleArgs *args, QSection *section, GError **error)
{
    if (api_given(call, "resources")) {
        g_autofree char *sids = ha_full_sids(args->resources, error);
        if (sids == NULL) {
            return false;
        }
        q_section_set(section, "resources", sids);
    }
    if (args->comment != NULL && strchr(args->comment, '\n') != NULL) {
        return api_blame(error, "comment", "must be one line");
    }
    bool of_nodes = strcmp(q_section_type(section), "node-affinity") == 0;
    const char *foreign = of_nodes ? "scope" : "nodes";
    if (api_given(call, foreign)) {
        return api_blame(error, foreign, "not an option of a rule of type '%s'",
                         q_section_type(section));
    }
    if (api_given(call, "nodes")) {
        g_autofree char *nodes = g_strstrip(g_strdup(args->nodes));
        q_section_set(section, "nodes", nodes);
    }
    ha_set_given(call, section, "affinity comment strict scope");
    if (api_given(call, "disable")) {
        /* Presence alone switches a rule off, so "on" is the key's absence. */
        q_section_set(section, "disable", args->disable ? "1" : NULL);
    }
    return of_nodes || apply_separation(call, section, error);
}

/* ------------------------------------------------------------------ list and read */

static const ApiParam list_params[] = {
    PARAM_TYPE(.optional = true),
    API_PARAM(RuleArgs, resource, API_STRING, .optional = true,
              .doc = "Only rules that contain this resource."),
    { 0 },
};

static bool
is_asked_for(const RuleArgs *args, const QSection *section)
{
    g_auto(GStrv) sids = q_split_list(q_section_get(section, "resources", ""));
    g_autofree char *full =
        args->resource != NULL ? ha_sid_parse(args->resource, NULL, NULL) : NULL;

    return (args->type == NULL || strcmp(args->type, q_section_type(section)) == 0)
           && (args->resource == NULL
               || (full != NULL && g_strv_contains((const char *const *)sids, full)));
}

static void
add_errors(JsonObject *row, const GPtrArray *problems)
{
    JsonArray *texts = json_array_new();

    for (guint i = 0; i < problems->len; i++) {
        const HaRuleProblem *problem = problems->pdata[i];

        if (strcmp(problem->id, json_object_get_string_member(row, "rule")) == 0) {
            json_array_add_string_element(texts, problem->text);
        }
    }
    if (json_array_get_length(texts) == 0) {
        json_array_unref(texts);
        return;
    }
    JsonObject *errors = json_object_new();
    json_object_set_array_member(errors, "resources", texts);
    json_object_set_object_member(row, "errors", errors);
}

static JsonNode *
list_run(ApiCall *call, const void *data, GError **error)
{
    const RuleArgs *args = data;
    CfsClient *cfs = api_cfs(call, error);
    g_autoptr(HaSections) rules = cfs != NULL ? ha_sections_read(cfs, HA_RULES_FILE, error) : NULL;
    g_autoptr(GPtrArray) nodes = rules != NULL ? ha_cluster_nodes(cfs, NULL, error) : NULL;

    if (nodes == NULL) {
        return NULL;
    }
    ha_sections_warn(call, rules);
    g_autoptr(GPtrArray) problems = problems_of(rules, nodes);
    GPtrArray *sections = q_section_config_sections(rules->config);
    JsonArray *rows = json_array_new();
    for (guint i = 0; i < sections->len; i++) {
        if (is_asked_for(args, sections->pdata[i])) {
            JsonObject *row = rule_json(sections->pdata[i], rules->digest);
            json_object_set_int_member(row, "order", i + 1);
            add_errors(row, problems);
            json_array_add_object_element(rows, row);
        }
    }
    return q_json_node_array(rows);
}

const ApiMethod api_ha_rules = {
    .verb = API_GET,
    .path = "/cluster/ha/rules",
    .name = "ha_rules",
    .doc = "List rules and their conflicts.",
    .params = list_params,
    .returns = API_ROWS,
    .columns = rule_columns,
    .access = MAY_LOOK,
    .run = list_run,
};

static const ApiParam read_params[] = { PARAM_RULE, { 0 } };

static JsonNode *
read_run(ApiCall *call, const void *data, GError **error)
{
    const RuleArgs *args = data;
    CfsClient *cfs = api_cfs(call, error);
    g_autoptr(HaSections) rules = cfs != NULL ? ha_sections_read(cfs, HA_RULES_FILE, error) : NULL;
    QSection *section = rules != NULL ? find_rule(rules, args->rule, error) : NULL;

    return section != NULL ? q_json_node_object(rule_json(section, rules->digest)) : NULL;
}

const ApiMethod api_ha_rule_read = {
    .verb = API_GET,
    .path = "/cluster/ha/rules/{rule}",
    .name = "ha_rule_read",
    .doc = "Show one rule.",
    .params = read_params,
    .returns = API_OBJECT,
    .columns = rule_columns,
    .access = MAY_LOOK,
    .run = read_run,
};

/* ------------------------------------------------------------------ changing */

static const ApiParam create_params[] = {
    PARAM_TYPE(.optional = false),
    API_PARAM(RuleArgs, rule, API_STRING, .doc = "Name of the rule.", .format = "pve-configid"),
    PARAMS_SETTINGS,
    PARAM_DRY_RUN,
    { 0 },
};

static bool
check_needed(ApiCall *call, const RuleArgs *args, GError **error)
{
    bool of_nodes = strcmp(args->type, "node-affinity") == 0;
    const char *other = of_nodes ? "nodes" : "affinity";
    bool ok = true;

    if (!api_given(call, "resources")) {
        ok = api_blame(error, "resources", "property is missing and it is not optional");
    }
    if (!api_given(call, other)) {
        ok = api_blame(error, other, "property is missing and it is not optional");
    }
    return ok;
}

static JsonNode *
write_or_preview(ApiCall *call, const HaSections *rules, CfsClient *cfs, bool dry_run,
                 GError **error)
{
    g_autofree char *text = q_section_config_text(rules->config);
    g_autoptr(JsonObject) files = q_json_with_string(HA_RULES_FILE, text);
    PreflightRequest request = { PREFLIGHT_CHANGE, .files = files };

    if (dry_run) {
        JsonNode *preview = ha_preview_rules(text, error);

        if (preview != NULL) {
            api_preflight_dry_run(call, &request, json_node_get_object(preview));
        }
        return preview;
    }
    api_preflight(call, &request);
    ha_warn_admission_of_rules(call, text);
    return ha_sections_write(rules, cfs, error) ? q_json_node_null() : NULL;
}

static JsonNode *
create_run(ApiCall *call, const void *data, GError **error)
{
    const RuleArgs *args = data;
    CfsClient *cfs = check_needed(call, args, error) ? api_cfs(call, error) : NULL;
    g_autoptr(HaSections) rules = cfs != NULL ? ha_sections_read(cfs, HA_RULES_FILE, error) : NULL;

    if (rules == NULL) {
        return NULL;
    }
    if (q_section_config_find(rules->config, args->rule) != NULL) {
        q_set_error(error, Q_ERROR_EXISTS, "HA rule '%s' already defined", args->rule);
        return NULL;
    }
    QSection *section = q_section_config_add(rules->config, args->type, args->rule, error);
    if (section == NULL || !apply_settings(call, args, section, error)
        || !check_rule(call, cfs, rules, section, "", error)) {
        return NULL;
    }
    return write_or_preview(call, rules, cfs, args->dry_run, error);
}

const ApiMethod api_ha_rule_create = {
    .verb = API_POST,
    .path = "/cluster/ha/rules",
    .name = "ha_rule_create",
    .doc = "Create a rule.",
    .params = create_params,
    .returns = API_ANY,
    .access = MAY_ACT,
    .as_root = true,
    .needs_quorum = true,
    .again = true,
    .run = create_run,
};

static const ApiParam update_params[] = {
    PARAM_RULE,
    PARAM_TYPE(.optional = false),
    PARAMS_SETTINGS,
    API_PARAM(RuleArgs, delete, API_LIST, .optional = true, .max_length = 4096,
              .format = "pve-configid-list", .doc = "Options to reset to their defaults."),
    API_PARAM(RuleArgs, digest, API_DIGEST, .optional = true, .max_length = 64,
              .doc = "Refuse the change if the file has a different SHA-1 digest."),
    PARAM_DRY_RUN,
    { 0 },
};

static JsonNode *
update_run(ApiCall *call, const void *data, GError **error)
{
    const RuleArgs *args = data;
    CfsClient *cfs = api_cfs(call, error);
    g_autoptr(HaSections) rules = cfs != NULL ? ha_sections_read(cfs, HA_RULES_FILE, error) : NULL;
    QSection *section = rules != NULL ? find_rule(rules, args->rule, error) : NULL;

    if (section == NULL || !ha_sections_check_digest(rules, args->digest, error)) {
        return NULL;
    }
    if (strcmp(args->type, q_section_type(section)) != 0) {
        api_blame(error, "type", "rule '%s' is of type '%s'", args->rule, q_section_type(section));
        return NULL;
    }
    g_autofree char *previous = g_strdup(q_section_get(section, "resources", ""));
    bool of_nodes = strcmp(args->type, "node-affinity") == 0;
    if (!ha_delete_keys(call, section, args->delete, of_nodes ? optional_node_keys : optional_keys,
                        error)
        || !apply_settings(call, args, section, error)
        || !api_hidden_vms_check_kept(call, "resources", previous,
                                      q_section_get(section, "resources", NULL), error)
        || !check_rule(call, cfs, rules, section, previous, error)) {
        return NULL;
    }
    return write_or_preview(call, rules, cfs, args->dry_run, error);
}

const ApiMethod api_ha_rule_update = {
    .verb = API_PUT,
    .path = "/cluster/ha/rules/{rule}",
    .name = "ha_rule_update",
    .doc = "Change a rule.",
    .params = update_params,
    .returns = API_ANY,
    .access = MAY_ACT,
    .as_root = true,
    .needs_quorum = true,
    .again = true,
    .run = update_run,
};

static const ApiParam delete_params[] = { PARAM_RULE, { 0 } };

static JsonNode *
delete_run(ApiCall *call, const void *data, GError **error)
{
    const RuleArgs *args = data;
    CfsClient *cfs = api_cfs(call, error);
    g_autoptr(HaSections) rules = cfs != NULL ? ha_sections_read(cfs, HA_RULES_FILE, error) : NULL;

    if (rules == NULL || find_rule(rules, args->rule, error) == NULL) {
        return NULL;
    }
    q_section_config_remove(rules->config, args->rule);
    return ha_sections_write(rules, cfs, error) ? q_json_node_null() : NULL;
}

const ApiMethod api_ha_rule_delete = {
    .verb = API_DELETE,
    .path = "/cluster/ha/rules/{rule}",
    .name = "ha_rule_delete",
    .doc = "Remove a rule.",
    .params = delete_params,
    .access = MAY_ACT,
    .as_root = true,
    .needs_quorum = true,
    .again = true,
    .run = delete_run,
};
