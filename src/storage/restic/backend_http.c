#include <inttypes.h>
#include <string.h>
#include <unistd.h>
#include "storage/restic/core/response.h"
#include "storage/restic/core/s3.h"
#include "storage/restic/http.h"
#include "sys/clock.h"
#include "sys/stop.h"
#include "sys/wait.h"

/* Repositories on a server that speaks restic's REST protocol or S3.
 * Source: restic's documentation, "REST Backend" and "Repository Layout". */

constexpr int PAGES_MAX = 10000;
constexpr int64_t STOP_POLL_MS = 100;
constexpr size_t RESPONSE_MAX_BYTES = 256 << 20; /* a REST listing of 2.8 million packs */

typedef struct {
    ResticBackend backend;
    ResticHttp *http;
    bool is_s3;
    char *scheme, *host; /* with its port */
    char *bucket;        /* "/NAME" if it is a part of the path, else "" */
    char *prefix;        /* "", or ends with a slash */
    char *user, *secret, *region;
    _Atomic ResticServerState state;
    int stop_count; /* when this was opened */
} Server;

typedef struct {
    const char *method, *path, *query;
    GBytes *body;      /* (nullable) */
    const char *range; /* (nullable) */
    GArray *listing;   /* (nullable): gets the response */
    size_t max_bytes;  /* of the file that is loaded; 0: this loads none */

    long status;     /* (out) */
    char *next_page; /* (out) (nullable) (transfer full) */
} Request;

/* ------------------------------------------------------------------ requests */

static char **
headers_of(const Server *server, const Request *request)
{
    if (server->is_s3) {
        return s3_signed_headers(&(S3Request){ .method = request->method,
                                               .host = server->host,
                                               .path = request->path,
                                               .query = request->query,
                                               .body = request->body,
                                               .now_s = q_clock_wall_s(),
                                               .region = server->region,
                                               .access_key = server->user,
                                               .secret_key = server->secret,
                                               .range = request->range });
    }
    char **headers = g_new0(char *, 4);
    headers[0] = g_strdup("Accept: application/vnd.x.restic.rest.v2");
    headers[1] = g_strdup("Content-Type: application/octet-stream");
    headers[2] =
        request->range != nullptr ? g_strconcat("Range: ", request->range, nullptr) : nullptr;
    return headers;
}

static bool
read_listing(const Server *server, Request *request, GBytes *response, GError **error)
{
    return server->is_s3
               ? s3_parse_listing(g_bytes_get_data(response, nullptr), g_bytes_get_size(response),
                                  request->listing, &request->next_page, error)
               : restic_listing_add_rest(request->listing, response, error);
}

/* @error: not optional */
static GBytes *
send_once(Server *server, Request *request, bool *is_transient, GError **error)
{
    g_autofree char *url = g_strconcat(server->scheme, "://", server->host, request->path,
                                       *request->query != '\0' ? "?" : "", request->query, nullptr);
    g_auto(GStrv) headers = headers_of(server, request);
    bool is_file = request->max_bytes > 0;
    ResticHttpRequest http = { .method = request->method,
                               .url = url,
                               .headers = headers,
                               .user = server->is_s3 ? nullptr : server->user,
                               .password = server->secret,
                               .body = request->body,
                               .response_max_bytes =
                                   is_file ? request->max_bytes : RESPONSE_MAX_BYTES,
                               .watcher = &server->backend };
    g_autoptr(GBytes) response = restic_http_send(server->http, &http, &request->status, error);

    if (response == nullptr) {
        *is_transient = (*error)->code == Q_ERROR_UNREACHABLE || (*error)->code == Q_ERROR_TIMEOUT;
        return nullptr;
    }
    if (!restic_response_check(request->status, response, is_file, is_transient, error)) {
        return nullptr;
    }
    if (request->listing != nullptr && !read_listing(server, request, response, error)) {
        *is_transient = true; /* it may have been cut short */
        return nullptr;
    }
    return g_steal_pointer(&response);
}

/* Returns: false if retrying has become pointless. After a stop request, the cleanup gets a single
 * attempt for each of its requests. */
