#include "stats/recorder.h"
#include "cfs/client/client.h"
#include "guest/config/file.h"
#include "guest/config/history.h"
#include "stats/archive.h"
#include "sys/clock.h"
#include "sys/log.h"

struct StatsRecorder {
    char *program;
    GThread *thread;
    GMutex lock;
    GCond changed;
    bool ending;
    JsonObject *pruned; /* (nullable): the VMs at the last check */
    int64_t pruned_s;   /* when that began */
};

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

static void
note(StatsRecorder *recorder, char **complaint)
{
    int64_t began_s = q_clock_wall_s();
    g_autoptr(GError) error = NULL;
    g_autoptr(CfsClient) cfs = cfs_client_connect(recorder->program, &error);
    g_autofree char *text = cfs != NULL ? cfs_read(cfs, ".rrd", NULL, NULL, &error) : NULL;
    g_autoptr(JsonObject) vms = cfs != NULL ? read_vms(cfs) : NULL;

    if (vms != NULL) {
        bind_to_cluster(cfs);
        prune(recorder, cfs, vms);
        recorder->pruned_s = began_s;
    } else {
        g_clear_pointer(&recorder->pruned, json_object_unref);
    }
    if (text == NULL || !stats_archive_note(text, vms, q_clock_wall_s(), &error)) {
        if (g_strcmp0(*complaint, error->message) != 0) {
            q_warn("statistics: a gap begins: %s", error->message);
        }
        g_free(*complaint);
        *complaint = g_strdup(error->message);
    } else {
        g_clear_pointer(complaint, g_free);
    }
}

static void
write_files(void)
{
    g_autoptr(GError) error = NULL;

    if (!stats_archive_write(&error)) {
        q_warn("%s", error->message);
    }
}

/* In a thread of its own: disks may be slow, samples are not to wait for them. */
static gpointer
record(gpointer data)
{
    StatsRecorder *recorder = data;
    g_autofree char *complaint = NULL;
    int64_t written_ms = q_clock_mono_ms();

    g_mutex_lock(&recorder->lock);
    while (!recorder->ending) {
        int64_t until_us = g_get_monotonic_time() + STATS_ARCHIVE_STEP_S * G_USEC_PER_SEC;
        while (!recorder->ending
               && g_cond_wait_until(&recorder->changed, &recorder->lock, until_us)) {
        }
        g_mutex_unlock(&recorder->lock);
        note(recorder, &complaint);
        if (q_clock_mono_ms() - written_ms >= STATS_ARCHIVE_WRITE_S * 1000) {
            write_files();
            written_ms = q_clock_mono_ms();
        }
        g_mutex_lock(&recorder->lock);
    }
    g_mutex_unlock(&recorder->lock);
    write_files();
    return NULL;
}

StatsRecorder *
stats_recorder_new(const char *program)
{
    StatsRecorder *recorder = g_new0(StatsRecorder, 1);

    recorder->program = g_strdup(program);
    g_mutex_init(&recorder->lock);
    g_cond_init(&recorder->changed);
    recorder->thread = g_thread_new("recorder", record, recorder);
    return recorder;
}

void
stats_recorder_free(StatsRecorder *recorder)
{
    if (recorder == NULL) {
        return;
    }
    g_mutex_lock(&recorder->lock);
    recorder->ending = true;
    g_cond_signal(&recorder->changed);
    g_mutex_unlock(&recorder->lock);
    g_thread_join(recorder->thread);
    g_mutex_clear(&recorder->lock);
    g_cond_clear(&recorder->changed);
    g_clear_pointer(&recorder->pruned, json_object_unref);
    g_free(recorder->program);
    g_free(recorder);
}
