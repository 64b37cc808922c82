#include "sys/http_response.h"
#include <string.h>

enum { READ_BYTES = 64 * 1024 };

#define NOT_HTTP "the response is not HTTP"
#define TOO_LONG "the response is too long"

void
http_response_free(HttpResponse *response)
{
    if (response != NULL) {
        g_free(response->phrase);
        g_ptr_array_unref(response->headers);
        g_bytes_unref(response->body); /* accepts NULL */
        g_free(response);
    }
}

const char *
http_response_header(const HttpResponse *response, const char *name)
{
    for (guint i = 0; i + 1 < response->headers->len; i += 2) {
        if (g_ascii_strcasecmp(response->headers->pdata[i], name) == 0) {
            return response->headers->pdata[i + 1];
        }
    }
    return NULL;
}

/* "HTTP/1.1 200 OK" */
static bool
parse_status_line(HttpResponse *response, const char *line)
{
    if (!g_str_has_prefix(line, "HTTP/1.1 ") && !g_str_has_prefix(line, "HTTP/1.0 ")) {
        return false;
    }
    const char *code = line + strlen("HTTP/1.1 ");
    if (strspn(code, "0123456789") != 3 || (code[3] != ' ' && code[3] != '\0')) {
        return false;
    }
    response->status = (int)g_ascii_strtoll(code, NULL, 10);
    response->phrase = g_strdup(code[3] == ' ' ? code + 4 : "");
    return response->status >= 100 && response->status <= 599;
}

static bool
parse_header(HttpResponse *response, char *line, bool is_relayed)
{
    char *colon = strchr(line, ':');
    guint64 length = 0;

    if (colon == NULL || colon == line) {
        return false;
    }
    *colon = '\0';
    const char *value = g_strstrip(colon + 1);
    g_ptr_array_add(response->headers, g_strdup(line));
    g_ptr_array_add(response->headers, g_strdup(value));
    if (is_relayed) {
        return true;
    }
    if (g_ascii_strcasecmp(line, "Content-Length") == 0) {
        if (response->body_length >= 0
            || !g_ascii_string_to_unsigned(value, 10, 0, G_MAXINT64, &length, NULL)) {
            return false;
        }
        response->body_length = (int64_t)length;
    }
    return g_ascii_strcasecmp(line, "Transfer-Encoding") != 0;
}

bool
http_response_parse(const void *data, size_t length, size_t max_body_bytes, HttpResponse **response,
                    GError **error)
{
    const char *text = data;
    const char *end =
        length > 0 ? memmem(text, MIN(length, HTTP_RESPONSE_HEAD_MAX_BYTES), "\r\n\r\n", 4) : NULL;

    *response = NULL;
    if (end == NULL) {
        return length < HTTP_RESPONSE_HEAD_MAX_BYTES
               || q_set_error(error, Q_ERROR_INVALID, TOO_LONG);
    }
    g_autoptr(HttpResponse) head = g_new0(HttpResponse, 1);
    g_autofree char *copy = g_strndup(text, (size_t)(end - text));
    g_auto(GStrv) lines = g_strsplit(copy, "\r\n", -1);
    head->headers = g_ptr_array_new_with_free_func(g_free);
    head->head_length = (size_t)(end - text) + 4;
    head->body_length = -1;
    bool good = end > text && strlen(copy) == (size_t)(end - text);
    bool is_relayed = g_strstr_len(text, end - text + 2, "\n" HTTP_RESPONSE_RELAY_LINE) != NULL;
    for (size_t i = 0; good && lines[i] != NULL; i++) {
        good = strpbrk(lines[i], "\r\n") == NULL
               && (i == 0 ? parse_status_line(head, lines[i])
                          : parse_header(head, lines[i], is_relayed));
    }
    if (!good) {
        return q_set_error(error, Q_ERROR_INVALID, NOT_HTTP);
    }
    if (head->body_length > (int64_t)max_body_bytes) {
        return q_set_error(error, Q_ERROR_INVALID, TOO_LONG);
    }
    const char *connection = http_response_header(head, "Connection");
    head->close = head->body_length < 0
                  || (connection != NULL && g_ascii_strcasecmp(connection, "close") == 0);
    *response = g_steal_pointer(&head);
    return true;
}

/* Returns: the number of bytes appended to @in; 0: end of the stream; -1: error */
static gssize
read_more(GInputStream *input, GByteArray *in, guint at_most, GError **error)
{
    g_autoptr(GError) cause = NULL;
    guint before = in->len;

    g_byte_array_set_size(in, before + at_most);
    gssize got =
        g_input_stream_read(input, in->data + before, at_most, g_cancellable_get_current(), &cause);
    g_byte_array_set_size(in, before + (guint)MAX(got, 0));
    /* A missing TLS close_notify is harmless: Content-Length shows whether all has arrived. */
    if (got < 0 && !g_error_matches(cause, G_TLS_ERROR, G_TLS_ERROR_EOF)) {
        g_propagate_error(error, g_steal_pointer(&cause));
        return -1;
    }
    return MAX(got, 0);
}

static bool
read_body(GInputStream *input, GByteArray *in, size_t max_bytes, HttpResponse *response,
          GError **error)
{
    bool to_end = response->body_length < 0;
    size_t wanted = to_end ? max_bytes + 1 : (size_t)response->body_length;
    gssize got = 1;

    g_byte_array_remove_range(in, 0, (guint)response->head_length);
    while (got > 0 && in->len < wanted) {
        got = read_more(input, in, READ_BYTES, error);
    }
    if (got < 0) {
        return false;
    }
    if (to_end ? in->len >= wanted : in->len < wanted) {
        return q_set_error(error, Q_ERROR_INVALID, "%s",
                           to_end ? TOO_LONG : "the response is truncated");
    }
    response->close = response->close || in->len > wanted;
    response->body = g_bytes_new(in->data, MIN(in->len, wanted));
    return true;
}

HttpResponse *
http_response_read(GInputStream *input, size_t max_body_bytes, bool may_upgrade, GError **error)
{
    g_autoptr(GByteArray) in = g_byte_array_new();
    g_autoptr(HttpResponse) response = NULL;

    while (response == NULL) {
        gssize got = read_more(input, in, may_upgrade ? 1 : READ_BYTES, error);
        if (got == 0) {
            q_set_error(error, Q_ERROR_INVALID, "%s",
                        in->len > 0 ? NOT_HTTP : "the connection was closed without an answer");
        }
        if (got <= 0 || !http_response_parse(in->data, in->len, max_body_bytes, &response, error)) {
            return NULL;
        }
    }
    if (response->status == 101) {
        response->body_length = 0;
    }
    return read_body(input, in, max_body_bytes, response, error) ? g_steal_pointer(&response)
                                                                 : NULL;
}
