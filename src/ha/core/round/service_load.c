#include "ha/core/round/round_state.h"

/* The nodes on which a service counts, for load and for rules. */

/* What a service loads, by its state. false: nothing. Borrowed names. */
bool
service_nodes(const HaRound *round, const HaService *service, const char **current,
              const char **target)
{
    *current = *target = NULL;
    switch (service->state) {
    case HA_STATE_NONE:
    case HA_STATES:
    case HA_STATE_STOPPED:
    case HA_STATE_REQUEST_START:
        break;
    case HA_STATE_STARTED:
    case HA_STATE_REQUEST_STOP:
    case HA_STATE_FENCE:
    case HA_STATE_FREEZE:
    case HA_STATE_ERROR:
    case HA_STATE_RECOVERY:
        *current = service->node;
        break;
    case HA_STATE_MIGRATE:
    case HA_STATE_RELOCATE:
        *current = service->node;
        *target = service->target;
        break;
    case HA_STATE_REQUEST_START_BALANCE:
        *target = service->target;
        break;
    }
    if (ha_usage_find(round->usage, *current) < 0) {
        *current = NULL;
    }
    if (ha_usage_find(round->usage, *target) < 0) {
        *target = NULL;
    }
    return *current != NULL || *target != NULL;
}

/* A stopped VM passes through freeze and request_stop whenever its LRM restarts. That must not
 * move the running VMs that a rule ties to it. */
bool
service_affinity_nodes(HaRound *round, const HaService *service, const char **current,
                       const char **target)
{
    if ((service->state == HA_STATE_FREEZE || service->state == HA_STATE_REQUEST_STOP)
        && round_request(round, service->sid) != HA_REQUEST_STARTED) {
        const HaConfig *config = round_config(round, service->sid);
        if (config != NULL && config->run == NULL) {
            *current = *target = NULL;
            return false;
        }
    }
    return service_nodes(round, service, current, target);
}

void
service_load(HaRound *round, const HaService *service)
{
    const char *current, *target;

    service_nodes(round, service, &current, &target);
    bool running = service->state == HA_STATE_STARTED ? service->running : current != NULL;
    ha_usage_set(round->usage, service->sid, current, target, running,
                 round_config(round, service->sid));
}
