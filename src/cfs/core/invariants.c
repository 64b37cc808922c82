#include "cfs/core/invariants.h"

/* Longer queues are walked less often, so that a step visits this many elements on average. */
enum { WALK_LENGTH = 8 };

/* A sequence from a peer or from the database can have any value, and may wrap. */
static bool
is_behind(uint64_t sequence, uint64_t other)
{
    return sequence - other > (uint64_t)INT64_MAX;
}

ReplicaBefore
replica_before_step(const Replica *r, const GArray *effects)
{
    return (ReplicaBefore){ .promised = r->promised,
                            .installed = r->installed,
                            .accepted = r->accepted->sequence,
                            .committed = r->visible->sequence,
                            .committed_known = r->visible_known,
                            .first_effect = effects->len };
}

/* ------------------------------------------------------------------ always checked */

static const char *
check_epochs(const Replica *r, const ReplicaBefore *before)
{
    if (r->promised.number < before->promised.number) {
        return "the promised epoch has fallen";
    }
    /* A damaged database may have started this process with the two in the wrong order. */
    if (before->installed.number <= before->promised.number) {
        if (r->installed.number < before->installed.number) {
            return "the installed epoch has fallen";
        }
        if (r->installed.number > r->promised.number) {
            return "an epoch is installed that was not promised";
        }
    }
    if (r->plan != NULL && r->plan->epoch.number < r->promised.number) {
        return "the plan is older than the promised epoch";
    }
    if (r->plan != NULL && r->plan->installed && !epoch_equal(r->installed, r->plan->epoch)) {
        return "the installed epoch is not that of the plan";
    }
    if (r->quorum == QUORUM_YES && !replica_is_ready(r)) {
        return "there is quorum without an open epoch on disk";
    }
    return NULL;
}

/* Committed and durable are not ordered: a majority can commit before this node's disk has the
 * update. Sequences of different epochs are not ordered either: an install may discard a tail. */
static const char *
check_sequences(const Replica *r, const ReplicaBefore *before)
{
    uint64_t accepted = r->accepted->sequence, committed = r->visible->sequence;

    if (r->visible_known && is_behind(accepted, committed)) {
        return "more is committed than accepted";
    }
    if (replica_is_ready(r) && is_behind(accepted, r->durable.sequence)) {
        return "more is durable than accepted";
    }
    if (!epoch_equal(r->installed, before->installed)) {
        return NULL;
    }
    if (is_behind(accepted, before->accepted)) {
        return "the accepted sequence has fallen within an epoch";
    }
    if (before->committed_known && is_behind(committed, before->committed)) {
        return "the committed sequence has fallen within an epoch";
    }
    return NULL;
}

/* S12: an update is acknowledged only when this node's disk has it. */
static const char *
check_responses(const Replica *r, const ReplicaBefore *before, const GArray *effects)
{
    for (guint i = before->first_effect; i < effects->len; i++) {
        const ReplicaEffect *effect = &g_array_index(effects, ReplicaEffect, i);

        if (effect->kind == EFFECT_ANSWER && effect->answer.result.sequence > r->durable.sequence) {
            return "more is acknowledged than durable";
        }
    }
    return NULL;
}

/* ------------------------------------------------------------------ checked on request */

/* S13: the pending updates lead from the committed state to the accepted one. */
static const char *
check_pending(const Replica *r)
{
    uint64_t sequence = r->visible->sequence;
    Digest tree = tree_figures(r->visible->tree).digest;

    if (!r->visible_known) {
        return NULL;
    }
    for (const GList *at = r->pending.head; at != NULL; at = at->next) {
        const Pending *pending = at->data;

        sequence += !pending->is_mark;
        if (pending->delta->sequence != sequence
            || !digest_equal(pending->delta->figures_before.digest, tree)) {
            return "a pending update does not follow its predecessor";
        }
        tree = pending->delta->figures_after.digest;
    }
    if (sequence != r->accepted->sequence
        || !digest_equal(tree, tree_figures(r->accepted->tree).digest)) {
        return "the pending updates do not lead to the accepted state";
    }
    if (r->pending.length == 0
        && (!digest_equal(state_digest(r->visible), state_digest(r->accepted))
            || !digest_equal(r->visible->history, r->accepted->history))) {
        return "nothing is pending, but the committed state is not the accepted one";
    }
    return NULL;
}

/* S11: messages wait for their confirmation in the order of their positions. */
static const char *
check_order(const Plan *plan)
{
    uint64_t position = plan->confirmed;

    for (const GList *at = plan->items.head; at != NULL; at = at->next) {
        const Item *item = at->data;

        if (item->position <= position) {
            return "the unconfirmed messages are out of order";
        }
        position = item->position;
    }
    return position == plan->item && position <= plan->position
               ? NULL
               : "the unconfirmed messages do not end at the last one delivered";
}

/* S14: this node's updates are numbered without a gap. */
static const char *
check_flight(const Replica *r)
{
    uint64_t number = r->last_number - r->flight.length;

    for (const GList *at = r->flight.head; at != NULL; at = at->next) {
        if (((const Request *)at->data)->number != ++number) {
            return "the updates in flight are not numbered consecutively";
        }
    }
    return NULL;
}

/* Another node replays the log to reach the accepted state. */
static const char *
check_log(const Replica *r)
{
    const LogItem *last = NULL;
    size_t bytes = 0;

    for (const GList *at = r->log.head; at != NULL; at = at->next) {
        const LogItem *item = at->data;

        if (last != NULL && item->sequence != last->sequence + !item->is_mark) {
            return "the log has a gap";
        }
        bytes += item->body != NULL ? g_bytes_get_size(item->body) : 0;
        last = item;
    }
    if (last != NULL && !digest_equal(last->history, r->accepted->history)) {
        return "the log does not end at the accepted state";
    }
    return bytes == r->log_bytes ? NULL : "the size of the log is miscounted";
}

static bool
is_due(const Replica *r, const GQueue *queue)
{
    return r->check_all_invariants && r->steps % ((queue->length / WALK_LENGTH) + 1) == 0;
}

const char *
replica_broken_invariant(const Replica *r, const ReplicaBefore *before, const GArray *effects)
{
    const char *const results[] = {
        check_epochs(r, before),
        check_sequences(r, before),
        check_responses(r, before, effects),
        is_due(r, &r->pending) ? check_pending(r) : NULL,
        r->plan != NULL && is_due(r, &r->plan->items) ? check_order(r->plan) : NULL,
        is_due(r, &r->flight) ? check_flight(r) : NULL,
        is_due(r, &r->log) ? check_log(r) : NULL,
    };

    for (size_t i = 0; i < G_N_ELEMENTS(results); i++) {
        if (results[i] != NULL) {
            return results[i];
        }
    }
    return NULL;
}
