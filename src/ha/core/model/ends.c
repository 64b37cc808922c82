#include "ha/core/model/ends.h"
#include "base/plural.h"

/* Three ends within the window cost nothing, after that 2 s, 4 s, and 8 s from then on: who has
 * mended what was wrong does not wait for long. */
enum { WINDOW_S = 10 * 60, FREE_ENDS = 3, DOUBLINGS = 3 };

/* A clock that was set back makes nobody wait for what is still to come. */
static bool
is_recent(int64_t end_s, int64_t wall_s)
{
    return end_s <= wall_s && wall_s - end_s < WINDOW_S;
}

void
ha_ends_note(HaResult *result, int64_t wall_s)
{
    if (result->ends == NULL)
        result->ends = g_array_new(FALSE, FALSE, sizeof(int64_t));
    for (guint i = result->ends->len; i-- > 0;) {
        if (!is_recent(g_array_index(result->ends, int64_t, i), wall_s))
            g_array_remove_index(result->ends, i);
    }
    g_array_append_val(result->ends, wall_s);
}

int
ha_ends_lately(const HaResult *result, int64_t wall_s, int64_t *last_s)
{
    int count = 0;

    for (guint i = 0; result != NULL && result->ends != NULL && i < result->ends->len; i++) {
        int64_t end_s = g_array_index(result->ends, int64_t, i);
        if (!is_recent(end_s, wall_s))
            continue;
        count++;
        if (last_s != NULL)
            *last_s = wall_s - end_s;
    }
    return count;
}

int
ha_ends_pause_s(const HaResult *result, int64_t wall_s)
{
    int64_t last_s = 0;
    int count = ha_ends_lately(result, wall_s, &last_s);

    return count <= FREE_ENDS ? 0 : MAX((1 << MIN(count - FREE_ENDS, DOUBLINGS)) - (int)last_s, 0);
}

char *
ha_ends_text(const HaResult *result, int64_t wall_s)
{
    int64_t last_s = 0;
    int count = ha_ends_lately(result, wall_s, &last_s);

    if (count == 0)
        return NULL;
    return g_strdup_printf("ended %d %s in the last %d minutes, last %" G_GINT64_FORMAT " s ago",
                           count, q_plural(count, "time", "times"), WINDOW_S / 60, last_s);
}
