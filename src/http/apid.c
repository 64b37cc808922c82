#include "http/apid.h"
#include <pwd.h>
#include <string.h>
#include <unistd.h>
#include "access/keys.h"
#include "access/login.h"
#include "access/users.h"
#include "api/call.h"
#include "ops/cluster/certs.h"
#include "ops/cluster/membership.h"
#include "api/permission.h"
#include "api/tasks.h"
#include "console/port.h"
#include "http/credentials.h"
#include "http/events.h"
#include "http/form.h"
#include "http/forward.h"
#include "http/gzip.h"
#include "http/key_upkeep.h"
#include "http/rejoin.h"
#include "http/call_priv.h"
#include "http/server.h"
#include "http/session_upkeep.h"
#include "http/splice.h"
#include "http/upgrade.h"
#include "http/upstream.h"
#include "http/websocket.h"
#include "monitor/views/samples.h"
#include "monitor/views/latest.h"
#include "sys/clock.h"
#include "sys/file.h"
#include "sys/log.h"
#include "sys/log_queue.h"
#include "sys/loop.h"
#include "sys/paths.h"
#include "sys/process.h"
#include "sys/service.h"

#define STRANGERS "" /* all calls without a login, as one caller */

enum {
    THREADS_MAX = 64,
    WAITING_MAX = 256,
    CALLS_MAX = THREADS_MAX - 4, /* the rest is root's, and other nodes' */
    CALLS_OF_ONE_MAX = CALLS_MAX / 2,
    LOGINS_OF_ONE_MAX = 16, /* and other calls of an address without a login */
    UPLOADS_MAX = 8,
    UPLOADS_OF_ONE_MAX = UPLOADS_MAX / 2,
    UPLOADS_OF_USERS_MAX = UPLOADS_MAX - 1,
    LOGIN_DELAY_MS = 3000,
    CONSOLE_TRIES = 600,
    CONSOLE_STEP_MS = 50,
    STREAM_SILENCE_S = 150,
    DOWNLOAD_SILENCE_S = 600,
    HOUSE_MS = 60 * 1000,
    HOUSE_RETRY_MS = 1000,
};

/* ------------------------------------------------------------------ in the main loop */

static gboolean
send_answer(gpointer data)
{
    Call *call = data;
    bool text = call->text != NULL;
    const char *body = text ? call->text : call->answer.body;
    g_autoptr(GBytes) bytes = call->packed != NULL ? g_bytes_ref(call->packed)
                              : call->plain != NULL
                                  ? g_bytes_ref(call->plain)
                                  : g_bytes_new(body, body != NULL ? strlen(body) : 0);

    const char *type = text ? "text/plain"
                       : call->is_metrics && call->answer.status == 200
                           ? HTTP_METRICS_TYPE
                           : http_format_type(call->format);

    if (text) {
        http_request_add_header(call->request, "Content-Disposition",
                                "attachment; filename=\"task.log\"");
    }
    if (call->packed != NULL) {
        http_request_add_header(call->request, "Content-Encoding", "gzip");
    }
    if (call->set_cookie != NULL) {
        http_request_add_header(call->request, "Set-Cookie", call->set_cookie);
    }
    if (call->answer.status == 429) {
        http_request_add_header(call->request, "Retry-After", "10");
    }
    http_request_answer_bytes(call->request, text ? 200 : call->answer.status,
                              text ? "OK" : call->answer.phrase, type, bytes);
    http_call_free(call);
    return G_SOURCE_REMOVE;
}

static void
refuse(HttpRequest *request, HttpFormat format, QError code, int status, const char *text)
{
    g_autoptr(GError) error = NULL;

    q_set_error(&error, code, "%s", text);
    q_error_set_http_status(error, status);
    HttpAnswer answer = http_answer_error(format, error);
    http_request_answer(request, answer.status, answer.phrase, http_format_type(format),
                        answer.body, strlen(answer.body));
    http_answer_clear(&answer);
}

/* The task that serves the console may still be on its way to its socket. */
static GIOStream *
connect_to_console(const char *socket)
{
    HttpUpstream *console = http_upstream_new(socket);
    GIOStream *stream = http_upstream_connect(console);

    http_upstream_free(console);
    return stream;
}

static WebsocketStatus
console_farewell(const char *socket, char **why)
{
    bool denied = false;

    *why = console_farewell_take(socket, &denied);
    return *why == NULL ? WEBSOCKET_ENDED : denied ? WEBSOCKET_SHOWN_OUT : WEBSOCKET_FAILED;
}

