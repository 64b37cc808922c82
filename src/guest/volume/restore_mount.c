#include "guest/volume/restore_mount.h"
#include <errno.h>
#include <fcntl.h>
#include <sched.h>
#include <signal.h>
#include <string.h>
#include <sys/mount.h>
#include <unistd.h>
#include "guest/qemu/process_setup.h"
#include "storage/core/volume_id.h"
#include "storage/restic/backups.h"
#include "storage/restic/command.h"
#include "storage/restic/core/manifest.h"
#include "storage/storage.h"
#include "sys/fd.h"
#include "sys/paths.h"
#include "sys/process.h"
#include "sys/progress.h"
#include "sys/stop.h"

#define MOUNT_POINT Q_RUN_DIR "/restic-mount"

enum { POLL_MS = 20, TICK_MS = 200, COMPLAINT_BYTES = 4096 };

typedef struct {
    pid_t pid;
    uint64_t ticks;
} Restic;

/* ------------------------------------------------------------------ the present mount */

/* @name: "pid" or "attached" */
static Restic
read_process(uint32_t vmid, const char *name)
{
    g_autofree char *path = live_restore_run_path(vmid, name);
    g_autofree char *text = q_file_read_or_empty(path);
    char *end;
    pid_t pid = (pid_t)g_ascii_strtoll(text, &end, 10);

    return (Restic){ pid, g_ascii_strtoull(end, NULL, 10) };
}

static bool
write_process(uint32_t vmid, const char *name, Restic restic, GError **error)
{
    g_autofree char *path = live_restore_run_path(vmid, name);
    g_autofree char *text = g_strdup_printf("%d %" G_GUINT64_FORMAT "\n", restic.pid, restic.ticks);

    return q_file_write_atomic(path, text, strlen(text), 0600, error);
}

static bool
is_alive(Restic restic)
{
    return restic.pid > 0 && q_process_alive(restic.pid, restic.ticks);
}

static void
kill_process(Restic restic)
{
    if (is_alive(restic)) {
        kill(restic.pid, SIGKILL);
    }
}

void
restore_mount_stop(uint32_t vmid)
{
    static const char *const names[] = { "attached", "pid", "backup" };

    kill_process(read_process(vmid, "pid"));
    for (size_t i = 0; i < G_N_ELEMENTS(names); i++) {
        g_autofree char *path = live_restore_run_path(vmid, names[i]);

        unlink(path);
    }
}

bool
restore_mount_confirm(uint32_t vmid, GError **error)
{
    return write_process(vmid, "attached", read_process(vmid, "pid"), error);
}

bool
restore_mount_is_attached(uint32_t vmid)
{
    return is_alive(read_process(vmid, "attached"));
}

pid_t
restore_mount_pid(uint32_t vmid)
{
    Restic restic = read_process(vmid, "pid");

    return is_alive(restic) ? restic.pid : 0;
}

uint64_t
restore_mount_progress(uint32_t vmid)
{
    return q_progress_of_process(read_process(vmid, "pid").pid);
}

char *
restore_mount_complaint(uint32_t vmid)
{
    g_autofree char *path = live_restore_run_path(vmid, "log");
    char text[COMPLAINT_BYTES + 1] = "";
    /* Release 0.5.0 has made the log of a mount a link into /proc. */
    int fd = open(path, O_RDONLY | O_CLOEXEC | (restore_mount_pid(vmid) == 0 ? O_NOFOLLOW : 0));

    if (fd >= 0) {
        Q_BEST_EFFORT(pread(fd, text, COMPLAINT_BYTES, 0));
        close(fd);
    }
    g_autofree char *reason = restic_command_reason(text);
    return g_strconcat(*reason != '\0' ? "; restic: " : "", reason, NULL);
}

/* ------------------------------------------------------------------ a new one */

ResticStore *
restore_mount_store(CfsClient *cfs, const LiveRestore *restore, GError **error)
{
    g_autoptr(VolumeId) id = volume_id_parse(restore->backup, error);
    g_autoptr(StorageSet) set = id != NULL ? storage_set_read(cfs, error) : NULL;
    Storage *storage = set != NULL ? storage_get(set, volume_id_storage(id), error) : NULL;

    if (storage != NULL && !restic_is_storage(storage_section(storage))) {
        q_set_error(error, Q_ERROR_INVALID, "storage '%s' is not of the type restic",
                    storage_id(storage));
        return NULL;
    }
    return storage != NULL && storage_activate(storage, error)
               ? restic_store_open(storage_section(storage), NULL, error)
               : NULL;
}

