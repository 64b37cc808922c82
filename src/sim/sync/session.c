#include <string.h>
#include "sim/sync/world.h"

/* The session on the source: its relay, its background copy and its checkpoints. */

enum { SHORT_HOLD_STEPS = 60, LONG_HOLD_STEPS = 400 };

uint64_t
model_send(World *world, Message message)
{
    Session *session = &world->session;

    message.number = sync_source_send(&session->source);
    if (sync_source_forwards(&session->source) && !session->is_handed_over
        && world->receiver.session == session->id) {
        g_queue_push_tail(&world->receiver.stream, g_memdup2(&message, sizeof message));
    }
    return message.number;
}

/* ------------------------------------------------------------------ the background copy */

/* A running VM is paused for this, so no write is in flight. The blocks in the bitmap are to be
 * copied. */
static void
attach(World *world)
{
    Session *session = &world->session;
    Qemu *qemu = &world->qemu;
    const Node *target = &world->nodes[!world->owner];
    Bitmap base = { 0 };

    model_end_receiver(world);
    if (world->went_back) { /* later promises are about the disks as they are now */
        model_take_disks(world);
    }
    model_drain(world);
    model_begin_receiver(world);
    for (int i = 0; i < 2; i++) {
        bool fits = target->is_replica && qemu->bitmaps[i].generation == target->generation;
        base = fits ? qemu->bitmaps[i] : base;
    }
    session->copy = (Copy){ .stopped = world->nodes[world->owner].cache,
                            .generation = ++world->ids,
                            .time = world->step };
    for (int i = 0; i < BLOCKS; i++) {
        session->copy.dirty[i] = base.generation == 0 || base.dirty[i];
    }
    session->source =
        sync_source_new(qemu->state == STARTING ? SYNC_BEGIN_HOLDING : SYNC_BEGIN_BEHIND);
    session->hold_steps = pick(world, 3) == 0 ? SHORT_HOLD_STEPS : LONG_HOLD_STEPS;
    session->stage = MIRRORING;
    qemu->bitmaps[0] = base;
    qemu->bitmaps[1] = (Bitmap){ .generation = session->copy.generation };
    qemu->mirrored = qemu->id != 0;
    qemu->state = qemu->state == STARTING ? RUNS : qemu->state;
}

static void
read_block(World *world, int block)
{
    Copy *copy = &world->session.copy;
    const Image *image =
        world->session.start_id != 0 ? &world->nodes[world->owner].cache : &copy->stopped;

    memset(copy->written, 0, sizeof copy->written);
    copy->has_read = true;
    copy->block = block;
    copy->write = image->block[block];
}

static void
queue_block(World *world)
{
    Copy *copy = &world->session.copy;
    g_autoptr(GArray) written = q_ranges_new();

    for (int i = 0; i < BLOCKS; i++) {
        q_ranges_add(written, i, i + copy->written[i]);
    }
    g_autoptr(GArray) parts = sync_copy_parts(copy->block, 1, written);
    if (parts->len > 0) {
        model_send(world, (Message){ .kind = DATA, .block = copy->block, .write = copy->write });
    }
    copy->has_read = copy->dirty[copy->block] = false;
}

void
model_advance_copy(World *world)
{
    Session *session = &world->session;
    Copy *copy = &session->copy;
    int block = 0;

    if (session->stage != MIRRORING || copy->generation == 0 || copy->progress != SENDING) {
        return;
    }
    while (block < BLOCKS && !copy->dirty[block]) {
        block++;
    }
    if (copy->has_read) {
        queue_block(world);
    } else if (block == BLOCKS) {
        model_send(world,
                   (Message){ .kind = FINISH, .generation = copy->generation, .time = copy->time });
        sync_source_copied(&session->source);
        copy->progress = FINISH_SENT;
        copy->finish_step = world->step;
    } else if (session->start_id == 0 || session->start_id == world->qemu.id) {
        read_block(world, block); /* through QEMU, if the VM runs */
    }
}

/* ------------------------------------------------------------------ the relay */

void
model_acknowledge(World *world)
{
    Session *session = &world->session;

    if (session->stage != MIRRORING || world->receiver.session != session->id
        || !world->receiver.is_finished) {
        return;
    }
    session->copy.progress = COPIED;
    sync_source_caught_up(&session->source);
    sync_source_acknowledge(&session->source, world->receiver.flushed);
}

/* Messages other than writes and FINISH do not count: a later write, or a fault, ends their wait.
 */
