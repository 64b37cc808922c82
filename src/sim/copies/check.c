#include "ha/core/model/copies.h"
#include "sim/copies/copies_priv.h"

int
copies_new_write(World *world, int parent)
{
    Account *account = &world->account;

    account->writes[++account->count] = (Write){ parent, world->step };
    return account->count;
}

void
copies_set_latest(World *world, int data)
{
    world->account.latest = world->account.allowed = data;
    world->account.weighed = 0;
}

static int
last_common(const World *world, int a, int b)
{
    while (a != b) {
        int *later = a > b ? &a : &b;

        *later = world->account.writes[*later].parent;
    }
    return a;
}

static bool
contains(const World *world, const Disk *a, const Disk *b)
{
    return last_common(world, a->data, b->data) == b->data;
}

/* The last of the VM's writes that @disk has. */
static int
level(const World *world, const Disk *disk)
{
    return last_common(world, disk->data, world->account.latest);
}

static void
require(World *world, bool holds, const char *invariant)
{
    if (!holds && world->account.violation == NULL) {
        world->account.violation = invariant;
    }
}

void
copies_check_positions(World *world)
{
    for (int i = 0; i < NODES * NODES; i++) {
        const Disk *a = &world->nodes[i / NODES].disk, *b = &world->nodes[i % NODES].disk;

        if (a->data != b->data && a->present && b->present && !a->modified
            && !contains(world, b, a)) {
            require(world, !data_is_contained(world->history, a->position, b->position),
                    "position");
        }
    }
}

void
copies_check_overwrite(World *world, const Disk *old, const Disk *source)
{
    require(world, contains(world, source, old), "kept");
    world->totals->overwritten += old->present;
}

void
copies_check_intact(World *world)
{
    bool exists = false;

    for (const Node *node = world->nodes; node < world->nodes + NODES; node++) {
        exists |= node->disk.present && !node->disk.damaged;
    }
    require(world, exists || !world->account.knows_damage, "intact");
}

/* A copy counts once its node has published it, and while it exists. */
static bool
has_more(const World *world, const Node *node, int than)
{
    return !node->row.disk.modified && level(world, &node->row.disk) > than
           && level(world, &node->disk) > than;
}

/* Exemption: nothing records how far the head has come, except the copies themselves. */
static bool
passes_for_complete(const World *world, const Node *node, const Disk *disk)
{
    return disk->restored
           && (data_is_current(world->history, disk->position) || copies_is_in_sync(world, node));
}

/* Exemption: a mirror that has left sync may or may not have more than a later tick. */
static bool
is_later_tick(const World *world, const Node *node, const Node *mirror)
{
    DataPosition a = data_history_resolve(world->history, node->row.disk.position);
    DataPosition b = data_history_resolve(world->history, mirror->row.disk.position);

    return b.extent == DATA_MIRROR && a.branch == b.branch && a.count == b.count && a.tick > b.tick
           && !copies_is_in_sync(world, mirror);
}

static bool
is_within_max_loss(const World *world, int kept)
{
    const Write *writes = world->account.writes;
    int first_lost = world->account.allowed;

    while (writes[first_lost].parent != kept) {
        first_lost = writes[first_lost].parent;
    }
    return world->max_loss_s == HA_LOSS_UNLIMITED
           || writes[world->account.allowed].step - writes[first_lost].step <= world->max_loss_s;
}

/* Only a case in which nothing else can hold the VM on @node. */
static bool
is_intact_alternative(const World *world, const Node *node)
{
    return world->max_loss_s == HA_LOSS_UNLIMITED && !world->history->shutdown
           && !world->history->replaced && !world->owner->row.replaced && !world->record->in_sync
           && !node->barred && !copies_is_suspect(world, node);
}

void
copies_check_recovery(World *world, const Node *chosen, bool accepted)
{
    Account *account = &world->account;
    int kept = level(world, &chosen->row.disk);
    bool deceives = passes_for_complete(world, chosen, &chosen->row.disk);

    require(world, accepted || !account->knows_replaced || !world->owner->disk.replaced,
            "replaced");
    account->weighed = 0;
    for (int i = 0; i < NODES; i++) {
        const Node *other = &world->nodes[i];

        if (!copies_is_offered(world, other)) {
            continue;
        }
        account->weighed |= 1U << i;
        require(world, !copies_is_suspect(world, chosen) || !is_intact_alternative(world, other),
                "intact-first");
        if (has_more(world, other, kept) && !copies_is_suspect(world, other)
            && !(deceives && copies_is_in_sync(world, chosen))) {
            require(world, other->barred || is_later_tick(world, chosen, other), "newest");
            require(world, accepted || !copies_is_in_sync(world, other), "newest");
        }
    }
    if (kept < account->allowed && !accepted && !deceives) {
        require(world, !account->planned_stop, "planned");
        require(world, is_within_max_loss(world, kept), "max-loss");
    }
    account->allowed = MIN(account->allowed, kept);
    world->totals->lossless += kept == account->latest;
    world->totals->lossy += kept != account->latest;
}

void
copies_check_start(World *world, Requester by)
{
    const Account *account = &world->account;
    int kept = level(world, &world->owner->disk);
    bool allowed = kept >= account->allowed;

    require(world, world->owner->disk.present, "lost-disk");
    if (by == BY_CONSENT) {
        return;
    }
    require(world, !world->owner->disk.replaced, "replaced");
    for (int i = 0; i < NODES; i++) {
        /* Exemption: after a migration, the source has yet to publish its disks as a replica. */
        bool is_unpublished = g_strcmp0(world->history->approved_node, world->owner->name) == 0
                              && !copies_is_offered(world, &world->nodes[i]);
        bool weighed = allowed && ((account->weighed & 1U << i) != 0 || is_unpublished);

        require(world, weighed || !has_more(world, &world->nodes[i], kept), "newest");
    }
    if (!allowed && !passes_for_complete(world, world->owner, &world->owner->disk)) {
        require(world, !account->planned_stop, "planned");
        require(world, by == BY_HAND, "max-loss");
    }
}

void
copies_check_refusal(World *world, Requester by)
{
    const Disk *disk = &world->owner->disk;

    require(world, by == BY_HA || !disk->replaced || disk->is_replica, "replaced");
}

/* A1: the time after the VM's node has lost its power is no reason to wait. */
void
copies_check_hold(World *world, const Node *node, HaHold hold)
{
    int ended = world->account.run_ended;

    if (hold == HA_HOLD_MAX_LOSS && world->max_loss_s > 0 && *world->run_boot != '\0' && ended != 0
        && copies_has_quorum(world)) {
        require(world,
                ended + PRESENCE_MARGIN_S + LAPSE_STEPS - node->row.disk.time > world->max_loss_s,
                "available");
    }
}

bool
copies_have_converged(const World *world)
{
    int usable = 0, behind = 0;

    for (const Node *node = world->nodes; node < world->nodes + NODES; node++) {
        const Disk *disk = &node->disk;

        if (node != world->stays_off) {
            usable += disk->present
                      && (!disk->modified
                          || (disk->replaced && !disk->is_replica && node == world->owner));
            behind += world->account.writes[level(world, disk)].step < world->quiet_since;
        }
    }
    return usable == 0
           || (world->running && behind == 0
               && (world->sync_target == world->stays_off
                   || copies_is_in_sync(world, world->sync_target)));
}
