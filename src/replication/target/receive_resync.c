#include <string.h>
#include <unistd.h>
#include "guest/config/history.h"
#include "replication/replica/labels.h"
#include "replication/replica/points.h"
#include "replication/target/receive_priv.h"
#include "replication/replica/twins.h"
#include "storage/core/chain.h"
#include "sys/clock.h"

/* The target of a synchronous job's resynchronization: it writes in place (undo.h), and takes the
 * source's snapshots as twins (twins.h). */

enum {
    BATCH_BYTES = 4 * 1024 * 1024,
    BATCH_MESSAGES = 256,
    POLL_MS = 5,
    WAIT_EACH_MS = 3000,
    DEVICE_SLACK_BYTES = (1 << 20) - 1
};

/* ------------------------------------------------------------------ before the copy */

/* By a rollback. A device may be larger than it was ordered, and only a stream replaces it. */
static bool
has_shrunk(const Receiver *receiver, const Volume *volume)
{
    bool is_device = g_str_has_prefix(volume->path, "/dev/");
    g_autoptr(StorageVolume) found =
        volume->known && (!is_device || storage_streams(receiver->set, volume->volid, NULL))
            ? storage_volume_stat(receiver->set, volume->volid, NULL)
            : NULL;

    return found != NULL && found->size_bytes > volume->size + (is_device ? DEVICE_SLACK_BYTES : 0);
}

bool
receive_read_twins(const Receiver *receiver, Volume *volume, JsonObject *row, GError **error)
{
    JsonObject *records = q_json_object(row, "twin-records");
    bool there = false;

    if (records != NULL && !twins_import(receiver->vmid, volume->volid, records, error)) {
        return false;
    }
    volume->has_shrunk =
        (receive_mode_has_undo(receiver->mode) || json_object_has_member(row, "twins"))
        && has_shrunk(receiver, volume);
    if (!json_object_has_member(row, "twins")
        || !storage_streams(receiver->set, volume->volid, NULL)) {
        return true;
    }
    volume->twins = chain_parse(q_json_array(row, "twins"), error);
    if (volume->twins == NULL
        || (volume->known && !replica_find(receiver->set, volume->volid, &there, error))) {
        return false;
    }
    g_autoptr(GPtrArray) ours =
        there ? twins_chain(receiver->set, receiver->vmid, volume->volid, NULL, error) : NULL;
    if (ours == NULL) {
        return !there;
    }
    int base = chain_twin_base(volume->twins, ours);
    if (!receive_mode_has_undo(receiver->mode) && base == chain_base(volume->twins, ours)) {
        volume->spare_twins = g_steal_pointer(&volume->twins); /* a stream serves as well */
        return true;
    }
    volume->base = base >= 0 && !volume->has_shrunk
                       ? ((StorageSnapshot *)volume->twins->pdata[base])->name
                       : NULL;
    volume->has_snapshots = true;
    for (guint i = 0; i < volume->twins->len; i++) {
        const StorageSnapshot *snapshot = volume->twins->pdata[i];

        volume->has_snapshots &= storage_is_point(snapshot->name) || chain_has_twin(ours, snapshot);
    }
    return true;
}

bool
receive_needs_run(const Receiver *receiver)
{
    bool has_twins = false, lacks = false;

    for (guint i = 0; i < receiver->volumes->len; i++) {
        const Volume *volume = receiver->volumes->pdata[i];

        has_twins = has_twins || volume->twins != NULL;
        lacks = lacks || volume->has_shrunk || (volume->twins != NULL && !volume->has_snapshots);
    }
    const GPtrArray *had = receiver->replica->now.volumes;
    guint known = 0;
    for (guint i = 0; i < receiver->volumes->len; i++) {
        known += ((const Volume *)receiver->volumes->pdata[i])->known;
    }
    bool has_removed_disk = had != NULL && had->len > known;
    return lacks || has_removed_disk || (has_twins && !receive_may_overwrite(receiver));
}

const char *
receive_twin_base(const Volume *volume, GPtrArray *ours)
{
    int base = volume->twins != NULL ? chain_twin_base(volume->twins, ours) : -1;

    return base >= 0 && base != chain_base(volume->twins, ours)
               ? ((StorageSnapshot *)volume->twins->pdata[base])->name
               : NULL;
}

bool
receive_can_begin_twins(const Receiver *receiver, const Volume *volume)
{
    return (volume->twins != NULL || volume->spare_twins != NULL) && volume->offered != NULL
           && !receiver->is_migration;
}

/* An incomplete replica that began from diverged data has twins, or gets them if it shares no
 * snapshot with the source. */
