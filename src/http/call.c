#include <fcntl.h>
#include <string.h>
#include <sys/vfs.h>
#include <unistd.h>
#include "access/core/trail.h"
#include "access/keys.h"
#include "access/login.h"
#include "access/sessions.h"
#include "access/users.h"
#include "api/access/methods.h"
#include "api/audit.h"
#include "api/cluster/metrics.h"
#include "api/permission.h"
#include "api/storage/methods.h"
#include "api/tasks.h"
#include "backup/files/restore.h"
#include "http/call_priv.h"
#include "http/credentials.h"
#include "http/download.h"
#include "http/form.h"
#include "http/forward.h"
#include "http/gzip.h"
#include "http/html.h"
#include "http/reply.h"
#include "http/upload.h"
#include "sys/clock.h"
#include "sys/log.h"
#include "sys/paths.h"

enum { PACK_MIN_BYTES = 1024 };

void
http_call_free(Call *call)
{
    g_free(call->path);
    g_free(call->query);
    g_free(call->content_type);
    g_bytes_unref(call->body);
    g_free(call->user);
    g_free(call->client);
    g_free(call->member);
    g_free(call->claimed_user);
    g_free(call->claimed_member);
    g_free(call->reject);
    g_free(call->cookie);
    g_free(call->authorization);
    g_free(call->csrf);
    ticket_free(call->ticket);
    g_free(call->last_event);
    g_free(call->on_behalf);
    g_free(call->caller);
    g_free(call->text);
    g_free(call->set_cookie);
    g_clear_pointer(&call->packed, g_bytes_unref);
    g_clear_pointer(&call->plain, g_bytes_unref);
    g_clear_pointer(&call->stream, api_stream_unref);
    g_free(call->websocket);
    g_free(call->console);
    g_clear_object(&call->onward);
    g_clear_object(&call->upload);
    g_clear_pointer(&call->unread, g_byte_array_unref);
    http_answer_clear(&call->answer);
    g_free(call);
}

/* ------------------------------------------------------------------ in a thread */

static JsonObject *
read_parameters(const Call *call, GError **error)
{
    g_autoptr(JsonObject) raw = json_object_new();
    gsize length;
    const char *body = g_bytes_get_data(call->body, &length);
    bool json =
        call->content_type != NULL && g_str_has_prefix(call->content_type, "application/json");

    if (!http_form_decode(call->query, raw, error)) {
        return NULL;
    }
    if (length > 0 && json) {
        return http_json_decode(body, length, raw, error) ? g_steal_pointer(&raw) : NULL;
    }
    g_autofree char *form = g_strndup(body != NULL ? body : "", length);
    return http_form_decode(form, raw, error) ? g_steal_pointer(&raw) : NULL;
}

/* Sets call->user and call->member from the ticket or token. quorate-proxyd can only refuse: it
 * rejects bad CSRF tokens, and a node must also have shown it a certificate with the same name.
 * Invalid credentials of a user only set call->reject, because some methods need no login. */
static bool
authenticate(Call *call, GError **error)
{
    bool is_node = call->authorization != NULL && g_str_has_prefix(call->authorization, "PVENODE=");
    g_autofree char *request =
        g_strdup_printf("%s %s %s", api_verb_name(call->verb), call->path, call->apid->node);
    const HttpProof proof = { call->cookie, call->authorization, call->on_behalf, request };
    g_autofree char *user = NULL, *node = NULL;
    g_autoptr(GError) failed = NULL;

    call->ticket = http_credentials_ticket(call->cookie, call->authorization);
    if (call->user != NULL || (call->reject != NULL && !is_node)) {
        return true;
    }
    if (!http_verify(call->apid->verifier, &proof, &user, &node, &failed)
        || (call->ticket != NULL && !sessions_check(call->ticket, &failed))) {
        if (is_node || failed->code != Q_ERROR_UNAUTHENTICATED) {
            return q_propagate_error(error, &failed);
        }
        call->reject = g_strdup(failed->message);
        return true;
    }
    if (is_node && (call->reject != NULL || g_strcmp0(node, call->claimed_member) != 0)) {
        return q_set_error(error, Q_ERROR_UNAUTHENTICATED,
                           "permission denied - invalid PVENODE ticket");
    }
    if (is_node) {
        g_clear_pointer(&call->authorization, g_free); /* good for this one call */
        g_clear_pointer(&call->cookie, g_free);
    }
    call->user = g_steal_pointer(&user);
    call->member = g_steal_pointer(&node);
    return true;
}

