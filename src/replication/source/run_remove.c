#include <string.h>
#include "replication/replica/points.h"
#include "replication/source/run_priv.h"
#include "replication/state/volumes.h"

/* The run of a job that is being removed. */

static char *
without_job(const char *text, gpointer id, GError **error)
{
    g_autoptr(QSectionConfig) config = q_section_config_parse(text);

    q_section_config_remove(config, id);
    return q_section_config_text(config);
}

/* @how: "full": the copy goes too; "local": it stays, as volumes like others. */
static bool
end_on_target(Run *run, const char *how, GError **error)
{
    g_autofree char *path = g_strdup_printf("/replication/%s", run->job->id);
    g_autoptr(JsonObject) request = json_object_new();
    g_autoptr(GError) cause = NULL;
    GIOStream *stream =
        run->run->open(run->job->target, run->run->network, path, run->run->data, &cause);

    if (stream == NULL) {
        if (cause->code == Q_ERROR_INTERNAL) {
            return true; /* the node is none of this cluster any more */
        }
        g_propagate_error(error, g_steal_pointer(&cause));
        return false;
    }
    run->stream = replication_stream_of(stream);
    json_object_set_string_member(request, "remove", how);
    run_describe_source(run, request);
    if (!replication_send_json(run->stream, REPLICATION_BEGIN, request, error)) {
        return false;
    }
    run->begun = replication_answer_json(run->stream, error);
    if (run->begun != NULL && q_json_bool(run->begun, "kept", false)) {
        run_sayf(run, "WARN: the copy on node '%s' is kept: see 'pvesr copies %u'",
                 run->job->target, run->job->vmid);
    }
    return run->begun != NULL;
}

bool
run_remove_job(Run *run, GError **error)
{
    g_autofree char *id = g_strdup(run->job->id);
    g_autoptr(StorageSet) set = storage_set_read(run->run->cfs, NULL);

    run_sayf(run, "removing the job%s",
             strcmp(run->job->remove_job, "full") == 0 ? " and its replica"
                                                       : "; its replica is kept");
    replication_capture_forget(run->job->vmid, set, guest_config_main(run->file->config), id);
    g_autoptr(GPtrArray) volumes =
        set != NULL ? replication_volumes(set, run->file->config, run->job->vmid, true, NULL)
                    : NULL;
    points_forget(set, volumes, id);
    if (!end_on_target(run, run->job->remove_job, error)
        || !cfs_modify(run->run->cfs, REPLICATION_CFG, without_job, id, error)) {
        return false;
    }
    replication_forget_state(id);
    return true;
}
