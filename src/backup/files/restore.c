#include "backup/files/restore.h"
#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <string.h>
#include <sys/file.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>
#include "backup/files/appliance.h"
#include "backup/files/channel.h"
#include "backup/files/session.h"
#include "storage/core/volume_id.h"
#include "storage/restic/backups.h"
#include "sys/fd.h"
#include "sys/file.h" /* NOLINT(readability-duplicate-include): ours, not the C library's */
#include "sys/paths.h"
#include "sys/wait.h"

#define RUN_DIR Q_RUN_DIR "/file-restore"

constexpr int LOCK_WAIT_MS = 15000;
constexpr int QUIT_WAIT_S = 2;
constexpr int EXIT_WAIT_MS = 5000;
constexpr int EXIT_POLL_MS = 50;
constexpr int BACKLOG = 128;
constexpr int ATTEMPTS = 2;

static void
set_http_status(GError **error, int status)
{
    if (error != nullptr) {
        q_error_set_http_status(*error, status);
    }
}

/* ------------------------------------------------------------------ sessions */

/* Each request looks the backup up, so a session cannot serve one that was deleted.
 * Returns: (transfer full): the socket of the backup's session */
static char *
socket_of(const FileRestore *request, GError **error)
{
    g_autoptr(VolumeId) id = volume_id_parse(request->volid, error);

    if (id == nullptr) {
        return nullptr;
    }
    const QSection *section = storage_set_section(request->set, volume_id_storage(id), error);
    if (section == nullptr) {
        return nullptr;
    }
    if (!restic_is_storage(section)) {
        q_set_error(error, Q_ERROR_UNSUPPORTED,
                    "single files can only be restored from a storage of the type restic. Restore "
                    "this archive to an unused VM ID with qmrestore, back that VM up to such a "
                    "storage, and open that backup");
        return nullptr;
    }
    if (!appliance_check_installed(error)
        || storage_get(request->set, volume_id_storage(id), error) == nullptr) {
        return nullptr;
    }
    g_autoptr(ResticStore) store = restic_store_open(section, nullptr, error);
    g_autoptr(ResticCatalog) catalog =
        store != nullptr ? restic_catalog_open(store, error) : nullptr;
    g_autoptr(StorageVolume) volume =
        catalog != nullptr ? restic_backup_find(catalog, volume_id_name(id), error) : nullptr;
    if (volume == nullptr) {
        return nullptr;
    }
    g_autofree char *identity = g_strconcat(
        volume->volid, " ", restic_id_text(&restic_backup_of(volume)->snapshot).text, nullptr);
    g_autofree char *digest = g_compute_checksum_for_string(G_CHECKSUM_SHA256, identity, -1);
    return g_strdup_printf(RUN_DIR "/%s.sock", digest);
}

/* Returns: the locked descriptor of a free slot, or -1 */
static int
take_slot(uint32_t *slot)
{
    for (*slot = 1; *slot <= FILE_RESTORE_SESSIONS_MAX; ++*slot) {
        g_autofree char *path = g_strdup_printf(RUN_DIR "/slot-%u", *slot);
        int fd = open(path, O_RDWR | O_CREAT | O_CLOEXEC, 0600);

        if (fd >= 0 && flock(fd, LOCK_EX | LOCK_NB) == 0) {
            return fd;
        }
        if (fd >= 0) {
            close(fd);
        }
    }
    return -1;
}

static int
send_request(int fd, const char *operation, const FileRestore *request)
{
    g_autofree char *path = g_base64_encode((const guchar *)request->path, strlen(request->path));
    g_autoptr(JsonObject) message = q_json_with_string("operation", operation);

    json_object_set_string_member(message, "path", path);
    json_object_set_int_member(message, "tar", request->as_tar);
    channel_set_timeout(fd, request->wait_s);
    channel_send_object(fd, message, nullptr); /* the response shows a failure */
    return fd;
}

static gint
compare_last_use(gconstpointer a, gconstpointer b)
{
    struct stat first = {}, second = {};

    stat(*(char *const *)a, &first);
    stat(*(char *const *)b, &second);
    return (first.st_mtime > second.st_mtime) - (first.st_mtime < second.st_mtime);
}

