#include "ha/suspend/freezer.h"
#include <signal.h>
#include <string.h>
#include <unistd.h>
#include "guest/device/ports.h"
#include "guest/operation/operation.h"
#include "guest/qemu/gate_boost.h"
#include "guest/qemu/gate_notes.h"
#include "guest/qemu/process.h"
#include "guest/qemu/qmp.h"
#include "guest/qemu/qmp_fence.h"
#include "ha/suspend/blocks.h"
#include "sys/clock.h"
#include "sys/file.h"
#include "sys/paths.h"

enum {
    POLL_US = 2000,
    TASK_WAIT_MS = 15000, /* for a task that had paused the VM for an instant of its own */
    TASK_EXIT_MS = 200,
    THAW_WAIT_MS = 5000,
    AGENT_WAIT_MS = 10000,
    TEXT_MAX_BYTES = 1 << 20,
    KERNEL_THREAD = 0x00200000, /* PF_KTHREAD in /proc/PID/stat */
    EXITING = 0x00000004,       /* PF_EXITING */
};

#define TPM_EXPORTER "qemu-storage-da" /* guest/device/tpm.c; the kernel truncates the name */

struct Freezer {
    FreezerDone done;
    gpointer data;
    GHashTable *monitors; /* VMID -> QmpFence, from the freeze to the end of the thaw */
    GPtrArray *thaws;     /* Thaw */
};

typedef enum { STAGE_STOP, STAGE_THREADS, STAGE_SYNC, STAGE_DONE } Stage;

/* What happens to a VM that does not drain, which decides how long it may take. */
typedef enum { DRAIN_OPTIONAL, DRAIN_OR_BLOCK_HOST, DRAIN_OR_DIE } Drain;

/* A VM that is being frozen. */
typedef struct {
    uint32_t vmid;
    QmpFence *monitor;
    Stage stage; /* what it waits for */
    Drain drain;
    GArray *threads; /* pid_t: not yet seen stopped */
    GArray *pids;
    WritePaths *paths;
    FileSync *sync;
    char *obstacle;     /* why S53 kills it; or NULL */
    bool helper_writes; /* a process beside QEMU may have a write under way */
} Subject;

/* One HA_STEP_FREEZE. */
typedef struct {
    CfsGeneration generation;
    const FreezerPlan *plan;
    GPtrArray *subjects;
    int64_t cut_ms;                   /* when all VMs lose their network, and most are frozen */
    int64_t deadlines_ms[STAGE_DONE]; /* for those that need to drain */
    int64_t block_ms;                 /* earlier: a filter on every device takes time too */
    bool is_cut;
    const char *host_obstacle;
} Freeze;

typedef struct {
    HaStep *step;
    uint32_t vmid;
    int64_t began_ms;
    FileSync *sync;
} Thaw;

static QmpFence *
monitor_of(const Freezer *freezer, uint32_t vmid)
{
    return g_hash_table_lookup(freezer->monitors, GUINT_TO_POINTER(vmid));
}

static QmpFence *
open_monitor(Freezer *freezer, uint32_t vmid)
{
    g_hash_table_remove(freezer->monitors, GUINT_TO_POINTER(vmid)); /* it serves one client */
    g_hash_table_insert(freezer->monitors, GUINT_TO_POINTER(vmid), qmp_fence_open(vmid));
    return monitor_of(freezer, vmid);
}

/* ------------------------------------------------------------------ the plan */

static void
vm_free(gpointer data)
{
    g_free(((FreezerVm *)data)->start_id);
    g_free(data);
}

FreezerPlan *
freezer_plan_new(const char *storage_cfg, const BlockSources *sources)
{
    FreezerPlan *plan = g_atomic_rc_box_new0(FreezerPlan);

    plan->storages = storage_map_new(storage_cfg);
    plan->exemptions = block_exemptions_new(sources);
    plan->vms = g_hash_table_new_full(NULL, NULL, NULL, vm_free);
    return plan;
}

void
freezer_plan_add(FreezerPlan *plan, uint32_t vmid, const HaRun *run, const char *config)
{
    FreezerVm vm = { g_strdup(run->start_id), storage_map_names_client(plan->storages, config),
                     run->migrating };

    g_hash_table_insert(plan->vms, GUINT_TO_POINTER(vmid), g_memdup2(&vm, sizeof vm));
}

FreezerPlan *
freezer_plan_ref(FreezerPlan *plan)
{
    return g_atomic_rc_box_acquire(plan);
}

