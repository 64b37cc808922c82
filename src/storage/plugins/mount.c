#include "storage/plugins/mount.h"
#include <errno.h>
#include <string.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <unistd.h>
#include "base/property_string.h"
#include "storage/core/mount_command.h"
#include "storage/core/mount_table.h"
#include "storage/core/secret.h"
#include "storage/core/type.h"
#include "storage/files/folder.h"
#include "storage/files/open.h"
#include "storage/node/command.h"
#include "storage/node/reach.h"
#include "storage/node/scan.h"
#include "storage/plugins/dir_priv.h"
#include "sys/file.h"
#include "sys/paths.h"
#include "sys/process.h"

/* Storage types cifs and cephfs: mounted, and then directories like any other. */

enum { REACH_MS = 2000, MOUNT_MS = 30000, SCAN_MS = 20000 };

/* mount(8) follows links, and those on a share can change after any check. */
static bool
make_untrusted_point(const char *root, GError **error)
{
    g_autofree char *mounts = q_file_read_or_empty("/proc/self/mountinfo");
    g_autofree char *plain = g_canonicalize_filename(root, "/");
    g_auto(MountEntry) around = { 0 };

    if (mount_table_find(mounts, plain, &around)
        && q_matches("nfs4?|cifs|smb3|ceph|fuse\\.ceph.*", around.type)) {
        return q_set_error(error, Q_ERROR_INVALID,
                           "an untrusted storage cannot be mounted inside the share at '%s'",
                           around.point);
    }
    bool is_new = access(root, F_OK) < 0;
    int failed = storage_make_directories(root, root);
    if (failed == 0 && is_new) {
        files_set_immutable(root, true);
    }
    return failed == 0 || storage_open_error(error, failed, root);
}

bool
storage_mount(const QSection *section, const char *const *argv, GError **error)
{
    g_autofree char *path = storage_section_path(section);
    g_autofree char *name = g_strdup_printf(Q_RUN_DIR "/mount-%s.lock", q_section_id(section));
    g_autoptr(QFileLock) lock = q_file_lock(name, MOUNT_MS, error);

    if (lock == NULL || storage_folder_is_mounted(path)) {
        return lock != NULL;
    }
    g_autofree char *root = storage_untrusted_root(section);
    if (root != NULL && !make_untrusted_point(root, error)) {
        return false;
    }
    if (access(path, F_OK) < 0) {
        if (!q_file_make_dir(path, 0755, error)) {
            return false;
        }
        /* While nothing is mounted there, nothing may be written: it would fill the root disk. */
        files_set_immutable(path, true);
    }
    return storage_run_for_node(argv, MOUNT_MS, error);
}

static bool
check_program(const char *program, const char *package, GError **error)
{
    g_autofree char *found = g_find_program_in_path(program);

    return found != NULL
           || q_set_error(error, Q_ERROR_UNSUPPORTED, "%s is missing: install package %s", program,
                          package);
}

/* (transfer full) (nullable): the absolute path of @name, if that file exists in /etc/pve */
static char *
cluster_file(const char *name)
{
    g_autofree char *path = g_build_filename(Q_PVE_DIR, name, NULL);

    return access(path, F_OK) == 0 ? g_steal_pointer(&path) : NULL;
}

static char *
secret_file(const QSection *section)
{
    g_autofree char *name = storage_secret_path(
        q_section_type(section), storage_type_of(section)->secret.key, q_section_id(section));

    return cluster_file(name);
}

static bool
mount_cifs(const QSection *section, GError **error)
{
    g_autofree char *secret = secret_file(section);
    g_auto(GStrv) argv = mount_command_cifs(section, &(MountFiles){ .secret = secret }, error);
    bool has_port = strstr(q_section_get(section, "options", ""), "port=") != NULL;

    return argv != NULL && check_program("mount.cifs", "cifs-utils", error)
           && (has_port
               || storage_reach(q_section_get(section, "server", ""),
                                storage_type_of(section)->port, REACH_MS, error))
           && storage_mount(section, (const char *const *)argv, error);
}

static bool
mount_cephfs(const QSection *section, GError **error)
{
    bool is_external = q_section_get(section, "monhost", NULL) != NULL;
    g_autofree char *own = storage_ceph_conf_path(q_section_id(section));
    g_autofree char *conf = cluster_file(is_external ? own : "ceph.conf");
    g_autofree char *secret = secret_file(section);
    g_auto(GStrv) argv = mount_command_cephfs(section, &(MountFiles){ secret, conf }, error);

    if (argv == NULL) {
        return false;
    }
    if (!is_external && conf == NULL) {
        return q_set_error(error, Q_ERROR_NOT_FOUND,
                           "there is no /etc/pve/ceph.conf: give --monhost and --keyring");
    }
    return (q_section_get_bool(section, "fuse", false)
                ? check_program("ceph-fuse", "ceph-fuse", error)
                : check_program("mount.ceph", "ceph-common", error))
           && storage_mount(section, (const char *const *)argv, error);
}

static bool
check_source(const QSection *section, const char *path, GError **error)
{
    g_auto(GStrv) mount = storage_folder_mount(path);

    return mount == NULL || mount_command_matches(section, mount[0], mount[1])
           || q_set_error(error, Q_ERROR_BUSY, "%s (%s) is mounted at %s: unmount it", mount[0],
                          mount[1], path);
}

static bool
attach(const QSection *section, bool (*mount_it)(const QSection *, GError **), GError **error)
{
    g_autofree char *path = storage_section_path(section);

    return (storage_folder_is_mounted(path) || mount_it(section, error))
           && check_source(section, path, error) && storage_folder_responds(path, error);
}

