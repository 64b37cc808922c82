#include "cluster/core/step_back.h"
#include <glib.h>
#include "base/random.h"

enum {
    POLL_QUORATE_MS = 30000, /* only to learn which nodes belong together */
    WOKEN_MS = 500,
    /* Links that fail or return together do so within half a token of each other, as heartbeats
     * show them. The new ring comes 1.4 tokens after a link is known to be down. */
    SURE_YIELD_PERCENT = 50,
    SURE_PERCENT = 70,
    SURE_LEAST_MS = 700,
    SURE_STRANGE_MS = 20000,
    PRECEDENCE_PERCENT = 150, /* until heartbeats show that the other node has stepped back */
    SURE_HEALED_MS = 500,
    SETTLE_PERCENT = 400,   /* of the token: the others have formed their ring without us */
    RELAPSE_PERCENT = 1000, /* stepping back so soon after an early return: it was too early */
    AWAY_S = 30,
    AWAY_MAX_S = 960,
};

struct StepBack {
    Inquiry *inquiry;
    GHashTable *known;         /* node ids */
    int64_t woken_until_ms;    /* the ring of another node is stalled */
    int64_t surveyed_until_ms; /* another node waits for our reports */

    /* Since when each has been so; 0: it is not. */
    int64_t yields_ms, left_out_ms, healed_ms, needed_ms;

    int64_t away_s;      /* the limit of the last absence; 0: there was none */
    int64_t back_ms;     /* its end */
    int64_t earliest_ms; /* no return before, unless the others have no quorum */
    bool returned_early;
    QRandom random;
    int64_t jitter_ms; /* after a relapse, so that two nodes do not leave and return in step */
};

/* ------------------------------------------------------------------ single rules */

PartialAnswer
partial_partition_judge(uint32_t own, const PartialPeer *peers, size_t count, bool hopeless)
{
    uint32_t lowest = own;
    uint32_t lowest_here = own;
    size_t here = 1;
    bool left_out = false;
    PartialAnswer cut = PARTIAL_NO;

    for (size_t i = 0; i < count; i++) {
        const PartialPeer *peer = &peers[i];

        lowest = MIN(lowest, peer->id);
        lowest_here = peer->member ? MIN(lowest_here, peer->id) : lowest_here;
        here += peer->member;
        left_out = left_out || (peer->heard && !peer->member);
        if (!peer->heard && peer->confirmed) {
            cut = peer->known || cut == PARTIAL_YES ? PARTIAL_YES : PARTIAL_STRANGE;
        }
    }
    bool wins_tie = here * 2 == count + 1 && lowest_here == lowest;
    return hopeless || (left_out && !wins_tie) ? cut : PARTIAL_NO;
}

bool
partial_partition_yields(uint32_t own, const PartialPeer *peers, size_t count)
{
    size_t missed = 0;
    uint32_t other = 0;

    for (size_t i = 0; i < count; i++) {
        if (peers[i].member && !peers[i].heard) {
            missed++;
            other = peers[i].misses_only_us ? peers[i].id : other;
        }
    }
    return other != 0 && (missed > 1 || own < other);
}

/* Whether it has been so for @sure_ms without a break; @since_ms remembers. */
static bool
has_held(bool is_so, int64_t *since_ms, int64_t sure_ms, int64_t now_ms)
{
    if (!is_so) {
        *since_ms = 0;
    } else if (*since_ms == 0) {
        *since_ms = now_ms;
    }
    return is_so && now_ms - *since_ms >= sure_ms;
}

static int64_t
of_token_ms(const RingView *view, int percent)
{
    return (int64_t)view->token_ms * percent / 100;
}

/* Returns: how many peers report that they hear @node. @heard_only: of those that Corosync hears */
static size_t
count_hearers(const StepBack *self, const RingView *view, uint32_t node, bool heard_only,
              int64_t now_ms)
{
    size_t count = 0;

    for (size_t i = 0; i < view->count; i++) {
        const Ping *report = view->peers[i].heard || !heard_only
                                 ? inquiry_report(self->inquiry, view->peers[i].id, now_ms)
                                 : NULL;

        for (size_t k = 0; report != NULL && k < report->heard_count; k++) {
            count += report->heard[k] == node;
        }
    }
    return count;
}

