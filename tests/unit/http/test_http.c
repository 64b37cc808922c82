#include <errno.h>
#include <string.h>
#include "http/allocation.h"
#include "http/answer.h"
#include "http/callers.h"
#include "http/credentials.h"
#include "http/form.h"
#include "http/html.h"
#include "http/head.h"

/* ------------------------------------------------------------------ heads */

static HttpHead *
parse(const char *text, GError **error)
{
    size_t length = http_head_length(text, strlen(text));

    g_assert_cmpuint(length, >, 0);
    return http_head_parse(text, length, error);
}

static void
test_head(void)
{
    static const char text[] =
        "PUT /api2/json/x?a=1&b=2#c HTTP/1.1\r\nHost: n1\r\nCONTENT-length: 5\r\n"
        "Content-Type: application/json; charset=utf-8\r\n\r\nhello";
    g_autoptr(GError) error = NULL;
    g_autoptr(HttpHead) head = parse(text, &error);

    g_assert_no_error(error);
    g_assert_cmpstr(head->verb, ==, "PUT");
    g_assert_cmpstr(head->path, ==, "/api2/json/x");
    g_assert_cmpstr(head->query, ==, "a=1&b=2");
    g_assert_cmpstr(http_head_get(head, "hOsT"), ==, "n1");
    g_assert_null(http_head_get(head, "Cookie"));
    g_assert_cmpuint(head->body_length, ==, 5);
    g_assert_true(head->keep_alive);
    g_assert_cmpuint(http_head_length(text, 40), ==, 0);
    g_assert_cmpuint(http_head_length("GET / HTTP/1.0\n\nx", 17), ==, 16);
    /* Any empty line ends it: what follows is the next request to everybody. */
    g_assert_cmpuint(http_head_length("GET / HTTP/1.1\n\r\nGET /x\r\n\r\n", 27), ==, 17);
}

/* What stands behind the longest head is not searched for its end. */
static void
test_head_too_long(void)
{
    g_autofree char *filler = g_strnfill(HTTP_HEAD_MAX_BYTES, 'x');
    g_autofree char *inside = g_strconcat(filler + 4, "\r\n\r\n", NULL);
    g_autofree char *behind = g_strconcat(filler, "12345\r\n\r\n", NULL);

    g_assert_cmpuint(http_head_length(inside, strlen(inside)), ==, HTTP_HEAD_MAX_BYTES);
    g_assert_cmpuint(http_head_length(behind, strlen(behind)), ==, 0);
}

static void
test_keep_alive(void)
{
    static const struct {
        const char *text;
        bool keep;
    } cases[] = {
        { "GET / HTTP/1.1\r\n\r\n", true },
        { "GET / HTTP/1.1\r\nConnection: Close\r\n\r\n", false },
        { "GET / HTTP/1.0\r\n\r\n", false },
        { "GET / HTTP/1.0\r\nConnection: Keep-Alive\r\n\r\n", true },
    };

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_autoptr(HttpHead) head = parse(cases[i].text, NULL);
        g_assert_true(head->keep_alive == cases[i].keep);
    }
}

