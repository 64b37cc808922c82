#include <gio/gunixoutputstream.h>
#include <string.h>
#include "guest/power/lifecycle.h"
#include "replication/core/job.h"
#include "replication/replica/points.h"
#include "replication/target/receive_priv.h"
#include "storage/core/chain.h"
#include "storage/node/pump.h"
#include "storage/volume/fork.h"
#include "storage/zfs/zfs_cache.h"
#include "sys/clock.h"
#include "sys/space.h"

/* The target's side of volumes on ZFS and btrfs. Streams go into the volume's stage and never into
 * the volume: a tool that outlives us cannot touch the disk of a guest that starts here (S51). */

enum {
    SPARE_PART = 10, /* a tenth of a storage */
    RESENDS_MAX = 3,
    RESEND_MAX_MS = 30000, /* a longer stream would probably meet the next snapshot */
};

/* ------------------------------------------------------------------ as snapshots, or as blocks? */

bool
receive_read_offer(const Receiver *receiver, Volume *volume, JsonObject *row, GError **error)
{
    const char *offered = q_json_string(row, "kind", NULL);

    if (offered == NULL) {
        return true;
    }
    g_autofree char *kind = points_kind(receiver->set, volume->volid, volume->path);
    if (g_strcmp0(kind, offered) != 0) {
        volume->declined = "its storage uses a different volume format";
        return true;
    }
    /* A QEMU that waits for the guest would keep the image that a stage replaces. */
    if (guest_running(receiver->vmid)) {
        volume->declined = "the disk is open there";
        return true;
    }
    volume->offered = chain_parse(q_json_array(row, "snapshots"), error);
    if (volume->offered == NULL) {
        return false;
    }
    volume->on_source = g_ptr_array_ref(volume->offered);
    volume->arrived = g_ptr_array_new_with_free_func(g_free);
    volume->attempt = (int)q_json_int(row, "attempt", 0);
    return true;
}

/* Returns: 0 if @volume has no replica */
static uint64_t
bytes_for_second(const Receiver *receiver, const Volume *volume)
{
    g_autoptr(StorageVolume) first = storage_volume_stat(receiver->set, volume->volid, NULL);
    uint64_t shared_bytes = storage_referenced_bytes(receiver->set, volume->volid);

    return first != NULL ? MAX(first->used_bytes - first->reserved_bytes, shared_bytes) : 0;
}

/* The full streams that the run has already accepted for this storage count too. */
static bool
has_room_for_second(const Receiver *receiver, const Volume *volume)
{
    g_autofree char *id = g_strndup(volume->volid, strcspn(volume->volid, ":"));
    StorageStatus status = { 0 };
    uint64_t needed = 0;

    for (guint i = 0; i < receiver->volumes->len; i++) {
        const Volume *other = receiver->volumes->pdata[i];

        if (strncmp(other->volid, volume->volid, strlen(id) + 1) == 0 && other->offered != NULL
            && other->had != NULL && chain_base(other->offered, other->had) < 0) {
            needed += bytes_for_second(receiver, other);
        }
    }
    storage_status(storage_get(receiver->set, id, NULL), &status);
    storage_status_clear(&status);
    /* Not to the last byte: other guests live there. */
    return status.avail_bytes > needed + status.total_bytes / SPARE_PART;
}

/* What a failed migration has sent is removed. */
static bool
is_resumable(const Receiver *receiver)
{
    return !receiver->is_migration;
}

bool
receive_weigh_offer(const Receiver *receiver, Volume *volume, bool there, GError **error)
{
    if (!there) {
        volume->first = first_transfer_new(receiver->set, volume->volid, is_resumable(receiver),
                                           &volume->had, error);
        volume->is_written = true;
        return volume->first != NULL;
    }
    volume->had = storage_snapshots_and_points(receiver->set, volume->volid, error);
    if (volume->had == NULL) {
        return false;
    }
    if (chain_base(volume->offered, volume->had) < 0 && !has_room_for_second(receiver, volume)) {
        volume->declined = "it has no space for a full new replica beside the existing one";
        g_clear_pointer(&volume->offered, g_ptr_array_unref);
    }
    return true;
}

JsonObject *
receive_answer_offers(const Receiver *receiver)
{
    JsonObject *answers = json_object_new();

    for (guint i = 0; i < receiver->volumes->len; i++) {
        const Volume *volume = receiver->volumes->pdata[i];

        if (volume->offered != NULL) {
            json_object_set_array_member(answers, volume->volid, chain_json(volume->had));
        } else if (volume->declined != NULL) {
            json_object_set_string_member(answers, volume->volid, volume->declined);
        }
    }
    return answers;
}

JsonObject *
receive_answer_unfinished(const Receiver *receiver)
{
    JsonObject *offers = json_object_new();

    for (guint i = 0; i < receiver->volumes->len; i++) {
        const Volume *volume = receiver->volumes->pdata[i];

        if (volume->first != NULL && is_resumable(receiver)) {
            json_object_set_object_member(offers, volume->volid,
                                          first_transfer_offer(volume->first));
        }
    }
    return offers;
}

