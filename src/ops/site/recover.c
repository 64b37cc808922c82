#include "ops/site/recover.h"
#include <string.h>
#include "backup/core/progress.h"
#include "base/json_write.h"
#include "base/plural.h"
#include "guest/config/file.h"
#include "sys/clock.h"
#include "sys/wait.h"

enum { LOCK_POLL_MS = 1000, VMID_MAX = 999999999 };

typedef struct {
    const RecoveryVm *vm;
    ChildTask task;
} Restore;

typedef struct {
    Ops *ops;
    const SiteSurvey *survey;
    GPtrArray *restores;
    GPtrArray *failed; /* RecoveryVm */
} Run;

static void
restore_free(gpointer data)
{
    child_task_clear(&((Restore *)data)->task);
    g_free(data);
}

static void
run_clear(Run *run)
{
    g_ptr_array_unref(run->restores);
    g_ptr_array_unref(run->failed);
}
G_DEFINE_AUTO_CLEANUP_CLEAR_FUNC(Run, run_clear)

/* ------------------------------------------------------------------ the plan */

static void
log_vm(const SiteSurvey *survey, const RecoveryVm *vm)
{
    g_autofree char *time = restic_time_text(vm->backup->time_s);
    g_autofree char *age = backup_duration_text(MAX(q_clock_wall_s() - vm->backup->time_s, 0));
    const char *action = survey->options->rehearses        ? "rehearse"
                         : vm->action == RECOVERY_CONTINUE ? "continue"
                         : vm->starts                      ? "start"
                                                           : "restore without a start";

    ops_log(survey->ops, "plan: VM %u: %s on node '%s', from the backup of %s (%s old)", vm->vmid,
            action, vm->node, time, age);
}

static bool
check_plan(const SiteSurvey *survey, GError **error)
{
    const RecoveryPlan *plan = survey->plan;

    ops_log(survey->ops, "checked the backups of cluster '%s' on storage '%s'", survey->cluster,
            survey->options->storage);
    for (guint i = 0; i < plan->notes->len; i++) {
        ops_log(survey->ops, "%s", (char *)plan->notes->pdata[i]);
    }
    for (guint i = 0; i < plan->warnings->len; i++) {
        ops_warn(survey->ops, "%s", (char *)plan->warnings->pdata[i]);
    }
    for (guint i = 0; plan->problems->len > 1 && i < plan->problems->len; i++) {
        ops_log(survey->ops, "ERROR: %s", (char *)plan->problems->pdata[i]);
    }
    if (plan->problems->len > 0) {
        return q_set_error(error, Q_ERROR_CONFLICT, "nothing was changed%s: %s",
                           plan->problems->len > 1 ? "; the first problem" : "",
                           (char *)plan->problems->pdata[0]);
    }
    for (guint i = 0; i < plan->vms->len; i++) {
        log_vm(survey, plan->vms->pdata[i]);
    }
    return true;
}

/* ------------------------------------------------------------------ the tasks */

static void
relay_line(const char *line, gpointer data)
{
    const Restore *restore = data;

    if (g_str_has_prefix(line, "WARN: ")) {
        ops_warn(restore->task.ops, "VM %u: %s", restore->vm->vmid, line + strlen("WARN: "));
    } else {
        ops_log(restore->task.ops, "VM %u: %s", restore->vm->vmid, line);
    }
}

static void
report_failure(Run *run, const RecoveryVm *vm, const char *cause)
{
    if (!g_ptr_array_find(run->failed, vm, NULL)) {
        ops_log(run->ops, "ERROR: VM %u: %s", vm->vmid, cause);
        g_ptr_array_add(run->failed, (gpointer)vm);
    }
}

/* Returns: whether all tasks have ended */
static bool
poll_restores(Run *run)
{
    bool all = true;

    for (guint i = 0; i < run->restores->len; i++) {
        Restore *restore = run->restores->pdata[i];

        if (!child_task_poll(&restore->task)) {
            all = false;
        } else if (restore->task.error != NULL) {
            report_failure(run, restore->vm, restore->task.error->message);
        }
    }
    return all;
}

