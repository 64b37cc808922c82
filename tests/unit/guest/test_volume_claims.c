#include "../cfs/socket_world.h"
#include "cfs/client/queries.h"
#include "guest/config/volume_claims.h"
#include "storage/volume/deletion_gate.h"

/* D4 and D5 against a real quorate-cfsd. The volumes need not exist. */

#define DISK "nas:100/vm-100-disk-0.raw"
#define LOCAL_DISK "local:100/vm-100-disk-0.raw"
#define LUN "/dev/disk/by-id/scsi-36001405aabbccddeeff0011"

typedef struct Run Run;
struct Run {
    CfsClient *cfs;
    uint32_t vmid;
    const char *config;
    const char *node; /* of its run record; NULL: this one */
    Run **overtaker;  /* (nullable): starts between this run's check and its commit, once */
};

static bool start(const Run *run, GError **error);

static CfsTxn *
build_update(gconstpointer data, GError **error)
{
    const Run *run = data;
    CfsTxn *txn = cfs_txn_new();

    if (run->overtaker != nullptr && *run->overtaker != nullptr) {
        g_assert_true(start(g_steal_pointer(run->overtaker), nullptr));
    }
    cfs_txn_if_run(txn, run->vmid, nullptr);
    cfs_txn_run(txn, run->vmid, run->node != nullptr ? run->node : cfs_client_node(run->cfs),
                cfs_client_boot(run->cfs), "start", (CfsGeneration){ 0, 0 });
    return txn;
}

static bool
start(const Run *run, GError **error)
{
    g_autoptr(GuestConfig) config = guest_config_parse(run->config);

    return guest_claims_commit_run(&(GuestCall){ .cfs = run->cfs, .vmid = run->vmid },
                                   guest_config_main(config), "start", build_update, run, error);
}

static void
assert_refused(const Run *run, QError code)
{
    g_autoptr(GError) error = nullptr;

    g_assert_false(start(run, &error));
    g_assert_error(error, Q_ERROR, (int)code);
    g_autoptr(GPtrArray) runs = cfs_runs(run->cfs, run->vmid, nullptr);
    g_assert_cmpuint(runs->len, ==, 0);
}

static void
stop(CfsClient *cfs, uint32_t vmid)
{
    CfsTxn *txn = cfs_txn_new();

    cfs_txn_run_clear(txn, vmid);
    g_assert_true(cfs_txn_commit(cfs, txn, nullptr, nullptr));
}

static CfsClient *
connect_with_storages(const char *socket)
{
    CfsClient *cfs = socket_connect(socket);

    cfs_try_mkdir(cfs, "nodes");
    g_assert_true(cfs_write(cfs, "storage.cfg",
                            "dir: nas\n\tpath /nonexistent/nas\n\tcontent images\n\tshared 1\n\n"
                            "dir: alias\n\tpath /nonexistent/nas\n\tcontent images\n",
                            CFS_ANY, nullptr));
    return cfs;
}

