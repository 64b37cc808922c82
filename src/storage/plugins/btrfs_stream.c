#include <errno.h>
#include <fcntl.h>
#include <linux/btrfs.h>
#include <stdio.h>
#include <string.h>
#include <sys/ioctl.h>
#include <unistd.h>
#include "storage/plugins/btrfs_priv.h"
#include "sys/process.h"

/* Snapshots of a subvolume between nodes, as `btrfs send` makes them. */

bool
btrfs_send(const QSection *section, const char *name, const char *base, const char *snapshot,
           int fd, GError **error)
{
    g_auto(Subvolume) subvolume = { 0 };

    if (!btrfs_locate(section, name, &subvolume)) {
        return q_set_error(error, Q_ERROR_UNSUPPORTED, "only raw images can be sent");
    }
    g_autofree char *path = btrfs_snapshot_path(&subvolume, snapshot);
    g_autofree char *from = base != NULL ? btrfs_snapshot_path(&subvolume, base) : NULL;
    const char *const argv[] = {
        "btrfs", "send", "-q", from != NULL ? "-p" : path, from, path, NULL
    };
    return q_run_ok(argv, &(QRunOptions){ .output_fd = fd }, NULL, error);
}

/* The one subvolume that a receive has made in its folder, under the name that it had at home. */
static char *
find_received(const char *folder)
{
    g_autoptr(GDir) dir = g_dir_open(folder, 0, NULL);
    const char *name = dir != NULL ? g_dir_read_name(dir) : NULL;

    return name != NULL ? g_build_filename(folder, name, NULL) : NULL;
}

static bool
clear_received(const char *folder, GError **error)
{
    for (char *path; (path = find_received(folder)) != NULL;) {
        bool ok = btrfs_delete(path, error);

        g_free(path);
        if (!ok) {
            return false;
        }
    }
    rmdir(folder);
    return true;
}

static bool
receive_into(Files *files, const char *folder, const char *path, int fd, GError **error)
{
    const char *const argv[] = { "btrfs", "receive", "-q", "-e", folder, NULL }; /* one */

    if (!dir_make_folder(files, folder, error)
        || !q_run_ok(argv, &(QRunOptions){ .input_fd = fd }, NULL, error)) {
        return false;
    }
    g_autofree char *received = find_received(folder);
    StorageSnapshot *whole = received != NULL ? btrfs_read_snapshot(received, "") : NULL;
    if (whole == NULL) {
        return q_set_error(error, Q_ERROR_IO, "the stream ended before the snapshot was complete");
    }
    storage_snapshot_free(whole);
    /* A read-only copy keeps the sender's UUID, by which the next increment finds its base. */
    return btrfs_run(error, "subvolume", "snapshot", "-r", received, path);
}

bool
btrfs_receive(const QSection *section, const char *name, const char *base, const char *snapshot,
              int fd, GError **error)
{
    g_auto(Subvolume) subvolume = { 0 };

    if (!btrfs_locate(section, name, &subvolume)) {
        return q_set_error(error, Q_ERROR_UNSUPPORTED, "only raw images can be received");
    }
    g_autofree char *path = btrfs_snapshot_path(&subvolume, snapshot);
    g_autofree char *folder = g_strdup_printf("%s/.%s.recv", subvolume.folder, subvolume.stem);
    if (access(path, F_OK) == 0) {
        return q_set_error(error, Q_ERROR_EXISTS, "snapshot '%s' already exists", snapshot);
    }
    g_autoptr(Files) files = files_open(section, error);
    if (files == NULL || !dir_make_folder(files, subvolume.folder, error)
        || !clear_received(folder, error)) {
        return false;
    }
    bool ok = receive_into(files, folder, path, fd, error);
    clear_received(folder, NULL);
    if (ok && !btrfs_adopt(&subvolume, path, error)) {
        btrfs_delete(path, NULL);
        ok = false;
    }
    return ok;
}

/* ------------------------------------------------------------------ the stage */

/* Snapshots wait in a folder beside the volume, under the names that they had at home. */
typedef struct {
    Subvolume volume;
    char *folder;
    char *spent; /* the folder's name once it is committed: a part of it must not be so again */
    char *file;  /* see storage_first_file() */
} Stage;

static void
stage_clear(Stage *stage)
{
    btrfs_subvolume_clear(&stage->volume);
    g_free(stage->folder);
    g_free(stage->spent);
    g_free(stage->file);
}
G_DEFINE_AUTO_CLEANUP_CLEAR_FUNC(Stage, stage_clear)

static bool
stage_locate(const QSection *section, const char *name, Stage *stage, GError **error)
{
    if (!btrfs_locate(section, name, &stage->volume)) {
        return q_set_error(error, Q_ERROR_UNSUPPORTED, "only raw images can be received");
    }
    stage->folder = g_strdup_printf("%s/.%s.next", stage->volume.folder, stage->volume.stem);
    stage->spent = g_strdup_printf("%s/.%s.spent", stage->volume.folder, stage->volume.stem);
    stage->file = g_strdup_printf("%s/.%s.first", stage->volume.folder, stage->volume.stem);
    return true;
}

