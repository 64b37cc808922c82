#include "replication/replica/store.h"
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>
#include "base/json_write.h"
#include "guest/config/branches.h"
#include "guest/volume/disks.h"
#include "guest/config/file.h"
#include "guest/config/history.h"
#include "guest/volume/release.h"
#include "replication/core/job.h"
#include "replication/core/mode.h"
#include "replication/replica/durability.h"
#include "block/image.h"
#include "block/image_seal.h"
#include "block/write_stamp.h"
#include "replication/replica/labels.h"
#include "replication/replica/own_disks.h"
#include "replication/replica/points.h"
#include "replication/replica/stale.h"
#include "replication/replica/twins.h"
#include "replication/replica/undo.h"
#include "replication/state/volumes.h"
#include "storage/files/handle.h"
#include "storage/files/open_volume.h"
#include "storage/medium.h"
#include "storage/volume/deletion_gate.h"
#include "storage/volume/volume.h"
#include "storage/volume_handle.h"
#include "sys/clock.h"
#include "sys/paths.h"
#include "sys/process.h"
#include "sys/record.h"
#include "sys/space.h"

#define REPLICA_DIR Q_STATE_DIR "/replica"

/* ------------------------------------------------------------------ records */

bool
replica_check_not_newer(uint32_t vmid, GError **error)
{
    g_autofree char *directory = g_strdup_printf(REPLICA_DIR "/%u", vmid);
    g_autoptr(GPtrArray) names = q_dir_names(directory, "[!.]*");

    for (guint i = 0; i < names->len; i++) {
        g_autofree char *path = g_build_filename(directory, names->pdata[i], NULL);
        QRecordKind kind = g_str_has_suffix(path, ".json") ? Q_RECORD_REPLICA : Q_RECORD_DURABILITY;

        if (!q_record_check_not_newer(kind, path, error)) {
            return false;
        }
    }
    return own_record_check_not_newer(vmid, error);
}

QFileLock *
replica_lock(uint32_t vmid, int wait_ms, GError **error)
{
    g_autofree char *path = g_strdup_printf(Q_RUN_DIR "/replication/replica-%u.lock", vmid);

    return replica_check_not_newer(vmid, error)
                   && q_file_make_dir(Q_RUN_DIR "/replication", 0700, error)
               ? q_file_lock(path, wait_ms, error)
               : NULL;
}

static char *
stamp_directory(uint32_t vmid)
{
    return g_strdup_printf(Q_RUN_DIR "/replication/replica-%u.stamps", vmid);
}

char *
replica_stamp_path(const Replica *replica, const char *volid)
{
    g_autofree char *directory = stamp_directory(replica->vmid);
    g_autofree char *key = g_strconcat(volid, " ", replica->session, NULL);
    g_autofree char *name = g_compute_checksum_for_string(G_CHECKSUM_SHA256, key, -1);

    return g_build_filename(directory, name, NULL);
}

static char *
record_path(uint32_t vmid, const char *job)
{
    return g_strdup_printf(REPLICA_DIR "/%u/%s.json", vmid, job);
}

Replica *
replica_read(uint32_t vmid, const char *job)
{
    g_autofree char *path = record_path(vmid, job);
    bool is_void = durability_of(vmid, job, NULL) == DURABILITY_VOID; /* a write ends that */
    g_autofree char *text = NULL;

    /* A record that cannot be used is still listed, as a replica without any complete disk. */
    q_record_read_text(Q_RECORD_REPLICA, path, &text, NULL);
    Replica *replica = text != NULL ? replica_parse(text, NULL) : NULL;
    if (replica != NULL && is_void) {
        replica_void(replica);
    }
    return replica != NULL ? replica : replica_record_new(job, vmid);
}

bool
replica_write(Replica *replica, GError **error)
{
    replica->changed_s = q_clock_wall_s();
    g_autofree char *path = record_path(replica->vmid, replica->job);
    g_autofree char *folder = g_path_get_dirname(path);
    g_autofree char *text = replica_text(replica);

    if (!q_file_make_dir(folder, 0700, error)
        || !q_record_write_text(Q_RECORD_REPLICA, path, text, error)) {
        return false;
    }
    if (!replica->in_session || replica->state != REPLICA_IDLE) {
        g_autofree char *stamps = stamp_directory(replica->vmid);

        q_dir_remove(stamps); /* a run or the VM may write now */
    }
    return durability_note_written(replica->vmid, replica->job, error);
}

