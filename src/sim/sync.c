#include "sim/sync.h"
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include "base/random.h"
#include "ha/core/copies.h"
#include "replication/core/sync.h"
#include "sim/usage.h"

/*
 * One VM with a synchronous job on two nodes. The record, the session and HA's choice are those of
 * replication/core/sync and ha/core/copies; QEMU, the stream, the receiver and the cluster
 * filesystem are models. Each step is one random event, so anything may be late by any amount.
 * A block holds the number of the write that it got last. After each step it checks:
 *
 *   in-sync     a replica that the record calls in sync has every completed write, on disk
 *   consistent  the replica's disk holds a state that the VM's disks have had
 *   no-loss     a recovery that reports no loss has lost nothing, and only that with max-loss 0
 *   exclusive   no receiver writes to the disk of a running VM
 */

enum { BLOCKS = 6, STEPS = 2500, UPDATES_MAX = 8, TIMEOUT_STEPS = 150, NEVER = STEPS + 1 };

static const char *const node_names[] = { "a", "b" };

typedef struct {
    int block[BLOCKS];
} Image;

typedef struct {
    int issued, replaced; /* the step in which it began, and in which the next on its block ended */
} Write;

typedef struct {
    Image disk, cache;
    bool is_replica;
    int session;    /* that the replica was written by */
    int generation; /* names the replica's state for the source's dirty bitmaps */
} Node;

typedef enum { IDLE, ISSUED, WRITTEN, IN_RELAY } Progress;

typedef struct {
    Progress progress;
    int write;
    uint64_t number; /* in the session; 0: not sent */
} Request;

typedef struct {
    int generation; /* 0: unused */
    bool dirty[BLOCKS];
} Bitmap;

typedef struct {
    int id; /* 0: it does not run */
    Request requests[BLOCKS];
    Bitmap bitmaps[2]; /* the older one first */
    bool mirrored;
} Qemu;

typedef enum { NONE, WITHDRAWING, RUNNING, MIRRORING } Stage;

typedef struct {
    Stage stage;
    int id, start_id; /* start_id 0: of a stopped VM */
    uint64_t version; /* of the record that it has withdrawn */
    SyncSource source;
    int progress_step; /* when the target last made progress */
    bool must_leave, awaits_update, copied;
    enum { NO_CHECKPOINT, BITMAP_ADDED, DRAINED, MARK_SENT } checkpoint;
    bool in_flight[BLOCKS]; /* when the bitmap was added */
    uint64_t mark_number;
} Session;

typedef struct {
    int block, write; /* block -1: a mark, whose generation is in write */
} Message;

typedef struct {
    int session; /* 0: there is none */
    int node;
    GQueue stream; /* Message */
    uint64_t applied, flushed;
    bool staging;
    Image stage;
    int stage_generation;
} Receiver;

typedef struct {
    enum { FREE, WITHDRAW, BEGIN, RECOVER } kind;
    int session, start_id, owner;
    uint64_t version; /* its condition; RECOVER: 0 if the replica was not in sync */
} Update;

typedef struct {
    QRandom random;
    int step, ids;
    GArray *writes;
    Image completed, issued; /* as the guest knows its disks, in its last run */
    bool went_back;          /* a power cut or a recovery has set the disks back since */
    Node nodes[2];
    Qemu qemu;
    Session session;
    Receiver receiver;
    Update updates[UPDATES_MAX];
    /* Committed. */
    SyncRecord *record;
    uint64_t version;
    int owner, run_id; /* run_id 0: no run record */
    int64_t max_loss_s;
    const char *violation;
    guint in_sync_steps, lossless, lossy;
} World;

static int
pick(World *world, int count)
{
    return (int)q_random_below(&world->random, (uint64_t)count);
}

static char *
id_text(int id)
{
    return id != 0 ? g_strdup_printf("%d", id) : NULL;
}

static int
new_write(World *world)
{
    Write write = { world->step, NEVER };

    g_array_append_val(world->writes, write);
    return (int)world->writes->len - 1;
}

