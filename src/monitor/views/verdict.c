#include "monitor/views/verdict.h"
#include "base/json_write.h"
#include "cfs/client/queries.h"
#include "ha/core/insight/admission_statements.h"
#include "monitor/checks/table.h"
#include "monitor/core/verdict.h"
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

JsonObject *
verdict_check(CfsClient *cfs, ClusterView *view, GError **error)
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
    return verdict;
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
