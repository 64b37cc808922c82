#include "storage/files/image.h"
#include <errno.h>
#include <gio/gio.h>
#include <signal.h>
#include <stdckdint.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <unistd.h>
#include "base/json.h"
#include "storage/node/command.h"
#include "sys/clock.h"
#include "sys/sandbox.h"
#include "sys/space.h"

enum { LOOK_MS = 60000, CHECK_MS = 600000, CONNECT_POLL_US = 20 * 1000 };

/* Exit statuses of qemu-img check */
enum { CHECK_FINE = 0, CHECK_LEAKS = 3, CHECK_UNSUPPORTED = 63 };

void
storage_image_clear(StorageImage *image)
{
    g_free(image->format);
}

static bool
refuse(const char *why, GError **error)
{
    return q_set_error(error, Q_ERROR_INVALID,
                       "the image %s: flatten it with qemu-img convert first", why);
}

/* @said: the standard error of qemu-img */
static bool
fail(char *said, GError **error)
{
    const char *last = strrchr(g_strchomp(said), '\n');

    return q_set_error(error, Q_ERROR_IO, "'qemu-img' failed: %s", last != NULL ? last + 1 : said);
}

/* QEMU reports a format for the extents that a VMDK descriptor lists. Such a descriptor can still
 * name itself or a shared library in the sandbox. */
static bool
has_other_extents(JsonObject *data, const char *path)
{
    JsonArray *extents = q_json_array(data, "extents");

    for (guint i = 0; extents != NULL && i < json_array_get_length(extents); i++) {
        JsonObject *extent = json_array_get_object_element(extents, i);

        if (*q_json_string(extent, "format", "") != '\0'
            || strcmp(q_json_string(extent, "filename", ""), path) != 0) {
            return true;
        }
    }
    return false;
}

static bool
check_alone(JsonObject *info, const char *path, GError **error)
{
    JsonObject *specific = q_json_object(info, "format-specific");
    JsonObject *data = specific != NULL ? q_json_object(specific, "data") : NULL;

    if (json_object_has_member(info, "backing-filename")) {
        return refuse("has a backing file", error);
    }
    return data == NULL
           || !(json_object_has_member(data, "data-file") || has_other_extents(data, path))
           || refuse("has an external data file", error);
}

static JsonObject *
read_info(const char *path, const char *format, GError **error)
{
    const char *const argv[] = {
        "qemu-img", "info", "--output=json", path, format != NULL ? "-f" : NULL, format, NULL
    };
    g_autofree char *out = NULL, *said = NULL;
    int status = q_sandbox_run(&(QSandbox){ .input = path }, argv,
                               &(QRunOptions){ .timeout_ms = LOOK_MS }, &out, &said, error);

    if (status <= 0) {
        return status == 0 ? q_json_parse_object(out, -1, error) : NULL;
    }
    /* One message for all of these, which would reveal what exists on the host. */
    if (g_regex_match_simple("Permission denied|No such file|Not a directory", said, G_REGEX_RAW,
                             0)) {
        refuse("has an external data file", error);
    } else {
        fail(said, error);
    }
    return NULL;
}

/* The tables of an image say where its data ends; only the last cluster may be written in part. */
static bool
ends_early(const char *path, JsonObject *check, int64_t cluster_bytes)
{
    int64_t end = q_json_int(check, "image-end-offset", 0), last_cluster = 0;
    struct stat file;

    return stat(path, &file) == 0 && S_ISREG(file.st_mode)
           && (ckd_sub(&last_cluster, end, cluster_bytes) || file.st_size <= last_cluster);
}

static bool
check_whole(const char *path, const char *format, int64_t cluster_bytes, GError **error)
{
    const char *const argv[] = { "qemu-img", "check", "--output=json", "-f", format, path, NULL };
    g_autofree char *out = NULL, *said = NULL;
    int status = q_sandbox_run(&(QSandbox){ .input = path }, argv,
                               &(QRunOptions){ .stall_ms = CHECK_MS }, &out, &said, error);

    if (status < 0 || status == CHECK_UNSUPPORTED) {
        return status > 0;
    }
    g_autoptr(JsonObject) check = q_json_parse_object(out, -1, NULL);
    return ((status == CHECK_FINE || status == CHECK_LEAKS) && check != NULL
            && !ends_early(path, check, cluster_bytes))
           || q_set_error(error, Q_ERROR_INVALID,
                          "the image is damaged or truncated (qemu-img check): was it transferred "
                          "completely?");
}

