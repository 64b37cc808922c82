#include "cfs/core/replica_priv.h"

/* Installing an epoch (S7, S9, S10): JOINED from a majority, the winner's state, INSTALLED, OPEN.
 */

static bool
has_joined(const Member *member, uint64_t at)
{
    return member->in_plan && member->joined;
}

static bool
has_installed(const Member *member, uint64_t at)
{
    return member->in_plan && member->is_installed;
}

static Member *
plan_member(Replica *r, const MessageHeader *header)
{
    Member *member = replica_member(r, header->node_id);

    return r->plan != NULL && epoch_equal(header->plan, r->plan->epoch) && member != NULL
                   && member->in_plan && member->incarnation == header->incarnation
               ? member
               : NULL;
}

static void
after_install(Replica *r)
{
    Plan *plan = r->plan;

    plan->installed = true;
    plan->own_opening = r->accepted->history;
    r->installed = plan->epoch;
    if (r->promised.number < plan->epoch.number)
        r->promised = plan->epoch; /* a learner; with the state, in one transaction */
    if (r->stale) {
        r->database = q_random_id(&r->random); /* S6: the old id is not this disk's any more */
        r->stale = false;
    }
    r->tip_dirty = true;
    LogItem mark = { .is_mark = true, .epoch = plan->epoch, .sequence = r->accepted->sequence };
    order_log(r, mark);
    order_reload_config(r);
}

/* Our state is the winner's already: begin the epoch on it. */
static void
install_own(Replica *r, bool missed_one)
{
    Pending *pending = g_new0(Pending, 1);

    pending->is_mark = true;
    pending->delta = state_begin_epoch(r->accepted, r->plan->epoch);
    pending->config = r->config == NULL ? NULL : config_ref(r->config);
    g_queue_push_tail(&r->pending, pending);
    disk_dirty_delta(r, pending->delta);
    r->adopt = !r->visible_known;
    after_install(r);
    lease_learn_all(r, missed_one);
}

/* S21: a node that only lacks the last updates of the winner's epoch has seen its renewals. */
static bool
has_missed_renewals(const Replica *r, const State *state)
{
    g_autoptr(Config) config = config_of(state->records);

    return !epoch_equal(r->installed, replica_member(r, r->plan->winner)->installed)
           || r->config == NULL || config == NULL || r->config->number != config->number
           || r->config->n_old != config->n_old || r->stale;
}

/* S10: another state, complete and begun, takes the place of ours, in one transaction. */
void
epoch_install(Replica *r, State *state, GPtrArray *deltas, bool keep_aside)
{
    bool missed = has_missed_renewals(r, state);

    disk_dirty_states(r, r->accepted, state);
    state_free(r->accepted);
    r->accepted = state;
    g_queue_clear_full(&r->pending, pending_free);
    g_queue_init(&r->pending);
    disk_forget_undo(r);
    r->keep_aside = r->keep_aside || keep_aside;
    if (deltas == NULL)
        order_log_clear(r);
    r->adopt = true;
    r->visible_known = false; /* until the epoch opens */
    after_install(r);
    lease_learn_all(r, missed);
    lock_seen_all(r);
    if (r->plan->open)
        order_opened(r);
}

static void
begin_install(Replica *r)
{
    Plan *plan = r->plan;
    const Member *self = replica_member(r, r->node_id);
    const Member *winner = replica_member(r, plan->winner);

    plan->installing = true;
    epoch_progress(r);
    if (self->sequence == winner->sequence && epoch_equal(self->installed, winner->installed)
        && digest_equal(self->history, winner->history))
        install_own(r, false);
    else
        sync_begin(r);
}

void
epoch_joined(Replica *r, const MessageHeader *header)
{
    Member *member = plan_member(r, header);

    if (member == NULL)
        return;
    member->joined = true;
    epoch_progress(r);
    if (!r->plan->installing && epoch_majority(r, r->plan->config, has_joined, 0))
        begin_install(r);
}

static void
open_epoch(Replica *r)
{
    g_autoptr(GString) text = g_string_new(NULL);

    r->plan->open = true;
    grace_open(r);
    epoch_progress(r);
    for (guint i = 0; i < r->members->len; i++) {
        const Member *member = &g_array_index(r->members, Member, i);
        if (member->in_plan)
            g_string_append_printf(text, "%s%u%s", text->len == 0 ? "" : ",", member->node_id,
                                   member->is_installed ? "" : " (learns)");
    }
    replica_notice(r, NOTICE_EPOCH_OPEN, 0, r->plan->epoch.number, "%s", text->str);
    if (r->plan->installed)
        order_opened(r);
    epoch_quorum(r);
}

/* Once all members of the plan have it, nobody fetches the state as of the begin any more. */
static void
drop_snapshot(Replica *r)
{
    for (guint i = 0; i < r->members->len; i++) {
        const Member *member = &g_array_index(r->members, Member, i);
        if (member->in_plan && !member->is_installed)
            return;
    }
    g_clear_pointer(&r->plan->snapshot, state_free);
}

void
epoch_installed(Replica *r, const MessageHeader *header, QReader *reader)
{
    Member *member = plan_member(r, header);
    uint64_t database = q_get_u64(reader);
    Digest opening = digest_get(reader);

    if (member == NULL || !q_reader_done(reader))
        return;
    if (!r->plan->have_opening) {
        r->plan->have_opening = true;
        r->plan->opening = opening;
    } else if (!digest_equal(r->plan->opening, opening)) {
        replica_notice(r, NOTICE_DIVERGED, header->node_id, r->plan->base, "%s",
                       "installed a state that differs from the leader's");
        return;
    }
    member->is_installed = true;
    member->database = database;
    member->cluster = r->plan->config->cluster;
    member->lineage = r->plan->config->lineage;
    if (member->promised.number < r->plan->epoch.number)
        member->promised = r->plan->epoch;
    member->durable = r->plan->base;
    member->durable_history = opening;
    member->durable_checked = true;
    epoch_progress(r);
    drop_snapshot(r);
    if (!r->plan->open && epoch_majority(r, r->plan->config, has_installed, 0))
        open_epoch(r);
    else if (r->plan->open)
        order_commit(r);
    if (header->node_id == r->node_id || (replica_is_ready(r) && r->quorum != QUORUM_YES))
        epoch_quorum(r);
}

/* What is on disk now lets us say so. */
void
epoch_persisted(Replica *r)
{
    Plan *plan = r->plan;

    if (plan == NULL)
        return;
    if (!plan->said_joined && epoch_equal(r->durable.promised, plan->epoch)
        && epoch_self_is_voter(r, plan->config)) {
        plan->said_joined = true;
        replica_multicast(r, replica_message(r, MESSAGE_JOINED, true));
    }
    if (!plan->said_installed && epoch_equal(r->durable.installed, plan->epoch)) {
        GByteArray *message = replica_message(r, MESSAGE_INSTALLED, true);
        plan->said_installed = true;
        lease_install_durable(r);
        q_put_u64(message, r->database);
        digest_put(message, plan->own_opening);
        replica_multicast(r, message);
    }
}
