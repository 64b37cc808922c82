#include "lab/server.h"
#include <fcntl.h>
#include <netinet/in.h>
#include <sched.h>
#include <string.h>
#include <sys/mount.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>
#include "lab/cgroup.h"
#include "lab/net.h"
#include "sys/clock.h"
#include "sys/file.h"
#include "sys/process.h"

#define SERVER_ADDRESS 0x0a4d00fe /* 10.77.0.254 */
#define BTRFS_IMAGE "btrfs.img"
#define LARGE_IMAGE "large.img"
#define ZFS_FOLDER "zfs"

enum {
    START_ATTEMPTS = 3,
    START_WAIT_MS = 20000, /* for each */
    DEATH_WAIT_MS = 5000,
    MKFS_MS = 60000,
    LOG_MAX_BYTES = 1 << 24,
    LAST_WORDS = 2000,
};

/* Run with its folder as working directory and $IP; the server is what the script becomes. */
typedef struct {
    const char *name;
    const char *programs; /* that must be there, and */
    const char *packages; /* where they come from */
    uint16_t port;        /* 0: no server */
    const char *script;
    const char *add; /* %s: the server's folder */
} LabStorage;

/* clang-format off */
static const LabStorage storages[] = {
    { "local" },
    { "shared" },
    { .name = "btrfs", .programs = "mkfs.btrfs", .packages = "btrfs-progs",
      .add = "pvesm add btrfs btrfs --path /mnt/btrfs --is_mountpoint yes --content images,rootdir" },
    { .name = "large", .programs = "mkfs.xfs", .packages = "xfsprogs",
      .add = "pvesm add dir large --path /mnt/large --is_mountpoint yes --content images,backup" },
    { .name = "zfs", .programs = "zfs-fuse", .packages = "zfs-fuse",
      .add = "pvesm add zfspool zfs --pool tank --mountpoint /mnt/zfs/tank --content images" },
    { .name = "nfs", .programs = "ganesha.nfsd rpcbind", .packages = "nfs-ganesha nfs-ganesha-vfs rpcbind", .port = 2049,
      .script =
        "mkdir -p export /run/rpcbind /run/ganesha; rpcbind -w -h $IP\n"
        /* Without this option, Ganesha 6 needs CAP_SYS_RESOURCE. Ganesha 4 does not know it. */
        "flusher=; ! grep -qi allow_set_io_flusher_fail $(command -v ganesha.nfsd) || flusher='Allow_Set_Io_Flusher_Fail = true;'\n"
        /* Ganesha 6 exports nothing that /etc/mtab lists as tmpfs, where the tests keep their labs. */
        "if [ -n \"$flusher\" ] && [ $(stat -f -c %T .) = tmpfs ]; then cp -a /etc /run/etc; rm -f /run/etc/mtab\n"
        "  sed 's/ tmpfs / memory /' /proc/mounts > /run/etc/mtab; mount --bind /run/etc /etc; fi\n"
        "cat > ganesha.conf <<END\n"
        "NFS_CORE_PARAM { Protocols = 3,4; Bind_addr = $IP; NFS_Port = 2049; MNT_Port = 20048;\n"
        "  Enable_NLM = false; Enable_RQUOTA = false; $flusher }\n"
        "NFSV4 { Grace_Period = 5; Lease_Lifetime = 5; RecoveryBackend = fs; RecoveryRoot = $PWD; }\n"
        "EXPORT { Export_Id = 1; Path = $PWD/export; Pseudo = /vm; Access_Type = RW;\n"
        "  Squash = No_Root_Squash; SecType = sys; Protocols = 3,4; Transports = TCP;\n"
        "  FSAL { Name = VFS; } }\n"
        "END\n"
        "exec ganesha.nfsd -F -f ganesha.conf -L /dev/stderr -p /run/ganesha.pid\n",
      .add = "pvesm add nfs nfs --server 10.77.0.254 --export %s/export --content images,iso" },
    { .name = "iscsi", .programs = "tgtd tgtadm iscsi-ls", .packages = "tgt libiscsi-bin", .port = 3260,
      .script =
        "t=iqn.2024-01.lab.quorate:disks\n"
        "(until tgtadm --lld iscsi --op new --mode target --tid 1 -T $t; do sleep 0.1; done\n"
        " for n in 1 2 3 $(ls | sed -nE 's/^lun([4-9]|..)[.]raw$/\\1/p'); do [ -e lun$n.raw ] || truncate -s 2G lun$n.raw\n"
        "  tgtadm --lld iscsi --op new --mode logicalunit --tid 1 --lun $n -b $PWD/lun$n.raw; done\n"
        " tgtadm --lld iscsi --op bind --mode target --tid 1 -I ALL) 2> /dev/null &\n"
        "exec tgtd -f --iscsi portal=$IP:3260\n",
      .add = "pvesm add iscsi iscsi --portal 10.77.0.254 --target iqn.2024-01.lab.quorate:disks --content images" },
    /* One monitor, one disk in a file, one copy of everything; the manager is there for sizes. */
    { .name = "rbd", .programs = "ceph-mon ceph-osd ceph-mgr rbd", .packages = "ceph-mon ceph-osd ceph-mgr ceph-common", .port = 6789,
      .script =
        "set -e; d=$PWD; export CEPH_CONF=$d/ceph.conf\n"
        "if [ ! -e ready ]; then fsid=$(cat /proc/sys/kernel/random/uuid); cat > ceph.conf <<END\n"
        "[global]\nfsid = $fsid\nmon host = [v2:$IP:3300,v1:$IP:6789]\npublic addr = $IP\ncluster addr = $IP\n"
        "keyring = $d/keyring\nosd pool default size = 1\nosd pool default min size = 1\n"
        "osd pool default pg num = 8\nosd crush chooseleaf type = 0\nmon allow pool size one = true\n"
        "auth allow insecure global id reclaim = false\nmon data = $d/mon.a\nosd data = $d/osd.0\n"
        "mgr data = $d/mgr.x\nrun dir = $d\nadmin socket = $d/\\$name.asok\nlog file = $d/\\$name.log\n"
        "mon data avail crit = 1\nosd memory target = 939524096\nosd objectstore = bluestore\n"
        "bluestore block size = 4294967296\nbluestore cache autotune = false\nbluestore cache size = 33554432\n"
        "osd op num shards = 2\nosd op num threads per shard = 1\nosd class load list = *\nrbd default features = 61\n"
        "END\n"
        "mkdir -p mon.a osd.0 mgr.x; k=keyring\n"
        "ceph-authtool -C $k --gen-key -n mon. --cap mon 'allow *'\n"
        "ceph-authtool $k --gen-key -n client.admin --cap mon 'allow *' --cap osd 'allow *' --cap mgr 'allow *'\n"
        "ceph-authtool $k --gen-key -n osd.0 --cap mon 'allow profile osd' --cap osd 'allow *' --cap mgr 'allow profile osd'\n"
        "ceph-authtool $k --gen-key -n mgr.x --cap mon 'allow profile mgr' --cap osd 'allow *'\n"
        "monmaptool --create --fsid $fsid --addv a [v2:$IP:3300,v1:$IP:6789] monmap\n"
        "ceph-mon --mkfs -i a --monmap monmap --keyring $k; fi\n"
        "ceph-mon -i a\n"
        "if [ ! -e ready ]; then ceph auth import -i $k; id=$(cat /proc/sys/kernel/random/uuid); ceph osd new $id\n"
        "truncate -s 4G osd.0/block; ceph auth get osd.0 -o osd.0/keyring; ceph auth import -i $k\n"
        "ceph-osd -i 0 --mkfs --osd-uuid $id --key $(ceph-authtool $k -p -n osd.0); fi\n"
        "ceph-osd -i 0; ceph-mgr -i x\n"
        "[ -e ready ] || { ceph osd pool create rbd 8 8; ceph osd pool application enable rbd rbd; }; touch ready\n",
      .add = "until [ -e %1$s/ready ]; do sleep 0.2; done; mkdir -p /etc/pve/priv/ceph && cat %1$s/keyring > /etc/pve/priv/ceph/rbd.keyring && "
             "sed 's,^keyring = .*,keyring = /etc/pve/priv/ceph/rbd.keyring,; /^log file/d; /^admin socket/d; /^run dir/d' %1$s/ceph.conf > /etc/pve/priv/ceph/rbd.conf && "
             "pvesm add rbd rbd --monhost 10.77.0.254 --pool rbd --content images" },
};

