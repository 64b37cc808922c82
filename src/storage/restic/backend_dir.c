#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>
#include "storage/node/deadline.h"
#include "storage/restic/backend.h"
#include "sys/clock.h"
#include "sys/fd.h"
#include "sys/file.h"
#include "sys/process.h"
#include "sys/space.h"

/* Repositories in a mounted directory. A file is written in the repository's directory "tmp", which
 * restic ignores, and then renamed. */

enum { STEP_BYTES = 4 << 20, TEMPORARY_STALE_S = 24 * 3600 };

typedef struct {
    ResticBackend backend;
    char *path;
} Directory;

/* One call. It owns its arguments, because a dead server can hold it past its deadline. */
typedef struct Call {
    bool (*run)(struct Call *call);
    char *repository, *path;
    GBytes *content;
    GPtrArray *names;
    GArray *listing;
    uint64_t offset;
    size_t length;
    int64_t age_s;
    GError *error;
} Call;

static void
call_free(gpointer data)
{
    Call *call = data;

    g_free(call->repository);
    g_free(call->path);
    g_clear_pointer(&call->content, g_bytes_unref);
    g_clear_pointer(&call->names, g_ptr_array_unref);
    g_clear_pointer(&call->listing, g_array_unref);
    g_clear_error(&call->error);
    g_free(call);
}
G_DEFINE_AUTOPTR_CLEANUP_FUNC(Call, call_free)

static bool
is_pack(ResticFile file)
{
    return g_strcmp0(file.type, "data") == 0;
}

static Call *
call_new(ResticBackend *backend, ResticFile file, bool (*run)(Call *call))
{
    Call *call = g_new0(Call, 1);
    g_autofree char *prefix = g_strndup(is_pack(file) && file.name != NULL ? file.name : "", 2);

    call->run = run;
    call->repository = g_build_filename(((Directory *)backend)->path, file.repository, NULL);
    call->path = file.type != NULL
                     ? g_build_filename(call->repository, file.type, prefix, file.name, NULL)
                     : g_build_filename(call->repository, "config", NULL);
    return call;
}

static void
run_call(gpointer data)
{
    Call *call = data;

    call->run(call);
}

/* @call: (inout): becomes NULL if it is left behind */
static bool
perform(ResticBackend *backend, Call **call, GError **error)
{
    if (!storage_within(RESTIC_RESPONSE_MS, run_call, *call, call_free)) {
        *call = NULL;
        return q_set_error(error, Q_ERROR_TIMEOUT, "'%s' does not respond within %d s",
                           ((Directory *)backend)->path, RESTIC_RESPONSE_MS / 1000);
    }
    restic_backend_tick(backend);
    return (*call)->error == NULL || q_propagate_error(error, &(*call)->error);
}

/* ------------------------------------------------------------------ writing */

/* Never the parents: they are missing when the file system is not mounted. */
static bool
make_directory(const char *path, GError **error)
{
    g_autofree char *parent = g_path_get_dirname(path);

    if (mkdir(path, 0700) != 0) {
        return errno == EEXIST || q_set_error_errno(error, errno, "cannot create '%s'", path);
    }
    return q_sync_path(parent, O_DIRECTORY, error);
}

static bool
run_make(Call *call)
{
    static const char *const names[] = { "data", "index", "keys", "locks", "snapshots" };
    bool ok = make_directory(call->repository, &call->error);

    for (size_t i = 0; ok && i < G_N_ELEMENTS(names); i++) {
        g_autofree char *path = g_build_filename(call->repository, names[i], NULL);

        ok = make_directory(path, &call->error);
    }
    return ok;
}

static bool
dir_make(ResticBackend *backend, const char *repository, GError **error)
{
    g_autoptr(Call) call = call_new(backend, (ResticFile){ repository }, run_make);

    return perform(backend, &call, error);
}

/* Each step waits for the previous one, so a slow target shows progress until the end. */
static bool
write_steps(int fd, GBytes *content, ResticBackend *watcher)
{
    size_t size = 0;
    const char *bytes = g_bytes_get_data(content, &size);

    for (size_t done = 0; done < size; done += STEP_BYTES) {
        if (!q_write_all(fd, bytes + done, MIN(size - done, STEP_BYTES))) {
            return false;
        }
        /* This reports a failed write only once, so fsync() would not. */
        if (watcher != NULL
            && sync_file_range(fd, 0, 0, SYNC_FILE_RANGE_WAIT_BEFORE | SYNC_FILE_RANGE_WRITE) != 0
            && errno != ENOSYS && errno != EINVAL && errno != EOPNOTSUPP) {
            return false;
        }
        if (watcher != NULL) {
            restic_backend_tick(watcher);
        }
    }
    return fsync(fd) == 0;
}

