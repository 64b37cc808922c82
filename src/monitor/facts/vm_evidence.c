#include "monitor/facts/vm_evidence.h"
#include "backup/ages.h"
#include "backup/jobs.h"
#include "backup/restic/site.h"
#include "backup/vm_config.h"
#include "backup/weakness.h"
#include "base/hold_id.h"
#include "base/property_string.h"
#include "guest/config/down.h"
#include "guest/config/file.h"
#include "guest/config/history.h"
#include "ha/core/model/readiness.h"
#include "storage/restic/state.h"
#include "view/samples.h"

/* What all VMs share is read once. */
typedef struct {
    Survey *survey;
    bool has_records;      /* the next two could be read, with quorum */
    GHashTable *runs;      /* VMID -> CfsRun */
    JsonObject *downs;     /* guest_down_list() */
    JsonObject *confirmed; /* node -> when its LRM last reported; 0: it is stale */
    JsonObject *verified;  /* restic storage -> series -> when it was last verified */
    guint next_job;        /* of survey_jobs() */
} Reader;

static int64_t
created_s(const GuestFile *file)
{
    return file != nullptr ? guest_created_s(guest_config_main(file->config)) : 0;
}

/* ------------------------------------------------------------------ it runs */

/* The LRM watches its node's QEMU processes, and removes the run record of one that exits. */
static int64_t
confirmed_s(const Reader *reader, const char *node)
{
    const MonitorCluster *cluster = reader->survey->cluster;

    if (!json_object_has_member(reader->confirmed, node)) {
        int64_t age_ms = monitor_report_age_ms(cluster, node, HA_READY_LRM_KEY);

        json_object_set_int_member(
            reader->confirmed, node,
            age_ms < 0 || age_ms > HA_READY_STALE_MS ? 0 : cluster->now_s - age_ms / 1000);
    }
    return q_json_int(reader->confirmed, node, 0);
}

/* For a VM outside HA that does not run on an online node. @run: (nullable) */
static void
read_down(const Reader *reader, const CfsRun *run, VmEvidence *vm)
{
    g_autofree char *id = g_strdup_printf("%u", vm->vmid);
    JsonObject *record = q_json_object(reader->downs, id);

    if (run == nullptr && record == nullptr) {
        return;
    }
    g_autoptr(GuestFile) file = guest_file_read(reader->survey->cfs, vm->node, vm->vmid, nullptr);
    if (run == nullptr && created_s(file) > q_json_int(record, "time", G_MAXINT64)) {
        return; /* the record is of an earlier VM with this ID */
    }
    vm->status = VM_STATUS_DOWN;
    vm->down_node = g_intern_string(run ? run->node : q_json_string(record, "node", vm->node));
    vm->down_cause = g_intern_string(run ? GUEST_DOWN_WITH_NODE
                                         : q_json_string(record, "cause", GUEST_DOWN_WITH_NODE));
}

/* Without quorum, a VM may run on the other side, whatever the records of this side hold. */
static void
read_status(const Reader *reader, const ViewSample *sample, VmEvidence *vm)
{
    const MonitorCluster *cluster = reader->survey->cluster;
    const CfsRun *run = g_hash_table_lookup(reader->runs, GUINT_TO_POINTER(vm->vmid));

    run = run != nullptr && !q_is_hold_id(run->start_id) ? run : nullptr;
    vm->is_node_offline = !monitor_is_online(cluster, vm->node);
    if (run != nullptr && !run->dead && monitor_is_online(cluster, run->node)) {
        vm->status = VM_STATUS_RUNNING;
        vm->is_paused = sample->halt != nullptr;
        vm->status_s = confirmed_s(reader, run->node);
    } else if (reader->has_records) {
        vm->status = VM_STATUS_STOPPED;
        vm->status_s = cluster->now_s;
        if (q_is_word_of("started fence recovery recovery-held", vm->ha_state ?: "-")) {
            vm->status = VM_STATUS_DOWN;
        } else if (!sample->template && vm->ha_state == nullptr) {
            read_down(reader, run, vm);
        }
    }
}

/* ------------------------------------------------------------------ where it would restart */

static void
read_restart(const Reader *reader, VmEvidence *vm)
{
    g_autofree char *sid = g_strdup_printf("vm:%u", vm->vmid);
    JsonObject *recoveries = vm->ha_state != nullptr && vm->status == VM_STATUS_RUNNING
                                 ? survey_recoveries(reader->survey)
                                 : nullptr;
    JsonObject *recovery = recoveries != nullptr ? q_json_object(recoveries, sid) : nullptr;

    if (recovery != nullptr) {
        vm->restart_node = q_json_string(recovery, "node", nullptr);
        vm->is_loss_known = json_object_has_member(recovery, "loss");
        vm->loss_s = q_json_int(recovery, "loss", 0);
    }
}

