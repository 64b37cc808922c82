#include "ha/core/insight/waits.h"
#include "ha/core/model/env.h"

#define CONFIRM_OFF "qm recover {vmid} --node-is-off {object}"
#define RECOVER "ha-manager recover vm:{vmid}"
#define ACCEPT_LOSS "ha-manager accept-loss vm:{vmid}"

/* clang-format off */
static const HaWaitRow rows[HA_WAIT_REASONS] = {
    /* reason                   id               automatic, remedy, command */
    [HA_WAIT_QUORUM]        = { "quorum",        true,  "Bring the missing nodes back, or repair the cluster network" },
    [HA_WAIT_MASTER_LEASE]  = { "master-lease",  true },
    [HA_WAIT_NO_MASTER]     = { "no-master",     true,  "If this lasts, start the CRM", "systemctl start quorate-crmd" },
    [HA_WAIT_CRM]           = { "crm",           true },
    [HA_WAIT_LRM]           = { "lrm",           true },
    [HA_WAIT_LRM_STOPPED]   = { "lrm-stopped",   true,  "If that LRM stays stopped, run on {object}", "systemctl start quorate-lrmd", true },
    [HA_WAIT_OUT_OF_HA]     = { "out-of-ha",     true,  "Check quorate-lrmd and the watchdog on {object}" },
    [HA_WAIT_FENCE]         = { "fence",         true },
    [HA_WAIT_GRACE]         = { "grace",         true,  "To recover it now", "ha-manager end-grace" },
    [HA_WAIT_POWER_OFF]     = { "power-off",     false, "If {object} is certainly off", CONFIRM_OFF },
    [HA_WAIT_PROOF]         = { "proof",         false, "Start {object} again, or power it off and confirm that", CONFIRM_OFF },
    [HA_WAIT_REBOOT]        = { "reboot",        true,  "To start it on another node now", RECOVER },
    [HA_WAIT_FROZEN]        = { "frozen",        false, "Start {object} again, or start the VM on another node", RECOVER },
    [HA_WAIT_DISARMED]      = { "disarmed",      false, "To arm HA", "ha-manager crm-command arm-ha" },
    [HA_WAIT_ERROR]         = { "error",         false, "Fix the cause, then let HA try again", RECOVER },
    [HA_WAIT_NEWER_COPY]    = { "newer-copy",    true },
    [HA_WAIT_CONSENT]       = { "consent",       false, "To start it from the newest replica, and lose the later writes", ACCEPT_LOSS },
    [HA_WAIT_DOUBTFUL_COPY] = { "doubtful-copy", false, "To use that replica as it is, run on {object}", "pvesr accept-copy {vmid}", true },
    [HA_WAIT_REPLACED_DISKS] = { "replaced-disks", false, "To start it from those disks, run on {object}", "pvesr accept-copy {vmid}", true },
    [HA_WAIT_MISSING_DISKS] = { "missing-disks", false, "To start it on {object} without those disks", ACCEPT_LOSS },
    [HA_WAIT_NO_NODE]       = { "no-node",       true,  "Bring a node back, or provide what 'ha-manager explain vm:{vmid}' shows to be missing on one" },
    [HA_WAIT_MAINTENANCE]   = { "maintenance",   false, "To start it on {object}", "ha-manager crm-command node-maintenance disable {object}" },
    [HA_WAIT_CANNOT_LEAVE]  = { "cannot-leave",  true,  "A reboot of {object} shuts it down. To see what each node lacks, run 'ha-manager explain vm:{vmid}'" },
    [HA_WAIT_RULE]          = { "rule",          true,  "To start it against that rule", "ha-manager rules set {object} --disable 1" },
    [HA_WAIT_MEMORY]        = { "memory",        true,  "Stop or migrate other VMs, or set 'ha: overcommit=1' in datacenter.cfg" },
    [HA_WAIT_MOVE_MEMORY]   = { "move-memory",   true,  "Stop or migrate other VMs, or override this check", "ha-manager migrate vm:{vmid} {object}" },
    [HA_WAIT_OBSTACLE]      = { "obstacle",      true },
    [HA_WAIT_LOCK]          = { "lock",          true,  "If no task is working on the VM, run on {object}", "qm unlock {vmid}", true },
    [HA_WAIT_ORDER]         = { "order",         true },
    [HA_WAIT_START_TASK]    = { "start-task",    true,  "A hook script or a storage may hang, or a program may have locked a disk. The log of that task on {object} shows its last step" },
    [HA_WAIT_BACKOFF]       = { "backoff",       true },
    [HA_WAIT_PROBE]         = { "probe",         true },
    [HA_WAIT_KILL]          = { "kill",          true },
    [HA_WAIT_RESET]         = { "reset",         false, "Repair its storage, or stop the VMs of {object} and reboot it", "pvesh create /nodes/{object}/status --command reboot" },
};
/* clang-format on */

