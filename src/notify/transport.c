#include "notify/transport.h"
#include <curl/curl.h>
#include <string.h>
#include "notify/send.h"
#include "sys/process.h"
#include "sys/version.h"

#define SENDMAIL_PATH "/usr/sbin/sendmail" /* cron jobs and sudo may lack sbin in PATH */

typedef struct curl_slist CurlList;
G_DEFINE_AUTOPTR_CLEANUP_FUNC(CurlList, curl_slist_free_all)

static guint
length_of(JsonObject *request, const char *name)
{
    JsonArray *array = q_json_array(request, name);

    return array != NULL ? json_array_get_length(array) : 0;
}

static const char *
element_of(JsonObject *request, const char *name, guint i)
{
    return json_array_get_string_element(q_json_array(request, name), i);
}

static bool
run_sendmail(JsonObject *request, GError **error)
{
    g_autofree char *found = g_find_program_in_path("sendmail");
    const char *from = q_json_string(request, "from", NULL);
    g_autoptr(GStrvBuilder) builder = g_strv_builder_new();

    if (found == NULL && !g_file_test(SENDMAIL_PATH, G_FILE_TEST_IS_EXECUTABLE)) {
        g_autofree char *node = q_node_name();
        return q_set_error(error, Q_ERROR_NOT_FOUND,
                           "sendmail is not installed on node '%s'; install a mail transfer agent, "
                           "or use an smtp target",
                           node);
    }
    g_strv_builder_add_many(builder, found != NULL ? found : SENDMAIL_PATH, "-i", NULL);
    if (from != NULL) {
        g_strv_builder_add_many(builder, "-f", from, NULL);
    }
    g_strv_builder_add(builder, "--");
    for (guint i = 0; i < length_of(request, "to"); i++) {
        g_strv_builder_add(builder, element_of(request, "to", i));
    }
    g_auto(GStrv) argv = g_strv_builder_end(builder);
    g_autofree char *out = NULL;
    const QRunOptions options = { .input = q_json_string(request, "body", ""),
                                  .timeout_ms = NOTIFY_ATTEMPT_MS };
    return q_run_ok((const char *const *)argv, &options, &out, error);
}

/* libcurl's details can quote the server, of whose response only the status may be passed on. */
static bool
fail(CURLcode code, const char *details, GError **error)
{
    bool is_local = code == CURLE_COULDNT_RESOLVE_HOST || code == CURLE_COULDNT_CONNECT
                    || code == CURLE_OPERATION_TIMEDOUT || code == CURLE_PEER_FAILED_VERIFICATION
                    || code == CURLE_SSL_CONNECT_ERROR || code == CURLE_USE_SSL_FAILED;

    return q_set_error(error, Q_ERROR_IO, "%s",
                       is_local && *details != '\0' ? details : curl_easy_strerror(code));
}

static size_t
discard(char *data, size_t size, size_t count, void *user)
{
    return size * count;
}

/* The status is all that counts, so the transfer stops at the first byte of the body. */
static size_t
stop_at_body(char *data, size_t size, size_t count, void *user)
{
    return 0;
}

static CurlList *
http_headers(JsonObject *request)
{
    /* A name without a value removes a header that libcurl would add. */
    CurlList *headers = curl_slist_append(NULL, "Expect:");
    bool has_type = false;

    for (guint i = 0; i < length_of(request, "headers"); i++) {
        g_autofree char *line = g_strchomp(g_strdup(element_of(request, "headers", i)));
        char *colon = strchr(line, ':');

        has_type = has_type || g_ascii_strncasecmp(line, "Content-Type:", 13) == 0;
        if (colon != NULL && colon[1] == '\0') {
            *colon = ';'; /* how libcurl spells an empty value */
        }
        headers = curl_slist_append(headers, line);
    }
    return has_type ? headers : curl_slist_append(headers, "Content-Type:");
}

