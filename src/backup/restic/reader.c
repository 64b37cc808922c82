#include "backup/restic/reader.h"
#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <unistd.h>
#include "backup/queue.h"
#include "backup/restic/mount.h"
#include "backup/vm_config.h"
#include "storage/restic/backups.h"
#include "storage/restic/core/manifest.h"
#include "storage/restic/shared_lock.h"
#include "sys/file.h"
#include "sys/stop.h"
#include "sys/wait.h"

enum {
    THREADS = 4,
    REQUESTS = 2 * THREADS,
    CHECK_US = 200 * 1000,
    MOUNT_POLL_MS = 20,
    MANIFEST_MAX_BYTES = 64 << 20,
    ZERO_RUN_CHUNKS = 256,
};

typedef struct {
    int fd;
    uint64_t offset;
    size_t length;
    uint8_t *bytes;
    int failure; /* errno */
    bool is_done;
} Request;

/* What the threads share with the reader. A storage that hangs can hold a thread for longer than
 * the reader lasts, so this is counted by references. */
typedef struct {
    char *snapshots, *directory;
    GCancellable *closed;
    GAsyncQueue *wanted, *done; /* Request */
    Request requests[REQUESTS];

    /* Set by open_backup(). */
    VmaHeader *header;
    GPtrArray *disks; /* ResticDisk, in the order of the header's devices */
    GArray *fds;
    GError *error;
} Shared;

struct ResticReader {
    ResticStore *store;
    ResticRepository *repository;
    ResticLock *lock; /* (nullable) */
    ResticMount *mount;
    Shared *shared;
    uint64_t completed;
    bool is_skipped[VMA_DEVICES_MAX + 1]; /* by device ID */
};

static void
shared_clear(gpointer data)
{
    Shared *shared = data;

    for (guint i = 0; i < shared->fds->len; i++) {
        close(g_array_index(shared->fds, int, i));
    }
    for (size_t i = 0; i < REQUESTS; i++) {
        g_aligned_free(shared->requests[i].bytes);
    }
    g_array_unref(shared->fds);
    g_clear_pointer(&shared->disks, g_ptr_array_unref);
    vma_header_free(shared->header);
    g_clear_error(&shared->error);
    g_async_queue_unref(shared->wanted);
    g_async_queue_unref(shared->done);
    g_object_unref(shared->closed);
    g_free(shared->snapshots);
    g_free(shared->directory);
}

static gpointer
shared_release(gpointer shared)
{
    g_atomic_rc_box_release_full(shared, shared_clear);
    return NULL;
}

static void
start_thread(Shared *shared, GThreadFunc run)
{
    g_thread_unref(backup_thread_new("restic-read", run, g_atomic_rc_box_acquire(shared)));
}

/* ------------------------------------------------------------------ in the threads */

static GBytes *
read_file(const Shared *shared, const char *name, size_t max_bytes, GError **error)
{
    g_autofree char *path = g_build_filename(shared->directory, name, NULL);
    g_autoptr(GError) cause = NULL;
    size_t length = 0;
    char *bytes = q_file_read(path, max_bytes, &length, &cause);

    if (bytes == NULL) {
        q_set_error_errno(error, q_error_errno(cause) != 0 ? q_error_errno(cause) : EFBIG,
                          "cannot read %s", name);
        return NULL;
    }
    return g_bytes_new_take(bytes, length);
}

/* restic reports a file of a damaged directory as missing, but the manifest has been read before.
 */
static bool
add_file(Shared *shared, const char *name, GError **error)
{
    g_autoptr(GError) cause = NULL;
    g_autoptr(GBytes) file = read_file(shared, name, VMA_FILE_MAX_BYTES, &cause);

    if (file == NULL) {
        return cause->code == Q_ERROR_NOT_FOUND || q_propagate_error(error, &cause);
    }
    return vma_header_add_file(shared->header, name, g_bytes_get_data(file, NULL),
                               g_bytes_get_size(file), error);
}

