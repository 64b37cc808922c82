#include "ha/core/insight/trial.h"
#include "ha/core/crm/crm_priv.h"
#include "ha/core/fencing/fence.h"
#include "ha/core/insight/world_view.h"
#include "ha/core/model/snapshot.h"

enum { ROUNDS_MAX = 60, CLOCK_MS = 1000000 };

struct HaTrial {
    HaEnv env; /* first */
    HaWorld *world;
    HaLocal local;
    Crm *crm;
    int64_t now_ms;
    bool hardware;         /* only a power device proves that a node is off */
    bool committed;        /* in the step under way */
    GHashTable *moves;     /* sid -> HaTrialMove */
    GHashTable *failed;    /* names of nodes: a set */
    GHashTable *leaving;   /* likewise: they were shutting down when the trial began */
    GHashTable *recovered; /* sids: a set. Unlike a migration, that applies pending changes */
    GHashTable *paused;    /* sids whose migration waits for ha_trial_fail(): a set */
    bool stalled;          /* an LRM left an order undone in this step */
    int waited_ms;
    int migrations;
    int fencing_s; /* the longest of the failed nodes; it has been added to wall_s */
};

static void
move_free(gpointer data)
{
    HaTrialMove *move = data;

    g_free(move->sid);
    g_free(move->from);
    g_free(move->to);
    g_free(move->started_on);
    g_free(move->via);
    g_free(move);
}

/* ------------------------------------------------------------------ the manager's window */

static HaTime
trial_now(HaEnv *env)
{
    int64_t ms = ((HaTrial *)env)->now_ms;
    return (HaTime){ ms, ms };
}

static const HaWorld *
trial_read(HaEnv *env)
{
    return ((HaTrial *)env)->world;
}

/* A node that is away is fenced when it is asked for: its lease lapses sooner or later. */
static HaOutcome
fence(HaWorld *world, const char *name)
{
    HaLeaseView *lease = g_hash_table_lookup(world->leases, name);

    if (lease == NULL) {
        lease = g_new0(HaLeaseView, 1);
        lease->node = g_strdup("");
        lease->boot = g_strdup("");
        g_hash_table_insert(world->leases, g_strdup(name), lease);
    }
    if (lease->state != HA_LEASE_FENCED)
        lease->generation.sequence++;
    lease->state = HA_LEASE_FENCED;
    return HA_DONE;
}

static bool
is_proven_off(const HaTrial *trial, const char *lease_name)
{
    const HaLeaseView *lease = g_hash_table_lookup(trial->world->leases, lease_name);

    return !trial->hardware || lease == NULL || lease->state == HA_LEASE_FREE
           || lease->state == HA_LEASE_FENCED
           || ha_fence_any_trusted(trial->world->fence_text, trial->world->fence_status_text,
                                   lease->node);
}

static HaOutcome
trial_lease_hold(HaEnv *env, const char *name, HaLease *lease)
{
    HaTrial *trial = (HaTrial *)env;

    lease->generation = (HaGeneration){ G_MAXUINT32, trial->world->status_version };
    lease->heard = trial_now(env);
    return g_str_equal(name, HA_MANAGER_LEASE) ? HA_DONE
           : is_proven_off(trial, name)        ? fence(trial->world, name)
                                               : HA_PENDING;
}

static HaOutcome
trial_lease_release(HaEnv *env, const char *name, HaGeneration generation)
{
    return HA_DONE;
}

static HaOutcome
trial_guard(HaEnv *env, HaGuardVerb verb, HaGeneration generation, HaTime deadline)
{
    return HA_DONE;
}

static HaOutcome
trial_submit(HaEnv *env, const HaJob *job, int *rc)
{
    return HA_REFUSED; /* a manager runs nothing itself */
}

static void
replace(char **text, const char *value)
{
    g_free(*text);
    *text = g_strdup(value);
}

