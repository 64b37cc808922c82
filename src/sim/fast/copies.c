#include "sim/fast/fast_priv.h"
#include "replication/core/replica.h"

/*
 * Copies of two guests' disks on every host, and receivers that write to them by the steps of
 * replication/target/receive.c. Who may send, and what a record becomes, is replication/core's to
 * say. Senders are whoever believes to have the guest, and any step may come many seconds late.
 * Nothing else in the world depends on any of it: it has dice of its own.
 */

static const char *const copied[] = { "vm:100", "vm:101" };

typedef enum { STEP_NONE, STEP_ASKED, STEP_LOCKED, STEP_WRITES, STEP_APPLIES } Step;

typedef struct {
    Host *host;
    const char *sid;
    Replica *record;
    Step step; /* of its receiver; from STEP_LOCKED on a start ends that */
    const Host *sender;
    guint boots;
    int64_t due_ms;
} Copy;

struct Copies {
    QRandom random;
    GPtrArray *volumes;
    Copy all[FAST_HOSTS][G_N_ELEMENTS(copied)];
};

static const char *
owner_for(const Host *host, const char *sid)
{
    const HaConfig *config =
        host->visible != NULL ? g_hash_table_lookup(host->visible->world.configs, sid) : NULL;

    return config != NULL ? config->node : NULL;
}

static bool
is_admitted(const Copy *copy)
{
    Host *host = copy->host;
    const Move *move = host->visible != NULL ? migrate_of(host->visible, copy->sid) : NULL;
    ReplicaRequest request = {
        .here = host->name,
        .sender = copy->sender->name,
        .quorate = host->quorate,
        .owner = owner_for(host, copy->sid),
        .runs_here = guest_find(host, copy->sid) != NULL,
        .expected = move != NULL && g_str_equal(move->target, host->name),
    };

    return replica_admit(&request) == REPLICA_ADMITTED;
}

/* What somebody before was interrupted in. */
static void
settle(Copy *copy)
{
    if (replica_duty(copy->record) == REPLICA_DROP_PARTS)
        replica_dropped(copy->record);
    else if (replica_duty(copy->record) == REPLICA_FINISH_APPLY)
        replica_applied(copy->record);
}

/* ------------------------------------------------------------------ a receiver */

static Step
ask(Copy *copy, Fast *fast)
{
    Host *sender = fast->hosts[q_random_below(&fast->copies->random, fast->count)];

    copy->sender = sender;
    copy->boots = copy->host->boots;
    return sender != copy->host && host_runs(sender)
                   && g_strcmp0(owner_for(sender, copy->sid), sender->name) == 0
               ? STEP_ASKED
               : STEP_NONE;
}

static Step
begin(Copy *copy, Fast *fast)
{
    if (!is_admitted(copy))
        return STEP_NONE;
    settle(copy);
    if (copy->record->state == REPLICA_PROMOTED)
        replica_yield(copy->record);
    replica_begin(copy->record, copy->sender->name, fast->copies->volumes);
    return STEP_WRITES;
}

static Step
write_blocks(Copy *copy, Fast *fast)
{
    check_received(copy->host, copy->sid);
    if (q_random_chance(&fast->copies->random, 0.5))
        return STEP_WRITES;
    if (!is_admitted(copy))
        return STEP_NONE;
    replica_complete(copy->record, copy->record->now.seq + 1, "", fast->now_ms / 1000);
    return STEP_APPLIES;
}

static Step
next_step(Copy *copy, Fast *fast)
{
    switch (copy->step) {
    case STEP_NONE:
        return ask(copy, fast);
    case STEP_ASKED:
        return STEP_LOCKED;
    case STEP_LOCKED:
        return begin(copy, fast);
    case STEP_WRITES:
        return write_blocks(copy, fast);
    case STEP_APPLIES:
        check_received(copy->host, copy->sid);
        settle(copy);
        return STEP_NONE;
    }
    g_assert_not_reached();
}

void
copies_tick(Fast *fast)
{
    QRandom *random = &fast->copies->random;

    for (guint i = 0; i < fast->count * G_N_ELEMENTS(copied); i++) {
        Copy *copy = &fast->copies->all[i / G_N_ELEMENTS(copied)][i % G_N_ELEMENTS(copied)];

        if (copy->due_ms > fast->now_ms || !host_runs(copy->host))
            continue;
        if (copy->boots != copy->host->boots)
            copy->step = STEP_NONE;
        copy->step = next_step(copy, fast);
        bool late = copy->step != STEP_NONE && q_random_chance(random, 0.2);
        copy->due_ms = fast->now_ms + q_random_between(random, 0, late ? 20000 : 1500);
    }
}

/* ------------------------------------------------------------------ the guest comes */

void
copies_claim(Host *host, const char *sid)
{
    for (guint i = 0; host->fast->copies != NULL && i < G_N_ELEMENTS(copied); i++) {
        Copy *copy = &host->fast->copies->all[host->index][i];

        if (!g_str_equal(copy->sid, sid))
            continue;
        if (copy->step >= STEP_LOCKED)
            copy->step = STEP_NONE;
        settle(copy);
        if (copy->record->state == REPLICA_IDLE)
            replica_promote(copy->record);
    }
}

void
copies_begin(Fast *fast, uint64_t seed)
{
    Copies *copies = fast_keep(fast, g_new0(Copies, 1), g_free);

    q_random_seed(&copies->random, ~seed);
    copies->volumes =
        fast_keep(fast, g_ptr_array_new_with_free_func(g_free), (GDestroyNotify)g_ptr_array_unref);
    g_ptr_array_add(copies->volumes, g_strdup("disk"));
    for (guint h = 0; h < fast->count; h++) {
        for (guint i = 0; i < G_N_ELEMENTS(copied); i++) {
            Replica *record = replica_record_new("job", ha_sid_vmid(copied[i]));
            copies->all[h][i] =
                (Copy){ .host = fast->hosts[h],
                        .sid = copied[i],
                        .record = fast_keep(fast, record, (GDestroyNotify)replica_record_free) };
        }
    }
    fast->copies = copies;
}
