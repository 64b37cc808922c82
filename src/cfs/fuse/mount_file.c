#include "cfs/fuse/mount_priv.h"
#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include "cfs/fuse/writing.h"
#include "cfs/host/guard.h"
#include "cfs/host/history.h"
#include "cfs/host/secret.h"
#include "sys/log.h"

/*
 * Open files. Writes are collected and become one update at close(), fsync() or the last release;
 * nothing, if the content did not change. Who reads sees the visible version; who writes sees what
 * it has written.
 *
 * A signal ends the wait for a flush, not the flush: the retried call waits for it again. If a
 * flush fails, every later write, fsync() and close() fails on each handle that may have had data
 * in it, until that handle truncates the file to nothing.
 */

enum { PIDS_MAX = 16 }; /* writers of one file that are remembered */

/* One flush under way. */
typedef struct {
    Writing *writing;
    uint64_t serial;
} Flight;

struct Writing {
    CfsMount *mount;
    uint64_t inode;      /* of the tree; of a draft: the number that the kernel has */
    GPtrArray *handles;  /* Handle that may write */
    WriteBuffer *buffer; /* NULL: nobody has written since the last flush ended */
    GQueue flights;      /* Flight, oldest first */
    uint64_t last_serial;
    GQueue waiters; /* Waiter, oldest first */
    pid_t pids[PIDS_MAX];
    unsigned pid_count;
    GBytes *emptied; /* resources.cfg before a flush that left it empty; or NULL */
};

typedef struct {
    Writing *writing;  /* NULL: only reads, or virtual */
    GBytes *content;   /* for reading, as of the last read from the start */
    int virtual_index; /* -1: a stored file */
    bool append;
    bool gets_no_secret; /* not root has opened it */
    bool ended;          /* the last read found nothing more */
    bool sync;           /* O_SYNC or O_DSYNC */
    bool wrote;          /* since the last flush began */
    uint64_t flushed_by; /* serial of the last flush with its writes */
    int lost_errnum;     /* what it wrote may not be stored */
    int missed_errnum;   /* for its next fsync(): what another handle wrote may not be stored */
} Handle;

/* A close(), fsync() or synchronous write that waits for the flushes up to @serial. */
typedef struct {
    Writing *writing;
    fuse_req_t req;
    uint64_t serial;
    int errnum;
    size_t written; /* of a write; else 0 */
    guint interrupt_source;
} Waiter;

static Handle *
handle_of(struct fuse_file_info *fi)
{
    return (Handle *)(uintptr_t)fi->fh;
}

/* ------------------------------------------------------------------ who writes */

void
writing_free(gpointer data)
{
    Writing *writing = data;

    write_buffer_free(writing->buffer);
    g_clear_pointer(&writing->emptied, g_bytes_unref);
    g_ptr_array_unref(writing->handles);
    g_free(writing);
}

static Writing *
writing_join(CfsMount *mount, uint64_t inode, Handle *handle)
{
    Writing *writing = g_hash_table_lookup(mount->writing, &inode);

    if (writing == NULL) {
        writing = g_new0(Writing, 1);
        writing->mount = mount;
        writing->inode = inode;
        writing->handles = g_ptr_array_new();
        g_hash_table_insert(mount->writing, &writing->inode, writing);
    }
    g_ptr_array_add(writing->handles, handle);
    return writing;
}

static void
writing_drop_if_unused(Writing *writing)
{
    if (writing->handles->len == 0 && writing->flights.length == 0) {
        g_hash_table_remove(writing->mount->writing, &writing->inode);
    }
}

static void
remember_pid(Writing *writing, pid_t pid)
{
    for (unsigned i = 0; i < MIN(writing->pid_count, PIDS_MAX); i++) {
        if (writing->pids[i] == pid) {
            return;
        }
    }
    writing->pids[writing->pid_count++ % PIDS_MAX] = pid;
}

bool
writing_length(const CfsMount *mount, uint64_t inode, pid_t pid, uint64_t *length)
{
    const Writing *writing = g_hash_table_lookup(mount->writing, &inode);

    if (writing == NULL || writing->buffer == NULL) {
        return false;
    }
    for (unsigned i = 0; i < MIN(writing->pid_count, PIDS_MAX); i++) {
        if (writing->pids[i] == pid) {
            *length = write_buffer_length(writing->buffer);
            return true;
        }
    }
    return false;
}

