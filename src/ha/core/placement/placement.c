#include "ha/core/placement/placement.h"
#include "base/sorted.h"
#include "ha/core/fencing/unkillable.h"
#include "ha/core/placement/separation.h"
#include <string.h>

/* Where one service goes (docs/internals/ha.md), and the tables that this needs in a round. */

static bool
contains(GPtrArray *names, const char *name)
{
    return name != NULL && g_ptr_array_find_with_equal_func(names, name, g_str_equal, NULL);
}

static void
drop(GPtrArray *names, const char *name)
{
    guint index;

    if (name != NULL && g_ptr_array_find_with_equal_func(names, name, g_str_equal, &index))
        g_ptr_array_remove_index(names, index);
}

/* It is about to go down, or its local manager is: what came there now would be frozen unstarted.
 */
static bool
is_leaving(const HaRound *round, const char *node)
{
    HaMode mode;

    return round_mode(round, node, &mode) && (mode == HA_MODE_RESTART || mode == HA_MODE_SHUTDOWN);
}

/* It comes and goes, or cannot have its lease before a power-off that was begun for it is over. */
bool
round_is_shaky(const HaRound *round, const char *node)
{
    return round_flaps(round, node) || round_link_flaps(round, node)
           || round_power_pending(round, node) || is_leaving(round, node)
           || ha_world_cannot_write(round->world, node);
}

/* It would only fail to start there. Where it runs it stays, unless its policy is to leave. It
 * stays where its disks are: they cannot be moved from a storage that is lost. */
static bool
lacks_storage(const HaConfig *config, const HaService *service, const char *node)
{
    if (config == NULL || ha_config_fits(config, node))
        return false;
    if (service != NULL && config->copies != NULL && service->state != HA_STATE_RECOVERY
        && g_strcmp0(service->node, node) == 0)
        return false;
    return service == NULL || service->state == HA_STATE_RECOVERY || config->run == NULL
           || g_strcmp0(config->run->node, node) != 0 || ha_config_leaves(config, node);
}

/* A3: it is down, and @node lacks a bridge or the like. It leaves its own node only when the LRM
 * has waited for that, because that node may just be the slower one to boot. */
static bool
lacks_resource(const HaRound *round, const HaConfig *config, const HaService *service,
               const char *node)
{
    if (config == NULL || service == NULL || config->state != HA_REQUEST_STARTED
        || service->state == HA_STATE_RECOVERY || ha_config_lacks(config, node) == NULL
        || (config->run != NULL && g_str_equal(config->run->node, node)))
        return false;
    const HaLrmWait *wait = ha_lrm_wait(round->world, node, config->sid, HA_LRM_WAIT_OBSTACLE);
    return g_strcmp0(service->node, node) != 0 || (wait != NULL && wait->overdue);
}

bool
round_is_stuck(HaRound *round, const HaService *service)
{
    const HaConfig *config = round_config(round, service->sid);

    return (lacks_storage(config, service, service->node)
            || lacks_resource(round, config, service, service->node)
            || round_has_safer_node(round, service, service->node))
           && (config->run == NULL || g_strcmp0(config->run->node, service->node) != 0);
}

bool
round_is_lost(const HaRound *round, const HaService *service)
{
    HaNodeState node = round_node(round, service->node);

    return service->state == HA_STATE_RECOVERY || service->state == HA_STATE_FENCE
           || (node != HA_NODE_ONLINE && node != HA_NODE_MAINTENANCE);
}

/* A lost node that is back begins anew, whatever ran there before. */
static bool
is_new_there(const HaService *service, const char *node)
{
    return service == NULL || g_strcmp0(service->node, node) != 0
           || service->state == HA_STATE_RECOVERY;
}

/* A node that cannot write keeps the VMs that run on it, and gets no others. Its own stopped VMs
 * start there only if no other node can take them. */
