#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <time.h>
#include <sys/stat.h>
#include "base/round_trip.h"
#include "storage/core/volume_id.h"
#include "storage/files/folder.h"
#include "storage/files/handle.h"
#include "storage/files/open.h"
#include "storage/plugins/dir_priv.h"
#include "storage/plugins/plugin.h"
#include "sys/process.h"
#include "sys/space.h"

/* Images and other files in folders: storage type dir, and all that is like it (files.h). */

#define DISK_NUMBERS 1024
#define QEMU_IMG_MS 600000
#define METADATA_MAX_BYTES ((uint64_t)8 << 30)
#define NOTES_MAX_BYTES 32768 /* 8192 characters, the limit of the API */

/* ------------------------------------------------------------------ looking at volumes */

/* Virtual size and backing file of a qcow2 image, from its header; the image is not opened. */
static void
read_qcow2(Files *files, const char *path, uint64_t *size_bytes, char **backing)
{
    unsigned char header[32];
    uint64_t value, offset;
    uint32_t length;

    if (files_read(files, path, header, sizeof header, 0) != sizeof header
        || memcmp(header, "QFI\xfb", 4) != 0) {
        return;
    }
    memcpy(&value, header + 24, sizeof value);
    memcpy(&offset, header + 8, sizeof offset);
    memcpy(&length, header + 16, sizeof length);
    *size_bytes = GUINT64_FROM_BE(value);
    offset = GUINT64_FROM_BE(offset);
    length = GUINT32_FROM_BE(length);
    if (offset != 0 && length > 0 && length < 1024) {
        *backing = g_malloc0(length + 1);
        if (files_read(files, path, *backing, length, offset) != (ssize_t)length) {
            g_clear_pointer(backing, g_free);
        }
    }
}

/* Virtual size of a VMDK image: its header counts sectors of 512 bytes
 * (Virtual Disk Format 1.1, "Hosted Sparse Extent Header"). */
static void
read_vmdk(Files *files, const char *path, uint64_t *size_bytes)
{
    unsigned char header[20];
    uint64_t sectors;

    if (files_read(files, path, header, sizeof header, 0) == sizeof header
        && memcmp(header, "KDMV", 4) == 0) {
        memcpy(&sectors, header + 12, sizeof sectors);
        *size_bytes = GUINT64_FROM_LE(sectors) * 512;
    }
}

/* "../100/base-100-disk-0.raw", "nfs://…/images/100/base-100-disk-0.raw" ->
 * "100/base-100-disk-0.raw"
 */
static char *
parent_of(const char *backing)
{
    g_auto(GStrv) parts = g_strsplit(backing != NULL ? backing : "", "/", -1);
    guint count = g_strv_length(parts);

    return count >= 3 ? g_strdup_printf("%s/%s", parts[count - 2], parts[count - 1]) : NULL;
}

/* Copying an archive changes the file's times, but not the time in its name. */
static void
read_backup_time(const char *name, StorageVolume *volume)
{
    const char *dash = g_strrstr(name, "-");
    struct tm local = { .tm_isdst = -1 };

    if (q_matches("backup/vzdump-.*-\\d{4}_\\d\\d_\\d\\d-\\d\\d_\\d\\d_\\d\\d\\.[^-]*", name)
        && strptime(dash - strlen("2026_01_31"), "%Y_%m_%d-%H_%M_%S", &local) != NULL) {
        volume->ctime_s = mktime(&local);
    }
}

static void
read_beside(Files *files, const char *path, StorageVolume *volume)
{
    g_autofree char *notes = g_strconcat(path, ".notes", NULL);
    g_autofree char *guard = g_strconcat(path, ".protected", NULL);
    char text[NOTES_MAX_BYTES + 1];
    ssize_t length = files_read(files, notes, text, NOTES_MAX_BYTES, 0);

    volume->notes = length > 0 ? g_strndup(text, length) : NULL;
    volume->is_protected = files_exist(files, guard);
}

