#pragma once
#define FUSE_USE_VERSION 314
#include <fuse3/fuse_lowlevel.h>
#include <gio/gio.h>
#include "cfs/fuse/mount.h"

/* Inode numbers: those of the tree, moved by one because FUSE's root is 1 and the tree's is 0;
 * far above them files that were made here, and virtual entries. Inodes of the tree are never used
 * again, so that lookups are counted for files made here only. */
#define MOUNT_VIRTUAL_BASE (1ULL << 62)
#define MOUNT_NEW_BASE (1ULL << 61)

typedef struct Newborn Newborn; /* mount_create.c */

struct CfsMount {
    CfsHost *host;
    CfsVirtual *virtual;
    CfsHistory *history;
    bool corosync;
    struct fuse_session *session;
    char *path;
    guint source;
    struct fuse_buf buffer;
    gid_t gid;           /* of www-data */
    GHashTable *writing; /* inode of the tree → Writing */
    /* Files that were made here and that the kernel remembers: */
    GHashTable *newborns; /* number that the kernel has → Newborn */
    GHashTable *born;     /* inode of the tree → Newborn, of the one above */
    fuse_ino_t last_new;
    GHashTable *folders; /* fuse_ino_t: folders whose attributes the kernel may still keep */
    GHashTable *known;   /* fuse_ino_t → Known: what the kernel remembers, mount_attr.c */
    pid_t root_creator;  /* of the file that was last created in the root directory, */
    char root_created[TREE_NAME_MAX + 1]; /* and its name */
    GBytes *tested_conf;                  /* (nullable): has just passed mount_test_conf() */
    GCancellable *unmounted;              /* (nullable): for those tests */
    GThread *trial;
    gint kernel_asks; /* atomic: mount_create.c says what */
};

static inline uint64_t
mount_tree_inode(fuse_ino_t ino)
{
    return ino - FUSE_ROOT_ID + TREE_ROOT;
}

static inline fuse_ino_t
mount_ino(uint64_t inode)
{
    return inode - TREE_ROOT + FUSE_ROOT_ID;
}

static inline bool
mount_is_virtual(fuse_ino_t ino)
{
    return ino >= MOUNT_VIRTUAL_BASE;
}

static inline bool
mount_is_new(fuse_ino_t ino)
{
    return ino >= MOUNT_NEW_BASE && ino < MOUNT_VIRTUAL_BASE;
}

static inline int
mount_virtual_index(fuse_ino_t ino)
{
    return ino - MOUNT_VIRTUAL_BASE;
}

static inline CfsMount *
mount_of(fuse_req_t req)
{
    return fuse_req_userdata(req);
}

static inline const Tree *
mount_tree(const CfsMount *mount)
{
    return cfs_host_tree(mount->host);
}

/** mount_entry: the visible entry behind @ino, NULL if there is none (any more) or it is virtual */
const TreeEntry *mount_entry(const CfsMount *mount, fuse_ino_t ino);
/** mount_child_path: (transfer full): path of @name below @parent; NULL and @errnum: no such folder
 */
char *mount_child_path(const CfsMount *mount, fuse_ino_t parent, const char *name, int *errnum);
bool mount_name_is_virtual(fuse_ino_t parent, const char *name);

/** mount_know: the kernel gets @ino for @entry; mount_unknow: and has forgotten @lookups of it */
void mount_know(CfsMount *mount, fuse_ino_t ino, const TreeEntry *entry);
void mount_unknow(CfsMount *mount, fuse_ino_t ino, uint64_t lookups);
/** mount_last: as mount_entry(); of what is removed or replaced: as it was last. NULL: not known */
const TreeEntry *mount_last(const CfsMount *mount, fuse_ino_t ino);
void mount_known_free(gpointer known);

/* ------------------------------------------------------------------ mount_attr.c */

/** mount_attr: @pid: who asks: whoever writes the file sees its own unflushed length; 0: nobody */
void mount_attr(CfsMount *mount, const TreeEntry *entry, pid_t pid, struct stat *attr);
/** mount_keep_s: for how long the kernel may keep what mount_attr() said of @entry */
double mount_keep_s(CfsMount *mount, const TreeEntry *entry);
void mount_virtual_attr(CfsMount *mount, int index, struct stat *attr);
void mount_reply_entry(fuse_req_t req, const char *path); /* ENOENT if it is gone again */

void mount_lookup(fuse_req_t req, fuse_ino_t parent, const char *name);
void mount_getattr(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *fi);
void mount_set_attr(fuse_req_t req, fuse_ino_t ino, struct stat *attr, int to_set,
                    struct fuse_file_info *fi);
void mount_readlink(fuse_req_t req, fuse_ino_t ino);
void mount_statfs(fuse_req_t req, fuse_ino_t ino);
void mount_opendir(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *fi);
void mount_readdir(fuse_req_t req, fuse_ino_t ino, size_t size, off_t offset,
                   struct fuse_file_info *fi);
void mount_releasedir(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *fi);

/* ------------------------------------------------------------------ mount_change.c */

