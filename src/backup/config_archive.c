#include "backup/config_archive.h"
#include <errno.h>
#include <fcntl.h>
#include <ftw.h>
#include <glob.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>
#include "base/format_version.h"
#include "base/sorted.h"
#include "sys/fd.h"
#include "sys/file.h"
#include "sys/paths.h"
#include "sys/process.h"

#define MANIFEST "manifest.json"

enum {
    FORMAT = 1,
    MEMBER_MAX_BYTES = 1024 * 1024,
    MANIFEST_MAX_BYTES = 64 * 1024 * 1024,
    ARCHIVE_MAX_BYTES = 1024 * 1024 * 1024,
    HOST_MAX_BYTES = 4 * 1024 * 1024,
    TAR_STALL_MS = 120000,
    TAR_MAGIC_OFFSET = 257,
    WALK_FDS = 16,
};

GHashTable *
config_archive_new(void)
{
    return g_hash_table_new_full(g_str_hash, g_str_equal, g_free, (GDestroyNotify)g_bytes_unref);
}

/* ------------------------------------------------------------------ a private directory for tar */

typedef char Scratch;

static int
remove_entry(const char *path, const struct stat *info, int type, struct FTW *walk)
{
    return remove(path);
}

static void
scratch_free(Scratch *directory)
{
    nftw(directory, remove_entry, WALK_FDS, FTW_DEPTH | FTW_PHYS | FTW_MOUNT);
    g_free(directory);
}
G_DEFINE_AUTOPTR_CLEANUP_FUNC(Scratch, scratch_free)

/* Returns: (transfer full): @name in a subdirectory of @scratch, whose own mode tar cannot change
 */
static char *
member_path(const Scratch *scratch, const char *name, GError **error)
{
    g_autofree char *path = g_strconcat(scratch, "/files/", name, NULL);

    if (strstr(path + strlen(scratch), "/../") != NULL) {
        q_set_error(error, Q_ERROR_INVALID, "invalid file name '%s'", name);
        return NULL;
    }
    g_autofree char *parent = g_path_get_dirname(path);
    return q_file_make_dir(parent, 0700, error) ? g_steal_pointer(&path) : NULL;
}

/* ------------------------------------------------------------------ writing */

static bool
stage_file(const Scratch *scratch, const char *name, const void *data, size_t size, GError **error)
{
    g_autofree char *path = member_path(scratch, name, error);

    return path != NULL
           && g_file_set_contents_full(path, size > 0 ? data : "", (gssize)size,
                                       G_FILE_SET_CONTENTS_NONE, 0600, error);
}

static bool
stage_files(const Scratch *scratch, GHashTable *files, GError **error)
{
    g_autoptr(GPtrArray) names = q_sorted_keys(files);

    for (guint i = 0; i < names->len; i++) {
        GBytes *content = g_hash_table_lookup(files, names->pdata[i]);

        if (!stage_file(scratch, names->pdata[i], g_bytes_get_data(content, NULL),
                        g_bytes_get_size(content), error)) {
            return false;
        }
    }
    return true;
}

static bool
stage_manifest(const Scratch *scratch, GHashTable *files, JsonObject *manifest, GError **error)
{
    g_autoptr(GPtrArray) names = q_sorted_keys(files);
    JsonObject *sums = json_object_new();

    json_object_set_int_member(manifest, "format", FORMAT);
    json_object_set_object_member(manifest, "sha256", sums);
    for (guint i = 0; i < names->len; i++) {
        GBytes *content = g_hash_table_lookup(files, names->pdata[i]);
        g_autofree char *sum = g_compute_checksum_for_bytes(G_CHECKSUM_SHA256, content);

        json_object_set_string_member(sums, names->pdata[i], sum);
    }
    g_autofree char *text = q_json_object_text(manifest, Q_JSON_COMPACT);
    return stage_file(scratch, MANIFEST, text, strlen(text), error);
}

