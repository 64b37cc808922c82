#include "api/call.h"
#include <stdio.h>
#include <string.h>
#include <unistd.h>
#include "access/sessions.h"
#include "access/users.h"
#include "api/answer.h"
#include "api/await.h"
#include "api/caution.h"
#include "api/compat.h"
#include "api/hidden_vms.h"
#include "api/permission.h"
#include "api/protection.h"
#include "api/version_gate.h"
#include "base/json_write.h"
#include "cfs/client/author.h"
#include "cfs/client/cluster_version.h"
#include "cfs/client/conditions.h"
#include "cfs/client/text.h"
#include "monitor/core/finding.h"
#include "ops/ha/tasks.h"
#include "preflight/consequence.h"
#include "sys/clock.h"
#include "sys/log.h"
#include "sys/process.h"
#include "task/list.h"

enum { VIEW_WAIT_MS = 10000, AGAIN_TRIES = 50, AGAIN_MS = 10 };

struct ApiCallPriv {
    const ApiSession *session;
    ApiArgs *args;
    Ops ops;
    UserCfg *users;
    int64_t total;
    char *task_type, *task_id;
    const char *instead_of_task;
    ClusterView *view; /* of this call alone */
    bool takes_text;
    GBytes *text;
    char *changes;
    char *caution;
    JsonArray *statements;
    JsonArray *deferred_cautions;
};

/* ------------------------------------------------------------------ what run may use */

Ops *
api_ops(ApiCall *call)
{
    return &call->priv->ops;
}

CfsClient *
api_cfs(ApiCall *call, GError **error)
{
    return ops_cfs(api_ops(call), error);
}

ClusterView *
api_view(ApiCall *call, GError **error)
{
    ClusterView *view = call->priv->session->view;

    if (view == NULL && call->priv->view == NULL) {
        call->priv->view = view_new("quorate");
    }
    bool shared = view != NULL;
    view = shared ? view : call->priv->view;
    if (!view_wait(view, VIEW_WAIT_MS, error)) {
        return NULL;
    }
    if (shared) {
        view_sync(view);
    }
    return view;
}

JsonNode *
api_text(ApiCall *call, GBytes *text, GError **error)
{
    g_autoptr(GBytes) own = text;
    gsize length;

    if (call->priv->takes_text) {
        call->priv->text = g_steal_pointer(&own);
        return q_json_node_null();
    }
    const char *json = g_bytes_get_data(own, &length);
    return q_json_parse(json, (gssize)length, error);
}

bool
api_given(const ApiCall *call, const char *name)
{
    return g_hash_table_contains(call->priv->args->given, name);
}

const char *
api_given_text(const ApiCall *call, const char *name)
{
    return api_given(call, name) ? g_hash_table_lookup(call->priv->args->texts, name) : NULL;
}

bool
api_check_digest(const char *given, const char *actual, GError **error)
{
    return given == NULL || strcmp(given, actual) == 0
           || q_set_error(
               error, Q_ERROR_CONFLICT,
               "detected modified configuration - file changed by other user? Try again.");
}

void
api_say(const char *line, gpointer call)
{
    ops_say(line, api_ops(call));
}

void
api_log(ApiCall *call, const char *format, ...)
{
    va_list args;

    va_start(args, format);
    g_autofree char *line = g_strdup_vprintf(format, args);
    va_end(args);
    api_say(line, call);
}

void
api_warn(ApiCall *call, const char *format, ...)
{
    va_list args;

    va_start(args, format);
    g_autofree char *text = g_strdup_vprintf(format, args);
    va_end(args);
    ops_warn(api_ops(call), "%s", text);
}

void
api_caution(ApiCall *call, const char *text)
{
    char *earlier = call->priv->caution;

    api_warn(call, "%s", text);
    /* A method that is retried after a conflict repeats its warnings. */
    if (earlier == NULL || strstr(earlier, text) == NULL) {
        call->priv->caution =
            earlier != NULL ? g_strjoin("\n", earlier, text, NULL) : g_strdup(text);
        g_free(earlier);
    }
}

