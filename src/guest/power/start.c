#include <signal.h>
#include <sys/stat.h>
#include <unistd.h>
#include "guest/config/cluster_shutdown.h"
#include "guest/config/down.h"
#include "guest/config/host.h"
#include "guest/config/import_hold.h"
#include "guest/config/sync.h"
#include "guest/config/volume_claims.h"
#include "guest/core/line_faults.h"
#include "guest/core/pending.h"
#include "guest/core/snapshot.h"
#include "guest/core/volumes.h"
#include "guest/device/cloudinit.h"
#include "guest/device/cpu.h"
#include "guest/device/devices.h"
#include "guest/device/hook.h"
#include "guest/device/pci.h"
#include "guest/device/ports.h"
#include "guest/device/resources.h"
#include "guest/fault/disk_faults.h"
#include "guest/operation/addresses.h"
#include "guest/operation/restore_guard.h"
#include "guest/operation/stored.h"
#include "guest/power/lifecycle_priv.h"
#include "guest/power/restore_task.h"
#include "guest/power/state.h"
#include "guest/qemu/changes.h"
#include "guest/qemu/frozen.h"
#include "guest/qemu/gate.h"
#include "guest/qemu/gate_notes.h"
#include "guest/qemu/kill_mark.h"
#include "guest/qemu/nfs_writes.h"
#include "guest/qemu/qmp.h"
#include "guest/volume/disks.h"
#include "guest/volume/image_locks.h"
#include "guest/volume/restore_mount.h"
#include "storage/activation.h"
#include "storage/config/state.h"
#include "storage/medium.h"
#include "sys/clock.h"
#include "sys/file.h"
#include "sys/paths.h"
#include "sys/realtime.h"
#include "sys/wait.h"

/*
 * Start (S40, S41): enter the gate, commit the run record, only then QEMU, stopped, then `cont`.
 * The order is the point: whoever is too late finds the gate closed, the lease gone or the record
 * taken, before a process exists.
 */

#define START_S 30
#define HUGE_PAGES_S 150
#define INCOMING_S 300
#define BALLOON_POLL_S 2
#define STORAGE_WAIT_MS 15000   /* the storage monitor reports a storage within 10 s */
#define STORAGE_NOTICED_MS 3000 /* and the LRM reads that report within 1.5 s */
#define STORAGE_POLL_MS 500

typedef struct {
    const GuestCall *call;
    GuestFile *file;
    GuestConfig *config; /* of the file, with pending changes applied */
    GPtrArray *freed;    /* volumes that the pending changes give up */
    GuestBuild build;
    char *start_id;
    char *outside; /* the cgroup that we came from; NULL: no gates here */
    bool prioritized;
    QFileLock *expected;  /* by a synchronous job */
    LiveRestore *restore; /* (nullable): the VM runs from a backup */

    /* Of a saved state; NULL: a cold start */
    char *state;    /* volume */
    bool suspended; /* it is the guest's own, and used up by this start */
} Start;

static void
start_clear(Start *start)
{
    guest_file_free(start->file);
    g_clear_pointer(&start->freed, g_ptr_array_unref);
    guest_build_clear(&start->build);
    g_free(start->start_id);
    g_free(start->outside);
    g_free(start->state);
    q_file_unlock(start->expected);
    live_restore_free(start->restore);
}
G_DEFINE_AUTO_CLEANUP_CLEAR_FUNC(Start, start_clear)

/* ------------------------------------------------------------------ before the commit */

/* A QEMU that has powered off, but that nobody told to quit, is not running for its user. */
static bool
check_not_running(const GuestCall *call, GError **error)
{
    GuestProcess process;

    if (!guest_process(call->vmid, &process)) {
        return true;
    }
    g_autofree char *status = guest_qmp_status(call->vmid, NULL);
    if (g_strcmp0(status, "shutdown") != 0) {
        return q_set_error(error, Q_ERROR_EXISTS, "VM %u already running", call->vmid);
    }
    guest_say(call, "the VM has powered off; stopping its QEMU");
    guest_end_request(call->vmid);
    guest_process_signal(&process, SIGKILL);
    return guest_process_wait(&process, GUEST_PROOF_MS)
           || q_set_error(error, Q_ERROR_TIMEOUT, "process %d of VM %u does not end", process.pid,
                          call->vmid);
}