static void
test_head_refused(void)
{
    static const struct {
        int status;
        const char *text;
    } cases[] = {
        { 400, "\r\n\r\n" },
        { 400, "GET\r\n\r\n" },
        { 400, "GET  / HTTP/1.1\r\n\r\n" },
        { 400, "GET / HTTP/1.1 x\r\n\r\n" },
        { 400, "G@T / HTTP/1.1\r\n\r\n" },
        { 400, "GET user@host/ HTTP/1.1\r\n\r\n" },
        { 400, "GET https://user@n1/ HTTP/1.1\r\n\r\n" },
        { 400, "GET https:///etc/passwd HTTP/1.1\r\n\r\n" },
        { 400, "GET https://:8006/ HTTP/1.1\r\n\r\n" },
        { 400, "GET https://n1\\x/ HTTP/1.1\r\n\r\n" },
        { 400, "GET https:/version HTTP/1.1\r\n\r\n" },
        { 400, "GET ftp://n1/ HTTP/1.1\r\n\r\n" },
        { 400, "GET n1:8006 HTTP/1.1\r\n\r\n" },
        { 400, "GET / HTTP/1.1\r\nHost: a\r\nHost: b\r\n\r\n" },
        { 506, "GET / HTTP/2.0\r\n\r\n" },
        { 506, "GET / HTTP/1.2\r\n\r\n" },
        { 501, "HEAD / HTTP/1.1\r\n\r\n" },
        { 501, "OPTIONS / HTTP/1.1\r\n\r\n" },
        { 400, "GET / HTTP/1.1\r\nno colon\r\n\r\n" },
        { 400, "GET / HTTP/1.1\r\nA: b\r\n folded\r\n\r\n" },
        { 400, "GET / HTTP/1.1\r\nBlank : b\r\n\r\n" },
        { 400, "GET / HTTP/1.1\r\nA: b\rX: c\r\n\r\n" },
        { 501, "POST / HTTP/1.1\r\nTransfer-Encoding: chunked\r\n\r\n" },
        { 501, "POST / HTTP/1.1\r\nTransfer-Encoding: identity\r\nContent-Length: 3\r\n\r\n" },
        { 501, "GET / HTTP/1.1\r\nContent-Length: 3\r\n\r\n" },
        { 400, "POST / HTTP/1.1\r\nContent-Length: 3\r\nContent-Length: 3\r\n\r\n" },
        { 400, "POST / HTTP/1.1\r\nContent-Length: -3\r\n\r\n" },
        { 400, "POST / HTTP/1.1\r\nContent-Length: 0x3\r\n\r\n" },
        { 400, "POST / HTTP/1.1\r\nContent-Length: 3, 3\r\n\r\n" },
        { 400, "POST / HTTP/1.1\r\nContent-Length: 99999999999999999999\r\n\r\n" },
        { 413, "POST / HTTP/1.1\r\nContent-Length: 524289\r\n\r\n" },
        { 415, "POST / HTTP/1.1\r\nContent-Type: text/xml\r\nContent-Length: 3\r\n\r\n" },
    };

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_test_message("'%s'", cases[i].text);
        g_autoptr(GError) error = NULL;
        g_assert_null(parse(cases[i].text, &error));
        g_assert_cmpint(q_error_http_status(error), ==, cases[i].status);
    }
}

/* As a proxy is asked. The host is for nobody to go to. */
static void
test_head_absolute(void)
{
    static const struct {
        const char *target, *host, *path, *query;
    } cases[] = {
        { "/x", "other", "/x", "" },
        { "/http://n1/x", "other", "/http:/n1/x", "" },
        { "https://n1:8006/api2/json/version?a=/b", "n1:8006", "/api2/json/version", "a=/b" },
        { "HTTP://N1", "n1", "/", "" },
        { "http://[::1]:8006?a=http://b", "[::1]:8006", "/", "a=http://b" },
        { "https://n1//../x@y#z?", "n1", "/../x@y", "" },
    };

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_test_message("'%s'", cases[i].target);
        g_autofree char *text =
            g_strdup_printf("GET %s HTTP/1.1\r\nHost: other\r\n\r\n", cases[i].target);
        g_autoptr(GError) error = NULL;
        g_autoptr(HttpHead) head = parse(text, &error);
        g_assert_no_error(error);
        g_assert_cmpstr(http_head_get(head, "host"), ==, cases[i].host);
        g_assert_cmpstr(head->path, ==, cases[i].path);
        g_assert_cmpstr(head->query, ==, cases[i].query);
    }
}

