/* The record of a live restore, in the form of release 0.5.0. Its codec is private. */
#include "guest/volume/live_restore.c" /* NOLINT(bugprone-suspicious-include) */

static void
test_sample(void)
{
    static const char sample[] =
        "{\"backup\":\"b\",\"bwlimit\":1,\"directory\":\"/d\",\"drives\":[\"scsi0\"],\"id\":\"i\","
        "\"node\":\"n\",\"rehearsal\":false,\"replaced\":[],\"repository\":\"r\","
        "\"volumes\":[\"t:a\"]}";
    g_autoptr(LiveRestore) restore = parse_record(100, sample);
    g_autofree char *written = format_record(restore);

    g_assert_cmpstr(written, ==, sample);
    g_assert_true(restore->vmid == 100 && restore->kib_s == 1);
    g_assert_cmpstr(restore->backup, ==, "b");
    g_assert_cmpstr(restore->volumes->pdata[0], ==, "t:a");
}

static void
test_damaged(void)
{
    g_assert_null(parse_record(100, "{"));
    g_assert_null(parse_record(100, "{}"));
    g_assert_null(parse_record(100, "{\"directory\":\"/d\",\"drives\":[\"scsi0\"]}"));
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, nullptr);
    g_test_add_func("/live-restore/sample", test_sample);
    g_test_add_func("/live-restore/damaged", test_damaged);
    return g_test_run();
}