static bool
check_config(const Start *start, GError **error)
{
    const GuestSection *section = guest_config_main(start->file->config);
    GPtrArray *warnings = guest_config_warnings(start->file->config);

    if (guest_get_bool(section, "template", false)) {
        return q_set_error(error, Q_ERROR_INVALID, "you can't start a vm if it's a template");
    }
    for (guint i = 0; i < warnings->len; i++) {
        guest_say(start->call, "WARN: %s: %s", start->file->path, (char *)warnings->pdata[i]);
    }
    return guest_file_check_power_lock(start->file, start->call->skiplock || start->suspended,
                                       error);
}

/* HA is disarmed until an import is confirmed; this holds even if it is armed by other means.
 */
static bool
check_import(const GuestCall *call, GError **error)
{
    g_autofree char *state = guest_import_state(call->cfs, NULL);

    if (state == NULL || !guest_import_state_holds(state)) {
        return true;
    }
    if (guest_is_guarded(call)) {
        return q_set_error(error, Q_ERROR_BUSY, "cannot start VM %u: " IMPORT_HOLD_TEXT,
                           call->vmid);
    }
    g_autofree char *moved = guest_import_moved_disks(call->cfs, call->vmid, error);
    if (g_strcmp0(moved, "") != 0) {
        return moved != NULL
               && q_set_error(error, Q_ERROR_CONFLICT,
                              "cannot start VM %u: %s; attach the new volume with 'qm set', or "
                              "keep the old one with 'pvecm import --confirm --force'",
                              call->vmid, moved);
    }
    guest_say(call, "WARN: the import is not confirmed: VM %u must not run on the old cluster too",
              call->vmid);
    return true;
}

/* Where the guest goes on from, if it does not boot. */
static bool
find_state(Start *start, GError **error)
{
    const char *name = start->call->state_of;
    const GuestSection *main = guest_config_main(start->file->config);
    const GuestSection *from =
        name != NULL ? guest_config_snapshot(start->file->config, name) : main;
    bool suspended = g_strcmp0(guest_get(main, "lock"), "suspended") == 0;

    if (name == NULL && !suspended) {
        return true;
    }
    if (from == NULL || guest_get(from, "vmstate") == NULL) {
        return q_set_error(error, Q_ERROR_NOT_FOUND,
                           name != NULL ? "snapshot '%s' has no memory saved"
                                        : "the VM is suspended, but its saved memory is missing: "
                                          "after qm unlock it boots normally",
                           name);
    }
    start->state = g_strdup(guest_get(from, "vmstate"));
    start->suspended = name == NULL;
    return true;
}

void
guest_build_clear(GuestBuild *build)
{
    g_clear_pointer(&build->cpu_here, g_free);
    g_clear_pointer(&build->volumes, g_hash_table_unref);
    g_clear_pointer(&build->mtus, g_hash_table_unref);
    g_clear_pointer(&build->pci, g_hash_table_unref);
    g_clear_pointer(&build->mapped, g_hash_table_unref);
    g_clear_pointer(&build->cpu_models, q_section_config_free);
    g_clear_pointer(&build->command, guest_command_free);
}

/* HA also guards a VM that starts before HA is armed after a cluster shutdown, and the disks that a
 * running VM gets later. */
static bool
is_managed(const GuestCall *call)
{
    g_auto(GuestHa) ha = { 0 };

    return guest_ha_read(call->cfs, call->vmid, &ha, NULL) && ha.managed;
}

static GuestPadding
padding_of(const GuestSection *section, const GuestBuild *build)
{
    if (build->machine != NULL) {
        return build->is_padded ? GUEST_PADDING_KEPT : GUEST_PADDING_NONE;
    }
    return build->host.kvm && guest_get_bool(section, "kvm", true) ? GUEST_PADDING_NONE
                                                                   : GUEST_PADDING_IF_NEEDED;
}

