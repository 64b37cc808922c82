#include <inttypes.h>
#include <stdio.h>
#include "ha/core/model/copies.h"
#include "sim/copies/copies.h"
#include "sim/copies/copies_priv.h"
#include "sim/seeds.h"
#include "sim/usage.h"

enum { POSITION_CHECK_STEPS = 4 }; /* that check costs more than an event */

static void
describe_disk(GString *text, const World *world, const Disk *disk)
{
    g_autofree char *position =
        data_position_text(data_history_resolve(world->history, disk->position));

    g_string_append(text, disk->damaged ? "damaged " : "");
    g_string_append_printf(text, "%s=%d%s%s", position, disk->data,
                           disk->replaced   ? " replaced"
                           : disk->modified ? " edited"
                                            : "",
                           disk->restored ? " image" : "");
}

/* For each node: POSITION=LAST_WRITE of its disks, and in brackets of its published row. */
static char *
describe(const World *world)
{
    GString *text = g_string_new(NULL);

    g_string_printf(text, "%s on %s, head %" PRId64 "=%d%s%s", world->running ? "runs" : "stopped",
                    world->owner->name, data_history_head(world->history), world->account.latest,
                    world->record->in_sync ? ", in sync" : "",
                    world->history->shutdown ? ", shutdown" : "");
    if (world->history->approved_node != NULL) {
        g_string_append_printf(text, ", approved %s", world->history->approved_node);
    }
    for (const Node *node = world->nodes; node < world->nodes + NODES; node++) {
        g_string_append_printf(text, " | %s%s%s ", node->name, node->online ? "" : " off",
                               node->barred ? " barred" : "");
        g_string_append(text, copies_is_suspect(world, node) ? "suspect " : "");
        describe_disk(text, world, &node->disk);
        g_string_append(text, " [");
        describe_disk(text, world, &node->row.disk);
        g_string_append(text, "]");
    }
    return g_string_free(text, FALSE);
}

static void
trace_change(const World *world, const char *event, char **last)
{
    char *state = describe(world);

    if (g_strcmp0(state, *last) != 0 || world->account.violation != NULL) {
        printf("%d %s: %s\n", world->step, event, state);
    }
    g_free(*last);
    *last = state;
}

static void
set_up(World *world, uint64_t seed)
{
    static const char *const names[NODES] = { "a", "b", "c" };
    static const int64_t limits_s[] = { HA_LOSS_ZERO, 150, HA_LOSS_UNLIMITED };

    q_random_seed(&world->random, seed);
    for (int i = 0; i < NODES; i++) {
        world->nodes[i] = (Node){ .name = names[i], .online = true, .has_job = true };
        world->nodes[i].presence = presence_new("", 1);
        copies_new_id(world, world->nodes[i].boot);
    }
    copies_note_members(world);
    world->owner = &world->nodes[0];
    world->owner->disk = (Disk){ .present = true, .data = copies_new_write(world, 0) };
    world->sync_target = &world->nodes[1];
    world->history = data_history_parse(NULL);
    world->record = sync_record_parse(NULL);
    world->max_loss_s = limits_s[seed % G_N_ELEMENTS(limits_s)];
    world->wanted = true;
    copies_start(world, BY_HA);
    while (world->task.next != NULL) {
        copies_advance_task(world);
    }
}

/* Each history has about three quarters of the kinds of fault. Returns: (nullable): the violation
 */
static const char *
run_history(uint64_t seed, bool trace, Totals *totals)
{
    World world = { .step = 1, .totals = totals };
    g_autofree char *traced = NULL;

    set_up(&world, seed);
    uint64_t faults = q_random_below(&world.random, G_MAXUINT32);
    faults |= q_random_below(&world.random, G_MAXUINT32);
    for (int turn = 1; world.account.violation == NULL; turn++) {
        world.step++;
        world.quiet_since = turn == FAULT_STEPS + 1 ? world.step : world.quiet_since;
        if (turn > FAULT_STEPS && copies_have_converged(&world)) {
            break;
        }
        const char *event = copies_next_event(&world, turn <= FAULT_STEPS ? faults : 0);
        if (turn % POSITION_CHECK_STEPS == 0) {
            copies_check_positions(&world);
        }
        if (turn == FAULT_STEPS + QUIET_STEPS) {
            world.account.violation = "progress";
        }
        if (trace) {
            trace_change(&world, event, &traced);
        }
    }
    for (int i = 0; i < NODES; i++) {
        presence_free(world.nodes[i].presence);
    }
    data_history_free(world.history);
    sync_record_free(world.record);
    return world.account.violation;
}

int
sim_copies_main(int argc, char **argv)
{
    SimSeeds seeds;
    int64_t violations = 0;
    Totals totals = { 0 };

    if (!sim_seeds_parse(argc, argv, &seeds)) {
        return SIM_WRONG_USAGE;
    }
    for (int64_t seed = seeds.first; seed < seeds.first + seeds.count; seed++) {
        const char *violation = run_history((uint64_t)seed, seeds.trace, &totals);

        if (violation != NULL) {
            printf("seed %" PRId64 ": invariant %s\n", seed, violation);
            violations++;
        }
    }
    printf("%" PRId64 " histories, %" PRId64 " violations, %" PRId64 " starts, %" PRId64
           " recoveries without loss, %" PRId64 " others, %" PRId64 " migrations, %" PRId64
           " restored images, %" PRId64 " copies overwritten, %" PRId64 " set aside, %" PRId64
           " commands, %" PRId64 " repairs\n",
           (int64_t)seeds.count, violations, totals.starts, totals.lossless, totals.lossy,
           totals.migrations, totals.restores, totals.overwritten, totals.set_aside,
           totals.commands, totals.repairs);
    return violations > 0;
}
