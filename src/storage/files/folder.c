#include "storage/files/folder.h"
#include <errno.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>
#include "base/property_string.h"
#include "storage/files/open.h"
#include "storage/node/deadline.h"
#include "sys/file.h"

#define LOOK_MS 2000 /* a path that does not answer within this is not usable */

char **
storage_folder_mount(const char *path)
{
    g_autofree char *plain = g_canonicalize_filename(path, "/");
    g_autofree char *mounts = q_file_read("/proc/self/mounts", 16 << 20, NULL, NULL);
    g_auto(GStrv) lines = g_strsplit(mounts != NULL ? mounts : "", "\n", -1);

    for (guint i = g_strv_length(lines); i > 0; i--) {
        g_auto(GStrv) fields = g_strsplit(lines[i - 1], " ", 4);
        g_autofree char *mounted = g_strv_length(fields) == 4 ? g_strcompress(fields[1]) : NULL;

        if (g_strcmp0(mounted, plain) == 0) {
            char **mount = g_new0(char *, 3);

            mount[0] = g_strcompress(fields[0]);
            mount[1] = g_strdup(fields[2]);
            return mount;
        }
    }
    return NULL;
}

static bool
is_in_mounts(const char *path)
{
    g_auto(GStrv) mount = storage_folder_mount(path);

    return mount != NULL;
}

static void
resolve(gpointer data)
{
    char **names = data;

    names[1] = realpath(names[0], NULL);
}

/* The kernel lists "/mnt/disk" for "/mnt/disk/" and for a link to it. Only a link has to be looked
 * at, which may lead to a dead server. */
bool
storage_folder_is_mounted(const char *path)
{
    g_autofree char *plain = g_canonicalize_filename(path, "/");

    if (is_in_mounts(plain)) {
        return true;
    }
    char **names = g_new0(char *, 3);
    names[0] = g_steal_pointer(&plain);
    if (!storage_within(LOOK_MS, resolve, names, (GDestroyNotify)g_strfreev)) {
        return false;
    }
    bool mounted = names[1] != NULL && is_in_mounts(names[1]);
    g_strfreev(names);
    return mounted;
}

/* `is_mountpoint`: no, yes (the path itself) or another path. */
static bool
check_mounted(const QSection *section, const char *path, GError **error)
{
    const char *wanted = q_section_get(section, "is_mountpoint", "no");
    const char *point = wanted[0] == '/' ? wanted : path;

    if (wanted[0] != '/' && !q_section_get_bool(section, "is_mountpoint", false)) {
        return true;
    }
    return storage_folder_is_mounted(point)
           || q_set_error(
               error, Q_ERROR_IO,
               "unable to activate storage - directory is expected to be a mount point but is not "
               "mounted: '%s'",
               point);
}

typedef struct {
    char *path;
    struct statvfs fs;
    bool is_folder;
    int reason; /* errno, 0: fine */
} Look;

static void
look_free(gpointer data)
{
    Look *look = data;

    g_free(look->path);
    g_free(look);
}

static void
look_at(gpointer data)
{
    Look *look = data;
    struct stat info;

    if (stat(look->path, &info) < 0 || statvfs(look->path, &look->fs) < 0) {
        look->reason = errno;
        return;
    }
    look->is_folder = S_ISDIR(info.st_mode);
}

/* Looks in a thread, because a dead server holds whoever asks for ever. (transfer full) */
static Look *
look(const char *path, GError **error)
{
    Look *found = g_new0(Look, 1);

    found->path = g_strdup(path);
    if (!storage_within(LOOK_MS, look_at, found, look_free)) {
        q_set_error(error, Q_ERROR_TIMEOUT, "'%s' does not respond within %d ms", path, LOOK_MS);
        return NULL;
    }
    if (found->reason != 0 || !found->is_folder) {
        if (found->reason != 0) {
            q_set_error_errno(error, found->reason, "'%s'", path);
        } else {
            q_set_error(error, Q_ERROR_INVALID, "'%s' is not a directory", path);
        }
        look_free(found);
        return NULL;
    }
    return found;
}

