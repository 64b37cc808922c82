#include "cluster/join_client.h"
#include <string.h>
#include "base/error_json.h"
#include "cluster/pinned_tls.h"
#include "sys/http_response.h"
#include "sys/version.h"

#define ANSWER_MAX (1024 * 1024) /* bytes */

enum { CONNECT_TIMEOUT_S = 10 }; /* who mistyped an address sits there and waits */

struct JoinClient {
    char *host;
    char *fingerprint; /* NULL: not known */
    char *ticket, *csrf;
};

JoinClient *
join_client_new(const char *host, const char *fingerprint)
{
    JoinClient *client = g_new0(JoinClient, 1);

    client->host = g_strdup(host);
    client->fingerprint = g_strdup(fingerprint);
    return client;
}

void
join_client_free(JoinClient *client)
{
    if (client == NULL)
        return;
    g_free(client->host);
    g_free(client->fingerprint);
    g_free(client->ticket);
    g_free(client->csrf);
    g_free(client);
}

void
join_client_trust(JoinClient *client, const char *fingerprint)
{
    g_free(client->fingerprint);
    client->fingerprint = g_strdup(fingerprint);
}

/* ------------------------------------------------------------------ the connection */

static GIOStream *
open_tls(const JoinClient *client, const char *fingerprint, char **shown, GError **error)
{
    g_autofree char *name = g_strdup_printf("'%s'", client->host);
    PinnedPeer peer = { name, client->host,      JOIN_PORT,          fingerprint,
                        NULL, CONNECT_TIMEOUT_S, JOIN_CALL_TIMEOUT_S };

    return pinned_tls_connect(&peer, shown, error);
}

char *
join_client_look(JoinClient *client, GError **error)
{
    char *shown = NULL;
    g_autoptr(GIOStream) tls = open_tls(client, NULL, &shown, error);

    if (tls != NULL)
        g_io_stream_close(tls, NULL, NULL);
    return shown;
}

/* ------------------------------------------------------------------ one request, one answer */

static char *
request_text(const JoinClient *client, const char *verb, const char *path, JsonObject *parameters)
{
    g_autofree char *body =
        parameters != NULL ? q_json_object_text(parameters, Q_JSON_COMPACT) : NULL;
    bool v6 = strchr(client->host, ':') != NULL;
    GString *text = g_string_new(NULL);

    g_string_append_printf(text, "%s /api2/json%s HTTP/1.1\r\nHost: %s%s%s:%d\r\n", verb, path,
                           v6 ? "[" : "", client->host, v6 ? "]" : "", JOIN_PORT);
    g_string_append_printf(text, "User-Agent: quorate/%s\r\nConnection: close\r\n", q_version());
    if (client->ticket != NULL)
        g_string_append_printf(text, "Cookie: PVEAuthCookie=%s\r\nCSRFPreventionToken: %s\r\n",
                               client->ticket, client->csrf);
    if (body != NULL)
        g_string_append_printf(text, "Content-Type: application/json\r\nContent-Length: %zu\r\n",
                               strlen(body));
    else if (strcmp(verb, "POST") == 0)
        g_string_append(text, "Content-Length: 0\r\n");
    g_string_append_printf(text, "\r\n%s", body != NULL ? body : "");
    return g_string_free(text, FALSE);
}

static QError
code_of(int status)
{
    switch (status) {
    case 400:
        return Q_ERROR_INVALID;
    case 401:
        return Q_ERROR_UNAUTHENTICATED;
    case 403:
        return Q_ERROR_DENIED;
    case 404:
    case 501:
        return Q_ERROR_UNSUPPORTED;
    default:
        return Q_ERROR_IO;
    }
}

/* What the host said, and what it blames. */
static void
set_refusal(GError **error, int status, JsonObject *answer, const char *phrase)
{
    JsonObject *errors = answer != NULL ? q_json_object(answer, "errors") : NULL;
    bool blames = errors != NULL && json_object_get_size(errors) > 0;
    /* The message repeats the first blame. */
    g_autofree char *message =
        g_strdup(answer != NULL && !blames ? q_json_string(answer, "message", phrase) : phrase);

    q_set_error(error, code_of(status), "%s", g_strstrip(message));
    q_error_read_reasons(error, answer);
    if (!blames)
        return;
    g_autoptr(GList) names = g_list_sort(json_object_get_members(errors), (GCompareFunc)strcmp);
    for (GList *name = names; name != NULL; name = name->next) {
        g_autofree char *why = g_strdup(q_json_string(errors, name->data, ""));
        q_error_blame(error, name->data, "%s", g_strchomp(why));
    }
}

JsonNode *
join_client_call(JoinClient *client, const char *verb, const char *path, JsonObject *parameters,
                 GError **error)
{
    g_autofree char *request = request_text(client, verb, path, parameters);
    g_autoptr(GError) why = NULL;

    if (client->fingerprint == NULL) {
        q_set_error(error, Q_ERROR_DENIED, "the certificate of '%s' is not trusted", client->host);
        return NULL;
    }
    g_autoptr(GIOStream) tls = open_tls(client, client->fingerprint, NULL, error);
    if (tls == NULL)
        return NULL;
    if (!g_output_stream_write_all(g_io_stream_get_output_stream(tls), request, strlen(request),
                                   NULL, NULL, &why)) {
        q_wrap_error(error, why, Q_ERROR_UNKNOWN, "sending to '%s': %s", client->host,
                     why->message);
        return NULL;
    }
    g_autoptr(HttpResponse) response =
        http_response_read(g_io_stream_get_input_stream(tls), ANSWER_MAX, false, &why);
    if (response == NULL) {
        if (why->domain != Q_ERROR)
            g_prefix_error(&why, "no answer from '%s': ", client->host);
        q_wrap_error(error, why, Q_ERROR_UNKNOWN, "%s", why->message);
        return NULL;
    }
    gsize length = 0;
    const char *body = g_bytes_get_data(response->body, &length);
    g_autoptr(JsonObject) answer =
        length > 0 ? q_json_parse_object(body, (gssize)length, NULL) : NULL;
    if (response->status != 200) {
        set_refusal(error, response->status, answer, response->phrase);
        return NULL;
    }
    if (answer == NULL || !json_object_has_member(answer, "data")) {
        q_set_error(error, Q_ERROR_UNKNOWN, "'%s' responded without data", client->host);
        return NULL;
    }
    return json_node_copy(json_object_get_member(answer, "data"));
}

bool
join_client_login(JoinClient *client, const char *user, const char *password, GError **error)
{
    g_autoptr(JsonObject) parameters = json_object_new();

    json_object_set_string_member(parameters, "username", user);
    json_object_set_string_member(parameters, "password", password);
    g_autoptr(JsonNode) data =
        join_client_call(client, "POST", "/access/ticket", parameters, error);
    if (data == NULL)
        return q_prefix_error(error, "login on '%s' as %s: ", client->host, user);
    JsonObject *login = JSON_NODE_HOLDS_OBJECT(data) ? json_node_get_object(data) : NULL;
    if (login == NULL || q_json_string(login, "ticket", NULL) == NULL)
        return q_set_error(error, Q_ERROR_UNAUTHENTICATED, "login on '%s' returned no ticket",
                           client->host);
    if (q_json_bool(login, "NeedTFA", false))
        return q_set_error(error, Q_ERROR_UNSUPPORTED,
                           "%s on '%s' needs a second factor; join with a token: pvecm token", user,
                           client->host);
    client->ticket = g_strdup(q_json_string(login, "ticket", ""));
    client->csrf = g_strdup(q_json_string(login, "CSRFPreventionToken", ""));
    return true;
}