bool
guest_build(const GuestCall *call, const GuestSection *section, GuestBuild *build, GError **error)
{
    g_autoptr(StorageSet) set = storage_set_read(call->cfs, error);

    if (set == NULL || !guest_host_look(cfs_client_node(call->cfs), &build->host, error)) {
        return false;
    }
    if (build->cpu != NULL) {
        bool kvm = build->host.kvm && guest_get_bool(section, "kvm", true);

        build->host.cpu = build->cpu_here =
            guest_cpu_continue(build->host.node, section, build->cpu, kvm, error);
        if (build->cpu_here == NULL) {
            return false;
        }
    }
    build->volumes = build->defers_locks ? guest_disks_open_unlocked(set, section, error)
                                         : guest_disks_open(set, section, error);
    if (build->volumes != NULL && build->restore != NULL
        && !live_restore_use_overlays(build->restore, build->volumes, error)) {
        return false;
    }
    build->mtus = build->volumes != NULL ? guest_host_bridge_mtu(section, error) : NULL;
    build->mapped = build->mtus != NULL
                        ? guest_devices_mapped(call->cfs, section, build->host.node, error)
                        : NULL;
    if (build->mapped == NULL) {
        return false;
    }
    guest_pci_apply("", call->vmid, build->mapped);
    build->pci = guest_devices_pci(section, build->mapped);
    build->host.mapped = build->mapped;
    build->host.pci = build->pci;
    build->host.machine = build->machine;
    build->host.nets_mtu = build->nets_mtu;
    build->host.padding = padding_of(section, build);
    build->host.guarded = guest_is_guarded(call) || is_managed(call);
    build->host.volumes = build->volumes;
    build->host.bridge_mtu = build->mtus;
    build->host.keyboard = guest_default_keyboard(call->cfs);
    build->host.cpu_models = build->cpu_models = guest_cpu_models(call->cfs);
    build->command = guest_qemu_command(call->vmid, section, &build->host, error);
    for (guint i = 0; build->command != NULL && i < build->command->notes->len; i++) {
        guest_say(call, "%s", (char *)build->command->notes->pdata[i]);
    }
    return build->command != NULL;
}

/* @lost: (out): the storage monitor has reported the storage that is not ready */
static bool
storages_are_ready(CfsClient *cfs, const GPtrArray *ids, bool *lost)
{
    g_autoptr(StorageSet) set = storage_set_read(cfs, NULL);
    g_autoptr(JsonObject) states = storage_states_read(cfs, cfs_client_node(cfs));

    for (guint i = 0; set != NULL && i < ids->len; i++) {
        Storage *storage = storage_get(set, ids->pdata[i], NULL);
        bool reported = states != NULL && json_object_has_member(states, ids->pdata[i]);

        *lost = storage != NULL && storage_is_lost(storage);
        if (*lost || (storage != NULL && !reported && !storage_activate(storage, NULL))) {
            return false;
        }
    }
    return true;
}

/* The LRM waits for a lost storage without counting failed starts. Right after a boot it does not
 * know yet that one is lost, so a start lasts until the storage is ready or the LRM knows. */
static void
wait_for_storages(const GuestCall *call, const GuestConfig *config)
{
    g_autoptr(GuestNeeds) needs = guest_needs_new(config, call->vmid);
    g_autoptr(GPtrArray) ids = guest_needs_storages(needs, false);
    QWait wait = q_wait_begin(STORAGE_WAIT_MS, STORAGE_POLL_MS);
    bool lost = false;

    while (!storages_are_ready(call->cfs, ids, &lost)) {
        if (lost) {
            wait.deadline_ms = MIN(wait.deadline_ms, q_clock_mono_ms() + STORAGE_NOTICED_MS);
        }
        if (!q_wait_pause(&wait, NULL)) {
            return;
        }
    }
}

/* In the configuration too: a live migration builds the target's QEMU from it. */
static void
eject(GuestSection *section, const char *key)
{
    g_autoptr(QPropertyString) drive = guest_get_properties(section, key, NULL);

    q_property_set(drive, "file", "none");
    q_property_set(drive, "size", NULL);
    q_property_set(drive, "format", NULL);
    g_autofree char *text = q_property_string_text(drive);
    guest_set(section, key, text);
}

static bool
meet_needs(Start *start, const GuestNeeds *needs, GError **error)
{
    const GuestCall *call = start->call;
    g_autoptr(StorageSet) set = storage_set_read(call->cfs, error);

    if (set == NULL) {
        return false;
    }
    storage_batch_begin(set);
    g_autoptr(GuestNode) node = guest_node_probe(call->cfs, set, needs);
    storage_batch_end(set);
    if (start->state != NULL) {
        guest_node_ignore_configured_cpu(node);
    }
    g_autoptr(GPtrArray) obstacles = guest_needs_check_start(needs, node, true);
    g_autofree char *why = guest_obstacles_text(obstacles, true);
    if (why != NULL) {
        return q_set_error(error, Q_ERROR_IO, "%s", why);
    }
    for (guint i = 0; i < obstacles->len; i++) {
        const GuestObstacle *obstacle = obstacles->pdata[i];

        guest_say(call, "WARN: %s", obstacle->text);
        if (obstacle->kind == GUEST_OBSTACLE_MEDIUM) {
            eject(guest_config_main(start->config), obstacle->key);
        }
    }
    return true;
}

