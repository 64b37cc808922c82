#include "ha/suspend/write_paths.h"
#include <fcntl.h>
#include <netdb.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <unistd.h>
#include "base/network_fs.h"
#include "guest/core/config.h"
#include "guest/qemu/gate_notes.h"
#include "guest/qemu/volume_file.h"
#include "storage/core/storage_cfg.h"
#include "storage/core/storage_fault.h"
#include "storage/core/type.h"
#include "sys/file.h"
#include "sys/kernel_files.h"
#include "sys/paths.h"

enum { TEXT_MAX_BYTES = 16 * 1024 * 1024 };

/* In the order of what is worse. */
typedef enum { REACH_LOCAL, REACH_KERNEL_CLIENT, REACH_UNBLOCKABLE } Reach;

/* ------------------------------------------------------------------ storage.cfg */

/* The faulty line may be the one that says so. */
static bool
may_be_shared(const QSection *section)
{
    g_autofree char *fault = storage_fault_find(section);

    return fault != NULL || storage_section_is_shared(section);
}

static char *
shared_path(const QSection *section)
{
    const char *path = q_section_get(section, "path", NULL);

    if (storage_type_of(section)->client == STORAGE_CLIENT_MOUNT) {
        return path != NULL ? g_strdup(path)
                            : g_strdup_printf("/mnt/pve/%s", q_section_id(section));
    }
    return may_be_shared(section) ? g_strdup(path) : NULL;
}

/* Several storages can name one volume group. */
static bool
is_shared_group(const GPtrArray *sections, const char *group)
{
    for (guint i = 0; i < sections->len; i++) {
        const QSection *section = sections->pdata[i];

        if (strcmp(q_section_get(section, "vgname", ""), group) == 0 && may_be_shared(section)) {
            return true;
        }
    }
    return false;
}

StorageMap *
storage_map_new(const char *storage_cfg)
{
    g_autoptr(QSectionConfig) config = q_section_config_parse(storage_cfg);
    GPtrArray *sections = q_section_config_sections(config);
    g_autoptr(GStrvBuilder) paths = g_strv_builder_new();
    g_autoptr(GStrvBuilder) groups = g_strv_builder_new();
    g_autoptr(GStrvBuilder) ids = g_strv_builder_new();
    StorageMap *map = g_atomic_rc_box_new0(StorageMap);

    for (guint i = 0; i < sections->len; i++) {
        const QSection *section = sections->pdata[i];
        const StorageType *type = storage_type_of(section);
        const char *group = q_section_get(section, "vgname", NULL);
        g_autofree char *path = shared_path(section);

        if (path != NULL) {
            g_strv_builder_add(paths, path);
        }
        if (group != NULL && !is_shared_group(sections, group)) {
            g_strv_builder_add(groups, group);
        }
        if (type->client == STORAGE_CLIENT_QEMU || type->qemu_fallback) {
            g_strv_builder_add(ids, q_section_id(section));
        }
    }
    *map = (StorageMap){ g_strv_builder_end(paths), g_strv_builder_end(groups),
                         g_strv_builder_end(ids) };
    return map;
}

static void
map_clear(gpointer data)
{
    StorageMap *map = data;

    g_strfreev(map->shared_paths);
    g_strfreev(map->local_groups);
    g_strfreev(map->qemu_storages);
}

void
storage_map_unref(StorageMap *map)
{
    g_atomic_rc_box_release_full(map, map_clear);
}

bool
storage_map_names_client(const StorageMap *map, const char *text)
{
    for (char **id = map->qemu_storages; *id != NULL; id++) {
        g_autofree char *prefix = g_strconcat(*id, ":", NULL);

        if (strstr(text, prefix) != NULL) {
            return true;
        }
    }
    if (strcasestr(text, "args") == NULL) {
        return false; /* saves parsing most files */
    }
    g_autoptr(GuestConfig) config = guest_config_parse(text);
    return guest_get(guest_config_main(config), "args") != NULL
           || guest_get(guest_config_pending(config), "args") != NULL;
}

