#include "monitor/verdict/check.h"
#include "base/property_string.h"
#include "cfs/client/queries.h"
#include "monitor/core/verdict.h"
#include "monitor/doctor.h"
#include "monitor/verdict/expiry.h"
#include "monitor/verdict/findings_priv.h"

/* Returns: (transfer full): empty if the record cannot be read, which is then a finding */
static JsonObject *
read_acceptances(CfsClient *cfs, JsonArray *findings)
{
    g_autoptr(GError) error = NULL;
    g_autofree char *text = cfs_read_or_empty(cfs, ACCEPTANCES_PATH, NULL, &error);
    JsonObject *acceptances = text != NULL ? acceptances_parse(text, &error) : NULL;

    if (acceptances != NULL) {
        return acceptances;
    }
    JsonObject *finding = ha_statement_new("acceptances-unknown", "unknown",
                                           "The accepted findings are unknown: %s", error->message);
    verdict_set(finding, "remedy", "Remove a damaged file, and accept the findings again.");
    json_array_add_object_element(findings, finding);
    return json_object_new();
}

/* (nullable) */
static const char *
promise_of(const Doctor *doctor, int failures, bool has_unprotected)
{
    if (failures == 0 || (has_unprotected && !doctor->uses_ha)) {
        return NULL;
    }
    if (has_unprotected) {
        return failures == 1 ? "The VMs under HA survive the loss of any one node"
                             : "The VMs under HA survive the loss of any two nodes";
    }
    return failures == 1 ? "The cluster survives the loss of any one node"
                         : "The cluster survives the loss of any two nodes";
}

static bool
has_finding(JsonArray *findings, const char *kind, int64_t vmid)
{
    for (guint i = 0; i < json_array_get_length(findings); i++) {
        JsonObject *finding = json_array_get_object_element(findings, i);

        if (g_str_equal(q_json_string(finding, "kind", ""), kind)
            && q_json_int(finding, "vmid", 0) == vmid) {
            return true;
        }
    }
    return false;
}

/* What does not survive the loss of a node does not survive that of its failure domain. */
static void
remove_implied(JsonArray *findings)
{
    for (guint i = json_array_get_length(findings); i > 0; i--) {
        JsonObject *finding = json_array_get_object_element(findings, i - 1);

        if (q_is_word_of("domain-no-replica domain-vm-down", q_json_string(finding, "kind", ""))
            && has_finding(findings, "vm-stays-down", q_json_int(finding, "vmid", 0))) {
            json_array_remove_element(findings, i - 1);
        }
    }
}

static void
judge(Doctor *doctor, gpointer result)
{
    const MonitorCluster *cluster = doctor->cluster;
    g_autoptr(JsonArray) findings = json_array_new();

    verdict_add_doctor_rows(doctor, FAULT, findings);
    verdict_add_reports(doctor, findings);
    verdict_add_starting(doctor, findings);
    int failures = verdict_add_recovery(doctor, findings);
    bool has_unprotected = verdict_add_unprotected(doctor, findings);
    verdict_add_late_replicas(doctor, findings);
    verdict_add_tight_max_loss(doctor, findings);
    verdict_add_backups(doctor, findings);
    verdict_add_delivery(doctor, findings);
    verdict_add_doctor_rows(doctor, WARNING, findings);
    remove_implied(findings);
    verdict_bind_to_vms(doctor, findings);
    g_autoptr(JsonObject) acceptances = read_acceptances(cluster->cfs, findings);
    JsonObject *verdict =
        verdict_judge(findings, acceptances, promise_of(doctor, failures, has_unprotected));

    json_object_set_int_member(verdict, "time", cluster->now_s);
    json_object_set_string_member(verdict, "node", cfs_client_node(cluster->cfs));
    verdict_expire(doctor, verdict, acceptances);
    *(JsonObject **)result = verdict;
}

JsonObject *
verdict_check(CfsClient *cfs, ClusterView *view, GError **error)
{
    JsonObject *verdict = NULL;
    JsonObject *result = monitor_doctor(cfs, view, judge, &verdict, error);

    if (result != NULL) {
        json_object_set_object_member(result, "verdict", verdict);
    }
    return result;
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
    Accepting accepting = { q_json_array(q_json_object(result, "verdict"), "findings"), selectors,
                            acceptance };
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