/* Whoever was disabled or deleted since is nobody, at once.
 * @users: (out) (transfer full): set if they were read */
static bool
judge_user(const Call *call, const ApiMethod *method, UserCfg **users, GError **error)
{
    if (method->access != NULL && api_access_is_world(method->access)) {
        return true;
    }
    if (call->reject != NULL) {
        return q_set_error(error, Q_ERROR_UNAUTHENTICATED, "%s", call->reject);
    }
    if (call->user == NULL) {
        return q_set_error(error, Q_ERROR_UNAUTHENTICATED, "No ticket");
    }
    /* Commands and nodes are root whatever user.cfg says: one of them has to mend it. */
    if (strcmp(call->user, ACCESS_ROOT) == 0 && (call->member != NULL || call->is_local_root)) {
        return true;
    }
    g_autoptr(GError) refusal = NULL;

    *users = users_read();
    return access_check_user(*users, call->user, q_clock_wall_s(), &refusal)
           || (keys_are_readable(error) && q_propagate_error(error, &refusal));
}

/* ------------------------------------------------------------------ the console's cookie */

/* Whoever has the cookie renews it, or ends it, without having seen what is in it. That the header
 * Quorate-Page is there proves that no other site's page asks. */
static void
use_cookie_as_password(Call *call, JsonObject *raw)
{
    HttpCredentials shown = http_credentials_read(call->cookie, NULL);

    if (shown.kind == HTTP_TICKET && !json_object_has_member(raw, "password")) {
        g_autoptr(Ticket) ticket = ticket_parse(shown.text, NULL);
        json_object_set_string_member(raw, "password", shown.text);
        if (ticket != NULL && !json_object_has_member(raw, "username")) {
            json_object_set_string_member(raw, "username", ticket->data);
        }
    }
    http_credentials_clear(&shown);
}

#define COOKIE_RULES "; Path=/; Secure; HttpOnly; SameSite=Strict"

static void
move_ticket_to_cookie(Call *call, JsonNode *answer)
{
    JsonObject *data = JSON_NODE_HOLDS_OBJECT(answer) ? json_node_get_object(answer) : NULL;
    const char *ticket = data != NULL ? q_json_string(data, "ticket", NULL) : NULL;

    if (ticket != NULL && !q_json_bool(data, "NeedTFA", false)) {
        g_autofree char *escaped = g_uri_escape_string(ticket, ":@/+=!", FALSE);
        call->set_cookie = g_strconcat("PVEAuthCookie=", escaped, COOKIE_RULES, NULL);
        json_object_remove_member(data, "ticket");
    }
}

/* ------------------------------------------------------------------ the call */

/* A log as a file of text. */
static char *
download_text(JsonNode *lines)
{
    GString *text = g_string_new(NULL);
    JsonArray *array = q_json_rows(lines);

    for (guint i = 0; array != NULL && i < json_array_get_length(array); i++) {
        g_string_append_printf(text, "%s\n",
                               q_json_string(json_array_get_object_element(array, i), "t", ""));
    }
    return g_string_free(text, FALSE);
}

typedef struct {
    ApiSession session; /* first: what api/ hands back is this */
    Call *call;
} Session;

static ApiSession
session_of(Call *call, const ApiHost *with)
{
    return (ApiSession){ .host = with,
                         .user = call->user,
                         .client = call->client,
                         .node = call->apid->node,
                         .view = call->apid->view,
                         .origin = API_FROM_HTTP,
                         .caller = call->is_console ? API_CALLER_CONSOLE : API_CALLER_CLIENT,
                         .no_forward = call->forwarded,
                         .cookie = call->cookie,
                         .authorization = call->authorization,
                         .csrf = call->csrf,
                         .ticket = call->ticket };
}

