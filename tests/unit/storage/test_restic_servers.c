#include <gio/gio.h>
#include <signal.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>
#include "storage/restic/core/response.h"
#include "storage/restic/core/s3.h"
#include "storage/restic/file_cache.h"
#include "storage/restic/repository.h"
#include "sys/file.h"
#include "sys/process.h"
#include "sys/stop.h"

/* Requests to REST and S3 servers, and the node's cache of their files. The faults come from a
 * script on loopback; tests/lab/restic-servers.sh and restic-radosgw.sh have real servers. */

#define ID_A "aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa"
#define ID_B "bbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbb"
#define S3_ERROR(code, more) "<?xml version=\"1.0\"?>\n<Error><Code>" code "</Code>" more "</Error>"
#define PAGE(id, more)                                                                             \
    "<ListBucketResult><Contents><Key>a/data/aa/" id "</Key><Size>7</Size></Contents>" more        \
    "</ListBucketResult>"

static GBytes *
bytes_of(const char *text)
{
    return g_bytes_new(text, strlen(text));
}

/* ------------------------------------------------------------------ the protocol */

/* Source: Amazon S3 API Reference, the examples of Signature Version 4. */
static void
test_signature(void)
{
    S3Request request = { "GET",
                          "examplebucket.s3.amazonaws.com",
                          "/",
                          "max-keys=2&prefix=J",
                          nullptr,
                          1369353600,
                          "us-east-1",
                          "AKIAIOSFODNN7EXAMPLE",
                          "wJalrXUtnFEMI/K7MDENG/bPxRfiCYEXAMPLEKEY" };
    g_auto(GStrv) list = s3_signed_headers(&request);

    g_assert_true(g_str_has_suffix(
        list[0], "34b48302e7b5fa45bde8084f4b7868a86f0a534bc59db6670ed5711ef69dc6f7"));
    request.path = "/test.txt";
    request.query = "";
    request.range = "bytes=0-9";
    g_auto(GStrv) get = s3_signed_headers(&request);
    g_assert_true(g_str_has_suffix(
        get[0], "f0e8bdb87c964420e857bd35b5d6ed310bd44f0170aba48dd91039c6036bdb41"));
}

static void
test_responses(void)
{
    static const struct {
        long status;
        const char *body;
        QError code;
        bool is_transient;
        const char *quoted;
    } cases[] = {
        { 200, S3_ERROR("InternalError", ""), Q_ERROR_IO, true, "InternalError" },
        { 400, S3_ERROR("RequestTimeout", ""), Q_ERROR_UNREACHABLE, true, "RequestTimeout" },
        { 400, S3_ERROR("AuthorizationHeaderMalformed", "<Region>eu-west-1</Region>"),
          Q_ERROR_DENIED, false, "eu-west-1" },
        { 301, S3_ERROR("PermanentRedirect", "<Endpoint>b.example</Endpoint>"), Q_ERROR_IO, false,
          "b.example" },
        { 403, S3_ERROR("RequestTimeTooSkewed", ""), Q_ERROR_DENIED, false, "clock" },
        { 403, S3_ERROR("QuotaExceeded", ""), Q_ERROR_FULL, false, "QuotaExceeded" },
        { 400, S3_ERROR("New", "<Message>a\nb\x1b</Message>"), Q_ERROR_IO, false, "New: a b )" },
        { 400, "<html>", Q_ERROR_IO, false, "400" },
        { 404, "", Q_ERROR_NOT_FOUND, false, "404" },
        { 416, "", Q_ERROR_INVALID, false, "416" },
        { 429, "", Q_ERROR_UNREACHABLE, true, "429" },
        { 500, "", Q_ERROR_IO, true, "500" },
        { 501, "", Q_ERROR_IO, false, "501" },
        { 502, "", Q_ERROR_UNREACHABLE, true, "502" },
        { 503, S3_ERROR("SlowDown", ""), Q_ERROR_UNREACHABLE, true, "SlowDown" },
        { 504, "", Q_ERROR_UNREACHABLE, true, "504" },
        { 507, "", Q_ERROR_FULL, false, "507" },
    };

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_autoptr(GBytes) body = bytes_of(cases[i].body);
        g_autoptr(GError) error = nullptr;
        bool is_transient;

        g_test_message("%ld %s", cases[i].status, cases[i].quoted);
        g_assert_false(restic_response_check(cases[i].status, body, false, &is_transient, &error));
        g_assert_error(error, Q_ERROR, (int)cases[i].code);
        g_assert_cmpint(is_transient, ==, cases[i].is_transient);
        g_assert_nonnull(strstr(error->message, cases[i].quoted));
    }
}

