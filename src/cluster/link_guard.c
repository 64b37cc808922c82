#include "cluster/link_guard.h"
#include <string.h>
#include "base/node_condition.h"
#include "sys/clock.h"
#include "sys/log.h"
#include "sys/process.h"

#define TABLE "inet quorate-links"
#define REMOVE_TABLE "table " TABLE " { }\ndelete table " TABLE "\n"

enum {
    BLOCK_S = 15,
    RENEW_MS = 5000,
    NFT_MS = 2000,
    IPV4_HEADER_BYTES = 28, /* with UDP's */
    IPV6_HEADER_BYTES = 48,
    UDP_HEADER_BYTES = 8,
    ETHERNET_MTU_BYTES = 1500,
};

typedef struct {
    uint32_t id;
    char *name;
    GInetAddress *addresses[SIGHT_LINKS];
    uint32_t full_bytes[SIGHT_LINKS];
} GuardPeer;

struct LinkGuard {
    LinkHealth *health;
    PingSocket *socket;
    GArray *peers; /* GuardPeer */
    uint16_t ports[SIGHT_LINKS];
    uint32_t heartbeat_bytes;
    bool uses_all_links; /* then a faulty link does no harm, and may be the last one later */
    LinkConditionsFunc changed;
    gpointer data;
    guint source;
    GThreadPool *nft; /* one thread: scripts run in order */
    char *script;     /* the last one; NULL: nothing is blocked */
    int64_t renew_at_ms;
    bool is_out;
    uint32_t limit_bytes; /* as last logged */
    char *conditions;     /* as last reported */
};

static const GuardPeer *
find_peer(const GArray *peers, uint32_t id)
{
    for (guint i = 0; i < peers->len; i++) {
        if (g_array_index(peers, GuardPeer, i).id == id) {
            return &g_array_index(peers, GuardPeer, i);
        }
    }
    return NULL;
}

static bool
is_ipv6(GInetAddress *address)
{
    return address != NULL && g_inet_address_get_family(address) == G_SOCKET_FAMILY_IPV6;
}

static uint32_t
header_bytes(GInetAddress *address)
{
    return is_ipv6(address) ? IPV6_HEADER_BYTES : IPV4_HEADER_BYTES;
}

/* ------------------------------------------------------------------ blocking */

static void
add_block(GString *elements, const char *set, GInetAddress *address, uint16_t port)
{
    g_autofree char *text = g_inet_address_to_string(address);

    g_string_append_printf(elements, "add element " TABLE " %s%d { %s . %u timeout %ds }\n", set,
                           is_ipv6(address) ? 6 : 4, text, port, BLOCK_S);
}

/* Without incoming heartbeats, the link goes down at both ends. Other packets must pass until then:
 * if the link was down in the last 10 s, knet waits up to ten times longer, which exceeds the token
 * timeout. Only a node that leaves drops everything, and also what it sends: Corosync gives up a
 * message for all nodes when sending it to one fails.
 * Returns: (transfer full) (nullable): NULL if nothing is to be blocked */
static char *
block_script(const LinkGuard *guard)
{
    g_autoptr(GString) elements = g_string_new(NULL);

    for (guint i = 0; i < guard->peers->len; i++) {
        const GuardPeer *peer = &g_array_index(guard->peers, GuardPeer, i);
        unsigned blocked = guard->uses_all_links ? 0 : link_health_blocked(guard->health, peer->id);

        for (int link = 0; link < SIGHT_LINKS; link++) {
            if (peer->addresses[link] != NULL && (guard->is_out || (blocked >> link & 1) != 0)) {
                add_block(elements, "from", peer->addresses[link], guard->ports[link]);
            }
            if (peer->addresses[link] != NULL && guard->is_out) {
                add_block(elements, "to", peer->addresses[link], guard->ports[link]);
            }
        }
    }
    if (elements->len == 0) {
        return NULL;
    }
    uint32_t largest = guard->is_out ? G_MAXUINT16 : guard->heartbeat_bytes + UDP_HEADER_BYTES;
    return g_strdup_printf(REMOVE_TABLE
                           "table " TABLE " {\n"
                           "  set from4 { type ipv4_addr . inet_service; flags timeout; }\n"
                           "  set from6 { type ipv6_addr . inet_service; flags timeout; }\n"
                           "  set to4 { type ipv4_addr . inet_service; flags timeout; }\n"
                           "  set to6 { type ipv6_addr . inet_service; flags timeout; }\n"
                           "  chain in {\n"
                           "    type filter hook input priority -200;\n"
                           "    ip saddr . udp dport @from4 udp length <= %u drop\n"
                           "    ip6 saddr . udp dport @from6 udp length <= %u drop\n"
                           "  }\n"
                           "  chain out {\n"
                           "    type filter hook output priority -200;\n"
                           "    ip daddr . udp dport @to4 drop\n"
                           "    ip6 daddr . udp dport @to6 drop\n"
                           "  }\n"
                           "}\n%s",
                           largest, largest, elements->str);
}