/* A websocket or a download from another node: the connection itself, instead of an answer. */
static JsonNode *
forward_connection(const ApiSession *session, const char *node, ApiVerb verb, const char *path,
                   JsonObject *parameters, ApiExtra *extra, GError **error)
{
    Call *call = ((const Session *)session)->call;

    call->onward = http_forward_open(session, node, verb, path, parameters,
                                     call->websocket != NULL ? call->websocket : "", error);
    return call->onward != NULL ? q_json_node_null() : NULL;
}

static const ApiHost connection_host = { .forward = forward_connection };

/* These methods read through /etc/pve, where every file looks absent while quorate-cfsd is down. */
static bool
reads_mount(const ApiMethod *method)
{
    return method->verb == API_GET && method->path != NULL
           && strcmp(method->path, "/access/ticket") != 0
           && (g_str_has_prefix(method->path, "/access/")
               || g_str_has_prefix(method->path, "/pools"));
}

/* As api_call(), but fails unless /etc/pve stays mounted throughout: clients take an empty list for
 * deleted objects. A descriptor of the old mount also reveals a restart that has completed. */
static JsonNode *
call_while_mounted(const ApiSession *session, const ApiMethod *method, JsonObject *raw,
                   ApiExtra *extra, GError **error)
{
    int fd = open(Q_PVE_DIR "/.members", O_PATH | O_CLOEXEC);

    if (fd >= 0) {
        g_autoptr(JsonNode) answer = api_call(session, method, raw, extra, error);
        struct statfs info;
        bool is_mounted = fstatfs(fd, &info) == 0;

        close(fd);
        if (is_mounted) {
            return g_steal_pointer(&answer);
        }
        g_clear_error(error);
    }
    q_set_error(error, Q_ERROR_INTERNAL, "cannot read " Q_PVE_DIR " (is quorate-cfsd running?)");
    return NULL;
}

/* Ansible's proxmox_firewall (community.proxmox 1.5.0) expects a new rule at the top, as in Proxmox
 * VE, and then moves it. Otherwise it fails, or moves another rule. */
static bool
drop_rule_position(const Call *call, JsonObject *raw)
{
    if (!call->is_proxmoxer || call->verb != API_POST || !json_object_has_member(raw, "pos")
        || !q_matches(".*/firewall/(rules|groups/.+)", call->method->path)) {
        return false;
    }
    json_object_remove_member(raw, "pos");
    return true;
}

static JsonNode *
run_method(Call *call, JsonObject *raw, ApiExtra *extra, GError **error)
{
    bool logs_in =
        call->is_page && call->verb == API_POST && strcmp(call->path, "/access/ticket") == 0;
    if (logs_in) {
        use_cookie_as_password(call, raw);
    }
    const ApiMethod *method = call->is_metrics ? &api_metrics_prometheus
                                               : api_find(call->verb, call->path, true, raw, error);

    if (call->is_page && method == &api_access_ticket_get) {
        method = &api_access_greeting;
    } else if (logs_in && json_object_get_size(raw) == 0) {
        /* The page cannot see whether it has a cookie. Having none is no error: it gets null. */
        method = &api_access_ticket_get;
    }
    call->method = method;
    g_autoptr(UserCfg) users = NULL;
    if (method == NULL || !judge_user(call, method, &users, error)) {
        return NULL;
    }
    Session whole = { .call = call };
    bool enters = call->is_websocket && g_str_has_suffix(method->path, "/vncwebsocket");
    whole.session = session_of(call, enters ? &connection_host : &call->apid->host);
    whole.session.last_event = call->last_event;
    whole.session.stream = call->verb == API_GET ? &call->stream : NULL;
    whole.session.console = enters ? &call->console : NULL;
    if (method == &api_storage_upload && json_object_has_member(raw, "tmpfilename")) {
        json_object_remove_member(raw, "tmpfilename"); /* only take_upload() may say it */
    }
    if (method == &api_tasks_log && q_json_bool(raw, "download", false)
        && !json_object_has_member(raw, "start") && !json_object_has_member(raw, "limit")) {
        call->download = true;
        json_object_remove_member(raw, "download");
        json_object_set_int_member(raw, "limit", 0);
    }
    bool ignores_pos = drop_rule_position(call, raw);
    extra->users = users;
    JsonNode *answer = reads_mount(method)
                           ? call_while_mounted(&whole.session, method, raw, extra, error)
                           : api_call(&whole.session, method, raw, extra, error);
    extra->users = NULL;
    if (ignores_pos && extra->caution == nullptr) {
        extra->caution = g_strdup(
            "pos: is ignored for python-requests, so the rule comes first; move it with moveto");
    }
    return answer;
}

