#include "ops/shutdown/control.h"
#include "ops/ha/files.h"
#include "ops/shutdown/core/order.h"
#include "ops/shutdown/local.h"
#include "ops/shutdown/plan.h"
#include "ops/shutdown/service.h"
#include "sys/clock.h"

bool
shutdown_begin(const ShutdownCluster *cluster, const char *user, int64_t timeout_s, int64_t wait_s,
               GError **error)
{
    g_autofree char *id = g_uuid_string_random();
    g_autoptr(ShutdownRequest) request =
        shutdown_request_for(cluster->view, id, user, q_clock_wall_s(), timeout_s, wait_s);

    if (!shutdown_request_accept(cluster->view, request, error)) {
        return false;
    }
    bool launched = shutdown_service_launch(error);
    if (cluster->view->quorate) {
        /* So that the shutdown survives the loss of this node. After a failure, the task retries.
         */
        shutdown_plan_commit(cluster, request, NULL);
    }
    return launched;
}

static void G_GNUC_PRINTF(2, 3) add_warning(JsonArray *warnings, const char *format, ...)
{
    va_list arguments;

    va_start(arguments, format);
    g_autofree char *text = g_strdup_vprintf(format, arguments);
    va_end(arguments);
    json_array_add_string_element(warnings, text);
}

JsonArray *
shutdown_warnings(const ShutdownCluster *cluster, const GPtrArray *vms, int64_t timeout_s)
{
    g_autoptr(GPtrArray) nodes = ha_cluster_nodes(cluster->cfs, NULL, NULL);
    g_autoptr(UpdateState) reboot =
        shutdown_plan_reboot(cluster->cfs, q_clock_wall_s() - timeout_s);
    int64_t needed_s = shutdown_order_reserve_ms(vms, G_MAXINT64, G_MAXINT64) / 1000;
    int64_t window_s = timeout_s * SHUTDOWN_STOPPED_PERCENT / 100;
    JsonArray *warnings = json_array_new();

    if (!cluster->view->quorate) {
        add_warning(warnings, "there is no quorum: nothing is replicated, HA is not disarmed, and "
                              "VMs that HA has suspended are killed");
    }
    for (guint i = 0; nodes != NULL && i < nodes->len; i++) {
        const char *node = nodes->pdata[i];

        if (!shutdown_is_online(cluster->view, node) && reboot != NULL
            && g_str_equal(node, update_state_node(reboot))) {
            add_warning(
                warnings,
                "%s is rebooting for an update, and is shut down only if it returns within %d s",
                node, (int)(timeout_s * SHUTDOWN_OFF_PERCENT / 100));
        } else if (!shutdown_is_online(cluster->view, node)) {
            add_warning(warnings,
                        "%s is offline, and is not shut down unless it returns during the shutdown",
                        node);
        } else if (shutdown_is_plain(cluster, node)) {
            add_warning(warnings,
                        "%s runs no quorate-schedd: it gets an ordinary "
                        "shutdown, without the order and the deadline",
                        node);
        }
    }
    if (needed_s > window_s) {
        add_warning(warnings,
                    "the VMs have %" G_GINT64_FORMAT
                    " s to stop, but their shutdown timeouts add up to %" G_GINT64_FORMAT
                    " s: slow guests are stopped early",
                    window_s, needed_s);
    }
    return warnings;
}

/* @report: (nullable) */
static JsonObject *
node_status(const ShutdownView *view, const char *node, const ShutdownReport *report)
{
    JsonObject *row = q_json_with_string("node", node);
    const char *presence = shutdown_is_online(view, node) ? "online" : "offline";
    bool has_phase = report != NULL && report->phase != SHUTDOWN_NO_PHASE;

    json_object_set_string_member(row, "phase",
                                  has_phase ? shutdown_report_phase_name(report) : presence);
    json_object_set_int_member(row, "local", g_str_equal(node, view->node));
    json_object_set_array_member(
        row, "log", report != NULL ? shutdown_report_log_json(report) : json_array_new());
    return row;
}

JsonObject *
shutdown_status(const ShutdownCluster *cluster)
{
    const ShutdownView *view = cluster->view;
    g_autoptr(GPtrArray) nodes = ha_cluster_nodes(cluster->cfs, NULL, NULL);
    g_autoptr(ShutdownRequest) own = shutdown_request_read();
    const ShutdownRequest *running = own != NULL ? own : shutdown_in_progress(view);
    const ShutdownRequest *request = running != NULL ? running : view->record->request;
    bool starts = shutdown_record_is_open(view->record) || guest_cluster_shutdown_is_pending();
    JsonObject *status = json_object_new();
    JsonArray *rows = json_array_new();

    for (guint i = 0; nodes != NULL && i < nodes->len; i++) {
        const ShutdownReport *report = shutdown_report_of(view, nodes->pdata[i]);
        bool is_outdated = running != NULL && !shutdown_goes_down(report);

        starts = starts || shutdown_phase_is(report, SHUTDOWN_STARTING);
        json_array_add_object_element(
            rows, node_status(view, nodes->pdata[i], is_outdated ? NULL : report));
    }
    json_object_set_array_member(status, "nodes", rows);
    json_object_set_string_member(status, "state",
                                  running != NULL   ? "stopping"
                                  : starts          ? "starting"
                                  : request != NULL ? "done"
                                                    : "none");
    if (request != NULL) {
        json_object_set_string_member(status, "user", request->user);
        json_object_set_int_member(status, "starttime", request->started_at_s);
        json_object_set_int_member(status, "deadline", request->deadline_s);
    }
    return status;
}
