#include "cluster/inquiry.h"
#include "cluster/ping.h"
#include "sys/clock.h"
#include "sys/log.h"

enum {
    FRESH_MS = 350, /* of a sight and of an answer: one or two pings may be lost */
    THIRD_NODES = 3,
};

struct Inquiry {
    InquiryWoken woken;
    gpointer data;
    Sight *sight; /* NULL: none yet, and no socket */
    int64_t seen_ms;
    uint16_t port; /* with @key: for what the socket was made, or could not be */
    GBytes *key;
    PingSocket *socket; /* NULL: none */
    uint64_t nonce;
    GHashTable *said_ms; /* node id → int64_t: when it was asked, if it misses only us */
};

static bool
is_missed(const SightPeer *peer)
{
    return peer->member && !peer->heard;
}

static guint
count_missed(const Sight *sight)
{
    guint count = 0;

    for (guint i = 0; i < sight->peers->len; i++) {
        count += is_missed(&g_array_index(sight->peers, SightPeer, i));
    }
    return count;
}

static void
send_to(Inquiry *inquiry, uint32_t node, const Ping *ping)
{
    const SightPeer *peer = sight_peer(inquiry->sight, node);

    if (peer != NULL && peer->address != NULL) {
        ping_socket_send(inquiry->socket, ping, peer->address);
    }
}

/* ------------------------------------------------------------------ pings that come */

static void
answer(Inquiry *inquiry, const Ping *question)
{
    const SightPeer *asker = sight_peer(inquiry->sight, question->from);
    Ping ping = *question;

    if (asker == NULL || q_clock_mono_ms() - inquiry->seen_ms > FRESH_MS) {
        return; /* it asks again */
    }
    ping.kind = PING_ANSWER;
    ping.from = question->to;
    ping.to = question->from;
    ping.only_you = is_missed(asker) && count_missed(inquiry->sight) == 1;
    send_to(inquiry, ping.via, &ping);
}

static void
note(Inquiry *inquiry, const Ping *answer)
{
    if (answer->nonce != inquiry->nonce || q_clock_mono_ms() - answer->asked_ms > FRESH_MS) {
        return; /* late, or played again */
    }
    if (answer->only_you) {
        g_hash_table_insert(inquiry->said_ms, GUINT_TO_POINTER(answer->from),
                            g_memdup2(&answer->asked_ms, sizeof answer->asked_ms));
    } else {
        g_hash_table_remove(inquiry->said_ms, GUINT_TO_POINTER(answer->from));
    }
}

static void
on_ping(const Ping *ping, gpointer data)
{
    Inquiry *inquiry = data;

    if (ping->via == inquiry->sight->own) {
        send_to(inquiry, ping->to, ping);
    } else if (ping->to != inquiry->sight->own) {
        return;
    } else if (ping->kind == PING_ANSWER) {
        note(inquiry, ping);
    } else if (ping->kind == PING_QUESTION) {
        answer(inquiry, ping);
    }
    if (ping->kind == PING_WAKE || (ping->kind == PING_QUESTION && ping->stalled)) {
        inquiry->woken(inquiry->data);
    }
}

/* ------------------------------------------------------------------ asking */

static void
ask_through_others(Inquiry *inquiry, Ping *question)
{
    const GArray *peers = inquiry->sight->peers;

    for (guint i = 0, asked = 0; i < peers->len && asked < THIRD_NODES; i++) {
        const SightPeer *third = &g_array_index(peers, SightPeer, i);
        if (third->member && third->heard) {
            question->via = third->id;
            send_to(inquiry, third->id, question);
            asked++;
        }
    }
}

void
inquiry_ask(Inquiry *inquiry, bool stalled)
{
    if (inquiry->socket == NULL) {
        return;
    }
    const Sight *sight = inquiry->sight;
    bool wakes_all = stalled && count_missed(sight) == 0;

    for (guint i = 0; i < sight->peers->len; i++) {
        const SightPeer *peer = &g_array_index(sight->peers, SightPeer, i);
        Ping ping = { .kind = wakes_all ? PING_WAKE : PING_QUESTION,
                      .from = sight->own,
                      .to = peer->id,
                      .nonce = inquiry->nonce,
                      .asked_ms = q_clock_mono_ms(),
                      .stalled = stalled };

        if (is_missed(peer)) {
            ask_through_others(inquiry, &ping);
        } else if (wakes_all && peer->member) {
            send_to(inquiry, peer->id, &ping);
        }
    }
}

bool
inquiry_misses_only_us(const Inquiry *inquiry, uint32_t node)
{
    const int64_t *said_ms = g_hash_table_lookup(inquiry->said_ms, GUINT_TO_POINTER(node));

    return said_ms != NULL && q_clock_mono_ms() - *said_ms <= FRESH_MS;
}

/* ------------------------------------------------------------------ coming and going */

/* A node that joins another cluster gets that one's key. */
static void
follow_corosync(Inquiry *inquiry, const Sight *sight)
{
    uint16_t port = (uint16_t)(sight->ports[0] - 1);
    g_autoptr(GError) error = NULL;

    if (sight->key == NULL || (port == inquiry->port && g_bytes_equal(sight->key, inquiry->key))) {
        return;
    }
    g_clear_pointer(&inquiry->socket, ping_socket_free);
    g_clear_pointer(&inquiry->key, g_bytes_unref);
    inquiry->port = port;
    inquiry->key = g_bytes_ref(sight->key);
    inquiry->socket = ping_socket_new(port, inquiry->key, on_ping, inquiry, &error);
    if (inquiry->socket == NULL) {
        q_warn("UDP port %u: %s; a cut between two nodes is settled more slowly without it", port,
               error->message);
    }
}

void
inquiry_see(Inquiry *inquiry, Sight *sight)
{
    sight_free(inquiry->sight);
    inquiry->sight = sight;
    inquiry->seen_ms = q_clock_mono_ms();
    follow_corosync(inquiry, sight);
}

Inquiry *
inquiry_new(InquiryWoken woken, gpointer data)
{
    Inquiry *inquiry = g_new0(Inquiry, 1);

    inquiry->woken = woken;
    inquiry->data = data;
    inquiry->nonce = (uint64_t)g_random_int() << 32 | g_random_int();
    inquiry->said_ms = g_hash_table_new_full(NULL, NULL, NULL, g_free);
    return inquiry;
}

void
inquiry_free(Inquiry *inquiry)
{
    if (inquiry == NULL) {
        return;
    }
    ping_socket_free(inquiry->socket);
    g_clear_pointer(&inquiry->key, g_bytes_unref);
    sight_free(inquiry->sight);
    g_hash_table_unref(inquiry->said_ms);
    g_free(inquiry);
}