/* A change of its notes gives a backup another snapshot, so the record names the backup. */
static bool
find_snapshot(ResticStore *store, const LiveRestore *restore, ResticId *snapshot, GError **error)
{
    g_autoptr(ResticCatalog) catalog = restic_catalog_open(store, error);
    g_autoptr(StorageVolume) volume =
        catalog != NULL ? restic_backup_find(catalog, strchr(restore->backup, ':') + 1, error)
                        : NULL;

    if (volume == NULL) {
        return false;
    }
    g_autofree char *repository = restic_name_text(&restic_backup_of(volume)->name);
    *snapshot = restic_backup_of(volume)->snapshot;
    return strcmp(repository, restore->repository) == 0
           || q_set_error(error, Q_ERROR_CONFLICT, "it is in the repository '%s' instead of '%s'",
                          repository, restore->repository);
}

/* Between fork and exec. */
static void
isolate(gpointer setup)
{
    static const char failure[] = "cannot create a mount namespace\n";

    guest_process_setup_apply(setup);
    if (unshare(CLONE_NEWNS) != 0 || mount(NULL, "/", NULL, MS_REC | MS_SLAVE, NULL) != 0) {
        q_write_all(STDERR_FILENO, failure, sizeof failure - 1);
        _exit(1);
    }
}

static int
create_log(uint32_t vmid, GError **error)
{
    g_autofree char *path = live_restore_run_path(vmid, "log");
    g_autofree char *directory = g_path_get_dirname(path);

    if (!q_file_make_dir(directory, 0700, error) || !q_file_make_dir(MOUNT_POINT, 0700, error)) {
        return -1;
    }
    unlink(path); /* the earlier mount may still write to it */
    int fd = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    if (fd < 0) {
        q_set_error_errno(error, errno, "cannot create '%s'", path);
    }
    return fd;
}

/* --allow-other lets a confined QEMU use its descriptor. Only root can reach the mount by name. */
static bool
spawn(const ResticStore *store, const LiveRestore *restore, Restic *restic, GError **error)
{
    static const char *const words[] = { "mount", "--no-lock", "--allow-other", (MOUNT_POINT),
                                         NULL };
    g_auto(GStrv) argv = restic_command_argv(store, words);
    g_auto(GStrv) own = restic_command_env(store, restore->repository);
    g_auto(GStrv) env = g_get_environ();
    g_autoptr(GError) cause = NULL;
    GuestProcessSetup setup;
    int log = restic_command_check_installed(error) ? create_log(restore->vmid, error) : -1;

    if (log < 0) {
        return false;
    }
    for (char **variable = own; *variable != NULL; variable++) {
        g_auto(GStrv) pair = g_strsplit(*variable, "=", 2);

        env = g_environ_setenv(env, pair[0], pair[1], TRUE);
    }
    guest_process_setup_init(&setup);
    bool done = g_spawn_async_with_pipes_and_fds(
        "/", (const char *const *)argv, (const char *const *)env,
        G_SPAWN_SEARCH_PATH | G_SPAWN_STDOUT_TO_DEV_NULL, isolate, &setup, -1, -1, log, NULL, NULL,
        0, &restic->pid, NULL, NULL, NULL, &cause);
    close(log);
    restic->ticks = done ? q_process_start_ticks(restic->pid) : 0;
    return done || q_wrap_error(error, cause, Q_ERROR_IO, "cannot run restic: %s", cause->message);
}

typedef struct {
    Restic restic;
    QProgress progress;
    GError *failure;
} Watch;

/* A process that waits for the mount cannot be killed before restic is. */
static bool
watch_restic(const char *output, gpointer data)
{
    Watch *watch = data;

    if (watch->failure != NULL) {
        return false;
    }
    if (!is_alive(watch->restic)) {
        q_set_error(&watch->failure, Q_ERROR_IO, "restic mount has exited");
    } else if (q_progress_is_stalled(&watch->progress, q_progress_of_process(watch->restic.pid))) {
        q_set_error(&watch->failure, Q_ERROR_TIMEOUT,
                    "no progress for %d s, check the backup storage",
                    RESTORE_MOUNT_STALL_MS / 1000);
    } else if (q_stop_take()) {
        q_set_error(&watch->failure, Q_ERROR_BUSY, "interrupted by signal");
    } else {
        return true;
    }
    kill_process(watch->restic);
    return false;
}

