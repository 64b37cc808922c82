#include "witness/client.h"
#include <string.h>
#include "cluster/pinned_tls.h"

enum { ANSWER_MAX_BYTES = 64 * 1024 };

char *
witness_hex(uint64_t number)
{
    return g_strdup_printf("%016" G_GINT64_MODIFIER "x", number);
}

/* ------------------------------------------------------------------ the connection */

static bool
take_error(JsonObject *answer, GError **error)
{
    JsonObject *failure = q_json_object(answer, "error");
    const char *code = failure != NULL ? q_json_string(failure, "code", "") : "";

    if (failure == NULL)
        return true;
    return q_set_error(error,
                       strcmp(code, "DENIED") == 0   ? Q_ERROR_DENIED
                       : strcmp(code, "EXISTS") == 0 ? Q_ERROR_EXISTS
                       : strcmp(code, "IO") == 0     ? Q_ERROR_IO
                                                     : Q_ERROR_INVALID,
                       "the witness responded: %s", q_json_string(failure, "message", "no reason"));
}

JsonObject *
witness_call(const WitnessPeer *peer, JsonObject *question, int timeout_s, GError **error)
{
    g_autofree char *name = g_strdup_printf("the witness '%s'", peer->address);
    PinnedPeer pinned = { name,           peer->address, WITNESS_PORT, peer->fingerprint,
                          peer->identity, timeout_s,     timeout_s };
    g_autoptr(GIOStream) tls = pinned_tls_connect(&pinned, NULL, error);
    g_autofree char *text = q_json_object_text(question, Q_JSON_COMPACT);
    g_autofree char *line = g_strconcat(text, "\n", NULL);
    g_autoptr(GString) got = g_string_new(NULL);
    g_autoptr(GError) why = NULL;
    char buffer[4096];

    if (tls == NULL)
        return NULL;
    bool good = g_output_stream_write_all(g_io_stream_get_output_stream(tls), line, strlen(line),
                                          NULL, NULL, &why);
    while (good && got->len < ANSWER_MAX_BYTES && strchr(got->str, '\n') == NULL) {
        gssize n = g_input_stream_read(g_io_stream_get_input_stream(tls), buffer, sizeof buffer,
                                       NULL, &why);
        if (n <= 0)
            break;
        g_string_append_len(got, buffer, n);
    }
    g_io_stream_close(tls, NULL, NULL);
    g_autoptr(JsonObject) answer =
        strchr(got->str, '\n') != NULL ? q_json_parse_object(got->str, -1, NULL) : NULL;
    if (answer == NULL) {
        q_wrap_error(error, why, Q_ERROR_UNREACHABLE, "the witness '%s' does not respond: %s",
                     peer->address, why != NULL ? why->message : "the connection ended");
        return NULL;
    }
    return take_error(answer, error) ? g_steal_pointer(&answer) : NULL;
}