/* A request that waits for the core. */
typedef struct MountCall MountCall;
typedef void (*MountDone)(MountCall *call, int errnum);
struct MountCall {
    CfsMount *mount;
    fuse_req_t req;
    bool *answered; /* set when the answer comes while the call is being made */
    MountDone done; /* answers the request; the call is freed afterwards */
    char *path;
    fuse_ino_t ino;
    struct fuse_file_info fi;
};

/** mount_call: @update (transfer full), @path (transfer full) (nullable). Can be interrupted. */
void mount_call(fuse_req_t req, Update *update, MountDone done, char *path, fuse_ino_t ino,
                const struct fuse_file_info *fi);
/** mount_interruptible: call @number of the host is cancelled when the kernel interrupts @req. */
void mount_interruptible(fuse_req_t req, uint64_t number);

/** mount_refused: logs why corosync.conf is guarded. Returns: errno */
int mount_refused(const GError *error);
/**
 * mount_test_conf:
 *
 * Lets Corosync judge a new corosync.conf in a thread. @done then gets 0 or an errno in the main
 * loop. While it runs, mount_conf_is_tested() holds for @content, so it can repeat the request.
 */
void mount_test_conf(CfsMount *mount, GBytes *content, void (*done)(int errnum, gpointer data),
                     gpointer data);
bool mount_conf_is_tested(const CfsMount *mount, GBytes *content); /* or needs no test */

/** mount_guard: for content of a file. Returns: errno, 0 if it may be so */
int mount_guard(CfsMount *mount, const char *path, const void *data, size_t length, Update *update);

void mount_mkdir(fuse_req_t req, fuse_ino_t parent, const char *name, mode_t mode);
void mount_remove(fuse_req_t req, fuse_ino_t parent, const char *name);
void mount_rename(fuse_req_t req, fuse_ino_t parent, const char *name, fuse_ino_t to_parent,
                  const char *to_name, unsigned flags);

/* ------------------------------------------------------------------ mount_file.c */

/* A file that somebody on this node writes; shared by all handles that may write it. */
typedef struct Writing Writing;

/** writing_length: true if @pid writes the file and has not flushed: @length as it sees it */
bool writing_length(const CfsMount *mount, uint64_t inode, pid_t pid, uint64_t *length);
/** mount_truncate: of an open handle: takes part in its next flush. Returns: errno */
int mount_truncate(fuse_req_t req, struct fuse_file_info *fi, off_t length);
/** mount_settle: hands over what was written to @entry here, so that what is asked of it next comes
 * afterwards. Returns: whether there was anything; if it fails, the writer learns it */
bool mount_settle(CfsMount *mount, const TreeEntry *entry);
void writing_free(gpointer writing);

/** mount_handle_new: for @fi->flags, in @fi->fh; of no file before mount_handle_bind() */
void mount_handle_new(struct fuse_file_info *fi);
void mount_handle_bind(CfsMount *mount, const TreeEntry *entry, struct fuse_file_info *fi,
                       pid_t pid);
/** mount_handle_draft: for a file that comes into the tree with its first flush; @ino: the number
 * that the kernel has for it */
void mount_handle_draft(CfsMount *mount, fuse_ino_t ino, struct fuse_file_info *fi, pid_t pid);
void mount_handle_free(struct fuse_file_info *fi);

void mount_open(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *fi);
void mount_read(fuse_req_t req, fuse_ino_t ino, size_t size, off_t offset,
                struct fuse_file_info *fi);
void mount_write(fuse_req_t req, fuse_ino_t ino, const char *data, size_t size, off_t offset,
                 struct fuse_file_info *fi);
void mount_flush(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *fi);
void mount_fsync(fuse_req_t req, fuse_ino_t ino, int datasync, struct fuse_file_info *fi);
void mount_release(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *fi);

/* ------------------------------------------------------------------ mount_create.c */

void mount_create(fuse_req_t req, fuse_ino_t parent, const char *name, mode_t mode,
                  struct fuse_file_info *fi);
void mount_forget(fuse_req_t req, fuse_ino_t ino, uint64_t lookups);
/** mount_try_kernel: begins to find out how files can be made; ends when the mount is served */
void mount_try_kernel(CfsMount *mount);

/** newborn_inode: of the tree; UINT64_MAX: not made, or not remembered */
uint64_t newborn_inode(const CfsMount *mount, fuse_ino_t ino);
/** newborn_number: the number by which the kernel knows @inode */
fuse_ino_t newborn_number(const CfsMount *mount, uint64_t inode);
/** newborn_look_up: likewise, for one answer to a lookup */
fuse_ino_t newborn_look_up(CfsMount *mount, uint64_t inode);
/** newborn_getattr: true if the question was taken: it waits until the file is made, or failed */
bool newborn_getattr(fuse_req_t req, fuse_ino_t ino);
void newborn_released(CfsMount *mount, fuse_ino_t ino); /* its handle goes now */
/** newborn_made: the draft @ino is @entry of the tree from now on */
void newborn_made(CfsMount *mount, fuse_ino_t ino, const TreeEntry *entry);
bool newborn_is_draft(const CfsMount *mount, fuse_ino_t ino);
void newborn_free(gpointer newborn);
