#include "import/source.h"
#include <errno.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>
#include "backup/config_archive.h"
#include "base/property_string.h"
#include "base/sorted.h"
#include "base/text_encoding.h"
#include "base/text_lines.h"
#include "cfs/client/constants.h"
#include "sys/file.h"
#include "sys/process.h"

#define EXPORTER "quorate-cfsd"
#define INSTALLED_DIR "/usr/libexec/quorate"
/* Links and generated files at the top of /etc/pve; a copy may have turned them into real ones. */
#define GENERATED "local qemu-server lxc openvz .clusterlog .debug .members .rrd .version .vmlist"

ImportSource *
import_source_new(void)
{
    ImportSource *source = g_new0(ImportSource, 1);

    source->files =
        g_hash_table_new_full(g_str_hash, g_str_equal, g_free, (GDestroyNotify)g_bytes_unref);
    return source;
}

void
import_source_free(ImportSource *source)
{
    g_hash_table_unref(source->files);
    g_clear_pointer(&source->manifest, json_object_unref);
    g_free(source);
}

char *
import_source_text(const ImportSource *source, const char *path)
{
    GBytes *bytes = g_hash_table_lookup(source->files, path);
    gsize size = 0;
    const void *data = bytes != NULL ? g_bytes_get_data(bytes, &size) : NULL;

    return bytes != NULL ? q_text_from(size > 0 ? data : "", size) : NULL;
}

void
import_source_set(ImportSource *source, const char *path, const char *text)
{
    g_hash_table_insert(source->files, g_strdup(path), g_bytes_new(text, strlen(text)));
}

GPtrArray *
import_source_match(const ImportSource *source, const char *pattern)
{
    g_autoptr(GPtrArray) paths = q_sorted_keys(source->files);
    GPtrArray *matches = g_ptr_array_new();

    for (guint i = 0; i < paths->len; i++) {
        if (g_pattern_match_simple(pattern, paths->pdata[i])) {
            g_ptr_array_add(matches, paths->pdata[i]);
        }
    }
    return matches;
}

bool
import_guest_path(const char *path, ImportGuest *guest)
{
    g_auto(GStrv) parts = g_strsplit(path, "/", -1);

    if (g_strv_length(parts) != 4 || strcmp(parts[0], "nodes") != 0
        || !q_is_word_of("qemu-server lxc openvz", parts[2]) || parts[3][0] < '1'
        || parts[3][0] > '9') {
        return false;
    }
    char *end;
    guint64 vmid = g_ascii_strtoull(parts[3], &end, 10);
    guest->vmid = (uint32_t)vmid;
    guest->is_vm = strcmp(parts[2], "qemu-server") == 0;
    g_strlcpy(guest->node, parts[1], sizeof guest->node);
    return vmid <= G_MAXUINT32 && strcmp(end, ".conf") == 0;
}

/* ------------------------------------------------------------------ reading */

static bool
count_entry(ImportSource *source, size_t bytes, GError **error)
{
    source->read_bytes += bytes;
    return (++source->read_entries <= TREE_ENTRIES_MAX && source->read_bytes <= TREE_BYTES_MAX)
           || q_set_error(error, Q_ERROR_INVALID, CFS_EXPORT_TOO_LARGE);
}

static bool
read_folder(ImportSource *source, const char *top, const char *below, GError **error)
{
    g_autofree char *folder = g_build_filename(top, below, NULL);
    g_autoptr(GDir) dir = g_dir_open(folder, 0, error);

    for (const char *name; dir != NULL && (name = g_dir_read_name(dir)) != NULL;) {
        g_autofree char *path = g_build_filename(below, name, NULL);
        g_autofree char *full = g_build_filename(top, path, NULL);
        struct stat info;
        size_t size;

        if (q_is_word_of(GENERATED, path)) {
            continue;
        }
        if (lstat(full, &info) != 0) {
            return q_set_error_errno(error, errno, "cannot read '%s'", full);
        }
        if (!count_entry(source, S_ISREG(info.st_mode) ? MIN(info.st_size, TREE_FILE_MAX) : 0,
                         error)) {
            return false;
        }
        if (S_ISDIR(info.st_mode)) {
            if (!read_folder(source, top, path, error)) {
                return false;
            }
            continue;
        }
        if (!S_ISREG(info.st_mode)) {
            return q_set_error(error, Q_ERROR_INVALID, "'%s' is not a regular file", path);
        }
        char *data = q_file_read(full, TREE_FILE_MAX, &size, error);
        if (data == NULL) {
            return false;
        }
        g_hash_table_insert(source->files, g_steal_pointer(&path), g_bytes_new_take(data, size));
    }
    return dir != NULL;
}

/* Beside this program in a build directory, else where it is installed. */
static char *
exporter_path(void)
{
    g_autofree char *self = g_file_read_link("/proc/self/exe", NULL);
    g_autofree char *directory = g_path_get_dirname(self != NULL ? self : INSTALLED_DIR "/");
    g_autofree char *beside = g_build_filename(directory, EXPORTER, NULL);

    return g_file_test(beside, G_FILE_TEST_IS_EXECUTABLE) ? g_steal_pointer(&beside)
                                                          : g_strdup(INSTALLED_DIR "/" EXPORTER);
}