static void
plan_clear(gpointer data)
{
    FreezerPlan *plan = data;

    storage_map_unref(plan->storages);
    block_exemptions_free(plan->exemptions);
    g_hash_table_unref(plan->vms);
}

void
freezer_plan_unref(FreezerPlan *plan)
{
    g_atomic_rc_box_release_full(plan, plan_clear);
}

/* ------------------------------------------------------------------ threads and processes */

typedef struct {
    char name[16];
    char state;
    bool is_kernel, is_exiting;
} Stat;

/* Source: proc(5), "stat". Returns: false if the thread is gone */
static bool
read_stat(pid_t thread, Stat *stat)
{
    g_autofree char *path = g_strdup_printf("/proc/%d/task/%d/stat", (int)thread, (int)thread);
    g_autofree char *text = q_file_read(path, TEXT_MAX_BYTES, NULL, NULL);
    char *name = text != NULL ? strchr(text, '(') : NULL;
    char *end = text != NULL ? strrchr(text, ')') : NULL;

    if (name == NULL || end == NULL) {
        return false;
    }
    g_auto(GStrv) fields = g_strsplit(end + 2, " ", 8);
    *end = '\0';
    g_strlcpy(stat->name, name + 1, sizeof stat->name);
    stat->state = end[2];
    uint64_t flags = g_strv_length(fields) == 8 ? g_ascii_strtoull(fields[6], NULL, 10) : 0;
    stat->is_kernel = (flags & KERNEL_THREAD) != 0;
    stat->is_exiting = (flags & EXITING) != 0;
    return true;
}

static bool
is_qemu(const Stat *stat)
{
    return g_str_has_prefix(stat->name, "qemu-system-") || g_str_has_prefix(stat->name, "kvm");
}

static bool
threads_have_stopped(GArray *threads)
{
    for (guint i = threads->len; i-- > 0;) {
        Stat stat;

        if (!read_stat(g_array_index(threads, pid_t, i), &stat) || stat.is_kernel
            || stat.state != 'R') {
            g_array_remove_index_fast(threads, i);
        }
    }
    return threads->len == 0;
}

/*
 * A task starts a VM, receives it or changes its disks only in its gate (S41, S52). One that works
 * beside the running VM is frozen and judged with it, like any helper. A process
 * that exits shows no open files, although its writes may still wait in the kernel (S30, S60).
 *
 * Returns: (transfer full): why these processes are not a VM that can be suspended; or NULL
 */
static char *
check_processes(uint32_t vmid, const GArray *pids)
{
    bool has_qemu = false;

    for (guint i = 0; i < pids->len; i++) {
        Stat stat;
        bool exists = read_stat(g_array_index(pids, pid_t, i), &stat);

        if (exists && stat.is_kernel) {
            continue;
        }
        if (!exists || stat.is_exiting) {
            return g_strdup("one of its processes is exiting");
        }
        if (gate_notes_task(vmid, g_array_index(pids, pid_t, i)) == GATE_TASK_OWNS) {
            return g_strdup("a task is starting it or changing its disks");
        }
        has_qemu = has_qemu || is_qemu(&stat);
    }
    return has_qemu ? NULL : g_strdup("its QEMU process has died");
}

/* A frozen thread is in state S, and one that waits for a storage in state D. */
static bool
is_idle(pid_t pid)
{
    g_autofree char *path = g_strdup_printf("/proc/%d/task", (int)pid);
    g_autoptr(GDir) dir = g_dir_open(path, 0, NULL);

    for (const char *name; dir != NULL && (name = g_dir_read_name(dir)) != NULL;) {
        Stat stat;

        if (read_stat((pid_t)g_ascii_strtoll(name, NULL, 10), &stat) && stat.state != 'S') {
            return false;
        }
    }
    return dir != NULL;
}

static bool
has_cached_file(const WritePaths *paths, pid_t pid)
{
    for (guint i = 0; i < paths->cached->len; i++) {
        if (g_array_index(paths->cached, OpenFile, i).pid == pid) {
            return true;
        }
    }
    return false;
}

/* `stop` does not drain the other processes of a VM. The fsync after the freeze does, if they are
 * idle and the daemon that exports a TPM state does not use a storage client of its own. */
