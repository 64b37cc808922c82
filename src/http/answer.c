#include "http/answer.h"
#include <errno.h>
#include <string.h>
#include "base/error_json.h"
#include "http/html.h"
#include "http/server.h"
#include "sys/paths.h"

enum { PHRASE_MAX = 500 };

static const struct {
    const char *prefix, *type;
} formats[] = {
    [HTTP_JSON] = { "/api2/json", HTTP_JSON_TYPE },
    [HTTP_EXTJS] = { "/api2/extjs", HTTP_JSON_TYPE },
    [HTTP_HTMLJS] = { "/api2/htmljs", HTTP_HTML_TYPE },
    [HTTP_HTML] = { "/api2/html", HTTP_HTML_TYPE },
};

const char *
http_format_of(const char *path, HttpFormat *format)
{
    if (strcmp(path, HTTP_METRICS_PATH) == 0) {
        *format = HTTP_JSON; /* of its errors */
        return path;
    }
    for (size_t i = 0; i < G_N_ELEMENTS(formats); i++) {
        size_t length = strlen(formats[i].prefix);
        if (strncmp(path, formats[i].prefix, length) == 0
            && (path[length] == '/' || path[length] == '\0')) {
            *format = (HttpFormat)i;
            return path[length] == '\0' ? "/" : path + length;
        }
    }
    return NULL;
}

const char *
http_format_type(HttpFormat format)
{
    return formats[format].type;
}

static bool
is_extjs(HttpFormat format)
{
    return format == HTTP_EXTJS || format == HTTP_HTMLJS;
}

/* (transfer full) */
static char *
envelope_text(HttpFormat format, JsonObject *envelope)
{
    g_autofree char *text = q_json_object_text(envelope, Q_JSON_COMPACT);

    return format == HTTP_HTMLJS ? g_markup_escape_text(text, -1) : g_steal_pointer(&text);
}

void
http_answer_clear(HttpAnswer *answer)
{
    g_clear_pointer(&answer->phrase, g_free);
    g_clear_pointer(&answer->body, g_free);
}

HttpAnswer
http_answer_ok(HttpFormat format, JsonNode *data, const ApiExtra *extra)
{
    g_autoptr(JsonObject) envelope = json_object_new();

    if (format == HTTP_HTML) {
        return http_html_answer("Done", NULL, data);
    }
    json_object_set_member(envelope, "data", json_node_copy(data));
    if (extra->total >= 0) {
        json_object_set_int_member(envelope, "total", extra->total);
    }
    q_json_set_optional(envelope, "changes", extra->changes);
    q_json_set_optional(envelope, "warning", extra->caution);
    if (extra->statements != NULL) {
        json_object_set_array_member(envelope, "statements", json_array_ref(extra->statements));
    }
    if (is_extjs(format)) {
        json_object_set_int_member(envelope, "success", 1);
    }
    return (HttpAnswer){ .status = 200,
                         .phrase = g_strdup("OK"),
                         .body = envelope_text(format, envelope) };
}

HttpAnswer
http_answer_text(HttpFormat format, GBytes *data)
{
    const char *head = format == HTTP_EXTJS ? "{\"success\":1,\"data\":" : "{\"data\":";
    gsize length;
    const char *text = g_bytes_get_data(data, &length);
    GString *body = g_string_sized_new(length + 32);

    g_string_append(body, head);
    g_string_append_len(body, text, (gssize)length);
    g_string_append_c(body, '}');
    return (
        HttpAnswer){ .status = 200, .phrase = g_strdup("OK"), .body = g_string_free(body, FALSE) };
}

/* What may stand in a status line. */
static char *
phrase_of(const char *message)
{
    char *phrase = g_strndup(message, MIN(strcspn(message, "\r\n"), PHRASE_MAX));

    for (char *p = phrase; *p != '\0'; p++) {
        if (*p < 0x20 || *p > 0x7e) {
            *p = '?';
        }
    }
    return phrase;
}

static JsonObject *
errors_object(const GPtrArray *blames)
{
    JsonObject *errors = json_object_new();

    for (guint i = 0; i + 1 < blames->len; i += 2) {
        const char *before = q_json_string(errors, blames->pdata[i], NULL);
        g_autofree char *why = g_strdup_printf("%s%s\n", before != NULL ? before : "",
                                               (const char *)blames->pdata[i + 1]);
        json_object_set_string_member(errors, blames->pdata[i], why);
    }
    return errors;
}

/* Codes that status 500 hides, and that a calling node acts on or derives its exit code from. */
static bool
is_code_forwarded(int code)
{
    return code == Q_ERROR_INVALID || code == Q_ERROR_DENIED || code == Q_ERROR_NOT_FOUND
           || code == Q_ERROR_UNREACHABLE || code == Q_ERROR_UNSUPPORTED;
}

/* Whether @error reports a fault of a node, a daemon or a storage, and nothing about the object of
 * the request. Other errors may quote a task or a guest agent, and stay as they are. */
static bool
is_outage(const GError *error)
{
    /* A missing object has a message of its own, and a wrong path in a request is invalid. */
    if (error->domain != Q_ERROR
        || (q_error_errno(error) == ENOENT && error->code != Q_ERROR_INVALID)) {
        return true;
    }
    switch (error->code) {
    case Q_ERROR_BUSY:
    case Q_ERROR_TIMEOUT:
    case Q_ERROR_UNKNOWN:
    case Q_ERROR_NO_QUORUM:
    case Q_ERROR_UNREACHABLE:
        return true;
    case Q_ERROR_IO:
        return q_error_has_reason(error, Q_REASON_STORAGE_FAULT);
    default:
        return false;
    }
}