static gboolean
enter_console(gpointer data)
{
    Call *call = data;
    GIOStream *stream = connect_to_console(call->console);

    if (stream == NULL && console_socket_is_awaited(call->console)
        && call->tries++ < CONSOLE_TRIES) {
        return G_SOURCE_CONTINUE;
    }
    if (stream != NULL) {
        http_websocket_start(call->request, stream, console_farewell, call->console);
    } else {
        refuse(call->request, call->format, Q_ERROR_UNREACHABLE, 500,
               "this console has been closed: open it again");
    }
    http_call_free(call);
    return G_SOURCE_REMOVE;
}

/* The other node's answer to the handshake is the client's. */
static void
pass_on(Call *call)
{
    HttpSplice options = { .silence_s =
                               call->is_file_download ? DOWNLOAD_SILENCE_S : STREAM_SILENCE_S,
                           .one_way = call->is_file_download,
                           .from_a_max = call->upload_length };
    GIOStream *client = g_steal_pointer(&call->upload);

    if (client != NULL) {
        options.from_a = g_steal_pointer(&call->unread);
    } else {
        client = http_request_take(call->request, &options.from_a);
    }
    http_splice(client, g_steal_pointer(&call->onward), &options);
    http_call_free(call);
}

/* Returns: (transfer full): whose call it is: a user with all tokens, or an address; NULL: root */
static char *
caller_of(const Call *call)
{
    if (g_strcmp0(call->claimed_user, ACCESS_ROOT) == 0 || call->claimed_member != NULL) {
        return NULL;
    }
    return call->claimed_user != NULL ? access_owner(call->claimed_user)
                                      : g_strdup(call->client != NULL ? call->client : "");
}

/* Strangers count as one, too: logins that a directory lets wait must not keep out who is in.
 * Returns: false: too many */
static bool
enter_call(Call *call)
{
    g_autofree char *caller = caller_of(call);
    Apid *apid = call->apid;

    if (caller == NULL) {
        return true;
    }
    call->is_stranger = call->claimed_user == NULL;
    if (call->is_stranger && !http_callers_enter(apid->strangers, caller)) {
        return false;
    }
    if (!http_callers_enter(apid->callers, call->is_stranger ? STRANGERS : caller)) {
        if (call->is_stranger) {
            http_callers_leave(apid->strangers, caller);
        }
        return false;
    }
    call->caller = g_steal_pointer(&caller);
    return true;
}

/* It has its connection and a thread for itself. */
static bool
is_transfer(const Call *call)
{
    return call->upload_length > 0 || call->is_file_download;
}

static void
leave_call(Call *call)
{
    Apid *apid = call->apid;

    if (is_transfer(call)) {
        http_callers_leave(apid->uploaders, call->caller);
        return;
    }
    http_callers_leave(apid->callers, call->is_stranger ? STRANGERS : call->caller);
    if (call->is_stranger) {
        http_callers_leave(apid->strangers, call->caller);
    }
}

/* A failed login waits here, where it holds nothing but memory. */
gboolean
http_call_done(gpointer data)
{
    Call *call = data;

    if (call->caller != NULL) {
        leave_call(call);
    }
    if (is_transfer(call)) {
        call->apid->uploads--;
    }
    if (call->is_tunnel && call->answer.body == NULL) {
        http_tunnel_serve(call->request, call->path, call->member);
        http_call_free(call);
    } else if (call->onward != NULL) {
        pass_on(call);
    } else if (is_transfer(call)) {
        http_call_free(call); /* answered already */
    } else if (call->console != NULL) {
        if (enter_console(call) == G_SOURCE_CONTINUE) {
            g_timeout_add(CONSOLE_STEP_MS, enter_console, call);
        }
    } else if (call->stream != NULL) {
        http_events_start(call->request, g_steal_pointer(&call->stream),
                          call->ticket != NULL ? call->ticket->session : NULL);
        http_call_free(call);
    } else if (call->is_login && call->answer.status == 401
               && strcmp(call->answer.phrase, LOGIN_OUTLIVED) != 0) {
        g_timeout_add(LOGIN_DELAY_MS, send_answer, call);
    } else {
        send_answer(call);
    }
    return G_SOURCE_REMOVE;
}

/* A form cannot send our page's header, but browsers tell where it is from: no other site's page
 * can log somebody in. */
static bool
is_own_page(const HttpRequest *request, HttpFormat format)
{
    return http_request_header(request, "Quorate-Page") != NULL
           || (format == HTTP_HTML
               && g_strcmp0(http_request_header(request, "Sec-Fetch-Site"), "same-origin") == 0);
}

static char *
copy_header(const HttpRequest *request, const char *name)
{
    const char *value = http_request_header(request, name);

    return value != NULL && *value != '\0' ? g_strdup(value) : NULL;
}

