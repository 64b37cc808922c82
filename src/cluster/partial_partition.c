#include "cluster/partial_partition.h"
#include <unistd.h>
#include "cluster/core/step_back.h"
#include "cluster/link_guard.h"
#include "sys/clock.h"
#include "sys/log.h"
#include "sys/paths.h"
#include "sys/process.h"
#include "sys/realtime.h"

enum {
    LOOK_MS = STEP_BACK_POLL_MS,
    RETRY_MS = 1000,
    STALL_MS = RING_STALL_MS,
    PEER_STALL_MS = 150, /* a stalled node reports it with each of its polls */
    NFT_MS = 2000,
    PRIORITY = 1,
};

struct PartialPartition {
    StepBack *step_back;
    LinkGuard *links;
    bool quorate;
    Sight *sight;       /* the last; NULL: none yet */
    PingSocket *socket; /* NULL: none */
    uint16_t port;      /* with @key: for what the socket was made, or could not be */
    GBytes *key;
    GThreadPool *nft; /* one thread: scripts run in order */
    guint look_source;
    bool hurries;          /* the next look comes in LOOK_MS */
    GCancellable *looking; /* NULL: no look is under way */
    guint stall_source;
    int64_t sent_ms; /* the first message since the last delivery; 0: none */
    int64_t peer_stalled_until_ms;
    bool polls_for_links; /* at least every RETRY_MS, because probes are being lost */
    uint32_t limit_bytes; /* of Corosync's packets, as last requested; 0: none */
};

/* ------------------------------------------------------------------ leaving */

#define TABLE "inet quorate-corosync"
#define REMOVE_TABLE "table " TABLE " { }\ndelete table " TABLE "\n"
#define AWAY_MARK Q_RUN_DIR "/stepped-back" /* tells the next cfsd to remove the table */