/* ------------------------------------------------------------------ the checks */

static bool
is_in_sync(const World *world)
{
    const Node *replica = &world->nodes[!world->owner];
    g_autofree char *run = id_text(world->run_id), *session = id_text(replica->session);

    return replica->is_replica
           && sync_record_holds(world->record, &(SyncFacts){ .owner = node_names[world->owner],
                                                             .start_id = run,
                                                             .node = node_names[!world->owner],
                                                             .session = session });
}

static bool
has_completed(const World *world, const Image *image)
{
    for (int i = 0; i < BLOCKS; i++) {
        if (image->block[i] != world->completed.block[i]
            && image->block[i] != world->issued.block[i]) {
            return false;
        }
    }
    return true;
}

static bool
is_consistent(const World *world, const Image *image)
{
    int from = 0, until = NEVER;

    for (int i = 0; i < BLOCKS; i++) {
        const Write *write = &g_array_index(world->writes, Write, image->block[i]);

        from = MAX(from, write->issued);
        until = MIN(until, write->replaced);
    }
    return from <= until;
}

static void
check(World *world)
{
    const Node *replica = &world->nodes[!world->owner];
    bool in_sync = is_in_sync(world);

    world->in_sync_steps += in_sync;
    if (in_sync && !has_completed(world, &replica->disk)) {
        world->violation = "in-sync";
    }
    if (replica->is_replica && !is_consistent(world, &replica->disk)) {
        world->violation = "consistent";
    }
}

/* ------------------------------------------------------------------ the receiver */

static void
end_receiver(World *world)
{
    g_queue_clear_full(&world->receiver.stream, g_free);
    world->receiver = (Receiver){ 0 };
}

static void
receive(World *world)
{
    Receiver *receiver = &world->receiver;
    g_autofree Message *message = g_queue_pop_head(&receiver->stream);
    Node *node = &world->nodes[receiver->node];

    if (message == NULL) {
        return;
    }
    if (receiver->node == world->owner && world->qemu.id != 0) {
        world->violation = "exclusive";
    }
    receiver->applied++;
    if (message->block >= 0) {
        node->cache.block[message->block] = message->write;
    } else {
        node->disk = node->cache;
        node->generation = message->write;
    }
}

static void
flush(World *world)
{
    Receiver *receiver = &world->receiver;

    if (receiver->session != 0) {
        world->nodes[receiver->node].disk = world->nodes[receiver->node].cache; /* Y5 */
        receiver->flushed = receiver->applied;
    }
}

static void
write_back(World *world)
{
    Node *node = &world->nodes[pick(world, 2)];
    int block = pick(world, BLOCKS);

    node->disk.block[block] = node->cache.block[block];
}

/* ------------------------------------------------------------------ the guest and QEMU */

static uint64_t
send_message(World *world, int block, int write)
{
    uint64_t number = sync_source_send(&world->session.source);

    if (number != 0 && world->receiver.session == world->session.id) {
        g_queue_push_tail(&world->receiver.stream,
                          g_memdup2(&(Message){ block, write }, sizeof(Message)));
    }
    return number;
}

static void
complete(World *world, int block)
{
    Request *request = &world->qemu.requests[block];

    g_array_index(world->writes, Write, world->completed.block[block]).replaced = world->step;
    world->completed.block[block] = request->write;
    world->session.in_flight[block] = false;
    *request = (Request){ 0 };
}

