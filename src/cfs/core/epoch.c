#include <string.h>
#include "cfs/core/replica_priv.h"

/* Forming an epoch (S7, S8): view, STATE, PLAN; what follows is in epoch_install.c. */

/* ------------------------------------------------------------------ counting */

/* S6: a database counts if it is listed, of this cluster and lineage, and not an old copy of
 * itself: it has promised every epoch that it is known to have joined. */
bool
member_counts(const Replica *r, const Config *config, const Member *member)
{
    const ConfigVoter *voter = config_voter(config, member->node_id, member->database);

    return voter != NULL && voter->weight > 0 && member->cluster == config->cluster
           && member->lineage == config->lineage && member->promised.number >= voter->joined;
}

typedef struct {
    const Replica *replica;
    const Config *config;
    bool (*counts)(const Member *member, uint64_t at);
    uint64_t at;
} Majority;

static bool
voter_is_in(const ConfigVoter *voter, gconstpointer data)
{
    const Majority *majority = data;
    const Replica *r = majority->replica;

    for (guint i = 0; i < r->members->len; i++) {
        const Member *member = &g_array_index(r->members, Member, i);
        if (member->has_state && member->database == voter->database
            && majority->counts(member, majority->at) && member_counts(r, majority->config, member))
            return true;
    }
    return false;
}

bool
epoch_majority(const Replica *r, const Config *config, bool (*counts)(const Member *, uint64_t),
               uint64_t at)
{
    Majority majority = { r, config, counts, at };

    return witness_majority(r, config, voter_is_in, &majority);
}

ConfigWeight
epoch_weigh(const Replica *r, const Config *config, bool (*counts)(const Member *, uint64_t),
            uint64_t at)
{
    Majority majority = { r, config, counts, at };

    return config_weigh(config, voter_is_in, &majority);
}

static bool
is_considered(const Member *member, uint64_t at)
{
    return member->considered;
}

bool
epoch_self_is_voter(const Replica *r, const Config *config)
{
    Member *self = replica_member(r, r->node_id);

    return self != NULL && self->has_state && config != NULL && member_counts(r, config, self);
}

/* ------------------------------------------------------------------ views */

void
plan_free(Plan *plan)
{
    if (plan == NULL)
        return;
    g_queue_clear_full(&plan->items, order_item_free);
    g_ptr_array_unref(plan->queries);
    config_unref(plan->config);
    g_clear_pointer(&plan->half, g_array_unref);
    state_free(plan->snapshot);
    g_free(plan);
}

static void
drop_plan(Replica *r)
{
    if (r->plan == NULL)
        return;
    if (r->plan->open) {
        replica_notice(r, NOTICE_EPOCH_CLOSED, 0, r->plan->epoch.number, "%s", "");
        r->forming_ms = r->now.mono_ms;
    }
    sync_end(r);
    g_clear_pointer(&r->plan, plan_free); /* S11: the unconfirmed is forgotten */
    g_ptr_array_set_size(r->partials, 0);
    r->adopt = false;
}

static void
send_state(Replica *r)
{
    grace_send_report(r); /* with the format version, without which the STATE may be refused */
    GByteArray *message = replica_message(r, MESSAGE_STATE, false);

    q_put_u64(message, r->nonce);
    q_put_u64(message, r->config == NULL ? adopt_cluster_of(r) : r->config->cluster);
    q_put_u64(message, r->config == NULL ? adopt_cluster_of(r) : r->config->lineage);
    q_put_u64(message, r->database);
    epoch_put(message, r->promised);
    epoch_put(message, r->installed);
    q_put_var(message, r->durable.installed.number);
    q_put_var(message, r->accepted->sequence);
    digest_put(message, r->accepted->history);
    q_put_var(message, witness_spent_epoch(r));
    if (r->override != NULL) {
        g_autoptr(GBytes) config = config_encode(r->override);
        q_put_bytes(message, config);
    } else if (r->config != NULL) {
        g_autoptr(GBytes) config = config_encode(r->config);
        q_put_bytes(message, config);
    } else {
        q_put_data(message, NULL, 0);
    }
    replica_multicast(r, message);
    r->state_ms = r->now.mono_ms;
    r->state_due_ms = r->now.mono_ms + STATE_AGAIN_MS;
}

