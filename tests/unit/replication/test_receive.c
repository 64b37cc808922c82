#include <gio/gunixinputstream.h>
#include <gio/gunixoutputstream.h>
#include <signal.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include "cluster/tunnel_bypass.h"
#include "place.h"
#include "replication/replica/claim.h"
#include "replication/replica/orphan.h"
#include "replication/replica/own_disks.h"
#include "replication/target/receive.h"
#include "replication/target/repair_backup.h"
#include "replication/replica/store.h"
#include "replication/wire/stream.h"
#include "replication/state/verify_record.h"
#include "sys/clock.h"
#include "sys/paths.h"
#include "sys/process.h"

/*
 * Invariant 29 (S51): no receiver writes to a volume whose guest is owned here. This is node1, with
 * a real cfsd, real receivers in processes of their own, and real images. The test plays node2,
 * which has not heard that it was lost and goes on sending, and the guest; it judges by the bytes.
 */

enum { DISK_BYTES = 1 << 20, FAR_BYTES = DISK_BYTES / 2, PAUSE_US = 30000, CLAIMS_MAX = 50 };

typedef enum { CONNECT, BEGIN, DATA, FINISH, ANSWER, END } Step; /* of the source */
typedef enum { HAS_NOTHING, HAS_OLD_DISK, HAS_COPY } Has;        /* what is here before */

typedef struct {
    uint32_t vmid;
    char *job, *volid, *path;
    CfsClient *cfs;
    ReplicationStream *stream;
    GPid receiver;
    bool goes_on;  /* the receiver has agreed to all so far */
    bool finished; /* and said that the new generation is on its disk */
} Guest;

static void
write_file(CfsClient *cfs, const char *path, const char *text)
{
    g_autoptr(GError) error = NULL;

    bool written = cfs_write(cfs, path, text, CFS_ANY, &error);
    g_assert_no_error(error);
    g_assert_true(written);
}

static char *
config_path(const Guest *guest, const char *node)
{
    return g_strdup_printf("nodes/%s/qemu-server/%u.conf", node, guest->vmid);
}

/* Each case has a guest of its own, on node2. */
static void
guest_begin(Guest *guest, CfsClient *cfs)
{
    static uint32_t vmid = 100;

    *guest = (Guest){ .vmid = vmid++, .cfs = cfs };
    guest->job = g_strdup_printf("%u-0", guest->vmid);
    guest->volid = g_strdup_printf("files:%u/vm-%u-disk-0.raw", guest->vmid, guest->vmid);
    guest->path =
        g_strdup_printf("/var/lib/files/images/%u/vm-%u-disk-0.raw", guest->vmid, guest->vmid);
    g_autofree char *path = config_path(guest, "node2");
    g_autofree char *config = g_strdup_printf("virtio0: %s,size=1M\n", guest->volid);
    g_autofree char *jobs = g_strdup_printf("local: %s\n\ttarget node1\n", guest->job);
    write_file(cfs, path, config);
    write_file(cfs, "replication.cfg", jobs);
}

static void
guest_clear(Guest *guest)
{
    g_free(guest->job);
    g_free(guest->volid);
    g_free(guest->path);
}

/* ------------------------------------------------------------------ the disk: a letter, twice */