/* ------------------------------------------------------------------ stepping back */

static void
describe_peers(StepBack *self, const RingView *view, int64_t now_ms, PartialPeer *peers)
{
    bool quorate = ring_view_quorate(view);

    for (size_t i = 0; i < view->count; i++) {
        const RingPeer *seen = &view->peers[i];

        if (quorate && seen->member) {
            g_hash_table_add(self->known, GUINT_TO_POINTER(seen->id));
        }
        peers[i] = (PartialPeer){
            .id = seen->id,
            .member = seen->member,
            .heard = seen->heard,
            .known = (view->own_votes > 0 && seen->votes > 0) /* a node joins without a vote */
                     || g_hash_table_contains(self->known, GUINT_TO_POINTER(seen->id)),
            .misses_only_us = inquiry_misses_only_us(self->inquiry, seen->id, now_ms),
            .confirmed = !seen->heard && count_hearers(self, view, seen->id, true, now_ms) > 0,
        };
    }
}

/* While no ring has quorum, both ends of a cut can be left out. Then the one that misses several
 * nodes goes first, or of two that miss only each other the lower id. */
static bool
goes_first(const StepBack *self, const RingView *view, const PartialPeer *peers, int64_t now_ms)
{
    size_t heard = 0;
    size_t missed = 0;
    uint32_t other = 0;

    for (size_t i = 0; i < view->count; i++) {
        const Ping *report = inquiry_report(self->inquiry, peers[i].id, now_ms);

        if (report != NULL && report->quorate) {
            return true;
        }
        heard += peers[i].heard;
        missed += peers[i].confirmed;
        other = peers[i].confirmed ? peers[i].id : other;
    }
    return missed > 1
           || (view->own < other && count_hearers(self, view, other, true, now_ms) == heard);
}

/* @alert: some ring is stalled. A working ring is left alone, even if links are down. */
static bool
must_leave(StepBack *self, const RingView *view, bool alert, int64_t now_ms)
{
    PartialPeer peers[RING_PEERS_MAX];
    RingVotes votes = ring_view_votes(view);

    describe_peers(self, view, now_ms, peers);
    bool dispensable = 2 * (votes.ring - view->own_votes) > votes.all;
    bool yields = alert && dispensable && partial_partition_yields(view->own, peers, view->count);
    PartialAnswer left_out =
        ring_view_quorate(view)
            ? PARTIAL_NO
            : partial_partition_judge(view->own, peers, view->count, 2 * votes.heard < votes.all);
    int64_t sure_ms = MAX(of_token_ms(view, SURE_PERCENT),
                          left_out == PARTIAL_YES ? SURE_LEAST_MS : SURE_STRANGE_MS);

    if (left_out != PARTIAL_NO && !goes_first(self, view, peers, now_ms)) {
        sure_ms += of_token_ms(view, PRECEDENCE_PERCENT);
    }
    sure_ms += now_ms < self->back_ms + of_token_ms(view, RELAPSE_PERCENT) ? self->jitter_ms : 0;
    return has_held(yields, &self->yields_ms, of_token_ms(view, SURE_YIELD_PERCENT), now_ms)
           || has_held(left_out != PARTIAL_NO, &self->left_out_ms, sure_ms, now_ms);
}

/* Each needless return disturbs the others, so a relapse doubles the absence. Pings may pass where
 * Corosync's packets do not: after a relapse they shorten it only so far. */
static void
leave(StepBack *self, const RingView *view, int64_t now_ms)
{
    int64_t soon_ms =
        self->returned_early ? of_token_ms(view, RELAPSE_PERCENT) : self->away_s * 1000;
    bool relapse = self->away_s != 0 && now_ms < self->back_ms + soon_ms;

    self->away_s = relapse ? MIN(self->away_s * 2, AWAY_MAX_S) : AWAY_S;
    self->back_ms = now_ms + (self->away_s * 1000);
    self->earliest_ms = now_ms + (relapse && self->returned_early ? self->away_s * 1000 / 4 : 0);
    self->returned_early = false;
    self->jitter_ms =
        relapse ? q_random_between(&self->random, 0, of_token_ms(view, 2 * PRECEDENCE_PERCENT)) : 0;
    self->yields_ms = self->left_out_ms = self->healed_ms = self->needed_ms = 0;
}

