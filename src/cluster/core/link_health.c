#include "cluster/core/link_health.h"
#include "cluster/core/link_path.h"

enum {
    LINKS = LINK_HEALTH_LINKS,
    HISTORY = 4 * LINK_PATH_ROUNDS,
    IDLE_MS = 500,
    IDLE_PER_PEER_MS = 60, /* Corosync's token grows with the cluster too */
    SUSPECT_MS = 40,
    SUSPECT_PER_PEER_MS = 4,
    FAULTY_MS = 200,
    ECHO_MS = 120,   /* a later echo still counts when it arrives */
    ALIVE_MS = 3000, /* a peer without an echo for so long is dead, or of an earlier release */
    LEAVE_MS = 300,
    LEAVE_ON_TIE_MS = 2000, /* time for the peer to find that it has more trouble than we do */
    VANISHED_MS = 600,      /* nothing from a peer for so long: it may have died */
    VANISHED_TOKENS = 8,    /* until the ring has recovered from that, and has forgotten it */
    REPORT_MS = 2000,       /* time for the peer to find that the fault is its own */
    LIMIT_AFTER_MS = 15000,
    LIMIT_MIN_BYTES = 548, /* the smallest MTU of IPv4, less its headers */
};

typedef struct {
    int64_t sent_ms;
    uint8_t sent[LINK_PROBE_KINDS], echoed[LINK_PROBE_KINDS]; /* a bit for each link */
    uint32_t search_bytes[LINKS];                             /* 0 once the result is noted */
} Round;

typedef struct {
    LinkHealthPeer facts;
    uint32_t probe_bytes[LINKS]; /* of a full-size probe */
    Round rounds[HISTORY];       /* by number */
    uint32_t next_round;
    int64_t sent_ms, echo_ms; /* 0: never */
    bool alive;
    LinkProbe view; /* its last echo */
    uint8_t fits;   /* from its last probe */
    LinkPath paths[LINKS];
    int64_t heard_ms[LINKS]; /* its last probe */
    LinkFaultKind faults[LINKS];
    int64_t fault_since_ms[LINKS];
} Peer;

struct LinkHealth {
    LinkProbeSend send;
    void *data;
    uint64_t nonce;
    uint32_t own, own_votes;
    GPtrArray *peers; /* Peer */
    unsigned troubled, own_faults;
    RingTrouble ring;
    uint32_t token_ms;
    int64_t leaves_since_ms; /* 0: there is no reason */
    bool is_out;
    uint32_t limit_bytes;
    bool compares; /* trouble with a peer has begun, so all are probed quickly to find its cause */
};

/* ------------------------------------------------------------------ peers */

static Peer *
find_peer(const LinkHealth *health, uint32_t id)
{
    for (guint i = 0; i < health->peers->len; i++) {
        Peer *peer = health->peers->pdata[i];

        if (peer->facts.id == id) {
            return peer;
        }
    }
    return NULL;
}

static bool
has_link(const Peer *peer, int link)
{
    return peer->facts.full_bytes[link] != 0;
}

static bool
has_adapted(const Peer *peer, int link)
{
    return peer->paths[link].fault == LINK_FAULT_MTU
           && peer->facts.full_bytes[link] <= peer->paths[link].passes_bytes;
}

static void
update_facts(Peer *peer, const LinkHealthPeer *facts)
{
    peer->facts = *facts;
    for (int link = 0; link < LINKS; link++) {
        uint32_t *bytes = &peer->facts.full_bytes[link];

        if (*bytes == 0) {
            peer->paths[link] = (LinkPath){ 0 };
        } else {
            *bytes = CLAMP(*bytes, LINK_PROBE_SMALL_BYTES, LINK_PROBE_MAX_BYTES);
        }
        /* Corosync adapts to a small MTU after a while, but TCP connections still hang on it. */
        if (peer->paths[link].fails_bytes == 0) {
            peer->probe_bytes[link] = *bytes;
        }
    }
}