static StorageVolume *
stat_file(Files *files, const char *id, const char *name, const FileVolume *parsed,
          const char *path, GError **error)
{
    g_autofree char *backing = NULL;
    FileInfo info;
    int failed = files_stat(files, path, &info);

    if (failed != 0) {
        if (failed == ENOENT) {
            q_set_error(error, Q_ERROR_NOT_FOUND, "volume '%s:%s' does not exist", id, name);
        } else {
            g_autofree char *volid = g_strdup_printf("%s:%s", id, name);

            storage_open_error(error, failed, volid);
            q_prefix_error(error, "volume ");
        }
        return NULL;
    }
    StorageVolume *volume = g_new0(StorageVolume, 1);
    volume->content = g_strdup(parsed->content);
    volume->format = g_strdup(parsed->format);
    volume->vmid = parsed->vmid;
    volume->size_bytes = info.is_folder ? 0 : info.size_bytes;
    volume->used_bytes = info.used_bytes;
    volume->ctime_s = info.ctime_s;
    if (strcmp(parsed->format, "qcow2") == 0) {
        read_qcow2(files, path, &volume->size_bytes, &backing);
    } else if (strcmp(parsed->format, "vmdk") == 0) {
        read_vmdk(files, path, &volume->size_bytes);
    }
    if (strcmp(parsed->content, "backup") == 0) {
        read_beside(files, path, volume);
        read_backup_time(name, volume);
    }
    volume->parent = parent_of(backing);
    volume->volid = volume->parent != NULL && parsed->base == NULL
                        ? g_strdup_printf("%s:%s/%s", id, volume->parent, name)
                        : g_strdup_printf("%s:%s", id, name);
    return volume;
}

char *
dir_volume_path(const QSection *section, const FileVolume *parsed)
{
    g_autofree char *folder = storage_section_folder(section, parsed->content);
    const char *standard = file_content_folder(parsed->content);

    return g_build_filename(folder, parsed->relative + strlen(standard), NULL);
}

char *
dir_path(const QSection *section, const char *name, char **format, uint32_t *vmid, char **content,
         GError **error)
{
    g_auto(FileVolume) parsed = { 0 };

    if (!file_volume_parse(name, &parsed, error)) {
        return NULL;
    }
    if (format != NULL) {
        *format = g_strdup(parsed.format);
    }
    if (vmid != NULL) {
        *vmid = parsed.vmid;
    }
    if (content != NULL) {
        *content = g_strdup(parsed.content);
    }
    g_autofree char *path = dir_volume_path(section, &parsed);
    return files_address(section, path);
}

StorageVolume *
dir_stat(const QSection *section, const char *name, GError **error)
{
    g_auto(FileVolume) parsed = { 0 };
    g_autoptr(Files) files =
        file_volume_parse(name, &parsed, error) ? files_open(section, error) : NULL;

    if (files == NULL) {
        return NULL;
    }
    g_autofree char *path = dir_volume_path(section, &parsed);
    return stat_file(files, q_section_id(section), name, &parsed, path, error);
}

static void
list_folder(const QSection *section, Files *files, const char *content, uint32_t vmid,
            const char *folder, GPtrArray *volumes)
{
    g_autoptr(GPtrArray) names = files_names(files, folder);

    for (guint i = 0; i < names->len; i++) {
        g_autofree char *name = file_volume_of_file(content, vmid, names->pdata[i]);
        g_autofree char *path = g_build_filename(folder, names->pdata[i], NULL);
        g_auto(FileVolume) parsed = { 0 };
        StorageVolume *volume =
            name != NULL && file_volume_parse(name, &parsed, NULL)
                    && (vmid == 0 || parsed.vmid == vmid)
                ? stat_file(files, q_section_id(section), name, &parsed, path, NULL)
                : NULL;

        if (volume != NULL) {
            g_ptr_array_add(volumes, volume);
        }
    }
}

