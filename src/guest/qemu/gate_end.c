#include "guest/qemu/gate_priv.h"
#include <errno.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>
#include "guest/qemu/frozen.h"
#include "guest/qemu/gate_exit.h"
#include "guest/qemu/gate_notes.h"
#include "guest/qemu/kill_mark.h"
#include "guest/qemu/nfs_writes.h"
#include "guest/qemu/unkillable.h"
#include "guest/qemu/writes.h"
#include "sys/clock.h"
#include "sys/file.h"
#include "sys/progress.h"

/* Kills the processes in a gate, and proves that none of their writes can still arrive (S30). */

#define GATE_POLL_MS 10
#define FREEZE_MS 20
#define EXIT_MS 40 /* a small VM has exited by then; a larger one is examined at this interval */
#define EXIT_STALL_MS 3000

typedef struct {
    GateSockets *sockets;
    GateExit *exits;
    bool noted; /* all that the killed processes could write to */
} Kill;

static Kill
kill_start(void)
{
    return (Kill){ gate_sockets_new(), gate_exit_new(), true };
}

static void
kill_clear(Kill *kill)
{
    gate_sockets_free(kill->sockets);
    gate_exit_free(kill->exits);
}
G_DEFINE_AUTO_CLEANUP_CLEAR_FUNC(Kill, kill_clear)

/* Freezing is asked for and happens a moment later; what cannot be frozen (D state) is not waited
 * for long: the proof of its death comes later anyway. */
static void
freeze_folders(GPtrArray *folders)
{
    int64_t deadline_ms = q_clock_mono_ms() + FREEZE_MS;

    for (guint i = 0; i < folders->len; i++) {
        gate_write(folders->pdata[i], "cgroup.freeze", "1");
    }
    for (guint i = 0; i < folders->len; i++) {
        g_autofree char *path = g_build_filename(folders->pdata[i], "cgroup.events", NULL);

        for (;;) {
            g_autofree char *text = q_file_read(path, 4096, NULL, NULL);

            if (text == NULL || strstr(text, "frozen 1") != NULL
                || strstr(text, "populated 0") != NULL || q_clock_mono_ms() >= deadline_ms) {
                break;
            }
            g_usleep(500);
        }
    }
}

static bool
vmid_of(const char *folder, uint32_t *vmid)
{
    return gate_parse_vmid(strrchr(folder, '/') + 1, vmid);
}

/* Records what the processes in @folder write to. @sockets gets those that they hold, because a
 * socket that a task has passed to QEMU belongs to another cgroup. */
static bool
note_processes(const char *folder, const GateSockets *all, GateSockets *sockets)
{
    g_autoptr(GArray) pids = g_array_new(FALSE, FALSE, sizeof(pid_t));
    g_autoptr(GateSockets) held = gate_sockets_new();
    uint32_t vmid;

    gate_append_pids(folder, pids);
    for (guint i = 0; i < pids->len; i++) {
        guest_kill_mark(g_array_index(pids, pid_t, i));
    }
    gate_sockets_add_held(sockets, all, pids);
    gate_sockets_add_held(held, all, pids);
    return !vmid_of(folder, &vmid)
           || (nfs_writes_add(vmid, pids, NULL) && gate_notes_learn_cgroups(vmid, held, NULL));
}

/* An earlier release has not noted them. */
static bool
note_cgroups(const GPtrArray *folders)
{
    bool noted = true;

    for (guint i = 0; i < folders->len; i++) {
        uint32_t vmid;

        if (vmid_of(folders->pdata[i], &vmid)) {
            noted = gate_notes_add_cgroup(vmid, folders->pdata[i], NULL) && noted;
        }
    }
    return noted;
}

/* Kills everything in @folders until each of them can be removed: an empty cgroup is removed in one
 * step, so nobody can enter between the last look and the removal. Frozen first, so that no socket
 * is made between noting the sockets and the death of their owner. */
static bool
end_folders(GPtrArray *folders, int64_t deadline_ms, Kill *kill, GError **error)
{
    kill->noted = note_cgroups(folders) && kill->noted;
    for (;;) {
        g_autoptr(GPtrArray) left = g_ptr_array_new();

        for (guint i = 0; i < folders->len; i++) {
            if (rmdir(folders->pdata[i]) < 0 && errno != ENOENT) {
                g_ptr_array_add(left, folders->pdata[i]);
            }
        }
        if (left->len == 0) {
            return true;
        }
        freeze_folders(left);
        g_autoptr(GateSockets) all = gate_sockets_all(NULL);
        for (guint i = 0; i < left->len; i++) {
            kill->noted =
                all != NULL && note_processes(left->pdata[i], all, kill->sockets) && kill->noted;
        }
        gate_exit_prepare(kill->exits, left);
        /* If this fails, the cgroup stays populated, and there is no proof of death. */
        for (guint i = 0; i < left->len; i++) {
            gate_write(left->pdata[i], "cgroup.kill", "1");
        }
        if (q_clock_mono_ms() >= deadline_ms) {
            return q_set_error(error, Q_ERROR_TIMEOUT, "processes in %s did not exit after SIGKILL",
                               (char *)left->pdata[0]);
        }
        g_usleep(GATE_POLL_MS * 1000);
    }
}

