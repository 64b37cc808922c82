#include "ha/core/disks.h"
#include "sim/copies/copies_priv.h"

G_DEFINE_AUTOPTR_CLEANUP_FUNC(HaConfig, ha_config_free)

void
copies_publish(World *world, Node *node)
{
    bool is_owner = node == world->owner;

    if (!node->online) {
        return;
    }
    bool has_fault = is_owner && !world->running && copies_judge(world) != OWN_USABLE;
    node->disk.is_replica |= !is_owner;
    node->row =
        (Row){ .disk = node->disk.modified && node->disk.is_replica ? (Disk){ 0 } : node->disk,
               .fault_version = has_fault ? world->version : 0 };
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
            g_strv_builder_add(publishers, node->name);
        }
    }
    config->disks.publishers = g_strv_builder_end(publishers);
    ha_disks_apply(config, world->history, world->version, has_fault ? "not usable" : NULL);
    return config;
}

static bool
must_wait(World *world, const HaDisksQuery *query, const char *node)
{
    world->waits_since = world->waits_since != 0 ? world->waits_since : world->step;
    return ha_disks_hold(query, node, NULL) != HA_HOLD_NONE
           || (ha_disks_awaited(query, node) != NULL
               && world->step < world->waits_since + HA_COPY_WAIT_S);
}

/* Proof of death is not this model's subject: a node is offline only while it has no power. */
void
copies_recover(World *world, bool accepted)
{
    bool has_fault = world->owner->row.fault_version == world->version && !world->running
                     && world->task.next == NULL;

    if (world->owner->online && !has_fault) {
        world->waits_since = 0;
        return;
    }
    g_autoptr(HaConfig) config = read_config(world, has_fault);
    HaDisksQuery query = { .config = config,
                           .home = ha_disks_home(config, config->node),
                           .now_s = world->step,
                           .accepted = accepted,
                           .access = node_access,
                           .data = world };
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
