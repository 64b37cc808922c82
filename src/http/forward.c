#include "http/forward.h"
#include <gio/gio.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <string.h>
#include "access/core/user_cfg.h"
#include "access/node_ticket.h"
#include "cfs/client/clocks.h"
#include "cluster/host_address.h"
#include "cluster/tunnel_bypass.h"
#include "http/allocation.h"
#include "http/answer.h"
#include "http/apid.h"
#include "http/certificate.h"
#include "http/form.h"
#include "http/head.h"
#include "http/seen.h"
#include "http/upgrade.h"
#include "sys/clock.h"
#include "sys/file.h"
#include "sys/http_response.h"
#include "sys/paths.h"
#include "sys/tcp.h"

enum {
    CONNECT_S = 3,
    NEXT_S = 1, /* until the next address of a node is tried: a link may be down */
    SILENCE_S = 30,
    RECENT_S = 12 * 3600, /* a time of day needs no date */
    PORT = 8006,
    ANSWER_MAX_BYTES = 64 * 1024 * 1024,
};

#define CA_DATA "quorate-ca" /* of a kept connection: the CA file when it was made */
#define LAST_CALL "Connection: close\r\n"

static bool
fail_unreachable(GError **error, int status, const char *node, const char *why)
{
    q_set_error(error, Q_ERROR_UNREACHABLE, "%s (node '%s')", why, node);
    if (error != NULL) {
        q_error_set_http_status(*error, status);
    }
    return false;
}

/* ------------------------------------------------------------------ where it is */

static void
tell_offline(const char *node, int64_t left_at_s, GError **error)
{
    g_autoptr(GDateTime) left = left_at_s > 0 ? g_date_time_new_from_unix_local(left_at_s) : NULL;
    bool recent = q_clock_wall_s() - left_at_s < RECENT_S;
    g_autofree char *since =
        left != NULL ? g_date_time_format(left, recent ? " since %T" : " since %F %T") : NULL;

    api_status(error, Q_ERROR_UNREACHABLE, 595, "No route to host: node '%s' is offline%s", node,
               since != NULL ? since : "");
}

/* Returns: (transfer full): the node's entry in cfsd's list of members; NULL with an error if it
 * has none, or is offline */
static JsonObject *
find_member(const char *node, GError **error)
{
    g_autoptr(CfsClient) cfs = cfs_client_connect("quorate-forward", error);
    g_autoptr(JsonObject) members = cfs != NULL ? cfs_members_with_clocks(cfs, error) : NULL;

    if (members == NULL) {
        return NULL;
    }
    JsonObject *list = q_json_object(members, "nodelist");
    JsonObject *member = list != NULL ? q_json_object(list, node) : NULL;
    if (member == NULL) {
        q_set_error(error, Q_ERROR_INTERNAL, "no such cluster node '%s'", node);
        return NULL;
    }
    if (!q_json_bool(member, "online", false)) {
        tell_offline(node, q_json_int(member, "left_at", 0), error);
        return NULL;
    }
    return json_object_ref(member);
}

/* (element-type char *): by which a member is reached, in the order to be tried. @member:
 * (nullable) */
static GPtrArray *
member_addresses(JsonObject *member, const char *node, GError **error)
{
    if (member == NULL) {
        return NULL;
    }
    JsonArray *known = q_json_array(member, "addresses");
    g_autoptr(GPtrArray) addresses = g_ptr_array_new_with_free_func(g_free);
    for (guint i = 0; known != NULL && i < json_array_get_length(known); i++) {
        g_ptr_array_add(addresses, g_strdup(json_array_get_string_element(known, i)));
    }
    if (addresses->len == 0) {
        fail_unreachable(error, 595, node, "No route to host: the node's address is not known yet");
        return NULL;
    }
    return g_steal_pointer(&addresses);
}

/* Whoever calls may have pushed a cancellable (g_cancellable_push_current()), and so end the wait
 * for a node that is silent. */