/* Only those that were judged, and are limited by that. Who failed is nobody: a name that he makes
 * up gets no share of the log. */
static void
audit_login(const Call *call, JsonObject *raw, JsonNode *answer, const GError *error)
{
    JsonObject *data =
        answer != NULL && JSON_NODE_HOLDS_OBJECT(answer) ? json_node_get_object(answer) : NULL;
    bool refused = q_error_has_reason(error, Q_REASON_LOGIN_REFUSED);

    if (data != NULL ? q_json_bool(data, "NeedTFA", false) : !refused) {
        return;
    }
    api_audit(&(ApiAudit){ .user = data != NULL ? q_json_string(data, "username", NULL) : NULL,
                           .client = call->client,
                           .verb = call->verb,
                           .path = call->path,
                           .method = call->method,
                           .raw = raw,
                           .error = error,
                           .is_login = true });
}

/* Who did what, from where, with which result. */
static void
audit(const Call *call, JsonObject *raw, const ApiExtra *extra, const GError *error)
{
    if (call->verb == API_GET) {
        return;
    }
    g_autofree char *parameters =
        raw != NULL ? api_audit_parameters(call->method, raw) : g_strdup("");
    const char *end = error != NULL ? error->message : extra->upid != NULL ? extra->upid : "done";
    g_autofree char *path = trail_shown(call->path, TRAIL_TEXT_BYTES);
    g_autofree char *result = trail_shown(end, TRAIL_TEXT_BYTES);
    GString *line = g_string_new(NULL);
    g_string_printf(line, "%s %s by %s from %s:%s: %s", api_verb_name(call->verb), path,
                    call->user != NULL ? call->user : "-",
                    call->client != NULL ? call->client : "-", parameters, result);
    /* Nothing that a caller writes may look like a failed login of somebody (access/login.h). */
    g_string_replace(line, "rhost=", "rhost:", 0);
    q_info("%s", line->str);
    g_string_free(line, TRUE);
    /* Of what was forwarded the node that was asked has it. */
    if (!call->forwarded && call->user != NULL && !call->is_login
        && strcmp(call->path, "/access/ticket") != 0) {
        api_audit(&(ApiAudit){ .user = call->user,
                               .client = call->client,
                               .verb = call->verb,
                               .path = call->path,
                               .method = call->method,
                               .raw = raw,
                               .upid = extra->upid,
                               .error = error });
    }
}

/* Here, where it holds up nobody else. */
static void
pack(Call *call)
{
    const char *body = call->text != NULL ? call->text : call->answer.body;
    size_t length = body != NULL ? strlen(body) : 0;

    if (call->takes_gzip && length > PACK_MIN_BYTES) {
        call->packed = http_gzip(body, length);
    }
}

/* Tunnels are for nodes among themselves. */
static void
judge_tunnel(Call *call)
{
    g_autoptr(GError) error = NULL;

    if (authenticate(call, &error)
        && (g_strcmp0(call->user, ACCESS_ROOT) != 0 || call->member == NULL)) {
        q_set_error(&error, Q_ERROR_DENIED, "only nodes of this cluster may open tunnels");
    }
    if (error != NULL) {
        call->answer = http_answer_error(call->format, error);
    }
    g_idle_add(http_call_done, call);
}

/* What many get is put together and packed once for all of them. */
static void
share(Call *call, GBytes *text)
{
    bool packed = call->takes_gzip && g_bytes_get_size(text) > PACK_MIN_BYTES;
    GBytes *body = http_shared_body(call->apid->shared, text, call->format, packed);

    *(packed ? &call->packed : &call->plain) = body;
    call->answer = (HttpAnswer){ .status = 200, .phrase = g_strdup("OK") };
}

static void
answer_metrics(Call *call, GBytes *text)
{
    if (call->takes_gzip) {
        call->packed = http_gzip(g_bytes_get_data(text, NULL), g_bytes_get_size(text));
    } else {
        call->plain = g_bytes_ref(text);
    }
    call->answer = (HttpAnswer){ .status = 200, .phrase = g_strdup("OK") };
}

