#include "sim/sync/world.h"

bool
model_is_in_sync(const World *world)
{
    const Node *replica = &world->nodes[!world->owner];
    g_autofree char *run = id_text(world->run_id), *session = id_text(replica->session);

    return replica->is_replica
           && sync_record_holds(world->record, &(SyncFacts){ .owner = node_name(world->owner),
                                                             .start_id = run,
                                                             .node = node_name(!world->owner),
                                                             .session = session });
}

bool
model_has_completed(const World *world, const Image *image)
{
    for (int i = 0; i < BLOCKS; i++) {
        if (image->block[i] != world->completed.block[i]
            && image->block[i] != world->issued.block[i]) {
            return false;
        }
    }
    return true;
}

void
model_check_state(World *world, const Image *image, int time)
{
    int from = 0, until = NEVER;

    for (int i = 0; i < BLOCKS; i++) {
        const Write *write = &g_array_index(world->writes, Write, image->block[i]);

        from = MAX(from, write->issued);
        until = MIN(until, write->replaced);
    }
    if (from > until) {
        world->violation = "consistent";
    } else if (time > until) {
        world->violation = "age";
    }
}

void
model_check(World *world)
{
    const Node *replica = &world->nodes[!world->owner];
    Image image = model_replica_image(replica);
    bool in_sync = model_is_in_sync(world);

    world->counts->in_sync_steps += in_sync;
    if (in_sync && !model_has_completed(world, &image)) {
        world->violation = "in-sync";
    }
    if (replica->is_replica) {
        model_check_state(world, &image, replica->time);
    }
}
