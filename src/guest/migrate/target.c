#include <errno.h>
#include <signal.h>
#include <string.h>
#include <sys/random.h>
#include <unistd.h>
#include "guest/config/down.h"
#include "guest/qemu/kill_mark.h"
#include "guest/config/sync.h"
#include "guest/core/volumes.h"
#include "guest/device/agent.h"
#include "guest/device/cloudinit.h"
#include "guest/device/hook.h"
#include "guest/device/ports.h"
#include "guest/fault/disk_faults.h"
#include "guest/migrate/target_priv.h"
#include "guest/qemu/changes.h"
#include "guest/migrate/handover.h"
#include "sys/clock.h"
#include "sys/file.h"
#include "sys/tcp.h"
#include "sys/wait.h"

/*
 * The side to which a guest comes. It enters its gate first, like any start (S41), and waits there,
 * paused: it lets the guest run only on a committed COMMIT, and is gone when there is an ABORT.
 */

#define LISTEN_WAIT_MS 60000 /* until the source's stream must have come */
#define EVENT_MS 100
#define FATE_MS 5     /* between looks at the record while QEMU starts, or has lost the stream */
#define WORD_MS 500   /* for the source to say that it has ended the stream */
#define CLOSE_MS 2000 /* after "completed" the COMMIT is looked for at short intervals */
#define ASK_AFTER_MS 1500 /* of silence after "completed" until the source is asked */
#define ASK_EACH_MS 500
#define RETRY_RUN_MS 10000 /* the source waits 30 s for the result */
#define MEMBERS_EACH_MS 2000
#define LOST_LOOKS 4
#define STATE_MAX 65536

static void
target_clear(Target *target)
{
    guest_file_free(target->file);
    guest_config_free(target->config);
    guest_build_clear(&target->build);
    qmp_free(target->qmp);
    qmp_free(target->urgent);
    channels_receiver_free(target->channels);
    g_free(target->psk);
    g_free(target->outside);
    q_file_unlock(target->expected);
    g_free(target->source_start);
    g_clear_pointer(&target->lock, operation_end);
}
G_DEFINE_AUTO_CLEANUP_CLEAR_FUNC(Target, target_clear)

static void
kill_qemu(uint32_t vmid)
{
    GuestProcess process;

    if (guest_process(vmid, &process)) {
        guest_process_signal(&process, SIGKILL);
    }
}

static void
tidy_up(Target *target)
{
    g_clear_pointer(&target->qmp, qmp_free);
    /* The kernel takes as long to remove a port as to end a QEMU: both at once. */
    kill_qemu(target->job->call.vmid);
    guest_ports_pull(target->job->call.vmid);
    migrate_tls_remove(NULL, target->job->call.vmid);
    guest_undo_start(&target->job->call, target->outside);
}

/* ------------------------------------------------------------------ what others see of it */

void
target_tell_state(const Target *target, const char *state, const char *error)
{
    const GuestCall *call = &target->job->call;
    g_autofree char *path = migrate_state_path(call->vmid);
    g_autoptr(JsonObject) object = json_object_new();

    json_object_set_string_member(object, "id", target->job->id);
    json_object_set_string_member(object, "source", target->job->source);
    json_object_set_string_member(object, "state", state);
    json_object_set_string_member(object, "address", target->job->address);
    json_object_set_int_member(object, "port", target->port);
    if (target->channels != NULL && strcmp(state, "listening") == 0) {
        json_object_set_string_member(object, "key", channels_receiver_key(target->channels));
    } else if (target->psk != NULL && strcmp(state, "listening") == 0) {
        json_object_set_string_member(object, "key", target->psk);
    }
    json_object_set_int_member(object, "offers", target->offers);
    json_object_set_boolean_member(object, "stays-paused", target->job->paused);
    q_json_set_optional(object, "error", error);
    if (target->view.qemu == MIGRATION_QEMU_COMPLETED) {
        json_object_set_boolean_member(object, "whole", TRUE); /* post-copy: its memory, too */
    }
    if (target->completed_ms != 0) {
        int64_t until_ms = target->ran_ms != 0 ? target->ran_ms : q_clock_mono_ms();
        json_object_set_int_member(object, "paused-ms", until_ms - target->completed_ms);
    }
    g_autofree char *text = q_json_object_text(object, Q_JSON_COMPACT);
    Q_BEST_EFFORT(q_file_write_atomic(path, text, strlen(text), 0600, NULL));
}