void
replica_forget(uint32_t vmid, const char *job)
{
    g_autofree char *path = record_path(vmid, job);
    g_autofree char *folder = g_path_get_dirname(path);

    if (q_record_remove(Q_RECORD_REPLICA, path, NULL)) {
        durability_forget(vmid, job);
        rmdir(folder);
    }
}

static void
list_guest(uint32_t vmid, GPtrArray *replicas)
{
    g_autofree char *folder = g_strdup_printf(REPLICA_DIR "/%u", vmid);
    g_autoptr(GDir) dir = g_dir_open(folder, 0, NULL);
    const char *name;

    while (dir != NULL && (name = g_dir_read_name(dir)) != NULL) {
        if (name[0] != '.' && g_str_has_suffix(name, ".json")) {
            g_autofree char *job = g_strndup(name, strlen(name) - strlen(".json"));
            g_ptr_array_add(replicas, replica_read(vmid, job));
        }
    }
}

GPtrArray *
replica_list(uint32_t vmid)
{
    GPtrArray *replicas = g_ptr_array_new_with_free_func((GDestroyNotify)replica_record_free);
    g_autoptr(GDir) dir = vmid == 0 ? g_dir_open(REPLICA_DIR, 0, NULL) : NULL;
    const char *name;

    if (vmid != 0) {
        list_guest(vmid, replicas);
    }
    while (dir != NULL && (name = g_dir_read_name(dir)) != NULL) {
        list_guest((uint32_t)g_ascii_strtoull(name, NULL, 10), replicas);
    }
    return replicas;
}

bool
replica_is_unclaimed(uint32_t vmid)
{
    g_autoptr(GPtrArray) replicas = replica_list(vmid);

    for (guint i = 0; i < replicas->len; i++) {
        if (((Replica *)replicas->pdata[i])->state != REPLICA_PROMOTED) {
            return true;
        }
    }
    return false;
}

/* ------------------------------------------------------------------ images */

/* Others are devices, or on a server that only QEMU talks to. */
static bool
is_file(const char *path)
{
    return path[0] == '/' && !g_str_has_prefix(path, "/dev/");
}

char *
replica_image(StorageSet *set, const char *volid, char **changes, char **format, GError **error)
{
    char *path = storage_path(set, volid, format, NULL, NULL, error);

    if (path != NULL && changes != NULL) {
        g_autofree char *folder = g_path_get_dirname(path);
        g_autofree char *name = g_path_get_basename(path);
        /* Two storages may each have a "vm-100-disk-0". */
        *changes = is_file(path) ? g_strdup_printf("%s/.%s.in", folder, name)
                                 : g_strdup_printf(REPLICA_DIR "/%.*s:%s.in",
                                                   (int)strcspn(volid, ":"), volid, name);
        if (is_file(path) && !storage_check_beneath(set, volid, *changes, "raw", error)) {
            g_clear_pointer(changes, g_free);
            g_clear_pointer(&path, g_free);
        }
    }
    return path;
}

bool
replica_find(StorageSet *set, const char *volid, bool *there, GError **error)
{
    g_autofree char *id = g_strndup(volid, strcspn(volid, ":"));
    Storage *storage = storage_get(set, id, error);
    g_autoptr(GError) cause = NULL;

    if (storage == NULL || !storage_activate(storage, error)) {
        return false;
    }
    g_autoptr(StorageVolume) found = storage_volume_stat(set, volid, &cause);
    *there = found != NULL;
    if (found != NULL) {
        return storage_open(set, volid, error);
    }
    if (cause->code == Q_ERROR_NOT_FOUND) {
        return true;
    }
    g_propagate_error(error, g_steal_pointer(&cause));
    return false;
}

/* A session's images are newer than their marks. Its receiver notices edits as long as it lives. */
static bool
is_changed_by_session(const Replica *replica, const char *volid, const char *found)
{
    g_autofree char *stamp = replica_stamp_path(replica, volid);
    const char *time = strrchr(found, ':');
    char *point = NULL;
    int64_t seconds = g_ascii_strtoll(time + 1, &point, 10);

    return !write_stamp_left_shows_edit(
        stamp, &(struct timespec){ seconds, (long)g_ascii_strtoll(point + 1, NULL, 10) });
}

