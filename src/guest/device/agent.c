#include "guest/device/agent.h"
#include <string.h>
#include "guest/config/file.h"
#include "guest/config/record.h"
#include "guest/operation/operation.h"
#include "guest/qemu/process.h"
#include "guest/qemu/qmp.h"

#define MONITOR_MS 500 /* whoever copies a disk keeps the monitor to himself until it is done */

bool
guest_agent_is_enabled(const GuestSection *section)
{
    g_autoptr(QPropertyString) agent = guest_get_properties(section, "agent", NULL);

    return agent != NULL && q_property_bool(agent, "enabled", false);
}

bool
guest_agent_may_freeze(const GuestSection *section)
{
    g_autoptr(QPropertyString) agent = guest_get_properties(section, "agent", NULL);

    return guest_agent_is_enabled(section) && q_property_bool(agent, "freeze-fs", true);
}

static bool
check_agent(CfsClient *cfs, uint32_t vmid, GError **error)
{
    g_autoptr(GuestFile) file = guest_file_read(cfs, NULL, vmid, error);

    if (file == NULL) {
        return false;
    }
    if (!guest_agent_is_enabled(guest_config_main(file->config))) {
        return q_set_error(
            error, Q_ERROR_CONFLICT,
            "No QEMU guest agent configured: qm set %u --agent 1, then stop and start", vmid);
    }
    if (!guest_running(vmid)) {
        return q_set_error(error, Q_ERROR_CONFLICT, "VM %u is not running", vmid);
    }
    return guest_check_recorded(cfs, vmid, error);
}

/* Returns: (transfer full) (nullable): the agent's row of query-chardev */
static JsonObject *
query_channel(uint32_t vmid)
{
    g_autoptr(Qmp) qmp = qmp_connect(vmid, MONITOR_MS, NULL);
    g_autoptr(JsonNode) answer = qmp_command(qmp, "query-chardev", NULL, QMP_COMMAND_MS, NULL);
    JsonArray *rows = q_json_rows(answer);

    for (guint i = 0; rows != NULL && i < json_array_get_length(rows); i++) {
        JsonObject *row = json_array_get_object_element(rows, i);
        if (strcmp(q_json_string(row, "label", ""), "qga0") == 0) {
            return json_object_ref(row);
        }
    }
    return NULL;
}

/* Whether a program in the guest has opened the agent's port. If none has, nobody has to wait for
 * an answer: clients give up sooner than that. What QEMU does not tell counts as open. */
bool
guest_agent_port_is_open(uint32_t vmid)
{
    g_autoptr(JsonObject) channel = query_channel(vmid);

    return channel == NULL || q_json_bool(channel, "frontend-open", true);
}

bool
guest_agent_has_client(uint32_t vmid)
{
    g_autoptr(JsonObject) channel = query_channel(vmid);

    return channel != NULL && g_str_has_prefix(q_json_string(channel, "filename", ""), "unix:");
}

static void
disconnect_client(uint32_t vmid)
{
    g_autoptr(Qmp) qmp = qmp_connect(vmid, MONITOR_MS, NULL);
    JsonObject *arguments =
        q_json_parse_object("{\"instances\":[{\"type\":\"chardev\",\"id\":\"qga0\"}]}", -1, NULL);

    qmp_do(qmp, "yank", arguments, QMP_COMMAND_MS, NULL);
}

/* A client may reconnect at once, so this one joins the queue, and disconnects those before it.
 * QEMU does not say whom it serves: that shows when a disconnection hits this client. */
bool
guest_agent_ping_exclusively(uint32_t vmid, int timeout_ms, bool *was_served, GError **error)
{
    enum { ATTEMPTS = 4 }; /* QEMU serves one connection, and lets two wait */

    *was_served = false;
    disconnect_client(vmid);
    g_autoptr(Qmp) agent = qmp_agent_connect(vmid, timeout_ms, error);
    for (int attempt = 0; agent != NULL && attempt < ATTEMPTS; attempt++) {
        g_autoptr(GError) cause = NULL;

        if (qmp_agent_sync(agent, timeout_ms, &cause)) {
            return true;
        }
        if (!g_error_matches(cause, Q_ERROR, Q_ERROR_TIMEOUT)) {
            *was_served = attempt > 0;
            break;
        }
        disconnect_client(vmid);
    }
    return agent != NULL && qmp_agent_is_silent(error);
}