static bool
check_noted(const Kill *kill, GError **error)
{
    return kill->noted
           || q_set_error(error, Q_ERROR_IO,
                          "the TCP sockets or NFS files of the killed processes are not known");
}

static bool
end_sockets(GateSockets *sockets, int64_t deadline_ms, GError **error)
{
    for (;;) {
        g_autoptr(GError) left = NULL;

        if (gate_sockets_end(sockets, &left)) {
            return true;
        }
        if (q_clock_mono_ms() >= deadline_ms) {
            return q_wrap_error(error, left, Q_ERROR_TIMEOUT, "%s", left->message);
        }
        g_usleep(GATE_POLL_MS * 1000);
    }
}

static char *
unguarded_path(uint32_t vmid)
{
    g_autofree char *root = gate_root(NULL);

    return root != NULL ? gate_path(root, GATE_UNGUARDED, vmid) : NULL;
}

static bool
is_directory(const char *path)
{
    return path != NULL && g_file_test(path, G_FILE_TEST_IS_DIR);
}

static bool
is_dead(uint32_t vmid, GateExit *exits)
{
    if (gate_empty(vmid)) {
        return true;
    }
    g_autoptr(GPtrArray) folders = gate_folders(vmid, NULL, NULL);
    return folders != NULL && gate_exit_is_harmless(exits, folders);
}

/* For every VM of a closed generation, also one that crashed or was killed earlier. No lease covers
 * a VM that has an unguarded gate, so only its orphans can be from this generation. */
static bool
end_writes(GateExit *exits, int64_t deadline_ms, GError **error)
{
    g_autoptr(HaSuspensionNote) note = guest_frozen_note();
    g_autoptr(GArray) noted = gate_notes_vmids();
    g_autoptr(GArray) on_nfs = nfs_writes_vmids();
    g_autoptr(GArray) dead = g_array_new(FALSE, FALSE, sizeof(uint32_t));
    g_autoptr(GArray) others = g_array_new(FALSE, FALSE, sizeof(uint64_t));

    g_array_append_vals(noted, on_nfs->data, on_nfs->len);
    for (guint i = 0; i < noted->len; i++) {
        uint32_t vmid = g_array_index(noted, uint32_t, i);
        g_autofree char *unguarded = unguarded_path(vmid);

        if (guest_frozen_find(note, vmid) != NULL) {
            continue;
        }
        if (!is_directory(unguarded) && is_dead(vmid, exits)) {
            g_array_append_val(dead, vmid);
        } else if (!gate_notes_cgroups(vmid, others, error)) {
            return false;
        }
    }
    g_autoptr(GateSockets) all = others->len > 0 ? gate_sockets_all(error) : gate_sockets_new();
    g_autoptr(GateSockets) orphans = gate_sockets_new();
    if (all == NULL) {
        return false;
    }
    gate_sockets_add_orphans(orphans, all, others);
    return end_sockets(orphans, deadline_ms, error)
           && guest_writes_end_all(dead, (int)(deadline_ms - q_clock_mono_ms()), error);
}

/* @awaits_memory: until the cgroups are empty, and not only harmless */
static bool
end_processes(GPtrArray *folders, int wait_ms, bool awaits_memory, Kill *kill, GError **error)
{
    QProgress progress = q_progress_start(wait_ms);

    for (bool harmless = false;;) {
        g_autoptr(GError) late = NULL;

        if (end_folders(folders, q_clock_mono_ms() + MIN(wait_ms, EXIT_MS), kill, &late)) {
            return true;
        }
        /* Also if it waits: a local end meanwhile needs the note of this. */
        harmless = harmless || gate_exit_is_harmless(kill->exits, folders);
        if (harmless && !awaits_memory) {
            return true;
        }
        if (q_progress_is_stalled(&progress, awaits_memory ? gate_exit_work(folders) : 0)) {
            return q_propagate_error(error, &late);
        }
    }
}