/* Under a new nonce: whoever has us in a plan that we are not in sees that we are late (S8). */
static void
send_state_again(Replica *r)
{
    bool is_back = replica_member(r, r->node_id)->nonce == r->nonce;
    int64_t waited_ms = r->now.mono_ms - r->state_ms;

    r->nonce = q_random_id(&r->random);
    send_state(r);
    if (!is_back) /* the ring is slow, and a new nonce voids every plan that is under way */
        r->state_due_ms += MIN(waited_ms, STALL_MAX_MS);
}

/* Stops accepting and says where we stand: at each confchg, and at each REFORM (S7). */
static void
begin_round(Replica *r)
{
    drop_plan(r);
    r->nonce = q_random_id(&r->random);
    r->round_ms = r->now.mono_ms;
    r->plan_sent_ms = 0;
    r->late_ms = 0;
    r->resend = true;
    r->config_asked = r->hello_said = false;
    r->joined_said = 0;
    witness_round(r);
    if (r->in_view)
        send_state(r);
    lease_view(r);
    epoch_quorum(r);
}

void
epoch_again(Replica *r)
{
    Member *self = replica_member(r, r->node_id);

    if (self != NULL)
        self->has_state = false; /* until our new STATE comes back */
    begin_round(r);
}

static void
member_clear(gpointer data)
{
    config_unref(((Member *)data)->config);
}

void
epoch_members_free(Replica *r)
{
    g_array_set_clear_func(r->members, member_clear);
    g_array_unref(r->members);
}

static int
compare_ids(gconstpointer a, gconstpointer b)
{
    uint32_t x = ((const Member *)a)->node_id, y = ((const Member *)b)->node_id;

    return x < y ? -1 : x > y;
}

void
epoch_view(Replica *r, const uint32_t *members, size_t n)
{
    grace_leave_view(r, members, n);
    drop_plan(r);
    r->forming_ms = r->now.mono_ms;
    r->stall_ms = STALL_MS;
    g_array_set_size(r->members, 0);
    g_array_set_clear_func(r->members, member_clear);
    r->in_view = false;
    r->reported_version = 0;
    for (size_t i = 0; i < n; i++) {
        Member member = { .node_id = members[i] };
        if (replica_member(r, members[i]) != NULL)
            continue; /* an old process of that node is still leaving */
        g_array_append_val(r->members, member);
        r->in_view = r->in_view || members[i] == r->node_id;
    }
    g_array_sort(r->members, compare_ids);
    begin_round(r);
}

void
epoch_progress(Replica *r)
{
    if (r->plan != NULL)
        r->plan->progress_ms = r->now.mono_ms;
}

/* ------------------------------------------------------------------ the plan */

/* S5: its lineage was ended by one that is here. */
static bool
is_past(const Replica *r, const Member *member)
{
    for (guint i = 0; i < r->members->len; i++) {
        const Member *other = &g_array_index(r->members, Member, i);
        if (other->considered && other->config != NULL && other->cluster == member->cluster
            && config_has_ended(other->config, member->lineage)
            && member_counts(r, other->config, other))
            return true;
    }
    return false;
}

/* Who has given its vote up knows by which change it did: it does not count, but may win. Else a
 * voter that missed the change would count the old votes with it (S4). */
static bool
may_win(const Member *member)
{
    const ConfigVoter *voter =
        member->config == NULL ? NULL
                               : config_voter(member->config, member->node_id, member->database);

    return voter != NULL && member->cluster == member->config->cluster
           && member->lineage == member->config->lineage
           && member->promised.number >= voter->joined;
}

