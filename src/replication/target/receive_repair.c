#include "replication/target/receive_repair.h"
#include <string.h>
#include "replication/replica/diverged.h"
#include "replication/replica/diverged_keep.h"
#include "replication/state/verify_record.h"
#include "replication/state/volumes.h"
#include "sys/clock.h"
#include "sys/log.h"

/*
 * The target's part of a repair. If both sides can read the blocks that differ, the replica may be
 * the intact side, so a copy of it becomes diverged data before anything is overwritten. The
 * replica itself stays complete, and a failover can use it all the time.
 *
 * The set's record names the repair in `repair`. It gets a position when all volumes are copied.
 */

static Verification *
read_verification(const Receiver *receiver, GError **error)
{
    ReplicationJob to_here = { .id = (char *)receiver->job,
                               .target = (char *)cfs_client_node(receiver->cfs) };

    return verify_record_read(receiver->cfs, &to_here, error);
}

/* (transfer full) (nullable) */
static char *
find_set(const char *repair, bool complete)
{
    g_autoptr(JsonArray) sets = diverged_list();

    for (guint i = 0; i < json_array_get_length(sets); i++) {
        JsonObject *set = json_array_get_object_element(sets, i);

        if (strcmp(q_json_string(set, "repair", ""), repair) == 0
            && (bool)json_object_has_member(set, "position") == complete) {
            return g_strdup(q_json_string(set, "name", ""));
        }
    }
    return NULL;
}

static bool
is_sent(const Receiver *receiver, const char *volid)
{
    for (guint i = 0; i < receiver->volumes->len; i++) {
        if (strcmp(((const Volume *)receiver->volumes->pdata[i])->volid, volid) == 0) {
            return true;
        }
    }
    return false;
}

/* A disk may have been moved off the suspect storage since, and then has another volume ID. */
static bool
add_unsent(const Receiver *receiver, GPtrArray *volids, GError **error)
{
    g_autoptr(Verification) record = read_verification(receiver, error);
    g_autoptr(GPtrArray) here = g_ptr_array_new();

    g_ptr_array_extend(here, receiver->replica->now.volumes, NULL, NULL);
    g_ptr_array_extend(here, receiver->replica->partial, NULL, NULL);
    for (guint i = 0; record != NULL && i < here->len; i++) {
        const char *volid = here->pdata[i];
        bool exists = false;

        if (verification_find(record, volid) != NULL && !is_sent(receiver, volid)
            && !replication_storage_is_removed(receiver->set, volid)
            && !replica_find(receiver->set, volid, &exists, error)) {
            return false;
        }
        if (exists) {
            g_ptr_array_add(volids, here->pdata[i]);
        }
    }
    return record != NULL;
}

/* All of them, because only a whole VM can be restored. A volume that is not known has been set
 * aside by this run, or was never complete. */
static GPtrArray *
volumes_to_keep(const Receiver *receiver, GError **error)
{
    g_autoptr(GPtrArray) volids = g_ptr_array_new();

    for (guint i = 0; i < receiver->volumes->len; i++) {
        const Volume *volume = receiver->volumes->pdata[i];
        bool exists = false;

        if (volume->known && !replica_find(receiver->set, volume->volid, &exists, error)) {
            return NULL;
        }
        if (exists) {
            g_ptr_array_add(volids, volume->volid);
        }
    }
    return add_unsent(receiver, volids, error) ? g_steal_pointer(&volids) : NULL;
}

/* No notification is due for a set that is still being copied. */
static bool
keep(Receiver *receiver, const char *repair, GPtrArray *volids, GError **error)
{
    const ReplicaGeneration *now = &receiver->replica->now;
    g_autofree char *name = diverged_name(receiver->vmid, q_clock_wall_s());
    g_autoptr(JsonObject) copying = q_json_with_string("repair", repair);
    g_autoptr(JsonObject) complete = q_json_with_int("notified", 0);

    json_object_set_int_member(copying, "notified", 1);
    if (!diverged_keep_copies(receiver->set, receiver->cfs, name, volids, copying, error)
        || !diverged_set_position(name, now->position, now->time_s, error)
        || !diverged_update(name, complete, error)) {
        return false;
    }
    q_notice("job %s: kept the replica from before its repair as '%s'", receiver->job, name);
    return true;
}

static bool
keep_once(Receiver *receiver, GError **error)
{
    const char *repair = receiver->begin.repair;
    g_autofree char *complete = find_set(repair, true), *interrupted = find_set(repair, false);

    if (interrupted != NULL
        && !diverged_discard(receiver->set, receiver->cfs, interrupted, error)) {
        return false;
    }
    g_autoptr(GPtrArray) volids = volumes_to_keep(receiver, error);
    return volids != NULL
           && (complete != NULL || volids->len == 0 || keep(receiver, repair, volids, error));
}

JsonObject *
receive_keep_for_repair(Receiver *receiver)
{
    const char *repair = receiver->begin.repair;
    g_autoptr(GError) cause = NULL;

    if (*repair == '\0' || receive_work_long(receiver, keep_once, &cause)) {
        g_autofree char *kept = *repair != '\0' ? find_set(repair, true) : NULL;

        return kept != NULL ? q_json_with_string("kept", kept) : json_object_new();
    }
    g_autofree char *why = g_strdup_printf("node '%s' cannot keep a copy of it: %s",
                                           cfs_client_node(receiver->cfs), cause->message);
    return q_json_with_string("waits", why);
}

bool
receive_add_protected(const Receiver *receiver, GPtrArray *volids, GError **error)
{
    if (receiver->is_migration) {
        return true;
    }
    g_autoptr(Verification) record = read_verification(receiver, error);
    if (record == NULL || !verification_protects_replica(record)) {
        return record != NULL;
    }
    g_autofree char *repair = verification_repair_name(record, receiver->job);
    g_autofree char *kept = find_set(repair, true);
    for (guint i = 0; kept == NULL && i < record->damaged->len; i++) {
        g_ptr_array_add(volids,
                        g_strdup(((const DamagedVolume *)record->damaged->pdata[i])->volid));
    }
    return true;
}