/* ------------------------------------------------------------------ addresses, devices, mounts */

static char *
read_text(const char *directory, const char *name)
{
    g_autofree char *path = g_build_filename(directory, name, NULL);
    char *text = q_file_read(path, TEXT_MAX_BYTES, NULL, NULL);

    return text != NULL ? g_strchomp(text) : NULL;
}

/* Only an address of this host can be bound to. Names are not resolved. */
static bool
is_own_address(const char *address)
{
    struct addrinfo hints = { .ai_flags = AI_NUMERICHOST, .ai_socktype = SOCK_DGRAM };
    struct addrinfo *found = NULL;

    if (getaddrinfo(address, NULL, &hints, &found) != 0) {
        return strcmp(address, "localhost") == 0 || strcmp(address, g_get_host_name()) == 0;
    }
    int fd = socket(found->ai_family, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    bool is_own = fd < 0 || bind(fd, found->ai_addr, found->ai_addrlen) == 0;
    if (fd >= 0) {
        close(fd);
    }
    freeaddrinfo(found);
    return is_own;
}

/* @device: "/sys/devices/platform/host3/session1/target3:0:0/…" */
static Reach
reach_of_disk(const char *device)
{
    const char *host = strstr(device, "/host");
    const char *session = strstr(device, "/session");

    if (g_str_has_prefix(strrchr(device, '/'), "/rbd")) {
        return REACH_KERNEL_CLIENT;
    }
    if (host == NULL || session == NULL) {
        return REACH_UNBLOCKABLE;
    }
    g_autofree char *adapter =
        g_strdup_printf("/sys/class/scsi_host/host%ld", strtol(host + strlen("/host"), NULL, 10));
    g_autofree char *connection = g_strdup_printf("/sys/class/iscsi_connection/connection%ld:0",
                                                  strtol(session + strlen("/session"), NULL, 10));
    g_autofree char *driver = read_text(adapter, "proc_name");
    g_autofree char *portal = read_text(connection, "persistent_address");
    return g_strcmp0(driver, "iscsi_tcp") == 0 && portal != NULL && !is_own_address(portal)
               ? REACH_KERNEL_CLIENT
               : REACH_UNBLOCKABLE;
}

/* Appends the sysfs paths of the disks at the bottom of the stack of @link. */
static void
add_disks(GPtrArray *disks, const char *link)
{
    g_autoptr(GPtrArray) open = g_ptr_array_new_with_free_func(g_free);

    g_ptr_array_add(open, g_strdup(link));
    for (guint i = 0; i < open->len; i++) {
        g_autofree char *slaves = g_build_filename(open->pdata[i], "slaves", NULL);
        g_autoptr(GDir) dir = g_dir_open(slaves, 0, NULL);
        guint before = open->len;

        for (const char *name; dir != NULL && (name = g_dir_read_name(dir)) != NULL;) {
            g_ptr_array_add(open, g_build_filename("/sys/class/block", name, NULL));
        }
        if (open->len == before) {
            char *path = realpath(open->pdata[i], NULL);
            g_ptr_array_add(disks, path != NULL ? path : g_strdup("/unknown"));
        }
    }
}

/* LVM names a device "GROUP-VOLUME", with each hyphen in the names doubled. */
static bool
is_local_volume(const StorageMap *map, const char *link)
{
    g_autofree char *name = read_text(link, "dm/name");
    g_autofree char *target = g_file_read_link(link, NULL);

    for (char **group = map->local_groups; name != NULL && *group != NULL; group++) {
        g_autoptr(GString) prefix = g_string_new(*group);

        g_string_replace(prefix, "-", "--", 0);
        g_string_append_c(prefix, '-');
        if (g_str_has_prefix(name, prefix->str) && name[prefix->len] != '-') {
            return true;
        }
    }
    return target != NULL && strstr(target, "/virtual/block/zd") != NULL;
}

static char *
device_link(dev_t device)
{
    return g_strdup_printf("/sys/dev/block/%u:%u", major(device), minor(device));
}

static Reach
reach_of_device(const StorageMap *map, dev_t device)
{
    g_autofree char *link = device_link(device);
    g_autoptr(GPtrArray) disks = g_ptr_array_new_with_free_func(g_free);
    Reach reach = REACH_KERNEL_CLIENT;

    if (is_local_volume(map, link)) {
        return REACH_LOCAL;
    }
    add_disks(disks, link);
    for (guint i = 0; i < disks->len; i++) {
        Reach of_disk = reach_of_disk(disks->pdata[i]);

        reach = MAX(reach, of_disk);
    }
    return reach;
}

/* @line: of mountinfo (proc(5)) */
static Reach
reach_of_mount(const char *line)
{
    static const char *const local[] = { "ext2",      "ext3",     "ext4",     "xfs",   "btrfs",
                                         "zfs",       "f2fs",     "tmpfs",    "ramfs", "overlay",
                                         "hugetlbfs", "devtmpfs", "devpts",   "proc",  "sysfs",
                                         "cgroup2",   "rootfs",   "fuse.zfs", NULL };
    const char *tail = strstr(line, " - ");
    g_auto(GStrv) fields = g_strsplit(tail != NULL ? tail + 3 : "?", " ", 2);
    const char *address = strstr(line, ",addr=");

    if (g_strv_contains(local, fields[0])) {
        return REACH_LOCAL;
    }
    QNetworkFs fs = q_network_fs_of(fields[0]);
    if (fs == Q_NETWORK_FS_CEPH) {
        return REACH_KERNEL_CLIENT;
    }
    if ((fs != Q_NETWORK_FS_NFS && fs != Q_NETWORK_FS_SMB) || address == NULL
        || strstr(line, "rdma") != NULL || strstr(line, ",proto=udp") != NULL) {
        return REACH_UNBLOCKABLE;
    }
    address += strlen(",addr=");
    g_autofree char *server = g_strndup(address, strcspn(address, ","));
    return is_own_address(server) ? REACH_UNBLOCKABLE : REACH_KERNEL_CLIENT;
}

/* ------------------------------------------------------------------ one process */

typedef struct {
    const StorageMap *map;
    WritePaths *paths;
    pid_t pid;
    char *proc;         /* "/proc/PID" */
    char **mounts;      /* its mountinfo */
    char **host_mounts; /* for files that it opened before it got a mount namespace of its own */
} Scan;

static void
note_reach(WritePaths *paths, Reach reach, const char *what)
{
    paths->kernel_client |= reach == REACH_KERNEL_CLIENT;
    if (reach == REACH_UNBLOCKABLE && paths->unblockable == NULL) {
        paths->unblockable = g_strdup_printf("writes to '%s' cannot be blocked", what);
    }
}

static void
note_obstacle(WritePaths *paths, const char *why)
{
    if (paths->obstacle == NULL) {
        paths->obstacle = g_strdup(why);
    }
}

static bool
is_below(const char *file, char **directories)
{
    for (char **directory = directories; *directory != NULL; directory++) {
        if (g_str_has_prefix(file, *directory) && file[strlen(*directory)] == '/') {
            return true;
        }
    }
    return false;
}

static char **
read_mounts(const char *proc)
{
    g_autofree char *mountinfo = read_text(proc, "mountinfo");

    return g_strsplit(mountinfo != NULL ? mountinfo : "", "\n", -1);
}

/* A mount's ID is unique across namespaces. */
static const char *
find_mount(char **mounts, long mount_id)
{
    for (char **line = mounts; *line != NULL; line++) {
        if (strtol(*line, NULL, 10) == mount_id) {
            return *line;
        }
    }
    return NULL;
}

static Reach
reach_of_file(const Scan *scan, const char *file, long mount_id)
{
    const char *line = find_mount(scan->mounts, mount_id);

    if (line == NULL && (line = find_mount(scan->host_mounts, mount_id)) == NULL) {
        return g_str_has_prefix(file, "/memfd:") ? REACH_LOCAL
                                                 : REACH_UNBLOCKABLE; /* lazily unmounted */
    }
    Reach reach = reach_of_mount(line);
    return reach == REACH_LOCAL && is_below(file, scan->map->shared_paths) ? REACH_UNBLOCKABLE
                                                                           : reach;
}

static Reach
reach_of_node(const Scan *scan, const char *file, const char *link)
{
    struct stat status;

    if (g_str_has_prefix(file, "/dev/vfio/")) {
        note_obstacle(scan->paths, "it has a host PCI device");
    }
    if (stat(link, &status) < 0 || g_str_has_prefix(file, "/dev/sg")) {
        return REACH_UNBLOCKABLE;
    }
    return S_ISBLK(status.st_mode) ? reach_of_device(scan->map, status.st_rdev) : REACH_LOCAL;
}

/* A FUSE export of guest/device/tpm.c or guest/qemu/volume_file.c. Its writes reach a disk only
 * through a daemon in the same gate, whose files count instead. It cannot be flushed while that
 * daemon is frozen or dead. */
static bool
is_export(const char *file, const char *fdinfo)
{
    /* /proc shows Q_GUEST_RUN_DIR without the link /var/run, and an export as "/" once its daemon
     * and the mount are gone. So it does any detached mount of one file, but only FUSE gives such a
     * file the inode number 1. */
    return (strstr(file, "/run/qemu-server/") != NULL && g_str_has_suffix(file, ".tpmstate"))
           || strcmp(file, VOLUME_FILE_EXPORT) == 0
           || (strcmp(file, "/") == 0 && q_fdinfo_number(fdinfo, "\nino:", 10) == 1);
}

static void
scan_file(const Scan *scan, const char *fd)
{
    g_autofree char *link = g_build_filename(scan->proc, "fd", fd, NULL);
    g_autofree char *file = g_file_read_link(link, NULL);

    if (file == NULL || file[0] != '/' || g_str_has_prefix(file, Q_PVE_DIR "/")) {
        return;
    }
    g_autofree char *name = g_build_filename("fdinfo", fd, NULL);
    g_autofree char *info = read_text(scan->proc, name);
    long flags = info != NULL ? q_fdinfo_number(info, "\nflags:", 8) : O_RDONLY;
    if ((flags & O_ACCMODE) == O_RDONLY || is_export(file, info)) {
        return;
    }
    Reach reach = g_str_has_prefix(file, "/dev/")
                      ? reach_of_node(scan, file, link)
                      : reach_of_file(scan, file, q_fdinfo_number(info, "\nmnt_id:", 10));
    note_reach(scan->paths, reach, file);
    if (reach != REACH_LOCAL && (flags & O_DIRECT) == 0) {
        OpenFile cached = { scan->pid, (int)strtol(fd, NULL, 10) };

        g_array_append_val(scan->paths->cached, cached);
        if (scan->paths->cached_path == NULL) {
            scan->paths->cached_path = g_steal_pointer(&file);
        }
    }
}

/* virtiofsd has a mount namespace that holds the exported directory and nothing else. */
static void
scan_directory(const Scan *scan)
{
    for (char **line = scan->mounts; *line != NULL; line++) {
        Reach reach = reach_of_mount(*line);

        scan->paths->directory |= reach != REACH_LOCAL;
        note_reach(scan->paths, reach, "virtiofs");
    }
}

static void
scan_process(const StorageMap *map, char **host_mounts, WritePaths *paths, pid_t pid)
{
    g_autofree char *proc = g_strdup_printf("/proc/%d", (int)pid);
    g_autofree char *fds = g_build_filename(proc, "fd", NULL);
    g_autofree char *name = read_text(proc, "comm");
    g_auto(GStrv) mounts = read_mounts(proc);
    g_autoptr(GDir) dir = g_dir_open(fds, 0, NULL);
    Scan scan = { map, paths, pid, proc, mounts, host_mounts };

    if (dir == NULL && access(proc, F_OK) == 0) {
        note_obstacle(paths, "its open files cannot be read");
        note_reach(paths, REACH_UNBLOCKABLE, fds);
    }
    for (const char *fd; dir != NULL && (fd = g_dir_read_name(dir)) != NULL;) {
        scan_file(&scan, fd);
    }
    if (g_strcmp0(name, "virtiofsd") == 0) {
        scan_directory(&scan);
    }
}

/* ------------------------------------------------------------------ one VM, and the host */

WritePaths *
write_paths_find(const StorageMap *map, const GArray *pids, bool qemu_client)
{
    WritePaths *paths = g_new0(WritePaths, 1);
    g_auto(GStrv) host_mounts = read_mounts("/proc/self");

    paths->cached = g_array_new(FALSE, FALSE, sizeof(OpenFile));
    paths->qemu_client = qemu_client;
    for (guint i = 0; i < pids->len; i++) {
        scan_process(map, host_mounts, paths, g_array_index(pids, pid_t, i));
    }
    return paths;
}

void
write_paths_add_sockets(WritePaths *paths, uint32_t vmid, const GArray *pids,
                        const GateSockets *all)
{
    g_autoptr(GArray) cgroups = g_array_new(FALSE, FALSE, sizeof(uint64_t));
    g_autoptr(GateSockets) held = gate_sockets_new();
    g_autoptr(GateSockets) created = gate_sockets_new();
    g_autoptr(GateSockets) orphans = gate_sockets_new();

    if (all != NULL) {
        gate_sockets_add_held(held, all, pids);
    }
    if (all == NULL || !gate_notes_learn_cgroups(vmid, held, NULL)
        || !gate_notes_cgroups(vmid, cgroups, NULL)) {
        note_obstacle(paths, "its network connections cannot be listed");
        return;
    }
    gate_sockets_add_created(created, all, cgroups);
    gate_sockets_add_orphans(orphans, all, cgroups);
    paths->qemu_client |= gate_sockets_any_data(orphans); /* the disk may be detached by now */
    if (paths->qemu_client && gate_sockets_any_local(created)) {
        note_reach(paths, REACH_UNBLOCKABLE, "a server on this node");
    }
    paths->qemu_client |= gate_sockets_any_remote(created); /* or not be configured yet */
    paths->unsent = paths->qemu_client && gate_sockets_any_data(created);
}

void
write_paths_describe(const WritePaths *paths, const char *host_obstacle, HaFrozen *frozen)
{
    frozen->shared = paths->kernel_client || paths->qemu_client || paths->unblockable != NULL;
    frozen->directory = paths->directory;
    frozen->unsent = paths->unsent;
    frozen->vm->block = paths->kernel_client ? HA_BLOCK_KERNEL : HA_BLOCK_QEMU;
    frozen->unblockable = g_strdup(
        paths->unblockable == NULL && paths->kernel_client ? host_obstacle : paths->unblockable);
}

void
write_paths_free(WritePaths *paths)
{
    if (paths != NULL) {
        g_array_unref(paths->cached);
        g_free(paths->cached_path);
        g_free(paths->unblockable);
        g_free(paths->obstacle);
        g_free(paths);
    }
}

bool
write_paths_has_network_root(void)
{
    g_auto(GStrv) lines = read_mounts("/proc/self");
    g_autoptr(GPtrArray) disks = g_ptr_array_new_with_free_func(g_free);
    struct stat root;

    for (char **line = lines; *line != NULL; line++) {
        if (strstr(*line, " / / ") != NULL && reach_of_mount(*line) == REACH_KERNEL_CLIENT) {
            return true;
        }
    }
    if (stat("/", &root) == 0) {
        g_autofree char *link = device_link(root.st_dev);
        add_disks(disks, link);
    }
    for (guint i = 0; i < disks->len; i++) {
        if (reach_of_disk(disks->pdata[i]) == REACH_KERNEL_CLIENT) {
            return true;
        }
    }
    return false;
}
