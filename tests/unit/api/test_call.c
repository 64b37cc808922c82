#include <errno.h>
#include <string.h>
#include "api/answer.h"
#include "api/call.h"
#include "api/index.h"
#include "api/nodes/methods.h"
#include "api/tasks.h"
#include "api/version.h"
#include "sys/process.h"
#include "task/list.h"

/* Calls through the whole way: bind, allow, place, run, check; as this machine, without a cluster.
 */

static JsonNode *
call_as(const char *user, ApiVerb verb, const char *path, const char *json, ApiExtra *extra,
        GError **error)
{
    g_autoptr(JsonObject) raw = q_json_parse_object(json, -1, NULL);
    ApiSession session = { .user = user, .node = "node1", .origin = API_FROM_HTTP };
    const ApiMethod *method = api_find(verb, path, true, raw, error);

    return method != NULL ? api_call(&session, method, raw, extra, error) : NULL;
}

static void
test_who(void)
{
    g_autoptr(GError) error = NULL;
    g_autoptr(JsonNode) version = call_as("root@pam", API_GET, "/version", "{}", NULL, &error);

    g_assert_no_error(error);
    g_assert_cmpstr(q_json_string(json_node_get_object(version), "version", ""), ==, API_LEVEL);
    g_assert_null(call_as(NULL, API_GET, "/version", "{}", NULL, &error));
    g_assert_error(error, Q_ERROR, Q_ERROR_UNAUTHENTICATED);
    g_assert_cmpstr(error->message, ==, "No ticket");
    g_clear_error(&error);
    g_assert_null(call_as("eve@pve", API_GET, "/nodes/node1/status", "{}", NULL, &error));
    g_assert_error(error, Q_ERROR, Q_ERROR_DENIED);
    g_assert_cmpstr(error->message, ==, "Permission check failed (/nodes/node1, Sys.Audit)");
    g_clear_error(&error);
    g_autoptr(JsonNode) open = call_as(NULL, API_GET, "/access/domains", "{}", NULL, &error);
    g_assert_no_error(error);
    g_assert_cmpuint(json_array_get_length(json_node_get_array(open)), ==, 2);
    /* Who is nobody learns nothing of parameters. */
    g_assert_null(call_as(NULL, API_GET, "/nodes/node1/tasks", "{\"limit\":\"x\"}", NULL, &error));
    g_assert_error(error, Q_ERROR, Q_ERROR_UNAUTHENTICATED);
}

/* Who may not is told that, and nothing of parameters; but where they say what is asked for, what
 * is wrong with them comes first. */
static void
test_order(void)
{
    static const struct {
        const char *user;
        ApiVerb verb;
        const char *path, *json, *message;
    } cases[] = {
        { "eve@pve", API_PUT, "/cluster/options", "{\"fencing\":\"no\"}",
          "Permission check failed (/, Sys.Modify)" },
        { "eve@pve", API_PUT, "/cluster/options", "{\"unheard-of\":1}",
          "Permission check failed (/, Sys.Modify)" },
        { "root@pam", API_PUT, "/cluster/options", "{\"fencing\":\"no\"}",
          "Parameter verification failed." },
        { "eve@pve", API_GET, "/nodes/node1/qemu/7/config", "{}",
          "Parameter verification failed." },
        { "eve@pve!ci", API_POST, "/access/ticket", "{}",
          "Permission check failed (URI '/access/ticket' not available with API token, need proper "
          "ticket." },
    };

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_autoptr(GError) error = NULL;
        g_assert_null(
            call_as(cases[i].user, cases[i].verb, cases[i].path, cases[i].json, NULL, &error));
        g_assert_cmpstr(error->message, ==, cases[i].message);
    }
}

/* An unknown kind is no empty list. */
static void
test_contents(void)
{
    static const struct {
        const char *path, *json;
    } cases[] = {
        { "/nodes/node1/storage/local/content", "{\"content\":\"bogus\"}" },
        { "/nodes/node1/storage", "{\"content\":\"images,bogus\"}" },
    };

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_autoptr(GError) error = NULL;
        g_assert_null(call_as("root@pam", API_GET, cases[i].path, cases[i].json, NULL, &error));
        g_assert_error(error, Q_ERROR, Q_ERROR_INVALID);
        g_assert_cmpstr(q_error_blames(error)->pdata[0], ==, "content");
        g_assert_nonnull(strstr(q_error_blames(error)->pdata[1], "'bogus' does not look like"));
    }
}

typedef struct {
    char *node, *path;
    int count;
} Forwarded;

static Forwarded last; /* what the function below was asked for */

static JsonNode *
fake_forward(const ApiSession *session, const char *node, ApiVerb verb, const char *path,
             JsonObject *parameters, ApiExtra *extra, GError **error)
{
    g_free(last.node);
    g_free(last.path);
    last.node = g_strdup(node);
    g_autofree char *rest = q_json_object_text(parameters, Q_JSON_COMPACT);
    last.path = g_strdup_printf("%s %s %s", api_verb_name(verb), path, rest);
    last.count++;
    extra->total = 7;
    return q_json_node_string("from there");
}

