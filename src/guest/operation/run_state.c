#include "guest/operation/operation_priv.h"
#include "guest/qemu/qmp.h"

/* Pauses and freezes a VM for an operation, after recording that in its journal. */

enum { AGENT_MS = 3000, MONITOR_MS = 30000 };

/* The status is read under the lock, when no other operation can have paused the VM. */
static char *
record_run_state(uint32_t vmid, EffectKind kind, GError **error)
{
    g_autoptr(Qmp) qmp =
        operation_lock_run_state(vmid, error) ? qmp_connect(vmid, MONITOR_MS, error) : NULL;
    g_autofree char *status = qmp != NULL ? qmp_status(qmp, QMP_COMMAND_MS, error) : NULL;

    g_clear_pointer(&qmp, qmp_free);
    return status != NULL && operation_record(vmid, &(Effect){ kind, .subject = status }, error)
               ? g_steal_pointer(&status)
               : NULL;
}

bool
operation_record_run_state(uint32_t vmid, EffectKind kind, GError **error)
{
    g_autofree char *status = record_run_state(vmid, kind, error);

    return status != NULL;
}

bool
operation_pause(uint32_t vmid, GError **error)
{
    g_autofree char *status = record_run_state(vmid, EFFECT_PAUSED, error);

    if (g_strcmp0(status, "running") != 0) {
        return status != NULL;
    }
    g_autoptr(Qmp) qmp = qmp_connect(vmid, MONITOR_MS, error);
    return qmp != NULL && qmp_do(qmp, "stop", NULL, QMP_COMMAND_MS, error);
}

bool
operation_freeze(uint32_t vmid, int wait_ms, GError **error)
{
    g_autoptr(JsonNode) status =
        operation_lock_run_state(vmid, error)
            ? qmp_agent(vmid, "guest-fsfreeze-status", NULL, true, AGENT_MS, error)
            : NULL;

    if (status == NULL) {
        return false;
    }
    if (!JSON_NODE_HOLDS_VALUE(status) || g_strcmp0(json_node_get_string(status), "thawed") != 0) {
        return q_set_error(error, Q_ERROR_BUSY, "they were already frozen");
    }
    g_autoptr(JsonNode) frozen =
        operation_record(vmid, &(Effect){ .kind = EFFECT_FROZEN }, error)
            ? qmp_agent(vmid, "guest-fsfreeze-freeze", NULL, true, wait_ms, error)
            : NULL;
    return frozen != NULL;
}

bool
operation_resume(uint32_t vmid, GError **error)
{
    bool resumed = operation_undo(vmid, EFFECT_PAUSED, NULL, error);

    return operation_undo(vmid, EFFECT_FROZEN, NULL, resumed ? error : NULL) && resumed;
}
