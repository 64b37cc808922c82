#include "replication/replica/status.h"
#include <string.h>
#include <unistd.h>
#include "base/json_write.h"
#include "cfs/client/constants.h"
#include "cfs/client/queries.h"
#include "guest/power/lifecycle.h"
#include "needs/needs.h"
#include "guest/config/file.h"
#include "replication/replica/claim.h"
#include "replication/replica/copy_reports.h"
#include "replication/core/plan.h"
#include "replication/replica/durability.h"
#include "replication/replica/orphan.h"
#include "replication/state/files.h"
#include "replication/replica/own_disks.h"
#include "replication/replica/stale.h"
#include "replication/replica/store.h"
#include "replication/state/verify_record.h"
#include "replication/state/volumes.h"
#include "storage/medium.h"
#include "storage/volume/label.h"
#include "sys/log.h"

enum { ANY_LOSS = -1 }; /* HA_LOSS_UNLIMITED */

/* ------------------------------------------------------------------ on the target */

/* A replica without a job gets no newer: after a minute, HA asks before it is used. */
static int64_t
max_loss_s(GPtrArray *jobs, const Replica *replica)
{
    const ReplicationJob *job = replication_jobs_find(jobs, replica->job);
    g_autoptr(GTimeZone) zone = g_time_zone_new_local();

    if (replica->accepted) {
        return ANY_LOSS;
    }
    int64_t auto_s = replication_max_loss_s(job != NULL ? job->schedule : "",
                                            replica_newest(replica)->time_s, zone);
    /* A schedule that ends gives `auto` no limit. ANY_LOSS would override any other max-loss. */
    return auto_s >= 0 ? auto_s : G_MAXINT32;
}

static void
put_tags(JsonObject *row, const Replica *replica)
{
    const GPtrArray *volumes = replica_newest(replica)->volumes;
    g_autoptr(GString) tags = g_string_new(NULL);

    for (guint i = 0; i < volumes->len; i++) {
        g_autofree char *tag = guest_replica_tag(volumes->pdata[i]);
        g_string_append(tags, tag);
    }
    json_object_set_string_member(row, "has", tags->str);
}

/* The lack of a device may only mean that it is not active, so the inspection decides. */
static bool
is_missing_or_damaged(const Replica *replica, StorageSet *set, GPtrArray *volids)
{
    for (guint i = 0; replica->state == REPLICA_IDLE && i < volids->len; i++) {
        const char *volid = volids->pdata[i];

        if (!replica_has(replica, volid)) {
            continue;
        }
        const char *fault = q_json_string(replica->faults, volid, "");
        if (strcmp(fault, REPLICA_FAULT_MISSING) == 0
            || strcmp(fault, REPLICA_FAULT_DAMAGED) == 0) {
            return true;
        }
        g_autofree char *path = storage_path(set, volid, NULL, NULL, NULL, NULL);
        if (path != NULL
            && (g_str_has_prefix(path, "/dev/")
                    ? access(path, F_OK) != 0
                    : replica_image_now(replica, volid, path) == REPLICA_IMAGE_GONE)) {
            inspection_request(replica->vmid, false);
        }
    }
    return false;
}