static bool
back_off(Server *server, int64_t pause_ms)
{
    QWait wait = q_wait_begin(pause_ms, STOP_POLL_MS);

    while (q_stop_count() == server->stop_count && server->state != RESTIC_SERVER_FAILING) {
        restic_backend_tick(&server->backend);
        if (!q_wait_pause(&wait, nullptr)) {
            return true;
        }
    }
    return false;
}

/* Every request may be repeated: each names one file, and a name has only one content. */
static GBytes *
send_retrying(Server *server, Request *request, GError **error)
{
    bool is_patient = server->backend.is_patient || server->backend.ticks != nullptr;
    int64_t failing_since_ms = 0;

    for (int attempts = 1;; attempts++) {
        g_autoptr(GError) cause = nullptr;
        bool is_transient = false;
        int64_t sent_ms = q_clock_mono_ms();
        GBytes *response = send_once(server, request, &is_transient, &cause);
        int64_t now_ms = q_clock_mono_ms();

        if (!is_transient) {
            server->state = RESTIC_SERVER_WORKING;
            if (response == nullptr) {
                q_propagate_error(error, &cause);
            }
            return response;
        }
        if (attempts == 1) { /* a stall counts, but not the time in which an upload proceeded */
            failing_since_ms = cause->code == Q_ERROR_TIMEOUT
                                   ? MAX(sent_ms, now_ms - restic_http_stall_ms(request->body))
                                   : now_ms;
        }
        int64_t left_ms =
            failing_since_ms + restic_retry_limit_ms(server->state, is_patient) - now_ms;
        int64_t pause_ms = restic_retry_pause_ms(attempts, g_random_double());
        if (left_ms <= 0 || !back_off(server, MIN(pause_ms, left_ms))) {
            g_autofree char *count = g_strdup_printf("; %d attempts have failed", attempts);

            server->state = RESTIC_SERVER_FAILING;
            q_wrap_error(error, cause, (QError)cause->code, "%s%s", cause->message,
                         attempts > 1 ? count : "");
            return nullptr;
        }
    }
}

static GBytes *
send_request(Server *server, Request *request, GError **error)
{
    int stop_count = q_stop_count();
    g_autoptr(GError) cause = nullptr;
    GBytes *response = send_retrying(server, request, &cause);

    if (response == nullptr && q_stop_count() != stop_count) {
        if (gettid() == getpid()) { /* other threads leave the signal to this one */
            q_stop_take();
        }
        q_set_error(error, Q_ERROR_BUSY, "interrupted by signal");
    } else if (response == nullptr) {
        q_wrap_error(error, cause, (QError)cause->code, "%s %s://%s%s: %s", request->method,
                     server->scheme, server->host, request->path, cause->message);
    }
    return response;
}

/* ------------------------------------------------------------------ files */

/* Returns: (transfer full) */
static char *
path_of(const Server *server, ResticFile file)
{
    bool has_prefix = server->is_s3 && g_strcmp0(file.type, "data") == 0;
    g_autofree char *prefix = has_prefix ? g_strdup_printf("%.2s/", file.name) : g_strdup("");

    return g_strconcat(server->bucket, "/", server->prefix, file.repository, "/",
                       file.type != NULL ? file.type : "config", file.type != NULL ? "/" : NULL,
                       prefix, file.name, NULL);
}

static GBytes *
http_load(ResticBackend *backend, ResticFile file, GError **error)
{
    g_autofree char *path = path_of((Server *)backend, file);

    return send_request((Server *)backend,
                        &(Request){ "GET", path, "", .max_bytes = RESTIC_LOAD_MAX_BYTES }, error);
}

static GBytes *
http_load_range(ResticBackend *backend, ResticFile file, uint64_t offset, size_t length,
                GError **error)
{
    g_autofree char *path = path_of((Server *)backend, file);
    g_autofree char *range =
        g_strdup_printf("bytes=%" PRIu64 "-%" PRIu64, offset, offset + length - 1);
    Request request = { "GET", path, "", .range = range, .max_bytes = RESPONSE_MAX_BYTES };
    g_autoptr(GBytes) response = send_request((Server *)backend, &request, error);

    if (response == nullptr) {
        return nullptr;
    }
    uint64_t start = request.status == 206 ? 0 : offset; /* a server may send the whole file */
    if (start + length > g_bytes_get_size(response)) {
        q_set_error(error, Q_ERROR_INVALID, "'%s' is too short", path);
        return nullptr;
    }
    return g_bytes_new_from_bytes(response, start, length);
}

