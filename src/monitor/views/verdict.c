#include "monitor/views/verdict.h"
#include "base/json_write.h"
#include "cfs/client/queries.h"
#include "ha/core/insight/admission_statements.h"
#include "monitor/checks/table.h"
#include "monitor/core/verdict.h"
#include "monitor/facts/vm_evidence.h"
#include "monitor/views/expiry.h"
#include "view/samples.h"

static bool
has_unprotected_vm(const Survey *survey)
{
    for (guint i = 0; i < json_array_get_length(survey->findings); i++) {
        JsonObject *finding = json_array_get_object_element(survey->findings, i);

        if (g_str_equal(q_json_string(finding, "kind", ""), "vm-unprotected")) {
            return true;
        }
    }
    return false;
}

static JsonObject *
judge(Survey *survey)
{
    g_autoptr(GHashTable) names = g_hash_table_new(nullptr, nullptr);
    g_autoptr(GError) error = nullptr;
    g_autofree char *text = cfs_read_or_empty(survey->cfs, ACCEPTANCES_PATH, nullptr, &error);
    g_autoptr(JsonObject) acceptances = text != nullptr ? acceptances_parse(text, &error) : nullptr;

    if (acceptances == nullptr) {
        FOUND(survey, FINDING_ACCEPTANCES_UNKNOWN, .reason = error->message);
        acceptances = json_object_new();
    }
    for (guint i = 0; i < survey->vms->len; i++) {
        const ViewSample *vm = survey->vms->pdata[i];

        g_hash_table_insert(names, GUINT_TO_POINTER(vm->vmid), vm->name);
    }
    findings_remove_implied(survey->findings);
    findings_sort(survey->findings);
    for (guint i = 0; i < json_array_get_length(survey->findings); i++) {
        JsonObject *finding = json_array_get_object_element(survey->findings, i);
        g_autofree char *check = finding_check(finding);

        json_object_set_string_member(finding, "check", check);
        json_object_remove_member(finding, "explanation");
    }
    bool is_only_ha = has_unprotected_vm(survey);
    g_autoptr(JsonObject) survives =
        ha_survival_new(is_only_ha && !survey->uses_ha ? 0 : survey->tolerated, is_only_ha);
    g_autofree char *promise = ha_survival_text(survives);
    JsonObject *verdict = verdict_judge(survey->findings, names, acceptances, promise);
    if (json_object_has_member(verdict, "promise")) {
        json_object_set_object_member(verdict, "survives", g_steal_pointer(&survives));
    }
    if (error == nullptr) {
        verdict_expire(survey, verdict, text, acceptances);
    }
    return verdict;
}

static JsonArray *
evidence_rows(Survey *survey)
{
    g_autoptr(GArray) vms = vm_evidence_read(survey);
    JsonArray *rows = json_array_new();

    for (guint i = 0; i < vms->len; i++) {
        json_array_add_object_element(rows, evidence_json(&g_array_index(vms, VmEvidence, i)));
    }
    return rows;
}

static JsonObject *
check_all(CfsClient *cfs, ClusterView *view, bool with_evidence, GError **error)
{
    g_autoptr(MonitorCluster) cluster = monitor_cluster_read(cfs, error);

    if (cluster == nullptr) {
        return nullptr;
    }
    g_autoptr(GPtrArray) vms = view_samples(view);
    g_autoptr(Survey) survey = survey_new(cluster, vms, nullptr);
    for (const MonitorCheck *check = monitor_checks; check->run != nullptr; check++) {
        if (!check->is_only_for_alerts) {
            check->run(survey);
        }
    }
    JsonObject *verdict = judge(survey);
    json_object_set_int_member(verdict, "time", cluster->now_s);
    json_object_set_string_member(verdict, "node", survey->node);
    if (with_evidence) {
        json_object_set_array_member(verdict, "vms", evidence_rows(survey));
    }
    return verdict;
}

JsonObject *
verdict_check(CfsClient *cfs, ClusterView *view, GError **error)
{
    return check_all(cfs, view, false, error);
}

JsonObject *
verdict_check_with_evidence(CfsClient *cfs, ClusterView *view, GError **error)
{
    return check_all(cfs, view, true, error);
}

JsonObject *
verdict_evidence_of(CfsClient *cfs, ClusterView *view, uint32_t vmid, GError **error)
{
    g_autoptr(MonitorCluster) cluster = monitor_cluster_read(cfs, error);
    g_autoptr(GPtrArray) all = view_samples(view), one = g_ptr_array_new();

    if (cluster == nullptr) {
        return nullptr;
    }
    for (guint i = 0; i < all->len; i++) {
        if (((const ViewSample *)all->pdata[i])->vmid == vmid) {
            g_ptr_array_add(one, all->pdata[i]);
        }
    }
    if (one->len == 0) {
        q_set_error(error, Q_ERROR_NOT_FOUND, "VM %u does not exist", vmid);
        return nullptr;
    }
    g_autoptr(Survey) survey = survey_new(cluster, one, nullptr);
    g_autoptr(JsonArray) rows = evidence_rows(survey);
    JsonObject *evidence = json_object_ref(json_array_get_object_element(rows, 0));
    json_object_set_int_member(evidence, "time", cluster->now_s);
    return evidence;
}

/* ------------------------------------------------------------------ acceptances */

typedef struct {
    JsonArray *findings;
    char **selectors;
    const Acceptance *acceptance;
} Accepting;

static char *
add_acceptances(const char *text, gpointer data, GError **error)
{
    const Accepting *accepting = data;
    g_autoptr(JsonObject) acceptances = acceptances_parse(text, error);

    for (char **selector = accepting->selectors; acceptances != NULL && *selector != NULL;
         selector++) {
        if (!acceptances_add(acceptances, accepting->findings, *selector, accepting->acceptance,
                             error)) {
            return NULL;
        }
    }
    return acceptances != NULL ? q_json_object_text(acceptances, Q_JSON_COMPACT) : NULL;
}

bool
verdict_accept(CfsClient *cfs, ClusterView *view, char **selectors, const Acceptance *acceptance,
               GError **error)
{
    g_autoptr(JsonObject) result = verdict_check(cfs, view, error);

    if (result == NULL) {
        return false;
    }
    Accepting accepting = { q_json_array(result, "findings"), selectors, acceptance };
    return cfs_modify(cfs, ACCEPTANCES_PATH, add_acceptances, &accepting, error);
}

static char *
remove_acceptance(const char *text, gpointer selector, GError **error)
{
    g_autoptr(JsonObject) acceptances = acceptances_parse(text, error);

    return acceptances != NULL && acceptances_remove(acceptances, selector, error)
               ? q_json_object_text(acceptances, Q_JSON_COMPACT)
               : NULL;
}

bool
verdict_reopen(CfsClient *cfs, const char *selector, GError **error)
{
    return cfs_modify(cfs, ACCEPTANCES_PATH, remove_acceptance, (gpointer)selector, error);
}