static bool
helper_may_write(const GArray *pids, const WritePaths *paths)
{
    for (guint i = 0; i < pids->len; i++) {
        pid_t pid = g_array_index(pids, pid_t, i);
        Stat stat;

        if (!read_stat(pid, &stat) || stat.is_kernel || is_qemu(&stat)) {
            continue;
        }
        bool has_client = strcmp(stat.name, TPM_EXPORTER) == 0 && paths->qemu_client
                          && !has_cached_file(paths, pid);
        if (has_client || !is_idle(pid)) {
            return true;
        }
    }
    return false;
}

/* ------------------------------------------------------------------ S53 */

static void
subject_free(gpointer data)
{
    Subject *subject = data;

    g_clear_pointer(&subject->threads, g_array_unref);
    g_clear_pointer(&subject->pids, g_array_unref);
    write_paths_free(subject->paths);
    file_sync_free(subject->sync);
    g_free(subject->obstacle);
    g_free(subject);
}

/* Returns: whether that thaw had yet to continue the VM */
static bool
interrupt_thaw(Freezer *freezer, uint32_t vmid)
{
    for (guint i = 0; i < freezer->thaws->len; i++) {
        const Thaw *thaw = freezer->thaws->pdata[i];

        if (thaw->vmid == vmid) {
            const HaSuspended *vm = thaw->step->vms->pdata[0];
            const QmpFenceState *state = qmp_fence_poll(monitor_of(freezer, vmid));
            bool owes = vm->was_running && !state->was_paused && !state->resumed;

            g_ptr_array_remove_index(freezer->thaws, i);
            return owes;
        }
    }
    return false;
}

static GPtrArray *
ask_to_stop(Freezer *freezer, const HaStep *step, const GPtrArray *gates)
{
    GPtrArray *subjects = g_ptr_array_new_with_free_func(subject_free);

    for (guint i = 0; i < gates->len; i++) {
        const Gate *gate = gates->pdata[i];
        g_autofree char *sid = g_strdup_printf("vm:%u", gate->vmid);

        if (!gate->populated || cfs_generation_compare(gate->generation, step->generation) != 0
            || ha_suspended_find(step->vms, sid) != NULL) {
            continue;
        }
        Subject *subject = g_new0(Subject, 1);
        subject->vmid = gate->vmid;
        bool owes_continue = interrupt_thaw(freezer, gate->vmid);
        gate_boost_threads(gate->generation, gate->vmid);
        subject->monitor = open_monitor(freezer, gate->vmid);
        qmp_fence_stop(subject->monitor, owes_continue);
        g_ptr_array_add(subjects, subject);
    }
    return subjects;
}

static const FreezerVm *
known_of(const FreezerPlan *plan, uint32_t vmid)
{
    return g_hash_table_lookup(plan->vms, GUINT_TO_POINTER(vmid));
}

static WritePaths *
find_paths(const FreezerPlan *plan, uint32_t vmid, const GArray *pids)
{
    const FreezerVm *known = known_of(plan, vmid);

    return write_paths_find(plan->storages, pids, known != NULL && known->qemu_client);
}

static void
examine(const Freeze *freeze, Subject *subject)
{
    subject->pids = gate_members(freeze->generation, subject->vmid, "cgroup.procs");
    if (subject->pids == NULL) {
        return;
    }
    subject->paths = find_paths(freeze->plan, subject->vmid, subject->pids);
    if (subject->obstacle == NULL) { /* afterwards: none had exited during that scan */
        subject->obstacle = check_processes(subject->vmid, subject->pids);
    }
    subject->helper_writes = helper_may_write(subject->pids, subject->paths);
    if (qmp_fence_poll(subject->monitor)->stopped) {
        subject->sync = file_sync_new(subject->paths->cached);
        file_sync_begin(subject->sync);
    }
}

static bool
is_late(const Freeze *freeze, const Subject *subject)
{
    if (!freeze->is_cut || subject->drain == DRAIN_OPTIONAL) {
        return freeze->is_cut;
    }
    if (subject->drain == DRAIN_OR_BLOCK_HOST && !qmp_fence_poll(subject->monitor)->stopped) {
        return q_clock_mono_ms() >= freeze->block_ms;
    }
    return q_clock_mono_ms() >= freeze->deadlines_ms[subject->stage];
}

/* A thread that has had no CPU time since the freeze is still shown as running. It cannot return
 * to user space or to the guest, so only a drain has to wait for it. */