static void
test_head_lines(void)
{
    g_autoptr(GString) text = g_string_new("GET / HTTP/1.1\r\n");
    g_autoptr(GError) error = NULL;

    for (int i = 0; i < 64; i++) {
        g_string_append(text, "A: b\r\n");
    }
    g_autofree char *good = g_strconcat(text->str, "\r\n", NULL);
    g_autofree char *bad = g_strconcat(text->str, "A: b\r\n\r\n", NULL);
    g_autoptr(HttpHead) head = parse(good, &error);
    g_assert_no_error(error);
    g_assert_null(parse(bad, &error));
    g_assert_cmpint(q_error_http_status(error), ==, 431);
}

/* A fence agent posts without a length: the body is empty. */
static void
test_no_length(void)
{
    g_autoptr(HttpHead) head = parse("POST /x HTTP/1.1\r\n\r\n", NULL);

    g_assert_cmpuint(head->body_length, ==, 0);
}

/* ------------------------------------------------------------------ forms */

static void
test_form(void)
{
    static const struct {
        const char *form, *json;
    } cases[] = {
        { "", "{}" },
        { "a=1&b=x%20y+z", "{\"a\":\"1\",\"b\":\"x y z\"}" },
        { "a=1;b=2", "{\"a\":\"1\",\"b\":\"2\"}" },
        { "a=1&a=2&a=3", "{\"a\":[\"1\",\"2\",\"3\"]}" },
        { "a", "{\"a\":\"\"}" },
        { "_dc=123&a=b=c", "{\"a\":\"b=c\"}" },
        { "a%3D=%26", "{\"a=\":\"&\"}" },
        { "=x&&", "{}" },
        { "a=net0%00net1", "{\"a\":[[\"net0\",\"net1\"]]}" },
        { "a=1&a=2%003&a=4", "{\"a\":[\"1\",[\"2\",\"3\"],\"4\"]}" },
        { "a=%2500", "{\"a\":\"%00\"}" },
    };

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_autoptr(JsonObject) into = json_object_new();
        g_autoptr(GError) error = NULL;
        g_test_message("'%s'", cases[i].form);
        g_assert_true(http_form_decode(cases[i].form, into, &error));
        g_autofree char *text = q_json_object_text(into, Q_JSON_COMPACT);
        g_assert_cmpstr(text, ==, cases[i].json);
        g_autofree char *form = http_form_encode(into);
        g_autoptr(JsonObject) again = json_object_new();
        g_assert_true(http_form_decode(form, again, &error));
        g_autofree char *second = q_json_object_text(again, Q_JSON_COMPACT);
        g_assert_cmpstr(second, ==, text);
    }
}

static void
test_form_refused(void)
{
    static const char *const cases[] = { "a=%", "a=%4", "a=%zz", "a=b%00%", "a=%FF", "%00=a" };
    g_autoptr(GString) many = g_string_new(NULL);

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_autoptr(JsonObject) into = json_object_new();
        g_test_message("'%s'", cases[i]);
        g_assert_false(http_form_decode(cases[i], into, NULL));
    }
    for (int i = 0; i < 1001; i++) {
        g_string_append_printf(many, "k%d=&", i);
    }
    g_autoptr(JsonObject) into = json_object_new();
    g_assert_false(http_form_decode(many->str, into, NULL));
}

/* Else a text would end at its NUL, and mean something else. */
static void
test_json_nul(void)
{
    static const struct {
        const char *json;
        bool good;
    } cases[] = {
        { "{\"a\":\"b\\u0000c\"}", false },
        { "{\"a\\u0000\":\"b\"}", false },
        { "{\"a\":\"b\\\\u0000c\"}", true },
        { "{\"a\":\"\\u0001\"}", true },
        { "null", true }, /* what Go makes of a structure that is not there */
    };

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_autoptr(JsonObject) into = json_object_new();
        g_test_message("%s", cases[i].json);
        g_assert_true(http_json_decode(cases[i].json, strlen(cases[i].json), into, NULL)
                      == cases[i].good);
    }
}

