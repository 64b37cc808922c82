#include <string.h>
#include "guest/config/history.h"
#include "block/image.h"
#include "replication/sync/sync_session_priv.h"
#include "replication/state/volumes.h"
#include "storage/volume/volume.h"

/* Sends the memory of a new snapshot among the guest's writes. receive_memory.c lists the steps.
 * The snapshot's task holds its locks meanwhile, so the volume does not change. */

enum { PIECE_BYTES = 1 << 20 }; /* a write of the guest waits behind one at most */

/* @request: (transfer full). @answer: (out) (optional) */
static bool
ask(const SyncSession *session, const char *step, JsonObject *request, JsonObject **answer,
    GError **error)
{
    json_object_set_string_member(request, "step", step);
    g_autoptr(JsonObject) got = sync_relay_ask(session->relay, REPLICATION_TWIN, request, error);

    json_object_unref(request);
    if (answer != NULL && got != NULL) {
        *answer = json_object_ref(got);
    }
    return got != NULL;
}

static bool
send_image(const SyncSession *session, ReplicationImage *image, uint64_t data_bytes,
           bool skips_zeroes, SyncTick tick, GError **error)
{
    g_autofree char *piece = g_malloc(PIECE_BYTES);
    uint64_t size = replication_image_size(image),
             end = skips_zeroes ? MIN(data_bytes, size) : size;
    ReplicationMessage head = { REPLICATION_DATA, sync_copy_volumes(session->copy)->len };

    for (; head.offset < end; head.offset += head.length) {
        head.length = MIN(size - head.offset, PIECE_BYTES);
        if (!replication_image_read(image, piece, head.length, head.offset, error)) {
            return false;
        }
        bool skips =
            skips_zeroes && piece[0] == 0 && memcmp(piece, piece + 1, head.length - 1) == 0;
        if (!tick.func(tick.data) || (!skips && !sync_relay_send(session->relay, &head, piece))) {
            return q_set_error(error, Q_ERROR_BUSY, "the transfer was interrupted");
        }
    }
    return true;
}

/* @created: (out): the target's answer */
static bool
send_volume(const SyncSession *session, StorageSet *set, const char *volid, uint64_t data_bytes,
            SyncTick tick, JsonObject **created, GError **error)
{
    g_autofree char *path = storage_path(set, volid, NULL, NULL, NULL, error);
    g_autoptr(ReplicationImage) image =
        path != NULL ? replication_image_open(path, "raw", false, error) : NULL;

    if (image == NULL) {
        return false;
    }
    JsonObject *request = q_json_with_string("volid", volid);
    json_object_set_int_member(request, "size", (int64_t)replication_image_size(image));
    return ask(session, "memory-check", request, NULL, error)
           && ask(session, "memory-create", json_object_new(), created, error)
           && ask(session, "memory-open", json_object_new(), NULL, error)
           && send_image(session, image, data_bytes, q_json_bool(*created, "is-zero", false), tick,
                         error);
}

bool
sync_memory_send(SyncSession *session, CfsClient *cfs, JsonObject *request, SyncTick tick,
                 GError **error)
{
    const char *volid = q_json_string(request, "memory", "");
    int64_t serial = 0, length = q_json_int(request, "length", 0);
    g_autoptr(GuestFile) file = guest_history_start(cfs, session->vmid, &serial, error)
                                    ? guest_file_read(cfs, NULL, session->vmid, error)
                                    : NULL;
    g_autoptr(StorageSet) set = file != NULL ? storage_set_read(cfs, error) : NULL;
    g_autoptr(GPtrArray) volumes =
        set != NULL ? replication_volumes(set, file->config, session->vmid, false, error) : NULL;
    g_autoptr(JsonObject) created = NULL;

    if (volumes == NULL || !g_ptr_array_find_with_equal_func(volumes, volid, g_str_equal, NULL)) {
        return volumes != NULL; /* it is on a shared storage */
    }
    if (!sync_session_has_volumes(session, set, file)) {
        return q_set_error(error, Q_ERROR_UNSUPPORTED, "it needs a resynchronization");
    }
    bool has_zero_tail = length > 0 && storage_can(set, volid, STORAGE_CAN_SPARSE, NULL);
    if (!send_volume(session, set, volid, has_zero_tail ? (uint64_t)length : G_MAXUINT64, tick,
                     &created, error)
        || !ask(session, "memory-finish", q_json_with_int("serial", serial), NULL, error)) {
        return false;
    }
    bool has_twins = storage_streams(set, volid, NULL) && q_json_bool(created, "twins", false);
    sync_copy_add_volume(session->copy, g_steal_pointer(&file), volid, has_twins);
    return true;
}
