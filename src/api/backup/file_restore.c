#include "api/backup/file_restore.h"
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>
#include "api/backup/backup_priv.h"
#include "api/call.h"
#include "api/files.h"
#include "api/qemu/qemu_priv.h"
#include "backup/files/restore.h"
#include "storage/restic/core/blob.h"
#include "sys/clock.h"
#include "sys/fd.h"

constexpr int LIST_WAIT_S = 20;      /* a node that forwards the request waits for 30 s */
constexpr int DOWNLOAD_WAIT_S = 540; /* quorate-proxyd waits for 600 s */
constexpr int64_t RECHECK_MS = 10000;
constexpr size_t HOLE_BYTES = 4096;

typedef struct {
    char *node, *storage, *volume, *filepath, *path, *target;
    bool tar;
} FileArgs;

/* A request with its checked parameters. */
typedef struct {
    ApiCall *call;
    char *volid, *path;
    FileRestore restore;
    const FileRestoreOutput *client;
    int64_t checked_ms;
} Request;

static void
request_clear(Request *request)
{
    g_free(request->volid);
    g_free(request->path);
    g_clear_pointer(&request->restore.set, storage_set_free);
}

G_DEFINE_AUTO_CLEANUP_CLEAR_FUNC(Request, request_clear)

/* Returns: (transfer full): "/A/B" */
static char *
canonical_path(const char *name, const char *path, GError **error)
{
    g_auto(GStrv) parts = g_strsplit(path, "/", -1);
    g_autoptr(GString) result = g_string_new(nullptr);

    for (char **part = parts; *part != nullptr; part++) {
        if (strcmp(*part, "..") == 0 || result->len + strlen(*part) >= PATH_MAX) {
            api_blame(error, name, "must be shorter than %d bytes, and without '..'", PATH_MAX);
            return nullptr;
        }
        if (**part != '\0' && strcmp(*part, ".") != 0) {
            g_string_append_printf(result, "/%s", *part);
        }
    }
    return g_strdup(result->len > 0 ? result->str : "/");
}

static char *
read_path(const FileArgs *args, GError **error)
{
    if (args->filepath == nullptr) {
        g_autofree char *path =
            g_uri_unescape_string(args->path != nullptr ? args->path : "", nullptr);

        return canonical_path("path", path != nullptr ? path : args->path, error);
    }
    if (strcmp(args->filepath, "/") == 0) {
        return g_strdup("/");
    }
    size_t length = 0;
    g_autofree guchar *bytes = g_base64_decode(args->filepath, &length);
    g_autofree char *encoded = g_base64_encode(bytes, length);
    g_autofree char *path = g_strndup((const char *)bytes, length);
    if (length == 0 || strcmp(encoded, args->filepath) != 0 || strlen(path) != length) {
        api_blame(error, "filepath", "must be '/', or a path in base64");
        return nullptr;
    }
    return canonical_path("filepath", path, error);
}

static char *
read_volume(const FileArgs *args, GError **error)
{
    g_autofree char *prefix =
        g_strconcat(args->storage != nullptr ? args->storage : "", ":", nullptr);

    if (args->storage != nullptr && g_str_has_prefix(args->volume, "backup/")) {
        return g_strconcat(prefix, args->volume, nullptr);
    }
    if (!q_matches("[^:/]+:backup/.+", args->volume)
        || (args->storage != nullptr && !g_str_has_prefix(args->volume, prefix))) {
        api_blame(error, "volume", "must be a backup, as %s%sbackup/NAME",
                  args->storage != nullptr ? "" : "STORAGE", prefix);
        return nullptr;
    }
    return g_strdup(args->volume);
}

/* As for the backup's configuration: rights on the storage alone show nothing of a VM. */
static bool
check_access(Request *request, GError **error)
{
    uint32_t owner = qemu_volume_owner(request->volid);

    request->checked_ms = q_clock_mono_ms();
    return api_backup_check_archive(request->call, request->volid, error)
           && (owner == 0 || api_require(request->call, "VM.Backup", error, "/vms/%u", owner));
}

static bool
request_init(Request *request, ApiCall *call, const FileArgs *args, int wait_s, GError **error)
{
    request->call = call;
    if ((request->volid = read_volume(args, error)) == nullptr || !check_access(request, error)
        || (request->path = read_path(args, error)) == nullptr) {
        return false;
    }
    request->restore = (FileRestore){ api_read_storages(call, error), request->volid, request->path,
                                      args->tar, call->is_cli ? 0 : wait_s };
    return request->restore.set != nullptr;
}

