#include <stdio.h>
#include <string.h>
#include "sys/clock.h"
#include "sys/log.h"
#include "sys/loop.h"
#include "sys/record.h"
#include "sys/service.h"
#include "sys/version.h"
#include "witness/port.h"
#include "witness/server.h"
#include "witness/store.h"
#include "witness/tls.h"

static const char usage[] =
    "usage: quorate-witnessd [--state FOLDER] [--port N]            serve\n"
    "       quorate-witnessd [--state FOLDER] [--port N] setup ADDRESS [--force]\n"
    "                                      print a token for 'pvecm qdevice setup'\n"
    "       quorate-witnessd --version\n";

enum { EXIT_USAGE = 255 };

typedef struct {
    char *state;
    int port;
    gboolean force, version;
} Options;

static int
set_up(const Options *options, const char *address)
{
    g_autoptr(GError) error = NULL;
    g_autofree char *secret = NULL, *fingerprint = NULL;

    if (strpbrk(address, "# \t") != NULL || *address == '\0') {
        fprintf(stderr, "'%s' is not an address\n", address);
        return EXIT_USAGE;
    }
    if (!witness_store_setup(options->state, options->force, q_clock_wall_s(), &secret,
                             &fingerprint, &error)) {
        fprintf(stderr, "%s\n", error->message);
        return 1;
    }
    bool v6 = strchr(address, ':') != NULL && *address != '[';
    g_autofree char *host =
        options->port == WITNESS_PORT
            ? g_strdup(address)
            : g_strdup_printf("%s%s%s:%d", v6 ? "[" : "", address, v6 ? "]" : "", options->port);
    printf("%s#%s#%s\n", host, fingerprint, secret);
    return 0;
}

static int
serve(const Options *options)
{
    g_autoptr(GError) error = NULL;
    g_autoptr(WitnessServer) server = NULL;

    q_log_init("quorate-witnessd");
    server = witness_server_new(options->state, (uint16_t)options->port, &error);
    if (server == NULL) {
        q_err("cannot start: %s", error->message);
        return g_error_matches(error, Q_ERROR, Q_ERROR_UNSUPPORTED) ? Q_EXIT_NEWER_DATA : 1;
    }
    q_notify("READY=1");
    return q_loop_run();
}

int
witness_main(int argc, char **argv)
{
    Options options = { .port = WITNESS_PORT };
    GOptionEntry entries[] = {
        { "state", 0, 0, G_OPTION_ARG_FILENAME, &options.state, "folder", "FOLDER" },
        { "port", 0, 0, G_OPTION_ARG_INT, &options.port, "TCP port", "N" },
        { "force", 0, 0, G_OPTION_ARG_NONE, &options.force, "replace the cluster that it serves",
          NULL },
        { "version", 0, 0, G_OPTION_ARG_NONE, &options.version,
          "print the versions of the program and of its TLS library", NULL },
        { NULL },
    };
    g_autoptr(GOptionContext) context =
        g_option_context_new("[setup ADDRESS] - the witness of an even cluster");
    g_autoptr(GError) error = NULL;
    int status = EXIT_USAGE;

    g_option_context_set_summary(context, usage);
    g_option_context_add_main_entries(context, entries, NULL);
    bool understood = g_option_context_parse(context, &argc, &argv, &error);
    if (options.state == NULL)
        options.state = g_strdup(WITNESS_STATE_DIR);
    if (!understood)
        fprintf(stderr, "%s\n%s", error->message, usage);
    else if (options.port < 1 || options.port > 65535)
        fprintf(stderr, "port %d: expected 1 to 65535\n", options.port);
    else if (options.version)
        status =
            printf("quorate-witnessd %s, with GnuTLS %s\n", q_version(), gnutls_check_version(NULL))
            < 0;
    else if (argc == 1)
        status = serve(&options);
    else if (argc == 3 && strcmp(argv[1], "setup") == 0)
        status = set_up(&options, argv[2]);
    else
        fputs(usage, stderr);
    g_free(options.state);
    return status;
}
