#include "cli/cli.h"
#include <locale.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>
#include "backup/files/session.h"
#include "backup/helper.h"
#include "cfs/client/author.h"
#include "cli/command.h"
#include "cli/commands.h"
#include "cli/complete.h"
#include "cli/docs.h"
#include "cli/help.h"
#include "cli/hint.h"
#include "cli/options.h"
#include "cli/output.h"
#include "cli/session.h"
#include "cli/types.h"
#include "cluster/tunnel_bypass.h"
#include "guest/config/cluster_shutdown.h"
#include "guest/migrate/memory_stream.h"
#include "guest/migrate/channels.h"
#include "guest/node/onboot.h"
#include "ops/network/apply.h"
#include "replication/target/receive.h"
#include "replication/jobs/shutdown.h"
#include "replication/verify/verify.h"
#include "sys/service.h"
#include "sys/version.h"
#include "task/worker.h"

enum { EXIT_USAGE = 255 };

static int
complain(const CliProgram *program, const CliCommand *command, const GError *error)
{
    fflush(stdout);
    if (command == NULL) {
        g_autofree char *help = cli_help_program(program, false);
        fprintf(stderr, "ERROR: %s\n%s", error->message, help);
        return EXIT_USAGE;
    }
    g_autofree char *text = api_error_text(error, true);
    g_autofree char *usage = cli_usage_line(program, command);
    fputs(text, stderr);
    if (q_error_blames(error) != NULL) {
        fprintf(stderr, "%s\n", usage);
        cli_print_hint(cli_hint_parameters(command->method, error));
    }
    return q_error_exit_code(error);
}

static int
wrong_usage(const CliProgram *program, const CliCommand *command, const GError *error)
{
    g_autofree char *usage = cli_usage_line(program, command);

    fprintf(stderr, "400 %s\n%s\n", error->message, usage);
    return EXIT_USAGE;
}

static void
put_fixed(const CliCommand *command, JsonObject *raw)
{
    for (const char *const *pair = command->fixed; pair != NULL && *pair != NULL; pair += 2) {
        json_object_set_string_member(raw, pair[0], pair[1]);
    }
    if ((command->flags & CLI_ON_THIS_NODE) != 0 && command->method->on_node != NULL
        && !json_object_has_member(raw, command->method->on_node)) {
        json_object_set_string_member(raw, command->method->on_node, cli_session()->node);
    }
}

/* A password does not belong on a command line: `--password` alone asks for it. */
static bool
ask_secrets(const CliOptions *options, GError **error)
{
    for (guint i = 0; i < options->asked->len; i++) {
        const char *name = options->asked->pdata[i];
        g_autofree char *prompt = g_strdup_printf("Enter %s", name);
        g_autofree char *again = g_strdup_printf("Retype %s", name);
        g_autofree char *first = cli_host()->ask(prompt, error);
        g_autofree char *second = first != NULL ? cli_host()->ask(again, error) : NULL;

        if (second == NULL) {
            return false;
        }
        if (strcmp(first, second) != 0) {
            return q_set_error(error, Q_ERROR_INVALID, "%s: the two entries do not match", name);
        }
        json_object_set_string_member(options->raw, name, first);
    }
    return true;
}

static JsonNode *
call_method(const CliCommand *command, const CliOptions *options, GError **error)
{
    put_fixed(command, options->raw);
    if (!ask_secrets(options, error)
        || (command->prepare != NULL && !command->prepare(options->raw, error))) {
        return NULL;
    }
    g_autofree char *name = g_strjoin(" ", g_get_prgname(), command->name, NULL);
    g_autoptr(CfsAuthor) author = cfs_author_begin(cli_session()->user, name, NULL);
    return cli_call(cli_session(), command->method, options->raw, error);
}

static int
run_command(const CliProgram *program, const CliCommand *command, char **argv)
{
    CliGrammar grammar = { .method = command->method,
                           .words = command->words,
                           .aliases = command->aliases };
    CliOptions options;
    g_autoptr(GError) error = NULL;
    int status;

    bool parsed = cli_options_parse(&grammar, argv, &options, &error);
    if (parsed && options.help) {
        g_autofree char *help = cli_help_command(program, command);
        fputs(help, stdout);
        status = 0;
    } else if (!parsed) {
        status = wrong_usage(program, command, error);
        cli_print_hint(cli_hint_option(command->method, options.unknown));
    } else if (geteuid() != 0) {
        fprintf(stderr, "please run as root\n");
        status = 1;
    } else {
        CliCall call = { .program = program,
                         .command = command,
                         .format = options.format,
                         .header = options.header,
                         .border = options.border,
                         .human = options.human,
                         .quiet = options.quiet,
                         .given = options.raw };
        g_autoptr(JsonNode) answer = call_method(command, &options, &error);
        status = answer != NULL ? cli_output(&call, answer) : complain(program, command, error);
    }
    cli_options_clear(&options);
    return status;
}

