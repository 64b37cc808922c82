#include <signal.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <sys/un.h>
#include <sys/wait.h>
#include "guest/effects.h"
#include "guest/operation/operation.h"
#include "replication/source/live.h"
#include "replication/wire/stream.h"
#include "sys/paths.h"
#include "place.h"
#include "qemu.h"

/* With a real QEMU, whose machine never runs. */

#define IMAGE "/var/lib/files/vm-100-disk-0.raw"
#define DISK(ID, PATH)                                                                             \
    "driver=throttle,node-name=drive-" ID ",throttle-group=throttle-drive-" ID ","                 \
    "file.driver=raw,file.node-name=format-" ID ","                                                \
    "file.file.driver=file,file.file.node-name=file-" ID ",file.file.filename=" PATH

enum { FDS_MAX = 256, ROUNDS = 3, DISK_BYTES = 1 << 20 };

static pid_t
run_qemu(void)
{
    g_assert_cmpint(place_sh("mkdir -p " Q_GUEST_RUN_DIR " && truncate -s 1M " IMAGE " " IMAGE "2"),
                    ==, 0);
    pid_t pid = fork();

    if (pid == 0) {
        prctl(PR_SET_PDEATHSIG, SIGKILL);
        execlp("qemu-system-x86_64", "qemu-system-x86_64", "-accel", "tcg", "-m", "16", "-S",
               "-nodefaults", "-display", "none", "-object",
               "throttle-group,id=throttle-drive-virtio0", "-blockdev", DISK("virtio0", IMAGE),
               "-device", "virtio-blk-pci,id=virtio0,drive=drive-virtio0", "-object",
               "throttle-group,id=throttle-drive-scsi0", "-object",
               "iothread,id=iothread-virtioscsi0", "-blockdev", DISK("scsi0", IMAGE "2"), "-device",
               "virtio-scsi-pci,iothread=iothread-virtioscsi0", "-device",
               "scsi-hd,id=scsi0,drive=drive-scsi0", "-qmp",
               "unix:" Q_GUEST_RUN_DIR "/100.qmp-own,server=on,wait=off", NULL);
        _exit(1);
    }
    return pid;
}

/* Keeps QEMU's own open file alive, with its locks, as a request does that is not over yet. */
static int
share_image(pid_t qemu)
{
    int process = (int)syscall(SYS_pidfd_open, qemu, 0), shared = -1;

    for (int fd = 0; shared < 0 && fd < FDS_MAX; fd++) {
        g_autofree char *link = g_strdup_printf("/proc/%d/fd/%d", qemu, fd);
        g_autofree char *path = g_file_read_link(link, NULL);

        shared = g_strcmp0(path, IMAGE) == 0 ? (int)syscall(SYS_pidfd_getfd, process, fd, 0) : -1;
    }
    close(process);
    return shared;
}

static void
assert_nothing_left(Qmp *qmp)
{
    g_autoptr(JsonNode) nodes =
        qmp_command(qmp, "query-named-block-nodes", NULL, QMP_COMMAND_MS, NULL);

    g_assert_nonnull(nodes);
    g_assert_cmpuint(json_array_get_length(json_node_get_array(nodes)), ==, 2 * 3);
}

static void
serve(Qmp *qmp, GPtrArray *disks, bool held)
{
    g_autoptr(GError) error = NULL;
    bool served =
        (!held
         || (live_prepare(qmp, disks->pdata[0], &error) && live_hold(qmp, disks->pdata[0], &error)))
        && live_serve(qmp, disks, held, "/run/100.sock", (const char *[]){ NULL }, &error);

    g_assert_no_error(error);
    g_assert_true(served && live_release(qmp, disks, held, NULL));
    assert_nothing_left(qmp);
}

/* A QEMU that opens its image anew meets its own locks while the disk is busy. */
static void
check_busy_disk(void)
{
    g_autoptr(GuestConfig) config = guest_config_parse("virtio0: files:100/vm-100-disk-0.raw\n");
    g_autoptr(Qmp) qmp = connect_to_qemu();
    g_autoptr(GPtrArray) disks = live_disks(qmp, guest_config_main(config), NULL);

    g_assert_cmpuint(disks->len, ==, 1);
    for (int run = 0; run < 3; run++) {
        g_assert_true(live_release(qmp, disks, true, NULL)); /* each begins by tidying up */
        serve(qmp, disks, run == 1);
    }
}