JsonObject *
guest_incoming_state(uint32_t vmid)
{
    g_autofree char *path = migrate_state_path(vmid);
    size_t length;
    g_autofree char *text = q_file_read(path, STATE_MAX, &length, NULL);

    return text != NULL ? q_json_parse_object(text, length, NULL) : NULL;
}

bool
guest_check_arrived(uint32_t vmid, GError **error)
{
    g_autoptr(JsonObject) task = guest_incoming_state(vmid);

    return task == NULL || !g_str_equal(q_json_string(task, "state", ""), "listening")
           || operation_worker(vmid, OPERATION_INCOMING) == 0
           || q_set_error(error, Q_ERROR_CONFLICT,
                          "VM %u is being migrated: try again when that has ended", vmid);
}

JsonObject *
guest_outgoing_state(uint32_t vmid)
{
    JsonObject *object = json_object_new();
    GuestProcess process;
    bool running = guest_process(vmid, &process);
    MigrationProgress progress = { 0 };

    json_object_set_boolean_member(object, "running", running);
    if (!running) {
        return object;
    }
    if (migrate_is_broken(vmid)) {
        json_object_set_boolean_member(object, "broken", TRUE);
        return object;
    }
    g_autoptr(Qmp) qmp = qmp_connect(vmid, QMP_CONNECT_MS, NULL);
    if (qmp != NULL && migrate_query_source(qmp, &progress, NULL)) {
        json_object_set_boolean_member(object, "completed",
                                       progress.qemu == MIGRATION_QEMU_COMPLETED);
        migration_progress_clear(&progress);
    }
    return object;
}

/* ------------------------------------------------------------------ before the stream */

/* PREPARE names this node, this boot: from then on it answers for the guest. */
static bool
check_record(Target *target, GError **error)
{
    const GuestIncoming *job = target->job;
    CfsClient *cfs = job->call.cfs;
    g_autoptr(GPtrArray) migs = cfs_migs(cfs, job->call.vmid, NULL, error);
    const CfsMig *mig = migs != NULL && migs->len > 0 ? migs->pdata[0] : NULL;

    if (migs == NULL) {
        return false;
    }
    if (mig == NULL || strcmp(mig->id, job->id) != 0
        || strcmp(mig->target, cfs_client_node(cfs)) != 0
        || strcmp(mig->target_boot, cfs_client_boot(cfs)) != 0) {
        return q_set_error(error, Q_ERROR_CONFLICT,
                           "VM %u: this migration is not recorded in the cluster", job->call.vmid);
    }
    target->source_start = g_strdup(mig->start_id);
    target->migration = (Migration){
        .cfs = cfs,
        .vmid = job->call.vmid,
        .id = job->id,
        .source_start = target->source_start,
        .source = job->source,
        .target = cfs_client_node(cfs),
        .target_boot = cfs_client_boot(cfs),
        .volumes = job->volumes,
        .generation = job->call.generation,
    };
    target->view.early = job->postcopy;
    return true;
}

static bool
over(const Target *target, GError **error)
{
    if (target->view.fate == MIGRATION_TARGET) {
        return q_set_error(error, Q_ERROR_CONFLICT,
                           "VM %u was handed over, but its QEMU on this node has exited",
                           target->job->call.vmid);
    }
    return q_set_error(error, Q_ERROR_CONFLICT, "the migration of VM %u was aborted%s%s",
                       target->job->call.vmid, target->why != NULL ? ": " : "",
                       target->why != NULL ? target->why : "");
}

