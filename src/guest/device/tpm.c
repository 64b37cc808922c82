#include "guest/device/tpm.h"
#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <unistd.h>
#include "guest/confine/confinement.h"
#include "guest/confine/passing.h"
#include "guest/confine/user_ids.h"
#include "guest/core/block_address.h"
#include "guest/core/volumes.h"
#include "guest/qemu/launch.h"
#include "storage/files/open_volume.h"
#include "storage/storage.h"
#include "sys/file.h"
#include "sys/process.h"

#define NODE "format-tpmstate0"
#define TOP_NODE "drive-tpmstate0"

enum { TOOL_MS = 60000, HEAD_BYTES = 4096, STATE_BYTES = 4 << 20 };

static bool
is_blank(const char *path)
{
    static const char zeroes[HEAD_BYTES];
    char head[HEAD_BYTES] = { 0 };
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    bool blank =
        fd >= 0 && read(fd, head, sizeof(head)) >= 0 && memcmp(head, zeroes, sizeof(head)) == 0;

    if (fd >= 0) {
        close(fd);
    }
    return blank;
}

static bool
run_tool(const char *const *argv, GError **error)
{
    QRunOptions options = { .timeout_ms = TOOL_MS };
    g_autofree char *out = NULL;

    return q_run_ok(argv, &options, &out, error) || q_prefix_error(error, "TPM: ");
}

static bool
run_daemon(uint32_t vmid, const char *const *argv, Restriction *restriction, GError **error)
{
    g_autofree char *log_path = qmp_socket_path(vmid, "tpm.log");

    return guest_launch_daemon(argv, restriction, log_path, TOOL_MS, error)
           || q_prefix_error(error, "TPM: ");
}

/* qemu-storage-daemon has no fdsets. It opens our descriptors through /proc while it starts. */
typedef struct {
    Passing passing; /* first */
    Restriction *fds;
    char *prefix; /* of their names */
} StateFiles;

static void
state_files_clear(StateFiles *files)
{
    restriction_free(files->fds);
    g_free(files->prefix);
}
G_DEFINE_AUTO_CLEANUP_CLEAR_FUNC(StateFiles, state_files_clear)

static int64_t
keep_descriptor(Passing *passing, int fd, const char *label, GError **error)
{
    return restriction_pass(((StateFiles *)passing)->fds, fd);
}

/* Without locks, like the file that swtpm opens itself: clones and replication read the volume. */
static char *
blockdev_text(const GuestCommand *command, StateFiles *files, GError **error)
{
    g_autoptr(JsonObject) node = json_object_new();
    JsonObject *file = json_object_new();

    json_object_set_object_member(node, "file", file);
    json_object_set_string_member(node, "driver", command->tpm_format);
    json_object_set_string_member(node, "node-name", NODE);
    if (!guest_block_address(file, command->tpm_state, error)) {
        return NULL;
    }
    guest_block_disable_locks(file);
    if (!passing_block_node(&files->passing, node, error)) {
        return NULL;
    }
    g_autofree char *json = q_json_object_text(node, Q_JSON_COMPACT);
    GString *text = g_string_new(json);
    g_string_replace(text, PASSING_FDSET, files->prefix, 0);
    return g_string_free(text, FALSE);
}

static bool
check_opened(Qmp *qmp, const StateFiles *files, GError **error)
{
    g_autoptr(JsonNode) nodes =
        qmp_command(qmp, "query-named-block-nodes", NULL, QMP_COMMAND_MS, error);

    return nodes != NULL && passing_check_opened(q_json_rows(nodes), files->prefix, error);
}

static bool
add_fixed_node(Qmp *qmp, GError **error)
{
    JsonObject *node = json_object_new();

    json_object_set_string_member(node, "driver", "raw");
    json_object_set_string_member(node, "node-name", TOP_NODE);
    json_object_set_string_member(node, "file", NODE);
    json_object_set_int_member(node, "size", STATE_BYTES);
    return qmp_do(qmp, "blockdev-add", node, QMP_COMMAND_MS, error);
}

static bool
grow(Qmp *qmp, GError **error)
{
    JsonObject *resize = json_object_new();

    json_object_set_string_member(resize, "node-name", NODE);
    json_object_set_int_member(resize, "size", STATE_BYTES);
    return qmp_do(qmp, "block_resize", resize, TOOL_MS, error);
}

/* swtpm truncates a file to the bytes that it needs, and fails if QEMU rounds that down. If the
 * file cannot be truncated, it uses it as it is. A volume that was such a file once is grown. */
