#include "cfs/fuse/mount_priv.h"
#include <errno.h>
#include <string.h>
#include <sys/stat.h>
#include "sys/clock.h"

/* Looking: names, attributes, folders. All of it from the visible tree, at once. */

enum {
    BLOCK_BYTES = 4096,
    KEEP_S = 1, /* so long an answer that crosses a change on its way can be wrong */
};

/* ------------------------------------------------------------------ what the kernel knows */

/*
 * Between two questions of one call, and for as long as a file is open, others may remove or
 * replace it. Whoever found it still reads it as it was last: with files replaced by rename there
 * is no moment at which a reader finds nothing.
 */
typedef struct {
    fuse_ino_t ino;
    TreeEntry *entry;
    uint64_t lookups; /* that the kernel has not taken back */
} Known;

void
mount_known_free(gpointer data)
{
    Known *known = data;

    tree_entry_unref(known->entry);
    g_free(known);
}

static void
known_renew(Known *known, const TreeEntry *entry)
{
    if (known->entry != entry) {
        tree_entry_unref(known->entry);
        known->entry = tree_entry_ref((TreeEntry *)entry);
    }
}

void
mount_know(CfsMount *mount, fuse_ino_t ino, const TreeEntry *entry)
{
    Known *known = g_hash_table_lookup(mount->known, &ino);

    if (known == NULL) {
        known = g_new0(Known, 1);
        known->ino = ino;
        g_hash_table_insert(mount->known, &known->ino, known);
    }
    known->lookups++;
    known_renew(known, entry);
}

void
mount_unknow(CfsMount *mount, fuse_ino_t ino, uint64_t lookups)
{
    Known *known = g_hash_table_lookup(mount->known, &ino);

    if (known != NULL && known->lookups > lookups) {
        known->lookups -= lookups;
    } else if (known != NULL) {
        g_hash_table_remove(mount->known, &ino);
    }
}

const TreeEntry *
mount_last(const CfsMount *mount, fuse_ino_t ino)
{
    const TreeEntry *entry = mount_entry(mount, ino);
    const Known *known = entry == NULL ? g_hash_table_lookup(mount->known, &ino) : NULL;

    return known != NULL ? known->entry : entry;
}

/* Of what is gone the last version stays, of all else none but the newest. */
static void
renew_all_known(CfsMount *mount)
{
    GHashTableIter iter;
    gpointer value;

    g_hash_table_iter_init(&iter, mount->known);
    while (g_hash_table_iter_next(&iter, NULL, &value)) {
        Known *known = value;
        const TreeEntry *entry = tree_find(mount_tree(mount), known->entry->inode);
        if (entry != NULL) {
            known_renew(known, entry);
        }
    }
}

/* ------------------------------------------------------------------ attributes */

/* Nobody stores modes: where an entry stands decides. */
static bool
is_private(const CfsMount *mount, const TreeEntry *entry)
{
    if (tree_find(mount_tree(mount), entry->parent) == NULL) {
        return true; /* gone along with its folder: nobody can tell any more */
    }
    g_autofree char *path = tree_path(mount_tree(mount), entry);

    return tree_path_is_private(path);
}

static mode_t
rule_mode(const CfsMount *mount, const TreeEntry *entry)
{
    bool private = is_private(mount, entry);

    if (entry->type == TREE_DIR) {
        return private ? 0700 : 0755;
    }
    return private ? 0600 : 0640;
}

/* The one mode that chmod takes: that of a file in this place, for folders too. */
static mode_t
chmod_mode(const CfsMount *mount, const TreeEntry *entry)
{
    return is_private(mount, entry) ? 0600 : 0640;
}

/* Clients tell the lack of quorum by the missing write bits. */
static mode_t
without_writes(const CfsMount *mount, mode_t mode)
{
    return cfs_host_writable(mount->host) ? mode : mode & ~0222;
}

static void
set_times(struct stat *attr, int64_t time_s)
{
    attr->st_atim.tv_sec = attr->st_mtim.tv_sec = attr->st_ctim.tv_sec = time_s;
}

