#include "replication/core/begin.h"
#include <string.h>

static BeginKind
parse_kind(JsonObject *json)
{
    const char *removes = q_json_string(json, "remove", NULL);

    if (removes != NULL) {
        return strcmp(removes, "local") == 0 ? BEGIN_END_JOB : BEGIN_REMOVE;
    }
    return q_json_bool(json, "arrived", false) ? BEGIN_ARRIVED : BEGIN_SEND;
}

static ReceiveMode
parse_mode(JsonObject *json)
{
    if (q_json_bool(json, "resync", false)) {
        return q_json_string(json, "session", NULL) != NULL ? RECEIVE_SESSION : RECEIVE_RESYNC;
    }
    return RECEIVE_STAGED;
}

static bool
check_volumes(JsonArray *volumes, GError **error)
{
    if (volumes == NULL || json_array_get_length(volumes) > BEGIN_VOLUMES_MAX) {
        return q_set_error(error, Q_ERROR_INVALID, "a list of volumes is missing, or too long");
    }
    for (guint i = 0; i < json_array_get_length(volumes); i++) {
        if (!JSON_NODE_HOLDS_OBJECT(json_array_get_element(volumes, i))) {
            return q_set_error(error, Q_ERROR_INVALID, "volume %u of the list is not an object", i);
        }
    }
    return true;
}

bool
begin_request_parse(JsonObject *json, BeginRequest *request, GError **error)
{
    BeginRequest parsed = {
        .kind = parse_kind(json),
        .mode = parse_mode(json),
        .volumes = q_json_array(json, "volumes"),
        .absent = q_json_array(json, "absent"),
        .serial = q_json_int(json, "serial", 0),
        .position = q_json_string(json, "position", NULL),
        .session = q_json_string(json, "session", NULL),
        .sign = q_json_string(json, "sign", NULL),
        .repair = q_json_string(json, "keep-for-repair", ""),
        .may_need_run = q_json_bool(json, "may-need-run", false),
        .last_sent = q_json_string(json, "last-sent", ""),
        .last_received = q_json_string(json, "last-received", ""),
        .received_from = q_json_string(json, "received-from", ""),
        .received_at_s = q_json_int(json, "received-at", 0),
    };

    if (parsed.kind == BEGIN_SEND && !check_volumes(parsed.volumes, error)) {
        return false;
    }
    if (parsed.session != NULL && parsed.mode != RECEIVE_SESSION) {
        return q_set_error(error, Q_ERROR_INVALID, "a session must begin with a resynchronization");
    }
    parsed.json = json_object_ref(json);
    *request = parsed;
    return true;
}

void
begin_request_clear(BeginRequest *request)
{
    g_clear_pointer(&request->json, json_object_unref);
}

/* The disks of a migration are written only while it is recorded, and removed only when it is not.
 * So the disks that a VM is about to use are never removed. */
BeginAction
begin_decide(const BeginRequest *request, const BeginFacts *facts)
{
    if (request->kind == BEGIN_ARRIVED) {
        return facts->owns_vm ? BEGIN_DO_CONFIRM : BEGIN_REFUSE_VM_IS_ELSEWHERE;
    }
    if (facts->owns_vm) {
        return BEGIN_REFUSE_VM_IS_HERE;
    }
    if (request->kind == BEGIN_SEND) {
        return facts->is_migration && !facts->is_expected ? BEGIN_WAIT_FOR_MIGRATION
                                                          : BEGIN_DO_RECEIVE;
    }
    if (facts->is_migration && facts->is_expected) {
        return BEGIN_WAIT_FOR_MIGRATION_END;
    }
    return request->kind == BEGIN_END_JOB && facts->has_replica ? BEGIN_DO_FORGET
                                                                : BEGIN_DO_DISPOSE;
}

bool
receive_mode_has_undo(ReceiveMode mode)
{
    return mode == RECEIVE_RESYNC || mode == RECEIVE_SESSION;
}