ReplicaImage
replica_image_now(const Replica *replica, const char *volid, const char *path)
{
    const char *mark = replica->marks != NULL ? q_json_string(replica->marks, volid, NULL) : NULL;
    g_autofree char *found = mark != NULL ? replication_image_mark(path) : NULL;
    ReplicaImage image = replica_image_since(mark, found);

    /* An image that matches its mark may be a restored copy from before the session's writes. */
    if (replica->in_session && found != NULL && !replica_mark_shows_edit(mark)
        && (image == REPLICA_IMAGE_CHANGED
            || (image == REPLICA_IMAGE_AS_LEFT && !replica->accepted))) {
        return is_changed_by_session(replica, volid, found) ? REPLICA_IMAGE_AS_LEFT
                                                            : REPLICA_IMAGE_CHANGED;
    }
    return image;
}

/* What @changes hold may all have to go where the image has none yet. */
static uint64_t
bytes_to_grow(const char *path, const char *changes, const char *format)
{
    struct stat image, more;

    if (!is_file(path) || stat(path, &image) != 0 || stat(changes, &more) != 0) {
        return 0;
    }
    uint64_t comes = (uint64_t)more.st_blocks * 512, has = (uint64_t)image.st_blocks * 512;
    uint64_t size = (uint64_t)image.st_size;
    return strcmp(format, "raw") != 0 ? comes : size > has ? MIN(comes, size - has) : 0;
}

bool
replica_check_room(const Replica *replica, StorageSet *set, GError **error)
{
    for (guint i = 0; i < replica->next.volumes->len; i++) {
        const char *volid = replica->next.volumes->pdata[i];
        g_autofree char *changes = NULL, *format = NULL;
        g_autofree char *path = replica_image(set, volid, &changes, &format, error);

        if (path == NULL) {
            return false;
        }
        uint64_t needed = bytes_to_grow(path, changes, format);
        if (needed > 0 && !q_space_check(path, needed, 0, error)) {
            return q_prefix_error(
                error,
                "the storage of '%s' is too full to apply the new replica, keeping "
                "the previous one: ",
                volid);
        }
    }
    return true;
}

/* What a guest sees of an image in a file; 0: not known. */
static uint64_t
disk_bytes(const char *path, const char *format)
{
    enum { QCOW2_SIZE_AT = 24 };
    int fd = storage_open_volume(path, O_RDONLY, NULL);
    uint64_t size = 0;
    struct stat file;

    if (fd >= 0 && strcmp(format, "raw") == 0 && fstat(fd, &file) == 0 && S_ISREG(file.st_mode)) {
        size = (uint64_t)file.st_size;
    } else if (fd >= 0 && strcmp(format, "qcow2") == 0
               && pread(fd, &size, sizeof size, QCOW2_SIZE_AT) == sizeof size) {
        size = GUINT64_FROM_BE(size);
    }
    if (fd >= 0) {
        close(fd);
    }
    return size;
}

/* A disk may be deleted, and a smaller one get its name. */
static bool
cut_to(const char *path, const char *format, const char *changes, GError **error)
{
    uint64_t wanted = disk_bytes(changes, "qcow2"), has = disk_bytes(path, format);
    g_autofree char *size = g_strdup_printf("%" G_GUINT64_FORMAT, wanted);
    const char *const argv[] = { "qemu-img", "resize", "-q", "--shrink", "-f",
                                 format,     path,     size, NULL };

    if (wanted == 0 || has <= wanted) {
        return true;
    }
    g_autoptr(StorageHandle) image = storage_handle_for(path, format, error);
    return image != NULL && storage_handle_run(argv, NULL, NULL, image, NULL, error);
}

static bool
commit_changes(const char *changes, GError **error)
{
    const char *const argv[] = { "qemu-img", "commit", "-q", "-d", "-f", "qcow2", changes, NULL };
    g_autoptr(StorageHandle) overlay = storage_handle_for(changes, "qcow2", error);

    if (overlay == NULL) {
        return false;
    }
    storage_handle_allow_commit(overlay);
    return storage_handle_run(argv, NULL, NULL, overlay, NULL, error);
}

/* The changes are a redo log: interrupted, the same command does the whole again. @there: (out):
 * false: somebody has deleted the image. @old: (out): it is another than that which they change */