/* Of the main section alone: a start from a saved state leaves changes pending. */
static GuestNeeds *
needs_of(const Start *start)
{
    g_autoptr(GuestConfig) config = guest_config_parse(NULL);

    guest_section_copy(guest_config_main(start->config), guest_config_main(config));
    return guest_needs_new(config, start->call->vmid);
}

static bool
reserve_pci(const Start *start, GError **error)
{
    const GuestCall *call = start->call;
    const GuestSection *section = guest_config_main(start->config);
    g_autoptr(GHashTable) mapped =
        guest_devices_mapped(call->cfs, section, cfs_client_node(call->cfs), error);

    return mapped != NULL && guest_pci_reserve("", call->vmid, section, mapped, error);
}

/* A comment that is not UTF-8 would be rewritten with loss, so the VM starts as its file is. */
static bool
keeps_file(const Start *start)
{
    return guest_config_is_lossy(start->file->config);
}

static bool
commit_record(Start *start, const GuestRecord *record, GError **error)
{
    g_autofree char *text =
        keeps_file(start) ? g_strdup(start->file->text) : guest_config_text(start->config);

    return guest_claim(start->call, start->file, text, start->freed, record, start->start_id, error)
           || q_prefix_error(error, "VM %u was not started: ", start->call->vmid);
}

/* ------------------------------------------------------------------ after the commit */

static bool
has_host_pci(const GuestSection *section)
{
    for (int n = 0; n < 16; n++) {
        g_autofree char *key = g_strdup_printf("hostpci%d", n);

        if (guest_get(section, key) != NULL) {
            return true;
        }
    }
    return false;
}

/* Seconds that QEMU may take: more for much memory (it may be zeroed first, and all of it if a
 * device of the host reads it) and many cards. */
static int
start_timeout_s(const GuestCall *call, const GuestSection *section, const GuestCommand *command)
{
    int64_t seconds = MAX(START_S, guest_config_memory_mib(section) / 1024);

    if (has_host_pci(section)) {
        seconds *= 4;
    }
    if (guest_get(section, "hugepages") != NULL) {
        seconds = MAX(seconds, HUGE_PAGES_S);
    }
    if (guest_command_option(command, "-incoming") != NULL) {
        seconds = MAX(seconds, INCOMING_S);
    }
    return call->timeout_s > 0 ? call->timeout_s : (int)seconds + 5 * (int)command->ports->len;
}

bool
guest_run_qemu(const GuestCall *call, const GuestSection *section, const GuestCommand *command,
               const char *start_id, GuestRunFlags flags, GError **error)
{
    g_autofree char *variable = g_strdup_printf(GUEST_START_ENV "=%s", start_id);
    GuestLaunch launch = { section, command, variable,
                           start_timeout_s(call, section, command) * 1000, flags };
    g_autofree char *said = NULL;

    if (!q_file_make_dir(Q_GUEST_RUN_DIR, 0755, error)
        || !guest_huge_pages_ready(section, guest_config_memory_mib(section), error)
        || !guest_ports_make(call, command->ports, error)
        || !guest_launch_confined(call, &launch, &said, error)) {
        return false;
    }
    if (*said != '\0') {
        guest_say(call, "%s", said);
    }
    return nfs_writes_record(call->vmid, error) && disk_faults_check_opened(call, section, error);
}

bool
guest_set_links(Qmp *qmp, const GuestCommand *command, GError **error)
{
    for (guint i = 0; i < command->links_down->len; i++) {
        JsonObject *arguments = json_object_new();

        json_object_set_string_member(arguments, "name", command->links_down->pdata[i]);
        json_object_set_boolean_member(arguments, "up", FALSE);
        if (!qmp_do(qmp, "set_link", arguments, QMP_COMMAND_MS, error)) {
            return false;
        }
    }
    return true;
}

void
guest_watch_memory(Qmp *qmp)
{
    JsonObject *arguments = json_object_new();

    json_object_set_string_member(arguments, "path", "/machine/peripheral/balloon0");
    json_object_set_string_member(arguments, "property", "guest-stats-polling-interval");
    json_object_set_int_member(arguments, "value", BALLOON_POLL_S);
    qmp_do(qmp, "qom-set", arguments, QMP_COMMAND_MS, NULL);
}

/* It boots with its lower bound, and gets more as the node can spare it. A saved state has its
 * balloon as it was. */
static bool
set_balloon(Qmp *qmp, const Start *start, GError **error)
{
    const GuestSection *section = guest_config_main(start->config);
    int64_t target = guest_get_int(section, "balloon", 0);

    if (start->state != NULL || target <= 0 || target >= guest_config_memory_mib(section)) {
        return true;
    }
    return qmp_do(qmp, "balloon", q_json_with_int("value", target * 1024 * 1024), QMP_COMMAND_MS,
                  error);
}

