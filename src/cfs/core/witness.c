#include <string.h>
#include "base/numbers.h"
#include "cfs/core/replica_priv.h"

/*
 * Even splits (S3). Exactly half of the weights form an epoch only if a register on a third host
 * was set to their plan first. The register goes only upwards, and gives itself to another set of
 * databases only if their winner has installed what it holds: so of two halves one goes on, and
 * never the one that does not know what the other acknowledged. In such an epoch a majority is all
 * its members. We only say what we want of it (EFFECT_WITNESS) and never wait for its answer.
 */

/* ------------------------------------------------------------------ counting */

typedef struct {
    ConfigCounts counts;
    gconstpointer data;
    const GArray *half;
} AllOf;

static bool
is_among(const GArray *databases, uint64_t database)
{
    for (guint i = 0; i < databases->len; i++) {
        if (database != 0 && g_array_index(databases, uint64_t, i) == database)
            return true;
    }
    return false;
}

/* All of the half, as voters of the configuration that the epoch began with. */
static bool
all_of_half(const Plan *plan, ConfigCounts counts, gconstpointer data)
{
    guint found = 0;

    for (int set = 0; set < 2; set++) {
        const ConfigVoter *voters = set == 0 ? plan->config->voters : plan->config->old;
        size_t n = set == 0 ? plan->config->n : plan->config->n_old;
        for (size_t i = 0; i < n; i++) {
            if (!is_among(plan->half, voters[i].database) || voters[i].weight == 0)
                continue;
            if (!counts(&voters[i], data))
                return false;
            found++;
        }
    }
    return found >= plan->half->len;
}

/* Voters that this epoch has agreed on need more than half again: the register knows nothing of
 * them. Those that it began with may be half, also as the old ones of a change (S4). */
bool
witness_majority(const Replica *r, const Config *config, ConfigCounts counts, gconstpointer data)
{
    const Plan *plan = r->plan;
    ConfigWeight now, before;

    config_weigh_sets(config, counts, data, &now, &before);
    if (plan == NULL || plan->half == NULL)
        return MIN(now, before) == CONFIG_MORE;
    uint64_t began = plan->config->number;
    return (now == CONFIG_MORE || (now == CONFIG_HALF && config->number == began))
           && (before == CONFIG_MORE || (before == CONFIG_HALF && config->number <= began + 1))
           && all_of_half(plan, counts, data);
}

static bool
database_is_in(const ConfigVoter *voter, gconstpointer data)
{
    return is_among(data, voter->database);
}

/* Renewals and votes on leases: half of the weights decide only once their epoch is open. */
bool
witness_lease_majority(const Replica *r, const Config *config, const GArray *databases)
{
    if (config == NULL || databases == NULL)
        return false;
    if (r->plan != NULL && !r->plan->open)
        return config_majority(config, database_is_in, databases);
    return witness_majority(r, config, database_is_in, databases);
}

/* (transfer full) The databases of the members that count, rising. */
GArray *
witness_members(const Replica *r, const Config *config, bool (*counts)(const Member *, uint64_t),
                uint64_t at)
{
    GArray *databases = g_array_new(FALSE, FALSE, sizeof(uint64_t));

    for (guint i = 0; i < r->members->len; i++) {
        const Member *member = &g_array_index(r->members, Member, i);
        if (member->has_state && member_counts(r, config, member) && counts(member, at))
            g_array_append_val(databases, member->database);
    }
    g_array_sort(databases, q_compare_u64);
    return databases;
}

/* ------------------------------------------------------------------ asking */

static void
say(Replica *r, const char *text)
{
    g_free(r->witness.why);
    r->witness.why = g_strdup(text);
}

static bool
same_members(const GArray *a, const GArray *b)
{
    return a != NULL && b != NULL && a->len == b->len
           && (a->len == 0 || memcmp(a->data, b->data, a->len * sizeof(uint64_t)) == 0);
}

