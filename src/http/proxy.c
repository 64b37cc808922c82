#include "http/proxy.h"
#include <errno.h>
#include <fcntl.h>
#include <glib-unix.h>
#include <grp.h>
#include <pwd.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>
#include "access/keys.h"
#include "access/login.h"
#include "access/throttle.h"
#include "cluster/tunnel_bypass.h"
#include "http/apid.h"
#include "http/certificate.h"
#include "http/credentials.h"
#include "http/files.h"
#include "http/form.h"
#include "http/head.h"
#include "http/seen.h"
#include "http/server.h"
#include "http/settings.h"
#include "http/splice.h"
#include "http/upstream.h"
#include "sys/background.h"
#include "sys/clock.h"
#include "sys/fd.h"
#include "sys/file.h"
#include "sys/log.h"
#include "sys/log_queue.h"
#include "sys/loop.h"
#include "sys/paths.h"
#include "sys/process.h"
#include "sys/service.h"
#include "sys/space.h"
#include "sys/text_file.h"

enum {
    PORT = 8006,
    KNOWN_MS = 2000,
    KNOWN_MAX = 10000,
    SETTINGS_MAX_BYTES = 64 * 1024,
    STREAM_SILENCE_S =
        600, /* events and websockets say something more often; disks may take long */
    UPLOAD_SILENCE_S = 600, /* the file may have to be checked and moved */
    JUDGE_TRIES = 30,       /* while cfsd has too much to do, or is being started again */
    JUDGE_AGAIN_MS = 100,
};

#define SETTINGS_FILE "/etc/default/pveproxy"
#define ACCESS_LOG_DIR "/var/log/pveproxy"
#define LOG_QUEUE_BYTES (1 << 20)
#define ACCESS_LOG_NAME "access.log"
#define ACCESS_LOG ACCESS_LOG_DIR "/" ACCESS_LOG_NAME

typedef struct {
    HttpServer *server;
    HttpSettings *settings;
    HttpUpstream *apid;
    HttpFiles *files;
    CfsClient *cfs;
    GTlsCertificate *of_machine;
    Throttle *throttle; /* of tokens; logins are apid's */
    GHashTable *known; /* secret text of a token or ticket → until when it needs no new look, ms */
    char *node;
    QBackground *log_writer; /* a disk that hangs must not stop the API */
    int log_fd;              /* of that thread; -1: none */
    int64_t logged_s;        /* of the access log's last line, */
    char *logged_time;       /* and as it stands there */
} Proxy;

/* One request on its way to apid and back. */
typedef struct {
    Proxy *proxy;
    HttpRequest *request;
    HttpCredentials credentials;
    char *user;   /* who it is; NULL: nobody */
    char *member; /* of a verified certificate */
    char *reject; /* why what was shown is not good */
    bool forwarded;
    int tries; /* to have the token checked */
    struct {
        int status;
        char *phrase, *type;
        GBytes *body;
    } answer; /* of apid, until it is sent */
} Relay;

/* ------------------------------------------------------------------ the end of a request */

/* (transfer full): the client, also behind a proxy of the house that names it. */
static char *
client_of(const HttpRequest *request, const HttpSettings *settings, bool *believed)
{
    const char *name = settings->real_ip_header;

    return http_settings_client(settings, http_request_peer(request),
                                name != NULL ? http_request_header(request, name) : NULL, believed);
}

/* Made once a second: GLib looks for the time zone's file each time. */
static const char *
log_time(Proxy *proxy)
{
    int64_t now_s = q_clock_wall_s();

    if (now_s != proxy->logged_s) {
        g_autoptr(GDateTime) now = g_date_time_new_from_unix_local(now_s);
        g_free(proxy->logged_time);
        proxy->logged_time = g_date_time_format(now, "%d/%m/%Y:%H:%M:%S %z");
        proxy->logged_s = now_s;
    }
    return proxy->logged_time;
}

/* @line: (transfer full): "" reopens the file */
static void
put_log_line(Proxy *proxy, char *line)
{
    if (!q_background_push(proxy->log_writer, line, strlen(line))) {
        g_free(line);
    }
}

