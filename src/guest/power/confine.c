#include "guest/power/confine.h"
#include "cfs/client/conversion.h"
#include "cfs/client/datacenter.h"
#include "guest/confine/confinement.h"
#include "guest/confine/user_ids.h"
#include "guest/core/confine_args.h"
#include "guest/device/cpu.h"
#include "guest/device/firmware.h"
#include "guest/device/folders.h"
#include "guest/power/lifecycle_priv.h"
#include "guest/qemu/confined_command.h"
#include "guest/volume/private_files.h"

/* Decides whether a new QEMU is confined, and starts it with its helpers. */

/* ------------------------------------------------------------------ before the conversion */

static char *
find_private_backing_file(CfsClient *cfs, uint32_t vmid, const GuestSection *section)
{
    g_autoptr(StorageSet) set = storage_set_read(cfs, NULL);
    g_autofree char *key = NULL;
    g_autofree char *file = set != NULL ? guest_find_private_file(set, vmid, section, &key) : NULL;

    return file != NULL
               ? g_strdup_printf("the image of %s is or names a file that only root may open", key)
               : NULL;
}

char *
guest_confine_old_exemption(CfsClient *cfs, uint32_t vmid, const GuestSection *section,
                            bool reads_disks)
{
    g_autofree char *datacenter = datacenter_text(cfs);
    g_autofree char *cause = confine_args_need_root(guest_get(section, "args"));

    if (cause != NULL) {
        return g_strdup_printf("in its args, %s", cause);
    }
    if (guest_confine_was_off(section, datacenter)) {
        return g_strdup("the cluster had confine: 0");
    }
    /* A confined QEMU must not become root by writing a name into its image. */
    return reads_disks && !guest_confine_was_on(section, datacenter)
               ? find_private_backing_file(cfs, vmid, section)
               : NULL;
}

/* ------------------------------------------------------------------ the start */

/* Returns: (transfer full) (nullable): why the VM's QEMU runs as root */
static char *
exemption(CfsClient *cfs, uint32_t vmid, const GuestSection *section)
{
    if (guest_is_exempt(section)) {
        return g_strdup("the VM had confine: 0 when its QEMU started");
    }
    return cluster_conversion_is_pending(cfs, GUEST_CONFINE_CONVERSION)
               ? guest_confine_old_exemption(cfs, vmid, section, true)
               : NULL;
}

bool
guest_will_be_confined(CfsClient *cfs, uint32_t vmid, const GuestSection *section)
{
    g_autofree char *reason = exemption(cfs, vmid, section);

    return reason == NULL;
}

static bool
begin_confinement(const GuestCall *call, GError **error)
{
    uid_t usual = CONFINEMENT_QEMU_IDS + call->vmid, id;

    if (!confinement_choose_id(CONFINEMENT_QEMU_IDS, call->vmid, &id, error)) {
        return false;
    }
    if (id != usual) {
        guest_say(call, "QEMU gets the user ID %u, because a user or group of the host has %u", id,
                  usual);
    }
    return confinement_begin(call->vmid, id, error);
}

/* Of an earlier run, nothing stays. @mode: (out) */
static bool
prepare(const GuestCall *call, const GuestLaunch *launch, ConfineMode *mode, GError **error)
{
    g_autofree char *reason = exemption(call->cfs, call->vmid, launch->section);

    /* Only a file that was written by hand fails this. */
    if (reason == NULL && !guest_confine_check(launch->section, launch->section, error)) {
        return q_prefix_error(error, "start failed: ");
    }
    guest_remove_run_files(call->vmid);
    guest_cpu_note(call->vmid, launch->section, launch->command);
    if (reason != NULL) {
        *mode = CONFINE_NOTHING;
        confinement_add_limit(call->vmid, "%s", reason);
        return true;
    }
    if (!restriction_id_is_usable(CONFINEMENT_QEMU_IDS + call->vmid)) {
        *mode = CONFINE_FILTER;
        confinement_add_limit(call->vmid, "the node is a container that cannot use the VM's user "
                                          "ID: QEMU runs as root, with only a system call filter");
        return true;
    }
    *mode = CONFINE_STRICT;
    return begin_confinement(call, error);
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
    ConfineOptions options = { .vmid = call->vmid,
                               .argv = launch->command->argv,
                               .postcopy = (launch->flags & GUEST_RUN_POSTCOPY) != 0 };
    g_autoptr(GError) failure = NULL;
    ConfineMode mode;

    if (!prepare(call, launch, &mode, error) || !guest_firmware_start(call, launch->command, error)
        || !guest_folders_start(call->vmid, launch->command, error)) {
        return false;
    }
    g_autoptr(ConfinedCommand) command = confined_command_new(&options, mode);
    if (confined_command_launch(command, launch->variable, launch->timeout_ms,
                                (launch->flags & GUEST_RUN_URGENT) != 0, output, &failure)) {
        if (mode != CONFINE_NOTHING) {
            report_limits(call);
        }
        return true;
    }
    /* There is no second attempt: a QEMU could gain privileges by making its next start fail. */
    if (mode == CONFINE_STRICT
        && q_matches("(?s).*(Permission denied|not permitted).*", q_error_quote(failure))) {
        return q_wrap_error(error, failure, failure->code,
                            "%s; if this VM's QEMU needs root, run: qm set %u --confine 0",
                            failure->message, call->vmid);
    }
    return q_propagate_error(error, &failure);
}
