#include "ops/update/vms.h"
#include <inttypes.h>
#include <string.h>
#include "guest/config/file.h"
#include "guest/operation/operation.h"
#include "ha/core/model/probe.h"
#include "ops/ha/files.h"
#include "ops/update/request.h"
#include "sys/clock.h"
#include "task/task.h"

/* HA's maintenance mode ends such a start, and the evacuation waits until the VM has left. A start
 * that is not slow is awaited, so that the plan includes its VM. */
static bool
is_slow_ha_start(const HaStatus *ha, const char *node, JsonObject *task)
{
    enum { SLOW_S = 20 };
    g_autofree char *sid = g_strconcat("vm:", q_json_string(task, "id", ""), NULL);
    const HaService *service = ha_status_service(ha, sid);

    return q_is_word_of("qmstart hastart", q_json_string(task, "type", ""))
           && q_clock_wall_s() - q_json_int(task, "starttime", 0) >= SLOW_S && service != NULL
           && g_strcmp0(service->node, node) == 0
           && (service->state == HA_STATE_STARTED || service->state == HA_STATE_MIGRATE
               || service->state == HA_STATE_RELOCATE);
}

/* @ha: (nullable): also skip the slow starts of its VMs */
static char *
running_task(Ops *ops, const char *node, const HaStatus *ha, GError **error)
{
    JsonObject *parameters = q_json_with_string("source", "active");

    json_object_set_int_member(parameters, "limit", 0);
    g_autoptr(JsonNode) list = update_get(ops, node, parameters, error, "/nodes/%s/tasks", node);
    JsonArray *rows = q_json_rows(list);

    /* The oldest one, so that the result changes rarely. */
    for (guint i = rows != NULL ? json_array_get_length(rows) : 0; i > 0; i--) {
        JsonObject *task = json_array_get_object_element(rows, i - 1);
        const char *upid = q_json_string(task, "upid", "");

        if (!json_object_has_member(task, "endtime") && g_strcmp0(upid, task_own_upid()) != 0
            && !q_is_word_of("vncproxy vncshell rollingupdate", q_json_string(task, "type", ""))
            && (ha == NULL || !is_slow_ha_start(ha, node, task))) {
            return g_strdup(upid);
        }
    }
    return list != NULL ? g_strdup("") : NULL;
}

/* A migration copies local disks before its target has a task, and lists do not name the target. */
static char *
running_migration(Ops *ops, GError **error)
{
    g_autoptr(JsonArray) rows = update_get_rows(ops, ops->node, error, "/cluster/tasks");
    g_autoptr(GHashTable) online = cfs_online_nodes(ops->cfs);

    for (guint i = 0; rows != NULL && i < json_array_get_length(rows); i++) {
        JsonObject *task = json_array_get_object_element(rows, i);

        if (strcmp(q_json_string(task, "type", ""), "qmigrate") == 0
            && !json_object_has_member(task, "endtime")
            && g_hash_table_contains(online, q_json_string(task, "node", ""))) {
            return g_strdup(q_json_string(task, "upid", ""));
        }
    }
    return rows != NULL ? g_strdup("") : NULL;
}

char *
update_awaited_task(Ops *ops, GError **error)
{
    g_autoptr(HaStatus) ha = ha_status_read(ops->cfs);
    g_autofree char *upid = running_task(ops, ops->node, ha, error);

    return upid != NULL && *upid == '\0' ? running_migration(ops, error) : g_steal_pointer(&upid);
}

static GuestFile *
read_vm(Ops *ops, uint32_t vmid)
{
    g_autofree char *node = guest_find_node(ops->cfs, vmid, NULL);

    return node != NULL ? guest_file_read(ops->cfs, node, vmid, NULL) : NULL;
}

char *
update_vm_lock(Ops *ops, uint32_t vmid)
{
    g_autoptr(GuestFile) file = read_vm(ops, vmid);

    return file != NULL ? g_strdup(guest_get(guest_config_main(file->config), "lock")) : NULL;
}

