#include "storage/volume/transfer.h"
#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>
#include "base/property_string.h"
#include "storage/core/volume_id.h"
#include "storage/files/handle.h"
#include "storage/files/image.h"
#include "storage/node/command.h"
#include "storage/plugins/plugin.h"
#include "storage/upload.h"
#include "storage/volume/allocate.h"
#include "storage/volume/transfer_folder.h"
#include "storage/volume_handle.h"
#include "sys/fd.h"
#include "sys/process.h"
#include "sys/space.h"

#define SPOOL "/var/tmp/quorate-transfer-XXXXXX"
#define BLOCK_BYTES ((size_t)1 << 20)
#define FORMATS "raw+size, qcow2+size, vmdk+size, tar+size, btrfs or zfs"
#define ON_THE_WAY "__migration__" /* a snapshot that exists only for a stream */

/* ------------------------------------------------------------------ bytes */

static bool
write_all(int fd, const void *data, size_t length, GError **error)
{
    return q_space_check_fd(fd, length, 0, error)
           && (q_write_all(fd, data, length)
               || q_set_error_errno(error, errno, "writing the stream"));
}

static bool
read_all(int fd, void *into, size_t length, GError **error)
{
    for (size_t done = 0; done < length;) {
        ssize_t got = read(fd, (char *)into + done, length - done);

        if (got == 0) {
            return q_set_error(error, Q_ERROR_IO, "the stream ended too early");
        }
        if (got < 0 && errno != EINTR) {
            return q_set_error_errno(error, errno, "reading the stream");
        }
        done += MAX(got, 0);
    }
    return true;
}

/* @sparse: zeroes are left out, where @to reads as zero already. */
static bool
pour(int from, int to, uint64_t length, bool sparse, GError **error)
{
    g_autofree char *block = g_malloc(BLOCK_BYTES), *zeroes = g_malloc0(BLOCK_BYTES);

    while (length > 0) {
        size_t part = MIN(length, BLOCK_BYTES);

        if (!read_all(from, block, part, error)) {
            return false;
        }
        if (sparse && memcmp(block, zeroes, part) == 0 ? lseek(to, part, SEEK_CUR) < 0
                                                       : !write_all(to, block, part, error)) {
            return false;
        }
        length -= part;
    }
    return true;
}

/* All that comes. */
static bool
pour_rest(int from, int to, GError **error)
{
    g_autofree char *block = g_malloc(BLOCK_BYTES), *zeroes = g_malloc0(BLOCK_BYTES);
    off_t length = 0;

    /* @to is an empty file, so zeroes stay holes. */
    for (ssize_t got; (got = read(from, block, BLOCK_BYTES)) != 0; length += MAX(got, 0)) {
        if (got < 0 && errno != EINTR) {
            return q_set_error_errno(error, errno, "reading the stream");
        }
        if (got <= 0 || memcmp(block, zeroes, got) == 0) {
            continue;
        }
        if (lseek(to, length, SEEK_SET) < 0) {
            return q_set_error_errno(error, errno, "writing the image");
        }
        if (!write_all(to, block, got, error)) {
            return false;
        }
    }
    if (ftruncate(to, length) != 0) {
        return q_set_error_errno(error, errno, "writing the image");
    }
    return true;
}

/* What is no plain file or device here goes through one: an image in another format, or far away.
 */
static int
open_spool(char *path, GError **error)
{
    int fd = g_mkstemp_full(path, O_RDWR | O_CLOEXEC, 0600);

    if (fd < 0) {
        q_set_error_errno(error, errno, "cannot create '%s'", path);
    }
    return fd;
}

/* @exists: @to is not created. @zeroed: it exists and reads as zero */
static bool
convert(const char *from_format, const StorageHandle *input, const char *to_format,
        const StorageHandle *output, bool exists, bool zeroed, GError **error)
{
    const char *from = storage_handle_address(input), *to = storage_handle_address(output);
    const char *const words[] = { "qemu-img",           "convert", "-t",      "writeback", "-f",
                                  from_format,          "-O",      to_format, from,        to,
                                  exists ? "-n" : NULL, NULL };
    g_autoptr(GPtrArray) argv = g_ptr_array_new_with_free_func(g_free);

    for (const char *const *word = words; *word != NULL; word++) {
        g_ptr_array_add(argv, g_strdup(*word));
    }
    if (zeroed) {
        g_ptr_array_add(argv, g_strdup("--target-is-zero"));
    }
    storage_add_secrets(argv, from, to);
    g_ptr_array_add(argv, NULL);
    return storage_handle_write((const char *const *)argv->pdata, NULL, input, output, 0, error);
}