static bool
add_disk(Shared *shared, const ResticDisk *disk, GError **error)
{
    g_autofree char *path = g_build_filename(shared->directory, disk->key, RESTIC_DISK_NAME, NULL);
    g_autofree char *device = backup_device_name(disk->key);
    int fd = open(path, O_RDONLY | O_DIRECT | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK);

    if (fd < 0) {
        return q_set_error_errno(error, errno, "cannot open the image of %s", disk->key);
    }
    g_array_append_val(shared->fds, fd);
    return vma_header_add_device(shared->header, shared->fds->len, device, disk->size_bytes, error);
}

static bool
read_backup(Shared *shared, GError **error)
{
    g_autoptr(GBytes) manifest = read_file(shared, RESTIC_MANIFEST_NAME, MANIFEST_MAX_BYTES, error);

    shared->disks = manifest != NULL ? restic_manifest_parse(manifest, error) : NULL;
    bool ok = shared->disks != NULL && add_file(shared, BACKUP_CONFIG_NAME, error)
              && add_file(shared, BACKUP_FIREWALL_NAME, error);
    for (guint i = 0; ok && i < shared->disks->len; i++) {
        ok = add_disk(shared, shared->disks->pdata[i], error);
    }
    return ok;
}

static gpointer
open_backup(gpointer data)
{
    Shared *shared = data;
    QWait wait = q_wait_begin(Q_WAIT_FOREVER, MOUNT_POLL_MS);

    wait.cancellable = shared->closed;
    while (access(shared->snapshots, F_OK) != 0 && q_wait_pause(&wait, &shared->error)) {
    }
    if (shared->error == NULL) {
        read_backup(shared, &shared->error);
    }
    g_async_queue_push(shared->done, shared);
    return shared_release(shared);
}

static int
read_fully(const Request *request)
{
    for (size_t done = 0; done < request->length;) {
        ssize_t got = pread(request->fd, request->bytes + done, request->length - done,
                            (off_t)(request->offset + done));

        if (got <= 0) {
            return got < 0 ? errno : EIO;
        }
        done += (size_t)got;
    }
    return 0;
}

/* Anything but a request tells a thread to exit. */
static gpointer
serve(gpointer data)
{
    Shared *shared = data;

    for (Request *request; (request = g_async_queue_pop(shared->wanted)) != data;) {
        request->failure = read_fully(request);
        g_async_queue_push(shared->done, request);
    }
    return shared_release(shared);
}

/* ------------------------------------------------------------------ opening */

/* Returns: (nullable): what a thread has completed */
static gpointer
await(ResticReader *reader, GError **error)
{
    for (;;) {
        if (q_stop_take()) {
            q_set_error(error, Q_ERROR_BUSY, "interrupted by signal");
            return NULL;
        }
        gpointer done = g_async_queue_timeout_pop(reader->shared->done, CHECK_US);
        reader->completed += done != NULL;
        if (done != NULL || !restic_mount_check(reader->mount, reader->completed, error)) {
            return done;
        }
    }
}

static bool
blame_damage(const ResticReader *reader, const GError *cause, GError **error)
{
    g_autofree char *complaint = restic_mount_complaint(reader->mount);

    return q_wrap_error(error, cause, Q_ERROR_IO,
                        "%s%s%s; the backup is damaged or its storage has failed: run pvesm verify "
                        "%s --full 1",
                        cause->message, *complaint != '\0' ? "; restic: " : "", complaint,
                        reader->store->id);
}

static bool
mount_backup(ResticReader *reader, const ResticBackup *backup, bool for_vm, GError **error)
{
    reader->mount = restic_mount_start(reader->store, reader->repository->name, for_vm, error);
    if (reader->mount == NULL) {
        return false;
    }
    Shared *shared = reader->shared = g_atomic_rc_box_new0(Shared);
    shared->snapshots = restic_mount_path(reader->mount);
    shared->directory =
        g_strdup_printf("%s/%.8s", shared->snapshots, restic_id_text(&backup->snapshot).text);
    shared->closed = g_cancellable_new();
    shared->wanted = g_async_queue_new();
    shared->done = g_async_queue_new();
    shared->header = vma_header_new((uint8_t[VMA_UUID_BYTES]){ 0 }, backup->volume.ctime_s);
    shared->fds = g_array_new(FALSE, FALSE, sizeof(int));
    start_thread(shared, open_backup);
    if (await(reader, error) == NULL) {
        return false;
    }
    if (shared->error != NULL && q_error_errno(shared->error) != 0) {
        return blame_damage(reader, shared->error, error);
    }
    return shared->error == NULL || q_propagate_error(error, &shared->error);
}

