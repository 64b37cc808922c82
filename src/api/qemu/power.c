#include "api/ha/ha_priv.h"
#include "api/qemu/qemu_priv.h"
#include "guest/config/down.h"
#include "guest/config/record.h"
#include "guest/qemu/frozen.h"
#include "guest/qemu/poweroff.h"
#include "replication/replica/own_start.h"
#include "sys/clock.h"

/* Start, stop, shutdown, reboot, reset. A guest under HA is not touched here: its requested state
 * is set, and the manager does the rest. */

#define MANAGER_START_S 120
#define MANAGER_POLL_MS 200

typedef struct {
    char *node;
    uint32_t vmid;
    bool skiplock;
    int64_t timeout;
    bool force;
    bool keep_active;
    bool overrule;
    bool todisk;
    bool nocheck;
    bool automatic;
    char *statestorage;
} PowerArgs;

#define PARAM_TIMEOUT(text)                                                                        \
    API_PARAM(PowerArgs, timeout, API_INTEGER, .optional = true, API_MIN(0), API_MAX(86400),       \
              .doc = text)

/* ------------------------------------------------------------------ for the guests under HA */

static bool
is_managed(ApiCall *call, uint32_t vmid, bool *managed, GError **error)
{
    CfsClient *cfs = api_cfs(call, error);
    g_auto(GuestHa) ha = { 0 };

    if (cfs == NULL || !guest_ha_read(cfs, vmid, &ha, error)) {
        return false;
    }
    *managed = ha.managed;
    return true;
}

static bool
prepare_ha(ApiCall *call, const PowerArgs *args, const char *ha_task, GError **error)
{
    bool managed;

    if (!qemu_check_skiplock(call, args->skiplock, error)
        || !qemu_check_exists(call, args->vmid, error)
        || !is_managed(call, args->vmid, &managed, error)) {
        return false;
    }
    if (managed && ha_task != NULL) {
        api_set_task(call, ha_task, NULL);
    }
    return true;
}

#define HA_SHUTDOWN_S 60

/* A command in the master's queue says how long the guest may take; the master sets the requested
 * state with the same decision. */
static bool
request_stop(ApiCall *call, uint32_t vmid, int64_t timeout_s, GError **error)
{
    CfsClient *cfs = api_cfs(call, error);
    g_autofree char *sid = g_strdup_printf("vm:%u", vmid);
    g_autofree char *line = g_strdup_printf("stop %s %" G_GINT64_FORMAT, sid, timeout_s);

    return cfs != NULL && ha_takes_requests(cfs, sid, error) && ha_queue_command(cfs, line, error);
}

/* Unlike a stop it stays on record, and comes as soon as the manager acts again. */
static bool
request_start(ApiCall *call, uint32_t vmid, GError **error)
{
    CfsClient *cfs = api_cfs(call, error);
    g_autofree char *sid = g_strdup_printf("vm:%u", vmid);
    g_autoptr(GError) later = NULL;

    guest_poweroff_forget(vmid); /* this request is newer than a power-off */
    if (cfs == NULL || !guest_ha_request(cfs, vmid, "started", error)) {
        return false;
    }
    if (!ha_takes_requests(cfs, sid, &later)) {
        api_warn(call, "not started yet: %s", later->message);
    }
    return true;
}

/* Returns: true if the request went to HA (or failed: then @error is set). @timeout_s: of a stop;
 * -1: it is a start. */
static bool
request_ha(ApiCall *call, uint32_t vmid, int64_t timeout_s, bool *done, GError **error)
{
    bool managed = false;

    *done = false;
    if (!is_managed(call, vmid, &managed, error)) {
        return true;
    }
    if (!managed) {
        return false;
    }
    *done = timeout_s < 0 ? request_start(call, vmid, error)
                          : request_stop(call, vmid, timeout_s, error);
    if (*done) {
        api_log(call, "Requesting HA %s for VM %u", timeout_s < 0 ? "start" : "stop", vmid);
    }
    return true;
}

static JsonNode *
result(bool done)
{
    return done ? q_json_node_null() : NULL;
}

/* ------------------------------------------------------------------ start */

#define OF_MIGRATION "Not supported: use migrate to move a VM between nodes."