/* ------------------------------------------------------------------ out */

/* @disk_bytes: what a guest would see; 0: the file's own size */
static bool
send_file(const char *path, uint64_t disk_bytes, int fd, GError **error)
{
    int from = open(path, O_RDONLY | O_CLOEXEC);
    off_t size = from >= 0 ? lseek(from, 0, SEEK_END) : -1;
    uint64_t header = GUINT64_TO_LE(disk_bytes > 0 ? disk_bytes : (uint64_t)size);
    bool ok = size >= 0 && lseek(from, 0, SEEK_SET) == 0;

    if (!ok) {
        q_set_error_errno(error, errno, "'%s'", path);
    }
    ok = ok && write_all(fd, &header, sizeof header, error) && pour(from, fd, size, false, error);
    if (from >= 0) {
        close(from);
    }
    return ok;
}

static bool
send_image(const StorageHandle *image, const char *format, const char *wanted, uint64_t disk_bytes,
           int fd, GError **error)
{
    const char *path = storage_handle_address(image);
    char spool[] = SPOOL;

    if (path[0] == '/' && strcmp(format, wanted) == 0) {
        return send_file(path, disk_bytes, fd, error);
    }
    int made = open_spool(spool, error);
    if (made < 0) {
        return false;
    }
    close(made);
    g_autoptr(StorageHandle) copy = storage_handle_open(NULL, spool, wanted, NULL);
    bool ok = convert(format, image, wanted, copy, false, false, error)
              && send_file(spool, disk_bytes, fd, error);
    unlink(spool);
    return ok;
}

/* "qcow2+size" -> "qcow2"; NULL for other formats. (transfer full) */
static char *
sized_format(const char *format)
{
    return q_is_word_of("raw+size qcow2+size vmdk+size tar+size", format)
               ? g_strndup(format, strlen(format) - strlen("+size"))
               : NULL;
}

static bool
send_folder(const char *path, int fd, GError **error)
{
    static const uint64_t no_size;

    return write_all(fd, &no_size, sizeof no_size, error) && transfer_send_folder(path, fd, error);
}

/* (element-type utf8): names of the snapshots in the stream, each the base of the next */
static GPtrArray *
snapshots_on_the_way(const StorageTransfer *transfer)
{
    const char *last = transfer->snapshot != NULL ? transfer->snapshot : ON_THE_WAY;
    GPtrArray *names = g_ptr_array_new();

    for (const char *const *name = transfer->older; name != NULL && *name != NULL; name++) {
        if (**name != '\0' && strcmp(*name, last) != 0) {
            g_ptr_array_add(names, (gpointer)*name);
        }
    }
    g_ptr_array_add(names, (gpointer)last);
    return names;
}

static bool
check_all_travel(StorageSet *set, const char *volid, const StorageTransfer *transfer,
                 GPtrArray *names, GError **error)
{
    g_autoptr(GPtrArray) there =
        transfer->with_snapshots ? storage_snapshots(set, volid, error) : g_ptr_array_new();

    /* The base and what is older are there already. */
    for (guint i = there != NULL ? there->len : 0; i-- > 0;) {
        const char *name = ((StorageSnapshot *)there->pdata[i])->name;
        if (g_strcmp0(name, transfer->base) == 0) {
            break;
        }
        if (!g_ptr_array_find_with_equal_func(names, name, g_str_equal, NULL)) {
            return q_set_error(error, Q_ERROR_INVALID,
                               "snapshot '%s' would be lost: name it in --snapshot-list", name);
        }
    }
    return there != NULL;
}