void
mount_attr(CfsMount *mount, const TreeEntry *entry, pid_t pid, struct stat *attr)
{
    uint64_t size = tree_entry_size(entry);

    *attr = (struct stat){ .st_ino = mount_ino(entry->inode), .st_gid = mount->gid };
    attr->st_mode = without_writes(mount, rule_mode(mount, entry));
    if (entry->type == TREE_DIR) {
        attr->st_mode |= S_IFDIR;
        attr->st_nlink = 2;
    } else {
        attr->st_mode |= S_IFREG;
        attr->st_nlink = 1;
        if (pid != 0) {
            writing_length(mount, entry->inode, pid, &size);
        }
    }
    attr->st_size = size;
    attr->st_blksize = BLOCK_BYTES;
    attr->st_blocks = (size + BLOCK_BYTES - 1) / BLOCK_BYTES;
    set_times(attr, entry->mtime_s);
}

static void
draft_attr(const CfsMount *mount, fuse_ino_t ino, pid_t pid, struct stat *attr)
{
    uint64_t size = 0;

    writing_length(mount, ino, pid, &size);
    *attr = (struct stat){ .st_ino = ino,
                           .st_gid = mount->gid,
                           .st_mode = S_IFREG | without_writes(mount, 0640),
                           .st_nlink = 1,
                           .st_size = size,
                           .st_blksize = BLOCK_BYTES };
    set_times(attr, q_clock_wall_s());
}

/* ------------------------------------------------------------------ what the kernel keeps */

/* It looks at every folder of a path several times for one call, to see who may pass. */
double
mount_keep_s(CfsMount *mount, const TreeEntry *entry)
{
    fuse_ino_t ino = mount_ino(entry->inode);

    if (entry->type != TREE_DIR) {
        return 0;
    }
    if (!g_hash_table_contains(mount->folders, &ino)) {
        g_hash_table_add(mount->folders, g_memdup2(&ino, sizeof ino));
    }
    return KEEP_S;
}

/* Takes no lock that a process in the middle of a call to us could hold. */
static void
forget_attr(CfsMount *mount, fuse_ino_t ino)
{
    fuse_lowlevel_notify_inval_inode(mount->session, ino, -1, 0);
}

void
cfs_mount_quorum(CfsMount *mount)
{
    GHashTableIter iter;
    gpointer ino;

    if (mount == NULL) {
        return;
    }
    g_hash_table_iter_init(&iter, mount->folders);
    while (g_hash_table_iter_next(&iter, &ino, NULL)) {
        forget_attr(mount, *(fuse_ino_t *)ino);
    }
    g_hash_table_remove_all(mount->folders);
}

void
cfs_mount_visible(CfsMount *mount, const ReplicaEffect *effect)
{
    if (mount == NULL) {
        return;
    }
    if (effect->visible.all) {
        cfs_mount_quorum(mount);
        renew_all_known(mount);
        return;
    }
    for (guint i = 0; i < effect->visible.paths->len; i++) {
        const VisiblePath *path = &g_array_index(effect->visible.paths, VisiblePath, i);
        const TreeEntry *entry =
            path->version != 0 ? tree_lookup(mount_tree(mount), path->path) : NULL;
        if (entry == NULL) {
            continue;
        }
        fuse_ino_t ino = newborn_number(mount, entry->inode);
        Known *known = g_hash_table_lookup(mount->known, &ino);
        if (known != NULL) {
            known_renew(known, entry);
        }
        if (entry->type == TREE_DIR && g_hash_table_remove(mount->folders, &ino)) {
            forget_attr(mount, ino);
        }
    }
}

/* ------------------------------------------------------------------ answers */

