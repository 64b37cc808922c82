#include "guest/qemu/nfs_writes.h"
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/statfs.h>
#include <sys/wait.h>
#include <unistd.h>
#include "base/network_fs.h"
#include "guest/qemu/gate.h"
#include "guest/qemu/process.h"
#include "guest/qemu/sockets_priv.h"
#include "sys/clock.h"
#include "sys/file.h"
#include "sys/kernel_files.h"
#include "sys/paths.h"

/* One file for each VM, with lines "MAJOR:MINOR ESCAPED-PATH". */
#define RECORDS Q_RUN_DIR "/nfs-writes"
/* A line for each NFS file system that the kernel has, including lazily unmounted ones. */
#define NFS_VOLUMES "/proc/fs/nfsfs/volumes"
#define SMB_CLIENT "/proc/fs/cifs"
#define CEPHFS_CLIENT "/sys/module/ceph"

enum {
    TEXT_MAX_BYTES = 16 * 1024 * 1024,
    RETRY_MS = 200,
    NCONNECT_MAX = 16, /* nfs(5) */
    CEPH_CHECKS = 10,
    CEPH_CHECK_MS = 10,
};

/* ------------------------------------------------------------------ mounts */

typedef struct {
    long id;
    char *device, *path;
    int connections;
    bool is_ceph;
} NfsMount;

static void
nfs_mount_free(gpointer data)
{
    NfsMount *mount = data;

    g_free(mount->device);
    g_free(mount->path);
    g_free(mount);
}

/* Source: proc(5), "mountinfo". Returns: (element-type NfsMount) */
static GPtrArray *
read_nfs_mounts(const char *mountinfo, GError **error)
{
    g_autofree char *text = q_file_read(mountinfo, TEXT_MAX_BYTES, NULL, error);

    if (text == NULL) {
        return NULL;
    }
    GPtrArray *mounts = g_ptr_array_new_with_free_func(nfs_mount_free);
    g_auto(GStrv) lines = g_strsplit(text, "\n", -1);
    for (char **line = lines; *line != NULL; line++) {
        const char *tail = strstr(*line, " - ");
        g_autofree char *type = tail != NULL ? g_strndup(tail + 3, strcspn(tail + 3, " ")) : NULL;
        QNetworkFs fs = type != NULL ? q_network_fs_of(type) : Q_NETWORK_FS_NONE;
        bool is_ceph = fs == Q_NETWORK_FS_CEPH;

        if (is_ceph || fs == Q_NETWORK_FS_NFS || fs == Q_NETWORK_FS_SMB) {
            g_auto(GStrv) fields = g_strsplit(*line, " ", -1);
            NfsMount mount = { .id = strtol(fields[0], NULL, 10),
                               .device = g_strdup(fields[2]),
                               .path = g_strcompress(fields[4]),
                               .connections = strstr(*line, ",nconnect=") ? NCONNECT_MAX : 1,
                               .is_ceph = is_ceph };

            g_ptr_array_add(mounts, g_memdup2(&mount, sizeof mount));
        }
    }
    return mounts;
}

/* ------------------------------------------------------------------ recording */

static char *
record_path(uint32_t vmid)
{
    return g_strdup_printf(RECORDS "/%u", vmid);
}

static void
add_line(GHashTable *lines, const NfsMount *mount, const char *path)
{
    g_autofree char *escaped = g_strescape(path, NULL);

    g_hash_table_add(lines, g_strdup_printf("%s %s", mount->device, escaped));
}

static void
add_file(GHashTable *lines, const GPtrArray *mounts, pid_t pid, const char *fd)
{
    g_autofree char *link = g_strdup_printf("/proc/%d/fd/%s", (int)pid, fd);
    g_autofree char *path = g_file_read_link(link, NULL);

    if (path == NULL || path[0] != '/') {
        return;
    }
    g_autofree char *info_path = g_strdup_printf("/proc/%d/fdinfo/%s", (int)pid, fd);
    g_autofree char *info = q_file_read(info_path, TEXT_MAX_BYTES, NULL, NULL);
    if ((q_fdinfo_number(info, "\nflags:", 8) & O_ACCMODE) == O_RDONLY) {
        return;
    }
    for (guint i = 0; i < mounts->len; i++) {
        const NfsMount *mount = mounts->pdata[i];

        if (mount->id == q_fdinfo_number(info, "\nmnt_id:", 10)) {
            add_line(lines, mount, path);
        }
    }
}

/* A process that has exited has no mount table and no files. */
static void
add_files_of(GHashTable *lines, pid_t pid)
{
    g_autofree char *mountinfo = g_strdup_printf("/proc/%d/mountinfo", (int)pid);
    g_autofree char *fds = g_strdup_printf("/proc/%d/fd", (int)pid);
    g_autoptr(GPtrArray) mounts = read_nfs_mounts(mountinfo, NULL);
    g_autoptr(GDir) dir = mounts != NULL && mounts->len > 0 ? g_dir_open(fds, 0, NULL) : NULL;

    for (const char *fd; dir != NULL && (fd = g_dir_read_name(dir)) != NULL;) {
        add_file(lines, mounts, pid, fd);
    }
}

