#include "replication/replica/claim.h"
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>
#include "guest/config/branches.h"
#include "guest/core/snapshot.h"
#include "guest/core/volumes.h"
#include "guest/volume/disks.h"
#include "guest/config/file.h"
#include "guest/operation/stored.h"
#include "guest/operation/write.h"
#include "guest/disk/snapshot.h"
#include "guest/config/sync.h"
#include "replication/state/call.h"
#include "block/image.h"
#include "block/image_seal.h"
#include "replication/replica/labels.h"
#include "replication/replica/points.h"
#include "replication/replica/stale.h"
#include "replication/replica/store.h"
#include "replication/state/volumes.h"
#include "sys/clock.h"
#include "sys/paths.h"
#include "sys/process.h"

enum { RECEIVER_END_MS = 5000 };

/* ------------------------------------------------------------------ receivers */

static char *
receiver_path(uint32_t vmid)
{
    return g_strdup_printf(Q_RUN_DIR "/replication/replica-%u.receiver", vmid);
}

bool
replica_receiver(uint32_t vmid, GError **error)
{
    g_autofree char *path = receiver_path(vmid);
    g_autofree char *text =
        g_strdup_printf("%d %" G_GUINT64_FORMAT, getpid(), q_process_start_ticks(getpid()));

    setpgid(0, 0); /* a group of its own: what ends it ends the servers of its images */
    return q_file_write_atomic(path, text, strlen(text), 0600, error);
}

static bool
read_receiver(uint32_t vmid, int *pid, guint64 *ticks)
{
    g_autofree char *path = receiver_path(vmid);
    g_autofree char *text = q_file_read(path, 100, NULL, NULL);

    return text != NULL && sscanf(text, "%d %" G_GUINT64_FORMAT, pid, ticks) == 2;
}

void
replica_end_receiver(uint32_t vmid)
{
    g_autofree char *path = receiver_path(vmid);
    int pid = 0;
    guint64 ticks = 0;

    if (!read_receiver(vmid, &pid, &ticks)) {
        return;
    }
    int64_t end_ms = q_clock_mono_ms() + RECEIVER_END_MS;
    bool was_alive = q_process_alive(pid, ticks);
    /* Y4: a qemu-nbd of its group may still be writing. */
    while (was_alive && (q_process_alive(pid, ticks) || kill(-pid, 0) == 0)
           && q_clock_mono_ms() < end_ms) {
        kill(-pid, SIGKILL);
        g_usleep(10 * 1000);
    }
    unlink(path);
}

void
replica_end_session_receiver(uint32_t vmid)
{
    g_autoptr(GPtrArray) replicas = replica_list(vmid);

    for (guint i = 0; i < replicas->len; i++) {
        const Replica *replica = replicas->pdata[i];

        if (replica->in_session && (replica->state == REPLICA_IDLE || replica->undo != NULL)) {
            replica_end_receiver(vmid);
        }
    }
}

/* A qemu-nbd of its group can outlive it. Another process gets its PID only when none is left. */
static bool
has_receiver_processes(uint32_t vmid)
{
    int pid = 0;
    guint64 ticks = 0;

    if (!read_receiver(vmid, &pid, &ticks)) {
        return false;
    }
    uint64_t present_ticks = q_process_start_ticks(pid);
    return (present_ticks == 0 || present_ticks == ticks) && kill(-pid, 0) == 0;
}

static bool
mark_after_session(Replica *replica, const char *volid, const char *path)
{
    ReplicaImage image = replica_image_now(replica, volid, path);

    /* The file system of an image that is missing or older may not be mounted yet. */
    if (image == REPLICA_IMAGE_GONE || image == REPLICA_IMAGE_OLDER
        || !replication_image_seal(path, NULL)) {
        return false;
    }
    /* In this order, the new mark cannot hide an edit. */
    g_autofree char *present = replication_image_mark(path);
    if (replica_is_edited(replica, volid, path)) {
        return replica_note_edit(replica, volid);
    }
    if (present != NULL) {
        replica_set_mark(replica, volid, present);
    }
    return present != NULL;
}

