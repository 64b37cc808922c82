#include <string.h>
#include "sim/sync/world.h"

/* The receiver, which writes the replica in place, and the disks below it. */

Image
model_replica_image(const Node *node)
{
    Image image = node->disk;

    for (int i = 0; i < BLOCKS; i++) {
        image.block[i] = node->is_saved[i] ? node->undo.block[i] : image.block[i];
    }
    return image;
}

void
model_undo(Node *node)
{
    for (int i = 0; i < BLOCKS; i++) {
        if (node->is_saved[i]) {
            node->disk.block[i] = node->cache.block[i] = node->undo.block[i];
            node->is_saved[i] = false;
        }
    }
}

static void
save_block(Node *node, int block)
{
    if (node->is_replica && !node->is_saved[block]) { /* Y6 */
        node->undo.block[block] = node->cache.block[block];
        node->is_saved[block] = true;
    }
}

void
model_end_receiver(World *world)
{
    g_queue_clear_full(&world->receiver.stream, g_free);
    world->receiver = (Receiver){ 0 };
}

void
model_begin_receiver(World *world)
{
    Node *node = &world->nodes[!world->owner];

    model_undo(node);
    for (int i = 0; world->undo_is_snapshot && i < BLOCKS; i++) {
        save_block(node, i);
    }
    world->receiver = (Receiver){ .session = world->session.id, .node = !world->owner };
}

/* Undoes an interrupted resynchronization. */
void
model_clean_up(World *world)
{
    if (world->receiver.session == 0) {
        model_undo(&world->nodes[!world->owner]);
    }
}

static void
finish(Receiver *receiver, Node *node, const Message *message)
{
    *node = (Node){ .disk = node->cache, /* flushed before the undo is dropped */
                    .cache = node->cache,
                    .is_replica = true,
                    .session = receiver->session,
                    .generation = message->generation,
                    .time = message->time };
    receiver->is_finished = true;
}

void
model_receive(World *world)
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
    receiver->applied = MAX(receiver->applied, message->number);
    switch (message->kind) {
    case DATA:
        if (!receiver->is_finished) {
            save_block(node, message->block);
        }
        node->cache.block[message->block] = message->write;
        break;
    case FINISH:
        finish(receiver, node, message);
        break;
    case MARK:
        node->disk = node->cache;
        node->generation = message->generation;
        node->time = message->time;
        break;
    case SNAPSHOT:
        if (memcmp(&node->cache, &message->snapshot, sizeof(Image)) != 0) {
            world->violation = "snapshot";
        }
        break;
    }
}

void
model_flush(World *world)
{
    Receiver *receiver = &world->receiver;

    if (receiver->session != 0 && receiver->is_finished) {
        world->nodes[receiver->node].disk = world->nodes[receiver->node].cache; /* Y5 */
        receiver->flushed = receiver->applied;
    }
}

void
model_write_back(World *world)
{
    Node *node = &world->nodes[pick(world, 2)];
    int block = pick(world, BLOCKS);

    node->disk.block[block] = node->cache.block[block];
}