static void
log_access(const Relay *relay, int status, size_t length)
{
    const char *time = log_time(relay->proxy);
    const HttpRequest *request = relay->request;
    /* What is secret in a change only its method knows; apid's log has the rest. */
    bool changes = strcmp(http_request_verb(request), "GET") != 0;
    g_autofree char *query = http_form_masked(http_request_query(request), changes);
    bool believed;
    g_autofree char *client = client_of(request, relay->proxy->settings, &believed);

    put_log_line(relay->proxy,
                 g_strdup_printf("%s - %s [%s] \"%s %s%s%s HTTP/1.1\" %d %zu\n", client,
                                 relay->user != NULL ? relay->user : "-", time,
                                 http_request_verb(request), http_request_path(request),
                                 *query != '\0' ? "?" : "", query, status, length));
}

static void
relay_free(Relay *relay)
{
    http_credentials_clear(&relay->credentials);
    g_free(relay->user);
    g_free(relay->member);
    g_free(relay->reject);
    g_free(relay->answer.phrase);
    g_free(relay->answer.type);
    g_clear_pointer(&relay->answer.body, g_bytes_unref);
    g_free(relay);
}

static void
finish_error(Relay *relay, QError code, int status, const char *text)
{
    g_autoptr(GError) error = NULL;

    q_set_error(&error, code, "%s", text);
    q_error_set_http_status(error, status);
    HttpAnswer answer = http_answer_error(HTTP_JSON, error);
    log_access(relay, answer.status, strlen(answer.body));
    http_request_answer_json(relay->request, &answer);
    http_answer_clear(&answer);
    relay_free(relay);
}

/* Events, or a websocket: apid speaks with the client itself from here on. */
static void
pass_stream(Relay *relay, HttpUpstreamAnswer *answer)
{
    HttpSplice options = { .to_a = answer->said,
                           .one_way = answer->response->status != 101,
                           .silence_s = STREAM_SILENCE_S };

    log_access(relay, answer->response->status, 0);
    GIOStream *client = http_request_take(relay->request, &options.from_a);
    http_splice(client, answer->stream, &options);
    relay_free(relay);
}

/* What another member says it has seen; NULL: it does not, or it is none. */
static const char *
seen_by_sender(const Relay *relay)
{
    return relay->forwarded ? http_request_header(relay->request, HTTP_SEEN_HEADER) : NULL;
}

static void
send_answer(uint64_t seen, gpointer data)
{
    Relay *relay = data;

    if (seen != 0) {
        g_autofree char *text = g_strdup_printf("%" G_GUINT64_FORMAT, seen);
        http_request_add_header(relay->request, HTTP_SEEN_HEADER, text);
    }
    http_request_answer_bytes(relay->request, relay->answer.status, relay->answer.phrase,
                              relay->answer.type, relay->answer.body);
    relay_free(relay);
}

static void
on_answer(HttpUpstreamAnswer *answer, gpointer data)
{
    static const char *const passed[] = { "Content-Disposition", "Content-Encoding", "Retry-After",
                                          "Set-Cookie" };
    Relay *relay = data;

    if (answer->response == NULL) {
        g_autofree char *text = g_strdup_printf("quorate-apid does not respond: %s", answer->why);
        finish_error(relay, Q_ERROR_UNREACHABLE, 595, text);
        return;
    }
    if (answer->response->body == NULL) {
        pass_stream(relay, answer);
        return;
    }
    for (size_t i = 0; i < G_N_ELEMENTS(passed); i++) {
        const char *value = http_response_header(answer->response, passed[i]);
        if (value != NULL) {
            http_request_add_header(relay->request, passed[i], value);
        }
    }
    const char *type = http_response_header(answer->response, "Content-Type");
    log_access(relay, answer->response->status, g_bytes_get_size(answer->response->body));
    relay->answer.status = answer->response->status;
    relay->answer.phrase = g_strdup(answer->response->phrase);
    relay->answer.type = g_strdup(type != NULL ? type : HTTP_JSON_TYPE);
    relay->answer.body = g_bytes_ref(answer->response->body);
    if (seen_by_sender(relay) != NULL) {
        http_seen_await_async(relay->proxy->cfs, 0, send_answer, relay);
    } else {
        send_answer(0, relay);
    }
}