static void
wait_for_all(Run *run)
{
    QWait wait = q_wait_begin(Q_WAIT_FOREVER, CHILD_TASK_POLL_MS);

    while (!poll_restores(run) && q_wait_pause(&wait, NULL)) {
    }
}

/* B11: a rehearsal must not occupy an ID that a real recovery needs. The restore chooses another
 * one if this cluster has it. */
static uint32_t
temporary_id(const GArray *backups)
{
    uint32_t highest = 0;

    for (guint i = 0; i < backups->len; i++) {
        highest = MAX(highest, g_array_index(backups, SiteBackup, i).vmid);
    }
    return MIN(highest + 1, VMID_MAX);
}

static JsonObject *
restore_parameters(const SiteSurvey *survey, const RecoveryVm *vm)
{
    const SiteRecovery *options = survey->options;
    const StorageVolume *volume = vm->backup->data;
    JsonObject *parameters = q_json_with_string("archive", volume->volid);

    json_object_set_int_member(parameters, "vmid",
                               options->rehearses ? temporary_id(survey->backups) : vm->vmid);
    q_json_set_optional(parameters, "storage-map", options->storage_map);
    q_json_set_optional(parameters, "bridge-map", options->bridge_map);
    q_json_set_optional(parameters, "rehearse-bridge", options->rehearse_bridge);
    q_json_set_nonzero(parameters, "rehearse-timeout", options->rehearse_timeout_s);
    if (options->rehearses || vm->starts) {
        json_object_set_int_member(parameters, options->rehearses ? "rehearse" : "live-restore", 1);
    }
    return parameters;
}

/* The start of a VM whose live restore was interrupted repeats the copy. */
static const ChildTask *
start_task(Run *run, const RecoveryVm *vm)
{
    const SiteRecovery *options = run->survey->options;
    Restore *restore = g_new(Restore, 1);
    bool continues = vm->action == RECOVERY_CONTINUE;
    g_autoptr(JsonObject) parameters =
        continues ? json_object_new() : restore_parameters(run->survey, vm);
    g_autofree char *path =
        continues ? g_strdup_printf("/nodes/%s/qemu/%u/status/start", vm->node, vm->vmid)
                  : g_strdup_printf("/nodes/%s/qemu", vm->node);

    *restore = (Restore){ vm, { run->ops, vm->node, relay_line, restore } };
    g_ptr_array_add(run->restores, restore);
    if (options->rehearses || continues
        || site_survey_record(run->survey, vm, &restore->task.error)) {
        child_task_start(&restore->task, options->post, path, parameters);
    } else {
        restore->task.has_ended = true;
    }
    return &restore->task;
}

static bool
has_restore_task(Ops *ops, const RecoveryVm *vm)
{
    g_autofree char *path = g_strdup_printf("/nodes/%s/tasks", vm->node);
    g_autoptr(JsonObject) query = q_json_with_int("vmid", vm->vmid);

    json_object_set_string_member(query, "source", "active");
    json_object_set_string_member(query, "typefilter", "qmrestore");
    g_autoptr(JsonNode) response =
        ops->host->call_node(ops->data, vm->node, "GET", path, query, NULL);
    JsonArray *rows = q_json_rows(response);
    for (guint i = 0; rows != NULL && i < json_array_get_length(rows); i++) {
        if (!json_object_has_member(json_array_get_object_element(rows, i), "endtime")) {
            return true;
        }
    }
    return false;
}

static void
start_vm(Run *run, const RecoveryVm *vm, bool is_last)
{
    QWait wait = q_wait_begin(Q_WAIT_FOREVER, CHILD_TASK_POLL_MS);

    while (vm->action == RECOVERY_CONTINUE) { /* an earlier run's task may be about to start it */
        bool has_task = has_restore_task(run->ops, vm);

        if (site_vm_runs(run->ops, vm->node, vm->vmid)) {
            return;
        }
        if (!has_task || !q_wait_pause(&wait, NULL)) {
            break;
        }
    }
    const ChildTask *task = start_task(run, vm);
    do {
        poll_restores(run);
    } while (!task->has_ended && !site_vm_runs(run->ops, vm->node, vm->vmid)
             && q_wait_pause(&wait, NULL));
    if (task->error != NULL) {
        return;
    }
    ops_log(run->ops, "VM %u runs on node '%s'", vm->vmid, vm->node);
    if (vm->up_s > 0 && !is_last) {
        ops_log(run->ops, "waiting %d s (startup delay)", (int)vm->up_s);
        for (wait = q_wait_begin(vm->up_s * 1000, CHILD_TASK_POLL_MS); q_wait_pause(&wait, NULL);) {
            poll_restores(run);
        }
    }
}