/* The hardware that the state was saved with, to the letter. */
static bool
build_for_state(Start *start, GError **error)
{
    const char *name = start->call->state_of;
    const GuestSection *main = guest_config_main(start->file->config);
    const GuestSection *from =
        name != NULL ? guest_config_snapshot(start->file->config, name) : main;

    start->build.cpu = guest_get(from, "runningcpu");
    start->build.machine = guest_get(from, "runningmachine");
    start->build.nets_mtu = guest_get(from, "running-nets-host-mtu");
    start->build.is_padded = guest_get_bool(from, "running-padded", false);
    if (!guest_build(start->call, main, &start->build, error)) {
        return false;
    }
    g_ptr_array_add(start->build.command->argv, g_strdup("-incoming"));
    g_ptr_array_add(start->build.command->argv, g_strdup("defer"));
    return true;
}

/* The state is forgotten before the guest runs: used a second time it would meet disks that have
 * gone on without it. */
static bool
forget_state(const Start *start, GError **error)
{
    const GuestCall *call = start->call;
    g_autoptr(GuestFile) file = guest_file_read(call->cfs, NULL, call->vmid, error);

    if (file == NULL) {
        return false;
    }
    guest_set(guest_config_main(file->config), "lock", NULL);
    g_autoptr(GPtrArray) freed = g_ptr_array_new_with_free_func(g_free);
    guest_forget_state(guest_config_main(file->config), freed);
    return operation_write(call, file, (OperationUpdate){ freed }, error);
}

static bool
load_state(const Start *start, Qmp *qmp, GError **error)
{
    const GuestCall *call = start->call;
    g_autoptr(StorageSet) set = storage_set_read(call->cfs, error);
    g_autofree char *path =
        set != NULL ? storage_open_path(set, start->state, NULL, NULL, error) : NULL;

    if (path == NULL) {
        return false;
    }
    guest_say(call, "loading the VM's memory from '%s'", start->state);
    if (!guest_state_load(call, qmp, path, error)) {
        return false;
    }
    return !start->suspended || forget_state(start, error);
}

static bool
let_run(Start *start, GError **error)
{
    bool frozen = guest_get_bool(guest_config_main(start->config), "freeze", false);
    g_autoptr(Qmp) qmp = qmp_connect(start->call->vmid, QMP_CONNECT_MS, error);

    if (qmp == NULL || (start->state != NULL && !load_state(start, qmp, error))) {
        return false;
    }
    guest_changes_go_on(qmp, start->call->vmid);
    if (start->expected != NULL) {
        g_clear_pointer(&qmp, qmp_free);
        guest_sync_attach(start->call, false, &start->expected);
        qmp = qmp_connect(start->call->vmid, QMP_CONNECT_MS, error);
    }
    if (qmp == NULL) {
        return false;
    }
    guest_watch_memory(qmp);
    guest_start_mark(start->call->vmid);
    Effect paused = { EFFECT_PAUSED, .owner = "", .subject = "running" };
    return guest_set_links(qmp, start->build.command, error) && set_balloon(qmp, start, error)
           && (frozen
               || (start->call->paused ? operation_record(start->call->vmid, &paused, error)
                                       : qmp_do(qmp, "cont", NULL, QMP_COMMAND_MS, error)));
}

/* Neither a process nor a record stays of a start that failed. */
void
guest_undo_start(const GuestCall *call, const char *outside)
{
    g_autoptr(GError) error = NULL;
    GuestProcess process;

    guest_end_request(call->vmid);
    if (guest_process(call->vmid, &process)) {
        guest_process_signal(&process, SIGKILL);
        guest_process_wait(&process, GUEST_PROOF_MS);
    }
    if (outside != NULL && !gate_leave(outside, &error)) {
        guest_say(call, "WARN: %s",
                  error->message); /* still inside: the record stays for reconciliation */
        return;
    }
    if (!guest_finish(call, &error)) {
        guest_say(call, "WARN: %s", error->message);
    }
}

/* What the first boot is told, on record now as the guest's own to write (S52). */
static bool
write_cloudinit(const Start *start, GError **error)
{
    g_autoptr(StorageSet) set = storage_set_read(start->call->cfs, error);

    return set != NULL
           && (start->state != NULL
                   ? guest_cloudinit_restore(start->call, set, start->config, error)
                   : guest_cloudinit_write(start->call, set, guest_config_main(start->config),
                                           error));
}