static void
advance_write(World *world)
{
    int block = pick(world, BLOCKS);
    Qemu *qemu = &world->qemu;
    Request *request = &qemu->requests[block];
    Session *session = &world->session;
    bool has_relay = session->stage == MIRRORING && session->start_id == qemu->id;

    if (qemu->id == 0) {
        return;
    }
    if (request->progress == IDLE) {
        *request = (Request){ .progress = ISSUED, .write = new_write(world) };
        world->issued.block[block] = request->write;
    } else if (request->progress == ISSUED) {
        world->nodes[world->owner].cache.block[block] = request->write;
        qemu->bitmaps[0].dirty[block] = qemu->bitmaps[1].dirty[block] = true;
        request->progress = WRITTEN;
    } else if (!qemu->mirrored
               || (has_relay && request->progress == IN_RELAY
                   && sync_source_may_complete(&session->source, request->number))) {
        complete(world, block);
    } else if (has_relay && request->progress == WRITTEN && session->source.phase != SYNC_COPYING) {
        request->number = send_message(world, block, request->write);
        request->progress = IN_RELAY;
    }
}

/* New numbers: the guest may continue from an earlier state, and no bitmap is kept (Y7). */
static void
take_disks(World *world)
{
    Node *node = &world->nodes[world->owner];

    for (int i = 0; i < BLOCKS; i++) {
        node->cache.block[i] = new_write(world);
    }
    world->completed = world->issued = node->disk = node->cache;
    world->went_back = false;
}

/* A start, or a task on the disks of a stopped VM: both take a run record. */
static void
claim(World *world, bool starts)
{
    Node *node = &world->nodes[world->owner];

    if (world->qemu.id != 0) {
        return;
    }
    if (world->receiver.node == world->owner) {
        end_receiver(world); /* Y4 */
    }
    node->is_replica = false;
    sync_record_end(world->record, "claimed", world->step);
    world->version++;
    world->run_id = starts ? ++world->ids : 0;
    world->qemu = (Qemu){ .id = world->run_id };
    take_disks(world);
}

static void
start_vm(World *world)
{
    claim(world, true);
}

static void
change_stopped_vm(World *world)
{
    claim(world, false);
}

static void
exit_vm(World *world)
{
    world->qemu = (Qemu){ 0 };
}

static void
clear_run_record(World *world)
{
    world->run_id = world->qemu.id;
}

/* ------------------------------------------------------------------ the cluster filesystem */

static bool
submit(World *world, Update update)
{
    for (int i = 0; i < UPDATES_MAX; i++) {
        if (world->updates[i].kind == FREE) {
            world->updates[i] = update;
            return true;
        }
    }
    return false;
}

static void
submit_record(World *world, bool in_sync)
{
    Session *session = &world->session;

    session->awaits_update = submit(world, (Update){ .kind = in_sync ? BEGIN : WITHDRAW,
                                                     .session = session->id,
                                                     .start_id = session->start_id,
                                                     .owner = world->owner,
                                                     .version = session->version });
}

static void
write_record(World *world, const Update *update)
{
    g_autofree char *start_id = id_text(update->start_id), *session = id_text(update->session);
    g_autofree char *text =
        sync_record_text(&(SyncRecord){ .in_sync = update->kind == BEGIN,
                                        .source = (char *)node_names[update->owner],
                                        .target = (char *)node_names[!update->owner],
                                        .start_id = start_id,
                                        .session = session });

    sync_record_free(world->record);
    world->record = sync_record_parse(text);
    world->version++;
}

static void
commit_record(World *world, const Update *update)
{
    Session *session = &world->session;
    bool done = update->start_id == world->run_id
                && (update->kind == WITHDRAW || update->version == world->version);

    if (done) {
        write_record(world, update);
    }
    if (session->id != update->session || !session->awaits_update) {
        return;
    }
    if (session->stage == WITHDRAWING) {
        session->stage = done ? RUNNING : NONE;
        session->version = world->version;
    } else if (update->kind == WITHDRAW && done && session->source.phase == SYNC_LEAVING) {
        sync_source_left(&session->source);
    }
    session->must_leave |= !done;
    session->awaits_update = false;
}

/* The caller gives up on its update, which may still be committed. */
static void
lose_response(World *world)
{
    Session *session = &world->session;

    if (session->awaits_update) {
        session->awaits_update = false;
        session->must_leave = true;
        session->stage = session->stage == MIRRORING ? MIRRORING : NONE;
    }
}

