#include "ops/ha/request.h"
#include <string.h>
#include "ha/core/rules/motion.h"
#include "ops/ha/failback.h"

/* What the master would only drop is refused at once, with the way out. */
bool
ha_check_armed(const HaStatus *status, GError **error)
{
    return status->disarm_mode == NULL
           || q_set_error(error, Q_ERROR_CONFLICT,
                          "HA is disarmed (%s) and accepts no such request; first: ha-manager "
                          "crm-command arm-ha",
                          status->disarm_mode);
}

static bool
is_looked_after(CfsClient *cfs, const HaStatus *status, const char *sid, GError **error)
{
    const HaService *service = ha_status_service(status, sid);
    g_autoptr(HaSections) resources = ha_sections_read(cfs, HA_RESOURCES_FILE, error);
    const QSection *section = resources != NULL ? ha_find_resource(resources, sid, NULL) : NULL;

    if (resources == NULL || !ha_check_armed(status, error)) {
        return false;
    }
    if (section != NULL && strcmp(q_section_get(section, "state", ""), "ignored") == 0) {
        return q_set_error(error, Q_ERROR_CONFLICT,
                           "'%s' is ignored by HA: use qm, or first: ha-manager set %s --state "
                           "started",
                           sid, sid);
    }
    return service == NULL || service->state != HA_STATE_ERROR
           || q_set_error(
               error, Q_ERROR_CONFLICT,
               "service '%s' in error state, must be disabled and fixed first: "
               "ha-manager set %s --state disabled. To try again at once: ha-manager recover %s",
               sid, sid, sid);
}

bool
ha_takes_requests(CfsClient *cfs, const char *sid, GError **error)
{
    g_autoptr(HaStatus) status = ha_status_read(cfs);

    return is_looked_after(cfs, status, sid, error);
}

/* The rules in force, as the master has them. */
static HaAffinity *
read_affinity(CfsClient *cfs, GError **error)
{
    g_autoptr(HaSections) sections = ha_sections_read(cfs, HA_RULES_FILE, error);
    g_autoptr(GPtrArray) nodes = sections != NULL ? ha_cluster_nodes(cfs, NULL, error) : NULL;

    if (nodes == NULL) {
        return NULL;
    }
    g_autofree char *text = q_section_config_text(sections->config);
    g_autoptr(GPtrArray) rules = ha_rules_parse(text, NULL);
    g_autoptr(GPtrArray) problems = ha_rules_transform(rules, nodes);

    return ha_affinity_new(rules, nodes);
}

static JsonArray *
blocking_rows(const GPtrArray *sids)
{
    JsonArray *rows = json_array_new();

    for (guint i = 0; i < sids->len; i++) {
        JsonObject *row = json_object_new();
        json_object_set_string_member(row, "sid", sids->pdata[i]);
        json_object_set_string_member(row, "cause", "resource-affinity");
        json_array_add_object_element(rows, row);
    }
    return rows;
}

JsonArray *
ha_kept_with(CfsClient *cfs, const char *sid)
{
    g_autoptr(HaAffinity) affinity = read_affinity(cfs, NULL);
    const GPtrArray *together = affinity != NULL ? ha_affinity_together(affinity, sid) : NULL;

    return together != NULL ? q_json_strings(together) : json_array_new();
}

void
ha_put_companions(CfsClient *cfs, const char *sid, JsonArray *places)
{
    g_autoptr(HaStatus) status = ha_status_read(cfs);
    g_autoptr(HaAffinity) affinity =
        is_looked_after(cfs, status, sid, NULL) ? read_affinity(cfs, NULL) : NULL;

    g_autoptr(HaFailbacks) failbacks =
        ha_status_service(status, sid) != NULL ? ha_failbacks_new(sid) : NULL;
    for (guint i = 0; i < json_array_get_length(places); i++) {
        JsonObject *place = json_array_get_object_element(places, i);
        g_autoptr(GPtrArray) companions =
            ha_motion_companions(affinity, status, sid, q_json_string(place, "node", ""));

        ha_failbacks_put(failbacks, q_json_string(place, "node", ""), place);
        if (companions->len > 0) {
            json_object_set_array_member(place, "comigrated-resources", q_json_strings(companions));
        }
    }
}

/* Adds to @reasons what keeps @sid from @node, wherever other services are. */
static void
check_node(CfsClient *cfs, const HaStatus *status, const HaAffinity *affinity, const char *sid,
           const char *node, GPtrArray *reasons)
{
    g_autofree char *refusal = cfs_status_get(cfs, node, "ha-refusal", NULL);

    if (ha_status_node(status, node) == HA_NODE_MAINTENANCE) {
        g_ptr_array_add(reasons, g_strdup_printf("node '%s' is in maintenance; first: ha-manager "
                                                 "crm-command node-maintenance disable %s",
                                                 node, node));
    }
    if (refusal != NULL && refusal[0] != '\0') {
        g_ptr_array_add(reasons,
                        g_strdup_printf("node '%s' takes no part in HA: %s", node, refusal));
    }
    if (!ha_motion_allowed(affinity, sid, node)) {
        g_ptr_array_add(
            reasons,
            g_strdup_printf("a rule keeps '%s' from node '%s': ha-manager rules list", sid, node));
    }
}