static void
apply(HaWorld *world, const HaChange *change)
{
    HaConfig *config =
        change->sid != NULL ? g_hash_table_lookup(world->configs, change->sid) : NULL;
    g_autofree char *lease = change->node != NULL ? ha_agent_lease(change->node) : NULL;
    HaLeaseView *view = lease != NULL ? g_hash_table_lookup(world->leases, lease) : NULL;

    switch (change->kind) {
    case HA_CHANGE_RECOVER:
        replace(&config->node, change->to);
        g_clear_pointer(&config->disks.fault, g_free);
        g_clear_pointer(&config->run, ha_run_free);
        break;
    case HA_CHANGE_SET_REQUEST:
        ha_request_parse(change->text, &config->state);
        break;
    case HA_CHANGE_CLEAR_LOCK:
        g_clear_pointer(&config->lock, g_free);
        break;
    case HA_CHANGE_COMMANDS:
        g_ptr_array_remove_range(world->commands, 0,
                                 MIN((guint)change->count, world->commands->len));
        break;
    case HA_CHANGE_RULES:
        replace(&world->rules_text, change->text);
        break;
    case HA_CHANGE_DROP_GROUP:
        g_clear_pointer(&config->group, g_free);
        config->failback = config->failback && change->text == NULL;
        break;
    case HA_CHANGE_GROUPS:
        replace(&world->groups_text, change->text);
        break;
    case HA_CHANGE_GIVE:
        if (view != NULL)
            view->state = HA_LEASE_FREE;
        break;
    default:
        break; /* the status is taken as a whole; the rest is of local managers */
    }
}

static HaOutcome
trial_commit(HaEnv *env, const HaCommit *commit, GError **error)
{
    HaTrial *trial = (HaTrial *)env;

    for (guint i = 0; i < commit->changes->len; i++)
        apply(trial->world, commit->changes->pdata[i]);
    trial->committed = true;
    return HA_DONE;
}

static void
note_move(HaTrial *trial, const char *sid, const char *from, const char *to, const char *action)
{
    HaTrialMove *move = g_hash_table_lookup(trial->moves, sid);

    if (sid == NULL || from == NULL || to == NULL)
        return;
    if (move == NULL) {
        move = g_new0(HaTrialMove, 1);
        move->sid = g_strdup(sid);
        move->from = g_strdup(from);
        g_hash_table_insert(trial->moves, move->sid, move);
    }
    if (g_strcmp0(move->action, "migrate") == 0 && move->via == NULL)
        move->via = g_strdup(move->to);
    replace(&move->to, to);
    trial->migrations += g_str_equal(action, "migrate");
    if (g_str_equal(action, "recover"))
        g_hash_table_add(trial->recovered, g_strdup(sid));
    /* Who is recovered and moved on was down all the same. */
    if (g_strcmp0(move->action, "recover") != 0)
        move->action = action;
}

static void
trial_emit(HaEnv *env, const HaEvent *event)
{
    HaTrial *trial = (HaTrial *)env;
    const char *sid = ha_event_string(event, HA_F_SID);
    const char *to = ha_event_string(event, HA_F_TO);
    const HaService *service = sid != NULL ? ha_status_service(trial->world->status, sid) : NULL;

    if (ha_event_kind(event) == HA_EVENT_SERVICE_RECOVERED)
        note_move(trial, sid, ha_event_string(event, HA_F_FROM), to, "recover");
    else if (ha_event_kind(event) == HA_EVENT_MOVE_DECIDED && service != NULL)
        note_move(trial, sid, service->node, to,
                  g_strcmp0(ha_event_string(event, HA_F_ACTION), "migrate") == 0 ? "migrate"
                                                                                 : "relocate");
    else if (ha_event_kind(event) == HA_EVENT_SERVICE_STATE && service != NULL
             && g_strcmp0(to, ha_state_name(HA_STATE_REQUEST_START_BALANCE)) == 0)
        note_move(trial, sid, service->node, ha_event_string(event, HA_F_TARGET), "start");
}

/* ------------------------------------------------------------------ local managers that obey */