void
link_health_configure(LinkHealth *health, uint32_t own, uint32_t own_votes,
                      const LinkHealthPeer *peers, size_t count)
{
    GPtrArray *next = g_ptr_array_new_with_free_func(g_free);

    for (size_t i = 0; i < count; i++) {
        const Peer *known = own == health->own ? find_peer(health, peers[i].id) : NULL;
        Peer *peer = known != NULL ? g_memdup2(known, sizeof *known) : g_new0(Peer, 1);

        update_facts(peer, &peers[i]);
        g_ptr_array_add(next, peer);
    }
    g_ptr_array_unref(health->peers);
    health->peers = next;
    health->own = own;
    health->own_votes = own_votes;
}

void
link_health_note_ring(LinkHealth *health, const RingSample *sample, int64_t now_ms)
{
    ring_trouble_note(&health->ring, sample, now_ms);
    health->token_ms = sample->token_ms != 0 ? sample->token_ms : health->token_ms;
}

/* ------------------------------------------------------------------ probes */

static bool
is_heard(const Peer *peer, int link, int64_t now_ms)
{
    return peer->heard_ms[link] != 0 && now_ms - peer->heard_ms[link] < ALIVE_MS;
}

static void
echo(const LinkHealth *health, Peer *peer, const LinkProbe *probe, int64_t now_ms)
{
    LinkProbe reply = *probe;

    peer->heard_ms[probe->link] = now_ms;
    peer->fits = probe->fits;
    reply.from = probe->to;
    reply.to = probe->from;
    reply.is_echo = true;
    reply.own_faults = (uint8_t)health->own_faults;
    reply.troubled = (uint8_t)health->troubled;
    reply.hears = 0;
    for (int link = 0; link < LINKS; link++) {
        reply.hears |= (uint8_t)(is_heard(peer, link, now_ms) << link);
    }
    health->send(&reply, health->data);
}

void
link_health_receive(LinkHealth *health, const LinkProbe *probe, int64_t now_ms)
{
    Peer *peer = probe->to == health->own ? find_peer(health, probe->from) : NULL;

    if (peer == NULL || probe->link >= LINKS || probe->kind >= LINK_PROBE_KINDS) {
        return;
    }
    if (!probe->is_echo) {
        echo(health, peer, probe, now_ms);
        return;
    }
    uint8_t *echoed = &peer->rounds[probe->round % HISTORY].echoed[probe->kind];
    uint8_t bit = (uint8_t)(1U << probe->link);
    if (probe->nonce == health->nonce && peer->next_round - probe->round - 1 < HISTORY
        && (*echoed & bit) == 0) {
        *echoed |= bit;
        peer->echo_ms = now_ms;
        peer->view = *probe;
    }
}

/* @age: 0 is the newest */
static const Round *
round_at(const Peer *peer, uint32_t age)
{
    return &peer->rounds[(peer->next_round - 1 - age) % HISTORY];
}

static bool
is_lost(const Round *round, LinkProbeKind kind, int link)
{
    return ((round->sent[kind] & ~round->echoed[kind]) >> link & 1) != 0;
}

/* Returns: the time between two rounds. Only full-size probes are sent while all is well. */
static int
interval_ms(const LinkHealth *health, const Peer *peer, int64_t now_ms, bool *all_well)
{
    int interval = MAX(IDLE_MS, (int)health->peers->len * IDLE_PER_PEER_MS);
    int suspect = MAX(SUSPECT_MS, (int)health->peers->len * SUSPECT_PER_PEER_MS);

    interval = health->compares && peer->alive ? suspect : interval;
    *all_well = peer->alive && !health->compares;
    for (int link = 0; link < LINKS && peer->alive; link++) {
        const LinkPath *path = &peer->paths[link];
        bool overdue = false;

        for (uint32_t age = 0; age < LINK_PATH_ROUNDS; age++) {
            const Round *round = round_at(peer, age);

            overdue =
                overdue
                || (is_lost(round, LINK_PROBE_FULL, link) && now_ms - round->sent_ms >= ECHO_MS);
        }
        *all_well = *all_well && !overdue && path->fault == LINK_FAULT_NONE;
        if (path->fault != LINK_FAULT_NONE && path->is_heavy && !link_path_is_searching(path)) {
            interval = MIN(interval, FAULTY_MS);
        } else if (overdue && !path->is_silent) {
            interval = suspect;
        }
    }
    return interval;
}