/* S7: the winner among the members considered: the highest (installed, accepted sequence). */
static Member *
find_winner(Replica *r)
{
    uint64_t own = epoch_self_is_voter(r, replica_config(r)) ? replica_config(r)->cluster : 0;
    Member *winner = NULL;

    for (guint i = 0; i < r->members->len; i++) {
        Member *member = &g_array_index(r->members, Member, i);
        if (!member->considered || !may_win(member) || (own != 0 && member->cluster != own)
            || is_past(r, member))
            continue;
        if (winner == NULL || member->installed.number > winner->installed.number
            || (member->installed.number == winner->installed.number
                && member->sequence > winner->sequence))
            winner = member;
    }
    return winner;
}

/* Who has a vote in another cluster keeps it; it is no learner of ours. Nor is who was named lost,
 * until it is added again with another database (S5). */
static bool
is_foreign(const Replica *r, const Config *config, const Member *member)
{
    return config_has_lost(config, member->database)
           || (member->config != NULL && member->cluster != config->cluster
               && member_counts(r, member->config, member));
}

static void
leave_out_foreign(Replica *r, const Member *winner)
{
    for (guint i = 0; i < r->members->len; i++) {
        Member *member = &g_array_index(r->members, Member, i);
        if (member->considered && is_foreign(r, winner->config, member))
            member->considered = false;
    }
}

static uint64_t
next_number(const Replica *r)
{
    uint64_t number = 0;

    for (guint i = 0; i < r->members->len; i++) {
        const Member *member = &g_array_index(r->members, Member, i);
        if (member->considered)
            number = MAX(number, MAX(member->promised.number, member->register_epoch));
    }
    return number + 1;
}

/* S3: half of the weights: only with the register set to the plan; asked for meanwhile. */
static bool
decided_by_witness(Replica *r, const Member *winner, Epoch *plan)
{
    if (epoch_weigh(r, winner->config, is_considered, 0) != CONFIG_HALF)
        return false;
    GArray *members = witness_members(r, winner->config, is_considered, 0);
    if (witness_granted(r, members, next_number(r), plan)) {
        g_array_unref(members);
        return true;
    }
    witness_ask(r, winner, members, next_number(r));
    return false;
}

static void
say_plan(Replica *r, const Member *winner, Epoch epoch, bool by_witness)
{
    GByteArray *message = replica_message(r, MESSAGE_PLAN, false);
    guint count = 0;

    for (guint i = 0; i < r->members->len; i++)
        count += g_array_index(r->members, Member, i).considered;
    epoch_put(message, epoch);
    q_put_var(message, winner->node_id);
    q_put_u8(message, by_witness);
    q_put_var(message, count);
    for (guint i = 0; i < r->members->len; i++) {
        Member *member = &g_array_index(r->members, Member, i);
        if (!member->considered)
            continue;
        q_put_var(message, member->node_id);
        q_put_u64(message, member->nonce);
    }
    replica_multicast(r, message);
    r->plan_sent_ms = r->now.mono_ms;
    /* A repeated STATE has a new nonce, and would void this plan. */
    r->state_due_ms = MAX(r->state_due_ms, r->now.mono_ms + PLAN_WAIT_MS);
}

static void
send_plan(Replica *r)
{
    Epoch epoch;

    for (guint i = 0; i < r->members->len; i++) {
        Member *member = &g_array_index(r->members, Member, i);
        member->considered =
            member->has_state && cluster_version_admits(r, member, member->incarnation);
    }
    Member *winner = find_winner(r);
    if (winner == NULL)
        return;
    leave_out_foreign(r, winner);
    if (epoch_majority(r, winner->config, is_considered, 0))
        say_plan(r, winner, (Epoch){ next_number(r), q_random_id(&r->random) }, false);
    else if (decided_by_witness(r, winner, &epoch))
        say_plan(r, winner, epoch, true);
}

