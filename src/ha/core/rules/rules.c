#include "ha/core/rules/rules.h"
#include <stdlib.h>
#include <string.h>
#include "base/section_fault.h"
#include "base/section_lines.h"
#include "base/sorted.h"

/* Parses rules.cfg. rules_check.c finds conflicts, affinity.c compiles the rules. */

void
ha_rule_free(HaRule *rule)
{
    if (rule == NULL)
        return;
    g_free(rule->id);
    g_ptr_array_unref(rule->resources);
    g_clear_pointer(&rule->nodes, g_hash_table_unref);
    g_free(rule->comment);
    g_free(rule);
}

/* Returns: (transfer full): the sids of the list @text, sorted, each once */
static GPtrArray *
parse_resources(const char *text)
{
    g_autofree char **words = q_split_list(text);
    guint count = g_strv_length(words);
    GPtrArray *sids = g_ptr_array_new_full(count, g_free);

    for (char **sid = words; *sid != NULL; sid++) {
        if (strspn(*sid, "0123456789") == strlen(*sid)) { /* as commands take it, too */
            g_autofree char *vmid = *sid;
            *sid = g_strconcat("vm:", vmid, NULL);
        }
    }
    qsort(words, count, sizeof *words, q_strcmp_ptr);
    for (char **sid = words; *sid != NULL; sid++) {
        if (sids->len > 0 && g_str_equal(sids->pdata[sids->len - 1], *sid))
            g_free(*sid);
        else
            g_ptr_array_add(sids, *sid);
    }
    return sids;
}

/* @parsed: (nullable): text -> the nodes of an earlier rule. Most rules repeat a few lists. */
static bool
parse_nodes(HaRule *rule, const char *text, GHashTable *parsed, GError **error)
{
    GHashTable *known = parsed != NULL ? g_hash_table_lookup(parsed, text) : NULL;

    if (known != NULL) {
        rule->nodes = g_hash_table_ref(known);
        return true;
    }
    g_auto(GStrv) words = q_split_list(text);
    rule->nodes = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL);
    for (char **word = words; *word != NULL; word++) {
        char *colon = strchr(*word, ':');
        int64_t priority = 0;
        if (colon != NULL) {
            char *end;
            *colon = '\0';
            priority = g_ascii_strtoll(colon + 1, &end, 10);
            if (colon[1] == '\0' || *end != '\0' || priority < 0 || priority > 1000)
                return q_set_error(
                    error, Q_ERROR_INVALID,
                    "rule '%s': node '%s': priority '%s' is not a number from 0 to 1000", rule->id,
                    *word, colon + 1);
        }
        g_hash_table_insert(rule->nodes, g_strdup(*word), GINT_TO_POINTER((int)priority));
    }
    if (g_hash_table_size(rule->nodes) == 0)
        return q_set_error(error, Q_ERROR_INVALID, "rule '%s': no nodes", rule->id);
    if (parsed != NULL)
        g_hash_table_insert(parsed, (gpointer)text, rule->nodes);
    return true;
}

static bool
parse_affinity(const HaRule *rule, const char *affinity, bool *is_negative, GError **error)
{
    if (g_strcmp0(affinity, "positive") != 0 && g_strcmp0(affinity, "negative") != 0)
        return q_set_error(error, Q_ERROR_INVALID,
                           "rule '%s': affinity '%s': expected positive or negative", rule->id,
                           affinity != NULL ? affinity : "");
    *is_negative = g_str_equal(affinity, "negative");
    return true;
}

static gboolean
has_priority(gpointer node, gpointer priority, gpointer unused)
{
    return GPOINTER_TO_INT(priority) != 0;
}

static bool
parse_node_rule(HaRule *rule, const QSection *section, GHashTable *node_lists, GError **error)
{
    if (!parse_affinity(rule, q_section_get(section, "affinity", "positive"), &rule->avoids, error)
        || !parse_nodes(rule, q_section_get(section, "nodes", ""), node_lists, error))
        return false;
    return !rule->avoids || g_hash_table_find(rule->nodes, has_priority, nullptr) == nullptr
           || q_set_error(error, Q_ERROR_INVALID,
                          "rule '%s': a node to avoid cannot have a priority", rule->id);
}

/* In rules.cfg, a rule with an invalid scope still separates its resources by node. */
static bool
check_scope(const QSection *section, GError **error)
{
    const char *scope = q_section_get(section, "scope", "node");

    return g_str_equal(scope, "node") || g_str_equal(scope, "domain")
           || q_set_error(error, Q_ERROR_INVALID, "rule '%s': scope '%s': expected node or domain",
                          q_section_id(section), scope);
}