static WriteBuffer *
writing_buffer(Writing *writing)
{
    if (writing->buffer == NULL) {
        const TreeEntry *entry = tree_find(mount_tree(writing->mount), writing->inode);
        writing->buffer = write_buffer_new(entry != NULL ? entry->data : NULL);
    }
    return writing->buffer;
}

/* ------------------------------------------------------------------ flush */

/* A file that is not in the tree yet, and comes there with its first content (mount_create.c). */
static bool
is_draft(const Writing *writing)
{
    return mount_is_new(writing->inode);
}

/* Its first content is in the tree: from now on it is a file like others. */
static void
draft_made(Writing *writing)
{
    CfsMount *mount = writing->mount;
    const TreeEntry *entry = tree_lookup(mount_tree(mount), CFS_GUARDED_PATH);

    if (entry == NULL || entry->type != TREE_FILE
        || g_hash_table_contains(mount->writing, &entry->inode)) {
        return; /* gone again, or another's: what is written from now on is refused */
    }
    newborn_made(mount, writing->inode, entry);
    g_hash_table_steal(mount->writing, &writing->inode);
    writing->inode = entry->inode;
    g_hash_table_insert(mount->writing, &writing->inode, writing);
}

static void
reply_flushed(fuse_req_t req, int errnum, size_t written)
{
    if (errnum == 0 && written > 0) {
        fuse_reply_write(req, written);
    } else {
        fuse_reply_err(req, errnum);
    }
}

static void
waiter_end(Waiter *waiter, int errnum)
{
    g_queue_remove(&waiter->writing->waiters, waiter);
    g_clear_handle_id(&waiter->interrupt_source, g_source_remove);
    reply_flushed(waiter->req, errnum, waiter->written);
    g_free(waiter);
}

static gboolean
on_interrupt_later(gpointer data)
{
    Waiter *waiter = data;

    waiter->interrupt_source = 0;
    waiter_end(waiter, EINTR);
    return G_SOURCE_REMOVE;
}

/* libfuse calls this with the request's lock held, under which it cannot be answered. */
static void
on_interrupt(fuse_req_t req, void *data)
{
    Waiter *waiter = data;

    if (waiter->interrupt_source == 0) {
        waiter->interrupt_source =
            g_idle_add_full(G_PRIORITY_HIGH, on_interrupt_later, waiter, NULL);
    }
}

/* The flush @serial has failed. Later flushes and the buffer were built on its content, so the
 * writers of those fail too, and the next writer begins with what is visible. */
static void
lose_writes(Writing *writing, uint64_t serial, int errnum)
{
    for (guint i = 0; i < writing->handles->len; i++) {
        Handle *handle = writing->handles->pdata[i];

        if (handle->wrote || handle->flushed_by >= serial) {
            handle->lost_errnum = errnum;
            handle->wrote = false;
        } else {
            handle->missed_errnum = errnum;
        }
    }
    for (GList *at = writing->waiters.head; at != NULL; at = at->next) {
        Waiter *waiter = at->data;

        waiter->errnum = waiter->serial >= serial ? errnum : waiter->errnum;
    }
    g_clear_pointer(&writing->buffer, write_buffer_free);
}

static void
flight_end(Flight *flight, int errnum)
{
    Writing *writing = flight->writing;
    Waiter *waiter;

    if (errnum != 0) {
        lose_writes(writing, flight->serial, errnum);
    } else if (is_draft(writing)) {
        draft_made(writing);
    }
    g_queue_remove(&writing->flights, flight);
    g_free(flight);
    const Flight *oldest = g_queue_peek_head(&writing->flights);
    while ((waiter = g_queue_peek_head(&writing->waiters)) != NULL
           && (oldest == NULL || waiter->serial < oldest->serial)) {
        waiter_end(waiter, waiter->errnum);
    }
    if (oldest == NULL && writing->buffer != NULL && !write_buffer_dirty(writing->buffer)) {
        g_clear_pointer(&writing->buffer, write_buffer_free);
    }
    writing_drop_if_unused(writing);
}

static void
on_flushed(const CfsOutcome *outcome, gpointer data)
{
    flight_end(data, cfs_outcome_errno(outcome));
}

