#include "sim/fast/fast_priv.h"
#include <string.h>
#include "base/section_config.h"

/*
 * What rules allow, for the checkers: read apart from ha/core, and in doubt against the service.
 * One that is to be together with others may inherit any rule; contradictions only take rules away.
 */

/* @name stands in the list of that @key, with a priority or without. */
static bool
lists(const QSection *rule, const char *key, const char *name)
{
    g_auto(GStrv) words = g_strsplit(q_section_get(rule, key, ""), ",", -1);
    size_t length = strlen(name);

    for (char **word = words; *word != NULL; word++) {
        if (g_str_has_prefix(*word, name) && ((*word)[length] == '\0' || (*word)[length] == ':'))
            return true;
    }
    return false;
}

static bool
has_affinity(const QSection *rule, const char *affinity)
{
    return g_str_equal(q_section_get(rule, "affinity", ""), affinity);
}

static bool
may_bind(GPtrArray *rules, const QSection *rule, const char *sid)
{
    for (guint i = 0; i < rules->len; i++) {
        const QSection *other = rules->pdata[i];
        if ((other == rule || has_affinity(other, "positive")) && lists(other, "resources", sid))
            return true;
    }
    return false;
}

/* Another service that @rule may bind is on @node, or on its way there. */
static bool
is_taken(const HaWorld *world, GPtrArray *rules, const QSection *rule, const char *sid,
         const char *node)
{
    g_autofree const HaService **services = q_sorted_values(world->status->services);

    for (guint i = 0; services[i] != NULL; i++) {
        const HaService *other = services[i];
        if ((g_strcmp0(other->node, node) == 0 || g_strcmp0(other->target, node) == 0)
            && !g_str_equal(other->sid, sid) && may_bind(rules, rule, other->sid))
            return true;
    }
    return false;
}

/* A service that may be kept together with @sid cannot run on @node, or is bound by its disks. */
static bool
partner_objects(const HaWorld *world, GPtrArray *rules, const char *sid, const char *node)
{
    g_autofree const HaConfig **configs = q_sorted_values(world->configs);

    for (guint i = 0; may_bind(rules, NULL, sid) && configs[i] != NULL; i++) {
        if ((configs[i]->copies != NULL || !ha_config_fits(configs[i], node))
            && may_bind(rules, NULL, configs[i]->sid))
            return true;
    }
    return false;
}

bool
rules_surely_allow(const HaWorld *world, const char *sid, const char *node)
{
    if (world->rules_text == NULL || strstr(world->rules_text, sid) == NULL)
        return true;
    g_autoptr(QSectionConfig) config = q_section_config_parse(world->rules_text);
    GPtrArray *rules = q_section_config_sections(config);

    for (guint i = 0; i < rules->len; i++) {
        const QSection *rule = rules->pdata[i];
        if (!may_bind(rules, rule, sid))
            continue;
        if (has_affinity(rule, "negative") && !q_section_get_bool(rule, "strict", true))
            continue; /* a preference keeps no VM down */
        if (q_section_get_bool(rule, "strict", false) && !lists(rule, "nodes", node))
            return false;
        if (has_affinity(rule, "negative") && is_taken(world, rules, rule, sid, node))
            return false;
    }
    return !partner_objects(world, rules, sid, node);
}
