#include "ops/update/health.h"
#include <string.h>
#include <sys/utsname.h>
#include <unistd.h>
#include "cfs/conditions.h"
#include "ops/ha/files.h"
#include "ops/update/request.h"
#include "sys/clock.h"
#include "sys/service.h"

enum { HEALTHY_WITHIN_MS = 300000, POLL_MS = 1000, REPLICATION_TRIES = 3 };

static void
add_fault(JsonObject *faults, const char *kind, const char *subject, char *text)
{
    g_autofree char *key = g_strconcat(kind, "/", subject, NULL);

    json_object_set_string_member(faults, key, text);
    g_free(text);
}

JsonObject *
update_health_faults(Ops *ops, GError **error)
{
    static const char *const services[] = { "quorate-watchdogd", "quorate-netd", "quorate-lrmd",
                                            "quorate-crmd",      "quorate-apid", "quorate-proxyd" };
    g_autoptr(JsonArray) storages =
        ops_check_quorum(ops, error)
            ? update_get_rows(ops, ops->node, error, "/nodes/%s/storage", ops->node)
            : NULL;

    if (storages == NULL) {
        return NULL;
    }
    JsonObject *faults = json_object_new();
    for (size_t i = 0; i < G_N_ELEMENTS(services); i++) {
        if (!q_service_running(services[i])) {
            add_fault(faults, "service", services[i],
                      g_strdup_printf("%s is not running", services[i]));
        }
    }
    for (guint i = 0; i < json_array_get_length(storages); i++) {
        JsonObject *storage = json_array_get_object_element(storages, i);
        const char *id = q_json_string(storage, "storage", "");

        if (q_json_bool(storage, "enabled", true) && !q_json_bool(storage, "active", false)) {
            add_fault(faults, "storage", id, g_strdup_printf("storage '%s' is not active", id));
        }
    }
    g_autoptr(GPtrArray) conditions = cfs_conditions_read(ops->cfs, NULL);
    for (guint i = 0; i < conditions->len; i++) {
        const NodeCondition *condition = conditions->pdata[i];
        const NodeConditionType *type = node_condition_type(condition->kind);

        /* VMs that ran with KVM cannot return to a node without it. */
        if (type->is_fault || condition->kind == NODE_NO_KVM) {
            add_fault(faults, type->name, condition->subject, g_strdup(condition->text));
        }
    }
    return faults;
}

static bool
check_faults(Ops *ops, JsonObject *before, GError **error)
{
    g_autoptr(JsonObject) faults = update_health_faults(ops, error);
    g_autoptr(GList) keys = faults != NULL ? json_object_get_members(faults) : NULL;

    for (const GList *key = keys; key != NULL; key = key->next) {
        if (before == NULL || !json_object_has_member(before, key->data)) {
            return q_set_error(error, Q_ERROR_IO, "%s", q_json_string(faults, key->data, ""));
        }
    }
    return faults != NULL;
}

static bool
await_no_fault(Ops *ops, JsonObject *before, GError **error)
{
    int64_t deadline_ms = q_clock_mono_ms() + HEALTHY_WITHIN_MS;

    for (;; g_usleep(POLL_MS * G_TIME_SPAN_MILLISECOND)) {
        g_autoptr(GError) fault = NULL;

        if (check_faults(ops, before, &fault)) {
            return true;
        }
        if (q_clock_mono_ms() > deadline_ms) {
            return q_set_error(error, Q_ERROR_TIMEOUT, "%s is not healthy after %d s: %s",
                               ops->node, HEALTHY_WITHIN_MS / 1000, fault->message);
        }
        g_clear_pointer(&ops->cfs, cfs_client_free); /* the update may have restarted cfsd */
    }
}

/* Until the job has a newer replica than in @before, its earlier status. A run has no time limit.
 */
static bool
await_replica(Ops *ops, const char *source, JsonObject *before, GError **error)
{
    const char *id = q_json_string(before, "id", "");
    int64_t active_ms = q_clock_mono_ms();

    for (;; g_usleep(POLL_MS * G_TIME_SPAN_MILLISECOND)) {
        g_autoptr(JsonArray) jobs =
            update_get_rows(ops, source, error, "/nodes/%s/replication", source);
        JsonObject *job = update_find_row(jobs, "id", id);

        if (job == NULL || q_json_int(job, "last_sync", 0) != q_json_int(before, "last_sync", 0)) {
            return jobs != NULL; /* without the job, its VM has left @source */
        }
        if (strcmp(q_json_string(job, "state", ""), "syncing") == 0) {
            active_ms = q_clock_mono_ms();
        } else if (q_json_int(job, "fail_count", 0)
                       >= q_json_int(before, "fail_count", 0) + REPLICATION_TRIES
                   || q_clock_mono_ms() - active_ms > HEALTHY_WITHIN_MS) {
            return q_set_error(error, Q_ERROR_TIMEOUT, "replication job %s: %s", id,
                               q_json_string(job, "error", "it does not run"));
        } else if (!update_post(ops, source, NULL, error, "/nodes/%s/replication/%s/schedule_now",
                                source, id)) {
            return false;
        }
    }
}

static bool
await_replicas_from(Ops *ops, const char *source, GError **error)
{
    g_autoptr(JsonArray) jobs =
        update_get_rows(ops, source, error, "/nodes/%s/replication", source);

    for (guint i = 0; jobs != NULL && i < json_array_get_length(jobs); i++) {
        JsonObject *job = json_array_get_object_element(jobs, i);

        if (strcmp(q_json_string(job, "target", ""), ops->node) == 0
            && !q_json_bool(job, "disable", false) && !json_object_has_member(job, "remove_job")
            && !await_replica(ops, source, job, error)) {
            return false;
        }
    }
    return jobs != NULL;
}

bool
update_health_await(Ops *ops, JsonObject *before, GError **error)
{
    g_autoptr(GHashTable) online = NULL;
    g_autoptr(GPtrArray) nodes =
        await_no_fault(ops, before, error) ? ha_cluster_nodes(ops->cfs, &online, error) : NULL;

    for (guint i = 0; nodes != NULL && i < nodes->len; i++) {
        if (strcmp(nodes->pdata[i], ops->node) != 0
            && g_hash_table_contains(online, nodes->pdata[i])
            && !await_replicas_from(ops, nodes->pdata[i], error)) {
            return false;
        }
    }
    return nodes != NULL;
}

bool
update_needs_reboot(void)
{
    static const char prefix[] = "vmlinuz-";
    g_autoptr(GDir) boot = g_dir_open("/boot", 0, NULL);
    struct utsname running;
    const char *name;

    /* Debian's kernel packages do not create this file themselves. */
    if (access("/run/reboot-required", F_OK) == 0) {
        return true;
    }
    while (boot != NULL && uname(&running) == 0 && (name = g_dir_read_name(boot)) != NULL) {
        if (g_str_has_prefix(name, prefix)
            && strverscmp(name + strlen(prefix), running.release) > 0) {
            return true;
        }
    }
    return false;
}