void
mount_virtual_attr(CfsMount *mount, int index, struct stat *attr)
{
    const VirtualEntry *entry = cfs_virtual_entry(index);
    g_autofree char *text = cfs_virtual_text(mount->virtual, index);

    *attr = (struct stat){ .st_ino = MOUNT_VIRTUAL_BASE + index,
                           .st_gid = mount->gid,
                           .st_nlink = 1,
                           .st_size = strlen(text),
                           .st_blksize = BLOCK_BYTES };
    attr->st_mode =
        without_writes(mount, entry->mode) | (entry->kind == VIRTUAL_LINK ? S_IFLNK : S_IFREG);
    set_times(attr, q_clock_wall_s());
}

static void
reply_tree_entry(fuse_req_t req, const TreeEntry *entry)
{
    CfsMount *mount = mount_of(req);
    struct fuse_entry_param param = { .ino = newborn_look_up(mount, entry->inode) };

    mount_know(mount, param.ino, entry);
    mount_attr(mount, entry, fuse_req_ctx(req)->pid, &param.attr);
    param.attr_timeout = mount_keep_s(mount, entry);
    if (fuse_reply_entry(req, &param) != 0) {
        mount_unknow(mount, param.ino, 1);
    }
}

void
mount_reply_entry(fuse_req_t req, const char *path)
{
    const TreeEntry *entry = tree_lookup(mount_tree(mount_of(req)), path);

    if (entry == NULL) {
        fuse_reply_err(req, ENOENT);
    } else {
        reply_tree_entry(req, entry);
    }
}

void
mount_lookup(fuse_req_t req, fuse_ino_t parent, const char *name)
{
    CfsMount *mount = mount_of(req);
    int index = parent == FUSE_ROOT_ID ? cfs_virtual_find(name) : -1;

    if (index >= 0) {
        struct fuse_entry_param param = { .ino = MOUNT_VIRTUAL_BASE + index };
        mount_virtual_attr(mount, index, &param.attr);
        fuse_reply_entry(req, &param);
        return;
    }
    if (strlen(name) > TREE_NAME_MAX) {
        fuse_reply_err(req, ENAMETOOLONG);
        return;
    }
    const TreeEntry *folder = mount_entry(mount, parent);
    const TreeEntry *entry =
        folder != NULL ? tree_child(mount_tree(mount), folder->inode, name) : NULL;
    if (entry == NULL) {
        fuse_reply_err(req, ENOENT);
    } else {
        reply_tree_entry(req, entry);
    }
}

void
mount_getattr(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *fi)
{
    CfsMount *mount = mount_of(req);
    const TreeEntry *entry = mount_last(mount, ino);
    double keep_s = 0;
    struct stat attr;

    if (mount_is_new(ino) && newborn_getattr(req, ino)) {
        return;
    }
    if (mount_is_virtual(ino)) {
        mount_virtual_attr(mount, mount_virtual_index(ino), &attr);
    } else if (entry != NULL) {
        mount_attr(mount, entry, fuse_req_ctx(req)->pid, &attr);
        if (mount_entry(mount, ino) == NULL) {
            attr.st_nlink = 0;
        } else {
            keep_s = mount_keep_s(mount, entry);
        }
    } else if (newborn_is_draft(mount, ino)) {
        draft_attr(mount, ino, fuse_req_ctx(req)->pid, &attr);
    } else {
        fuse_reply_err(req, ESTALE); /* the kernel looks for the name once more */
        return;
    }
    fuse_reply_attr(req, &attr, keep_s);
}

void
mount_readlink(fuse_req_t req, fuse_ino_t ino)
{
    CfsMount *mount = mount_of(req);

    if (!mount_is_virtual(ino)) {
        fuse_reply_err(req, EINVAL);
        return;
    }
    g_autofree char *target = cfs_virtual_text(mount->virtual, mount_virtual_index(ino));
    fuse_reply_readlink(req, target);
}