static int
longest_wait(const World *world)
{
    const Session *session = &world->session;
    int since = session->copy.progress == FINISH_SENT ? session->copy.finish_step : world->step;

    for (int i = 0; session->start_id == world->qemu.id && i < BLOCKS; i++) {
        const Request *request = &world->qemu.requests[i];

        if (request->progress == IN_RELAY
            && !sync_source_may_complete(&session->source, request->number)) {
            since = MIN(since, request->since);
        }
    }
    return world->step - since;
}

static void
restart_timers(World *world)
{
    world->session.copy.finish_step = world->step;
    for (int i = 0; i < BLOCKS; i++) {
        world->qemu.requests[i].since = world->step;
    }
}

static void
guard(World *world)
{
    Session *session = &world->session;
    SyncView view = { .waited_ms = longest_wait(world),
                      .timeout_ms = TIMEOUT_STEPS,
                      .hold_ms = session->hold_steps,
                      .must_leave = session->must_leave,
                      .vm_exited = world->qemu.id != session->start_id };

    if (!view.vm_exited
        && view.waited_ms >= (session->source.holds ? view.hold_ms : view.timeout_ms)) {
        world->promise = AFTER_NOTHING; /* the target or the network is too slow */
    }
    SyncAction action = sync_source_next(&session->source, &view);
    if (action == SYNC_STOP_HOLDING) {
        restart_timers(world);
    } else if (action == SYNC_COMMIT_IN_SYNC || action == SYNC_COMMIT_ALONE) {
        model_submit_record(world, action == SYNC_COMMIT_IN_SYNC);
    } else if (action == SYNC_RELEASE && pick(world, 10) == 0) {
        world->qemu.mirrored &= view.vm_exited;
        session->stage = NONE;
    }
}

static void
begin_session(World *world)
{
    Session *session = &world->session;

    if (world->run_id != world->qemu.id) {
        return;
    }
    *session = (Session){ .id = ++world->ids, .start_id = world->qemu.id };
    if (world->qemu.mirrored) {
        session->source = sync_source_new(SYNC_BEGIN_INHERITED);
        session->stage = MIRRORING;
    } else {
        model_submit_record(world, false);
        session->stage = session->awaits_update ? WITHDRAWING : NONE;
    }
}

void
model_advance_session(World *world)
{
    Session *session = &world->session;

    if (session->stage == NONE) {
        begin_session(world);
    } else if (session->stage == RUNNING && session->start_id != world->qemu.id) {
        session->stage = NONE;
    } else if (session->stage == RUNNING) {
        attach(world);
    } else if (session->stage == MIRRORING && !session->awaits_update) {
        guard(world);
    }
}

/* ------------------------------------------------------------------ checkpoints */

void
model_add_bitmap(World *world)
{
    world->qemu.bitmaps[0] = world->qemu.bitmaps[1];
    world->qemu.bitmaps[1] = (Bitmap){ .generation = ++world->ids };
}

uint64_t
model_send_mark(World *world)
{
    return model_send(world, (Message){ .kind = MARK,
                                        .generation = world->qemu.bitmaps[1].generation,
                                        .time = world->step });
}

void
model_advance_checkpoint(World *world)
{
    Session *session = &world->session;
    Qemu *qemu = &world->qemu;
    bool drained = true;

    if (session->stage != MIRRORING || session->copy.progress != COPIED || session->is_handed_over
        || qemu->id == 0 || qemu->id != session->start_id
        || (session->checkpoint == NO_CHECKPOINT && qemu->state != RUNS)) {
        return;
    }
    for (int i = 0; i < BLOCKS; i++) {
        if (session->checkpoint == NO_CHECKPOINT) {
            session->in_flight[i] = qemu->requests[i].progress != IDLE;
        }
        drained = drained && !session->in_flight[i];
    }
    if (session->checkpoint == NO_CHECKPOINT) {
        model_add_bitmap(world);
        session->checkpoint = BITMAP_ADDED;
    } else if (session->checkpoint == BITMAP_ADDED && drained) {
        session->checkpoint = DRAINED;
    } else if (session->checkpoint == DRAINED) {
        session->mark_number = model_send_mark(world);
        session->checkpoint = MARK_SENT;
    } else if (session->checkpoint == MARK_SENT && session->mark_number != 0
               && session->source.acknowledged >= session->mark_number) {
        session->checkpoint = NO_CHECKPOINT;
    }
}