/* Nobody has tried to say who asks: the phrase tells it all, and clients expect no more. */
static bool
is_nobody(const Call *call, const GError *error)
{
    return call->format == HTTP_JSON && call->user == NULL && call->reject == NULL
           && call->method != NULL && !api_access_is_world(call->method->access)
           && q_error_http_status(error) == 401;
}

/* If quorate-cfsd has stopped during the call, whatever was read through /etc/pve looked absent. */
static void
confirm_missing(GError **error)
{
    g_autoptr(GError) outage = NULL;

    if (g_error_matches(*error, Q_ERROR, Q_ERROR_NOT_FOUND) && !keys_are_readable(&outage)) {
        g_clear_error(error);
        q_propagate_error(error, &outage);
    }
}

void
http_call_work(gpointer data, gpointer unused)
{
    Call *call = data;
    g_autoptr(GError) error = NULL;
    ApiExtra extra = { .total = -1,
                       .takes_text = call->format == HTTP_JSON || call->format == HTTP_EXTJS };

    if (call->is_tunnel) {
        judge_tunnel(call);
        return;
    }
    g_autoptr(JsonObject) raw = authenticate(call, &error) ? read_parameters(call, &error) : NULL;
    g_autoptr(JsonNode) answer = raw != NULL ? run_method(call, raw, &extra, &error) : NULL;

    confirm_missing(&error);
    if (call->method == &api_access_ticket_delete && (answer != NULL || call->is_page)) {
        call->set_cookie = g_strdup("PVEAuthCookie=; Max-Age=0" COOKIE_RULES);
    }
    audit(call, raw, &extra, error);
    if (call->is_login) {
        audit_login(call, raw, answer, error);
    }
    g_free(extra.upid);
    if (answer == NULL) {
        g_clear_pointer(&call->stream, api_stream_unref);
        call->answer = call->forwarded ? http_answer_error_to_node(call->format, error)
                                       : http_answer_error(call->format, error);
        if (is_nobody(call, error)) {
            g_clear_pointer(&call->answer.body, g_free);
        }
    } else if (call->download) {
        call->text = download_text(answer);
    } else if (call->is_metrics) {
        answer_metrics(call, extra.text);
    } else if (extra.text != NULL) {
        share(call, extra.text);
    } else if (call->stream == NULL) {
        if (call->is_page) {
            move_ticket_to_cookie(call, answer);
        }
        call->answer = call->format == HTTP_HTML
                           ? http_html_answer(call->path, call->method, answer)
                           : http_answer_ok(call->format, answer, &extra);
    }
    g_free(extra.changes);
    g_free(extra.caution);
    g_clear_pointer(&extra.statements, json_array_unref);
    g_clear_pointer(&extra.text, g_bytes_unref);
    pack(call);
    g_idle_add(http_call_done, call);
}

/* ------------------------------------------------------------------ uploads */

/* Asked when the file begins: may it come, and where does it go? */
static char *
upload_target(JsonObject *fields, gpointer data, GError **error)
{
    static const char *const wanted[] = { "node", "storage", "content", "filename" };
    Call *call = data;
    ApiSession session = session_of(call, &call->apid->host);
    g_autoptr(JsonObject) raw = json_object_new();

    for (size_t i = 0; i < G_N_ELEMENTS(wanted); i++) {
        if (json_object_has_member(fields, wanted[i])) {
            json_object_set_member(raw, wanted[i], json_object_dup_member(fields, wanted[i]));
        }
    }
    g_autoptr(JsonNode) path = api_call(&session, &api_storage_upload_target, raw, NULL, error);
    return path != NULL ? json_node_dup_string(path) : NULL;
}

/* Returns: the node that is to have it, if it is another one */
static const char *
upload_goes_to(const Call *call, JsonObject *raw)
{
    const char *node = q_json_string(raw, "node", "localhost");

    return strcmp(node, "localhost") == 0 || strcmp(node, call->apid->node) == 0 ? NULL : node;
}