/* ------------------------------------------------------------------ to apid */

/* (transfer full): whom apid slows down after failed logins, and names in its audit log. */
static char *
client_address(const Relay *relay)
{
    const char *told = http_request_header(relay->request, "PVEClientIP");
    bool believed;
    g_autofree char *client = client_of(relay->request, relay->proxy->settings, &believed);

    if (relay->forwarded && told != NULL) {
        return g_strdup(told);
    }
    return believed ? g_steal_pointer(&client) : g_strdup(http_request_peer(relay->request));
}

/* What apid is told: who asks as we know it, and of the caller's own headers those that it needs.
 */
static GString *
request_head(const Relay *relay, size_t body_length)
{
    static const char *const passed[] = {
        "Authorization",         "Content-Type",           "Cookie",
        "Last-Event-ID",         "CSRFPreventionToken",    "User-Agent",
        "Quorate-Page",          "Sec-Fetch-Site",         "Sec-WebSocket-Key",
        "Sec-WebSocket-Version", "Sec-WebSocket-Protocol", "Upgrade",
        HTTP_FOR_HEADER,
    };
    HttpRequest *request = relay->request;
    const char *query = http_request_query(request);
    GString *head = g_string_new(NULL);
    g_autofree char *client = client_address(relay);

    g_string_append_printf(head, "%s %s%s%s HTTP/1.1\r\nContent-Length: %zu\r\n",
                           http_request_verb(request), http_request_path(request),
                           *query != '\0' ? "?" : "", query, body_length);
    http_put_header(head, HTTP_USER_HEADER, relay->user);
    http_put_header(head, HTTP_CLIENT_HEADER, client);
    http_put_header(head, HTTP_NODE_HEADER, relay->member);
    http_put_header(head, HTTP_REJECT_HEADER, relay->reject);
    http_put_header(head, HTTP_FORWARDED_HEADER, relay->forwarded ? "1" : NULL);
    for (size_t i = 0; i < G_N_ELEMENTS(passed); i++) {
        http_put_header(head, passed[i], http_request_header(request, passed[i]));
    }
    http_put_header(head, TUNNEL_BYPASS_HEADER, http_request_header(request, TUNNEL_BYPASS_HEADER));
    if (!relay->proxy->settings->no_compression) {
        http_put_header(head, "Accept-Encoding", http_request_header(request, "Accept-Encoding"));
    }
    g_string_append(head, "\r\n");
    return head;
}

/* The file goes through piece by piece; apid answers on the same connection and ends it. */
static void
pass_upload(Relay *relay, size_t length)
{
    GIOStream *apid = http_upstream_connect(relay->proxy->apid);
    HttpSplice options = { .from_a_max = length, .silence_s = UPLOAD_SILENCE_S };

    if (apid == NULL) {
        finish_error(relay, Q_ERROR_UNREACHABLE, 595, "quorate-apid does not respond");
        return;
    }
    GString *head = request_head(relay, length);
    gsize head_length = head->len;
    options.to_b = g_byte_array_new_take((guint8 *)g_string_free(head, FALSE), head_length);
    log_access(relay, 100, 0);
    GIOStream *client = http_request_take(relay->request, &options.from_a);
    http_splice(client, apid, &options);
    relay_free(relay);
}

static void
send_to_apid(Relay *relay)
{
    HttpRequest *request = relay->request;
    size_t upload = http_request_upload_bytes(request);
    gsize length;
    const char *body = g_bytes_get_data(http_request_body(request), &length);

    if (upload > 0) {
        pass_upload(relay, upload);
        return;
    }
    GString *text = request_head(relay, length);
    g_string_append_len(text, body, (gssize)length);
    http_upstream_send(relay->proxy->apid, text, on_answer, relay);
}

/* ------------------------------------------------------------------ who asks */