void
api_caution_with(ApiCall *call, JsonObject *statement)
{
    g_autofree char *line = finding_line(statement);

    api_caution(call, line);
    json_object_set_string_member(statement, "warning", line);
    if (call->priv->statements == NULL) {
        call->priv->statements = json_array_new();
    }
    json_array_add_object_element(call->priv->statements, json_object_ref(statement));
}

void
api_defer_cautions(ApiCall *call, JsonArray *consequences)
{
    g_clear_pointer(&call->priv->deferred_cautions, json_array_unref);
    call->priv->deferred_cautions = consequences_to_warn_of(consequences);
}

bool
api_has_deferred_cautions(const ApiCall *call)
{
    return call->priv->deferred_cautions != NULL;
}

void
api_give_deferred_cautions(ApiCall *call)
{
    g_autoptr(JsonArray) list = g_steal_pointer(&call->priv->deferred_cautions);

    for (guint i = 0; list != NULL && i < json_array_get_length(list); i++) {
        JsonObject *consequence = json_array_get_object_element(list, i);
        g_autofree char *more = consequence_more_line(consequence);

        api_caution_with(call, consequence);
        if (more != NULL) {
            api_caution(call, more);
        }
    }
}

static const UserCfg *
call_users(ApiCall *call)
{
    if (call->priv->users == NULL) {
        call->priv->users = users_read();
    }
    return call->priv->users;
}

bool
api_is_root(const ApiCall *call)
{
    return g_strcmp0(call->user, ACCESS_ROOT) == 0;
}

bool
api_has_root_rights(ApiCall *call)
{
    const AccessToken *token = call->user != NULL && g_str_has_prefix(call->user, ACCESS_ROOT "!")
                                   ? g_hash_table_lookup(call_users(call)->tokens, call->user)
                                   : NULL;

    return api_is_root(call) || (token != NULL && !token->separated);
}

bool
api_may(ApiCall *call, const char *path, const char *privileges)
{
    g_auto(GStrv) names = g_strsplit(privileges, ",", -1);

    for (char **name = names; *name != NULL; name++) {
        g_strstrip(*name);
    }
    return api_is_root(call)
           || (call->user != NULL
               && access_holds(call_users(call), call->user, path, (const char *const *)names,
                               false));
}

VmFilter *
api_vm_filter(ApiCall *call)
{
    return call->user == nullptr || api_is_root(call) ? nullptr
                                                      : vm_filter_new(call_users(call), call->user);
}

bool
api_denied(GError **error, const char *path, const char *privilege)
{
    return q_set_error(error, Q_ERROR_DENIED, "Permission check failed (%s, %s)", path, privilege);
}

bool
api_require(ApiCall *call, const char *privilege, GError **error, const char *path_format, ...)
{
    va_list args;

    va_start(args, path_format);
    g_autofree char *path = g_strdup_vprintf(path_format, args);
    va_end(args);
    return api_may(call, path, privilege) || api_denied(error, path, privilege);
}

bool
api_status(GError **error, QError code, int http_status, const char *format, ...)
{
    if (error != NULL) {
        va_list args;
        va_start(args, format);
        g_autofree char *text = g_strdup_vprintf(format, args);
        va_end(args);
        q_set_error(error, code, "%s", text);
        q_error_set_http_status(*error, http_status);
    }
    return false;
}

ApiStream *
api_stream(ApiCall *call, GError **error)
{
    const ApiSession *session = call->priv->session;

    if (session->stream == NULL) {
        q_set_error(error, Q_ERROR_UNSUPPORTED, "this response is a stream: request it over HTTP");
        return NULL;
    }
    *session->stream = api_stream_new(call->user, session->last_event);
    return api_stream_ref(*session->stream);
}

const Ticket *
api_ticket(const ApiCall *call)
{
    return call->priv->session->ticket;
}

const struct FileRestoreOutput *
api_download_output(const ApiCall *call)
{
    return call->priv->session->download;
}

bool
api_recheck_caller(ApiCall *call, GError **error)
{
    g_clear_pointer(&call->priv->users, user_cfg_free);
    return (api_ticket(call) == nullptr || sessions_check(api_ticket(call), error))
           && (api_is_root(call)
               || access_check_user(call_users(call), call->user, q_clock_wall_s(), error));
}