static bool
disk_excludes(const HaRound *round, const HaService *service, const HaConfig *config,
              const char *node)
{
    if (!ha_world_cannot_write(round->world, node))
        return false;
    if (service == NULL || g_strcmp0(service->node, node) != 0)
        return true;
    return service->state == HA_STATE_STARTED && config != NULL && config->run == NULL;
}

bool
round_would_stop_on(HaRound *round, const HaService *service, const char *node)
{
    if (service->state != HA_STATE_STARTED || g_strcmp0(service->node, node) == 0
        || !ha_world_host_goes_down(round->world, node))
        return false;
    return round_is_there(round, service);
}

/* A node that is on record as switched off is refused by all (S35); one that takes no lease starts
 * nothing. @service: NULL if it is not managed yet */
static bool
is_fit(HaRound *round, const HaService *service, const HaConfig *config, const char *node)
{
    bool new_there = is_new_there(service, node);

    if ((new_there && (round_power_lied(round, node) || round_refusal(round, node) != NULL))
        || lacks_resource(round, config, service, node) || lacks_storage(config, service, node)
        || disk_excludes(round, service, config, node))
        return false;
    if (config == NULL || service == NULL)
        return true;
    if ((round_seeks_uplink(round, service) && ha_config_lacks_uplink(config, node))
        || round_would_stop_on(round, service, node) || round_lacks_memory(round, service, node))
        return false;
    const char *home =
        service->state == HA_STATE_RECOVERY ? ha_disks_home(config, service->node) : service->node;
    return ha_copies_allow(config->copies, home, node)
           && (!new_there || round_is_lost(round, service) || ha_config_migrates(config, node));
}

bool
round_is_fit(HaRound *round, const HaService *service, const char *node)
{
    return is_fit(round, service, round_config(round, service->sid), node);
}

static bool
can_host(HaRound *round, const HaService *service, const HaConfig *config, const char *node)
{
    return is_fit(round, service, config, node)
           && (service == NULL || !round_has_safer_node(round, service, node));
}

bool
round_can_host(HaRound *round, const HaService *service, const char *node)
{
    return can_host(round, service, round_config(round, service->sid), node);
}

/* @preferred: the nodes of the highest rank; @shaky: such nodes count too, where the service is
 * not already. */
static void
collect_candidates(HaRound *round, const char *sid, bool shaky, GPtrArray *allowed,
                   GPtrArray *preferred)
{
    const HaGroup *group = ha_affinity_group(round->crm->affinity, sid);
    g_autofree bool *usable = group != NULL ? round_group_nodes(round, group, sid) : NULL;
    const HaService *service = ha_status_service(round->status, sid);
    const HaConfig *config = round_config(round, sid);
    /* The newest replica counts for more than an uplink. */
    bool needs_replica = service != NULL && service->state == HA_STATE_RECOVERY && config != NULL
                         && config->copies != NULL;
    g_autofree int64_t *crowding = separation_crowding(round, group, service);
    int64_t highest = G_MININT64;

    for (guint i = 0; i < ha_usage_nodes(round->usage); i++) {
        const char *node = ha_usage_node_name(round->usage, i);
        if ((usable != NULL && !usable[i]) || !can_host(round, service, config, node))
            continue;
        if (!shaky && is_new_there(service, node)
            && (round_is_shaky(round, node) || round_own_move_avoids(round, service, node)
                || (!needs_replica && round_lacks_uplink(round, group, sid, node))))
            continue;
        int64_t rank = separation_rank(round, group, crowding, node);
        if (rank > highest) {
            highest = rank;
            g_ptr_array_set_size(preferred, 0);
        }
        if (rank == highest)
            g_ptr_array_add(preferred, (gpointer)node);
        g_ptr_array_add(allowed, (gpointer)node);
    }
}

