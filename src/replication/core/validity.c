#include "replication/core/validity.h"
#include <string.h>

void
replica_context_clear(ReplicaContext *context)
{
    disk_history_free(context->history);
    context->history = NULL;
}

/* A record without a serial number counts from the start of the second in which its disks were
 * captured, so an event in that same second counts as later. */
static int64_t
position(const Replica *replica, int64_t serial)
{
    return serial != 0 ? serial : replica_newest(replica)->time_s * 1000;
}

/* The event of @kind and @subject, if it is later than @serial. */
static const DiskEvent *
event_after(const Replica *replica, int64_t serial, const ReplicaContext *context,
            DiskEventKind kind, const char *subject)
{
    const DiskEvent *event = disk_history_find(context->history, kind, subject);

    return event != NULL && event->serial > position(replica, serial) ? event : NULL;
}

/* An event on the replica's own node has changed the images themselves. */
static bool
is_local(const DiskEvent *event, const ReplicaContext *context)
{
    return strcmp(event->node, context->node) == 0;
}

/* Detects a VM that was removed and created without an event: by hand, or by an older version. */
static bool
has_other_creation_time(const Replica *replica, const ReplicaContext *context)
{
    int64_t captured_s = replica_newest(replica)->time_s;

    if (context->created_s == 0 || replica->state == REPLICA_PROMOTED) {
        return false;
    }
    if (replica->vm_created_s != 0) {
        return replica->vm_created_s != context->created_s;
    }
    return replica->serial == 0 && captured_s > 0 && captured_s < context->created_s;
}

ReplicaOrigin
replica_origin(const Replica *replica, const ReplicaContext *context)
{
    bool is_empty = replica->partial->len == 0 && replica_newest(replica)->seq == 0;

    if (is_empty && replica->changed_s == 0) {
        return REPLICA_OF_THIS_VM; /* never written */
    }
    if (event_after(replica, replica->serial, context, DISK_EVENT_VM_DESTROYED, NULL) != NULL) {
        return REPLICA_OF_DESTROYED_VM;
    }
    return event_after(replica, replica->serial, context, DISK_EVENT_VM_CREATED, NULL) != NULL
                   || has_other_creation_time(replica, context)
               ? REPLICA_OF_EARLIER_VM
               : REPLICA_OF_THIS_VM;
}

static bool
holds(const Replica *replica, const char *volid)
{
    return replica_has(replica, volid) || replica_is_partial(replica, volid);
}

bool
replica_is_stale(const Replica *replica, const ReplicaContext *context, const char *volid)
{
    const DiskEvent *replaced =
        event_after(replica, replica->serial, context, DISK_EVENT_VOLUME_REPLACED, volid);

    if (!holds(replica, volid) || (replaced != NULL && is_local(replaced, context))) {
        return false;
    }
    if (replica_origin(replica, context) != REPLICA_OF_THIS_VM) {
        return true;
    }
    return replica->state != REPLICA_PROMOTED
           && (replaced != NULL
               || disk_history_horizon(context->history) > position(replica, replica->serial));
}

bool
replica_drop_stale(Replica *replica, const ReplicaContext *context)
{
    GPtrArray *lists[] = { replica->now.volumes, replica->partial };
    g_autoptr(GPtrArray) stale = g_ptr_array_new_with_free_func(g_free);

    for (size_t k = 0; k < G_N_ELEMENTS(lists); k++) {
        for (guint i = 0; lists[k] != NULL && i < lists[k]->len; i++) {
            if (replica_is_stale(replica, context, lists[k]->pdata[i])) {
                g_ptr_array_add(stale, g_strdup(lists[k]->pdata[i]));
            }
        }
    }
    for (guint i = 0; i < stale->len; i++) {
        replica_lose(replica, stale->pdata[i]);
        /* An image with a mark would count again as soon as it is found unchanged. */
        if (replica->marks != NULL) {
            json_object_remove_member(replica->marks, stale->pdata[i]);
        }
    }
    return stale->len > 0;
}

char *
replica_outdated_by(const Replica *replica, const ReplicaContext *context, GPtrArray *volumes)
{
    int64_t serial = replica_newest(replica)->serial;
    const DiskEvent *rollback = event_after(replica, serial, context, DISK_EVENT_ROLLBACK, NULL);

    if (replica_newest(replica)->seq == 0) {
        return NULL;
    }
    if (rollback != NULL && !is_local(rollback, context)) {
        return g_strdup_printf("the rollback to snapshot '%s'", rollback->subject);
    }
    for (guint i = 0; i < volumes->len; i++) {
        const char *volid = volumes->pdata[i];
        const DiskEvent *replaced =
            event_after(replica, serial, context, DISK_EVENT_VOLUME_REPLACED, volid);
        const DiskEvent *resized =
            event_after(replica, serial, context, DISK_EVENT_VOLUME_RESIZED, volid);

        if (replaced != NULL && !is_local(replaced, context) && holds(replica, volid)) {
            return g_strdup_printf("the replacement of '%s'", volid);
        }
        if (resized != NULL && !is_local(resized, context) && holds(replica, volid)) {
            return g_strdup_printf("the resize of '%s'", volid);
        }
    }
    return NULL;
}

bool
replica_has_stale_snapshot(const Replica *replica, const ReplicaContext *context, const char *name)
{
    const DiskEvent *deleted = event_after(replica, replica_newest(replica)->serial, context,
                                           DISK_EVENT_SNAPSHOT_DELETED, name);

    return deleted != NULL && !is_local(deleted, context) && replica->state == REPLICA_IDLE
           && deleted->serial > replica->snapshots_serial;
}

ReplicaVerdict
replica_judge(const Replica *replica, GPtrArray *needed)
{
    ReplicaVerdict verdict = { 0 };

    verdict.complete = replica_usable(replica, needed, &verdict.lacking);
    for (guint i = 0; replica->state != REPLICA_PROMOTED && i < needed->len; i++) {
        verdict.fault = q_json_string(replica->faults, needed->pdata[i], NULL);
        if (verdict.fault != NULL) {
            verdict.faulty = needed->pdata[i];
            break;
        }
    }
    return verdict;
}