static void
disk_write(const Guest *guest, char letter)
{
    g_autofree char *folder = g_path_get_dirname(guest->path);

    g_mkdir_with_parents(folder, 0700);
    int fd = open(guest->path, O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
    g_assert_no_errno(ftruncate(fd, DISK_BYTES));
    g_assert_cmpint(pwrite(fd, &letter, 1, 0), ==, 1);
    g_assert_cmpint(pwrite(fd, &letter, 1, FAR_BYTES), ==, 1);
    close(fd);
}

/* '-': there is none; '?': it is of two instants */
static char
disk_read(const Guest *guest)
{
    g_autofree char *bytes = NULL;
    gsize length;

    if (!g_file_get_contents(guest->path, &bytes, &length, NULL)) {
        return '-';
    }
    return length == DISK_BYTES && bytes[0] == bytes[FAR_BYTES] ? bytes[0] : '?';
}

/* ------------------------------------------------------------------ the source */

/* Returns when the receiver has the lock, or has given up. */
/* As a receiver's parent and init do. A start waits for its process group, zombies included. */
static gpointer
reap(gpointer pid)
{
    waitpid(GPOINTER_TO_INT(pid), NULL, 0);
    while (waitpid(-GPOINTER_TO_INT(pid), NULL, 0) > 0) {
        continue;
    }
    return NULL;
}

static void
source_connect(Guest *guest)
{
    const char *const argv[] = { "/proc/self/exe", "--receive", guest->job, NULL };
    g_autofree char *registered =
        g_strdup_printf(Q_RUN_DIR "/replication/replica-%u.receiver", guest->vmid);
    int to, from;

    unlink(registered);
    g_assert_true(g_spawn_async_with_pipes(NULL, (char **)argv, NULL, G_SPAWN_DO_NOT_REAP_CHILD,
                                           NULL, NULL, &guest->receiver, &to, &from, NULL, NULL));
    g_thread_unref(g_thread_new("reap", reap, GINT_TO_POINTER(guest->receiver)));
    g_autoptr(GInputStream) input = g_unix_input_stream_new(from, TRUE);
    g_autoptr(GOutputStream) output = g_unix_output_stream_new(to, TRUE);
    guest->stream = replication_stream_of(g_simple_io_stream_new(input, output));
    guest->goes_on = true;
    GPollFD complaint = { .fd = from, .events = G_IO_IN };
    while (access(registered, F_OK) != 0 && g_poll(&complaint, 1, 1) == 0) {
        continue;
    }
}

static bool
source_say(Guest *guest, ReplicationKind kind, const char *text)
{
    g_autoptr(JsonObject) object = q_json_parse_object(text, -1, NULL);

    return replication_send_json(guest->stream, kind, object, NULL);
}

static bool
source_hears_ok(Guest *guest)
{
    g_autoptr(JsonObject) answer = replication_answer_json(guest->stream, NULL);

    return answer != NULL;
}

/* Generation 'a' is the first. */
static bool
source_step(Guest *guest, Step step, char letter)
{
    g_autofree char *text = NULL;

    switch (step) {
    case BEGIN:
        text = g_strdup_printf("{\"volumes\":[{\"volid\":\"%s\",\"size\":%d}]}", guest->volid,
                               DISK_BYTES);
        return source_say(guest, REPLICATION_BEGIN, text) && source_hears_ok(guest);
    case DATA:
        return replication_send(guest->stream, REPLICATION_DATA, 0, 0, 1, &letter, NULL)
               && replication_send(guest->stream, REPLICATION_DATA, 0, FAR_BYTES, 1, &letter, NULL);
    case FINISH:
        text = g_strdup_printf("{\"seq\":%d,\"generation\":\"%c\",\"time\":1000}", letter - 'a' + 1,
                               letter);
        return source_say(guest, REPLICATION_FINISH, text);
    default:
        return source_hears_ok(guest);
    }
}

static void
source_go(Guest *guest, Step from, Step to, char letter)
{
    for (Step step = from; step < to; step++) {
        if (step == CONNECT) {
            source_connect(guest);
        } else if (guest->goes_on) {
            guest->goes_on = source_step(guest, step, letter);
            guest->finished = guest->goes_on && step == ANSWER;
        }
    }
}

/* Returns when the receiver is gone, and whatever it has left behind. */
static void
source_hang_up(Guest *guest)
{
    g_clear_pointer(&guest->stream, replication_stream_free);
    while (wait(NULL) > 0) {
        continue;
    }
}

/* ------------------------------------------------------------------ the guest comes here */

static void
take_over(const Guest *guest)
{
    g_autofree char *from = config_path(guest, "node2"), *to = config_path(guest, "node1");
    CfsTxn *txn = cfs_txn_new();

    cfs_txn_rename(txn, from, to);
    g_assert_true(cfs_txn_commit(guest->cfs, txn, NULL, NULL));
}

static void
say(const char *line, gpointer data)
{
}

/* As a start does. @is_due: a helper of the killed receiver may have the image locked for a moment,
 * but no longer. Returns: the letter that the guest finds; '-': it does not start */
static char
start(const Guest *guest, bool is_due)
{
    for (int tries = 1; !replica_claim(guest->cfs, guest->vmid, say, NULL, NULL); tries++) {
        if (!is_due) {
            return '-';
        }
        g_assert_cmpint(tries, <, CLAIMS_MAX);
        g_usleep(100 * 1000);
    }
    g_assert_true(guest->stream == NULL
                  || !q_process_alive(guest->receiver, q_process_start_ticks(guest->receiver)));
    return disk_read(guest);
}

static void
prepare(Guest *guest, Has has)
{
    if (has == HAS_OLD_DISK) {
        disk_write(guest, 'o');
    } else if (has == HAS_COPY) {
        source_go(guest, CONNECT, END, 'a');
        g_assert_true(guest->finished);
        source_hang_up(guest);
        guest->finished = false;
    }
}

/* Generation 'b' is sent. Before step @owned the guest is given to this node, before @started it
 * starts. */
static void
run_case(CfsClient *cfs, Has has, Step owned, Step started)
{
    /* The old disk is set aside when a copy begins. */
    char before = has == HAS_COPY ? 'a' : has == HAS_OLD_DISK && owned <= BEGIN ? 'o' : '-';
    Guest guest;

    g_test_message("has %d, owned before step %d, started before step %d", has, owned, started);
    guest_begin(&guest, cfs);
    prepare(&guest, has);
    source_go(&guest, CONNECT, owned, 'b');
    if (owned == ANSWER) { /* somewhere in the middle of putting it into place */
        g_usleep((gulong)g_test_rand_int_range(0, PAUSE_US));
    }
    take_over(&guest);
    source_go(&guest, owned, started, 'b');
    char found = start(&guest, has == HAS_COPY);
    if (guest.finished || (owned == ANSWER && found == 'b')) {
        g_assert_cmpint(found, ==, 'b');
    } else {
        g_assert_cmpint(found, ==, before);
    }
    if (found != '-') {
        disk_write(&guest, 'g');
    }
    source_go(&guest, started, END, 'b');
    source_hang_up(&guest);
    g_assert_true(owned > FINISH || !guest.finished);
    g_assert_true(owned < END || guest.finished);
    if (found != '-') {
        g_assert_cmpint(disk_read(&guest), ==, 'g');
    }
    guest_clear(&guest);
}

/* The guest comes at each step of a copy; it starts at once, or when the source has said all. */
static void
test_owned_here(gconstpointer has)
{
    g_autoptr(CfsClient) cfs = cfs_client_connect("test", NULL);

    for (Step owned = CONNECT; owned <= END; owned++) {
        run_case(cfs, GPOINTER_TO_INT(has), owned, owned);
        if (owned != END) {
            run_case(cfs, GPOINTER_TO_INT(has), owned, END);
        }
    }
}

/* ------------------------------------------------------------------ what is kept of a replica */

/* @keeps_file: only the job is deleted, not the VM's file */
static void
test_orphan(gconstpointer keeps_file)
{
    g_autoptr(CfsClient) cfs = cfs_client_connect("test", NULL);
    CfsTxn *txn = cfs_txn_new();
    Guest guest;

    guest_begin(&guest, cfs);
    prepare(&guest, HAS_COPY);
    g_autofree char *path = config_path(&guest, "node2");
    cfs_txn_remove(txn, "replication.cfg");
    if (keeps_file == NULL) {
        cfs_txn_remove(txn, path);
    }
    g_assert_true(cfs_txn_commit(cfs, txn, NULL, NULL));
    g_autoptr(Replica) replica = replica_read(guest.vmid, guest.job);
    g_autoptr(StorageSet) set = storage_set_read(cfs, NULL);
    g_assert_true(orphan_dispose(cfs, set, replica, NULL, &(bool){ false }, NULL));
    g_assert_cmpint(disk_read(&guest), ==, '-');
    g_autofree char *search =
        g_strdup_printf("grep -qs a /var/lib/files/images/%u/*diverged*", guest.vmid);
    g_assert_cmpint(place_sh(search) == 0, ==, keeps_file == NULL);
    guest_clear(&guest);
}

static void
add_difference(Verification *record, gpointer volid)
{
    verification_add(record, volid, (ByteRange){ FAR_BYTES, DISK_BYTES }); /* beyond the end */
}

static void
test_repair_backup(void)
{
    const char *search = "grep -qs a " Q_STATE_DIR "/repaired/*/*@524288";
    const int64_t day_s = 86400;
    g_autoptr(CfsClient) cfs = cfs_client_connect("test", NULL);
    Guest guest;

    guest_begin(&guest, cfs);
    prepare(&guest, HAS_COPY);
    ReplicationJob job = { .id = guest.job, .target = (char *)"node1" };
    g_assert_true(verify_record_update(cfs, &job, add_difference, guest.volid, NULL));
    for (const char *letter = "bc"; *letter != '\0'; letter++) { /* the repair is repeated */
        source_go(&guest, CONNECT, END, *letter);
        source_hang_up(&guest);
        g_assert_cmpint(disk_read(&guest), ==, *letter);
    }
    repair_backup_expire(q_clock_wall_s() + 29 * day_s);
    g_assert_cmpint(place_sh(search), ==, 0);
    repair_backup_expire(q_clock_wall_s() + 31 * day_s);
    g_assert_cmpint(place_sh(search), !=, 0);
    guest_clear(&guest);
}

/* ------------------------------------------------------------------ the node */

static void
make_tree(void)
{
    static const char *const folders[] = { "nodes", "nodes/node1", "nodes/node1/qemu-server",
                                           "nodes/node2", "nodes/node2/qemu-server" };
    g_autoptr(CfsClient) cfs = cfs_client_connect("test", NULL);

    for (size_t i = 0; i < G_N_ELEMENTS(folders); i++) {
        CfsTxn *txn = cfs_txn_new();
        cfs_txn_mkdir(txn, folders[i]);
        Q_BEST_EFFORT(cfs_txn_commit(cfs, txn, NULL, NULL)); /* cfsd may have made it */
    }
    write_file(cfs, "storage.cfg",
               "dir: files\n\tpath /var/lib/files\n\tcontent images\n\n"
               "lvm: group\n\tvgname vg\n");
}

/* It is no child of ours, and lives as long as we do. */
static void
start_cfsd(void)
{
    g_autofree char *self = g_file_read_link("/proc/self/exe", NULL);
    g_autofree char *folder = g_path_get_dirname(self);
    g_autofree char *program = g_build_filename(folder, "lone-cfsd", NULL);
    char *argv[] = { program, NULL };
    int to, from;
    char serves;

    g_assert_cmpint(place_sh("mkdir " Q_RUN_DIR " " Q_DB_DIR " && printf node1 > " Q_NODE_FILE), ==,
                    0);
    g_assert_true(g_spawn_async_with_pipes(NULL, argv, NULL, G_SPAWN_CLOEXEC_PIPES, NULL, NULL,
                                           NULL, &to, &from, NULL, NULL));
    g_assert_cmpint(read(from, &serves, 1), ==, 1);
}

/* The LVM tools are a script that reports one volume. */
static OwnCopy *
read_own_lv(CfsClient *cfs, const char *uuid)
{
    g_autofree char *script =
        g_strdup_printf("#!/bin/sh\necho '{\"report\":[{\"lv\":[{\"lv_name\":\"vm-900-disk-0\","
                        "\"lv_uuid\":\"%s\"}]}]}'",
                        uuid);
    g_autoptr(GError) error = NULL;

    g_assert_true(g_file_set_contents("/run/lvs", script, -1, NULL));
    g_assert_cmpint(place_sh("cd /run && chmod +x lvs && cp lvs vgs && cp lvs lvchange"), ==, 0);
    OwnCopy *own = own_copy_read(cfs, NULL, 900, &error);
    g_assert_no_error(error);
    return own;
}

/* A8 */
static void
test_replaced_lv(void)
{
    g_autoptr(CfsClient) cfs = cfs_client_connect("test", NULL);

    g_setenv("PATH", "/run:/usr/bin:/bin", TRUE);
    write_file(cfs, "nodes/node1/qemu-server/900.conf", "virtio0: group:vm-900-disk-0\n");
    g_autoptr(OwnCopy) started = read_own_lv(cfs, "first");
    g_assert_true(own_copy_branch(started, NULL, true, NULL));
    g_autoptr(OwnCopy) same = read_own_lv(cfs, "first");
    g_assert_false(same->disks.lost);
    g_autoptr(OwnCopy) other = read_own_lv(cfs, "second");
    g_assert_true(other->disks.replaced);
    g_assert_true(own_disks_replace(cfs, 900, (DataPosition){ 0 }, NULL));
    g_autoptr(OwnCopy) accepted = read_own_lv(cfs, "second");
    g_assert_false(accepted->disks.lost);
}

int
main(int argc, char **argv)
{
    if (argc == 3 && g_str_equal(argv[1], "--receive")) {
        g_autoptr(GIOStream) stream = tunnel_bypass_offer(STDIN_FILENO, STDOUT_FILENO, false, NULL);
        return replication_receive_main(argv[2], "node2", stream);
    }
    g_test_init(&argc, &argv, NULL);
    if (!place_make()) {
        g_print("1..0 # SKIP a mount namespace needs root\n");
        return 77;
    }
    signal(SIGPIPE, SIG_IGN);
    start_cfsd();
    make_tree();
    g_assert_no_errno(prctl(PR_SET_CHILD_SUBREAPER, 1)); /* for the helpers of killed receivers */
    g_test_add_data_func("/receive/first-copy", GINT_TO_POINTER(HAS_NOTHING), test_owned_here);
    g_test_add_data_func("/receive/old-disk", GINT_TO_POINTER(HAS_OLD_DISK), test_owned_here);
    g_test_add_data_func("/receive/next-copy", GINT_TO_POINTER(HAS_COPY), test_owned_here);
    g_test_add_data_func("/receive/orphan/without-vm", NULL, test_orphan);
    g_test_add_data_func("/receive/orphan/with-vm", GINT_TO_POINTER(1), test_orphan);
    g_test_add_func("/receive/repair-backup", test_repair_backup);
    g_test_add_func("/own-disks/replaced-lv", test_replaced_lv);
    return g_test_run();
}