/* @members: (transfer full) */
static void
send_question(Replica *r, const Config *config, Epoch plan, uint64_t installed, GArray *members,
              bool is_note)
{
    WitnessAsk *ask = &r->witness;
    ReplicaEffect effect = { .kind = EFFECT_WITNESS };

    ask->serial = ++r->serial;
    if (ask->first_serial == 0 || ask->is_note != is_note || !epoch_equal(ask->plan, plan)) {
        ask->first_serial = ask->serial;
        ask->first_ms = r->now.mono_ms;
    }
    g_clear_pointer(&ask->members, g_array_unref);
    ask->members = members;
    ask->plan = plan;
    ask->is_note = is_note;
    ask->granted = false;
    ask->asked_ms = r->now.mono_ms;
    effect.witness.serial = ask->serial;
    effect.witness.witness = config->witness;
    effect.witness.cluster = config->cluster;
    effect.witness.plan = plan;
    effect.witness.installed = installed;
    /* One that was put back to an old copy of itself would give its word again. It is mended by the
     * next epoch of a majority, which asks for nothing. */
    if (ask->others_of != config->witness) {
        ask->others_of = config->witness;
        ask->others = 0;
    }
    effect.witness.others = is_note ? 0 : ask->others;
    effect.witness.members = g_array_copy(members);
    g_array_append_val(r->effects, effect);
}

/* A witness that was slow last time is not reported as unresponsive for being slow again. */
static int64_t
wait_end_ms(const WitnessAsk *ask)
{
    return ask->asked_ms + MAX(WITNESS_WAIT_MS, 2 * ask->took_ms);
}

static bool
waits(const Replica *r)
{
    return r->witness.serial != 0 && r->now.mono_ms < wait_end_ms(&r->witness);
}

bool
witness_is_awaited(const Replica *r)
{
    return r->plan == NULL && r->witness.first_serial != 0 && r->witness.why == NULL;
}

/* The newest epoch that a database which counts has installed, on its disk: what is only in memory
 * is gone with the power, and the register would stay with those who lost it. A database that does
 * not count may follow a newer epoch and lack what the voters there acknowledged without it: it
 * cannot vouch for that. */
static uint64_t
newest_installed(const Replica *r, const Config *config, const GArray *databases)
{
    uint64_t newest = 0;

    for (guint i = 0; i < r->members->len; i++) {
        const Member *member = &g_array_index(r->members, Member, i);
        if (member->has_state && member_counts(r, config, member)
            && is_among(databases, member->database))
            newest = MAX(newest, member->installed_on_disk);
    }
    return newest;
}

/* @members: (transfer full): exactly half of the weights, with @winner's state, at least @number */
void
witness_ask(Replica *r, const Member *winner, GArray *members, uint64_t number)
{
    g_autoptr(GArray) mine = members;
    bool is_same = same_members(r->witness.members, mine) && r->witness.plan.number >= number;

    if (waits(r) ? is_same : r->now.mono_ms < r->witness.again_ms)
        return;
    /* An unanswered question is repeated with its plan, so that a late grant still counts. */
    Epoch plan = is_same ? r->witness.plan
                         : (Epoch){ MAX(number, r->witness.epoch + 1), q_random_id(&r->random) };
    uint64_t installed = newest_installed(r, winner->config, mine);
    send_question(r, winner->config, plan, installed, g_steal_pointer(&mine), false);
}

/* The plan that the register was set to, if it is for @members and still high enough. */
bool
witness_granted(Replica *r, const GArray *members, uint64_t number, Epoch *plan)
{
    WitnessAsk *ask = &r->witness;

    if (!ask->granted || ask->plan.number < number || !same_members(ask->members, members))
        return false;
    *plan = ask->plan;
    return true;
}

/* Plans must have a higher number than this. An unused grant is left out, so that it still counts
 * if its plan has to be proposed again. */
uint64_t
witness_spent_epoch(const Replica *r)
{
    const WitnessAsk *ask = &r->witness;

    return ask->granted && ask->plan.number == ask->epoch ? ask->epoch - 1 : ask->epoch;
}

/* An epoch that a majority formed: the register should know, so that later either half of it may
 * go on; and it must not be ahead, or else the half that does not know why could not. */
static void
note_answer(Replica *r, const ReplicaInput *input)
{
    bool alone = r->plan != NULL && r->plan->half != NULL;

    r->witness.again_ms = r->now.mono_ms + (alone ? WITNESS_TELL_MS : WITNESS_LOOK_MS);
    say(r, input->witness.text[0] != '\0' ? input->witness.text : NULL);
    if (input->witness.granted)
        return;
    if (r->plan != NULL && r->plan->open && epoch_equal(r->plan->epoch, r->witness.plan)
        && input->witness.epoch > r->plan->epoch.number)
        epoch_reform(r);
}

