#include "replication/state/verify_record.h"
#include "cfs/client/queries.h"
#include "cfs/client/read_optional.h"
#include "replication/state/files.h"

enum { MARKER_MAX_BYTES = 64 };

static char *
record_path(const char *job)
{
    return g_strconcat(VERIFY_RECORD_DIR "/", job, NULL);
}

Verification *
verify_record_read(CfsClient *cfs, const ReplicationJob *job, GError **error)
{
    g_autofree char *path = record_path(job->id);
    g_autofree char *text = NULL;

    return cfs_read_optional(cfs, path, &text, NULL, error) ? verification_parse_for(text, job)
                                                            : NULL;
}

bool
verify_record_suspects(CfsClient *cfs, GPtrArray *jobs, uint32_t vmid, const char *node)
{
    for (guint i = 0; i < jobs->len; i++) {
        const ReplicationJob *job = jobs->pdata[i];
        g_autoptr(Verification) record =
            job->vmid == vmid ? verify_record_read(cfs, job, NULL) : NULL;

        if (record != NULL && verification_suspects(record, node)) {
            return true;
        }
    }
    return false;
}

bool
verify_record_repair_is_due(CfsClient *cfs, const ReplicationJob *job)
{
    g_autoptr(Verification) record = verify_record_read(cfs, job, NULL);

    return record != NULL && verification_repair_is_due(record);
}

bool
verify_record_protects(CfsClient *cfs, const char *job)
{
    g_autofree char *path = record_path(job);
    g_autofree char *text = NULL;
    bool is_read = cfs_read_optional(cfs, path, &text, NULL, NULL);
    g_autoptr(Verification) record = verification_parse(text, NULL);

    return !is_read || verification_protects_replica(record);
}

bool
verify_record_awaits_run(CfsClient *cfs, const ReplicationJob *job)
{
    ReplicationJob earlier = { .id = job->id, .target = (char *)cfs_client_node(cfs) };
    g_autoptr(Verification) record = verify_record_read(cfs, &earlier, NULL);
    g_auto(ReplicationState) state = { 0 };

    if (record == NULL || !verification_needs_repair(record)) {
        return false;
    }
    replication_read_state(job->id, &state);
    return state.last_sync_s < record->started_s;
}

typedef struct {
    const ReplicationJob *job;
    VerifyEdit edit;
    gpointer data;
    bool exists; /* cfs_modify() passes "" for a missing file too */
} Update;

static char *
apply_update(const char *text, gpointer data, GError **error)
{
    const Update *update = data;
    g_autoptr(Verification) record =
        verification_parse_for(update->exists || *text != '\0' ? text : NULL, update->job);

    update->edit(record, update->data);
    return verification_text(record);
}

bool
verify_record_update(CfsClient *cfs, const ReplicationJob *job, VerifyEdit edit, gpointer data,
                     GError **error)
{
    g_autofree char *path = record_path(job->id);
    g_autofree char *before = NULL;

    cfs_try_mkdir(cfs, VERIFY_RECORD_DIR);
    return cfs_read_optional(cfs, path, &before, NULL, error)
           && cfs_modify(cfs, path, apply_update, &(Update){ job, edit, data, before != NULL },
                         error);
}

void
verify_record_remove(CfsClient *cfs, const char *job)
{
    g_autofree char *path = record_path(job);
    uint64_t version = CFS_ABSENT;
    g_autofree char *text = cfs_read_or_empty(cfs, path, &version, NULL);

    if (text != NULL && version != CFS_ABSENT) {
        CfsTxn *txn = cfs_txn_new();

        cfs_txn_remove(txn, path);
        Q_BEST_EFFORT(cfs_txn_commit(cfs, txn, NULL, NULL));
    }
}

QFileLock *
verify_lock(uint32_t vmid, int wait_ms, GError **error)
{
    g_autofree char *path = g_strdup_printf(VERIFY_RUN_DIR "/verify-%u.lock", vmid);

    if (!q_file_make_dir(VERIFY_RUN_DIR, 0700, error)) {
        return NULL;
    }
    QFileLock *lock = q_file_lock(path, wait_ms, NULL);
    if (lock == NULL) {
        q_set_error(error, Q_ERROR_BUSY, "a replica of VM %u is already being verified", vmid);
    }
    return lock;
}

char *
verify_marker_path(uint32_t vmid)
{
    return g_strdup_printf(VERIFY_RUN_DIR "/%u" VERIFY_MARKER, vmid);
}

static bool
is_running(const ReplicationJob *job)
{
    g_autofree char *path = verify_marker_path(job->vmid);
    g_autofree char *id = q_file_read(path, MARKER_MAX_BYTES, NULL, NULL);

    if (g_strcmp0(id, job->id) != 0) {
        return false;
    }
    g_autoptr(QFileLock) lock = verify_lock(job->vmid, 0, NULL);
    return lock == NULL;
}

void
verify_put_status(CfsClient *cfs, const ReplicationJob *job, JsonObject *row)
{
    bool running = is_running(job);
    g_autoptr(Verification) record = verify_record_read(cfs, job, NULL);

    q_json_set_optional(row, "verify-schedule", job->verify_schedule);
    if (record == NULL || verification_state(record) == NULL) {
        return;
    }
    bool differs = verification_needs_repair(record);
    g_autofree char *remedy = verification_remedy(record, job);
    json_object_set_string_member(row, "verify-state",
                                  running && !differs ? "running" : verification_state(record));
    json_object_set_int_member(row, "last-verify", record->started_s);
    json_object_set_int_member(row, "verify-differing", (int64_t)record->differing_bytes);
    q_json_set_optional(row, "verify-error",
                        remedy != NULL ? remedy
                        : differs      ? VERIFY_DIFFERS
                        : running      ? NULL
                                       : record->error);
}