static bool
stage_sync(const Stage *stage, GError **error)
{
    int fd = open(stage->volume.folder, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    bool ok = (fd >= 0 ? syncfs(fd) == 0 : errno == ENOENT)
              || q_set_error_errno(error, errno, "cannot write '%s' to disk", stage->volume.folder);

    if (fd >= 0) {
        close(fd);
    }
    return ok;
}

/* Those that are complete, oldest first, by their whole names: "vm-100-disk-0@one". */
static GPtrArray *
stage_list(const Stage *stage)
{
    GPtrArray *found = storage_snapshots_new();
    g_autoptr(GDir) dir = g_dir_open(stage->folder, 0, NULL);

    for (const char *name; dir != NULL && (name = g_dir_read_name(dir)) != NULL;) {
        g_autofree char *path = g_build_filename(stage->folder, name, NULL);
        StorageSnapshot *snapshot =
            strchr(name, '@') != NULL ? btrfs_read_snapshot(path, name) : NULL;

        if (snapshot != NULL) {
            g_ptr_array_add(found, snapshot);
        }
    }
    storage_snapshots_sort(found);
    return found;
}

static const char *
short_name(const StorageSnapshot *staged)
{
    return strchr(staged->name, '@') + 1;
}

static bool
clear_away(const Stage *stage, GError **error)
{
    return clear_received(stage->folder, error) && clear_received(stage->spent, error);
}

static bool
stage_drop(const QSection *section, const char *name, GError **error)
{
    g_auto(Stage) stage = { 0 };

    if (!stage_locate(section, name, &stage, error)) {
        return false;
    }
    unlink(stage.file);
    clear_away(&stage, NULL);   /* no reason not to start a guest: the next stage says it */
    rmdir(stage.volume.folder); /* only if the guest has no image here */
    return true;
}

static bool
ask_subvolume(const char *path, unsigned long request, void *arguments, GError **error)
{
    int fd = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    bool ok = (fd >= 0 && ioctl(fd, request, arguments) >= 0)
              || q_set_error_errno(error, errno, "subvolume '%s'", path);

    if (fd >= 0) {
        close(fd);
    }
    return ok;
}

/* A stream finds its base by itself, but what it clones from `btrfs receive` (6.2) seeks only among
 * snapshots that were received. When copies have turned round, the base was made here: it gets a
 * twin that counts as received. */
static bool
show_base(const Stage *stage, const char *base, GError **error)
{
    g_autofree char *path = btrfs_snapshot_path(&stage->volume, base);
    g_autofree char *twin = g_build_filename(stage->folder, "base", NULL);
    struct btrfs_ioctl_get_subvol_info_args info = { 0 };
    struct btrfs_ioctl_received_subvol_args received = { 0 };

    if (!ask_subvolume(path, BTRFS_IOC_GET_SUBVOL_INFO, &info, error)) {
        return false;
    }
    if (memcmp(info.received_uuid, received.uuid, BTRFS_UUID_SIZE) != 0) {
        return true;
    }
    memcpy(received.uuid, info.uuid, BTRFS_UUID_SIZE);
    received.stransid = info.ctransid;
    return btrfs_run(error, "subvolume", "snapshot", path, twin, NULL)
           && ask_subvolume(twin, BTRFS_IOC_SET_RECEIVED_SUBVOL, &received, error)
           && ask_subvolume(twin, BTRFS_IOC_SUBVOL_SETFLAGS, &(uint64_t){ BTRFS_SUBVOL_RDONLY },
                            error);
}

static bool
stage_begin(const QSection *section, const char *name, const char *base, GError **error)
{
    g_auto(Stage) stage = { 0 };
    g_autoptr(Files) files = files_open(section, error);

    return files != NULL && stage_locate(section, name, &stage, error) && clear_away(&stage, error)
           && dir_make_folder(files, stage.volume.folder, error)
           && dir_make_folder(files, stage.folder, error)
           && (base == NULL || show_base(&stage, base, error));
}

/* The next stream finds its base by UUID, and would find the volume's earlier copy of @staged. That
 * may be the damaged one for whose repair it was sent again. */
static bool
replace_earlier_copy(const Stage *stage, const StorageSnapshot *staged, GError **error)
{
    g_autofree char *from = g_build_filename(stage->folder, staged->name, NULL);
    g_autofree char *to = btrfs_snapshot_path(&stage->volume, short_name(staged));
    StorageSnapshot *earlier = btrfs_read_snapshot(to, "");

    if (earlier == NULL) {
        return true;
    }
    bool is_same = strcmp(earlier->id, staged->id) == 0;
    storage_snapshot_free(earlier);
    return !is_same
           || (btrfs_delete(to, error)
               && btrfs_run(error, "subvolume", "snapshot", "-r", from, to));
}

static bool
stage_receive(const QSection *section, const char *name, const char *snapshot, int fd,
              GError **error)
{
    g_auto(Stage) stage = { 0 };

    if (!stage_locate(section, name, &stage, error)) {
        return false;
    }
    const char *const argv[] = { "btrfs", "receive", "-q", "-e", stage.folder, NULL };
    if (!q_run_ok(argv, &(QRunOptions){ .input_fd = fd }, NULL, error)) {
        return false;
    }
    g_autoptr(GPtrArray) staged = stage_list(&stage);
    if (staged->len == 0 || strcmp(short_name(staged->pdata[staged->len - 1]), snapshot) != 0) {
        return q_set_error(error, Q_ERROR_IO, "the stream ended before the snapshot was complete");
    }
    return replace_earlier_copy(&stage, staged->pdata[staged->len - 1], error)
           && stage_sync(&stage, error);
}

static bool
stage_commit(const QSection *section, const char *name, GError **error)
{
    g_auto(Stage) stage = { 0 };

    if (!stage_locate(section, name, &stage, error)) {
        return false;
    }
    g_autoptr(GPtrArray) staged = stage_list(&stage);
    for (guint i = 0; i < staged->len; i++) {
        const StorageSnapshot *snapshot = staged->pdata[i];
        g_autofree char *from = g_build_filename(stage.folder, snapshot->name, NULL);
        g_autofree char *to = btrfs_snapshot_path(&stage.volume, short_name(snapshot));

        if ((access(to, F_OK) == 0 && !btrfs_delete(to, error))
            || !btrfs_run(error, "subvolume", "snapshot", "-r", from, to)
            || (i == staged->len - 1 && !btrfs_adopt(&stage.volume, to, error))) {
            return false;
        }
    }
    if (staged->len > 0 && rename(stage.folder, stage.spent) != 0) {
        return q_set_error_errno(error, errno, "cannot rename '%s'", stage.folder);
    }
    unlink(stage.file);
    clear_received(stage.spent, NULL); /* no reason not to start a guest: the next stage says it */
    return stage_sync(&stage, error);
}

static bool
pass_on(const QSection *section, const char *from, const char *base, const char *snapshot,
        const char *to, GError **error)
{
    g_auto(Subvolume) source = { 0 }, target = { 0 };

    if (!btrfs_locate(section, from, &source) || !btrfs_locate(section, to, &target)) {
        return q_set_error(error, Q_ERROR_UNSUPPORTED, "only raw images have such snapshots");
    }
    g_autofree char *old = btrfs_snapshot_path(&source, snapshot);
    g_autofree char *new = btrfs_snapshot_path(&target, snapshot);
    /* Streams need the snapshot itself, for its UUID. A copy serves for a rollback of @from. */
    return btrfs_adopt(&target, old, error)
           && (rename(old, new) == 0 || q_set_error_errno(error, errno, "cannot rename '%s'", old))
           && (storage_is_point(snapshot)
               || btrfs_run(error, "subvolume", "snapshot", "-r", new, old));
}

/* ------------------------------------------------------------------ first transfers */

static bool
first_snapshots(const QSection *section, const char *name, GPtrArray *found, char **token,
                GError **error)
{
    g_auto(Stage) stage = { 0 };

    if (!stage_locate(section, name, &stage, error)) {
        return false;
    }
    g_ptr_array_extend_and_steal(found, stage_list(&stage));
    for (guint i = 0; i < found->len; i++) {
        StorageSnapshot *snapshot = found->pdata[i];
        char *own = g_strdup(short_name(snapshot));

        g_free(snapshot->name);
        snapshot->name = own;
    }
    return true;
}

/* Removes the snapshots after @base, and one that is incomplete. */
static bool
return_to_base(const Stage *stage, const char *base, GError **error)
{
    g_autoptr(GPtrArray) kept = stage_list(stage);
    g_autoptr(GDir) dir = g_dir_open(stage->folder, 0, NULL);

    while (kept->len > 0 && strcmp(short_name(kept->pdata[kept->len - 1]), base) != 0) {
        g_ptr_array_remove_index(kept, kept->len - 1);
    }
    for (const char *name; dir != NULL && (name = g_dir_read_name(dir)) != NULL;) {
        g_autofree char *path = g_build_filename(stage->folder, name, NULL);

        if (storage_snapshots_find(kept, name) == NULL && !btrfs_delete(path, error)) {
            return false;
        }
    }
    return true;
}

static bool
first_receive(const QSection *section, const char *name, const StorageStream *stream, int fd,
              GError **error)
{
    g_auto(Stage) stage = { 0 };

    return stage_locate(section, name, &stage, error)
           && (stream->base != NULL ? return_to_base(&stage, stream->base, error)
                                    : stage_begin(section, name, NULL, error))
           && stage_receive(section, name, stream->snapshot, fd, error);
}

static char *
first_file(const QSection *section, const char *name, GError **error)
{
    g_auto(Stage) stage = { 0 };

    return stage_locate(section, name, &stage, error) ? g_steal_pointer(&stage.file) : NULL;
}

const StorageStage btrfs_stage = {
    .begin = stage_begin,
    .receive = stage_receive,
    .commit = stage_commit,
    .drop = stage_drop,
    .pass_on = pass_on,
    .first_snapshots = first_snapshots,
    .first_receive = first_receive,
    .first_file = first_file,
};