/* Also removes the sockets of sessions that have exited.
 * Returns: (transfer full): the others, the least recently used first */
static GPtrArray *
live_sockets(void)
{
    g_autoptr(GPtrArray) names = q_dir_names(RUN_DIR, "*.sock");
    GPtrArray *paths = g_ptr_array_new_with_free_func(g_free);

    for (guint i = 0; i < names->len; i++) {
        g_autofree char *path = g_build_filename(RUN_DIR, names->pdata[i], nullptr);
        int fd = q_unix_connect(path, SOCK_STREAM | SOCK_NONBLOCK);

        if (fd >= 0) {
            close(fd);
            g_ptr_array_add(paths, g_steal_pointer(&path));
        } else if (errno == ECONNREFUSED) {
            unlink(path);
        }
    }
    g_ptr_array_sort(paths, compare_last_use);
    return paths;
}

static bool
ask_to_quit(const char *path)
{
    int fd = q_unix_connect(path, SOCK_STREAM);
    ChannelKind kind;

    if (fd < 0) {
        return true;
    }
    send_request(fd, "quit", &(FileRestore){ .path = "", .wait_s = QUIT_WAIT_S });
    g_autoptr(GBytes) consent = channel_receive(fd, &kind, nullptr);
    close(fd);
    return consent != nullptr;
}

static int
make_room(uint32_t *slot, GError **error)
{
    g_autoptr(GPtrArray) sockets = live_sockets();
    int fd = take_slot(slot);
    bool expects_exit = false;

    for (guint i = 0; fd < 0 && !expects_exit && i < sockets->len; i++) {
        expects_exit = ask_to_quit(sockets->pdata[i]);
    }
    expects_exit = expects_exit || sockets->len < FILE_RESTORE_SESSIONS_MAX;
    QWait wait = q_wait_begin(EXIT_WAIT_MS, EXIT_POLL_MS);
    while (fd < 0 && expects_exit && q_wait_pause(&wait, nullptr)) {
        fd = take_slot(slot);
    }
    if (fd < 0) {
        q_set_error(error, Q_ERROR_BUSY,
                    "this node is reading files from %u other backups. Retry later, or use another "
                    "node",
                    FILE_RESTORE_SESSIONS_MAX);
        set_http_status(error, 429);
    }
    return fd;
}

static void
detach(gpointer unused)
{
    sigset_t none;

    sigemptyset(&none);
    sigprocmask(SIG_SETMASK, &none, nullptr);
    setsid();
}

/* The socket listens before the session runs, so that all clients can connect at once. */
static bool
start_session(const char *path, const char *volid, GError **error)
{
    uint32_t slot;
    int slot_fd = make_room(&slot, error);

    if (slot_fd < 0) {
        return false;
    }
    g_autofree char *number = g_strdup_printf("%u", slot);
    g_autoptr(GError) cause = nullptr;
    int listener = q_unix_listen(path);
    bool done = (listener >= 0 && listen(listener, BACKLOG) == 0
                 && fcntl(listener, F_SETFL, O_NONBLOCK) == 0)
                || q_set_error_errno(error, errno, "cannot create '%s'", path);
    /* With LIBGUESTFS_DEBUG, a command shows why the appliance does not start. */
    GSpawnFlags errors = g_getenv("LIBGUESTFS_DEBUG") != nullptr ? 0 : G_SPAWN_STDERR_TO_DEV_NULL;
    done = done
           && (g_spawn_async_with_pipes_and_fds(
                   "/", (const char *[]){ "quorate", FILE_SESSION_COMMAND, number, volid, nullptr },
                   nullptr, G_SPAWN_SEARCH_PATH | G_SPAWN_STDOUT_TO_DEV_NULL | errors, detach,
                   nullptr, -1, -1, -1, (int[]){ listener, slot_fd },
                   (int[]){ FILE_SESSION_LISTENER_FD, FILE_SESSION_SLOT_FD }, 2, nullptr, nullptr,
                   nullptr, nullptr, &cause)
               || q_wrap_error(error, cause, Q_ERROR_IO, "cannot run quorate: %s", cause->message));
    if (listener >= 0) {
        close(listener);
    }
    close(slot_fd);
    return done;
}

