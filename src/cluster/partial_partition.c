#include "cluster/partial_partition.h"
#include "cluster/inquiry.h"
#include "sys/clock.h"
#include "sys/log.h"
#include "sys/process.h"
#include "sys/realtime.h"

enum {
    LOOK_MS = 100,
    LOOK_QUORATE_MS = 30000, /* only to know who belongs together */
    STALL_MS = 300,
    WOKEN_MS = 500,
    /* Links that come back together are up within a quarter of the token's time of each other; the
     * new ring comes 1.4 times the token's after a link is known to be down. */
    SURE_YIELD_PERCENT = 50,
    /* Two rings that are to be one hear of each other within 0.2 s, and are one after 0.4 s. */
    SURE_MS = 700,
    SURE_STRANGE_MS = 20000,
    AWAY_S = 30,
    AWAY_MAX_S = 960,
    NFT_MS = 2000,
    PRIORITY = 1,
};

struct PartialPartition {
    GHashTable *known; /* node ids */
    bool quorate;
    Inquiry *inquiry;
    guint look_source;
    bool hurries;          /* the next look comes in LOOK_MS */
    GCancellable *looking; /* NULL: no look is under way */
    guint stall_source;
    int64_t sent_ms;        /* the first message since the last delivery; 0: none */
    int64_t woken_until_ms; /* the ring of another node stands still */
    int64_t yields_ms;      /* since when we are the one to go; 0: we are not */
    int64_t left_out_ms;    /* since when we are left out; 0: we are not */
    int64_t away_s;         /* how long the last time; 0: never */
    int64_t back_ms;
};

/* ------------------------------------------------------------------ the decisions alone */