static bool
run_tar(const Scratch *scratch, const char *path, bool is_report, int fd, GError **error)
{
    g_autofree char *top = member_path(scratch, "", error);
    const char *compress = g_str_has_suffix(path, ".tar") ? "--no-auto-compress" : "--gzip";
    const char *const backup[] = { "tar", "--create", "--file=-", "--sort=name", "--directory",
                                   top,   MANIFEST,   "etc",      "hosts",       NULL };
    const char *const report[] = { "tar",    "--create",    "--file=-", "--sort=name",
                                   compress, "--directory", top,        CONFIG_ARCHIVE_REPORT,
                                   NULL };
    struct stat info;

    if (top == NULL) {
        return false;
    }
    if (!is_report && (fstat(fd, &info) != 0 || (info.st_mode & (S_IRWXG | S_IRWXO)) != 0)) {
        return q_set_error(error, Q_ERROR_DENIED,
                           "its file system would let other users read the cluster's keys");
    }
    return q_run_ok(is_report ? report : backup,
                    &(QRunOptions){ .output_fd = fd, .stall_ms = TAR_STALL_MS }, NULL, error)
           && (fsync(fd) == 0 || q_set_error_errno(error, errno, "fsync"));
}

static bool
check_target(const char *path, const char *directory, GError **error)
{
    struct stat info, pve;

    if (lstat(path, &info) == 0 && !S_ISREG(info.st_mode)) {
        return q_set_error(error, Q_ERROR_INVALID, "it is not a regular file");
    }
    if (stat(directory, &info) != 0) {
        return q_set_error_errno(error, errno, "'%s'", directory);
    }
    return stat(Q_PVE_DIR "/.members", &pve) != 0 || pve.st_dev != info.st_dev
           || q_set_error(error, Q_ERROR_INVALID, "choose a place outside " Q_PVE_DIR);
}

bool
config_archive_check_target(const char *path, GError **error)
{
    g_autofree char *directory = g_path_get_dirname(path);

    return check_target(path, directory, error)
           || q_prefix_error(error, "cannot write '%s': ", path);
}

/* @manifest: NULL for a report */
static bool
write_archive(const char *path, GHashTable *files, JsonObject *manifest, GError **error)
{
    g_autofree char *directory = g_path_get_dirname(path);
    g_autofree char *partial = g_strconcat(path, ".partial-XXXXXX", NULL);
    g_autoptr(Scratch) scratch =
        check_target(path, directory, error) ? g_dir_make_tmp("pvecm-backup-XXXXXX", error) : NULL;

    if (scratch == NULL || !stage_files(scratch, files, error)
        || (manifest != NULL && !stage_manifest(scratch, files, manifest, error))) {
        return q_prefix_error(error, "cannot write '%s': ", path);
    }
    int fd = g_mkstemp_full(partial, O_WRONLY | O_CLOEXEC, 0600);
    if (fd < 0) {
        return q_set_error_errno(error, errno, "cannot write '%s'", path);
    }
    bool written = run_tar(scratch, path, manifest == NULL, fd, error);
    close(fd);
    if (written && (rename(partial, path) == 0 || q_set_error_errno(error, errno, "rename"))) {
        Q_BEST_EFFORT(q_sync_path(directory, 0, NULL)); /* not every network file system can */
        return true;
    }
    unlink(partial);
    return q_prefix_error(error, "cannot write '%s': ", path);
}

bool
config_archive_write(const char *path, GHashTable *files, JsonObject *manifest, GError **error)
{
    g_assert(manifest != NULL);
    return write_archive(path, files, manifest, error);
}

bool
config_archive_write_report(const char *path, GHashTable *files, GError **error)
{
    return write_archive(path, files, NULL, error);
}

/* ------------------------------------------------------------------ reading */

bool
config_archive_is_tar(const char *path)
{
    char magic[sizeof "ustar"] = "";
    int fd = open(path, O_RDONLY | O_CLOEXEC);

    if (fd < 0) {
        return false;
    }
    bool is_tar =
        pread(fd, magic, sizeof magic - 1, TAR_MAGIC_OFFSET) > 0 && strcmp(magic, "ustar") == 0;
    close(fd);
    return is_tar;
}

/* Follows no link that the archive has brought. @top: a real path */
static GBytes *
read_member(const char *top, const char *name, size_t max_bytes, GError **error)
{
    g_autofree char *path = g_strconcat(top, "/", name, NULL);
    g_autofree char *real = realpath(path, NULL);
    size_t size;

    if (g_strcmp0(real, path) != 0 || !g_file_test(path, G_FILE_TEST_IS_REGULAR)) {
        q_set_error(error, Q_ERROR_INVALID,
                    "it has no file '%s', so it is not a complete archive of 'pvecm backup'", name);
        return NULL;
    }
    char *data = q_file_read(path, max_bytes, &size, error);
    return data != NULL ? g_bytes_new_take(data, size) : NULL;
}