static int
connect_to_session(const char *path, const char *volid, GError **error)
{
    int fd = q_unix_connect(path, SOCK_STREAM);

    if (fd >= 0) {
        utimensat(AT_FDCWD, path, nullptr, 0);
        return fd;
    }
    if (!q_file_make_dir(RUN_DIR, 0700, error)) {
        return -1;
    }
    g_autoptr(QFileLock) lock = q_file_lock(RUN_DIR "/lock", LOCK_WAIT_MS, error);
    if (lock == nullptr) {
        return -1;
    }
    fd = q_unix_connect(path, SOCK_STREAM);
    if (fd < 0 && start_session(path, volid, error)
        && (fd = q_unix_connect(path, SOCK_STREAM)) < 0) {
        q_set_error_errno(error, errno, "cannot connect to the file restore");
    }
    return fd;
}

/* ------------------------------------------------------------------ requests */

/* A session that has just exited or crashed is replaced once.
 * @fd: (out): the connection. Returns: (transfer full): the first frame of the response */
static JsonNode *
begin(const FileRestore *request, const char *operation, int *fd, GError **error)
{
    g_autofree char *path = socket_of(request, error);

    for (int attempt = 1; path != nullptr; attempt++) {
        g_autoptr(GError) cause = nullptr;

        if ((*fd = connect_to_session(path, request->volid, error)) < 0) {
            break;
        }
        JsonNode *head = channel_receive_json(send_request(*fd, operation, request), &cause);
        if (head != nullptr) {
            return head;
        }
        close(*fd);
        if (cause->code == Q_ERROR_TIMEOUT) {
            q_set_error(error, Q_ERROR_TIMEOUT,
                        "the backup is still being read, repeat the request");
            set_http_status(error, 503);
            break;
        }
        if (cause->code != Q_ERROR_UNREACHABLE || attempt == ATTEMPTS) {
            q_propagate_error(error, &cause);
            break;
        }
    }
    return nullptr;
}

JsonNode *
file_restore_list(const FileRestore *request, GError **error)
{
    int fd;
    g_autoptr(JsonNode) node = begin(request, "list", &fd, error);

    if (node == nullptr) {
        return nullptr;
    }
    close(fd);
    JsonArray *rows = q_json_rows(node);
    bool is_valid = rows != nullptr;
    for (guint i = 0; is_valid && i < json_array_get_length(rows); i++) {
        is_valid = JSON_NODE_HOLDS_OBJECT(json_array_get_element(rows, i));
    }
    if (!is_valid) {
        q_set_error(error, Q_ERROR_IO, "the file restore has sent an invalid list");
        return nullptr;
    }
    return g_steal_pointer(&node);
}

static bool
copy(int fd, int64_t size_bytes, const FileRestoreOutput *output, GError **error)
{
    for (int64_t done = 0;;) {
        ChannelKind kind;
        g_autoptr(GBytes) frame = channel_receive(fd, &kind, error);

        if (frame == nullptr) {
            return false;
        }
        size_t length = g_bytes_get_size(frame);
        done += (int64_t)length;
        if (size_bytes >= 0 && (kind == CHANNEL_END ? done != size_bytes : done > size_bytes)) {
            return q_set_error(error, Q_ERROR_IO, "the file's data does not match its size");
        }
        if (kind == CHANNEL_END) {
            return true;
        }
        if (length > 0
            && !output->write(output->data, g_bytes_get_data(frame, nullptr), length, error)) {
            return false;
        }
    }
}

bool
file_restore_download(const FileRestore *request, const FileRestoreOutput *output, GError **error)
{
    int fd;
    g_autoptr(JsonNode) head = begin(request, "download", &fd, error);

    if (head == nullptr) {
        return false;
    }
    int64_t size_bytes =
        JSON_NODE_HOLDS_OBJECT(head) ? q_json_int(json_node_get_object(head), "size", -1) : -1;
    g_autofree char *base = channel_printable(strrchr(request->path, '/') + 1);
    g_autofree char *name = g_strconcat(base,
                                        size_bytes >= 0   ? ""
                                        : request->as_tar ? ".tar.zst"
                                                          : ".zip",
                                        nullptr);
    bool done =
        output->begin(output->data, name, size_bytes, error) && copy(fd, size_bytes, output, error);
    close(fd);
    return done;
}