static HaLrmStatus *
local_manager(HaTrial *trial, const char *node)
{
    HaLrmStatus *lrm = g_hash_table_lookup(trial->world->lrm, node);

    if (lrm == NULL) {
        lrm = ha_lrm_status_new();
        lrm->state = g_strdup("active");
        g_hash_table_insert(trial->world->lrm, g_strdup(node), lrm);
    }
    return lrm;
}

/* Returns: whether any of them changed its mode. */
static bool
follow_requests(HaTrial *trial)
{
    const HaStatus *status = trial->world->status;
    g_autoptr(GPtrArray) nodes = q_sorted_keys(trial->world->nodes);
    bool changed = false;

    for (guint i = 0; i < nodes->len; i++) {
        if (!ha_world_online(trial->world, nodes->pdata[i]))
            continue;
        HaLrmStatus *lrm = local_manager(trial, nodes->pdata[i]);
        if (ha_world_node(trial->world, nodes->pdata[i])->readiness.lrm_fault != NULL) {
            replace(&lrm->state, "lost_agent_lock"); /* a lease that it still has will expire */
            continue;
        }
        if (lrm->mode == HA_MODE_RESTART || lrm->mode == HA_MODE_SHUTDOWN
            || g_hash_table_contains(trial->leaving, nodes->pdata[i]))
            continue; /* it is about to leave; nobody here knows when it is back */
        HaMode mode = g_hash_table_contains(status->requests, nodes->pdata[i]) ? HA_MODE_MAINTENANCE
                      : status->disarm_mode != NULL                            ? HA_MODE_DISARM
                                                                               : HA_MODE_ACTIVE;
        changed = changed || lrm->mode != mode;
        lrm->mode = mode;
        lrm->timestamp_s++; /* its sign of life for silent.c: no LRM takes a lease in a trial */
    }
    return changed;
}

static bool
is_work(const HaService *service)
{
    switch (service->state) {
    case HA_STATE_STARTED:
        return !service->running;
    case HA_STATE_REQUEST_STOP:
    case HA_STATE_MIGRATE:
    case HA_STATE_RELOCATE:
    case HA_STATE_REQUEST_START_BALANCE:
        return true;
    default:
        return false;
    }
}

static void
note_start(HaTrial *trial, const HaService *service)
{
    HaTrialMove *move = g_hash_table_lookup(trial->moves, service->sid);

    if (move != NULL && g_strcmp0(move->action, "recover") == 0 && move->started_on == NULL)
        move->started_on = g_strdup(service->node);
}

const char *
ha_trial_lrm_fault(const HaTrial *trial, const char *node)
{
    const char *refusal = ha_world_refusal(trial->world, node);

    return refusal != NULL ? refusal : ha_world_node(trial->world, node)->readiness.lrm_fault;
}

char *
ha_trial_start_obstacle(const HaTrial *trial, const HaService *service)
{
    const HaConfig *config = ha_world_config(trial->world, service->sid);
    bool is_frozen = service->state == HA_STATE_FREEZE && trial->world->status->disarm_mode == NULL;

    if ((service->state != HA_STATE_STARTED && !is_frozen) || service->running || config == NULL
        || !ha_world_online(trial->world, service->node)
        || (config->run != NULL && g_strcmp0(config->run->node, service->node) == 0))
        return NULL;
    const char *fault = ha_trial_lrm_fault(trial, service->node);
    if (fault != NULL)
        return g_strdup(fault);
    if (is_frozen)
        return g_strdup(ha_world_host_goes_down(trial->world, service->node)
                            ? "that node is shutting down"
                            : "its LRM is restarting");
    if (!ha_config_fits(config, service->node))
        return g_strdup(HA_STORAGE_LOST_TEXT);
    if (ha_config_lacks(config, service->node) != NULL)
        return g_strdup(ha_config_lacks(config, service->node));
    if (config->corruption != NULL && !config->corruption_is_local)
        return g_strdup(config->corruption);
    if (config->pending_error != NULL && g_hash_table_contains(trial->recovered, service->sid))
        return g_strdup_printf("its pending changes are invalid: %s", config->pending_error);
    return ha_config_is_locked(config) ? g_strdup_printf("it has the lock '%s'", config->lock)
                                       : NULL;
}