/* help [COMMAND..] [--verbose] */
static int
run_help(const CliProgram *program, char **argv)
{
    g_autoptr(GPtrArray) words = g_ptr_array_new();
    g_autoptr(GError) error = NULL;
    bool verbose = false;
    int used;

    for (; *argv != NULL; argv++) {
        if (strcmp(*argv, "--verbose") == 0 || strcmp(*argv, "-v") == 0) {
            verbose = true;
        } else {
            g_ptr_array_add(words, *argv);
        }
    }
    g_ptr_array_add(words, NULL);
    if (words->len == 1) {
        g_autofree char *help = cli_help_program(program, verbose);
        fputs(help, stdout);
        return 0;
    }
    const CliCommand *command = cli_command_find(program, (char **)words->pdata, &used, &error);
    if (command == NULL) {
        return complain(program, NULL, error);
    }
    g_autofree char *help = cli_help_command(program, command);
    fputs(help, stdout);
    return 0;
}

static int
run_program(const CliProgram *program, char **argv)
{
    g_autoptr(GError) error = NULL;

    g_set_prgname(program->name); /* for the history */
    int used;

    if (program->run != NULL) {
        return program->run((int)g_strv_length(argv), argv);
    }
    if (argv[0] != NULL
        && (strcmp(argv[0], "help") == 0 || strcmp(argv[0], "--help") == 0
            || strcmp(argv[0], "-h") == 0)) {
        return run_help(program, argv + 1);
    }
    const CliCommand *command = cli_command_find(program, argv, &used, &error);
    if (command != NULL) {
        return run_command(program, command, argv + used);
    }
    int status = complain(program, NULL, error);
    cli_print_hint(cli_hint_command(program, argv));
    return status;
}

/* ------------------------------------------------------------------ quorate itself */

static void
list_programs(FILE *to)
{
    const CliProgram *program;

    fprintf(to, "USAGE: quorate <COMMAND> [ARGS] [OPTIONS]\n\n");
    for (size_t n = 0; (program = cli_program_at(n)) != NULL; n++) {
        fprintf(to, "       %-12s %s\n", program->name, program->doc);
    }
    fprintf(to, "\n       %-12s %s\n       %-12s %s\n       %-12s %s\n       %-12s %s\n",
            "completion", "bash: prints the completion script", "docs",
            "DIRECTORY: writes the reference of commands and API", "guests",
            "stop: shuts down all VMs of this node, as at a host shutdown", "version",
            "prints the version");
}

static int
run_task(char **argv)
{
    if (g_strcmp0(argv[0], "new") == 0 && (argv[1] == NULL || argv[2] == NULL)) {
        api_task_init(cli_host());
        return task_main(argv[1], api_task_run);
    }
    fprintf(stderr, "tasks are started by the daemons and commands, not manually\n");
    return EXIT_USAGE;
}

/* What quorate-guests.service runs at its end. */
static int
run_guests(char **argv)
{
    bool with_host = argv[0] != NULL && g_strcmp0(argv[1], "--with-host") == 0;

    if (g_strcmp0(argv[0], "stop") != 0 || argv[with_host ? 2 : 1] != NULL) {
        fprintf(stderr, "USAGE: quorate guests stop [--with-host]\n");
        return EXIT_USAGE;
    }
    if (with_host && q_service_host_plan() == Q_HOST_STAYS) {
        printf("the host is not shutting down: its VMs keep running\n");
        return 0;
    }
    if (g_file_test(SHUTDOWN_OFF_FILE, G_FILE_TEST_EXISTS)) { /* the jobs have had their time */
        return guest_end_with_host() ? 0 : 1;
    }
    replication_shutdown_mark();
    bool stopped = guest_end_with_host();
    replication_shutdown_flush();
    return stopped ? 0 : 1;
}

