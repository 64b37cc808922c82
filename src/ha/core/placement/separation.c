#include "ha/core/placement/separation.h"
#include "ha/core/model/domains.h"

/* Each outweighs any realistic number of those before it. */
#define SHARES_DOMAIN INT64_C(1)
#define SHARES_NODE (INT64_C(1) << 16)
#define START_FAILED (INT64_C(1) << 34)
#define RANK_PER_CROWDING (INT64_C(1) << 24) /* more than any sum of priorities */

/* ------------------------------------------------------------------ crowding */

static bool
is_active(HaRound *round, const HaService *service)
{
    return service != NULL && service->state != HA_STATE_STOPPED
           && round_request(round, service->sid) == HA_REQUEST_STARTED;
}

/* The member that shows where @group is: one that migrates, else one that is not lost. NULL: none
 * is to run. */
static const HaService *
representative(HaRound *round, const HaGroup *group)
{
    const HaService *found = NULL;

    for (guint i = 0; i < group->sids->len; i++) {
        const HaService *member = ha_status_service(round->status, group->sids->pdata[i]);

        if (!is_active(round, member)) {
            continue;
        }
        if (member->target != NULL) {
            return member;
        }
        if (found == NULL || (round_is_lost(round, found) && !round_is_lost(round, member))) {
            found = member;
        }
    }
    return found;
}

/* A partner that has to leave its node may well stay in its domain. That keeps @service (nullable)
 * from entering the domain, but is no reason to leave it. A recovery ignores such a partner, which
 * is placed next and then takes @service into account. */
static bool
counts_for(HaRound *round, const HaService *partner, const HaService *service)
{
    if (partner->target != NULL
        || (round_online(round, partner->node) && !round_is_lost(round, partner))) {
        return true;
    }
    if (service == NULL || round_is_lost(round, service)) {
        return !round_is_lost(round, partner);
    }
    return !ha_domain_is_shared(round->world, service->node, partner->node);
}

/* A strict rule already forbids the partner's node, which is all of a domain without a label. */
static int64_t
crowding_by(const HaRound *round, const HaRule *rule, const HaService *partner, const char *node)
{
    const char *there = partner->target != NULL ? partner->target : partner->node;
    int64_t crowding = rule->is_preference && g_strcmp0(there, node) == 0 ? SHARES_NODE : 0;

    if (rule->by_domain && (rule->is_preference || ha_domain_of(round->world, node) != NULL)
        && ha_domain_is_shared(round->world, node, there)) {
        crowding += SHARES_DOMAIN;
    }
    return crowding;
}

typedef struct {
    const HaRule *rule;
    const HaGroup *group;
    const HaService *service;
} Partner;

/* (transfer full) (element-type Partner): those that count for @service, once for each rule */
static GArray *
list_partners(HaRound *round, const HaGroup *group, const HaService *service)
{
    GArray *partners = g_array_new(FALSE, FALSE, sizeof(Partner));

    for (guint s = 0; group != NULL && s < group->preferences->len; s++) {
        const HaApartSet *set = group->preferences->pdata[s];

        for (guint i = 0; i < set->groups->len; i++) {
            const HaGroup *other = set->groups->pdata[i];
            Partner partner = { set->rule, other,
                                other != group ? representative(round, other) : NULL };

            if (partner.service != NULL && counts_for(round, partner.service, service)) {
                g_array_append_val(partners, partner);
            }
        }
    }
    return partners;
}

/* A preference must not send a VM back to where it has just failed to start. */
static void
avoid_failed_nodes(const HaRound *round, const HaService *service, int64_t *crowding)
{
    GPtrArray *failed = service != NULL ? service->failed_nodes : NULL;

    for (guint i = 0; failed != NULL && i < failed->len; i++) {
        int index = ha_usage_find(round->usage, failed->pdata[i]);

        if (index >= 0) {
            crowding[index] |= START_FAILED;
        }
    }
}