static GSocketConnection *
connect_by(const char *node, const char *text, guint timeout_s, GError **error)
{
    g_autoptr(GSocketClient) client = g_socket_client_new();
    g_autofree char *resolved = host_address_is_numeric(text) ? NULL : host_address_of(text, NULL);
    g_autoptr(GInetAddress) ip = g_inet_address_new_from_string(resolved != NULL ? resolved : text);
    g_autoptr(GSocketAddress) address = ip != NULL ? g_inet_socket_address_new(ip, PORT) : NULL;
    g_autoptr(GError) cause = NULL;

    if (address == NULL) {
        fail_unreachable(error, 595, node, "No route to host: its address cannot be resolved");
        return NULL;
    }
    g_socket_client_set_enable_proxy(client, FALSE);
    g_socket_client_set_timeout(client, timeout_s);
    GSocketConnection *connection = g_socket_client_connect(client, G_SOCKET_CONNECTABLE(address),
                                                            g_cancellable_get_current(), &cause);
    if (connection == NULL) {
        bool timed_out = g_error_matches(cause, G_IO_ERROR, G_IO_ERROR_TIMED_OUT);
        bool refused = g_error_matches(cause, G_IO_ERROR, G_IO_ERROR_CONNECTION_REFUSED);
        fail_unreachable(error, timed_out ? 596 : 595, node,
                         timed_out ? "Connection timed out"
                         : refused ? "Connection refused"
                                   : "No route to host");
        return NULL;
    }
    g_socket_set_timeout(g_socket_connection_get_socket(connection), SILENCE_S);
    q_tcp_prepare(g_socket_connection_get_socket(connection));
    return connection;
}

/* The error is that of the address which the node is known by. */
static GSocketConnection *
connect_to(const char *node, const GPtrArray *addresses, GError **error)
{
    g_autoptr(GError) first = NULL;

    for (guint i = 0; i < addresses->len; i++) {
        guint timeout_s = i + 1 < addresses->len ? NEXT_S : CONNECT_S;
        GSocketConnection *connection =
            connect_by(node, addresses->pdata[i], timeout_s, i == 0 ? &first : NULL);
        if (connection != NULL) {
            return connection;
        }
        if (g_cancellable_is_cancelled(g_cancellable_get_current())) {
            break;
        }
    }
    g_propagate_error(error, g_steal_pointer(&first));
    return NULL;
}

/* ------------------------------------------------------------------ who we are */

static GTlsCertificate *
own_certificate(const char *node, GError **error)
{
    g_autoptr(GError) cause = NULL;
    GTlsCertificate *certificate = http_certificate_of_member(node, &cause);

    if (certificate == NULL) {
        q_wrap_error(error, cause, Q_ERROR_UNREACHABLE, "cannot read this node's certificate: %s",
                     cause->message);
    }
    return certificate;
}

/* A node with a custom certificate presents that one. The cluster's CA has not signed it, so it is
 * compared with the copy in the node's directory. A cluster certificate gets here if the system
 * clock is outside its period of validity. */
static gboolean
accept_custom(GTlsConnection *tls, GTlsCertificate *shown, GTlsCertificateFlags flags,
              gpointer node)
{
    g_autofree char *path =
        g_strdup_printf("%s/nodes/%s/pveproxy-ssl.pem", Q_PVE_DIR, (char *)node);
    GList *chain = g_tls_certificate_list_new_from_file(path, NULL);
    bool same = chain != NULL && g_tls_certificate_is_same(chain->data, shown);

    g_list_free_full(chain, g_object_unref);
    return same || http_certificate_is_member(shown, node);
}

static void
free_node_name(gpointer node, GClosure *closure)
{
    g_free(node);
}

static gboolean
accept_any(GTlsConnection *tls, GTlsCertificate *shown, GTlsCertificateFlags flags, gpointer node)
{
    return TRUE;
}

