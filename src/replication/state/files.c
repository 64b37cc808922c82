#include "replication/state/files.h"
#include <stdio.h>
#include <string.h>
#include <unistd.h>
#include "cfs/client/queries.h"
#include "guest/config/file.h"
#include "guest/qemu/changes.h"
#include "replication/core/mode.h"
#include "sys/clock.h"
#include "sys/paths.h"
#include "sys/process.h"
#include "sys/record.h"
#include "sys/system_disk.h"

#define STATE_DIR Q_STATE_DIR "/replication"

enum { LOCK_MS = 5000 };

GPtrArray *
replication_read_checked(CfsClient *cfs, GPtrArray *warnings, GError **error)
{
    g_autofree char *text = cfs_read_or_empty(cfs, REPLICATION_CFG, NULL, error);

    if (text == NULL) {
        return NULL;
    }
    g_autoptr(QSectionConfig) config = q_section_config_parse(text);
    return replication_jobs(config, warnings);
}

GPtrArray *
replication_read_jobs(CfsClient *cfs, GError **error)
{
    return replication_read_checked(cfs, NULL, error);
}

static bool
has_job(GPtrArray *jobs, uint32_t vmid)
{
    for (guint i = 0; i < jobs->len; i++) {
        if (((ReplicationJob *)jobs->pdata[i])->vmid == vmid) {
            return true;
        }
    }
    return false;
}

bool
replication_has_jobs(CfsClient *cfs, uint32_t vmid)
{
    g_autoptr(GPtrArray) jobs = replication_read_jobs(cfs, NULL);

    return jobs != NULL && has_job(jobs, vmid);
}

bool
replication_check_here(CfsClient *cfs, const ReplicationJob *job, GError **error)
{
    g_autoptr(GError) unknown = NULL;
    g_autofree char *node = guest_find_node(cfs, job->vmid, &unknown);

    if (unknown != NULL) {
        g_propagate_error(error, g_steal_pointer(&unknown));
        return false;
    }
    if (g_strcmp0(node, cfs_client_node(cfs)) != 0) {
        return q_set_error(error, Q_ERROR_CONFLICT, "guest '%u' is not on local node%s%s",
                           job->vmid, node != NULL ? ", but on " : "", node != NULL ? node : "");
    }
    return strcmp(job->target, node) != 0
           || q_set_error(error, Q_ERROR_CONFLICT, "unable to sync to local node");
}

char *
replication_sign_path(const char *image)
{
    g_autofree char *folder = g_path_get_dirname(image);

    return g_build_filename(folder, ".quorate-source", NULL);
}

char *
replication_log_path(const char *job)
{
    return g_build_filename(REPLICATION_LOG_DIR, job, NULL);
}

void
replication_log_append(const char *job, const char *line)
{
    g_autoptr(GDateTime) now = g_date_time_new_now_local();
    g_autofree char *time = g_date_time_format(now, "%Y-%m-%d %H:%M:%S");
    g_autofree char *path = replication_log_path(job);
    FILE *log = q_system_disk_check(path, NULL) ? fopen(path, "ae") : NULL;

    if (log != NULL) {
        fprintf(log, "%s %s: %s\n", time, job, line);
        fclose(log);
    }
}

static char *
state_path(const char *job, const char *suffix)
{
    g_autofree char *path = g_strconcat(STATE_DIR "/", job, suffix, NULL);

    return q_system_disk_record_path(path); /* an outdated state only costs a comparison */
}

void
replication_read_state(const char *job, ReplicationState *state)
{
    g_autofree char *path = state_path(job, ".json");
    g_autofree char *text = NULL;

    q_record_read_text(Q_RECORD_JOB_STATE, path, &text, NULL); /* without it, the job is due */
    replication_state_read(text, state);
    replication_state_check_clock(state, q_clock_wall_s());
}

bool
replication_change_state(const char *job, ReplicationChange change, gpointer data, GError **error)
{
    q_file_make_dir(STATE_DIR, 0700, NULL); /* waits for a slow disk; the lock reports a failure */
    g_autofree char *path = state_path(job, ".json");
    g_autofree char *lock_path = state_path(job, ".lock");
    g_auto(ReplicationState) state = { 0 };

    g_autoptr(QFileLock) lock = q_file_lock(lock_path, LOCK_MS, error);
    if (lock == NULL) {
        return false;
    }
    replication_read_state(job, &state);
    change(&state, data);
    g_autofree char *text = replication_state_text(&state);
    return q_record_write_text(Q_RECORD_JOB_STATE, path, text, error);
}

void
replication_forget_state(const char *job)
{
    g_autofree char *path = state_path(job, ".json");
    g_autofree char *lock = state_path(job, ".lock");
    g_autofree char *log = replication_log_path(job);

    if (q_system_disk_check(path, NULL) && q_record_remove(Q_RECORD_JOB_STATE, path, NULL)) {
        unlink(lock);
    }
    if (q_system_disk_check(log, NULL)) {
        unlink(log);
    }
}

void
replication_forget_ended(const char *job)
{
    g_auto(ReplicationState) state = { 0 };

    replication_read_state(job, &state);
    if (!replication_is_running(&state)) {
        replication_forget_state(job);
    }
}

static void
forget_changes(GPtrArray *jobs)
{
    g_autoptr(GArray) vmids = guest_changes_guests();

    for (guint i = 0; i < vmids->len; i++) {
        if (!has_job(jobs, g_array_index(vmids, uint32_t, i))) {
            guest_changes_forget(g_array_index(vmids, uint32_t, i), NULL, NULL);
        }
    }
}

void
replication_forget_gone(GPtrArray *jobs)
{
    g_autoptr(GDir) dir = g_dir_open(STATE_DIR, 0, NULL);

    forget_changes(jobs);
    for (const char *name; dir != NULL && (name = g_dir_read_name(dir)) != NULL;) {
        g_autofree char *job = g_strdup(name);

        if (name[0] == '.' || !g_str_has_suffix(name, ".json")) {
            continue;
        }
        job[strlen(job) - strlen(".json")] = '\0';
        if (!replication_id_is_migration(job) && replication_jobs_find(jobs, job) == NULL) {
            replication_forget_ended(job);
        }
    }
}

static void
forget_last_try(ReplicationState *state, gpointer data)
{
    state->last_try_s = 0;
}

bool
replication_request_now(const char *job, GError **error)
{
    return replication_change_state(job, forget_last_try, NULL, error);
}

static void
note_death(ReplicationState *state, gpointer data)
{
    if (replication_has_died(state)) { /* or the next one has begun */
        replication_state_interrupt(state);
    }
}

bool
replication_note_death(const char *job, GError **error)
{
    return replication_change_state(job, note_death, NULL, error);
}

bool
replication_has_died(const ReplicationState *state)
{
    return state->pid > 0 && !replication_is_running(state);
}

bool
replication_is_running(const ReplicationState *state)
{
    return state->pid > 0 && q_process_alive(state->pid, state->pid_ticks);
}
