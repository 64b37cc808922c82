#include "api/cluster/verdict.h"
#include "monitor/core/finding.h"
#include "monitor/core/groups.h"
#include "monitor/views/doctor.h"
#include "monitor/views/verdict.h"
#include "sys/clock.h"

#define MAY_ACCEPT "perm(/, Sys.Audit, Sys.Modify)"

enum { LISTED_MAX = 20, REASON_CHARS_MAX = 200, SELECTOR_CHARS_MAX = 64 };

/* The level still includes what is hidden. */
static void
hide_from_caller(ApiCall *call, JsonArray *findings)
{
    bool may_read_files = api_may(call, "/", "Permissions.Modify");

    for (guint i = json_array_get_length(findings); i-- > 0;) {
        JsonObject *finding = json_array_get_object_element(findings, i);
        uint32_t vmid = (uint32_t)q_json_int(finding, "vmid", 0);

        if (vmid != 0 && !api_require(call, "VM.Audit", NULL, "/vms/%u", vmid)) {
            json_array_remove_element(findings, i);
        } else if (!may_read_files && finding_has_flag(finding, FINDING_QUOTES_FILE)) {
            json_object_remove_member(finding, "reason");
            json_object_remove_member(finding, "id"); /* a digest of that */
            finding_reword(finding);
        }
    }
}

static void
hide_storage(ApiCall *call, JsonObject *evidence)
{
    JsonObject *backup = q_json_object(evidence, "backup");
    const char *storage = backup != nullptr ? q_json_string(backup, "storage", nullptr) : nullptr;

    if (storage != nullptr && !api_require(call, "Datastore.Audit", nullptr, "/storage/%s", storage)
        && !api_require(call, "Datastore.AllocateSpace", nullptr, "/storage/%s", storage)) {
        json_object_remove_member(backup, "storage");
    }
}

/* @vms: (nullable) */
static void
hide_evidence(ApiCall *call, JsonArray *vms)
{
    for (guint i = vms != nullptr ? json_array_get_length(vms) : 0; i-- > 0;) {
        JsonObject *vm = json_array_get_object_element(vms, i);

        if (api_require(call, "VM.Audit", nullptr, "/vms/%u",
                        (uint32_t)q_json_int(vm, "vmid", 0))) {
            hide_storage(call, vm);
        } else {
            json_array_remove_element(vms, i);
        }
    }
}

typedef struct {
    bool all, evidence;
} VerdictArgs;

static JsonObject *
check_for_caller(ApiCall *call, const VerdictArgs *args, JsonObject **doctor, GError **error)
{
    CfsClient *cfs = api_cfs(call, error);
    ClusterView *view = cfs != NULL ? api_view(call, error) : NULL;
    JsonObject *verdict = view == nullptr  ? nullptr
                          : args->evidence ? verdict_check_with_evidence(cfs, view, error)
                                           : verdict_check(cfs, view, error);

    if (verdict == NULL) {
        return NULL;
    }
    JsonArray *findings = q_json_array(verdict, "findings");
    hide_from_caller(call, findings);
    hide_evidence(call, q_json_array(verdict, "vms"));
    if (doctor != NULL) {
        *doctor = doctor_result(findings);
    }
    if (!args->all) {
        g_autoptr(JsonArray) groups = finding_groups(findings);

        json_object_set_array_member(verdict, "groups", findings_shorten(groups, LISTED_MAX));
        json_object_set_array_member(verdict, "findings", findings_shorten(findings, LISTED_MAX));
    }
    return verdict;
}

JsonObject *
api_check_cluster(ApiCall *call, bool all, JsonObject **doctor, GError **error)
{
    return check_for_caller(call, &(VerdictArgs){ all }, doctor, error);
}

static const ApiParam verdict_params[] = {
    API_PARAM(VerdictArgs, all, API_BOOLEAN, .optional = true, .def = "0",
              .doc = "List all findings, not only the first 20 of each kind, and no groups."),
    API_PARAM(VerdictArgs, evidence, API_BOOLEAN, .optional = true, .def = "0",
              .doc = "Also list what is known about each VM: its status, restart, replicas and "
                     "last backup."),
    { 0 },
};