static void
describe(JsonObject *row, Replica *replica, const ReplicaContext *context, StorageSet *set,
         const GuestConfig *config)
{
    g_autoptr(GPtrArray) needed = replication_needed_volumes(set, config, replica->vmid, true);
    g_autoptr(GPtrArray) sent = replication_needed_volumes(set, config, replica->vmid, false);
    g_autofree char *outdated = replica_outdated_by(replica, context, needed);
    const char *unsent = NULL;

    replica_drop_stale(replica, context);
    g_auto(ReplicaAssessment) assessment = replica_assess(replica, set, config);
    bool complete = assessment.verdict.complete;
    json_object_set_int_member(row, complete ? "time" : "partial_time",
                               replica_newest(replica)->time_s);
    g_autofree char *position = data_position_text(replica_newest(replica)->position);
    q_json_set_optional(row, "position", *position != '\0' ? position : NULL);
    put_tags(row, replica);
    q_json_set_optional(row, "outdated", outdated);
    q_json_set_optional(row, "doubt", assessment.doubt);
    g_autofree char *why =
        complete ? NULL : g_strdup_printf("'%s' is not replicated yet", assessment.verdict.lacking);
    q_json_set_optional(row, "why", why);

    if (!replica_usable(replica, sent, &unsent) || outdated != NULL
        || is_missing_or_damaged(replica, set, needed)) {
        g_autofree char *change =
            g_strdup_printf("%" G_GINT64_FORMAT " %s", disk_history_serial(context->history),
                            unsent != NULL ? unsent : "");
        q_json_set_optional(row, "wants_run", change);
    }
}

static bool
lacks_images(const Replica *replica)
{
    for (guint i = 0; replica->marks != NULL && i < replica->partial->len; i++) {
        if (json_object_has_member(replica->marks, replica->partial->pdata[i])) {
            return true;
        }
    }
    return false;
}

/* A file system that is mounted late brings images back that a run has missed. */
static void
find_late_images(const Replica *seen, StorageSet *set)
{
    g_autoptr(QFileLock) lock = lacks_images(seen) ? replica_lock(seen->vmid, 0, NULL) : NULL;
    g_autoptr(Replica) replica = lock != NULL ? replica_read(seen->vmid, seen->job) : NULL;

    if (replica != NULL && replica_look_again(replica, set)) {
        q_notice("job %s: the images of its replica of VM %u are available again", seen->job,
                 seen->vmid);
    }
}

static void
put_session(JsonObject *row, const Replica *replica)
{
    g_autofree char *reason = NULL;
    Durability durability = durability_of(replica->vmid, replica->job, &reason);

    q_json_set_optional(row, "not_durable", reason);
    if (json_object_has_member(row, "wants_run") || durability == DURABILITY_UNCHECKED) {
        return;
    }
    const char *session = durability == DURABILITY_TRUSTED ? replica_session(replica) : NULL;
    bool is_void =
        session == NULL && replica->state == REPLICA_IDLE && !replica->accepted && !replica->found;
    q_json_set_optional(row, "session", session);
    q_json_set_optional(row, "wants_run",
                        is_void ? "void" : NULL); /* a stopped VM has no other trigger */
}

/* While the source is online, a run is the remedy for a doubtful replica. A synchronous job of a
 * stopped VM has no schedule that would start one. */
static void
advise_run(JsonObject *row, CfsClient *cfs, const ReplicationJob *job, const char *source)
{
    const char *doubt = q_json_string(row, "doubt", NULL);
    g_autoptr(GHashTable) online = doubt != NULL ? cfs_online_nodes(cfs) : NULL;

    if (online == NULL || !g_hash_table_contains(online, source)) {
        return;
    }
    g_autofree char *text = replica_doubt_with_source(doubt, job->id, source, cfs_client_node(cfs));
    bool is_modified = strcmp(text, doubt) != 0;

    q_json_set_optional(row, "doubt", text);
    if (job->sync && is_modified && !json_object_has_member(row, "wants_run")) {
        q_json_set_optional(row, "wants_run", "modified");
    }
}

/* The doctor prints the command that deletes these volumes. */
static void
put_jobless(JsonObject *row, const Replica *replica)
{
    g_autoptr(GString) volids = g_string_new(NULL);

    for (guint i = 0; i < replica->now.volumes->len; i++) {
        const char *volid = replica->now.volumes->pdata[i];

        if (strcmp(q_json_string(replica->faults, volid, ""), REPLICA_FAULT_MISSING) != 0) {
            g_string_append_printf(volids, "%s%s", volids->len > 0 ? " " : "", volid);
        }
    }
    q_json_set_optional(row, "jobless", volids->len > 0 ? volids->str : NULL);
}