static GHashTable *
read_members(const char *top, JsonObject *manifest, GError **error)
{
    JsonObject *sums = q_json_object(manifest, "sha256");
    g_autoptr(GHashTable) files = config_archive_new();

    if (q_json_int(manifest, "format", 0) > FORMAT
        || q_json_int(manifest, "cluster-version", 0) > FORMAT_VERSION) {
        q_set_error(error, Q_ERROR_UNSUPPORTED,
                    "its format is unknown to this version of Quorate: use a newer release");
        return NULL;
    }
    if (q_json_int(manifest, "format", 0) != FORMAT || sums == NULL) {
        q_set_error(error, Q_ERROR_INVALID, "its manifest is damaged");
        return NULL;
    }
    g_autoptr(GList) names = json_object_get_members(sums);
    for (const GList *name = names; name != NULL; name = name->next) {
        GBytes *content = read_member(top, name->data, MEMBER_MAX_BYTES, error);

        if (content == NULL) {
            return NULL;
        }
        g_hash_table_insert(files, g_strdup(name->data), content);
        g_autofree char *sum = g_compute_checksum_for_bytes(G_CHECKSUM_SHA256, content);
        if (strcmp(sum, q_json_string(sums, name->data, "")) != 0) {
            q_set_error(error, Q_ERROR_INVALID, "'%s' is damaged: wrong checksum",
                        (char *)name->data);
            return NULL;
        }
    }
    return g_steal_pointer(&files);
}

GHashTable *
config_archive_read(const char *path, JsonObject **manifest, GError **error)
{
    struct stat info;

    if (stat(path, &info) == 0 && info.st_size > ARCHIVE_MAX_BYTES) {
        q_set_error(error, Q_ERROR_INVALID, "it is too large for an archive of 'pvecm backup'");
        return NULL;
    }
    g_autoptr(Scratch) scratch = g_dir_make_tmp("pvecm-import-XXXXXX", error);
    g_autofree char *into = scratch != NULL ? member_path(scratch, "", error) : NULL;
    g_autofree char *archive = g_canonicalize_filename(path, NULL);
    const char *const argv[] = { "tar",    "--extract", "--force-local", "--no-same-owner",
                                 "--file", archive,     "--directory",   into,
                                 NULL };
    if (into == NULL || !q_run_ok(argv, &(QRunOptions){ .stall_ms = TAR_STALL_MS }, NULL, error)) {
        q_prefix_error(error, "cannot unpack it: ");
        return NULL;
    }
    g_autofree char *top = realpath(into, NULL);
    g_autoptr(GBytes) text =
        read_member(top != NULL ? top : into, MANIFEST, MANIFEST_MAX_BYTES, error);
    g_autoptr(JsonObject) parsed = text != NULL
                                       ? q_json_parse_object(g_bytes_get_data(text, NULL),
                                                             (gssize)g_bytes_get_size(text), error)
                                       : NULL;
    GHashTable *files = parsed != NULL ? read_members(top, parsed, error) : NULL;
    if (files != NULL) {
        *manifest = g_steal_pointer(&parsed);
    }
    return files;
}

/* ------------------------------------------------------------------ the files of a host */

JsonObject *
config_host_files(void)
{
    static const char patterns[] =
        "/etc/{network/interfaces,network/interfaces.d/*,hostname,hosts,resolv.conf,timezone,fstab,"
        "vzdump.conf,quorate/*.conf,default/pveproxy,iscsi/initiatorname.iscsi,multipath.conf,"
        "frr/frr.conf.local,systemd/network/*,systemd/system/mnt-pve-*.mount,chrony/chrony.conf,"
        "{sysctl,modules-load,modprobe}.d/*.conf}";
    JsonObject *files = json_object_new();
    glob_t found = { 0 };
    size_t total_bytes = 0;

    glob(patterns, GLOB_BRACE, NULL, &found);
    for (size_t i = 0; i < found.gl_pathc; i++) {
        const char *path = found.gl_pathv[i];
        size_t size = 0;

        if (!g_utf8_validate(path, -1, NULL) || !g_file_test(path, G_FILE_TEST_IS_REGULAR)) {
            continue;
        }
        g_autofree char *data =
            total_bytes < HOST_MAX_BYTES ? q_file_read(path, MEMBER_MAX_BYTES, &size, NULL) : NULL;
        g_autofree char *encoded = data != NULL ? g_base64_encode((guchar *)data, size) : NULL;
        json_object_set_string_member(files, path + 1, encoded);
        total_bytes += size;
    }
    globfree(&found);
    return files;
}
