#include "replication/core/validity.h"
#include "sim/copies/copies_priv.h"

void
copies_new_id(World *world, char id[ID_SIZE])
{
    g_snprintf(id, ID_SIZE, "%d", ++world->ids);
}

void
copies_record_run(World *world)
{
    copies_new_id(world, world->start_id);
    g_strlcpy(world->run_boot, world->owner->boot, ID_SIZE);
    world->account.run_ended = 0;
}

/* Whether its record passes the check of a prediction, a start and a run. */
bool
copies_is_sound(const Disk *disk)
{
    if (disk->unused != UNUSED_REMOVED) {
        return true;
    }
    g_autoptr(Replica) replica = replica_record_new("100-0", 100);
    g_autoptr(GPtrArray) volumes = g_ptr_array_new();

    g_ptr_array_add(volumes, (gpointer) "new:disk");
    g_ptr_array_add(volumes, (gpointer) "old:disk");
    replica_begin(replica, "source", volumes);
    replica_complete(replica, 1, NULL, disk->time);
    replica_applied(replica);
    json_object_set_string_member(replica->faults, "old:disk", REPLICA_FAULT_MISSING);
    g_ptr_array_set_size(volumes, 1);
    ReplicaVerdict verdict = replica_judge(replica, volumes);
    return verdict.complete && verdict.faulty == NULL;
}

OwnDisks
copies_own_disks(const World *world)
{
    const Disk *disk = &world->owner->disk;

    return (OwnDisks){ .node = world->owner->name,
                       .boot = world->owner->boot,
                       .position = disk->position,
                       .lost = !disk->present || disk->replaced
                               || (disk->is_replica && disk->modified) || !copies_is_sound(disk),
                       .replaced = disk->replaced && !disk->is_replica,
                       .modified = disk->modified,
                       .is_replica = disk->is_replica };
}

OwnVerdict
copies_judge(World *world)
{
    Disk *disk = &world->owner->disk;
    OwnDisks own = copies_own_disks(world);
    OtherCopy others[NODES];
    size_t count = 0;

    own.position = disk->position =
        newest_arrive(world->history, &own, world->record, disk->session);
    for (const Node *node = world->nodes; node < world->nodes + NODES; node++) {
        if (node != world->owner && node->row.disk.present) {
            others[count++] = (OtherCopy){ node->name, node->row.disk.position };
        }
    }
    return newest_judge(world->history, &own, others, count, NULL);
}

/* ------------------------------------------------------------------ tasks */

void
copies_begin_task(World *world, Task task)
{
    if (world->task.next == NULL && world->owner->online) {
        world->task = task;
        copies_advance_task(world);
    }
}

void
copies_abort_task(World *world)
{
    if (world->task.target != NULL && world->task.target == world->mirror.target) {
        copies_leave_sync(world);
    }
    world->task = (Task){ 0 };
}

void
copies_advance_task(World *world)
{
    Task *task = &world->task;
    StepResult result = task->next != NULL ? (*task->next)(world) : STEP_WAITS;

    if (result == STEP_FAILED) {
        copies_abort_task(world);
    } else if (result == STEP_DONE && task->next != NULL && *++task->next == NULL) {
        *task = (Task){ 0 };
    }
}

/* ------------------------------------------------------------------ a new branch */

StepResult
copies_reserve_branch(World *world)
{
    if (!world->task.keeps_branch) {
        world->task.branch =
            data_history_reserve(world->history, world->owner->disk.position, NULL, world->step);
        world->version++;
    }
    return STEP_DONE;
}

StepResult
copies_store_branch(World *world)
{
    if (!world->task.keeps_branch) {
        world->owner->disk.position = world->task.branch;
    }
    return STEP_DONE;
}