void
round_candidates(HaRound *round, const char *sid, GPtrArray **allowed, GPtrArray **preferred)
{
    *allowed = g_ptr_array_new();
    *preferred = g_ptr_array_new();
    collect_candidates(round, sid, false, *allowed, *preferred);
    if ((*preferred)->len == 0)
        collect_candidates(round, sid, true, *allowed, *preferred);
}

/* The nodes that the partners in @sids load, with how many do. */
static GHashTable *
count_nodes(HaRound *round, const char *sid, GPtrArray *sids, bool both)
{
    GHashTable *counts = g_hash_table_new(g_str_hash, g_str_equal);
    /* Stopped VMs that are recovered in one round are still placed by their rules. */
    bool to_run = sids != NULL && round_request(round, sid) == HA_REQUEST_STARTED;

    for (guint i = 0; sids != NULL && i < sids->len; i++) {
        const HaService *partner = ha_status_service(round->status, sids->pdata[i]);
        const char *nodes[2] = { NULL, NULL };
        /* One that waits for recovery has no claim on its old node, should that be back. */
        if (partner == NULL
            || (partner->state == HA_STATE_RECOVERY && service_is_proven_dead(round, partner))
            || !(to_run ? service_affinity_nodes(round, partner, &nodes[0], &nodes[1])
                        : service_nodes(round, partner, &nodes[0], &nodes[1])))
            continue;
        if (!both && round_goes_home(round, partner))
            nodes[1] = partner->maintenance_node;
        for (int n = 0; n < 2; n++) {
            /* Together counts where a partner will be: its target if there is one. */
            if (nodes[n] == NULL || (!both && n == 0 && nodes[1] != NULL))
                continue;
            int count = GPOINTER_TO_INT(g_hash_table_lookup(counts, nodes[n]));
            g_hash_table_insert(counts, (gpointer)nodes[n], GINT_TO_POINTER(count + 1));
        }
    }
    return counts;
}

GHashTable *
round_apart(HaRound *round, const char *sid)
{
    HaAffinity *affinity = round->crm->affinity;
    return count_nodes(round, sid, affinity != NULL ? ha_affinity_apart(affinity, sid) : NULL,
                       true);
}

GHashTable *
round_together(HaRound *round, const char *sid)
{
    HaAffinity *affinity = round->crm->affinity;
    return count_nodes(round, sid, affinity != NULL ? ha_affinity_together(affinity, sid) : NULL,
                       false);
}

/* Step 5: nodes where partners are to be apart go; of those with partners to be together with, the
 * one with most is the only one left. */
static void
apply_partners(GPtrArray *preferred, GHashTable *together, GHashTable *apart)
{
    const char *best = NULL;
    int most = 0;

    for (guint i = preferred->len; i-- > 0;) {
        if (g_hash_table_contains(apart, preferred->pdata[i]))
            g_ptr_array_remove_index(preferred, i);
    }
    for (guint i = 0; i < preferred->len; i++) {
        int count = GPOINTER_TO_INT(g_hash_table_lookup(together, preferred->pdata[i]));
        if (count > most) {
            most = count;
            best = preferred->pdata[i];
        }
    }
    if (best != NULL) {
        g_ptr_array_set_size(preferred, 0);
        g_ptr_array_add(preferred, (gpointer)best);
    }
}

/* The allowed nodes whose rank is the highest below that of @above; none if there are none. */
static GPtrArray *
next_class(HaRound *round, const char *sid, GPtrArray *allowed, const char *above)
{
    GPtrArray *next = g_ptr_array_new();
    const HaGroup *group = ha_affinity_group(round->crm->affinity, sid);
    g_autofree int64_t *crowding =
        separation_crowding(round, group, ha_status_service(round->status, sid));
    int64_t highest = G_MININT64, limit = separation_rank(round, group, crowding, above);

    for (guint i = 0; i < allowed->len; i++) {
        int64_t rank = separation_rank(round, group, crowding, allowed->pdata[i]);
        if (rank >= limit || rank < highest)
            continue;
        if (rank > highest)
            g_ptr_array_set_size(next, 0);
        highest = rank;
        g_ptr_array_add(next, allowed->pdata[i]);
    }
    return next;
}