/* Signatures and secrets need not be looked at for each of a page's calls. Whether user and token
 * still exist is asked by apid, every time; a new key or secret makes us forget all. */
static char *
known_key(const Relay *relay)
{
    return g_strconcat(relay->credentials.text, " ", relay->credentials.secret, NULL);
}

static bool
is_known(const Relay *relay)
{
    g_autofree char *key = known_key(relay);
    int64_t *until_ms = g_hash_table_lookup(relay->proxy->known, key);

    return until_ms != NULL && *until_ms > q_clock_mono_ms();
}

static void
remember(const Relay *relay)
{
    int64_t *until_ms = g_new(int64_t, 1);

    if (g_hash_table_size(relay->proxy->known) >= KNOWN_MAX) {
        g_hash_table_remove_all(relay->proxy->known);
    }
    *until_ms = q_clock_mono_ms() + KNOWN_MS;
    g_hash_table_insert(relay->proxy->known, known_key(relay), until_ms);
}

/* Returns: false if the keys cannot be read */
static bool
judge_ticket(Relay *relay, GError **unreadable)
{
    g_autoptr(GError) error = NULL;
    g_autofree char *user = NULL;

    if (is_known(relay)) {
        g_autoptr(Ticket) ticket = ticket_parse(relay->credentials.text, NULL);
        user = g_strdup(ticket->data);
    } else if (keys_ticket_check(relay->credentials.text, "PVE", NULL, &user, &error)) {
        remember(relay);
    } else if (error->code != Q_ERROR_UNAUTHENTICATED) {
        return q_propagate_error(unreadable, &error);
    } else {
        relay->reject = g_strdup(error->message);
        return true;
    }
    if (g_str_has_prefix(user, "!tfa!")) {
        relay->reject = g_strdup("permission denied - invalid PVE ticket");
        return true;
    }
    /* An upload asks for a privilege instead: forms in frames cannot send the header. */
    if (strcmp(http_request_verb(relay->request), "GET") != 0
        && http_request_upload_bytes(relay->request) == 0) {
        const char *token = http_request_header(relay->request, "CSRFPreventionToken");
        g_autofree char *secret = keys_csrf_secret(&error);
        if (secret == NULL) {
            relay->reject =
                keys_are_readable(unreadable)
                    ? g_strdup_printf("cannot check the CSRF token: %s",
                                      error != NULL ? error->message : "the key is invalid")
                    : NULL;
            return relay->reject != NULL;
        }
        if (token == NULL || !csrf_token_is_good(token, secret, user, q_clock_wall_s())) {
            relay->reject = g_strdup("Permission denied - invalid csrf token");
            return true;
        }
    }
    relay->user = g_steal_pointer(&user);
    return true;
}

/* Root of another member: what its certificate says counts here, its ticket in apid. */
static void
judge_member(Relay *relay)
{
    GTlsCertificate *certificate = http_request_certificate(relay->request);
    g_autoptr(Ticket) ticket = ticket_parse(relay->credentials.text, NULL);

    if (certificate != NULL && ticket != NULL
        && http_certificate_is_member(certificate, ticket->data)) {
        relay->member = g_strdup(ticket->data);
    } else {
        relay->reject = g_strdup("permission denied - invalid PVENODE ticket");
    }
}

static void judge(uint64_t seen, gpointer data);

static gboolean
on_judge_again(gpointer relay)
{
    judge(0, relay);
    return G_SOURCE_REMOVE;
}

/* Nothing is known against the credentials: 401 would make their owner throw them away. */
static void
retry_or_fail(Relay *relay, const char *message)
{
    if (relay->tries++ < JUDGE_TRIES) {
        g_timeout_add(JUDGE_AGAIN_MS, on_judge_again, relay);
    } else {
        finish_error(relay, Q_ERROR_UNREACHABLE, 500, message);
    }
}

