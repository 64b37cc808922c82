#include "backup/archive.h"
#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>
#include "backup/archive_input.h"
#include "backup/restic/reader.h"
#include "backup/sha256.h"
#include "backup/vm_config.h"
#include "storage/files/open.h"
#include "storage/plugins/dir_priv.h"
#include "storage/restic/store.h"

enum { LOG_TAIL_BYTES = 256 * 1024 };

struct BackupArchive {
    Files *files;
    FileStream *stream;
    ArchiveInput *input;
    VmaReader *reader;
    char *sha256;
    ResticReader *restic; /* instead of all the above */
};

char *
backup_stream_path(int fd)
{
    return g_strdup_printf("/proc/%d/fd/%d", getpid(), fd);
}

bool
backup_is_stream_path(const char *path)
{
    return q_matches("/proc/[0-9]{1,9}/fd/[01]", path);
}

/* A duplicate keeps the file position, and works for a socket, which cannot be opened by path. */
int
backup_stream_open(const char *path, bool writes, GError **error)
{
    pid_t pid = (pid_t)g_ascii_strtoll(path + strlen("/proc/"), NULL, 10);
    int process = (int)syscall(SYS_pidfd_open, pid, 0);
    int number = g_str_has_suffix(path, "/0") ? STDIN_FILENO : STDOUT_FILENO;
    int fd = process >= 0 ? (int)syscall(SYS_pidfd_getfd, process, number, 0) : -1;

    if (process >= 0) {
        close(process);
    }
    if (fd < 0) {
        fd = open(path, (writes ? O_WRONLY | O_APPEND : O_RDONLY) | O_CLOEXEC | O_NOCTTY);
    }
    if (fd < 0) {
        q_set_error_errno(error, errno, "cannot use the command's standard %s",
                          writes ? "output" : "input");
    }
    return fd;
}

/* @section: (out): of its storage. Returns: (transfer full) */
static char *
volume_path(StorageSet *set, const char *volid, const QSection **section, GError **error)
{
    g_autoptr(VolumeId) id = volume_id_parse(volid, error);
    Storage *storage = id != NULL ? storage_get(set, volume_id_storage(id), error) : NULL;
    g_auto(FileVolume) parsed = { 0 };

    if (storage == NULL) {
        return NULL;
    }
    g_autofree char *directory = storage_section_folder(storage_section(storage), "backup");
    if (directory == NULL || !file_volume_parse(volume_id_name(id), &parsed, NULL)
        || strcmp(parsed.content, "backup") != 0 || !g_str_has_prefix(parsed.format, "vma")) {
        q_set_error(error, Q_ERROR_INVALID, "'%s' is not a VMA backup archive", volid);
        return NULL;
    }
    *section = storage_section(storage);
    return storage_activate(storage, error) ? dir_volume_path(*section, &parsed) : NULL;
}

/* Returns: (transfer full) (nullable) */
static char *
logged_sha256(Files *files, const char *path)
{
    g_autofree char *log = backup_log_path(path);
    FileInfo info;

    /* An empty file may as well be a FIFO or a device. */
    if (log == NULL || files_stat(files, log, &info) != 0 || info.size_bytes == 0) {
        return NULL;
    }
    g_autofree char *tail = g_malloc0(LOG_TAIL_BYTES + 1);
    uint64_t offset = info.size_bytes - MIN(info.size_bytes, LOG_TAIL_BYTES);
    return files_read(files, log, tail, LOG_TAIL_BYTES, offset) > 0
               ? backup_sha256_from_log(tail, path)
               : NULL;
}

static bool
open_file(BackupArchive *archive, StorageSet *set, const char *name, GError **error)
{
    const QSection *section = NULL;
    g_autofree char *path =
        name[0] == '/' ? g_strdup(name) : volume_path(set, name, &section, error);

    if (path == NULL) {
        return false;
    }
    archive->files = section != NULL ? files_open(section, error) : files_open_at(&path);
    if (archive->files == NULL) {
        return false;
    }
    int failed = files_stream_open(archive->files, path, false, &archive->stream);
    if (failed == ENOENT) {
        return q_set_error(error, Q_ERROR_NOT_FOUND, "archive '%s' does not exist", name);
    }
    if (failed == EINVAL || failed == ENODEV) {
        return q_set_error(error, Q_ERROR_INVALID, "archive '%s' is not a regular file", name);
    }
    if (failed == EXDEV) {
        return storage_open_error(error, failed, name);
    }
    if (failed != 0) {
        return q_set_error_errno(error, failed, "cannot open archive '%s'", name);
    }
    archive->sha256 = logged_sha256(archive->files, path);
    return true;
}