/*
 * Where all preferred nodes are taken by services to be kept apart, a less preferred one is better
 * than none; the existing system leaves the service down.
 */
static void
make_room(HaRound *round, const char *sid, GPtrArray *allowed, GHashTable *together,
          GHashTable *apart, GPtrArray **preferred)
{
    while ((*preferred)->len > 0) {
        const char *above = (*preferred)->pdata[0];
        apply_partners(*preferred, together, apart);
        if ((*preferred)->len > 0)
            return;
        g_ptr_array_unref(*preferred);
        *preferred = next_class(round, sid, allowed, above);
    }
}

typedef struct {
    const char *node;
    bool full;      /* its memory is promised to others */
    bool is_needed; /* by a larger or a replicated VM that waits */
    double score;
} Scored;

static int
compare_scored(const void *a, const void *b)
{
    const Scored *x = a, *y = b;

    if (x->full != y->full)
        return x->full - y->full;
    if (x->is_needed != y->is_needed)
        return x->is_needed - y->is_needed;
    if (x->score != y->score)
        return x->score < y->score ? -1 : 1;
    return strcmp(x->node, y->node);
}

/* Under `overcommit=0` VMs are recovered in their start order, not the largest first. Returns: the
 * index of the only node with room for the largest VM that still waits, if @service would take that
 * room; else -1 */
static int
node_to_spare(HaRound *round, const HaService *service)
{
    double most = 0, second = 0, largest = 0;
    int roomiest = -1;
    GHashTableIter iter;
    gpointer value;

    if (!round->world->datacenter->holds_for_memory || service->state != HA_STATE_RECOVERY)
        return -1;
    for (guint i = 0; i < ha_usage_nodes(round->usage); i++) {
        double bytes = ha_usage_free_memory(round->usage, i);
        second = MAX(second, MIN(most, bytes));
        roomiest = bytes > most ? (int)i : roomiest;
        most = MAX(most, bytes);
    }
    g_hash_table_iter_init(&iter, round->status->services); /* a maximum: in any order */
    while (roomiest >= 0 && g_hash_table_iter_next(&iter, NULL, &value)) {
        const HaService *other = value;
        if (other == service || other->state != HA_STATE_RECOVERY
            || round_request(round, other->sid) != HA_REQUEST_STARTED)
            continue;
        double bytes = round_memory_needed(round, other, (guint)roomiest);
        largest = bytes <= most ? MAX(largest, bytes) : largest;
    }
    return largest > second && largest + round_memory_needed(round, service, (guint)roomiest) > most
               ? roomiest
               : -1;
}

/* Under `overcommit=0`: whether @service would take the room that the replicated VMs of its node
 * need on @node. In a shutdown, they are recovered only after their last replication run. */
static bool
displaces_replica(HaRound *round, const HaService *service, const char *node, double needed)
{
    guint index = (guint)ha_usage_find(round->usage, node);
    double awaited = 0;
    GHashTableIter iter;
    gpointer value;

    if (!round->world->datacenter->holds_for_memory || service->state != HA_STATE_RECOVERY)
        return false;
    g_hash_table_iter_init(&iter, round->status->services); /* a sum of integers: in any order */
    while (g_hash_table_iter_next(&iter, NULL, &value)) {
        const HaService *other = value;
        const HaConfig *config = other != service && g_strcmp0(other->node, service->node) == 0
                                     ? round_config(round, other->sid)
                                     : NULL;
        if (config == NULL || config->copies == NULL
            || round_request(round, other->sid) != HA_REQUEST_STARTED
            || !ha_copies_allow(config->copies, ha_disks_home(config, other->node), node))
            continue;
        double bytes = round_memory_needed(round, other, index);
        awaited += ha_usage_fits(round->usage, index, bytes) ? bytes : 0;
    }
    return awaited > 0 && !ha_usage_fits(round->usage, index, awaited + needed);
}