static void
on_token_checked(CfsClient *cfs, JsonObject *ok, const GError *error, gpointer data)
{
    Relay *relay = data;

    if (ok == NULL && error->code != Q_ERROR_NOT_FOUND) {
        g_autofree char *text = g_strdup_printf("the token cannot be checked: %s", error->message);
        retry_or_fail(relay, text);
        return;
    }
    if (ok != NULL) {
        remember(relay);
        relay->user = g_strdup(relay->credentials.text);
    } else {
        g_autofree char *client = client_address(relay);
        throttle_failed(relay->proxy->throttle, client, NULL, q_clock_mono_ms());
        relay->reject = g_strdup("authentication failed: no such token, or wrong secret");
        /* Who has pasted the secret twice, or first, has it in what we took for the name. */
        g_autofree char *name =
            g_strndup(relay->credentials.text, strcspn(relay->credentials.text, "= "));
        g_autofree char *line =
            login_failure_line(client, strchr(name, '@') != NULL ? name : "-", "bad token");
        q_notice("%s", line);
    }
    send_to_apid(relay);
}

/* Answers later. Only the source is slowed down: a secret cannot be guessed, and who knows a
 * token's name must not be able to keep its owner out. */
static void
judge_token(Relay *relay)
{
    g_autofree char *client = client_address(relay);
    int wait_s = throttle_wait_s(relay->proxy->throttle, client, NULL, q_clock_mono_ms());
    JsonObject *arguments;

    if (is_known(relay)) {
        relay->user = g_strdup(relay->credentials.text);
        send_to_apid(relay);
        return;
    }
    if (wait_s > 0) {
        g_autofree char *text = g_strdup_printf("too many failed logins, retry in %d s", wait_s);
        g_autofree char *seconds = g_strdup_printf("%d", wait_s);
        http_request_add_header(relay->request, "Retry-After", seconds);
        finish_error(relay, Q_ERROR_BUSY, 429, text);
        return;
    }
    arguments = json_object_new();
    json_object_set_string_member(arguments, "token", relay->credentials.text);
    json_object_set_string_member(arguments, "secret", relay->credentials.secret);
    cfs_client_send(relay->proxy->cfs, "token.check", arguments, on_token_checked, relay);
}

static void
judge(uint64_t seen, gpointer data)
{
    Relay *relay = data;
    g_autoptr(GError) unreadable = NULL;

    switch (relay->credentials.kind) {
    case HTTP_TOKEN:
        judge_token(relay);
        return;
    case HTTP_TICKET:
        if (!judge_ticket(relay, &unreadable)) {
            retry_or_fail(relay, unreadable->message);
            return;
        }
        break;
    case HTTP_MEMBER:
        judge_member(relay);
        break;
    case HTTP_NOBODY:
        break;
    }
    send_to_apid(relay);
}

static void
answer_file(Relay *relay)
{
    const char *path = http_request_path(relay->request);
    bool takes_gzip =
        !relay->proxy->settings->no_compression && http_request_takes_gzip(relay->request);
    HttpFile file;

    if (strcmp(http_request_verb(relay->request), "GET") != 0
        || !http_files_find(relay->proxy->files, path, takes_gzip, &file)) {
        g_autofree char *text = g_strdup_printf("no such file '%s'", path);
        finish_error(relay, Q_ERROR_NOT_FOUND, 404, text);
        return;
    }
    log_access(relay, 200, g_bytes_get_size(file.content));
    http_file_answer(relay->request, &file);
    relay_free(relay);
}

static void
on_request(HttpRequest *request, gpointer data)
{
    Relay *relay = g_new0(Relay, 1);
    const char *path = http_request_path(request);
    GTlsCertificate *certificate = http_request_certificate(request);
    HttpFormat format;

    relay->proxy = data;
    relay->request = request;
    if (!g_str_has_prefix(path, "/api2") && strcmp(path, HTTP_METRICS_PATH) != 0) {
        answer_file(relay);
        return;
    }
    if (http_format_of(path, &format) == NULL) {
        bool none = strcmp(path, "/api2") == 0 || strcmp(path, "/api2/") == 0;
        g_autofree char *text =
            g_strdup_printf(none ? "no such uri" : "no formatter for uri %s", path);
        finish_error(relay, Q_ERROR_UNSUPPORTED, 501, text);
        return;
    }
    if (format == HTTP_HTMLJS) {
        http_request_let_frame(request);
    }
    relay->credentials = http_credentials_read(http_request_header(request, "Cookie"),
                                               http_request_header(request, "Authorization"));
    relay->forwarded = http_request_header(request, "PVEDisableProxy") != NULL
                       && certificate != NULL && http_certificate_is_member(certificate, NULL);
    const char *seen = seen_by_sender(relay);
    if (seen != NULL) {
        http_seen_await_async(relay->proxy->cfs, g_ascii_strtoull(seen, NULL, 10), judge, relay);
    } else {
        judge(0, relay);
    }
}