/* A REST server may refuse to overwrite a file. An attempt whose response was lost, also one that
 * libcurl has repeated by itself, has stored it if it compares equal. */
static bool
http_save(ResticBackend *backend, ResticFile file, GBytes *content, GError **error)
{
    Server *server = (Server *)backend;
    g_autofree char *path = path_of(server, file);
    Request upload = { server->is_s3 ? "PUT" : "POST", path, "", content };
    g_autoptr(GError) cause = nullptr;
    g_autoptr(GBytes) response = send_request(server, &upload, &cause);

    if (response != nullptr || upload.status != 403) {
        return response != nullptr || q_propagate_error(error, &cause);
    }
    g_autoptr(GBytes) stored = send_request(
        server, &(Request){ "GET", path, "", .max_bytes = RESPONSE_MAX_BYTES }, nullptr);
    if (stored == nullptr) {
        return q_propagate_error(error, &cause);
    }
    return g_bytes_equal(stored, content)
           || q_set_error(error, Q_ERROR_DENIED,
                          "the server has an incomplete or different '%s', and refuses to replace "
                          "it (HTTP 403)",
                          path);
}

static bool
http_remove(ResticBackend *backend, ResticFile file, GError **error)
{
    g_autofree char *path = path_of((Server *)backend, file);
    g_autoptr(GError) cause = NULL;
    g_autoptr(GBytes) response =
        send_request((Server *)backend, &(Request){ "DELETE", path, "" }, &cause);

    return response != NULL || cause->code == Q_ERROR_NOT_FOUND || q_propagate_error(error, &cause);
}

static bool
http_make(ResticBackend *backend, const char *repository, GError **error)
{
    Server *server = (Server *)backend;

    if (server->is_s3) {
        return true;
    }
    g_autofree char *path = g_strconcat("/", server->prefix, repository, "/", nullptr);
    g_autoptr(GBytes) empty = g_bytes_new("", 0);
    g_autoptr(GError) cause = nullptr;
    g_autoptr(GBytes) response =
        send_request(server, &(Request){ "POST", path, "create=true", empty }, &cause);
    bool is_deep = strchr(server->prefix, '/') != strrchr(server->prefix, '/');

    if (response == nullptr && cause->code == Q_ERROR_NOT_FOUND && is_deep) {
        return q_wrap_error(
            error, cause, Q_ERROR_IO,
            "%s: rest-server allows two levels in a path, and the repositories need "
            "one of them: use rest:%s://%s/%.*s",
            cause->message, server->scheme, server->host, (int)strcspn(server->prefix, "/"),
            server->prefix);
    }
    return response != nullptr || q_propagate_error(error, &cause);
}

static bool
list_rest(Server *server, ResticFile type, GArray *listing, GError **error)
{
    g_autofree char *path = path_of(server, type);
    g_autoptr(GError) cause = nullptr;
    g_autoptr(GBytes) response =
        send_request(server, &(Request){ "GET", path, "", .listing = listing }, &cause);

    return response != nullptr || cause->code == Q_ERROR_NOT_FOUND
           || q_propagate_error(error, &cause);
}