static void
run_nft(gpointer data, gpointer pool_data)
{
    static const char *const argv[] = { "nft", "-f", "-", NULL };
    g_autofree char *script = data;
    QRunOptions options = { .input = script, .timeout_ms = NFT_MS };
    g_autoptr(GError) error = NULL;

    if (!q_run_ok(argv, &options, NULL, &error)) {
        q_warn("cannot block or unblock a faulty Corosync link: %s", error->message);
    }
}

static void
apply_blocks(LinkGuard *guard, int64_t now_ms)
{
    if (link_health_is_out(guard->health) != guard->is_out) {
        guard->is_out = !guard->is_out;
        if (guard->is_out) {
            q_warn("this node has no sound Corosync link, which stalls the cluster; it stays out "
                   "until a link is repaired or the others need its vote");
        } else {
            q_notice("this node rejoins the cluster after a link fault");
        }
    }
    char *script = block_script(guard);
    if (g_strcmp0(script, guard->script) != 0 || (script != NULL && now_ms >= guard->renew_at_ms)) {
        g_thread_pool_push(guard->nft, g_strdup(script != NULL ? script : REMOVE_TABLE), NULL);
        guard->renew_at_ms = now_ms + RENEW_MS;
    }
    g_free(guard->script);
    guard->script = script;
}

/* ------------------------------------------------------------------ reporting */

static char *
fault_text(const LinkFault *fault, const GuardPeer *peer)
{
    uint32_t header = header_bytes(peer->addresses[fault->link]);

    switch (fault->kind) {
    case LINK_FAULT_MTU:
        if (peer->full_bytes[fault->link] <= fault->passing_bytes) {
            return g_strdup_printf("has an MTU of %u bytes instead of %u",
                                   fault->passing_bytes + header, fault->full_bytes + header);
        }
        return g_strdup_printf("has an MTU of %u bytes, but Corosync sends up to %u",
                               fault->passing_bytes + header, fault->full_bytes + header);
    case LINK_FAULT_LOSS:
        return g_strdup_printf("has packet loss: up to %d %% of round trips fail",
                               fault->loss_percent);
    default:
        return g_strdup_printf("has packet loss in one direction: no %s packet arrives",
                               fault->kind == LINK_FAULT_OUTGOING ? "outgoing" : "incoming");
    }
}

const char *
link_guard_impaired_peer(const LinkGuard *guard)
{
    for (guint i = 0; i < guard->peers->len; i++) {
        const GuardPeer *peer = &g_array_index(guard->peers, GuardPeer, i);

        if (link_health_lacks_link(guard->health, peer->id)) {
            return peer->name;
        }
    }
    return NULL;
}

/* Once for each link: the figures in the text keep changing. */
static void
log_new_faults(const LinkGuard *guard, const GPtrArray *conditions)
{
    g_autoptr(GPtrArray) before = node_conditions_new();

    node_conditions_parse(before, guard->conditions);
    for (guint i = 0; i < conditions->len; i++) {
        const NodeCondition *condition = conditions->pdata[i];

        if (node_conditions_find(before, NODE_LINK, condition->subject) == NULL) {
            q_warn("%s", condition->text);
        }
    }
}

static void
log_limit(LinkGuard *guard)
{
    uint32_t bytes = link_health_limit_bytes(guard->health);

    if (bytes != guard->limit_bytes && bytes != 0) {
        q_notice("limiting Corosync to an MTU of %u bytes, unless corosync.conf sets knet_mtu",
                 bytes + IPV4_HEADER_BYTES);
    } else if (bytes != guard->limit_bytes) {
        q_notice("no longer limiting Corosync's MTU");
    }
    guard->limit_bytes = bytes;
}

static void
report_faults(LinkGuard *guard, int64_t now_ms)
{
    g_autoptr(GArray) faults = link_health_faults(guard->health, now_ms);

    if (faults->len == 0 && guard->conditions == NULL) {
        return;
    }
    g_autoptr(GPtrArray) conditions = node_conditions_new();
    for (guint i = 0; i < faults->len; i++) {
        const LinkFault *fault = &g_array_index(faults, LinkFault, i);
        const GuardPeer *peer = find_peer(guard->peers, fault->peer);
        g_autofree char *subject = g_strdup_printf("%d", fault->link);
        g_autofree char *what = fault_text(fault, peer);
        bool is_blocked = (link_health_blocked(guard->health, peer->id) >> fault->link & 1) != 0;

        node_conditions_add(conditions, NODE_LINK, subject, "link %d%s%s %s%s", fault->link,
                            fault->is_own ? "" : " to ", fault->is_own ? "" : peer->name, what,
                            is_blocked      ? "; Corosync uses another link"
                            : guard->is_out ? "; this node stays out of the cluster"
                                            : "");
    }
    g_autofree char *text = node_conditions_text(conditions);
    if (g_strcmp0(text, guard->conditions) == 0) {
        return;
    }
    log_new_faults(guard, conditions);
    if (conditions->len == 0) {
        q_notice("this node no longer reports a link fault");
    }
    guard->changed(text, guard->data);
    g_free(guard->conditions);
    guard->conditions = conditions->len > 0 ? g_steal_pointer(&text) : NULL;
}

