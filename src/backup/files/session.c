#include "backup/files/session.h"
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <sched.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mount.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>
#include "backup/archive.h"
#include "backup/files/appliance.h"
#include "backup/files/channel.h"
#include "backup/files/disk_export.h"
#include "backup/files/restore.h"
#include "backup/files/server.h"
#include "backup/restic/reader.h"
#include "guest/config/host.h"
#include "guest/confine/restriction.h"
#include "guest/confine/user_ids.h"
#include "sys/fd.h"
#include "sys/file.h"
#include "sys/log.h"
#include "sys/paths.h"
#include "sys/process.h"

#define STATE_DIR Q_STATE_DIR "/file-restore"
#define APPLIANCE_DIR STATE_DIR "/appliance"
#define INSIDE "/var/tmp" /* where the child sees the session's directory */
#define DISKS "/disks.sock"

constexpr rlim_t FILE_MAX_BYTES = 4ULL << 30; /* of an overlay */
constexpr int REPORT_TIMEOUT_S = 60;

typedef struct {
    const char *volid;
    char *directory;
    uid_t user;
    bool has_kvm;
    int disks, control;
    ResticReader *reader;
    bool has_failed_read;
} Session;

static void
remove_directory(const Session *session)
{
    g_autoptr(GError) error = nullptr;

    if (!q_run_ok((const char *[]){ "rm", "-rf", "--one-file-system", session->directory, nullptr },
                  nullptr, nullptr, &error)) {
        q_warn("leaving '%s' behind: %s", session->directory, error->message);
    }
}

static bool
prepare(Session *session, uint32_t slot, GError **error)
{
    g_autofree char *socket = g_strconcat(session->directory, DISKS, nullptr);
    g_autofree char *mount_point = g_build_filename(session->directory, "appliance", nullptr);

    remove_directory(session);
    session->has_kvm = guest_host_kvm();
    /* No VM has an ID as low as a slot's number. */
    if (!confinement_choose_id(CONFINEMENT_QEMU_IDS, slot, &session->user, error)
        || !q_file_make_dir(mount_point, 0700, error) || !appliance_build(APPLIANCE_DIR, error)) {
        return false;
    }
    if (!restriction_id_is_usable(session->user)) {
        return q_set_error(error, Q_ERROR_UNSUPPORTED,
                           "cannot confine the file restore: this host lacks the user ID %u",
                           session->user);
    }
    session->disks = q_unix_listen(socket);
    return (session->disks >= 0 && chown(socket, session->user, session->user) == 0
            && chown(session->directory, session->user, session->user) == 0)
           || q_set_error_errno(error, errno, "cannot create '%s'", socket);
}

/* ------------------------------------------------------------------ the child */

static void
set_environment(bool has_kvm)
{
    bool debugs = g_getenv("LIBGUESTFS_DEBUG") != nullptr;
    g_autofree char *append = g_strdup(g_getenv("LIBGUESTFS_APPEND"));

    clearenv();
    g_setenv("PATH", "/usr/sbin:/usr/bin:/sbin:/bin", TRUE);
    g_setenv("TMPDIR", INSIDE, TRUE);
    g_setenv("XDG_RUNTIME_DIR", INSIDE, TRUE);
    g_setenv("LIBGUESTFS_PATH", INSIDE "/appliance", TRUE);
    g_setenv("LIBGUESTFS_BACKEND", "direct", TRUE);
    g_setenv("LIBGUESTFS_BACKEND_SETTINGS", has_kvm ? "" : "force_tcg", TRUE);
    g_setenv("LIBGUESTFS_DEBUG", debugs ? "1" : "0", TRUE);
    g_setenv("LIBGUESTFS_APPEND", append != nullptr ? append : "", TRUE);
}

static bool
confine(const Session *session, GError **error)
{
    g_autofree char *mount_point = g_build_filename(session->directory, "appliance", nullptr);
    struct stat kvm;

    if (unshare(CLONE_NEWNS | CLONE_NEWNET | CLONE_NEWIPC) != 0
        || mount(nullptr, "/", nullptr, MS_REC | MS_SLAVE, nullptr) != 0
        || mount(APPLIANCE_DIR, mount_point, nullptr, MS_BIND, nullptr) != 0
        || mount(session->directory, INSIDE, nullptr, MS_BIND | MS_REC, nullptr) != 0
        || setrlimit(RLIMIT_FSIZE, &(struct rlimit){ FILE_MAX_BYTES, FILE_MAX_BYTES }) != 0) {
        return q_set_error_errno(error, errno, "cannot confine the file restore");
    }
    g_autoptr(Restriction) restriction = restriction_new(session->user);
    restriction_allow(restriction, INSIDE, RESTRICTION_TREE);
    if (session->has_kvm && stat("/dev/kvm", &kvm) == 0) {
        restriction_allow(restriction, "/dev/kvm", RESTRICTION_WRITE);
        if (kvm.st_gid != 0) {
            restriction_add_group(restriction, kvm.st_gid);
        }
    }
    set_environment(session->has_kvm);
    restriction_apply(restriction);
    return true;
}

static void
report_to_one_client(const GError *error)
{
    struct pollfd waiting = { FILE_SESSION_LISTENER_FD, POLLIN, 0 };

    while (poll(&waiting, 1, REPORT_TIMEOUT_S * 1000) > 0) {
        int fd = accept4(FILE_SESSION_LISTENER_FD, nullptr, nullptr, SOCK_CLOEXEC);
        g_autoptr(JsonNode) request = channel_receive_json(fd, nullptr);
        bool has_left = poll(&(struct pollfd){ fd, POLLRDHUP, 0 }, 1, 0) > 0;

        channel_send_error(fd, error);
        close(fd);
        if (!has_left) {
            return;
        }
    }
}

