#include <string.h>
#include "sim/copies/copies_priv.h"

/* ------------------------------------------------------------------ the target */

/* Returns: false if the copy on @node has to stay as it is */
static bool
make_room(World *world, Node *node, const Disk *source, bool may_be_intact)
{
    Disk *disk = &node->disk;
    TargetAction action =
        disk->present ? newest_target_action(world->history, disk->position,
                                             disk->modified || may_be_intact, source->position)
                      : TARGET_OVERWRITE;

    if (action == TARGET_SET_ASIDE) {
        copies_note_kept(world, disk);
        *disk = (Disk){ 0 };
        world->totals->set_aside++;
    }
    return action != TARGET_REFUSE;
}

static StepResult
ask_target(World *world)
{
    Node *target = world->task.target;

    return target->online && !target->incoming.present && copies_is_sound(&target->disk)
                   && make_room(world, target, &world->owner->disk,
                                copies_doubts_new_source(world, target))
                   && copies_begin_repair(world, target)
               ? STEP_DONE
               : STEP_FAILED;
}

void
copies_finish_run(World *world, Node *target)
{
    if (target->incoming.present) {
        copies_check_overwrite(world, &target->disk, &target->incoming);
        target->disk = target->incoming;
        target->incoming.present = false;
        copies_end_repair(world, target);
        copies_check_intact(world);
    }
}

static StepResult
await_target(World *world)
{
    return world->task.target->incoming.present ? STEP_WAITS : STEP_DONE;
}

void
copies_remove_orphan(World *world, Node *node)
{
    const Node *owner = world->owner;

    if (node->online && node != owner && !node->has_job && !node->incoming.present
        && node != world->task.target && node != world->mirror.target && owner->row.disk.present
        && owner->disk.present && !owner->disk.replaced
        && make_room(world, node, &owner->row.disk, copies_are_disputed(world))) {
        copies_check_overwrite(world, &node->disk, &owner->disk);
        node->disk = (Disk){ 0 };
        copies_check_intact(world);
    }
}

/* ------------------------------------------------------------------ the source */

static SourceStep
source_step(const World *world)
{
    OwnDisks own = copies_own_disks(world);

    return newest_source_step(world->history, &own, world->running);
}

static StepResult
judge_source(World *world)
{
    OwnVerdict verdict = copies_judge(world);
    SourceStep step = source_step(world);

    if (verdict == OWN_LOST || verdict == OWN_REPLACED || verdict == OWN_OUTRANKED
        || step == SOURCE_REFUSE) {
        return STEP_FAILED;
    }
    world->task.keeps_branch = step != SOURCE_BRANCH;
    if (step == SOURCE_BRANCH) {
        copies_check_start(world, BY_HA);
    }
    return STEP_DONE;
}

static StepResult
finish_branch(World *world)
{
    DataPosition *position = &world->owner->disk.position;

    if (source_step(world) == SOURCE_FINISH) {
        *position = data_position_final(data_history_resolve(world->history, *position).branch);
    }
    return STEP_DONE;
}

static StepResult
capture(World *world)
{
    const Disk *own = &world->owner->disk;

    world->task.has_capture = true;
    world->task.beside_session = world->mirror.target != NULL;
    world->task.capture = (Disk){ .present = true,
                                  .is_replica = true,
                                  .position = data_history_resolve(world->history, own->position),
                                  .unused = world->has_unused ? UNUSED_PRESENT : UNUSED_NONE,
                                  .time = world->step,
                                  .data = own->data,
                                  .restored = own->restored };
    return source_step(world) == SOURCE_READY ? STEP_DONE : STEP_FAILED;
}

static StepResult
store_point(World *world)
{
    Task *task = &world->task;

    task->capture.position = newest_advance(&world->owner->disk.position, task->beside_session);
    world->owner->disk.time = task->capture.time;
    task->has_capture = false;
    return STEP_DONE;
}

static StepResult
send_capture(World *world)
{
    Task *task = &world->task;

    if (task->target == world->mirror.target) {
        memcpy(task->capture.session, world->mirror.session, ID_SIZE);
        task->capture.position.extent =
            world->running ? DATA_MIRROR : task->capture.position.extent;
    }
    copies_transfer_damage(world, &task->capture);
    task->target->incoming = task->capture;
    return STEP_DONE;
}

#define PREPARE_STOPPED                                                                            \
    ask_target, copies_reserve_branch, copies_store_branch, copies_activate_branch, finish_branch

void
copies_run(World *world, Node *target)
{
    static const Step running[] = { ask_target, capture, store_point, send_capture, NULL };
    static const Step stopped[] = { judge_source, PREPARE_STOPPED, capture, send_capture, NULL };
    bool has_session =
        target == world->sync_target && (world->mirror.target != NULL || world->record->in_sync);

    if (target != world->owner && target->has_job && !has_session) {
        copies_begin_task(world,
                          (Task){ .next = world->running ? running : stopped, .target = target });
    }
}