static void
commit_recovery(World *world, const Update *update)
{
    /* Proof of death is not this model's subject: the old QEMU is dead, or suspended for good. */
    if (update->owner != world->owner || !world->nodes[!world->owner].is_replica
        || (update->version != 0 && update->version != world->version)) {
        return;
    }
    if ((update->version != 0 || world->max_loss_s == HA_LOSS_ZERO)
        && !has_completed(world, &world->nodes[!world->owner].disk)) {
        world->violation = "no-loss";
    }
    world->lossless += update->version != 0;
    world->lossy += update->version == 0;
    world->qemu = (Qemu){ 0 };
    world->session = (Session){ 0 };
    world->run_id = 0;
    world->owner = !world->owner;
    world->went_back = true;
}

static void
commit(World *world)
{
    Update *slot = &world->updates[pick(world, 1 + pick(world, UPDATES_MAX))];
    Update update = *slot;

    slot->kind = FREE;
    if (update.kind == RECOVER) {
        commit_recovery(world, &update);
    } else if (update.kind != FREE) {
        commit_record(world, &update);
    }
}

static void
decide_recovery(World *world)
{
    g_autoptr(GHashTable) copies = ha_copies_new();
    const char *target = node_names[!world->owner];
    bool held = false;

    ha_copies_add(copies, target, world->step, NEVER);
    ha_copies_sync(copies, target, is_in_sync(world) ? world->version : 0, NULL);
    ha_copies_loss(copies, node_names[world->owner], target, world->step, world->max_loss_s, &held);
    if (!held) {
        submit(world, (Update){ .kind = RECOVER,
                                .owner = world->owner,
                                .version = ha_copies_sync_version(copies, target) });
    }
}

/* ------------------------------------------------------------------ the session */

static void
begin_session(World *world)
{
    Session *session = &world->session;
    bool inherited = world->qemu.mirrored;

    if (world->run_id != world->qemu.id) {
        return;
    }
    *session = (Session){ .stage = inherited ? MIRRORING : WITHDRAWING,
                          .id = ++world->ids,
                          .start_id = world->qemu.id,
                          .source = sync_source_new(inherited) };
    if (!inherited) {
        submit_record(world, false);
        session->stage = session->awaits_update ? WITHDRAWING : NONE;
    }
}

/* The VM is paused for this, so no write is in flight. Only the blocks in the bitmap are sent. */
static void
attach_and_copy(World *world)
{
    Session *session = &world->session;
    Qemu *qemu = &world->qemu;
    const Node *target = &world->nodes[!world->owner];
    Bitmap base = { 0 };

    if (world->went_back) { /* later promises are about the disks as they are now */
        take_disks(world);
    }
    for (int i = 0; i < BLOCKS; i++) {
        while (qemu->requests[i].progress != IDLE) {
            world->nodes[world->owner].cache.block[i] = qemu->requests[i].write;
            qemu->bitmaps[0].dirty[i] = qemu->bitmaps[1].dirty[i] = true;
            complete(world, i);
        }
    }
    for (int i = 0; i < 2; i++) {
        bool fits = target->is_replica && qemu->bitmaps[i].generation == target->generation;
        base = fits ? qemu->bitmaps[i] : base;
    }
    end_receiver(world);
    world->receiver = (Receiver){ .session = session->id,
                                  .node = !world->owner,
                                  .staging = true,
                                  .stage = target->cache,
                                  .stage_generation = ++world->ids };
    for (int i = 0; i < BLOCKS; i++) {
        if (base.generation == 0 || base.dirty[i]) {
            world->receiver.stage.block[i] = world->nodes[world->owner].cache.block[i];
        }
    }
    qemu->bitmaps[0] = base;
    qemu->bitmaps[1] = (Bitmap){ .generation = world->ids };
    qemu->mirrored = qemu->id != 0;
    session->stage = MIRRORING;
    session->progress_step = world->step;
}