/* clang-format off */
static const ApiColumn verdict_columns[] = {
    { "level",    API_STRING,  .doc = "safe, at-risk, trouble or unknown." },
    { "text",     API_STRING,  .doc = "The level as a sentence." },
    { "promise",  API_STRING,  .optional = true, .doc = "The node failures that the cluster survives." },
    { "survives", API_ANY,     .optional = true, .doc = "The facts of promise: failures, the number of nodes that may fail, and only-ha if VMs outside HA would stay down." },
    { "faults",   API_INTEGER, .doc = "Number of faults that are not accepted." },
    { "warnings", API_INTEGER, .doc = "Number of warnings that are not accepted." },
    { "unknown",  API_INTEGER, .doc = "Number of findings about missing or stale facts." },
    { "accepted", API_INTEGER, .doc = "Number of accepted findings." },
    { "findings", API_ANY,     .doc = "Each has id, kind, severity and text, and may have case, command, run-on, remedy, accepted, more, and facts such as node and vmid." },
    { "groups",   API_ANY,     .optional = true, .doc = "The findings again, with one entry and one command for those that differ only in their VM or node. Absent with all." },
    { "vms",      API_ANY,     .optional = true, .doc = "With evidence: for each VM, the response of /cluster/verdict/vms/{vmid}." },
    { "time",     API_INTEGER, .renderer = "timestamp", .doc = "When the verdict was computed." },
    { "node",     API_STRING,  .doc = "The node that computed it." },
    { 0 },
};
/* clang-format on */

static JsonNode *
verdict_run(ApiCall *call, const void *data, GError **error)
{
    JsonObject *verdict = check_for_caller(call, data, nullptr, error);

    return verdict != NULL ? q_json_node_object(verdict) : NULL;
}

const ApiMethod api_cluster_verdict = {
    .verb = API_GET,
    .path = "/cluster/verdict",
    .doc = "Report whether the cluster is safe, from the doctor's findings and the recovery plan.",
    .params = verdict_params,
    .returns = API_OBJECT,
    .columns = verdict_columns,
    .access = "perm(/, Sys.Audit)",
    .as_root = true,
    .run = verdict_run,
};

/* ------------------------------------------------------------------ one VM */

typedef struct {
    uint32_t vmid;
} EvidenceArgs;

/* clang-format off */
static const ApiColumn evidence_columns[] = {
    { "vmid",      API_INTEGER, .doc = "The VM." },
    { "name",      API_STRING,  .optional = true, .doc = "Its name." },
    { "node",      API_STRING,  .doc = "Its node." },
    { "status",    API_STRING,  .doc = "running, paused, stopped, unknown, or down if it should run or has stopped without a request." },
    { "confirmed", API_INTEGER, .optional = true, .renderer = "timestamp", .doc = "When that was last confirmed." },
    { "restart",   API_ANY,     .optional = true, .doc = "If its node failed now: the node that would restart it, and the loss of writes in seconds." },
    { "replicas",  API_ANY,     .doc = "Each has job, node, usable, and the times of its data (time) and its last passed verification (verified)." },
    { "backup",    API_ANY,     .optional = true, .doc = "Its last one: time, storage, when it was last seen there, whether it is verifiable, and when it was verified." },
    { "time",      API_INTEGER, .renderer = "timestamp", .doc = "The present time of the node that responds." },
    { 0 },
};
/* clang-format on */

static JsonNode *
evidence_run(ApiCall *call, const void *data, GError **error)
{
    CfsClient *cfs = api_cfs(call, error);
    ClusterView *view = cfs != nullptr ? api_view(call, error) : nullptr;
    JsonObject *evidence =
        view != nullptr ? verdict_evidence_of(cfs, view, ((const EvidenceArgs *)data)->vmid, error)
                        : nullptr;

    if (evidence == nullptr) {
        return nullptr;
    }
    hide_storage(call, evidence);
    return q_json_node_object(evidence);
}

