#include "api/bind.h"
#include "cli/command.h"
#include "cli/hint.h"
#include "cli/options.h"
#include "cli/qm.h"

/* The hint that qm prints for @line, up to the binding of its parameters. */
static char *
hint_for(const char *line)
{
    g_auto(GStrv) argv = g_strsplit(line, " ", -1);
    g_autoptr(GError) error = NULL;
    int used;
    const CliCommand *command = cli_command_find(&cli_qm, argv, &used, NULL);

    if (command == NULL) {
        return cli_hint_command(&cli_qm, argv);
    }
    CliGrammar grammar = { .method = command->method, .words = command->words };
    CliOptions options;
    char *hint = NULL;
    if (!cli_options_parse(&grammar, argv + used, &options, NULL)) {
        hint = cli_hint_option(command->method, options.unknown);
    } else {
        json_object_set_string_member(options.raw, "node", "node1");
        g_assert_null(
            api_bind(command->method->params, options.raw, API_FROM_COMMAND, "node1", &error));
        hint = cli_hint_parameters(command->method, error);
    }
    cli_options_clear(&options);
    return hint;
}

static void
test_qm(void)
{
    /* clang-format off */
    static const char *const cases[][2] = {
        { "set 100 --memory 2G",                  "hint: memory takes <integer> (16 - 4194304). Memory in MiB.\nhint: the unit is MiB: for 2G, write 2048\n" },
        { "set 100 --balloon 1.5gb",              "*for 1.5gb, write 1536\n" },
        { "migrate 100 node2 --bwlimit 100M",     "*KiB/s: for 100M, write 102400\n" },
        { "shutdown 100 --timeout 5min",          "*seconds: for 5min, write 300\n" },
        { "set 100 --cores 2G",                   "hint: cores takes <integer> (1 - *). *.\n" },
        { "set 100 --onboot=maybe",               "hint: onboot takes 0 or 1. *" },
        { "set 100 --net0 virtio,brigde=vmbr0",   "hint: net0 takes KEY=VALUE*bridge*did you mean 'bridge'?\n" },
        { "set 100 --net0 virtoi",                "hint: did you mean 'virtio'?\n" },
        { "set 100 --ipconfig0 10.0.0.5",         "hint: ipconfig0 takes KEY=VALUE*gw*" },
        { "set 100 --bios OVMF",                  "hint: did you mean 'ovmf'?\n" },
        { "set 100 --ostype plan9",               "" },
        { "set 100 --memroy 512",                 "hint: did you mean '--memory'?\n" },
        { "set 100 --sci3 local:1",               "hint: did you mean '--scsi3'?\n" },
        { "set 100 --net99 virtio",               "hint: there are --net0 to --net31\n" },
        { "set 100 --xyzzy 1",                    "" },
        { "strat 100",                            "hint: did you mean 'qm start'?\n" },
        { "disk reszie 100",                      "hint: did you mean 'qm disk resize'?\n" },
        { "st 100",                               "" },
        { "\xff\xfe",                             "" },
    };
    /* clang-format on */

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_autofree char *hint = hint_for(cases[i][0]);

        g_test_message("case %zu: %s", i, hint);
        g_assert_true(g_pattern_match_simple(cases[i][1], hint));
    }
}

static void
test_path(void)
{
    g_autofree char *near = cli_hint_path(API_GET, "/nodes/a/qemu/100/confg");
    g_autofree char *far = cli_hint_path(API_GET, "/nothing/like/this");

    g_assert_cmpstr(near, ==, "hint: did you mean '/nodes/a/qemu/100/config'?\n");
    g_assert_cmpstr(far, ==, "");
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_func("/hint/qm", test_qm);
    g_test_add_func("/hint/path", test_path);
    return g_test_run();
}
