#include "ha/core/fencing/fence.h"
#include "sim/fast/fast_priv.h"

/*
 * Power devices: a run is a process of its own on the master's host, which outlives crmd and takes
 * its time; off, then status on a fresh session (S35). An alarm ends it after HA_OFF_RUN_MS, also
 * when its host stood still then: before it does anything else.
 */
typedef enum { RUN_LIVES, RUN_DONE, RUN_FAILED } RunState;

struct PowerRun {
    Host *master;
    guint boots; /* of the master: it dies with it */
    Host *target;
    char *boot;        /* that it is for */
    uint64_t life, id; /* of the manager's process that asked, and its number there */
    RunState state;
    int64_t alarm_ms;
};

static void
run_free(gpointer data)
{
    PowerRun *run = data;

    g_free(run->boot);
    g_free(run);
}

/* A run whose agent could still switch @host off. */
const PowerRun *
power_lives(Fast *fast, const Host *host)
{
    for (guint i = 0; i < fast->runs->len; i++) {
        const PowerRun *run = fast->runs->pdata[i];
        if (run->target == host && run->state == RUN_LIVES && run->master->power
            && run->master->boots == run->boots && fast->now_ms < run->alarm_ms)
            return run;
    }
    return NULL;
}

const char *
power_boot(const PowerRun *run)
{
    return run->boot;
}

/* ------------------------------------------------------------------ the agent */

static void
end_run(PowerRun *run, RunState state)
{
    if (run->state != RUN_LIVES)
        return;
    run->state = state;
    if (run->master->power && run->master->boots == run->boots)
        host_step_soon(run->master, PROC_CRMD);
}

static bool
agent_stands(Fast *fast, PowerRun *run, FastFunc again)
{
    if (run->state != RUN_LIVES || !run->master->power || run->master->boots != run->boots) {
        end_run(run, RUN_FAILED);
        return true;
    }
    if (run->master->frozen > 0) {
        fast_at(fast, fast->now_ms + 100, NULL, -1, again, 0, run, NULL);
        return true;
    }
    if (fast->now_ms < run->alarm_ms)
        return false;
    end_run(run, RUN_FAILED);
    return true;
}

static void
give_up(Fast *fast, Host *host, uint64_t number, gpointer data)
{
    if (!agent_stands(fast, data, give_up))
        end_run(data, RUN_FAILED);
}

static void
status(Fast *fast, Host *host, uint64_t number, gpointer data)
{
    PowerRun *run = data;

    if (!agent_stands(fast, run, status))
        end_run(run, run->target->power ? RUN_FAILED : RUN_DONE);
}

static void
switched_on(Fast *fast, Host *host, uint64_t boots, gpointer data)
{
    if (!host->power && host->boots == boots)
        host_power_on(host);
}

static void
switch_off(Fast *fast, Host *host, uint64_t number, gpointer data)
{
    PowerRun *run = data;

    if (agent_stands(fast, run, switch_off))
        return;
    check_switched_off(run->target, run->boot);
    if (fast->fence_fails > 0 && fast_chance(fast, fast->fence_fails)) {
        end_run(run, RUN_FAILED);
        return;
    }
    if (run->target->power) {
        host_power_off(run->target, "power device");
        fast_at(fast, fast->now_ms + fast_dice(fast, 8000, 40000), run->target, -1, switched_on,
                run->target->boots, NULL, NULL);
    }
    /* What was on its way to a disk when the power went has arrived by then (X of S38). */
    fast_at(fast, fast->now_ms + fast->timing.under_way_ms + fast_dice(fast, 0, 700), NULL, -1,
            status, 0, run, NULL);
}

/* S36: another look before it begins: that boot still, no member, its lease as it was. */
static bool
may_begin(Host *host, const HaPowerRun *wanted)
{
    const HaNode *node = g_hash_table_lookup(host->nodes, wanted->node);
    g_autofree char *name = ha_agent_lease(wanted->node);
    const HaLeaseView *lease = g_hash_table_lookup(host->visible->world.leases, name);

    return node != NULL && !node->online && g_strcmp0(node->boot, wanted->boot) == 0
           && lease != NULL && g_strcmp0(lease->boot, wanted->boot) == 0;
}