static bool
kill_guest(uint32_t vmid, int wait_ms, bool awaits_memory, GError **error)
{
    g_autoptr(GPtrArray) folders = gate_folders(vmid, NULL, error);
    g_auto(Kill) kill = kill_start();
    g_autofree char *unguarded = unguarded_path(vmid);
    bool was_unguarded = is_directory(unguarded);

    if (folders == NULL || !end_processes(folders, wait_ms, awaits_memory, &kill, error)) {
        return false;
    }
    int64_t deadline_ms = q_clock_mono_ms() + wait_ms;
    if (!check_noted(&kill, error) || !end_sockets(kill.sockets, deadline_ms, error)) {
        return false;
    }
    /* Its pending writes must not make a lost lease reset this host: see end_writes(). */
    if (was_unguarded) {
        mkdir(unguarded, 0755);
    }
    if (!guest_writes_end(vmid, (int)(deadline_ms - q_clock_mono_ms()), error)) {
        return false;
    }
    gate_tidy(GATE_UNGUARDED, vmid);
    return true;
}

bool
gate_kill_guest(uint32_t vmid, int wait_ms, GError **error)
{
    g_autoptr(GError) failed = NULL;

    if (kill_guest(vmid, wait_ms, true, &failed)) {
        guest_unkillable_forget(vmid);
        return true;
    }
    if (g_error_matches(failed, Q_ERROR, Q_ERROR_TIMEOUT)) {
        guest_unkillable_note(vmid, failed->message);
    }
    return q_propagate_error(error, &failed);
}

bool
gate_kill_suspended(uint32_t vmid, int wait_ms, GError **error)
{
    return kill_guest(vmid, wait_ms, false, error);
}

void
gate_await_exit(uint32_t vmid)
{
    g_autoptr(GPtrArray) folders = gate_empty(vmid) ? NULL : gate_folders(vmid, NULL, NULL);
    QProgress progress = q_progress_start(EXIT_STALL_MS);

    for (uint64_t work; folders != NULL && (work = gate_exit_work(folders)) > 0
                        && !q_progress_is_stalled(&progress, work);) {
        g_usleep(EXIT_MS * 1000UL);
    }
}

/* Returns: the cgroups that the end of @generation removes: its own last, unless it holds a
 * suspended VM */
static GPtrArray *
folders_to_end(const char *root, CfsGeneration generation, bool *spares, GError **error)
{
    g_autoptr(HaSuspensionNote) note = guest_frozen_note();
    GPtrArray *folders = gate_folders(0, &generation, error);

    *spares = false;
    for (guint i = folders != NULL ? folders->len : 0; i-- > 0;) {
        uint32_t vmid;

        if (vmid_of(folders->pdata[i], &vmid) && guest_frozen_find(note, vmid) != NULL) {
            g_ptr_array_remove_index(folders, i);
            *spares = true;
        }
    }
    if (folders != NULL && !*spares) {
        g_ptr_array_add(folders, gate_path(root, generation, 0));
    }
    return folders;
}

void
gate_sweep(CfsGeneration generation)
{
    g_autofree char *root = gate_root(NULL);
    g_auto(Kill) kill = kill_start();
    bool spares;
    g_autoptr(GPtrArray) folders =
        root != NULL ? folders_to_end(root, generation, &spares, NULL) : NULL;

    if (folders != NULL) {
        end_folders(folders, q_clock_mono_ms(), &kill, NULL);
    }
}

/* Frozen before the list is read: a task that enters later never executes. */
static bool
only_memory_is_left(const char *root, CfsGeneration generation, GateExit *exits)
{
    bool spares;
    g_autoptr(GPtrArray) folders = gate_set_frozen(generation, 0, true, NULL)
                                       ? folders_to_end(root, generation, &spares, NULL)
                                       : NULL;

    return folders != NULL && gate_exit_is_harmless(exits, folders);
}

bool
gate_close(CfsGeneration generation, int wait_ms, GError **error)
{
    int64_t deadline_ms = q_clock_mono_ms() + wait_ms;
    g_autofree char *root = gate_root(error);
    g_auto(Kill) kill = kill_start();

    if (root == NULL) {
        return false;
    }
    for (;;) {
        /* A task may make a new guest folder after we listed them: the generation's own folder can
         * only be removed when none is left, and nobody makes that one again. */
        bool spares;
        g_autoptr(GPtrArray) folders = folders_to_end(root, generation, &spares, error);
        if (folders == NULL || (spares && !gate_set_frozen(generation, 0, true, error))) {
            return false;
        }
        g_autoptr(GError) late = NULL;
        if (end_folders(folders, MIN(deadline_ms, q_clock_mono_ms() + EXIT_MS), &kill, &late)
            || only_memory_is_left(root, generation, kill.exits)) {
            return check_noted(&kill, error) && end_sockets(kill.sockets, deadline_ms, error)
                   && end_writes(kill.exits, deadline_ms, error);
        }
        if (q_clock_mono_ms() >= deadline_ms) {
            return q_propagate_error(error, &late);
        }
    }
}
