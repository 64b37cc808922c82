#include "guest/core/monitor_command.h"

static void
test_refused(void)
{
    static const char *const cases[] = {
        "pmemsave 0 16 \"/tmp/a\"",
        " \tmemsave 0 16 a",
        "logfile/a",
        "screendump a",
        "migrate exec:id",
        "drive_add 0 file=/a",
        "change ide2 /a",
        "device_add loader,file=/a",
        "qom-set a romfile /a",
        "qemu-io d \"write -s /a 0 1\"",
        "block_stream d 0 /a",
        "gdbserver",
        "gpa2hva 0",
        "dump-guest-memory a",
        "info status\npmemsave 0 16 a",
        "info status\rlogfile a",
        "stop; logfile a",
        "info\xc2\xa0status",
        "inf status",
        "INFO status",
        "stop|s",
        "sc a",
        "/x",
        "a-later-command",
    };

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_autoptr(GError) error = NULL;

        g_test_message("case %zu", i);
        g_assert_false(guest_monitor_check(cases[i], &error));
        g_assert_error(error, Q_ERROR, Q_ERROR_DENIED);
    }
}

static void
test_allowed(void)
{
    static const char *const cases[] = {
        "",
        "?",
        "help pmemsave",
        "info block -n",
        " info\tstatus\n",
        "c",
        "cont",
        "s",
        "x/10i $pc",
        "xp /4x 0",
        "sendkey ctrl-alt-f1",
        "balloon 512",
        "qom-get /machine type",
    };

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_test_message("case %zu", i);
        g_assert_true(guest_monitor_check(cases[i], NULL));
    }
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_func("/monitor-command/refused", test_refused);
    g_test_add_func("/monitor-command/allowed", test_allowed);
    return g_test_run();
}