static bool
apply_volume(const Replica *replica, StorageSet *set, const char *volid, bool *there, bool *old,
             GError **error)
{
    g_autofree char *changes = NULL, *format = NULL;
    g_autofree char *path = replica_image(set, volid, &changes, &format, error);

    /* First the storage: while it is not mounted nothing tells whether there are changes. */
    if (path == NULL || !replica_find(set, volid, there, error)) {
        return false;
    }
    *old = *there && replica_has(replica, volid)
           && replica_image_now(replica, volid, path) == REPLICA_IMAGE_OLDER;
    /* Without a file of changes there were none, or they are in place. What the image looks like
     * has to last through a power cut, too. */
    if (*there && !*old
        && ((access(changes, F_OK) == 0
             && (!commit_changes(changes, error) || !cut_to(path, format, changes, error)))
            || !replication_image_seal(path, error))) {
        return q_prefix_error(error, "applying the new replica of '%s': ", volid);
    }
    unlink(changes);
    return true;
}

static bool
drop_volume(StorageSet *set, const char *volid, GError **error)
{
    g_autofree char *changes = NULL;
    g_autofree char *path = replica_image(set, volid, &changes, NULL, error);

    if (path == NULL) {
        return false;
    }
    unlink(changes);
    return true;
}

/* @there: (out): false: somebody has deleted what had come, so the image is of another time */
static bool
apply_stage(StorageSet *set, const char *volid, const char *point, bool *there, GError **error)
{
    if (!storage_stage_commit(set, volid, error) || !replica_find(set, volid, there, error)) {
        return false;
    }
    g_autoptr(GPtrArray) chain =
        *there ? storage_snapshots_and_points(set, volid, error) : storage_snapshots_new();
    *there = chain != NULL && storage_snapshots_find(chain, point) != NULL;
    return chain != NULL;
}

static bool
settle_volume(const Replica *replica, StorageSet *set, const char *volid, bool *there, bool *old,
              GError **error)
{
    const char *point = replica_staged(replica, volid);

    if (replication_storage_is_removed(set, volid)) {
        *there = false;
        return true;
    }
    bool writes = replica_duty(replica) != REPLICA_DROP_PARTS || replica_needs_undo(replica, volid);
    if (writes && !deletion_gate_pass(set, NULL, volid, DELETION_REPLICA, error)) {
        return false;
    }
    if (replica_needs_undo(replica, volid)) {
        return undo_apply(replica, set, volid, there, error);
    }
    if (replica_duty(replica) == REPLICA_DROP_PARTS) {
        return point != NULL ? storage_stage_drop(set, volid, error)
                             : drop_volume(set, volid, error);
    }
    return point != NULL ? apply_stage(set, volid, point, there, error)
                         : apply_volume(replica, set, volid, there, old, error);
}

void
replica_mark_image(Replica *replica, const char *volid, const char *path)
{
    g_autofree char *mark = path != NULL ? replication_image_mark(path) : NULL;

    if (mark != NULL && replica->marks != NULL) {
        json_object_set_string_member(replica->marks, volid, mark);
    }
}

void
replica_mark(Replica *replica, StorageSet *set)
{
    g_clear_pointer(&replica->marks, json_object_unref);
    replica->marks = json_object_new();
    for (guint i = 0; i < replica->now.volumes->len; i++) {
        const char *volid = replica->now.volumes->pdata[i];
        g_autofree char *path = storage_path(set, volid, NULL, NULL, NULL, NULL);

        replica_mark_image(replica, volid, path);
    }
}

bool
replica_is_as_left(const Replica *replica, const char *volid, const char *path)
{
    if (replica->in_session) {
        return replica_image_now(replica, volid, path) == REPLICA_IMAGE_AS_LEFT;
    }
    const char *left = replica->marks != NULL ? q_json_string(replica->marks, volid, NULL) : NULL;
    g_autofree char *mark = left != NULL ? replication_image_mark(path) : NULL;

    return left == NULL || g_strcmp0(left, mark) == 0;
}

bool
replica_matches_mark(const Replica *replica, const char *volid, const char *path)
{
    return !replica->in_session && replica->marks != NULL
           && json_object_has_member(replica->marks, volid)
           && replica_is_as_left(replica, volid, path);
}

bool
replica_is_edited(const Replica *replica, const char *volid, const char *path)
{
    return replica_image_now(replica, volid, path) == REPLICA_IMAGE_CHANGED;
}