/* In a host that boots; $1: its folder on the host's disk. The paths of zfs-fuse are fixed, and it
 * has no zvols. */
static const char zfs_boot[] =
    "set -e; mount --bind \"$1\" /var/lib/zfs; mount -t tmpfs tmpfs /mnt/zfs; cd /var/lib/zfs\n"
    "mkdir -p /run/zfs /run/lock/zfs\n"
    "setsid zfs-fuse --no-daemon --no-kstat-mount --max-arc-size 32 < /dev/null >> log 2>&1 &\n"
    "until zpool list > /dev/null 2>&1; do sleep 0.05; done\n"
    "[ ! -e tank.img ] || exec zfs mount -a\n"
    "truncate -s 8G tank.img\n"
    "zpool create -m /mnt/zfs/tank -O recordsize=16k -O quorate:volumes=file tank $PWD/tank.img\n";
/* clang-format on */

static const LabStorage *
find(const char *name, GError **error)
{
    for (size_t i = 0; i < G_N_ELEMENTS(storages); i++) {
        if (strcmp(storages[i].name, name) == 0) {
            return &storages[i];
        }
    }
    g_autoptr(GString) known = g_string_new(NULL);
    for (size_t i = 0; i < G_N_ELEMENTS(storages); i++) {
        g_string_append_printf(known, " %s", storages[i].name);
    }
    q_set_error(error, Q_ERROR_INVALID, "storage '%s': the lab has%s", name, known->str);
    return NULL;
}