void
api_open_console(ApiCall *call, char *socket)
{
    if (call->priv->session->console != NULL) {
        *call->priv->session->console = socket;
    } else {
        g_free(socket);
    }
}

void
api_set_total(ApiCall *call, int64_t total)
{
    call->priv->total = total;
}

void
api_set_changes(ApiCall *call, const char *changes)
{
    g_free(call->priv->changes);
    call->priv->changes = g_strdup(changes);
}

void
api_set_task(ApiCall *call, const char *type, const char *id)
{
    if (type != NULL) {
        g_free(call->priv->task_type);
        call->priv->task_type = g_strdup(type);
    }
    if (id != NULL) {
        g_free(call->priv->task_id);
        call->priv->task_id = g_strdup(id);
    }
}

void
api_skip_task(ApiCall *call, const char *answer)
{
    call->priv->instead_of_task = answer;
}

char *
api_ask_secret(ApiCall *call, const char *prompt, GError **error)
{
    const ApiHost *host = call->priv->session->host;

    if (!call->is_cli || host == NULL || host->ask == NULL) {
        q_set_error(error, Q_ERROR_INVALID,
                    "%s is missing, and there is no terminal to prompt for it", prompt);
        return NULL;
    }
    return host->ask(prompt, error);
}

JsonNode *
api_call_on(const ApiSession *session, const char *node, ApiVerb verb, const char *path,
            JsonObject *parameters, GError **error)
{
    if (strcmp(node, session->node) != 0) {
        if (session->host == NULL || session->host->forward == NULL) {
            q_set_error(error, Q_ERROR_UNREACHABLE,
                        "this program cannot forward requests to other nodes");
            return NULL;
        }
        return session->host->forward(session, node, verb, path, parameters, NULL, error);
    }
    g_autoptr(JsonObject) raw = json_object_new();
    g_autoptr(GList) names = parameters != NULL ? json_object_get_members(parameters) : NULL;
    for (GList *item = names; item != NULL; item = item->next) {
        json_object_set_member(raw, item->data, json_object_dup_member(parameters, item->data));
    }
    const ApiMethod *method = api_find(verb, path, false, raw, error);
    return method != NULL ? api_call(session, method, raw, NULL, error) : NULL;
}

JsonNode *
api_on_node(ApiCall *call, const char *node, ApiVerb verb, const char *path, JsonObject *parameters,
            GError **error)
{
    return api_call_on(call->priv->session, node, verb, path, parameters, error);
}

ApiSession
api_root_session(const ApiCall *call)
{
    const ApiSession *session = call->priv->session;

    return (ApiSession){ .host = session->host,
                         .user = ACCESS_ROOT,
                         .client = session->client,
                         .node = session->node,
                         .origin = API_FROM_COMMAND,
                         .view = session->view };
}

JsonNode *
api_as_node(ApiCall *call, const char *node, ApiVerb verb, const char *path, JsonObject *parameters,
            GError **error)
{
    ApiSession own = api_root_session(call);

    return api_call_on(&own, node, verb, path, parameters, error);
}

GIOStream *
api_tunnel(ApiCall *call, const char *node, const char *address, const char *path, GError **error)
{
    const ApiSession *session = call->priv->session;

    if (session->host == NULL || session->host->tunnel == NULL) {
        q_set_error(error, Q_ERROR_UNREACHABLE,
                    "this program cannot forward requests to other nodes");
        return NULL;
    }
    CfsClient *cfs = api_cfs(call, NULL);
    if (cfs != NULL && !cluster_version_check_peer(cfs, node, error)) {
        return NULL;
    }
    return session->host->tunnel(session, node, address, path, error);
}

/* ------------------------------------------------------------------ what workflows may use */

static JsonNode *
host_call_node(gpointer call, const char *node, const char *verb_name, const char *path,
               JsonObject *parameters, GError **error)
{
    ApiVerb verb = API_GET;

    api_verb_parse(verb_name, &verb);
    return api_as_node(call, node, verb, path, parameters, error);
}