/* ------------------------------------------------------------------ probing */

static void
send_probe(const LinkProbe *probe, void *data)
{
    const LinkGuard *guard = data;
    const GuardPeer *peer = find_peer(guard->peers, probe->to);

    if (guard->socket != NULL && peer != NULL && peer->addresses[probe->link] != NULL) {
        ping_socket_send_probe(guard->socket, probe, peer->addresses[probe->link]);
    }
}

static gboolean
poll_links(gpointer data)
{
    LinkGuard *guard = data;
    int64_t now_ms = q_clock_mono_ms();

    guard->source =
        g_timeout_add((guint)link_health_poll(guard->health, now_ms), poll_links, guard);
    apply_blocks(guard, now_ms);
    log_limit(guard);
    report_faults(guard, now_ms);
    return G_SOURCE_REMOVE;
}

void
link_guard_receive(LinkGuard *guard, const LinkProbe *probe)
{
    link_health_receive(guard->health, probe, q_clock_mono_ms());
}

static void
peer_clear(gpointer data)
{
    GuardPeer *peer = data;

    g_free(peer->name);
    for (int link = 0; link < SIGHT_LINKS; link++) {
        g_clear_object(&peer->addresses[link]);
    }
}

static GArray *
peers_new(void)
{
    GArray *peers = g_array_new(FALSE, FALSE, sizeof(GuardPeer));

    g_array_set_clear_func(peers, peer_clear);
    return peers;
}

/* @before: (nullable): its sizes are kept for the links that Corosync has not measured. It sends
 * full-size packets on those too. */
static GuardPeer
peer_of(const SightPeer *seen, const GuardPeer *before)
{
    GuardPeer peer = { .id = seen->id, .name = g_strdup(seen->name) };

    for (int link = 0; link < SIGHT_LINKS; link++) {
        if (seen->addresses[link] != NULL) {
            peer.addresses[link] = g_object_ref(seen->addresses[link]);
            peer.full_bytes[link] = seen->full_bytes[link];
            if (peer.full_bytes[link] == 0 && before != NULL) {
                peer.full_bytes[link] = before->full_bytes[link];
            }
            if (peer.full_bytes[link] == 0) {
                peer.full_bytes[link] = ETHERNET_MTU_BYTES - header_bytes(seen->addresses[link]);
            }
        }
    }
    return peer;
}

void
link_guard_see(LinkGuard *guard, const Sight *sight, bool stalled, PingSocket *socket)
{
    LinkHealthPeer facts[RING_PEERS_MAX];
    const RingSample sample = { .token_ms = sight->is_complete ? sight->view.token_ms : 0,
                                .token_losses = sight->token_losses,
                                .stalled = stalled };

    link_health_note_ring(guard->health, &sample, q_clock_mono_ms());
    guard->socket = socket;
    if (!sight->is_complete) {
        return; /* Corosync is restarting or busy */
    }
    GArray *peers = peers_new();
    for (size_t i = 0; i < sight->view.count; i++) {
        const RingPeer *seen = &sight->view.peers[i];
        GuardPeer peer = peer_of(sight_peer(sight, seen->id), find_peer(guard->peers, seen->id));

        facts[i] = (LinkHealthPeer){ .id = seen->id, .votes = seen->votes, .member = seen->member };
        memcpy(facts[i].full_bytes, peer.full_bytes, sizeof peer.full_bytes);
        g_array_append_val(peers, peer);
    }
    g_array_unref(guard->peers);
    guard->peers = peers;
    memcpy(guard->ports, sight->ports, sizeof guard->ports);
    guard->heartbeat_bytes = sight->heartbeat_bytes;
    guard->uses_all_links = sight->uses_all_links;
    link_health_configure(guard->health, sight->view.own, sight->view.own_votes, facts,
                          sight->view.count);
    if (sight->view.count > 0 && (guard->source == 0 || stalled)) {
        g_clear_handle_id(&guard->source, g_source_remove);
        poll_links(guard);
    }
}

LinkGuard *
link_guard_new(LinkConditionsFunc changed, gpointer data)
{
    LinkGuard *guard = g_new0(LinkGuard, 1);

    guard->health =
        link_health_new((uint64_t)g_random_int() << 32 | g_random_int(), send_probe, guard);
    guard->peers = peers_new();
    guard->changed = changed;
    guard->data = data;
    guard->nft = g_thread_pool_new(run_nft, NULL, 1, FALSE, NULL);
    return guard;
}

const LinkHealth *
link_guard_health(const LinkGuard *guard)
{
    return guard->health;
}

void
link_guard_free(LinkGuard *guard)
{
    if (guard == NULL) {
        return;
    }
    if (guard->script != NULL) {
        g_thread_pool_push(guard->nft, g_strdup(REMOVE_TABLE), NULL);
    }
    g_clear_handle_id(&guard->source, g_source_remove);
    g_thread_pool_free(guard->nft, FALSE, FALSE);
    link_health_free(guard->health);
    g_array_unref(guard->peers);
    g_free(guard->script);
    g_free(guard->conditions);
    g_free(guard);
}
