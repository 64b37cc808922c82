#include <string.h>
#include "api/ha/methods.h"
#include "api/ha/ha_priv.h"

/* Groups, the old kind of node affinity: read and written for clusters that still have them. The
 * manager turns them into rules once all nodes can (ha/core/round/groups.c). */

static const char *const boolean_keys[] = { "nofailback", "restricted", NULL };
static const char *const optional_keys[] = { "comment", "nofailback", "restricted", NULL };

typedef struct {
    char *group;
    char *type;
    char *nodes;
    char *comment;
    bool nofailback;
    bool restricted;
    char **delete;
    char *digest;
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
group_json(const QSection *section, const char *digest)
{
    JsonObject *row = ha_section_json(section, NULL, boolean_keys);

    json_object_set_string_member(row, "group", q_section_id(section));
    json_object_set_string_member(row, "type", "group");
    json_object_set_string_member(row, "digest", digest);
    return row;
}

static QSection *
find_group(const HaSections *groups, const char *id, GError **error)
{
    QSection *section = q_section_config_find(groups->config, id);

    if (section == NULL) {
        q_set_error(error, Q_ERROR_NOT_FOUND, "no such ha group '%s'", id);
    }
    return section;
}

/* Every node named is one of the cluster's, and what stands behind its colon is a number. */
static bool
check_nodes(ApiCall *call, CfsClient *cfs, const char *list, GError **error)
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
apply_settings(ApiCall *call, CfsClient *cfs, const GroupArgs *args, QSection *section,
               GError **error)
{
    if (args->comment != NULL && strchr(args->comment, '\n') != NULL) {
        return api_blame(error, "comment", "must be one line");
    }
    if (api_given(call, "nodes")) {
        if (!check_nodes(call, cfs, args->nodes, error)) {
            return false;
        }
        g_autofree char *nodes = g_strstrip(g_strdup(args->nodes));
        q_section_set(section, "nodes", nodes);
    }
    ha_set_given(call, section, "restricted nofailback comment");
    return true;
}

/* ------------------------------------------------------------------ list, read */

static JsonNode *
list_run(ApiCall *call, const void *data, GError **error)
{
    CfsClient *cfs = api_cfs(call, error);
    g_autoptr(HaSections) groups =
        cfs != NULL ? ha_sections_read(cfs, HA_GROUPS_FILE, error) : NULL;

    if (groups == NULL) {
        return NULL;
    }
    ha_sections_warn(call, groups);
    GPtrArray *sections = q_section_config_sections(groups->config);
    JsonArray *rows = json_array_new();
    for (guint i = 0; i < sections->len; i++) {
        json_array_add_object_element(rows, group_json(sections->pdata[i], groups->digest));
    }
    return q_json_node_array(rows);
}

const ApiMethod api_ha_groups = {
    .verb = API_GET,
    .path = "/cluster/ha/groups",
    .name = "ha_groups",
    .doc = "List HA groups (deprecated; use node affinity rules).",
    .returns = API_ROWS,
    .columns = group_columns,
    .access = MAY_LOOK,
    .run = list_run,
};

static const ApiParam read_params[] = { PARAM_GROUP, { 0 } };

static JsonNode *
read_run(ApiCall *call, const void *data, GError **error)
{
    const GroupArgs *args = data;
    CfsClient *cfs = api_cfs(call, error);
    g_autoptr(HaSections) groups =
        cfs != NULL ? ha_sections_read(cfs, HA_GROUPS_FILE, error) : NULL;
    QSection *section = groups != NULL ? find_group(groups, args->group, error) : NULL;

    return section != NULL ? q_json_node_object(group_json(section, groups->digest)) : NULL;
}

const ApiMethod api_ha_group_read = {
    .verb = API_GET,
    .path = "/cluster/ha/groups/{group}",
    .name = "ha_group_read",
    .doc = "Show an HA group (deprecated).",
    .params = read_params,
    .returns = API_OBJECT,
    .columns = group_columns,
    .access = MAY_LOOK,
    .run = read_run,
};

/* ------------------------------------------------------------------ create, update, delete */

static const ApiParam create_params[] = {
    PARAM_GROUP,
    API_PARAM(GroupArgs, type, API_ENUM, .optional = true, API_VALUES("group"),
              .doc = "Always group."),
    PARAMS_SETTINGS,
    { 0 },
};

static JsonNode *
create_run(ApiCall *call, const void *data, GError **error)
{
    const GroupArgs *args = data;
    CfsClient *cfs = api_cfs(call, error);
    g_autoptr(HaSections) groups =
        cfs != NULL ? ha_sections_read(cfs, HA_GROUPS_FILE, error) : NULL;

    if (groups == NULL) {
        return NULL;
    }
    if (!api_given(call, "nodes")) {
        api_blame(error, "nodes", "property is missing and it is not optional");
        return NULL;
    }
    if (q_section_config_find(groups->config, args->group) != NULL) {
        q_set_error(error, Q_ERROR_EXISTS, "ha group ID '%s' already defined", args->group);
        return NULL;
    }
    QSection *section = q_section_config_add(groups->config, "group", args->group, error);
    if (section == NULL || !apply_settings(call, cfs, args, section, error)) {
        return NULL;
    }
    return ha_sections_write(groups, cfs, error) ? q_json_node_null() : NULL;
}

const ApiMethod api_ha_group_create = {
    .verb = API_POST,
    .path = "/cluster/ha/groups",
    .name = "ha_group_create",
    .doc = "Create an HA group (deprecated; use a node affinity rule).",
    .params = create_params,
    .access = MAY_ACT,
    .as_root = true,
    .needs_quorum = true,
    .again = true,
    .run = create_run,
};

static const ApiParam update_params[] = {
    PARAM_GROUP,
    PARAMS_SETTINGS,
    API_PARAM(GroupArgs, delete, API_LIST, .optional = true, .max_length = 4096,
              .format = "pve-configid-list", .doc = "Options to reset to their defaults."),
    API_PARAM(GroupArgs, digest, API_DIGEST, .optional = true, .max_length = 64,
              .doc = "Refuse the change if the file has a different SHA-1 digest."),
    { 0 },
};

static JsonNode *
update_run(ApiCall *call, const void *data, GError **error)
{
    const GroupArgs *args = data;
    CfsClient *cfs = api_cfs(call, error);
    g_autoptr(HaSections) groups =
        cfs != NULL ? ha_sections_read(cfs, HA_GROUPS_FILE, error) : NULL;
    QSection *section = groups != NULL ? find_group(groups, args->group, error) : NULL;

    if (section == NULL || !ha_sections_check_digest(groups, args->digest, error)
        || !ha_delete_keys(call, section, args->delete, optional_keys, error)
        || !apply_settings(call, cfs, args, section, error)) {
        return NULL;
    }
    return ha_sections_write(groups, cfs, error) ? q_json_node_null() : NULL;
}

const ApiMethod api_ha_group_update = {
    .verb = API_PUT,
    .path = "/cluster/ha/groups/{group}",
    .name = "ha_group_update",
    .doc = "Change an HA group (deprecated).",
    .params = update_params,
    .access = MAY_ACT,
    .as_root = true,
    .needs_quorum = true,
    .again = true,
    .run = update_run,
};

/* A service of a group that is gone would be placed by nothing: its use is refused first. */
static bool
is_unused(CfsClient *cfs, const char *group, GError **error)
{
    g_autoptr(HaSections) resources = ha_sections_read(cfs, HA_RESOURCES_FILE, error);
    GPtrArray *sections = resources != NULL ? q_section_config_sections(resources->config) : NULL;

    for (guint i = 0; sections != NULL && i < sections->len; i++) {
        const QSection *section = sections->pdata[i];
        if (strcmp(q_section_get(section, "group", ""), group) == 0) {
            return q_set_error(error, Q_ERROR_BUSY,
                               "ha group '%s' is used by service '%s:%s'; take it out first: "
                               "ha-manager set %s:%s --delete group",
                               group, q_section_type(section), q_section_id(section),
                               q_section_type(section), q_section_id(section));
        }
    }
    return sections != NULL;
}

static JsonNode *
delete_run(ApiCall *call, const void *data, GError **error)
{
    const GroupArgs *args = data;
    CfsClient *cfs = api_cfs(call, error);
    g_autoptr(HaSections) groups =
        cfs != NULL ? ha_sections_read(cfs, HA_GROUPS_FILE, error) : NULL;

    if (groups == NULL || find_group(groups, args->group, error) == NULL
        || !is_unused(cfs, args->group, error)) {
        return NULL;
    }
    q_section_config_remove(groups->config, args->group);
    return ha_sections_write(groups, cfs, error) ? q_json_node_null() : NULL;
}

const ApiMethod api_ha_group_delete = {
    .verb = API_DELETE,
    .path = "/cluster/ha/groups/{group}",
    .name = "ha_group_delete",
    .doc = "Remove an HA group (deprecated).",
    .params = read_params,
    .access = MAY_ACT,
    .as_root = true,
    .needs_quorum = true,
    .again = true,
    .run = delete_run,
};
