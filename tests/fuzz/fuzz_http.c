#include <string.h>
#include "access/core/tfa.h"
#include "console/terminal.h"
#include "fuzz.h"
#include "http/answer.h"
#include "http/form.h"
#include "http/multipart.h"
#include "http/reply.h"
#include "http/websocket.h"
#include "sys/http_response.h"

/* What comes behind the head of a request: uploads, websockets, terminals; second factors; dates.
 */

/* The pieces in which bytes come must not matter. */
static void
run_websocket(const char *text, size_t length)
{
    g_autoptr(GByteArray) all = g_byte_array_new(), all_back = g_byte_array_new();
    g_autoptr(GByteArray) each = g_byte_array_new(), each_back = g_byte_array_new();
    WebsocketDecoder whole = { 0 }, single = { 0 };
    bool good = websocket_decode(&whole, (const uint8_t *)text, length, all, all_back);
    bool still = true;

    for (size_t i = 0; still && i < length; i++) {
        still = websocket_decode(&single, (const uint8_t *)text + i, 1, each, each_back);
    }
    g_assert(still == good);
    g_assert_cmpmem(all->data, all->len, each->data, each->len);
    g_assert_cmpmem(all_back->data, all_back->len, each_back->data, each_back->len);
    websocket_decoder_clear(&whole);
    websocket_decoder_clear(&single);
}

static void
grow_websocket(GPtrArray *seeds)
{
    static const char hello[] = "\x82\x85\x37\xfa\x21\x3d\x7f\x9f\x4d\x51\x58";
    static const char ping[] = "\x89\x81\0\0\0\0x\x82\xfe\0\x80\1\2\3\4";

    g_ptr_array_add(seeds, g_bytes_new_static(hello, sizeof hello - 1));
    g_ptr_array_add(seeds, g_bytes_new_static(ping, sizeof ping - 1));
}

typedef struct {
    GString *seen;
} Sink;

static bool
on_part(const char *name, const char *value, gpointer data, GError **error)
{
    g_string_append_printf(((Sink *)data)->seen, "%s=%s;", name, value);
    return true;
}

static bool
on_bytes(const char *bytes, size_t length, gpointer data, GError **error)
{
    g_string_append_len(((Sink *)data)->seen, bytes, (gssize)length);
    return true;
}

static char *
read_parts(const char *text, size_t length, size_t piece, bool *complete)
{
    static const HttpMultipartSink sink = { on_part, on_part, on_bytes };
    Sink data = { g_string_new(NULL) };
    g_autoptr(HttpMultipart) parts =
        http_multipart_new("multipart/form-data; boundary=b", &sink, &data, NULL);
    bool good = true;

    for (size_t at = 0; good && at < length; at += piece) {
        good = http_multipart_feed(parts, text + at, MIN(piece, length - at), NULL);
    }
    *complete = good && http_multipart_is_complete(parts);
    return g_string_free(data.seen, FALSE);
}

static void
run_multipart(const char *text, size_t length)
{
    bool whole, single;
    g_autofree char *all = read_parts(text, length, MAX(length, 1), &whole);
    g_autofree char *each = read_parts(text, length, 1, &single);

    g_assert(whole == single);
    g_assert(!whole || strcmp(all, each) == 0);
}

static const char *const multipart_seeds[] = {
    "--b\r\nContent-Disposition: form-data; name=\"content\"\r\n\r\niso\r\n"
    "--b\r\nContent-Disposition: form-data; name=\"f\"; "
    "filename=\"a.iso\"\r\n\r\nx\r\n--c\r\n--b--\r\n",
    "--b\r\nContent-Disposition: form-data; name=\"\"\r\n\r\n\r\n--b--", NULL
};

static void
run_terminal(const char *text, size_t length)
{
    TerminalMessage message = terminal_next(text, length);

    g_assert(message.used <= length);
    g_assert(message.kind != TERMINAL_TYPED
             || (message.bytes >= text && message.bytes + message.length <= text + length));
    g_assert((message.used > 0)
             == (message.kind != TERMINAL_BAD && message.kind != TERMINAL_UNFINISHED));
}

static const char *const terminal_seeds[] = { "0:5:hello2", "1:80:24:", "2", "0:0:", NULL };

