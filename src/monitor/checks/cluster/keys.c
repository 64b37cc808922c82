#include "monitor/checks/table.h"
#include "cfs/client/queries.h"
#include "ops/keys/core/state.h"
#include "sys/file.h"
#include "witness/client.h"

enum { ADDRESS_MAX_BYTES = 256 };

/* Setting a witness up again also replaces the certificate. */
static void
check_witness(Survey *survey, const RotationState *state)
{
    CfsClient *cfs = survey->cfs;
    g_autofree char *conf = cfs_read(cfs, WITNESS_FILE, NULL, NULL, NULL);
    g_autofree char *identity = cfs_read(cfs, WITNESS_MEMBER_FILE, NULL, NULL, NULL);
    g_autofree char *digest =
        identity != NULL ? g_compute_checksum_for_string(G_CHECKSUM_SHA256, identity, -1) : NULL;

    if (conf != NULL && g_strcmp0(digest, state->old_witness_identity) == 0) {
        FOUND(survey, FINDING_KEYS_OF_WITNESS);
    }
}

void
check_keys(Survey *survey)
{
    CfsClient *cfs = survey->cfs;
    const char *own = cfs_client_node(cfs);
    g_autofree char *member = q_file_read(ROTATION_MISSED_FILE, ADDRESS_MAX_BYTES, NULL, NULL);
    g_autofree char *text = cfs_read_or_empty(cfs, ROTATION_STATE_PATH, NULL, NULL);
    g_autoptr(RotationState) state = text != NULL ? rotation_state_parse(text) : NULL;

    if (member != NULL && !cfs_quorate(cfs, NULL)) {
        FOUND(survey, FINDING_KEYS_MISSED_HERE, .node = own, .name = member);
        return; /* its copy of the state is outdated */
    }
    if (state == NULL) {
        if (text != NULL) {
            FOUND(survey, FINDING_KEYS_DAMAGED, .name = ROTATION_STATE_PATH);
        }
        return;
    }
    if (rotation_is_due(state)) {
        FOUND(survey, FINDING_KEYS_DUE, .name = state->departed);
    } else if (rotation_is_unfinished(state)) {
        FOUND(survey, FINDING_KEYS_UNFINISHED, .target = state->node);
    } else if (state->old_witness_identity != NULL) {
        check_witness(survey, state);
    }
    MONITOR_EACH_NODE (survey->cluster, node) {
        if (!node->online && rotation_has_missed(state, node->name)) {
            g_autofree char *address = cfs_node_address(cfs, own);

            FOUND(survey, FINDING_KEYS_MISSED, .node = node->name, .name = address ?: own);
        }
    }
}