/* S8: who may propose now: the lowest id at once when all have spoken, else one after the other. */
void
epoch_consider(Replica *r)
{
    size_t rank = replica_rank(r);
    bool all = true;

    if (r->plan != NULL || !r->in_view)
        return;
    /* This node would reject its own plan, and the witness's grant would be lost with it. */
    const Member *self = replica_member(r, r->node_id);
    if (self->has_state && self->nonce != r->nonce)
        return;
    if (r->plan_sent_ms != 0 && r->now.mono_ms - r->plan_sent_ms < PLAN_WAIT_MS)
        return;
    for (guint i = 0; i < r->members->len; i++) {
        const Member *member = &g_array_index(r->members, Member, i);
        all = all && (member->has_state || member->is_refused);
    }
    if ((rank == 0 && all) || r->now.mono_ms - r->round_ms >= PLAN_WAIT_MS * (int64_t)(rank + 1))
        send_plan(r);
}

static void
read_state(Replica *r, const MessageHeader *header, QReader *reader)
{
    Member *member = replica_member(r, header->node_id);
    Member said = { .node_id = header->node_id,
                    .has_state = true,
                    .incarnation = header->incarnation };

    said.nonce = q_get_u64(reader);
    said.cluster = q_get_u64(reader);
    said.lineage = q_get_u64(reader);
    said.database = q_get_u64(reader);
    said.promised = epoch_get(reader);
    said.installed = epoch_get(reader);
    said.installed_on_disk = q_get_var(reader);
    said.sequence = q_get_var(reader);
    said.history = digest_get(reader);
    said.register_epoch = q_get_var(reader);
    g_autoptr(GBytes) config = q_get_bytes(reader, REPLICA_MESSAGE_MAX);
    if (member == NULL || !q_reader_done(reader))
        return;
    if (member->in_plan && member->nonce == said.nonce)
        return;
    if (g_bytes_get_size(config) > 0)
        said.config = config_decode(config);
    /* It came after the plan, or began a new round of its own: in this plan it takes no part. */
    if (r->plan != NULL && !is_foreign(r, r->plan->config, &said) && r->late_ms == 0)
        r->late_ms = r->now.mono_ms;
    config_unref(member->config);
    said.format = member->format; /* reported before its STATE */
    said.format_incarnation = member->format_incarnation;
    *member = said;
    if (said.node_id == r->node_id && said.nonce == r->nonce) /* a plan takes two more such trips */
        r->state_due_ms = MAX(r->state_due_ms, r->state_ms + 4 * (r->now.mono_ms - r->state_ms));
    if (adopt_take_vote(r))
        epoch_again(r);
    epoch_consider(r);
}

static bool
plan_fits(Replica *r, QReader *reader)
{
    bool self = false;
    size_t n = q_get_count(reader, 9);

    for (guint i = 0; i < r->members->len; i++)
        g_array_index(r->members, Member, i).considered = false;
    for (; n > 0 && !reader->failed; n--) {
        Member *member = replica_member(r, (uint32_t)q_get_var(reader));
        uint64_t nonce = q_get_u64(reader);
        if (member == NULL || !member->has_state || member->nonce != nonce)
            return false;
        member->considered = true;
        if (member->node_id == r->node_id) {
            if (nonce != r->nonce)
                return false;
            self = true;
        }
    }
    return self && q_reader_done(reader);
}

static void
promise(Replica *r)
{
    Plan *plan = r->plan;
    const Member *self = replica_member(r, r->node_id);

    if (member_counts(r, plan->config, self)) {
        g_assert(plan->epoch.number > r->promised.number);
        r->promised = plan->epoch;
        r->tip_dirty = true;
        return;
    }
    r->stale = config_voter(plan->config, r->node_id, r->database) != NULL
               && config_voter(plan->config, r->node_id, r->database)->weight > 0;
    replica_notice(r, NOTICE_LEARNER, r->node_id, 0, "%s",
                   r->stale ? "this database was restored from an old copy"
                            : "this database is not listed in the configuration");
}