static void
add_urgent_monitor(uint32_t vmid, GPtrArray *argv)
{
    g_autofree char *path = qmp_socket_path(vmid, "qmp-urgent");

    g_ptr_array_add(argv, g_strdup("-chardev"));
    g_ptr_array_add(argv, g_strdup_printf("socket,id=urgent,path=%s,server=on,wait=off", path));
    g_ptr_array_add(argv, g_strdup("-mon"));
    g_ptr_array_add(argv, g_strdup("chardev=urgent,mode=control"));
}

static bool
run_qemu(Target *target, GError **error)
{
    const GuestIncoming *job = target->job;

    target->file = guest_file_read(job->call.cfs, job->source, job->call.vmid, error);
    if (target->file == NULL) {
        return false;
    }
    target->config = guest_config_parse(target->file->text);
    guest_volumes_renamed(target->config, job->volumes);
    GuestSection *section = guest_config_main(target->config);
    target->build.machine = job->machine; /* of the QEMU there, whatever is newest here */
    target->build.nets_mtu = job->nets_mtu;
    target->build.is_padded = job->is_padded;
    target->build.cpu = job->cpu;
    if (!guest_hook_arriving(&job->call, job->source, "pre-start", &target->given_up, error)
        || !disk_faults_check_start(&job->call, section, error)
        || !guest_cloudinit_arrive(&job->call, target->config, error)
        || !guest_build(&job->call, section, &target->build, error)) {
        return false;
    }
    GuestCommand *command = target->build.command;
    if (command->kvm != job->kvm) {
        return q_set_error(
            error, Q_ERROR_UNSUPPORTED, "VM %u runs %s KVM there, which node '%s' cannot continue",
            job->call.vmid, job->kvm ? "with" : "without", cfs_client_node(job->call.cfs));
    }
    g_ptr_array_add(command->argv, g_strdup("-incoming"));
    g_ptr_array_add(command->argv, g_strdup("defer"));
    if (job->postcopy) {
        add_urgent_monitor(job->call.vmid, command->argv);
    }
    if (g_atomic_int_get(&target->given_up)) {
        return over(target, error); /* nothing needs to be made that only has to go again */
    }
    return guest_run_qemu(&job->call, section, command, job->id,
                          job->postcopy ? GUEST_RUN_POSTCOPY : 0, error);
}

/* The port that QEMU has chosen. */
static bool
read_port(Target *target, GError **error)
{
    g_autoptr(JsonNode) answer =
        qmp_command(target->qmp, "query-migrate", NULL, QMP_COMMAND_MS, error);
    JsonObject *object =
        answer != NULL && JSON_NODE_HOLDS_OBJECT(answer) ? json_node_get_object(answer) : NULL;
    JsonArray *sockets = object != NULL ? q_json_array(object, "socket-address") : NULL;

    if (answer == NULL) {
        return false;
    }
    if (sockets != NULL && json_array_get_length(sockets) > 0) {
        const char *port = q_json_string(json_array_get_object_element(sockets, 0), "port", "0");
        target->port = (int)g_ascii_strtoull(port, NULL, 10);
    }
    return target->port > 0
           || q_set_error(error, Q_ERROR_IO, "QEMU does not report where it listens");
}

static bool
take_stream(Target *target, GError **error)
{
    const char *address = target->job->address;
    bool v6 = strchr(address, ':') != NULL;
    g_autofree char *uri = g_strdup_printf(v6 ? "tcp:[%s]:%d,to=%d" : "tcp:%s:%d,to=%d", address,
                                           Q_TCP_TRANSFER_FIRST, Q_TCP_TRANSFER_LAST);

    return qmp_do(target->qmp, "migrate-incoming", q_json_with_string("uri", uri), QMP_COMMAND_MS,
                  error)
               ? read_port(target, error)
               : q_prefix_error(error,
                                "cannot listen on a port from %d to %d: ", Q_TCP_TRANSFER_FIRST,
                                Q_TCP_TRANSFER_LAST);
}

