#include <gio/gunixoutputstream.h>
#include <string.h>
#include "guest/lifecycle.h"
#include "replication/points.h"
#include "replication/receive_priv.h"
#include "storage/core/chain.h"
#include "storage/fork.h"
#include "storage/pump.h"
#include "sys/space.h"

/* The target's side of volumes on ZFS and btrfs. Streams go into the volume's stage and never into
 * the volume: a tool that outlives us cannot touch the disk of a guest that starts here (S51). */

enum { SPARE_PART = 10 }; /* a tenth of a storage */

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
    if (receiver->in_place || guest_running(receiver->vmid)) {
        volume->declined = "the disk is open there";
        return true;
    }
    volume->offered = chain_parse(q_json_array(row, "snapshots"), error);
    return volume->offered != NULL;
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

bool
receive_weigh_offer(const Receiver *receiver, Volume *volume, bool there, GError **error)
{
    volume->had = there ? storage_snapshots_and_points(receiver->set, volume->volid, error)
                        : storage_snapshots_new();
    if (volume->had == NULL) {
        return false;
    }
    if (there && chain_base(volume->offered, volume->had) < 0
        && !has_room_for_second(receiver, volume)) {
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

/* ------------------------------------------------------------------ one snapshot */

typedef struct Arrival {
    const Volume *volume;
    const char *name, *base;
    StoragePump *pump;
} Arrival;

static bool
read_arrival(const Receiver *receiver, JsonObject *request, Arrival *arrival, GError **error)
{
    uint64_t n = (uint64_t)q_json_int(request, "volume", -1);

    arrival->volume = n < receiver->volumes->len ? receiver->volumes->pdata[n] : NULL;
    arrival->name = q_json_string(request, "name", "");
    arrival->base = q_json_string(request, "base", NULL);
    return (arrival->volume != NULL && arrival->volume->offered != NULL
            && chain_name_is_valid(arrival->name)
            && (arrival->base == NULL || chain_name_is_valid(arrival->base)))
           || q_set_error(error, Q_ERROR_INVALID, "snapshot '%s' is not expected", arrival->name);
}

static bool
receive_from(int fd, gpointer data, GError **error)
{
    const Receiver *receiver = data;

    return storage_stage_receive(receiver->set, receiver->arrival->volume->volid,
                                 receiver->arrival->name, fd, error);
}

static bool
start_tool(Receiver *receiver, GError **error)
{
    Arrival *arrival = receiver->arrival;
    bool is_first = replica_staged(receiver->replica, arrival->volume->volid)[0] == '\0';

    if (is_first
        && !storage_stage_begin(receiver->set, arrival->volume->volid, arrival->base, error)) {
        return false;
    }
    arrival->pump = storage_pump_new(STORAGE_PUMP_READS, receive_from, receiver, error);
    return arrival->pump != NULL;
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
    g_autoptr(GOutputStream) tool =
        g_unix_output_stream_new(storage_pump_fd(receiver->arrival->pump), FALSE);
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

        if (q_space_is_due(&unchecked_bytes, message.length)
            && !q_space_check(receiver->arrival->volume->path, message.length, 0, error)) {
            return false;
        }
        if (message.length == 0
            || !g_output_stream_write_all(tool, g_bytes_get_data(message.payload, NULL),
                                          message.length, NULL, NULL, NULL)) {
            return true;
        }
    }
}

static bool
take_arrival(Receiver *receiver, GError **error)
{
    g_autoptr(JsonObject) yes = json_object_new();

    if (!receive_work_long(receiver, start_tool, error)) {
        return false;
    }
    bool fed = replication_send_json(receiver->stream, REPLICATION_OK, yes, error)
               && feed_tool(receiver, error);
    if (!receive_work_long(receiver, end_tool, fed ? error : NULL) || !fed) {
        return false;
    }
    const Arrival *arrival = receiver->arrival;
    replica_stage(receiver->replica, arrival->volume->volid, arrival->name);
    /* It takes the place of a namesake, and is not pruned for it. */
    g_ptr_array_remove(arrival->volume->had,
                       storage_snapshots_find(arrival->volume->had, arrival->name));
    return replication_send_json(receiver->stream, REPLICATION_OK, yes, error);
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
    return ok;
}

/* ------------------------------------------------------------------ the end of a run */

bool
receive_check_point(const Receiver *receiver, const char *point, GError **error)
{
    for (guint i = 0; i < receiver->volumes->len; i++) {
        const Volume *volume = receiver->volumes->pdata[i];
        const char *last = replica_staged(receiver->replica, volume->volid);

        if (last != NULL && (last[0] == '\0' || strcmp(last, point) != 0)) {
            return q_set_error(error, Q_ERROR_INVALID, "snapshot '%s' of '%s' has not arrived",
                               point, volume->volid);
        }
    }
    return true;
}

void
receive_prune(Receiver *receiver)
{
    for (guint i = 0; i < receiver->volumes->len; i++) {
        const Volume *volume = receiver->volumes->pdata[i];

        for (guint k = 0; volume->offered != NULL && k < volume->had->len; k++) {
            const StorageSnapshot *snapshot = volume->had->pdata[k];
            g_autofree char *job = storage_point_job(snapshot->name);

            if (!chain_has(volume->offered, snapshot) || g_strcmp0(job, receiver->job) == 0) {
                points_remove(receiver->set, volume->volid, snapshot->name);
            }
        }
    }
}