static GIOStream *
host_tunnel(gpointer call, const char *node, const char *address, const char *path, GError **error)
{
    return api_tunnel(call, node, address, path, error);
}

static char *
host_ask_secret(gpointer call, const char *prompt, GError **error)
{
    return api_ask_secret(call, prompt, error);
}

static void
init_ops(ApiCall *call)
{
    static const OpsHost host = { host_call_node, host_tunnel, host_ask_secret };
    FILE *warn = call->is_task ? stdout : call->is_cli ? stderr : NULL;

    call->priv->ops = (Ops){ .node = call->node,
                             .is_cli = call->is_cli,
                             .is_task = call->is_task,
                             .log = call->is_cli && call->method->talks ? stdout : warn,
                             .warn = warn,
                             .host = &host,
                             .data = call };
}

/* ------------------------------------------------------------------ placing */

static bool
allow_login(const ApiCall *call, GError **error)
{
    if (call->method->access == NULL) {
        return q_set_error(error, Q_ERROR_INTERNAL,
                           "access denied: the method defines no permission");
    }
    if (call->user == NULL && !api_access_is_world(call->method->access)) {
        return q_set_error(error, Q_ERROR_UNAUTHENTICATED, "No ticket");
    }
    if (call->user != NULL && strchr(call->user, '!') != NULL && call->method->no_token) {
        return q_set_error(error, Q_ERROR_DENIED,
                           "Permission check failed (URI '%s' not available with API token, need "
                           "proper ticket.",
                           call->method->path);
    }
    return true;
}

static bool
allow(ApiCall *call, GError **error)
{
    if (api_access_is_world(call->method->access) || api_is_root(call)) {
        return true;
    }
    ApiAsker asker = { .cfg = call_users(call),
                       .user = call->user,
                       .arguments = call->priv->args->texts };
    return api_access_check(call->method->access, &asker, error);
}

/* Does who may depend on a parameter that is blamed? */
static bool
decides(const GError *blamed, const char *access)
{
    const GPtrArray *blames = q_error_blames(blamed);

    for (guint i = 0; blames != NULL && i + 1 < blames->len; i += 2) {
        g_autofree char *in_path = g_strdup_printf("{%s}", (const char *)blames->pdata[i]);
        g_autofree char *alone = g_strdup_printf("(%s)", (const char *)blames->pdata[i]);
        if (strstr(access, in_path) != NULL || strstr(access, alone) != NULL) {
            return true;
        }
    }
    return false;
}

/* Who may not call this is told so, whatever else is wrong with the parameters; unless it is them
 * that leave open who may. */
static bool
bind_and_allow(ApiCall *call, JsonObject *raw, GError **error)
{
    const ApiSession *session = call->priv->session;
    g_autoptr(GError) blamed = NULL;
    g_autoptr(GError) refusal = NULL;

    if (!allow_login(call, error)) {
        return false;
    }
    call->priv->args =
        api_bind_partly(call->method->params, raw, session->origin, session->node, &blamed);
    allow(call, &refusal);
    if (blamed != NULL && (refusal == NULL || decides(blamed, call->method->access))) {
        return q_propagate_error(error, &blamed);
    }
    if (refusal != NULL) {
        return q_propagate_error(error, &refusal);
    }
    return api_hidden_vms_check_request(call, call->priv->args->texts, error);
}

/* The path of this call with its parameters in it, and the other parameters. */
static char *
filled_path(const ApiCall *call, JsonObject *raw, JsonObject *rest)
{
    g_auto(GStrv) parts = g_strsplit(call->method->path, "/", -1);
    GString *path = g_string_new(NULL);
    g_autoptr(GList) names = raw != NULL ? json_object_get_members(raw) : NULL;

    for (GList *item = names; item != NULL; item = item->next) {
        json_object_set_member(rest, item->data, json_object_dup_member(raw, item->data));
    }
    for (char **part = parts + 1; *part != NULL; part++) {
        if (**part != '{') {
            g_string_append_printf(path, "/%s", *part);
            continue;
        }
        g_autofree char *name = g_strndup(*part + 1, strlen(*part) - 2);
        const char *value = g_hash_table_lookup(call->priv->args->texts, name);
        g_autofree char *escaped = g_uri_escape_string(value != NULL ? value : "", ":", FALSE);
        g_string_append_printf(path, "/%s", escaped);
        if (json_object_has_member(rest, name)) {
            json_object_remove_member(rest, name);
        }
    }
    return g_string_free(path, FALSE);
}

