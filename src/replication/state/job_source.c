#include "replication/state/job_source.h"
#include <string.h>
#include "base/numbers.h"
#include "cfs/client/queries.h"
#include "guest/config/file.h"
#include "guest/config/import_hold.h"
#include "replication/state/files.h"
#include "sys/log.h"

/* The job that copied to this node copies back to where the guest was. */
static char *
turn_round(const char *text, gpointer data, GError **error)
{
    const JobSource *local = data;
    g_autoptr(QSectionConfig) config = q_section_config_parse(text);
    GPtrArray *sections = q_section_config_sections(config);

    for (guint i = 0; i < sections->len; i++) {
        QSection *section = sections->pdata[i];
        const char *source = q_section_get(section, "source", NULL);
        uint32_t vmid = 0;
        g_autofree char *id = replication_id_parse(q_section_id(section), &vmid, NULL);

        if (id == NULL || !q_ids_contain(local->here, vmid)
            || g_strcmp0(source, local->node) == 0) {
            continue;
        }
        if (source != NULL && strcmp(q_section_get(section, "target", ""), local->node) == 0) {
            q_section_set(section, "target", source);
        }
        q_section_set(section, "source", local->node);
    }
    return q_section_config_text(config);
}

static bool
has_arrived(const ReplicationJob *job, const JobSource *local)
{
    return q_ids_contain(local->here, job->vmid) && g_strcmp0(job->source, local->node) != 0;
}

/* A7: the last run from an earlier stay of the VM on this node says nothing about its replica. */
static void
request_runs(GPtrArray *jobs, const JobSource *local)
{
    for (guint i = 0; i < jobs->len; i++) {
        const ReplicationJob *job = jobs->pdata[i];
        g_auto(ReplicationState) state = { 0 };
        g_autoptr(GError) error = NULL;

        if (has_arrived(job, local)) {
            replication_read_state(job->id, &state);
        }
        if (state.last_try_s != 0 && !replication_is_running(&state)
            && !replication_request_now(job->id, &error)) {
            q_warn("job %s: cannot request a run, so it follows its schedule: %s", job->id,
                   error->message);
        }
    }
}

bool
job_source_is_outdated(GPtrArray *jobs, const JobSource *local)
{
    for (guint i = 0; i < jobs->len; i++) {
        const ReplicationJob *job = jobs->pdata[i];
        if (has_arrived(job, local)) {
            q_notice("job %s: VM %u is now on this node, which becomes the source", job->id,
                     job->vmid);
            return true;
        }
    }
    return false;
}

bool
job_source_take_jobs(CfsClient *cfs, GPtrArray *jobs, const JobSource *local, GError **error)
{
    request_runs(jobs, local); /* first, so that an interruption repeats it */
    return cfs_modify(cfs, REPLICATION_CFG, turn_round, (gpointer)local, error);
}

bool
replication_turn_jobs(CfsClient *cfs, uint32_t vmid, GError **error)
{
    g_autoptr(GArray) here = g_array_new(FALSE, FALSE, sizeof(uint32_t));
    g_autoptr(GPtrArray) jobs = replication_read_jobs(cfs, error);
    JobSource local = { cfs_client_node(cfs), g_array_append_val(here, vmid) };

    return jobs != NULL
           && (!job_source_is_outdated(jobs, &local)
               || job_source_take_jobs(cfs, jobs, &local, error));
}

bool
replication_turn_jobs_if_here(CfsClient *cfs, uint32_t vmid, GError **error)
{
    g_autofree char *node = guest_find_node(cfs, vmid, NULL);

    return g_strcmp0(node, cfs_client_node(cfs)) != 0 || !guest_import_check(cfs, NULL)
           || replication_turn_jobs(cfs, vmid, error);
}

bool
replication_claim_job(CfsClient *cfs, ReplicationJob *job, GError **error)
{
    if (g_strcmp0(job->source, cfs_client_node(cfs)) != 0) {
        g_autoptr(GPtrArray) jobs = replication_turn_jobs_if_here(cfs, job->vmid, error)
                                        ? replication_read_jobs(cfs, error)
                                        : NULL;
        if (jobs == NULL) {
            return false;
        }
        const ReplicationJob *turned = replication_jobs_find(jobs, job->id);
        if (turned != NULL) {
            g_free(job->source);
            g_free(job->target);
            job->source = g_strdup(turned->source);
            job->target = g_strdup(turned->target);
        }
    }
    return replication_check_here(cfs, job, error);
}