/* The keys of nested objects count too. */
static void
test_json_key_limit(void)
{
    for (int keys = 1000; keys <= 1001; keys++) {
        g_autoptr(GString) json = g_string_new("{\"a\":{\"b\":1}");
        g_autoptr(JsonObject) into = json_object_new();
        g_autoptr(GError) error = NULL;

        for (int i = 2; i < keys; i++) {
            g_string_append_printf(json, ",\"%d\":1", i);
        }
        g_string_append_c(json, '}');
        g_assert_true(http_json_decode(json->str, json->len, into, &error) == (keys == 1000));
        g_assert_cmpstr(error != NULL ? error->message : NULL, ==,
                        keys == 1000 ? NULL : "bad request: more than 1000 keys in JSON");
    }
}

/* The query was read first; what it says counts. */
static void
test_query_beats_body(void)
{
    g_autoptr(JsonObject) into = json_object_new();
    static const char json[] = "{\"a\":\"body\",\"b\":[1,2],\"_dc\":1}";

    g_assert_true(http_form_decode("a=query", into, NULL));
    g_assert_true(http_form_decode("a=body&c=3", into, NULL));
    g_assert_true(http_json_decode(json, strlen(json), into, NULL));
    g_autofree char *text = q_json_object_text(into, Q_JSON_COMPACT);
    g_assert_cmpstr(text, ==, "{\"a\":\"query\",\"b\":[1,2],\"c\":\"3\"}");
    g_assert_false(http_json_decode("[1]", 3, into, NULL));
    g_assert_false(http_json_decode("{", 1, into, NULL));
}

static void
test_callers(void)
{
    HttpCallers *callers = http_callers_new(3, 60);

    for (int i = 0; i < 3; i++) {
        g_assert_true(http_callers_enter(callers, "ada@pve"));
    }
    g_assert_false(http_callers_enter(callers, "ada@pve"));
    g_assert_true(http_callers_enter(callers, "bob@pve")); /* she is in nobody's way */
    http_callers_leave(callers, "bob@pve");
    http_callers_leave(callers, "ada@pve");
    g_assert_true(http_callers_enter(callers, "ada@pve"));
    http_callers_free(callers);
}

/* Some who act together leave a place for whoever comes next. */
static void
test_callers_together(void)
{
    static const char *const names[] = { "ada@pve", "bob@pve", "eve@pve", "tom@pve" };
    HttpCallers *callers = http_callers_new(30, 60);

    for (size_t i = 0; i < G_N_ELEMENTS(names); i++) {
        int count = 0;
        while (http_callers_enter(callers, names[i])) {
            count++;
        }
        g_assert_cmpint(count, >, 0);
    }
    g_assert_true(http_callers_enter(callers, "zoe@pve"));
    g_assert_false(http_callers_enter(callers, "ada@pve"));
    http_callers_free(callers);
}

/* ------------------------------------------------------------------ answers */

