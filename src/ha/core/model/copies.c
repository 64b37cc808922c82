#include "ha/core/model/copies.h"
#include <string.h>
#include "base/sorted.h"

static void
copy_free(gpointer data)
{
    HaCopy *copy = data;

    g_free(copy->doubt);
    g_free(copy->out_of_sync);
    g_free(copy);
}

GHashTable *
ha_copies_new(void)
{
    return g_hash_table_new_full(g_str_hash, g_str_equal, g_free, copy_free);
}

void
ha_copies_add(GHashTable *copies, const char *node, int64_t time_s, int64_t max_loss_s)
{
    HaCopy *copy = g_new0(HaCopy, 1);

    copy->time_s = time_s;
    copy->max_loss_s = max_loss_s;
    g_hash_table_replace(copies, g_strdup(node), copy);
}

void
ha_copies_doubt(GHashTable *copies, const char *node, const char *why)
{
    HaCopy *copy = g_hash_table_lookup(copies, node);

    if (copy != NULL) {
        g_free(copy->doubt);
        copy->doubt = g_strdup(why);
    }
}

void
ha_copies_sync(GHashTable *copies, const char *node, uint64_t version, const char *out_of_sync)
{
    HaCopy *copy = g_hash_table_lookup(copies, node);

    if (copy != NULL) {
        copy->sync_version = version;
        g_free(copy->out_of_sync);
        copy->out_of_sync = g_strdup(out_of_sync);
    }
}

uint64_t
ha_copies_sync_version(GHashTable *copies, const char *node)
{
    const HaCopy *copy = copies != NULL ? g_hash_table_lookup(copies, node) : NULL;

    return copy != NULL && copy->doubt == NULL ? copy->sync_version : 0;
}

void
ha_copies_reverse(GHashTable *copies, const char *from, const char *to, int64_t now_s)
{
    gpointer node, copy;

    if (copies == NULL || from == NULL || to == NULL || g_hash_table_contains(copies, from)
        || !g_hash_table_steal_extended(copies, to, &node, &copy))
        return;
    ((HaCopy *)copy)->time_s = now_s;
    g_hash_table_insert(copies, g_strdup(from), copy);
    g_free(node);
}

void
ha_copies_place(GHashTable *copies, const char *node, DataPosition position)
{
    HaCopy *copy = g_hash_table_lookup(copies, node);

    if (copy != NULL)
        copy->position = position;
}

bool
ha_copies_lossless(GHashTable *copies, const char *node)
{
    const HaCopy *copy = g_hash_table_lookup(copies, node);

    return copy != NULL && copy->doubt == NULL && (copy->sync_version != 0 || copy->current);
}

const char *
ha_copies_doubtful(GHashTable *copies)
{
    g_autoptr(GPtrArray) nodes = copies != NULL ? q_sorted_keys(copies) : NULL;
    const char *why = NULL;

    for (guint i = 0; nodes != NULL && i < nodes->len; i++) {
        const HaCopy *copy = g_hash_table_lookup(copies, nodes->pdata[i]);
        if (copy->doubt == NULL)
            return NULL;
        why = why != NULL ? why : copy->doubt;
    }
    return why;
}

GHashTable *
ha_copies_copy(GHashTable *copies)
{
    GHashTable *copied = copies != NULL ? ha_copies_new() : NULL;
    GHashTableIter iter;
    gpointer node, value;

    if (copies == NULL)
        return NULL;
    g_hash_table_iter_init(&iter, copies);
    while (g_hash_table_iter_next(&iter, &node, &value)) {
        HaCopy *copy = g_memdup2(value, sizeof *copy);
        copy->doubt = g_strdup(copy->doubt);
        copy->out_of_sync = g_strdup(copy->out_of_sync);
        g_hash_table_insert(copied, g_strdup(node), copy);
    }
    return copied;
}