[[noreturn]] static void
run_child(const Session *session, int control)
{
    g_autoptr(GError) error = nullptr;

    close(FILE_SESSION_SLOT_FD);
    close(session->disks);
    close(session->control);
    if (!confine(session, &error)) {
        report_to_one_client(error);
        _exit(1);
    }
    prctl(PR_SET_PDEATHSIG, SIGKILL); /* a change of the user clears it */
    if (poll(&(struct pollfd){ control, POLLRDHUP, 0 }, 1, 0) == 0) {
        file_server_run(FILE_SESSION_LISTENER_FD, control, INSIDE DISKS);
    }
    _exit(0);
}

/* The child is the first process of a PID namespace, so nothing that it starts can outlive it. It
 * is forked before this process has read a password. */
static pid_t
start_child(Session *session, GError **error)
{
    int own = open("/proc/self/ns/pid", O_RDONLY | O_CLOEXEC), ends[2];

    if (own < 0 || socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends) != 0
        || unshare(CLONE_NEWPID) != 0) {
        q_set_error_errno(error, errno, "cannot confine the file restore");
        return -1;
    }
    session->control = ends[0];
    pid_t child = fork();
    if (child == 0) {
        close(own);
        run_child(session, ends[1]);
    }
    if (child < 0 || setns(own, CLONE_NEWPID) != 0) {
        q_set_error_errno(error, errno, "cannot start the file restore");
        child = -1;
    }
    close(own);
    close(ends[1]);
    return child;
}

/* ------------------------------------------------------------------ the backup */

static bool
read_disk(gpointer data, const VmaDevice *device, uint64_t offset, void *bytes, size_t length)
{
    Session *session = data;
    g_autoptr(GError) error = nullptr;

    if (restic_reader_read(session->reader, device, offset, bytes, length, &error)) {
        return true;
    }
    if (!session->has_failed_read) {
        session->has_failed_read = true;
        q_warn("%s: %s", session->volid, error->message);
        channel_send_error(session->control, error);
    }
    return false;
}

static bool
send_exports(const Session *session, const VmaHeader *header, GError **error)
{
    g_autoptr(GString) names = g_string_new(nullptr);

    for (guint i = 0; i < header->devices->len; i++) {
        const char *name = ((const VmaDevice *)header->devices->pdata[i])->name;

        if (q_matches("drive-(ide|sata|scsi|virtio)[0-9]+", name)) {
            g_string_append_printf(names, "%s%s", names->len > 0 ? " " : "", name);
        }
    }
    g_autoptr(JsonObject) message = q_json_with_string("exports", names->str);
    return names->len > 0 ? channel_send_object(session->control, message, error)
                          : q_set_error(error, Q_ERROR_NOT_FOUND, "the backup has no disks");
}

static bool
export_backup(Session *session, GError **error)
{
    g_autoptr(CfsClient) cfs = cfs_client_connect("quorate-file-restore", error);

    if (cfs == nullptr) {
        return false;
    }
    g_autoptr(StorageSet) set = storage_set_read(cfs, error);
    if (set == nullptr) {
        return false;
    }
    g_autoptr(BackupArchive) archive = backup_archive_open(set, session->volid, error);
    if (archive == nullptr) {
        return false;
    }
    const VmaHeader *header = backup_archive_header(archive);
    session->reader = backup_archive_restic(archive);
    if (session->reader == nullptr) {
        return q_set_error(error, Q_ERROR_UNSUPPORTED, "the backup is not an incremental one");
    }
    if (!send_exports(session, header, error)) {
        return false;
    }
    disk_export_serve(session->disks, session->control, header, read_disk, session);
    return true;
}

int
file_session_main(const char *number, const char *volid)
{
    uint32_t slot = (uint32_t)g_ascii_strtoull(number, nullptr, 10);

    if (slot < 1 || slot > FILE_RESTORE_SESSIONS_MAX || fcntl(FILE_SESSION_SLOT_FD, F_GETFD) < 0) {
        g_printerr("This command is internal. Use: pvesm file-list\n");
        return 1;
    }
    g_autofree char *directory = g_strdup_printf(STATE_DIR "/session-%u", slot);
    Session session = { volid, directory };
    g_autoptr(GError) error = nullptr;

    umask(022); /* the child reads the appliance */
    signal(SIGPIPE, SIG_IGN);
    fcntl(FILE_SESSION_LISTENER_FD, F_SETFD, FD_CLOEXEC);
    fcntl(FILE_SESSION_SLOT_FD, F_SETFD, FD_CLOEXEC);
    pid_t child = prepare(&session, slot, &error) ? start_child(&session, &error) : -1;
    if (child < 0) {
        report_to_one_client(error);
        return 1;
    }
    close(FILE_SESSION_LISTENER_FD);
    q_log_init("quorate-file-restore");
    q_info("opening %s", volid);
    if (export_backup(&session, &error)) {
        kill(child, SIGKILL);
    } else {
        channel_send_error(session.control, error);
    }
    waitpid(child, nullptr, 0);
    remove_directory(&session);
    q_info("closed %s", volid);
    return error != nullptr;
}
