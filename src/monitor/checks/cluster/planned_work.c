#include <string.h>
#include "monitor/checks/table.h"
#include "ha/core/model/status.h"
#include "ops/update/core/state.h"
#include "ops/shutdown/core/state.h"
#include "guest/config/cluster_shutdown.h"
#include "guest/config/file.h"

static void
check_maintenance(Survey *survey, const char *updating)
{
    g_autofree char *text = cfs_read(survey->cfs, "ha/manager_status", nullptr, nullptr, nullptr);
    g_autoptr(HaStatus) status = ha_status_parse(text, nullptr);

    MONITOR_EACH_NODE (survey->cluster, node) {
        if (status != nullptr && g_hash_table_contains(status->requests, node->name)
            && strcmp(node->name, updating) != 0) {
            FOUND(survey, FINDING_MAINTENANCE, .node = node->name);
        }
    }
}

void
check_planned_work(Survey *survey)
{
    g_autofree char *text = cfs_read(survey->cfs, UPDATE_STATE_PATH, NULL, NULL, NULL);
    g_autoptr(JsonObject) object = text != NULL ? q_json_parse_object(text, -1, NULL) : NULL;
    g_autoptr(UpdateState) update = update_state_from_json(object);

    if (update->status == UPDATE_FAILED) {
        FOUND(survey, FINDING_UPDATE_FAILED, .node = update_state_node(update),
              .reason = update->error);
    }
    check_maintenance(survey, update->status == UPDATE_RUNNING ? update_state_node(update) : "");
}

static void
check_vm(Survey *survey, const char *node, const ShutdownVm *vm)
{
    uint32_t vmid = vm->vmid;
    CfsClient *cfs = survey->cfs;

    if (vm->state != SHUTDOWN_VM_FAILED) {
        return;
    }
    g_autoptr(GuestFile) file = guest_file_read(cfs, node, vmid, NULL);
    g_autoptr(GPtrArray) runs = file != NULL ? cfs_runs(cfs, vmid, NULL) : NULL;
    if (runs != NULL && runs->len == 0) {
        FOUND(survey, FINDING_VM_NOT_RESTARTED, .vmid = vmid, .node = node);
    }
}

void
check_shutdown(Survey *survey)
{
    bool is_unfinished = false;

    MONITOR_EACH_NODE (survey->cluster, node) {
        g_autofree char *text =
            node->online ? cfs_status_get(survey->cfs, node->name, SHUTDOWN_REPORT_KEY, NULL)
                         : NULL;
        g_autoptr(ShutdownReport) report = shutdown_report_parse(text);

        if (report == NULL) {
            continue;
        }
        is_unfinished = is_unfinished || report->phase != SHUTDOWN_DONE;
        for (guint n = 0; n < report->vms->len; n++) {
            check_vm(survey, node->name, report->vms->pdata[n]);
        }
    }
    if (is_unfinished) {
        FOUND(survey, FINDING_SHUTDOWN);
    }
}
