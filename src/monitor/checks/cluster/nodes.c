#include "base/disk_stall.h"
#include "cfs/client/conditions.h"
#include "guest/device/port_repair.h"
#include "monitor/checks/table.h"
#include "runner/runner.h"
#include "sys/service.h"

static FindingKind
kind_of(Survey *survey, const NodeCondition *condition)
{
    const QSection *storage =
        condition->kind == NODE_STORAGE_SPACE
            ? storage_config_find(survey_storages(survey), condition->subject, nullptr)
            : nullptr;

    if (storage != nullptr && storage_section_is_shared(storage)) {
        return FINDING_SHARED_STORAGE_SPACE;
    }
    if (condition->kind == NODE_CANNOT_WRITE && disk_stall_is_cause(condition->text)) {
        return FINDING_DISK_STALLS;
    }
    return finding_kind(finding_row_named(node_condition_type(condition->kind)->name));
}

static void
add_condition(Survey *survey, FindingKind kind, const char *node, const NodeCondition *condition)
{
    FOUND(survey, kind, .node = node, .reason = condition->text,
          .subject = *condition->subject != '\0' ? condition->subject : nullptr);
}

void
check_nodes(Survey *survey)
{
    g_autoptr(GPtrArray) all = g_ptr_array_new_with_free_func((GDestroyNotify)g_ptr_array_unref);
    g_autoptr(GHashTable) shared = g_hash_table_new(g_str_hash, g_str_equal);
    bool any_kvm = false;
    guint index = 0;

    MONITOR_EACH_NODE (survey->cluster, node) {
        GPtrArray *conditions =
            node->online ? cfs_conditions_read(survey->cfs, node->name) : node_conditions_new();

        g_ptr_array_add(all, conditions);
        any_kvm |= node->online && !node_conditions_find(conditions, NODE_NO_KVM, nullptr);
    }
    MONITOR_EACH_NODE (survey->cluster, node) {
        const GPtrArray *conditions = all->pdata[index++];

        if (!node->online) {
            FOUND(survey,
                  monitor_is_quorate(survey->cluster) ? FINDING_NODE_DOWN
                                                      : FINDING_NODE_UNREACHABLE,
                  .node = node->name);
            survey_unknown(survey, "node/%s/condition/", node->name);
        }
        for (guint i = 0; i < conditions->len; i++) {
            const NodeCondition *condition = conditions->pdata[i];
            FindingKind kind = kind_of(survey, condition);

            /* A cluster without any KVM is a test cluster, which needs no alert. */
            if (kind == FINDING_NO_KVM && !any_kvm && survey->reported != nullptr) {
                continue;
            }
            /* All nodes see a shared storage; it is reported once. */
            if (kind != FINDING_SHARED_STORAGE_SPACE
                || g_hash_table_add(shared, condition->subject)) {
                add_condition(survey, kind, node->name, condition);
            }
        }
    }
}

/* They are not among this node's published conditions if quorate-netd is stopped or hangs. */
void
check_ports(Survey *survey)
{
    g_autoptr(GPtrArray) found = guest_ports_conditions();
    g_autoptr(GPtrArray) published =
        found->len > 0 ? cfs_conditions_read(survey->cfs, nullptr) : nullptr;

    for (guint i = 0; i < found->len; i++) {
        const NodeCondition *condition = found->pdata[i];

        if (node_conditions_find(published, NODE_PORT, condition->subject) == nullptr) {
            add_condition(survey, FINDING_PORT, survey->node, condition);
        }
    }
}

void
check_services(Survey *survey)
{
    static const char *const services[] = { "quorate-watchdogd", "quorate-netd", "quorate-lrmd",
                                            "quorate-crmd",      "quorate-apid", "quorate-proxyd" };

    for (size_t i = 0; i < G_N_ELEMENTS(services); i++) {
        if (!q_service_running(services[i])) {
            FOUND(survey, FINDING_SERVICE_STOPPED, .node = survey->node, .daemon = services[i]);
        }
    }
}

static void
add_late_jobs(Survey *survey, const char *node, const char *daemon)
{
    g_autofree char *key = g_strconcat(RUNNER_LATE_KEY, daemon, nullptr);
    g_autoptr(JsonNode) status = monitor_status(survey->cluster, node, key);
    JsonObject *late = status != nullptr && JSON_NODE_HOLDS_OBJECT(status)
                           ? json_node_get_object(status)
                           : nullptr;
    g_autoptr(GList) names = late != nullptr ? json_object_get_members(late) : nullptr;

    for (const GList *name = names; name != nullptr; name = name->next) {
        FOUND(survey, FINDING_JOB_LATE, .node = node, .daemon = daemon, .name = name->data,
              .age_s = MAX(survey->cluster->now_s - q_json_int(late, name->data, 0), 0));
    }
}

void
check_late_jobs(Survey *survey)
{
    static const char *const daemons[] = { "quorate-apid", "quorate-lrmd", "quorate-schedd" };

    MONITOR_EACH_NODE (survey->cluster, node) {
        for (size_t i = 0; node->online && i < G_N_ELEMENTS(daemons); i++) {
            add_late_jobs(survey, node->name, daemons[i]);
        }
        if (!node->online) {
            survey_unknown(survey, "late/%s/", node->name);
        }
    }
}