StepResult
copies_activate_branch(World *world)
{
    Node *node = world->owner;

    if (world->task.keeps_branch) {
        return STEP_DONE;
    }
    if (!copies_has_quorum(world)) {
        return STEP_WAITS;
    }
    if (!data_history_activate(world->history, world->task.branch.branch, node->name, node->boot)) {
        return STEP_FAILED;
    }
    bool is_run = world->task.target != NULL;
    if (!is_run || node->disk.modified) {
        sync_record_end(world->record, "a branch began", world->step);
    }
    world->history->shutdown &= is_run;
    world->account.planned_stop &= is_run;
    world->account.knows_replaced = false;
    *world->run_boot = '\0';
    world->version++;
    node->disk = (Disk){ .present = true,
                         .position = node->disk.position,
                         .damaged = node->disk.damaged,
                         .time = world->step,
                         .data = node->disk.data };
    copies_set_latest(world, node->disk.data);
    return STEP_DONE;
}

/* ------------------------------------------------------------------ the VM */

static StepResult
judge_start(World *world)
{
    Requester by = world->task.by;

    if (world->running || world->owner->shutting_down) {
        return STEP_FAILED;
    }
    OwnVerdict verdict = copies_judge(world);
    by = by == BY_HAND && verdict == OWN_REPLACED ? BY_CONSENT : by;
    if (by == BY_CONSENT ? !world->owner->disk.present
                         : !newest_may_start(world->history, verdict, by == BY_HA)) {
        copies_check_refusal(world, by);
        return STEP_FAILED;
    }
    copies_check_start(world, by);
    return STEP_DONE;
}

static StepResult
run_guest(World *world)
{
    copies_record_run(world);
    world->running = true;
    world->totals->starts++;
    return STEP_DONE;
}

/* The row of a writer or of a mirror stands for its later writes too. */
static void
store_write(Node *node, int data)
{
    DataPosition row = node->row.disk.position, own = node->disk.position;

    node->disk.data = data;
    if (row.branch == own.branch && (row.extent == DATA_WRITER || row.count == own.count)) {
        node->row.disk.data = data;
    }
}

static StepResult
write_own_disk(World *world)
{
    Disk *disk = &world->owner->disk;

    if (!copies_may_write(world)) {
        return STEP_WAITS;
    }
    store_write(world->owner, copies_new_write(world, disk->data));
    copies_set_latest(world, disk->data);
    return STEP_DONE;
}

#define BEGIN_BRANCH judge_start, copies_reserve_branch, copies_store_branch, copies_activate_branch

void
copies_start(World *world, Requester by)
{
    static const Step steps[] = { BEGIN_BRANCH, run_guest, NULL };

    copies_begin_task(world, (Task){ .next = steps, .by = by });
}

void
copies_change_stopped_vm(World *world)
{
    static const Step steps[] = { BEGIN_BRANCH, write_own_disk, NULL };

    copies_begin_task(world, (Task){ .next = steps, .by = BY_HAND });
}

void
copies_accept_copy(World *world)
{
    static const Step steps[] = { BEGIN_BRANCH, NULL };

    copies_begin_task(world, (Task){ .next = steps, .by = BY_CONSENT });
}

void
copies_write(World *world)
{
    Node *target = world->mirror.target;

    if (!world->running || (target != NULL && !world->mirror.flowing)) {
        return;
    }
    if (write_own_disk(world) == STEP_DONE && target != NULL) {
        store_write(target, world->owner->disk.data);
    }
}

/* The record of being in sync stays true, because no write can complete. */
void
copies_stop(World *world)
{
    world->running = false;
    world->mirror = (Mirror){ 0 };
    copies_abort_task(world);
}

/* The job whose target gets the VM reverses. */
void
copies_move(World *world, Node *to)
{
    copies_stop(world);
    to->incoming.present = false;
    world->account.knows_replaced = false;
    *world->run_boot = '\0';
    world->owner->has_job = to->has_job;
    if (to != world->owner) { /* the job reverses */
        copies_note_move(world, to);
        g_strlcpy(world->owner->verification, to->verification, RECORD_SIZE);
        *to->verification = '\0';
    }
    world->sync_target = world->sync_target == to ? world->owner : world->sync_target;
    world->owner = to;
}