static bool
run_http(CURL *curl, JsonObject *request, const char *details, GError **error)
{
    const char *method = q_json_string(request, "method", "POST");
    const char *body = q_json_string(request, "body", "");
    g_autoptr(CurlList) headers = http_headers(request);
    long status = 0;

    if (strspn(method, G_CSET_A_2_Z) != strlen(method)) {
        return q_set_error(error, Q_ERROR_INVALID, "option 'method' must be post, put or get");
    }
    curl_easy_setopt(curl, CURLOPT_PROTOCOLS_STR, "http,https");
    g_autofree char *agent = g_strconcat("Quorate/", q_version(), NULL);
    curl_easy_setopt(curl, CURLOPT_USERAGENT, agent);
    curl_easy_setopt(curl, CURLOPT_HTTPHEADER, headers);
    curl_easy_setopt(curl, CURLOPT_CUSTOMREQUEST, method);
    curl_easy_setopt(curl, CURLOPT_WRITEFUNCTION, stop_at_body);
    if (*body != '\0' || strcmp(method, "GET") != 0) {
        curl_easy_setopt(curl, CURLOPT_POSTFIELDS, body);
    }
    CURLcode code = curl_easy_perform(curl);
    curl_easy_getinfo(curl, CURLINFO_RESPONSE_CODE, &status);
    if (status >= 300) {
        return q_set_error(error, Q_ERROR_IO, "the server responded with HTTP status %ld%s", status,
                           status < 400 ? "; redirects are not followed" : "");
    }
    return status >= 200 || fail(code != CURLE_OK ? code : CURLE_GOT_NOTHING, details, error);
}

static size_t
read_mail(char *buffer, size_t size, size_t count, void *user)
{
    const char **rest = user;
    size_t length = strnlen(*rest, size * count);

    memcpy(buffer, *rest, length);
    *rest += length;
    return length;
}

static bool
run_smtp(CURL *curl, JsonObject *request, const char *details, GError **error)
{
    g_autoptr(GString) mail = g_string_new(q_json_string(request, "body", ""));
    g_autoptr(CurlList) recipients = NULL;
    long status = 0;

    g_string_replace(mail, "\n", "\r\n", 0); /* libcurl doubles leading dots itself */
    const char *rest = mail->str;
    for (guint i = 0; i < length_of(request, "to"); i++) {
        recipients = curl_slist_append(recipients, element_of(request, "to", i));
    }
    curl_easy_setopt(curl, CURLOPT_PROTOCOLS_STR, "smtp,smtps");
    curl_easy_setopt(curl, CURLOPT_MAIL_FROM, q_json_string(request, "from", ""));
    curl_easy_setopt(curl, CURLOPT_MAIL_RCPT, recipients);
    curl_easy_setopt(curl, CURLOPT_UPLOAD, 1L);
    curl_easy_setopt(curl, CURLOPT_READFUNCTION, read_mail);
    curl_easy_setopt(curl, CURLOPT_READDATA, &rest);
    curl_easy_setopt(curl, CURLOPT_WRITEFUNCTION, discard);
    if (q_json_bool(request, "starttls", false)) {
        curl_easy_setopt(curl, CURLOPT_USE_SSL, (long)CURLUSESSL_ALL);
    }
    if (q_json_string(request, "username", NULL) != NULL) {
        curl_easy_setopt(curl, CURLOPT_USERNAME, q_json_string(request, "username", ""));
        curl_easy_setopt(curl, CURLOPT_PASSWORD, q_json_string(request, "password", ""));
        curl_easy_setopt(curl, CURLOPT_LOGIN_OPTIONS, "AUTH=PLAIN;AUTH=LOGIN");
    }
    CURLcode code = curl_easy_perform(curl);
    curl_easy_getinfo(curl, CURLINFO_RESPONSE_CODE, &status);
    if (code != CURLE_OK && code != CURLE_USE_SSL_FAILED && status >= 400) {
        return q_set_error(error, Q_ERROR_IO, "the server refused the %s with SMTP status %ld",
                           code == CURLE_LOGIN_DENIED ? "login" : "mail", status);
    }
    return code == CURLE_OK || fail(code, details, error);
}

bool
notify_transport_run(JsonObject *request, GError **error)
{
    const char *kind = q_json_string(request, "kind", "");
    char details[CURL_ERROR_SIZE] = "";

    if (strcmp(kind, "sendmail") == 0) {
        return run_sendmail(request, error);
    }
    CURL *curl = curl_easy_init();
    if (curl == NULL) {
        return q_set_error(error, Q_ERROR_INTERNAL, "cannot initialize libcurl");
    }
    /* By default, libcurl verifies certificates and follows no redirect. */
    curl_easy_setopt(curl, CURLOPT_URL, q_json_string(request, "url", ""));
    curl_easy_setopt(curl, CURLOPT_ERRORBUFFER, details);
    curl_easy_setopt(curl, CURLOPT_TIMEOUT_MS, (long)NOTIFY_ATTEMPT_MS);
    /* The environment must not choose a proxy: a test would take another way than an event. */
    curl_easy_setopt(curl, CURLOPT_PROXY, q_json_string(request, "proxy", ""));
    curl_easy_setopt(curl, CURLOPT_NOPROXY, "");
    bool sent = strcmp(kind, "smtp") == 0 ? run_smtp(curl, request, details, error)
                                          : run_http(curl, request, details, error);
    curl_easy_cleanup(curl);
    return sent;
}
