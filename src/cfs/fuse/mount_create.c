#include "cfs/fuse/mount_priv.h"
#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>
#include "cfs/host/guard.h"
#include "cfs/host/history.h"

/*
 * Making a file. The kernel holds the folder's lock until CREATE is answered. Were it answered only
 * when a majority has the file, one process at a time could make files in a folder, and without
 * quorum everybody who looks into it would hang along. But before open() returns, the kernel also
 * asks for the attributes of the new file, with the lock given back: that is the question that we
 * let wait, and its answer is what open() returns. Meanwhile the file has an inode number of ours,
 * the tree's not being known yet; the kernel keeps it for as long as it remembers the file.
 *
 * Whether this kernel does ask is tried once, at the mount: see mount_try_kernel().
 *
 * corosync.conf is guarded (guard.h), and an empty one would never do: it is a draft until its
 * first flush, and comes into the tree with its content, in one update.
 */

#define TRIAL_NAME ".quorate-trial"
#define TRIAL_INO MOUNT_NEW_BASE
#define TRIAL_ERRNUM EDQUOT /* that nothing else here can give */

struct Newborn {
    CfsMount *mount;
    fuse_ino_t ino;
    uint64_t inode;   /* of the tree, once it is made; else 0 */
    uint64_t lookups; /* that the kernel has not taken back */
    uint64_t number;  /* of the host's call */
    bool pending;
    bool replied; /* CREATE was answered before the file was made */
    bool draft;   /* made by its first flush */
    int errnum;   /* why it was not made */
    char *path;
    pid_t pid;
    struct fuse_file_info fi; /* fh 0: closed already */
    GPtrArray *asking;        /* fuse_req_t: GETATTR of open() */
};

/* ------------------------------------------------------------------ numbers */

void
newborn_free(gpointer data)
{
    Newborn *newborn = data;

    g_ptr_array_unref(newborn->asking);
    g_free(newborn->path);
    g_free(newborn);
}

static Newborn *
newborn_of(const CfsMount *mount, fuse_ino_t ino)
{
    return mount_is_new(ino) ? g_hash_table_lookup(mount->newborns, &ino) : NULL;
}

uint64_t
newborn_inode(const CfsMount *mount, fuse_ino_t ino)
{
    const Newborn *newborn = newborn_of(mount, ino);

    return newborn != NULL && newborn->inode != 0 ? newborn->inode : UINT64_MAX;
}

fuse_ino_t
newborn_number(const CfsMount *mount, uint64_t inode)
{
    const Newborn *newborn = g_hash_table_lookup(mount->born, &inode);

    return newborn != NULL ? newborn->ino : mount_ino(inode);
}

fuse_ino_t
newborn_look_up(CfsMount *mount, uint64_t inode)
{
    Newborn *newborn = g_hash_table_lookup(mount->born, &inode);

    if (newborn == NULL) {
        return mount_ino(inode);
    }
    newborn->lookups++;
    return newborn->ino;
}

static void
drop_if_forgotten(Newborn *newborn)
{
    CfsMount *mount = newborn->mount;

    if (newborn->pending || newborn->lookups > 0) {
        return;
    }
    if (g_hash_table_lookup(mount->born, &newborn->inode) == newborn) {
        g_hash_table_remove(mount->born, &newborn->inode);
    }
    g_hash_table_remove(mount->known, &newborn->ino);
    g_hash_table_remove(mount->newborns, &newborn->ino);
}

void
mount_forget(fuse_req_t req, fuse_ino_t ino, uint64_t lookups)
{
    Newborn *newborn = newborn_of(mount_of(req), ino);

    if (newborn != NULL) {
        newborn->lookups -= MIN(lookups, newborn->lookups);
        drop_if_forgotten(newborn);
    } else {
        g_hash_table_remove(mount_of(req)->folders, &ino);
        mount_unknow(mount_of(req), ino, lookups);
    }
    fuse_reply_none(req);
}

bool
newborn_is_draft(const CfsMount *mount, fuse_ino_t ino)
{
    const Newborn *newborn = newborn_of(mount, ino);

    return newborn != NULL && newborn->draft;
}

static void
newborn_is(Newborn *newborn, const TreeEntry *entry)
{
    newborn->draft = false;
    newborn->inode = entry->inode;
    g_hash_table_insert(newborn->mount->born, &newborn->inode, newborn);
    mount_know(newborn->mount, newborn->ino, entry);
}