bool
update_vm_is_busy(Ops *ops, uint32_t vmid)
{
    g_autoptr(GuestFile) file = read_vm(ops, vmid);
    g_autofree char *task = file != NULL && !guest_file_check_lock(file, false, NULL)
                                ? running_task(ops, file->node, NULL, NULL)
                                : NULL;

    return task != NULL && *task != '\0';
}

int64_t
update_vm_startup_s(Ops *ops, uint32_t vmid, const char *name, int64_t fallback_s)
{
    g_autoptr(GuestFile) file = read_vm(ops, vmid);
    g_autoptr(QPropertyString) startup =
        file != NULL ? guest_get_properties(guest_config_main(file->config), "startup", NULL)
                     : NULL;

    return startup != NULL ? q_property_int(startup, name, fallback_s) : fallback_s;
}

/* Returns: (transfer full) (nullable): the probe that HA runs for the VM */
static HaProbe *
probe_of(const HaSections *resources, uint32_t vmid)
{
    g_autofree char *sid = g_strdup_printf("vm:%u", vmid);
    const QSection *section = resources != NULL ? ha_find_resource(resources, sid, NULL) : NULL;
    const char *text = section != NULL ? q_section_get(section, "probe", NULL) : NULL;

    return text != NULL && strcmp(q_section_get(section, "state", ""), "ignored") != 0
               ? ha_probe_parse(text, NULL)
               : NULL;
}

int64_t
update_vm_boot_s(Ops *ops, uint32_t vmid)
{
    g_autoptr(HaSections) resources = ha_sections_read(ops->cfs, HA_RESOURCES_FILE, NULL);
    g_autoptr(HaProbe) probe = probe_of(resources, vmid);
    int64_t up_s = update_vm_startup_s(ops, vmid, "up", 0);

    return MAX(up_s, probe != NULL ? probe->grace_s : 0);
}

static bool
check_probe(Ops *ops, const char *node, uint32_t vmid, GError **error)
{
    g_autoptr(HaSections) resources = ha_sections_read(ops->cfs, HA_RESOURCES_FILE, error);
    g_autoptr(HaProbe) probe = probe_of(resources, vmid);

    if (probe == NULL) {
        return resources != NULL;
    }
    g_autofree char *sid = g_strdup_printf("vm:%u", vmid);
    g_autofree char *path = g_strdup_printf("nodes/%s/lrm_status", node);
    g_autofree char *text = cfs_read(ops->cfs, path, NULL, NULL, NULL);
    g_autoptr(HaLrmStatus) lrm = text != NULL ? ha_lrm_status_parse(text, NULL) : NULL;

    return (lrm != NULL && lrm->ready != NULL && g_hash_table_contains(lrm->ready, sid))
           || q_set_error(error, Q_ERROR_CONFLICT, "the health probe of VM %u has not succeeded",
                          vmid);
}

bool
update_vm_check_up(Ops *ops, uint32_t vmid, GError **error)
{
    g_autoptr(GError) cause = NULL;
    g_autofree char *node = guest_find_node(ops->cfs, vmid, &cause);

    if (node == NULL) {
        return cause == NULL || q_propagate_error(error, &cause);
    }
    int64_t up_s = update_vm_startup_s(ops, vmid, "up", 0);
    g_autoptr(JsonNode) response =
        update_get(ops, node, NULL, error, "/nodes/%s/qemu/%u/status/current", node, vmid);
    if (response == NULL) {
        return false;
    }
    JsonObject *status = json_node_get_object(response);
    if (strcmp(q_json_string(status, "status", ""), "running") != 0) {
        return q_set_error(error, Q_ERROR_CONFLICT,
                           "VM %u, which the update has shut down, is not running", vmid);
    }
    if (up_s > 0 && q_json_int(status, "uptime", 0) <= up_s) {
        return q_set_error(error, Q_ERROR_CONFLICT,
                           "the startup delay of VM %u (up=%" PRId64 ") has not passed", vmid,
                           up_s);
    }
    return check_probe(ops, node, vmid, error);
}
