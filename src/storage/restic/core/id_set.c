#include "storage/restic/core/id_set.h"

enum { PREFETCH_AHEAD = 8 };

/* Open addressing. A slot is 0, or one more than a position in @ids. */
struct ResticIdSet {
    const ResticId *ids;
    uint32_t *slots;
    size_t size;
};

static uint32_t *
first_slot(const ResticIdSet *set, const ResticId *id)
{
    return &set->slots[(uint64_t)restic_id_hash(id) * set->size >> 32];
}

/* Returns: the slot of @id, or the free one where it belongs */
static uint32_t *
find_slot(const ResticIdSet *set, const ResticId *id)
{
    uint32_t *slot = first_slot(set, id);

    while (*slot != 0 && !restic_id_equal(&set->ids[*slot - 1], id)) {
        slot = slot + 1 < set->slots + set->size ? slot + 1 : set->slots;
    }
    return slot;
}

ResticIdSet *
restic_id_set_new(const ResticId *ids, size_t count)
{
    ResticIdSet *set = g_new(ResticIdSet, 1);

    g_assert(count < INT32_MAX);
    *set = (ResticIdSet){ ids, g_new0(uint32_t, 2 * count + 1), 2 * count + 1 };
    for (size_t i = 0; i < count; i++) {
        __builtin_prefetch(first_slot(set, &ids[MIN(i + PREFETCH_AHEAD, count - 1)]));
        *find_slot(set, &ids[i]) = (uint32_t)i + 1;
    }
    return set;
}

void
restic_id_set_free(ResticIdSet *set)
{
    g_free(set->slots);
    g_free(set);
}

bool
restic_id_set_has(const ResticIdSet *set, const ResticId *id)
{
    return *find_slot(set, id) != 0;
}

const ResticId *
restic_id_set_list(const ResticIdSet *set)
{
    return set->ids;
}
