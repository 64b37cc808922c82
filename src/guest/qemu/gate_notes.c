#include "guest/qemu/gate_notes.h"
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>
#include "guest/qemu/gate_priv.h"
#include "sys/file.h"
#include "sys/paths.h"
#include "sys/process.h"

#define NOTES Q_RUN_DIR "/gates"
#define CGROUP_PREFIX "cgroup-"
#define TASK_PREFIX "task-"
#define HARMLESS_PREFIX "harmless-"
#define BESIDE "beside"

enum {
    CREATE_TRIES = 5, /* the directory is removed whenever it is empty */
    TEXT_MAX_BYTES = 4096,
    ANCESTORS_MAX = 32,
    FILEID_KERNFS = 0xfe, /* Linux, include/linux/exportfs.h */
};

char *
gate_notes_path(uint32_t vmid, const char *name)
{
    return g_strdup_printf(NOTES "/%u/%s", vmid, name);
}

bool
gate_notes_create(uint32_t vmid, const char *name, const char *text, GError **error)
{
    g_autofree char *directory = gate_notes_path(vmid, "");
    g_autofree char *path = gate_notes_path(vmid, name);
    int fd = -1;

    for (int i = 0; fd < 0 && i < CREATE_TRIES; i++) {
        if (g_mkdir_with_parents(directory, 0755) == 0) {
            fd = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0644);
        }
        if (fd < 0 && errno == EEXIST) {
            return true;
        }
    }
    int reason = fd < 0 || write(fd, text, strlen(text)) < 0 ? errno : 0;
    if (fd >= 0) {
        close(fd);
    }
    if (reason != 0) {
        unlink(path);
    }
    return reason == 0 || q_set_error_errno(error, reason, "cannot create %s", path);
}

static void
remove_note(uint32_t vmid, const char *name)
{
    g_autofree char *path = gate_notes_path(vmid, name);

    unlink(path);
}

GArray *
gate_notes_vmids(void)
{
    return q_dir_numbers(NOTES, "");
}

/* ------------------------------------------------------------------ cgroups */

static char *
cgroup_name(uint64_t id)
{
    return g_strdup_printf(CGROUP_PREFIX "%" PRIu64, id);
}

static bool
add_id(uint32_t vmid, uint64_t id, GError **error)
{
    g_autofree char *name = cgroup_name(id);

    return gate_notes_create(vmid, name, "", error);
}

/* A cgroup's ID is its inode number. Returns: 0 if it is removed */
static uint64_t
id_of(const char *directory)
{
    struct stat status;

    return stat(directory, &status) == 0 ? status.st_ino : 0;
}

bool
gate_notes_add_cgroup(uint32_t vmid, const char *directory, GError **error)
{
    uint64_t id = id_of(directory);

    return id == 0 || add_id(vmid, id, error);
}

static bool
is_removed(uint64_t id)
{
    g_autofree char *root = gate_root(NULL);
    g_autofree struct file_handle *handle = g_malloc0(sizeof *handle + sizeof id);
    int mount = root != NULL ? open(root, O_RDONLY | O_DIRECTORY | O_CLOEXEC) : -1;

    if (mount < 0) {
        return false;
    }
    handle->handle_bytes = sizeof id;
    handle->handle_type = FILEID_KERNFS;
    memcpy(handle->f_handle, &id, sizeof id);
    int fd = open_by_handle_at(mount, handle, O_RDONLY | O_CLOEXEC);
    bool is_stale = fd < 0 && errno == ESTALE;
    if (fd >= 0) {
        close(fd);
    }
    close(mount);
    return is_stale;
}

/* A cgroup that still exists is a gate, or that of a task which has passed a socket to QEMU. */
bool
gate_notes_learn_cgroups(uint32_t vmid, const GateSockets *held, GError **error)
{
    g_autoptr(GArray) ids = gate_sockets_cgroups(held);

    for (guint i = 0; i < ids->len; i++) {
        uint64_t id = g_array_index(ids, uint64_t, i);

        if (is_removed(id) && !add_id(vmid, id, error)) {
            return false;
        }
    }
    return true;
}

static bool
append_present(uint32_t vmid, GArray *ids, GError **error)
{
    g_autoptr(GPtrArray) directories = gate_folders(vmid, NULL, error);

    for (guint i = 0; directories != NULL && i < directories->len; i++) {
        uint64_t id = id_of(directories->pdata[i]);

        if (id != 0) {
            g_array_append_val(ids, id);
        }
    }
    return directories != NULL;
}

/* The present ones first: a cgroup is noted before it is removed. */
bool
gate_notes_cgroups(uint32_t vmid, GArray *ids, GError **error)
{
    g_autofree char *directory = gate_notes_path(vmid, "");

    if (!append_present(vmid, ids, error)) {
        return false;
    }
    DIR *dir = opendir(directory);
    if (dir == NULL) {
        return errno == ENOENT || q_set_error_errno(error, errno, "cannot read %s", directory);
    }
    for (const struct dirent *entry; (entry = readdir(dir)) != NULL;) {
        if (g_str_has_prefix(entry->d_name, CGROUP_PREFIX)) {
            uint64_t id = g_ascii_strtoull(entry->d_name + strlen(CGROUP_PREFIX), NULL, 10);

            g_array_append_val(ids, id);
        }
    }
    closedir(dir);
    return true;
}