bool
replica_close_dead_session(Replica *replica, StorageSet *set)
{
    if (!replica->in_session || replica->state != REPLICA_IDLE || replica->marks == NULL
        || json_object_get_size(replica->marks) == 0) {
        return true;
    }
    if (has_receiver_processes(replica->vmid)) {
        return false;
    }
    for (guint i = 0; i < replica->now.volumes->len; i++) {
        const char *volid = replica->now.volumes->pdata[i];
        const char *mark = q_json_string(replica->marks, volid, NULL);
        g_autofree char *path = storage_path(set, volid, NULL, NULL, NULL, NULL);

        if (mark == NULL || replica_mark_shows_edit(mark)) {
            continue;
        }
        if (path == NULL || !mark_after_session(replica, volid, path)) {
            return false;
        }
    }
    replica_end_session(replica);
    return true;
}

/* ------------------------------------------------------------------ disks of two instants */

#define ACCEPT_ADVICE "; to use the disks as they are: "

static char *
time_text(int64_t at_s)
{
    g_autoptr(GDateTime) time = g_date_time_new_from_unix_local(at_s);

    return time != NULL ? g_date_time_format(time, "%Y-%m-%d %H:%M:%S") : g_strdup("?");
}

static char *
doubt_text(const Replica *replica, const char *volid, const char *path, ReplicaImage image)
{
    const char *mark = q_json_string(replica->marks, volid, "");
    g_autofree char *found = replication_image_mark(path);

    if (found == NULL) {
        return g_strdup_printf("disk '%s' is missing: is its file system mounted?", volid);
    }
    g_autofree char *left = time_text(replica_mark_s(mark));
    g_autofree char *written = time_text(replica_mark_s(found));
    return g_strdup_printf(
        "disk '%s' differs from that of %s, and was last written %s%s: it may not match the "
        "others" ACCEPT_ADVICE "pvesr accept-copy %u",
        volid, left, written,
        image == REPLICA_IMAGE_OLDER ? " (a file system that was mounted late?)" : "",
        replica->vmid);
}

char *
replica_doubt(const Replica *replica, StorageSet *set, GPtrArray *volumes)
{
    /* What changes right now, or has been written in place, has no mark that fits. */
    if (replica->state == REPLICA_APPLY || replica_is_of_move(replica)) {
        return NULL;
    }
    for (guint i = 0; i < volumes->len; i++) {
        const char *volid = volumes->pdata[i];
        g_autofree char *path = storage_path(set, volid, NULL, NULL, NULL, NULL);
        ReplicaImage image =
            path != NULL ? replica_image_now(replica, volid, path) : REPLICA_IMAGE_AS_LEFT;

        /* The guest's own disks change, but do not become older. */
        if (replica->state == REPLICA_PROMOTED ? image == REPLICA_IMAGE_OLDER
                                               : image != REPLICA_IMAGE_AS_LEFT) {
            return doubt_text(replica, volid, path, image);
        }
    }
    ReplicaVerdict verdict = replica_judge(replica, volumes);
    if (verdict.faulty == NULL) {
        return NULL;
    }
    bool is_damaged = strcmp(verdict.fault, REPLICA_FAULT_DAMAGED) == 0;
    return is_damaged || strcmp(verdict.fault, REPLICA_FAULT_MISSING) == 0
               ? g_strdup_printf("disk '%s' is %s", verdict.faulty,
                                 is_damaged ? "damaged" : "missing")
               : g_strdup_printf("disk '%s' was replaced or modified after its last "
                                 "replication" ACCEPT_ADVICE "pvesr accept-copy %u",
                                 verdict.faulty, replica->vmid);
}

char *
replica_doubt_with_source(const char *doubt, const char *job, const char *source, const char *node)
{
    const char *advice = strstr(doubt, ACCEPT_ADVICE);

    return advice == NULL ? g_strdup(doubt)
                          : g_strdup_printf("%.*s; to repair it, run on node '%s': pvesr run %s; "
                                            "if the disks there are lost, run on node '%s': %s",
                                            (int)(advice - doubt), doubt, source, job, node,
                                            advice + strlen(ACCEPT_ADVICE));
}

ReplicaAssessment
replica_assess(const Replica *replica, StorageSet *set, const GuestConfig *config)
{
    GPtrArray *needed = replication_needed_volumes(set, config, replica->vmid, true);
    g_autoptr(GPtrArray) present = g_ptr_array_new();

    for (guint i = 0; i < needed->len; i++) {
        if (replica_has(replica, needed->pdata[i])) {
            g_ptr_array_add(present, needed->pdata[i]);
        }
    }
    return (ReplicaAssessment){ needed, replica_judge(replica, needed),
                                replica_doubt(replica, set, present) };
}