static void
send_round(const LinkHealth *health, Peer *peer, bool all_well, int64_t now_ms)
{
    LinkProbe probe = { .from = health->own,
                        .to = peer->facts.id,
                        .nonce = health->nonce,
                        .round = peer->next_round++ };
    Round *round = &peer->rounds[probe.round % HISTORY];

    *round = (Round){ .sent_ms = now_ms };
    peer->sent_ms = now_ms;
    for (int link = 0; link < LINKS; link++) {
        bool fits = has_adapted(peer, link) || link_path_is_clean(&peer->paths[link]);

        probe.fits |= (uint8_t)(fits << link);
    }
    for (probe.link = 0; probe.link < (uint8_t)LINKS; probe.link++) {
        const uint32_t sizes[LINK_PROBE_KINDS] = {
            [LINK_PROBE_SMALL] = all_well ? 0 : LINK_PROBE_SMALL_BYTES,
            [LINK_PROBE_FULL] = peer->probe_bytes[probe.link],
            [LINK_PROBE_SEARCH] = link_path_search_bytes(&peer->paths[probe.link], probe.round),
        };
        const Round *last = round_at(peer, 1);

        probe.link_works =
            ((last->echoed[LINK_PROBE_SMALL] | last->echoed[LINK_PROBE_FULL]) >> probe.link & 1)
            != 0;
        round->search_bytes[probe.link] = sizes[LINK_PROBE_SEARCH];
        for (probe.kind = 0; probe.kind < LINK_PROBE_KINDS && has_link(peer, probe.link);
             probe.kind++) {
            probe.bytes = sizes[probe.kind];
            if (probe.bytes != 0) {
                round->sent[probe.kind] |= (uint8_t)(1U << probe.link);
                health->send(&probe, health->data);
            }
        }
    }
}

/* ------------------------------------------------------------------ one peer */

/* A round counts once a later one is echoed: a peer that is only slow echoes in order. A run of
 * rounds without any echo counts as one, because the peer may have been restarting. */
static void
judge_path(Peer *peer, int link, int64_t now_ms)
{
    LinkPath *path = &peer->paths[link];
    LinkPathRound rounds[LINK_PATH_ROUNDS];
    bool later_answered = false;
    bool next_answered = false;
    int count = 0;

    for (uint32_t age = 0; age < HISTORY && count < LINK_PATH_ROUNDS; age++) {
        Round *round = &peer->rounds[(peer->next_round - 1 - age) % HISTORY];
        bool answered = (round->echoed[LINK_PROBE_SMALL] | round->echoed[LINK_PROBE_FULL]) != 0;

        if ((answered || next_answered) && later_answered && now_ms - round->sent_ms >= ECHO_MS) {
            bool full_lost = is_lost(round, LINK_PROBE_FULL, link);
            bool has_small = (round->sent[LINK_PROBE_SMALL] >> link & 1) != 0;
            bool small_lost = has_small ? is_lost(round, LINK_PROBE_SMALL, link) : full_lost;

            rounds[count++] = (LinkPathRound){ .small_lost = small_lost, .full_lost = full_lost };
            if (!small_lost && count <= LINK_PATH_ROUNDS / 4) {
                link_path_note_search(path, round->search_bytes[link],
                                      !is_lost(round, LINK_PROBE_SEARCH, link));
                round->search_bytes[link] = 0;
            }
        }
        later_answered = later_answered || answered;
        next_answered = answered;
    }
    link_path_judge(path, rounds, count, peer->probe_bytes[link], now_ms);
}