static PowerRun *
begin(Host *host, const HaPowerRun *wanted)
{
    Fast *fast = host->fast;
    PowerRun *run = fast_keep(fast, g_new0(PowerRun, 1), run_free);

    *run = (PowerRun){ host,
                       host->boots,
                       host_find(fast, wanted->node),
                       g_strdup(wanted->boot),
                       host->procs[PROC_CRMD].life,
                       wanted->id,
                       RUN_LIVES,
                       fast->now_ms + wanted->left_ms - 1 };
    g_ptr_array_add(fast->runs, run);
    if (wanted->tries->len == 0 || !may_begin(host, wanted)) {
        run->state = RUN_FAILED;
        return run;
    }
    fast_say(fast, host, "begins to switch off %s of %s", run->target->name, run->boot);
    int64_t takes_ms = fast->fence_slow > 0 ? fast_dice(fast, 2000, HA_OFF_RUN_MS + 4000)
                                            : fast_dice(fast, 300, 2500);
    fast_at(fast, run->alarm_ms, NULL, -1, give_up, 0, run, NULL);
    fast_at(fast, fast->now_ms + takes_ms, NULL, -1, switch_off, 0, run, NULL);
    return run;
}

HaOutcome
power_run(HaEnv *env, const HaPowerRun *wanted, GError **error)
{
    Host *host = ((Seat *)env)->host;
    Fast *fast = host->fast;
    PowerRun *run = NULL;

    for (guint i = 0; i < fast->runs->len && run == NULL; i++) {
        PowerRun *known = fast->runs->pdata[i];
        if (known->master == host && known->life == host->procs[PROC_CRMD].life
            && known->id == wanted->id)
            run = known;
    }
    if (run == NULL)
        run = begin(host, wanted);
    if (run->state == RUN_FAILED)
        q_set_error(error, Q_ERROR_TIMEOUT, "the device did not do it");
    return run->state == RUN_LIVES ? HA_PENDING : run->state == RUN_DONE ? HA_DONE : HA_REFUSED;
}

/* ------------------------------------------------------------------ on record */

/* Devices for all nodes, each tested. */
void
power_configure(Fast *fast, State *state)
{
    g_autoptr(GString) text = g_string_new(NULL);
    g_autoptr(HaFenceTrust) trust = ha_fence_trust_parse(NULL);

    for (guint i = 0; i < fast->count; i++)
        g_string_append_printf(text, "device pdu%u fence_sim ip=10.0.0.%u\nconnect pdu%u node=%s\n",
                               i + 1, i + 1, i + 1, fast->hosts[i]->name);
    g_autoptr(HaFenceConfig) config = ha_fence_parse(text->str);
    g_assert(ha_fence_problems(config)->len == 0);
    for (guint i = 0; i < fast->count; i++) {
        const char *node = fast->hosts[i]->name;
        g_autofree char *digest = ha_fence_digest(config, node, 0);
        ha_fence_trust_set(trust, node, ha_fence_device(config, node, 0), digest, 1, NULL);
    }
    state->world.fence_text = fast_keep(fast, g_strdup(text->str), g_free);
    state->world.fence_status_text = fast_keep(fast, ha_fence_trust_text(trust), g_free);
    state->world.fence_status_version = 1;
}

bool
power_holds(Fast *fast, const State *state, const HaChange *change, const char *boot_seen)
{
    const HaOff *off = ha_world_off(&state->world, change->node);

    if (change->count != HA_OFF_RUNNING)
        return off != NULL && off->state == HA_OFF_RUNNING && g_str_equal(off->boot, change->text)
               && ha_generation_compare(off->manager, change->generation) == 0
               && off->deadline_s == (int64_t)change->version;
    return apply_holds(&state->world, change->from, change->fenced_at)
           && !(off != NULL && off->state == HA_OFF_RUNNING)
           && !(off != NULL && off->state == HA_OFF_DONE && g_str_equal(off->boot, change->text))
           && (boot_seen == NULL || g_str_equal(boot_seen, change->text));
}

static void
off_free(gpointer data)
{
    ha_off_free(data);
}

void
power_apply(Fast *fast, State *state, const HaChange *change)
{
    HaOff *off = fast_keep(fast, g_new0(HaOff, 1), off_free);

    off->node = g_strdup(change->node);
    off->boot = g_strdup(change->text);
    off->manager = change->generation;
    off->deadline_s = (int64_t)change->version;
    off->state = (HaOffState)change->count;
    state_set_off(fast, state, off);
    if (off->state != HA_OFF_DONE)
        return;
    g_autoptr(GPtrArray) sids = q_sorted_keys(state->world.configs);
    for (guint i = 0; i < sids->len; i++) {
        const HaConfig *config = g_hash_table_lookup(state->world.configs, sids->pdata[i]);
        if (config->run != NULL && g_str_equal(config->run->node, off->node)
            && g_str_equal(config->run->boot, off->boot))
            state_config(fast, state, sids->pdata[i])->run->power_off = true;
    }
}

/* On record as switched off: nothing is believed that this boot says (S35). */
bool
power_refuses(const State *state, const char *node, const char *boot)
{
    const HaOff *off = ha_world_off(&state->world, node);

    return off != NULL && off->state == HA_OFF_DONE && g_strcmp0(off->boot, boot) == 0;
}