static bool
is_carried_out(HaTrial *trial, const HaService *service)
{
    if (ha_world_node(trial->world, service->node)->readiness.lrm_fault != NULL) {
        trial->stalled = true;
        return false;
    }
    g_autofree char *obstacle = ha_trial_start_obstacle(trial, service);
    return obstacle == NULL;
}

/* As the nodes' next measurements would, if every VM used all of its memory. */
static void
note_memory(HaTrial *trial, const HaService *service, const HaConfig *config)
{
    HaNode *node = g_hash_table_lookup(trial->world->nodes, service->node);
    HaNode *target = service->state == HA_STATE_MIGRATE && service->target != NULL
                         ? g_hash_table_lookup(trial->world->nodes, service->target)
                         : NULL;

    if (target != NULL)
        ha_free_memory_assume(&target->free_memory, ha_sid_vmid(service->sid), config->max_mem,
                              true);
    ha_free_memory_assume(&node->free_memory, ha_sid_vmid(service->sid), config->max_mem,
                          service->state == HA_STATE_STARTED);
}

/* The VM keeps running on its node. Returns: whether that is new */
static bool
fail_migration(HaTrial *trial, const HaService *service, HaConfig *config)
{
    HaLrmStatus *lrm = local_manager(trial, service->node);

    if (g_hash_table_contains(lrm->results, service->uid))
        return false;
    if (g_strcmp0(config->lock, "migrate") == 0)
        g_clear_pointer(&config->lock, g_free);
    ha_lrm_status_set(lrm, service->uid, service->sid, service->state, HA_RC_ERROR,
                      "its target has failed");
    return true;
}

/* Returns: whether there was anything to carry out. */
static bool
carry_out(HaTrial *trial)
{
    g_autoptr(GPtrArray) sids = q_sorted_keys(trial->world->status->services);
    bool any = false;

    for (guint i = 0; i < sids->len; i++) {
        const HaService *service = ha_status_service(trial->world->status, sids->pdata[i]);
        HaConfig *config = g_hash_table_lookup(trial->world->configs, sids->pdata[i]);
        if (!is_work(service) || service->uid == NULL || service->node == NULL
            || !ha_world_online(trial->world, service->node)
            || g_hash_table_contains(trial->paused, service->sid)
            || !is_carried_out(trial, service))
            continue;
        if (ha_trial_has_failed(trial, service->target)
            && !ha_world_online(trial->world, service->target) && config != NULL
            && g_strcmp0(config->node, service->node) == 0) {
            any = fail_migration(trial, service, config) || any;
            continue;
        }
        HaLrmStatus *lrm = local_manager(trial, service->node);
        const HaResult *known = g_hash_table_lookup(lrm->results, service->uid);
        if (known != NULL && known->rc == HA_RC_OK)
            continue;
        if (config != NULL)
            note_memory(trial, service, config);
        if (config != NULL && service->target != NULL) {
            ha_copies_reverse(config->copies, config->node, service->target, trial->world->wall_s);
            replace(&config->node, service->target);
            g_clear_pointer(&config->run, ha_run_free); /* it named the old node */
            if (g_strcmp0(config->lock, "migrate") == 0)
                g_clear_pointer(&config->lock, g_free);
        }
        if (service->state == HA_STATE_REQUEST_STOP && config != NULL
            && config->disks.fault != NULL)
            g_clear_pointer(&config->run, ha_run_free);
        if (service->state == HA_STATE_STARTED && config != NULL && config->copies != NULL)
            note_start(trial, service);
        ha_lrm_status_set(lrm, service->uid, service->sid, service->state, HA_RC_OK, NULL);
        any = true;
    }
    return any;
}

/* ------------------------------------------------------------------ the trial */