/* Step 8. @preferred is not empty. */
static const char *
choose_by_score(HaRound *round, const HaService *service, HaPreference preference,
                GPtrArray *preferred)
{
    g_autofree double *scores = g_new(double, ha_usage_nodes(round->usage));
    g_autofree Scored *sorted = g_new(Scored, preferred->len);
    const HaConfig *config = round_config(round, service->sid);
    int spared = node_to_spare(round, service);

    ha_usage_score(round->usage, config, scores);
    for (guint i = 0; i < preferred->len; i++) {
        const char *node = preferred->pdata[i];
        int index = ha_usage_find(round->usage, node);
        double needed = round_memory_needed(round, service, (guint)index);
        bool full = !ha_usage_fits(round->usage, (guint)index, needed);
        bool is_needed = index == spared || displaces_replica(round, service, node, needed);
        sorted[i] = (Scored){ node, full, is_needed, scores[index] };
    }
    qsort(sorted, preferred->len, sizeof *sorted, compare_scored);
    for (guint i = 0; preference == HA_PREFER_NEXT && i + 1 < preferred->len; i++) {
        if (g_strcmp0(sorted[i].node, service->node) == 0)
            return sorted[i + 1].node;
    }
    return sorted[0].node;
}

/* G5: of the allowed nodes, those with the newest copy, whatever their priority. */
static void
prefer_newest(const HaService *service, const HaConfig *config, GPtrArray *allowed,
              GHashTable *apart, GPtrArray *preferred)
{
    g_ptr_array_set_size(preferred, 0);
    for (guint i = 0; i < allowed->len; i++) {
        if (!g_hash_table_contains(apart, allowed->pdata[i]))
            g_ptr_array_add(preferred, allowed->pdata[i]);
    }
    ha_copies_keep_newest(config->copies, ha_disks_home(config, service->node), preferred);
}

/* Not to fail back is about the priorities of nodes; the existing system also leaves such a service
 * away from those that it is to be together with. */
static bool
partners_let_stay(const char *node, GHashTable *together, GHashTable *apart)
{
    int here = GPOINTER_TO_INT(g_hash_table_lookup(together, node));
    GHashTableIter iter;
    gpointer count;

    g_hash_table_iter_init(&iter, together); /* any: the order does not matter */
    while (g_hash_table_iter_next(&iter, NULL, &count)) {
        if (GPOINTER_TO_INT(count) > here)
            return false;
    }
    return !g_hash_table_contains(apart, node);
}

/* The node of @allowed with the most partners, whatever its priority; NULL if none has any. */
static const char *
partners_node(GPtrArray *allowed, GHashTable *together, GHashTable *apart)
{
    g_autoptr(GPtrArray) nodes = g_ptr_array_copy(allowed, NULL, NULL);

    apply_partners(nodes, together, apart);
    return nodes->len == 1 && g_hash_table_contains(together, nodes->pdata[0]) ? nodes->pdata[0]
                                                                               : NULL;
}

/* What has left only @preferred of @allowed. @first: the only one before partners were looked at.
 */
static const char *
cause_of(const HaConfig *config, GPtrArray *allowed, const char *first, GPtrArray *preferred,
         GHashTable *together)
{
    if (preferred->len > 1)
        return "least-load";
    if (config != NULL && config->copies != NULL)
        return "newest-copy";
    if (allowed->len == 1)
        return "only-node";
    if (g_hash_table_contains(together, preferred->pdata[0]))
        return "together";
    return g_strcmp0(first, preferred->pdata[0]) == 0 ? "priority" : "apart";
}

