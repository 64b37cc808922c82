#include "ha/core/insight/failover_time.h"
#include <math.h>
#include "base/plural.h"
#include "base/sorted.h"
#include "ha/core/insight/outcome.h"
#include "ha/core/model/order.h"

enum {
    /* What an ordinary VM takes. The prediction states them. */
    START_S = 2,
    MOVE_S = 10,
    DECISION_MS = 300,
    /* Durable commits in a row. */
    EPOCH_COMMITS = 2,
    /* One that is under way, the fence, the decision, the target's lease, and two of the start. */
    RECOVERY_COMMITS = 6,
    MASTER_COMMITS = 2,   /* the survivors ask for its lease at the same time */
    REPLICA_COMMITS = 13, /* a start from a replica also takes the disks over; as measured */
    WITNESS_REQUESTS = 2, /* the first may be refused for its epoch number */
    NOTABLE_MS = 100,     /* DECISION_MS covers less */
};

typedef struct {
    const HaWorld *before, *after;
    const HaTiming *timing;
    HaTrial *trial;
    GPtrArray *moves;
    JsonArray *parts;
    double seconds;
} Estimate;

static void add_part(Estimate *estimate, double seconds, const char *format, ...)
    G_GNUC_PRINTF(3, 4);

static void
add_part(Estimate *estimate, double seconds, const char *format, ...)
{
    va_list arguments;
    JsonObject *part = json_object_new();

    va_start(arguments, format);
    g_autofree char *what = g_strdup_vprintf(format, arguments);
    va_end(arguments);
    json_object_set_string_member(part, "what", what);
    json_object_set_double_member(part, "seconds", seconds);
    json_array_add_object_element(estimate->parts, part);
    estimate->seconds += seconds;
}

static bool
is_to_run(const HaWorld *world, const char *sid)
{
    const HaConfig *config = ha_world_config(world, sid);

    return config != NULL && config->state == HA_REQUEST_STARTED;
}

/* The LRM's queue of recovery starts has slots of its own (LrmQueue), so only earlier recoveries
 * are ahead in it. Returns: (transfer full): node -> their number */
static GHashTable *
count_queued_recoveries(const HaWorld *world)
{
    g_autofree const HaService **services = q_sorted_values(world->status->services);
    GHashTable *counts = g_hash_table_new(g_str_hash, g_str_equal);

    for (guint i = 0; services[i] != NULL; i++) {
        const HaConfig *config = ha_world_config(world, services[i]->sid);
        char *node = services[i]->node;

        if (services[i]->awaited && config != NULL && !ha_order_is_up(world, config)
            && ha_config_fits(config, node) && ha_config_lacks(config, node) == NULL)
            g_hash_table_insert(
                counts, node,
                GINT_TO_POINTER(1 + GPOINTER_TO_INT(g_hash_table_lookup(counts, node))));
    }
    return counts;
}

/* The node that has most to do, of those that @recovered moves end on, or others begin on. A guest
 * that is to be off costs no time: it is only noted down elsewhere. */
static int
longest_queue(const Estimate *estimate, bool recovered, const char **node)
{
    g_autoptr(GHashTable) counts = recovered ? count_queued_recoveries(estimate->before)
                                             : g_hash_table_new(g_str_hash, g_str_equal);
    const HaWorld *world = estimate->after;
    const GPtrArray *moves = estimate->moves;
    int most = 0;

    for (guint i = 0; i < moves->len; i++) {
        const HaTrialMove *move = moves->pdata[i];
        if (g_str_equal(move->action, "recover") != recovered || !is_to_run(world, move->sid))
            continue;
        char *key = recovered ? move->to : move->from;
        int count = 1 + GPOINTER_TO_INT(g_hash_table_lookup(counts, key));
        g_hash_table_insert(counts, key, GINT_TO_POINTER(count));
        if (count > most) {
            most = count;
            *node = key;
        }
    }
    return most;
}

/* ------------------------------------------------------------------ leases and commits */

static int
lease_ms(const Estimate *estimate, const HaLeaseView *lease)
{
    if (lease == NULL || lease->state != HA_LEASE_HELD
        || !ha_trial_has_failed(estimate->trial, lease->node))
        return 0;
    return lease->times.lapse_ms > 0 ? lease->times.lapse_ms : estimate->timing->lapse_ms;
}

/* Each lease has its own times: a late watchdog makes them longer, and a change takes a while. */
static int
longest_lease_ms(const Estimate *estimate)
{
    g_autofree const HaLeaseView **leases = q_sorted_values(estimate->before->leases);
    int longest_ms = 0;

    for (guint i = 0; leases[i] != NULL; i++)
        longest_ms = MAX(longest_ms, lease_ms(estimate, leases[i]));
    return longest_ms;
}

static bool
is_target(const Estimate *estimate, const char *node)
{
    for (guint i = 0; i < estimate->moves->len; i++) {
        if (g_str_equal(((const HaTrialMove *)estimate->moves->pdata[i])->to, node))
            return true;
    }
    return false;
}