static const ApiParam start_params[] = {
    QEMU_PARAM_NODE(PowerArgs),
    QEMU_PARAM_VMID(PowerArgs),
    QEMU_PARAM_SKIPLOCK(PowerArgs),
    PARAM_TIMEOUT("Seconds that QEMU may take to start."),
    API_PARAM(PowerArgs, automatic, API_BOOLEAN, .optional = true, .def = "0",
              .doc = "No person has asked for this start, so replaced disks of a replicated VM are "
                     "refused instead of used with a warning."),
    API_REFUSED("force-cpu", API_STRING, "Not supported: set the VM's cpu option."),
    API_REFUSED("machine", API_STRING, "Not supported: set the VM's machine option."),
    API_REFUSED("migratedfrom", API_NODE, OF_MIGRATION),
    API_REFUSED("migration_network", API_STRING, OF_MIGRATION),
    API_REFUSED("migration_type", API_STRING, OF_MIGRATION),
    API_REFUSED("nets-host-mtu", API_STRING, OF_MIGRATION),
    API_REFUSED("stateuri", API_STRING, OF_MIGRATION),
    API_REFUSED("targetstorage", API_STRING, OF_MIGRATION),
    API_REFUSED("with-conntrack-state", API_BOOLEAN, OF_MIGRATION),
    { 0 },
};

static bool
start_prepare(ApiCall *call, const void *data, GError **error)
{
    const PowerArgs *args = data;

    if (!prepare_ha(call, args, "hastart", error)) {
        return false;
    }
    return true;
}

static bool
prepare_guest(ApiCall *call, const PowerArgs *args, GuestCall *guest, GError **error)
{
    bool ok = qemu_guest_call(call, args->vmid, guest, error);

    guest->skiplock = args->skiplock;
    guest->timeout_s = args->timeout;
    guest->requested = !args->automatic;
    return ok;
}

/* HA's own start is an automatic one, so the user's consent is recorded before the request. */
static bool
accept_replaced_disks(ApiCall *call, const PowerArgs *args, GError **error)
{
    g_autofree char *warning = NULL;
    bool managed = false;

    if (!is_managed(call, args->vmid, &managed, error)
        || (managed && !args->automatic
            && !own_disks_accept_replaced(api_cfs(call, NULL), args->vmid, &warning, error))) {
        return false;
    }
    if (warning != NULL) {
        api_warn(call, "%s", warning);
    }
    return true;
}

static JsonNode *
start_run(ApiCall *call, const void *data, GError **error)
{
    const PowerArgs *args = data;
    GuestCall guest;
    bool done;

    if (!accept_replaced_disks(call, args, error)) {
        return NULL;
    }
    if (request_ha(call, args->vmid, -1, &done, error)) {
        return result(done);
    }
    if (!prepare_guest(call, args, &guest, error)) {
        return nullptr;
    }
    g_autoptr(GError) failure = nullptr;
    done = guest_start(&guest, &failure);
    if (!done && args->automatic) {
        guest_down_note_start(guest.cfs, args->vmid, failure->message);
    }
    return result(done || q_propagate_error(error, &failure));
}

#define POWER_ROW(verb_path, text, rows, type, preparing, running)                                 \
    {                                                                                              \
        .verb = API_POST, .path = "/nodes/{node}/qemu/{vmid}/status/" verb_path, .doc = text,      \
        .params = rows, .returns = API_UPID, .task = type, .task_id = "vmid",                      \
        .access = "perm(/vms/{vmid}, VM.PowerMgmt)", .on_node = "node", .as_root = true,           \
        .prepare = preparing, .run = running,                                                      \
    }

const ApiMethod api_qemu_start = {
    .verb = API_POST,
    .path = "/nodes/{node}/qemu/{vmid}/status/start",
    .doc = "Start a VM.",
    .params = start_params,
    .returns = API_UPID,
    .task = "qmstart",
    .task_id = "vmid",
    .access = "perm(/vms/{vmid}, VM.PowerMgmt)",
    .on_node = "node",
    .as_root = true,
    .needs_quorum = true,
    .prepare = start_prepare,
    .run = start_run,
};

/* ------------------------------------------------------------------ stop */

static const ApiParam stop_params[] = {
    QEMU_PARAM_NODE(PowerArgs),
    QEMU_PARAM_VMID(PowerArgs),
    QEMU_PARAM_SKIPLOCK(PowerArgs),
    PARAM_TIMEOUT("Seconds before force is used."),
    API_PARAM(PowerArgs, keep_active, API_BOOLEAN, API_NAME("keepActive"), .optional = true,
              .def = "0", .doc = "Ignored."),
    API_PARAM(PowerArgs, overrule, API_BOOLEAN, API_NAME("overrule-shutdown"), .optional = true,
              .def = "0", .doc = "Ignored: a stop always overrides a running shutdown."),
    API_REFUSED("migratedfrom", API_NODE, OF_MIGRATION),
    { 0 },
};