bool
ha_copies_allow(GHashTable *copies, const char *at, const char *node)
{
    return copies == NULL || g_strcmp0(at, node) == 0 || g_hash_table_contains(copies, node);
}

typedef enum { NO_COPY, IN_DOUBT, BEHIND, CURRENT, IN_SYNC, OWN } Grade;

static Grade
grade(const HaCopy *copy, bool is_own)
{
    return is_own                    ? OWN
           : copy == NULL            ? NO_COPY
           : copy->doubt != NULL     ? IN_DOUBT
           : copy->sync_version != 0 ? IN_SYNC
           : copy->current           ? CURRENT
                                     : BEHIND;
}

int
ha_copies_compare(GHashTable *copies, const char *at, const char *a, const char *b)
{
    const HaCopy *x = g_hash_table_lookup(copies, a), *y = g_hash_table_lookup(copies, b);
    int grade_x = grade(x, g_strcmp0(at, a) == 0), grade_y = grade(y, g_strcmp0(at, b) == 0);

    if (grade_x != grade_y || x == NULL || y == NULL)
        return grade_x - grade_y;
    if (grade_x == BEHIND && x->rank != y->rank)
        return x->rank - y->rank;
    if (grade_x == BEHIND && x->time_s != y->time_s)
        return x->time_s > y->time_s ? 1 : -1;
    return y->damaged - x->damaged;
}

/* Each copy may be of another schedule. What the rarest of them may lose, any may: else a guest
 * would go on from the older copy, and lose more. */
static int64_t
auto_loss(GHashTable *copies)
{
    int64_t most_s = 0;
    GHashTableIter iter;
    gpointer value;

    g_hash_table_iter_init(&iter, copies);
    while (g_hash_table_iter_next(&iter, NULL, &value))
        most_s = MAX(most_s, ((const HaCopy *)value)->max_loss_s);
    return most_s;
}

int64_t
ha_copies_loss(GHashTable *copies, const char *at, const char *node, int64_t now_s,
               int64_t max_loss_s, bool *held)
{
    const HaCopy *copy =
        copies != NULL && g_strcmp0(at, node) != 0 ? g_hash_table_lookup(copies, node) : NULL;

    *held = false;
    if (copy == NULL || ha_copies_lossless(copies, node))
        return 0;
    int64_t loss_s = MAX(now_s - copy->time_s, 0);
    int64_t most_s = copy->max_loss_s == HA_LOSS_UNLIMITED ? HA_LOSS_UNLIMITED
                     : max_loss_s == HA_LOSS_AUTO          ? auto_loss(copies)
                                                           : max_loss_s;
    *held = copy->doubt != NULL || most_s == HA_LOSS_ZERO
            || (most_s != HA_LOSS_UNLIMITED && loss_s > most_s);
    return loss_s;
}

void
ha_copies_keep_newest(GHashTable *copies, const char *at, GPtrArray *nodes)
{
    const char *newest = NULL;

    for (guint i = 0; i < nodes->len; i++) {
        if (newest == NULL || ha_copies_compare(copies, at, nodes->pdata[i], newest) > 0)
            newest = nodes->pdata[i];
    }
    for (guint i = nodes->len; i-- > 0;) {
        if (ha_copies_compare(copies, at, nodes->pdata[i], newest) < 0)
            g_ptr_array_remove_index(nodes, i);
    }
}

bool
ha_loss_parse(const char *text, int64_t *max_loss_s)
{
    guint64 seconds = 0;

    if (strcmp(text, "auto") == 0)
        *max_loss_s = HA_LOSS_AUTO;
    else if (strcmp(text, "unlimited") == 0)
        *max_loss_s = HA_LOSS_UNLIMITED;
    else if (g_ascii_string_to_unsigned(text, 10, 0, G_MAXINT32, &seconds, NULL))
        *max_loss_s = seconds > 0 ? (int64_t)seconds : HA_LOSS_ZERO;
    else
        return false;
    return true;
}