static void
begin_transfer(Call *call)
{
    if (call->apid->uploads >= UPLOADS_MAX) {
        refuse(call->request, call->format, Q_ERROR_BUSY, 503,
               "too many uploads and downloads at once, try again later");
        http_call_free(call);
        return;
    }
    g_autofree char *caller = caller_of(call);
    if (caller != NULL && !http_callers_enter(call->apid->uploaders, caller)) {
        refuse(call->request, call->format, Q_ERROR_BUSY, 503,
               "too many uploads and downloads of yours at once, try again later");
        http_call_free(call);
        return;
    }
    call->caller = g_steal_pointer(&caller);
    call->apid->uploads++;
    call->upload = http_request_take(call->request, &call->unread);
    g_thread_unref(g_thread_new(
        "transfer", call->is_file_download ? http_call_download : http_call_upload, call));
}

static char *
websocket_lines(const HttpRequest *request)
{
    static const char *const names[] = { "Sec-WebSocket-Key", "Sec-WebSocket-Protocol" };
    GString *lines = g_string_new("Upgrade: websocket\r\nSec-WebSocket-Version: 13\r\n");

    for (size_t i = 0; i < G_N_ELEMENTS(names); i++) {
        const char *value = http_request_header(request, names[i]);
        if (value != NULL) {
            g_string_append_printf(lines, "%s: %s\r\n", names[i], value);
        }
    }
    return g_string_free(lines, FALSE);
}

static bool
peer_is_known(const Apid *apid, const HttpRequest *request, bool *is_root)
{
    uid_t uid;

    if (!http_request_peer_uid(request, &uid)) {
        return false;
    }
    *is_root = uid == 0;
    return uid == 0 || (apid->has_proxy && uid == apid->proxy_uid);
}

/* All that the worker needs: the request itself is the main loop's. */
static Call *
read_call(Apid *apid, HttpRequest *request, ApiVerb verb, const char *path, HttpFormat format)
{
    Call *call = g_new0(Call, 1);

    call->apid = apid;
    call->request = request;
    call->format = format;
    call->verb = verb;
    call->path = g_strdup(path);
    call->query = g_strdup(http_request_query(request));
    call->content_type = copy_header(request, "Content-Type");
    call->body = g_bytes_ref(http_request_body(request));
    call->claimed_user = copy_header(request, HTTP_USER_HEADER);
    call->client = copy_header(request, HTTP_CLIENT_HEADER);
    call->claimed_member = copy_header(request, HTTP_NODE_HEADER);
    call->reject = copy_header(request, HTTP_REJECT_HEADER);
    call->forwarded = http_request_header(request, HTTP_FORWARDED_HEADER) != NULL;
    call->cookie = copy_header(request, "Cookie");
    call->authorization = copy_header(request, "Authorization");
    call->csrf = copy_header(request, "CSRFPreventionToken");
    call->upload_length = http_request_upload_bytes(request);
    call->is_tunnel = call->upload_length == 0 && http_wants_tunnel(request);
    call->is_file_download = verb == API_GET && call->upload_length == 0 && !call->is_tunnel
                             && g_str_has_suffix(path, "/file-restore/download");
    call->last_event = copy_header(request, "Last-Event-ID");
    call->on_behalf = copy_header(request, HTTP_FOR_HEADER);
    call->takes_gzip = http_request_takes_gzip(request);
    bool is_ticket =
        strcmp(path, "/access/ticket") == 0 || strcmp(path, "/access/openid/login") == 0;
    call->is_login = verb == API_POST && is_ticket;
    call->is_page = is_ticket && is_own_page(request, format);
    call->is_console = http_request_header(request, "Quorate-Page") != nullptr;
    const char *agent = http_request_header(request, "User-Agent");
    call->is_proxmoxer = agent != nullptr && g_str_has_prefix(agent, "python-requests/");
    call->is_metrics =
        verb == API_GET && strcmp(http_request_path(request), HTTP_METRICS_PATH) == 0;
    call->is_websocket = http_request_is_websocket(request);
    call->websocket = call->is_websocket ? websocket_lines(request) : NULL;
    return call;
}

/* Root may act as any user. With no user, address or credentials it acts as itself. */
static void
trust_root(Call *call)
{
    if (call->claimed_user == NULL && call->client == NULL && call->cookie == NULL
        && call->authorization == NULL) {
        call->claimed_user = g_strdup(ACCESS_ROOT);
    }
    call->user = g_strdup(call->claimed_user);
    call->is_local_root = call->client == NULL && g_strcmp0(call->user, ACCESS_ROOT) == 0;
}