/* What the file system sends. */
static bool
send_snapshots(StorageSet *set, const char *volid, const StorageTransfer *transfer, int fd,
               GError **error)
{
    g_autoptr(GPtrArray) names = snapshots_on_the_way(transfer);
    bool ok = check_all_travel(set, volid, transfer, names, error);

    if (!ok || (transfer->snapshot == NULL && !storage_snapshot(set, volid, ON_THE_WAY, error))) {
        return false;
    }
    for (guint i = 0; ok && i < names->len; i++) {
        const char *base = i > 0 ? names->pdata[i - 1] : transfer->base;
        ok = storage_send(set, volid, base, names->pdata[i], fd, error);
    }
    if (transfer->snapshot == NULL
        && !storage_snapshot_remove(set, volid, ON_THE_WAY, ok ? error : NULL)) {
        ok = false;
    }
    return ok;
}

bool
storage_export(StorageSet *set, const char *volid, const StorageTransfer *transfer, int fd,
               GError **error)
{
    g_autofree char *wanted = sized_format(transfer->format), *format = NULL, *content = NULL;
    g_autofree char *path = storage_path(set, volid, &format, NULL, &content, error);

    if (path == NULL || !storage_open(set, volid, error)) {
        return false;
    }
    if (wanted == NULL) {
        return q_is_word_of("btrfs zfs", transfer->format)
                   ? send_snapshots(set, volid, transfer, fd, error)
                   : q_set_error(error, Q_ERROR_INVALID, "format '%s' is not known: " FORMATS,
                                 transfer->format);
    }
    if ((strcmp(wanted, "tar") == 0) != (strcmp(format, "subvol") == 0)) {
        return q_set_error(error, Q_ERROR_INVALID,
                           "'%s': directories need format tar+size, which is only for directories",
                           volid);
    }
    if (transfer->snapshot != NULL || transfer->base != NULL || transfer->older != NULL) {
        return q_set_error(error, Q_ERROR_INVALID, "format '%s' cannot carry snapshots",
                           transfer->format);
    }
    if (transfer->with_snapshots
        && (strcmp(wanted, "qcow2") != 0 || strcmp(format, "qcow2") != 0)) {
        return q_set_error(error, Q_ERROR_INVALID,
                           "snapshots can be exported only inside qcow2 images, as qcow2+size");
    }
    g_autoptr(StorageHandle) handle = storage_handle_at(set, volid, path, error);
    if (handle == NULL) {
        return false;
    }
    if (strcmp(wanted, "tar") == 0) {
        return send_folder(storage_handle_address(handle), fd, error);
    }
    /* ISO images and the like are files of their own formats. */
    if (strcmp(content, "images") != 0) {
        return send_file(storage_handle_address(handle), 0, fd, error);
    }
    g_autoptr(StorageVolume) stat = storage_volume_stat(set, volid, error);
    return stat != NULL && send_image(handle, format, wanted, stat->size_bytes, fd, error);
}

/* ------------------------------------------------------------------ in */

static char *
reserve(StorageSet *set, CfsClient *cfs, const char *volid, uint64_t size_bytes, bool allow_rename,
        char **format, GError **error)
{
    g_autoptr(VolumeId) id = volume_id_parse(volid, error);
    g_autofree char *content = NULL;
    uint32_t vmid = 0;
    g_autofree char *path =
        id != NULL ? storage_path(set, volid, format, &vmid, &content, error) : NULL;
    g_autoptr(GError) taken = NULL;

    if (path == NULL) {
        return NULL;
    }
    g_autofree char *name = g_path_get_basename(volume_id_name(id));
    char *made =
        storage_alloc(set, cfs, volume_id_storage(id), vmid, name, *format, size_bytes, &taken);
    if (made == NULL && allow_rename && taken->code == Q_ERROR_EXISTS) {
        return storage_alloc(set, cfs, volume_id_storage(id), vmid, NULL, *format, size_bytes,
                             error);
    }
    if (made == NULL) {
        g_propagate_error(error, g_steal_pointer(&taken));
    }
    return made;
}

