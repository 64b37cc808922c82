#include "cluster/core/inquiry.h"
#include <glib.h>

enum {
    FRESH_MS = 350, /* of a view and of a response: one or two pings may be lost */
    THIRD_NODES = 3,
};

struct Inquiry {
    PingSend send;
    void *data;
    uint64_t nonce;
    RingView view;
    int64_t seen_ms;
    GHashTable *answers; /* node id -> Ping: its last */
    GHashTable *reports;
};

RingVotes
ring_view_votes(const RingView *view)
{
    RingVotes votes = { view->own_votes, view->own_votes, view->own_votes };

    for (size_t i = 0; i < view->count; i++) {
        const RingPeer *peer = &view->peers[i];

        votes.all += peer->votes;
        votes.ring += peer->member ? peer->votes : 0;
        votes.heard += peer->heard ? peer->votes : 0;
    }
    return votes;
}

bool
ring_view_quorate(const RingView *view)
{
    RingVotes votes = ring_view_votes(view);

    return view->quorate && 2 * votes.ring >= votes.all;
}

static const RingPeer *
find_peer(const RingView *view, uint32_t id)
{
    for (size_t i = 0; i < view->count; i++) {
        if (view->peers[i].id == id) {
            return &view->peers[i];
        }
    }
    return NULL;
}

static bool
is_missed(const RingPeer *peer)
{
    return peer->member && !peer->heard;
}

static guint
count_missed(const RingView *view)
{
    guint count = 0;

    for (size_t i = 0; i < view->count; i++) {
        count += is_missed(&view->peers[i]);
    }
    return count;
}

static void
send_if_heard(Inquiry *inquiry, uint32_t node, const Ping *ping)
{
    const RingPeer *peer = find_peer(&inquiry->view, node);

    if (peer != NULL && peer->heard) {
        inquiry->send(node, ping, inquiry->data);
    }
}

/* ------------------------------------------------------------------ receiving */

static void
respond(Inquiry *inquiry, const Ping *request, int64_t now_ms)
{
    const RingView *view = &inquiry->view;
    const RingPeer *asker = find_peer(view, request->from);
    Ping ping = *request;

    if (asker == NULL || now_ms - inquiry->seen_ms > FRESH_MS) {
        return; /* it asks again */
    }
    ping.from = request->to;
    ping.to = request->from;
    if (request->kind == PING_QUESTION) {
        ping.kind = PING_ANSWER;
        ping.only_you = is_missed(asker) && count_missed(view) == 1;
        send_if_heard(inquiry, ping.via, &ping);
        return;
    }
    ping.kind = PING_REPORT;
    ping.quorate = ring_view_quorate(view);
    ping.heard_count = 0;
    for (size_t i = 0; i < view->count; i++) {
        if (view->peers[i].heard) {
            ping.heard[ping.heard_count++] = view->peers[i].id;
        }
    }
    inquiry->send(ping.to, &ping, inquiry->data);
}

static bool
is_fresh(const Ping *response, int64_t now_ms)
{
    return now_ms - response->asked_ms <= FRESH_MS;
}

static const Ping *
if_fresh(const Ping *response, int64_t now_ms)
{
    return response != NULL && is_fresh(response, now_ms) ? response : NULL;
}

void
inquiry_receive(Inquiry *inquiry, const Ping *ping, int64_t now_ms)
{
    uint32_t own = inquiry->view.own;

    if (own != 0 && ping->via == own) {
        send_if_heard(inquiry, ping->to, ping);
    } else if (ping->to != own || ping->kind == PING_WAKE) {
        return;
    } else if (ping->kind == PING_QUESTION || ping->kind == PING_SURVEY) {
        respond(inquiry, ping, now_ms);
    } else if (ping->nonce == inquiry->nonce && is_fresh(ping, now_ms)) {
        g_hash_table_insert(ping->kind == PING_ANSWER ? inquiry->answers : inquiry->reports,
                            GUINT_TO_POINTER(ping->from), g_memdup2(ping, sizeof *ping));
    }
}

bool
inquiry_misses_only_us(const Inquiry *inquiry, uint32_t node, int64_t now_ms)
{
    const Ping *answer =
        if_fresh(g_hash_table_lookup(inquiry->answers, GUINT_TO_POINTER(node)), now_ms);

    return answer != NULL && answer->only_you;
}

const Ping *
inquiry_report(const Inquiry *inquiry, uint32_t node, int64_t now_ms)
{
    return if_fresh(g_hash_table_lookup(inquiry->reports, GUINT_TO_POINTER(node)), now_ms);
}

/* ------------------------------------------------------------------ asking */

static Ping
new_request(const Inquiry *inquiry, PingKind kind, uint32_t to, int64_t now_ms)
{
    return (Ping){ .kind = kind,
                   .from = inquiry->view.own,
                   .to = to,
                   .nonce = inquiry->nonce,
                   .asked_ms = now_ms };
}

static void
ask_through_others(Inquiry *inquiry, Ping *question)
{
    const RingView *view = &inquiry->view;

    for (size_t i = 0, asked = 0; i < view->count && asked < THIRD_NODES; i++) {
        if (view->peers[i].member && view->peers[i].heard) {
            question->via = view->peers[i].id;
            inquiry->send(question->via, question, inquiry->data);
            asked++;
        }
    }
}

void
inquiry_ask(Inquiry *inquiry, bool stalled, int64_t now_ms)
{
    const RingView *view = &inquiry->view;
    bool wakes_all = stalled && count_missed(view) == 0;

    for (size_t i = 0; i < view->count; i++) {
        const RingPeer *peer = &view->peers[i];
        Ping ping = new_request(inquiry, wakes_all ? PING_WAKE : PING_QUESTION, peer->id, now_ms);

        ping.stalled = stalled;
        if (is_missed(peer)) {
            ask_through_others(inquiry, &ping);
        } else if (wakes_all && peer->member) {
            send_if_heard(inquiry, peer->id, &ping);
        }
    }
}

void
inquiry_survey(Inquiry *inquiry, int64_t now_ms)
{
    for (size_t i = 0; i < inquiry->view.count; i++) {
        Ping ping = new_request(inquiry, PING_SURVEY, inquiry->view.peers[i].id, now_ms);

        inquiry->send(ping.to, &ping, inquiry->data);
    }
}

/* ------------------------------------------------------------------ life */

void
inquiry_see(Inquiry *inquiry, const RingView *view, int64_t now_ms)
{
    inquiry->view = *view;
    inquiry->seen_ms = now_ms;
}

Inquiry *
inquiry_new(uint64_t nonce, PingSend send, void *data)
{
    Inquiry *inquiry = g_new0(Inquiry, 1);

    inquiry->send = send;
    inquiry->data = data;
    inquiry->nonce = nonce;
    inquiry->answers = g_hash_table_new_full(NULL, NULL, NULL, g_free);
    inquiry->reports = g_hash_table_new_full(NULL, NULL, NULL, g_free);
    return inquiry;
}

void
inquiry_free(Inquiry *inquiry)
{
    if (inquiry == NULL) {
        return;
    }
    g_hash_table_unref(inquiry->answers);
    g_hash_table_unref(inquiry->reports);
    g_free(inquiry);
}
