#include "storage/core/claim_file.h"

static void
test_round_trip(void)
{
    const char *text = "run 5f1c\n"
                       "100 read 0 scsi1 /srv/a name with blanks.raw\n"
                       "100 write 100 scsi0 nas:100/vm-100-disk-0.qcow2\n"
                       "102 shared 100,101 virtio3 nas:100/vm-100-disk-1.raw\n";
    g_autoptr(ClaimFile) file = claim_file_parse(text);

    g_assert_cmpstr(file->run, ==, "5f1c");
    g_assert_cmpuint(file->claims->len, ==, 3);
    g_assert_cmpstr(((VolumeClaim *)file->claims->pdata[0])->volume, ==,
                    "/srv/a name with blanks.raw");
    g_ptr_array_add(file->claims, g_ptr_array_steal_index(file->claims, 0));
    g_autofree char *again = claim_file_text(file);
    g_assert_cmpstr(again, ==, text);
}

static void
test_damaged(void)
{
    static const char *const lines[] = { "x",
                                         "run other",
                                         "100 write 100 scsi0",
                                         "100 write 100 scsi0 ",
                                         "0 write 100 scsi0 a:b",
                                         "100 writes 100 scsi0 a:b",
                                         "100 write x scsi0 a:b" };

    for (size_t i = 0; i < G_N_ELEMENTS(lines); i++) {
        g_test_message("'%s'", lines[i]);
        g_autofree char *text = g_strconcat("run 1\n101 write 100 ide0 a:b\n", lines[i], nullptr);
        g_autoptr(ClaimFile) file = claim_file_parse(text);

        g_assert_null(file->run);
        g_assert_cmpuint(file->claims->len, ==, 1);
    }
}

static void
test_owner(void)
{
    static const struct {
        const char *name;
        uint32_t owner;
    } cases[] = {
        { "", 0 },
        { "/dev/disk/by-id/wwn-0x5000c500a1b2c3d4", 0 },
        { "volume:san:0.0.1.scsi-36001405aabbccddeeff", 0 },
        { "/srv/vm-99999999999-disk-0", 0 },
        { "/srv/vm-100", 0 },
        { "volume:tank:vm-100-disk-0", 100 },
        { "volume:tank:base-100-disk-0/vm-101-disk-0", 101 },
        { "/mnt/vm-5-store/images/100/data.raw", 100 },
        { "/dev/mapper/san-vm--102--disk--1", 102 },
        { "/dev/zvol/tank/base-103-disk-0", 103 },
    };

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_test_message("'%s'", cases[i].name);
        g_assert_cmpuint(claim_owner_of(cases[i].name), ==, cases[i].owner);
    }
}

static void
test_one_writer(void)
{
    static const struct {
        ClaimMode one, other;
        bool conflict;
    } cases[] = {
        { CLAIM_WRITE, CLAIM_WRITE, true },    { CLAIM_WRITE, CLAIM_SHARED, true },
        { CLAIM_SHARED, CLAIM_SHARED, false }, { CLAIM_READ, CLAIM_WRITE, false },
        { CLAIM_READ, CLAIM_SHARED, false },   { CLAIM_READ, CLAIM_READ, false },
    };

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_test_message("case %zu", i);
        g_assert_cmpint(claim_modes_conflict(cases[i].one, cases[i].other), ==, cases[i].conflict);
        g_assert_cmpint(claim_modes_conflict(cases[i].other, cases[i].one), ==, cases[i].conflict);
    }
}

static void
test_runs(void)
{
    static const struct {
        ClaimRun run;
        bool is_alive, blocks_here, blocks_elsewhere;
    } cases[] = {
        { CLAIM_RUN_NONE },
        { CLAIM_RUN_VOID },
        { CLAIM_RUN_SUSPENDED },
        { CLAIM_RUN_TASK, true, false, true },
        { CLAIM_RUN_VM, true, true, true },
    };

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_test_message("case %zu", i);
        g_assert_cmpint(claim_run_is_alive(cases[i].run), ==, cases[i].is_alive);
        g_assert_cmpint(claim_blocks_deletion(cases[i].run, true), ==, cases[i].blocks_here);
        g_assert_cmpint(claim_blocks_deletion(cases[i].run, false), ==, cases[i].blocks_elsewhere);
    }
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, nullptr);
    g_test_add_func("/claim-file/round-trip", test_round_trip);
    g_test_add_func("/claim-file/damaged", test_damaged);
    g_test_add_func("/claim-file/owner", test_owner);
    g_test_add_func("/claim-file/one-writer", test_one_writer);
    g_test_add_func("/claim-file/runs", test_runs);
    return g_test_run();
}