/* Both the VMs and the jobs are sorted by VMID. */
static void
read_replicas(Reader *reader, VmEvidence *vm)
{
    const GPtrArray *jobs = survey_jobs(reader->survey);
    GArray *replicas = g_array_new(FALSE, FALSE, sizeof(ReplicaEvidence));

    for (; jobs != nullptr && reader->next_job < jobs->len; reader->next_job++) {
        const MonitorJob *job = jobs->pdata[reader->next_job];
        ReplicaEvidence replica = {
            job->id,
            job->target,
            job->replica_s,
            job->verified_s,
            .is_usable =
                job->source != nullptr && job->problem == nullptr && job->damage == nullptr,
            .has_verify_schedule = job->has_verify_schedule,
        };

        if (job->vmid > vm->vmid) {
            break;
        }
        if (job->vmid == vm->vmid && job->enabled) {
            g_array_append_val(replicas, replica);
        }
    }
    vm->replica_count = replicas->len;
    vm->replicas = (const ReplicaEvidence *)(void *)g_array_free(replicas, FALSE);
}

/* ------------------------------------------------------------------ its last backup */

/* Returns: (transfer full): series -> the last verification of a repository that has not failed */
static JsonObject *
read_verifications(CfsClient *cfs, const char *storage)
{
    g_autofree char *path = restic_state_path(storage);
    g_autofree char *text = cfs_read(cfs, path, nullptr, nullptr, nullptr);
    g_autoptr(JsonObject) state = text ? q_json_parse_object(text, -1, nullptr) : nullptr;
    g_autoptr(GList) names = state != nullptr ? json_object_get_members(state) : nullptr;
    JsonObject *times = json_object_new();

    for (const GList *item = names; item != nullptr; item = item->next) {
        ResticName name;

        if (restic_name_parse(item->data, &name)) {
            ResticVerification last = restic_state_verification(state, item->data);

            json_object_set_int_member(
                times, name.series,
                MAX(q_json_int(times, name.series, 0), last.failed ? 0 : last.time_s));
        }
    }
    return times;
}

static int64_t
verified_s(const Reader *reader, const VmEvidence *vm)
{
    CfsClient *cfs = reader->survey->cfs;
    g_autoptr(GuestFile) file = guest_file_read(cfs, vm->node, vm->vmid, nullptr);
    const char *cluster = cfs_client_cluster(cfs);
    ResticName name =
        restic_name_first(*cluster != '\0' ? cluster : vm->node, vm->vmid, created_s(file));

    if (!json_object_has_member(reader->verified, vm->backup.storage)) {
        json_object_set_object_member(reader->verified, vm->backup.storage,
                                      read_verifications(cfs, vm->backup.storage));
    }
    return q_json_int(q_json_object(reader->verified, vm->backup.storage), name.series, 0);
}

static void
read_backup(const Reader *reader, VmEvidence *vm)
{
    const GPtrArray *backups = survey_backups(reader->survey, nullptr);
    const BackupAge *age = backups != nullptr ? backup_ages_find(backups, vm->vmid) : nullptr;

    vm->backup.is_exempt = backups != nullptr && age == nullptr;
    if (age == nullptr || age->last_s == 0) {
        return;
    }
    if (age->options != nullptr) {
        vm->backup.job_storage = g_hash_table_lookup(age->options, "storage");
        vm->backup.job_directory = g_hash_table_lookup(age->options, "dumpdir");
    }
    vm->backup.time_s = age->last_s;
    vm->backup.seen_s = age->place != nullptr ? q_json_int(age->place, BACKUP_PLACE_SEEN, 0) : 0;
    /* An earlier backup that stands in for a missing one may be on any storage. */
    vm->backup.storage = age->last_s == age->made_s ? age->storage : nullptr;
    const QSection *storage =
        vm->backup.storage != nullptr
            ? storage_config_find(survey_storages(reader->survey), vm->backup.storage, nullptr)
            : nullptr;
    vm->backup.can_verify = storage != nullptr && restic_is_storage(storage);
    vm->backup.verified_s = vm->backup.can_verify ? verified_s(reader, vm) : 0;
}

static void
evidence_clear(gpointer vm)
{
    g_free((gpointer)((VmEvidence *)vm)->replicas);
}

GArray *
vm_evidence_read(Survey *survey)
{
    g_autoptr(GPtrArray) runs = cfs_runs(survey->cfs, 0, nullptr);
    g_autoptr(GHashTable) runs_by_vm = g_hash_table_new(nullptr, nullptr);
    g_autoptr(JsonObject) downs = guest_down_list(survey->cfs, nullptr);
    g_autoptr(JsonObject) confirmed = json_object_new(), verified = json_object_new();
    bool has_records = runs != nullptr && downs != nullptr && monitor_is_quorate(survey->cluster);
    Reader reader = { survey, has_records, runs_by_vm, downs, confirmed, verified };
    GArray *vms = g_array_new(FALSE, FALSE, sizeof(VmEvidence));

    g_array_set_clear_func(vms, evidence_clear);
    for (guint i = 0; runs != nullptr && i < runs->len; i++) {
        CfsRun *run = runs->pdata[i];

        g_hash_table_insert(runs_by_vm, GUINT_TO_POINTER(run->vmid), run);
    }
    for (guint i = 0; i < survey->vms->len; i++) {
        const ViewSample *sample = survey->vms->pdata[i];
        VmEvidence vm = { sample->vmid, sample->name, sample->node, sample->ha_state };

        read_status(&reader, sample, &vm);
        read_restart(&reader, &vm);
        read_replicas(&reader, &vm);
        read_backup(&reader, &vm);
        g_array_append_val(vms, vm);
    }
    return vms;
}
