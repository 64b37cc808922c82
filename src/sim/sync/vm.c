#include "sim/sync/world.h"

/* The guest, QEMU, and the operations on the VM. */

/* ------------------------------------------------------------------ writes */

static int
new_write(World *world)
{
    Write write = { world->step, NEVER };

    g_array_append_val(world->writes, write);
    return (int)world->writes->len - 1;
}

static void
write_locally(World *world, int block)
{
    Qemu *qemu = &world->qemu;

    world->nodes[world->owner].cache.block[block] = qemu->requests[block].write;
    qemu->bitmaps[0].dirty[block] = qemu->bitmaps[1].dirty[block] = true;
    qemu->requests[block].progress = WRITTEN;
}

static void
complete(World *world, int block)
{
    Request *request = &world->qemu.requests[block];

    if (world->promise != AFTER_NOTHING && !model_is_in_sync(world)) {
        world->violation = "protected";
    }
    world->counts->protected_writes[world->promise]++;
    g_array_index(world->writes, Write, world->completed.block[block]).replaced = world->step;
    world->completed.block[block] = request->write;
    world->session.in_flight[block] = false;
    *request = (Request){ 0 };
}

static void
enter_relay(World *world, int block)
{
    Request *request = &world->qemu.requests[block];

    world->session.copy.written[block] = true;
    request->number =
        model_send(world, (Message){ .kind = DATA, .block = block, .write = request->write });
    request->progress = IN_RELAY;
    request->since = world->step;
}

void
model_advance_write(World *world)
{
    int block = pick(world, BLOCKS);
    Qemu *qemu = &world->qemu;
    Request *request = &qemu->requests[block];
    Session *session = &world->session;
    bool has_relay = session->stage == MIRRORING && session->start_id == qemu->id;

    if (qemu->id == 0 || (request->progress == IDLE && qemu->state != RUNS)) {
        return;
    }
    if (request->progress == IDLE) {
        *request = (Request){ .progress = ISSUED, .write = new_write(world) };
        world->issued.block[block] = request->write;
    } else if (request->progress == ISSUED) {
        write_locally(world, block);
    } else if (!qemu->mirrored
               || (has_relay && request->progress == IN_RELAY
                   && sync_source_may_complete(&session->source, request->number))) {
        complete(world, block);
    } else if (has_relay && request->progress == WRITTEN
               && (block != 0 || pick(world, world->relay_delay) == 0)) {
        enter_relay(world, block);
    }
}

/* Of a QEMU without mirrors, whose writes wait for nothing. */
void
model_drain(World *world)
{
    for (int i = 0; i < BLOCKS; i++) {
        if (world->qemu.requests[i].progress != IDLE) {
            write_locally(world, i);
            complete(world, i);
        }
    }
}

static bool
is_drained(const Qemu *qemu)
{
    for (int i = 0; i < BLOCKS; i++) {
        if (qemu->requests[i].progress != IDLE) {
            return false;
        }
    }
    return true;
}

/* ------------------------------------------------------------------ starts and stops */

/* New numbers: the guest may continue from an earlier state, and no bitmap is kept (Y7). */
void
model_take_disks(World *world)
{
    Node *node = &world->nodes[world->owner];

    model_undo(node);
    if (node->is_replica) {
        model_check_state(world, &node->cache, node->time);
    }
    for (int i = 0; i < BLOCKS; i++) {
        node->cache.block[i] = new_write(world);
    }
    world->completed = world->issued = node->disk = node->cache;
    world->went_back = false;
}

static void
begin_run(World *world, bool starts, Promise promise)
{
    world->nodes[world->owner].is_replica = false;
    sync_record_end(world->record, "claimed", world->step);
    world->version++;
    world->run_id = starts ? ++world->ids : 0;
    world->qemu = (Qemu){ .id = world->run_id, .state = starts ? STARTING : RUNS };
    world->promise = promise;
}

/* A start, or a task on the disks of a stopped VM: both take a run record. */
static void
claim(World *world, bool starts)
{
    if (world->qemu.id != 0) {
        return;
    }
    Promise promise = starts && model_is_in_sync(world) ? AFTER_START : AFTER_NOTHING;
    if (world->receiver.node == world->owner) {
        model_end_receiver(world); /* Y4 */
    }
    model_take_disks(world);
    begin_run(world, starts, promise);
}

