#include "ha/core/trial.h"
#include "ha/core/crm_priv.h"
#include "ha/core/fence.h"
#include "ha/core/snapshot.h"

enum { ROUNDS_MAX = 60, CLOCK_MS = 1000000 };

struct HaTrial {
    HaEnv env; /* first */
    HaWorld *world;
    HaLocal local;
    Crm *crm;
    int64_t now_ms;
    bool hardware;     /* only a power device proves that a node is off */
    bool committed;    /* in the step under way */
    GHashTable *moves; /* sid -> HaTrialMove */
};

static void
move_free(gpointer data)
{
    HaTrialMove *move = data;

    g_free(move->sid);
    g_free(move->from);
    g_free(move->to);
    g_free(move->started_on);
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

    lease->generation = (HaGeneration){ G_MAXUINT32, 1 };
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
    replace(&move->to, to);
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
        if (lrm->mode == HA_MODE_RESTART || lrm->mode == HA_MODE_SHUTDOWN)
            continue; /* it is about to leave; nobody here knows when it is back */
        HaMode mode = g_hash_table_contains(status->requests, nodes->pdata[i]) ? HA_MODE_MAINTENANCE
                      : status->disarm_mode != NULL                            ? HA_MODE_DISARM
                                                                               : HA_MODE_ACTIVE;
        changed = changed || lrm->mode != mode;
        lrm->mode = mode;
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
            || !ha_world_online(trial->world, service->node))
            continue;
        HaLrmStatus *lrm = local_manager(trial, service->node);
        const HaResult *known = g_hash_table_lookup(lrm->results, service->uid);
        if (known != NULL && known->rc == HA_RC_OK)
            continue;
        if (config != NULL && service->target != NULL) {
            replace(&config->node, service->target);
            g_clear_pointer(&config->run, ha_run_free); /* it named the old node */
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

static const char *
pick_manager(const HaWorld *world)
{
    g_autoptr(GPtrArray) nodes = q_sorted_keys(world->nodes);

    if (world->status->master_node != NULL && ha_world_online(world, world->status->master_node))
        return ha_world_node(world, world->status->master_node)->name;
    for (guint i = 0; i < nodes->len; i++) {
        if (ha_world_online(world, nodes->pdata[i]))
            return nodes->pdata[i];
    }
    return NULL;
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
    return trial;
}

void
ha_trial_free(HaTrial *trial)
{
    if (trial == NULL)
        return;
    crm_free(trial->crm);
    ha_world_free(trial->world);
    g_hash_table_unref(trial->moves);
    g_free(trial);
}

HaWorld *
ha_trial_world(HaTrial *trial)
{
    return trial->world;
}

void
ha_trial_fail(HaTrial *trial, const char *node)
{
    HaNode *info = g_hash_table_lookup(trial->world->nodes, node);
    g_autoptr(GPtrArray) names = q_sorted_keys(trial->world->nodes);
    int total = 0, left = 0;

    if (info != NULL)
        info->online = false;
    for (guint i = 0; i < names->len; i++) {
        const HaNode *other = ha_world_node(trial->world, names->pdata[i]);
        total += other->weight;
        left += other->online ? other->weight : 0;
    }
    trial->world->quorate = trial->world->quorate && ha_world_goes_on(trial->world, left, total);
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
        trial->env.node = node;
        trial->crm = crm_new(&trial->env);
        trial->crm->predicts = true;
    }
    return true;
}

bool
ha_trial_run(HaTrial *trial)
{
    g_hash_table_remove_all(trial->moves);
    if (!trial->world->quorate || !take_office(trial))
        return true;
    for (int round = 0; round < ROUNDS_MAX; round++) {
        trial->now_ms += trial->env.timing->round_ms;
        trial->world->version = 0; /* never "the same as before" */
        trial->committed = false;
        crm_step(trial->crm, &trial->env);
        if (trial->committed && trial->crm->status != NULL) {
            ha_status_free(trial->world->status);
            trial->world->status = ha_status_copy(trial->crm->status);
        }
        bool changed = follow_requests(trial);
        changed = carry_out(trial) || changed;
        if (!trial->committed && !changed)
            return true;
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