static void
test_busy_disk(void)
{
    g_autofree char *program = g_find_program_in_path("qemu-system-x86_64");

    if (program == NULL) {
        g_test_skip("needs QEMU");
        return;
    }
    pid_t qemu = run_qemu();
    qmp_free(connect_to_qemu());
    int shared = share_image(qemu);
    if (shared >= 0) {
        check_busy_disk();
        close(shared);
    } else {
        g_test_skip("needs pidfd_getfd()");
    }
    kill(qemu, SIGKILL);
    waitpid(qemu, NULL, 0);
}

static void
assert_holds(ReplicationImage *image, uint8_t byte)
{
    g_autofree uint8_t *bytes = g_malloc(DISK_BYTES);
    uint8_t flags[DISK_BYTES / REPLICATION_BLOCK_BYTES];

    g_assert_true(replication_image_map(image, 0, sizeof flags, flags, NULL));
    g_assert_true(replication_image_read(image, bytes, DISK_BYTES, 0, NULL));
    for (size_t i = 0; i < sizeof flags; i++) {
        g_assert_cmpint(flags[i], ==, REPLICATION_HAS_DATA | REPLICATION_CHANGED);
        g_assert_cmpint(bytes[i * REPLICATION_BLOCK_BYTES], ==, byte);
    }
}

/* Some blocks change after the instant, and not those behind them. */
static void
copy_instant(GPtrArray *disks, const char *device, uint8_t byte)
{
    g_autoptr(Qmp) qmp = connect_to_qemu();
    g_autoptr(GError) error = NULL;
    bool served =
        qmp_human(qmp, &error, "qemu-io -d %s \"write -q -P %d 0 1M\"", device, byte)
        && live_prepare(qmp, disks->pdata[0], &error) && live_hold(qmp, disks->pdata[0], &error)
        && live_serve(qmp, disks, true, "/run/100.sock", (const char *[]){ NULL }, &error)
        && qmp_human(qmp, &error, "qemu-io -d %s \"write -q -P 255 0 64k\"", device)
        && (((LiveDisk *)disks->pdata[0])->thread != NULL /* where this command aborts QEMU */
            || qmp_human(qmp, &error, "qemu-io -d %s \"write -q -z -u 256k 128k\"", device));

    g_clear_pointer(&qmp, qmp_free);
    ReplicationImage *image =
        served ? live_open(100, disks->pdata[0], true, "/run/100.sock", NULL, &error) : NULL;
    g_assert_no_error(error);
    assert_holds(image, byte);
    replication_image_close(image);
    qmp = connect_to_qemu();
    g_assert_true(live_release(qmp, disks, true, NULL));
    assert_nothing_left(qmp);
}

/* A run is killed when QEMU has its end of the socket, before it has said a word. */
static void
die_connected(GPtrArray *disks)
{
    g_autoptr(Qmp) qmp = connect_to_qemu();
    struct sockaddr_un address = { .sun_family = AF_UNIX, .sun_path = "/run/100.sock" };
    int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
    char greeting;

    g_assert_true(live_serve(qmp, disks, false, address.sun_path, (const char *[]){ NULL }, NULL));
    g_assert_cmpint(connect(fd, (struct sockaddr *)&address, sizeof address), ==, 0);
    g_assert_cmpint(read(fd, &greeting, 1), ==, 1);
    g_assert_true(qmp_give_fd(qmp, "replica-scsi0", fd, NULL));
    close(fd);
    live_release(qmp, disks, true, NULL);
    assert_nothing_left(qmp);
}

static void
check_instants(const char *text, const char *device)
{
    g_autofree char *program = g_find_program_in_path("qemu-system-x86_64");
    g_autoptr(GuestConfig) config = guest_config_parse(text);

    if (program == NULL) {
        g_test_skip("needs QEMU");
        return;
    }
    pid_t qemu = run_qemu();
    Qmp *qmp = connect_to_qemu();
    g_autoptr(GPtrArray) disks = live_disks(qmp, guest_config_main(config), NULL);
    qmp_free(qmp);
    for (int round = 1; round <= ROUNDS; round++) {
        copy_instant(disks, device, round);
    }
    if (((LiveDisk *)disks->pdata[0])->thread != NULL) {
        die_connected(disks);
    }
    kill(qemu, SIGKILL);
    waitpid(qemu, NULL, 0);
}