void
witness_answer(Replica *r, const ReplicaInput *input)
{
    WitnessAsk *ask = &r->witness;

    ask->epoch = MAX(ask->epoch, input->witness.epoch);
    if (ask->first_serial == 0 || input->witness.serial < ask->first_serial)
        return;
    bool is_response = input->witness.granted || input->witness.epoch != 0;
    if (!is_response && ask->serial != 0 && input->witness.serial != ask->serial) {
        say(r, input->witness.text); /* a later question is still under way */
        grace_witness_failed(r);
        return;
    }
    if (is_response)
        ask->took_ms = MIN(r->now.mono_ms - ask->first_ms, WITNESS_LOOK_MS / 2);
    ask->serial = ask->first_serial = 0;
    if (input->witness.others)
        ask->others = MAX(ask->others, input->witness.epoch);
    if (ask->is_note) {
        note_answer(r, input);
        return;
    }
    if (!input->witness.granted) {
        g_clear_pointer(&ask->members, g_array_unref);
        ask->again_ms = r->now.mono_ms + WITNESS_AGAIN_MS;
        say(r, input->witness.text[0] != '\0' ? input->witness.text : NULL);
        if (r->witness.why == NULL) /* only too low a number: the next one is higher */
            ask->again_ms = r->now.mono_ms;
        else
            grace_witness_failed(r);
        epoch_quorum(r);
    } else {
        ask->granted = true;
        say(r, NULL);
    }
    epoch_consider(r);
}

/* Another view, or another round in it: a grant was for this one. An unanswered question keeps its
 * plan, because it may still reach the register, which would refuse another of that number. */
void
witness_round(Replica *r)
{
    WitnessAsk *ask = &r->witness;

    if (ask->is_note || ask->first_serial == 0) {
        ask->first_serial = 0;
        g_clear_pointer(&ask->members, g_array_unref);
    }
    ask->serial = 0;
    ask->again_ms = 0;
    ask->is_note = ask->granted = false;
    say(r, NULL);
}

static bool
is_installed(const Member *member, uint64_t at)
{
    return member->in_plan && member->is_installed;
}

/* Each voter tells the register of its epoch, again and again. So it is known, before a node is
 * lost, that there is nobody to ask. And one that was put back to an old copy of itself is right
 * again before others ask; if they were faster, we find out. */
void
witness_idle(Replica *r)
{
    const Config *config = r->config;
    const GArray *half = r->plan->half;

    if (config->witness == 0 || config->n_old > 0 || waits(r)
        || r->now.mono_ms < r->witness.again_ms || !epoch_self_is_voter(r, config))
        return;
    send_question(r, config, r->plan->epoch, r->plan->epoch.number,
                  half != NULL ? g_array_copy((GArray *)half)
                               : witness_members(r, config, is_installed, 0),
                  true);
}

/* The witness may be slow or the connection dead: it is asked again, and the first response counts.
 */
void
witness_tick(Replica *r)
{
    if (r->witness.serial == 0 || waits(r))
        return;
    r->witness.serial = 0;
    r->witness.again_ms = r->now.mono_ms + (r->witness.is_note ? WITNESS_TELL_MS : 0);
    if (r->witness.why == NULL)
        say(r, "does not respond");
    epoch_consider(r);
}

int64_t
witness_wake(const Replica *r)
{
    if (r->witness.serial != 0)
        return wait_end_ms(&r->witness);
    return r->witness.again_ms > r->now.mono_ms ? r->witness.again_ms : INT64_MAX;
}

ReplicaWitness
replica_witness(const Replica *r)
{
    const Config *config = replica_config(r);

    if (config == NULL)
        return (ReplicaWitness){ .text = "" };
    return (ReplicaWitness){
        .id = config->witness != 0 ? config->witness : config->old_witness,
        .in_force = config->witness != 0 && config->n_old == 0,
        .decides = r->plan != NULL && r->plan->open && r->plan->half != NULL,
        .epoch = r->witness.epoch,
        .text = r->witness.why != NULL ? r->witness.why : "",
    };
}
