#include "storage/core/change_set.h"

ChangeSet
change_set_new(void)
{
    return (ChangeSet){ q_ranges_new(), q_ranges_new() };
}

void
change_set_clear(ChangeSet *changes)
{
    g_clear_pointer(&changes->written, g_array_unref);
    g_clear_pointer(&changes->holes, g_array_unref);
}

static void
replace(GArray **ranges, GArray *with)
{
    g_array_unref(*ranges);
    *ranges = with;
}

static void
shrink(ChangeSet *changes)
{
    for (uint64_t small_bytes = 4096; changes->holes->len > CHANGE_SET_RANGES_MAX;
         small_bytes *= 2) {
        g_autoptr(GArray) small = q_ranges_new();

        for (guint i = 0; i < changes->holes->len; i++) {
            const QRange *hole = &g_array_index(changes->holes, QRange, i);

            if (hole->end - hole->start <= small_bytes) {
                q_ranges_add(small, hole->start, hole->end);
            }
        }
        replace(&changes->holes, q_ranges_subtract(changes->holes, small));
        replace(&changes->written, q_ranges_union(changes->written, small));
    }
    q_ranges_coarsen(changes->written, 1, CHANGE_SET_RANGES_MAX);
}

static void
add(ChangeSet *changes, GArray *ranges, uint64_t offset, uint64_t length)
{
    q_ranges_add(ranges, offset, offset + MIN(length, G_MAXUINT64 - offset));
    if (ranges->len > 2 * CHANGE_SET_RANGES_MAX) {
        shrink(changes);
    }
}

void
change_set_add_written(ChangeSet *changes, uint64_t offset, uint64_t length)
{
    add(changes, changes->written, offset, length);
}

void
change_set_add_hole(ChangeSet *changes, uint64_t offset, uint64_t length)
{
    add(changes, changes->holes, offset, length);
}

void
change_set_finish(ChangeSet *changes, uint64_t size_bytes)
{
    g_autoptr(GArray) outside = q_ranges_new();

    q_ranges_add(outside, size_bytes, G_MAXUINT64);
    replace(&changes->written, q_ranges_subtract(changes->written, outside));
    replace(&changes->holes, q_ranges_subtract(changes->holes, outside));
    replace(&changes->holes, q_ranges_subtract(changes->holes, changes->written));
    shrink(changes);
    /* A gap that was closed covers whole holes, so that this splits none. */
    replace(&changes->holes, q_ranges_subtract(changes->holes, changes->written));
}
