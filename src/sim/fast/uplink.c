#include "sim/fast/fast_priv.h"

/*
 * A host's VM bridge loses its uplink. Two of three VMs use that bridge, and every other VM has
 * `network-loss: migrate`.
 */

enum { MOVED_MS = 40000, KNOWN_MS = 15000 };

static bool
uses_bridge(const char *sid)
{
    return ha_sid_vmid(sid) % 3 != 0;
}

static bool
follows(const char *sid)
{
    return ha_sid_vmid(sid) % 2 == 0;
}

static bool
lacks(const Host *host, const char *sid)
{
    return host->no_uplink > 0 && uses_bridge(sid);
}

static bool
edit_configs(Fast *fast, State *state, gpointer data)
{
    g_autoptr(GPtrArray) sids = q_sorted_keys(state->world.configs);

    for (guint i = 0; i < sids->len; i++) {
        HaConfig *config = state_config(fast, state, sids->pdata[i]);
        g_autoptr(GStrvBuilder) names = g_strv_builder_new();

        for (guint h = 0; h < fast->count; h++) {
            if (lacks(fast->hosts[h], config->sid)) {
                g_strv_builder_add(names, fast->hosts[h]->name);
            }
        }
        g_strfreev(config->no_uplink);
        config->no_uplink = g_strv_builder_end(names);
        config->follows_uplink = follows(config->sid);
    }
    return true;
}

static bool
is_committed(const Fast *fast)
{
    GHashTableIter iter;
    gpointer value;

    g_hash_table_iter_init(&iter, fast->committed->world.configs); /* all of them: in any order */
    while (g_hash_table_iter_next(&iter, NULL, &value)) {
        const HaConfig *config = value;

        for (guint h = 0; h < fast->count; h++) {
            if (ha_config_lacks_uplink(config, fast->hosts[h]->name)
                != lacks(fast->hosts[h], config->sid)) {
                return false;
            }
        }
    }
    return true;
}

/* Repeats until a majority has stored it. */
static void
publish(Fast *fast, Host *host, uint64_t number, gpointer data)
{
    if (number > 0 && is_committed(fast)) {
        return;
    }
    check_disturbed(fast, FAST_HOSTS);
    cfs_edit(fast, edit_configs, NULL);
    fast_at(fast, fast->now_ms + 1000, host, -1, publish, 1, NULL, NULL);
}

static void
count_fault(Fast *fast, Host *host, const FaultPlan *plan, int more)
{
    bool is_switch = plan->what % 4 == 0; /* all hosts at once */

    for (guint i = 0; i < fast->count; i++) {
        fast->hosts[i]->no_uplink += is_switch || fast->hosts[i] == host ? more : 0;
    }
    fast_say(fast, host, "uplink %s%s", more > 0 ? "lost" : "is back",
             is_switch ? " on all hosts" : "");
    fast->uplink_events++;
    fast->uplink_ms = fast->now_ms;
    publish(fast, host, 0, NULL);
}

void
begin_uplink(Fast *fast, Host *host, const FaultPlan *plan)
{
    count_fault(fast, host, plan, 1);
}

void
end_uplink(Fast *fast, Host *host, const FaultPlan *plan)
{
    count_fault(fast, host, plan, -1);
}

static void
check_service(Fast *fast, const HaService *service, int64_t unchanged_ms)
{
    const HaConfig *config = check_config(fast, service->sid);
    bool is_cut_off = false;
    bool has_alternative = false;

    if (config == NULL || config->copies != NULL || config->state != HA_REQUEST_STARTED) {
        return;
    }
    for (guint i = 0; i < fast->count; i++) {
        const Host *host = fast->hosts[i];

        is_cut_off =
            is_cut_off || (lacks(host, service->sid) && g_str_equal(host->name, service->node));
        has_alternative = has_alternative || !lacks(host, service->sid);
        if (unchanged_ms > KNOWN_MS && lacks(host, service->sid)
            && g_strcmp0(host->name, service->target) == 0) {
            fast_violate(fast, 31, "%s migrates to %s, which has no uplink", service->sid,
                         host->name);
        }
    }
    fast->result->checks++;
    if (is_cut_off && has_alternative && follows(service->sid) && unchanged_ms > MOVED_MS
        && service->target == NULL) {
        fast_violate(fast, 31, "%s stays on %s, which has no uplink", service->sid, service->node);
    }
}

/* 31: in histories without other faults and without rules, VMs follow the uplinks. */
void
check_uplinks(Fast *fast)
{
    const HaWorld *world = &fast->committed->world;

    if (fast->uplink_events == 0 || fast->uplink_events != fast->fault_events
        || world->status == NULL || (world->rules_text != NULL && world->rules_text[0] != '\0')) {
        return;
    }
    g_autoptr(GPtrArray) sids = q_sorted_keys(world->status->services);
    for (guint i = 0; i < sids->len; i++) {
        check_service(fast, ha_status_service(world->status, sids->pdata[i]),
                      fast->now_ms - fast->uplink_ms);
    }
}