static void
list_images(const QSection *section, Files *files, uint32_t vmid, const char *folder,
            GPtrArray *volumes)
{
    if (vmid != 0) {
        g_autofree char *path = g_strdup_printf("%s/%u", folder, vmid);

        list_folder(section, files, "images", vmid, path, volumes);
        return;
    }
    g_autoptr(GPtrArray) names = files_names(files, folder);
    for (guint i = 0; i < names->len; i++) {
        g_autofree char *path = g_build_filename(folder, names->pdata[i], NULL);
        guint64 owner;

        if (g_ascii_string_to_unsigned(names->pdata[i], 10, 100, 999999999, &owner, NULL)) {
            list_folder(section, files, "images", owner, path, volumes);
        }
    }
}

bool
dir_list(const QSection *section, const char *content, uint32_t vmid, GPtrArray *volumes,
         GError **error)
{
    g_autoptr(Files) files = files_open(section, error);
    g_auto(GStrv) contents =
        content != NULL ? g_strsplit(content, ",", -1) : storage_section_content(section);

    if (files == NULL) {
        return false;
    }
    for (int i = 0; contents[i] != NULL; i++) {
        g_autofree char *folder = storage_section_folder(section, contents[i]);

        if (folder == NULL) {
            continue;
        }
        if (strcmp(contents[i], "images") == 0) {
            list_images(section, files, vmid, folder, volumes);
        } else if (vmid == 0 || strcmp(contents[i], "backup") == 0) {
            list_folder(section, files, contents[i], vmid, folder, volumes);
        }
    }
    return true;
}

/* ------------------------------------------------------------------ making and removing */

static bool
number_is_used(GHashTable *stems, uint32_t vmid, int number)
{
    static const char *const kinds[] = { "vm", "base", "subvol" };
    bool used = false;

    for (size_t i = 0; !used && i < G_N_ELEMENTS(kinds); i++) {
        g_autofree char *stem = g_strdup_printf("%s-%u-disk-%d", kinds[i], vmid, number);
        used = g_hash_table_contains(stems, stem);
    }
    return used;
}

char *
dir_free_name(Files *files, const char *folder, uint32_t vmid, const char *format, GError **error)
{
    g_autoptr(GHashTable) stems = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL);
    g_autoptr(GPtrArray) names = files_names(files, folder);

    for (guint i = 0; i < names->len; i++) {
        char *stem = g_strdup(names->pdata[i]);
        char *dot = strrchr(stem, '.');

        if (dot != NULL) {
            *dot = '\0';
        }
        g_hash_table_add(stems, stem);
    }
    for (int number = 0; number < DISK_NUMBERS; number++) {
        if (!number_is_used(stems, vmid, number)) {
            return g_strdup_printf("%s-%u-disk-%d.%s",
                                   strcmp(format, "subvol") == 0 ? format : "vm", vmid, number,
                                   format);
        }
    }
    q_set_error(error, Q_ERROR_FULL,
                "unable to allocate an image name for VM %u: all %d are in use", vmid,
                DISK_NUMBERS);
    return NULL;
}

bool
dir_check_wanted(const char *wanted, const char *format, GError **error)
{
    g_autofree char *extension = g_strdup_printf(".%s", format);

    /* It must be possible to write the name into a VM's configuration and read it back. */
    if (strpbrk(wanted, "/,=") != NULL || wanted[0] == '.'
        || !q_line_round_trips(NULL, wanted, NULL) || !q_matches("[^\\x00-\\x1f\\x7f]*", wanted)) {
        return q_set_error(error, Q_ERROR_INVALID, "illegal name '%s'", wanted);
    }
    return g_str_has_suffix(wanted, extension)
           || q_set_error(error, Q_ERROR_INVALID, "illegal name '%s': it must end with '%s'",
                          wanted, extension);
}