void
mount_statfs(fuse_req_t req, fuse_ino_t ino)
{
    TreeFigures figures = tree_figures(mount_tree(mount_of(req)));
    uint64_t used = (figures.bytes + BLOCK_BYTES - 1) / BLOCK_BYTES;
    struct statvfs st = { .f_bsize = BLOCK_BYTES,
                          .f_frsize = BLOCK_BYTES,
                          .f_blocks = TREE_BYTES_MAX / BLOCK_BYTES,
                          .f_files = TREE_ENTRIES_MAX,
                          .f_namemax = TREE_NAME_MAX };

    st.f_bfree = st.f_bavail = used < st.f_blocks ? st.f_blocks - used : 0;
    st.f_ffree = st.f_favail =
        figures.entries < TREE_ENTRIES_MAX ? TREE_ENTRIES_MAX - figures.entries : 0;
    fuse_reply_statfs(req, &st);
}

/* ------------------------------------------------------------------ setting attributes */

/* Modes and owners are fixed; setting what is so by rule is not refused. Returns: errno */
static int
check_fixed(const CfsMount *mount, mode_t mode, const struct stat *attr, int to_set)
{
    if ((to_set & FUSE_SET_ATTR_MODE) && (attr->st_mode & 07777) != mode) {
        return EPERM;
    }
    if ((to_set & FUSE_SET_ATTR_UID) && attr->st_uid != 0) {
        return EPERM;
    }
    if ((to_set & FUSE_SET_ATTR_GID) && attr->st_gid != mount->gid) {
        return EPERM;
    }
    return 0;
}

static int
set_virtual(CfsMount *mount, int index, const struct stat *attr, int to_set)
{
    if (to_set & FUSE_SET_ATTR_SIZE) {
        return cfs_virtual_takes_writes(index) ? 0 : EIO;
    }
    if (to_set & (FUSE_SET_ATTR_MTIME | FUSE_SET_ATTR_MTIME_NOW)) {
        return EACCES;
    }
    return check_fixed(mount, cfs_virtual_entry(index)->mode, attr, to_set);
}

static void
attr_done(MountCall *call, int errnum)
{
    if (errnum != 0) {
        fuse_reply_err(call->req, errnum);
    } else {
        mount_getattr(call->req, call->ino, NULL);
    }
}

static int
add_size(CfsMount *mount, Update *update, const TreeEntry *entry, const char *path, off_t size)
{
    if (entry->type != TREE_FILE) {
        return EISDIR;
    }
    if (size > TREE_FILE_MAX) {
        return EFBIG;
    }
    if (!mount_settle(mount, entry) && size == (off_t)tree_entry_size(entry)
        && cfs_host_tree_is_certain(mount->host)) {
        return 0;
    }
    int errnum = mount_guard(mount, path, NULL, 0, update); /* a part of it is no configuration */
    if (errnum == 0) {
        update_patch(update, path, size, NULL, 0);
    }
    return errnum;
}

void
mount_set_attr(fuse_req_t req, fuse_ino_t ino, struct stat *attr, int to_set,
               struct fuse_file_info *fi)
{
    CfsMount *mount = mount_of(req);
    const TreeEntry *entry = mount_entry(mount, ino);
    g_autoptr(Update) update = update_new();
    g_autofree char *path = entry != NULL ? tree_path(mount_tree(mount), entry) : NULL;
    int errnum = 0;

    if (mount_is_virtual(ino)) {
        errnum = set_virtual(mount, mount_virtual_index(ino), attr, to_set);
    } else if (newborn_is_draft(mount, ino)) {
        errnum = check_fixed(mount, 0640, attr, to_set);
    } else if (entry == NULL) {
        errnum = ESTALE;
    } else {
        errnum = check_fixed(mount, chmod_mode(mount, entry), attr, to_set);
    }
    if (errnum == 0 && !mount_is_virtual(ino) && (to_set & FUSE_SET_ATTR_SIZE)) {
        errnum = fi != NULL      ? mount_truncate(req, fi, attr->st_size)
                 : entry != NULL ? add_size(mount, update, entry, path, attr->st_size)
                                 : ENOENT;
    }
    if (errnum != 0) {
        fuse_reply_err(req, errnum);
        return;
    }
    if (entry != NULL && (to_set & (FUSE_SET_ATTR_MTIME | FUSE_SET_ATTR_MTIME_NOW))) {
        mount_settle(mount, entry); /* 'cp -p' sets the time before it closes */
        update_mtime(update, path,
                     to_set & FUSE_SET_ATTR_MTIME_NOW ? q_clock_wall_s() : attr->st_mtim.tv_sec);
    }
    if (update_is_empty(update)) {
        mount_getattr(req, ino, fi);
        return;
    }
    mount_call(req, g_steal_pointer(&update), attr_done, NULL, ino, NULL);
}

