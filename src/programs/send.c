/* quorate-send: makes one attempt to deliver a notification. It reads the request
 * (notify/core/request.h) from standard input, and prints the reason if it fails. */
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>
#include "notify/transport.h"
#include "sys/service.h"

int
main(int argc, char **argv)
{
    g_autoptr(GString) input = g_string_new(NULL);
    g_autoptr(GError) error = NULL;
    char buffer[BUFSIZ];
    size_t got;

    if (argc > 1 || isatty(STDIN_FILENO)) {
        g_printerr("quorate-send is run by quorate-schedd. To test a target, use: pvesh create "
                   "/cluster/notifications/targets/NAME/test\n");
        return Q_USAGE_STATUS;
    }
    signal(SIGPIPE, SIG_IGN); /* sendmail may exit before it has read the mail */
    while ((got = fread(buffer, 1, sizeof buffer, stdin)) > 0) {
        g_string_append_len(input, buffer, (gssize)got);
    }
    g_autoptr(JsonObject) request = q_json_parse_object(input->str, (gssize)input->len, &error);
    if (request == NULL || !notify_transport_run(request, &error)) {
        puts(error->message);
        return EXIT_FAILURE;
    }
    return EXIT_SUCCESS;
}