static const char *
base_of_partial(const Receiver *receiver, Volume *volume)
{
    bool can_begin = receiver->aside != NULL && receive_can_begin_twins(receiver, volume);
    g_autoptr(StorageVolume) found = can_begin || (volume->twins != NULL && volume->offered != NULL)
                                         ? storage_volume_stat(receiver->set, volume->volid, NULL)
                                         : NULL;
    g_autoptr(GPtrArray) ours =
        found != NULL ? twins_chain(receiver->set, receiver->vmid, volume->volid, NULL, NULL)
                      : NULL;

    if (ours == NULL) {
        return NULL;
    }
    const char *base = found->size_bytes <= volume->size ? receive_twin_base(volume, ours) : NULL;
    if (base != NULL || !can_begin || chain_base(volume->offered, ours) >= 0) {
        return base;
    }
    if (volume->twins == NULL) {
        volume->twins = g_steal_pointer(&volume->spare_twins);
    }
    return TWINS_NO_BASE;
}

void
receive_choose_twins(Receiver *receiver)
{
    for (guint i = 0; i < receiver->volumes->len; i++) {
        Volume *volume = receiver->volumes->pdata[i];

        volume->base = volume->known ? volume->base : base_of_partial(receiver, volume);
        if (volume->known) {
            receive_keep_foreign(receiver, volume);
        } else {
            g_clear_pointer(&volume->spare_twins, g_ptr_array_unref);
        }
        if (volume->base != NULL) {
            g_clear_pointer(&volume->offered, g_ptr_array_unref);
            receiver->mode = receiver->mode == RECEIVE_STAGED ? RECEIVE_RESYNC : receiver->mode;
        }
    }
}

/* @point: (nullable): replaces the job's earlier ones */
static void
prune_unlisted(Receiver *receiver, const Volume *volume, const char *point)
{
    g_autoptr(GPtrArray) keep = g_ptr_array_new_null_terminated(1, NULL, TRUE);

    for (guint i = 0; i < volume->twins->len; i++) {
        char *name = ((StorageSnapshot *)volume->twins->pdata[i])->name;
        g_autofree char *job = storage_point_job(name);

        if (point == NULL || g_strcmp0(job, receiver->job) != 0) {
            g_ptr_array_add(keep, name);
        }
    }
    g_ptr_array_add(keep, (char *)point);
    receive_prune_twins(receiver, volume, (const char *const *)keep->pdata);
}

static bool
keep_previous(Receiver *receiver, Volume *volume, GError **error)
{
    g_autofree char *name = twins_undo_name(receiver->job);
    g_autofree char *file = undo_path(receiver->set, volume->volid, error);

    undo_discard(receiver->set, receiver->job, volume->volid);
    if (volume->twins != NULL && receiver->mode == RECEIVE_SESSION) {
        prune_unlisted(receiver, volume, NULL);
    }
    if (file == NULL || !replication_image_sync(volume->path, error)) {
        return false;
    }
    if (undo_uses_snapshot(receiver->set, volume->volid)) {
        return storage_snapshot(receiver->set, volume->volid, name, error);
    }
    volume->undo = undo_file_new(receiver->set, volume->volid, file, volume->size, error);
    return volume->undo != NULL;
}

/* An incomplete replica needs no undo, but the search for its changes reads that snapshot. */
static bool
snapshot_partial(const Receiver *receiver, const Volume *volume, GError **error)
{
    g_autofree char *name = twins_undo_name(receiver->job);

    return replication_image_sync(volume->path, error)
           && storage_snapshot_discard(receiver->set, volume->volid, name, error)
           && storage_snapshot(receiver->set, volume->volid, name, error);
}

bool
receive_keep_previous(Receiver *receiver, GError **error)
{
    Replica *replica = receiver->replica;
    g_autoptr(GPtrArray) volids = g_ptr_array_new();
    bool has_undo = receive_mode_has_undo(receiver->mode) && !receive_mirrors_move(receiver);

    for (guint i = 0; has_undo && i < receiver->volumes->len; i++) {
        Volume *volume = receiver->volumes->pdata[i];

        if (!volume->known && volume->base != NULL && !snapshot_partial(receiver, volume, error)) {
            return false;
        }
        if (volume->known && volume->offered == NULL && !receive_is_staged(receiver, volume)) {
            if (!keep_previous(receiver, volume, error)) {
                return q_prefix_error(error,
                                      "keeping the previous replica of '%s': ", volume->volid);
            }
            g_ptr_array_add(volids, volume->volid);
        }
    }
    if (volids->len == 0) {
        return true;
    }
    replica_begin_undo(replica, volids);
    for (guint i = 0; i < volids->len; i++) {
        if (copy_label_is_listed(replica, volids->pdata[i])) {
            copy_label_expect(replica, volids->pdata[i], (DataPosition){ 0 });
        }
    }
    if (!replica_write(replica, error)) {
        return false;
    }
    /* G2: if the record is lost, these volumes must not pass for a complete copy. */
    g_autofree char *text = replica_text(replica);
    g_autoptr(Replica) unplaced = replica_parse(text, NULL);
    unplaced->now.position = (DataPosition){ 0 };
    copy_labels_write(unplaced, receiver->set, volids, NULL);
    return true;
}

