#include "ha/core/insight/waits.h"
#include "sim/copies/copies_priv.h"

G_DEFINE_AUTOPTR_CLEANUP_FUNC(HaConfig, ha_config_free)

void
copies_publish(World *world, Node *node)
{
    bool is_owner = node == world->owner;

    if (!node->online) {
        return;
    }
    OwnVerdict verdict = is_owner && !world->running ? copies_judge(world) : OWN_USABLE;
    if (is_owner && world->task.next == NULL && g_strcmp0(world->history->owner, node->name) == 0) {
        world->version += world->history->replaced != (verdict == OWN_REPLACED);
        world->history->replaced = verdict == OWN_REPLACED;
        world->account.knows_replaced = node->disk.replaced && !node->disk.is_replica;
    }
    node->disk.is_replica |= !is_owner;
    bool is_copy = !(node->disk.modified && node->disk.is_replica) && !node->disk.replaced
                   && copies_is_sound(&node->disk);
    node->row = (Row){ .disk = is_copy ? node->disk : (Disk){ 0 },
                       .fault_version = verdict != OWN_USABLE ? world->version : 0,
                       .replaced = verdict == OWN_REPLACED };
}

/* Whether HA sees the copy on @node. */
bool
copies_is_offered(const World *world, const Node *node)
{
    return node->row.disk.present && (node->row.disk.is_replica || node->row.fault_version != 0);
}

bool
copies_is_in_sync(const World *world, const Node *node)
{
    return sync_record_holds(world->record,
                             &(SyncFacts){ .owner = world->owner->name,
                                           .start_id = world->running ? world->start_id : NULL,
                                           .node = node->name,
                                           .session = node->row.disk.session });
}

static HaAccess
node_access(const char *name, gconstpointer world)
{
    const Node *node = &((const World *)world)->nodes[*name - 'a'];

    return !node->online       ? HA_ACCESS_OFFLINE
           : node->barred      ? HA_ACCESS_BLOCKED
           : node->maintenance ? HA_ACCESS_AVOIDED
                               : HA_ACCESS_READY;
}

static void
find_last_write(const World *world, HaConfig *config)
{
    g_autoptr(GPtrArray) reports = copies_presence_reports(world);
    HaRun run = { .boot = (char *)world->run_boot, .guard = { 1, 1 } };
    HaNode home = { .online = world->owner->online, .boot = world->owner->boot };

    config->run = *world->run_boot != '\0' ? &run : NULL;
    ha_disks_find_last_write(config, world->history, &home, reports);
    config->run = NULL;
}

static HaConfig *
read_config(const World *world, bool has_fault)
{
    HaConfig *config = g_new0(HaConfig, 1);
    g_autoptr(GStrvBuilder) publishers = g_strv_builder_new();

    config->node = g_strdup(world->owner->name);
    config->max_loss_s = world->max_loss_s;
    config->copies = ha_copies_new();
    for (const Node *node = world->nodes; node < world->nodes + NODES; node++) {
        if (copies_is_offered(world, node)) {
            ha_copies_add(config->copies, node->name, node->row.disk.time, FAULT_STEPS);
            ha_copies_place(config->copies, node->name, node->row.disk.position);
            ha_copies_sync(config->copies, node->name, copies_is_in_sync(world, node), NULL);
            ((HaCopy *)g_hash_table_lookup(config->copies, node->name))->damaged =
                copies_is_suspect(world, node);
            g_strv_builder_add(publishers, node->name);
        }
    }
    config->disks.publishers = g_strv_builder_end(publishers);
    config->disks.replaced = has_fault && world->owner->row.replaced;
    ha_disks_apply(config, world->history, world->version, has_fault ? "not usable" : NULL);
    find_last_write(world, config);
    return config;
}

static bool
must_wait(World *world, const HaDisksQuery *query, const char *node)
{
    world->waits_since = world->waits_since != 0 ? world->waits_since : world->step;
    HaHold hold = ha_disks_hold(query, node, NULL);
    copies_check_hold(world, &world->nodes[*node - 'a'], hold);
    return hold != HA_HOLD_NONE
           || (ha_disks_awaited(query, node) != NULL
               && world->step < world->waits_since + HA_COPY_WAIT_S);
}

static bool
owner_has_fault(const World *world)
{
    return world->owner->row.fault_version == world->version && !world->running
           && world->task.next == NULL;
}

static HaDisksQuery
query_of(World *world, const HaConfig *config, bool accepted)
{
    return (HaDisksQuery){ .config = config,
                           .home = ha_disks_home(config, config->node),
                           .now_s = world->step,
                           .lapse_s = LAPSE_STEPS,
                           .accepted = accepted,
                           .access = node_access,
                           .data = world };
}

/* Proof of death is not this model's subject: a node is offline only while it has no power. */
void
copies_recover(World *world, bool accepted)
{
    bool has_fault = owner_has_fault(world);

    if (world->owner->online && !has_fault) {
        world->waits_since = 0;
        return;
    }
    g_autoptr(HaConfig) config = read_config(world, has_fault);
    HaDisksQuery query = query_of(world, config, accepted);
    const char *name = ha_disks_choose(&query);
    if (name == NULL || must_wait(world, &query, name)) {
        return;
    }
    Node *chosen = &world->nodes[*name - 'a'];
    HaChange change = { .kind = HA_CHANGE_RECOVER, .to = (char *)name };

    copies_check_recovery(world, chosen, accepted);
    ha_disks_approval(config, &change);
    ha_disks_record(world->history, &change);
    g_strfreev(change.considered);
    world->version++;
    copies_move(world, chosen);
}

/* Returns: HA_WAIT_REASONS if HA waits for no command */
static HaWaitReason
find_wait(World *world)
{
    bool has_fault = owner_has_fault(world);

    if (world->owner->online && !has_fault) {
        return HA_WAIT_REASONS;
    }
    g_autoptr(HaConfig) config = read_config(world, has_fault);
    HaDisksQuery query = query_of(world, config, false);
    const char *name = ha_disks_choose(&query);
    if (has_fault && config->disks.replaced) {
        return HA_WAIT_REPLACED_DISKS;
    }
    return name != NULL && ha_disks_hold(&query, name, NULL) != HA_HOLD_NONE ? HA_WAIT_CONSENT
                                                                             : HA_WAIT_REASONS;
}

void
copies_run_remedy(World *world)
{
    HaWaitReason reason = find_wait(world);
    const char *command = reason != HA_WAIT_REASONS ? ha_wait_row(reason)->command : NULL;

    world->totals->commands += command != NULL;
    if (g_strcmp0(command, "pvesr accept-copy {vmid}") == 0) {
        copies_accept_copy(world);
    } else if (g_strcmp0(command, "ha-manager accept-loss vm:{vmid}") == 0) {
        copies_recover(world, true);
    }
}