static void
test_placing(void)
{
    static const ApiHost host = { .forward = fake_forward };
    ApiSession session = {
        .host = &host, .user = "root@pam", .node = "node1", .origin = API_FROM_HTTP
    };
    g_autoptr(JsonObject) raw = q_json_parse_object("{\"limit\":5}", -1, NULL);
    g_autoptr(GError) error = NULL;
    ApiExtra extra = { 0 };

    const ApiMethod *method =
        api_find(API_GET, "/nodes/node2/tasks/a%2Fb%20c/log", true, raw, &error);
    g_assert_true(method == &api_tasks_log);
    g_autoptr(JsonNode) answer = api_call(&session, method, raw, &extra, &error);
    g_assert_no_error(error);
    g_assert_cmpstr(json_node_get_string(answer), ==, "from there");
    g_assert_cmpstr(last.node, ==, "node2");
    g_assert_cmpstr(last.path, ==, "GET /nodes/node2/tasks/a%2Fb%20c/log {\"limit\":5}");
    g_assert_cmpint(extra.total, ==, 7);

    session.no_forward = true;
    g_assert_null(api_call(&session, method, raw, NULL, &error));
    g_assert_nonnull(strstr(error->message, "proxy loop detected"));
    g_assert_cmpint(q_error_http_status(error), ==, 500);
    g_assert_cmpint(last.count, ==, 1);

    g_clear_error(&error);
    session.no_forward = false;
    session.user = "eve@pve"; /* the entry node checks too */
    g_autoptr(JsonObject) other = json_object_new();
    method = api_find(API_GET, "/nodes/node2/status", true, other, NULL);
    g_assert_null(api_call(&session, method, other, NULL, &error));
    g_assert_error(error, Q_ERROR, Q_ERROR_DENIED);
    g_assert_cmpint(last.count, ==, 1);
}

static void
test_localhost(void)
{
    g_autoptr(GError) error = NULL;
    g_autoptr(JsonNode) here =
        call_as("root@pam", API_GET, "/nodes/localhost/time", "{}", NULL, &error);

    g_assert_no_error(error);
    g_assert_cmpint(q_json_int(json_node_get_object(here), "time", 0), >, 1297163644);
}

static void
test_node_status(void)
{
    g_autoptr(GError) error = NULL;
    g_autoptr(JsonNode) status =
        call_as("root@pam", API_GET, "/nodes/node1/status", "{}", NULL, &error);

    g_assert_no_error(error);
    JsonObject *memory = q_json_object(json_node_get_object(status), "memory");
    g_assert_cmpint(q_json_int(memory, "total", 0), >, q_json_int(memory, "free", 0));
    g_autofree char *complaint = api_answer_complaint(&api_nodes_status, status);
    g_assert_cmpstr(complaint, ==, NULL);
}

static void
test_tasks(void)
{
    static const char upid[] = "UPID:node1:7FFFFFF0:00C0FFEE:6B05AB47:qmstart:100:ada@pve:";
    g_autoptr(GError) error = NULL;
    ApiExtra extra = { 0 };

    g_assert_true(task_list_add(upid, &error));
    g_assert_no_error(error);
    g_autoptr(JsonNode) own =
        call_as("ada@pve", API_GET, "/nodes/node1/tasks", "{}", &extra, &error);
    g_assert_no_error(error);
    g_assert_cmpuint(json_array_get_length(json_node_get_array(own)), ==, 1);
    g_assert_cmpint(extra.total, ==, 1);
    g_autofree char *complaint = api_answer_complaint(&api_tasks_list, own);
    g_assert_cmpstr(complaint, ==, NULL);
    g_autoptr(JsonNode) others =
        call_as("eve@pve", API_GET, "/nodes/node1/tasks", "{}", NULL, &error);
    g_assert_cmpuint(json_array_get_length(json_node_get_array(others)), ==, 0);

    g_autofree char *path = g_strdup_printf("/nodes/node1/tasks/%s/status", upid);
    g_assert_null(call_as("eve@pve", API_GET, path, "{}", NULL, &error));
    g_assert_error(error, Q_ERROR, Q_ERROR_DENIED);
    g_clear_error(&error);
    g_assert_null(call_as("root@pam", API_GET, path, "{}", NULL, &error)); /* it has no log */
    g_assert_cmpstr(q_error_blames(error)->pdata[0], ==, "upid");
    g_clear_error(&error);
    g_assert_null(
        call_as("root@pam", API_GET, "/nodes/node1/tasks/UPID%3A..%2F/log", "{}", NULL, &error));
    g_assert_cmpstr(q_error_blames(error)->pdata[0], ==, "upid");
}