static bool
is_mounted(Restic restic)
{
    g_autofree char *path = g_strdup_printf("/proc/%d/mountinfo", restic.pid);
    g_autofree char *mounts = q_file_read_or_empty(path);

    return strstr(mounts, " " MOUNT_POINT " ") != NULL;
}

/* `restic repair` shortens an image, and would shift the data of a restore that has begun before.
 * @output: a line with the size of each drive's image, and then the manifest */
static bool
check_sizes(const LiveRestore *restore, const char *output, GError **error)
{
    guint count = restore->drives->len;
    g_auto(GStrv) lines = g_strsplit(output, "\n", (gint)count + 1);
    const char *text = g_strv_length(lines) > count ? lines[count] : "";
    g_autoptr(GBytes) manifest = g_bytes_new_static(text, strlen(text));
    g_autoptr(GPtrArray) disks = restic_manifest_parse(manifest, error);

    for (guint i = 0; disks != nullptr && i < count; i++) {
        bool matches = false;

        for (guint n = 0; n < disks->len; n++) {
            const ResticDisk *disk = disks->pdata[n];

            matches |= strcmp(disk->key, restore->drives->pdata[i]) == 0
                       && disk->size_bytes == g_ascii_strtoull(lines[i], nullptr, 10);
        }
        if (!matches) {
            return q_set_error(error, Q_ERROR_IO,
                               "it is damaged: the size of %s differs from the manifest",
                               (const char *)restore->drives->pdata[i]);
        }
    }
    return disks != nullptr;
}

/* A child looks the images up, because that blocks for as long as restic waits for the storage. */
static bool
wait_for_images(const LiveRestore *restore, Restic restic, const char *snapshot, GError **error)
{
    static const char script[] = "for drive; do stat --format=%s \"$0/$drive/" RESTIC_DISK_NAME
                                 "\" || exit; done; exec cat \"$0/" RESTIC_MANIFEST_NAME "\"";
    Watch watch = { restic, q_progress_start(RESTORE_MOUNT_STALL_MS), NULL };
    QRunOptions options = { .tick = watch_restic, .tick_ms = TICK_MS, .data = &watch };
    g_autoptr(GStrvBuilder) words = g_strv_builder_new();
    g_autoptr(GError) cause = NULL;
    g_autofree char *output = NULL;

    g_strv_builder_add_many(words, "sh", "-c", script, snapshot, NULL);
    for (guint i = 0; i < restore->drives->len; i++) {
        g_strv_builder_add(words, restore->drives->pdata[i]);
    }
    g_auto(GStrv) argv = g_strv_builder_end(words);
    while (watch_restic(NULL, &watch) && !is_mounted(restic)) {
        g_usleep(POLL_MS * 1000UL);
    }
    if (watch.failure == NULL && q_run_ok((const char *const *)argv, &options, &output, &cause)
        && watch.failure == NULL) {
        return check_sizes(restore, output, error);
    }
    g_autoptr(GError) failure = watch.failure;
    g_autofree char *complaint = restore_mount_complaint(restore->vmid);
    return failure != NULL
               ? q_wrap_error(error, failure, failure->code, "%s%s", failure->message, complaint)
               : q_wrap_error(error, cause, Q_ERROR_IO, "cannot find its disks: %s%s",
                              cause->message, complaint);
}

static bool
publish(uint32_t vmid, Restic restic, const char *snapshot, GError **error)
{
    g_autofree char *link = live_restore_run_path(vmid, "backup");

    restore_mount_stop(vmid);
    return write_process(vmid, "pid", restic, error)
           && (symlink(snapshot, link) == 0
               || q_set_error_errno(error, errno, "cannot create '%s'", link));
}

bool
restore_mount_start(CfsClient *cfs, const LiveRestore *restore, GError **error)
{
    g_autoptr(ResticStore) store = restore_mount_store(cfs, restore, error);
    Restic restic = { 0 };
    ResticId id;

    if (store != NULL && find_snapshot(store, restore, &id, error)
        && spawn(store, restore, &restic, error)) {
        g_autofree char *snapshot = g_strdup_printf("/proc/%d/root" MOUNT_POINT "/ids/%.8s",
                                                    restic.pid, restic_id_text(&id).text);

        if (wait_for_images(restore, restic, snapshot, error)
            && publish(restore->vmid, restic, snapshot, error)) {
            return true;
        }
        kill_process(restic);
    }
    return q_prefix_error(error, "cannot mount the backup '%s': ", restore->backup);
}
