#include "storage/restic/http.h"
#define CURL_DISABLE_TYPECHECK
#include <curl/curl.h>
#include <stdckdint.h>
#include <string.h>
#include "sys/library.h"
#include "sys/progress.h"
#include "sys/stop.h"

enum {
    CONNECT_MS = 10000,
    UPLOAD_STALL_MS = 90000, /* a server may sync or forward a whole pack before it responds */
    LARGE_BYTES = 1 << 20,
    RECEIVE_BYTES = 256 << 10,
};

static struct {
    CURLcode (*global_init)(long flags);
    CURL *(*init)(void);
    void (*reset)(CURL *handle);
    void (*cleanup)(CURL *handle);
    CURLcode (*set)(CURL *handle, CURLoption option, ...);
    CURLcode (*get)(CURL *handle, CURLINFO info, ...);
    CURLcode (*perform)(CURL *handle);
    const char *(*strerror)(CURLcode code);
    struct curl_slist *(*append)(struct curl_slist *list, const char *line);
    void (*free_list)(struct curl_slist *list);
} curl;

struct ResticHttp {
    GAsyncQueue *idle; /* CURL */
};

typedef struct {
    const ResticHttpRequest *request;
    int stop_count;
    GByteArray *response;
    QProgress progress;
    char message[CURL_ERROR_SIZE];
} Transfer;

/* Returns: (nullable): the error's message */
static gpointer
load_library(gpointer unused)
{
    const QLibrarySymbol symbols[] = {
        { "curl_global_init", (void **)&curl.global_init },
        { "curl_easy_init", (void **)&curl.init },
        { "curl_easy_reset", (void **)&curl.reset },
        { "curl_easy_cleanup", (void **)&curl.cleanup },
        { "curl_easy_setopt", (void **)&curl.set },
        { "curl_easy_getinfo", (void **)&curl.get },
        { "curl_easy_perform", (void **)&curl.perform },
        { "curl_easy_strerror", (void **)&curl.strerror },
        { "curl_slist_append", (void **)&curl.append },
        { "curl_slist_free_all", (void **)&curl.free_list },
    };
    char *failure = q_library_load("libcurl-gnutls.so.4", symbols, G_N_ELEMENTS(symbols));

    if (failure == NULL && curl.global_init(CURL_GLOBAL_DEFAULT) != CURLE_OK) {
        return g_strdup("its initialization failed");
    }
    return failure;
}

ResticHttp *
restic_http_new(GError **error)
{
    static GOnce once = G_ONCE_INIT;
    const char *failure = g_once(&once, load_library, NULL);

    if (failure != NULL) {
        q_set_error(error, Q_ERROR_UNSUPPORTED, "cannot load libcurl: %s", failure);
        return NULL;
    }
    ResticHttp *http = g_new0(ResticHttp, 1);
    http->idle = g_async_queue_new_full((GDestroyNotify)curl.cleanup);
    return http;
}

void
restic_http_free(ResticHttp *http)
{
    g_async_queue_unref(http->idle);
    g_free(http);
}

static size_t
receive(char *bytes, size_t size, size_t count, void *data)
{
    Transfer *transfer = data;
    guint length = 0, total = 0;

    if (ckd_mul(&length, size, count) || ckd_add(&total, transfer->response->len, length)
        || total > transfer->request->response_max_bytes) {
        return 0;
    }
    g_byte_array_append(transfer->response, (uint8_t *)bytes, length);
    return length;
}

static int
watch(void *data, curl_off_t to_receive, curl_off_t received, curl_off_t to_send, curl_off_t sent)
{
    Transfer *transfer = data;

    if ((uint64_t)(received + sent) != transfer->progress.count) {
        restic_backend_tick(transfer->request->watcher);
    }
    return q_stop_count() != transfer->stop_count
           || q_progress_is_stalled(&transfer->progress, (uint64_t)(received + sent));
}