/* An exiting process loses this link before it closes its files. */
static bool
has_all_files_open(pid_t pid)
{
    g_autofree char *link = g_strdup_printf("/proc/%d/exe", (int)pid);
    g_autofree char *program = g_file_read_link(link, NULL);

    return program != NULL;
}

/* Returns: its lines, none if there is no record; NULL if it cannot be read */
static GStrv
read_record(uint32_t vmid, GError **error)
{
    g_autofree char *path = record_path(vmid);
    g_autoptr(GError) failed = NULL;
    g_autofree char *text = q_file_read(path, TEXT_MAX_BYTES, NULL, &failed);

    if (text == NULL && !g_error_matches(failed, Q_ERROR, Q_ERROR_NOT_FOUND)) {
        g_propagate_error(error, g_steal_pointer(&failed));
        return NULL;
    }
    return g_strsplit(text != NULL ? text : "", "\n", -1);
}

static GHashTable *
lines_of(const GArray *pids)
{
    GHashTable *lines = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL);

    for (guint i = 0; pids != NULL && i < pids->len; i++) {
        add_files_of(lines, g_array_index(pids, pid_t, i));
    }
    return lines;
}

static bool
write_record(uint32_t vmid, GHashTable *lines, bool replaces, GError **error)
{
    g_autofree char *path = record_path(vmid);
    g_autoptr(GError) failed = NULL;

    if (!replaces) {
        g_auto(GStrv) earlier = read_record(vmid, error);

        if (earlier == NULL) {
            return false;
        }
        for (char **line = earlier; *line != NULL; line++) {
            g_hash_table_add(lines, g_strdup(*line));
        }
    }
    if (g_hash_table_size(lines) == 0) {
        unlink(path);
        return true;
    }
    g_autofree char **all = (char **)g_hash_table_get_keys_as_array(lines, NULL);
    g_autofree char *text = g_strjoinv("\n", all);
    return q_file_make_dir(RECORDS, 0700, error)
           && (g_file_set_contents(path, text, -1, &failed)
               || q_wrap_error(error, failed, Q_ERROR_IO,
                               "cannot record the NFS files of VM %u: %s", vmid, failed->message));
}

bool
nfs_writes_apply(void)
{
    return access(NFS_VOLUMES, F_OK) == 0 || access(SMB_CLIENT, F_OK) == 0
           || access(CEPHFS_CLIENT, F_OK) == 0;
}

bool
nfs_writes_record(uint32_t vmid, GError **error)
{
    GuestProcess qemu;

    if (!nfs_writes_apply() || !guest_process(vmid, &qemu)) {
        return true;
    }
    g_autoptr(GArray) pids = gate_pids(vmid);
    g_array_append_val(pids, qemu.pid); /* it may have been started outside of a gate */
    g_autoptr(GHashTable) lines = lines_of(pids);
    /* The scan is complete only if QEMU was alive throughout. */
    return write_record(vmid, lines, has_all_files_open(qemu.pid), error);
}

bool
nfs_writes_add(uint32_t vmid, const GArray *pids, GError **error)
{
    g_autoptr(GHashTable) lines = nfs_writes_apply() ? lines_of(pids) : NULL;

    return lines == NULL || write_record(vmid, lines, false, error);
}

bool
nfs_writes_add_path(uint32_t vmid, const char *path, GError **error)
{
    g_autoptr(GPtrArray) mounts = read_nfs_mounts("/proc/self/mountinfo", error);
    g_autoptr(GHashTable) lines = lines_of(NULL);

    for (guint i = 0; mounts != NULL && i < mounts->len; i++) {
        const NfsMount *mount = mounts->pdata[i];

        if (g_str_has_prefix(path, mount->path) && path[strlen(mount->path)] == '/') {
            add_line(lines, mount, path);
        }
    }
    return mounts != NULL && write_record(vmid, lines, false, error);
}

GArray *
nfs_writes_vmids(void)
{
    return q_dir_numbers(RECORDS, "");
}

/* ------------------------------------------------------------------ the proof */

/* A response shows that all that was sent before on its connection has arrived, including the
 * requests of killed callers, which the client no longer tracks. */
static bool
round_trip(const NfsMount *mount)
{
    struct statfs unused;

    for (int i = 0; i < mount->connections; i++) {
        if (statfs(mount->path, &unused) < 0) {
            return false;
        }
    }
    return true;
}

/* The client lets a buffered read begin only after all direct I/O to that file has completed
 * (Linux, fs/nfs/io.c), and fsync() waits for buffered writes. The first of these waits cannot be
 * killed, so it begins only once the server has responded. Async-signal-safe. */