/* The restore of an earlier run is not our task, so only its lock shows its end. The node retries
 * the copy for as long as the VM runs. */
static void
wait_for_earlier(Run *run, const RecoveryVm *vm)
{
    QWait wait = q_wait_begin(Q_WAIT_FOREVER, LOCK_POLL_MS);

    ops_log(run->ops, "VM %u: waiting for the end of its restore", vm->vmid);
    do {
        bool is_active =
            has_restore_task(run->ops, vm) || site_vm_runs(run->ops, vm->node, vm->vmid);
        g_autoptr(GError) error = NULL;
        g_autoptr(GuestFile) file = guest_file_read(run->ops->cfs, vm->node, vm->vmid, &error);

        if (file != NULL && !site_vm_is_unfinished(guest_config_main(file->config))) {
            return;
        }
        if (file == NULL || !is_active) {
            report_failure(run, vm, file == NULL ? error->message : "its restore was interrupted");
            return;
        }
    } while (q_wait_pause(&wait, NULL));
}

static void
recover_vms(Run *run)
{
    const GPtrArray *vms = run->survey->plan->vms;
    bool rehearses = run->survey->options->rehearses;

    for (guint i = 0; i < vms->len; i++) {
        const RecoveryVm *vm = vms->pdata[i];
        bool is_last = i + 1 == vms->len || !((const RecoveryVm *)vms->pdata[i + 1])->starts;

        if (vm->starts && !rehearses) {
            start_vm(run, vm, is_last);
        } else if (vm->action == RECOVERY_RESTORE) {
            wait_for_all(run); /* the running VMs need the bandwidth first */
            start_task(run, vm);
        }
    }
    wait_for_all(run);
    for (guint i = 0; i < vms->len; i++) {
        if (((const RecoveryVm *)vms->pdata[i])->action == RECOVERY_CONTINUE) {
            wait_for_earlier(run, vms->pdata[i]);
        }
    }
}

static bool
name_failures(const Run *run, GError **error)
{
    g_autoptr(GString) vmids = g_string_new(NULL);

    for (guint i = 0; i < run->failed->len; i++) {
        g_string_append_printf(vmids, "%s%u", i > 0 ? ", " : "",
                               ((const RecoveryVm *)run->failed->pdata[i])->vmid);
    }
    return q_set_error(error, Q_ERROR_IO, "the %s failed for VM %s",
                       run->survey->options->rehearses ? "rehearsal" : "recovery", vmids->str);
}

bool
site_recover(Ops *ops, const SiteRecovery *options, GError **error)
{
    g_auto(SiteSurvey) survey = { 0 };
    g_auto(Run)
        run = { ops, &survey, g_ptr_array_new_with_free_func(restore_free), g_ptr_array_new() };

    if (!site_survey_begin(&survey, ops, options, error) || !site_survey_plan(&survey, error)
        || !check_plan(&survey, error)) {
        return false;
    }
    guint count = survey.plan->vms->len;
    if (options->dry_run || count == 0) {
        ops_log(ops, options->dry_run ? "nothing was changed (dry run)" : "nothing is left to do");
        return true;
    }
    recover_vms(&run);
    if (run.failed->len > 0) {
        return name_failures(&run, error);
    }
    ops_log(ops,
            options->rehearses ? "the rehearsal passed for %u %s of cluster '%s'"
                               : "recovered %u %s of cluster '%s'; HA resources and backup jobs "
                                 "are not part of a VM's backup",
            count, q_plural(count, "VM", "VMs"), survey.cluster);
    return true;
}