static bool
uses_replica(const Estimate *estimate)
{
    for (guint i = 0; i < estimate->moves->len; i++) {
        const HaTrialMove *move = estimate->moves->pdata[i];
        if (g_str_equal(move->action, "recover") && is_to_run(estimate->after, move->sid)
            && ha_world_config(estimate->after, move->sid)->copies != NULL)
            return true;
    }
    return false;
}

static bool
votes(const HaNode *node)
{
    return node->online && node->readiness.vote_fault == NULL;
}

/* A commit waits for a majority, and for the disk of the node that makes it. */
static bool
delays_commits(const Estimate *estimate, const HaNode **nodes, const HaNode *node)
{
    int total = 0, faster = 0;

    for (guint i = 0; nodes[i] != NULL; i++) {
        total += nodes[i]->weight;
        if (votes(nodes[i]) && nodes[i]->readiness.commit_ms < node->readiness.commit_ms)
            faster += nodes[i]->weight;
    }
    return 2 * faster <= total || is_target(estimate, node->name)
           || g_strcmp0(estimate->after->status->master_node, node->name) == 0;
}

typedef struct {
    const char *slowest; /* NULL: no disk takes measurable time */
    int commit_ms;
    int witness_ms; /* 0 if a majority remains */
} Delays;

static Delays
delays_of(const Estimate *estimate)
{
    g_autofree const HaNode **nodes = q_sorted_values(estimate->after->nodes);
    Delays delays = { 0 };
    int total = 0, left = 0;

    for (guint i = 0; nodes[i] != NULL; i++) {
        total += nodes[i]->weight;
        if (!votes(nodes[i]))
            continue;
        left += nodes[i]->weight;
        delays.witness_ms = MAX(delays.witness_ms, nodes[i]->readiness.witness_ms);
        if (nodes[i]->readiness.commit_ms > delays.commit_ms
            && delays_commits(estimate, nodes, nodes[i])) {
            delays.commit_ms = nodes[i]->readiness.commit_ms;
            delays.slowest = nodes[i]->name;
        }
    }
    if (2 * left > total)
        delays.witness_ms = 0;
    return delays;
}

/* The leases expire while the remaining nodes form their epoch. */
static void
add_fencing(Estimate *estimate)
{
    Delays delays = delays_of(estimate);
    int expiry_ms = longest_lease_ms(estimate);
    int epoch_ms = estimate->timing->membership_ms + EPOCH_COMMITS * delays.commit_ms
                   + WITNESS_REQUESTS * delays.witness_ms;
    bool master_lost = ha_trial_has_failed(estimate->trial, estimate->before->status->master_node);
    int commits = RECOVERY_COMMITS + (master_lost ? MASTER_COMMITS : 0)
                  + (uses_replica(estimate) ? REPLICA_COMMITS : 0);

    if (expiry_ms > 0)
        add_part(estimate, expiry_ms / 1000.0, "until the leases of the lost nodes have expired");
    if (epoch_ms > expiry_ms)
        add_part(estimate, (epoch_ms - expiry_ms) / 1000.0,
                 "until the remaining nodes have quorum again%s",
                 delays.witness_ms > 0 ? ", with the witness" : "");
    add_part(estimate, DECISION_MS / 1000.0, "the decision and its commit");
    if (commits * delays.commit_ms >= NOTABLE_MS)
        add_part(estimate, commits * delays.commit_ms / 1000.0,
                 "%d writes to the disk of %s, %d ms each", commits, delays.slowest,
                 delays.commit_ms);
}

/* ------------------------------------------------------------------ the start order */

/* Returns: (transfer container) (element-type HaConfig): the VMs that start after a recovery */
static GPtrArray *
recovered_configs(const Estimate *estimate)
{
    GPtrArray *configs = g_ptr_array_new();

    for (guint i = 0; i < estimate->moves->len; i++) {
        const HaTrialMove *move = estimate->moves->pdata[i];
        if (g_str_equal(move->action, "recover") && is_to_run(estimate->after, move->sid))
            g_ptr_array_add(configs, (gpointer)ha_world_config(estimate->after, move->sid));
    }
    return configs;
}

/* How long the LRM lets @config wait for @other, which never starts (order.h). */
static int
futile_wait_s(const HaWorld *world, const HaConfig *config, const HaConfig *other)
{
    if (config->depends != NULL
        && g_strv_contains((const char *const *)config->depends, other->sid))
        return HA_DEPENDS_WAIT_S;
    return other->order > 0 && other->order < config->order
                   && !ha_order_is_held(world, world->status, other)
               ? HA_ORDER_WAIT_S
               : 0;
}