static bool
add_export(Qmp *qmp, const char *path, bool for_other_user, GError **error)
{
    if (!add_fixed_node(qmp, NULL) && !(grow(qmp, error) && add_fixed_node(qmp, error))) {
        return false;
    }
    JsonObject *export = json_object_new();
    json_object_set_string_member(export, "type", "fuse");
    json_object_set_string_member(export, "id", "state");
    json_object_set_string_member(export, "node-name", TOP_NODE);
    json_object_set_string_member(export, "mountpoint", path);
    json_object_set_string_member(export, "allow-other", for_other_user ? "on" : "off");
    json_object_set_boolean_member(export, "writable", TRUE);
    return qmp_do(qmp, "block-export-add", export, QMP_COMMAND_MS, error);
}

/* Returns: (transfer full): the path of the exported file */
static char *
export_state(uint32_t vmid, const GuestCommand *command, GError **error)
{
    g_autofree char *path = qmp_socket_path(vmid, "tpmstate");
    g_autofree char *socket = qmp_socket_path(vmid, "qmp-tpm");
    g_auto(StateFiles) files = { { vmid, keep_descriptor, .is_unconfined = true },
                                 restriction_new_for_root(),
                                 g_strdup_printf("/proc/%d/fd/", getpid()) };
    g_autofree char *blockdev = blockdev_text(command, &files, error);
    g_autofree char *chardev = g_strdup_printf("socket,id=qmp,path=%s,server=on,wait=off", socket);
    const char *const argv[] = {
        "qemu-storage-daemon", "--daemonize", "--blockdev", blockdev, "--chardev", chardev,
        "--monitor",           "chardev=qmp", NULL
    };

    if (blockdev == NULL || !q_file_write_atomic(path, "", 0, 0600, error)
        || !run_daemon(vmid, argv, NULL, error)) {
        return NULL;
    }
    g_autoptr(Qmp) qmp = guest_tpm_connect(vmid, error);
    if (qmp == NULL || !check_opened(qmp, &files, error)
        || !add_export(qmp, path, confinement_is_active(vmid), error)) {
        q_prefix_error(error, "TPM: ");
        return NULL;
    }
    return g_steal_pointer(&path);
}

static bool
initialize(const char *path, const char *version, GError **error)
{
    g_autofree char *state = g_strdup_printf("file://%s", path);
    const char *const argv[] = { "swtpm_setup",
                                 "--tpmstate",
                                 state,
                                 "--createek",
                                 "--create-ek-cert",
                                 "--create-platform-cert",
                                 "--lock-nvram",
                                 "--not-overwrite",
                                 version,
                                 NULL };

    return run_tool(argv, error);
}

/* swtpm_setup replaces its file, which a mount point does not allow. */
static bool
initialize_export(const char *path, const char *version, GError **error)
{
    g_autofree char *fresh = g_strconcat(path, ".new", NULL);
    size_t length = 0;

    unlink(fresh);
    g_autofree char *state =
        initialize(fresh, version, error) ? q_file_read(fresh, STATE_BYTES, &length, error) : NULL;
    unlink(fresh);
    if (state == NULL) {
        return false;
    }
    int fd = open(path, O_WRONLY | O_CLOEXEC);
    bool done = (fd >= 0 && write(fd, state, length) == (ssize_t)length && fsync(fd) == 0)
                || q_set_error_errno(error, errno, "TPM: cannot write its first state");
    if (fd >= 0) {
        close(fd);
    }
    return done;
}

/* swtpm opens its state by name. So it gets the export, whose owner is not that of the volume.
 * Returns: (transfer full): the value of --ctrl */
static char *
restrict_swtpm(uid_t id, Restriction *restriction, const char *state, const char *socket,
               GError **error)
{
    g_autofree char *pid_path = g_strconcat(socket, ".pid", NULL);
    int fd = passing_bind(socket, error);

    if (fd < 0) {
        return NULL;
    }
    if (listen(restriction_pass(restriction, fd), 1) != 0 || chown(state, id, id) != 0) {
        q_set_error_errno(error, errno, "TPM: cannot give swtpm its socket and state");
        return NULL;
    }
    restriction_allow(restriction, state, RESTRICTION_WRITE);
    return restriction_create_file(restriction, pid_path, error)
               ? g_strdup_printf("type=unixio,fd=%d", fd)
               : NULL;
}