/* TLS with both certificates checked: ours there, the other's here, by its name or by @accept. */
static GIOStream *
start_tls(GSocketConnection *connection, const char *own_node, const char *node, GCallback accept,
          GError **error)
{
    g_autoptr(GError) cause = NULL;
    g_autoptr(GTlsCertificate) own = own_certificate(own_node, error);
    g_autoptr(GTlsDatabase) ca =
        own != NULL ? g_tls_file_database_new(Q_PVE_DIR "/pve-root-ca.pem", &cause) : NULL;
    g_autoptr(GSocketConnectable) identity = g_network_address_new(node, PORT);
    /* Made without a database, it would first read all authorities that this machine trusts. */
    GType type = g_tls_backend_get_client_connection_type(g_tls_backend_get_default());
    g_autoptr(GIOStream) tls =
        ca != NULL ? g_initable_new(type, NULL, &cause, "base-io-stream", connection,
                                    "server-identity", identity, "database", ca, NULL)
                   : NULL;

    if (own == NULL) {
        return NULL;
    }
    if (tls != NULL) {
        g_tls_connection_set_certificate(G_TLS_CONNECTION(tls), own);
        g_signal_connect_data(tls, "accept-certificate", accept, g_strdup(node), free_node_name, 0);
    }
    if (tls == NULL
        || !g_tls_connection_handshake(G_TLS_CONNECTION(tls), g_cancellable_get_current(),
                                       &cause)) {
        bool bad = g_error_matches(cause, G_TLS_ERROR, G_TLS_ERROR_BAD_CERTIFICATE);
        fail_unreachable(error, 596, node, bad ? "certificate verify failed" : cause->message);
        return NULL;
    }
    return g_steal_pointer(&tls);
}

/* ------------------------------------------------------------------ the request */

static bool
put_who(GString *out, const ApiSession *session, const char *node, JsonObject *member, ApiVerb verb,
        const char *path, GError **error)
{
    http_put_header(out, "PVEDisableProxy", "true");
    http_put_header(out, "PVEClientIP", session->client);
    http_put_header(out, "Cookie", session->cookie);
    http_put_header(out, "CSRFPreventionToken", session->csrf);
    http_put_header(out, "Authorization", session->authorization);
    if (session->cookie != NULL || session->authorization != NULL) {
        return true;
    }
    g_autofree char *aad = g_strdup_printf("%s %s %s", api_verb_name(verb), path, node);
    JsonObject *clock = member != NULL ? q_json_object(member, "clock") : NULL;
    g_autofree char *ticket = node_ticket_new(session->node, aad, clock, error);
    if (ticket == NULL) {
        return false;
    }
    g_string_append_printf(out, "Authorization: PVENODE=%s\r\n", ticket);
    if (g_strcmp0(session->user, ACCESS_ROOT) != 0) {
        http_put_header(out, HTTP_FOR_HEADER, session->user);
    }
    return true;
}

/* @session: (nullable): without it, the request has no credentials */
static GString *
request_text(const ApiSession *session, const char *node, JsonObject *member, ApiVerb verb,
             const char *path, JsonObject *parameters, const char *lines, GError **error)
{
    g_autofree char *form = parameters != NULL ? http_form_encode(parameters) : g_strdup("");
    bool body = verb == API_POST || verb == API_PUT;
    GString *out = g_string_new(NULL);

    g_string_append_printf(out, "%s /api2/json%s%s%s HTTP/1.1\r\nHost: %s\r\n%s",
                           api_verb_name(verb), path, !body && *form != '\0' ? "?" : "",
                           body ? "" : form, node, lines);
    if (session != NULL && !put_who(out, session, node, member, verb, path, error)) {
        g_string_free(out, TRUE);
        return NULL;
    }
    if (strstr(lines, "Content-Length") != NULL) {
        g_string_append(out, "\r\n"); /* the body comes later */
    } else if (body) {
        g_string_append_printf(out,
                               "Content-Type: application/x-www-form-urlencoded\r\n"
                               "Content-Length: %zu\r\n\r\n%s",
                               strlen(form), form);
    } else {
        g_string_append(out, "\r\n");
    }
    return out;
}