/* The table's set forgets the ports by itself. */
static char *
script_of(const Sight *sight, int64_t away_s)
{
    GString *script = g_string_new(REMOVE_TABLE "table " TABLE " {\n"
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
run_nft(gpointer data, gpointer pool_data)
{
    static const char *const argv[] = { "nft", "-f", "-", NULL };
    g_autofree char *script = data;
    QRunOptions options = { .input = script, .timeout_ms = NFT_MS };
    g_autoptr(GError) error = NULL;
    bool returns = g_str_equal(script, REMOVE_TABLE);

    if (!returns) {
        g_file_set_contents(AWAY_MARK, "", 0, NULL);
    }
    if (!q_run_ok(argv, &options, NULL, &error)) {
        q_warn("cannot %s Corosync's traffic: %s", returns ? "unblock" : "block", error->message);
    } else if (returns) {
        unlink(AWAY_MARK);
    }
}

static void
carry_out(PartialPartition *partition, StepBackDecision decision)
{
    if (decision.action == STEP_BACK_LEAVE) {
        q_warn("partial partition: this node cannot reach a node that others reach, which blocks "
               "the cluster; it stays out until the link is back or the others need its vote, for "
               "at most %" G_GINT64_FORMAT " s; check the network between the nodes",
               decision.away_s);
        g_thread_pool_push(partition->nft, script_of(partition->sight, decision.away_s), NULL);
    } else if (decision.action == STEP_BACK_RETURN) {
        q_notice("partial partition: a quorate ring can form with this node; it rejoins");
        g_thread_pool_push(partition->nft, g_strdup(REMOVE_TABLE), NULL);
    }
}

/* ------------------------------------------------------------------ pings */

static void hurry(PartialPartition *partition);

/* Over all links: one that is up may still lose packets. */
static void
send_ping(uint32_t next, const Ping *ping, gpointer data)
{
    PartialPartition *partition = data;
    const SightPeer *peer = sight_peer(partition->sight, next);

    for (int link = 0; partition->socket != NULL && peer != NULL && link < SIGHT_LINKS; link++) {
        if (peer->addresses[link] != NULL) {
            ping_socket_send(partition->socket, ping, peer->addresses[link]);
        }
    }
}

static void
on_ping(const Ping *ping, gpointer data)
{
    PartialPartition *partition = data;

    if (ping->kind == PING_WAKE || (ping->kind == PING_QUESTION && ping->stalled)) {
        partition->peer_stalled_until_ms = q_clock_mono_ms() + PEER_STALL_MS;
    }
    if (step_back_receive(partition->step_back, ping, q_clock_mono_ms())) {
        hurry(partition);
    }
}

static void
on_probe(const LinkProbe *probe, gpointer data)
{
    PartialPartition *partition = data;

    link_guard_receive(partition->links, probe);
    if (!partition->polls_for_links
        && link_health_has_trouble(link_guard_health(partition->links))) {
        partition->polls_for_links = true;
        hurry(partition);
    }
}

/* A node that joins another cluster gets that one's key. */
static void
follow_corosync(PartialPartition *partition, const Sight *sight)
{
    uint16_t port = (uint16_t)(sight->ports[0] - 1);
    g_autoptr(GError) error = NULL;

    /* A new socket would lose probes, which looks like a faulty link. */
    if (sight->key != NULL && partition->socket != NULL && port == partition->port) {
        ping_socket_set_keys(partition->socket, sight->key, sight->other_key);
        return;
    }
    if (sight->key == NULL
        || (port == partition->port && g_bytes_equal(sight->key, partition->key))) {
        return;
    }
    g_clear_pointer(&partition->socket, ping_socket_free);
    g_clear_pointer(&partition->key, g_bytes_unref);
    partition->port = port;
    partition->key = g_bytes_ref(sight->key);
    partition->socket = ping_socket_new(port, partition->key, (PingReceived){ on_ping, on_probe },
                                        partition, &error);
    if (partition->socket == NULL) {
        q_warn("cannot use UDP port %u: %s; partial partitions and faulty links cannot be handled "
               "without it",
               port, error->message);
        return;
    }
    ping_socket_set_keys(partition->socket, sight->key, sight->other_key);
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
    Sight *sight = sight_take(GPOINTER_TO_UINT(data));
    q_realtime_thread_leave();
    g_task_return_pointer(task, sight, (GDestroyNotify)sight_free);
}

/* A member with a lossy port leaves by itself. A healthy node must not step back for it. */
static void
excuse_faulty_members(const LinkHealth *health, RingView *view)
{
    for (size_t i = 0; i < view->count; i++) {
        RingPeer *peer = &view->peers[i];

        peer->heard = peer->heard || (peer->member && link_health_blames(health, peer->id));
    }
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
    g_clear_object(&partition->looking);
    sight_free(partition->sight);
    partition->sight = sight;
    sight->view.quorate = partition->quorate;
    follow_corosync(partition, sight);
    bool stalled = partition->sent_ms != 0 && now_ms - partition->sent_ms >= STALL_MS;
    link_guard_see(partition->links, sight, stalled || now_ms < partition->peer_stalled_until_ms,
                   partition->socket);
    excuse_faulty_members(link_guard_health(partition->links), &sight->view);
    StepBackDecision decision = step_back_poll(partition->step_back, &sight->view, stalled, now_ms);
    carry_out(partition, decision);
    partition->polls_for_links =
        partition->limit_bytes != 0 || link_health_has_trouble(link_guard_health(partition->links));
    if (partition->look_source == 0) {
        bool is_calm = sight->is_complete && !partition->polls_for_links;

        look_in(partition,
                (guint)(is_calm ? decision.next_poll_ms : MIN(decision.next_poll_ms, RETRY_MS)));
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
    partition->limit_bytes = link_health_limit_bytes(link_guard_health(partition->links));
    g_task_set_task_data(task, GUINT_TO_POINTER(partition->limit_bytes), NULL);
    g_task_run_in_thread(task, look_thread);
    return G_SOURCE_REMOVE;
}

/* ------------------------------------------------------------------ news */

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

void
partial_partition_reread_keys(PartialPartition *partition)
{
    look_in(partition, 0);
}

PartialPartition *
partial_partition_new(LinkGuard *links)
{
    PartialPartition *partition = g_new0(PartialPartition, 1);

    partition->links = links;
    partition->step_back =
        step_back_new((uint64_t)g_random_int() << 32 | g_random_int(), send_ping, partition);
    partition->nft = g_thread_pool_new(run_nft, NULL, 1, FALSE, NULL);
    if (access(AWAY_MARK, F_OK) == 0) {
        g_thread_pool_push(partition->nft, g_strdup(REMOVE_TABLE), NULL);
    }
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
    g_thread_pool_free(partition->nft, FALSE, FALSE);
    step_back_free(partition->step_back);
    ping_socket_free(partition->socket);
    g_clear_pointer(&partition->key, g_bytes_unref);
    sight_free(partition->sight);
    g_free(partition);
}