/* More than half, or the half that the register was set to; of any other plan nobody is part. */
static bool
may_stand(Replica *r, const Config *config, Epoch epoch, bool by_witness)
{
    ConfigWeight weight = epoch_weigh(r, config, is_considered, 0);

    if (epoch.number <= r->promised.number)
        return false; /* next_number() has used a damaged STATE */
    return by_witness ? weight == CONFIG_HALF && epoch.number >= next_number(r)
                      : weight == CONFIG_MORE && epoch.number == next_number(r);
}

static void
read_plan(Replica *r, const MessageHeader *header, QReader *reader)
{
    Epoch epoch = epoch_get(reader);
    uint32_t winner_id = (uint32_t)q_get_var(reader);
    bool by_witness = q_get_u8(reader) != 0;

    if (r->plan != NULL || !r->in_view)
        return;
    Member *winner = plan_fits(r, reader) ? find_winner(r) : NULL;
    if (winner == NULL || winner->node_id != winner_id
        || !may_stand(r, winner->config, epoch, by_witness)) {
        /* The others go on without us, and may believe that we are with them. */
        r->state_due_ms = MIN(r->state_due_ms, r->now.mono_ms + LEFT_OUT_MS);
        return;
    }

    Plan *plan = g_new0(Plan, 1);
    plan->epoch = epoch;
    plan->winner = winner_id;
    plan->config = config_ref(winner->config);
    if (by_witness)
        plan->half = witness_members(r, winner->config, is_considered, 0);
    plan->base = winner->sequence;
    plan->progress_ms = r->now.mono_ms;
    plan->chain = digest_bytes(&epoch.plan, sizeof epoch.plan);
    plan->queries = g_ptr_array_new_with_free_func(query_free);
    g_queue_init(&plan->items);
    for (guint i = 0; i < r->members->len; i++) {
        Member *member = &g_array_index(r->members, Member, i);
        member->in_plan = member->considered;
        if (!member->considered && member->has_state && !is_foreign(r, plan->config, member))
            r->late_ms = r->now.mono_ms;
    }
    r->plan = plan;
    promise(r);
}

/* ------------------------------------------------------------------ forming again */

/* Since when the plan waits for something, without progress; INT64_MAX: it does not. */
static int64_t
waiting_since_ms(const Plan *plan)
{
    const Item *first = g_queue_peek_head((GQueue *)&plan->items);

    if (!plan->open)
        return plan->progress_ms;
    return first != NULL && plan->installed ? MAX(first->since_ms, plan->progress_ms) : INT64_MAX;
}

static void
read_reform(Replica *r, QReader *reader)
{
    Epoch plan = epoch_get(reader);

    /* Everybody begins anew here in the order, also who is in another plan, or in none: or else it
     * would stay so for ever. Only a plan made since then stands. */
    if (!q_reader_done(reader) || !r->in_view
        || (r->plan != NULL && r->plan->epoch.number > plan.number))
        return;
    /* What it waited for may only be slow, so the next plan gets longer. */
    if (r->plan != NULL && waiting_since_ms(r->plan) <= r->now.mono_ms - r->stall_ms / 2)
        r->stall_ms = MIN(2 * r->stall_ms, STALL_MAX_MS);
    for (guint i = 0; i < r->members->len; i++) {
        Member *member = &g_array_index(r->members, Member, i);
        member->has_state = false;
        member->in_plan = member->joined = member->is_installed = false;
        member->confirm = member->durable = 0;
        member->mismatch = false;
    }
    begin_round(r);
}

void
epoch_reform(Replica *r)
{
    if (r->plan == NULL || r->now.mono_ms - r->reform_ms < STALL_MS / 2)
        return;
    GByteArray *message = replica_message(r, MESSAGE_REFORM, false);
    epoch_put(message, r->plan->epoch);
    replica_multicast(r, message);
    r->reform_ms = r->now.mono_ms;
}