const HaWaitRow *
ha_wait_row(HaWaitReason reason)
{
    g_assert(reason < HA_WAIT_REASONS && rows[reason].id != NULL);
    return &rows[reason];
}

static void
set_filled(JsonObject *wait, const char *name, const char *pattern, const char *sid,
           const char *object)
{
    if (pattern == NULL)
        return;
    g_autoptr(GString) text = g_string_new(pattern);
    g_autofree char *vmid = g_strdup_printf("%u", ha_sid_vmid(sid));

    g_string_replace(text, "{vmid}", vmid, 0);
    g_string_replace(text, "{object}", object != NULL ? object : "", 0);
    json_object_set_string_member(wait, name, text->str);
}

JsonObject *
ha_wait_new(HaWaitReason reason, const char *sid, const char *object, const char *what)
{
    const HaWaitRow *row = ha_wait_row(reason);
    JsonObject *wait = json_object_new();

    json_object_set_string_member(wait, "reason", row->id);
    json_object_set_string_member(wait, "what", what);
    json_object_set_int_member(wait, "automatic", row->automatic);
    set_filled(wait, "remedy", row->remedy, sid, object);
    set_filled(wait, "command", row->command, sid, object);
    set_filled(wait, "run-on", row->on_object ? "{object}" : NULL, sid, object);
    return wait;
}

static int
weight(JsonObject *wait)
{
    if (!q_json_bool(wait, "automatic", true))
        return 3;
    if (json_object_has_member(wait, "remedy"))
        return 2;
    const char *reason = q_json_string(wait, "reason", "");
    return !g_str_equal(reason, rows[HA_WAIT_CRM].id) && !g_str_equal(reason, rows[HA_WAIT_LRM].id);
}

JsonObject *
ha_wait_choose(JsonArray *waits)
{
    JsonObject *best = NULL;

    for (guint i = 0; i < json_array_get_length(waits); i++) {
        JsonObject *wait = json_array_get_object_element(waits, i);

        /* Without quorum, no command has an effect. */
        if (g_str_equal(q_json_string(wait, "reason", ""), rows[HA_WAIT_QUORUM].id)) {
            best = wait;
            break;
        }
        if (best == NULL || weight(wait) > weight(best))
            best = wait;
    }
    if (best == NULL)
        return NULL;

    JsonObject *copy = json_object_new();
    g_autoptr(GList) names = json_object_get_members(best);
    g_autofree char *text = g_strconcat("it waits for ", q_json_string(best, "what", ""), NULL);
    for (GList *name = names; name != NULL; name = name->next)
        json_object_set_member(copy, name->data, json_object_dup_member(best, name->data));
    json_object_set_string_member(copy, "text", text);
    return copy;
}

char *
ha_wait_advice(JsonObject *wait)
{
    const char *remedy = q_json_string(wait, "remedy", NULL);
    const char *command = q_json_string(wait, "command", NULL);

    if (remedy == NULL)
        return NULL;
    return command != NULL ? g_strconcat(remedy, ": ", command, NULL)
                           : g_strconcat(remedy, ".", NULL);
}