/* 0: it cannot be the master. A node that cannot write is the last resort (resign.c). */
static int
claim_to_be_master(const HaWorld *world, const HaNode *node)
{
    if (!node->online || node->readiness.crm_fault != NULL || node->readiness.vote_fault != NULL)
        return 0;
    if (node->cannot_write != NULL)
        return 1;
    return g_strcmp0(world->status->master_node, node->name) == 0 ? 3 : 2;
}

static const char *
pick_manager(const HaWorld *world)
{
    g_autofree const HaNode **nodes = q_sorted_values(world->nodes);
    const char *best = NULL;
    int highest = 0;

    for (guint i = 0; nodes[i] != NULL; i++) {
        int claim = claim_to_be_master(world, nodes[i]);
        if (claim > highest) {
            highest = claim;
            best = nodes[i]->name;
        }
    }
    return best;
}

static GHashTable *
leaving_nodes(const HaWorld *world)
{
    GHashTable *leaving = g_hash_table_new(g_str_hash, g_str_equal);
    g_autoptr(GPtrArray) names = q_sorted_keys(world->nodes);

    for (guint i = 0; i < names->len; i++) {
        if (ha_world_goes_down(world, names->pdata[i]))
            g_hash_table_add(leaving, names->pdata[i]);
    }
    return leaving;
}

HaTrial *
ha_trial_new(const HaWorld *world, const HaTiming *timing)
{
    HaTrial *trial = g_new0(HaTrial, 1);

    trial->world = ha_world_copy(world);
    trial->world->local = &trial->local;
    trial->world->datacenter->auto_rebalance = false;
    /* What could prove that a node is off has done so, here. */
    trial->hardware = world->datacenter->fencing == HA_FENCING_HARDWARE;
    trial->world->datacenter->fencing = HA_FENCING_WATCHDOG;
    trial->env = (HaEnv){
        .timing = timing,
        .now = trial_now,
        .read = trial_read,
        .lease_hold = trial_lease_hold,
        .lease_release = trial_lease_release,
        .guard = trial_guard,
        .commit = trial_commit,
        .submit = trial_submit,
        .emit = trial_emit,
    };
    trial->now_ms = CLOCK_MS;
    trial->moves = g_hash_table_new_full(g_str_hash, g_str_equal, NULL, move_free);
    trial->failed = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL);
    trial->recovered = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL);
    trial->paused = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL);
    trial->leaving = leaving_nodes(trial->world);
    g_hash_table_remove(trial->world->leases, HA_MANAGER_LEASE); /* pick_manager() grants it */
    return trial;
}

HaTrial *
ha_trial_fork(const HaTrial *trial)
{
    HaTrial *fork = ha_trial_new(trial->world, trial->env.timing);

    fork->hardware = trial->hardware;
    return fork;
}

void
ha_trial_free(HaTrial *trial)
{
    if (trial == NULL)
        return;
    crm_free(trial->crm);
    ha_world_free(trial->world);
    g_hash_table_unref(trial->moves);
    g_hash_table_unref(trial->failed);
    g_hash_table_unref(trial->leaving);
    g_hash_table_unref(trial->recovered);
    g_hash_table_unref(trial->paused);
    g_free(trial);
}

HaWorld *
ha_trial_world(HaTrial *trial)
{
    return trial->world;
}

bool
ha_trial_keeps_quorum(const HaWorld *world, const char *const *lost, char **fault)
{
    g_autofree const HaNode **nodes = q_sorted_values(world->nodes);
    const HaNode *without_vote = NULL, *without_witness = NULL;
    bool has_witness = true;
    int total = 0, left = 0;

    for (guint i = 0; nodes[i] != NULL; i++) {
        const HaReadiness *readiness = &nodes[i]->readiness;

        total += nodes[i]->weight;
        if (!nodes[i]->online || (lost != NULL && g_strv_contains(lost, nodes[i]->name)))
            continue;
        if (readiness->vote_fault != NULL) {
            without_vote = nodes[i];
            continue;
        }
        left += nodes[i]->weight;
        if (readiness->witness_fault != NULL)
            without_witness = nodes[i];
        has_witness = has_witness && (readiness->witness_works || world->witness);
    }
    /* The nodes that remain have to reach the witness; this node's view is only a fallback. */
    if (ha_world_goes_on(&(HaWorld){ .witness = has_witness && without_witness == NULL }, left,
                         total))
        return true;
    if (fault != NULL && without_witness != NULL && 2 * left == total)
        *fault = g_strdup_printf("%s: %s", without_witness->name,
                                 without_witness->readiness.witness_fault);
    else if (fault != NULL && without_vote != NULL)
        *fault = g_strdup_printf("%s: %s", without_vote->name, without_vote->readiness.vote_fault);
    return false;
}

