#include "needs/apart.h"
#include "needs/needs_priv.h"

static char *
resource_of(const char *id, const char *node)
{
    return g_strdup_printf("medium %s %s", id, node);
}

void
guest_node_set_apart(GuestNode *node, const char *id, const char *other)
{
    g_autofree char *resource = resource_of(id, other);
    g_autofree char *why =
        g_strdup_printf("storage '%s' is marked as shared, but nodes '%s' and '%s' each have their "
                        "own: mount the same share on both, or run 'pvesm set %s --shared 0'",
                        id, other, node->name, id);

    guest_node_lose_resource(node, resource, why);
}

void
guest_needs_check_apart(GPtrArray *obstacles, const GuestNeeds *needs, const GuestNode *node,
                        const char *home)
{
    for (guint i = 0; node->facts.missing != nullptr && i < needs->next->all->len; i++) {
        const Need *need = needs->next->all->pdata[i];

        if (need->kind != NEED_DISK || need->storage == nullptr || home == nullptr) {
            continue;
        }
        const GuestNodeStorage *storage = g_hash_table_lookup(node->storages, need->storage);
        g_autofree char *resource = resource_of(need->storage, home);
        const char *why = guest_node_lacks(node, resource);
        if (why != nullptr && storage != nullptr && storage->shared) {
            obstacles_add(obstacles, GUEST_OBSTACLE_OTHER, need->key, "%s: %s", need->key, why);
        }
    }
}