static bool
receive_image(const StorageHandle *image, const char *format, uint64_t length, int fd,
              GError **error)
{
    const char *path = storage_handle_address(image);
    char spool[] = SPOOL;
    bool direct = path[0] == '/' && strcmp(format, "raw") == 0;
    int to = direct ? open(path, O_WRONLY | O_CLOEXEC) : open_spool(spool, error);

    if (to < 0) {
        return direct && q_set_error_errno(error, errno, "'%s'", path);
    }
    bool ok = pour(fd, to, length, true, error);
    if (ok && !direct && ftruncate(to, length) != 0) { /* zeroes at the end were left out */
        ok = q_set_error_errno(error, errno, "'%s'", spool);
    }
    if (ok && fsync(to) != 0) {
        ok = q_set_error_errno(error, errno, "'%s'", direct ? path : spool);
    }
    close(to);
    if (!direct) {
        g_autoptr(StorageHandle) copy = storage_handle_open(NULL, spool, "raw", NULL);

        ok = ok && convert("raw", copy, format, image, true, true, error);
        unlink(spool);
    }
    return ok;
}

/* The file as it is, with the snapshots inside. */
static bool
receive_file(const char *path, const char *format, uint64_t length, int fd, GError **error)
{
    int to = open(path, O_WRONLY | O_TRUNC | O_CLOEXEC);

    if (to < 0) {
        return q_set_error_errno(error, errno, "'%s'", path);
    }
    g_auto(StorageImage) image = { 0 };
    bool ok = pour_rest(fd, to, error);
    if (ok && fsync(to) != 0) {
        ok = q_set_error_errno(error, errno, "'%s'", path);
    }
    close(to);
    return ok && storage_image_look(path, format, &image, error)
           && (image.size_bytes == length
               || q_set_error(error, Q_ERROR_INVALID,
                              "the stream announces %" G_GUINT64_FORMAT
                              " bytes, but its image has %" G_GUINT64_FORMAT,
                              length, image.size_bytes));
}

static bool
check_end(int fd, GError **error)
{
    char more;
    ssize_t got;

    do {
        got = read(fd, &more, 1);
    } while (got < 0 && errno == EINTR);
    return got == 0
           || q_set_error(error, Q_ERROR_INVALID, "the stream is longer than it announced");
}

/* A file of one format cannot become another's without being understood first. */
static bool
check_fits(StorageSet *set, const char *volid, const char *given, GError **error)
{
    g_autofree char *format = NULL;
    g_autofree char *path = storage_path(set, volid, &format, NULL, NULL, error);

    if (path == NULL || (strcmp(given, "raw") == 0 && strcmp(format, "subvol") != 0)) {
        return path != NULL;
    }
    if (strcmp(given, "tar") == 0 || strcmp(format, "subvol") == 0) {
        return (strcmp(given, "tar") == 0 && strcmp(format, "subvol") == 0)
               || q_set_error(
                   error, Q_ERROR_INVALID,
                   "'%s': directories need format tar+size, which is only for directories", volid);
    }
    return (path[0] == '/' && strcmp(format, given) == 0)
           || q_set_error(error, Q_ERROR_INVALID,
                          "%s+size goes into a file of that format only: export raw+size instead",
                          given);
}

/* An ISO image, a template: looked at like one that somebody uploads. */
static char *
import_file(StorageSet *set, const char *volid, const char *content, uint64_t length, int fd,
            GError **error)
{
    g_autoptr(VolumeId) id = volume_id_parse(volid, error);
    StorageUpload upload = { .storage = volume_id_storage(id),
                             .content = content,
                             .filename = strchr(volume_id_name(id), '/') + 1 };
    g_autofree char *path = storage_upload_begin(set, &upload, error);
    int to = path != NULL ? open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600) : -1;

    if (to < 0) {
        if (path != NULL) {
            q_set_error_errno(error, errno, "'%s'", path);
        }
        return NULL;
    }
    bool ok = pour(fd, to, length, false, error) && check_end(fd, error);
    close(to);
    if (!ok) {
        unlink(path);
        return NULL;
    }
    return storage_upload_finish(set, &upload, path, error);
}

static bool
receive_into(StorageSet *set, const char *made, const char *given, uint64_t length, int fd,
             GError **error)
{
    g_autofree char *format = NULL;
    g_autofree char *address = storage_path(set, made, &format, NULL, NULL, error);
    g_autoptr(StorageHandle) handle =
        address != NULL ? storage_handle_at(set, made, address, error) : NULL;

    if (handle == NULL) {
        return false;
    }
    const char *path = storage_handle_address(handle);
    if (strcmp(given, "tar") == 0) {
        return transfer_receive_folder(path, fd, error);
    }
    if (strcmp(given, "raw") != 0) {
        return receive_file(path, given, length, fd, error);
    }
    return receive_image(handle, format, length, fd, error) && check_end(fd, error);
}