static void
on_request(HttpRequest *request, gpointer data)
{
    Apid *apid = data;
    HttpFormat format = HTTP_JSON;
    const char *path = http_format_of(http_request_path(request), &format);
    bool is_root = false;
    ApiVerb verb;

    if (!peer_is_known(apid, request, &is_root)) {
        refuse(request, format, Q_ERROR_DENIED, 403, "this socket is for root and quorate-proxyd");
        return;
    }
    if (path == NULL || !api_verb_parse(http_request_verb(request), &verb)) {
        refuse(request, format, Q_ERROR_UNSUPPORTED, 501, "no such uri");
        return;
    }
    if (g_thread_pool_unprocessed(apid->pool) > WAITING_MAX) {
        refuse(request, format, Q_ERROR_BUSY, 503, "too many calls at once, try again");
        return;
    }
    Call *call = read_call(apid, request, verb, path, format);

    if (is_root) {
        trust_root(call);
    }
    if (is_transfer(call)) {
        begin_transfer(call);
        return;
    }
    if (!enter_call(call)) {
        refuse(request, format, Q_ERROR_BUSY, 503, "too many calls of yours at once, try again");
        http_call_free(call);
        return;
    }
    g_thread_pool_push(apid->pool, call, NULL);
}

/* ------------------------------------------------------------------ the daemon */

/* Keys and certificates that are missing or old, joins that were interrupted: at the start, as soon
 * as something can be written, then once a minute. */
static bool
keep_house(JobRun *run, GError **failure)
{
    Apid *apid = run->data;
    CfsClient *cfs = run->cfs;
    g_autoptr(GError) error = NULL;

    if (!cluster_certs_ensure(cfs, apid->node, NULL, &error)) {
        if (error->code != Q_ERROR_INVALID) { /* that lasts, so an early retry would not help */
            return q_propagate_error(failure, &error);
        }
        q_warn("certificates: %s", error->message);
        g_clear_error(&error);
    }
    cluster_upkeep(apid->upkeep, cfs, apid->node);
    if (keys_rotate(cfs, &error)) {
        q_info("rotated the ticket key");
    } else if (error != NULL && !g_error_matches(error, Q_ERROR, Q_ERROR_CONFLICT)) {
        q_warn("cannot rotate the ticket key: %s", error->message);
    }
    run->again_ms = HOUSE_MS;
    return true;
}

static const JobRow house_job = {
    .name = "certificates",
    .action = "renew this node's certificates",
    .run = keep_house,
    .needs = JOB_NEEDS_QUORUM,
    .interval_ms = HOUSE_RETRY_MS,
    .deadline_ms = 10 * 60 * 1000,
};

static JsonNode *
forward(const ApiSession *session, const char *node, ApiVerb verb, const char *path,
        JsonObject *parameters, ApiExtra *extra, GError **error)
{
    const Apid *apid = (const Apid *)session->host;

    return http_forward_kept(apid->kept, session, node, verb, path, parameters, extra, error);
}

int
http_apid_main(void)
{
    g_autoptr(GError) error = NULL;
    Apid apid = { .host = { .forward = forward, .tunnel = http_forward_tunnel },
                  .kept = http_kept_new(),
                  .verifier = http_verifier_new(),
                  .node = q_node_name(),
                  .upkeep = cluster_upkeep_new() };
    struct passwd *proxy = getpwnam(HTTP_PROXY_USER);

    q_log_init("quorate-apid");
    q_log_never_block();
    apid.has_proxy = proxy != NULL;
    apid.proxy_uid = proxy != NULL ? proxy->pw_uid : 0;
    if (proxy == NULL) {
        q_warn("no user '" HTTP_PROXY_USER "': only root may call");
    }
    apid.view = view_new("quorate-apid");
    view_announce_logs(apid.view);
    Runner *runner = runner_new("quorate-apid", Q_CFS_SOCKET);
    monitor_samples_record(runner, apid.view);
    verdict_latest_start(runner, apid.view);
    apid.shared = http_shared_new();
    apid.callers = http_callers_new(CALLS_OF_ONE_MAX, CALLS_MAX);
    apid.strangers = http_callers_new(LOGINS_OF_ONE_MAX, CALLS_MAX);
    apid.uploaders = http_callers_new(UPLOADS_OF_ONE_MAX, UPLOADS_OF_USERS_MAX);
    apid.pool = g_thread_pool_new(http_call_work, &apid, THREADS_MAX, FALSE, NULL);
    apid.server = http_server_new(on_request, &apid);
    g_autoptr(QFileLock) lock = q_service_lock("apid", &error);
    if (lock == NULL || !http_server_listen_unix(apid.server, Q_APID_SOCKET, &error)) {
        q_err("%s", error->message);
        return 1;
    }
    runner_wake(runner_add(runner, &house_job, &apid), 0);
    runner_add(runner, &http_session_job, NULL);
    runner_add(runner, &http_key_job, NULL);
    runner_add(runner, &http_rejoin_job, NULL);
    runner_start(runner);
    q_notify("READY=1");
    return q_loop_run();
}
