#include "cli/session.h"
#include <stdio.h>
#include <string.h>
#include <termios.h>
#include <unistd.h>
#include "access/core/user_cfg.h"
#include "api/audit.h"
#include "http/forward.h"
#include "sys/process.h"

enum { SECRET_MAX_BYTES = 4096 };

static char *
ask_secret(const char *prompt, GError **error)
{
    struct termios before, silent;
    char line[SECRET_MAX_BYTES];

    if (!isatty(STDIN_FILENO)) {
        /* Scripts pipe it in: one line. */
        if (fgets(line, sizeof line, stdin) == NULL) {
            q_set_error(error, Q_ERROR_INVALID, "%s: nothing on standard input", prompt);
            return NULL;
        }
        line[strcspn(line, "\n")] = '\0';
        return g_strdup(line);
    }
    tcgetattr(STDIN_FILENO, &before);
    silent = before;
    silent.c_lflag &= ~(tcflag_t)ECHO;
    tcsetattr(STDIN_FILENO, TCSAFLUSH, &silent); /* discards input, so the prompt follows it */
    fprintf(stderr, "%s: ", prompt);
    fflush(stderr);
    bool got = fgets(line, sizeof line, stdin) != NULL;
    tcsetattr(STDIN_FILENO, TCSAFLUSH, &before);
    fputc('\n', stderr);
    if (!got) {
        q_set_error(error, Q_ERROR_INVALID, "%s: no input", prompt);
        return NULL;
    }
    line[strcspn(line, "\n")] = '\0';
    char *secret = g_strdup(line);
    explicit_bzero(line, sizeof line);
    return secret;
}

static const ApiHost host = { .forward = http_forward,
                              .tunnel = http_forward_tunnel,
                              .ask = ask_secret };

const ApiHost *
cli_host(void)
{
    return &host;
}

const ApiSession *
cli_session(void)
{
    static ApiSession session; /* the process is one command of one user */

    if (session.host == NULL) {
        session = (ApiSession){ .host = &host,
                                .user = ACCESS_ROOT,
                                .node = q_node_name(),
                                .origin = API_FROM_COMMAND,
                                .is_cli = true };
    }
    return &session;
}

JsonNode *
cli_call(const ApiSession *session, const ApiMethod *method, JsonObject *raw, GError **error)
{
    ApiExtra extra = { .total = -1 };
    g_autoptr(GError) cause = NULL;
    JsonNode *answer = api_call(session, method, raw, &extra, &cause);

    if (method->verb != API_GET || method->needs_quorum) {
        api_audit(&(ApiAudit){ .user = session->user,
                               .program = g_get_prgname(),
                               .verb = method->verb,
                               .method = method,
                               .raw = raw,
                               .upid = extra.upid,
                               .error = cause });
    }
    g_free(extra.upid);
    g_free(extra.changes);
    g_free(extra.caution);
    g_clear_pointer(&extra.statements, json_array_unref);
    if (cause != NULL) {
        g_propagate_error(error, g_steal_pointer(&cause));
    }
    return answer;
}