/* ------------------------------------------------------------------ the answer */

static HttpResponse *
read_response(GIOStream *tls, const char *node, bool may_upgrade, GError **error)
{
    g_autoptr(GError) cause = NULL;
    HttpResponse *response = http_response_read(g_io_stream_get_input_stream(tls), ANSWER_MAX_BYTES,
                                                may_upgrade, &cause);

    if (response == NULL) {
        bool timed_out = g_error_matches(cause, G_IO_ERROR, G_IO_ERROR_TIMED_OUT);
        fail_unreachable(error, timed_out ? 596 : 597, node,
                         timed_out ? "Connection timed out" : cause->message);
    }
    return response;
}

/* ------------------------------------------------------------------ the call */

static bool
say(GIOStream *tls, const GString *request, const char *node, GError **error)
{
    g_autoptr(GError) cause = NULL;

    return g_output_stream_write_all(g_io_stream_get_output_stream(tls), request->str, request->len,
                                     NULL, NULL, &cause)
           || fail_unreachable(error, 596, node, cause->message);
}

/* Returns: (transfer none) */
static GSocket *
socket_of(GIOStream *tls)
{
    g_autoptr(GIOStream) base = NULL;

    g_object_get(tls, "base-io-stream", &base, NULL);
    return g_socket_connection_get_socket(G_SOCKET_CONNECTION(base));
}

/* TLS to the node, and @request said. */
static GIOStream *
open_with(const GString *request, const char *own_node, const char *node,
          const GPtrArray *addresses, GError **error)
{
    g_autoptr(GSocketConnection) connection = connect_to(node, addresses, error);
    g_autoptr(GIOStream) tls =
        connection != NULL ? start_tls(connection, own_node, node, G_CALLBACK(accept_custom), error)
                           : NULL;

    if (tls == NULL || !say(tls, request, node, error)) {
        return NULL;
    }
    if (http_request_allocates(request->str)) { /* TCP's keepalive still finds a dead node */
        g_socket_set_timeout(socket_of(tls), HTTP_ALLOCATION_SILENCE_S);
    }
    return g_steal_pointer(&tls);
}

/* A connection for one call. @given: (nullable): the only address to be used */
static GIOStream *
open_call(const ApiSession *session, const char *node, const char *given, ApiVerb verb,
          const char *path, JsonObject *parameters, const char *lines, GError **error)
{
    g_autoptr(JsonObject) member = find_member(node, given != NULL ? NULL : error);
    g_autoptr(GPtrArray) addresses = given != NULL ? g_ptr_array_new_with_free_func(g_free)
                                                   : member_addresses(member, node, error);
    if (given != NULL) {
        g_ptr_array_add(addresses, g_strdup(given));
    }
    g_autofree char *all = g_strconcat(LAST_CALL, lines, NULL);
    g_autoptr(GString) request =
        addresses != NULL ? request_text(session, node, member, verb, path, parameters, all, error)
                          : NULL;

    return request != NULL ? open_with(request, session->node, node, addresses, error) : NULL;
}

/* Returns: (transfer full): NULL without an error if @tls has died, and a new one is worth a try */
static HttpResponse *
ask_again_by(GIOStream *tls, const GString *request, const char *node, GError **error)
{
    g_autoptr(GError) failed = NULL;
    int64_t begun_ms = q_clock_mono_ms();

    /* Its link may be down, and another one up: the kernel there acknowledges at once, however
     * long the answer takes. */
    g_socket_set_option(socket_of(tls), IPPROTO_TCP, TCP_USER_TIMEOUT, NEXT_S * 1000, NULL);
    g_autoptr(HttpResponse) answer =
        say(tls, request, node, &failed) ? read_response(tls, node, false, &failed) : NULL;

    if (answer != NULL) {
        return g_steal_pointer(&answer);
    }
    bool was_silent = q_clock_mono_ms() - begun_ms > (SILENCE_S - 1) * 1000;
    if (failed != NULL && (was_silent || g_cancellable_is_cancelled(g_cancellable_get_current()))) {
        g_propagate_error(error, g_steal_pointer(&failed));
    }
    return NULL;
}