PartialAnswer
partial_partition_judge(uint32_t own, const PartialPeer *peers, size_t count)
{
    uint32_t lowest = own, lowest_here = own;
    size_t here = 1;
    bool lacking = false, unheard = false, known = false;

    for (size_t i = 0; i < count; i++) {
        const PartialPeer *peer = &peers[i];
        lowest = MIN(lowest, peer->id);
        lowest_here = peer->member ? MIN(lowest_here, peer->id) : lowest_here;
        here += peer->member;
        lacking = lacking || (peer->heard && !peer->member);
        unheard = unheard || !peer->heard;
        known = known || (!peer->heard && peer->known);
    }
    if (!lacking || !unheard || (here * 2 == count + 1 && lowest_here == lowest)) {
        return PARTIAL_NO;
    }
    return known ? PARTIAL_YES : PARTIAL_STRANGE;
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

/* ------------------------------------------------------------------ leaving */

#define TABLE "inet quorate-corosync"

/* The table's set forgets the ports by itself. */
static char *
script_of(const Sight *sight, int64_t away_s)
{
    GString *script = g_string_new("table " TABLE " { }\n"
                                   "delete table " TABLE "\n"
                                   "table " TABLE " {\n"
                                   "  set away { type inet_service; flags timeout; }\n"
                                   "  chain in {\n"
                                   "    type filter hook input priority -200;\n"
                                   "    udp dport @away drop\n"
                                   "  }\n"
                                   "  chain out {\n"
                                   "    type filter hook output priority -200;\n"
                                   "    udp dport @away drop\n"
                                   "  }\n"
                                   "}\n");

    for (int link = 0; link < SIGHT_LINKS; link++) {
        g_string_append_printf(script,
                               "add element " TABLE " away { %u timeout %" G_GINT64_FORMAT "s }\n",
                               sight->ports[link], away_s);
    }
    return g_string_free(script, FALSE);
}

static void
leave_thread(GTask *task, gpointer source, gpointer script, GCancellable *cancellable)
{
    static const char *const argv[] = { "nft", "-f", "-", NULL };
    QRunOptions options = { .input = script, .timeout_ms = NFT_MS };
    g_autoptr(GError) error = NULL;

    if (!q_run_ok(argv, &options, NULL, &error)) {
        q_warn("cannot leave the other nodes alone: %s", error->message);
    }
    g_task_return_boolean(task, TRUE);
}

/* If it comes to the same again soon, then for longer: each return disturbs the others a little. */
static void
leave(PartialPartition *partition, const Sight *sight, int64_t now_ms)
{
    bool again = partition->away_s != 0 && now_ms < partition->back_ms + partition->away_s * 1000;
    g_autoptr(GTask) task = g_task_new(NULL, NULL, NULL, NULL);

    partition->away_s = again ? MIN(partition->away_s * 2, AWAY_MAX_S) : AWAY_S;
    partition->back_ms = now_ms + partition->away_s * 1000;
    q_warn("this node hears some nodes, but not all that those hear, and the cluster cannot decide "
           "anything so: it stays out of it for %" G_GINT64_FORMAT
           " s; check the network between the nodes",
           partition->away_s);
    g_task_set_task_data(task, script_of(sight, partition->away_s), g_free);
    g_task_run_in_thread(task, leave_thread);
}

/* ------------------------------------------------------------------ judging */

/* While rings follow each other fast, Corosync's flag stays as it was. */
static bool
is_quorate(const PartialPartition *partition, const Sight *sight)
{
    return partition->quorate && 2 * sight->ring_votes >= sight->all_votes;
}

static bool
is_stalled(const PartialPartition *partition, int64_t now_ms)
{
    return partition->sent_ms != 0 && now_ms - partition->sent_ms >= STALL_MS;
}

/* A ring that turns is left alone, whoever hears whom. */
static bool
is_alert(const PartialPartition *partition, int64_t now_ms)
{
    return is_stalled(partition, now_ms) || now_ms < partition->woken_until_ms;
}

/* (transfer full): one for each of @sight's */
static PartialPeer *
peers_of(PartialPartition *partition, const Sight *sight)
{
    PartialPeer *peers = g_new0(PartialPeer, sight->peers->len);

    for (guint i = 0; i < sight->peers->len; i++) {
        const SightPeer *seen = &g_array_index(sight->peers, SightPeer, i);

        if (is_quorate(partition, sight) && seen->member) {
            g_hash_table_add(partition->known, GUINT_TO_POINTER(seen->id));
        }
        peers[i] = (PartialPeer){
            .id = seen->id,
            .member = seen->member,
            .heard = seen->heard,
            .known = g_hash_table_contains(partition->known, GUINT_TO_POINTER(seen->id)),
            .misses_only_us = inquiry_misses_only_us(partition->inquiry, seen->id),
        };
    }
    return peers;
}

/* Whether it has been so for @sure_ms without a break; @since_ms remembers. */
static bool
has_held(bool is_so, int64_t *since_ms, int64_t sure_ms, int64_t now_ms)
{
    *since_ms = !is_so ? 0 : *since_ms != 0 ? *since_ms : now_ms;
    return is_so && now_ms - *since_ms >= sure_ms;
}

static void
judge(PartialPartition *partition, const Sight *sight, int64_t now_ms)
{
    g_autofree PartialPeer *peers = peers_of(partition, sight);
    bool is_here = now_ms >= partition->back_ms;
    bool dispensable = 2 * (sight->ring_votes - sight->own_votes) > sight->all_votes;
    bool yields = is_here && is_alert(partition, now_ms) && dispensable
                  && partial_partition_yields(sight->own, peers, sight->peers->len);
    PartialAnswer left_out = is_here && !is_quorate(partition, sight)
                                 ? partial_partition_judge(sight->own, peers, sight->peers->len)
                                 : PARTIAL_NO;

    if (has_held(yields, &partition->yields_ms, sight->token_ms * SURE_YIELD_PERCENT / 100, now_ms)
        || has_held(left_out != PARTIAL_NO, &partition->left_out_ms,
                    left_out == PARTIAL_YES ? SURE_MS : SURE_STRANGE_MS, now_ms)) {
        leave(partition, sight, now_ms);
    }
}

/* ------------------------------------------------------------------ looking */

static gboolean look(gpointer data);

static void
look_in(PartialPartition *partition, guint ms)
{
    g_clear_handle_id(&partition->look_source, g_source_remove);
    partition->look_source = g_timeout_add(ms, look, partition);
    partition->hurries = ms <= LOOK_MS;
}

/* At once, unless looks follow each other already. */
static void
hurry(PartialPartition *partition)
{
    if (!partition->hurries) {
        look_in(partition, 0);
    }
}

static void
look_thread(GTask *task, gpointer source, gpointer data, GCancellable *cancellable)
{
    /* On a busy machine an ordinary thread would wait for each of the answers. */
    q_realtime_thread(PRIORITY);
    g_task_return_pointer(task, sight_take(), (GDestroyNotify)sight_free);
}

static void
on_looked(GObject *source, GAsyncResult *result, gpointer data)
{
    PartialPartition *partition = data;
    Sight *sight = g_task_propagate_pointer(G_TASK(result), NULL);
    int64_t now_ms = q_clock_mono_ms();

    if (sight == NULL) {
        return; /* freed meanwhile */
    }
    bool alert = is_alert(partition, now_ms);
    g_clear_object(&partition->looking);
    judge(partition, sight, now_ms);
    if (partition->look_source == 0) {
        look_in(partition, is_quorate(partition, sight) && !alert ? LOOK_QUORATE_MS : LOOK_MS);
    }
    inquiry_see(partition->inquiry, sight);
    if (alert) {
        inquiry_ask(partition->inquiry, is_stalled(partition, now_ms));
    }
}

static gboolean
look(gpointer data)
{
    PartialPartition *partition = data;

    if (partition->looking != NULL) {
        look_in(partition, LOOK_MS); /* that one began before the news */
        return G_SOURCE_REMOVE;
    }
    partition->look_source = 0;
    partition->looking = g_cancellable_new();
    g_autoptr(GTask) task = g_task_new(NULL, partition->looking, on_looked, partition);
    g_task_run_in_thread(task, look_thread);
    return G_SOURCE_REMOVE;
}

/* ------------------------------------------------------------------ news */

static void
on_woken(gpointer data)
{
    PartialPartition *partition = data;

    partition->woken_until_ms = q_clock_mono_ms() + WOKEN_MS;
    hurry(partition);
}

static gboolean
check_stall(gpointer data)
{
    PartialPartition *partition = data;
    int64_t left_ms = partition->sent_ms + STALL_MS - q_clock_mono_ms();

    partition->stall_source = 0;
    if (partition->sent_ms != 0 && left_ms > 0) {
        partition->stall_source = g_timeout_add((guint)left_ms, check_stall, partition);
    } else if (partition->sent_ms != 0) {
        hurry(partition);
    }
    return G_SOURCE_REMOVE;
}

void
partial_partition_sent(PartialPartition *partition)
{
    if (partition->sent_ms == 0) {
        partition->sent_ms = q_clock_mono_ms();
    }
    if (partition->stall_source == 0) {
        partition->stall_source = g_timeout_add(STALL_MS, check_stall, partition);
    }
}

void
partial_partition_delivered(PartialPartition *partition)
{
    partition->sent_ms = 0;
}

void
partial_partition_quorum(PartialPartition *partition, bool quorate)
{
    partition->quorate = quorate;
    look_in(partition, LOOK_MS);
}

void
partial_partition_changed(PartialPartition *partition)
{
    partition->sent_ms = 0;
    look_in(partition, LOOK_MS);
}

PartialPartition *
partial_partition_new(void)
{
    PartialPartition *partition = g_new0(PartialPartition, 1);

    partition->known = g_hash_table_new(NULL, NULL);
    partition->inquiry = inquiry_new(on_woken, partition);
    return partition;
}

void
partial_partition_free(PartialPartition *partition)
{
    if (partition == NULL) {
        return;
    }
    g_clear_handle_id(&partition->look_source, g_source_remove);
    g_clear_handle_id(&partition->stall_source, g_source_remove);
    if (partition->looking != NULL) {
        g_cancellable_cancel(partition->looking);
        g_object_unref(partition->looking);
    }
    inquiry_free(partition->inquiry);
    g_hash_table_unref(partition->known);
    g_free(partition);
}