void
replica_assessment_clear(ReplicaAssessment *assessment)
{
    g_clear_pointer(&assessment->needed, g_ptr_array_unref);
    g_clear_pointer(&assessment->doubt, g_free);
}

bool
replica_check_labels(Replica *replica, StorageSet *set, const GuestConfig *config, GError **error)
{
    g_autoptr(GPtrArray) needed = replication_needed_volumes(set, config, replica->vmid, true);

    return copy_labels_check(replica, set, needed, error);
}

static bool
check_doubt(const Replica *replica, StorageSet *set, GPtrArray *volumes, GError **error)
{
    g_autofree char *doubt = replica_doubt(replica, set, volumes);

    return doubt == NULL || q_set_error(error, Q_ERROR_CONFLICT, "%s", doubt);
}

/* A hibernated VM resumes from its saved memory. */
static void
add_saved_memory(const GuestConfig *config, uint32_t vmid, StorageSet *set, GPtrArray *volumes)
{
    const GuestSection *section = guest_config_main(config);
    const char *volid = guest_get(section, "vmstate");

    if (volid == NULL || g_strcmp0(guest_get(section, "lock"), "suspended") != 0) {
        return;
    }
    g_autoptr(GPtrArray) local = replication_volumes(set, config, vmid, true, NULL);
    if (local == NULL || g_ptr_array_find_with_equal_func(local, volid, g_str_equal, NULL)) {
        g_ptr_array_add(volumes, g_strdup(volid));
    }
}

/* All that the guest needs of this node's own storages, mounted. */
static GPtrArray *
find_own(const GuestConfig *config, uint32_t vmid, StorageSet *set, GError **error)
{
    g_autoptr(GPtrArray) volumes = replication_needed_volumes(set, config, vmid, true);
    guint disks = volumes->len;

    add_saved_memory(config, vmid, set, volumes);
    for (guint i = 0; i < volumes->len; i++) {
        bool there;
        if (!replica_find(set, volumes->pdata[i], &there, error)) {
            return NULL;
        }
        if (!there && i == disks) { /* the start boots without the memory, or reports it */
            g_ptr_array_remove_index(volumes, i);
        } else if (!there) {
            q_set_error(error, Q_ERROR_NOT_FOUND,
                        "disk '%s' of VM %u is not on this node: is its file system mounted?",
                        (char *)volumes->pdata[i], vmid);
            return NULL;
        }
    }
    return g_steal_pointer(&volumes);
}

/* One generation, and all of it? A disk that was never copied may have stayed here from a time when
 * the guest was here. */
static bool
check_whole(const Replica *replica, StorageSet *set, const GuestConfig *config, GError **error)
{
    g_autoptr(GPtrArray) volumes = find_own(config, replica->vmid, set, error);

    if (volumes == NULL) {
        return false;
    }
    ReplicaVerdict verdict = replica_judge(replica, volumes);
    const char *missing = verdict.lacking;
    if (!verdict.complete) {
        return q_set_error(error, Q_ERROR_CONFLICT,
                           "disk '%s' does not match the others: it was never replicated to this "
                           "node; to use the disks as they are: pvesr accept-copy %u",
                           missing != NULL ? missing : "", replica->vmid);
    }
    return check_doubt(replica, set, volumes, error);
}

/* The oldest of @volumes decides of when the guest's disks are. */
static bool
accept(Replica *replica, StorageSet *set, GPtrArray *volumes, GError **error)
{
    int64_t oldest_s = q_clock_wall_s();
    const char *half = replica_half(replica, volumes);

    if (half != NULL || replica->state == REPLICA_EMPTY) {
        return q_set_error(error, Q_ERROR_CONFLICT,
                           "disk '%s' is an incomplete replica and cannot be used",
                           half != NULL ? half : "");
    }
    for (guint i = 0; i < volumes->len; i++) {
        g_autofree char *path = storage_path(set, volumes->pdata[i], NULL, NULL, NULL, NULL);
        g_autofree char *mark = path != NULL ? replication_image_mark(path) : NULL;

        if (mark != NULL
            && replica_image_now(replica, volumes->pdata[i], path) != REPLICA_IMAGE_AS_LEFT) {
            oldest_s = MIN(oldest_s, replica_mark_s(mark));
        }
    }
    if (!copy_labels_check(replica, set, volumes, error)) {
        return false;
    }
    g_autofree char *doubt = replica_doubt(replica, set, volumes);
    bool loses_position = replica->state == REPLICA_IDLE
                          && (doubt != NULL || !replica_usable(replica, volumes, NULL));
    replica_accept(replica, volumes, oldest_s);
    replica_mark(replica, set);
    if (loses_position) {
        replica->now.position = (DataPosition){ 0 };
        copy_labels_write(replica, set, volumes, NULL);
    }
    return replica_write(replica, error);
}

