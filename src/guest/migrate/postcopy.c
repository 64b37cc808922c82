#include <string.h>
#include <unistd.h>
#include "guest/migrate/source_priv.h"
#include "sys/clock.h"
#include "sys/file.h"
#include "sys/wait.h"

/*
 * Post-copy (S50), where the guest comes from: it writes faster than the link carries, and may go
 * ahead of its memory. It is stopped by us before QEMU would do it, because a QEMU whose stream
 * breaks lets run what it has stopped itself. From the COMMIT on this QEMU only serves memory.
 */

#define STALL_MS 10000 /* no byte more for so long: both sides look for a new stream */
#define ASK_EACH_MS 500
#define SERVE_MS 180000 /* longer than the target waits for it */

void
migrate_go_ahead(Source *source, Qmp *qmp)
{
    const GuestCall *call = &source->job->call;
    g_autofree char *stopped = migrate_stopped_path(call->vmid);
    g_autoptr(GError) failed = NULL;

    source->view.early = true; /* whatever comes now: the guest is let run by us alone */
    if (!q_file_write_atomic(stopped, "", 0, 0600, &failed)
        || !qmp_do(qmp, "stop", NULL, QMP_COMMAND_MS, &failed)
        || !qmp_do(qmp, "migrate-start-postcopy", NULL, QMP_COMMAND_MS, &failed)) {
        migrate_give_reason(source, "cannot switch to post-copy: %s", failed->message);
        source->view.cancel = true;
        return;
    }
    migrate_stamp(call, "the VM writes faster than its memory is sent: switching to post-copy");
}

static JsonObject *
ask_task(Source *source)
{
    g_autoptr(JsonObject) answer = migrate_ask_task(source, NULL);
    JsonObject *task = answer != NULL ? q_json_object(answer, "task") : NULL;
    bool ours = task != NULL && strcmp(q_json_string(task, "id", ""), source->id) == 0;

    return ours ? json_object_ref(task) : NULL;
}

/* QEMU exits if its stream breaks before the state of the devices has arrived. */
static bool
may_lack_devices(JsonObject *task)
{
    return task != NULL && g_str_equal(q_json_string(task, "state", ""), "listening")
           && !json_object_has_member(task, "paused-ms");
}

/* No byte more for a while. Once all is sent, only the network can still bring it: a QEMU (7.2)
 * whose stream is broken then waits for ever, and what was on its way is lost. */
static void
press(Source *source, Qmp *qmp)
{
    g_autoptr(JsonObject) task = ask_task(source);

    if (task != NULL && q_json_bool(task, "whole", false)) {
        source->view.qemu = MIGRATION_QEMU_COMPLETED; /* by the word of the one who has it */
    } else if (source->progress.remaining_bytes > 0 && !may_lack_devices(task)) {
        migrate_stamp(&source->job->call, "no progress for %d s: reconnecting", STALL_MS / 1000);
        qmp_do(qmp, "migrate-pause", NULL, QMP_COMMAND_MS, NULL);
    }
    source->pressed_ms = q_clock_mono_ms();
}

void
migrate_look_at_peer(Source *source, Qmp *qmp)
{
    const GuestCall *call = &source->job->call;
    int64_t now_ms = q_clock_mono_ms(), quiet_ms = now_ms - source->moved_ms;
    bool interrupted = source->view.qemu == MIGRATION_QEMU_INTERRUPTED;

    if (source->view.fate != MIGRATION_TARGET || !source->view.early) {
        return;
    }
    if (source->view.qemu == MIGRATION_QEMU_POSTCOPY && quiet_ms > STALL_MS
        && now_ms - source->pressed_ms > STALL_MS) {
        press(source, qmp);
    }
    if (interrupted && !source->interrupted) {
        migrate_stamp(call, "the stream to node '%s' is broken: the VM waits for its memory",
                      source->job->target);
    }
    if (interrupted != source->interrupted) {
        migrate_tell_broken(call->vmid, interrupted);
    }
    source->interrupted = interrupted;
    if (quiet_ms > SERVE_MS) {
        migrate_give_reason(source, "node '%s' has not received the rest of the VM's memory",
                            source->job->target);
        source->view.peer_lost = true;
    }
}

/* Through a tunnel: the node's other addresses may still be reached, and a QEMU that waits for
 * memory cannot do a TLS handshake. */
static bool
send_rest(Source *source, Qmp *qmp, GError **error)
{
    const GuestMigrate *job = source->job;
    uint32_t vmid = job->call.vmid;
    g_autofree char *path = memory_stream_path(vmid);
    g_autofree char *socket_path = qmp_socket_path(vmid, MEMORY_SOCKET);
    g_autofree char *uri = g_strconcat("unix:", socket_path, NULL);
    GIOStream *tunnel = job->open(path, job->ask_data, error);

    g_clear_pointer(&source->memory, memory_stream_free);
    source->memory = tunnel != NULL ? memory_stream_new(vmid, tunnel, error) : NULL;
    if (source->memory == NULL || !migrate_tls_stop(qmp, error)) {
        return false;
    }
    JsonObject *arguments = json_object_new();
    json_object_set_string_member(arguments, "uri", uri);
    json_object_set_boolean_member(arguments, "resume", TRUE);
    return qmp_do(qmp, "migrate", arguments, QMP_COMMAND_MS, error);
}

void
migrate_recover(Source *source, Qmp *qmp)
{
    g_autoptr(JsonObject) task = ask_task(source);
    const char *state = task != NULL ? q_json_string(task, "state", "") : "";
    int offers = task != NULL ? (int)q_json_int(task, "offers", 0) : 0;
    g_autoptr(GError) failed = NULL;

    if (strcmp(state, "failed") == 0) {
        migrate_give_reason(source, "node '%s': %s", source->job->target,
                            q_json_string(task, "error", "the VM has stopped there"));
        source->view.peer_lost = true;
        return;
    }
    if (strcmp(state, "recovering") == 0 && offers != source->offers) {
        source->offers = offers;
        bool sent = send_rest(source, qmp, &failed);
        migrate_stamp(&source->job->call, "%s%s",
                      sent ? "sending the rest of its memory over a new connection"
                           : "cannot reconnect yet: ",
                      sent ? "" : failed->message);
    }
    g_usleep(ASK_EACH_MS * 1000);
}

bool
guest_migrate_has_switched(uint32_t vmid)
{
    g_autofree char *stopped = migrate_stopped_path(vmid);

    return access(stopped, F_OK) == 0;
}

/* A task that was killed leaves the file behind, and the VM may have returned since. QEMU cannot be
 * asked, because the task holds its monitor. */
static bool
is_sending_rest(const GuestCall *call)
{
    if (!guest_migrate_has_switched(call->vmid) || !guest_running(call->vmid)) {
        return false;
    }
    g_autofree char *home = call->cfs != NULL ? guest_find_node(call->cfs, call->vmid, NULL) : NULL;
    return operation_worker(call->vmid, OPERATION_MIGRATE) != 0
           || (home != NULL && !g_str_equal(home, cfs_client_node(call->cfs)));
}

void
guest_migrate_await_rest(const GuestCall *call, QWait *wait)
{
    if (wait->expired || !is_sending_rest(call)) {
        return;
    }
    guest_say(call, "VM %u: waiting until its memory has reached the migration's target",
              call->vmid);
    while (q_wait_pause(wait, NULL) && is_sending_rest(call)) {
    }
}