static char *
import_sized(StorageSet *set, CfsClient *cfs, const char *volid, const char *given,
             bool allow_rename, int fd, GError **error)
{
    uint64_t length;
    g_autofree char *content = NULL, *format = NULL;
    g_autofree char *path = storage_path(set, volid, NULL, NULL, &content, error);

    if (path == NULL || (strcmp(content, "images") == 0 && !check_fits(set, volid, given, error))
        || !read_all(fd, &length, sizeof length, error)) {
        return NULL;
    }
    length = GUINT64_FROM_LE(length);
    if (strcmp(content, "images") != 0) {
        return import_file(set, volid, content, length, fd, error);
    }
    /* A folder takes what room there is. */
    g_autofree char *made = reserve(set, cfs, volid, strcmp(given, "tar") == 0 ? 0 : length,
                                    allow_rename, &format, error);
    if (made != NULL && !receive_into(set, made, given, length, fd, error)) {
        storage_free(set, cfs, made, NULL);
        return NULL;
    }
    return g_steal_pointer(&made);
}

static bool
receive_snapshots(StorageSet *set, const char *volid, const StorageTransfer *transfer, int fd,
                  GError **error)
{
    g_autoptr(GPtrArray) names = snapshots_on_the_way(transfer);

    for (guint i = 0; i < names->len; i++) {
        const char *base = i > 0 ? names->pdata[i - 1] : transfer->base;
        if (!storage_receive(set, volid, base, names->pdata[i], fd, error)) {
            return false;
        }
    }
    return transfer->snapshot != NULL || storage_snapshot_remove(set, volid, ON_THE_WAY, error);
}

/* What the file system receives. Only an increment goes into a volume that is there. */
static char *
import_snapshot(StorageSet *set, CfsClient *cfs, const char *volid, const StorageTransfer *transfer,
                bool allow_rename, int fd, GError **error)
{
    g_autofree char *storage = g_strndup(volid, strcspn(volid, ":"));
    Storage *target = storage_get(set, storage, error);

    /* A volume that only seems to be missing would be deleted below, after a failure. */
    if (target == NULL || !storage_activate(target, error)) {
        return NULL;
    }
    g_autoptr(GError) missing = NULL;
    g_autoptr(StorageVolume) there = storage_volume_stat(set, volid, &missing);
    bool is_taken = there != NULL && transfer->base == NULL;

    if (is_taken && !allow_rename) {
        q_set_error(error, Q_ERROR_EXISTS, "volume '%s' already exists", volid);
        return NULL;
    }
    if (there == NULL && missing->code != Q_ERROR_NOT_FOUND) {
        g_propagate_error(error, g_steal_pointer(&missing));
        return NULL;
    }
    /* An empty volume keeps the free name, until what comes takes its place. */
    g_autofree char *into = is_taken ? storage_alloc(set, cfs, storage, there->vmid, NULL,
                                                     there->format, there->size_bytes, error)
                                     : g_strdup(volid);
    if (into != NULL && !receive_snapshots(set, into, transfer, fd, error)) {
        if (there == NULL || is_taken) {
            storage_free(set, cfs, into, NULL);
        }
        return NULL;
    }
    return g_steal_pointer(&into);
}

char *
storage_import(StorageSet *set, CfsClient *cfs, const char *volid, const StorageTransfer *transfer,
               bool allow_rename, int fd, GError **error)
{
    g_autofree char *given = sized_format(transfer->format);

    if (transfer->with_snapshots && given != NULL && strcmp(given, "qcow2") != 0) {
        q_set_error(error, Q_ERROR_INVALID, "%s carries no snapshots", transfer->format);
        return NULL;
    }
    if (given != NULL) {
        return import_sized(set, cfs, volid, given, allow_rename, fd, error);
    }
    if (!q_is_word_of("btrfs zfs", transfer->format)) {
        q_set_error(error, Q_ERROR_INVALID, "format '%s' is not known: " FORMATS, transfer->format);
        return NULL;
    }
    return import_snapshot(set, cfs, volid, transfer, allow_rename, fd, error);
}
