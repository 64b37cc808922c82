#include "monitor/doctor_keys.h"
#include "cfs/client/queries.h"
#include "ops/keys/core/state.h"
#include "sys/file.h"
#include "witness/client.h"

enum { ADDRESS_MAX_BYTES = 256 };

static void
add_missed(Doctor *doctor, Severity severity, const char *node, const char *member)
{
    g_autofree char *remedy =
        g_strdup_printf("Run 'pvecm fetch-keys %s' on node '%s'. If that host was removed from the "
                        "cluster or replaced, reinstall it instead.",
                        member, node);
    JsonObject *row =
        finding_add(doctor, severity, "keys", remedy,
                    "Node '%s' was offline during a key rotation, and cannot rejoin", node);

    json_object_set_string_member(row, "node", node);
}

/* Setting a witness up again also replaces the certificate. */
static void
check_witness(Doctor *doctor, const RotationState *state)
{
    CfsClient *cfs = doctor->cluster->cfs;
    g_autofree char *conf = cfs_read(cfs, WITNESS_FILE, NULL, NULL, NULL);
    g_autofree char *identity = cfs_read(cfs, WITNESS_MEMBER_FILE, NULL, NULL, NULL);
    g_autofree char *digest =
        identity != NULL ? g_compute_checksum_for_string(G_CHECKSUM_SHA256, identity, -1) : NULL;

    if (conf != NULL && g_strcmp0(digest, state->old_witness_identity) == 0) {
        finding_add(doctor, WARNING, "keys",
                    "Start or upgrade the witness, and run 'pvecm rotate-keys' again.",
                    "The witness still accepts the certificate from before the last key rotation");
    }
}

void
doctor_check_keys(Doctor *doctor)
{
    CfsClient *cfs = doctor->cluster->cfs;
    const char *own = cfs_client_node(cfs);
    g_autofree char *member = q_file_read(ROTATION_MISSED_FILE, ADDRESS_MAX_BYTES, NULL, NULL);
    g_autofree char *text = cfs_read_or_empty(cfs, ROTATION_STATE_PATH, NULL, NULL);
    g_autoptr(RotationState) state = text != NULL ? rotation_state_parse(text) : NULL;

    if (member != NULL && !cfs_quorate(cfs, NULL)) {
        add_missed(doctor, FAULT, own, member);
        return; /* its copy of the state is outdated */
    }
    if (state == NULL) {
        if (text != NULL) {
            finding_add(doctor, FAULT, "keys", "Remove the file, and run 'pvecm rotate-keys'.",
                        "/etc/pve/" ROTATION_STATE_PATH " is damaged");
        }
        return;
    }
    if (rotation_is_due(state)) {
        JsonObject *row = finding_add(
            doctor, WARNING, "keys",
            "The cluster replaces the keys as soon as it can. 'pvecm rotate-keys' does that "
            "now, or names the obstacle.",
            "A host that has left the cluster still has valid keys: %s", state->departed);

        json_object_set_string_member(row, "command", "pvecm rotate-keys");
    } else if (rotation_is_unfinished(state)) {
        finding_add(doctor, WARNING, "keys",
                    "Unless its task is still running, complete it with 'pvecm rotate-keys'.",
                    "The key rotation on node '%s' is unfinished, so old keys are still valid",
                    state->node);
    } else if (state->old_witness_identity != NULL) {
        check_witness(doctor, state);
    }
    for (guint i = 0; i < doctor->cluster->nodes->len; i++) {
        const MonitorNode *node = &g_array_index(doctor->cluster->nodes, MonitorNode, i);

        if (!node->online && rotation_has_missed(state, node->name)) {
            g_autofree char *address = cfs_node_address(cfs, own);

            add_missed(doctor, WARNING, node->name, address != NULL ? address : own);
        }
    }
}
