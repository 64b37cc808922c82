#include <string.h>
#include "base/json.h"
#include "storage/restic/core/s3.h"
#include "storage/restic/http.h"
#include "sys/clock.h"
#include "sys/wait.h"

/* Repositories on a server that speaks restic's REST protocol or S3.
 * Source: restic's documentation, "REST Backend" and "Repository Layout". */

enum { RETRY_MS = 20000, RETRY_PAUSE_MS = 1000, PAGES_MAX = 10000 };

typedef struct {
    ResticBackend backend;
    ResticHttp *http;
    bool is_s3;
    char *scheme, *host; /* with its port */
    char *bucket;        /* "/NAME" on S3, else "" */
    char *prefix;        /* "", or ends with a slash */
    char *user, *secret, *region;
} Server;

typedef struct {
    const char *method, *path, *query;
    GBytes *body; /* (nullable) */
} Request;

static char **
headers_of(const Server *server, const Request *request)
{
    if (!server->is_s3) {
        return g_strsplit("Accept: application/vnd.x.restic.rest.v2", "\n", -1);
    }
    g_autoptr(GBytes) body =
        request->body != NULL ? g_bytes_ref(request->body) : g_bytes_new("", 0);
    char **headers = s3_signed_headers(&(S3Request){ .method = request->method,
                                                     .host = server->host,
                                                     .path = request->path,
                                                     .query = request->query,
                                                     .body = restic_id_of_bytes(body),
                                                     .now_s = q_clock_wall_s(),
                                                     .region = server->region,
                                                     .access_key = server->user,
                                                     .secret_key = server->secret });
    if (request->body != NULL) { /* a bucket with Object Lock requires it */
        g_autoptr(GChecksum) md5 = g_checksum_new(G_CHECKSUM_MD5);
        uint8_t digest[16];
        size_t length = sizeof digest, count = g_strv_length(headers);

        g_checksum_update(md5, g_bytes_get_data(body, NULL), (gssize)g_bytes_get_size(body));
        g_checksum_get_digest(md5, digest, &length);
        g_autofree char *text = g_base64_encode(digest, length);
        headers = g_renew(char *, headers, count + 2);
        headers[count] = g_strconcat("Content-MD5: ", text, NULL);
        headers[count + 1] = NULL;
    }
    return headers;
}

static bool
check_status(long status, GError **error)
{
    switch (status) {
    case 401:
    case 403:
        return q_set_error(error, Q_ERROR_DENIED,
                           "the server refuses it (HTTP %ld): check the options username and "
                           "server-secret, and whether the server is append-only or read-only",
                           status);
    case 404:
        return q_set_error(error, Q_ERROR_NOT_FOUND, "not found (HTTP 404)");
    case 413:
    case 507:
        return q_set_error(error, Q_ERROR_FULL, "the server is full (HTTP %ld)", status);
    case 429:
    case 502:
    case 503:
    case 504:
        return q_set_error(error, Q_ERROR_UNREACHABLE, "the server is busy (HTTP %ld)", status);
    default:
        return status / 100 == 2
               || q_set_error(error, Q_ERROR_IO, "the server failed (HTTP %ld)%s", status,
                              status == 500 ? ": it may be full or read-only" : "");
    }
}

static GBytes *
send_once(Server *server, const Request *request, GError **error)
{
    g_autofree char *url = g_strconcat(server->scheme, "://", server->host, request->path,
                                       *request->query != '\0' ? "?" : "", request->query, NULL);
    g_auto(GStrv) headers = headers_of(server, request);
    ResticHttpRequest http = { .method = request->method,
                               .url = url,
                               .headers = headers,
                               .user = server->is_s3 ? NULL : server->user,
                               .password = server->secret,
                               .body = request->body,
                               .watcher = &server->backend };
    long status = 0;
    g_autoptr(GBytes) response = restic_http_send(server->http, &http, &status, error);

    if (response == NULL || !check_status(status, error)) {
        q_prefix_error(error, "%s %s://%s%s: ", request->method, server->scheme, server->host,
                       request->path);
        return NULL;
    }
    return g_steal_pointer(&response);
}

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

    return send_once((Server *)backend, &(Request){ "GET", path, "" }, error);
}

/* A long backup survives a restart of the server. An append-only server refuses a second upload, so
 * after a lost response the file is compared instead. */
static bool
http_save(ResticBackend *backend, ResticFile file, GBytes *content, GError **error)
{
    Server *server = (Server *)backend;
    g_autofree char *path = path_of(server, file);
    Request request = { server->is_s3 ? "PUT" : "POST", path, "", content };
    g_autoptr(GError) cause = NULL;
    g_autoptr(GBytes) response = send_once(server, &request, &cause);
    QWait wait = q_wait_begin(RETRY_MS, RETRY_PAUSE_MS);

    while (response == NULL && cause->code == Q_ERROR_UNREACHABLE && q_wait_pause(&wait, NULL)) {
        g_autoptr(GBytes) stored = http_load(backend, file, NULL);

        if (stored != NULL && g_bytes_equal(stored, content)) {
            return true;
        }
        g_clear_error(&cause);
        response = send_once(server, &request, &cause);
    }
    return response != NULL || q_propagate_error(error, &cause);
}

