#include "sim/fast/fast_priv.h"
#include <string.h>

/*
 * The group as Corosync forms it. A ring's token goes from member to member; frames that get lost
 * on other links are sent again by whoever has them. A token that does not go round makes its
 * members form new rings, of hosts that hear each other. Where a host hears only some of those, it
 * knocks at their ring again and again, and who belongs to whom is settled anew each time.
 */

static bool
speaks(const Host *host)
{
    const Proc *corosync = &host->procs[PROC_COROSYNC];
    return host_runs(host) && corosync->alive && corosync->stopped == 0;
}

static bool
hear_each_other(const Fast *fast, guint a, guint b)
{
    return fast->down[a][b] == 0 && fast->down[b][a] == 0;
}

void
net_changed(Fast *fast)
{
    fast->topology++;
}

void
net_link(Fast *fast, guint from, guint to, int more)
{
    if (from == to)
        return;
    fast->down[from][to] = (guint8)(fast->down[from][to] + more);
    net_changed(fast);
}

bool
net_is_member(const State *state, guint host)
{
    return state->members >> host & 1;
}

guint
net_members(const State *state)
{
    return (guint)__builtin_popcount(state->members);
}

static bool
is_majority(Fast *fast, guint count)
{
    return 2 * count > net_members(fast->state);
}

bool
net_decides(Fast *fast, const Ring *ring, guint count)
{
    return is_majority(fast, count) || (ring->by_word && count == ring->size);
}

static guint
mask(const Ring *ring)
{
    guint members = 0;

    for (guint i = 0; i < FAST_HOSTS; i++)
        members |= ring->member[i] ? 1u << i : 0;
    return members;
}

/* S3: half of the votes go on if they know what the half before them did, or are that half. */
static bool
ask_witness(Fast *fast, Ring *ring)
{
    uint64_t newest = 0;

    if (!fast->witness || 2 * ring->size != net_members(fast->state)
        || net_answering(fast, ring) != ring->size)
        return false;
    for (guint i = 0; i < fast->count; i++)
        newest = ring->member[i] ? MAX(newest, fast->hosts[i]->last_epoch) : newest;
    if (newest < fast->word_epoch && mask(ring) != fast->word_members)
        return false;
    fast->word_epoch = fast->epoch + 1;
    fast->word_members = mask(ring);
    ring->by_word = true;
    return true;
}

/* The token goes to the next member, and from the last to the first. */
static bool
token_is_lost(Fast *fast, const Ring *ring)
{
    guint first = FAST_HOSTS, last = FAST_HOSTS;

    for (guint i = 0; i < fast->count; i++) {
        if (!ring->member[i])
            continue;
        if (!speaks(fast->hosts[i]) || (last < FAST_HOSTS && fast->down[last][i] > 0))
            return true;
        first = MIN(first, i);
        last = i;
    }
    return last < FAST_HOSTS && fast->down[last][first] > 0;
}

static void
look(Fast *fast, Ring *ring)
{
    if (ring->looked == fast->topology + 1)
        return;
    ring->looked = fast->topology + 1;
    ring->stalled = token_is_lost(fast, ring);
    ring->answering = 0;
    for (guint i = 0; i < fast->count; i++)
        ring->answering += ring->member[i] && proc_runs(fast->hosts[i], PROC_CFSD);
}

bool
net_stalled(Fast *fast, Ring *ring)
{
    look(fast, ring);
    return ring->stalled;
}

guint
net_answering(Fast *fast, Ring *ring)
{
    look(fast, ring);
    return ring->answering;
}

void
ring_unref(Ring *ring)
{
    if (ring != NULL && --ring->refs == 0)
        g_free(ring);
}

Ring *
net_open(Fast *fast)
{
    for (guint i = 0; i < fast->count; i++) {
        Ring *ring = fast->hosts[i]->ring;
        if (ring != NULL && ring->member[i] && ring->epoch != 0 && ring->epoch == fast->epoch
            && fast->hosts[i]->quorate && !net_stalled(fast, ring)
            && net_decides(fast, ring, net_answering(fast, ring)))
            return ring;
    }
    return NULL;
}

void
net_unstall(Fast *fast)
{
    for (guint i = 0; i < fast->count; i++) {
        Host *host = fast->hosts[i];
        if (host->ring != NULL && host->waiting->len > 0 && !net_stalled(fast, host->ring))
            cfs_flush(host);
    }
}

/* ------------------------------------------------------------------ a new ring */

static Ring *
find_ring(Fast *fast, uint64_t id)
{
    for (guint i = 0; i < fast->count; i++) {
        if (fast->hosts[i]->ring != NULL && fast->hosts[i]->ring->id == id)
            return fast->hosts[i]->ring;
    }
    return NULL;
}

static void
open_ring(Fast *fast, Host *host, uint64_t id, gpointer data)
{
    Ring *ring = find_ring(fast, id);

    if (ring == NULL || net_stalled(fast, ring)
        || !(is_majority(fast, net_answering(fast, ring)) || ask_witness(fast, ring)))
        return; /* another one will come */
    ring->epoch = ++fast->epoch;
    grace_open_ring(fast, ring);
    for (guint i = 0; i < fast->count; i++) {
        Host *member = fast->hosts[i];
        if (!ring->member[i] || !proc_runs(member, PROC_CFSD))
            continue;
        member->last_epoch = ring->epoch;
        g_free(member->seen_boot);
        member->seen_boot = g_strdup(member->boot);
        member->reconciled_ms = 0; /* S43 */
        member->quorate = true;
    }
    cfs_opened(fast, ring);
    for (guint i = 0; i < fast->count; i++) {
        Host *member = fast->hosts[i];
        if (!ring->member[i] || !proc_runs(member, PROC_CFSD))
            continue;
        cfs_show(member, fast->committed);
        host_reset_nodes(member);
        cfs_flush(member);
        host_step_soon(member, PROC_LRMD);
        host_step_soon(member, PROC_CRMD);
    }
    fast_say(fast, NULL, "epoch %u open, %u members", (guint)ring->epoch, ring->size);
}