/* ------------------------------------------------------------------ one snapshot */

typedef struct Arrival {
    Volume *volume;
    JsonObject *request;
    StorageStream stream;
    StoragePump *pump;
    char *digest;     /* (nullable): of the part that was replayed */
    bool is_declined; /* a snapshot of a tool on this node has its name */
    bool is_complete; /* the source has sent all of it */
    bool has_foreign; /* after a failure: another tool may be the reason */
    bool may_resend;  /* likewise: the same stream can be received again */
} Arrival;

static bool
read_arrival(const Receiver *receiver, JsonObject *request, Arrival *arrival, GError **error)
{
    uint64_t n = (uint64_t)q_json_int(request, "volume", -1);
    const char *name = q_json_string(request, "name", "");
    const char *base = q_json_string(request, "base", NULL);

    arrival->volume = n < receiver->volumes->len ? receiver->volumes->pdata[n] : NULL;
    arrival->request = request;
    arrival->stream = (StorageStream){ .base = base, .snapshot = name };
    if (arrival->volume == NULL || arrival->volume->offered == NULL || !chain_name_is_valid(name)
        || (base != NULL && !chain_name_is_valid(base))) {
        q_set_error(error, Q_ERROR_INVALID, "snapshot '%s' is not expected", name);
        return false;
    }
    return true;
}

static bool
receive_from(int fd, gpointer data, GError **error)
{
    const Receiver *receiver = data;
    const Arrival *arrival = receiver->arrival;
    const char *volid = arrival->volume->volid;

    return arrival->volume->first != NULL
               ? storage_first_receive(receiver->set, volid, &arrival->stream, fd, error)
               : storage_stage_receive(receiver->set, volid, arrival->stream.snapshot, fd, error);
}

/* Tools on both nodes take their snapshots in the same second, and so with the same names. */
static bool
has_new_namesake(const Receiver *receiver, const Arrival *arrival)
{
    const char *name = arrival->stream.snapshot;

    if (!q_json_bool(arrival->request, "optional", false) || arrival->volume->first != NULL) {
        return false;
    }
    zfs_cache_flush();
    g_autoptr(GPtrArray) ours = storage_snapshots(receiver->set, arrival->volume->volid, NULL);
    return ours != NULL && storage_snapshots_find(ours, name) != NULL
           && storage_snapshots_find(arrival->volume->had, name) == NULL;
}

static bool
begin_stage(Receiver *receiver, GError **error)
{
    Arrival *arrival = receiver->arrival;
    Volume *volume = arrival->volume;

    if (volume->first != NULL) {
        return first_transfer_begin(volume->first, arrival->request, &arrival->stream, error);
    }
    if (volume->arrived->len > 0 || volume->resends > 0) {
        return true;
    }
    volume->mode = storage_stage_mode(receiver->set, volume->volid, arrival->stream.base);
    return storage_stage_begin(receiver->set, volume->volid, arrival->stream.base, error);
}

static bool
start_tool(Receiver *receiver, GError **error)
{
    Arrival *arrival = receiver->arrival;
    FirstTransfer *first = arrival->volume->first;

    arrival->is_declined = has_new_namesake(receiver, arrival);
    if (arrival->is_declined) {
        return true;
    }
    arrival->pump = begin_stage(receiver, error)
                        ? storage_pump_new(STORAGE_PUMP_READS, receive_from, receiver, error)
                        : NULL;
    if (arrival->pump == NULL || first == NULL) {
        return arrival->pump != NULL;
    }
    arrival->digest = first_transfer_replay(first, storage_pump_fd(arrival->pump), error);
    if (arrival->digest == NULL) {
        storage_pump_end(arrival->pump, NULL);
    }
    return arrival->digest != NULL;
}

static bool
end_tool(Receiver *receiver, GError **error)
{
    return storage_pump_end(receiver->arrival->pump, error);
}

/* Until the snapshot ends, or the tool does: that one says why itself. */
static bool
feed_tool(Receiver *receiver, GError **error)
{
    Arrival *arrival = receiver->arrival;
    g_autoptr(GOutputStream) tool = g_unix_output_stream_new(storage_pump_fd(arrival->pump), FALSE);
    uint64_t unchecked_bytes = 0;

    for (;;) {
        g_auto(ReplicationMessage) message = { 0 };

        if (!replication_receive(receiver->stream, &message, error)) {
            return false;
        }
        if (message.kind == REPLICATION_WAIT) {
            continue;
        }
        if (message.kind != REPLICATION_DATA) {
            return q_set_error(error, Q_ERROR_INVALID, "the source interrupted a snapshot stream");
        }
        arrival->is_complete = message.length == 0;
        if (arrival->is_complete) {
            return true;
        }
        const void *data = g_bytes_get_data(message.payload, NULL);
        if (arrival->volume->first != NULL) {
            first_transfer_save(arrival->volume->first, data, message.length);
        }
        if (q_space_is_due(&unchecked_bytes, message.length)
            && !q_space_check(arrival->volume->path, message.length, 0, error)) {
            return false;
        }
        if (!g_output_stream_write_all(tool, data, message.length, NULL, NULL, NULL)) {
            return true;
        }
    }
}

