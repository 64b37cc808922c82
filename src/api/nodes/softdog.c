#include "api/nodes/softdog.h"
#include <string.h>
#include "sys/conf.h"
#include "sys/file.h"
#include "sys/service.h"

#define SAMPLES "/usr/share/quorate/softdog/"
#define DEVICE "/dev/watchdog"

enum { SAMPLE_MAX_BYTES = 65536 };

typedef struct {
    char *node;
} SoftdogArgs;

static bool
install(const char *sample, const char *path, const char *service, GError **error)
{
    g_autofree char *text = q_file_read(sample, SAMPLE_MAX_BYTES, NULL, error);

    return text != NULL && q_file_write_atomic(path, text, strlen(text), 0644, error)
           && q_service_restart(service, error);
}

static JsonNode *
enable_run(ApiCall *call, const void *data, GError **error)
{
    g_autofree char *device = q_conf_string("watchdog", "device", DEVICE);

    if (g_file_test(device, G_FILE_TEST_EXISTS)) {
        q_set_error(error, Q_ERROR_EXISTS, "node '%s' already has a watchdog, %s", call->node,
                    device);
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
    /* The kernel settings come first: quorate-watchdogd refuses softdog without them. */
    if (!install(SAMPLES "sysctl.conf", "/etc/sysctl.d/softdog.conf", "systemd-sysctl", error)
        || !install(SAMPLES "modules-load.conf", "/etc/modules-load.d/softdog.conf",
                    "systemd-modules-load", error)) {
        q_prefix_error(error, "cannot enable the software watchdog: ");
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