bool
replica_look_again(Replica *replica, StorageSet *set)
{
    bool found = false;

    for (guint i = replica->partial->len; replica->state == REPLICA_IDLE && i-- > 0;) {
        g_autofree char *volid = g_strdup(replica->partial->pdata[i]);
        g_autofree char *path = storage_path(set, volid, NULL, NULL, NULL, NULL);

        /* Only those of the complete generation have a mark. */
        if (path != NULL && replica->marks != NULL && json_object_has_member(replica->marks, volid)
            && replica_is_as_left(replica, volid, path)) {
            replica_regain(replica, volid);
            found = true;
        }
    }
    return found && replica_write(replica, NULL);
}

/* The record comes first: until it is written, the undo may be applied again. */
static bool
end_undo(Replica *replica, StorageSet *set, GError **error)
{
    g_autoptr(GPtrArray) volids = g_ptr_array_ref(replica->undo);

    replica_dropped(replica);
    replica_mark(replica, set);
    if (replica->now.position.branch != 0) {
        copy_labels_write(replica, set, replica->now.volumes, NULL);
    }
    if (!replica_write(replica, error)) {
        return false;
    }
    for (guint i = 0; i < volids->len; i++) {
        undo_discard(set, replica->job, volids->pdata[i]);
    }
    return true;
}

/* A new mark would hide what another program has written, or is about to write. */
static bool
must_keep_mark(const Replica *replica, StorageSet *set, const char *volid, GPtrArray *untouched)
{
    if (untouched == NULL
        || !g_ptr_array_find_with_equal_func(untouched, volid, g_str_equal, NULL)) {
        return false;
    }
    g_autofree char *changes = NULL;
    g_autofree char *path = replica_image(set, volid, &changes, NULL, NULL);
    return path != NULL && (access(changes, F_OK) != 0 || replica_is_edited(replica, volid, path));
}

bool
replica_settle_run(Replica *replica, StorageSet *set, GPtrArray *untouched, bool labels,
                   GError **error)
{
    ReplicaDuty duty = replica_duty(replica);
    g_autoptr(JsonObject) old_marks = json_object_new();

    if (duty == REPLICA_NOTHING_TO_DO) {
        return true;
    }
    for (guint i = replica->next.volumes->len; i-- > 0;) {
        const char *volid = replica->next.volumes->pdata[i];
        bool there = true, old = false, keeps_mark = must_keep_mark(replica, set, volid, untouched);
        if (!settle_volume(replica, set, volid, &there, &old, error)) {
            return false;
        }
        if (old || (there && keeps_mark)) {
            json_object_set_string_member(old_marks, volid,
                                          q_json_string(replica->marks, volid, ""));
        }
        if (!there) {
            replica_lose(replica, volid);
        }
    }
    if (duty == REPLICA_FINISH_APPLY) {
        g_autoptr(JsonObject) points =
            replica->next.staged != NULL ? json_object_ref(replica->next.staged) : NULL;

        replica_applied(replica);
        replica_mark(replica, set);
        json_object_foreach_member(old_marks, q_json_copy_member,
                                   replica->marks); /* they stay in doubt */
        /* A generation without a position must not keep the labels of the last one. */
        if (replica->now.position.branch != 0 ? labels
                                              : json_object_get_size(replica->labels) > 0) {
            copy_labels_write(replica, set, replica->now.volumes, points);
        }
    } else if (replica->undo != NULL) {
        return end_undo(replica, set, error);
    } else {
        replica_dropped(replica);
    }
    return replica_write(replica, error);
}

bool
replica_settle(Replica *replica, StorageSet *set, GError **error)
{
    return replica_settle_run(replica, set, NULL, true, error);
}

/* What has become shared since is the guest's own disk, and no copy of it. */
static bool
is_on_shared(StorageSet *set, const char *volid)
{
    g_autofree char *id = g_strndup(volid, strcspn(volid, ":"));
    Storage *storage = storage_get(set, id, NULL);

    return storage != NULL && storage_is_shared(storage);
}

