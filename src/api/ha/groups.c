#include <string.h>
#include "api/ha/methods.h"
#include "api/ha/ha_priv.h"

/* Groups, the old kind of node affinity: read and written for clusters that still have them. The
 * manager turns them into rules once all nodes can (ha/core/round/groups.c). */

#define GROUPS "/cluster/ha/groups"

typedef struct {
    char *group, *type, *nodes, *comment, *digest;
    bool nofailback, restricted;
    char **delete;
} GroupArgs;

#define PARAM_GROUP                                                                                \
    API_PARAM(GroupArgs, group, API_STRING, .format = "pve-configid", .doc = "Id of the group.")
#define PARAMS_SETTINGS                                                                            \
    API_PARAM(GroupArgs, nodes, API_STRING, .optional = true, .format = "pve-ha-node-list",        \
              .doc = "Nodes, each with an optional priority: node1:2,node2."),                     \
        API_PARAM(GroupArgs, nofailback, API_BOOLEAN, .optional = true, .def = "0",                \
                  .doc = "Do not migrate resources back when a node of higher priority returns."), \
        API_PARAM(GroupArgs, restricted, API_BOOLEAN, .optional = true, .def = "0",                \
                  .doc = "Run resources only on these nodes."),                                    \
        API_PARAM(GroupArgs, comment, API_STRING, .optional = true, .max_length = 4096,            \
                  .doc = "Free-form description.")

static const ApiColumn group_columns[] = {
    { "group", API_STRING, .doc = "Id of the group." },
    { "type", API_STRING, .optional = true, .doc = "Always group." },
    { "nodes", API_STRING, .optional = true, .doc = "Nodes with their priorities." },
    { "restricted", API_BOOLEAN, .optional = true, .doc = "These nodes only." },
    { "nofailback", API_BOOLEAN, .optional = true,
      .doc = "No failback to a node of higher priority." },
    { "comment", API_STRING, .optional = true, .doc = "Free-form description." },
    { "digest", API_STRING, .optional = true, .doc = "SHA-1 of the file." },
    { 0 },
};

static JsonObject *
group_json(const ApiSection *s)
{
    JsonObject *row = api_section_json(s);

    json_object_set_string_member(row, "type", "group");
    return row;
}

static void
check_lines(const QSection *section, GPtrArray *warnings)
{
    if (strcmp(q_section_type(section), "group") != 0
        || q_section_get(section, "nodes", NULL) == NULL) {
        g_ptr_array_add(warnings,
                        g_strdup_printf("'%s: %s': expected 'group: NAME' with a line 'nodes LIST'",
                                        q_section_type(section), q_section_id(section)));
    }
    q_section_check_keys(section, "nodes comment", "restricted nofailback", warnings);
}

static bool
finish_list(const ApiSection *s, JsonArray *rows, GError **error)
{
    api_section_warn(s, check_lines);
    return true;
}

static bool
begin(ApiSection *s, GError **error)
{
    return api_section_require(s, "nodes", error);
}

/* Every node named is one of the cluster's, and what stands behind its colon is a number. */
static bool
check_nodes(CfsClient *cfs, const char *list, GError **error)
{
    g_autoptr(GPtrArray) known = ha_cluster_nodes(cfs, NULL, error);
    g_auto(GStrv) nodes = q_split_list(list);

    if (known == NULL) {
        return false;
    }
    for (int i = 0; nodes[i] != NULL; i++) {
        char *colon = strchr(nodes[i], ':');
        guint64 priority;
        if (colon != NULL && !g_ascii_string_to_unsigned(colon + 1, 10, 0, 1000, &priority, NULL)) {
            return api_blame(error, "nodes", "priority of '%s' is not a number from 0 to 1000",
                             nodes[i]);
        }
        if (colon != NULL) {
            *colon = '\0';
        }
        if (!g_ptr_array_find_with_equal_func(known, nodes[i], g_str_equal, NULL)) {
            return api_blame(error, "nodes", "no such cluster node '%s'", nodes[i]);
        }
    }
    return nodes[0] != NULL || api_blame(error, "nodes", "a group needs at least one node");
}

static bool
change_group(ApiSection *s, GError **error)
{
    const char *nodes = api_section_value(s, "nodes");

    return api_section_apply(s, "comment nofailback restricted", error)
           && (nodes == NULL || check_nodes(s->cfs, nodes, error)) && api_section_commit(s, error);
}

/* A service of a group that is gone would be placed by nothing: its use is refused first. */
static bool
erase_group(ApiSection *s, GError **error)
{
    g_autoptr(HaSections) resources = ha_sections_read(s->cfs, HA_RESOURCES_FILE, error);
    GPtrArray *sections = resources != NULL ? q_section_config_sections(resources->config) : NULL;

    for (guint i = 0; sections != NULL && i < sections->len; i++) {
        const QSection *section = sections->pdata[i];
        if (strcmp(q_section_get(section, "group", ""), s->id) == 0) {
            return q_set_error(error, Q_ERROR_BUSY,
                               "ha group '%s' is used by service '%s:%s'; take it out first: "
                               "ha-manager set %s:%s --delete group",
                               s->id, q_section_type(section), q_section_id(section),
                               q_section_type(section), q_section_id(section));
        }
    }
    return sections != NULL && api_section_erase(s, error);
}

static const ApiParam read_params[] = { PARAM_GROUP, { 0 } };

static const ApiParam create_params[] = {
    PARAM_GROUP,
    API_PARAM(GroupArgs, type, API_ENUM, .optional = true, API_VALUES("group"),
              .doc = "Always group."),
    PARAMS_SETTINGS,
    { 0 },
};

static const ApiParam update_params[] = {
    PARAM_GROUP, PARAMS_SETTINGS, HA_PARAMS_EDIT(GroupArgs), { 0 }
};

const ApiSectionFile api_ha_groups = {
    API_SECTION_LIST(GROUPS, .columns = group_columns, .access = MAY_LOOK,
                     .doc = "List HA groups (deprecated; use node affinity rules)."),
    API_SECTION_READ(GROUPS "/{group}", .params = read_params, .columns = group_columns,
                     .access = MAY_LOOK, .doc = "Show an HA group (deprecated)."),
    API_SECTION_CREATE(GROUPS, .params = create_params, .access = MAY_ACT,
                       .doc = "Create an HA group (deprecated; use a node affinity rule)."),
    API_SECTION_UPDATE(GROUPS "/{group}", .params = update_params, .access = MAY_ACT,
                       .doc = "Change an HA group (deprecated)."),
    API_SECTION_DELETE(GROUPS "/{group}", .params = read_params, .access = MAY_ACT,
                       .doc = "Remove an HA group (deprecated)."),
    .path = HA_GROUPS_FILE,
    .id = "group",
    .type = "group",
    .keys = "nodes restricted nofailback comment",
    .stripped = "nodes",
    .missing = "no such ha group '%s'",
    .exists = "ha group ID '%s' already defined",
    .invalid_is_on = true,
    .begin = begin,
    .to_json = group_json,
    .finish_list = finish_list,
    .change = change_group,
    .erase = erase_group,
};