/* @watcher: (nullable) */
static bool
write_file(const Call *call, ResticBackend *watcher, GError **error)
{
    g_autofree char *node = q_node_name(), *directory = g_path_get_dirname(call->path);
    g_autofree char *scratch = g_build_filename(call->repository, "tmp", NULL);
    g_autofree char *temporary = g_strdup_printf("%s/%s.%d.XXXXXX", scratch, node, getpid());

    if (!make_directory(scratch, error) || !make_directory(directory, error)) {
        return false;
    }
    int fd = mkostemp(temporary, O_CLOEXEC);
    int failure = fd >= 0 && write_steps(fd, call->content, watcher) ? 0 : errno;
    if (fd >= 0 && close(fd) != 0 && failure == 0) {
        failure = errno;
    }
    if (failure == 0 && rename(temporary, call->path) != 0) {
        failure = errno;
    }
    if (failure != 0 && fd >= 0) {
        unlink(temporary);
    }
    return failure == 0 ? q_sync_path(directory, O_DIRECTORY, error)
                        : q_set_error_errno(error, failure, "cannot write to '%s'", directory);
}

static bool
run_save(Call *call)
{
    return write_file(call, NULL, &call->error);
}

/* Packs take any time, and only the backup helper writes them, which its worker supervises. They
 * leave a reserve, so that a full storage can still be locked and pruned. */
static bool
dir_save(ResticBackend *backend, ResticFile file, GBytes *content, GError **error)
{
    g_autoptr(Call) call = call_new(backend, file, run_save);

    call->content = g_bytes_ref(content);
    if (!is_pack(file)) {
        return perform(backend, &call, error);
    }
    return q_space_check(call->repository, g_bytes_get_size(content), 0, error)
           && write_file(call, backend, error);
}

static bool
run_remove(Call *call)
{
    g_autofree char *directory = g_path_get_dirname(call->path);

    if (unlink(call->path) != 0) {
        return errno == ENOENT
               || q_set_error_errno(&call->error, errno, "cannot delete '%s'", call->path);
    }
    return q_sync_path(directory, O_DIRECTORY, &call->error);
}

static bool
dir_remove(ResticBackend *backend, ResticFile file, GError **error)
{
    g_autoptr(Call) call = call_new(backend, file, run_remove);

    return perform(backend, &call, error);
}

static bool
run_sweep(Call *call)
{
    g_autofree char *node = q_node_name(), *own = g_strconcat(node, ".", NULL);
    /* On a share, a link could lead to a directory of the host. */
    int fd = open(call->path, O_PATH | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);

    if (fd < 0) {
        return true;
    }
    g_autofree char *directory = g_strdup_printf("/proc/self/fd/%d", fd);
    g_autoptr(GPtrArray) names = q_dir_names(directory, "*.*.??????");

    for (guint i = 0; i < names->len; i++) {
        const char *name = names->pdata[i];
        g_autofree char *path = g_build_filename(directory, name, NULL);
        struct stat info;
        pid_t pid =
            g_str_has_prefix(name, own) ? (pid_t)g_ascii_strtoll(name + strlen(own), NULL, 10) : 0;

        if ((pid > 0 && !q_process_alive(pid, q_process_start_ticks(pid)))
            || (lstat(path, &info) == 0 && q_clock_wall_s() - info.st_mtime > TEMPORARY_STALE_S)) {
            unlink(path);
        }
    }
    close(fd);
    return true;
}

static void
dir_sweep(ResticBackend *backend, const char *repository)
{
    g_autoptr(Call) call = call_new(backend, (ResticFile){ repository, "tmp" }, run_sweep);

    perform(backend, &call, NULL);
}

/* A file server dates files by its own clock, so a new file tells the time there. */
static bool
run_age(Call *call)
{
    g_autofree char *directory = g_build_filename(call->repository, "tmp", NULL);
    g_autofree char *path = g_build_filename(directory, "clock.0.XXXXXX", NULL);
    int fd = make_directory(directory, &call->error) ? mkostemp(path, O_CLOEXEC) : -1;
    struct stat now, file;

    if (fd >= 0) {
        bool is_known = fstat(fd, &now) == 0 && stat(call->path, &file) == 0;

        call->age_s = is_known ? now.st_mtime - file.st_mtime : -1;
        close(fd);
        unlink(path);
    }
    return fd >= 0;
}

static int64_t
dir_age_s(ResticBackend *backend, ResticFile file)
{
    g_autoptr(Call) call = call_new(backend, file, run_age);

    return perform(backend, &call, NULL) ? call->age_s : -1;
}

/* ------------------------------------------------------------------ reading */

static bool
run_load(Call *call)
{
    size_t length = 0;
    char *bytes = q_file_read(call->path, RESTIC_LOAD_MAX_BYTES, &length, &call->error);

    call->content = bytes != NULL ? g_bytes_new_take(bytes, length) : NULL;
    return bytes != NULL;
}

static GBytes *
dir_load(ResticBackend *backend, ResticFile file, GError **error)
{
    g_autoptr(Call) call = call_new(backend, file, run_load);

    return perform(backend, &call, error) ? g_steal_pointer(&call->content) : NULL;
}