/* ------------------------------------------------------------------ returning */

/* Corosync hears nobody now, so a node counts as reachable if it responds to the survey. */
static bool
may_return(StepBack *self, const RingView *view, int64_t now_ms)
{
    uint64_t all_votes = ring_view_votes(view).all;
    uint64_t reached_votes = view->own_votes;
    bool others_quorate = false;
    bool cut = false;

    for (size_t i = 0; i < view->count; i++) {
        const RingPeer *peer = &view->peers[i];
        const Ping *report = inquiry_report(self->inquiry, peer->id, now_ms);

        if (report != NULL) {
            reached_votes += peer->votes;
            others_quorate = others_quorate || report->quorate;
        } else {
            cut = cut || count_hearers(self, view, peer->id, false, now_ms) > 0;
        }
    }
    bool enough = view->own != 0 && 2 * reached_votes >= all_votes; /* half: with a witness */
    bool healed = has_held(enough && !cut, &self->healed_ms, SURE_HEALED_MS, now_ms);
    bool needed = has_held(enough && !others_quorate, &self->needed_ms,
                           of_token_ms(view, SETTLE_PERCENT), now_ms);

    return needed || (healed && (now_ms >= self->earliest_ms || !others_quorate));
}

/* ------------------------------------------------------------------ calls */

StepBackDecision
step_back_poll(StepBack *step_back, const RingView *view, bool stalled, int64_t now_ms)
{
    StepBack *self = step_back;
    StepBackDecision decision = { .next_poll_ms = STEP_BACK_POLL_MS };
    bool alert = stalled || now_ms < self->woken_until_ms;
    bool away = now_ms < self->back_ms;
    RingVotes votes = ring_view_votes(view);

    inquiry_see(self->inquiry, view, now_ms);
    if (away && may_return(self, view, now_ms)) {
        self->back_ms = now_ms;
        self->returned_early = true;
        decision.action = STEP_BACK_RETURN;
    } else if (!away && must_leave(self, view, alert, now_ms)) {
        leave(self, view, now_ms);
        decision.action = STEP_BACK_LEAVE;
        decision.away_s = self->away_s;
    }
    if (alert) {
        inquiry_ask(self->inquiry, stalled, now_ms);
    }
    if (now_ms < self->back_ms || (!ring_view_quorate(view) && votes.heard > view->own_votes)) {
        inquiry_survey(self->inquiry, now_ms);
    } else if (ring_view_quorate(view) && !alert && now_ms >= self->surveyed_until_ms) {
        decision.next_poll_ms = POLL_QUORATE_MS;
    }
    return decision;
}

bool
step_back_receive(StepBack *step_back, const Ping *ping, int64_t now_ms)
{
    bool wakes = ping->kind == PING_WAKE || (ping->kind == PING_QUESTION && ping->stalled);

    inquiry_receive(step_back->inquiry, ping, now_ms);
    if (wakes) {
        step_back->woken_until_ms = now_ms + WOKEN_MS;
    } else if (ping->kind == PING_SURVEY) {
        step_back->surveyed_until_ms = now_ms + WOKEN_MS;
    }
    return wakes || ping->kind == PING_SURVEY;
}

StepBack *
step_back_new(uint64_t nonce, PingSend send, void *data)
{
    StepBack *step_back = g_new0(StepBack, 1);

    step_back->inquiry = inquiry_new(nonce, send, data);
    q_random_seed(&step_back->random, nonce);
    step_back->known = g_hash_table_new(NULL, NULL);
    return step_back;
}

void
step_back_free(StepBack *step_back)
{
    if (step_back == NULL) {
        return;
    }
    inquiry_free(step_back->inquiry);
    g_hash_table_unref(step_back->known);
    g_free(step_back);
}
