#include "cfs/store/store.h"
#include "cfs/store/store_priv.h"
#include <sched.h>
#include <sys/stat.h>
#include <unistd.h>
#include "sys/clock.h"
#include "sys/file.h"
#include "sys/log.h"
#include "sys/realtime.h"

enum {
    LOCK_TRIES = 10,
    LOCK_AGAIN_MS = 1000,
    BATCH_MAX = 256, /* writes in one transaction */
};

typedef struct {
    uint64_t token;
    StoreWrite *write; /* NULL: a scrub, or else the thread ends */
    bool failed;
    CfsScrubbedFunc scrubbed; /* this and the rest are those of a scrub */
    gpointer data;
    GError *error;
} Job;

struct CfsStore {
    char *path;
    QFileLock *lock;
    CfsPersistedFunc persisted;
    gpointer data;
    GMainContext *context;
    GThread *thread;
    GAsyncQueue *jobs;
    StoreFile *file; /* of the thread; NULL after a write that failed */
    GMutex mutex;    /* guards the rest */
    GQueue done;     /* Job, in order */
    bool announced;  /* the main loop will look at `done` */
    char *error;
    int commit_ms; /* of the last batch */
    uint64_t commits;
};

/* ------------------------------------------------------------------ results, in the main loop */

static void
job_free(gpointer data)
{
    Job *job = data;

    if (job->write != NULL) {
        store_write_free(job->write);
    }
    g_clear_error(&job->error);
    g_free(job);
}

static void
deliver_done(CfsStore *store)
{
    g_mutex_lock(&store->mutex);
    GQueue done = store->done;
    g_queue_init(&store->done);
    store->announced = false;
    g_mutex_unlock(&store->mutex);

    Job *job;
    while ((job = g_queue_pop_head(&done)) != NULL) {
        if (job->scrubbed != NULL) {
            job->scrubbed(job->error, job->data);
        } else {
            store->persisted(job->token, job->failed, store->data);
        }
        job_free(job);
    }
}

static gboolean
on_done(gpointer data)
{
    deliver_done(data);
    return G_SOURCE_REMOVE;
}

/* ------------------------------------------------------------------ the thread */

static void
remember_error(CfsStore *store, const GError *error)
{
    g_mutex_lock(&store->mutex);
    g_free(store->error);
    store->error = g_strdup(error->message);
    g_mutex_unlock(&store->mutex);
}

static void
remember_duration(CfsStore *store, int64_t ms)
{
    g_mutex_lock(&store->mutex);
    store->commit_ms = (int)ms;
    store->commits++;
    g_mutex_unlock(&store->mutex);
}

static void
report(CfsStore *store, GPtrArray *batch, bool failed)
{
    g_mutex_lock(&store->mutex);
    for (guint i = 0; i < batch->len; i++) {
        Job *job = batch->pdata[i];
        job->failed = failed;
        g_queue_push_tail(&store->done, job);
    }
    bool announce = !store->announced;
    store->announced = true;
    g_mutex_unlock(&store->mutex);
    g_ptr_array_set_size(batch, 0);

    if (announce) {
        g_autoptr(GSource) source = g_idle_source_new();
        g_source_set_priority(source, G_PRIORITY_HIGH);
        g_source_set_callback(source, on_done, store, NULL);
        g_source_attach(source, store->context);
    }
}

static bool
check_trusted(const CfsStore *store, GError **error)
{
    return store->file != NULL
           || q_set_error(error, Q_ERROR_IO,
                          "database '%s' is not trusted after an error, and waits to be rewritten",
                          store->path);
}

static bool
commit_batch(CfsStore *store, GPtrArray *batch, GError **error)
{
    if (!check_trusted(store, error)) {
        return false;
    }
    bool ok = store_file_begin(store->file, error);
    for (guint i = 0; ok && i < batch->len; i++) {
        ok = store_file_apply(store->file, ((Job *)batch->pdata[i])->write, error);
    }
    ok = ok && store_file_commit(store->file, error);
    if (!ok) {
        store_file_doubt(store->file);
        store_file_rollback(store->file);
        g_clear_pointer(&store->file, store_file_close);
    }
    return ok;
}

