#include "storage/upload.h"
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>
#include "base/property_string.h"
#include "storage/core/file_name.h"
#include "storage/core/volume_id.h"
#include "storage/files/files.h"
#include "storage/files/image.h"
#include "storage/files/open.h"
#include "storage/medium.h"
#include "storage/plugins/dir_priv.h"
#include "storage/plugins/plugin.h"
#include "sys/cluster_time.h"
#include "sys/process.h"
#include "sys/space.h"

#define SPOOL "/var/tmp" /* where the storage's file system is not this node's, or is untrusted */
#define OLD_S (24 * 3600)
#define FILE_MODE 0644

#define SUM_MS 3600000

/* ------------------------------------------------------------------ where to */

static void
remove_old(const char *folder)
{
    g_autoptr(GDir) dir = g_dir_open(folder, 0, NULL);

    for (const char *name; dir != NULL && (name = g_dir_read_name(dir)) != NULL;) {
        g_autofree char *path = g_build_filename(folder, name, NULL);
        struct stat info;

        if (g_str_has_prefix(name, STORAGE_UPLOAD_MARK) && stat(path, &info) == 0
            && info.st_mtime < q_clock_system_s() - OLD_S) {
            unlink(path);
        }
    }
}

/* The volume's name and its path on the storage. */
static char *
find_target(StorageSet *set, const StorageUpload *upload, Storage **storage, char **path,
            GError **error)
{
    g_autofree char *file = storage_file_name(upload->filename, upload->content, error);

    *storage = file != NULL ? storage_get(set, upload->storage, error) : NULL;
    if (*storage == NULL || !storage_activate(*storage, error)
        || !storage_check_mounted(*storage, upload->content, error)) {
        return NULL;
    }
    g_autofree char *folder = storage_section_folder(storage_section(*storage), upload->content);
    if (folder == NULL || !storage_has_content(*storage, upload->content)) {
        q_set_error(error, Q_ERROR_INVALID, "storage '%s' does not support content type '%s'",
                    upload->storage, upload->content);
        q_error_add_reason(error, Q_REASON_CONTENT_TYPE);
        return NULL;
    }
    *path = g_build_filename(folder, file, NULL);
    return g_strdup_printf("%s/%s", upload->content, file);
}

static bool
check_free(Files *files, const StorageUpload *upload, const char *path, GError **error)
{
    return upload->overwrite || !files_exist(files, path)
           || q_set_error(error, Q_ERROR_EXISTS, "refusing to override existing file '%s'", path);
}

char *
storage_upload_begin(StorageSet *set, const StorageUpload *upload, GError **error)
{
    Storage *storage = NULL;
    g_autofree char *path = NULL;
    g_autofree char *name = find_target(set, upload, &storage, &path, error);
    g_autoptr(Files) files = name != NULL ? files_open(storage_section(storage), error) : NULL;

    if (files == NULL || !check_free(files, upload, path, error)) {
        return NULL;
    }
    /* On an untrusted storage, the file could be exchanged while it is written and checked. */
    const QSection *section = storage_section(storage);
    g_autofree char *folder = files_by_nfs(section) || !storage_is_trusted(section)
                                  ? g_strdup(SPOOL)
                                  : g_path_get_dirname(path);
    g_autofree char *id = g_uuid_string_random();
    remove_old(folder);
    return g_strdup_printf("%s/" STORAGE_UPLOAD_MARK "%s", folder, id);
}

/* ------------------------------------------------------------------ checks */

bool
storage_upload_check_sum(const StorageUpload *upload, const char *path, GError **error)
{
    if (upload->checksum == NULL) {
        return true;
    }
    if (!q_is_word_of("md5 sha1 sha224 sha256 sha384 sha512",
                      upload->algorithm != NULL ? upload->algorithm : "")) {
        return q_set_error(error, Q_ERROR_INVALID,
                           "a checksum needs checksum-algorithm: md5, sha1, sha224, sha256, sha384 "
                           "or sha512");
    }
    g_autofree char *program = g_strdup_printf("%ssum", upload->algorithm);
    const char *const argv[] = { program, path, NULL };
    g_autofree char *out = NULL;
    if (!q_run_ok(argv, &(QRunOptions){ .stall_ms = SUM_MS }, &out, error)) {
        return false;
    }
    out[strcspn(out, " ")] = '\0';
    return g_ascii_strcasecmp(out, upload->checksum) == 0
           || q_set_error(error, Q_ERROR_INVALID, "checksum mismatch: got '%s', expected '%s'", out,
                          upload->checksum);
}

bool
storage_upload_is_there(StorageSet *set, const StorageUpload *upload)
{
    Storage *storage = NULL;
    g_autofree char *path = NULL;
    g_autofree char *name =
        upload->checksum != NULL ? find_target(set, upload, &storage, &path, NULL) : NULL;

    if (name == NULL || files_by_nfs(storage_section(storage))) {
        return false;
    }
    g_autofree char *root = storage_untrusted_root(storage_section(storage));
    g_auto(StoragePin) pin = { 0 };
    return storage_pin(root, path, &pin) == 0 && access(pin.path, F_OK) == 0
           && storage_upload_check_sum(upload, pin.path, NULL);
}