/* ------------------------------------------------------------------ folders */

/* A folder as it was when it was last read from the start. */
typedef struct {
    char *name;
    fuse_ino_t ino;
    mode_t mode;
} Row;

static void
row_clear(gpointer data)
{
    g_free(((Row *)data)->name);
}

static void
add_row(GArray *rows, const char *name, fuse_ino_t ino, mode_t mode)
{
    Row row = { .name = g_strdup(name), .ino = ino, .mode = mode };

    g_array_append_val(rows, row);
}

static void
add_virtual_rows(GArray *rows)
{
    for (int i = 0; i < cfs_virtual_count(); i++) {
        const VirtualEntry *entry = cfs_virtual_entry(i);
        add_row(rows, entry->name, MOUNT_VIRTUAL_BASE + i,
                entry->kind == VIRTUAL_LINK ? S_IFLNK : S_IFREG);
    }
}

void
mount_opendir(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *fi)
{
    CfsMount *mount = mount_of(req);
    const TreeEntry *folder = mount_entry(mount, ino);

    if (folder == NULL || folder->type != TREE_DIR) {
        fuse_reply_err(req, mount_is_virtual(ino) ? EACCES : folder == NULL ? ENOENT : ENOTDIR);
        return;
    }
    GArray *rows = g_array_new(FALSE, FALSE, sizeof(Row));
    g_array_set_clear_func(rows, row_clear);
    fi->fh = (uintptr_t)rows;
    fuse_reply_open(req, fi);
}

static void
read_folder(const CfsMount *mount, fuse_ino_t ino, GArray *rows)
{
    const TreeEntry *folder = mount_entry(mount, ino);

    g_array_set_size(rows, 0);
    if (folder == NULL) {
        return; /* removed: it was empty */
    }
    g_autoptr(GPtrArray) entries = tree_list(mount_tree(mount), folder->inode);
    add_row(rows, ".", ino, S_IFDIR);
    add_row(rows, "..", mount_ino(folder->parent), S_IFDIR);
    if (ino == FUSE_ROOT_ID) {
        add_virtual_rows(rows);
    }
    for (guint i = 0; i < entries->len; i++) {
        const TreeEntry *entry = entries->pdata[i];
        if (!mount_name_is_virtual(ino, entry->name)) {
            add_row(rows, entry->name, mount_ino(entry->inode),
                    entry->type == TREE_DIR ? S_IFDIR : S_IFREG);
        }
    }
}

void
mount_readdir(fuse_req_t req, fuse_ino_t ino, size_t size, off_t offset, struct fuse_file_info *fi)
{
    GArray *rows = (GArray *)(uintptr_t)fi->fh;
    g_autofree char *buffer = g_malloc(size);
    size_t used = 0;

    if (offset == 0) { /* also after rewinddir() */
        read_folder(mount_of(req), ino, rows);
    }
    for (guint i = offset; i < rows->len; i++) {
        const Row *row = &g_array_index(rows, Row, i);
        struct stat attr = { .st_ino = row->ino, .st_mode = row->mode };
        size_t need = fuse_add_direntry(req, buffer + used, size - used, row->name, &attr, i + 1);
        if (need > size - used) {
            break;
        }
        used += need;
    }
    fuse_reply_buf(req, buffer, used);
}

void
mount_releasedir(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *fi)
{
    g_array_unref((GArray *)(uintptr_t)fi->fh);
    fuse_reply_err(req, 0);
}
