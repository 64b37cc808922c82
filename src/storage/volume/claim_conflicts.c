#include "storage/volume/claim_conflicts.h"
#include <string.h>
#include "base/sorted.h"

static bool
is_conflict(ClaimView *view, const ClaimHolder *one, const ClaimHolder *other)
{
    const VolumeClaim *a = one->claim, *b = other->claim;

    /* A start has compared the stored claims of its own drives, and a move has two for one. */
    if (a->vmid == b->vmid && a->owners != nullptr && !g_str_equal(a->volume, b->volume)) {
        return false;
    }
    return (a->vmid != b->vmid || !g_str_equal(a->key, b->key))
           && claim_modes_conflict(a->mode, b->mode)
           && claim_view_overlaps(view, a->volume, b->volume)
           && (g_str_equal(one->node, other->node) || claim_view_is_on_all_nodes(view, a)
               || claim_view_is_on_all_nodes(view, b));
}

/* Returns: (transfer full): the last owner of a volume -> GPtrArray of ClaimHolder. That owner is
 * the one of the real path, if there are links. */
static GHashTable *
group_by_owner(ClaimView *view, const GPtrArray *holders)
{
    GHashTable *groups =
        g_hash_table_new_full(g_str_hash, g_str_equal, g_free, (GDestroyNotify)g_ptr_array_unref);

    for (guint i = 0; i < holders->len; i++) {
        const VolumeClaim *claim = ((const ClaimHolder *)holders->pdata[i])->claim;
        g_autofree char *owners = claim->owners != nullptr ? g_strdup(claim->owners)
                                                           : claim_view_owners(view, claim->volume);
        const char *comma = strrchr(owners, ','), *owner = comma != nullptr ? comma + 1 : owners;

        if (!g_hash_table_contains(groups, owner)) {
            g_hash_table_insert(groups, g_strdup(owner), g_ptr_array_new());
        }
        g_ptr_array_add(g_hash_table_lookup(groups, owner), holders->pdata[i]);
    }
    return groups;
}

void
claim_conflicts_find(ClaimView *view, const GPtrArray *holders, ClaimConflictFunc found,
                     gpointer data)
{
    g_autoptr(GHashTable) groups = group_by_owner(view, holders);
    g_autoptr(GPtrArray) owners = q_sorted_keys(groups);

    for (guint n = 0; n < owners->len; n++) {
        const GPtrArray *group = g_hash_table_lookup(groups, owners->pdata[n]);

        for (guint i = 0; i < group->len; i++) {
            for (guint k = i + 1; k < group->len; k++) {
                if (is_conflict(view, group->pdata[i], group->pdata[k])) {
                    found(group->pdata[i], group->pdata[k], data);
                }
            }
        }
    }
}