static const ApiMethod api_cluster_verdict_vm = {
    .verb = API_GET,
    .path = "/cluster/verdict/vms/{vmid}",
    .doc = "Report the evidence on which the verdict about one VM rests.",
    .params = (const ApiParam[]){ API_PARAM(EvidenceArgs, vmid, API_VMID, .doc = "The VM."), {} },
    .returns = API_OBJECT,
    .columns = evidence_columns,
    .access = "perm(/vms/{vmid}, VM.Audit)",
    .as_root = true,
    .run = evidence_run,
};

/* ------------------------------------------------------------------ acceptances */

typedef struct {
    char **findings;
    char *reason;
} AcceptArgs;

static bool
check_reason(const char *name, const char *value, GError **error)
{
    bool has_word = false;

    for (const char *c = value; *c != '\0'; c = g_utf8_next_char(c)) {
        if (g_unichar_iscntrl(g_utf8_get_char(c))) {
            return q_set_error(error, Q_ERROR_INVALID, "must be one line of text");
        }
        has_word = has_word || !g_unichar_isspace(g_utf8_get_char(c));
    }
    return has_word || q_set_error(error, Q_ERROR_INVALID, "must not be empty");
}

static const ApiParam accept_params[] = {
    API_PARAM(AcceptArgs, findings, API_LIST,
              .doc = "IDs of findings. A kind stands for all its present findings."),
    API_PARAM(AcceptArgs, reason, API_STRING, .max_length = REASON_CHARS_MAX, .check = check_reason,
              .doc = "Why the risk is acceptable."),
    { 0 },
};

static JsonNode *
accept_run(ApiCall *call, const void *data, GError **error)
{
    const AcceptArgs *args = data;
    const Acceptance acceptance = { args->reason, call->user, call->node, q_clock_wall_s() };

    if (args->findings == NULL || args->findings[0] == NULL) {
        api_blame(error, "findings", "name at least one finding");
        return NULL;
    }
    CfsClient *cfs = api_cfs(call, error);
    ClusterView *view = cfs != NULL ? api_view(call, error) : NULL;
    return view != NULL && verdict_accept(cfs, view, args->findings, &acceptance, error)
               ? q_json_node_null()
               : NULL;
}

const ApiMethod api_cluster_verdict_accept = {
    .verb = API_POST,
    .path = "/cluster/verdict/accepted",
    .doc = "Accept findings, so that they do not count for the verdict until their facts change.",
    .params = accept_params,
    .access = MAY_ACCEPT,
    .as_root = true,
    .needs_quorum = true,
    .run = accept_run,
};

typedef struct {
    char *finding;
} ReopenArgs;

static const ApiParam reopen_params[] = {
    API_PARAM(ReopenArgs, finding, API_STRING, .max_length = SELECTOR_CHARS_MAX,
              .doc = "ID of an accepted finding, or a kind."),
    { 0 },
};

static JsonNode *
reopen_run(ApiCall *call, const void *data, GError **error)
{
    CfsClient *cfs = api_cfs(call, error);

    return cfs != NULL && verdict_reopen(cfs, ((const ReopenArgs *)data)->finding, error)
               ? q_json_node_null()
               : NULL;
}

const ApiMethod api_cluster_verdict_reopen = {
    .verb = API_DELETE,
    .path = "/cluster/verdict/accepted/{finding}",
    .doc = "Let an accepted finding count for the verdict again.",
    .params = reopen_params,
    .access = MAY_ACCEPT,
    .as_root = true,
    .needs_quorum = true,
    .run = reopen_run,
};

const ApiMethod *const api_cluster_verdict_methods[] = { &api_cluster_verdict,
                                                         &api_cluster_verdict_vm,
                                                         &api_cluster_verdict_accept,
                                                         &api_cluster_verdict_reopen, NULL };