/* The node that it is to run on, if that is another one. */
static const char *
elsewhere(const ApiCall *call)
{
    const char *node = call->method->on_node != NULL
                           ? g_hash_table_lookup(call->priv->args->texts, call->method->on_node)
                           : NULL;

    return node != NULL && strcmp(node, call->node) != 0 ? node : NULL;
}

static JsonNode *
forward(ApiCall *call, const char *node, JsonObject *raw, GError **error)
{
    const ApiSession *session = call->priv->session;
    g_autoptr(JsonObject) rest = json_object_new();

    if (session->no_forward) {
        api_status(error, Q_ERROR_INTERNAL, 500, "proxy loop detected: this is '%s', not '%s'",
                   call->node, node);
        return NULL;
    }
    if (session->host == NULL || session->host->forward == NULL || call->method->path == NULL) {
        q_set_error(error, Q_ERROR_UNREACHABLE, "this runs on node '%s' only", node);
        return NULL;
    }
    g_autofree char *path = filled_path(call, raw, rest);
    ApiExtra extra = { .total = -1 };
    JsonNode *answer =
        session->host->forward(session, node, call->method->verb, path, rest, &extra, error);
    call->priv->total = extra.total;
    call->priv->changes = extra.changes;
    call->priv->caution = extra.caution;
    call->priv->statements = extra.statements;
    g_auto(GStrv) warnings =
        g_strsplit(call->is_cli && extra.caution != NULL ? extra.caution : "", "\n", -1);
    for (char **warning = warnings; *warning != NULL; warning++) {
        api_warn(call, "%s", *warning);
    }
    return answer;
}

/* ------------------------------------------------------------------ running */

/* "vm:100" has a colon; a task's id must not. */
static char *
task_id_text(const char *value)
{
    return g_strdelimit(g_strdup(value != NULL ? value : ""), ":/ \t\r\n", '_');
}

JsonNode *
api_await_task(const char *upid, int64_t seconds, GError **error)
{
    g_autofree char *status = seconds > 0 ? task_wait(upid, (int)seconds * 1000, NULL) : NULL;

    if (status == NULL) {
        return q_json_node_string(upid);
    }
    if (strcmp(status, "OK") == 0 || g_str_has_prefix(status, "WARNINGS")) {
        return q_json_node_null();
    }
    q_set_error(error, Q_ERROR_IO, "%s", status);
    return NULL;
}

static JsonNode *
start_task(ApiCall *call, JsonObject *raw, ApiExtra *extra, GError **error)
{
    const ApiMethod *method = call->method;
    struct ApiCallPriv *priv = call->priv;

    /* Before prepare, which may reserve something. The worker checks again, under the lock. */
    if (!task_list_has_room(call->user, error)) {
        return NULL;
    }
    priv->task_type = g_strdup(method->task);
    priv->task_id = task_id_text(
        method->task_id != NULL ? g_hash_table_lookup(priv->args->texts, method->task_id) : NULL);
    if (method->prepare != NULL && !method->prepare(call, priv->args->data, error)) {
        return NULL;
    }
    if (priv->instead_of_task != NULL) {
        return q_json_node_string(priv->instead_of_task);
    }
    g_autofree char *id = api_method_id(method);
    g_autofree char *task_id = task_id_text(priv->task_id);
    TaskSpec spec = { .type = priv->task_type,
                      .id = task_id,
                      .user = call->user,
                      .method = id,
                      .arguments = raw,
                      .client = call->client };
    g_autofree char *upid = task_start(&spec, error);
    if (upid == NULL) {
        return NULL;
    }
    if (extra != NULL) {
        extra->upid = g_strdup(upid);
    }
    return method->started != NULL ? method->started(call, priv->args->data, upid, error)
                                   : q_json_node_string(upid);
}