static void
test_instant(void)
{
    check_instants("virtio0: files:100/vm-100-disk-0.raw\n", "virtio0/virtio-backend");
}

/* QEMU 7.2 aborts if that is done as for any other disk. */
static void
test_thread(void)
{
    check_instants("scsi0: files:100/vm-100-disk-1.raw\n", "scsi0");
}

static void
fill_disk(const char *device, int byte)
{
    g_autoptr(Qmp) qmp = connect_to_qemu();

    g_assert_true(qmp_human(qmp, NULL, "qemu-io -d %s \"write -q -P %d 0 1M\"", device, byte));
}

static ReplicationImage *
hold_and_open(GPtrArray *disks)
{
    g_autoptr(Qmp) qmp = connect_to_qemu();
    g_autoptr(GError) error = NULL;
    bool served = live_release(qmp, disks, true, &error) /* each begins by tidying up */
                  && live_prepare(qmp, disks->pdata[0], &error)
                  && live_hold(qmp, disks->pdata[0], &error)
                  && live_serve(qmp, disks, true, "/run/100.sock", NULL, &error);

    g_clear_pointer(&qmp, qmp_free);
    ReplicationImage *image =
        served ? live_open(100, disks->pdata[0], true, "/run/100.sock", NULL, &error) : NULL;
    g_assert_no_error(error);
    return image;
}

static void
close_and_release(ReplicationImage *image, GPtrArray *disks)
{
    g_autoptr(Qmp) qmp = connect_to_qemu();
    g_autoptr(GError) error = NULL;

    replication_image_close(image);
    live_release(qmp, disks, true, &error);
    g_assert_no_error(error);
}

/* A backup and a replication run hold one disk. They end and begin again in every order, and each
 * keeps its own instant. */
static void
check_shared(const char *text, const char *device)
{
    static const int restarts[] = { 1, 1, 0, 0, 1, 0, 1 };
    g_autoptr(GuestConfig) config = guest_config_parse(text);
    Qmp *qmp = connect_to_qemu();
    GPtrArray *disks[] = { live_backup_disks(qmp, guest_config_main(config), NULL),
                           live_disks(qmp, guest_config_main(config), NULL) };
    ReplicationImage *images[2] = { NULL };
    int held[2] = { 1, 0 }, byte = 1;

    qmp_free(qmp);
    fill_disk(device, byte);
    images[0] = hold_and_open(disks[0]);
    for (size_t i = 0; i < G_N_ELEMENTS(restarts); i++) {
        int owner = restarts[i];

        if (images[owner] != NULL) {
            close_and_release(images[owner], disks[owner]);
        }
        fill_disk(device, held[owner] = ++byte);
        images[owner] = hold_and_open(disks[owner]);
        fill_disk(device, ++byte);
        assert_holds(images[0], (uint8_t)held[0]);
        assert_holds(images[1], (uint8_t)held[1]);
    }
    for (int owner = 0; owner < 2; owner++) {
        close_and_release(images[owner], disks[owner]);
        g_ptr_array_unref(disks[owner]);
    }
    qmp = connect_to_qemu();
    assert_nothing_left(qmp);
    g_assert_false(qmp_do(qmp, "nbd-server-stop", NULL, QMP_COMMAND_MS, NULL));
    qmp_free(qmp);
}

static void
test_shared(void)
{
    g_autofree char *program = g_find_program_in_path("qemu-system-x86_64");

    if (program == NULL) {
        g_test_skip("needs QEMU");
        return;
    }
    pid_t qemu = run_qemu();
    check_shared("virtio0: files:100/vm-100-disk-0.raw\n", "virtio0/virtio-backend");
    check_shared("scsi0: files:100/vm-100-disk-1.raw\n", "scsi0");
    kill(qemu, SIGKILL);
    waitpid(qemu, NULL, 0);
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    if (!place_make()) {
        g_print("1..0 # SKIP a mount namespace needs root\n");
        return 77;
    }
    GuestCall call = { .vmid = 100, .undo = &guest_effects };
    g_autoptr(Operation) operation = operation_begin_recovery(&call);
    g_test_add_func("/live/busy-disk", test_busy_disk);
    g_test_add_func("/live/instant", test_instant);
    g_test_add_func("/live/thread", test_thread);
    g_test_add_func("/live/shared", test_shared);
    return g_test_run();
}