JsonObject *
receive_answer_twins(const Receiver *receiver)
{
    JsonObject *bases = json_object_new();

    for (guint i = 0; i < receiver->volumes->len; i++) {
        const Volume *volume = receiver->volumes->pdata[i];

        if ((volume->known || volume->base != NULL) && volume->twins != NULL
            && volume->offered == NULL) {
            json_object_set_string_member(bases, volume->volid,
                                          volume->base != NULL ? volume->base : "");
        }
    }
    return bases;
}

/* ------------------------------------------------------------------ the search for changes */

/* It may take hours, so it has a thread while the guest's writes are taken. */
struct Scan {
    const Receiver *receiver;
    const Volume *volume;
    GThread *thread; /* returns the answer */
    GCancellable *cancel;
    int is_done; /* atomic */
    int64_t waited_ms;
};

static gpointer
scan_in_thread(gpointer data)
{
    struct Scan *scan = data;
    const Receiver *receiver = scan->receiver;
    g_autofree char *undo = twins_undo_name(receiver->job);
    g_autoptr(GError) error = NULL;

    g_cancellable_push_current(scan->cancel);
    JsonObject *answer = twins_changes(receiver->set, receiver->vmid, scan->volume->volid,
                                       scan->volume->base, undo, &error);
    g_cancellable_pop_current(scan->cancel);
    g_atomic_int_set(&scan->is_done, 1);
    return answer != NULL ? answer : q_json_with_string("error", error->message);
}

static void
begin_scan(Receiver *receiver, const Volume *volume)
{
    struct Scan *scan = g_new(struct Scan, 1);

    *scan = (struct Scan){ receiver, volume, .cancel = g_cancellable_new() };
    scan->thread = g_thread_new("scan", scan_in_thread, scan);
    receiver->scan = scan;
}

JsonObject *
receive_end_scan(Receiver *receiver)
{
    g_autofree struct Scan *scan = g_steal_pointer(&receiver->scan);

    if (scan == NULL) {
        return NULL;
    }
    g_cancellable_cancel(scan->cancel);
    JsonObject *answer = g_thread_join(scan->thread);
    g_object_unref(scan->cancel);
    return answer;
}

/* Until it has ended, or a message arrives. */
static bool
attend_scan(Receiver *receiver, GError **error)
{
    while (receiver->scan != NULL && !g_atomic_int_get(&receiver->scan->is_done)) {
        if (q_clock_mono_ms() - receiver->scan->waited_ms >= WAIT_EACH_MS) {
            receiver->scan->waited_ms = q_clock_mono_ms();
            replication_send(receiver->stream, REPLICATION_WAIT, 0, 0, 0, NULL, NULL);
        }
        if (replication_stream_wait(receiver->stream, POLL_MS)) {
            return true;
        }
    }
    g_autoptr(JsonObject) answer = receive_end_scan(receiver);
    return answer == NULL || replication_send_json(receiver->stream, REPLICATION_OK, answer, error);
}

/* ------------------------------------------------------------------ writes */

static bool
is_write(const ReplicationMessage *message)
{
    return message->kind == REPLICATION_DATA || message->kind == REPLICATION_ZERO;
}

static bool
save_for(Receiver *receiver, const ReplicationMessage *message, GError **error)
{
    if (message->volume >= receiver->volumes->len) {
        return q_set_error(error, Q_ERROR_INVALID, "there is no such volume");
    }
    Volume *volume = receiver->volumes->pdata[message->volume];
    if (volume->undo == NULL || message->length == 0) {
        return true;
    }
    if (message->offset > volume->size || message->length > volume->size - message->offset) {
        return q_set_error(error, Q_ERROR_INVALID, "a write is outside of the VM's volumes");
    }
    ReplicationImage *image = receive_open_image(receiver, volume, error);
    return image != NULL
           && undo_file_save(volume->undo, image, message->offset, message->length,
                             message->kind == REPLICATION_ZERO, error);
}

static bool
save_batch(Receiver *receiver, GError **error)
{
    for (GList *link = receiver->batch.head; link != NULL; link = link->next) {
        if (is_write(link->data) && !save_for(receiver, link->data, error)) {
            return false;
        }
    }
    for (guint i = 0; i < receiver->volumes->len; i++) {
        const Volume *volume = receiver->volumes->pdata[i];

        if (volume->undo != NULL && !undo_file_flush(volume->undo, error)) {
            return false;
        }
    }
    return true;
}

