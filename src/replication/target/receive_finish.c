#include "guest/config/file.h"
#include "guest/core/line_faults.h"
#include "guest/qemu/changes.h"
#include "guest/qemu/filter.h"
#include "guest/volume/disks.h"
#include "replication/target/receive_priv.h"
#include "replication/target/receive_repair.h"
#include "sys/log.h"

/* The target's end of a run: the new generation is put into place. */

bool
receive_settle(Receiver *receiver, GError **error)
{
    bool vm_waits = receiver->mode == RECEIVE_SESSION
                    || (receiver->history != NULL && guest_running(receiver->vmid));
    g_autoptr(GPtrArray) untouched = receive_untouched(receiver);

    return replica_settle_run(receiver->replica, receiver->set, untouched, !vm_waits, error);
}

static bool
close_images(Receiver *receiver, GError **error)
{
    if (!receive_flush_images(receiver, error)) {
        return false;
    }
    foreign_writes_collect(receiver->foreign_writes);
    /* The guest's writes wait until a session has its images. */
    for (guint i = 0; receiver->mode != RECEIVE_SESSION && i < receiver->volumes->len; i++) {
        receive_volume_close(receiver->volumes->pdata[i]);
    }
    return true;
}

/* Deletes the replicas of removed disks. The next run retries a failure. */
static void
shed(Receiver *receiver)
{
    g_autoptr(GError) cause = NULL;

    if (receiver->replica->partial->len == 0) {
        return; /* the VM may be paused until the response */
    }
    g_autoptr(GuestFile) file =
        guest_file_read(receiver->cfs, receiver->source, receiver->vmid, &cause);
    if (file != NULL && guest_config_fault(file->config) != NULL) {
        return; /* D3: the faulty line may name one of them */
    }
    g_autoptr(GPtrArray) named =
        file != NULL ? guest_disks_owned(file->config, receiver->vmid) : NULL;

    if (named == NULL || !receive_add_protected(receiver, named, &cause)
        || !replica_shed(receiver->replica, receiver->set, receiver->cfs, named, &cause)) {
        q_notice("VM %u: cannot remove the replicas of deleted disks: %s", receiver->vmid,
                 cause->message);
    }
}

bool
receive_shed_before_session(Receiver *receiver, GError **error)
{
    bool is_complete = receiver->mode == RECEIVE_SESSION && !receive_mirrors_move(receiver);

    for (guint i = 0; is_complete && i < receiver->volumes->len; i++) {
        is_complete = ((const Volume *)receiver->volumes->pdata[i])->known;
    }
    if (is_complete) {
        shed(receiver);
    }
    return true;
}

void
receive_count_changes(Receiver *receiver)
{
    const Replica *replica = receiver->replica;
    g_autofree char *prefix = live_bitmap_name(receiver->job, "");
    g_autofree char *name = live_bitmap_name(receiver->job, replica->now.id);

    guest_changes_forget(receiver->vmid, prefix, NULL);
    for (guint i = 0; i < receiver->volumes->len; i++) {
        const Volume *volume = receiver->volumes->pdata[i];
        g_autofree char *mark = guest_changes_mark(volume->path);

        if (replica_has(replica, volume->volid)
            && replica_is_as_left(replica, volume->volid, volume->path)) {
            guest_changes_begin(receiver->vmid, name, volume->path, mark);
        }
    }
}

static bool
apply(Receiver *receiver, GError **error)
{
    if (!receive_settle(receiver, error)) {
        return false;
    }
    shed(receiver);
    receive_drop_equal_aside(receiver);
    receive_prune(receiver);
    receive_end_resync(receiver, q_json_string(receiver->request, "point", NULL));
    if (receive_is_expected(receiver) && !replica_is_of_move(receiver->replica)) {
        receive_count_changes(receiver);
    }
    return true;
}

/* Once its record is written, the new generation survives any interruption. */
bool
receive_finish(Receiver *receiver, const ReplicationMessage *message, GError **error)
{
    g_autoptr(JsonObject) request = replication_payload_json(message, error);
    g_autoptr(JsonObject) answer = json_object_new();
    bool is_mirrored = receiver->mode == RECEIVE_SESSION;

    receiver->request = request;
    if (request == NULL || !receive_work_long(receiver, close_images, error)
        || !receive_check_source(receiver, false, error)
        || !receive_check_point(receiver, q_json_string(request, "point", ""), error)
        || !receive_check_images(receiver, error)
        || (!is_mirrored && !replica_check_room(receiver->replica, receiver->set, error))) {
        return false;
    }
    receive_stage_point(receiver, q_json_string(request, "point", ""));
    replica_complete(receiver->replica, q_json_int(request, "seq", 0),
                     q_json_string(request, "generation", ""), q_json_int(request, "time", 0));
    receiver->replica->next.position =
        data_position_parse(q_json_string(request, "position", NULL));
    if (is_mirrored) {
        replica_applied(receiver->replica); /* there is nothing beside it */
        replica_mark(receiver->replica, receiver->set);
        replica_begin_session(receiver->replica, receiver->begin.session);
    }
    if (!replica_write(receiver->replica, error)) {
        /* Either record may be on disk, so nothing is changed until it is read again. */
        g_clear_pointer(&receiver->replica, replica_record_free);
        return false;
    }
    return (is_mirrored || receive_work_long(receiver, apply, error))
           && replication_send_json(receiver->stream, REPLICATION_OK, answer, error)
           && (!is_mirrored || receive_sync_serve(receiver, error));
}