enum { PSK_BYTES = 32 };

/* The source gets the key over the nodes' authenticated connection. */
static bool
require_psk(Target *target, GError **error)
{
    uint8_t bytes[PSK_BYTES];
    GString *key = g_string_new(NULL);
    bool is_random = getrandom(bytes, sizeof bytes, 0) == sizeof bytes;

    for (size_t i = 0; is_random && i < sizeof bytes; i++) {
        g_string_append_printf(key, "%02x", bytes[i]);
    }
    target->psk = g_string_free(key, FALSE);
    return (is_random || q_set_error_errno(error, errno, "cannot generate a key"))
           && migrate_tls_add_key(target->qmp, target->job->call.vmid, target->psk, true, error)
           && qmp_do(target->qmp, "migrate-set-parameters",
                     q_json_with_string("tls-creds", MIGRATE_OBJECT), QMP_COMMAND_MS, error);
}

static bool
take_channels(Target *target, GError **error)
{
    const GuestIncoming *job = target->job;
    g_autofree char *path = qmp_socket_path(job->call.vmid, CHANNELS_SOCKET);
    g_autofree char *uri = g_strconcat("unix:", path, NULL);

    if (!migrate_set_channels(target->qmp, job->channels, error)
        || !qmp_do(target->qmp, "migrate-incoming", q_json_with_string("uri", uri), QMP_COMMAND_MS,
                   error)) {
        return false;
    }
    target->channels = channels_receiver_new(job->call.vmid, job->address, job->channels, error);
    target->port = target->channels != NULL ? channels_receiver_port(target->channels) : 0;
    return target->channels != NULL;
}

static void
expect_bitmaps(const Target *target)
{
    g_autoptr(GPtrArray) images = guest_images(guest_config_main(target->config));

    for (guint i = 0; target->job->bitmaps && i < images->len; i++) {
        handover_begin(target->qmp, target->job->id, ((const GuestImage *)images->pdata[i])->key);
    }
}

static bool
listen_for_source(Target *target, GError **error)
{
    static const char *const capabilities[] = { "events", "late-block-activate", "return-path",
                                                NULL };
    static const char *const postcopy[] = { "postcopy-ram", NULL };
    const GuestIncoming *job = target->job;

    target->qmp = qmp_connect(job->call.vmid, QMP_CONNECT_MS, error);
    if (job->postcopy) {
        target->urgent = qmp_connect_urgent(job->call.vmid, error);
    }
    if (target->qmp == NULL || (job->postcopy && target->urgent == NULL)
        || !guest_set_links(target->qmp, target->build.command, error)
        || !migrate_set_capabilities(target->qmp, capabilities, true, error)
        || (job->postcopy && !migrate_set_capabilities(target->qmp, postcopy, true, error))) {
        return false;
    }
    expect_bitmaps(target);
    return job->channels > 0
               ? take_channels(target, error)
               : (job->insecure || require_psk(target, error)) && take_stream(target, error);
}

/* ------------------------------------------------------------------ while QEMU starts */

typedef struct {
    Migration migration;
    int over, *given_up;
    int interval_ms;
} Watch;

/* The source may end it at any time, and whoever waits for a QEMU that starts hears nothing: it
 * ends as soon as there is one. */
