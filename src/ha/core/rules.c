#include "ha/core/rules.h"
#include <string.h>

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

static void
add_sorted(GPtrArray *names, const char *name)
{
    guint i = 0;

    for (guint end = names->len; i < end;) { /* by halves: a rule may name thousands */
        guint middle = (i + end) / 2;
        if (strcmp(names->pdata[middle], name) < 0)
            i = middle + 1;
        else
            end = middle;
    }
    if (i == names->len || strcmp(names->pdata[i], name) != 0)
        g_ptr_array_insert(names, (gint)i, g_strdup(name));
}

static bool
parse_nodes(HaRule *rule, const char *text, GError **error)
{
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
    return true;
}

static bool
parse_affinity(HaRule *rule, const char *affinity, GError **error)
{
    if (g_strcmp0(affinity, "positive") != 0 && g_strcmp0(affinity, "negative") != 0)
        return q_set_error(error, Q_ERROR_INVALID,
                           "rule '%s': affinity '%s': expected positive or negative", rule->id,
                           affinity != NULL ? affinity : "");
    rule->negative = g_str_equal(affinity, "negative");
    return true;
}

HaRule *
ha_rule_parse(const QSection *section, GError **error)
{
    const char *type = q_section_type(section), *id = q_section_id(section);
    bool node = g_str_equal(type, "node-affinity");

    if (!node && !g_str_equal(type, "resource-affinity")) {
        q_set_error(error, Q_ERROR_INVALID,
                    "rule '%s': type '%s': expected node-affinity or resource-affinity", id, type);
        return NULL;
    }
    HaRule *rule = g_new0(HaRule, 1);
    g_auto(GStrv) resources = q_split_list(q_section_get(section, "resources", ""));

    rule->type = node ? HA_RULE_NODE : HA_RULE_RESOURCE;
    rule->id = g_strdup(id);
    rule->disabled =
        q_section_get_bool(section, "disable", q_section_get(section, "disable", NULL) != NULL);
    rule->strict = q_section_get_bool(section, "strict", false);
    rule->comment = g_strdup(q_section_get(section, "comment", NULL));
    rule->resources = g_ptr_array_new_with_free_func(g_free);
    for (char **sid = resources; *sid != NULL; sid++) {
        bool bare = strspn(*sid, "0123456789") == strlen(*sid); /* as commands take it, too */
        g_autofree char *full = g_strconcat(bare ? "vm:" : "", *sid, NULL);
        add_sorted(rule->resources, full);
    }
    if (node ? parse_nodes(rule, q_section_get(section, "nodes", ""), error)
             : parse_affinity(rule, q_section_get(section, "affinity", NULL), error))
        return rule;
    ha_rule_free(rule);
    return NULL;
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
    g_autoptr(GHashTable) ids = g_hash_table_new(g_str_hash, g_str_equal);

    for (guint i = 0; warnings != NULL && i < of_lines->len; i++)
        g_ptr_array_add(warnings, g_strdup(of_lines->pdata[i]));
    for (guint i = 0; i < sections->len; i++) {
        g_autoptr(GError) error = NULL;
        const char *id = q_section_id(sections->pdata[i]);
        HaRule *rule = NULL;
        /* The second of a name is among the warnings already. */
        if (g_hash_table_add(ids, (gpointer)id))
            rule = ha_rule_parse(sections->pdata[i], &error);
        if (rule != NULL)
            g_ptr_array_add(rules, rule);
        else if (warnings != NULL && error != NULL)
            g_ptr_array_add(warnings, g_strdup(error->message));
    }
    g_ptr_array_sort(rules, compare_rules);
    return rules;
}
