#include <string.h>
#include "base/property_string.h"
#include "storage/core/block_name.h"
#include "storage/node/command.h"
#include "storage/zfs/zfs_cache.h"
#include "storage/zfs/zfspool_priv.h"
#include "storage/zfs/zvol.h"

/* Runs `zfs`. Only the output of `zfs get -Hp -o name,property,value` and of `zpool iostat` is
 * parsed, which is the same in every implementation. */

#define CACHED_PROPERTIES                                                                          \
    "type,volsize,used,usedbyrefreservation,origin,creation,guid,createtxg,"                       \
    "userrefs,defer_destroy,mounted," ZFS_LABEL_PROPERTY
#define ZVOL_PROPERTIES ",written,refreservation" /* zfs-fuse rejects the first */

enum { BUSY_TRIES = 50, BUSY_WAIT_US = 100000, IOSTAT_MS = 10000 };

static GMutex cache_mutex;
static GHashTable *cache; /* dataset -> result of query(); NULL while the cache is off */

static GHashTable *
parse_properties(const char *text)
{
    GHashTable *found =
        g_hash_table_new_full(g_str_hash, g_str_equal, g_free, (GDestroyNotify)g_hash_table_unref);
    g_auto(GStrv) lines = g_strsplit(text, "\n", -1);
    for (int i = 0; lines[i] != NULL; i++) {
        g_auto(GStrv) fields = g_strsplit(lines[i], "\t", 3);

        if (g_strv_length(fields) != 3) {
            continue;
        }
        GHashTable *values = g_hash_table_lookup(found, fields[0]);
        if (values == NULL) {
            values = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, g_free);
            g_hash_table_insert(found, g_strdup(fields[0]), values);
        }
        g_hash_table_insert(values, g_strdup(fields[1]), g_strdup(fields[2]));
    }
    return found;
}

static GHashTable *
query(const char *what, const char *properties, bool children, GError **error)
{
    g_autofree char *text = NULL;

    return storage_command(&text, error, "zfs", "get", "-Hp", children ? "-d1" : "", "-o",
                           "name,property,value", properties, what, NULL)
               ? parse_properties(text)
               : NULL;
}

/* Whether the cache answers this. It holds volumes only: a pool's children are too many. */
static bool
is_cacheable(const char *dataset, const char *properties)
{
    const char *slash = strrchr(dataset, '/');
    g_auto(GStrv) wanted = g_strsplit(properties, ",", -1);
    g_auto(GStrv) known = g_strsplit(CACHED_PROPERTIES ZVOL_PROPERTIES, ",", -1);
    g_auto(BlockName) name = { 0 };

    for (int i = 0; wanted[i] != NULL; i++) {
        if (!g_strv_contains((const char *const *)known, wanted[i])) {
            return false;
        }
    }
    return slash != NULL && block_name_parse(slash + 1, &name, NULL);
}

/* Returns: (transfer full): NULL unless the cache is on and the volume or snapshot @what exists */
static GHashTable *
query_cached(const char *what, const char *properties)
{
    g_autoptr(GMutexLocker) locker = g_mutex_locker_new(&cache_mutex);
    g_autofree char *dataset = g_strndup(what, strcspn(what, "@"));

    if (cache == NULL || !is_cacheable(dataset, properties)) {
        return NULL;
    }
    if (!g_hash_table_contains(cache, dataset)) {
        const char *all =
            zvol_pool_is_imported(dataset) ? CACHED_PROPERTIES ZVOL_PROPERTIES : CACHED_PROPERTIES;
        GHashTable *fresh = query(dataset, all, true, NULL);

        if (fresh == NULL) {
            return NULL;
        }
        g_hash_table_insert(cache, g_strdup(dataset), fresh);
    }
    GHashTable *found = g_hash_table_lookup(cache, dataset);
    return g_hash_table_contains(found, what) ? g_hash_table_ref(found) : NULL;
}

void
zfs_cache_enable(bool enabled)
{
    g_autoptr(GMutexLocker) locker = g_mutex_locker_new(&cache_mutex);

    g_clear_pointer(&cache, g_hash_table_unref);
    if (enabled) {
        cache = g_hash_table_new_full(g_str_hash, g_str_equal, g_free,
                                      (GDestroyNotify)g_hash_table_unref);
    }
}

void
zfs_cache_flush(void)
{
    g_autoptr(GMutexLocker) locker = g_mutex_locker_new(&cache_mutex);

    if (cache != NULL) {
        g_hash_table_remove_all(cache);
    }
}

GHashTable *
zfs_get(const char *what, const char *properties, bool children, GError **error)
{
    GHashTable *cached = query_cached(what, properties);

    return cached != NULL ? cached : query(what, properties, children, error);
}

