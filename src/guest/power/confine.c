#include "guest/power/confine.h"
#include "cfs/client/cluster_version.h"
#include "cfs/client/datacenter.h"
#include "guest/confine/confinement.h"
#include "guest/device/cpu.h"
#include "guest/device/firmware.h"
#include "guest/device/folders.h"
#include "guest/power/lifecycle_priv.h"
#include "guest/qemu/confined_command.h"

/* Decides how far a new QEMU is confined, and starts it with its helpers. */

enum { CONFINE_VERSION = 5, CAUSE_MAX_CHARS = 300 };

bool
guest_confine_by_default(CfsClient *cfs)
{
    g_autofree char *value = datacenter_get(cfs, "confine");
    bool is_on = false;

    return value != NULL && q_parse_bool(value, &is_on) && is_on;
}

bool
guest_will_be_confined(CfsClient *cfs, const GuestSection *section)
{
    return guest_confine_rule(section, guest_confine_by_default(cfs)) == GUEST_CONFINE_ON;
}

/* Only a file that was edited by hand has the option that early. An unknown version is no reason
 * to run unconfined. */
static bool
has_older_nodes(CfsClient *cfs)
{
    g_autoptr(GError) error = NULL;

    return !cluster_version_require(cfs, CONFINE_VERSION, "confinement", &error)
           && error->code == Q_ERROR_UNSUPPORTED;
}

/* @reason: (out) (transfer full) (nullable): why it is not the strictest */
static ConfineAttempt
first_attempt(const GuestCall *call, GuestConfineRule rule, GuestRunFlags flags, char **reason)
{
    if (rule == GUEST_CONFINE_DISABLED) {
        *reason = g_strdup("the VM had confine: 0 when its QEMU started");
    } else if (rule == GUEST_CONFINE_HAS_ARGS) {
        *reason = g_strdup_printf("a VM with args is confined only by its own option: "
                                  "qm set %u --confine 1",
                                  call->vmid);
    } else if (rule == GUEST_CONFINE_UNSET) {
        *reason = NULL;
    } else if (has_older_nodes(call->cfs)) {
        *reason = g_strdup("a node of the cluster had an older release when its QEMU started");
    } else if (flags & GUEST_RUN_NODE_KEY) {
        *reason = g_strdup("confinement was turned on after its migration had begun");
    } else if (!restriction_id_is_usable(CONFINEMENT_QEMU_IDS + call->vmid)) {
        *reason = g_strdup("the node is a container that cannot use the VM's user ID");
        return CONFINE_FILTER;
    } else {
        return CONFINE_STRICT;
    }
    return CONFINE_NOTHING;
}

/* Of an earlier run or attempt, nothing stays. */
static bool
start_helpers(const GuestCall *call, const GuestLaunch *launch, ConfineAttempt attempt,
              const char *reason, GError **error)
{
    guest_remove_run_files(call->vmid);
    guest_cpu_note(call->vmid, launch->section, launch->command);
    if (reason != NULL) {
        confinement_add_limit(call->vmid, "%s", reason);
    }
    if (attempt == CONFINE_FILTER) {
        confinement_add_limit(call->vmid, "QEMU runs as root, with only a system call filter");
    }
    return (attempt >= CONFINE_FILTER || confinement_begin(call->vmid, error))
           && guest_firmware_start(call, launch->command, error)
           && guest_folders_start(call->vmid, launch->command, error);
}

static void
report_limits(const GuestCall *call)
{
    g_autofree char *reason = NULL;
    ConfinementLevel level = confinement_status(call->vmid, &reason);

    if (level != CONFINEMENT_FULL) {
        guest_say(call, "confinement: %s: %s", confinement_level_name(level), reason);
    }
}

bool
guest_launch_confined(const GuestCall *call, const GuestLaunch *launch, char **output,
                      GError **error)
{
    GuestConfineRule rule =
        guest_confine_rule(launch->section, guest_confine_by_default(call->cfs));
    ConfineOptions options = { .vmid = call->vmid,
                               .argv = launch->command->argv,
                               .args = guest_get(launch->section, "args"),
                               .postcopy = (launch->flags & GUEST_RUN_POSTCOPY) != 0 };
    g_autofree char *reason = NULL;

    for (ConfineAttempt attempt = first_attempt(call, rule, launch->flags, &reason);; attempt++) {
        if (!start_helpers(call, launch, attempt, reason, error)) {
            return false;
        }
        g_autoptr(ConfinedCommand) command = confined_command_new(&options, attempt);
        g_autoptr(GError) failure = NULL;
        if (confined_command_launch(command, launch->variable, launch->timeout_ms,
                                    (launch->flags & GUEST_RUN_URGENT) != 0, output, &failure)) {
            break;
        }
        if (guest_running(call->vmid) || !confined_command_may_retry(command, failure)) {
            return q_propagate_error(error, &failure);
        }
        g_autofree char *cause = g_strndup(failure->message, CAUSE_MAX_CHARS);
        g_autofree char *valid = g_utf8_make_valid(cause, -1);
        g_free(reason);
        reason = g_strdup_printf("%s does not work with more confinement (%s)",
                                 options.args != NULL ? "args" : "a PCI device", valid);
    }
    if (rule == GUEST_CONFINE_ON) {
        report_limits(call);
    }
    return true;
}