static bool
may_join(Fast *fast, guint host)
{
    return speaks(fast->hosts[host]) && fast->hosts[host]->procs[PROC_CFSD].alive
           && net_is_member(fast->state, host);
}

/* Adds, from @first on, each that hears all who are in it. */
static void
gather(Fast *fast, Ring *ring, guint first, bool *placed)
{
    for (guint n = 0; n < fast->count; n++) {
        guint i = (first + n) % fast->count;
        bool hears_all = !placed[i] && may_join(fast, i);
        for (guint j = 0; j < fast->count && hears_all; j++)
            hears_all = !ring->member[j] || hear_each_other(fast, i, j);
        ring->member[i] = hears_all;
        placed[i] = placed[i] || hears_all;
        ring->size += hears_all;
    }
}

/* The ring that its members are in already, open and with all of them quorate. */
static bool
is_old(Fast *fast, const Ring *ring)
{
    const Ring *old = NULL;

    for (guint i = 0; i < fast->count; i++) {
        const Host *host = fast->hosts[i];
        if (!ring->member[i])
            continue;
        if (host->ring == NULL || (old != NULL && host->ring != old) || !host->quorate)
            return false;
        old = host->ring;
    }
    return old != NULL && old->epoch != 0
           && memcmp(old->member, ring->member, sizeof ring->member) == 0;
}

/* Two writes on the members' disks, after the witness has responded to half of the votes. */
static int64_t
forming_ms(Fast *fast, const Ring *ring)
{
    int64_t disk_ms = 0;

    for (guint i = 0; i < fast->count; i++)
        disk_ms = ring->member[i] ? MAX(disk_ms, fast->hosts[i]->disk_ms) : disk_ms;
    return fast_dice(fast, 30, 150) + 2 * disk_ms
           + (is_majority(fast, ring->size) ? 0 : fast->witness_ms);
}

static void
install_ring(Fast *fast, Ring *ring)
{
    bool may_open = is_majority(fast, ring->size)
                    || (fast->witness && 2 * ring->size == net_members(fast->state));

    ring->id = ++fast->rings;
    for (guint i = 0; i < fast->count; i++) {
        Host *host = fast->hosts[i];
        if (!ring->member[i])
            continue;
        ring_unref(host->ring);
        host->ring = ring;
        ring->refs++;
        host->quorate = false;
        host->news++;
        host->was_minority = host->was_minority || !may_open;
        if (!may_open)
            cfs_lose(host);
        host_step_soon(host, PROC_LRMD);
        host_step_soon(host, PROC_CRMD);
    }
    if (may_open)
        fast_at(fast, fast->now_ms + forming_ms(fast, ring), NULL, -1, open_ring, ring->id, NULL,
                NULL);
}

/* Somebody outside of @ring hears one of its members, both ways, and not all of them. */
static bool
is_contested(Fast *fast, const Ring *ring)
{
    for (guint i = 0; i < fast->count; i++) {
        if (ring->member[i] || !may_join(fast, i))
            continue;
        for (guint j = 0; j < fast->count; j++) {
            if (ring->member[j] && hear_each_other(fast, i, j))
                return true;
        }
    }
    return false;
}

static void form_rings(Fast *fast, Host *host, uint64_t number, gpointer data);

static void
knock(Fast *fast, Host *host, uint64_t number, gpointer data)
{
    fast->contested = false;
    form_rings(fast, NULL, (uint64_t)fast_dice(fast, 1, fast->count), NULL);
}

/* @number: 1 + the host that begins; 0: the first. */
static void
form_rings(Fast *fast, Host *host, uint64_t number, gpointer data)
{
    bool placed[FAST_HOSTS] = { false };
    bool contested = false;
    guint first = number > 0 ? (guint)number - 1 : 0;

    for (guint n = 0; n < fast->count; n++) {
        guint leader = (first + n) % fast->count;
        if (placed[leader] || !may_join(fast, leader))
            continue;
        Ring *ring = g_new0(Ring, 1);
        gather(fast, ring, leader, placed);
        contested = contested || is_contested(fast, ring);
        if (is_old(fast, ring))
            g_free(ring);
        else
            install_ring(fast, ring);
    }
    if (contested && !fast->contested) {
        fast->contested = true;
        check_disturbed(fast, FAST_HOSTS);
        fast_at(fast, fast->now_ms + fast_dice(fast, 1500, 9000), NULL, -1, knock, 0, NULL, NULL);
    }
}

void
net_reconfigured(Fast *fast, guint members_before)
{
    guint added = fast->state->members & ~members_before;

    for (guint i = 0; i < fast->count; i++) {
        if (!(added >> i & 1) || !fast->hosts[i]->power)
            continue;
        check_disturbed(fast, i);
        net_form_soon(fast, fast_dice(fast, 600, 1000));
    }
}

void
net_form_soon(Fast *fast, int64_t delay_ms)
{
    fast_at(fast, fast->now_ms + delay_ms, NULL, -1, form_rings, 0, NULL, NULL);
}