/* Returns: errno, or 0 with @update */
static int
build_draft(Writing *writing, Update **result)
{
    CfsMount *mount = writing->mount;
    const void *data = write_buffer_data(writing->buffer);
    size_t length = write_buffer_length(writing->buffer);
    g_autoptr(GBytes) content = g_bytes_new(data, length);
    g_autoptr(Update) update = update_new();

    if (tree_lookup(mount_tree(mount), CFS_GUARDED_PATH) != NULL) {
        return EEXIST; /* somebody else was as quick */
    }
    int errnum = mount_guard(mount, CFS_GUARDED_PATH, data, length, update);
    if (errnum != 0) {
        return errnum;
    }
    update_create(update, CFS_GUARDED_PATH, content, true);
    write_buffer_free(writing->buffer);
    writing->buffer = write_buffer_new(content);
    *result = g_steal_pointer(&update);
    return 0;
}

static void
on_restored(const CfsOutcome *outcome, gpointer data)
{
    if (cfs_outcome_errno(outcome) != 0) {
        q_warn("cannot restore '" CFS_RESOURCES_PATH "' after a refused write: %s",
               g_strerror(cfs_outcome_errno(outcome)));
    }
}

/* A shell's redirection commits an empty file first. If what follows is refused, every VM would be
 * left without HA. */
static void
restore_emptied(Writing *writing, const TreeEntry *entry, const char *path)
{
    g_autoptr(GBytes) content = g_steal_pointer(&writing->emptied);

    if (content == NULL || tree_entry_size(entry) > 0) {
        return;
    }
    Update *update = update_new();
    update_if_version(update, path, entry->version);
    update_write(update, path, content);
    cfs_history_update(writing->mount->history,
                       (CfsWriter){ .pid = writing->pids[0], .continues = true }, update,
                       on_restored, NULL, NULL);
}

/* Returns: errno, or 0 with @update (NULL: nothing changed) */
static int
build_flush(Writing *writing, Update **result)
{
    if (is_draft(writing)) {
        return build_draft(writing, result);
    }
    CfsMount *mount = writing->mount;
    const TreeEntry *entry = tree_find(mount_tree(mount), writing->inode);
    g_autoptr(Update) update = update_new();

    if (entry == NULL) {
        return ENOENT; /* removed meanwhile, or replaced by another file */
    }
    if (writing->flights.length == 0 && cfs_host_tree_is_certain(mount->host)
        && write_buffer_equals(writing->buffer, entry->data)) {
        return 0;
    }
    g_autofree char *path = tree_path(mount_tree(mount), entry);
    int errnum = mount_guard(mount, path, write_buffer_data(writing->buffer),
                             write_buffer_length(writing->buffer), update);
    if (errnum != 0) {
        restore_emptied(writing, entry, path);
        return errnum;
    }
    if (writing->emptied == NULL && write_buffer_length(writing->buffer) == 0
        && strcmp(path, CFS_RESOURCES_PATH) == 0) {
        writing->emptied = g_bytes_ref(entry->data);
    }
    write_buffer_flush(writing->buffer, path, update);
    *result = g_steal_pointer(&update);
    return 0;
}

/* What the handles have written is in the flush @serial, or needs none (0). */
static void
hand_over(Writing *writing, uint64_t serial)
{
    for (guint i = 0; i < writing->handles->len; i++) {
        Handle *handle = writing->handles->pdata[i];

        handle->flushed_by = handle->wrote ? serial : handle->flushed_by;
        handle->wrote = false;
    }
}

/* Replies to @req (nullable) when the flushes under way have ended. */
static void
wait_for_flights(Writing *writing, fuse_req_t req, size_t written)
{
    if (req == NULL) {
        return;
    }
    if (writing->flights.length == 0) {
        reply_flushed(req, 0, written);
        return;
    }
    Waiter *waiter = g_new(Waiter, 1);
    *waiter = (Waiter){
        .writing = writing, .req = req, .serial = writing->last_serial, .written = written
    };
    g_queue_push_tail(&writing->waiters, waiter);
    if (written == 0) { /* a write that is retried would append its data twice */
        fuse_req_interrupt_func(req, on_interrupt, waiter);
    }
}

static void
start_flight(Writing *writing, Update *update, fuse_req_t req, size_t written)
{
    Flight *flight = g_new(Flight, 1);

    *flight = (Flight){ .writing = writing, .serial = ++writing->last_serial };
    g_queue_push_tail(&writing->flights, flight);
    hand_over(writing, flight->serial);
    wait_for_flights(writing, req, written);
    CfsWriter writer = { .pid = writing->pids[0], .continues = flight->serial > 1 };
    cfs_history_update(writing->mount->history, writer, update, on_flushed, flight, NULL);
}