static void
add_futile_wait(Estimate *estimate, GPtrArray *recovered)
{
    g_autofree const HaService **services = q_sorted_values(estimate->after->status->services);
    const char *awaited = NULL;
    int longest_s = 0;

    for (guint i = 0; services[i] != NULL; i++) {
        if (services[i]->state == HA_STATE_ERROR || services[i]->state == HA_STATE_FREEZE
            || !ha_outcome_is_down(estimate->trial, services[i]))
            continue;
        for (guint k = 0; k < recovered->len; k++) {
            int wait_s = futile_wait_s(estimate->after, recovered->pdata[k],
                                       ha_world_config(estimate->after, services[i]->sid));
            if (wait_s > longest_s) {
                longest_s = wait_s;
                awaited = services[i]->sid;
            }
        }
    }
    if (awaited != NULL)
        add_part(estimate, longest_s, "the wait for %s, which is to start first", awaited);
}

static gint
compare_orders(gconstpointer a, gconstpointer b)
{
    return (*(const HaConfig *const *)a)->order - (*(const HaConfig *const *)b)->order;
}

/* Each step of the order begins when the one before it is up, and its delay has passed. */
static void
add_order(Estimate *estimate, GPtrArray *recovered)
{
    int seconds = 0, up_s = 0;

    g_ptr_array_sort(recovered, compare_orders);
    for (guint i = 0; i + 1 < recovered->len; i++) {
        const HaConfig *config = recovered->pdata[i], *next = recovered->pdata[i + 1];
        if (config->order == 0)
            continue;
        up_s = MAX(up_s, config->up_s);
        if (next->order > config->order) {
            seconds += START_S + up_s;
            up_s = 0;
        }
    }
    if (seconds > 0)
        add_part(estimate, seconds, "the start order and its delays");
}

/* ------------------------------------------------------------------ the survivors' own VMs */

static bool
has_surviving_vm(const HaWorld *world)
{
    g_autofree const HaService **services = q_sorted_values(world->status->services);

    for (guint i = 0; services[i] != NULL; i++) {
        const HaConfig *config = ha_world_config(world, services[i]->sid);
        if (config != NULL && config->run != NULL && ha_world_online(world, config->run->node))
            return true;
    }
    return false;
}

/* With half of the votes, no renewal counts until the epoch is open. Two nodes need no consensus.
 */
char *
ha_failover_warning(const HaTiming *timing, HaTrial *trial)
{
    g_autoptr(GPtrArray) no_moves = g_ptr_array_new();
    Estimate estimate = { .after = ha_trial_world(trial), .moves = no_moves };
    Delays delays = delays_of(&estimate);
    int membership_ms = g_hash_table_size(estimate.after->nodes) > 2 ? timing->membership_ms
                                                                     : timing->token_ms * 12 / 10;
    /* As change_ms() in timing.c. The epoch may also wait for a commit that is under way. */
    int gap_ms = timing->renew_ms + (2 * timing->heard_ms) + membership_ms + timing->reaction_ms
                 + delays.witness_ms + ((EPOCH_COMMITS + 1) * delays.commit_ms);

    if (!estimate.after->quorate || delays.witness_ms == 0 || gap_ms <= timing->local_end_ms
        || !has_surviving_vm(estimate.after))
        return NULL;
    return g_strdup_printf(
        "the HA VMs of the remaining nodes are suspended, or killed, while they wait "
        "for the witness: set 'ha: tolerance=%d' or more to avoid that",
        ((gap_ms + 999) / 1000) + 1);
}

JsonObject *
ha_failover_time(const HaWorld *world, const HaTiming *timing, HaTrial *trial, GPtrArray *moves)
{
    Estimate estimate = { world, ha_trial_world(trial), timing, trial, moves, json_array_new() };
    int workers = MAX(world->datacenter->max_workers, 1);
    JsonObject *time = json_object_new();
    const char *node = NULL;
    int starts = longest_queue(&estimate, true, &node);

    if (starts > 0) {
        g_autoptr(GPtrArray) recovered = recovered_configs(&estimate);

        add_fencing(&estimate);
        if (ha_trial_waited_ms(trial) > 0)
            add_part(&estimate, ha_trial_waited_ms(trial) / 1000.0,
                     "the wait for daemons that do not respond");
        if (ha_trial_awaited_node(trial) != NULL)
            add_part(&estimate, HA_COPY_WAIT_S,
                     "the wait for %s, which has newer disks but cannot run HA VMs",
                     ha_trial_awaited_node(trial));
        add_futile_wait(&estimate, recovered);
        add_order(&estimate, recovered);
        add_part(&estimate, ceil((double)starts / workers) * START_S,
                 "%d %s on %s, %d at a time, %d s each", starts,
                 q_plural(starts, "start", "starts"), node, workers, START_S);
    }
    int leaving = longest_queue(&estimate, false, &node);
    if (leaving > 0)
        add_part(&estimate, ceil((double)leaving / workers) * MOVE_S,
                 "%d %s off %s, %d at a time, %d s each", leaving,
                 q_plural(leaving, "migration", "migrations"), node, workers, MOVE_S);
    json_object_set_double_member(time, "seconds", estimate.seconds);
    json_object_set_array_member(time, "parts", estimate.parts);
    return time;
}