/* Returns: NULL if the VM is on no node, or unless @own on this one. */
static JsonObject *
row_of(CfsClient *cfs, StorageSet *set, GPtrArray *jobs, Replica *replica, bool own)
{
    g_autofree char *node = guest_find_node(cfs, replica->vmid, NULL);
    g_autoptr(GuestFile) file =
        node != NULL ? guest_file_read(cfs, node, replica->vmid, NULL) : NULL;
    g_auto(ReplicaContext) context = { 0 };
    g_autoptr(GError) error = NULL;

    if (file == NULL || (strcmp(node, cfs_client_node(cfs)) == 0) != own) {
        return NULL;
    }
    g_autoptr(GPtrArray) needed = replication_needed_volumes(set, file->config, file->vmid, true);
    for (guint i = 0; !own && i < needed->len; i++) {
        if (storage_is_same_on(set, needed->pdata[i], node, cfs_client_node(cfs))
            && replica_has(replica, needed->pdata[i])) {
            return NULL; /* this is the VM's own disk */
        }
    }
    JsonObject *row = json_object_new();
    q_json_set_optional(row, "job", replica->job);
    if (!own && replication_storage_is_lost(set, needed)) {
        q_json_set_optional(row, "why", "its storage does not respond");
    } else if (!replica_context_read(cfs, replica->vmid, file->config, &context, &error)) {
        q_json_set_optional(row, "why", error->message);
    } else if (replica_origin(replica, &context) != REPLICA_OF_THIS_VM) {
        q_json_set_optional(row, "why", "its replica is of an earlier VM with this ID");
    } else if (replica->state == REPLICA_PROMOTED || replica_newest(replica)->seq == 0) {
        q_json_set_optional(row, "why", "there is no complete replica yet");
    } else {
        describe(row, replica, &context, set, file->config);
        json_object_set_int_member(row, "max_loss", max_loss_s(jobs, replica));
        const ReplicationJob *job = replication_jobs_find(jobs, replica->job);
        if (job != NULL && job->sync) {
            put_session(row, replica);
        }
        if (job != NULL && !own) {
            advise_run(row, cfs, job, node);
        }
        if (!own && !replica->found
            && orphan_lacks_job(replica->vmid, replica->job, jobs, context.node)) {
            put_jobless(row, replica);
        }
        if (verify_record_suspects(cfs, jobs, replica->vmid, cfs_client_node(cfs))) {
            json_object_set_int_member(row, "differs", 1);
        }
    }
    return row;
}

/* @lock: (nullable) */
static void
put_lock(JsonObject *row, const ForeignLock *lock)
{
    if (lock != NULL) {
        q_json_set_optional(row, lock->is_vm ? "locked_by_vm" : "locked_by", lock->holder);
    }
}

/* A complete replica is usable without these. */
static void
shorten(JsonObject *status, const char *name, JsonNode *node, gpointer data)
{
    JsonObject *row = json_node_get_object(node);

    json_object_remove_member(row, "job");
    json_object_remove_member(row, "jobless");
    if (json_object_has_member(row, "not_durable")) {
        json_object_set_string_member(row, "not_durable", "see its log");
    }
    if (json_object_has_member(row, "time")) {
        json_object_remove_member(row, "has");
    }
}

/* HA then orders the replicas by their times. Starts and runs still use the stored positions. */
static void
drop_position(JsonObject *status, const char *name, JsonNode *node, gpointer data)
{
    json_object_remove_member(json_node_get_object(node), "position");
}

