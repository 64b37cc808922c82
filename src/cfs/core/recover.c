#include <string.h>
#include "cfs/core/replica_priv.h"

/*
 * Forced recovery (S5): a majority is gone for good, and somebody says so, naming every lost node.
 * This node's state begins a new lineage of which it is the only voter; others that are here learn
 * from it and are listed again. The old lineage is named as ended and the databases as lost, so
 * that no copy of them is ever a member again.
 */

static bool
is_named(const char *const *lost, const char *node)
{
    for (size_t i = 0; lost[i] != NULL; i++) {
        if (strcmp(lost[i], node) == 0)
            return true;
    }
    return false;
}

static const ConfigVoter *
voter_named(const GArray *voters, const char *node)
{
    for (guint i = 0; i < voters->len; i++) {
        if (strcmp(g_array_index(voters, ConfigVoter, i).node, node) == 0)
            return &g_array_index(voters, ConfigVoter, i);
    }
    return NULL;
}

/* The nodes of corosync.conf that the configuration does not list are voters to be, or belong to
 * another cluster that was made of the same adopted database (adopt.c). */
static GArray *
all_voters(const Replica *r)
{
    GArray *voters = g_array_new(FALSE, TRUE, sizeof(ConfigVoter));

    g_array_append_vals(voters, r->config->voters, r->config->n);
    for (guint i = 0; i < r->wanted->len; i++) {
        const ConfigVoter *wanted = &g_array_index(r->wanted, ConfigVoter, i);
        if (!config_has_node(r->config, wanted->node_id))
            g_array_append_vals(voters, wanted, 1);
    }
    return voters;
}

/* Every voter is either here or named, and nobody who is named is here. */
static char *
names_refusal(const Replica *r, const char *const *lost)
{
    g_autoptr(GArray) voters = all_voters(r);

    for (size_t i = 0; lost[i] != NULL; i++) {
        const ConfigVoter *voter = voter_named(voters, lost[i]);
        if (voter == NULL)
            return g_strdup_printf("'%s' is not a node of this cluster", lost[i]);
        if (replica_member(r, voter->node_id) != NULL)
            return g_strdup_printf("node '%s' is not lost: it is online", lost[i]);
    }
    for (guint i = 0; i < voters->len; i++) {
        const ConfigVoter *voter = &g_array_index(voters, ConfigVoter, i);
        if (voter->weight > 0 && replica_member(r, voter->node_id) == NULL
            && !is_named(lost, voter->node))
            return g_strdup_printf("node '%s' is also offline: list it too if it is permanently "
                                   "lost, or bring it back",
                                   voter->node);
    }
    return NULL;
}

/* Of those that are here, nobody knows more than we. */
static char *
newest_refusal(const Replica *r)
{
    const Member *self = replica_member(r, r->node_id);

    for (guint i = 0; i < r->members->len; i++) {
        const Member *member = &g_array_index(r->members, Member, i);
        const ConfigVoter *voter = config_voter(r->config, member->node_id, member->database);
        if (!member->has_state)
            return g_strdup_printf("node %u has not reported its state yet; try again",
                                   member->node_id);
        if (member_counts(r, r->config, member)
            && (member->installed.number > self->installed.number
                || (member->installed.number == self->installed.number
                    && member->sequence > self->sequence)))
            return g_strdup_printf("node '%s' has a newer state: run the command there",
                                   voter->node);
    }
    return NULL;
}

char *
replica_recover_refusal(const Replica *r, const char *const *lost)
{
    const Member *self = replica_member(r, r->node_id);

    if (r->config == NULL || r->alone || r->override != NULL)
        return g_strdup("this node is not in a cluster");
    if (lost[0] == NULL)
        return g_strdup("no lost node is named");
    if (r->quorum == QUORUM_YES)
        return g_strdup("this cluster has a majority: remove nodes with 'pvecm delnode'");
    if (r->quorum == QUORUM_FORMING)
        return g_strdup("the cluster may just be forming a majority; try again in a moment");
    if (self == NULL || !self->has_state)
        return g_strdup("corosync is not running on this node, so the membership is unknown");
    if (!member_counts(r, r->config, self))
        return g_strdup("this node's database has no vote: recover on another node");
    char *refusal = names_refusal(r, lost);
    return refusal != NULL ? refusal : newest_refusal(r);
}

/* ------------------------------------------------------------------ doing it */

static Config *
config_after(Replica *r, const char *const *lost)
{
    const Config *old = r->config;
    Config *config =
        config_sole(r->node_id, r->node, r->database, old->cluster, q_random_id(&r->random));

    config->number = old->number + 1;
    config->voters[0].joined = r->promised.number;
    g_array_append_vals(config->ended, old->ended->data, old->ended->len);
    g_array_append_val(config->ended, old->lineage);
    g_array_append_vals(config->lost, old->lost->data, old->lost->len);
    for (int set = 0; set < 2; set++) {
        const ConfigVoter *voters = set == 0 ? old->voters : old->old;
        for (size_t i = 0; i < (set == 0 ? old->n : old->n_old); i++) {
            if (is_named(lost, voters[i].node) && voters[i].database != 0
                && !config_has_lost(config, voters[i].database))
                g_array_append_val(config->lost, voters[i].database);
        }
    }
    return config;
}

/* A lease that lapses says nothing about who was only declared lost: without a guard each of their
 * guests waits for a statement of its own (S34). */
static void
unguard_runs(Records *records, const char *const *lost)
{
    g_autoptr(GPtrArray) keys = records_keys(records, "run/");

    for (guint i = 0; i < keys->len; i++) {
        const char *key = keys->pdata[i];
        RunRecord run;
        if (!record_run(records, (uint32_t)g_ascii_strtoull(key + strlen("run/"), NULL, 10), &run)
            || !is_named(lost, run.node))
            continue;
        g_autofree char *kept = g_strdup(key);
        g_autoptr(GBytes) value = NULL;
        run.guard = (Generation){ 0 };
        value = run_record_encode(&run);
        records_set(records, kept, value);
    }
}

void
recover_begin(Replica *r, const char *const *lost)
{
    g_autofree char *refusal = replica_recover_refusal(r, lost);

    if (refusal != NULL)
        return;
    g_autoptr(Config) config = config_after(r, lost);
    g_autoptr(GBytes) encoded = config_encode(config);
    g_autofree char *text = config_text(config);

    records_set(r->accepted->records, "config", encoded);
    unguard_runs(r->accepted->records, lost);
    /* Another history from here on, although no update was accepted: nobody's is like it. */
    r->accepted->sequence++;
    r->accepted->history =
        digest_chain(r->accepted->history, &config->lineage, sizeof config->lineage);
    g_queue_clear_full(&r->pending, pending_free);
    g_queue_init(&r->pending);
    disk_forget_undo(r);
    order_log_clear(r);
    r->visible_known = false; /* until the epoch of the new lineage opens */
    r->whole = r->keep_aside = true;
    order_reload_config(r);
    replica_notice(r, NOTICE_CONFIG, 0, config->number, "%s (a new lineage, by force)", text);
    epoch_again(r);
}
