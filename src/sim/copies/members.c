#include "sim/copies/copies_priv.h"

/* Quorum, and each node's record of the boots that it has seen (base/presence.h). */

bool
copies_has_quorum(const World *world)
{
    int online = 0;

    for (const Node *node = world->nodes; node < world->nodes + NODES; node++) {
        online += node->online;
    }
    return 2 * online > NODES;
}

/* A guarded VM is suspended within the lease's time. */
bool
copies_may_write(const World *world)
{
    return copies_has_quorum(world) || world->step < world->quorum_until + LAPSE_STEPS;
}

static void
note(const World *world, Node *node, int step)
{
    const char *boots[NODES + 1] = { NULL };
    int count = 0;

    for (const Node *member = world->nodes; member < world->nodes + NODES; member++) {
        if (member->online) {
            boots[count++] = member->boot;
        }
    }
    presence_note(node->presence, boots, step, step - node->noted);
    node->noted = step;
}

void
copies_note_members(World *world)
{
    for (Node *node = world->nodes; node < world->nodes + NODES; node++) {
        if (node->online) {
            note(world, node, world->step);
        }
    }
}

/* Its record on disk is a few seconds old. */
void
copies_leave_cluster(World *world, Node *node)
{
    if (!node->online) {
        return;
    }
    int saved = world->step - (int)q_random_below(&world->random, PRESENCE_SAVE_S + 1);
    note(world, node, MAX(saved, node->noted));
    presence_resume(node->presence);
    if (copies_has_quorum(world)) {
        world->quorum_until = world->step;
    }
    if (g_str_equal(node->boot, world->run_boot)) {
        world->account.run_ended = world->step;
    }
    node->online = false;
    copies_note_members(world);
}

GPtrArray *
copies_presence_reports(const World *world)
{
    GPtrArray *reports = g_ptr_array_new();

    for (int i = 0; copies_has_quorum(world) && i < NODES; i++) {
        if (world->nodes[i].online) {
            g_ptr_array_add(reports, world->nodes[i].presence);
        }
    }
    return reports;
}