static bool
cifs_attach(const QSection *section, GError **error)
{
    return attach(section, mount_cifs, error);
}

/* The mount of a ceph-fuse that has died stays, and fails each access with ENOTCONN. One that Ceph
 * has blocklisted says that its root does not exist; its own way to reconnect can hang. */
static bool
cephfs_attach(const QSection *section, GError **error)
{
    g_autofree char *path = storage_section_path(section);
    g_autoptr(GError) cause = NULL;

    if (attach(section, mount_cephfs, &cause)) {
        return true;
    }
    /* After a timeout, stat() could block. */
    bool is_broken = q_error_errno(cause) == ENOTCONN
                     || g_str_has_suffix(q_error_quote(cause), g_strerror(ENOTCONN))
                     || (q_section_get_bool(section, "fuse", false)
                         && cause->code != Q_ERROR_TIMEOUT && storage_folder_is_mounted(path)
                         && stat(path, &(struct stat){ 0 }) < 0 && errno == ENOENT);
    if (is_broken && umount2(path, MNT_DETACH) == 0) {
        return attach(section, mount_cephfs, error);
    }
    return q_propagate_error(error, &cause);
}

static void
mount_status(const QSection *section, StorageStatus *status)
{
    g_autofree char *path = storage_section_path(section);

    if (storage_folder_is_mounted(path)) {
        storage_folder_status(section, status);
    } else {
        status->why = g_strdup("is not mounted");
    }
}

/* Returns: (nullable): the path of a volume on the server, starting with @top */
static char *
remote_path(const QSection *section, const char *top, const char *name)
{
    g_auto(FileVolume) parsed = { 0 };
    g_autofree char *root = storage_section_path(section);
    g_autofree char *path =
        file_volume_parse(name, &parsed, NULL) ? dir_volume_path(section, &parsed) : NULL;

    if (path == NULL || !g_str_has_prefix(path, root)) {
        return NULL;
    }
    g_autofree char *joined =
        g_build_filename("/", top, q_section_get(section, "subdir", ""), path + strlen(root), NULL);
    return g_canonicalize_filename(joined, "/");
}

static void
cifs_names(const QSection *section, const char *name, GPtrArray *names)
{
    g_autofree char *remote = remote_path(section, q_section_get(section, "share", ""), name);

    if (remote != NULL) {
        g_autofree char *all =
            g_strdup_printf("cifs:%s:%s", q_section_get(section, "server", ""), remote);

        g_ptr_array_add(names, g_ascii_strdown(all, -1));
    }
}

/* Storages with a monitor in common are on the same Ceph cluster. */
static void
cephfs_names(const QSection *section, const char *name, GPtrArray *names)
{
    g_auto(GStrv) monitors = q_split_list(q_section_get(section, "monhost", "local"));
    g_autofree char *remote = remote_path(section, q_section_get(section, "fs-name", ""), name);

    for (int i = 0; remote != NULL && monitors[i] != NULL; i++) {
        g_ptr_array_add(names, g_strdup_printf("cephfs:%s:%s", monitors[i], remote));
    }
}

/* smbclient prints "Disk|NAME|COMMENT", and reads the password from the environment. */
GPtrArray *
storage_cifs_shares(const char *server, const char *user, const char *password, const char *domain,
                    GError **error)
{
    g_autofree char *list = g_strconcat("--list=", server, NULL);
    g_autofree char *login = g_strconcat("--user=", user != NULL ? user : "%", NULL);
    g_autofree char *group = domain != NULL ? g_strconcat("--workgroup=", domain, NULL) : NULL;
    g_autofree char *secret = g_strconcat("PASSWD=", password, NULL);
    const char *const env[] = { secret, NULL };
    const char *const argv[] = { "smbclient", "--grepable", "--debuglevel=0", list, login,
                                 group,       NULL };
    g_autofree char *out = NULL, *err = NULL;

    if (!check_program("smbclient", "smbclient", error)
        || !storage_reach(server, storage_type_find("cifs")->port, REACH_MS, error)) {
        return NULL;
    }
    int status =
        q_run(argv, &(QRunOptions){ .timeout_ms = SCAN_MS, .env = env }, &out, &err, error);
    if (status > 0) {
        q_set_error(error, Q_ERROR_IO, "cannot list the shares of '%s': %s", server,
                    g_strstrip(*g_strstrip(out) != '\0' ? out : err));
    }
    if (status != 0) {
        return NULL;
    }
    g_auto(GStrv) lines = g_strsplit(out, "\n", -1);
    GPtrArray *found = g_ptr_array_new_with_free_func(g_free);
    for (char **line = lines; *line != NULL; line++) {
        g_auto(GStrv) fields = g_strsplit(*line, "|", 3);

        if (g_strv_length(fields) == 3 && strcmp(fields[0], "Disk") == 0) {
            g_ptr_array_add(found, g_strdup(fields[1]));
            g_ptr_array_add(found, g_strdup(fields[2]));
        }
    }
    return found;
}

/* clang-format off */
const StoragePlugin storage_cifs = {
    .type = "cifs",
    .attach = cifs_attach,
    .activate = storage_folder_activate,
    .status = mount_status,
    .names = cifs_names,
    DIR_VOLUME_METHODS,
};

const StoragePlugin storage_cephfs = {
    .type = "cephfs",
    .attach = cephfs_attach,
    .activate = storage_folder_activate,
    .status = mount_status,
    .names = cephfs_names,
    DIR_VOLUME_METHODS,
};
/* clang-format on */