/* Another plan would need another write, so a plan that waits for a disk is kept longer. It is not
 * kept for ever: that disk may hang, and a lost message may be what the others wait for. */
static int64_t
stalled_ms(const Replica *r)
{
    const Plan *plan = r->plan;
    int64_t since_ms = waiting_since_ms(plan);

    if (since_ms == INT64_MAX)
        return INT64_MAX;
    int64_t busy_until_ms = plan->open || plan->busy_ms == 0 ? 0 : plan->busy_ms + STALL_MS;
    return CLAMP(busy_until_ms, since_ms + r->stall_ms, since_ms + BUSY_STALLS * r->stall_ms);
}

/* When something should be said about a plan that does not go on, by whom: lowest id first. */
static int64_t
reform_due(const Replica *r)
{
    if (r->plan == NULL)
        return INT64_MAX;
    int64_t due = MIN(r->late_ms != 0 ? r->late_ms : INT64_MAX, stalled_ms(r));
    if (due == INT64_MAX)
        return INT64_MAX;
    return MAX(due + PLAN_WAIT_MS * (int64_t)replica_rank(r), r->reform_ms + STALL_MS / 2);
}

/* When to report that the plan waits for this node's disk. The report is an empty DATA, which
 * earlier releases ignore. */
static int64_t
busy_report_due(const Replica *r)
{
    if (r->plan == NULL || r->plan->open || r->plan->said_installed || r->token == 0 || r->alone)
        return INT64_MAX;
    return MAX(r->writing_ms, r->plan->busy_sent_ms) + BUSY_REPORT_MS;
}

static void
give_up_late(Replica *r)
{
    if (r->no_majority_ms != 0 && r->now.mono_ms - r->no_majority_ms >= GIVE_UP_MS)
        sender_give_up(r);
}

void
epoch_tick(Replica *r)
{
    if (!r->in_view) {
        give_up_late(r);
        return;
    }
    epoch_consider(r);
    if (r->plan == NULL && r->now.mono_ms >= r->state_due_ms)
        send_state_again(r);
    if (r->now.mono_ms >= busy_report_due(r)) {
        replica_multicast(r, order_message(r));
        r->plan->busy_sent_ms = r->now.mono_ms;
    }
    if (r->now.mono_ms >= reform_due(r))
        epoch_reform(r);
    witness_tick(r);
    epoch_quorum(r);
    give_up_late(r);
}

int64_t
epoch_wake(const Replica *r)
{
    int64_t wake = MIN(MIN(reform_due(r), busy_report_due(r)), witness_wake(r));
    int64_t give_up =
        r->no_majority_ms != 0 && sender_asked(r) ? r->no_majority_ms + GIVE_UP_MS : INT64_MAX;

    if (!r->in_view)
        return give_up;
    if (r->plan == NULL) {
        int64_t plan = r->round_ms + PLAN_WAIT_MS * (int64_t)(replica_rank(r) + 1);
        wake = MIN(wake, MIN(r->state_due_ms, plan > r->now.mono_ms ? plan : INT64_MAX));
    }
    if (r->quorum == QUORUM_FORMING)
        wake = MIN(wake, epoch_forming_end_ms(r));
    return MIN(wake, give_up);
}

void
epoch_message(Replica *r, const MessageHeader *header, QReader *reader)
{
    switch (header->type) {
    case MESSAGE_STATE:
        read_state(r, header, reader);
        break;
    case MESSAGE_PLAN:
        read_plan(r, header, reader);
        break;
    case MESSAGE_JOINED:
        epoch_joined(r, header);
        break;
    case MESSAGE_INSTALLED:
        epoch_installed(r, header, reader);
        break;
    default:
        read_reform(r, reader);
    }
}