bool
storage_image_look(const char *path, const char *format, StorageImage *image, GError **error)
{
    g_autoptr(JsonObject) info = read_info(path, format, error);
    g_autofree char *name = q_sandbox_name(path);

    if (info == NULL || !check_alone(info, name, error)) {
        return false;
    }
    const char *found = q_json_string(info, "format", "raw");
    if (!check_whole(path, found, q_json_int(info, "cluster-size", 65536), error)) {
        return false;
    }
    JsonArray *snapshots = q_json_array(info, "snapshots");
    image->snapshots = snapshots != NULL ? (int)json_array_get_length(snapshots) : 0;
    image->format = g_strdup(found);
    image->size_bytes = q_json_int(info, "virtual-size", 0);
    return true;
}

/* ------------------------------------------------------------------ damage */

/* @said: the standard error of qemu-img. An error of the host says nothing about the image. */
static bool
blames_image(const char *said)
{
    static const int of_host[] = { EACCES, EPERM,  ENOENT, ENOTDIR, EIO,
                                   ENOMEM, EMFILE, ENFILE, ENOSYS };

    for (size_t i = 0; i < G_N_ELEMENTS(of_host); i++) {
        if (strstr(said, strerrordesc_np(of_host[i])) != NULL) {
            return false;
        }
    }
    return strstr(said, "Could not open '") != NULL;
}

/* (transfer full). The check does not need a backing file, which is outside of the sandbox. */
static char *
name_without_backing(const char *path)
{
    g_autofree char *name = q_sandbox_name(path);
    g_autoptr(JsonObject) top = q_json_with_string("driver", "qcow2");
    JsonObject *file = q_json_with_string("driver", "file");

    json_object_set_string_member(file, "filename", name);
    json_object_set_object_member(top, "file", file);
    json_object_set_null_member(top, "backing");
    g_autofree char *text = q_json_object_text(top, Q_JSON_COMPACT);
    return g_strconcat("json:", text, NULL);
}

/* Returns: (transfer full) (nullable): the report. Severe damage makes the check fail, and it still
 * reports what it has found. @said: (out) (transfer full): "" if it was stopped */
static JsonObject *
inspect(const char *command, const char *path, const QRunOptions *limits, char **said)
{
    g_autofree char *name = name_without_backing(path), *out = NULL;
    const char *const argv[] = { "qemu-img", command, "-U", "--output=json", name, NULL };
    QRunOptions options = limits != NULL ? *limits : (QRunOptions){ 0 };

    options.stall_ms = CHECK_MS;
    if (q_sandbox_run(&(QSandbox){ .input = path }, argv, &options, &out, said, NULL) < 0) {
        g_free(*said);
        *said = g_strdup("");
        return NULL;
    }
    return q_json_parse_object(out, -1, NULL);
}

static bool
have_common_error(const char *first, const char *second)
{
    g_auto(GStrv) lines = g_strsplit(first, "\n", -1);
    g_auto(GStrv) others = g_strsplit(second, "\n", -1);
    g_autoptr(GHashTable) errors = g_hash_table_new(g_str_hash, g_str_equal);

    for (char **line = lines; *line != NULL; line++) {
        if (g_str_has_prefix(*line, "ERROR")) {
            g_hash_table_add(errors, *line);
        }
    }
    for (char **line = others; *line != NULL; line++) {
        if (g_hash_table_contains(errors, *line)) {
            return true;
        }
    }
    return false;
}

bool
storage_image_is_damaged(const char *path, const QRunOptions *limits)
{
    g_autofree char *said = NULL, *first_said = NULL, *second_said = NULL;
    g_autoptr(JsonObject) info = inspect("info", path, limits, &said);

    if (info == NULL) {
        return blames_image(said);
    }
    /* Lazy reference counts are wrong after a crash, until QEMU rebuilds them. */
    if (q_json_bool(info, "dirty-flag", false)) {
        return false;
    }
    /* The check opens more than "info" does: an encryption, or a data file. */
    g_autoptr(JsonObject) first = inspect("check", path, limits, &first_said);
    if (first == NULL || q_json_int(first, "corruptions", 0) == 0) {
        return first == NULL && blames_image(first_said);
    }
    /* A writer keeps the image consistent at each moment. A check reads the tables at different
     * moments, so it can report a cluster that is just being allocated, but not twice. */
    g_autoptr(JsonObject) second = inspect("check", path, limits, &second_said);
    return second != NULL && q_json_int(second, "corruptions", 0) > 0
           && have_common_error(first_said, second_said);
}

/* ------------------------------------------------------------------ copying */