int64_t *
separation_crowding(HaRound *round, const HaGroup *group, const HaService *service)
{
    if (group == NULL || group->preferences->len == 0) {
        return NULL;
    }
    guint nodes = ha_usage_nodes(round->usage);
    g_autoptr(GArray) partners = list_partners(round, group, service);
    g_autofree int64_t *crowding = g_new0(int64_t, nodes + 1);
    bool any = false;

    for (guint node = 0; node < nodes; node++) {
        for (guint i = 0; i < partners->len; i++) {
            const Partner *partner = &g_array_index(partners, Partner, i);

            crowding[node] += crowding_by(round, partner->rule, partner->service,
                                          ha_usage_node_name(round->usage, node));
        }
        any = any || crowding[node] > 0;
    }
    if (!any) {
        return NULL;
    }
    avoid_failed_nodes(round, service, crowding);
    return g_steal_pointer(&crowding);
}

static int64_t
crowding_at(const HaRound *round, const int64_t *crowding, const char *node)
{
    int index = crowding != NULL ? ha_usage_find(round->usage, node) : -1;

    return index >= 0 ? crowding[index] : 0;
}

int64_t
separation_rank(const HaRound *round, const HaGroup *group, const int64_t *crowding,
                const char *node)
{
    return ha_group_priority(group, node)
           - (crowding_at(round, crowding, node) * RANK_PER_CROWDING);
}

void
separation_keep_least_crowded(HaRound *round, const HaService *service, GPtrArray *nodes)
{
    const HaGroup *group = ha_affinity_group(round->crm->affinity, service->sid);
    g_autofree int64_t *crowding = separation_crowding(round, group, service);
    int64_t least = G_MAXINT64;

    for (guint i = 0; i < nodes->len; i++) {
        least = MIN(least, crowding_at(round, crowding, nodes->pdata[i]));
    }
    for (guint i = nodes->len; i-- > 0;) {
        if (crowding_at(round, crowding, nodes->pdata[i]) > least) {
            g_ptr_array_remove_index(nodes, i);
        }
    }
}

bool
separation_excludes(HaRound *round, const HaService *service, GPtrArray *nodes, const char *chosen)
{
    const HaGroup *group = ha_affinity_group(round->crm->affinity, service->sid);
    g_autofree int64_t *crowding = separation_crowding(round, group, service);

    for (guint i = 0; crowding != NULL && i < nodes->len; i++) {
        if (crowding_at(round, crowding, nodes->pdata[i]) > crowding_at(round, crowding, chosen)
            && ha_group_priority(group, nodes->pdata[i]) >= ha_group_priority(group, chosen)) {
            return true;
        }
    }
    return false;
}

bool
separation_is_less_crowded(HaRound *round, const HaService *service, const char *node)
{
    const HaGroup *group = ha_affinity_group(round->crm->affinity, service->sid);
    g_autofree int64_t *crowding = separation_crowding(round, group, service);

    return crowding_at(round, crowding, node) < crowding_at(round, crowding, service->node);
}

const HaRule *
separation_objection(HaRound *round, const HaService *service, const char *node,
                     const HaService **partner)
{
    const HaGroup *group = ha_affinity_group(round->crm->affinity, service->sid);
    g_autoptr(GArray) partners = list_partners(round, group, service);
    const HaRule *rule = NULL;
    int64_t most = 0;

    for (guint i = 0; i < partners->len; i++) {
        const Partner *other = &g_array_index(partners, Partner, i);
        int64_t crowding = crowding_by(round, other->rule, other->service, node);

        if (crowding > most) {
            most = crowding;
            rule = other->rule;
            *partner = other->service;
        }
    }
    return rule;
}

char *
separation_objection_text(HaRound *round, const HaService *service, const char *node)
{
    const HaService *partner = NULL;
    const HaRule *rule = separation_objection(round, service, node, &partner);

    if (rule == NULL) {
        return NULL;
    }
    if (crowding_by(round, rule, partner, node) >= SHARES_NODE) {
        return g_strdup_printf("rule '%s' prefers another node than that of %s", rule->id,
                               partner->sid);
    }
    return g_strdup_printf("rule '%s' prefers another failure domain than '%s', where %s is",
                           rule->id, ha_domain_of(round->world, node), partner->sid);
}