/* Terraform's providers take these words in an error for a deleted object, and create it again. */
static GString *
client_message(const GError *error)
{
    GString *message = g_string_new(error->message);

    if (is_outage(error)) {
        g_string_replace(message, "No such file or directory", "file is unavailable (ENOENT)", 0);
        g_string_replace(message, "does not exist", "is unavailable", 0);
    }
    return message;
}

static HttpAnswer
answer_error(HttpFormat format, const GError *error, bool with_code)
{
    const GPtrArray *blames = q_error_blames(error);
    int status = q_error_http_status(error);
    g_autoptr(JsonObject) envelope = json_object_new();
    g_autoptr(GString) message = client_message(error);
    g_autofree char *phrase = phrase_of(message->str);

    /* The phrase alone tells too little where only the message is shown. */
    if (blames != NULL && blames->len >= 2) {
        g_string_append_printf(message, " %s: %s", (const char *)blames->pdata[0],
                               (const char *)blames->pdata[1]);
    }
    g_string_append_c(message, '\n');
    if (format == HTTP_HTML) {
        return http_html_refusal(status, phrase, message->str);
    }
    json_object_set_null_member(envelope, "data");
    json_object_set_string_member(envelope, "message", message->str);
    if (blames != NULL) {
        json_object_set_object_member(envelope, "errors", errors_object(blames));
    }
    if (with_code && error->domain == Q_ERROR && is_code_forwarded(error->code)) {
        json_object_set_string_member(envelope, "code", q_error_code_name(error->code));
    }
    q_error_write_reasons(error, !with_code, envelope);
    if (is_extjs(format)) {
        json_object_set_int_member(envelope, "success", 0);
        json_object_set_int_member(envelope, "status", status);
        if (blames == NULL) {
            json_object_set_object_member(envelope, "errors", json_object_new());
        }
    }
    return (HttpAnswer){ .status = is_extjs(format) ? 200 : status,
                         .phrase = is_extjs(format) ? g_strdup("OK") : g_steal_pointer(&phrase),
                         .body = envelope_text(format, envelope) };
}

HttpAnswer
http_answer_error(HttpFormat format, const GError *error)
{
    return answer_error(format, error, false);
}

HttpAnswer
http_answer_error_to_node(HttpFormat format, const GError *error)
{
    return answer_error(format, error, true);
}

/* ------------------------------------------------------------------ reading */

static QError
code_of_status(int status)
{
    switch (status) {
    case 400:
        return Q_ERROR_INVALID;
    case 401:
        return Q_ERROR_UNAUTHENTICATED;
    case 403:
        return Q_ERROR_DENIED;
    case 404:
        return Q_ERROR_NOT_FOUND;
    case 501:
        return Q_ERROR_UNSUPPORTED;
    case 595:
    case 596:
    case 597:
    case 599:
        return Q_ERROR_UNREACHABLE;
    default:
        return Q_ERROR_INTERNAL;
    }
}

static void
read_blames(JsonObject *errors, GError **cause)
{
    GList *names = g_list_sort(json_object_get_members(errors), (GCompareFunc)strcmp);

    for (GList *item = names; item != NULL; item = item->next) {
        g_autofree char *why = g_strchomp(g_strdup(q_json_string(errors, item->data, "")));
        q_error_blame(cause, item->data, "%s", why);
    }
    g_list_free(names);
}

static GError *
read_error(int status, const char *phrase, JsonObject *envelope)
{
    GError *cause = NULL;
    JsonObject *errors = envelope != NULL ? q_json_object(envelope, "errors") : NULL;
    const char *message = envelope != NULL ? q_json_string(envelope, "message", NULL) : NULL;

    if (errors != NULL && json_object_get_size(errors) > 0) {
        read_blames(errors, &cause);
    } else {
        g_autofree char *text = g_strchomp(g_strdup(message != NULL  ? message
                                                    : phrase != NULL ? phrase
                                                                     : "no reason given"));
        const char *code = envelope != NULL ? q_json_string(envelope, "code", NULL) : NULL;
        q_set_error(&cause, code != NULL ? q_error_code_parse(code) : code_of_status(status), "%s",
                    text);
    }
    q_error_read_reasons(&cause, envelope);
    q_error_set_http_status(cause, status);
    return cause;
}

JsonNode *
http_answer_read(int status, const char *phrase, GBytes *body, ApiExtra *extra, GError **error)
{
    gsize length;
    const char *text = g_bytes_get_data(body, &length);
    g_autoptr(JsonObject) envelope =
        length > 0 ? q_json_parse_object(text, (gssize)length, NULL) : NULL;

    if (status != 200) {
        g_propagate_error(error, read_error(status, phrase, envelope));
        return NULL;
    }
    if (envelope == NULL || !json_object_has_member(envelope, "data")) {
        GError *cause = NULL;
        q_set_error(&cause, Q_ERROR_INTERNAL, "invalid response from the other node");
        q_error_set_http_status(cause, 597);
        g_propagate_error(error, cause);
        return NULL;
    }
    if (extra != NULL) {
        extra->total = q_json_int(envelope, "total", -1);
        extra->changes = g_strdup(q_json_string(envelope, "changes", NULL));
        extra->caution = g_strdup(q_json_string(envelope, "warning", NULL));
        JsonArray *statements = q_json_array(envelope, "statements");
        extra->statements = statements != NULL ? json_array_ref(statements) : NULL;
    }
    return json_object_dup_member(envelope, "data");
}