/* Shells close a copy of their descriptor before anything is written to the other. An empty
 * corosync.conf is refused, but what is written next still begins with nothing. */
static bool
is_empty_conf(const Writing *writing)
{
    const Tree *tree = mount_tree(writing->mount);
    const TreeEntry *conf = tree_lookup(tree, CFS_GUARDED_PATH);

    return write_buffer_length(writing->buffer) == 0
           && (is_draft(writing) || (conf != NULL && conf->inode == writing->inode));
}

typedef struct {
    fuse_req_t req;
    uint64_t inode;
    size_t written;
} ConfFlush;

static void flush_for(Writing *writing, fuse_req_t req, size_t written);

static void
on_flush_tested(int errnum, gpointer data)
{
    g_autofree ConfFlush *flush = data;
    Writing *writing = g_hash_table_lookup(mount_of(flush->req)->writing, &flush->inode);

    if (writing != NULL && errnum != 0) {
        lose_writes(writing, UINT64_MAX, errnum);
    }
    /* Without a buffer, another request has stored or dropped these writes meanwhile. */
    if (writing == NULL || writing->buffer == NULL) {
        fuse_reply_err(flush->req, errnum != 0 ? errnum : EIO);
    } else {
        flush_for(writing, flush->req, flush->written);
    }
}

/* Returns: whether @req now waits for Corosync's test of a changed corosync.conf */
static bool
awaits_test(Writing *writing, fuse_req_t req, size_t written)
{
    const TreeEntry *conf = tree_lookup(mount_tree(writing->mount), CFS_GUARDED_PATH);

    if (conf == NULL || conf->inode != writing->inode
        || write_buffer_equals(writing->buffer, conf->data)) {
        return false;
    }
    g_autoptr(GBytes) content =
        g_bytes_new(write_buffer_data(writing->buffer), write_buffer_length(writing->buffer));
    if (mount_conf_is_tested(writing->mount, content)) {
        return false;
    }
    ConfFlush *flush = g_new(ConfFlush, 1);
    *flush = (ConfFlush){ req, writing->inode, written };
    mount_test_conf(writing->mount, content, on_flush_tested, flush);
    return true;
}

/* Replies to @req (nullable) when all that was written so far is durable; to a write with @written.
 * Without handles, @writing may be freed by it. */
static void
flush_for(Writing *writing, fuse_req_t req, size_t written)
{
    Update *update = NULL;

    if (writing->buffer == NULL || !write_buffer_dirty(writing->buffer)) {
        wait_for_flights(writing, req, written);
        return;
    }
    bool empty_conf = is_empty_conf(writing);
    if (req != NULL && !empty_conf && awaits_test(writing, req, written)) {
        return;
    }
    int errnum = empty_conf ? EINVAL : build_flush(writing, &update);
    if (update != NULL) {
        start_flight(writing, update, req, written);
        return;
    }
    if (errnum == 0) { /* unchanged */
        hand_over(writing, 0);
        g_clear_pointer(&writing->buffer, write_buffer_free);
    } else if (!empty_conf) {
        lose_writes(writing, UINT64_MAX, errnum);
    }
    if (req != NULL) {
        reply_flushed(req, errnum, written);
    }
}

bool
mount_settle(CfsMount *mount, const TreeEntry *entry)
{
    Writing *writing = g_hash_table_lookup(mount->writing, &entry->inode);

    if (writing == NULL || writing->buffer == NULL) {
        return false;
    }
    flush_for(writing, NULL, 0);
    return true;
}

void
mount_flush(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *fi)
{
    const Handle *handle = handle_of(fi);

    if (handle->writing == NULL || handle->lost_errnum != 0) {
        fuse_reply_err(req, handle->lost_errnum);
    } else {
        flush_for(handle->writing, req, 0);
    }
}