static bool
http_remove(ResticBackend *backend, ResticFile file, GError **error)
{
    g_autofree char *path = path_of((Server *)backend, file);
    g_autoptr(GError) cause = NULL;
    g_autoptr(GBytes) response =
        send_once((Server *)backend, &(Request){ "DELETE", path, "" }, &cause);

    return response != NULL || cause->code == Q_ERROR_NOT_FOUND || q_propagate_error(error, &cause);
}

static bool
http_make(ResticBackend *backend, const char *repository, GError **error)
{
    Server *server = (Server *)backend;
    g_autofree char *path = g_strconcat("/", server->prefix, repository, "/", NULL);
    g_autoptr(GBytes) empty = g_bytes_new("", 0);
    g_autoptr(GBytes) response =
        server->is_s3 ? NULL
                      : send_once(server, &(Request){ "POST", path, "create=true", empty }, error);

    return server->is_s3 || response != NULL;
}

/* Version 1 of the protocol lists names, and version 2 objects. */
static bool
list_rest(Server *server, ResticFile type, GPtrArray *names, GError **error)
{
    g_autofree char *path = path_of(server, type);
    g_autoptr(GBytes) response = send_once(server, &(Request){ "GET", path, "" }, error);

    if (response == NULL) {
        return false;
    }
    size_t length = g_bytes_get_size(response);
    g_autoptr(JsonNode) list =
        length > 0 ? q_json_parse(g_bytes_get_data(response, NULL), (gssize)length, NULL) : NULL;
    JsonArray *rows = q_json_rows(list);
    for (guint i = 0; rows != NULL && i < json_array_get_length(rows); i++) {
        JsonNode *row = json_array_get_element(rows, i);

        g_ptr_array_add(names, g_strdup(JSON_NODE_HOLDS_OBJECT(row)
                                            ? q_json_string(json_node_get_object(row), "name", "")
                                            : q_json_string_at(rows, i)));
    }
    return rows != NULL || (list != NULL && JSON_NODE_HOLDS_NULL(list))
           || q_set_error(error, Q_ERROR_IO, "the server's response is not a list of files");
}

static bool
list_s3(Server *server, ResticFile type, GPtrArray *names, GError **error)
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
        g_autoptr(GBytes) xml =
            send_once(server, &(Request){ "GET", server->bucket, query }, error);

        g_clear_pointer(&next, g_free);
        if (xml == NULL
            || !s3_parse_listing(g_bytes_get_data(xml, NULL), g_bytes_get_size(xml), names, &next,
                                 error)) {
            return false;
        }
        if (next == NULL) {
            return true;
        }
    }
    return q_set_error(error, Q_ERROR_IO, "the server's list of objects does not end");
}

static GPtrArray *
http_list(ResticBackend *backend, ResticFile type, GError **error)
{
    Server *server = (Server *)backend;
    g_autoptr(GPtrArray) names = g_ptr_array_new_with_free_func(g_free);
    g_autoptr(GError) cause = NULL;

    if (!(server->is_s3 ? list_s3 : list_rest)(server, type, names, &cause)
        && cause->code != Q_ERROR_NOT_FOUND) {
        q_propagate_error(error, &cause);
        return NULL;
    }
    return g_steal_pointer(&names);
}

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
read_address(Server *server, const char *url)
{
    const char *address = strchr(url, ':') + 1, *slashes = strstr(address, "://");
    g_auto(GStrv) parts = g_strsplit(slashes != NULL ? slashes + strlen("://") : address, "/", -1);
    GString *prefix = g_string_new(NULL);

    server->is_s3 = g_str_has_prefix(url, "s3:");
    server->scheme = g_strdup(g_str_has_prefix(address, "http://") ? "http" : "https");
    server->host = g_strdup(parts[0]);
    server->bucket = server->is_s3 ? g_strconcat("/", parts[1], NULL) : g_strdup("");
    for (guint i = server->is_s3 ? 2 : 1; i < g_strv_length(parts); i++) {
        g_string_append_printf(prefix, "%s%s", parts[i], *parts[i] != '\0' ? "/" : "");
    }
    server->prefix = g_string_free(prefix, FALSE);
}

ResticBackend *
restic_backend_http(const char *url, const char *user, const char *secret, const char *region,
                    GError **error)
{
    Server *server = g_new0(Server, 1);

    server->backend = (ResticBackend){ .make = http_make,
                                       .save = http_save,
                                       .load = http_load,
                                       .list = http_list,
                                       .remove = http_remove,
                                       .free = http_free };
    read_address(server, url);
    server->user = g_strdup(user);
    server->secret = g_strdup(secret);
    server->region = g_strdup(region);
    if (server->is_s3 && (user == NULL || secret == NULL)) {
        q_set_error(error, Q_ERROR_INVALID,
                    "S3 needs the access key in the option username, and the secret key in "
                    "server-secret");
    } else if ((server->http = restic_http_new(error)) != NULL) {
        return &server->backend;
    }
    http_free(&server->backend);
    return NULL;
}