static bool
open_upload_at(Call *call, const char *node, GError **error)
{
    ApiSession session = session_of(call, &call->apid->host);
    g_autofree char *lines = g_strdup_printf("Content-Type: %s\r\nContent-Length: %zu\r\n",
                                             call->content_type, call->upload_length);

    if (call->forwarded) {
        return q_set_error(error, Q_ERROR_INTERNAL, "proxy loop detected");
    }
    call->onward = http_forward_open(&session, node, call->verb, call->path, NULL, lines, error);
    return call->onward != NULL;
}

static JsonNode *
take_upload(Call *call, JsonObject *raw, ApiExtra *extra, GError **error)
{
    const ApiMethod *method = api_find(call->verb, call->path, true, raw, error);
    g_autofree char *path = NULL;

    g_autoptr(UserCfg) users = NULL;
    if (method == NULL || !judge_user(call, method, &users, error)) {
        return NULL;
    }
    call->method = method;
    const char *node = upload_goes_to(call, raw);
    if (node != NULL) {
        return open_upload_at(call, node, error) ? q_json_node_null() : NULL;
    }
    if (!http_upload_receive(call->upload, call->unread, call->content_type, call->upload_length,
                             upload_target, call, raw, &path, error)) {
        return NULL;
    }
    ApiSession session = session_of(call, &call->apid->host);
    json_object_set_string_member(raw, "tmpfilename", path);
    JsonNode *answer = api_call(&session, method, raw, extra, error);
    if (answer == NULL) {
        unlink(path);
    }
    return answer;
}

/* Sends call->answer on the connection that was taken, and closes that. */
static void
answer_and_close(Call *call)
{
    HttpReply reply = { .status = call->answer.status,
                        .phrase = call->answer.phrase,
                        .type = http_format_type(call->format),
                        .framed = call->format == HTTP_HTMLJS,
                        .length = strlen(call->answer.body),
                        .close = true };
    g_autoptr(GString) text = g_string_new(NULL);

    http_reply_put(text, &reply, q_clock_wall_s());
    g_string_append(text, call->answer.body);
    http_upload_answer(call->upload, text->str, text->len);
    g_clear_object(&call->upload);
}

gpointer
http_call_upload(gpointer data)
{
    Call *call = data;
    g_autoptr(GError) error = NULL;
    ApiExtra extra = { .total = -1 };
    g_autoptr(JsonObject) raw = json_object_new();
    g_autoptr(JsonNode) answer =
        authenticate(call, &error) && http_form_decode(call->query, raw, &error)
            ? take_upload(call, raw, &extra, &error)
            : NULL;

    if (call->onward == NULL) {
        audit(call, raw, &extra, error);
        call->answer = answer != NULL ? http_answer_ok(call->format, answer, &extra)
                                      : http_answer_error(call->format, error);
        answer_and_close(call);
    }
    g_free(extra.upid);
    g_idle_add(http_call_done, call);
    return NULL;
}

/* ------------------------------------------------------------------ downloads */

static JsonNode *
run_download(Call *call, HttpDownload *download, GError **error)
{
    g_autoptr(JsonObject) raw = authenticate(call, error) ? read_parameters(call, error) : nullptr;
    g_autoptr(UserCfg) users = nullptr;

    call->method = raw != nullptr ? api_find(call->verb, call->path, true, raw, error) : nullptr;
    if (call->method == nullptr || !judge_user(call, call->method, &users, error)) {
        return nullptr;
    }
    Session whole = { session_of(call, &connection_host), call };
    whole.session.download =
        &(FileRestoreOutput){ http_download_begin, http_download_write, download };
    return api_call(&whole.session, call->method, raw, nullptr, error);
}

gpointer
http_call_download(gpointer data)
{
    Call *call = data;
    HttpDownload download = { call->upload };
    g_autoptr(GError) error = nullptr;
    g_autoptr(JsonNode) answer = run_download(call, &download, &error);

    if (download.has_begun) {
        if (answer == nullptr) {
            q_warn("a download of %s was aborted: %s", call->user, error->message);
        }
        http_download_end(&download, answer != nullptr);
    } else if (call->onward == nullptr) {
        call->answer = answer != nullptr
                           ? http_answer_ok(call->format, answer, &(ApiExtra){ .total = -1 })
                           : http_answer_error(call->format, error);
        answer_and_close(call);
    }
    g_idle_add(http_call_done, call);
    return nullptr;
}