static bool
diagnose(Receiver *receiver, GError **error)
{
    Arrival *arrival = receiver->arrival;
    const Volume *volume = arrival->volume;
    const char *base = arrival->stream.base;
    const StorageSnapshot *known =
        base != NULL ? storage_snapshots_find(volume->on_source, base) : NULL;
    bool is_pruned =
        base != NULL && !storage_is_point(base) && (known == NULL || known->is_foreign);

    arrival->has_foreign = is_pruned || receive_has_foreign(receiver, volume);
    arrival->may_resend =
        arrival->has_foreign && arrival->is_complete && volume->mode == STORAGE_STAGE_IN_PLACE
        && storage_stage_mode(receiver->set, volume->volid, base) == STORAGE_STAGE_IN_PLACE;
    return true;
}

/* The storage has refused the stream. @cause: (inout) */
static bool
recover(Receiver *receiver, int64_t took_ms, GError **cause, GError **error)
{
    const Arrival *arrival = receiver->arrival;
    Volume *volume = arrival->volume;

    if ((*cause)->code == Q_ERROR_FULL) {
        return q_propagate_error(error, cause);
    }
    receive_work_long(receiver, diagnose, NULL);
    if (arrival->may_resend && volume->resends < RESENDS_MAX && took_ms < RESEND_MAX_MS) {
        g_autoptr(JsonObject) answer = json_object_new();

        volume->resends++;
        json_object_set_boolean_member(answer, "resend", TRUE);
        return replication_send_json(receiver->stream, REPLICATION_OK, answer, error);
    }
    receiver->asks_repeat = arrival->has_foreign || q_json_bool(arrival->request, "resume", false);
    return q_propagate_error(error, cause);
}

static bool
take_arrival(Receiver *receiver, GError **error)
{
    const Arrival *arrival = receiver->arrival;
    Volume *volume = arrival->volume;
    g_autoptr(JsonObject) ready = json_object_new(), done = json_object_new();
    g_autoptr(GError) cause = NULL;
    int64_t started_ms = q_clock_mono_ms();

    if (!receive_work_long(receiver, start_tool, &cause)) {
        return recover(receiver, 0, &cause, error);
    }
    json_object_set_boolean_member(ready, "skip", arrival->is_declined);
    q_json_set_optional(ready, "digest", arrival->digest);
    bool fed = replication_send_json(receiver->stream, REPLICATION_OK, ready, error);
    if (arrival->is_declined) {
        return fed;
    }
    fed = fed && feed_tool(receiver, error);
    if (!receive_work_long(receiver, end_tool, &cause) || !fed) {
        return fed && recover(receiver, q_clock_mono_ms() - started_ms, &cause, error);
    }
    g_ptr_array_add(volume->arrived, g_strdup(arrival->stream.snapshot));
    if (volume->first != NULL) {
        first_transfer_end(volume->first);
    }
    return replication_send_json(receiver->stream, REPLICATION_OK, done, error);
}

bool
receive_snapshot(Receiver *receiver, const ReplicationMessage *message, GError **error)
{
    g_autoptr(JsonObject) request = replication_payload_json(message, error);
    Arrival arrival = { 0 };

    receiver->arrival = &arrival;
    bool ok = request != NULL && read_arrival(receiver, request, &arrival, error)
              && take_arrival(receiver, error);
    receiver->arrival = NULL;
    g_free(arrival.digest);
    return ok;
}

/* ------------------------------------------------------------------ the end of a run */

bool
receive_check_point(Receiver *receiver, const char *point, GError **error)
{
    for (guint i = 0; i < receiver->volumes->len; i++) {
        const Volume *volume = receiver->volumes->pdata[i];
        const GPtrArray *arrived = volume->arrived;

        if (volume->offered == NULL) {
            continue;
        }
        if (arrived->len == 0 || strcmp(arrived->pdata[arrived->len - 1], point) != 0) {
            return q_set_error(error, Q_ERROR_INVALID, "snapshot '%s' of '%s' has not arrived",
                               point, volume->volid);
        }
        if (!receive_check_foreign(receiver, volume, error)) {
            return false;
        }
    }
    return true;
}

void
receive_stage_point(Receiver *receiver, const char *point)
{
    for (guint i = 0; i < receiver->volumes->len; i++) {
        const Volume *volume = receiver->volumes->pdata[i];

        if (volume->offered != NULL) {
            replica_stage(receiver->replica, volume->volid, point);
        }
    }
}
