#include "stats/recorder.h"
#include "guest/config/file.h"
#include "guest/config/history.h"
#include "stats/archive.h"
#include "sys/clock.h"
#include "sys/log.h"

typedef struct {
    JsonObject *pruned; /* (nullable): the VMs at the last check */
    int64_t pruned_s;   /* when that began */
    int64_t written_ms;
} StatsRecorder;

/* Returns: (transfer full): by ID; NULL unless this node's list is current */
static JsonObject *
read_vms(CfsClient *cfs)
{
    g_autofree char *text =
        cfs_quorate(cfs, NULL) ? cfs_read(cfs, ".vmlist", NULL, NULL, NULL) : NULL;
    g_autoptr(JsonObject) list = text != NULL ? q_json_parse_object(text, -1, NULL) : NULL;
    JsonObject *ids = list != NULL ? q_json_object(list, "ids") : NULL;

    return ids != NULL ? json_object_ref(ids) : list != NULL ? json_object_new() : NULL;
}

/* Whether the VM of the last check was destroyed, and @vm is a new one with its ID. */
static bool
is_replaced(const StatsRecorder *recorder, CfsClient *cfs, const char *vmid, JsonObject *vm)
{
    JsonObject *before = q_json_object(recorder->pruned, vmid);

    if (q_json_int(before, "version", 0) == q_json_int(vm, "version", 0)) {
        return false;
    }
    g_autoptr(GuestFile) file = guest_file_read(cfs, q_json_string(vm, "node", ""),
                                                (uint32_t)g_ascii_strtoull(vmid, NULL, 10), NULL);
    int64_t created_s = file != NULL ? guest_created_s(guest_config_main(file->config)) : 0;
    return created_s >= recorder->pruned_s && created_s <= q_clock_wall_s() + STATS_ARCHIVE_STEP_S;
}

static void
prune(StatsRecorder *recorder, CfsClient *cfs, JsonObject *vms)
{
    g_autoptr(GList) before =
        recorder->pruned != NULL ? json_object_get_members(recorder->pruned) : NULL;
    g_autoptr(GError) error = NULL;
    g_autoptr(JsonObject) kept = json_object_new();
    bool is_due = recorder->pruned == NULL;

    for (const GList *name = before; name != NULL; name = name->next) {
        JsonObject *vm = q_json_object(vms, name->data);

        if (vm != NULL && !is_replaced(recorder, cfs, name->data, vm)) {
            json_object_set_null_member(kept, name->data);
        } else {
            is_due = true;
        }
    }
    if (is_due && !stats_archive_prune(before != NULL ? kept : vms, &error)) {
        q_warn("statistics of destroyed VMs are kept: %s", error->message);
    }
    g_clear_pointer(&recorder->pruned, json_object_unref);
    recorder->pruned = json_object_ref(vms);
}

/* The id is that of the database: `pvecm create` keeps it, and a join or a leave changes it. */
static void
bind_to_cluster(CfsClient *cfs)
{
    g_autoptr(JsonObject) quorum = cfs_client_call(cfs, "quorum", NULL, CFS_TIMEOUT_MS, NULL);
    JsonObject *witness = quorum != NULL ? q_json_object(quorum, "witness") : NULL;
    const char *id = witness != NULL ? q_json_string(witness, "cluster", "") : "";
    g_autoptr(GError) error = NULL;

    if (*id != '\0' && q_json_bool(quorum, "quorate", false)
        && !stats_archive_bind(id, cfs_client_node(cfs), &error)) {
        q_warn("cannot check the statistics for those of an earlier cluster, will retry: %s",
               error->message);
    }
}

static bool
note(StatsRecorder *recorder, CfsClient *cfs, GError **error)
{
    int64_t began_s = q_clock_wall_s();
    g_autofree char *text = cfs != NULL ? cfs_read(cfs, ".rrd", NULL, NULL, error) : NULL;
    g_autoptr(JsonObject) vms = cfs != NULL ? read_vms(cfs) : NULL;

    if (vms != NULL) {
        bind_to_cluster(cfs);
        prune(recorder, cfs, vms);
        recorder->pruned_s = began_s;
    } else {
        g_clear_pointer(&recorder->pruned, json_object_unref);
    }
    if (cfs == NULL) {
        return q_set_error(error, Q_ERROR_UNREACHABLE, "quorate-cfsd is not connected");
    }
    return text != NULL && stats_archive_note(text, vms, q_clock_wall_s(), error);
}

static bool
record(JobRun *run, GError **error)
{
    StatsRecorder *recorder = run->data;
    bool is_noted = note(recorder, run->cfs, error);
    int64_t now_ms = q_clock_mono_ms();
    g_autoptr(GError) unwritten = NULL;

    if (recorder->written_ms == 0) {
        recorder->written_ms = now_ms - (STATS_ARCHIVE_STEP_S * 1000L); /* the daemon's start */
    }
    if (run->is_last || now_ms - recorder->written_ms >= STATS_ARCHIVE_WRITE_S * 1000L) {
        recorder->written_ms = now_ms;
        if (!stats_archive_write(&unwritten)) {
            q_warn("%s", unwritten->message);
        }
    }
    return is_noted;
}

const JobRow stats_recorder_job = {
    .name = "statistics",
    .action = "record the statistics",
    .run = record,
    .needs = JOB_NEEDS_NOTHING,
    .interval_ms = STATS_ARCHIVE_STEP_S * 1000L,
    .deadline_ms = 10 * 60 * 1000,
    .data_bytes = sizeof(StatsRecorder),
    .runs_at_exit = true,
};
