#include "history/core/expire.h"
#include <string.h>
#include "base/sorted.h"

/* An expired deletion is remembered, or a node that returns would report it as a new one. */
enum { DELETIONS_MAX = 10000 };

/* The space that one user's changes of one file take. */
typedef struct {
    const char *key;
    uint64_t spare_bytes; /* without the file's last change */
    uint64_t newest;
} Share;

static void
expire_through(HistoryLog *log, const GArray *steps, guint count)
{
    if (count > 0) {
        HistoryVersion *oldest = g_array_index(steps, HistoryChange, count - 1).after;

        oldest->is_oldest = true;
        history_log_modified(log, oldest);
    }
}

/* A version is charged to the user who replaced it. @user: NULL for all.
 * @end: only versions before this number count */
static uint64_t
bytes_of(const GPtrArray *file, const char *user, uint64_t end)
{
    uint64_t bytes = 0;

    for (guint i = 0; i + 1 < file->len; i++) {
        const HistoryVersion *version = file->pdata[i], *next = file->pdata[i + 1];

        if (version->number < end && (user == NULL || strcmp(next->user, user) == 0)) {
            bytes += version->size_bytes + HISTORY_OVERHEAD_BYTES;
        }
    }
    return bytes;
}

static char *
heaviest_user(const HistoryLog *log)
{
    g_autoptr(GPtrArray) all = history_log_versions(log);
    g_autoptr(GHashTable) sums = g_hash_table_new(g_str_hash, g_str_equal);
    const char *heaviest = "";
    size_t most = 0;

    for (guint i = 0; i + 1 < all->len; i++) {
        const HistoryVersion *version = all->pdata[i], *next = all->pdata[i + 1];

        if (strcmp(version->key, next->key) == 0) {
            size_t sum = GPOINTER_TO_SIZE(g_hash_table_lookup(sums, next->user))
                         + version->size_bytes + HISTORY_OVERHEAD_BYTES;

            g_hash_table_insert(sums, next->user, GSIZE_TO_POINTER(sum));
            heaviest = sum > most ? next->user : heaviest;
            most = MAX(most, sum);
        }
    }
    return g_strdup(heaviest);
}

static int
compare_shares(gconstpointer left, gconstpointer right)
{
    const Share *a = left, *b = right;

    if (a->spare_bytes != b->spare_bytes) {
        return a->spare_bytes > b->spare_bytes ? -1 : 1;
    }
    return a->newest < b->newest ? -1 : a->newest > b->newest;
}

/* Returns: (element-type Share): in the order in which they give way */
static GArray *
shares_of(const HistoryLog *log, const GPtrArray *keys, const char *user)
{
    GArray *shares = g_array_new(FALSE, FALSE, sizeof(Share));

    for (guint i = 0; i < keys->len; i++) {
        const GPtrArray *file = g_hash_table_lookup(log->files, keys->pdata[i]);
        g_autoptr(GArray) steps = history_log_steps(log, keys->pdata[i]);

        if (steps->len > 0 && bytes_of(file, user, UINT64_MAX) > 0) {
            const HistoryChange *last = &g_array_index(steps, HistoryChange, steps->len - 1);
            uint64_t end = last->before != NULL ? last->before->number : 0;
            Share share = { keys->pdata[i], bytes_of(file, user, end), last->after->number };

            g_array_append_val(shares, share);
        }
    }
    g_array_sort(shares, compare_shares);
    return shares;
}

/* Returns: the bytes freed, which may be fewer than @excess_bytes */
static uint64_t
shrink(HistoryLog *log, const GPtrArray *keys, uint64_t excess_bytes)
{
    g_autofree char *user = heaviest_user(log);
    g_autoptr(GArray) shares = shares_of(log, keys, user);
    uint64_t freed = 0;

    for (guint i = 0; i < shares->len && freed < excess_bytes; i++) {
        const Share *share = &g_array_index(shares, Share, i);

        if (share->spare_bytes < g_array_index(shares, Share, 0).spare_bytes / 2) {
            break;
        }
        const GPtrArray *file = g_hash_table_lookup(log->files, share->key);
        g_autoptr(GArray) steps = history_log_steps(log, share->key);
        uint64_t before = bytes_of(file, NULL, UINT64_MAX);

        expire_through(log, steps, MAX(steps->len / 8, 1));
        freed += before - bytes_of(file, NULL, UINT64_MAX);
    }
    return freed;
}

static void
forget_deletions(HistoryLog *log, const GPtrArray *keys)
{
    g_autoptr(GArray) deleted = g_array_new(FALSE, FALSE, sizeof(Share));

    for (guint i = 0; i < keys->len; i++) {
        const GPtrArray *file = g_hash_table_lookup(log->files, keys->pdata[i]);
        const HistoryVersion *first = file->pdata[0];

        if (file->len == 1 && first->absent && first->is_oldest) {
            g_array_append_vals(deleted, &(Share){ keys->pdata[i], 0, first->number }, 1);
        }
    }
    g_array_sort(deleted, compare_shares);
    for (guint i = 0; i + DELETIONS_MAX < deleted->len; i++) {
        history_log_truncate(log, g_array_index(deleted, Share, i).key, 0);
    }
}

void
history_expire(HistoryLog *log, HistoryLimits limits, int64_t now_s)
{
    g_autoptr(GPtrArray) keys = q_sorted_keys(log->files);
    uint64_t bytes = 0;

    for (guint i = 0; i < keys->len; i++) {
        g_autoptr(GArray) steps = history_log_steps(log, keys->pdata[i]);
        guint old = 0;

        while (old < steps->len
               && g_array_index(steps, HistoryChange, old).after->time_s < now_s - limits.age_s) {
            old++;
        }
        expire_through(log, steps, old);
        bytes += bytes_of(g_hash_table_lookup(log->files, keys->pdata[i]), NULL, UINT64_MAX);
    }
    for (uint64_t serial = 0; bytes > limits.size_bytes && serial != log->serial;) {
        serial = log->serial;
        bytes -= shrink(log, keys, bytes - limits.size_bytes);
    }
    forget_deletions(log, keys);
}