void
newborn_made(CfsMount *mount, fuse_ino_t ino, const TreeEntry *entry)
{
    Newborn *newborn = newborn_of(mount, ino);

    if (newborn != NULL) { /* else the kernel has forgotten it: its close() was interrupted */
        newborn_is(newborn, entry);
    }
}

/* ------------------------------------------------------------------ open() waits */

bool
newborn_getattr(fuse_req_t req, fuse_ino_t ino)
{
    Newborn *newborn = newborn_of(mount_of(req), ino);

    if (ino == TRIAL_INO) {
        fuse_reply_err(req, TRIAL_ERRNUM);
    } else if (newborn != NULL && newborn->pending) {
        g_ptr_array_add(newborn->asking, req);
        mount_interruptible(req, newborn->number);
    } else if (newborn != NULL && newborn->errnum != 0) {
        fuse_reply_err(req, newborn->errnum);
    } else {
        return false;
    }
    return true;
}

void
newborn_released(CfsMount *mount, fuse_ino_t ino)
{
    Newborn *newborn = newborn_of(mount, ino);

    if (newborn != NULL) {
        newborn->fi.fh = 0; /* open() was given up before it asked */
    }
}

/* Returns: errno */
static int
find_made(Newborn *newborn, const TreeEntry **entry)
{
    *entry = tree_lookup(mount_tree(newborn->mount), newborn->path);
    if (*entry == NULL) {
        return ENOENT; /* made, and already gone again: somebody else was as quick */
    }
    return (*entry)->type == TREE_FILE ? 0 : EISDIR;
}

static void
on_made(const CfsOutcome *outcome, gpointer data)
{
    Newborn *newborn = data;
    const TreeEntry *entry = NULL;

    newborn->pending = false;
    newborn->errnum = cfs_outcome_errno(outcome);
    if (newborn->errnum == 0) {
        newborn->errnum = find_made(newborn, &entry);
    }
    if (!newborn->replied) {
        return; /* known at once: mount_create() goes on */
    }
    if (newborn->errnum == 0) {
        newborn_is(newborn, entry);
        if (newborn->fi.fh != 0) {
            mount_handle_bind(newborn->mount, entry, &newborn->fi, newborn->pid);
        }
    }
    g_clear_pointer(&newborn->path, g_free);
    for (guint i = 0; i < newborn->asking->len; i++) {
        mount_getattr(newborn->asking->pdata[i], newborn->ino, NULL);
    }
    g_ptr_array_set_size(newborn->asking, 0);
    drop_if_forgotten(newborn);
}

/* ------------------------------------------------------------------ CREATE */

/* Returns: whether the kernel took the answer; else open() was interrupted. */
static bool
reply_new(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *fi)
{
    struct fuse_entry_param param = {
        .ino = ino, .attr = { .st_ino = ino, .st_mode = S_IFREG | 0600, .st_nlink = 1 }
    };

    mount_handle_new(fi);
    if (fuse_reply_create(req, &param, fi) == 0) {
        return true;
    }
    mount_handle_free(fi);
    fi->fh = 0;
    return false;
}

static void
reply_made(fuse_req_t req, const char *path, struct fuse_file_info *fi, int errnum)
{
    CfsMount *mount = mount_of(req);
    const TreeEntry *entry = errnum == 0 ? tree_lookup(mount_tree(mount), path) : NULL;

    if (entry == NULL || entry->type != TREE_FILE) {
        fuse_reply_err(req, errnum != 0 ? errnum : entry == NULL ? ENOENT : EISDIR);
        return;
    }
    struct fuse_entry_param param = { .ino = newborn_look_up(mount, entry->inode) };
    pid_t pid = fuse_req_ctx(req)->pid;
    mount_handle_new(fi);
    mount_handle_bind(mount, entry, fi, pid);
    mount_know(mount, param.ino, entry);
    mount_attr(mount, entry, pid, &param.attr);
    if (fuse_reply_create(req, &param, fi) != 0) {
        mount_unknow(mount, param.ino, 1);
    }
}

static void
created(MountCall *call, int errnum)
{
    reply_made(call->req, call->path, &call->fi, errnum);
}