/* ------------------------------------------------------------------ what changes */

static void
load_certificate(Proxy *proxy)
{
    g_autoptr(GError) error = NULL;
    g_autoptr(GTlsCertificate) certificate =
        http_certificate_of_node(proxy->node, proxy->settings->key_file, &error);

    if (certificate != NULL) {
        http_server_set_certificate(proxy->server, certificate);
    } else {
        q_notice("using this machine's self-signed certificate: %s", error->message);
        http_server_set_certificate(proxy->server, proxy->of_machine);
    }
}

static void
on_changed(CfsClient *client, JsonObject *message, gpointer data)
{
    load_certificate(data);
}

static void
on_connected(CfsClient *client, gpointer data)
{
    load_certificate(data);
}

static void
on_secrets_changed(CfsClient *client, JsonObject *message, gpointer data)
{
    g_hash_table_remove_all(((Proxy *)data)->known);
}

static void
watch_cluster(Proxy *proxy)
{
    static const char *const secrets[] = { "authkey.pub", "priv/token.cfg", NULL };
    g_autofree char *own = g_strdup_printf("nodes/%s/pve", proxy->node);
    const char *const prefixes[] = { own, NULL };

    proxy->cfs = cfs_client_new_async("quorate-proxyd", on_connected, NULL, proxy);
    cfs_client_watch(proxy->cfs, prefixes, NULL, on_changed, proxy);
    cfs_client_watch(proxy->cfs, secrets, NULL, on_secrets_changed, proxy);
}

/* ------------------------------------------------------------------ the daemon */

static void
open_access_log(Proxy *proxy)
{
    int fd =
        open(ACCESS_LOG, O_CREAT | O_APPEND | O_WRONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC, 0640);

    if (fd < 0) {
        q_warn("no access log: %s: %s", ACCESS_LOG, g_strerror(errno));
        return;
    }
    if (proxy->log_fd >= 0) {
        close(proxy->log_fd);
    }
    proxy->log_fd = fd;
}

static void
write_log_line(gpointer job, gpointer data)
{
    g_autofree char *line = job;
    Proxy *proxy = data;

    if (*line == '\0') {
        open_access_log(proxy);
    } else if (proxy->log_fd >= 0 && q_space_check_fd(proxy->log_fd, strlen(line), 0, NULL)) {
        q_write_all(proxy->log_fd, line, strlen(line));
    }
}

static gboolean
on_hangup(gpointer data)
{
    put_log_line(data, g_strdup("")); /* the old one was rotated away */
    return G_SOURCE_CONTINUE;
}

static bool
become_proxy(GError **error)
{
    struct passwd *user = getpwnam(HTTP_PROXY_USER);
    struct group *group = getgrnam("www-data");

    if (geteuid() != 0) {
        return true;
    }
    if (user == NULL || group == NULL) {
        return q_set_error(error, Q_ERROR_NOT_FOUND,
                           "no user '" HTTP_PROXY_USER
                           "' or no group 'www-data': run systemd-sysusers");
    }
    if (setgroups(1, &group->gr_gid) != 0 || setgid(group->gr_gid) != 0
        || setuid(user->pw_uid) != 0) {
        return q_set_error_errno(error, errno, "cannot become '" HTTP_PROXY_USER "'");
    }
    return true;
}

/* Runs as root in a directory that the proxy's user owns, so the log may have been replaced by a
 * symbolic link, a hard link or a FIFO. Returns: 0, or an errno */
