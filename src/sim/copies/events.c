#include "sim/copies/copies_priv.h"

/* ------------------------------------------------------------------ nodes */

static void
interrupt(World *world, Node *node)
{
    node->incoming.present = false;
    if (node == world->owner) {
        copies_stop(world);
    } else if (node == world->task.target) {
        copies_abort_task(world);
    }
    world->mirror.flowing &= node != world->mirror.target;
}

static void
cut_power(World *world, Node *node)
{
    interrupt(world, node);
    copies_leave_cluster(world, node);
    node->shutting_down = false;
    node->row = (Row){ 0 };
}

static void
cut_all(World *world)
{
    for (int i = 0; i < NODES; i++) {
        cut_power(world, &world->nodes[i]);
    }
}

/* Of any length from seconds to days. Every other one leaves a node off for good. */
static void
black_out(World *world, Node *node)
{
    cut_all(world);
    world->step += 1 << q_random_below(&world->random, 19);
    world->stays_off = q_random_below(&world->random, 2) == 0 ? node : NULL;
}

static void
boot(World *world, Node *node)
{
    if (!node->online && node != world->stays_off) {
        node->online = true;
        copies_new_id(world, node->boot);
        copies_note_members(world);
    }
}

static void
shut_down(World *world, Node *node)
{
    node->shutting_down = node->online;
    if (node == world->owner && world->running) {
        world->history->shutdown = world->account.planned_stop = true;
        world->version++;
    }
    if (node == world->owner) {
        copies_stop(world);
    }
}

static void
shut_down_all(World *world)
{
    for (int i = 0; i < NODES; i++) {
        shut_down(world, &world->nodes[i]);
    }
}

/* The last runs may or may not have happened by now. */
static void
halt(World *world, Node *node)
{
    if (node->shutting_down) {
        shut_down(world, node);
        cut_power(world, node);
    }
}

/* ------------------------------------------------------------------ disks */

static void
empty_pool(World *world, Node *node)
{
    interrupt(world, node);
    node->disk = (Disk){ 0 };
    world->account.knows_damage = false;
}

/* Exemption: an image between a capture and the store of its count has more than that count. */
static void
take_image(World *world, Node *node)
{
    bool is_source = node == world->owner && world->running;
    bool is_mirrored =
        node == world->mirror.target
        || (is_source && (world->mirror.target != NULL || *world->task.migration != '\0'));

    if (!is_source || !world->task.has_capture) {
        world->image = (Image){ .node = node, .disk = node->disk, .in_last_tick = is_mirrored };
        world->image.disk.restored = true;
    }
}

/* Exemption: such an image is restored only after the mirror has published a later tick. */
static void
publish(World *world, Node *node)
{
    copies_publish(world, node);
    DataPosition row = node->row.disk.position, imaged = world->image.disk.position;
    if (row.extent == DATA_MIRROR && row.branch == imaged.branch && row.count == imaged.count
        && row.tick > imaged.tick) {
        world->image.in_last_tick = false;
    }
}

static void
restore_image(World *world)
{
    const Image *image = &world->image;

    if (image->node != NULL && !image->in_last_tick) {
        cut_power(world, image->node);
        image->node->disk = image->disk;
        world->account.knows_damage = false;
        world->totals->restores++;
    }
}

/* Exemption: only disks that nothing of ours may be writing to can show an edit. */
static void
edit_with_tool(World *world, Node *node)
{
    Disk *disk = &node->disk;
    bool is_open = !disk->is_replica
                   && data_history_resolve(world->history, disk->position).extent == DATA_WRITER;
    bool in_use = node->incoming.present || node == world->task.target
                  || node == world->mirror.target
                  || (node == world->owner && world->task.next != NULL);

    if (disk->present && !is_open && !in_use) {
        disk->data = copies_new_write(world, disk->data);
        disk->modified = true;
    }
}

/* The new file has no position, and nothing is known about its content. */
static void
convert_image(World *world)
{
    Disk *disk = &world->owner->disk;

    if (disk->present && !disk->is_replica && !world->running && world->task.next == NULL) {
        *disk = (Disk){
            .present = true, .modified = true, .replaced = true, .data = copies_new_write(world, 0)
        };
    }
}

static void
move_disk(World *world)
{
    world->has_unused = true;
}

/* After the unused disk was deleted. The replicas still list it. */
static void
remove_storage(World *world)
{
    world->has_unused = false;
    for (Node *node = world->nodes; node < world->nodes + NODES; node++) {
        node->disk.unused = node->disk.unused != UNUSED_NONE ? UNUSED_REMOVED : UNUSED_NONE;
    }
}