static void
run_factors(const char *text, size_t length)
{
    g_autoptr(JsonObject) cfg = tfa_parse(text, NULL);

    if (cfg != NULL) {
        JsonObject *user = tfa_user(cfg, "ada@pve", true);
        g_autoptr(JsonObject) challenge = tfa_challenge(user);
        g_autoptr(JsonArray) rows = tfa_rows(user);
        g_assert(!tfa_check(user, "recovery:0000", 1111111111, NULL));
        (void)tfa_check(user, "123456", 1111111111, NULL);
    }
}

static const char *const factor_seeds[] = {
    "{\"users\":{\"ada@pve\":{\"totp\":[{\"id\":\"1\",\"entry\":\"otpauth://totp/"
    "x?secret=GEZDGNBV&digits=6\"}],\"recovery\":{\"secret\":\"00\",\"entries\":[\"ab\",null]},"
    "\"totp-locked\":false}}}",
    "{\"users\":{\"ada@pve\":{\"totp\":[{\"entry\":{\"totp\":\"\",\"last-count\":5}}]}}}", NULL
};

static void
run_date(const char *text, size_t length)
{
    int64_t time_s = 0, again_s = 0;

    if (http_date_parse(text, &time_s)) {
        g_autofree char *date = http_date(time_s);
        g_assert(http_date_parse(date, &again_s));
        g_assert_cmpint(time_s, ==, again_s);
    }
}

static const char *const date_seeds[] = { "Tue, 24 Nov 2026 10:22:01 GMT", NULL };

static void
run_masked(const char *text, size_t length)
{
    g_autofree char *masked = http_form_masked(text, false);
    g_auto(GStrv) pairs = g_strsplit_set(masked, "&;", -1);

    for (char **pair = pairs; *pair != NULL; pair++) {
        g_assert(!g_str_has_prefix(*pair, "password=x"));
    }
}

static const char *const masked_seeds[] = { "a=1&password=x;b", "p%61ssword=x", NULL };

/* Reading in one piece and reading byte by byte give the same response, and a 101 leaves the rest.
 */
static void
run_response(const char *text, size_t length)
{
    enum { BODY_MAX = 64 };
    g_autoptr(GInputStream) whole = g_memory_input_stream_new_from_data(text, (gssize)length, NULL);
    g_autoptr(GInputStream) slow = g_memory_input_stream_new_from_data(text, (gssize)length, NULL);
    g_autoptr(GError) error = NULL;
    g_autoptr(HttpResponse) a = http_response_read(whole, BODY_MAX, false, &error);
    g_autoptr(HttpResponse) b = http_response_read(slow, BODY_MAX, true, NULL);

    g_assert((a == NULL) == (error != NULL) && (a == NULL) == (b == NULL));
    if (a == NULL) {
        return;
    }
    size_t size = g_bytes_get_size(a->body);
    g_assert(a->status == b->status && a->status >= 100 && a->status <= 599);
    g_assert(g_bytes_equal(a->body, b->body) && size <= BODY_MAX
             && a->head_length + size <= length);
    g_assert(a->body_length < 0 || (size_t)a->body_length == size);
    g_assert(a->status != 101 || (size_t)g_seekable_tell(G_SEEKABLE(slow)) == b->head_length);
    g_assert(strpbrk(a->phrase, "\r\n") == NULL);
    for (guint i = 0; i < a->headers->len; i++) {
        g_assert(strpbrk(a->headers->pdata[i], "\r\n") == NULL);
    }
}

static const char *const response_seeds[] = {
    "HTTP/1.1 200 OK\r\nConnection: close\r\nContent-Length: 10\r\n\r\n{\"data\":1}",
    "HTTP/1.1 101 Switching Protocols\r\nUpgrade: quorate-stream\r\n\r\nbytes",
    "HTTP/1.0 500\r\n\r\nuntil the end",
    NULL,
};

static const FuzzTarget targets[] = {
    { "response", run_response, response_seeds },
    { "websocket", run_websocket, NULL, grow_websocket },
    { "multipart", run_multipart, multipart_seeds },
    { "terminal", run_terminal, terminal_seeds },
    { "factors", run_factors, factor_seeds },
    { "date", run_date, date_seeds },
    { "masked", run_masked, masked_seeds },
    { 0 },
};

int
main(int argc, char **argv)
{
    return fuzz_main(argc, argv, targets);
}