static char **
split(const char *names)
{
    g_autofree char *text = g_strdup(names != NULL ? names : "");

    return g_strsplit_set(g_strstrip(text), ", ", -1);
}

bool
lab_storages_check(const char *names, GError **error)
{
    g_auto(GStrv) list = split(names);

    for (int i = 0; list[i] != NULL; i++) {
        const LabStorage *storage = list[i][0] != '\0' ? find(list[i], error) : &storages[0];
        if (storage == NULL) {
            return false;
        }
        g_auto(GStrv) programs =
            g_strsplit(storage->programs != NULL ? storage->programs : "", " ", -1);
        for (int j = 0; programs[j] != NULL; j++) {
            g_autofree char *path = g_find_program_in_path(programs[j]);
            if (path == NULL) {
                return q_set_error(error, Q_ERROR_UNSUPPORTED,
                                   "storage '%s' needs '%s': apt-get install %s", storage->name,
                                   programs[j], storage->packages);
            }
        }
    }
    return true;
}

/* ------------------------------------------------------------------ servers */

static char *
server_cgroup(const Lab *lab, const char *name)
{
    return g_strdup_printf("%s/server-%s", lab->cgroup, name);
}

/* In the child: a machine of its own at the address of the servers, with the files of this one. */
static void G_GNUC_NORETURN
become_server(const Lab *lab, const LabStorage *storage, const char *folder, pid_t network)
{
    g_autofree char *cgroup = server_cgroup(lab, storage->name);
    LabNetScope scope;
    int log = open("/dev/null", O_RDWR | O_CLOEXEC);

    setsid();
    if (!lab_cgroup_join(cgroup, 0, NULL) || !lab_net_scope_enter(&scope, network, NULL)
        || unshare(CLONE_NEWNS) != 0 || mount(NULL, "/", NULL, MS_REC | MS_PRIVATE, NULL) != 0
        || mount("tmpfs", "/run", "tmpfs", MS_NOSUID | MS_NODEV, NULL) != 0 || chdir(folder) != 0) {
        _exit(126);
    }
    dup2(log, STDIN_FILENO);
    log = open("log", O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0600);
    dup2(log, STDOUT_FILENO);
    dup2(log, STDERR_FILENO);
    setenv("IP", "10.77.0.254", 1);
    execlp("sh", "sh", "-c", storage->script, NULL);
    _exit(127);
}