static void
apply_stage(World *world)
{
    Receiver *receiver = &world->receiver;
    Node *node = &world->nodes[receiver->node];

    if (receiver->staging && receiver->node != world->owner) {
        *node = (Node){ .disk = receiver->stage, /* Y6: at once */
                        .cache = receiver->stage,
                        .is_replica = true,
                        .session = receiver->session,
                        .generation = receiver->stage_generation };
        receiver->staging = false;
    }
}

static void
acknowledge(World *world)
{
    Session *session = &world->session;

    if (session->stage != MIRRORING || world->receiver.session != session->id
        || world->receiver.staging || !world->nodes[world->receiver.node].is_replica) {
        return;
    }
    session->copied = true;
    sync_source_caught_up(&session->source);
    sync_source_acknowledge(&session->source, world->receiver.flushed);
    session->progress_step = world->step;
}

static void
guard(World *world)
{
    Session *session = &world->session;
    SyncView view = { .waited_ms = world->step - session->progress_step,
                      .timeout_ms = TIMEOUT_STEPS,
                      .must_leave = session->must_leave,
                      .vm_exited = world->qemu.id != session->start_id };
    SyncAction action = sync_source_next(&session->source, &view);

    if (action == SYNC_COMMIT_IN_SYNC || action == SYNC_COMMIT_ALONE) {
        submit_record(world, action == SYNC_COMMIT_IN_SYNC);
    } else if (action == SYNC_RELEASE && pick(world, 4) == 0) {
        world->qemu.mirrored &= view.vm_exited;
        session->stage = NONE;
    }
}

static void
advance_session(World *world)
{
    Session *session = &world->session;

    if (session->stage == NONE) {
        begin_session(world);
    } else if (session->stage == RUNNING && session->start_id != world->qemu.id) {
        session->stage = NONE;
    } else if (session->stage == RUNNING) {
        attach_and_copy(world);
    } else if (session->stage == MIRRORING && !session->awaits_update) {
        guard(world);
    }
}

static void
advance_checkpoint(World *world)
{
    Session *session = &world->session;
    Qemu *qemu = &world->qemu;
    bool drained = true;

    if (session->stage != MIRRORING || !session->copied || qemu->id == 0
        || qemu->id != session->start_id) {
        return;
    }
    for (int i = 0; i < BLOCKS; i++) {
        if (session->checkpoint == NO_CHECKPOINT) {
            session->in_flight[i] = qemu->requests[i].progress != IDLE;
        }
        drained = drained && !session->in_flight[i];
    }
    if (session->checkpoint == NO_CHECKPOINT) {
        qemu->bitmaps[0] = qemu->bitmaps[1];
        qemu->bitmaps[1] = (Bitmap){ .generation = ++world->ids };
        session->checkpoint = BITMAP_ADDED;
    } else if (session->checkpoint == BITMAP_ADDED && drained) {
        session->checkpoint = DRAINED;
    } else if (session->checkpoint == DRAINED) {
        session->mark_number = send_message(world, -1, qemu->bitmaps[1].generation);
        session->checkpoint = MARK_SENT;
    } else if (session->checkpoint == MARK_SENT && session->mark_number != 0
               && session->source.acknowledged >= session->mark_number) {
        session->checkpoint = NO_CHECKPOINT;
    }
}

/* ------------------------------------------------------------------ faults */

static void
request_leave(World *world)
{
    world->session.must_leave = true;
}

/* QEMU sends the waiting writes again when it has reconnected. */
static void
kill_session(World *world)
{
    world->session = (Session){ 0 };
    for (int i = 0; i < BLOCKS; i++) {
        Request *request = &world->qemu.requests[i];
        request->progress = MIN(request->progress, WRITTEN);
    }
}

static void
cut_power(World *world)
{
    int node = pick(world, 2);

    world->nodes[node].cache = world->nodes[node].disk;
    if (world->receiver.node == node) {
        end_receiver(world);
    }
    if (node == world->owner) {
        exit_vm(world);
        kill_session(world);
        world->went_back = true;
    }
}