void
model_start_vm(World *world)
{
    claim(world, true);
}

void
model_change_stopped_vm(World *world)
{
    claim(world, false);
}

void
model_exit_vm(World *world)
{
    world->qemu = (Qemu){ 0 };
}

/* ------------------------------------------------------------------ snapshots and migrations */

static bool
is_served(const World *world)
{
    const Session *session = &world->session;

    return session->stage == MIRRORING && session->start_id == world->qemu.id
           && session->is_committed && session->source.phase == SYNC_IN_SYNC;
}

/* Pauses the VM. Without a session that is in sync, these are not the model's subject. */
static bool
begin_operation(World *world, RunState state)
{
    Qemu *qemu = &world->qemu;

    if (qemu->id == 0 || qemu->state != RUNS || !is_served(world)
        || world->session.is_handed_over) {
        return false;
    }
    qemu->state = state;
    qemu->operation = ++world->ids;
    qemu->session = world->session.id;
    return true;
}

void
model_begin_snapshot(World *world)
{
    if (begin_operation(world, SNAPSHOTTING) && !world->session.must_leave
        && model_is_in_sync(world)) {
        world->promise = AFTER_SNAPSHOT;
    }
}

void
model_begin_migration(World *world)
{
    begin_operation(world, MIGRATING);
}

static void
take_snapshot(World *world)
{
    Message message = { .kind = SNAPSHOT, .snapshot = world->nodes[world->owner].cache };

    world->qemu.mark_number = model_send(world, message);
    world->qemu.state = SNAPSHOT_TAKEN;
}

/* Both copies become one generation. The record stays, and the stream carries nothing more. */
static void
hand_over(World *world)
{
    Node *node = &world->nodes[world->owner];

    node->disk = node->cache;
    model_add_bitmap(world);
    world->qemu.mark_number = model_send_mark(world);
    world->qemu.state = HANDED_OVER;
    world->session.is_handed_over = true;
}

static void
resume(World *world)
{
    if (world->qemu.state == HANDED_OVER) {
        world->session.must_leave = true;
        world->promise = AFTER_NOTHING;
    }
    world->qemu.state = RUNS;
    world->qemu.operation = 0;
}

void
model_advance_operation(World *world)
{
    Qemu *qemu = &world->qemu;
    const Session *session = &world->session;
    bool has_arrived = session->source.acknowledged >= qemu->mark_number;

    if (qemu->state == STARTING) {
        /* Only a start that is promised protection is sure to wait for the mirrors. */
        qemu->state = world->promise == AFTER_NOTHING && pick(world, 4) == 0 ? RUNS : STARTING;
    } else if (!is_served(world) || session->id != qemu->session
               || (qemu->state == SNAPSHOT_TAKEN && has_arrived)) {
        resume(world);
    } else if (qemu->state == SNAPSHOTTING && is_drained(qemu)) {
        take_snapshot(world);
    } else if (qemu->state == MIGRATING && is_drained(qemu)
               && session->checkpoint == NO_CHECKPOINT) {
        hand_over(world);
    } else if (qemu->state == HANDED_OVER && has_arrived) {
        model_submit(world, (Update){ .kind = MIGRATE, .operation = qemu->operation });
    }
}

void
model_abort_migration(World *world)
{
    if (world->qemu.state == MIGRATING || world->qemu.state == HANDED_OVER) {
        resume(world);
    }
}

void
model_commit_migration(World *world, const Update *update)
{
    Node *source = &world->nodes[world->owner];
    int generation = world->qemu.bitmaps[1].generation;

    if (update->operation != world->qemu.operation) {
        return;
    }
    if (!model_has_completed(world, &world->nodes[!world->owner].disk)) {
        world->violation = "no-loss";
    }
    model_end_receiver(world);
    *source = (Node){ .disk = source->disk,
                      .cache = source->cache,
                      .is_replica = true,
                      .generation = generation,
                      .time = world->step };
    world->session = (Session){ 0 };
    world->owner = !world->owner;
    begin_run(world, true, AFTER_MIGRATION);
    world->qemu.bitmaps[1].generation = generation;
}