/* Covers what any handle has written, also when it is called on one that only reads. */
void
mount_fsync(fuse_req_t req, fuse_ino_t ino, int datasync, struct fuse_file_info *fi)
{
    Handle *handle = handle_of(fi);
    const TreeEntry *entry = mount_entry(mount_of(req), ino);
    Writing *writing = handle->writing == NULL && entry != NULL
                           ? g_hash_table_lookup(mount_of(req)->writing, &entry->inode)
                           : handle->writing;
    int errnum = handle->lost_errnum != 0 ? handle->lost_errnum : handle->missed_errnum;

    handle->missed_errnum = 0;
    for (guint i = 0; handle->writing == NULL && writing != NULL && i < writing->handles->len;
         i++) {
        errnum = MAX(errnum, ((const Handle *)writing->handles->pdata[i])->lost_errnum);
    }
    if (writing == NULL || errnum != 0) {
        fuse_reply_err(req, errnum);
    } else {
        flush_for(writing, req, 0);
    }
}

void
mount_release(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *fi)
{
    Handle *handle = handle_of(fi);
    Writing *writing = handle->writing;

    if (writing != NULL) {
        if (writing->handles->len == 1) {
            flush_for(writing, NULL, 0);
        }
        g_ptr_array_remove_fast(writing->handles, handle);
        writing_drop_if_unused(writing);
    }
    newborn_released(mount_of(req), ino);
    mount_handle_free(fi);
    fuse_reply_err(req, 0);
}

/* ------------------------------------------------------------------ open */

static bool
may_write(int flags)
{
    return (flags & O_ACCMODE) != O_RDONLY || (flags & O_TRUNC);
}

void
mount_handle_new(struct fuse_file_info *fi)
{
    Handle *handle = g_new0(Handle, 1);

    handle->virtual_index = -1;
    handle->append = (fi->flags & O_APPEND) != 0;
    handle->sync = (fi->flags & O_DSYNC) != 0; /* O_SYNC includes it */
    fi->fh = (uintptr_t)handle;
    fi->direct_io = 1;
}

void
mount_handle_free(struct fuse_file_info *fi)
{
    Handle *handle = handle_of(fi);

    g_clear_pointer(&handle->content, g_bytes_unref);
    g_free(handle);
}

void
mount_handle_bind(CfsMount *mount, const TreeEntry *entry, struct fuse_file_info *fi, pid_t pid)
{
    Handle *handle = handle_of(fi);

    if (may_write(fi->flags)) {
        handle->writing = writing_join(mount, entry->inode, handle);
        remember_pid(handle->writing, pid);
    }
    if ((fi->flags & O_TRUNC)
        && (tree_entry_size(entry) > 0 || handle->writing->buffer != NULL
            || handle->writing->flights.length > 0 || !cfs_host_tree_is_certain(mount->host))) {
        write_buffer_truncate(writing_buffer(handle->writing), 0);
        handle->wrote = true;
    }
}

void
mount_handle_draft(CfsMount *mount, fuse_ino_t ino, struct fuse_file_info *fi, pid_t pid)
{
    Handle *handle = handle_of(fi);

    handle->writing = writing_join(mount, ino, handle);
    handle->wrote = true;
    remember_pid(handle->writing, pid);
    /* Also who writes nothing learns at close() that an empty file is refused. */
    write_buffer_truncate(writing_buffer(handle->writing), 0);
}

/* Returns: errno */
static int
open_virtual(CfsMount *mount, int index, struct fuse_file_info *fi)
{
    if ((fi->flags & O_TRUNC) && !cfs_virtual_takes_writes(index)) {
        return EIO;
    }
    Handle *handle = g_new0(Handle, 1);
    char *text = cfs_virtual_text(mount->virtual, index);

    handle->virtual_index = index;
    handle->content = g_bytes_new_take(text, strlen(text));
    fi->fh = (uintptr_t)handle;
    fi->direct_io = 1;
    return 0;
}

static bool
is_roots_secret(const CfsMount *mount, const TreeEntry *entry)
{
    return cfs_secret_is_roots(mount_tree(mount), entry, cfs_host_node(mount->host));
}

void
mount_open(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *fi)
{
    CfsMount *mount = mount_of(req);
    /* Who wants to write gets what has that name now: at ESTALE the kernel looks for it again. */
    const TreeEntry *entry =
        may_write(fi->flags) ? mount_entry(mount, ino) : mount_last(mount, ino);
    bool is_root = fuse_req_ctx(req)->uid == 0;
    int errnum = 0;

    if (mount_is_virtual(ino)) {
        errnum = open_virtual(mount, mount_virtual_index(ino), fi);
    } else if (entry == NULL || entry->type != TREE_FILE) {
        errnum = entry == NULL ? ESTALE : EISDIR;
    } else if ((may_write(fi->flags) && !cfs_host_writable(mount->host))
               || (!is_root && is_roots_secret(mount, entry))) {
        errnum = EACCES;
    } else {
        mount_handle_new(fi);
        handle_of(fi)->gets_no_secret = !is_root;
        mount_handle_bind(mount, entry, fi, fuse_req_ctx(req)->pid);
    }
    if (errnum != 0) {
        fuse_reply_err(req, errnum);
    } else {
        fuse_reply_open(req, fi);
    }
}