/* On record, its own disks are ours alone (S39); who holds any other may be alive, and must not be
 * shut out. Without it the guest runs as well, but may wait. */
static void
take_disks(const Start *start)
{
    g_autoptr(StorageSet) set = storage_set_read(start->call->cfs, NULL);
    g_autoptr(GPtrArray) images = guest_images(guest_config_main(start->config));

    for (guint i = 0; set != NULL && i < images->len; i++) {
        const GuestImage *image = images->pdata[i];
        g_autoptr(GError) error = NULL;

        if (guest_volume_is_exclusive(guest_config_main(start->config), image->key,
                                      start->call->vmid)
            && !storage_take(set, image->volume, &error)) {
            guest_say(start->call, "WARN: %s may be slow to respond: %s", image->key,
                      error->message);
        }
    }
}

static gboolean
is_deferred(gpointer key, gpointer volume, gpointer data)
{
    return ((const GuestVolume *)volume)->deferred;
}

/* Before take_disks(), these would have waited for the lock of a dead node. */
static bool
open_deferred(const Start *start, GError **error)
{
    if (g_hash_table_find(start->build.volumes, is_deferred, NULL) == NULL) {
        return true;
    }
    g_autoptr(StorageSet) set = storage_set_read(start->call->cfs, error);
    g_autoptr(GHashTable) volumes =
        set != NULL ? guest_disks_open(set, guest_config_main(start->config), error) : NULL;
    return volumes != NULL;
}

/* A start by HA has a higher CPU weight than the running HA VMs, so that the VMs that were
 * recovered first delay the others less. The VM itself never runs with that weight. */
static void
prioritize(Start *start, bool high)
{
    if (guest_is_guarded(start->call) && start->prioritized != high) {
        start->prioritized = high;
        gate_prioritize(start->call->generation, start->call->vmid, high);
        q_session_prioritize(getpid(), high);
    }
}

static bool
mount_backup(const Start *start, GError **error)
{
    return start->restore == NULL || live_restore_is_complete(start->restore)
           || (restore_mount_start(start->call->cfs, start->restore, error)
               && restore_mount_confirm(start->call->vmid, error));
}

/* Returns: (nullable): the path of a local disk on which QEMU cannot start */
static const char *
find_locked_image(const Start *start)
{
    GHashTableIter iter;
    gpointer key, value;

    g_hash_table_iter_init(&iter, start->build.volumes);
    while (g_hash_table_iter_next(&iter, &key, &value)) {
        const GuestVolume *volume = value;

        if (volume->path != NULL && !volume->shared
            && guest_volume_is_exclusive(guest_config_main(start->config), key, start->call->vmid)
            && image_is_locked(volume->path, IMAGE_ANY_LOCKER)) {
            return volume->path;
        }
    }
    return NULL;
}

/* An administrator may work on a disk for hours, and failed starts would leave an HA VM in the
 * state error. The LRM aborts this wait when the start is not wanted any more. */
static bool
wait_for_image_locks(const Start *start, GError **error)
{
    const GuestCall *call = start->call;
    const char *announced = NULL, *path = NULL;
    bool was_locked = false;

    while (guest_is_guarded(call) && (path = find_locked_image(start)) != NULL) {
        if (image_lock_is_contested(call->vmid) && image_lock_end_tools(call, path)) {
            was_locked = true;
            continue;
        }
        if (path != announced) {
            g_autofree char *vm = image_lock_other_vm(path, IMAGE_ANY_LOCKER, call->vmid);
            g_autofree char *holder = vm != NULL ? g_strdup(vm) : image_lock_holder(path);

            guest_say(call, "WARN: waiting for %s, which has locked '%s'", holder, path);
            announced = path;
            was_locked = true;
        }
        g_usleep((gulong)STORAGE_POLL_MS * 1000);
    }
    /* The holder may have changed the image. */
    return !was_locked || guest_check_disks(call, error);
}

static bool
is_protected(const Start *start)
{
    return start->call->protect != NULL && !start->call->paused && start->restore == NULL;
}

