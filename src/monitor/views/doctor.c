#include "monitor/views/doctor.h"
#include "base/json_write.h"
#include "cfs/client/cluster_version.h"
#include "monitor/core/finding.h"
#include "sys/paths.h"

static JsonObject *
row_new(JsonObject *finding, const char *severity)
{
    JsonObject *row = q_json_object_copy(finding);
    g_autofree char *check = finding_check(finding), *advice = finding_advice(finding, " ");

    json_object_set_string_member(row, "check", check);
    json_object_set_string_member(row, "severity", severity);
    json_object_set_string_member(row, "remedy", advice);
    json_object_remove_member(row, "id");
    json_object_remove_member(row, "accepted");
    return row;
}

JsonObject *
doctor_result(JsonArray *findings)
{
    JsonObject *result = json_object_new();
    JsonArray *rows = json_array_new();

    for (int is_fault = 1; is_fault >= 0; is_fault--) {
        guint before = json_array_get_length(rows);

        for (guint i = 0; i < json_array_get_length(findings); i++) {
            JsonObject *finding = json_array_get_object_element(findings, i);

            if (g_str_equal(q_json_string(finding, "severity", ""), "fault") == is_fault) {
                json_array_add_object_element(rows,
                                              row_new(finding, is_fault ? "fault" : "warning"));
            }
        }
        json_object_set_int_member(result, is_fault ? "faults" : "warnings",
                                   json_array_get_length(rows) - before);
    }
    json_object_set_array_member(result, "findings", rows);
    return result;
}

static void
add_upgrade(const char *id, const char *text, const char *remedy, gpointer findings)
{
    g_autofree char *entry = g_strdup_printf("[%s] %s", id, text);

    FINDING_ADD(findings, FINDING_UPGRADE, .name = id, .reason = entry, .remedy = remedy);
}

JsonObject *
doctor_upgrade(UpgradeFrom from, GError **error)
{
    if (!g_file_test(Q_PVE_DIR "/.members", G_FILE_TEST_EXISTS)) {
        q_set_error(error, Q_ERROR_IO, Q_PVE_DIR " is not mounted: start quorate-cfsd");
        return nullptr;
    }
    g_autoptr(JsonArray) findings = json_array_new();
    g_autoptr(CfsClient) cfs = cfs_client_connect("pvecm", nullptr);
    g_autoptr(ClusterVersion) cluster = cfs ? cluster_version_read(cfs, nullptr) : nullptr;
    if (from < UPGRADE_FROM_0_5 || (cluster && cluster->version < FORMAT_VERSION_OLDEST)) {
        add_upgrade("one-release", "The package does not install below cluster version 5",
                    "Upgrade every node to 0.5.0 first, and have all of them online.", findings);
    }
    upgrade_checks_run("", from, add_upgrade, findings);
    return doctor_result(findings);
}