static void
test_backoff(void)
{
    g_assert_cmpint(restic_retry_pause_ms(1, 1), ==, 200);
    g_assert_cmpint(restic_retry_pause_ms(4, 1), ==, 1600);
    g_assert_cmpint(restic_retry_pause_ms(1000, 1), ==, 20000);
    g_assert_cmpint(restic_retry_pause_ms(1000, 0), ==, 1);
}

/* ------------------------------------------------------------------ requests */

typedef struct {
    int status;       /* 0 closes the connection without a response */
    const char *body; /* NULL ends the script */
    size_t missing_bytes;
    bool stops; /* the client gets SIGTERM instead of a response */
} Reply;

typedef struct {
    const Reply *replies;
    GSocketListener *listener;
    GCancellable *end;
    GThread *thread;
    GPtrArray *heads; /* of the requests */
    ResticBackend *backend;
} Script;

static void
serve_one(Script *script, GIOStream *connection)
{
    g_autoptr(GDataInputStream) input =
        g_data_input_stream_new(g_io_stream_get_input_stream(connection));
    GString *head = g_string_new(nullptr);
    const Reply *reply = script->replies;
    char *line, body[64];

    while ((line = g_data_input_stream_read_line(input, nullptr, nullptr, nullptr)) != nullptr
           && strlen(line) > 1) {
        g_string_append_printf(head, "%s\n", g_strchomp(line));
        g_free(line);
    }
    g_free(line);
    const char *length = strstr(head->str, "Content-Length: ");
    g_input_stream_read_all(
        G_INPUT_STREAM(input), body,
        length != nullptr ? MIN(g_ascii_strtoull(strchr(length, ' '), nullptr, 10), sizeof body)
                          : 0,
        nullptr, nullptr, nullptr);
    g_ptr_array_add(script->heads, g_string_free(head, FALSE));
    script->replies += reply[1].body != nullptr; /* the last one repeats */
    if (reply->stops) {
        kill(getpid(), SIGTERM);
        g_input_stream_read(G_INPUT_STREAM(input), body, 1, script->end, nullptr);
    } else if (reply->status != 0) {
        g_output_stream_printf(
            g_io_stream_get_output_stream(connection), nullptr, nullptr, nullptr,
            "HTTP/1.1 %d X\r\nConnection: close\r\nContent-Length: %zu\r\n\r\n%s", reply->status,
            strlen(reply->body) + reply->missing_bytes, reply->body);
    }
}

static gpointer
serve(gpointer data)
{
    Script *script = data;

    while (!g_cancellable_is_cancelled(script->end)) {
        g_autoptr(GSocketConnection) connection =
            g_socket_listener_accept(script->listener, nullptr, script->end, nullptr);

        if (connection != nullptr) {
            serve_one(script, G_IO_STREAM(connection));
        }
    }
    return nullptr;
}

static void
script_start(Script *script, const char *protocol, const Reply *replies)
{
    g_autoptr(GSocketAddress) any = g_inet_socket_address_new_from_string("127.0.0.1", 0),
                              bound = nullptr;

    *script = (Script){ replies, g_socket_listener_new(), g_cancellable_new(),
                        .heads = g_ptr_array_new_with_free_func(g_free) };
    g_assert_true(g_socket_listener_add_address(script->listener, any, G_SOCKET_TYPE_STREAM,
                                                G_SOCKET_PROTOCOL_TCP, nullptr, &bound, nullptr));
    g_autofree char *url =
        g_strdup_printf("%s:http://127.0.0.1:%u/bucket", protocol,
                        g_inet_socket_address_get_port(G_INET_SOCKET_ADDRESS(bound)));
    script->backend =
        restic_backend_http(&(ResticServerOptions){ url, "key", "secret", "here" }, nullptr);
    script->thread = g_thread_new("server", serve, script);
}

static void
script_clear(Script *script)
{
    script->backend->free(script->backend);
    g_cancellable_cancel(script->end);
    g_thread_join(script->thread);
    g_object_unref(script->listener);
    g_object_unref(script->end);
    g_ptr_array_unref(script->heads);
}
G_DEFINE_AUTO_CLEANUP_CLEAR_FUNC(Script, script_clear)

