#include <string.h>
#include "base/property_string.h"
#include "ha/fence_run.h"
#include "ha/host_priv.h"
#include "ha/world/world.h"

/* Fence runs of this node's manager: HaEnv's power. */

typedef struct {
    HaHost *host;
    char *node;
    char *boot;
    uint64_t id;
    FenceRun *run;
} Power;

static void
power_free(gpointer data)
{
    Power *power = data;

    fence_run_free(power->run);
    g_free(power->node);
    g_free(power->boot);
    g_free(power);
}

static bool
is_held(const HaHost *host, const char *name, const Power *power)
{
    JsonObject *lease = ha_mirror_lease(host->mirror, name);

    return lease != NULL && q_is_word_of("held lapsed", q_json_string(lease, "state", ""))
           && strcmp(q_json_string(lease, "node", ""), power->node) == 0
           && strcmp(q_json_string(lease, "boot", ""), power->boot) == 0;
}

/* S36, right before `off`: no member, still that boot, and its lease still its own. */
static bool
may_go_on(gpointer data, GError **error)
{
    const Power *power = data;
    const HaHost *host = power->host;
    const char *boot = ha_mirror_boot(host->mirror, power->node);
    g_autofree char *agent = ha_agent_lease(power->node);

    if (!ha_mirror_quorate(host->mirror)) {
        return q_set_error(error, Q_ERROR_NO_QUORUM, "this node has lost quorum");
    }
    if (ha_mirror_online(host->mirror, power->node)) {
        return q_set_error(error, Q_ERROR_CONFLICT, "the node is a member again");
    }
    if (boot != NULL && strcmp(boot, power->boot) != 0) {
        return q_set_error(error, Q_ERROR_CONFLICT, "the node has rebooted since");
    }
    if (!is_held(host, agent, power) && !is_held(host, HA_MANAGER_LEASE, power)) {
        return q_set_error(error, Q_ERROR_CONFLICT, "its lease has a new holder");
    }
    return true;
}

static void
on_ended(gpointer data)
{
    ha_host_step_soon(((Power *)data)->host);
}

HaOutcome
ha_host_power(HaEnv *env, const HaPowerRun *run, GError **error)
{
    HaHost *host = (HaHost *)env;
    Power *power = g_hash_table_lookup(host->power, run->node);

    if (power == NULL || power->id != run->id) {
        power = g_new0(Power, 1);
        *power = (Power){ host, g_strdup(run->node), g_strdup(run->boot), run->id, NULL };
        g_hash_table_replace(host->power, g_strdup(run->node), power);
        FenceRunCalls calls = { may_go_on, on_ended, power };
        power->run = fence_run_new(run->tries, true, run->left_ms, &calls);
    }
    switch (fence_run_state(power->run)) {
    case FENCE_GOING:
        return HA_PENDING;
    case FENCE_DONE:
        return HA_DONE;
    case FENCE_FAILED:
        q_set_error(error, Q_ERROR_IO, "%s",
                    *fence_run_why(power->run) != '\0' ? fence_run_why(power->run)
                                                       : "no device is left to try");
        return HA_REFUSED;
    }
    return HA_REFUSED;
}

GHashTable *
ha_host_power_table(void)
{
    return g_hash_table_new_full(g_str_hash, g_str_equal, g_free, power_free);
}

bool
ha_host_power_is_off(const HaHost *host, JsonObject *lease)
{
    JsonObject *off =
        lease != NULL ? ha_mirror_off(host->mirror, q_json_string(lease, "node", "")) : NULL;

    return off != NULL && strcmp(q_json_string(lease, "state", ""), "held") == 0
           && strcmp(q_json_string(off, "state", ""), "done") == 0
           && strcmp(q_json_string(off, "boot", ""), q_json_string(lease, "boot", "-")) == 0;
}