static gpointer
watch_fate(gpointer data)
{
    Watch *watch = data;
    g_autoptr(CfsClient) cfs = cfs_client_connect("quorate-migrate", NULL);

    watch->migration.cfs = cfs;
    while (cfs != NULL && !g_atomic_int_get(&watch->over)) {
        MigrationFate fate = migrate_fate(&watch->migration);

        if (fate == MIGRATION_TARGET) {
            break; /* the VM is ours, whatever is recorded later */
        }
        if (fate == MIGRATION_SOURCE || fate == MIGRATION_NOBODY) {
            g_atomic_int_set(watch->given_up, 1);
            kill_qemu(watch->migration.vmid);
        }
        g_usleep((gulong)watch->interval_ms * 1000);
    }
    return NULL;
}

static bool
begin_listening(Target *target, GError **error)
{
    Watch watch = { .migration = target->migration,
                    .given_up = &target->given_up,
                    .interval_ms = FATE_MS };
    GThread *thread = g_thread_new("fate", watch_fate, &watch);
    bool listens = run_qemu(target, error) && listen_for_source(target, error);

    g_atomic_int_set(&watch.over, 1);
    g_thread_join(thread);
    if (!target->given_up) {
        return listens;
    }
    target->view.fate = MIGRATION_SOURCE;
    g_clear_error(error);
    return over(target, error);
}

/* ------------------------------------------------------------------ while it comes */

/* A conversation that has broken off is begun anew: QEMU may well live. */
static bool
ask_qemu(Target *target, MigrationProgress *progress)
{
    uint32_t vmid = target->job->call.vmid;

    if (target->qmp != NULL && migrate_query(target->qmp, progress, NULL)) {
        return true;
    }
    g_clear_pointer(&target->qmp, qmp_free);
    target->qmp = guest_running(vmid) ? qmp_connect(vmid, QMP_CONNECT_MS, NULL) : NULL;
    return migrate_query(target->qmp, progress, NULL);
}

/* Before that it cannot be let run. */
static bool
has_devices(Qmp *qmp)
{
    g_autoptr(JsonNode) answer = qmp_command(qmp, "query-status", NULL, QMP_COMMAND_MS, NULL);

    return answer != NULL && JSON_NODE_HOLDS_OBJECT(answer)
           && strcmp(q_json_string(json_node_get_object(answer), "status", ""), "inmigrate") != 0;
}

void
target_look_at_qemu(Target *target)
{
    MigrationProgress progress = { 0 };

    if (target->view.qemu == MIGRATION_QEMU_COMPLETED && guest_running(target->job->call.vmid)) {
        return;
    }
    if (target->broken_ms != 0) {
        target->view.qemu = MIGRATION_QEMU_GONE;
        return;
    }
    if (!ask_qemu(target, &progress)) {
        /* Post-copy: it may itself wait for memory that has not come. */
        bool waits = target->view.early && guest_running(target->job->call.vmid);
        target->view.qemu = !waits                ? MIGRATION_QEMU_GONE
                            : target->ran_ms == 0 ? MIGRATION_QEMU_ACTIVE
                                                  : MIGRATION_QEMU_INTERRUPTED;
        return;
    }
    bool ahead =
        progress.qemu == MIGRATION_QEMU_POSTCOPY || progress.qemu == MIGRATION_QEMU_INTERRUPTED;
    target->loading = ahead && target->completed_ms == 0 && !has_devices(target->qmp);
    target->view.qemu = target->loading ? MIGRATION_QEMU_ACTIVE : progress.qemu;
    target->streaming = target->streaming || progress.qemu != MIGRATION_QEMU_NONE;
    if ((target->view.qemu == MIGRATION_QEMU_COMPLETED
         || target->view.qemu == MIGRATION_QEMU_POSTCOPY)
        && target->completed_ms == 0) {
        target->completed_ms = q_clock_mono_ms();
    }
    migration_progress_clear(&progress);
}

