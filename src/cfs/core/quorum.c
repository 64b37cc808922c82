#include <string.h>
#include "cfs/core/replica_priv.h"

/* Whether calls are taken, wait, or are refused (S1), and why, in words. */

static bool
voter_is_present(const ConfigVoter *voter, gconstpointer data)
{
    return replica_member(data, voter->node_id) != NULL;
}

static char *
missing_voters(const Replica *r, const Config *config, bool half)
{
    GString *text = g_string_new(half ? "half of the votes: missing " : "no majority: missing ");
    gsize start = text->len;

    for (size_t i = 0; i < config->n; i++) {
        if (replica_member(r, config->voters[i].node_id) == NULL)
            g_string_append_printf(text, "%s%s", text->len == start ? "" : ", ",
                                   config->voters[i].node);
    }
    if (half)
        g_string_append_printf(text, "; the witness %s",
                               r->witness.why != NULL ? r->witness.why : "is being asked");
    return g_string_free(text, FALSE);
}

static bool
sees_other_cluster(const Replica *r, const Config *config)
{
    for (guint i = 0; config != NULL && r->plan == NULL && i < r->members->len; i++) {
        const Member *member = &g_array_index(r->members, Member, i);
        if (member->has_state && member->config != NULL && member->cluster != config->cluster)
            return true;
    }
    return false;
}

static bool
waits_for_disks(const Replica *r)
{
    return r->plan != NULL && !r->disk_bad
           && (!r->plan->open || (r->plan->installed && !r->disk_hangs));
}

int64_t
epoch_forming_end_ms(const Replica *r)
{
    bool is_slow = !replica_is_ready(r) && (waits_for_disks(r) || witness_is_awaited(r));

    return MAX(r->round_ms + FORMING_MS, is_slow ? r->forming_ms + FORMING_SLOW_MS : 0);
}

static QuorumState
judge_quorum(Replica *r, char **why)
{
    const Config *config = replica_config(r);
    bool patient = r->now.mono_ms < epoch_forming_end_ms(r);

    if (r->is_replaced) {
        *why = g_strdup("another host has replaced this one");
        return QUORUM_NO;
    }
    if (!r->in_view) {
        *why = g_strdup("not connected to the cluster (corosync)");
        return QUORUM_NO;
    }
    if (replica_is_ready(r)) {
        *why = adopt_split_refusal(r);
        if (*why != NULL)
            return patient ? QUORUM_FORMING : QUORUM_NO;
        /* Votequorum counts no witness: of such an epoch it cannot know (S3). */
        if (r->flag || r->alone || r->plan->half != NULL) {
            *why = g_strdup("");
            return QUORUM_YES;
        }
        *why = g_strdup("corosync reports no quorum");
        return QUORUM_NO;
    }
    *why = adopt_waits_for(r);
    if (*why != NULL)
        return patient ? QUORUM_FORMING : QUORUM_NO;
    if (config != NULL && r->members->len > 0 && config->n > 1) {
        ConfigWeight weight = config_weigh(config, voter_is_present, r);
        if (weight != CONFIG_MORE)
            *why = missing_voters(r, config, weight == CONFIG_HALF);
        if (weight == CONFIG_HALF)
            return patient ? QUORUM_FORMING : QUORUM_NO;
        if (weight == CONFIG_LESS)
            return QUORUM_NO;
    }
    *why = r->plan == NULL ? cluster_version_obstacle(r) : NULL;
    if (*why != NULL)
        return patient ? QUORUM_FORMING : QUORUM_NO;
    if (r->disk_bad)
        *why = g_strdup("this node cannot write its database");
    else if (r->plan != NULL && r->plan->open)
        *why = g_strdup("this node is still synchronizing");
    else if (sees_other_cluster(r, config))
        *why = g_strdup("other nodes have the database of another cluster (see 'Merge nodes' in "
                        "the upgrade notes)");
    else if (!patient && r->plan != NULL && r->plan->busy_ms != 0)
        *why = g_strdup("the new membership waits for a slow system disk of one of the nodes");
    else
        *why = g_strdup("the membership is changing");
    return patient ? QUORUM_FORMING : QUORUM_NO;
}

void
epoch_quorum(Replica *r)
{
    char *why = NULL;
    QuorumState state = judge_quorum(r, &why);
    bool changed = state != r->quorum || strcmp(why, r->why) != 0;

    g_free(r->why);
    r->why = why;
    r->quorum = state;
    if (state != QUORUM_NO) {
        r->no_majority_ms = 0;
    } else if (r->no_majority_ms == 0) {
        r->no_majority_ms = r->now.mono_ms;
        replica_notice(r, NOTICE_NO_MAJORITY, 0, 0, "%s", why);
    }
    if (state == QUORUM_NO) {
        sender_refuse(r);
        lease_refuse(r);
    }
    if (changed) {
        ReplicaEffect effect = { .kind = EFFECT_QUORUM };
        g_array_append_val(r->effects, effect);
    }
}