/* Without quorum HA takes no request, but a suspended VM can be killed (S58). */
static bool
stops_frozen(ApiCall *call, uint32_t vmid)
{
    CfsClient *cfs = api_cfs(call, NULL);
    g_autofree char *why = NULL;

    return guest_is_frozen(vmid) && cfs != NULL && !cfs_quorate(cfs, &why);
}

static bool
stop_prepare(ApiCall *call, const void *data, GError **error)
{
    return stops_frozen(call, ((const PowerArgs *)data)->vmid)
           || prepare_ha(call, data, "hastop", error);
}

static JsonNode *
stop_run(ApiCall *call, const void *data, GError **error)
{
    const PowerArgs *args = data;
    GuestCall guest;
    bool done;

    if (stops_frozen(call, args->vmid)) {
        api_warn(call,
                 "without quorum, HA takes no request: it starts VM %u again when quorum "
                 "returns",
                 args->vmid);
    } else if (request_ha(call, args->vmid, 0, &done, error)) {
        return result(done);
    }
    return result(prepare_guest(call, args, &guest, error) && guest_stop(&guest, error));
}

const ApiMethod api_qemu_stop = POWER_ROW("stop", "Stop a VM immediately, like a power cut.",
                                          stop_params, "qmstop", stop_prepare, stop_run);

/* ------------------------------------------------------------------ shutdown */

static const ApiParam shutdown_params[] = {
    QEMU_PARAM_NODE(PowerArgs),
    QEMU_PARAM_VMID(PowerArgs),
    QEMU_PARAM_SKIPLOCK(PowerArgs),
    PARAM_TIMEOUT("Seconds to wait for the VM."),
    API_PARAM(PowerArgs, force, API_BOOLEAN, API_NAME("forceStop"), .optional = true, .def = "0",
              .doc = "Stop it if it does not shut down in time."),
    API_PARAM(PowerArgs, keep_active, API_BOOLEAN, API_NAME("keepActive"), .optional = true,
              .def = "0", .doc = "Ignored."),
    { 0 },
};

static JsonNode *
shutdown_run(ApiCall *call, const void *data, GError **error)
{
    const PowerArgs *args = data;
    GuestCall guest;
    bool done;

    if (request_ha(call, args->vmid, args->timeout > 0 ? args->timeout : HA_SHUTDOWN_S, &done,
                   error)) {
        return result(done);
    }
    return result(prepare_guest(call, args, &guest, error)
                  && guest_shutdown(&guest, args->force, error));
}

const ApiMethod api_qemu_shutdown = POWER_ROW("shutdown", "Ask a VM to shut down.", shutdown_params,
                                              "qmshutdown", stop_prepare, shutdown_run);

/* ------------------------------------------------------------------ reboot */

static const ApiParam reboot_params[] = {
    QEMU_PARAM_NODE(PowerArgs),
    QEMU_PARAM_VMID(PowerArgs),
    PARAM_TIMEOUT("Seconds to wait for the VM."),
    { 0 },
};

static bool
plain_prepare(ApiCall *call, const void *data, GError **error)
{
    const PowerArgs *args = data;

    if (!prepare_ha(call, args, NULL, error)) {
        return false;
    }
    return guest_running(args->vmid)
           || q_set_error(error, Q_ERROR_CONFLICT, "VM %u not running", args->vmid);
}

/* The local manager answers for the guest, and starts it again when it finds it ended. */
static bool
is_guarded(const GuestCall *guest, bool *guarded, GError **error)
{
    g_auto(GuestRecord) record = { 0 };

    if (!guest_record_read(guest->cfs, guest->vmid, &record, error)) {
        return false;
    }
    *guarded = record.guard.epoch != 0 || record.guard.sequence != 0;
    return true;
}

static bool
wait_for_manager(uint32_t vmid, GError **error)
{
    int64_t deadline_ms = q_clock_mono_ms() + MANAGER_START_S * 1000;

    while (!guest_running(vmid)) {
        if (q_clock_mono_ms() > deadline_ms) {
            return q_set_error(error, Q_ERROR_TIMEOUT,
                               "VM %u has shut down, but HA has not started it again within %d s: "
                               "see ha-manager explain vm:%u",
                               vmid, MANAGER_START_S, vmid);
        }
        g_usleep(MANAGER_POLL_MS * 1000);
    }
    return true;
}

static JsonNode *
reboot_run(ApiCall *call, const void *data, GError **error)
{
    const PowerArgs *args = data;
    GuestCall guest;
    bool guarded;

    if (!qemu_guest_call(call, args->vmid, &guest, error) || !is_guarded(&guest, &guarded, error)) {
        return NULL;
    }
    guest.timeout_s = args->timeout;
    /* Two who start it would get in each other's way, and the manager count a failure. */
    return result(guarded ? guest_check_can_reboot(args->vmid, error)
                                && guest_shutdown(&guest, false, error)
                                && wait_for_manager(args->vmid, error)
                          : guest_reboot(&guest, error));
}