void
target_look_at_source(Target *target)
{
    int64_t now_ms = q_clock_mono_ms();
    const GuestIncoming *job = target->job;

    /* The source first catches up with the writes to local disks, for as long as that takes. If it
     * fails or dies meanwhile, its node records the ABORT. */
    bool has_disks = job->volumes != NULL && job->volumes[0] != '\0';
    target->view.stalled =
        !target->streaming && !has_disks && now_ms - target->began_ms > LISTEN_WAIT_MS;
    if (now_ms - target->members_ms < MEMBERS_EACH_MS) {
        return;
    }
    target->members_ms = now_ms;
    g_autoptr(JsonObject) members =
        cfs_client_call(job->call.cfs, "members", NULL, CFS_TIMEOUT_MS, NULL);
    JsonObject *list = members != NULL ? q_json_object(members, "nodelist") : NULL;
    JsonObject *member = list != NULL ? q_json_object(list, job->source) : NULL;
    bool online = member != NULL && q_json_bool(member, "online", false);
    target->lost_looks = online || list == NULL ? 0 : target->lost_looks + 1;
    target->lost_ms = online ? 0 : target->lost_ms != 0 ? target->lost_ms : now_ms;
    /* What has been handed over here is not given up for a cut that may end. */
    target->view.peer_lost =
        target->view.fate == MIGRATION_TARGET
            ? target->lost_ms != 0 && now_ms - target->lost_ms > TARGET_MEMORY_MS
            : target->lost_looks >= LOST_LOOKS;
}

/* Complete here, and no COMMIT comes: if the source stands still for good, it is for us to commit;
 * if it cannot be asked, its death must be proven in the very update (S34). */
static void
ask_source(Target *target)
{
    int64_t now_ms = q_clock_mono_ms();

    if (target->view.qemu != MIGRATION_QEMU_COMPLETED
        || now_ms - target->completed_ms < ASK_AFTER_MS
        || now_ms - target->asked_ms < ASK_EACH_MS) {
        return;
    }
    target->asked_ms = now_ms;
    GuestSourceState there = target->job->ask_source(target->job->data);
    target->view.peer_completed = there == GUEST_SOURCE_OVER;
    if (there == GUEST_SOURCE_UNKNOWN && migrate_commit(&target->migration, true, NULL)) {
        migrate_stamp(&target->job->call, "node '%s' is fenced: the VM continues on this node",
                      target->job->source);
        migrate_tell_cluster(&target->migration, "completed by its target", "the source is fenced");
    }
}

static bool
is_failure(JsonObject *event)
{
    JsonObject *data = q_json_object(event, "data");

    return g_strcmp0(q_json_string(event, "event", NULL), "MIGRATION") == 0 && data != NULL
           && g_strcmp0(q_json_string(data, "status", NULL), "failed") == 0;
}

void
target_wait_a_little(Target *target)
{
    g_autoptr(GError) error = NULL;

    if (target->view.qemu == MIGRATION_QEMU_COMPLETED || target->loading) {
        bool soon = target->loading || q_clock_mono_ms() - target->completed_ms < CLOSE_MS;
        g_usleep((soon ? 5 : EVENT_MS) * 1000);
        return;
    }
    g_autoptr(JsonObject) event = qmp_event(target->qmp, EVENT_MS, &error);
    if (event == NULL && error->code != Q_ERROR_TIMEOUT) {
        g_clear_pointer(&target->qmp, qmp_free); /* it has ended, or hung up */
    } else if (event != NULL && !target->view.early && is_failure(event)) {
        /* QEMU ends now, but takes its time, and answers nobody meanwhile. What it had here is of
         * no use to anybody, whatever the records will say. */
        target->broken_ms = q_clock_mono_ms();
        tidy_up(target);
    }
}

static void
report_run(Target *target)
{
    const GuestCall *call = &target->job->call;

    target->runs = true;
    target->ran_ms = q_clock_mono_ms();
    target_tell_state(target, "running", NULL);
    migrate_stamp(call, "VM %u %s on this node", call->vmid,
                  target->job->paused ? "stays paused" : "runs");
}