static bool
answers(pid_t network, uint16_t port)
{
    struct sockaddr_in address = { .sin_family = AF_INET,
                                   .sin_port = htons(port),
                                   .sin_addr.s_addr = htonl(SERVER_ADDRESS) };
    LabNetScope scope;

    if (!lab_net_scope_enter(&scope, network, NULL)) {
        return false;
    }
    int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    bool ok = connect(fd, (struct sockaddr *)&address, sizeof address) == 0;
    close(fd);
    lab_net_scope_leave(&scope);
    return ok;
}

/* What the server said last: its log is gone with the lab before anybody can read it. */
static char *
last_words(const char *folder)
{
    g_autofree char *path = g_build_filename(folder, "log", NULL);
    g_autofree char *log = q_file_read(path, LOG_MAX_BYTES, NULL, NULL);
    size_t length = log != NULL ? strlen(g_strchomp(log)) : 0;

    return g_strdup(length > LAST_WORDS ? log + length - LAST_WORDS : log);
}

/* Returns: whether it answers before it has ended and within the time of one attempt. */
static bool
try_server(const Lab *lab, const LabStorage *storage, const char *folder, pid_t network)
{
    int64_t deadline_ms = q_clock_mono_ms() + START_WAIT_MS;
    int status = 0;
    pid_t pid = fork();

    if (pid == 0) {
        become_server(lab, storage, folder, network);
    }
    while (!answers(network, storage->port)) {
        /* A script that ended well has left its servers in the background. */
        bool failed = waitpid(pid, &status, WNOHANG) == pid && status != 0;
        if (failed || q_clock_mono_ms() > deadline_ms) {
            return false;
        }
        g_usleep(50000);
    }
    return true;
}

static bool
start_server(const Lab *lab, const LabStorage *storage, GError **error)
{
    g_autofree char *folder = lab_path(lab, "servers/%s", storage->name);
    g_autofree char *cgroup = server_cgroup(lab, storage->name);
    pid_t network = lab_net_switch_pid(lab, error);

    if (network == 0 || !q_file_make_dir(folder, 0755, error) || !lab_cgroup_make(cgroup, error)) {
        return false;
    }
    if (lab_cgroup_populated(cgroup)) {
        return q_set_error(error, Q_ERROR_BUSY, "server '%s' runs already", storage->name);
    }
    /* Other people's servers: now and then one does not come up, and the next attempt does. */
    for (int attempt = 0; attempt < START_ATTEMPTS; attempt++) {
        if (try_server(lab, storage, folder, network)) {
            return true;
        }
        lab_cgroup_kill(cgroup);
        lab_cgroup_wait_empty(cgroup, DEATH_WAIT_MS);
    }
    g_autofree char *words = last_words(folder);
    return q_set_error(error, Q_ERROR_TIMEOUT, "server '%s' does not start; its log ends with:\n%s",
                       storage->name, words != NULL ? words : "(nothing)");
}

bool
lab_server_do(const Lab *lab, const char *action, const char *name, GError **error)
{
    const LabStorage *storage = find(name, error);
    g_autofree char *cgroup = server_cgroup(lab, name);

    if (storage == NULL) {
        return false;
    }
    if (storage->port == 0) {
        return q_set_error(error, Q_ERROR_INVALID, "storage '%s' has no server", name);
    }
    if (strcmp(action, "start") == 0) {
        return start_server(lab, storage, error);
    }
    if (strcmp(action, "kill") == 0) {
        lab_cgroup_kill(cgroup);
        return lab_cgroup_wait_empty(cgroup, DEATH_WAIT_MS)
               || q_set_error(error, Q_ERROR_BUSY, "server '%s' does not die", name);
    }
    if (strcmp(action, "stop") == 0 || strcmp(action, "cont") == 0) {
        return lab_cgroup_freeze(cgroup, action[0] == 's', error);
    }
    return q_set_error(error, Q_ERROR_INVALID, "server start|kill|stop|cont NAME");
}