/* @nbd_fd: connected to a server for the target; 0: qemu-img opens the target itself */
static bool
convert(int nbd_fd, gconstpointer data, GError **error)
{
    const StorageImageCopy *copy = data;
    bool direct = nbd_fd == 0;
    g_autofree char *format = g_strconcat("-O", copy->target_format, NULL);
    const char *target = direct ? copy->target : "driver=nbd,server.type=fd,server.str=0";
    /* clang-format off */
    const char *const argv[] = { "qemu-img", "convert", "-p", "-n", "-t", "writeback",
                                 "-f", copy->source_format, copy->source,
                                 direct ? format : "--target-image-opts", target,
                                 copy->target_is_zero ? "--target-is-zero" : NULL, NULL };
    /* clang-format on */
    QSandbox sandbox = { .input = copy->source, .output = direct ? copy->target : NULL };
    QRunOptions options = { .input_fd = nbd_fd, .tick = copy->tick, .data = copy->data };
    g_autofree char *out = NULL, *said = NULL;
    g_autoptr(GError) failure = NULL;
    QSpaceWatch watch;

    if (!q_space_watch_begin(&watch, &options, copy->target, 0, error)) {
        return false;
    }
    int status = q_sandbox_run(&sandbox, argv, &options, &out, &said, &failure);
    if (!q_space_watch_end(&watch, error)) {
        return false;
    }
    return status == 0 || (status > 0 ? fail(said, error) : q_propagate_error(error, &failure));
}

static void
exit_with_parent(gpointer data)
{
    prctl(PR_SET_PDEATHSIG, SIGKILL);
}

static GSocket *
connect_server(GSubprocess *server, const char *path, GError **error)
{
    g_autoptr(GSocketAddress) address = g_unix_socket_address_new(path);
    int64_t deadline_ms = q_clock_mono_ms() + LOOK_MS;

    while (g_subprocess_get_identifier(server) != NULL && q_clock_mono_ms() < deadline_ms) {
        g_autoptr(GSocket) socket =
            g_socket_new(G_SOCKET_FAMILY_UNIX, G_SOCKET_TYPE_STREAM, 0, NULL);

        if (socket != NULL && g_socket_connect(socket, address, NULL, NULL)) {
            return g_steal_pointer(&socket);
        }
        g_usleep(CONNECT_POLL_US);
    }
    q_set_error(error, Q_ERROR_IO, "qemu-nbd cannot open the volume");
    return NULL;
}

static bool
serve_at(const char *path, const StorageImageService *service, GError **error)
{
    const char *const words[] = { "qemu-nbd",
                                  service->is_read_only ? "-r" : "--cache=writeback",
                                  "-k",
                                  path,
                                  "-f",
                                  service->format,
                                  service->address };
    g_autoptr(GSubprocessLauncher) launcher = g_subprocess_launcher_new(G_SUBPROCESS_FLAGS_NONE);
    g_autoptr(GPtrArray) argv = g_ptr_array_new_with_free_func(g_free);
    g_autoptr(GError) cause = NULL;

    for (size_t i = 0; i < G_N_ELEMENTS(words); i++) {
        g_ptr_array_add(argv, g_strdup(words[i]));
    }
    storage_add_secrets(argv, service->address, service->address);
    g_ptr_array_add(argv, NULL);
    g_subprocess_launcher_set_child_setup(launcher, exit_with_parent, NULL, NULL);
    g_autoptr(GSubprocess) server =
        g_subprocess_launcher_spawnv(launcher, (const char *const *)argv->pdata, &cause);
    if (server == NULL) {
        return q_wrap_error(error, cause, Q_ERROR_IO, "cannot run 'qemu-nbd': %s", cause->message);
    }
    g_autoptr(GSocket) socket = connect_server(server, path, error);
    if (socket == NULL || !service->work(g_socket_get_fd(socket), service->data, error)) {
        g_subprocess_force_exit(server);
        return false;
    }
    g_socket_close(socket, NULL); /* the server flushes and exits after its only client */
    return g_subprocess_wait_check(server, NULL, &cause)
           || q_wrap_error(error, cause, Q_ERROR_IO, "'qemu-nbd' failed: %s", cause->message);
}

bool
storage_image_serve(const StorageImageService *service, GError **error)
{
    g_autoptr(GError) cause = NULL;
    g_autofree char *directory = g_dir_make_tmp("quorate-import-XXXXXX", &cause);

    if (directory == NULL) {
        return q_wrap_error(error, cause, Q_ERROR_IO, "%s", cause->message);
    }
    g_autofree char *path = g_build_filename(directory, "nbd", NULL);
    bool done = serve_at(path, service, error);
    unlink(path);
    rmdir(directory);
    return done;
}

bool
storage_image_copy(const StorageImageCopy *copy, GError **error)
{
    StorageImageService target = { copy->target, copy->target_format, .work = convert,
                                   .data = copy };

    return copy->target[0] == '/' ? convert(0, copy, error) : storage_image_serve(&target, error);
}