const ApiMethod api_qemu_reboot =
    POWER_ROW("reboot", "Shut a VM down and start it again; pending changes take effect.",
              reboot_params, "qmreboot", plain_prepare, reboot_run);

/* ------------------------------------------------------------------ reset, pause, resume */

static const ApiParam reset_params[] = {
    QEMU_PARAM_NODE(PowerArgs),
    QEMU_PARAM_VMID(PowerArgs),
    QEMU_PARAM_SKIPLOCK(PowerArgs),
    { 0 },
};

static JsonNode *
reset_run(ApiCall *call, const void *data, GError **error)
{
    const PowerArgs *args = data;
    GuestCall guest;

    if (!qemu_guest_call(call, args->vmid, &guest, error)) {
        return NULL;
    }
    guest.skiplock = args->skiplock;
    return result(guest_reset(&guest, error));
}

static const ApiParam suspend_params[] = {
    QEMU_PARAM_NODE(PowerArgs),
    QEMU_PARAM_VMID(PowerArgs),
    QEMU_PARAM_SKIPLOCK(PowerArgs),
    API_PARAM(PowerArgs, todisk, API_BOOLEAN, .optional = true, .def = "0",
              .doc = "Hibernate: save the memory and stop the VM. The next start resumes it."),
    API_PARAM(PowerArgs, statestorage, API_STORAGE, .optional = true, .requires = "todisk",
              .doc = "Storage for the saved memory."),
    { 0 },
};

static bool
suspend_prepare(ApiCall *call, const void *data, GError **error)
{
    const PowerArgs *args = data;

    if (args->todisk) {
        api_set_task(call, "qmsuspend", NULL);
        if (!api_require(call, "VM.Config.Disk", error, "/vms/%u", args->vmid)) {
            return false;
        }
        if (!qemu_check_state_space(call, args->vmid, args->statestorage, error)) {
            return false;
        }
    }
    return plain_prepare(call, data, error);
}

static JsonNode *
suspend_run(ApiCall *call, const void *data, GError **error)
{
    const PowerArgs *args = data;
    GuestCall guest;

    if (!qemu_guest_call(call, args->vmid, &guest, error)) {
        return NULL;
    }
    guest.skiplock = args->skiplock;
    return result(args->todisk ? guest_suspend(&guest, args->statestorage, error)
                               : guest_pause(&guest, error));
}

static const ApiParam resume_params[] = {
    QEMU_PARAM_NODE(PowerArgs),
    QEMU_PARAM_VMID(PowerArgs),
    QEMU_PARAM_SKIPLOCK(PowerArgs),
    API_PARAM(PowerArgs, nocheck, API_BOOLEAN, .optional = true,
              .doc = "Ignored: the checks always run."),
    { 0 },
};

static bool
is_suspended(ApiCall *call, uint32_t vmid)
{
    CfsClient *cfs = api_cfs(call, NULL);
    g_autoptr(GuestFile) file = cfs != NULL ? guest_file_read(cfs, NULL, vmid, NULL) : NULL;

    return file != NULL
           && g_strcmp0(guest_get(guest_config_main(file->config), "lock"), "suspended") == 0;
}

static bool
resume_prepare(ApiCall *call, const void *data, GError **error)
{
    const PowerArgs *args = data;

    return is_suspended(call, args->vmid) || plain_prepare(call, data, error);
}

static JsonNode *
resume_run(ApiCall *call, const void *data, GError **error)
{
    const PowerArgs *args = data;
    GuestCall guest;

    if (!qemu_guest_call(call, args->vmid, &guest, error)) {
        return NULL;
    }
    guest.skiplock = args->skiplock;
    return result(is_suspended(call, args->vmid) ? guest_start(&guest, error)
                                                 : guest_resume(&guest, error));
}

const ApiMethod api_qemu_reset = POWER_ROW("reset", "Press a VM's reset button.", reset_params,
                                           "qmreset", plain_prepare, reset_run);
const ApiMethod api_qemu_suspend =
    POWER_ROW("suspend", "Pause a VM, or hibernate it.", suspend_params, "qmpause", suspend_prepare,
              suspend_run);
const ApiMethod api_qemu_resume = POWER_ROW("resume", "Resume a paused or hibernated VM.",
                                            resume_params, "qmresume", resume_prepare, resume_run);