static int
chown_log(int directory, uid_t uid, gid_t gid)
{
    int fd = openat(directory, ACCESS_LOG_NAME,
                    O_CREAT | O_APPEND | O_WRONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC, 0640);
    struct stat file;
    int code = fd < 0 || fstat(fd, &file) != 0 ? errno : 0;

    if (code == 0 && (!S_ISREG(file.st_mode) || file.st_nlink != 1)) {
        code = EPERM;
    }
    if (code == 0 && fchown(fd, uid, gid) != 0) {
        code = errno;
    }
    if (fd >= 0) {
        close(fd);
    }
    return code;
}

static void
give_log_away(void)
{
    struct passwd *user = getpwnam(HTTP_PROXY_USER);
    struct group *group = getgrnam("www-data");

    if (user == NULL || group == NULL || !q_file_make_dir(ACCESS_LOG_DIR, 0750, NULL)) {
        return;
    }
    int directory = open(ACCESS_LOG_DIR, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
    int code = directory < 0 || fchown(directory, user->pw_uid, group->gr_gid) != 0
                   ? errno
                   : chown_log(directory, user->pw_uid, group->gr_gid);

    if (code != 0) {
        q_warn("cannot change the owner of %s (it must be a regular file, not a link): %s",
               ACCESS_LOG, g_strerror(code));
    }
    if (directory >= 0) {
        close(directory);
    }
}

static bool
admit(const char *peer, GTlsCertificate *certificate, gpointer data)
{
    const Proxy *proxy = data;

    return http_settings_admit(proxy->settings, peer)
           || (certificate != NULL && http_certificate_is_member(certificate, NULL));
}

static void
read_settings(Proxy *proxy)
{
    g_autoptr(GError) error = NULL;
    g_autofree char *text = q_file_read_utf8(SETTINGS_FILE, SETTINGS_MAX_BYTES, &error);
    g_autoptr(GPtrArray) complaints = g_ptr_array_new_with_free_func(g_free);

    proxy->settings = http_settings_parse(text != NULL ? text : "", complaints);
    if (g_error_matches(error, Q_ERROR, Q_ERROR_INVALID)) {
        proxy->settings->broken = true;
        q_warn("only 127.0.0.1, ::1 and cluster members can connect, because %s", error->message);
    }
    for (guint i = 0; i < complaints->len; i++) {
        q_warn(SETTINGS_FILE ": %s", (const char *)complaints->pdata[i]);
    }
    /* The only way to tell GLib; read when the first connection is made. */
    g_setenv("G_TLS_GNUTLS_PRIORITY", proxy->settings->priority, TRUE);
}

int
http_proxy_main(void)
{
    g_autoptr(GError) error = NULL;
    Proxy proxy = { .node = q_node_name(), .throttle = throttle_new(), .log_fd = -1 };

    q_log_init("quorate-proxyd");
    read_settings(&proxy);
    proxy.server = http_server_new(on_request, &proxy);
    http_server_set_gate(proxy.server, admit, &proxy);
    proxy.of_machine = http_certificate_of_machine(proxy.node, &error);
    if (proxy.of_machine == NULL
        || !http_server_listen_tls(proxy.server, proxy.settings->listen_ip, PORT, &error)) {
        q_err("%s", error->message);
        return 1;
    }
    http_server_set_certificate(proxy.server, proxy.of_machine);
    give_log_away();
    proxy.files = http_files_new(); /* needs root to open a private build directory */
    if (!become_proxy(&error)) {
        q_err("%s", error->message);
        return 1;
    }
    q_log_never_block();
    open_access_log(&proxy);
    proxy.log_writer = q_background_new(write_log_line, &proxy, LOG_QUEUE_BYTES);
    proxy.known = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, g_free);
    proxy.apid = http_upstream_new(Q_APID_SOCKET);
    watch_cluster(&proxy);
    g_unix_signal_add(SIGHUP, on_hangup, &proxy);
    q_notify("READY=1");
    return q_loop_run();
}