#define PARAM_NODE API_PARAM(FileArgs, node, API_NODE, .doc = "Node that reads the backup.")
#define PARAM_STORAGE                                                                              \
    API_PARAM(FileArgs, storage, API_STORAGE, .doc = "Storage of the type restic.")
#define PARAM_VOLUME API_PARAM(FileArgs, volume, API_STRING, .doc = "The backup's volume ID.")
#define PARAM_TAR                                                                                  \
    API_PARAM(FileArgs, tar, API_BOOLEAN, .optional = true, .def = "0",                            \
              .doc = "Pack a directory as tar.zst instead of zip.")

/* ------------------------------------------------------------------ lists */

static const ApiColumn list_columns[] = {
    { "filepath", API_STRING, .doc = "The entry's path in base64." },
    { "text", API_STRING, .doc = "Its name, with unprintable bytes replaced." },
    { "type", API_STRING,
      .doc = "v: file system, d: directory, f: file, l: symbolic link, b and c: device, p: FIFO, "
             "s: socket." },
    { "leaf", API_BOOLEAN, .doc = "It cannot be listed." },
    { "size", API_INTEGER, .optional = true, .doc = "Size in bytes.", .renderer = "bytes" },
    { "mtime", API_INTEGER, .optional = true, .doc = "Time of the last modification.",
      .renderer = "timestamp" },
    { "target", API_STRING, .optional = true, .doc = "Target of a symbolic link." },
    { "filesystem", API_STRING, .optional = true, .doc = "Type of a file system." },
    {},
};

static JsonNode *
list_run(ApiCall *call, const void *args, GError **error)
{
    g_auto(Request) request = {};

    if (!request_init(&request, call, args, LIST_WAIT_S, error)) {
        return nullptr;
    }
    return file_restore_list(&request.restore, error);
}

static const ApiMethod file_list = {
    .verb = API_GET,
    .path = "/nodes/{node}/storage/{storage}/file-restore/list",
    .doc = "List a directory in a backup. While the backup is being opened, the status is 503: "
           "repeat the request.",
    .params = (const ApiParam[]){ PARAM_NODE,
                                  PARAM_STORAGE,
                                  PARAM_VOLUME,
                                  API_PARAM(FileArgs, filepath, API_STRING,
                                            .doc = "The directory's path in base64, or '/' for "
                                                   "the backup's file systems."),
                                  {} },
    .returns = API_ROWS,
    .columns = list_columns,
    .access = "all+",
    .on_node = "node",
    .as_root = true,
    .run = list_run,
};

const ApiMethod api_pvesm_file_list = {
    .name = "pvesm_file_list",
    .doc = "List a directory in a backup.",
    .params = (const ApiParam[]){ PARAM_VOLUME,
                                  API_PARAM(FileArgs, path, API_STRING, .optional = true,
                                            .doc = "The directory, as /FILESYSTEM/PATH. Without "
                                                   "it, the file systems are listed."),
                                  {} },
    .returns = API_ROWS,
    .columns = list_columns,
    .access = "root",
    .run = list_run,
};

/* ------------------------------------------------------------------ a download over HTTP */

static bool
recheck(Request *request, GError **error)
{
    return q_clock_mono_ms() - request->checked_ms < RECHECK_MS
           || (api_recheck_caller(request->call, error) && check_access(request, error));
}

static bool
begin_response(gpointer data, const char *name, int64_t size_bytes, GError **error)
{
    Request *request = data;

    return recheck(request, error)
           && request->client->begin(request->client->data, name, size_bytes, error);
}

static bool
write_response(gpointer data, const void *bytes, size_t length, GError **error)
{
    Request *request = data;

    return recheck(request, error)
           && request->client->write(request->client->data, bytes, length, error);
}

static JsonNode *
download_run(ApiCall *call, const void *args, GError **error)
{
    g_auto(Request) request = { .client = api_download_output(call) };

    if (!request_init(&request, call, args, DOWNLOAD_WAIT_S, error)) {
        return nullptr;
    }
    if (request.client == nullptr) {
        q_set_error(error, Q_ERROR_UNSUPPORTED,
                    "this response is a file: request it over HTTP, or run pvesm file-download");
        return nullptr;
    }
    FileRestoreOutput output = { begin_response, write_response, &request };
    return file_restore_download(&request.restore, &output, error) ? q_json_node_null() : nullptr;
}

