#include <string.h>
#include "base/json_write.h"
#include "cfs/daemon/ops_priv.h"
#include "cfs/daemon/update_json.h"

/* The lease operations of the control socket. Formats: docs/internals/cfs-socket.md. */

enum {
    LEASE_HOLD_MS = 4000, /* K and L of profile fast (safety.md S38), for who names none */
    LEASE_LAPSE_MS = 8000,
    LEASE_MAX_MS = 3 * 60 * 60 * 1000, /* enough for a Corosync token of one hour */
};

/* The name, or NULL after the request was refused. */
static const char *
lease_name(CfsRequest *request)
{
    const char *name = q_json_string(cfs_request_arguments(request), "name", "");

    if (name[0] == '\0' || strlen(name) > LEASE_NAME_MAX) {
        cfs_op_refuse(request, Q_ERROR_INVALID, "a lease's name has 1 to %d bytes", LEASE_NAME_MAX);
        return NULL;
    }
    return name;
}

static void
on_lease(const CfsOutcome *outcome, gpointer data)
{
    CfsRequest *request = data;
    const UpdateResult *result = &outcome->result;
    const char *name = q_json_string(cfs_request_arguments(request), "name", "");

    if (result->code == UPDATE_HELD) {
        cfs_request_refuse_for(request, cfs_outcome_error(outcome, name), result->left_ms);
        return;
    }
    if (result->code != UPDATE_DONE) {
        cfs_request_refuse(request, cfs_outcome_error(outcome, name));
        return;
    }
    JsonObject *ok = json_object_new();
    if (!generation_is_none(result->generation)) {
        cfs_set_generation(ok, "generation", result->generation);
    }
    q_json_set_nonzero(ok, "heard_ms", result->sent_ms);
    cfs_request_ok(request, ok);
}

/* Who holds a lease beyond its node and boot (S18): an LRM goes on with what its predecessor of
 * this boot held, everybody else begins anew. */
static char *
holder_process(CfsRequest *request, const char *name)
{
    CfsPeer *peer = cfs_request_peer(request);

    return g_str_has_prefix(name, "ha_agent_")
               ? g_strdup("lrmd")
               : g_strdup_printf("%s-%d", cfs_peer_program(peer), cfs_peer_pid(peer));
}

void
cfs_op_lease_take(CfsRequest *request, gpointer data)
{
    CfsDaemon *daemon = data;
    JsonObject *arguments = cfs_request_arguments(request);
    const char *name = lease_name(request);

    if (name == NULL) {
        return;
    }
    g_autofree char *process = holder_process(request, name);
    LeaseOp op = { .kind = LEASE_TAKE,
                   .name = name,
                   .process = q_json_string(arguments, "process", process),
                   .hold_ms = q_json_int(arguments, "hold_ms", LEASE_HOLD_MS),
                   .lapse_ms = q_json_int(arguments, "lapse_ms", LEASE_LAPSE_MS) };
    if (op.hold_ms <= 0 || op.lapse_ms <= op.hold_ms || op.lapse_ms > LEASE_MAX_MS) {
        cfs_op_refuse(
            request, Q_ERROR_INVALID,
            "lease '%s': hold_ms must be positive and smaller than lapse_ms, and that at most %d",
            name, LEASE_MAX_MS);
        return;
    }
    cfs_host_lease(daemon->host, &op, on_lease, request, NULL);
}

void
cfs_op_lease_release(CfsRequest *request, gpointer data)
{
    CfsDaemon *daemon = data;
    const char *name = lease_name(request);

    if (name != NULL) {
        LeaseOp op = { .kind = LEASE_RELEASE,
                       .name = name,
                       .generation =
                           cfs_generation_member(cfs_request_arguments(request), "generation") };
        cfs_host_lease(daemon->host, &op, on_lease, request, NULL);
    }
}

void
cfs_op_lease_renew(CfsRequest *request, gpointer data)
{
    CfsDaemon *daemon = data;
    JsonObject *arguments = cfs_request_arguments(request);
    const char *name = lease_name(request);

    if (name == NULL) {
        return;
    }
    LeaseOp op = { .kind = LEASE_RENEW,
                   .name = name,
                   .generation = cfs_generation_member(arguments, "generation"),
                   .sent_ms = q_json_int(arguments, "sent_ms", 0) };
    if (op.sent_ms <= 0) {
        cfs_op_refuse(request, Q_ERROR_INVALID,
                      "lease '%s': sent_ms must be the clock's value before the request", name);
        return;
    }
    cfs_host_lease(daemon->host, &op, on_lease, request, NULL);
}

void
cfs_op_lease_times(CfsRequest *request, gpointer data)
{
    CfsDaemon *daemon = data;
    JsonObject *arguments = cfs_request_arguments(request);
    const char *name = lease_name(request);

    if (name == NULL) {
        return;
    }
    LeaseOp op = { .kind = LEASE_TIMES,
                   .name = name,
                   .generation = cfs_generation_member(arguments, "generation"),
                   .hold_ms = q_json_int(arguments, "hold_ms", 0),
                   .fires_ms = q_json_int(arguments, "fires_ms", 0),
                   .lapse_ms = q_json_int(arguments, "lapse_ms", 0),
                   .serial = (uint32_t)q_json_int(arguments, "serial", 0) };
    if (op.lapse_ms > LEASE_MAX_MS) {
        cfs_op_refuse(request, Q_ERROR_INVALID, "lease '%s': lapse_ms is at most %d", name,
                      LEASE_MAX_MS);
        return;
    }
    cfs_host_lease(daemon->host, &op, on_lease, request, NULL);
}

static const char *
lease_state(const LeaseView *view)
{
    switch (view->state) {
    case LEASE_FREE:
        return "free";
    case LEASE_FENCED:
        return "fenced";
    default:
        return view->left_ms > 0 ? "held" : "lapsed";
    }
}

/* When the newest renewal that is known here was made, on this node's CLOCK_BOOTTIME; 0: unknown.
 */
static int64_t
lease_heard_ms(const LeaseView *view, const Clocks *now)
{
    if (view->heard_sent_ms != 0) {
        return view->heard_sent_ms;
    }
    return view->renewed_mono_ms != 0 ? now->boot_ms - (now->mono_ms - view->renewed_mono_ms) : 0;
}

void
cfs_op_lease_get(CfsRequest *request, gpointer data)
{
    CfsDaemon *daemon = data;
    const char *name = lease_name(request);
    Clocks now = cfs_host_clocks();
    LeaseView view;

    if (name == NULL) {
        return;
    }
    JsonObject *ok = json_object_new();
    if (!replica_lease(cfs_host_replica(daemon->host), name, &now, &view)) {
        json_object_set_string_member(ok, "state", "free");
        cfs_set_generation(ok, "generation", (Generation){ 0, 0 });
        cfs_request_ok(request, ok);
        return;
    }
    json_object_set_string_member(ok, "node", view.node);
    json_object_set_string_member(ok, "boot", view.boot);
    json_object_set_string_member(ok, "process", view.process);
    cfs_set_generation(ok, "generation", view.generation);
    json_object_set_string_member(ok, "state", lease_state(&view));
    json_object_set_int_member(ok, "left_ms", view.left_ms);
    json_object_set_int_member(ok, "heard_ms", lease_heard_ms(&view, &now));
    json_object_set_int_member(ok, "hold_ms", view.hold_ms);
    json_object_set_int_member(ok, "lapse_ms", view.lapse_ms);
    json_object_set_int_member(ok, "fires_ms", view.fires_ms);
    json_object_set_int_member(ok, "serial", view.serial);
    cfs_request_ok(request, ok);
}