static bool
run_swtpm(uint32_t vmid, const char *state, const char *version, bool confined, GError **error)
{
    g_autofree char *backend = g_strdup_printf("backend-uri=file://%s,mode=0600", state);
    g_autofree char *socket = qmp_socket_path(vmid, "swtpm");
    g_autofree char *pid = g_strdup_printf("file=%s.pid", socket);
    uid_t id = 0;

    if (confined && !confinement_choose_id(CONFINEMENT_TPM_IDS, vmid, &id, error)) {
        return false;
    }
    g_autoptr(Restriction) restriction = confined ? restriction_new(id) : NULL;
    unlink(socket);
    g_autofree char *control = confined ? restrict_swtpm(id, restriction, state, socket, error)
                                        : g_strdup_printf("type=unixio,path=%s,mode=0600", socket);
    const char *const run[] = { "swtpm", "socket", "--tpmstate",  backend,    "--ctrl", control,
                                "--pid", pid,      "--terminate", "--daemon", version,  NULL };
    return control != NULL && run_daemon(vmid, run, restriction, error);
}

/* A raw file or device is exported only for a confined swtpm, and is used directly if that fails.
 * On an untrusted storage it is always exported.
 * Returns: (transfer full): the path for swtpm */
static char *
open_state(uint32_t vmid, const GuestCommand *command, GError **error)
{
    g_autofree char *untrusted = storage_volume_untrusted_root(command->tpm_state);
    bool is_plain = command->tpm_state[0] == '/' && strcmp(command->tpm_format, "raw") == 0
                    && untrusted == NULL;
    g_autofree char *mount_point = qmp_socket_path(vmid, "tpmstate");
    g_autoptr(GError) cause = NULL;

    if (is_plain && !confinement_is_active(vmid)) {
        return g_strdup(command->tpm_state);
    }
    char *path = export_state(vmid, command, is_plain ? &cause : error);
    if (path != NULL || !is_plain) {
        return path;
    }
    unlink(mount_point);
    confinement_add_limit(vmid, "swtpm runs as root, because its state cannot be exported (%s)",
                          cause->message);
    return g_strdup(command->tpm_state);
}

bool
guest_tpm_start(const GuestCall *call, const GuestCommand *command, GError **error)
{
    const char *version = command->tpm_old ? NULL : "--tpm2";
    g_autofree char *path = open_state(call->vmid, command, error);

    if (path == NULL) {
        return false;
    }
    bool is_plain = strcmp(path, command->tpm_state) == 0;
    if (is_blank(path)) {
        guest_say(call, "the VM gets a new TPM");
        if (!(is_plain ? initialize(path, version, error)
                       : initialize_export(path, version, error))) {
            return false;
        }
    }
    return run_swtpm(call->vmid, path, version, !is_plain && confinement_is_active(call->vmid),
                     error);
}

Qmp *
guest_tpm_connect(uint32_t vmid, GError **error)
{
    return qmp_connect_helper(vmid, "qmp-tpm", error);
}

/* swtpm maps the same pages and may write at any time, so they are dirtied without a change. */
static bool
rewrite_export(const char *path, GError **error)
{
    int fd = open(path, O_RDWR | O_CLOEXEC);
    void *state =
        fd >= 0 ? mmap(NULL, STATE_BYTES, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0) : MAP_FAILED;
    bool done = (state != MAP_FAILED && madvise(state, STATE_BYTES, MADV_POPULATE_WRITE) == 0
                 && fsync(fd) == 0)
                || q_set_error_errno(error, errno, "TPM: cannot allocate the image of its state");

    if (state != MAP_FAILED) {
        munmap(state, STATE_BYTES);
    }
    if (fd >= 0) {
        close(fd);
    }
    return done;
}

bool
guest_tpm_prepare_migration(CfsClient *cfs, const GuestFile *file, GError **error)
{
    g_autofree char *volume = guest_volume_of(guest_config_main(file->config), "tpmstate0");
    g_autofree char *path = qmp_socket_path(file->vmid, "tpmstate");

    if (volume == NULL || (access(path, F_OK) != 0 && errno == ENOENT)) {
        return true; /* swtpm has opened a raw file itself */
    }
    g_autofree char *id = g_strndup(volume, strcspn(volume, ":"));
    g_autoptr(StorageSet) set = storage_set_read(cfs, error);
    Storage *storage = set != NULL ? storage_get(set, id, NULL) : NULL;

    return set != NULL
           && ((storage != NULL && !storage_is_shared(storage)) || rewrite_export(path, error));
}
