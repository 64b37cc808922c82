#include "sim/fast/availability.h"
#include "ha/core/insight/explain.h"
#include "ha/core/insight/world_view.h"

/* The invariants of safety.md that this file checks. */
enum { VM_RUNS = 50, WORK_ENDS = 51, STOP_HAS_CAUSE = 52, COMMAND_IS_JUSTIFIED = 53 };

enum {
    STEP_MS = 1000,
    TRAILING_MS = 60000,  /* faults that repeat themselves go on for so long after their begin */
    ADMIN_MS = 30000,     /* until an administrator acts on a wait that does not end by itself */
    RETRIES_MS = 240000,  /* backoffs, start orders and tasks that are swapped out */
    SHUTDOWN_MS = 960000, /* a shutdown retries migrations, and waits for other nodes' VMs */
    COMMANDS_MAX = 4,     /* for one VM: it may lack a proof, a replica and a rule's consent */
};

typedef struct {
    int64_t since_ms; /* it should run and does not, or the last command was run */
    int commands;
} Outage;

typedef struct {
    Fast *fast;
    GHashTable *outages; /* sid -> Outage */
    int64_t begun_ms;
} Check;

static bool
any_fault(const Fast *fast, const FastFault *kinds, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        if (fast->result->counts[kinds[i]] > 0)
            return true;
    }
    return false;
}

static bool
is_up(const Host *host)
{
    return host != NULL && host->power && !host->going_down && !host->is_lost
           && net_is_member(host->fast->committed, host->index);
}

/* ------------------------------------------------------------------ stops (A4) */

void
availability_check_stop(const Qemu *qemu)
{
    /* These ask for a stop or a relocation, or make a VM unhealthy. */
    static const FastFault causes[] = { FAULT_REQUEST, FAULT_RESOURCES, FAULT_COMMANDS,  FAULT_SICK,
                                        FAULT_STORAGE, FAULT_LATE,      FAULT_UNKILLABLE };
    Fast *fast = qemu->host->fast;
    /* on-poweroff may request the stop late, after a restart or recovery; invariant 45 checks it.
     */
    bool has_powered_off = fast->result->counts[FAULT_GUEST_POWEROFF] > 0
                           && check_config(fast, qemu->sid)->state == HA_REQUEST_STOPPED;

    if (fast->options->checks_availability && !has_powered_off && !qemu->host->going_down
        && !guest_asks_for_stop(qemu) && !any_fault(fast, causes, G_N_ELEMENTS(causes)))
        fast_violate(fast, STOP_HAS_CAUSE, "HA stops %s on %s without a cause", qemu->sid,
                     qemu->host->name);
}

/* ------------------------------------------------------------------ VMs (A1, A2) */

static bool
has_disks_on(const HaConfig *config, const Host *host)
{
    const HaCopy *copy =
        config->copies != NULL ? g_hash_table_lookup(config->copies, host->name) : NULL;

    return config->copies == NULL || g_str_equal(config->node, host->name)
           || (copy != NULL && copy->doubt == NULL);
}

static bool
has_node(Fast *fast, const HaConfig *config, bool within_rules)
{
    for (guint i = 0; i < fast->count; i++) {
        const Host *host = fast->hosts[i];

        if (is_up(host) && has_disks_on(config, host)
            && (!within_rules
                || rules_surely_allow(&fast->committed->world, config->sid, host->name)))
            return true;
    }
    return false;
}

static int64_t
bound_ms(const Fast *fast)
{
    return RETRIES_MS + 4 * (int64_t)fast->timing.lapse_ms
           + (int64_t)fast->committed->world.datacenter->reboot_wait_s * 1000;
}

/* (transfer full) (nullable): what `ha-manager explain` says on a node with quorum */
static JsonObject *
ask_product(Fast *fast, const char *sid)
{
    for (guint i = 0; i < fast->count; i++) {
        Host *host = fast->hosts[i];

        if (!is_up(host) || !host->quorate || host->crm == NULL)
            continue;
        HaEnv *env = &host->crm_seat.env;
        const HaWorld *world = env->read(env);
        if (world->error != NULL)
            continue;
        g_autoptr(HaView) view = ha_view_new(world, env->timing, host->name);
        return ha_explain_wait(view, sid, &(HaExplainFacts){ .node = host->name });
    }
    return NULL;
}