char *
ha_trial_quorum_fault(const HaTrial *trial)
{
    char *fault = NULL;

    ha_trial_keeps_quorum(trial->world, NULL, &fault);
    return fault;
}

/* A replica ages until its VM's node is fenced, and max-loss is checked only then. */
static void
pass_fencing_time(HaTrial *trial, const char *node)
{
    const HaLeaseView *lease = ha_world_agent_lease(trial->world, node);
    int lapse_ms = lease != NULL && lease->times.lapse_ms > 0 ? lease->times.lapse_ms
                                                              : trial->env.timing->lapse_ms;
    int fencing_s = MAX(trial->fencing_s, (lapse_ms + 999) / 1000);

    trial->world->wall_s += fencing_s - trial->fencing_s;
    trial->fencing_s = fencing_s;
}

void
ha_trial_pause_migrations(HaTrial *trial, const char *node)
{
    g_autofree const HaService **services = q_sorted_values(trial->world->status->services);

    for (guint i = 0; services[i] != NULL; i++) {
        const HaService *service = services[i];
        const HaConfig *config = ha_world_config(trial->world, service->sid);

        /* Once the target has the configuration, only the CRM's status is behind. */
        if ((service->state == HA_STATE_MIGRATE || service->state == HA_STATE_RELOCATE)
            && (g_strcmp0(service->node, node) == 0 || g_strcmp0(service->target, node) == 0)
            && config != NULL && g_strcmp0(config->node, service->node) == 0)
            g_hash_table_add(trial->paused, g_strdup(service->sid));
    }
}

void
ha_trial_fail(HaTrial *trial, const char *node)
{
    HaNode *info = g_hash_table_lookup(trial->world->nodes, node);

    if (info != NULL && info->online) {
        info->online = false;
        pass_fencing_time(trial, node);
    }
    g_hash_table_add(trial->failed, g_strdup(node));
    g_hash_table_remove_all(trial->paused);
    ha_world_apply_pending(trial->world);
    trial->world->quorate =
        trial->world->quorate && ha_trial_keeps_quorum(trial->world, NULL, NULL);
}

void
ha_trial_stop_lrm(HaTrial *trial, const char *node)
{
    HaNode *info = g_hash_table_lookup(trial->world->nodes, node);

    replace(&info->refusal, "its LRM has stopped");
    replace(&info->readiness.lrm_fault, info->refusal);
    replace(&local_manager(trial, node)->state, "lost_agent_lock");
    ha_world_apply_pending(trial->world);
}

bool
ha_trial_has_failed(const HaTrial *trial, const char *node)
{
    return node != NULL && g_hash_table_contains(trial->failed, node);
}

bool
ha_trial_has_master(const HaTrial *trial)
{
    return pick_manager(trial->world) != NULL;
}

bool
ha_trial_needs_power_off(const HaTrial *trial)
{
    return trial->hardware;
}

int
ha_trial_waited_ms(const HaTrial *trial)
{
    return trial->waited_ms;
}

const char *
ha_trial_awaited_node(const HaTrial *trial)
{
    return trial->crm != NULL ? trial->crm->futile_wait : NULL;
}

int
ha_trial_migrations(const HaTrial *trial)
{
    return trial->migrations;
}

HaView *
ha_trial_view(const HaTrial *trial)
{
    return ha_view_new(trial->world, trial->env.timing, "what-if");
}

void
ha_trial_set_rules(HaTrial *trial, const char *text)
{
    replace(&trial->world->rules_text, text);
}