static LinkFaultKind
fault_of(const Peer *peer, int link, int64_t now_ms)
{
    const LinkPath *path = &peer->paths[link];
    bool heard = is_heard(peer, link, now_ms);
    bool hears = (peer->view.hears >> link & 1) != 0;

    if (!has_link(peer, link)) {
        return LINK_FAULT_NONE;
    }
    if (!peer->alive) {
        return heard ? LINK_FAULT_OUTGOING : LINK_FAULT_NONE;
    }
    if (path->fault != LINK_FAULT_NONE || !path->is_silent || heard == hears) {
        return path->fault;
    }
    return heard ? LINK_FAULT_OUTGOING : LINK_FAULT_INCOMING;
}

static void
judge_peer(Peer *peer, int64_t now_ms)
{
    peer->alive = peer->echo_ms != 0 && now_ms - peer->echo_ms < ALIVE_MS;
    for (int link = 0; link < LINKS; link++) {
        if (peer->alive && has_link(peer, link)) {
            judge_path(peer, link, now_ms);
        }
        LinkFaultKind fault = fault_of(peer, link, now_ms);
        if (fault != peer->faults[link]) {
            peer->faults[link] = fault;
            peer->fault_since_ms[link] = now_ms;
        }
    }
}

/* A bit for each link of a peer that is alive. */
typedef struct {
    unsigned sound, clean, faulty, losing, silent, bearable;
} LinkSets;

static LinkSets
link_sets(const Peer *peer)
{
    LinkSets sets = { 0 };

    for (int link = 0; link < LINKS && peer->alive; link++) {
        const LinkPath *path = &peer->paths[link];
        unsigned bit = has_link(peer, link) ? 1U << link : 0;
        bool faulty = path->fault != LINK_FAULT_NONE;
        bool both_fit = has_adapted(peer, link) && (peer->fits & bit) != 0;

        sets.faulty |= faulty ? bit : 0;
        sets.losing |= faulty && path->is_losing ? bit : 0;
        sets.silent |= path->is_silent ? bit : 0;
        sets.sound |= !faulty && !path->is_silent ? bit : 0;
        sets.clean |= !faulty && link_path_is_clean(path) ? bit : 0;
        sets.bearable |= (!path->is_heavy || both_fit) && !path->is_silent ? bit : 0;
    }
    return sets;
}

unsigned
link_health_blocked(const LinkHealth *health, uint32_t peer)
{
    const Peer *found = find_peer(health, peer);
    LinkSets sets = found != NULL ? link_sets(found) : (LinkSets){ 0 };

    return sets.sound != 0 ? sets.faulty : 0;
}

unsigned
link_health_unusable(const LinkHealth *health, uint32_t peer)
{
    const Peer *found = find_peer(health, peer);
    LinkSets sets = found != NULL ? link_sets(found) : (LinkSets){ 0 };

    return sets.sound != 0 ? sets.faulty | sets.silent : 0;
}

bool
link_health_lacks_link(const LinkHealth *health, uint32_t peer)
{
    const Peer *found = find_peer(health, peer);
    LinkSets sets = found != NULL ? link_sets(found) : (LinkSets){ 0 };

    return sets.faulty != 0 && sets.bearable == 0;
}

bool
link_health_blames(const LinkHealth *health, uint32_t peer)
{
    const Peer *found = find_peer(health, peer);

    return found != NULL && found->alive && link_sets(found).faulty != 0
           && found->view.troubled > health->troubled;
}

/* ------------------------------------------------------------------ this node */

static void
count_trouble(LinkHealth *health)
{
    unsigned alive = 0;
    unsigned faulty[LINKS] = { 0 };

    health->troubled = 0;
    health->compares = false;
    for (guint i = 0; i < health->peers->len; i++) {
        const Peer *peer = health->peers->pdata[i];
        bool has_fault = false;
        LinkSets sets = link_sets(peer);

        health->troubled += peer->alive && sets.clean == 0;
        health->compares = health->compares || (sets.clean == 0 && sets.sound != 0);
        for (int link = 0; link < LINKS; link++) {
            faulty[link] += peer->faults[link] != LINK_FAULT_NONE;
            has_fault = has_fault || peer->faults[link] != LINK_FAULT_NONE;
        }
        alive += peer->alive || has_fault;
    }
    health->own_faults = 0;
    for (int link = 0; link < LINKS; link++) {
        health->own_faults |= (unsigned)(faulty[link] > 1 && 2 * faulty[link] > alive) << link;
    }
}