static Newborn *
newborn_new(fuse_req_t req, const struct fuse_file_info *fi)
{
    CfsMount *mount = mount_of(req);
    Newborn *newborn = g_new0(Newborn, 1);

    newborn->mount = mount;
    newborn->ino = ++mount->last_new;
    newborn->pid = fuse_req_ctx(req)->pid;
    newborn->fi = *fi;
    newborn->asking = g_ptr_array_new();
    return newborn;
}

static void
create_draft(fuse_req_t req, const struct fuse_file_info *fi)
{
    CfsMount *mount = mount_of(req);

    if (!cfs_host_writable(mount->host)) {
        fuse_reply_err(req, EACCES);
        return;
    }
    Newborn *newborn = newborn_new(req, fi);
    newborn->draft = true;
    g_hash_table_insert(mount->newborns, &newborn->ino, newborn);
    if (reply_new(req, newborn->ino, &newborn->fi)) {
        newborn->lookups = 1;
        mount_handle_draft(mount, newborn->ino, &newborn->fi, newborn->pid);
    } else {
        drop_if_forgotten(newborn);
    }
}

static void
create_behind(fuse_req_t req, Update *update, char *path, const struct fuse_file_info *fi)
{
    CfsMount *mount = mount_of(req);
    Newborn *newborn = newborn_new(req, fi);

    newborn->pending = true;
    newborn->path = path;
    cfs_history_update(mount->history, (CfsWriter){ .pid = newborn->pid }, update, on_made, newborn,
                       &newborn->number);
    if (!newborn->pending) {
        reply_made(req, newborn->path, &newborn->fi, newborn->errnum);
        newborn_free(newborn);
        return;
    }
    g_hash_table_insert(mount->newborns, &newborn->ino, newborn);
    newborn->replied = true;
    newborn->lookups = reply_new(req, newborn->ino, &newborn->fi) ? 1 : 0;
}

void
mount_create(fuse_req_t req, fuse_ino_t parent, const char *name, mode_t mode,
             struct fuse_file_info *fi)
{
    CfsMount *mount = mount_of(req);
    int errnum = 0;
    g_autofree char *path = mount_child_path(mount, parent, name, &errnum);

    if (parent == FUSE_ROOT_ID && mount->trial != NULL && strcmp(name, TRIAL_NAME) == 0) {
        reply_new(req, TRIAL_INO, fi);
        return;
    }
    if (path == NULL || mount_name_is_virtual(parent, name)) {
        fuse_reply_err(req, path == NULL ? errnum : EACCES);
        return;
    }
    if (strcmp(path, CFS_GUARDED_PATH) == 0) {
        create_draft(req, fi);
        return;
    }
    if (parent == FUSE_ROOT_ID) {
        mount->root_creator = fuse_req_ctx(req)->pid;
        g_strlcpy(mount->root_created, name, sizeof mount->root_created);
    }
    g_autoptr(Update) update = update_new();
    g_autoptr(GBytes) nothing = g_bytes_new(NULL, 0);
    update_create(update, path, nothing, (fi->flags & O_EXCL) != 0);
    if (g_atomic_int_get(&mount->kernel_asks)) {
        create_behind(req, g_steal_pointer(&update), g_steal_pointer(&path), fi);
    } else {
        mount_call(req, g_steal_pointer(&update), created, g_steal_pointer(&path), 0, fi);
    }
}

/* ------------------------------------------------------------------ the trial */

static gpointer
trial_thread(gpointer data)
{
    CfsMount *mount = data;
    g_autofree char *path = g_build_filename(mount->path, TRIAL_NAME, NULL);

    /* Were the daemon killed now, the session's descriptor must not live on in this thread, which
     * waits for its answer. */
    if (close_range(3, ~0U, CLOSE_RANGE_UNSHARE) != 0) {
        return NULL;
    }
    int fd = open(path, O_CREAT | O_EXCL | O_WRONLY | O_CLOEXEC, 0600);
    if (fd < 0 && errno == TRIAL_ERRNUM) {
        g_atomic_int_set(&mount->kernel_asks, TRUE);
    }
    if (fd >= 0) {
        close(fd);
    }
    return NULL;
}

void
mount_try_kernel(CfsMount *mount)
{
    mount->last_new = TRIAL_INO;
    mount->trial = g_thread_new("trial", trial_thread, mount);
}