/* @root: (nullable): as in open.h */
static bool
make_directory(const char *root, const char *path, GError **error)
{
    if (root == NULL) {
        return q_file_make_dir(path, 0755, error);
    }
    int failed = storage_make_directories(root, path);
    /* One directory that leads outside leaves the others usable. */
    return failed == 0 || failed == EXDEV || storage_open_error(error, failed, path);
}

bool
storage_folder_attach(const QSection *section, GError **error)
{
    g_autofree char *path = storage_section_path(section);

    if (path == NULL || path[0] != '/') {
        return q_set_error(error, Q_ERROR_INVALID, "has no path");
    }
    return storage_section_check_folders(section, error) && check_mounted(section, path, error);
}

bool
storage_folder_responds(const char *path, GError **error)
{
    Look *found = look(path, error);

    if (found == NULL) {
        return false;
    }
    look_free(found);
    return true;
}

bool
storage_folder_activate(const QSection *section, GError **error)
{
    g_autofree char *path = storage_section_path(section);
    g_autofree char *root = storage_untrusted_root(section);
    bool old = q_section_get_bool(section, "mkdir", true);

    if (!storage_folder_attach(section, error)) {
        return false;
    }
    g_autoptr(GError) missing = NULL;
    Look *found = look(path, &missing);
    if (found == NULL && missing->code == Q_ERROR_NOT_FOUND
        && q_section_get_bool(section, "create-base-path", old)) {
        g_clear_error(&missing);
        found = make_directory(root, root != NULL ? root : path, &missing) ? look(path, &missing)
                                                                           : NULL;
    }
    if (found == NULL) {
        g_propagate_error(error, g_steal_pointer(&missing));
        return false;
    }
    look_free(found);
    g_auto(StoragePin) pin = { 0 };
    int failed = storage_pin(root, path, &pin);
    if (failed != 0) {
        return storage_open_error(error, failed, path);
    }
    g_auto(GStrv) contents = storage_section_content(section);
    for (int i = 0; q_section_get_bool(section, "create-subdirs", old) && contents[i] != NULL;
         i++) {
        g_autofree char *folder = storage_section_folder(section, contents[i]);

        /* A read-only storage is used with the directories that it has. */
        if (folder != NULL && access(folder, F_OK) < 0
            && (access(path, W_OK) == 0 || errno != EROFS)
            && !make_directory(root, folder, error)) {
            return false;
        }
    }
    return true;
}

void
storage_folder_status(const QSection *section, StorageStatus *status)
{
    g_autofree char *path = storage_section_path(section);
    g_autoptr(GError) error = NULL;
    Look *found = path != NULL && check_mounted(section, path, &error) ? look(path, &error) : NULL;

    if (found == NULL) {
        status->why = g_strdup(error != NULL ? error->message : "has no path");
        return;
    }
    storage_folder_fill_status(&found->fs, status);
    look_free(found);
}

void
storage_folder_status_of(const char *path, StorageStatus *status)
{
    g_autoptr(GError) error = NULL;
    Look *found = look(path, &error);

    if (found == NULL) {
        status->why = g_strdup(error->message);
        return;
    }
    storage_folder_fill_status(&found->fs, status);
    status->active = true; /* some file systems report no size */
    look_free(found);
}

void
storage_folder_fill_status(const struct statvfs *fs, StorageStatus *status)
{
    status->active = fs->f_blocks > 0;
    status->total_bytes = (uint64_t)fs->f_blocks * fs->f_frsize;
    status->avail_bytes = (uint64_t)fs->f_bavail * fs->f_frsize;
    status->used_bytes = status->total_bytes - (uint64_t)fs->f_bfree * fs->f_frsize;
}