GHashTable *
zfs_get_existing(const QSection *section, const char *const *names, const char *properties,
                 GError **error)
{
    static const char *const env[] = { "LC_ALL=C", NULL };
    g_autoptr(GStrvBuilder) builder = g_strv_builder_new();
    g_autofree char *out = NULL, *err = NULL;
    GHashTable *cached = names[1] == NULL ? query_cached(names[0], properties) : NULL;

    if (cached != NULL) {
        return cached;
    }
    g_strv_builder_add_many(builder, "zfs", "get", "-Hp", "-o", "name,property,value", properties,
                            zfs_pool(section), NULL);
    g_strv_builder_addv(builder, (const char **)names);
    g_auto(GStrv) argv = g_strv_builder_end(builder);
    int status =
        q_run((const char *const *)argv,
              &(QRunOptions){ .stall_ms = STORAGE_COMMAND_MS, .env = env }, &out, &err, error);
    if (status < 0) {
        return NULL;
    }
    if (status != 0 && !q_matches("(cannot open '[^']+': dataset does not exist\\n)+", err)) {
        q_set_error(error, Q_ERROR_IO, "'zfs' failed with status %d: %s", status, g_strchomp(err));
        return NULL;
    }
    g_autoptr(GHashTable) found = parse_properties(out);
    /* Of a pool that is not imported, zfs reports every dataset as nonexistent. */
    if (!g_hash_table_contains(found, zfs_pool(section))) {
        q_set_error(error, Q_ERROR_IO,
                    "storage '%s': ZFS dataset '%s' does not exist, or its pool is not imported",
                    q_section_id(section), zfs_pool(section));
        q_error_add_reason(error, Q_REASON_STORAGE_FAULT);
        return NULL;
    }
    return g_steal_pointer(&found);
}

GHashTable *
zfs_get_if_known(const char *what, const char *property, GError **error)
{
    static const char *const env[] = { "LC_ALL=C", NULL };
    const char *const argv[] = { "zfs",    "get", "-Hp", "-d1", "-o", "name,property,value",
                                 property, what,  NULL };
    g_autofree char *out = NULL, *err = NULL;
    int status = q_run(argv, &(QRunOptions){ .stall_ms = STORAGE_COMMAND_MS, .env = env }, &out,
                       &err, error);

    if (status > 0 && strstr(err, "invalid property") == NULL) {
        q_set_error(error, Q_ERROR_IO, "'zfs' failed with status %d: %s", status, g_strchomp(err));
        return NULL;
    }
    return status >= 0 ? parse_properties(out) : NULL;
}

/* One property of one dataset; NULL if there is no such dataset. (transfer full) */
char *
zfs_get_one(const char *what, const char *property, GError **error)
{
    g_autoptr(GHashTable) found = zfs_get(what, property, false, error);
    GHashTable *values = found != NULL ? g_hash_table_lookup(found, what) : NULL;

    return values != NULL ? g_strdup(g_hash_table_lookup(values, property)) : NULL;
}

/* A zvol that is created with a volmode appears, disappears and appears again. Until udev has
 * processed all three events, a link that is there now can still go away. */
static void
wait_for_udev(void)
{
    const char *const argv[] = { "udevadm", "settle", "--timeout=30", NULL };

    q_run_ok(argv, &(QRunOptions){ .timeout_ms = STORAGE_COMMAND_MS }, NULL, NULL);
}

typedef struct {
    const char *dataset; /* NULL: the pool does not respond, and is not asked again */
    uint64_t busy_samples;
} PoolActivity;

/* A destroy, rollback or snapshot waits for a transaction group, which ZFS's own threads write.
 * The last line has the pool's name, two sizes, and the reads and writes of the last two seconds.
 */
static uint64_t
sample_pool(pid_t child, gpointer data)
{
    PoolActivity *activity = data;

    if (activity->dataset == NULL) {
        return activity->busy_samples;
    }
    g_autofree char *pool = g_strndup(activity->dataset, strcspn(activity->dataset, "/@"));
    const char *const argv[] = { "zpool", "iostat", pool, "2", "2", NULL };
    g_autofree char *text = NULL;
    if (!q_run_ok(argv, &(QRunOptions){ .timeout_ms = IOSTAT_MS }, &text, NULL)) {
        activity->dataset = NULL;
        return activity->busy_samples;
    }
    const char *last = strrchr(g_strchomp(text), '\n');
    activity->busy_samples += last != NULL && q_matches("(\\S+ +){3}(0 +)?[1-9].*", last + 1);
    return activity->busy_samples;
}

bool
zfs_run(const char *const *argv, const QRunOptions *options, GError **error)
{
    g_autoptr(GPtrArray) words = g_ptr_array_new_null_terminated(0, NULL, TRUE);

    for (int i = 0; argv[i] != NULL; i++) {
        if (argv[i][0] != '\0') {
            g_ptr_array_add(words, (gpointer)argv[i]);
        }
    }
    PoolActivity activity = { words->pdata[words->len - 1] };
    QRunOptions watched = { .stall_ms = STORAGE_COMMAND_MS,
                            .progress = sample_pool,
                            .data = &activity };
    bool ok = q_run_ok((const char *const *)words->pdata, options != NULL ? options : &watched,
                       NULL, error);
    zfs_cache_flush();
    if (ok && g_strv_contains(argv, ZFS_NO_PARTITIONS)) {
        wait_for_udev();
    }
    return ok;
}

/* udev may still be reading a volume that was just closed. zfs-fuse lets go of a dataset only
 * a moment after it was unmounted, and calls that an I/O error in a rollback. */
bool
zfs_insist(const char *verb, const char *first, const char *second, GError **error)
{
    for (int try = 1;; try++) {
        g_autoptr(GError) why = NULL;

        if (ZFS(&why, verb, first, second)) {
            return true;
        }
        bool in_use =
            strstr(q_error_quote(why), "busy") != NULL
            || (strcmp(verb, "rollback") == 0 && strstr(q_error_quote(why), "I/O error") != NULL);
        if (!in_use || try == BUSY_TRIES) {
            g_propagate_error(error, g_steal_pointer(&why));
            return false;
        }
        g_usleep(BUSY_WAIT_US);
    }
}