/* Who names the digest of what he has seen means that, and nothing that came later. */
static JsonNode *
run_method(ApiCall *call, GError **error)
{
    int tries = !call->method->again ? 1 : api_given(call, "digest") ? 2 : AGAIN_TRIES;

    for (;;) {
        g_autoptr(GError) cause = NULL;
        JsonNode *answer = call->method->run(call, call->priv->args->data, &cause);
        if (answer != NULL || cause == NULL) {
            return answer;
        }
        if (--tries == 0 || !g_error_matches(cause, Q_ERROR, Q_ERROR_CONFLICT)) {
            g_propagate_error(error, g_steal_pointer(&cause));
            return NULL;
        }
        g_usleep((gulong)g_random_int_range(0, AGAIN_MS * 1000));
    }
}

/* Logins go on beside a file in another encoding, but its objects must not look deleted. */
static bool
check_access_files(const ApiMethod *method, GError **error)
{
    const char *path = method->path != NULL ? method->path : "";
    g_autoptr(GError) cause = NULL;
    const char *name = NULL;

    if (g_str_has_prefix(path, "/access/domains/")) {
        name = "domains.cfg";
    } else if (g_str_has_prefix(path, "/pools") || g_str_has_prefix(path, "/access/users")
               || g_str_has_prefix(path, "/access/groups")
               || g_str_has_prefix(path, "/access/roles")
               || g_str_has_prefix(path, "/access/acl")) {
        name = "user.cfg";
    }
    g_free(name != NULL ? cfs_read_mounted(name, &cause) : NULL);
    return !g_error_matches(cause, Q_ERROR, Q_ERROR_INVALID) || q_propagate_error(error, &cause);
}

static JsonNode *
run_checked(ApiCall *call, JsonObject *raw, ApiExtra *extra, GError **error)
{
    JsonNode *answer;

    if (call->method->needs_quorum && !ops_check_quorum(api_ops(call), error)) {
        return NULL;
    }
    if (!api_version_check(call, call->priv->args, error)
        || !check_access_files(call->method, error)) {
        return NULL;
    }
    if (call->method->returns == API_UPID && !call->is_task) {
        return start_task(call, raw, extra, error);
    }
    g_autoptr(GError) cause = NULL;
    g_autoptr(ApiProtection) protection = api_protection_begin(call, call->priv->args->texts);
    answer = run_method(call, &cause);
    if (answer == NULL) {
        if (cause == NULL) {
            q_set_error(&cause, Q_ERROR_INTERNAL, "failed for an unknown reason");
        }
        g_propagate_error(error, g_steal_pointer(&cause));
        return NULL;
    }
    api_protection_warn(call, protection);
    api_answer_normalize(call->method, answer);
    g_autofree char *complaint = call->is_task || call->priv->text != NULL
                                     ? NULL
                                     : api_answer_complaint(call->method, answer);
    if (complaint != NULL) {
        g_autofree char *id = api_method_id(call->method);
        q_warn("%s: %s", id, complaint);
    }
    api_compat_adjust(call->method, answer);
    return answer;
}

static CfsAuthor *
begin_author(const ApiCall *call)
{
    if (call->method->path == NULL) {
        return cfs_author_begin(call->user, call->method->name, NULL);
    }
    g_autoptr(JsonObject) rest = json_object_new();
    g_autofree char *escaped = filled_path(call, NULL, rest);
    g_autofree char *path = g_uri_unescape_string(escaped, NULL);
    g_autofree char *command = g_strjoin(" ", api_verb_name(call->method->verb), path, NULL);
    return cfs_author_begin(call->user, command, NULL);
}

static JsonNode *
run_here(ApiCall *call, JsonObject *raw, ApiExtra *extra, GError **error)
{
    g_autoptr(CfsAuthor) author = begin_author(call);
    CfsClient *cfs = call->method->evacuates ? ops_cfs(api_ops(call), NULL) : NULL;
    bool relayed = cfs != NULL && cfs_client_set_relay(cfs, true);
    JsonNode *answer = run_checked(call, raw, extra, error);

    if (cfs != NULL) {
        cfs_client_set_relay(cfs, relayed);
    }
    if (answer != NULL) {
        api_give_deferred_cautions(call);
    }
    if (error != NULL && *error != NULL) {
        api_compat_check_not_found(call, error);
    }
    return answer;
}

