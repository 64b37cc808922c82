#include "replication/core/invariants.h"

const char *
sync_source_broken_invariant(const SyncSource *before, const SyncSource *after, bool may_leave)
{
    bool may_be_recorded = before->phase == SYNC_IN_SYNC || before->phase == SYNC_LEAVING;

    if (after->acknowledged > after->sent) {
        return "more messages are acknowledged than sent";
    }
    if (after->sent < before->sent || after->acknowledged < before->acknowledged) {
        return "a message number has fallen";
    }
    if (after->phase == SYNC_COPYING && after->sent > 0) {
        return "a message of the copy has a number";
    }
    if (after->phase < before->phase) {
        return "the session has returned to an earlier phase";
    }
    if (after->phase == SYNC_IN_SYNC && before->phase < SYNC_CAUGHT_UP) {
        return "the session is in sync before the target has caught up";
    }
    if (after->phase == SYNC_ALONE && may_be_recorded && !may_leave) {
        return "writes complete without the target while the record may be in sync";
    }
    if (after->holds && !before->holds) {
        return "the session holds writes again";
    }
    return NULL;
}

static const char *
check_partial(const Replica *replica)
{
    for (guint i = 0; i < replica->partial->len; i++) {
        const char *volid = replica->partial->pdata[i];

        if (replica_has(replica, volid)) {
            return "a volume is both complete and partial";
        }
        for (guint k = 0; k < i; k++) {
            if (g_strcmp0(replica->partial->pdata[k], volid) == 0) {
                return "a partial volume is listed twice";
            }
        }
    }
    return NULL;
}

const char *
replica_record_broken_invariant(const Replica *replica)
{
    bool is_receiving = replica->state == REPLICA_RECEIVE || replica->state == REPLICA_APPLY;
    bool has_next = replica->next.seq > 0 || replica->next.volumes->len > 0;
    bool has_now = replica->now.seq > 0 || replica->now.id != NULL || replica->now.volumes->len > 0;

    if (has_next && !is_receiving) {
        return "the next generation does not match the state";
    }
    if (replica->state == REPLICA_IDLE && !has_now) {
        return "the complete generation is missing";
    }
    if (replica->state == REPLICA_EMPTY && replica->now.seq > 0) {
        return "an empty replica has a complete generation";
    }
    if (replica->undo != NULL && replica->state != REPLICA_RECEIVE) {
        return "there is an undo outside a resynchronization";
    }
    return check_partial(replica);
}