static bool
run_load_range(Call *call)
{
    int fd = open(call->path, O_RDONLY | O_NONBLOCK | O_CLOEXEC);

    if (fd < 0) {
        return q_set_error_errno(&call->error, errno, "cannot open '%s'", call->path);
    }
    g_autofree char *bytes = g_malloc(call->length);
    size_t done = 0;
    ssize_t got = 1;
    while (done < call->length && (got > 0 || (got < 0 && errno == EINTR))) {
        got = pread(fd, bytes + done, call->length - done, (off_t)(call->offset + done));
        done += (size_t)MAX(got, 0);
    }
    int failure = errno;
    close(fd);
    if (done < call->length) {
        return got == 0
                   ? q_set_error(&call->error, Q_ERROR_INVALID, "'%s' is too short", call->path)
                   : q_set_error(&call->error, Q_ERROR_IO, "cannot read '%s': %s", call->path,
                                 g_strerror(failure));
    }
    call->content = g_bytes_new_take(g_steal_pointer(&bytes), done);
    return true;
}

static GBytes *
dir_load_range(ResticBackend *backend, ResticFile file, uint64_t offset, size_t length,
               GError **error)
{
    g_autoptr(Call) call = call_new(backend, file, run_load_range);

    call->offset = offset;
    call->length = length;
    return perform(backend, &call, error) ? g_steal_pointer(&call->content) : nullptr;
}

static bool
run_list(Call *call)
{
    DIR *directory = opendir(call->path);
    int failure = directory == NULL && errno != ENOENT ? errno : 0;

    call->names = g_ptr_array_new_with_free_func(g_free);
    if (directory != NULL) {
        for (const struct dirent *entry; errno = 0, (entry = readdir(directory)) != NULL;) {
            g_ptr_array_add(call->names, g_strdup(entry->d_name));
        }
        failure = errno;
        closedir(directory);
    }
    return failure == 0 || q_set_error_errno(&call->error, failure, "cannot list '%s'", call->path);
}

static GPtrArray *
dir_list(ResticBackend *backend, ResticFile type, GError **error)
{
    g_autoptr(Call) call = call_new(backend, type, run_list);

    return perform(backend, &call, error) ? g_steal_pointer(&call->names) : NULL;
}

static bool
run_list_sizes(Call *call)
{
    call->listing = restic_listing_new();
    if (!run_list(call)) {
        return false;
    }
    for (guint i = 0; i < call->names->len; i++) {
        const char *name = call->names->pdata[i];
        g_autofree char *path = g_build_filename(call->path, name, nullptr);
        struct stat info;

        if (stat(path, &info) == 0) {
            restic_listing_add(call->listing, name, info.st_size,
                               (uint64_t)info.st_mtim.tv_sec * 1000000000
                                   + (uint64_t)info.st_mtim.tv_nsec);
        } else if (errno != ENOENT) {
            return q_set_error_errno(&call->error, errno, "cannot list '%s'", path);
        }
    }
    return true;
}

static bool
add_directory(ResticBackend *backend, ResticFile type, GArray *listing, GError **error)
{
    g_autoptr(Call) call = call_new(backend, type, run_list_sizes);

    if (!perform(backend, &call, error)) {
        return false;
    }
    g_array_append_vals(listing, call->listing->data, call->listing->len);
    return true;
}

/* Each of the 256 directories of packs has its own time limit. */
static bool
dir_list_sizes(ResticBackend *backend, ResticFile type, GArray *listing, GError **error)
{
    if (!is_pack(type)) {
        return add_directory(backend, type, listing, error);
    }
    g_autoptr(GPtrArray) prefixes = dir_list(backend, type, error);
    for (guint i = 0; prefixes != nullptr && i < prefixes->len; i++) {
        const char *prefix = prefixes->pdata[i];
        g_autofree char *directory = g_build_filename(type.type, prefix, nullptr);

        if (strlen(prefix) == 2 && g_ascii_isxdigit(prefix[0]) && g_ascii_isxdigit(prefix[1])
            && !add_directory(backend, (ResticFile){ type.repository, directory }, listing,
                              error)) {
            return false;
        }
    }
    return prefixes != nullptr;
}

static void
dir_free(ResticBackend *backend)
{
    g_free(((Directory *)backend)->path);
    g_free(backend);
}

ResticBackend *
restic_backend_dir(const char *path)
{
    Directory *directory = g_new0(Directory, 1);

    directory->backend = (ResticBackend){ .make = dir_make,
                                          .save = dir_save,
                                          .load = dir_load,
                                          .load_range = dir_load_range,
                                          .list_sizes = dir_list_sizes,
                                          .list = dir_list,
                                          .remove = dir_remove,
                                          .age_s = dir_age_s,
                                          .sweep = dir_sweep,
                                          .free = dir_free };
    directory->path = g_strdup(path);
    return &directory->backend;
}