/* ------------------------------------------------------------------ which partner leaves */

/* What a group gains by its best migration. The members are compared in this order. */
typedef struct {
    int64_t crowding; /* 0: it has no less crowded node */
    int priority;
    bool goes_home; /* after maintenance */
    bool is_free;   /* it has not started yet, and no disk has to move */
    guint index;    /* of the group, so that exactly one claim is the best */
} Claim;

static bool
is_better(const Claim *a, const Claim *b)
{
    if (a->crowding != b->crowding) {
        return a->crowding > b->crowding;
    }
    if (a->priority != b->priority) {
        return a->priority > b->priority;
    }
    if (a->goes_home != b->goes_home) {
        return a->goes_home;
    }
    return a->is_free != b->is_free ? a->is_free : a->index > b->index;
}

static Claim
claim_of(HaRound *round, const HaGroup *group, const HaService *service)
{
    g_autofree int64_t *crowding = separation_crowding(round, group, service);
    int64_t here = crowding_at(round, crowding, service->node);
    g_autoptr(GPtrArray) allowed = NULL;
    g_autoptr(GPtrArray) preferred = NULL;
    Claim best = { 0 };

    if (here == 0) {
        return best;
    }
    g_autoptr(GHashTable) apart = round_apart(round, service->sid);
    const HaConfig *config = round_config(round, service->sid);
    round_candidates(round, service->sid, &allowed, &preferred);
    for (guint i = 0; i < allowed->len; i++) {
        const char *node = allowed->pdata[i];
        Claim claim = {
            .crowding = here - crowding_at(round, crowding, node),
            .priority = ha_group_priority(group, node) - ha_group_priority(group, service->node),
            .goes_home = g_strcmp0(service->maintenance_node, node) == 0,
            .is_free = !service->running && config->copies == NULL,
            .index = group->index,
        };

        if (claim.crowding > 0 && !g_hash_table_contains(apart, node) && is_better(&claim, &best)) {
            best = claim;
        }
    }
    return best;
}

/* Nothing but a claim keeps the CRM from migrating @group now. */
static bool
is_ready(HaRound *round, const HaGroup *group, const char *node)
{
    for (guint i = 0; i < group->sids->len; i++) {
        const HaService *member = ha_status_service(round->status, group->sids->pdata[i]);

        if (!is_active(round, member)) {
            continue;
        }
        const HaConfig *config = round_config(round, member->sid);
        if (member->state != HA_STATE_STARTED || g_strcmp0(member->node, node) != 0
            || config->lock != NULL || (!member->running && config->copies != NULL)
            || (member->own_move != NULL && member->own_move->failed > 0)
            || !round_may_stay(round, member)) {
            return false;
        }
    }
    return round_group_fails_back(round, group);
}

bool
separation_is_left_to_partner(HaRound *round, const HaService *service)
{
    const HaGroup *group = ha_affinity_group(round->crm->affinity, service->sid);

    if (group == NULL || group->preferences->len == 0 || !is_active(round, service)) {
        return false;
    }
    const HaService *shown = representative(round, group);
    g_assert(shown != NULL); /* @service is an active member */
    Claim own = claim_of(round, group, shown);
    if (own.crowding == 0 || own.crowding >= START_FAILED / 2) {
        return false;
    }
    g_autoptr(GArray) partners = list_partners(round, group, service);
    for (guint i = 0; i < partners->len; i++) {
        if (g_array_index(partners, Partner, i).service->target != NULL) {
            return true;
        }
    }
    /* From the end, where the winners of ties are. */
    for (guint i = partners->len; i-- > 0;) {
        const Partner *partner = &g_array_index(partners, Partner, i);

        if (crowding_by(round, partner->rule, partner->service, service->node) == 0
            || !is_ready(round, partner->group, partner->service->node)) {
            continue;
        }
        Claim claim = claim_of(round, partner->group, partner->service);
        if (is_better(&claim, &own)) {
            return true;
        }
    }
    return false;
}