static const ResticFile pack = { "vm", "data", ID_A };

static void
test_load_is_retried(void)
{
    static const Reply replies[] = {
        { 503, "" }, { 0, "" }, { 200, "who", 2 }, { 200, "whole" }, {}
    };
    g_auto(Script) script;

    script_start(&script, "rest", replies);
    script.backend->is_patient = true;
    g_autoptr(GBytes) file = script.backend->load(script.backend, pack, nullptr);
    g_assert_cmpmem(g_bytes_get_data(file, nullptr), g_bytes_get_size(file), "whole", 5);
    g_assert_cmpuint(script.heads->len, ==, 4);
}

static void
test_upload_is_signed_and_retried(void)
{
    static const Reply replies[] = { { 200, S3_ERROR("InternalError", "") }, { 200, "" }, {} };
    g_autoptr(GBytes) content = bytes_of("content");
    g_auto(Script) script;

    script_start(&script, "s3", replies);
    g_assert_true(script.backend->save(script.backend, pack, content, nullptr));
    g_assert_cmpuint(script.heads->len, ==, 2);
    g_assert_nonnull(strstr(script.heads->pdata[1],
                            "=content-md5;content-type;host;x-amz-content-sha256;x-amz-date,"));
}

/* The response to the first upload is lost, and the server refuses the second. */
static void
test_append_only(void)
{
    static const Reply replies[] = { { 0, "" },       { 403, "" }, { 200, "content" }, { 403, "" },
                                     { 200, "cont" }, { 403, "" }, { 404, "" },        {} };
    g_autoptr(GBytes) content = bytes_of("content");
    g_auto(Script) script;

    script_start(&script, "rest", replies);
    g_assert_true(script.backend->save(script.backend, pack, content, nullptr));
    for (int i = 0; i < 2; i++) {
        g_autoptr(GError) error = nullptr;

        g_assert_false(script.backend->save(script.backend, pack, content, &error));
        g_assert_error(error, Q_ERROR, Q_ERROR_DENIED);
    }
    g_assert_cmpuint(script.heads->len, ==, 7);
}

static void
test_pages(void)
{
    static const Reply replies[] = {
        { 200, PAGE(ID_A, "<IsTruncated>true</IsTruncated><NextContinuationToken>x&amp;y</"
                          "NextContinuationToken>") },
        { 200, PAGE(ID_B, "<Contents>") },
        { 200, PAGE(ID_B, "<Contents><Key>a/data/" ID_A "0</Key></Contents>") },
        { 404, S3_ERROR("NoSuchBucket", "") },
        {},
    };
    g_autoptr(GArray) listing = restic_listing_new();
    g_autoptr(GError) error = nullptr;
    g_auto(Script) script;

    script_start(&script, "s3", replies);
    g_assert_true(
        script.backend->list_sizes(script.backend, (ResticFile){ "vm", "data" }, listing, nullptr));
    g_assert_cmpuint(listing->len, ==, 2);
    g_assert_cmpstr(restic_id_text(&g_array_index(listing, ResticListed, 1).id).text, ==, ID_B);
    g_assert_cmpint(g_array_index(listing, ResticListed, 1).size_bytes, ==, 7);
    g_assert_nonnull(strstr(script.heads->pdata[2], "continuation-token=x%26y&"));
    g_assert_false(
        script.backend->list_sizes(script.backend, (ResticFile){ "vm", "data" }, listing, &error));
    g_assert_error(error, Q_ERROR, Q_ERROR_IO);
}

static void
test_ranges(void)
{
    static const Reply replies[] = {
        { 206, "234" }, { 200, "0123456" }, { 206, "23" }, { 416, "" }, {}
    };
    g_auto(Script) script;

    script_start(&script, "rest", replies);
    for (int i = 0; i < 4; i++) {
        g_autoptr(GError) error = nullptr;
        g_autoptr(GBytes) part = script.backend->load_range(script.backend, pack, 2, 3, &error);

        if (i < 2) {
            g_assert_cmpmem(g_bytes_get_data(part, nullptr), g_bytes_get_size(part), "234", 3);
        } else {
            g_assert_error(error, Q_ERROR, Q_ERROR_INVALID);
        }
    }
    g_assert_nonnull(strstr(script.heads->pdata[0], "Range: bytes=2-4\n"));
}