ResticReader *
restic_reader_open(const QSection *section, const char *name, ResticReadFlags flags, GError **error)
{
    g_autoptr(ResticReader) reader = g_new0(ResticReader, 1);

    reader->store = restic_store_open(section, NULL, error);
    g_autoptr(ResticCatalog) catalog =
        reader->store != NULL ? restic_catalog_open(reader->store, error) : NULL;
    g_autoptr(StorageVolume) volume =
        catalog != NULL ? restic_backup_find(catalog, name, error) : NULL;
    if (volume == NULL) {
        return NULL;
    }
    const ResticBackup *backup = restic_backup_of(volume);
    g_autofree char *repository = restic_name_text(&backup->name);
    reader->repository = restic_repository_open(reader->store, repository, error);
    if (reader->repository == NULL) {
        return NULL;
    }
    /* A full, read-only or locked storage must not prevent a restore. Without the lock, a prune can
     * make a read fail, but never return other data. */
    reader->lock = (flags & RESTIC_READ_UNLOCKED) != 0 || reader->store->read_only
                       ? NULL
                       : restic_lock_take(reader->repository, getpid(), NULL);
    if (!mount_backup(reader, backup, (flags & RESTIC_READ_FOR_VM) != 0, error)) {
        q_prefix_error(error, "backup '%s': ", volume->volid);
        return NULL;
    }
    return g_steal_pointer(&reader);
}

void
restic_reader_close(ResticReader *reader)
{
    if (reader == NULL) {
        return;
    }
    if (reader->shared != NULL) {
        g_cancellable_cancel(reader->shared->closed);
        for (int i = 0; i < THREADS; i++) {
            g_async_queue_push_front(reader->shared->wanted, reader->shared);
        }
    }
    restic_mount_stop(reader->mount);
    if (reader->shared != NULL) { /* closing a file of the mount can block too */
        g_thread_unref(backup_thread_new("restic-close", shared_release, reader->shared));
    }
    restic_lock_release(reader->lock);
    restic_repository_free(reader->repository);
    restic_store_free(reader->store);
    g_free(reader);
}

const VmaHeader *
restic_reader_header(const ResticReader *reader)
{
    return reader->shared->header;
}

const char *
restic_reader_repository(const ResticReader *reader)
{
    return reader->repository->name;
}

ResticMount *
restic_reader_mount(const ResticReader *reader, const char **directory)
{
    if (directory != NULL) {
        *directory = reader->shared->directory;
    }
    return reader->mount;
}

const ResticDisk *
restic_reader_skip(ResticReader *reader, const VmaDevice *device)
{
    reader->is_skipped[device->id] = true;
    return reader->shared->disks->pdata[device->id - 1];
}

/* ------------------------------------------------------------------ reading the disks */

/* One disk, which is delivered in order while the threads read ahead. */
typedef struct {
    ResticReader *reader;
    const ResticDisk *disk;
    const VmaDevice *device;
    int fd;
    VmaContent content;
    gpointer data;
    size_t next_chunk;           /* the first that was not considered for a request */
    size_t requested, delivered; /* counts, which also select the request */
} Pass;

static void
request_ahead(Pass *pass)
{
    Shared *shared = pass->reader->shared;
    size_t count = restic_disk_chunks(pass->disk);

    for (; pass->next_chunk < count && pass->requested - pass->delivered < REQUESTS;
         pass->next_chunk++) {
        if (restic_disk_has_data(pass->disk, pass->next_chunk)) {
            Request *request = &shared->requests[pass->requested++ % REQUESTS];

            *request = (Request){ .fd = pass->fd,
                                  .offset = (uint64_t)pass->next_chunk * pass->disk->chunk_bytes,
                                  .length = restic_disk_chunk_length(pass->disk, pass->next_chunk),
                                  .bytes = request->bytes };
            g_async_queue_push(shared->wanted, request);
        }
    }
}

