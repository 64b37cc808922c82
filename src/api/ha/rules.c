#include <string.h>
#include "api/ha/methods.h"
#include "api/ha/insight.h"
#include "api/ha/ha_priv.h"
#include "api/hidden_vms.h"
#include "api/preflight/preflight.h"
#include "base/json_write.h"
#include "cfs/client/cluster_version.h"
#include "ha/core/rules/rules.h"

#define RULES "/cluster/ha/rules"

typedef struct {
    char *rule, *type, *resource, *digest;
    char *resources, *nodes, *affinity, *scope, *comment;
    bool strict, disable, dry_run;
    char **delete;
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

/* ------------------------------------------------------------------ checking */

/* What of the whole set cannot hold. */
static GPtrArray *
problems_of(const QSectionConfig *rules, const GPtrArray *nodes)
{
    g_autofree char *text = q_section_config_text(rules);
    g_autoptr(GPtrArray) parsed = ha_rules_parse(text, NULL);

    return ha_rules_check(parsed, nodes);
}

static bool
check_nodes(CfsClient *cfs, const HaRule *rule, GError **error)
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
check_rule(const ApiSection *s, const char *previous, GError **error)
{
    g_autoptr(GError) cause = NULL;
    CfsClient *cfs = s->cfs;
    HaRule *rule = ha_rule_parse(s->section, &cause);

    if (rule == NULL) {
        return api_blame(error, "rule", "%s", cause->message);
    }
    bool ok =
        check_nodes(cfs, rule, error)
        && (!rule->avoids || !api_given(s->call, "affinity")
            || cluster_version_require(cfs, HA_RULE_AVOID_SINCE, "a rule that avoids nodes", error))
        && check_resources(cfs, rule, previous, error);
    ha_rule_free(rule);
    g_autoptr(GPtrArray) nodes = ok ? ha_cluster_nodes(cfs, NULL, error) : NULL;
    if (nodes == NULL) {
        return false;
    }
    g_autoptr(GPtrArray) problems = problems_of(s->config, nodes);
    for (guint i = 0; i < problems->len; i++) {
        const HaRuleProblem *problem = problems->pdata[i];

        if (strcmp(problem->id, s->id) == 0) {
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

/* ------------------------------------------------------------------ list and read */

static JsonObject *
rule_json(const ApiSection *s)
{
    const RuleArgs *args = s->args;
    g_auto(GStrv) sids = q_split_list(q_section_get(s->section, "resources", ""));
    g_autofree char *full =
        args->resource != NULL ? ha_sid_parse(args->resource, NULL, NULL) : NULL;

    if (args->resource != NULL
        && (full == NULL || !g_strv_contains((const char *const *)sids, full))) {
        return NULL;
    }
    JsonObject *row = api_section_json(s);
    q_json_set_nonzero(row, "order", s->place);
    return row;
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

static void
check_lines(const QSection *section, GPtrArray *warnings)
{
    g_autoptr(GError) error = NULL;

    ha_rule_free(ha_rule_parse(section, &error));
    if (error != NULL) {
        g_ptr_array_add(warnings, g_strdup_printf("%s; the rule is ignored", error->message));
    }
    q_section_check_keys(section, "resources nodes affinity scope comment", "disable strict",
                         warnings);
}

static bool
finish_list(const ApiSection *s, JsonArray *rows, GError **error)
{
    g_autoptr(GPtrArray) nodes = ha_cluster_nodes(s->cfs, NULL, error);

    if (nodes == NULL) {
        return false;
    }
    api_section_warn(s, check_lines);
    g_autoptr(GPtrArray) problems = problems_of(s->config, nodes);
    for (guint i = 0; i < json_array_get_length(rows); i++) {
        add_errors(json_array_get_object_element(rows, i), problems);
    }
    return true;
}

/* ------------------------------------------------------------------ changing */

static bool
is_of_nodes(const ApiSection *s)
{
    return g_strcmp0(s->type, "node-affinity") == 0;
}

static bool
begin(ApiSection *s, GError **error)
{
    return api_section_require(s, is_of_nodes(s) ? "resources nodes" : "resources affinity", error);
}

static bool
apply_settings(ApiSection *s, GError **error)
{
    const char *foreign = is_of_nodes(s) ? "scope" : "nodes";
    const char *deletable =
        is_of_nodes(s) ? "comment disable strict scope affinity" : "comment disable strict scope";

    if (api_given(s->call, "resources")) {
        char *sids = ha_full_sids(api_section_value(s, "resources"), error);
        if (sids == NULL) {
            return false;
        }
        api_section_replace_value(s, "resources", sids);
    }
    if (!api_section_apply(s, deletable, error)) {
        return false;
    }
    if (api_given(s->call, foreign)) {
        return api_blame(error, foreign, "not an option of a rule of type '%s'", s->type);
    }
    return is_of_nodes(s) || apply_separation(s->call, s->section, error);
}

static bool
write_or_preview(ApiSection *s, GError **error)
{
    g_autofree char *text = q_section_config_text(s->config);
    g_autoptr(JsonObject) files = q_json_with_string(HA_RULES_FILE, text);
    PreflightRequest request = { PREFLIGHT_CHANGE, .files = files };

    if (((const RuleArgs *)s->args)->dry_run) {
        s->response = ha_preview_rules(text, error);
        if (s->response != NULL) {
            api_preflight_dry_run(s->call, &request, json_node_get_object(s->response));
        }
        return s->response != NULL;
    }
    api_preflight(s->call, &request);
    ha_warn_admission_of_rules(s->call, text);
    return api_section_commit(s, error);
}

static bool
change_rule(ApiSection *s, GError **error)
{
    if (!s->is_new && strcmp(s->type, q_section_type(s->section)) != 0) {
        return api_blame(error, "type", "rule '%s' is of type '%s'", s->id,
                         q_section_type(s->section));
    }
    g_autofree char *previous =
        g_strdup(s->is_new ? "" : q_section_get(s->section, "resources", ""));
    return apply_settings(s, error)
           && api_hidden_vms_check_kept(s->call, "resources", previous,
                                        q_section_get(s->section, "resources", NULL), error)
           && check_rule(s, previous, error) && write_or_preview(s, error);
}

/* ------------------------------------------------------------------ the rows */

static const ApiParam list_params[] = {
    PARAM_TYPE(.optional = true),
    API_PARAM(RuleArgs, resource, API_STRING, .optional = true,
              .doc = "Only rules that contain this resource."),
    { 0 },
};
static const ApiParam id_params[] = { PARAM_RULE, { 0 } };
static const ApiParam create_params[] = {
    PARAM_TYPE(.optional = false), PARAM_RULE, PARAMS_SETTINGS, PARAM_DRY_RUN, { 0 },
};
static const ApiParam update_params[] = {
    PARAM_RULE,      PARAM_TYPE(.optional = false),
    PARAMS_SETTINGS, HA_PARAMS_EDIT(RuleArgs),
    PARAM_DRY_RUN,   { 0 },
};

const ApiSectionFile api_ha_rules = {
    API_SECTION_LIST(RULES, .params = list_params, .columns = rule_columns, .access = MAY_LOOK,
                     .doc = "List rules and their conflicts."),
    API_SECTION_READ(RULES "/{rule}", .params = id_params, .columns = rule_columns,
                     .access = MAY_LOOK, .doc = "Show one rule."),
    API_SECTION_CREATE(RULES, .params = create_params, .returns = API_ANY, .access = MAY_ACT,
                       .doc = "Create a rule."),
    API_SECTION_UPDATE(RULES "/{rule}", .params = update_params, .returns = API_ANY,
                       .access = MAY_ACT, .doc = "Change a rule."),
    API_SECTION_DELETE(RULES "/{rule}", .params = id_params, .access = MAY_ACT,
                       .doc = "Remove a rule."),
    .path = HA_RULES_FILE,
    .id = "rule",
    .keys = "resources nodes affinity comment strict scope disable",
    .stripped = "nodes",
    .flags = "disable", /* its presence alone switches a rule off */
    .missing = "no such ha rule '%s'; see ha-manager rules list",
    .exists = "HA rule '%s' already defined",
    .invalid_is_on = true,
    .begin = begin,
    .to_json = rule_json,
    .finish_list = finish_list,
    .change = change_rule,
};