static void
test_retries_end(void)
{
    static const Reply replies[] = { { 503, "" }, {} };
    g_autoptr(GError) error = nullptr;
    g_auto(Script) script;

    script_start(&script, "rest", replies);
    g_assert_null(script.backend->load(script.backend, pack, &error));
    g_assert_error(error, Q_ERROR, Q_ERROR_UNREACHABLE);
    guint count = script.heads->len;
    g_assert_cmpuint(count, >, 1);
    g_assert_false(script.backend->remove(script.backend, pack, nullptr));
    g_assert_cmpuint(script.heads->len, ==, count + 1);
}

static void
test_stop(void)
{
    static const Reply replies[] = {
        { 200, "" }, { 503, "" }, { 0, "", .stops = true }, { 503, "" }, {}
    };
    g_autoptr(GError) error = nullptr;
    g_auto(Script) script;

    script_start(&script, "rest", replies);
    script.backend->is_patient = true;
    q_stop_hold();
    g_assert_true(script.backend->remove(script.backend, pack, nullptr));
    g_assert_null(script.backend->load(script.backend, pack, &error));
    g_assert_error(error, Q_ERROR, Q_ERROR_BUSY);
    g_assert_false(q_stop_take()); /* it would interrupt the cleanup */
    g_assert_false(script.backend->remove(script.backend, pack, nullptr));
    g_assert_cmpuint(script.heads->len, ==, 4);
    q_stop_release();
}

/* ------------------------------------------------------------------ the cache */

constexpr guint FILES = 40;
static GBytes *(*load_from_directory)(ResticBackend *, ResticFile, GError **);
static atomic_uint loads;

static GBytes *
count_load(ResticBackend *backend, ResticFile file, GError **error)
{
    loads++;
    return load_from_directory(backend, file, error);
}

typedef struct {
    char *directory;
    ResticStore store;
    ResticRepository repository;
    ResticId ids[FILES];
} Vault;

static void
set_up(Vault *vault, gconstpointer)
{
    vault->directory = g_dir_make_tmp("restic-XXXXXX", nullptr);
    ResticBackend *backend = restic_backend_dir(vault->directory);

    vault->store =
        (ResticStore){ .location = vault->directory,
                       .backend = backend,
                       .file_cache = g_build_filename(vault->directory, "cache", nullptr) };
    vault->repository = (ResticRepository){ &vault->store, (char *)"vm" };
    load_from_directory = backend->load;
    backend->load = count_load;
    g_assert_true(backend->make(backend, "vm", nullptr));
    for (guint i = 0; i < FILES; i++) {
        g_assert_true(
            restic_repository_save(&vault->repository, "index", "{}", &vault->ids[i], nullptr));
    }
}

static void
tear_down(Vault *vault, gconstpointer)
{
    g_assert_true(q_run_ok((const char *[]){ "rm", "-rf", vault->directory, nullptr }, nullptr,
                           nullptr, nullptr));
    vault->store.backend->free(vault->store.backend);
    g_free(vault->store.file_cache);
    g_free(vault->directory);
}

static void
assert_loads(const Vault *vault, guint intact, guint fetched)
{
    guint count = 0;

    loads = 0;
    g_autoptr(GArray) files = restic_repository_load_all(&vault->repository, "index", nullptr);
    for (guint i = 0; i < files->len; i++) {
        count += g_array_index(files, ResticLoaded, i).content != nullptr;
    }
    g_assert_cmpuint(count, ==, intact);
    g_assert_cmpuint(loads, ==, fetched);
}

/* Returns: what the script has printed, as a number */
static int64_t
shell(const Vault *vault, const char *script)
{
    g_autofree char *command = g_strconcat("cd \"$0\"; set -- vm/index/*; ", script, nullptr);
    g_autofree char *out = nullptr;

    g_assert_true(q_run_ok((const char *[]){ "sh", "-ec", command, vault->directory, nullptr },
                           nullptr, &out, nullptr));
    return g_ascii_strtoll(out, nullptr, 10);
}

static void
test_cache_hides_no_loss(Vault *vault, gconstpointer)
{
    assert_loads(vault, FILES, FILES);
    assert_loads(vault, FILES, 0);
    g_assert_cmpint(shell(vault, "stat -c %a cache"), ==, 700);
    g_assert_cmpint(shell(vault, "stat -c %a cache/*"), ==, 600);
    shell(vault, "rm $1; touch -r $2 time; : > $2; touch -r time $2; printf 12345678 1<> $3; touch "
                 "-d tomorrow $3");
    assert_loads(vault, FILES - 3, 2);
}

