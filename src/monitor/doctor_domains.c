#include "monitor/doctor_domains.h"
#include "ha/crm_socket.h"
#include "monitor/domains.h"
#include "storage/node/deadline.h"

enum { CRM_WAIT_MS = 3000 };

/* The thread that asks may outlive the doctor. */
typedef struct {
    HaWorld *world;
    HaTiming timing;
} Snapshot;

static void
snapshot_take(gpointer data)
{
    Snapshot *snapshot = data;

    snapshot->world = crm_world_ask(&snapshot->timing, NULL);
}

static void
snapshot_free(gpointer data)
{
    ha_world_free(((Snapshot *)data)->world);
    g_free(data);
}

/* (transfer full) */
static char *
remedy_of(JsonObject *statement)
{
    /* clang-format off */
    static const struct { const char *kind_or_cause, *text; } remedies[] = {
        { "no-witness",             "Add a witness in a third place, with 'pvecm qdevice setup'." },
        { "domain-votes",           "Spread the nodes so that no domain has more than half of the votes. Two equal domains need a witness." },
        { "domain-quorum",          "Bring the missing nodes or the witness back." },
        { "domain-overcommit",      "Free some memory, or let VMs wait for it: 'ha: overcommit=0' in datacenter.cfg" },
        { "domain-suspends",        "Raise the tolerance, or use a closer witness." },
        { "domain-storage-unknown", "Check that the storage survives the loss of each domain. Otherwise move the disks to a local storage, and replicate them." },
    };
    /* clang-format on */
    const char *command = q_json_string(statement, "command", NULL);

    for (size_t i = 0; i < G_N_ELEMENTS(remedies); i++) {
        if (g_str_equal(remedies[i].kind_or_cause, q_json_string(statement, "cause", ""))
            || g_str_equal(remedies[i].kind_or_cause, q_json_string(statement, "kind", ""))) {
            return g_strdup(remedies[i].text);
        }
    }
    return command != NULL
               ? g_strconcat("Run: ", command, NULL)
               : g_strconcat(
                   "For the obstacles on each node, run: ha-manager what-if --fail domain:",
                   q_json_string(statement, "domain", ""), NULL);
}

static void
add_statements(Doctor *doctor, JsonArray *statements)
{
    for (guint i = 0; i < json_array_get_length(statements); i++) {
        JsonObject *statement = json_array_get_object_element(statements, i);

        /* Another check reports a disarmed HA, once. */
        if (g_str_equal(q_json_string(statement, "cause", ""), "disarmed")) {
            continue;
        }
        g_autofree char *remedy = remedy_of(statement);
        g_autoptr(GList) facts = json_object_get_members(statement);
        JsonObject *row = finding_add(doctor, WARNING, "failure-domain", remedy, "%s",
                                      q_json_string(statement, "text", ""));
        for (GList *fact = facts; fact != NULL; fact = fact->next) {
            json_object_set_member(row, fact->data, json_object_dup_member(statement, fact->data));
        }
    }
}

void
doctor_check_domains(Doctor *doctor)
{
    if (doctor->cluster->cluster == NULL || !monitor_has_domains(doctor->cluster)) {
        return;
    }
    Snapshot *snapshot = g_new0(Snapshot, 1);
    bool responded = storage_within(CRM_WAIT_MS, snapshot_take, snapshot, snapshot_free);

    if (responded && snapshot->world != NULL) {
        g_autoptr(JsonObject) result =
            monitor_domains(doctor->cluster->cfs, snapshot->world, &snapshot->timing);
        JsonArray *rows = q_json_array(result, "domains");

        for (guint i = 0; i < json_array_get_length(rows); i++) {
            add_statements(doctor,
                           q_json_array(json_array_get_object_element(rows, i), "findings"));
        }
        add_statements(doctor, q_json_array(result, "findings"));
    } else {
        JsonObject *row = finding_add(
            doctor, WARNING, "failure-domain", "Check it with: systemctl status quorate-crmd",
            "It is unknown whether VMs would survive the loss of a failure domain: "
            "quorate-crmd of node '%s' does not respond",
            cfs_client_node(doctor->cluster->cfs));

        json_object_set_string_member(row, "kind", "domains-unknown");
    }
    if (responded) {
        snapshot_free(snapshot);
    }
}