/* What quorate-apid starts for a stream from another node. */
static int
run_stream(const char *path, const char *member, bool bypass)
{
    static const char replication[] = "/replication/", memory[] = "/guest-memory/";
    g_autoptr(GError) error = NULL;

    signal(SIGPIPE, SIG_IGN);
    g_autoptr(GIOStream) stream = tunnel_bypass_offer(STDIN_FILENO, STDOUT_FILENO, bypass, &error);
    if (stream == NULL) {
        fprintf(stderr, "stream '%s' from node '%s': %s\n", path, member, error->message);
        return 1;
    }
    if (g_str_has_prefix(path, replication)) {
        return replication_receive_main(path + strlen(replication), member, stream);
    }
    if (g_str_has_prefix(path, VERIFY_STREAM)) {
        return verify_receive_main(path + strlen(VERIFY_STREAM), member, stream);
    }
    if (g_str_has_prefix(path, memory)) {
        return memory_stream_main(path + strlen(memory), member, stream);
    }
    fprintf(stderr, "there is no stream '%s'\n", path);
    return EXIT_USAGE;
}

static int
run_quorate(char **argv)
{
    const CliProgram *program = argv[0] != NULL ? cli_program_find(argv[0]) : NULL;

    if (program != NULL) {
        return run_program(program, argv + 1);
    }
    if (argv[0] == NULL) {
        fprintf(stderr, "ERROR: no command specified\n");
        list_programs(stderr);
        return EXIT_USAGE;
    }
    if (strcmp(argv[0], "task") == 0) {
        return run_task(argv + 1);
    }
    if (strcmp(argv[0], "backup-helper") == 0 && argv[1] == NULL) {
        return backup_helper_main();
    }
    if (strcmp(argv[0], FILE_SESSION_COMMAND) == 0 && g_strv_length(argv) == 3) {
        return file_session_main(argv[1], argv[2]);
    }
    if (strcmp(argv[0], CHANNELS_COMMAND) == 0 && argv[1] == NULL) {
        return channels_relay_main();
    }
    if (strcmp(argv[0], INTERFACES_GUARD_COMMAND) == 0 && argv[1] == NULL) {
        return network_guard_main();
    }
    if (strcmp(argv[0], "guests") == 0) {
        return run_guests(argv + 1);
    }
    if (strcmp(argv[0], "stream") == 0 && argv[1] != NULL && argv[2] != NULL) {
        return run_stream(argv[1], argv[2], g_strcmp0(argv[3], TUNNEL_BYPASS_ARGUMENT) == 0);
    }
    if (strcmp(argv[0], "complete") == 0) {
        return cli_complete_main();
    }
    if (strcmp(argv[0], "completion") == 0 && g_strcmp0(argv[1], "bash") == 0) {
        return cli_completion_script();
    }
    if (strcmp(argv[0], "docs") == 0 && g_strcmp0(argv[1], "--man") == 0 && argv[2] != NULL) {
        return cli_man_main(argv[2]);
    }
    if (strcmp(argv[0], "docs") == 0 && argv[1] != NULL && argv[2] == NULL) {
        return strcmp(argv[1], "--openapi") == 0 ? cli_openapi_main() : cli_docs_main(argv[1]);
    }
    if (strcmp(argv[0], "types") == 0 && argv[1] == NULL) {
        return cli_types_main();
    }
    if (strcmp(argv[0], "version") == 0 || strcmp(argv[0], "--version") == 0) {
        printf("quorate %s\n", q_version());
        return 0;
    }
    if (strcmp(argv[0], "help") == 0 || strcmp(argv[0], "--help") == 0) {
        list_programs(stdout);
        return 0;
    }
    fprintf(stderr, "ERROR: unknown command '%s'\n", argv[0]);
    list_programs(stderr);
    return EXIT_USAGE;
}

int
cli_main(int argc, char **argv)
{
    g_autofree char *name = g_path_get_basename(argc > 0 ? argv[0] : "quorate");
    const CliProgram *program = cli_program_find(name);

    setlocale(LC_ALL, "");
    if (program != NULL) {
        return run_program(program, argv + 1);
    }
    if (strcmp(name, "quorate") == 0) {
        return run_quorate(argv + 1);
    }
    fprintf(stderr, "ERROR: unknown command '%s'\n", name);
    list_programs(stderr);
    return EXIT_USAGE;
}