static bool
run(Start *start, GError **error)
{
    if (is_protected(start)) {
        start->expected = start->call->protect->expect(start->call, false);
    }
    guest_addresses_prepare(start->call);
    take_disks(start);
    bool done =
        operation_record(start->call->vmid, &(Effect){ EFFECT_STARTED, .run = start->start_id },
                         error)
        && mount_backup(start, error) && open_deferred(start, error)
        && write_cloudinit(start, error) && guest_pci_bind("", start->call->vmid, error)
        && guest_run_qemu(start->call, guest_config_main(start->config), start->build.command,
                          start->start_id, start->prioritized ? GUEST_RUN_URGENT : 0, error);
    /* G8: until here, a failure leaves every replica as current as it was. */
    done = done
           && (start->call->begin_writes == NULL
               || start->call->begin_writes(start->call, start->start_id, error));
    prioritize(start, false);
    done = done && let_run(start, error);
    if (done) {
        guest_pci_confirm("", start->call->vmid);
        image_lock_end_contest(start->call->vmid);
    } else {
        guest_undo_start(start->call, start->outside);
    }
    operation_forget(start->call->vmid, EFFECT_STARTED, NULL);
    return done;
}

void
guest_share_cpu(const GuestCall *call, const GuestSection *section)
{
    const char *limit = guest_get(section, "cpulimit");
    g_autoptr(GError) error = NULL;

    if (!gate_limit_cpu(call->vmid, limit != NULL ? g_ascii_strtod(limit, NULL) : 0,
                        guest_get_int(section, "cpuunits", 100), &error)
        && (limit != NULL || guest_get(section, "cpuunits") != NULL)) {
        guest_say(call, "WARN: cpulimit and cpuunits have no effect: %s", error->message);
    }
}

/* The claim may take volumes out of the configuration. */
static bool
claim_disks(Start *start, GError **error)
{
    const GuestCall *call = start->call;

    if (call->claim == NULL) {
        return true;
    }
    GuestFile *file =
        call->claim(call, error) ? guest_file_read(call->cfs, NULL, call->vmid, error) : NULL;
    if (file == NULL || file->version == start->file->version) {
        guest_file_free(file);
        return file != NULL;
    }
    guest_file_free(start->file);
    start->file = file;
    g_clear_pointer(&start->state, g_free);
    start->suspended = false;
    return find_state(start, error) && check_config(start, error);
}

/* A hook script may be what unlocks or mounts the disks. */
static bool
check_disks(const Start *start, bool after_hook, GError **error)
{
    bool has_hook = guest_get(guest_config_main(start->file->config), "hookscript") != NULL;

    return has_hook != after_hook || guest_check_disks(start->call, error);
}

/* After a reboot, a start may come before the reconciliation. The record is removed first, so that
 * the hook does not run again if this start fails. */
static void
end_run_of_earlier_boot(const Start *start)
{
    const GuestCall *call = start->call;
    g_auto(GuestRecord) record = { 0 };

    if (guest_get(guest_config_main(start->file->config), "hookscript") != NULL
        && guest_record_read(call->cfs, call->vmid, &record, NULL)
        && record.kind == GUEST_RECORD_DEAD && !record.migrating
        && g_str_equal(record.node, cfs_client_node(call->cfs))
        && guest_record_remove(call->cfs, call->vmid, record.start_id, NULL)) {
        guest_hook_end_run(call, true);
    }
}

/* A pending drive that cannot be claimed stays pending, or it would keep an HA VM down after a
 * failover. */
static void
apply_pending(const Start *start, const GuestChange *change)
{
    GuestSection *pending = guest_config_pending(start->config);
    g_autoptr(GPtrArray) keys = guest_section_keys(pending);
    g_autoptr(GuestConfig) next = guest_is_guarded(start->call) && keys->len > 0
                                      ? guest_config_effective(start->config)
                                      : NULL;
    g_autoptr(GPtrArray) kept = g_ptr_array_new_with_free_func(g_free); /* keys and values */

    for (guint i = 0; next != NULL && i < keys->len; i++) {
        g_autoptr(GError) cause = NULL;

        if (!guest_claims_check(start->call, guest_config_main(next), keys->pdata[i], &cause)) {
            guest_say(start->call, "WARN: a change stays pending: %s", cause->message);
            g_ptr_array_add(kept, g_strdup(keys->pdata[i]));
            g_ptr_array_add(kept, g_strdup(guest_get(pending, keys->pdata[i])));
        }
    }
    for (guint i = 0; i < kept->len; i += 2) {
        guest_set(pending, kept->pdata[i], NULL);
    }
    guest_pending_apply(start->config, change);
    for (guint i = 0; i < kept->len; i += 2) {
        guest_set(guest_config_pending(start->config), kept->pdata[i], kept->pdata[i + 1]);
    }
}