static void
advance(const Freeze *freeze, Subject *subject)
{
    const QmpFenceState *state = qmp_fence_poll(subject->monitor);

    if (subject->stage == STAGE_STOP
        && (state->stopped || state->closed || is_late(freeze, subject))) {
        if (gate_set_frozen(freeze->generation, subject->vmid, true, NULL)) {
            subject->threads = gate_members(freeze->generation, subject->vmid, "cgroup.threads");
        }
        subject->stage = subject->threads != NULL ? STAGE_THREADS : STAGE_DONE;
    }
    if (subject->stage == STAGE_THREADS
        && (threads_have_stopped(subject->threads) || is_late(freeze, subject))) {
        examine(freeze, subject);
        subject->stage = STAGE_SYNC;
    }
    if (subject->stage == STAGE_SYNC
        && (subject->sync == NULL || file_sync_state(subject->sync) != FILE_SYNC_PENDING
            || is_late(freeze, subject))) {
        subject->stage = STAGE_DONE;
    }
}

/* Only a hint, because the VM may not be frozen yet. */
static Drain
drain_of(const Freeze *freeze, uint32_t vmid, const GateSockets *sockets)
{
    g_autoptr(GArray) pids = gate_members(freeze->generation, vmid, "cgroup.procs");

    if (pids == NULL) {
        return DRAIN_OPTIONAL;
    }
    g_autoptr(WritePaths) paths = find_paths(freeze->plan, vmid, pids);
    write_paths_add_sockets(paths, vmid, pids, sockets);
    if (paths->obstacle != NULL || paths->directory
        || (!paths->kernel_client && paths->unblockable == NULL)) {
        return DRAIN_OPTIONAL;
    }
    return paths->unblockable != NULL || freeze->host_obstacle != NULL ? DRAIN_OR_DIE
                                                                       : DRAIN_OR_BLOCK_HOST;
}

static void
cut_off(Freeze *freeze)
{
    g_autoptr(GateSockets) sockets = NULL;

    for (guint i = 0; i < freeze->subjects->len; i++) {
        Subject *subject = freeze->subjects->pdata[i];

        if (subject->stage != STAGE_DONE) {
            sockets = sockets != NULL ? sockets : gate_sockets_all(NULL);
            subject->drain = drain_of(freeze, subject->vmid, sockets);
        }
        if (!guest_ports_set_up(subject->vmid, false) && subject->obstacle == NULL) {
            subject->obstacle = g_strdup("its network ports cannot be taken down");
        }
    }
    freeze->is_cut = true;
}

static void
freeze_subjects(Freeze *freeze)
{
    for (;;) {
        bool is_done = true;

        for (guint i = 0; i < freeze->subjects->len; i++) {
            Subject *subject = freeze->subjects->pdata[i];

            advance(freeze, subject);
            is_done = is_done && subject->stage == STAGE_DONE;
        }
        if (!freeze->is_cut && (is_done || q_clock_mono_ms() >= freeze->cut_ms)) {
            cut_off(freeze);
        } else if (is_done) {
            return;
        } else {
            g_usleep(POLL_US);
        }
    }
}

static const char *
obstacle_of(const Subject *subject, const char *status)
{
    if (subject->paths == NULL) {
        return "its processes cannot be read";
    }
    if (g_strcmp0(status, "inmigrate") == 0) {
        return "it is the target of an unfinished migration";
    }
    if (g_strcmp0(status, "prelaunch") == 0) {
        return "it is being started";
    }
    return subject->obstacle != NULL ? subject->obstacle : subject->paths->obstacle;
}

static HaFrozen *
describe(const Subject *subject, const FreezerPlan *plan, const char *host_obstacle)
{
    const FreezerVm *known = known_of(plan, subject->vmid);
    const QmpFenceState *state = qmp_fence_poll(subject->monitor);
    HaFrozen *frozen = g_new0(HaFrozen, 1);

    frozen->vm = g_new0(HaSuspended, 1);
    *frozen->vm = (HaSuspended){
        .sid = g_strdup_printf("vm:%u", subject->vmid),
        .start_id = known != NULL ? g_strdup(known->start_id) : NULL,
        .since_s = q_clock_wall_s(),
        .was_running = !state->was_paused,
        .was_migrating = known != NULL && known->migrating,
    };
    frozen->obstacle = g_strdup(obstacle_of(subject, state->status));
    frozen->frozen = subject->threads != NULL && subject->threads->len == 0;
    frozen->stopped = state->stopped && !state->closed;
    frozen->continued = state->continued;
    frozen->io_error = state->io_error;
    frozen->writers = state->writers || subject->helper_writes;
    frozen->unsynced = subject->sync == NULL || file_sync_state(subject->sync) != FILE_SYNC_DONE;
    if (subject->paths != NULL) {
        write_paths_describe(subject->paths, host_obstacle, frozen);
    }
    return frozen;
}