static bool
list_s3(Server *server, ResticFile type, GArray *listing, GError **error)
{
    g_autofree char *directory =
        g_strconcat(server->prefix, type.repository, "/", type.type, "/", NULL);
    g_autofree char *prefix = g_uri_escape_string(directory, NULL, FALSE), *next = NULL;

    for (int page = 0; page < PAGES_MAX; page++) {
        g_autofree char *token = next != NULL ? g_uri_escape_string(next, NULL, FALSE) : NULL;
        g_autofree char *query =
            token != NULL
                ? g_strdup_printf("continuation-token=%s&list-type=2&prefix=%s", token, prefix)
                : g_strdup_printf("list-type=2&prefix=%s", prefix);
        Request request = { "GET", *server->bucket != '\0' ? server->bucket : "/", query,
                            .listing = listing };
        g_autoptr(GError) cause = nullptr;
        g_autoptr(GBytes) xml = send_request(server, &request, &cause);

        if (xml == nullptr) { /* a missing bucket is not an empty directory */
            return q_wrap_error(error, cause,
                                cause->code == Q_ERROR_NOT_FOUND ? Q_ERROR_IO : (QError)cause->code,
                                "%s", cause->message);
        }
        g_free(next);
        if ((next = request.next_page) == nullptr) {
            return true;
        }
    }
    return q_set_error(error, Q_ERROR_IO, "the server's list of objects does not end");
}

static bool
http_list_sizes(ResticBackend *backend, ResticFile type, GArray *listing, GError **error)
{
    Server *server = (Server *)backend;

    return (server->is_s3 ? list_s3 : list_rest)(server, type, listing, error);
}

static GPtrArray *
http_list(ResticBackend *backend, ResticFile type, GError **error)
{
    g_autoptr(GArray) listing = restic_listing_new();

    if (!http_list_sizes(backend, type, listing, error)) {
        return nullptr;
    }
    GPtrArray *names = g_ptr_array_new_with_free_func(g_free);
    for (guint i = 0; i < listing->len; i++) {
        g_ptr_array_add(names,
                        g_strdup(restic_id_text(&g_array_index(listing, ResticListed, i).id).text));
    }
    return names;
}

/* ------------------------------------------------------------------ opening */

static void
http_free(ResticBackend *backend)
{
    Server *server = (Server *)backend;

    g_clear_pointer(&server->http, restic_http_free);
    g_free(server->scheme);
    g_free(server->host);
    g_free(server->bucket);
    g_free(server->prefix);
    g_free(server->user);
    g_free(server->secret);
    g_free(server->region);
    g_free(server);
}

/* storage/core/storage_key.c has checked @url. */
static void
read_address(Server *server, const char *url, bool is_virtual_host)
{
    const char *address = strchr(url, ':') + 1, *slashes = strstr(address, "://");
    g_auto(GStrv) parts = g_strsplit(slashes != NULL ? slashes + strlen("://") : address, "/", -1);
    GString *prefix = g_string_new(NULL);

    server->is_s3 = g_str_has_prefix(url, "s3:");
    server->scheme = g_strdup(g_str_has_prefix(address, "http://") ? "http" : "https");
    server->host = server->is_s3 && is_virtual_host ? g_strconcat(parts[1], ".", parts[0], NULL)
                                                    : g_strdup(parts[0]);
    server->bucket =
        server->is_s3 && !is_virtual_host ? g_strconcat("/", parts[1], NULL) : g_strdup("");
    for (guint i = server->is_s3 ? 2 : 1; i < g_strv_length(parts); i++) {
        g_string_append_printf(prefix, "%s%s", parts[i], *parts[i] != '\0' ? "/" : "");
    }
    server->prefix = g_string_free(prefix, FALSE);
}

ResticBackend *
restic_backend_http(const ResticServerOptions *options, GError **error)
{
    Server *server = g_new0(Server, 1);

    server->backend = (ResticBackend){ .make = http_make,
                                       .save = http_save,
                                       .load = http_load,
                                       .load_range = http_load_range,
                                       .list_sizes = http_list_sizes,
                                       .list = http_list,
                                       .remove = http_remove,
                                       .free = http_free };
    read_address(server, options->url, options->is_virtual_host);
    server->stop_count = q_stop_count();
    server->user = g_strdup(options->user);
    server->secret = g_strdup(options->secret);
    server->region = g_strdup(options->region);
    if (server->is_s3 && (server->user == NULL || server->secret == NULL)) {
        q_set_error(error, Q_ERROR_INVALID,
                    "S3 needs the access key in the option username, and the secret key in "
                    "server-secret");
    } else if ((server->http = restic_http_new(error)) != NULL) {
        return &server->backend;
    }
    http_free(&server->backend);
    return NULL;
}
