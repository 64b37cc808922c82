#include "api/preflight/preflight.h"
#include "preflight/consequence.h"

/* It runs in a thread that the call may abandon, so it borrows only the view, which lives
 * as long as the program. */
typedef struct {
    PreflightRequest *request;
    char *node;
    ApiSession session;
    GAsyncQueue *result; /* JsonArray */
} Job;

static void
job_free(Job *job)
{
    preflight_request_free(job->request);
    g_async_queue_unref(job->result);
    g_free(job->node);
    g_free(job);
}

static JsonNode *
call_node(gpointer session, const char *node, const char *verb_name, const char *path,
          JsonObject *parameters, GError **error)
{
    ApiVerb verb = API_GET;

    api_verb_parse(verb_name, &verb);
    return api_call_on(session, node, verb, path, parameters, error);
}

static gpointer
job_run(gpointer data)
{
    static const OpsHost host = { .call_node = call_node };
    Job *job = data;
    g_autoptr(GAsyncQueue) result = g_async_queue_ref(job->result);
    Ops ops = { .node = job->node, .host = &host, .data = &job->session };
    JsonArray *consequences = preflight_run(&ops, job->request);

    ops_clear(&ops);
    job_free(job);
    g_async_queue_push(result, consequences);
    return NULL;
}

static JsonArray *
unknown(const char *cause, const char *reason)
{
    JsonArray *consequences = json_array_new();

    FINDING_ADD(consequences, FINDING_WILL_BE_UNKNOWN, .cause = cause, .reason = reason);
    return consequences;
}

static JsonArray *
run_within(ApiCall *call, const PreflightRequest *request, int limit_ms)
{
    g_autoptr(GAsyncQueue) result = g_async_queue_new_full((GDestroyNotify)json_array_unref);
    g_autoptr(GError) error = NULL;
    Job *job = g_new0(Job, 1);

    *job = (Job){ preflight_request_copy(request), g_strdup(call->node), api_root_session(call),
                  g_async_queue_ref(result) };
    job->session.node = job->node;
    job->session.client = NULL;
    GThread *thread = g_thread_try_new("preflight", job_run, job, &error);
    if (thread == NULL) {
        job_free(job);
        return unknown("failed", error->message);
    }
    JsonArray *consequences = g_async_queue_timeout_pop(result, (guint64)limit_ms * 1000);
    if (consequences != NULL) {
        g_thread_join(thread);
        return consequences;
    }
    g_thread_unref(thread);
    g_autofree char *why = g_strdup_printf("the check took more than %d s", limit_ms / 1000);
    return unknown("timeout", why);
}

static bool
may_see_vm(uint32_t vmid, gpointer call)
{
    return api_require(call, "VM.Audit", NULL, "/vms/%u", vmid);
}

static bool
may_see_storage(const char *id, gpointer call)
{
    return api_require(call, "Datastore.Audit", NULL, "/storage/%s", id)
           || api_require(call, "Datastore.Allocate", NULL, "/storage/%s", id);
}

JsonObject *
api_preflight_report(ApiCall *call, const PreflightRequest *request, int limit_ms)
{
    g_autoptr(JsonArray) consequences = run_within(call, request, limit_ms);
    ConsequenceRights rights = { .cluster = api_may(call, "/", "Sys.Audit"),
                                 .all_vms = api_may(call, "/vms", "VM.Audit"),
                                 .vm = may_see_vm,
                                 .storage = may_see_storage,
                                 .data = call };

    return consequences_report(consequences, &rights);
}

void
api_preflight(ApiCall *call, const PreflightRequest *request)
{
    /* A task has had its preflight, and so has a method that is retried after a conflict. */
    if (call->is_task || api_has_deferred_cautions(call)) {
        return;
    }
    g_autoptr(JsonObject) report = api_preflight_report(call, request, API_PREFLIGHT_ACTION_MS);
    api_defer_cautions(call, q_json_array(report, "consequences"));
}

void
api_preflight_dry_run(ApiCall *call, const PreflightRequest *request, JsonObject *answer)
{
    JsonObject *report = api_preflight_report(call, request, API_PREFLIGHT_ACTION_MS);

    api_defer_cautions(call, q_json_array(report, "consequences"));
    json_object_set_object_member(answer, "preflight", report);
}