bool
dir_make_folder(Files *files, const char *path, GError **error)
{
    int failed = files_make_folder(files, path);

    if (failed == EXDEV) {
        return storage_open_error(error, failed, path);
    }
    return failed == 0 || q_set_error_errno(error, failed, "cannot create '%s'", path);
}

/* The volume of a container: a folder, of this node's own file system. */
static int
make_subvol(const QSection *section, const char *path)
{
    g_autofree char *root = storage_untrusted_root(section);
    g_auto(StoragePin) entry = { 0 };
    int failed = files_by_nfs(section) ? ENOTSUP : storage_pin_entry(root, path, &entry);

    return failed == 0 && mkdir(entry.path, 0740) != 0 ? errno : failed;
}

static int
remove_subvol(const QSection *section, const char *path)
{
    g_autofree char *root = storage_untrusted_root(section);
    g_auto(StoragePin) entry = { 0 };
    int failed = storage_pin_entry(root, path, &entry);
    const char *const argv[] = { "rm", "-rf", "--one-file-system", "--", entry.path, NULL };

    return failed == 0 && !q_run_ok(argv, NULL, NULL, NULL) ? EIO : failed;
}

char *
dir_reserve(const QSection *section, uint32_t vmid, const char *wanted, const char *format,
            uint64_t size_bytes, GError **error)
{
    g_autofree char *images = storage_section_folder(section, "images");
    g_autofree char *folder = g_strdup_printf("%s/%u", images, vmid);

    bool is_subvol = strcmp(format, "subvol") == 0;

    if (!is_subvol && !q_is_word_of("raw qcow2 vmdk", format)) {
        q_set_error(error, Q_ERROR_INVALID, "unsupported format '%s'", format);
        return NULL;
    }
    if (is_subvol && size_bytes > 0) {
        q_set_error(error, Q_ERROR_INVALID, "a directory (subvol) has no size: give 0");
        return NULL;
    }
    g_autoptr(Files) files = wanted == NULL || dir_check_wanted(wanted, format, error)
                                 ? files_open(section, error)
                                 : NULL;
    if (files == NULL || !dir_make_folder(files, folder, error)) {
        return NULL;
    }
    g_autofree char *file =
        wanted != NULL ? g_strdup(wanted) : dir_free_name(files, folder, vmid, format, error);
    g_autofree char *name = file != NULL ? file_volume_of_file("images", vmid, file) : NULL;
    if (name == NULL) {
        if (file != NULL) {
            q_set_error(error, Q_ERROR_INVALID, "illegal name '%s'", file);
        }
        return NULL;
    }
    g_autofree char *path = g_build_filename(folder, file, NULL);
    int failed = is_subvol ? make_subvol(section, path) : files_create(files, path);
    if (failed != 0) {
        if (failed == EEXIST) {
            q_set_error(error, Q_ERROR_EXISTS, "disk image '%s' already exists", path);
        } else {
            q_set_error_errno(error, failed, "cannot create '%s'", path);
        }
        return NULL;
    }
    return g_steal_pointer(&name);
}

static bool
make_raw(const QSection *section, const char *path, uint64_t size_bytes, GError **error)
{
    const char *preallocation = q_section_get(section, "preallocation", "metadata");
    g_autoptr(Files) files = files_open(section, error);
    int failed = files != NULL ? files_set_size(files, path, size_bytes,
                                                q_is_word_of("falloc full", preallocation))
                               : 0;

    return files != NULL
           && (failed == 0
               || q_set_error_errno(error, failed,
                                    "cannot resize '%s' to %" G_GUINT64_FORMAT " bytes", path,
                                    size_bytes));
}

/* A snapshot updates the reference count of each cluster that has metadata, while the VM is paused.
 */
