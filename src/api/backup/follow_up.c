#include "api/backup/follow_up.h"
#include <string.h>
#include "api/storage/site.h"
#include "backup/cancel.h"
#include "backup/core/job_state.h"
#include "backup/options.h"
#include "guest/config/file.h"
#include "ops/site/child.h"
#include "sys/wait.h"

/* Returns: (nullable): the first of the options that is set */
static const char *
first_option(GHashTable *options)
{
    return backup_option_bool(options, "verify")       ? "verify"
           : backup_option(options, "sync-to") != NULL ? "sync-to"
           : backup_option_bool(options, "rehearse")   ? "rehearse"
                                                       : NULL;
}

bool
api_follow_up_check_privileges(ApiCall *call, GHashTable *given, const char *storage,
                               GError **error)
{
    const char *target = backup_option(given, "sync-to");

    return (storage == NULL || (target == NULL && !backup_option_bool(given, "verify"))
            || api_require(call, "Datastore.Allocate", error, "/storage/%s", storage))
           && (target == NULL
               || api_require(call, "Datastore.Allocate", error, "/storage/%s", target))
           && (!backup_option_bool(given, "rehearse")
               || api_require(call, "VM.Allocate,VM.PowerMgmt", error, "/vms"));
}

bool
api_follow_up_check(ApiCall *call, GHashTable *given, const char *storage, GError **error)
{
    const char *name = first_option(given), *target = backup_option(given, "sync-to");

    if (name == NULL) {
        return true;
    }
    if (storage == NULL) {
        return api_blame(error, name, "it needs a storage of the type restic");
    }
    if (g_strcmp0(target, storage) == 0) {
        return api_blame(error, "sync-to", "a storage cannot be copied to itself");
    }
    return api_site_check_restic(call, name, storage, false, error)
           && (target == NULL || api_site_check_restic(call, "sync-to", target, true, error));
}

typedef struct {
    ApiCall *call;
    BackupLog *log;
    GString *failures;
    BackupResult *result;
} FollowUp;

static void
relay_line(const char *line, gpointer log)
{
    if (g_str_has_prefix(line, "WARN: ")) {
        backup_warn(log, "%s", line + strlen("WARN: "));
    } else {
        backup_info(log, "%s", line);
    }
}

/* The VM is free again, so it does not matter if HA needs it. */
static bool
is_cancelled(void)
{
    return backup_cancellation() > BACKUP_CANCELLED_VM;
}

/* @path: below the node */
static void
run_task(FollowUp *follow_up, const char *step, const char *what, const char *path,
         JsonObject *parameters)
{
    ApiCall *call = follow_up->call;
    g_autofree char *full = g_strdup_printf("/nodes/%s/%s", call->node, path);
    g_auto(ChildTask) child = { api_ops(call), call->node, relay_line, follow_up->log };
    QWait wait = q_wait_begin(Q_WAIT_FOREVER, CHILD_TASK_POLL_MS);

    if (is_cancelled()) {
        (void)backup_check_cancelled(&child.error);
    } else {
        backup_info(follow_up->log, "starting the %s", what);
        child_task_start(&child, api_site_post, full, parameters);
        while (!child_task_poll(&child) && q_wait_pause(&wait, NULL)) {
            if (is_cancelled()) {
                child_task_stop(&child);
            }
        }
    }
    if (child.error != NULL) {
        if (follow_up->failures->len == 0) {
            follow_up->result->failed_step = step;
        }
        g_string_append_printf(follow_up->failures, "%sits %s failed: %s",
                               follow_up->failures->len > 0 ? "; " : "", what,
                               child.error->message);
    }
}

static bool
is_template(ApiCall *call, uint32_t vmid)
{
    g_autoptr(GuestFile) file = guest_file_read(api_cfs(call, NULL), NULL, vmid, NULL);

    return file != NULL && guest_get_bool(guest_config_main(file->config), "template", false);
}

/* One step's failure does not prevent the next: a copy is needed all the more. */
bool
api_follow_up_run(gpointer call, const BackupRequest *request, BackupResult *result, GError **error)
{
    const char *storage = backup_option(request->options, "storage");
    const char *target = backup_option(request->options, "sync-to");
    g_autoptr(GString) failures = g_string_new(NULL);
    FollowUp follow_up = { call, request->log, failures, result };

    if (storage == NULL && first_option(request->options) != NULL) {
        return q_set_error(error, Q_ERROR_INVALID,
                           "the option '%s' needs a storage of the type restic",
                           first_option(request->options));
    }
    if (backup_option_bool(request->options, "verify")) {
        g_autofree char *path = g_strdup_printf("storage/%s/verify", storage);
        g_autoptr(JsonObject) parameters = q_json_with_int("vmid", result->vmid);

        run_task(&follow_up, BACKUP_STEP_VERIFICATION, "verification", path, parameters);
    }
    if (target != NULL) {
        g_autofree char *path = g_strdup_printf("storage/%s/sync", storage);
        g_autoptr(JsonObject) parameters = q_json_with_int("vmid", result->vmid);

        json_object_set_string_member(parameters, "target", target);
        run_task(&follow_up, BACKUP_STEP_COPY, "sync", path, parameters);
    }
    if (backup_option_bool(request->options, "rehearse") && !is_template(call, result->vmid)) {
        g_autoptr(JsonObject) parameters = q_json_with_int("vmid", result->vmid);

        json_object_set_string_member(parameters, "archive", result->path);
        json_object_set_int_member(parameters, "rehearse", 1);
        run_task(&follow_up, BACKUP_STEP_REHEARSAL, "rehearsal", "qemu", parameters);
    }
    return failures->len == 0 || q_set_error(error, Q_ERROR_IO, "%s", failures->str);
}