bool
receive_flush_images(Receiver *receiver, GError **error)
{
    for (guint i = 0; i < receiver->volumes->len; i++) {
        const Volume *volume = receiver->volumes->pdata[i];

        if (volume->image != NULL && !replication_image_flush(volume->image, error)) {
            return false;
        }
    }
    return receiver->writer == NULL || replica_writer_flush(receiver->writer, error);
}

/* The writes that have arrived share one flush of the undo files. */
static bool
read_batch(Receiver *receiver, GError **error)
{
    ReplicationMessage *message;
    uint64_t bytes = 0;

    do {
        message = g_new0(ReplicationMessage, 1);
        g_queue_push_tail(&receiver->batch, message);
        if (!replication_receive(receiver->stream, message, error)) {
            return false;
        }
        bytes += message->payload != NULL ? message->length : 0;
    } while (is_write(message) && bytes < BATCH_BYTES && receiver->batch.length < BATCH_MESSAGES
             && replication_stream_wait(receiver->stream, 0));
    return !is_write(receiver->batch.head->data) || receive_work_long(receiver, save_batch, error);
}

bool
receive_next(Receiver *receiver, ReplicationMessage *message, GError **error)
{
    if (!receive_mode_has_undo(receiver->mode)) {
        return replication_receive(receiver->stream, message, error);
    }
    /* Little must be left to flush at the end of the copy, when the guest's writes wait. */
    if (g_queue_is_empty(&receiver->batch)
        && ((receiver->mode == RECEIVE_SESSION
             && !receive_work_long(receiver, receive_flush_images, error))
            || !attend_scan(receiver, error) || !read_batch(receiver, error))) {
        return false;
    }
    g_autofree ReplicationMessage *first = g_queue_pop_head(&receiver->batch);
    *message = *first;
    return true;
}

/* ------------------------------------------------------------------ twins */

bool
receive_take_twin(StorageSet *set, const Volume *volume, const char *name, GError **error)
{
    if (!chain_name_is_valid(name)) {
        return q_set_error(error, Q_ERROR_INVALID, "snapshot '%s' is not expected", name);
    }
    /* One of this name was deleted on the source, and the name given again. */
    return storage_snapshot_discard(set, volume->volid, name, error)
           && storage_snapshot(set, volume->volid, name, error);
}

static bool
take_twin(Receiver *receiver, GError **error)
{
    const Volume *volume = receiver->volumes->pdata[q_json_int(receiver->request, "volume", 0)];
    const char *name = q_json_string(receiver->request, "name", "");

    return receive_flush_images(receiver, error)
           && receive_take_twin(receiver->set, volume, name, error)
           && twins_add(receiver->set, receiver->vmid, volume->volid, name,
                        q_json_string(receiver->request, "id", ""), NULL, error);
}

bool
receive_twin(Receiver *receiver, const ReplicationMessage *message, GError **error)
{
    g_autoptr(JsonObject) request = replication_payload_json(message, error);
    g_autoptr(JsonObject) answer = json_object_new();

    if (request == NULL) {
        return false;
    }
    uint64_t n = (uint64_t)q_json_int(request, "volume", -1);
    const Volume *volume = n < receiver->volumes->len ? receiver->volumes->pdata[n] : NULL;
    if (volume == NULL || volume->base == NULL || receiver->scan != NULL) {
        return q_set_error(error, Q_ERROR_INVALID, "that volume has no twin snapshots");
    }
    if (!json_object_has_member(request, "name")) {
        begin_scan(receiver, volume);
        return true;
    }
    receiver->request = request;
    return receive_work_long(receiver, take_twin, error)
           && replication_send_json(receiver->stream, REPLICATION_OK, answer, error);
}

void
receive_prune_twins(Receiver *receiver, const Volume *volume, const char *const *keep)
{
    g_autoptr(GPtrArray) ours = storage_snapshots_and_points(receiver->set, volume->volid, NULL);
    g_autoptr(DiskHistory) history = guest_history_read(receiver->cfs, receiver->vmid, NULL);

    for (guint i = 0; ours != NULL && history != NULL && i < ours->len; i++) {
        const char *name = ((StorageSnapshot *)ours->pdata[i])->name;

        if (!g_strv_contains(keep, name)
            && (storage_is_point(name)
                || disk_history_find(history, DISK_EVENT_SNAPSHOT_DELETED, name) != NULL)) {
            points_remove(receiver->set, volume->volid, name);
        }
    }
}

void
receive_end_resync(Receiver *receiver, const char *point)
{
    for (guint i = 0; receive_mode_has_undo(receiver->mode) && i < receiver->volumes->len; i++) {
        Volume *volume = receiver->volumes->pdata[i];

        g_clear_pointer(&volume->undo, undo_file_close);
        undo_discard(receiver->set, receiver->job, volume->volid);
        if (volume->base != NULL && point != NULL) {
            prune_unlisted(receiver, volume, point);
        }
    }
}