bool
freezer_freeze(Freezer *freezer, const HaStep *step, const FreezerPlan *plan, int kill_ms,
               GPtrArray *found, GError **error)
{
    int64_t began_ms = q_clock_mono_ms();
    int64_t end_ms = began_ms + MAX(step->budget_ms, kill_ms);
    g_autoptr(GPtrArray) gates = gate_list(error);

    if (gates == NULL) {
        return false;
    }
    gate_boost_slice();
    g_autoptr(GPtrArray) subjects = ask_to_stop(freezer, step, gates);
    /* The last t/4 is left for the block, and for killing the VMs that have not drained. */
    Freeze freeze = {
        .generation = step->generation,
        .plan = plan,
        .subjects = subjects,
        .host_obstacle = blocks_host_obstacle(plan->exemptions),
        .block_ms = end_ms - (kill_ms * 2 / 3),
        .cut_ms = began_ms + (kill_ms / 3),
        .deadlines_ms = { end_ms - (kill_ms / 3), end_ms - (kill_ms * 7 / 24),
                          end_ms - (kill_ms / 4) },
    };
    freeze_subjects(&freeze);
    if (!gate_set_frozen(freeze.generation, 0, true, error)) {
        return false;
    }
    g_autoptr(GateSockets) sockets = gate_sockets_all(NULL);
    for (guint i = 0; i < subjects->len; i++) {
        Subject *subject = subjects->pdata[i];

        if (subject->paths != NULL) {
            write_paths_add_sockets(subject->paths, subject->vmid, subject->pids, sockets);
        }
        g_ptr_array_add(found, describe(subject, plan, freeze.host_obstacle));
    }
    return true;
}

/* ------------------------------------------------------------------ S56 */

/* A task's locks may have expired during the outage, so it must not continue; its node cleans up
 * after it (S62). It exits before the block is lifted, which destroys its connections. */
static void
kill_tasks(uint32_t vmid)
{
    int64_t deadline_ms = q_clock_mono_ms() + TASK_EXIT_MS;
    g_autoptr(GArray) pids = gate_notes_task_pids(vmid);

    for (guint i = 0; i < pids->len; i++) {
        kill(g_array_index(pids, pid_t, i), SIGKILL);
    }
    for (guint i = 0; i < pids->len; i++) {
        Stat stat;

        while (read_stat(g_array_index(pids, pid_t, i), &stat) && stat.state != 'Z'
               && q_clock_mono_ms() < deadline_ms) {
            g_usleep(POLL_US);
        }
    }
}

bool
freezer_move(const HaStep *step, GError **error)
{
    const HaSuspended *vm = step->vms->pdata[0];
    uint32_t vmid = ha_sid_vmid(vm->sid);

    if (!guest_running(vmid)) {
        return q_set_error(error, Q_ERROR_NOT_FOUND, "its QEMU process has died");
    }
    if (!gate_move_frozen(vmid, step->generation, error)) {
        return false;
    }
    kill_tasks(vmid); /* afterwards, because an exiting process cannot be moved */
    return true;
}

static gpointer
set_guest_time(gpointer vmid)
{
    JsonObject *arguments = json_object_new();
    g_autoptr(JsonNode) pong =
        qmp_agent(GPOINTER_TO_UINT(vmid), "guest-ping", NULL, true, AGENT_WAIT_MS, NULL);

    /* The time is read once the agent is known to respond. */
    json_object_set_int_member(arguments, "time", g_get_real_time() * 1000);
    if (pong == NULL) {
        json_object_unref(arguments);
        return NULL;
    }
    g_autoptr(JsonNode) done =
        qmp_agent(GPOINTER_TO_UINT(vmid), "guest-set-time", arguments, true, AGENT_WAIT_MS, NULL);
    return NULL;
}

static void
set_guest_time_soon(uint32_t vmid)
{
    g_autofree char *socket = qmp_socket_path(vmid, "qga");
    GThread *thread = access(socket, F_OK) == 0 ? g_thread_try_new("guest-time", set_guest_time,
                                                                   GUINT_TO_POINTER(vmid), NULL)
                                                : NULL;

    if (thread != NULL) {
        g_thread_unref(thread);
    }
}