/* ------------------------------------------------------------------ tasks */

static char *
task_name(pid_t pid)
{
    return g_strdup_printf(TASK_PREFIX "%d-%" PRIu64, (int)pid, q_process_start_ticks(pid));
}

bool
gate_notes_begin_task(uint32_t vmid, GateTask kind, GError **error)
{
    g_autofree char *name = task_name(getpid());

    remove_note(vmid, name);
    return gate_notes_create(vmid, name, kind == GATE_TASK_BESIDE ? BESIDE : "", error);
}

void
gate_notes_end_task(uint32_t vmid)
{
    g_autofree char *name = task_name(getpid());

    remove_note(vmid, name);
}

GateTask
gate_notes_task(uint32_t vmid, pid_t pid)
{
    g_autofree char *name = task_name(pid);
    g_autofree char *path = gate_notes_path(vmid, name);
    g_autofree char *text = q_file_read(path, TEXT_MAX_BYTES, NULL, NULL);

    if (text == NULL) {
        return GATE_TASK_NONE;
    }
    return strcmp(text, BESIDE) == 0 ? GATE_TASK_BESIDE : GATE_TASK_OWNS;
}

/* Source: proc(5), "stat". Returns: 0 if @pid has exited */
static pid_t
parent_of(pid_t pid)
{
    g_autofree char *path = g_strdup_printf("/proc/%d/stat", (int)pid);
    g_autofree char *text = q_file_read(path, TEXT_MAX_BYTES, NULL, NULL);
    const char *end = text != NULL ? strrchr(text, ')') : NULL;

    return end != NULL ? (pid_t)g_ascii_strtoll(end + strlen(") S "), NULL, 10) : 0;
}

static bool
belongs_to_task(uint32_t vmid, pid_t pid)
{
    for (int i = 0; pid > 1 && i < ANCESTORS_MAX; i++) {
        if (gate_notes_task(vmid, pid) != GATE_TASK_NONE) {
            return true;
        }
        pid = parent_of(pid);
    }
    return false;
}

GArray *
gate_notes_task_pids(uint32_t vmid)
{
    GArray *pids = gate_pids(vmid);

    for (guint i = pids->len; i-- > 0;) {
        if (!belongs_to_task(vmid, g_array_index(pids, pid_t, i))) {
            g_array_remove_index_fast(pids, i);
        }
    }
    return pids;
}

/* ------------------------------------------------------------------ exiting processes */

static char *
harmless_name(pid_t pid, uint64_t start_ticks)
{
    return g_strdup_printf(HARMLESS_PREFIX "%d-%" PRIu64, (int)pid, start_ticks);
}

void
gate_notes_add_harmless(uint32_t vmid, pid_t pid, uint64_t start_ticks)
{
    g_autofree char *name = harmless_name(pid, start_ticks);

    gate_notes_create(vmid, name, "", NULL); /* without it, others wait for the exit */
}

bool
gate_notes_is_harmless(uint32_t vmid, pid_t pid, uint64_t start_ticks)
{
    g_autofree char *name = harmless_name(pid, start_ticks);
    g_autofree char *path = gate_notes_path(vmid, name);

    return access(path, F_OK) == 0;
}

/* ------------------------------------------------------------------ cleaning up */

static void
forget_exited(uint32_t vmid, const char *directory)
{
    g_autoptr(GPtrArray) names = q_dir_names(directory, HARMLESS_PREFIX "*-*");

    for (guint i = 0; i < names->len; i++) {
        const char *name = names->pdata[i];
        pid_t pid = (pid_t)g_ascii_strtoll(name + strlen(HARMLESS_PREFIX), NULL, 10);
        g_autofree char *present = harmless_name(pid, q_process_start_ticks(pid));

        if (strcmp(name, present) != 0) {
            remove_note(vmid, name);
        }
    }
}

static void
forget_dead_tasks(uint32_t vmid, const char *directory)
{
    g_autoptr(GPtrArray) names = q_dir_names(directory, TASK_PREFIX "*-*");

    for (guint i = 0; i < names->len; i++) {
        char *ticks;
        int64_t pid = g_ascii_strtoll((char *)names->pdata[i] + strlen(TASK_PREFIX), &ticks, 10);

        if (!q_process_alive((pid_t)pid, g_ascii_strtoull(ticks + 1, NULL, 10))) {
            remove_note(vmid, names->pdata[i]);
        }
    }
}

void
gate_notes_forget_cgroups(uint32_t vmid, const GArray *ids)
{
    g_autofree char *directory = gate_notes_path(vmid, "");

    for (guint i = 0; i < ids->len; i++) {
        uint64_t id = g_array_index(ids, uint64_t, i);
        g_autofree char *name = cgroup_name(id);

        if (is_removed(id)) {
            remove_note(vmid, name);
        }
    }
    forget_dead_tasks(vmid, directory);
    forget_exited(vmid, directory);
    rmdir(directory);
}
