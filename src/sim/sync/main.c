#include <inttypes.h>
#include <stdio.h>
#include "ha/core/model/copies.h"
#include "sim/sync.h"
#include "sim/sync/world.h"
#include "sim/seeds.h"
#include "sim/usage.h"

/* The faults, the table of events, and the command. */

enum { CALM_FACTOR = 10, SLOW_RELAY_DELAY = 20 };

static void
clear_run_record(World *world)
{
    world->run_id = world->qemu.id;
}

static void
request_leave(World *world)
{
    world->session.must_leave = true;
    world->promise = AFTER_NOTHING;
}

/* QEMU sends the waiting writes again when it has reconnected. */
static void
kill_session(World *world)
{
    world->session = (Session){ 0 };
    world->promise = AFTER_NOTHING;
    for (int i = 0; i < BLOCKS; i++) {
        Request *request = &world->qemu.requests[i];
        request->progress = MIN(request->progress, WRITTEN);
    }
}

static void
kill_receiver(World *world)
{
    model_end_receiver(world);
    world->promise = AFTER_NOTHING;
}

static void
cut_power(World *world)
{
    int node = pick(world, 2);

    world->nodes[node].cache = world->nodes[node].disk;
    if (world->receiver.node == node) {
        kill_receiver(world);
    }
    if (node == world->owner) {
        model_exit_vm(world);
        kill_session(world);
        world->went_back = true;
    }
}

/* clang-format off */
static const struct {
    const char *name;
    void (*run)(World *world);
    int weight;
    bool is_fault;
} events[] = {
    { "write",         model_advance_write,      900 },
    { "receive",       model_receive,            450 },
    { "flush",         model_flush,              150 },
    { "write-back",    model_write_back,         100 },
    { "acknowledge",   model_acknowledge,        150 },
    { "copy",          model_advance_copy,       300 },
    { "clean-up",      model_clean_up,            10 },
    { "session",       model_advance_session,    200 },
    { "checkpoint",    model_advance_checkpoint, 100 },
    { "commit",        model_commit,             400 },
    { "start",         model_start_vm,            30 },
    { "clear-record",  clear_run_record,          50 },
    { "offline-task",  model_change_stopped_vm,   10 },
    { "exit",          model_exit_vm,              3 },
    { "snapshot",      model_begin_snapshot,       4 },
    { "migration",     model_begin_migration,      8 },
    { "operation",     model_advance_operation,  100 },
    { "abort",         model_abort_migration,      4 },
    { "leave",         request_leave,              4, true },
    { "lose-response", model_lose_response,       20, true },
    { "kill-session",  kill_session,               3, true },
    { "kill-receiver", kill_receiver,              3, true },
    { "power-cut",     cut_power,                  3, true },
    { "recover",       model_decide_recovery,      4, true },
};
/* clang-format on */

static void
run_history(World *world, uint64_t seed, bool trace)
{
    int total = 0;
    bool is_calm = seed % 3 == 0; /* few faults, so that operations find the replica in sync */

    q_random_seed(&world->random, seed);
    world->writes = g_array_new(FALSE, FALSE, sizeof(Write));
    world->record = sync_record_parse(NULL);
    world->max_loss_s = seed % 2 == 0 ? HA_LOSS_ZERO : HA_LOSS_UNLIMITED;
    world->undo_is_snapshot = seed / 2 % 2 == 0;
    world->relay_delay = pick(world, 2) == 0 ? 1 : SLOW_RELAY_DELAY;
    model_start_vm(world);
    for (size_t i = 0; i < G_N_ELEMENTS(events); i++) {
        total += events[i].weight;
    }
    for (world->step = 1; world->step <= STEPS && world->violation == NULL; world->step++) {
        size_t n = 0;

        for (int dice = pick(world, total); dice >= events[n].weight; n++) {
            dice -= events[n].weight;
        }
        if (is_calm && events[n].is_fault && pick(world, CALM_FACTOR) != 0) {
            continue;
        }
        events[n].run(world);
        model_check(world);
        if (trace) {
            printf("%d %s: owner %s, QEMU %d, session %d stage %d phase %d, in sync %d\n",
                   world->step, events[n].name, node_name(world->owner), world->qemu.id,
                   world->session.id, world->session.stage, world->session.source.phase,
                   model_is_in_sync(world));
        }
    }
    model_end_receiver(world);
    g_array_unref(world->writes);
    sync_record_free(world->record);
}

int
sim_sync_main(int argc, char **argv)
{
    SimSeeds seeds;
    int64_t violations = 0;
    Counts counts = { 0 };

    if (!sim_seeds_parse(argc, argv, &seeds)) {
        return SIM_WRONG_USAGE;
    }
    for (int64_t seed = seeds.first; seed < seeds.first + seeds.count; seed++) {
        World world = { .counts = &counts };

        run_history(&world, (uint64_t)seed, seeds.trace);
        if (world.violation != NULL) {
            printf("seed %" PRId64 ": invariant %s\n", seed, world.violation);
            violations++;
        }
    }
    printf("%" PRId64 " histories, %" PRId64 " violations, in sync for %" PRId64
           " %% of the steps, %" PRId64 " recoveries without loss, %" PRId64 " others\n",
           (int64_t)seeds.count, violations, counts.in_sync_steps * 100 / (seeds.count * STEPS),
           counts.lossless, counts.lossy);
    printf("protected writes: %" PRId64 " after a start, %" PRId64 " after a snapshot, %" PRId64
           " after a migration\n",
           counts.protected_writes[AFTER_START], counts.protected_writes[AFTER_SNAPSHOT],
           counts.protected_writes[AFTER_MIGRATION]);
    return violations > 0;
}