static void
test_pairs(const char *socket)
{
    static const struct {
        const char *first, *second; /* the first VM runs on another node */
        bool both_run;
    } cases[] = {
        { "scsi0: " DISK, "scsi0: " DISK },
        { "scsi0: " DISK, "scsi0: alias:100/vm-100-disk-0.raw" },
        { "scsi0: alias:100/vm-100-disk-0.raw", "scsi0: alias:100/vm-100-disk-0.raw" },
        { "scsi0: " DISK, "sata1: /nonexistent/nas/images/100/vm-100-disk-0.raw" },
        { "scsi0: /nonexistent/nas/a.raw", "scsi0: /nonexistent/nas/a.raw" },
        { "scsi0: " LUN, "scsi0: /dev/disk/by-id/wwn-0x6001405aabbccddeeff0011" },
        { "scsi0: " DISK ",shared=1", "scsi0: " DISK },
        { "bios: ovmf\nefidisk0: " DISK, "tpmstate0: " DISK },
        { "ide2: nas:100/vm-100-cloudinit.raw,media=cdrom",
          "ide2: nas:100/vm-100-cloudinit.raw,media=cdrom" },
        { "scsi0: " DISK ",shared=1", "scsi0: " DISK ",shared=1", true },
        { "scsi0: " DISK, "scsi0: " DISK ",ro=1", true },
        { "scsi0: " DISK, "ide2: " DISK ",media=cdrom", true },
        { "scsi0: " DISK, "scsi0: nas:100/vm-100-disk-1.raw", true },
        { "scsi0: " LOCAL_DISK, "scsi0: " LOCAL_DISK, true },
        { "scsi0: /dev/sdzz", "scsi0: /dev/sdzz", true },
        { "scsi0: nas:90/base-90-disk-0.raw/101/vm-101-disk-0.qcow2",
          "scsi0: nas:90/base-90-disk-0.raw/102/vm-102-disk-0.qcow2", true },
    };
    g_autoptr(CfsClient) cfs = connect_with_storages(socket);

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_test_message("'%s' and '%s'", cases[i].first, cases[i].second);
        Run second = { cfs, 102, cases[i].second };

        g_assert_true(start(&(Run){ cfs, 101, cases[i].first, "other" }, nullptr));
        if (!cases[i].both_run) {
            assert_refused(&second, Q_ERROR_BUSY);
            stop(cfs, 101);
        }
        g_assert_true(start(&second, nullptr));
        stop(cfs, 101);
        stop(cfs, 102);
    }
    assert_refused(&(Run){ cfs, 101, "scsi0: " DISK "\nscsi1: alias:100/vm-100-disk-0.raw" },
                   Q_ERROR_INVALID);
}

static void
test_concurrent_starts(const char *socket)
{
    g_autoptr(CfsClient) cfs = connect_with_storages(socket);
    Run rival = { cfs, 101, "scsi0: " DISK }, *overtaker = &rival;

    assert_refused(&(Run){ cfs, 100, "scsi0: " DISK, .overtaker = &overtaker }, Q_ERROR_BUSY);

    /* Losing a race for a file, but not for a volume, costs only a retry. */
    rival = (Run){ cfs, 102, "scsi0: " LUN };
    overtaker = &rival;
    g_assert_true(start(&(Run){ cfs, 103, "scsi0: " LUN "22", .overtaker = &overtaker }, nullptr));
    assert_refused(&(Run){ cfs, 104, "scsi0: " LUN }, Q_ERROR_BUSY);
}

static void
test_deletion(const char *socket)
{
    g_autoptr(CfsClient) cfs = connect_with_storages(socket);
    g_autoptr(StorageSet) set = storage_set_read(cfs, nullptr);
    g_autoptr(GError) error = nullptr;

    /* No configuration names these volumes. */
    g_assert_true(
        start(&(Run){ cfs, 101, "scsi0: " DISK ",ro=1\nscsi1: " LOCAL_DISK, "other" }, nullptr));
    g_assert_false(deletion_gate_pass(set, cfs, DISK, DELETION_FREE, &error));
    g_assert_error(error, Q_ERROR, Q_ERROR_BUSY);
    g_assert_true(deletion_gate_pass(set, cfs, LOCAL_DISK, DELETION_REPLICA, nullptr));
    stop(cfs, 101);
    g_assert_true(deletion_gate_pass(set, cfs, DISK, DELETION_FREE, nullptr));

    /* A later run has only its own claims. */
    g_assert_true(start(&(Run){ cfs, 101, "scsi1: " LOCAL_DISK }, nullptr));
    g_assert_true(deletion_gate_pass(set, cfs, DISK, DELETION_FREE, nullptr));
    g_assert_false(deletion_gate_pass(set, cfs, LOCAL_DISK, DELETION_REPLICA, nullptr));
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, nullptr);
    socket_test("volume-claims/pairs", test_pairs);
    socket_test("volume-claims/concurrent-starts", test_concurrent_starts);
    socket_test("volume-claims/deletion", test_deletion);
    return g_test_run();
}