bool
replica_accept_images(CfsClient *cfs, uint32_t vmid, GError **error)
{
    g_autoptr(QFileLock) lock = replica_lock(vmid, REPLICA_WAIT_MS, error);
    g_autoptr(StorageSet) set = lock != NULL ? storage_set_read(cfs, error) : NULL;
    g_autoptr(GPtrArray) replicas = replica_list(vmid);

    if (set != NULL && replicas->len == 0) {
        return q_set_error(error, Q_ERROR_NOT_FOUND, "there is no replica of VM %u on this node",
                           vmid);
    }
    g_autoptr(GError) unknown = NULL;
    g_autofree char *node = set != NULL ? guest_find_node(cfs, vmid, &unknown) : NULL;
    if (unknown != NULL) {
        g_propagate_error(error, g_steal_pointer(&unknown));
        return false;
    }
    /* Of no node: it says that there is no such guest. */
    g_autoptr(GuestFile) file = set != NULL ? guest_file_read(cfs, node, vmid, error) : NULL;
    g_autoptr(GPtrArray) volumes = file != NULL ? find_own(file->config, vmid, set, error) : NULL;

    g_auto(ReplicaContext) context = { 0 };
    if (volumes == NULL || !replica_context_read(cfs, vmid, file->config, &context, error)) {
        return false;
    }
    for (guint i = 0; i < replicas->len; i++) {
        if (!replica_settle(replicas->pdata[i], set, error)
            || !replica_check_not_stale(replicas->pdata[i], &context, volumes, error)
            || !accept(replicas->pdata[i], set, volumes, error)) {
            return false;
        }
    }
    return true;
}

/* ------------------------------------------------------------------ the guest starts here */

/* Before the images of @replica are used as the disks of the VM on this node. */
static bool
prepare_use(CfsClient *cfs, Replica *replica, const ReplicaContext *context, StorageSet *set,
            const GuestConfig *config, GError **error)
{
    g_autoptr(GPtrArray) volumes = guest_disks_owned(config, replica->vmid);

    return replica_settle(replica, set, error)
           && replica_check_not_stale(replica, context, volumes, error)
           && (replica_origin(replica, context) != REPLICA_OF_THIS_VM
               || replica_remove_stale_snapshots(cfs, replica, context, set, config, error));
}

/* (transfer full) (nullable): the partly received memory of a snapshot that was never finished */
static char *
unfinished_memory(const GuestConfig *config, const Replica *replica)
{
    const char *name = guest_snapshot_partial(config);
    const char *volid =
        name != NULL ? guest_get(guest_config_snapshot(config, name), "vmstate") : NULL;

    return volid != NULL && replica_is_partial(replica, volid) && !replica_has(replica, volid)
               ? g_strdup(volid)
               : NULL;
}

/* After the start, which must not wait for that. A failure only costs space. */
static void
delete_later(CfsClient *cfs, uint32_t vmid, const char *volid)
{
    GuestCall call = replication_call(cfs, vmid);
    g_autoptr(Operation) operation = operation_begin_recovery(&call);

    Q_BEST_EFFORT(operation_store(
        &call, &(Effect){ EFFECT_VOLUME_CREATED, .owner = "", .volume = volid }, NULL));
}

/* Saved memory fits only the disks as the VM has left them, wherever it is stored. */
static bool
predates_hibernation(const GuestFile *file, const Replica *replica, const ReplicaContext *context,
                     const DataHistory *history, StorageSet *set)
{
    g_autoptr(GPtrArray) local = g_ptr_array_new_with_free_func(g_free);

    add_saved_memory(file->config, file->vmid, set, local);
    if (local->len > 0) {
        return !replica_has(replica, local->pdata[0])
               || replica_is_stale(replica, context, local->pdata[0]);
    }
    return replica->now.position.branch != 0 && !data_is_current(history, replica->now.position);
}