/* @cause: (out): not set if it stays, or goes nowhere */
static const char *
choose(HaRound *round, const HaService *service, HaPreference preference, bool shaky,
       GHashTable *apart, const char **cause)
{
    g_autoptr(GPtrArray) allowed = g_ptr_array_new();
    g_autoptr(GPtrArray) preferred = g_ptr_array_new();
    const HaConfig *config = round_config(round, service->sid);

    collect_candidates(round, service->sid, shaky, allowed, preferred);
    g_autoptr(GHashTable) together = round_together(round, service->sid);
    if (service->state == HA_STATE_RECOVERY && config != NULL && config->copies != NULL) {
        prefer_newest(service, config, allowed, apart, preferred);
        separation_keep_least_crowded(round, service, preferred);
    }
    if (preferred->len == 0)
        return NULL;

    const HaGroup *group = ha_affinity_group(round->crm->affinity, service->sid);
    bool fails_back = (config == NULL || round_failback(round, config))
                      && (group == NULL || round_group_fails_back(round, group));
    if (preference == HA_PREFER_STAY && contains(allowed, service->node)
        && partners_let_stay(service->node, together, apart)
        && (!fails_back || separation_is_left_to_partner(round, service)))
        return service->node;
    const char *with_partners = preference == HA_PREFER_STAY && !fails_back
                                    ? partners_node(allowed, together, apart)
                                    : NULL;
    if (with_partners != NULL) {
        *cause = "together";
        return with_partners;
    }
    for (guint i = 0; preference == HA_PREFER_NEXT && service->failed_nodes != NULL
                      && i < service->failed_nodes->len;
         i++) {
        drop(preferred, service->failed_nodes->pdata[i]);
        drop(allowed, service->failed_nodes->pdata[i]);
    }
    const char *first = preferred->len == 1 ? preferred->pdata[0] : NULL;
    make_room(round, service->sid, allowed, together, apart, &preferred);
    if (contains(preferred, service->maintenance_node)) {
        *cause = "home";
        return service->maintenance_node;
    }
    if (preference == HA_PREFER_STAY && contains(preferred, service->node))
        return service->node;
    if (preferred->len == 0)
        return NULL;
    *cause = cause_of(config, allowed, first, preferred, together);
    if (g_str_equal(*cause, "priority") && separation_excludes(round, service, allowed, first))
        *cause = "apart";
    return choose_by_score(round, service, preference, preferred);
}

const char *
round_rank(HaRound *round, const HaService *service, HaPreference preference, GHashTable *excluded,
           const char **cause)
{
    g_autoptr(GHashTable) apart = round_apart(round, service->sid);
    g_autoptr(GPtrArray) more = excluded != NULL ? q_sorted_keys(excluded) : g_ptr_array_new();

    /* A partner that is migrating away is no reason to leave as well. */
    if (service->state == HA_STATE_STARTED && !round_shares_node(round, service))
        g_hash_table_remove(apart, service->node);
    for (guint i = 0; i < more->len; i++)
        g_hash_table_add(apart, more->pdata[i]);
    const char *node = choose(round, service, preference, false, apart, cause);
    return node != NULL ? node : choose(round, service, preference, true, apart, cause);
}

/* ------------------------------------------------------------------ the tables of a round */

static HaUsageMode
wanted_mode(const HaDatacenter *datacenter)
{
    if (g_str_equal(datacenter->mode, "static"))
        return HA_USAGE_STATIC;
    return g_str_equal(datacenter->mode, "dynamic") ? HA_USAGE_DYNAMIC : HA_USAGE_BASIC;
}

/* Once, not in each round. */
static void
say_unmeasured(HaRound *round, const char *node)
{
    Crm *crm = round->crm;

    if (g_strcmp0(crm->unmeasured, node) == 0)
        return;
    if (node != NULL)
        round_report(round, NULL, "load of %s is not measured, placing by number of services",
                     node);
    g_free(crm->unmeasured);
    crm->unmeasured = g_strdup(node);
}