static void
configure(CURL *handle, const ResticHttpRequest *request, Transfer *transfer)
{
    curl.set(handle, CURLOPT_URL, request->url);
    curl.set(handle, CURLOPT_PROTOCOLS_STR, "http,https");
    curl.set(handle, CURLOPT_CUSTOMREQUEST, request->method);
    curl.set(handle, CURLOPT_NOSIGNAL, 1L);
    curl.set(handle, CURLOPT_BUFFERSIZE, (long)RECEIVE_BYTES);
    curl.set(handle, CURLOPT_CONNECTTIMEOUT_MS, (long)CONNECT_MS);
    curl.set(handle, CURLOPT_ERRORBUFFER, transfer->message);
    curl.set(handle, CURLOPT_WRITEFUNCTION, receive);
    curl.set(handle, CURLOPT_WRITEDATA, transfer);
    curl.set(handle, CURLOPT_NOPROGRESS, 0L);
    curl.set(handle, CURLOPT_XFERINFOFUNCTION, watch);
    curl.set(handle, CURLOPT_XFERINFODATA, transfer);
    if (request->user != NULL) {
        curl.set(handle, CURLOPT_USERNAME, request->user);
        curl.set(handle, CURLOPT_PASSWORD, request->password != NULL ? request->password : "");
    }
    if (request->body != NULL) {
        size_t size = g_bytes_get_size(request->body);

        curl.set(handle, CURLOPT_POSTFIELDSIZE_LARGE, (curl_off_t)size);
        curl.set(handle, CURLOPT_POSTFIELDS, size > 0 ? g_bytes_get_data(request->body, NULL) : "");
    }
}

static bool
check_result(CURLcode code, const Transfer *transfer, GError **error)
{
    const char *message = *transfer->message != '\0' ? transfer->message : curl.strerror(code);

    switch (code) {
    case CURLE_OK:
        return true;
    case CURLE_ABORTED_BY_CALLBACK:
    case CURLE_OPERATION_TIMEDOUT:
        return q_stop_count() != transfer->stop_count
                   ? q_set_error(error, Q_ERROR_BUSY, "interrupted by signal")
                   : q_set_error(error, Q_ERROR_TIMEOUT, "the server does not respond");
    case CURLE_PEER_FAILED_VERIFICATION:
    case CURLE_SSL_CACERT_BADFILE:
        return q_set_error(error, Q_ERROR_IO, "%s", message);
    case CURLE_WRITE_ERROR:
        return q_set_error(error, Q_ERROR_IO, "the server's response is too large");
    default:
        return q_set_error(error, Q_ERROR_UNREACHABLE, "%s", message);
    }
}

int
restic_http_stall_ms(GBytes *body)
{
    return body != NULL && g_bytes_get_size(body) > LARGE_BYTES ? UPLOAD_STALL_MS
                                                                : RESTIC_RESPONSE_MS;
}

GBytes *
restic_http_send(ResticHttp *http, const ResticHttpRequest *request, long *status, GError **error)
{
    g_autoptr(GByteArray) response = g_byte_array_new();
    Transfer transfer = { request, q_stop_count(), response,
                          q_progress_start(restic_http_stall_ms(request->body)) };
    CURL *handle = g_async_queue_try_pop(http->idle);

    if (handle == NULL && (handle = curl.init()) == NULL) {
        q_set_error(error, Q_ERROR_IO, "libcurl cannot make a request");
        return NULL;
    }
    struct curl_slist *headers = NULL;
    for (char **line = request->headers; *line != NULL; line++) {
        headers = curl.append(headers, *line);
    }
    configure(handle, request, &transfer);
    curl.set(handle, CURLOPT_HTTPHEADER, headers);
    CURLcode code = curl.perform(handle);
    curl.get(handle, CURLINFO_RESPONSE_CODE, status);
    curl.reset(handle);
    curl.free_list(headers);
    g_async_queue_push_front(http->idle, handle); /* its connection is the least likely to expire */
    return check_result(code, &transfer, error)
               ? g_byte_array_free_to_bytes(g_steal_pointer(&response))
               : NULL;
}