static void
test_answers(void)
{
    g_autoptr(JsonNode) data = q_json_node_int(5);
    g_autoptr(GError) error = NULL;
    HttpAnswer ok = http_answer_ok(HTTP_JSON, data, &(ApiExtra){ .total = 7 });

    g_assert_cmpstr(ok.body, ==, "{\"data\":5,\"total\":7}");
    http_answer_clear(&ok);

    /* All of it arrives by way of another node. */
    HttpAnswer planned =
        http_answer_ok(HTTP_JSON, data, &(ApiExtra){ .total = 7, .changes = (char *)"+auto eth1" });
    g_autoptr(GBytes) told = g_bytes_new(planned.body, strlen(planned.body));
    ApiExtra extra = { 0 };
    g_autoptr(JsonNode) five = http_answer_read(200, "OK", told, &extra, NULL);
    g_assert_cmpint(json_node_get_int(five), ==, 5);
    g_assert_cmpint(extra.total, ==, 7);
    g_assert_cmpstr(extra.changes, ==, "+auto eth1");
    g_free(extra.changes);
    http_answer_clear(&planned);
    q_error_blame(&error, "memory", "too small");
    HttpAnswer bad = http_answer_error(HTTP_JSON, error);
    g_assert_cmpint(bad.status, ==, 400);
    g_assert_cmpstr(bad.phrase, ==, "Parameter verification failed.");
    g_assert_cmpstr(
        bad.body, ==,
        "{\"data\":null,\"errors\":{\"memory\":\"too small\\n\"},\"message\":\"Parameter "
        "verification failed. memory: too small\\n\"}");
    HttpAnswer ext = http_answer_error(HTTP_EXTJS, error);
    g_assert_cmpint(ext.status, ==, 200);
    g_assert_nonnull(strstr(ext.body, "\"success\":0"));
    g_assert_nonnull(strstr(ext.body, "\"status\":400"));

    /* What another node says arrives as it was. */
    g_autoptr(GBytes) body = g_bytes_new(bad.body, strlen(bad.body));
    g_autoptr(GError) read = NULL;
    g_assert_null(http_answer_read(bad.status, bad.phrase, body, NULL, &read));
    g_assert_error(read, Q_ERROR, Q_ERROR_INVALID);
    g_assert_cmpstr(q_error_blames(read)->pdata[0], ==, "memory");
    g_assert_cmpstr(q_error_blames(read)->pdata[1], ==, "too small");
    http_answer_clear(&bad);

    /* Status 500 says nothing about the cause, so nodes send each other the code. */
    g_autoptr(GError) missing = g_error_new(Q_ERROR, Q_ERROR_NOT_FOUND, "no such job");
    HttpAnswer gone = http_answer_error_to_node(HTTP_JSON, missing);
    g_autoptr(GBytes) gone_body = g_bytes_new(gone.body, strlen(gone.body));
    g_clear_error(&read);
    g_assert_null(http_answer_read(gone.status, gone.phrase, gone_body, NULL, &read));
    g_assert_error(read, Q_ERROR, Q_ERROR_NOT_FOUND);
    g_assert_cmpint(q_error_http_status(read), ==, 500);
    http_answer_clear(&gone);
    http_answer_clear(&ext);
}

static void
test_formats(void)
{
    static const struct {
        const char *path, *rest;
        HttpFormat format;
    } cases[] = {
        { "/api2/json/version", "/version", HTTP_JSON },
        { "/api2/extjs", "/", HTTP_EXTJS },
        { "/api2/htmljs/nodes", "/nodes", HTTP_HTMLJS },
        { "/api2/html/", "/", HTTP_HTML },
        { "/api2/text/version", NULL, HTTP_JSON },
        { "/api2/jsonx", NULL, HTTP_JSON },
        { "/api2", NULL, HTTP_JSON },
    };

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        HttpFormat format = HTTP_JSON;
        g_assert_cmpstr(http_format_of(cases[i].path, &format), ==, cases[i].rest);
        g_assert_cmpint(format, ==, cases[i].format);
    }
}

/* Whatever somebody has called his guest: it is text. */
static void
test_pages(void)
{
    g_autoptr(JsonNode) data =
        q_json_parse("[{\"node\":\"n1\"},{\"node\":\"<script>\"},{\"no\":1}]", -1, NULL);
    g_autoptr(JsonObject) raw = json_object_new();
    g_autoptr(GError) error = NULL;
    HttpAnswer page =
        http_html_answer("/nodes", api_find(API_GET, "/nodes", false, raw, NULL), data);

    g_assert_nonnull(strstr(page.body, "<a href=\"/api2/html/nodes/n1\">n1</a>"));
    g_assert_nonnull(strstr(page.body, "&lt;script&gt;"));
    g_assert_null(strstr(page.body, "<script>"));
    http_answer_clear(&page);

    HttpAnswer framed = http_answer_ok(HTTP_HTMLJS, data, &(ApiExtra){ .total = -1 });
    g_assert_true(g_str_has_prefix(framed.body, "{&quot;data&quot;:[{&quot;node&quot;"));
    g_assert_null(strchr(framed.body, '<'));
    http_answer_clear(&framed);

    q_set_error(&error, Q_ERROR_UNAUTHENTICATED, "No ticket");
    HttpAnswer login = http_answer_error(HTTP_HTML, error);
    g_assert_cmpint(login.status, ==, 401);
    g_assert_cmpstr(login.phrase, ==, "Login Required");
    g_assert_nonnull(strstr(login.body, "name=\"password\""));
    http_answer_clear(&login);
}