/* By the history's own facts, not by the reason that the product gives. */
static bool
may_need_command(Fast *fast, const HaConfig *config)
{
    /* These make its starts or stops fail, which may use up its attempts (A3). */
    static const FastFault failures[] = { FAULT_BAD_STARTS, FAULT_BAD_STOPS, FAULT_SICK, FAULT_GONE,
                                          FAULT_LATE };
    const HaWorld *world = &fast->committed->world;
    const HaService *service = ha_status_service(world->status, config->sid);
    const HaRun *run = config->run;

    if (run != NULL && ha_generation_none(run->guard) && !run->stated_dead
        && !is_up(host_find(fast, run->node)))
        return true; /* the proof of its stop is lost */
    if (service != NULL && service->state == HA_STATE_ERROR)
        return any_fault(fast, failures, G_N_ELEMENTS(failures));
    if (!has_node(fast, config, true))
        return true;
    if (is_up(host_find(fast, config->node)))
        return false;
    /* Its newest writes are lost, or the administrator has asked it to wait for its node. */
    return config->copies != NULL
           || (g_str_equal(world->datacenter->shutdown_policy, "freeze") && service != NULL
               && service->state == HA_STATE_FREEZE);
}

/* Returns: whether the VM is still expected to start */
static bool
follow_outage(Fast *fast, const HaConfig *config, Outage *outage)
{
    int64_t down_ms = fast->now_ms - outage->since_ms;

    if (down_ms < ADMIN_MS + 2 * (int64_t)fast->timing.lapse_ms)
        return true;
    g_autoptr(JsonObject) wait = ask_product(fast, config->sid);
    const char *reason = wait != NULL ? q_json_string(wait, "reason", "") : "nothing";
    const char *command = wait != NULL ? q_json_string(wait, "command", NULL) : NULL;
    bool is_overdue = down_ms >= bound_ms(fast);
    bool is_forbidden = !has_node(fast, config, true);

    if (is_forbidden && (command == NULL || fast->combined != NULL))
        return false; /* several rules at once: combined.c judges those */
    if (!is_overdue && !is_forbidden && (command == NULL || q_json_bool(wait, "automatic", false)))
        return true;
    if (command == NULL || outage->commands == COMMANDS_MAX)
        fast_violate(fast, VM_RUNS, "%s is down after %d commands, and waits for: %s", config->sid,
                     outage->commands, reason);
    else if (!may_need_command(fast, config))
        fast_violate(fast, COMMAND_IS_JUSTIFIED, "%s needs '%s' (%s), although nothing was lost",
                     config->sid, command, reason);
    else if (!remedy_run(fast, command) && !is_forbidden)
        fast_violate(fast, VM_RUNS, "%s is down, and '%s' fails", config->sid, command);
    outage->commands++;
    outage->since_ms = fast->now_ms;
    return outage->commands <= COMMANDS_MAX;
}

static bool
all_vms_run(Check *check)
{
    Fast *fast = check->fast;
    g_autoptr(GPtrArray) sids = q_sorted_keys(fast->committed->world.configs);
    bool all_run = true;

    for (guint i = 0; i < sids->len && !fast->over; i++) {
        const HaConfig *config = check_config(fast, sids->pdata[i]);
        Outage *outage = g_hash_table_lookup(check->outages, config->sid);

        fast->result->checks++;
        if (config->unmanaged || config->state != HA_REQUEST_STARTED || config->node == NULL
            || check_runs_anywhere(fast, config->sid) || !has_node(fast, config, false)) {
            g_hash_table_remove(check->outages, config->sid);
            continue;
        }
        if (outage == NULL) {
            outage = g_new0(Outage, 1);
            outage->since_ms = fast->now_ms;
            g_hash_table_insert(check->outages, g_strdup(config->sid), outage);
        }
        all_run = !follow_outage(fast, config, outage) && all_run;
    }
    return all_run;
}

