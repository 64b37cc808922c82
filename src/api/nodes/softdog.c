#include "api/nodes/softdog.h"
#include <string.h>
#include "ops/ha/watchdog.h"
#include "sys/conf.h"
#include "sys/service.h"

#define DEVICE "/dev/watchdog"

typedef struct {
    char *node;
} SoftdogArgs;

static JsonNode *
enable_run(ApiCall *call, const void *data, GError **error)
{
    g_autofree char *device = q_conf_string("watchdog", "device", DEVICE);

    if (g_file_test(device, G_FILE_TEST_EXISTS)) {
        q_set_error(error, Q_ERROR_EXISTS,
                    "node '%s' already has a watchdog, %s; if HA cannot use it, run 'pvecm setup' "
                    "on that node",
                    call->node, device);
        return NULL;
    }
    if (strcmp(device, DEVICE) != 0) {
        q_set_error(error, Q_ERROR_UNSUPPORTED,
                    "node '%s' is set to use the watchdog %s: remove 'device' from "
                    "/etc/quorate/quorate.conf first",
                    call->node, device);
        return NULL;
    }
    if (!q_service_has_systemd()) {
        q_set_error(error, Q_ERROR_UNSUPPORTED, "node '%s' does not run systemd", call->node);
        return NULL;
    }
    if (!ha_watchdog_enable_softdog(error)) {
        return NULL;
    }
    if (!g_file_test(DEVICE, G_FILE_TEST_EXISTS)) {
        q_set_error(error, Q_ERROR_IO,
                    "the module softdog did not load: see 'journalctl -u systemd-modules-load'");
        return NULL;
    }
    return q_json_node_null();
}

static const ApiMethod enable = {
    .verb = API_POST,
    .path = "/nodes/{node}/softdog",
    .doc = "Enable Linux's software watchdog on a node that has no watchdog. The node then also "
           "reboots after a kernel error or lockup.",
    .params =
        (const ApiParam[]){ API_PARAM(SoftdogArgs, node, API_NODE, .doc = "Node name."), { 0 } },
    .access = "root",
    .on_node = "node",
    .as_root = true,
    .run = enable_run,
};

const ApiMethod *const api_nodes_softdog_methods[] = { &enable, NULL };