static bool
open_stream(BackupArchive *archive, const char *path, GError **error)
{
    int fd = backup_stream_open(path, false, error);

    archive->stream = fd >= 0 ? files_stream_of(fd) : NULL;
    return fd >= 0;
}

static BackupArchive *
open_archive(StorageSet *set, const char *name, ResticReadFlags flags, GError **error)
{
    g_autoptr(BackupArchive) archive = g_new0(BackupArchive, 1);
    g_autoptr(VolumeId) id = set != NULL ? volume_id_parse(name, NULL) : NULL;
    Storage *storage = id != NULL ? storage_get(set, volume_id_storage(id), NULL) : NULL;

    if (storage != NULL && restic_is_storage(storage_section(storage))) {
        archive->restic =
            storage_activate(storage, error)
                ? restic_reader_open(storage_section(storage), volume_id_name(id), flags, error)
                : NULL;
        return archive->restic != NULL ? g_steal_pointer(&archive) : NULL;
    }
    if (!(backup_is_stream_path(name) ? open_stream(archive, name, error)
                                      : open_file(archive, set, name, error))) {
        return NULL;
    }
    archive->input = archive_input_new(archive->stream, archive->sha256);
    archive->reader = vma_reader_new(archive_input_read, archive->input, error);
    return archive->reader != NULL ? g_steal_pointer(&archive) : NULL;
}

BackupArchive *
backup_archive_open(StorageSet *set, const char *name, GError **error)
{
    return open_archive(set, name, 0, error);
}

BackupArchive *
backup_archive_open_unlocked(StorageSet *set, const char *name, GError **error)
{
    return open_archive(set, name, RESTIC_READ_UNLOCKED, error);
}

BackupArchive *
backup_archive_open_for_vm(StorageSet *set, const char *name, bool locks, GError **error)
{
    return open_archive(set, name, RESTIC_READ_FOR_VM | (locks ? 0 : RESTIC_READ_UNLOCKED), error);
}

BackupArchive *
backup_archive_open_damaged(StorageSet *set, const char *name, GError **error)
{
    return open_archive(set, name, RESTIC_READ_DAMAGED, error);
}

struct ResticReader *
backup_archive_restic(const BackupArchive *archive)
{
    return archive->restic;
}

void
backup_archive_close(BackupArchive *archive)
{
    if (archive != NULL) {
        restic_reader_close(archive->restic);
        vma_reader_free(archive->reader);
        archive_input_free(archive->input);
        files_stream_close(archive->stream);
        files_close(archive->files);
        g_free(archive->sha256);
        g_free(archive);
    }
}

VmaReader *
backup_archive_reader(const BackupArchive *archive)
{
    return archive->reader;
}

const VmaHeader *
backup_archive_header(const BackupArchive *archive)
{
    return archive->restic != NULL ? restic_reader_header(archive->restic)
                                   : vma_reader_header(archive->reader);
}

bool
backup_archive_is_restic(const BackupArchive *archive)
{
    return archive->restic != NULL;
}

bool
backup_archive_read(BackupArchive *archive, VmaContent content, gpointer data, GError **error)
{
    return archive->restic != NULL ? restic_reader_run(archive->restic, content, data, error)
                                   : vma_reader_run(archive->reader, content, data, error);
}

bool
backup_archive_has_sha256(const BackupArchive *archive)
{
    return archive->sha256 != NULL;
}

char *
backup_archive_config(StorageSet *set, const char *name, GError **error)
{
    g_autoptr(BackupArchive) archive = backup_archive_open(set, name, error);

    return archive != NULL ? backup_stored_config(backup_archive_header(archive), error) : NULL;
}