static bool
read_database(ImportSource *source, const char *database, GError **error)
{
    g_autofree char *program = exporter_path();
    const char *const argv[] = { program, "--export", database, NULL };
    const QRunOptions options = { .output_fd = memfd_create("export", MFD_CLOEXEC) };

    if (options.output_fd < 0) {
        return q_set_error_errno(error, errno, "cannot create a temporary file");
    }
    g_autoptr(GMappedFile) output = q_run_ok(argv, &options, NULL, error)
                                        ? g_mapped_file_new_from_fd(options.output_fd, FALSE, error)
                                        : NULL;
    close(options.output_fd);
    if (output == NULL) {
        return false;
    }
    g_autoptr(GBytes) bytes = g_mapped_file_get_bytes(output);
    g_autoptr(GVariant) files =
        g_variant_ref_sink(g_variant_new_from_bytes(G_VARIANT_TYPE(CFS_EXPORT_TYPE), bytes, TRUE));
    for (gsize i = 0; i < g_variant_n_children(files); i++) {
        g_autoptr(GVariant) data = NULL;
        char *path;

        g_variant_get_child(files, i, "(^ay@ay)", &path, &data);
        g_autofree char *escaped = g_strescape(path, NULL);
        if (!g_hash_table_insert(source->files, path, g_variant_get_data_as_bytes(data))) {
            return q_set_error(error, Q_ERROR_INVALID, "the database has '%s' twice", escaped);
        }
    }
    return true;
}

static bool
read_archive(ImportSource *source, const char *archive, GError **error)
{
    g_autoptr(GHashTable) files = config_archive_read(archive, &source->manifest, error);
    GHashTableIter iter;
    gpointer name, content;

    if (files == NULL) {
        return false;
    }
    for (g_hash_table_iter_init(&iter, files); g_hash_table_iter_next(&iter, &name, &content);) {
        if (!g_str_has_prefix(name, CONFIG_ARCHIVE_PVE)) {
            continue;
        }
        if (!count_entry(source, g_bytes_get_size(content), error)) {
            return false;
        }
        g_hash_table_insert(source->files, g_strdup((char *)name + strlen(CONFIG_ARCHIVE_PVE)),
                            g_bytes_ref(content));
    }
    return true;
}

static bool
check_file(const char *path, GBytes *content, GError **error)
{
    g_auto(GStrv) names = g_strsplit(path, "/", -1);
    bool valid =
        names[0] != NULL && g_utf8_validate(path, -1, NULL) && strlen(path) <= TREE_PATH_MAX;

    for (const char *c = path; valid && *c != '\0'; c++) {
        valid = !g_ascii_iscntrl(*c);
    }
    for (char **name = names; valid && *name != NULL; name++) {
        valid = **name != '\0' && strlen(*name) <= TREE_NAME_MAX && strcmp(*name, ".") != 0
                && strcmp(*name, "..") != 0;
    }
    if (!valid) {
        g_autofree char *escaped = g_strescape(path, NULL);
        return q_set_error(error, Q_ERROR_INVALID, "invalid file name '%s'", escaped);
    }
    return g_bytes_get_size(content) <= TREE_FILE_MAX
           || q_set_error(error, Q_ERROR_INVALID, "'%s' is larger than 1 MiB", path);
}

static bool
check_files(const ImportSource *source, GError **error)
{
    g_autoptr(GPtrArray) paths = q_sorted_keys(source->files);
    g_autoptr(GHashTable) guests = g_hash_table_new(NULL, NULL);
    bool has_node = false;

    for (guint i = 0; i < paths->len; i++) {
        char *path = paths->pdata[i];
        ImportGuest guest;

        if (!check_file(path, g_hash_table_lookup(source->files, path), error)) {
            return false;
        }
        has_node |= g_str_has_prefix(path, "nodes/");
        if (!import_guest_path(path, &guest)) {
            continue;
        }
        const char *other = g_hash_table_lookup(guests, GUINT_TO_POINTER(guest.vmid));
        if (other != NULL) {
            return q_set_error(error, Q_ERROR_INVALID,
                               "'%s' and '%s' have the same VM ID; remove one of them", other,
                               path);
        }
        g_hash_table_insert(guests, GUINT_TO_POINTER(guest.vmid), path);
    }
    return has_node || q_set_error(error, Q_ERROR_INVALID, "it has no files in 'nodes/'");
}

/* Before anything parses them. */
static void
convert_files(ImportSource *source)
{
    GHashTableIter iter;
    gpointer path, content;

    for (g_hash_table_iter_init(&iter, source->files);
         g_hash_table_iter_next(&iter, &path, &content);) {
        GBytes *converted = q_text_convert_file(path, content);

        if (converted != NULL) {
            g_hash_table_iter_replace(&iter, converted);
        }
    }
}

ImportSource *
import_source_read(const char *path, GError **error)
{
    g_autoptr(ImportSource) source = import_source_new();
    g_autofree char *nodes = g_build_filename(path, "nodes", NULL);
    struct stat info;
    bool ok;

    if (stat(path, &info) != 0) {
        q_set_error_errno(error, errno, "cannot import '%s'", path);
        return NULL;
    }
    if (S_ISREG(info.st_mode)) {
        ok = config_archive_is_tar(path) ? read_archive(source, path, error)
                                         : read_database(source, path, error);
    } else if (g_file_test(nodes, G_FILE_TEST_IS_DIR)) {
        ok = read_folder(source, path, "", error);
    } else {
        ok = q_set_error(error, Q_ERROR_INVALID,
                         "expected a config.db, or a copy of /etc/pve with 'nodes/' in it");
    }
    convert_files(source);
    if (!ok || !check_files(source, error)) {
        q_prefix_error(error, "cannot import '%s': ", path);
        return NULL;
    }
    return g_steal_pointer(&source);
}