/* ------------------------------------------------------------------ a synchronous session */

void
copies_leave_sync(World *world)
{
    if (world->owner->online) {
        sync_record_end(world->record, "left", world->step);
        world->mirror = (Mirror){ 0 };
    }
}

static StepResult
withdraw(World *world)
{
    copies_leave_sync(world);
    return STEP_DONE;
}

static StepResult
attach(World *world)
{
    StepResult result = capture(world);

    world->mirror = (Mirror){ .target = world->task.target };
    copies_new_id(world, world->mirror.session);
    return result;
}

static StepResult
release_writes(World *world)
{
    world->mirror.flowing = world->mirror.target != NULL;
    return STEP_DONE;
}

static StepResult
commit_in_sync(World *world)
{
    const Node *target = world->mirror.target;

    if (target == NULL || !data_is_current(world->history, world->owner->disk.position)) {
        return STEP_FAILED;
    }
    sync_record_free(world->record);
    world->record = g_new(SyncRecord, 1);
    *world->record = (SyncRecord){ .in_sync = true,
                                   .source = g_strdup(world->owner->name),
                                   .target = g_strdup(target->name),
                                   .target_boot = g_strdup(target->boot),
                                   .start_id = world->running ? g_strdup(world->start_id) : NULL,
                                   .session = g_strdup(world->mirror.session) };
    if (!world->running) {
        world->mirror = (Mirror){ 0 };
    }
    return STEP_DONE;
}

static void
advance_checkpoint(World *world)
{
    Mirror *mirror = &world->mirror;
    Disk *replica = &mirror->target->disk;

    if (mirror->mark.branch != 0) {
        replica->position = mirror->mark;
        replica->position.extent = DATA_MIRROR;
        replica->time = world->step;
        mirror->mark = (DataPosition){ 0 };
    } else if (world->task.next == NULL) {
        mirror->mark = newest_advance(&world->owner->disk.position, true);
    }
}

void
copies_advance_session(World *world)
{
    static const Step running[] = { withdraw,       ask_target,     attach,
                                    store_point,    send_capture,   await_target,
                                    release_writes, commit_in_sync, NULL };
    static const Step stopped[] = { judge_source, withdraw,     PREPARE_STOPPED, attach,
                                    send_capture, await_target, commit_in_sync,  NULL };
    Node *target = world->sync_target;

    if (world->mirror.flowing) {
        advance_checkpoint(world);
    } else if (world->running ? target->has_job : target->has_job && !world->record->in_sync) {
        copies_begin_task(world,
                          (Task){ .next = world->running ? running : stopped, .target = target });
    }
}

/* ------------------------------------------------------------------ migrations */

static StepResult
reserve_for_target(World *world)
{
    Task *task = &world->task;
    DataPosition parent = task->capture.position;

    parent.extent = DATA_MIRROR;
    copies_new_id(world, task->migration);
    task->branch = data_history_reserve(world->history, parent, task->migration, world->step);
    world->version++;
    /* The mirror will carry writes that an image at this count lacks. */
    world->image.in_last_tick |=
        data_position_order(world->image.disk.position, world->owner->disk.position) == 0;
    return STEP_DONE;
}

static StepResult
mirror_disks(World *world)
{
    Node *target = world->task.target;

    copies_check_overwrite(world, &target->disk, &world->owner->disk);
    target->disk.position = world->task.branch;
    target->disk.data = world->owner->disk.data;
    world->mirror = (Mirror){ .target = target, .flowing = true };
    return STEP_DONE;
}

static StepResult
commit_live(World *world)
{
    Node *target = world->task.target;

    if (!world->mirror.flowing || !copies_has_quorum(world)
        || !data_history_migrated(world->history, world->task.migration, target->name,
                                  target->boot)) {
        return STEP_FAILED;
    }
    world->version++;
    world->totals->migrations++;
    copies_move(world, target);
    copies_check_start(world, BY_HA);
    copies_record_run(world);
    target->disk.is_replica = false;
    world->running = true;
    return STEP_DONE;
}

static StepResult
commit_offline(World *world)
{
    copies_move(world, world->task.target);
    data_history_set_owner(world->history, world->owner->name);
    world->version++;
    world->totals->migrations++;
    return STEP_DONE;
}

void
copies_migrate(World *world, Node *target)
{
    static const Step live[] = {
        withdraw,     ask_target,         capture,      store_point, send_capture,
        await_target, reserve_for_target, mirror_disks, commit_live, NULL
    };
    static const Step offline[] = { judge_source, withdraw,     PREPARE_STOPPED, capture,
                                    send_capture, await_target, commit_offline,  NULL };

    if (target != world->owner && target->online && !target->shutting_down) {
        copies_begin_task(world,
                          (Task){ .next = world->running ? live : offline, .target = target });
    }
}