/* The nodes with less trouble stay; of two that have trouble only with each other, the lower id.
 * Returns: how long the reason to leave must last; -1: there is none */
static int
leave_after_ms(const LinkHealth *health)
{
    uint64_t all_votes = health->own_votes;
    uint64_t staying_votes = 0;
    int after_ms = -1;

    for (guint i = 0; i < health->peers->len; i++) {
        const Peer *peer = health->peers->pdata[i];
        unsigned theirs = peer->view.troubled;
        LinkSets sets = link_sets(peer);
        bool wins_tie =
            theirs == 1 && health->troubled == 1 && sets.clean == 0 && peer->facts.id < health->own;
        bool is_informed = theirs > 0 || sets.clean != 0; /* it has seen the loss that we see */
        bool stays = peer->alive && is_informed && (wins_tie || theirs < health->troubled)
                     && 2 * theirs <= health->peers->len;

        all_votes += peer->facts.votes;
        staying_votes += stays ? peer->facts.votes : 0;
        if (stays && (health->is_out ? sets.faulty : sets.losing) != 0 && sets.bearable == 0) {
            after_ms = health->troubled == 1 ? LEAVE_ON_TIE_MS : LEAVE_MS;
        }
    }
    return 2 * staying_votes > all_votes ? after_ms : -1;
}

/* The death of a node stalls the ring too. That is no evidence against our links. */
static bool
has_peer_vanished(const LinkHealth *health, int64_t now_ms)
{
    for (guint i = 0; i < health->peers->len; i++) {
        const Peer *peer = health->peers->pdata[i];
        int64_t last_ms = peer->echo_ms;

        for (int link = 0; link < LINKS; link++) {
            last_ms = MAX(last_ms, peer->heard_ms[link]);
        }
        if (last_ms != 0 && round_at(peer, 1)->sent_ms > last_ms && now_ms - last_ms >= VANISHED_MS
            && now_ms - last_ms < (int64_t)health->token_ms * VANISHED_TOKENS) {
            return true;
        }
    }
    return false;
}

/* A limit does not help the node's TCP connections. So while the others could do without it, a node
 * whose fault stalls the ring has time to leave, and its VMs are recovered elsewhere. */
static int
limit_after_ms(const LinkHealth *health)
{
    for (guint i = 0; i < health->peers->len; i++) {
        if (!((const Peer *)health->peers->pdata[i])->alive) {
            return REPORT_MS;
        }
    }
    return health->peers->len > 1 ? LIMIT_AFTER_MS : REPORT_MS;
}

/* A limit holds for all links and replaces Corosync's discovery, so it starts from the smallest
 * size of any link. It lasts until no link to a live peer has a small MTU, and only falls. */
static void
update_limit(LinkHealth *health, int64_t now_ms)
{
    uint32_t bytes = health->limit_bytes != 0 ? health->limit_bytes : LINK_PROBE_MAX_BYTES;
    int64_t begun_by_ms = now_ms - limit_after_ms(health);
    bool is_needed = false;

    for (guint i = 0; i < health->peers->len; i++) {
        const Peer *peer = health->peers->pdata[i];
        bool has_no_other = link_sets(peer).sound == 0;

        for (int link = 0; link < LINKS && peer->alive; link++) {
            const LinkPath *path = &peer->paths[link];

            if (path->fault == LINK_FAULT_MTU && path->passes_bytes >= LIMIT_MIN_BYTES) {
                bytes = MIN(bytes, path->passes_bytes);
                is_needed =
                    is_needed || (has_no_other && peer->fault_since_ms[link] <= begun_by_ms);
            } else if (health->limit_bytes == 0 && has_link(peer, link)) {
                bytes = MIN(bytes, peer->facts.full_bytes[link]);
            }
            is_needed = is_needed || (health->limit_bytes != 0 && path->fails_bytes != 0);
        }
    }
    health->limit_bytes = is_needed ? bytes : 0;
}