static void
test_cache_heals(Vault *vault, gconstpointer)
{
    assert_loads(vault, FILES, FILES);
    shell(vault, "truncate -s -1 cache/*");
    assert_loads(vault, FILES, 1);
    assert_loads(vault, FILES, 0);
    shell(vault, "printf 12345678 | dd of=\"$(ls cache/*)\" bs=1 seek=60 conv=notrunc status=none");
    assert_loads(vault, FILES, FILES);
    assert_loads(vault, FILES, 0);
}

static void
test_cache_is_bounded(Vault *vault, gconstpointer)
{
    assert_loads(vault, FILES, FILES);
    int64_t full_bytes = shell(vault, "cat cache/* | wc -c");
    shell(vault, "shift 10; rm \"$@\"");
    assert_loads(vault, 10, 0);
    g_assert_cmpint(shell(vault, "cat cache/* | wc -c"), ==, full_bytes / 4);

    g_autoptr(GArray) listing = restic_repository_list_sizes(&vault->repository, "index", nullptr);
    g_autoptr(GArray) files = restic_repository_load_all(&vault->repository, "index", nullptr);
    for (char key[] = "a"; *key <= 'h'; ++*key) {
        g_autoptr(ResticFileCache) cache =
            restic_file_cache_open(vault->store.file_cache, key, listing, (uint64_t)full_bytes / 4);

        for (guint i = 0; i < files->len; i++) {
            restic_file_cache_put(cache, i, g_array_index(files, ResticLoaded, i).content);
        }
        restic_file_cache_save(cache);
    }
    g_assert_cmpint(shell(vault, "cat cache/* | wc -c"), ==, full_bytes / 4);
}

static void
test_packs_in_directory(Vault *vault, gconstpointer)
{
    g_autoptr(GBytes) content = bytes_of("0123456");
    g_autoptr(GError) too_short = nullptr, missing = nullptr;
    const ResticRepository *repository = &vault->repository;
    ResticId id;

    g_assert_true(restic_repository_save_file(repository, "data", content, &id, nullptr));
    g_autoptr(GArray) listing = restic_repository_list_sizes(repository, "data", nullptr);
    g_assert_cmpint(restic_listed_find(listing, &id)->size_bytes, ==, 7);
    g_assert_null(restic_listed_find(listing, &vault->ids[0]));
    g_autoptr(GBytes) part = restic_repository_load_range(repository, &id, 4, 3, nullptr);
    g_assert_cmpmem(g_bytes_get_data(part, nullptr), g_bytes_get_size(part), "456", 3);
    g_assert_null(restic_repository_load_range(repository, &id, 5, 3, &too_short));
    g_assert_error(too_short, Q_ERROR, Q_ERROR_INVALID);
    g_assert_null(restic_repository_load_range(repository, &vault->ids[0], 0, 1, &missing));
    g_assert_error(missing, Q_ERROR, Q_ERROR_NOT_FOUND);
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, nullptr);
    g_setenv("no_proxy", "127.0.0.1", TRUE);
    g_test_add_func("/restic/s3/signature", test_signature);
    g_test_add_func("/restic/server/responses", test_responses);
    g_test_add_func("/restic/server/backoff", test_backoff);
    g_test_add_func("/restic/server/load-is-retried", test_load_is_retried);
    g_test_add_func("/restic/server/upload-is-signed-and-retried",
                    test_upload_is_signed_and_retried);
    g_test_add_func("/restic/server/append-only", test_append_only);
    g_test_add_func("/restic/server/pages", test_pages);
    g_test_add_func("/restic/server/ranges", test_ranges);
    g_test_add_func("/restic/server/retries-end", test_retries_end);
    g_test_add_func("/restic/server/stop", test_stop);
    g_test_add("/restic/cache/hides-no-loss", Vault, nullptr, set_up, test_cache_hides_no_loss,
               tear_down);
    g_test_add("/restic/cache/heals", Vault, nullptr, set_up, test_cache_heals, tear_down);
    g_test_add("/restic/cache/is-bounded", Vault, nullptr, set_up, test_cache_is_bounded,
               tear_down);
    g_test_add("/restic/directory/packs", Vault, nullptr, set_up, test_packs_in_directory,
               tear_down);
    return g_test_run();
}
