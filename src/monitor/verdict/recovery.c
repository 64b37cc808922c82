#include <string.h>
#include "ha/core/insight/admission_statements.h"
#include "monitor/verdict/findings_priv.h"

/* A doubt begins with the name of its node. A stale report of that node says the same, with an age.
 */
static bool
repeats_report(JsonObject *statement, JsonArray *findings, guint count)
{
    for (guint i = 0; i < count; i++) {
        JsonObject *finding = json_array_get_object_element(findings, i);
        g_autofree char *prefix = g_strconcat(q_json_string(finding, "node", ""), ": ", NULL);

        if (strcmp(q_json_string(finding, "kind", ""), "stale-report") == 0
            && g_str_has_prefix(q_json_string(statement, "reason", ""), prefix)) {
            return true;
        }
    }
    return false;
}

static void
add_no_plan(Doctor *doctor, JsonArray *findings)
{
    const char *node = cfs_client_node(doctor->cluster->cfs);
    JsonObject *finding =
        ha_statement_new("no-plan", "unknown",
                         "It is unknown whether a failover would work: quorate-crmd on %s does not "
                         "respond",
                         node);

    json_object_set_string_member(finding, "node", node);
    json_object_set_string_member(finding, "remedy",
                                  "Check it with: systemctl status quorate-crmd");
    json_array_add_object_element(findings, finding);
}

int
verdict_add_recovery(Doctor *doctor, JsonArray *findings)
{
    guint earlier = json_array_get_length(findings);

    if (doctor->cluster->nodes->len < 2) {
        return 0;
    }
    JsonObject *admission = doctor_admission(doctor);
    if (admission == NULL) {
        if (!doctor->uses_ha) { /* else the doctor has reported a fault */
            add_no_plan(doctor, findings);
        }
        return 0;
    }
    if (!q_json_bool(admission, "quorate", true)) {
        return 0; /* likewise */
    }
    g_autoptr(JsonArray) statements = ha_admission_statements(admission, "one");
    for (guint i = 0; i < json_array_get_length(statements); i++) {
        JsonObject *statement = json_array_get_object_element(statements, i);
        const char *kind = q_json_string(statement, "kind", "");

        if (strcmp(kind, "failover-unknown") == 0 && repeats_report(statement, findings, earlier)) {
            continue;
        }
        if (strcmp(kind, "vm-stays-down") == 0 && !json_object_has_member(statement, "command")) {
            verdict_set(statement, "remedy", "To see what each node lacks: ha-manager explain %u",
                        (uint32_t)q_json_int(statement, "vmid", 0));
        }
        json_array_add_object_element(findings, json_object_ref(statement));
    }
    return ha_admission_promises(admission);
}