uint32_t
link_health_limit_bytes(const LinkHealth *health)
{
    return health->limit_bytes;
}

int
link_health_poll(LinkHealth *health, int64_t now_ms)
{
    int64_t next_ms = now_ms + IDLE_MS;

    for (guint i = 0; i < health->peers->len; i++) {
        Peer *peer = health->peers->pdata[i];
        bool all_well = false;

        judge_peer(peer, now_ms);
        int interval = interval_ms(health, peer, now_ms, &all_well);
        if (peer->sent_ms == 0 || now_ms - peer->sent_ms >= interval - (interval / 8)) {
            send_round(health, peer, all_well, now_ms);
        }
        bool awaits_echo = peer->alive && now_ms - peer->sent_ms < ECHO_MS;
        next_ms = MIN(next_ms, peer->sent_ms + (awaits_echo ? MIN(interval, ECHO_MS) : interval));
    }
    count_trouble(health);
    update_limit(health, now_ms);

    int after_ms = leave_after_ms(health);
    if (after_ms < 0 || health->leaves_since_ms == 0) {
        health->leaves_since_ms = after_ms < 0 ? 0 : now_ms;
    }
    bool leaves = now_ms - health->leaves_since_ms >= after_ms
                  && ring_trouble_suffers(&health->ring, now_ms)
                  && !has_peer_vanished(health, now_ms);
    health->is_out = after_ms >= 0 && (health->is_out || leaves);
    return (int)MAX(next_ms - now_ms, 1);
}

bool
link_health_has_trouble(const LinkHealth *health)
{
    return health->troubled > 0;
}

bool
link_health_is_out(const LinkHealth *health)
{
    return health->is_out;
}

/* A peer that is out of the ring cannot publish its own fault. */
static bool
is_reported_here(const LinkHealth *health, const Peer *peer, int link, int64_t now_ms)
{
    bool is_own = (health->own_faults >> link & 1) != 0;
    bool is_theirs = (peer->view.own_faults >> link & 1) != 0 && peer->facts.member;

    return peer->faults[link] != LINK_FAULT_NONE && (is_own || !is_theirs)
           && (!link_path_is_searching(&peer->paths[link]) || peer->paths[link].search_failed)
           && now_ms - peer->fault_since_ms[link] >= REPORT_MS;
}

GArray *
link_health_faults(const LinkHealth *health, int64_t now_ms)
{
    GArray *faults = g_array_new(FALSE, FALSE, sizeof(LinkFault));

    for (int link = 0; link < LINKS; link++) {
        for (guint i = 0; i < health->peers->len; i++) {
            const Peer *peer = health->peers->pdata[i];
            LinkFault fault = { .kind = peer->faults[link],
                                .link = link,
                                .peer = peer->facts.id,
                                .is_own = (health->own_faults >> link & 1) != 0,
                                .passing_bytes = peer->paths[link].passes_bytes,
                                .full_bytes = peer->probe_bytes[link],
                                .loss_percent = peer->paths[link].loss_percent };

            if (is_reported_here(health, peer, link, now_ms)) {
                g_array_append_val(faults, fault);
                break;
            }
        }
    }
    return faults;
}

LinkHealth *
link_health_new(uint64_t nonce, LinkProbeSend send, void *data)
{
    LinkHealth *health = g_new0(LinkHealth, 1);

    health->send = send;
    health->data = data;
    health->nonce = nonce;
    health->peers = g_ptr_array_new_with_free_func(g_free);
    return health;
}

void
link_health_free(LinkHealth *health)
{
    if (health != NULL) {
        g_ptr_array_unref(health->peers);
        g_free(health);
    }
}
