#include "storage/core/zfs_hole_search.h"

ZfsHoleSearch
zfs_hole_search_new(const ChangeSet *changes)
{
    ZfsHoleSearch search = { q_ranges_new(), change_set_new() };

    for (guint i = 0; i < changes->holes->len; i++) {
        const QRange *hole = &g_array_index(changes->holes, QRange, i);

        if (hole->end - hole->start >= ZFS_HOLE_MIN_BYTES) {
            q_ranges_add(search.wanted, hole->start, hole->end);
        }
    }
    return search;
}

void
zfs_hole_search_clear(ZfsHoleSearch *search)
{
    g_clear_pointer(&search->wanted, g_array_unref);
    change_set_clear(&search->base);
}

/* Records come in the order of their offsets, except that the hole at the end comes first. */
static bool
find_unknown(const ZfsHoleSearch *search, uint64_t *offset)
{
    const QRange *next = q_ranges_next(search->wanted, search->parser.written_end);
    const QRange *tail = q_ranges_next(search->base.holes, G_MAXUINT64 - 1);

    if (next == NULL || search->parser.has_ended) {
        return false;
    }
    *offset = MAX(next->start, search->parser.written_end);
    return tail == NULL || *offset < tail->start;
}

bool
zfs_hole_search_next(ZfsHoleSearch *search, uint64_t *offset)
{
    if (!find_unknown(search, offset)) {
        return false;
    }
    search->parser =
        (ZfsSendParser){ .changes = &search->base, .is_full = true, .written_end = *offset };
    return true;
}

bool
zfs_hole_search_wants_more(const ZfsHoleSearch *search)
{
    uint64_t offset = 0;

    return find_unknown(search, &offset)
           && offset - search->parser.written_end <= ZFS_HOLE_NEAR_BYTES;
}

void
zfs_hole_search_apply(const ZfsHoleSearch *search, ChangeSet *changes)
{
    g_autoptr(GArray) listed = changes->holes;

    changes->holes = q_ranges_subtract(listed, search->base.holes);
}