static const ApiMethod file_download = {
    .verb = API_GET,
    .path = "/nodes/{node}/storage/{storage}/file-restore/download",
    .doc = "Download a file from a backup, or a directory as an archive. The response is not JSON.",
    .params =
        (const ApiParam[]){ PARAM_NODE,
                            PARAM_STORAGE,
                            PARAM_VOLUME,
                            API_PARAM(FileArgs, filepath, API_STRING, .doc = "The path in base64."),
                            PARAM_TAR,
                            {} },
    .returns = API_ANY,
    .access = "all+",
    .on_node = "node",
    .as_root = true,
    .run = download_run,
};

/* ------------------------------------------------------------------ a download to this node */

typedef struct {
    char *path, *partial; /* @partial is nullptr for standard output */
    int fd;
} Target;

static bool
check_absent(const char *path, GError **error)
{
    return faccessat(AT_FDCWD, path, F_OK, AT_SYMLINK_NOFOLLOW) != 0
           || q_set_error(error, Q_ERROR_EXISTS, "'%s' already exists", path);
}

static bool
begin_target(gpointer data, const char *name, int64_t size_bytes, GError **error)
{
    Target *target = data;

    if (strcmp(target->path, "-") == 0) {
        target->fd = STDOUT_FILENO;
        return true;
    }
    if (g_file_test(target->path, G_FILE_TEST_IS_DIR)) {
        g_autofree char *directory = target->path;

        target->path = g_build_filename(directory, name, nullptr);
    }
    if (!check_absent(target->path, error)) {
        return false;
    }
    g_autofree char *parent = g_path_get_dirname(target->path);
    target->partial = g_build_filename(parent, "partial-download-XXXXXX", nullptr);
    target->fd = g_mkstemp_full(target->partial, O_WRONLY | O_CLOEXEC, 0600);
    return target->fd >= 0 || q_set_error_errno(error, errno, "cannot create '%s'", target->path);
}

/* Zeros become holes in a file. */
static bool
write_target(gpointer data, const void *bytes, size_t length, GError **error)
{
    const Target *target = data;

    for (size_t at = 0, end; at < length; at = end) {
        bool is_hole = false;

        for (end = at; end < length; end = MIN(end + HOLE_BYTES, length)) {
            bool is_zero =
                target->partial != nullptr
                && restic_is_zero((const uint8_t *)bytes + end, MIN(HOLE_BYTES, length - end));

            if (end > at && is_zero != is_hole) {
                break;
            }
            is_hole = is_zero;
        }
        if (is_hole ? lseek(target->fd, (off_t)(end - at), SEEK_CUR) < 0
                    : !q_write_all(target->fd, (const char *)bytes + at, end - at)) {
            return q_set_error_errno(error, errno, "cannot write '%s'", target->path);
        }
    }
    return true;
}

static bool
complete_target(const Target *target, GError **error)
{
    if (ftruncate(target->fd, lseek(target->fd, 0, SEEK_CUR)) != 0 || fsync(target->fd) != 0) {
        return q_set_error_errno(error, errno, "cannot write '%s'", target->path);
    }
    return check_absent(target->path, error)
           && (rename(target->partial, target->path) == 0
               || q_set_error_errno(error, errno, "cannot create '%s'", target->path));
}

static JsonNode *
save_run(ApiCall *call, const void *data, GError **error)
{
    const FileArgs *args = data;
    g_auto(Request) request = {};
    Target target = { g_strdup(args->target), .fd = -1 };
    bool done =
        request_init(&request, call, args, 0, error)
        && file_restore_download(
            &request.restore, &(FileRestoreOutput){ begin_target, write_target, &target }, error);

    if (target.partial != nullptr && target.fd >= 0) {
        done = done && complete_target(&target, error);
        close(target.fd);
        if (done) {
            api_log(call, "saved '%s'", target.path);
        } else {
            unlink(target.partial);
        }
    }
    g_free(target.path);
    g_free(target.partial);
    return done ? q_json_node_null() : nullptr;
}

const ApiMethod api_pvesm_file_download = {
    .name = "pvesm_file_download",
    .doc = "Save a file from a backup, or a directory as an archive.",
    .params = (const ApiParam[]){ PARAM_VOLUME,
                                  API_PARAM(FileArgs, path, API_STRING,
                                            .doc = "The file or directory, as /FILESYSTEM/PATH."),
                                  API_PARAM(FileArgs, target, API_STRING, .min_length = 1,
                                            .doc = "A new file, a directory for it, or '-' for "
                                                   "standard output."),
                                  PARAM_TAR,
                                  {} },
    .access = "root",
    .run = save_run,
};

const ApiMethod *const api_file_restore_methods[] = {
    &file_list, &file_download, &api_pvesm_file_list, &api_pvesm_file_download, nullptr,
};
