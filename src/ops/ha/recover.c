#include "ops/ha/recover.h"
#include "cfs/client/cluster_version.h"
#include "ops/ha/files.h"
#include "ops/ha/node_down.h"
#include "ops/ha/request.h"

char *
ha_requested_state(CfsClient *cfs, const char *sid)
{
    g_autoptr(HaSections) resources = ha_sections_read(cfs, HA_RESOURCES_FILE, NULL);
    const QSection *section = resources != NULL ? ha_find_resource(resources, sid, NULL) : NULL;
    const char *state = section != NULL ? q_section_get(section, "state", "started") : NULL;

    return g_strdup(g_strcmp0(state, "enabled") == 0 ? "started" : state);
}

static bool
check_frozen(CfsClient *cfs, const HaService *service, GError **error)
{
    g_autofree char *requested = ha_requested_state(cfs, service->sid);

    /* For HA, a node below the cluster version is offline. */
    if (node_down_is_online(cfs, service->node)
        && cluster_version_check_peer(cfs, service->node, NULL)) {
        return q_set_error(error, Q_ERROR_CONFLICT,
                           "cannot recover %s: its node '%s' is online. If quorate-lrmd is stopped "
                           "there, start it",
                           service->sid, service->node);
    }
    return g_strcmp0(requested, "started") == 0
           || q_set_error(error, Q_ERROR_CONFLICT,
                          "cannot recover %s: its requested state is not started. First run: "
                          "ha-manager set %s --state started",
                          service->sid, service->sid);
}

bool
ha_request_recovery(CfsClient *cfs, const char *sid, GError **error)
{
    g_autoptr(HaStatus) status = ha_status_read(cfs);
    const HaService *service = ha_status_service(status, sid);

    if (!ha_check_armed(status, error)) {
        return false;
    }
    if (service == NULL
        || (service->state != HA_STATE_ERROR && service->state != HA_STATE_FREEZE)) {
        return q_set_error(
            error, Q_ERROR_CONFLICT,
            "cannot recover %s: it is neither in state error nor frozen. To see what "
            "it does, run: ha-manager explain %s",
            sid, sid);
    }
    if (service->state == HA_STATE_FREEZE && !check_frozen(cfs, service, error)) {
        return false;
    }
    g_autofree char *line = g_strdup_printf("recover %s", sid);
    return ha_queue_command(cfs, line, error);
}