void
target_try_run(Target *target)
{
    if (!target->runs && target->qmp != NULL
        && migrate_let_run(target->qmp, target->job->paused, NULL)) {
        report_run(target);
    }
}

/* The VM is complete and ours. A lost connection to QEMU, or a program that has one of its images
 * open for a moment, must not cost the guest its memory. */
static bool
retry_run(Target *target, GError **error)
{
    uint32_t vmid = target->job->call.vmid;

    for (QWait wait = q_wait_begin(RETRY_RUN_MS, EVENT_MS);;) {
        g_autoptr(GError) cause = NULL;

        g_clear_pointer(&target->qmp, qmp_free);
        target->qmp = qmp_connect(vmid, QMP_CONNECT_MS, &cause);
        if (target->qmp != NULL && migrate_let_run(target->qmp, target->job->paused, &cause)) {
            report_run(target);
            return true;
        }
        if (!guest_running(vmid) || !q_wait_pause(&wait, NULL)) {
            return q_propagate_error(error, &cause);
        }
    }
}

/* Returns: true if the guest runs here */
static bool
let_run(Target *target, GError **error)
{
    const GuestCall *call = &target->job->call;
    g_autoptr(GError) left = NULL;

    /* Its disks are no copy any more. It is ours and complete: nothing may keep it from running. */
    if (call->claim != NULL && !call->claim(call, &left)) {
        migrate_stamp(call, "WARN: %s", left->message);
    }
    guest_changes_go_on(target->qmp, call->vmid);
    if (target->expected != NULL) {
        g_clear_pointer(&target->qmp, qmp_free);
        guest_sync_attach(call, true, &target->expected);
        target->qmp = qmp_connect(call->vmid, QMP_CONNECT_MS, NULL);
    }
    if (target->view.qemu != MIGRATION_QEMU_COMPLETED) {
        migrate_tls_stop(target->qmp, NULL); /* the last moment when QEMU surely answers */
    }
    target_try_run(target);
    bool whole = target->view.qemu == MIGRATION_QEMU_COMPLETED;
    if (!whole) {
        /* A QEMU that waits for a page does not respond, for as long as the stream takes. */
        if (!target->runs) {
            target_tell_state(target, "listening", NULL); /* the devices have arrived */
            target->ran_ms = q_clock_mono_ms();
        }
        whole = target_take_memory(target, error);
        if (whole && target->runs) {
            target_tell_state(target, "running", NULL);
        }
    }
    whole = whole && (target->runs || retry_run(target, error));
    migrate_tls_remove(target->qmp, call->vmid);
    g_clear_pointer(&target->qmp, qmp_free); /* the handover of dirty bitmaps needs the monitor */
    if (whole) {
        /* Not before: the limit would hold for the stream, and for us while the guest waits. */
        guest_share_cpu(call, guest_config_main(target->config));
        target_expect_connections(target); /* for packets that were flooded here meanwhile */
        guest_hook_begin_run(call);
        guest_hook_arriving(call, target->job->source, "post-start", NULL, NULL);
    }
    return whole;
}

static bool
receive(Target *target, GError **error)
{
    for (;;) {
        g_autoptr(GError) failed = NULL;

        target_look_at_qemu(target);
        target->view.fate = migrate_fate(&target->migration);
        target_look_at_source(target);
        ask_source(target);
        if (!target->view.early || target->view.fate != MIGRATION_TARGET) {
            target->listened_ms = q_clock_mono_ms(); /* a request would prolong the pause */
        } else if (target_source_has_ended(target)) {
            target->view.peer_lost = true;
        }
        switch (migration_target_next(&target->view)) {
        case MIGRATION_COMMIT:
            if (!migrate_commit(&target->migration, false, &failed)) {
                target->view.refused = failed->code == Q_ERROR_CONFLICT;
            } else {
                migrate_tell_cluster(&target->migration, "completed by its target",
                                     "all data had arrived, but the source did not confirm");
            }
            break;
        case MIGRATION_ABORT:
            if (target->broken_ms != 0 && q_clock_mono_ms() - target->broken_ms < WORD_MS) {
                g_usleep(FATE_MS
                         * 1000); /* mostly the source has ended it, and is about to say so */
                break;
            }
            target->why = target->view.peer_lost ? "the source node is lost"
                          : target->view.stalled ? "no data arrived"
                                                 : "the stream has failed";
            migrate_stamp(&target->job->call, "aborting: %s", target->why);
            if (!migrate_abort(&target->migration, &failed) && failed->code != Q_ERROR_CONFLICT) {
                g_usleep(EVENT_MS * 1000); /* else the source was quicker */
            }
            break;
        case MIGRATION_RUN:
            return let_run(target, error);
        case MIGRATION_END:
            return over(target, error);
        default:
            target_wait_a_little(target);
        }
    }
}