/* clang-format off */
static const struct {
    const char *name;
    void (*run)(World *world);
    int weight;
} events[] = {
    { "write",         advance_write,      900 },
    { "receive",       receive,            300 },
    { "flush",         flush,              150 },
    { "write-back",    write_back,         100 },
    { "acknowledge",   acknowledge,        150 },
    { "apply",         apply_stage,        100 },
    { "session",       advance_session,    200 },
    { "checkpoint",    advance_checkpoint, 100 },
    { "commit",        commit,             250 },
    { "start",         start_vm,            30 },
    { "clear-record",  clear_run_record,    50 },
    { "offline-task",  change_stopped_vm,   10 },
    { "exit",          exit_vm,              3 },
    { "leave",         request_leave,        4 },
    { "lose-response", lose_response,       20 },
    { "kill-session",  kill_session,         3 },
    { "kill-receiver", end_receiver,         3 },
    { "power-cut",     cut_power,            3 },
    { "recover",       decide_recovery,      4 },
};
/* clang-format on */

static void
run_history(World *world, uint64_t seed, bool trace)
{
    int total = 0;

    q_random_seed(&world->random, seed);
    world->writes = g_array_new(FALSE, FALSE, sizeof(Write));
    world->record = sync_record_parse(NULL);
    world->max_loss_s = seed % 2 == 0 ? HA_LOSS_ZERO : HA_LOSS_UNLIMITED;
    start_vm(world);
    for (size_t i = 0; i < G_N_ELEMENTS(events); i++) {
        total += events[i].weight;
    }
    for (world->step = 1; world->step <= STEPS && world->violation == NULL; world->step++) {
        size_t n = 0;

        for (int dice = pick(world, total); dice >= events[n].weight; n++) {
            dice -= events[n].weight;
        }
        events[n].run(world);
        check(world);
        if (trace) {
            printf("%d %s: owner %s, QEMU %d, session %d stage %d phase %d, in sync %d\n",
                   world->step, events[n].name, node_names[world->owner], world->qemu.id,
                   world->session.id, world->session.stage, world->session.source.phase,
                   is_in_sync(world));
        }
    }
    end_receiver(world);
    g_array_unref(world->writes);
    sync_record_free(world->record);
}

int
sim_sync_main(int argc, char **argv)
{
    gint64 seeds = 1000, first = 1;
    gboolean trace = FALSE;
    const GOptionEntry entries[] = { { "seeds", 0, 0, G_OPTION_ARG_INT64, &seeds },
                                     { "first", 0, 0, G_OPTION_ARG_INT64, &first },
                                     { "trace", 0, 0, G_OPTION_ARG_NONE, &trace },
                                     { 0 } };
    g_autoptr(GOptionContext) context = g_option_context_new(NULL);
    int64_t violations = 0, in_sync_steps = 0, lossless = 0, lossy = 0;

    g_option_context_set_help_enabled(context, FALSE);
    g_option_context_add_main_entries(context, entries, NULL);
    if (!g_option_context_parse(context, &argc, &argv, NULL) || argc > 1 || seeds < 1) {
        return SIM_WRONG_USAGE;
    }
    for (int64_t seed = first; seed < first + seeds; seed++) {
        World world = { 0 };

        run_history(&world, (uint64_t)seed, trace);
        if (world.violation != NULL) {
            printf("seed %" PRId64 ": invariant %s\n", seed, world.violation);
            violations++;
        }
        in_sync_steps += world.in_sync_steps;
        lossless += world.lossless;
        lossy += world.lossy;
    }
    printf("%" PRId64 " histories, %" PRId64 " violations, in sync for %" PRId64
           " %% of the steps, %" PRId64 " recoveries without loss, %" PRId64 " others\n",
           (int64_t)seeds, violations, in_sync_steps * 100 / (seeds * STEPS), lossless, lossy);
    return violations > 0;
}
