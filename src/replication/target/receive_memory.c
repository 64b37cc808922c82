#include <string.h>
#include "replication/replica/labels.h"
#include "replication/target/receive_priv.h"
#include "storage/volume/volume.h"

/*
 * A session that is in sync receives the new volume with the memory of a snapshot. The source
 * waits for the answer to each of these steps, so only one thread at a time uses receiver->added.
 *
 *   memory-check    "volid", of "size", may be created here
 *   memory-create   it is recorded as partial, and then created
 *   memory-open     it is the session's last volume; its DATA follows
 *   memory-finish   it belongs to the replica, which is at "serial" of the VM's disk history
 */

static bool
is_step(JsonObject *request, const char *step)
{
    return strcmp(q_json_string(request, "step", ""), step) == 0;
}

static bool
check_volume(const Receiver *receiver, Volume *volume, GError **error)
{
    uint32_t owner = 0;
    bool exists = false;

    volume->path = storage_path(receiver->set, volume->volid, &volume->format, &owner, NULL, error);
    if (volume->path == NULL) {
        return false;
    }
    if (owner != receiver->vmid || volume->volid[0] == '/') {
        return q_set_error(error, Q_ERROR_DENIED, "volume '%s' does not belong to the VM",
                           volume->volid);
    }
    return replica_find(receiver->set, volume->volid, &exists, error)
           && (!exists || q_set_error(error, Q_ERROR_EXISTS, "'%s' exists", volume->volid));
}

static bool
accept_volume(Receiver *receiver, JsonObject *request, GError **error)
{
    Volume *volume = g_new0(Volume, 1);

    volume->volid = g_strdup(q_json_string(request, "volid", ""));
    volume->size = (uint64_t)q_json_int(request, "size", 0);
    if (!check_volume(receiver, volume, error)) {
        receive_volume_free(volume);
        return false;
    }
    receiver->added = volume;
    return true;
}

static bool
create_volume(Receiver *receiver, JsonObject *answer, GError **error)
{
    Volume *volume = receiver->added;

    if (!receive_make_image(receiver, volume, error)
        || !storage_open(receiver->set, volume->volid, error)) {
        return false;
    }
    stat(volume->path, &volume->noted);
    json_object_set_boolean_member(answer, "is-zero", volume->is_new);
    json_object_set_boolean_member(answer, "twins",
                                   storage_streams(receiver->set, volume->volid, NULL));
    return true;
}

bool
receive_memory_begin_step(Receiver *receiver, ReplicaWriter *writer, JsonObject *request,
                          GError **error)
{
    Replica *replica = receiver->replica;
    GPtrArray *volumes = receiver->volumes;
    const Volume *last = volumes->len > 0 ? volumes->pdata[volumes->len - 1] : NULL;

    if (is_step(request, "memory-create") && receiver->added != NULL) {
        replica_lose(replica, receiver->added->volid);
        replica_set_mark(replica, receiver->added->volid, NULL);
    } else if (is_step(request, "memory-open") && receiver->added != NULL) {
        g_ptr_array_add(volumes, g_steal_pointer(&receiver->added));
        replica_writer_extend(writer);
    } else if (is_step(request, "memory-finish") && last != NULL
               && replica_is_partial(replica, last->volid)) {
        replica_regain(replica, last->volid);
        replica_mark_image(replica, last->volid, last->path);
        replica->serial = replica->now.serial = q_json_int(request, "serial", replica->serial);
    } else if (!is_step(request, "memory-check") || receiver->added != NULL) {
        return q_set_error(error, Q_ERROR_INVALID, "unexpected message from the source");
    }
    return true;
}

bool
receive_memory_end_step(Receiver *receiver, Replica *record, JsonObject *request,
                        JsonObject *answer, GError **error)
{
    if (is_step(request, "memory-check")) {
        return accept_volume(receiver, request, error);
    }
    if (is_step(request, "memory-finish")) {
        copy_labels_write(record, receiver->set, record->now.volumes, NULL);
    }
    return !is_step(request, "memory-create") || create_volume(receiver, answer, error);
}