void
round_build_usage(HaRound *round)
{
    g_autoptr(GPtrArray) names = q_sorted_keys(round->status->nodes);
    const char *unmeasured = NULL;

    round->usage_mode = wanted_mode(round->world->datacenter);
    for (guint i = 0; i < names->len; i++) {
        const HaNode *node = ha_world_node(round->world, names->pdata[i]);
        if (node == NULL || !round_online(round, names->pdata[i]))
            continue;
        g_ptr_array_add(round->online, (gpointer)node);
        bool known = round->usage_mode == HA_USAGE_STATIC    ? node->has_capacity
                     : round->usage_mode == HA_USAGE_DYNAMIC ? node->has_usage
                                                             : true;
        if (!known) {
            unmeasured = node->name;
            round->usage_mode = HA_USAGE_BASIC;
        }
    }
    say_unmeasured(round, unmeasured);
    round->usage = ha_usage_new(round->usage_mode, round->online);

    GHashTableIter iter;
    gpointer sid, value;
    g_hash_table_iter_init(&iter, round->status->services); /* into a table: in any order */
    while (g_hash_table_iter_next(&iter, NULL, &value))
        service_load(round, value);
    g_hash_table_iter_init(&iter, round->world->configs);
    while (g_hash_table_iter_next(&iter, &sid, NULL)) {
        const HaConfig *config = round_config(round, sid);
        /* Guests that are not ours load their nodes too. */
        if (ha_status_service(round->status, config->sid) != NULL)
            continue;
        bool loads = config->unmanaged ? config->runs : config->state == HA_REQUEST_STARTED;
        if (loads)
            ha_usage_set(round->usage, config->sid, config->node, NULL, config->runs, config);
    }
}

static bool
rules_current(HaRound *round)
{
    const Crm *crm = round->crm;

    return crm->affinity != NULL && !round->nodes_changed
           && g_strcmp0(crm->rules_text, round->rules_text) == 0
           && g_strcmp0(crm->groups_text, round->groups_text) == 0
           && (crm->resources_version == round->world->resources_version
               || !round_has_groups(round));
}

GPtrArray *
round_rules(HaRound *round, GPtrArray *warnings)
{
    GPtrArray *rules = ha_rules_parse(round->rules_text, warnings);
    g_autoptr(GPtrArray) from_groups = round_group_rules(round);

    for (guint i = 0; from_groups != NULL && i < from_groups->len; i++)
        g_ptr_array_add(rules, from_groups->pdata[i]);
    return rules;
}

void
round_compile_rules(HaRound *round)
{
    Crm *crm = round->crm;

    if (rules_current(round))
        return;
    g_autoptr(GPtrArray) warnings = g_ptr_array_new_with_free_func(g_free);
    g_autoptr(GPtrArray) rules = round_rules(round, warnings);
    g_autoptr(GPtrArray) nodes = q_sorted_keys(round->status->nodes);
    g_autoptr(GPtrArray) problems = ha_rules_transform(rules, nodes);
    for (guint i = 0; i < warnings->len; i++)
        round_report(round, NULL, "rules: %s", (char *)warnings->pdata[i]);
    crm->lacks_rules = warnings->len > 0 && ha_rules_are_incomplete(round->rules_text);
    for (guint i = 0; i < problems->len; i++) {
        const HaRuleProblem *problem = problems->pdata[i];
        crm->lacks_rules = crm->lacks_rules || g_str_equal(problem->reason, HA_RULE_MISTYPED_NODE);
        round_report(round, NULL, "rule '%s' is not in force: %s", problem->id, problem->text);
    }
    ha_affinity_free(crm->affinity);
    crm->affinity = ha_affinity_new(rules, nodes);
    g_free(crm->rules_text);
    crm->rules_text = g_strdup(round->rules_text);
    g_free(crm->groups_text);
    crm->groups_text = g_strdup(round->groups_text);
    crm->resources_version = round->world->resources_version;
}
