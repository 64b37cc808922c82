#include "replication/core/verification.h"
#include "sim/copies/copies_priv.h"

/*
 * Silent damage, verifications and repairs. The damage is one block that the guest never writes, so
 * it reaches another copy only by a comparison, a full transfer or a repair. The record of a job
 * and the decision to keep a replica are the production code.
 */

enum { NO_SPACE_ONE_IN = 3 };

/* (transfer full) (nullable): of the job whose target is @node */
static Verification *
read_record(const World *world, const Node *node)
{
    ReplicationJob job = { .source = (char *)world->owner->name, .target = (char *)node->name };

    return node != world->owner && *node->verification != '\0'
               ? verification_parse_for(node->verification, &job)
               : NULL;
}

static bool
is_idle(const World *world, const Node *node)
{
    return node->online && node->disk.present && !node->incoming.present
           && world->task.next == NULL;
}

/* One damage at a time: two could leave no intact copy without any fault of a repair. */
void
copies_damage(World *world, Node *node)
{
    for (const Node *other = world->nodes; other < world->nodes + NODES; other++) {
        if (other->disk.damaged || (other->incoming.present && other->incoming.damaged)) {
            return;
        }
    }
    if (is_idle(world, node)) {
        node->disk.damaged = true;
        world->account.knows_damage = false;
    }
}

void
copies_verify(World *world, Node *node)
{
    if (!is_idle(world, node) || !is_idle(world, world->owner) || !node->has_job
        || node->disk.damaged == world->owner->disk.damaged) {
        return;
    }
    g_autoptr(Verification) record = verification_parse(NULL, node->name);

    record->source = g_strdup(world->owner->name);
    record->disputed = true;
    verification_add(record, "disk", (ByteRange){ 0, 1 });
    g_autofree char *text = verification_text(record);
    g_strlcpy(node->verification, text, sizeof node->verification);
    world->account.knows_damage = true;
}

bool
copies_is_suspect(const World *world, const Node *node)
{
    g_autoptr(Verification) record = read_record(world, node);

    return record != NULL && verification_suspects(record, node->name);
}

static bool
is_protected(const World *world, const Node *node)
{
    g_autoptr(Verification) record = read_record(world, node);

    return record != NULL && verification_protects_replica(record);
}

bool
copies_are_disputed(const World *world)
{
    for (const Node *node = world->nodes; node < world->nodes + NODES; node++) {
        if (is_protected(world, node)) {
            return true;
        }
    }
    return false;
}

bool
copies_doubts_new_source(const World *world, const Node *node)
{
    for (const Node *other = world->nodes; other < world->nodes + NODES; other++) {
        if (other != node && node->disk.source != world->owner && is_protected(world, other)) {
            return true;
        }
    }
    return false;
}

void
copies_note_kept(World *world, const Disk *disk)
{
    world->account.knows_damage &= disk->damaged;
}

/* Exemption: a difference is recorded with its job, so it concerns two copies only. */
void
copies_note_move(World *world, const Node *to)
{
    const Disk *left = &world->owner->disk;

    if (to->disk.damaged && (!left->present || (!left->damaged && !copies_is_suspect(world, to)))) {
        world->account.knows_damage = false;
    }
}

bool
copies_begin_repair(World *world, Node *target)
{
    g_autoptr(Verification) record = read_record(world, target);
    RepairStep step = record != NULL ? verification_repair_step(record) : REPAIR_NONE;

    if (step == REPAIR_KEEP_FIRST && target->disk.present) {
        if (q_random_below(&world->random, NO_SPACE_ONE_IN) == 0) {
            return false;
        }
        copies_note_kept(world, &target->disk);
    }
    world->task.repairs = step != REPAIR_NONE;
    return true;
}

void
copies_transfer_damage(World *world, Disk *sent)
{
    const Disk *old = &world->task.target->disk;
    bool reads_all = !old->present || old->source != world->owner;

    sent->damaged = world->task.repairs || reads_all ? world->owner->disk.damaged : old->damaged;
    sent->source = world->owner;
    sent->repairs = world->task.repairs;
}

void
copies_end_repair(World *world, Node *target)
{
    if (target->disk.repairs) {
        target->disk.repairs = false;
        *target->verification = '\0';
        world->totals->repairs++;
    }
}
