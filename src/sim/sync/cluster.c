#include "ha/core/model/copies.h"
#include "sim/sync/world.h"

/* The cluster filesystem's updates, which are committed in any order, and HA's recovery. */

bool
model_submit(World *world, Update update)
{
    for (int i = 0; i < UPDATES_MAX; i++) {
        if (world->updates[i].kind == FREE) {
            world->updates[i] = update;
            return true;
        }
    }
    return false;
}

void
model_submit_record(World *world, bool in_sync)
{
    Session *session = &world->session;

    session->awaits_update = model_submit(world, (Update){ .kind = in_sync ? BEGIN : WITHDRAW,
                                                           .session = session->id,
                                                           .start_id = session->start_id,
                                                           .owner = world->owner,
                                                           .version = session->version });
    if (!session->awaits_update && session->stage == MIRRORING) {
        session->must_leave = true; /* the cluster filesystem is overloaded */
        world->promise = AFTER_NOTHING;
    }
}

static void
write_record(World *world, const Update *update)
{
    g_autofree char *start_id = id_text(update->start_id), *session = id_text(update->session);
    g_autofree char *text =
        sync_record_text(&(SyncRecord){ .in_sync = update->kind == BEGIN,
                                        .source = (char *)node_name(update->owner),
                                        .target = (char *)node_name(!update->owner),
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
        if (done) {
            world->promise = AFTER_NOTHING; /* a late effect of the fault that lost its response */
        }
        return;
    }
    if (session->stage == WITHDRAWING) {
        session->stage = done ? RUNNING : NONE;
        session->version = world->version;
    } else if (update->kind == WITHDRAW && done && session->source.phase == SYNC_LEAVING) {
        sync_source_left(&session->source);
    } else if (update->kind == BEGIN && done) {
        sync_source_committed(&session->source);
        session->is_committed = true;
    }
    session->must_leave |= !done;
    session->awaits_update = false;
}

/* The caller gives up on its update, which may still be committed. */
void
model_lose_response(World *world)
{
    Session *session = &world->session;

    if (session->awaits_update) {
        session->awaits_update = false;
        session->must_leave = true;
        world->promise = AFTER_NOTHING;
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
    Image image = model_replica_image(&world->nodes[!world->owner]);
    if ((update->version != 0 || world->max_loss_s == HA_LOSS_ZERO)
        && !model_has_completed(world, &image)) {
        world->violation = "no-loss";
    }
    world->counts->lossless += update->version != 0;
    world->counts->lossy += update->version == 0;
    world->qemu = (Qemu){ 0 };
    world->session = (Session){ 0 };
    world->run_id = 0;
    world->owner = !world->owner;
    world->went_back = true;
}

void
model_commit(World *world)
{
    Update *slot = &world->updates[pick(world, 1 + pick(world, UPDATES_MAX))];
    Update update = *slot;

    slot->kind = FREE;
    if (update.kind == RECOVER) {
        commit_recovery(world, &update);
    } else if (update.kind == MIGRATE) {
        model_commit_migration(world, &update);
    } else if (update.kind != FREE) {
        commit_record(world, &update);
    }
}

void
model_decide_recovery(World *world)
{
    g_autoptr(GHashTable) copies = ha_copies_new();
    const char *target = node_name(!world->owner);
    bool held = false;

    ha_copies_add(copies, target, world->step, NEVER);
    ha_copies_sync(copies, target, model_is_in_sync(world) ? world->version : 0, NULL);
    ha_copies_loss(copies, node_name(world->owner), target, world->step, world->max_loss_s, &held);
    if (!held) {
        model_submit(world, (Update){ .kind = RECOVER,
                                      .owner = world->owner,
                                      .version = ha_copies_sync_version(copies, target) });
    }
}