/* The volume of the memory stays, as do the disks that it belongs to. @forgotten: gets its ID */
static bool
forget_later_memory(CfsClient *cfs, GuestFile *file, const Replica *replica,
                    const ReplicaContext *context, StorageSet *set, GPtrArray *forgotten,
                    GError **error)
{
    GuestSection *section = guest_config_main(file->config);

    if (g_strcmp0(guest_get(section, "lock"), "suspended") != 0) {
        return true;
    }
    g_autoptr(DataHistory) history = guest_branches_read(cfs, file->vmid, NULL, error);
    if (history != NULL && predates_hibernation(file, replica, context, history, set)) {
        guest_forget_state(section, forgotten);
        guest_set(section, "lock", NULL);
    }
    return history != NULL;
}

/* An unfinished or stale image of a volume that the VM does not need must neither block the start
 * nor be attached later. */
static bool
forget_unusable(CfsClient *cfs, GuestFile *file, Replica *replica, const ReplicaContext *context,
                StorageSet *set, PointsSay say, gpointer data, GError **error)
{
    bool changed = false;

    if (replica->state == REPLICA_PROMOTED || replica_is_of_move(replica)
        || replica_origin(replica, context) != REPLICA_OF_THIS_VM) {
        return true;
    }
    if (!replica_settle(replica, set, error)) {
        return false;
    }
    replica_look_again(replica, set);
    g_autoptr(GPtrArray) owned = guest_disks_owned(file->config, file->vmid);
    g_autoptr(GPtrArray) needed = replication_needed_volumes(set, file->config, file->vmid, true);
    if (!replica_usable(replica, needed, NULL)) {
        return true; /* the start fails, and changes nothing */
    }
    g_autoptr(GPtrArray) later = g_ptr_array_new_with_free_func(g_free);
    if (needed->len > 0 && !forget_later_memory(cfs, file, replica, context, set, later, error)) {
        return false;
    }
    if (later->len > 0) {
        g_autofree char *line = g_strdup_printf(
            "WARN: the replica is older than the hibernation: booting without the memory in '%s'",
            (char *)later->pdata[0]);
        say(line, data);
        changed = true;
    }
    g_autofree char *memory = unfinished_memory(file->config, replica);
    for (guint i = 0; i < owned->len; i++) {
        const char *volid = owned->pdata[i];
        bool unusable = replica_is_stale(replica, context, volid)
                        || (replica_is_partial(replica, volid) && !replica_has(replica, volid));

        if (unusable && !g_ptr_array_find_with_equal_func(needed, volid, g_str_equal, NULL)) {
            g_autofree char *line = g_strdup_printf(
                "WARN: '%s' is not in use and has no valid replica: removed from the configuration",
                volid);
            say(line, data);
            guest_volume_forget(file->config, volid);
            changed = true;
        }
    }
    if (changed && !guest_file_write(cfs, file, error)) {
        return false;
    }
    if (memory != NULL) {
        delete_later(cfs, file->vmid, memory);
    }
    return true;
}

static void
warn_if_outdated(const Replica *replica, const ReplicaContext *context, GPtrArray *volumes,
                 PointsSay say, gpointer data)
{
    g_autofree char *change =
        replica->state == REPLICA_IDLE ? replica_outdated_by(replica, context, volumes) : NULL;

    if (change != NULL) {
        g_autofree char *line =
            g_strdup_printf("WARN: the replica is older than %s, which is undone", change);
        say(line, data);
    }
}

/* @volumes: that the guest's configuration names */
static bool
claim(Replica *replica, StorageSet *set, const GuestConfig *config, GPtrArray *volumes,
      bool in_sync, void (*say)(const char *line, gpointer data), gpointer data, GError **error)
{
    if (replica->state == REPLICA_PROMOTED) {
        return check_doubt(replica, set, volumes, error);
    }
    replica_look_again(replica, set);
    if (replica->state != REPLICA_IDLE) {
        return q_set_error(error, Q_ERROR_CONFLICT,
                           "the disks of VM %u on this node are an incomplete replica (job %s): "
                           "start it on its previous node, or restore them",
                           replica->vmid, replica->job);
    }
    const char *half = replica_half(replica, volumes);
    if (half != NULL) {
        return q_set_error(error, Q_ERROR_CONFLICT,
                           "disk '%s' of VM %u on this node is an incomplete replica (job %s): "
                           "start the VM on its previous node, or restore the disk",
                           half, replica->vmid, replica->job);
    }
    if (!replica_is_of_move(replica) && !check_whole(replica, set, config, error)) {
        return false;
    }
    g_autofree char *time = time_text(replica->now.time_s);
    g_autofree char *line =
        in_sync
            ? g_strdup_printf(
                "starting from the replica of job %s, which was in sync: no write is lost",
                replica->job)
            : g_strdup_printf("starting from the replica of %s (job %s, %" G_GINT64_FORMAT
                              " s ago)",
                              time, replica->job, MAX(q_clock_wall_s() - replica->now.time_s, 0));
    say(line, data);
    points_warn_missing(set, config, replica, say, data);
    return replica_adopt(replica, volumes, error);
}