char *
ha_apart_text(const char *sid, const char *other, const char *node)
{
    return g_strdup_printf(
        "%s must be kept separate from %s, which is on node '%s' or migrating there", sid, other,
        node);
}

void
ha_move_obstacles(CfsClient *cfs, const char *sid, const char *node, GPtrArray *reasons)
{
    g_autoptr(GError) refused = NULL, unread = NULL;
    g_autoptr(HaStatus) status = ha_status_read(cfs);
    g_autoptr(HaAffinity) affinity = read_affinity(cfs, &unread);

    if (!is_looked_after(cfs, status, sid, &refused)) {
        g_ptr_array_add(reasons, g_strdup(refused->message));
    }
    if (affinity == NULL) {
        g_ptr_array_add(reasons, g_strdup(unread->message));
        return;
    }
    check_node(cfs, status, affinity, sid, node, reasons);
    g_autoptr(GPtrArray) blockers = ha_motion_blockers(affinity, status, sid, node);
    for (guint i = 0; i < blockers->len; i++) {
        g_ptr_array_add(reasons, ha_apart_text(sid, blockers->pdata[i], node));
    }
}

JsonArray *
ha_move_blockers(CfsClient *cfs, const char *sid, const char *node)
{
    g_autoptr(HaStatus) status = ha_status_read(cfs);
    g_autoptr(HaAffinity) affinity =
        is_looked_after(cfs, status, sid, NULL) ? read_affinity(cfs, NULL) : NULL;

    if (affinity == NULL) {
        return json_array_new();
    }
    g_autoptr(GPtrArray) blockers = ha_motion_blockers(affinity, status, sid, node);
    JsonArray *rows = blocking_rows(blockers);
    if (!ha_motion_allowed(affinity, sid, node)) {
        JsonObject *row = json_object_new();
        json_object_set_string_member(row, "sid", sid);
        json_object_set_string_member(row, "cause", "node-affinity");
        json_array_add_object_element(rows, row);
    }
    return rows;
}

JsonObject *
ha_request_move(Ops *ops, CfsClient *cfs, const char *action, const char *sid, const char *node,
                const char *options, GError **error)
{
    g_autofree char *line = g_strdup_printf("%s %s %s", action, sid, node);
    g_autofree char *second =
        options != NULL ? g_strdup_printf("migrate-options %s %s %s", sid, node, options) : NULL;
    const char *const lines[] = { line, second, NULL };
    g_autoptr(HaStatus) status = ha_status_read(cfs);
    g_autoptr(HaAffinity) affinity =
        is_looked_after(cfs, status, sid, error) ? read_affinity(cfs, error) : NULL;

    if (affinity == NULL) {
        return NULL;
    }
    g_autoptr(GPtrArray) reasons = g_ptr_array_new_with_free_func(g_free);
    check_node(cfs, status, affinity, sid, node, reasons);
    if (reasons->len > 0) {
        q_error_blame(error, "node", "%s", (char *)reasons->pdata[0]);
        return NULL;
    }
    /* The master looks again in any case. */
    g_autoptr(GPtrArray) blockers = ha_motion_blockers(affinity, status, sid, node);
    g_autoptr(GPtrArray) companions = ha_motion_companions(affinity, status, sid, node);
    const HaService *service = ha_status_service(status, sid);

    if (service != NULL && service->target == NULL && g_strcmp0(service->node, node) == 0) {
        ops_warn(ops, "%s is already on node '%s'%s", sid, node,
                 service->command_node != NULL ? ": withdrawing its pending migration" : "");
    }

    g_autoptr(HaFailbacks) failbacks = blockers->len == 0 ? ha_failbacks_new(sid) : NULL;
    g_autofree char *failback = ha_failbacks_text(failbacks, node);
    if (failback != NULL) {
        ops_warn(ops, "%s", failback);
    }
    if (blockers->len == 0 && !ha_queue_commands(cfs, lines, error)) {
        return NULL;
    }
    JsonObject *answer = json_object_new();
    json_object_set_string_member(answer, "sid", sid);
    json_object_set_string_member(answer, "requested-node", node);
    ha_failbacks_put(failbacks, node, answer);
    if (blockers->len > 0) {
        json_object_set_array_member(answer, "blocking-resources", blocking_rows(blockers));
    } else if (companions->len > 0) {
        json_object_set_array_member(answer, "comigrated-resources", q_json_strings(companions));
    }
    return answer;
}