/* ------------------------------------------------------------------ read and write */

void
mount_read(fuse_req_t req, fuse_ino_t ino, size_t size, off_t offset, struct fuse_file_info *fi)
{
    CfsMount *mount = mount_of(req);
    Handle *handle = handle_of(fi);
    const char *data;
    gsize length;

    if (handle->writing != NULL && handle->writing->buffer != NULL) {
        data = write_buffer_data(handle->writing->buffer);
        length = write_buffer_length(handle->writing->buffer);
    } else {
        /* One version from start to end; whoever reads from the start again gets the newest, and so
         * does who comes back to the end for more ('tail -f'). */
        const TreeEntry *entry = mount_last(mount, ino);
        if (entry != NULL && (offset == 0 || handle->content == NULL || handle->ended)) {
            /* It may have been opened before the secret was written. */
            if (handle->gets_no_secret && is_roots_secret(mount, entry)) {
                fuse_reply_err(req, EACCES);
                return;
            }
            g_clear_pointer(&handle->content, g_bytes_unref);
            handle->content = g_bytes_ref(entry->data);
        }
        if (handle->content == NULL) {
            fuse_reply_err(req, ENOENT);
            return;
        }
        data = g_bytes_get_data(handle->content, &length);
    }
    handle->ended = (gsize)offset >= length;
    if (handle->ended) {
        fuse_reply_buf(req, NULL, 0);
    } else {
        fuse_reply_buf(req, data + offset, MIN(size, length - (gsize)offset));
    }
}

void
mount_write(fuse_req_t req, fuse_ino_t ino, const char *data, size_t size, off_t offset,
            struct fuse_file_info *fi)
{
    CfsMount *mount = mount_of(req);
    Handle *handle = handle_of(fi);
    Writing *writing = handle->writing;

    if (handle->virtual_index >= 0) {
        int errnum = cfs_virtual_write(mount->virtual, handle->virtual_index, data, size);
        if (errnum != 0) {
            fuse_reply_err(req, errnum);
        } else {
            fuse_reply_write(req, size);
        }
        return;
    }
    if (writing == NULL || !cfs_host_writable(mount->host)) {
        fuse_reply_err(req, writing == NULL ? EBADF : EACCES);
        return;
    }
    if (handle->lost_errnum != 0) {
        fuse_reply_err(req, handle->lost_errnum);
        return;
    }
    if (handle->append) {
        offset = write_buffer_length(writing_buffer(writing));
    }
    if (offset > TREE_FILE_MAX || size > TREE_FILE_MAX - (size_t)offset) {
        fuse_reply_err(req, EFBIG);
        return;
    }
    write_buffer_write(writing_buffer(writing), offset, data, size);
    handle->wrote = true;
    remember_pid(writing, fuse_req_ctx(req)->pid);
    if (handle->sync && size > 0) {
        flush_for(writing, req, size);
    } else {
        fuse_reply_write(req, size);
    }
}

int
mount_truncate(fuse_req_t req, struct fuse_file_info *fi, off_t length)
{
    Handle *handle = handle_of(fi);
    Writing *writing = handle->writing;

    if (writing == NULL) {
        return EINVAL;
    }
    if (!cfs_host_writable(writing->mount->host)) {
        return EACCES;
    }
    if (length > TREE_FILE_MAX) {
        return EFBIG;
    }
    if (handle->lost_errnum != 0 && length > 0) {
        return handle->lost_errnum;
    }
    if ((size_t)length != write_buffer_length(writing_buffer(writing)) || handle->lost_errnum != 0
        || !cfs_host_tree_is_certain(writing->mount->host)) {
        write_buffer_truncate(writing->buffer, length);
        handle->wrote = true;
        handle->lost_errnum = 0;
    }
    remember_pid(writing, fuse_req_ctx(req)->pid);
    return 0;
}