static void
test_index(void)
{
    g_autoptr(JsonNode) node = api_children("/nodes/{node}/tasks/{upid}", "name");
    g_autofree char *text = q_json_text(node, Q_JSON_COMPACT);

    g_assert_cmpstr(text, ==, "[{\"name\":\"log\"},{\"name\":\"status\"}]");
}

static void
test_answers(void)
{
    static const struct {
        const char *json, *complaint;
    } cases[] = {
        { "{\"release\":\"9\",\"repoid\":\"a\",\"version\":\"9\"}", NULL },
        { "{\"release\":\"9\",\"repoid\":\"a\"}", "'version' is missing" },
        { "{\"release\":9,\"repoid\":\"a\",\"version\":\"9\"}", "'release' is not of type string" },
        { "[]", "the response is not of type object" },
        { "null", "the response is not of type object" },
    };

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_autoptr(JsonNode) node = q_json_parse(cases[i].json, -1, NULL);
        g_autofree char *complaint = api_answer_complaint(&api_version_version, node);
        g_assert_cmpstr(complaint, ==, cases[i].complaint);
    }
}

static void
test_types(void)
{
    static const ApiColumn columns[] = {
        { "flag", API_BOOLEAN, .optional = true },
        { "count", API_INTEGER, .optional = true },
        { "rate", API_NUMBER, .optional = true },
        { "port", API_STRING, .optional = true },
        { 0 },
    };
    static const ApiMethod method = { .returns = API_ROWS, .columns = columns };
    static const char *const cases[][2] = {
        { "[{\"flag\":true},{\"flag\":\"no\"}]", "[{\"flag\":1},{\"flag\":0}]" },
        { "[{\"count\":\"12\"},{\"count\":3.0}]", "[{\"count\":12},{\"count\":3}]" },
        { "[{\"count\":\"many\"},{\"count\":1.5}]", "[{\"count\":\"many\"},{\"count\":1.5}]" },
        { "[{\"port\":22,\"rate\":\"0.5\"}]", "[{\"port\":\"22\",\"rate\":0.5}]" },
        { "[{\"count\":null,\"other\":true}]", "[{\"other\":true}]" },
    };

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_autoptr(JsonNode) node = q_json_parse(cases[i][0], -1, NULL);
        api_answer_normalize(&method, node);
        g_autofree char *text = q_json_text(node, Q_JSON_COMPACT);
        g_assert_cmpstr(text, ==, cases[i][1]);
    }
}

/* Fails with the error code in @code; -1 blames a parameter, -2 is a failed system call. */
typedef struct {
    int64_t code;
} FailArgs;

static JsonNode *
fail_run(ApiCall *call, const void *data, GError **error)
{
    int64_t code = ((const FailArgs *)data)->code;

    if (code == -1) {
        api_blame(error, "code", "wrong");
    } else if (code == -2) {
        q_set_error_errno(error, EACCES, "open");
    } else {
        q_set_error(error, (QError)code, "failed");
    }
    return NULL;
}

static void
test_status_codes(void)
{
    static const ApiParam params[] = { API_PARAM(FailArgs, code, API_INTEGER, .doc = "Code."),
                                       { 0 } };
    static const ApiMethod method = {
        .name = "fail", .params = params, .access = "all", .run = fail_run
    };
    ApiSession session = { .user = "root@pam", .node = "node1", .origin = API_FROM_HTTP };

    for (int code = -2; code < Q_ERROR_CODES; code++) {
        g_autoptr(JsonObject) raw = json_object_new();
        g_autoptr(GError) error = NULL;
        int expected = code == -1                        ? 400
                       : code == Q_ERROR_UNAUTHENTICATED ? 401
                       : code == Q_ERROR_DENIED          ? 403
                                                         : 500;

        json_object_set_int_member(raw, "code", code);
        g_assert_null(api_call(&session, &method, raw, NULL, &error));
        g_assert_cmpint(q_error_http_status(error), ==, expected);
    }
    g_autoptr(GError) unknown = NULL;
    g_assert_null(call_as("root@pam", API_GET, "/nothing", "{}", NULL, &unknown));
    g_assert_cmpint(q_error_http_status(unknown), ==, 501);
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_autofree char *folder = g_dir_make_tmp("quorate-call-XXXXXX", NULL);
    g_setenv("QUORATE_TASK_DIR", folder, TRUE);
    g_test_add_func("/call/who", test_who);
    g_test_add_func("/call/order", test_order);
    g_test_add_func("/call/contents", test_contents);
    g_test_add_func("/call/placing", test_placing);
    g_test_add_func("/call/localhost", test_localhost);
    g_test_add_func("/call/node-status", test_node_status);
    g_test_add_func("/call/tasks", test_tasks);
    g_test_add_func("/call/index", test_index);
    g_test_add_func("/call/answers", test_answers);
    g_test_add_func("/call/types", test_types);
    g_test_add_func("/call/status-codes", test_status_codes);
    int status = g_test_run();
    const char *const remove[] = { "rm", "-rf", folder, NULL };
    q_run(remove, NULL, NULL, NULL, NULL);
    return status;
}
