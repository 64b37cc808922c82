#include "ha/core/model/domains.h"
#include <string.h>
#include "base/sorted.h"
#include "base/string_list.h"

const char *
ha_domain_of(const HaWorld *world, const char *node)
{
    const HaNode *info = node != NULL ? ha_world_node(world, node) : NULL;

    return info != NULL ? info->domain : NULL;
}

bool
ha_domain_is_shared(const HaWorld *world, const char *node, const char *other)
{
    const char *label = ha_domain_of(world, node);

    return label != NULL ? g_strcmp0(label, ha_domain_of(world, other)) == 0
                         : g_strcmp0(node, other) == 0;
}

/* @names: (transfer full) */
static char **
to_strv(GPtrArray *names)
{
    g_ptr_array_add(names, NULL);
    return (char **)g_ptr_array_free(names, FALSE);
}

char **
ha_domain_labels(const HaWorld *world)
{
    g_autofree const HaNode **nodes = q_sorted_values(world->nodes);
    GPtrArray *labels = g_ptr_array_new();

    for (guint i = 0; nodes[i] != NULL; i++) {
        if (nodes[i]->domain != NULL && !q_strings_contain(labels, nodes[i]->domain)) {
            g_ptr_array_add(labels, g_strdup(nodes[i]->domain));
        }
    }
    g_ptr_array_sort(labels, q_strcmp_ptr);
    return to_strv(labels);
}

char **
ha_domain_nodes(const HaWorld *world, const char *label)
{
    g_autofree const HaNode **nodes = q_sorted_values(world->nodes);
    GPtrArray *names = g_ptr_array_new();

    for (guint i = 0; nodes[i] != NULL; i++) {
        if (g_strcmp0(nodes[i]->domain, label) == 0) {
            g_ptr_array_add(names, g_strdup(nodes[i]->name));
        }
    }
    return to_strv(names);
}

/* (transfer full) (nullable). A node without a label is the domain of its own name. */
static char **
find_domain(const HaWorld *world, const char *name, GError **error)
{
    g_auto(GStrv) nodes = ha_domain_nodes(world, name);
    g_auto(GStrv) labels = ha_domain_labels(world);

    if (nodes[0] != NULL) {
        return g_steal_pointer(&nodes);
    }
    if (ha_world_node(world, name) != NULL && ha_domain_of(world, name) == NULL) {
        return g_strdupv((char *[]){ (char *)name, NULL });
    }
    g_autofree char *list = g_strjoinv(", ", labels);
    q_set_error(error, Q_ERROR_INVALID, "no such failure domain '%s'; %s%s", name,
                labels[0] != NULL ? "the cluster has " : "no node has the option failure-domain",
                list);
    return NULL;
}

bool
ha_domains_expand(const HaWorld *world, const char *const *names, char ***expanded, GError **error)
{
    g_autoptr(GPtrArray) all = g_ptr_array_new_with_free_func(g_free);

    for (guint i = 0; names != NULL && names[i] != NULL; i++) {
        if (!g_str_has_prefix(names[i], HA_DOMAIN_PREFIX)) {
            g_ptr_array_add(all, g_strdup(names[i]));
            continue;
        }
        g_auto(GStrv) nodes = find_domain(world, names[i] + strlen(HA_DOMAIN_PREFIX), error);
        if (nodes == NULL) {
            return false;
        }
        for (char **node = nodes; *node != NULL; node++) {
            if (!g_strv_contains(names, *node) && !q_strings_contain(all, *node)) {
                g_ptr_array_add(all, g_strdup(*node));
            }
        }
    }
    *expanded = names != NULL ? to_strv(g_steal_pointer(&all)) : NULL;
    return true;
}