static bool
keep_aside(CfsStore *store)
{
    g_autoptr(GError) error = NULL;

    /* After an error the file is opened again only for this; if it cannot be read, nothing of it
     * can be kept. */
    StoreFile *file = store->file != NULL ? store->file : store_file_open(store->path, &error);
    if (file == NULL || !store_file_keep(file, "discarded", &error)) {
        q_warn("cannot back up the changes that the cluster discards: %s", error->message);
    }
    if (file != NULL && file != store->file) {
        store_file_doubt(file);
        store_file_close(file);
    }
    return error == NULL;
}

static bool
replace_file(CfsStore *store, const StoreWrite *write, GError **error)
{
    g_clear_pointer(&store->file, store_file_close);
    store->file = store_file_replace(store->path, write, error);
    return store->file != NULL;
}

static void
carry_out(CfsStore *store, GPtrArray *batch)
{
    g_autoptr(GError) error = NULL;
    Job *job = batch->pdata[0];
    const StoreWrite *first = job->write;

    if (job->scrubbed != NULL) {
        report(store, batch,
               !check_trusted(store, &job->error) || !store_file_scrub(&store->file, &job->error));
        return;
    }
    if (first->keep_aside) {
        keep_aside(store);
    }
    int64_t began_ms = q_clock_mono_ms();
    bool ok =
        first->new_file ? replace_file(store, first, &error) : commit_batch(store, batch, &error);
    if (!ok) {
        remember_error(store, error);
    } else if (!first->new_file) {
        remember_duration(store, q_clock_mono_ms() - began_ms);
    }
    report(store, batch, !ok);
}

/* A write that is more than one more transaction stands in a batch of its own. */
static bool
stands_alone(const Job *job)
{
    return job->write == NULL || job->write->new_file || job->write->keep_aside;
}

/* Threads do not inherit it, and every acknowledgement waits for this one. */
static void
take_priority_of_main(void)
{
    struct sched_param param;
    int policy = sched_getscheduler(getpid());

    if (policy >= 0 && (policy & ~SCHED_RESET_ON_FORK) == SCHED_RR
        && sched_getparam(getpid(), &param) == 0) {
        q_realtime_thread(param.sched_priority);
    }
}

static gpointer
store_thread(gpointer data)
{
    CfsStore *store = data;
    g_autoptr(GPtrArray) batch = g_ptr_array_new();
    Job *next = NULL;

    take_priority_of_main();
    for (;;) {
        Job *job = next != NULL ? g_steal_pointer(&next) : g_async_queue_pop(store->jobs);
        if (job->write == NULL && job->scrubbed == NULL) {
            job_free(job);
            return NULL;
        }
        g_ptr_array_add(batch, job);
        while (!stands_alone(job) && batch->len < BATCH_MAX
               && (next = g_async_queue_try_pop(store->jobs)) != NULL) {
            if (stands_alone(next)) {
                break;
            }
            g_ptr_array_add(batch, g_steal_pointer(&next));
        }
        carry_out(store, batch);
    }
}

void
cfs_store_write(CfsStore *store, uint64_t token, StoreWrite *write)
{
    Job *job = g_new0(Job, 1);

    job->token = token;
    job->write = write;
    g_async_queue_push(store->jobs, job);
}

void
cfs_store_scrub(CfsStore *store, CfsScrubbedFunc done, gpointer data)
{
    g_async_queue_push(store->jobs,
                       g_memdup2(&(Job){ .scrubbed = done, .data = data }, sizeof(Job)));
}

int
cfs_store_commit_ms(CfsStore *store, uint64_t *serial)
{
    g_mutex_lock(&store->mutex);
    int ms = store->commit_ms;
    *serial = store->commits;
    g_mutex_unlock(&store->mutex);
    return ms;
}

char *
cfs_store_error(CfsStore *store)
{
    g_mutex_lock(&store->mutex);
    char *copy = g_strdup(store->error);
    g_mutex_unlock(&store->mutex);
    return copy;
}

/* ------------------------------------------------------------------ life */