/* After a key rotation, the other node refuses the certificate that a connection was made with. */
static GIOStream *
take_kept(HttpKept *kept, const char *node, const char *ca)
{
    GIOStream *tls = NULL;

    while ((tls = http_kept_take(kept, node)) != NULL
           && g_strcmp0(g_object_get_data(G_OBJECT(tls), CA_DATA), ca) != 0) {
        g_object_unref(tls);
    }
    return tls;
}

/* Returns: (transfer full): the answer to a GET */
static HttpResponse *
ask_kept(HttpKept *kept, const ApiSession *session, const char *node, const char *path,
         JsonObject *parameters, const char *lines, GError **error)
{
    g_autoptr(JsonObject) member = find_member(node, error);
    g_autoptr(GPtrArray) addresses = member_addresses(member, node, error);
    g_autoptr(GString) request = addresses != NULL ? request_text(session, node, member, API_GET,
                                                                  path, parameters, lines, error)
                                                   : NULL;
    g_autofree char *ca = q_file_read_or_empty(Q_PVE_DIR "/pve-root-ca.pem");
    g_autoptr(GIOStream) tls = request != NULL ? take_kept(kept, node, ca) : NULL;
    g_autoptr(GError) failed = NULL;
    HttpResponse *answer = tls != NULL ? ask_again_by(tls, request, node, &failed) : NULL;

    if (failed != NULL) {
        g_propagate_error(error, g_steal_pointer(&failed));
        return NULL;
    }
    if (tls != NULL && answer == NULL) {
        /* By now the cluster may know that the node is gone. */
        g_clear_object(&tls);
        g_ptr_array_unref(addresses);
        g_autoptr(JsonObject) again = find_member(node, error);
        addresses = member_addresses(again, node, error);
    }
    if (request != NULL && addresses != NULL && answer == NULL) {
        tls = open_with(request, session->node, node, addresses, error);
        answer = tls != NULL ? read_response(tls, node, false, error) : NULL;
    }
    if (answer != NULL && !answer->close) {
        g_object_set_data_full(G_OBJECT(tls), CA_DATA, g_steal_pointer(&ca), g_free);
        http_kept_put(kept, node, g_steal_pointer(&tls));
    }
    return answer;
}

/* A client of cfsd if the call is somebody's who may have seen something; else NULL: tasks among
 * themselves name the versions that they mean, and may be in a hurry. */
static CfsClient *
cfs_of_caller(const ApiSession *session)
{
    return session->origin == API_FROM_HTTP || session->is_cli
               ? cfs_client_connect("quorate-forward", NULL)
               : NULL;
}

/* (transfer full): @lines, and what this node has seen. @cfs: (nullable) */
static char *
with_seen(const char *lines, CfsClient *cfs)
{
    return cfs != NULL ? g_strdup_printf("%s" HTTP_SEEN_HEADER ": %" G_GUINT64_FORMAT "\r\n", lines,
                                         http_seen_await(cfs, 0))
                       : g_strdup(lines);
}

JsonNode *
http_forward_kept(HttpKept *kept, const ApiSession *session, const char *node, ApiVerb verb,
                  const char *path, JsonObject *parameters, ApiExtra *extra, GError **error)
{
    g_autoptr(CfsClient) cfs = cfs_of_caller(session);
    g_autofree char *lines = with_seen("", cfs);
    g_autoptr(HttpResponse) answer = NULL;

    if (kept != NULL && verb == API_GET) {
        answer = ask_kept(kept, session, node, path, parameters, lines, error);
    } else {
        g_autoptr(GIOStream) tls =
            open_call(session, node, NULL, verb, path, parameters, lines, error);
        answer = tls != NULL ? read_response(tls, node, false, error) : NULL;
    }
    if (answer != NULL && cfs != NULL) {
        const char *seen = http_response_header(answer, HTTP_SEEN_HEADER);
        http_seen_await(cfs, seen != NULL ? g_ascii_strtoull(seen, NULL, 10) : 0);
    }
    return answer != NULL
               ? http_answer_read(answer->status, answer->phrase, answer->body, extra, error)
               : NULL;
}

