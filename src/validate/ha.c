/* The cluster's membership and options, and the files of HA. */
#include "validate/validate_priv.h"
#include <string.h>
#include "cfs/client/datacenter.h"
#include "ha/core/fencing/fence.h"
#include "ha/core/fencing/fence_edit.h"
#include "ha/core/model/resource.h"
#include "ha/core/rules/rules.h"
#include "ha/world/world.h"
#include "replication/core/calendar.h"

void
validate_corosync(Validation *check)
{
    g_autoptr(GError) error = NULL;

    if (!corosync_conf_check_change(NULL, check->text, NULL, NULL, &error)) {
        problem_add_warning(check, 0, error->message);
    }
}

void
validate_datacenter(Validation *check)
{
    g_autoptr(GPtrArray) problems = datacenter_problems(check->text);
    g_autofree char *schedule = datacenter_value(check->text, "summary-schedule");
    g_autoptr(GError) error = nullptr;

    if (schedule != nullptr && !calendar_check(schedule, &error)) {
        g_ptr_array_add(problems, g_strdup_printf("summary-schedule: %s", error->message));
    }
    problem_add_warnings(check, problems);
}

void
validate_fence(Validation *check)
{
    g_autoptr(HaFenceConfig) config = ha_fence_parse(check->text);
    g_autoptr(GHashTable) nodes = ha_fence_connected_nodes(check->text);
    const GPtrArray *problems = ha_fence_problems(config);
    GHashTableIter iter;
    gpointer line, node;

    for (guint i = 0; i < problems->len; i++) {
        g_autofree char *text = ha_fence_problem_text(problems->pdata[i]);
        problem_add_warning(check, 0, text);
    }
    for (g_hash_table_iter_init(&iter, nodes); g_hash_table_iter_next(&iter, &line, &node);) {
        validate_reference(check, GPOINTER_TO_INT(line), "node", node);
    }
}

static void
check_sids(Validation *check, const QSection *section, const char *key)
{
    g_auto(GStrv) sids = q_split_list(q_section_get(section, key, ""));

    for (char **sid = sids; *sid != NULL; sid++) {
        bool has_type = g_str_has_prefix(*sid, "vm:") || g_str_has_prefix(*sid, "ct:");

        validate_reference(check, q_section_line_number(section, key, NULL), "HA resource",
                           *sid + (has_type ? strlen("vm:") : 0));
    }
}

static void
parse_resource(const QSectionConfig *file, const QSection *section, GPtrArray *warnings)
{
    ha_resources_check(file, warnings);
}

static void
check_resource(Validation *check, const QSection *resource)
{
    validate_inactive(check, resource, ha_resource_fault(resource), "HA leaves the VM alone");
    validate_reference(check, q_section_line_number(resource, NULL, NULL), "VM",
                       q_section_id(resource));
    validate_reference_list(check, resource, "group", "HA group");
    check_sids(check, resource, "depends");
}

void
validate_ha_resources(Validation *check)
{
    validate_sections(check, parse_resource, check_resource);
}

/* @written: the section in the file, for which @as_rule stands */
static void
check_as_rule(Validation *check, const QSection *written, const QSection *as_rule)
{
    const char *type = q_section_type(as_rule);
    const char *key = strcmp(type, "node-affinity") == 0       ? "nodes"
                      : strcmp(type, "resource-affinity") == 0 ? "affinity"
                                                               : NULL;
    int line = q_section_line_number(written, key, NULL);
    g_autoptr(GError) error = NULL;
    HaRule *rule = ha_rule_parse(as_rule, &error);

    if (rule == NULL) {
        problem_add_warning(check, line, error->message);
    } else if (rule->nodes != NULL) {
        validate_reference_set(check, line, "node", rule->nodes);
    }
    ha_rule_free(rule);
}

static void
parse_rule(const QSectionConfig *file, const QSection *section, GPtrArray *warnings)
{
    q_section_check_keys(section, "resources nodes affinity scope comment", "strict disable",
                         warnings);
    if (q_section_get(section, "resources", NULL) == NULL) {
        g_ptr_array_add(warnings,
                        g_strdup_printf("rule '%s': no resources", q_section_id(section)));
    }
}

static void
check_rule(Validation *check, const QSection *rule)
{
    char *fault = ha_rule_fault(rule);
    g_auto(GStrv) nodes = q_split_list(fault != NULL ? q_section_get(rule, "nodes", "") : "");

    if (fault == NULL) {
        check_as_rule(check, rule, rule);
    }
    for (char **node = nodes; *node != NULL; node++) {
        (*node)[strcspn(*node, ":")] = '\0';
        validate_reference(check, q_section_line_number(rule, "nodes", NULL), "node", *node);
    }
    validate_inactive(check, rule, fault, "HA ignores the rule, and failback waits");
    check_sids(check, rule, "resources");
}

void
validate_ha_rules(Validation *check)
{
    validate_sections(check, parse_rule, check_rule);
}

static void
parse_group(const QSectionConfig *file, const QSection *section, GPtrArray *warnings)
{
    q_section_check_keys(section, "nodes comment", "restricted nofailback", warnings);
}

/* HA reads a group as a node affinity rule. */
static void
check_group(Validation *check, const QSection *group)
{
    g_autoptr(QSectionConfig) rules = q_section_config_parse(NULL);
    QSection *rule = q_section_config_add(rules, "node-affinity", q_section_id(group), NULL);

    q_section_set(rule, "nodes", q_section_get(group, "nodes", NULL));
    check_as_rule(check, group, rule);
}

void
validate_ha_groups(Validation *check)
{
    validate_sections(check, parse_group, check_group);
}