#define ENOENT_TEXT ": No such file or directory"

static void
test_outages(void)
{
    static const struct {
        const char *message;
        QError code;
        bool reads_as_deleted;
        enum { NO_CAUSE, MISSING_FILE, STORAGE_FAULT } cause;
    } cases[] = {
        { "cannot open '/etc/pve/priv/authkey.key'" ENOENT_TEXT, Q_ERROR_NOT_FOUND, false,
          MISSING_FILE },
        { "cannot be checked: /etc/pve/authkey.pub" ENOENT_TEXT, Q_ERROR_INTERNAL, false,
          MISSING_FILE },
        { "cannot connect" ENOENT_TEXT, Q_ERROR_UNREACHABLE, false },
        { "storage 'a' is offline: '/mnt/a' does not exist", Q_ERROR_BUSY, false },
        { "storage 'a': dataset 'b' does not exist, or is not imported", Q_ERROR_IO, false,
          STORAGE_FAULT },
        { "storage 'a' does not exist", Q_ERROR_NOT_FOUND, true },
        { "volume 'a:b' does not exist", Q_ERROR_IO, true },          /* of a task */
        { "pool 'a' does not exist", Q_ERROR_INTERNAL, true },        /* of an older node */
        { "failed to open file '/a'" ENOENT_TEXT, Q_ERROR_IO, true }, /* of a guest agent */
    };

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_autoptr(GError) cause = NULL;
        g_autoptr(GError) error = NULL;

        if (cases[i].cause == MISSING_FILE) {
            q_set_error_errno(&cause, ENOENT, "cannot open it");
        }
        q_wrap_error(&error, cause, cases[i].code, "%s", cases[i].message);
        if (cases[i].cause == STORAGE_FAULT) {
            q_error_add_reason(&error, Q_REASON_STORAGE_FAULT);
        }
        HttpAnswer answer = http_answer_error(HTTP_JSON, error);
        g_autofree char *all = g_strconcat(answer.phrase, answer.body, NULL);

        g_test_message("%s", all);
        g_assert_cmpint(answer.status, ==, 500);
        g_assert_true(g_regex_match_simple("does not exist|No such file", all, 0, 0)
                      == cases[i].reads_as_deleted);
        http_answer_clear(&answer);
    }
}

/* Nothing that a message contains may end the status line. */
static void
test_phrase(void)
{
    g_autoptr(GError) error = g_error_new_literal(Q_ERROR, Q_ERROR_IO, "caf\303\251\rX: y\nsecond");
    HttpAnswer answer = http_answer_error(HTTP_JSON, error);

    g_assert_cmpstr(answer.phrase, ==, "caf??");
    g_assert_cmpint(answer.status, ==, 500);
    http_answer_clear(&answer);
}

/* ------------------------------------------------------------------ credentials */