/* A migration, though, makes its copies there itself: they are the guest's when it names them. */
static bool
is_guests_own(const Replica *replica, const char *volid, StorageSet *set, CfsClient *cfs)
{
    const char *here = storage_set_node(set);
    bool is_flagged = is_on_shared(set, volid);

    if (is_flagged ? !replica_is_of_move(replica) : !storage_is_same_on(set, volid, here, NULL)) {
        return is_flagged;
    }
    g_autofree char *node = guest_find_node(cfs, replica->vmid, NULL);
    bool is_shared = is_flagged || (node != NULL && storage_is_same_on(set, volid, node, here));

    if (!is_shared || !replica_is_of_move(replica)) {
        return is_shared;
    }
    g_autoptr(GuestFile) file =
        node != NULL ? guest_file_read(cfs, node, replica->vmid, NULL) : NULL;
    g_autoptr(GPtrArray) named =
        file != NULL ? guest_disks_owned(file->config, replica->vmid) : NULL;
    return named == NULL || g_ptr_array_find_with_equal_func(named, volid, g_str_equal, NULL);
}

static bool
free_copy(const Replica *replica, const char *volid, StorageSet *set, CfsClient *cfs,
          GError **error)
{
    g_autoptr(GError) cause = NULL;

    if (!undo_uses_snapshot(set, volid)) {
        undo_discard(set, replica->job, volid); /* of a receiver that died just after its copy */
    }
    VolumeRelease release = { .set = set, .cfs = cfs, .vmid = replica->vmid, .is_replica = true };
    if (is_guests_own(replica, volid, set, cfs) || volume_release_free(&release, volid, &cause)
        || cause->code == Q_ERROR_NOT_FOUND) {
        return true;
    }
    g_propagate_error(error, g_steal_pointer(&cause));
    return false;
}

static bool
free_volumes(const Replica *replica, GPtrArray *volumes, StorageSet *set, CfsClient *cfs,
             GError **error)
{
    for (guint i = 0; volumes != NULL && i < volumes->len; i++) {
        if (!free_copy(replica, volumes->pdata[i], set, cfs, error)) {
            return false;
        }
    }
    return true;
}

bool
replica_shed(Replica *replica, StorageSet *set, CfsClient *cfs, GPtrArray *named, GError **error)
{
    guint before = replica->partial->len;

    for (guint i = before; i-- > 0;) {
        const char *volid = replica->partial->pdata[i];
        bool stays = g_ptr_array_find_with_equal_func(named, volid, g_str_equal, NULL)
                     && !is_on_shared(set, volid);

        if (stays) {
            continue;
        }
        if (!free_copy(replica, volid, set, cfs, error)) {
            return false; /* known, and tried again after the next run */
        }
        g_ptr_array_remove_index(replica->partial, i);
    }
    return replica->partial->len == before || replica_write(replica, error);
}

bool
replica_remove(Replica *replica, StorageSet *set, CfsClient *cfs, GError **error)
{
    if (!replica_settle(replica, set, error)) {
        return false;
    }
    /* Only a run proves that found images are not the VM's own, in a directory that nodes share. */
    if (replica->state != REPLICA_PROMOTED && !replica->found
        && (!free_volumes(replica, replica->now.volumes, set, cfs, error)
            || !free_volumes(replica, replica->partial, set, cfs, error))) {
        return false;
    }
    replica_forget(replica->vmid, replica->job);
    twins_forget(replica->vmid);
    return true;
}

bool
replica_succeed(Replica *heir, StorageSet *set, GError **error)
{
    g_autoptr(GPtrArray) replicas = replica_list(heir->vmid);

    for (guint i = 0; i < replicas->len; i++) {
        Replica *old = replicas->pdata[i];
        if (strcmp(old->job, heir->job) == 0) {
            continue;
        }
        if (!replica_settle(old, set, error)) {
            return false;
        }
        replica_inherit(heir, old);
        if (!replica_write(heir, error)) {
            return false;
        }
        replica_forget(old->vmid, old->job);
    }
    return true;
}

static bool
forget_all(CfsClient *cfs, uint32_t vmid, GError **error)
{
    g_autoptr(QFileLock) lock = replica_lock(vmid, REPLICA_WAIT_MS, error);
    g_autoptr(StorageSet) set = lock != NULL ? storage_set_read(cfs, error) : NULL;
    g_auto(ReplicaContext) context = { 0 };

    if (set == NULL || !replica_context_read(cfs, vmid, NULL, &context, error)
        || !replica_purge(cfs, set, vmid, &context, error)) {
        return false;
    }
    g_autoptr(GPtrArray) replicas = replica_list(vmid);
    for (guint i = 0; i < replicas->len; i++) {
        replica_forget(vmid, ((Replica *)replicas->pdata[i])->job);
    }
    return true;
}