static void
thaw_free(gpointer data)
{
    Thaw *thaw = data;

    ha_step_unref(thaw->step);
    file_sync_free(thaw->sync);
    g_free(thaw);
}

void
freezer_thaw(Freezer *freezer, HaStep *step, const FreezerPlan *plan)
{
    uint32_t vmid = ha_sid_vmid(((const HaSuspended *)step->vms->pdata[0])->sid);
    CfsGeneration generation = step->generation;
    g_autoptr(GArray) pids = gate_members(generation, vmid, "cgroup.procs");
    g_autoptr(GError) error = NULL;

    if (pids == NULL || pids->len == 0) {
        freezer->done(step, "its QEMU process has died", freezer->data);
        return;
    }
    g_autoptr(WritePaths) paths = write_paths_find(plan->storages, pids, false);
    guest_ports_set_up(vmid, true);
    if (!gate_set_frozen(generation, vmid, false, &error)) {
        freezer->done(step, error->message, freezer->data);
        return;
    }
    if (monitor_of(freezer, vmid) == NULL || qmp_fence_poll(monitor_of(freezer, vmid))->closed) {
        open_monitor(freezer, vmid);
    }
    Thaw thaw = { ha_step_ref(step), vmid, q_clock_mono_ms(), file_sync_new(paths->cached) };
    file_sync_begin(thaw.sync);
    g_ptr_array_add(freezer->thaws, g_memdup2(&thaw, sizeof thaw));
}

/* Returns: whether it is complete */
static bool
advance_thaw(Freezer *freezer, const Thaw *thaw)
{
    const HaSuspended *vm = thaw->step->vms->pdata[0];
    QmpFence *monitor = monitor_of(freezer, thaw->vmid);
    const QmpFenceState *state = qmp_fence_poll(monitor);
    int64_t age_ms = q_clock_mono_ms() - thaw->began_ms;
    FileSyncState sync = file_sync_state(thaw->sync);

    if (sync == FILE_SYNC_FAILED) {
        freezer->done(thaw->step, "its cached writes (EFI variables, TPM state) were lost",
                      freezer->data);
        return true;
    }
    /* A QEMU that had no CPU time before the freeze reports its earlier state only now. */
    bool continues = vm->was_running && !state->was_paused;
    if (continues && age_ms < TASK_WAIT_MS && !state->resumed
        && (state->awaits_status || (!vm->was_migrating && operation_has_paused(thaw->vmid)))) {
        return false;
    }
    if (continues) {
        qmp_fence_continue(monitor, vm->was_migrating);
    }
    /* A `cont` that waits behind a stuck `stop` takes effect later: its session stays open. */
    bool runs = !continues || state->resumed || state->closed;
    if ((!runs || sync == FILE_SYNC_PENDING) && age_ms < TASK_WAIT_MS + THAW_WAIT_MS
        && !(runs && age_ms >= THAW_WAIT_MS)) {
        return false;
    }
    if (state->resumed) {
        set_guest_time_soon(thaw->vmid);
    }
    if (runs) {
        g_hash_table_remove(freezer->monitors, GUINT_TO_POINTER(thaw->vmid));
    }
    freezer->done(thaw->step, NULL, freezer->data);
    return true;
}

bool
freezer_poll(Freezer *freezer)
{
    for (guint i = freezer->thaws->len; i-- > 0;) {
        if (advance_thaw(freezer, freezer->thaws->pdata[i])) {
            g_ptr_array_remove_index(freezer->thaws, i);
        }
    }
    return freezer->thaws->len > 0;
}

static gboolean
is_over(gpointer vmid, gpointer monitor, gpointer data)
{
    const QmpFenceState *state = qmp_fence_poll(monitor);

    return state->closed || state->resumed;
}

void
freezer_tidy(Freezer *freezer)
{
    if (freezer->thaws->len == 0) {
        g_hash_table_foreach_remove(freezer->monitors, is_over, NULL);
    }
}

Freezer *
freezer_new(FreezerDone done, gpointer data)
{
    Freezer *freezer = g_new0(Freezer, 1);

    *freezer = (Freezer){ done, data,
                          g_hash_table_new_full(NULL, NULL, NULL, (GDestroyNotify)qmp_fence_free),
                          g_ptr_array_new_with_free_func(thaw_free) };
    return freezer;
}

void
freezer_free(Freezer *freezer)
{
    if (freezer != NULL) {
        g_ptr_array_unref(freezer->thaws);
        g_hash_table_unref(freezer->monitors);
        g_free(freezer);
    }
}