static void
test_credentials(void)
{
    static const struct {
        const char *cookie, *authorization;
        HttpCredentialKind kind;
        const char *text, *secret;
    } cases[] = {
        { NULL, NULL, HTTP_NOBODY, NULL, NULL },
        { "a=b", NULL, HTTP_NOBODY, NULL, NULL },
        { "PVEAuthCookie=PVE:x+y/=", NULL, HTTP_TICKET, "PVE:x+y/=", NULL },
        { "a=b; PVEAuthCookie=PVE%3Ax%2By; c=d", NULL, HTTP_TICKET, "PVE:x+y", NULL },
        { "NotPVEAuthCookie=x", NULL, HTTP_NOBODY, NULL, NULL },
        { NULL, "PVEAuthCookie=PVE:x", HTTP_TICKET, "PVE:x", NULL },
        { NULL, "PVEAPIToken=a@pve!ci=uuid", HTTP_TOKEN, "a@pve!ci", "uuid" },
        { "PVEAuthCookie=x", "PVEAPIToken a@pve!ci=uuid", HTTP_TOKEN, "a@pve!ci", "uuid" },
        { NULL, "PVEAPIToken=nothing", HTTP_TICKET, "", NULL },
        { NULL, "PVENODE=PVENODE:n1:x", HTTP_MEMBER, "PVENODE:n1:x", NULL },
        { NULL, "Basic abc", HTTP_NOBODY, NULL, NULL },
        { NULL, "Bearer a@pve!ci=uuid", HTTP_TOKEN, "a@pve!ci", "uuid" },
        { "PVEAuthCookie=x", "Bearer of.a.proxy==", HTTP_TICKET, "x", NULL },
    };

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        HttpCredentials found = http_credentials_read(cases[i].cookie, cases[i].authorization);
        g_test_message("case %zu", i);
        g_assert_cmpint(found.kind, ==, cases[i].kind);
        g_assert_cmpstr(found.text, ==, cases[i].text);
        g_assert_cmpstr(found.secret, ==, cases[i].secret);
        http_credentials_clear(&found);
    }
}

static void
test_allocation(void)
{
#define CONFIG "/api2/json/nodes/n/qemu/100/config HTTP/1.1\r\nHost: n:8006\r\n\r\n"
    g_assert_true(http_request_allocates("PUT " CONFIG "scsi1=san%3A8192"));
    g_assert_true(http_request_allocates("PUT " CONFIG "scsi1=file%3dsan%3a0.5%2cssd%3d1&a=b"));
    g_assert_true(http_request_allocates("PUT " CONFIG "{\"scsi1\":\"san:32\"}"));
    g_assert_true(http_request_allocates("POST /api2/json/nodes/n/storage/san/content HTTP/1.1"));
    g_assert_false(http_request_allocates("POST " CONFIG "scsi1=san%3A8192")); /* a task */
    g_assert_false(http_request_allocates("PUT " CONFIG "scsi1=nas%3A100%2Fvm-100-disk-0.raw"));
    g_assert_false(
        http_request_allocates("PUT " CONFIG "net0=virtio%3DBC%3A24%3A11%3A00%3A00%3A12"));
    g_assert_false(http_request_allocates("GET /api2/json/nodes/n/storage/san/content HTTP/1.1"));
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_func("/head/parse", test_head);
    g_test_add_func("/head/parse-too-long", test_head_too_long);
    g_test_add_func("/head/keep-alive", test_keep_alive);
    g_test_add_func("/callers", test_callers);
    g_test_add_func("/callers-together", test_callers_together);
    g_test_add_func("/head/refused", test_head_refused);
    g_test_add_func("/head/absolute", test_head_absolute);
    g_test_add_func("/head/lines", test_head_lines);
    g_test_add_func("/head/no-length", test_no_length);
    g_test_add_func("/answer/formats", test_formats);
    g_test_add_func("/answer/pages", test_pages);
    g_test_add_func("/form/decode", test_form);
    g_test_add_func("/form/refused", test_form_refused);
    g_test_add_func("/form/json-nul", test_json_nul);
    g_test_add_func("/form/query-beats-body", test_query_beats_body);
    g_test_add_func("/http/json-key-limit", test_json_key_limit);
    g_test_add_func("/answer/envelopes", test_answers);
    g_test_add_func("/answer/phrase", test_phrase);
    g_test_add_func("/answer/outages", test_outages);
    g_test_add_func("/credentials", test_credentials);
    g_test_add_func("/http/allocation", test_allocation);
    return g_test_run();
}