/* The controller of a virtio port is the device "qga0"; a serial port has no ID. */
bool
guest_agent_port_is_serial(uint32_t vmid)
{
    g_autoptr(Qmp) qmp = qmp_connect(vmid, MONITOR_MS, NULL);
    g_autoptr(JsonNode) answer = qmp_command(
        qmp, "qom-list", q_json_with_string("path", "/machine/peripheral"), QMP_COMMAND_MS, NULL);
    JsonArray *rows = q_json_rows(answer);

    for (guint i = 0; rows != NULL && i < json_array_get_length(rows); i++) {
        if (strcmp(q_json_string(json_array_get_object_element(rows, i), "name", ""), "qga0")
            == 0) {
            return false;
        }
    }
    return rows != NULL;
}

JsonNode *
guest_agent(CfsClient *cfs, uint32_t vmid, const char *command, JsonObject *arguments,
            int timeout_ms, GError **error)
{
    if (!check_agent(cfs, vmid, error)) {
        g_clear_pointer(&arguments, json_object_unref);
        return NULL;
    }
    if (!guest_agent_port_is_open(vmid)) {
        g_clear_pointer(&arguments, json_object_unref);
        qmp_agent_is_silent(error);
        return NULL;
    }
    return qmp_agent(vmid, command, arguments, true, timeout_ms, error);
}

/* Its configuration wants @option, and it answers. @done: what else is said not to have been */
static bool
is_ready_to(const GuestCall *call, const GuestSection *section, const char *option, bool standard,
            const char *done)
{
    g_autoptr(QPropertyString) agent = guest_get_properties(section, "agent", NULL);
    g_autoptr(GError) error = NULL;

    if (agent == NULL || !q_property_bool(agent, "enabled", false)
        || !q_property_bool(agent, option, standard)) {
        return false;
    }
    g_autoptr(JsonNode) ping =
        qmp_agent(call->vmid, "guest-ping", NULL, true, GUEST_AGENT_MS / 3, &error);
    if (ping == NULL) {
        guest_say(call, "the file systems are not %s: %s", done, error->message);
    }
    return ping != NULL;
}

void
guest_agent_trim(const GuestCall *call)
{
    g_autoptr(GError) error = NULL;
    g_autoptr(GuestFile) file = guest_file_read(call->cfs, NULL, call->vmid, NULL);

    if (file == NULL || !guest_running(call->vmid)
        || !is_ready_to(call, guest_config_main(file->config), "fstrim_cloned_disks", false,
                        "trimmed")) {
        return;
    }
    g_autoptr(JsonNode) trimmed =
        qmp_agent(call->vmid, "guest-fstrim", NULL, true, GUEST_FREEZE_MS, &error);
    if (trimmed != NULL) {
        guest_say(call, "the VM has trimmed its file systems");
    } else {
        guest_say(call, "WARN: the file systems are not trimmed: %s", error->message);
    }
}

bool
guest_agent_freeze(const GuestCall *call, const GuestSection *section)
{
    g_autoptr(GError) error = NULL;
    g_autofree char *status = guest_qmp_status(call->vmid, NULL);

    if (g_strcmp0(status, "running") != 0
        || !is_ready_to(call, section, "freeze-fs", true, "frozen")) {
        return false;
    }
    if (!operation_freeze(call->vmid, GUEST_FREEZE_MS, &error)) {
        guest_say(call, "WARN: the file systems are not frozen: %s", error->message);
    }
    return error == NULL;
}

void
guest_resume_after_copy(const GuestCall *call)
{
    g_autoptr(GError) error = NULL;

    if (!operation_resume(call->vmid, &error)) {
        guest_say(call, "WARN: VM %u: %s", call->vmid, error->message);
    }
}