static bool
is_zero_block(const Request *request, size_t at)
{
    return restic_is_zero(request->bytes + at, MIN(request->length - at, VMA_BLOCK_BYTES));
}

/* Blocks of zeros within a chunk stay holes too. */
static bool
deliver_blocks(const Pass *pass, const Request *request, GError **error)
{
    for (size_t at = 0, end; at < request->length; at = end) {
        bool is_zero = is_zero_block(request, at);

        end = at + VMA_BLOCK_BYTES;
        while (end < request->length && is_zero_block(request, end) == is_zero) {
            end += VMA_BLOCK_BYTES;
        }
        end = MIN(end, request->length);
        if (!pass->content(pass->data, pass->device, request->offset + at,
                           is_zero ? NULL : request->bytes + at, end - at, error)) {
            return false;
        }
    }
    return true;
}

static bool
deliver_data(Pass *pass, GError **error)
{
    request_ahead(pass);
    Request *oldest = &pass->reader->shared->requests[pass->delivered++ % REQUESTS];

    while (!oldest->is_done) {
        Request *done = await(pass->reader, error);

        if (done == NULL) {
            return false;
        }
        done->is_done = true;
    }
    if (oldest->failure != 0) {
        g_autoptr(GError) cause = NULL;

        q_set_error_errno(&cause, oldest->failure, "cannot read %s at byte %" G_GUINT64_FORMAT,
                          pass->disk->key, oldest->offset);
        return restic_mount_check(pass->reader->mount, pass->reader->completed, error)
               && blame_damage(pass->reader, cause, error);
    }
    return deliver_blocks(pass, oldest, error);
}

/* @index: (inout): moves to the last chunk of the run */
static bool
deliver_zeros(const Pass *pass, size_t *index, GError **error)
{
    const ResticDisk *disk = pass->disk;
    uint64_t offset = (uint64_t)*index * disk->chunk_bytes;
    size_t end = MIN(*index + ZERO_RUN_CHUNKS, restic_disk_chunks(disk));

    while (*index + 1 < end && !restic_disk_has_data(disk, *index + 1)) {
        ++*index;
    }
    uint64_t length = MIN((uint64_t)(*index + 1) * disk->chunk_bytes, disk->size_bytes) - offset;
    return (!q_stop_take() || q_set_error(error, Q_ERROR_BUSY, "interrupted by signal"))
           && pass->content(pass->data, pass->device, offset, NULL, (size_t)length, error);
}

bool
restic_reader_run(ResticReader *reader, VmaContent content, gpointer data, GError **error)
{
    Shared *shared = reader->shared;
    bool ok = true;

    g_assert(shared->requests[0].bytes == NULL);
    for (size_t i = 0; i < REQUESTS; i++) {
        shared->requests[i].bytes = g_aligned_alloc(1, RESTIC_LARGE_CHUNK_BYTES, VMA_BLOCK_BYTES);
    }
    for (int i = 0; i < THREADS; i++) {
        start_thread(shared, serve);
    }
    for (guint i = 0; ok && i < shared->disks->len; i++) {
        Pass pass = { .reader = reader,
                      .disk = shared->disks->pdata[i],
                      .device = shared->header->devices->pdata[i],
                      .fd = g_array_index(shared->fds, int, i),
                      .content = content,
                      .data = data };

        if (reader->is_skipped[pass.device->id]) {
            continue;
        }
        for (size_t index = 0; ok && index < restic_disk_chunks(pass.disk); index++) {
            ok = restic_disk_has_data(pass.disk, index) ? deliver_data(&pass, error)
                                                        : deliver_zeros(&pass, &index, error);
        }
    }
    return ok;
}