/* ------------------------------------------------------------------ disks of the hosts */

static bool
make_btrfs(const Lab *lab, int node, GError **error)
{
    g_autofree char *image = lab_node_path(lab, node, "disk/" BTRFS_IMAGE);
    const char *const make[] = { "truncate", "-s", "8G", image, NULL };
    const char *const format[] = { "mkfs.btrfs", "-q", "-m", "single", image, NULL };
    QRunOptions options = { .timeout_ms = MKFS_MS };

    return q_run_ok(make, &options, NULL, error) && q_run_ok(format, &options, NULL, error);
}

/* For sparse disks of several TiB. The size is just below ext4's limit for a file. */
static bool
make_large(const Lab *lab, int node, GError **error)
{
    g_autofree char *image = lab_node_path(lab, node, "disk/" LARGE_IMAGE);
    const char *const make[] = { "truncate", "-s", "16383G", image, NULL };
    const char *const format[] = { "mkfs.xfs", "-q", "-K", "-l", "size=64m", image, NULL };
    QRunOptions options = { .timeout_ms = MKFS_MS };

    return q_run_ok(make, &options, NULL, error) && q_run_ok(format, &options, NULL, error);
}

static bool
make_on_disk(const Lab *lab, int node, const char *name, GError **error)
{
    g_autofree char *zfs = lab_node_path(lab, node, "disk/" ZFS_FOLDER);

    if (strcmp(name, "large") == 0) {
        return make_large(lab, node, error);
    }
    return strcmp(name, "btrfs") == 0
               ? make_btrfs(lab, node, error)
               : strcmp(name, "zfs") != 0 || q_file_make_dir(zfs, 0700, error);
}

bool
lab_storages_make(const Lab *lab, const char *names, GError **error)
{
    g_auto(GStrv) list = split(names);

    for (int i = 0; list[i] != NULL; i++) {
        const LabStorage *storage = list[i][0] != '\0' ? find(list[i], error) : &storages[0];

        for (int node = 1; node <= lab->nodes; node++) {
            if (!make_on_disk(lab, node, list[i], error)) {
                return false;
            }
        }
        if (storage == NULL || (storage->port != 0 && !start_server(lab, storage, error))) {
            return false;
        }
    }
    return true;
}

bool
lab_storage_mount(const char *disk, GError **error)
{
    g_autofree char *image = g_build_filename(disk, BTRFS_IMAGE, NULL);
    const char *const argv[] = { "mount", "-o", "loop", image, "/mnt/btrfs", NULL };
    g_autofree char *large = g_build_filename(disk, LARGE_IMAGE, NULL);
    const char *const mount_large[] = { "mount", "-o", "loop", large, "/mnt/large", NULL };
    g_autofree char *zfs = g_build_filename(disk, ZFS_FOLDER, NULL);
    const char *const boot[] = { "sh", "-c", zfs_boot, "sh", zfs, NULL };
    QRunOptions options = { .timeout_ms = MKFS_MS };

    return (access(image, F_OK) != 0 || q_run_ok(argv, &options, NULL, error))
           && (access(large, F_OK) != 0 || q_run_ok(mount_large, &options, NULL, error))
           && (access(zfs, F_OK) != 0 || q_run_ok(boot, &options, NULL, error));
}

char *
lab_storage_add_command(const Lab *lab, const char *name)
{
    const LabStorage *storage = find(name, NULL);
    g_autofree char *folder = lab_path(lab, "servers/%s", name);

    return storage != NULL && storage->add != NULL ? g_strdup_printf(storage->add, folder) : NULL;
}