/* The start has not ended the record yet. */
static bool
was_in_sync(CfsClient *cfs, const Replica *replica)
{
    g_autoptr(SyncRecord) record =
        replica->state == REPLICA_IDLE ? guest_sync_read(cfs, replica->vmid, NULL, NULL) : NULL;

    return record != NULL
           && sync_record_holds(record, &(SyncFacts){ .owner = replica->source,
                                                      .node = cfs_client_node(cfs),
                                                      .session = replica_session(replica) });
}

bool
replica_claim(CfsClient *cfs, uint32_t vmid, void (*say)(const char *line, gpointer data),
              gpointer data, GError **error)
{
    /* Also where no copy is on record: the first one sets aside what is here before it says so. */
    replica_end_receiver(vmid);
    g_autoptr(GPtrArray) replicas = replica_list(vmid);

    if (replicas->len == 0) {
        return true;
    }
    g_autoptr(QFileLock) lock = replica_lock(vmid, REPLICA_WAIT_MS, error);
    g_autoptr(StorageSet) set = lock != NULL ? storage_set_read(cfs, error) : NULL;
    g_autoptr(GuestFile) file = set != NULL ? guest_file_read(cfs, NULL, vmid, error) : NULL;
    g_auto(ReplicaContext) context = { 0 };
    if (file == NULL || !replica_context_read(cfs, vmid, file->config, &context, error)) {
        return false;
    }
    for (guint i = 0; i < replicas->len; i++) {
        g_autoptr(Replica) replica = replica_read(vmid, ((Replica *)replicas->pdata[i])->job);

        if (!forget_unusable(cfs, file, replica, &context, set, say, data, error)
            || !prepare_use(cfs, replica, &context, set, file->config, error)) {
            return false;
        }
        if (replica_origin(replica, &context) != REPLICA_OF_THIS_VM) {
            continue;
        }
        g_autoptr(GPtrArray) volumes = guest_disks_owned(file->config, vmid);
        warn_if_outdated(replica, &context, volumes, say, data);
        if (!claim(replica, set, file->config, volumes, was_in_sync(cfs, replica), say, data,
                   error)) {
            return false;
        }
    }
    return true;
}

bool
replica_settle_own(CfsClient *cfs, uint32_t vmid, GError **error)
{
    g_autoptr(GPtrArray) seen = replica_list(vmid);
    bool unclaimed = false, receiving = false;

    for (guint i = 0; i < seen->len; i++) {
        const Replica *replica = seen->pdata[i];

        unclaimed = unclaimed || replica->state != REPLICA_PROMOTED;
        receiving =
            receiving || replica->in_session || replica_duty(replica) != REPLICA_NOTHING_TO_DO;
    }
    if (!unclaimed) {
        return true;
    }
    if (receiving) {
        replica_end_receiver(vmid);
    }
    g_autoptr(QFileLock) lock = replica_lock(vmid, REPLICA_WAIT_MS, error);
    g_autoptr(StorageSet) set = lock != NULL ? storage_set_read(cfs, error) : NULL;
    g_autoptr(GuestFile) file = set != NULL ? guest_file_read(cfs, NULL, vmid, error) : NULL;
    g_auto(ReplicaContext) context = { 0 };
    if (file == NULL || !replica_context_read(cfs, vmid, file->config, &context, error)) {
        return false;
    }
    g_autoptr(GPtrArray) replicas = replica_list(vmid);
    for (guint i = 0; i < replicas->len; i++) {
        if (!prepare_use(cfs, replicas->pdata[i], &context, set, file->config, error)) {
            return false;
        }
    }
    return true;
}