/* With multifd, a QEMU whose stream has stopped may wait for it in its main loop, and respond to no
 * command. */
static bool
receive_watched(Target *target, GError **error)
{
    Watch watch = { .migration = target->migration,
                    .given_up = &target->given_up,
                    .interval_ms = EVENT_MS };
    GThread *thread = target->channels != NULL ? g_thread_new("fate", watch_fate, &watch) : NULL;
    bool arrived = receive(target, error);

    g_atomic_int_set(&watch.over, 1);
    if (thread != NULL) {
        g_thread_join(thread);
    }
    return arrived;
}

/* ------------------------------------------------------------------ all of it */

static bool
incoming(Target *target, GError **error)
{
    const GuestCall *call = &target->job->call;

    target->lock = operation_begin(call, OPERATION_INCOMING, error);
    if (target->lock == NULL) {
        return false;
    }
    target_tell_state(target, "starting",
                      NULL); /* whoever reads this without the lock: we are dead */
    if (guest_running(call->vmid)) {
        return q_set_error(error, Q_ERROR_EXISTS, "VM %u already has a QEMU on this node",
                           call->vmid);
    }
    if (!guest_enter_gate(call, false, &target->outside, error)) {
        return false;
    }
    bool arrived = false;
    if (check_record(target, error) && begin_listening(target, error)) {
        guest_end_unmark(call->vmid);
        /* After post-copy's switch, the source cannot be a replica yet. */
        if (call->protect != NULL && !target->job->postcopy) {
            target->expected = call->protect->expect(call, true);
        }
        target_expect_connections(target);
        target->began_ms = q_clock_mono_ms();
        target_tell_state(target, "listening", NULL);
        migrate_stamp(call, "waiting for VM %u at %s, port %d", call->vmid, target->job->address,
                      target->port);
        arrived = receive_watched(target, error);
    }
    if (!arrived) {
        if (target->broken_ms == 0 || target->view.fate == MIGRATION_TARGET) {
            tidy_up(target);
        }
        if (target->view.fate == MIGRATION_TARGET) {
            guest_down_note_start(call->cfs, call->vmid, "its migration failed after the handover");
        }
        if (target->config != NULL && target->view.fate == MIGRATION_SOURCE) {
            guest_cloudinit_leave(call, target->config);
        }
    } else if (target->outside != NULL) {
        gate_leave(target->outside, NULL);
    }
    return arrived;
}

void
guest_incoming_refuse(const GuestIncoming *job, const char *why)
{
    Target target = { .job = job };

    target_tell_state(&target, "failed", why);
}

bool
guest_incoming(const GuestIncoming *job, GError **error)
{
    g_auto(Target) target = { .job = job };
    g_autoptr(GError) failed = NULL;

    if (incoming(&target, &failed)) {
        g_clear_pointer(&target.lock, operation_end);
        if (job->volumes != NULL) {
            guest_agent_trim(&job->call);
        }
        return true;
    }
    guest_incoming_refuse(job, failed->message);
    return q_propagate_error(error, &failed);
}
