#include "ops/ha/watchdog.h"
#include <string.h>
#include <unistd.h>
#include "ha/watchdog/watchdog_client.h"
#include "ha/watchdog/watchdog_report.h"
#include "ops/ha/files.h"
#include "ops/ha/node_down.h"
#include "ops/ha/times.h"
#include "sys/file.h"
#include "sys/service.h"
#include "sys/wait.h"

#define SAMPLES "/usr/share/quorate/softdog/"

enum { SAMPLE_MAX_BYTES = 65536 };
enum { DOWN_MS = 300000, BACK_MS = 900000, REPORT_MS = 60000, POLL_MS = 500 };

JsonObject *
ha_watchdog_report(CfsClient *cfs, const char *node)
{
    g_autofree char *text = cfs_status_get(cfs, node, WATCHDOG_REPORT_KEY, NULL);

    return text != NULL ? q_json_parse_object(text, -1, NULL) : NULL;
}

char *
ha_watchdog_test_text(JsonObject *test)
{
    bool fired = strcmp(q_json_string(test, "result", ""), "fired") == 0;

    return g_strdup_printf("with a timeout of %g s, the watchdog %s the node within %.1f s",
                           (double)q_json_int(test, "timeout_ms", 0) / 1000,
                           fired ? "reset" : "did NOT reset",
                           (double)q_json_int(test, "fired_ms", 0) / 1000);
}

bool
ha_watchdog_begin_test(Ops *ops, GError **error)
{
    if (!node_down_check(ops, ops->node, "resets", error)) {
        return false;
    }
    sync(); /* the reset drops the page cache */
    return watchdog_client_test(Q_WATCHDOG_SOCKET, error)
           || q_prefix_error(error, "cannot test the watchdog of '%s': ", ops->node);
}

/* Returns: (transfer full) (nullable): the result that @node has published */
static JsonObject *
published_test(CfsClient *cfs, const char *node)
{
    g_autoptr(JsonObject) report = ha_watchdog_report(cfs, node);
    JsonObject *test = report != NULL ? q_json_object(report, "test") : NULL;

    return test != NULL ? json_object_ref(test) : NULL;
}

/* Returns: (transfer full): the result of the test that was begun under @boot. @old: (nullable):
 * the result before it */
static JsonObject *
await_result(Ops *ops, const char *node, const char *boot, JsonObject *old, GError **error)
{
    const char *problem = "it was not reset";
    QWait wait = q_wait_begin(DOWN_MS, POLL_MS);
    bool down = false;
    bool back = false;

    do {
        g_autoptr(JsonObject) test = published_test(ops->cfs, node);
        g_autofree char *now = node_down_boot(ops->cfs, node);

        if (test != NULL && strcmp(q_json_string(test, "boot", ""), boot) == 0
            && (old == NULL || !json_object_equal(old, test))) {
            return g_steal_pointer(&test);
        }
        if (!down && !node_down_is_online(ops->cfs, node)) {
            ops_log(ops, "'%s' is down; waiting for it to boot", node);
            problem = "it has not come back; power it on if a fence device has switched it off, "
                      "and see the result in 'ha-manager status'";
            wait = q_wait_begin(BACK_MS, POLL_MS);
            down = true;
        } else if (!back && now != NULL && strcmp(now, boot) != 0) {
            problem = "it has booted without a result; see the log of its quorate-watchdogd";
            wait = q_wait_begin(REPORT_MS, POLL_MS);
            down = back = true;
        }
    } while (q_wait_pause(&wait, NULL));
    q_set_error(error, Q_ERROR_TIMEOUT, "watchdog test of '%s' failed: %s", node, problem);
    return NULL;
}

static bool
report_result(Ops *ops, const char *node, JsonObject *test, GError **error)
{
    g_autofree char *text = ha_watchdog_test_text(test);

    if (strcmp(q_json_string(test, "result", ""), "fired") != 0) {
        return q_set_error(error, Q_ERROR_UNSUPPORTED,
                           "watchdog test of '%s' failed: %s; the node takes no part in HA until "
                           "it passes the test or has another watchdog",
                           node, text);
    }
    ops_log(ops, "%s: %s", node, text);
    g_autoptr(HaTimes) times = ha_times_read(ops->cfs, NULL);
    const HaNodeTimes *own = times != NULL ? ha_times_node(times, node) : NULL;
    if (own != NULL) {
        ops_log(ops, "%s: its VMs fail over in %g s", node, ha_failover_s(own->wanted.lapse_ms));
    }
    return true;
}

static bool
test_other_node(Ops *ops, const char *node, GError **error)
{
    g_autofree char *path = g_strdup_printf("/nodes/%s/watchdog-test", node);
    g_autofree char *boot = node_down_boot(ops->cfs, node);
    g_autoptr(JsonObject) old = published_test(ops->cfs, node);
    g_autoptr(JsonObject) parameters = json_object_new();

    if (boot == NULL || !node_down_is_online(ops->cfs, node)) {
        return q_error_blame(error, "node", "node '%s' is offline", node);
    }
    if (!node_down_check(ops, node, "resets", error)) {
        return false;
    }
    g_autoptr(JsonNode) begun =
        ops->host->call_node(ops->data, node, "POST", path, parameters, error);
    if (begun == NULL) {
        return false;
    }
    ops_log(ops, "'%s' has stopped feeding its watchdog and will be reset", node);
    g_autoptr(JsonObject) test = await_result(ops, node, boot, old, error);
    return test != NULL && report_result(ops, node, test, error);
}

bool
ha_watchdog_run_test(Ops *ops, const char *node, GError **error)
{
    CfsClient *cfs = ops_cfs(ops, error);

    if (cfs == NULL || !ha_check_node(cfs, "node", node, false, error)) {
        return false;
    }
    if (strcmp(node, ops->node) != 0) {
        return test_other_node(ops, node, error);
    }
    if (!ha_watchdog_begin_test(ops, error)) {
        return false;
    }
    ops_log(ops, "this node has stopped feeding its watchdog and will be reset; after the boot, "
                 "'ha-manager status' shows the result");
    return true;
}

static bool
install(const char *sample, const char *path, const char *service, GError **error)
{
    g_autofree char *text = q_file_read(sample, SAMPLE_MAX_BYTES, NULL, error);

    return text != NULL && q_file_write_atomic(path, text, strlen(text), 0644, error)
           && q_service_restart(service, error);
}

bool
ha_watchdog_enable_softdog(GError **error)
{
    /* The kernel settings come first: quorate-watchdogd refuses softdog without them. */
    return (install(SAMPLES "sysctl.conf", "/etc/sysctl.d/softdog.conf", "systemd-sysctl", error)
            && install(SAMPLES "modules-load.conf", "/etc/modules-load.d/softdog.conf",
                       "systemd-modules-load", error))
           || q_prefix_error(error, "cannot enable the software watchdog: ");
}

bool
ha_watchdog_is_armed(void)
{
    g_autofree char *deadlines = q_file_read_or_empty(WATCHDOG_DEADLINES_PATH);

    return *deadlines != '\0';
}