static bool
parse_resource_rule(HaRule *rule, const QSection *section, GError **error)
{
    if (!parse_affinity(rule, q_section_get(section, "affinity", NULL), &rule->negative, error))
        return false;
    rule->is_preference = rule->negative && !q_section_get_bool(section, "strict", true);
    rule->by_domain = rule->negative && g_str_equal(q_section_get(section, "scope", ""), "domain");
    return true;
}

char *
ha_rule_fault(const QSection *section)
{
    /* Proxmox VE has written `order` into the file. The API refuses the other type's keys. */
    static const QSectionKeys of_nodes = { "resources nodes affinity", "strict disable",
                                           "order digest scope" };
    static const QSectionKeys of_resources = { "resources affinity scope", "strict disable",
                                               "order digest" };
    bool is_node_rule = g_str_equal(q_section_type(section), "node-affinity");
    int line = is_node_rule ? q_section_doubted_line(section, "affinity") : 0;
    char *fault = q_section_fault(section, is_node_rule ? &of_nodes : &of_resources);

    return fault != nullptr || line == 0
               ? fault
               : g_strdup_printf("line %d: without 'affinity', the rule may mean its opposite",
                                 line);
}

static HaRule *
parse_rule(const QSection *section, GHashTable *node_lists, GError **error)
{
    const char *type = q_section_type(section), *id = q_section_id(section);
    bool node = g_str_equal(type, "node-affinity");

    if (!node && !g_str_equal(type, "resource-affinity")) {
        q_set_error(error, Q_ERROR_INVALID,
                    "rule '%s': type '%s': expected node-affinity or resource-affinity", id, type);
        return NULL;
    }
    g_autofree char *fault = ha_rule_fault(section);
    if (fault != nullptr) {
        q_set_error(error, Q_ERROR_INVALID, "rule '%s': %s", id, fault);
        return NULL;
    }
    HaRule *rule = g_new0(HaRule, 1);

    rule->type = node ? HA_RULE_NODE : HA_RULE_RESOURCE;
    rule->id = g_strdup(id);
    rule->disabled = q_section_get_bool(section, "disable", false);
    rule->strict = q_section_get_bool(section, "strict", false);
    rule->comment = g_strdup(q_section_get(section, "comment", NULL));
    rule->resources = parse_resources(q_section_get(section, "resources", ""));
    if (node ? parse_node_rule(rule, section, node_lists, error)
             : parse_resource_rule(rule, section, error))
        return rule;
    ha_rule_free(rule);
    return NULL;
}

HaRule *
ha_rule_parse(const QSection *section, GError **error)
{
    return check_scope(section, error) ? parse_rule(section, NULL, error) : NULL;
}

static gint
compare_rules(gconstpointer a, gconstpointer b)
{
    return strcmp((*(HaRule *const *)a)->id, (*(HaRule *const *)b)->id);
}

GPtrArray *
ha_rules_parse(const char *text, GPtrArray *warnings)
{
    GPtrArray *rules = g_ptr_array_new_with_free_func((GDestroyNotify)ha_rule_free);
    g_autoptr(QSectionConfig) config = q_section_config_parse(text);
    GPtrArray *sections = q_section_config_sections(config);
    GPtrArray *of_lines = q_section_config_warnings(config);
    g_autoptr(GHashTable) node_lists = g_hash_table_new(g_str_hash, g_str_equal);

    for (guint i = 0; warnings != NULL && i < of_lines->len; i++)
        g_ptr_array_add(warnings, g_strdup(of_lines->pdata[i]));
    for (guint i = 0; i < sections->len; i++) {
        g_autoptr(GError) error = NULL;
        const char *id = q_section_id(sections->pdata[i]);
        HaRule *rule = NULL;
        /* The second of a name is among the warnings already. */
        if (q_section_config_find(config, id) == sections->pdata[i])
            rule = parse_rule(sections->pdata[i], node_lists, &error);
        if (rule != NULL)
            g_ptr_array_add(rules, rule);
        if (rule != NULL && rule->negative)
            check_scope(sections->pdata[i], &error);
        if (warnings != NULL && error != NULL)
            g_ptr_array_add(warnings, g_strdup(error->message));
    }
    g_ptr_array_sort(rules, compare_rules);
    return rules;
}

bool
ha_rules_are_incomplete(const char *text)
{
    g_autoptr(QSectionConfig) config = q_section_config_parse(text);
    g_autoptr(GPtrArray) rules = ha_rules_parse(text, nullptr);

    return q_section_config_has_strays(config)
           || rules->len < q_section_config_sections(config)->len;
}