static bool
start_inside(Start *start, GError **error)
{
    const GuestCall *call = start->call;
    g_auto(GuestRecord) record = { 0 };
    GuestChange change = { .vmid = call->vmid };

    start->file = guest_file_read(call->cfs, NULL, call->vmid, error);
    if (start->file == NULL || !find_state(start, error) || !check_config(start, error)
        || !check_not_running(call, error) || !check_import(call, error)
        || !live_restore_find(call->cfs, start->file, &start->restore, error)) {
        return false;
    }
    end_run_of_earlier_boot(start);
    if (!guest_settle_record(call, &record, error)) {
        return false;
    }
    guest_hook_end_run(call, false);
    start->build.restore = start->restore;
    if (is_protected(start)) {
        call->protect->catch_up(call);
    }
    prioritize(start, true);
    start->freed = g_ptr_array_new_with_free_func(g_free);
    change.freed = start->freed;
    start->start_id = g_uuid_string_random();
    if (guest_is_guarded(call)) {
        wait_for_storages(call, start->file->config);
    }
    if (!disk_faults_check_start(call, NULL, error) || !check_disks(start, false, error)
        || !claim_disks(start, error)) {
        return false;
    }
    start->config = start->file->config;
    if (start->state == NULL && !keeps_file(start)) { /* else pending changes wait for a boot */
        apply_pending(start, &change);
        guest_forget_state(guest_config_main(start->config), start->freed); /* after an unlock */
        guest_cloudinit_written(start->config);
    }
    g_autoptr(GuestNeeds) needs = needs_of(start);
    if (!guest_hook(call, "pre-start", error) || !check_disks(start, true, error)
        || !meet_needs(start, needs, error)
        || !disk_faults_check_start(call, guest_config_main(start->config), error)
        || !reserve_pci(start, error)) {
        return false;
    }
    if (!(start->state != NULL
              ? build_for_state(start, error)
              : guest_build(call, guest_config_main(start->config), &start->build, error))
        || !wait_for_image_locks(start, error) || !commit_record(start, &record, error)) {
        guest_pci_release("", call->vmid, NULL); /* nothing is bound yet */
        return false;
    }
    bool runs = run(start, error);
    if (guest_is_guarded(call)) {
        guest_record_note_down(call->cfs, call->vmid, &record);
    }
    if (!runs) {
        return false;
    }
    guest_hook_begin_run(call);
    guest_share_cpu(call, guest_config_main(start->config));
    guest_hook(call, "post-start", NULL);
    return true;
}

static bool
waits_for_hook(const GuestCall *call)
{
    return guest_hook_post_stop_is_due(call->vmid)
           && (guest_is_guarded(call) || !guest_running(call->vmid));
}

/* The VM's post-stop hook may hold the lock. A timeout would leave the VM down, and HA would count
 * it as a failed start. After a reboot, the hook may become due during the first wait. */
static Operation *
begin_start(const GuestCall *call, GError **error)
{
    enum { CLEANUP_MS = 10000 };

    if (!waits_for_hook(call)) {
        g_autoptr(GError) cause = NULL;
        Operation *operation = operation_begin(call, OPERATION_START, &cause);

        if (operation != NULL) {
            return operation;
        }
        if (!g_error_matches(cause, Q_ERROR, Q_ERROR_BUSY) || !waits_for_hook(call)) {
            q_propagate_error(error, &cause);
            return NULL;
        }
    }
    return operation_begin_within(call, OPERATION_START, GUEST_POST_STOP_MS + CLEANUP_MS, error);
}

bool
guest_start(const GuestCall *call, GError **error)
{
    g_auto(Start) start = { .call = call, .build.defers_locks = true };

    /* HA would count a refusal as a failed start, and relocate the VM. */
    if (!guest_is_guarded(call) && !guest_check_no_cluster_shutdown("start", call->vmid, error)) {
        return false;
    }
    if (guest_runs_for_backup(call)) {
        return guest_resume(call, error);
    }
    g_autoptr(Operation) operation = begin_start(call, error);
    if (operation == NULL || !guest_end_orphans(call, error)
        || !guest_enter_gate(call, false, &start.outside, error)) {
        return false;
    }
    bool done = start_inside(&start, error);
    if (start.restore != NULL) {
        restore_task_reset_backoff(call->vmid); /* the node starts the task that copies the disks */
    }
    prioritize(&start, false);
    /* Nothing can be started from here any more: out, so that the gate holds the guest alone. */
    if (start.outside != NULL) {
        gate_leave(start.outside, NULL);
        gate_notes_end_task(call->vmid);
        gate_tidy(call->generation, call->vmid);
    }
    if (done) {
        guest_down_forget(call->cfs, call->vmid);
    }
    return done;
}