static bool
drain_file(const NfsMount *mount, const char *path)
{
    char byte;

    if (!round_trip(mount)) {
        return false;
    }
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    if (fd < 0) {
        /* Deleted, or opened under another root directory, as by virtiofsd. */
        fd = errno == ENOENT || errno == ESTALE ? open(mount->path, O_RDONLY | O_CLOEXEC) : -1;
        return fd >= 0 && syncfs(fd) == 0 && round_trip(mount);
    }
    return pread(fd, &byte, 1, 0) >= 0 && fsync(fd) == 0 && round_trip(mount);
}

/* In an orphaned process without our descriptors: it may block for as long as the server does. */
static bool
drain_in_child(const NfsMount *mount, const char *path, int wait_ms)
{
    int result[2];
    char drained = 0;

    if (pipe2(result, O_CLOEXEC) < 0) {
        return false;
    }
    pid_t child = fork();
    if (child == 0) {
        sigset_t none;

        if (dup2(result[1], STDIN_FILENO) < 0 || close_range(1, ~0U, 0) < 0 || fork() != 0) {
            _exit(EXIT_SUCCESS);
        }
        sigemptyset(&none);
        sigprocmask(SIG_SETMASK, &none, NULL);
        signal(SIGALRM, SIG_DFL);
        alarm(wait_ms / 1000 + 1);
        drained = drain_file(mount, path) ? 1 : 0;
        _exit(write(STDIN_FILENO, &drained, 1) == 1 ? EXIT_SUCCESS : EXIT_FAILURE);
    }
    close(result[1]);
    while (child > 0 && waitpid(child, NULL, 0) < 0 && errno == EINTR) {
    }
    bool done = poll(&(struct pollfd){ .fd = result[0], .events = POLLIN }, 1, wait_ms) > 0
                && read(result[0], &drained, 1) == 1 && drained == 1;
    close(result[0]);
    return done;
}

/* CephFS has a connection to each OSD, which a round trip does not cover, and forgets the request
 * of a killed caller. So a connection that does not drain is destroyed. The client reconnects, and
 * repeats only the requests that it still tracks. */
static bool
drain_ceph_connections(void)
{
    g_autoptr(GateSockets) sockets = gate_sockets_new();

    for (int i = 0; i < CEPH_CHECKS; i++) {
        g_autoptr(GateSockets) all = gate_sockets_all(NULL);

        if (all == NULL) {
            return false;
        }
        if (i == 0) {
            gate_sockets_add_kernel_ceph(sockets, all);
        }
        gate_sockets_remove_drained(sockets, all);
        if (!gate_sockets_any_data(sockets)) {
            return true;
        }
        g_usleep(CEPH_CHECK_MS * 1000UL);
    }
    return gate_sockets_end(sockets, NULL);
}

static bool
is_drained(const char *device, const char *path, int wait_ms)
{
    g_autoptr(GPtrArray) mounts = read_nfs_mounts("/proc/self/mountinfo", NULL);

    for (guint i = 0; mounts != NULL && i < mounts->len; i++) {
        const NfsMount *mount = mounts->pdata[i];

        if (strcmp(mount->device, device) == 0) {
            return (!mount->is_ceph || drain_ceph_connections())
                   && drain_in_child(mount, path, wait_ms);
        }
    }
    /* Unmounted. A pending request keeps its file system in the kernel's list. */
    g_autofree char *volumes = q_file_read(NFS_VOLUMES, TEXT_MAX_BYTES, NULL, NULL);
    g_autofree char *column = g_strdup_printf(" %s ", device);
    return volumes != NULL ? strstr(volumes, column) == NULL : access(NFS_VOLUMES, F_OK) < 0;
}

bool
nfs_writes_wait(uint32_t vmid, int wait_ms, GError **error)
{
    int64_t deadline_ms = q_clock_mono_ms() + wait_ms;
    g_auto(GStrv) lines = read_record(vmid, error);

    if (lines == NULL) {
        return false;
    }
    for (char **line = lines; *line != NULL; line++) {
        g_auto(GStrv) fields = g_strsplit(*line, " ", 2);
        g_autofree char *path = g_strv_length(fields) == 2 ? g_strcompress(fields[1]) : NULL;

        while (
            path != NULL
            && !is_drained(fields[0], path, (int)MAX(deadline_ms - q_clock_mono_ms(), RETRY_MS))) {
            if (q_clock_mono_ms() >= deadline_ms) {
                return q_set_error(error, Q_ERROR_TIMEOUT,
                                   "writes to '%s' may still be pending because its server "
                                   "does not respond; the VM cannot start again until the server "
                                   "responds or this node is rebooted",
                                   path);
            }
            g_usleep(RETRY_MS * 1000UL);
        }
    }
    g_autofree char *record = record_path(vmid);
    if (lines[0] != NULL) {
        unlink(record);
    }
    return true;
}