/* @tls: (nullable) */
static JsonNode *
read_answer(GIOStream *tls, const char *node, GError **error)
{
    g_autoptr(HttpResponse) response = tls != NULL ? read_response(tls, node, false, error) : NULL;

    return response != NULL
               ? http_answer_read(response->status, response->phrase, response->body, NULL, error)
               : NULL;
}

JsonNode *
http_forward_unverified(const char *own_node, const char *node, const char *address, ApiVerb verb,
                        const char *path, JsonObject *parameters, GError **error)
{
    g_autoptr(GString) request =
        request_text(NULL, node, NULL, verb, path, parameters, LAST_CALL, error);
    g_autoptr(GSocketConnection) connection =
        request != NULL ? connect_by(node, address, CONNECT_S, error) : NULL;
    g_autoptr(GIOStream) tls =
        connection != NULL ? start_tls(connection, own_node, node, G_CALLBACK(accept_any), error)
                           : NULL;

    return tls != NULL && say(tls, request, node, error) ? read_answer(tls, node, error) : NULL;
}

JsonNode *
http_forward(const ApiSession *session, const char *node, ApiVerb verb, const char *path,
             JsonObject *parameters, ApiExtra *extra, GError **error)
{
    return http_forward_kept(NULL, session, node, verb, path, parameters, extra, error);
}

GIOStream *
http_forward_open(const ApiSession *session, const char *node, ApiVerb verb, const char *path,
                  JsonObject *parameters, const char *lines, GError **error)
{
    g_autoptr(CfsClient) cfs = cfs_of_caller(session);
    g_autofree char *all = with_seen(lines, cfs);
    GIOStream *tls = open_call(session, node, NULL, verb, path, parameters, all, error);

    if (tls != NULL) {
        g_socket_set_timeout(socket_of(tls), 0); /* it may be silent now */
    }
    return tls;
}

/* ------------------------------------------------------------------ tunnels */

static void
expect_bypass(GIOStream *tls)
{
    g_autoptr(GSocketAddress) peer = g_socket_get_remote_address(socket_of(tls), NULL);
    g_autofree char *address = peer != NULL ? g_inet_address_to_string(
                                   g_inet_socket_address_get_address(G_INET_SOCKET_ADDRESS(peer)))
                                            : NULL;

    tunnel_bypass_expect(tls, address != NULL ? address : "");
}

static bool
tunnel_is_open(GIOStream *tls, const char *node, GError **error)
{
    g_autoptr(HttpResponse) response = read_response(tls, node, true, error);

    if (response == NULL) {
        return false;
    }
    if (response->status == 101) {
        expect_bypass(tls);
        return true;
    }
    g_autoptr(JsonNode) answer =
        http_answer_read(response->status, response->phrase, response->body, NULL, error);
    return answer != NULL && fail_unreachable(error, 597, node, "it does not accept tunnels");
}

GIOStream *
http_forward_tunnel(const ApiSession *session, const char *node, const char *address,
                    const char *path, GError **error)
{
    /* As root of this node, whoever has asked for what needs it. */
    ApiSession own = { .node = session->node, .client = session->client };
    g_autoptr(GIOStream) tls =
        open_call(&own, node, address, API_GET, path, NULL,
                  "Upgrade: " HTTP_TUNNEL_PROTOCOL "\r\n" TUNNEL_BYPASS_LINE, error);

    return tls != NULL && tunnel_is_open(tls, node, error) ? g_steal_pointer(&tls) : NULL;
}