bool
replica_abandon(CfsClient *cfs, uint32_t vmid, GError **error)
{
    g_autoptr(GPtrArray) replicas = replica_list(vmid);
    g_autoptr(GError) unknown = NULL;
    g_autofree char *node = guest_find_node(cfs, vmid, &unknown);

    /* The directory of nodes does not exist before the first VM. */
    if (unknown != NULL && !g_error_matches(unknown, Q_ERROR, Q_ERROR_NOT_FOUND)) {
        g_propagate_error(error, g_steal_pointer(&unknown));
        return false;
    }
    return node != NULL
           || ((replicas->len == 0 || forget_all(cfs, vmid, error))
               && guest_history_record(cfs, vmid, DISK_EVENT_VM_CREATED, NULL, error)
               && guest_branches_remove(cfs, vmid, error));
}

/* ------------------------------------------------------------------ the guest is here */

bool
replica_is_of_move(const Replica *replica)
{
    return replication_id_is_migration(replica->job);
}

bool
replica_adopt(Replica *replica, GPtrArray *volids, GError **error)
{
    const char *half = replica_half(replica, volids);

    if (half != NULL || replica_duty(replica) != REPLICA_NOTHING_TO_DO) {
        return q_set_error(error, Q_ERROR_CONFLICT, "disk '%s' of VM %u is an incomplete replica",
                           half != NULL ? half : "", replica->vmid);
    }
    if (replica->state == REPLICA_IDLE && replica->now.position.branch == 0) {
        own_record_forget(replica->vmid);
    } else if (replica->state == REPLICA_IDLE && !own_record_write(replica, error)) {
        return false;
    }
    if (replica_is_of_move(replica)) {
        replica_forget(replica->vmid, replica->job);
        return true;
    }
    if (replica->state != REPLICA_IDLE) {
        return true;
    }
    replica_promote(replica);
    return replica_write(replica, error);
}

/* ------------------------------------------------------------------ disks left behind */

static bool
is_copy(GPtrArray *replicas, const char *volid)
{
    for (guint i = 0; i < replicas->len; i++) {
        const Replica *replica = replicas->pdata[i];
        if (replica->state != REPLICA_PROMOTED
            && (replica_has(replica, volid) || replica_is_partial(replica, volid))) {
            return true;
        }
    }
    return false;
}

/* Is it gone, and not on its way back? */
static bool
has_left(CfsClient *cfs, uint32_t vmid, GError **error)
{
    g_autoptr(GPtrArray) migs = cfs_migs(cfs, vmid, NULL, error);
    g_autoptr(GError) unknown = NULL;
    g_autofree char *node = migs != NULL ? guest_find_node(cfs, vmid, &unknown) : NULL;

    if (unknown != NULL) {
        g_propagate_error(error, g_steal_pointer(&unknown));
        return false;
    }
    return migs != NULL
           && ((migs->len == 0 && g_strcmp0(node, cfs_client_node(cfs)) != 0)
               || q_set_error(error, Q_ERROR_BUSY, "VM %u is migrating back to this node", vmid));
}

bool
replica_leave(CfsClient *cfs, StorageSet *set, uint32_t vmid, GPtrArray *volids,
              void (*say)(const char *line, gpointer data), gpointer data, GError **error)
{
    g_autoptr(QFileLock) lock = replica_lock(vmid, REPLICA_WAIT_MS, error);
    g_autoptr(GPtrArray) left = g_ptr_array_new();
    g_autoptr(GPtrArray) kept = g_ptr_array_new();
    g_autofree char *move_job = replication_migration_id(vmid);

    if (lock == NULL || !has_left(cfs, vmid, error)) {
        return false;
    }
    g_autoptr(GPtrArray) replicas = replica_list(vmid);
    for (guint i = 0; i < volids->len; i++) {
        g_ptr_array_add(is_copy(replicas, volids->pdata[i]) ? kept : left, volids->pdata[i]);
    }
    points_forget(set, kept, move_job);
    own_record_forget(vmid);
    int stay = guest_disks_free(set, cfs, left, say, data);
    for (guint i = 0; i < replicas->len; i++) {
        const Replica *replica = replicas->pdata[i];
        if (replica->state == REPLICA_PROMOTED) {
            replica_forget(vmid, replica->job); /* by which the guest had come here */
        }
    }
    return stay == 0 || q_set_error(error, Q_ERROR_IO, "%d of them could not be removed", stay);
}
