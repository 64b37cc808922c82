#include <string.h>
#include <unistd.h>
#include "cfs/client/queries.h"
#include "guest/config/file.h"
#include "guest/power/lifecycle.h"
#include "replication/target/receive_priv.h"

/* The helpers that all steps of the target use. */

void
receive_volume_close(Volume *volume)
{
    g_clear_pointer(&volume->image, replication_image_close);
    g_clear_pointer(&volume->stamp, write_stamp_free);
    if (volume->has_lock) {
        close(volume->lock_fd);
        volume->has_lock = false;
    }
}

void
receive_volume_free(Volume *volume)
{
    receive_volume_close(volume);
    undo_file_close(volume->undo);
    g_clear_pointer(&volume->twins, g_ptr_array_unref);
    g_free(volume->volid);
    g_free(volume->path);
    g_free(volume->changes);
    g_free(volume->format);
    g_free(volume->aside_base);
    g_clear_pointer(&volume->aside_changes, g_array_unref);
    g_clear_pointer(&volume->offered, g_ptr_array_unref);
    g_clear_pointer(&volume->had, g_ptr_array_unref);
    g_clear_pointer(&volume->on_source, g_ptr_array_unref);
    g_clear_pointer(&volume->spare_twins, g_ptr_array_unref);
    g_clear_pointer(&volume->arrived, g_ptr_array_unref);
    g_clear_pointer(&volume->first, first_transfer_free);
    g_free(volume);
}

bool
receive_mirrors_move(const Receiver *receiver)
{
    return receiver->is_migration && receiver->mode == RECEIVE_SESSION;
}

/* ------------------------------------------------------------------ long work */

typedef struct {
    Receiver *receiver;
    ReceiveWork work;
    GError *error;
    bool ok;
    GAsyncQueue *done; /* gets the worker itself */
} Worker;

static gpointer
work_in_thread(gpointer data)
{
    Worker *worker = data;

    worker->ok = worker->work(worker->receiver, &worker->error);
    g_async_queue_push(worker->done, worker);
    return NULL;
}

bool
receive_work_long(Receiver *receiver, ReceiveWork work, GError **error)
{
    Worker worker = { .receiver = receiver, .work = work, .done = g_async_queue_new() };
    GThread *thread = g_thread_new("work", work_in_thread, &worker);

    while (g_async_queue_timeout_pop(worker.done, RECEIVE_WAIT_EACH_MS * G_TIME_SPAN_MILLISECOND)
           == NULL) {
        replication_send(receiver->stream, REPLICATION_WAIT, 0, 0, 0, NULL, NULL);
    }
    g_thread_join(thread);
    g_async_queue_unref(worker.done);
    if (worker.error != NULL) {
        g_propagate_error(error, worker.error);
    }
    return worker.ok;
}

/* ------------------------------------------------------------------ admission */

/* A migration to this node is on record. */
bool
receive_is_expected(const Receiver *receiver)
{
    g_autoptr(GPtrArray) migs = cfs_migs(receiver->cfs, receiver->vmid, NULL, NULL);
    const CfsMig *mig = migs != NULL && migs->len > 0 ? migs->pdata[0] : NULL;

    return mig != NULL && strcmp(mig->target, cfs_client_node(receiver->cfs)) == 0;
}

/* Only the node that has the guest, by committed state, may change its copies (S51). @arrived: or
 * it is here already: then nothing is changed. */
bool
receive_check_source(Receiver *receiver, bool arrived, GError **error)
{
    g_autofree char *why = NULL;
    g_autoptr(GError) unknown = NULL;
    bool quorate = cfs_quorate(receiver->cfs, &why);
    g_autofree char *owner =
        quorate ? guest_find_node(receiver->cfs, receiver->vmid, &unknown) : NULL;

    if (unknown != NULL) {
        g_propagate_error(error, g_steal_pointer(&unknown));
        return false;
    }
    bool runs_here = guest_running(receiver->vmid);
    ReplicaAdmission admission =
        replica_admit(&(ReplicaRequest){ .here = cfs_client_node(receiver->cfs),
                                         .sender = receiver->source,
                                         .quorate = quorate,
                                         .owner = owner,
                                         .runs_here = runs_here,
                                         .expected = runs_here && receive_is_expected(receiver) });

    receiver->arrived = admission == REPLICA_ARRIVED;
    switch (admission) {
    case REPLICA_ADMITTED:
        return true;
    case REPLICA_NO_QUORUM:
        return q_set_error(error, Q_ERROR_NO_QUORUM, "the target has no quorum");
    case REPLICA_RUNS_HERE:
        return q_set_error(error, Q_ERROR_CONFLICT, "VM %u runs on the target", receiver->vmid);
    case REPLICA_ARRIVED:
    case REPLICA_NOT_OWNER:
        break;
    }
    return (receiver->arrived && arrived)
           || q_set_error(error, Q_ERROR_DENIED, "VM %u is on node '%s', not on '%s'",
                          receiver->vmid, owner != NULL ? owner : "none", receiver->source);
}