void
ha_trial_command(HaTrial *trial, const char *line)
{
    g_ptr_array_add(trial->world->commands, g_strdup(line));
}

/* The node may be another than last time: then another manager takes over, as it would. */
static bool
take_office(HaTrial *trial)
{
    const char *node = pick_manager(trial->world);

    if (node == NULL)
        return false;
    if (trial->crm == NULL || g_strcmp0(trial->env.node, node) != 0) {
        crm_free(trial->crm);
        /* Each master needs its own lease generation, also in a fork. Else it would repeat UIDs,
         * and take old results of the LRMs for those of its orders. */
        trial->world->status_version++;
        trial->env.node = node;
        trial->crm = crm_new(&trial->env);
        trial->crm->predicts = true;
    }
    return true;
}

/* Returns: whether anything has changed */
static bool
step(HaTrial *trial, int after_ms)
{
    trial->now_ms += after_ms;
    trial->crm->lease.heard = trial_now(&trial->env); /* it was renewed meanwhile */
    trial->world->version = 0;                        /* never "the same as before" */
    trial->committed = trial->stalled = false;
    crm_step(trial->crm, &trial->env);
    if (trial->committed && trial->crm->status != NULL) {
        ha_status_free(trial->world->status);
        trial->world->status = ha_status_copy(trial->crm->status);
    }
    bool changed = follow_requests(trial);
    return carry_out(trial) || changed || trial->committed;
}

bool
ha_trial_run(HaTrial *trial)
{
    g_hash_table_remove_all(trial->moves);
    trial->waited_ms = trial->migrations = 0;
    if (trial->crm != NULL)
        g_clear_pointer(&trial->crm->futile_wait, g_free);
    return ha_trial_continue(trial);
}

bool
ha_trial_continue(HaTrial *trial)
{
    if (!trial->world->quorate || !take_office(trial))
        return true;
    for (int round = 0; round < ROUNDS_MAX; round++) {
        if (step(trial, trial->env.timing->round_ms))
            continue;
        /* The CRM gives up on an LRM only after a while, and a last resort is late to take over. */
        bool stands_by = trial->crm->resign.vacant_ms != 0 && !crm_is_master(trial->crm);
        if (!(trial->stalled || stands_by) || !step(trial, HA_LRM_PATIENCE_MS))
            return true;
        trial->waited_ms += HA_LRM_PATIENCE_MS;
    }
    return false;
}

static int
compare_moves(gconstpointer a, gconstpointer b)
{
    return g_strcmp0((*(HaTrialMove *const *)a)->sid, (*(HaTrialMove *const *)b)->sid);
}

/* A VM that starts from a replica and is then migrated has a move for each step. */
static void
split_moves(GPtrArray *moves)
{
    for (guint i = moves->len; i-- > 0;) {
        HaTrialMove *move = moves->pdata[i];

        if (move->started_on != NULL && !g_str_equal(move->started_on, move->to)) {
            HaTrialMove then = { .sid = g_strdup(move->sid),
                                 .from = g_strdup(move->started_on),
                                 .to = move->to,
                                 .action = "migrate" };
            move->to = g_steal_pointer(&move->started_on);
            g_ptr_array_insert(moves, (gint)i + 1, g_memdup2(&then, sizeof then));
        }
    }
}

GPtrArray *
ha_trial_moves(HaTrial *trial)
{
    GPtrArray *moves = g_ptr_array_new_with_free_func(move_free);
    GHashTableIter iter;
    gpointer move;

    g_hash_table_iter_init(&iter, trial->moves); /* sorted below */
    while (g_hash_table_iter_next(&iter, NULL, &move)) {
        g_hash_table_iter_steal(&iter);
        if (g_strcmp0(((HaTrialMove *)move)->from, ((HaTrialMove *)move)->to) == 0)
            move_free(move);
        else
            g_ptr_array_add(moves, move);
    }
    g_ptr_array_sort(moves, compare_moves);
    split_moves(moves);
    return moves;
}