/* ------------------------------------------------------------------ HA and the administrator */

static void
start_by_ha(World *world)
{
    if (world->wanted) {
        copies_start(world, BY_HA);
    }
}

static void
start_by_hand(World *world)
{
    copies_start(world, BY_HAND);
}

static void
request_stop(World *world)
{
    world->wanted = false;
    if (world->running) {
        *world->run_boot = '\0';
    }
    copies_stop(world);
}

static void
request_start(World *world)
{
    world->wanted = true;
}

static void
recover(World *world)
{
    copies_recover(world, false);
}

static void
accept_loss(World *world)
{
    copies_recover(world, true);
}

static void
move_config(World *world, Node *node)
{
    if (!world->running && world->task.next == NULL) {
        copies_move(world, node);
    }
}

static void
begin_maintenance(World *world, Node *node)
{
    node->maintenance = true;
}

static void
bar(World *world, Node *node)
{
    node->barred = true;
}

static void
remove_job(World *world, Node *node)
{
    node->has_job = false;
    if (node == world->sync_target) {
        copies_leave_sync(world);
    }
}

static void
reset_settings(World *world, Node *node)
{
    node->maintenance = node->barred = false;
    node->has_job = true;
}

/* ------------------------------------------------------------------ the draw */

typedef struct {
    const char *name;
    int weight;
    void (*run)(World *world);
    void (*run_on)(World *world, Node *node);
} Event;

/* clang-format off */
static const Event routine[] = {
    { "task",           550, copies_advance_task },
    { "write",          100, copies_write },
    { "publish",        150, .run_on = publish },
    { "finish-run",     150, .run_on = copies_finish_run },
    { "run",             40, .run_on = copies_run },
    { "session",         80, copies_advance_session },
    { "ha-start",        70, start_by_ha },
    { "recover",         30, recover },
    { "boot",            50, .run_on = boot },
    { "halt",            40, .run_on = halt },
    { "remove-orphan",   10, .run_on = copies_remove_orphan },
    { "request-start",   10, request_start },
    { "reset-settings",  15, .run_on = reset_settings },
    { "remedy",           6, copies_run_remedy },
};

static const Event faults[] = {
    { "power-cut",       10, .run_on = cut_power },
    { "power-cut-all",    1, cut_all },
    { "shutdown",         6, .run_on = shut_down },
    { "shutdown-all",     2, shut_down_all },
    { "kill",             6, .run_on = interrupt },
    { "fail-task",       20, copies_abort_task },
    { "leave-sync",       5, copies_leave_sync },
    { "empty-pool",       2, .run_on = empty_pool },
    { "take-image",      12, .run_on = take_image },
    { "restore-image",    8, restore_image },
    { "tool-edit",        3, .run_on = edit_with_tool },
    { "request-stop",     4, request_stop },
    { "start-by-hand",   20, start_by_hand },
    { "offline-task",     5, copies_change_stopped_vm },
    { "accept-copy",      3, copies_accept_copy },
    { "move-config",     15, .run_on = move_config },
    { "migrate",         15, .run_on = copies_migrate },
    { "maintenance",      6, .run_on = begin_maintenance },
    { "strict-rule",      4, .run_on = bar },
    { "remove-job",       3, .run_on = remove_job },
    { "damage",           8, .run_on = copies_damage },
    { "verify",          40, .run_on = copies_verify },
    { "accept-loss",      2, accept_loss },
    { "blackout",         2, .run_on = black_out },
    { "convert-image",    3, convert_image },
    { "move-disk",        3, move_disk },
    { "remove-storage",   2, remove_storage },
};
/* clang-format on */

enum { WEIGHTS_MAX = 1513 }; /* at least the sum of both tables */

static const Event *
find_event(const Event *events, size_t count, int *dice)
{
    for (size_t i = 0; i < count; i++) {
        *dice -= events[i].weight;
        if (*dice < 0) {
            return &events[i];
        }
    }
    return NULL;
}

const char *
copies_next_event(World *world, uint64_t enabled_faults)
{
    int dice = (int)q_random_below(&world->random, WEIGHTS_MAX);
    const Event *event = find_event(routine, G_N_ELEMENTS(routine), &dice);

    if (event == NULL) {
        event = find_event(faults, G_N_ELEMENTS(faults), &dice);
        if (event == NULL || (enabled_faults >> (event - faults) & 1) == 0) {
            return "idle";
        }
    }
    if (event->run != NULL) {
        event->run(world);
    } else {
        event->run_on(world, &world->nodes[q_random_below(&world->random, NODES)]);
    }
    return event->name;
}
