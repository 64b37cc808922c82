#include "ha/core/rules/matching.h"
#include <string.h>

typedef struct {
    const bool *allowed;
    guint nodes;
    guint *holder; /* by node: item + 1 */
    bool *tried;   /* by node */
} Matching;

/* Finds an augmenting path. The recursion is at most as deep as there are nodes. */
static bool
assign(Matching *matching, guint item) /* NOLINT(misc-no-recursion) */
{
    const bool *row = matching->allowed + ((size_t)item * matching->nodes);

    for (guint node = 0; node < matching->nodes; node++) {
        if (!row[node] || matching->tried[node])
            continue;
        matching->tried[node] = true;
        if (matching->holder[node] == 0 || assign(matching, matching->holder[node] - 1)) {
            matching->holder[node] = item + 1;
            return true;
        }
    }
    return false;
}

guint
ha_matching_shortage(const bool *allowed, guint count, guint nodes)
{
    g_autofree guint *holder = g_new0(guint, nodes + 1);
    g_autofree bool *tried = g_new(bool, nodes + 1);
    Matching matching = { allowed, nodes, holder, tried };
    guint shortage = 0;

    for (guint item = 0; item < count; item++) {
        memset(tried, 0, nodes);
        shortage += !assign(&matching, item);
    }
    return shortage;
}