static void
put_faults(JsonObject *status, CfsClient *cfs, StorageSet *set, GPtrArray *jobs, GHashTable *faults)
{
    GHashTableIter iter;
    gpointer vmid, value;

    g_hash_table_iter_init(&iter, faults);
    while (set != NULL && g_hash_table_iter_next(&iter, &vmid, &value)) {
        const OwnFault *fault = value;
        g_autofree char *name = g_strdup_printf("%u", GPOINTER_TO_UINT(vmid));
        JsonObject *row =
            fault->record != NULL ? row_of(cfs, set, jobs, fault->record, true) : NULL;

        row = row != NULL ? row : json_object_new();
        q_json_set_optional(row, "own", fault->why);
        json_object_set_int_member(row, "version", (int64_t)fault->version);
        q_json_set_nonzero(row, "replaced", (bool)fault->replaced);
        json_object_set_object_member(status, name, row);
    }
}

static char *
replicas_text(CfsClient *cfs, GPtrArray *jobs, Inspection *inspection)
{
    GHashTable *faults = inspection_faults(inspection);
    g_autoptr(GPtrArray) replicas = replica_list(0);
    g_autoptr(StorageSet) set =
        replicas->len > 0 || g_hash_table_size(faults) > 0 ? storage_set_read(cfs, NULL) : NULL;
    g_autoptr(JsonObject) status = json_object_new();

    if (set != NULL) {
        inspection_watch_durability(inspection, set, replicas, jobs);
        foreign_locks_update(inspection_foreign_locks(inspection), set, replicas);
    }
    for (guint i = 0; set != NULL && i < replicas->len; i++) {
        Replica *replica = replicas->pdata[i];
        g_autofree char *name = g_strdup_printf("%u", replica->vmid);

        if (!replication_storage_is_lost(set, replica_newest(replica)->volumes)) {
            find_late_images(replica, set);
        }
        /* HA must not count on half of a migration (S51). */
        JsonObject *row =
            replica_is_of_move(replica) ? NULL : row_of(cfs, set, jobs, replica, false);
        if (row != NULL) {
            put_lock(row, foreign_locks_find(inspection_foreign_locks(inspection), replica->vmid));
            json_object_set_object_member(status, name, row);
        }
    }
    put_faults(status, cfs, set, jobs, faults);
    const JsonObjectForeach savings[] = { shorten, drop_position };
    char *text = q_json_object_text(status, Q_JSON_COMPACT);
    for (size_t i = 0; i < G_N_ELEMENTS(savings) && strlen(text) > CFS_STATUS_VALUE_MAX; i++) {
        json_object_foreach_member(status, savings[i], NULL);
        g_free(text);
        text = q_json_object_text(status, Q_JSON_COMPACT);
    }
    return text;
}

/* Only of a file: reading the label of a zvol runs a command. */
static bool
has_lost_label(StorageSet *set, const char *volid, const char *path)
{
    g_autofree char *label =
        !g_str_has_prefix(path, "/dev/") ? storage_label_read(set, volid, NULL) : NULL;

    return label != NULL && *label == '\0';
}

/* Replicas of a stopped VM count as current, which a tool's edit of its disks must end quickly. */
static void
watch_stopped(const Replica *own, StorageSet *set)
{
    if (replication_storage_is_lost(set, own->now.volumes) || guest_running(own->vmid)) {
        return;
    }
    for (guint i = 0; i < own->now.volumes->len; i++) {
        const char *volid = own->now.volumes->pdata[i];
        g_autofree char *path = json_object_has_member(own->labels, volid)
                                    ? storage_path(set, volid, NULL, NULL, NULL, NULL)
                                    : NULL;

        if (path != NULL && (access(path, F_OK) != 0 || has_lost_label(set, volid, path))) {
            inspection_request(own->vmid, false);
        }
    }
    if (own->now.position.extent != DATA_FINAL) {
        return;
    }
    g_autofree char *change = replica_doubt(own, set, own->now.volumes);
    if (change != NULL) {
        inspection_request(own->vmid, false);
    }
}

