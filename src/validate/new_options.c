#include "validate/new_options.h"
#include <string.h>
#include "base/datacenter_cfg.h"
#include "base/section_config.h"
#include "ha/core/model/resource.h"
#include "ha/core/rules/rules.h"

#define RESOURCES_FILE "ha/resources.cfg"
#define RULES_FILE "ha/rules.cfg"

const char *const new_options_files[] = { DATACENTER_FILE, RESOURCES_FILE, RULES_FILE, NULL };

static void
option_free(gpointer option)
{
    g_free(((NewOption *)option)->what);
    g_free(option);
}

/* @what: (transfer full) */
static void
add_option(GPtrArray *found, int since, char *what)
{
    NewOption *option = g_new(NewOption, 1);

    option->since = since;
    option->what = what;
    g_ptr_array_add(found, option);
}

static void
find_in_datacenter(GPtrArray *found, const char *text)
{
    for (const QKey *option = datacenter_options; option->name != NULL; option++) {
        g_autofree char *value = datacenter_value(text, option->name);

        if (value == NULL) {
            continue;
        }
        if (option->since != 0 && option->new_values == NULL) {
            add_option(found, option->since,
                       g_strdup_printf("'%s' in " DATACENTER_FILE, option->name));
        } else if (option->since != 0 && q_is_word_of(option->new_values, value)) {
            add_option(found, option->since,
                       g_strdup_printf("'%s: %s' in " DATACENTER_FILE, option->name, value));
        }
        g_autoptr(QPropertyString) parts =
            option->properties != NULL ? datacenter_parts(text, option->name) : NULL;
        for (const QPropertyRow *row = option->properties; parts != NULL && row->name != NULL;
             row++) {
            if (row->since != 0 && q_property_get(parts, row->name, NULL) != NULL) {
                add_option(found, row->since,
                           g_strdup_printf("'%s' in " DATACENTER_FILE, row->name));
            }
        }
    }
}

static void
find_in_resources(GPtrArray *found, const char *text)
{
    g_autoptr(QSectionConfig) config = q_section_config_parse(text);
    const GPtrArray *sections = q_section_config_sections(config);

    for (guint i = 0; i < sections->len; i++) {
        const QSection *section = sections->pdata[i];

        for (const QKey *option = ha_resource_options; option->name != NULL; option++) {
            if (option->since != 0 && q_section_get(section, option->name, NULL) != NULL) {
                add_option(found, option->since,
                           g_strdup_printf("'%s' of %s:%s in " RESOURCES_FILE, option->name,
                                           q_section_type(section), q_section_id(section)));
            }
        }
    }
}

static void
find_in_rules(GPtrArray *found, const char *text)
{
    g_autoptr(GPtrArray) rules = ha_rules_parse(text, NULL);

    for (guint i = 0; i < rules->len; i++) {
        const HaRule *rule = rules->pdata[i];

        if (rule->avoids) {
            add_option(
                found, HA_RULE_AVOID_SINCE,
                g_strdup_printf("'affinity negative' of rule '%s' in " RULES_FILE, rule->id));
        }
    }
}

GPtrArray *
new_options_find(const char *path, const char *text)
{
    GPtrArray *found = g_ptr_array_new_with_free_func(option_free);

    if (strcmp(path, DATACENTER_FILE) == 0) {
        find_in_datacenter(found, text);
    } else if (strcmp(path, RESOURCES_FILE) == 0) {
        find_in_resources(found, text);
    } else if (strcmp(path, RULES_FILE) == 0) {
        find_in_rules(found, text);
    }
    return found;
}