bool
dir_make(const QSection *section, const char *name, const char *format, uint64_t size_bytes,
         GError **error)
{
    const char *preallocation = q_section_get(
        section, "preallocation", size_bytes <= METADATA_MAX_BYTES ? "metadata" : "off");
    g_auto(FileVolume) parsed = { 0 };
    g_autofree char *size = g_strdup_printf("%" G_GUINT64_FORMAT, size_bytes);
    g_autofree char *option = g_strdup_printf("preallocation=%s", preallocation);
    QRunOptions options = { .stall_ms = QEMU_IMG_MS };

    if (!file_volume_parse(name, &parsed, error)) {
        return false;
    }
    g_autofree char *path = dir_volume_path(section, &parsed);
    g_autofree char *address = files_address(section, path);
    if (strcmp(format, "subvol") == 0) {
        return true; /* by dir_reserve() */
    }
    if (q_is_word_of("falloc full", preallocation)
        && !q_space_check(address, size_bytes, 0, error)) {
        return false;
    }
    if (strcmp(format, "raw") == 0) {
        return make_raw(section, path, size_bytes, error);
    }
    g_autoptr(StorageHandle) image = storage_handle_open(section, path, "raw", error);
    if (image == NULL) {
        return false;
    }
    const char *argv[] = { "qemu-img", "create", "-q", "-f", format, storage_handle_address(image),
                           size,       NULL,     NULL, NULL };
    if (strcmp(format, "qcow2") == 0) {
        argv[7] = "-o";
        argv[8] = option;
    }
    return storage_handle_run(argv, &options, NULL, image, NULL, error);
}

/* "vzdump-….vma.zst" has its notes and "vzdump-….log" beside it. */
static void
remove_beside(Files *files, const char *path, const char *format)
{
    g_autofree char *notes = g_strconcat(path, ".notes", NULL);
    g_autofree char *log = g_strdup_printf("%.*slog", (int)(strlen(path) - strlen(format)), path);

    files_remove(files, notes);
    files_remove(files, log);
}

bool
dir_free(const QSection *section, const char *name, GError **error)
{
    g_auto(FileVolume) parsed = { 0 };
    const char *id = q_section_id(section);
    g_autoptr(Files) files =
        file_volume_parse(name, &parsed, error) ? files_open(section, error) : NULL;

    if (files == NULL) {
        return false;
    }
    g_autofree char *path = dir_volume_path(section, &parsed);
    g_autofree char *guard = g_strconcat(path, ".protected", NULL);
    if (parsed.is_base && !storage_has_no_clones(section, dir_list, name, error)) {
        return false;
    }
    if (strcmp(parsed.content, "backup") == 0 && files_exist(files, guard)) {
        q_set_error(error, Q_ERROR_DENIED, "can't remove '%s:%s': it is protected", id, name);
        if (error != NULL) {
            q_error_set_http_status(*error, 500); /* clients log in again after a 403 */
        }
        return false;
    }
    if (parsed.is_base) {
        files_protect(files, path, false);
    }
    FileInfo info;
    bool is_subvol = strcmp(parsed.format, "subvol") == 0 && files_stat(files, path, &info) == 0
                     && info.is_folder;
    int failed = is_subvol && !files_by_nfs(section) ? remove_subvol(section, path)
                                                     : files_remove(files, path);
    if (failed != 0) {
        return failed == ENOENT
                   ? q_set_error(error, Q_ERROR_NOT_FOUND, "volume '%s:%s' does not exist", id,
                                 name)
                   : q_set_error_errno(error, failed, "cannot remove '%s:%s'", id, name);
    }
    if (strcmp(parsed.content, "images") == 0) {
        g_autofree char *folder = g_path_get_dirname(path);
        files_remove_folder(files, folder); /* only if that was the guest's last image */
    } else if (strcmp(parsed.content, "backup") == 0 && parsed.vmid != 0) {
        remove_beside(files, path, parsed.format);
    }
    return true;
}

/* clang-format off */
const StoragePlugin storage_dir = {
    .type = "dir",
    .attach = storage_folder_attach,
    .activate = storage_folder_activate,
    .status = storage_folder_status,
    DIR_VOLUME_METHODS,
};
/* clang-format on */