static char *
own_positions_text(CfsClient *cfs, const Inspection *inspection)
{
    enum { ENTRY_BYTES = 64 };
    g_autoptr(GArray) vmids = inspection_usable(inspection);
    g_autoptr(JsonObject) positions = json_object_new();
    g_autoptr(StorageSet) set = vmids->len > 0 ? storage_set_read(cfs, NULL) : NULL;
    size_t bytes = 0;

    for (guint i = 0; i < vmids->len && bytes + ENTRY_BYTES < CFS_STATUS_VALUE_MAX; i++) {
        uint32_t vmid = g_array_index(vmids, uint32_t, i);
        g_autoptr(Replica) own = own_record_read(vmid);
        g_autoptr(GPtrArray) replicas = own == NULL ? replica_list(vmid) : NULL;
        const Replica *record = replicas != NULL && replicas->len > 0 ? replicas->pdata[0] : own;

        if (own != NULL && set != NULL) {
            watch_stopped(own, set);
        }
        if (record != NULL && record->state == REPLICA_IDLE) {
            g_autofree char *name = g_strdup_printf("%u", vmid);
            g_autofree char *text = data_position_text(record->now.position);

            json_object_set_string_member(positions, name, text);
            bytes += strlen(name) + strlen(text) + strlen("'':'',");
        }
    }
    return q_json_object_text(positions, Q_JSON_COMPACT);
}

void
replication_status_publish(CfsClient *cfs, GPtrArray *jobs, Inspection *inspection)
{
    inspection_step(inspection, cfs, jobs);
    g_autofree char *replicas = replicas_text(cfs, jobs, inspection);
    g_autofree char *own = own_positions_text(cfs, inspection);

    copy_reports_publish(cfs, REPLICATION_STATUS_KEY, replicas);
    copy_reports_publish(cfs, REPLICATION_COPIES_KEY, own);
}

char *
replication_status_own_position(CfsClient *cfs, const char *node, uint32_t vmid)
{
    g_autofree char *text = cfs_status_get(cfs, node, REPLICATION_COPIES_KEY, NULL);
    g_autoptr(JsonObject) positions = text != NULL ? q_json_parse_object(text, -1, NULL) : NULL;
    g_autofree char *name = g_strdup_printf("%u", vmid);

    return positions != NULL ? g_strdup(q_json_string(positions, name, "")) : NULL;
}

/* ------------------------------------------------------------------ on the source */

/* @statuses: (inout): node -> JsonObject, as far as they have been read */
static const char *
wanted_run(CfsClient *cfs, const ReplicationJob *job, GHashTable *statuses)
{
    JsonObject *status = g_hash_table_lookup(statuses, job->target);
    g_autofree char *name = g_strdup_printf("%u", job->vmid);

    if (status == NULL) {
        g_autofree char *text = cfs_status_get(cfs, job->target, REPLICATION_STATUS_KEY, NULL);

        status = text != NULL ? q_json_parse_object(text, -1, NULL) : NULL;
        status = status != NULL ? status : json_object_new();
        g_hash_table_insert(statuses, job->target, status);
    }
    JsonObject *row = q_json_object(status, name);
    return row != NULL ? q_json_string(row, "wants_run", NULL) : NULL;
}

void
replication_status_catch_up(CfsClient *cfs, GPtrArray *jobs, GHashTable *requested)
{
    g_autoptr(GHashTable) statuses =
        g_hash_table_new_full(g_str_hash, g_str_equal, NULL, (GDestroyNotify)json_object_unref);

    for (guint i = 0; i < jobs->len; i++) {
        const ReplicationJob *job = jobs->pdata[i];
        const char *change = job->disabled ? NULL : wanted_run(cfs, job, statuses);

        if (change == NULL) {
            g_hash_table_remove(requested, job->id);
        } else if (g_strcmp0(change, g_hash_table_lookup(requested, job->id)) != 0
                   && replication_request_now(job->id, NULL)) {
            q_info("job %s: the replica on node '%s' misses a change of the disks of VM %u, "
                   "starting a run",
                   job->id, job->target, job->vmid);
            g_hash_table_replace(requested, g_strdup(job->id), g_strdup(change));
        }
    }
}
