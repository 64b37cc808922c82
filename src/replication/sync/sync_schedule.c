#include "replication/sync/sync_schedule.h"
#include <fcntl.h>
#include <glib-unix.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>
#include "base/numbers.h"
#include "guest/config/file.h"
#include "guest/qemu/process.h"
#include "replication/state/files.h"
#include "replication/state/sync_record.h"
#include "sys/clock.h"
#include "sys/log.h"

#define REQUESTS GUEST_SYNC_DIR "/requests" /* a FIFO of job IDs, each of ID_BYTES */

enum { ID_BYTES = 32 };

static void
start_session(const char *job)
{
    g_autoptr(GError) error = NULL;
    g_autoptr(GSubprocess) process =
        g_subprocess_new(G_SUBPROCESS_FLAGS_STDOUT_SILENCE | G_SUBPROCESS_FLAGS_STDERR_SILENCE,
                         &error, "quorate", "pvesr", "run", job, "--session", "1", NULL);

    if (process == NULL) {
        q_warn("job %s: cannot start synchronous replication: %s", job, error->message);
    }
}

static gboolean
on_request(int fd, GIOCondition condition, gpointer data)
{
    char text[ID_BYTES + 1] = "";

    while (read(fd, text, ID_BYTES) == ID_BYTES) {
        uint32_t vmid = 0;
        g_autofree char *job = replication_id_parse(text, &vmid, NULL);

        if (job != NULL && !sync_session_exists(vmid)) {
            start_session(job);
        }
    }
    return G_SOURCE_CONTINUE;
}

void
sync_schedule_listen(void)
{
    q_file_make_dir(GUEST_SYNC_DIR, 0700, NULL);
    mkfifo(REQUESTS, 0600);
    int fd = open(REQUESTS, O_RDWR | O_NONBLOCK | O_CLOEXEC);
    if (fd >= 0) {
        g_unix_fd_add(fd, G_IO_IN, on_request, NULL);
    } else {
        q_warn("cannot open '" REQUESTS "': VMs with a synchronous job start out of sync");
    }
}

bool
sync_schedule_request(const char *job)
{
    int probe = open(REQUESTS, O_WRONLY | O_NONBLOCK | O_CLOEXEC);
    /* As its own reader, this process gets no SIGPIPE. */
    int fd = probe >= 0 ? open(REQUESTS, O_RDWR | O_NONBLOCK | O_CLOEXEC) : -1;
    char text[ID_BYTES] = "";

    g_strlcpy(text, job, sizeof text);
    bool sent = fd >= 0 && write(fd, text, sizeof text) == sizeof text;
    if (fd >= 0) {
        close(fd);
    }
    if (probe >= 0) {
        close(probe);
    }
    return sent;
}

static bool
stopped_needs_run(CfsClient *cfs, const ReplicationJob *job)
{
    if (!sync_job_needs_run(cfs, job)) {
        return false;
    }
    g_autoptr(GPtrArray) runs = cfs_runs(cfs, job->vmid, NULL);
    return runs != NULL && runs->len == 0;
}

static bool
is_due(CfsClient *cfs, const ReplicationJob *job)
{
    g_auto(ReplicationState) state = { 0 };

    if (sync_session_exists(job->vmid) || guest_sync_is_mirrored(job->vmid)) {
        return false;
    }
    g_autoptr(QFileLock) lock = guest_sync_lock(job->vmid, NULL);
    if (lock == NULL) {
        return false;
    }
    g_clear_pointer(&lock, q_file_unlock);
    replication_read_state(job->id, &state);
    return sync_retry_s(state.last_try_s, state.fail_count) <= q_clock_wall_s()
           && (guest_running(job->vmid) || stopped_needs_run(cfs, job));
}

static bool
is_obsolete(CfsClient *cfs, GPtrArray *jobs, GArray *here, uint32_t vmid)
{
    g_autoptr(GError) error = NULL;

    if (vmid == 0 || sync_job_find_active(jobs, vmid) != NULL) {
        return false;
    }
    if (q_ids_contain(here, vmid)) {
        return !sync_session_exists(vmid) && !guest_sync_is_mirrored(vmid);
    }
    g_autofree char *node = guest_find_node(cfs, vmid, &error);
    return node == NULL && error == NULL;
}

static void
remove_records(CfsClient *cfs, GPtrArray *jobs, GArray *here)
{
    g_autoptr(GPtrArray) entries = cfs_list(cfs, SYNC_RECORD_DIR, NULL);

    for (guint i = 0; entries != NULL && i < entries->len; i++) {
        const CfsEntry *entry = entries->pdata[i];
        uint32_t vmid = (uint32_t)g_ascii_strtoull(entry->name, NULL, 10);

        if (is_obsolete(cfs, jobs, here, vmid)) {
            g_autofree char *path = sync_record_path(vmid);
            CfsTxn *txn = cfs_txn_new();

            cfs_txn_if_version(txn, path, entry->version);
            cfs_txn_remove(txn, path);
            Q_BEST_EFFORT(cfs_txn_commit(cfs, txn, NULL, NULL)); /* the next tick retries */
        }
    }
}

void
sync_schedule(CfsClient *cfs, GPtrArray *jobs, GArray *here, GHashTable *online)
{
    for (guint i = 0; i < jobs->len; i++) {
        const ReplicationJob *job = jobs->pdata[i];

        if (sync_job_is_active(job) && q_ids_contain(here, job->vmid)
            && strcmp(job->target, cfs_client_node(cfs)) != 0
            && g_hash_table_contains(online, job->target) && is_due(cfs, job)) {
            start_session(job->id);
        }
    }
    remove_records(cfs, jobs, here);
}

void
sync_schedule_orphans(CfsClient *cfs, GPtrArray *jobs)
{
    g_autoptr(GArray) vmids = q_dir_numbers(GUEST_SYNC_DIR, GUEST_SYNC_MIRRORED);
    g_autofree char *level = cfs_status_get(cfs, cfs_client_node(cfs), SYNC_SUPPORT_KEY, NULL);

    for (guint i = 0; i < vmids->len; i++) {
        uint32_t vmid = g_array_index(vmids, uint32_t, i);
        const ReplicationJob *job = sync_job_find_active(jobs, vmid);
        g_autofree char *id = job != NULL ? g_strdup(job->id) : g_strdup_printf("%u-0", vmid);

        if (!sync_session_exists(vmid)) {
            start_session(id);
        }
    }
    if (g_strcmp0(level, SYNC_SUPPORT_LEVEL) != 0) {
        cfs_status_set(cfs, SYNC_SUPPORT_KEY, SYNC_SUPPORT_LEVEL, NULL);
    }
}