static void
end_thread(CfsStore *store)
{
    if (store->thread != NULL) {
        cfs_store_write(store, 0, NULL);
        g_thread_join(g_steal_pointer(&store->thread));
        deliver_done(store);
    }
}

static QFileLock *
take_lock(const char *folder, GError **error)
{
    g_autofree char *path = g_build_filename(folder, ".pmxcfs.lockfile", NULL);
    g_autoptr(GError) why = NULL;
    QFileLock *lock = q_file_lock(path, LOCK_TRIES * LOCK_AGAIN_MS, &why);

    if (lock == NULL && g_error_matches(why, Q_ERROR, Q_ERROR_BUSY)) {
        q_set_error(error, Q_ERROR_BUSY,
                    "another cluster filesystem daemon holds '%s'; stop it first (this includes "
                    "pmxcfs of Proxmox VE)",
                    path);
    } else if (lock == NULL) {
        g_propagate_error(error, g_steal_pointer(&why));
    }
    return lock;
}

static bool
file_is_empty(const char *path)
{
    struct stat info;

    return stat(path, &info) == 0 && info.st_size == 0;
}

/* We never leave one that is empty: what it held is gone. (With its log it is whole: others write
 * so.) */
static bool
refuse_emptied(const CfsStore *store, GError **error)
{
    g_autofree char *log = g_strconcat(store->path, "-wal", NULL);

    return !file_is_empty(store->path) || (access(log, F_OK) == 0 && !file_is_empty(log))
           || q_set_error(error, Q_ERROR_INVALID, "database '%s': the file is empty", store->path);
}

static bool
load(CfsStore *store, CfsLoaded *loaded, GError **error)
{
    if (!store_file_check_format(store->path, error) || !store_file_finish(store->path, error)
        || (access(store->path, F_OK) != 0 && !store_file_create(store->path, error))
        || !refuse_emptied(store, error)) {
        return false;
    }
    store->file = store_file_open(store->path, error);
    if (store->file == NULL || !store_file_load(store->file, loaded, error)) {
        if (store->file != NULL) {
            store_file_doubt(store->file);
        }
        return false;
    }
    loaded->fresh = loaded->entries->len == 0 && loaded->rows->len == 0;
    return true;
}

char *
cfs_store_set_aside(CfsStore *store, GError **error)
{
    end_thread(store);
    if (store->file != NULL) {
        store_file_doubt(store->file); /* as it is: nothing is moved from its log any more */
        g_clear_pointer(&store->file, store_file_close);
    }
    return store_file_set_aside(store->path, error);
}

CfsStore *
cfs_store_new(const char *folder, CfsPersistedFunc persisted, gpointer data, GError **error)
{
    g_autoptr(CfsStore) store = g_new0(CfsStore, 1);

    store->persisted = persisted;
    store->data = data;
    store->context = g_main_context_ref_thread_default();
    store->path = g_build_filename(folder, "config.db", NULL);
    store->jobs = g_async_queue_new_full(job_free);
    g_mutex_init(&store->mutex);
    g_queue_init(&store->done);
    if (!q_file_make_dir(folder, 0750, error)) {
        return NULL;
    }
    store->lock = take_lock(folder, error);
    return store->lock != NULL ? g_steal_pointer(&store) : NULL;
}

CfsLoaded *
cfs_store_load(CfsStore *store, GError **error)
{
    g_autoptr(CfsLoaded) loaded = g_new0(CfsLoaded, 1);

    g_assert(store->thread == NULL);
    if (!load(store, loaded, error)) {
        return NULL;
    }
    store->thread = g_thread_new("cfs-store", store_thread, store);
    return g_steal_pointer(&loaded);
}

void
cfs_store_free(CfsStore *store)
{
    if (store == NULL) {
        return;
    }
    end_thread(store);
    GSource *source;
    while ((source = g_main_context_find_source_by_user_data(store->context, store)) != NULL) {
        g_source_destroy(source);
    }
    store_file_close(store->file);
    q_file_unlock(store->lock);
    g_async_queue_unref(store->jobs);
    g_main_context_unref(store->context);
    g_mutex_clear(&store->mutex);
    g_free(store->error);
    g_free(store->path);
    g_free(store);
}