static void
priv_clear(struct ApiCallPriv *priv)
{
    api_args_free(priv->args);
    ops_clear(&priv->ops);
    user_cfg_free(priv->users);
    g_free(priv->task_type);
    g_free(priv->task_id);
    view_free(priv->view);
    g_clear_pointer(&priv->text, g_bytes_unref);
    g_free(priv->changes);
    g_free(priv->caution);
    g_clear_pointer(&priv->statements, json_array_unref);
    g_clear_pointer(&priv->deferred_cautions, json_array_unref);
}

JsonNode *
api_call(const ApiSession *session, const ApiMethod *method, JsonObject *raw, ApiExtra *extra,
         GError **error)
{
    UserCfg *users = extra != NULL ? extra->users : NULL;
    struct ApiCallPriv priv = { .session = session,
                                .users = users != NULL ? user_cfg_ref(users) : NULL,
                                .total = -1,
                                .takes_text = extra != NULL && extra->takes_text };
    ApiCall call = { .method = method,
                     .user = session->user,
                     .node = session->node,
                     .client = session->client,
                     .is_cli = session->is_cli,
                     .caller = session->caller,
                     .priv = &priv };
    JsonNode *answer = NULL;

    init_ops(&call);
    if (bind_and_allow(&call, raw, error)
        && (session->no_forward || api_compat_check_list(&call, error))) {
        const char *node = elsewhere(&call);
        answer =
            node != NULL ? forward(&call, node, raw, error) : run_here(&call, raw, extra, error);
        api_hidden_vms_remove(
            &call, priv.args->texts,
            (ApiResponseParts){ &answer, &priv.text, &priv.caution, &priv.statements }, error);
        api_hidden_vms_filter_error(&call, raw, error != NULL ? *error : NULL);
        api_error_normalize(error != NULL ? *error : NULL);
    }
    if (extra != NULL && extra->upid == NULL && answer != NULL && method->returns == API_UPID
        && JSON_NODE_HOLDS_VALUE(answer)) {
        extra->upid = json_node_dup_string(answer); /* of another node */
    }
    if (extra != NULL) {
        extra->total = priv.total;
        extra->text = g_steal_pointer(&priv.text);
        extra->changes = g_steal_pointer(&priv.changes);
        extra->caution = g_steal_pointer(&priv.caution);
        extra->statements = g_steal_pointer(&priv.statements);
    }
    priv_clear(&priv);
    return answer;
}

/* ------------------------------------------------------------------ in a worker */

static const ApiHost *worker_host; /* set once, before the worker's only method runs */

void
api_task_init(const ApiHost *host)
{
    worker_host = host;
}

bool
api_task_run(const TaskWork *work, int *warnings, GError **error)
{
    const ApiMethod *method = api_find_id(work->method);
    g_autofree char *node = q_node_name();
    ApiSession session = { .host = worker_host,
                           .user = work->upid->user,
                           .client = work->client,
                           .node = node,
                           .origin = API_FROM_COMMAND };
    struct ApiCallPriv priv = { .session = &session, .total = -1 };
    ApiCall call = { .method = method,
                     .user = session.user,
                     .node = node,
                     .client = work->client,
                     .is_task = true,
                     .caller = work->client != NULL ? API_CALLER_CLIENT : API_CALLER_COMMAND,
                     .priv = &priv };
    g_autoptr(CfsAuthor) author = cfs_author_begin(session.user, work->upid->type, work->text);
    g_autoptr(JsonNode) answer = NULL;

    init_ops(&call);
    if (method == NULL) {
        answer = ha_task_run(&priv.ops, work, error) ? q_json_node_null() : NULL;
    } else {
        priv.args = api_bind(method->params, work->arguments, API_FROM_COMMAND, node, error);
        answer = priv.args != NULL ? run_here(&call, work->arguments, NULL, error) : NULL;
    }
    *warnings = priv.ops.warnings;
    priv_clear(&priv);
    return answer != NULL;
}