static bool
check_image(const char *path, const char *format, GError **error)
{
    g_auto(StorageImage) image = { 0 };

    return storage_image_look(path, NULL, &image, error)
           && (format == NULL || strcmp(format, image.format) == 0
               || q_set_error(error, Q_ERROR_INVALID, "the image's format is '%s', not '%s'",
                              image.format, format));
}

static bool
check_ova(const char *path, GError **error)
{
    const char *const argv[] = { "tar", "-tf", path, NULL };
    g_autofree char *list = NULL;

    return q_run_ok(argv, &(QRunOptions){ .stall_ms = SUM_MS }, &list, error)
           && (strstr(list, ".ovf\n") != NULL
               || q_set_error(error, Q_ERROR_INVALID, "the archive holds no .ovf file"));
}

static bool
check_content(const StorageUpload *upload, const char *name, const char *path, GError **error)
{
    if (strcmp(upload->content, "iso") == 0) {
        return check_image(path, NULL, error);
    }
    if (strcmp(upload->content, "import") != 0) {
        return true;
    }
    const char *ending = strrchr(name, '.') + 1;
    return strcmp(ending, "ova") == 0 ? check_ova(path, error) : check_image(path, ending, error);
}

/* ------------------------------------------------------------------ its name */

static bool
sync_file(const char *path, GError **error)
{
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    bool ok = fd >= 0 && fchmod(fd, FILE_MODE) == 0 && fsync(fd) == 0;

    if (!ok) {
        q_set_error_errno(error, errno, "'%s'", path);
    }
    if (fd >= 0) {
        close(fd);
    }
    return ok;
}

/* Copies the spooled file @from to a hidden name beside @to, and renames it. */
static bool
put_beneath(const char *root, Files *files, const char *from, const char *to, GError **error)
{
    g_autofree char *folder = g_path_get_dirname(to), *name = g_path_get_basename(from);
    g_autofree char *draft = g_build_filename(folder, name, NULL);
    const char *const argv[] = { "cat", "--", from, NULL };
    g_auto(StoragePin) directory = { 0 };
    int failed = storage_pin(root, folder, &directory);

    if (failed != 0) {
        return storage_open_error(error, failed, folder);
    }
    remove_old(directory.path);
    int fd = storage_open_beneath(root, draft, O_WRONLY | O_CREAT | O_EXCL, FILE_MODE);
    if (fd < 0) {
        return storage_open_error(error, errno, to);
    }
    bool copied = q_space_run(argv, &(QRunOptions){ .output_fd = fd, .stall_ms = SUM_MS },
                              directory.path, 0, error);
    failed = copied && (fchmod(fd, FILE_MODE) != 0 || fsync(fd) != 0) ? errno : 0;
    close(fd);
    if (copied && failed == 0) {
        failed = files_rename(files, draft, to);
    }
    if (!copied || failed != 0) {
        files_remove(files, draft);
    }
    return copied && (failed == 0 || q_set_error_errno(error, failed, "cannot create '%s'", to));
}

static bool
put(Storage *storage, Files *files, const char *from, const char *to, GError **error)
{
    const QSection *section = storage_section(storage);
    g_autofree char *address = files_address(section, to);

    if (files_by_nfs(section)) {
        const char *const argv[] = { "qemu-img", "convert", "-f",    "raw", "-O",
                                     "raw",      from,      address, NULL };
        return q_run_ok(argv, &(QRunOptions){ .stall_ms = SUM_MS }, NULL, error);
    }
    g_autofree char *root = storage_untrusted_root(section);
    if (root != NULL) {
        return put_beneath(root, files, from, to, error);
    }
    int failed = sync_file(from, error) ? files_rename(files, from, to) : -1;
    return failed == 0
           || (failed > 0 && q_set_error_errno(error, failed, "cannot create '%s'", to));
}

char *
storage_upload_finish(StorageSet *set, const StorageUpload *upload, const char *path,
                      GError **error)
{
    Storage *storage = NULL;
    g_autofree char *target = NULL;
    g_autofree char *name = find_target(set, upload, &storage, &target, error);
    g_autoptr(Files) files = name != NULL ? files_open(storage_section(storage), error) : NULL;
    bool ok = files != NULL && check_free(files, upload, target, error)
              && storage_upload_check_sum(upload, path, error)
              && check_content(upload, name, path, error)
              && put(storage, files, path, target, error);

    unlink(path); /* there only after an error, or where it was copied */
    return ok ? g_strdup_printf("%s:%s", upload->storage, name) : NULL;
}

bool
storage_upload_size(StorageSet *set, const char *volid, uint64_t *size_bytes, GError **error)
{
    g_autoptr(VolumeId) id = volume_id_parse(volid, error);
    const QSection *section =
        id != NULL ? storage_set_section(set, volume_id_storage(id), error) : NULL;
    g_auto(FileVolume) parsed = { 0 };

    if (section == NULL || !file_volume_parse(volume_id_name(id), &parsed, error)) {
        return false;
    }
    g_autoptr(Files) files = files_open(section, error);
    if (files == NULL) {
        return false;
    }
    g_autofree char *path = dir_volume_path(section, &parsed);
    FileInfo info;
    int failed = files_stat(files, path, &info);
    if (failed != 0) {
        return q_set_error_errno(error, failed, "volume '%s'", volid);
    }
    *size_bytes = info.size_bytes;
    return true;
}