/* ------------------------------------------------------------------ work (A6) */

/* (transfer full) (nullable): a reboot, maintenance, task or migration that has not ended */
static char *
unfinished_work(Fast *fast)
{
    const HaStatus *status = fast->committed->world.status;
    g_autofree const HaService **services = q_sorted_values(status->services);

    if (net_open(fast) == NULL)
        return g_strdup("the loss of quorum");
    for (guint i = 0; i < fast->count; i++) {
        const Host *host = fast->hosts[i];

        if (host->power && host->going_down)
            return g_strdup_printf("the shutdown of %s", host->name);
        if (is_up(host) && host->tasks->len > 0)
            return g_strdup_printf("a task on %s", host->name);
        if (is_up(host) && services[0] != NULL
            && ha_status_node(status, host->name) == HA_NODE_MAINTENANCE)
            return g_strdup_printf("the maintenance of %s", host->name);
    }
    for (guint i = 0; services[i] != NULL; i++) {
        HaState state = services[i]->state;

        if (state == HA_STATE_MIGRATE || state == HA_STATE_RELOCATE || state == HA_STATE_FENCE
            || (state == HA_STATE_FREEZE && is_up(host_find(fast, services[i]->node))))
            return g_strdup_printf("state %s of %s", ha_state_name(state), services[i]->sid);
    }
    return status->disarm_mode != NULL ? g_strdup("the disarm") : NULL;
}

/* ------------------------------------------------------------------ the check */

/* Lost nodes stay lost only if the others are a majority. */
static void
power_hosts_on(Fast *fast)
{
    guint staying = 0;

    for (guint i = 0; i < fast->count; i++)
        staying += !fast->hosts[i]->is_lost && net_is_member(fast->committed, i);
    for (guint i = 0; i < fast->count; i++) {
        Host *host = fast->hosts[i];

        host->is_lost = host->is_lost && 2 * staying > net_members(fast->committed);
        if (net_is_member(fast->committed, i))
            host_switch_on(host);
    }
}

static int64_t
faults_end_ms(const Fast *fast, const GArray *faults)
{
    int64_t end_ms = fast->now_ms;

    for (guint i = 0; i < faults->len; i++) {
        const FaultPlan *plan = &g_array_index(faults, FaultPlan, i);
        bool repeats = plan->kind == FAULT_FLAP || plan->kind == FAULT_DYING;

        end_ms = MAX(end_ms, plan->at_ms + MAX(plan->lasts_ms, repeats ? TRAILING_MS : 0) + 5000);
    }
    return end_ms;
}

/* An administrator whose change was lost gets an error, and repeats it. */
static void
repeat_lost_edits(Fast *fast, const GArray *faults)
{
    if (fast->lost_edits == 0 || net_open(fast) == NULL)
        return;
    fast->lost_edits = 0;
    for (guint i = 0; i < faults->len; i++)
        fault_repeat_edit(fast, &g_array_index(faults, FaultPlan, i));
}

void
availability_check(Fast *fast, const GArray *faults)
{
    g_autoptr(GHashTable) outages = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, g_free);
    Check check = { fast, outages, faults_end_ms(fast, faults) };

    for (int64_t now_ms = check.begun_ms; !fast->over; now_ms += STEP_MS) {
        fast_go_until(fast, now_ms);
        if (fast->over)
            return;
        power_hosts_on(fast);
        repeat_lost_edits(fast, faults);
        g_autofree char *work = unfinished_work(fast);
        bool has_quorum = net_open(fast) != NULL;
        if (!has_quorum)
            g_hash_table_remove_all(outages);
        if (has_quorum && all_vms_run(&check) && work == NULL)
            return;
        if (now_ms - check.begun_ms > COMMANDS_MAX * bound_ms(fast) + SHUTDOWN_MS)
            fast_violate(fast, WORK_ENDS, "%s does not end", work != NULL ? work : "an outage");
    }
}
